/* What the metadata knows of the cluster's restore points: enough for a new leader to continue the chain in the bucket,
 * and to tell this cluster's points from those of a clone. See node/service/backup/README.md. */
#ifndef CAIRN_FSM_METADATA_BACKUP_H
#define CAIRN_FSM_METADATA_BACKUP_H

#include "node/fsm/metadata/metadata_fsm.h"
#include "proto/native/state.pb-c.h"

#define BACKUP_TAKEN_MAX 32 /* points whose objects may still arrive */

/* Zeroed: none. */
struct backup_point_id {
    uint64_t number;
    uint64_t id;
};

/* What a cluster has given up because it could not write a point. Otherwise the points themselves say what has expired.
 * Zeroed before BACKUP_RELEASE_VERSION. */
struct backup_release {
    uint64_t floor;  /* everything may be deleted that neither this point nor a later one needs */
    uint64_t begin;  /* the backup was reset, and points with lower numbers do not count, ... */
    uint32_t bucket; /* ... in the bucket whose location has this checksum */
};

struct metadata_backup {
    /* The newest points, oldest first. Their objects may never have been written. */
    struct backup_point_id taken[BACKUP_TAKEN_MAX];
    uint32_t n_taken;
    struct backup_point_id base; /* the one that the newest continues. It is on the chain for good */
    /* Not 0: the bucket was claimed when its points went up to this number, and @base is not this cluster's. */
    uint64_t claimed;
    uint64_t complete;   /* the newest complete point up to @base, ... */
    int64_t complete_ms; /* ... and its time */
    struct backup_release release;
};

const struct metadata_backup *metadata_fsm_backup(const struct metadata_fsm *m);
uint64_t metadata_fsm_group_next(const struct metadata_fsm *m); /* later partitions get this group id, or higher ones */

static inline struct backup_point_id metadata_backup_newest(const struct metadata_backup *b)
{
    return b->n_taken > 0 ? b->taken[b->n_taken - 1] : (struct backup_point_id){0};
}

/* For the state machine itself. */
uint32_t metadata_backup_digest(const struct metadata_backup *b, uint32_t crc);
struct metadata_backup_message {
    Cairn__State__MetadataBackup message;
    uint64_t taken[2 * BACKUP_TAKEN_MAX];
};
/* NULL: no point was ever taken. */
Cairn__State__MetadataBackup *metadata_backup_encode(const struct metadata_backup *b,
                                                     struct metadata_backup_message *out);
bool metadata_backup_restore(struct metadata_backup *b,
                             const Cairn__State__MetadataBackup *from); /* false: malformed */

#endif
