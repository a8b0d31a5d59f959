/* Checks a cluster's backup in the simulated bucket against the logs that the replicas have committed. */
#ifndef CAIRN_SIM_ORACLE_BACKUP_H
#define CAIRN_SIM_ORACLE_BACKUP_H

#include "proto/bucket/point.h"
#include "tests/sim/oracle/oracle.h"

#define ORACLE_BUCKET_KEY "backups/sim/" /* what the keys of all objects begin with */
#define ORACLE_BUCKET_URL "s3://backups/sim"

/* The caller zeroes it, and sets the first three fields. */
struct oracle_backup {
    struct oracle *oracle;
    int64_t retention_ms;
    int64_t delay_ms;
    bool is_encrypted;     /* from its first object on */
    struct uuid cluster;   /* once there is a point */
    struct point **points; /* all that were ever in the bucket, also those on no chain; sorted by number */
    size_t n_points;
    uint64_t promised;                 /* the points from this number on must be restorable */
    uint64_t metadata_index;           /* the commands up to it have been looked at */
    uint64_t changes;                  /* points and DELETEs, when that was last checked */
    struct segment_history *histories; /* oracle_segments.c */
};

/* Checks the points that have arrived since the last call, and that nothing is missing which a promised point needs.
 * Call it more often than points expire. */
void oracle_backup_look(struct oracle_backup *b);
const struct point *oracle_backup_newest(const struct oracle_backup *b); /* NULL: there is none yet */
/* The point before @point on its chain. NULL: it is the first. */
const struct point *oracle_backup_previous(const struct oracle_backup *b, const struct point *point);
void oracle_backup_close(struct oracle_backup *b);
uint64_t oracle_backup_floor_of(uint64_t group, const struct entry *entry); /* see struct seen_entry */

/* oracle_cut.c: the indexes of a complete point fit each other (I13). */
void oracle_check_cut(struct oracle *o, const struct point *point);

#endif
