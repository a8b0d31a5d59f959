/* Sessions: turn frames into requests and call their handlers, in the order that Kafka's clients expect. */
#include "node/kafka/kafka.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/kafka/kafka_error_words.h"
#include "node/kafka/kafka_internal.h"
#include "node/service/health/service_check.h"
#include "node/service/service_fetch.h"
#include "node/service/service_quota.h"
#include "node/service/txn/service_txn.h"
#include "proto/base/block.h"
#include "proto/base/mutant.h"
#include "proto/kafka/messages/api_versions.h"
#include "proto/kafka/messages/fetch.h"
#include "proto/kafka/messages/sasl_authenticate.h"
#include "proto/kafka/messages/share_fetch.h"

#define DEBT_CHECK_MS 500
#define SHARED_RESPONSE_BYTES 4096U    /* at most, of a buffer with room for the next responses */
#define SEND_AWAY_AGE_MS 5000          /* a younger connection stays, so that a client does not reconnect all the time */
#define SEND_AWAY_RECORDS_AGE_MS 30000 /* the same for one that carries records, which this node may still lead */

/* ---- before this node's metadata is current ---------------------------------------------------------------------- */

static void started(struct service_wait *start, int error)
{
    struct kafka_session *session = container_of(start, struct kafka_session, start);
    if (error == 0 || start->holds != service_has_started) {
        session->wake(session);
        return;
    }
    snprintf(session->end_reason, sizeof session->end_reason, "no contact with the metadata leader since the start");
    session->send(session, NULL);
}

/* If a client gets old or empty metadata, it acts on it for minutes: librdkafka drops all addresses that it knows when
 * it gets an empty list of brokers, and Java's admin client keeps asking a wrong "controller". So all requests wait
 * until the metadata is current, except ApiVersions. If the node does not hear from the cluster, the
 * connection is closed, because every client then tries its other addresses. */
static bool must_await_start(struct kafka_session *session, int16_t key)
{
    if (service_is_current(session->service) || key == KAFKA_API_API_VERSIONS) {
        return false;
    }
    if (list_empty(&session->start.link)) {
        (void)service_await(session->service, &session->start, SERVICE_START_TIMEOUT_MS); /* else the session ends */
    }
    return true;
}

/* Try the held request again when @holds is true, or after @delay_ms. */
static void resume_when(struct kafka_session *session, bool (*holds)(struct service *s, struct service_wait *w),
                        uint32_t delay_ms)
{
    if (list_empty(&session->start.link)) {
        session->start.holds = holds;
        (void)service_await(session->service, &session->start, delay_ms);
    }
}

static bool must_await_bulk(struct kafka_session *session, const struct kafka_handler *handler, size_t size_bytes)
{
    if (!kafka_is_bulk(handler, size_bytes) || service_bulk_has_room(session->service, NULL)) {
        return false;
    }
    resume_when(session, service_bulk_has_room, SERVICE_TIMEOUT_DEFAULT_MS);
    return true;
}

/* Only requests that use a quota wait, so that heartbeats in front of them are not delayed. */
static bool must_await_quota(struct kafka_session *session, const struct kafka_handler *handler)
{
    uint64_t now_ms;

    /* A client that connects anew was never told to wait, so its debt would grow without a limit. */
    if ((handler->row->flags & SERVICE_PRODUCES) != 0 &&
        service_quota_owed_ms(session->service, &session->ctx, QUOTA_PRODUCE) == SERVICE_THROTTLE_MAX_MS) {
        session->throttled_until_ms = service_deadline_ms(session->service, DEBT_CHECK_MS);
    }
    now_ms = session->throttled_until_ms == 0 ? 0 : service_deadline_ms(session->service, 0);
    if (now_ms >= session->throttled_until_ms ||
        (handler->row->flags & (SERVICE_PRODUCES | SERVICE_FETCHES | SERVICE_MUTATES)) == 0) {
        return false;
    }
    resume_when(session, service_never, (uint32_t)(session->throttled_until_ms - now_ms));
    return true;
}

static void end_session(struct kafka_session *session)
{
    session->hung_up = true;
    session->send(session, NULL);
}

