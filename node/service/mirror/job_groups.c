/* Reads the source's groups. Each broker lists those that it coordinates, and then returns their offsets. */
#include "node/service/mirror/job_groups.h"

#include <strings.h>
#include <xxhash.h>

#include "node/service/admin/mirror_ownership.h"
#include "node/service/mirror/mirror_sync.h"
#include "proto/kafka/kafka_error.h"
#include "proto/kafka/messages/describe_share_group_offsets.h"
#include "proto/kafka/messages/list_groups.h"
#include "proto/kafka/messages/offset_fetch.h"

#define GROUPS_AT_ONCE 50
#define OFFSET_FETCH_ALL_VERSION 2    /* from this one on, it can ask for all topics */
#define OFFSET_FETCH_STABLE_VERSION 7 /* ... it has require_stable */
#define OFFSET_FETCH_GROUPS_VERSION 8 /* ... it takes several groups */
#define OFFSET_FETCH_NAMES_VERSION 9  /* the last one that responds with topic names */

/* The requests to one broker, one after the other. */
struct reader {
    struct source_request r;
    struct mirror_round *round;
    struct job_group *groups;
    uint32_t n_groups;
    uint32_t at;    /* the first group of the request under way, ... */
    uint32_t count; /* ... and how many it has */
    struct kafka_list_groups_request list;
    struct kafka_offset_fetch_request fetch;
    struct kafka_offset_fetch_request_group fetched[GROUPS_AT_ONCE];
    struct kafka_describe_share_group_offsets_request describe;
    struct kafka_describe_share_group_offsets_request_group described;
};

/* ---- offsets ---- */

struct source_offset {
    struct kafka_string topic;
    int32_t partition;
    int64_t offset;
    struct kafka_string metadata;
    int16_t error_code;
    bool drained;
    const int64_t *counts;
};

const int64_t *job_keep_counts(struct mirror_round *round, const int64_t *counts, int32_t n)
{
    int64_t *copy = n >= IMPORTED_COUNTS ? round_alloc(round, IMPORTED_COUNTS, sizeof *copy) : NULL;

    return copy != NULL ? memcpy(copy, counts, IMPORTED_COUNTS * sizeof *copy) : NULL;
}

static void fail_group(struct mirror_round *round, const struct job_group *g, int16_t error_code)
{
    if (error_code != KAFKA_ERROR_GROUP_ID_NOT_FOUND) { /* it was deleted a moment ago */
        round_fail(round, NULL, -1, "cannot read the offsets of group \"%.200s\" at the source: %s", g->name.data,
                   kafka_error_name(error_code));
    }
}

/* @room: how many offsets the response has for the group. */
static void take_offset(struct mirror_round *round, struct job_group *g, struct source_offset from, size_t room)
{
    const struct job_topic *t = round_find_topic(round, from.topic);
    struct imported_offset *to;

    if (t == NULL && g->other == NULL && from.offset >= 0) {
        g->other = round_text(round, from.topic);
    }
    if (t == NULL || t->source != JOB_SOURCE_SAME || (uint32_t)from.partition >= t->n_partitions) {
        return;
    }
    if (from.error_code == KAFKA_ERROR_UNSTABLE_OFFSET_COMMIT) {
        g->unstable = true;
    } else if (from.error_code != 0) {
        fail_group(round, g, from.error_code);
    }
    if (from.error_code != 0 || from.offset < 0) {
        return;
    }
    if (g->offsets == NULL) {
        g->offsets = round_alloc(round, room, sizeof *g->offsets);
        g->drained = round_alloc(round, room, sizeof *g->drained);
    }
    if (round->job->ended) {
        return;
    }
    assert(g->n_offsets < room);
    g->drained[g->n_offsets] = from.drained;
    to = &g->offsets[g->n_offsets++];
    *to = (struct imported_offset){
        .topic = t->id, .partition = from.partition, .offset = from.offset, .counts = from.counts};
    if (from.metadata.length > 0) {
        to->metadata = round_text(round, from.metadata);
        to->metadata_size = to->metadata == NULL ? 0 : (uint32_t)from.metadata.length;
    }
}

