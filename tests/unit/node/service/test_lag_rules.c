/* The rules for a group's status, over days of virtual time: which situations raise an alarm, and which must not. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <string.h>
#include <sys/param.h>

#include "node/service/consumer/lag_rules.h"

#define SECOND INT64_C(1000)
#define MINUTE (60 * SECOND)
#define HOUR (60 * MINUTE)
#define DAY (24 * HOUR)
#define STEP (10 * SECOND) /* between two samples */
#define STEPS_MAX (9 * DAY / STEP)
#define ALARM(name) (1u << LAG_ALARM_##name)
#define STATUS(name) (1u << LAG_##name)

/* One group that reads one partition. Rates are records per step. */
static struct {
    int64_t produces;
    int64_t produces_every; /* ms; 0: in each step */
    int64_t reads;
    int64_t commits_every; /* ms; 0: in each step in which it has read */
    bool recommits;        /* also if the offset is the same */
    bool members;
    uint32_t member_id;
    bool alone; /* it reads without joining */
    bool never_commits;
    bool not_ready;
    bool unsubscribed;       /* its members read only other topics */
    int64_t markers;         /* at the end of the partition */
    int64_t earlier_commits; /* one a second before each commit, which no sample sees */
    int64_t tolerance_ms;
    int64_t objective_ms;
    int64_t retention_ms;

    int64_t now_ms;
    int64_t ends[STEPS_MAX]; /* after each step */
    int64_t end;
    int64_t position;
    int64_t committed;
    int64_t commit_ms;
    int64_t active_ms;
    struct lag_group_history group;
    struct lag_history partition;

    struct lag_verdict last;
    unsigned alarms; /* of all samples of the last run() */
    unsigned statuses;
} w;

static int setup(void **state)
{
    memset(&w, 0, sizeof w);
    w.members = true;
    w.tolerance_ms = MINUTE;
    w.reads = 1000000;
    w.retention_ms = 7 * DAY;
    return 0;
}

static int64_t age_of(int64_t offset)
{
    int64_t begin = 0;
    int64_t end = w.now_ms / STEP;

    while (begin < end) {
        int64_t middle = (begin + end) / 2;
        if (w.ends[middle] > offset) {
            end = middle;
        } else {
            begin = middle + 1;
        }
    }
    return w.now_ms - begin * STEP;
}

static void sample(void)
{
    const struct lag_group_sample group = {.now_ms = w.now_ms,
                                           .tolerance_ms = w.tolerance_ms,
                                           .objective_ms = w.objective_ms,
                                           .has_members = w.members,
                                           .not_ready = w.not_ready,
                                           .n_members = w.members,
                                           .members_hash = w.member_id,
                                           .commits_alone = w.alone,
                                           .commit_stamp = w.commit_ms,
                                           .inactive_ms = w.now_ms - w.active_ms};
    int64_t age_ms = age_of(w.committed);
    const struct lag_sample partition = {.committed = !w.never_commits,
                                         .subscribed = !w.unsubscribed,
                                         .watched = w.objective_ms > 0,
                                         .one_short = !w.never_commits && w.committed == w.end - w.markers - 1,
                                         .readable = w.committed < w.end - w.markers,
                                         .offset = w.never_commits ? -1 : w.committed,
                                         .end_offset = w.end,
                                         .lag = w.end - w.committed,
                                         .age_ms = age_ms,
                                         .expires_in_ms = MAX(w.retention_ms - age_ms, 0)};

    lag_judge_group(&w.group, &group, lag_waited_ms(&w.partition, w.now_ms));
    w.last = lag_judge(&w.group, &group, &w.partition, &partition);
    w.alarms |= w.last.alarms;
    w.statuses |= 1u << w.last.status;
}

static void consume(void)
{
    w.position = MIN(w.position + w.reads, w.end - w.markers);
    if (!w.never_commits && (w.position > w.committed || w.recommits) &&
        (w.commits_every == 0 || w.now_ms % w.commits_every == 0)) {
        for (int64_t i = w.earlier_commits; i >= 0; i--) {
            lag_note_commit(&w.group, w.now_ms - i * SECOND);
        }
        w.committed = w.position;
        w.commit_ms = w.active_ms = w.now_ms;
    }
    w.active_ms = w.members ? w.now_ms : w.active_ms;
}

