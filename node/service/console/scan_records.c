#include "node/service/console/scan_records.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/service/console/search_warnings.h"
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
    record_decoder_close(&s->decoder);
    field_filter_free(s->filter);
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

/* ---- decoding ---- */

enum { KEY, VALUE };

struct json {
    char *text; /* NULL: not decoded */
    size_t size;
};

/* A record that is being matched. */
struct candidate {
    struct record shown; /* as the client gets it */
    struct record_part parts[2];
    struct json json[2];
    int errors[2]; /* of decoding */
    bool guessed[2]; /* see record_decoder_has_guessed() */
    bool not_json;
};

static bool shows_json(const SearchRequest *search)
{
    return search->schema || search->raw_avro || search->avro_bytes[0] != '\0';
}

static struct record_part read_part(struct record r, bool is_key)
{
    int32_t length = is_key ? r.key_length : r.value_length;
    struct record_part part = {.is_key = is_key};
    struct record_header named = {0};
    struct record_header h;

    if (length < 0) {
        return part;
    }
    while (record_header_next(&r, &h)) {
        if (schema_id_is_header(h.key, (size_t)h.key_length, is_key) && h.value_length >= 0) {
            named = h;
        }
    }
    part.has_schema = schema_payload_read(is_key ? r.key : r.value, (size_t)length, named.value,
                                          (size_t)named.value_length, is_key, &part.payload);
    return part;
}

/* Keys and fields are compared in their decoded form even if the client wants the stored bytes. */
static struct record_part part_of(const SearchRequest *search, struct record r, bool is_key)
{
    bool is_decoded = shows_json(search) || (is_key ? search->n_key : search->n_field) > 0;

    return is_decoded ? read_part(r, is_key) : (struct record_part){.is_key = is_key};
}

/* The caller frees out->text. */
static int decode_as(struct scan_records *s, const struct record_part *part, enum schema_view view, struct json *out)
{
    int rv = record_decoder_decode(&s->decoder, part, view, &out->text, &out->size);

    if (rv == 0) {
        s->work_bytes += DECODE_COST * out->size;
        s->answer->schema_use |= part->payload.id.number != 0 ? SEARCH_DECODED : 0;
    } else {
        out->text = NULL;
        s->work_bytes += rv != ERR_NOT_FOUND ? SCAN_SLICE_BYTES : 0; /* it may have taken any time */
    }
    return rv;
}

static void decode(struct scan_records *s, struct candidate *c, unsigned side)
{
    const SearchRequest *search = s->request->search;
    enum schema_view view = search->raw_avro ? SCHEMA_VIEW_RAW : SCHEMA_VIEW_READABLE;
    struct json *json = &c->json[side];

    if (c->parts[side].has_schema) {
        c->errors[side] = decode_as(s, &c->parts[side], view, json);
        c->guessed[side] = c->errors[side] == 0 && record_decoder_has_guessed(&s->decoder, &c->parts[side], view);
    }
    if (json->text != NULL && shows_json(search)) {
        *(side == KEY ? &c->shown.key : &c->shown.value) = (const uint8_t *)json->text;
        *(side == KEY ? &c->shown.key_length : &c->shown.value_length) = (int32_t)json->size;
    }
}

/* A key matters only if it is searched or shown. */
static void count_unread(struct scan_records *s, const struct candidate *c, bool kept)
{
    const SearchRequest *search = s->request->search;
    bool key_matters = kept || search->n_key + search->n_key_contains > 0;
    unsigned side = key_matters && record_part_failed(&c->parts[KEY], c->errors[KEY]) ? KEY : VALUE;
    char why[ERRMSG_SIZE];

    if (c->guessed[VALUE] || (key_matters && c->guessed[KEY])) {
        s->answer->schema_use |= SEARCH_GUESSED_LENGTH;
    }
    if (!record_part_failed(&c->parts[side], c->errors[side])) {
        s->answer->not_json += c->not_json;
    } else if (s->answer->undecoded++ == 0) {
        schema_id_explain(&c->parts[side].payload.id, side == KEY, c->errors[side], why);
        if (asprintf(&s->answer->first_undecoded, "partition %u, offset %" PRId64 ": %s", s->request->range->partition,
                     c->shown.offset, why) < 0) {
            s->answer->first_undecoded = NULL;
        }
    }
}

/* ---- matching ---- */

/* Without the option "schema", texts are searched for in the stored bytes. */
static bool contains_texts(struct scan_records *s, const struct candidate *c, bool is_key)
{
    const SearchRequest *search = s->request->search;

    if (is_key ? search_key_contains(search, &c->shown) : search_value_contains(search, &c->shown)) {
        return true;
    }
    if (!shows_json(search)) {
        const struct record_part part = read_part(c->shown, is_key);
        const struct schema_record *r = &part.payload.record;
        bool is_binary = part.has_schema && !part.payload.may_be_plain && r->size > 0 && *(const char *)r->bytes != '{';

        s->answer->schema_use |= is_binary ? SEARCH_COMPARED_ENCODED : 0;
    }
    return false;
}

