/* The states and actions of mirrors. The messages of mirror_calls.proto, the JSON and the metrics have them as strings,
 * which never change; the programs use these enums. Each row is X(constant, string). A string that no row has, as from
 * a newer program, becomes the enum's _OTHER. */
#ifndef CAIRN_NATIVE_MIRROR_ENUMS_H
#define CAIRN_NATIVE_MIRROR_ENUMS_H

#include "proto/native/mirror_calls.pb-c.h"

/* Of a partition, the most urgent one first. A topic or a mirror has the most urgent state of its partitions. */
#define MIRROR_COPY_STATES(X)                                                                                          \
    X(MIRROR_COPY_STOPPED, "stopped")     /* going on would break I14: promote the topic, or copy it again */          \
    X(MIRROR_COPY_WAITING, "waiting")     /* for a cause that may pass; it keeps trying */                             \
    X(MIRROR_COPY_UNKNOWN, "unknown")     /* no leader has answered */                                                 \
    X(MIRROR_COPY_REVERSING, "reversing") /* producers are refused, and nothing is copied yet */                       \
    X(MIRROR_COPY_PAUSED, "paused")       /* by the operator */                                                        \
    X(MIRROR_COPY_PROMOTING, "promoting") /* only of topics and mirrors: the promotion waits */                        \
    X(MIRROR_COPY_STARTING, "starting")   /* this leader has not fetched yet */                                        \
    X(MIRROR_COPY_FIRST, "first_copy")    /* it has never reached the source's end */                                  \
    X(MIRROR_COPY_OPENING, "opening")     /* it is promoted, but does not admit producers yet */                       \
    X(MIRROR_COPY_FOLLOWING, "following") /* it copies new records */                                                  \
    X(MIRROR_COPY_PROMOTED, "promoted")   /* it admits producers */                                                    \
    X(MIRROR_COPY_EMPTY, "empty")         /* only of mirrors: there are no topics */

/* Of a topic. A mirror has only the first three. */
#define MIRROR_PROMOTIONS(X)                                                                                           \
    X(PROMOTION_NONE, "none")                                                                                          \
    X(PROMOTION_WAITING, "waiting") /* until nothing can be lost; it can be cancelled */                               \
    X(PROMOTION_DONE, "done")                                                                                          \
    X(PROMOTION_FORCED, "forced")       /* done, without waiting for the source */                                     \
    X(PROMOTION_REVERSING, "reversing") /* a topic of the old primary is becoming a copy */

#define MIRROR_READINESSES(X)                                                                                          \
    X(READINESS_READY, "ready")                                                                                        \
    X(READINESS_WAITING, "waiting") /* for something that ends by itself, or when the clients stop */                  \
    X(READINESS_BLOCKED, "blocked") /* by an error, which an operator must resolve */                                  \
    X(READINESS_UNKNOWN, "unknown") /* the comparison has not finished yet */

/* The last three share their strings with others. Their requests have a switchover, and only that of
 * MIRROR_CANCEL_SWITCHOVER is marked as cancelling. */
#define MIRROR_ACTIONS(X)                                                                                              \
    X(MIRROR_CREATE, "create") /* with a switchover, this begins it */                                                 \
    X(MIRROR_UPDATE, "update")                                                                                         \
    X(MIRROR_PAUSE, "pause")                                                                                           \
    X(MIRROR_RESUME, "resume")                                                                                         \
    X(MIRROR_PROMOTE, "promote")                                                                                       \
    X(MIRROR_FORCE_PROMOTION, "force")                                                                                 \
    X(MIRROR_CANCEL_PROMOTION, "cancel")                                                                               \
    X(MIRROR_REVERSE, "reverse")                                                                                       \
    X(MIRROR_DELETE, "delete")            /* with a switchover, this gives it up */                                    \
    X(MIRROR_CONFIRM_SWITCHOVER, "pause") /* fails if another command is cancelling it */                              \
    X(MIRROR_CANCEL_SWITCHOVER, "pause")                                                                               \
    X(MIRROR_END_SWITCHOVER, "resume")

#define X(constant, string) constant,
enum mirror_copy_state { MIRROR_COPY_STATES(X) MIRROR_COPY_OTHER };
enum mirror_promotion { MIRROR_PROMOTIONS(X) PROMOTION_OTHER };
enum mirror_readiness { MIRROR_READINESSES(X) READINESS_OTHER };
enum mirror_action { MIRROR_ACTIONS(X) MIRROR_ACTION_OTHER };
#undef X

/* _OTHER has no name. */
const char *mirror_copy_state_name(enum mirror_copy_state state);
const char *mirror_promotion_name(enum mirror_promotion promotion);
const char *mirror_readiness_name(enum mirror_readiness readiness);
char *mirror_action_name(enum mirror_action action); /* a constant, of the type that a request needs */

enum mirror_copy_state mirror_copy_state_of(const char *name);
enum mirror_promotion mirror_promotion_of(const char *name);
enum mirror_readiness mirror_readiness_of(const char *name);
enum mirror_action mirror_action_of(const Cairn__Native__ChangeMirrorRequest *request);

#endif
