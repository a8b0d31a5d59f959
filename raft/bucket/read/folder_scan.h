/* Lists packs or segments whose references are lost, and reads their footers. Each object is checked against its own
 * trailer, which proves that it is intact, but not that a restore point has used it. The source's keyring proves that
 * it is authentic. */
#ifndef CAIRN_BUCKET_FOLDER_SCAN_H
#define CAIRN_BUCKET_FOLDER_SCAN_H

#include "raft/bucket/read/source.h"

/* A place in the log of a Raft group. */
struct pack_edge {
    uint64_t group;
    uint64_t index;
};

struct scanned_object {
    uint64_t size;
    bool is_intact; /* its footer is. Otherwise only its name is known */
    /* A pack. */
    struct object_ref pack;
    struct pack_edge first; /* its first entry */
    struct pack_edge next;  /* the entry after its last one */
    size_t depth;           /* how many packs of its point must be read before it */
    /* A segment. */
    struct segment_ref segment;
    struct segment_summary summary;
    bool is_placeholder;
    struct key_id key;
    uint64_t home;
};

struct folder_scan_read {
    struct source_read read;
    struct folder_scan *scan;
    struct scanned_object *object; /* NULL: it is free */
};

/* The caller embeds it, zeroed, and fills in the first part. */
struct folder_scan {
    uint64_t group; /* 0: the packs of the points @first to @last. Otherwise its segments that end at these offsets */
    uint64_t first;
    uint64_t last;
    const struct point_tier *tier; /* with @group. The footer of its last segment is kept */
    /* Never runs inside a call. A damaged object is no error. */
    void (*done)(struct folder_scan *scan, int status, const char *errmsg);

    struct scanned_object *objects; /* packs in the order of their entries, segments by their ends */
    size_t n_objects;
    struct segment_footer *footer; /* NULL: there is no such segment */

    /* private */
    struct source *source;
    size_t capacity;
    size_t n_started;
    struct source_read list;
    struct folder_scan_read reads[SOURCE_CONCURRENCY];
};

void folder_scan_start(struct folder_scan *scan, struct source *source);
void folder_scan_close(struct folder_scan *scan); /* also inside @done */

#endif
