/* Takes snapshots of the state machine, and moves the start of the log to one of them. See README.md, "Snapshots". */
#include "raft/group/internal.h"
#include "raft/wal/wal.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "proto/base/mutant.h"

/* ---- the ladder ------------------------------------------------------------------------------------------------- */

/* Forget the snapshot whose neighbours are closest to each other: by bytes, or by entries while a start does not know the
 * bytes yet. */
static void ladder_thin(struct group_snapshots *s)
{
    uint64_t least = UINT64_MAX;
    uint32_t best = 1;

    for (uint32_t i = 1; i + 1 < s->n; i++) {
        const struct group_snapshot *at = &s->ladder[i];
        uint64_t gap = at[1].log_bytes - at[-1].log_bytes + at[1].index - at[-1].index;
        if (at[-1].index < s->cut_index && at->index >= s->cut_index) {
            continue; /* the log is about to be cut there */
        }
        best = gap < least ? i : best;
        least = gap < least ? gap : least;
    }
    memmove(&s->ladder[best], &s->ladder[best + 1], (--s->n - best) * sizeof(*s->ladder));
}

int ladder_add(struct group_snapshots *s, const struct group_snapshot *snapshot)
{
    while (s->n > 0 && s->ladder[s->n - 1].index >= snapshot->index) {
        s->n--; /* it was received from a leader, and not needed */
    }
    if (s->n == LADDER_MAX) {
        ladder_thin(s);
    }
    if (s->n == s->capacity) {
        uint32_t capacity = s->capacity == 0 ? 4 : 2 * s->capacity;
        struct group_snapshot *ladder = realloc(s->ladder, capacity * sizeof(*ladder));
        if (ladder == NULL) {
            return ERR_NOMEM;
        }
        s->ladder = ladder;
        s->capacity = capacity;
    }
    assert(s->n < LADDER_MAX && s->n < s->capacity);
    s->ladder[s->n++] = *snapshot;
    return 0;
}

void ladder_drop(struct group_snapshots *s, uint32_t n)
{
    assert(n < s->n);
    s->n -= n;
    memmove(s->ladder, s->ladder + n, s->n * sizeof(*s->ladder));
}

/* The newest snapshot, or zeros. */
static struct group_snapshot newest(const struct group_snapshots *s)
{
    return s->n > 0 ? s->ladder[s->n - 1] : (struct group_snapshot){0};
}

uint64_t snapshots_newest_index(const struct group *g)
{
    return newest(&g->snapshots).index;
}

static void encoding_ends(struct group *g)
{
    if (g->host->encoding == g) {
        g->host->encoding = NULL;
    }
}

void snapshots_stop(struct group *g)
{
    encoding_ends(g);
    free(g->snapshots.taking);
    g->snapshots.taking = NULL;
}

void snapshots_free(struct group *g)
{
    snapshots_stop(g);
    free(g->extracts.note);
    sealed_free(g);
    free(g->snapshots.ladder);
    g->snapshots.ladder = NULL;
    g->snapshots.n = g->snapshots.capacity = 0;
}

/* ---- taking a snapshot ------------------------------------------------------------------------------------------ */

static uint32_t host_least_bytes(const struct group_host *host)
{
    uint32_t bytes = host->params.snapshots.min_bytes;
    return bytes != 0 ? bytes : GROUP_SNAPSHOT_MIN_BYTES;
}

static uint32_t least_bytes(const struct group *g)
{
    return host_least_bytes(g->host);
}

uint32_t group_snapshot_bytes(const struct group *g)
{
    return least_bytes(g);
}

uint32_t snapshots_part_bytes(const struct group *g)
{
    return least_bytes(g) / SNAPSHOT_PARTS < SNAPSHOT_PART_BYTES ? least_bytes(g) / SNAPSHOT_PARTS + 1
                                                                 : SNAPSHOT_PART_BYTES;
}

