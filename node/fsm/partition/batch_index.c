#include "node/fsm/partition/batch_index.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "node/fsm/partition/erasure.h"
#include "node/fsm/partition/partition_tier.h"
#include "node/fsm/partition/transactions.h"
#include "proto/base/cursor.h"
#include "proto/record/record_time.h"

void batch_index_init(struct batch_index *b)
{
    memset(b, 0, sizeof *b);
}

void batch_index_close(struct batch_index *b)
{
    free(b->parts);
    batch_index_init(b);
}

int64_t batch_time_max(const struct record_batch_header *h, const struct entry *entry)
{
    return record_batch_time_max(h, entry->time_ms);
}

size_t batch_index_log_begin(const struct batch_index *b)
{
    size_t begin = 0;
    size_t end = b->n > 0 && b->parts[0].index >= ENTRY_EXTRACT_INDEX ? b->n : 0;

    while (begin < end) {
        size_t middle = begin + (end - begin) / 2;
        if (b->parts[middle].index >= ENTRY_EXTRACT_INDEX) {
            begin = middle + 1;
        } else {
            end = middle;
        }
    }
    return begin;
}

/* ---- adding ------------------------------------------------------------------------------------------------------ */

/* Whether the batches from @first on are few enough for one part, with at most 1/@fraction of the log. @bytes_end,
 * @index_end and @appended_ms are where the last one ends. */
static bool fit_together(const struct batch_index *b, const struct batch_part *first, int64_t bytes_end,
                         uint64_t index_end, int64_t appended_ms, int64_t fraction)
{
    const struct batch_part *oldest = &b->parts[first->index < ENTRY_EXTRACT_INDEX ? batch_index_log_begin(b) : 0];
    const struct batch_part *newest = &b->parts[b->n - 1];
    int64_t newest_ms = appended_ms > newest->appended_ms ? appended_ms : newest->appended_ms;
    int64_t log_bytes = b->bytes - oldest->bytes_before;
    int64_t growth = 1 + log_bytes / BATCH_PARTS_ENOUGH / BATCH_PART_BYTES;
    int64_t bytes = bytes_end - first->bytes_before;

    growth = growth < BATCH_PART_GROWTH_MAX ? growth : BATCH_PART_GROWTH_MAX;
    return first->index >= b->cut_index && first->index < ENTRY_EXTRACT_INDEX && bytes <= log_bytes / fraction &&
           (first->index > b->border_index || index_end <= b->border_index || b->border_index == 0) &&
           bytes <= BATCH_PART_BYTES * growth &&
           index_end - first->index <= BATCH_PART_ENTRIES * (uint64_t)growth &&
           appended_ms - first->appended_ms <= (newest_ms - oldest->appended_ms) / fraction;
}

static void join(struct batch_part *to, const struct batch_part *next)
{
    to->last_ms = next->last_ms;
    to->newest_ms = next->newest_ms > to->newest_ms ? next->newest_ms : to->newest_ms;
    to->time_max = next->time_max > to->time_max ? next->time_max : to->time_max;
}

/* Join parts that were added when the log was small. They become a little larger than new ones, so that they are few.
 */
static void join_neighbours(struct batch_index *b)
{
    size_t n = 1;
    for (size_t i = 1; i + 1 < b->n; i++) {
        const struct batch_part *next = &b->parts[i + 1];
        if (fit_together(b, &b->parts[n - 1], next->bytes_before, next->index, next->appended_ms,
                         BATCH_PART_FRACTION / 2)) {
            join(&b->parts[n - 1], &b->parts[i]);
        } else {
            b->parts[n++] = b->parts[i];
        }
    }
    assert(n < b->n);
    b->parts[n++] = b->parts[b->n - 1];
    b->n = n;
}

static int grow(struct batch_index *b)
{
    size_t capacity = b->capacity == 0 ? 4 : 2 * b->capacity;
    struct batch_part *parts = realloc(b->parts, capacity * sizeof *parts);

    if (parts == NULL) {
        return ERR_NOMEM;
    }
    b->parts = parts;
    b->capacity = capacity;
    return 0;
}

int batch_index_push(struct batch_index *b, const struct batch_part *part)
{
    if (b->n == b->capacity && grow(b) != 0) {
        return ERR_NOMEM;
    }
    b->parts[b->n++] = *part;
    return 0;
}

