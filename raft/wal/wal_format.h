/* The format of the shard log's files. The structs are exactly as on disk: little-endian, aligned to 8 bytes.
 *
 *   file   = header block (4 KiB) | checkpoint flush | its copy | flush | flush ...
 *   flush  = header | list of its groups | records | zeros up to the next 4 KiB
 *   record = local header | entry header (64) + payload, or a body | zeros up to the next 8 bytes
 *
 * Every checksum, except the payload's, is salted with the file's (uuid, sequence, generation). So data left over from
 * an earlier use of a recycled file never passes the check. The payload's checksum comes from the leader. It is in the
 * entry's header, which the record's checksum covers. */
#ifndef CAIRN_WAL_FORMAT_H
#define CAIRN_WAL_FORMAT_H

#include <assert.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "proto/base/entry.h"
#include "proto/base/uuid.h"
#include "raft/wal/wal_limits.h"

static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__, "the structs below are the disk's");

#define WAL_FORMAT_VERSION 2 /* in version 1 a record's checksum did not cover the entry's header */
/* In the header of a pack, and of the files of a log that may have packs. An older program refuses these files, where it
 * would otherwise take the packs for lost. */
#define WAL_FILE_VERSION_PACKS 3
#define WAL_FILE_MAGIC 0x31304c41574e5243ull   /* "CRNWAL01" */
#define WAL_FLUSH_MAGIC 0x3130485346574e43ull  /* "CNWFSH01" */
#define WAL_GROUPS_MAGIC 0x53505247u           /* "GRPS" */

/* Identifies a flush: its number in the chain, and its header's checksum. */
struct wal_name {
    uint64_t sequence; /* 0: before the first */
    uint32_t crc;
};

/* What only the header of a pack has. */
struct wal_disk_pack {
    uint64_t end_sequence; /* its last flush, ... */
    uint32_t end_crc;
    uint32_t scattered;         /* 1: it is to be merged with others */
    uint64_t contents_position; /* ... which is here */
};

struct wal_disk_file {
    uint64_t magic;
    uint32_t version;
    uint32_t shard;
    struct uuid uuid;
    uint64_t sequence;   /* of the file; also in its name */
    uint64_t generation; /* random, new for each use of the file */
    uint64_t prev_sequence; /* the last valid flush of the previous file; replay of that file stops there */
    uint32_t prev_crc;
    uint32_t renames_tocs; /* 1: its writer leaves no unfinished table of contents */
    struct wal_disk_pack pack;
    uint64_t reserved2[4];
    uint32_t reserved3;
    uint32_t crc; /* of everything before it */
};
static_assert(sizeof(struct wal_disk_file) == 128 && offsetof(struct wal_disk_file, crc) == 124, "on disk");

enum wal_flush_flags {
    WAL_FLUSH_CHECKPOINT = 1, /* the state of all groups: the first flush of each file, and its copy */
    WAL_FLUSH_CLOSING = 2,    /* empty; only proves that the flush before it was complete */
    WAL_FLUSH_COPIED = 4,     /* on the first flush: the next one is its copy. Files of older versions have no copy */
    WAL_FLUSH_CONTENTS = 8    /* the last one of a pack */
};

struct wal_disk_flush {
    uint64_t magic;
    uint16_t version;
    uint16_t flags;
    uint32_t n_records;
    uint64_t sequence;
    uint64_t file_sequence;
    uint64_t salt;
    uint64_t position; /* in the file; detects misdirected writes */
    uint64_t prev_sequence;
    uint32_t prev_crc;
    uint32_t n_groups;
    uint64_t length; /* from this header to the end of the last record */
    uint64_t file_prev_sequence; /* in the checkpoint's copy: the last valid flush of the previous file, */
    uint32_t file_prev_crc;      /* the same as in the file's header and the checkpoint; else 0 */
    uint32_t reserved;
    uint32_t groups_crc;
    uint32_t crc; /* of everything before it */
};
static_assert(sizeof(struct wal_disk_flush) == 96 && offsetof(struct wal_disk_flush, crc) == 92, "on disk");