/* Size of the entries that were applied since the last snapshot. */
static uint64_t bytes_since(const struct group_snapshots *s)
{
    uint64_t before = newest(s).log_bytes;
    return s->log_bytes > before ? s->log_bytes - before : 0;
}

uint64_t group_cut_step_bytes(const struct group *g)
{
    const struct group_snapshots *s = &g->snapshots;
    uint64_t most = bytes_since(s);
    uint64_t before = 0;

    for (uint32_t i = 0; i < s->n; i++) {
        most = s->ladder[i].log_bytes > before + most ? s->ladder[i].log_bytes - before : most;
        before = s->ladder[i].log_bytes;
    }
    return most;
}

/* The owner never reads an entry again after it was applied. */
static bool only_applies(const struct group *g)
{
    return g->needed == UINT64_MAX;
}

void group_set_transient_bytes(struct group *g, uint64_t bytes)
{
    if (bytes < g->snapshots.transient_bytes) {
        group_dirty(g);
    }
    g->snapshots.transient_bytes = MUTANT(SNAPSHOT_OF_TRANSIENT_STATE) ? 0 : bytes;
}

/* Whether enough was applied since the last snapshot. So snapshots cost a limited part of what is written, and an idle
 * group takes none. */
static bool due(const struct group *g)
{
    const struct group_snapshots *s = &g->snapshots;
    const struct group_snapshot_limits *limits = &g->host->params.snapshots;
    uint32_t percent = limits->state_percent != 0 ? limits->state_percent
                       : only_applies(g)          ? GROUP_SNAPSHOT_APPLIED_PERCENT
                                                  : GROUP_SNAPSHOT_STATE_PERCENT;
    uint64_t since = bytes_since(s);

    return (s->behind ? since > 0 : since >= least_bytes(g) && since >= s->log_bytes / SNAPSHOT_LOG_SHARE) &&
           since >= MAX(newest(s).bytes, s->transient_bytes) * percent / 100;
}

/* After a start, the newest snapshot can be ahead of the state machine. The log may be cut there at any time, so an
 * older one must not take its place. */
static bool may_take(const struct group *g)
{
    return g->ops->encode != NULL && snapshots_newest_index(g) < g->applied;
}

/* Lets groups take snapshots that have applied @least bytes since their last one, until these cover @bytes. Returns how
 * many bytes are left. */
static uint64_t mark_behind(struct group_host *host, uint64_t least, uint64_t bytes)
{
    for (struct list *node = host->groups.next; node != &host->groups && bytes > 0; node = node->next) {
        struct group *g = list_entry(node, struct group, link);
        uint64_t since = bytes_since(&g->snapshots);
        if (since < least || g->snapshots.behind || g->state != GROUP_OPEN) {
            continue;
        }
        g->snapshots.behind = true;
        if (due(g) && may_take(g)) {
            bytes -= since < bytes ? since : bytes;
        }
        group_dirty(g);
    }
    return bytes;
}

/* Thousands of groups that have each applied a little since their last snapshots would make a start long. Then those
 * with the most take snapshots. No more of them than needed: all at once would stall the loop. */
void snapshots_sweep(struct group_host *host)
{
    uint64_t limit = (uint64_t)host_least_bytes(host) * SNAPSHOT_TAIL;
    uint64_t goal = limit / 4 * 3; /* more is applied until the next sweep */
    uint64_t total = 0;
    uint64_t n = 0;

    if (host->applied_bytes < limit / 8) {
        return;
    }
    host->applied_bytes = 0;
    list_for_each (node, &host->groups) {
        uint64_t since = bytes_since(&list_entry(node, struct group, link)->snapshots);
        total += since;
        n += since > 0;
    }
    if (total > goal) {
        uint64_t mean = total / n;
        uint64_t left = mark_behind(host, mean * 3 / 2, total - goal);
        (void)mark_behind(host, mean / 2, left);
    }
}

/* The owner needs none of the entries that are there: all records of a partition were deleted. */
static bool needs_nothing(const struct group *g)
{
    return g->needed == g->applied + 1;
}

