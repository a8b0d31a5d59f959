#include "client/src/engine/producer.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/src/engine/call.h"
#include "client/src/engine/producer_build.h"
#include "proto/native/native.pb-c.h"

#define IDENTITY_TIMEOUT_MS 10000 /* then a new call is made */
#define IDENTITY_RETRY_MS 200

void producer_config_init(struct producer_config *config)
{
    memset(config, 0, sizeof *config);
    config->accum.linger_ms = PRODUCER_LINGER_MS;
    config->accum.batch_size_bytes = PRODUCER_BATCH_SIZE_BYTES;
    config->accum.buffer_max_bytes = PRODUCER_BUFFER_MAX_BYTES;
    config->accum.delivery_timeout_ms = PRODUCER_DELIVERY_TIMEOUT_MS;
    config->accum.in_flight_max = PRODUCER_IN_FLIGHT_MAX;
    config->codec = CODEC_NONE;
    config->transaction_timeout_ms = TRANSACTION_TIMEOUT_MS;
}

int producer_new(struct engine *engine, struct producer_host *host, const struct producer_config *config,
                 struct producer **out)
{
    struct producer *p = calloc(1, sizeof *p);

    if (p == NULL) {
        return ERR_NOMEM;
    }
    p->engine = engine;
    p->config = *config;
    accum_init(&p->accum, host, engine->pool, &config->accum, rng_next(&engine->rng));
    list_init(&p->active);
    list_init(&p->room_changed);
    list_init(&p->done);
    list_init(&p->unused);
    codec_scratch_init(&p->scratch, 0);
    p->producer_id = -1;
    p->next_epoch_wanted = true;
    p->transaction.number = 1;
    list_push_back(&engine->producers, &p->link);
    engine_wake_at(engine, 0);
    *out = p;
    return 0;
}

static void producer_destroy(struct producer *p)
{
    while (!list_empty(&p->unused)) {
        batch_free(list_entry(list_pop_front(&p->unused), struct batch, link));
    }
    outcomes_clear(&p->outcomes);
    accum_close(&p->accum);
    codec_scratch_close(&p->scratch);
    free(p->builds);
    free(p->picks);
    free(p);
}

void producer_mark(struct batch *b, int status, int64_t base_offset)
{
    assert(b->state != BATCH_DONE);
    if (b->state == BATCH_SENT) {
        b->partition->on_wire--;
    }
    b->state = BATCH_DONE;
    b->status = status;
    b->base_offset = base_offset;
}

void producer_trim(struct producer *p, struct producer_partition *pp)
{
    while (!list_empty(&pp->queue)) {
        struct batch *b = list_entry(pp->queue.next, struct batch, link);
        if (b->state != BATCH_DONE) {
            break;
        }
        list_remove(&b->link);
        list_push_back(&p->done, &b->link);
        pp->queue_count--;
        pp->room_new += !b->is_extra;
    }
    list_remove(&pp->room_link);
    list_push_back(&p->room_changed, &pp->room_link);
    if (list_empty(&pp->queue)) {
        list_remove(&pp->active_link);
    }
    engine_wake_at(p->engine, 0);
}

void producer_end(struct producer *p, struct batch *b, int status, int64_t base_offset)
{
    producer_mark(b, status, base_offset);
    producer_trim(p, b->partition);
}

static const char *partition_refusal(struct producer *p, const struct producer_partition *pp)
{
    const struct meta_topic *topic = pp->topic->meta;
    bool is_known = topic != NULL && pp->partition < topic->partition_count;

    return login_refusal(p->engine,
                         is_known ? meta_node_get(p->engine, topic->partitions[pp->partition].leader, NULL) : NULL);
}

const char *producer_delay_cause(struct producer *p, const char *topic)
{
    list_for_each (pos, &p->active) {
        const struct producer_partition *pp = list_entry(pos, struct producer_partition, active_link);
        if (strcmp(pp->topic->name, topic) != 0) {
            continue;
        }
        const char *refusal = partition_refusal(p, pp);
        if (refusal != NULL) {
            return refusal;
        }
        if (pp->last_error != 0) {
            return pp->last_text != NULL ? pp->last_text : err_text(pp->last_error);
        }
    }
    return "a partition has no leader that answers";
}

/* Says why a batch could not be sent in time. Even with a refused login it has waited that long, because a new token
 * would have saved it. */
