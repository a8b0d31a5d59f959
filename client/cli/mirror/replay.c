#include "client/cli/mirror/replay.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#define XXH_INLINE_ALL /* the command does not link the library */
#include <xxhash.h>

#include "client/cli/mirror/mirrors.h"
#include "client/cli/records/range_reader.h"
#include "client/cli/schemas/registry.h"
#include "client/src/admin/admin_answer.h"
#include "client/src/producer_replay.h"
#include "proto/native/merge.h"
#include "proto/native/native.pb-c.h"
#include "proto/record/record_builder.h"

#define SCHEMA_LOOKUPS_MAX 10000 /* binary records can each look like another id */
#define NAME_SIZE 400
#define NAMED_KEYS_MAX 10
#define NAMED_KEY_SIZE 100
#define NEVER INT64_MAX /* as an offset "since" */

struct replay_item {
    uint64_t number; /* in its file */
    char *text;
    size_t size;
    json_t *range;              /* of its partition */
    int64_t since;              /* the target must have its records from here on; NEVER: it need not */
    enum replay_verdict reason; /* for which it is held, unless it is included */
    uint32_t limit_bytes;       /* of a batch in its topic */
    size_t alone_bytes;         /* of a batch with only this record and @codec; 0: it fits into an ordinary batch */
    uint8_t codec;
    bool precedes_erasure; /* of any key in its topic */
};

static const char *text_of(const json_t *object, const char *name)
{
    const char *text = json_string_value(json_object_get(object, name));

    return text != NULL ? text : "";
}

static int64_t number_of(const json_t *object, const char *name)
{
    return json_integer_value(json_object_get(object, name));
}

static bool is_named(const struct arg_list *names, const char *topic)
{
    for (size_t i = 0; i < names->count; i++) {
        if (strcmp(names->items[i], topic) == 0) {
            return true;
        }
    }
    return false;
}

/* ---- hashes ---- */

static uint64_t mix(uint64_t hash, const void *bytes, size_t size)
{
    return XXH3_64bits_withSeed(bytes, size, hash + (bytes == NULL));
}

static uint64_t key_hash(const char *topic, int32_t partition, const void *key, size_t size)
{
    return mix(mix((uint64_t)partition, topic, strlen(topic)), key, size);
}

/* With and without the timestamp. Headers are left out, because a replay may add some. */
static void content_hashes(uint64_t key, const void *value, size_t size, int64_t timestamp_ms, uint64_t out[2])
{
    out[1] = mix(key, value, size);
    out[0] = mix(out[1], &timestamp_ms, sizeof timestamp_ms);
}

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

/* *@configs is empty if the user may not see them, or if the topic is missing and that is no error. */
static int describe(struct replay *r, const char *topic, bool required, const json_t **configs)
{
    struct cairn_topic_info *info;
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
    if (cairn_admin_describe_topic(r->cli->client, topic, r->cli->timeout_ms, &info, &error) != 0) {
        return required ? cli_fail(&error) : EXIT_OK;
    }
    const Cairn__Native__TopicInfo *t = ((Cairn__Native__DescribeTopicResponse *)admin_answer_of(info))->topic;
    for (size_t i = 0; i < t->n_effective_configs; i++) {
        (void)json_object_set_new(found, t->effective_configs[i]->key, json_string(t->effective_configs[i]->value));
    }
    cairn_topic_info_free(info);
    return EXIT_OK;
}

/* Notes that a partition must be read from @since on. NULL: out of memory. */
static json_t *extend_range(struct replay *r, const char *topic, int32_t partition, int64_t since)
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

/* ---- one line ---- */

static const struct cairn_header *last_header(const struct cairn_message *m, const char *name)
{
    for (size_t i = m->header_count; i > 0; i--) {
        if (strcmp(m->headers[i - 1].key, name) == 0 && m->headers[i - 1].value != NULL) {
            return &m->headers[i - 1];
        }
    }
    return NULL;
}

static bool drops_repeats(const json_t *configs)
{
    return strcmp(text_of(configs, "once.by"), "none") != 0 && strcmp(text_of(configs, "once.repeat"), "drop") == 0;
}

