/* Replicas whose shard logs are short of space. Their leader learns of it, so that its owner can free some in time. A
 * follower whose log is full refuses entries, and frees what its leader has freed. See README.md, "Full followers". */
#include "proto/base/mutant.h"
#include "raft/group/internal.h"
#include "raft/wal/wal.h"

void group_host_space(struct group_host *host, enum group_space space)
{
    host->space = space;
}

static bool counts(const struct group *g, const struct group_peer *peer, bool with_learners)
{
    const struct core_member *member = core_config_find(core_config(g->core), peer->replica);

    return member != NULL && (with_learners || member->role == CORE_VOTER) && nodes_lives(g->host, peer->node);
}

enum group_space group_space(const struct group *g, bool with_learners, uint32_t *node)
{
    enum group_space worst = g->host->space;

    *node = g->host->params.node;
    for (const struct group_peer *peer = g->peers; peer != NULL; peer = peer->next) {
        if (peer->space > worst && counts(g, peer, with_learners)) {
            worst = peer->space;
            *node = peer->node;
        }
    }
    return worst;
}

void group_set_lifetime(struct group *g, uint64_t lifetime_ms)
{
    if (g->state == GROUP_OPEN) {
        wal_group_set_lifetime(g->wal, lifetime_ms);
    }
}

void group_ask_space(struct group *g)
{
    if (g->state == GROUP_OPEN) {
        group_wake(g);
    }
}

void group_tell_space(struct group *g)
{
    const struct core_member *leader;

    if (g->host->space == GROUP_SPACE_ENOUGH || g->state != GROUP_OPEN || !g->asleep) {
        return;
    }
    leader = nodes_living_leader(g);
    if (leader != NULL) {
        word_say(g, WORD_ASK, leader);
    }
}

/* ---- which records a leader takes -------------------------------------------------------------------------------- */

/* A replica may be gone while its node lives. */
static bool answers(const struct group *g, const struct group_peer *peer)
{
    return peer->asked_ms == 0 || g->host->now_ms < peer->asked_ms + GROUP_BEHIND_MS;
}

static bool is_full(const struct group_peer *peer)
{
    return peer->full;
}

static bool is_nearly_full(const struct group_peer *peer)
{
    return peer->space == GROUP_SPACE_NEARLY_FULL;
}

/* If the voters that work are no majority without those that @lack room, the node of one of these; else 0. */
static uint32_t needed_voter(const struct group *g, bool (*lacks)(const struct group_peer *peer))
{
    size_t able = 1; /* the leader */
    uint32_t node = 0;

    for (const struct group_peer *peer = g->peers; peer != NULL; peer = peer->next) {
        node = lacks(peer) && counts(g, peer, false) ? peer->node : node;
    }
    if (node == 0) {
        return 0;
    }
    for (const struct group_peer *peer = g->peers; peer != NULL; peer = peer->next) {
        able += peer->replica != g->replica && !lacks(peer) && counts(g, peer, false) && answers(g, peer);
    }
    return able > core_config_voters(core_config(g->core)) / 2 ? 0 : node;
}

uint32_t group_full_voter(const struct group *g)
{
    return needed_voter(g, is_full);
}

/* Once it is full, batches are refused, and need not wait for that. */
bool space_runs_out(const struct group *g)
{
    return needed_voter(g, is_nearly_full) != 0 && group_full_voter(g) == 0;
}

/* ---- which entries a follower takes ------------------------------------------------------------------------------ */

/* Batches that the extract stands for do not count: they can be freed as soon as they are applied. */
static bool has_batch(const struct group *g, struct entry *const *entries, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        if (entries[i]->kind == ENTRY_BATCH && entries[i]->index > g->extracts.now.index) {
            return true;
        }
    }
    return false;
}

/* Whether the other replicas have not committed the next entry either, although it was refused here a while ago. */
static bool blocks_group(struct group *g, uint64_t commit)
{
    if (g->no_room.last != core_last(g->core) || commit > g->no_room.last) {
        g->no_room.last = core_last(g->core);
        g->no_room.ms = g->host->now_ms;
    }
    return g->host->now_ms - g->no_room.ms >= GROUP_LEVEL_MS;
}

/* No acknowledgement waits for the entries of a learner, or for old ones that are committed already. */
static bool is_copy(const struct group *g, uint64_t commit, const struct entry *last)
{
    const struct core_member *self = core_config_find(core_config(g->core), g->replica);

    return self == NULL || self->role != CORE_VOTER ||
           (last->index <= commit && last->time_ms < env_wall_ms(g->host->env) - GROUP_BEHIND_MS);
}

static bool has_room(struct group *g, enum wal_writer writer)
{
    g->no_room.writer = writer;
    return wal_room(g->host->wal, writer, 0) == 0;
}

/* Whether the first of @entries gets its space, of whatever size it is: its leader has taken it. Without barriers and
 * commands nobody could read or delete, so they get the very last room (I8). So do batches that stand in their way. */
