/* The life of a partition's window: its rule follows the topic's configs, and its floor follows the time. */
#include <assert.h>
#include <stdlib.h>

#include "node/shard/once/once_internal.h"
#include "node/shard/partition/partition_lag.h"
#include "proto/base/mutant.h"

static void files_changed(void *data)
{
    replica_mark_dirty(data);
}

static void write_pause_ended(struct timer *timer)
{
    replica_mark_dirty(&container_of(timer, struct once, write_pause)->partition->replica);
}

static void load_pause_ended(struct timer *timer)
{
    replica_mark_dirty(&container_of(timer, struct once, load_pause)->partition->replica);
}

/* A leader has applied all that was committed. It has later files only if an operator has let it go on after a loss.
 * Their numbers will be given to other values. */
static void delete_files_of_lost_entries(struct partition *p)
{
    const struct once_state *s = once_state_of(p->fsm);
    struct sealed_file *next;

    for (struct sealed_file *f = sealed_files(p->replica.group); f != NULL; f = next) {
        next = f->next;
        if (s == NULL || f->end > s->recent.end) {
            sealed_delete(p->replica.group, f);
        }
    }
}

static int open_once(struct partition *p)
{
    struct once *o;

    if (once_of(p) != NULL) {
        return 0;
    }
    o = calloc(1, sizeof *o);
    if (o == NULL || sealed_open(p->replica.group, files_changed) != 0) {
        free(o);
        return ERR_NOMEM;
    }
    list_init(&o->batches);
    list_init(&o->jobs);
    timer_init(&o->write_pause, write_pause_ended);
    timer_init(&o->load_pause, load_pause_ended);
    o->partition = p;
    p->features[FEATURE_ONCE] = o;
    if (p->replica.ready) {
        delete_files_of_lost_entries(p);
    }
    return 0;
}

/* The values before @offset are no longer in flight. */
static void land(struct once *o, int64_t offset)
{
    for (struct once_set *set = o->flying; set < o->flying + 2; set++) {
        uint64_t number = set->first;
        while (number < set->end && once_set_at(set, number)->offset < offset) {
            number++;
        }
        once_set_drop(set, number);
    }
}

static void once_free(struct partition *p)
{
    if (once_of(p) != NULL) {
        land(once_of(p), INT64_MAX);
        once_jobs_free(once_of(p));
        env_timer_stop(p->replica.shard->env, &once_of(p)->write_pause);
        env_timer_stop(p->replica.shard->env, &once_of(p)->load_pause);
        free(once_of(p));
    }
}

/* ---- the leader's commands --------------------------------------------------------------------------------------- */

static void command_done(struct group_proposal *proposal, int status)
{
    assert(container_of(proposal, struct once, proposal)->proposes != ONCE_PROPOSES_NOTHING);
    container_of(proposal, struct once, proposal)->proposes = ONCE_PROPOSES_NOTHING;
}

static int propose(struct partition *p, struct entry *entry, bool is_rule)
{
    struct once *o = once_of(p);
    int rv;

    assert(o->proposes == ONCE_PROPOSES_NOTHING);
    o->proposal = (struct group_proposal){.entry = entry, .done = command_done};
    rv = entry == NULL ? ERR_NOMEM : group_propose(p->replica.group, &o->proposal);
    if (rv != 0) {
        entry_release(entry);
        return rv;
    }
    o->proposes = is_rule ? ONCE_PROPOSES_RULE : ONCE_PROPOSES_FLOOR;
    return 0;
}

/* Where snapshots are small, because the log is, files begin small too. */
static uint32_t unit_of(const struct partition *p)
{
    uint32_t unit = group_snapshot_bytes(p->replica.group) / (GROUP_SNAPSHOT_MIN_BYTES / ONCE_UNIT_MAX);

    return unit < 2 ? 2 : unit > ONCE_UNIT_MAX ? ONCE_UNIT_MAX : unit;
}

