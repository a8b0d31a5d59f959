/* Text files as Windows and editors save them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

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

static void encodings_and_line_endings_give_the_same_text(void **state)
{
    (void)state;
    assert_decodes(BYTES(""), "");
    assert_decodes(BYTES("x\r\ny\rz\n"), "x\ny\nz\n");
    assert_decodes(BYTES(TEXT_BOM "x\n" TEXT_BOM "y"), "x\ny");
    assert_decodes(BYTES("\xff\xfex\0\r\0\n\0\xe9\0\xac\x20"), "x\n\xc3\xa9\xe2\x82\xac");
    assert_decodes(BYTES("\xfe\xff\0x\xd8\x3d\xde\x00"), "x\xf0\x9f\x98\x80");
    assert_decodes(BYTES("x\0y\0"), "xy");
    assert_decodes(BYTES("\0x\0y"), "xy");
    assert_decodes(BYTES("x\xe9"), "x\xe9");
}

static void other_files_are_refused_with_the_cause(void **state)
{
    (void)state;
    assert_refused(BYTES("\xff\xfe\0\0x\0\0\0"), "UTF-32");
    assert_refused(BYTES("\xff\xfex\0y"), "not valid UTF-16");
    assert_refused(BYTES("\xff\xfe\x3d\xd8x\0"), "not valid UTF-16");
    assert_refused(BYTES("xyz\0"), "zero byte");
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

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(encodings_and_line_endings_give_the_same_text),
        cmocka_unit_test(other_files_are_refused_with_the_cause),
        cmocka_unit_test(an_endless_file_is_refused),
        cmocka_unit_test(quotes_and_comments),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
