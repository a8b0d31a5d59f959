#include "tests/sim/fleet/fleet_erase.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/cluster/cluster.h"
#include "node/fsm/cluster_features.h"
#include "node/fsm/metadata/cluster_config.h"
#include "node/fsm/partition/erasure.h"
#include "node/shard/erase/erase.h"
#include "node/shard/partition/partition_internal.h"
#include "proto/native/operate.pb-c.h"
#include "proto/native/queue.pb-c.h"
#include "proto/record/record_builder.h"
#include "tests/sim/fleet/fleet_backup.h"
#include "tests/sim/fleet/fleet_features.h"
#include "tests/sim/fleet/fleet_topics.h"
#include "tests/sim/oracle/oracle_check.h"
#include "tests/sim/oracle/oracle_erasure.h"
#include "tests/sim/workload/removed.h"

#define TICK_MS 20
#define REQUEST_MS 1000
#define KEYS 6
#define BATCH_RECORDS 3
#define VALUE_BYTES 64
#define PARTITIONS_MAX 8 /* of any topic */
#define KEY_MAX 64
#define PURGES_MAX 20
#define WORK_NS (3 * SIM_S) /* at least, also beside a short run */
#define LIMIT_NS (150 * SIM_S)
#define STATUS_NS (10 * SIM_S)
#define TEXT(text) ((char *)(uintptr_t)(text))

enum topic { LEDGER, JOBS, PROFILES, CHARGES, TEMPORARY, TOPICS };

static const struct {
    const char *name;
    const char *const settings[3][2];
    size_t n;
} topics[TOPICS] = {
    [LEDGER] = {"erase-ledger", {{"retention.ms", "-1"}}, 1},
    [JOBS] = {"erase-jobs", {{"retention.ms", "-1"}}, 1},
    [PROFILES] = {"erase-profiles",
                  {{"cleanup.policy", "compact"}, {"delete.retention.ms", "1500"}, {"segment.bytes", "777"}},
                  3},
    [CHARGES] = {"erase-charges", {{"retention.ms", "-1"}, {"once.by", "key"}, {"once.window.ms", "2000"}}, 3},
    [TEMPORARY] = {"erase-temporary", {{"retention.ms", "-1"}}, 1},
};

/* A sequence of requests. */
struct lane {
    struct fleet_erase *erase;
    void (*answered)(struct fleet_erase *e, const struct frame *frame); /* frame NULL: it has failed */
    bool busy;
};

struct fleet_erase {
    struct fleet *fleet;
    struct sim_node *machine;
    struct env *env;
    struct client_net *net;
    struct client_tick tick;
    struct lane lanes[4];
    enum { WITH_OTHERS, WRITING, DELETING, WAITING } phase;
    bool has_deadline;
    bool has_outage;       /* a node is down for longer than a round takes, and no tombstone waits for it */
    uint64_t wanted_after; /* a round must begin after this entry of the metadata; 0: none */
    uint64_t searched[2];  /* the last rounds, for the disks and for the bucket */
    uint64_t whole[2];     /* ... that have left out no topic */
    bool blocks_ledger;    /* the passes of its first replica fail */
    uint64_t keys[TOPICS][KEYS];
    char hold[ERRMSG_SIZE]; /* the last one that the status has named */
    unsigned purges;
    unsigned other_turns;
    bool has_erased; /* a key of JOBS */
    struct {
        uint64_t groups[PARTITIONS_MAX];
        uint32_t n_groups;
        bool is_job;
        uint8_t key[KEY_MAX];
        size_t size;
    } erasing; /* the last request */
    uint64_t read_group;
    int64_t read_offset;
    int64_t held;        /* the offset that the queue's member has to acknowledge */
    uint64_t offsets[2]; /* the markers in the metadata of the last acknowledged commit, and of the one under way */
    unsigned coordinators[2];
    struct record_batch_stamp producer; /* producer_id -1: it needs a new epoch, which aborts its transaction */
};

/* A topic with one partition, and what its leader knows. */
struct target {
    enum topic topic;
    struct uuid id;
    uint64_t group;
    unsigned leader;
    int64_t start;
    int64_t end;
};

