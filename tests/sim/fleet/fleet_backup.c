#include "tests/sim/fleet/fleet_backup.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "node/cluster/cluster.h"
#include "node/fsm/cluster_features.h"
#include "node/fsm/metadata/cluster_config.h"
#include "node/fsm/metadata/metadata_backup.h"
#include "node/shard/partition/partition_internal.h"
#include "tests/sim/fleet/fleet_bank.h"
#include "tests/sim/fleet/fleet_features.h"
#include "tests/sim/oracle/oracle_encryption.h"
#include "tests/sim/oracle/oracle_segments.h"
#include "tests/sim/oracle/oracle_tier.h"
#include "tests/sim/world/bucket.h"

#define NEVER_MS 3600000 /* backup.interval.ms */
#define LOOK_NS (50 * SIM_MS)
#define LIMIT_NS (150 * SIM_S) /* a request that an outage has swallowed takes two minutes to fail */

/* ---- configs ----------------------------------------------------------------------------------------------------- */

static const enum cluster_config configs[FLEET_BACKUP_CONFIGS] = {
    CLUSTER_CONFIG_BUCKET_URL,
    CLUSTER_CONFIG_BACKUP_INTERVAL_MS,
    CLUSTER_CONFIG_BACKUP_RETENTION_MS,
    CLUSTER_CONFIG_BACKUP_DELETE_DELAY_MS,
    CLUSTER_CONFIG_BACKUP_CHECK_INTERVAL_MS,
    CLUSTER_CONFIG_BACKUP_PAUSE_MAX_MS,
    CLUSTER_CONFIG_BACKUP_FULL_INTERVAL_MS,
    CLUSTER_CONFIG_BACKUP_FULL_AFTER_BYTES,
    CLUSTER_CONFIG_BACKUP_FULL_RATE,
    CLUSTER_CONFIG_BACKUP_OBJECT_BYTES,
};

static int64_t draw(struct fleet_backup *b, uint64_t low, uint64_t high)
{
    return (int64_t)sim_rng_range(&b->rng, low, high);
}

static void draw_configs(struct fleet_backup *b)
{
    int64_t values[FLEET_BACKUP_CONFIGS];

    values[1] = b->dense ? draw(b, 5, 40) : draw(b, 100, 600);
    values[2] = b->oracle.retention_ms = values[1] * draw(b, 2, 10) + 2 * (int64_t)(LOOK_NS / SIM_MS);
    values[3] = b->oracle.delay_ms = values[1] * draw(b, 1, 4);
    values[4] = values[1] * draw(b, 5, 30);
    values[5] = b->dense && draw(b, 0, 1) == 0 ? draw(b, 10, 40) : 250;
    values[6] = values[1] * draw(b, 3, 30);
    values[7] = INT64_C(1024) << draw(b, 0, 8);
    values[8] = INT64_C(65536) << draw(b, 0, 8);
    values[9] = INT64_C(1024) << draw(b, 1, 8);
    for (size_t i = 1; i < FLEET_BACKUP_CONFIGS; i++) {
        snprintf(b->values[i], sizeof b->values[i], "%" PRId64, values[i]);
    }
}

static void proposed(struct cluster_proposal *proposal, int error, const struct metadata_reply *reply)
{
    container_of(proposal, struct fleet_proposer, proposal)->life_ns = UINT64_MAX;
}

static void propose(struct env *env, void *data)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__SetConfigs body = CAIRN__COMMAND__SET_CONFIGS__INIT;
    Cairn__Command__Setting settings[FLEET_BACKUP_CONFIGS + ORACLE_KEY_SETTINGS];
    Cairn__Command__Setting *pointers[FLEET_BACKUP_CONFIGS + ORACLE_KEY_SETTINGS];
    struct fleet_proposer *p = data;
    struct fleet_backup *b = p->backup;
    char never[sizeof b->values[1]];

    snprintf(b->values[0], sizeof b->values[0], "%s", b->on || b->fleet->params->tier ? ORACLE_BUCKET_URL : "");
    for (size_t i = 0; i < FLEET_BACKUP_CONFIGS; i++) {
        cairn__command__setting__init(&settings[i]);
        settings[i].key = (char *)(uintptr_t)cluster_config_rows[configs[i]].rule.key;
        settings[i].value = b->values[i];
        pointers[i] = &settings[i];
    }
    if (b->paused || (!b->on && b->fleet->params->tier)) { /* tiered topics keep the bucket */
        snprintf(never, sizeof never, "%d", NEVER_MS);
        settings[1].value = never;
    }
    body.set = pointers;
    body.n_set = FLEET_BACKUP_CONFIGS;
    if (b->oracle.is_encrypted) {
        oracle_key_settings(b->key, &settings[body.n_set], &pointers[body.n_set]);
        body.n_set += ORACLE_KEY_SETTINGS;
    }
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_SET_CONFIGS;
    command.set_configs = &body;
    p->life_ns = p->node->begun_ns;
    p->proposal = (struct cluster_proposal){.done = proposed};
    cluster_propose(node_cluster(p->node->node), &command, &p->proposal);
}