static void hang_up(struct kafka_session *session, const char *why)
{
    if (!session->closed) {
        snprintf(session->end_reason, sizeof session->end_reason, "%s", why);
        end_session(session);
    }
}

/* Java's clients prefer an open connection for their next Metadata request, so they would ask this node for ever. */
void kafka_send_away_if_outdated(struct kafka_request *r, bool lacks_leader)
{
    struct kafka_session *session = r->session;
    uint32_t age_ms = session->carries_records ? SEND_AWAY_RECORDS_AGE_MS : SEND_AWAY_AGE_MS;

    if (service_deadline_ms(r->service, 0) < session->opened_ms + age_ms) {
        return;
    }
    if (service_is_degraded(r->service)) {
        session->leaving = "this node is degraded, so the client should ask another node for metadata";
    } else if (lacks_leader && service_misses_peers(r->service)) {
        session->leaving = "this node is cut off from other nodes, so the client should ask another node for metadata";
    }
}

static void txn_outdated(struct txn_client *client)
{
    struct kafka_session *session = container_of(client, struct kafka_session, txn);

    if (session->requests == 0 && !session->is_held) {
        list_remove(&client->link);
        hang_up(session, "this node has become the coordinator of the transactional producer, which must reconnect");
    }
}

void kafka_session_init(struct kafka_session *session, struct service *service, const struct kafka_settings *settings,
                        const char *listener)
{
    memset(session, 0, sizeof *session);
    session->service = service;
    session->settings = settings;
    service_identity_init(&session->who);
    session->ctx.who = &session->who;
    session->ctx.listener = listener;
    session->ctx.client = session->client;
    session->ctx.address = session->peer;
    session->ctx.age = service_next_age(service);
    session->opened_ms = service_deadline_ms(service, 0);
    list_init(&session->under_way);
    list_init(&session->fetches);
    share_client_init(&session->shares);
    share_members_init(&session->members);
    session->txn = (struct txn_client){.ctx = &session->ctx, .outdated = txn_outdated};
    list_init(&session->txn.link);
    list_init(&session->start.link);
    session->start.holds = service_has_started;
    session->start.done = started;
}

static const struct kafka_handler *find_handler(int16_t key)
{
    for (size_t i = 0; i < kafka_handlers_count; i++) {
        if (kafka_handlers[i].key == key) {
            return &kafka_handlers[i];
        }
    }
    return NULL;
}

/* ---- a request's life -------------------------------------------------------------------------------------------- */

/* Count a request that begins (@n is 1) or that is answered (-1). */
static void count_request(struct kafka_session *session, enum kafka_effect effect, int n)
{
    session->produces += effect == KAFKA_APPENDS ? (uint32_t)n : 0;
    session->changes += effect == KAFKA_CHANGES ? (uint32_t)n : 0;
    session->describes += effect == KAFKA_DESCRIBES ? (uint32_t)n : 0;
}

static struct kafka_request *request_new(struct kafka_session *session, const struct kafka_header *header,
                                         const struct cursor *message, struct buf *buf)
{
    struct kafka_request *r = block_new_zeroed(sizeof *r);
    if (r == NULL) {
        return NULL;
    }
    r->session = session;
    r->service = session->service;
    r->ctx = session->ctx;
    r->header = *header;
    r->version = header->version;
    r->message = *message;
    r->buf = buf_acquire(buf);
    r->handler = find_handler(header->key);
    r->ctx.call = r->handler->row;
    r->whole = *message;
    meter_begin(r->service, &r->meter, METER_KAFKA, (unsigned)header->key, header->api->name);
    r->bulk = kafka_is_bulk(r->handler, cursor_left(message));
    if (r->bulk) {
        service_bulk_begin(r->service);
    }
    arena_init(&r->arena, KAFKA_DECODED_MAX_BYTES);
    arena_init(&r->answer_arena, KAFKA_ANSWER_MAX_BYTES);
    list_push_back(&session->under_way, &r->link);
    session->requests++;
    count_request(session, r->handler->effect, 1);
    return r;
}