static bool find_target(const struct fleet_erase *e, const struct metadata_fsm *m, enum topic topic, struct target *out)
{
    const struct metadata_topic *t = metadata_fsm_topic_named(m, topics[topic].name);

    for (unsigned i = 0; t != NULL && i < e->fleet->n; i++) {
        const struct fleet_node *n = &e->fleet->nodes[i];
        struct shards *shards = n->node == NULL || n->stopping ? NULL : cluster_shards(node_cluster(n->node));
        uint64_t group = t->partitions[0].group;
        const struct partition *p = shards == NULL ? NULL : partition_find(shards_of_group(shards, group), group);
        if (p != NULL && p->replica.ready) {
            *out = (struct target){
                topic, t->id, group, i + 1, partition_fsm_log_start(p->fsm), partition_fsm_high_watermark(p->fsm)};
            oracle_erasure_watch(e->fleet->oracle, group, topic == PROFILES);
            return true;
        }
    }
    return false;
}

/* ---- requests ---------------------------------------------------------------------------------------------------- */

static void on_answer(void *data, int status, const struct frame *frame)
{
    struct lane *lane = data;

    lane->busy = false;
    if (lane->answered != NULL) {
        lane->answered(lane->erase, status == 0 && frame->header.status == 0 ? frame : NULL);
    }
}

/* @node 0: any. */
static void ask(struct lane *lane, unsigned node, uint16_t call, const ProtobufCMessage *m, struct iovec payload,
                void (*answered)(struct fleet_erase *e, const struct frame *frame))
{
    struct client_net *net = lane->erase->net;

    node = node != 0 ? node : client_any_node(net);
    lane->answered = answered;
    lane->busy = node != 0 && client_request(net, node, call, m, payload.iov_base, payload.iov_len, 2 * REQUEST_MS,
                                             on_answer, lane) == 0;
    if (!lane->busy && answered != NULL) {
        answered(lane->erase, NULL);
    }
}

static ProtobufCBinaryData id_of(struct target *t)
{
    return (ProtobufCBinaryData){sizeof t->id.bytes, t->id.bytes};
}

static void draw_key(struct fleet_erase *e, enum topic topic, bool retires, uint8_t key[ERASURE_KEY_SIZE])
{
    key[0] = (uint8_t)client_random(e->net, KEYS);
    uint64_t *marker = &e->keys[topic][key[0]];
    *marker = *marker == 0 || topic == CHARGES ? env_random(e->env) : *marker;
    memcpy(key + 1, marker, sizeof *marker);
    *marker = retires ? 0 : *marker;
}

static void produce(struct lane *lane, struct target *t, struct record_batch_stamp stamp,
                    void (*answered)(struct fleet_erase *e, const struct frame *frame))
{
    Cairn__Native__ProduceRequest m = CAIRN__NATIVE__PRODUCE_REQUEST__INIT;
    Cairn__Native__ProducePartition part = CAIRN__NATIVE__PRODUCE_PARTITION__INIT;
    struct fleet_erase *e = lane->erase;
    uint8_t batch[1000];
    struct codec_scratch scratch;
    struct record_builder b;
    struct iovec bytes;

    record_builder_init(&b, batch, sizeof batch);
    for (unsigned i = 0; i < BATCH_RECORDS; i++) {
        bool is_null = client_random(e->net, 8) == 0 && !(e->has_outage && t->topic == PROFILES);
        uint64_t value[VALUE_BYTES / sizeof(uint64_t)] = {env_random(e->env)};
        uint8_t key[ERASURE_KEY_SIZE];
        draw_key(e, t->topic, is_null, key);
        int rv =
            record_builder_append(&b, key, sizeof key, value, is_null ? -1 : VALUE_BYTES, NULL, 0, env_wall_ms(e->env));
        assert(rv == 0);
    }
    stamp.codec = client_random(e->net, 2) == 0 ? CODEC_NONE : (enum codec)client_random(e->net, CODEC_ZSTD + 1);
    codec_scratch_init(&scratch, 0);
    uint8_t *data;
    int rv = record_builder_finish(&b, &stamp, &scratch, &data, &bytes.iov_len);
    assert(rv == 0);
    bytes.iov_base = data;
    part.topic_id = id_of(t);
    part.size = (uint32_t)bytes.iov_len;
    m.partitions = &(Cairn__Native__ProducePartition *){&part};
    m.n_partitions = 1;
    m.timeout_ms = REQUEST_MS;
    m.adds = stamp.producer_id >= 0;
    m.transactional_id = TEXT(m.adds ? "eraser" : "");
    ask(lane, t->leader, CALL_PRODUCE, &m.base, bytes, answered);
    codec_scratch_close(&scratch);
}

