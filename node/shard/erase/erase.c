/* A shard's part in a round of erasure. It acts only when the hub polls it. */
#include "node/shard/erase/erase.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <sys/param.h>

#include "node/shard/coordinator/coordinator_replica.h"
#include "node/shard/erase/erase_partition.h"
#include "node/shard/partition/partition_internal.h"
#include "node/shard/partition/pass_room.h"
#include "proto/base/mutant.h"
#include "raft/group/snapshot/cut.h"
#include "raft/wal/wal.h"
#include "raft/wal/wal_purge.h"

/* Each command is followed by a snapshot on every replica, so thousands at once would delay producers. */
#define COMMANDS_PER_POLL 128
#define CLEANER_MS 60000 /* a cleaner that gains no room in this time will not make enough for a pass */

/* Where the metadata or a coordinator had applied everything that was deleted before the round. */
struct goal {
    uint64_t round;
    uint64_t replica;
    uint64_t index;
};

/* Of the passes that cannot begin until the cleaner has made room. */
struct room_wait {
    uint64_t asked_ms;    /* 0: none waits */
    uint64_t least_bytes; /* the log has not been smaller during the wait ... */
    uint64_t gained_ms;   /* ... and became so small at this time */
};

/* It exists from the first poll or wait on. */
struct erase_shard {
    uint64_t epoch_base;
    uint64_t watched_round; /* these two: at the last wal_purge_watch() */
    uint64_t watched_epoch;
    uint64_t clean_round; /* the shard was clean for this round ... */
    uint64_t clean_epoch; /* ... in this epoch, and its own work cannot change that */
    int64_t once_ms;
    struct room_wait room_wait;
    struct goal goals[METADATA_COORDINATOR_GROUP_FIRST + METADATA_COORDINATORS_MAX]; /* by group id */
    struct group_proposal proposals[COMMANDS_PER_POLL];                              /* free: without an entry */
};

struct polling {
    struct shard *shard;
    struct erase_shard *state;
    struct erase_poll *poll;
    bool is_copying; /* a replica is moving its records to new files, or is about to */
    bool has_excepted;
    uint32_t n_excepted; /* of poll->n_held */
};

const char *erase_reason_text(enum erase_reason reason)
{
    static const char *const texts[ERASE_REASONS] = {
        [ERASE_NOT_HELD] = "nothing holds it up",
        [ERASE_STOPPED] = "the replica is damaged or unfinished, and has not been replaced yet",
        [ERASE_UNREADABLE] = "corrupt entries have not been repaired yet",
        [ERASE_FULL] = "the log has no room to copy the remaining records",
        [ERASE_FILE_FAILED] = "a file of the log cannot be written or deleted",
        [ERASE_COPY_FAILED] = "copying the remaining records has failed, and will be tried again",
        [ERASE_CLOCKS] = "compaction waits until the clocks of most nodes agree",
        [ERASE_FROZEN] = "a restore has not finished: run \"cairn restore finish\" or \"cairn restore cancel\"",
        [ERASE_TRANSACTION] = "a transaction is open",
        [ERASE_MIN_LAG] = "records are younger than min.compaction.lag.ms",
        [ERASE_TOMBSTONES] = "tombstones are younger than delete.retention.ms",
        [ERASE_UPLOADS] = "records are not in the bucket yet",
        [ERASE_BACKUP] = "the log keeps its entries for the backup, for a few times backup.interval.ms",
        [ERASE_UNWANTED] = "the replica was purged or moved, but has not been deleted yet",
        [ERASE_BEHIND] = "the replica is catching up, or has no leader",
        [ERASE_RETENTION] = "waiting for retention, which may make copying unnecessary",
        [ERASE_COUNTING] = "the leader is counting the records of the keys",
        [ERASE_COPYING] = "the remaining records are being copied",
        [ERASE_CUTTING] = "the log has not been cut yet",
        [ERASE_REPLACING] = "old files are being replaced",
    };

    return reason < ERASE_REASONS ? texts[reason] : "";
}