/* What a record's origin means for its replay. Clients pass headers on, so they count only in a queue's own topics. */
static enum replay_verdict judge_origin(const char *topic, const json_t *configs, bool transactional,
                                        const struct cairn_message *m)
{
    bool is_queue = strcmp(text_of(configs, "errors.deadletterqueue.group.enable"), "true") == 0;
    const char *suffix = strrchr(topic, '.') != NULL ? strrchr(topic, '.') : "";
    bool is_failure = is_queue && strcmp(suffix, ".failed") == 0 && last_header(m, "failed_at") != NULL;
    const char *move_header = strcmp(suffix, ".retry") == 0 ? "original_topic" : "__dlq.errors.group";

    if (is_queue && !is_failure && last_header(m, move_header) != NULL) {
        return REPLAY_MOVED;
    }
    if (drops_repeats(configs)) {
        return REPLAY_WRITE;
    }
    return transactional || is_failure ? REPLAY_HELD_DERIVED : REPLAY_WRITE;
}

static int check_schemas(struct replay *r, const json_t *schemas, struct replay_item *item)
{
    for (size_t i = 0; i < json_array_size(schemas); i++) {
        const char *guid;
        int rv = replay_schema_guid(r->cli, &r->schemas, json_array_get(schemas, i), &guid);

        if (rv != EXIT_OK && r->holds) {
            return rv;
        }
        if (guid == NULL || strcmp(guid, text_of(json_array_get(schemas, i), "guid")) != 0) {
            item->reason = REPLAY_HELD_SCHEMA;
        }
    }
    return EXIT_OK;
}

/* The erasure of a key that was given as JSON or with a schema has the checksum of that text, which is not known here.
 */
static int check_erasures(struct replay *r, const struct record_read *record, const struct cairn_message *m,
                          struct replay_item *item)
{
    json_t *times = json_object_get(r->erased, record->topic);
    char name[NAME_SIZE];
    int rv = EXIT_OK;

    if (times == NULL) {
        ErasedKeys *keys = NULL;
        rv = mirrors_erased_keys(r->cli, record->topic, &keys);
        times = json_object();
        for (size_t i = 0; i < erased_keys_count(keys); i++) {
            (void)snprintf(name, sizeof name, "%u", (uint16_t)keys->checksums[i]);
            (void)json_object_set_new(times, name, json_integer(keys->accepted_ms[i]));
            (void)json_object_set_new(times, "", json_integer(keys->accepted_ms[i]));
        }
        message_free(keys);
        r->erased = r->erased != NULL ? r->erased : json_object();
        rv = json_object_set_new(r->erased, record->topic, times) == 0 ? rv : mirrors_fail("out of memory");
    }
    if (rv == EXIT_OK && m->key != NULL) {
        const char *timers = text_of(json_object_get(record->object, "schedule"), "topic");
        bool is_delivered = timers[0] != '\0' && strcmp(timers, record->topic) != 0; /* its timer is older than it */
        int64_t written_ms = is_delivered ? 1 : MAX(number_of(record->object, "timestamp_ms"), 1);
        (void)snprintf(name, sizeof name, "%u", erased_keys_checksum(m->key, m->key_size));
        item->precedes_erasure = number_of(times, "") >= written_ms;
        item->reason = number_of(times, name) >= written_ms ? REPLAY_HELD_ERASED : item->reason;
    }
    return rv;
}

/* A line without the field "diverged" has no known @since, so only its content can be compared. */
static int read_diverged(struct replay *r, const struct record_read *record, const struct cairn_message *m,
                         struct replay_line *line, struct replay_item *item)
{
    json_t *field = json_object_get(record->object, "diverged");
    json_int_t since = NEVER;
    int transactional = 0;
    int offsets_differ = field == NULL;
    json_t *schemas = NULL;
    const json_t *configs;
    uint64_t hashes[2];