/* ---- transactions ------------------------------------------------------------------------------------------------ */

static void on_init(struct fleet_erase *e, const struct frame *frame)
{
    if (frame == NULL) {
        e->coordinators[0] = (e->coordinators[0] + 1) % e->fleet->n;
        return;
    }
    Cairn__Native__InitTransactionsResponse *m =
        cairn__native__init_transactions_response__unpack(NULL, frame->header.message_length, frame->message);
    assert(m != NULL);
    e->producer = (struct record_batch_stamp){.producer_id = m->producer_id,
                                              .producer_epoch = (int16_t)m->producer_epoch,
                                              .attributes = RECORD_ATTRIBUTE_TRANSACTIONAL};
    cairn__native__init_transactions_response__free_unpacked(m, NULL);
}

static void on_written(struct fleet_erase *e, const struct frame *frame)
{
    e->producer.base_sequence += BATCH_RECORDS;
    e->producer.producer_id = frame == NULL || client_random(e->net, 3) == 0 ? -1 : e->producer.producer_id;
}

static void on_committed(struct fleet_erase *e, const struct frame *frame)
{
    e->producer.producer_id = -1;
}

static void transact(struct lane *lane, struct target *t)
{
    Cairn__Native__InitTransactionsRequest init = CAIRN__NATIVE__INIT_TRANSACTIONS_REQUEST__INIT;
    Cairn__Native__CommitTransactionRequest commit = CAIRN__NATIVE__COMMIT_TRANSACTION_REQUEST__INIT;
    struct fleet_erase *e = lane->erase;

    init.transactional_id = commit.transactional_id = TEXT("eraser");
    init.producer_id = -1;
    init.producer_epoch = -1;
    init.timeout_ms = 3 * REQUEST_MS;
    commit.producer_id = e->producer.producer_id;
    commit.producer_epoch = e->producer.producer_epoch;
    if (e->producer.producer_id < 0) {
        ask(lane, e->coordinators[0] + 1, CALL_INIT_TRANSACTIONS, &init.base, (struct iovec){0}, on_init);
    } else if (e->producer.base_sequence < 2 * BATCH_RECORDS) {
        produce(lane, t, e->producer, on_written);
    } else {
        ask(lane, e->coordinators[0] + 1, CALL_COMMIT_TRANSACTION, &commit.base, (struct iovec){0}, on_committed);
    }
}

/* ---- deleting ---------------------------------------------------------------------------------------------------- */

static void on_offset(struct fleet_erase *e, const struct frame *frame)
{
    Cairn__Native__CommitOffsetsResponse *m =
        frame == NULL
            ? NULL
            : cairn__native__commit_offsets_response__unpack(NULL, frame->header.message_length, frame->message);

    if (m != NULL && m->n_offsets == 1 && m->offsets[0]->error == 0) {
        oracle_erasure_deleted(e->fleet->oracle, e->offsets[0], "the metadata of an old offset");
        e->offsets[0] = e->offsets[1];
    } else {
        e->coordinators[1] = (e->coordinators[1] + 1) % e->fleet->n;
    }
    cairn__native__commit_offsets_response__free_unpacked(m, NULL);
}

static void commit_offset(struct lane *lane, struct target *t)
{
    Cairn__Native__CommitOffsetsRequest m = CAIRN__NATIVE__COMMIT_OFFSETS_REQUEST__INIT;
    Cairn__Native__CommitOffset offset = CAIRN__NATIVE__COMMIT_OFFSET__INIT;
    struct fleet_erase *e = lane->erase;

    e->offsets[1] = (env_random(e->env) & UINT64_C(0x3f3f3f3f3f3f3f3f)) | UINT64_C(0x4040404040404040); /* text */
    offset.topic_id = id_of(t);
    offset.metadata = (ProtobufCBinaryData){sizeof e->offsets[1], (uint8_t *)&e->offsets[1]};
    m.group = TEXT("eraser");
    m.generation = -1;
    m.offsets = &(Cairn__Native__CommitOffset *){&offset};
    m.n_offsets = 1;
    ask(lane, e->coordinators[1] + 1, CALL_COMMIT_OFFSETS, &m.base, (struct iovec){0}, on_offset);
}

