/* cairn-sim --order: a topic doubles twice with --keep-order, while leaders fail. Keyed producers keep the old count
 * for a while, some for longer than the producer wait, and one uses transactions. Two kinds of groups lag behind.
 *
 * A record is due if it came before the addition, or if it has a moved key and followed the addition or the last such
 * record within HOLD_QUIET_MS. When a group gets a record of a new partition, that time must be over, and both groups
 * must have finished all due records. After the faults, the hold must end, and every record must arrive. */
#include <assert.h>
#include <inttypes.h>
#include <string.h>

#include "node/service/hold/held_partitions.h"
#include "node/shard/queue/queue_op.h"
#include "proto/native/operate.pb-c.h"
#include "proto/record/partitioner.h"
#include "proto/record/record_builder.h"
#include "tests/sim/fleet/fleet_bank.h"
#include "tests/sim/fleet/fleet_caller.h"
#include "tests/sim/oracle/oracle_check.h"
#include "tests/sim/oracle/oracle_history.h"
#include "tests/sim/workload/removed.h"

#define TOPIC "keyed"
#define TRANSACTION "keyed-writer"
#define PARTITIONS_MAX 4
#define KEYS 8
#define PRODUCERS 3 /* the last one has the transactions */
#define OFFSETS_MAX 4096
#define WAIT_MS 4000
#define SURE_QUIET_NS (HOLD_QUIET_MS * SIM_MS * 9 / 10) /* the nodes' clocks may run fast */
#define BACKLOG_MAX_NS (5 * WAIT_MS * SIM_MS)
#define FAULTY_STEPS 800
#define LIMIT_NS (120 * SIM_S)
#define TEXT(s) ((char *)(uintptr_t)(s))

enum reader { CONSUMER, SHARE, READERS };
static const char *const groups[READERS] = {"keyed-consumer", "keyed-share"};

static struct script {
    struct fleet *fleet;
    struct caller *caller;
    struct uuid id;
    int64_t first_offset;
    uint32_t count;     /* of partitions */
    uint32_t old_count; /* before the last addition; 0: there was none */
    uint64_t wait_end_ns;
    uint64_t switch_ns[PRODUCERS]; /* until then, it uses the old count */
    unsigned pace[READERS];        /* how often it reads */
    uint32_t serial;
    struct {
        uint64_t group;
        int64_t due_end;                     /* after its last due record */
        int64_t position;                    /* of the consumer group's fetches */
        bool finished[READERS][OFFSETS_MAX]; /* the commit or the acknowledgement was sent */
        int32_t sequence;                    /* in the open transaction */
    } partitions[PARTITIONS_MAX];
    struct record_batch_stamp transaction;
    bool is_open;
} s;

static uint64_t draw(uint64_t low, uint64_t high)
{
    return fleet_draw(s.fleet, low, high);
}

static uint64_t now_ns(void)
{
    return sim_world_now(s.fleet->world);
}

static ProtobufCBinaryData topic_id(void)
{
    return (ProtobufCBinaryData){sizeof s.id.bytes, s.id.bytes};
}

static const void *try_at(uint64_t group, const void *message)
{
    return caller_try(s.caller, &(struct caller_request){.group = group, .message = message});
}

static const void *ask(uint64_t group, const void *message, int expected_error)
{
    return caller_ask(s.caller,
                      &(struct caller_request){.group = group, .message = message, .expected_error = expected_error});
}

static uint64_t coordinator_of(const char *name)
{
    return fleet_coordinator(fleet_await_metadata(s.fleet), name);
}

/* ---- the oracle -------------------------------------------------------------------------------------------------- */

static bool *finished(enum reader r, uint32_t partition, int64_t offset)
{
    assert(offset >= s.first_offset && offset - s.first_offset < OFFSETS_MAX);
    return &s.partitions[partition].finished[r][offset - s.first_offset];
}

/* The first record before @end that the group has yet to finish, also of an open transaction. -1: there is none. */
static int64_t first_unfinished(enum reader r, uint32_t partition, int64_t end)
{
    const struct history *h = oracle_history(s.fleet->oracle, s.partitions[partition].group);

    for (size_t i = 0; i < h->n && h->records[i].offset < end; i++) {
        const struct history_record *record = &h->records[i];
        if (record->fate != HISTORY_ABORTED && !*finished(r, partition, record->offset) &&
            record->offset >= h->log_start && !history_may_lack(record, &h->now)) {
            return record->offset;
        }
    }
    return -1;
}