/* The list of groups in a flush. It has its own checksum, so it can be read even if the rest is damaged. */
struct wal_disk_groups {
    uint32_t crc; /* of the rest of this struct and the items */
    uint32_t magic;
    uint32_t n_groups;
    uint32_t flags; /* the flush's */
    uint64_t sequence; /* the flush's */
    uint64_t salt;
};
static_assert(sizeof(struct wal_disk_groups) == 32, "on disk");

struct wal_disk_group {
    uint64_t group;
    uint64_t replica;
    uint64_t index_min; /* range of its entries in this flush; index_min > index_max: none */
    uint64_t index_max;
};
static_assert(sizeof(struct wal_disk_group) == 32, "on disk");

enum wal_record_kind {
    WAL_APPEND = 1,     /* an entry; replaces all entries from its index on */
    WAL_COPY = 2,       /* an entry carried forward; replaces only the entry at its index */
    WAL_HARD_STATE = 3, /* this and the next five kinds have a wal_disk_state as body */
    WAL_CREATED = 4,
    WAL_TOMBSTONE = 5,
    WAL_TRIM = 6,
    WAL_INSTALL = 7,    /* a new incarnation */
    WAL_STATE = 8,      /* of the checkpoint */
    WAL_FORGET = 9,     /* the tombstone is no longer needed; no body */
    WAL_FILES = 10,     /* of the checkpoint: the log's uuid, then a wal_disk_live for each file that counts */
    WAL_DROP = 11,      /* a file no longer counts; the body is its sequence */
    WAL_PACKED = 12,    /* a pack exists, so a start notices its loss; the body is its sequence */
    WAL_RUN = 13,       /* this and the next kind are only in packs */
    WAL_CONTENTS = 14
};

struct wal_disk_record {
    uint32_t crc; /* salted; of the rest of this header, and of the entry's header or the whole body */
    uint8_t kind;
    uint8_t flags;
    uint16_t reserved;
    uint32_t length; /* bytes after this header, without padding */
    uint32_t reserved2;
    uint64_t group;
    uint64_t replica;
    uint64_t incarnation;
};
static_assert(sizeof(struct wal_disk_record) == 40, "on disk");

enum wal_state_flags {
    WAL_STATE_FOUNDER = 1,
    WAL_STATE_DAMAGED = 2,
    WAL_STATE_TOMBSTONE = 4,
    WAL_STATE_REVIVED = 8 /* only in one record, which takes WAL_STATE_DAMAGED back */
};

/* A group's state at this point of the log. Every record with a state has the complete one. */
struct wal_disk_state {
    uint64_t term;
    uint64_t vote;
    uint64_t first; /* first kept index */
    uint64_t last;  /* >= first - 1 */
    uint32_t flags;
    uint32_t reserved;
};
static_assert(sizeof(struct wal_disk_state) == 40, "on disk");

struct wal_disk_live {
    uint64_t sequence; /* of the file */
    uint64_t end_sequence; /* its last flush that counts */
    uint32_t end_crc;
    uint32_t damages; /* corrupt places that recovery has handled by marking their groups */
};
static_assert(sizeof(struct wal_disk_live) == 24, "on disk");

/* ---- packs ------------------------------------------------------------------------------------------------------
 *
 *   pack-<sequence>.log = header block | flushes of runs | a flush with one CONTENTS record
 *   run      = local header | wal_disk_run | table | zeros up to the next 8 bytes | body
 *   table    = for each entry, a varint with its length and kind, and its term if that differs from the one before
 *   body     = the payloads, and then each entry's time, offset and checksum: as one zstd frame, or as they are
 *   CONTENTS = all runs again, without their bodies
 *
 * A run has consecutive entries of one group. Its record's checksum covers everything before the body. */

enum wal_codec_kind { WAL_CODEC_NONE, WAL_CODEC_ZSTD };

struct wal_disk_run {
    uint64_t first;    /* index */
    uint32_t position; /* of its local header */
    uint32_t n;
    uint32_t table_bytes;
    uint32_t plain_bytes; /* of the body before compression */
    uint32_t body_crc;    /* of the stored bytes, for the scrub, and for what the entries' own checksums leave out */
    uint32_t codec;       /* enum wal_codec_kind */
};
static_assert(sizeof(struct wal_disk_run) == 32, "on disk");

