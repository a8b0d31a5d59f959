/* libcairn's worker with slow handlers, on three nodes in the simulated world. Each worker is a process on a machine of
 * its own. CAIRN_SIM_SEED selects other runs. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdlib.h>
#include <string.h>

#include "node/fsm/cluster_features.h"
#include "node/fsm/coordinator/targets.h"
#include "node/shard/partition/partition_internal.h"
#include "tests/unit/node/fixture/access_calls.h"
#include "tests/unit/node/fixture/queue_calls.h"
#include "tests/unit/node/fixture/worker_process.h"

#define WORKERS 2
#define LIMIT_MS 300000
#define CRASH_PAUSE_MS 10000 /* at most */
#define ATTEMPTS 5           /* the default */

static struct worker workers[WORKERS];

/* ---- steps of the stories ---------------------------------------------------------------------------------------- */

static bool has_exited(void *worker)
{
    return ((struct worker *)worker)->process == NULL;
}

static void stop_worker(struct worker *w)
{
    worker_terminate(w);
    assert_true(door_until(&d, has_exited, w, GATEWAY_MS * 3 / 2 + 1000));
}

static void create_backlog(uint32_t partitions, uint32_t replicas, uint32_t records_per_key)
{
    assert_int_equal(door_create_topic(&d, "t", partitions, replicas, &topic), 0);
    for (uint32_t i = 0; i < partitions * records_per_key; i++) {
        write_records(&topic, i % partitions, KEYS);
    }
    ledger.offsets = records_per_key * KEYS;
    ledger.expected = partitions * ledger.offsets;
}

static void finish_within(uint64_t limit_ms)
{
    for (uint64_t ms = 0; ms < limit_ms && ledger.paid < ledger.expected; ms += 100) {
        door_run(&d, 100);
        for (struct worker *w = workers; w < workers + WORKERS; w++) {
            if (w->restarts && has_exited(w)) {
                worker_restart(w);
            }
        }
    }
    assert_int_equal(ledger.paid, ledger.expected);
}

static bool transferred;

static void transfer_done(struct shard_op *op)
{
    transferred = true;
}

/* Of partition 0. */
static void move_leader(void)
{
    unsigned leader = door_leader(&d, &topic, 0);
    struct replica_transfer transfer = {.op = {.run = replica_transfer_run, .done = transfer_done},
                                        .group = leader_partition(&topic)->replica.id,
                                        .node = leader % d.n + 1};

    transferred = false;
    shards_submit(cluster_shards(node_cluster(d.nodes[leader - 1].node)), transfer.group, &transfer.op);
    run_until_set(&transferred);
}

static bool is_down(void *node)
{
    return ((struct fleet_node *)node)->node == NULL;
}

static void restart_node(unsigned id)
{
    door_stop(&d, id);
    assert_true(door_until(&d, is_down, &d.nodes[id - 1], LIMIT_MS));
    door_run(&d, 1000);
    door_start(&d, id);
    door_run(&d, 3000);
}

static void open_world(void)
{
    const char *seed = getenv("CAIRN_SIM_SEED");

    door_defaults(&d);
    d.seed = seed != NULL ? strtoull(seed, NULL, 10) : 1;
    d.shards = 2;
    door_open(&d, 3);
    admin = door_connect_admin(&d, 1);
    door_run(&d, 2000);
    set_config("group.g.share.auto.offset.reset", "earliest");
    set_config("group.share.delivery.count.limit", "5"); /* so that failed jobs are dropped */
    set_config("group.g.share.order", "key");
    memset(&ledger, 0, sizeof ledger);
    ledger.world = d.world;
    ledger.stride = KEYS;
    workers[0] = (struct worker){.machine = sim_node_new(d.world, "w0")};
    workers[1] = (struct worker){.machine = sim_node_new(d.world, "w1")};
}

static int setup_current(void **state)
{
    open_world();
    return 0;
}

/* ---- the stories ------------------------------------------------------------------------------------------------- */

static void planned_changes_repeat_nothing(void **state)
{
    create_backlog(PARTITIONS, 3, 70);
    for (uint32_t offset = 0; offset < ledger.offsets; offset += 7) {
        ledger.payments[0][offset].failures = 1;
    }
    worker_start(&workers[0]);
    worker_start(&workers[1]);
    for (unsigned i = 0; i < 12; i++) {
        door_run(&d, 777);
        move_leader();
        if (i % 3 == 2) {
            stop_worker(&workers[i % WORKERS]);
            worker_start(&workers[i % WORKERS]);
        }
    }
    for (unsigned id = 1; id <= d.n; id++) {
        restart_node(id);
    }
    assert_in_range(ledger.paid, 1000, ledger.expected - 1);
    finish_within(LIMIT_MS);
    assert_int_equal(ledger.reports, 0);
}

static void a_long_job_outlasts_its_lock_duration_and_its_leaders(void **state)
{
    set_config("group.g.share.record.lock.duration.ms", "15000");
    create_backlog(1, 3, 100);
    ledger.payments[0][0].duration_ms = 50000;
    worker_start(&workers[0]);
    run_until_set(&ledger.payments[0][0].running);
    worker_start(&workers[1]);
    door_run(&d, 2000);
    worker_terminate(&workers[0]); /* it fetches nothing, so only its renewals find the new leaders */
    move_leader();
    door_run(&d, 3000);
    sim_node_kill(d.nodes[door_leader(&d, &topic, 0) - 1].machine, SIM_END_POWER);
    finish_within(LIMIT_MS);
}

static void a_restart_of_the_only_replica_repeats_nothing(void **state)
{
    create_backlog(PARTITIONS, 1, 100);
    worker_start(&workers[0]);
    worker_start(&workers[1]);
    run_until_set(&ledger.payments[0][50].running);
    for (unsigned i = 0; i < 3 * PARTITIONS; i++) {
        restart_node(door_leader(&d, &topic, i % PARTITIONS));
    }
    finish_within(LIMIT_MS);
}

static void a_killed_worker_repeats_only_unacknowledged_jobs(void **state)
{
    create_backlog(PARTITIONS, 3, 20);
    ledger.attempts_may_be_lost = true;
    worker_start(&workers[0]);
    worker_start(&workers[1]);
    for (unsigned i = 0; i < 4; i++) {
        door_run(&d, 1111);
        if (i % 2 == 1) {
            move_leader();
        }
        sim_node_kill(workers[0].machine, SIM_END_KILL);
        worker_start(&workers[0]);
    }
    finish_within(LIMIT_MS);
}

static void poison_jobs_take_no_others_with_them(void **state)
{
    set_config("group.g.share.session.timeout.ms", "6000");
    create_backlog(PARTITIONS, 3, 3);
    ledger.attempts_may_be_lost = true;
    for (uint32_t i = 0; i < PARTITIONS; i++) {
        ledger.payments[i][1 + 4 * i].is_poison = true;
        ledger.expected--;
    }
    workers[0].restarts = true;
    finish_within(LIMIT_MS);
}

