#include "util.h"

#include "proto/native/cluster.pb-c.h"
#include "proto/native/command.pb-c.h"
#include "proto/native/merge.h"
#include "proto/native/mirror_enums.h"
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
    const uint64_t first = UINT64_MAX << 2 | 1, second = UINT64_MAX << 2 | 2, none = UINT64_MAX << 2;

    assert_int_equal(silent_of(&first, &second, &none), 0);
    assert_int_equal(silent_of(NULL, &first, &second), 0); /* the others have taken over */
    assert_int_equal(silent_of(&first, NULL, NULL), 2);
    assert_int_equal(silent_of(&first, &none, &none), 1); /* all answer during an election */
}

/* Released programs send and expect exactly these strings. */
static void mirror_actions_keep_their_strings(void **state)
{
    Cairn__Native__MirrorSwitchover going = CAIRN__NATIVE__MIRROR_SWITCHOVER__INIT, cancelling = going;
    const struct {
        const char *string;
        Cairn__Native__MirrorSwitchover *switchover;
        enum mirror_action action;
    } cases[] = {
        {"create", NULL, MIRROR_CREATE},           {"create", &going, MIRROR_CREATE},
        {"update", &going, MIRROR_UPDATE},         {"delete", &cancelling, MIRROR_DELETE},
        {"promote", NULL, MIRROR_PROMOTE},         {"force", NULL, MIRROR_FORCE_PROMOTION},
        {"cancel", NULL, MIRROR_CANCEL_PROMOTION}, {"reverse", NULL, MIRROR_REVERSE},
        {"pause", NULL, MIRROR_PAUSE},             {"pause", &going, MIRROR_CONFIRM_SWITCHOVER},
        {"resume", NULL, MIRROR_RESUME},           {"pause", &cancelling, MIRROR_CANCEL_SWITCHOVER},
        {"resume", &going, MIRROR_END_SWITCHOVER},
    };
    Cairn__Native__ChangeMirrorRequest request = CAIRN__NATIVE__CHANGE_MIRROR_REQUEST__INIT;

    cancelling.cancelling = true;
    assert_int_equal(mirror_action_of(&request), MIRROR_ACTION_OTHER);
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        request.action = mirror_action_name(cases[i].action);
        request.switchover = cases[i].switchover;
        assert_string_equal(request.action, cases[i].string);
        assert_int_equal(mirror_action_of(&request), cases[i].action);
    }
    assert_int_equal(mirror_copy_state_of("of a newer node"), MIRROR_COPY_OTHER);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_generated_message_round_trips),
        cmocka_unit_test(a_list_is_complete_only_with_every_coordinator),
        cmocka_unit_test(mirror_actions_keep_their_strings),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