static void find_coordinators(struct lane *lane)
{
    Cairn__Native__FindCoordinatorRequest m = CAIRN__NATIVE__FIND_COORDINATOR_REQUEST__INIT;

    m.groups = &(char *){TEXT("eraser")};
    m.n_groups = 1;
    ask(lane, 0, CALL_FIND_COORDINATOR, &m.base, (struct iovec){0}, NULL);
}

static void delete_records(struct lane *lane, struct target *t)
{
    Cairn__Native__DeleteRecordsRequest m = CAIRN__NATIVE__DELETE_RECORDS_REQUEST__INIT;
    Cairn__Native__DeleteRecordsPartition part = CAIRN__NATIVE__DELETE_RECORDS_PARTITION__INIT;

    part.topic_id = id_of(t);
    uint64_t most = lane->erase->phase == DELETING ? 2 : (uint64_t)(t->end - t->start) / 2;
    part.offset = t->start + (int64_t)client_random(lane->erase->net, most + 1);
    if (lane->erase->fleet->params->tier || (t->topic == CHARGES && lane->erase->phase == DELETING)) {
        part.offset = -1; /* or a part of a segment would stay; and snapshots have the hashes of the newest records */
    }
    m.partitions = &(Cairn__Native__DeleteRecordsPartition *){&part};
    m.n_partitions = 1;
    oracle_delete_requested(lane->erase->fleet->oracle, t->group, part.offset);
    ask(lane, t->leader, CALL_DELETE_RECORDS, &m.base, (struct iovec){0}, NULL);
}

static void on_erased(struct fleet_erase *e, const struct frame *frame)
{
    for (uint32_t i = 0; frame != NULL && i < e->erasing.n_groups; i++) {
        oracle_erase_acknowledged(e->fleet->oracle, e->erasing.groups[i], e->erasing.key, e->erasing.size);
        e->has_erased = e->has_erased || e->erasing.is_job;
    }
}

static void erase_key(struct lane *lane, const struct metadata_topic *t, const uint8_t *key, size_t size)
{
    Cairn__Native__EraseRequest m = CAIRN__NATIVE__ERASE_REQUEST__INIT;
    struct fleet_erase *e = lane->erase;

    assert(t->n_partitions <= PARTITIONS_MAX && size <= sizeof e->erasing.key);
    e->erasing.n_groups = t->n_partitions;
    e->erasing.is_job = strcmp(t->name, topics[JOBS].name) == 0;
    e->erasing.size = size;
    memcpy(e->erasing.key, key, size);
    for (uint32_t i = 0; i < t->n_partitions; i++) {
        e->erasing.groups[i] = t->partitions[i].group;
        oracle_erase_requested(e->fleet->oracle, t->partitions[i].group, e->erasing.key, size);
    }
    m.action = CAIRN__NATIVE__ERASE_ACTION__ERASE_KEYS;
    m.topics = &(char *){TEXT(t->name)};
    m.n_topics = 1;
    m.keys = &(ProtobufCBinaryData){size, e->erasing.key};
    m.n_keys = 1;
    ask(lane, 0, CALL_ERASE, &m.base, (struct iovec){0}, on_erased);
}

/* In a mix, the partitions of the other clients take turns. */
static void erase_other_key(struct lane *lane)
{
    struct fleet_erase *e = lane->erase;
    const struct metadata_partition *p = fleet_pick_partition(e->fleet, e->other_turns++);
    const uint8_t *key;

    if (!metadata_is_coordinator(p->group) && strncmp(p->topic->name, "erase-", strlen("erase-")) != 0) {
        size_t size = removed_pick_key(e->fleet->oracle, p->group, env_random(e->env), &key);
        if (size > 0) {
            erase_key(lane, p->topic, key, size);
        }
    }
}

