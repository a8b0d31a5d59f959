#include "raft/wal/wal_scan.h"

#include <stdlib.h>
#include <string.h>

#include "proto/base/crc32c.h"
#include "proto/base/mutant.h"

/* ---- reading ----------------------------------------------------------------------------------------------------- */

static int image_reserve(struct wal_image *image, uint64_t size)
{
    if (size > image->capacity) {
        uint8_t *window = aligned_alloc(ENV_DIRECT_ALIGN, (size_t)size);
        if (window == NULL) {
            return ERR_NOMEM;
        }
        free(image->window);
        image->window = window;
        image->capacity = (size_t)size;
        image->begin = image->end = 0;
    }
    return 0;
}

/* Add @size bytes to the window. If a read fails, read again block by block. */
static void read_piece(struct wal_image *image, size_t size)
{
    uint8_t *to = image->window + (image->end - image->begin);
    uint64_t offset = image->end;
    size_t n = 0;

    image->end += size;
    *image->bytes_read += size;
    if (env_file_read(image->env, image->file, to, size, offset, &n) == 0) {
        memset(to + n, 0, size - n);
        return;
    }
    for (size_t at = 0; at < size; at += WAL_BLOCK_SIZE) {
        if (env_file_read(image->env, image->file, to + at, WAL_BLOCK_SIZE, offset + at, &n) != 0) {
            n = 0;
            if (offset + at < image->unreadable) {
                image->unreadable = offset + at;
            }
        }
        memset(to + at + n, 0, WAL_BLOCK_SIZE - n);
    }
}

const uint8_t *wal_image_at(struct wal_image *image, uint64_t offset, uint64_t size)
{
    uint64_t begin = offset / WAL_BLOCK_SIZE * WAL_BLOCK_SIZE;
    uint64_t end = wal_round_up(offset + size, image->reads_little ? WAL_BLOCK_SIZE : WAL_READ_CHUNK);

    end = end < image->size ? end : image->size;
    if (begin >= image->begin && end <= image->end) {
        return image->window + (offset - image->begin);
    }
    if (image_reserve(image, end - begin) != 0) {
        env_fatal(image->env, "shard log: out of memory");
    }
    if (begin >= image->begin && begin < image->end) {
        memmove(image->window, image->window + (begin - image->begin), (size_t)(image->end - begin));
    } else {
        image->end = begin;
    }
    image->begin = begin;
    read_piece(image, (size_t)(end - image->end));
    return image->window + (offset - begin);
}

static void close_file(struct wal_image *image)
{
    if (image->file != NULL) {
        env_file_close(image->env, image->file);
        image->file = NULL;
    }
}

int wal_image_open(struct wal_image *image, struct env *env, const char *path, uint64_t *bytes_read)
{
    uint64_t size = 0;
    int rv;

    close_file(image);
    image->env = env;
    rv = env_file_open(env, path, ENV_OPEN_READ | (MUTANT(TRUST_PAGE_CACHE) ? 0 : ENV_OPEN_DIRECT), &image->file);
    rv = rv != 0 ? rv : env_file_size(env, image->file, &size);
    image->size = wal_round_up(size < WAL_BLOCK_SIZE ? WAL_BLOCK_SIZE : size, WAL_BLOCK_SIZE);
    image->unreadable = UINT64_MAX;
    image->bytes_read = bytes_read;
    image->begin = image->end = 0;
    return rv != 0 ? rv : image_reserve(image, image->size < WAL_WINDOW_BYTES ? image->size : WAL_WINDOW_BYTES);
}

void wal_image_close(struct wal_image *image)
{
    close_file(image);
    free(image->window);
    *image = (struct wal_image){0};
}

/* ---- identity ---------------------------------------------------------------------------------------------------- */

static bool any_flush_at(struct wal_image *image, uint64_t at, struct wal_disk_flush *out)
{
    return at < image->size && wal_flush_check(wal_image_at(image, at, sizeof(*out)), at, image->size - at, out) == 0;
}

/* Whether there is a flush's header at @at that was written while the file was in use as @sequence. */
static bool flush_at(struct wal_image *image, uint64_t at, uint64_t sequence, struct wal_disk_flush *out)
{
    return any_flush_at(image, at, out) && out->file_sequence == sequence;
}

