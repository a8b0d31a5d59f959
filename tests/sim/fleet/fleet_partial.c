/* The run of cairn-sim --partial, and its oracles for liveness (I5), rights (I16) and naming (I17). */
#include "tests/sim/fleet/fleet_partial.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/cluster/condition.h"
#include "node/fsm/cluster_features.h"
#include "node/service/health/service_check.h"
#include "node/shard/partition/partition_internal.h"
#include "proto/native/command.pb-c.h"
#include "raft/transport/quality.h"
#include "tests/sim/fleet/fleet_bank.h"

#define STEP_NS (100 * SIM_MS)
#define START_LIMIT_NS (60 * SIM_S)
#define WRITE_LIMIT_NS (15 * SIM_S) /* I5 */
#define RENEWAL_DECIDED_NS (5 * SIM_S)
#define RETURN_LIMIT_NS (75 * SIM_S) /* I5, and a round of the leaders that hand back */
#define RIGHTS_LIMIT_NS (10 * SIM_S) /* I16 */
#define NAMING_LIMIT_NS (30 * SIM_S) /* I17 */
#define REVOKE_AT_NS (17 * SIM_S)    /* in half of the runs; in the others at once */
#define OPERATE_AT_NS (24 * SIM_S)
#define REQUEST_TIMEOUT_MS 5000
#define VISIT_MS 200

static uint64_t now_ns(const struct partial *p)
{
    return sim_world_now(p->fleet->world);
}

/* ---- a client that keeps asking the victim ---- */

struct visitor {
    struct partial *p;
    struct client_net *net;
    struct client_tick tick;
    uint64_t asked_ns; /* 0: no request is under way */
};

static void visit_done(void *data, int status, const struct frame *frame)
{
    struct visitor *v = data;

    if (status == 0 && frame->header.status == 0) {
        v->p->served_ns = v->asked_ns;
    }
    v->asked_ns = 0;
}

static void visit(void *data)
{
    struct visitor *v = data;
    Cairn__Native__MetadataRequest m = CAIRN__NATIVE__METADATA_REQUEST__INIT;

    m.topics = (char *[]){(char[]){"t0"}};
    m.n_topics = 1;
    if (v->asked_ns == 0 && client_request(v->net, v->p->victim->i + 1, CALL_METADATA, &m.base, NULL, 0,
                                           REQUEST_TIMEOUT_MS, visit_done, v) == 0) {
        v->asked_ns = now_ns(v->p);
    }
}

static void *visitor_start(struct env *env, struct workload *w)
{
    struct visitor *v = malloc(sizeof *v);

    assert(v != NULL);
    *v = (struct visitor){.p = fleet_of(w)->partial, .net = client_net_new(env, w)};
    client_tick_start(&v->tick, env, VISIT_MS, visit, v);
    return v;
}

static void visitor_abandon(void *client)
{
    client_net_abandon(((struct visitor *)client)->net);
    free(client);
}

static const struct client_kind client_visitor = {
    .name = "visitor", .start = visitor_start, .abandon = visitor_abandon};

/* ---- the operator ---- */

struct change {
    struct cluster_proposal proposal;
    struct partial *p;
    struct fleet_node *at;
    Cairn__Command__MetadataCommand *command;
    bool revokes;
};

static void change_done(struct cluster_proposal *proposal, int error, const struct metadata_reply *reply)
{
    struct change *change = container_of(proposal, struct change, proposal);
    struct partial *p = change->p;

    if (error == 0 && change->revokes && p->revoked_ns == 0) {
        p->revoked_ns = now_ns(p);
        p->revoked_index = metadata_fsm_access_index(cluster_metadata(partial_cluster(change->at)));
        oracle_trace(p->fleet->oracle, "partial: the user is deleted, at index %" PRIu64, p->revoked_index);
    }
    free(change);
}

static void change_begin(struct env *env, void *data)
{
    struct change *change = data;

    cluster_propose(partial_cluster(change->at), change->command, &change->proposal);
}

