#include "tests/sim/oracle/oracle_space.h"

#include <inttypes.h>
#include <sys/param.h>

#include "node/shard/partition/partition_internal.h"
#include "raft/wal/wal_internal.h"
#include "tests/sim/oracle/oracle_internal.h"
#include "tests/sim/world/impl.h"

#define WRITER_WAIT_MAX_MS 15000   /* the cleaner repeats a failed move after 10 s */
#define PRODUCER_WAIT_MAX_MS 11200 /* 10 s, the tick that follows, and LOOK_MS */
#define ASK_GAP_MS 3000            /* a writer that has not asked for so long no longer waits */
#define LOOK_MS 100
#define TURN_GAP_MS 1000 /* a node that has no turn for longer was paused */
#define SLACK_FILES 2    /* for each log */

static struct seen_space *space_of(struct oracle *o, unsigned i, const struct wal *wal)
{
    struct seen_space *s = &o->spaces[i][wal->params.shard];

    if (s->start != wal->file_sequence_first) {
        *s = (struct seen_space){.start = wal->file_sequence_first, .looked_ms = env_now_ms(wal->env)};
    }
    return s;
}

/* ---- who waits --------------------------------------------------------------------------------------------------- */

static int note_answer(struct wal *wal, enum wal_writer writer, uint64_t bytes, int rv)
{
    unsigned i;
    struct oracle *o = rv != 0 && writer < WAL_FOR_METADATA ? oracle_of_env(wal->env, &i) : NULL;

    if (o != NULL) {
        struct seen_writer *w = &space_of(o, i, wal)->writers[writer];
        w->bytes = w->asked_ms == 0 ? bytes : MIN(w->bytes, bytes);
        w->asked_ms = env_now_ms(wal->env);
    }
    return rv;
}

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp,readability-identifier-naming) */
__typeof__(wal_room) __real_wal_room, __wrap_wal_room;
__typeof__(wal_reserve) __real_wal_reserve, __wrap_wal_reserve;

int __wrap_wal_room(struct wal *wal, enum wal_writer writer, uint64_t bytes)
{
    return note_answer(wal, writer, bytes, __real_wal_room(wal, writer, bytes));
}

int __wrap_wal_reserve(struct wal *wal, enum wal_writer writer, uint64_t bytes)
{
    return note_answer(wal, writer, bytes, __real_wal_reserve(wal, writer, bytes));
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp,readability-identifier-naming) */

/* ---- writers ----------------------------------------------------------------------------------------------------- */

/* The live entries with a sixteenth of slack, the headers and ends of their files, and the files that take new writes.
 * It does not use the account's dead bytes, because a wrong figure there is one way to make writers wait for ever. */
static uint64_t needed_bytes(const struct wal *wal)
{
    uint64_t bytes = SLACK_FILES * wal_file_size_due(wal);

    for (uint32_t s = 0; s < wal->n_slots; s++) {
        const struct wal_file *file = wal->slots[s];
        if (file != NULL && file->live_entries > 0) {
            uint64_t fixed_bytes =
                file->is_pack ? WAL_PACK_FIXED_BYTES : file->size - wal_usable_bytes(wal, file->size);
            bytes += MIN(file->size, (file->live_bytes + fixed_bytes + WAL_BLOCK_SIZE) * 16 / 15);
        }
    }
    return bytes;
}

static bool live_data_leaves_room(struct shard *shard, enum wal_writer writer, uint64_t bytes)
{
    const struct wal *wal = shard_wal(shard);
    struct wal_space space;

    for (uint32_t s = 0; s < shards_count(shard->set); s++) {
        const struct wal *other = shard_wal(shards_at(shard->set, s));
        bytes += other->params.budget == wal->params.budget ? needed_bytes(other) : 0;
    }
    wal_space(wal, &space);
    return (int64_t)bytes <= wal_room_bytes(wal, writer) + (int64_t)space.used_bytes;
}

