#include "node/fsm/queue/letter.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "node/fsm/queue/spring_headers.h"
#include "proto/base/mutant.h"

enum field {
    REASON,
    TOPIC,
    PARTITION,
    OFFSET,
    ATTEMPTS,
    GROUP,
    FIRST,
    LAST,
    KAFKA, /* the first six again, in dead letters (KIP-1191) */
    OMITTED = KAFKA + FIRST,
    ORIGIN_ID,
    ORIGIN_UNKNOWN,
    CHECKSUM, /* of key and value; these two are only in retries */
    RESTARTS,
    FAILED_AT, /* programs write these two */
    FINAL,
    FIELDS
};
static const char *const names[FIELDS] = {
    "failure_reason",
    "original_topic",
    "original_partition",
    "original_offset",
    "attempts",
    "group",
    "first_failure_ms",
    "last_failure_ms",
    "__dlq.errors.message",
    "__dlq.errors.topic",
    "__dlq.errors.partition",
    "__dlq.errors.offset",
    "__dlq.errors.delivery.count",
    "__dlq.errors.group",
    "record_omitted",
    "__cairn.origin.id",
    "__cairn.origin.unknown",
    "__cairn.checksum",
    "__cairn.restarts",
    "failed_at",
    "failure_final",
};
#define NUMBER_SIZE 24
#define RESTARTS_MAX 16
#define FIXED_BYTES 1250 /* at most for names, numbers and lengths, and the name of the group twice */

static bool equals(const uint8_t *bytes, int32_t length, const char *text)
{
    return length > 0 && (size_t)length == strlen(text) && memcmp(bytes, text, (size_t)length) == 0;
}

/* FIELDS: the header is the program's own. */
static enum field field_of(const struct record_header *h)
{
    enum field f = 0;
    while (f < FIELDS && !equals(h->key, h->key_length, names[f])) {
        f++;
    }
    return f;
}

static char *copy_text(const struct record_header *h, char *out, size_t size)
{
    size_t length = h->value_length <= 0 ? 0 : (size_t)h->value_length < size ? (size_t)h->value_length : size - 1;

    if (length > 0) {
        memcpy(out, h->value, length);
    }
    out[length] = '\0';
    return out;
}

static int64_t parse_number(const char *text, int64_t max)
{
    long long n = strtoll(text, NULL, 10);
    return n < 0 ? 0 : n > max ? max : n;
}

static int64_t number_of(const struct record_header *h, int64_t max)
{
    char text[NUMBER_SIZE];
    return parse_number(copy_text(h, text, sizeof text), max);
}

/* topic/partition/offset */
static void read_place(const struct record_header *h, struct letter_place *out)
{
    char text[QUEUE_NAME_SIZE + 2 * NUMBER_SIZE];
    const char *partition = strchr(copy_text(h, text, sizeof text), '/');
    const char *offset = partition == NULL ? NULL : strchr(partition + 1, '/');

    if (offset != NULL) {
        snprintf(out->topic, sizeof out->topic, "%.*s", (int)(partition - text), text);
        out->partition = (int32_t)parse_number(partition + 1, INT32_MAX);
        out->offset = parse_number(offset + 1, INT64_MAX);
    }
}

static uint64_t mix(uint64_t hash, const uint8_t *bytes, int32_t length)
{
    return XXH3_64bits_withSeed(bytes, length > 0 ? (size_t)length : 0, hash);
}

/* A place alone names no record: topics are created anew, and programs get it wrong. The reason is left out, because
 * it may differ when a report is repeated. */
static uint64_t identify(const struct queue *q, const struct record *record, const struct record_header *found)
{
    uint64_t hash = mix(mix(q->epoch, record->key, record->key_length), record->value, record->value_length);

    for (unsigned f = TOPIC; f <= LAST; f++) {
        hash = mix(hash, found[f].value, found[f].value_length);
    }
    return mix(hash, found[FAILED_AT].value, found[FAILED_AT].value_length);
}

/* A number is never a seed: for short inputs, XXH3 gives related seeds and inputs the same hash. */
uint64_t letter_partition_id(const char *topic, uint32_t partition)
{
    return XXH3_64bits_withSeed(&partition, sizeof partition, XXH3_64bits(topic, strlen(topic)));
}

uint64_t letter_record_hash(const struct letter *l, const struct record *record, const char *topic)
{
    uint64_t hash = letter_partition_id(topic, (uint32_t)l->original.partition);

    hash = XXH3_64bits_withSeed(&l->original.offset, sizeof l->original.offset, hash);
    return mix(mix(hash, record->key, record->key_length), record->value, record->value_length);
}

