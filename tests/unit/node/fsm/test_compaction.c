/* Compaction: how far the leader lets it go, and what a pass leaves. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "node/fsm/once/once_rule.h"
#include "node/fsm/partition/compaction_pass.h"
#include "node/fsm/partition/erasure.h"
#include "node/fsm/partition/extract_merge.h"
#include "node/fsm/partition/transactions.h"
#include "proto/record/record_builder.h"
#include "proto/record/record_marker.h"

#define ENTRIES_MAX 200
#define PRODUCER 7

struct log {
    struct partition_fsm *fsm;
    struct batch_index index;
    struct entry *entries[ENTRIES_MAX]; /* by index */
    uint64_t last;
    struct entry *extract[ENTRIES_MAX];
    size_t n_extract;
    uint64_t extracted;
    uint64_t next; /* in the extract's log */
    struct extract_merge_source head;
    size_t stop_after; /* the next pass is interrupted after a head with so many new entries; 0: it is not */
    int64_t plain_end;
    struct compaction_rules rules;
    struct compaction_facts facts;
    struct record_batch_stamp stamp;
    struct codec_scratch scratch;
};

static int setup(void **state)
{
    struct log *log = calloc(1, sizeof *log);

    log->fsm = partition_fsm_new();
    log->rules = (struct compaction_rules){1 << 20, 0, 0, INT64_MAX, 0, 1000};
    log->facts.now_ms = 1700000000000;
    log->stamp = RECORD_BATCH_PLAIN;
    log->next = ENTRY_EXTRACT_INDEX;
    codec_scratch_init(&log->scratch, 0);
    *state = log;
    return 0;
}

static int teardown(void **state)
{
    struct log *log = *state;

    for (size_t i = 0; i < ENTRIES_MAX; i++) {
        entry_release(log->entries[i]);
        entry_release(i < log->n_extract ? log->extract[i] : NULL);
    }
    free((void *)(uintptr_t)log->head.note);
    codec_scratch_close(&log->scratch);
    batch_index_close(&log->index);
    partition_fsm_free(log->fsm);
    free(log);
    return 0;
}

static void apply(struct log *log, struct entry *entry)
{
    entry->index = ++log->last;
    entry->term = 1;
    entry->time_ms = log->facts.now_ms;
    log->entries[entry->index] = entry;
    assert_int_equal(partition_fsm_apply(log->fsm, entry), 0);
    assert_int_equal(batch_index_apply(&log->index, log->fsm, entry), 0);
}

static void apply_batch(struct log *log, struct buf *buf, size_t size)
{
    int64_t offset = partition_fsm_high_watermark(log->fsm);
    struct entry *entry;

    record_batch_set_base_offset(buf->data, offset);
    entry = entry_new(ENTRY_BATCH, buf, buf->data, (uint32_t)size);
    entry->base_offset = offset;
    buf_release(buf);
    apply(log, entry);
}

/* One batch. A small letter is a key with a value, a capital one its tombstone, and '_' a record without a key. */
static void append(struct log *log, const char *keys)
{
    static const uint8_t value[100];
    struct buf *buf = buf_new(NULL, 4096);
    struct record_builder b;
    uint8_t *bytes;
    size_t size;

    record_builder_init(&b, buf->data, 4096);
    for (; *keys != '\0'; keys++) {
        char key = (char)(*keys | 0x20);
        assert_int_equal(record_builder_append(&b, &key, *keys == '_' ? -1 : 1, value, *keys <= 'Z' ? -1 : 100, NULL, 0,
                                               log->facts.now_ms),
                         0);
    }
    assert_int_equal(record_builder_finish(&b, &log->stamp, &log->scratch, &bytes, &size), 0);
    apply_batch(log, buf, size);
}

