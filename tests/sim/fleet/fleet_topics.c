#include "tests/sim/fleet/fleet_topics.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "node/shard/partition/partition_internal.h"
#include "proto/base/crc32c.h"
#include "tests/sim/fleet/fleet_bank.h"
#include "tests/sim/fleet/fleet_partial.h"
#include "tests/sim/fleet/fleet_swarm.h"
#include "tests/sim/oracle/oracle_history.h"
#include "tests/sim/workload/removed.h"

#define TICK_MS 100
#define CHANGE_WITHIN_MS 4000 /* of the run's start, each topic gets what it has drawn */
#define FAULTS 6
#define START_LIMIT_NS (30 * SIM_S)

/* ---- where things are ---- */

const struct metadata_fsm *fleet_metadata(const struct fleet *c)
{
    const struct metadata_fsm *newest = NULL;

    for (unsigned i = 0; i < c->n; i++) {
        const struct metadata_fsm *m = fleet_node_metadata(&c->nodes[i]);
        if (m != NULL && metadata_fsm_index(m) >= oracle_committed(c->oracle, METADATA_GROUP)) {
            newest = m;
        }
    }
    return newest;
}

const struct metadata_fsm *fleet_await_metadata(struct fleet *c)
{
    while (fleet_metadata(c) == NULL) {
        fleet_start_nodes(c);
        sim_world_run_for(c->world, 10 * SIM_MS);
    }
    return fleet_metadata(c);
}

const struct metadata_topic *fleet_await_topic(struct fleet *c, const char *name)
{
    uint64_t end_ns = sim_world_now(c->world) + START_LIMIT_NS;

    while (metadata_fsm_topic_named(fleet_await_metadata(c), name) == NULL) {
        if (sim_world_now(c->world) > end_ns) {
            oracle_violation(c->oracle, "no progress: the topic %s is not created", name);
        }
        sim_world_run_for(c->world, 10 * SIM_MS);
    }
    return metadata_fsm_topic_named(fleet_metadata(c), name);
}

/* As service_internal_group(). */
uint64_t fleet_coordinator(const struct metadata_fsm *m, const char *group)
{
    const struct metadata_topic *t = metadata_fsm_coordinators(m);

    return t->partitions[crc32c(0, group, strlen(group)) % t->n_partitions].group;
}

uint64_t fleet_group(const struct fleet *c, const char *topic, uint32_t partition)
{
    for (unsigned i = 0; i < c->n; i++) {
        const struct metadata_fsm *m = fleet_node_metadata(&c->nodes[i]);
        const struct metadata_topic *t = m == NULL ? NULL : metadata_fsm_topic_named(m, topic);
        if (t != NULL) {
            return t->partitions[partition].group;
        }
    }
    return 0;
}

struct partition *fleet_partition_on(const struct fleet *c, unsigned i, uint64_t group)
{
    struct shards *shards = fleet_node_shards(&c->nodes[i]);

    return shards == NULL ? NULL : partition_find(shards_of_group(shards, group), group);
}

unsigned fleet_leader_of(const struct fleet *c, uint64_t group)
{
    for (unsigned i = 0; i < c->n; i++) {
        struct shards *shards = fleet_node_shards(&c->nodes[i]);
        const struct replica *r = shards == NULL ? NULL : replica_find(shards_of_group(shards, group), group, NULL);
        if (r != NULL && r->ready) {
            return i + 1;
        }
    }
    return 0;
}

struct leader_search {
    struct oracle *oracle;
    bool has_deposed;
};

static void note_if_deposed(void *data, struct group *g)
{
    struct leader_search *search = data;
    struct group_info info;

    group_info(g, &info);
    search->has_deposed |= info.ready && info.commit < oracle_committed(search->oracle, info.group);
}

bool fleet_has_deposed_leader(const struct fleet *c)
{
    struct leader_search search = {.oracle = c->oracle};

    for (const struct fleet_node *n = c->nodes; n < c->nodes + c->n; n++) {
        struct shards *shards = n->node == NULL || n->stopping ? NULL : cluster_shards(node_cluster(n->node));
        for (uint32_t i = 0; shards != NULL && i < shards_count(shards); i++) {
            group_host_each(shard_host(shards_at(shards, i)), note_if_deposed, &search);
        }
    }
    return search.has_deposed;
}

bool fleet_has_replica(const struct fleet *c, unsigned i, uint64_t group)
{
    const struct metadata_fsm *m = fleet_metadata(c);

    return m == NULL || metadata_replica_on(metadata_fsm_partition_of_group(m, group), i + 1) != NULL;
}

const struct metadata_partition *fleet_pick_partition(const struct fleet *c, uint64_t random)
{
    const struct metadata_partition *all[FLEET_PARTITIONS_MAX];
    const struct metadata_fsm *m = fleet_metadata(c);
    size_t n = 0;

    if (m == NULL) {
        return NULL;
    }
    metadata_for_each_partition (p, m) {
        assert(n < FLEET_PARTITIONS_MAX);
        all[n++] = p;
    }
    return n == 0 ? NULL : all[random % n];
}