static void purge(struct lane *lane, struct target *t)
{
    Cairn__Native__DeleteTopicRequest m = CAIRN__NATIVE__DELETE_TOPIC_REQUEST__INIT;

    m.topic_id = id_of(t);
    m.timeout_ms = REQUEST_MS;
    m.purge = true;
    lane->erase->purges++;
    (void)oracle_part(lane->erase->fleet->oracle, &t->id, 0, t->group);
    oracle_topic_doomed(lane->erase->fleet->oracle, &t->id);
    ask(lane, 0, CALL_DELETE_TOPIC, &m.base, (struct iovec){0}, NULL);
}

static void on_status(struct fleet_erase *e, const struct frame *frame)
{
    Cairn__Native__EraseResponse *m =
        frame == NULL ? NULL
                      : cairn__native__erase_response__unpack(NULL, frame->header.message_length, frame->message);

    for (size_t i = 0; m != NULL && i < m->n_holds; i++) {
        (void)snprintf(e->hold, sizeof e->hold, "n%u %s: %s", m->holds[i]->node, m->holds[i]->name, m->holds[i]->text);
        oracle_trace(e->fleet->oracle, "erasure: %s", e->hold);
    }
    cairn__native__erase_response__free_unpacked(m, NULL);
}

static void begin_round(struct lane *lane, const struct metadata_fsm *metadata)
{
    Cairn__Native__ClusterConfigRequest config = CAIRN__NATIVE__CLUSTER_CONFIG_REQUEST__INIT;
    Cairn__Native__KeyValue deadline = CAIRN__NATIVE__KEY_VALUE__INIT;
    Cairn__Native__EraseRequest now = CAIRN__NATIVE__ERASE_REQUEST__INIT;

    deadline.key = TEXT("erase.deadline.ms");
    deadline.value = TEXT("15000");
    config.changes = &(Cairn__Native__KeyValue *){&deadline};
    config.n_changes = 1;
    config.timeout_ms = REQUEST_MS;
    now.action = CAIRN__NATIVE__ERASE_ACTION__ERASE_NOW;
    if (!lane->erase->has_deadline || lane->erase->wanted_after != 0) {
        ask(lane, 0, CALL_ERASE, &now.base, (struct iovec){0}, NULL);
    } else if (cluster_config_number(metadata, CLUSTER_CONFIG_ERASE_DEADLINE_MS) == 0) {
        ask(lane, 0, CALL_CLUSTER_CONFIG, &config.base, (struct iovec){0}, NULL);
    }
}

/* ---- reading ----------------------------------------------------------------------------------------------------- */

static void on_fetched(struct fleet_erase *e, const struct frame *frame)
{
    if (frame != NULL) {
        oracle_erasure_read(e->fleet->oracle, e->read_group, e->read_offset, frame->payload,
                            frame->header.payload_length);
    }
}

static void fetch(struct lane *lane, struct target *t)
{
    Cairn__Native__FetchRequest m = CAIRN__NATIVE__FETCH_REQUEST__INIT;
    Cairn__Native__FetchPartition part = CAIRN__NATIVE__FETCH_PARTITION__INIT;
    struct fleet_erase *e = lane->erase;

    e->read_group = t->group;
    e->read_offset = t->start + (int64_t)client_random(e->net, (uint64_t)(t->end - t->start) + 1);
    part.topic_id = id_of(t);
    part.offset = e->read_offset;
    part.max_bytes = m.max_bytes = 1U << 16;
    m.partitions = &(Cairn__Native__FetchPartition *){&part};
    m.n_partitions = 1;
    m.uncommitted = true;
    ask(lane, t->leader, CALL_FETCH, &m.base, (struct iovec){0}, on_fetched);
}

static void on_taken(struct fleet_erase *e, const struct frame *frame)
{
    Cairn__Native__QueueFetchResponse *m =
        frame == NULL ? NULL
                      : cairn__native__queue_fetch_response__unpack(NULL, frame->header.message_length, frame->message);
    const ProtobufCBinaryData *records = m != NULL && m->n_partitions == 1 ? &m->partitions[0]->records : NULL;
    struct codec_scratch scratch;
    struct record_iter it;
    struct record record;

    codec_scratch_init(&scratch, 0);
    bool has_one = records != NULL && records->len > 0 &&
                   record_iter_init(&it, records->data, records->len, &scratch) == 0 && record_iter_next(&it, &record);
    e->held = has_one ? record.offset : -1;
    codec_scratch_close(&scratch);
    cairn__native__queue_fetch_response__free_unpacked(m, NULL);
}

