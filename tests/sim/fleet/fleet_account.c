/* cairn-sim --account: a random sequence of everyday operations on a consumer group with retries, and on a share group
 * without dead letters, while leaders fail. After each one, the group's account must fit its ledger (account_oracle.h).
 */
#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "node/fsm/cluster_features.h"
#include "node/shard/queue/queue_op.h"
#include "proto/native/operate.pb-c.h"
#include "proto/record/record_builder.h"
#include "proto/record/record_iter.h"
#include "tests/sim/fleet/fleet_bank.h"
#include "tests/sim/fleet/fleet_caller.h"
#include "tests/sim/fleet/fleet_swarm.h"
#include "tests/sim/oracle/account_oracle.h"
#include "tests/sim/oracle/oracle_check.h"
#include "tests/sim/oracle/oracle_erasure.h"

#define STEPS 120
#define MIXED_STEPS 50
#define BATCH 4
#define CHORE_KEYS 39 /* each is one byte */
#define HEADERS_MAX 16
#define CALM_NS (5 * SIM_S) /* after a fault, no deposed leader answers any more */
#define LIMIT_NS (60 * SIM_S)
#define UNBOUNDED 1000000
#define TEXT(s) ((char *)(uintptr_t)(s))

enum topic { BILLS, RETRY, FAILED, DEAD, OTHER_DEAD, CHORES, TOPICS };
static const char *const names[TOPICS] = {"bills", "c.retry", "c.failed", "dlq.c", "dlq.other", "chores"};

static struct script {
    struct fleet *fleet;
    struct caller *caller;
    struct account_ledger consumer, share; /* of the groups "c" and "h" */
    struct partition_state {
        struct uuid id;
        uint64_t group;
        int64_t start, end; /* as far as the script has changed or seen them */
        int64_t position;   /* of "c" */
        bool committed;
        int32_t sequence;
    } topics[TOPICS];
    bool others_delete; /* the feature "erase" deletes records at any time, so one may be both paid and lost */
    uint32_t serial;    /* makes origins unique */
    char last_key;
    int64_t released; /* the offset of a chore that has failed, and can be superseded; -1: none */
    char released_key;
    int64_t superseded_end; /* compaction may have removed the chores before it */
    int64_t erased;         /* chores, by others */
} s;

static uint64_t draw(uint64_t low, uint64_t high)
{
    return fleet_draw(s.fleet, low, high);
}

static ProtobufCBinaryData id_of(enum topic t)
{
    return (ProtobufCBinaryData){sizeof s.topics[t].id.bytes, s.topics[t].id.bytes};
}

static const void *ask(uint64_t group, const void *message, int expected_error)
{
    return caller_ask(s.caller,
                      &(struct caller_request){.group = group, .message = message, .expected_error = expected_error});
}

static uint64_t coordinator_of(const struct account_ledger *l)
{
    return fleet_coordinator(fleet_await_metadata(s.fleet), l->group);
}

/* ---- the account ------------------------------------------------------------------------------------------------- */

static const Cairn__Native__GroupLag *ask_lag(const struct account_ledger *l, bool acknowledge)
{
    Cairn__Native__GroupLagRequest m = CAIRN__NATIVE__GROUP_LAG_REQUEST__INIT;

    m.groups = &(char *){TEXT(l->group)};
    m.n_groups = 1;
    m.acknowledge = acknowledge;
    return ((const Cairn__Native__GroupLagResponse *)ask(coordinator_of(l), &m, ERR_GROUP_NOT_FOUND))->groups[0];
}

static void note_erased_chores(void)
{
    int64_t erased = 0;

    for (int64_t at = oracle_first_offset(s.fleet->oracle); at < s.topics[CHORES].end; at++) {
        erased += oracle_is_erased(s.fleet->oracle, s.topics[CHORES].group, at);
    }
    ledger_change(&s.share, s.erased - erased, 0);
    s.erased = erased;
}

