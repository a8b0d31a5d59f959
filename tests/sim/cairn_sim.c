/* cairn-sim: one seed is one run of a whole cluster. Exits with 0, or prints the violated rule and exits with 1. */
#include <inttypes.h>
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/sim/fleet/fleet.h"
#include "tests/sim/fleet/fleet_age.h"
#include "tests/sim/mutants/select.h"

#define TIER_SEEDS 8 /* one in so many ordinary seeds is tiered without --tier */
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
        "       cairn-sim --mutants\n"
        "Each kind of run but the last two also takes --backup, --tier, --erase and --old.\n"
        "S: at least %d\n"
        "LIST: "
#define X(name, many) #name ","
        SIM_SWARM_KINDS(X)
#undef X
            CLUSTER_FAULTS "\n",
        FLEET_SWARM_NODES_MAX, FLEET_ZONES_NODES_MIN, ORACLE_NODES_MAX, FLEET_SECONDS_MIN);
    return 2;
}

static bool nodes_fit(const struct fleet_params *params)
{
    if (params->zones) {
        return params->nodes >= FLEET_ZONES_NODES_MIN && params->nodes <= ORACLE_NODES_MAX && !params->members;
    }
    return params->nodes <= FLEET_SWARM_NODES_MAX;
}

int main(int argc, char **argv)
{
    struct fleet_params params = {.seconds = 30};
    struct fleet_result r;
    const char *bank = NULL;
    const char *queues = NULL;
    const char *partial = NULL;
    bool seeded = false;
    bool once = false;
    bool schedule = false;
    bool streams = false;
    bool full = false;
    const struct {
        const char *name;
        bool *value;
    } flags[] = {
        {"--trace", &params.trace},       {"--light", &params.light}, {"--once", &once},
        {"--schedule", &schedule},        {"--streams", &streams},    {"--full", &full},
        {"--backup", &params.backup},     {"--tier", &params.tier},   {"--erase", &params.erase},
        {"--moves", &params.moves},       {"--zones", &params.zones}, {"--grow", &params.grow},
        {"--renewals", &params.renewals}, {"--members", &params.members}, {"--old", &params.old},
    };
    int rv;

    for (int i = 1; i < argc; i++) {
        const char *value = i + 1 < argc ? argv[i + 1] : NULL;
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
        } else if (strcmp(argv[i], "--bank") == 0 && (strcmp(value, "old") == 0 || strcmp(value, "new") == 0)) {
            bank = value;
        } else if (strcmp(argv[i], "--queues") == 0 && (strcmp(value, "faults") == 0 || strcmp(value, "outage") == 0)) {
            queues = value;
        } else if (strcmp(argv[i], "--queues") == 0 && strcmp(value, "libcairn") == 0) {
            queues = value;
            params.libcairn = true;
        } else if (strcmp(argv[i], "--partial") == 0) {
            partial = value;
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
    if (!seeded || !nodes_fit(&params) || params.seconds < FLEET_SECONDS_MIN) {
        return usage();
    }
    /* Keep memory that was used once. Returning it to the system and getting it back took a tenth of the time. */
    (void)mallopt(M_MMAP_THRESHOLD, HEAP_CHUNK_MAX);
    (void)mallopt(M_TRIM_THRESHOLD, HEAP_KEPT_MAX);
    (void)mallopt(M_TOP_PAD, HEAP_CHUNK_MAX);
    if (partial != NULL) {
        if (!fleet_run_partial(&params, partial, &r)) {
            return usage();
        }
    } else if (once) {
        fleet_run_once(&params, &r);
    } else if (schedule) {
        fleet_run_schedule(&params, &r);
    } else if (streams) {
        fleet_run_streams(&params, &r);
    } else if (full) {
        fleet_run_full(&params, &r);
    } else if (bank != NULL) {
        fleet_run_bank(&params, strcmp(bank, "old") == 0, &r);
    } else if (queues != NULL) {
        fleet_run_queues(&params, strcmp(queues, "outage") == 0, &r);
    } else {
        bool is_drawn = params.faults == NULL && !params.zones && !params.backup;
        params.tier = params.tier || (is_drawn && params.seed % TIER_SEEDS == TIER_SEEDS - 1);
        params.old = params.old || (is_drawn && fleet_age_is_drawn(params.seed));
        fleet_run(&params, &r);
    }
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
    return 0;
}