/* The member is slower than the producer, so records are erased that the queue has admitted. */
static void take(struct lane *lane, struct target *t)
{
    Cairn__Native__QueueFetchRequest m = CAIRN__NATIVE__QUEUE_FETCH_REQUEST__INIT;
    Cairn__Native__QueuePartition part = CAIRN__NATIVE__QUEUE_PARTITION__INIT;
    Cairn__Native__QueueAck ack = CAIRN__NATIVE__QUEUE_ACK__INIT;

    ack.offset = lane->erase->held;
    ack.type = 1;
    part.topic_id = id_of(t);
    part.acks = &(Cairn__Native__QueueAck *){&ack};
    part.n_acks = ack.offset >= 0;
    m.group = TEXT("erasers");
    m.member = TEXT("a");
    m.partitions = &(Cairn__Native__QueuePartition *){&part};
    m.n_partitions = 1;
    m.max_records = 1;
    ask(lane, t->leader, CALL_QUEUE_FETCH, &m.base, (struct iovec){0}, on_taken);
}

/* ---- the client -------------------------------------------------------------------------------------------------- */

static void change(struct lane *lane, struct target *t)
{
    struct fleet_erase *e = lane->erase;
    uint64_t dice = client_random(e->net, 100);

    if (e->phase == DELETING) { /* without new records, nothing but the round causes a pass */
        dice = t->topic == JOBS || (t->topic == LEDGER && fleet_choice(e->fleet, "erasure scene", 3) == 0) ? 99 : 0;
    } else if (e->phase == WAITING) {
        dice = 20;
    }
    if (dice < 6 && (t->topic == LEDGER || t->topic == CHARGES)) {
        delete_records(lane, t);
    } else if (dice < 10 && t->topic == TEMPORARY && e->purges < PURGES_MAX) {
        purge(lane, t);
    } else if (dice >= 94 && t->topic <= PROFILES) {
        uint8_t key[ERASURE_KEY_SIZE];
        draw_key(e, t->topic, false, key);
        erase_key(lane, metadata_fsm_topic(fleet_metadata(e->fleet), &t->id), key, sizeof key);
    } else if (dice < 30 && t->topic == JOBS) {
        take(lane, t);
    } else if (dice < 20 && t->topic == PROFILES) {
        commit_offset(lane, t);
    } else if (e->phase < DELETING) {
        produce(lane, t, RECORD_BATCH_PLAIN, NULL);
    }
}

static void search_if_complete(struct fleet_erase *e, const struct metadata_fsm *m)
{
    const struct metadata_erasure *erasure = metadata_fsm_erasure(m);
    struct fleet *c = e->fleet;

    for (unsigned i = 0; erasure->disks.id > e->searched[0] && i < c->n; i++) {
        if (metadata_fsm_node(m, i + 1) != NULL) {
            oracle_erasure_search(c->oracle, erasure, c->nodes[i].machine);
        }
    }
    if (erasure->bucket.id > e->searched[1] && c->backup != NULL) {
        oracle_erasure_search(c->oracle, erasure, NULL);
    }
    e->searched[0] = erasure->disks.id;
    e->searched[1] = erasure->bucket.id;
    e->whole[0] = erasure->disks.partial ? e->whole[0] : erasure->disks.id;
    e->whole[1] = erasure->bucket.partial ? e->whole[1] : erasure->bucket.id;
}

static void block_ledger(const struct fleet_erase *e, const struct target *t)
{
    struct partition *p = NULL;

    for (unsigned i = 0; p == NULL && i < e->fleet->n; i++) {
        p = fleet_partition_on(e->fleet, i, t->group);
    }
    if (p != NULL) {
        p->compaction_error = ERR_IO;
        p->compaction_pause = 4 * COMPACTOR_RETRY_CHECKS;
    }
}

