/* Chooses the next step of cairn mirror switchover from the status of both clusters. The command remembers almost
 * nothing, so running it again resumes it.
 *
 * The clusters never both accept writes: a promotion waits on the standby only while all topics are fenced on the
 * primary, and the fence is lifted only when no promotion was decided or can begin. */
#ifndef CAIRN_CLI_MIRROR_SWITCHOVER_PLAN_H
#define CAIRN_CLI_MIRROR_SWITCHOVER_PLAN_H

#include <stdbool.h>

#include "proto/native/mirror_enums.h"

enum switchover_goal { GOAL_SWITCH, GOAL_CANCEL, GOAL_FORCE_CANCEL };

enum primary_stage {
    PRIMARY_IDLE,     /* the new mirror does not exist */
    PRIMARY_BEGUN,    /* it does, and some topic accepts writes */
    PRIMARY_FENCING,  /* none does, but a partition's end can still move */
    PRIMARY_FENCED,   /* all ends are fixed; also while only some topics are reversed */
    PRIMARY_REVERSED, /* all topics are ready to follow */
    PRIMARY_FOLLOWS   /* the mirror runs, and has no switchover */
};

enum standby_stage {
    STANDBY_FOLLOWS,
    STANDBY_PROMOTING, /* the promotion waits, and can be decided at any time */
    STANDBY_OPENING,   /* it is decided, but a partition is not open yet */
    STANDBY_PROMOTED,
    STANDBY_NO_MIRROR,
    STANDBY_LOST /* it does not respond; only with GOAL_FORCE_CANCEL */
};

/* On the primary, of a topic of the standby's mirror. */
enum topic_stage { TOPIC_DELETED, TOPIC_WRITABLE, TOPIC_FENCING, TOPIC_FENCED };

struct switchover_state {
    enum primary_stage primary;
    enum standby_stage standby;
    enum mirror_readiness readiness;
    bool some_promoted; /* the standby has opened a topic that the primary has too, or is opening one */
    bool cancelling;
    bool withdrawn;    /* this command has sent STEP_WITHDRAW since it saw @cancelling */
    bool delivers;     /* a mirrored schedule topic is not paused on the primary */
    bool paused_here;  /* a schedule topic that ran at the beginning is paused on the primary */
    bool paused_there; /* ... on the standby */
};

enum switchover_step {
    STEP_BEGIN,
    STEP_PAUSE_SCHEDULES,
    STEP_FENCE,
    STEP_PROMOTE,
    STEP_RESUME_THERE,
    STEP_REVERSE,
    STEP_END,
    STEP_MARK_CANCELLING,
    STEP_WITHDRAW, /* cancels the promotion, and makes the standby refuse a STEP_PROMOTE that was chosen earlier */
    STEP_RESUME_HERE,
    STEP_LIFT,
    STEP_WAIT,
    STEP_DONE,
    /* The command fails. */
    STOP_BLOCKED,
    STOP_CANNOT_BEGIN,
    STOP_CANCELLING,
    STOP_TOO_LATE,
    STOP_NO_MIRROR
};

/* Lowers @s->primary to what this topic allows. Returns false if it takes no part in the switchover. */
bool switchover_add_topic(struct switchover_state *s, enum topic_stage stage, bool promoted);
enum switchover_step switchover_next(const struct switchover_state *s, enum switchover_goal goal);

#endif