static void append_in_transaction(struct log *log, const char *keys)
{
    apply(log, partition_fsm_begin_entry(&(struct transaction){.producer_id = PRODUCER}));
    log->stamp = (struct record_batch_stamp){.producer_id = PRODUCER, .attributes = RECORD_ATTRIBUTE_TRANSACTIONAL};
    append(log, keys);
    log->stamp = RECORD_BATCH_PLAIN;
}

static void end_transaction(struct log *log, bool commit)
{
    struct buf *buf = buf_new(NULL, RECORD_MARKER_SIZE_MAX);

    apply_batch(log, buf, record_marker_build(&(struct record_marker){.producer_id = PRODUCER, .commit = commit}, buf->data));
}

static void write_head(struct log *log, const struct extract_draft *d, bool is_last)
{
    struct extract_merge_source *head = &log->head;
    struct batch_extract marks;

    free((void *)(uintptr_t)head->note);
    head->note = extract_draft_note(d, is_last, &marks, &head->note_size);
    head->expired = d->expired > head->expired ? d->expired : head->expired;
    log->next = d->next + 2; /* the head, and the next label */
    assert_int_equal(
        batch_index_extracted(&log->index, log->fsm, head->note, head->note_size, d->base, d->base, log->extracted + 1),
        0);
    for (size_t i = 0; i < log->n_extract; i++) { /* a reader finds each batch from the part that has its offset */
        const struct batch_part *part = batch_index_part(&log->index, log->fsm, log->extract[i]->base_offset);
        assert_true(part == NULL || (part->index <= log->extract[i]->index &&
                                     (part->index < d->base) == (log->extract[i]->index < d->base)));
    }
}

static void one_pass(struct log *log, uint32_t keys_max)
{
    struct compaction_pass *pass = compaction_pass_new(&log->index, log->fsm, log->plain_end, keys_max, 1);
    struct extract_draft *d = compaction_pass_draft(pass);
    uint64_t index = log->extracted;
    size_t n = 0;

    extract_draft_go_on(d, log->next);
    for (size_t i = 0; compaction_pass_learns(pass); i++) {
        assert_int_equal(compaction_pass_learn(pass, i < log->n_extract ? log->extract[i] : log->entries[++index]), 0);
    }
    while (n < log->n_extract && log->extract[n]->index >= d->base) {
        n++;
    }
    size_t stop = log->stop_after == 0 ? SIZE_MAX : n + log->stop_after;
    size_t i = n;
    for (; n < stop && (i < log->n_extract || compaction_pass_filters_log(pass)); i++) {
        struct entry *entry = i < log->n_extract ? log->extract[i] : entry_acquire(log->entries[++log->extracted]);
        assert_int_equal(compaction_pass_filter(pass, entry, &log->extract[n]), 0);
        if (log->extract[n] != NULL) {
            log->extract[n++]->index += d->base;
        }
        entry_release(entry);
    }
    bool is_last = i >= log->n_extract && !compaction_pass_filters_log(pass);
    while (i < log->n_extract) {
        log->extract[n++] = log->extract[i++];
    }
    log->n_extract = n;
    log->plain_end = 0;
    log->stop_after = 0;
    write_head(log, d, is_last);
    compaction_pass_free(pass);
}

static void plan(struct log *log)
{
    struct compaction_marks next;

    if (compaction_plan(&log->index, log->fsm, &log->rules, &log->facts, &next)) {
        apply(log, partition_fsm_compact_entry(&next));
    }
}

/* Of the extract: what retention has not deleted. */
static int64_t live_bytes(const struct batch_index *b)
{
    return batch_index_log_begin(b) == 0 ? 0 : b->extract.bytes_end - b->parts[0].bytes_before;
}

