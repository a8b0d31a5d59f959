/* Asks one node for the whole cluster, then each other node for itself, and merges the answers. */
#include <cairn/operate.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/src/admin_result.h"
#include "proto/native/operate.pb-c.h"

#define NODE_TIMEOUT_MS 3000u

struct part {
    Cairn__Native__SurveyResponse *answer; /* NULL: the node did not answer */
    struct cairn_error error;              /* why not */
};

struct survey {
    struct cairn_survey public; /* first */
    Cairn__Native__SurveyResponse *whole;
    struct part *parts; /* one for each of its nodes */
    struct cairn_survey_node *nodes;
    struct cairn_survey_partition *partitions;
    struct cairn_finding *findings;
};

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

static int by_name(const void *a, const void *b)
{
    const struct cairn_survey_partition *x = a;
    const struct cairn_survey_partition *y = b;
    int order = strcmp(x->topic, y->topic);
    return order != 0 ? order : (x->partition > y->partition) - (x->partition < y->partition);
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

/* Keeps the worst first. */
static void add_finding(struct survey *s, struct cairn_finding f)
{
    size_t at = 0;

    for (; at < s->public.finding_count && s->findings[at].severity >= f.severity; at++) {
        if (strcmp(s->findings[at].text, f.text) == 0) {
            s->findings[at].partition_count += f.partition_count;
            return;
        }
    }
    memmove(&s->findings[at + 1], &s->findings[at], (s->public.finding_count++ - at) * sizeof f);
    s->findings[at] = f;
}

static void merge(struct survey *s, const Cairn__Native__SurveyResponse *answer)
{
    for (size_t i = 0; i < answer->n_findings; i++) {
        const Cairn__Native__Finding *f = answer->findings[i];
        enum cairn_severity severity = f->severity < CAIRN_SEVERITY_ERROR ? f->severity : CAIRN_SEVERITY_ERROR;
        add_finding(s, (struct cairn_finding){severity, f->code, f->text, f->fix, f->partitions, f->names});
    }
    for (size_t i = 0; i < answer->n_partitions; i++) {
        struct cairn_survey_partition p = partition_of(answer->partitions[i]);
        struct cairn_survey_partition *known = bsearch(&p, s->partitions, s->public.partition_count, sizeof p, by_name);
        if (known != NULL && known->stamp.id == p.stamp.id && known->stamp.revision <= p.stamp.revision) {
            if (s->whole->stale) { /* only the first node has found out that no move can go on */
                p.move = known->move;
                p.why = known->why;
                p.fix = known->fix;
            }
            *known = p;
        }
    }
}

static void add_node(struct survey *s, const Cairn__Native__SurveyNode *n, const struct part *part)
{
    const Cairn__Native__SurveyResponse *answer = n->node == s->whole->node ? s->whole : part->answer;
    struct cairn_survey_node *out = &s->nodes[s->public.node_count++];

    out->info = (struct cairn_node_info){.node = n->node, .address = n->address, .rack = n->rack, .alive = n->alive};
    out->leaving = n->leaving;
    if (answer != NULL) {
        out->answered = true;
        out->log_bytes = answer->log_bytes;
        out->log_bytes_max = answer->log_bytes_max;
        out->throttle_bytes_per_s = answer->throttle_bytes_per_s;
    } else if (n->alive) {
        add_finding(s, (struct cairn_finding){CAIRN_SEVERITY_WARNING, "node_not_asked", part->error.text,
                                              "check its address and its version: cairn node list", 0, ""});
    }
    if (part->answer != NULL) {
        merge(s, part->answer);
    }
}

/* False: out of memory. */
static bool build(struct survey *s)
{
    const Cairn__Native__SurveyResponse *whole = s->whole;
    size_t findings = whole->n_findings;

    for (size_t i = 0; i < whole->n_nodes; i++) {
        findings += s->parts[i].answer != NULL ? s->parts[i].answer->n_findings : 1;
    }
    s->public.nodes = s->nodes = calloc(whole->n_nodes + 1, sizeof *s->nodes);
    s->public.partitions = s->partitions = calloc(whole->n_partitions + 1, sizeof *s->partitions);
    s->public.findings = s->findings = calloc(findings + 1, sizeof *s->findings);
    if (s->nodes == NULL || s->partitions == NULL || s->findings == NULL) {
        return false;
    }
    if (whole->cluster_id.len == CAIRN_ID_SIZE) {
        memcpy(s->public.cluster_id, whole->cluster_id.data, CAIRN_ID_SIZE);
    }
    s->public.stale = whole->stale;
    for (size_t i = 0; i < whole->n_partitions; i++) {
        s->partitions[s->public.partition_count++] = partition_of(whole->partitions[i]);
    }
    qsort(s->partitions, whole->n_partitions, sizeof *s->partitions, by_name);
    merge(s, whole);
    for (size_t i = 0; i < whole->n_nodes; i++) {
        add_node(s, whole->nodes[i], &s->parts[i]);
    }
    return true;
}

int cairn_admin_survey(struct cairn_client *client, unsigned what, uint32_t timeout_ms, struct cairn_survey **survey,
                       struct cairn_error *error)
{
    Cairn__Native__SurveyResponse *whole = NULL;
    struct survey *s;
    int rv = ARGUMENTS("survey the cluster", error, {"survey", survey});

    rv = rv != 0 ? rv : ask(client, NULL, what, timeout_ms, &whole, error);
    if (rv != 0) {
        return rv;
    }
    s = admin_result_new(&whole->base, sizeof *s + whole->n_nodes * sizeof *s->parts);
    if (s == NULL) {
        return error_set(error, ERR_NOMEM, "survey the cluster: out of memory");
    }
    s->whole = whole;
    s->parts = (void *)(s + 1);
    for (size_t i = 0; i < whole->n_nodes; i++) {
        if (whole->nodes[i]->alive && whole->nodes[i]->node != whole->node) {
            (void)ask(client, whole->nodes[i], what, timeout_ms, &s->parts[i].answer, &s->parts[i].error);
        }
    }
    if (!build(s)) {
        cairn_survey_free(&s->public);
        return error_set(error, ERR_NOMEM, "survey the cluster: out of memory");
    }
    *survey = &s->public;
    return 0;
}

void cairn_survey_free(struct cairn_survey *survey)
{
    struct survey *s = (struct survey *)survey;

    if (s == NULL) {
        return;
    }
    for (size_t i = 0; i < s->whole->n_nodes; i++) {
        cairn__native__survey_response__free_unpacked(s->parts[i].answer, NULL);
    }
    free(s->nodes);
    free(s->partitions);
    free(s->findings);
    admin_result_free(s);
}
