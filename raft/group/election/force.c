#include "raft/group/election/force.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "proto/base/mutant.h"
#include "raft/group/import.h"
#include "raft/group/internal.h"

/* NULL: the shard log has no such group, or only its tombstone or an unfinished import. */
static struct wal_group *find_log(struct group_host *host, uint64_t group, struct wal_group_info *info)
{
    struct wal_group *log = wal_group_find(host->wal, group);

    if (log == NULL) {
        return NULL;
    }
    wal_group_info(log, info);
    return info->tombstone || import_is_unfinished(info) ? NULL : log;
}

/* ---- what is left ----------------------------------------------------------------------------------------------- */

bool group_lacks_extracted(const struct group *g, uint64_t last)
{
    const struct group_extract *x = &g->extracts.now;

    return g->applied < x->index && (last <= x->index || wal_group_term(g->wal, x->index) != x->term) &&
           !MUTANT(RECOVERY_IGNORES_EXTRACT);
}

static void examined(struct group_remains *r, int error)
{
    struct group_host *host = r->host;
    const struct group *g = error == 0 ? group_host_find(host, r->group) : NULL;

    if (g != NULL && group_lacks_extracted(g, r->last)) {
        r->last = g->extracts.now.index;
        r->last_term = g->extracts.now.term;
        r->extract_mark = g->extracts.now.mark;
    }
    r->error = error;
    r->done(r);
    host_unref(host);
}

static void on_read(struct wal_read *read, int status)
{
    struct group_remains *r = container_of(read, struct group_remains, read);
    struct entry **entries = status == 0 ? read->entries : NULL;
    uint32_t n = status == 0 ? read->n : 0;

    if (r->host->closed || status == ERR_NOMEM) {
        examined(r, r->host->closed ? ERR_SHUTDOWN : status);
    } else {
        r->step(r, status);
    }
    for (uint32_t i = 0; i < n; i++) {
        entry_release(entries[i]);
    }
    free(entries);
}

static void read_on(struct group_remains *r, uint64_t log, uint64_t first, uint32_t n,
                    void (*step)(struct group_remains *r, int status))
{
    r->read = (struct wal_read){.group = log, .first = first, .n_max = n, .bytes_max = READ_BYTES, .done = on_read};
    r->step = step;
    if (wal_read(r->host->wal, &r->read)) {
        on_read(&r->read, 0);
    }
}

/* The last entry of @kind up to @last. 0: there is none. */
static uint64_t last_of_kind(struct group_host *host, uint64_t group, uint64_t last, uint8_t kind)
{
    struct wal_group_info info;
    const struct wal_group *log = find_log(host, group, &info);

    if (log == NULL) {
        return 0;
    }
    for (uint64_t i = last < info.last_index ? last : info.last_index; i >= info.first_index; i--) {
        if (wal_group_kind(log, i) == kind) {
            return i;
        }
    }
    return 0;
}

static void on_newest(struct group_remains *r, int status)
{
    if (status == 0) {
        r->newest = entry_acquire(r->read.entries[0]);
    }
    examined(r, 0);
}

static void read_newest(struct group_remains *r)
{
    read_on(r, r->group, last_of_kind(r->host, r->group, r->last, r->kind), 1, on_newest);
}

/* After a read has failed, entries are read one by one until the damaged one is passed. */
static void on_dropped(struct group_remains *r, int status)
{
    struct wal_group_info info;
    const struct wal_group *log = find_log(r->host, r->group, &info);
    bool passes = status != 0 && r->read.n_max == 1;
    uint64_t next = r->read.first + (status == 0 ? r->read.n : passes);
    uint32_t n = status == 0 ? r->read.n_max : passes ? WAL_READ_ENTRIES_MAX : 1;

    for (uint32_t i = 0; status == 0 && i < r->read.n; i++) {
        r->dropped(r, r->read.entries[i]);
    }
    if (log == NULL || next > info.last_index) {
        read_newest(r);
        return;
    }
    read_on(r, r->group, next, status == 0 && next >= wal_cached_first(log) ? WAL_READ_ENTRIES_MAX : n, on_dropped);
}

