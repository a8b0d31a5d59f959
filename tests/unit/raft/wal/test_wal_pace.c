/* Several logs on one simulated disk, each on its own loop: how often they flush, where, and with how many zeros. All
 * times are virtual. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "raft/wal/wal_internal.h"
#include "raft/wal/wal_invariants.h"
#include "tests/unit/raft/wal/fixture.h"

#define LOGS_MAX 16
#define WRITES_MAX 256 /* of one log, in flight */
#define GROUP 7
#define ROWS(table) (sizeof(table) / sizeof(*(table)))

struct load {
    uint32_t logs;
    uint32_t sync_us;
    uint32_t gap_us; /* between two writes of a log, on average; 0: each waits for the one before */
    uint32_t entry_bytes;
};

struct write {
    struct wal_write write;
    struct entry *entry;
    struct log *log;
    uint64_t queued_ns;
};

struct log {
    struct env *env;
    struct wal *wal;
    char dir[32];
    struct timer timer;
    struct env_hook check;
    struct write writes[WRITES_MAX];
    uint64_t last;         /* index that was appended */
    uint64_t acknowledged; /* it stays across power cuts */
};

static struct machine {
    struct fx fx;
    struct load load;
    struct wal_budget budget;
    struct log logs[LOGS_MAX];
    uint64_t longest_ns; /* from an append to its completion */
} m;

static void append_later(struct log *log, uint64_t delay_ns)
{
    timers_start(&log->env->timers, &log->timer, env_now_ns(log->env) + delay_ns);
    log->env->ops->timers_changed(log->env);
}

static void written(struct wal_write *write)
{
    struct write *w = container_of(write, struct write, write);

    w->log->acknowledged = w->entry->index;
    m.longest_ns = MAX(m.longest_ns, env_now_ns(w->log->env) - w->queued_ns);
    entry_release(w->entry);
    w->entry = NULL;
    if (m.load.gap_us == 0) {
        append_later(w->log, 100 * SIM_US);
    }
}

static void append(struct timer *timer)
{
    struct log *log = container_of(timer, struct log, timer);
    struct write *w = &log->writes[++log->last % WRITES_MAX];
    struct wal_group *g = wal_group_find(log->wal, GROUP);

    assert_null(w->entry);
    *w = (struct write){.write = {.group = g, .entries = &w->entry, .n_entries = 1, .done = written},
                        .entry = fx_entry(&m.fx, GROUP, log->last, 1, m.load.entry_bytes),
                        .log = log,
                        .queued_ns = env_now_ns(log->env)};
    if (g == NULL) {
        assert_int_equal(wal_group_create(log->wal, GROUP, 1, true, &w->write, &g), 0);
    } else {
        wal_append(log->wal, &w->write);
    }
    if (m.load.gap_us != 0) {
        append_later(log, env_random(log->env) % (2 * SIM_US * m.load.gap_us));
    }
}

static void check_invariants(struct env_hook *hook)
{
    wal_writer_check(container_of(hook, struct log, check)->wal);
}

static void log_start(struct env *env, void *data)
{
    struct log *log = data;
    struct wal_params params = {.env = env,
                                .dir = log->dir,
                                .pool = m.fx.pool,
                                .file_size_bytes = 8u << 20,
                                .budget = &m.budget,
                                .tuning.direct = true};
    struct wal_group_info info = {0};

    assert_int_equal(wal_open(&params, &log->wal, &m.fx.recovery, m.fx.errmsg), 0);
    if (wal_group_find(log->wal, GROUP) != NULL) {
        wal_group_info(wal_group_find(log->wal, GROUP), &info);
    }
    assert_false(info.damaged);
    assert_true(info.last_index >= log->acknowledged); /* I1 */
    log->last = info.last_index;
    log->check.run = check_invariants;
    env_hook_add(env, &log->check);
    timer_init(&log->timer, append);
    append_later(log, 50 * SIM_MS);
}

