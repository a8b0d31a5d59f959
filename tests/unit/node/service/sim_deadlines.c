/* Starts a timer, and then keeps changing the leader that runs it: sim_deadlines [FIRST_SEED [COUNT]].
 *
 * Consecutive seeds take the timers in turn. A seed draws how long each leader lasts, and whether it hands over or is
 * killed. The oracle, by the true time: the timer ends neither before its duration, nor later than its row allows,
 * however often the leader has changed. node/TIMERS.md says what each timer counts from. */
#include <inttypes.h>
#include <stdlib.h>

#include "node/fsm/metadata/metadata_backup.h"
#include "node/service/consumer/consumer_internal.h"
#include "node/shard/coordinator/txn_coordinator.h"
#include "node/shard/partition/partition_internal.h"
#include "proto/record/record_builder.h"
#include "tests/sim/oracle/oracle.h"
#include "tests/sim/world/rng.h"
#include "tests/unit/node/fixture/access_calls.h"
#include "tests/unit/node/fixture/backup_calls.h"
#include "tests/unit/node/fixture/leader_change.h"

#define SECOND_MS UINT64_C(1000)
#define MINUTE_MS (60 * SECOND_MS)
#define EARLY_MS 1000 /* a timer begins a little before its request returns, and clocks drift */
#define TRANSACTION_TIMEOUT_MS 20000
#define LOCK_MS 20000
#define UNCLAIMED_LOCK_MS 10000
#define RENEWING_MS 40000
#define DELAY_MS 30000
#define LOST_NODE 3
#define SHORT_TIMERS 10 /* the first rows; the others take hours of virtual time */
#define ASK(node, CALL, request, response)                                                                             \
    ask_node(node, CALL_##CALL, request, &cairn__native__##response##_response__descriptor)

static uint64_t first_seed = 1;
static uint64_t n_seeds = SHORT_TIMERS;
static struct sim_rng rng;
static uint64_t began_ms;

static uint64_t true_ms(void)
{
    return sim_world_now(d.world) / SIM_MS;
}

static ProtobufCBinaryData topic_id(void)
{
    return (ProtobufCBinaryData){sizeof topic.bytes, topic.bytes};
}

static uint64_t topic_group(void)
{
    return group_of("t");
}

static uint64_t coordinator_group(void)
{
    return METADATA_COORDINATOR_GROUP_FIRST;
}

static uint64_t metadata_group(void)
{
    return METADATA_GROUP;
}

static const struct replica *leading_replica(uint64_t group)
{
    struct node *node = d.nodes[await_leader(group) - 1].node;

    return replica_find(shards_of_group(cluster_shards(node_cluster(node)), group), group, NULL);
}

static unsigned await_coordinator(void)
{
    (void)coordinator_of("g");
    door_run(&d, 1000);
    return await_leader(coordinator_group());
}

/* ---- transactions and producers ---------------------------------------------------------------------------------- */

static struct record_batch_stamp producer;

static void init_producer(void)
{
    Cairn__Native__InitTransactionsRequest m = CAIRN__NATIVE__INIT_TRANSACTIONS_REQUEST__INIT;

    m.transactional_id = TEXT("x");
    m.producer_id = -1;
    m.producer_epoch = -1;
    m.timeout_ms = TRANSACTION_TIMEOUT_MS;
    Cairn__Native__InitTransactionsResponse *r = ASK(await_coordinator(), INIT_TRANSACTIONS, &m, init_transactions);
    producer = (struct record_batch_stamp){.producer_id = r->producer_id,
                                           .producer_epoch = (int16_t)r->producer_epoch,
                                           .attributes = RECORD_ATTRIBUTE_TRANSACTIONAL};
    message_free(r);
}

static void write_in_transaction(void)
{
    Cairn__Native__ProduceRequest m = CAIRN__NATIVE__PRODUCE_REQUEST__INIT;
    Cairn__Native__ProducePartition part = CAIRN__NATIVE__PRODUCE_PARTITION__INIT;
    struct door_conn *c = door_connect(&d, door_leader(&d, &topic, 0));
    struct record_builder b;
    uint8_t memory[256];
    uint8_t *batch;
    size_t size;

    record_builder_init(&b, memory, sizeof memory);
    assert_int_equal(record_builder_append(&b, "k", 1, "v", 1, NULL, 0, sim_world_wall_ms(d.world)), 0);
    assert_int_equal(record_builder_finish(&b, &producer, NULL, &batch, &size), 0);
    part.topic_id = topic_id();
    part.size = (uint32_t)size;
    m.partitions = &(Cairn__Native__ProducePartition *){&part};
    m.n_partitions = 1;
    m.transactional_id = TEXT("x");
    m.adds = true;
    assert_int_equal(door_wait_produce(c, door_send(c, CALL_PRODUCE, &m.base, batch, size), LIMIT_MS, NULL), 0);
    door_disconnect(c);
}

static void begin_transaction(void)
{
    init_producer();
    write_in_transaction();
}

/* The commit has reserved the partition, so the coordinator adds it to the next transaction only in its memory. */
static void begin_second_transaction(void)
{
    Cairn__Native__CommitTransactionRequest m = CAIRN__NATIVE__COMMIT_TRANSACTION_REQUEST__INIT;

    begin_transaction();
    door_run(&d, TRANSACTION_TIMEOUT_MS / 2); /* this time must not count for the next one */
    m.transactional_id = TEXT("x");
    m.producer_id = producer.producer_id;
    m.producer_epoch = producer.producer_epoch;
    m.raises = true;
    Cairn__Native__CommitTransactionResponse *r =
        ASK(await_leader(coordinator_group()), COMMIT_TRANSACTION, &m, commit_transaction);
    producer.producer_epoch = (int16_t)r->producer_epoch;
    message_free(r);
    write_in_transaction();
    if (sim_rng_below(&rng, 2) == 0) {
        hand_over(coordinator_group());
    }
}

static void begin_transaction_and_set_clocks_ahead(void)
{
    begin_transaction();
    for (unsigned i = 0; i < d.n; i++) {
        sim_node_set_clock(d.nodes[i].machine, INT64_C(3) * 86400000, 0);
    }
}

static bool transaction_has_ended(void)
{
    const struct partition_fsm *fsm = leading_replica(topic_group())->fsm;

    return partition_fsm_last_stable(fsm) == partition_fsm_high_watermark(fsm);
}

static void use_transactional_id(void)
{
    set_config("transactional.id.expiration.ms", "600000");
    init_producer();
}

static bool transactional_id_has_expired(void)
{
    return txns_find(consumer_groups_txns(leading_replica(coordinator_group())->fsm), "x") == NULL;
}

static void use_producer_id(void)
{
    uint8_t batch[256];
    size_t size = door_batch(batch, sizeof batch, 1, 0, 0, 1, 1);

    set_config("producer.id.expiration.ms", "600000");
    door_run(&d, MINUTE_MS);
    struct door_conn *c = door_connect(&d, door_leader(&d, &topic, 0));
    assert_int_equal(door_wait_produce(c, door_send_produce(c, &topic, 0, batch, size, 10000), LIMIT_MS, NULL), 0);
    door_disconnect(c);
}

static bool producer_id_has_expired(void)
{
    return !partition_fsm_knows_producer(leading_replica(topic_group())->fsm, 1);
}

/* ---- share groups ------------------------------------------------------------------------------------------------ */

static Cairn__Native__QueueAck held;
static struct door_conn *queue_member;

/* The connection stays open, because its end would release the record. @type 0: takes the record. */
static uint32_t send_to_queue(uint32_t type)
{
    Cairn__Native__QueueFetchRequest m = CAIRN__NATIVE__QUEUE_FETCH_REQUEST__INIT;
    Cairn__Native__QueuePartition part = CAIRN__NATIVE__QUEUE_PARTITION__INIT;
    static unsigned node;

    if (type == 0 || node != await_leader(topic_group())) {
        node = await_leader(topic_group());
        queue_member = door_connect(&d, node);
    }
    held.type = type;
    part.topic_id = topic_id();
    part.acks = &(Cairn__Native__QueueAck *){&held};
    part.n_acks = type != 0;
    m.group = TEXT("g");
    m.member = TEXT("m");
    m.partitions = &(Cairn__Native__QueuePartition *){&part};
    m.n_partitions = 1;
    m.max_records = type == 0;
    m.max_wait_ms = 5000;
    m.stored_locks = true;
    return door_send(queue_member, CALL_QUEUE_FETCH, &m.base, NULL, 0);
}

static void call_queue(uint32_t type)
{
    uint32_t request = send_to_queue(type);
    struct door_answer *a = door_wait(queue_member, request, LIMIT_MS);

    assert_non_null(a);
    if (type == 0) {
        Cairn__Native__QueueFetchResponse *r =
            cairn__native__queue_fetch_response__unpack(NULL, a->header.message_length, a->message);
        assert_int_equal(r->n_partitions, 1);
        held.lock = r->partitions[0]->lock;
        held.epoch = r->partitions[0]->epoch;
        assert_int_not_equal(held.lock, 0);
        message_free(r);
    }
    door_answer_free(a);
}

static void take_record(void)
{
    set_config("group.g.share.auto.offset.reset", "earliest");
    set_config("group.g.share.record.lock.duration.ms", "20000");
    (void)await_coordinator();
    write_records(&topic, 0, 1);
    cairn__native__queue_ack__init(&held);
    call_queue(0);
}

static void lock_record(void)
{
    take_record();
    hand_over(topic_group());
}

static void lock_record_without_renewals(void)
{
    set_config("group.g.share.renew.acknowledge.enable", "false");
    lock_record();
}

static void renew_lock(void)
{
    call_queue(ACK_RENEW);
}

/* It needs a few seconds to find each leader. */
static void renew_lock_for_a_while(void)
{
    if (true_ms() < began_ms + RENEWING_MS) {
        door_run(&d, 2500);
        renew_lock();
    }
}

static const struct queue *leading_queue(void)
{
    return queues_find(partition_fsm_queues(leading_replica(topic_group())->fsm), "g", QUEUE_SHARE);
}

static bool lock_has_ended(void)
{
    return leading_queue()->items[0].lock == 0;
}

static void release_record(void)
{
    take_record();
    held.delay_ms = DELAY_MS;
    call_queue(ACK_RELEASE);
}

static bool delay_has_ended(void)
{
    return leading_queue()->desk != NULL && leading_queue()->states[0] == QUEUE_READY;
}

/* ---- stalls ------------------------------------------------------------------------------------------------------ */

static void ignore_sample(struct lag_observer *o, const struct service_lag_group *group)
{
}

static void ignore_round(struct lag_observer *o, bool complete)
{
}

static void start_monitors(void)
{
    static struct lag_observer observer = {ignore_sample, ignore_round};

    for (unsigned i = 0; i < d.n; i++) {
        service_monitor_lag(node_service(d.nodes[i].node), &observer);
    }
}

static void let_member_hang(void)
{
    Cairn__Native__ConsumerHeartbeatRequest join = CAIRN__NATIVE__CONSUMER_HEARTBEAT_REQUEST__INIT;
    Cairn__Native__CommitOffsetsRequest commit = CAIRN__NATIVE__COMMIT_OFFSETS_REQUEST__INIT;
    Cairn__Native__CommitOffset part = CAIRN__NATIVE__COMMIT_OFFSET__INIT;

    set_config("group.g.consumer.session.timeout.ms", "600000");
    set_config("group.g.lag.objective.seconds", "120");
    start_monitors();
    join.group = commit.group = TEXT("g");
    join.member = commit.member = TEXT("m");
    join.topics = &(char *){TEXT("t")};
    join.n_topics = 1;
    join.rebalance_timeout_ms = 600000;
    Cairn__Native__ConsumerHeartbeatResponse *r =
        ASK(await_coordinator(), CONSUMER_HEARTBEAT, &join, consumer_heartbeat);
    commit.generation = r->epoch;
    message_free(r);
    write_records(&topic, 0, 10);
    part.topic_id = topic_id();
    part.offset = 1;
    commit.offsets = &(Cairn__Native__CommitOffset *){&part};
    commit.n_offsets = 1;
    message_free(ASK(await_leader(coordinator_group()), COMMIT_OFFSETS, &commit, commit_offsets));
}

static bool stall_is_a_warning(void)
{
    const struct service *s = node_service(d.nodes[await_leader(coordinator_group()) - 1].node);
    const struct group_status *g = service_next_group_status(s, NULL);

    return g != NULL && (g->verdict.alarms >> LAG_ALARM_STALLED & 1) != 0;
}

/* ---- the cluster ------------------------------------------------------------------------------------------------- */

static void lose_a_node(void)
{
    set_config("heal.after.ms", "60000");
    door_kill(&d, LOST_NODE);
}

static bool node_counts_as_dead(void)
{
    return metadata_fsm_node(metadata(), LOST_NODE)->missing_ms >= MINUTE_MS;
}

static void delete_topic(void)
{
    set_config("deleted.topic.retention.ms", "60000");
    assert_int_equal(door_delete_topic(&d, "t"), 0);
}

static bool topic_is_purged(void)
{
    return metadata_fsm_topic_deleted(metadata(), &topic);
}

static void fill_bucket(void)
{
    set_config("backup.interval.ms", "120000");
    set_config("backup.retention.ms", "5400000");
    set_config("backup.delete.delay.ms", "1200000");
    switch_on();
    door_run(&d, 20 * MINUTE_MS);
    sim_bucket_knobs(d.world)->full = true;
}

static bool a_point_is_released(void)
{
    return metadata_fsm_backup(metadata())->release.floor != 0;
}

/* ---- the oracle -------------------------------------------------------------------------------------------------- */

enum change {
    HANDS_OVER, /* the preferred leader of a partition gets it back after some seconds */
    KILLS,      /* half of the leaders, if the seed says so; the others hand over */
    DRAINS      /* the last leader stays away, and forgets what it knew */
};

static const struct deadline {
    const char *name;
    void (*begin)(void);
    bool (*has_ended)(void);
    uint64_t (*group)(void); /* whose leader runs the timer */
    uint64_t duration_ms;
    uint64_t late_ms;       /* at most */
    uint64_t leadership_ms; /* each lasts for so long, or up to half as long again */
    enum change change;
    void (*meet_leader)(void);
} deadlines[] = {
    {"a transaction's timeout", begin_transaction, transaction_has_ended, coordinator_group, TRANSACTION_TIMEOUT_MS,
     4 * SECOND_MS, 4 * SECOND_MS, KILLS, NULL},
    {"the timeout of a transaction with reserved partitions", begin_second_transaction, transaction_has_ended,
     coordinator_group, TRANSACTION_TIMEOUT_MS, 6 * SECOND_MS, 4 * SECOND_MS, KILLS, NULL},
    {"a transaction's timeout while the clocks jump", begin_transaction_and_set_clocks_ahead, transaction_has_ended,
     coordinator_group, TRANSACTION_TIMEOUT_MS, 4 * SECOND_MS, 4 * SECOND_MS, HANDS_OVER, NULL},
    {"the lock of a dead member", lock_record, lock_has_ended, topic_group, UNCLAIMED_LOCK_MS, 10 * SECOND_MS,
     4 * SECOND_MS, KILLS, NULL},
    {"a lock that may not be renewed", lock_record_without_renewals, lock_has_ended, topic_group, LOCK_MS,
     10 * SECOND_MS, 4 * SECOND_MS, HANDS_OVER, renew_lock},
    {"a lock that is renewed for a while", lock_record, lock_has_ended, topic_group, RENEWING_MS, 30 * SECOND_MS,
     4 * SECOND_MS, HANDS_OVER, renew_lock_for_a_while},
    {"a retry's delay", release_record, delay_has_ended, topic_group, DELAY_MS, 4 * SECOND_MS, 4 * SECOND_MS, KILLS,
     NULL},
    {"the warning about a stall", let_member_hang, stall_is_a_warning, coordinator_group, 2 * MINUTE_MS, 2 * MINUTE_MS,
     30 * SECOND_MS, DRAINS, NULL},
    {"the wait before healing", lose_a_node, node_counts_as_dead, metadata_group, MINUTE_MS, 20 * SECOND_MS,
     4 * SECOND_MS, HANDS_OVER, NULL},
    {"the time to undelete a topic", delete_topic, topic_is_purged, metadata_group, MINUTE_MS, 4 * SECOND_MS,
     4 * SECOND_MS, KILLS, NULL},
    {"the expiry of a producer id", use_producer_id, producer_id_has_expired, topic_group, 10 * MINUTE_MS, MINUTE_MS,
     10 * SECOND_MS, KILLS, NULL},
    {"the expiry of a transactional id", use_transactional_id, transactional_id_has_expired, coordinator_group,
     10 * MINUTE_MS, 62 * MINUTE_MS, 20 * SECOND_MS, HANDS_OVER, NULL},
    {"the expiry of restore points in a full bucket", fill_bucket, a_point_is_released, metadata_group, 90 * MINUTE_MS,
     20 * MINUTE_MS, 8 * MINUTE_MS, HANDS_OVER, NULL},
};

static void drain(unsigned node, bool drained)
{
    Cairn__Native__DrainNodeRequest m = CAIRN__NATIVE__DRAIN_NODE_REQUEST__INIT;

    m.node = node;
    m.change = drained ? 1 : 2;
    m.timeout_ms = 10000;
    message_free(ASK(node, DRAIN_NODE, &m, drain_node));
}

static void change_leader(const struct deadline *t, bool kills)
{
    unsigned leader = await_leader(t->group());

    if (t->change == DRAINS) {
        for (unsigned node = 1; node <= d.n; node++) {
            drain(node, node == leader);
        }
    } else if (kills && sim_rng_below(&rng, 2) == 0) {
        door_kill(&d, leader);
        door_start(&d, leader);
        door_run(&d, SECOND_MS);
    } else {
        hand_over(t->group());
    }
}

/* Returns how often the leader has changed. */
static unsigned await_end(const struct deadline *t)
{
    bool kills = t->change == KILLS && sim_rng_below(&rng, 2) == 0;

    for (unsigned changes = 0;; changes++) {
        uint64_t change_ms = true_ms() + sim_rng_range(&rng, t->leadership_ms, t->leadership_ms * 3 / 2);
        if (t->meet_leader != NULL) {
            t->meet_leader();
        }
        for (; true_ms() < change_ms; door_run(&d, t->leadership_ms / 20)) {
            if (t->has_ended()) {
                return changes;
            }
            if (true_ms() > began_ms + t->duration_ms + t->late_ms) {
                oracle_violation(d.sim->oracle, "deadlines: %s has not ended after %" PRIu64 " ms and %u leaders",
                                 t->name, true_ms() - began_ms, changes + 1);
            }
        }
        change_leader(t, kills);
    }
}

static void start_cluster(uint64_t seed)
{
    sim_rng_init(&rng, seed);
    door_defaults(&d);
    d.seed = seed;
    d.shards = (unsigned)sim_rng_range(&rng, 1, 2);
    door_open(&d, 3);
    admin = door_connect_admin(&d, 1);
    set_config("offsets.topic.num.partitions", "1");
    assert_int_equal(door_create_topic(&d, "t", 1, 3, &topic), 0);
}

static void run_seed(uint64_t seed)
{
    const struct deadline *t = &deadlines[(seed - 1) % (sizeof deadlines / sizeof deadlines[0])];

    start_cluster(seed);
    t->begin();
    began_ms = true_ms();
    unsigned changes = await_end(t);
    uint64_t took_ms = true_ms() - began_ms;
    print_message("seed %" PRIu64 ": %s took %" PRIu64 " ms and %u leaders\n", seed, t->name, took_ms, changes + 1);
    if (took_ms + EARLY_MS < t->duration_ms) {
        oracle_violation(d.sim->oracle, "deadlines: %s has ended after only %" PRIu64 " ms", t->name, took_ms);
    }
    assert_true(changes > 0);
    (void)teardown_backup(NULL);
}

static void no_deadline_restarts_with_its_leader(void **state)
{
    for (uint64_t seed = first_seed; seed < first_seed + n_seeds; seed++) {
        run_seed(seed);
    }
}

static void a_clock_that_jumps_during_a_release_does_not_shorten_the_delay(void **state)
{
    start_cluster(first_seed);
    take_record();
    held.delay_ms = DELAY_MS;
    for (unsigned i = 0; i < d.n; i++) {
        sim_node_stall_disk(d.nodes[i].machine, sim_world_now(d.world) + 500 * SIM_MS);
    }
    (void)send_to_queue(ACK_RELEASE);
    door_run(&d, 50);
    for (unsigned i = 0; i < d.n; i++) {
        sim_node_set_clock(d.nodes[i].machine, 5000, 0);
    }
    door_run(&d, DELAY_MS - EARLY_MS);
    if (delay_has_ended()) {
        oracle_violation(d.sim->oracle, "deadlines: a retry's delay has ended early after a jump of the clock");
    }
    door_run(&d, 3 * EARLY_MS);
    assert_true(delay_has_ended());
    (void)teardown_backup(NULL);
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_deadline_restarts_with_its_leader),
        cmocka_unit_test(a_clock_that_jumps_during_a_release_does_not_shorten_the_delay),
    };

    if (argc > 1) {
        first_seed = strtoull(argv[1], NULL, 10);
        n_seeds = argc > 2 ? strtoull(argv[2], NULL, 10) : 1;
    }
    return cmocka_run_group_tests(tests, NULL, NULL);
}