    if (field != NULL && (json_unpack(field, "{s:I, s?b, s?b, s?o}", "since", &since, "transactional", &transactional,
                                      "offsets_differ", &offsets_differ, "schemas", &schemas) != 0 ||
                          since < 0)) {
        return mirrors_fail("\"diverged\" needs an offset \"since\", and its flags must be true or false");
    }
    int rv = describe(r, record->topic, r->holds, &configs);
    bool timed = json_object_get(record->object, "timestamp_ms") != NULL && m->timestamp_ms != RECORD_TIMESTAMP_NONE &&
                 strcmp(text_of(configs, "message.timestamp.type"), "LogAppendTime") != 0;
    bool compacted = strstr(text_of(configs, "cleanup.policy"), "compact") != NULL && m->key != NULL &&
                     text_of(configs, "schedule.target")[0] == '\0';
    uint64_t key = key_hash(record->topic, record->partition, m->key, m->key_size);
    int64_t offset = number_of(record->object, "offset");

    content_hashes(key, m->value, m->value_size, m->timestamp_ms, hashes);
    line->content = (struct replay_match){hashes[!timed], offsets_differ && timed ? 0 : since};
    line->identity = json_object_get(record->object, "offset") != NULL ? mix(hashes[0], &offset, sizeof offset) : 0;
    line->key = compacted ? (struct replay_match){key, since} : line->key;
    item->since = since;
    item->reason = judge_origin(record->topic, configs, transactional, m);
    if (item->reason == REPLAY_MOVED || rv != EXIT_OK) {
        return rv;
    }
    if (json_object_size(configs) == 0 || (field != NULL ? offsets_differ : compacted || !timed)) {
        item->reason = REPLAY_HELD_UNCOMPARED;
    }
    if (json_object_size(configs) > 0 || r->holds) {
        rv = check_erasures(r, record, m, item);
    }
    return rv == EXIT_OK ? check_schemas(r, schemas, item) : rv;
}

/* Written one by one, an overdue record would be delivered before its cancellation arrives, and an old tombstone would
 * cancel a newer timer. */
static int read_schedule(struct replay *r, const struct record_read *record, const struct cairn_message *m,
                         struct replay_line *line)
{
    json_t *field = json_object_get(record->object, "schedule");
    const char *topic;
    int partition;
    json_int_t since;

    if (field == NULL || m->key_size == 0) {
        return EXIT_OK;
    }
    if (json_unpack(field, "{s:s, s:i, s:I}", "topic", &topic, "partition", &partition, "since", &since) != 0) {
        return mirrors_fail("\"schedule\" needs a \"topic\", a \"partition\" and an offset \"since\"");
    }
    struct replay_match match = {key_hash(topic, partition, m->key, m->key_size), since >= 0 ? since : NEVER};
    line->is_schedule = strcmp(topic, record->topic) == 0;
    *(line->is_schedule ? &line->key : &line->timer) = match;
    json_t *range = extend_range(r, topic, partition, match.since);
    return json_object_set(range, "schedule", json_true()) == 0 ? EXIT_OK : mirrors_fail("out of memory");
}

/* A record that may exceed its topic's limit is compressed, as it probably was at the source. The codec is the topic's
 * if it has one, because the node would convert the batch to that. */
