/* Streams groups and their assignor, also with generated topologies, instances, state on disk and orders of joining.
 * With a number as its argument, it prints that many histories for tests/interop/programs/streams/Assignors.java. */
#include <inttypes.h>
#include <sys/param.h>

#include "node/fsm/coordinator/streams_beat.h"
#include "node/fsm/metadata/partition_additions.h"
#include "tests/unit/node/fsm/group_world.h"
#include "tests/unit/node/fsm/snapshot_check.h"

#define SUBTOPOLOGIES 3
#define PARTITIONS 12 /* at most; bit s * PARTITIONS + p of a set is the task of subtopology s and partition p */
#define TASKS (SUBTOPOLOGIES * PARTITIONS)
#define INSTANCES 6
#define THREADS 4
#define SESSION_MS (2 * STREAMS_RETURN_MS)
#define HISTORIES 100

typedef struct kafka_streams_group_heartbeat_request_tasks task_list;

struct thread {
    unsigned id; /* 0: it is not running */
    int32_t epoch;
    uint64_t tasks[2]; /* active and standby */
};

struct instance {
    unsigned n_threads;
    struct thread threads[THREADS];
    int64_t disk[TASKS]; /* 0: no state */
};

static struct application {
    struct group_world world;
    const char *group;
    struct topic_table replaced;
    uint64_t revision;
    int32_t n_subtopologies;
    uint64_t random;
    unsigned last_id;
    unsigned partitions[SUBTOPOLOGIES];
    bool stateful[SUBTOPOLOGIES];
    unsigned standbys;
    int64_t ends[TASKS];
    struct instance instances[INSTANCES];
} app;
static bool prints;

static unsigned draw(unsigned n)
{
    app.random = (app.random * 6364136223846793005u) + 1442695040888963407u;
    return (unsigned)(app.random >> 33) % n;
}

static uint64_t bits_of(const struct blob *set)
{
    uint64_t bits = 0;

    for (uint32_t i = 0; i < part_set_count(set); i++) {
        const struct part *task = part_set_at(set, i);
        bits |= 1ull << ((streams_subtopology_of(task) * PARTITIONS) + (unsigned)part_number(task));
    }
    return bits;
}

static struct kafka_string name_of(const char *names, unsigned i)
{
    return (struct kafka_string){names + i, 1};
}

static void submit(struct call *call)
{
    static const char *const names[] = {"a", "b", "c", "A", "B", "C"};
    struct topic_found found[2 * SUBTOPOLOGIES];

    do {
        for (unsigned i = 0; call->request.lookup != NULL && i < 2 * SUBTOPOLOGIES; i++) {
            found[i] = (struct topic_found){
                .name = names[i], .id = topic_uuid(i), .n_partitions = app.partitions[i % SUBTOPOLOGIES]};
        }
        if (call->request.lookup != NULL) {
            assert_int_equal(
                topic_table_init(&call->request.lookup->items[0].topics, found, 2 * SUBTOPOLOGIES, app.revision), 0);
        }
        call->answers = 0;
        coordinator_beat(app.world.c, app.world.now_ms, &call->beat);
        world_commit(&app.world);
    } while (call->request.error == ERR_LEADER_NOT_READY);
}

