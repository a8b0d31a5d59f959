#include "node/service/fetch/session_cache.h"

#include <stdlib.h>
#include <string.h>

#include "node/service/service_internal.h"

#define KEY_MAX_BYTES (sizeof(uint32_t) + METADATA_NAME_MAX)

struct session_cache {
    struct fetch_session *sessions;    /* by id */
    struct list unused;                /* the least recently used first */
    struct list others;                /* in use, or closed */
    struct fetch_session_stats *stats; /* the hub's @totals */
    struct fetch_session_stats totals;
};

/* ---- closing ----------------------------------------------------------------------------------------------------- */

void session_free_forgotten(struct fetch_session *session)
{
    list_for_each_safe (pos, &session->forgotten) {
        struct session_entry *e = list_entry(pos, struct session_entry, link);
        fetch_cursor_release(&e->part.cursor);
        free(e);
    }
    list_init(&session->forgotten);
}

static void forget_all(struct fetch_session *session)
{
    while (session->entries != NULL) {
        session_entry_forget(session, session->entries);
    }
}

static void session_free(struct fetch_session *session)
{
    forget_all(session);
    session_free_forgotten(session);
    list_remove(&session->link);
    session->service->fetch_sessions->stats->bytes -= session->bytes;
    service_identity_release(&session->owner);
    free((void *)session->results);
    free(session);
}

static void release_one(struct fetch_session *session)
{
    if (--session->closing == 0) {
        session_free(session);
    }
}

static void shard_let_go(struct shard_op *op)
{
    struct service_fetch_shard *shard = container_of(op, struct service_fetch_shard, set.op);

    release_one(container_of(shard - shard->index, struct fetch_session, shards));
}

static void detach_from_shards(struct fetch_session *session)
{
    struct service *s = session->service;

    list_for_each (pos, &session->forgotten) {
        session_entry_detach(session, list_entry(pos, struct session_entry, link));
    }
    session->closing = 1; /* the operations may end inside the calls */
    for (uint32_t i = 0; i < service_shards(s); i++) {
        struct fetch_set *set = &session->shards[i].set;
        if (session->shards[i].last != NULL) {
            set->op.done = shard_let_go;
            set->limits = NULL;
            set->wait = false;
            session->closing++;
            service_submit_to(s, i, &set->op);
        }
    }
    release_one(session);
}

void session_close(struct fetch_session *session)
{
    struct session_cache *cache = session->service->fetch_sessions;

    if (!session->closed) {
        session->closed = true;
        session_use(session);
        HASH_DEL(cache->sessions, session);
        cache->stats->sessions--;
    }
    if (session->fetch != NULL) {
        service_fetch_cancel(session->fetch);
        return;
    }
    forget_all(session);
    cache->stats->bytes -= session->bytes;
    session->bytes = 0;
    if (!session->service->ending) { /* otherwise the shards are closing, and service_free() follows */
        detach_from_shards(session);
    }
}

/* ---- memory ------------------------------------------------------------------------------------------------------ */

/* The least recently used session, if it has been unused for @ms. */
static struct fetch_session *unused_for(const struct service *s, uint32_t ms)
{
    const struct list *unused = &s->fetch_sessions->unused;
    struct fetch_session *oldest = list_empty(unused) ? NULL : list_entry(unused->next, struct fetch_session, link);

    return oldest != NULL && env_now_ms(s->env) - oldest->used_ms >= ms ? oldest : NULL;
}

/* Sessions in regular use are never evicted: with too many consumers, they would only take turns at opening theirs. */
static bool make_room(struct service *s, uint64_t bytes)
{
    struct fetch_session_stats *stats = s->fetch_sessions->stats;

    while (stats->bytes + bytes > stats->bytes_max) {
        struct fetch_session *victim = bytes > stats->bytes_max ? NULL : unused_for(s, FETCH_SESSION_EVICT_MS);
        if (victim == NULL) {
            stats->declined++;
            return false;
        }
        stats->evicted++;
        session_close(victim);
    }
    return true;
}

static size_t key_size(const struct service_fetch_part *part)
{
    return sizeof part->partition + (part->topic == NULL ? sizeof part->topic_id : part->topic_size);
}

