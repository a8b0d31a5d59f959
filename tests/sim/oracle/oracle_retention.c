/* What retention allows to vanish vanishes, and nothing else does. Judged at the end, when all entries are known: each
 * command that moved a log start is compared with the batches before it, and with the settings of the topic. */
#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/cluster/cluster.h"
#include "node/fsm/consumer/consumer_groups.h"
#include "node/fsm/metadata/metadata_fsm.h"
#include "node/fsm/metadata/queue_rules.h"
#include "node/fsm/partition/retention.h"
#include "node/fsm/queue/queue.h"
#include "node/node.h"
#include "tests/sim/oracle/oracle_history.h"

struct batch {
    const struct seen_entry *entry;
    struct record_batch_header header;
    const struct history_record *begin;
    const struct history_record *end;
};

/* A transaction begins with a command, which can be some batches before its first record. */
struct open_transaction {
    int64_t producer_id;
    size_t position; /* of the first batch after the command */
};

/* The committed batches of one partition, in order. */
struct kept {
    struct history *history;
    struct history_moment at;
    struct batch *batches;
    size_t n;
    size_t begin; /* the first one that is not wholly deleted */
    struct open_transaction *open; /* oldest first */
    size_t n_open;
};

/* A leader may still count erased records until the partition has forgotten the request. The rest of a compressed
 * batch is compressed anew, so only its size without compression is known. */
static int64_t bytes_at_most(const struct batch *b, const struct history_moment *at)
{
    int64_t bytes = RECORD_BATCH_HEADER_SIZE;
    bool is_touched = false;

    for (const struct history_record *r = b->begin; r < b->end; r++) {
        bool is_erased = r->erasure != NULL && history_may_lack(r, at);
        is_touched = is_touched || is_erased;
        bytes += is_erased && !r->is_tombstone && r->erasure->done_index <= at->index ? 0 : r->size_bytes;
    }
    if (!is_touched) {
        return b->entry->length;
    }
    return record_batch_codec(&b->header) == CODEC_NONE ? bytes : MAX(bytes, b->entry->length);
}

/* The batch without the records that compaction and erasure may have removed. */
struct rest {
    int64_t bytes_at_least;
    int64_t newest_ms; /* retention counts from it; INT64_MIN: nothing is left */
};

static struct rest rest_of(const struct batch *b, const struct history_moment *at)
{
    int64_t appended_ms = b->entry->time_ms;
    struct rest rest = {0, INT64_MIN};
    bool is_whole = b->begin < b->end || b->header.base_offset >= at->compacted; /* markers go too */

    for (const struct history_record *r = b->begin; r < b->end; r++) {
        if (history_may_lack(r, at)) {
            is_whole = false;
            continue;
        }
        rest.bytes_at_least += record_batch_codec(&b->header) == CODEC_NONE ? r->size_bytes : 0;
        rest.newest_ms = MAX(rest.newest_ms, MIN(r->timestamp_ms, appended_ms));
    }
    if (is_whole) {
        int64_t newest_ms = b->header.max_timestamp;
        return (struct rest){b->entry->length, newest_ms >= 0 ? MIN(newest_ms, appended_ms) : appended_ms};
    }
    return rest;
}

/* A request to delete up to the end explains one command, however often that is judged. */
static bool was_requested(struct history *h, uint64_t index, int64_t offset)
{
    struct history_deletion *to_end = NULL;

    for (struct history_deletion *d = h->deletions; d != NULL; d = d->next) {
        if (d->trim_index == index || (d->index < index && d->offset == offset && !d->is_to_end)) {
            return true;
        }
        if (to_end == NULL && d->is_to_end && d->trim_index == 0 && d->index < index && d->offset <= offset) {
            to_end = d;
        }
    }
    if (to_end != NULL) {
        to_end->trim_index = index;
    }
    return to_end != NULL;
}

