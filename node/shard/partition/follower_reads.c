#include "node/shard/partition/follower_reads.h"

#include "node/shard/partition/partition_internal.h"
#include "proto/base/mutant.h"
#include "raft/group/readers.h"

static uint64_t term_of(const struct partition *p)
{
    struct group_info info;

    group_info(p->replica.group, &info);
    return info.term;
}

static void check(struct partition *p, uint64_t now_ms)
{
    struct follower_reads *f = &p->follower;
    uint64_t term = term_of(p);

    if (!list_empty(&p->watchers)) {
        f->read_ms = now_ms;
    }
    if (p->replica.leading || now_ms - f->read_ms >= FOLLOWER_UNREAD_MS) {
        list_remove(&f->link);
        group_readers_left(p->replica.group);
        return;
    }
    if ((!group_follower_serves(p->replica.group) || term != f->term || f->ahead_waits) &&
        !MUTANT(FOLLOWER_FORGETS_WATCHERS)) {
        partition_mark_watchers(p);
    }
    f->term = term;
    f->ahead_waits = false;
}

static void check_all(struct timer *timer)
{
    struct shard_partitions *all = container_of(timer, struct shard_partitions, followers.timer);
    struct env *env = all->shard->env;
    uint64_t now_ms = env_now_ms(env);

    list_for_each_safe (pos, &all->followers.read) {
        check(list_entry(pos, struct partition, follower.link), now_ms);
    }
    if (!list_empty(&all->followers.read)) {
        env_timer_start(env, timer, GROUP_READERS_CHECK_MS);
    }
}

void follower_reads_open(struct shard *shard)
{
    struct shard_followers *followers = &shard_partitions(shard)->followers;

    list_init(&followers->read);
    timer_init(&followers->timer, check_all);
}

void follower_reads_stop(struct shard *shard)
{
    struct shard_followers *followers = &shard_partitions(shard)->followers;

    followers->stopped = true;
    env_timer_stop(shard->env, &followers->timer);
}

/* The reader may have come from the leader a moment before the records. The time is kept here and not with the reader,
 * because a client without a session asks again and again. */
static bool may_wait(struct partition *p, int64_t offset, uint64_t now_ms)
{
    struct follower_reads *f = &p->follower;

    if (f->ahead_offset <= partition_fsm_high_watermark(p->fsm) || offset < f->ahead_offset) {
        f->ahead_offset = offset;
        f->ahead_ms = now_ms;
    }
    f->ahead_waits = true;
    return now_ms - f->ahead_ms < FOLLOWER_AHEAD_MS || MUTANT(FOLLOWER_WAITS_FOREVER);
}

/* A restored log has its requests to erase keys at its end. Only an entry of the present term is sure to follow them.
 * Until the settings are known, any topic may be a restored one. */
static bool may_lack_erasures(const struct partition *p)
{
    return (p->settings.is_restored || p->settings.message_max_bytes == 0) &&
           partition_fsm_epoch_at(p->fsm, partition_fsm_high_watermark(p->fsm)) != (int64_t)term_of(p) &&
           !MUTANT(RESTORED_FOLLOWER_SERVES_EARLY);
}

bool follower_may_serve(struct partition *p, int64_t offset)
{
    struct shard *shard = p->replica.shard;
    struct shard_followers *followers = &shard_partitions(shard)->followers;
    struct follower_reads *f = &p->follower;

    if (p->replica.failed || p->replica.leading || followers->stopped) {
        return false;
    }
    f->read_ms = env_now_ms(shard->env);
    if (list_empty(&f->link)) {
        f->term = term_of(p);
        list_push_back(&followers->read, &f->link);
    }
    if (!timer_active(&followers->timer)) {
        env_timer_start(shard->env, &followers->timer, GROUP_READERS_CHECK_MS);
    }
    if (!group_follower_serves(p->replica.group) || offset < partition_fsm_log_start(p->fsm) || may_lack_erasures(p)) {
        return false;
    }
    return offset <= partition_fsm_high_watermark(p->fsm) || may_wait(p, offset, f->read_ms);
}
