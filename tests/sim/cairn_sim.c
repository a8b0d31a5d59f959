/* cairn-sim: one seed is one run of a whole cluster. Exits with 0, or prints the violated rule and exits with 1. */
#include <inttypes.h>
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/sim/fleet/fleet_jobs.h"
#include "tests/sim/fleet/fleet_partial.h"
#include "tests/sim/mutants/select.h"

#define HEAP_CHUNK_MAX (32 << 20)
#define HEAP_KEPT_MAX (1 << 30)

static int usage(void)
{
    fprintf(
        stderr,
        "usage: cairn-sim --seed N [--seconds S] [--nodes 1..%d] [--faults LIST|none] [--moves] [--light] [--members] "
        "[--grow] [--renewals] [--trace] [--mutant NAME]\n"
        "       cairn-sim --seed N --zones --nodes %d..%d [--light] [--trace] [--mutant NAME]\n"
        "       cairn-sim --seed N --once|--schedule|--streams [--trace] [--mutant NAME]\n"
        "       cairn-sim --seed N --bank old|new [--trace] [--mutant NAME]\n"
        "       cairn-sim --seed N --queues faults|outage|libcairn [--trace] [--mutant NAME]\n"
        "       cairn-sim --seed N --partial SCENE|any [--nodes 3..7] [--trace] [--mutant NAME]\n"
        "       cairn-sim --seed N --full [--trace] [--mutant NAME]\n"
        "       cairn-sim --seed N [--mix] [--features FEATURE,...] [--background] [--trace] [--mutant NAME]\n"
        "       cairn-sim --mutants|--pairs|--checks\n"
        "With --checks, a run also prints how often each check has run.\n"
        "Each FEATURE is also an option, which can be added to any kind of run.\n"
        "S: at least %d\n"
        "LIST: "
#define X(name, many) #name ","
        SIM_SWARM_KINDS(X)
#undef X
            CLUSTER_FAULTS "\nFEATURE:\n",
        FLEET_SWARM_NODES_MAX, FLEET_ZONES_NODES_MIN, ORACLE_NODES_MAX, FLEET_SECONDS_MIN);
    fleet_features_help(stderr);
    return 2;
}

static bool nodes_fit(const struct fleet_params *params)
{
    if (params->zones) {
        return params->nodes >= FLEET_ZONES_NODES_MIN && params->nodes <= ORACLE_NODES_MAX && !params->members;
    }
    if (params->partial && params->nodes != 0) {
        return params->nodes >= 3 && params->nodes <= PARTIAL_NODES_MAX;
    }
    return params->nodes <= FLEET_SWARM_NODES_MAX;
}

static bool add_features(struct fleet_params *params, char *names)
{
    bool ok = true;

    params->mixed = true;
    while (ok && names != NULL) {
        ok = fleet_feature_add(params, strsep(&names, ","));
    }
    return ok;
}

/* Three features have variants. */
static bool takes_variant(const char *option)
{
    return strcmp(option, "--bank") == 0 || strcmp(option, "--queues") == 0 || strcmp(option, "--partial") == 0;
}

static bool choose_variant(struct fleet_params *params, const char *option, const char *value)
{
    if (strcmp(option, "--bank") == 0) {
        params->clients = value;
        return sim_swarm_named("old,new", value);
    }
    if (strcmp(option, "--queues") == 0) {
        params->libcairn = strcmp(value, "libcairn") == 0;
        params->outage = strcmp(value, "outage") == 0;
        return sim_swarm_named("faults,outage,libcairn", value);
    }
    params->scene = value;
    return partial_scene(value, 0) != NULL;
}

int main(int argc, char **argv)
{
    struct fleet_params params = {.seconds = 30};
    struct fleet_result r;
    bool seeded = false;
    bool draws = false;
    bool lists_checks = false;
    const struct {
        const char *name;
        bool *value;
    } flags[] = {
        {"--trace", &params.trace},     {"--light", &params.light}, {"--zones", &params.zones},
        {"--members", &params.members}, {"--mix", &draws},          {"--checks", &lists_checks},
        {"--background", &params.background},
    };
    int rv;

    for (int i = 1; i < argc; i++) {
        char *value = i + 1 < argc ? argv[i + 1] : NULL;
        size_t flag = 0;
        while (flag < sizeof flags / sizeof *flags && strcmp(argv[i], flags[flag].name) != 0) {
            flag++;
        }
        if (flag < sizeof flags / sizeof *flags) {
            *flags[flag].value = true;
            continue;
        }
        if (strcmp(argv[i], "--mutants") == 0) {
            return mutants_list();
        }
        if (strcmp(argv[i], "--pairs") == 0) {
            fleet_pairs_print();
            return 0;
        }
        if (strncmp(argv[i], "--", 2) == 0 && fleet_feature_add(&params, argv[i] + 2)) {
            if (takes_variant(argv[i]) && (value == NULL || !choose_variant(&params, argv[i++], value))) {
                return usage();
            }
            continue;
        }
        if (value == NULL) {
            return usage();
        }
        if (strcmp(argv[i], "--seed") == 0) {
            params.seed = strtoull(value, NULL, 10);
            seeded = true;
        } else if (strcmp(argv[i], "--seconds") == 0) {
            params.seconds = (unsigned)strtoul(value, NULL, 10);
        } else if (strcmp(argv[i], "--nodes") == 0) {
            params.nodes = (unsigned)strtoul(value, NULL, 10);
        } else if (strcmp(argv[i], "--faults") == 0) {
            params.faults = value;
        } else if (strcmp(argv[i], "--features") == 0) {
            if (!add_features(&params, value)) {
                return usage();
            }
        } else if (strcmp(argv[i], "--mutant") == 0) {
            rv = mutants_choose(value);
            if (rv != 0) {
                return rv;
            }
        } else {
            return usage();
        }
        i++;
    }
    fleet_features_choose(&params, draws);
    if (lists_checks && !seeded) {
        fleet_checks_print(&params);
        return 0;
    }
    if (!seeded || !nodes_fit(&params) || params.seconds < FLEET_SECONDS_MIN || (params.mixed && params.outage)) {
        return usage();
    }
    if (params.mixed) {
        fleet_features_print(&params);
        (void)fflush(stdout);
    }
    /* Keep memory that was used once. Returning it to the system and getting it back took a tenth of the time. */
    (void)mallopt(M_MMAP_THRESHOLD, HEAP_CHUNK_MAX);
    (void)mallopt(M_TRIM_THRESHOLD, HEAP_KEPT_MAX);
    (void)mallopt(M_TOP_PAD, HEAP_CHUNK_MAX);
    fleet_run(&params, &r);
    printf("seed %" PRIu64 " ok hash %016" PRIx64 " events %" PRIu64 " virtual_ms %" PRIu64 " nodes %u shards %u\n", params.seed,
           r.hash, r.events, r.virtual_ns / 1000000, r.nodes, r.shards);
#define X(name) printf(#name "=%" PRIu64 " ", r.counts.name);
    ORACLE_COUNTS(X)
#undef X
#define X(name, many) printf(#many "=%u ", r.faults.many);
    SIM_SWARM_KINDS(X)
#undef X
#define X(name) printf(#name "=%" PRIu64 " ", r.world.name);
    SIM_WORLD_COUNTS(X)
#undef X
    printf("restarts=%u clocks_back=%u\n", r.faults.restarts, r.faults.clocks_back);
    fleet_jobs_print();
    if (lists_checks) {
        fleet_checks_print(&params);
    }
    return 0;
}
