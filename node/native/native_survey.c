/* How this node and its partitions are doing. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/fsm/metadata/cluster_config.h"
#include "node/fsm/metadata/metadata_changes.h"
#include "node/native/native_internal.h"
#include "node/service/balance/service_balance.h"
#include "node/service/health/service_check.h"
#include "node/service/health/service_probes.h"
#include "node/service/service_guard.h"
#include "node/service/service_rights.h"
#include "proto/auth/oidc.h"
#include "proto/base/arena.h"
#include "proto/base/crc32c.h"
#include "proto/native/operate.pb-c.h"
#include "raft/group/limits.h"

#define ANSWER_MEMORY_BYTES (128u << 20)
#define TOKEN_SETTINGS_SIZE 640

struct survey_request {
    struct native_request request;
    struct service_survey survey;
    struct arena arena; /* for the answer */
};

struct listed_partition {
    Cairn__Native__SurveyPartition message;
    struct survey_partition part;
    uint32_t replicas[METADATA_LISTED_MAX];
    uint32_t origin[METADATA_REPLICAS_MAX];
};

static void free_request(struct native_request *request)
{
    struct survey_request *r = container_of(request, struct survey_request, request);
    service_survey_close(&r->survey);
    arena_close(&r->arena);
    free(r);
}

/* NULL: out of memory. */
static void *take(struct survey_request *r, size_t count, size_t size)
{
    void *memory;
    return arena_alloc(&r->arena, count > 0 ? count : 1, size, &memory) == 0 ? memory : NULL;
}

static bool list_nodes(struct survey_request *r, Cairn__Native__SurveyResponse *out)
{
    struct service *s = r->survey.service;
    uint32_t n = metadata_fsm_nodes(service_metadata(s));
    Cairn__Native__SurveyNode *nodes = take(r, n, sizeof *nodes);
    uint32_t voters[CORE_MEMBERS_MAX];
    uint32_t n_voters = service_metadata_voters(s, voters);

    out->nodes = take(r, n, sizeof *out->nodes);
    for (uint32_t i = 0; nodes != NULL && out->nodes != NULL && i < n; i++) {
        const struct metadata_node *from = metadata_fsm_node_at(service_metadata(s), i);
        cairn__native__survey_node__init(&nodes[i]);
        nodes[i].node = from->node;
        nodes[i].address = (char *)(uintptr_t)service_address(s, &r->request.ctx, from->node);
        nodes[i].rack = (char *)(uintptr_t)from->rack;
        nodes[i].alive = service_node_presumed_alive(s, from->node);
        nodes[i].leaving = from->leaving;
        nodes[i].drained = from->drained;
        nodes[i].substitute = metadata_is_substitute(service_metadata(s), from);
        for (uint32_t k = 0; k < n_voters; k++) {
            nodes[i].voter |= voters[k] == from->node;
        }
        out->nodes[out->n_nodes++] = &nodes[i];
    }
    return out->n_nodes == n;
}

/* For the probes of "cairn cluster check". */
static bool list_listeners(struct survey_request *r, Cairn__Native__SurveyResponse *out)
{
    out->listeners = take(r, out->n_nodes * METADATA_LISTENERS_MAX, sizeof *out->listeners);
    for (size_t i = 0; out->listeners != NULL && i < out->n_nodes; i++) {
        const Cairn__Native__ListenerReport *report = service_listener_report(r->survey.service, out->nodes[i]->node);
        for (size_t k = 0; report != NULL && k < report->n_listeners; k++) {
            out->listeners[out->n_listeners++] = report->listeners[k];
        }
    }
    return out->listeners != NULL;
}