/* Any two neighbours that are left have more than @bytes together, so at most half of the parts are left. */
void batch_index_thin(struct batch_index *b)
{
    int64_t bytes = (b->bytes - b->parts[0].bytes_before) / (int64_t)b->n * 4;
    size_t n = 1;

    for (size_t i = 1; i < b->n; i++) {
        if ((i + 1 < b->n ? b->parts[i + 1].bytes_before : b->bytes) - b->parts[n - 1].bytes_before <= bytes) {
            join(&b->parts[n - 1], &b->parts[i]);
        } else {
            b->parts[n++] = b->parts[i];
        }
    }
    b->n = n;
}

static int push(struct batch_index *b, const struct batch_part *part)
{
    if (b->n == b->capacity) {
        if (b->n > BATCH_PART_FRACTION) {
            join_neighbours(b);
        }
        if (b->n >= b->capacity - b->capacity / 8 && grow(b) != 0) {
            return ERR_NOMEM;
        }
    }
    b->parts[b->n++] = *part;
    return 0;
}

int batch_index_add(struct batch_index *b, const struct entry *entry)
{
    struct record_batch_header h;
    struct batch_part part;
    int rv = record_batch_peek(entry->data, entry->length, &h);

    if (rv != 0) {
        return rv;
    }
    part = (struct batch_part){
        .base_offset = h.base_offset,
        .index = entry->index,
        .bytes_before = b->bytes,
        .appended_ms = entry->time_ms,
        .last_ms = entry->time_ms,
        .newest_ms = record_batch_newest_ms(&h, entry->time_ms),
        .time_max = batch_time_max(&h, entry),
    };
    b->bytes += entry->length;
    if (b->n > 0 &&
        fit_together(b, &b->parts[b->n - 1], b->bytes, entry->index + 1, entry->time_ms, BATCH_PART_FRACTION)) {
        join(&b->parts[b->n - 1], &part);
        return 0;
    }
    return push(b, &part);
}

/* One past the last offset of a part. */
static int64_t end_of(const struct batch_index *b, size_t i, const struct partition_fsm *p)
{
    if (b->parts[i].index >= ENTRY_EXTRACT_INDEX && (i + 1 == b->n || b->parts[i + 1].index < ENTRY_EXTRACT_INDEX)) {
        return b->extract.end;
    }
    return i + 1 < b->n ? b->parts[i + 1].base_offset : partition_fsm_high_watermark(p);
}

void batch_index_forget(struct batch_index *b, const struct partition_fsm *p, int64_t start)
{
    size_t n = 0;
    while (n < b->n && end_of(b, n, p) <= start) {
        n++;
    }
    if (n > 0) {
        b->n -= n;
        memmove(b->parts, b->parts + n, b->n * sizeof *b->parts);
    }
}

static void forget_deleted(struct batch_index *b, const struct partition_fsm *p)
{
    batch_index_forget(b, p, partition_fsm_local_start(p));
}

int64_t batch_index_log_start(const struct batch_index *b, const struct partition_fsm *p)
{
    size_t i = batch_index_log_begin(b);

    while (i < b->n && b->parts[i].index < b->cut_index) {
        i++;
    }
    return i < b->n ? b->parts[i].base_offset : partition_fsm_high_watermark(p);
}

int batch_index_apply(struct batch_index *b, const struct partition_fsm *p, const struct entry *entry)
{
    int rv = 0;

    b->border_index = partition_fsm_erasure(p)->border_index;
    if (entry->kind == ENTRY_BATCH && entry->base_offset < b->extract.end) {
        b->bytes += entry->length; /* the extract may be ahead of the state: at a start, or if it is a copy */
    } else if (entry->kind == ENTRY_BATCH) {
        rv = batch_index_add(b, entry);
    }
    if (rv == 0) {
        forget_deleted(b, p);
    }
    return rv;
}

/* ---- beside a snapshot ------------------------------------------------------------------------------------------- */

static void write_part(struct writer *w, const struct batch_part *part)
{
    writer_i64(w, part->base_offset);
    writer_u64(w, part->index);
    writer_i64(w, part->bytes_before);
    writer_i64(w, part->appended_ms);
    writer_i64(w, part->last_ms);
    writer_i64(w, part->newest_ms);
    writer_i64(w, part->time_max);
}