/* Records arrive after the consumer's turn, so every sample finds the newest ones unread. */
static void run(int64_t ms)
{
    w.alarms = w.statuses = 0;
    for (int64_t until_ms = w.now_ms + ms; w.now_ms < until_ms;) {
        w.now_ms += STEP;
        assert_true(w.now_ms / STEP < STEPS_MAX);
        if (w.members || w.alone) {
            consume();
        }
        w.end += w.produces_every == 0 || w.now_ms % w.produces_every == 0 ? w.produces : 0;
        w.ends[w.now_ms / STEP] = w.end;
        sample();
    }
}

static void expect(unsigned statuses, unsigned alarms)
{
    assert_int_equal(w.statuses, statuses);
    assert_int_equal(w.alarms, alarms);
}

/* ---- no false alarms --------------------------------------------------------------------------------------------- */

static void idle_topic_is_no_alarm(void **state)
{
    w.produces = 100;
    run(HOUR);
    w.produces = 0;
    run(2 * DAY);
    expect(STATUS(KEEPING_UP), 0);
    w.members = false;
    run(2 * DAY);
    expect(STATUS(KEEPING_UP), 0);
}

/* Burrow's issue 303: the consumer commits only when it has read something. */
static void first_record_after_a_long_pause_is_no_alarm(void **state)
{
    w.produces = 1;
    w.produces_every = 20 * HOUR;
    run(7 * DAY);
    expect(STATUS(KEEPING_UP), 0);
}

static void nightly_batch_job_is_no_alarm(void **state)
{
    w.produces = 100;
    for (int night = 0; night < 7; night++) {
        w.members = false;
        run(22 * HOUR);
        expect(STATUS(STOPPED), 0);
        w.members = true;
        w.reads = 0; /* it takes a while to start */
        run(2 * MINUTE);
        assert_int_equal(w.alarms, 0);
        w.reads = 1500;
        run(2 * HOUR - 2 * MINUTE);
        expect(STATUS(CATCHING_UP) | STATUS(KEEPING_UP), 0);
    }
}

static void group_that_commits_seldom_is_no_alarm(void **state)
{
    w.produces = 100;
    w.commits_every = 45 * MINUTE;
    run(HOUR);
    assert_int_equal(w.alarms, 0);
    run(DAY);
    expect(STATUS(KEEPING_UP), 0);
    w.reads = 0; /* a real stall is still found */
    run(4 * HOUR);
    assert_int_equal(w.last.alarms, ALARM(STALLED));
}

static void commits_of_many_partitions_at_once_count_as_one(void **state)
{
    for (int partition = 0; partition < 10; partition++) {
        lag_note_commit(&w.group, partition);
    }
    w.produces = 100;
    w.commits_every = 45 * MINUTE;
    run(DAY);
    assert_int_equal(w.alarms, 0);
}

static void seldom_commits_without_members_are_no_alarm(void **state)
{
    w.members = false;
    w.alone = true;
    w.produces = 100;
    w.commits_every = 20 * MINUTE;
    run(HOUR);
    assert_int_equal(w.alarms, 0);
    run(DAY);
    expect(STATUS(KEEPING_UP), 0);
}

static void abandoned_test_group_is_no_alarm(void **state)
{
    w.produces = 100;
    run(10 * MINUTE);
    w.members = false;
    run(8 * DAY);
    expect(STATUS(STOPPED), 0);
    assert_int_equal(w.last.notes, ALARM(AT_RISK));
}

static void markers_at_the_end_are_no_alarm(void **state)
{
    w.objective_ms = MINUTE;
    w.produces = 100;
    w.markers = 1;
    run(HOUR);
    w.produces = 0;
    run(DAY);
    expect(STATUS(KEEPING_UP), 0);
    w.produces = 2; /* the oldest unread offset is now a day old, but it is the marker */
    run(HOUR);
    expect(STATUS(KEEPING_UP), 0);
}

/* With auto.offset.reset=latest, some clients commit nothing until a record arrives. */
static void old_records_before_the_first_commit_are_no_alarm(void **state)
{
    w.end = w.ends[0] = 1000;
    w.never_commits = true;
    run(DAY);
    expect(STATUS(UNKNOWN), 0);
    w.produces = 1;
    run(2 * HOUR);
    assert_int_equal(w.last.alarms, ALARM(STALLED));
}

static void watched_group_may_begin_at_the_end(void **state)
{
    w.end = w.ends[0] = 1000;
    w.never_commits = true;
    w.objective_ms = 2 * MINUTE;
    run(HOUR);
    assert_int_equal(w.alarms, 0);
    w.produces = 1;
    run(3 * MINUTE);
    assert_true(w.last.alarms & ALARM(OBJECTIVE));
}