const struct metadata_partition *fleet_pick_movable(const struct fleet *c, uint64_t random)
{
    const struct metadata_partition *p = fleet_pick_partition(c, random);

    if (p != NULL && c->partial != NULL && p->group == c->partial->loaded_group) {
        return NULL;
    }
    return p == NULL || (c->pinned != NULL && strcmp(p->topic->name, c->pinned) == 0) ? NULL : p;
}

/* ---- what each topic draws ---- */

struct topic_draw {
    bool is_due;
    bool tiers;
    bool compacts;
    bool deduplicates;
    int64_t retention_bytes; /* -1: as it was created */
    uint64_t segment_bytes;
};

/* A feature makes its config more likely. Beside small logs, every topic needs a limit. */
static struct topic_draw draw_topic(const struct fleet *c, const struct metadata_topic *t)
{
    const struct fleet_params *params = c->params;
    struct topic_draw d;
    struct sim_rng rng;

    sim_rng_init(&rng, params->seed ^ (uint64_t)crc32c(0, t->name, strlen(t->name)) << 32);
    d.is_due = sim_world_now(c->world) > sim_rng_below(&rng, CHANGE_WITHIN_MS) * SIM_MS;
    d.compacts = sim_rng_below(&rng, 4) < (params->compaction ? 3 : 1);
    d.tiers = !d.compacts && sim_rng_below(&rng, 4) != 0;
    d.segment_bytes = sim_rng_range(&rng, 100, 2000);
    d.retention_bytes = INT64_C(200) << sim_rng_below(&rng, 8);
    if (sim_rng_below(&rng, 4) >= (params->retention ? 3 : 1) && !params->full) {
        d.retention_bytes = -1;
    }
    d.deduplicates = sim_rng_below(&rng, 4) < (params->once ? 3 : 1);
    d.is_due = d.is_due && strcmp(t->name, FLEET_FULL_TOPIC) != 0;
    return d;
}

static bool lacks_retention(const struct topic_draw *d, const struct metadata_topic *t)
{
    return d->retention_bytes >= 0 && t->rules.deletes && t->rules.retention_bytes < 0;
}

bool fleet_topic_may_tier(const struct fleet *c, const struct metadata_topic *t)
{
    struct topic_draw d = draw_topic(c, t);

    /* A lower retention.bytes than local.retention.bytes would be refused, so that comes first. */
    return !c->params->mixed || (d.is_due && d.tiers && !lacks_retention(&d, t));
}

struct owner {
    struct fleet *fleet;
    struct client_net *net;
    struct client_tick tick;
    bool is_asking;
};

static void alter_done(void *data, int status, const struct frame *frame)
{
    struct owner *o = data;

    o->is_asking = false;
    if (status == 0 && frame->header.status != 0 && !err_retriable(frame->header.status) &&
        frame->header.status != ERR_UNKNOWN_TOPIC) {
        oracle_violation(o->fleet->oracle, "a topic's configs are refused: %s", err_name(frame->header.status));
    }
}

static bool can_deduplicate(struct oracle *o, const struct metadata_topic *t)
{
    const struct history *h = oracle_history(o, t->partitions[0].group);
    struct record first;

    if (h->n == 0 || metadata_topic_config_set(t, "once.by") != NULL ||
        metadata_topic_config_set(t, "errors.deadletterqueue.group.enable") != NULL) {
        return false;
    }
    history_read(o, &h->records[0], &first);
    return record_has_header(first, (const uint8_t *)CLIENT_UNIQUE_HEADER, strlen(CLIENT_UNIQUE_HEADER), false);
}

/* What its creator has chosen stays. A compacted topic refuses records without keys, and neither a tiered topic nor one
 * for retries or dead letters can be compacted. */
static void alter_topic(struct owner *o, const struct metadata_topic *t)
{
    struct topic_draw d = draw_topic(o->fleet, t);
    bool is_open = d.is_due && !t->rules.compacts && metadata_topic_config_set(t, "segment.bytes") == NULL &&
                   metadata_topic_config_set(t, "errors.deadletterqueue.group.enable") == NULL;
    const uint8_t *key;
    char retention[24];
    char segment[24];
    const char *const settings[][2] = {{"retention.bytes", retention},
                                       {"cleanup.policy", "compact,delete"},
                                       {"segment.bytes", segment},
                                       {"segment.ms", "300"},
                                       {"delete.retention.ms", "1000"}};
    static const char *const once[][2] = {{"once.by", "header:" CLIENT_UNIQUE_HEADER}, {"once.window.ms", "5000"}};

    (void)snprintf(retention, sizeof retention, "%" PRId64, d.retention_bytes);
    (void)snprintf(segment, sizeof segment, "%" PRIu64, d.segment_bytes);
    if (d.is_due && lacks_retention(&d, t)) {
        o->is_asking = client_alter_topic(o->net, t->name, settings, 1, alter_done, o) == 0;
    } else if (d.deduplicates && can_deduplicate(o->fleet->oracle, t)) {
        o->is_asking = client_alter_topic(o->net, t->name, once, 2, alter_done, o) == 0;
    } else if (is_open && d.compacts && strcmp(t->name, "t0") != 0 /* only some of its producers have keys */ &&
               !t->rules.tier.enabled && removed_pick_key(o->fleet->oracle, t->partitions[0].group, 0, &key) > 0) {
        o->is_asking = client_alter_topic(o->net, t->name, settings + 1, 4, alter_done, o) == 0;
    }
}