/* A queue counts a failed record that was erased until a member's fetch finds it missing. Nothing waits then. */
static bool has_only_erased_chores(const struct account_ledger *l, const Cairn__Native__GroupLag *lag)
{
    if (l != &s.share || lag->n_partitions != 1) {
        return false;
    }
    int64_t at = lag->partitions[0]->offset;

    while (at < s.topics[CHORES].end && oracle_is_erased(s.fleet->oracle, s.topics[CHORES].group, at)) {
        at++;
    }
    return at == s.topics[CHORES].end && at > lag->partitions[0]->offset;
}

/* With @must_warn, it also waits for a warning about any record that is left. */
static void await_fit(struct account_ledger *l, bool must_warn)
{
    struct fleet *c = s.fleet;
    uint64_t end_ns = sim_world_now(c->world) + LIMIT_NS;
    char why[ERRMSG_SIZE];

    for (;;) {
        const Cairn__Native__GroupLag *lag = ask_lag(l, false);

        note_erased_chores();
        bool fits = ledger_fits(c->oracle, l, lag, !s.caller->may_be_stale, why);
        bool is_finished = l->last.unread_records + l->last.retrying_records == 0 || has_only_erased_chores(l, lag);
        if (fits && (!must_warn || is_finished || lag->n_alarms > 0)) {
            return;
        }
        ORACLE_CHECK(c->oracle, sim_world_now(c->world) <= end_ns, "account: %s%s", why,
                     fits ? ", and no warning" : "");
        sim_world_run_for(c->world, 100 * SIM_MS);
    }
}

/* A failed attempt may have cleared what has been lost or dropped since the last look. */
static void acknowledge(struct account_ledger *l)
{
    int64_t known = l->last.dropped_records + l->last.lost_records;
    int64_t cleared = ask_lag(l, true)->acknowledged_records;
    int64_t endangered = l == &s.share ? l->last.retrying_records + 1 : l->last.dead_letters + l->last.retrying_records;

    if (s.caller->in_doubt) {
        ledger_change(l, -known - endangered - (s.others_delete ? l->last.unread_records : 0), -known);
    } else {
        ledger_change(l, -cleared, -cleared);
    }
}

/* ---- records ----------------------------------------------------------------------------------------------------- */

static void write_batch(enum topic t, struct record_builder *b)
{
    Cairn__Native__ProduceRequest m = CAIRN__NATIVE__PRODUCE_REQUEST__INIT;
    Cairn__Native__ProducePartition p = CAIRN__NATIVE__PRODUCE_PARTITION__INIT;
    const struct record_batch_stamp stamp = {.producer_id = 1, .base_sequence = s.topics[t].sequence};
    struct caller_request request = {.group = s.topics[t].group, .message = &m};
    uint8_t *bytes;

    s.topics[t].sequence += b->count;
    s.topics[t].end += b->count;
    int rv = record_builder_finish(b, &stamp, NULL, &bytes, &request.payload_size);
    assert(rv == 0);
    request.payload = bytes;
    p.topic_id = id_of(t);
    p.size = (uint32_t)request.payload_size;
    m.partitions = &(Cairn__Native__ProducePartition *){&p};
    m.n_partitions = 1;
    (void)caller_ask(s.caller, &request);
}

/* @key 0: none. */
static void append(struct record_builder *b, char key, const struct record_header *headers, int32_t n_headers)
{
    s.serial++;
    int rv = record_builder_append(b, key != 0 ? &key : NULL, key != 0 ? 1 : -1, &s.serial, sizeof s.serial, headers,
                                   n_headers, RECORD_TIMESTAMP_NONE);
    assert(rv == 0);
}

/* Only a chore that has failed is superseded, and only once: one that the group has not reached would count as
 * finished. */
