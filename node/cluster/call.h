/* A call to the leader of the metadata group. Shared by propose.c (its life), propose_peers.c (calls between
 * nodes) and spread.c (the wait for the other nodes). */
#ifndef CAIRN_CONTROL_CALL_H
#define CAIRN_CONTROL_CALL_H

#include "node/cluster/cluster_internal.h"

enum call_kind {
    CALL_KIND_PROPOSE,
    CALL_KIND_BARRIER,
    CALL_KIND_APPLY /* a peer waits until this node has applied an entry */
};

enum call_state {
    CALL_WAITING,   /* waits for a leader, or for the next attempt */
    CALL_LOCAL,     /* passed to the local group */
    CALL_SENT,      /* sent to the leader's node */
    CALL_APPLYING,  /* answered; waits until this node has applied the entry */
    CALL_SPREADING, /* applied; waits until the other nodes have applied it */
    CALL_FINISHED
};

struct cluster_call {
    struct cluster *cluster;
    struct list link;
    uint64_t id;
    enum call_kind kind;
    enum call_state state;
    struct entry *command; /* packed command; each local attempt makes a new entry from it */
    uint64_t deadline_ms;
    uint64_t retry_ms;
    uint64_t enforce_until_ms; /* while APPLYING; 0: it does not wait for the shards yet */
    uint64_t way_back; /* while SENT: the link on which the answer comes, ... */
    uint32_t target;   /* ... and the node that has the call */
    uint32_t hint;     /* the leader that the last node named */
    int waiting_for;   /* the reason for waiting; decides the error at the time limit */
    int error;
    bool creates; /* the command creates a topic or partitions */
    bool has_reply;
    bool detached; /* its caller was already answered, but the group still uses it */
    struct metadata_reply reply;
    uint64_t index;
    struct group_proposal group_proposal;
    struct group_barrier group_barrier;
    struct spread *spread;         /* while SPREADING */
    bool describe;                 /* the answer to the peer must contain the group's members */
    struct cluster_quorum *quorum; /* where to store the members from the answer; NULL: not requested */
    /* what waits for the answer: one of these two, or a peer */
    struct cluster_proposal *proposal;
    struct cluster_barrier *barrier;
    uint32_t remote_node;
    uint64_t remote_id;
};

/* NULL: too many calls, or out of memory. */
struct cluster_call *call_new(struct cluster *c, enum call_kind kind, uint32_t timeout_ms);
void call_finish(struct cluster_call *call, int error);
void call_wait_again(struct cluster_call *call, int why);
/* The command is committed at call->index. Answer when this node has applied that entry. */
void call_answered(struct cluster_call *call);
/* Whether @status means that nothing was proposed: the group refused the call, or ended it before proposing. */
bool call_never_proposed(int status);
int call_try_local(struct cluster_call *call) MUST_USE;
int call_try_remote(struct cluster_call *call, uint32_t node) MUST_USE;
/* Answer the peer that sent the call. */
void call_respond(struct cluster_call *call);
/* This node has applied the command. Answer when the other living nodes have, or after a short time. */
void call_spread(struct cluster_call *call);
void call_spread_end(struct cluster_call *call); /* withdraws its questions, if it has any */
void call_spread_confirmations(const struct cluster_call *call, struct cluster_confirmations *out);
void call_spread_serve(void *cluster, uint32_t node, uint64_t id, const uint8_t *bytes, size_t size);

#endif
