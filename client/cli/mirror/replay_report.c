/* Counts the verdicts of a replay, and explains them. */
#include "client/cli/mirror/replay_internal.h"
#include "proto/record/record_builder.h"

#define NAMED_KEYS_MAX 10
#define NAMED_KEY_SIZE 100
#define REASON_SIZE 200

static void name_key(const struct replay_item *item, const char *before, const char *after)
{
    struct cairn_message m = {0};
    struct record_read record;
    char key[NAMED_KEY_SIZE];

    if (record_read_json(&record, item->text, item->size, &m)) {
        (void)snprintf(key, sizeof key, "%.*s", (int)m.key_size, (const char *)m.key);
        (void)fprintf(stderr, "%s \"%s\" in %s%s.\n", before, escaped(key), escaped(record.topic), after);
    }
    record_read_close(&record);
}

static const char *why_outdated(const struct replay_line *line, const struct replay_item *item)
{
    if (!line->is_overtaken) {
        return "a later line has the same key";
    }
    if (line->timer.hash != 0) {
        return json_integer_value(item->delivered_here) > 0
                   ? "both clusters have delivered this timer"
                   : "the old primary delivered this timer, but this cluster has a later record of its key";
    }
    if (line->is_schedule) {
        return item->is_tombstone ? "this cluster has delivered, cancelled or rescheduled the key itself"
                                  : "this pending timer is dropped, because this cluster has delivered, cancelled or "
                                    "rescheduled the key since the promotion";
    }
    return item->is_tombstone ? "this deletion is dropped, because this cluster has written the key since the promotion"
                              : "this value is dropped, because this cluster has written the key since the promotion";
}

/* Names every line that loses to a record of the target, and the first few timers that the file itself outdates. */
static void name_outdated(const struct replay_line *line, const struct replay_item *item, unsigned *n_replaced)
{
    char reason[REASON_SIZE];

    if (line->is_overtaken || ((line->is_schedule || line->timer.hash != 0) && (*n_replaced)++ < NAMED_KEYS_MAX)) {
        (void)snprintf(reason, sizeof reason, ". Line %llu: %s", (unsigned long long)item->number,
                       why_outdated(line, item));
        name_key(item, "Skipped key", reason);
    }
}

bool replay_has(const struct replay *r, enum replay_verdict verdict)
{
    for (size_t i = 0; i < r->n; i++) {
        if (r->lines[i].verdict == verdict) {
            return true;
        }
    }
    return false;
}

static void name_large_line(const struct replay_item *item)
{
    (void)fprintf(stderr, "cairn: line %llu for %s/%d needs a batch of %zu bytes, and the limit is %u: %s\n",
                  (unsigned long long)item->number, escaped(text_of(item->range, "topic")),
                  (int)number_of(item->range, "partition"), item->alone_bytes, item->limit_bytes,
                  item->alone_bytes <= RECORD_BATCH_SIZE_MAX
                      ? "raise the topic's max.message.bytes, and replay again"
                      : "allow compression (compression.type), or shorten, split or delete the line, and replay again");
}

void replay_warn_of_erasures(const struct replay *r, const char *topic)
{
    json_t *times = json_object_get(r->erased, topic);
    bool is_here = json_object_get(times, "any") != NULL;
    char last[HUMAN_SIZE];
    char text[512];

    if (json_object_get(times, "warned") == NULL) {
        (void)snprintf(
            text, sizeof text,
            "%s: the replay can bring back keys that %s%s. Afterwards, repeat each \"cairn erase key\" since these "
            "records were first written, here and on any standby",
            topic, is_here ? "this cluster has erased, last at " : "the other cluster has erased",
            is_here ? human_utc(number_of(times, "any"), last) : "");
        cli_warn_on_stderr(text);
        (void)json_object_set(times, "warned", json_true());
    }
}