static void produce(struct account_ledger *l)
{
    struct record_builder b;
    uint8_t memory[256];

    record_builder_init(&b, memory, sizeof memory);
    if (l == &s.share && s.released >= s.superseded_end) {
        append(&b, s.released_key, NULL, 0);
        s.superseded_end = s.released + 1;
        s.released = -1;
    }
    for (uint64_t n = draw(1, BATCH); n > 0 && (l == &s.consumer || s.last_key < CHORE_KEYS); n--) {
        s.last_key += l == &s.share;
        append(&b, l == &s.share ? s.last_key : 0, NULL, 0);
    }
    if (b.count > 0) {
        ledger_change(l, b.count, b.count);
        write_batch(l == &s.share ? CHORES : BILLS, &b);
    }
}

static void delete_records(struct account_ledger *l)
{
    Cairn__Native__DeleteRecordsRequest m = CAIRN__NATIVE__DELETE_RECORDS_REQUEST__INIT;
    Cairn__Native__DeleteRecordsPartition p = CAIRN__NATIVE__DELETE_RECORDS_PARTITION__INIT;
    enum topic t = l == &s.share ? CHORES : (enum topic)draw(BILLS, OTHER_DEAD);
    struct partition_state *at = &s.topics[t];

    p.topic_id = id_of(t);
    p.offset = t == BILLS || t == CHORES ? at->start + (int64_t)draw(0, (uint64_t)(at->end - at->start)) : -1;
    m.partitions = &(Cairn__Native__DeleteRecordsPartition *){&p};
    m.n_partitions = 1;
    oracle_delete_requested(s.fleet->oracle, at->group, p.offset);
    const Cairn__Native__DeleteRecordsResponse *r = ask(at->group, &m, ERR_INVALID_CONFIG);
    at->start = MAX(at->start, r->partitions[0]->log_start);
    if (t >= FAILED && t <= OTHER_DEAD) { /* a new leader counts a record in transit as lost, although it has arrived */
        ledger_change(l, 0, l->last.retrying_records > 0 ? BATCH : 0);
    }
}

static void commit(struct account_ledger *l, enum topic t, int64_t offset)
{
    Cairn__Native__CommitOffsetsRequest m = CAIRN__NATIVE__COMMIT_OFFSETS_REQUEST__INIT;
    Cairn__Native__CommitOffset p = CAIRN__NATIVE__COMMIT_OFFSET__INIT;

    p.topic_id = id_of(t);
    p.offset = offset;
    m.group = TEXT(l->group);
    m.generation = -1;
    m.share = l == &s.share;
    m.offsets = &(Cairn__Native__CommitOffset *){&p};
    m.n_offsets = 1;
    (void)ask(coordinator_of(l), &m, 0);
    s.topics[t].position = offset;
    s.topics[t].committed = true;
}

/* ---- the consumer group ------------------------------------------------------------------------------------------ */

static struct record_header header(const char *name, const char *value)
{
    return (struct record_header){(const uint8_t *)name, (const uint8_t *)value, (int32_t)strlen(name),
                                  (int32_t)strlen(value)};
}

/* A bill that fails again after a rewind gets a new origin, so that no redrive merges the two. */
static void report_failure(struct record_builder *b, enum topic t, struct record record)
{
    struct record_header headers[HEADERS_MAX];
    char place[64];
    int32_t n = 0;

    while (n < HEADERS_MAX - 2 && record_header_next(&record, &headers[n])) {
        n++;
    }
    (void)snprintf(place, sizeof place, "%s/0/%" PRId64, names[t], t == RETRY ? record.offset : s.serial);
    headers[n++] = header("failed_at", place);
    if (draw(0, 2) == 0) {
        headers[n++] = header("failure_final", "true");
    }
    append(b, 0, headers, n);
}