static void hold(struct erase_poll *poll, uint64_t group, enum erase_reason reason)
{
    uint32_t i = MIN(poll->n_held, ERASE_HOLDS_MAX);

    if (reason == ERASE_NOT_HELD) {
        return;
    }
    for (; i > 0 && poll->holds[i - 1].reason > reason; i--) {
        if (i < ERASE_HOLDS_MAX) {
            poll->holds[i] = poll->holds[i - 1];
        }
    }
    if (i < ERASE_HOLDS_MAX) {
        poll->holds[i] = (struct erase_hold){group, reason};
    }
    poll->n_held++;
}

static int compare_groups(const void *left, const void *right)
{
    uint64_t a = *(const uint64_t *)left;
    uint64_t b = ((const struct erase_group *)right)->group;

    return (a > b) - (a < b);
}

/* NULL: this node should have no replica of it. */
static struct erase_group *find_group(const struct erase_poll *poll, uint64_t group)
{
    return poll->n_groups == 0 ? NULL
                               : bsearch(&group, poll->groups, poll->n_groups, sizeof *poll->groups, compare_groups);
}

/* ---- the leaders' commands --------------------------------------------------------------------------------------- */

static void proposed(struct group_proposal *proposal, int status)
{
    proposal->entry = NULL; /* after an error, the next poll tries again */
}

static struct entry *coordinator_command(struct replica *r, const struct erase_rounds *rounds)
{
    Cairn__Command__ConsumerGroupCommand command = CAIRN__COMMAND__CONSUMER_GROUP_COMMAND__INIT;

    if (rounds->newest <= MAX(rounds->clean, consumer_groups_erase_round(r->fsm))) {
        return NULL;
    }
    command.kind_case = CAIRN__COMMAND__CONSUMER_GROUP_COMMAND__KIND_ERASE_ROUND;
    command.erase_round = rounds->newest;
    struct entry *entry = consumer_groups_entry(&command);
    if (entry != NULL) {
        entry->base_offset = -1;
    }
    return entry;
}

static struct entry *partition_command(struct replica *r, const struct erase_poll *poll)
{
    const struct erase_group *wanted = find_group(poll, r->id);
    struct erase_rounds rounds = poll->rounds;

    if (wanted == NULL) {
        return NULL; /* nothing says whether its topic is held */
    }
    rounds.clean = wanted->is_held && !MUTANT(ERASE_FORGETS_HELD_KEYS) ? 0 : rounds.clean;
    return erase_partition_command(container_of(r, struct partition, replica), &rounds);
}

static void propose_commands(struct shard *shard, struct erase_shard *state, const struct erase_poll *poll)
{
    struct group_proposal *proposal = state->proposals;

    for (struct replica *r = shard->replicas; r != NULL; r = r->hh.next) {
        while (proposal->entry != NULL) {
            if (++proposal == state->proposals + COMMANDS_PER_POLL) {
                return;
            }
        }
        if (!r->ready) {
            continue;
        }
        struct entry *entry =
            r->kind == &partition_kind ? partition_command(r, poll) : coordinator_command(r, &poll->rounds);
        *proposal = (struct group_proposal){.entry = entry, .done = proposed};
        if (entry != NULL && group_propose(r->group, proposal) != 0) {
            entry_release(entry);
            proposal->entry = NULL;
        }
    }
}

/* ---- step 1: cutting the logs ------------------------------------------------------------------------------------ */

/* For the metadata and the coordinators, whose states have all that they need. */
static enum erase_reason cut_at_snapshot(const struct polling *polling, struct group *g)
{
    struct group_info info;

    group_info(g, &info);
    struct goal *goal = &polling->state->goals[info.group];
    if (goal->round != polling->poll->rounds.newest || goal->replica != info.replica) {
        *goal = (struct goal){polling->poll->rounds.newest, info.replica, info.applied};
    }
    if (group_is_cut_after(g, goal->index, 0)) {
        return ERASE_NOT_HELD;
    }
    (void)group_cut_after(g, goal->index);
    return group_cut_awaits_export(g) ? ERASE_BACKUP : ERASE_CUTTING;
}

static enum erase_reason step(const struct polling *polling, uint64_t group, const struct erase_group *wanted)
{
    struct erase_poll *poll = polling->poll;
    struct group *g = group_host_find(polling->shard->host, group);
    struct replica *r = replica_find(polling->shard, group, NULL);
    bool is_partition = group != METADATA_GROUP && !metadata_is_coordinator(group);

