/* cairn export, cairn apply */
#include "client/cli/apply/export.h"
#include "client/cli/apply/plan.h"
#include "client/cli/commands/commands.h"
#include "client/cli/output/json.h"

static int run_export(struct cli *cli, const struct command *command, int argc, char **argv)
{
    struct export e = {.live.cli = cli};
    int rv = cli_begin(cli, command, argc, argv, NULL, NULL, NULL);

    if (rv >= 0) {
        return rv;
    }
    rv = export_read(&e);
    cli_limit(0);
    for (size_t i = 0; rv == EXIT_OK && i < json_array_size(e.left_out); i++) {
        (void)fprintf(stderr, "cairn: %sleft out: %s\n",
                      e.incomplete ? "" : "warning: ", json_string_value(json_array_get(e.left_out, i)));
    }
    for (size_t i = 0; rv == EXIT_OK && i < json_array_size(e.conflicts); i++) {
        /* Not with cli_warn(), because the document must stay a valid declaration. */
        (void)fprintf(stderr, "cairn: warning: another cluster will refuse %s\n",
                      escaped(json_string_value(json_array_get(e.conflicts, i))));
    }
    if (rv == EXIT_OK && cli->json) {
        json_print(json_incref(e.document));
    } else if (rv == EXIT_OK && !export_write(&e)) {
        (void)fputs("cairn: out of memory\n", stderr);
        rv = EXIT_FAILED;
    }
    apply_release();
    return rv == EXIT_OK && e.incomplete ? EXIT_FAILED : rv;
}

const struct command command_export = {
    .name = "export",
    .summary = "Print the topics, configs, retry rules, users, ACLs, quotas and schemas as YAML",
    .examples = "  cairn export > cluster.yaml\n  cairn export | cairn apply - --check\n",
    .notes =
        "cairn apply reads the output, also that of --json. Passwords, mirrored topics and deleted schemas are left "
        "out, and named. The exit status is 1 if you may not read everything.",
    .run = run_export,
};

struct apply_args {
    const char *name;
    bool prune;
    bool adopt;
    bool authoritative;
    bool allow_data_loss;
    bool keep_order;
    bool give_up_order;
    bool dry_run;
    bool check;
};

static const struct arg apply_table[] = {
    {"name", 0, ARG_TEXT, offsetof(struct apply_args, name), "NAME",
     "the owner of what this run creates (default: default)"},
    {"prune", 0, ARG_FLAG, offsetof(struct apply_args, prune), NULL,
     "delete what an earlier apply with this --name created and the files no longer declare", ARG_DANGEROUS},
    {"adopt", 0, ARG_FLAG, offsetof(struct apply_args, adopt), NULL,
     "become the owner of declared things that exist already, so that --prune can delete them later", ARG_DANGEROUS},
    {"authoritative", 0, ARG_FLAG, offsetof(struct apply_args, authoritative), NULL,
     "remove the ACLs and quotas of declared users that the files do not list, as Strimzi does", ARG_DANGEROUS},
    {"allow-data-loss", 0, ARG_FLAG, offsetof(struct apply_args, allow_data_loss), NULL,
     "allow changes that delete records, discard deduplication ids or move keys to other partitions", ARG_DANGEROUS},
    {"keep-order", 0, ARG_FLAG, offsetof(struct apply_args, keep_order), NULL,
     "hold added partitions until the groups have finished the old ones, as cairn topic alter does"},
    {"give-up-order", 0, ARG_FLAG, offsetof(struct apply_args, give_up_order), NULL,
     "add partitions although the new records of a key can then overtake its older ones", ARG_DANGEROUS},
    {"dry-run", 0, ARG_FLAG, offsetof(struct apply_args, dry_run), NULL, "only validate, and print the plan"},
    {"check", 0, ARG_FLAG, offsetof(struct apply_args, check), NULL,
     "only validate and print the plan, and exit with 1 if it has changes"},
    {0},
};

