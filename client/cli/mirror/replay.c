#include <stdlib.h>
#include <sys/param.h>

#include "client/cli/mirror/replay_internal.h"
#include "client/cli/records/range_reader.h"
#include "client/cli/schemas/registry.h"
#include "client/src/producer_replay.h"
#include "proto/native/merge.h"
#include "proto/record/record_builder.h"

#define SCHEMA_LOOKUPS_MAX 10000 /* binary records can each look like another id */
#define NAME_SIZE 400

/* ---- the target ---- */

int replay_schema_guid(struct cli *cli, json_t **cache, const json_t *schema, const char **guid)
{
    const char *subject = text_of(schema, "subject");
    unsigned id = (unsigned)number_of(schema, "id");
    char name[NAME_SIZE];
    int rv = EXIT_OK;

    (void)snprintf(name, sizeof name, "%u %s", id, id != 0 ? subject : text_of(schema, "guid"));
    *cache = *cache != NULL ? *cache : json_object();
    if (json_object_get(*cache, name) == NULL && json_object_size(*cache) >= SCHEMA_LOOKUPS_MAX) {
        if (json_object_get(*cache, "") == NULL) {
            (void)json_object_set(*cache, "", json_null());
            (void)fprintf(stderr,
                          "warning: the records seem to name more than %d schemas; the rest are not looked up\n",
                          SCHEMA_LOOKUPS_MAX);
        }
    } else if (json_object_get(*cache, name) == NULL) {
        json_t *found;
        bool forbidden;

        cli_answered(cli);
        rv = id != 0 ? registry_get_if_allowed(cli, &forbidden, &found, "/schemas/ids/%u?subject=%s", id, subject)
                     : registry_get_if_allowed(cli, &forbidden, &found, "/schemas/guids/%s", text_of(schema, "guid"));
        cli_limit(0);
        json_t *value = json_object_get(found, "guid");
        (void)json_object_set(*cache, name, value != NULL ? value : json_null());
        json_decref(found);
    }
    *guid = json_string_value(json_object_get(*cache, name));
    return rv;
}

/* The list may be incomplete once it has as many keys as one command adds. */
json_t *replay_erasure_times(const ErasedKeys *keys, bool only_pending)
{
    json_t *times = json_object();
    size_t n = erased_keys_count(keys);
    size_t first = 0;
    char name[NAME_SIZE];

    while (only_pending && first < n && keys->erased_ms[first] != 0) {
        first++;
    }
    for (size_t i = first; i < n; i++) {
        (void)snprintf(name, sizeof name, "%u", (uint16_t)keys->checksums[i]);
        (void)json_object_set_new(times, name, json_integer(keys->accepted_ms[i]));
        (void)json_object_set_new(times, "any", json_integer(keys->accepted_ms[i]));
    }
    if (n - first >= ERASED_KEYS_COMPARED) {
        (void)json_object_set_new(times, "unlisted", json_integer(keys->accepted_ms[n - ERASED_KEYS_COMPARED]));
    }
    return times;
}

int replay_describe(struct replay *r, const char *topic, bool required, const json_t **configs)
{
    TopicDescription *info;
    struct cairn_error error;

    r->topics = r->topics != NULL ? r->topics : json_object();
    *configs = json_object_get(r->topics, topic);
    if (*configs != NULL) {
        return EXIT_OK;
    }
    json_t *found = json_object();
    if (json_object_set_new(r->topics, topic, found) != 0) {
        return mirrors_fail("out of memory");
    }
    *configs = found;
    r->erased = r->erased != NULL ? r->erased : json_object();
    if (mirrors_describe_topic(r->cli, topic, &info, &error) != 0) {
        (void)json_object_set_new(r->erased, topic, json_object());
        return required ? cli_fail(&error) : EXIT_OK;
    }
    const Cairn__Native__TopicInfo *t = info->topic;
    for (size_t i = 0; i < t->n_effective_configs; i++) {
        (void)json_object_set_new(found, t->effective_configs[i]->key, json_string(t->effective_configs[i]->value));
    }
    int rv = json_object_set_new(r->erased, topic, replay_erasure_times(info->erased_keys, false));
    message_free(info);
    return rv == 0 ? EXIT_OK : mirrors_fail("out of memory");
}

json_t *replay_extend_range(struct replay *r, const char *topic, int32_t partition, int64_t since)
{
    char name[NAME_SIZE];

    (void)snprintf(name, sizeof name, "%d %s", partition, topic);
    r->ranges = r->ranges != NULL ? r->ranges : json_object();
    if (json_object_get(r->ranges, name) == NULL) {
        (void)json_object_set_new(r->ranges, name,
                                  json_pack("{s:s, s:i, s:I, s:I, s:I}", "topic", topic, "partition", partition,
                                            "since", (json_int_t)NEVER, "begin", (json_int_t)0, "end", (json_int_t)-1));
    }
    json_t *range = json_object_get(r->ranges, name);
    (void)json_integer_set(json_object_get(range, "since"), MIN(since, number_of(range, "since")));
    return range;
}

