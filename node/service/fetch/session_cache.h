/* The fetch sessions of a node and their partitions: lookup, memory budget, eviction. Only for this folder. */
#ifndef CAIRN_SERVICE_SESSION_CACHE_H
#define CAIRN_SERVICE_SESSION_CACHE_H

#include "node/service/fetch/fetch_session.h"

/* One partition of a session. */
struct session_entry {
    struct service_fetch_part part;
    struct {
        int64_t high_watermark; /* -1: the next response has the partition in any case */
        int64_t last_stable;
        int64_t log_start;
    } reported;
    uint64_t turn; /* the entry with the lowest is served first */
    bool attached; /* its cursor is in the fetch set of @shard */
    uint32_t shard;
    struct list link; /* in session->changed, in session->forgotten, or in neither */
    UT_hash_handle hh;
    char key[]; /* the partition, then the topic's name or id */
};

struct fetch_session {
    struct service *service;
    uint32_t id;
    int32_t epoch; /* of the next request */
    bool by_name;
    bool stable;
    bool closed; /* it can no longer be found, and is freed when its fetch has ended and the shards have let go */
    struct service_identity owner;
    /* For this, all entries have been authorized and their groups looked up. */
    struct {
        uint64_t revision; /* of the metadata */
        uint64_t shard_map_revision;
        const struct service_call *call;
        const char *listener;
        char address[SERVICE_PEER_SIZE];
        char rack[SERVICE_RACK_SIZE];
    } resolved;
    struct session_entry *entries; /* by key */
    struct list changed;           /* entries that the next fetch resolves and passes to their shards */
    struct list forgotten;         /* entries that are freed when their shards have let go */
    uint64_t turns;
    uint64_t bytes;
    uint64_t used_ms;
    struct service_fetch *fetch;           /* under way, or NULL */
    void (*done)(struct service_fetch *f); /* of its caller */
    struct session_entry **results;        /* the entry of each of its parts, once they are collected */
    uint32_t closing;                      /* shards that have not let go yet */
    struct list link;                      /* in one of the cache's lists */
    UT_hash_handle hh;
    struct service_fetch_shard shards[];
};

/* NULL: there is none, or it belongs to another user. */
struct fetch_session *session_find(struct service *s, const struct service_context *ctx, uint32_t id);
/* An empty session in use, with room for the parts of @f. NULL: no memory. */
struct fetch_session *session_open(struct service *s, const struct service_context *ctx, const struct service_fetch *f);
/* A session that is in use is not evicted. */
void session_use(struct fetch_session *session);
void session_unuse(struct fetch_session *session);
/* If a fetch is under way, it is answered soon, and must call this again. */
void session_close(struct fetch_session *session);

struct session_entry *session_entry_find(struct fetch_session *session, const struct service_fetch_part *part);
/* NULL: no memory, or no topic can have this name. */
struct session_entry *session_entry_add(struct fetch_session *session, const struct service_fetch_part *part);
void session_entry_forget(struct fetch_session *session, struct session_entry *e);
/* The next operation of its shard takes the cursor out of the fetch set, if it is there. */
void session_entry_detach(struct fetch_session *session, struct session_entry *e);
void session_free_forgotten(struct fetch_session *session);

#endif