int once_follow(struct partition *p, const struct once_rule *rule)
{
    static const struct once_rule none;
    const struct once_state *s = once_state_of(p->fsm);
    const struct once_rule *present = s == NULL ? &none : &s->rule;
    int rv = rule->window_ms == 0 ? 0 : open_once(p);
    struct once *o = once_of(p);
    uint64_t secret[2];

    if (o == NULL) {
        return rv;
    }
    if (rule->as_of > o->wanted.as_of) {
        o->wanted = *rule;
    }
    /* A leader whose metadata is behind must not bring an older rule back. */
    if (o->wanted.as_of <= present->as_of || once_rule_equal(&o->wanted, present)) {
        return 0;
    }
    if (o->proposes != ONCE_PROPOSES_NOTHING) {
        o->proposes = ONCE_PROPOSES_RULE; /* it comes next, and batches wait already */
        return 0;
    }
    secret[0] = env_random(p->replica.shard->env);
    secret[1] = env_random(p->replica.shard->env) ^ env_now_ns(p->replica.shard->env);
    return propose(p, once_rule_entry(&o->wanted, secret, unit_of(p)), true);
}

/* Values of this time and older ones have left the window. */
static int64_t edge_ms(const struct partition *p, const struct once_state *s)
{
    return group_entry_time(p->replica.group) - s->rule.window_ms;
}

static void expire(struct partition *p, const struct once_state *s)
{
    int64_t old_ms = edge_ms(p, s);
    uint64_t floor = s->newest_ms <= old_ms ? s->recent.end : 0;

    for (const struct sealed_file *f = sealed_files(p->replica.group); f != NULL; f = f->next) {
        const struct once_summary *summary = once_summary_of(f);
        if (summary != NULL && f->end > floor &&
            (summary->newest_ms <= old_ms || (summary->oldest_ms <= old_ms && MUTANT(ONCE_FILE_EXPIRES_EARLY)))) {
            floor = f->end;
        }
    }
    /* A follower whose log is full deletes expired files before it applies the floor, and a recovery loses that command. */
    if (p->recovered) {
        const struct sealed_file *first = sealed_files(p->replica.group);
        uint64_t begin = first != NULL && first->begin < s->recent.first ? first->begin : s->recent.first;
        floor = begin > floor ? begin : floor;
    }
    if (floor > s->floor && once_of(p)->proposes == ONCE_PROPOSES_NOTHING && shard_knows_time(p->replica.shard)) {
        (void)propose(p, once_floor_entry(floor), false); /* else the next check of retention tries again */
    }
}

/* ---- what happens to the partition ------------------------------------------------------------------------------- */

/* A replica that catches up can apply values much faster than it writes them to files. */
static void report_backlog(struct group *g, const struct once_state *s)
{
    uint64_t values = s->recent.end - s->recent.first;

    group_set_transient_bytes(g, (values - values % s->unit) * sizeof(struct once_value));
}

static int once_applied(struct partition *p, const struct entry *entry)
{
    struct once_state *s = once_state_of(p->fsm);
    int rv = s == NULL ? 0 : open_once(p);

    if (once_of(p) == NULL) {
        return rv;
    }
    if (s != NULL) {
        group_apply_took(p->replica.group, s->work_bytes);
        s->work_bytes = 0;
        report_backlog(p->replica.group, s);
    }
    land(once_of(p), partition_fsm_high_watermark(p->fsm));
    if (s == NULL || entry->kind != ENTRY_BATCH || !list_empty(&once_of(p)->batches) ||
        s->recent.end - s->recent.first >= s->unit) {
        replica_mark_dirty(&p->replica);
    }
    return 0;
}

static int once_restoring(struct partition *p, const struct partition_fsm *fsm)
{
    const struct once_state *s = once_state_of(fsm);
    int rv = s == NULL ? 0 : open_once(p);

    if (s != NULL && rv == 0) {
        bool forgets = group_core(p->replica.group) != NULL && MUTANT(ONCE_INSTALL_FORGETS);
        sealed_need(p->replica.group, forgets ? s->recent.first : s->floor, s->recent.first);
    }
    return rv;
}

