/* Makes one document from the answers of the nodes. The library's thread. */
#include <math.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/http/api_internal.h"
#include "node/service/console/history.h"
#include "proto/plan/plan.h"
#include "proto/plan/planner.h"
#include "proto/plan/what_if.h"

void *api_page(struct api_call *c, void *message, const char *list)
{
    c->total = (int64_t)message_page(message, list, c->page.skip, c->page.limit);
    return message;
}

/* Whether the first @n parts have an answer, and no item of them an error. */
static bool is_whole(struct api_call *c, uint32_t n)
{
    for (const struct service_pass *p = c->parts; p < c->parts + n && c->error == 0; p++) {
        if (p->error != 0) {
            api_fail(c, p->error, "%s", p->text);
        } else {
            c->error = message_first_error(p->answer);
        }
    }
    return c->error == 0;
}

json_t *api_group_deleted(struct api_call *c)
{
    const Cairn__Native__PreviewResetResponse *preview = c->parts[1].error == 0 ? c->parts[1].answer : NULL;

    if (!is_whole(c, 1)) {
        return NULL;
    }
    Cairn__Native__DeleteGroupsResponse response = *(Cairn__Native__DeleteGroupsResponse *)c->parts[0].answer;
    if (preview != NULL) {
        response.warnings = preview->warnings;
        response.n_warnings = preview->n_warnings;
    }
    return message_json(&response);
}

json_t *api_letters(struct api_call *c)
{
    const Cairn__Native__DescribeQueuesResponse *queues = c->parts[1].error == 0 ? c->parts[1].answer : NULL;
    char text[2 * ERRMSG_SIZE];

    if (!is_whole(c, 1)) {
        return NULL;
    }
    Cairn__Native__DeadLettersResponse response = *(Cairn__Native__DeadLettersResponse *)c->parts[0].answer;
    if (queues != NULL && queues->n_previous_dead_topics > 0 && response.warning[0] == '\0') {
        (void)snprintf(text, sizeof text,
                       "the group also has open letters in its previous dead-letter topic %s, which was not searched. "
                       "In the HTTP API, name it in dead_topic",
                       queues->previous_dead_topics[0]);
        response.warning = text;
    }
    return message_json(&response);
}

json_t *api_done(struct api_call *c)
{
    return is_whole(c, c->n_parts) ? json_object() : NULL;
}

json_t *api_review(struct api_call *c)
{
    const Cairn__Native__ClusterConfigResponse *response = c->parts[0].answer;

    return is_whole(c, c->n_parts) && response->review != NULL ? message_json(response->review) : api_done(c);
}

json_t *api_rights(struct api_call *c)
{
    return message_json(c->request);
}

json_t *api_status(struct api_call *c)
{
    Cairn__Native__ClusterStatusResponse *answers[API_PARTS_MAX] = {0};

    for (uint32_t i = 0; i < c->n_parts; i++) {
        answers[i] = c->parts[i].answer;
    }
    return document_status(answers, c->n_parts);
}

/* ---- topics ---- */

static int by_name(const void *a, const void *b)
{
    return strcmp(((const Cairn__Native__TopicSummary *)a)->name, ((const Cairn__Native__TopicSummary *)b)->name);
}

json_t *api_topics(struct api_call *c)
{
    message_sort(c->parts[0].answer, "topics", by_name, false);
    return message_json(api_page(c, c->parts[0].answer, "topics"));
}

json_t *api_schedule(struct api_call *c)
{
    const Cairn__Native__DescribeSchedulesResponse *m = c->parts[0].answer;

    if (((const Cairn__Native__DescribeSchedulesRequest *)c->request)->name[0] == '\0') {
        return api_fail(c, ERR_INVALID, "the topic's name is missing");
    }
    return message_json(m->schedules[0]);
}

json_t *api_topic(struct api_call *c)
{
    Cairn__Native__TopicInfo *t = ((Cairn__Native__DescribeTopicResponse *)c->parts[0].answer)->topic;

    c->error = (int)t->error;
    return c->error == 0 ? message_json(api_page(c, t, "partitions")) : NULL;
}

static int by_partition(const void *a, const void *b)
{
    const Cairn__Native__ListOffsetsResult *x = a, *y = b;

    return (int)x->partition - (int)y->partition;
}

json_t *api_offsets(struct api_call *c)
{
    bool ok = is_whole(c, c->n_parts);

    for (uint32_t i = 1; ok && i < c->n_parts; i++) {
        ok = message_move(c->parts[0].answer, c->parts[i].answer, "partitions");
    }
    message_sort(c->parts[0].answer, "partitions", by_partition, false);
    return ok ? message_json(c->parts[0].answer) : NULL;
}

/* ---- groups ---- */