static void propose(struct partial *p, Cairn__Command__MetadataCommand *command, bool revokes)
{
    struct fleet *c = p->fleet;
    struct change *change = malloc(sizeof *change);

    assert(change != NULL);
    *change = (struct change){.proposal = {.done = change_done, .timeout_ms = 1000},
                              .p = p,
                              .at = &c->nodes[(p->victim->i + c->n - 1) % c->n],
                              .command = command,
                              .revokes = revokes};
    (void)sim_node_call(change->at->machine, change_begin, change);
}

void partial_change_user(struct partial *p, bool deletes)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Native__AccessChange change = CAIRN__NATIVE__ACCESS_CHANGE__INIT;
    Cairn__Native__AccessItems items = CAIRN__NATIVE__ACCESS_ITEMS__INIT;
    Cairn__Native__AccessItems none = CAIRN__NATIVE__ACCESS_ITEMS__INIT;
    Cairn__Native__Admin bob = CAIRN__NATIVE__ADMIN__INIT;
    uint8_t secret[32] = {1};

    bob.user = (char[]){"bob"};
    items.admins = (Cairn__Native__Admin *[]){&bob};
    items.n_admins = 1;
    change.remove = deletes ? &items : &none;
    change.put = deletes ? &none : &items;
    change.secret = (ProtobufCBinaryData){sizeof secret, secret};
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_CHANGE_ACCESS;
    command.change_access = &change;
    propose(p, &command, deletes);
}

void partial_drain(struct partial *p, bool drained)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__DrainNode body = CAIRN__COMMAND__DRAIN_NODE__INIT;

    body.node = p->victim->i + 1;
    body.drained = drained;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_DRAIN_NODE;
    command.drain_node = &body;
    propose(p, &command, false);
}

static void require_tls(struct partial *p, const char *key)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__SetConfigs body = CAIRN__COMMAND__SET_CONFIGS__INIT;
    Cairn__Command__Setting setting = CAIRN__COMMAND__SETTING__INIT;

    setting.key = (char *)(uintptr_t)key;
    setting.value = (char[]){"required"};
    body.set = (Cairn__Command__Setting *[]){&setting};
    body.n_set = 1;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_SET_CONFIGS;
    command.set_configs = &body;
    propose(p, &command, false);
}

/* ---- the oracles ---- */

/* Each round begins when the last has ended. */
static void check_writes(struct partial *p)
{
    struct fleet *c = p->fleet;
    const struct fleet_machine *m = p->producers;
    uint64_t waited_ns = now_ns(p) - c->workload.healed_ns;
    char text[2000];

    for (unsigned k = 0; k < m->n; k++) {
        if (m->kinds[k]->fresh(m->clients[k])) {
            continue;
        }
        if (waited_ns >= p->write_limit_ns) {
            m->kinds[k]->describe(m->clients[k], text, sizeof text);
            oracle_violation(c->oracle, "%s: no new write is acknowledged for %" PRIu64 " s: %s", p->scene->name,
                             (uint64_t)(waited_ns / SIM_S), text);
        }
        return;
    }
    if (waited_ns > SIM_S) {
        oracle_trace(c->oracle, "partial: writes have waited for %" PRIu64 " ms", (uint64_t)(waited_ns / SIM_MS));
    }
    c->workload.healed_ns = now_ns(p);
}

static void check_rights(struct partial *p)
{
    struct fleet *c = p->fleet;
    struct cluster *victim = partial_cluster(p->victim);
    bool hears = false;

    if (p->revoked_ns == 0 || victim == NULL || metadata_fsm_index(cluster_metadata(victim)) >= p->revoked_index) {
        return;
    }
    for (unsigned i = 0; i < c->n; i++) {
        hears |= transport_peer_quality(cluster_transport(victim), i + 1).is_heard;
    }
    p->was_deaf |= !hears && p->scene->may_deafen && now_ns(p) < p->revoked_ns + RIGHTS_LIMIT_NS;
    if (!p->was_deaf && p->served_ns > p->revoked_ns + RIGHTS_LIMIT_NS) {
        oracle_violation(c->oracle, "%s: node %u serves clients, although it lacks the deletion of a user for 10 s",
                         p->scene->name, p->victim->i + 1);
    }
}

