/* See listener_review.h. */
#include "node/service/health/listener_review.h"

#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "node/cluster/condition.h"
#include "node/service/health/health_internal.h"
#include "proto/base/mutant.h"

/* The peers report a failure only after 8 s, so a client that has just connected may have come after it began. */
#define FAILURE_LAG_MS 4000

typedef Cairn__Native__ProbedListener Listener;
typedef Cairn__Native__ListenerUsage Usage;

static const struct need_row {
    enum probe_outcome if_lacking;
    enum probe_outcome if_different;
    bool is_within_tls; /* it is compared only with a valid certificate, and not all clients mind its lack */
    bool is_of_address; /* a client that has come by its bootstrap address proves nothing */
} need_rows[LISTENER_NEEDS] = {
    [NEED_NETWORK] = {PROBE_LOOPBACK, .is_of_address = true},
    [NEED_KAFKA] = {PROBE_NOT_KAFKA},
    [NEED_PLAINTEXT] = {PROBE_REQUIRES_TLS},
    [NEED_TLS] = {PROBE_NO_TLS},
    [NEED_HOST_NAME] = {PROBE_WRONG_CERTIFICATE, .is_within_tls = true, .is_of_address = true},
    [NEED_CA] = {PROBE_OTHER_CA, PROBE_OTHER_CA, .is_within_tls = true},
    [NEED_CLIENT_CA] = {PROBE_OTHER_CLIENT_CA, PROBE_OTHER_CLIENT_CA, .is_within_tls = true},
    [NEED_NO_LOGIN] = {PROBE_REQUIRES_LOGIN},
    [NEED_TOKEN] = {PROBE_NO_KEYS, PROBE_OTHER_KEYS},
    [NEED_SERVICE_TOKEN] = {PROBE_NO_KEYS, PROBE_OTHER_KEYS},
};

/* One listener name, in one round. */
struct review {
    struct listener_review *all;
    const struct probe_peers *peers;
    const char *name;
    const struct listener_usage *usage; /* NULL: this node lacks the listener */
    struct probe_result fault;          /* the first one, ... */
    struct probe_result note;           /* ... and a suspicion that is worth a note */
    bool resigns;
};

/* What the peers that offer a need say. */
struct comparison {
    struct listener_evidence evidence; /* without a suspicion */
    uint32_t agreeing;
    uint32_t differing;
    bool has_successor; /* one of the differing ones has no fault of its own there */
};

static int64_t time_of(uint64_t ms)
{
    return ms != 0 ? (int64_t)ms : LISTENER_NEVER;
}

static uint32_t age_of(const struct listener_review *r, uint64_t ms)
{
    return ms != 0 ? (uint32_t)MIN(env_now_ms(r->service->env) - ms, UINT32_MAX) : UINT32_MAX;
}

static int64_t later(int64_t ms, const struct probe_peer *p, uint32_t ago_ms)
{
    return ago_ms != UINT32_MAX ? MAX(ms, (int64_t)p->report_ms - ago_ms) : ms;
}

static const Usage *usage_on(const struct probe_peer *p, const char *name, enum listener_need need)
{
    for (size_t i = 0; p->report != NULL && i < p->report->n_usages; i++) {
        const Usage *u = p->report->usages[i];
        if (strcmp(u->name, name) == 0 && need < MIN(u->n_offers, MIN(u->n_arrived_ago_ms, u->n_used_ago_ms))) {
            return u;
        }
    }
    return NULL;
}

static const Listener *find(Listener *const *listeners, size_t n, const char *name)
{
    for (size_t i = 0; i < n; i++) {
        if (strcmp(listeners[i]->name, name) == 0) {
            return listeners[i];
        }
    }
    return NULL;
}

/* Certificates that were issued together expire within seconds of each other. Moving leaderships would then help no new
 * client, and would stop those that are connected. */
static bool is_expiring(const struct review *v, const struct probe_peer *p, enum listener_need need)
{
    return need == NEED_TLS &&
           (cluster_node_condition(service_cluster(v->all->service), p->node) & NODE_CERTIFICATE_ENDING) != 0;
}

/* Compares with @offer, which is this node's. */
static struct comparison compare(const struct review *v, enum listener_need need, uint32_t offer)
{
    int64_t referred_ms = time_of(v->usage != NULL ? v->usage->referred_ms[v->peers->self % USAGE_NODE_SLOTS] : 0);
    struct comparison c = {.evidence = {.now_ms = (int64_t)env_now_ms(v->all->service->env),
                                        .cleared_ms = LISTENER_NEVER,
                                        .here = {LISTENER_NEVER, LISTENER_NEVER},
                                        .peers = {LISTENER_NEVER, LISTENER_NEVER},
                                        .failed_ms = LISTENER_NEVER}};