static void many_poison_jobs_do_not_exhaust_the_restarts(void **state)
{
    set_config("group.g.share.session.timeout.ms", "6000");
    create_backlog(PARTITIONS, 3, 2);
    ledger.attempts_may_be_lost = true;
    for (uint32_t i = 0; i < 2 * PARTITIONS; i++) {
        ledger.payments[i % PARTITIONS][i].is_poison = true;
        ledger.expected--;
    }
    workers[0].restarts = true;
    finish_within(LIMIT_MS);
}

static void the_crashes_of_old_members_cause_no_pause(void **state)
{
    struct worker fleet[RESTARTS_MAX] = {0};

    create_backlog(1, 3, 0);
    for (unsigned i = 0; i < RESTARTS_MAX; i++) {
        fleet[i].machine = sim_node_new(d.world, "fleet");
        worker_start(&fleet[i]);
    }
    door_run(&d, 2 * CRASH_PAUSE_MS);
    for (unsigned i = 0; i < RESTARTS_MAX; i++) {
        sim_node_kill(fleet[i].machine, SIM_END_KILL);
    }
    write_records(&topic, 0, KEYS);
    ledger.expected = ledger.offsets = KEYS;
    worker_start(&workers[0]);
    finish_within(4000);
}

static void a_job_whose_result_is_not_written_is_retried(void **state)
{
    create_backlog(1, 3, 2);
    ledger.payments[0][3].result_fails = true;
    worker_start(&workers[0]);
    finish_within(LIMIT_MS);
    assert_int_equal(ledger.payments[0][3].attempt, 2);
}

static void a_partition_can_be_kept_in_order(void **state)
{
    set_config("group.g.share.order", "partition");
    create_backlog(PARTITIONS, 3, 1);
    ledger.stride = 1;
    ledger.payments[0][3].failures = 2;
    worker_start(&workers[0]);
    worker_start(&workers[1]);
    finish_within(LIMIT_MS);
}

static const struct queue *leader_queue(void)
{
    return queues_find(partition_fsm_queues(leader_partition(&topic)->fsm), "g", QUEUE_SHARE);
}

/* Finds a last attempt that is only prefetched, while at least two others run. */
static bool has_prefetched_last_attempt(void *out)
{
    const struct queue *q = leader_queue();
    struct payment **prefetched = (struct payment **)out;
    unsigned running = 0;

    *prefetched = NULL;
    queue_for_each (i, q, QUEUE_LOCKED) {
        struct payment *p = &ledger.payments[0][q->items[i].offset];
        running += p->running && p->attempt == ATTEMPTS;
        if (q->items[i].attempts == ATTEMPTS - 1 && p->attempt < ATTEMPTS) {
            *prefetched = p;
        }
    }
    return *prefetched != NULL && running >= 2;
}

static struct payment *fail_until_last_attempts(void)
{
    struct payment *prefetched;

    set_config("group.g.share.session.timeout.ms", "6000");
    create_backlog(1, 3, 1);
    for (unsigned offset = 0; offset < KEYS; offset++) {
        ledger.payments[0][offset].failures = ATTEMPTS - 1;
        ledger.payments[0][offset].duration_ms = GATEWAY_MS;
    }
    worker_start(&workers[0]);
    run_until_set(&ledger.payments[0][0].running);
    assert_true(door_until(&d, has_prefetched_last_attempt, (void *)&prefetched, LIMIT_MS));
    for (unsigned offset = 0; offset < KEYS; offset++) {
        ledger.payments[0][offset].failures = 0;
    }
    ledger.attempts_may_be_lost = true;
    return prefetched;
}

static bool is_finished(void *unused)
{
    return queue_start(leader_queue()) == KEYS;
}

static void lose_worker_at_last_attempts(enum sim_end how)
{
    fail_until_last_attempts();
    sim_node_kill(workers[0].machine, how);
    worker_start(&workers[1]);
    finish_within(LIMIT_MS);
}

static void last_attempts_survive_a_crash(void **state)
{
    lose_worker_at_last_attempts(SIM_END_KILL);
}

static void last_attempts_survive_a_power_loss(void **state)
{
    set_config("group.g.share.record.lock.duration.ms", "2000");
    lose_worker_at_last_attempts(SIM_END_POWER);
}

static void last_attempts_survive_a_poison_job(void **state)
{
    struct payment *poison = fail_until_last_attempts();

    poison->is_poison = true;
    ledger.expected--;
    workers[0].restarts = true;
    finish_within(LIMIT_MS);
    assert_true(door_until(&d, is_finished, NULL, LIMIT_MS));
    assert_int_equal(poison->calls, ATTEMPTS + 1);
}

/* Worker 0 restarts after each crash, until the poison job and the others are finished. */
static const struct payment *run_poison_job(void)
{
    struct payment *poison = &ledger.payments[0][3];

    set_config("group.g.share.delivery.count.limit", "10");
    set_config("group.g.retry.backoff.ms", "1000");
    set_config("group.g.retry.backoff.max.ms", "20000");
    create_backlog(1, 3, 2);
    ledger.attempts_may_be_lost = true;
    poison->is_poison = true;
    ledger.expected--;
    workers[0].restarts = true;
    finish_within(LIMIT_MS);
    return poison;
}

static void keep_dead_letters(void)
{
    struct uuid letters;

    assert_int_equal(door_create_topic(&d, "dlq.g", 1, 3, &letters), 0);
    set_topic_config("dlq.g", "errors.deadletterqueue.group.enable", "true");
    set_config("group.g.errors.deadletterqueue.topic.name", "dlq.g");
}

static void assert_one_dead_letter(const char *reason)
{
    Cairn__Native__DeadLettersRequest list = CAIRN__NATIVE__DEAD_LETTERS_REQUEST__INIT;

    door_run(&d, 2000);
    list.group = TEXT("g");
    Cairn__Native__DeadLettersResponse *r =
        ask_node(1, CALL_DEAD_LETTERS, &list, &cairn__native__dead_letters_response__descriptor);
    assert_int_equal(r->n_letters, 1);
    assert_non_null(strstr(r->letters[0]->reason, reason));
    cairn__native__dead_letters_response__free_unpacked(r, NULL);
}

static void a_poison_job_backs_off_and_becomes_a_dead_letter(void **state)
{
    keep_dead_letters();
    const struct payment *poison = run_poison_job();
    assert_int_equal(poison->calls, 7);
    assert_true(poison->crashes_ns[0] - poison->crashes_ns[1] >= 20000 * SIM_MS);
    assert_true(poison->crashes_ns[1] - poison->crashes_ns[2] >= 16000 * SIM_MS);
    assert_true(poison->crashes_ns[2] - poison->crashes_ns[3] < 8000 * SIM_MS); /* it was only one of the suspects */
    assert_one_dead_letter("crashed");
}

static void a_poison_job_is_not_dropped_early(void **state)
{
    assert_int_equal(run_poison_job()->calls, 10);
}

static void a_kafka_member_that_crashes_causes_no_pause(void **state)
{
    struct member m;

    create_backlog(1, 3, 1);
    for (unsigned attempt = 1; attempt <= ATTEMPTS; attempt++) {
        member_open(&m, "g", 0);
        assert_true(member_poll(&m) > 0);
        assert_int_equal(m.held[0], 0);
        member_close(&m);
    }
}

