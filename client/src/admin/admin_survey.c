/* Asks one node for the whole cluster, then all other nodes for themselves, and merges the answers. */
#include <cairn/operate.h>
#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/src/admin/admin_listeners.h"
#include "client/src/admin/admin_result.h"
#include "client/src/admin_call.h"
#include "proto/native/merge.h"

#define NODE_TIMEOUT_MS 3000u

static Cairn__Native__SurveyRequest request_of(unsigned what, bool whole)
{
    Cairn__Native__SurveyRequest m = CAIRN__NATIVE__SURVEY_REQUEST__INIT;

    m.whole = whole;
    m.findings = (what & CAIRN_SURVEY_FINDINGS) != 0;
    m.moving = (what & CAIRN_SURVEY_MOVING) != 0;
    m.partitions = (what & CAIRN_SURVEY_PARTITIONS) != 0;
    return m;
}

__attribute__((format(printf, 5, 6))) static bool add_finding(Cairn__Native__SurveyResponse *whole,
                                                              enum cairn_severity severity, const char *code,
                                                              const char *fix, const char *format, ...)
{
    Cairn__Native__Finding *f = message_add(whole, "findings");
    char text[ERRMSG_SIZE];
    va_list args;

    if (f == NULL) {
        return false;
    }
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    f->severity = severity;
    f->code = strdup(code);
    f->text = strdup(text);
    f->fix = strdup(fix);
    return f->code != NULL && f->text != NULL && f->fix != NULL;
}

/* ---- probes from this machine ---- */

#define FIX_UNREACHABLE "check the firewalls, routes and DNS records between this machine and that address"

static bool has_answered(const Cairn__Native__SurveyResponse *whole, uint32_t node)
{
    for (size_t i = 0; i < whole->n_nodes; i++) {
        if (whole->nodes[i]->node == node) {
            return whole->nodes[i]->answered;
        }
    }
    return false;
}

static bool is_loopback(const char *address)
{
    static const char *const starts[] = {"127.", "localhost:", "[::1]:"};
    bool found = false;

    for (size_t i = 0; i < sizeof starts / sizeof starts[0]; i++) {
        found |= strncmp(address, starts[i], strlen(starts[i])) == 0;
    }
    return found;
}

/* The loopback address of a node on another machine says nothing here: it may be for that machine's clients. */
static bool leads_to_other_node(const Cairn__Native__SurveyResponse *whole, const Cairn__Native__ProbedListener *l)
{
    for (size_t i = 0; l->outcome == PROBE_OTHER_NODE && i < whole->n_nodes; i++) {
        if (whole->nodes[i]->node == l->node) {
            return !is_loopback(l->address) || is_loopback(whole->nodes[i]->address);
        }
    }
    return false;
}

/* Whether a listener has this name, and this node or this outcome. */
static bool has_listener(Cairn__Native__ProbedListener **listeners, size_t n, const char *name, uint32_t node,
                         uint32_t outcome)
{
    for (size_t i = 0; i < n; i++) {
        if (strcmp(listeners[i]->name, name) == 0 &&
            (node != 0 ? listeners[i]->node == node : listeners[i]->outcome == outcome)) {
            return true;
        }
    }
    return false;
}

static bool is_in_use(const Cairn__Native__SurveyResponse *whole, const char *name)
{
    bool is_used = false;

    for (size_t i = 0; i < whole->n_listeners; i++) {
        is_used |= !whole->listeners[i]->is_unused && strcmp(whole->listeners[i]->name, name) == 0;
    }
    return is_used;
}

