/* The extract of a group: what its owner wants to keep of old entries, so that the log can be cut after them. For a
 * compacted partition these are the batches with the newest record of each key. See README.md, "Extracts".
 *
 * Loop thread only. */
#ifndef CAIRN_GROUP_EXTRACT_H
#define CAIRN_GROUP_EXTRACT_H

#include "raft/group/group.h"

struct group_extract {
    uint64_t index; /* it stands for the group's entries up to this one; 0: there is no extract */
    uint64_t term;  /* of that entry */
    int64_t mark;   /* the same place, as the owner counts: it never falls */
    int64_t expired; /* the owner's too: before this mark, it may lack what cancels the data of an older extract */
    uint64_t base;  /* the note counts entries from this index. Those before @first were trimmed */
    uint64_t first; /* group_read() finds its entries at the indexes [first, end), ... */
    uint64_t end;   /* ... which are ENTRY_EXTRACT_INDEX or more. Readers skip those that are not batches */
    /* While it is half rewritten, the data goes on with these older entries. Otherwise both are 0. */
    uint64_t rest_first;
    uint64_t rest_end;
    const uint8_t *note; /* the owner's. Extracts of the same index with other entries must have other notes */
    size_t note_size;
};

/* The lowest index that @x needs. */
static inline uint64_t group_extract_oldest(const struct group_extract *x)
{
    return x->rest_end != 0 ? x->rest_first : x->first;
}

/* The end of those entries of @x that follow the one at @index without a gap. */
static inline uint64_t group_extract_run_end(const struct group_extract *x, uint64_t index)
{
    return x->rest_end != 0 && index < x->first ? x->rest_end : x->end;
}

/* The present extract. group_ops.extracted() tells when it changes. */
const struct group_extract *group_extract(const struct group *g);

/* Whether a follower is busy fetching what an extract up to entry @index would take away. */
bool group_extract_disturbs(const struct group *g, uint64_t index);

/* After so many bytes, a writer should end the extract and begin the next one, which continues it. */
uint64_t group_extract_segment_bytes(const struct group *g);
/* The log is cut only at snapshots. The most bytes that lie between two of them. */
uint64_t group_cut_step_bytes(const struct group *g);
/* Free the entries before @index, unless the extract is being rewritten. */
void group_extract_trim(struct group *g, uint64_t index);

/* Begin the next extract. The other calls need *ticket.
 * Errors: ERR_BUSY the replica is not open, or gets a snapshot; ERR_NOMEM. */
int group_extract_begin(struct group *g, uint64_t *ticket) MUST_USE;
/* Add entries of the kind ENTRY_BATCH. They must be new: their group, index and term are set here. Takes its own
 * references. Errors: ERR_BUSY another extract has begun; ERR_NO_SPACE; ERR_NOMEM. */
int group_extract_add(struct group *g, uint64_t ticket, struct entry *const *entries, uint32_t n) MUST_USE;
uint64_t group_extract_next(const struct group *g); /* the index of the next entry that is added */
bool group_extract_has_room(const struct group *g);
/* When all is durable, @extract replaces the present one, whose entries it may name. Its note is copied, and its @end is
 * ignored. Errors: as above. */
int group_extract_end(struct group *g, uint64_t ticket, const struct group_extract *extract) MUST_USE;
void group_extract_cancel(struct group *g, uint64_t ticket); /* frees what was added */
uint32_t group_extract_writes(const struct group *g);        /* calls whose writes are not durable yet */

/* The highest mark before which this replica has only an extract: the entries themselves are gone for good. */
int64_t group_cleaned(const struct group *g);
/* On the leader: the same for all members. It asks those that are behind, so a later call may return more. */
int64_t group_cleaned_by_all(struct group *g);

#endif
