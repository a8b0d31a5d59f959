/* Tasks, calls between nodes and the scheduler of jobs, on three simulated nodes with two shards each. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdio.h>
#include <string.h>

#include "node/fsm/cluster_features.h"
#include "node/service/service_internal.h"
#include "node/service/task/job.h"
#include "node/service/task/peer.h"
#include "proto/native/cluster.pb-c.h"
#include "proto/native/mirror_peer.pb-c.h"
#include "tests/unit/node/fixture/queue_calls.h"

static char events[256];      /* what has happened, as words */
static struct shard_op *held; /* that the hub's shard has not completed */
static struct task *task;
static int last_error;

static void event(const char *word)
{
    size_t n = strlen(events);

    (void)snprintf(events + n, sizeof events - n, "%s%s", n > 0 ? " " : "", word);
}

static void expect(const char *words)
{
    assert_string_equal(events, words);
    events[0] = '\0';
}

static void on_stop(struct task *t)
{
    event("stop");
}

static void on_cancelled(struct task *t)
{
    event("cancelled");
}

static void on_drained(struct task *t)
{
    event("drained");
}

static void on_free(struct task *t)
{
    event("free");
}

static void on_idle(struct task *t)
{
    event("idle");
}

static void on_callback(struct task *t, void *data)
{
    event("callback");
}

static const struct task_kind kind = {.size = sizeof(struct shard_op),
                                      .stop = on_stop,
                                      .cancelled = on_cancelled,
                                      .drained = on_drained,
                                      .free = on_free};
static const struct task_kind silent = {.size = sizeof(struct shard_op)};

static struct service *service_of(unsigned id)
{
    return node_service(d.nodes[id - 1].node);
}

static void call_on_node(struct env *env, void *data)
{
    (*(void (**)(void))data)();
}

/* Runs @action on the loop of node 1, and then lets @ms pass. */
static void run(void (*action)(void), uint64_t ms)
{
    assert_true(sim_node_call(d.nodes[0].machine, call_on_node, (void *)&action));
    door_run(&d, ms);
}

static void create(void)
{
    task = task_new(service_of(1), &kind);
}

static void finish(void)
{
    task_finish(task);
}

static int start(void **state)
{
    setup(state);
    events[0] = '\0';
    run(create, 0);
    return 0;
}

/* ---- tasks ---- */

static void complete_at_once(struct shard *shard, struct shard_op *op)
{
    shard_op_complete(op);
}

static void keep(struct shard *shard, struct shard_op *op)
{
    held = op;
}

static void complete_held(void)
{
    shard_op_complete(held);
}

static void hold_on_shard(struct task *t)
{
    struct shard_op *op = t->state;

    op->run = keep;
    task_on_shard_at(t, 0, op, on_callback);
}

static void visit_shards(void)
{
    struct shard_op *op = task->state;

    op->run = complete_at_once;
    task_on_each_shard(task, op, on_callback, NULL);
    task_when_idle(task, on_idle);
    event("returned");
}

static void callbacks_run_after_the_call_and_before_idle(void **state)
{
    assert_int_equal(service_shards(service_of(1)), 2);
    run(visit_shards, 100);
    expect("returned callback callback idle");
    run(finish, 100);
    expect("stop drained free");
}

static void start_three_operations(void)
{
    hold_on_shard(task);
    task_sleep(task, 500, on_callback, NULL);
    task_sleep(task, 0, on_callback, NULL);
    task_cancel(task);
    task_cancel(task);
}

static void memory_outlives_an_operation_that_cannot_be_cancelled(void **state)
{
    run(start_three_operations, 1000);
    expect("stop cancelled");
    run(complete_held, 100);
    expect("drained free");
}

static void spawn_two(void)
{
    hold_on_shard(task_spawn(task, &kind, on_callback));
    task_finish(task_spawn(task, &silent, on_callback));
    task_when_idle(task, on_idle);
}

static void children_are_cancelled_and_freed_before_their_parent(void **state)
{
    run(spawn_two, 100);
    expect("callback");
    run(finish, 100);
    expect("stop cancelled stop");
    run(complete_held, 100);
    expect("drained free drained free");
}

static void allocate_too_much(void)
{
    task_sleep(task, 0, on_callback, NULL);
    assert_null(task_alloc(task_spawn(task, &silent, on_callback), SIZE_MAX, 8));
    event("returned");
}

static void lack_of_memory_cancels_from_the_loop(void **state)
{
    run(allocate_too_much, 100);
    expect("returned stop cancelled drained free");
}

static void work(void *data)
{
    event("work");
}

static void start_work(void)
{
    task_on_worker(task, work, on_callback, NULL);
    task_sleep(task, 60000, on_callback, NULL);
}

static void a_closing_node_cancels_its_tasks(void **state)
{
    run(start_work, 0);
    door_stop(&d, 1);
    door_run(&d, 5000);
    assert_true(d.nodes[0].stopped);
    assert_non_null(strstr(events, "work"));
    assert_non_null(strstr(events, "stop cancelled"));
    assert_null(strstr(events, "drained"));
    assert_string_equal(events + strlen(events) - strlen("free"), "free");
}

static void hold(void)
{
    hold_on_shard(task);
}

static void a_crash_frees_tasks_without_responses(void **state)
{
    run(hold, 100);
    door_kill(&d, 1);
    door_run(&d, 100);
    expect("stop free");
}

/* ---- calls ---- */

static struct peer_call call;

static void on_response(struct task *t, struct peer_response *response)
{
    last_error = response->error;
    event(response->message != NULL ? "response" : "failure");
}

