/* cairn topic delete */
#include <string.h>
#include <strings.h>

#include "client/cli/cli.h"
#include "client/cli/cluster/own_rights.h"
#include "client/cli/commands/commands.h"
#include "client/cli/output/json.h"
#include "client/src/admin/admin_config.h"
#include "client/src/admin/admin_result.h"
#include "proto/native/calls.h"
#include "proto/native/merge.h"

#define HINT_TIMEOUT_MS 10000

struct delete_args {
    bool purge;
    bool dry_run;
    bool is_enabled; /* a dry run has got past delete.topic.enable */
};

static const struct arg delete_table[] = {
    {"purge", 0, ARG_FLAG, offsetof(struct delete_args, purge), NULL, "free its space at once; it cannot be undeleted",
     ARG_DANGEROUS},
    {"dry-run", 0, ARG_FLAG, offsetof(struct delete_args, dry_run), NULL,
     "only check whether each topic could be deleted"},
    {0},
};

/* Only the cluster knows whether the topic is kept: its version or its configs may say no. Errors are ignored. */
static void hint_undelete(struct cli *cli, const char *name)
{
    Cairn__Native__DeletedTopicsRequest request = CAIRN__NATIVE__DELETED_TOPICS_REQUEST__INIT;
    Cairn__Native__DeletedTopicsResponse *answer;
    struct cairn_error ignored;
    char time[HUMAN_SIZE];
    int64_t purge_ms = 0;

    request.long_answer = true;
    request.timeout_ms = HINT_TIMEOUT_MS;
    cli_limit(0); /* the topic is deleted, so the command must not time out now */
    if (admin_deleted_topics(cli->client, &request, &answer, &ignored) != 0) {
        return;
    }
    for (size_t i = 0; i < answer->n_topics; i++) { /* oldest first */
        if (strcmp(answer->topics[i]->name, name) == 0) {
            purge_ms = answer->topics[i]->purge_ms;
        }
    }
    message_free(answer);
    if (purge_ms > 0) {
        (void)fflush(stdout);
        (void)fprintf(stderr, "To restore it until %s: cairn topic undelete %s\n", human_utc(purge_ms, time), name);
    }
}

static int check_state(struct cli *cli, const char *name, struct cairn_error *error)
{
    Cairn__Native__ActivityRequest request = CAIRN__NATIVE__ACTIVITY_REQUEST__INIT;
    const char *obstacle = "is not known to the nodes that answered";
    struct admin_part *parts;
    size_t count;

    request.name = (char *)(uintptr_t)name;
    int rv = admin_ask_nodes(cli->client, &request, cli->timeout_ms / 2 + 1, "check topic", &parts, &count, error);

    if (rv != 0) {
        return rv;
    }
    for (size_t i = 0; i < count; i++) {
        const Cairn__Native__ActivityResponse *answer = (void *)parts[i].answer;

        if (answer == NULL || answer->n_topics == 0) {
            continue;
        }
        if (answer->topics[0]->read_only && answer->topics[0]->mirror[0] == '\0') {
            obstacle = "is being restored: run \"cairn restore finish\" or \"cairn restore cancel\" first";
            break;
        }
        obstacle = answer->topics[0]->configs_hidden
                       ? "may have deletion.protection=true: to check that, you need describe-configs on it"
                       : NULL;
    }
    admin_parts_free(parts, count);
    if (obstacle == NULL) {
        return 0;
    }
    (void)snprintf(error->text, sizeof error->text, "topic \"%s\" %s", name, obstacle);
    error->code = CAIRN_ERR_REFUSED;
    return error->code;
}

/* The right to delete a topic is enough for a dry run, so a user who may not read the config only gets a note. */
static int check_enabled(struct cli *cli, struct cairn_error *error)
{
    static const char key[] = "delete.topic.enable";
    struct cairn_config_list *list = NULL;
    int rv = own_right_ask(cli, "describe-configs", "cluster", NULL, &(bool){false}, error);

    if (rv == CAIRN_ERR_FORBIDDEN) {
        (void)fprintf(stderr, "cairn: %s was not checked: that needs describe-configs on the cluster\n", key);
        return 0;
    }
    if (rv == 0) {
        rv = admin_get_configs(cli->client, key, cli->timeout_ms, &list, error);
    }
    for (size_t i = 0; rv == 0 && i < list->count; i++) {
        if (strcmp(list->configs[i].name, key) == 0 && strcmp(list->configs[i].value, "false") == 0) {
            rv = error->code = CAIRN_ERR_REFUSED;
            (void)snprintf(error->text, sizeof error->text,
                           "topic deletion is disabled: to allow it, run \"cairn config alter %s=true\"", key);
        }
    }
    cairn_config_list_free(list);
    return rv;
}

static int check_topic(struct cli *cli, const char *name, struct cairn_error *error)
{
    struct cairn_topic_info *info;
    int rv = cairn_admin_describe_topic(cli->client, name, cli->timeout_ms, &info, error);

    if (rv != 0) {
        return rv;
    }
    const Cairn__Native__TopicInfo *topic = ((Cairn__Native__DescribeTopicResponse *)admin_answer_of(info))->topic;

    for (size_t i = 0; i < topic->n_effective_configs; i++) {
        const Cairn__Native__EffectiveConfig *config = topic->effective_configs[i];

        if (strcmp(config->key, "deletion.protection") == 0 && strcasecmp(config->value, "true") == 0) {
            rv = error->code = CAIRN_ERR_REFUSED;
            (void)snprintf(error->text, sizeof error->text, "topic \"%s\" has deletion.protection=true", name);
        }
    }
    cairn_topic_info_free(info);
    if (rv == 0) {
        rv = own_right_check(cli, "delete", "topic", name, error);
    }
    return rv != 0 ? rv : check_state(cli, name, error);
}