/* @partition has acknowledged a moved key at @offset, which was sent at @sent_ns. */
static void note_moved_key(uint32_t partition, int64_t offset, uint64_t sent_ns)
{
    if (now_ns() < s.wait_end_ns) {
        s.partitions[partition].due_end = offset + 1;
        s.wait_end_ns = sent_ns + SURE_QUIET_NS;
    }
}

static void check_delivery(enum reader reader, uint32_t partition, int64_t offset)
{
    if (s.old_count == 0 || partition < s.old_count) {
        return;
    }
    ORACLE_CHECK(s.fleet->oracle, now_ns() >= s.wait_end_ns,
                 "order: %s gets offset %" PRId64 " of the new partition %u during the wait", groups[reader], offset,
                 partition);
    for (uint32_t old = 0; old < s.old_count; old++) {
        for (enum reader r = 0; r < READERS; r++) {
            int64_t left = first_unfinished(r, old, s.partitions[old].due_end);
            ORACLE_CHECK(s.fleet->oracle, left < 0,
                         "order: %s gets a record of the new partition %u before %s has finished offset %" PRId64
                         " of partition %u",
                         groups[reader], partition, groups[r], left, old);
        }
    }
}

/* ---- producers --------------------------------------------------------------------------------------------------- */

/* This also aborts the transaction that is open. */
static void begin_transaction(void)
{
    Cairn__Native__InitTransactionsRequest m = CAIRN__NATIVE__INIT_TRANSACTIONS_REQUEST__INIT;

    m.transactional_id = TEXT(TRANSACTION);
    m.producer_id = -1;
    m.producer_epoch = -1;
    m.timeout_ms = 60000;
    const Cairn__Native__InitTransactionsResponse *r = ask(coordinator_of(TRANSACTION), &m, 0);
    s.transaction = (struct record_batch_stamp){.producer_id = r->producer_id,
                                                .producer_epoch = (int16_t)r->producer_epoch,
                                                .attributes = RECORD_ATTRIBUTE_TRANSACTIONAL};
    for (uint32_t i = 0; i < PARTITIONS_MAX; i++) {
        s.partitions[i].sequence = 0;
    }
    s.is_open = false;
}

static void end_transaction(void)
{
    Cairn__Native__CommitTransactionRequest m = CAIRN__NATIVE__COMMIT_TRANSACTION_REQUEST__INIT;

    m.transactional_id = TEXT(TRANSACTION);
    m.producer_id = s.transaction.producer_id;
    m.producer_epoch = s.transaction.producer_epoch;
    if (s.is_open && draw(0, 2) != 0) {
        (void)try_at(coordinator_of(TRANSACTION), &m);
    }
    if (s.is_open) {
        begin_transaction();
    }
}

/* The key that every hash gives the remainder of @n, so that a node knows from one record whether it has moved. */
static uint32_t key_for(uint32_t n)
{
    uint32_t key = n << 16;

    for (uint8_t hash = 0; hash < (uint8_t)ONCE_PARTITIONERS;) {
        if (once_partitioner_hash(hash, (const uint8_t *)&key, sizeof key) % PARTITIONS_MAX == n % PARTITIONS_MAX) {
            hash++;
        } else {
            key++;
            hash = 0;
        }
    }
    return key;
}