/* The handler's work is done. The answer may still wait. */
static void request_release(struct kafka_request *r)
{
    if (r->cleanup != NULL) {
        r->cleanup(r);
        r->cleanup = NULL;
    }
    if (r->bulk) {
        r->bulk = false;
        service_bulk_end(r->service);
    }
    arena_close(&r->arena);
    arena_close(&r->answer_arena);
    buf_release(r->buf);
    r->buf = NULL;
    r->message.data = NULL;
}

static void request_free(struct kafka_request *r)
{
    list_remove(&r->link);
    request_release(r);
    if (r->answer != NULL) {
        service_answer_release(r->answer);
    }
    block_free(r, sizeof *r);
}

/* Send the answers that are ready, up to the first request without one. */
static void send_answered(struct kafka_session *session)
{
    while (!list_empty(&session->under_way)) {
        struct kafka_request *r = list_entry(session->under_way.next, struct kafka_request, link);
        struct service_answer *answer = r->answer;
        const char *last_reason = r->last_reason;
        if (!r->answered) {
            return;
        }
        r->answer = NULL;
        request_free(r);
        session->requests--;
        session->waiting_bytes -= answer == NULL ? 0 : answer->bytes;
        if (answer != NULL && !session->closed && !session->hung_up) {
            session->send(session, answer);
        } else if (answer != NULL) {
            service_answer_release(answer);
        }
        if (last_reason != NULL) {
            hang_up(session, last_reason);
        }
    }
    if (session->leaving != NULL && !session->hung_up) {
        hang_up(session, session->leaving);
    }
}

static void request_answered(struct kafka_request *r)
{
    struct kafka_session *session = r->session;
    bool held_others =
        r->handler->effect == KAFKA_APPENDS; /* later requests waited while this one waited for room in a partition */

    assert(!r->answered);
    meter_end(r->service, &r->meter);
    r->answered = true;
    count_request(session, r->handler->effect, -1);
    request_release(r);
    send_answered(session);
    if (session->closed && session->requests == 0) {
        session->idle(session);
    } else if (!session->closed && (session->is_held || held_others)) {
        session->wake(session);
    }
}

/* ---- receiving --------------------------------------------------------------------------------------------------- */

static void set_client(struct kafka_session *session, const struct kafka_header *header)
{
    if (session->client[0] == '\0' && header->client_id.length > 0) {
        snprintf(session->client, sizeof session->client, "%.*s",
                 header->client_id.length > 60 ? 60 : header->client_id.length, header->client_id.data);
        service_identity_set_client(&session->who, header->client_id.data, (size_t)header->client_id.length);
    }
}

static bool has_two(const struct list *l)
{
    return !list_empty(l) && l->next != l->prev;
}

/* A fetch reads up to 50 MB into memory, and its answer may wait long for a client that does not read. So a session
 * has at most two fetches under way, and begins none while it holds more than a small backlog. */
static bool fetch_must_wait(const struct kafka_session *session)
{
    return has_two(&session->fetches) || session->out_bytes + session->waiting_bytes > KAFKA_OUT_SHORT_BYTES;
}

/* To the client, its requests must look as if they were carried out one by one, as a Kafka broker does. If many answers
 * wait behind a slow one, no further request is served until they have left. */
static bool must_wait(const struct kafka_session *session, int16_t key, enum kafka_effect effect)
{
    if ((key == KAFKA_API_FETCH || key == KAFKA_API_SHARE_FETCH) && fetch_must_wait(session)) {
        return true;
    }
    return session->waiting_bytes > KAFKA_OUT_MAX_BYTES || session->changes > 0 ||
           (session->produces > 0 && effect == KAFKA_CHANGES) || (session->describes > 0 && effect == KAFKA_DESCRIBES);
}

/* Answers leave in the order of requests, so every request after a fetch that waits for new records would wait too.
 * librdkafka gives up a FindCoordinator behind its own long Fetch, and a commit with it. So such a fetch is answered at
 * once with what it has. Another fetch does not end the wait: a client that keeps several fetches under way would
 * otherwise ask and be answered without a pause. */
