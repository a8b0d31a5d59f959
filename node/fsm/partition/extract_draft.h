/* The next extract (raft/group/snapshot/extract.h), while a pass of compaction or a merge writes it.
 *
 * New entries are written in the order of their offsets, and are the *front*. The part of the old extract that they
 * have not replaced yet is the *rest*. Front and rest together are a valid extract, so a head can be written after each
 * segment. Such a head claims only what holds for both; the front's own marks stand beside that, so that an interrupted
 * draft can be continued. After extract_draft_open() it shares nothing, so a worker may use it. */
#ifndef CAIRN_FSM_EXTRACT_DRAFT_H
#define CAIRN_FSM_EXTRACT_DRAFT_H

#include "node/fsm/partition/batch_index.h"

struct extract_draft {
    struct batch_index front; /* its entries count from @base. front.extract has the marks of the new entries */
    struct batch_index old;   /* of the extract and the log, when the draft was opened */
    size_t rest_part;         /* the first part of @old that belongs to the rest */
    uint64_t rest_index;      /* the first entry that is not replaced, ... */
    int64_t rest_bytes;       /* ... and the bytes before it, as @old counts them */
    uint64_t base;            /* 0: not known until extract_draft_go_on() */
    uint64_t next;            /* the index of the next new entry */
    int64_t end;              /* the offset after the last new entry */
    int64_t unsaved_bytes;    /* added since the last head */
    int64_t expired;          /* the front may lack the tombstones and markers before this offset */
    uint64_t index;           /* the last entry of the log that the front stands for; 0: none */
    uint64_t term;
    struct aborted_transaction *aborted; /* at least those that the extract has records of, in any order. Owned */
    uint32_t n_aborted;
    uint32_t aborted_max; /* with more of them, a note omits those whose markers the extract has; 0: never */
};

/* New entries will have the marks in @marks. With @continues, the front of an interrupted draft stays.
 * Errors: ERR_NOMEM. Close it in any case. */
int extract_draft_open(struct extract_draft *d, const struct batch_index *b, const struct batch_extract *marks,
                       bool continues) MUST_USE;
void extract_draft_close(struct extract_draft *d);
void extract_draft_go_on(struct extract_draft *d, uint64_t next);             /* the next entry will get this index */
int extract_draft_add(struct extract_draft *d, struct entry *batch) MUST_USE; /* Errors: ERR_NOMEM, ERR_MALFORMED */
static inline bool extract_draft_has_rest(const struct extract_draft *d)
{
    return d->end < d->old.extract.end;
}
/* The note of a head, and in *@marks what it says. The caller frees it. NULL: out of memory. */
uint8_t *extract_draft_note(const struct extract_draft *d, bool is_last, struct batch_extract *marks, size_t *size);

#endif