static void describe(const struct service *s, struct listed_partition *l)
{
    const struct metadata_partition *p = l->part.p;
    Cairn__Native__SurveyPartition *m = &l->message;

    cairn__native__survey_partition__init(m);
    m->group = p->group;
    m->revision = p->revision;
    m->topic = p->topic->name;
    m->partition = p->partition;
    m->leader_node = service_leader_of(s, p->group, NULL);
    m->replicas = l->replicas;
    m->n_replicas = metadata_partition_wanted(p);
    for (size_t i = 0; i < m->n_replicas; i++) {
        l->replicas[i] = p->replicas[i].node;
    }
    m->origin = l->origin;
    m->n_origin = metadata_partition_origin(p, l->origin);
    m->move = (char *)(uintptr_t)survey_move_words[l->part.move];
    m->automatic = p->automatic;
    if (l->part.size != NULL) {
        m->led = true;
        m->level = l->part.level;
        m->n_level = l->part.n_level;
        m->under_replicated = l->part.under_replicated;
        m->bytes = l->part.size->health.log_bytes;
        m->move_bytes = l->part.move_bytes;
        m->left_bytes = l->part.left_bytes;
        m->bytes_per_s = l->part.size->health.bytes_per_s;
        m->bytes_in_per_s = l->part.size->traffic.bytes_in_per_s;
        m->bytes_out_per_s = l->part.size->traffic.bytes_out_per_s;
        m->requests_per_s = l->part.size->traffic.requests_per_s;
        m->leading_ms = l->part.size->traffic.leading_ms;
        m->top_key_share = l->part.size->top_key_share;
        m->disk_bytes = (uint64_t)l->part.size->disk_bytes;
        m->saved_bytes = (uint64_t)l->part.size->saved_bytes;
        m->spare_bytes = (uint64_t)l->part.size->spare_bytes;
        if (l->part.size->tier.tiered && l->part.size->bytes > l->part.size->tier.lag_bytes) {
            m->uploaded_bytes = (uint64_t)(l->part.size->bytes - l->part.size->tier.lag_bytes);
        }
        m->has_sustained = true;
        m->sustained_bytes_in_per_s = l->part.size->sustained.bytes_in_per_s;
        m->sustained_bytes_out_per_s = l->part.size->sustained.bytes_out_per_s;
        m->sustained_requests_per_s = l->part.size->sustained.requests_per_s;
    }
}

static bool list_partitions(struct survey_request *r, const Cairn__Native__SurveyRequest *m,
                            Cairn__Native__SurveyResponse *out)
{
    const struct metadata_fsm *metadata = service_metadata(r->survey.service);
    struct survey_partition part;

    out->partitions =
        take(r, metadata_fsm_partition_count(metadata) + METADATA_COORDINATORS_MAX, sizeof *out->partitions);
    metadata_for_each_partition (p, metadata) {
        struct listed_partition *l;
        if (!m->partitions && !p->moves) {
            continue;
        }
        survey_partition(&r->survey, p, &part);
        if (!m->whole && part.size == NULL) {
            continue;
        }
        l = take(r, 1, sizeof *l + (part.move >= SURVEY_MOVE_STALLED ? 2 * ERRMSG_SIZE : 0));
        if (l == NULL || out->partitions == NULL) {
            return false;
        }
        l->part = part;
        describe(r->survey.service, l);
        if (part.move >= SURVEY_MOVE_STALLED) {
            l->message.why = (char *)(l + 1);
            l->message.fix = l->message.why + ERRMSG_SIZE;
            survey_explain(&r->survey, &part, l->message.why, l->message.fix);
        }
        out->partitions[out->n_partitions++] = &l->message;
    }
    return true;
}