/* ---- the table of contents of a closed file ----------------------------------------------------------------------
 *
 *   toc-<sequence>.log = wal_disk_toc | its wal_disk_spans | a wal_disk_place for each of their entries, in order
 *
 * It says which entries are in the file and where, so that a start need not read the file. If it is missing, damaged or
 * does not fit the file, the file itself is read. */

#define WAL_TOC_TEMPORARY "toc.tmp" /* until it is durable */
#define WAL_TOC_MAGIC 0x31304f4354574e43ull /* "CNWTCO01" */

struct wal_disk_toc {
    uint64_t magic;
    uint64_t salt;         /* of the file, which also stands for its uuid, sequence and generation */
    uint64_t size;         /* of the file */
    uint64_t end_sequence; /* the file's last flush that counts */
    uint32_t end_crc;
    uint32_t n_spans;
    uint32_t n_entries;
    uint32_t body_crc; /* of all that follows this struct */
    uint32_t scattered; /* 1: the file is worth sorting */
    uint32_t crc; /* of everything before it */
};
static_assert(sizeof(struct wal_disk_toc) == 56 && offsetof(struct wal_disk_toc, crc) == 52, "on disk");

/* Consecutive entries of a group with the same term and kind. */
struct wal_disk_span {
    uint64_t group;
    uint64_t replica;
    uint64_t incarnation;
    uint64_t term;
    uint64_t first; /* index */
    uint32_t n;
    uint32_t kind; /* enum entry_kind */
};
static_assert(sizeof(struct wal_disk_span) == 48, "on disk");

struct wal_disk_place {
    uint32_t position; /* of the record's local header */
    uint32_t length;   /* of the payload */
};
static_assert(sizeof(struct wal_disk_place) == 8, "on disk");

/* ---- the saved index ---------------------------------------------------------------------------------------------
 *
 *   index = wal_disk_index | a wal_disk_closed for each file | groups | a wal_disk_page_file for each file of pages
 *   group = wal_disk_indexed | for each of its pages: wal_disk_page, then its runs of terms or its packed items
 *   pages-<sequence>.log = packed pages | the same again
 *
 * It says what all tables of contents say together, sorted by group. If anything is wrong with it, a start reads these
 * instead. */

#define WAL_INDEX_MAGIC 0x3130584449574e43ull /* "CNWIDX01" */

struct wal_disk_index {
    uint64_t magic;
    struct uuid uuid;
    uint64_t size;     /* including this struct */
    uint64_t file_end; /* it covers the files with lower sequences */
    uint32_t page_shift;
    uint32_t n_files;
    uint32_t n_groups;
    uint32_t n_page_files;
    uint32_t body_crc; /* of all that follows this struct */
    uint32_t crc;      /* of everything before it */
};
static_assert(sizeof(struct wal_disk_index) == 64, "on disk");

struct wal_disk_closed {
    uint64_t sequence;
    uint64_t salt;
    uint64_t size;
    uint64_t end_sequence; /* its last flush that counts */
    uint64_t live_bytes;
    uint64_t live_entries;
    uint32_t slot; /* its name in packed items */
    uint32_t scattered : 1;
    uint32_t is_sampled : 1; /* these three are as in struct wal_file */
    uint32_t awaits_packing : 1;
    uint32_t sampled_blocks : 29;
};
static_assert(sizeof(struct wal_disk_closed) == 56, "on disk");

struct wal_disk_indexed {
    uint64_t group;
    uint64_t replica;
    uint64_t incarnation;
    uint64_t first;
    uint64_t last;
};
static_assert(sizeof(struct wal_disk_indexed) == 40, "on disk");

struct wal_disk_page {
    uint64_t file; /* sequence of its file of pages; 0: @size bytes of packed items follow, and the rest is 0 */
    uint64_t file_min;
    uint64_t file_max;
    uint32_t position;
    uint32_t size;
    uint32_t crc;
    uint32_t length;  /* of an average entry */
    uint32_t n_terms; /* pairs of term and last index follow */
    uint32_t has_change : 1;
    uint32_t saved : 31; /* bytes, by packing an average entry */
};
static_assert(sizeof(struct wal_disk_page) == 48, "on disk");

