/* A restore point: one log index for each Raft group, and where the bucket has the group up to that index. README.md
 * explains how a group is rebuilt from it. Pure; any thread. */
#ifndef CAIRN_BUCKET_POINT_H
#define CAIRN_BUCKET_POINT_H

#include "proto/bucket/object.h"

/* Zeroed: none. */
struct full_copy {
    struct object_ref last_part; /* its footer references the other parts */
    uint64_t index;              /* of the last Raft entry that it has, or that its snapshot covers */
    uint64_t term;
    uint64_t bytes; /* of the blocks of all parts */
};

#define POINT_ROW_LOST (-1)

/* A restore keeps the values of once.by in memory for as long as it skips batches. Beyond this many, it writes them. */
#define POINT_SKIPPED_VALUES_MAX (1u << 20)

struct point_row {
    uint64_t group;
    uint64_t index; /* the group is restored up to this entry; 0: the bucket has nothing of it */
    uint64_t term;  /* of that entry */
    /* @index is older than this point. If the row is not stale and @index is 0, the group was created while the point
     * was being taken, and is restored empty. */
    bool stale;
    int64_t fresh_ms;      /* if it is stale: the time of the last point in which it was not; 0: never */
    struct full_copy copy; /* none: the packs begin with entry 1 */
    uint64_t first_pack;   /* the first point whose packs it needs; 0: it needs none */
    uint64_t pack_bytes;   /* of its blocks in these packs */
    int64_t log_start;     /* a restore need not write the batches before this offset; 0 if it was ever compacted */
    uint64_t live_bytes;   /* about what a replica keeps of it; 0: not known */
    uint64_t saved_bytes;  /* of these, by packing on the leader's disk */
    /* For the source cluster. */
    uint64_t since;         /* all points from this one on have had the row. It never uses older objects */
    int64_t changed_age_ms; /* the age of the point @first_pack; POINT_ROW_LOST: an object that it needs is missing */
};

#define POINT_ORIGINS_MAX 4
#define POINT_HOMES_MAX 4

/* A restored cluster is backed up before it has copied all segments from the old cluster's folder, the origin. Its
 * points then borrow them: a segment that is not in their own folder is looked for there. */
struct point_origin {
    char url[512];
    char endpoint[512];
    char region[128];
    struct uuid cluster;
};

/* The segments of a partition (segment.h). A point has such a row for each partition that was ever tiered, and for each
 * one without a struct point_row, until its topic is purged. The state is not newer than that row's index. */
struct point_tier {
    uint64_t group;
    uint64_t epoch; /* node/fsm/tier/tier_state.h; odd while the partition is tiered */
    int64_t log_start;
    int64_t stored_end;
    uint64_t last_id;       /* of the segment that ends there; 0: it has no segments */
    uint64_t remote_bytes;  /* of the batches in its segments */
    int64_t restore_from;   /* a restore need not write the batches before this offset to the disks, ... */
    uint64_t restore_bytes; /* ... and then writes about this much */
    uint64_t
        origin_groups[POINT_ORIGINS_MAX]; /* its group in each of the point's origins; 0: it borrows nothing there */
    uint64_t keys;                        /* key_bit() of each of its segments */
    /* The partitions that have uploaded its encrypted segments (segment_home()), the newest first, and where the last
     * segment of each ends. There are several after a restore. */
    uint64_t homes[POINT_HOMES_MAX];
    int64_t home_ends[POINT_HOMES_MAX];
    /* For the source cluster: the newest point ... */
    uint64_t changed; /* ... that had another @epoch or @last_id than the one before, or could not tell */
    uint64_t rewound; /* ... that had a lower @log_start, because the partition was recovered from an older replica */
};

/* A transaction whose commit was decided, but whose markers may be missing in some groups. */
struct point_commit {
    int64_t producer_id;
    int64_t number;
};

struct point_mark {
    struct object_ref point;
    int64_t age_ms;
};

#define POINT_MARKS_MAX 256

/* How far the source cluster has read its own backup. A pass follows the chain backwards, and then reads segments. */
struct point_verification {
    struct object_ref point; /* the pass continues here. Zeroed: it has reached the segments */
    uint64_t group;          /* the next one whose full copy or segments are read, ... */
    int64_t offset;          /* ... and where its next segment begins */
    int64_t began_ms;        /* 0: no pass is under way */
    int64_t verified_ms;     /* when the last pass began that found everything intact */
};

