/* Transactions of two records each. A reader of committed records must see both records of a committed transaction,
 * once, and none of an aborted one. Shared by the clients that have transactions. */
#ifndef CAIRN_SIM_TRANSFERS_H
#define CAIRN_SIM_TRANSFERS_H

#include "proto/record/record_iter.h"
#include "tests/sim/oracle/oracle.h"

#define TRANSFERS_ACCOUNTS 3 /* partitions of the topic */
#define TRANSFERS_TOPIC "accounts"

enum fate { FATE_OPEN, FATE_MAYBE, FATE_COMMITTED, FATE_ABORTED };

struct transfer {
    uint8_t fate;
    bool offset_seen;
    uint8_t seen; /* one bit for each of its two records */
    uint8_t removed; /* the same for those that may be missing */
    bool has_offset; /* it commits its number as the offset of a consumer group */
    uint64_t begun_ns;
};

struct transfers {
    uint64_t self; /* which life of which client wrote a record */
    struct transfer *v;
    uint32_t n;
};

void transfers_begin(struct transfers *t, uint64_t now_ns);
static inline struct transfer *transfers_present(struct transfers *t)
{
    return &t->v[t->n - 1];
}
/* Where record @part (0 or 1) of the present transaction goes, and its value. */
unsigned transfers_record(const struct transfers *t, int part, uint64_t value[3]);
/* @record was read as committed. */
void transfers_read(struct transfers *t, struct oracle *o, unsigned account, const struct record *record);
/* Retention, compaction or erasure may have removed @record. */
void transfers_removed(struct transfers *t, const struct record *record);
/* @offset was read as the group's; -1: it has none. */
void transfers_offset_read(struct transfers *t, struct oracle *o, int64_t offset);
/* The offset of the last transaction that has one and is certainly committed. -1: none. */
int64_t transfers_offset(const struct transfers *t);
/* A transaction that is there in part. -1: none. */
int64_t transfers_torn(const struct transfers *t);

#endif