static void tick(void *data)
{
    struct fleet_erase *e = data;
    const struct metadata_fsm *m = fleet_metadata(e->fleet);
    enum topic topic = (enum topic)client_random(e->net, TOPICS);
    bool writes = e->phase == WRITING || (e->phase == WITH_OTHERS && !e->fleet->workload.stop);
    struct lane *lanes = e->lanes;
    struct target t;

    if (m == NULL || metadata_fsm_version(m) < METADATA_OLDEST_VERSION) {
        return;
    }
    const struct metadata_erasure *erasure = metadata_fsm_erasure(m);
    bool is_found = find_target(e, m, topic, &t);
    oracle_erasure_follow(e->fleet->oracle, m);
    search_if_complete(e, m);
    if (e->blocks_ledger && is_found && topic == LEDGER) {
        block_ledger(e, &t);
    }
    if (!lanes[0].busy && writes && metadata_fsm_topic_named(m, topics[topic].name) == NULL) {
        lanes[0].answered = NULL;
        lanes[0].busy = client_create_topic(e->net, topics[topic].name, 1, topics[topic].settings, topics[topic].n,
                                            on_answer, &lanes[0]) == 0;
    } else if (!lanes[0].busy && writes && is_found && e->fleet->params->mixed &&
               client_random(e->net, e->phase == WRITING ? 2 : 8) == 0) {
        erase_other_key(&lanes[0]);
    } else if (!lanes[0].busy && (writes || e->phase != WITH_OTHERS) && is_found) {
        change(&lanes[0], &t);
    }
    if (!lanes[1].busy && writes && metadata_fsm_coordinators(m) == NULL) {
        find_coordinators(&lanes[1]);
    } else if (!lanes[1].busy && writes && is_found && topic == LEDGER) {
        transact(&lanes[1], &t);
    }
    if (!lanes[2].busy && is_found && client_random(e->net, 2) == 0) {
        fetch(&lanes[2], &t);
    }
    /* The next round may be requested while the files of this one are being replaced. */
    bool is_due = writes && erasure->clean_round == erasure->newest.id && client_random(e->net, 100) == 0;
    if (!lanes[3].busy && (is_due || erasure->newest.id < e->wanted_after)) {
        begin_round(&lanes[3], m);
    } else if (!lanes[3].busy && client_random(e->net, 50) == 0) {
        Cairn__Native__EraseRequest status = CAIRN__NATIVE__ERASE_REQUEST__INIT;
        ask(&lanes[3], 0, CALL_ERASE, &status.base, (struct iovec){0}, on_status);
    }
}

static void client_starts(struct env *env, void *data)
{
    struct fleet_erase *e = data;

    e->env = env;
    e->net = client_net_new(env, &e->fleet->workload);
    client_tick_start(&e->tick, env, client_pace_ms(&e->fleet->workload, TICK_MS), tick, e);
}

static void client_ended(struct sim_node *machine, enum sim_end how, void *data)
{
    client_net_abandon(((struct fleet_erase *)data)->net);
}

/* ---- the run ----------------------------------------------------------------------------------------------------- */

bool fleet_erase_keeps_local(const struct fleet *c, const char *topic)
{
    return c->erase != NULL && !c->erase->has_erased && strcmp(topic, topics[JOBS].name) == 0;
}

bool fleet_erase_is_held(const struct fleet *c)
{
    return c->erase != NULL && c->erase->whole[0] < c->erase->wanted_after;
}

static void start(struct fleet *c)
{
    struct fleet_erase *e = calloc(1, sizeof *e);
    assert(e != NULL);
    *e = (struct fleet_erase){
        .fleet = c, .machine = sim_node_new(c->world, "e0"), .held = -1, .producer.producer_id = -1};
    e->has_outage = fleet_choice(c, "erasure scene", 3) == 1;
    e->has_deadline = fleet_choice(c, "erasure deadline", 4) == 2 && !c->params->backup && !c->params->tier;
    for (size_t i = 0; i < sizeof e->lanes / sizeof *e->lanes; i++) {
        e->lanes[i].erase = e;
    }
    c->erase = e;
    oracle_erasure_open(c->oracle);
    sim_node_start(e->machine, &(struct sim_program){client_starts, client_ended, e});
}

/* A node that is down for good holds up every round, and so do a partition without a majority and clocks that differ.
 */
static bool can_complete(const struct fleet *c)
{
    for (unsigned i = 0; i < c->n; i++) {
        if (!c->nodes[i].removed && (c->nodes[i].wiped || c->nodes[i].refused || c->nodes[i].dead)) {
            return false;
        }
        struct shards *shards = fleet_node_shards(&c->nodes[i]);
        if (shards != NULL && sim_world_now(c->world) > c->nodes[i].begun_ns + WORK_NS &&
            !shard_knows_time(shards_at(shards, 0))) {
            return false;
        }
    }
    return !c->workload.clocks_lie && (c->config.liar == 0 || c->workload.replication >= 3);
}