/* Nothing is sent again: the oracle takes from the log what has arrived. */
static void produce(unsigned producer)
{
    Cairn__Native__ProduceRequest m = CAIRN__NATIVE__PRODUCE_REQUEST__INIT;
    Cairn__Native__ProducePartition p = CAIRN__NATIVE__PRODUCE_PARTITION__INIT;
    struct record_batch_stamp stamp = RECORD_BATCH_PLAIN;
    uint32_t n = (uint32_t)draw(0, KEYS - 1);
    uint32_t key = key_for(n);
    uint64_t sent_ns = now_ns();
    struct caller_request request = {.message = &m};
    struct record_builder b;
    uint8_t memory[256];
    uint8_t *bytes;

    p.topic_id = topic_id();
    p.partition = n % (now_ns() < s.switch_ns[producer] ? s.old_count : s.count);
    if (producer == PRODUCERS - 1) {
        stamp = s.transaction;
        stamp.base_sequence = s.partitions[p.partition].sequence++;
        m.transactional_id = TEXT(TRANSACTION);
        m.adds = true;
        s.is_open = true;
    }
    s.serial++;
    record_builder_init(&b, memory, sizeof memory);
    int rv = record_builder_append(&b, &key, sizeof key, &s.serial, sizeof s.serial, NULL, 0, RECORD_TIMESTAMP_NONE);
    assert(rv == 0);
    rv = record_builder_finish(&b, &stamp, NULL, &bytes, &request.payload_size);
    assert(rv == 0);
    p.size = (uint32_t)request.payload_size;
    m.partitions = &(Cairn__Native__ProducePartition *){&p};
    m.n_partitions = 1;
    request.group = s.partitions[p.partition].group;
    request.payload = bytes;
    const Cairn__Native__ProduceResponse *r = caller_try(s.caller, &request);
    if (r == NULL && producer == PRODUCERS - 1) {
        begin_transaction();
    } else if (r != NULL && p.partition != n % s.count) {
        note_moved_key(p.partition, r->partitions[0]->base_offset, sent_ns);
    }
}

/* ---- the groups -------------------------------------------------------------------------------------------------- */

static void commit(uint32_t partition, int64_t offset)
{
    Cairn__Native__CommitOffsetsRequest m = CAIRN__NATIVE__COMMIT_OFFSETS_REQUEST__INIT;
    Cairn__Native__CommitOffset p = CAIRN__NATIVE__COMMIT_OFFSET__INIT;

    p.topic_id = topic_id();
    p.partition = partition;
    p.offset = offset;
    m.group = TEXT(groups[CONSUMER]);
    m.generation = -1;
    m.offsets = &(Cairn__Native__CommitOffset *){&p};
    m.n_offsets = 1;
    (void)ask(coordinator_of(groups[CONSUMER]), &m, 0);
}

/* From the leader, or from the follower that it names. False: it has failed. */
static bool fetch(uint32_t partition)
{
    Cairn__Native__FetchRequest m = CAIRN__NATIVE__FETCH_REQUEST__INIT;
    Cairn__Native__FetchPartition p = CAIRN__NATIVE__FETCH_PARTITION__INIT;
    struct caller_request request = {.group = s.partitions[partition].group, .message = &m};
    const char *rack = s.fleet->workload.racks[draw(0, s.fleet->n - 1)];

    p.topic_id = topic_id();
    p.partition = partition;
    p.offset = s.partitions[partition].position;
    m.partitions = &(Cairn__Native__FetchPartition *){&p};
    m.n_partitions = 1;
    m.rack = TEXT(rack != NULL ? rack : "");
    const Cairn__Native__FetchResponse *r = caller_try(s.caller, &request);
    if (r != NULL && r->partitions[0]->read_node != 0) {
        request.node = r->partitions[0]->read_node;
        r = caller_try(s.caller, &request);
    }
    return r != NULL;
}

/* Processes one record. Like librdkafka, it commits the offset after that, and never one after a marker. */
static void consume(uint32_t partition)
{
    struct record_batch_header batch;
    size_t at = 0;

    for (bool ok = fetch(partition); ok && at < s.caller->payload_size; at += batch.size) {
        int rv = record_batch_peek(s.caller->payload + at, s.caller->payload_size - at, &batch);
        assert(rv == 0);
        s.partitions[partition].position = record_batch_offset_next(&batch);
        if (!record_batch_is_control(&batch) && batch.count > 0) {
            check_delivery(CONSUMER, partition, batch.base_offset);
            *finished(CONSUMER, partition, batch.base_offset) = true;
            commit(partition, batch.base_offset + 1);
            return;
        }
    }
}

