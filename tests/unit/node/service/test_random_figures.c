/* All that reads the survey of one node (service_survey.h), on generated figures: health checks, metrics, the status of
 * mirrors, and the jobs that plan. The nodes are real, but what their shards have measured is replaced. Each struct is
 * overwritten as a whole, so a new field varies too. One that cannot take any value needs a line here, and
 * UndefinedBehaviorSanitizer says so for a bool. Arguments: [FIRST_SEED [COUNT]]. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "node/http/metrics.h"
#include "node/mirror/mirror_status.h"
#include "node/service/health/service_check.h"
#include "node/service/task/job.h"
#include "proto/native/merge.h"
#include "tests/unit/node/fixture/access_calls.h"
#include "tests/unit/node/fixture/promotion_calls.h"
#include "tests/unit/node/fixture/random_message.h"
#include "tests/unit/node/http/exposition.h"

#define ROUNDS 40 /* for each state of the cluster */
#define NUMBER_BITS 42
#define ITEMS_MAX 3
#define SURVEYS_MAX 32 /* at a time */
#define CODES_SIZE 4096

#define X(...) +1 /* NOLINT(bugprone-macro-parentheses): it counts rows */
enum { N_MIRROR_CAUSES = 0 MIRROR_CAUSES(X), N_SCHEDULE_WAITS = 0 SCHEDULE_WAITS(X) };
#undef X

static uint64_t first_seed = 1;
static uint64_t n_seeds = 1;
static struct sim_rng rng;
static char codes[CODES_SIZE] = " "; /* of all findings so far, each with a blank after it */

/* ---- the figures ---- */

static uint32_t below(uint64_t n)
{
    return (uint32_t)sim_rng_below(&rng, n);
}

static bool coin(void)
{
    return below(2) == 0;
}

static float rate(void)
{
    return (float)random_number(&rng, 26) / 64;
}

static int64_t past_ms(void)
{
    return sim_world_wall_ms(d.world) - (int64_t)random_number(&rng, 36);
}

/* Numbers of 32 bits vary too, because those of 64 bits are larger than that. */
static void scramble(void *memory, size_t size)
{
    assert_int_equal(size % sizeof(uint64_t), 0);
    for (size_t at = 0; at < size; at += sizeof(uint64_t)) {
        uint64_t value = random_number(&rng, NUMBER_BITS);
        memcpy((char *)memory + at, &value, sizeof value);
    }
}

/* Replaces the array by one with up to ITEMS_MAX items, and sets @n. */
static void *new_items(void *old, size_t size, uint32_t *n)
{
    void *items = calloc(ITEMS_MAX, size);

    assert_non_null(items);
    free(old);
    *n = below(ITEMS_MAX + 1);
    for (char *item = items; item < (char *)items + (*n * size); item += size) {
        scramble(item, size);
    }
    return items;
}

/* It may also be that of a partition which has been deleted since. */
static uint64_t some_group(const struct survey_shard *shard)
{
    if (shard->n_replicas == 0 || below(8) == 0) {
        return random_number(&rng, NUMBER_BITS);
    }
    return shard->replicas[below(shard->n_replicas)].group;
}

static void vary_health(struct group_health *h, const struct group_health *real)
{
    uint32_t first = below(d.n);

    h->n_level = below(d.n + 1);
    for (uint32_t i = 0; i < h->n_level; i++) {
        h->level[i] = 1 + ((first + i) % d.n);
    }
    h->voters = 1 + below(METADATA_REPLICAS_MAX);
    h->members = below(8) == 0 ? 0 : h->voters + below(2);
    h->newest_voter = coin() ? real->newest_voter : h->newest_voter;
    h->stalled_by = coin() ? 0 : below(d.n + 2);
    h->waits = coin();
}

static void vary_partition(struct partition_size *p)
{
    const struct partition_size real = *p;

    scramble(p, sizeof *p);
    p->group = real.group;
    p->keys = real.keys;
    p->n_keys = real.n_keys;
    p->aborted = real.aborted;
    p->n_aborted = real.n_aborted;
    p->oldest_ms = coin() ? -1 : p->oldest_ms;
    p->tier.tiered = coin();
    p->traffic.records_in_per_s = rate();
    p->traffic.requests_per_s = rate();
    p->sustained.requests_per_s = rate();
    p->top_key_share = (float)below(101) / 100;
    p->hold.place = (int32_t)below(4) - 1;
    p->follow.mode = below(FOLLOW_OPENED + 1);
    p->follow.frozen = coin();
    p->follow.gap.at_ms = past_ms();
    p->follow.holes.at_ms = past_ms();
    p->follow.stop_cause = coin() ? 0 : below(N_MIRROR_CAUSES);
    vary_health(&p->health, &real.health);
}

