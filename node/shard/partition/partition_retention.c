/* Deletes old records: the leader of a partition moves its log start, with the same command as DeleteRecords. Each
 * partition is checked once in retention.check.interval.ms, and at once when it has grown by an eighth or when its
 * settings change. If nothing is to be deleted, nothing is written. While a change of configs is delayed
 * (node/fsm/metadata/deletion_delay.h), only what the earlier configs allow too is deleted.
 *
 * In the same way the leader says how far a partition is compacted. Such partitions are checked 16 times as often.
 *
 * It also tells a partition without traffic how much time has passed, so that its producers expire.
 *
 * While the shard log is nearly full, the same timer makes all groups free what they can. */
#include <assert.h>
#include <inttypes.h>
#include <string.h>
#include <sys/param.h>

#include "node/fsm/partition/partition_tier.h"
#include "node/fsm/partition/producers.h"
#include "node/shard/partition/partition_internal.h"
#include "node/shard/partition/partition_lag.h"
#include "proto/base/mutant.h"

/* ---- the clock --------------------------------------------------------------------------------------------------- */

bool shard_knows_time(const struct shard *shard)
{
    const struct group_clock *clock = shard->set->clock;
    return clock == NULL || atomic_load_explicit(&clock->agreed, memory_order_relaxed);
}

/* The time by which records are old, or 0 while it is not certain. A clock that is set wrong must not delete records.
 * So most nodes must agree on the time; and if it jumps ahead, on a single node or on all at once, the jump counts only
 * after CLOCK_JUMP_WAIT_MS. Until then an operator can correct the clock, and nothing is lost. */
static int64_t now_by_clock(struct shard *shard)
{
    struct clock_guard *guard = &shard_partitions(shard)->retention.guard;
    const struct group_clock *clock = shard->set->clock;
    uint64_t now_ms = env_now_ms(shard->env);
    int64_t ahead_ms = clock == NULL || MUTANT(DELETE_BY_OWN_CLOCK)
                           ? env_wall_ms(shard->env) - (int64_t)now_ms
                           : atomic_load_explicit(&clock->ahead_ms, memory_order_relaxed);

    if (!shard_knows_time(shard)) {
        return 0;
    }
    if (clock_guard_observe(guard, ahead_ms, now_ms)) {
        log_event(shard->env->logger, LOG_WARN, "clock_jumped",
                  "shard=%" PRIu32 " ahead_ms=%" PRId64
                  " text=\"records are deleted by the time before the jump for a day: correct the clocks\"",
                  shard->id, ahead_ms - guard->ahead_ms);
    }
    return guard->ahead_ms + (int64_t)now_ms;
}

/* ---- the delay of a change of configs ---------------------------------------------------------------------------- */

static int64_t delay_age_ms(const struct partition *p)
{
    return (int64_t)(env_now_ms(p->replica.shard->env) - p->delay_known_ms);
}

/* The monotonic clock limits the delay too, in case the wall clock was wrong when it began. */
static bool delay_lasts(struct partition *p)
{
    const struct delayed_rules *delay = &p->settings.delay;

    return delay_age_ms(p) < delay->until_ms - delay->since_ms && now_by_clock(p->replica.shard) < delay->until_ms &&
           !MUTANT(CONFIG_DELETES_AT_ONCE);
}

/* A nearly full log cannot wait (I8). What a sleeping leader knows of its followers may be old, so it asks them first. */
static bool needs_space(struct partition *p)
{
    struct shard *shard = p->replica.shard;
    uint32_t node;

    if (group_space(p->replica.group, true, &node) != GROUP_SPACE_NEARLY_FULL) {
        return false;
    }
    if (node == shard->set->node || delay_age_ms(p) >= RETENTION_HURRY_MS) {
        return true;
    }
    group_ask_space(p->replica.group);
    env_timer_start(shard->env, &shard_partitions(shard)->retention.timer, RETENTION_HURRY_MS);
    return false;
}

/* The log start that the configs from before the change allow at the time @at_ms; 0: the time is not known. */
static int64_t delayed_start(const struct partition *p, int64_t at_ms)
{
    struct retention_limits limits = p->settings.retention;

    limits.ms = at_ms == 0 ? -1 : p->settings.delay.retention_ms;
    limits.bytes = p->settings.delay.retention_bytes;
    limits.by_timestamp = p->settings.delay.by_timestamp != 0;
    return MAX(retention_find_start(&p->index, p->fsm, &limits, at_ms), partition_fsm_log_start(p->fsm));
}

struct delay_figures partition_delay_figures(struct partition *p)
{
    const struct delayed_rules *delay = &p->settings.delay;

    if (!delay_lasts(p)) {
        return (struct delay_figures){};
    }
    int64_t start = retention_find_start(&p->index, p->fsm, &p->settings.retention, delay->until_ms);
    return (struct delay_figures){.records = MAX(start - delayed_start(p, delay->until_ms), 0),
                                  .compacts = delay->pauses_compaction != 0 && batch_index_bytes(&p->index) > 0};
}