static uint32_t checksum(const struct record *record)
{
    return (uint32_t)mix(mix(0, record->key, record->key_length), record->value, record->value_length);
}

/* Programs pass headers on to their results. So the headers of earlier failures, which name @original, belong to a
 * record only if it has come through GROUP.retry, or is that original itself.
 *
 * Some programs report a retry under the name of its first topic. The checksum tells it from a result in that topic.
 * If they also change the record each time, only the count in l->restarts ends its attempts. */
static bool owns_headers(const struct queue *q, const struct record *record, const struct record_header *found,
                         const struct letter_place *original, struct letter *l)
{
    const struct letter_place *read = &l->failed_at;

    if (q->kind == QUEUE_SHARE) {
        return queue_is_retry_topic(q->group, q->topic);
    }
    if (read->topic[0] == '\0' || queue_is_retry_topic(q->group, read->topic)) {
        return true;
    }
    if (strcmp(read->topic, original->topic) != 0) {
        return false;
    }
    l->restarts = (uint32_t)number_of(&found[RESTARTS], RESTARTS_MAX);
    bool is_original = read->partition == original->partition && read->offset == original->offset;
    bool is_retry = number_of(&found[CHECKSUM], UINT32_MAX) == checksum(record) && !MUTANT(POISON_RECORD_STARTS_ANEW);
    if (is_original || is_retry || l->restarts == RESTARTS_MAX) {
        return true;
    }
    l->restarts++;
    return false;
}

/* Spring's headers stand in for failed_at. Of two reasons, the later header counts. */
static void read_spring(const struct queue *q, const struct record *record, const struct record_header *found,
                        const struct spring_headers *spring, struct letter *out)
{
    if (spring->reason.key != NULL && (found[REASON].key == NULL || found[REASON].key < spring->reason.key)) {
        copy_text(&spring->reason, out->reason, sizeof out->reason);
    }
    if (q->kind == QUEUE_FAILED && found[FAILED_AT].value_length <= 0 && spring->last.topic[0] != '\0') {
        out->original = out->failed_at = spring->last;
        uint64_t place = letter_record_hash(out, record, spring->last.topic);
        out->failure = mix(identify(q, record, found), (const uint8_t *)&place, sizeof place);
    }
}

/* In a topic that the group has declared, a record is its letter unless Spring names another group. One that was
 * redriven before still has its origin in a node's headers. */
static void adopt(const struct record *record, const struct spring_headers *spring, struct letter *out)
{
    out->attempts = spring->attempts;
    out->last_ms = record->timestamp > 0 ? record->timestamp : 0;
    if (!out->ours) {
        out->original = spring->first.topic[0] != '\0' ? spring->first : out->original;
        out->first_ms = out->last_ms;
    }
    out->ours = true;
}

void letter_read(const struct queue *q, const struct record *record, struct letter *out)
{
    struct record_header found[FIELDS + 1] = {0};
    struct record rest = *record;
    struct letter_place named;
    struct spring_headers spring;
    struct record_header h;

    while (record_header_next(&rest, &h)) {
        found[field_of(&h)] = h; /* the last one counts: programs add theirs to those that the record came with */
    }
    *out = (struct letter){.original = {.partition = (int32_t)q->partition, .offset = record->offset}};
    strcpy(out->original.topic, q->topic);
    copy_text(&found[REASON], out->reason, sizeof out->reason);
    out->final = found[FINAL].key != NULL;
    out->bare = letter_record_bytes(record) > LETTER_RECORD_MAX_BYTES || record->header_count > LETTER_HEADERS_MAX;
    if (q->kind == QUEUE_FAILED && found[FAILED_AT].value_length > 0) {
        out->failure = identify(q, record, found);
        read_place(&found[FAILED_AT], &out->failed_at);
        out->original = out->failed_at.topic[0] != '\0' ? out->failed_at : out->original;
    }
    spring_headers_read(*record, q->group, &spring);
    if (!spring.of_other_group) {
        read_spring(q, record, found, &spring, out);
    }
    copy_text(&found[TOPIC], named.topic, sizeof named.topic);
    named.partition = (int32_t)number_of(&found[PARTITION], INT32_MAX);
    named.offset = number_of(&found[OFFSET], INT64_MAX);
    out->ours = equals(found[GROUP].value, found[GROUP].value_length, q->group) && found[TOPIC].key != NULL &&
                (owns_headers(q, record, found, &named, out) || MUTANT(REPLAY_INHERITS_ATTEMPTS));
    if (out->ours) {
        out->original = named;
        char id[UUID_TEXT_SIZE + 1];
        out->origin_id = uuid_from_text(copy_text(&found[ORIGIN_ID], id, sizeof id));
        out->origin_is_unknown = found[ORIGIN_UNKNOWN].key != NULL;
        out->attempts = (uint32_t)number_of(&found[ATTEMPTS], INT16_MAX);
        out->first_ms = number_of(&found[FIRST], RECORD_TIMESTAMP_MAX);
        out->last_ms = number_of(&found[LAST], RECORD_TIMESTAMP_MAX);
        out->bare = out->bare || found[OMITTED].key != NULL;
    }
    if (q->external && !spring.of_other_group) {
        adopt(record, &spring, out);
    }
}

