/* Remembers at which offset each leader epoch (Raft term) of a partition begins. After a change of leaders, a reader
 * asks for this to learn whether the records that it has read are still in the log (KIP-101, KIP-320). 16 bytes per
 * change of leaders. */
#ifndef CAIRN_FSM_EPOCHS_H
#define CAIRN_FSM_EPOCHS_H

#include <stddef.h>
#include <stdint.h>

#include "proto/base/err.h"

#define EPOCHS_MAX 65536u /* remembered per partition; when it is reached, the older half is forgotten */

struct epoch_start {
    uint64_t epoch;
    int64_t offset;
};

struct epochs {
    struct epoch_start *items; /* sorted: both fields rise */
    size_t n;
    size_t capacity;
};

void epochs_init(struct epochs *e);
void epochs_close(struct epochs *e);
/* An entry of @epoch was applied; the next record gets @offset. Errors: ERR_NOMEM, nothing was changed. */
int epochs_note(struct epochs *e, uint64_t epoch, int64_t offset) MUST_USE;
/* Find the newest epoch that is not newer than @asked, and the offset after its last record. @end is the end of the
 * log. If @asked is older than every known epoch, returns @asked itself and the offset where the first known epoch
 * begins. Errors: ERR_NOT_FOUND @asked is newer than every epoch. */
int epochs_end(const struct epochs *e, uint64_t asked, int64_t end, uint64_t *epoch, int64_t *end_offset) MUST_USE;
/* The epoch in which @offset was, or will be, written. -1: it is older than every known epoch. */
int64_t epochs_at(const struct epochs *e, int64_t offset);
uint32_t epochs_digest(const struct epochs *e, uint32_t crc);

#endif