/* A record that is released waits for its next attempt, and so do the later ones of its key. */
static void work(uint32_t partition)
{
    Cairn__Native__QueueFetchRequest m = CAIRN__NATIVE__QUEUE_FETCH_REQUEST__INIT;
    Cairn__Native__QueuePartition p = CAIRN__NATIVE__QUEUE_PARTITION__INIT;
    Cairn__Native__QueueAck ack = CAIRN__NATIVE__QUEUE_ACK__INIT;
    struct record_iter it;
    struct record record;

    p.topic_id = topic_id();
    p.partition = partition;
    m.group = TEXT(groups[SHARE]);
    m.member = TEXT("m");
    m.partitions = &(Cairn__Native__QueuePartition *){&p};
    m.n_partitions = 1;
    m.max_records = 1;
    const Cairn__Native__QueueFetchResponse *r = try_at(s.partitions[partition].group, &m);
    if (r == NULL || r->n_partitions == 0 ||
        record_iter_init(&it, r->partitions[0]->records.data, r->partitions[0]->records.len, NULL) != 0 ||
        !record_iter_next(&it, &record)) {
        return;
    }
    check_delivery(SHARE, partition, record.offset);
    ack.offset = record.offset;
    ack.type = draw(0, 5) == 0 ? ACK_RELEASE : ACK_ACCEPT;
    *finished(SHARE, partition, record.offset) |= ack.type == ACK_ACCEPT;
    p.acks = &(Cairn__Native__QueueAck *){&ack};
    p.n_acks = 1;
    m.max_records = 0;
    (void)try_at(s.partitions[partition].group, &m);
}

static void read_somewhere(unsigned percent_consumer, unsigned percent_share)
{
    if (draw(0, 99) < percent_consumer) {
        consume((uint32_t)draw(0, s.count - 1));
    }
    if (draw(0, 99) < percent_share) {
        work((uint32_t)draw(0, s.count - 1));
    }
    sim_world_run_for(s.fleet->world, draw(5, 40) * SIM_MS);
}

/* ---- the run ----------------------------------------------------------------------------------------------------- */

static void learn_partitions(void)
{
    const struct metadata_topic *t = fleet_await_topic(s.fleet, TOPIC);

    s.id = t->id;
    for (; s.count < t->n_partitions; s.count++) {
        s.partitions[s.count].group = t->partitions[s.count].group;
        s.partitions[s.count].position = s.first_offset;
    }
}

static void create_share_group(void)
{
    Cairn__Native__ConsumerHeartbeatRequest m = CAIRN__NATIVE__CONSUMER_HEARTBEAT_REQUEST__INIT;
    Cairn__Native__CommitOffsetsRequest reset = CAIRN__NATIVE__COMMIT_OFFSETS_REQUEST__INIT;
    Cairn__Native__CommitOffset p = CAIRN__NATIVE__COMMIT_OFFSET__INIT;

    m.group = TEXT(groups[SHARE]);
    m.member = TEXT("m");
    m.topics = &(char *){TEXT(TOPIC)};
    m.n_topics = 1;
    m.rebalance_timeout_ms = 1000;
    m.share = true;
    (void)ask(coordinator_of(groups[SHARE]), &m, 0);
    m.epoch = -1;
    (void)ask(coordinator_of(groups[SHARE]), &m, ERR_UNKNOWN_MEMBER);
    p.topic_id = topic_id();
    p.offset = s.first_offset;
    reset.group = m.group;
    reset.generation = -1;
    reset.share = true;
    reset.offsets = &(Cairn__Native__CommitOffset *){&p};
    reset.n_offsets = 1;
    (void)ask(coordinator_of(groups[SHARE]), &reset, 0);
}

/* The topic has a retention and segments of its own, so that a mix neither trims nor compacts it. */
static void start(struct fleet *c)
{
    static const char *const settings[][2] = {{"retention.bytes", "1000000000"}, {"segment.bytes", "600"}};
    static const char *const configs[][2] = {{"share.order", "key"},
                                             {"share.isolation.level", "read_committed"},
                                             {"share.auto.offset.reset", "earliest"},
                                             {"share.delivery.count.limit", "10000"},
                                             {"share.record.lock.duration.ms", "500"},
                                             {"retry.backoff.ms", "300"},
                                             {"retry.backoff.max.ms", "600"}};

    memset(&s, 0, sizeof s);
    s.fleet = c;
    s.caller = caller_start(c, "order");
    s.first_offset = oracle_first_offset(c->oracle);
    caller_create_topic(s.caller, TOPIC, settings, sizeof settings / sizeof *settings);
    learn_partitions();
    for (size_t i = 0; i < sizeof configs / sizeof *configs; i++) {
        caller_set_group_config(s.caller, groups[SHARE], configs[i][0], configs[i][1]);
    }
    (void)caller_find_coordinator(s.caller, groups[CONSUMER]);
    commit(0, s.first_offset);
    create_share_group();
    begin_transaction();
}

