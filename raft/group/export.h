/* Reads a group for a backup: a range of its log, or a full copy, which is what a new replica would get. See README.md,
 * "Exports". Loop thread only. */
#ifndef CAIRN_GROUP_EXPORT_H
#define CAIRN_GROUP_EXPORT_H

#include "proto/bucket/object_writer.h"
#include "raft/group/group.h"

enum export_stage {
    EXPORT_CLOSED,
    EXPORT_STATE, /* the parts of the snapshot */
    EXPORT_STATE_HEAD,
    EXPORT_EXTRACT,
    EXPORT_SEALED,
    EXPORT_ENTRIES,
    EXPORT_FINISHED /* everything was given to writers */
};

/* The caller embeds it. Zeroed, it is closed. */
struct group_export {
    /* A read has ended. If the group is closed meanwhile, this runs inside that call, with ERR_SHUTDOWN. Other errors:
     * ERR_NOT_FOUND the replica no longer has what comes next; ERR_CORRUPT; ERR_NOMEM. */
    void (*done)(struct group_export *x, int status);
    enum export_stage stage;
    uint64_t index; /* of the last Raft entry that was read, or that the export begins after */
    uint64_t term;
    uint64_t bytes;            /* given to writers */
    uint32_t read_entries_max; /* may be set before each read; 0: as many as possible */

    /* private */
    struct group *group; /* NULL: it was closed */
    struct group_export *next;
    struct group_io *io;
    struct object_writer *writer;
    uint64_t writer_max_bytes;
    struct block_source source;
    uint64_t log; /* the stage reads the entries [at, end) of this log */
    uint64_t at;
    uint64_t end;
    uint64_t last;    /* the Raft entry with which the export, or its present pass, ends */
    uint64_t pass_ms; /* of a full copy: when that pass began */
    bool full;
    bool catching_up; /* with entries that were committed during the export */
    uint64_t state_head;
    uint64_t extract_first;
    uint64_t extract_end;
    uint64_t sealed_serial;
    uint64_t sealed_done; /* files with the numbers below this one were read */
    uint64_t sealed_end;
};

/* Whether the replica has the committed entries after (@index, @term), up to @last. (0, 0) is before entry 1. */
bool group_can_export(const struct group *g, uint64_t index, uint64_t term, uint64_t last);
/* Estimates. */
uint64_t group_export_entries_bytes(const struct group *g, uint64_t entries);
uint64_t group_export_full_bytes(const struct group *g);

/* Begin to export these entries. Errors: ERR_NOT_FOUND, see group_can_export(). */
int group_export_entries(struct group *g, struct group_export *x, uint64_t index, uint64_t term,
                         uint64_t last) MUST_USE;
/* Begin a full copy. It ends with an entry that is applied shortly before the export finishes.
 * Errors: ERR_BUSY the replica is not open, or is catching up. */
int group_export_full(struct group *g, struct group_export *x) MUST_USE;

/* Start the next read, unless the export turns out to be finished. It adds at least one entry to @writer, and stops
 * when that has @max_bytes. @writer is borrowed until @x->done. Errors: those of @x->done; ERR_BUSY a sealed file is
 * missing. */
int group_export_read(struct group_export *x, struct object_writer *writer, uint64_t max_bytes) MUST_USE;
static inline bool group_export_is_reading(const struct group_export *x)
{
    return x->io != NULL;
}
/* Whether a full copy is at data that the replica keeps anyway and that is older than the export. Only that may be
 * throttled: otherwise the export would keep the log from being cut, or would never end. */
bool group_export_may_wait(const struct group_export *x);
void group_export_close(struct group_export *x); /* @done does not run any more */

bool group_export_holds_extract(const struct group *g); /* it would stay beside a newer one */

/* What groups keep although their owners do not need it. */
enum group_keep {
    GROUP_KEEP_NOTHING,
    GROUP_KEEP_UNEXPORTED, /* what open exports have yet to read, and on leaders the recent entries since the last one
                            */
    GROUP_KEEP_RECENT      /* also all other recent entries. Only this yields to group_free_space() */
};
/* Entries are recent for @keep_ms. Call it about once a second, and a last time with GROUP_KEEP_NOTHING: that is when
 * the groups of the host free what they have kept for long enough. */
void group_host_keep(struct group_host *host, uint64_t keep_ms, enum group_keep keep);

#endif