/* Otherwise its clients wait behind their requests to that shard. */
static void check_blocked_shard(struct partial *p)
{
    struct cluster *victim = partial_cluster(p->victim);

    if (victim == NULL || (cluster_node_condition(victim, p->victim->i + 1) & NODE_SHARD_BLOCKED) == 0) {
        p->unblocked_ns = now_ns(p);
    } else if (p->served_ns > p->unblocked_ns + STEP_NS) {
        oracle_violation(p->fleet->oracle, "%s: node %u serves clients, although a shard is blocked", p->scene->name,
                         p->victim->i + 1);
    }
}

/* While all nodes run, none may be advised to be started, replaced or removed. Leaves @check without findings. */
static void check_advice(struct partial *p, struct check *check)
{
    static const char *const harmful[] = {"start ", "decommission", "node replace", "partition recover"};

    if (!p->has_lost_node && (now_ns(p) - p->begin_ns) % SIM_S == 0) {
        check_nodes(check);
        check_metadata(check);
    }
    for (; check->n > 0; check->n--) {
        const struct check_finding *f = &check->findings[check->n - 1];
        for (size_t i = 0; i < sizeof harmful / sizeof harmful[0]; i++) {
            if (strstr(f->fix, harmful[i]) != NULL) {
                oracle_violation(p->fleet->oracle, "%s: all nodes run, but the advice is: %s", p->scene->name, f->fix);
            }
        }
    }
}

/* Whether a finding of node @n names the victim for the scene's fault. None may name another node first. */
static bool names_victim(struct partial *p, struct fleet_node *n)
{
    static struct service_survey survey;
    static struct check check;
    bool is_named = false;

    survey.n_shards = p->fleet->config.shards;
    check.service = node_service(n->node);
    check.survey = &survey;
    check.n = 0;
    check_advice(p, &check);
    check_conditions(&check);
    check_own_condition(&check);
    for (const struct check_finding *f = check.findings; f < check.findings + check.n; f++) {
        const char *name = strcasestr(f->text, "node ");
        bool is_allowed = p->scene->note != NULL && strcmp(f->code, p->scene->note) == 0 && f->severity == CHECK_NOTE;
        /* Where all nodes are slow, the changes that the operators of a mix make do arrive late. */
        bool is_late = p->fleet->params->mixed && p->scene->stops_writes && strcmp(f->code, "metadata_behind") == 0;
        uint64_t named = name != NULL ? strtoul(name + strlen("node "), NULL, 10) - 1 : p->victim->i;
        bool names_other = named != p->victim->i;
        if (names_other && p->scene->starves_others && named < p->fleet->n && (is_late || p->is_starved[named])) {
            p->is_starved[named] = true;
        } else if ((p->scene->finding == NULL && !is_allowed && !(is_late && name == NULL)) || names_other) {
            oracle_violation(p->fleet->oracle, "%s: node %u blames the wrong node: %s", p->scene->name, n->i + 1,
                             f->text);
        }
        is_named |= name != NULL && p->scene->finding != NULL && strcmp(f->code, p->scene->finding) == 0;
    }
    return is_named || !cluster_node_alive(partial_cluster(n), p->victim->i + 1);
}

static uint64_t resignations(struct cluster *cluster)
{
    struct group_host_stats stats;
    uint64_t n = 0;

    if (cluster_shards(cluster) == NULL) { /* the node is stopping */
        return 0;
    }
    for (uint32_t i = 0; i < shards_count(cluster_shards(cluster)); i++) {
        group_host_stats(shard_host(shards_at(cluster_shards(cluster), i)), &stats);
        n += stats.resignations;
    }
    return n;
}