static bool takes_first(struct group *g, uint64_t commit, struct entry *const *entries, size_t n)
{
    struct wal_space space;

    if (g->wal_writer == WAL_FOR_METADATA) {
        return true;
    }
    if (!has_batch(g, entries, n)) {
        if (has_room(g, WAL_FOR_COMMANDS)) {
            return true;
        }
        /* An operator may have set the limit below what the logs hold. */
        wal_space(g->host->wal, &space);
        return blocks_group(g, commit) && !space.by_disk && !MUTANT(FULL_REFUSES_COMMANDS);
    }
    /* A copy arrives unpacked and faster than the cleaner works, so it would take the room of producers. */
    if (wal_room_bytes(g->host->wal, WAL_FOR_BULK) < 0 && is_copy(g, commit, entries[n - 1]) &&
        wal_room(g->host->wal, WAL_FOR_BULK, 0) == ERR_BUSY && !MUTANT(COPIES_OUTRUN_CLEANER)) {
        g->no_room.writer = WAL_FOR_BULK;
        return false;
    }
    return has_room(g, g->wal_writer) || (blocks_group(g, commit) && has_room(g, WAL_FOR_BLOCKING));
}

/* One message can be larger than a small reserve. If it filled the disk, not even a deletion could be written. */
static size_t reserve_fitting(struct group *g, struct entry *const *entries, size_t n)
{
    enum wal_writer writer = g->wal_writer == WAL_FOR_METADATA ? WAL_FOR_STEPS : g->no_room.writer;
    int64_t room = wal_room_bytes(g->host->wal, writer);
    uint64_t last = core_last(g->core);
    uint64_t bytes = 0;
    size_t taken = 0;

    for (; taken < n; taken++) {
        uint64_t more = entries[taken]->index > last ? entry_log_bytes(entries[taken]->length) : 0;
        if (bytes > 0 && (int64_t)(bytes + more) > room && !MUTANT(FULL_TAKES_WHOLE_MESSAGE)) {
            break;
        }
        bytes += more;
    }
    wal_take_room(g->host->wal, bytes);
    return taken;
}

size_t space_takes(struct group *g, uint64_t commit, struct entry *const *entries, size_t n)
{
    g->no_room.refuses = !takes_first(g, commit, entries, n);
    return g->no_room.refuses ? 0 : reserve_fitting(g, entries, n);
}

/* A leader sends a full follower only little. So one that waits for its cleaner says the same, until it can go on. */
bool space_is_full(struct group *g)
{
    return wal_is_full(g->host->wal) ||
           (g->no_room.refuses && wal_room(g->host->wal, g->no_room.writer, 0) == ERR_BUSY);
}

/* ---- what a full follower may free ------------------------------------------------------------------------------- */

void space_ask_leader(struct group *g)
{
    if (g->host->space != GROUP_SPACE_NEARLY_FULL || g->ops->forget == NULL || g->host->now_ms < g->no_room.ask_ms ||
        !wal_is_full(g->host->wal)) {
        return;
    }
    uint64_t leader = core_leader(g->core);

    if (MUTANT(FULL_ASKS_ONLY_MEMBERS) && core_config_find(core_config(g->core), leader) == NULL) {
        return;
    }
    if (leader != 0 && leader != g->replica) {
        g->no_room.ask_ms = g->host->now_ms + NO_ROOM_ASK_MS;
        word_answer(g, WORD_NO_ROOM, leader);
    }
}

static void answer(struct group *g, uint64_t replica)
{
    const struct core_member *follower = core_config_find(core_config(g->core), replica);

    if (follower == NULL || !g->ready) {
        return;
    }
    word_say(g, WORD_START, follower);
    if (g->extracts.now.index != 0) {
        word_say(g, WORD_EXTRACT, follower);
    }
    if (g->sealed != NULL) {
        word_say(g, WORD_FLOOR, follower);
    }
}

/* Each answer follows from committed commands, so it stays true however late it comes. This replica can lead only after
 * it has applied them too (Raft 5.4.1), unless an operator forces it to. */
void space_word(struct group *g, const struct word *word)
{
    if (g->ops->forget == NULL || core_failed(g->core)) {
        return;
    }
    if (word->type == WORD_NO_ROOM) {
        answer(g, word->from);
        return;
    }
    if (core_leader(g->core) != word->from) {
        return;
    }
    if (word->type == WORD_START && !MUTANT(FULL_KEEPS_RECORDS)) {
        g->ops->forget(g->data, MUTANT(FULL_FREES_TOO_MUCH) ? INT64_MAX : (int64_t)word->last);
        group_free_space(g);
    } else if (word->type == WORD_FLOOR && g->sealed != NULL && !MUTANT(FULL_KEEPS_FILES)) {
        sealed_need(g, word->last, 0);
    } else if (word->type == WORD_EXTRACT && g->no_room.refuses && word->last > g->extracts.now.index &&
               !MUTANT(FULL_KEEPS_DIRTY_LOG)) {
        install_mend(g, word->from, word->last);
    }
}
