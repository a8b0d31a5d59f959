/* Knows where the committed batches of a partition are, by offset and by time, and how old and how large they are.
 *
 * The log is seen as a row of parts: a few batches that follow each other. A part has at most 1/64 of the log's bytes
 * and of the time that the log covers, and 4 MiB at most; or it is a single batch. So the memory
 * hardly depends on the number of batches. Whoever looks for a batch or a record reads the part, which has it.
 *
 * The first parts of a compacted partition are those of its extract (raft/group/snapshot/extract.h).
 *
 * The index is not part of the replicated state, because it follows from the log. Beside a snapshot, a replica stores
 * what was added (batch_index_save), so that a start need not read the log again. Lookups see only what the partition
 * @p has on its disks, from its local start (partition_tier.h) to its high watermark. */
#ifndef CAIRN_FSM_BATCH_INDEX_H
#define CAIRN_FSM_BATCH_INDEX_H

#include <stddef.h>
#include <stdint.h>

#include "node/fsm/partition/partition_fsm.h"

#define BATCH_PART_FRACTION 128        /* a new part has at most 1/128 of the log */
#define BATCH_PART_BYTES (256 << 10)   /* ... and at most this many bytes, */
#define BATCH_PART_ENTRIES 1024        /* ... in this many entries of the log. */
#define BATCH_PARTS_ENOUGH 256         /* If there would be more parts than this, ... */
#define BATCH_PART_GROWTH_MAX 16       /* ... they may be up to so many times as large */
#define BATCH_PARTS_MAX 65536          /* of an extract, whose head has them all; beyond this they are joined */
#define BATCH_PART_SAVED_SIZE 56     /* bytes of a part in batch_index_save() */

struct batch_part {
    int64_t base_offset;
    uint64_t index;       /* of the entry with its first batch */
    int64_t bytes_before; /* of all batches before this part, also of deleted ones */
    int64_t appended_ms;  /* entry time of its first batch */
    int64_t last_ms;      /* ... and of its last one */
    int64_t newest_ms;    /* time of its newest record; if that was in the future, when the record was appended */
    int64_t time_max;     /* no record says that it is newer */
};

/* What compaction has left. Zeroed: there was none. */
struct batch_extract {
    int64_t end;           /* it stands for the offsets before this one */
    int64_t bytes_end;     /* of all batches that were ever before @end */
    int64_t bytes;         /* of its own batches */
    int64_t passing_begin; /* its tombstones and markers have offsets from here ... */
    int64_t passing_end;   /* ... to before here; 0: it has none */
    int64_t compacted;     /* before this offset it has each key once; the rest was copied by plain passes */
    int64_t start;         /* it has no record before this offset, ... */
    uint64_t erasure;      /* ... and none with the keys of the partition_erasure that has this id */
    uint64_t restored;     /* nor any that the restored requests with this partition_erasure.restored_mark cover */
    /* It may be half rewritten. Then the fields above hold for all of it, and these for its new segments. */
    struct batch_front {
        int64_t end; /* they have the offsets before this one; 0: there are none */
        int64_t compacted;
        int64_t start;
        uint64_t erasure;
    } front;
    bool omits_aborted; /* its note lists only the aborted transactions whose markers lie beyond @end */
    uint64_t base; /* the index from which its note counts entries */
};

struct batch_index {
    struct batch_extract extract;
    struct batch_part *parts; /* oldest first */
    size_t n;
    size_t capacity;
    int64_t bytes;         /* of all batches, also of deleted ones */
    int64_t bytes_checked; /* @bytes when retention_has_grown() was true last */
    /* After a start, the outlines also list parts whose entries are gone. Those begin before this entry, and never grow. */
    uint64_t cut_index;
    /* For batch_index_describe(): those among the plainly copied records, in the order of their markers. Borrowed. */
    const struct aborted_transaction *aborted;
    uint32_t n_aborted;
    uint64_t border_index; /* no part has entries on both sides of this one, so a round of erasure can cut the log there */
};