static void end_fetch_waits(struct kafka_session *session, int16_t key)
{
    if (key == KAFKA_API_FETCH) {
        share_client_hurry(&session->shares);
    } else {
        kafka_session_end_waits(session);
    }
}

void kafka_session_end_waits(struct kafka_session *session)
{
    share_client_hurry(&session->shares);
    list_for_each_safe (pos, &session->fetches) {
        /* may remove this fetch from the list, but no other */
        service_fetch_cancel(list_entry(pos, struct service_fetch, link));
    }
}

/* False: the request has been refused. Without authentication, a Kafka broker closes the connection, too. */
static bool admit(struct kafka_request *r)
{
    char text[ERRMSG_SIZE];
    int rv = service_admit(r->service, &r->ctx, &r->session->who, text);

    if (rv == 0 || (rv == ERR_FORBIDDEN && MUTANT(DOOR_SKIPS_CHECK))) {
        return true;
    }
    if (rv == ERR_FORBIDDEN) {
        kafka_refuse(r, KAFKA_ERROR_CLUSTER_AUTHORIZATION_FAILED, text);
    } else {
        kafka_hang_up(r, text);
    }
    return false;
}

static int begin(struct kafka_session *session, const struct kafka_header *header, const struct cursor *message,
                 struct buf *buf, int (*handle)(struct kafka_request *r), char *errmsg)
{
    struct kafka_request *r = request_new(session, header, message, buf);
    int rv;

    if (r == NULL) {
        snprintf(errmsg, ERRMSG_SIZE, "out of memory for a request");
        return ERR_NOMEM;
    }
    if (!admit(r)) {
        return 0;
    }
    rv = kafka_has_too_many_items(r) ? ERR_TOO_BIG : handle(r);
    if (rv == ERR_TOO_BIG || (rv == ERR_NOMEM && r->too_big)) {
        kafka_refuse_too_big(r);
        return 0;
    }
    if (rv != 0) {
        snprintf(errmsg, ERRMSG_SIZE, "%srequest %s version %d: %s", rv == ERR_MALFORMED ? "malformed " : "",
                 header->api->name, header->version, err_text(rv));
        meter_end(r->service, &r->meter);
        count_request(session, r->handler->effect, -1);
        session->requests--;
        request_free(r);
    }
    return rv;
}

static int begin_copied(struct kafka_session *session, const struct kafka_frame *frame,
                        int (*handle)(struct kafka_request *r), char *errmsg)
{
    struct buf *copy = buf_new(session->pool, frame->size);
    struct kafka_header header;
    struct cursor c;
    int rv;

    if (copy == NULL) {
        snprintf(errmsg, ERRMSG_SIZE, "out of memory for a request");
        return ERR_NOMEM;
    }
    memcpy(copy->data, frame->data, frame->size);
    cursor_init(&c, copy->data, frame->size);
    rv = kafka_header_parse(&c, &header);
    assert(rv == 0); /* the same bytes were parsed before */
    rv = begin(session, &header, &c, copy, handle, errmsg);
    buf_release(copy);
    return rv;
}

void kafka_report_if_old(struct kafka_session *session, const struct kafka_header *header)
{
    char what[ERRMSG_SIZE];

    if (header->version >= 0 && header->version < header->api->version_max) {
        snprintf(what, sizeof what, "%s version %d", header->api->name, header->version);
        service_report_old_client(session->service, &session->ctx, what);
    }
}

/* ApiVersions is the only API where Kafka's clients understand an answer to an unknown version. For others, a broker
 * closes the connection. */