static bool matches_key(struct scan_records *s, struct candidate *c)
{
    const SearchRequest *search = s->request->search;
    bool ok = search_matches_key(search, c->shown.key, c->shown.key_length, false);
    const struct json *json = &c->json[KEY];
    struct json raw = {0};

    decode(s, c, KEY);
    if (!ok && json->text != NULL) {
        ok = search_matches_key(search, (const uint8_t *)json->text, (int32_t)json->size, true);
    }
    /* An Avro date or time may be asked for by its number. */
    if (!ok && json->text != NULL && decode_as(s, &c->parts[KEY], SCHEMA_VIEW_RAW, &raw) == 0) {
        ok = search_matches_key(search, (const uint8_t *)raw.text, (int32_t)raw.size, false);
    }
    free(raw.text);
    return ok && contains_texts(s, c, true);
}

static bool matches_json(struct scan_records *s, struct field_value *v)
{
    s->work_bytes += field_filter_has_regex(s->filter) ? DECODE_COST * v->size : 0;
    return field_filter_matches(s->filter, v, &s->answer->fields_seen);
}

/* Protobuf's JSON leaves out fields that have their default, so those are added only if a condition needs one. */
static bool matches_decoded(struct scan_records *s, const struct candidate *c)
{
    enum schema_format format = record_decoder_format(&s->decoder, &c->parts[VALUE]);
    struct field_value v = {
        .json = c->json[VALUE].text, .size = c->json[VALUE].size, .typed_is_padded = format == SCHEMA_PROTOBUF};
    bool ok = format != SCHEMA_AVRO && matches_json(s, &v);
    struct json typed;

    if (format == SCHEMA_JSON || (format == SCHEMA_PROTOBUF && !v.lacks_field)) {
        return ok;
    }
    (void)decode_as(s, &c->parts[VALUE], SCHEMA_VIEW_SEARCH, &typed);
    v.typed = typed.text;
    ok = matches_json(s, &v);
    free(typed.text);
    return ok;
}

static bool matches_fields(struct scan_records *s, struct candidate *c)
{
    struct field_value v = {.json = (const char *)c->shown.value, .size = (size_t)c->shown.value_length};

    if (c->json[VALUE].text != NULL) {
        return matches_decoded(s, c);
    }
    if (c->parts[VALUE].has_schema || c->shown.value_length <= 0) {
        return false;
    }
    if (matches_json(s, &v)) {
        return true;
    }
    c->not_json = v.is_not_json;
    return false;
}

/* ---- the answer ---- */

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
static bool keep(struct scan_records *s, const struct candidate *c)
{
    const SearchRequest *search = s->request->search;
    Cairn__Native__FoundRecord found = record_found(s->request->range->partition, &c->shown);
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
    kept->key_decoded = shows_json(search) && c->json[KEY].text != NULL;
    kept->value_decoded = shows_json(search) && c->json[VALUE].text != NULL;
    kept->undecoded_before = s->answer->undecoded;
    kept->not_json_before = s->answer->not_json;
    own(s, &kept->key);
    own(s, &kept->value);
    own(s, &kept->headers);
    s->full |= s->answer->n_records >= search->limit;
    return true;
}

/* False: the scan must go on with this record, after the hub has looked up its schemas or in another answer. */
static bool look_at(struct scan_records *s, const struct record *r)
{
    const SearchRequest *search = s->request->search;
    struct candidate c = {.shown = *r};
    bool ok = search_matches_frame(search, r);
    bool passed;

    if (ok) {
        c.parts[KEY] = part_of(search, *r, true);
        c.parts[VALUE] = part_of(search, *r, false);
        if (!record_decoder_is_ready(&s->decoder, c.parts)) {
            return false;
        }
        ok = matches_key(s, &c);
    }
    if (ok) {
        decode(s, &c, VALUE);
        ok = contains_texts(s, &c, false) && (search->n_field == 0 || matches_fields(s, &c));
    }
    passed = !ok || keep(s, &c);
    if (passed) {
        count_unread(s, &c, ok);
    }
    s->work_bytes += (size_t)(RECORD_COST_BYTES + r->key_length + r->value_length + (r->headers_end - r->headers));
    s->answer->time_ms = r->timestamp;
    free(c.json[KEY].text);
    free(c.json[VALUE].text);
    return passed;
}

static int prepare(struct scan_records *s)
{
    const SearchRequest *search = s->request->search;
    char errmsg[ERRMSG_SIZE];
    int rv;

    if (!avro_bytes_named(search->avro_bytes, &s->decoder.avro_bytes)) {
        return ERR_INVALID;
    }
    s->ring = malloc(RING_RECORDS * sizeof *s->ring);
    if (s->ring == NULL) {
        return ERR_NOMEM;
    }
    rv = field_filter_parse((const char *const *)search->field, search->n_field, &s->filter, errmsg);
    if (rv == 0) {
        rv = field_filter_resolve(&s->filter, s->request->present_words);
    }
    return rv == 0 ? field_filter_compile(s->filter, errmsg) : rv;
}

void scan_records_slice(struct scan_records *s)
{
    bool forwards = s->request->search->oldest_first;
    int64_t *position = forwards ? &s->begin : &s->end;

    s->error = s->ring == NULL ? prepare(s) : 0;
    s->work_bytes = 0;
    while (s->error == 0 && !s->full && s->begin < s->end && s->work_bytes < SCAN_SLICE_BYTES) {
        if (s->count > 0) {
            const struct record *r = &s->ring[(forwards ? s->first : s->first + s->count - 1) % RING_RECORDS];

            if (!look_at(s, r)) {
                return;
            }
            s->count--;
            s->first += forwards;
            *position = r->offset + forwards;
        } else if (s->n_entries > 0) {
            s->error = open_batch(s, forwards);
        } else {
            *position = forwards ? s->end : s->begin;
        }
    }
}