static void watched_group_without_a_commit_is_late_for_a_new_coordinator(void **state)
{
    w.never_commits = true;
    w.members = false;
    w.objective_ms = 2 * MINUTE;
    run(MINUTE);
    w.produces = 1;
    run(3 * MINUTE);
    w.produces = 0;
    w.partition = (struct lag_history){0};
    run(STEP);
    assert_true(w.last.alarms & ALARM(OBJECTIVE));
}

static void group_that_is_not_ready_gets_no_time_for_its_first_commits(void **state)
{
    w.never_commits = true;
    w.produces = 1;
    run(10 * MINUTE);
    assert_int_equal(w.alarms, 0);
    w.not_ready = true;
    run(STEP);
    assert_int_equal(w.last.alarms, ALARM(STALLED));
}

static void constant_delay_is_no_alarm(void **state)
{
    w.produces = 100;
    w.members = false;
    run(30 * MINUTE);
    w.members = true;
    w.reads = 100;
    run(MINUTE);
    run(DAY);
    expect(STATUS(KEEPING_UP), 0);
}

/* ---- real problems ----------------------------------------------------------------------------------------------- */

/* Burrow's issues 303 and 745: neither a long window nor a recent lag of zero may hide a stall. */
static void stall_is_found_after_five_minutes(void **state)
{
    w.produces = 1;
    w.produces_every = 2 * HOUR;
    run(DAY);
    w.reads = 0;
    run(2 * MINUTE);
    assert_int_equal(w.last.status, LAG_STALLED);
    assert_int_equal(w.alarms, 0);
    run(3 * MINUTE);
    assert_int_equal(w.last.alarms, ALARM(STALLED));
    assert_int_equal(w.last.stalled_ms, 5 * MINUTE);
}

/* The group has committed too rarely to tell a stall from a long commit interval. */
static void stall_on_a_quiet_topic_is_a_note_until_it_is_a_warning(void **state)
{
    w.produces = 1;
    run(STEP);
    w.produces = 0;
    run(HOUR);
    assert_int_equal(w.last.notes, 0);
    w.reads = 0;
    w.produces = 1;
    run(STEP);
    w.produces = 0;
    run(10 * MINUTE);
    assert_int_equal(w.last.status, LAG_STALLED);
    assert_int_equal(w.last.notes, ALARM(STALLED));
    assert_int_equal(w.alarms, 0);
    run(HOUR);
    assert_int_equal(w.last.alarms, ALARM(STALLED));
    w.reads = 1;
    run(STEP);
    assert_int_equal(w.last.notes | w.last.alarms, 0);
}

static void repeated_commits_of_one_offset_are_a_stall(void **state)
{
    w.produces = 100;
    w.reads = 0;
    w.recommits = true;
    run(6 * MINUTE);
    assert_int_equal(w.last.alarms, ALARM(STALLED));
}

static void one_long_stall_does_not_raise_the_tolerance(void **state)
{
    w.produces = 100;
    run(HOUR);
    w.reads = 0;
    run(3 * HOUR);
    w.reads = 200;
    run(MINUTE);
    assert_int_equal(w.group.allowed_ms, MINUTE);
    assert_int_equal(w.last.alarms, 0);
}

static void slow_group_falls_behind_and_catches_up(void **state)
{
    w.produces = 100;
    w.reads = 50;
    run(4 * MINUTE);
    assert_int_equal(w.last.status, LAG_FALLING_BEHIND);
    assert_int_equal(w.alarms, 0);
    run(56 * MINUTE);
    expect(STATUS(FALLING_BEHIND), ALARM(FALLING_BEHIND));
    w.reads = 150;
    run(10 * MINUTE);
    assert_int_equal(w.last.status, LAG_CATCHING_UP);
    assert_in_range(w.last.catch_up_ms, 49 * MINUTE, 51 * MINUTE);
    run(50 * MINUTE);
    expect(STATUS(CATCHING_UP) | STATUS(KEEPING_UP), 0);
}

static void frequent_commits_do_not_raise_a_short_tolerance(void **state)
{
    w.tolerance_ms = 10 * SECOND;
    w.earlier_commits = 9;
    w.produces = 100;
    w.reads = 40;
    run(5 * STEP);
    assert_int_equal(w.group.allowed_ms, 10 * SECOND);
    assert_int_equal(w.last.status, LAG_FALLING_BEHIND);
}

