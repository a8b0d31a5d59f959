/* Text files as Windows and editors save them. */
#include <assert.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "proto/base/properties.h"
#include "proto/base/text.h"

#define BYTES(text) text, sizeof(text) - 1

static void assert_decodes(const char *bytes, size_t size, const char *expected)
{
    char errmsg[ERRMSG_SIZE];
    char *text;

    assert_int_equal(text_decode(bytes, size, &text, errmsg), 0);
    assert_string_equal(text, expected);
    free(text);
}

static void assert_refused(const char *bytes, size_t size, const char *cause)
{
    char errmsg[ERRMSG_SIZE];
    char *text;

    assert_int_equal(text_decode(bytes, size, &text, errmsg), ERR_MALFORMED);
    assert_non_null(strstr(errmsg, cause));
}

static void byte_order_marks_and_line_endings_give_the_same_text(void **state)
{
    (void)state;
    assert_decodes(BYTES(""), "");
    assert_decodes(BYTES("x\r\ny\rz\n"), "x\ny\nz\n");
    assert_decodes(BYTES(TEXT_BOM "x\n" TEXT_BOM "y"), "x\ny");
    assert_decodes(BYTES("é€😀"), "é€😀");
}

static void other_files_are_refused_with_the_cause(void **state)
{
    (void)state;
    assert_refused(BYTES("\xff\xfe\0\0x\0\0\0"), "line 1 has a zero byte"); /* UTF-32 */
    assert_refused(BYTES("\xff\xfex\0"), "line 1 has a zero byte");         /* UTF-16 */
    assert_refused(BYTES("\xfe\xff\x4e\x2d"), "line 1 is not valid UTF-8");
    assert_refused(BYTES("x\0y\0"), "line 1 has a zero byte"); /* without a byte order mark */
    assert_refused(BYTES("\0x\0y"), "line 1 has a zero byte");
    assert_refused(BYTES("\x2d\x4e\n\0"), "line 2 has a zero byte");
    assert_refused(BYTES("é\r\n\nx\xe9\ny"), "line 3 is not valid UTF-8"); /* Latin-1 */
    assert_refused(BYTES("x\xe2\x82"), "line 1 is not valid UTF-8");
}

static void an_endless_file_is_refused(void **state)
{
    char errmsg[ERRMSG_SIZE];
    char *text;

    (void)state;
    assert_int_equal(text_read_file("/dev/zero", 100, &text, errmsg), ERR_TOO_BIG);
    assert_int_equal(text_read_file("/dev/zero", 1u << 30, &text, errmsg), ERR_MALFORMED); /* after its first block */
    assert_non_null(strstr(errmsg, "zero byte"));
}

static void quotes_and_comments(void **state)
{
    char json[] = "/*\"\n*/{\"u\":\"h://\\\"/*\"}// c";
    char quoted[] = " \"' x'\" ";
    char unmatched[] = "\"x'";

    (void)state;
    text_blank_json_comments(json);
    assert_string_equal(json, "   \n  {\"u\":\"h://\\\"/*\"}    ");
    assert_string_equal(text_unquote(quoted), "' x'");
    assert_string_equal(text_unquote(unmatched), "\"x'");
}

/* @expected NULL: the file is refused. */
static void assert_property(const char *value, const char *expected)
{
    char errmsg[ERRMSG_SIZE];
    char path[64];
    struct properties properties;
    FILE *file = tmpfile();

    assert(file != NULL);
    assert_true(fprintf(file, "k=%s\n", value) > 0);
    assert_int_equal(fflush(file), 0);
    (void)snprintf(path, sizeof path, "/proc/self/fd/%d", fileno(file));
    assert_int_equal(properties_read(path, &properties, errmsg), expected != NULL ? 0 : ERR_MALFORMED);
    if (expected != NULL) {
        assert_string_equal(properties_take(&properties, "k"), expected);
    }
    properties_close(&properties);
    assert_int_equal(fclose(file), 0);
}

static void properties_are_utf8_with_escapes(void **state)
{
    (void)state;
    assert_property("é\\u0041\\u00e9\\u20AC\\ud83d\\ude00", "éAé€😀");
    assert_property("\xe9", NULL);
    assert_property("\\ud83dx", NULL);
    assert_property("\\ude00", NULL);
    assert_property("\\u0000", NULL);
    assert_property("\\u12", NULL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(byte_order_marks_and_line_endings_give_the_same_text),
        cmocka_unit_test(other_files_are_refused_with_the_cause),
        cmocka_unit_test(an_endless_file_is_refused),
        cmocka_unit_test(quotes_and_comments),
        cmocka_unit_test(properties_are_utf8_with_escapes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