static void consume(struct account_ledger *l)
{
    Cairn__Native__FetchRequest m = CAIRN__NATIVE__FETCH_REQUEST__INIT;
    Cairn__Native__FetchPartition p = CAIRN__NATIVE__FETCH_PARTITION__INIT;
    enum topic t = draw(0, 3) == 0 ? RETRY : BILLS;
    struct record_builder reports;
    struct record_iter it;
    struct record record;
    uint8_t memory[4096];
    int64_t read = 0;

    p.topic_id = id_of(t);
    p.offset = MAX(s.topics[t].position, s.topics[t].start);
    m.partitions = &(Cairn__Native__FetchPartition *){&p};
    m.n_partitions = 1;
    const Cairn__Native__FetchResponse *r = ask(s.topics[t].group, &m, ERR_OFFSET_OUT_OF_RANGE);
    s.topics[t].start = MAX(s.topics[t].start, r->partitions[0]->log_start_offset);
    if (record_iter_init(&it, s.caller->payload, s.caller->payload_size, NULL) != 0) {
        return;
    }
    record_builder_init(&reports, memory, sizeof memory);
    while (read < BATCH && record_iter_next(&it, &record)) {
        read += record.offset >= p.offset;
        if (record.offset >= p.offset && draw(0, 3) != 0) {
            report_failure(&reports, t, record);
        }
    }
    ledger_change(l, reports.count - read, reports.count - read);
    if (reports.count > 0) {
        write_batch(FAILED, &reports);
    }
    commit(l, t, p.offset + read);
}

static void reset_consumer(struct account_ledger *l)
{
    const struct partition_state *t = &s.topics[BILLS];
    int64_t to = t->start + (int64_t)draw(0, (uint64_t)(t->end - t->start));
    int64_t added = MAX(t->position, t->start) - to;

    ledger_change(l, s.others_delete ? MIN(added, 0) : added, added);
    commit(l, BILLS, to);
}

static void redrive_or_discard(struct account_ledger *l)
{
    Cairn__Native__DeadLettersRequest m = CAIRN__NATIVE__DEAD_LETTERS_REQUEST__INIT;
    enum topic t = (enum topic)draw(DEAD, OTHER_DEAD);

    m.group = TEXT(l->group);
    m.dead_topic = TEXT(names[t]);
    m.action = draw(0, 2) == 0 ? LETTERS_DISCARD : LETTERS_REDRIVE;
    m.max_letters = 2;
    const Cairn__Native__DeadLettersResponse *r =
        caller_try(s.caller, &(struct caller_request){.group = s.topics[t].group, .message = &m});
    if (m.action == LETTERS_DISCARD) {
        ledger_change(l, r != NULL ? -(int64_t)r->n_letters : -2, r != NULL ? -(int64_t)r->n_letters : 0);
    } else if (t == OTHER_DEAD) { /* retention may strike in transit; see delete_records() */
        ledger_change(l, 0, r != NULL ? (int64_t)r->n_letters : 2);
    }
}

static void change_dead_topic(struct account_ledger *l)
{
    caller_set_group_config(s.caller, l->group, "errors.deadletterqueue.topic.name", names[draw(DEAD, OTHER_DEAD)]);
}

/* Its unread bills and their losses go with it, but its retries and dead letters stay. Then it begins where it was. */
static void delete_group(struct account_ledger *l)
{
    Cairn__Native__DeleteGroupsRequest m = CAIRN__NATIVE__DELETE_GROUPS_REQUEST__INIT;
    int64_t position = MAX(s.topics[BILLS].position, s.topics[BILLS].start);
    int64_t unread = s.topics[BILLS].end - position;
    uint64_t fault_ns = s.caller->fault_ns;

    acknowledge(l);
    await_fit(l, false);
    m.groups = &(char *){TEXT(l->group)};
    m.n_groups = 1;
    (void)ask(coordinator_of(l), &m, ERR_GROUP_NOT_FOUND);
    bool was_repeated = s.caller->in_doubt;
    /* After a fault, the retry topic may not have learnt which retries are finished. */
    int64_t doubt = s.caller->fault_ns != fault_ns || s.fleet->params->mixed ? UNBOUNDED : 0;
    ledger_change(l, -unread - (s.others_delete ? l->last.retrying_records + l->last.lost_records : 0), doubt - unread);
    await_fit(l, false);
    if (was_repeated) { /* a node that had stalled may still work on the first request, and delete the new commits */
        sim_world_run_for(s.fleet->world, SIM_S);
    }
    if (s.topics[RETRY].committed) {
        commit(l, RETRY, MAX(s.topics[RETRY].position, s.topics[RETRY].start));
    }
    commit(l, BILLS, position);
    ledger_change(l, unread, unread - doubt);
}