static void vary_logs(struct survey_shard *shard)
{
    struct shard_stats *s = &shard->stats.stats;
    uint32_t disk = s->log_disk;

    scramble(s, sizeof *s);
    s->log_disk = disk;
    s->log_max_by_disk = coin();
    s->log_holds_producers = coin();
    s->log_full = below(4) == 0;
    s->log_dead_bytes %= s->log_bytes + 1;
    if (coin()) {
        s->log_bytes_max = s->log_bytes * 100 / (50 + below(50));
    }
    s->n_rotten_groups = below(SHARD_ROTTEN_NAMED + 1);
    for (uint32_t i = 0; i < s->n_rotten_groups; i++) {
        s->rotten_groups[i] = some_group(shard);
    }
}

static void vary_schedules(struct survey_shard *shard)
{
    struct schedule_report *report = &shard->schedules;

    for (uint32_t i = 0; i < report->n; i++) {
        struct schedule_status *s = &report->items[i].status;
        scramble(s, sizeof *s);
        s->complete = coin();
        s->moving = coin();
        s->paused = coin();
        s->memory_full = coin();
        s->wait = below(N_SCHEDULE_WAITS);
        s->error = coin() ? ERR_IO : ERR_TOO_BIG;
    }
    report->unscheduled = new_items(report->unscheduled, sizeof *report->unscheduled, &report->n_unscheduled);
    for (uint32_t i = 0; i < report->n_unscheduled; i++) {
        report->unscheduled[i] = some_group(shard);
    }
}

static void vary_problems(struct survey_shard *shard)
{
    uint32_t n;

    shard->expiring = new_items(shard->expiring, sizeof *shard->expiring, &shard->n_expiring);
    for (struct queue_expiring *e = shard->expiring; e < shard->expiring + shard->n_expiring; e++) {
        e->raft_group = some_group(shard);
        (void)snprintf(e->group, sizeof e->group, "%s", random_text(&rng));
    }
    shard->tier.problems = new_items(shard->tier.problems, sizeof *shard->tier.problems, &n);
    shard->tier.n_problems = n;
    for (struct tier_problem *p = shard->tier.problems; p < shard->tier.problems + n; p++) {
        p->group = some_group(shard);
        p->kind = below(TIER_UNREADABLE + 1);
        (void)snprintf(p->text, sizeof p->text, "%s", random_text(&rng));
    }
    /* Only these limits are measured on shards. Most are far, or their findings would crowd out the others. */
    shard->limits = (struct limit_report){0};
    enum limit_kind kind = LIMIT_PRODUCERS + below(LIMIT_KINDS - LIMIT_PRODUCERS);
    struct limit_use *use = &shard->limits.uses[kind];
    scramble(use, sizeof *use);
    use->partition = kind == LIMIT_NEW_GROUPS ? below(2) : some_group(shard);
    (void)snprintf(use->name, sizeof use->name, "%s", random_text(&rng));
}

static void vary_shard(struct survey_shard *shard)
{
    const struct survey_shard real = *shard;

    scramble(shard, sizeof *shard);
    shard->stats = real.stats;
    shard->survey = real.survey;
    shard->sizes = real.sizes;
    shard->n_sizes = real.n_sizes;
    shard->replicas = real.replicas;
    shard->n_replicas = real.n_replicas;
    shard->expiring = real.expiring;
    shard->tier.problems = real.tier.problems;
    shard->schedules.items = real.schedules.items;
    shard->schedules.n = real.schedules.n;
    shard->schedules.unscheduled = real.schedules.unscheduled;
    for (struct partition_size *p = shard->sizes; p != NULL && p < shard->sizes + shard->n_sizes; p++) {
        vary_partition(p);
    }
    for (struct replica_size *r = shard->replicas; r != NULL && r < shard->replicas + shard->n_replicas; r++) {
        uint64_t group = r->group;
        scramble(r, sizeof *r);
        r->group = group;
    }
    vary_logs(shard);
    vary_schedules(shard);
    vary_problems(shard);
}

