#include "client/cli/cluster/planning.h"

#include <stdlib.h>
#include <string.h>

#include "client/cli/cluster/moves.h"
#include "client/cli/cluster/plan_document.h"

static int find_partition(const void *key, const void *item)
{
    const Cairn__Native__SurveyPartition *p = *(Cairn__Native__SurveyPartition *const *)item;

    return moves_by_name(key, &(struct cairn_move){.topic = p->topic, .partition = p->partition});
}

json_t *planning_describe(const struct cairn_survey *s, const struct cairn_move *moves, size_t n,
                          struct plan_params request)
{
    const Cairn__Native__SurveyResponse *whole = admin_answer_of(s);
    struct plan_option *options = calloc(whole->n_partitions + 1, sizeof *options);

    if (options == NULL) {
        return NULL;
    }
    request.options = options;
    request.only_reviews = n == 0 || moves[0].node_count > 0;
    for (const struct cairn_move *m = moves; m < moves + n && whole->n_partitions > 0; m++) {
        Cairn__Native__SurveyPartition **p = (Cairn__Native__SurveyPartition **)bsearch(
            m, (const void *)whole->partitions, whole->n_partitions, sizeof *p, find_partition);
        if (p != NULL &&
            (m->only_if.id == 0 || (m->only_if.id == (*p)->group && m->only_if.revision == (*p)->revision))) {
            options[p - whole->partitions] =
                (struct plan_option){.replication = m->replicas, .nodes = m->nodes, .n_nodes = m->node_count};
        }
    }
    json_t *plan = document_plan(whole, &request);
    free(options);
    return plan;
}

int planning_check_fit(const json_t *plan, bool force)
{
    const json_t *obstacles = json_object_get(plan, "obstacles");

    if (plan == NULL) {
        (void)fprintf(stderr, "cairn: out of memory\n");
        return EXIT_FAILED;
    }
    if (json_array_size(obstacles) == 0) {
        return EXIT_OK;
    }
    (void)fflush(stdout);
    if (force) {
        for (size_t i = 0; i < json_array_size(obstacles); i++) {
            cli_warnf("the plan does not fit: %s", json_string_value(json_array_get(obstacles, i)));
        }
        return EXIT_OK;
    }
    (void)fprintf(stderr, "cairn: the plan does not fit, so no replica was moved:\n");
    for (size_t i = 0; i < json_array_size(obstacles); i++) {
        (void)fprintf(stderr, "  %s\n", json_string_value(json_array_get(obstacles, i)));
    }
    (void)fprintf(stderr, "  With --force, it starts anyway. Copies then wait for room, or share a rack.\n");
    return EXIT_FAILED;
}

int planning_check(const json_t *plan, bool force)
{
    const json_t *unmet = json_object_get(plan, "unmet");
    int rv = planning_check_fit(plan, force);

    for (size_t i = 0; rv == EXIT_OK && i < json_array_size(unmet); i++) {
        cli_warn(json_string_value(json_object_get(json_array_get(unmet, i), "text")));
    }
    return rv;
}

/* False: @s lacks a figure that the check of @move needs, and @why says which. */
static bool has_sizes(const struct cairn_survey *s, const struct cairn_move *move, char why[ERRMSG_SIZE])
{
    const struct cairn_nodes targets = {move->nodes, move->node_count};
    const struct cairn_survey_partition *p = s->partitions;

    while (p < s->partitions + s->partition_count &&
           (p->partition != move->partition || strcmp(p->topic, move->topic) != 0)) {
        p++;
    }
    if (p == s->partitions + s->partition_count || !p->measured) {
        (void)snprintf(why, ERRMSG_SIZE, "no leader has reported the size of the partition");
        return false;
    }
    for (const struct cairn_survey_node *n = s->nodes; n < s->nodes + s->node_count; n++) {
        if (!n->answered && nodes_have(targets, n->info.node) && !nodes_have(p->replicas, n->info.node)) {
            (void)snprintf(why, ERRMSG_SIZE, "node %u did not answer", n->info.node);
            return false;
        }
    }
    return true;
}

void planning_warn_of_room(struct cli *cli, const struct cairn_move *move)
{
    struct cairn_survey *s;
    struct cairn_error error;
    char why[ERRMSG_SIZE];
    const char *unchecked = error.text;

    if (cairn_admin_survey(cli->client, CAIRN_SURVEY_PARTITIONS, cli_left_ms(cli) / 2 + 1, &s, &error) == 0) {
        json_t *plan = planning_describe(s, move, 1, (struct plan_params){0});

        warnings_print(json_object_get(plan, "warnings"));
        (void)planning_check_fit(plan, true);
        unchecked = has_sizes(s, move, why) ? NULL : why;
        json_decref(plan);
        cairn_survey_free(s);
        cli_answered(cli);
    }
    if (unchecked != NULL) {
        cli_warnf(
            "the free disk space of the nodes could not be checked (%s). A move that does not fit waits for space",
            unchecked);
    }
}

/* A partition that is not in the plan has enough replicas already. False: out of memory. */
static bool take_nodes(struct cairn_move *moves, size_t n, const json_t *plan)
{
    size_t n_planned;
    struct cairn_move *planned = plan_moves(plan, &n_planned);

    if (planned == NULL) {
        return false;
    }
    for (struct cairn_move *m = moves; m < moves + n; m++) {
        const struct cairn_move *found = bsearch(m, planned, n_planned, sizeof *m, moves_by_name);
        if (found != NULL && found->node_count == m->replicas) {
            memcpy(m->nodes, found->nodes, sizeof m->nodes);
            m->node_count = found->node_count;
        }
    }
    free(planned);
    return true;
}

int planning_choose_nodes(struct cli *cli, struct cairn_move *moves, size_t n, json_t **plan, struct cairn_error *error)
{
    struct cairn_survey *s;
    bool is_refused = false;

    *plan = NULL;
    cli_limit(0); /* each request has a time limit of its own */
    int rv = cairn_admin_start_moves(cli->client, moves, n, true, cli->timeout_ms, error);
    for (struct cairn_move *m = moves; m < moves + n; m++) {
        is_refused |= m->result.code != 0;
        m->node_count = 0; /* the cluster has chosen without knowing the sizes */
    }
    if (rv != 0 || is_refused || n == 0) {
        return rv;
    }
    rv = cairn_admin_survey(cli->client, CAIRN_SURVEY_PARTITIONS, cli->timeout_ms, &s, error);
    if (rv != 0) {
        return rv;
    }
    *plan = planning_describe(s, moves, n, (struct plan_params){0});
    cairn_survey_free(s);
    if (!take_nodes(moves, n, *plan)) {
        *error = (struct cairn_error){.code = CAIRN_ERR_NOMEM, .text = "out of memory"};
        return error->code;
    }
    return 0;
}

int planning_set_replicas(struct cli *cli, struct cairn_move *moves, size_t n, bool force, bool dry_run)
{
    struct cairn_error error;
    json_t *plan;
    int rv = EXIT_OK;

    if (planning_choose_nodes(cli, moves, n, &plan, &error) != 0) {
        rv = cli_fail(&error);
    } else if (plan != NULL) {
        if (dry_run) {
            plan_preview(cli, plan);
        }
        warnings_print(json_object_get(plan, "warnings"));
        rv = planning_check(plan, force);
    }
    json_decref(plan);
    cli_answered(cli);
    return rv;
}
