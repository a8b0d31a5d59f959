/* The linker sends the nodes' calls of group_found() here. In an old cluster, each founder then gets the same snapshot
 * in place of entry 1, as in a restore. All choices have random streams of their own. */
#include "tests/sim/fleet/fleet_age.h"

#include <assert.h>
#include <inttypes.h>

#include "node/fsm/partition/partition_fsm.h"
#include "raft/group/import.h"
#include "raft/group/internal.h"
#include "tests/sim/fleet/fleet_features.h"
#include "tests/sim/oracle/oracle_internal.h"
#include "tests/sim/world/impl.h"

#define OLD_SEEDS 8 /* one in so many */
#define LIMIT_31 (INT64_C(1) << 31)
#define LIMIT_32 (INT64_C(1) << 32)
#define ENTRIES_LEFT_MAX 500
#define RECORDS_LEFT_MAX 2000

static struct fleet *old_fleet; /* NULL: the cluster is new */

static struct sim_rng stream(uint64_t seed, uint64_t purpose)
{
    struct sim_rng rng;

    sim_rng_init(&rng, seed ^ (purpose << 32) ^ 0xe41a);
    return rng;
}

/* Mostly very near, because some groups get only a few entries. */
static int64_t draw_below_limit(struct sim_rng *rng, uint64_t left_max)
{
    int64_t limit = sim_rng_below(rng, 2) == 0 ? LIMIT_31 : LIMIT_32;

    return limit - 1 - (int64_t)sim_rng_skewed(rng, left_max);
}

bool fleet_age_is_drawn(uint64_t seed)
{
    struct sim_rng rng = stream(seed, 0);

    return sim_rng_below(&rng, OLD_SEEDS) == 0;
}

static void make_old(struct fleet *c)
{
    struct sim_rng rng = stream(c->params->seed, 1);
    uint64_t left_ms = sim_rng_range(&rng, 2000, c->params->seconds * UINT64_C(600)); /* while faults strike */

    old_fleet = c;
    sim_world_knobs(c->world)->uptime_ns = (LIMIT_32 - left_ms) * SIM_MS;
    c->oracle->first_offset = draw_below_limit(&rng, RECORDS_LEFT_MAX);
    oracle_trace(c->oracle, "cluster: offsets begin at %" PRId64 ", and uptimes pass 2^32 ms after %" PRIu64 " ms",
                 c->oracle->first_offset, left_ms);
}

const struct fleet_feature feature_old = {.configure = make_old};

void fleet_age_count(struct fleet *c)
{
    struct oracle *o = c->oracle;

    for (const struct seen_group *g = o->groups; g != NULL; g = g->hh.next) {
        o->counts.indexes_past_31 += g->skipped < LIMIT_31 && g->n_committed >= LIMIT_31;
        o->counts.indexes_past_32 += g->n_committed >= LIMIT_32;
        o->counts.offsets_past_31 += o->first_offset < LIMIT_31 && g->high_watermark > LIMIT_31;
        o->counts.offsets_past_32 += g->high_watermark > LIMIT_32;
    }
    for (const struct fleet_node *n = c->nodes; n < c->nodes + c->n; n++) {
        bool began_below = sim_world_knobs(c->world)->uptime_ns + n->begun_ns + SIM_S < LIMIT_32 * SIM_MS;
        o->counts.uptimes_past_32 += n->node != NULL && began_below && env_now_ms(n->env) >= LIMIT_32;
    }
}

/* The empty state of the group, after its first entry at @index. */
static void encode_first_state(uint64_t group, uint64_t index, struct snapshot *out)
{
    const struct fsm_kind *kind = &partition_fsm_kind;

    if (group == METADATA_GROUP) {
        kind = &metadata_fsm_kind;
    } else if (metadata_is_coordinator(group)) {
        kind = &consumer_groups_kind;
    }
    void *fsm = kind == &partition_fsm_kind ? oracle_first_state(old_fleet->oracle) : kind->new();
    int rv = kind->apply(fsm, &(struct entry){.kind = ENTRY_BARRIER, .index = index, .term = 1});

    assert(rv == 0);
    snapshot_init(out);
    rv = snapshot_encode(out, kind, fsm, SIZE_MAX);
    assert(rv == 0 && out->done);
    kind->free(fsm);
}

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp,readability-identifier-naming) */
int __real_group_found(struct group_host *host, const struct group_params *params, struct group **out);
int __wrap_group_found(struct group_host *host, const struct group_params *params, struct group **out);

int __wrap_group_found(struct group_host *host, const struct group_params *params, struct group **out)
{
    if (old_fleet == NULL || sim_node_id(sim_loop_of(host->env)->node) >= old_fleet->n) { /* a second cluster is new */
        return __real_group_found(host, params, out);
    }
    int rv = group_join(host, params, out);

    if (rv != 0) {
        return rv;
    }
    struct sim_rng rng = stream(old_fleet->params->seed, 2 + params->group);
    struct group_import import = {.group = params->group,
                                  .founders = *params->founders,
                                  .index = (uint64_t)draw_below_limit(&rng, ENTRIES_LEFT_MAX),
                                  .term = 1,
                                  .host = host,
                                  .log = (*out)->wal};
    struct snapshot state;

    oracle_founded_at(old_fleet->oracle, params->group, import.index, import.term);
    encode_first_state(params->group, import.index, &state);
    rv = import_sync(&import, true, NULL, NULL); /* the term */
    assert(rv == 0);
    rv = import_snapshot(&import, state.data, state.size);
    assert(rv == 0);
    snapshot_close(&state);
    return 0;
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp,readability-identifier-naming) */
