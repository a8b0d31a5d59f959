/* The requests to one broker of the source. They share a connection, so that a fetch is known to come from the same
 * process that has confirmed that it did not truncate. */
#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

#include "node/mirror/copier_internal.h"
#include "proto/base/mutant.h"
#include "proto/kafka/kafka_error.h"

#define FETCH_MAX_BYTES (4u << 20)
#define FETCH_LEAST_BYTES (32u << 10)
#define FETCH_VERSION_NAMES 12       /* the last one that names topics */
#define LIST_OFFSETS_VERSION_LOCAL 8 /* the first one with POSITION_LOCAL_START */
#define FETCHES_PER_SECOND 5         /* under a rate limit */
#define EMPTY_FETCH_GAP_MS 20        /* between fetches that the source answers at once, but without records */
#define MEMORY_WAIT_MS 20

/* ---- failures ---------------------------------------------------------------------------------------------------- */

static struct copy_partition *first_partition(const struct fetcher *f)
{
    const struct list *lists[] = {&f->checking, &f->starting, &f->fetching};

    for (size_t i = 0; i < sizeof lists / sizeof lists[0]; i++) {
        if (!list_empty(lists[i])) {
            return list_entry(lists[i]->next, struct copy_partition, link);
        }
    }
    return NULL;
}

/* The broker may have restarted, and lost the end of its log: all partitions are checked again. */
static void connection_lost(struct fetcher *f, const struct mirror_request *failed)
{
    struct copy_partition *p;

    while ((p = first_partition(f)) != NULL) {
        if (failed != NULL) {
            copier_request_failed(p, failed);
        } else {
            copier_restart(p, 0);
        }
    }
    f->connection = 0;
}

/* The response has left these out. */
static void retry_asked(struct list *partitions, const char *api)
{
    list_for_each_safe (pos, partitions) {
        struct copy_partition *p = list_entry(pos, struct copy_partition, link);
        if (p->asked) {
            copier_source_error(p, api, KAFKA_ERROR_UNKNOWN_SERVER_ERROR);
        }
    }
}

/* NULL: the answer is outdated, or nobody has asked for it. */
static struct copy_partition *asker(const struct fetcher *f, const struct copy_topic *t, int32_t index,
                                    enum copy_phase phase)
{
    struct copy_partition *p = copier_partition(t, index);

    return p != NULL && p->fetcher == f && p->phase == phase && p->asked ? p : NULL;
}

/* ---- has the source truncated? ----------------------------------------------------------------------------------- */

static void checked(struct copy_partition *p)
{
    p->checked_epoch = MAX(p->checked_epoch, p->leader_epoch);
    p->listed = p->out_of_range ? POSITION_START : POSITION_LOCAL_START;
    copier_enter(p, p->out_of_range || p->solo.on ? PHASE_FIND_START : PHASE_FETCH);
}

/* KIP-320. An older epoch in the answer means that this leader never had the batches of ours. */
static void take_epoch_end(struct copy_partition *p, const struct kafka_offset_for_leader_epoch_response_partition *in)
{
    if (in->error_code != 0) {
        copier_source_error(p, "OffsetForLeaderEpoch", in->error_code);
    } else if (in->leader_epoch < 0 || in->end_offset < 0) { /* also the answer of a deposed leader */
        p->leader = -1;
        copier_trouble(p, MIRROR_CAUSE_SOURCE_ERROR,
                       "the source's leader does not know the leader epoch %d, from which records were copied",
                       (int)p->follow.source_epoch);
    } else if (in->end_offset < p->next ||
               (in->leader_epoch < p->follow.source_epoch && !MUTANT(MIRROR_IGNORES_OLDER_EPOCH))) {
        copier_trouble(p, MIRROR_CAUSE_TRUNCATED,
                       "the source has truncated its log: its leader epoch %d ends at offset %" PRId64
                       ", but records of epoch %d were copied up to offset %" PRId64,
                       (int)in->leader_epoch, in->end_offset, (int)p->follow.source_epoch, p->next);
    } else {
        checked(p);
    }
}

static void take_checks(struct fetcher *f, const struct kafka_offset_for_leader_epoch_response *m)
{
    for (int32_t i = 0; i < m->topics_count; i++) {
        const struct copy_topic *t = copier_topic_named(f->copier, m->topics[i].topic);
        for (int32_t k = 0; k < m->topics[i].partitions_count; k++) {
            struct copy_partition *p = asker(f, t, m->topics[i].partitions[k].partition, PHASE_CHECK);
            if (p != NULL) {
                take_epoch_end(p, &m->topics[i].partitions[k]);
            }
        }
    }
    retry_asked(&f->checking, "OffsetForLeaderEpoch");
}