/* So many that a share group would divide its partitions. */
static void leave_dead_members(void)
{
    assert_int_equal(door_create_topic(&d, "t", PARTITIONS, 3, &topic), 0);
    (void)coordinator_of("g");
    for (unsigned i = 0; i < 2 * TARGETS_SHARERS; i++) {
        worker_start(&workers[0]);
        door_run(&d, 500);
        sim_node_kill(workers[0].machine, SIM_END_KILL);
    }
    door_run(&d, CRASH_PAUSE_MS);
}

static void write_one_record_per_key(void)
{
    for (uint32_t i = 0; i < PARTITIONS; i++) {
        write_records(&topic, i, KEYS);
    }
    ledger.offsets = KEYS;
    ledger.expected = PARTITIONS * KEYS;
}

static void dead_members_keep_no_partitions(void **state)
{
    leave_dead_members();
    write_one_record_per_key();
    worker_start(&workers[0]);
    finish_within(4000);
}

static void the_next_coordinator_knows_the_dead_members(void **state)
{
    leave_dead_members();
    restart_node(coordinator_of("g"));
    write_one_record_per_key();
    worker_start(&workers[0]);
    finish_within(4000);
}

static void a_member_that_connects_again_keeps_working(void **state)
{
    leave_dead_members();
    worker_start(&workers[0]);
    door_run(&d, 1000);
    sim_net_reset(d.world, workers[0].machine, d.nodes[coordinator_of("g") - 1].machine);
    worker_start(&workers[1]);
    door_run(&d, 1000);
    sim_node_kill(workers[1].machine, SIM_END_KILL);
    door_run(&d, 6000);
    write_one_record_per_key();
    finish_within(4000);
}

/* ---- a topic that does not exist yet ----------------------------------------------------------------------------- */

static void wait_for_topic(void)
{
    set_config("group.g.share.auto.offset.reset", "latest");
    set_config("group.g.share.heartbeat.interval.ms", "15000");
    (void)coordinator_of("g");
    worker_start(&workers[0]);
    door_run(&d, 1000);
}

static void an_awaited_topic_is_read_from_its_beginning(void **state)
{
    wait_for_topic();
    create_backlog(PARTITIONS, 3, 1);
    finish_within(30000);
}

static void the_next_coordinator_knows_the_awaited_topic(void **state)
{
    wait_for_topic();
    create_backlog(PARTITIONS, 3, 1);
    restart_node(coordinator_of("g"));
    finish_within(30000);
}

static void an_awaited_topic_outlasts_its_first_partition_and_the_member(void **state)
{
    wait_for_topic();
    create_backlog(PARTITIONS, 1, 1);
    unsigned leader = door_leader(&d, &topic, 0);
    door_kill(&d, leader);
    door_run(&d, 20000);
    sim_node_kill(workers[0].machine, SIM_END_KILL);
    worker_start(&workers[1]);
    door_run(&d, 5000);
    door_start(&d, leader);
    finish_within(40000);
}

static int join_for_both_topics(const char *member)
{
    Cairn__Native__ConsumerHeartbeatRequest m = CAIRN__NATIVE__CONSUMER_HEARTBEAT_REQUEST__INIT;
    char *names[] = {TEXT("other"), TEXT("t")};
    struct door_conn *c = door_connect(&d, coordinator_of("g"));

    m.group = TEXT("g");
    m.member = TEXT(member);
    m.topics = names;
    m.n_topics = 2;
    m.rebalance_timeout_ms = 1000;
    m.share = true;
    int status = access_call(c, CALL_CONSUMER_HEARTBEAT, &m.base);
    door_disconnect(c);
    return status;
}

static void a_member_that_may_not_read_an_awaited_topic_skips_nothing(void **state)
{
    Cairn__Native__Acl rules[] = {acl_make("ANONYMOUS", ACL_READ, ACL_GROUP, "g", "*"),
                                  acl_make("ANONYMOUS", ACL_DESCRIBE, ACL_TOPIC, "*", "*")};

    for (size_t i = 0; i < sizeof rules / sizeof *rules; i++) {
        assert_int_equal(access_wait(admin, access_send_item(admin, ACCESS_ACLS, &rules[i].base, true)), 0);
    }
    wait_for_topic();
    create_backlog(PARTITIONS, 3, 1);
    set_config("authorization", "enforce");
    assert_int_equal(join_for_both_topics("new"), 0);
    set_config("authorization", "off");
    finish_within(30000);
}

static void members_join_while_a_recreated_topic_lacks_its_first_partition(void **state)
{
    struct uuid other;

    assert_int_equal(door_create_topic(&d, "other", 1, 3, &other), 0);
    assert_int_equal(door_create_topic(&d, "t", 1, 3, &topic), 0);
    wait_for_topic();
    do {
        assert_int_equal(door_delete_topic(&d, "t"), 0);
        assert_int_equal(door_create_topic(&d, "t", PARTITIONS, 1, &topic), 0);
    } while (door_leader(&d, &topic, 0) == coordinator_of("g") || door_leader(&d, &topic, 0) == 1);
    write_one_record_per_key();
    unsigned leader = door_leader(&d, &topic, 0);
    door_kill(&d, leader);
    door_run(&d, 20000);
    assert_int_equal(join_for_both_topics("new"), 0);
    door_start(&d, leader);
    finish_within(80000);
}

static void a_topic_that_is_older_than_the_subscription_starts_at_its_end(void **state)
{
    struct uuid other;

    create_backlog(PARTITIONS, 3, 1);
    wait_for_topic();
    assert_int_equal(door_create_topic(&d, "other", 1, 3, &other), 0);
    restart_node(coordinator_of("g"));
    door_run(&d, 20000);
    assert_int_equal(queue_start(leader_queue()), KEYS);
    assert_int_equal(ledger.paid, 0);
}

/* ---- locks ------------------------------------------------------------------------------------------------------- */

static bool has_uncommitted_lock(void *unused)
{
    const struct queue *q = leader_queue();

    return q != NULL && q->counts[QUEUE_LOCKED] > 0 && q->items[0].lock == 0;
}

static void a_disconnect_before_the_delivery_costs_no_attempts(void **state)
{
    create_backlog(1, 3, 1);
    unsigned leader = door_leader(&d, &topic, 0);
    for (unsigned i = 1; i < d.n; i++) {
        sim_net_slow(d.world, d.nodes[leader - 1].machine, d.nodes[(leader - 1 + i) % d.n].machine, 50 * SIM_MS);
    }
    worker_start(&workers[0]);
    assert_true(door_until(&d, has_uncommitted_lock, NULL, LIMIT_MS));
    sim_net_reset(d.world, workers[0].machine, d.nodes[leader - 1].machine);
    finish_within(LIMIT_MS);
    assert_int_equal(ledger.payments[0][0].attempt, 1);
}

static void a_job_that_hangs_runs_out_of_attempts(void **state)
{
    set_config("group.g.share.record.lock.duration.ms", "2000");
    create_backlog(1, 3, 1);
    ledger.payments[0][0].duration_ms = 2 * LIMIT_MS;
    worker_start(&workers[0]);
    worker_set_max_hold(&workers[0], 3000);
    run_until_set(&ledger.payments[0][0].running);
    assert_true(door_until(&d, is_finished, NULL, LIMIT_MS));
}