static void program_start(struct env *env, void *data)
{
    m.budget = (struct wal_budget){.n_logs = m.load.logs};
    for (struct log *log = m.logs; log < m.logs + m.load.logs; log++) {
        assert_int_equal(env_loop_new(env, &log->env), 0);
        assert_int_equal(env_loop_start(log->env, log_start, log), 0);
    }
}

static void program_ended(struct sim_node *node, enum sim_end how, void *data)
{
    for (struct log *log = m.logs; log < m.logs + m.load.logs; log++) {
        wal_abandon(log->wal);
        for (struct write *w = log->writes; w < log->writes + WRITES_MAX; w++) {
            entry_release(w->entry);
            w->entry = NULL;
        }
    }
}

static void boot_and_run(uint64_t ns)
{
    sim_node_start(m.fx.node, &(struct sim_program){.start = program_start, .ended = program_ended});
    sim_world_run_for(m.fx.world, ns);
}

static void set_up(struct load load, uint64_t seed)
{
    memset(&m, 0, sizeof m);
    m.load = load;
    fx_init(&m.fx, seed);
    struct sim_disk_knobs *disk = sim_node_disk_knobs(m.fx.node);
    disk->sync_min_ns = disk->sync_max_ns = load.sync_us * SIM_US;
    for (uint32_t i = 0; i < load.logs; i++) {
        (void)snprintf(m.logs[i].dir, sizeof m.logs[i].dir, FX_DIR "/%u", i);
        sim_node_make_dirs(m.fx.node, m.logs[i].dir);
    }
}

/* The sums of all logs over half a second, after @settle_ms. */
static struct wal_stats measure(struct load load, uint64_t settle_ms)
{
    struct wal_stats sum = {0};

    set_up(load, 1);
    boot_and_run(settle_ms * SIM_MS);
    for (struct log *log = m.logs; log < m.logs + load.logs; log++) {
        struct wal_stats *s = &log->wal->stats;
        s->flushes = s->flush_bytes = s->inline_flushes = s->delayed_flushes = s->zero_bytes = s->disk_wait_ns = 0;
    }
    m.longest_ns = 0;
    sim_world_run_for(m.fx.world, 500 * SIM_MS);
    for (struct log *log = m.logs; log < m.logs + load.logs; log++) {
        const struct wal_stats *s = &log->wal->stats;
        sum.flushes += s->flushes;
        sum.flush_bytes += s->flush_bytes;
        sum.inline_flushes += s->inline_flushes;
        sum.delayed_flushes += s->delayed_flushes;
        sum.zero_bytes += s->zero_bytes;
        sum.disk_wait_ns += s->disk_wait_ns;
    }
    fx_free(&m.fx);
    return sum;
}

static void shards_share_a_budget_of_flushes(void **state)
{
    uint64_t alone = measure((struct load){1, 1000, 200, 100}, 200).flushes;

    assert_in_range(measure((struct load){4, 1000, 800, 100}, 200).flushes, alone / 2, alone * 12 / 10);
    assert_in_range(m.longest_ns, 0, 8 * SIM_MS);
    /* The length of a round is limited, so many logs do flush more often. */
    assert_in_range(measure((struct load){16, 1000, 800, 100}, 200).flushes, alone, 1500);
    assert_in_range(m.longest_ns, 0, 10 * SIM_MS);
}

static void flushes_wait_only_where_that_saves_requests(void **state)
{
    static const struct load rows[] = {
        {1, 1000, 200, 100},    /* the only log */
        {4, 1000, 0, 100},      /* no other write would join */
        {4, 100, 200, 100},     /* a fast disk */
        {4, 1000, 2000, 70000}, /* large writes */
        {4, 20000, 800, 100},   /* a throttled volume */
    };

    for (size_t i = 0; i < ROWS(rows); i++) {
        struct wal_stats stats = measure(rows[i], rows[i].sync_us > 1000 ? 1000 : 200);
        assert_true(stats.flushes > 50);
        assert_in_range(stats.delayed_flushes, 0, rows[i].sync_us > 1000 ? stats.flushes / 4 : 0);
    }
}