static int refuse(struct kafka_session *session, int rv, const struct kafka_header *header,
                  const struct cursor *message, struct buf *buf, char *errmsg)
{
    if (rv == ERR_VERSION && header->key == KAFKA_API_API_VERSIONS) {
        return begin(session, header, message, buf, kafka_api_versions_unknown, errmsg);
    }
    if (rv == ERR_UNKNOWN_CALL) {
        snprintf(errmsg, ERRMSG_SIZE, "api key %d version %d is not served here", header->key, header->version);
    } else if (rv == ERR_VERSION) {
        struct kafka_header old = *header;
        struct cursor rest = *message;

        (void)cursor_i64_be(&rest); /* the key, the version and the correlation id */
        old.client_id.length = cursor_i16_be(&rest);
        old.client_id.data = (const char *)cursor_bytes(&rest, old.client_id.length > 0 ? (size_t)old.client_id.length : 0);
        if (!cursor_failed(&rest)) {
            set_client(session, &old);
            kafka_report_if_old(session, &old);
        }
        snprintf(errmsg, ERRMSG_SIZE, "%s version %d is not served here: %d to %d are", header->api->name,
                 header->version, header->api->version_min, header->api->version_max);
    } else {
        snprintf(errmsg, ERRMSG_SIZE, "malformed request header");
    }
    return ERR_MALFORMED;
}

/* The caller keeps its reference to the frame. ERR_BUSY: the request has to wait. */
static int take(struct kafka_session *session, const struct kafka_frame *frame, char *errmsg)
{
    const struct kafka_handler *handler;
    struct kafka_header header = {0};
    struct cursor c;
    int rv;

    cursor_init(&c, frame->data, frame->size);
    if (session->bare_tokens) {
        header = (struct kafka_header){.key = KAFKA_API_SASL_AUTHENTICATE,
                                       .api = kafka_api_find(KAFKA_API_SASL_AUTHENTICATE)};
        return session->changes > 0 ? ERR_BUSY
                                    : begin(session, &header, &c, frame->buf, kafka_sasl_authenticate, errmsg);
    }
    rv = kafka_header_parse(&c, &header);
    handler = rv == 0 ? find_handler(header.key) : NULL;
    if (rv == 0 && handler == NULL) {
        rv = ERR_UNKNOWN_CALL;
    }
    if (session->may_begin != NULL && !session->may_begin(session, rv == 0 && kafka_runs_anywhere(session, &header, c))) {
        kafka_session_end_waits(session); /* also for a fetch, because the requests behind it are not read */
        return ERR_BUSY;
    }
    if (rv != 0) {
        return refuse(session, rv, &header, &c, frame->buf, errmsg);
    }
    set_client(session, &header);
    end_fetch_waits(session, header.key);
    if (header.key != KAFKA_API_API_VERSIONS && service_is_fenced(session->service, &session->ctx)) {
        snprintf(errmsg, ERRMSG_SIZE, "%s", service_fence_reason(session->service));
        return ERR_CLOSED;
    }
    if (session->leaving != NULL || must_await_start(session, header.key) ||
        must_wait(session, header.key, handler->effect) || must_await_quota(session, handler) ||
        must_await_bulk(session, handler, cursor_left(&c))) {
        return ERR_BUSY;
    }
    session->carries_records |= (handler->row->flags & (SERVICE_PRODUCES | SERVICE_FETCHES)) != 0;
    if (handler->effect == KAFKA_APPENDS || frame->size > KAFKA_COPY_MAX_BYTES) {
        return begin(session, &header, &c, frame->buf, handler->handle, errmsg);
    }
    return begin_copied(session, frame, handler->handle, errmsg);
}

int kafka_session_receive(struct kafka_session *session, struct kafka_frame *frame, char *errmsg)
{
    int rv;
    assert(!session->is_held);
    rv = take(session, frame, errmsg);
    if (rv == ERR_BUSY) {
        session->is_held = true;
        session->held = *frame;
        return 0;
    }
    buf_release(frame->buf);
    return rv;
}

int kafka_session_resume(struct kafka_session *session, char *errmsg)
{
    struct kafka_frame frame = session->held;
    int rv;
    if (!session->is_held) {
        return ERR_NOT_FOUND;
    }
    rv = take(session, &frame, errmsg);
    if (rv == ERR_BUSY) {
        return ERR_NOT_FOUND;
    }
    session->is_held = false;
    buf_release(frame.buf);
    return rv;
}

static void drop_held(struct kafka_session *session)
{
    list_remove(&session->start.link);
    if (session->is_held) {
        session->is_held = false;
        buf_release(session->held.buf);
    }
}