int wal_identify(struct wal_image *image, uint64_t sequence, struct wal_identity *identity)
{
    struct wal_disk_file header;
    struct wal_disk_flush flush;
    int rv = wal_file_check_header(wal_image_at(image, 0, sizeof(header)), &header);

    memset(identity, 0, sizeof(*identity));
    if (rv == ERR_VERSION) {
        return rv;
    }
    if (rv == 0 && header.sequence == sequence) {
        identity->known = true;
        identity->header = true;
        identity->shard = header.shard;
        identity->uuid = header.uuid;
        identity->generation = header.generation;
        identity->salt = wal_salt(&header.uuid, header.sequence, header.generation);
        identity->prev = (struct wal_name){header.prev_sequence, header.prev_crc};
        identity->allows_packs = header.version == WAL_FILE_VERSION_PACKS;
        identity->pack = header.pack;
        return 0;
    }
    /* The header is from an earlier use of the file, zero or corrupt. The flushes also show which file they belong to.
     * The checkpoint and its copy were written together with the header, and also name the flush at which the previous
     * file ends. */
    for (uint64_t at = WAL_BLOCK_SIZE; at < image->size; at += WAL_BLOCK_SIZE) {
        if (flush_at(image, at, sequence, &flush)) {
            identity->known = true;
            identity->salt = flush.salt;
            if (at == WAL_BLOCK_SIZE) {
                identity->prev = (struct wal_name){flush.prev_sequence, flush.prev_crc};
            } else if (flush.flags & WAL_FLUSH_CHECKPOINT) {
                identity->prev = (struct wal_name){flush.file_prev_sequence, flush.file_prev_crc};
            }
            return 0;
        }
    }
    return 0;
}

/* ---- scanning ---------------------------------------------------------------------------------------------------- */

void wal_scan_init(struct wal_scan *scan, struct wal_image *image, uint64_t file_sequence,
                   const struct wal_identity *identity)
{
    memset(scan, 0, sizeof(*scan));
    scan->image = image;
    scan->file_sequence = file_sequence;
    scan->salt = identity->salt;
    scan->seed = wal_record_seed(identity->salt);
    scan->chain = identity->prev;
    scan->chain_any = !identity->header && identity->prev.sequence == 0;
    scan->at = WAL_BLOCK_SIZE;
}

static bool header_at(const struct wal_scan *scan, uint64_t at, struct wal_disk_flush *out)
{
    return flush_at(scan->image, at, scan->file_sequence, out) && out->salt == scan->salt;
}

/* Find the first flush from @from on that comes later in the chain. It proves that everything before it was durable,
 * because a flush is only written after the previous one is synced. */
static bool find_later(const struct wal_scan *scan, uint64_t from, uint64_t sequence, struct wal_disk_flush *out)
{
    for (uint64_t at = from; at < scan->image->size; at += WAL_BLOCK_SIZE) {
        if (header_at(scan, at, out) && out->sequence > sequence &&
            (!scan->end_known || out->sequence <= scan->end.sequence)) {
            return true;
        }
    }
    return false;
}

/* Read the list of groups of flush @sequence, which follows the header at scan->position. */
static void find_groups(struct wal_scan *scan, uint64_t sequence)
{
    uint64_t at = scan->position + sizeof(struct wal_disk_flush);
    uint64_t size = scan->has_header ? scan->header.length : WAL_FLUSH_BYTES_MAX; /* the list must stay in the window */
    struct wal_disk_groups list;

    scan->groups = NULL;
    scan->n_groups = 0;
    if (at >= scan->image->size) {
        return; /* the file ends early */
    }
    size = size < scan->image->size - at ? size : scan->image->size - at;
    if (wal_groups_check(wal_image_at(scan->image, at, size), (size_t)size, scan->salt, &list, &scan->groups) == 0 &&
        list.sequence == sequence) {
        scan->n_groups = list.n_groups;
    } else {
        scan->groups = NULL;
    }
}

static void note_ok(void *data, const struct wal_disk_record *record, const uint8_t *body, uint64_t position,
                    bool payload_ok)
{
    bool *ok = data;
    *ok = *ok && payload_ok;
}

static void step_over(struct wal_scan *scan)
{
    scan->checkpoint = (scan->header.flags & WAL_FLUSH_CHECKPOINT) != 0;
    scan->copy_next = (scan->header.flags & WAL_FLUSH_COPIED) != 0;
    scan->at = scan->position + wal_round_up(scan->header.length, WAL_BLOCK_SIZE);
    scan->chain = (struct wal_name){scan->header.sequence, scan->header.crc};
    scan->chain_any = false;
}

/* The header at scan->at is the next one in the chain. */
static enum wal_scan_result scan_flush(struct wal_scan *scan)
{
    struct wal_disk_flush later;
    bool ok = true;
    bool durable;

