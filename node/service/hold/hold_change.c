/* An operator adds held partitions, or releases them early. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/service/hold/hold_internal.h"
#include "node/service/service_rights.h"
#include "proto/native/merge.h"

struct hold_task {
    struct service_hold_change *change;
    Cairn__Native__TopicClientsResponse *clients; /* of all nodes */
};

static struct service_hold_change *change_of(struct service_topic *topic)
{
    return container_of(topic, struct service_hold_change, topic);
}

static void finish(struct service_hold_change *change, int error)
{
    change->topic.error = error;
    if (error != 0 && change->topic.text[0] == '\0') {
        (void)snprintf(change->topic.text, sizeof change->topic.text, "%s", err_text(error));
    }
    change->done(change);
}

static void hold_task_cancelled(struct task *t)
{
    finish(((struct hold_task *)t->state)->change, task_new_error(t->service));
}

/* NULL: the change has failed. */
static struct task *hold_task_new(struct service_hold_change *change)
{
    static const struct task_kind kind = {.size = sizeof(struct hold_task), .cancelled = hold_task_cancelled};
    struct task *t = task_new(change->topic.service, &kind);

    if (t == NULL) {
        finish(change, task_new_error(change->topic.service));
    } else {
        ((struct hold_task *)t->state)->change = change;
    }
    return t;
}

/* ---- adding: validate, find the topic's clients, and then add ---- */

static int compare_readers(const void *a, const void *b)
{
    return strcmp(((const Cairn__Native__TopicReader *)a)->group, ((const Cairn__Native__TopicReader *)b)->group);
}

/* A misspelled name would have no effect, so each named group must be a reader. */
static int mark_groups(struct service_topic *topic, Cairn__Native__TopicClientsResponse *clients, char *const *names,
                       size_t n, bool awaited)
{
    char name[ERRMSG_SIZE / 2];

    for (size_t k = 0; k < n; k++) {
        int rv = service_authorize_as(topic->service, topic->ctx, ACL_DESCRIBE, ACL_GROUP, names[k]);
        size_t i = 0;

        if (rv != 0) {
            return rv;
        }
        while (i < clients->n_groups && strcmp(clients->groups[i]->group, names[k]) != 0) {
            i++;
        }
        if (i == clients->n_groups) {
            (void)snprintf(topic->text, sizeof topic->text,
                           "group %s has neither members nor offsets in this topic: see cairn group list",
                           log_quote(name, sizeof name, names[k]));
            return ERR_GROUP_NOT_FOUND;
        }
        clients->groups[i]->awaited = awaited;
    }
    return 0;
}

/* Only the operator knows whether such a group is just slow, or keeps its position to itself. */
static int refuse_group(struct service_topic *topic, const char *group)
{
    char name[ERRMSG_SIZE / 4] = "(hidden)";

    if (service_may(topic->service, topic->ctx, ACL_DESCRIBE, ACL_GROUP, group)) {
        log_quote(name, sizeof name, group);
    }
    (void)snprintf(topic->text, sizeof topic->text,
                   "group %s has not committed in all partitions, so the hold might never end. Run \"cairn topic "
                   "alter\" with --exclude-group for it, or name the groups to wait for with --group",
                   name);
    return ERR_REFUSED;
}

static int choose_groups(struct service_hold_change *change, Cairn__Native__TopicClientsResponse *clients)
{
    const Cairn__Native__AddHeldPartitionsRequest *request = change->addition;

    for (size_t i = 0; i < clients->n_groups; i++) {
        clients->groups[i]->awaited = request->n_groups == 0;
    }
    int rv = mark_groups(&change->topic, clients, request->groups, request->n_groups, true);
    if (rv == 0) {
        rv = mark_groups(&change->topic, clients, request->excluded_groups, request->n_excluded_groups, false);
    }
    for (size_t i = 0; rv == 0 && request->n_groups == 0 && i < clients->n_groups; i++) {
        if (clients->groups[i]->awaited && clients->groups[i]->lacks_commits) {
            rv = refuse_group(&change->topic, clients->groups[i]->group);
        }
    }
    return rv;
}

static void partitions_added(struct service_topic *topic)
{
    struct service_hold_change *change = change_of(topic);
    Cairn__Native__AddHeldPartitionsResponse *response = (void *)change->response;

    for (size_t i = 0; topic->error == 0 && i < response->n_groups; i++) {
        if (!service_may(topic->service, topic->ctx, ACL_DESCRIBE, ACL_GROUP, response->groups[i]->group)) {
            response->groups[i]->group[0] = '\0';
        }
    }
    finish(change, topic->error);
}

/* Moves the clients to the response, whose names the hold then borrows. */
static int prepare_hold(struct service_hold_change *change, Cairn__Native__TopicClientsResponse *clients)
{
    Cairn__Native__AddHeldPartitionsResponse *response = (void *)change->response;

    if (clients->covered != UINT64_MAX) {
        (void)snprintf(change->topic.text, sizeof change->topic.text,
                       "a coordinator or a leader of the topic has not listed its groups, so the topic's readers are "
                       "not known: try again, or run cairn cluster check");
        return ERR_LEADER_NOT_READY;
    }
    message_sort(clients, "groups", compare_readers, true);
    for (size_t i = 0; change->addition->is_default_wait && i < clients->n_producers; i++) {
        uint32_t limit_ms = hold_refresh_limit_ms(clients->producers[i]->software, clients->producers[i]->client_id);

        change->hold.producer_wait_ms = MAX(change->hold.producer_wait_ms, limit_ms);
    }
    response->producer_wait_ms = change->hold.producer_wait_ms;
    hold_trim_producers(clients);
    response->more_producers = clients->more_producers;
    int rv = choose_groups(change, clients);
    if (rv != 0) {
        return rv;
    }
    if (!message_move(response, clients, "groups") || !message_move(response, clients, "producers")) {
        return ERR_NOMEM;
    }
    change->hold.groups = (char **)calloc(response->n_groups + 1, sizeof *change->hold.groups);
    for (size_t i = 0; change->hold.groups != NULL && i < response->n_groups; i++) {
        if (response->groups[i]->awaited) {
            change->hold.groups[change->hold.n_groups++] = response->groups[i]->group;
        }
    }
    return change->hold.groups != NULL ? 0 : ERR_NOMEM;
}

