/* The state of condition.c, narrow.c and outdated.c. Their waits count ticks, so time in which this node stood still
 * does not count. */
#ifndef CAIRN_CLUSTER_CONDITION_INTERNAL_H
#define CAIRN_CLUSTER_CONDITION_INTERNAL_H

#include "node/cluster/cluster.h"
#include "node/cluster/cluster_limits.h"
#include "node/cluster/condition.h"

#define CLUSTER_TICKS(ms) ((ms) / CLUSTER_TICK_MS)

/* ---- outdated.c ---- */

#define OUTDATED_NOTES_MAX (CLUSTER_BEHIND_MS / CLUSTER_NOTE_MS)

/* Indexes of the metadata log that half of the nodes had applied. */
struct index_notes {
    uint64_t recent[OUTDATED_NOTES_MAX]; /* one a second, the newest first */
    uint64_t overdue;                    /* the highest of those that this node has had enough time for */
};

struct outdated {
    struct index_notes access;
    struct index_notes revision;
    uint32_t ticks; /* since the last note */
    struct cluster_barrier barrier;
    bool is_asking;
    uint32_t notes_since_asking;
};

uint32_t outdated_tick(struct cluster *c); /* returns NODE_BEHIND and NODE_FENCED, as they apply */

/* ---- narrow.c ---- */

#define NARROW_LANES 2

enum narrow_step {
    NARROW_WATCHING,  /* no test is under way */
    NARROW_PROBING,   /* it probes its own lanes */
    NARROW_COMPARING, /* these have failed, and two peers probe the link between them */
    NARROW_CONFIRMING /* that has passed, and it probes its own lanes again */
};

struct narrow {
    enum narrow_step step;
    bool is_narrow;
    uint32_t pause_ticks; /* until the next test may begin */
    uint32_t late_ticks;  /* in which commits or pongs were late, ... */
    uint64_t late_ms;     /* ... when the first of them was, ... */
    uint32_t calm_ticks;  /* ... and how many have passed since the last */
    uint32_t peers[NARROW_LANES];
    uint64_t bytes_per_s; /* of the probe that the two lanes have to pass together */
    uint32_t passes;      /* in a row, while it is narrow */
    struct cluster_ask ask;
    struct {
        uint32_t asker; /* 0: none */
        uint64_t id;
        uint32_t target;
    } served; /* a probe that this node runs for another */
};

void narrow_init(struct cluster *c);
uint32_t narrow_tick(struct cluster *c, bool commits_late); /* returns NODE_LINKS_NARROW, if it applies */

/* ---- condition.c ---- */

struct condition {
    uint32_t bits; /* enum node_condition */
    bool resigning;
    bool stopping;
    bool listener_unreachable;
    bool knows_clients;
    uint32_t recovery_ticks; /* how long it waits after this fault, ... */
    uint32_t left_ticks;     /* ... and what is left of that */
    uint32_t relapse_ticks;  /* a fault before these have passed doubles the wait */
    uint32_t outdated_ticks; /* for how long it has been behind or fenced */
    bool had_still_log;      /* at the last tick */
    uint32_t stalls;         /* of its own disks, each soon after the one before, ... */
    uint32_t calm_ticks;     /* ... and the time since the last one ended */
    struct outdated outdated;
    struct narrow narrow;
};

void condition_tick(struct cluster *c);

#endif
