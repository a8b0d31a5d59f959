/* How recovery reads a file of the log: it finds the flushes and the end, and decides whether a flush that fails its
 * check is a torn end (never acknowledged) or corruption. */
#ifndef CAIRN_WAL_SCAN_H
#define CAIRN_WAL_SCAN_H

#include "raft/wal/wal_internal.h"

/* A file that is read without the page cache. Only a window of it is in memory, whatever its size. It begins zeroed,
 * and can be opened again for the next file. */
struct wal_image {
    struct env *env;
    struct env_file *file;
    uint64_t size;       /* a multiple of the block size; zeros after the file's end */
    uint64_t unreadable; /* the lowest offset that could not be read so far; UINT64_MAX: none */
    uint64_t *bytes_read;
    bool reads_little; /* only the blocks that are asked for; wal_image_open() leaves it as it is */
    uint8_t *window; /* aligned; has the bytes [begin, end) */
    size_t capacity;
    uint64_t begin;
    uint64_t end;
};

/* Errors: ERR_NOMEM, ERR_IO (the file cannot be opened), ERR_NOT_FOUND. */
int wal_image_open(struct wal_image *image, struct env *env, const char *path, uint64_t *bytes_read) MUST_USE;
void wal_image_close(struct wal_image *image);
/* The @size bytes from @offset on, as far as the file has them. Blocks that cannot be read are zeros. They stay valid
 * until others are asked for. */
const uint8_t *wal_image_at(struct wal_image *image, uint64_t offset, uint64_t size);

/* The identity of a file, from its header, or from one of its flushes if the header is unreadable. */
struct wal_identity {
    bool known;
    uint64_t salt;
    uint32_t shard;
    bool header; /* the file's header is readable: */
    struct uuid uuid;
    uint64_t generation;
    struct wal_name prev; /* the last valid flush of the previous file */
    bool allows_packs;
    struct wal_disk_pack pack;
};

/* Sets @identity->known if the file was in use under @sequence. Errors: ERR_VERSION. */
int wal_identify(struct wal_image *image, uint64_t sequence, struct wal_identity *identity) MUST_USE;

enum wal_scan_result {
    WAL_SCAN_END,
    WAL_SCAN_FLUSH,  /* complete */
    WAL_SCAN_DAMAGED /* it was durable once, but fails its check now */
};

struct wal_scan {
    struct wal_image *image;
    uint64_t file_sequence;
    uint64_t salt;
    uint32_t seed;
    bool is_pack; /* it has no checkpoint */
    bool end_known;
    struct wal_name end;
    struct wal_name chain; /* the flush before @at; sequence 0 with chain_any: any is accepted */
    bool chain_any;
    uint64_t at; /* next */
    bool copy_next; /* the checkpoint's copy is expected at @at */
    bool finished;

    /* what the last wal_scan_next() found */
    uint64_t position;
    bool has_header;
    bool lost_one; /* no header, but exactly one flush is missing */
    bool proven;   /* a damaged flush: later data shows that it and all before it were durable */
    bool checkpoint;      /* it is the file's checkpoint or the copy, even if it cannot be read */
    struct wal_disk_flush header; /* for a damaged flush only valid if has_header */
    const struct wal_disk_group *groups; /* its list of groups; NULL: unreadable */
    uint32_t n_groups;
    uint64_t torn_bytes;  /* at the end */
    bool stale;           /* at the end: data of an earlier use of the file follows */
};

void wal_scan_init(struct wal_scan *scan, struct wal_image *image, uint64_t file_sequence,
                   const struct wal_identity *identity);
enum wal_scan_result wal_scan_next(struct wal_scan *scan);

/* Call @each for the records of the flush that wal_scan_next() found (complete, or damaged with a header), as far as
 * their headers can be read. @payload_ok: the entry's payload, or the run's body, has the right checksum. Returns true if all records could
 * be read. */
bool wal_scan_records(const struct wal_scan *scan, bool check_payloads,
                      void (*each)(void *data, const struct wal_disk_record *record, const uint8_t *body,
                                   uint64_t position, bool payload_ok),
                      void *data);

#endif
