/* The oracle of topics with once.by. It knows each batch that was sent, and follows the committed log with a plain
 * table of the values themselves. It shares no code with the nodes' windows. */
#ifndef CAIRN_SIM_CHARGES_H
#define CAIRN_SIM_CHARGES_H

#include "proto/record/record_builder.h"
#include "tests/sim/workload/client.h"

#define CHARGES_TOPIC "payments"
#define CHARGES_PARTITIONS 2 /* all batches go to the first */
#define CHARGES_HEADER "h"
#define CHARGE_RECORDS_MAX 12
#define CHARGES_MAX 8192
#define CHARGE_VALUES_MAX 65536

/* A batch. The time of its records is its place in charges.sent, so that an empty one is recognised too. */
struct charge {
    uint16_t values[CHARGE_RECORDS_MAX];
    int32_t n;
    bool misplaced; /* a key belongs to the other partition */
    struct record_batch_stamp stamp;
    int64_t sent_ms; /* for the first time */
    unsigned attempts;
    unsigned copies;      /* in the log */
    int64_t base_offset;  /* of the last copy */
    int64_t first_offset; /* of the record that its first record repeats; -1: none */
    int64_t first_ms;
};

struct charges {
    struct oracle *oracle;
    const char *topic;
    unsigned machine; /* of the payers */
    int64_t window_ms;
    int64_t leader_ms; /* the latest entry time that a leader has had; 0 unless a clock may have been ahead */
    int64_t behind_ms; /* the most by which a leader's entry time was behind; 0 unless a clock has run slow */
    bool refuses;
    bool by_header;
    struct timeouts *timeouts; /* not NULL: it is a schedule topic, and the values are their writes (timeouts.h) */
    uint64_t group;    /* 0: not known yet */
    uint64_t followed; /* entries of its log */
    uint64_t dropped;
    unsigned payers;
    uint32_t n_values;
    struct charge_value {
        int64_t time_ms; /* from when it counts; 0: it never did */
        int64_t offset;
        bool open; /* in a transaction ... */
        int64_t producer_id;
        int64_t open_offset;
    } values[CHARGE_VALUES_MAX];
    uint32_t n_sent;
    struct charge sent[CHARGES_MAX];
};

extern const struct client_kind client_payer; /* by turns transactional, idempotent and plain */
extern const struct client_kind client_scheduler; /* the same, for the schedule topic */

void charges_follow(struct charges *all); /* judge what was committed since the last call */
void charges_acknowledged(struct charges *all, const struct charge *c, int64_t offset);
void charges_refused(struct charges *all, const struct charge *c);

#endif
