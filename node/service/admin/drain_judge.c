/* Finds out what would happen if a node stopped. A node that hears both ends of a broken link does not notice it, so
 * every node is asked for its broken links first. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/cluster/cluster_limits.h"
#include "node/cluster/condition.h"
#include "node/control/recover.h"
#include "node/service/admin/service_drain.h"
#include "node/service/service_internal.h"
#include "node/service/task/peer.h"
#include "proto/base/mutant.h"
#include "proto/native/cluster.pb-c.h"
#include "raft/transport/quality.h"

#define POLL_MS 20
#define LINKS_LIMIT_MS (CLUSTER_ALIVE_MS + 1000) /* a node needs CLUSTER_ALIVE_MS to find that a peer is gone */
#define STALLS_BROKEN 2                          /* a new connection has not helped */
#define NAMES_MAX 20
#define NAME_SIZE (METADATA_NAME_MAX + 16)
/* Such a replica may be level now, but its group cannot rely on it for the next writes. */
#define NODE_UNRELIABLE (NODE_LINKS_BAD | NODE_DISK_HANGS | NODE_SHARD_BLOCKED | NODE_FLAPPING | NODE_STOPPING)

/* ---- the links of this node ---- */

static void respond_with_links(struct task *t, void *data)
{
    const struct metadata_fsm *m = service_metadata(t->service);
    Cairn__Cluster__BrokenLinks links = CAIRN__CLUSTER__BROKEN_LINKS__INIT;
    uint32_t nodes[METADATA_NODES_MAX];

    links.nodes = nodes;
    for (uint32_t i = 0; i < metadata_fsm_nodes(m); i++) {
        uint32_t node = metadata_fsm_node_at(m, i)->node;
        if (!service_node_alive(t->service, node) ||
            transport_peer_quality(cluster_transport(service_cluster(t->service)), node).stalls_out >= STALLS_BROKEN) {
            nodes[links.n_nodes++] = node;
        }
    }
    peer_respond(t, &links);
}

void admin_handle_links(struct task *t, void *data)
{
    service_await_peers_in(t, respond_with_links);
}

/* ---- what each node could do without the drained one ---- */

enum links_state {
    LINKS_AWAITED, /* the node was asked */
    LINKS_KNOWN,
    LINKS_UNKNOWN /* it was not asked */
};

struct member {
    uint32_t node;
    enum links_state links;
    bool broken[METADATA_NODES_MAX]; /* its link to the member with that index */
    bool serves;                     /* it has clients, to which it must name the leaders */
    bool votes;
    bool leads;           /* if all its links worked */
    uint32_t apart_from;  /* a node that serves and cannot reach it; 0: none */
    const char *excluded; /* why it cannot take over, as in "is drained"; NULL: nothing is known against it */
};

struct judgement {
    uint32_t node;
    uint64_t limit_ms;
    struct task_op ends_op;
    struct cluster_log_ends ends;
    Cairn__Native__DrainNodeResponse response;
    char *names[NAMES_MAX];
    char name_texts[NAMES_MAX][NAME_SIZE];
    char single_names[(NAMES_MAX + 1) * NAME_SIZE];
    char obstacle[ERRMSG_SIZE];
    char excluded[4 * ERRMSG_SIZE];
    uint32_t n_members;
    struct member members[]; /* ascending, as in the metadata */
};

static int compare_member(const void *node, const void *member)
{
    uint32_t a = *(const uint32_t *)node;
    uint32_t b = ((const struct member *)member)->node;

    return (a > b) - (a < b);
}

static struct member *find_member(struct judgement *j, uint32_t node)
{
    return bsearch(&node, j->members, j->n_members, sizeof j->members[0], compare_member);
}

static bool is_broken(const struct judgement *j, const struct member *a, const struct member *b)
{
    return (a->broken[b - j->members] || b->broken[a - j->members]) && !MUTANT(DRAIN_IGNORES_LINKS);
}

/* This node may be at one end of a broken link itself. */
static bool is_running(const struct service *s, const struct judgement *j, const struct member *m)
{
    bool is_heard = service_node_alive(s, m->node) && m->links != LINKS_AWAITED;

    for (const struct member *other = j->members; other < j->members + j->n_members; other++) {
        is_heard |= !service_node_alive(s, m->node) && other != m && other->links == LINKS_KNOWN &&
                    !other->broken[m - j->members];
    }
    return is_heard;
}

