/* Tells another node which groups of this node's coordinators read a topic, and which of its clients produce to it. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/service/consumer/service_group.h"
#include "node/service/hold/hold_internal.h"
#include "node/service/service_client.h"
#include "node/shard/queue/queue_op.h"
#include "proto/base/mutant.h"
#include "proto/native/merge.h"

struct client_search {
    struct task_op op;
    struct uuid topic;
    char name[METADATA_NAME_MAX + 1];
    Cairn__Native__TopicClientsResponse *with_queues; /* the groups that have a queue in the topic */
    uint32_t answered[METADATA_NODES_MAX];            /* the nodes that have reported their queues */
    uint32_t n_answered;
    struct service_lag lag;
};

/* Those that stay connected come first, because the operator must know them. */
static int compare_producers(const void *left, const void *right)
{
    const Cairn__Native__TopicProducer *a = left;
    const Cairn__Native__TopicProducer *b = right;
    int order = b->stays_connected - a->stays_connected;

    if (order == 0) {
        order = strcmp(a->software, b->software);
    }
    if (order == 0) {
        order = strcmp(a->software_version, b->software_version);
    }
    return order != 0 ? order : strcmp(a->client_id, b->client_id);
}

void hold_trim_producers(Cairn__Native__TopicClientsResponse *clients)
{
    message_sort(clients, "producers", compare_producers, true);
    if (message_page(clients, "producers", 0, HOLD_PRODUCERS_LISTED_MAX) > HOLD_PRODUCERS_LISTED_MAX) {
        clients->more_producers = true;
    }
}

static int add_producers(const struct service *s, const struct uuid *topic, Cairn__Native__TopicClientsResponse *out)
{
    list_for_each (pos, &s->clients) {
        const struct service_client *client = list_entry(pos, struct service_client, link);
        if (!topic_filter_has(&client->producer.produced, topic)) {
            continue;
        }
        Cairn__Native__TopicProducer *p = message_add(out, "producers");
        if (p == NULL || !hold_set_text(&p->client_id, client->who->client_id) ||
            !hold_set_text(&p->software, client->who->software) ||
            !hold_set_text(&p->software_version, client->who->software_version)) {
            return ERR_NOMEM;
        }
        p->stays_connected = client->reaction(client) != CLIENT_REFRESHES;
    }
    hold_trim_producers(out);
    return 0;
}

static int add_reader(const struct service_lag_group *group, const struct coordinator_fetch *f,
                      const struct uuid *topic, Cairn__Native__TopicClientsResponse *out)
{
    Cairn__Native__TopicReader *reader = NULL;
    bool is_known = true;
    bool has_commits = false;

    for (uint32_t i = 0; i < group->n_parts; i++) {
        const struct service_lag_part *part = &group->parts[i];
        if (!uuid_equal(&part->topic, topic)) {
            continue;
        }
        if (reader == NULL) {
            reader = message_add(out, "groups");
            if (reader == NULL || !hold_set_text(&reader->group, group->group)) {
                return ERR_NOMEM;
            }
        }
        is_known &= part->error == 0;
        reader->has_members |= f->activity.n_members > 0 && part->subscribed;
        reader->lacks_commits |= !f->share && part->offset < 0 && part->lag > 0;
        has_commits |= part->offset >= 0;
        reader->lag = is_known ? reader->lag + part->lag : -1;
        reader->lag_ms = is_known ? MAX(reader->lag_ms, part->lag_ms) : -1;
    }
    if (reader != NULL && !f->share && !has_commits) {
        reader->lacks_commits = true;
    }
    return 0;
}

/* A share group that reads the topic, but whose queues were not looked up because too many other groups do. */
static int add_unmeasured_reader(const struct coordinator_fetch *f, const char *topic,
                                 Cairn__Native__TopicClientsResponse *out)
{
    Cairn__Native__TopicReader *reader = message_add(out, "groups");

    if (reader == NULL || !hold_set_text(&reader->group, f->group)) {
        return ERR_NOMEM;
    }
    for (uint32_t i = 0; i < f->n_subscriptions; i++) {
        reader->has_members |= consumer_subscribes(f->subscriptions[i], topic);
    }
    reader->lag = -1;
    reader->lag_ms = -1;
    return 0;
}

static void groups_measured(struct task *t, void *data)
{
    struct client_search *search = data;
    const struct service_lag *lag = &search->lag;
    Cairn__Native__TopicClientsResponse *response =
        task_own(t, message_new(&cairn__native__topic_clients_response__descriptor), message_free);
    int rv = lag->error;

    if (response == NULL) {
        return;
    }
    for (uint32_t i = 0; rv == 0 && i < lag->n_groups; i++) {
        const struct coordinator_fetch *f = &lag->fetch->calls[i].op.u.fetch;
        const struct service_lag_group *group = &lag->groups[i];

        if (group->error == 0) {
            rv = add_reader(group, f, &search->topic, response);
        } else if (group->error == ERR_GROUP_NOT_FOUND && f->share) {
            rv = add_unmeasured_reader(f, search->name, response);
        } else if (group->error != ERR_GROUP_NOT_FOUND && group->error != ERR_NOT_FOUND) {
            rv = group->error; /* it was neither deleted nor filtered out, so it may be a reader */
        }
    }
    if (rv == 0) {
        rv = add_producers(t->service, &search->topic, response);
    }
    if (rv != 0) {
        peer_respond_error(t, rv);
        return;
    }
    response->covered = lag->list.covered;
    peer_respond(t, response);
}