/* Whether a snapshot frees much more space than it takes, though nothing new was applied. */
static bool frees(const struct group *g)
{
    const struct group_snapshots *s = &g->snapshots;

    return needs_nothing(g) && s->log_bytes >= least_bytes(g) / SNAPSHOT_PARTS && s->log_bytes / 2 >= newest(s).bytes;
}

/* Whether a snapshot may free space that the shard log lacks: entries that the owner does not need, or what was deleted
 * from a large state. */
static bool helps(const struct group *g)
{
    const struct group_snapshots *s = &g->snapshots;
    uint64_t first = core_first(g->core);

    if (!s->hurry || s->log_bytes + newest(s).bytes < least_bytes(g) / SNAPSHOT_PARTS) {
        return false;
    }
    return only_applies(g) ||
           (g->needed > first && g->needed - first >= (g->applied - first) / 2 && bytes_since(s) >= newest(s).bytes);
}

/* Whether the log has entries that the extract stands for. They are gone only when it is cut after a newer snapshot. */
static bool follows_extract(const struct group *g)
{
    return g->snapshots.asked && g->applied >= g->extracts.now.index && core_first(g->core) <= g->extracts.now.index;
}

/* The owner wants a snapshot of exactly this state (cut.h). */
static bool is_asked_for(const struct group *g)
{
    return g->snapshots.take_index == g->applied && g->install == NULL && may_take(g);
}

static void head_written(struct wal_write *write)
{
    struct group_write *w = container_of(write, struct group_write, write);
    struct group *g = w->group;
    bool current = g != NULL && w->generation == g->generation && g->snapshots.taking != NULL;

    write_free(w);
    if (current) {
        assert(g->snapshots.taking->encoded);
        if (ladder_add(&g->snapshots, &g->snapshots.taking->at) == 0) { /* else it is as if it had not been taken */
            g->host->stats.snapshots++;
        }
        snapshots_stop(g);
        g->snapshots.changed = true;
        group_dirty(g);
    }
}

int group_outline_part(struct group *g, const uint8_t *bytes, size_t size)
{
    if (g->snapshots.outlined == 0) {
        g->snapshots.summary_debt += size * SUMMARY_SHARE;
    }
    return state_log_put_outline(g, g->snapshots.outlined, bytes, size);
}

/* The outline of what was applied since the last snapshot; now and then a summary, with the outline of everything. */
static int put_outline(struct group *g, uint64_t *summary)
{
    struct group_snapshots *s = &g->snapshots;
    int rv = 0;

    s->summary_debt -= bytes_since(s) < s->summary_debt ? bytes_since(s) : s->summary_debt;
    if (++s->unsummed >= SUMMARY_SNAPSHOTS && s->summary_debt == 0 && s->n >= SUMMARY_SNAPSHOTS) {
        s->unsummed = 0;
        s->outlined = 0;
        *summary = state_log_last(g) + 1;
        rv = state_log_put_summary(g);
    }
    rv = rv != 0 ? rv : group_outline_part(g, NULL, 0); /* there may be nothing else to say */
    return rv != 0 ? rv : g->ops->outline(g->data, s->outlined);
}

static int finish(struct group *g)
{
    struct state_head *head = g->snapshots.taking;
    uint64_t summary = g->snapshots.summary;
    int rv = 0;

    assert(head->at.index == g->applied && head->at.first + head->at.parts == state_log_last(g) + 1);
    head->encoded = true;
    encoding_ends(g);
    if (g->ops->outline != NULL && !g->snapshots.gap) {
        rv = put_outline(g, &summary);
    }
    if (rv == 0) {
        g->snapshots.summary = summary;
        rv = state_log_put_head(g, head, head_written);
        g->snapshots.summary = rv == 0 ? summary : 0;
    }
    if (rv == 0 && !g->snapshots.gap) {
        g->snapshots.outlined = head->at.index;
    }
    return rv;
}