/* The extract, @ms later: each record as its letter and offset, '*' for a marker, '.' for an empty batch. */
static const char *after(struct log *log, int64_t ms)
{
    static char text[500];
    char *at = text;

    log->facts.now_ms += ms;
    if (log->rules.segment_bytes != 0) {
        plan(log);
    }
    if (log->index.extract.front.end != 0) {
        one_pass(log, COMPACTION_KEYS_MAX);
    }
    if (compaction_is_due(&log->index, log->fsm) || live_bytes(&log->index) < log->index.extract.bytes / 2 ||
        log->plain_end > 0) {
        one_pass(log, COMPACTION_KEYS_MAX);
    }
    assert_false(compaction_is_due(&log->index, log->fsm));
    *at = '\0';
    for (size_t i = 0; i < log->n_extract; i++) {
        struct record_iter it;
        struct record r;
        assert_true(record_batch_intact(log->extract[i]->data, log->extract[i]->length));
        assert_int_equal(record_iter_init(&it, log->extract[i]->data, log->extract[i]->length, &log->scratch), 0);
        at += sprintf(at, "%s", it.batch.count == 0 ? "." : "");
        while (record_iter_next(&it, &r)) {
            int letter = r.key_length < 0 ? '_' : r.key_length > 1 ? '*' : r.key[0] ^ (r.value_length < 0 ? 0x20 : 0);
            at += sprintf(at, "%c%d", letter, (int)r.offset);
        }
        assert_int_equal(record_iter_error(&it), 0);
    }
    return text;
}

static void the_newest_record_of_each_key_keeps_its_offset_with_every_codec(void **state)
{
    static const char *const batches[] = {"xa_", "xbb", "xcx", "dxd", "eex"};
    struct log *log = *state;

    for (log->stamp.codec = CODEC_NONE; log->stamp.codec <= CODEC_ZSTD; log->stamp.codec++) {
        append(log, batches[log->stamp.codec]);
    }
    assert_string_equal(after(log, 0), "a1_2b5c7d11e13x14");
    assert_int_equal(log->extract[4]->data[22] & RECORD_ATTRIBUTE_CODEC, CODEC_ZSTD);
}

static void the_newest_records_stay_until_a_segment_of_bytes_or_time_has_passed(void **state)
{
    struct log *log = *state;

    log->rules.segment_bytes = 500;
    log->rules.segment_ms = 60000;
    append(log, "aa");
    append(log, "bb");
    assert_string_equal(after(log, 0), "");
    append(log, "aa");
    assert_string_equal(after(log, 59999), "a1");
    assert_string_equal(after(log, 1), "b3a5");
}

static void the_lags_outrank_the_ratio(void **state)
{
    struct log *log = *state;

    log->rules.lag_min_ms = 100;
    log->rules.lag_max_ms = 5000;
    log->rules.dirty_ppm = 500000;
    append(log, "abc");
    assert_string_equal(after(log, 99), "");
    assert_string_equal(after(log, 1), "a0b1c2");
    append(log, "a");
    assert_string_equal(after(log, 4999), "a0b1c2");
    assert_string_equal(after(log, 1), "b1c2a3");
    append(log, "bbbbb");
    assert_string_equal(after(log, 100), "c2a3b8");
}

static void a_tombstone_stays_until_all_have_cleaned_and_its_time_is_over(void **state)
{
    struct log *log = *state;

    append(log, "ab");
    append(log, "A");
    assert_string_equal(after(log, 0), "b1A2");
    assert_string_equal(after(log, 1000000), "b1A2");
    log->facts.cleaned_by_all = 3;
    assert_string_equal(after(log, 0), "b1A2");
    assert_string_equal(after(log, 999), "b1A2");
    assert_string_equal(after(log, 1), "b1."); /* readers still get to offset 3 */
    append(log, "c");
    assert_string_equal(after(log, 0), "b1c3");
}

/* Only the leader has cut its log after the tombstone. The others can do so after one more pass. */
static void a_quiet_partition_is_compacted_for_a_follower_that_holds_up_a_tombstone(void **state)
{
    struct log *log = *state;

    append(log, "abcd");
    append(log, "A");
    assert_string_equal(after(log, 0), "b1c2d3A4");
    log->rules.dirty_ppm = 500000;
    log->facts.cleaned_here = 5;
    append(log, "e");
    assert_string_equal(after(log, 999), "b1c2d3A4");
    assert_string_equal(after(log, 1), "b1c2d3A4e5");
}