static bool list_findings(struct survey_request *r, bool whole, Cairn__Native__SurveyResponse *out)
{
    struct check *c = take(r, 1, sizeof *c);
    Cairn__Native__Finding *findings = take(r, CHECK_FINDINGS_MAX, sizeof *findings);

    out->findings = take(r, CHECK_FINDINGS_MAX, sizeof *out->findings);
    if (c == NULL || findings == NULL || out->findings == NULL) {
        return false;
    }
    service_check(&r->survey, whole, c);
    for (uint32_t i = 0; i < c->n; i++) {
        cairn__native__finding__init(&findings[i]);
        findings[i].severity = c->findings[i].severity;
        findings[i].code = (char *)(uintptr_t)c->findings[i].code;
        findings[i].text = c->findings[i].text;
        findings[i].fix = c->findings[i].fix;
        findings[i].partitions = c->findings[i].partitions;
        findings[i].internal_partitions = c->findings[i].internal_partitions;
        findings[i].names = c->findings[i].names;
        out->findings[out->n_findings++] = &findings[i];
    }
    return true;
}

static bool list_decisions(struct survey_request *r, Cairn__Native__SurveyResponse *out)
{
    const struct balance_status *status = service_balance_status(r->survey.service);
    Cairn__Native__RebalanceDecision *items = take(r, status->n_decisions, sizeof *items);

    out->margin_percent =
        (uint32_t)cluster_config_number(service_metadata(r->survey.service), CLUSTER_CONFIG_REBALANCE_MARGIN);
    out->max_fill_percent =
        (uint32_t)cluster_config_number(service_metadata(r->survey.service), CLUSTER_CONFIG_COPY_FILL);
    out->healing_disabled = cluster_config_number(service_metadata(r->survey.service), CLUSTER_CONFIG_HEAL_ENABLE) == 0;
    out->auto_state = (char *)(uintptr_t)status->state;
    out->auto_why = (char *)(uintptr_t)status->why;
    out->decisions = take(r, status->n_decisions, sizeof *out->decisions);
    for (uint32_t i = 0; items != NULL && out->decisions != NULL && i < status->n_decisions; i++) {
        const struct balance_decision *from = &status->decisions[i];
        cairn__native__rebalance_decision__init(&items[i]);
        items[i].time_ms = from->time_ms;
        items[i].node = out->node;
        items[i].partitions = from->partitions;
        items[i].copies = from->copies;
        items[i].bytes = from->bytes;
        items[i].reason = (char *)(uintptr_t)from->reason;
        out->decisions[out->n_decisions++] = &items[i];
    }
    return out->n_decisions == status->n_decisions;
}

/* "NAME=CHECKSUM " for each setting that this node uses to judge tokens. Their values need another right. */
static char *token_settings(const struct service *s, char out[TOKEN_SETTINGS_SIZE])
{
    const struct service_oauth *oauth = &s->guard->params.oauth;
    const struct oidc_settings *oidc = s->guard->params.oidc;
    bool has_bearer = service_oauth_enabled(oauth);
    const struct service_oauth *services = &s->guard->params.services;
    bool has_services = service_oauth_enabled(services);
    const char *const settings[][2] = {{"oauth.roles.claim", service_roles_claim(s)},
                                       {"oauth.issuer", has_bearer || oidc != NULL ? oauth->issuer : NULL},
                                       {"oauth.audience", has_bearer ? oauth->audience : NULL},
                                       {"sasl.oauthbearer.sub.claim.name", has_bearer ? oauth->subject_claim : NULL},
                                       {"console.oidc.user.claim", oidc != NULL ? oidc->user_claim : NULL},
                                       {"oauth.roles.delimiter", oauth->roles_delimiter},
                                       {"oauth.services.issuer", has_services ? services->issuer : NULL},
                                       {"oauth.services.audience", has_services ? services->audience : NULL},
                                       {"oauth.services.prefix", has_services ? services->prefix : NULL},
                                       {"oauth.services.user.claim", has_services ? services->subject_claim : NULL},
                                       {"oauth.services.roles.claim", has_services ? services->roles_claim : NULL}};
    size_t at = 0;

    for (size_t i = 0; i < sizeof settings / sizeof settings[0]; i++) {
        if (settings[i][1] != NULL) {
            at += (size_t)snprintf(out + at, TOKEN_SETTINGS_SIZE - at, "%s=%08x ", settings[i][0],
                                   crc32c(0, settings[i][1], strlen(settings[i][1])));
        }
    }
    return out;
}

