#include "node/service/service_fetch_limits.h"

#include <sys/param.h>

#include "proto/record/record_marker.h"

/* Older Kafka clients get a control batch in place of an empty one (node/kafka/kafka_fetch.c). */
static uint32_t batch_bytes(const struct entry *batch)
{
    return batch->length == RECORD_BATCH_HEADER_SIZE ? RECORD_MARKER_SIZE_MAX : batch->length;
}

/* Keep the first batch, and those after it that fit into @max_bytes. Returns their size. */
static uint64_t truncate_to(struct partition_fetch *read, uint64_t max_bytes)
{
    uint64_t bytes = batch_bytes(read->entries[0]);
    uint32_t n = 1;

    for (; n < read->n && bytes + batch_bytes(read->entries[n]) <= max_bytes; n++) {
        bytes += batch_bytes(read->entries[n]);
    }
    partition_fetch_truncate(read, n);
    return bytes;
}

/* The part that is served first. Only those with records take turns, or one that follows a busy part would rarely get
 * the turn. Returns f->n if there are no records. */
static uint32_t choose_first(const struct service_fetch *f)
{
    uint32_t with_records = 0;
    uint32_t skip;

    for (uint32_t i = 0; i < f->n; i++) {
        with_records += f->parts[i].cursor.read != NULL;
    }
    skip = f->first % MAX(with_records, 1);
    for (uint32_t i = 0; i < f->n; i++) {
        if (f->parts[i].cursor.read == NULL) {
            continue;
        }
        if (skip == 0) {
            return i;
        }
        skip--;
    }
    return f->n;
}

uint64_t service_fetch_apply_limits(struct service_fetch *f)
{
    uint32_t first = choose_first(f);
    uint32_t end = first + f->n; /* of the parts that may have records, counting on past the last one */
    uint64_t counted = 0;
    uint64_t sent = 0;

    for (uint32_t i = first; i < first + f->n; i++) {
        struct fetch_cursor *c = &f->parts[i < f->n ? i : i - f->n].cursor;
        uint64_t max_bytes = c->max_bytes == 0 ? f->limits.max_bytes : MIN(c->max_bytes, f->limits.max_bytes);
        uint64_t bytes;
        bool fits;

        if (c->read == NULL) {
            continue;
        }
        bytes = truncate_to(c->read, max_bytes);
        fits = i < end && bytes <= max_bytes && counted + bytes <= f->limits.max_bytes;
        if (!fits && i != first) {
            fetch_cursor_release(c);
            continue;
        }
        if (!fits) {
            end = f->n; /* the parts before this one come earlier in the response */
        }
        counted += bytes;
        sent += c->read->bytes;
    }
    return sent;
}
