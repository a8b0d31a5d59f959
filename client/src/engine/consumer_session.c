#include "client/src/engine/consumer_session.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "client/src/engine/conn.h"

/* ---- members ----------------------------------------------------------------------------------------------------- */

static void free_if_unused(struct consumer_session *s)
{
    if (s->n_members == 0 && !s->busy) { /* the node's side expires */
        list_remove(&s->link);
        free(s);
    }
}

static void forget(struct consumer_session *s, struct consumer_partition *p)
{
    if (p->in_session.known) {
        assert(s->n_forgotten < CONSUMER_REQUEST_PARTITIONS_MAX);
        memcpy(s->forgotten[s->n_forgotten].topic_id, p->topic_id, sizeof p->topic_id);
        s->forgotten[s->n_forgotten++].partition = p->partition;
        p->in_session.known = false;
    }
}

/* The node drops forgotten partitions last, so one that comes back must not be among them. */
static void unforget(struct consumer_session *s, const struct consumer_partition *p)
{
    for (unsigned i = 0; i < s->n_forgotten; i++) {
        if (s->forgotten[i].partition == p->partition &&
            memcmp(s->forgotten[i].topic_id, p->topic_id, sizeof p->topic_id) == 0) {
            s->n_forgotten--;
            s->forgotten[i] = s->forgotten[s->n_forgotten];
            return;
        }
    }
}

void consumer_session_leave(struct consumer_partition *p)
{
    struct consumer_session *s = p->session;

    if (s != NULL) {
        forget(s, p);
        list_remove(&p->in_session.link);
        p->session = NULL;
        s->n_members--;
        free_if_unused(s);
    }
}

static struct consumer_session *session_with_room(struct consumer *c, const struct conn *conn)
{
    struct consumer_session *s;

    list_for_each (pos, &c->sessions) {
        s = list_entry(pos, struct consumer_session, link);
        if (s->conn_serial == conn->serial && s->n_members < CONSUMER_REQUEST_PARTITIONS_MAX) {
            return s;
        }
    }
    s = calloc(1, sizeof *s);
    if (s != NULL) {
        s->conn_serial = conn->serial;
        list_init(&s->members);
        list_push_back(&c->sessions, &s->link);
    }
    return s;
}

struct consumer_session *consumer_session_join(struct consumer_partition *p, const struct conn *conn)
{
    struct consumer *c = p->consumer;

    if (p->session != NULL && p->session->conn_serial != conn->serial) {
        consumer_session_leave(p);
    }
    if (p->session == NULL && HASH_COUNT(c->index) >= c->config.session_partitions_min) {
        p->session = session_with_room(c, conn);
        if (p->session != NULL) {
            list_push_back(&p->session->members, &p->in_session.link);
            p->session->n_members++;
        }
    }
    return p->session != NULL && c->engine->now_ns >= p->session->declined_until_ns ? p->session : NULL;
}

void consumer_sessions_free(struct consumer *c)
{
    list_for_each_safe (pos, &c->sessions) {
        free(list_entry(pos, struct consumer_session, link));
    }
    list_init(&c->sessions);
}

/* ---- requests ---------------------------------------------------------------------------------------------------- */

struct request *consumer_fetch_request(const Cairn__Native__FetchRequest *m, size_t extra_size)
{
    struct request *r = request_new(CALL_FETCH, cairn__native__fetch_request__get_packed_size(m), 0, extra_size);

    if (r != NULL) {
        cairn__native__fetch_request__pack(m, request_message(r));
    }
    return r;
}

void consumer_session_interrupt(struct consumer_session *s, struct consumer *c, struct conn *conn)
{
    Cairn__Native__FetchRequest m = CAIRN__NATIVE__FETCH_REQUEST__INIT;
    Cairn__Native__FetchSession session = CAIRN__NATIVE__FETCH_SESSION__INIT;
    struct request *r;

    if (s->interrupted || s->epoch == 0 || !conn_ready(conn)) {
        return;
    }
    session.id = s->id;
    session.interrupt = true;
    m.session = &session;
    r = consumer_fetch_request(&m, 0);
    if (r != NULL) {
        s->interrupted = true;
        r->patient = true; /* a quota may delay it */
        conn_request(conn, r, c->engine->config.request_timeout_ms * NS_PER_MS);
    }
}

