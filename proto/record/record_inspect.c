#include "proto/record/record_inspect.h"

#include <stdarg.h>
#include <stdckdint.h>
#include <stdio.h>
#include <sys/param.h>

#include "proto/record/record_wire.h"

static int __attribute__((format(printf, 3, 4))) fail(int err, char *errmsg, const char *fmt, ...)
{
    va_list args;

    if (errmsg != NULL) {
        va_start(args, fmt);
        vsnprintf(errmsg, ERRMSG_SIZE, fmt, args);
        va_end(args);
    }
    return err;
}

static int open_records(const uint8_t *bytes, const struct record_batch_header *h, struct codec_scratch *scratch,
                        const uint8_t **records, size_t *size, char *errmsg)
{
    const char *codec = codec_name(record_batch_codec(h));
    int rv;

    *records = bytes + RECORD_BATCH_HEADER_SIZE;
    *size = h->size - RECORD_BATCH_HEADER_SIZE;
    if (record_batch_codec(h) == CODEC_NONE) {
        return 0;
    }
    rv = codec_decompress(scratch, record_batch_codec(h), *records, *size, records, size);
    if (rv == ERR_TOO_BIG) {
        return fail(rv, errmsg, "the %s records are larger than %zu bytes after decompression", codec,
                    scratch->size_max);
    }
    return rv == 0 ? 0 : fail(rv, errmsg, "the records cannot be decompressed with %s", codec);
}

/* Timestamps are deltas to the header's base. */
static int check_timestamps(const struct record_batch_header *h, int64_t delta_min, int64_t delta_max,
                            struct record_facts *out, char *errmsg)
{
    int64_t oldest;
    int64_t newest;

    if (ckd_add(&oldest, h->base_timestamp, delta_min) ||
        ckd_add(&newest, h->base_timestamp, delta_max) || oldest < RECORD_TIMESTAMP_MIN ||
        newest > RECORD_TIMESTAMP_MAX) {
        return fail(ERR_INVALID_TIMESTAMP, errmsg, "record timestamps %lld%+lld..%+lld ms are out of range",
                    (long long)h->base_timestamp, (long long)delta_min, (long long)delta_max);
    }
    out->timestamp_min = oldest;
    out->timestamp_max = newest;
    return 0;
}

/* The next byte whose record is sampled: a random one in each of the equal stretches of the records. Their end: there
 * are no more. */
static const uint8_t *next_mark(struct record_samples *s, const uint8_t *records, size_t size)
{
    size_t stretches = MIN(size / RECORD_SAMPLE_BYTES + 1, RECORD_SAMPLES_MAX);
    uint64_t width = size / stretches;

    if (s->n == stretches) {
        return records + size;
    }
    s->seed = (s->seed ^ s->seed >> 15) * 0x2c1b3c6dU + 0x9e3779b9U;
    return records + s->n * width + (width * s->seed >> 32);
}

int record_inspect(const uint8_t *bytes, const struct record_batch_header *h, struct codec_scratch *scratch,
                   struct record_facts *out, char *errmsg)
{
    struct record_samples unused = {0};
    return record_inspect_sampling(bytes, h, scratch, out, &unused, errmsg);
}

int record_inspect_sampling(const uint8_t *bytes, const struct record_batch_header *h, struct codec_scratch *scratch,
                            struct record_facts *out, struct record_samples *samples, char *errmsg)
{
    const uint8_t *mark;
    const uint8_t *p;
    const uint8_t *end;
    size_t size;
    ptrdiff_t record_size_max = 0;
    struct wire_record r;
    int64_t delta_min = INT64_MAX;
    int64_t delta_max = INT64_MIN;
    int32_t keyless = -1;
    bool has_deliver_at = false;
    int rv = open_records(bytes, h, scratch, &p, &size, errmsg);

    if (rv != 0) {
        return rv;
    }
    end = p + size;
    samples->n = 0;
    mark = next_mark(samples, p, size);
    for (int32_t i = 0; i < h->count; i++) {
        const uint8_t *begin = p;
        p = wire_record(p, end, &r);
        if (WIRE_UNLIKELY(p == NULL)) {
            return fail(ERR_MALFORMED, errmsg, "record %d of %d is malformed", i, h->count);
        }
        if (WIRE_UNLIKELY(r.offset_delta != i)) {
            return fail(ERR_INVALID_RECORD, errmsg, "record %d has offset delta %d", i, r.offset_delta);
        }
        if (r.timestamp_delta < delta_min) {
            delta_min = r.timestamp_delta;
        }
        if (r.timestamp_delta > delta_max) {
            delta_max = r.timestamp_delta;
        }
        record_size_max = p - begin > record_size_max ? p - begin : record_size_max;
        if (r.key_length < 0 && keyless < 0) {
            keyless = i;
        }
        has_deliver_at |= r.has_deliver_at;
        while (WIRE_UNLIKELY(p > mark)) {
            samples->items[samples->n++] = (struct record_sample){r.key, r.key_length};
            mark = next_mark(samples, end - size, size);
        }
    }
    if (p != end) {
        return fail(ERR_MALFORMED, errmsg, "%zu bytes after the last record", (size_t)(end - p));
    }
    rv = check_timestamps(h, delta_min, delta_max, out, errmsg);
    if (rv == 0) {
        out->records = end - size;
        out->size = size;
        out->record_size_max = (uint32_t)record_size_max;
        out->keyless = keyless;
        out->has_deliver_at = has_deliver_at;
    }
    return rv;
}
