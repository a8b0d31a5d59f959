/* Gives this node's throttle of bulk copies the rate that the configs ask for. */
#include "node/control/throttle.h"

#include <stdio.h>
#include <stdlib.h>

#include "node/control/control_internal.h"
#include "node/fsm/metadata/cluster_config.h"

#define NS_PER_MS UINT64_C(1000000)

/* What Kafka's tools have set for @node. UINT64_MAX: nothing. */
static uint64_t rate_of(const struct control *c, enum cluster_config id, uint32_t node)
{
    char name[16];
    const char *value;

    snprintf(name, sizeof name, "%u", node);
    value = cluster_config_named(c->metadata, id, name);
    return value != NULL ? strtoull(value, NULL, 10) : UINT64_MAX;
}

uint64_t throttle_of_targets(const struct control *c, const struct metadata_partition *p, uint64_t rate)
{
    for (uint32_t i = 0; i < p->n_replicas; i++) {
        const struct metadata_replica *r = &p->replicas[i];
        enum cluster_config id = r->adding ? CLUSTER_CONFIG_FOLLOWER_RATE : CLUSTER_CONFIG_LOG_DIRS_RATE;
        bool is_target = (r->adding || r->wanted_shard != 0) && !r->removing; /* a cancellation keeps the marks */
        uint64_t asked = is_target ? rate_of(c, id, r->node) : rate;
        rate = asked < rate ? asked : rate;
    }
    return rate;
}

uint64_t control_throttle_delay_ms(const struct control *c)
{
    const struct group_throttle *t = shards_throttle(c->shards);
    uint64_t paid_ns = t->paid_ns;
    uint64_t now_ns = env_now_ns(c->env);

    return t->spares_repairs || paid_ns < now_ns ? 0 : (paid_ns - now_ns) / NS_PER_MS;
}

void throttle_set(struct control *c, uint64_t targets_rate)
{
    uint64_t most = (uint64_t)cluster_config_rows[CLUSTER_CONFIG_COPY_RATE].rule.max;
    uint64_t rate = rate_of(c, CLUSTER_CONFIG_LEADER_RATE, c->node);

    shards_throttle(c->shards)->spares_repairs = /* a limit that somebody has set holds for all copies */
        rate == UINT64_MAX && targets_rate == UINT64_MAX &&
        cluster_config_named(c->metadata, CLUSTER_CONFIG_COPY_RATE, "") == NULL;
    rate = rate != UINT64_MAX ? rate : (uint64_t)cluster_config_number(c->metadata, CLUSTER_CONFIG_COPY_RATE);
    rate = rate < targets_rate ? rate : targets_rate;
    group_throttle_set(shards_throttle(c->shards), rate < most ? rate : most,
                       (uint64_t)cluster_config_number(c->metadata, CLUSTER_CONFIG_COPY_TAIL));
}