/* Worker 0 has only record 0, for another few seconds, and fetches no more. */
static void hold_first_record(void)
{
    create_backlog(1, 3, 1);
    ledger.payments[0][0].duration_ms = 8000;
    worker_start(&workers[0]);
    run_until_set(&ledger.payments[0][0].running);
    door_run(&d, 1000);
    worker_terminate(&workers[0]);
    door_run(&d, 1000);
}

static void an_acceptance_counts_after_its_lock_has_ended(void **state)
{
    hold_first_record();
    sim_net_reset(d.world, workers[0].machine, d.nodes[door_leader(&d, &topic, 0) - 1].machine);
    door_run(&d, 2000);
    assert_int_equal(leader_queue()->counts[QUEUE_READY], 1);
    assert_true(door_until(&d, has_exited, &workers[0], LIMIT_MS));
    assert_int_equal(queue_start(leader_queue()), KEYS);
}

static void an_acceptance_from_before_a_reset_does_not_count(void **state)
{
    Cairn__Native__QueueAsk reset = CAIRN__NATIVE__QUEUE_ASK__INIT;
    struct member other;

    hold_first_record();
    assert_int_equal(run_op(QUEUE_RESET, &reset), 0);
    member_open(&other, "g", 0);
    assert_int_equal(member_poll(&other), KEYS);
    member_close(&other);
    assert_true(door_until(&d, has_exited, &workers[0], LIMIT_MS));
    assert_int_equal(queue_start(leader_queue()), 0);
}

/* ---- results, pauses and jobs that hang -------------------------------------------------------------------------- */

static struct uuid results;

/* Returns the node that leads the topic for results. */
static unsigned send_results(uint32_t replicas, uint32_t size_bytes)
{
    assert_int_equal(door_create_topic(&d, "r", 1, replicas, &results), 0);
    set_topic_config("r", "max.message.bytes", "2000");
    for (uint32_t i = 0; i < PARTITIONS * OFFSETS_MAX; i++) {
        ledger.payments[i % PARTITIONS][i / PARTITIONS].result_bytes = size_bytes;
    }
    return door_leader(&d, &results, 0);
}

static void assert_reported(int code, const char *text)
{
    assert_int_equal(ledger.report.code, code);
    assert_non_null(strstr(ledger.report.text, "the job at topic t partition "));
    assert_non_null(strstr(ledger.report.text, text));
}

static bool is_done(void *unused)
{
    return queue_start(leader_queue()) == ledger.offsets;
}

/* The ledger fails if any payment is repeated. */
static void finish_partition(void)
{
    finish_within(LIMIT_MS);
    assert_true(door_until(&d, is_done, NULL, LIMIT_MS));
}

static void results_without_a_leader_stop_the_worker_for_longer_than_its_locks(void **state)
{
    set_config("group.g.share.record.lock.duration.ms", "5000");
    create_backlog(PARTITIONS, 3, 10); /* with more keys than the bound on jobs */
    unsigned leader = send_results(1, 10);
    worker_start(&workers[0]);
    worker_set_max_hold(&workers[0], 20000);
    run_until_set(&ledger.payments[0][30].running);
    int64_t written = worker_stat(&workers[0], CAIRN_WORKER_ACCEPTED_TOTAL);

    sim_node_kill(d.nodes[leader - 1].machine, SIM_END_KILL);
    door_run(&d, 15000);
    assert_reported(ERR_TIMEOUT, "no job begins in its place until its result can be written: send to r: ");
    door_run(&d, 45000);
    assert_in_range(ledger.calls, written, written + 2 * CONCURRENCY);
    assert_int_equal(worker_state(&workers[0]), CAIRN_WORKER_RESULTS_FAILING);
    assert_in_range(worker_stat(&workers[0], CAIRN_WORKER_OLDEST_JOB_MS), 55000, 61000);
    door_start(&d, leader);
    finish_partition();
}

static bool has_more_jobs_than_concurrency(void *worker)
{
    return worker_stat(worker, CAIRN_WORKER_RUNNING_JOBS) + worker_stat(worker, CAIRN_WORKER_WRITING_JOBS) >
           CONCURRENCY;
}

static void jobs_begin_while_prompt_results_are_written(void **state)
{
    create_backlog(1, 3, 10);
    send_results(3, 10);
    worker_start(&workers[0]);
    assert_true(door_until(&d, has_more_jobs_than_concurrency, &workers[0], LIMIT_MS));
    finish_partition();
}

static void refused_results_wait_and_few_other_jobs_begin(void **state)
{
    create_backlog(PARTITIONS, 3, 3);
    send_results(3, 10);
    ledger.refusal = ERR_TOPIC_FORBIDDEN;
    worker_start(&workers[0]);
    door_run(&d, 40000);
    assert_int_equal(ledger.calls, CONCURRENCY + 5); /* after 1, 2, 4, 8 and 16 s */
    assert_int_equal(ledger.reports, ledger.calls);
    assert_reported(ERR_TOPIC_FORBIDDEN, "it waits until its result can be written");
    assert_int_equal(worker_stat(&workers[0], CAIRN_WORKER_WRITING_JOBS), ledger.calls);
    assert_int_equal(worker_stat(&workers[0], CAIRN_WORKER_WAITING_JOBS), 0);
    assert_int_equal(worker_stat(&workers[0], CAIRN_WORKER_FAILED_RESULTS_TOTAL), ledger.calls);
    ledger.refusal = 0;
    finish_partition();
}

static void a_right_that_is_revoked_uses_no_attempts(void **state)
{
    create_backlog(PARTITIONS, 3, 5);
    send_results(3, 10);
    worker_start(&workers[0]);
    run_until_set(&ledger.payments[0][KEYS].running);
    uint32_t calls = ledger.calls;

    ledger.refusal = ERR_TOPIC_FORBIDDEN;
    door_run(&d, 40000);
    assert_in_range(ledger.calls, calls, calls + 2 * CONCURRENCY);
    ledger.refusal = 0;
    finish_partition();
    assert_int_equal(worker_stat(&workers[0], CAIRN_WORKER_RELEASED_TOTAL), 0);
}

/* The first three records are bad, so nothing shows at first that the worker can write. */
static void a_missing_topic_fails_only_the_jobs_that_name_it(void **state)
{
    unsigned bad = 0;

    create_backlog(1, 3, 5);
    send_results(3, 10);
    for (unsigned offset = 0; offset < ledger.offsets; offset++) {
        ledger.payments[0][offset].is_misrouted = offset < 3 || offset % 7 == 0;
        bad += ledger.payments[0][offset].is_misrouted;
    }
    worker_start(&workers[0]);
    worker_set_concurrency(&workers[0], 1);
    finish_within(90000);
    finish_partition();
    assert_reported(ERR_UNKNOWN_TOPIC, "so it is released");
    assert_int_equal(worker_stat(&workers[0], CAIRN_WORKER_RELEASED_TOTAL), bad * ATTEMPTS);
    assert_int_equal(worker_stat(&workers[0], CAIRN_WORKER_ACCEPTED_TOTAL), ledger.expected - bad);
}