/* Returns whether the victim is named. */
static bool check_blame(struct partial *p)
{
    struct fleet *c = p->fleet;
    bool is_named = false;

    for (unsigned i = 0; i < c->n; i++) {
        p->has_lost_node |= c->nodes[i].node == NULL;
    }
    for (struct fleet_node *n = c->nodes; n < c->nodes + c->n; n++) {
        struct cluster *cluster = partial_cluster(n);
        if (cluster == NULL) {
            continue;
        }
        if ((n != p->victim || (p->scene->finding == NULL && !p->scene->ends_leaderships)) && !p->is_starved[n->i] &&
            resignations(cluster) > 0) {
            oracle_violation(c->oracle, "%s: node %u has resigned without a fault of its own", p->scene->name,
                             n->i + 1);
        }
        is_named |= names_victim(p, n);
    }
    return is_named;
}

/* In a mix, topics are created during the fault. The victim may found such a group, and then has the time that I5
 * allows to give it up. */
static bool is_new(struct partial *p, const struct metadata_partition *part)
{
    if (part->topic->created_index <= p->begin_index) {
        return false;
    }
    uint64_t *since_ns = &p->led_since_ns[part->group % FLEET_PARTITIONS_MAX];

    *since_ns = *since_ns != 0 ? *since_ns : now_ns(p);
    return now_ns(p) < *since_ns + WRITE_LIMIT_NS;
}

/* A replica that is being renewed can leave two voters. The other one is no majority, so the victim rightly stays. */
static bool has_two_voters(const struct partial *p, const struct metadata_partition *part)
{
    const struct partition *own = fleet_partition_on(p->fleet, p->victim->i, part->group);
    struct group_info info;

    if (!p->fleet->params->renewals || own == NULL) {
        return false;
    }
    group_info(own->replica.group, &info);
    const struct core_config *config = group_config(own->replica.group);
    const struct core_member *self = config != NULL ? core_config_find(config, info.replica) : NULL;

    return self != NULL && self->role == CORE_VOTER && core_config_voters(config) == 2;
}

/* With two voters, every commit would wait for the slow disk. A renewal that has been decided may still begin. */
static void check_renewals_wait(struct partial *p)
{
    struct cluster *victim = partial_cluster(p->victim);

    if (victim == NULL || (cluster_node_condition(victim, p->victim->i + 1) & NODE_DISK_SLOW) == 0) {
        p->slow_since_ns = 0;
        return;
    }
    p->slow_since_ns = p->slow_since_ns != 0 ? p->slow_since_ns : now_ns(p);
    metadata_for_each_partition (part, cluster_metadata(victim)) {
        bool *had_two = &p->had_two_voters[part->group % FLEET_PARTITIONS_MAX];
        bool has_two = has_two_voters(p, part);

        if (has_two && !*had_two && now_ns(p) > p->slow_since_ns + RENEWAL_DECIDED_NS) {
            oracle_violation(p->fleet->oracle, "%s: a renewal makes group %" PRIu64 " depend on node %u",
                             p->scene->name, part->group, p->victim->i + 1);
        }
        *had_two = has_two;
    }
}

/* A node looks twice a second for groups that it can give up. */
static bool had_two_voters_just_now(struct partial *p, const struct metadata_partition *part)
{
    uint64_t *until_ns = &p->excused_until_ns[part->group % FLEET_PARTITIONS_MAX];

    *until_ns = has_two_voters(p, part) ? now_ns(p) + SIM_S : *until_ns;
    return now_ns(p) < *until_ns;
}