    for (const struct probe_peer *p = v->peers->items; p < v->peers->items + v->peers->n; p++) {
        const Usage *u = usage_on(p, v->name, need);
        if (u == NULL || u->offers[need] == 0 || is_expiring(v, p, need)) {
            continue;
        }
        const Listener *theirs = find(p->report->suspects, p->report->n_suspects, v->name);

        referred_ms = later(referred_ms, p, u->referred_ago_ms);
        if (u->offers[need] == offer) {
            c.agreeing++;
            continue;
        }
        c.differing++;
        c.has_successor |= (theirs == NULL || theirs->is_harmless) && !probe_rules_is_misrouted(p, v->name);
        c.evidence.peers.arrived_ms = later(c.evidence.peers.arrived_ms, p, u->arrived_ago_ms[need]);
        c.evidence.peers.used_ms = later(c.evidence.peers.used_ms, p, u->used_ago_ms[need]);
    }
    /* Clients that were sent to the previous process may well have arrived there. */
    c.evidence.referred_ms = referred_ms > (int64_t)v->all->started_ms ? referred_ms : LISTENER_NEVER;
    return c;
}

/* Only clients with records are known to have used the advertised address. */
static struct listener_clients clients_here(const struct review *v, enum listener_need need, bool is_of_address)
{
    return (struct listener_clients){
        time_of(v->usage->clients[is_of_address ? SERVICE_USE_RECORDS : SERVICE_USE_ANY][need].arrived_ms),
        time_of(v->usage->clients[is_of_address ? SERVICE_USE_RECORDS : SERVICE_USE_TOPICS][need].used_ms)};
}

static void decide(struct review *v, const struct comparison *c, struct listener_verdict *verdict,
                   struct probe_result cause)
{
    *verdict = listener_rule(&c->evidence, *verdict);
    if (verdict->is_faulty && v->fault.outcome == PROBE_NONE) {
        v->fault = cause;
    }
    v->resigns |= verdict->is_faulty && c->has_successor;
}

static void review_need(struct review *v, struct reviewed_listener *l, enum listener_need need, uint32_t offer)
{
    const struct need_row *row = &need_rows[need];
    struct comparison c = compare(v, need, offer);
    struct listener_evidence *e = &c.evidence;
    struct probe_result cause = {.outcome = offer == 0 ? row->if_lacking : row->if_different};
    bool is_login = row->if_lacking == PROBE_NO_KEYS;
    bool is_compared = row->is_within_tls ? l->offers[NEED_TLS] != 0 : !MUTANT(EXPIRED_CERTIFICATE_LEADS);

    if (c.differing > 0 && is_compared) {
        e->suspicion = offer == 0 && !row->is_within_tls ? SUSPICION_LACK : SUSPICION_DIFFERENCE;
    }
    if ((c.agreeing > 0 && c.differing == 0) || offer != l->offers[need]) {
        e->cleared_ms = e->now_ms;
    }
    l->offers[need] = offer;
    e->here = clients_here(v, need, row->is_of_address);
    e->failed_ms = time_of(is_login ? v->usage->login_failed_ms : v->usage->handshake_failed_ms);
    decide(v, &c, &l->verdicts[need], cause);
    /* Clients that mind a difference may fail while others succeed. Nodes of the majority do not report it. */
    if (e->suspicion == SUSPICION_DIFFERENCE && c.agreeing < c.differing) {
        v->note = cause;
    }
    /* An administrator with a token cannot ask this node for its own finding. */
    if (cause.outcome == PROBE_NO_KEYS && l->verdicts[need].doubts == LISTENER_DOUBT_ROUNDS) {
        v->note = cause;
    }
}

static bool shares_address(const struct review *v, const struct reviewed_listener *l)
{
    bool shares = false;

    for (const struct probe_peer *p = v->peers->items; p < v->peers->items + v->peers->n; p++) {
        const Listener *theirs = p->report != NULL ? find(p->report->listeners, p->report->n_listeners, v->name) : NULL;
        shares |= theirs != NULL && strcmp(theirs->address, l->announced.address) == 0;
    }
    return shares && l->offers[NEED_NETWORK] != 0;
}

