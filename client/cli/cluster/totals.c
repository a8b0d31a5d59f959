#include "client/cli/cluster/totals.h"

#include <string.h>
#include <sys/param.h>

#include "client/cli/cluster/own_rights.h"
#include "client/src/admin/admin_result.h"
#include "proto/native/calls.h"

#define ANSWER_MS 3000   /* for each request, so that a node that hangs does not hold up the list */
#define PAGE_TOPICS 1000 /* the most that a node sends */

/* Returns the number of nodes; 0: none has answered. */
static size_t ask_nodes(struct cli *cli, const ProtobufCMessage *request, uint32_t limit_ms, struct admin_part **parts)
{
    uint32_t timeout_ms = MIN(limit_ms, cli_left_ms(cli) / 2 + 1);
    size_t count;

    cli_limit(0); /* the list itself has arrived */
    if (admin_ask_nodes(cli->client, request, timeout_ms, "totals", parts, &count, NULL) != 0) {
        *parts = NULL;
        return 0;
    }
    return count;
}

static json_int_t add_to(json_t *object, const char *key, json_int_t n)
{
    n += json_integer_value(json_object_get(object, key));
    json_object_set_new(object, key, json_integer(n));
    return n;
}

/* Each node measures the partitions that it leads. @sums collects them, and @totals has the topics that are whole. */
static void add_topic(json_t *sums, json_t *totals, const Cairn__Native__TopicActivity *topic)
{
    if (json_object_get(sums, topic->name) == NULL) {
        json_object_set_new(sums, topic->name, json_object());
    }
    json_t *sum = json_object_get(sums, topic->name);
    json_int_t bytes = add_to(sum, "bytes", topic->bytes);
    json_int_t remote_bytes = add_to(sum, "remote_bytes", topic->remote_bytes);

    if (add_to(sum, "measured", topic->measured) == topic->partitions) {
        json_object_set_new(totals, topic->name, json_pack("{s:I, s:I}", "bytes", bytes, "remote_bytes", remote_bytes));
    } else {
        json_object_del(totals, topic->name);
    }
}

json_t *totals_of_topics(struct cli *cli)
{
    Cairn__Native__ActivityRequest request = CAIRN__NATIVE__ACTIVITY_REQUEST__INIT;
    json_t *totals = json_object();
    uint32_t topics = 1;

    request.limit = PAGE_TOPICS;
    for (; request.skip < topics && cli_left_ms(cli) > 1; request.skip += PAGE_TOPICS) {
        struct admin_part *parts;
        size_t count = ask_nodes(cli, &request.base, ANSWER_MS, &parts);
        json_t *sums = json_object();

        for (size_t i = 0; i < count; i++) {
            const Cairn__Native__ActivityResponse *page = (void *)parts[i].answer;

            for (size_t k = 0; page != NULL && k < page->n_topics; k++) {
                add_topic(sums, totals, page->topics[k]);
                topics = MAX(topics, page->total);
            }
        }
        json_decref(sums);
        admin_parts_free(parts, count);
    }
    return totals;
}

/* @lag is negative if it is not known. The name need not be UTF-8. */
static void set_group(json_t *totals, const char *name, json_int_t lag, const char *status)
{
    json_object_set_new_nocheck(totals, name,
                                json_pack("{s:o, s:s}", "lag", lag >= 0 ? json_integer(lag) : json_null(), "status",
                                          status[0] != '\0' ? status : "unknown"));
}

static void set_alerts(json_t *totals, const char *name, int64_t objective_ms, bool muted)
{
    json_object_update_new(json_object_get(totals, name),
                           json_pack("{s:f, s:b}", "objective_seconds", (double)objective_ms / 1000, "muted", muted));
}

static void add_group(json_t *totals, const Cairn__Native__GroupLag *group, const char *topic)
{
    json_int_t lag = 0;
    bool reads = false;

    for (size_t i = 0; i < group->n_partitions && lag >= 0; i++) {
        const Cairn__Native__PartitionLag *p = group->partitions[i];
        if (topic == NULL || strcmp(p->topic, topic) == 0) {
            lag = p->error == 0 && p->lag >= 0 ? lag + p->lag : -1;
            reads = true;
        }
    }
    if (group->error == 0 && topic != NULL && !reads) {
        json_object_set_new_nocheck(totals, group->group, json_null());
    } else if (group->error == 0) {
        set_group(totals, group->group, reads ? lag : -1, group->status != NULL ? group->status->status : "");
        set_alerts(totals, group->group, group->objective_ms, group->muted);
    }
}

/* The figures of the HTTP API, which are up to 10 s old. They are unknown if a topic of the group is hidden, whereas
 * CALL_GROUP_LAG leaves such a topic out. */
static json_t *sampled_lags(struct cli *cli)
{
    Cairn__Native__ActivityRequest request = CAIRN__NATIVE__ACTIVITY_REQUEST__INIT;
    json_t *totals = json_object();
    struct admin_part *parts;

    request.of_groups = true;
    request.skip = INT32_MAX; /* a node sends the groups before the page too, so these are all */
    size_t count = ask_nodes(cli, &request.base, ANSWER_MS, &parts);

    for (size_t i = 0; i < count; i++) {
        const Cairn__Native__ActivityResponse *response = (void *)parts[i].answer;

        for (size_t k = 0; response != NULL && k < response->n_groups; k++) {
            const Cairn__Native__GroupActivity *g = response->groups[k];

            set_group(totals, g->name, g->lag, g->status);
            set_alerts(totals, g->name, g->objective_ms, g->muted);
        }
    }
    admin_parts_free(parts, count);
    return totals;
}

json_t *totals_of_groups(struct cli *cli, const char *topic)
{
    cli_limit(0); /* the list itself has arrived */
    if (topic == NULL && !own_rights_unlimited(cli, MIN(ANSWER_MS, cli_left_ms(cli) / 4 + 1))) {
        return sampled_lags(cli);
    }
    Cairn__Native__GroupLagRequest request = CAIRN__NATIVE__GROUP_LAG_REQUEST__INIT;
    json_t *totals = json_object();
    struct admin_part *parts;

    request.long_answer = true;
    size_t count = ask_nodes(cli, &request.base, topic != NULL ? cli->timeout_ms : ANSWER_MS, &parts);

    for (size_t i = 0; i < count; i++) {
        const Cairn__Native__GroupLagResponse *response = (void *)parts[i].answer;

        for (size_t k = 0; response != NULL && k < response->n_groups; k++) {
            add_group(totals, response->groups[k], topic);
        }
    }
    admin_parts_free(parts, count);
    return totals;
}