size_t batch_index_save(const struct batch_index *b, uint64_t after, size_t *next, uint8_t *out, size_t size)
{
    struct writer w;

    *next = *next > 0 ? *next : batch_index_log_begin(b);
    /* The part with the entry at @after may have grown since. */
    while (*next + 1 < b->n && b->parts[*next + 1].index <= after) {
        (*next)++;
    }
    writer_init(&w, out, size);
    for (; *next < b->n && size - w.position >= BATCH_PART_SAVED_SIZE; (*next)++) {
        write_part(&w, &b->parts[*next]);
    }
    return w.position;
}

static struct batch_part read_part(struct cursor *c)
{
    struct batch_part part = {.base_offset = cursor_i64(c)};

    part.index = cursor_u64(c);
    part.bytes_before = cursor_i64(c);
    part.appended_ms = cursor_i64(c);
    part.last_ms = cursor_i64(c);
    part.newest_ms = cursor_i64(c);
    part.time_max = cursor_i64(c);
    return part;
}

int batch_index_load(struct batch_index *b, const struct partition_fsm *p, const uint8_t *bytes, size_t size)
{
    struct cursor c;

    b->bytes = partition_fsm_bytes(p);
    b->border_index = partition_fsm_erasure(p)->border_index;
    cursor_init(&c, bytes, size);
    while (cursor_left(&c) > 0) {
        struct batch_part part = read_part(&c);
        int rv;
        if (cursor_failed(&c)) {
            return ERR_MALFORMED;
        }
        while (b->n > 0 && b->parts[b->n - 1].base_offset >= part.base_offset) {
            b->n--;
        }
        rv = push(b, &part);
        if (rv != 0) {
            return rv;
        }
    }
    forget_deleted(b, p);
    return 0;
}

/* ---- the extract ------------------------------------------------------------------------------------------------- */

/* Since cluster version 11, the note of an extract that erasure has touched begins with this number instead of its end.
 * Then come @compacted, @start, @erasure, and the number and the list of its aborted transactions. */
#define NOTE_EXTENDED (-1)
#define NOTE_ABORTED_SIZE 32
/* Since version 12, that of a half rewritten extract has this number and its struct batch_front before all that. */
#define NOTE_FRONT (-2)
/* Since version 13, this number replaces NOTE_EXTENDED for batch_extract.omits_aborted. */
#define NOTE_OMITS_ABORTED (-3)
/* Since version 14, a note may begin with this number and batch_extract.restored. */
#define NOTE_RESTORED (-4)

static void write_extension(struct writer *w, const struct batch_index *b)
{
    writer_i64(w, b->extract.omits_aborted ? NOTE_OMITS_ABORTED : NOTE_EXTENDED);
    writer_i64(w, b->extract.compacted);
    writer_i64(w, b->extract.start);
    writer_u64(w, b->extract.erasure);
    writer_u64(w, b->n_aborted);
    for (const struct aborted_transaction *a = b->aborted; b->n_aborted > 0 && a < b->aborted + b->n_aborted; a++) {
        writer_i64(w, a->producer_id);
        writer_i64(w, a->first_offset);
        writer_i64(w, a->marker_offset);
        writer_i64(w, a->stable_offset);
    }
}

/* Reads a note up to its aborted transactions, and returns their number. Sets x->end only if it is not extended. */
static uint64_t read_extension(struct cursor *c, struct batch_extract *x)
{
    *x = (struct batch_extract){.end = cursor_i64(c)};
    if (x->end == NOTE_RESTORED) {
        x->restored = cursor_u64(c);
        x->end = cursor_i64(c);
    }
    if (x->end == NOTE_FRONT) {
        x->front.end = cursor_i64(c);
        x->front.compacted = cursor_i64(c);
        x->front.start = cursor_i64(c);
        x->front.erasure = cursor_u64(c);
        x->end = cursor_i64(c);
    }
    if (x->end == NOTE_OMITS_ABORTED) {
        x->omits_aborted = true;
        x->end = NOTE_EXTENDED;
    }
    if (x->end != NOTE_EXTENDED) {
        x->compacted = x->end;
        return 0;
    }
    x->compacted = cursor_i64(c);
    x->start = cursor_i64(c);
    x->erasure = cursor_u64(c);
    uint64_t n = cursor_u64(c);
    return n <= cursor_left(c) / NOTE_ABORTED_SIZE ? n : (cursor_left(c) / NOTE_ABORTED_SIZE) + 1;
}

