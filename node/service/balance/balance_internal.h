/* Shared by the files behind service_balance.h. */
#ifndef CAIRN_SERVICE_BALANCE_INTERNAL_H
#define CAIRN_SERVICE_BALANCE_INTERNAL_H

#include <jansson.h>

#include "node/service/admin/service_move.h"
#include "node/service/balance/service_balance.h"
#include "node/service/console/service_console.h"
#include "node/service/service_internal.h"
#include "node/service/task/job.h"
#include "proto/plan/planner.h"

struct balance_feature {
    struct service *service;
    struct balance_status status;
    uint64_t resume_ms;    /* no round begins before this time */
    uint64_t disturbed_ms; /* when a node was last down or draining, or a partition last moved; 0: never */
    uint64_t leading_ms;   /* when the job last started, because this node leads the metadata group */
    uint64_t had_room_ms;  /* when every running node last had room */
};

/* A round of any of the jobs. */
struct balance_round {
    Cairn__Native__SurveyResponse *whole; /* this node's status, into which those of the others are merged */
    size_t next_node;                     /* of whole->nodes; they are read one after the other */
    struct task_op op;                    /* of @pass or @move */
    struct service_pass pass;
    struct plan plan;
    json_t *document; /* of @plan, for its texts; NULL: there is no plan */
    struct service_move move;
    struct control_evacuation evacuation;
    struct control_target *targets; /* for it, until node/control takes them over */
    size_t n_targets;
};

task_hook balance_round_free;
void balance_round_check(const struct task *t);
task_hook balance_read_status; /* the first step */
task_hook balance_begin_moves; /* those of @plan, if it has any */

/* The hooks of the instance of automatic rebalancing. */
task_hook balance_job_init;
void balance_job_tick(struct job *job);
void balance_job_check(const struct task *t);
/* Updates the status. False: no move may begin now. */
bool balance_may_act(struct balance_feature *b);
void balance_set_state(struct balance_feature *b, const char *state, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
void balance_record(struct balance_feature *b, const struct balance_decision *decision);
uint64_t balance_cooldown_ms(const struct service *s);
/* How long a new leader, of a partition or of the metadata group, must have led before it is relied on. */
uint64_t balance_settle_ms(const struct service *s);

#endif