/* ---- the comparison ---- */

struct scan {
    struct replay_plan *plan;
    json_t *deliveries;
    struct read_range range;
    int64_t gap; /* the first offset in @range without a record */
};

static bool see_record(void *data, const struct cairn_record *record, int64_t producer)
{
    struct scan *s = data;
    uint64_t key = key_hash(s->range.topic, s->range.partition, record->key, record->key_size);
    uint64_t contents[2];
    struct cairn_record_header from;
    char name[HASH_NAME_SIZE];

    content_hashes(key, record->value, record->value_size, record->timestamp_ms, contents);
    replay_plan_see(s->plan, record->offset, contents, key);
    if (s->deliveries != NULL && cairn_record_find_header(record, "scheduled_from", &from)) {
        json_t *count = json_object_get(s->deliveries, hash_name(contents[1], name));
        (void)json_integer_set(count, json_integer_value(count) + 1);
    }
    s->gap += record->offset == s->gap;
    return true;
}

/* Without a @plan, it only sets the range's "begin" and "end" to those of the partition. "cairn produce" goes on
 * without a partition that it cannot read, because its user may only be allowed to write. */
static int scan_range(struct replay *r, struct replay_plan *plan, json_t *range)
{
    struct scan s = {.plan = plan,
                     .deliveries = r->deliveries,
                     .gap = number_of(range, "since"),
                     .range = {.topic = text_of(range, "topic"),
                               .partition = (int32_t)number_of(range, "partition"),
                               .begin = number_of(range, "since"),
                               .end = -1,
                               .data = &s,
                               .record = see_record}};
    struct cairn_offsets offsets;
    struct cairn_error error;
    int rv = EXIT_OK;

    if (s.range.begin == NEVER || (plan != NULL && number_of(range, "end") < 0)) {
        return EXIT_OK;
    }
    if (plan != NULL) {
        rv = range_read_stored(r->cli, s.range);
        if (s.gap < number_of(range, "end") && json_object_set_new(range, "gap", json_integer(s.gap)) != 0) {
            return mirrors_fail("out of memory");
        }
    } else if (cairn_admin_offsets(r->cli->client, s.range.topic, s.range.partition, r->cli->timeout_ms, &offsets,
                                   &error) != 0) {
        rv = cli_fail(&error);
    } else {
        (void)json_integer_set(json_object_get(range, "begin"), offsets.log_start);
        (void)json_integer_set(json_object_get(range, "end"), offsets.high_watermark);
    }
    if (rv != EXIT_OK && !r->holds && json_object_get(range, "schedule") == NULL) {
        (void)fprintf(stderr, "cairn: warning: %s/%d could not be read, so its records may be written twice\n",
                      escaped(s.range.topic), s.range.partition);
        return EXIT_OK;
    }
    return rv;
}

static int scan_ranges(struct replay *r, struct replay_plan *plan)
{
    const char *name;
    json_t *range;
    int rv = EXIT_OK;

    json_object_foreach (r->ranges, name, range) {
        rv = rv == EXIT_OK ? scan_range(r, plan, range) : rv;
    }
    return rv;
}

/* Sets "complete" in the ranges of @topic: from this offset on, they have all their tombstones. It follows the scan,
 * during which some may have expired. */
static int find_tombstones(struct replay *r, const char *topic)
{
    TopicDescription *info;
    struct cairn_error error;
    char name[NAME_SIZE];

    if (mirrors_describe_topic(r->cli, topic, &info, &error) != 0) {
        return cli_fail(&error);
    }
    for (size_t i = 0; i < info->topic->n_partitions; i++) {
        const Cairn__Native__KeptRecords *kept = info->topic->partitions[i]->kept;

        (void)snprintf(name, sizeof name, "%zu %s", i, topic);
        (void)json_object_set_new(json_object_get(r->ranges, name), "complete",
                                  json_integer(kept != NULL ? MAX(kept->log_start, kept->tombstones_start) : NEVER));
    }
    message_free(info);
    return EXIT_OK;
}

/* Once a tombstone has expired, nothing shows that its key was deleted, or its timer delivered or cancelled. */
static int hold_unless_compared(struct replay *r, struct replay_line *line, struct replay_item *item)
{
    const json_t *range = item->key_range;
    int64_t since = line->timer.hash != 0 ? line->timer.since : line->key.since;

    if (line->verdict != REPLAY_WRITE || json_object_get(range, "gap") == NULL) {
        return EXIT_OK;
    }
    int rv = json_object_get(range, "complete") == NULL ? find_tombstones(r, text_of(range, "topic")) : EXIT_OK;
    if (MAX(since, number_of(range, "gap")) < number_of(range, "complete")) {
        item->may_be_outdated = true;
        item->reason = REPLAY_HELD_UNCOMPARED;
        line->verdict =
            r->holds && !is_named(&r->included, text_of(item->range, "topic")) ? item->reason : REPLAY_WRITE;
    }
    return rv;
}

