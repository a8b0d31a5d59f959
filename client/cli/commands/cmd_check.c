/* cairn cluster check. The nodes make the findings (node/service/health/service_check.h). */
#include <string.h>

#include "client/cli/cluster/survey.h"
#include "client/cli/commands/commands.h"

#define SAME_KIND_SHOWN_MAX 3 /* in a large cluster */

struct check_args {
    bool errors_only;
    bool all;
};

static const struct arg check_table[] = {
    {"errors-only", 0, ARG_FLAG, offsetof(struct check_args, errors_only), NULL,
     "exit with 0 if there are only warnings"},
    {"all", 'a', ARG_FLAG, offsetof(struct check_args, all), NULL,
     "list every finding; in a cluster of more than 16 nodes, only three of a kind are listed"},
    {0},
};

static void print_finding(const struct cli *cli, const struct cairn_finding *f)
{
    char word[128];
    uint32_t named = 1;

    printf("%s: %s.\n",
           coloured(cli, f->severity > CAIRN_SEVERITY_NOTE ? COLOUR_BAD : COLOUR_DIM, severity_text(f->severity), word),
           escaped(f->text));
    for (const char *c = f->partitions; *c != '\0'; c++) {
        named += *c == ' ';
    }
    if (f->partition_count > named) {
        printf("  Which: %s and %u more\n", f->partitions, f->partition_count - named);
    } else if (f->partition_count > 0) {
        printf("  Which: %s\n", f->partitions);
    }
    printf("  To do: %s\n", escaped(f->fix));
    printf("  More:  /docs/findings/%s on the HTTP port of any node\n\n", f->code);
}

/* How many of the findings in [begin, end) are of the same kind as @f. */
static size_t count_like(const struct cairn_survey *s, const struct cairn_finding *f, size_t begin, size_t end)
{
    size_t n = 0;

    for (size_t i = begin; i < end; i++) {
        n += s->findings[i].severity == f->severity && strcmp(s->findings[i].code, f->code) == 0;
    }
    return n;
}

/* Many nodes may have the same problem. Only the first findings of a kind are printed, and the others counted. */
static void print_folded(const struct cli *cli, const struct cairn_survey *s, size_t i)
{
    const struct cairn_finding *f = &s->findings[i];
    size_t before = count_like(s, f, 0, i);

    if (before < SAME_KIND_SHOWN_MAX) {
        print_finding(cli, f);
    } else if (before == SAME_KIND_SHOWN_MAX) {
        printf("... and %zu more of the kind %s. To list them: cairn cluster check --all\n\n",
               count_like(s, f, i, s->finding_count), escaped(f->code));
    }
}

static int run_check(struct cli *cli, const struct command *command, int argc, char **argv)
{
    struct check_args a = {0};
    struct cairn_survey *s;
    unsigned errors = 0;
    unsigned warnings = 0;
    int rv = cli_begin(cli, command, argc, argv, &a, NULL, NULL);

    if (rv >= 0 || (rv = survey_ask(cli, CAIRN_SURVEY_FINDINGS, &s)) != EXIT_OK) {
        return rv;
    }
    for (size_t i = 0; i < s->finding_count; i++) {
        errors += s->findings[i].severity == CAIRN_SEVERITY_ERROR;
        warnings += s->findings[i].severity == CAIRN_SEVERITY_WARNING;
        if (!cli->json && (a.all || s->node_count <= CLI_SMALL_CLUSTER_NODES)) {
            print_finding(cli, &s->findings[i]);
        } else if (!cli->json) {
            print_folded(cli, s, i);
        }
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
    .summary = "Check the cluster's health, and list problems by severity with their fixes",
    .examples = "  cairn cluster check\n  cairn cluster check --errors-only --json\n",
    .notes =
        "An error affects clients now. A warning needs attention soon. A note is informational. The command exits with "
        "1 if there is an error or a warning, and with 3 if no node answers. It asks every node, and needs no quorum.",
    .args = check_table,
    .run = run_check,
};