static void an_extract_ahead_of_the_marks_gives_no_bad_command(void **state)
{
    struct log *log = *state;

    append(log, "ab");
    append(log, "A");
    assert_string_equal(after(log, 0), "b1A2");
    log->facts.cleaned_by_all = 5;
    plan(log);
    assert_int_equal(partition_fsm_marks(log->fsm)->cleaned, 3);
}

static void open_and_aborted_transactions_replace_nothing(void **state)
{
    struct aborted_transaction *aborted;
    struct log *log = *state;
    uint32_t n;

    append(log, "ab");
    append_in_transaction(log, "a");
    assert_string_equal(after(log, 0), "a0b1");
    end_transaction(log, false);
    append_in_transaction(log, "b");
    end_transaction(log, true);
    assert_string_equal(after(log, 0), "a0*3b4*5");
    log->facts.cleaned_by_all = 6;
    plan(log);
    assert_string_equal(after(log, 1000), "a0b4.");
    assert_int_equal(partition_fsm_aborted(log->fsm, 0, 6, &aborted, &n), 0);
    assert_int_equal(n, 0); /* without its marker, it would hide the committed one */
}

static void a_pass_with_too_many_keys_cleans_only_what_it_has_read(void **state)
{
    struct log *log = *state;

    append(log, "abcd");
    append(log, "ef");
    append(log, "ae");
    plan(log);
    one_pass(log, 3);
    assert_int_equal(log->index.extract.end, 4);
    assert_string_equal(after(log, 0), "b1c2d3f5a6e7");
}

static void deleted_records_leave_the_extract(void **state)
{
    struct log *log = *state;

    append(log, "abcd");
    append(log, "e");
    assert_string_equal(after(log, 0), "a0b1c2d3e4");
    apply(log, partition_fsm_trim_entry(4));
    assert_string_equal(after(log, 0), "e4");
    apply(log, partition_fsm_trim_entry(5));
    assert_string_equal(after(log, 0), "");
}

static const char *after_plain_pass(struct log *log)
{
    log->rules.segment_bytes = 0;
    log->plain_end = partition_fsm_last_stable(log->fsm);
    return after(log, 0);
}

static void erase(struct log *log, char key)
{
    struct erase_keys keys = {.secret = {log->last, 2}, .n = 1};
    struct erase_hash hash = erase_keys_hash(keys.secret, &key, 1);

    keys.hashes = &hash;
    apply(log, erasure_keys_entry(&keys));
}

static void a_plain_pass_drops_only_deleted_and_erased_records_and_compaction_can_follow(void **state)
{
    struct log *log = *state;
    struct aborted_transaction aborted;
    size_t size;

    append(log, "zab");
    append_in_transaction(log, "xb");
    end_transaction(log, false);
    for (log->stamp.codec = CODEC_NONE; log->stamp.codec <= CODEC_ZSTD; log->stamp.codec++) {
        append(log, log->stamp.codec == CODEC_NONE ? "x" : "xc");
    }
    log->stamp = RECORD_BATCH_PLAIN;
    erase(log, 'x');
    append(log, "Ax");
    apply(log, partition_fsm_trim_entry(1));
    assert_string_equal(after_plain_pass(log), "a1b2b4*5.c8c10c12c14A15x16");

    /* A replica that is recovered with only the extract must know what was aborted. */
    struct partition_fsm *recovered = partition_fsm_new();
    partition_fsm_skip(recovered, 17, 0);
    assert_false(batch_index_note_aborted(log->head.note, log->head.note_size, 1, &aborted));
    assert_true(batch_index_note_aborted(log->head.note, log->head.note_size, 0, &aborted));
    assert_int_equal(partition_fsm_skip_aborted(recovered, &aborted), 0);
    assert_int_equal(transactions_aborted(partition_fsm_transactions(recovered), &size)->first_offset, 3);
    partition_fsm_free(recovered);

    log->rules.segment_bytes = 1;
    assert_string_equal(after(log, 0), "b2*5c14A15x16");
}

