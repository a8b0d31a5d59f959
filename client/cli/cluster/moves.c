#include "client/cli/cluster/moves.h"

#include <poll.h>
#include <stdlib.h>
#include <string.h>

#include "client/cli/cluster/throttle.h"

#define LOOK_MS 500

/* A throttle that Kafka's tools have left on a node would hide the new one. */
static void reset_node_throttles(const struct cairn_config_list *list, struct cairn_setting changes[ARG_LIST_MAX],
                                 size_t *n)
{
    for (size_t i = 0; i < list->count && *n < ARG_LIST_MAX; i++) {
        if (list->configs[i].is_set && strstr(list->configs[i].name, ".replication.throttled.rate") != NULL) {
            changes[(*n)++] = (struct cairn_setting){list->configs[i].name, ""};
        }
    }
}

int moves_set_pace(struct cli *cli, const struct moves_pace *pace, const char *paused, bool dry_run)
{
    struct cairn_setting changes[ARG_LIST_MAX];
    struct cairn_config_list *list = NULL;
    struct cairn_error error;
    char values[2][24];
    size_t n = 0;
    int rv = 0;

    snprintf(values[0], sizeof values[0], "%u", pace->concurrency);
    snprintf(values[1], sizeof values[1], "%llu", (unsigned long long)pace->throttle);
    if (paused != NULL) {
        changes[n++] = (struct cairn_setting){"moves.paused", paused};
    }
    if (pace->concurrency != 0) {
        changes[n++] = (struct cairn_setting){"moves.concurrency", values[0]};
    }
    cli_answered(cli);
    if (pace->throttle != 0 && (rv = cairn_admin_get_configs(cli->client, cli_left_ms(cli), &list, &error)) == 0) {
        changes[n++] = (struct cairn_setting){"copy.max.bytes.per.second", values[1]};
        reset_node_throttles(list, changes, &n);
    }
    if (rv == 0 && n > 0) {
        rv = cairn_admin_set_configs(cli->client, changes, n, dry_run ? CAIRN_CONFIG_DRY_RUN : 0, cli_left_ms(cli),
                                     &error);
    }
    cairn_config_list_free(list);
    return rv != 0 ? cli_fail(&error) : EXIT_OK;
}

static void tell_how_to_follow(void *arg)
{
    stop_text(". Moves that have started continue.\nTo follow them: cairn rebalance describe --wait\n"
              "To cancel them: cairn rebalance cancel");
}

int moves_begin(struct cli *cli, struct cairn_move *moves, size_t n, bool dry_run, json_t *skipped)
{
    struct cairn_error error;

    cli_on_stop(0, tell_how_to_follow, NULL);
    cli_limit(0);
    if (cairn_admin_start_moves(cli->client, moves, n, dry_run, cli->timeout_ms, &error) != 0) {
        return cli_fail(&error);
    }
    for (const struct cairn_move *m = moves; m < moves + n; m++) {
        if (m->result.code != 0) {
            if (json_array_size(skipped) < CLI_REPEATED_LINES_MAX) {
                fprintf(stderr, "Skipped %s/%u: %s.\n", m->topic, m->partition, m->result.text);
            }
            json_array_append_new(skipped, json_pack("{s:s, s:I, s:s}", "topic", m->topic, "partition",
                                                     (json_int_t)m->partition, "why", m->result.text));
        }
    }
    if (json_array_size(skipped) > CLI_REPEATED_LINES_MAX) {
        fprintf(stderr, "%zu moves were skipped in all; --json lists them.\n", json_array_size(skipped));
    }
    return EXIT_OK;
}

/* ---- following --------------------------------------------------------------------------------------------------- */

struct follower {
    const struct cairn_move *moves;
    size_t n;
    struct progress progress;
    uint64_t done_bytes;
    char told[32]; /* the state that was last explained */
};

int moves_by_name(const void *a, const void *b)
{
    const struct cairn_move *x = a;
    const struct cairn_move *y = b;
    int order = strcmp(x->topic, y->topic);
    return order != 0 ? order : (x->partition > y->partition) - (x->partition < y->partition);
}