bool batch_index_note_aborted(const uint8_t *note, size_t size, uint64_t i, struct aborted_transaction *out)
{
    struct batch_extract x;
    struct cursor c;

    cursor_init(&c, note, size);
    if (i >= read_extension(&c, &x)) {
        return false;
    }
    (void)cursor_bytes(&c, i * NOTE_ABORTED_SIZE);
    out->producer_id = cursor_i64(&c);
    out->first_offset = cursor_i64(&c);
    out->marker_offset = cursor_i64(&c);
    out->stable_offset = cursor_i64(&c);
    return !cursor_failed(&c);
}

uint8_t *batch_index_describe(const struct batch_index *b, size_t *size)
{
    const struct batch_extract *x = &b->extract;
    size_t room = 2 * sizeof *x + (size_t)b->n_aborted * NOTE_ABORTED_SIZE + b->n * BATCH_PART_SAVED_SIZE;
    uint8_t *note = malloc(room);
    struct writer w;

    if (note != NULL) {
        writer_init(&w, note, room);
        if (x->restored != 0) {
            writer_i64(&w, NOTE_RESTORED);
            writer_u64(&w, x->restored);
        }
        if (x->front.end != 0) {
            writer_i64(&w, NOTE_FRONT);
            writer_i64(&w, x->front.end);
            writer_i64(&w, x->front.compacted);
            writer_i64(&w, x->front.start);
            writer_u64(&w, x->front.erasure);
        }
        if (x->compacted != x->end || x->start != 0 || x->erasure != 0) {
            write_extension(&w, b);
        }
        writer_i64(&w, b->extract.end);
        writer_i64(&w, b->extract.bytes_end);
        writer_i64(&w, b->bytes);
        writer_i64(&w, b->extract.passing_begin);
        writer_i64(&w, b->extract.passing_end);
        for (size_t i = 0; i < b->n; i++) {
            write_part(&w, &b->parts[i]);
        }
        *size = w.position;
    }
    return note;
}

int batch_index_extracted(struct batch_index *b, const struct partition_fsm *p, const uint8_t *note, size_t size,
                          uint64_t base, uint64_t first, uint64_t next)
{
    size_t capacity = size / BATCH_PART_SAVED_SIZE + b->n - batch_index_log_begin(b) + 1;
    struct batch_extract x;
    struct batch_part *parts;
    struct cursor c;
    size_t n = 0;

    cursor_init(&c, note, size);
    (void)cursor_bytes(&c, read_extension(&c, &x) * NOTE_ABORTED_SIZE);
    x.end = x.end == NOTE_EXTENDED ? cursor_i64(&c) : x.end;
    x.bytes_end = cursor_i64(&c);
    x.bytes = cursor_i64(&c);
    x.passing_begin = cursor_i64(&c);
    x.passing_end = cursor_i64(&c);
    if (cursor_failed(&c) || cursor_left(&c) % BATCH_PART_SAVED_SIZE != 0) {
        return ERR_MALFORMED;
    }
    parts = malloc(capacity * sizeof *parts);
    if (parts == NULL) {
        return ERR_NOMEM;
    }
    while (cursor_left(&c) > 0) {
        parts[n] = read_part(&c);
        parts[n].base_offset = n == 0 ? 0 : parts[n].base_offset; /* it also stands for the gap before it */
        parts[n].bytes_before += x.bytes_end - x.bytes;
        bool is_trimmed = parts[n].index < first - base; /* the entries before @base have wrapped to high numbers */
        parts[n].index += base;
        n += !is_trimmed;
    }
    x.base = base;
    x.bytes = n == 0 ? 0 : x.bytes_end - parts[0].bytes_before;
    for (size_t i = batch_index_log_begin(b); i < b->n; i++) {
        parts[n] = b->parts[i];
        if (parts[n].base_offset < x.end) {
            parts[n].base_offset = x.end;
            parts[n].index = next;
            parts[n].bytes_before = x.bytes_end;
            parts[n].appended_ms = n > 0 ? parts[n - 1].last_ms : parts[n].appended_ms;
        }
        n += end_of(b, i, p) > x.end;
    }
    assert(n < capacity);
    free(b->parts);
    b->parts = parts;
    b->n = n;
    b->capacity = capacity;
    b->extract = x;
    forget_deleted(b, p);
    return 0;
}