static void a_long_list_of_aborts_keeps_only_those_whose_markers_the_extract_lacks(void **state)
{
    struct aborted_transaction aborted[] = {{1, 0, 1, 2}, {1, 2, 3, 4}, {2, 4, 11, 12}, {1, 12, 13, 14}};
    struct extract_draft draft = {.front.extract.end = 10, .aborted = aborted, .n_aborted = 4};
    struct aborted_transaction first;
    struct batch_extract marks;
    size_t size;

    for (draft.aborted_max = 0; draft.aborted_max <= 3; draft.aborted_max++) {
        uint8_t *note = extract_draft_note(&draft, true, &marks, &size);
        assert_int_equal(marks.omits_aborted, draft.aborted_max == 1 || draft.aborted_max == 2);
        assert_true(batch_index_note_aborted(note, size, 0, &first));
        assert_int_equal(first.marker_offset, marks.omits_aborted ? 11 : 1);
        free(note);
    }
}

static void replicas_with_less_memory_need_more_passes_for_the_same_extract(void **state)
{
    static const char *const batches[] = {"ab", "cd", "aE", "fb", "gc", "hf"};
    struct log *logs[2];
    unsigned passes[2] = {0};

    assert_int_equal(compaction_keys_max(0), COMPACTION_KEYS_MIN);
    assert_int_equal(compaction_keys_max((1U << 30) / 3), 4 * COMPACTION_KEYS_MIN);
    assert_int_equal(compaction_keys_max(UINT64_MAX), COMPACTION_KEYS_MAX);
    for (size_t i = 0; i < 2; i++) {
        setup((void **)&logs[i]);
        for (size_t k = 0; k < sizeof batches / sizeof *batches; k++) {
            append(logs[i], batches[k]);
        }
        for (plan(logs[i]); compaction_is_due(&logs[i]->index, logs[i]->fsm); passes[i]++) {
            one_pass(logs[i], i == 0 ? COMPACTION_KEYS_MAX : 2);
        }
    }
    assert_true(passes[1] > passes[0]);
    assert_int_equal(logs[0]->head.note_size, logs[1]->head.note_size);
    assert_memory_equal(logs[0]->head.note, logs[1]->head.note, logs[0]->head.note_size);
    teardown((void **)&logs[0]);
    teardown((void **)&logs[1]);
}

static void keys_without_records_put_off_the_cut_for_only_one_round(void **state)
{
    struct log *log = *state;
    const struct partition_erasure *e = partition_fsm_erasure(log->fsm);
    struct erase_hash hash = {0};

    append(log, "ab");
    for (uint64_t round = 1; round <= 2; round++) {
        apply(log, erasure_keys_entry(&(struct erase_keys){.secret = {round}, .hashes = &hash, .n = 1, .request = round}));
        apply(log, erasure_counts_entry(e));
        apply(log, erasure_round_entry(&(struct erase_order){round, round - 1, .id = round, .spares_unmatched = true}));
        assert_int_equal(e->index, round == 1 ? 0 : log->last);
    }
}

static void an_erased_key_keeps_its_tombstone_while_the_topic_is_compacted(void **state)
{
    struct log *log = *state;
    struct erase_order order = {.round = 1, .id = 1, .compacts = true};

    append(log, "xyXa");
    erase(log, 'x');
    erase(log, 'y');
    assert_string_equal(after(log, 0), "X2a3");
    apply(log, erasure_round_entry(&order));
    append(log, "b");
    assert_string_equal(after(log, 0), "X2a3b4");

    apply(log, erasure_round_entry(&(struct erase_order){.round = 1, .id = 3}));
    assert_int_not_equal(partition_fsm_erasure(log->fsm)->id, log->index.extract.erasure);
    append(log, "c");
    assert_string_equal(after_plain_pass(log), "a3b4c5");
}