/* ---- one partition ----------------------------------------------------------------------------------------------- */

static void moved(struct group_proposal *proposal, int status)
{
    struct partition *p = container_of(proposal, struct partition, retention_proposal);
    (void)status; /* after an error, the next check tries again */
    assert(p->retention_moving);
    p->retention_moving = false;
}

static void propose(struct partition *p, struct entry *entry)
{
    assert(!p->retention_moving);
    if (entry == NULL) {
        return;
    }
    p->retention_proposal = (struct group_proposal){.entry = entry, .done = moved};
    if (group_propose(p->replica.group, &p->retention_proposal) != 0) {
        entry_release(entry);
        return;
    }
    p->retention_moving = true;
}

/* The next command of compaction, or NULL. */
static struct entry *compaction_entry(struct partition *p, int64_t now_ms)
{
    struct compaction_facts facts = {.now_ms = now_ms,
                                     .cleaned_here = group_cleaned(p->replica.group),
                                     .overdue_end = p->overdue_end,
                                     .hurry = p->replica.shard->log_space != LOG_SPACE_ENOUGH};
    struct compaction_marks next;

    if (p->settings.compaction.segment_bytes == 0 || now_ms == 0) {
        return NULL;
    }
    facts.cleaned_by_all = compaction_awaits_replicas(&p->index, p->fsm) ? group_cleaned_by_all(p->replica.group) : 0;
    if (!compaction_plan(&p->index, p->fsm, &p->settings.compaction, &facts, &next)) {
        return NULL;
    }
    FEATURES_TELL(expire, p, &next.expired);
    return memcmp(&next, partition_fsm_marks(p->fsm), sizeof next) != 0 ? partition_fsm_compact_entry(&next) : NULL;
}

/* A follower can lack records whose deletion it has not applied: its log was full, or it has installed a snapshot. If it
 * is recovered, that command is lost. Returns one in its place, or NULL. */
static struct entry *recovery_entry(struct partition *p)
{
    const struct tier_state *tier = partition_fsm_tier(p->fsm);
    int64_t local_start = partition_fsm_local_start(p->fsm);
    int64_t start = batch_index_log_start(&p->index, p->fsm);

    if (start <= local_start || start <= p->index.extract.end) {
        return NULL;
    }
    batch_index_forget(&p->index, p->fsm, start);
    if (tier->n == 0) {
        return partition_fsm_trim_entry(start);
    }
    /* The segments stay. If records after them are missing, tier_status() reports it. */
    return local_start < partition_fsm_stored_end(p->fsm) ? partition_fsm_stored_entry(tier->epoch, NULL, start) : NULL;
}

/* The age that the producers' table would have if entries had told it the time since the last batch. The leader
 * measures this with its monotonic clock, so neither a jump of the wall clock nor an outage counts (I3). */
static int64_t quiet_age_ms(struct partition *p)
{
    struct partition_quiet *quiet = &p->quiet;
    uint64_t now_ms = env_now_ms(p->replica.shard->env);
    int64_t end = partition_fsm_high_watermark(p->fsm);

    if (quiet->term != p->replica.term || (quiet->end != end && !MUTANT(QUIET_TIME_AGES_NEW_BATCH))) {
        int64_t age_ms = producers_age(partition_fsm_producer_table(p->fsm))->ms;
        *quiet = (struct partition_quiet){.term = p->replica.term, .end = end, .since_ms = now_ms, .age_ms = age_ms};
    }
    return quiet->age_ms + (int64_t)(now_ms - quiet->since_ms);
}

static bool producer_age_is_due(struct partition *p)
{
    struct producers *producers = partition_fsm_producer_table(p->fsm);

    if (p->settings.producer_expiry_ms == 0 || !p->replica.ready) {
        return false;
    }
    int64_t missed_ms = quiet_age_ms(p) - producers_age(producers)->ms;
    return p->settings.producer_expiry_ms != producers_expiry_ms(producers) ||
           (producers_count(producers) > 0 && missed_ms >= producers_step_max_ms(producers) &&
            !MUTANT(QUIET_KEEPS_PRODUCERS));
}

