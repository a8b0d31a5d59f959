/* The limits of consumer groups, each with its unit. When a limit is reached, the answer is an error; buffers never
 * grow beyond it. */
#ifndef CAIRN_FSM_CONSUMER_LIMITS_H
#define CAIRN_FSM_CONSUMER_LIMITS_H

#define CONSUMER_COMMAND_VERSION 13 /* newest command version that this program knows */
#define CONSUMER_COMMON_VERSION 13  /* ... and that every supported release knows */
/* bytes: group ids, protocol types and names, instance, rack and client ids. The longest string of Kafka's protocol */
#define CONSUMER_NAME_MAX 32767
#define CONSUMER_SHORT_NAME_MAX 249          /* bytes: topic names, and the beginning of a member id */
#define CONSUMER_MEMBER_ID_MAX 320 /* bytes: client or instance id (cut if too long), '-', a uuid */
#define CONSUMER_GROUPS_MAX 20000u /* consumer groups per coordinator */
#define CONSUMER_GROUPS_KEPT 15000u /* above this number, stopped groups are deleted (surplus_groups.c) */
/* When a coordinator has this many groups, the clients on one host may create CONSUMER_NEW_GROUPS_MAX more at once, and
 * then one per interval. A group may stay for CONSUMER_DORMANT_MS. In this time, one host cannot use up the rest. */
#define CONSUMER_GROUPS_CROWDED 16000u
#define CONSUMER_NEW_GROUPS_MAX 1000u
#define CONSUMER_NEW_GROUP_EVERY_MS 240000u
#define CONSUMER_HOSTS 256         /* counters for this; hosts are told apart by a hash */
#define CONSUMER_MEMBERS_MAX 2000u /* members per group, and as many ids that were given out and not used yet */
#define CONSUMER_PROTOCOLS_MAX 64u /* per member */
#define CONSUMER_SUBSCRIPTIONS_MAX (6u << 20) /* bytes per group: subscriptions and names of all members */
/* bytes per generation; subscriptions and assignments together fit in one entry */
#define CONSUMER_ASSIGNMENTS_MAX (6u << 20)
#define CONSUMER_OFFSETS_MAX 200000u         /* committed offsets per group */
#define CONSUMER_COMMIT_OFFSETS_MAX 100000u  /* per request */
#define CONSUMER_COMMIT_METADATA_MAX 4096u   /* bytes per offset (Kafka's offset.metadata.max.bytes) */
#define CONSUMER_COMMIT_BYTES_MAX (4u << 20) /* bytes of metadata per request */
/* groups that one expiry command may exempt; if there are more, the expiry waits */
#define CONSUMER_EXPIRE_SPARED_MAX 10000u

/* Managed groups (KIP-848). */
#define CONSUMER_PARTITIONS_MAX 100000u     /* that one group reads; targets and assignments fit in one entry */
#define CONSUMER_SUBSCRIBED_MAX 500000u     /* topics of each member, added up over the group */
#define CONSUMER_REGEX_MAX 8192u            /* bytes */
#define CONSUMER_WAITING_INTERVAL_MS 500    /* between the heartbeats of a member that waits for partitions */

/* Streams groups (KIP-1071). */
#define STREAMS_TOPOLOGY_MAX (1u << 20) /* bytes */
#define STREAMS_SUBTOPOLOGIES_MAX 1000u
#define STREAMS_TOPICS_MAX 10000u /* in a topology; a topic counts each time that it is named */
#define STREAMS_TASKS_MAX 10000u  /* active tasks of a group */
#define STREAMS_CREATE_MS 3000u   /* for one attempt to create internal topics, and between two attempts */
#define STREAMS_MEMORY_DIVISOR 32u /* the topologies of one coordinator may take memory.max.bytes divided by this */
#define STREAMS_RETURN_MS 3600000u /* how long a coordinator remembers the tasks of an instance that has left */
#define STREAMS_DEPARTURES_MAX 100u /* and of how many instances of a group */

#define CONSUMER_SESSION_TIMEOUT_MIN_MS 6000       /* group.min.session.timeout.ms */
#define CONSUMER_SESSION_TIMEOUT_MAX_MS 1800000    /* group.max.session.timeout.ms */
#define CONSUMER_REBALANCE_TIMEOUT_MAX_MS 86400000 /* longest timeout of a member; longer ones are cut */
#define CONSUMER_INITIAL_DELAY_MS 3000             /* group.initial.rebalance.delay.ms */
#define CONSUMER_NEW_MEMBER_JOIN_MS 300000 /* longest wait of a new member's join; by then its client may be gone */
#define CONSUMER_OFFSETS_KEPT_FOREVER INT64_MAX /* without offsets.retention.minutes */
#define CONSUMER_EXPIRE_EVERY_MS 600000         /* offsets.retention.check.interval.ms */
#define CONSUMER_DORMANT_MS 604800000           /* offsets that are unused for so long leave metrics and warnings */
#define CONSUMER_ENDED_KEPT_MS 3600000 /* how long the number of an ended transaction is remembered */
#define CONSUMER_JUMP_KEPT_MS 60000    /* how long a jump of an offset is preferred to smaller ones */
#define CONSUMER_SAVE_RETRY_MS 50 /* delay before a save is tried again after a full queue refused it */

#endif
