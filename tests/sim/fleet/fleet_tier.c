#include "tests/sim/fleet/fleet_tier.h"

#include <inttypes.h>
#include <stdio.h>

#include "node/cluster/cluster.h"
#include "node/fsm/cluster_features.h"
#include "node/fsm/metadata/cluster_config.h"
#include "node/fsm/partition/erasure.h"
#include "node/shard/partition/partition_internal.h"
#include "node/shard/tier/tier.h"
#include "tests/sim/fleet/fleet_erase.h"
#include "tests/sim/fleet/fleet_topics.h"
#include "tests/sim/oracle/oracle_tier.h"

#define CAUGHT_UP_MS 3000 /* more than any segment.ms here */

void fleet_tier_open(struct fleet_tier *t, struct fleet *c)
{
    t->fleet = c;
    sim_rng_init(&t->rng, c->params->seed ^ 0x71e4);
    for (unsigned i = 0; i < ORACLE_NODES_MAX; i++) {
        t->proposers[i] = (struct fleet_tier_proposer){.tier = t, .node = &c->nodes[i], .life_ns = UINT64_MAX};
    }
    oracle_tier_open(c->oracle);
}

/* NULL: there is none. */
static const struct metadata_topic *next_topic(const struct fleet *c, const struct metadata_fsm *m)
{
    if (cluster_config_text(m, CLUSTER_CONFIG_BUCKET_URL)[0] == '\0') {
        return NULL;
    }
    list_for_each (pos, metadata_fsm_topics(m)) {
        const struct metadata_topic *t = list_entry(pos, struct metadata_topic, link);
        if (!t->rules.tier.enabled && !t->rules.compacts && !t->tiering.was_compacted &&
            !fleet_erase_keeps_local(c, t->name) && fleet_topic_may_tier(c, t)) {
            return t;
        }
    }
    return NULL;
}

static void proposed(struct cluster_proposal *proposal, int error, const struct metadata_reply *reply)
{
    container_of(proposal, struct fleet_tier_proposer, proposal)->life_ns = UINT64_MAX;
}

static void draw_values(struct sim_rng *rng, char values[FLEET_TIER_CONFIGS][24])
{
    uint64_t kind = sim_rng_range(rng, 0, 3);

    snprintf(values[0], sizeof values[0], "true");
    snprintf(values[1], sizeof values[1], "%d", 256 << sim_rng_range(rng, 0, 8));
    snprintf(values[2], sizeof values[2], "%" PRIu64, sim_rng_range(rng, 1, 1000));
    snprintf(values[3], sizeof values[3], "%d", kind == 0 ? (int)sim_rng_range(rng, 1, 500) : -2);
    if (kind == 0) {
        snprintf(values[4], sizeof values[4], "-2");
    } else {
        snprintf(values[4], sizeof values[4], "%" PRIu64, kind == 1 ? sim_rng_range(rng, 1, 10000) : 0);
    }
}

static void propose(struct env *env, void *data)
{
    static const char *const keys[FLEET_TIER_CONFIGS] = {"remote.storage.enable", "segment.bytes", "segment.ms",
                                                         "local.retention.ms", "local.retention.bytes"};
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__AlterTopic body = CAIRN__COMMAND__ALTER_TOPIC__INIT;
    Cairn__Command__Setting settings[FLEET_TIER_CONFIGS];
    Cairn__Command__Setting *pointers[FLEET_TIER_CONFIGS];
    char values[FLEET_TIER_CONFIGS][24];
    struct fleet_tier_proposer *p = data;
    const struct metadata_topic *t = next_topic(p->tier->fleet, cluster_metadata(node_cluster(p->node->node)));

    if (t == NULL) {
        return;
    }
    struct uuid id = t->id;
    draw_values(&p->tier->rng, values);
    for (size_t i = 0; i < FLEET_TIER_CONFIGS; i++) {
        cairn__command__setting__init(&settings[i]);
        settings[i].key = (char *)(uintptr_t)keys[i];
        settings[i].value = values[i];
        pointers[i] = &settings[i];
    }
    body.topic_id = (ProtobufCBinaryData){sizeof id.bytes, id.bytes};
    body.set = pointers;
    body.n_set = FLEET_TIER_CONFIGS;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_ALTER_TOPIC;
    command.alter_topic = &body;
    p->life_ns = p->node->begun_ns;
    p->proposal = (struct cluster_proposal){.done = proposed};
    cluster_propose(node_cluster(p->node->node), &command, &p->proposal);
}

void fleet_tier_configure(struct fleet_tier *t, unsigned i, const struct metadata_fsm *m)
{
    const struct fleet_node *n = &t->fleet->nodes[i];

    if (next_topic(t->fleet, m) != NULL && t->proposers[i].life_ns != n->begun_ns) {
        (void)sim_node_call(n->machine, propose, &t->proposers[i]);
    }
}

static bool lags(const struct partition *p)
{
    struct tier_status status;

    tier_status(p, &status);
    return p->replica.ready && p->settings.tier.enabled &&
           partition_fsm_stored_end(p->fsm) < partition_fsm_last_stable(p->fsm) &&
           group_entry_time(p->replica.group) - status.usage.lag_since_ms > CAUGHT_UP_MS;
}

bool fleet_tier_has_caught_up(const struct fleet_tier *t)
{
    for (unsigned i = 0; i < t->fleet->n; i++) {
        const struct fleet_node *n = &t->fleet->nodes[i];
        struct shards *set = n->node == NULL || n->stopping ? NULL : cluster_shards(node_cluster(n->node));
        for (uint32_t k = 0; set != NULL && k < set->count; k++) {
            partitions_for_each (p, shards_at(set, k)) {
                if (lags(p) && !(fleet_erase_is_held(t->fleet) && partition_fsm_erasure(p->fsm)->n_requests > 0)) {
                    return false;
                }
            }
        }
    }
    return true;
}