static void explain(const struct replay *r, const char *topic, enum replay_verdict verdict, long long n)
{
    static const char *const reasons[REPLAY_VERDICTS] = {
        [REPLAY_PRESENT] = "this cluster has them already",
        [REPLAY_OUTDATED] = "their keys have a later line, or were written here since the promotion",
        [REPLAY_MOVED] = "they are retries or dead letters, which this cluster writes itself",
        [REPLAY_HELD_SCHEMA] =
            "this cluster lacks their schema, has another one with its id, or hides it from you. Copy "
            "it from the old primary with \"cairn schema export\" and \"cairn schema import\"; "
            "if its id is taken, encode the records again",
        [REPLAY_HELD_UNCOMPARED] = "they cannot be compared, so this cluster may have had them or newer values",
        [REPLAY_HELD_DERIVED] = "they are transactional or report a failure, so the job that wrote them probably runs "
                                "again here, and they would be duplicates. If it does not, a transaction that was "
                                "copied only in part stays incomplete without them",
        [REPLAY_HELD_SIZE] = "they are too large. Later records of their partitions go first, also with the same key",
        [REPLAY_HELD_ERASED] = "this cluster may have erased their keys since, or the other one had agreed to: a "
                               "16-bit checksum matches. (\"cairn mirror replay\" also holds what it cannot tell, such "
                               "as keys with a schema or in JSON.) Delete all lines of erased keys, write the other "
                               "held lines with --include-erased TOPIC, and repeat the erasures",
    };
    const char *action = "skipped";

    if (verdict >= REPLAY_HELD_SCHEMA) {
        action =
            r->holds || verdict >= REPLAY_HELD_SIZE ? "held" : "written, but \"cairn mirror replay\" would hold them";
    }
    if (n > 0 && verdict == REPLAY_WRITE && r->holds && drops_repeats(json_object_get(r->topics, topic))) {
        (void)fprintf(stderr, "note: %s has once.by: its count includes the records that the broker drops as repeats\n",
                      escaped(topic));
    }
    if (n > 0 && reasons[verdict] != NULL && (verdict >= REPLAY_HELD_SCHEMA || !r->holds)) {
        (void)fprintf(stderr, "cairn: %s%s: %lld of the records %s %s: %s\n",
                      r->holds ? "" : "warning: ", escaped(topic), n, n == 1 ? "is" : "are", action, reasons[verdict]);
    }
}

json_t *replay_report(const struct replay *r)
{
    json_t *topics = json_object();
    unsigned n_named = 0;
    unsigned n_expired = 0;
    const char *topic;
    json_t *counts;

    for (size_t i = 0; i < r->n; i++) {
        const struct replay_line *line = &r->lines[i];
        enum replay_verdict verdict = line->verdict == REPLAY_WRITE && !r->holds ? r->items[i].reason : line->verdict;

        topic = text_of(r->items[i].range, "topic");
        if (json_object_get(topics, topic) == NULL) {
            _Static_assert(REPLAY_VERDICTS == 10, "one count for each verdict");
            (void)json_object_set_new(topics, topic, json_pack("[iiiiiiiiii]", 0, 0, 0, 0, 0, 0, 0, 0, 0, 0));
        }
        json_t *count = json_array_get(json_object_get(topics, topic), verdict);
        (void)json_integer_set(count, json_integer_value(count) + 1);
        if (verdict == REPLAY_OUTDATED) {
            name_outdated(line, &r->items[i], &n_named);
        }
        if (verdict == REPLAY_HELD_UNCOMPARED && r->items[i].may_be_outdated && n_expired++ < NAMED_KEYS_MAX) {
            name_key(
                &r->items[i], "Key",
                " may have been delivered, cancelled or deleted here: tombstones since the promotion have expired");
        }
        if (verdict == REPLAY_HELD_SIZE && r->items[i].alone_bytes > r->items[i].limit_bytes) {
            name_large_line(&r->items[i]);
        }
        /* Skipped lines too: they may be written once the user has deleted the others. */
        if (verdict == REPLAY_HELD_ERASED || (r->items[i].may_be_erased && !is_named(&r->included_erased, topic))) {
            (void)fprintf(stderr, "Line %llu may have an erased key.\n", (unsigned long long)r->items[i].number);
        }
        if (line->verdict == REPLAY_WRITE && r->items[i].needs_warning) {
            replay_warn_of_erasures(r, topic);
        }
    }
    json_object_foreach (topics, topic, counts) {
        for (enum replay_verdict verdict = 0; verdict < REPLAY_VERDICTS; verdict++) {
            explain(r, topic, verdict, json_integer_value(json_array_get(counts, verdict)));
        }
    }
    return topics;
}