void letter_update(struct letter *l, const struct queue *q, const struct queue_item *item)
{
    l->attempts = item->attempts; /* 0 for a letter that is redriven: it gets all attempts again */
    if (item->attempts > 0) {
        l->first_ms = l->first_ms != 0 ? l->first_ms : item->first_ms;
        l->last_ms = item->last_ms;
    }
    if (q->kind == QUEUE_SHARE) {
        snprintf(l->reason, sizeof l->reason, "%s", item->reason != NULL ? item->reason : "");
    }
}

size_t letter_record_bytes(const struct record *record)
{
    return (size_t)(record->key_length + 1) + (size_t)(record->value_length + 1) +
           (size_t)(record->headers_end - record->headers);
}

size_t letter_size_max(const struct letter *l, const struct record *record)
{
    return (l->bare ? 0 : letter_record_bytes(record)) + 2 * (strlen(l->reason) + strlen(l->original.topic)) +
           FIXED_BYTES;
}

static struct record_header header(unsigned field, const char *text)
{
    return (struct record_header){(const uint8_t *)names[field], (const uint8_t *)text, (int32_t)strlen(names[field]),
                                  (int32_t)strlen(text)};
}

int letter_write(const struct letter *l, const struct queue *q, const struct record *record, int64_t time_ms,
                 struct record_builder *batch)
{
    const int64_t numbers[KAFKA] = {[PARTITION] = l->original.partition,
                                    [OFFSET] = l->original.offset,
                                    [ATTEMPTS] = l->attempts,
                                    [FIRST] = l->first_ms,
                                    [LAST] = l->last_ms};
    const char *texts[KAFKA] = {[REASON] = l->reason, [TOPIC] = l->original.topic, [GROUP] = q->group};
    struct record r = l->bare ? (struct record){.key_length = -1, .value_length = -1} : *record;
    struct record_header *headers = calloc((size_t)r.header_count + FIELDS, sizeof *headers);
    char digits[FIELDS][NUMBER_SIZE];
    char id[UUID_TEXT_SIZE];
    int32_t n = 0;
    int rv;

    if (headers == NULL) {
        return ERR_NOMEM;
    }
    while (!l->bare && record_header_next(&r, &headers[n])) {
        n += field_of(&headers[n]) == FIELDS;
    }
    for (unsigned f = 0; f < KAFKA; f++) {
        snprintf(digits[f], NUMBER_SIZE, "%" PRId64, numbers[f]);
        texts[f] = texts[f] != NULL ? texts[f] : digits[f];
        headers[n++] = header(f, texts[f]);
    }
    for (unsigned f = KAFKA; q->buries && f < OMITTED; f++) {
        headers[n++] = header(f, texts[f - KAFKA]);
    }
    if (l->bare) {
        headers[n++] = header(OMITTED, "true");
    }
    if (!uuid_is_nil(&l->origin_id)) {
        headers[n++] = header(ORIGIN_ID, uuid_format(&l->origin_id, id));
    } else if (l->origin_is_unknown) {
        headers[n++] = header(ORIGIN_UNKNOWN, "true");
    }
    if (!q->buries) {
        snprintf(digits[CHECKSUM], NUMBER_SIZE, "%" PRIu32, checksum(record));
        headers[n++] = header(CHECKSUM, digits[CHECKSUM]);
    }
    if (!q->buries && l->restarts > 0) {
        snprintf(digits[RESTARTS], NUMBER_SIZE, "%" PRIu32, l->restarts);
        headers[n++] = header(RESTARTS, digits[RESTARTS]);
    }
    rv = record_builder_append(batch, r.key, r.key_length, r.value, r.value_length, headers, n, time_ms);
    free(headers);
    return rv;
}
