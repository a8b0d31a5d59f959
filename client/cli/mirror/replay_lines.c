/* Reads each line of a replay, and finds the reasons to hold it that do not depend on the target's records. */
#include <stdlib.h>
#include <sys/param.h>

#include "client/cli/mirror/replay_internal.h"
#include "proto/record/record_builder.h"
#include "proto/schema/schema_id.h"

#define NAME_SIZE 16

static const struct cairn_header *last_header(const struct cairn_message *m, const char *name)
{
    for (size_t i = m->header_count; i > 0; i--) {
        if (strcmp(m->headers[i - 1].key, name) == 0 && m->headers[i - 1].value != NULL) {
            return &m->headers[i - 1];
        }
    }
    return NULL;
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

/* When a key with the checksum of these bytes was last erased; 0: never. */
static int64_t bytes_erased_ms(const json_t *times, const void *bytes, size_t size)
{
    char name[NAME_SIZE];

    (void)snprintf(name, sizeof name, "%u", erased_keys_checksum(bytes, size));
    return number_of(times, name);
}

/* The erasure of a JSON key has the checksum of the user's text, so the usual spellings are tried. */
static int64_t json_erased_ms(const json_t *times, const json_t *key)
{
    static const size_t spellings[] = {0, JSON_COMPACT, JSON_SORT_KEYS, JSON_COMPACT | JSON_SORT_KEYS};
    int64_t erased_ms = 0;

    if (json_is_string(key)) {
        erased_ms = bytes_erased_ms(times, json_string_value(key), json_string_length(key));
    }
    for (size_t i = 0; key != NULL && i < sizeof spellings / sizeof spellings[0]; i++) {
        char *text = json_dumps(key, spellings[i] | JSON_ENCODE_ANY);
        if (text != NULL) {
            erased_ms = MAX(erased_ms, bytes_erased_ms(times, text, strlen(text)));
        }
        free(text);
    }
    return erased_ms;
}

/* Returns whether @m's key has a schema or several spellings. *@json is NULL unless it can be read as JSON. */
static bool read_key(struct cli *cli, struct coded **coded, const struct record_read *record,
                     const struct cairn_message *m, json_t **json)
{
    const struct cairn_header *id = last_header(m, "__key_schema_id");
    bool has_schemas = json_object_get(json_object_get(record->object, "diverged"), "schemas") != NULL;
    struct schema_payload payload;
    size_t size = 0;

    if (!schema_payload_read(m->key, m->key_size, id != NULL ? id->value : NULL, id != NULL ? id->value_size : 0, true,
                             &payload)) {
        *json = json_loadb(m->key, m->key_size, JSON_DECODE_ANY | JSON_ALLOW_NUL, NULL);
        return *json != NULL && !json_is_integer(*json);
    }
    if (*coded == NULL) {
        *coded = coded_new(cli, false, AVRO_BYTES_GUESS);
    }
    char *text = *coded != NULL ? coded_decode_key(*coded, record->topic, &payload, &size) : NULL;
    *json = json_loadb(text, size, JSON_DECODE_ANY | JSON_ALLOW_NUL, NULL);
    free(text);
    return has_schemas || !payload.may_be_plain;
}

/* 1: the record's age is unknown, so it counts as older than all erasures. */
static int64_t written_ms(const struct record_read *record)
{
    const char *timers = text_of(json_object_get(record->object, "schedule"), "topic");
    bool is_delivered = timers[0] != '\0' && strcmp(timers, record->topic) != 0; /* its timer is older than it */
    int64_t ms = number_of(record->object, "timestamp_ms");

    if (json_object_get(record->object, "timestamp_ms") == NULL) {
        return INT64_MAX; /* it is written now, after all erasures, whatever this machine's clock says */
    }
    return is_delivered || ms <= 0 || ms > wall_clock_ms() ? 1 : ms;
}

struct replay_erasure replay_check_erasures(struct cli *cli, struct coded **coded, const json_t *times,
                                            const struct record_read *record, const struct cairn_message *m)
{
    struct replay_erasure e = {0};

    if (json_is_true(json_object_get(record->object, "may_be_erased"))) {
        e.is_undecided = json_is_false(json_object_get(record->object, "checksum_matches"));
        e.is_erased = !e.is_undecided;
    }
    if (m->key == NULL || json_object_get(times, "any") == NULL) {
        return e;
    }
    json_t *json;
    bool is_serialized = read_key(cli, coded, record, m, &json);
    int64_t erased_ms = MAX(bytes_erased_ms(times, m->key, m->key_size), json_erased_ms(times, json));
    int64_t record_ms = written_ms(record);

    json_decref(json);
    e.matches = erased_ms != 0;
    e.precedes_any = number_of(times, "any") >= record_ms;
    e.is_erased |= erased_ms >= record_ms;
    e.is_undecided |= (is_serialized && e.precedes_any) || number_of(times, "unlisted") >= record_ms;
    return e;
}

/* The count of the target's deliveries with @hash, which the comparison fills in. NULL: out of memory. */
static const json_t *watch_delivery(struct replay *r, uint64_t hash)
{
    char name[HASH_NAME_SIZE];

    r->deliveries = r->deliveries != NULL ? r->deliveries : json_object();
    if (json_object_get(r->deliveries, hash_name(hash, name)) == NULL) {
        (void)json_object_set_new(r->deliveries, name, json_integer(0));
    }
    return json_object_get(r->deliveries, name);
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
    int rv = replay_describe(r, record->topic, r->holds, &configs);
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
    item->delivered_here = line->timer.hash != 0 ? watch_delivery(r, hashes[1]) : NULL;
    item->since = since;
    item->reason = judge_origin(record->topic, configs, transactional, m);
    if (item->reason == REPLAY_MOVED || rv != EXIT_OK) {
        return rv;
    }
    if (json_object_size(configs) == 0 || (field != NULL ? offsets_differ : compacted || !timed)) {
        item->reason = REPLAY_HELD_UNCOMPARED;
    }
    return check_schemas(r, schemas, item);
}

/* Written one by one, an overdue record would be delivered before its cancellation arrives, and an old tombstone would
 * cancel a newer timer. */
static int read_schedule(struct replay *r, const struct record_read *record, const struct cairn_message *m,
                         struct replay_line *line, struct replay_item *item)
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
    item->key_range = replay_extend_range(r, topic, partition, match.since);
    return json_object_set(item->key_range, "schedule", json_true()) == 0 ? EXIT_OK : mirrors_fail("out of memory");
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
    int rv = replay_describe(r, topic, false, &configs);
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

bool replay_takes(struct replay *r, const struct record_read *record, const struct cairn_message *m)
{
    const json_t *configs;

    if (r->holds || r->n > 0 || json_object_get(record->object, "diverged") != NULL ||
        json_object_get(record->object, "schedule") != NULL) {
        return true;
    }
    if (m->key == NULL || replay_describe(r, record->topic, false, &configs) != EXIT_OK) {
        return false;
    }
    struct replay_erasure e =
        replay_check_erasures(r->cli, &r->coded, json_object_get(r->erased, record->topic), record, m);

    if (!e.is_erased && (e.is_undecided || e.matches)) {
        replay_warn_of_erasures(r, record->topic);
    }
    return e.is_erased;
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
    struct replay_item item = {.number = number, .size = size, .since = NEVER, .is_tombstone = m->value == NULL};
    const json_t *configs;
    int rv = read_schedule(r, record, m, &facts, &item);

    if (is_named(&r->excluded, record->topic)) {
        item.reason = REPLAY_EXCLUDED;
        rv = rv == EXIT_OK ? replay_describe(r, record->topic, false, &configs) : rv; /* for its erasures */
    } else if (rv == EXIT_OK && (r->holds || json_object_get(record->object, "diverged") != NULL)) {
        rv = read_diverged(r, record, m, &facts, &item);
    }
    if (rv == EXIT_OK && item.reason != REPLAY_EXCLUDED) {
        rv = measure(r, record->topic, m, &item);
    }
    if (rv != EXIT_OK) {
        return rv;
    }
    struct replay_erasure e =
        replay_check_erasures(r->cli, &r->coded, json_object_get(r->erased, record->topic), record, m);

    item.may_be_erased = e.is_erased || (e.is_undecided && r->holds);
    item.needs_warning = e.precedes_any || e.matches || e.is_undecided;
    item.range = replay_extend_range(r, record->topic, record->partition, facts.content.since);
    if (facts.timer.hash == 0) { /* a tombstone that follows another does no harm */
        item.key_range = facts.key.hash != 0 && m->value != NULL ? item.range : NULL;
    }
    item.text = item.range != NULL && make_room(r) ? malloc(size) : NULL;
    if (item.text == NULL) {
        return mirrors_fail("out of memory");
    }
    memcpy(item.text, line, size);
    r->lines[r->n] = facts;
    r->items[r->n++] = item;
    return EXIT_OK;
}