static void producer_explain(struct producer *p, struct batch *b)
{
    const struct producer_partition *pp = b->partition;
    const char *last = pp->last_text != NULL ? pp->last_text
                       : pp->last_error != 0 ? err_text(pp->last_error)
                                             : "no answer";
    char text[2 * ERRMSG_SIZE];

    if (b->status == ERR_CANCELLED && p->engine->bootstrap.has_conflict) {
        b->status = ERR_CLUSTER_MISMATCH;
    }
    if (b->text != NULL || (b->status != ERR_UNKNOWN_OUTCOME && b->status != ERR_TIMEOUT)) {
        return;
    }
    const char *refusal = partition_refusal(p, pp);
    if (refusal != NULL) {
        last = refusal;
        b->status = b->status == ERR_TIMEOUT ? ERR_AUTHENTICATION : b->status;
    }
    snprintf(text, sizeof text, "%s; the last attempt for the partition ended with: %s", err_text(b->status), last);
    b->text = strdup(text); /* if there is no memory, there is only the code */
}

static void producer_count(struct producer *p, const struct batch *b)
{
    uint64_t records = (uint64_t)b->builder.count;

    if (b->status == 0) {
        p->counts.records_acknowledged += records;
        p->counts.bytes_acknowledged += b->size;
        p->counts.batches_acknowledged++;
    } else if (b->status == ERR_UNKNOWN_OUTCOME) {
        p->counts.records_unknown += records;
    } else {
        p->counts.records_failed += records;
    }
}

/* Reports the results of all batches that have ended, then frees their memory. */
static void producer_tell(struct producer *p)
{
    struct producer_host *host = p->accum.host;
    struct list told;

    list_init(&told);
    list_splice_back(&told, &p->done);
    if (list_empty(&told) && list_empty(&p->unused)) {
        return;
    }
    list_for_each (pos, &told) {
        struct batch *b = list_entry(pos, struct batch, link);
        producer_explain(p, b);
        if (host->delivered != NULL) {
            host->delivered(host, b);
        }
    }
    accum_lock(&p->accum);
    while (!list_empty(&told)) {
        struct batch *b = list_entry(list_pop_front(&told), struct batch, link);
        producer_count(p, b);
        outcomes_note(&p->outcomes, b);
        if (producer_has_transactions(p)) {
            transaction_told(p, b);
        }
        accum_settle(&p->accum, b);
    }
    while (!list_empty(&p->unused)) {
        accum_recycle(&p->accum, list_entry(list_pop_front(&p->unused), struct batch, link));
    }
    if (host->changed != NULL) {
        host->changed(host);
    }
    accum_unlock(&p->accum);
}

/* Applies what the cluster says about @t. Locked. Returns false if out of memory. */
static bool topic_follow(struct producer *p, struct accum_topic *t)
{
    const struct meta_topic *meta = t->meta;

    t->gone = meta_topic_gone(meta);
    t->asked_ns = meta->asked_ns;
    t->batch_max_bytes = meta->batch_max_bytes;
    t->is_schedule = meta->is_schedule;
    t->partitioner = p->config.accum.has_partitioner ? p->config.accum.partitioner : meta->partitioner;
    if (t->gone) {
        p->topics_gone = true;
    }
    return accum_topic_update(&p->accum, t, meta->partition_count, meta->error) == 0;
}

/* Asks about topics that get records but are not known, and applies new answers. Locked. */
static void producer_topics(struct producer *p)
{
    struct accum *a = &p->accum;
    struct meta *meta = &p->engine->meta;
    struct list wanted;

    list_init(&wanted);
    list_splice_back(&wanted, &a->topics_wanted);
    while (!list_empty(&wanted)) {
        struct accum_topic *t = list_entry(list_pop_front(&wanted), struct accum_topic, want_link);
        bool fresh = t->meta == NULL;

        if (fresh) {
            t->meta = meta_topic_acquire(p->engine, t->name);
        }
        if (t->meta != NULL) {
            t->meta->is_written = true;
        }
        if (t->meta == NULL || (fresh && t->meta->change != 0 && !topic_follow(p, t))) {
            list_push_back(&a->topics_wanted, &t->want_link); /* out of memory: again */
            engine_wake_at(p->engine, p->engine->now_ns + CLIENT_TICK_MS * NS_PER_MS);
        } else if (t->meta->partition_count == 0 || t->meta->error != 0) {
            meta_topic_refresh(p->engine, t->meta);
        }
    }
    for (struct list *pos = meta->changed.prev; pos != &meta->changed; pos = pos->prev) {
        const struct meta_topic *topic = list_entry(pos, struct meta_topic, change_link);
        struct accum_topic *t;

        if (topic->change <= p->changes_seen) {
            break; /* the newest stand last */
        }
        HASH_FIND(hh, a->topics, topic->name, strlen(topic->name), t);
        if (t != NULL && t->meta != NULL && !topic_follow(p, t)) {
            list_remove(&t->want_link);
            list_push_back(&a->topics_wanted, &t->want_link);
        }
    }
    p->changes_seen = meta->changes;
}