int group_state_part(struct group *g, const uint8_t *data, size_t size, bool last)
{
    struct state_head *head = g->snapshots.taking;
    size_t most = snapshots_part_bytes(g);

    assert(head != NULL && !head->encoded);
    while (size > 0) {
        size_t n = size < most ? size : most;
        int rv = state_log_append(g, STATE_PART, data, n, state_log_written);
        if (rv != 0) {
            return rv;
        }
        head->at.parts++;
        head->at.bytes += n;
        data += n;
        size -= n;
    }
    return last ? finish(g) : 0;
}

/* The state is written in one go, and is probably as large as before. */
static bool fits_on_disk(const struct group *g)
{
    uint64_t bytes = MAX(newest(&g->snapshots).bytes, g->snapshots.transient_bytes);

    return wal_room(g->host->wal, WAL_FOR_STEPS, bytes + bytes / snapshots_part_bytes(g) * entry_log_bytes(0)) == 0 ||
           MUTANT(SNAPSHOT_FILLS_DISK);
}

static void begin(struct group *g)
{
    struct core_snapshot_meta meta;
    struct state_head *head = NULL;

    g->snapshots.take_index = 0;
    if (fits_on_disk(g) && core_snapshot_meta(g->core, g->applied, &meta) == 0) {
        head = calloc(1, sizeof(*head) - core_config_unused_bytes(&meta.config));
    }
    if (head == NULL) {
        return; /* tried again when more is applied */
    }
    memcpy(&head->meta, &meta, sizeof(meta) - core_config_unused_bytes(&meta.config));
    head->time_ms = g->time_ms;
    head->at.index = head->meta.index;
    head->at.term = head->meta.term;
    head->at.first = state_log_last(g) + 1;
    head->at.log_bytes = g->snapshots.log_bytes;
    head->at.taken_ms = g->host->now_ms;
    if (bytes_since(&g->snapshots) > (uint64_t)SNAPSHOT_GAP * least_bytes(g) &&
        bytes_since(&g->snapshots) > g->snapshots.log_bytes / 4) {
        g->snapshots.gap = true;
    }
    g->snapshots.asked = g->snapshots.asked && g->applied < g->extracts.now.index;
    g->snapshots.taking = head;
    g->host->encoding = g;
}

bool snapshots_hold_state(const struct group *g)
{
    const struct state_head *taking = g->snapshots.taking;
    return taking != NULL && !taking->encoded && !MUTANT(APPLY_WHILE_ENCODING);
}

/* A snapshot is taken only of stored entries. A follower that catches up gets entries that are committed already, so it
 * would always apply them earlier, take no snapshot, and have no place to cut its log. */
bool snapshots_are_overdue(const struct group *g)
{
    const struct group_snapshots *s = &g->snapshots;
    uint64_t since = s->taking != NULL ? s->log_bytes - s->taking->at.log_bytes : bytes_since(s);

    if (is_asked_for(g)) {
        return true;
    }
    return since / SNAPSHOT_OVERDUE >= least_bytes(g) && since / SNAPSHOT_OVERDUE >= s->log_bytes / SNAPSHOT_LOG_SHARE &&
           !g->leading && !only_applies(g) && g->install == NULL && !s->failed && due(g) && may_take(g) &&
           !MUTANT(FULL_LACKS_SNAPSHOTS);
}

/* ---- cutting the log -------------------------------------------------------------------------------------------- */

/* The newest snapshot that covers nothing which the owner needs. The last one of all is used only if the owner needs
 * nothing or asks for it: otherwise followers that are a little late still find their entries. */
uint32_t snapshots_find_base(const struct group *g)
{
    const struct group_snapshots *s = &g->snapshots;
    bool must_cut = s->cut_index > 0 && s->n > 0 && s->cut_index > (s->n > 1 ? s->ladder[s->n - 2].index : 0);
    uint32_t i = s->n == 0 || needs_nothing(g) || s->tight || must_cut ? s->n : s->n - 1;

    while (i > 0 && s->ladder[i - 1].index >= g->needed) {
        i--;
    }
    return i; /* one past it */
}