/* Status 1 of --check means drift, so there a mistake has another. */
static int refuse(const struct apply_args *a)
{
    (void)fprintf(stderr, "cairn: %zu error%s%s; nothing was changed\n", problem_count(),
                  problem_count() == 1 ? "" : "s",
                  problem_count() > CLI_REPEATED_LINES_MAX ? ", of which the first are shown" : "");
    return a->check ? EXIT_USAGE : EXIT_FAILED;
}

static struct plan plan_after(const struct plan *done)
{
    return (struct plan){.live.cli = done->live.cli,
                         .declared = done->declared,
                         .name = done->name,
                         .prune = done->prune,
                         .adopt = done->adopt,
                         .authoritative = done->authoritative,
                         .done = done,
                         .quiet = true};
}

/* @result has found that another name has created some of the same things. */
static int settle_owners(const struct plan *result)
{
    struct plan p = plan_after(result->done);

    p.takes_back = owner_wins(result);
    warning(NULL, "a run with --name %s has created some of the same things at the same time. %s", result->rival,
            p.takes_back ? "This run was first, and takes them over"
                         : "It was first, and takes them over if it finishes; --adopt gives them to this name");
    int rv = p.takes_back ? plan_compute(&p) : EXIT_OK;
    if (!p.takes_back || rv != EXIT_OK || problem_count() > 0) {
        return rv;
    }
    if (p.n_losses > 0) { /* nobody has agreed to these */
        problem(NULL, "another client has changed the same things again");
        return rv;
    }
    return plan_run(&p, false);
}

/* Compares again, because another client may have changed the same things. */
static int confirm_result(const struct plan *done)
{
    struct plan p = plan_after(done);

    if (done->n_steps[PHASE_OWN_PASSWORD] > 0) {
        warning(NULL, "your own password has changed, so the result was not compared again: update your profile");
        return EXIT_OK;
    }
    int rv = plan_compute(&p);
    if (rv == EXIT_OK && json_array_size(p.changes) > 0) {
        const json_t *first = json_array_get(p.changes, 0);
        problem(NULL, "%s %s still differs; has another client changed it?", member_text(first, "kind"),
                member_text(first, "name"));
    } else if (rv == EXIT_OK && p.rival != NULL) {
        rv = settle_owners(&p);
    }
    return rv;
}

static int carry_out(struct plan *p)
{
    int rv = plan_run(p, false);

    if (rv == EXIT_OK && problem_count() == 0) {
        rv = confirm_result(p);
    }
    if (rv != EXIT_OK || problem_count() > 0) {
        (void)fputs("cairn: the plan may be applied only in part. Run the same command again to finish it\n", stderr);
        return rv != EXIT_OK ? rv : EXIT_FAILED;
    }
    if (!p->live.cli->json) {
        printf("Applied.%s\n",
               p->n_steps[PHASE_REPLICAS] > 0 ? " Replicas are moving: see cairn rebalance describe." : "");
    }
    return EXIT_OK;
}

/* What to do with a plan that has changes and no problems so far. */
static int decide(struct plan *p, const struct apply_args *a, bool *applied)
{
    if (a->check) {
        (void)fputs("cairn: the cluster differs from the files\n", stderr);
        return EXIT_FAILED;
    }
    if (p->n_losses > 0 && !a->allow_data_loss) {
        (void)fprintf(stderr,
                      "cairn: %sthe changes marked with \"!\" lose data or move keys, and need --allow-data-loss%s\n",
                      a->dry_run ? "warning: " : "", a->dry_run ? "" : "; nothing was changed");
        return a->dry_run ? EXIT_OK : EXIT_FAILED;
    }
    if (a->dry_run) {
        return EXIT_OK;
    }
    int rv = cli_confirm_if_wanted(p->live.cli, p->live.cli->yes || (p->n_losses == p->n_harmless && !a->prune),
                                   "Apply the plan of", p->name);
    rv = rv == EXIT_OK ? carry_out(p) : rv;
    *applied = rv == EXIT_OK;
    return rv;
}