json_t *api_groups(struct api_call *c)
{
    void *all = message_new(api_response_type(c->route));
    struct merge_coverage coverage = {0};
    bool ok = all != NULL;
    json_t *json;

    for (uint32_t i = 0; ok && i < c->n_parts; i++) {
        ok = merge_groups(all, &coverage, c->parts[i].node, c->parts[i].answer);
    }
    json = ok ? message_json(api_page(c, all, "groups")) : NULL;
    message_free(all);
    return json;
}

/* NULL: the request has failed. */
static Cairn__Native__GroupLagResponse *page_of_lag(struct api_call *c, uint32_t part)
{
    Cairn__Native__GroupLagResponse *lag = c->parts[part].answer;

    if (!is_whole(c, part + 1) || lag->n_groups != 1) {
        bool has_leftovers = c->error == ERR_GROUP_NOT_FOUND && c->parts[part].error == 0 && lag->n_groups == 1 &&
                             lag->groups[0]->account != NULL;
        c->details = has_leftovers ? message_json(lag->groups[0]) : NULL;
        return NULL;
    }
    merge_sort_lag(lag->groups[0]);
    api_page(c, lag->groups[0], "partitions");
    return lag;
}

json_t *api_lag(struct api_call *c)
{
    const Cairn__Native__GroupLagResponse *lag = page_of_lag(c, 0);

    return lag != NULL ? message_json(lag->groups[0]) : NULL;
}

json_t *api_group(struct api_call *c)
{
    const Cairn__Native__DescribeGroupsResponse *described = c->parts[0].answer;
    const Cairn__Native__GroupLagResponse *lag = page_of_lag(c, 1);

    return lag != NULL && described->n_groups == 1 ? document_group(described, lag, c->parts[2].answer) : NULL;
}

/* ---- surveys ---- */

static bool merge_surveys(struct api_call *c)
{
    Cairn__Native__SurveyResponse *whole = c->parts[0].answer;
    char why[2 * ERRMSG_SIZE];
    bool ok = true;

    merge_survey_begin(whole);
    for (const struct service_pass *p = c->parts + 1; p < c->parts + c->n_parts; p++) {
        snprintf(why, sizeof why, "Node %u could not be asked: %s", p->node, p->text);
        for (size_t i = 0; ok && i < whole->n_nodes; i++) {
            ok = whole->nodes[i]->node != p->node || merge_survey(whole, whole->nodes[i], p->answer, why);
        }
    }
    return ok;
}

json_t *api_survey(struct api_call *c)
{
    return merge_surveys(c) ? message_json(api_page(c, c->parts[0].answer, "partitions")) : NULL;
}

json_t *api_check(struct api_call *c)
{
    return merge_surveys(c) ? document_check(c->parts[0].answer) : NULL;
}

json_t *api_plan(struct api_call *c)
{
    const Cairn__Native__SurveyResponse *whole = c->parts[0].answer;

    if (whole->stale) {
        return api_fail(c, ERR_LEADER_NOT_READY, "the metadata group has no quorum, so nothing can move");
    }
    return merge_surveys(c) ? document_plan(whole, &(struct plan_params){.goals = PLAN_ALL}) : NULL;
}

json_t *api_what_if(struct api_call *c)
{
    const Cairn__Native__WhatIf *m = c->request;
    const struct what_if_request request = {m->nodes, m->n_nodes, (const char *const *)m->racks, m->n_racks};
    char errmsg[ERRMSG_SIZE];

    if (!what_if_validate(c->parts[0].answer, &request, errmsg)) {
        return api_fail(c, ERR_INVALID, "%s", errmsg);
    }
    return merge_surveys(c) ? document_what_if(c->parts[0].answer, &request) : NULL;
}

/* ---- activity ---- */

/* A node of 0.8.0 sends none, and packs nothing. */
static int64_t stored_bytes(const Cairn__Native__TopicActivity *t)
{
    return t->stored_bytes != 0 ? t->stored_bytes : t->bytes;
}

/* Both lists are sorted by name. They differ while a topic is created or deleted. */
static void add_topics(Cairn__Native__ActivityResponse *all, const Cairn__Native__ActivityResponse *part)
{
    for (size_t i = 0, k = 0; i < all->n_topics && k < part->n_topics;) {
        Cairn__Native__TopicActivity *t = all->topics[i];
        const Cairn__Native__TopicActivity *more = part->topics[k];
        int order = strcmp(t->name, more->name);

        if (order == 0) {
            t->measured += more->measured;
            t->stored_bytes = stored_bytes(t) + stored_bytes(more);
            t->bytes += more->bytes;
            t->remote_bytes += more->remote_bytes;
            t->records += more->records;
            t->newest_ms = MAX(t->newest_ms, more->newest_ms);
            t->bytes_per_s = MIN(t->bytes_per_s, more->bytes_per_s) < 0 ? -1 : t->bytes_per_s + more->bytes_per_s;
            t->records_per_s += more->records_per_s;
        }
        i += order <= 0;
        k += order >= 0;
    }
}