/* Every other job has no result. The rest write to one topic that works, and to one that is missing. */
static void only_a_job_with_all_its_results_disproves_an_outage(void **state)
{
    create_backlog(PARTITIONS, 3, 3);
    send_results(3, 10);
    for (uint32_t i = 0; i < ledger.expected; i++) {
        struct payment *p = &ledger.payments[i / ledger.offsets][i % ledger.offsets];
        p->is_misrouted = i % 2 == 0;
        p->result_bytes = p->is_misrouted ? 10 : 0;
    }
    worker_start(&workers[0]);
    door_run(&d, 40000);
    assert_int_equal(worker_stat(&workers[0], CAIRN_WORKER_RELEASED_TOTAL), 0);
    assert_in_range(worker_stat(&workers[0], CAIRN_WORKER_WRITING_JOBS), CONCURRENCY, CONCURRENCY + 5);
    assert_int_equal(worker_state(&workers[0]), CAIRN_WORKER_RESULTS_FAILING);
}

static void write_one_more_record(void)
{
    ledger.expected = ++ledger.offsets;
    write_records(&topic, 0, 1);
}

static void an_overdue_job_with_a_missing_topic_does_not_stop_the_fetches(void **state)
{
    create_backlog(1, 3, 0);
    send_results(3, 10);
    ledger.payments[0][0].is_misrouted = true;
    ledger.payments[0][0].duration_ms = 4000;
    write_one_more_record();
    worker_start(&workers[0]);
    worker_set_max_hold(&workers[0], 3000);
    run_until_set(&ledger.payments[0][0].paid);
    door_run(&d, 5000);
    assert_int_equal(worker_stat(&workers[0], CAIRN_WORKER_WRITING_JOBS), 1);
    ledger.payments[0][0].duration_ms = 0;
    write_records(&topic, 0, 2); /* only the second one has another key */
    ledger.expected = ledger.offsets = 3;
    door_run(&d, 1000);
    assert_true(ledger.payments[0][2].paid);
    finish_partition();
    assert_int_equal(ledger.payments[0][0].calls, ATTEMPTS);
}

static void a_topic_that_refuses_results_fails_only_the_jobs_that_name_it(void **state)
{
    static const int refusals[] = {ERR_READ_ONLY, ERR_QUEUE_FULL, ERR_INVALID_TOPIC, ERR_REFUSED, ERR_FORBIDDEN};
    struct uuid refusing;

    create_backlog(1, 3, 1);
    send_results(3, 10);
    ledger.refusing_topic = "missing";
    assert_int_equal(door_create_topic(&d, ledger.refusing_topic, 1, 3, &refusing), 0);
    worker_start(&workers[0]);
    finish_partition();
    for (size_t i = 0; i < sizeof refusals / sizeof refusals[0]; i++) {
        ledger.refusal = refusals[i];
        ledger.payments[0][ledger.offsets].is_misrouted = true;
        write_one_more_record();
        door_run(&d, 1000);
        write_one_more_record();
        finish_within(2000);
        finish_partition();
        assert_reported(refusals[i], "so it is released");
        assert_int_equal(worker_stat(&workers[0], CAIRN_WORKER_RELEASED_TOTAL), (i + 1) * ATTEMPTS);
    }
}

#define RUN 300 /* jobs of one tenant in a row */

/* Each record has its own key. */
static void create_run_between(uint32_t before, uint32_t after)
{
    set_config("group.g.share.delivery.count.limit", "24");
    set_config("group.g.retry.backoff.ms", "1000");
    create_backlog(1, 3, 0);
    ledger.stride = ledger.offsets = before + RUN + after;
    for (uint32_t offset = 0; offset < ledger.offsets; offset++) {
        ledger.payments[0][offset].duration_ms = 20;
    }
    write_records(&topic, 0, ledger.offsets);
}

static bool has_accepted_100(void *worker)
{
    return worker_stat(worker, CAIRN_WORKER_ACCEPTED_TOTAL) == 100;
}

static void pass_a_tenant_without_a_topic(uint32_t before)
{
    create_run_between(before, 100 - before);
    send_results(3, 10);
    for (uint32_t offset = before; offset < before + RUN; offset++) {
        ledger.payments[0][offset].is_misrouted = true;
    }
    worker_start(&workers[0]);
    assert_true(door_until(&d, has_accepted_100, &workers[0], 15000));
}

static void a_tenant_without_a_topic_does_not_stop_the_others(void **state)
{
    pass_a_tenant_without_a_topic(10);
}

static void a_tenant_without_a_topic_does_not_stop_a_new_worker(void **state)
{
    pass_a_tenant_without_a_topic(0);
}

static bool has_reported_waiting_records(void *unused)
{
    return strstr(ledger.report.text, "all later ones wait too: send to missing: ") != NULL;
}

static void a_run_of_failing_jobs_beyond_the_probes_is_reported(void **state)
{
    set_config("group.g.share.partition.max.record.locks", "100");
    create_run_between(0, 100);
    send_results(3, 10);
    for (uint32_t offset = 0; offset < RUN; offset++) {
        ledger.payments[0][offset].is_misrouted = true;
    }
    worker_start(&workers[0]);
    assert_true(door_until(&d, has_reported_waiting_records, NULL, 90000));
    assert_int_equal(worker_stat(&workers[0], CAIRN_WORKER_ACCEPTED_TOTAL), 0);
}

static void few_jobs_are_repeated_if_all_move_to_a_missing_topic(void **state)
{
    unsigned begun = 0;

    create_run_between(10, 0);
    send_results(3, 10);
    for (uint32_t offset = 10; offset < ledger.offsets; offset++) {
        ledger.payments[0][offset].is_misrouted = true;
    }
    worker_start(&workers[0]);
    door_run(&d, 60000);
    for (uint32_t offset = 10; offset < ledger.offsets; offset++) {
        begun += ledger.payments[0][offset].calls > 0;
    }
    assert_in_range(begun, CONCURRENCY, 5 * CONCURRENCY);
}

static void allow_repeats(void)
{
    ledger.attempts_may_be_lost = true;
    for (uint32_t offset = 0; offset < ledger.offsets; offset++) {
        ledger.payments[0][offset].may_repeat = true;
    }
}

static void a_worker_that_was_cut_off_writes_no_stale_result(void **state)
{
    create_backlog(1, 3, 8);
    send_results(3, 10);
    worker_start(&workers[0]);
    run_until_set(&ledger.payments[0][30].running);
    sim_net_partition(d.world, UINT64_C(1) << sim_node_id(workers[0].machine));
    for (unsigned i = 0; i < d.n; i++) {
        sim_net_reset(d.world, workers[0].machine, d.nodes[i].machine);
    }
    door_run(&d, 1000);
    assert_true(worker_stat(&workers[0], CAIRN_WORKER_WRITING_JOBS) > 0);
    allow_repeats();
    worker_start(&workers[1]);
    finish_partition();
    door_run(&d, 40000);
    int64_t written = partition_fsm_high_watermark(leader_partition(&results)->fsm);

    sim_net_heal(d.world);
    door_run(&d, 20000);
    assert_int_equal(partition_fsm_high_watermark(leader_partition(&results)->fsm), written);
    assert_reported(ERR_RECORD_NOT_HELD, "may be repeated");
    assert_int_equal(worker_state(&workers[0]), CAIRN_WORKER_TAKING);
}