/* A part, as lookups return it. */
struct batch_place {
    int64_t base_offset;
    int64_t end_offset;
    uint64_t index;   /* the first entry to read */
    int64_t time_max; /* no record of the part is newer */
};

void batch_index_init(struct batch_index *b);
void batch_index_close(struct batch_index *b);
/* Add a committed entry that @p has applied, and forget what lies before its local start. Errors: ERR_NOMEM. */
int batch_index_apply(struct batch_index *b, const struct partition_fsm *p, const struct entry *entry) MUST_USE;
int batch_index_add(struct batch_index *b, const struct entry *batch) MUST_USE; /* just that. Errors: ERR_NOMEM */
int batch_index_push(struct batch_index *b, const struct batch_part *part) MUST_USE; /* as it is. Errors: ERR_NOMEM */
void batch_index_thin(struct batch_index *b); /* joins the smaller parts, whatever their limits */
/* Forget the parts that end at or before the offset @start. */
void batch_index_forget(struct batch_index *b, const struct partition_fsm *p, int64_t start);
/* The first offset whose entry is in the log, not in the extract; or the high watermark. */
int64_t batch_index_log_start(const struct batch_index *b, const struct partition_fsm *p);
/* An upper bound of the times of a batch's records, ms. */
int64_t batch_time_max(const struct record_batch_header *h, const struct entry *entry);

/* Write the parts that have entries after the one at @after to @out, from part *next on (0 at the beginning). Returns
 * the number of bytes, and 0 if there are no more. */
size_t batch_index_save(const struct batch_index *b, uint64_t after, size_t *next, uint8_t *out, size_t size);
/* The reverse, for a state @p that was restored: call it with all bytes that were saved, oldest first. Later ones
 * replace earlier ones. Errors: ERR_MALFORMED, ERR_NOMEM. */
int batch_index_load(struct batch_index *b, const struct partition_fsm *p, const uint8_t *bytes, size_t size) MUST_USE;

/* The note of an extract whose entries, numbered from 0, were added to @b. The caller frees it. NULL: out of memory. */
uint8_t *batch_index_describe(const struct batch_index *b, size_t *size);
/* The aborted transaction number @i among the plainly copied records of the extract with this @note. False: no more. */
bool batch_index_note_aborted(const uint8_t *note, size_t size, uint64_t i, struct aborted_transaction *out);
/* The extract with this @note replaces the parts that it stands for. The note counts entries from @base, but those
 * before @first were trimmed. The log goes on with entry @next. Errors: ERR_MALFORMED, ERR_NOMEM. */
int batch_index_extracted(struct batch_index *b, const struct partition_fsm *p, const uint8_t *note, size_t size,
                          uint64_t base, uint64_t first, uint64_t next) MUST_USE;
size_t batch_index_log_begin(const struct batch_index *b); /* how many parts are the extract's */

/* The part that holds @offset. NULL: it is out of range. */
const struct batch_part *batch_index_part(const struct batch_index *b, const struct partition_fsm *p, int64_t offset);
/* Find the part that holds @offset. *index is the entry to read from. Errors: ERR_OFFSET_OUT_OF_RANGE. */
int batch_index_find_offset(const struct batch_index *b, const struct partition_fsm *p, int64_t offset,
                            uint64_t *index) MUST_USE;
/* Find the first part that may have a record at or after @time_ms, beginning with the part that holds @offset. Errors:
 * ERR_NOT_FOUND. */
int batch_index_find_time(const struct batch_index *b, const struct partition_fsm *p, int64_t offset, int64_t time_ms,
                          struct batch_place *out) MUST_USE;
/* Walk through the parts by time: newest first, and lowest offset first among equal times. *place is the previous
 * result; begin with a time_max of INT64_MAX. Errors: ERR_NOT_FOUND there are no more. */
int batch_index_next_newest(const struct batch_index *b, const struct partition_fsm *p,
                            struct batch_place *place) MUST_USE;

int64_t batch_index_bytes(const struct batch_index *b);     /* of the batches that are kept */
int64_t batch_index_oldest_ms(const struct batch_index *b); /* when the oldest kept one was appended; -1: none */

#endif
