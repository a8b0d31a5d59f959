/* What has become of each record that the readers' group should get (readers.h). Its reports, retries and dead letters
 * are "copies" of it, and are taken from the committed logs. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "tests/sim/oracle/oracle_check.h"
#include "tests/sim/oracle/oracle_history.h"
#include "tests/sim/workload/readers.h"

#define FAILING_ONE_IN 6 /* records */
#define TEXT_SIZE 64

struct place {
    struct readers_part *part; /* NULL: none */
    size_t at;                 /* in its history */
};

struct read_record {
    bool is_reported;
    /* of a copy */
    struct place origin;
    uint32_t attempts; /* that have failed */
    /* of an original */
    bool is_finished;
    struct place latest_copy;
    uint8_t owed[READERS_ATTEMPTS + 1]; /* by attempt: failures that may still get a retry or a dead letter */
};

static const struct history_record *committed_of(const struct readers *all, struct place p)
{
    return &oracle_history(all->oracle, p.part->group)->records[p.at];
}

/* Valid until the partition commits more records. */
static struct read_record *state_of(const struct readers *all, struct place place)
{
    struct readers_part *p = place.part;

    p->records = oracle_grow(p->records, &p->capacity, oracle_history(all->oracle, p->group)->n, sizeof *p->records);
    return &p->records[place.at];
}

/* The committed record at @offset of @p, which must have the key and the value of @record. */
static struct place find(const struct readers *all, struct readers_part *p, int64_t offset, const struct record *record)
{
    const struct history *h = oracle_history(all->oracle, p->group);
    size_t at = history_find(h, offset);

    ORACLE_CHECK(all->oracle, at < h->n && h->records[at].offset == offset && history_matches(&h->records[at], record),
                 "readers: %s/%u has no such record at offset %" PRId64, p->topic, p->partition, offset);
    ORACLE_CHECK(all->oracle, h->records[at].fate == HISTORY_COMMITTED,
                 "readers: %s/%u/%" PRId64 " is delivered, but its transaction is open or aborted", p->topic,
                 p->partition, offset);
    return (struct place){p, at};
}

/* ---- copies ---- */

static char *header_text(struct record record, const char *name, char text[TEXT_SIZE])
{
    struct record_header h;

    text[0] = '\0';
    while (record_header_next(&record, &h)) {
        if ((size_t)h.key_length == strlen(name) && memcmp(h.key, name, strlen(name)) == 0) {
            (void)snprintf(text, TEXT_SIZE, "%.*s", h.value_length, (const char *)h.value);
        }
    }
    return text;
}

static struct place find_named(struct readers *all, const char *topic, const char *partition, const char *offset,
                               const struct record *copy)
{
    for (struct readers_part *p = all->parts; p < all->parts + all->n_parts; p++) {
        if (strcmp(p->topic, topic) == 0 && p->partition == strtoul(partition, NULL, 10)) {
            return find(all, p, strtoll(offset, NULL, 10), copy);
        }
    }
    oracle_violation(all->oracle, "readers: a copy names %s/%s, which the group does not read", topic, partition);
}

/* A second report of a failure is a repeat, unless the group had committed past the record. */
static void take_report(struct readers *all, struct read_record *copy, const struct record *record)
{
    char text[TEXT_SIZE];
    char *rest = header_text(*record, "failed_at", text);
    const char *topic = strsep(&rest, "/");
    const char *partition = strsep(&rest, "/");
    struct place place = find_named(all, topic, partition, rest, record);
    struct read_record *failed = state_of(all, place);

    copy->origin = failed->origin.part != NULL ? failed->origin : place;
    copy->attempts = failed->attempts + 1;
    if (!failed->is_reported || committed_of(all, place)->offset < place.part->commit_sent) {
        state_of(all, copy->origin)->owed[copy->attempts]++;
    } else {
        oracle_counts(all->oracle)->repeated_reports++;
    }
    failed->is_reported = true;
}

static void take_move(struct readers *all, struct read_record *copy, const struct record *record, bool is_dead)
{
    char topic[TEXT_SIZE];
    char partition[TEXT_SIZE];
    char offset[TEXT_SIZE];
    char attempts[TEXT_SIZE];

    copy->origin = find_named(all, header_text(*record, "original_topic", topic),
                              header_text(*record, "original_partition", partition),
                              header_text(*record, "original_offset", offset), record);
    copy->attempts = (uint32_t)strtoul(header_text(*record, "attempts", attempts), NULL, 10);
    ORACLE_CHECK(all->oracle, copy->attempts <= READERS_ATTEMPTS && is_dead == (copy->attempts == READERS_ATTEMPTS),
                 "readers: %s/%s/%s is in the wrong topic after %s attempts", topic, partition, offset, attempts);
    struct read_record *origin = state_of(all, copy->origin);
    if (all->is_share_group) {
        ORACLE_CHECK(all->oracle, origin->latest_copy.part == NULL, "readers: %s/%s/%s has two dead letters", topic,
                     partition, offset);
        return;
    }
    ORACLE_CHECK(all->oracle, origin->owed[copy->attempts] > 0,
                 "readers: attempt %s of %s/%s/%s gets a second retry or dead letter", attempts, topic, partition,
                 offset);
    origin->owed[copy->attempts]--;
}