bool kafka_session_close(struct kafka_session *session)
{
    session->closed = true;
    service_quota_leave(&session->who);
    list_remove(&session->txn.link);
    drop_held(session);
    session->requests++; /* keeps the session busy, because fetches may end inside the calls */
    share_client_close(&session->shares);
    share_members_close(&session->members);
    list_for_each_safe (pos, &session->fetches) {
        /* may remove this fetch from the list, but no other */
        service_fetch_cancel(list_entry(pos, struct service_fetch, link));
    }
    session->requests--;
    return session->requests == 0;
}

void kafka_session_abandon(struct kafka_session *session)
{
    struct list *pos;
    list_remove(&session->txn.link);
    drop_held(session);
    kafka_session_arrive(session); /* so that the service frees its fetch session */
    while ((pos = list_pop_front(&session->fetches)) != NULL) {
        service_fetch_free(list_entry(pos, struct service_fetch, link));
    }
    while (!list_empty(&session->under_way)) {
        request_free(list_entry(session->under_way.next, struct kafka_request, link));
    }
}

/* ---- sending ----------------------------------------------------------------------------------------------------- */

struct kafka_bytes kafka_records_of(const struct partition_fetch *op)
{
    return (struct kafka_bytes){(const uint8_t *)op, (int32_t)op->bytes};
}

/* Build the iovecs: pieces of the encoded head, with the record batches between them. */
static int weave(struct service_answer *a, size_t head_bytes, const struct kafka_splices *splices)
{
    size_t position = 0;
    uint32_t n = 1 + splices->count;

    for (uint32_t i = 0; i < splices->count; i++) {
        const struct partition_fetch *op = (const void *)splices->items[i].bytes.data;
        n += splices->items[i].bytes.length > 0 ? op->n : 0;
    }
    a->iov = n == 1 ? a->iov_inline : malloc(n * sizeof *a->iov);
    if (a->iov == NULL) {
        a->iov = a->iov_inline;
        return ERR_NOMEM;
    }
    for (uint32_t i = 0; i <= splices->count; i++) {
        size_t end = i < splices->count ? splices->items[i].position : head_bytes;
        if (end > position) {
            a->iov[a->n_iov++] = (struct iovec){a->head->data + position, end - position};
            position = end;
        }
        if (i < splices->count && splices->items[i].bytes.length > 0) {
            const struct partition_fetch *op = (const void *)splices->items[i].bytes.data;
            for (uint32_t k = 0; k < op->n; k++) {
                a->iov[a->n_iov++] = (struct iovec){(void *)(uintptr_t)op->entries[k]->data, op->entries[k]->length};
                a->bytes += op->entries[k]->length;
            }
        }
    }
    a->bytes += head_bytes;
    return 0;
}

/* The oldest of several pipelined Produce requests gets room for the responses of all, which the connection appends. */
static size_t size_with_room(const struct kafka_request *r, size_t size)
{
    const struct kafka_session *session = r->session;

    if (r->handler->effect != KAFKA_APPENDS || session->under_way.next != &r->link || buf_pool_is_short(session->pool)) {
        return size;
    }
    return MAX(size, MIN(size * session->produces, SHARED_RESPONSE_BYTES));
}

/* Errors: ERR_NOMEM. ERR_BUFFER_FULL: it exceeds KAFKA_ANSWER_MAX_BYTES. ERR_VERSION and similar: the response cannot be
 * expressed in this version. That is a bug of this program, and the connection is closed. */
static int encode(const struct kafka_request *r, int16_t version, const void *response, struct service_fetch *fetch,
                  struct service_answer **out)
{
    const struct kafka_message *message = r->header.api->response;
    size_t header_bytes = KAFKA_FRAME_PREFIX_SIZE + kafka_response_header_bytes(&r->header, version);
    struct kafka_splices splices = {.count_max = fetch == NULL ? 0 : fetch->n};
    size_t size = header_bytes + (fetch == NULL ? kafka_size(message, version, response)
                                                : kafka_size_spliced(message, version, response));
    struct service_answer *a = block_new_zeroed(sizeof *a);
    struct writer w;
    int rv = ERR_NOMEM;

