/* Chooses the features of a run, takes them through its phases, and counts which of them have met. */
#include <assert.h>
#include <inttypes.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/sim/fleet/fleet_features.h"
#include "tests/sim/oracle/oracle_check.h"

#define MIX_FEATURES_MAX 4

enum role { WORKLOAD, SCENE, CLIENT, READER, OPERATOR, ADDITION, ROLES };

static const struct row {
    const char *name;
    enum role role;
    const char *help;
    size_t flag; /* in struct fleet_params */
    const struct fleet_feature *hooks;
} rows[] = {
#define FEATURE(name, role, help) {#name, role, help, offsetof(struct fleet_params, name), &feature_##name},
#include "tests/sim/fleet/features.def"
};
#define ROWS (sizeof rows / sizeof *rows)
#define PAIRS (ROWS * (ROWS - 1) / 2)
static_assert(ROWS <= FLEET_FEATURES_MAX, "a bit for each feature");

static bool is_on(const struct fleet_params *params, size_t row)
{
    return *(const bool *)((const char *)params + rows[row].flag);
}

static void switch_on(struct fleet_params *params, size_t row)
{
    *(bool *)((char *)params + rows[row].flag) = true;
}

/* ---- choosing ---- */

/* NULL: they can be combined. */
static const char *exclusion(size_t a, size_t b)
{
#define EXCLUDES(x, y, reason)                                                                                         \
    if ((rows[a].hooks == &feature_##x && rows[b].hooks == &feature_##y) ||                                            \
        (rows[b].hooks == &feature_##x && rows[a].hooks == &feature_##y)) {                                            \
        return reason;                                                                                                 \
    }
#include "tests/sim/fleet/features.def"
    return NULL;
}

/* NULL: they must share a partition in some mix. */
static const char *reason_apart(size_t a, size_t b)
{
    static const struct {
        const struct fleet_feature *hooks;
        const char *others;
        const char *reason;
    } apart[] = {
#define APART(name, names, reason) {&feature_##name, names, reason},
#include "tests/sim/fleet/features.def"
    };

    for (size_t i = 0; i < sizeof apart / sizeof *apart; i++) {
        if ((apart[i].hooks == rows[a].hooks && sim_swarm_named(apart[i].others, rows[b].name)) ||
            (apart[i].hooks == rows[b].hooks && sim_swarm_named(apart[i].others, rows[a].name))) {
            return apart[i].reason;
        }
    }
    return NULL;
}

static const char *conflict(const struct fleet_params *params, size_t row)
{
    for (size_t other = 0; other < ROWS; other++) {
        if (is_on(params, other) && exclusion(row, other) != NULL) {
            return exclusion(row, other);
        }
    }
    return NULL;
}

bool fleet_feature_add(struct fleet_params *params, const char *name)
{
    for (size_t i = 0; i < ROWS; i++) {
        if (strcmp(rows[i].name, name) == 0 && conflict(params, i) != NULL) {
            (void)fprintf(stderr, "%s cannot be added: %s\n", name, conflict(params, i));
        } else if (strcmp(rows[i].name, name) == 0) {
            switch_on(params, i);
            return true;
        }
    }
    return false;
}

/* Returns the sum. */
static unsigned count_roles(const struct fleet_params *params, unsigned n[ROLES])
{
    unsigned sum = 0;

    memset(n, 0, ROLES * sizeof *n);
    for (size_t i = 0; i < ROWS; i++) {
        n[rows[i].role] += is_on(params, i);
        sum += is_on(params, i);
    }
    return sum;
}

/* Seeds 1 to PAIRS have each pair once, and so has each later block. The blocks are rotated, because the scenes of
 * "full" and "partial" follow from the remainders of a seed. */
static void find_pair(uint64_t seed, size_t *a, size_t *b)
{
    *a = (seed - 1 + (seed - 1) / PAIRS) % PAIRS;
    for (*b = 1; *a >= *b; ++*b) {
        *a -= *b;
    }
}

static bool has_writer(const struct fleet_params *params)
{
    for (size_t i = 0; i < ROWS; i++) {
        if (is_on(params, i) && rows[i].hooks->readable != NULL) {
            return true;
        }
    }
    return false;
}

void fleet_each_readable_topic(struct fleet *c, void (*visit)(struct fleet *c, const char *topic))
{
    for (size_t i = 0; i < ROWS; i++) {
        if (is_on(c->params, i) && rows[i].hooks->readable != NULL) {
            visit(c, rows[i].hooks->readable);
        }
    }
}

void fleet_features_choose(struct fleet_params *params, bool draws)
{
    unsigned n[ROLES];
    struct sim_rng rng;
    size_t a;
    size_t b;

    sim_rng_init(&rng, params->seed ^ 0x313c);
    uint64_t wanted = draws ? sim_rng_range(&rng, 2, MIX_FEATURES_MAX) : 0;
    find_pair(params->seed, &a, &b);
    if (count_roles(params, n) == 0 && draws && exclusion(a, b) == NULL) {
        switch_on(params, a);
        switch_on(params, b);
    }
    unsigned scripts = n[WORKLOAD] + n[SCENE];
    params->mixed = params->mixed || draws || params->background || n[CLIENT] + n[READER] > 0 || scripts > 1 ||
                    (scripts == 1 && n[OPERATOR] > 0) || (n[SCENE] == 1 && n[ADDITION] > params->old);
    while (params->mixed) {
        unsigned sum = count_roles(params, n);
        bool has_load = n[WORKLOAD] + n[SCENE] + n[CLIENT] > 0;
        size_t row = sim_rng_below(&rng, ROWS);
        bool fits;
        if (n[READER] > 0 && !has_writer(params)) {
            fits = rows[row].hooks->readable != NULL;
        } else if (!has_load) {
            fits = rows[row].role == WORKLOAD;
        } else if (sum < wanted) {
            fits = rows[row].role != READER || has_writer(params);
        } else {
            break;
        }
        if (fits && conflict(params, row) == NULL) {
            switch_on(params, row);
        }
    }
}

void fleet_features_print(const struct fleet_params *params)
{
    const char *separator = "features ";

    for (size_t i = 0; i < ROWS; i++) {
        if (is_on(params, i)) {
            printf("%s%s", separator, rows[i].name);
            separator = ",";
        }
    }
    printf("\n");
}

void fleet_features_help(FILE *out)
{
    for (size_t i = 0; i < ROWS; i++) {
        (void)fprintf(out, "  %-11s %s\n", rows[i].name, rows[i].help);
    }
}

void fleet_pairs_print(void)
{
    for (unsigned seed = 1; seed <= PAIRS; seed++) {
        struct fleet_params params = {.seed = seed};
        size_t a;
        size_t b;
        find_pair(seed, &a, &b);
        if (exclusion(a, b) != NULL) {
            printf("%s+%s excluded %s\n", rows[a].name, rows[b].name, exclusion(a, b));
            continue;
        }
        printf("%s+%s seed %u ", rows[a].name, rows[b].name, seed);
        if (reason_apart(a, b) != NULL) {
            printf("apart (%s) ", reason_apart(a, b));
        }
        fleet_features_choose(&params, true);
        fleet_features_print(&params);
    }
}

/* ---- counting ---- */

/* "": no row names it. */
static const char *feature_of_file(const char *file)
{
#define CHECKS(name, files)                                                                                            \
    if (sim_swarm_named(files, file)) {                                                                                \
        return #name;                                                                                                  \
    }
#include "tests/sim/fleet/features.def"
    return "";
}

void fleet_checks_print(const struct fleet_params *params)
{
    for (struct oracle_check **at = oracle_checks_begin; at < oracle_checks_end; at++) {
        const struct oracle_check *check = *at;
        const char *file = strrchr(check->file, '/') + 1;
        char features[64];
        bool applies = true;
        (void)snprintf(features, sizeof features, "%s%s%s", feature_of_file(file), check->with[0] != '\0' ? "," : "",
                       check->with);
        for (size_t i = 0; i < ROWS; i++) {
            applies = applies && (is_on(params, i) || !sim_swarm_named(features, rows[i].name));
        }
        printf("check\t%" PRIu64 "\t%d\t%s\t%s\t%s: %s\n", check->count, applies, features, check->rarity, file,
               check->format);
    }
}

void fleet_note_pairs(struct fleet *c, const struct metadata_fsm *m)
{
    metadata_for_each_partition (p, m) {
        unsigned at = 0;
        while (at < c->n_met && c->met[at].group != p->group) {
            at++;
        }
        assert(at < FLEET_PARTITIONS_MAX);
        c->n_met += at == c->n_met;
        c->met[at].group = p->group;
        for (size_t i = 0; i < ROWS; i++) {
            const struct fleet_feature *f = rows[i].hooks;
            if (is_on(c->params, i) && (f->topics == NULL || sim_swarm_named(f->topics, p->topic->name)) &&
                (f->acts_on == NULL || f->acts_on(c, p))) {
                c->met[at].features |= UINT32_C(1) << i;
            }
        }
    }
}

/* For each pair, the number of partitions on which both were active. */
static void print_pairs(const struct fleet *c)
{
    for (size_t b = 0; b < ROWS; b++) {
        for (size_t a = 0; a < b && is_on(c->params, b); a++) {
            unsigned n = 0;
            for (unsigned i = 0; i < c->n_met; i++) {
                n += c->met[i].features >> a & c->met[i].features >> b & 1;
            }
            if (is_on(c->params, a)) {
                printf("%s+%s=%u ", rows[a].name, rows[b].name, n);
            }
        }
    }
    printf("\n");
}

/* ---- the phases ---- */

static void run_phase(struct fleet *c, const struct fleet_cluster *cluster, size_t hook)
{
    const struct fleet_feature *all[3 + ROWS] = {&cluster->hooks, &fleet_mixed};
    size_t n = c->params->mixed ? 2 : 1;
    bool goes_up = hook == offsetof(struct fleet_feature, stop) || hook == offsetof(struct fleet_feature, verify);

    for (size_t i = 0; i < ROWS; i++) {
        if (is_on(c->params, i)) {
            all[n++] = rows[i].hooks;
        }
    }
    if (c->params->background) {
        all[n++] = &fleet_background;
    }
    for (size_t i = 0; i < n; i++) {
        const struct fleet_feature *f = all[goes_up ? n - 1 - i : i];
        fleet_phase run = *(const fleet_phase *)((const char *)f + hook);
        if (run != NULL) {
            run(c);
        }
    }
}

static const struct fleet_cluster *choose_cluster(const struct fleet_params *params)
{
    unsigned n[ROLES];

    (void)count_roles(params, n);
    if (params->partial) {
        return &cluster_partial;
    }
    return params->mixed || n[WORKLOAD] + n[SCENE] > 0 ? &cluster_short : &cluster_random;
}

void fleet_run(struct fleet_params *params, struct fleet_result *result)
{
    const struct fleet_cluster *cluster = choose_cluster(params);
    struct fleet *c = calloc(1, sizeof *c);
    struct sim_params sim;

    assert(c != NULL);
    c->params = params;
    sim_params_default(&sim);
    cluster->draw(c, &sim);
    fleet_launch(c, &sim);
    run_phase(c, cluster, offsetof(struct fleet_feature, configure));
    run_phase(c, cluster, offsetof(struct fleet_feature, start));
    run_phase(c, cluster, offsetof(struct fleet_feature, strike));
    run_phase(c, cluster, offsetof(struct fleet_feature, heal));
    c->workload.stop |= params->mixed;
    run_phase(c, cluster, offsetof(struct fleet_feature, stop));
    run_phase(c, cluster, offsetof(struct fleet_feature, verify));
    c->over = true;
    for (unsigned i = 0; i < c->n; i++) {
        sim_node_kill(c->nodes[i].machine, SIM_END_KILL);
    }
    for (unsigned i = 0; i < c->n_machines; i++) { /* their timers are in the memory that the features free */
        sim_node_kill(c->machines[i].machine, SIM_END_KILL);
    }
    run_phase(c, cluster, offsetof(struct fleet_feature, free));
    if (params->mixed) {
        print_pairs(c);
    }
    *result = (struct fleet_result){.hash = sim_world_hash(c->world),
                                    .events = sim_world_events(c->world),
                                    .virtual_ns = sim_world_now(c->world),
                                    .nodes = c->n,
                                    .shards = c->config.shards,
                                    .counts = *oracle_counts(c->oracle),
                                    .world = *sim_world_counts(c->world)};
    if (c->swarm != NULL) {
        result->faults = *sim_swarm_counts(c->swarm);
    }
    fleet_free(c->sim);
    if (c->swarm != NULL) {
        sim_swarm_free(c->swarm);
    }
    free(c);
}