/* Prints the error, or without --json the result. Appends the result to @results. */
static int delete_topic(struct cli *cli, struct delete_args *a, const char *name, json_t *results)
{
    json_t *result = json_object();
    struct cairn_error error;
    int code;

    cli_answered(cli); /* each topic gets the whole --timeout */
    if (a->dry_run) {
        code = check_topic(cli, name, &error);
        if (code == 0 && !a->is_enabled) {
            code = check_enabled(cli, &error);
            a->is_enabled = code == 0;
        }
    } else {
        code = admin_delete_topic(cli->client, name, a->purge, cli->timeout_ms, &error);
    }
    json_array_append_new(results, result);
    json_text_set(result, "topic", name);
    json_object_set_new(result, "deleted", json_boolean(code == 0 && !a->dry_run));
    if (code == CAIRN_ERR_UNKNOWN_OUTCOME) {
        json_object_set_new(result, "deleted", json_null());
    }
    if (code != 0) {
        json_object_set_new(result, "error", json_string(cairn_error_name(code)));
        json_text_set(result, "text", error.text);
        return cli_fail(&error);
    }
    if (!cli->json) {
        printf(a->dry_run ? "Topic %s could be deleted.\n" : "Deleted topic %s.\n", escaped(name));
        (void)fflush(stdout);
    }
    if (!cli->json && !a->purge && !a->dry_run) {
        hint_undelete(cli, name);
    }
    return EXIT_OK;
}

/* Goes on after a topic that is refused, but not if the cluster does not answer. */
static int delete_several(struct cli *cli, struct delete_args *a, char **names, int count, json_t *results)
{
    bool unreachable = false;
    int failed = 0;

    for (int i = 0; i < count; i++) {
        if (unreachable) {
            json_t *result = json_object();

            json_text_set(result, "topic", names[i]);
            json_object_update_new(result, json_pack("{s:b, s:s}", "deleted", false, "error", "SKIPPED"));
            json_array_append_new(results, result);
            (void)fprintf(stderr, "cairn: topic \"%s\" was skipped\n", escaped(names[i]));
            failed++;
            continue;
        }
        int rv = delete_topic(cli, a, names[i], results);

        unreachable = rv == EXIT_UNREACHABLE;
        failed += rv != EXIT_OK;
    }
    if (failed == 0) {
        return EXIT_OK;
    }
    (void)fprintf(stderr, "cairn: %d of %d topics %s deleted\n", count - failed, count,
                  a->dry_run ? "could be" : "were");
    return unreachable && failed == count ? EXIT_UNREACHABLE : EXIT_FAILED;
}

/* Returns the new count. */
static int remove_duplicates(char **names, int count)
{
    int kept = 0;

    for (int i = 0; i < count; i++) {
        int k = 0;

        while (k < kept && strcmp(names[k], names[i]) != 0) {
            k++;
        }
        if (k == kept) {
            names[kept++] = names[i];
        }
    }
    return kept;
}

static int confirm(struct cli *cli, char **names, int count)
{
    char action[64];

    if (count == 1) {
        return cli_confirm_if_wanted(cli, cli->yes, cli->command->confirm, names[0]);
    }
    (void)snprintf(action, sizeof action, "Delete %d topics, beginning with", count);
    return cli_confirm_if_wanted(cli, cli->yes, action, names[0]);
}

static int run_delete(struct cli *cli, const struct command *command, int argc, char **argv)
{
    struct delete_args a = {0};
    int first;
    int rv = cli_parse(cli, command, argc, argv, &a, &first);

    if (rv >= 0) {
        return rv;
    }
    if (first == argc) {
        return cli_usage(command, "which topic? NAME is missing");
    }
    char **names = argv + first;
    int count = remove_duplicates(names, argc - first);
    bool several = argc - first > 1;

    rv = cli_open(cli);
    if (rv == EXIT_OK && !a.dry_run) {
        rv = confirm(cli, names, count);
    }
    if (rv != EXIT_OK) {
        return rv;
    }
    json_t *results = json_array();

    rv = several ? delete_several(cli, &a, names, count, results) : delete_topic(cli, &a, names[0], results);
    if (cli->json && (several || rv == EXIT_OK)) {
        json_print(json_incref(several ? results : json_array_get(results, 0)));
    }
    json_decref(results);
    return rv;
}

const struct command command_topic_delete = {
    .name = "topic delete",
    .summary = "Delete topics and all their records",
    .operands = "NAME...",
    .examples = "  cairn topic delete orders\n  cairn topic delete orders-eu orders-us --dry-run\n",
    .notes = "\"cairn topic undelete\" brings a topic back within deleted.topic.retention.ms (one hour), unless a node "
             "needs its space earlier. A topic with deletion.protection=true cannot be deleted. With several names, "
             "the command tries each, --json prints a list of results, and it exits with 1 unless all were deleted.",
    .args = delete_table,
    .confirm = "Delete topic",
    .run = run_delete,
};
