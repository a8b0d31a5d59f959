/* The client of cairn-sim --full, and the state that it shares with the run (fleet_full.c). It creates the topic, sets
 * the config in @setting, and writes until each partition has @lane_bytes. */
#ifndef CAIRN_SIM_FLEET_FULL_CLIENT_H
#define CAIRN_SIM_FLEET_FULL_CLIENT_H

#include "tests/sim/fleet/fleet_bank.h"

#define PARTITIONS_MAX 6
#define VALUE_BYTES 3000
#define BATCH_RECORDS 4
#define REQUEST_MS 1000

enum kind { DELETED, COMPACTED, TIERED, ONCE, QUEUE, KINDS };

enum scene {
    LAGS,          /* the small node lacks much, but what is left begins before its end, so it is offered no snapshot */
    SHRINKS,       /* an operator sets the limit of all nodes below what they hold; for other kinds like TWO_SMALL */
    TWO_SMALL,     /* of different sizes */
    ALL_SMALL,     /* likewise */
    AWAY,          /* the small node gets the records only after they were written */
    ANY_LAG,       /* it may lack a few batches, or all that is left */
    SMALL_CRASHES, /* like ANY_LAG, with power losses while the space is freed */
    ANY_CRASHES,
    SCENES
};

struct lane {
    struct full *full;
    bool busy;
    bool refused;      /* for lack of space */
    uint64_t acked_ns; /* when the last acknowledged batch was sent */
    uint64_t sent_ns;
    int64_t batch_bytes;
    int64_t bytes; /* acknowledged */
    int64_t held;  /* QUEUE: the offset that the member has to acknowledge; -1: none */
};

struct full {
    struct fleet *fleet;
    enum kind kind;
    enum scene scene;
    unsigned partitions;
    int64_t room_bytes;
    unsigned small;      /* the index of the smallest node */
    unsigned n_small;    /* with those after it */
    bool by_disk;        /* their file systems limit them, and not log.max.bytes */
    uint32_t keys;       /* COMPACTED: of each partition */
    bool shrinks;        /* the log has been full, so values may be compressible now */
    unsigned cuts;       /* of the power, between two heads of an extract: so many are still to come */
    int64_t compacted;   /* COMPACTED: the tombstones of partition 0 before this offset must expire */
    int64_t lane_bytes;  /* the client writes until each partition has so much */
    char setting[2][32]; /* the config that the client is to set next, and its value; empty: none */
    /* the client */
    struct sim_node *machine;
    struct env *env;
    struct client_net *net;
    struct client_tick tick;
    bool asking;
    uint32_t next_key;
    struct lane lanes[PARTITIONS_MAX];
    uint8_t batch[BATCH_RECORDS * VALUE_BYTES + 1000];
};

/* In a mix, such a topic stays large while the other features act on it. */
bool full_is_steady(const struct full *f);
/* As the small node knows it, or else the next one that runs. NULL: there is none yet. */
const struct metadata_topic *full_topic(const struct full *f);
/* From 1; 0: none. */
unsigned full_leader(const struct full *f, unsigned number);
void full_client_start(struct full *f); /* on its machine */

#endif