static const char *why_excluded(bool runs, uint32_t condition, bool is_drained)
{
    static const struct {
        uint32_t bits;
        const char *why;
    } faults[] = {{NODE_STOPPING, "is stopping"},
                  {NODE_LINKS_BAD, "has stuck or slow links"},
                  {NODE_DISK_HANGS | NODE_SHARD_BLOCKED, "has a disk that hangs"},
                  {NODE_FLAPPING, "keeps losing contact with the other nodes"},
                  {NODE_OUTDATED, "lacks changes of the metadata"},
                  {NODE_LISTENER_UNREACHABLE, "has a listener that clients cannot use"}};

    if (!runs) {
        return "is down or does not answer";
    }
    for (size_t i = 0; !is_drained && i < sizeof faults / sizeof faults[0]; i++) {
        if ((condition & faults[i].bits) != 0) {
            return faults[i].why;
        }
    }
    return is_drained ? "is drained" : NULL;
}

static void rate_members(struct service *s, struct judgement *j)
{
    struct cluster *c = service_cluster(s);
    struct member *end = j->members + j->n_members;

    for (struct member *m = j->members; m < end; m++) {
        const struct metadata_node *n = metadata_fsm_node(service_metadata(s), m->node);
        uint32_t condition = MUTANT(DRAIN_TRUSTS_SICK_NODES) ? 0 : cluster_node_condition(c, m->node);
        bool works = n != NULL && m->node != j->node && is_running(s, j, m) && (condition & NODE_UNRELIABLE) == 0;

        m->serves = works && (condition & NODE_DEGRADED) == 0;
        m->votes = works && !n->drained; /* another drained node may have been told already that it can stop */
        m->leads = m->votes && m->serves;
        m->excluded = n != NULL && m->node != j->node ? why_excluded(is_running(s, j, m), condition, n->drained) : NULL;
    }
    for (struct member *a = j->members; a < end; a++) {
        bool is_suspect = a->links == LINKS_UNKNOWN && cluster_node_link_cut(c, a->node);
        for (const struct member *b = j->members; b < end; b++) {
            a->broken[b - j->members] |= a->node == service_self(s) && !cluster_node_alive(c, b->node);
            a->broken[b - j->members] |= is_suspect && a != b && cluster_node_link_cut(c, b->node);
            a->apart_from = b->serves && is_broken(j, a, b) ? b->node : a->apart_from;
        }
    }
}

/* ---- the groups ---- */

/* A Raft group, as it would be without the drained node. */
struct rest {
    uint64_t group;
    const char *topic;
    uint32_t partition;
    uint32_t voters; /* with the drained node */
    uint32_t n;
    struct member *members[CORE_MEMBERS_MAX + METADATA_LISTED_MAX];
    bool level[CORE_MEMBERS_MAX + METADATA_LISTED_MAX];
};

static void add_voter(struct judgement *j, struct rest *rest, uint32_t node, bool level)
{
    struct member *m = find_member(j, node);

    if (m != NULL && m->votes) {
        rest->members[rest->n] = m;
        rest->level[rest->n++] = level;
    }
}

/* Whether some member could lead, with a majority. */
static bool survives(const struct judgement *j, const struct rest *rest, bool all_catch_up)
{
    for (uint32_t i = 0; i < rest->n; i++) {
        const struct member *leader = rest->members[i];
        uint32_t votes = 0;
        for (uint32_t k = 0; k < rest->n; k++) {
            votes += (all_catch_up || rest->level[k]) && !is_broken(j, leader, rest->members[k]);
        }
        if (leader->leads && leader->apart_from == 0 && votes > rest->voters / 2) {
            return true;
        }
    }
    return false;
}

/* Returns whether a member would take the leadership. Notes the obstacle if broken links rule out all that could. */
static bool find_successor(struct service *s, struct judgement *j, const struct rest *rest)
{
    const struct member *apart = NULL;
    bool is_connected = false;
    bool found = false;

    for (uint32_t i = 0; i < rest->n; i++) {
        const struct member *m = rest->members[i];
        if (m->leads && m->apart_from != 0) {
            apart = m;
        } else if (m->leads) {
            is_connected = true;
            found |= !cluster_log_full(service_cluster(s), m->node, rest->group) &&
                     !metadata_fsm_node(service_metadata(s), m->node)->leaving;
        }
    }
    if (apart != NULL && !is_connected && j->obstacle[0] == '\0' && service_node_alive(s, j->node)) {
        (void)snprintf(j->obstacle, sizeof j->obstacle,
                       "nodes %u and %u cannot reach each other, so no other node could lead %.100s/%u for all "
                       "clients. Repair that link first: see cairn cluster check",
                       apart->apart_from, apart->node, rest->topic, rest->partition);
    }
    return found;
}