/* NULL: @p is not followed. */
static const struct cairn_move *move_of(const struct follower *f, const struct cairn_survey_partition *p)
{
    const struct cairn_move key = {.topic = p->topic, .partition = p->partition};
    const struct cairn_move *m = bsearch(&key, f->moves, f->n, sizeof key, moves_by_name);
    return m != NULL && m->result.code == 0 ? m : NULL;
}

static bool heads_for(const struct cairn_survey_partition *p, const struct cairn_move *m)
{
    return m != NULL && p->replicas.count == m->node_count &&
           memcmp(p->replicas.ids, m->nodes, m->node_count * sizeof m->nodes[0]) == 0;
}

static void explain(struct follower *f, const struct cairn_survey_partition *p)
{
    if (p != NULL && strcmp(f->told, p->move) != 0) {
        progress_end(&f->progress);
        if (p->why[0] != '\0') {
            fprintf(stderr, "%s/%u is stalled, because %s.\n  To do: %s\n", p->topic, p->partition, p->why, p->fix);
        } else {
            fprintf(stderr, "Moves are paused. To resume: cairn rebalance resume\n");
        }
    }
    snprintf(f->told, sizeof f->told, "%s", p != NULL ? p->move : "");
}

/* Returns how many of the followed partitions still move. */
static size_t draw(struct follower *f, const struct cairn_survey *s)
{
    const struct cairn_survey_partition *held = NULL;
    uint64_t left_bytes = 0;
    bool measured = true;
    size_t moving = 0;

    for (const struct cairn_survey_partition *p = s->partitions; p < s->partitions + s->partition_count; p++) {
        if (f->moves == NULL || heads_for(p, move_of(f, p))) {
            moving++;
            left_bytes += p->left_bytes;
            measured &= p->measured;
            held = held == NULL && (p->why[0] != '\0' || strcmp(p->move, "paused") == 0) ? p : held;
        }
    }
    explain(f, held);
    f->progress.total = left_bytes > f->progress.total ? left_bytes : f->progress.total;
    f->done_bytes = measured ? f->progress.total - left_bytes : f->done_bytes;
    progress_draw(&f->progress, f->done_bytes, moving, 0);
    return moving;
}

static int verify(struct cli *cli, const struct follower *f)
{
    struct cairn_survey *s;
    size_t changed = 0;
    int rv = survey_ask(cli, CAIRN_SURVEY_PARTITIONS, &s);

    if (rv != EXIT_OK) {
        return rv;
    }
    for (const struct cairn_survey_partition *p = s->partitions; p < s->partitions + s->partition_count; p++) {
        const struct cairn_move *m = move_of(f, p);
        char text[NODES_TEXT_SIZE];
        if (m != NULL && !heads_for(p, m) && ++changed <= CLI_REPEATED_LINES_MAX) {
            fprintf(stderr, "cairn: another client has cancelled or changed the move of %s/%u: its nodes are now %s\n",
                    p->topic, p->partition, nodes_text(p->replicas, text));
            rv = EXIT_FAILED;
        }
    }
    if (changed > CLI_REPEATED_LINES_MAX) {
        fprintf(stderr, "cairn: %zu moves were cancelled or changed in all\n", changed);
    }
    cairn_survey_free(s);
    return rv;
}

int moves_follow(struct cli *cli, struct cairn_move *moves, size_t n)
{
    struct follower f = {.moves = moves, .n = n};
    struct throttle_watch throttle = {0};
    struct cairn_survey *s;
    int rv;

    if (moves != NULL) {
        qsort(moves, n, sizeof *moves, moves_by_name);
    }
    cli_on_stop(0, tell_how_to_follow, NULL);
    fflush(stdout);
    progress_begin(&f.progress, cli, 0, true);
    f.progress.partitions = true;
    while ((rv = survey_ask(cli, CAIRN_SURVEY_MOVING, &s)) == EXIT_OK) {
        bool ended = draw(&f, s) == 0;
        cairn_survey_free(s);
        if (ended) {
            break;
        }
        throttle_watch(&throttle, cli, &f.progress);
        (void)poll(NULL, 0, LOOK_MS);
    }
    progress_end(&f.progress);
    return rv == EXIT_OK && moves != NULL ? verify(cli, &f) : rv;
}
