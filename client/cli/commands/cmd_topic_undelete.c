/* cairn topic undelete|purge, and topic list --deleted */
#include <string.h>

#include "client/cli/cli.h"
#include "client/cli/commands/commands.h"
#include "client/cli/output/json.h"
#include "client/cli/topics/undelete_warning.h"
#include "client/src/admin/admin_answer.h"
#include "proto/native/calls.h"
#include "proto/native/merge.h"
#include "proto/native/native.pb-c.h"

struct choice {
    const char *id;
    const char *new_name;
    bool replace;
};

static const struct arg undelete_table[] = {
    {"as", 0, ARG_TEXT, offsetof(struct choice, new_name), "NAME", "give it this name, if its own is in use again"},
    {"replace", 0, ARG_FLAG, offsetof(struct choice, replace), NULL, "delete the topic that has the name now",
     ARG_DANGEROUS},
    {"id", 0, ARG_TEXT, offsetof(struct choice, id), "ID", "which one, if several deleted topics have the name"},
    {0},
};

static const struct arg purge_table[] = {
    {"id", 0, ARG_TEXT, offsetof(struct choice, id), "ID", "which one, if several deleted topics have the name"},
    {0},
};

#define ID_TEXT_SIZE 37

static int run_change(struct cli *cli, const struct command *command, int argc, char **argv)
{
    Cairn__Native__DeletedTopicsRequest request = CAIRN__NATIVE__DELETED_TOPICS_REQUEST__INIT;
    Cairn__Native__DeletedTopicsResponse *answer;
    struct cairn_error error;
    struct choice a = {0};
    const char *name = NULL;
    bool purge = command == &command_topic_purge;
    int rv = cli_begin(cli, command, argc, argv, &a, "topic", &name);

    if (rv >= 0) {
        return rv;
    }
    if ((a.id != NULL && a.id[0] == '\0') || (a.new_name != NULL && a.new_name[0] == '\0')) {
        return cli_usage(command, "--%s is empty", a.id != NULL && a.id[0] == '\0' ? "id" : "as");
    }
    request.action = purge ? DELETED_TOPICS_PURGE : DELETED_TOPICS_UNDELETE;
    request.name = (char *)(uintptr_t)name;
    request.id = (char *)(uintptr_t)(a.id != NULL ? a.id : "");
    request.new_name = (char *)(uintptr_t)(a.new_name != NULL ? a.new_name : "");
    int64_t deleted_ms = purge ? 0 : undelete_deletion_ms(cli, name, request.id);
    request.timeout_ms = cli_left_ms(cli);
    request.replace = a.replace;
    if (admin_deleted_topics(cli->client, &request, &answer, &error) != 0) {
        return cli_fail(&error);
    }
    name = a.new_name != NULL ? a.new_name : name;
    if (answer->deleted_other) {
        (void)fprintf(stderr,
                      "Deleted the topic that had the name \"%s\". To keep its records, undelete it with --as before "
                      "it is purged: see \"cairn topic list --deleted\".\n",
                      name);
    }
    rv = cli_done(cli, "topic", name, purge ? "purged" : "undeleted");
    if (strcmp(name, request.name) != 0) {
        undelete_warn_renamed(request.name, name);
        undelete_warn_of_rules(cli, request.name, name);
    }
    if (!purge && answer->replaced) {
        undelete_warn_of_retries(cli, name);
        undelete_warn(cli, name);
    }
    if (!purge && (answer->replaced || strcmp(name, request.name) != 0)) {
        undelete_warn_of_schedules(cli, name, answer->replaced);
    }
    if (!purge) {
        undelete_warn_of_erasures(cli, name, deleted_ms);
    }
    message_free(answer);
    return rv;
}

static void print_deleted(const struct cli *cli, const Cairn__Native__DeletedTopicsResponse *m)
{
    static const char *const titles[] = {"TOPIC", "PARTITIONS", "DELETED", "KEPT-UNTIL", "ID"};
    struct table *t = table_new(titles, "lrlll");

    for (size_t i = 0; i < m->n_topics; i++) {
        const Cairn__Native__DeletedTopic *topic = m->topics[i];
        char cells[3][32];
        char id[ID_TEXT_SIZE] = "-";

        snprintf(cells[0], sizeof cells[0], "%u", topic->partitions);
        if (topic->topic_id.len == CAIRN_ID_SIZE) {
            id_text(topic->topic_id.data, id);
        }
        table_add(t, topic->name, cells[0], human_utc(topic->deleted_ms, cells[1]),
                  human_utc(topic->purge_ms, cells[2]), id);
    }
    table_print(t, cli);
    table_free(t);
}

int topic_list_deleted(struct cli *cli, bool (*matches)(const void *pattern, const char *name), const void *pattern)
{
    Cairn__Native__DeletedTopicsRequest request = CAIRN__NATIVE__DELETED_TOPICS_REQUEST__INIT;
    Cairn__Native__DeletedTopicsResponse *answer;
    Cairn__Native__DeletedTopicsResponse shown;
    struct cairn_error error;

    request.long_answer = true;
    request.timeout_ms = cli_left_ms(cli);
    if (admin_deleted_topics(cli->client, &request, &answer, &error) != 0) {
        return cli_fail(&error);
    }
    /* The matches move to the front. The others stay in the answer, which frees them. */
    shown = *answer;
    shown.n_topics = 0;
    for (size_t i = 0; i < answer->n_topics; i++) {
        Cairn__Native__DeletedTopic *topic = shown.topics[i];

        if (matches(pattern, topic->name)) {
            shown.topics[i] = shown.topics[shown.n_topics];
            shown.topics[shown.n_topics++] = topic;
        }
    }
    if (cli->json) {
        json_print(message_json(&shown.base));
    } else if (shown.n_topics > 0) {
        print_deleted(cli, &shown);
    } else {
        printf(answer->n_topics > 0 ? "No deleted topic matches.\n" : "No deleted topic can be restored.\n");
    }
    message_free(answer);
    return EXIT_OK;
}

const struct command command_topic_undelete = {
    .name = "topic undelete",
    .summary = "Restore a deleted topic with its records, configs and groups' offsets",
    .operands = "NAME",
    .examples = "  cairn topic undelete refunds\n  cairn topic undelete refunds --as refunds-old\n",
    .notes =
        "\"cairn topic list --deleted\" shows which topics can be restored, and until when. If another topic "
        "has had the name since, members of consumer groups return to their committed offsets by themselves; stop "
        "consumers that assign partitions themselves first. Before you replace a GROUP.retry, stop all consumers of "
        "that group, or they can process retries twice.",
    .args = undelete_table,
    .run = run_change,
};

const struct command command_topic_purge = {
    .name = "topic purge",
    .summary = "Free the space of a deleted topic, so that it cannot be undeleted",
    .operands = "NAME",
    .examples = "  cairn topic purge refunds\n",
    .notes = "A topic that has this name now is not affected.",
    .args = purge_table,
    .confirm = "Purge the deleted topic",
    .confirm_always = true,
    .run = run_change,
};
