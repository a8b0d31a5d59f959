/* Who decompresses producers' batches: the loop, or how many workers. */
#include "node/shard/inspect.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

#include "proto/record/record_builder.h"
#include "tests/sim/world/world.h"

#define WORKERS 3
#define BATCHES 200
#define SMALL_BYTES (128 << 10)
#define LARGE_BYTES (512 << 10)

struct fixture {
    struct sim_world *world;
    struct sim_node *node;
    struct inspect inspect;
    uint8_t memory[2 * LARGE_BYTES];
    struct record_batch_header header;
    struct batch {
        struct inspection inspection;
        struct fixture *f;
        char text[ERRMSG_SIZE];
        uint64_t client;
        uint32_t done_before;
    } batches[BATCHES];
    uint32_t done;
    uint32_t on_loop;
    bool idle;
};

static void boot(struct env *env, void *data)
{
    struct fixture *f = data;
    inspect_init(&f->inspect, env, NULL, WORKERS);
}

static int setup(void **state)
{
    struct fixture *f = calloc(1, sizeof *f);
    assert_non_null(f);
    f->world = sim_world_new(1, NULL);
    f->node = sim_node_new(f->world, "n1");
    sim_node_start(f->node, &(struct sim_program){.start = boot, .data = f});
    sim_world_run_for(f->world, SIM_S);
    *state = f;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = *state;
    inspect_close(&f->inspect);
    sim_world_free(f->world);
    free(f);
    return 0;
}

static void build(struct fixture *f, int32_t value_bytes)
{
    static const uint8_t zeros[LARGE_BYTES];
    struct record_batch_stamp stamp = RECORD_BATCH_PLAIN;
    struct record_builder builder;
    struct codec_scratch scratch;
    uint8_t *out;
    size_t size;

    stamp.codec = CODEC_ZSTD;
    codec_scratch_init(&scratch, 0);
    record_builder_init(&builder, f->memory, sizeof f->memory);
    assert_int_equal(record_builder_append(&builder, NULL, -1, zeros, value_bytes, NULL, 0, 1), 0);
    assert_int_equal(record_builder_finish(&builder, &stamp, &scratch, &out, &size), 0);
    assert_int_equal(record_batch_peek(out, size, &f->header), 0);
    codec_scratch_close(&scratch);
}

static void inspected(struct inspection *inspection)
{
    struct batch *b = container_of(inspection, struct batch, inspection);
    assert_true(inspection->error == 0 || b->f->inspect.stopped);
    b->done_before = b->f->done++;
}

static bool begin(struct fixture *f, struct batch *b)
{
    b->f = f;
    b->inspection = (struct inspection){
        .bytes = f->memory, .batch = f->header, .text = b->text, .done = inspected, .client = b->client, .codec = -1};
    return inspect_begin(&f->inspect, &b->inspection);
}

static void became_idle(void *data)
{
    struct fixture *f = data;
    assert_int_equal(f->done, BATCHES);
    f->idle = true;
}

static void begin_all(struct env *env, void *data)
{
    struct fixture *f = data;
    for (uint32_t i = 0; i < BATCHES; i++) {
        assert_false(begin(f, &f->batches[i]));
    }
    assert_int_equal(f->inspect.n_working, WORKERS);
    inspect_when_idle(&f->inspect, became_idle, f);
}

static void the_batches_of_one_client_use_all_workers(void **state)
{
    struct fixture *f = *state;
    build(f, LARGE_BYTES);
    assert_true(sim_node_call(f->node, begin_all, f));
    sim_world_run_for(f->world, SIM_S);
    assert_true(f->idle);
}

static void begin_all_and_stop(struct env *env, void *data)
{
    struct fixture *f = data;
    begin_all(env, f);
    inspect_stop(&f->inspect);
}

static void a_stop_does_not_wait_for_queued_batches(void **state)
{
    struct fixture *f = *state;
    build(f, LARGE_BYTES);
    assert_true(sim_node_call(f->node, begin_all_and_stop, f));
    sim_world_run_for(f->world, SIM_S);
    assert_true(f->idle);
    for (uint32_t i = 0; i < BATCHES; i++) {
        assert_int_equal(f->batches[i].inspection.error, i < WORKERS ? 0 : ERR_SHUTDOWN);
    }
}

static void a_light_client_overtakes_a_heavy_one_whatever_their_hashes(void **state)
{
    const uint64_t others[] = {1, INSPECT_CLIENTS, (uint64_t)INSPECT_CLIENTS << 32 | INSPECT_CLIENTS};
    struct fixture *f = *state;
    struct batch *last = &f->batches[BATCHES - 1];

    build(f, LARGE_BYTES);
    for (size_t i = 0; i < sizeof others / sizeof others[0]; i++) {
        f->done = 0;
        f->idle = false;
        last->client = others[i];
        assert_true(sim_node_call(f->node, begin_all, f));
        sim_world_run_for(f->world, SIM_S);
        assert_true(f->idle);
        assert_true(last->done_before < BATCHES / 2);
    }
}

/* One batch in each turn, so that only the limit for a second counts. */
static void begin_until_deferred(struct env *env, void *data)
{
    struct fixture *f = data;
    for (f->on_loop = 0; f->on_loop < 1000 && begin(f, &f->batches[0]); f->on_loop++) {
        inspect_turn_ended(&f->inspect);
    }
}

static void the_loop_decompresses_only_so_much_in_a_second(void **state)
{
    struct fixture *f = *state;
    build(f, SMALL_BYTES);
    for (uint32_t second = 1; second <= 2; second++) {
        assert_true(sim_node_call(f->node, begin_until_deferred, f));
        assert_int_equal(f->on_loop, INSPECT_SECOND_MAX_BYTES / SMALL_BYTES);
        sim_world_run_for(f->world, 2 * SIM_S);
        assert_int_equal(f->done, second);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(the_batches_of_one_client_use_all_workers, setup, teardown),
        cmocka_unit_test_setup_teardown(a_stop_does_not_wait_for_queued_batches, setup, teardown),
        cmocka_unit_test_setup_teardown(a_light_client_overtakes_a_heavy_one_whatever_their_hashes, setup, teardown),
        cmocka_unit_test_setup_teardown(the_loop_decompresses_only_so_much_in_a_second, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
