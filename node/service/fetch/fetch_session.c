/* One fetch of a session: the request changes the session's entries, the shards visit those that are ready, and the
 * response is made from what they found. */
#include "node/service/fetch/fetch_session.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/fsm/metadata/offsets_topic.h"
#include "node/service/fetch/session_cache.h"
#include "node/service/service_internal.h"
#include "proto/base/mutant.h"

static struct session_entry *entry_of(struct fetch_cursor *cursor)
{
    return container_of(cursor, struct session_entry, part.cursor);
}

static void mark_changed(struct fetch_session *session, struct session_entry *e)
{
    if (list_empty(&e->link)) {
        list_push_back(&session->changed, &e->link);
    }
}

/* ---- the response ------------------------------------------------------------------------------------------------ */

static int by_turn(const void *a, const void *b)
{
    uint64_t x = (*(struct session_entry *const *)a)->turn;
    uint64_t y = (*(struct session_entry *const *)b)->turn;

    return (x > y) - (x < y);
}

/* The entries that the shards have visited, and those with an error of this thread. @out may be NULL. */
static uint32_t list_results(struct fetch_session *session, struct session_entry **out)
{
    uint32_t n = 0;

    for (uint32_t i = 0; i < service_shards(session->service); i++) {
        for (struct fetch_cursor *c = session->shards[i].set.visited; c != NULL; c = c->next, n++) {
            if (out != NULL) {
                out[n] = entry_of(c);
            }
        }
    }
    list_for_each (pos, &session->changed) {
        if (out != NULL) {
            out[n] = list_entry(pos, struct session_entry, link);
        }
        n++;
    }
    return n;
}

/* Field by field, because the rest of the cursor belongs to its shard. */
static void move_result(struct service_fetch_part *to, struct service_fetch_part *from)
{
    *to = (struct service_fetch_part){.topic_id = from->topic_id,
                                      .topic = from->topic,
                                      .topic_size = from->topic_size,
                                      .partition = from->partition,
                                      .topic_unknown = from->topic_unknown,
                                      .cursor = {.group = from->cursor.group,
                                                 .offset = from->cursor.offset,
                                                 .max_bytes = from->cursor.max_bytes,
                                                 .leader_epoch = from->cursor.leader_epoch,
                                                 .visited = from->cursor.visited,
                                                 .error = from->cursor.error,
                                                 .read_node = from->cursor.read_node,
                                                 .where = from->cursor.where,
                                                 .read = from->cursor.read}};
    from->cursor.read = NULL;
    from->cursor.visited = false;
    from->cursor.read_node = 0;
}

static void collect(struct service_fetch *f)
{
    struct fetch_session *session = f->session;
    uint32_t n = list_results(session, NULL);

    free(f->parts);
    f->parts = malloc(MAX(n, 1) * sizeof *f->parts);
    session->results = (struct session_entry **)malloc(MAX(n, 1) * sizeof *session->results);
    if (f->parts == NULL || session->results == NULL) {
        f->session_id = 0; /* an empty response, which ends the session */
        return;
    }
    f->n = list_results(session, session->results);
    qsort((void *)session->results, f->n, sizeof *session->results, by_turn);
    for (uint32_t i = 0; i < f->n; i++) {
        move_result(&f->parts[i], &session->results[i]->part);
    }
    for (uint32_t i = 0; i < service_shards(f->service); i++) {
        session->shards[i].set.visited = NULL;
    }
}

/* Whether the response must have the partition. After an error or a redirect, the next one has it too (KIP-227). */
static bool report(struct session_entry *e, const struct fetch_cursor *c)
{
    bool failed = c->error != 0 || c->read_node != 0 ||
                  (c->leader_epoch >= 0 && (uint64_t)c->leader_epoch != c->where.leader_epoch);
    bool changed = e->reported.high_watermark != c->where.high_watermark ||
                   e->reported.last_stable != c->where.last_stable || e->reported.log_start != c->where.log_start;

    e->reported.high_watermark = failed ? -1 : c->where.high_watermark;
    e->reported.last_stable = c->where.last_stable;
    e->reported.log_start = c->where.log_start;
    return failed || changed || c->read != NULL;
}

