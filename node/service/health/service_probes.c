/* The job that runs the rounds of service_probes.h. */
#include "node/service/health/service_probes.h"

#include <string.h>

#include "node/service/health/health_internal.h"
#include "node/service/health/listener_review.h"
#include "node/service/health/probe_conn.h"
#include "node/service/task/job.h"
#include "node/service/task/peer.h"
#include "proto/native/merge.h"

#define REPORT_ROUNDS_MAX 3   /* an older report is dropped */
#define FIRST_REPORT_MS 30000 /* a peer that has run for so long without a report does not take part */
#define PAUSE_ROUNDS 5        /* of service_probes_pause() */
#define STARVED_ROUNDS 5      /* a lack of file descriptors explains failed probes for so long */

typedef Cairn__Native__ListenerReport Report;
typedef Cairn__Native__ProbedListener Listener;

struct listener_list {
    Listener items[METADATA_LISTENERS_MAX];
    Listener *pointers[METADATA_LISTENERS_MAX];
};

struct probes {
    struct probe_conns conns;
    struct probe_peers peers;
    struct listener_review review;
    uint32_t pause_rounds;   /* that are left */
    uint32_t starved_rounds; /* likewise */
    uint32_t accept_pauses;  /* as last counted */
};

static struct probes *probes_of(const struct service *s)
{
    const struct job *job = job_find(s, &listener_probes_job, 0);

    return job != NULL ? job->instance->state : NULL;
}

/* The peer with this id, or the place where it belongs. */
static struct probe_peer *place_of(struct probe_peers *peers, uint32_t node)
{
    struct probe_peer *p = peers->items;

    while (p < peers->items + peers->n && p->node < node) {
        p++;
    }
    return p;
}

static struct probe_peer *find_peer(struct probe_peers *peers, uint32_t node)
{
    struct probe_peer *p = place_of(peers, node);

    return p < peers->items + peers->n && p->node == node ? p : NULL;
}

/* A peer that has restarted may have other listeners, or may no longer allow probes. */
static void drop_outdated_report(const struct service *s, struct probe_peer *p)
{
    if (p->report_rounds > REPORT_ROUNDS_MAX ||
        !cluster_node_up_for(service_cluster(s), p->node, (uint32_t)(env_now_ms(s->env) - p->report_ms))) {
        message_free(p->report);
        *p = (struct probe_peer){.node = p->node, .was_reached = p->was_reached};
    }
}

void health_handle_listeners(struct task *t, void *request)
{
    const Report *report = request;
    uint32_t node = ((const struct peer_request *)t->state)->node;
    struct probes *all = probes_of(t->service);

    if (all != NULL && report->n_listeners <= METADATA_LISTENERS_MAX && all->peers.n < METADATA_NODES_MAX) {
        struct probe_peer *p = place_of(&all->peers, node);
        if (find_peer(&all->peers, node) == NULL) {
            memmove(p + 1, p, (size_t)(all->peers.items + all->peers.n - p) * sizeof *p);
            *p = (struct probe_peer){.node = node};
            all->peers.n++;
        }
        drop_outdated_report(t->service, p);
        if (report->n_listeners == 0) {
            memset(p->history, 0, sizeof p->history);
        }
        message_free(p->report);
        p->report = message_copy(report);
        p->report_ms = env_now_ms(t->service->env);
        p->report_rounds = 0;
    }
    peer_respond_bytes(t, (const uint8_t *)"", 0);
}

/* The answer of @node at @address is also one for each other node that advertises this address. Otherwise a load
 * balancer that takes the nodes in turn could give every probe the right one. */
static void record_for_others(struct probe_peers *peers, const char *address, uint32_t node)
{
    for (struct probe_peer *p = peers->items; p < peers->items + peers->n; p++) {
        for (size_t i = 0; p->node != node && p->report != NULL && i < p->report->n_listeners; i++) {
            if (strcmp(p->report->listeners[i]->address, address) == 0) {
                probe_rules_record(&p->history[i], (struct probe_result){PROBE_OTHER_NODE, node});
            }
        }
    }
}

static void probe_done(struct probe_conns *conns, uint32_t node, const char *listener, struct probe_result result)
{
    struct probes *all = container_of(conns, struct probes, conns);
    struct probe_peers *peers = &all->peers;
    struct probe_peer *p = find_peer(peers, node);

    for (uint32_t i = 0; node == peers->self && i < all->review.n; i++) {
        if (strcmp(all->review.listeners[i]->name, listener) == 0) {
            all->review.items[i].reaches_itself = result.outcome == PROBE_REACHED;
        }
    }
    for (size_t i = 0; p != NULL && p->report != NULL && i < p->report->n_listeners; i++) {
        if (strcmp(p->report->listeners[i]->name, listener) != 0) {
            continue;
        }
        probe_rules_record(&p->history[i], result);
        if (result.outcome == PROBE_REACHED || result.outcome == PROBE_OTHER_NODE) {
            record_for_others(peers, p->report->listeners[i]->address,
                              result.outcome == PROBE_REACHED ? node : result.answered_node);
        }
    }
}