/* The digest does not depend on the order in which the source lists the offsets. */
void job_keep_group(struct mirror_round *round, struct job_group *g)
{
    uint64_t seed = XXH3_64bits_withSeed(g->name.data, (size_t)g->name.length, g->share);

    if (g->n_offsets == 0 && !g->unstable) {
        return;
    }
    for (uint32_t i = 0; i < g->n_offsets; i++) {
        const struct imported_offset *o = &g->offsets[i];
        uint64_t words[] = {XXH3_64bits(&o->topic, sizeof o->topic), (uint64_t)o->partition, (uint64_t)o->offset,
                            XXH3_64bits(o->metadata, o->metadata_size)};
        g->digest += XXH3_64bits_withSeed(words, sizeof words, seed);
        g->digest += o->counts != NULL ? XXH3_64bits_withSeed(o->counts, IMPORTED_COUNTS * sizeof *o->counts, seed) : 0;
    }
    for (uint32_t i = 0; i < g->n_losses; i++) {
        g->digest += XXH3_64bits_withSeed(&g->losses[i], sizeof g->losses[i], seed);
    }
    g->next = round->groups->first;
    round->groups->first = g;
}

/* The three responses have topics with partitions, in types of their own. @offset makes a struct source_offset of the
 * topic t and the partition p. */
#define TAKE_GROUP(round, g, response, offset)                                                                         \
    do {                                                                                                               \
        size_t room = 0;                                                                                               \
        if ((response)->error_code != 0) {                                                                             \
            fail_group(round, g, (response)->error_code);                                                              \
            break;                                                                                                     \
        }                                                                                                              \
        for (int32_t i = 0; i < (response)->topics_count; i++) {                                                       \
            room += (size_t)(response)->topics[i].partitions_count;                                                    \
        }                                                                                                              \
        for (int32_t i = 0; i < (response)->topics_count; i++) {                                                       \
            const __typeof__(*(response)->topics) *t = &(response)->topics[i];                                         \
            for (int32_t k = 0; k < t->partitions_count; k++) {                                                        \
                const __typeof__(*t->partitions) *p = &t->partitions[k];                                               \
                take_offset(round, g, offset, room);                                                                   \
            }                                                                                                          \
        }                                                                                                              \
        job_keep_group(round, g);                                                                                      \
    } while (0)
#define COMMITTED                                                                                                      \
    ((struct source_offset){t->name, p->partition_index, p->committed_offset, p->metadata, p->error_code, false, NULL})
#define STARTED                                                                                                        \
    ((struct source_offset){t->topic_name,                                                                             \
                            p->partition_index,                                                                        \
                            p->start_offset,                                                                           \
                            {NULL, 0},                                                                                 \
                            p->error_code,                                                                             \
                            p->lag == 0,                                                                               \
                            job_keep_counts(reader->round, p->counts, p->counts_count)})

/* The entry of a whole topic keeps the source's id, because that topic may be gone. */
static void take_losses(struct mirror_round *round, struct job_group *g,
                        const struct kafka_offset_fetch_response_group *m)
{
    g->losses = m->losses_count > 0 ? round_alloc(round, (size_t)m->losses_count, sizeof *g->losses) : NULL;
    g->n_losses = 0;
    for (int32_t i = 0; g->losses != NULL && i < m->losses_count; i++) {
        const struct kafka_offset_fetch_response_loss *from = &m->losses[i];
        const struct job_topic *t = round_find_topic(round, from->name);

        if (from->name.length == 0 || (t != NULL && t->source == JOB_SOURCE_SAME)) {
            g->losses[g->n_losses++] = (struct consumer_loss){t != NULL ? t->id : from->topic_id, from->partition,
                                                              from->records, from->counted_to};
        }
    }
}