/* Reports come before the moves that they cause. A retry was followed before a member could report it. */
static void follow_copies(struct readers *all)
{
    for (unsigned i = 0; i < READERS_SOURCES; i++) {
        struct readers_part *p = &all->parts[i];
        for (; p->n_followed < oracle_history(all->oracle, p->group)->n; p->n_followed++) {
            struct place place = {p, p->n_followed};
            struct read_record *copy = state_of(all, place);
            struct record record;
            history_read(all->oracle, committed_of(all, place), &record);
            if (i == READERS_FAILED) {
                take_report(all, copy, &record);
            } else {
                take_move(all, copy, &record, i == READERS_DEAD);
            }
            struct place *latest = &state_of(all, copy->origin)->latest_copy;
            uint32_t before = latest->part == NULL ? 0 : state_of(all, *latest)->attempts;
            if (copy->attempts > before || (copy->attempts == before && i != READERS_FAILED)) {
                *latest = place;
            }
        }
    }
}

/* ---- members ---- */

bool readers_process(struct readers *all, struct readers_part *p, const struct record *record, uint32_t attempt)
{
    struct place origin = find(all, p, record->offset, record);

    follow_copies(all);
    if (!all->is_share_group) {
        attempt = state_of(all, origin)->attempts + 1;
    }
    if (p == &all->parts[READERS_RETRY]) {
        origin = state_of(all, origin)->origin;
    }
    uint64_t hash = committed_of(all, origin)->value + origin.at;
    bool fails = hash % FAILING_ONE_IN == 0 && attempt <= 1 + (hash / FAILING_ONE_IN % READERS_ATTEMPTS);
    state_of(all, origin)->is_finished |= !fails;
    oracle_trace(all->oracle, "readers: %s/%u/%" PRId64 ", attempt %u%s", p->topic, p->partition, record->offset,
                 attempt, fails ? " fails" : "");
    return !fails;
}

void readers_commit_sent(struct readers *all, struct readers_part *p, int64_t offset)
{
    follow_copies(all);
    oracle_trace(all->oracle, "readers: commit %s/%u/%" PRId64, p->topic, p->partition, offset);
    p->commit_sent = MAX(p->commit_sent, offset);
}

void readers_position_stored(struct readers *all, struct readers_part *p)
{
    p->counted_from = MIN(p->counted_from, oracle_history(all->oracle, p->group)->log_start);
}

/* ---- the account ---- */

struct expected_account {
    int64_t lost_least;
    int64_t lost_most;
    int64_t letters_least;
    int64_t letters_most;
};

/* False: the record is still under way, or it has disappeared. */
static bool count_record(const struct readers *all, struct place place, struct expected_account *sum)
{
    const struct read_record *state = state_of(all, place);

    if (state->is_finished || committed_of(all, place)->fate == HISTORY_ABORTED) {
        return true;
    }
    if (state->latest_copy.part != NULL) {
        place = state->latest_copy;
    }
    const struct history *h = oracle_history(all->oracle, place.part->group);
    const struct history_record *r = &h->records[place.at];
    if (history_may_lack(r, &h->now)) {
        return true; /* it is no loss if a record is erased, or is replaced before the group reaches it */
    }
    if (r->offset < h->log_start) {
        sum->lost_least += r->offset >= place.part->counted_from;
        return true;
    }
    return place.part == &all->parts[READERS_DEAD];
}

bool readers_are_done(struct readers *all, const Cairn__Native__GroupAccount *account, char why[ERRMSG_SIZE])
{
    struct expected_account sum = {0};

    follow_copies(all);
    for (unsigned i = 0; i < all->n_parts; i++) {
        struct readers_part *p = &all->parts[i];
        const struct history *h = oracle_history(all->oracle, p->group);
        sum.lost_most += MAX(h->log_start, h->now.compacted) - oracle_first_offset(all->oracle);
        for (size_t at = 0; at < h->n; at++) {
            if (i == READERS_DEAD && h->records[at].offset >= h->log_start) {
                sum.letters_least += h->records[at].erasure == NULL;
                sum.letters_most++;
            } else if (i >= READERS_SOURCES && !count_record(all, (struct place){p, at}, &sum)) {
                (void)snprintf(why, ERRMSG_SIZE, "%s/%u/%" PRId64 " is neither finished, dead nor deleted", p->topic,
                               p->partition, h->records[at].offset);
                return false;
            }
        }
    }
    (void)snprintf(why, ERRMSG_SIZE,
                   "the %s account has %" PRId64 " unread, %" PRId64 " retrying, %" PRId64 " dropped, %" PRId64
                   " dead (expected: %" PRId64 " to %" PRId64 ") and %" PRId64 " lost (%" PRId64 " to %" PRId64 ")",
                   account->complete ? "complete" : "incomplete", account->unread_records, account->retrying_records,
                   account->dropped_records, account->dead_letters, sum.letters_least, sum.letters_most,
                   account->lost_records, sum.lost_least, sum.lost_most);
    return account->complete && account->unread_records + account->retrying_records + account->dropped_records == 0 &&
           account->dead_letters >= sum.letters_least && account->dead_letters <= sum.letters_most &&
           account->lost_records >= sum.lost_least && account->lost_records <= sum.lost_most;
}