/* Bad links also fail probes, and have their own finding. */
static void hear_probes(const struct review *v, struct reviewed_listener *l)
{
    struct probe_result next = probe_rules_suspect(v->peers, v->name, l->probed);
    uint32_t condition = cluster_node_condition(service_cluster(v->all->service), v->peers->self);

    if (v->all->is_paused) {
        l->probed = (struct probe_result){0};
    } else if (probe_has_failed(l->probed.outcome) || (condition & NODE_LINKS_BAD) == 0) {
        l->probed = next;
    }
}

/* If the advertised address is known to lead here and only a firewall can be in the way, any client from another
 * machine refutes the probes. That is how a node without leaderships comes back. */
static void review_probes(struct review *v, struct reviewed_listener *l, bool is_bound_address)
{
    struct comparison c = compare(v, NEED_CONNECTION, 0);
    struct listener_evidence *e = &c.evidence;
    struct probe_result cause = l->probed;
    bool is_blocked = cause.outcome == PROBE_TIMEOUT || cause.outcome == PROBE_REFUSED || cause.outcome == PROBE_BROKEN;
    bool leads_here = is_blocked && (is_bound_address || l->reaches_itself);
    bool is_on_network = l->offers[NEED_NETWORK] != 0;

    if (probe_has_failed(cause.outcome)) {
        e->suspicion = cause.outcome == PROBE_OTHER_NODE && shares_address(v, l) ? SUSPICION_ADDRESS : SUSPICION_PROBES;
        if (v->all->lacks_descriptors) {
            cause.outcome = PROBE_NO_DESCRIPTORS;
        } else if (!is_on_network && compare(v, NEED_NETWORK, 0).differing > 0) {
            cause.outcome = PROBE_LOOPBACK;
        }
        v->note = cause;
    } else { /* also before the first result: a port can be blocked after a client came, and before any probe did */
        e->cleared_ms = e->now_ms - FAILURE_LAG_MS;
    }
    e->here = clients_here(v, is_on_network && leads_here ? NEED_NETWORK : NEED_CONNECTION, !leads_here);
    decide(v, &c, &l->verdicts[NEED_CONNECTION], cause);
}

static void add_suspect(struct listener_review *r, const struct review *v, const char *address)
{
    bool is_faulty = v->fault.outcome != PROBE_NONE;
    struct probe_result cause = is_faulty ? v->fault : v->note;

    if (cause.outcome == PROBE_NONE || r->report.n_suspects == REVIEW_SUSPECTS_MAX) {
        return;
    }
    struct suspect_listener *item = &r->suspect_items[r->report.n_suspects];

    (void)snprintf(item->name, sizeof item->name, "%s", v->name);
    item->message = (Listener)CAIRN__NATIVE__PROBED_LISTENER__INIT;
    item->message.node = v->peers->self;
    item->message.name = item->name;
    item->message.address = (char *)(uintptr_t)address;
    item->message.outcome = cause.outcome;
    item->message.answered_node = cause.answered_node;
    item->message.is_harmless = !is_faulty;
    r->suspects[r->report.n_suspects++] = &item->message;
}

/* Returns whether the node must resign. */
static bool review_own(struct listener_review *r, const struct probe_peers *peers, uint32_t i)
{
    struct reviewed_listener *l = &r->items[i];
    struct review v = {.all = r, .peers = peers, .name = l->announced.name, .usage = &r->service->health->usage[i]};
    uint32_t offers[LISTENER_NEEDS];
    uint32_t n;

    listener_offers(r->service, i, offers);
    for (enum listener_need need = 0; need < LISTENER_NEEDS; need++) {
        l->arrived_ago_ms[need] = age_of(r, v.usage->clients[SERVICE_USE_TOPICS][need].arrived_ms);
        l->used_ago_ms[need] = age_of(r, v.usage->clients[SERVICE_USE_TOPICS][need].used_ms);
        if (need != NEED_CONNECTION) {
            review_need(&v, l, need, offers[need]);
        }
    }
    hear_probes(&v, l);
    review_probes(&v, l, cluster_listeners(service_cluster(r->service), &n)[i].is_bound_address);
    add_suspect(r, &v, l->announced.address);
    l->announced.outcome = v.fault.outcome;
    l->announced.answered_node = v.fault.answered_node;
    l->announced.is_unused = l->used_ago_ms[NEED_CONNECTION] > LISTENER_USE_MS;
    return v.resigns;
}

/* This node has lacked the listener since it started, and no client can refute that. So the verdict needs no memory:
 * any use since then has made it a fault. */