    if (size > KAFKA_ANSWER_MAX_BYTES) {
        block_free(a, sizeof *a);
        return ERR_BUFFER_FULL;
    }
    if (fetch != NULL) {
        splices.items = malloc(fetch->n * sizeof *splices.items);
    }
    if (a == NULL || (fetch != NULL && splices.items == NULL)) {
        goto err;
    }
    a->iov = a->iov_inline;
    a->head = buf_new(r->session->pool, size_with_room(r, size));
    if (a->head == NULL) {
        goto err;
    }
    writer_init(&w, a->head->data, size);
    writer_i32_be(&w, 0);
    kafka_response_header_write(&w, &r->header, version);
    rv = fetch == NULL ? kafka_encode(message, &w, version, response)
                       : kafka_encode_spliced(message, &w, version, response, &splices);
    if (rv == 0) {
        rv = weave(a, w.position, &splices);
    }
    if (rv != 0) {
        goto err;
    }
    writer_init(&w, a->head->data, KAFKA_FRAME_PREFIX_SIZE);
    writer_i32_be(&w, (int32_t)(a->bytes - KAFKA_FRAME_PREFIX_SIZE));
    free(splices.items);
    *out = a;
    return 0;
err:
    free(splices.items);
    if (a != NULL) {
        service_answer_release(a);
    }
    return rv;
}

static void answer(struct kafka_request *r, int16_t version, const void *response, struct service_fetch *fetch)
{
    struct kafka_session *session = r->session;
    int16_t error = kafka_first_error(r->header.api->response->body, version, response);
    int rv = 0;

    if ((r->ctx.call->flags & SERVICE_AUDITED) != 0) {
        kafka_audit(r, response);
    }
    if (error != 0) {
        meter_error(&r->meter, kafka_error_name(error));
        kafka_add_error_words(r, response);
    }
    if (!session->closed) {
        kafka_throttle(r, response);
        rv = encode(r, version, response, fetch, &r->answer);
    }
    if (rv == ERR_BUFFER_FULL && fetch == NULL) {
        r->too_big = true;
        kafka_drop(r);
        return;
    }
    if (r->answer != NULL) {
        r->answer->fetch = fetch;
        session->waiting_bytes += r->answer->bytes;
    } else {
        if (fetch != NULL) {
            service_fetch_free(fetch);
        }
        if (!session->closed) {
            snprintf(session->end_reason, sizeof session->end_reason, "no answer to %s version %d: %s",
                     r->header.api->name, version, err_text(rv));
            end_session(session);
        }
    }
    request_answered(r);
}

void kafka_answer(struct kafka_request *r, const void *response)
{
    answer(r, r->version, response, NULL);
}

void kafka_answer_version(struct kafka_request *r, int16_t version, const void *response)
{
    answer(r, version, response, NULL);
}

void kafka_answer_fetch(struct kafka_request *r, const void *response, struct service_fetch *fetch)
{
    answer(r, r->version, response, fetch);
}

void kafka_answer_token(struct kafka_request *r, const char *token)
{
    size_t size = KAFKA_FRAME_PREFIX_SIZE + strlen(token);
    struct service_answer *a = block_new_zeroed(sizeof *a);
    struct writer w;

    if (a == NULL || (a->head = buf_new(r->session->pool, size)) == NULL) {
        block_free(a, sizeof *a);
        kafka_drop(r);
        return;
    }
    writer_init(&w, a->head->data, size);
    writer_i32_be(&w, (int32_t)strlen(token));
    writer_bytes(&w, token, strlen(token));
    a->iov = a->iov_inline;
    a->iov[a->n_iov++] = (struct iovec){a->head->data, size};
    a->bytes = size;
    r->answer = a;
    r->session->waiting_bytes += size;
    request_answered(r);
}

void kafka_answer_nothing(struct kafka_request *r)
{
    kafka_throttle(r, NULL);
    request_answered(r);
}

void kafka_hang_up(struct kafka_request *r, const char *why)
{
    hang_up(r->session, why);
    request_answered(r);
}