/* NULL: the node does not lead the metadata, or cannot act now. */
static const struct metadata_fsm *led_metadata(const struct fleet_node *n)
{
    bool leads = n->node != NULL && !n->stopping && !sim_node_paused(n->machine) &&
                 cluster_leads_metadata(node_cluster(n->node));

    return leads ? cluster_metadata(node_cluster(n->node)) : NULL;
}

static bool is_on(const struct metadata_fsm *m)
{
    return cluster_config_text(m, CLUSTER_CONFIG_BUCKET_URL)[0] != '\0' &&
           cluster_config_number(m, CLUSTER_CONFIG_BACKUP_INTERVAL_MS) != NEVER_MS;
}

/* Half of the runs are encrypted. */
static bool needs_configs(struct fleet_backup *b, const struct metadata_fsm *m)
{
    if (!b->has_chosen_encryption) {
        b->has_chosen_encryption = true;
        b->oracle.is_encrypted = fleet_choice(b->fleet, "encryption", 2) == 1;
    }
    return is_on(m) != (b->on && !b->paused) ||
           (b->oracle.is_encrypted &&
            cluster_config_bucket_key(m).fingerprint != oracle_keyring()->keys[b->key].id.fingerprint);
}

/* Each node starts without keys. It needs them for tiered records even after backups have ended. */
static void give_keys(const struct fleet_backup *b)
{
    for (unsigned i = 0; b->oracle.is_encrypted && i < b->fleet->n; i++) {
        const struct fleet_node *n = &b->fleet->nodes[i];
        if (n->node != NULL && !n->stopping) {
            oracle_give_keys(n->node, (b->keyless >> i % 64 & 1) == 0);
        }
    }
}

static void configure(struct fleet_backup *b)
{
    for (unsigned i = 0; i < b->fleet->n; i++) {
        const struct fleet_node *n = &b->fleet->nodes[i];
        const struct metadata_fsm *m = led_metadata(n);
        if (m != NULL && metadata_fsm_version(m) >= METADATA_OLDEST_VERSION && needs_configs(b, m) &&
            b->proposers[i].life_ns != n->begun_ns) {
            (void)sim_node_call(n->machine, propose, &b->proposers[i]);
        } else if (m != NULL && b->fleet->params->tier) {
            fleet_tier_configure(&b->tier, i, m);
        }
    }
}

/* ---- the bucket's faults ----------------------------------------------------------------------------------------- */

static uint32_t draw_ppm(struct fleet_backup *b)
{
    return draw(b, 0, 2) == 0 ? (uint32_t)draw(b, 1000, 150000) : 0;
}

/* Rounds take a millisecond. Only if some of their messages are late can much happen between them. */
static void delay_some_segments(struct fleet_backup *b)
{
    struct sim_net_knobs *net = &sim_world_knobs(b->fleet->world)->net;

    net->spike_ppm = b->healed ? 0 : (uint32_t)draw(b, 10000, 80000);
    net->spike_max_ns = (uint64_t)draw(b, 5, 40) * SIM_MS;
}

static void change_faults(struct fleet_backup *b)
{
    struct sim_bucket_knobs *k = sim_bucket_knobs(b->fleet->world);
    uint64_t now_ns = sim_world_now(b->fleet->world);
    int64_t dice = draw(b, 0, 9);

    b->fault_ns = now_ns + (uint64_t)draw(b, 200, 3000) * SIM_MS / (b->dense ? 10 : 1);
    *k = (struct sim_bucket_knobs){.latency_max_ns = SIM_MS, .page_max = (size_t)draw(b, 0, 1) * 7};
    if (b->dense) {
        delay_some_segments(b);
    }
    b->keyless = 0;
    if (b->oracle.is_encrypted && !b->healed) {
        b->key = draw(b, 0, 3) == 0 ? (size_t)draw(b, 0, ORACLE_BUCKET_KEYS - 1) : b->key;
        b->keyless = draw(b, 0, 4) == 0 ? sim_rng_next(&b->rng) : 0;
    }
    if (b->healed || dice < (b->dense ? 7 : 4)) {
        return;
    }
    k->latency_max_ns = (uint64_t)draw(b, 1, dice == 7 ? 300 : 20) * SIM_MS;
    k->down_until_ns = dice == 8 ? b->fault_ns : 0;
    k->full = dice == 9;
    if (k->full && !b->dense) { /* long enough for points to expire */
        b->fault_ns += 3 * (b->fault_ns - now_ns);
    }
    k->error_ppm = draw_ppm(b);
    k->lost_ppm = draw_ppm(b);
    k->late_ppm = draw_ppm(b);
    k->late_max_ns = (uint64_t)draw(b, 100, 8000) * SIM_MS;
    k->short_ppm = draw_ppm(b);
    k->damaged_ppm = draw_ppm(b);
}

/* ---- the run ----------------------------------------------------------------------------------------------------- */