static void the_result_of_an_overdue_job_is_dropped_when_its_lock_has_ended(void **state)
{
    set_config("group.g.share.record.lock.duration.ms", "2000");
    create_backlog(1, 3, 0);
    unsigned leader = send_results(1, 10);
    ledger.payments[0][0].duration_ms = 8000;
    write_one_more_record();
    worker_start(&workers[0]);
    worker_set_max_hold(&workers[0], 3000);
    run_until_set(&ledger.payments[0][0].running);
    sim_node_kill(d.nodes[leader - 1].machine, SIM_END_KILL);
    run_until_set(&ledger.payments[0][0].paid);
    ledger.payments[0][0].duration_ms = 0;
    allow_repeats();
    door_run(&d, 45000);
    door_start(&d, leader);
    finish_partition();
    assert_int_equal(ledger.payments[0][0].calls, 2);
    assert_int_equal(partition_fsm_high_watermark(leader_partition(&results)->fsm), 1);
}

static void results_outlast_an_outage_of_the_cluster(void **state)
{
    create_backlog(1, 3, 10);
    send_results(3, 10);
    worker_start(&workers[0]);
    run_until_set(&ledger.payments[0][30].running);
    for (unsigned id = 1; id <= d.n; id++) {
        sim_node_kill(d.nodes[id - 1].machine, SIM_END_KILL);
    }
    door_run(&d, 40000);
    for (unsigned id = 1; id <= d.n; id++) {
        door_start(&d, id);
    }
    finish_partition();
    assert_int_equal(worker_stat(&workers[0], CAIRN_WORKER_RELEASED_TOTAL), 0);
}

static void an_invalid_result_rejects_only_its_own_job(void **state)
{
    create_backlog(1, 3, 3);
    send_results(3, 300); /* a batch of these is too large as well */
    for (unsigned offset = 0; offset < ledger.offsets; offset++) {
        ledger.payments[0][offset].duration_ms = GATEWAY_MS;
    }
    ledger.payments[0][KEYS + 2].result_bytes = 5000;
    worker_start(&workers[0]);
    finish_partition();
    assert_int_equal(ledger.reports, 1);
    assert_reported(ERR_BATCH_TOO_BIG, "offset 14: its result has failed, so it is rejected");
    assert_int_equal(worker_stat(&workers[0], CAIRN_WORKER_REJECTED_TOTAL), 1);
    assert_int_equal(worker_stat(&workers[0], CAIRN_WORKER_ACCEPTED_TOTAL), ledger.expected - 1);
}

static void jobs_begin_although_a_fetch_takes_longer_than_their_locks(void **state)
{
    set_config("group.g.share.record.lock.duration.ms", "100");
    create_backlog(1, 3, 0);
    write_one_more_record();
    sim_net_slow(d.world, d.nodes[door_leader(&d, &topic, 0) - 1].machine, workers[0].machine, 150 * SIM_MS);
    worker_start(&workers[0]);
    finish_within(10000);
    assert_int_equal(ledger.payments[0][0].attempt, 1);
}

static void a_worker_that_is_stopped_during_a_fetch_begins_no_expired_job(void **state)
{
    set_config("group.g.share.record.lock.duration.ms", "1000");
    create_backlog(1, 3, 1);
    ledger.attempts_may_be_lost = true;
    worker_start(&workers[0]);
    finish_partition();
    sim_node_pause(workers[0].machine);
    write_one_more_record();
    door_run(&d, 100);
    assert_int_equal(leader_queue()->counts[QUEUE_LOCKED], 1);
    worker_start(&workers[1]);
    finish_partition();
    sim_node_resume(workers[0].machine);
    door_run(&d, 2000);
    assert_int_equal(ledger.payments[0][KEYS].calls, 1);
}

static void a_frozen_worker_begins_no_job_that_it_has_prefetched(void **state)
{
    set_config("group.g.share.record.lock.duration.ms", "3000");
    create_backlog(1, 3, 30);
    ledger.attempts_may_be_lost = true;
    worker_start(&workers[0]);
    run_until_set(&ledger.payments[0][30].running);
    while (worker_stat(&workers[0], CAIRN_WORKER_WAITING_JOBS) == 0) {
        door_run(&d, 5);
    }
    worker_freeze(&workers[0], 20000);
    worker_start(&workers[1]);
    door_run(&d, 21000);
    assert_reported(ERR_RECORD_NOT_HELD, "may be repeated");
    assert_in_range(worker_stat(&workers[0], CAIRN_WORKER_LOST_LOCKS_TOTAL), 1, 2 * CONCURRENCY);
    finish_partition();
}

static void idle_workers_with_short_locks_begin_each_job_at_once(void **state)
{
    set_config("group.g.share.record.lock.duration.ms", "300");
    create_backlog(1, 3, 1);
    worker_start(&workers[0]);
    worker_start(&workers[1]);
    finish_within(LIMIT_MS);
    for (uint32_t i = 0; i < KEYS; i++) {
        door_run(&d, 1000 + (43 * i));
        write_one_more_record();
        door_run(&d, 50);
        assert_int_equal(ledger.payments[0][KEYS + i].calls, 1);
    }
    finish_within(LIMIT_MS);
}

static void start_with_short_hold(void)
{
    set_config("group.g.share.record.lock.duration.ms", "2000");
    create_backlog(1, 3, 1);
    worker_start(&workers[0]);
    worker_set_max_hold(&workers[0], 3000);
}

static void a_slow_job_is_reported_and_runs_only_once(void **state)
{
    ledger.payments[0][0].duration_ms = 8000;
    start_with_short_hold();
    finish_partition();
    assert_int_equal(ledger.payments[0][0].calls, 1);
    assert_reported(ERR_TIMEOUT, "offset 0: the handler has not ended attempt 1, so it is not called for attempt ");
}

static void a_job_that_hangs_is_reported_and_called_again(void **state)
{
    ledger.payments[0][0].hangs = 2;
    start_with_short_hold();
    worker_retry_overdue(&workers[0]);
    finish_partition();
    assert_int_equal(ledger.payments[0][0].calls, 3);
    assert_int_equal(ledger.reports, 2);
    assert_reported(ERR_TIMEOUT, "offset 0: the handler has not ended it after max_hold_ms, so attempt 2 fails");
    assert_int_equal(worker_stat(&workers[0], CAIRN_WORKER_OVERDUE_JOBS), 2);
}

static void a_record_that_always_hangs_leaves_slots_for_others(void **state)
{
    set_config("group.g.share.delivery.count.limit", "10");
    ledger.payments[0][0].hangs = UINT32_MAX;
    start_with_short_hold();
    worker_retry_overdue(&workers[0]);
    run_until_set(&ledger.payments[0][0].running);
    assert_true(door_until(&d, is_done, NULL, LIMIT_MS));
    assert_int_equal(ledger.payments[0][0].calls, CONCURRENCY / 2 + 1);
}

