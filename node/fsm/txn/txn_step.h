/* The decisions of a coordinator's leader about one transactional id, as a step function: from the stored state, the
 * leader's memory and a request follow one action and the next memory. Pure, so that tests/model can drive it.
 * node/shard/coordinator carries out the actions, and has the timers. */
#ifndef CAIRN_FSM_TXN_STEP_H
#define CAIRN_FSM_TXN_STEP_H

#include "node/fsm/txn/txn_connections.h"
#include "node/fsm/txn/txn_judge.h"

/* What the leader knows beyond the stored state (README.md, "Reserved parts"). */
enum txn_knowledge {
    TXN_INHERITED, /* nothing: an earlier leader may have added any of the reserved parts */
    TXN_STORED,    /* that the stored state is all there is */
    TXN_UNSAVED    /* that the open transaction has these parts, some of which are stored only as reserved ones */
};

enum txn_markers {
    TXN_MARKERS_DUE,    /* as far as this leader knows, nobody writes them */
    TXN_MARKERS_SENT,   /* its node writes them, and reports with TXN_MARKED */
    TXN_MARKERS_WRITTEN /* or deferred. Storing this would cost a round of syncs, so the next change does it */
};

/* It begins zeroed with each leadership. Free @unsaved at the end. */
struct txn_leader {
    enum txn_knowledge knows;
    struct txn *unsaved; /* not NULL exactly with TXN_UNSAVED */
    enum txn_markers markers;
    int64_t markers_of; /* the transaction that @markers is about; those of any other one are due */
    int64_t first_own;  /* from this transaction on, all listed parts were really added; 0: not known of any */
    bool is_storing;    /* between TXN_STORE and txn_step_stored() */
    uint64_t newest;    /* see txn_connection_admit() */
};

struct txn_input {
    const struct txn_request *request;
    struct txn_connection from;
    uint64_t age_min; /* older connections were made before this leadership */
    int64_t time_ms;  /* that an entry would get */
    bool is_paused;   /* a restore point is being chosen, so no commit may be stored (I13) */
    bool is_full;     /* there is no room for another id */
};

enum txn_action {
    TXN_ANSWER,          /* with verdict.error. After TXN_MARKED, the requests that wait try again */
    TXN_CLOSE,           /* the request may be a late one: close its connection */
    TXN_WAIT,            /* try again after the next txn_step_stored() or TXN_MARKED */
    TXN_WAIT_FOR_RESUME, /* try again after the pause */
    TXN_MARK,            /* write the markers of @txn, and try again */
    TXN_STORE /* txn_verdict_reserve(), and store verdict.next or forget the id. Then txn_step_stored(), and answer */
};

/* Borrows from the arguments of txn_step(). End it with txn_verdict_close(). */
struct txn_step_result {
    enum txn_action action;
    struct txn_verdict verdict;
    struct txn txn;        /* the state that the request has met. Zeroed if the id is not known */
    bool used_reserved;    /* it was added in memory only */
    bool commits_previous; /* the transaction before the open one is committed, but may still lack markers */
};

/* @stored NULL: the id is not known. The caller has made sure that it still leads (rule 5), except for TXN_MARKED. */
void txn_step(struct txn_leader *l, const struct txn *stored, const struct txn_input *in, struct txn_step_result *out);
/* The TXN_STORE of @r has ended. @stored is the state now. True: write its markers. */
bool txn_step_stored(struct txn_leader *l, const struct txn *stored, const struct txn_request *r, bool succeeded);
/* Whether the markers of @decided must end the trust in the producer's present connections (rule 6). @r has led to
 * them; NULL: no request has. */
bool txn_may_send_late(const struct txn *decided, const struct txn_request *r);

/* The state of an id as its leader knows it. If that cannot know whether the next transaction has begun, @presumes
 * decides. The result borrows from the arguments. */
struct txn txn_leader_state(const struct txn_leader *l, const struct txn *stored, bool presumes);

/* What an id needs if no request comes, apart from its deferred markers. */
enum txn_due {
    TXN_DUE_NOTHING,
    TXN_DUE_TIMEOUT,       /* TXN_EXPIRED, when @txn has been open for too long */
    TXN_DUE_MARKERS,       /* write those of @txn. The leader counts them as sent now */
    TXN_DUE_MARKERS_AGAIN, /* the same, if their report is overdue */
    TXN_DUE_COMPLETION,    /* TXN_COMPLETED */
    TXN_DUE_PROBE          /* @txn is presumed: TXN_VERIFY, if one of its parts has it open */
};
enum txn_due txn_step_idle(struct txn_leader *l, const struct txn *stored, struct txn *txn);

#endif
