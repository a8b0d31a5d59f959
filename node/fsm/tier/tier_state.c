#include "node/fsm/tier/tier_state.h"

#include <stdlib.h>
#include <string.h>

#include "proto/base/crc32c.h"

void tier_state_close(struct tier_state *t)
{
    free(t->segments);
    memset(t, 0, sizeof *t);
}

/* How many segments end at or before @offset. */
static size_t count_before(const struct tier_state *t, int64_t offset)
{
    size_t begin = 0;
    size_t end = t->n;

    while (begin < end) {
        size_t middle = begin + (end - begin) / 2;
        if (t->segments[middle].ref.name.end <= offset) {
            begin = middle + 1;
        } else {
            end = middle;
        }
    }
    return begin;
}

const struct tier_segment *tier_find(const struct tier_state *t, int64_t offset)
{
    size_t i = count_before(t, offset);

    return i < t->n && t->segments[i].ref.name.begin <= offset ? &t->segments[i] : NULL;
}

bool tier_continues(const struct tier_state *t, const struct tier_segment *segment, int64_t log_start)
{
    if (t->n > 0) {
        return segment->ref.name.begin == t->segments[t->n - 1].ref.name.end;
    }
    return segment->ref.name.begin <= log_start && log_start < segment->ref.name.end;
}

int tier_add(struct tier_state *t, const struct tier_segment *segment)
{
    if (t->n == t->capacity) {
        size_t capacity = t->capacity + t->capacity / 2 + 4;
        struct tier_segment *segments = realloc(t->segments, capacity * sizeof *segments);
        if (segments == NULL) {
            return ERR_NOMEM;
        }
        t->segments = segments;
        t->capacity = capacity;
    }
    t->segments[t->n++] = *segment;
    return 0;
}

void tier_trim(struct tier_state *t, int64_t log_start)
{
    size_t n = count_before(t, log_start);

    if (n > 0) {
        t->n -= n;
        memmove(t->segments, t->segments + n, t->n * sizeof *t->segments);
    }
}

uint32_t tier_digest(const struct tier_state *t, uint32_t crc)
{
    uint64_t words[2] = {t->epoch, (uint64_t)t->local_start};
    size_t size = offsetof(struct tier_segment, lost); /* the flag counts only if it is set */

    _Static_assert(offsetof(struct tier_segment, lost) == 10 * sizeof(int64_t) + SHA256_SIZE, "there is no padding");
    if (t->epoch == 0) {
        return crc;
    }
    crc = crc32c(crc, words, sizeof words);
    for (size_t i = 0; i < t->n; i++) {
        crc = crc32c(crc, &t->segments[i], size + t->segments[i].lost);
        if (t->segments[i].key.fingerprint != 0) {
            crc = crc32c(crc, (uint64_t[]){t->segments[i].key.fingerprint, t->segments[i].home}, sizeof words);
        }
    }
    return crc;
}

Cairn__Command__TierSegment tier_segment_message(const struct tier_segment *segment)
{
    Cairn__Command__TierSegment m = CAIRN__COMMAND__TIER_SEGMENT__INIT;

    m.begin = segment->ref.name.begin;
    m.end = segment->ref.name.end;
    m.id = segment->ref.name.id;
    m.footer_offset = segment->ref.footer_offset;
    m.footer_size = segment->ref.footer_size;
    m.footer_sha256 = (ProtobufCBinaryData){SHA256_SIZE, (uint8_t *)(uintptr_t)segment->ref.footer_sha256};
    m.bytes = segment->summary.bytes;
    m.bytes_end = segment->bytes_end;
    m.appended_ms = segment->summary.appended_ms;
    m.last_ms = segment->summary.last_ms;
    m.newest_ms = segment->summary.newest_ms;
    m.time_max = segment->summary.time_max;
    m.lost = segment->lost;
    m.key_name = (char *)(uintptr_t)segment->key.name;
    m.key_fingerprint = segment->key.fingerprint;
    m.home = segment->home;
    return m;
}

bool tier_segment_read(const Cairn__Command__TierSegment *message, struct tier_segment *out)
{
    if (message->footer_sha256.len != SHA256_SIZE || message->bytes < 0 || message->bytes_end < message->bytes) {
        return false;
    }
    *out = (struct tier_segment){
        .ref = {{message->begin, message->end, message->id}, message->footer_offset, message->footer_size, {0}},
        .summary = {message->bytes, message->appended_ms, message->last_ms, message->newest_ms, message->time_max},
        .bytes_end = message->bytes_end,
        .lost = message->lost,
        .home = message->home,
    };
    memcpy(out->ref.footer_sha256, message->footer_sha256.data, SHA256_SIZE);
    return key_id_decode(message->key_name, message->key_fingerprint, &out->key) && segment_ref_is_valid(&out->ref);
}