static void the_late_acceptance_of_a_slow_job_ends_its_retries(void **state)
{
    ledger.payments[0][0].duration_ms = 6000;
    start_with_short_hold();
    worker_retry_overdue(&workers[0]);
    finish_partition();
    assert_int_equal(ledger.payments[0][0].calls, 2);
}

static void a_worker_is_hung_if_its_few_keys_hang(void **state)
{
    for (unsigned offset = 0; offset < CONCURRENCY / 2; offset++) {
        ledger.payments[0][offset].hangs = UINT32_MAX;
    }
    create_backlog(1, 3, 0);
    write_records(&topic, 0, CONCURRENCY / 2);
    worker_start(&workers[0]);
    worker_set_max_hold(&workers[0], 3000);
    run_until_set(&ledger.payments[0][0].running);
    door_run(&d, 2500);
    assert_int_equal(worker_state(&workers[0]), CAIRN_WORKER_TAKING);
    door_run(&d, 1000);
    assert_int_equal(worker_state(&workers[0]), CAIRN_WORKER_HUNG);
}

static void one_hung_job_among_others_is_no_hung_worker(void **state)
{
    ledger.payments[0][3].hangs = UINT32_MAX;
    start_with_short_hold();
    door_run(&d, 20000);
    assert_int_equal(worker_stat(&workers[0], CAIRN_WORKER_OVERDUE_JOBS), 1);
    assert_int_not_equal(worker_state(&workers[0]), CAIRN_WORKER_HUNG);
}

static void a_pause_uses_no_attempts(void **state)
{
    create_backlog(1, 3, 3);
    ledger.pause_ms = 5000;
    worker_start(&workers[0]);
    run_until_set(&ledger.payments[0][0].running);
    door_run(&d, 3000);
    assert_int_equal(worker_state(&workers[0]), CAIRN_WORKER_PAUSED);
    assert_int_equal(leader_queue()->counts[QUEUE_LOCKED], 0);
    door_run(&d, 37000);
    assert_in_range(ledger.calls, (ATTEMPTS + 1) * CONCURRENCY, 8 * CONCURRENCY);
    ledger.pause_ms = 0;
    finish_within(8000);
    assert_int_equal(ledger.reports, 0);
}

static void a_returned_job_waits_for_its_delay_without_a_slot(void **state)
{
    set_config("group.g.share.record.lock.duration.ms", "2000");
    create_backlog(1, 3, 1);
    ledger.return_delay_ms = 10000;
    worker_start(&workers[0]);
    run_until_set(&ledger.payments[0][0].running);
    door_run(&d, 9000);
    assert_int_equal(ledger.calls, KEYS);
    assert_int_equal(worker_stat(&workers[0], CAIRN_WORKER_RETURNED_TOTAL), KEYS);
    finish_within(4000);
}

/* ---- a gateway that is down -------------------------------------------------------------------------------------- */

/* With one attempt, any job that the outage is charged to would be missing at the end. */
static void an_outage_uses_no_attempts_and_few_calls(void **state)
{
    set_config("group.g.share.delivery.count.limit", "1");
    create_backlog(PARTITIONS, 3, 5);
    worker_start(&workers[0]);
    worker_set_max_hold(&workers[0], 100000);
    run_until_set(&ledger.payments[0][KEYS].running);
    uint32_t calls = ledger.calls;

    ledger.gateway_is_down = true;
    door_run(&d, 30000);
    move_leader();
    door_run(&d, 30000);
    assert_in_range(ledger.calls - calls, 5, CONCURRENCY + 12);
    assert_int_equal(worker_state(&workers[0]), CAIRN_WORKER_BACKING_OFF);
    door_run(&d, 90000);
    ledger.gateway_is_down = false;
    finish_within(20000);
    assert_int_equal(worker_stat(&workers[0], CAIRN_WORKER_RELEASED_TOTAL), 0);
    assert_int_equal(ledger.reports, 0);
}

static void ignored_jobs_do_not_end_an_outage(void **state)
{
    set_config("group.g.share.delivery.count.limit", "1");
    create_backlog(1, 3, 5);
    for (uint32_t offset = 0; offset < ledger.offsets; offset++) {
        ledger.payments[0][offset].is_ignored = offset % KEYS % 2 == 1;
    }
    ledger.gateway_is_down = true;
    worker_start(&workers[0]);
    door_run(&d, 30000);
    assert_true(worker_stat(&workers[0], CAIRN_WORKER_ACCEPTED_TOTAL) > 0);
    ledger.gateway_is_down = false;
    finish_within(20000);
    assert_int_equal(worker_stat(&workers[0], CAIRN_WORKER_RELEASED_TOTAL), 0);
}

static void an_outage_ends_although_no_other_key_is_left(void **state)
{
    set_config("group.g.share.order", "partition");
    create_backlog(1, 3, 1);
    ledger.stride = 1;
    ledger.gateway_is_down = true;
    worker_start(&workers[0]);
    door_run(&d, 60000);
    assert_in_range(ledger.calls, 5, 12);
    ledger.gateway_is_down = false;
    finish_within(15000);
    assert_int_equal(ledger.payments[0][0].attempt, 1);
}

static void a_worker_that_stops_returns_its_suspended_jobs(void **state)
{
    create_backlog(1, 3, 1);
    ledger.gateway_is_down = true;
    worker_start(&workers[0]);
    door_run(&d, 5000);
    stop_worker(&workers[0]);
    ledger.gateway_is_down = false;
    worker_start(&workers[1]);
    finish_within(3000);
}

static void a_job_that_the_gateway_always_declines_becomes_a_dead_letter(void **state)
{
    keep_dead_letters();
    create_backlog(1, 3, 30);
    ledger.payments[0][3].is_declined = true;
    ledger.expected--;
    worker_start(&workers[0]);
    finish_within(20000);
    assert_int_equal(ledger.payments[0][3].calls, 2 * ATTEMPTS);
    assert_one_dead_letter("the gateway is down");
}

static void a_run_of_declined_jobs_does_not_stop_the_others(void **state)
{
    create_run_between(0, 100);
    for (uint32_t offset = 0; offset < RUN; offset++) {
        ledger.payments[0][offset].is_declined = true;
    }
    worker_start(&workers[0]);
    assert_true(door_until(&d, has_accepted_100, &workers[0], 15000));
}

/* ---- redriven letters -------------------------------------------------------------------------------------------- */

/* The first record of each key is redriven while the second one of the key 0 runs. Each letter fails once. */
static void redrive_beside_slow_jobs(void)
{
    Cairn__Native__DeadLettersRequest redrive = CAIRN__NATIVE__DEAD_LETTERS_REQUEST__INIT;
    struct uuid retries;

    keep_dead_letters();
    set_config("group.g.retry.backoff.ms", "1000");
    assert_int_equal(door_create_topic(&d, "g.retry", 1, 3, &retries), 0);
    set_topic_config("g.retry", "errors.deadletterqueue.group.enable", "true");
    create_backlog(1, 3, 4);
    for (unsigned key = 0; key < KEYS; key++) {
        ledger.payments[0][key].is_rejected = true;
        ledger.payments[0][KEYS + key].duration_ms = 6000 + (500 * key);
        ledger.letters[key] = (struct payment){.duration_ms = 2000, .failures = 1};
    }
    ledger.expected += KEYS;
    ledger.reads_retries = true;
    worker_start(&workers[0]);
    worker_start(&workers[1]);
    run_until_set(&ledger.payments[0][KEYS].running);
    door_run(&d, 2000);
    redrive.group = TEXT("g");
    redrive.action = LETTERS_REDRIVE;
    assert_int_equal(access_call(admin, CALL_DEAD_LETTERS, &redrive.base), 0);
}