/* What the source cluster passes on from point to point, to know what it may delete. */
struct point_expiry {
    struct point_mark marks[POINT_MARKS_MAX]; /* some of the unexpired points, oldest first */
    uint32_t n_marks;
    struct object_ref oldest;     /* the oldest unexpired point. Zeroed: none has expired yet */
    struct point_mark next_floor; /* what @oldest was at an earlier time, and that time */
    struct object_ref floor;      /* everything is deleted that neither this point nor a later one needs */
    struct object_ref complete;   /* the newest complete point before this one, ... */
    int64_t complete_ms;          /* ... and its time */
    int64_t checked_age_ms;       /* when a check last found no object missing */
    struct point_verification verification;
    uint64_t borrowing;   /* the number of the newest point that has origins, ... */
    int64_t borrowing_ms; /* ... and its time */
};

#define POINT_GUARD(name) CAIRN__BUCKET__PORT_GUARD__PORT_GUARD_##name

struct point {
    struct object_ref self;
    /* From the footer. */
    struct encryption encryption; /* a point is only signed */
    int64_t time_ms;              /* by the cluster's clock, just after its indexes were chosen */
    int64_t age_ms;               /* node/fsm/age.h, counted from point to point */
    bool complete;                /* no row is stale */
    uint32_t cluster_version;
    Cairn__Bucket__PortGuard port_guard;
    uint64_t oldest;            /* points with lower numbers have expired */
    struct object_ref previous; /* zeroed: it is the first */
    struct object_ref *packs;   /* a group's entries follow each other in this order */
    size_t n_packs;
    /* From the body. */
    struct point_row *rows; /* sorted by group */
    size_t n_rows;
    struct point_tier *tiers; /* sorted by group */
    size_t n_tiers;
    struct point_origin origins[POINT_ORIGINS_MAX];
    size_t n_origins;
    uint64_t next_group; /* partitions with this group id or a higher one were created after the point */
    struct point_commit *commits;
    size_t n_commits;
    struct point_expiry expiry;
    struct key_uses keys; /* those that this point or a kept one needs. Empty before cluster version 9 */
};

/* A point with the fields that @footer has, after object_footer_read() for the point @ref. Errors: ERR_NOMEM. */
int point_from_footer(const struct object_ref *ref, const Cairn__Bucket__Footer *footer, struct point **out) MUST_USE;
/* A point with all fields, from its whole object. Errors: ERR_CORRUPT, ERR_MALFORMED, ERR_VERSION, ERR_NOMEM. */
int point_decode(const struct uuid *cluster, const struct object_name *name, const uint8_t *bytes, size_t size,
                 struct point **out) MUST_USE;
/* The object for @point, whose self.name is set. Completes @point->self. @cipher may be NULL.
 * Errors: ERR_TOO_BIG, ERR_NOMEM. */
int point_encode(const struct uuid *cluster, struct point *point, const struct cipher *cipher,
                 struct buf **out) MUST_USE;
void point_free(struct point *point); /* with its arrays; NULL is allowed */

const struct point_row *point_row(const struct point *point, uint64_t group);   /* NULL: it has none */
const struct point_tier *point_tier(const struct point *point, uint64_t group); /* likewise */
bool point_tier_borrows(const struct point_tier *tier);                         /* false also for NULL */
/* Whether packs or the full copy of @row, which may be NULL, can have the key of @use. */
bool point_row_needs_key(const struct point_row *row, const struct key_use *use);
bool point_needs_key(const struct point *point, uint64_t group, const struct key_use *use); /* also for segments */
/* Whether an encrypted segment from @home that ends at @end can be one of @tier. */
bool point_tier_has_home(const struct point_tier *tier, uint64_t home, int64_t end);
/* About what a restore writes for one replica of @group. @deduplicates: its topic has once.by. */
uint64_t point_restore_bytes(const struct point *point, uint64_t group, bool deduplicates);

/* The messages point into the structs. */
Cairn__Bucket__Origin point_origin_encode(const struct point_origin *origin);
bool point_origin_decode(const Cairn__Bucket__Origin *message, struct point_origin *out); /* false: malformed */
Cairn__Bucket__TierRow *point_tier_encode(const struct point_tier *tier,
                                          Cairn__Bucket__TierRow *out);                /* returns @out */
bool point_tier_decode(const Cairn__Bucket__TierRow *message, struct point_tier *out); /* false: malformed */

/* A FullCopy message and the memory that it points to. It must not be moved. */
struct full_copy_message {
    Cairn__Bucket__FullCopy copy;
    struct object_ref_message last_part;
};
/* Returns the message in @out, or NULL if @copy is zeroed. */
Cairn__Bucket__FullCopy *full_copy_encode(const struct full_copy *copy, struct full_copy_message *out);
/* NULL gives a zeroed @out. False: @message is no valid copy of @group. */
bool full_copy_decode(const Cairn__Bucket__FullCopy *message, uint64_t group, struct full_copy *out);

#endif
