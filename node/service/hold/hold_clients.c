/* Tells another node which groups of this node's coordinators read a topic, and which of its clients produce to it. */
#include <string.h>
#include <sys/param.h>

#include "node/service/consumer/service_group.h"
#include "node/service/hold/hold_internal.h"
#include "node/service/service_client.h"
#include "proto/native/merge.h"

struct client_search {
    struct task_op op;
    struct uuid topic;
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
        if (!service_producer_has(&client->producer, topic)) {
            continue;
        }
        Cairn__Native__TopicProducer *p = message_add(out, "producers");
        if (p == NULL || !hold_set_text(&p->client_id, client->who->client_id) ||
            !hold_set_text(&p->software, client->who->software) ||
            !hold_set_text(&p->software_version, client->who->software_version)) {
            return ERR_NOMEM;
        }
        p->stays_connected = client->must_stay(client);
    }
    hold_trim_producers(out);
    return 0;
}

static int add_reader(const struct service_lag_group *group, bool has_members, const struct uuid *topic,
                      Cairn__Native__TopicClientsResponse *out)
{
    Cairn__Native__TopicReader *reader = NULL;
    bool is_known = true;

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
        reader->has_members |= has_members && part->subscribed;
        reader->lag = is_known ? reader->lag + part->lag : -1;
        reader->lag_ms = is_known ? MAX(reader->lag_ms, part->lag_ms) : -1;
    }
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
        bool has_members = lag->fetch->calls[i].op.u.fetch.activity.n_members > 0;
        if (lag->groups[i].error == 0) {
            rv = add_reader(&lag->groups[i], has_members, &search->topic, response);
        } else if (lag->groups[i].error != ERR_GROUP_NOT_FOUND) {
            rv = lag->groups[i].error; /* it may be a reader */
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

void hold_handle_topic_clients(struct task *t, void *data)
{
    static const struct service_context context = {
        .who = &service_identity_node, .listener = "", .client = "partition hold", .address = ""};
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
    if (metadata_fsm_topic(service_metadata(t->service), &search->topic) == NULL) {
        peer_respond_error(t, ERR_UNKNOWN_TOPIC);
        return;
    }
    search->lag = (struct service_lag){.all = true, .rough = true, .done = lag_done};
    task_op_begin(t, &search->op, NULL);
    service_lag(t->service, &context, &search->lag);
}