/* Ends all batches of topics that do not exist any more. Those that were certainly never written end with that
 * error. */
static void partition_gone(struct producer *p, struct producer_partition *pp)
{
    producer_rewind(pp);
    producer_reset(p, pp);
    list_for_each (pos, &pp->queue) {
        struct batch *b = list_entry(pos, struct batch, link);
        if (b->state != BATCH_DONE) {
            producer_mark(b, ERR_UNKNOWN_TOPIC, -1);
        }
    }
    producer_trim(p, pp);
}

/* Locked. */
static void producer_topics_gone(struct producer *p)
{
    struct accum_topic *t;
    struct accum_topic *next;

    p->topics_gone = false;
    HASH_ITER (hh, p->accum.topics, t, next) {
        if (t->gone) {
            accum_abort(&p->accum, t, ERR_UNKNOWN_TOPIC);
        }
    }
    list_for_each_safe (pos, &p->active) {
        struct producer_partition *pp = list_entry(pos, struct producer_partition, active_link);
        if (pp->topic->gone) {
            partition_gone(p, pp);
        }
    }
}

static void producer_intake(struct producer *p)
{
    struct accum *a = &p->accum;
    struct list fresh;
    uint64_t wake_ns;

    list_init(&fresh);
    accum_lock(a);
    while (!list_empty(&p->room_changed)) {
        struct producer_partition *pp =
            list_entry(list_pop_front(&p->room_changed), struct producer_partition, room_link);
        accum_give_room(a, pp, pp->room_new);
        pp->room_new = 0;
    }
    producer_topics(p);
    if (p->topics_gone) {
        producer_topics_gone(p);
    }
    if (p->engine->now_ns >= p->tick_ns) {
        accum_expire(a, p->engine->now_ns);
        accum_unstick(a, p->at_answering_nodes);
    }
    wake_ns = accum_drain(a, p->engine->now_ns, &fresh);
    while (!list_empty(&a->expired)) {
        struct batch *b = list_entry(list_pop_front(&a->expired), struct batch, link);
        struct producer_partition *pp = b->partition;
        b->is_extra = !list_empty(&pp->queue); /* results are reported in order, so it waits behind the older ones */
        pp->queue_count += b->is_extra;
        list_push_back(b->is_extra ? &pp->queue : &p->done, &b->link);
        engine_wake_at(p->engine, 0);
    }
    if (!list_empty(&a->all)) {
        engine_wake_at(p->engine, p->engine->now_ns + CLIENT_TICK_MS * NS_PER_MS);
    }
    accum_unlock(a);
    engine_wake_at(p->engine, wake_ns);
    while (!list_empty(&fresh)) {
        struct batch *b = list_entry(list_pop_front(&fresh), struct batch, link);
        struct producer_partition *pp = b->partition;
        if (list_empty(&pp->queue)) {
            list_push_back(&p->active, &pp->active_link);
        }
        list_push_back(&pp->queue, &b->link);
        pp->queue_count++;
    }
}

void producer_turn(struct producer *p)
{
    bool tick = p->engine->now_ns >= p->tick_ns;

    if (p->engine->bootstrap.has_conflict) {
        producer_drop(p);
    }
    if (tick) {
        producer_tick(p);
    }
    producer_tell(p);
    producer_intake(p);
    if (tick) {
        p->tick_ns = p->engine->now_ns + CLIENT_TICK_MS * NS_PER_MS;
    }
    if (producer_has_transactions(p)) {
        transaction_turn(p);
    } else {
        producer_identity(p);
    }
    producer_send(p);
}

/* The user may write to no topic. Batches without a sequence number were certainly not written. */
static void identity_refused(struct producer *p, int status)
{
    list_for_each_safe (pos, &p->active) {
        struct producer_partition *pp = list_entry(pos, struct producer_partition, active_link);
        list_for_each (bpos, &pp->queue) {
            struct batch *b = list_entry(bpos, struct batch, link);
            if (b->state != BATCH_DONE && !b->stamped) {
                producer_mark(b, status, -1);
            }
        }
        meta_topic_refresh(p->engine, pp->topic->meta); /* so that the node notes which right is missing */
        producer_trim(p, pp);
    }
}