static bool add_probe_findings(Cairn__Native__SurveyResponse *whole, Cairn__Native__ProbedListener **probed, size_t n,
                               const char *required)
{
    char why[PROBE_TEXT_SIZE];
    bool ok = true;

    for (size_t i = 0; ok && i < n; i++) {
        const Cairn__Native__ProbedListener *l = probed[i];
        bool is_required = required != NULL && strcmp(l->name, required) == 0;
        enum cairn_severity severity = is_required ? CAIRN_SEVERITY_WARNING : CAIRN_SEVERITY_NOTE;

        if (leads_to_other_node(whole, l)) {
            severity = is_required || is_in_use(whole, l->name) ? CAIRN_SEVERITY_ERROR : CAIRN_SEVERITY_NOTE;
            ok = add_finding(whole, severity, "listener_unreachable_here", PROBE_FIX_OTHER_NODE,
                             "Node %u is unreachable from this machine on its listener \"%s\" at %.100s: %s", l->node,
                             l->name, l->address, probe_failure_text(l, why));
        } else if (probe_has_failed(l->outcome) &&
                   (is_required || has_listener(probed, n, l->name, 0, PROBE_REACHED))) {
            ok = add_finding(whole, severity, "listener_unreachable_here",
                             is_required ? FIX_UNREACHABLE : "if clients run here, " FIX_UNREACHABLE,
                             "Node %u is unreachable from this machine on its listener \"%s\" at %.100s: %s", l->node,
                             l->name, l->address, probe_failure_text(l, why));
        }
    }
    if (ok && required != NULL && whole->n_listeners == 0) {
        return add_finding(whole, CAIRN_SEVERITY_WARNING, "listener_unreachable_here",
                           "ask another node with --bootstrap, or check this one's listener.probes",
                           "No listener was probed: the node that was asked lists none. It may have "
                           "listener.probes = false");
    }
    for (size_t i = 0; ok && required != NULL && i < whole->n_nodes; i++) {
        uint32_t node = whole->nodes[i]->node;
        if (whole->nodes[i]->answered && !has_listener(whole->listeners, whole->n_listeners, required, node, 0)) {
            ok = add_finding(whole, CAIRN_SEVERITY_WARNING, "listener_unreachable_here",
                             "check the name, and the listener.probes and connections.max of that node",
                             "Node %u was not probed: it has not announced a listener \"%.64s\" for probes", node,
                             required);
        }
    }
    return ok;
}

/* Nodes that have not answered, and listeners that the nodes have found faulty, have a finding already. */
static bool probe_listeners(Cairn__Native__SurveyResponse *whole, const char *required)
{
    Cairn__Native__ProbedListener **probed = calloc(whole->n_listeners + 1, sizeof *probed);
    size_t ordered = whole->n_findings;
    struct uuid cluster = {0};
    size_t n = 0;

    for (size_t i = 0; probed != NULL && i < whole->n_listeners; i++) {
        Cairn__Native__ProbedListener *l = whole->listeners[i];
        bool is_required = required != NULL && strcmp(l->name, required) == 0;
        if (!probe_has_failed(l->outcome) && has_answered(whole, l->node) && (whole->n_nodes > 1 || is_required)) {
            l->outcome = PROBE_NONE;
            probed[n++] = l;
        }
    }
    if (whole->cluster_id.len == sizeof cluster) {
        memcpy(&cluster, whole->cluster_id.data, sizeof cluster);
    }
    bool ok = probed != NULL && admin_probe_listeners(&cluster, probed, n) &&
              add_probe_findings(whole, probed, n, required);

    merge_order_findings(whole, ordered);
    free(probed);
    return ok;
}

/* ---- nodes that seem stopped to their peers, because a firewall refuses connections ---- */

#define FIX_PEER_PORT "repair the network between the nodes (firewall of the peer port)"

static bool advises_start(const Cairn__Native__Finding *f)
{
    return strncmp(f->fix, "start ", strlen("start ")) == 0 || strstr(f->fix, ", and start it") != NULL;
}

static bool replace_text(char **text, const char *with)
{
    char *copy = strdup(with);

    if (copy != NULL) {
        free(*text);
        *text = copy;
    }
    return copy != NULL;
}

/* Takes back the advice to start, replace or remove @node, and to recover from its loss. */
static bool correct_advice(const Cairn__Native__SurveyResponse *whole, Cairn__Native__Finding *f, uint32_t node)
{
    char down[32];
    char start[32];
    char removal[48];
    char text[ERRMSG_SIZE];
    char *recovery = strstr(f->fix, "; if most nodes are gone for good");

    (void)snprintf(down, sizeof down, "Node %u is down", node);
    (void)snprintf(start, sizeof start, "start node %u", node);
    (void)snprintf(removal, sizeof removal, "cairn node decommission %u", node);
    bool is_down = strcmp(f->code, "node_down") == 0 && strncmp(f->text, down, strlen(down)) == 0;
    bool starts_it = strncmp(f->fix, start, strlen(start)) == 0 && !isdigit((unsigned char)f->fix[strlen(start)]);
    bool starts_all =
        strncmp(f->fix, "start the", strlen("start the")) == 0 && strcmp(f->code, "node_awaits_disk") != 0;

    if (recovery != NULL) {
        *recovery = '\0';
    }
    if (!(is_down && advises_start(f)) && !starts_it && !starts_all && strcmp(f->fix, removal) != 0) {
        return true;
    }
    (void)snprintf(text, sizeof text, "node %u answers on its client port: " FIX_PEER_PORT, node);
    if (!replace_text(&f->fix, text)) {
        return false;
    }
    (void)snprintf(text, sizeof text, "Node %u is running, but node %u cannot reach it", node, whole->node);
    return !is_down || replace_text(&f->text, text);
}