static size_t entry_bytes(const struct service_fetch_part *part)
{
    return sizeof(struct session_entry) + key_size(part);
}

/* ---- sessions ---------------------------------------------------------------------------------------------------- */

static bool is_owner(const struct fetch_session *session, const struct service_identity *who)
{
    return strcmp(session->owner.principal, who->principal) == 0 && strcmp(session->owner.alias, who->alias) == 0 &&
           session->owner.first_admin == who->first_admin && role_list_equal(session->owner.roles, who->roles) &&
           (session->owner.proof == SERVICE_PROOF_LOCAL) == (who->proof == SERVICE_PROOF_LOCAL);
}

static struct fetch_session *find_by_id(const struct session_cache *cache, uint32_t id)
{
    struct fetch_session *session;

    HASH_FIND(hh, cache->sessions, &id, sizeof id, session);
    return session;
}

struct fetch_session *session_find(struct service *s, const struct service_context *ctx, uint32_t id)
{
    struct fetch_session *session = find_by_id(s->fetch_sessions, id);

    return session != NULL && is_owner(session, ctx->who) ? session : NULL;
}

struct fetch_session *session_open(struct service *s, const struct service_context *ctx, const struct service_fetch *f)
{
    struct session_cache *cache = s->fetch_sessions;
    size_t size = sizeof(struct fetch_session) + service_shards(s) * sizeof(struct service_fetch_shard);
    size_t own_bytes =
        size + (ctx->who->roles != NULL ? ctx->who->roles->size_bytes : 0); /* it may outlive the login */
    uint64_t needed = own_bytes;
    struct fetch_session *session;

    for (uint32_t i = 0; i < f->n; i++) {
        needed += entry_bytes(&f->parts[i]);
    }
    session = make_room(s, needed) ? calloc(1, size) : NULL;
    if (session == NULL) {
        return NULL;
    }
    /* Random, so that an id from before a restart does not name another session. Kafka's are positive. */
    while (session->id == 0 || find_by_id(cache, session->id) != NULL) {
        session->id = (uint32_t)(env_random(s->env) & INT32_MAX);
    }
    HASH_ADD(hh, cache->sessions, id, sizeof session->id, session);
    if (session->hh.tbl == NULL) {
        free(session);
        return NULL;
    }
    session->service = s;
    service_identity_copy(&session->owner, ctx->who);
    session->bytes = own_bytes;
    list_init(&session->changed);
    list_init(&session->forgotten);
    list_push_back(&cache->others, &session->link);
    service_fetch_shards_init(s, session->shards, true);
    cache->stats->bytes += own_bytes;
    cache->stats->sessions++;
    cache->stats->opened++;
    return session;
}

void session_use(struct fetch_session *session)
{
    list_remove(&session->link);
    list_push_back(&session->service->fetch_sessions->others, &session->link);
}

void session_unuse(struct fetch_session *session)
{
    session->used_ms = env_now_ms(session->service->env);
    list_remove(&session->link);
    list_push_back(&session->service->fetch_sessions->unused, &session->link);
}

struct fetch_session *service_fetch_session_take(struct service *s, const struct service_context *ctx, uint32_t id)
{
    struct fetch_session *session = session_find(s, ctx, id);

    if (session == NULL || session->fetch != NULL) {
        return NULL;
    }
    HASH_DEL(s->fetch_sessions->sessions, session);
    list_remove(&session->link);
    return session;
}

void service_fetch_session_put(struct service *s, struct fetch_session *session)
{
    struct session_cache *cache = s->fetch_sessions;

    if (session == NULL) {
        return;
    }
    bool is_free = find_by_id(cache, session->id) == NULL;

    session->service = s;
    if (is_free) {
        HASH_ADD(hh, cache->sessions, id, sizeof session->id, session);
    }
    if (is_free && session->hh.tbl != NULL) {
        session_unuse(session);
        return;
    }
    service_lock_routing(s);
    session->closed = true; /* its client opens another one */
    session_use(session);
    cache->stats->sessions--;
    session_close(session);
}