/* Lets the nodes judge the changes. */
static int validate(struct plan *p)
{
    int rv = plan_run(p, true);

    if (p->is_denied) {
        warning(NULL, "the nodes have not validated all changes, because you may not make them");
    }
    return rv;
}

static int apply(struct cli *cli, const struct apply_args *a, const struct declaration *declared)
{
    struct plan p = {.live.cli = cli,
                     .declared = declared,
                     .name = admin_borrow(a->name),
                     .prune = a->prune,
                     .allows_loss = a->allow_data_loss,
                     .keeps_order = a->keep_order,
                     .gives_up_order = a->give_up_order,
                     .adopt = a->adopt,
                     .authoritative = a->authoritative,
                     .only_checks = a->check};
    bool applied = false;
    int rv = plan_compute(&p);
    bool differs = json_array_size(p.changes) > 0;
    size_t n_own_problems = problem_count();

    if (rv == EXIT_OK && differs) {
        rv = validate(&p);
    }
    if (rv != EXIT_OK) {
        return rv;
    }
    if (!cli->json && (a->check || problem_count() == 0)) {
        plan_show(&p);
    }
    if (problem_count() > 0) {
        rv = refuse(a);
        return a->check && differs && problem_count() == n_own_problems ? EXIT_FAILED : rv;
    }
    rv = differs ? decide(&p, a, &applied) : EXIT_OK;
    if (cli->json) {
        json_print(json_pack("{s:s, s:O, s:b, s:O*}", "name", a->name, "changes", p.changes, "applied", applied,
                             "undeclared", json_array_size(p.undeclared) > 0 ? p.undeclared : NULL));
    } else if (!differs) {
        printf("No changes.\n");
    }
    return rv;
}

static int run_apply(struct cli *cli, const struct command *command, int argc, char **argv)
{
    static const char name_characters[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-";
    struct apply_args a = {.name = "default"};
    int first;
    int rv = cli_parse(cli, command, argc, argv, &a, &first);

    if (rv >= 0) {
        return rv;
    }
    if (first == argc) {
        return cli_usage(command, "FILE is missing: name a file, a folder, or - for standard input");
    }
    if (a.name[0] == '\0' || strlen(a.name) > ACCESS_MANAGER_MAX || a.name[strspn(a.name, name_characters)] != '\0') {
        return cli_usage(command, "--name has 1 to %d letters, digits, '.', '_' or '-'", ACCESS_MANAGER_MAX);
    }
    if (a.keep_order && a.give_up_order) {
        return cli_usage(command, "--give-up-order is the opposite of --keep-order");
    }
    struct declaration declared = {.is_complete = a.prune};
    declaration_read(&declared, argv + first, (size_t)(argc - first), a.check ? EXIT_USAGE : EXIT_FAILED);
    rv = problem_count() > 0 ? refuse(&a) : cli_open(cli);
    rv = rv == EXIT_OK ? apply(cli, &a, &declared) : rv;
    apply_release();
    return rv;
}

const struct command command_apply = {
    .name = "apply",
    .summary = "Make the cluster match YAML files, in the format of cairn export or of Strimzi",
    .operands = "FILE...",
    .examples = "  cairn apply cluster.yaml\n  cairn apply kafka/ --name payments --prune --dry-run\n"
                "  kubectl get kafkatopics -o yaml | cairn apply -\n",
    .notes = "FILE may be - for standard input, or a folder, whose .yaml and .yml files are read, also in subfolders. "
             "Everything is validated before anything changes, and an interrupted run is finished by the next one. "
             "With --check, the exit status is 1 for drift and 2 for an invalid file.",
    .confirm = "Apply the plan of",
    .args = apply_table,
    .run = run_apply,
};