/* Tiered Kafka also answers OFFSET_OUT_OF_RANGE if it cannot look up a remote segment. So that error alone proves
 * nothing. A truncation shows in the check of the epoch, which has just passed, or without an epoch in the log's end.
 */
static void take_start(struct copy_partition *p, const struct kafka_list_offsets_response_partition *in)
{
    int64_t refused = copier_fetch_offset(p);
    bool failed = in->error_code != 0 || in->offset < 0;

    p->out_of_range = false;
    if (p->listed == POSITION_LOCAL_START) {
        p->solo.may_tier = p->fetcher->request.version >= LIST_OFFSETS_VERSION_LOCAL;
        p->solo.local_start = failed ? INT64_MAX : in->offset;
        copier_enter(p, PHASE_FETCH);
    } else if (failed) {
        copier_source_error(p, "ListOffsets", in->error_code != 0 ? in->error_code : KAFKA_ERROR_OFFSET_NOT_AVAILABLE);
    } else if (p->listed == POSITION_START && MAX(in->offset, p->next) != refused) {
        p->source_start = in->offset;
        copier_enter(p, PHASE_FETCH);
    } else if (p->listed == POSITION_START && p->follow.source_epoch < 0) {
        p->listed = POSITION_END;
        copier_enter(p, PHASE_FIND_START);
    } else if (p->listed == POSITION_END && in->offset < p->next) {
        copier_trouble(p, MIRROR_CAUSE_TRUNCATED,
                       "the source has truncated its log: it ends before offset %" PRId64 ", up to which it was copied",
                       p->next);
    } else {
        p->leader = -1;
        copier_trouble(p, MIRROR_CAUSE_SOURCE_ERROR,
                       "the source answers OFFSET_OUT_OF_RANGE for offset %" PRId64
                       ", which is inside its log; its tiered storage may be failing",
                       refused);
    }
}

static void take_starts(struct fetcher *f, const struct kafka_list_offsets_response *m)
{
    for (int32_t i = 0; i < m->topics_count; i++) {
        const struct copy_topic *t = copier_topic_named(f->copier, m->topics[i].name);
        for (int32_t k = 0; k < m->topics[i].partitions_count; k++) {
            struct copy_partition *p = asker(f, t, m->topics[i].partitions[k].partition_index, PHASE_FIND_START);
            if (p != NULL) {
                take_start(p, &m->topics[i].partitions[k]);
            }
        }
    }
    retry_asked(&f->starting, "ListOffsets");
}

/* ---- records ----------------------------------------------------------------------------------------------------- */

/* False: no new records. */
static bool take_partition(struct copy_partition *p, const struct kafka_fetch_response_partition *in, struct buf *frame)
{
    struct fetcher *f = p->fetcher;

    if (p->wanted_outcomes != 0) {
        copier_take_outcomes(p, in);
        return false;
    }
    if (in->error_code == KAFKA_ERROR_OFFSET_OUT_OF_RANGE) {
        p->out_of_range = true;
        copier_restart(p, 0);
        return false;
    }
    if (in->error_code != 0) {
        copier_source_error(p, "Fetch", in->error_code);
        return false;
    }
    bool got_records = copier_take_records(p, in, frame);
    if (got_records) {
        f->passed_ms = MAX(f->passed_ms, p->served_ms);
        p->served_ms = f->records_ms = env_now_ms(f->copier->env);
        list_remove(&p->link);
        list_push_back(&f->fetching, &p->link);
        copier_must_ask(p);
    }
    if (fetcher_is_solo(f) && p->phase == PHASE_FETCH) {
        copier_solo_fetched(p, in, got_records);
    }
    return got_records;
}

static const struct copy_topic *topic_of(const struct fetcher *f, const struct kafka_fetch_response_topic *in)
{
    struct copy_topic *t;

    if (f->request.version <= FETCH_VERSION_NAMES) {
        return copier_topic_named(f->copier, in->topic);
    }
    HASH_FIND(by_source_id, f->copier->by_source_id, &in->topic_id, sizeof in->topic_id, t);
    return t;
}

static void pay_for(struct mirror_copier *c, uint64_t bytes)
{
    if (c->bytes_per_second != 0) {
        /* The time that the request took counts, so the rate does not depend on the latency. */
        uint64_t now_ns = env_now_ns(c->env);
        uint64_t credit_ns = MIN(now_ns, 1000000000 / FETCHES_PER_SECOND);
        c->paid_until_ns = MAX(c->paid_until_ns, now_ns - credit_ns) + bytes * 1000000000 / c->bytes_per_second;
    }
}

