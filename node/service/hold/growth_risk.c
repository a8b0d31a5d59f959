/* Decides whether partitions may be added without a hold when nobody has given up the order of keys. */
#include <stdio.h>
#include <stdlib.h>

#include "node/service/console/service_console.h"
#include "node/service/hold/hold_internal.h"
#include "node/service/queue/service_queue.h"
#include "node/service/service_rights.h"
#include "proto/api/key_sample.h"
#include "proto/native/merge.h"

struct risk_check {
    struct service_topic *topic;
    service_growth_cb *done;
    char name[METADATA_NAME_MAX + 1];
    bool compacts;
    struct task_op op;
    struct cluster_log_ends ends;
    struct service_question search;
    int search_error;
    Cairn__Native__SearchRequest request;
    struct key_sample sample;
};

static void finish(struct task *t, int error)
{
    struct risk_check *check = t->state;

    task_finish(t);
    check->done(check->topic, error);
}

static void cancelled(struct task *t)
{
    struct risk_check *check = t->state;

    check->done(check->topic, task_new_error(t->service));
}

static void refuse(struct task *t, const char *reason, bool can_keep_order)
{
    struct service_topic *topic = ((struct risk_check *)t->state)->topic;

    (void)snprintf(topic->text, sizeof topic->text,
                   "%.120s. To go on, use %s--give-up-order of \"cairn topic alter\" or \"cairn apply\"", reason,
                   can_keep_order ? "--keep-order or " : "");
    finish(t, ERR_REFUSED);
}

/* ---- keyed records ---- */

static void search(struct task *t, const Cairn__Native__SearchResponse *last);

static void searched(struct task *t, void *data)
{
    struct risk_check *check = data;
    const Cairn__Native__SearchResponse *found = check->search.answer;

    for (size_t i = 0; check->search_error == 0 && i < found->n_records; i++) {
        if (found->records[i]->key_size >= 0) {
            refuse(t, "the topic has keys, and with more partitions their new records can overtake older ones", true);
            return;
        }
    }
    if (check->search_error != 0 || found->progress->stalled) {
        refuse(t, "the topic cannot be searched for keys now, whose new records could overtake older ones", true);
    } else if (key_sample_take(&check->sample, found)) {
        search(t, found);
    } else {
        finish(t, 0);
    }
}

static void search_done(struct service_question *q, int error)
{
    struct risk_check *check = container_of(q, struct risk_check, search);

    check->search_error = error;
    if (q->answer != NULL && task_own(check->op.task, q->answer, message_free) == NULL) {
        check->search_error = ERR_NOMEM;
    }
    task_op_complete(&check->op, searched, check);
}

/* The operator need not have the right to read the topic. */
static void search(struct task *t, const Cairn__Native__SearchResponse *last)
{
    static const struct service_context context = {
        .who = &service_identity_node, .listener = "", .client = "partition hold", .address = ""};
    struct risk_check *check = t->state;

    check->request = key_sample_request(&check->sample, check->name, last);
    check->search = (struct service_question){.service = t->service,
                                              .ctx = &context,
                                              .request = &check->request,
                                              .answer = message_new(&cairn__native__search_response__descriptor),
                                              .done = search_done};
    if (check->search.answer == NULL) {
        finish(t, ERR_NOMEM);
        return;
    }
    task_op_begin(t, &check->op, NULL);
    service_search(&check->search);
}

/* ---- any records ---- */

static void measured(struct task *t, void *data)
{
    struct risk_check *check = data;
    bool is_empty = true;

    for (const struct cluster_log_end *end = check->ends.ends; end < check->ends.ends + check->ends.n; end++) {
        is_empty &= end->error == 0 && end->high_watermark == end->log_start;
    }
    if (is_empty) {
        finish(t, 0);
    } else if (check->compacts) {
        refuse(t, "the topic is compacted, so a key that moves would keep its old value, even after a tombstone",
               false);
    } else {
        search(t, NULL);
    }
}

static void ends_received(struct cluster_log_ends *ends)
{
    struct risk_check *check = container_of(ends, struct risk_check, ends);

    task_op_complete(&check->op, measured, check);
}

static void measure(struct task *t, const struct metadata_topic *topic)
{
    struct risk_check *check = t->state;

    check->ends = (struct cluster_log_ends){.n = topic->n_partitions, .rough = true, .done = ends_received};
    check->ends.ends = task_alloc(t, topic->n_partitions, sizeof *check->ends.ends);
    if (check->ends.ends == NULL) {
        return;
    }
    for (uint32_t i = 0; i < topic->n_partitions; i++) {
        check->ends.ends[i].group = topic->partitions[i].group;
    }
    task_op_begin(t, &check->op, NULL);
    cluster_log_ends(service_cluster(t->service), &check->ends);
}

/* ---- groups with order per key ---- */

static void ordered_group_found(void *data, int error, const char *group, int64_t unfinished)
{
    struct risk_check *check = data;
    struct task *t = check->op.task;
    char reason[ERRMSG_SIZE];

    if (!task_op_end(&check->op)) {
        return;
    }
    const struct metadata_topic *topic = metadata_fsm_topic_named(service_metadata(t->service), check->name);
    if (error != 0 || topic == NULL) {
        finish(t, error); /* the caller reports a missing topic */
        return;
    }
    check->compacts = topic->rules.compacts;
    if (group != NULL) {
        bool is_visible = service_may(t->service, check->topic->ctx, ACL_DESCRIBE, ACL_GROUP, group);

        (void)snprintf(reason, sizeof reason,
                       "group \"%.30s\" reads the topic in order per key, and more partitions move keys",
                       is_visible ? group : "(hidden)");
        refuse(t, reason, !check->compacts);
    } else if (check->compacts || check->topic->refuses_keys) {
        measure(t, topic);
    } else {
        finish(t, 0);
    }
}

void hold_check_growth(struct service_topic *topic, service_growth_cb *done)
{
    static const struct task_kind kind = {.size = sizeof(struct risk_check), .cancelled = cancelled};
    struct task *t = task_new(topic->service, &kind);

    if (t == NULL) {
        done(topic, task_new_error(topic->service));
        return;
    }
    struct risk_check *check = t->state;
    check->topic = topic;
    check->done = done;
    (void)snprintf(check->name, sizeof check->name, "%s", topic->name);
    task_op_begin(t, &check->op, NULL);
    service_find_ordered_group(t->service, check->name, ordered_group_found, check);
}
