/* Decides when the offsets that a round has read may be stored.
 *
 * Kafka does not record which topics an application writes. So any partition that is behind may lack output that was
 * written before a commit, and the offsets wait for it. The wait is bounded: a partition that has stopped, gets no
 * further or takes too long is left behind until it has caught up, and a note says so. */
#ifndef CAIRN_SERVICE_MIRROR_OFFSETS_WAIT_H
#define CAIRN_SERVICE_MIRROR_OFFSETS_WAIT_H

#include "node/service/mirror/job_groups.h"

/* Lasts from round to round. Zero it first. */
struct offsets_wait {
    struct awaited_partition *partitions; /* in the order of the round's */
    uint32_t n_partitions;
    uint32_t n_left_behind; /* or still without the records that stored offsets need */
    uint64_t waited_ms;     /* since offsets were last stored, without the time between rounds */
    uint64_t began_ms;      /* this round's wait */
    uint64_t polled_ms;
};

enum offsets_verdict {
    OFFSETS_STORE,      /* those that must not be stored are removed from the round's groups */
    OFFSETS_POLL,       /* read the positions, and ask again */
    OFFSETS_READ_AGAIN, /* end the round */
};

/* Once in a round, after job_read_ends(). Errors: ERR_NOMEM. */
int offsets_wait_begin(struct offsets_wait *w, const struct mirror_round *round) MUST_USE;
/* After job_read_positions(). It leaves notes in the round. */
enum offsets_verdict offsets_wait_poll(struct offsets_wait *w, struct mirror_round *round);
/* Adds a note for each partition that the stored offsets are ahead of. Call it in every round, also in one that has not
 * reached the source: that is when an operator decides about a forced promotion. */
void offsets_wait_warn(const struct offsets_wait *w, struct mirror_round *round);
void offsets_wait_free(struct offsets_wait *w);

bool mirror_is_repartition_topic(const char *name); /* of Kafka Streams */

#endif