/* For a group that is in the way of the drain: what is wrong with its members that are otherwise healthy. */
static void explain_members(struct service *s, const struct rest *rest)
{
    for (uint32_t i = 0; i < rest->n; i++) {
        struct member *m = rest->members[i];
        if (m->excluded != NULL) {
            continue;
        }
        if (m->apart_from != 0) {
            m->excluded = "has a broken link to another node";
        } else if (cluster_log_full(service_cluster(s), m->node, rest->group)) {
            m->excluded = "has a full log";
        } else if (metadata_fsm_node(service_metadata(s), m->node)->leaving) {
            m->excluded = "is being decommissioned";
        } else if (!rest->level[i]) {
            m->excluded = "has replicas that are not in sync";
        }
    }
}

static void list_excluded(struct judgement *j)
{
    size_t at = 0;

    for (const struct member *m = j->members; m < j->members + j->n_members; m++) {
        if (m->excluded != NULL && at + ERRMSG_SIZE > sizeof j->excluded) {
            (void)snprintf(j->excluded + at, sizeof j->excluded - at, "; and more");
        } else if (m->excluded != NULL) {
            at += (size_t)snprintf(j->excluded + at, sizeof j->excluded - at, "%snode %u %s", at > 0 ? "; " : "",
                                   m->node, m->excluded);
        }
    }
}

static void judge_group(struct service *s, struct judgement *j, const struct rest *rest)
{
    Cairn__Native__DrainNodeResponse *r = &j->response;
    bool leads = rest->voters > 1 && cluster_leader_of(service_cluster(s), rest->group, NULL) == j->node;
    bool has_successor = find_successor(s, j, rest);
    bool stops = !survives(j, rest, false);

    r->leading += leads;
    /* If the followers of the drained node lag, it may be unable to send its log. The drain would cure that. */
    r->blocked |= !survives(j, rest, leads) || (leads && !has_successor);
    if (stops || (leads && !has_successor)) {
        explain_members(s, rest);
    }
    if (stops && r->stopping++ < NAMES_MAX) {
        j->names[r->n_names] = j->name_texts[r->n_names];
        (void)snprintf(j->names[r->n_names++], NAME_SIZE, "%s/%u", rest->topic, rest->partition);
    }
}

static void note_single(struct judgement *j, const struct metadata_partition *p)
{
    size_t at = strlen(j->single_names);

    if (j->response.single < NAMES_MAX) {
        (void)snprintf(j->single_names + at, sizeof j->single_names - at, " %s/%u", p->topic->name, p->partition);
    } else if (j->response.single == NAMES_MAX) {
        (void)snprintf(j->single_names + at, sizeof j->single_names - at, " ...");
    }
    j->response.single++;
}

static bool is_level(const struct cluster_log_end *end, uint32_t node)
{
    bool found = false;

    for (uint32_t i = 0; i < end->n_level; i++) {
        found |= end->level[i] == node;
    }
    return found;
}

/* A replica that a move adds has no vote while it copies. Once it is level, it may get one at any time. */
static void judge_partition(struct service *s, struct judgement *j, const struct metadata_partition *p,
                            const struct cluster_log_end *end)
{
    const struct metadata_replica *own = metadata_replica_on(p, j->node);
    struct rest rest = {.group = p->group, .topic = p->topic->name, .partition = p->partition};
    bool added = own == NULL || own->adding;
    bool level = is_level(end, j->node);

    for (const struct metadata_replica *r = p->replicas; r < p->replicas + p->n_replicas; r++) {
        rest.voters += !r->adding || (level && r == own);
        if (!r->adding) {
            add_voter(j, &rest, r->node, is_level(end, r->node));
        }
    }
    bool is_extra = added && p->moves && !control_restores_replicas(service_control(s), p);
    j->response.behind += (!level && !is_extra) || !service_node_alive(s, j->node);
    if (rest.voters == 1 && !added) {
        note_single(j, p);
    } else {
        judge_group(s, j, &rest);
    }
}

