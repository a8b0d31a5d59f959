/* cairn-sim --partial: one node of a loaded cluster gets a lasting fault that leaves it running (I5, I16, I17). The
 * controls look similar, but no node is to blame, so none may resign or be fenced. */
#ifndef CAIRN_SIM_FLEET_PARTIAL_H
#define CAIRN_SIM_FLEET_PARTIAL_H

#include "tests/sim/fleet/fleet_internal.h"

#define PARTIAL_FAULT_NS (50 * SIM_S)
#define PARTIAL_NODES_MAX 7

struct partial;

struct scene {
    const char *name;
    void (*begin)(struct partial *p);
    void (*step)(struct partial *p); /* every 100 ms while it lasts; may be NULL */
    const char *finding;             /* that must name the victim, unless the victim counts as down; NULL: none may */
    const char *note;                /* in a control: a finding that may name the victim, but only as a note */
    unsigned nodes;                  /* at least; 0: any number */
    bool has_kafka_client;           /* fleet_partial_kafka.c */
    bool has_client_tls;             /* the Kafka listener requires TLS */
    bool has_peer_tls;               /* the nodes require TLS of each other, as in some runs of any scene */
    bool is_heavy;                   /* it needs a load that fills a narrow link */
    bool has_slow_syncs;             /* so that no event loop writes to its log itself */
    bool changes_clocks;             /* the rate of the victim's */
    bool stops_writes;               /* a control in which nobody can promise progress */
    bool starves_others;             /* a control in which the fault is at all nodes except the victim */
    bool ends_leaderships;           /* the victim must give them up, and get them back afterwards */
    bool may_deafen;                 /* the victim may hear no peer, so it cannot know that a user was deleted */
    bool has_operator;               /* who drains and restarts a node meanwhile: fleet_partial_operator.c */
    uint64_t leads_until_ns;         /* with @ends_leaderships: how long it may take; 0: as I5 allows */
    bool kills_peer;                 /* a partition survives that only if none of its replicas is being renewed */
    bool needs_idle_kafka;           /* no client may use the Kafka listener */
};

struct partial {
    struct fleet *fleet;
    const struct fleet_machine *producers;
    const struct scene *scene;
    bool is_starved[ORACLE_NODES_MAX]; /* with @starves_others: it has missed changes of the metadata, and may resign */
    unsigned first_victim;             /* as drawn; a scene may choose another one */
    struct fleet_node *victim;
    uint64_t begin_ns;                               /* of the fault */
    uint64_t begin_index;                            /* of the metadata, at that time */
    uint64_t led_since_ns[FLEET_PARTITIONS_MAX];     /* when the victim was first seen to lead a later group */
    uint64_t slow_since_ns;                          /* of the victim's disk, as it reports; 0: it is not slow */
    bool had_two_voters[FLEET_PARTITIONS_MAX];       /* at the last step, by Raft group */
    uint64_t excused_until_ns[FLEET_PARTITIONS_MAX]; /* the victim may lead that group until then */
    uint64_t write_limit_ns; /* from any moment until every partition has acknowledged a newer batch */
    uint64_t revoke_at_ns;   /* after this much of the fault, the user is deleted */
    bool has_struck;         /* the second part of a scene has begun */
    bool was_deaf;           /* the victim has heard no peer for a moment, since the user was deleted */
    uint64_t revoked_ns;     /* when that was applied by the node that was asked; 0: not yet */
    uint64_t revoked_index;
    uint64_t unblocked_ns;      /* when the victim last reported no blocked shard */
    uint64_t served_ns;         /* when the newest request was sent that the victim has served */
    uint64_t operate_at_ns;     /* after this much of the fault, the operator begins */
    struct fleet_node *to_stop; /* by the operator; NULL: none */
    bool has_lost_node;         /* a node has stopped */
    uint64_t loaded_group;      /* the victim leads it, and no operator moves it until the fault has shown; 0: none */
    uint64_t harmless_ns;       /* so much of the scene had passed before there was a fault to find */
    struct {
        uint32_t bytes_per_s;
        uint64_t awaited_index; /* of @loaded_group: it is not committed yet, ... */
        uint64_t awaited_ns;    /* ... and was there after so much of the scene */
        bool has_shown;
    } narrow;
};

extern const struct client_kind client_partial_kafka;

/* @name "any": the seed chooses. NULL: there is no such scene, and the known ones were printed. */
const struct scene *partial_scene(const char *name, uint64_t seed);
/* Ends the fault of any scene. */
void partial_heal(struct partial *p);
/* Proposes through a node other than the victim to make "bob" an administrator, or to delete him. */
void partial_change_user(struct partial *p, bool deletes);
void partial_drain(struct partial *p, bool drained); /* the victim */

extern const struct client_kind client_partial_operator;

static inline struct cluster *partial_cluster(const struct fleet_node *n)
{
    return n->node != NULL ? node_cluster(n->node) : NULL;
}

#endif