static int measure(struct replay *r, const char *topic, const struct cairn_message *m, struct replay_item *item)
{
    struct record_header headers[RECORD_HEADERS_MAX];
    struct record_batch_stamp stamp = RECORD_BATCH_PLAIN;
    int32_t key_size = m->key != NULL ? (int32_t)m->key_size : -1;
    int32_t value_size = m->value != NULL ? (int32_t)m->value_size : -1;
    int32_t n_headers = (int32_t)m->header_count;
    const json_t *configs = NULL;
    int rv = describe(r, topic, false, &configs);
    long long limit = strtoll(text_of(configs, "max.message.bytes"), NULL, 10);
    const char *compression = text_of(configs, "compression.type");

    for (int32_t i = 0; i < n_headers; i++) {
        const struct cairn_header *h = &m->headers[i];
        headers[i] = (struct record_header){.key = (const uint8_t *)h->key,
                                            .key_length = (int32_t)strlen(h->key),
                                            .value = h->value,
                                            .value_length = h->value != NULL ? (int32_t)h->value_size : -1};
    }
    size_t size = RECORD_BATCH_HEADER_SIZE + record_size_max(key_size, value_size, headers, n_headers);
    item->limit_bytes = limit > 0 && limit < RECORD_BATCH_SIZE_MAX ? (uint32_t)limit : RECORD_BATCH_SIZE_MAX;
    item->alone_bytes = size > item->limit_bytes ? size : 0;
    if (rv != EXIT_OK || item->alone_bytes == 0 || size > CODEC_DECOMPRESSED_MAX) {
        return rv;
    }
    stamp.codec = strcmp(compression, "uncompressed") == 0 ? CODEC_NONE : CODEC_ZSTD;
    for (uint8_t codec = CODEC_GZIP; codec_known(codec); codec++) {
        stamp.codec = strcmp(compression, codec_name(codec)) == 0 ? codec : stamp.codec;
    }
    item->codec = stamp.codec;

    uint8_t *memory = malloc(size);
    struct record_builder builder;
    struct codec_scratch scratch;
    uint8_t *batch;

    if (memory == NULL) {
        return mirrors_fail("out of memory");
    }
    record_builder_init(&builder, memory, size);
    codec_scratch_init(&scratch, 0);
    bool ok = record_builder_append(&builder, m->key, key_size, m->value, value_size, headers, n_headers, 0) == 0 &&
              record_builder_finish(&builder, &stamp, &scratch, &batch, &item->alone_bytes) == 0;
    codec_scratch_close(&scratch);
    free(memory);
    return ok ? EXIT_OK : mirrors_fail("out of memory");
}

bool replay_takes(const struct replay *r, const struct record_read *record)
{
    return r->holds || r->n > 0 || json_object_get(record->object, "diverged") != NULL ||
           json_object_get(record->object, "schedule") != NULL;
}

static bool make_room(struct replay *r)
{
    if (r->n == r->capacity) {
        size_t capacity = (2 * r->n) + 1;
        struct replay_line *lines = realloc(r->lines, capacity * sizeof *lines);
        r->lines = lines != NULL ? lines : r->lines;
        struct replay_item *items = lines != NULL ? realloc(r->items, capacity * sizeof *items) : NULL;
        r->items = items != NULL ? items : r->items;
        r->capacity = items != NULL ? capacity : r->capacity;
    }
    return r->n < r->capacity;
}

int replay_add(struct replay *r, uint64_t number, const char *line, size_t size, const struct record_read *record,
               const struct cairn_message *m)
{
    struct replay_line facts = {.content.since = NEVER};
    struct replay_item item = {.number = number, .size = size, .since = NEVER};
    int rv = read_schedule(r, record, m, &facts);

    if (is_named(&r->excluded, record->topic)) {
        item.reason = REPLAY_EXCLUDED;
    } else if (rv == EXIT_OK && (r->holds || json_object_get(record->object, "diverged") != NULL)) {
        rv = read_diverged(r, record, m, &facts, &item);
    }
    if (rv == EXIT_OK && item.reason != REPLAY_EXCLUDED) {
        rv = measure(r, record->topic, m, &item);
    }
    if (rv != EXIT_OK) {
        return rv;
    }
    item.range = extend_range(r, record->topic, record->partition, facts.content.since);
    item.text = item.range != NULL && make_room(r) ? malloc(size) : NULL;
    if (item.text == NULL) {
        return mirrors_fail("out of memory");
    }
    memcpy(item.text, line, size);
    r->lines[r->n] = facts;
    r->items[r->n++] = item;
    return EXIT_OK;
}

/* ---- the comparison ---- */

struct scan {
    struct replay_plan *plan;
    struct read_range range;
};

static bool see_record(void *data, const struct cairn_record *record, int64_t producer)
{
    const struct scan *s = data;
    uint64_t key = key_hash(s->range.topic, s->range.partition, record->key, record->key_size);
    uint64_t contents[2];

    content_hashes(key, record->value, record->value_size, record->timestamp_ms, contents);
    replay_plan_see(s->plan, record->offset, contents, key);
    return true;
}