/* The oldest unread record gets older while the group works through them, but the lag shrinks. */
static void burst_is_catching_up(void **state)
{
    w.reads = 100;
    w.produces = 100000;
    run(STEP);
    w.produces = 0;
    run(3 * HOUR);
    expect(STATUS(CATCHING_UP) | STATUS(KEEPING_UP), 0);
}

static void service_that_stops_is_an_alarm(void **state)
{
    w.produces = 100;
    run(DAY);
    w.members = false;
    run(4 * MINUTE); /* a deployment */
    expect(STATUS(STOPPED), 0);
    run(2 * MINUTE);
    assert_int_equal(w.last.alarms, ALARM(STOPPED));
}

static void retention_risk_comes_before_the_loss(void **state)
{
    w.retention_ms = 4 * HOUR;
    w.objective_ms = DAY;
    w.produces = 100;
    run(MINUTE);
    w.members = false;
    run(3 * HOUR - MINUTE);
    assert_int_equal(w.alarms, 0);
    run(2 * MINUTE);
    assert_int_equal(w.last.alarms, ALARM(AT_RISK));
    assert_in_range(w.last.loss_in_ms, 58 * MINUTE, HOUR);
}

static void objective_holds_for_a_stopped_group_too(void **state)
{
    w.objective_ms = 26 * HOUR;
    w.produces = 100;
    run(MINUTE);
    w.members = false;
    run(25 * HOUR);
    assert_int_equal(w.alarms, 0);
    run(4 * DAY);
    assert_int_equal(w.last.alarms, ALARM(OBJECTIVE));
}

/* ---- attempts that get no further -------------------------------------------------------------------------------- */

/* The consumer crashes on one record, @times times. Returns the alarms of all samples. */
static unsigned crash(int times, int64_t up_ms, int64_t down_ms)
{
    unsigned alarms = 0;

    w.reads = 0;
    for (int i = 0; i < times; i++) {
        w.members = true;
        run(up_ms);
        alarms |= w.alarms;
        w.members = false;
        w.active_ms = w.now_ms + 1; /* with @up_ms 0, no sample has seen the member */
        run(down_ms);
        alarms |= w.alarms;
    }
    return alarms;
}

static void crash_loop_is_a_stall_at_any_pace(void **state)
{
    static const int64_t paces[][2] = {{STEP, STEP},       {0, 2 * STEP},      {0, 5 * MINUTE},
                                       {STEP, 5 * MINUTE}, {3 * MINUTE, STEP}, {2 * STEP, 20 * MINUTE}};

    for (size_t i = 0; i < 2 * sizeof paces / sizeof paces[0]; i++) {
        const int64_t *pace = paces[i / 2];
        int64_t cycle_ms = pace[0] + pace[1];

        setup(state);
        w.produces = 100;
        w.recommits = i % 2 == 1;
        run(10 * MINUTE);
        assert_int_equal(crash((int)(4 * MINUTE / cycle_ms), pace[0], pace[1]), 0);
        (void)crash((int)(12 * MINUTE / cycle_ms) + 3, pace[0], pace[1]);
        for (int again = 0; again < 5; again++) { /* the warning does not come and go */
            (void)crash(1, pace[0], pace[1]);
            expect(STATUS(STALLED), ALARM(STALLED));
        }
        w.members = true;
        w.reads = 1000000;
        run(MINUTE);
        expect(STATUS(KEEPING_UP), 0);
    }
}

static void crash_loop_is_found_without_known_commits(void **state)
{
    w.never_commits = true;
    w.end = w.ends[0] = 1000;
    run(HOUR);
    w.produces = 100;
    run(2 * STEP);
    expect(STATUS(UNKNOWN), 0);
    (void)crash(3, 0, STEP);
    w.members = true;
    sample();
    assert_int_equal(w.last.status, LAG_FALLING_BEHIND);
    assert_int_equal(crash(20, STEP, STEP), ALARM(STALLED));
}

/* Its old session has not timed out yet when it joins again, so the group is never empty. */
static void killed_consumer_in_a_loop_is_found_after_five_minutes(void **state)
{
    w.produces = 100;
    w.reads = 0;
    for (; w.now_ms < 6 * MINUTE; w.member_id++) {
        assert_true(w.now_ms >= 5 * MINUTE || w.last.alarms == 0);
        run(STEP);
    }
    assert_int_equal(w.last.alarms, ALARM(STALLED));
}

