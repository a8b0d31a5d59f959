#include "tests/sim/fleet/fleet_full_client.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>

#include "node/cluster/cluster.h"
#include "node/shard/partition/partition_internal.h"
#include "proto/base/node_rank.h"
#include "proto/native/queue.pb-c.h"
#include "proto/record/record_builder.h"
#include "raft/wal/wal.h"

#define ONCE_BATCH_RECORDS 200 /* without values, so that the index is larger than the log */
#define TICK_MS 10
#define MOVE_PATIENCE_NS (15 * SIM_S)

bool full_is_steady(const struct full *f)
{
    return f->fleet->params->mixed && (f->kind == DELETED || f->kind == QUEUE);
}

const struct metadata_topic *full_topic(const struct full *f)
{
    for (unsigned i = 0; i < f->fleet->n; i++) {
        const struct metadata_fsm *m = fleet_node_metadata(&f->fleet->nodes[(f->small + i) % f->fleet->n]);
        if (m != NULL) {
            return metadata_fsm_topic_named(m, FLEET_FULL_TOPIC);
        }
    }
    return NULL;
}

unsigned full_leader(const struct full *f, unsigned number)
{
    const struct metadata_topic *t = full_topic(f);

    return t == NULL ? 0 : fleet_leader_of(f->fleet, t->partitions[number].group);
}

static void on_created(void *data, int status, const struct frame *frame)
{
    ((struct full *)data)->asking = false;
}

static void create_topic(struct full *f)
{
    static const char *const settings[KINDS][3][2] = {
        [DELETED] = {{"retention.ms", "-1"}},
        [COMPACTED] = {{"cleanup.policy", "compact"},
                       {"min.compaction.lag.ms", "3600000"},
                       {"delete.retention.ms", "1000"}},
        [TIERED] = {{"remote.storage.enable", "true"}, {"segment.bytes", "200000"}, {"segment.ms", "1000"}},
        [ONCE] = {{"once.by", "key"}},
        [QUEUE] = {{"retention.ms", "-1"}},
    };
    size_t n = f->kind == COMPACTED || f->kind == TIERED ? 3 : 1;

    f->asking = client_create_topic(f->net, FLEET_FULL_TOPIC, f->partitions, settings[f->kind], n, on_created, f) == 0;
}

static void on_altered(void *data, int status, const struct frame *frame)
{
    struct full *f = data;

    f->asking = false;
    if (status == 0 && frame->header.status == 0) {
        f->setting[0][0] = '\0';
    }
}

static void alter(struct full *f)
{
    const char *const settings[1][2] = {{f->setting[0], f->setting[1]}};

    f->asking = client_alter_topic(f->net, FLEET_FULL_TOPIC, settings, 1, on_altered, f) == 0;
}

static void on_produced(void *data, int status, const struct frame *frame)
{
    struct lane *lane = data;

    lane->busy = false;
    if (status != 0 || frame->header.status != 0) {
        return;
    }
    Cairn__Native__ProduceResponse *m =
        cairn__native__produce_response__unpack(NULL, frame->header.message_length, frame->message);
    assert(m != NULL && m->n_partitions == 1);
    lane->refused = m->partitions[0]->error == ERR_NO_SPACE;
    if (m->partitions[0]->error == 0) {
        lane->acked_ns = lane->sent_ns;
        lane->bytes += lane->batch_bytes;
    }
    cairn__native__produce_response__free_unpacked(m, NULL);
}

/* Compaction needs keys that repeat. once.by needs new ones, and so does a topic that is to stay large when some are
 * erased. */
static size_t build_batch(struct full *f, uint8_t **bytes)
{
    uint8_t value[VALUE_BYTES] = {0};
    struct sim_rng rng;
    struct record_builder b;
    size_t size = 0;
    int rv = 0;

    record_builder_init(&b, f->batch, sizeof f->batch);
    for (unsigned i = 0; i < (f->kind == ONCE ? ONCE_BATCH_RECORDS : BATCH_RECORDS) && rv == 0; i++) {
        uint32_t key = f->next_key++;
        uint16_t short_key = (uint16_t)client_random(f->net, f->keys);
        int32_t value_size = f->kind == ONCE ? 0 : VALUE_BYTES;
        sim_rng_init(&rng, key);
        sim_rng_fill(&rng, value,
                     f->shrinks && oracle_values_shrink(f->fleet->oracle, key) ? value_size / 3 : value_size);
        rv = f->kind == ONCE || full_is_steady(f)
                 ? record_builder_append(&b, &key, sizeof key, value, value_size, NULL, 0, env_wall_ms(f->env))
                 : record_builder_append(&b, &short_key, sizeof short_key, value, value_size, NULL, 0,
                                         env_wall_ms(f->env));
    }
    if (rv == 0 && f->kind == COMPACTED) {
        uint16_t deleted_key = (uint16_t)client_random(f->net, f->keys);
        rv = record_builder_append(&b, &deleted_key, sizeof deleted_key, NULL, -1, NULL, 0, env_wall_ms(f->env));
    }
    assert(rv == 0);
    rv = record_builder_finish(&b, &RECORD_BATCH_PLAIN, NULL, bytes, &size);
    assert(rv == 0);
    return size;
}

static void produce(struct lane *lane, unsigned number, unsigned leader, struct uuid id)
{
    Cairn__Native__ProduceRequest m = CAIRN__NATIVE__PRODUCE_REQUEST__INIT;
    Cairn__Native__ProducePartition part = CAIRN__NATIVE__PRODUCE_PARTITION__INIT;
    struct full *f = lane->full;
    uint8_t *bytes;
    size_t size = build_batch(f, &bytes);

    part.topic_id = (ProtobufCBinaryData){sizeof id.bytes, id.bytes};
    part.partition = number;
    part.size = (uint32_t)size;
    m.partitions = &(Cairn__Native__ProducePartition *){&part};
    m.n_partitions = 1;
    m.timeout_ms = REQUEST_MS;
    lane->batch_bytes = (int64_t)size;
    lane->sent_ns = sim_world_now(f->fleet->world);
    lane->busy =
        client_request(f->net, leader, CALL_PRODUCE, &m.base, bytes, size, 2 * REQUEST_MS, on_produced, lane) == 0;
}