/* The log start goes to @offset at the time @now_ms. */
static void check_trim(struct oracle *o, const struct seen_group *g, struct kept *k, int64_t offset, int64_t now_ms)
{
    const struct retention_limits *limits = &g->shortest_retention;
    bool is_requested = false;
    int64_t bytes = 0;

    for (size_t i = k->begin; i < k->n; i++) {
        bytes += bytes_at_most(&k->batches[i], &k->at);
    }
    for (size_t i = k->begin; i < k->n && k->batches[i].header.base_offset < offset; i++) {
        const struct batch *b = &k->batches[i];
        int64_t newest_ms = rest_of(b, &k->at).newest_ms;
        bool unread = now_ms - b->entry->time_ms <= limits->ms && limits->ms <= RETENTION_STAY_MS;
        bool is_old = limits->ms >= 0 && newest_ms < now_ms - limits->ms && (!unread || newest_ms == INT64_MIN);
        bytes -= bytes_at_most(b, &k->at);
        k->begin += record_batch_offset_next(&b->header) <= offset;
        if (is_requested || is_old || (limits->bytes >= 0 && bytes >= limits->bytes)) {
            o->counts.expired += !is_requested;
            continue;
        }
        is_requested = was_requested(k->history, k->at.index, offset);
        if (!is_requested && newest_ms != INT64_MIN) {
            oracle_violation(o,
                             "retention: group %" PRIu64 ": the batch at offset %" PRId64
                             " was deleted when it was %" PRId64 " ms old, %" PRId64
                             " ms after its append, and %" PRId64 " bytes came behind it; allowed are %" PRId64
                             " ms and %" PRId64 " bytes",
                             g->id, b->header.base_offset, now_ms - newest_ms, now_ms - b->entry->time_ms, bytes,
                             limits->ms, limits->bytes);
        }
    }
    o->counts.trims++;
    o->counts.retention_judged++;
}

/* Retention stops at a transaction that may still be committed. */
static bool begins_with_open_transaction(const struct kept *k)
{
    return k->n_open > 0 && k->open[0].position <= k->begin;
}

/* The nodes at the end of a run. NULL: one that is gone for good. */
struct survivors {
    struct node *const *nodes;
    unsigned n;
};

/* The state of some replica of @group; they have all converged. NULL: none is left. */
static const void *state_of(struct survivors all, uint64_t group)
{
    for (unsigned i = 0; i < all.n; i++) {
        struct cluster *c = all.nodes[i] != NULL ? node_cluster(all.nodes[i]) : NULL;
        struct oracle_state state;
        if (c != NULL && oracle_state(c, shards_of_group(cluster_shards(c), group), group, &state)) {
            return state.fsm;
        }
    }
    return NULL;
}

/* INT64_MAX: it has committed nothing in @p. */
static int64_t committed_by(struct survivors all, const struct metadata_fsm *m, const char *group,
                            const struct metadata_partition *p)
{
    const struct metadata_topic *coordinators = metadata_fsm_coordinators(m);

    for (uint32_t i = 0; coordinators != NULL && i < coordinators->n_partitions; i++) {
        const struct consumer_groups *groups = state_of(all, coordinators->partitions[i].group);
        const struct saved_group *g = groups != NULL ? consumer_groups_find(groups, group) : NULL;
        const struct consumer_offset *offset =
            g != NULL ? consumer_groups_offset(g, &p->topic->id, (int32_t)p->partition) : NULL;
        if (offset != NULL) {
            return offset->offset;
        }
    }
    return INT64_MAX;
}

/* The offset of the first open dead letter or unread retry, from which on @p may exceed its limits (I19). */
static int64_t first_unfinished(struct survivors all, const struct metadata_fsm *m, const struct metadata_partition *p)
{
    enum unfinished_hold hold = queue_unfinished_hold(p->topic);
    const struct partition_fsm *fsm = state_of(all, p->group);
    int64_t first = INT64_MAX;
    char group[QUEUE_NAME_SIZE];

    if (hold == UNFINISHED_EXPIRE || fsm == NULL) {
        return INT64_MAX;
    }
    const struct queues *queues = partition_fsm_queues((struct partition_fsm *)(uintptr_t)fsm);
    if (hold == UNFINISHED_RETRIES) {
        (void)snprintf(group, sizeof group, "%.*s", (int)(strlen(p->topic->name) - strlen(QUEUE_RETRY_SUFFIX)),
                       p->topic->name);
        const struct queue *shared = queues_find(queues, group, QUEUE_SHARE);
        const struct queue *retired = queues_find(queues, group, QUEUE_RETIRED);
        first = MIN(committed_by(all, m, group, p), shared != NULL ? queue_start(shared) : INT64_MAX);
        if (first == INT64_MAX) {
            first = retired != NULL ? retired->next : 0;
        }
    }
    queues_for_each (q, queues) {
        if (q->kind == QUEUE_DEAD || q->kind == QUEUE_FAILED) {
            first = MIN(first, queue_start(q));
        }
    }
    return first;
}

