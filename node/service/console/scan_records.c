#include "node/service/console/scan_records.h"

#include <stdlib.h>
#include <string.h>

#include "proto/api/record_json.h"
#include "proto/native/merge.h"

#define RING_RECORDS 16384u /* a batch with more is opened several times */
#define RECORD_COST_BYTES 64
#define DECODE_COST 16 /* to decode a byte takes as long as to look through so many */

void scan_records_init(struct scan_records *s)
{
    *s = (struct scan_records){0};
    codec_scratch_init(&s->scratch, 0);
}

void scan_records_close(struct scan_records *s)
{
    codec_scratch_close(&s->scratch);
    free(s->ring);
}

/* Fill the ring from the batch that comes next. Records can be read only forwards. */
static int open_batch(struct scan_records *s, bool forwards)
{
    const struct entry *entry = s->entries[forwards ? 0 : s->n_entries - 1];
    struct record_batch_header h;
    struct record_iter it;
    struct record r;
    size_t seen = 0;
    int rv = record_batch_peek(entry->data, entry->length, &h);

    if (rv == 0 && !record_batch_is_control(&h) && h.base_offset < s->end && record_batch_offset_next(&h) > s->begin) {
        rv = record_iter_init(&it, entry->data, entry->length, &s->scratch);
        s->work_bytes += rv == 0 && record_batch_codec(&h) != CODEC_NONE ? (size_t)(it.end - it.next) : 0;
        while (rv == 0 && !(forwards && seen == RING_RECORDS) && record_iter_next(&it, &r) && r.offset < s->end) {
            if (r.offset >= s->begin) {
                s->ring[seen++ % RING_RECORDS] = r;
            }
        }
        rv = rv != 0 ? rv : it.err;
    }
    s->count = seen < RING_RECORDS ? seen : RING_RECORDS;
    s->first = seen - s->count;
    if (seen < RING_RECORDS) {
        s->entries += forwards;
        s->n_entries--;
    }
    return rv;
}

/* Returns the text that @r then points to, which the caller frees. NULL: nothing has changed. */
static char *decode(struct scan_records *s, struct record *r, bool key, enum schema_view view)
{
    struct contract *c = s->contracts[key ? 0 : 1];
    char *text = NULL;
    size_t size = 0;
    int rv = c != NULL ? contract_decode(c, r, key, view, &text, &size) : ERR_NOT_FOUND;

    s->work_bytes += rv == 0 ? DECODE_COST * size : rv != ERR_NOT_FOUND ? SCAN_SLICE_BYTES : 0;
    if (rv != 0 || size > CODEC_DECOMPRESSED_MAX / 4) {
        free(rv == 0 ? text : NULL);
        return NULL;
    }
    *(key ? &r->key : &r->value) = (const uint8_t *)text;
    *(key ? &r->key_length : &r->value_length) = (int32_t)size;
    return text;
}

/* The value of @r, which has a schema, for conditions on fields. The caller frees it. NULL: there is no such form. */
static char *decode_typed(struct scan_records *s, const struct record *r)
{
    char *text;
    size_t size;

    if (contract_decode(s->contracts[1], r, false, SCHEMA_VIEW_SEARCH, &text, &size) != 0) {
        return NULL;
    }
    s->work_bytes += DECODE_COST * size;
    return text;
}

/* Never inside a character, so that text stays text. */
static bool cut(ProtobufCBinaryData *bytes, size_t size)
{
    if (bytes->len <= size) {
        return false;
    }
    bytes->len = size;
    while (bytes->len > 0 && size - bytes->len < 3 && (bytes->data[bytes->len] & 0xc0) == 0x80) {
        bytes->len--;
    }
    return true;
}

static void own(struct scan_records *s, ProtobufCBinaryData *bytes)
{
    uint8_t *copy = bytes->len > 0 ? malloc(bytes->len) : NULL;

    s->error = copy == NULL && bytes->len > 0 ? ERR_NOMEM : s->error;
    bytes->data = copy != NULL ? memcpy(copy, bytes->data, bytes->len) : NULL;
}

/* False: it does not fit into this answer. */
static bool keep(struct scan_records *s, const struct record *r)
{
    const SearchRequest *search = s->request->search;
    Cairn__Native__FoundRecord found = record_found(s->request->range->partition, r);
    Cairn__Native__FoundRecord *kept;

    if (search->cut_bytes > 0) {
        found.cut = found.headers.len > search->cut_bytes;
        found.headers.len = found.cut ? 0 : found.headers.len;
        found.cut |= cut(&found.key, search->cut_bytes);
        found.cut |= cut(&found.value, search->cut_bytes);
    }
    s->found_bytes += found.key.len + found.value.len + found.headers.len + RECORD_COST_BYTES;
    s->full = s->found_bytes > SCAN_FOUND_BYTES;
    if (s->full && (s->answer->n_records > 0 || !s->request->large)) {
        return false;
    }
    kept = message_add(s->answer, "records");
    if (kept == NULL) {
        s->error = ERR_NOMEM;
        return false;
    }
    *kept = found;
    own(s, &kept->key);
    own(s, &kept->value);
    own(s, &kept->headers);
    s->full |= s->answer->n_records >= search->limit;
    return true;
}

/* Whether a key that is an Avro date or time was asked for by its number. */
static bool matches_raw_key(struct scan_records *s, struct record stored)
{
    char *key = decode(s, &stored, true, SCHEMA_VIEW_RAW);
    bool matches = key != NULL && search_matches_key(s->request->search, &stored);

    free(key);
    return matches;
}

/* False: the next scan must begin with this record. */
static bool look_at(struct scan_records *s, struct record r)
{
    const SearchRequest *search = s->request->search;
    const struct record stored = r;
    enum schema_view view = search->raw_avro ? SCHEMA_VIEW_RAW : SCHEMA_VIEW_READABLE;
    bool ok = search_matches_frame(search, &r);
    char *key = ok ? decode(s, &r, true, view) : NULL;
    char *value;
    char *typed;

    ok = ok && (search_matches_key(search, &r) || (key != NULL && search->n_key > 0 && matches_raw_key(s, stored)));
    value = ok ? decode(s, &r, false, view) : NULL;
    typed = value != NULL && search->n_field > 0 ? decode_typed(s, &stored) : NULL;
    ok = !ok || !search_matches_value(search, &r, typed) || keep(s, &r);
    s->work_bytes += (size_t)(RECORD_COST_BYTES + r.key_length + r.value_length + (r.headers_end - r.headers));
    s->answer->time_ms = r.timestamp;
    free(key);
    free(value);
    free(typed);
    return ok;
}

void scan_records_slice(struct scan_records *s)
{
    bool forwards = s->request->search->oldest_first;
    int64_t *position = forwards ? &s->begin : &s->end;

    s->ring = s->ring != NULL ? s->ring : malloc(RING_RECORDS * sizeof *s->ring);
    s->error = s->ring == NULL ? ERR_NOMEM : 0;
    s->work_bytes = 0;
    while (s->error == 0 && !s->full && s->begin < s->end && s->work_bytes < SCAN_SLICE_BYTES) {
        if (s->count > 0) {
            const struct record *r;

            s->count--;
            r = &s->ring[(forwards ? s->first++ : s->first + s->count) % RING_RECORDS];
            if (look_at(s, *r)) {
                *position = r->offset + forwards;
            }
        } else if (s->n_entries > 0) {
            s->error = open_batch(s, forwards);
        } else {
            *position = forwards ? s->end : s->begin;
        }
    }
}