static void take_committed(struct reader *reader, struct job_group *g)
{
    const struct kafka_offset_fetch_response *m = reader->r.request.response;
    struct mirror_round *round = reader->round;

    if (reader->r.request.version < OFFSET_FETCH_GROUPS_VERSION) {
        TAKE_GROUP(round, g, m, COMMITTED);
        return;
    }
    for (int32_t at = 0; at < m->groups_count; at++) {
        if (kafka_string_equal(m->groups[at].group_id, g->name)) {
            take_losses(round, g, &m->groups[at]);
            TAKE_GROUP(round, g, &m->groups[at], COMMITTED);
            return;
        }
    }
    fail_group(round, g, KAFKA_ERROR_UNKNOWN_SERVER_ERROR);
}

static void take_started(struct reader *reader, struct job_group *g)
{
    const struct kafka_describe_share_group_offsets_response *m = reader->r.request.response;

    if (m->groups_count != 1) {
        fail_group(reader->round, g, KAFKA_ERROR_UNKNOWN_SERVER_ERROR);
        return;
    }
    TAKE_GROUP(reader->round, g, m->groups, STARTED);
}

static void prepare_fetch(struct mirror_request *request)
{
    struct reader *reader = container_of(request, struct reader, r.request);
    const struct job_group *groups = &reader->groups[reader->at];

    kafka_offset_fetch_request_init(&reader->fetch);
    reader->fetch.require_stable = request->version >= OFFSET_FETCH_STABLE_VERSION;
    reader->count = 1;
    if (request->version < OFFSET_FETCH_GROUPS_VERSION) {
        reader->fetch.group_id = groups[0].name;
        reader->fetch.topics_count = -1;
        return;
    }
    while (reader->count < GROUPS_AT_ONCE && reader->at + reader->count < reader->n_groups &&
           !groups[reader->count].share) {
        reader->count++;
    }
    for (uint32_t i = 0; i < reader->count; i++) {
        kafka_offset_fetch_request_group_init(&reader->fetched[i]);
        reader->fetched[i].group_id = groups[i].name;
        reader->fetched[i].topics_count = -1;
    }
    reader->fetch.losses = mirror_source_is_cairn(round_mirror(reader->round)->spec);
    reader->fetch.groups = reader->fetched;
    reader->fetch.groups_count = (int32_t)reader->count;
}

static source_response_cb offsets_received;

static void request_offsets(struct reader *reader)
{
    struct mirror_request *request = &reader->r.request;
    enum mirror_target target = request->target;
    int32_t broker = request->broker;

    assert(reader->at <= reader->n_groups);
    if (reader->at == reader->n_groups || reader->round->job->ended) {
        return;
    }
    mirror_request_release(request);
    if (reader->groups[reader->at].share) {
        reader->count = 1;
        reader->described.group_id = reader->groups[reader->at].name;
        reader->described.topics_count = -1;
        reader->described.counts = mirror_source_is_cairn(round_mirror(reader->round)->spec);
        reader->describe.groups = &reader->described;
        reader->describe.groups_count = 1;
        *request = (struct mirror_request){.api = KAFKA_API_DESCRIBE_SHARE_GROUP_OFFSETS, .body = &reader->describe};
    } else {
        *request = (struct mirror_request){.api = KAFKA_API_OFFSET_FETCH,
                                           .version_min = OFFSET_FETCH_ALL_VERSION,
                                           .version_max = OFFSET_FETCH_NAMES_VERSION,
                                           .body = &reader->fetch,
                                           .prepare = prepare_fetch};
    }
    request->target = target;
    request->group = reader->groups[reader->at].name.data;
    request->broker = broker;
    round_send(reader->round, &reader->r, offsets_received);
}

