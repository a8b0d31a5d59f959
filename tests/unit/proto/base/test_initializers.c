/* The product relies on {0} clearing all bytes, which GCC does only with a flag that CMakeLists.txt sets. */
#include <stdint.h>
#include <string.h>

#include "tests/unit/proto/base/check.h"

/* As protobuf-c lays out a oneof whose first field is a number. */
struct message {
    uint8_t kind;
    union {
        uint8_t flag;
        void *pointers[2];
    };
};

static const uint8_t zeros[sizeof(struct message)];

[[gnu::noinline]] static void initialize(struct message *message, uint8_t kind)
{
    *message = (struct message){kind, {0}};
}

static void the_whole_union_is_cleared(void **state)
{
    struct message message;

    memset(&message, 0xff, sizeof(message));
    initialize(&message, 1);
    assert_memory_equal(message.pointers, zeros, sizeof(message.pointers));
}

static void padding_is_cleared(void **state)
{
    struct message message;

    memset(&message, 0xff, sizeof(message));
    initialize(&message, 0);
    assert_memory_equal(&message, zeros, sizeof(message));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_whole_union_is_cleared),
        cmocka_unit_test(padding_is_cleared),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
