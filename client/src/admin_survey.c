/* Asks one node for the whole cluster, then each other node for itself, and merges the answers. */
#include <cairn/operate.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/src/admin_result.h"
#include "proto/native/merge.h"

#define NODE_TIMEOUT_MS 3000u

/* @node NULL: any node, for the whole cluster. */
static int ask(struct cairn_client *client, const Cairn__Native__SurveyNode *node, unsigned what, uint32_t timeout_ms,
               Cairn__Native__SurveyResponse **out, struct cairn_error *error)
{
    struct admin_call a = {
        .client = client, .call = CALL_SURVEY, .timeout_ms = timeout_ms, .repeatable = true, .patient = true};
    Cairn__Native__SurveyRequest m = CAIRN__NATIVE__SURVEY_REQUEST__INIT;
    ProtobufCMessage *answer = NULL;
    char text[64] = "survey the cluster";
    int rv;

    m.whole = node == NULL;
    m.findings = (what & CAIRN_SURVEY_FINDINGS) != 0;
    m.moving = (what & CAIRN_SURVEY_MOVING) != 0;
    m.partitions = (what & CAIRN_SURVEY_PARTITIONS) != 0;
    if (node != NULL) {
        a.target = node->node;
        a.target_address = node->address;
        a.pinned = true;
        a.timeout_ms = timeout_ms < NODE_TIMEOUT_MS ? timeout_ms : NODE_TIMEOUT_MS;
        snprintf(text, sizeof text, "Node %u could not be asked", node->node);
    }
    rv = admin_ask(&a, &m.base, &cairn__native__survey_response__descriptor, text, &answer, error);
    *out = (void *)answer;
    return rv;
}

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

int cairn_admin_survey(struct cairn_client *client, unsigned what, uint32_t timeout_ms, struct cairn_survey **survey,
                       struct cairn_error *error)
{
    Cairn__Native__SurveyResponse *whole = NULL;
    bool ok = true;
    int rv = ARGUMENTS("survey the cluster", error, {"survey", survey});

    rv = rv != 0 ? rv : ask(client, NULL, what, timeout_ms, &whole, error);
    if (rv != 0) {
        return rv;
    }
    merge_survey_begin(whole);
    for (size_t i = 0; ok && i < whole->n_nodes; i++) {
        Cairn__Native__SurveyResponse *part = NULL;
        struct cairn_error why = {0};

        if (whole->nodes[i]->alive && whole->nodes[i]->node != whole->node) {
            (void)ask(client, whole->nodes[i], what, timeout_ms, &part, &why);
            ok = merge_survey(whole, whole->nodes[i], part, why.text);
            message_free(part);
        }
    }
    if (!ok) {
        message_free(whole);
    }
    *survey = ok ? build(whole) : NULL;
    return *survey != NULL ? 0 : error_set(error, ERR_NOMEM, "survey the cluster: out of memory");
}

void cairn_survey_free(struct cairn_survey *survey)
{
    admin_result_free(survey);
}