static void tick(void *data)
{
    struct owner *o = data;
    struct fleet *c = o->fleet;
    const struct metadata_fsm *m = fleet_metadata(c);

    if (m == NULL) {
        return;
    }
    fleet_note_pairs(c, m);
    list_for_each (pos, metadata_fsm_topics(m)) {
        const struct metadata_topic *t = list_entry(pos, struct metadata_topic, link);
        if (!o->is_asking && !c->workload.stop) {
            alter_topic(o, t);
        }
    }
}

static void *owner_start(struct env *env, struct workload *w)
{
    struct owner *o = malloc(sizeof *o);

    assert(o != NULL);
    *o = (struct owner){.fleet = fleet_of(w), .net = client_net_new(env, w)};
    client_tick_start(&o->tick, env, TICK_MS, tick, o);
    return o;
}

static void owner_abandon(void *client)
{
    client_net_abandon(((struct owner *)client)->net);
    free(client);
}

/* ---- the phases of a mix ---- */

static bool all_nodes_run(void *data)
{
    struct fleet *c = data;
    bool all = true;

    for (const struct fleet_node *n = c->nodes; n < c->nodes + c->n; n++) {
        all = all && n->node != NULL && !n->stopping;
    }
    return all;
}

void fleet_end_faults(struct fleet *c)
{
    uint64_t end_ns = sim_world_now(c->world) + START_LIMIT_NS;

    sim_net_heal(c->world);
    for (fleet_start_nodes(c); !all_nodes_run(c); fleet_start_nodes(c)) {
        if (sim_world_now(c->world) > end_ns) {
            oracle_violation(c->oracle, "no progress: a node does not start after the faults");
        }
        fleet_replace_destroyed_disks(c);
        sim_world_run_for(c->world, 20 * SIM_MS);
    }
}

static void configure(struct fleet *c)
{
    struct workload *w = &c->workload;

    w->mixed = true;
    w->operating = true;
    w->slowdown = c->params->partial ? 8 : 2; /* a partial failure takes minutes */
    w->batch_gap_ms = client_pace_ms(w, 60);
    w->request_timeout_ms = w->request_timeout_ms != 0 ? w->request_timeout_ms : 1000;
    w->keys_in_transactions = fleet_choice(c, "keys in transactions", 3) == 0;
    fleet_swarm_configure(c);
}

static void start(struct fleet *c)
{
    static const struct client_kind owner = {.name = "owner", .start = owner_start, .abandon = owner_abandon};

    (void)fleet_clients_start(c, "owner", &owner, 1);
}

static void heal(struct fleet *c)
{
    fleet_end_faults(c);
    c->workload.operating = false;
    c->workload.healed_ns = sim_world_now(c->world);
    fleet_wait_fresh(c);
}

/* A partial failure comes first, and must be the only fault until its node has been named. */
static void strike(struct fleet *c)
{
    if (!c->params->account) { /* its script acts only in its own turn, and takes the swarm there */
        fleet_swarm_begin(c);
        fleet_swarm_await_end(c);
    }
    for (unsigned i = 0; i < FAULTS && !c->params->partial; i++) {
        sim_world_run_for(c->world, SIM_S / 2);
        const struct metadata_partition *p = fleet_pick_partition(c, sim_rng_next(&c->rng));
        c->bank.group = p != NULL ? p->group : METADATA_GROUP;
        bank_fault(c, NULL);
    }
    fleet_end_faults(c);
}

static void verify(struct fleet *c)
{
    fleet_end_faults(c);
    fleet_check_final(c);
}

const struct fleet_feature fleet_mixed = {.configure = configure,
                                          .start = start,
                                          .strike = strike,
                                          .heal = heal,
                                          .stop = fleet_come_to_rest,
                                          .verify = verify};

/* ---- two features whose clients belong to random runs ---- */

static void start_expiring(struct fleet *c)
{
    (void)fleet_clients_start(c, "expiring", &client_expiring, 1);
}

static bool has_retention(const struct fleet *c, const struct metadata_partition *p)
{
    return p->topic->rules.retention_bytes >= 0;
}

const struct fleet_feature feature_retention = {
    .start = start_expiring, .readable = "expiring", .acts_on = has_retention};

static void start_keeper(struct fleet *c)
{
    (void)fleet_clients_start(c, "keeper", &client_real_keeper, 1);
}

static bool is_compacted(const struct fleet *c, const struct metadata_partition *p)
{
    return p->topic->rules.compacts;
}

const struct fleet_feature feature_compaction = {
    .start = start_keeper, .readable = ORACLE_KEYS_TOPIC, .acts_on = is_compacted};