static void look(struct sim_world *world, void *data)
{
    struct fleet_backup *b = data;

    give_keys(b);
    if (b->over) {
        sim_world_at(world, sim_world_now(world) + LOOK_NS, look, b);
        return;
    }
    configure(b);
    if (sim_world_now(world) >= b->fault_ns) {
        change_faults(b);
    }
    oracle_backup_look(&b->oracle);
    if (b->fleet->params->backup) {
        drill_choose(&b->drill, &b->oracle, world, &b->rng);
    }
    sim_world_at(world, sim_world_now(world) + LOOK_NS, look, b);
}

static bool has_reached(const struct fleet_backup *b, uint64_t after)
{
    const struct point *newest = oracle_backup_newest(&b->oracle);

    for (unsigned i = 0; i < b->fleet->n; i++) {
        const struct metadata_fsm *m = led_metadata(&b->fleet->nodes[i]);
        if (m != NULL && !b->on && !is_on(m)) {
            return true;
        }
    }
    return b->on && newest != NULL && newest->complete && newest->rows[0].index > after;
}

/* How long the configured rate makes one shard take for full copies of all partitions. */
static uint64_t full_copies_ns(const struct fleet_backup *b)
{
    uint64_t most_bytes = 0;

    for (unsigned i = 0; i < b->fleet->n; i++) {
        if (b->fleet->nodes[i].node == NULL) {
            continue;
        }
        struct cluster *cluster = node_cluster(b->fleet->nodes[i].node);
        uint64_t bytes = 0;

        metadata_for_each_partition (part, cluster_metadata(cluster)) {
            const struct partition *p = fleet_partition_on(b->fleet, i, part->group);
            bytes += p == NULL ? 0 : (uint64_t)batch_index_bytes(&p->index) * shards_count(cluster_shards(cluster));
        }
        most_bytes = MAX(most_bytes, bytes);
    }
    return most_bytes * 1000 / strtoull(b->values[8], NULL, 10) * SIM_MS;
}

static void await(struct fleet_backup *b, const char *complaint)
{
    struct fleet *c = b->fleet;
    uint64_t after = oracle_committed(c->oracle, METADATA_GROUP);

    for (uint64_t end_ns = sim_world_now(c->world) + LIMIT_NS + full_copies_ns(b); !has_reached(b, after);) {
        if (sim_world_now(c->world) > end_ns) {
            oracle_violation(c->oracle, "backup: %s", complaint);
        }
        sim_world_run_for(c->world, LOOK_NS);
    }
}

static void await_uploads(struct fleet_backup *b)
{
    struct fleet *c = b->fleet;

    for (uint64_t end_ns = sim_world_now(c->world) + LIMIT_NS; !fleet_tier_has_caught_up(&b->tier);) {
        if (sim_world_now(c->world) > end_ns) {
            oracle_violation(c->oracle, "tiering: the uploads do not catch up after the healing");
        }
        sim_world_run_for(c->world, LOOK_NS);
    }
}

/* Both features share the bucket, so each of these three does its work once. */
static void start(struct fleet *c)
{
    bool dense = c->config.is_short && !c->params->erase;

    if (c->backup != NULL) {
        return;
    }
    struct fleet_backup *b = calloc(1, sizeof *b);
    assert(b != NULL);
    c->backup = b;
    b->fleet = c;
    b->on = true;
    b->dense = dense;
    b->drill.follows_erasures = c->params->erase;
    b->oracle.oracle = c->oracle;
    sim_rng_init(&b->rng, c->params->seed ^ 0xbac0);
    draw_configs(b);
    if (c->params->tier) {
        fleet_tier_open(&b->tier, c);
    }
    for (unsigned i = 0; i < ORACLE_NODES_MAX; i++) {
        b->proposers[i] = (struct fleet_proposer){.backup = b, .node = &c->nodes[i], .life_ns = UINT64_MAX};
    }
    sim_world_at(c->world, 0, look, b);
    if (dense) {
        await(b, "the first point does not come"); /* or the run would be over by then */
    }
}

/* A complete point must follow, and uploads must catch up. Then backups are switched off, and the objects stay. */
static void verify(struct fleet *c)
{
    struct fleet_backup *b = c->backup;

    if (b->over) {
        return;
    }
    b->healed = true;
    change_faults(b);
    await(b, "no complete point follows the healing");
    if (c->params->tier) {
        await_uploads(b);
        oracle_segments_await_no_leak(&b->oracle);
    }
    b->on = false;
    await(b, "it is not switched off");
    oracle_backup_look(&b->oracle);
    drill_copy_teller(&b->drill, c);
    b->over = true;
}

static void restore_and_free(struct fleet *c)
{
    if (c->backup != NULL) {
        if (c->params->tier) {
            oracle_tier_close(c->oracle);
        }
        drill_run(&c->backup->drill, c);
        oracle_backup_close(&c->backup->oracle);
        free(c->backup);
        c->backup = NULL;
    }
}

static bool is_tiered(const struct fleet *c, const struct metadata_partition *p)
{
    return p->topic->rules.tier.enabled;
}

const struct fleet_feature feature_backup = {.start = start, .verify = verify, .free = restore_and_free};
const struct fleet_feature feature_tier = {
    .start = start, .verify = verify, .free = restore_and_free, .acts_on = is_tiered};
