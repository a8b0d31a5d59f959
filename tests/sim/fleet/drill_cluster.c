#include "tests/sim/fleet/drill_cluster.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "node/fsm/cluster_features.h"
#include "node/service/consumer/service_group.h"
#include "node/service/keyring/service_keyring.h"
#include "node/service/restore/service_restore.h"
#include "node/service/service_internal.h"
#include "node/shard/coordinator/coordinator_replica.h"
#include "node/shard/partition/partition_internal.h"
#include "raft/wal/wal.h"
#include "tests/sim/oracle/abort_filter.h"
#include "tests/sim/oracle/oracle_encryption.h"
#include "tests/sim/oracle/oracle_internal.h"

#define LIMIT_NS (120 * SIM_S)

/* ---- nodes ---- */

/* One node may come back with an old bucket.keys.file. Several lack the keys only while Vault is down, because a key
 * that no live node has counts as lost. */
static void give_keys(struct fleet_node *n)
{
    const struct drill *d = n->sim->config.data;
    struct keyring *ring = service_keyring(node_service(n->node));
    uint64_t now_ns = sim_world_now(d->world);
    bool has_keys = now_ns >= d->keyless_until_ns[n->i];
    unsigned keyless = 0;

    for (unsigned i = 0; i < DRILL_NODES; i++) {
        keyless += now_ns < d->keyless_until_ns[i];
    }
    oracle_give_keys(n->node, has_keys);
    (void)snprintf(ring->problem, sizeof ring->problem, "%s", !has_keys && keyless > 1 ? "Vault is down" : "");
}

static void configure_node(struct fleet_node *n, struct node_params *p)
{
    const struct drill *d = n->sim->config.data;
    struct cluster_params *cluster = &p->control.cluster;

    cluster->tls.insecure = true;
    cluster->log_reserve_bytes = 16U << 20;
    cluster->cache_max_bytes = 256U << 10;
    cluster->snapshots = d->source->config.snapshots;
    cluster->retention_check_ms = 100;
}

void drill_await(struct drill *d, bool (*holds)(void *data), void *data, const char *what)
{
    uint64_t deadline_ns = sim_world_now(d->world) + LIMIT_NS;

    while (!holds(data)) {
        if (sim_world_now(d->world) > deadline_ns) {
            const struct metadata_fsm *m = drill_metadata(d);
            const struct restore_job *job = m == NULL ? NULL : metadata_fsm_restore_job(m);
            oracle_violation(d->source->oracle, "%s: waited in vain until %s (phase %d: %s)", d->name, what,
                             job != NULL ? (int)job->phase : 0, job != NULL ? job->problem : "");
        }
        sim_world_run_for(d->world, SIM_MS);
    }
}

static bool is_formed(void *data)
{
    const struct drill *d = data;

    for (unsigned i = 0; i < DRILL_NODES; i++) {
        struct cluster *c = d->nodes[i].node == NULL ? NULL : node_cluster(d->nodes[i].node);
        if (c == NULL || !cluster_is_current(c) ||
            metadata_fsm_version(cluster_metadata(c)) < METADATA_OLDEST_VERSION) {
            return false;
        }
    }
    return true;
}

void drill_open(struct drill *d, struct fleet *source, const char *name)
{
    static const struct fleet_ops ops = {.configure = configure_node, .turn = give_keys};

    *d = (struct drill){.name = name, .source = source, .world = source->world};
    sim_rng_init(&d->rng, source->params->seed ^ 0xd111);
    d->sim = fleet_open(&(struct fleet_config){.seed = source->params->seed,
                                               .nodes = DRILL_NODES,
                                               .world = d->world,
                                               .host_letter = name[0],
                                               .trace = source->params->trace,
                                               .ops = &ops,
                                               .data = d});
    d->nodes = d->sim->nodes;
    uint32_t shards = 1 + (uint32_t)sim_rng_below(&d->rng, 3);
    for (unsigned i = 0; i < DRILL_NODES; i++) {
        d->nodes[i].shards = shards;
        fleet_node_start(&d->nodes[i]);
    }
    drill_await(d, is_formed, d, "the second cluster has formed");
}

const struct metadata_fsm *drill_metadata(const struct drill *d)
{
    const struct metadata_fsm *newest = NULL;

    for (unsigned i = 0; i < DRILL_NODES; i++) {
        const struct metadata_fsm *m = fleet_node_metadata(&d->nodes[i]);
        if (m != NULL && (newest == NULL || metadata_fsm_index(m) > metadata_fsm_index(newest))) {
            newest = m;
        }
    }
    return newest;
}

static bool is_set(void *flag)
{
    return *(bool *)flag;
}

/* ---- requests ---- */

struct request {
    struct service_restore restore;
    struct service_context ctx;
    struct node *node;
    bool answered;
    bool pending;
    int error;
    char *text;
};

static void on_answer(struct service_restore *restore, int error, const char *text,
                      const Cairn__Native__RestoreResponse *response)
{
    struct request *r = container_of(restore, struct request, restore);

    r->answered = true;
    r->pending = error == 0 && response->pending;
    r->error = error != 0 ? error : (int)response->error;
    (void)snprintf(r->text, RESTORE_TEXT_SIZE, "%s", error != 0 ? text : response->refusal);
}