/* Without a @plan, it only sets the range's "begin" and "end" to those of the partition. "cairn produce" goes on
 * without a partition that it cannot read, because its user may only be allowed to write. */
static int scan_range(struct replay *r, struct replay_plan *plan, json_t *range)
{
    struct scan s = {.plan = plan,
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
        rv = describe(r, names->items[i], !in_file, &configs);
    }
    return rv;
}

int replay_compare(struct replay *r)
{
    struct replay_plan plan;

    int rv = check_names(r, &r->included);
    rv = rv == EXIT_OK ? check_names(r, &r->excluded) : rv;
    rv = rv == EXIT_OK ? scan_ranges(r, NULL) : rv;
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
    }
    rv = replay_plan_begin(&plan, r->lines, r->n) ? scan_ranges(r, &plan) : mirrors_fail("out of memory");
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

/* ---- the report ---- */

static void name_key(const struct replay_item *item)
{
    struct cairn_message m = {0};
    struct record_read record;
    char key[NAMED_KEY_SIZE];

    if (record_read_json(&record, item->text, item->size, &m)) {
        (void)snprintf(key, sizeof key, "%.*s", (int)m.key_size, (const char *)m.key);
        (void)fprintf(stderr, "Skipped key \"%s\" in %s.\n", escaped(key), escaped(record.topic));
    }
    record_read_close(&record);
}

bool replay_holds_for_size(const struct replay *r)
{
    for (size_t i = 0; i < r->n; i++) {
        if (r->lines[i].verdict == REPLAY_HELD_SIZE) {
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

static void warn_of_erasures(const struct replay *r, const char *topic)
{
    json_t *times = json_object_get(r->erased, topic);
    char last[HUMAN_SIZE];

    if (json_object_get(times, "") != NULL) {
        (void)fprintf(stderr,
                      "cairn: warning: %s: the replay can bring back keys that this cluster has erased, last at %s. "
                      "Afterwards, repeat each \"cairn erase key\" since the failover, here and on the standby\n",
                      escaped(topic), human_utc(number_of(times, ""), last));
        (void)json_object_del(times, ""); /* once for each topic */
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
        [REPLAY_HELD_ERASED] = "this cluster has erased their keys since, judging by a 16-bit checksum. If another key "
                               "is among them, use --include, and repeat the erasures afterwards",
    };
    const char *action = "skipped";

    if (verdict >= REPLAY_HELD_SCHEMA) {
        action =
            r->holds || verdict == REPLAY_HELD_SIZE ? "held" : "written, but \"cairn mirror replay\" would hold them";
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
    unsigned n_erased = 0;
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
        if (verdict == REPLAY_OUTDATED && (line->is_schedule || line->timer.hash != 0) && n_named++ < NAMED_KEYS_MAX) {
            name_key(&r->items[i]);
        }
        if (verdict == REPLAY_HELD_SIZE && r->items[i].alone_bytes > r->items[i].limit_bytes) {
            name_large_line(&r->items[i]);
        }
        if (verdict == REPLAY_HELD_ERASED && line->verdict == verdict && n_erased++ < NAMED_KEYS_MAX) {
            (void)fprintf(stderr, "Line %llu has an erased key.\n", (unsigned long long)r->items[i].number);
        }
        if (line->verdict == REPLAY_WRITE && r->items[i].precedes_erasure) {
            warn_of_erasures(r, topic);
        }
    }
    json_object_foreach (topics, topic, counts) {
        for (enum replay_verdict verdict = 0; verdict < REPLAY_VERDICTS; verdict++) {
            explain(r, topic, verdict, json_integer_value(json_array_get(counts, verdict)));
        }
    }
    return topics;
}

void replay_close(struct replay *r)
{
    for (size_t i = 0; i < r->n; i++) {
        free(r->items[i].text);
    }
    free(r->items);
    free(r->lines);
    json_decref(r->topics);
    json_decref(r->erased);
    json_decref(r->ranges);
    json_decref(r->schemas);
}
