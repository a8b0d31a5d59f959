/* Runs all groups of a shard: their turns, their messages, and the close. */
#include "proto/base/mutant.h"
#include "proto/base/prefetch.h"
#include "raft/env/env_progress.h"
#include "raft/group/internal.h"
#include "raft/wal/wal.h"

#include <assert.h>
#include <stdlib.h>

#define PREFETCH_GROUPS_MIN 32 /* fewer stay in the CPU's cache */

static_assert(sizeof(((struct wal_read *)0)->impl) >= sizeof(struct list), "a refused read is kept in a list");

void host_now(struct group_host *host)
{
    if (host->now_stale) {
        host->now_ms = env_now_ms(host->env);
        host->now_stale = false;
    }
}

int64_t group_entry_time(const struct group *g)
{
    struct env *env = g->host->env;
    const struct group_clock *clock = g->host->params.clock;
    int64_t now_ms;

    if (clock == NULL || MUTANT(STAMP_BY_OWN_CLOCK)) {
        now_ms = env_wall_ms(env);
    } else {
        bool heard = atomic_load_explicit(&clock->heard, memory_order_acquire);

        now_ms = atomic_load_explicit(&clock->ahead_ms, memory_order_relaxed) + (int64_t)env_now_ms(env);
        /* A group's only voter leads as soon as it has started, perhaps with a clock that is days ahead. An entry's
         * time can't be taken back, so until another node has told its clock, the group's time waits. */
        if (!heard && g->time_ms != 0 && now_ms - g->time_ms > TIME_JUMP_MAX_MS) {
            return g->time_ms;
        }
    }
    return now_ms > g->time_ms ? now_ms : g->time_ms;
}

void group_dirty(struct group *g)
{
    if (list_empty(&g->dirty_link)) {
        list_push_back(&g->host->dirty, &g->dirty_link);
        env_wake(g->host->env);
    }
}

void group_prefetch(const struct group *g)
{
    if (g->host->table.n < PREFETCH_GROUPS_MIN || g->core == NULL) {
        return;
    }
    prefetch(g, sizeof(*g));
    prefetch(g->peers, sizeof(*g->peers));
    prefetch(g->wal, 4 * PREFETCH_LINE_BYTES);
    prefetch(g->data, 4 * PREFETCH_LINE_BYTES);
    core_prefetch(g->core);
    if (g->peers != NULL) {
        prefetch(g->peers->next, sizeof(*g->peers));
    }
}

static void host_free(struct group_host *host)
{
    struct list *node;

    group_table_free(&host->table);
    windows_free(host);
    while ((node = list_pop_front(&host->write_pool)) != NULL) {
        struct group_write *w = list_entry(node, struct group_write, link);
        free(w->write.entries);
        free(w);
    }
    free(host);
}

void host_unref(struct group_host *host)
{
    assert(host->outstanding > 0);
    assert(host->outstanding > host->reads);
    if (--host->outstanding == 0 && host->closed) {
        host_free(host);
    }
}

static struct wal_read *refused_read(struct list *node)
{
    return container_of(node, struct wal_read, impl);
}

static void refused_end(struct group_host *host, int status)
{
    struct list refused;
    struct list *node;

    list_init(&refused);
    list_splice_back(&refused, &host->refused);
    while ((node = list_pop_front(&refused)) != NULL) {
        struct wal_read *read = refused_read(node);
        read->done(read, status);
    }
}

static void on_turn(struct env_hook *hook)
{
    struct group_host *host = container_of(hook, struct group_host, hook);
    uint32_t budget = TURN_APPLY_ENTRIES;
    struct list dirty;
    struct list *node;

    list_init(&dirty);
    if (!list_empty(&host->dirty) || !list_empty(&host->io_answered) || !list_empty(&host->standing)) {
        host_now(host);
    }
    stand_turn(host);
    for (int pass = 0; pass < TURN_PASSES; pass++) {
        io_deliver(host);
        if (list_empty(&host->dirty)) {
            break;
        }
        list_splice_back(&dirty, &host->dirty);
        while ((node = list_pop_front(&dirty)) != NULL) {
            struct group *g = list_entry(node, struct group, dirty_link);
            group_prefetch(g);
            group_turn(g, &budget);
            env_progress(host->env);
        }
    }
    windows_turn(host);
    snapshots_sweep(host);
    refused_end(host, ERR_NOT_FOUND);
    if (!list_empty(&host->dirty) || !list_empty(&host->io_answered)) {
        env_wake(host->env); /* the rest runs in the next turn, after other work */
    }
    host->now_stale = true;
}

/* The group of a state log is gone: a crash came between the deletion of the two. */
static void delete_stray(void *data, struct wal_group *log)
{
    struct group_host *host = data;
    struct wal_group_info info;
    struct wal_group *g;
    uint64_t id;

    wal_group_info(log, &info);
    id = info.group;
    if ((info.group & GROUP_STATE_LOG) == 0) {
        return;
    }
    g = wal_group_find(host->wal, group_of_log(id));
    if (g != NULL) {
        wal_group_info(g, &info);
    }
    if (g == NULL || info.tombstone) {
        side_log_delete(host, id);
    }
}