/* The response is within its limits now. Partitions with records in it go to the end of the order. */
static void fetched(struct service_fetch *f)
{
    struct fetch_session *session = f->session;
    bool ends = session->closed || f->session_id == 0;
    uint32_t n = 0;

    for (uint32_t i = 0; i < f->n; i++) {
        struct session_entry *e = session->results[i];
        if (f->parts[i].cursor.read != NULL && !MUTANT(SESSION_UNFAIR)) {
            e->turn = session->turns++;
            mark_changed(session, e);
        }
        if (f->parts[i].cursor.read_node != 0) {
            mark_changed(session, e); /* if the client stays, the next fetch serves it */
        }
        if (report(e, &f->parts[i].cursor)) {
            f->parts[n++] = f->parts[i];
        }
    }
    f->n = n;
    f->session = NULL;
    f->shards = NULL;
    free((void *)session->results);
    session->results = NULL;
    session_free_forgotten(session);
    session->fetch = NULL;
    if (!ends) {
        session_unuse(session);
    }
    session->done(f);
    if (ends) {
        session_close(session); /* only now, because the parts borrow the entries' topic names */
    }
}

/* ---- the request ------------------------------------------------------------------------------------------------- */

/* Readers of __consumer_offsets wait at coordinators, which have no fetch sets. */
static bool fits_session(const struct service *s, const struct service_fetch *f)
{
    const struct metadata_topic *offsets = offsets_topic(service_metadata(s));

    for (uint32_t i = 0; offsets != NULL && i < f->n; i++) {
        const struct service_fetch_part *part = &f->parts[i];
        struct service_fetch_part other = {
            .topic_id = offsets->id, .topic = offsets->name, .topic_size = (uint32_t)strlen(offsets->name)};
        if (service_fetch_same_topic(part, &other)) {
            return false;
        }
    }
    return f->refusal == 0;
}

static void update_entry(struct fetch_session *session, struct session_entry *e, const struct fetch_cursor *asked)
{
    struct fetch_cursor *c = &e->part.cursor;

    if ((c->offset != asked->offset && (asked->offset > c->offset || !MUTANT(SESSION_KEEPS_OFFSET))) ||
        c->leader_epoch != asked->leader_epoch) {
        mark_changed(session, e);
    }
    c->offset = asked->offset;
    c->leader_epoch = asked->leader_epoch;
    c->max_bytes = asked->max_bytes;
}

/* False: the session cannot take the request. */
static bool update(struct fetch_session *session, const struct service_fetch *f,
                   const struct fetch_session_request *request)
{
    for (uint32_t i = 0; i < f->n; i++) {
        struct session_entry *e = session_entry_find(session, &f->parts[i]);
        if (e == NULL) {
            e = session_entry_add(session, &f->parts[i]);
        }
        if (e == NULL) {
            return false;
        }
        update_entry(session, e, &f->parts[i].cursor);
        if (request->reports_named) {
            e->reported.high_watermark = -1;
            mark_changed(session, e);
        }
    }
    for (uint32_t i = 0; request->epoch != FETCH_EPOCH_OPEN && i < request->n_forgotten; i++) {
        struct session_entry *e = session_entry_find(session, &request->forgotten[i]);
        if (e != NULL) {
            session_entry_forget(session, e);
        }
    }
    return HASH_COUNT(session->entries) <= request->parts_max;
}

/* Rights, groups and replicas depend only on the metadata and on how the owner is connected. After a change of these,
 * all entries are checked again, so that revoked rights, deleted topics and moved replicas are reported. */
static void resolve_all(struct fetch_session *session, const struct service_fetch *f)
{
    const struct service_context *ctx = f->ctx;
    uint64_t revision = metadata_fsm_revision(service_metadata(f->service));
    uint64_t map_revision = service_shard_map_revision(f->service);
    struct service_fetch_topic last = {0};

    if (session->resolved.shard_map_revision == map_revision && session->stable == f->stable &&
        session->resolved.call == ctx->call && session->resolved.listener == ctx->listener &&
        strcmp(session->resolved.address, ctx->address) == 0 && strcmp(session->resolved.rack, f->rack) == 0 &&
        (session->resolved.revision == revision || MUTANT(SESSION_KEEPS_RIGHTS))) {
        return;
    }
    for (struct session_entry *e = session->entries; e != NULL; e = e->hh.next) {
        bool from_follower = e->part.cursor.from_follower;
        uint64_t group = 0;
        if (list_empty(&e->link) &&
            (session->stable != f->stable || service_fetch_resolve(f, &e->part, &last, &group) != 0 ||
             group != e->part.cursor.group || from_follower != e->part.cursor.from_follower ||
             e->shard != service_shard_of(f->service, group))) {
            mark_changed(session, e);
        }
    }
    session->stable = f->stable;
    session->resolved.revision = revision;
    session->resolved.shard_map_revision = map_revision;
    session->resolved.call = ctx->call;
    session->resolved.listener = ctx->listener;
    snprintf(session->resolved.address, sizeof session->resolved.address, "%s", ctx->address);
    memcpy(session->resolved.rack, f->rack, sizeof f->rack);
}

