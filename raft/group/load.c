/* Starts a core from the durable state, after load_state.c has found the snapshots. The runs of terms come from the
 * shard log's index. The membership changes, which are rare, and the last entry, needed for its time, are read from the
 * log. Messages that arrive during the reads are dropped. */
#include "raft/group/internal.h"
#include "raft/wal/wal.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

void load_drop(struct group *g)
{
    struct group_load *load = g->load;

    if (load == NULL) {
        return;
    }
    for (size_t i = 0; i < load->got; i++) {
        entry_release(load->entries[i]);
    }
    for (size_t i = 0; i < load->n_outlines; i++) {
        entry_release(load->outlines[i]);
    }
    free(load->outlines);
    free(load->entries);
    free(load->indexes);
    free(load->base);
    free(load);
    g->load = NULL;
}

static int want(struct group_load *load, uint64_t index)
{
    uint64_t *bigger;

    if (load->n >= CHANGES_MAX) {
        return ERR_TOO_BIG;
    }
    if ((load->n & (load->n - 1)) == 0) { /* a power of two: full */
        bigger = realloc(load->indexes, (load->n == 0 ? 1 : 2 * load->n) * sizeof(*bigger));
        if (bigger == NULL) {
            return ERR_NOMEM;
        }
        load->indexes = bigger;
    }
    load->indexes[load->n++] = index;
    return 0;
}

/* Runs of terms of [first, last]. */
static int load_runs(const struct wal_group *wal, uint64_t first, uint64_t last, struct core_run **out, size_t *n_out)
{
    struct core_run *runs = NULL;
    size_t capacity = 0;
    size_t n = 0;

    for (struct wal_run run = {.last = first - 1}; run.last < last;) {
        wal_group_run(wal, run.last + 1, &run);
        if (n > 0 && runs[n - 1].term == run.term) {
            runs[n - 1].last = run.last;
            continue;
        }
        if (n == capacity) {
            struct core_run *bigger;
            capacity = capacity == 0 ? 16 : 2 * capacity;
            bigger = realloc(runs, capacity * sizeof(*runs));
            if (bigger == NULL) {
                free(runs);
                return ERR_NOMEM;
            }
            runs = bigger;
        }
        runs[n].term = run.term;
        runs[n].last = run.last;
        n++;
    }
    *out = runs;
    *n_out = n;
    return 0;
}

/* Everything has been read: open the core. */
static int open_core(struct group *g)
{
    struct group_load *load = g->load;
    struct group_host *host = g->host;
    struct wal_group_info info;
    struct core_start start;
    struct core_run *runs = NULL;
    char address[CORE_ADDRESS_SIZE];
    size_t n_changes = load->n;
    int rv;

    assert(g->state == GROUP_LOADING && g->core == NULL && load->got == load->n);
    wal_group_info(g->wal, &info);
    if (load->n > 0) {
        const struct entry *last = load->entries[load->n - 1];
        if (last->index == info.last_index) {
            g->time_ms = last->time_ms;
        }
        if (last->kind != ENTRY_CHANGE) {
            n_changes--;
        }
    }
    memset(&start, 0, sizeof(start));
    if (info.last_index >= info.first_index) {
        rv = load_runs(g->wal, info.first_index, info.last_index, &runs, &start.n_runs);
        if (rv != 0) {
            return rv;
        }
    }
    snprintf(address, sizeof(address), "%" PRIu32 ".%" PRIu64, host->params.node, g->replica);
    start.group = g->id;
    start.replica = g->replica;
    start.address = address;
    start.random_seed = (uint32_t)env_random(host->env);
    start.now_ms = &host->now_ms;
    start.election_timeout_ms = host->params.election_timeout_ms;
    start.heartbeat_ms = host->params.heartbeat_ms;
    start.term = info.term;
    start.vote = info.vote;
    start.snapshot = load->base;
    start.first = info.first_index;
    start.runs = runs;
    start.changes = load->entries;
    start.n_changes = n_changes;
    g->state = GROUP_OPEN;
    g->state_changed = true;
    host_now(host);
    rv = core_open(&start, &group_core_ops, g, &g->core);
    free(runs);
    return rv;
}

