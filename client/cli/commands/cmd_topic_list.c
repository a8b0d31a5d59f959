/* cairn topic list */
#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>

#include "client/cli/cli.h"
#include "client/cli/cluster/own_rights.h"
#include "client/cli/cluster/totals.h"
#include "client/cli/commands/commands.h"
#include "client/cli/output/json.h"
#include "client/cli/records/name_pattern.h"
#include "proto/native/native.pb-c.h"

#define SIZE_TEXT_BYTES (3 * HUMAN_SIZE)

struct pattern {
    const char *text; /* NULL: all topics */
    bool is_regex;
    bool deleted;
    struct name_pattern regex;
};

static const struct arg list_table[] = {
    {"regex", 'r', ARG_FLAG, offsetof(struct pattern, is_regex), NULL,
     "PATTERN is a regular expression (RE2) for the whole name"},
    {"deleted", 0, ARG_FLAG, offsetof(struct pattern, deleted), NULL,
     "list the deleted topics that can still be undeleted, oldest first"},
    {0},
};

static bool matches(const void *pattern, const char *name)
{
    const struct pattern *p = pattern;

    if (p->is_regex) {
        return name_pattern_matches(&p->regex, name);
    }
    return p->text == NULL || fnmatch(p->text, name, 0) == 0;
}

static int by_name(const void *a, const void *b)
{
    return strcmp((*(Cairn__Native__TopicSummary *const *)a)->name, (*(Cairn__Native__TopicSummary *const *)b)->name);
}

static const char *size_text(const json_t *total, char out[SIZE_TEXT_BYTES])
{
    double bytes = json_number_value(json_object_get(total, "bytes"));
    double remote_bytes = json_number_value(json_object_get(total, "remote_bytes"));
    char local[HUMAN_SIZE];
    char remote[HUMAN_SIZE];

    if (remote_bytes <= 0) {
        return total != NULL ? human_bytes(bytes, out) : "-";
    }
    snprintf(out, SIZE_TEXT_BYTES, "%s local, %s remote", human_bytes(bytes, local), human_bytes(remote_bytes, remote));
    return out;
}

static void print_table(struct cli *cli, const Cairn__Native__ListTopicsResponse *m)
{
    static const char *const titles[] = {"TOPIC", "PARTITIONS", "REPLICATION", "SIZE"};
    struct table *t = table_new(titles, "lrrr");
    json_t *totals = totals_of_topics(cli);

    for (size_t i = 0; i < m->n_topics; i++) {
        char cells[2][16];
        char size[SIZE_TEXT_BYTES];

        snprintf(cells[0], sizeof cells[0], "%u", m->topics[i]->partitions);
        snprintf(cells[1], sizeof cells[1], "%u", m->topics[i]->replication);
        table_add(t, m->topics[i]->name, cells[0], cells[1],
                  size_text(json_object_get(totals, m->topics[i]->name), size));
    }
    table_print(t, cli);
    table_free(t);
    json_decref(totals);
}

static void print_json(struct cli *cli, const Cairn__Native__ListTopicsResponse *m)
{
    json_t *topics = message_json(&m->base);
    json_t *totals = totals_of_topics(cli);
    json_t *unknown = json_pack("{s:n, s:n}", "bytes", "remote_bytes");

    for (size_t i = 0; i < m->n_topics; i++) {
        json_t *total = json_object_get(totals, m->topics[i]->name);
        json_object_update(json_array_get(topics, i), total != NULL ? total : unknown);
    }
    json_print(topics);
    json_decref(unknown);
    json_decref(totals);
}

static int list(struct cli *cli, const struct pattern *p)
{
    Cairn__Native__ListTopicsResponse shown;
    struct cairn_topic_list *all;
    struct cairn_error error;

    cli_answered(cli); /* starts the time limit */
    if (p->deleted) {
        return topic_list_deleted(cli, matches, p);
    }
    if (cairn_admin_list_topics(cli->client, cli_left_ms(cli), &all, &error) != 0) {
        return cli_fail(&error);
    }
    /* The matches move to the front. The others stay in the answer, which frees them. */
    shown = *(const Cairn__Native__ListTopicsResponse *)admin_answer_of(all);
    shown.n_topics = 0;
    for (size_t i = 0; i < all->count; i++) {
        Cairn__Native__TopicSummary *topic = shown.topics[i];
        if (matches(p, topic->name)) {
            shown.topics[i] = shown.topics[shown.n_topics];
            shown.topics[shown.n_topics++] = topic;
        }
    }
    if (shown.n_topics > 0) {
        qsort((void *)shown.topics, shown.n_topics, sizeof(Cairn__Native__TopicSummary *), by_name);
    }
    if (cli->json) {
        print_json(cli, &shown);
    } else if (shown.n_topics > 0) {
        print_table(cli, &shown);
    } else if (p->text != NULL) {
        fprintf(stderr, "cairn: no topic matches \"%s\"; a pattern must match the whole name, as %s does\n",
                escaped(p->text), p->is_regex ? "'orders.*'" : "'orders*'");
    } else {
        printf("No topics yet. Create one: cairn topic create NAME\n");
    }
    cairn_topic_list_free(all);
    return EXIT_OK;
}

static int run_list(struct cli *cli, const struct command *command, int argc, char **argv)
{
    struct pattern p = {0};
    int first;
    int rv = cli_parse(cli, command, argc, argv, &p, &first);

    if (rv >= 0) {
        return rv;
    }
    if (argc - first > 1) {
        return cli_usage(command, "one pattern at a time; put it in quotes, so that the shell does not expand it");
    }
    p.text = first < argc ? argv[first] : NULL;
    if (p.is_regex && (p.text == NULL || !name_pattern_open(&p.regex, p.text))) {
        return cli_usage(command,
                         "--regex needs a valid regular expression in the syntax of RE2, which has no lookahead");
    }
    rv = cli_open(cli);
    if (rv == EXIT_OK) {
        rv = list(cli, &p);
    }
    if (rv == EXIT_OK) {
        own_rights_warn_of_list(cli, "describe", "topic");
    }
    if (p.is_regex) {
        name_pattern_close(&p.regex);
    }
    return rv;
}

const struct command command_topic_list = {
    .name = "topic list",
    .summary = "List the topics with their size, sorted by name",
    .operands = "[PATTERN]",
    .examples =
        "  cairn topic list\n  cairn topic list 'orders*'\n  cairn topic list --regex 'orders-(eu|us)' --json\n",
    .notes = "In PATTERN, * stands for any characters and ? for one. SIZE counts one replica of each partition. It is "
             "a dash if the leader of a partition does not answer.",
    .args = list_table,
    .run = run_list,
};