/* Begin the log after a newer snapshot. On disk the snapshot comes first, then the end of the old entries, then that of
 * the old snapshots: a crash between them does no harm. */
static void cut(struct group *g)
{
    struct group_snapshots *s = &g->snapshots;
    uint32_t end = exports_limit_base(g, snapshots_find_base(g));
    const struct group_snapshot *base = end > 0 ? &s->ladder[end - 1] : NULL;
    uint64_t bytes;

    if (base == NULL || base->index <= core_snapshot_index(g->core)) {
        s->changed = false;
        return;
    }
    /* After a start, only AppendEntries would tell the core that the restored state is committed. A follower that is
     * offered a snapshot gets none, but may need the room, even to begin the install. */
    if (core_commit(g->core) < base->index && base->index <= g->applied &&
        (g->install != NULL || wal_is_full(g->host->wal)) && core_learn_commit(g->core, g->applied) != 0) {
        return;
    }
    if (base->index > core_stored(g->core) || base->index > core_commit(g->core) || core_installing(g->core) ||
        (g->host->now_ms < s->held_ms && base->log_bytes < INSTALL_HOLD_BYTES)) {
        return; /* group_timer() tries again */
    }
    s->changed = false;
    if (core_snapshot(g->core, base->index, base->index + 1) != 0) {
        return;
    }
    g->host->stats.cuts++;
    ladder_drop(s, end - 1);
    bytes = s->ladder[0].log_bytes;
    for (uint32_t i = 0; i < s->n; i++) {
        s->ladder[i].log_bytes -= bytes;
    }
    if (s->taking != NULL) {
        s->taking->at.log_bytes -= bytes;
    }
    s->log_bytes -= bytes;
    assert(s->log != NULL && s->ladder[0].index == core_snapshot_index(g->core));
    wal_group_trim(g->host->wal, g->wal, s->ladder[0].index + 1);
    wal_group_trim(g->host->wal, s->log, s->ladder[0].first);
    extract_log_was_cut(g);
}

static bool is_wanted(const struct group *g)
{
    return g->snapshots.taking == NULL && g->install == NULL &&
           (due(g) || frees(g) || helps(g) || follows_extract(g) || repair_needs_snapshot(g) || is_asked_for(g)) &&
           may_take(g) && g->applied <= core_stored(g->core);
}

/* Groups encode their states one after the other: large ones would keep the loop from other work. */
static bool must_wait(const struct group *g)
{
    return g->host->encoding != NULL && !MUTANT(APPLY_WHILE_ENCODING);
}

void snapshots_turn(struct group *g)
{
    struct group_snapshots *s = &g->snapshots;

    /* A start may only have estimated the log's size at snapshots ahead of the state machine (struct wal_run). */
    for (uint32_t i = s->n; i > 0 && s->ladder[i - 1].log_bytes > s->log_bytes; i--) {
        if (s->ladder[i - 1].index <= g->applied) {
            s->ladder[i - 1].log_bytes = s->log_bytes;
        }
    }
    if (s->changed) {
        cut(g);
    }
    if (is_wanted(g)) {
        if (must_wait(g)) {
            group_dirty(g);
            return;
        }
        begin(g);
        s->failed = s->taking == NULL;
    }
    s->behind = false;
    s->hurry = false;
    s->tight = s->tight && s->taking != NULL;
    if (s->taking != NULL && !s->taking->encoded) {
        int rv = g->ops->encode(g->data, s->taking->at.parts == 0, snapshots_part_bytes(g));
        if (rv != 0) {
            snapshots_stop(g); /* out of memory: its parts are never used */
            s->failed = true;
        }
        if (!MUTANT(APPLY_WHILE_ENCODING)) { /* then the next part waits for other work */
            group_dirty(g);
        }
    }
}
