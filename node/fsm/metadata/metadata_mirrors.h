/* Mirrors in the cluster's metadata: where topics are copied from, which topics, and how far their promotion has come.
 * The commands are in proto/native/mirror.proto. Pointers are valid until the next apply. */
#ifndef CAIRN_FSM_METADATA_MIRRORS_H
#define CAIRN_FSM_METADATA_MIRRORS_H

#include <stdbool.h>
#include <stdint.h>

#include "proto/base/err.h"
#include "proto/base/uuid.h"
#include "proto/native/mirror.pb-c.h"

#define MIRRORS_MAX 16
#define MIRROR_NAME_MAX 64
#define MIRROR_CLIENT_ID "cairn-mirror" /* at the source */
#define MIRROR_BOOTSTRAP_MAX 32
#define MIRROR_PATTERNS_MAX 1000 /* topics and excluded topics together */
#define MIRROR_LIST_MAX 100      /* patterns for groups, excluded ones, and local configs: of each */
#define MIRROR_SPEC_MAX_BYTES (512u << 10)
#define MIRROR_REMOVALS_MAX 1000 /* of each kind */

struct metadata_fsm;
struct metadata_topic;
struct retired_topic;

enum mirror_state {
    MIRROR_NONE,      /* the topic was never mirrored */
    MIRROR_FOLLOWING, /* records are copied, and producers are refused */
    MIRROR_PROMOTING, /* the same, and the promotion waits until nothing can be lost. It can be cancelled */
    MIRROR_PROMOTED,  /* each partition's leader stops copying and admits producers */
    MIRROR_REVERSING  /* only of topics: producers are refused, and nothing is copied yet (metadata_reverse.c) */
};

struct metadata_mirror {
    uint64_t id;                     /* index of the command that created it */
    Cairn__Native__MirrorSpec *spec; /* spec->source is never NULL */
    uint64_t spec_revision;          /* index of the command that last set @spec */
    uint64_t topics_revision;        /* index of the command that last added, removed or changed a topic of it */
    /* Of the mirror as a whole. New topics start in this state, and a promoted mirror gets none. */
    enum mirror_state state;
    int64_t created_ms;
    struct retired_topic *retired;           /* see metadata_mirror_retired() */
    struct retired_topic *reserved;          /* see metadata_mirror_reserves() */
    Cairn__Native__MirrorRemovals *removals; /* see mirror_removals.c; NULL: none */
};

/* A part of every topic. Zeroed: it was never mirrored. */
struct topic_mirroring {
    enum mirror_state state;
    const struct metadata_mirror *mirror; /* NULL: none, or it was deleted after the topic's promotion */
    struct uuid source_id;                /* nil: the source has no topic ids */
    bool forced;                          /* it was promoted without waiting for the source */
    int64_t since_ms;                     /* wall clock of the last change of @state; 0: there was none */
    uint64_t reversal;                    /* index of the command that last began to reverse it; 0: none has */
    int64_t complete_ms;                  /* after a reversal: when it last had all of the source's records */
};

static inline bool topic_follows(const struct topic_mirroring *t)
{
    return t->state == MIRROR_FOLLOWING || t->state == MIRROR_PROMOTING;
}

/* An unfinished reversal is given up: the topic admits producers again. */
static inline void topic_leave_mirror(struct topic_mirroring *t)
{
    t->mirror = NULL;
    t->state = t->state == MIRROR_REVERSING ? MIRROR_PROMOTED : t->state;
}

uint32_t metadata_fsm_mirrors(const struct metadata_fsm *m);
/* In order of creation. These three return NULL if there is no such mirror. */
const struct metadata_mirror *metadata_fsm_mirror_at(const struct metadata_fsm *m, uint32_t i);
const struct metadata_mirror *metadata_fsm_mirror(const struct metadata_fsm *m, uint64_t id);
const struct metadata_mirror *metadata_fsm_mirror_named(const struct metadata_fsm *m, const char *name);

/* Whether a topic of this name was promoted, and was then deleted or left the mirror. It is not created again. */
bool metadata_mirror_retired(const struct metadata_mirror *mirror, const char *topic);
/* Whether a topic of this name was deleted here while it followed the source, and has not been created again. */
bool metadata_mirror_reserves(const struct metadata_mirror *mirror, const char *topic);

/* Whether the mirror leaves the topic or group config @key to this cluster's operator. */
bool metadata_mirror_config_is_local(const Cairn__Native__MirrorSpec *spec, const char *key);
/* With such a rule an operator stops the source's producers before a promotion. Here it would stop them as well. */
bool metadata_mirror_skips_rule(const Cairn__Native__Acl *rule);
/* Whether @t deletes records when its source does, instead of by its own retention. */
bool metadata_retention_follows_source(const struct metadata_topic *t);

/* For proposers; it runs again on apply. Errors, with @text: ERR_INVALID. */
int metadata_check_mirror(const Cairn__Native__MirrorSpec *spec, char *text) MUST_USE;

#endif