/* Returns the entry's error. */
static int attach(struct fetch_session *session, const struct service_fetch *f, struct session_entry *e,
                  struct service_fetch_topic *last)
{
    struct service_fetch_shard *shard;
    uint64_t group = 0;
    int rv = service_fetch_resolve(f, &e->part, last, &group);

    if (rv != 0) {
        return rv;
    }
    if (metadata_is_coordinator(group) || (e->attached && group != e->part.cursor.group)) {
        return ERR_UNKNOWN_TOPIC; /* the topic was created again, and the cursor must leave its old shard first */
    }
    if (e->attached && e->shard != service_shard_of(f->service, group)) {
        return ERR_NOT_LEADER; /* the same for a replica that was created or deleted meanwhile */
    }
    e->shard = service_shard_of(f->service, group);
    shard = &session->shards[e->shard];
    shard->parts += !e->attached;
    e->attached = true;
    e->part.cursor.group = group;
    e->part.cursor.removed = false;
    service_fetch_shard_add(shard, &e->part.cursor);
    return 0;
}

/* Entries with an error stay in session->changed, so that each fetch tries them again. */
static void pass_changes(struct fetch_session *session, struct service_fetch *f)
{
    struct service_fetch_topic last = {0};

    list_for_each (pos, &session->forgotten) {
        session_entry_detach(session, list_entry(pos, struct session_entry, link));
    }
    list_for_each_safe (pos, &session->changed) {
        struct session_entry *e = list_entry(pos, struct session_entry, link);
        e->part.cursor.error = attach(session, f, e, &last);
        if (e->part.cursor.error == 0) {
            list_remove(pos);
        } else {
            e->part.cursor.where = (struct partition_where){0};
            session_entry_detach(session, e);
            service_fetch_end_wait(f);
        }
    }
}

static void run(struct fetch_session *session, const struct service_context *ctx, struct service_fetch *f)
{
    session->epoch = session->epoch == INT32_MAX ? 1 : session->epoch + 1;
    session->fetch = f;
    session->done = f->done;
    f->done = fetched;
    f->collect = collect;
    f->session = session;
    f->session_id = session->id;
    f->shards = session->shards;
    f->n = 0;
    service_fetch_begin(session->service, ctx, f, HASH_COUNT(session->entries));
    resolve_all(session, f);
    pass_changes(session, f);
    service_fetch_submit(f);
}

static void fetch_full(struct service *s, const struct service_context *ctx, struct service_fetch *f,
                       const struct fetch_session_request *request)
{
    struct fetch_session *session = session_find(s, ctx, request->id);

    if (session != NULL) {
        session_close(session);
    }
    session = request->epoch == FETCH_EPOCH_OPEN && f->n > 0 && fits_session(s, f) ? session_open(s, ctx, f) : NULL;
    if (session != NULL && update(session, f, request)) {
        session->by_name = request->by_name;
        run(session, ctx, f);
        return;
    }
    if (session != NULL) {
        session_close(session);
    }
    service_fetch(s, ctx, f);
}

int service_fetch_in_session(struct service *s, const struct service_context *ctx, struct service_fetch *f,
                             const struct fetch_session_request *request)
{
    struct fetch_session *session;

    if (request->epoch == FETCH_EPOCH_OPEN || request->epoch == FETCH_EPOCH_FINAL) {
        fetch_full(s, ctx, f, request);
        return 0;
    }
    session = session_find(s, ctx, request->id);
    if (session == NULL) {
        return ERR_SESSION_NOT_FOUND;
    }
    if (request->epoch != session->epoch || session->fetch != NULL) {
        return ERR_SESSION_EPOCH;
    }
    if (request->by_name != session->by_name) {
        return ERR_INVALID;
    }
    session_use(session);
    if (!fits_session(s, f) || !update(session, f, request)) {
        session_close(session);
        return ERR_SESSION_NOT_FOUND;
    }
    if (session->entries != NULL) {
        run(session, ctx, f);
        return 0;
    }
    session_close(session); /* as in Kafka, a session ends with its last partition */
    f->n = 0;
    service_fetch(s, ctx, f);
    return 0;
}

void service_fetch_session_interrupt(struct service *s, const struct service_context *ctx, uint32_t id)
{
    struct fetch_session *session = session_find(s, ctx, id);

    if (session != NULL && session->fetch != NULL) {
        service_fetch_end_wait(session->fetch);
    }
}