static void vary_survey(struct service_survey *v)
{
    struct shard_stats *stats[SHARDS_MAX];

    v->stale |= v->fresh && below(8) == 0;
    v->throttle_bytes_per_s = random_number(&rng, NUMBER_BITS);
    v->throttle_spares_repairs = coin();
    (void)snprintf(v->distrust, sizeof v->distrust, "%s", random_text(&rng));
    for (uint32_t i = 0; i < v->traffic.n; i++) {
        message_free(v->traffic.ends[i].traffic);
        v->traffic.ends[i].traffic = random_message(&rng, &cairn__native__partition_traffic__descriptor);
    }
    for (uint32_t i = 0; i < v->n_shards; i++) {
        vary_shard(&v->shards[i]);
        stats[i] = &v->shards[i].stats.stats;
    }
    shard_stats_divide_limits(stats, v->n_shards);
}

/* The newest surveys, with the callbacks of their callers. */
static struct {
    const struct service_survey *survey;
    void (*done)(struct service_survey *v);
} begun[SURVEYS_MAX];

static void survey_done(struct service_survey *v)
{
    size_t i = 0;

    while (begun[i].survey != v) {
        i++;
        assert_true(i < SURVEYS_MAX);
    }
    vary_survey(v);
    begun[i].done(v);
}

void __real_service_survey(struct service *s, const struct service_context *ctx, struct service_survey *v);
void __wrap_service_survey(struct service *s, const struct service_context *ctx, struct service_survey *v);

void __wrap_service_survey(struct service *s, const struct service_context *ctx, struct service_survey *v)
{
    memmove(begun + 1, begun, sizeof begun - sizeof *begun);
    begun[0].survey = v;
    begun[0].done = v->done;
    v->done = survey_done;
    __real_service_survey(s, ctx, v);
}

/* ---- their readers ---- */

static bool was_found(const char *code)
{
    char word[128];

    (void)snprintf(word, sizeof word, " %s ", code);
    return strstr(codes, word) != NULL;
}

static void check_health(unsigned id)
{
    Cairn__Native__SurveyRequest m = CAIRN__NATIVE__SURVEY_REQUEST__INIT;

    m.findings = m.partitions = true;
    m.whole = coin();
    Cairn__Native__SurveyResponse *r = ask_node(id, CALL_SURVEY, &m, &cairn__native__survey_response__descriptor);
    for (size_t i = 0; i < r->n_findings; i++) {
        const Cairn__Native__Finding *f = r->findings[i];
        assert_in_range(f->severity, CHECK_NOTE, CHECK_ERROR);
        assert_string_not_equal(f->text, "");
        if (!was_found(f->code)) {
            (void)snprintf(codes + strlen(codes), sizeof codes - strlen(codes), "%s ", f->code);
        }
    }
    message_free(r);
}

static void describe_mirrors(unsigned id)
{
    Cairn__Native__DescribeMirrorsRequest m = CAIRN__NATIVE__DESCRIBE_MIRRORS_REQUEST__INIT;

    message_free(ask_node(id, CALL_DESCRIBE_MIRRORS, &m, &cairn__native__describe_mirrors_response__descriptor));
}

static bool is_scraped;

static void scrape_done(struct metrics *m)
{
    is_scraped = true;
}

static void begin_scrape(struct env *env, void *metrics)
{
    metrics_collect(metrics);
}

static void scrape(unsigned id)
{
    struct metrics *m = calloc(1, sizeof *m);
    char line[256];

    assert_non_null(m);
    m->service = node_service(d.nodes[id - 1].node);
    m->done = scrape_done;
    m->partitions_of[0] = '*';
    is_scraped = false;
    (void)sim_node_call(d.nodes[id - 1].machine, begin_scrape, m);
    run_until_set(&is_scraped);
    assert_true(m->complete);
    char *text = strndup(m->text.data, m->text.size);
    const char *wrong = exposition_check(text, line);
    if (wrong != NULL) {
        fail_msg("%s: %s", wrong, line);
    }
    free(text);
    metrics_text_close(&m->text);
    free(m);
}

static void read_surveys(void)
{
    for (unsigned round = 0; round < ROUNDS; round++) {
        unsigned id = 1 + (round % d.n);
        if (d.nodes[id - 1].node == NULL || d.nodes[id - 1].doomed) { /* it may be removed before it answers */
            continue;
        }
        check_health(id);
        describe_mirrors(id);
        if (round < 2 * d.n) { /* to check the text takes long */
            scrape(id);
        }
        door_run(&d, 500);
    }
}

/* ---- clusters ---- */

