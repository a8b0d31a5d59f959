/* The records that a partition has committed, and the rule for which of them may be gone. The oracles of compaction,
 * erasure, retention, tiering and restores share it, so each of them allows for what the other features remove. */
#ifndef CAIRN_SIM_ORACLE_HISTORY_H
#define CAIRN_SIM_ORACLE_HISTORY_H

#include "proto/native/command.pb-c.h"
#include "proto/record/record_iter.h"
#include "tests/sim/oracle/oracle_internal.h"

enum history_fate { HISTORY_OPEN, HISTORY_COMMITTED, HISTORY_ABORTED };

/* A committed command that erases keys. */
struct history_erasure {
    struct history_erasure *next;
    uint64_t secret[2];
    uint64_t request; /* its number */
    uint64_t index;
    uint64_t round;        /* the first one that covers it; 0: none yet */
    uint64_t done_index;   /* of the command which says that no replica has its records; UINT64_MAX: none yet */
    bool takes_tombstones; /* in a compacted topic they stay until they expire */
};

struct history_key {
    uint64_t hash;
    size_t last;      /* one past the position of its last record; 0: none */
    uint64_t holding; /* the last one that had one of its records */
    uint8_t *bytes;   /* NULL: the workload has not asked to erase it */
    size_t size;
    uint32_t n_erased;       /* commands, ... */
    uint32_t n_acknowledged; /* ... and requests that have succeeded */
    UT_hash_handle hh;
};

/* Transactions' markers are not among them. */
struct history_record {
    int64_t offset;
    int64_t timestamp_ms;
    int64_t producer_id;
    int64_t replaced_at; /* the offset of the key's next committed record; INT64_MAX: none */
    const struct seen_entry *entry;
    struct history_key *key;               /* NULL: it has none */
    size_t previous;                       /* like key->last, for the record before it */
    const struct history_erasure *erasure; /* the first one that covers it; NULL: none */
    uint64_t value;                        /* a hash */
    uint32_t size_bytes;                   /* without compression */
    bool is_tombstone;
    enum history_fate fate;
};

/* How far the partition was allowed to compact, after the entry at @index. */
struct history_moment {
    uint64_t index;
    int64_t compacted;
    int64_t expired;
};

/* A DeleteRecords of the workload. */
struct history_deletion {
    struct history_deletion *next;
    uint64_t index; /* the commit index when it was sent */
    int64_t offset;
    bool is_to_end;      /* then @offset is the high watermark at that time, ... */
    uint64_t trim_index; /* ... and this is the command that it explains; 0: none yet */
};

struct history {
    const struct seen_group *group;
    struct history_moment now;
    int64_t log_start;
    int64_t local_start;
    uint64_t round; /* of erasure */
    struct history_record *records;
    size_t n;
    uint64_t capacity;
    size_t n_stable; /* none of the records before this position is open */
    struct history_key *keys;
    struct history_erasure *erasures;
    struct history_deletion *deletions;
    uint64_t n_holdings;
};

/* Up to the last committed entry. The positions of its records stay the same, but their addresses do not. */
struct history *oracle_history(struct oracle *o, uint64_t group);
void oracle_history_free(struct history *h);
/* The position of the first record at @offset or later; h->n: there is none. */
size_t history_find(const struct history *h, int64_t offset);
void history_read(struct oracle *o, const struct history_record *r, struct record *out); /* valid until the next call */
bool history_matches(const struct history_record *r, const struct record *record);       /* in key and value */
/* Whether compaction or the erasure of its key may have removed the record by then. */
bool history_may_lack(const struct history_record *r, const struct history_moment *at);
/* NULL: the entry is no command. The caller frees it. */
Cairn__Command__PartitionCommand *history_command(const struct seen_entry *e);

/* What a reader, an extract or a segment has of a range of offsets. It must have each committed record that has not
 * been removed, unchanged, and nothing else. The caller sets the fields before @number. */
struct holding {
    const char *who;
    int64_t next;          /* the first offset; then one past the last record so far */
    int64_t committed_end; /* before it, there are no records of aborted or open transactions, ... */
    int64_t unique_end;    /* ... and before this, no key has two records */
    /* It has no records of the erasures that are done, or even of any erasure. */
    enum { MAY_HAVE_ERASED, LACKS_DONE_ERASURES, LACKS_ALL_ERASURES } erased;
    uint64_t number;
};
/* Takes the next batch, at @bytes, and returns its header. */
struct record_batch_header holding_add(struct oracle *o, struct history *h, struct holding *holding,
                                       const uint8_t *bytes, size_t size);
void holding_end(struct oracle *o, const struct history *h, struct holding *holding, int64_t end);

#endif