/* As the other nodes see it, because a victim whose loop hangs still takes itself for the leader. */
static void check_leads_nothing(struct partial *p)
{
    struct cluster *witness = partial_cluster(&p->fleet->nodes[(p->victim->i + 1) % p->fleet->n]);
    uint32_t victim = p->victim->i + 1;

    if (witness == NULL) {
        return;
    }
    bool leads = cluster_leader_of(witness, METADATA_GROUP, NULL) == victim;

    metadata_for_each_partition (part, cluster_metadata(witness)) {
        leads |= cluster_leader_of(witness, part->group, NULL) == victim && !is_new(p, part) &&
                 !had_two_voters_just_now(p, part);
    }
    if (leads) {
        oracle_violation(p->fleet->oracle, "%s: node %u leads a group, although its fault lasts", p->scene->name,
                         victim);
    }
}

/* Every partition is led by its preferred node, and no node has or remembers a fault. */
static bool is_balanced(struct partial *p)
{
    for (struct fleet_node *n = p->fleet->nodes; n < p->fleet->nodes + p->fleet->n; n++) {
        struct cluster *cluster = partial_cluster(n);
        if (cluster == NULL || !cluster_is_current(cluster) || cluster_node_condition(cluster, n->i + 1) != 0 ||
            metadata_fsm_topic_named(cluster_metadata(cluster), "t0") == NULL) {
            return false;
        }
        metadata_for_each_partition (part, cluster_metadata(cluster)) {
            if (cluster_leader_of(cluster, part->group, NULL) != part->preferred_node) {
                return false;
            }
        }
    }
    return true;
}

static bool has_formed(struct partial *p)
{
    for (struct fleet_node *n = p->fleet->nodes; n < p->fleet->nodes + p->fleet->n; n++) {
        if (n->node == NULL || !cluster_is_current(partial_cluster(n)) ||
            metadata_fsm_version(cluster_metadata(partial_cluster(n))) != METADATA_COMMAND_VERSION) {
            return false;
        }
    }
    return true;
}

/* ---- the run ---- */

static void await(struct partial *p, bool (*reached)(struct partial *p), const char *complaint)
{
    for (uint64_t end_ns = now_ns(p) + START_LIMIT_NS; !reached(p); sim_world_run_for(p->fleet->world, STEP_NS)) {
        if (now_ns(p) > end_ns) {
            oracle_violation(p->fleet->oracle, "%s: %s", p->scene->name, complaint);
        }
    }
}

static void form(struct fleet *c)
{
    struct partial *p = c->partial;

    p->victim = &c->nodes[p->first_victim];
    for (unsigned i = 0; i < c->n; i++) {
        c->nodes[i].certificates.has_long_chain = true;
        fleet_node_start(&c->nodes[i]);
    }
    await(p, has_formed, "the cluster does not form");
    if (fleet_has_tls(c)) {
        require_tls(p, "peers.tls");
    }
    if (p->scene->has_client_tls) {
        require_tls(p, "listener.kafka.tls");
    }
    partial_change_user(p, false);
    if (c->params->mixed) {
        bank_create_coordinators(c);
    }
}

static void start(struct fleet *c)
{
    struct partial *p = c->partial;
    struct fleet_machine *m = fleet_machine_add(c, "c0");

    p->producers = m;
    m->kinds[m->n++] = &client_producer_idempotent;
    m->kinds[m->n++] = &client_real_producer;
    if (p->scene->has_kafka_client) {
        m->kinds[m->n++] = &client_partial_kafka;
    }
    fleet_machine_start(m);
    m = fleet_machine_add(c, "c1");
    m->kinds[m->n++] = &client_admin;
    m->kinds[m->n++] = &client_visitor;
    if (p->scene->has_operator) {
        m->kinds[m->n++] = &client_partial_operator;
    }
    fleet_machine_start(m);
    await(p, is_balanced, "the topic is not created, or its leaders are not the preferred ones");
    sim_world_run_for(c->world, fleet_draw(c, 2000, 4000) * SIM_MS);
}

/* A blocked port is no fault until a client is sent there, and neither is a small MTU until a large packet is sent.
 * So the victim is the next node that leads a partition of the producers. */