static void crash_loop_that_is_given_up_is_only_stopped(void **state)
{
    w.produces = 100;
    run(10 * MINUTE);
    assert_int_equal(crash(20, STEP, STEP), ALARM(STALLED));
    run(10 * MINUTE);
    run(HOUR);
    expect(STATUS(STOPPED), 0);
}

static void crash_loop_beside_members_of_other_topics_is_a_stall(void **state)
{
    w.produces = 100;
    run(10 * MINUTE);
    w.reads = 0;
    for (int i = 0; i < 40; i++) {
        w.unsubscribed = i % 2 == 1;
        run(STEP);
    }
    expect(STATUS(STALLED), ALARM(STALLED));
    run(10 * MINUTE);
    assert_int_equal(w.last.status, LAG_UNKNOWN);
}

static void frequent_batch_job_is_no_alarm(void **state)
{
    w.produces = 100;
    for (int i = 0; i < 100; i++) {
        assert_int_equal(crash(i % 10 == 9, 2 * STEP, 2 * MINUTE), 0); /* a single run may fail */
        w.members = true;
        w.reads = 1000000;
        run(STEP);
        w.members = false;
        run(2 * MINUTE);
        expect(STATUS(STOPPED), 0);
    }
}

static void stall_outlasts_a_rebalance(void **state)
{
    w.produces = 100;
    run(10 * MINUTE);
    (void)crash(1, 6 * MINUTE, STEP);
    w.members = true;
    run(2 * MINUTE);
    expect(STATUS(STALLED), ALARM(STALLED));
    (void)crash(1, 0, HOUR);
    w.members = true;
    run(2 * MINUTE);
    assert_int_equal(w.statuses & STATUS(CATCHING_UP), 0);
}

static void group_that_pauses_is_not_catching_up(void **state)
{
    w.produces = 100;
    w.members = false;
    run(HOUR);
    w.members = true;
    w.reads = 150;
    run(10 * MINUTE);
    expect(STATUS(CATCHING_UP), 0);
    w.reads = 0;
    run(5 * STEP);
    assert_int_equal(w.last.status, LAG_FALLING_BEHIND);
    assert_int_equal(w.alarms, 0);
}

static void rewind_to(int64_t offset)
{
    w.position = w.committed = offset;
}

static void commits_that_go_back_and_forth_are_a_stall(void **state)
{
    w.produces = 100;
    run(10 * MINUTE);
    int64_t offset = w.committed;
    w.reads = 5;
    for (int i = 0; i < 30; i++) {
        rewind_to(offset);
        run(3 * STEP);
        if (i > 12) {
            expect(STATUS(STALLED), ALARM(STALLED));
        }
    }
    w.reads = 1000;
    run(STEP);
    assert_int_not_equal(w.last.status, LAG_STALLED);
}

static void two_replays_are_no_alarm(void **state)
{
    w.produces = 100;
    run(DAY);
    w.reads = 1000;
    for (int i = 0; i < 2; i++) {
        rewind_to(0);
        run(20 * MINUTE);
        assert_int_equal(w.alarms, 0);
        assert_int_equal(w.last.status, LAG_CATCHING_UP);
    }
}

static void new_coordinator_counts_a_stall_from_the_last_commit(void **state)
{
    const struct lag_sample partition = {
        .committed = true, .subscribed = true, .readable = true, .end_offset = 9, .lag = 9, .age_ms = 3 * HOUR};
    struct lag_group_sample group = {.tolerance_ms = MINUTE, .has_members = true, .inactive_ms = 2 * HOUR};

    for (; group.now_ms <= MINUTE; group.now_ms += STEP, group.inactive_ms += STEP) {
        assert_int_equal(w.last.alarms & ALARM(STALLED), 0); /* after an outage, its members need time to come back */
        lag_judge_group(&w.group, &group, lag_waited_ms(&w.partition, group.now_ms));
        w.last = lag_judge(&w.group, &group, &w.partition, &partition);
        assert_int_not_equal(w.last.status, LAG_CATCHING_UP);
    }
    assert_true((w.last.alarms & ALARM(STALLED)) != 0);
    assert_int_equal(w.last.stalled_ms, 2 * HOUR + MINUTE);
}