static bool review_missing(struct listener_review *r, const struct probe_peers *peers, const char *name)
{
    if (find(r->listeners, r->n, name) != NULL || find(r->suspects, r->report.n_suspects, name) != NULL) {
        return false;
    }
    struct review v = {.all = r, .peers = peers, .name = name};
    struct comparison c = compare(&v, NEED_CONNECTION, 0);
    struct listener_verdict verdict = {.is_faulty = c.evidence.peers.used_ms > (int64_t)r->started_ms,
                                       .doubts = LISTENER_DOUBT_ROUNDS};

    c.evidence.suspicion = SUSPICION_LACK;
    decide(&v, &c, &verdict, (struct probe_result){.outcome = PROBE_NO_LISTENER});
    add_suspect(r, &v, "");
    return v.resigns;
}

/* Nodes without probes say nothing about their clients. */
static bool knows_all_clients(const struct service *s, const struct probe_peers *peers)
{
    const struct metadata_fsm *m = service_metadata(s);
    uint32_t alive = 0;
    uint32_t reporting = 1;

    for (uint32_t i = 0; i < metadata_fsm_nodes(m); i++) {
        alive += service_node_alive(s, metadata_fsm_node_at(m, i)->node);
    }
    for (const struct probe_peer *p = peers->items; p < peers->items + peers->n; p++) {
        reporting += p->report != NULL;
    }
    return reporting >= alive;
}

void listener_review_run(struct listener_review *r, const struct probe_peers *peers)
{
    uint32_t faults_before = 0;
    bool resigns = false;
    char text[PROBE_TEXT_SIZE];

    for (size_t i = 0; i < r->report.n_suspects; i++) {
        faults_before += !r->suspects[i]->is_harmless;
    }
    r->report.n_suspects = 0;
    r->report.n_listeners = r->is_paused ? 0 : r->n;
    for (uint32_t i = 0; i < r->n; i++) {
        resigns |= review_own(r, peers, i);
    }
    for (const struct probe_peer *p = peers->items; p < peers->items + peers->n; p++) {
        for (size_t i = 0; p->report != NULL && i < p->report->n_usages; i++) {
            resigns |= review_missing(r, peers, p->report->usages[i]->name);
        }
    }
    uint32_t faults = 0;

    for (size_t i = 0; i < r->report.n_suspects; i++) {
        faults += !r->suspects[i]->is_harmless;
    }
    for (size_t i = 0; faults > faults_before && i < r->report.n_suspects; i++) {
        const Listener *l = r->suspects[i];
        if (!l->is_harmless) {
            log_event(r->service->env->logger, LOG_ERROR, "listener_unreachable", "listener=%s address=%s text=\"%s\"",
                      l->name, l->address, probe_failure_text(l, text));
        }
    }
    cluster_set_listener_verdict(service_cluster(r->service), resigns && !MUTANT(UNREACHABLE_NODE_LEADS),
                                 knows_all_clients(r->service, peers));
}

void listener_review_address_to(struct listener_review *r, uint32_t node)
{
    for (uint32_t i = 0; i < r->n; i++) {
        r->items[i].usage.referred_ago_ms =
            age_of(r, r->service->health->usage[i].referred_ms[node % USAGE_NODE_SLOTS]);
    }
}

void listener_review_init(struct listener_review *r, struct service *s)
{
    const struct cluster_listener *listeners = cluster_listeners(service_cluster(s), &r->n);

    r->service = s;
    r->started_ms = env_now_ms(s->env);
    r->report = (Cairn__Native__ListenerReport)CAIRN__NATIVE__LISTENER_REPORT__INIT;
    r->report.listeners = r->listeners;
    r->report.suspects = r->suspects;
    r->report.usages = r->usages;
    r->report.n_usages = r->n;
    for (uint32_t i = 0; i < r->n; i++) {
        struct reviewed_listener *l = &r->items[i];
        l->announced = (Listener)CAIRN__NATIVE__PROBED_LISTENER__INIT;
        l->announced.node = service_self(s);
        l->announced.name = (char *)(uintptr_t)listeners[i].name;
        l->announced.address = (char *)(uintptr_t)listeners[i].address;
        l->usage = (Usage)CAIRN__NATIVE__LISTENER_USAGE__INIT;
        l->usage.name = l->announced.name;
        l->usage.offers = l->offers;
        l->usage.arrived_ago_ms = l->arrived_ago_ms;
        l->usage.used_ago_ms = l->used_ago_ms;
        l->usage.n_offers = LISTENER_NEEDS;
        l->usage.n_arrived_ago_ms = LISTENER_NEEDS;
        l->usage.n_used_ago_ms = LISTENER_NEEDS;
        listener_offers(s, i, l->offers);
        r->listeners[i] = &l->announced;
        r->usages[i] = &l->usage;
    }
}