static void fetch_refused(struct fetcher *f, int16_t code)
{
    f->session_id = 0;
    f->resume_ms = env_now_ms(f->copier->env) + EMPTY_FETCH_GAP_MS;
    if (code == KAFKA_ERROR_FETCH_SESSION_ID_NOT_FOUND || code == KAFKA_ERROR_INVALID_FETCH_SESSION_EPOCH ||
        code == KAFKA_ERROR_FETCH_SESSION_TOPIC_ID_ERROR) {
        return;
    }
    while (!list_empty(&f->fetching)) {
        copier_source_error(list_entry(f->fetching.next, struct copy_partition, link), "Fetch", code);
    }
}

static void take_fetch(struct fetcher *f, const struct kafka_fetch_response *m)
{
    bool progress = false;
    uint64_t bytes = 0;

    if (m->error_code != 0) {
        fetch_refused(f, m->error_code);
        return;
    }
    if (m->throttle_time_ms > 0) {
        f->throttled_ms = env_now_ms(f->copier->env);
    }
    f->session_id = fetcher_is_solo(f) ? 0 : m->session_id;
    f->session_epoch = f->session_epoch == INT32_MAX ? 1 : f->session_epoch + 1;
    for (int32_t i = 0; i < m->responses_count; i++) {
        const struct copy_topic *t = topic_of(f, &m->responses[i]);
        for (int32_t k = 0; k < m->responses[i].partitions_count; k++) {
            const struct kafka_fetch_response_partition *in = &m->responses[i].partitions[k];
            struct copy_partition *p = asker(f, t, in->partition_index, PHASE_FETCH);
            bytes += (uint64_t)MAX(in->records.length, 0);
            if (p != NULL && take_partition(p, in, f->request.frame)) {
                progress = true;
            }
        }
    }
    pay_for(f->copier, bytes);
    if (m->throttle_time_ms > 0) { /* KIP-219. Such a response may leave out partitions that have records */
        f->resume_ms = env_now_ms(f->copier->env) + (uint64_t)MIN(m->throttle_time_ms, MIRROR_REQUEST_TIMEOUT_MS);
        return;
    }
    if (fetcher_is_solo(f)) {
        retry_asked(&f->fetching, "Fetch");
        return;
    }
    f->heard_ms = f->sent_ms;
    f->passed_ms = progress ? f->passed_ms : f->sent_ms;
    f->resume_ms = progress ? 0 : f->sent_ms + EMPTY_FETCH_GAP_MS;
}

/* ---- the next request -------------------------------------------------------------------------------------------- */

static void answered(struct mirror_request *r)
{
    struct fetcher *f = r->data;

    if (r->error != 0) {
        connection_lost(f, r);
    } else if (f->connection != 0 && f->connection != r->connection) {
        connection_lost(f, NULL);
    } else {
        f->connection = r->connection;
        if (r->api == KAFKA_API_FETCH) {
            take_fetch(f, r->response);
        } else if (r->api == KAFKA_API_LIST_OFFSETS) {
            take_starts(f, r->response);
        } else {
            take_checks(f, r->response);
        }
    }
    mirror_request_release(r);
    fetcher_run(f);
}

/* A little less than a power of two, so that the whole response fits a buffer of that size. */
static uint32_t fetch_max_bytes(const struct mirror_copier *c)
{
    uint64_t share = c->memory_bytes / (COPIER_FETCHES_IN_FLIGHT + 1) / c->n_fetchers;
    uint32_t bytes = FETCH_MAX_BYTES;

    if (c->bytes_per_second != 0) {
        share = MIN(share, c->bytes_per_second / FETCHES_PER_SECOND);
    }
    while (bytes > share && bytes > FETCH_LEAST_BYTES) {
        bytes /= 2;
    }
    return bytes - bytes / 16;
}

static bool may_fetch(struct fetcher *f)
{
    struct mirror_copier *c = f->copier;
    uint64_t now_ms = env_now_ms(c->env);
    uint64_t resume_ms = MAX(f->resume_ms, c->bytes_per_second != 0 ? c->paid_until_ns / 1000000 : 0);

    if (list_empty(&f->fetching) || f->bytes_in_flight >= (uint64_t)COPIER_FETCHES_IN_FLIGHT * fetch_max_bytes(c)) {
        return false;
    }
    if (resume_ms <= now_ms && buf_pool_is_short(shards_pool(cluster_shards(c->cluster)))) {
        resume_ms = now_ms + MEMORY_WAIT_MS;
    }
    if (resume_ms > now_ms) {
        copier_wake(c, resume_ms - now_ms);
    }
    return resume_ms <= now_ms && (!fetcher_is_solo(f) || fetcher_next_solo(f) != NULL);
}