/* ---- the share group --------------------------------------------------------------------------------------------- */

static void work(struct account_ledger *l)
{
    Cairn__Native__QueueFetchRequest m = CAIRN__NATIVE__QUEUE_FETCH_REQUEST__INIT;
    Cairn__Native__QueuePartition p = CAIRN__NATIVE__QUEUE_PARTITION__INIT;
    Cairn__Native__QueueAck ack = CAIRN__NATIVE__QUEUE_ACK__INIT;
    const struct caller_request request = {.group = s.topics[CHORES].group, .message = &m};
    struct record_iter it;
    struct record record;

    p.topic_id = id_of(CHORES);
    m.group = TEXT(l->group);
    m.member = TEXT("m");
    m.partitions = &(Cairn__Native__QueuePartition *){&p};
    m.n_partitions = 1;
    m.max_records = 1;
    const Cairn__Native__QueueFetchResponse *r = caller_try(s.caller, &request);
    if (r == NULL || r->n_partitions == 0 ||
        record_iter_init(&it, r->partitions[0]->records.data, r->partitions[0]->records.len, NULL) != 0 ||
        !record_iter_next(&it, &record)) {
        return;
    }
    ack.offset = record.offset;
    ack.type = draw(0, 1) == 0 ? ACK_RELEASE : (uint32_t)draw(ACK_ACCEPT, ACK_REJECT);
    l->rejections += ack.type == ACK_REJECT;
    if (ack.type == ACK_RELEASE) {
        s.released = record.offset;
        s.released_key = (char)record.key[0];
    }
    p.acks = &(Cairn__Native__QueueAck *){&ack};
    p.n_acks = 1;
    m.max_records = 0;
    r = caller_try(s.caller, &request);
    if (ack.type == ACK_ACCEPT) {
        ledger_change(l, -1, r != NULL && r->partitions[0]->ack_error == 0 ? -1 : 0);
    }
}

/* The unfinished records are skipped, unless they are lost or dropped just before. The counts stay. The last look may
 * have shown records as unread that were deleted already. */
static void reset_share(struct account_ledger *l)
{
    const struct partition_state *t = &s.topics[CHORES];
    int64_t from = MAX(t->start, s.superseded_end);
    int64_t to = from + (int64_t)draw(0, (uint64_t)(t->end - from));
    int64_t counted = l->last.dropped_records + l->last.lost_records;
    int64_t deleted = MAX(0, l->last.unread_records - (t->end - t->start));

    l->least = counted + (s.others_delete ? 0 : t->end - to);
    l->most = counted + deleted + t->end - to + l->last.retrying_records + (s.others_delete ? UNBOUNDED : 1);
    s.released = -1;
    commit(l, CHORES, to);
}

/* ---- the run ----------------------------------------------------------------------------------------------------- */