/* Its handler refuses the request with ERR_MALFORMED, because it has no offsets. */
static void send_call(void)
{
    const Cairn__Cluster__ImportAsk request = CAIRN__CLUSTER__IMPORT_ASK__INIT;

    call.name = PEER_IMPORT_OFFSETS;
    call.request = &request;
    task_call(task, &call, on_response);
    call.request = NULL;
    event("returned");
}

static void send_and_cancel(void)
{
    send_call();
    task_cancel(task);
}

static uint64_t group_of_topic(void)
{
    return metadata_fsm_topic(service_metadata(service_of(1)), &topic)->partitions[0].group;
}

static void a_call_reaches_nodes_and_leaders(void **state)
{
    call = (struct peer_call){.node = PEER_ALL_LIVE_NODES};
    run(send_call, 1000);
    expect("returned response response response");
    call = (struct peer_call){.group = group_of_topic()};
    run(send_call, 1000);
    expect("returned response");
    assert_int_equal(last_error, ERR_MALFORMED);
    call = (struct peer_call){.node = 2};
    run(send_and_cancel, 1000);
    expect("returned stop cancelled drained free");
}

static void a_call_to_a_deleted_group_is_not_retried(void **state)
{
    call = (struct peer_call){.group = group_of_topic(), .deadline_ms = UINT64_MAX};
    assert_int_equal(door_purge_topic(&d, "t"), 0);
    door_run(&d, 1000);
    run(send_call, 100);
    expect("returned failure");
    assert_int_equal(last_error, ERR_NOT_FOUND);
}

static void a_lost_change_stays_unknown_after_a_later_refusal(void **state)
{
    door_kill(&d, 2);
    call = (struct peer_call){.node = 2, .deadline_ms = UINT64_MAX, .changes = true};
    run(send_call, 2000);
    expect("returned");
    door_start(&d, 2);
    door_run(&d, 20000);
    expect("response");
    assert_int_equal(last_error, ERR_UNKNOWN_OUTCOME);
}

static struct cluster_ask raw;

static void on_raw_response(struct cluster_ask *ask, int error, const uint8_t *bytes, size_t size)
{
    assert_int_equal(error, 0);
    assert_true(size == 1 ? bytes[0] == 0 : size == 2 && bytes[1] == ERR_MALFORMED);
    assert_true(size > 1 || cairn__cluster__follow_positions__unpack(NULL, size, bytes) == NULL);
    event("error");
}

static void send_garbage(void)
{
    cluster_ask(service_cluster(service_of(1)), &raw, (const uint8_t *)"\xff", 1);
}

static void a_request_that_cannot_be_decoded_gets_an_error(void **state)
{
    static const enum cluster_subject subjects[] = {
#define X(name, subject, ...) CLUSTER_ASK_##subject,
#include "node/service/task/peer_calls.def"
#undef X
    };

    for (size_t i = 0; i < PEER_CALLS; i++) {
        raw = (struct cluster_ask){.node = 2, .subject = subjects[i], .done = on_raw_response};
        run(send_garbage, 500);
        expect("error");
    }
}

/* ---- jobs ---- */

static const struct job_status *status_of(unsigned node, const struct job_kind *job_kind)
{
    return &job_find(service_of(node), job_kind, 0)->status;
}

static void a_new_generation_replaces_the_instance(void **state)
{
    door_run(&d, 10000);
    assert_int_equal(status_of(1, &tier_location_job)->rounds, 1);
    set_config("bucket.region", "eu-west-1");
    door_run(&d, 10000);
    assert_int_equal(status_of(1, &tier_location_job)->rounds, 2);
    jobs_cancel_at(service_of(1), &tier_location_job, 0);
    set_config("bucket.region", "eu-west-2");
    door_run(&d, 10000);
    assert_false(jobs_cancel_is_pending(service_of(1)));
    assert_int_equal(status_of(1, &tier_location_job)->rounds, 3); /* the cancelled round does not count */
}

static void the_status_counts_failures_until_a_success(void **state)
{
    (void)coordinator_of("g");
    set_topic_config("t", "retention.hold.groups", "g");
    unsigned leader = door_leader(&d, &topic, 0);
    const struct job_status *status = status_of(leader, &retention_hold_job);
    char group[16] = "g";

    for (int i = 0; coordinator_of(group) == leader; i++) {
        (void)snprintf(group, sizeof group, "g%d", i);
    }
    set_topic_config("t", "retention.hold.groups", group);
    door_run(&d, 12000);
    assert_true(status->failures == 0 && status->last_success_ms > 0);

    struct service *coordinator = service_of(coordinator_of(group));
    struct cluster *cluster = service_cluster(coordinator);
    cluster_on_ask(cluster, CLUSTER_ASK_OFFSETS, NULL, NULL); /* its requests time out */
    door_run(&d, 30000);
    assert_true(status->failures >= 2 && status->failing_since_ms > status->last_success_ms);
    assert_non_null(strstr(status->last_error, "cannot read the offsets of group"));

    set_topic_config("t", "retention.hold.groups", "");
    door_run(&d, 20000);
    assert_true(status->failures == 0 && status->last_success_ms > status->last_error_ms);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, start, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(callbacks_run_after_the_call_and_before_idle),
        TEST(memory_outlives_an_operation_that_cannot_be_cancelled),
        TEST(children_are_cancelled_and_freed_before_their_parent),
        TEST(lack_of_memory_cancels_from_the_loop),
        TEST(a_closing_node_cancels_its_tasks),
        TEST(a_crash_frees_tasks_without_responses),
        TEST(a_call_reaches_nodes_and_leaders),
        TEST(a_call_to_a_deleted_group_is_not_retried),
        TEST(a_lost_change_stays_unknown_after_a_later_refusal),
        TEST(a_request_that_cannot_be_decoded_gets_an_error),
        TEST(a_new_generation_replaces_the_instance),
        TEST(the_status_counts_failures_until_a_success),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