/* A damaged replica can go on with the entries before the first one that it cannot apply. The host remembers how far
 * they were read, so that a question that took too long can be repeated. */
static void on_entries(struct group_remains *r, int status)
{
    struct wal_group_info info;
    const struct wal_group *log = find_log(r->host, r->group, &info);
    uint64_t next = r->read.first + (status == 0 ? r->read.n : 0);

    if (log == NULL) {
        examined(r, ERR_NOT_FOUND);
        return;
    }
    r->host->examined.replica = r->replica;
    r->host->examined.next = next;
    if (next > r->last || next >= wal_cached_first(log) || (status != 0 && r->read.n_max == 1)) {
        r->last = status != 0 ? next - 1 : r->last;
        r->last_term = wal_group_term(log, r->last);
        if (r->dropped != NULL && r->last < info.last_index) {
            read_on(r, r->group, r->last + 1, 1, on_dropped);
        } else {
            read_newest(r);
        }
        return;
    }
    read_on(r, r->group, next, status == 0 ? r->read.n_max : 1, on_entries);
}

/* A start applies only what follows the newest snapshot. */
static void on_head(struct group_remains *r, int status)
{
    struct wal_group_info info;
    struct state_head head;
    bool has_head = status == 0 && state_log_take_head(r->read.entries[0], &head) == 0;
    uint64_t next;

    if (find_log(r->host, r->group, &info) == NULL || (info.first_index > 1 && !has_head)) {
        r->last = 0;
        examined(r, 0);
        return;
    }
    next = has_head && head.at.index >= info.first_index && head.at.index <= r->last ? head.at.index + 1
                                                                                     : info.first_index;
    if (r->host->examined.replica == r->replica && r->host->examined.next > next) {
        next = r->host->examined.next;
    }
    read_on(r, r->group, next, WAL_READ_ENTRIES_MAX, on_entries);
}

void group_examine(struct group_host *host, struct group_remains *r, enum entry_kind kind)
{
    const struct group *g = group_host_find(host, r->group);
    uint64_t state_log = r->group | GROUP_STATE_LOG;
    struct wal_group_info info;

    *r = (struct group_remains){
        .group = r->group, .done = r->done, .dropped = r->dropped, .host = host, .kind = (uint8_t)kind};
    host->outstanding++;
    if (find_log(host, r->group, &info) == NULL) {
        examined(r, ERR_NOT_FOUND);
        return;
    }
    r->replica = info.replica;
    r->term = info.term;
    r->last = info.last_index;
    r->damaged = info.damaged || g == NULL || g->fail_err != 0;
    if (r->damaged) {
        read_on(r, state_log, last_of_kind(host, state_log, UINT64_MAX, STATE_HEAD), 1, on_head);
    } else if (g->state != GROUP_OPEN) {
        examined(r, ERR_BUSY);
    } else {
        r->damaged = repair_is_stuck(g);
        core_config_copy(&r->config, core_config(g->core));
        r->last_term = core_term_at(g->core, core_last(g->core));
        read_newest(r);
    }
}

/* ---- going on alone --------------------------------------------------------------------------------------------- */

uint64_t group_forced_term(uint64_t term)
{
    return term < INT32_MAX - 4 * GROUP_TERM_REACH ? term + 2 * GROUP_TERM_REACH : 0;
}

bool group_left_behind(const struct group *g, uint64_t term)
{
    return g->core != NULL && core_last(g->core) > 0 && term > core_term(g->core) + GROUP_TERM_REACH;
}

int group_force_check(struct group_host *host, const struct group_force *f)
{
    struct wal_group_info info;

    if (find_log(host, f->group, &info) == NULL || info.replica != f->replica || f->last < info.first_index - 1) {
        return ERR_NOT_FOUND;
    }
    return info.term + GROUP_TERM_REACH >= f->term ? ERR_EXISTS : 0;
}