struct wal_disk_page_file {
    uint64_t sequence;
    uint32_t copy_at;
    uint32_t pages;
};
static_assert(sizeof(struct wal_disk_page_file) == 16, "on disk");

/* ---- the witness -------------------------------------------------------------------------------------------------
 *
 * The file `witness` says how far the log had come a moment ago. If it is missing, damaged or old, it proves less, but
 * nothing wrong. */

#define WAL_WITNESS_MAGIC 0x3130544957574e43ull /* "CNWWIT01" */

struct wal_disk_witness {
    uint64_t magic;
    struct uuid uuid;
    uint64_t file;  /* the sequence of the newest file */
    uint64_t flush; /* ... and of a flush in it that was durable, and was not the last */
    uint32_t reserved;
    uint32_t crc; /* of everything before it */
};
static_assert(sizeof(struct wal_disk_witness) == 48, "on disk");

#define WAL_RECORD_ALIGN 8u
#define WAL_ENTRY_OVERHEAD (sizeof(struct wal_disk_record) + ENTRY_HEADER_SIZE)

static inline uint64_t wal_round_up(uint64_t n, uint64_t to)
{
    return (n + to - 1) / to * to;
}

/* Bytes of a record with its padding. */
static inline uint64_t wal_record_size(uint64_t length)
{
    return sizeof(struct wal_disk_record) + wal_round_up(length, WAL_RECORD_ALIGN);
}

static inline uint64_t wal_entry_size(uint32_t payload)
{
    return wal_record_size(ENTRY_HEADER_SIZE + (uint64_t)payload);
}

/* Of a run, between its local header and its body. */
static inline uint64_t wal_run_head_bytes(const struct wal_disk_run *run)
{
    return sizeof(*run) + wal_round_up(run->table_bytes, WAL_RECORD_ALIGN);
}

static inline bool wal_kind_has_entry(uint8_t kind)
{
    return kind == WAL_APPEND || kind == WAL_COPY;
}

static inline bool wal_kind_has_state(uint8_t kind)
{
    return kind >= WAL_HARD_STATE && kind <= WAL_STATE;
}

uint64_t wal_salt(const struct uuid *uuid, uint64_t sequence, uint64_t generation);

void wal_file_seal_header(struct wal_disk_file *header);
/* Errors: ERR_CORRUPT (also: not a header), ERR_VERSION. */
int wal_file_check_header(const void *block, struct wal_disk_file *out) MUST_USE;

void wal_flush_seal(struct wal_disk_flush *header);
/* Check the header of the flush at @position; the file has @room bytes from there on. Does not check its place in the
 * chain.
 * Errors: ERR_CORRUPT. */
int wal_flush_check(const void *block, uint64_t position, uint64_t room, struct wal_disk_flush *out) MUST_USE;

/* @items follow the struct in memory. */
void wal_groups_seal(struct wal_disk_groups *groups);
/* Check the list after a flush's header, in @size bytes. The header itself may be unreadable. Errors: ERR_CORRUPT. */
int wal_groups_check(const uint8_t *data, size_t size, uint64_t salt, struct wal_disk_groups *out,
                     const struct wal_disk_group **items) MUST_USE;

/* The start value of the checksums of a file's records. */
uint32_t wal_record_seed(uint64_t salt);
/* @covered: how many bytes after the header the checksum covers; they must follow it in memory. */
void wal_record_seal(struct wal_disk_record *record, uint32_t seed, size_t covered);
/* Check a record in @size bytes: its header, its entry header or body, and that its length fits. The payload of an
 * entry and the body of a run are not checked.
 * Errors: ERR_CORRUPT. */
int wal_record_check(const uint8_t *data, size_t size, uint32_t seed, struct wal_disk_record *out) MUST_USE;
/* Whether the body of a run, whose record has passed that check, has the right checksum. */
bool wal_run_is_intact(const uint8_t *data);

#endif
