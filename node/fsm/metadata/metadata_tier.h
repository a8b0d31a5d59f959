/* Which topics may be tiered, and what their configs mean (KIP-405, KIP-950). */
#ifndef CAIRN_FSM_METADATA_TIER_H
#define CAIRN_FSM_METADATA_TIER_H

#include "node/fsm/metadata/metadata_fsm.h"
#include "proto/native/command.pb-c.h"

/* In these checks, an empty value of @changes resets a config, and @old is NULL for a new topic. They return 0, or
 * ERR_INVALID_CONFIG with @text (ERRMSG_SIZE). */

/* The rules that protect records. The state machine checks them again when it applies the change. */
int metadata_tier_check(const struct metadata_fsm *m, const struct metadata_topic *old,
                        const struct metadata_setting *changes, size_t n, char *text) MUST_USE;
/* Whether the limits of a tiered topic fit each other. Only for the proposer. */
int metadata_tier_check_limits(const struct metadata_fsm *m, const struct metadata_topic *old,
                               const struct metadata_setting *changes, size_t n, char *text) MUST_USE;
/* Whether the cluster's config @key may get @value. Also checked when it is applied. */
int metadata_tier_check_cluster(const struct metadata_fsm *m, const char *key, const char *value, char *text) MUST_USE;

/* ---- for the state machine ---- */

/* metadata_tier_check() for a command. False: @reply has the refusal. */
bool metadata_tier_accepts(const struct metadata_fsm *m, const struct metadata_topic *old,
                           Cairn__Command__Setting *const *settings, size_t n, struct metadata_reply *reply);
void metadata_tier_topic_created(const struct metadata_fsm *m, struct metadata_topic *t); /* before it has rules */
/* The configs of @t or the cluster's defaults have changed: update t->tiering and t->rules. */
void metadata_topic_reconfigured(const struct metadata_fsm *m, struct metadata_topic *t);
struct tier_rules metadata_tier_rules(const struct metadata_topic *t); /* without the bucket's id */

#endif