static void check_size(struct oracle *o, const struct seen_group *g, const struct kept *k,
                       const struct metadata_topic_rules *rules, int64_t unfinished)
{
    int64_t finished_bytes = 0;
    int64_t batch_max = 0;
    int64_t bytes = 0;

    for (size_t i = 0; i < k->n; i++) {
        batch_max = MAX(batch_max, k->batches[i].entry->length);
        bytes += i < k->begin ? 0 : rest_of(&k->batches[i], &k->at).bytes_at_least;
        if (record_batch_offset_next(&k->batches[i].header) <= unfinished) {
            finished_bytes = bytes;
        }
    }
    int64_t slack = (rules->retention_bytes / 50) + (2 * batch_max) + rules->tier.segment_bytes; /* whole segments go */
    if (bytes > rules->retention_bytes + slack && finished_bytes > slack && !begins_with_open_transaction(k)) {
        oracle_violation(o, "retention: group %" PRIu64 " keeps %" PRId64 " bytes, allowed are %" PRId64, g->id, bytes,
                         rules->retention_bytes);
    }
    o->counts.retention_judged++;
}

static void end_transaction(struct kept *k, int64_t producer_id)
{
    size_t n = 0;

    for (size_t i = 0; i < k->n_open; i++) {
        if (k->open[i].producer_id != producer_id) {
            k->open[n++] = k->open[i];
        }
    }
    k->n_open = n;
}

static void add_batch(struct kept *k, const struct seen_entry *e)
{
    struct batch *b = &k->batches[k->n++];
    int rv = record_batch_peek(e->payload, e->length, &b->header);

    assert(rv == 0);
    b->entry = e;
    b->begin = k->history->records + history_find(k->history, b->header.base_offset);
    b->end = k->history->records + history_find(k->history, record_batch_offset_next(&b->header));
    if (record_batch_is_control(&b->header)) {
        end_transaction(k, b->header.producer_id);
    }
}

static void check_group(struct oracle *o, const struct seen_group *g, const struct metadata_fsm *m, struct survivors all)
{
    const struct metadata_partition *p = metadata_fsm_partition_of_group(m, g->id);
    struct kept k = {.history = oracle_history(o, g->id),
                     .batches = calloc(place_of(g, g->n_committed) + 1, sizeof *k.batches),
                     .open = calloc(place_of(g, g->n_committed) + 1, sizeof *k.open)};

    assert(k.batches != NULL && k.open != NULL);
    for (k.at.index = g->skipped + 1; k.at.index <= g->n_committed; k.at.index++) {
        const struct seen_entry *e = committed_at(g, k.at.index)->entry;
        Cairn__Command__PartitionCommand *c = history_command(e);
        if (e->kind == ENTRY_BATCH) {
            add_batch(&k, e);
        } else if (c != NULL && c->kind_case == CAIRN__COMMAND__PARTITION_COMMAND__KIND_BEGIN) {
            k.open[k.n_open++] = (struct open_transaction){c->begin->producer_id, k.n};
        } else if (c != NULL && c->kind_case == CAIRN__COMMAND__PARTITION_COMMAND__KIND_COMPACT) {
            k.at = (struct history_moment){k.at.index, c->compact->end, c->compact->expired};
        } else if (c != NULL && c->kind_case == CAIRN__COMMAND__PARTITION_COMMAND__KIND_TRIM) {
            check_trim(o, g, &k, c->trim->offset, e->time_ms);
        }
        cairn__command__partition_command__free_unpacked(c, NULL);
    }
    if (p != NULL) {
        struct metadata_topic_rules rules = metadata_fsm_rules(m, p->topic); /* those of the cluster's version */
        if (rules.retention_bytes >= 0) {
            check_size(o, g, &k, &rules, first_unfinished(all, m, p));
        }
    }
    free(k.open);
    free(k.batches);
}

static int64_t shorter(int64_t a, int64_t b)
{
    return a < 0 || b < 0 ? MAX(a, b) : MIN(a, b);
}

void oracle_note_topics(struct oracle *o, const struct metadata_fsm *m)
{
    metadata_for_each_partition (p, m) {
        if (metadata_is_coordinator(p->group)) {
            continue;
        }
        struct metadata_topic_rules rules = metadata_fsm_rules(m, p->topic);
        struct seen_group *g = oracle_group(o, p->group);
        g->shortest_retention.ms = shorter(g->shortest_retention.ms, rules.retention_ms);
        g->shortest_retention.bytes = shorter(g->shortest_retention.bytes, rules.retention_bytes);
        o->keys = p->partition == 0 && strcmp(p->topic->name, ORACLE_KEYS_TOPIC) == 0 ? g : o->keys;
    }
}

void oracle_final_retention(struct oracle *o, const struct metadata_fsm *m, struct node *const *nodes, unsigned n)
{
    for (const struct seen_group *g = o->groups; g != NULL; g = g->hh.next) {
        if (g->id != METADATA_GROUP && !metadata_is_coordinator(g->id)) {
            check_group(o, g, m, (struct survivors){nodes, n});
        }
    }
}
