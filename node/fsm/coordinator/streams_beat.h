/* What a StreamsGroupHeartbeat (KIP-1071) has beyond struct coordinator_beat, whose rules for memory apply.
 *
 * Further errors: ERR_GROUP_NOT_FOUND the group has another type, or a member that does not join names a group that
 * does not exist; ERR_INVALID the group has another topology, or lacks a task that the member claims; ERR_GROUP_FULL
 * a new group finds no room for its topology. */
#ifndef CAIRN_FSM_STREAMS_BEAT_H
#define CAIRN_FSM_STREAMS_BEAT_H

#include "node/fsm/coordinator/streams_topology.h"

/* Where interactive queries find the tasks of one member. */
struct streams_host {
    struct blob *profile;
    struct blob *active;
    struct blob *standby;
};

struct streams_beat {
    const streams_request *message;    /* for its tasks, process, endpoint, tags and shutdown request */
    struct streams_topology *topology; /* of a member that joins; coordinator_request_release() releases it */
    uint32_t standbys;                 /* these two: the group's configs */
    int32_t initial_delay_ms;
    /* answer, unless the member leaves; all 0 in a new request */
    struct streams_topology *group_topology;
    struct blob *layout;
    struct blob *standby_assignment; /* with the beat's assignment */
    struct blob *shutdown_by;        /* NULL: nobody has asked for a shutdown */
    bool stale;                      /* the member's topology is older than the group's */
    bool delayed;                    /* the group waits for more members */
    bool creates;                    /* the caller should create the missing internal topics */
    int32_t endpoint_epoch;
    struct streams_host *hosts; /* NULL: the member knows them already */
    uint32_t n_hosts;
};
void streams_beat_release(struct streams_beat *s); /* NULL is allowed */

#endif
