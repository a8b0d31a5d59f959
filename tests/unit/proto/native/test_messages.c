#include "util.h"

#include "proto/native/cluster.pb-c.h"
#include "proto/native/command.pb-c.h"
#include "proto/native/merge.h"
#include "proto/native/native.pb-c.h"

/* The generated code is built and found by its include path, and it refuses invalid bytes. */
static void a_generated_message_round_trips(void **state)
{
    char software[] = "cairn";
    Cairn__Native__HelloRequest in = CAIRN__NATIVE__HELLO_REQUEST__INIT;
    Cairn__Native__HelloRequest *out;
    uint8_t bytes[64];
    size_t size;

    in.client_software = software;
    size = cairn__native__hello_request__pack(&in, bytes);
    out = cairn__native__hello_request__unpack(NULL, size, bytes);
    assert_non_null(out);
    assert_string_equal(out->client_software, "cairn");
    cairn__native__hello_request__free_unpacked(out, NULL);
    assert_null(cairn__native__hello_request__unpack(NULL, size - 1, bytes));
}

static uint32_t silent_of(const uint64_t *a, const uint64_t *b, const uint64_t *c)
{
    struct merge_coverage coverage = {0};

    merge_cover(&coverage, a);
    merge_cover(&coverage, b);
    merge_cover(&coverage, c);
    return merge_silent(&coverage);
}

static void a_list_is_complete_only_with_every_coordinator(void **state)
{
    const uint64_t first = UINT64_MAX << 2 | 1, second = UINT64_MAX << 2 | 2, none = UINT64_MAX << 2, older = 0;

    assert_int_equal(silent_of(&first, &second, &none), 0);
    assert_int_equal(silent_of(NULL, &first, &second), 0); /* the others have taken over */
    assert_int_equal(silent_of(&first, NULL, NULL), 2);
    assert_int_equal(silent_of(&first, &none, &none), 1); /* all answer during an election */
    assert_int_equal(silent_of(&first, &older, &none), 0);
    assert_int_equal(silent_of(&first, &older, NULL), 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_generated_message_round_trips),
        cmocka_unit_test(a_list_is_complete_only_with_every_coordinator),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