static uint64_t deleted_bytes(const struct service *s, const struct survey_shard *shard)
{
    uint64_t bytes = 0;

    for (uint32_t i = 0; i < shard->n_replicas; i++) {
        const struct metadata_partition *p = metadata_fsm_stored_partition(service_metadata(s), shard->replicas[i].group);
        if (p != NULL && p->topic->deleted_ms != 0) {
            bytes += (uint64_t)shard->replicas[i].disk_bytes;
        }
    }
    return bytes;
}

static void surveyed(struct service_survey *v)
{
    struct survey_request *r = container_of(v, struct survey_request, survey);
    const Cairn__Native__SurveyRequest *m = (const void *)r->request.message;
    Cairn__Native__SurveyResponse response = CAIRN__NATIVE__SURVEY_RESPONSE__INIT;
    char settings[TOKEN_SETTINGS_SIZE];
    struct uuid id;

    if (r->request.session->closed) { /* perhaps with the whole node */
        native_request_end(&r->request);
        return;
    }
    id = service_cluster_id(v->service);
    response.cluster_id = native_uuid_bytes(&id);
    response.node = service_self(v->service);
    if (m->findings) {
        response.token_settings = token_settings(v->service, settings);
    }
    response.stale = v->stale;
    response.log_compresses = v->log_compresses;
    response.throttle_bytes_per_s = v->throttle_bytes_per_s;
    response.throttle_spares_repairs = v->throttle_spares_repairs;
    response.copy_unthrottled_bytes =
        (uint64_t)cluster_config_number(service_metadata(v->service), CLUSTER_CONFIG_COPY_TAIL);
    response.copy_uncounted_bytes = MIN(response.copy_unthrottled_bytes, COPY_LEAST_BYTES);
    response.copies_at_once = v->n_shards * COPIES_AT_ONCE;
    for (uint32_t i = 0; i < v->n_shards; i++) {
        response.log_bytes += v->shards[i].stats.stats.log_bytes;
        response.log_bytes_max += v->shards[i].stats.stats.log_bytes_max;
        response.log_deleted_bytes += deleted_bytes(v->service, &v->shards[i]);
        response.log_dead_bytes += v->shards[i].stats.stats.log_dead_bytes;
        if (i == 0 || v->shards[i].kept_bytes < response.log_kept_bytes) {
            response.log_kept_bytes = v->shards[i].kept_bytes;
        }
    }
    if ((m->whole && !list_nodes(r, &response)) ||
        ((m->partitions || m->moving) && !(list_partitions(r, m, &response) && list_decisions(r, &response))) ||
        (m->whole && m->findings && !list_listeners(r, &response)) ||
        (m->findings && !list_findings(r, m->whole, &response))) {
        native_fail(&r->request, ERR_NOMEM, NULL);
        return;
    }
    native_answer(&r->request, 0, &response.base, NULL);
}

int native_survey(struct native_session *session, struct native_call *call)
{
    const Cairn__Native__SurveyRequest *m = native_message(call);
    struct survey_request *r = native_request_new(session, call, sizeof *r);

    if (r == NULL) {
        return ERR_NOMEM;
    }
    native_request_keep(&r->request, call);
    arena_init(&r->arena, ANSWER_MEMORY_BYTES);
    r->request.free = free_request;
    r->request.long_answer = true;
    if (m->partitions && service_balance_is_unsafe_request(&r->request.ctx, m->moving)) {
        native_fail(&r->request, ERR_VERSION, "the metadata leader still runs release 0.8.0: finish the upgrade");
        return 0;
    }
    r->survey.fresh = m->whole;
    r->survey.skew = m->findings;
    r->survey.done = surveyed;
    service_survey(session->service, &r->request.ctx, &r->survey);
    return 0;
}
