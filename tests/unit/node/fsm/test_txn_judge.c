/* The coordinator's answers in transaction.version 2: ends that come again, the last epoch, and chains. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "node/fsm/txn/txn_check.h"
#include "node/fsm/txn/txn_judge.h"
#include "tests/unit/node/fsm/snapshot_check.h"

#define OLD_ID 7
#define NEW_ID 8

static struct txns *txns;
static uint64_t partition = 100;
static int64_t verified; /* the number in the last answer */

static const struct txn *now(void)
{
    return txns_find(txns, "a");
}

static void save(const struct txn *t)
{
    Cairn__Command__TransactionSave c;
    txn_command(t, &c);
    assert_int_equal(txns_save(txns, &c, 0, 0), 0);
    assert_null(txns_check(txns));
}

static void given(enum txn_state state, int16_t epoch)
{
    static char id[] = "a";
    struct txn t = {.id = id, .producer_id = OLD_ID, .epoch = epoch, .last_epoch = (int16_t)(epoch - 1), .state = state};
    t.number = state == TXN_ONGOING || txn_is_decided(&t);
    save(&t);
}

static int ask(enum txn_verb verb, int64_t producer_id, int32_t epoch, bool commit, uint32_t chain)
{
    struct txn_request r = {.verb = verb, .id = "a", .producer_id = producer_id, .epoch = epoch, .version_2 = true};
    struct txn_verdict v;

    r.number = now()->number;
    r.fresh_id = txn_may_need_id(&r) ? NEW_ID : -1;
    r.partitions = &partition;
    r.n_partitions = 1;
    r.commit = commit;
    r.chain = chain;
    txn_judge(now(), &r, &v);
    if (v.save) {
        save(&v.next);
    }
    verified = v.number;
    txn_verdict_close(&v);
    return v.error;
}

/* An entry has no more than TXN_RESERVED_MAX. */
static void only_a_commit_of_version_2_reserves_parts(void **state)
{
    static const struct {
        bool version_2;
        bool commit;
        uint32_t own;
        uint32_t earlier;
        uint32_t reserved;
    } rows[] = {
        {true, true, 2, 0, 2},
        {true, true, 2, 5, 5},
        {true, true, TXN_RESERVED_MAX, 0, TXN_RESERVED_MAX},
        {true, true, TXN_RESERVED_MAX + 1, 0, 0},
        {false, true, 2, 5, 0},
        {true, false, 2, 5, 0},
    };
    static char id[] = "a";
    uint64_t all[TXN_RESERVED_MAX + 1];

    for (uint32_t i = 0; i <= TXN_RESERVED_MAX; i++) {
        all[i] = partition + i;
    }
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct txn t = {.id = id, .producer_id = OLD_ID, .last_epoch = -1, .state = TXN_ONGOING, .number = 1};
        struct txn_request r = {.verb = TXN_END, .id = id, .producer_id = OLD_ID, .commit = rows[i].commit};
        struct txn_verdict v;

        t.partitions = t.reserved.partitions = all;
        t.n_partitions = rows[i].own;
        t.reserved.n_partitions = rows[i].earlier;
        r.version_2 = rows[i].version_2;
        txn_judge(&t, &r, &v);
        txn_verdict_reserve(&v, &t, &r);
        save(&v.next);
        txn_verdict_close(&v);
        assert_int_equal(now()->reserved.n_partitions, rows[i].reserved);
    }
}

static void ends_without_an_open_transaction_follow_kip_890(void **state)
{
    static const struct {
        enum txn_state state;
        int errors[2][2]; /* abort, commit; with the last epoch, with the present one */
    } rows[] = {
        {TXN_EMPTY, {{ERR_PRODUCER_FENCED, 0}, {ERR_PRODUCER_FENCED, ERR_TRANSACTION_STATE}}},
        {TXN_COMPLETE_ABORT, {{0, 0}, {ERR_TRANSACTION_STATE, ERR_TRANSACTION_STATE}}},
        {TXN_COMPLETE_COMMIT, {{ERR_TRANSACTION_STATE, 0}, {0, ERR_TRANSACTION_STATE}}},
        {TXN_PREPARE_COMMIT, {{ERR_TRANSACTION_STATE, ERR_TRANSACTION_BUSY}, {0, ERR_TRANSACTION_BUSY}}},
    };

    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        for (int commit = 0; commit < 2; commit++) {
            for (int present = 0; present < 2; present++) {
                int error = rows[i].errors[commit][present];
                given(rows[i].state, 5);
                assert_int_equal(ask(TXN_END, OLD_ID, 4 + present, commit, 0), error);
                assert_int_equal(now()->epoch, 5 + (present && error == 0));
            }
        }
    }
}