static void offsets_received(struct task *task, struct mirror_request *request)
{
    struct mirror_round *round = task->state;
    struct reader *reader = container_of(request, struct reader, r.request);
    struct job_group *groups = &reader->groups[reader->at];

    if (request->error != 0) {
        round_fail(round, NULL, -1, "cannot read the offsets of group \"%.200s\" at the source: %s",
                   groups[0].name.data, request->text);
    }
    if (request->error != 0 && !groups[0].share) {
        return;
    }
    for (uint32_t i = 0; request->error == 0 && i < reader->count; i++) {
        (groups[i].share ? take_started : take_committed)(reader, &groups[i]);
    }
    reader->at += reader->count;
    request_offsets(reader);
}

/* ---- groups ---- */

static bool is_word(struct kafka_string text, const char *word)
{
    return text.length == (int32_t)strlen(word) && strncasecmp(text.data, word, strlen(word)) == 0;
}

static void drop_unselected(struct reader *reader)
{
    const char **names = (const char **)round_alloc(reader->round, reader->n_groups, sizeof *names);
    uint32_t kept = 0;

    for (uint32_t i = 0; names != NULL && i < reader->n_groups; i++) {
        names[i] = reader->groups[i].name.data;
    }
    const bool *selected = round_select_groups(reader->round, names, reader->n_groups);
    for (uint32_t i = 0; selected != NULL && i < reader->n_groups; i++) {
        if (selected[i]) {
            reader->groups[kept++] = reader->groups[i];
        }
    }
    reader->n_groups = kept;
}

static void groups_received(struct task *task, struct mirror_request *request)
{
    struct mirror_round *round = task->state;
    const struct kafka_list_groups_response *m = request->response;
    struct reader *reader = container_of(request, struct reader, r.request);

    if (request->error != 0 || m->error_code != 0) {
        round_fail(round, NULL, -1, "cannot list the groups of the source's broker %d: %s", (int)request->broker,
                   request->error != 0 ? request->text : kafka_error_name(m->error_code));
        return;
    }
    reader->groups = round_alloc(round, (size_t)m->groups_count, sizeof *reader->groups);
    for (int32_t i = 0; !round->job->ended && i < m->groups_count; i++) {
        const struct kafka_list_groups_response_group *from = &m->groups[i];
        struct kafka_string state = from->group_state;
        reader->groups[reader->n_groups++] = (struct job_group){
            .name = {round_text(round, from->group_id), from->group_id.length},
            .share = is_word(from->group_type, "share") || is_word(from->protocol_type, "share"),
            .members_known = state.length > 0,
            .has_members = state.length > 0 && !is_word(state, "Empty") && !is_word(state, "Dead"),
        };
    }
    drop_unselected(reader);
    request_offsets(reader);
}

void job_read_groups(struct task *task)
{
    struct mirror_round *round = task->state;

    round->groups = round_alloc(round, 1, sizeof *round->groups);
    for (uint32_t i = 0; !round->job->ended && i < round->n_brokers; i++) {
        struct reader *reader = round_alloc(round, 1, sizeof *reader);
        if (reader != NULL) {
            reader->r.request = (struct mirror_request){.target = MIRROR_TO_BROKER,
                                                        .broker = round->brokers[i],
                                                        .api = KAFKA_API_LIST_GROUPS,
                                                        .body = &reader->list};
            reader->round = round;
            round_send(round, &reader->r, groups_received);
        }
    }
}

void job_read_group(struct mirror_round *round, const char *name, bool share)
{
    struct reader *reader = round_alloc(round, 1, sizeof *reader);
    struct job_group *g = round_alloc(round, 1, sizeof *g);

    if (reader != NULL && g != NULL) {
        *g = (struct job_group){.name = kafka_string(name), .share = share, .to_store = true};
        *reader =
            (struct reader){.r.request.target = MIRROR_TO_COORDINATOR, .round = round, .groups = g, .n_groups = 1};
        request_offsets(reader);
    }
}
