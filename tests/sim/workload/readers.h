/* The feature "readers": a consumer group with retries, or a share group, reads the topics that the other features
 * write. fleet_readers.c sets it up, client_reader.c is a member, and readers_oracle.c checks I18. The expected records
 * come from the committed logs, so none of them knows the writers. */
#ifndef CAIRN_SIM_READERS_H
#define CAIRN_SIM_READERS_H

#include "proto/record/record_iter.h"
#include "tests/sim/workload/client.h"

#define READERS_GROUP "r"
#define READERS_ATTEMPTS 3
#define READERS_PARTS_MAX 24

/* Positions in readers.parts. The group's own topics have one partition each. */
enum { READERS_FAILED, READERS_DEAD, READERS_RETRY, READERS_SOURCES };

struct readers_part {
    const char *topic;
    struct uuid id;
    uint32_t partition;
    uint64_t group;
    /* of the oracle */
    struct read_record *records; /* by their positions in the partition's history */
    uint64_t capacity;
    size_t n_followed;
    int64_t commit_sent;  /* the highest offset that may have been committed */
    int64_t counted_from; /* the account must count the losses from this offset on; INT64_MAX: none yet */
};

struct readers {
    struct oracle *oracle;
    struct caller *caller;
    uint64_t coordinator; /* a Raft group */
    bool is_share_group;
    unsigned n_parts;
    struct readers_part parts[READERS_PARTS_MAX];
};

extern const struct client_kind client_reader;

/* A member processes @record. Only a share group is told the @attempt. False: the attempt fails. */
bool readers_process(struct readers *all, struct readers_part *p, const struct record *record, uint32_t attempt);
void readers_commit_sent(struct readers *all, struct readers_part *p, int64_t offset);
/* The cluster has stored a position of the group in @p. */
void readers_position_stored(struct readers *all, struct readers_part *p);
/* Whether each committed record is finished, an open dead letter, or counted as lost. If not, @why says which. */
bool readers_are_done(struct readers *all, const Cairn__Native__GroupAccount *account, char why[ERRMSG_SIZE]);

#endif