static void load_next(struct group *g);

void load_ended(struct group *g, int rv)
{
    if (rv != 0) {
        char text[ERRMSG_SIZE];
        snprintf(text, sizeof(text), "load the replica: %s", err_text(rv));
        g->core = NULL;
        g->state = GROUP_LOADING;
        load_drop(g);
        group_fail(g, rv, text);
        return;
    }
    load_drop(g);
    stand_opened(g);
    group_dirty(g);
    group_after(g);
}

static void on_read(struct group_io *io, int status)
{
    struct group *g = io->group;
    struct group_load *load = g->load;

    if (load == NULL || g->state != GROUP_LOADING) {
        return;
    }
    if (status == ERR_CORRUPT) {
        wal_group_damage(g->host->wal, g->wal);
    }
    if (status == 0 && (io->read.n != 1 || io->read.entries[0]->index != load->indexes[load->got])) {
        status = ERR_CORRUPT;
    }
    if (status != 0) {
        load_ended(g, status == ERR_NOT_FOUND ? ERR_CORRUPT : status);
        return;
    }
    load->entries[load->got++] = entry_acquire(io->read.entries[0]);
    load_next(g);
}

static void load_next(struct group *g)
{
    struct group_load *load = g->load;

    if (load->got == load->n) {
        load_ended(g, open_core(g));
        return;
    }
    if (io_start(g, load->indexes[load->got], 1, on_read, NULL) == NULL) {
        load_ended(g, ERR_NOMEM);
    }
}

/* @bytes of the log are those up to the end of @run, which begins at @first. Note how many there are where a snapshot or
 * the state machine stands in it. *rung: the next snapshot. */
static void measure(struct group *g, uint64_t first, const struct wal_run *run, uint64_t bytes, uint32_t *rung)
{
    struct group_snapshots *s = &g->snapshots;

    for (; *rung < s->n && s->ladder[*rung].index >= first && s->ladder[*rung].index <= run->last; (*rung)++) {
        s->ladder[*rung].log_bytes = bytes - (run->last - s->ladder[*rung].index) * entry_log_bytes(run->length);
    }
    if (g->applied >= first && g->applied <= run->last) {
        s->log_bytes = bytes - (run->last - g->applied) * entry_log_bytes(run->length);
    }
}

void load_entries(struct group *g)
{
    struct group_load *load = g->load;
    struct wal_group_info info;
    struct wal_run run;
    uint64_t bytes = 0;
    uint32_t rung = 0;
    int rv;

    assert(g->state == GROUP_LOADING && load->n == 0 && load->entries == NULL);
    wal_group_info(g->wal, &info);
    run = (struct wal_run){.last = info.first_index - 1};
    measure(g, run.last, &run, 0, &rung);
    while (run.last < info.last_index) {
        uint64_t first = run.last + 1;
        wal_group_run(g->wal, first, &run);
        bytes += (run.last + 1 - first) * entry_log_bytes(run.length);
        measure(g, first, &run, bytes, &rung);
        /* A snapshot has the time of the last entry that it covers. That entry may have rotted. */
        if (run.is_change || (run.last == info.last_index && run.last > g->applied)) {
            rv = want(load, run.last);
            if (rv != 0) {
                goto err;
            }
        }
    }
    rv = ERR_NOMEM;
    load->entries = calloc(load->n + 1, sizeof(*load->entries));
    if (load->entries == NULL) {
        goto err;
    }
    load_next(g);
    return;
err:
    load_ended(g, rv);
}

void load_start(struct group *g)
{
    assert(g->core == NULL && g->load == NULL && !g->leading);
    g->state = GROUP_LOADING;
    g->load = calloc(1, sizeof(*g->load));
    if (g->load == NULL) {
        load_ended(g, ERR_NOMEM);
        return;
    }
    load_state(g);
}