static int beat(struct instance *instance, struct thread *t, int32_t epoch)
{
    int32_t numbers[2][SUBTOPOLOGIES][PARTITIONS];
    task_list lists[2][SUBTOPOLOGIES];
    struct kafka_string sources[SUBTOPOLOGIES];
    streams_topic_message changelogs[SUBTOPOLOGIES];
    streams_subtopology_message subtopologies[SUBTOPOLOGIES];
    struct kafka_streams_group_heartbeat_request_offset offsets[TASKS];
    streams_request m = {.active_tasks = lists[0],
                         .active_tasks_count = app.n_subtopologies,
                         .standby_tasks = lists[1],
                         .standby_tasks_count = app.n_subtopologies,
                         .process_id = name_of("pqrstu", (unsigned)(instance - app.instances)),
                         .task_offsets = offsets};
    struct streams_beat streams = {.message = &m, .standbys = app.standbys, .initial_delay_ms = 1000};
    char id[16];
    struct call call = {.beat = {.request = {.revision = app.revision, .replaced = app.replaced},
                                 .group = app.group,
                                 .streams = &streams,
                                 .member = id,
                                 .epoch = epoch,
                                 .client_id = "",
                                 .client_host = "",
                                 .session_timeout_ms = SESSION_MS,
                                 .owned_given = true,
                                 .rebalance_timeout_ms = SESSION_MS}};

    t->id = epoch == 0 ? ++app.last_id : t->id;
    (void)snprintf(id, sizeof id, "%u", t->id);
    for (unsigned s = 0; s < SUBTOPOLOGIES; s++) {
        sources[s] = name_of("abc", s);
        changelogs[s] = (streams_topic_message){.name = name_of("ABC", s)};
        subtopologies[s] = (streams_subtopology_message){.subtopology_id = name_of("012", s),
                                                         .source_topics = &sources[s],
                                                         .source_topics_count = 1,
                                                         .state_changelog_topics = &changelogs[s],
                                                         .state_changelog_topics_count = app.stateful[s]};
        lists[0][s] = (task_list){name_of("012", s), numbers[0][s], 0};
        lists[1][s] = (task_list){name_of("012", s), numbers[1][s], 0};
    }
    for (unsigned i = 0; i < TASKS; i++) {
        for (unsigned role = 0; role < 2; role++) {
            task_list *list = &lists[role][i / PARTITIONS];
            list->partitions[list->partitions_count] = (int32_t)(i % PARTITIONS);
            list->partitions_count += (int32_t)(t->tasks[role] >> i & 1);
        }
        offsets[m.task_offsets_count] = (struct kafka_streams_group_heartbeat_request_offset){
            name_of("012", i / PARTITIONS), (int32_t)(i % PARTITIONS), instance->disk[i]};
        m.task_offsets_count += instance->disk[i] > 0;
    }
    if (epoch == 0) {
        struct kafka_streams_group_heartbeat_request_topology topology = {0, subtopologies, app.n_subtopologies};
        assert_int_equal(streams_topology_new(&topology, &streams.topology, &call.beat.text), 0);
    }
    submit(&call);
    int error = call.request.error;
    *t = (struct thread){epoch < 0 || error != 0 ? 0 : t->id,
                         call.beat.epoch_out,
                         {bits_of(call.beat.assignment), bits_of(streams.standby_assignment)}};
    call_reset(&call);
    return error;
}

/* Also checks that no task is closed that its member gets back in another role. */
static void settle(uint64_t first_ms)
{
    uint64_t closed[INSTANCES * THREADS] = {0};

    for (int round = 0; round < 4; round++) {
        world_pass(&app.world, round == 0 ? first_ms : 1000);
        for (unsigned i = 0; i < INSTANCES * THREADS; i++) {
            struct thread *t = &app.instances[i / THREADS].threads[i % THREADS];
            uint64_t before = t->tasks[0] | t->tasks[1];
            assert_int_equal(t->id != 0 ? beat(&app.instances[i / THREADS], t, t->epoch) : 0, 0);
            closed[i] |= before & ~(t->tasks[0] | t->tasks[1]);
            assert_int_equal(closed[i] & (t->tasks[0] | t->tasks[1]), 0);
        }
        world_check(&app.world);
    }
}

/* The threads of the instances in the set @which join in any order. */
static void start(unsigned which)
{
    for (unsigned i = 0, at = draw(INSTANCES * THREADS), step = 1 + (6 * draw(4)); i < INSTANCES * THREADS; i++) {
        at = (at + step) % (INSTANCES * THREADS);
        struct instance *instance = &app.instances[at / THREADS];
        if ((which >> (at / THREADS) & 1) != 0 && at % THREADS < instance->n_threads) {
            instance->threads[at % THREADS] = (struct thread){0};
            world_pass(&app.world, 20);
            assert_int_equal(beat(instance, &instance->threads[at % THREADS], 0), 0);
        }
    }
    settle(1000);
}