static void on_corrupt(void *data, const struct wal_read *read)
{
    struct group *g = group_host_find(data, group_of_log(read->group));

    if (g != NULL && group_log_is_sealed(read->group)) {
        sealed_rotted(g, read->group);
    } else if (g != NULL) {
        group_suspect(g, read);
    }
}

int group_host_open(const struct group_host_params *params, struct group_host **out)
{
    struct group_host *host = calloc(1, sizeof(*host));

    if (host == NULL) {
        return ERR_NOMEM;
    }
    host->params = *params;
    host->env = params->env;
    host->wal = params->wal;
    list_init(&host->dirty);
    list_init(&host->standing);
    list_init(&host->keeping);
    list_init(&host->write_pool);
    list_init(&host->orphans);
    list_init(&host->orphan_ios);
    list_init(&host->io_waiting);
    list_init(&host->io_failed);
    list_init(&host->io_answered);
    list_init(&host->refused);
    list_init(&host->groups);
    wheel_init(host);
    copies_init(host);
    host->now_stale = true;
    host_now(host);
    host->hook.run = on_turn;
    env_hook_add_at(host->env, &host->hook, ENV_PHASE_SUBMIT);
    wal_group_each(host->wal, delete_stray, host);
    wal_check_start(host->wal, on_corrupt, host);
    *out = host;
    return 0;
}

void group_host_close(struct group_host *host)
{
    while (!list_empty(&host->groups)) {
        group_close(list_entry(host->groups.next, struct group, link));
    }
    assert(!host->closed && host->table.n == 0 && list_empty(&host->copies.all));
    wheel_stop(host);
    env_timer_stop(host->env, &host->copies.timer);
    wal_check_stop(host->wal);
    env_hook_remove(&host->hook);
    refused_end(host, ERR_SHUTDOWN);
    host->outstanding++; /* keeps the host alive during this call */
    host->closed = true;
    io_deliver(host);
    host_unref(host);
}

static void writes_free(struct list *writes)
{
    while (!list_empty(writes)) {
        write_free(list_entry(writes->next, struct group_write, link));
    }
}

static void ios_free(struct list *ios)
{
    while (!list_empty(ios)) {
        io_free(list_entry(ios->next, struct group_io, link));
    }
}

void group_host_abandon(struct group_host *host)
{
    struct list *node;

    host->outstanding++;
    host->closed = true; /* nobody is woken any more */
    while ((node = list_pop_front(&host->groups)) != NULL) {
        struct group *g = list_entry(node, struct group, link);
        writes_free(&g->writes);
        ios_free(&g->ios);
        load_drop(g);
        apply_drop(g);
        snapshots_free(g);
        free(g->install);
        peers_free(g);
        core_close(g->core);
        while (!list_empty(&g->pending)) {
            struct group_proposal *p = list_entry(list_pop_front(&g->pending), struct group_proposal, link);
            entry_release(p->entry);
        }
        while (!list_empty(&g->queued)) {
            struct group_proposal *p = list_entry(list_pop_front(&g->queued), struct group_proposal, link);
            entry_release(p->entry);
        }
        free(g->repair);
        free(g->fail_text);
        free(g);
    }
    writes_free(&host->orphans);
    ios_free(&host->orphan_ios);
    host_free(host);
}

struct group *group_host_find(struct group_host *host, uint64_t group)
{
    return group_table_find(&host->table, group);
}

void group_host_each(struct group_host *host, void (*each)(void *data, struct group *g), void *data)
{
    list_for_each_safe(node, &host->groups) {
        each(data, list_entry(node, struct group, link));
    }
}

void group_host_stats(const struct group_host *host, struct group_host_stats *stats)
{
    *stats = host->stats;
}

/* ---- messages ---- */

bool group_addressed(struct group *g, uint32_t node, uint64_t from, uint64_t to)
{
    struct group_peer *peer;

    if (to != g->replica || from == g->replica) {
        return false;
    }
    peer = group_peer(g, from);
    if (peer != NULL && peer->member && peer->node != node) {
        return false;
    }
    if (peer != NULL) {
        peer->asked_ms = 0;
        peer->lost = false;
        peer->answered_ms = g->host->now_ms;
    }
    if (peer != NULL && !peer->member) {
        peer->node = node; /* so we can answer replicas that are not (yet) in our configuration */
    }
    return true;
}

bool group_owns(const struct group *g, struct entry *const *entries, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        if (entries[i]->group != g->id) {
            return false;
        }
    }
    return true;
}

