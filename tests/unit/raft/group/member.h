/* One node of a test cluster: shard log, transport, group host, and groups with a state machine that remembers what
 * it applied. Runs on the real and on the simulated environment. */
#ifndef CAIRN_TESTS_GROUP_MEMBER_H
#define CAIRN_TESTS_GROUP_MEMBER_H

#include "raft/group/copy/copy.h"
#include "raft/transport/transport.h"
#include "raft/wal/wal.h"

#define MEMBER_GROUPS_MAX 128
#define MEMBER_NODES_MAX 8

struct applied {
    uint64_t term;
    uint64_t value; /* for a COMMAND; otherwise 0 */
    int64_t time_ms;
    uint32_t crc;
    uint8_t kind;
};

struct member;

struct mgroup {
    struct member *member;
    struct group *g; /* NULL: not open */
    unsigned number;
    struct applied *applied; /* [i] is entry i + 1 */
    size_t n;
    size_t capacity;
    bool leading;
    bool ready;
    uint64_t term;
    unsigned wins;
    bool encoding;
    size_t encoded;  /* entries of @applied that the snapshot has */
    uint8_t *parts;  /* of a state that is being restored */
    size_t parts_size;
    int failed;
    uint32_t fail_on_value; /* the state machine cannot decode this one */
};

struct member_params {
    struct env *env;
    uint32_t node;
    const char *dir;
    const char *listen;
    uint64_t boot;
    uint64_t cache_bytes;
    uint64_t file_bytes; /* of the shard log; 0: 4 MiB */
    uint32_t election_timeout_ms;
    uint32_t heartbeat_ms;
    uint32_t crowd_groups;
    struct group_snapshot_limits snapshots; /* min_bytes 0: none are taken */
    uint64_t keep; /* newest entries that the state machines need; more are trimmed. With snapshots only */
    bool bare; /* the groups are not created by member_group(), and have their own data */
    /* Watchers, may be NULL. */
    void (*applied)(void *data, struct mgroup *mg, uint64_t index, const struct applied *entry);
    void (*led)(void *data, struct mgroup *mg, uint64_t term, bool ready);
    void *data;
};

struct member {
    struct member_params params;
    struct env *env;
    uint32_t node;
    struct buf_pool *pool;
    struct wal *wal;
    struct wal_recovery recovery;
    struct transport *transport;
    struct group_host *host;
    struct group_throttle throttle;
    struct env_hook check; /* after each turn */
    uint64_t turns;
    struct timer nodes;    /* tells the host which nodes live */
    struct mgroup groups[MEMBER_GROUPS_MAX];
    uint32_t leader_hint[MEMBER_GROUPS_MAX];
    /* Nothing is sent to these nodes. */
    bool mute[MEMBER_NODES_MAX + 1];
    bool loses[MEMBER_NODES_MAX + 1]; /* the same without an error, as on a shard that has no sockets */
    size_t message_bytes_max; /* the largest payload that arrived in one message */
    bool wal_closed;
    bool transport_closed;
    char error[ERRMSG_SIZE];
};

/* 0, or the error of opening the shard log or the transport (m->error). */
int member_open(struct member *m, const struct member_params *params) MUST_USE;
/* The replica id of group @number on @node. */
uint64_t member_replica(unsigned number, uint32_t node);
void member_founders(unsigned number, const uint32_t *nodes, unsigned n, struct core_config *out);
/* Resumes group @number, or founds it. */
int member_group(struct member *m, unsigned number, const struct core_config *founders, uint32_t preferred) MUST_USE;
int member_join(struct member *m, unsigned number) MUST_USE;
void member_abandon(struct member *m); /* the program died, perhaps in the middle of member_open() */
/* Closes groups, transport and log, in this order. When member_closed() is true, call member_free(). */
void member_close(struct member *m);
bool member_closed(const struct member *m);
void member_free(struct member *m);

/* A command with @value and a payload of @size bytes (at least 8). NULL: out of memory. */
struct entry *member_entry(struct member *m, uint64_t value, uint32_t size);

#endif