static void send_request(struct env *env, void *data)
{
    struct request *r = data;

    service_restore(node_service(r->node), &r->ctx, &r->restore);
}

int drill_request(struct drill *d, Cairn__Native__RestoreRequest *request, char *text)
{
    struct request r;

    drill_await(d, is_formed, d, "all nodes are back");
    do {
        r = (struct request){
            .restore = {.request = request, .done = on_answer},
            .ctx = {.who = &service_identity_node, .listener = "client", .client = "", .address = ""},
            .node = d->nodes[0].node,
            .text = text,
        };
        (void)sim_node_call(d->nodes[0].machine, send_request, &r);
        drill_await(d, is_set, &r.answered, "a request is answered");
        service_restore_release(&r.restore);
    } while (r.pending);
    return r.error;
}

struct proposing {
    struct cluster_proposal proposal;
    struct node *node;
    Cairn__Command__MetadataCommand *command;
    bool answered;
    int error;
};

static void propose_done(struct cluster_proposal *proposal, int error, const struct metadata_reply *reply)
{
    struct proposing *p = container_of(proposal, struct proposing, proposal);

    p->answered = true;
    p->error = error;
}

static void propose(struct env *env, void *data)
{
    struct proposing *p = data;

    cluster_propose(node_cluster(p->node), p->command, &p->proposal);
}

void drill_propose(struct drill *d, Cairn__Command__MetadataCommand *command)
{
    struct proposing p;

    do {
        p = (struct proposing){.proposal.done = propose_done, .node = d->nodes[0].node, .command = command};
        (void)sim_node_call(d->nodes[0].machine, propose, &p);
        drill_await(d, is_set, &p.answered, "a command is committed");
    } while (err_retriable(p.error));
    if (p.error != 0) {
        oracle_violation(d->source->oracle, "%s: a command is refused: %s", d->name, err_name(p.error));
    }
}

/* Its own deletion runs all the time, and must leave the copies alone. */
static void set_configs(struct drill *d, bool sets_key)
{
    static const char *const pairs[][2] = {{"bucket.url", "s3://drill"},
                                           {"backup.interval.ms", "300"},
                                           {"backup.retention.ms", "1000"},
                                           {"backup.delete.delay.ms", "100"}};
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__SetConfigs body = CAIRN__COMMAND__SET_CONFIGS__INIT;
    Cairn__Command__Setting settings[sizeof pairs / sizeof *pairs];
    Cairn__Command__Setting *pointers[sizeof pairs / sizeof *pairs];

    for (size_t i = 0; i < sizeof pairs / sizeof *pairs; i++) {
        cairn__command__setting__init(&settings[i]);
        settings[i].key = (char *)(uintptr_t)pairs[i][0];
        settings[i].value = (char *)(uintptr_t)pairs[i][1];
        pointers[body.n_set++] = &settings[i];
    }
    if (sets_key) {
        oracle_key_settings(0, settings, pointers);
        body.n_set = ORACLE_KEY_SETTINGS;
    }
    body.set = pointers;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_SET_CONFIGS;
    command.set_configs = &body;
    drill_propose(d, &command);
}

void drill_set_bucket(struct drill *d)
{
    set_configs(d, false);
}

void drill_set_key(struct drill *d)
{
    set_configs(d, true);
}

/* ---- reading ---- */

static struct shard *shard_of(const struct fleet_node *n, uint64_t group)
{
    return shards_of_group(cluster_shards(node_cluster(n->node)), group);
}

const struct partition *drill_replica(const struct fleet_node *n, uint64_t group)
{
    return n->node == NULL ? NULL : partition_find(shard_of(n, group), group);
}

#define REFUSALS_MAX 120000 /* with a pause of 1 ms after each */

struct reading {
    struct drill *drill;
    uint64_t group;
    struct fleet_node *leader;
    struct shard_op *op;
    bool done;
    struct partition_fetch fetch;
};

static bool has_leader(void *data)
{
    struct reading *r = data;

    for (unsigned i = 0; i < DRILL_NODES; i++) {
        r->leader = &r->drill->nodes[i];
        const struct replica *replica =
            r->leader->node == NULL ? NULL : replica_find(shard_of(r->leader, r->group), r->group, NULL);
        if (replica != NULL && replica->ready) {
            return true;
        }
    }
    return false;
}

static void submit(struct env *env, void *data)
{
    struct reading *r = data;

    shards_submit(cluster_shards(node_cluster(r->leader->node)), r->group, r->op);
}

static void run_op(struct reading *r, struct shard_op *op)
{
    drill_await(r->drill, has_leader, r, "a restored partition has a leader");
    r->op = op;
    r->done = false;
    (void)sim_node_call(r->leader->machine, submit, r);
    drill_await(r->drill, is_set, &r->done, "a restored partition is read");
}

static void on_fetched(struct shard_op *op)
{
    container_of(op, struct reading, fetch.op)->done = true;
}

