/* cairn mirror reverse: makes the old primary follow the cluster that was promoted. */
#include <string.h>

#include "client/cli/commands/commands.h"
#include "client/cli/mirror/reversal.h"
#include "client/cli/output/json.h"

static const struct arg reverse_table[] = {REVERSE_ARGS("the cluster that was promoted, as for --bootstrap"), {0}};

/* Leaves r->old NULL, without an error, if an earlier attempt has finished. */
static int find_old_mirror(struct reversal *r)
{
    size_t found = 0;
    char id[37];
    int rv = mirrors_cluster_id(r->cli, id);

    if (rv == EXIT_OK) {
        rv = reversal_open_source(r);
    }
    if (rv == EXIT_OK) {
        rv = reversal_describe(r);
    }
    if (rv != EXIT_OK) {
        return rv;
    }
    for (size_t i = 0; i < r->there->n_mirrors; i++) {
        MirrorStatus *m = r->there->mirrors[i];
        if (strcmp(m->source_cluster, id) == 0) {
            found++;
            r->old = r->old == NULL && mirror_copy_state_of(m->totals->state) == MIRROR_COPY_PROMOTED ? m : r->old;
        }
    }
    if (found == 0 && reversal_has_topics_in(r, PROMOTION_NONE) && !reversal_has_topics_in(r, PROMOTION_REVERSING)) {
        return reversal_check_source(r, reversal_mirror(r)->source_cluster);
    }
    if (r->old == NULL) {
        return mirrors_fail(
            "%s has no %s", escaped(r->source.bootstrap),
            found == 0 ? "mirror of this cluster: run the command on the old primary, and name the promoted "
                         "cluster with --source"
                       : "mirror of this cluster whose partitions are all promoted and have leaders. If a node "
                         "has just failed there, try again in a few seconds");
    }
    return EXIT_OK;
}

/* Takes over @left_out. */
static void print_result(const struct reversal *r, json_t *left_out)
{
    json_t *diverged = json_array();
    json_t *lacking = json_array();

    for (const struct reversed_topic *t = r->topics; t < r->topics + r->n_topics; t++) {
        for (size_t i = 0; i < t->n_replaced; i++) {
            bool has_diverged = reversal_has_diverged(r, t, t->replaced[i]);

            json_array_append_new(
                has_diverged ? diverged : lacking,
                json_pack("{s:s, s:I}", "topic", t->copy->name, "partition", (json_int_t)t->replaced[i]));
            if (has_diverged && !r->cli->json) {
                printf("%s/%u has diverged, and is copied again.\n", t->copy->name, t->replaced[i]);
            }
        }
    }
    if (r->cli->json) {
        json_print(json_pack("{s:s, s:b, s:I, s:o, s:I, s:s?, s:s?, s:o, s:b, s:o}", "mirror", r->name, "reversed",
                             true, "kept_partitions", (json_int_t)r->n_kept, "diverged", diverged, "saved_records",
                             (json_int_t)r->n_saved, "saved_in", r->n_diverged > 0 ? r->path : NULL, "history_saved_in",
                             r->n_history > 0 ? r->history_path : NULL, "left_out", left_out, "incomplete",
                             r->incomplete, "lacked_records", lacking));
        return;
    }
    json_decref(diverged);
    json_decref(lacking);
    json_decref(left_out);
    if (r->old == NULL) {
        printf("Mirror %s already follows the promoted cluster.\n", r->name);
        return;
    }
    printf("Reversed %zu topic%s: this cluster keeps %zu of %zu partitions, and follows with mirror %s.\n", r->n_topics,
           r->n_topics == 1 ? "" : "s", r->n_kept, r->n_kept + r->n_diverged + r->n_lacking, r->name);
}

static int finish(struct reversal *r)
{
    int rv = reversal_finish(r);

    if (rv != EXIT_OK) {
        fprintf(stderr, "cairn: the reversal is not finished: run the command again\n");
    }
    if (rv != EXIT_OK && !r->copies && r->here != NULL && !reversal_has_topics_in(r, PROMOTION_NONE)) {
        fprintf(stderr, "cairn: \"cairn mirror delete %s\" gives it up, and lets producers write here again\n",
                r->name);
    } else if (rv != EXIT_OK) {
        fprintf(stderr, "cairn: if the promoted cluster is lost, run \"cairn mirror promote %s --force\"\n", r->name);
    }
    return rv;
}

static int reverse(struct reversal *r)
{
    json_t *left_out = json_array();
    int rv = find_old_mirror(r);

    if (rv == EXIT_OK && r->old != NULL) {
        rv = prerequisites_check_rights(r, NULL);
        rv = rv == EXIT_OK ? reversal_prepare(r, left_out) : rv;
        rv = rv == EXIT_OK ? finish(r) : rv;
    }
    if (rv != EXIT_OK) {
        json_decref(left_out);
        return rv;
    }
    print_result(r, left_out);
    if (r->incomplete) {
        (void)fflush(stdout);
        (void)fprintf(
            stderr,
            "cairn: the reversal is finished, but some diverged records were deleted before it could save them\n");
        return EXIT_FAILED;
    }
    return EXIT_OK;
}

static int run_reverse(struct cli *cli, const struct command *command, int argc, char **argv)
{
    struct reversal r = {.cli = cli};
    int rv = cli_begin(cli, command, argc, argv, &r.args, "mirror", &r.name);

    if (rv >= 0) {
        return rv;
    }
    if (r.args.source == NULL && r.args.source_profile == NULL) {
        return cli_usage(command, "which cluster was promoted? Give --source HOST:PORT or --source-profile");
    }
    rv = reverse(&r);
    reversal_close(&r);
    return rv;
}

const struct command command_mirror_reverse = {
    .name = "mirror reverse",
    .summary = "Make the old primary follow the promoted cluster, without copying what it has",
    .operands = "NAME",
    .examples = "  cairn mirror reverse west --source west1:7400 --from west1:9092\n"
                "  cairn mirror reverse west --source-profile west --source-config west.properties --save lost.jsonl\n",
    .notes = "Run it on the old primary. It creates the mirror NAME there unless it exists, and deletes the promoted "
             "mirror in the other cluster. A partition with records that were never copied has diverged: these records "
             "are saved for \"cairn mirror replay\", and then the partition is copied again. An interrupted command "
             "can be run again, and continues its file. If retention has already deleted some of these records, the "
             "command finishes the reversal and exits with 1.",
    .confirm = "Make this cluster's topics read-only copies, with mirror",
    .confirm_always = true,
    .args = reverse_table,
    .run = run_reverse,
};
