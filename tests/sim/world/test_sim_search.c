/* The searches that prove an erasure must find a text that only compressed records have. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>
#include <zstd.h>

#include "tests/sim/world/search.h"
#include "tests/sim/world/world.h"

#define MARKER "card 4111-1111-1111-1111"
#define TEXT_BYTES (3 * ZSTD_BLOCKSIZE_MAX)

static uint8_t text[TEXT_BYTES];
static uint8_t stored[TEXT_BYTES];

struct finds {
    unsigned n;
    unsigned depth; /* of the last one */
    char name[64];
};

static void find_marker(void *data, const struct sim_content *content)
{
    struct finds *finds = data;

    if (memmem(content->bytes, content->size, MARKER, strlen(MARKER)) != NULL) {
        finds->n++;
        finds->depth = content->depth;
        (void)snprintf(finds->name, sizeof finds->name, "%s", content->name);
    }
}

static struct finds search(size_t size)
{
    struct finds finds = {0};

    sim_search(&(struct sim_content){.name = "stored", .bytes = stored, .size = size}, find_marker, &finds);
    return finds;
}

static size_t compress_to(size_t at, const uint8_t *bytes, size_t size)
{
    size_t n = ZSTD_compress(stored + at, sizeof stored - at, bytes, size, 1);

    assert_false(ZSTD_isError(n));
    return at + n;
}

/* Stores a frame of three blocks from @at on, with the marker at @position of its text. Returns its end. */
static size_t store_frame(size_t at, size_t position)
{
    struct sim_rng rng;

    sim_rng_init(&rng, 1);
    for (size_t i = 0; i < sizeof text; i++) {
        text[i] = (uint8_t)('0' + sim_rng_below(&rng, 10));
    }
    memcpy(text + position, MARKER, sizeof MARKER);
    size_t end = compress_to(at, text, sizeof text);
    assert_null(memmem(stored + at, end - at, MARKER, strlen(MARKER)));
    return end;
}

static void finds_plain_bytes_and_nothing_else(void **state)
{
    memset(stored, 0, sizeof stored);
    assert_int_equal(search(compress_to(0, (const uint8_t *)"other", 5)).n, 0);
    memcpy(stored + 100, MARKER, sizeof MARKER);
    assert_int_equal(search(200).n, 1);
    assert_int_equal(search(200).depth, 0);
}

static void finds_it_in_each_frame_and_block(void **state)
{
    size_t end = store_frame(3, ZSTD_BLOCKSIZE_MAX - 5);

    assert_int_equal(search(end).n, 1);
    assert_int_equal(search(end).depth, 1);
    assert_int_equal(search(store_frame(end, TEXT_BYTES - sizeof MARKER)).n, 2);
}

static void finds_it_in_a_frame_that_is_cut_or_overwritten(void **state)
{
    size_t end = store_frame(0, 1000);

    assert_int_equal(search(end / 2).n, 1);
    memset(stored + (end / 2), 0xff, end / 2);
    assert_int_equal(search(end).n, 1);
}

static void passes_over_a_magic_number_without_a_frame(void **state)
{
    size_t end = store_frame(4, 1000);

    memcpy(stored, stored + 4, 4);
    memcpy(stored + end, stored, 4);
    assert_int_equal(search(end + 4).n, 1);
}

/* A producer has compressed the batch, and the log its run. */
static void finds_it_in_a_frame_within_a_frame(void **state)
{
    static uint8_t run[TEXT_BYTES];
    size_t size = store_frame(0, 1000);

    memset(run, 'x', sizeof run);
    memcpy(run + 100000, stored, size);
    assert_int_equal(search(compress_to(0, run, sizeof run)).depth, 2);
}

static void write_pack(struct env *env, void *data)
{
    struct iovec iov = {stored, store_frame(4096, 1000)};
    struct env_file *file;

    assert_int_equal(env_file_open(env, "/data/log/pack", ENV_OPEN_WRITE | ENV_OPEN_CREATE, &file), 0);
    assert_int_equal(env_file_write(env, file, &iov, 1, 0, ENV_SYNC_NONE), 0);
    env_file_close(env, file);
    env_loop_stop(env);
}

static void finds_it_in_a_file_below_the_root(void **state)
{
    struct sim_params params;
    struct finds finds = {0};

    sim_params_default(&params);
    struct sim_world *world = sim_world_new(1, &params);
    struct sim_node *node = sim_node_new(world, "n1");
    memset(stored, 0, sizeof stored);
    sim_node_make_dirs(node, "/data/log");
    sim_node_start(node, &(struct sim_program){.start = write_pack});
    sim_world_run_for(world, SIM_S);
    sim_search_files(node, "/", find_marker, &finds);
    assert_int_equal(finds.n, 1);
    assert_string_equal(finds.name, "/data/log/pack");
    sim_world_free(world);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(finds_plain_bytes_and_nothing_else),
        cmocka_unit_test(finds_it_in_each_frame_and_block),
        cmocka_unit_test(finds_it_in_a_frame_that_is_cut_or_overwritten),
        cmocka_unit_test(passes_over_a_magic_number_without_a_frame),
        cmocka_unit_test(finds_it_in_a_frame_within_a_frame),
        cmocka_unit_test(finds_it_in_a_file_below_the_root),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
