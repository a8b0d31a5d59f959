/* What cairn mirror switchover knows about both clusters, from which switchover_plan.h chooses the next step. */
#ifndef CAIRN_CLI_MIRROR_SWITCHOVER_H
#define CAIRN_CLI_MIRROR_SWITCHOVER_H

#include "client/cli/mirror/reversal.h"
#include "client/cli/mirror/switchover_plan.h"
#include "client/cli/schedules/schedules.h"

#define SWITCHOVER_POLL_US 250000

struct switchover {
    struct reversal r;
    struct switchover_state state;
    char id[37]; /* of this cluster */
    char standby_id[37];
    MirrorSwitchover *stored; /* in r.here; NULL: none is under way */
    int64_t began_ms;         /* of the one that this command works on; 0: it has seen none */
    uint64_t since_ns;        /* older readiness reports may not know all topics */
    uint64_t paused_ns;       /* when this command first saw the topics refuse writes; 0: it has not */
    bool pause_exceeded;      /* --max-pause has made the command cancel */
    uint64_t revision;        /* of the standby's metadata, after STEP_WITHDRAW */
    Cairn__Native__DescribeSchedulesResponse *schedules[2]; /* here, and on the standby */
    json_t *told;                                           /* the lines that were printed, as keys */
    json_t *topics;                                         /* of this cluster, as keys */
    json_t *missing; /* the schemas and ACLs that the standby lacked at @since_ns; NULL: none so far */
};

/* Reads the status of both clusters into @s, and fails if a check forbids the switchover. */
int switchover_observe(struct switchover *s);
/* Whether @step changes the schedule topic @t. */
bool switchover_concerns(const struct switchover *s, enum switchover_step step, const Cairn__Native__ScheduleTopic *t);
/* With --force, a standby that has failed with @rv is not asked again. */
int switchover_tolerate_loss(struct reversal *r, int rv);
/* Prints each line once. */
void switchover_tell(const struct switchover *s, const char *line);
/* Prints each reason once. Returns true. */
bool switchover_waits(struct switchover *s, const char *topic, const char *why);

#endif