static void step(bool ends_transactions)
{
    if (draw(0, 3) == 0) {
        produce((unsigned)draw(0, PRODUCERS - 1));
    }
    if (ends_transactions && draw(0, 19) == 0) {
        end_transaction();
    }
    read_somewhere(s.pace[CONSUMER], s.pace[SHARE]);
}

static void add_partitions(void)
{
    Cairn__Native__AddHeldPartitionsRequest m = CAIRN__NATIVE__ADD_HELD_PARTITIONS_REQUEST__INIT;

    m.name = TEXT(TOPIC);
    m.partitions = 2 * s.count;
    m.producer_wait_ms = WAIT_MS;
    m.groups = (char *[]){TEXT(groups[CONSUMER]), TEXT(groups[SHARE])};
    m.n_groups = READERS;
    s.old_count = s.count;
    s.wait_end_ns = now_ns() + SURE_QUIET_NS;
    for (unsigned i = 0; i < PRODUCERS; i++) {
        s.switch_ns[i] = now_ns() + draw(0, BACKLOG_MAX_NS);
    }
    for (uint32_t i = 0; i < s.old_count; i++) {
        s.partitions[i].due_end = removed_end(s.fleet->oracle, s.partitions[i].group);
    }
    (void)ask(METADATA_GROUP, &m, ERR_INVALID_PARTITIONS); /* an attempt with an unknown outcome has added them */
    learn_partitions();
    ORACLE_CHECK(s.fleet->oracle, s.count == m.partitions, "order: the topic has %u partitions", s.count);
}

static bool is_held(void)
{
    return fleet_await_topic(s.fleet, TOPIC)->hold != NULL;
}

static void double_topic(struct fleet *c)
{
    bool has_long_transaction = draw(0, 2) == 0;

    s.pace[CONSUMER] = (unsigned)draw(10, 100);
    s.pace[SHARE] = (unsigned)draw(10, 100);
    s.caller->fault_percent = (unsigned)draw(0, 1);
    for (uint64_t n = draw(0, 60); n > 0; n--) {
        step(true);
    }
    add_partitions();
    for (unsigned n = 0; n < FAULTY_STEPS && is_held(); n++) {
        step(!has_long_transaction);
    }
    s.caller->fault_percent = 0;
    c->spares_hubs = true;
    fleet_end_faults(c);
    for (uint64_t end_ns = now_ns() + LIMIT_NS; is_held();) {
        ORACLE_CHECK(c->oracle, now_ns() < end_ns, "order: the hold does not end");
        if (draw(0, 9) == 0) {
            end_transaction();
        }
        read_somewhere(100, 100);
    }
    c->spares_hubs = false;
    memset(s.switch_ns, 0, sizeof s.switch_ns); /* a count from before the last addition would confuse the next hold */
    for (unsigned n = 0; n < 10; n++) {
        step(!has_long_transaction);
    }
}

static void strike(struct fleet *c)
{
    while (s.count < PARTITIONS_MAX) {
        double_topic(c);
    }
    end_transaction();
}

static bool all_have_arrived(void)
{
    for (uint32_t i = 0; i < s.count; i++) {
        if (first_unfinished(CONSUMER, i, INT64_MAX) >= 0 || first_unfinished(SHARE, i, INT64_MAX) >= 0) {
            return false;
        }
    }
    return true;
}

static void heal(struct fleet *c)
{
    for (uint64_t end_ns = now_ns() + LIMIT_NS; !all_have_arrived();) {
        ORACLE_CHECK(c->oracle, now_ns() < end_ns, "order: some records do not arrive");
        read_somewhere(100, 100);
    }
}

const struct fleet_feature feature_order = {.start = start, .strike = strike, .heal = heal, .topics = TOPIC};
