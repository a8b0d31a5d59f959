/* The members of a streams group in cairn-sim --streams: three processes with two threads each, which speak Kafka's
 * protocol. They are also its oracle, because they see which tasks each of them has open. */
#ifndef CAIRN_SIM_STREAM_THREADS_H
#define CAIRN_SIM_STREAM_THREADS_H

#include "tests/sim/workload/teller.h"

#define STREAM_GROUP "app"
#define STREAM_THREADS 6
#define STREAM_THREADS_PER_PROCESS 2
#define STREAM_PARTITIONS_MAX 16

struct fleet;

/* Tasks are bits: those of subtopology 0 are the low STREAM_PARTITIONS_MAX. */
struct stream_tasks {
    uint32_t active;
    uint32_t standby;
};

struct stream_thread {
    struct teller teller; /* for its connections */
    struct stream_threads *all;
    unsigned index;
    unsigned starts; /* part of its member id */
    int32_t epoch;
    bool leaving;
    bool must_report; /* its next heartbeat lists its tasks */
    struct stream_tasks open;
    struct stream_tasks assigned;
    int32_t endpoint_epoch;
    uint32_t located; /* the active tasks that the last list of endpoints had */
    uint64_t sent_ns;
    uint64_t sent_gain_ns;    /* clock_gain_ns() at that time */
    uint64_t next_ns;         /* of its next heartbeat */
    uint64_t session_end_ns;  /* the earliest time at which a coordinator with a correct clock may remove it */
    uint64_t session_gain_ns; /* clock_gain_ns() when it sent the heartbeat that began this session */
    uint64_t close_ns;        /* when it has closed its revoked tasks; 0: it has none */
};

struct stream_threads {
    struct stream_thread threads[STREAM_THREADS];
    unsigned partitions; /* of the source topic */
    unsigned standbys;
    bool static_members;
    bool configured;
    struct fleet *fleet;
    uint64_t coordinator_group;                     /* in Raft; 0: not known yet */
    uint64_t (*clock_gain_ns)(struct fleet *fleet); /* what fast clocks have gained while they measured the sessions */
};

extern const struct client_kind client_stream_threads; /* fresh: all tasks are open, as often as they should be */

#endif
