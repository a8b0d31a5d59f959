/* cairn cluster check. The nodes make the findings (node/service/health/service_check.h). */
#include <string.h>

#include "client/cli/cluster/survey.h"
#include "client/cli/commands/commands.h"
#include "client/src/admin/admin_listeners.h"
#include "proto/api/problems.h"
#include "proto/native/merge.h"

#define SAME_KIND_SHOWN_MAX 3 /* in a large cluster */

struct check_args {
    bool errors_only;
    bool all;
    bool no_probes;
    const char *required_listener;
};

static const struct arg check_table[] = {
    {"errors-only", 0, ARG_FLAG, offsetof(struct check_args, errors_only), NULL,
     "exit with 0 if there are only warnings"},
    {"all", 'a', ARG_FLAG, offsetof(struct check_args, all), NULL,
     "list every finding; in a cluster of more than 16 nodes, only three of a kind are listed"},
    {"no-probes", 0, ARG_FLAG, offsetof(struct check_args, no_probes), NULL,
     "do not probe the nodes' advertised listeners from this machine"},
    {"require-listener", 0, ARG_TEXT, offsetof(struct check_args, required_listener), "NAME",
     "warn unless this machine reaches this listener, such as kafka, on every node"},
    {0},
};

static void print_finding(const struct cli *cli, const struct cairn_survey *s, size_t index)
{
    const Cairn__Native__SurveyResponse *answer = admin_answer_of(s);
    const struct cairn_finding *f = &s->findings[index];
    char word[128];
    size_t size = strlen(f->text);
    bool is_sentence = size > 0 && strchr(".?!", f->text[size - 1]) != NULL; /* it may end with a quoted error */
    uint32_t named = 1;

    printf("%s: %s%s\n",
           coloured(cli, f->severity > CAIRN_SEVERITY_NOTE ? COLOUR_BAD : COLOUR_DIM, severity_text(f->severity), word),
           escaped(f->text), is_sentence ? "" : ".");
    for (const char *c = f->partitions; *c != '\0'; c++) {
        named += *c == ' ';
    }
    if (f->partition_count > named && answer->findings[index]->internal_partitions > 0) {
        printf("  Which: %s and %u more (internal partitions: %u of these %u)\n", f->partitions,
               f->partition_count - named, answer->findings[index]->internal_partitions, f->partition_count);
    } else if (f->partition_count > named) {
        printf("  Which: %s and %u more\n", f->partitions, f->partition_count - named);
    } else if (f->partition_count > 0) {
        printf("  Which: %s\n", f->partitions);
    }
    printf("  To do: %s\n", escaped(f->fix));
    printf("  More:  /docs/findings/%s on the HTTP port of any node\n\n", f->code);
}

/* How many of @n findings are of the same kind as @f. */
static size_t count_like(const struct cairn_survey *s, const struct cairn_finding *f, const uint32_t *indexes, size_t n)
{
    size_t count = 0;

    for (size_t i = 0; i < n; i++) {
        count += s->findings[indexes[i]].severity == f->severity && strcmp(s->findings[indexes[i]].code, f->code) == 0;
    }
    return count;
}

/* Many nodes may have the same problem. With @fold, only the first findings of a kind are printed. */
static void print_findings(const struct cli *cli, const struct cairn_survey *s, const uint32_t *indexes, size_t n,
                           bool fold)
{
    for (size_t i = 0; i < n; i++) {
        const struct cairn_finding *f = &s->findings[indexes[i]];
        size_t before = fold ? count_like(s, f, indexes, i) : 0;

        if (before < SAME_KIND_SHOWN_MAX) {
            print_finding(cli, s, indexes[i]);
        } else if (before == SAME_KIND_SHOWN_MAX) {
            printf("... and %zu more of the kind %s. To list them: cairn cluster check --all\n\n",
                   count_like(s, f, indexes + i, n - i), escaped(f->code));
        }
    }
}

/* Scripts look for lines that begin with "error" or "warning", so consequences get a heading, and no indentation. */
static void print_problems(const struct cli *cli, const struct cairn_survey *s, bool fold)
{
    Cairn__Native__ProblemList *list = problems_find(admin_answer_of(s));
    size_t titled = 0; /* all problems up to the last one with consequences */

    for (size_t i = 0; list != NULL && i < list->n_problems; i++) {
        titled = list->problems[i]->n_consequences > 0 ? i + 1 : titled;
    }
    for (size_t i = 0; list == NULL && i < s->finding_count; i++) {
        print_finding(cli, s, i);
    }
    for (size_t i = 0; list != NULL && i < list->n_problems; i++) {
        const Cairn__Native__Problem *p = list->problems[i];

        if (i < titled) {
            printf("== %s ==\n\n", escaped(p->title));
        } else if (i == titled && titled > 0) {
            printf("== Other findings ==\n\n");
        }
        print_findings(cli, s, p->causes, p->n_causes, fold);
        if (p->n_consequences > 0) {
            printf("Likely consequences:\n\n");
            print_findings(cli, s, p->consequences, p->n_consequences, fold);
        }
    }
    message_free(list);
}

static int ask(struct cli *cli, const struct check_args *a, struct cairn_survey **s)
{
    struct cairn_error error;

    if (a->no_probes) {
        return survey_ask(cli, CAIRN_SURVEY_FINDINGS, s);
    }
    cli_limit(0); /* each node has a time limit of its own */
    if (admin_survey_with_probes(cli->client, a->required_listener, cli->timeout_ms, s, &error) != 0) {
        return cli_fail(&error);
    }
    return EXIT_OK;
}

static int run_check(struct cli *cli, const struct command *command, int argc, char **argv)
{
    struct check_args a = {0};
    struct cairn_survey *s;
    unsigned errors = 0;
    unsigned warnings = 0;
    int rv = cli_begin(cli, command, argc, argv, &a, NULL, NULL);

    if (rv < 0 && a.no_probes && a.required_listener != NULL) {
        return cli_usage(command, "--require-listener needs probes, so it cannot be used with --no-probes");
    }
    if (rv >= 0 || (rv = ask(cli, &a, &s)) != EXIT_OK) {
        return rv;
    }
    for (size_t i = 0; i < s->finding_count; i++) {
        errors += s->findings[i].severity == CAIRN_SEVERITY_ERROR;
        warnings += s->findings[i].severity == CAIRN_SEVERITY_WARNING;
    }
    if (!cli->json) {
        output_wrap(cli);
        print_problems(cli, s, !a.all && s->node_count > CLI_SMALL_CLUSTER_NODES);
    }
    if (cli->json) {
        json_print(document_check(admin_answer_of(s)));
    } else if (errors + warnings == 0) {
        printf("The cluster is healthy.\n");
    } else {
        printf("%u error%s, %u warning%s.\n", errors, errors == 1 ? "" : "s", warnings, warnings == 1 ? "" : "s");
    }
    cairn_survey_free(s);
    return errors > 0 || (warnings > 0 && !a.errors_only) ? EXIT_FAILED : EXIT_OK;
}

const struct command command_cluster_check = {
    .name = "cluster check",
    .summary = "Check the cluster's health, and list the worst cause first, with consequences and fixes",
    .examples = "  cairn cluster check\n  cairn cluster check --errors-only --json\n",
    .notes =
        "An error affects clients now. A warning needs attention soon. A note is informational. The command exits with "
        "1 if there is an error or a warning, and with 3 if no node answers. It asks every node, and needs no quorum. "
        "It also probes the advertised listeners: one that this machine reaches on only some nodes is a note.",
    .args = check_table,
    .run = run_check,
};