/* The group has never reached the end, so it might also be committing its last offset instead of the next. */
static void member_that_hangs_on_the_last_record_is_stalled(void **state)
{
    w.produces = 5;
    w.reads = 1;
    w.members = false;
    run(STEP);
    w.produces = 0;
    w.members = true;
    run(4 * STEP);
    assert_int_equal(w.committed, w.end - 1);
    w.reads = 0;
    run(6 * MINUTE);
    assert_int_equal(w.last.status, LAG_STALLED);
    assert_int_equal(w.last.alarms, ALARM(STALLED));
    assert_int_equal(w.last.loss_in_ms, w.retention_ms - w.last.behind_ms);
}

static void open_transaction_does_not_hide_a_partition_without_a_leader(void **state)
{
    const struct lag_verdict waiting = {.status = LAG_WAITING, .waits_for_transaction = true};
    const struct lag_verdict leaderless = {.status = LAG_UNKNOWN, .incomplete = true};
    struct lag_verdict sum = LAG_VERDICT_NONE;

    lag_verdict_add(&sum, &waiting);
    assert_int_equal(sum.status, LAG_WAITING);
    lag_verdict_add(&sum, &leaderless);
    assert_int_equal(sum.status, LAG_UNKNOWN);
    lag_verdict_add(&sum, &waiting);
    assert_int_equal(sum.status, LAG_UNKNOWN);
    assert_true(sum.waits_for_transaction);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(idle_topic_is_no_alarm, setup),
        cmocka_unit_test_setup(first_record_after_a_long_pause_is_no_alarm, setup),
        cmocka_unit_test_setup(nightly_batch_job_is_no_alarm, setup),
        cmocka_unit_test_setup(group_that_commits_seldom_is_no_alarm, setup),
        cmocka_unit_test_setup(commits_of_many_partitions_at_once_count_as_one, setup),
        cmocka_unit_test_setup(seldom_commits_without_members_are_no_alarm, setup),
        cmocka_unit_test_setup(abandoned_test_group_is_no_alarm, setup),
        cmocka_unit_test_setup(markers_at_the_end_are_no_alarm, setup),
        cmocka_unit_test_setup(member_that_hangs_on_the_last_record_is_stalled, setup),
        cmocka_unit_test_setup(old_records_before_the_first_commit_are_no_alarm, setup),
        cmocka_unit_test_setup(group_that_is_not_ready_gets_no_time_for_its_first_commits, setup),
        cmocka_unit_test_setup(constant_delay_is_no_alarm, setup),
        cmocka_unit_test_setup(stall_is_found_after_five_minutes, setup),
        cmocka_unit_test_setup(stall_on_a_quiet_topic_is_a_note_until_it_is_a_warning, setup),
        cmocka_unit_test_setup(repeated_commits_of_one_offset_are_a_stall, setup),
        cmocka_unit_test_setup(one_long_stall_does_not_raise_the_tolerance, setup),
        cmocka_unit_test_setup(slow_group_falls_behind_and_catches_up, setup),
        cmocka_unit_test_setup(frequent_commits_do_not_raise_a_short_tolerance, setup),
        cmocka_unit_test_setup(watched_group_may_begin_at_the_end, setup),
        cmocka_unit_test_setup(watched_group_without_a_commit_is_late_for_a_new_coordinator, setup),
        cmocka_unit_test_setup(burst_is_catching_up, setup),
        cmocka_unit_test_setup(service_that_stops_is_an_alarm, setup),
        cmocka_unit_test_setup(retention_risk_comes_before_the_loss, setup),
        cmocka_unit_test_setup(objective_holds_for_a_stopped_group_too, setup),
        cmocka_unit_test_setup(crash_loop_is_a_stall_at_any_pace, setup),
        cmocka_unit_test_setup(crash_loop_is_found_without_known_commits, setup),
        cmocka_unit_test_setup(killed_consumer_in_a_loop_is_found_after_five_minutes, setup),
        cmocka_unit_test_setup(crash_loop_that_is_given_up_is_only_stopped, setup),
        cmocka_unit_test_setup(crash_loop_beside_members_of_other_topics_is_a_stall, setup),
        cmocka_unit_test_setup(frequent_batch_job_is_no_alarm, setup),
        cmocka_unit_test_setup(commits_that_go_back_and_forth_are_a_stall, setup),
        cmocka_unit_test_setup(stall_outlasts_a_rebalance, setup),
        cmocka_unit_test_setup(group_that_pauses_is_not_catching_up, setup),
        cmocka_unit_test_setup(two_replays_are_no_alarm, setup),
        cmocka_unit_test_setup(new_coordinator_counts_a_stall_from_the_last_commit, setup),
        cmocka_unit_test(open_transaction_does_not_hide_a_partition_without_a_leader),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