static void age_reports(const struct service *s, struct probe_peers *peers)
{
    uint32_t kept = 0;

    for (struct probe_peer *p = peers->items; p < peers->items + peers->n; p++) {
        p->report_rounds++;
        drop_outdated_report(s, p);
        p->is_away = !cluster_node_up_for(service_cluster(s), p->node, FIRST_REPORT_MS);
        if (p->report != NULL || metadata_fsm_node(service_metadata(s), p->node) != NULL) {
            peers->items[kept++] = *p;
        }
    }
    peers->n = kept;
}

static void review_listeners(struct service *s, struct probes *all)
{
    uint32_t accept_pauses = s->health->accept_pauses != NULL ? s->health->accept_pauses() : 0;

    if (accept_pauses != all->accept_pauses) {
        all->accept_pauses = accept_pauses;
        all->starved_rounds = STARVED_ROUNDS;
    }
    all->review.lacks_descriptors = all->starved_rounds > 0;
    all->starved_rounds -= all->starved_rounds > 0;
    all->review.is_paused = all->pause_rounds > 0;
    all->pause_rounds -= all->pause_rounds > 0;
    listener_review_run(&all->review, &all->peers);
    for (uint32_t i = 0; i < all->review.n; i++) {
        struct reviewed_listener *l = &all->review.items[i];
        if (probe_has_failed(l->probed.outcome)) {
            probe_conns_start(&all->conns, &l->announced);
        } else {
            l->reaches_itself = false;
        }
    }
}

/* The call belongs to the instance, so that a peer that does not respond delays no round. */
static void send_report(struct task *instance, struct probes *all, uint32_t node)
{
    const struct probe_peer *p = find_peer(&all->peers, node);
    struct listener_list results;
    Report report = all->review.report;

    listener_review_address_to(&all->review, node);
    report.results = results.pointers;
    for (size_t i = 0; p != NULL && p->is_neighbor && i < p->report->n_listeners; i++) {
        struct probe_result result = probe_rules_result(p, i);
        results.items[i] = (Listener)CAIRN__NATIVE__PROBED_LISTENER__INIT;
        results.items[i].name = p->report->listeners[i]->name;
        results.items[i].outcome = result.outcome;
        results.items[i].answered_node = result.answered_node;
        results.pointers[report.n_results++] = &results.items[i];
    }
    task_call(instance, &(struct peer_call){.name = PEER_LISTENERS, .request = &report, .node = node}, NULL);
}

static void run_round(struct task *t)
{
    const struct metadata_fsm *m = service_metadata(t->service);
    struct probes *all = job_state(t);

    probe_conns_expire(&all->conns);
    age_reports(t->service, &all->peers);
    probe_rules_next_round(&all->peers);
    review_listeners(t->service, all);
    for (uint32_t i = 0; i < metadata_fsm_nodes(m); i++) {
        const struct metadata_node *n = metadata_fsm_node_at(m, i);
        if (n->node != all->peers.self && cluster_node_alive(service_cluster(t->service), n->node)) {
            send_report(job_of(t)->instance, all, n->node);
        }
    }
    for (const struct probe_peer *p = all->peers.items; p < all->peers.items + all->peers.n; p++) {
        for (size_t i = 0; p->report != NULL && i < p->report->n_listeners; i++) {
            if (probe_rules_is_due(&all->peers, p, i)) {
                probe_conns_start(&all->conns, p->report->listeners[i]);
            }
        }
    }
}

static void probes_init(struct task *t)
{
    struct cluster *cluster = service_cluster(t->service);
    struct probes *all = t->state;

    all->conns = (struct probe_conns){.env = t->service->env, .cluster = *cluster_uuid(cluster), .done = probe_done};
    list_init(&all->conns.items);
    all->peers.self = cluster_self(cluster);
    listener_review_init(&all->review, t->service);
}

static void probes_stop(struct task *t)
{
    struct probes *all = t->state;

    (t->status == TASK_ABANDONED ? probe_conns_abandon : probe_conns_close)(&all->conns);
}

static void probes_free(struct task *t)
{
    struct probes *all = t->state;

    for (uint32_t i = 0; i < all->peers.n; i++) {
        message_free(all->peers.items[i].report);
    }
}

static uint64_t is_wanted(struct service *s, uint64_t key)
{
    return s->health->probes_listeners && service_is_current(s);
}

const struct job_kind listener_probes_job = {
    .name = "listener_probes",
    .where = JOB_ON_EVERY_NODE,
    .generation = is_wanted,
    .steps = (const struct job_step[]){{"probe", run_round}, {0}},
    .pause_ms = PROBE_ROUND_MS,
    .instance = {.size = sizeof(struct probes), .init = probes_init, .stop = probes_stop, .free = probes_free},
};

void service_probes_enable(struct service *s, uint32_t (*accept_pauses)(void))
{
    s->health->accept_pauses = accept_pauses;
    s->health->probes_listeners = true;
}

void service_probes_pause(struct service *s)
{
    struct probes *all = probes_of(s);

    if (all != NULL) {
        all->pause_rounds = PAUSE_ROUNDS;
    }
}

const Report *service_listener_report(const struct service *s, uint32_t node)
{
    struct probes *all = probes_of(s);

    if (all == NULL || node == all->peers.self) {
        return all != NULL ? &all->review.report : NULL;
    }
    const struct probe_peer *p = find_peer(&all->peers, node);

    return p != NULL && cluster_node_alive(service_cluster(s), node) ? p->report : NULL;
}
