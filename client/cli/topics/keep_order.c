#include "client/cli/topics/keep_order.h"

#include <stdlib.h>

#include "client/cli/groups/group_print.h"
#include "client/cli/output/json.h"
#include "client/cli/parser/times.h"
#include "client/src/admin_call.h"
#include "proto/native/merge.h"
#include "proto/native/partition_hold.h"

typedef Cairn__Native__AddHeldPartitionsResponse Preview;

static const char *group_name(const char *name)
{
    return name[0] != '\0' ? name : "(hidden)";
}

static const char *lag_text(int64_t lag, char out[HUMAN_SIZE])
{
    (void)snprintf(out, HUMAN_SIZE, lag < 0 ? "-" : "%lld", (long long)lag);
    return out;
}

/* ---- the preview ---- */

static void print_groups(const struct cli *cli, const Preview *preview)
{
    static const char *const titles[] = {"GROUP", "LAG", "BEHIND", "ORDER"};
    struct table *t = table_new(titles, "lrrl");

    for (size_t i = 0; i < preview->n_groups; i++) {
        const Cairn__Native__TopicReader *g = preview->groups[i];
        char lag[HUMAN_SIZE];
        char behind[HUMAN_SIZE];

        table_add(t, group_name(g->group), lag_text(g->lag, lag), lag_duration(g->lag_ms, behind),
                  g->awaited ? "kept: the hold waits for it" : "not kept");
    }
    printf("\n");
    if (preview->n_groups > 0) {
        table_print(t, cli);
    } else {
        printf("No group reads this topic.\n");
    }
    table_free(t);
}

static void print_producers(const struct cli *cli, const Preview *preview)
{
    static const char *const titles[] = {"PRODUCER", "SOFTWARE", "VERSION", "DISCONNECTED"};
    struct table *t = table_new(titles, "llll");

    for (size_t i = 0; i < preview->n_producers; i++) {
        const Cairn__Native__TopicProducer *p = preview->producers[i];
        table_add(t, p->client_id[0] != '\0' ? p->client_id : "-", p->software[0] != '\0' ? p->software : "unknown",
                  p->software_version[0] != '\0' ? p->software_version : "-", p->stays_connected ? "no" : "once");
    }
    printf("\n");
    if (preview->n_producers > 0) {
        table_print(t, cli);
    } else {
        printf("No connected client has produced to this topic.\n");
    }
    if (preview->more_producers) {
        printf("There may be more producers.\n");
    }
    table_free(t);
}

static void print_preview(struct cli *cli, const Cairn__Native__AddHeldPartitionsRequest *request,
                          const Preview *preview)
{
    char text[HUMAN_SIZE];

    output_wrap(cli);
    printf("Topic %s grows from %u to %u partitions. The new ones take records at once, but are held: no reader gets "
           "their records until the groups below have finished the old ones.\n",
           request->name, preview->first_partition, request->partitions);
    printf("Keys that move (about %u %%) will be late for EVERY reader: by some seconds for the producers to switch, "
           "plus the time that the slowest of these groups is behind.\n",
           100 * (request->partitions - preview->first_partition) / request->partitions);
    printf("Clients that are known to survive it are disconnected once, so that they learn the new count. Producers "
           "without retries can fail records.\n");
    if (preview->retention_ms >= 0) {
        printf("Retention deletes held records after %s.\n", lag_duration(preview->retention_ms, text));
    }
    if (preview->retention_bytes >= 0) {
        printf("Retention deletes held records beyond %s in a partition.\n",
               human_bytes((double)preview->retention_bytes, text));
    }
    print_groups(cli, preview);
    print_producers(cli, preview);
    (void)fflush(stdout);
}

static void warn_of_clients(const Preview *preview)
{
    bool any_awaited = false;
    bool any_stays = false;
    char text[HUMAN_SIZE];

    for (size_t i = 0; i < preview->n_groups; i++) {
        const Cairn__Native__TopicReader *g = preview->groups[i];

        any_awaited |= g->awaited;
        if (g->awaited && g->lacks_commits) {
            cli_warnf("group \"%s\" has not committed in all partitions, and the hold lasts until it has",
                      group_name(g->group));
        } else if (g->awaited && !g->has_members) {
            cli_warnf("group \"%s\" has no members, and the hold lasts until it has finished the old partitions",
                      group_name(g->group));
        }
    }
    for (size_t i = 0; i < preview->n_producers; i++) {
        any_stays |= preview->producers[i]->stays_connected;
    }
    if (!any_awaited && preview->n_groups > 0) {
        cli_warn("the hold waits for no group, so no group with lag keeps its order");
    }
    if (any_stays) {
        cli_warnf("a producer that is not disconnected switches only when it refreshes its metadata, so the hold may "
                  "wait up to %s for it. Until then, order between producers is not kept. A restart makes it switch",
                  lag_duration(preview->producer_wait_ms, text));
    }
}

/* ---- the commands ---- */

static json_t *result_json(const char *topic, bool altered, const void *response)
{
    json_t *out = message_json(response);

    json_object_set_new(out, "topic", json_string(topic));
    json_object_set_new(out, "altered", json_boolean(altered));
    return out;
}

static int ask_to_add(struct cli *cli, Cairn__Native__AddHeldPartitionsRequest *request, Preview **preview)
{
    struct cairn_error error;

    request->timeout_ms = cli_left_ms(cli);
    if (admin_ask(cli->client, request, request->timeout_ms, "add partitions", (void *)preview, &error) == 0) {
        return EXIT_OK;
    }
    return cli_fail(&error);
}

/* The hold waits for the groups that the operator has seen, even if the readers have changed since. That cannot be done
 * if a name is hidden; then the node chooses again. */