static void delete_and_await_round(struct fleet *c, struct fleet_erase *e)
{
    /* Retention can stop in the middle of a segment, which then holds up the bucket. */
    const uint64_t *searched = &(e->blocks_ledger ? e->searched : e->whole)[c->params->backup && !c->params->tier];

    e->phase = DELETING;
    sim_world_run_for(c->world, SIM_S / 2);
    e->phase = WAITING;
    e->wanted_after = oracle_committed(c->oracle, METADATA_GROUP) + 1;
    for (uint64_t end_ns = sim_world_now(c->world) + LIMIT_NS; *searched < e->wanted_after && can_complete(c);) {
        if (sim_world_now(c->world) > end_ns) {
            e->wanted_after = 0; /* the client does not read the status while it asks for a round */
            e->hold[0] = '\0';
            sim_world_run_for(c->world, STATUS_NS);
            oracle_violation(c->oracle, "erasure: no round completes after the healing: %s", e->hold);
        }
        sim_world_run_for(c->world, 100 * SIM_MS);
    }
    oracle_counts(c->oracle)->erasure_skipped += *searched < e->wanted_after;
}

static void ignore_poll(struct shard_op *op)
{
}

/* Control deletes such replicas so quickly that no round meets one. So the hub's shard is told that it should have
 * none. */
static void check_unwanted_replicas_hold(struct env *env, void *data)
{
    struct fleet *c = data;
    struct shard *shard = shards_at(cluster_shards(node_cluster(c->nodes[0].node)), 0);
    struct erase_poll poll = {.op.done = ignore_poll,
                              .rounds = {.newest = c->erase->searched[0] + 1, .group_end = UINT64_MAX}};

    shard_run_own(shard, &poll.op, erase_poll_run);
    if (partition_next(shard, NULL) != NULL) {
        ORACLE_CHECK_RARE("random runs and runs with a bucket leave it out", c->oracle,
                          poll.holds[0].reason == ERASE_UNWANTED,
                          "erasure: a replica that should be deleted does not hold up the round");
    }
}

/* Two more rounds must complete. */
static void verify(struct fleet *c)
{
    struct fleet_erase *e = c->erase;
    bool is_random_run = c->swarm != NULL && !c->params->mixed;

    if (c->backup != NULL) {
        c->backup->healed = true;
        c->backup->fault_ns = 0;
    }
    e->phase = WRITING;
    e->blocks_ledger = fleet_choice(c, "erasure scene", 3) == 2 && !c->params->mixed && !c->params->tier;
    sim_world_run_for(c->world, WORK_NS);
    if (e->has_outage && !is_random_run) {
        struct fleet_node *away = &c->nodes[fleet_choice(c, "absent node", c->n)];
        sim_node_kill(away->machine, SIM_END_POWER);
        sim_world_run_for(c->world, 3 * WORK_NS);
        fleet_node_start(away);
    }
    delete_and_await_round(c, e);
    e->blocks_ledger = false;
    delete_and_await_round(c, e);
    sim_world_run_for(c->world, c->params->tier ? WORK_NS : SIM_S / 2); /* for the last reads */
    sim_node_kill(e->machine, SIM_END_KILL);
    if (!is_random_run && c->backup == NULL && c->nodes[0].node != NULL) {
        (void)sim_node_call(c->nodes[0].machine, check_unwanted_replicas_hold, c);
    }
}

static void close_erase(struct fleet *c)
{
    oracle_erasure_close(c->oracle);
    free(c->erase);
    c->erase = NULL;
}

static bool has_keys_to_erase(const struct fleet *c, const struct metadata_partition *part)
{
    unsigned leader = fleet_leader_of(c, part->group);
    const struct partition *p = leader == 0 ? NULL : fleet_partition_on(c, leader - 1, part->group);

    return p != NULL && partition_fsm_erasure(p->fsm)->n_requests > 0;
}

const struct fleet_feature feature_erase = {
    .start = start, .verify = verify, .free = close_erase, .acts_on = has_keys_to_erase};