static bool has_no_reservations(void *unused)
{
    return leader_queue()->n_reservations == 0;
}

static void a_redriven_letter_waits_for_its_key_under_new_leaders(void **state)
{
    redrive_beside_slow_jobs();
    door_run(&d, 1000);
    assert_int_equal(leader_queue()->n_reservations, KEYS);
    move_leader();
    for (unsigned id = 1; id <= d.n; id++) {
        restart_node(id);
    }
    finish_within(30000);
    assert_true(door_until(&d, has_no_reservations, NULL, 1000));
}

static void new_records_wait_for_a_redriven_letter(void **state)
{
    redrive_beside_slow_jobs();
    run_until_set(&ledger.letters[0].running);
    write_records(&topic, 0, KEYS);
    ledger.offsets += KEYS;
    ledger.expected += KEYS;
    move_leader();
    finish_within(30000);
}

static void a_redriven_letter_waits_for_its_partition(void **state)
{
    set_config("group.g.share.order", "partition");
    ledger.stride = 1;
    redrive_beside_slow_jobs();
    finish_within(LIMIT_MS);
}

static void a_deleted_retry_topic_frees_the_reserved_keys(void **state)
{
    redrive_beside_slow_jobs();
    door_run(&d, 1000);
    assert_int_equal(leader_queue()->n_reservations, KEYS);
    assert_int_equal(door_delete_topic(&d, "g.retry"), 0);
    ledger.expected -= KEYS;
    finish_within(20000);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup_current, teardown)

/* sim_worker [SEED TEST] */
int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        TEST(planned_changes_repeat_nothing),
        TEST(a_long_job_outlasts_its_lock_duration_and_its_leaders),
        TEST(a_restart_of_the_only_replica_repeats_nothing),
        TEST(a_killed_worker_repeats_only_unacknowledged_jobs),
        TEST(poison_jobs_take_no_others_with_them),
        TEST(many_poison_jobs_do_not_exhaust_the_restarts),
        TEST(the_crashes_of_old_members_cause_no_pause),
        TEST(a_job_whose_result_is_not_written_is_retried),
        TEST(a_partition_can_be_kept_in_order),
        TEST(last_attempts_survive_a_crash),
        TEST(last_attempts_survive_a_power_loss),
        TEST(last_attempts_survive_a_poison_job),
        TEST(a_poison_job_backs_off_and_becomes_a_dead_letter),
        TEST(a_poison_job_is_not_dropped_early),
        TEST(a_kafka_member_that_crashes_causes_no_pause),
        TEST(dead_members_keep_no_partitions),
        TEST(the_next_coordinator_knows_the_dead_members),
        TEST(a_member_that_connects_again_keeps_working),
        TEST(an_awaited_topic_is_read_from_its_beginning),
        TEST(the_next_coordinator_knows_the_awaited_topic),
        TEST(an_awaited_topic_outlasts_its_first_partition_and_the_member),
        TEST(a_member_that_may_not_read_an_awaited_topic_skips_nothing),
        TEST(members_join_while_a_recreated_topic_lacks_its_first_partition),
        TEST(a_topic_that_is_older_than_the_subscription_starts_at_its_end),
        TEST(a_disconnect_before_the_delivery_costs_no_attempts),
        TEST(a_job_that_hangs_runs_out_of_attempts),
        TEST(an_acceptance_counts_after_its_lock_has_ended),
        TEST(an_acceptance_from_before_a_reset_does_not_count),
        TEST(results_without_a_leader_stop_the_worker_for_longer_than_its_locks),
        TEST(jobs_begin_while_prompt_results_are_written),
        TEST(refused_results_wait_and_few_other_jobs_begin),
        TEST(a_right_that_is_revoked_uses_no_attempts),
        TEST(a_missing_topic_fails_only_the_jobs_that_name_it),
        TEST(only_a_job_with_all_its_results_disproves_an_outage),
        TEST(an_overdue_job_with_a_missing_topic_does_not_stop_the_fetches),
        TEST(a_topic_that_refuses_results_fails_only_the_jobs_that_name_it),
        TEST(a_tenant_without_a_topic_does_not_stop_the_others),
        TEST(a_tenant_without_a_topic_does_not_stop_a_new_worker),
        TEST(a_run_of_failing_jobs_beyond_the_probes_is_reported),
        TEST(few_jobs_are_repeated_if_all_move_to_a_missing_topic),
        TEST(a_worker_that_was_cut_off_writes_no_stale_result),
        TEST(the_result_of_an_overdue_job_is_dropped_when_its_lock_has_ended),
        TEST(results_outlast_an_outage_of_the_cluster),
        TEST(an_invalid_result_rejects_only_its_own_job),
        TEST(idle_workers_with_short_locks_begin_each_job_at_once),
        TEST(jobs_begin_although_a_fetch_takes_longer_than_their_locks),
        TEST(a_worker_that_is_stopped_during_a_fetch_begins_no_expired_job),
        TEST(a_frozen_worker_begins_no_job_that_it_has_prefetched),
        TEST(a_slow_job_is_reported_and_runs_only_once),
        TEST(a_job_that_hangs_is_reported_and_called_again),
        TEST(a_record_that_always_hangs_leaves_slots_for_others),
        TEST(the_late_acceptance_of_a_slow_job_ends_its_retries),
        TEST(a_worker_is_hung_if_its_few_keys_hang),
        TEST(one_hung_job_among_others_is_no_hung_worker),
        TEST(a_pause_uses_no_attempts),
        TEST(a_returned_job_waits_for_its_delay_without_a_slot),
        TEST(an_outage_uses_no_attempts_and_few_calls),
        TEST(ignored_jobs_do_not_end_an_outage),
        TEST(an_outage_ends_although_no_other_key_is_left),
        TEST(a_worker_that_stops_returns_its_suspended_jobs),
        TEST(a_job_that_the_gateway_always_declines_becomes_a_dead_letter),
        TEST(a_run_of_declined_jobs_does_not_stop_the_others),
        TEST(a_redriven_letter_waits_for_its_key_under_new_leaders),
        TEST(new_records_wait_for_a_redriven_letter),
        TEST(a_redriven_letter_waits_for_its_partition),
        TEST(a_deleted_retry_topic_frees_the_reserved_keys),
    };

    if (argc == 3) {
        (void)setenv("CAIRN_SIM_SEED", argv[1], 1);
        cmocka_set_test_filter(argv[2]);
    }
    return cmocka_run_group_tests(tests, NULL, NULL);
}