static void create_topic(const char *name, uint32_t replication, const char *key, const char *value)
{
    Cairn__Native__CreateTopicRequest m = CAIRN__NATIVE__CREATE_TOPIC_REQUEST__INIT;
    Cairn__Native__KeyValue config = CAIRN__NATIVE__KEY_VALUE__INIT;

    config.key = TEXT(key);
    config.value = TEXT(value);
    m.name = TEXT(name);
    m.partitions = 2;
    m.replication = replication;
    m.configs = &(Cairn__Native__KeyValue *){&config};
    m.n_configs = 1;
    assert_int_equal(access_call(admin, CALL_CREATE_TOPIC, &m.base), 0);
}

static void begin_slow_move(void)
{
    Cairn__Native__MovePartitionsRequest m = CAIRN__NATIVE__MOVE_PARTITIONS_REQUEST__INIT;
    Cairn__Native__PartitionGoal goal = CAIRN__NATIVE__PARTITION_GOAL__INIT;

    set_config("copy.max.bytes.per.second", "1024");
    write_records(&topic, 0, 1000);
    goal.topic = TEXT("t");
    goal.nodes = (uint32_t[]){2, 3, 4};
    goal.n_nodes = 3;
    m.goals = &(Cairn__Native__PartitionGoal *){&goal};
    m.n_goals = 1;
    assert_int_equal(access_call(admin, CALL_MOVE_PARTITIONS, &m.base), 0);
}

static void leave_work_for_operator(void)
{
    Cairn__Native__ChangeNodeRequest m = CAIRN__NATIVE__CHANGE_NODE_REQUEST__INIT;

    door_start(&d, 4);
    door_run(&d, 5000);
    set_config("node.1.leader.replication.throttled.rate", "1000");
    set_config("moves.paused", "true");
    m.node = 3;
    m.change = METADATA_NODE_LEAVE;
    d.nodes[2].doomed = true;
    assert_int_equal(access_call(admin, CALL_CHANGE_NODE, &m.base), 0);
    assert_true(has_finding("node_leaving", "Node 3", ""));
}

static bool has_predicted(void)
{
    for (unsigned i = 0; i < d.n; i++) {
        const struct job *job = job_find(node_service(d.nodes[i].node), &headroom_job, 0);
        if (job != NULL && job->status.rounds > 0) {
            return true;
        }
    }
    return false;
}

static void read_cluster_of_many_topics(uint64_t seed)
{
    door_defaults(&d);
    d.seed = seed;
    d.shards = 2;
    d.console = true;
    door_open(&d, 4);
    admin = door_connect_admin(&d, 1);
    (void)coordinator_of("g");
    create_topic("state", 1, "cleanup.policy", "compact");
    create_topic("charges", 3, "once.by", "header:id");
    create_topic("held", 3, "retention.hold.groups", "g,h");
    assert_int_equal(door_create_topic(&d, "t", 2, 1, &topic), 0);
    create_topic("timers", 3, "schedule.target", "t");
    read_surveys();
    assert_true(has_predicted());
    begin_slow_move();
    read_surveys();
    door_kill(&d, 4);
    read_surveys();
    leave_work_for_operator();
    read_surveys();
    door_close(&d);
}

static void read_standby(uint64_t seed)
{
    scene_open(seed, 0);
    set_mirror(false);
    read_surveys();
    change_topics(NULL, MIRROR_PROMOTED);
    read_surveys();
    scene_close();
}

/* Each of these findings shows that the figures of another struct have reached their check. */
static void checks_and_metrics_bear_any_figures(void **state)
{
    static const char *const expected[] = {"log_full",
                                           "entries_rotten",
                                           "under_replicated",
                                           "move_stalled",
                                           "retention_hold_full",
                                           "limit_near",
                                           "share_locks_expire",
                                           "partition_skew",
                                           "tier_upload_failing",
                                           "schedule_late",
                                           "mirror_incomplete",
                                           "tier_upload_behind",
                                           "schedule_memory_full",
                                           "scrub_late",
                                           "certificate_distrusted",
                                           "node_throttle",
                                           "moves_paused"};

    for (uint64_t seed = first_seed; seed < first_seed + n_seeds; seed++) {
        sim_rng_init(&rng, seed);
        read_cluster_of_many_topics(seed);
        read_standby(seed);
    }
    print_message("findings:%s\n", codes);
    for (size_t i = 0; i < sizeof expected / sizeof *expected; i++) {
        if (!was_found(expected[i])) {
            fail_msg("no survey has raised %s", expected[i]);
        }
    }
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(checks_and_metrics_bear_any_figures)};

    first_seed = argc > 1 ? strtoull(argv[1], NULL, 10) : first_seed;
    n_seeds = argc > 2 ? strtoull(argv[2], NULL, 10) : n_seeds;
    return cmocka_run_group_tests(tests, NULL, NULL);
}