static void lag_done(struct service_lag *lag)
{
    struct client_search *search = container_of(lag, struct client_search, lag);

    task_op_complete(&search->op, groups_measured, search);
}

static void close_lag(void *lag)
{
    service_lag_close(lag);
}

static struct client_search *search_of(const struct task *t)
{
    return ((struct peer_request *)t->state)->data;
}

/* A share group without members is known only by its queues. */
static void queues_received(struct task *t, struct peer_response *response)
{
    struct client_search *search = search_of(t);
    const Cairn__Native__QueueAnswer *m = response->message;

    if (response->error != 0) {
        return;
    }
    assert(search->n_answered < METADATA_NODES_MAX);
    search->answered[search->n_answered++] = response->node;
    for (size_t i = 0; i < m->n_queues; i++) {
        const struct metadata_partition *p =
            metadata_fsm_partition_of_group(service_metadata(t->service), m->queues[i]->raft_group);
        if (p == NULL || !uuid_equal(&p->topic->id, &search->topic)) {
            continue;
        }
        Cairn__Native__TopicReader *reader = message_add(search->with_queues, "groups");
        if (reader == NULL || !hold_set_text(&reader->group, m->queues[i]->group)) {
            search->lag.error = ERR_NOMEM;
        }
    }
}

/* Only a partition's leader certainly knows all of its queues. */
static bool leaders_have_answered(const struct service *s, const struct client_search *search)
{
    const struct metadata_topic *topic = metadata_fsm_topic(service_metadata(s), &search->topic);

    for (uint32_t i = 0; topic != NULL && i < topic->n_partitions; i++) {
        uint32_t leader = service_leader_of(s, topic->partitions[i].group, NULL);
        uint32_t k = 0;

        while (k < search->n_answered && search->answered[k] != leader) {
            k++;
        }
        if (k == search->n_answered) {
            return false;
        }
    }
    return true;
}

static int compare_names(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

static void measure_groups(struct task *t)
{
    static const struct service_context context = {
        .who = &service_identity_node, .listener = "", .client = "partition hold", .address = ""};
    struct client_search *search = search_of(t);
    size_t n = search->with_queues->n_groups;

    if (search->lag.error != 0) {
        peer_respond_error(t, search->lag.error);
        return;
    }
    if (!leaders_have_answered(t->service, search) && !MUTANT(ORDER_OMITS_SILENT_LEADER)) {
        peer_respond_error(t, ERR_LEADER_NOT_READY);
        return;
    }
    char **groups = (char **)task_alloc(t, n + 1, sizeof *groups);
    if (groups == NULL) {
        return;
    }
    for (size_t i = 0; i < n; i++) {
        groups[i] = search->with_queues->groups[i]->group;
    }
    qsort((void *)groups, n, sizeof *groups, compare_names);
    search->lag = (struct service_lag){.all = true,
                                       .rough = true,
                                       .filter = {.topic = search->name, .groups = groups, .n_groups = n},
                                       .done = lag_done};
    task_op_begin(t, &search->op, NULL);
    service_lag(t->service, &context, &search->lag);
}

void hold_handle_topic_clients(struct task *t, void *data)
{
    Cairn__Native__QueueAsk survey = CAIRN__NATIVE__QUEUE_ASK__INIT;
    const Cairn__Native__TopicClientsRequest *request = data;

    if (request->topic_id.len != sizeof(struct uuid)) {
        peer_respond_error(t, ERR_MALFORMED);
        return;
    }
    struct client_search *search = task_alloc(t, 1, sizeof *search);
    if (search == NULL || task_own(t, &search->lag, close_lag) == NULL) {
        return;
    }
    memcpy(&search->topic, request->topic_id.data, sizeof search->topic);
    const struct metadata_topic *topic = metadata_fsm_topic(service_metadata(t->service), &search->topic);
    if (topic == NULL) {
        peer_respond_error(t, ERR_UNKNOWN_TOPIC);
        return;
    }
    (void)snprintf(search->name, sizeof search->name, "%s", topic->name);
    search->with_queues = task_own(t, message_new(&cairn__native__topic_clients_response__descriptor), message_free);
    if (search->with_queues == NULL) {
        return;
    }
    ((struct peer_request *)t->state)->data = search;
    survey.verb = QUEUE_SURVEY;
    survey.topic = search->name;
    task_call(t, &(struct peer_call){.name = PEER_QUEUES, .request = &survey, .node = PEER_ALL_LIVE_NODES},
              queues_received);
    task_when_idle(t, measure_groups);
}