static int add_only_member(const struct group_host *host, const struct group_force *f, struct core_config *config)
{
    char address[CORE_ADDRESS_SIZE];

    snprintf(address, sizeof(address), "%" PRIu32 ".%" PRIu64, host->params.node, f->replica);
    return core_config_add(config, f->replica, CORE_VOTER, address);
}

/* The snapshot names the replica as the only member. So the new term comes first: after a crash, the replica must not
 * lead in a term that its old group can reach. */
void group_force_snapshot(struct group *g, const struct group_force *f, const uint8_t *state, size_t size)
{
    struct group_host *host = g->host;
    struct group_write *term = write_new(host, NULL, 0);
    uint64_t first = state_log_last(g) + 1;
    struct group_import import = {.group = g->id,
                                  .index = g->extracts.now.index,
                                  .term = g->extracts.now.term,
                                  .time_ms = f->time_ms,
                                  .host = host,
                                  .log = g->wal,
                                  .side = g->snapshots.log};

    if (term == NULL || add_only_member(host, f, &import.founders) != 0) {
        env_fatal(host->env, "out of memory while recovering a group");
        return;
    }
    term->write.group = g->wal;
    term->write.has_hard_state = true;
    term->write.term = f->term;
    term->write.vote = f->replica;
    wal_append(host->wal, &term->write);
    if (import_snapshot(&import, state, size) != 0) {
        env_fatal(host->env, "out of memory while recovering a group");
        return;
    }
    wal_group_trim(host->wal, import.side, first);
}

/* Add @entry to @w. NULL: the configuration in which the replica is alone. */
static void add(struct group_write *w, const struct group_force *f, struct entry *entry, uint64_t index)
{
    struct core_config alone = {0};

    if (entry == NULL &&
        (add_only_member(w->host, f, &alone) != 0 || core_bootstrap_entry(f->group, &alone, &entry) != 0)) {
        env_fatal(w->host->env, "out of memory while recovering a group");
        return;
    }
    entry->group = f->group;
    entry->index = index;
    entry->term = index == 1 ? 1 : f->term;
    entry->time_ms = f->time_ms;
    entry->base_offset = -1;
    w->write.entries[w->write.n_entries++] = entry;
}

static void revive(void *data, struct wal_group *log)
{
    struct group_write *w = data;
    struct wal_group_info info;

    wal_group_info(log, &info);
    if (group_of_log(info.group) == w->write.entries[0]->group) {
        wal_group_revive(w->host->wal, log);
    }
}

/* A damaged replica counts again only after the change, so a crash never lets it vote in its old group. */
void group_force(struct group_host *host, const struct group_force *f, void (*done)(void *data), void *data)
{
    struct group_write *change = write_new(host, NULL, 3);
    struct group_write *end = write_new(host, NULL, 0);
    struct wal_group_info info = {0};
    struct wal_group *log = find_log(host, f->group, &info);
    uint64_t last = f->last < info.last_index ? f->last : info.last_index;

    if (change == NULL || end == NULL) {
        env_fatal(host->env, "out of memory while recovering a group");
        return;
    }
    if (last == 0) {
        add(change, f, NULL, ++last);
    }
    if (f->command != NULL) {
        add(change, f, entry_acquire(f->command), ++last);
    }
    add(change, f, NULL, ++last);
    change->write.group = end->write.group = log;
    change->write.has_hard_state = end->write.has_hard_state = true;
    change->write.term = end->write.term = f->term;
    change->write.vote = end->write.vote = f->replica;
    end->deleted = done;
    end->deleted_data = data;
    host->examined.replica = 0;
    wal_append(host->wal, &change->write);
    wal_group_each(host->wal, revive, change);
    wal_append(host->wal, &end->write);
}