/* Count what the followers here get, and how much of it was of no use. @last: the end of the log before. */
static void count_entries(struct group *g, struct entry *const *entries, size_t n, uint64_t last)
{
    struct group_host_stats *stats = &g->host->stats;

    for (size_t i = 0; i < n; i++) {
        uint64_t bytes = entry_log_bytes(entries[i]->length);
        stats->entry_bytes_in += bytes;
        if (entries[i]->index <= last || entries[i]->index > core_last(g->core)) {
            stats->entry_bytes_vain += bytes;
        }
    }
}

void group_take_message(struct group *g, struct core_message *m, struct entry **entries, size_t n)
{
    struct group_host *host = g->host;
    uint64_t last;
    int rv;

    /* A narrow data lane delivers a leader's entries for long after it has resigned. Each would put off the election. */
    if (m->type == CORE_APPEND && m->term == g->ended_term && !MUTANT(RESIGNED_LEADER_HEARD)) {
        return;
    }
    /* If the log is full, keep listening to the leader, but drop what does not fit. The leader sends it again. */
    size_t taken = n > 0 ? space_takes(g, m->append.commit, entries, n) : 0;
    if (taken < n) {
        host->stats.entries_refused++;
        message_shorten(m, (uint32_t)taken);
        n = taken;
    }
    last = core_last(g->core);
    feed_refused(g, m);
    words_remind(g, m);
    if (m->type == CORE_APPEND) {
        g->asks = 0;
        g->abstained_ms = 0;
        space_ask_leader(g);
    }
    rv = stand_before_vote(g, m);
    if (rv == 0) {
        rv = core_receive(g->core, m, n > 0 ? entries : NULL);
    }
    if (rv == ERR_MALFORMED) {
        host->stats.malformed++;
        return;
    }
    assert(rv == 0 || rv == ERR_SHUTDOWN);
    count_entries(g, entries, n, last);
    feed_answered(g, m);
    readers_message(g, m);
    stand_after_vote(g, m);
    group_after(g);
}

void group_host_receive(struct group_host *host, uint32_t node, uint64_t group, const uint8_t *header, size_t size,
                        struct entry **entries, size_t n)
{
    struct group *g = group_host_find(host, group);
    struct core_message m;
    int rv;

    host->stats.messages_in++;
    if (g != NULL) {
        group_prefetch(g);
    }
    if (word_is_message(header, size)) {
        word_receive(host, node, group, header, size);
        return;
    }
    if (g == NULL) {
        host->stats.unknown_group++;
        return;
    }
    if (g->state != GROUP_OPEN || g->fail_err != 0) {
        host->stats.not_open++;
        return;
    }
    if (size > 0 && header[0] == REPAIR_FORMAT) {
        repair_receive(g, node, header, size, entries, n);
        return;
    }
    if (size > 0 && header[0] == RELAY_FORMAT) {
        relay_receive(g, node, header, size, entries, n);
        return;
    }
    if (size > 0 && header[0] == SEALED_FORMAT) {
        sealed_receive(g, node, header, size, entries, n);
        return;
    }
    if (install_is_message(header, size)) {
        install_receive(g, node, header, size, entries, n);
        return;
    }
    rv = core_message_decode(header, size, &m);
    if (rv != 0 || n != (m.type == CORE_APPEND ? m.append.n : 0)) {
        host->stats.malformed++;
        return;
    }
    if (MUTANT(WRONG_GROUP) && host->stats.messages_in % 64 == 0 && g->link.next != &host->groups) {
        g = list_entry(g->link.next, struct group, link);
        m.to = g->replica;
        if (g->state != GROUP_OPEN || g->fail_err != 0) {
            return;
        }
    } else if (!group_addressed(g, node, m.from, m.to) || !group_owns(g, entries, n)) {
        host->stats.misdirected++;
        return;
    }
    /* A replica without a log has no term yet: it takes whatever its group has come to. */
    if (core_last(g->core) > 0 && m.term > core_term(g->core) + GROUP_TERM_REACH) {
        host->stats.malformed++;
        return;
    }
    host_now(host);
    if (m.type == CORE_TIMEOUT_NOW && nodes_may_be_late(host, node)) {
        return; /* the leader has given up this hand-over and written on. An election would only depose it */
    }
    if (m.type == CORE_TIMEOUT_NOW && wal_flush_ms(host->wal) >= CORE_ELECTION_TIMEOUT_MS &&
        !MUTANT(STALLED_REPLICA_TAKES_OVER)) {
        return; /* the same would be true by the time that this stalled disk has stored the vote */
    }
    /* A leader sleeps on only if a follower repeats what it said before. Followers wake when something in the core
     * changes. */
    if (core_role(g->core) == CORE_LEADER && (m.type != CORE_APPEND_RESULT || m.append_result.rejected != 0)) {
        group_wake(g);
    }
    if (m.type == CORE_INSTALL) {
        space_ask_leader(g);
        install_offered(g, node, &m);
        return;
    }
    group_take_message(g, &m, entries, n);
}