static void check(struct partition *p)
{
    struct retention_limits limits = p->settings.retention;
    int64_t now_ms;
    int64_t start;
    struct entry *entry;
    bool trims;

    if (p->settings.message_max_bytes == 0 || p->retention_moving || partition_check_leading(p) != 0) {
        return; /* the settings are not known yet, or another replica decides */
    }
    if (follow_state_of(p->fsm)->frozen) {
        return;
    }
    entry = p->recovered ? recovery_entry(p) : NULL;
    if (entry != NULL) {
        propose(p, entry);
        return;
    }
    now_ms = now_by_clock(p->replica.shard);
    limits.ms = now_ms == 0 ? -1 : limits.ms;
    start = retention_find_start(&p->index, p->fsm, &limits, now_ms);
    FEATURES_TELL(retain, p, &start);
    bool is_delayed = delay_lasts(p) && !needs_space(p);
    if (is_delayed) {
        start = MIN(start, delayed_start(p, now_ms));
    }
    if (start > partition_fsm_last_stable(p->fsm)) {
        start = partition_fsm_last_stable(p->fsm); /* what may still be committed stays */
    }
    /* If both are due, they take turns. */
    trims = start > partition_fsm_log_start(p->fsm);
    bool is_paused = is_delayed && p->settings.delay.pauses_compaction != 0;
    entry = is_paused || (trims && p->compacted_last) ? NULL : compaction_entry(p, now_ms);
    p->compacted_last = entry != NULL;
    if (entry == NULL && !trims && producer_age_is_due(p)) {
        entry = producers_age_entry(p->settings.producer_expiry_ms, quiet_age_ms(p), p->quiet.end);
    }
    propose(p, entry == NULL && trims ? partition_fsm_trim_entry(start) : entry);
}

void partition_retention_due(struct partition *p)
{
    p->retention_due = true;
    replica_mark_dirty(&p->replica);
}

void partition_retention_applied(struct partition *p)
{
    if (p->replica.ready && !p->retention_due && !p->retention_moving && retention_has_grown(&p->index)) {
        partition_retention_due(p);
    }
}

void partition_retention_wake(struct partition *p)
{
    if (p->retention_due) {
        p->retention_due = false;
        check(p);
        compactor_measure(p);
        compactor_consider(p);
    }
}

/* ---- all partitions of a shard ----------------------------------------------------------------------------------- */

static void start_timer(struct shard *shard)
{
    uint32_t step_ms = shard->set->retention_check_ms / RETENTION_STEPS;
    if (shard->log_space != LOG_SPACE_ENOUGH && step_ms > RETENTION_HURRY_MS) {
        step_ms = RETENTION_HURRY_MS;
    }
    env_timer_start(shard->env, &shard_partitions(shard)->retention.timer, step_ms > 0 ? step_ms : 1);
}

static void check_replica(struct replica *r)
{
    if (r->kind == &partition_kind && r->ready) {
        partition_retention_due(container_of(r, struct partition, replica));
    }
    if (r->group != NULL && r->shard->log_space != LOG_SPACE_ENOUGH) {
        group_free_space(r->group);
    }
}

/* Once the log has been cut, the age of its oldest batch also reflects retention.bytes, DeleteRecords and tiering. */
static void state_lifetime(const struct partition *p)
{
    size_t first = batch_index_log_begin(&p->index);
    int64_t ms = p->settings.retention.ms;

    if (first < p->index.n && p->index.parts[first].base_offset > 0) {
        ms = MAX(env_wall_ms(p->replica.shard->env) - p->index.parts[first].appended_ms, 1);
    }
    group_set_lifetime(p->replica.group, (uint64_t)MAX(ms, 0));
}

static void check_often(struct partition *p)
{
    if (p->replica.group != NULL) {
        state_lifetime(p);
    }
    p->compaction_pause -= p->compaction_pause > 0;
    if (p->is_delayed) { /* the last of these checks comes after the end of the delay */
        p->is_delayed = delay_lasts(p);
        partition_retention_due(p);
    }
    if (p->is_delayed && !p->replica.leading && p->replica.group != NULL) {
        group_tell_space(p->replica.group);
    }
    if (p->settings.compaction.segment_bytes != 0 || partition_fsm_marks(p->fsm)->end > 0 ||
        p->index.extract.bytes > 0 || producer_age_is_due(p) || partition_has_erased_records(p, 0)) {
        partition_retention_due(p);
    }
}

/* Check one part of the replicas, so that they do not all write at the same moment. */
static void on_timer(struct timer *timer)
{
    struct shard *shard = container_of(timer, struct shard_partitions, retention.timer)->shard;
    struct shard_retention *retention = &shard_partitions(shard)->retention;
    struct replica *r;
    struct replica *next;

    (void)now_by_clock(shard); /* a jump is seen soon, whether this node leads partitions or not */
    retention->step = (retention->step + 1) % RETENTION_STEPS;
    HASH_ITER (hh, shard->replicas, r, next) {
        if (r->id / shard->set->count % RETENTION_STEPS == retention->step) {
            check_replica(r);
        }
        if (r->kind == &partition_kind) {
            check_often(container_of(r, struct partition, replica));
        }
    }
    start_timer(shard);
}

void partition_retention_open(struct shard *shard)
{
    timer_init(&shard_partitions(shard)->retention.timer, on_timer);
    start_timer(shard);
}