    scan->has_header = true;
    if (wal_scan_records(scan, true, note_ok, &ok) && ok) {
        step_over(scan);
        return WAL_SCAN_FLUSH;
    }
    scan->proven = scan->end_known || find_later(scan, scan->at + WAL_BLOCK_SIZE, scan->header.sequence, &later);
    durable = scan->proven || scan->image->unreadable != UINT64_MAX;
    if (MUTANT(TORN_AS_CORRUPT)) {
        durable = true;
    }
    if (!durable || MUTANT(CORRUPT_AS_TORN)) {
        scan->finished = true;
        scan->torn_bytes = wal_round_up(scan->header.length, WAL_BLOCK_SIZE);
        return WAL_SCAN_END;
    }
    find_groups(scan, scan->header.sequence);
    step_over(scan);
    return WAL_SCAN_DAMAGED;
}

static bool is_at_checkpoint(const struct wal_scan *scan)
{
    return !scan->is_pack && (scan->at == WAL_BLOCK_SIZE || scan->copy_next);
}

/* There is no valid next flush at scan->at. */
static enum wal_scan_result scan_gap(struct wal_scan *scan)
{
    uint64_t expected = scan->chain.sequence + 1;
    struct wal_disk_flush next;
    struct wal_disk_flush here;

    scan->has_header = false;
    scan->lost_one = false;
    scan->checkpoint = false;
    scan->groups = NULL;
    scan->n_groups = 0;
    scan->proven = scan->end_known;
    if (find_later(scan, scan->at, scan->chain.sequence, &next)) {
        scan->proven = true;
        scan->lost_one = !scan->chain_any && next.prev_sequence == expected;
        if (scan->lost_one) {
            scan->checkpoint = is_at_checkpoint(scan);
            find_groups(scan, expected); /* exactly one flush is damaged; maybe its list is readable */
        }
        /* The only flush before the copy is the checkpoint itself. */
        scan->checkpoint = scan->checkpoint || (next.flags & WAL_FLUSH_CHECKPOINT) != 0;
        scan->copy_next = false;
        scan->at = next.position;
        scan->chain = (struct wal_name){next.prev_sequence, next.prev_crc};
        scan->chain_any = false;
        return WAL_SCAN_DAMAGED;
    }
    scan->finished = true;
    if (scan->end_known || scan->image->unreadable != UINT64_MAX) {
        scan->lost_one = !scan->chain_any && scan->end_known && scan->end.sequence == expected;
        if (scan->lost_one) {
            scan->checkpoint = is_at_checkpoint(scan);
            find_groups(scan, expected);
        }
        return WAL_SCAN_DAMAGED;
    }
    if (MUTANT(STALE_RECYCLED) && any_flush_at(scan->image, scan->at, &scan->header)) {
        scan->seed = wal_record_seed(scan->header.salt);
        return scan_flush(scan);
    }
    scan->stale = any_flush_at(scan->image, scan->at, &here);
    return WAL_SCAN_END;
}

enum wal_scan_result wal_scan_next(struct wal_scan *scan)
{
    if (scan->finished || (scan->end_known && scan->chain.sequence >= scan->end.sequence && !scan->chain_any)) {
        return WAL_SCAN_END;
    }
    scan->position = scan->at;
    if (scan->at < scan->image->size && header_at(scan, scan->at, &scan->header) &&
        (scan->chain_any || (scan->header.prev_sequence == scan->chain.sequence &&
                             scan->header.prev_crc == scan->chain.crc)) &&
        (!scan->end_known || scan->header.sequence <= scan->end.sequence)) {
        return scan_flush(scan);
    }
    return scan_gap(scan);
}

bool wal_scan_records(const struct wal_scan *scan, bool check_payloads,
                      void (*each)(void *data, const struct wal_disk_record *record, const uint8_t *body,
                                   uint64_t position, bool payload_ok),
                      void *data)
{
    const uint8_t *base = wal_image_at(scan->image, scan->position, scan->header.length);
    uint64_t at = sizeof(struct wal_disk_flush) + sizeof(struct wal_disk_groups) +
                  (uint64_t)scan->header.n_groups * sizeof(struct wal_disk_group);

    for (uint32_t i = 0; i < scan->header.n_records; i++) {
        struct wal_disk_record record;
        bool ok = true;
        if (at >= scan->header.length ||
            wal_record_check(base + at, (size_t)(scan->header.length - at), scan->seed, &record) != 0) {
            return false;
        }
        if (wal_kind_has_entry(record.kind)) {
            struct entry entry;
            const uint8_t *body = base + at + sizeof(record);
            ok = entry_decode_header(body, &entry) == 0 && entry.length == record.length - ENTRY_HEADER_SIZE &&
                 entry.group == record.group &&
                 (!check_payloads || crc32c(0, body + ENTRY_HEADER_SIZE, entry.length) == entry.crc);
        } else if (record.kind == WAL_RUN && check_payloads) {
            ok = wal_run_is_intact(base + at);
        }
        each(data, &record, base + at + sizeof(record), scan->position + at, ok);
        at += wal_record_size(record.length);
    }
    return true;
}