/* Adds the batches that a client would hand to its application. */
static void add_visible(const struct partition_fetch *fetch, struct entry_list *batches)
{
    struct kafka_fetch_response_partition response = {0};
    struct abort_filter filter = {.response = &response};

    response.aborted_transactions = calloc((size_t)fetch->n_aborted + 1, sizeof *response.aborted_transactions);
    assert(response.aborted_transactions != NULL);
    for (uint32_t i = 0; i < fetch->n_aborted && !fetch->drop_aborted; i++) {
        response.aborted_transactions[i].producer_id = fetch->aborted[i].producer_id;
        response.aborted_transactions[i].first_offset = fetch->aborted[i].first_offset;
        response.aborted_transactions_count++;
    }
    for (uint32_t i = 0; i < fetch->n; i++) {
        struct entry *entry = fetch->entries[i];
        struct record_batch_header h;
        int rv = record_batch_peek(entry->data, entry->length, &h);
        assert(rv == 0);
        if (!abort_filter_hides(&filter, entry->data, &h)) {
            entry_list_add(batches, entry_acquire(entry));
        }
    }
    free(response.aborted_transactions);
}

static void fetch_all(struct reading *r, struct entry_list *batches)
{
    drill_await(r->drill, has_leader, r, "a restored partition has a leader");
    const struct partition_fsm *fsm = drill_replica(r->leader, r->group)->fsm;
    int64_t end = partition_fsm_last_stable(fsm);
    unsigned n_refused = 0;

    for (int64_t offset = partition_fsm_log_start(fsm); offset < end;) {
        r->fetch = (struct partition_fetch){
            .op = {.run = partition_fetch_run, .done = on_fetched},
            .group = r->group,
            .offset = offset,
            .max_bytes = 1u << 20,
            .stable = true,
            .drop_aborted = fleet_choice(r->drill->source, "node filters", 4) == 0, /* as for libcairn */
        };
        run_op(r, &r->fetch.op);
        int64_t log_start = partition_fsm_log_start(drill_replica(r->leader, r->group)->fsm);
        if (r->fetch.error == ERR_OFFSET_OUT_OF_RANGE && log_start > offset) { /* a promoted standby has retention */
            offset = log_start;
        } else if (r->fetch.error != 0 && !err_retriable(r->fetch.error)) {
            oracle_violation(r->drill->source->oracle, "%s: offset %" PRId64 " of group %" PRIu64 ": %s",
                             r->drill->name, offset, r->group, err_text(r->fetch.error));
        }
        if (r->fetch.error == 0) {
            add_visible(&r->fetch, batches);
        }
        offset = r->fetch.error == 0 ? r->fetch.position : offset;
        partition_fetch_release(&r->fetch);
        if (r->fetch.error != 0) { /* a replica refuses at once while it erases keys, so time must pass */
            n_refused++;
            if (n_refused > REFUSALS_MAX) {
                oracle_violation(r->drill->source->oracle, "%s: group %" PRIu64 " stays unreadable: %s", r->drill->name,
                                 r->group, err_text(r->fetch.error));
            }
            sim_world_run_for(r->drill->world, SIM_MS);
        }
    }
}

void drill_fetch(struct drill *d, uint64_t group, struct entry_list *batches)
{
    fetch_all(&(struct reading){.drill = d, .group = group}, batches);
}

static uint64_t applied_of(const struct reading *r)
{
    struct group_info info;

    group_info(drill_replica(r->leader, r->group)->replica.group, &info);
    return info.applied;
}

void drill_read(struct drill *d, uint64_t group, struct restored_partition *p)
{
    struct reading r = {.drill = d, .group = group};
    const struct seen_group *g = oracle_group(d->sim->oracle, group);

    fetch_all(&r, &p->batches);
    p->is_cut = p->index <= g->skipped || p->index > applied_of(&r);
    for (uint64_t index = p->index + 1; !p->is_cut && index <= applied_of(&r); index++) {
        entry_list_add(&p->ending, oracle_committed_entry(g, index));
    }
    p->fsm = drill_replica(r.leader, group)->fsm;
    struct wal_group_info log;
    wal_group_info(wal_group_find(shard_wal(shard_of(r.leader, group)), group), &log);
    p->first_index = log.first_index;
    p->has_extract = drill_replica(r.leader, group)->index.extract.end > 0;
}

int64_t drill_group_offset(struct drill *d, const char *group)
{
    struct reading r = {.drill = d, .group = service_internal_group(node_service(d->nodes[0].node), group)};

    if (r.group == 0) {
        return -1;
    }
    drill_await(d, has_leader, &r, "a coordinator has a leader");
    const struct coordinator_replica *replica = coordinator_replica_find(shard_of(r.leader, r.group), r.group);
    const struct saved_group *g = consumer_groups_find(coordinator_replica_state(replica), group);
    const struct consumer_offset *offset = g == NULL ? NULL : consumer_groups_offset_next(g, NULL);

    /* Those of an earlier drill may not be gone yet. */
    while (offset != NULL && metadata_fsm_topic(drill_metadata(d), &offset->topic) == NULL) {
        offset = consumer_groups_offset_next(g, offset);
    }
    return offset == NULL ? -1 : offset->offset;
}