/* The cleaner cannot be quicker than its disk, and cannot move entries that it cannot read. */
static bool has_sound_disk(const struct oracle *o, unsigned i, struct sim_node *machine, uint64_t passed_ms)
{
    return !o->rotten[i] && o->counts.entries_rotted == 0 && sim_node_disk_knobs(machine)->slow_factor == 1 &&
           sim_node_last_stall_ns(machine) + (passed_ms * SIM_MS) < sim_world_now(o->world);
}

static void check_writer(struct oracle *o, unsigned i, struct shard *shard, enum wal_writer writer, uint64_t passed_ms)
{
    const struct wal *wal = shard_wal(shard);
    struct seen_writer *w = &space_of(o, i, wal)->writers[writer];
    struct wal_space space;

    if (!has_sound_disk(o, i, sim_loop_of(wal->env)->node, passed_ms) ||
        !live_data_leaves_room(shard, writer, w->bytes)) {
        w->waited_ms = 0;
        return;
    }
    o->counts.space_waits += w->waited_ms == 0;
    w->waited_ms += passed_ms;
    if (w->waited_ms > WRITER_WAIT_MAX_MS) {
        wal_space(wal, &space);
        oracle_violation(o,
                         "space: on shard %u of node %u, a writer of kind %d has waited %" PRIu64 " ms for %" PRIu64
                         " bytes, although the live data leaves room: %" PRIu64 " of %" PRIu64
                         " bytes are used, and %" PRIu64 " count as dead",
                         shard->id, i + 1, writer, w->waited_ms, w->bytes, space.used_bytes, space.limit_bytes,
                         space.dead_bytes);
    }
}

/* ---- producers --------------------------------------------------------------------------------------------------- */

static uint64_t first_batch(const struct partition *p)
{
    if (list_empty(&p->waiting)) {
        return 0;
    }
    const struct partition_produce *produce = list_entry(p->waiting.next, struct partition_produce, link);

    return (uintptr_t)produce ^ (produce->deadline_ms << 32) ^ core_last(group_core(p->replica.group));
}

/* It follows one batch at a time, whatever the disk does. */
static void check_producers(struct oracle *o, unsigned i, struct shard *shard, uint64_t passed_ms)
{
    struct seen_space *s = space_of(o, i, shard_wal(shard));
    const struct partition *next = NULL;

    list_for_each (pos, &shard_partitions(shard)->held_for_cleaner) {
        const struct partition *p = list_entry(pos, struct partition, held_link);
        if (p->replica.id == s->held_group && first_batch(p) == s->held_batch) {
            s->held_ms += passed_ms;
            if (s->held_ms > PRODUCER_WAIT_MAX_MS) {
                oracle_violation(o,
                                 "space: a batch of group %" PRIu64 " has waited %" PRIu64 " ms for node %u's cleaner",
                                 s->held_group, s->held_ms, i + 1);
            }
            return;
        }
        next = next == NULL && first_batch(p) != 0 ? p : next;
    }
    s->held_group = next != NULL ? next->replica.id : 0;
    s->held_batch = next != NULL ? first_batch(next) : 0;
    s->held_ms = 0;
    o->counts.producer_waits += next != NULL;
}

void oracle_check_space(struct oracle *o, unsigned i, struct shard *shard)
{
    const struct wal *wal = shard_wal(shard);
    struct seen_space *s = space_of(o, i, wal);
    uint64_t now_ms = env_now_ms(wal->env);
    uint64_t passed_ms = MIN(now_ms - s->looked_ms, TURN_GAP_MS);
    bool looks = passed_ms >= LOOK_MS && !o->leaving[i];

    o->counts.packs_dropped += s->packs - MIN(s->packs, wal->stats.packs);
    s->packs = wal->stats.packs;
    for (enum wal_writer writer = 0; writer < WAL_FOR_METADATA; writer++) {
        struct seen_writer *w = &s->writers[writer];
        if (w->asked_ms == 0) {
            continue;
        }
        if (now_ms > w->asked_ms + ASK_GAP_MS || (int64_t)w->bytes <= wal_room_bytes(wal, writer)) {
            *w = (struct seen_writer){};
        } else if (looks) {
            check_writer(o, i, shard, writer, passed_ms);
        }
    }
    if (looks) {
        check_producers(o, i, shard, passed_ms);
        s->looked_ms = now_ms;
    }
}