static void after_the_last_epoch_comes_a_new_id_also_if_the_answer_is_lost(void **state)
{
    static const enum txn_verb verbs[] = {TXN_END, TXN_INIT};

    for (int i = 0; i < 2; i++) {
        given(verbs[i] == TXN_END ? TXN_ONGOING : TXN_EMPTY, TXN_EPOCH_MAX);
        for (int attempt = 0; attempt < 2; attempt++) {
            assert_int_equal(ask(verbs[i], OLD_ID, TXN_EPOCH_MAX, true, 0), 0);
            assert_true(txn_has_rolled(now()) && now()->producer_id == NEW_ID && now()->previous_id == OLD_ID);
        }
        assert_int_equal(ask(TXN_COMPLETED, -1, -1, false, 0), 0);
        assert_int_equal(ask(TXN_VERIFY, NEW_ID, 0, false, 0), 0);
        assert_false(txn_has_rolled(now())); /* so the next markers have the new id */
        assert_int_equal(ask(TXN_END, OLD_ID, TXN_EPOCH_MAX, true, 0), ERR_PRODUCER_MAPPING);
    }
}

static void a_chained_commit_begins_the_next_transaction(void **state)
{
    given(TXN_EMPTY, 1);
    assert_int_equal(ask(TXN_VERIFY, OLD_ID, 1, false, 0), 0);
    assert_int_equal(ask(TXN_END, OLD_ID, 1, true, 1), 0);
    assert_int_equal(ask(TXN_VERIFY, OLD_ID, 2, false, 0), 0);
    assert_int_equal(verified, 2);
    assert_int_equal(ask(TXN_END, OLD_ID, 2, true, 1), ERR_TRANSACTION_BUSY);
    assert_int_equal(ask(TXN_COMPLETED, -1, -1, false, 0), 0);
    assert_int_equal(ask(TXN_END, OLD_ID, 1, true, 1), 0); /* again: it ends nothing */
    assert_true(now()->state == TXN_ONGOING && now()->number == 2 && txn_has_partition(now(), partition));
    partition++; /* the producer writes to another one now, so the chain ends */
    assert_int_equal(ask(TXN_VERIFY, OLD_ID, 2, false, 0), 0);
    assert_int_equal(ask(TXN_END, OLD_ID, 2, true, 1), 0);
    assert_int_equal(ask(TXN_COMPLETED, -1, -1, false, 0), 0);
    assert_int_equal(now()->state, TXN_COMPLETE_COMMIT);
}

static void a_producer_goes_on_after_a_timeout(void **state)
{
    static const int16_t epochs[] = {5, TXN_EPOCH_MAX};

    for (int i = 0; i < 2; i++) {
        int16_t epoch = epochs[i];
        given(TXN_ONGOING, epoch);
        assert_int_equal(ask(TXN_EXPIRED, OLD_ID, epoch, false, 0), 0);
        assert_int_equal(now()->state, TXN_PREPARE_ABORT);
        assert_int_equal(ask(TXN_COMPLETED, -1, -1, false, 0), 0);
        assert_int_not_equal(ask(TXN_VERIFY, OLD_ID, epoch, false, 0), 0);
        assert_int_not_equal(ask(TXN_END, OLD_ID, epoch, true, 0), 0);
        assert_int_equal(ask(TXN_END, OLD_ID, epoch, false, 0), 0);
        assert_int_equal(ask(TXN_INIT, OLD_ID, epoch, false, 0), 0);
        assert_int_equal(now()->producer_id, i == 0 ? OLD_ID : NEW_ID);
        assert_int_equal(now()->epoch, i == 0 ? 6 : 0);
        assert_int_equal(ask(TXN_VERIFY, now()->producer_id, now()->epoch, false, 0), 0);
    }
}

static void a_producer_that_timed_out_is_fenced_by_its_successor(void **state)
{
    given(TXN_ONGOING, 5);
    assert_int_equal(ask(TXN_EXPIRED, OLD_ID, 5, false, 0), 0);
    assert_int_equal(ask(TXN_COMPLETED, -1, -1, false, 0), 0);
    assert_int_equal(ask(TXN_INIT, -1, -1, false, 0), 0);
    assert_int_equal(ask(TXN_END, OLD_ID, 5, false, 0), ERR_PRODUCER_FENCED);
    assert_int_equal(ask(TXN_INIT, OLD_ID, 5, false, 0), ERR_PRODUCER_FENCED);
}