static void judge_metadata(struct service *s, struct judgement *j)
{
    const struct group *g = cluster_metadata_group(service_cluster(s));
    const struct core_config *config = g != NULL ? group_config(g) : NULL;
    struct rest rest = {.group = METADATA_GROUP, .topic = "__cluster_metadata"};
    bool votes = false;

    for (uint32_t i = 0; config != NULL && i < config->n; i++) {
        const struct core_member *m = &config->members[i];
        const struct metadata_node *node = metadata_fsm_node(service_metadata(s), group_address_node(m->address));
        rest.voters += m->role == CORE_VOTER;
        if (m->role == CORE_VOTER && node != NULL && node->metadata_replica == m->id) { /* else its disk is gone */
            votes |= node->node == j->node;
            add_voter(j, &rest, node->node, true);
        }
    }
    if (votes && rest.voters > 1) {
        judge_group(s, j, &rest);
    }
}

/* ---- the call ---- */

static bool awaits_links(const struct service *s, const struct judgement *j)
{
    bool awaits = false;

    for (const struct member *m = j->members; m < j->members + j->n_members; m++) {
        awaits |= m->links == LINKS_AWAITED && service_node_alive(s, m->node);
    }
    return awaits && env_now_ms(s->env) < j->limit_ms;
}

static void judge_when_known(struct task *t, void *data)
{
    struct service *s = t->service;
    const struct metadata_fsm *m = service_metadata(s);
    struct judgement *j = data;
    const struct metadata_node *n = metadata_fsm_node(m, j->node); /* NULL: it has just been removed */

    if (awaits_links(s, j)) {
        task_sleep(t, POLL_MS, judge_when_known, j);
        return;
    }
    rate_members(s, j);
    for (const struct cluster_log_end *end = j->ends.ends; end < j->ends.ends + j->ends.n; end++) {
        const struct metadata_partition *p = metadata_fsm_partition_of_group(m, end->group);
        if (p != NULL) {
            judge_partition(s, j, p, end);
        }
    }
    judge_metadata(s, j);
    j->response.drained = n != NULL && n->drained;
    j->response.replicas = j->ends.n;
    j->response.names = j->names;
    j->response.single_names = j->single_names;
    j->response.obstacle = j->obstacle;
    list_excluded(j);
    j->response.excluded = j->excluded;
    peer_respond(t, &j->response);
}

static void ends_received(struct cluster_log_ends *ends)
{
    struct judgement *j = container_of(ends, struct judgement, ends);

    task_op_complete(&j->ends_op, judge_when_known, j);
}

static void links_received(struct task *t, struct peer_response *response)
{
    const Cairn__Cluster__BrokenLinks *links = response->message;
    struct judgement *j = response->data;
    struct member *from = find_member(j, response->node);

    from->links = links != NULL ? LINKS_KNOWN : LINKS_UNKNOWN;
    for (size_t i = 0; links != NULL && i < links->n_nodes; i++) {
        const struct member *to = find_member(j, links->nodes[i]);
        if (to != NULL) {
            from->broken[to - j->members] = true;
        }
    }
}

void admin_handle_drain(struct task *t, void *data)
{
    const Cairn__Cluster__DrainQuestion *question = data;
    const struct metadata_fsm *m = service_metadata(t->service);
    struct judgement *j = task_alloc(t, 1, sizeof *j + (metadata_fsm_nodes(m) * sizeof j->members[0]));

    if (j == NULL) {
        return;
    }
    j->node = question->node;
    j->limit_ms = env_now_ms(t->service->env) + LINKS_LIMIT_MS;
    cairn__native__drain_node_response__init(&j->response);
    j->n_members = metadata_fsm_nodes(m);
    for (uint32_t i = 0; i < j->n_members; i++) {
        j->members[i].node = metadata_fsm_node_at(m, i)->node;
        j->members[i].links = question->tests_links ? LINKS_AWAITED : LINKS_UNKNOWN;
    }
    if (task_own(t, service_ends_on(m, j->node, &j->ends) == 0 ? j->ends.ends : NULL, free) == NULL) {
        return;
    }
    for (uint32_t i = 0; question->tests_links && i < j->n_members; i++) {
        struct peer_call call = {.name = PEER_LINKS, .request = question, .node = j->members[i].node, .data = j};
        task_call(t, &call, links_received);
    }
    j->ends.done = ends_received;
    task_op_begin(t, &j->ends_op, NULL);
    cluster_log_ends(service_cluster(t->service), &j->ends);
}