static void on_taken(void *data, int status, const struct frame *frame)
{
    struct lane *lane = data;
    struct record_batch_header h;

    lane->busy = false;
    lane->held = -1;
    if (status != 0 || frame->header.status != 0) {
        return;
    }
    Cairn__Native__QueueFetchResponse *m =
        cairn__native__queue_fetch_response__unpack(NULL, frame->header.message_length, frame->message);
    assert(m != NULL);
    const ProtobufCBinaryData *records = m->n_partitions == 1 ? &m->partitions[0]->records : NULL;
    struct record_iter it;
    struct record record;
    if (records != NULL && record_batch_peek(records->data, records->len, &h) == 0 &&
        record_iter_init(&it, records->data, records->len, NULL) == 0 && record_iter_next(&it, &record)) {
        lane->held = record.offset;
        oracle_counts(lane->full->fleet->oracle)->queue_attempts++;
    }
    cairn__native__queue_fetch_response__free_unpacked(m, NULL);
}

/* The member is slower than the producer, so retention deletes records that it has not finished. */
static void take(struct lane *lane, unsigned number, unsigned leader, struct uuid id)
{
    Cairn__Native__QueueFetchRequest m = CAIRN__NATIVE__QUEUE_FETCH_REQUEST__INIT;
    Cairn__Native__QueuePartition part = CAIRN__NATIVE__QUEUE_PARTITION__INIT;
    Cairn__Native__QueueAck ack = CAIRN__NATIVE__QUEUE_ACK__INIT;

    ack.offset = lane->held;
    ack.type = 1;
    part.topic_id = (ProtobufCBinaryData){sizeof id.bytes, id.bytes};
    part.partition = number;
    part.acks = &(Cairn__Native__QueueAck *){&ack};
    part.n_acks = lane->held >= 0;
    m.group = (char[]){"workers"};
    m.member = (char[]){"a"};
    m.partitions = &(Cairn__Native__QueuePartition *){&part};
    m.n_partitions = 1;
    m.max_records = 1;
    lane->busy = client_request(lane->full->net, leader, CALL_QUEUE_FETCH, &m.base, NULL, 0, 2 * REQUEST_MS, on_taken,
                                lane) == 0;
}

/* Whether a copy of @part would take the files of a node that still awaits it above ROOM_FIT_PERCENT. */
static bool move_lacks_room(const struct full *f, const struct metadata_partition *part)
{
    unsigned leader = full_leader(f, part->partition);
    const struct partition *source = leader == 0 ? NULL : fleet_partition_on(f->fleet, leader - 1, part->group);

    for (unsigned i = 0; i < f->fleet->n && part->moves && source != NULL; i++) {
        const struct partition *p = fleet_partition_on(f->fleet, i, part->group);
        struct wal_space space;
        if (p == NULL || partition_fsm_bytes(p->fsm) > 0) {
            continue;
        }
        wal_space(shard_wal(p->replica.shard), &space);
        if (space.used_bytes + (uint64_t)partition_fsm_bytes(source->fsm) >
            space.limit_bytes / 100 * ROOM_FIT_PERCENT) {
            return true;
        }
    }
    return false;
}

/* Headers and padding can take a quarter of these small files. A move then waits until the operator frees space. */
static void free_space_for_moves(struct full *f, const struct metadata_topic *t)
{
    const struct workload *w = &f->fleet->workload;

    if (!full_is_steady(f) || w->operating || sim_world_now(f->fleet->world) < w->healed_ns + MOVE_PATIENCE_NS) {
        return;
    }
    for (unsigned i = 0; i < f->partitions; i++) {
        if (move_lacks_room(f, &t->partitions[i])) {
            snprintf(f->setting[0], sizeof f->setting[0], "retention.bytes");
            snprintf(f->setting[1], sizeof f->setting[1], "%" PRId64, f->room_bytes / 2 / f->partitions);
        }
    }
}

static void tick(void *data)
{
    struct full *f = data;
    const struct metadata_topic *t = full_topic(f);

    if (!f->asking && t == NULL) {
        create_topic(f);
    } else if (!f->asking && f->setting[0][0] != '\0') {
        alter(f);
    } else if (!f->asking) {
        free_space_for_moves(f, t);
    }
    for (unsigned i = 0; t != NULL && i < f->partitions; i++) {
        struct lane *lane = &f->lanes[i];
        unsigned leader = full_leader(f, i);
        if (!lane->busy && leader != 0 && lane->bytes < f->lane_bytes) {
            (f->kind == QUEUE && client_random(f->net, 2) == 0 ? take : produce)(lane, i, leader, t->id);
        }
    }
}

static void client_starts(struct env *env, void *data)
{
    struct full *f = data;

    f->env = env;
    f->net = client_net_new(env, &f->fleet->workload);
    for (unsigned i = 0; i < f->partitions; i++) {
        f->lanes[i] = (struct lane){.full = f, .held = -1};
    }
    client_tick_start(&f->tick, env, TICK_MS, tick, f);
}

static void client_ended(struct sim_node *machine, enum sim_end how, void *data)
{
    client_net_abandon(((struct full *)data)->net);
}

void full_client_start(struct full *f)
{
    sim_node_start(f->machine, &(struct sim_program){client_starts, client_ended, f});
}