/* Each has a retention of its own, so that a mix leaves it alone. */
static void create_topic(enum topic t)
{
    const char *const settings[][2] = {
        {"retention.bytes", t == OTHER_DEAD ? "600" : "1000000000"},
        {"segment.bytes", "300"},
        {"errors.deadletterqueue.group.enable", t == BILLS || t == CHORES ? "false" : "true"},
        {"cleanup.policy", fleet_choice(s.fleet, "cleanup policy", 2) == 0 ? "compact" : "compact,delete"},
        {"segment.ms", "100"},
        {"min.cleanable.dirty.ratio", "0"}};
    int64_t first = oracle_first_offset(s.fleet->oracle);

    static const char *const expiring[][2] = {{"retention.bytes", "600"},
                                              {"segment.bytes", "300"},
                                              {"errors.deadletterqueue.group.enable", "true"},
                                              {"retention.hold.unfinished", "false"}};
    if (t == OTHER_DEAD && metadata_fsm_version(fleet_await_metadata(s.fleet)) >= SAFE_DEFAULTS_VERSION) {
        caller_create_topic(s.caller, names[t], expiring, sizeof expiring / sizeof *expiring);
    } else {
        caller_create_topic(s.caller, names[t], settings, t == CHORES ? sizeof settings / sizeof *settings : 3);
    }
    const struct metadata_topic *topic = fleet_await_topic(s.fleet, names[t]);
    s.topics[t] = (struct partition_state){
        .id = topic->id, .group = topic->partitions[0].group, .start = first, .end = first, .position = first};
}

static void create_share_group(void)
{
    Cairn__Native__ConsumerHeartbeatRequest m = CAIRN__NATIVE__CONSUMER_HEARTBEAT_REQUEST__INIT;

    m.group = TEXT(s.share.group);
    m.member = TEXT("m");
    m.topics = &(char *){TEXT(names[CHORES])};
    m.n_topics = 1;
    m.rebalance_timeout_ms = 1000;
    m.share = true;
    (void)ask(coordinator_of(&s.share), &m, 0);
    m.epoch = -1;
    (void)ask(coordinator_of(&s.share), &m, ERR_UNKNOWN_MEMBER);
}

static void start(struct fleet *c)
{
    static const char *const configs[][3] = {
        {"c", "retries.enable", "true"},     {"c", "share.delivery.count.limit", "2"},
        {"c", "retry.backoff.ms", "40"},     {"c", "lag.objective.seconds", "2"},
        {"h", "retry.backoff.ms", "400"},    {"h", "share.delivery.count.limit", "2"},
        {"h", "lag.objective.seconds", "2"}, {"h", "share.record.lock.duration.ms", "500"}};
    int64_t most = c->params->erase ? UNBOUNDED : 0;

    s = (struct script){.fleet = c,
                        .caller = caller_start(c, "account"),
                        .consumer = {.group = "c", .most = most},
                        .share = {.group = "h", .most = most},
                        .others_delete = c->params->erase,
                        .released = -1};
    for (enum topic t = 0; t < TOPICS; t++) {
        create_topic(t);
    }
    for (size_t i = 0; i < sizeof configs / sizeof *configs; i++) {
        caller_set_group_config(s.caller, configs[i][0], configs[i][1], configs[i][2]);
    }
    (void)caller_find_coordinator(s.caller, s.consumer.group);
    commit(&s.consumer, BILLS, s.topics[BILLS].start);
    create_share_group();
    commit(&s.share, CHORES, s.topics[CHORES].start);
    await_fit(&s.consumer, false);
}

static void fail_coordinator(struct account_ledger *l)
{
    Cairn__Native__GroupLagRequest m = CAIRN__NATIVE__GROUP_LAG_REQUEST__INIT;

    m.groups = &(char *){TEXT(s.share.group)};
    m.n_groups = 1;
    s.caller->fault_percent = 100;
    (void)caller_try(s.caller, &(struct caller_request){.group = coordinator_of(l), .message = &m});
    s.caller->fault_percent = 0;
    fleet_end_faults(s.fleet);
    sim_world_run_for(s.fleet->world, CALM_NS);
}