static bool find_running_nodes(Cairn__Native__SurveyResponse *whole)
{
    typedef Cairn__Native__ProbedListener Listener;
    Listener *listeners = calloc(whole->n_nodes + 1, sizeof *listeners);
    Listener **probed = (Listener **)calloc(whole->n_nodes + 1, sizeof *probed);
    struct uuid cluster = {0};
    bool ok = listeners != NULL && probed != NULL;
    bool any_stopped = false;
    size_t n = 0;

    for (size_t i = 0; i < whole->n_findings; i++) {
        any_stopped |= strcmp(whole->findings[i]->code, "node_down") == 0 && advises_start(whole->findings[i]);
    }
    for (size_t i = 0; ok && any_stopped && i < whole->n_nodes; i++) {
        if (!whole->nodes[i]->alive) {
            cairn__native__probed_listener__init(&listeners[n]);
            listeners[n].node = whole->nodes[i]->node;
            listeners[n].address = whole->nodes[i]->address;
            probed[n] = &listeners[n];
            n++;
        }
    }
    if (whole->cluster_id.len == sizeof cluster) {
        memcpy(&cluster, whole->cluster_id.data, sizeof cluster);
    }
    ok = ok && admin_probe_listeners(&cluster, probed, n);
    for (size_t i = 0; ok && i < n; i++) {
        bool runs = listeners[i].outcome == PROBE_REACHED || listeners[i].outcome == PROBE_OTHER_LISTENER;
        for (size_t k = 0; ok && runs && k < whole->n_findings; k++) {
            ok = correct_advice(whole, whole->findings[k], listeners[i].node);
        }
    }
    free((void *)probed);
    free(listeners);
    return ok;
}

/* ---- the result ---- */

static struct cairn_survey_partition partition_of(const Cairn__Native__SurveyPartition *p)
{
    return (struct cairn_survey_partition){
        .topic = p->topic,
        .partition = p->partition,
        .stamp = {p->group, p->revision},
        .leader_node = p->leader_node,
        .replicas = {p->replicas, p->n_replicas},
        .origin = {p->origin, p->n_origin},
        .move = p->move,
        .why = p->why,
        .fix = p->fix,
        .automatic = p->automatic,
        .measured = p->led,
        .level = {p->level, p->n_level},
        .under_replicated = p->under_replicated,
        .bytes = p->bytes,
        .move_bytes = p->move_bytes,
        .left_bytes = p->left_bytes,
        .bytes_per_s = p->bytes_per_s,
    };
}

static struct cairn_survey_node node_of(const Cairn__Native__SurveyNode *n)
{
    return (struct cairn_survey_node){
        .info = {.node = n->node, .address = n->address, .rack = n->rack, .alive = n->alive},
        .leaving = n->leaving,
        .answered = n->answered,
        .log_bytes = n->answered ? (uint64_t)n->log_bytes : 0,
        .log_bytes_max = n->answered ? (uint64_t)n->log_bytes_max : 0,
        .throttle_bytes_per_s = n->throttle_bytes_per_s,
    };
}

/* Takes over @whole. NULL: out of memory. */
static struct cairn_survey *build(Cairn__Native__SurveyResponse *whole)
{
    struct cairn_survey_node *nodes;
    struct cairn_survey_partition *partitions;
    struct cairn_finding *findings;
    struct cairn_survey *s = admin_result_new(&whole->base, sizeof *s + whole->n_nodes * sizeof *nodes +
                                                                whole->n_partitions * sizeof *partitions +
                                                                whole->n_findings * sizeof *findings);