static void a_round_from_before_the_topic_was_compacted_leaves_the_tombstones_of_later_requests(void **state)
{
    struct log *log = *state;

    append(log, "xX");
    erase(log, 'x');
    apply(log, erasure_round_entry(&(struct erase_order){.round = 1, .id = 1}));
    append(log, "yYa");
    erase(log, 'y');
    assert_string_equal(after(log, 0), "Y3a4");

    apply(log, erasure_round_entry(&(struct erase_order){.round = 2, .id = 2}));
    assert_int_not_equal(partition_fsm_erasure(log->fsm)->id, log->index.extract.erasure);
    append(log, "b");
    assert_string_equal(after_plain_pass(log), "a4b5");
}

static void partitions_share_the_hashes_of_a_request(void **state)
{
    struct log *log = *state;
    struct partition_fsm *other = partition_fsm_new();

    erase(log, 'x');
    const struct erase_keys *keys = &partition_fsm_erasure(log->fsm)->requests[0].keys;
    struct entry *entry = erasure_keys_entry(keys);
    assert_int_equal(partition_fsm_apply(other, entry), 0);
    assert_ptr_equal(partition_fsm_erasure(other)->requests[0].keys.hashes, keys->hashes);
    entry_release(entry);
    partition_fsm_free(other);
    assert_true(erase_keys_match(keys, "x", 1));
}

static void a_round_outranks_the_segment_and_the_ratio_but_not_the_minimum_lag(void **state)
{
    struct log *log = *state;

    log->rules = (struct compaction_rules){1 << 20, 60000, 100, INT64_MAX, 1000000, 1000};
    append(log, "aa");
    log->facts.overdue_end = 2;
    assert_string_equal(after(log, 99), "");
    assert_string_equal(after(log, 1), "a1");
    append(log, "a");
    log->facts.overdue_end = 3;
    assert_string_equal(after(log, 100), "a2");
}

/* Returns whether the round has the log cut at its own command. */
static bool round_cuts_all(struct log *log)
{
    struct erase_order order = {.round = log->last, .id = 1, .start = partition_fsm_log_start(log->fsm), .index = 1};

    apply(log, erasure_round_entry(&order));
    return partition_fsm_erasure(log->fsm)->index == log->last;
}

static void snapshots_go_when_once_by_no_longer_needs_their_hashes(void **state)
{
    struct log *log = *state;

    apply(log, once_rule_entry(&(struct once_rule){.as_of = 1, .window_ms = 1, .partitions = 1}, (uint64_t[]){1, 2}, 4));
    append(log, "ab");
    apply(log, partition_fsm_trim_entry(1));
    assert_false(round_cuts_all(log));
    assert_int_equal(partition_fsm_erasure(log->fsm)->once_ms, 0);
    apply(log, once_floor_entry(2));
    assert_true(round_cuts_all(log));
    assert_int_equal(partition_fsm_erasure(log->fsm)->once_ms, INT64_MAX);
    assert_false(round_cuts_all(log));
}

/* Three values in the extract, and three more of which a pass has written @n_written batches. */
static struct log *half_compacted(size_t n_written)
{
    struct log *log;

    setup((void **)&log);
    for (const char *key = "abcbde"; *key != '\0'; key++) {
        append(log, (char[]){*key, '\0'});
        if (*key == 'c') {
            assert_string_equal(after(log, 0), "a0b1c2");
        }
    }
    plan(log);
    log->stop_after = n_written;
    one_pass(log, COMPACTION_KEYS_MAX);
    return log;
}

static void delete_and_expire(struct log *log, const char *key)
{
    append(log, key);
    append(log, "f");
    int64_t end = partition_fsm_high_watermark(log->fsm);
    apply(log, partition_fsm_compact_entry(&(struct compaction_marks){end, end, 0, end}));
}