static void stop(struct instance *instance)
{
    for (unsigned i = 0; i < instance->n_threads; i++) {
        assert_int_equal(beat(instance, &instance->threads[i], -1), 0);
    }
    settle(1000);
}

static uint64_t tasks_of(const struct instance *instance, unsigned role)
{
    uint64_t bits = 0;

    for (unsigned i = 0; i < THREADS; i++) {
        bits |= instance->threads[i].tasks[role];
    }
    return bits;
}

/* Records arrive, and all stores keep up. */
static void work(void)
{
    for (unsigned i = 0; i < TASKS; i++) {
        app.ends[i] += app.ends[i] / 10;
        for (struct instance *n = app.instances; n < app.instances + INSTANCES; n++) {
            n->disk[i] = ((tasks_of(n, 0) | tasks_of(n, 1)) >> i & 1) != 0 ? app.ends[i] : n->disk[i];
        }
    }
    settle(1000);
}

/* Checks the balance and the number of copies, and prints the change since @before. @own: the tasks that an instance
 * had before its restart. */
static void check(const char *event, const struct instance *before, uint64_t own)
{
    unsigned running = 0;
    unsigned copies[2][TASKS] = {0};

    for (const struct instance *a = app.instances; a < app.instances + INSTANCES; a++) {
        running += a->threads[0].id != 0;
        for (const struct instance *b = app.instances; a->threads[0].id != 0 && b < app.instances + INSTANCES; b++) {
            int surplus = (__builtin_popcountll(tasks_of(a, 0)) - 1) * (int)b->n_threads;
            assert_true(b->threads[0].id == 0 || surplus <= __builtin_popcountll(tasks_of(b, 0)) * (int)a->n_threads);
        }
        for (unsigned i = 0; i < 2 * TASKS; i++) {
            copies[i % 2][i / 2] += tasks_of(a, i % 2) >> (i / 2) & 1;
        }
    }
    for (unsigned i = 0; i < TASKS; i++) {
        assert_int_equal(copies[0][i], i % PARTITIONS < app.partitions[i / PARTITIONS]);
        assert_int_equal(copies[1][i], app.ends[i] > 0 ? MIN(app.standbys, running - 1) : 0);
    }
    if (!prints) {
        return;
    }
    printf("%s %u %" PRIu64, event, app.standbys, own);
    for (unsigned i = 0; i < SUBTOPOLOGIES + TASKS; i++) {
        printf(" %lld", i < SUBTOPOLOGIES ? (long long)app.partitions[i] : (long long)app.ends[i - SUBTOPOLOGIES]);
    }
    for (unsigned i = 0; i < INSTANCES * THREADS; i++) {
        const struct thread *now = &app.instances[i / THREADS].threads[i % THREADS];
        const uint64_t *old = before[i / THREADS].threads[i % THREADS].tasks;
        if (now->id != 0) {
            printf(" %u %" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRIu64, i / THREADS, old[0], old[1], now->tasks[0],
                   now->tasks[1]);
        }
        for (unsigned k = 0; now->id != 0 && k < TASKS; k++) {
            printf(" %" PRId64, app.instances[i / THREADS].disk[k]);
        }
    }
    printf("\n");
}

/* With @partitions tasks in each subtopology, all stateful, one standby, and instances with @threads each. */
static void open_application(int32_t n_subtopologies, unsigned partitions, unsigned threads)
{
    app = (struct application){.group = "g", .revision = 1, .n_subtopologies = n_subtopologies, .standbys = 1};
    world_open(&app.world);
    for (unsigned i = 0; i < INSTANCES; i++) {
        app.partitions[i % SUBTOPOLOGIES] = partitions;
        app.stateful[i % SUBTOPOLOGIES] = true;
        app.instances[i].n_threads = threads;
    }
}