/* The next request opens the session again. */
static void reset(struct consumer_session *s)
{
    s->epoch = 0;
    s->n_forgotten = 0;
    list_for_each (pos, &s->members) {
        list_entry(pos, struct consumer_partition, in_session.link)->in_session.known = false;
    }
}

/* Keep only the partitions that the node does not know as they are. After a seek, the consumer needs a full answer
 * even if the offset is the same. Then forget the members that are not fetched this time. */
static void keep_changes(struct consumer_session *s, Cairn__Native__FetchRequest *m,
                         struct consumer_partition *const *partitions)
{
    size_t n = 0;

    for (size_t i = 0; i < m->n_partitions; i++) {
        struct consumer_partition *p = partitions[i];
        if (!p->in_session.known) {
            unforget(s, p);
        }
        if (!p->in_session.known || p->in_session.offset != p->fetch_offset ||
            p->in_session.generation != p->generation) {
            m->partitions[n++] = m->partitions[i];
        }
        p->in_session.known = true;
        p->in_session.wanted = true;
        p->in_session.offset = p->fetch_offset;
        p->in_session.generation = p->generation;
    }
    m->n_partitions = n;
    list_for_each (pos, &s->members) {
        struct consumer_partition *p = list_entry(pos, struct consumer_partition, in_session.link);
        if (!p->in_session.wanted) {
            forget(s, p);
        }
        p->in_session.wanted = false;
    }
}

struct request *consumer_session_request(struct consumer_session *s, Cairn__Native__FetchRequest *m,
                                         struct consumer_partition *const *partitions, size_t extra_size)
{
    Cairn__Native__FetchSession session = CAIRN__NATIVE__FETCH_SESSION__INIT;
    Cairn__Native__FetchPartition *pointers[CONSUMER_REQUEST_PARTITIONS_MAX];
    Cairn__Native__FetchPartition *items;
    struct request *r = NULL;

    keep_changes(s, m, partitions);
    items = malloc((s->n_forgotten + 1) * sizeof *items);
    for (unsigned i = 0; items != NULL && i < s->n_forgotten; i++) {
        cairn__native__fetch_partition__init(&items[i]);
        items[i].topic_id = (ProtobufCBinaryData){sizeof s->forgotten[i].topic_id, s->forgotten[i].topic_id};
        items[i].partition = s->forgotten[i].partition;
        pointers[i] = &items[i];
    }
    session.id = s->id;
    session.epoch = s->epoch;
    session.forgotten = pointers;
    session.n_forgotten = s->n_forgotten;
    m->session = &session;
    if (s->epoch == 0) {
        m->max_wait_ms = 0; /* without the session's id, the wait could not be interrupted */
    }
    if (items != NULL) {
        r = consumer_fetch_request(m, extra_size);
    }
    m->session = NULL;
    free(items);
    s->n_forgotten = 0;
    s->busy = r != NULL;
    if (r == NULL) {
        reset(s);
    }
    return r;
}

void consumer_session_answered(struct consumer_session *s, const struct consumer *c,
                               const Cairn__Native__FetchResponse *m)
{
    if (m != NULL && m->session_id != 0) {
        s->id = m->session_id;
        s->epoch = s->epoch == INT32_MAX ? 1 : s->epoch + 1;
    } else {
        if (m != NULL && s->epoch == 0) {
            s->declined_until_ns = c->engine->now_ns + CONSUMER_SESSION_RETRY_MS * NS_PER_MS;
        }
        reset(s);
    }
    s->busy = false;
    s->interrupted = false;
    free_if_unused(s);
}