static void the_loop_flushes_only_on_a_local_ssd(void **state)
{
    static const struct {
        struct load load;
        unsigned percent_min, percent_max;
    } rows[] = {
        {{1, 500, 0, 100}, 0, 0},
        {{1, 500, 400, 100}, 0, 0},
        {{1, 100, 400, 100}, 98, 100},
        {{1, 2000, 0, 100}, 0, 0},
    };

    for (size_t i = 0; i < ROWS(rows); i++) {
        struct wal_stats stats = measure(rows[i].load, 200);
        assert_in_range(100 * stats.inline_flushes / stats.flushes, rows[i].percent_min, rows[i].percent_max);
    }
}

static void zeros_are_written_while_the_disk_has_bandwidth(void **state)
{
    static const struct {
        struct load load;
        unsigned percent_min, percent_max; /* of the flushed bytes */
    } rows[] = {
        {{1, 1000, 2000, 20000}, 80, 110}, /* 10 MB/s */
        {{3, 1000, 4000, 30000}, 0, 0},    /* 22 MB/s, of which each log has a third */
        {{1, 1000, 20000, 100000}, 0, 0},  /* large flushes */
        {{1, 50, 0, 100}, 10, 110},        /* single blocks at 30 MB/s, partly in recycled files */
    };

    for (size_t i = 0; i < ROWS(rows); i++) {
        struct wal_stats stats = measure(rows[i].load, 1100);
        assert_in_range(100 * stats.zero_bytes / stats.flush_bytes, rows[i].percent_min, rows[i].percent_max);
    }
}

static void the_wait_shows_when_the_disk_is_the_limit(void **state)
{
    assert_int_equal(measure((struct load){4, 1000, 300, 100}, 200).disk_wait_ns, 0); /* always busy, but fast */
    assert_in_range(measure((struct load){1, 20000, 300, 100}, 500).disk_wait_ns, 450 * SIM_MS, 530 * SIM_MS);

    set_up((struct load){1, 1000, 0, 100}, 1);
    boot_and_run(200 * SIM_MS);
    sim_node_disk_knobs(m.fx.node)->sync_min_ns = sim_node_disk_knobs(m.fx.node)->sync_max_ns = 60 * SIM_S;
    sim_world_run_for(m.fx.world, 3 * SIM_S - SIM_MS); /* the flush may have begun already */
    struct wal_stats hanging;
    wal_stats(m.logs[0].wal, &hanging);
    assert_in_range(hanging.disk_wait_ns, 2 * SIM_S, 3 * SIM_S);
    fx_free(&m.fx);
}

/* log_start() checks what has survived. */
static void flushes_in_rounds_survive_power_cuts(void **state)
{
    for (uint64_t seed = 1; seed <= 4; seed++) {
        set_up((struct load){2 + seed, 1000, 800, 1500 * seed}, seed);
        for (int cut = 0; cut < 4; cut++) {
            boot_and_run(250 * SIM_MS + sim_world_random(m.fx.world) % (50 * SIM_MS));
            assert_true(m.logs[0].wal->stats.delayed_flushes > 0);
            sim_node_kill(m.fx.node, SIM_END_POWER);
        }
        fx_free(&m.fx);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(shards_share_a_budget_of_flushes),
        cmocka_unit_test(flushes_wait_only_where_that_saves_requests),
        cmocka_unit_test(the_loop_flushes_only_on_a_local_ssd),
        cmocka_unit_test(zeros_are_written_while_the_disk_has_bandwidth),
        cmocka_unit_test(the_wait_shows_when_the_disk_is_the_limit),
        cmocka_unit_test(flushes_in_rounds_survive_power_cuts),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