/* ---- lookups ----------------------------------------------------------------------------------------------------- */

/* The position of the part that holds @offset, or of the last part. There must be a part at or before @offset. */
static size_t position_of(const struct batch_index *b, int64_t offset)
{
    size_t begin = 0;
    size_t end = b->n; /* the answer lies in [begin, end) */
    assert(b->n > 0);
    while (end - begin > 1) {
        size_t middle = begin + (end - begin) / 2;
        if (b->parts[middle].base_offset <= offset) {
            begin = middle;
        } else {
            end = middle;
        }
    }
    return begin;
}

static void found(const struct batch_index *b, const struct partition_fsm *p, size_t i, struct batch_place *out)
{
    const struct batch_part *part = &b->parts[i];
    *out = (struct batch_place){part->base_offset, end_of(b, i, p), part->index, part->time_max};
}

const struct batch_part *batch_index_part(const struct batch_index *b, const struct partition_fsm *p, int64_t offset)
{
    if (offset < partition_fsm_local_start(p) || offset >= partition_fsm_high_watermark(p) || b->n == 0 ||
        b->parts[0].base_offset > offset) {
        return NULL;
    }
    return &b->parts[position_of(b, offset)];
}

int batch_index_find_offset(const struct batch_index *b, const struct partition_fsm *p, int64_t offset, uint64_t *index)
{
    const struct batch_part *part = batch_index_part(b, p, offset);

    if (part == NULL) {
        return ERR_OFFSET_OUT_OF_RANGE;
    }
    *index = part->index;
    return 0;
}

int batch_index_find_time(const struct batch_index *b, const struct partition_fsm *p, int64_t offset, int64_t time_ms,
                          struct batch_place *out)
{
    int64_t local_start = partition_fsm_local_start(p);

    offset = offset > local_start ? offset : local_start;
    if (offset >= partition_fsm_high_watermark(p)) {
        return ERR_NOT_FOUND;
    }
    for (size_t i = b->n == 0 ? 0 : position_of(b, offset); i < b->n; i++) {
        if (b->parts[i].time_max >= time_ms) {
            found(b, p, i, out);
            return 0;
        }
    }
    return ERR_NOT_FOUND;
}

/* Whether @part comes before @place: it is newer, or equally new with a lower offset. */
static bool comes_before(int64_t time_max, int64_t base_offset, const struct batch_place *place)
{
    return time_max != place->time_max ? time_max > place->time_max : base_offset < place->base_offset;
}

int batch_index_next_newest(const struct batch_index *b, const struct partition_fsm *p, struct batch_place *place)
{
    int64_t local_start = partition_fsm_local_start(p);
    struct batch_place best = {.base_offset = -1};
    size_t i = b->n == 0 || local_start >= partition_fsm_high_watermark(p) ? b->n : position_of(b, local_start);

    for (; i < b->n; i++) {
        const struct batch_part *part = &b->parts[i];
        bool is_next = part->time_max != place->time_max ? part->time_max < place->time_max
                                                         : part->base_offset > place->base_offset;
        if (is_next && (best.base_offset < 0 || comes_before(part->time_max, part->base_offset, &best))) {
            found(b, p, i, &best);
        }
    }
    if (best.base_offset < 0) {
        return ERR_NOT_FOUND;
    }
    *place = best;
    return 0;
}

int64_t batch_index_bytes(const struct batch_index *b)
{
    return b->n == 0 ? 0 : (b->bytes > b->extract.bytes_end ? b->bytes : b->extract.bytes_end) - b->parts[0].bytes_before;
}

int64_t batch_index_oldest_ms(const struct batch_index *b)
{
    return b->n == 0 ? -1 : b->parts[0].appended_ms;
}