    if (is_partition && group >= poll->rounds.group_end) {
        return ERASE_NOT_HELD;
    }
    if (is_partition && wanted == NULL) {
        return MUTANT(ERASE_SKIPS_STOPPED) ? ERASE_NOT_HELD : ERASE_UNWANTED;
    }
    if (g == NULL || (r != NULL && r->failed)) {
        return MUTANT(ERASE_SKIPS_STOPPED) ? ERASE_NOT_HELD : ERASE_STOPPED;
    }
    if (is_partition) {
        struct partition *p = container_of(r, struct partition, replica);
        int64_t once_ms = wanted->is_excepted ? INT64_MAX : erase_partition_once_ms(p);
        poll->once_ms = MIN(poll->once_ms, once_ms);
        return erase_partition_step(p, &poll->rounds);
    }
    if (r != NULL && MUTANT(ERASE_SKIPS_COORDINATORS)) {
        return ERASE_NOT_HELD;
    }
    return r != NULL && consumer_groups_erase_round(r->fsm) < poll->rounds.newest ? ERASE_BEHIND
                                                                                  : cut_at_snapshot(polling, g);
}

/* It goes by the shard log, which also has the replicas that do not run. Their other logs are deleted with them. */
static void step_log(void *data, struct wal_group *log)
{
    struct polling *polling = data;
    struct erase_poll *poll = polling->poll;
    struct wal_group_info info;

    wal_group_info(log, &info);
    struct erase_group *wanted = find_group(poll, info.group);
    bool is_covered = poll->rounds.newest > poll->rounds.clean || (wanted != NULL && wanted->is_held);
    if (info.tombstone || info.group != group_of_log(info.group) || !is_covered) {
        return;
    }
    enum erase_reason reason = step(polling, info.group, wanted);
    hold(poll, info.group, reason);
    const uint64_t logs[] = {info.group, info.group | GROUP_STATE_LOG, info.group | GROUP_EXTRACT_LOG};
    for (size_t i = 0; i < sizeof logs / sizeof *logs; i++) {
        wal_purge_note_clean(polling->shard->wal, logs[i], reason == ERASE_NOT_HELD);
    }
    if (wanted == NULL || !wanted->is_excepted) {
        polling->is_copying |= reason == ERASE_BEHIND || reason == ERASE_COPYING || reason == ERASE_CUTTING;
    }
    if (wanted != NULL && !metadata_is_coordinator(info.group)) {
        wanted->reason = reason;
        polling->has_excepted = polling->has_excepted || wanted->is_excepted;
        polling->n_excepted += wanted->is_excepted && reason != ERASE_NOT_HELD;
    }
}

/* Returns polling.is_copying for a round that is not clean yet. */
static bool cut_logs(struct shard *shard, struct erase_shard *state, struct erase_poll *poll)
{
    struct polling polling = {.shard = shard, .state = state, .poll = poll};

    if (state->watched_round != poll->rounds.newest || state->watched_epoch != poll->epoch) {
        state->watched_round = poll->rounds.newest;
        state->watched_epoch = poll->epoch;
        wal_purge_watch(shard->wal);
    }
    wal_group_each(shard->wal, step_log, &polling);
    if (poll->rounds.newest == poll->rounds.clean) {
        return false;
    }
    if (poll->n_held == polling.n_excepted && !wal_is_settled(shard->wal)) {
        hold(poll, 0, ERASE_CUTTING);
    }
    if (poll->n_held == polling.n_excepted) {
        poll->clean = poll->rounds.newest;
    }
    if (poll->n_held == 0 && !polling.has_excepted) {
        state->clean_round = poll->rounds.newest;
        state->clean_epoch = poll->epoch;
        state->once_ms = poll->once_ms;
    }
    if (state->clean_round == poll->rounds.newest && state->clean_epoch == poll->epoch) {
        poll->clean = poll->rounds.newest;
        poll->once_ms = state->once_ms;
        poll->n_held = 0;
    }
    return polling.is_copying;
}

/* ---- step 2: replacing the files --------------------------------------------------------------------------------- */