static void generate(unsigned seed)
{
    open_application(SUBTOPOLOGIES, 0, 0);
    app.random = seed;
    app.standbys = draw(3);
    unsigned threads = draw(THREADS + 2); /* of every instance, if that is a valid number */
    unsigned state_percent = 30 * draw(3);
    bool equal_sizes = draw(2) == 0;

    for (unsigned s = 0; s < SUBTOPOLOGIES; s++) {
        app.partitions[s] = 1 + draw(PARTITIONS);
        app.stateful[s] = draw(3) != 0;
        for (unsigned p = 0; app.stateful[s] && p < app.partitions[s]; p++) {
            app.ends[(s * PARTITIONS) + p] = equal_sizes ? 1000000 : 1000 + draw(1000000);
        }
    }
    for (struct instance *n = app.instances; n < app.instances + INSTANCES; n++) {
        n->n_threads = threads < THREADS ? threads + 1 : 1 + draw(THREADS);
        for (unsigned i = 0; i < TASKS; i++) {
            n->disk[i] = draw(100) < state_percent ? app.ends[i] / (1 + draw(3)) : 0;
        }
    }
}

static void generated_histories_are_balanced_and_return_tasks_after_restarts(void **state)
{
    struct instance before[INSTANCES];

    for (unsigned seed = 0; seed < *(unsigned *)*state; seed++) {
        generate(seed);
        memcpy(before, app.instances, sizeof before);
        start(draw(1 << INSTANCES) | 3);
        check("start", before, 0);
        for (int event = 0; event < 4; event++) {
            unsigned which = 1 + draw(INSTANCES - 1);
            struct instance *instance = &app.instances[which];
            work();
            settle(STREAMS_RETURN_MS);
            memcpy(before, app.instances, sizeof before);
            uint64_t own = tasks_of(instance, 0);
            if (instance->threads[0].id == 0) {
                start(1u << which);
                check("join", before, 0);
            } else if (draw(4) == 0) { /* after a crash, its old members stay until their sessions end */
                start(1u << which);
                settle(SESSION_MS / 2);
                settle(SESSION_MS / 2);
                assert_int_equal(tasks_of(instance, 0) & own, own);
            } else {
                stop(instance);
                check("leave", before, 0);
            }
            if (instance->threads[0].id == 0 && draw(2) == 0) {
                work();
                memcpy(before, app.instances, sizeof before);
                start(1u << which);
                check("return", before, own);
                assert_int_equal(tasks_of(instance, 0) & own, own);
            }
        }
        memcpy(before, app.instances, sizeof before);
        world_change_leader(&app.world, 0);
        settle(1000);
        for (unsigned i = 0; i < INSTANCES; i++) {
            assert_int_equal(tasks_of(&app.instances[i], 0), tasks_of(&before[i], 0));
        }
        world_close(&app.world);
    }
}

/* Whether instances start together or one by one, each runs six stateful tasks, and has two of their standbys on each
 * other instance. */
static void stores_and_standbys_are_spread(void **state)
{
    for (unsigned variant = 0; variant < 2 * THREADS; variant++) {
        open_application(SUBTOPOLOGIES, PARTITIONS, 1 + (variant / 2));
        app.stateful[0] = false;
        for (unsigned i = PARTITIONS; i < TASKS; i++) {
            app.ends[i] = 1000000 + draw(1000);
        }
        for (unsigned i = 0; i < (variant % 2 == 0 ? 1 : 4); i++) {
            start(variant % 2 == 0 ? 0xf : 1u << i);
            work();
        }
        for (unsigned a = 0; a < 4; a++) {
            uint64_t active = tasks_of(&app.instances[a], 0);
            assert_int_equal(__builtin_popcountll(active >> PARTITIONS), 6);
            for (unsigned b = 0; b < 4; b++) {
                assert_int_equal(__builtin_popcountll(active & tasks_of(&app.instances[b], 1)), a == b ? 0 : 2);
            }
        }
        world_close(&app.world);
    }
}

