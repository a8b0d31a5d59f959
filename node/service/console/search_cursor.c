#include "node/service/console/search_cursor.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <zlib.h>

#include "proto/base/base64.h"
#include "proto/base/crc32c.h"
#include "proto/base/murmur2.h"
#include "proto/native/merge.h"

static int by_partition(const void *a, const void *b)
{
    const SearchRange *x = a, *y = b;

    return (x->partition > y->partition) - (x->partition < y->partition);
}

/* Java's producer and libcairn hash a key with murmur2, librdkafka with CRC-32. */
static void put_keys_first(SearchCursor *c, const SearchRequest *s)
{
    uint32_t n = (uint32_t)c->n_ranges;

    for (size_t i = 0; i < s->n_key && n > 1; i++) {
        const uint8_t *key = s->key[i].len > 0 ? s->key[i].data : (const uint8_t *)"";

        c->ranges[murmur2_partition(key, s->key[i].len, n)]->rank = RANK_OF_KEY;
        c->ranges[crc32(0, key, (unsigned)s->key[i].len) % n]->rank = RANK_OF_KEY;
    }
}

static bool add_range(SearchCursor *c, uint32_t partition, bool located)
{
    SearchRange *range = message_add(c, "ranges");

    if (range != NULL) {
        range->partition = partition;
        range->rank = RANK_USUAL;
        range->located = located;
    }
    return range != NULL;
}

static int begin(SearchCursor *c, const SearchRequest *s, const struct uuid *topic, uint32_t partitions)
{
    c->topic_id = (ProtobufCBinaryData){sizeof *topic, malloc(sizeof *topic)};
    if (c->topic_id.data == NULL) {
        return ERR_NOMEM;
    }
    memcpy(c->topic_id.data, topic, sizeof *topic);
    c->counted = true;
    for (uint32_t i = 0; i < (s->n_partition > 0 ? s->n_partition : partitions); i++) {
        if (s->n_partition > 0 && (s->partition[i] >= partitions || i > UINT16_MAX)) {
            return ERR_INVALID_PARTITIONS;
        }
        if (!add_range(c, s->n_partition > 0 ? s->partition[i] : i, false)) {
            return ERR_NOMEM;
        }
    }
    if (s->n_partition > 0) {
        message_sort(c, "ranges", by_partition, true);
    } else {
        put_keys_first(c, s);
    }
    return 0;
}

struct checksum {
    ProtobufCBuffer buffer; /* first */
    uint32_t sum;
};

static void checksum_add(ProtobufCBuffer *buffer, size_t size, const uint8_t *bytes)
{
    struct checksum *c = (struct checksum *)buffer;

    c->sum = crc32c(c->sum, bytes, size);
}

/* Times do not count, because "since 2h" is another time whenever the search goes on. */
static uint32_t checksum_of(const SearchRequest *s)
{
    struct checksum c = {.buffer.append = checksum_add};
    SearchRequest conditions = *s;

    conditions.cursor = NULL;
    conditions.limit = conditions.cut_bytes = 0;
    conditions.since_ms = conditions.until_ms = 0;
    conditions.progress = false;
    protobuf_c_message_pack_to_buffer(&conditions.base, &c.buffer);
    return c.sum;
}

static bool is_valid(const SearchCursor *c, const SearchRequest *s, const struct uuid *topic, uint32_t partitions)
{
    bool ok = c != NULL && c->topic_id.len == sizeof *topic && memcmp(c->topic_id.data, topic, sizeof *topic) == 0 &&
              c->n_ranges <= 2 * (size_t)partitions && c->conditions == checksum_of(s);

    for (size_t i = 0; ok && i < c->n_ranges; i++) {
        const SearchRange *r = c->ranges[i];
        ok = r->partition < partitions && r->begin >= 0 && r->begin <= r->end && r->rank <= RANK_FAILED;
    }
    return ok;
}

int search_cursor_open(const SearchRequest *s, const struct uuid *topic, uint32_t partitions, SearchCursor **out)
{
    size_t size = strlen(s->cursor);
    uint8_t *bytes = malloc(size + 1);
    bool readable = bytes != NULL && base64_decode(BASE64_URL, s->cursor, size, bytes, size, &size);
    SearchCursor *c = readable ? cairn__native__search_cursor__unpack(NULL, size, bytes) : NULL;

    free(bytes);
    *out = c;
    if (s->cursor[0] == '\0') {
        return c != NULL ? begin(c, s, topic, partitions) : ERR_NOMEM;
    }
    if (!is_valid(c, s, topic, partitions)) {
        return ERR_INVALID;
    }
    while (s->follow && s->n_partition == 0 && c->n_ranges < partitions) { /* the topic has grown */
        if (!add_range(c, (uint32_t)c->n_ranges, true)) {
            return ERR_NOMEM;
        }
    }
    return 0;
}

bool search_cursor_locate(SearchCursor *c, const SearchRequest *s, SearchRange *range,
                          const Cairn__Native__LocatedPartition *at)
{
    SearchRange *late;

    if (!range->located) {
        range->begin = range->end = s->from_offset < 0 ? at->end : MAX(at->begin, s->from_offset);
        range->time_ms = s->oldest_first ? 0 : at->time_ms;
        range->located = true;
    }
    if (at->end > range->end) {
        c->total += (uint64_t)(at->end - range->end);
        range->end = at->end;
    }
    range->rank = MIN(range->rank, RANK_USUAL);
    if (s->follow || at->late <= range->begin || at->late >= range->end) {
        return true;
    }
    late = message_add(c, "ranges");
    if (late != NULL) {
        late->partition = range->partition;
        late->end = range->end;
        late->begin = range->end = at->late;
        late->time_ms = s->oldest_first ? 0 : INT64_MAX;
        late->rank = RANK_LATE;
        late->located = late->sparse = true;
    }
    return late != NULL;
}

bool search_cursor_tell(SearchCursor *c, const SearchRequest *s, Cairn__Native__SearchProgress *out)
{
    size_t kept = 0;
    uint8_t *bytes;
    size_t size;

    out->looked = out->total = c->total;
    for (size_t i = 0; i < c->n_ranges; i++) {
        SearchRange *r = c->ranges[i];

        out->looked -= (uint64_t)(r->end - r->begin);
        if (s->follow || !r->located || r->begin < r->end) {
            c->ranges[kept++] = r;
        } else {
            message_free(r);
        }
    }
    c->n_ranges = kept;
    c->conditions = checksum_of(s);
    out->done = kept == 0;
    bytes = message_pack(c, &size);
    out->cursor = bytes != NULL ? malloc(BASE64_SIZE(size)) : NULL;
    if (out->cursor != NULL) {
        base64_encode(BASE64_URL, bytes, size, out->cursor);
    }
    free(bytes);
    return out->cursor != NULL;
}