static void identity_done(struct engine_call *call, int status, const struct frame *frame)
{
    struct producer *p = call->owner;
    Cairn__Native__InitProducerIdResponse *m = NULL;

    p->identity_call = NULL;
    p->identity_retry_ns = p->engine->now_ns + IDENTITY_RETRY_MS * NS_PER_MS;
    engine_wake_at(p->engine, 0);
    if (status == 0) {
        m = cairn__native__init_producer_id_response__unpack(NULL, frame->header.message_length, frame->message);
    }
    if (m == NULL) {
        if (status != 0 && !err_retriable(status)) {
            p->producer_id = -1; /* the node no longer accepts this id */
        }
        if (status == ERR_FORBIDDEN || status == ERR_AUTHENTICATION) {
            identity_refused(p, status == ERR_FORBIDDEN ? ERR_TOPIC_FORBIDDEN : status);
        }
        return;
    }
    if (m->producer_id < 0 || m->producer_epoch < 0 || m->producer_epoch > INT16_MAX ||
        (m->producer_id == p->producer_id && m->producer_epoch <= p->producer_epoch)) {
        p->producer_id = -1; /* there is no higher epoch for this id */
    } else {
        p->producer_id = m->producer_id;
        p->producer_epoch = (int16_t)m->producer_epoch;
        p->next_epoch_wanted = false;
    }
    cairn__native__init_producer_id_response__free_unpacked(m, NULL);
}

void producer_identity(struct producer *p)
{
    Cairn__Native__InitProducerIdRequest m = CAIRN__NATIVE__INIT_PRODUCER_ID_REQUEST__INIT;

    if (!p->next_epoch_wanted || p->identity_call != NULL || p->closed) {
        return;
    }
    if (p->engine->now_ns < p->identity_retry_ns) {
        engine_wake_at(p->engine, p->identity_retry_ns);
        return;
    }
    m.producer_id = p->producer_id;
    m.producer_epoch = p->producer_id >= 0 ? p->producer_epoch : -1;
    p->identity_call = call_start(p->engine, &m, 0, IDENTITY_TIMEOUT_MS * NS_PER_MS, identity_done, p);
    if (p->identity_call == NULL) {
        p->identity_retry_ns = p->engine->now_ns + IDENTITY_RETRY_MS * NS_PER_MS;
        engine_wake_at(p->engine, p->identity_retry_ns);
    }
}

void producer_drop(struct producer *p)
{
    struct accum *a = &p->accum;
    bool certain = producer_has_transactions(p);

    list_for_each_safe (pos, &p->active) {
        struct producer_partition *pp = list_entry(pos, struct producer_partition, active_link);
        list_for_each (bpos, &pp->queue) {
            struct batch *b = list_entry(bpos, struct batch, link);
            if (b->state != BATCH_DONE) {
                producer_mark(b, b->ever_sent && !certain ? ERR_UNKNOWN_OUTCOME : ERR_CANCELLED, -1);
            }
        }
        pp->stale = true;
        pp->retrying = false;
        pp->reset_wanted = false;
        producer_trim(p, pp);
    }
    accum_lock(a);
    accum_abort(a, NULL, ERR_CANCELLED);
    list_splice_back(&p->done, &a->expired);
    accum_unlock(a);
}

int producer_close(struct producer *p)
{
    struct accum *a = &p->accum;
    struct accum_topic *t;
    struct accum_topic *next;

    p->closed = true;
    if (p->identity_call != NULL) {
        call_cancel(p->identity_call);
        p->identity_call = NULL;
    }
    transaction_close(p);
    accum_lock(a);
    a->closed = true;
    accum_unlock(a);
    producer_drop(p);
    producer_tell(p);
    int untold = outcomes_untold(&p->outcomes);
    HASH_ITER (hh, a->topics, t, next) {
        if (t->meta != NULL) {
            meta_topic_release(p->engine, t->meta);
        }
    }
    list_remove(&p->link);
    if (p->requests == 0) {
        producer_destroy(p);
    }
    return untold;
}

/* See producer_build.h. This is the last thing that happens to a request. */
void producer_release(struct request *r)
{
    struct producer_entry *entries = r->extra;
    struct producer *p = r->owner;

    for (uint32_t i = 0; i < r->payload_count; i++) {
        struct batch *b = entries[i].batch;
        if (--b->requests > 0 || !b->told) {
            continue;
        }
        if (p->closed) {
            batch_free(b);
        } else {
            list_push_back(&p->unused, &b->link);
            engine_wake_at(p->engine, 0);
        }
    }
    p->requests--;
    if (p->closed && p->requests == 0) {
        producer_destroy(p);
    }
}