static void first_assignment_waits_and_follows_the_state_on_disk(void **state)
{
    struct instance *a = &app.instances[0];
    struct instance *b = &app.instances[1];

    open_application(1, 6, 1);
    for (unsigned i = 0; i < 6; i++) {
        app.instances[1 - (i % 2)].disk[i] = 1;
    }
    assert_int_equal(beat(a, a->threads, 0) | beat(b, b->threads, 0), 0);
    assert_true(a->threads[0].epoch > 0 && tasks_of(a, 0) == 0);
    settle(1000);
    assert_true(tasks_of(a, 0) == 0x2a && tasks_of(a, 1) == 0x15);
    assert_true(tasks_of(b, 0) == 0x15 && tasks_of(b, 1) == 0x2a);
    world_close(&app.world);
}

static void tasks_move_to_their_standbys(void **state)
{
    const struct thread *t = app.instances[0].threads;

    open_application(1, 6, 1);
    app.instances[0].n_threads = 2;
    start(1);
    assert_int_equal(tasks_of(&app.instances[0], 1), 0); /* there is no other process */
    start(2);
    assert_int_equal(tasks_of(&app.instances[1], 0) | tasks_of(&app.instances[1], 1), 0x3f);
    uint64_t warm[] = {t[0].tasks[0] | t[0].tasks[1], t[1].tasks[0] | t[1].tasks[1]};
    stop(&app.instances[1]);
    assert_true(t[0].tasks[0] == warm[0] && t[1].tasks[0] == warm[1]);
    world_close(&app.world);
}

static void new_coordinator_changes_nothing(void **state)
{
    open_application(1, 6, 1);
    app.instances[0].n_threads = 2;
    for (unsigned i = 0; i < 3; i++) {
        start(1u << i);
        int32_t epoch = app.instances[i].threads[0].epoch;
        world_change_leader(&app.world, 0);
        settle(1000);
        assert_int_equal(app.instances[i].threads[0].epoch, epoch);
    }
    consumer_groups_free(check_snapshot(&consumer_groups_kind, app.world.fsm));
    world_close(&app.world);
}

static void only_new_groups_are_refused_when_topologies_fill_their_memory(void **state)
{
    struct instance *n = app.instances;
    struct call call = {.del.group = "g"};

    open_application(1, 6, 1);
    app.world.config.topology_bytes_max = 1;
    world_change_leader(&app.world, 0);
    assert_int_equal(beat(n, &n->threads[0], 0) | beat(n, &n->threads[1], 0), 0);
    assert_int_equal(beat(n, &n->threads[0], -1) | beat(n, &n->threads[1], -1), 0);
    app.group = "h";
    assert_int_equal(beat(n, &n->threads[0], 0), ERR_GROUP_FULL); /* an empty group keeps its topology */
    app.group = "g";
    assert_int_equal(beat(n, &n->threads[0], 0), 0);
    assert_int_equal(beat(n, &n->threads[0], -1), 0);

    coordinator_delete(app.world.c, app.world.now_ms, &call.del);
    world_commit(&app.world);
    assert_answer(&call, 0);
    assert_int_equal(coordinator_topology_bytes(app.world.c), 0);
    app.group = "h";
    assert_int_equal(beat(n, &n->threads[0], 0), 0);
    world_close(&app.world);
}

static int64_t offset_of(unsigned topic, int32_t partition)
{
    struct coordinator_part part = {.topic = topic_uuid(topic), .partition = partition};
    struct call call = {.fetch = {.request.replaced = app.replaced, .group = "g", .parts = &part, .n_parts = 1}};

    coordinator_fetch(app.world.c, app.world.now_ms, &call.fetch);
    world_commit(&app.world);
    assert_answer(&call, 0);
    call_reset(&call);
    return part.offset;
}