/* A misspelt --exclude would write the records that it was meant to leave out. */
static int check_names(struct replay *r, const struct arg_list *names)
{
    int rv = EXIT_OK;

    for (size_t i = 0; i < names->count && rv == EXIT_OK; i++) {
        const json_t *configs;
        bool in_file = false;

        for (size_t k = 0; k < r->n && !in_file; k++) {
            in_file = strcmp(text_of(r->items[k].range, "topic"), names->items[i]) == 0;
        }
        rv = replay_describe(r, names->items[i], !in_file, &configs);
    }
    return rv;
}

/* Whatever their timestamps, the earlier lines of a key are erased with a later one. If the user deleted only that one,
 * they would take its place. */
static int extend_erasures(struct replay *r)
{
    json_t *keys = json_object();
    char name[HASH_NAME_SIZE];
    bool ok = true;

    for (size_t i = r->n; i-- > 0 && ok;) {
        if (r->lines[i].key.hash != 0) {
            r->items[i].may_be_erased |= json_object_get(keys, hash_name(r->lines[i].key.hash, name)) != NULL;
            ok = !r->items[i].may_be_erased || json_object_set(keys, name, json_true()) == 0;
        }
    }
    json_decref(keys);
    return ok ? EXIT_OK : mirrors_fail("out of memory");
}

int replay_compare(struct replay *r)
{
    struct replay_plan plan;

    int rv = check_names(r, &r->included);
    rv = rv == EXIT_OK ? check_names(r, &r->excluded) : rv;
    rv = rv == EXIT_OK ? check_names(r, &r->included_erased) : rv;
    rv = rv == EXIT_OK ? scan_ranges(r, NULL) : rv;
    rv = rv == EXIT_OK ? extend_erasures(r) : rv;
    if (rv != EXIT_OK) {
        return rv;
    }
    for (size_t i = 0; i < r->n; i++) {
        struct replay_item *item = &r->items[i];

        if ((item->reason == REPLAY_WRITE || item->reason == REPLAY_HELD_DERIVED) && item->since != NEVER &&
            (item->since < number_of(item->range, "begin") || item->since > number_of(item->range, "end"))) {
            item->reason = REPLAY_HELD_UNCOMPARED;
        }
        bool included = item->reason > REPLAY_HELD_SCHEMA && is_named(&r->included, text_of(item->range, "topic"));
        r->lines[i].verdict =
            included || (item->reason >= REPLAY_HELD_SCHEMA && !r->holds) ? REPLAY_WRITE : item->reason;
        if (r->lines[i].verdict == REPLAY_WRITE && item->alone_bytes > item->limit_bytes) {
            r->lines[i].verdict = REPLAY_HELD_SIZE;
        }
        if (item->may_be_erased && item->reason != REPLAY_EXCLUDED && item->reason != REPLAY_MOVED &&
            !is_named(&r->included_erased, text_of(item->range, "topic"))) {
            r->lines[i].verdict = REPLAY_HELD_ERASED;
        }
    }
    rv = replay_plan_begin(&plan, r->lines, r->n) ? scan_ranges(r, &plan) : mirrors_fail("out of memory");
    for (size_t i = 0; i < r->n && rv == EXIT_OK; i++) {
        rv = hold_unless_compared(r, &r->lines[i], &r->items[i]);
    }
    replay_plan_end(&plan);
    return rv;
}

bool replay_write(const struct replay *r, struct cairn_producer *producer,
                  bool (*send)(void *data, uint64_t number, const char *line, size_t size), void *data)
{
    uint32_t limit_bytes = RECORD_BATCH_SIZE_MAX;
    bool ok = true;

    for (size_t i = 0; i < r->n; i++) {
        limit_bytes = r->lines[i].verdict == REPLAY_WRITE ? MIN(limit_bytes, r->items[i].limit_bytes) : limit_bytes;
    }
    for (int schedules = 0; schedules < 2 && ok; schedules++) {
        for (size_t i = 0; i < r->n && ok; i++) {
            const struct replay_item *item = &r->items[i];

            if (r->lines[i].verdict != REPLAY_WRITE || r->lines[i].is_schedule != (schedules == 1)) {
                continue;
            }
            if (item->alone_bytes == 0) {
                producer_limit_batches(producer, limit_bytes);
            } else if (send(data, 0, NULL, 0)) {
                producer_allow_large_batches(producer, item->codec);
            } else {
                return false;
            }
            ok = send(data, item->number, item->text, item->size) && (item->alone_bytes == 0 || send(data, 0, NULL, 0));
        }
        ok = ok && send(data, 0, NULL, 0);
    }
    return ok;
}

void replay_close(struct replay *r)
{
    for (size_t i = 0; i < r->n; i++) {
        free(r->items[i].text);
    }
    free(r->items);
    free(r->lines);
    coded_free(r->coded);
    json_decref(r->topics);
    json_decref(r->erased);
    json_decref(r->ranges);
    json_decref(r->schemas);
    json_decref(r->deliveries);
}
