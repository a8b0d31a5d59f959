/* The offline check of a log that a run has written. On an honest disk it finds nothing, and it names a pack in which
 * one bit of a run is flipped. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "node/shard/shard.h"
#include "raft/wal/wal_recovery.h"
#include "tests/sim/fleet/fleet_internal.h"
#include "tests/sim/oracle/stored_entry.h"

struct fsck {
    struct fleet_node *node;
    struct wal_params params;
    char dir[ENV_PATH_MAX];
    const char *flipped; /* the path of that pack; NULL: none */
    unsigned found;
};

static void on_damage(void *data, const struct wal_damage *damage)
{
    struct fsck *f = data;

    if (f->flipped == NULL || strcmp(damage->path, f->flipped) != 0) {
        oracle_violation(f->node->sim->oracle, "fsck: %s of n%u is intact, but %s at %" PRIu64 " counts as damaged",
                         damage->path, f->node->id, damage->what, damage->position);
    }
    f->found++;
}

static void check_log(struct env *env, void *data)
{
    struct fsck *f = data;
    struct wal_recovery recovery;
    char errmsg[ERRMSG_SIZE] = "";
    uint64_t bytes_read;
    struct wal *wal;

    f->params.env = env;
    if (wal_open(&f->params, &wal, &recovery, errmsg) != 0 || wal_fsck(wal, on_damage, f, &bytes_read) != 0) {
        oracle_violation(f->node->sim->oracle, "fsck: cannot read %s of n%u: %s", f->dir, f->node->id, errmsg);
    }
    wal_abandon(wal);
    env_loop_stop(env);
}

static void run_fsck(struct fleet *c, struct fsck *f)
{
    sim_node_start(f->node->machine, &(struct sim_program){.start = check_log, .data = f});
    while (sim_node_running(f->node->machine)) {
        sim_world_run_for(c->world, SIM_MS);
    }
}

/* It looks at one entry of each group. */
static bool find_run(struct fleet *c, const struct wal *wal, struct stored_entry *run)
{
    for (const struct wal_group *g = wal->groups; g != NULL; g = g->hh.next) {
        const struct wal_index *index = &g->index;
        if (index->first <= index->last && stored_entry_find(index, fleet_draw(c, index->first, index->last), run) &&
            run->is_packed) {
            return true;
        }
    }
    return false;
}

void fleet_fsck(struct fleet *c)
{
    struct fsck f = {.node = &c->nodes[fleet_draw(c, 0, c->n - 1)]};
    struct shards *shards = fleet_node_shards(f.node);
    struct stored_entry run;

    if (shards == NULL || f.node->rotten) {
        return;
    }
    const struct wal *wal = shard_wal(shards_at(shards, (uint32_t)fleet_draw(c, 0, shards_count(shards) - 1)));
    if (!find_run(c, wal, &run)) {
        return;
    }
    (void)snprintf(f.dir, sizeof f.dir, "%s", wal->dir);
    f.params = (struct wal_params){.dir = f.dir,
                                   .shard = wal->params.shard,
                                   .file_size_bytes = wal->params.file_size_bytes,
                                   .size_max_bytes = wal->params.size_max_bytes,
                                   .tuning.small_pages = wal->params.tuning.small_pages,
                                   .keeps_rotten = true,
                                   .read_only = true};
    bool was_away = f.node->away;
    f.node->away = true;
    sim_node_kill(f.node->machine, SIM_END_KILL);
    run_fsck(c, &f);

    uint64_t at = fleet_draw(c, run.begin, run.end - 1);
    f.flipped = run.path;
    (void)sim_node_flip_bit(f.node->machine, run.path, at, 0);
    run_fsck(c, &f);
    if (f.found == 0) {
        oracle_violation(c->oracle, "fsck: %s of n%u is damaged at %" PRIu64 ", but is not named", run.path, f.node->id,
                         at);
    }
    (void)sim_node_flip_bit(f.node->machine, run.path, at, 0);
    oracle_counts(c->oracle)->packs_fscked++;
    f.node->away = was_away;
    fleet_node_start(f.node);
    sim_world_run_for(c->world, SIM_S);
}
