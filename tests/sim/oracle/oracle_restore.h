/* Compares a restored partition with the entries that the source cluster committed up to the restore point. */
#ifndef CAIRN_SIM_ORACLE_RESTORE_H
#define CAIRN_SIM_ORACLE_RESTORE_H

#include "node/fsm/partition/partition_fsm.h"
#include "proto/bucket/point.h"
#include "proto/native/erased_keys.h"
#include "tests/sim/oracle/oracle.h"
#include "tests/sim/workload/transfers.h"

struct entry_list {
    struct entry **items;
    size_t n;
};
void entry_list_add(struct entry_list *list, struct entry *entry); /* takes the reference */
void entry_list_free(struct entry_list *list);

struct restored_partition {
    const struct point *point;
    uint64_t source_group;
    uint64_t index;                  /* of the source's last entry that it has: the row's, unless damage ends it */
    int64_t segments_end;            /* not 0: damage ends it, but its segments reach further, up to this offset */
    const struct partition_fsm *fsm; /* of its leader */
    uint64_t first_index;            /* of its log */
    bool has_extract;                /* then a restore skips no entry of the log */
    struct entry_list ending;        /* the applied entries after the source's */
    bool is_cut;                     /* ... but a snapshot has replaced some, so its state cannot be compared */
    struct entry_list batches;       /* what a consumer with read_committed gets */
    bool compacts;
    uint64_t known_index; /* the bucket has the source's metadata up to this entry; 0: it is damaged */
    const Cairn__Native__UnappliedErasures *unapplied; /* what its topic's finding names; NULL: nothing */
};

/* True if the producer of one of its decided commits has an open transaction in one of its partitions. */
bool oracle_point_awaits_markers(struct oracle *o, const struct point *point);
/* True if a coordinator still holds back the offsets of one of its decided commits. */
bool oracle_point_awaits_offsets(struct oracle *o, const struct point *point);

/* The state must be the one that the source's entries and the ending give. The records must be the source's committed
 * ones at the same offsets, apart from those that retention, compaction or erasure had removed, and those of
 * segments whose loss was accepted. */
void oracle_check_restored(struct oracle *o, const struct restored_partition *p);

/* Part of that, for @batches that were read at any moment of the restore: they have no record that a request of the
 * point covers, nor one of a later request that the bucket knows, unless a finding names that. */
void oracle_check_restored_erasures(struct oracle *o, const struct restored_partition *p);

/* I13, for all partitions of TRANSFERS_TOPIC: no transfer is there in part. With @transfers, @offset (-1: none) is the
 * group's offset, and must be that of the newest restored transfer that has committed one. */
void oracle_check_restored_bank(struct oracle *o, const struct restored_partition *accounts, size_t n,
                                const struct transfers *transfers, int64_t offset);

#endif