static void name_awaited_groups(Cairn__Native__AddHeldPartitionsRequest *request, const Preview *preview, char **names)
{
    size_t n = 0;

    for (size_t i = 0; i < preview->n_groups; i++) {
        if (preview->groups[i]->awaited && preview->groups[i]->group[0] == '\0') {
            return;
        }
        if (preview->groups[i]->awaited) {
            names[n++] = preview->groups[i]->group;
        }
    }
    request->groups = names;
    request->n_groups = n;
}

static int confirm_and_add(struct cli *cli, Cairn__Native__AddHeldPartitionsRequest *request, const Preview *preview,
                           bool yes)
{
    char **names = (char **)calloc(preview->n_groups + 1, sizeof *names);
    Preview *added = NULL;
    int rv = cli_confirm_at_terminal(cli, yes, "Add held partitions to topic", request->name);

    if (names != NULL) {
        name_awaited_groups(request, preview, names);
    }
    request->validate_only = false;
    if (rv == EXIT_OK) {
        rv = ask_to_add(cli, request, &added);
    }
    if (rv == EXIT_OK && cli->json) {
        json_print(result_json(request->name, true, added));
    } else if (rv == EXIT_OK) {
        printf("\nAltered topic %s. To follow the hold: cairn topic describe %s\n", request->name, request->name);
    }
    message_free(added);
    free((void *)names);
    return rv;
}

static int add(struct cli *cli, const char *topic, const struct keep_order_args *a)
{
    Cairn__Native__AddHeldPartitionsRequest request = CAIRN__NATIVE__ADD_HELD_PARTITIONS_REQUEST__INIT;
    int64_t wait_ms = HOLD_DEFAULT_WAIT_MS;
    Preview *preview = NULL;

    if (a->producer_wait != NULL &&
        cli_duration(cli->command, "producer-wait", a->producer_wait, UINT32_MAX, &wait_ms) != EXIT_OK) {
        return EXIT_USAGE;
    }
    request.name = admin_borrow(topic);
    request.partitions = a->partitions;
    request.producer_wait_ms = (uint32_t)wait_ms;
    request.groups = (char **)(uintptr_t)a->groups.items;
    request.n_groups = a->groups.count;
    request.excluded_groups = (char **)(uintptr_t)a->excluded_groups.items;
    request.n_excluded_groups = a->excluded_groups.count;
    request.is_default_wait = a->producer_wait == NULL;
    request.validate_only = true;
    int rv = ask_to_add(cli, &request, &preview);
    if (rv != EXIT_OK) {
        return rv;
    }
    if (!cli->json) {
        print_preview(cli, &request, preview);
    }
    warn_of_clients(preview);
    if (!a->dry_run) {
        rv = confirm_and_add(cli, &request, preview, a->yes);
    } else if (cli->json) {
        json_print(result_json(topic, false, preview));
    } else {
        printf("\nTopic %s could be altered.\n", topic);
    }
    message_free(preview);
    return rv;
}

static int release(struct cli *cli, const char *topic, const struct keep_order_args *a)
{
    Cairn__Native__ReleasePartitionsRequest request = CAIRN__NATIVE__RELEASE_PARTITIONS_REQUEST__INIT;
    Cairn__Native__ReleasePartitionsResponse *response = NULL;
    struct cairn_error error;
    int rv = cli_confirm_at_terminal(cli, a->yes || a->dry_run, "Give up the order of moved keys in topic", topic);

    if (rv != EXIT_OK) {
        return rv;
    }
    request.name = admin_borrow(topic);
    request.validate_only = a->dry_run;
    request.timeout_ms = cli_left_ms(cli);
    if (admin_ask(cli->client, &request, request.timeout_ms, "release partitions", (void *)&response, &error) != 0) {
        return cli_fail(&error);
    }
    if (cli->json) {
        json_print(result_json(topic, response->hold != NULL && !a->dry_run, response));
    } else if (response->hold == NULL) {
        printf("Topic %s has no held partitions.\n", topic);
    } else {
        printf(a->dry_run ? "The partitions of topic %s could be released. They are waiting for %s.\n"
                          : "Released the partitions of topic %s. They were waiting for %s.\n",
               topic, escaped(response->hold->waits_for));
    }
    message_free(response);
    return EXIT_OK;
}

int keep_order_run(struct cli *cli, const char *topic, const struct keep_order_args *a)
{
    return a->release ? release(cli, topic, a) : add(cli, topic, a);
}

void keep_order_describe(const struct cli *cli, const Cairn__Native__HoldStatus *hold)
{
    static const char *const titles[] = {"GROUP", "TO FINISH", "NO PROGRESS FOR"};
    char text[HUMAN_SIZE];
    char lag[HUMAN_SIZE];

    if (hold == NULL) {
        return;
    }
    printf("\nThe partitions from %u on are held, with %lld record%s. Waiting for %s.\n", hold->first_partition,
           (long long)hold->held_records, hold->held_records == 1 ? "" : "s", escaped(hold->waits_for));
    if (hold->deleted_records > 0) {
        printf("%lld held records have been deleted.\n", (long long)hold->deleted_records);
    }
    if (hold->loss_in_ms >= 0) {
        printf("Retention may delete held records in %s.\n", lag_duration(hold->loss_in_ms, text));
    }
    struct table *t = table_new(titles, "lrr");
    for (size_t i = 0; i < hold->n_groups; i++) {
        const Cairn__Native__HoldGroup *g = hold->groups[i];
        table_add(t, group_name(g->group), lag_text(g->lag, lag),
                  lag_duration(g->lag > 0 ? (int64_t)g->idle_ms : -1, text));
    }
    if (hold->n_groups > 0) {
        table_print(t, cli);
    }
    table_free(t);
}