/* The member is removed for "a". Two more topics are replaced before it is back, under another coordinator. */
static void members_of_a_replaced_topic_start_over(void **state)
{
    struct instance *n = app.instances;
    struct topic_found found[] = {{"old", topic_uuid(5), 1, true, 1, topic_uuid(6)},
                                  {"a", topic_uuid(2), 6, true, 2, topic_uuid(0)},
                                  {"created", topic_uuid(3), 1, true, 3, topic_uuid(7)},
                                  {"undeleted", topic_uuid(4), 1, false, 3, topic_uuid(4)}};

    open_application(1, 6, 1);
    assert_int_equal(beat(n, &n->threads[0], 0), 0);
    settle(1000);
    app.revision = 2;
    assert_int_equal(topic_table_init(&app.replaced, (struct topic_found[]){found[0], found[1]}, 2, app.revision), 0);
    assert_int_equal(beat(n, &n->threads[0], n->threads[0].epoch), ERR_UNKNOWN_MEMBER);
    consumer_groups_free(check_snapshot(&consumer_groups_kind, app.world.fsm));
    world_change_leader(&app.world, 0);

    topic_table_clear(&app.replaced);
    assert_int_equal(topic_table_init(&app.replaced, found, 4, ++app.revision), 0);
    assert_int_equal(offset_of(2, 0), 0);
    assert_int_equal(offset_of(3, 0), 0);
    assert_int_equal(offset_of(4, 0), -1);
    assert_int_equal(offset_of(5, 0), -1);
    world_pass(&app.world, SESSION_MS);
    assert_int_equal(beat(n, &n->threads[1], 0), 0); /* the first member has not come back in time */
    assert_int_equal(offset_of(3, 0), -1);
    world_close(&app.world);
    topic_table_clear(&app.replaced);
}

static void added_partitions_of_an_input_start_at_the_beginning(void **state)
{
    const struct named_addition additions[] = {{{topic_uuid(0), 2, 6, 8}, "a"}, {{topic_uuid(1), 3, 6, 8}, "unread"}};
    struct instance *n = app.instances;

    open_application(1, 6, 1);
    for (unsigned topic = 0; topic < 2; topic++) { /* of an earlier run */
        struct coordinator_part part = {.topic = topic_uuid(topic), .offset = 1};
        struct call call = {0};

        send_commit(&app.world, &call, "", -1, &part);
        world_commit(&app.world);
        assert_answer(&call, 0);
        call_reset(&call);
    }
    assert_int_equal(beat(n, &n->threads[0], 0), 0);
    settle(1000);
    world_change_leader(&app.world, 0);
    app.partitions[0] = 8;
    app.revision = 3;
    assert_int_equal(topic_table_init(&app.replaced, (struct topic_found[1]){0}, 0, app.revision), 0);
    app.replaced.additions = blob_new(additions, sizeof additions);
    settle(1000);
    assert_int_equal(n->threads[0].tasks[0] & 0xfff, 0xff);
    assert_int_equal(offset_of(0, 5), -1);
    assert_int_equal(offset_of(0, 6), 0);
    assert_int_equal(offset_of(0, 7), 0);
    assert_int_equal(offset_of(1, 6), -1);
    world_close(&app.world);
    topic_table_clear(&app.replaced);
}

int main(int argc, char **argv)
{
    unsigned histories = argc > 1 ? (unsigned)strtoul(argv[1], NULL, 10) : HISTORIES;
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_prestate(generated_histories_are_balanced_and_return_tasks_after_restarts, &histories),
        cmocka_unit_test(stores_and_standbys_are_spread),
        cmocka_unit_test(first_assignment_waits_and_follows_the_state_on_disk),
        cmocka_unit_test(tasks_move_to_their_standbys),
        cmocka_unit_test(new_coordinator_changes_nothing),
        cmocka_unit_test(only_new_groups_are_refused_when_topologies_fill_their_memory),
        cmocka_unit_test(members_of_a_replaced_topic_start_over),
        cmocka_unit_test(added_partitions_of_an_input_start_at_the_beginning),
    };

    prints = argc > 1;
    return cmocka_run_group_tests(tests, NULL, NULL);
}