    if (s == NULL) {
        return NULL;
    }
    s->nodes = nodes = (void *)(s + 1);
    s->partitions = partitions = (void *)(nodes + whole->n_nodes);
    s->findings = findings = (void *)(partitions + whole->n_partitions);
    if (whole->cluster_id.len == CAIRN_ID_SIZE) {
        memcpy(s->cluster_id, whole->cluster_id.data, CAIRN_ID_SIZE);
    }
    s->stale = whole->stale;
    for (size_t i = 0; i < whole->n_nodes; i++) {
        nodes[s->node_count++] = node_of(whole->nodes[i]);
    }
    for (size_t i = 0; i < whole->n_partitions; i++) {
        partitions[s->partition_count++] = partition_of(whole->partitions[i]);
    }
    for (size_t i = 0; i < whole->n_findings; i++) {
        const Cairn__Native__Finding *f = whole->findings[i];
        enum cairn_severity severity = f->severity < CAIRN_SEVERITY_ERROR ? f->severity : CAIRN_SEVERITY_ERROR;
        findings[s->finding_count++] =
            (struct cairn_finding){severity, f->code, f->text, f->fix, f->partitions, f->names};
    }
    return s;
}

/* Adds what the other nodes say of themselves. False: out of memory. */
static bool ask_others(struct cairn_client *client, unsigned what, uint32_t timeout_ms,
                       Cairn__Native__SurveyResponse *whole)
{
    Cairn__Native__SurveyRequest m = request_of(what, false);
    struct cairn_node_info *nodes = calloc(whole->n_nodes + 1, sizeof *nodes);
    struct admin_call *calls;
    bool ok;

    for (size_t i = 0; nodes != NULL && i < whole->n_nodes; i++) {
        nodes[i] = node_of(whole->nodes[i]).info;
        nodes[i].alive = nodes[i].alive && nodes[i].node != whole->node;
    }
    calls = nodes != NULL ? admin_calls_begin(client, &m, timeout_ms, nodes, whole->n_nodes) : NULL;
    ok = calls != NULL;
    for (size_t i = 0; calls != NULL && i < whole->n_nodes; i++) {
        struct cairn_error why = {0};
        ProtobufCMessage *part;
        char text[64];

        snprintf(text, sizeof text, "Node %u could not be asked", nodes[i].node);
        (void)admin_call_end(&calls[i], text, &part, &why);
        if (ok && nodes[i].alive) {
            ok = merge_survey(whole, whole->nodes[i], (void *)part, why.text);
        }
        message_free(part);
    }
    free(calls);
    free(nodes);
    return ok;
}

static int run_survey(struct cairn_client *client, unsigned what, bool probes, const char *required,
                      uint32_t timeout_ms, struct cairn_survey **survey, struct cairn_error *error)
{
    Cairn__Native__SurveyRequest m = request_of(what, true);
    Cairn__Native__SurveyResponse *whole = NULL;
    bool ok;
    int rv = ARGUMENTS("survey the cluster", error, {"survey", survey});

    rv = rv != 0 ? rv : admin_ask(client, &m, timeout_ms, "survey the cluster", &whole, error);
    if (rv != 0) {
        return rv;
    }
    merge_survey_begin(whole);
    ok = ask_others(client, what, timeout_ms < NODE_TIMEOUT_MS ? timeout_ms : NODE_TIMEOUT_MS, whole) &&
         (!probes || probe_listeners(whole, required));
    /* Behind admin.sock the command has dialled no node yet, so it respects listener.probes = false. */
    if (ok && probes && (whole->n_listeners > 0 || !client->admin_socket)) {
        ok = find_running_nodes(whole);
    }
    if (!ok) {
        message_free(whole);
    }
    *survey = ok ? build(whole) : NULL;
    return *survey != NULL ? 0 : error_set(error, ERR_NOMEM, "survey the cluster: out of memory");
}

int cairn_admin_survey(struct cairn_client *client, unsigned what, uint32_t timeout_ms, struct cairn_survey **survey,
                       struct cairn_error *error)
{
    return run_survey(client, what, false, NULL, timeout_ms, survey, error);
}

int admin_survey_with_probes(struct cairn_client *client, const char *required, uint32_t timeout_ms,
                             struct cairn_survey **survey, struct cairn_error *error)
{
    return run_survey(client, CAIRN_SURVEY_FINDINGS, true, required, timeout_ms, survey, error);
}

void cairn_survey_free(struct cairn_survey *survey)
{
    admin_result_free(survey);
}