/* ---- entries ----------------------------------------------------------------------------------------------------- */

static void write_key(const struct service_fetch_part *part, char *key)
{
    const void *topic = part->topic == NULL ? (const void *)&part->topic_id : part->topic;

    memcpy(key, &part->partition, sizeof part->partition);
    memcpy(key + sizeof part->partition, topic, key_size(part) - sizeof part->partition);
}

struct session_entry *session_entry_find(struct fetch_session *session, const struct service_fetch_part *part)
{
    struct session_entry *e = NULL;
    char key[KEY_MAX_BYTES];
    size_t size = key_size(part);

    if (size <= sizeof key) {
        write_key(part, key);
        HASH_FIND(hh, session->entries, key, size, e);
    }
    return e;
}

struct session_entry *session_entry_add(struct fetch_session *session, const struct service_fetch_part *part)
{
    struct fetch_session_stats *stats = session->service->fetch_sessions->stats;
    size_t bytes = entry_bytes(part);
    size_t size = key_size(part);
    struct session_entry *e = size <= KEY_MAX_BYTES && make_room(session->service, bytes) ? calloc(1, bytes) : NULL;

    if (e == NULL) {
        return NULL;
    }
    write_key(part, e->key);
    HASH_ADD_KEYPTR(hh, session->entries, e->key, size, e);
    if (e->hh.tbl == NULL) {
        free(e);
        return NULL;
    }
    e->part = *part;
    e->part.topic = part->topic == NULL ? NULL : e->key + sizeof part->partition;
    e->reported.high_watermark = -1;
    e->turn = session->turns++;
    list_push_back(&session->changed, &e->link);
    session->bytes += bytes;
    stats->bytes += bytes;
    stats->partitions++;
    return e;
}

void session_entry_forget(struct fetch_session *session, struct session_entry *e)
{
    struct fetch_session_stats *stats = session->service->fetch_sessions->stats;

    HASH_DEL(session->entries, e);
    list_remove(&e->link);
    list_push_back(&session->forgotten, &e->link);
    session->bytes -= entry_bytes(&e->part);
    stats->bytes -= entry_bytes(&e->part);
    stats->partitions--;
}

void session_entry_detach(struct fetch_session *session, struct session_entry *e)
{
    if (e->attached) {
        struct service_fetch_shard *shard = &session->shards[e->shard];
        e->attached = false;
        e->part.cursor.removed = true;
        shard->parts--;
        service_fetch_shard_add(shard, &e->part.cursor);
    }
}

/* ---- the feature ------------------------------------------------------------------------------------------------- */

int service_init_fetch_sessions(struct service *s)
{
    s->fetch_sessions = calloc(1, sizeof *s->fetch_sessions);
    if (s->fetch_sessions == NULL) {
        return ERR_NOMEM;
    }
    s->fetch_sessions->stats = &(s->hub != NULL ? s->hub : s)->fetch_sessions->totals;
    list_init(&s->fetch_sessions->unused);
    list_init(&s->fetch_sessions->others);
    return 0;
}

/* An idle connection takes its session back to the hub. What stays on an I/O thread, no other thread could evict. */
void service_fetch_sessions_tick(struct service *s)
{
    uint32_t ms = s->hub != NULL ? FETCH_SESSION_EVICT_MS : FETCH_SESSION_EXPIRE_MS;
    struct fetch_session *session;

    while ((session = unused_for(s, ms)) != NULL) {
        session_close(session);
    }
}

void service_free_fetch_sessions(struct service *s)
{
    struct session_cache *cache = s->fetch_sessions;

    HASH_CLEAR(hh, cache->sessions);
    list_splice_back(&cache->others, &cache->unused);
    list_for_each_safe (pos, &cache->others) {
        session_free(list_entry(pos, struct fetch_session, link));
    }
}

void service_fetch_sessions_limit(struct service *s, uint64_t bytes)
{
    s->fetch_sessions->stats->bytes_max = bytes;
}

const struct fetch_session_stats *service_fetch_sessions_stats(const struct service *s)
{
    return s->fetch_sessions->stats;
}