static void a_pass_that_is_interrupted_at_any_head_revives_no_key(void **state)
{
    for (size_t n = 1; n <= 5; n++) {
        struct log *log = half_compacted(n);
        assert_int_equal(log->index.extract.compacted, n <= 2 ? 3 : n + 1);
        delete_and_expire(log, "A");
        assert_string_equal(after(log, 0), "c2b3d4e5f7");
        teardown((void **)&log);
    }
}

static void a_plain_extract_is_compacted_only_when_all_its_segments_are(void **state)
{
    struct log *log = *state;

    append(log, "a");
    append(log, "bb");
    assert_string_equal(after_plain_pass(log), "a0b1b2");
    log->rules.segment_bytes = 1;
    plan(log);
    log->stop_after = 1;
    one_pass(log, COMPACTION_KEYS_MAX);
    assert_int_equal(log->index.extract.compacted, 0);
    assert_string_equal(after(log, 0), "a0b2");
}

static void an_extract_is_erased_only_when_all_its_segments_are(void **state)
{
    struct log *log = half_compacted(1);

    assert_int_equal(log->index.extract.compacted, 3);
    erase(log, 'a');
    apply(log, erasure_round_entry(&(struct erase_order){.round = 1, .id = 7, .compacts = true}));
    one_pass(log, COMPACTION_KEYS_MAX);
    assert_int_equal(log->index.extract.erasure, 0); /* its first segment is older than the round */
    log->stop_after = 1;
    one_pass(log, COMPACTION_KEYS_MAX);
    assert_int_equal(log->index.extract.erasure, 0);
    assert_string_equal(after(log, 0), "c2b3d4e5");
    assert_int_not_equal(log->index.extract.erasure, 0);
    teardown((void **)&log);
}

/* Returns the offset from which @own takes the extract of @source. *frees: it may write a head before the end. */
static int64_t merge_begins_at(const struct log *own, const struct log *source, bool *frees)
{
    struct extract_merger m;
    uint64_t position;

    assert_int_equal(extract_merge_open(&m, &own->index, own->fsm, &own->head, &source->head, &position), 0);
    *frees = extract_merge_next_cut(&m, INT64_MAX, 1) != NULL;
    int64_t offset = m.draft.end;
    extract_draft_close(&m.draft);
    return offset;
}

static void a_merge_never_puts_a_value_before_a_range_that_lacks_its_tombstone(void **state)
{
    struct log *half = half_compacted(1);
    struct log *whole = half_compacted(0);
    struct log *expired = half_compacted(0);
    bool frees;

    delete_and_expire(expired, "A");
    assert_string_equal(after(expired, 0), "c2b3d4e5f7");
    assert_int_equal(merge_begins_at(half, whole, &frees), 1);
    assert_true(frees);
    assert_int_equal(merge_begins_at(half, expired, &frees), 0);
    assert_true(frees);
    assert_int_equal(merge_begins_at(expired, whole, &frees), 0);
    assert_false(frees);
    teardown((void **)&half);
    teardown((void **)&whole);
    teardown((void **)&expired);
}

/* Otherwise a full follower would need room for a second copy of all that it had merged. */
static void a_merge_frees_an_extract_whose_rest_is_used_up(void **state)
{
    struct log *half = half_compacted(3);
    struct log *whole = half_compacted(0);
    struct extract_merger m;
    uint64_t position;

    assert_int_equal(half->index.extract.front.end, half->index.extract.end);
    assert_int_equal(extract_merge_open(&m, &half->index, half->fsm, &half->head, &whole->head, &position), 0);
    const struct batch_part *part = extract_merge_next_cut(&m, half->index.extract.end, 1);
    assert_non_null(part);
    assert_int_equal(part->bytes_before - m.draft.rest_bytes, half->index.extract.bytes);
    extract_draft_close(&m.draft);
    teardown((void **)&half);
    teardown((void **)&whole);
}

static struct log *with_aborted_transaction(void)
{
    struct log *log;

