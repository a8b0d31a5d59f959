/* The oracle of schedule topics. The payers (client_payer.c) schedule, reschedule and cancel a few keys. It follows the
 * committed logs of the schedule topic and its target, and shares no code with the nodes' indexes. */
#ifndef CAIRN_SIM_TIMEOUTS_H
#define CAIRN_SIM_TIMEOUTS_H

#include "tests/sim/workload/charges.h"

#define TIMEOUTS_TOPIC "timeouts"
#define TIMEOUTS_TARGET "expired"
#define TIMEOUTS_TARGETS 2 /* its partitions; the schedule topic has one */
#define TIMEOUTS_BATCH_MAX 4
#define TIMEOUTS_MAX 32768

struct timeouts {
    struct oracle *oracle;
    bool target_has_once;                  /* then two neighbouring writes have the same id */
    int64_t ahead_ms;                      /* how far the scene has set the clock of one node ahead, ... */
    unsigned ahead_node;                   /* ... and which */
    int64_t tolerance_ms;                  /* how exactly the nodes can know the time */
    uint64_t groups[1 + TIMEOUTS_TARGETS]; /* the schedule topic's, then the target's; 0: not known yet */
    uint64_t followed[1 + TIMEOUTS_TARGETS];
    uint32_t n_writes;
    struct timeout_write {
        uint16_t key;
        int64_t due_ms; /* 0: a cancellation */
    } writes[TIMEOUTS_MAX];
    int64_t end;
    struct timeout_record { /* of the schedule topic, by offset */
        enum { TIMEOUT_NONE, TIMEOUT_OPEN, TIMEOUT_COMMITTED, TIMEOUT_ABORTED } fate;
        int32_t write; /* -1: the tombstone of a delivery */
        uint16_t key;
        int64_t producer_id;
        int64_t acked_ms; /* 0: never */
        bool has_arrived;
    } records[TIMEOUTS_MAX];
    bool id_has_arrived[TIMEOUTS_TARGETS][TIMEOUTS_MAX / 2];
};

uint16_t timeouts_draw(struct timeouts *all, uint64_t random); /* the number of a new write */
int timeouts_append(const struct timeouts *all, uint16_t write, int64_t timestamp, struct record_builder *batch);
void timeouts_acknowledged(struct timeouts *all, int64_t offset, int32_t n);
void timeouts_follow(struct timeouts *all); /* call it every millisecond, so that it sees early records */
/* Judges the whole history, unless a transaction is open or a record is still to be delivered: then it returns false.
 */
bool timeouts_conclude(struct timeouts *all);

#endif