/* What the newest round copies anyway is not carried before, neither by the cleaner nor for an earlier round. */
static void replace_files(struct shard *shard, struct erase_poll *poll, bool is_copying)
{
    static const enum erase_reason reasons[] = {
        [WAL_PURGE_IDLE] = ERASE_NOT_HELD,      [WAL_PURGE_BUSY] = ERASE_REPLACING,
        [WAL_PURGE_FULL] = ERASE_FULL,          [WAL_PURGE_UNREADABLE] = ERASE_UNREADABLE,
        [WAL_PURGE_FAILED] = ERASE_FILE_FAILED,
    };
    struct wal_purge_status status;

    wal_purge_expect(shard->wal, is_copying, poll->rounds.newest > poll->rounds.clean);
    wal_purge(shard->wal, is_copying ? 0 : poll->rounds.clean, poll->rounds.replace_in_ms, &status);
    poll->done = status.done;
    poll->left_bytes = status.left_bytes;
    hold(poll, 0, reasons[status.state]);
}

/* NULL: out of memory. */
static struct erase_shard *state_of(struct shard *shard)
{
    struct erase_shard *state = shard->of_kind[REPLICA_ERASE];

    if (state == NULL) {
        state = calloc(1, sizeof *state);
        shard->of_kind[REPLICA_ERASE] = state;
    }
    if (state != NULL && state->epoch_base == 0) {
        state->epoch_base = env_random(shard->env) | 1;
    }
    return state;
}

/* Steady writes keep the cleaner busy for ever, also if the dead bytes that are in the way are only padding, or are in
 * open files. So it must make the log smaller. That is measured anew after each pass, which leaves it new work. */
static bool cleaner_gains_room(struct shard *shard, struct room_wait *wait)
{
    uint64_t now_ms = env_now_ms(shard->env);
    bool is_new = wait->asked_ms == 0 || now_ms >= wait->asked_ms + CLEANER_MS;
    struct wal_space space;

    wal_space(shard->wal, &space);
    if (is_new || atomic_load(&shard->directory->is_rewriting) || space.used_bytes < wait->least_bytes) {
        wait->least_bytes = space.used_bytes;
        wait->gained_ms = now_ms;
    }
    wait->asked_ms = now_ms;
    return now_ms < wait->gained_ms + CLEANER_MS || MUTANT(ERASE_AWAITS_CLEANER_FOR_EVER);
}

enum erase_reason erase_request_room(struct partition *p, int64_t end)
{
    struct shard *shard = p->replica.shard;
    int rv = pass_room_request(p, end);
    struct erase_shard *state = rv == ERR_BUSY ? state_of(shard) : shard->of_kind[REPLICA_ERASE];

    if (rv == 0 && state != NULL) {
        state->room_wait.asked_ms = 0;
    }
    if (rv == ERR_BUSY && (state == NULL || cleaner_gains_room(shard, &state->room_wait))) {
        return ERASE_COPYING;
    }
    return rv == 0 ? ERASE_NOT_HELD : ERASE_FULL;
}

void erase_poll_run(struct shard *shard, struct shard_op *op)
{
    struct erase_poll *poll = container_of(op, struct erase_poll, op);
    struct erase_shard *state = list_empty(&shard->hook.link) ? NULL : state_of(shard);

    poll->clean = poll->rounds.clean;
    poll->epoch = 0;
    poll->once_ms = INT64_MAX;
    poll->done = 0;
    poll->left_bytes = 0;
    poll->n_held = 0;
    if (state == NULL) { /* the shard is closing, or has no memory */
        hold(poll, 0, ERASE_BEHIND);
        shard_op_complete(op);
        return;
    }
    poll->epoch = state->epoch_base + shard->replica_changes + group_host_copied(shard->host);
    propose_commands(shard, state, poll);
    bool is_copying = cut_logs(shard, state, poll);
    replace_files(shard, poll, is_copying);
    shard_op_complete(op);
}

static void on_shard_free(struct shard *shard)
{
    free(shard->of_kind[REPLICA_ERASE]);
}

const struct replica_kind erase_kind = {.id = REPLICA_ERASE, .shard_free = on_shard_free};