static bool finds_loaded_victim(struct partial *p)
{
    struct cluster *cluster = partial_cluster(p->victim);
    const struct metadata_topic *t = metadata_fsm_topic_named(cluster_metadata(cluster), "t0");

    for (unsigned i = 0; i < p->fleet->n; i++) {
        uint32_t node = ((p->victim->i + i) % p->fleet->n) + 1;
        for (const struct metadata_partition *part = t->partitions; part < t->partitions + t->n_partitions; part++) {
            if (!part->moves && part->preferred_node == node && cluster_leader_of(cluster, part->group, NULL) == node) {
                p->victim = &p->fleet->nodes[node - 1];
                p->loaded_group = part->group;
                return true;
            }
        }
    }
    return false;
}

static void endure(struct partial *p)
{
    struct fleet *c = p->fleet;
    const struct scene *scene = p->scene;
    uint64_t leads_until_ns = scene->leads_until_ns != 0 ? scene->leads_until_ns : WRITE_LIMIT_NS;

    /* Only clients that are sent to the victim can refute the probes, so that their failure stays a note. */
    if (scene->finding != NULL || (scene->note != NULL && scene->has_kafka_client)) {
        await(p, finds_loaded_victim, "no partition has a settled leader");
    }
    p->revoke_at_ns = fleet_draw(c, 0, 1) * REVOKE_AT_NS;
    p->begin_ns = now_ns(p);
    p->begin_index = oracle_committed(c->oracle, METADATA_GROUP);
    p->write_limit_ns = WRITE_LIMIT_NS;
    c->workload.healed_ns = p->begin_ns;
    p->operate_at_ns = OPERATE_AT_NS;
    scene->begin(p);
    oracle_trace(c->oracle, "partial: %s begins, at n%u of %u nodes", scene->name, p->victim->i + 1, c->n);
    for (uint64_t elapsed_ns = STEP_NS; elapsed_ns < PARTIAL_FAULT_NS; elapsed_ns += STEP_NS) {
        sim_world_run_until(c->world, p->begin_ns + elapsed_ns);
        if (scene->step != NULL) {
            scene->step(p);
        }
        if (p->to_stop != NULL) {
            p->has_struck |= p->to_stop == p->victim;
            fleet_node_stop(p->to_stop);
        }
        if (scene->finding != NULL && p->revoked_ns == 0 && elapsed_ns > p->revoke_at_ns && elapsed_ns % SIM_S == 0) {
            partial_change_user(p, true);
        }
        if (!scene->stops_writes) {
            check_writes(p);
        }
        check_rights(p);
        check_blocked_shard(p);
        if (!c->params->moves && !p->has_lost_node) {
            check_renewals_wait(p);
        }
        if (check_blame(p)) {
            p->loaded_group = 0;
        } else if (scene->finding != NULL && elapsed_ns >= p->harmless_ns + NAMING_LIMIT_NS && !p->has_struck) {
            oracle_violation(c->oracle, "%s: no finding %s names node %u", scene->name, scene->finding,
                             p->victim->i + 1);
        }
        if (scene->ends_leaderships && elapsed_ns >= p->harmless_ns + leads_until_ns) {
            check_leads_nothing(p);
        }
    }
    if (scene->finding != NULL && p->revoked_ns == 0) {
        oracle_violation(c->oracle, "%s: the user cannot be deleted", scene->name);
    }
}

static void recover(struct partial *p)
{
    struct fleet *c = p->fleet;
    uint64_t healed_ns = now_ns(p);
    uint64_t written_ns;

    oracle_trace(c->oracle, "partial: the fault ends");
    partial_heal(p);
    c->workload.operating = false;
    c->workload.records_max = 1;
    c->workload.healed_ns = healed_ns;
    p->write_limit_ns = WRITE_LIMIT_NS;
    do {
        written_ns = c->workload.healed_ns;
        sim_world_run_for(c->world, STEP_NS);
        check_writes(p);
        (void)check_blame(p);
        if (now_ns(p) > healed_ns + RETURN_LIMIT_NS) {
            oracle_violation(c->oracle, "%s: node %u does not recover", p->scene->name, p->victim->i + 1);
        }
    } while (written_ns == healed_ns || p->served_ns < healed_ns || !is_balanced(p));
}