static void all_clients_received(struct task *t)
{
    struct hold_task *state = t->state;
    struct service_hold_change *change = state->change;
    int rv = prepare_hold(change, state->clients);

    task_finish(t);
    if (rv != 0) {
        finish(change, rv);
        return;
    }
    change->topic.validate_only = change->addition->validate_only;
    change->topic.timeout_ms = 0; /* what is left of the client's time */
    change->topic.done = partitions_added;
    service_create_partitions(change->topic.service, change->topic.ctx, &change->topic);
}

static void clients_received(struct task *t, struct peer_response *response)
{
    Cairn__Native__TopicClientsResponse *all = ((struct hold_task *)t->state)->clients;
    Cairn__Native__TopicClientsResponse *m = response->message;

    if (response->error != 0 || !message_move(all, m, "groups") || !message_move(all, m, "producers")) {
        all->more_producers = true;
        return;
    }
    all->covered |= m->covered;
    all->more_producers |= m->more_producers;
}

static void addition_validated(struct service_topic *topic)
{
    struct service_hold_change *change = change_of(topic);
    Cairn__Native__TopicClientsRequest request = CAIRN__NATIVE__TOPIC_CLIENTS_REQUEST__INIT;
    Cairn__Native__AddHeldPartitionsResponse *response = (void *)change->response;

    if (topic->error != 0 || response == NULL) {
        finish(change, topic->error != 0 ? topic->error : ERR_NOMEM);
        return;
    }
    const struct metadata_topic *known = metadata_fsm_topic(service_metadata(topic->service), &topic->topic_id);
    response->first_partition = known->n_partitions;
    response->retention_ms = known->rules.retention_ms;
    response->retention_bytes = known->rules.retention_bytes;
    struct task *t = hold_task_new(change);
    if (t == NULL) {
        return;
    }
    struct hold_task *state = t->state;
    state->clients = task_own(t, message_new(&cairn__native__topic_clients_response__descriptor), message_free);
    if (state->clients == NULL) {
        return;
    }
    request.topic_id = (ProtobufCBinaryData){sizeof topic->topic_id.bytes, topic->topic_id.bytes};
    task_call(t, &(struct peer_call){.name = PEER_TOPIC_CLIENTS, .request = &request, .node = PEER_ALL_LIVE_NODES},
              clients_received);
    task_when_idle(t, all_clients_received);
}

void service_add_held_partitions(struct service *s, const struct service_context *ctx,
                                 struct service_hold_change *change)
{
    cairn__native__partition_hold__init(&change->hold);
    change->hold.producer_wait_ms = change->addition->producer_wait_ms;
    change->response = message_new(&cairn__native__add_held_partitions_response__descriptor);
    change->topic.partitions = change->addition->partitions;
    change->topic.hold = &change->hold;
    change->topic.validate_only = true;
    change->topic.done = addition_validated;
    service_create_partitions(s, ctx, &change->topic);
}

/* ---- releasing ---- */

static void released(struct task *t, int error, const struct metadata_reply *reply)
{
    task_finish(t);
    finish(((struct hold_task *)t->state)->change, error);
}

static void release_known(struct service_topic *topic)
{
    struct service_hold_change *change = change_of(topic);
    Cairn__Native__ReleasePartitionsResponse *response = (void *)change->response;
    int rv = topic->error != 0 ? topic->error : service_authorize(topic->service, topic->ctx, ACL_TOPIC, topic->name);

    if (rv != 0 || response == NULL) {
        finish(change, rv != 0 ? rv : ERR_NOMEM);
        return;
    }
    const struct metadata_topic *known = metadata_fsm_topic_named(service_metadata(topic->service), topic->name);
    if (known == NULL) {
        (void)snprintf(topic->text, sizeof topic->text, "topic \"%.200s\" does not exist", topic->name);
        finish(change, ERR_UNKNOWN_TOPIC);
        return;
    }
    if (known->hold == NULL) {
        finish(change, 0);
        return;
    }
    response->hold = service_describe_hold(topic->service, topic->ctx, known);
    if (response->hold == NULL || topic->validate_only) {
        finish(change, response->hold == NULL ? ERR_NOMEM : 0);
        return;
    }
    struct task *t = hold_task_new(change);
    if (t != NULL) {
        hold_propose_release(t, known, released);
    }
}

void service_release_partitions(struct service *s, const struct service_context *ctx,
                                struct service_hold_change *change)
{
    change->response = message_new(&cairn__native__release_partitions_response__descriptor);
    change->topic.done = release_known;
    service_read_metadata(s, ctx, &change->topic);
}

void service_hold_change_close(struct service_hold_change *change)
{
    message_free(change->response);
    free((void *)change->hold.groups);
}
