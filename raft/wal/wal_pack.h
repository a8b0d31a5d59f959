/* Writes one pack (wal_format.h). It gets its name only when it is complete and durable, and never changes afterwards.
 * One thread at a time may use it. Private to raft/wal. */
#ifndef CAIRN_WAL_PACK_H
#define CAIRN_WAL_PACK_H

#include "raft/wal/wal_run.h"

struct wal_pack {
    struct wal_file *file;     /* its end and its last flush are those of the flushes that are encoded */
    struct env_file *handle;   /* nullptr: nothing is written yet, or it is closed */
    uint64_t written_end;      /* the file has the flushes up to here, ... */
    struct wal_bytes flushes;  /* ... and these follow */
    struct wal_bytes records;  /* of the next flush, ... */
    struct wal_bytes groups;   /* ... and its list */
    struct wal_bytes contents; /* the heads of all runs */
    uint32_t n_records;
    bool is_named;
};

/* nullptr: out of memory. */
struct wal_pack *wal_pack_new(const struct wal *wal, uint64_t sequence, uint64_t generation);
void wal_pack_free(struct wal *wal, struct wal_pack *pack); /* a file that it leaves is deleted by the next start */

/* Encode a run. This does no I/O. Errors: those of wal_run_encode(). */
int wal_pack_add(const struct wal *wal, struct wal_pack *pack, struct wal_codec *codec,
                 const struct wal_run_source *source) MUST_USE;

/* The next three are for a disk's worker. Errors: ERR_NO_SPACE, ERR_NOMEM, those of opening and renaming a file. A
 * write that fails for another reason is final (I7). */
int wal_pack_write(const struct wal *wal, struct wal_pack *pack) MUST_USE; /* the flushes that are complete */
int wal_pack_finish(const struct wal *wal,
                    struct wal_pack *pack) MUST_USE; /* the rest; the caller syncs the directory */
void wal_pack_delete(const struct wal *wal, struct wal_pack *pack);

#endif