static void an_id_that_was_used_after_the_sweep_is_not_forgotten(void **state)
{
    struct txn_request r = {.verb = TXN_FORGET, .id = "a", .producer_id = OLD_ID, .epoch = 5};
    struct txn_verdict v;

    for (int16_t epoch = 5; epoch <= 6; epoch++) {
        given(TXN_EMPTY, epoch);
        txn_judge(now(), &r, &v);
        assert_int_equal(v.forget, epoch == 5);
    }
}

/* Whoever resolves the partition's open transaction must find its outcome, even by a producer id that is used up. */
static void a_deferred_marker_outlives_its_producer_id(void **state)
{
    struct txn_request r = {.verb = TXN_MARKED, .id = "a", .number = 1, .defers = true, .partitions = &partition};
    struct txn_request forget = {.verb = TXN_FORGET, .id = "a", .producer_id = NEW_ID, .number = 1};
    struct txn_verdict v;

    given(TXN_PREPARE_COMMIT, TXN_EPOCH_MAX);
    for (int missing = 1; missing >= 0; missing--) {
        r.n_partitions = (uint32_t)missing;
        txn_judge(now(), &r, &v);
        assert_true(v.save);
        save(&v.next);
        txn_verdict_close(&v);
        if (missing > 0) {
            assert_int_equal(ask(TXN_COMPLETED, -1, -1, false, 0), 0);
            assert_int_equal(ask(TXN_INIT, -1, -1, false, 0), 0);
            assert_int_equal(ask(TXN_VERIFY, NEW_ID, 0, false, 0), ERR_TRANSACTION_BUSY);
            assert_true(txn_deferred_of(now(), 1)->commit);
        }
        assert_ptr_equal(txns_find_producer(txns, OLD_ID), missing > 0 ? now() : NULL);
        txn_judge(now(), &forget, &v);
        assert_int_equal(v.forget, missing == 0);
    }
}

#define EXPECT_BROKEN(field, value, words) EXPECT_BROKEN_IN(txns_check(txns), field, value, words)

static void broken_transactions_are_found(void **state)
{
    char *groups[] = {(char[]){"g"}, (char[]){"h"}};

    given(TXN_EMPTY, 5);
    save(&(struct txn){.id = (char[]){"b"}, .producer_id = NEW_ID, .epoch = 1, .state = TXN_ONGOING, .number = 1,
                       .partitions = (uint64_t[]){1, 2}, .n_partitions = 2, .groups = groups, .n_groups = 2});
    struct txn *empty = (struct txn *)(uintptr_t)now();
    struct txn *open = (struct txn *)(uintptr_t)txns_find(txns, "b");

    EXPECT_BROKEN(empty->last_epoch, 3, "last epoch");
    EXPECT_BROKEN(empty->chained, true, "chained");
    EXPECT_BROKEN(empty->producer_id, -1, "no producer id");
    EXPECT_BROKEN(empty->producer_id, NEW_ID, "same producer id");
    EXPECT_BROKEN(empty->id[0], 'c', "cannot be found");
    EXPECT_BROKEN(open->number, 0, "no number");
    EXPECT_BROKEN(open->state, TXN_COMPLETE_COMMIT, "has ended");
    EXPECT_BROKEN(open->marked, true, "markers");
    EXPECT_BROKEN(open->partitions[1], 1, "partition twice");
    EXPECT_BROKEN(open->groups[1][0], 'g', "group twice");
    empty->number = 1;
    EXPECT_BROKEN(empty->state, TXN_ONGOING, "count of open");
    txns_forget(txns, "b");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(ends_without_an_open_transaction_follow_kip_890),
        cmocka_unit_test(only_a_commit_of_version_2_reserves_parts),
        cmocka_unit_test(after_the_last_epoch_comes_a_new_id_also_if_the_answer_is_lost),
        cmocka_unit_test(a_chained_commit_begins_the_next_transaction),
        cmocka_unit_test(a_producer_goes_on_after_a_timeout),
        cmocka_unit_test(a_producer_that_timed_out_is_fenced_by_its_successor),
        cmocka_unit_test(an_id_that_was_used_after_the_sweep_is_not_forgotten),
        cmocka_unit_test(a_deferred_marker_outlives_its_producer_id),
        cmocka_unit_test(broken_transactions_are_found),
    };
    int failed;

    txns = txns_new();
    failed = cmocka_run_group_tests(tests, NULL, NULL);
    txns_free(txns);
    return failed;
}
