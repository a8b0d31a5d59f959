/* Every limit of node/control, with its unit. */
#ifndef CAIRN_CONTROL_LIMITS_H
#define CAIRN_CONTROL_LIMITS_H

#define CONTROL_RECONCILE_BATCH 64 /* groups that are founded, joined or deleted at the same time */
#define CONTROL_RECONCILE_VISITS 2000 /* groups that are compared with the metadata in one turn */
#define CONTROL_RECONCILE_RETRY_MS 1000
/* In a cluster with this many partitions, a pass over all of them is followed by a pause, of 1 ms for each
 * CONTROL_RECONCILE_PARTITIONS_PER_MS. Only changes that may concern all partitions wait for its end. */
#define CONTROL_RECONCILE_LARGE_PARTITIONS 5000
#define CONTROL_RECONCILE_PARTITIONS_PER_MS 50
#define CONTROL_PROPOSAL_TIMEOUT_MS 10000
#define CONTROL_REPLACE_MS 1000     /* how often corrupt replicas are looked for */
#define CONTROL_MOVES_MS 1000       /* how often groups are compared with the replicas that they should have */
#define CONTROL_MOVES_LOOKS 64      /* groups that wait for their turn and are looked at in a round */
#define CONTROL_SUCCESSORS_BATCH 256 /* of damaged replicas, added to their groups in one round */
#define CONTROL_MOVES_VAIN_MS 10000 /* a copy that comes no closer for so long keeps no other group waiting */
#define CONTROL_MOVES_SOON_MS 100   /* ... while their members change */
#define CONTROL_FOUNDERS_MS 5000    /* how long a new cluster waits for its last founder before it sets its version */
#define CONTROL_VOTER_GONE_MS 60000 /* a node loses its vote in the metadata group after it has been missing so long */
#define CONTROL_MISSING_TICK_MAX_MS 500 /* of a longer time between two ticks, this node itself stood still */
#define CONTROL_EVACUATE_MS 500     /* how often replicas are looked for on nodes that leave or are dead */
#define CONTROL_EVACUATE_PLAN_MS 10000 /* how long they wait for a plan that knows the sizes */
#define CONTROL_EVACUATE_BATCH 32   /* partitions that move away from such nodes at the same time */
#define CONTROL_BALANCE_MS 5000     /* how often leaderships are checked, with jitter */
#define CONTROL_BALANCE_MORE_MS 1000 /* ... and while there are more to hand back than one round takes */
#define CONTROL_BALANCE_BATCH 16    /* leaderships handed back at the same time, ... */
#define CONTROL_BALANCE_SHARE 16    /* ... plus this part of all that the node leads */
#define CONTROL_BALANCE_LATE_MS 300 /* but not for CONTROL_BALANCE_MS after such a time between two ticks */
#define CONTROL_BALANCE_UP_MS 10000 /* how long a node must be up before it gets leaderships back */
#define CONTROL_LEAVE_MS 500        /* between two rounds of giving leadership away, if this node should lead nothing */
#define CONTROL_LEAVE_BATCH 256     /* leaderships given away in a round */
#define CONTROL_RESIGN_AFTER_ROUNDS 14 /* a drained node that loses no leadership in so many rounds resigns */
#define CONTROL_SERVING_MS 1000     /* a node that still starts hands over to those that have served for so long */
#define CONTROL_HAND_OVER_AGAIN_MS 500
#define CONTROL_LINGER_MS 2000 /* after the hand-over. In Kafka, this takes up to a broker.heartbeat.interval.ms */
#define CONTROL_PURGE_MS 100          /* how often the logs are measured while deleted topics are restorable */
#define CONTROL_PURGE_BATCH 256       /* topics purged by one command */
#define CONTROL_RESTORABLE_PARTITIONS_MAX 10000
#define CONTROL_PARTITIONS_MAX 1000000u   /* in the cluster */
#define CONTROL_REPLICA_BYTES (8u << 10)  /* memory that an empty replica needs at least, ... */
#define CONTROL_PARTITION_BYTES (1u << 10) /* ... and that each node needs for each partition of the cluster */
#define CONTROL_FORGET_MS 5000 /* how often to look for offsets of deleted topics, if anything has changed */
/* replicas of each internal group of the coordinators, or one per node if there are fewer nodes */

#endif