/* The records in the topic are lost, although no evaluation has seen the last ones, and the coordinator changes. */
static void delete_topic(struct account_ledger *l)
{
    Cairn__Native__DeleteTopicRequest m = CAIRN__NATIVE__DELETE_TOPIC_REQUEST__INIT;
    Cairn__Native__DeletedTopicsRequest next = CAIRN__NATIVE__DELETED_TOPICS_REQUEST__INIT;
    enum topic t = (enum topic)draw(RETRY, OTHER_DEAD);

    oracle_trace(s.fleet->oracle, "account: %s will be deleted", names[t]);
    sim_world_run_for(s.fleet->world, SIM_S); /* earlier reports have left their topic */
    await_fit(l, false);
    int64_t retries_read = s.topics[RETRY].position;
    int64_t reports = s.topics[FAILED].end;
    consume(l);
    l->last_counted =
        (t == RETRY ? s.topics[RETRY].position - retries_read : 0) + (t == FAILED ? s.topics[FAILED].end - reports : 0);
    sim_world_run_for(s.fleet->world, SIM_S); /* no record is in transit any more */
    m.topic_id = id_of(t);
    m.purge = draw(0, 2) == 0;
    (void)oracle_part(s.fleet->oracle, &s.topics[t].id, 0, s.topics[t].group);
    oracle_topic_doomed(s.fleet->oracle, &s.topics[t].id);
    (void)ask(METADATA_GROUP, &m, ERR_UNKNOWN_TOPIC);
    l->purge_alarm = t >= DEAD ? "group_dead_letters_lost" : "group_lost_records";
    fail_coordinator(l);
    await_fit(l, false);
    next.name = TEXT(names[t]);
    next.action = (uint32_t)draw(DELETED_TOPICS_UNDELETE, DELETED_TOPICS_PURGE);
    (void)ask(METADATA_GROUP, &next, ERR_UNKNOWN_TOPIC);
    create_topic(t);
    fail_coordinator(l);
    await_fit(l, false);
}

static void strike(struct fleet *c)
{
    static const struct {
        const char *name;
        bool of_share;
        unsigned weight;
        void (*run)(struct account_ledger *l);
    } steps[] = {{"produce", false, 6, produce},
                 {"consume", false, 10, consume},
                 {"delete records", false, 3, delete_records},
                 {"reset", false, 1, reset_consumer},
                 {"redrive or discard", false, 3, redrive_or_discard},
                 {"change the dead-letter topic", false, 1, change_dead_topic},
                 {"delete the group", false, 1, delete_group},
                 {"acknowledge", false, 1, acknowledge},
                 {"produce", true, 5, produce},
                 {"work", true, 10, work},
                 {"delete records", true, 1, delete_records},
                 {"reset", true, 1, reset_share},
                 {"acknowledge", true, 1, acknowledge}};
    unsigned total = 0;

    for (size_t i = 0; i < sizeof steps / sizeof *steps; i++) {
        total += steps[i].weight;
    }
    s.caller->fault_percent = (unsigned)draw(0, 4);
    fleet_swarm_begin(c);
    for (unsigned n = c->params->mixed ? MIXED_STEPS : STEPS; n > 0; n--) {
        size_t i = 0;
        for (uint64_t dice = draw(0, total - 1); dice >= steps[i].weight; i++) {
            dice -= steps[i].weight;
        }
        struct account_ledger *l = steps[i].of_share ? &s.share : &s.consumer;
        oracle_trace(c->oracle, "account: group %s: %s", l->group, steps[i].name);
        await_fit(l, false);
        steps[i].run(l);
        await_fit(l, false);
        sim_world_run_for(c->world, draw(0, 60) * SIM_MS);
    }
    s.caller->fault_percent = 0;
    fleet_swarm_await_end(c);
    fleet_end_faults(c);
    (void)fleet_await_metadata(s.fleet);
    delete_topic(&s.consumer);
}

/* Nobody works any more, so whatever is left stays unfinished for too long. */
static void heal(struct fleet *c)
{
    await_fit(&s.consumer, true);
    await_fit(&s.share, true);
}

const struct fleet_feature feature_account = {.start = start,
                                              .strike = strike,
                                              .heal = heal,
                                              .readable = "bills",
                                              .topics = "bills,c.failed,c.retry,dlq.c,dlq.other,chores"};