/* The sums of a topic are known only if all its partitions are measured. False: out of memory. */
static bool mark_partial(Cairn__Native__TopicActivity *t)
{
    if (t->measured > 0 && t->measured < t->partitions) {
        t->partial = message_new(&cairn__native__partial_activity__descriptor);
        if (t->partial == NULL) {
            return false;
        }
        t->partial->bytes = t->bytes;
        t->partial->stored_bytes = t->stored_bytes;
        t->partial->remote_bytes = t->remote_bytes;
        t->partial->records = t->records;
        t->partial->bytes_per_s = t->bytes_per_s;
        t->partial->records_per_s = t->records_per_s;
    }
    if (t->measured != t->partitions) {
        t->bytes = t->stored_bytes = t->remote_bytes = t->records = t->bytes_per_s = t->newest_ms = -1;
        t->records_per_s = NAN;
    }
    return true;
}

json_t *api_activity(struct api_call *c)
{
    const Cairn__Native__ActivityRequest *m = c->request;
    Cairn__Native__ActivityResponse *all = c->parts[0].answer;
    struct merge_coverage coverage = {0};

    for (uint32_t i = 0; i < c->n_parts; i++) {
        Cairn__Native__ActivityResponse *part = c->parts[i].answer;

        merge_cover(&coverage, part != NULL ? &part->covered : NULL);
        coverage.silent += part != NULL && part->nodes_silent > 0;
        if (part == NULL || part == all) {
            continue;
        }
        add_topics(all, part);
        all->total += m->of_groups ? part->total : 0;
        if (!message_move(all, part, "groups")) {
            return NULL;
        }
    }
    for (size_t i = 0; i < all->n_topics; i++) {
        if (!mark_partial(all->topics[i])) {
            return NULL;
        }
    }
    all->nodes_silent = merge_silent(&coverage);
    message_sort(all, "groups", service_by_lag, true);
    message_page(all, "groups", m->skip, service_page_size(m));
    return message_json(all);
}

/* ---- history ---- */

static float value_of(const Cairn__Native__HistoryResponse *h, size_t series, size_t at)
{
    return h != NULL && series < h->n_series && at < h->series[series]->n_values ? h->series[series]->values[at] : NAN;
}

/* Where the values of one node are: in its own response, and in the copies of other nodes. Each may be NULL. */
struct history_sources {
    const Cairn__Native__HistoryResponse *of[1 + HISTORY_COPIES];
};

static struct history_sources sources_of(const struct api_call *c, const struct service_pass *part)
{
    struct history_sources found = {{part->answer}};
    size_t n = 1;

    for (uint32_t i = 0; i < c->n_parts; i++) {
        const Cairn__Native__HistoryResponse *h = c->parts[i].answer;
        for (size_t k = 0; h != NULL && k < h->n_copies && n <= HISTORY_COPIES; k++) {
            if (h->copies[k]->node == part->node) {
                found.of[n++] = h->copies[k];
            }
        }
    }
    return found;
}

/* Only its coordinator knows a group. All other values need all @n nodes. */
static void add_series(const struct history_sources *nodes, uint32_t n, size_t series, Cairn__Native__Series *s)
{
    bool is_rate = history_is_rate(s->figure);
    uint32_t needed = !is_rate && s->name[0] != '\0' ? 1 : MAX(n, 1);

    for (size_t at = 0; at < s->n_values; at++) {
        uint32_t known = 0;
        float all = 0;

        for (uint32_t i = 0; i < n; i++) {
            float value = NAN;
            for (size_t k = 0; k <= HISTORY_COPIES && isnan(value); k++) {
                value = value_of(nodes[i].of[k], series, at);
            }
            if (!isnan(value)) {
                all = is_rate ? all + value : MAX(all, value);
                known++;
            }
        }
        s->values[at] = known >= needed ? all : NAN;
        s->partial[at] = known > 0 && known < needed ? all : NAN;
        s->n_partial = isnan(s->partial[at]) ? s->n_partial : s->n_values;
    }
}

json_t *api_history(struct api_call *c)
{
    uint32_t only = ((const Cairn__Native__HistoryRequest *)c->request)->node;
    Cairn__Native__HistoryResponse *all = c->parts[0].answer;
    struct history_sources nodes[API_PARTS_MAX];
    uint32_t n = 0;

    for (uint32_t i = 0; i < c->n_parts; i++) {
        if (only == 0 || c->parts[i].node == only) {
            nodes[n++] = sources_of(c, &c->parts[i]);
        }
    }
    for (size_t i = 0; i < all->n_series; i++) {
        Cairn__Native__Series *s = all->series[i];

        s->partial = calloc(s->n_values, sizeof *s->partial);
        if (s->partial == NULL) {
            return NULL;
        }
        add_series(nodes, n, i, s);
    }
    return message_json(all);
}