static void strike(struct fleet *c)
{
    endure(c->partial);
    recover(c->partial);
}

/* The other clients of a mix have no TLS, and its nodes are few. Moves would decide what a drain may do. */
static const struct scene *choose_scene(const struct fleet_params *params)
{
    if (params->scene != NULL) {
        return partial_scene(params->scene, params->seed);
    }
    bool uses_kafka = params->bank || params->once || params->schedule || params->streams || params->standby;

    for (uint64_t i = params->seed;; i++) {
        const struct scene *s = partial_scene("any", i);
        if ((s->needs_idle_kafka && uses_kafka) || (s->kills_peer && params->renewals)) {
            continue;
        }
        if (!s->has_client_tls && s->nodes == 0 && !(s->has_operator && (params->moves || params->renewals))) {
            return s;
        }
    }
}

static void draw(struct fleet *c, struct sim_params *sim)
{
    static const unsigned sizes[] = {3, 3, 3, 3, 4, 5, PARTIAL_NODES_MAX};
    const struct fleet_params *params = c->params;
    struct partial *p = c->partial = calloc(1, sizeof *p);

    assert(p != NULL);
    p->fleet = c;
    p->scene = choose_scene(params);
    sim_rng_init(&c->rng, params->seed ^ 0x51c4);
    c->n = params->nodes != 0 ? params->nodes : sizes[fleet_draw(c, 0, sizeof sizes / sizeof sizes[0] - 1)];
    if (params->mixed) {
        c->n = params->moves && !params->full ? 4 : 3;
    }
    c->n = MAX(c->n, p->scene->nodes);
    c->n = MAX(c->n, fleet_background_nodes(c));
    p->first_victim = (unsigned)fleet_draw(c, 0, c->n - 1);
    c->config = (struct fleet_settings){.seeds = c->n, .log_file_bytes = 4u << 20, .cache_bytes = 16u << 20};
    fleet_set_shards(c, (uint32_t)fleet_draw(c, 1, 2));
    if (params->mixed) {
        c->config.log_file_bytes = 256u << 10;
        c->config.snapshots = (struct group_snapshot_limits){.min_bytes = 16u << 10, .state_percent = 50};
    }
    c->config.probes = true;
    c->config.tls = p->scene->has_client_tls || p->scene->has_peer_tls;
    coordinator_config_default(&c->config.groups);
    c->workload = (struct workload){.n_nodes = c->n,
                                    .n_topics = 1,
                                    .partitions = c->n,
                                    .replication = 3,
                                    .batch_gap_ms = 150,
                                    .records_max = p->scene->is_heavy ? 100 : 16,
                                    .request_timeout_ms = REQUEST_TIMEOUT_MS};
    sim->net.latency_max_ns = fleet_draw(c, 0, 1) == 0 ? 300 * SIM_US : 10 * SIM_MS;
    sim->net.stall_timeout_ns = 900 * SIM_S; /* as in Linux */
    if (p->scene->has_slow_syncs) {
        sim->disk.sync_min_ns = 2 * SIM_MS;
        sim->disk.sync_max_ns = 5 * SIM_MS;
    }
}

static void free_partial(struct fleet *c)
{
    free(c->partial);
}

static bool is_on_victim(const struct fleet *c, const struct metadata_partition *p)
{
    return c->partial->begin_ns != 0 && metadata_replica_on(p, c->partial->victim->i + 1) != NULL;
}

const struct fleet_cluster cluster_partial = {draw, {.start = form, .free = free_partial}};
const struct fleet_feature feature_partial = {.start = start, .strike = strike, .acts_on = is_on_victim};