    setup((void **)&log);
    append(log, "a");
    append_in_transaction(log, "b");
    append(log, "c");
    end_transaction(log, false);
    return log;
}

/* The source has dropped the aborted records and forgotten their transaction, but the own rest still has them. */
static void a_merge_remembers_an_aborted_transaction_that_ends_after_the_source(void **state)
{
    struct log *own = with_aborted_transaction();
    struct log *source = with_aborted_transaction();
    struct extract_merger m;
    uint64_t position;

    own->plain_end = 2;
    one_pass(own, 0);
    apply(source, partition_fsm_compact_entry(&(struct compaction_marks){.end = 3}));
    one_pass(source, COMPACTION_KEYS_MAX);
    assert_int_equal(extract_merge_open(&m, &own->index, own->fsm, &own->head, &source->head, &position), 0);
    assert_int_equal(m.draft.n_aborted, 1);
    assert_int_equal(m.draft.aborted[0].marker_offset, 3);
    extract_draft_close(&m.draft);
    teardown((void **)&own);
    teardown((void **)&source);
}

static void the_index_of_a_very_large_extract_is_thinned(void **state)
{
    struct batch_index b = {0};

    for (int64_t i = 0; i < 1000; i++) {
        assert_int_equal(batch_index_push(&b, &(struct batch_part){i, i, b.bytes, .time_max = i}), 0);
        b.bytes += 100 + (i % 7 * 50);
    }
    batch_index_thin(&b);
    assert_in_range(b.n, 250, 500);
    assert_int_equal(b.parts[0].time_max, b.parts[1].base_offset - 1);
    assert_int_equal(b.parts[b.n - 1].time_max, 999);
    batch_index_close(&b);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(the_newest_record_of_each_key_keeps_its_offset_with_every_codec),
        TEST(the_newest_records_stay_until_a_segment_of_bytes_or_time_has_passed),
        TEST(the_lags_outrank_the_ratio),
        TEST(a_tombstone_stays_until_all_have_cleaned_and_its_time_is_over),
        TEST(a_quiet_partition_is_compacted_for_a_follower_that_holds_up_a_tombstone),
        TEST(an_extract_ahead_of_the_marks_gives_no_bad_command),
        TEST(open_and_aborted_transactions_replace_nothing),
        TEST(a_pass_with_too_many_keys_cleans_only_what_it_has_read),
        TEST(deleted_records_leave_the_extract),
        TEST(snapshots_go_when_once_by_no_longer_needs_their_hashes),
        TEST(an_erased_key_keeps_its_tombstone_while_the_topic_is_compacted),
        TEST(a_round_from_before_the_topic_was_compacted_leaves_the_tombstones_of_later_requests),
        TEST(a_plain_pass_drops_only_deleted_and_erased_records_and_compaction_can_follow),
        TEST(partitions_share_the_hashes_of_a_request),
        TEST(a_round_outranks_the_segment_and_the_ratio_but_not_the_minimum_lag),
        cmocka_unit_test(a_pass_that_is_interrupted_at_any_head_revives_no_key),
        TEST(a_plain_extract_is_compacted_only_when_all_its_segments_are),
        cmocka_unit_test(an_extract_is_erased_only_when_all_its_segments_are),
        cmocka_unit_test(a_merge_never_puts_a_value_before_a_range_that_lacks_its_tombstone),
        cmocka_unit_test(a_merge_frees_an_extract_whose_rest_is_used_up),
        cmocka_unit_test(a_merge_remembers_an_aborted_transaction_that_ends_after_the_source),
        cmocka_unit_test(a_long_list_of_aborts_keeps_only_those_whose_markers_the_extract_lacks),
        cmocka_unit_test(replicas_with_less_memory_need_more_passes_for_the_same_extract),
        TEST(keys_without_records_put_off_the_cut_for_only_one_round),
        cmocka_unit_test(the_index_of_a_very_large_extract_is_thinned),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