static void once_leadership(struct partition *p, const struct replica_leadership *before)
{
    if (once_of(p) == NULL) {
        return;
    }
    if (!p->replica.ready) {
        land(once_of(p), INT64_MAX);
        once_end_batches(p);
    } else if (!before->ready) {
        delete_files_of_lost_entries(p);
    }
}

/* Memory need not keep what files have. */
static void rely_on_files(struct group *g, struct once_state *s)
{
    uint64_t filed = sealed_gap(g, s->recent.first, false);

    filed = filed < s->recent.end ? filed : s->recent.end;
    once_set_drop(&s->recent, filed - filed % s->unit);
    sealed_need(g, s->floor, s->recent.first);
    report_backlog(g, s);
}

static void once_wake(struct partition *p)
{
    struct once_state *s = once_state_of(p->fsm);
    bool leads = partition_check_leading(p) == 0 && once_follow(p, &p->settings.once) == 0;

    if (once_of(p) == NULL || p->replica.failed) {
        return;
    }
    if (s != NULL) {
        rely_on_files(p->replica.group, s);
        once_load(p);
        once_write_files(p);
    }
    if (s != NULL && leads) {
        expire(p, s);
    }
    once_judge_on(p);
}

/* ---- for people -------------------------------------------------------------------------------------------------- */

int64_t once_oldest_ms(const struct partition *p, uint64_t end)
{
    const struct once_state *s = once_state_of(p->fsm);
    int64_t oldest_ms = INT64_MAX;

    if (s == NULL || once_of(p) == NULL) {
        return oldest_ms;
    }
    if (s->recent.first < s->recent.end && s->recent.first < end) {
        oldest_ms = once_set_at(&s->recent, s->recent.first)->time_ms;
    }
    for (const struct sealed_file *f = sealed_files(p->replica.group); f != NULL && f->begin < end; f = f->next) {
        const struct once_summary *summary = once_summary_of(f);
        /* A file that is being written has values of memory or of other files. */
        int64_t ms = summary != NULL ? summary->oldest_ms : INT64_MAX;
        ms = summary == NULL && f->whole ? 0 : ms;
        oldest_ms = ms < oldest_ms ? ms : oldest_ms;
    }
    return s->floor < end && sealed_gap(p->replica.group, s->floor, true) < s->recent.first ? 0 : oldest_ms;
}

static void once_describe(const struct partition *p, struct partition_size *size)
{
    const struct once_state *s = once_state_of(p->fsm);
    struct once_figures *figures = &size->once;

    if (s == NULL) {
        return;
    }
    figures->values = s->newest_ms <= edge_ms(p, s) ? 0 : (int64_t)(s->recent.end - s->floor);
    figures->dropped = (int64_t)s->dropped;
    figures->memory_bytes = (int64_t)once_set_bytes(&s->recent);
    for (const struct once_pending *t = s->pending; t != NULL; t = t->next) {
        figures->memory_bytes += (int64_t)once_set_bytes(&t->values);
    }
    for (const struct sealed_file *f = sealed_files(p->replica.group); f != NULL; f = f->next) {
        const struct once_summary *summary = f->note;
        if (summary != NULL) {
            figures->disk_bytes += (int64_t)summary->bytes;
            figures->memory_bytes += (int64_t)(summary->blocks * sizeof *summary->filters);
        }
    }
}

const struct partition_feature once_feature = {
    .applied = once_applied,
    .restoring = once_restoring,
    .leadership = once_leadership,
    .wake = once_wake,
    .describe = once_describe,
    .free = once_free,
    .hold = once_holds,
    .rewrite = once_take_verdict,
    .proposed = once_proposed,
    .finish = once_finish,
};