/* A broker that is too old for this question has no tiered storage of Kafka's kind. */
static void prepare_starts(struct mirror_request *r)
{
    const struct kafka_list_offsets_request *m = r->body;

    for (int32_t i = 0; r->version < LIST_OFFSETS_VERSION_LOCAL && i < m->topics_count; i++) {
        for (int32_t k = 0; k < m->topics[i].partitions_count; k++) {
            m->topics[i].partitions[k].timestamp = MAX(m->topics[i].partitions[k].timestamp, POSITION_START);
        }
    }
}

void fetcher_run(struct fetcher *f)
{
    struct mirror_copier *c = f->copier;
    struct mirror_request *r = &f->request;
    int rv;

    if (mirror_request_active(r)) {
        return;
    }
    arena_reset(&f->arena);
    *r = (struct mirror_request){.target = MIRROR_TO_BROKER,
                                 .broker = f->broker,
                                 .lane = f->lane,
                                 .body = &f->body,
                                 .done = answered,
                                 .data = f};
    if (!list_empty(&f->checking)) {
        r->api = KAFKA_API_OFFSET_FOR_LEADER_EPOCH;
        rv = fetcher_build_check(f);
    } else if (!list_empty(&f->starting)) {
        r->api = KAFKA_API_LIST_OFFSETS;
        r->prepare = prepare_starts;
        rv = fetcher_build_start(f);
    } else if (may_fetch(f)) {
        r->api = KAFKA_API_FETCH;
        r->version_min = MIRROR_FETCH_VERSION_MIN;
        r->version_max = c->fetches_by_name ? FETCH_VERSION_NAMES : 0;
        rv = fetcher_build_fetch(f, fetch_max_bytes(c));
    } else {
        return;
    }
    if (rv != 0) {
        connection_lost(f, NULL);
        return;
    }
    f->sent_ms = env_now_ms(c->env);
    mirror_send(c->client, r);
}

/* ---- life -------------------------------------------------------------------------------------------------------- */

static struct fetcher *find_fetcher(const struct mirror_copier *c, int32_t broker, uint32_t lane)
{
    list_for_each (pos, &c->fetchers) {
        struct fetcher *f = list_entry(pos, struct fetcher, link);
        if (f->broker == broker && f->lane == lane) {
            return f;
        }
    }
    return NULL;
}

static uint32_t emptiest_solo_lane(const struct mirror_copier *c, int32_t broker)
{
    uint32_t best = COPIER_SOLO_LANE;
    uint32_t least = UINT32_MAX;

    for (uint32_t lane = COPIER_SOLO_LANE; lane < COPIER_SOLO_LANE + COPIER_SOLO_LANES; lane++) {
        const struct fetcher *f = find_fetcher(c, broker, lane);
        uint32_t n = f != NULL ? f->n_partitions : 0;
        if (n < least) {
            best = lane;
            least = n;
        }
    }
    return best;
}

static struct fetcher *fetcher_of(struct mirror_copier *c, int32_t broker, bool solo)
{
    uint32_t lane = solo ? emptiest_solo_lane(c, broker) : COPIER_FETCH_LANE;
    struct fetcher *f = find_fetcher(c, broker, lane);

    if (f != NULL) {
        return f;
    }
    f = calloc(1, sizeof *f);
    if (f != NULL) {
        f->copier = c;
        f->broker = broker;
        f->lane = lane;
        list_init(&f->checking);
        list_init(&f->starting);
        list_init(&f->fetching);
        list_init(&f->changed);
        arena_init(&f->arena, MIRROR_RESPONSE_MAX_BYTES);
        list_push_back(&c->fetchers, &f->link);
        c->n_fetchers++;
    }
    return f;
}

void fetcher_add(struct copy_partition *p)
{
    p->fetcher = fetcher_of(p->topic->copier, p->leader, p->solo.on);
    if (p->fetcher == NULL) {
        copier_restart(p, COPIER_SLOW_RETRY_MS);
        return;
    }
    p->fetcher->n_partitions++;
    p->served_ms = env_now_ms(p->topic->copier->env);
    p->solo = (struct copy_solo){.on = p->solo.on, .local_start = INT64_MAX};
    if (p->follow.source_epoch < 0 || MUTANT(MIRROR_SKIPS_EPOCH_CHECK)) {
        checked(p); /* it has no records to compare */
    } else {
        copier_enter(p, PHASE_CHECK);
    }
}

void fetcher_free(struct fetcher *f)
{
    mirror_request_release(&f->request);
    arena_close(&f->arena);
    list_remove(&f->link);
    f->copier->n_fetchers--;
    free(f);
}
