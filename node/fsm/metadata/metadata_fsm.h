/* The cluster's state machine (group 0): nodes, topics with their UUIDs, partitions with their groups and replicas,
 * topic configs, producer id blocks. Pure: it issues group and replica ids itself, from counters, so equal logs give
 * equal ids. Every node has a copy, as a voter or learner of the metadata group, and reads from it. */
#ifndef CAIRN_FSM_METADATA_H
#define CAIRN_FSM_METADATA_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "node/fsm/metadata/deletion_delay.h"
#include "node/fsm/metadata/metadata_mirrors.h"
#include "node/fsm/partition/compaction.h"
#include "node/fsm/partition/follow.h"
#include "node/fsm/once/once_rule.h"
#include "node/fsm/schedule/schedule_rules.h"
#include "node/fsm/snapshot.h"
#include "node/fsm/tier/tier_rules.h"
#include "proto/base/entry.h"
#include "proto/base/list.h"
#include "proto/base/uuid.h"
#include "proto/native/command.pb-c.h"

#define METADATA_GROUP 0            /* its group id */
/* The cluster's version rises up to this one by itself, as soon as all nodes know it. Older programs do this, so it
 * must stay. Newer versions need an operator. */
#define METADATA_AUTOMATIC_VERSION 2
#define METADATA_ID_FIRST 1024 /* lower ids belong to the founding: metadata replica = rank + 1 */
/* fixed group ids of the consumer groups' coordinators, so that a log alone shows what they are */
#define METADATA_COORDINATOR_GROUP_FIRST 64
#define METADATA_COORDINATORS_MAX 64 /* this many group ids are reserved */
#define METADATA_NODES_MAX 256
#define METADATA_MEMBERS_MAX 128 /* of the metadata group; since METADATA_MOVES_VERSION a cluster has no more nodes */
#define METADATA_MEMBERS_OLD_MAX 16 /* before METADATA_MANY_NODES_VERSION: older programs cannot read a longer list */
#define METADATA_TOMBSTONES_MAX 10000u /* removed nodes and replaced disks in the life of a cluster */
#define METADATA_TOPICS_MAX 100000u
#define METADATA_PARTITIONS_MAX 10000u /* per topic */
#define METADATA_REPLICAS_MAX 7        /* per partition */
#define METADATA_INTERNAL_REPLICAS 3   /* of the coordinators and the audit topic */
#define METADATA_LISTED_MAX 14         /* per partition that moves: its old replicas and its new ones */
#define METADATA_LISTENERS_MAX 8       /* per node */
#define METADATA_CONFIGS_MAX 64        /* set per topic */
#define METADATA_NAME_MAX 249          /* bytes of a topic's name; Kafka's limit */
#define METADATA_ADDRESS_MAX 256
#define METADATA_PRODUCER_BLOCK_MAX 100000u
#define METADATA_VOTERS_MAX 5
#define METADATA_AUDIT_TOPIC "__cairn_audit"

struct access;
struct metadata_fsm;

/* The most members that the metadata group may have in cluster version @version. */
uint32_t metadata_members_max(uint32_t version);
struct registry;
extern const struct fsm_kind metadata_fsm_kind;

struct metadata_setting {
    char *key;
    char *value;
};

struct metadata_node {
    uint32_t node;
    struct uuid disk_id;
    char peer_address[METADATA_ADDRESS_MAX];
    char http_address[METADATA_ADDRESS_MAX]; /* its host may be a wildcard; empty: none is registered */
    char rack[64];
    struct metadata_setting listeners[METADATA_LISTENERS_MAX]; /* listener name -> advertised client address */
    uint32_t n_listeners;
    uint64_t metadata_replica; /* its replica id in the metadata group; 0: none issued */
    uint32_t version_max;      /* newest command version that the node's program knows */
    /* the node reported @version_max itself; founders are first registered by another founder, which has to guess */
    bool told;
    bool founder;
    bool drained;        /* it must lead nothing */
    bool leaving;        /* it is emptied, and then removed */
    bool replacing;      /* an operator allows it to come with an empty disk, once */
    bool is_substitute;  /* it was empty while a node with replicas was missing or leaving, as one still is */
    uint64_t new_logs;   /* RegisterNode.new_logs, when it was allowed last */
    uint64_t missing_ms; /* for how long most living nodes have missed it, as the metadata's leaders have counted */
};

/* The field `change` of the command ChangeNode. Operators ask for the first four. */
enum metadata_node_change {
    METADATA_NODE_LEAVE = 1,
    METADATA_NODE_STAY = 2,
    METADATA_NODE_NEW_DISK = 3,
    METADATA_NODE_OLD_DISK = 4,
    METADATA_NODE_REMOVE = 5,
    METADATA_NODE_MISSING = 6
};

/* A disk that was part of the cluster. If its node is not part of it any more, the node's id is never used again. */
struct metadata_tombstone {
    uint32_t node;
    struct uuid disk_id;
};

struct metadata_replica {
    uint64_t replica;
    uint32_t node;
    struct uuid disk_id; /* the disk on which it may be founded or stored */
    bool founder;
    /* While the partition moves. Replicas that are not being removed are the goal. */
    bool adding : 1; /* not part of the set of replicas that the move began with */
    bool removing : 1;
    bool returning : 1;   /* is wanted, but its group may have removed it: it was being removed, or renewed */
    bool renew : 1;       /* is to be replaced by a successor on the same node, which opens on @wanted_shard */
    uint8_t wanted_shard; /* plus 1; 0: its node chooses */
    uint64_t founded_as; /* the founder that it succeeds on a new disk, which entry 1 still names; 0: none */
};

struct metadata_topic;
struct metadata_partition {
    struct metadata_topic *topic;
    uint32_t partition;
    uint64_t group;
    uint32_t preferred_node;
    uint64_t revision; /* index of the command that last changed the replicas; 0: none has */
    bool moves; /* its group may not have exactly the wanted replicas yet */
    bool automatic; /* the cluster began this move, to empty a node */
    bool lost;      /* a disk was replaced without which it has no majority */
    uint32_t n_replicas;
    /* Wanted ones first, and of these first the one whose node is to be preferred. */
    struct metadata_replica replicas[METADATA_LISTED_MAX];
};

/* What keys or values must do: nothing; name a schema of their topic; also be valid under it. */
enum metadata_validation { VALIDATION_NONE, VALIDATION_ID, VALIDATION_FULL };

/* The consumer groups for which retention waits. Zeroed: none. */
struct retention_hold {
    uint64_t list_id;  /* a checksum of retention.hold.groups */
    int64_t max_bytes; /* that a partition keeps for them, beyond what retention keeps */
};

/* What retention keeps in a topic for retries or dead letters (retention.hold.unfinished). */
enum unfinished_hold {
    UNFINISHED_EXPIRE,    /* nothing: it is an ordinary topic, or its owner has said so */
    UNFINISHED_IN_QUEUES, /* open dead letters, and the reports in GROUP.failed that wait */
    UNFINISHED_RETRIES    /* it is GROUP.retry: what that group has not read */
};

/* The effect of a topic's configs on writing and deleting its records. Derived from the configs. */
struct metadata_topic_rules {
    bool compacts; /* each record needs a key */
    struct compaction_rules compaction;
    struct once_rule once; /* complete only from metadata_fsm_rules() */
    struct schedule_rules schedule;
    enum follow_goal follow_goal; /* only from metadata_fsm_rules() */
    bool deletes;  /* old records may be deleted */
    bool deletion_protected; /* no request may delete the topic or its records */
    int64_t retention_ms;      /* -1: without a limit; also where nothing is deleted */
    int64_t retention_bytes;   /* of a partition; -1: likewise */
    bool retention_by_timestamp; /* a record's arrival does not count for its age */
    struct retention_hold hold;
    struct tier_rules tier; /* complete only from metadata_fsm_rules() */
    bool without_backup;
    bool audits_reads;
    bool append_time;          /* records get the time of their append, and the next two do not count */
    int64_t timestamp_before_max_ms; /* a record's time may be this long before that of the node; INT64_MAX: any time */
    int64_t timestamp_after_max_ms;  /* ... after that of the node */
    uint8_t key_validation; /* enum metadata_validation */
    uint8_t value_validation;
    int8_t codec; /* with which records are compressed (proto/record/codec.h); -1: as their producer did it */
    int32_t codec_level; /* 0: the codec's default */
    uint32_t record_max_bytes; /* largest record in a compressed batch, after decompression */
};

struct metadata_topic {
    char name[METADATA_NAME_MAX + 1];
    struct uuid id;
    uint32_t n_partitions;
    uint32_t replication;
    /* It was created with fewer only for lack of nodes, and gets so many as they join. 0: it had enough from the start,
     * or somebody has chosen a number. */
    uint32_t default_replicas;
    struct metadata_partition *partitions;
    struct metadata_setting configs[METADATA_CONFIGS_MAX];
    uint32_t n_configs;
    const struct metadata_fsm *cluster; /* whose defaults it inherits; NULL: none */
    struct metadata_topic_rules rules; /* with the newest cluster version; see metadata_fsm_rules() */
    struct {
        uint64_t epoch;     /* see struct tier_state */
        bool was_compacted; /* before a change of its configs, since TIER_METADATA_VERSION */
    } tiering;
    struct deletion_delay delay;
    struct topic_mirroring mirroring;
    Cairn__Native__ErasedKeys *erased_keys; /* see topic_erasures.h; NULL: none */
    Cairn__Native__PartitionHold *hold;     /* see partition_hold.h; NULL: none */
    uint64_t restored_by; /* the id of the restore job that created it; 0: none */
    struct uuid origin_id; /* only of a copy, and from ORIGIN_ID_VERSION on: use metadata_topic_origin() */
    uint64_t created_index;
    int64_t deleted_ms; /* when it was deleted, if it is restorable; 0: it exists */
    struct list link; /* all topics, in order of creation; or the restorable ones, in order of deletion */
};

/* The result of a command, for its proposer on whichever node it is. */
struct metadata_reply {
    int error;                /* err.h */
    char text[ERRMSG_SIZE];   /* for people; empty when error is 0 */
    int64_t value;            /* first producer id of a block; replica id issued */
    struct uuid topic_id;     /* of the topic created */
};

struct metadata_fsm *metadata_fsm_new(void);
void metadata_fsm_free(struct metadata_fsm *m);

/* Apply a committed entry. @reply is the command's result (zeroed for other kinds of entry). A refused command changes
 * nothing; this is a reply, not an error. Errors: ERR_VERSION the command is newer than this program (the replica must
 * stop), ERR_MALFORMED, ERR_NOMEM. */
int metadata_fsm_apply(struct metadata_fsm *m, const struct entry *entry, struct metadata_reply *reply) MUST_USE;

uint64_t metadata_fsm_index(const struct metadata_fsm *m);    /* of the newest applied entry */
/* Index of the newest entry that changed the state. The schema registry and restore points do not count. */
uint64_t metadata_fsm_revision(const struct metadata_fsm *m);
/* Index of the newest entry that may have changed users, ACLs or cluster configs. It is not replicated: after a snapshot
 * was loaded, it is that snapshot's revision. */
uint64_t metadata_fsm_access_index(const struct metadata_fsm *m);
const struct uuid *metadata_fsm_cluster_id(const struct metadata_fsm *m); /* nil before FoundCluster */
uint32_t metadata_fsm_digest(const struct metadata_fsm *m);
const struct registry *metadata_fsm_registry(const struct metadata_fsm *m); /* of schemas */
const struct access *metadata_fsm_access(const struct metadata_fsm *m);     /* users, rights and quotas */

const struct metadata_node *metadata_fsm_node(const struct metadata_fsm *m, uint32_t node); /* NULL: not known */
uint32_t metadata_fsm_nodes(const struct metadata_fsm *m);
const struct metadata_node *metadata_fsm_node_at(const struct metadata_fsm *m, uint32_t i); /* sorted by node id */
uint32_t metadata_fsm_nodes_staying(const struct metadata_fsm *m); /* how many are not leaving */
/* Whether @node may come with @disk_id; NULL: with any disk. Errors, with @text: ERR_NODE_REMOVED. */
int metadata_check_tombstones(const struct metadata_fsm *m, uint32_t node, const struct uuid *disk_id,
                              char *text) MUST_USE;
/* Advertised address of @listener on @n; NULL: it has none. */
const char *metadata_node_listener(const struct metadata_node *n, const char *listener);

const struct metadata_topic *metadata_fsm_topic(const struct metadata_fsm *m, const struct uuid *id);
const struct metadata_topic *metadata_fsm_topic_named(const struct metadata_fsm *m, const char *name);
/* NULL if @t is NULL, or if it has no such partition. */
const struct metadata_partition *metadata_topic_partition(const struct metadata_topic *t, int64_t partition);
/* A topic whose name is @name, or differs from it only in '.' and '_'. Kafka's tools cannot tell such names apart in
 * their metrics. NULL: there is none. */
const struct metadata_topic *metadata_fsm_topic_like(const struct metadata_fsm *m, const char *name);
/* The id with which the topic was first created. An undelete, a restore, a mirror and a reversal keep it. */
struct uuid metadata_topic_origin(const struct metadata_topic *t);
const struct list *metadata_fsm_topics(const struct metadata_fsm *m); /* list of struct metadata_topic.link */
uint32_t metadata_fsm_tombstones(const struct metadata_fsm *m);
uint32_t metadata_fsm_topic_count(const struct metadata_fsm *m);
uint32_t metadata_fsm_partition_count(const struct metadata_fsm *m); /* over all topics */
const struct metadata_partition *metadata_fsm_partition_of_group(const struct metadata_fsm *m, uint64_t group);
/* All partitions, topic by topic, and last those of the coordinators. @p NULL: the first one. NULL: the end. */
const struct metadata_partition *metadata_fsm_partition_after(const struct metadata_fsm *m,
                                                              const struct metadata_partition *p);
#define metadata_for_each_partition(p, m)                                                                              \
    for (const struct metadata_partition *p = NULL; (p = metadata_fsm_partition_after(m, p)) != NULL;)
const struct metadata_replica *metadata_replica_on(const struct metadata_partition *p, uint32_t node); /* NULL: none */
uint32_t metadata_partition_wanted(const struct metadata_partition *p); /* how many replicas it has after its move */
/* Whether the other replicas of @p are no majority, so that it cannot go on without the disk of @node. */
bool metadata_partition_needs(const struct metadata_partition *p, uint32_t node);
/* The nodes with which the present move began, the preferred one first: the goal that cancels it. Returns how many. */
uint32_t metadata_partition_origin(const struct metadata_partition *p, uint32_t nodes[METADATA_REPLICAS_MAX]);
uint64_t metadata_fsm_issued(const struct metadata_fsm *m); /* all replica ids below this one were issued */
/* A topic that is deleted but not purged yet is *restorable*. Its groups still run, but the functions above do not find
 * it. Only code that looks after replicas needs these. */
const struct list *metadata_fsm_restorable_topics(const struct metadata_fsm *m); /* the oldest deletion first */
uint32_t metadata_fsm_restorable_partitions(const struct metadata_fsm *m);
const struct metadata_topic *metadata_fsm_restorable_topic(const struct metadata_fsm *m, const struct uuid *id);
bool metadata_fsm_group_restorable(const struct metadata_fsm *m, uint64_t group);
/* Like metadata_fsm_partition_of_group() and metadata_for_each_partition(), with those of restorable topics. */
const struct metadata_partition *metadata_fsm_stored_partition(const struct metadata_fsm *m, uint64_t group);
const struct metadata_partition *metadata_fsm_stored_partition_after(const struct metadata_fsm *m,
                                                                     const struct metadata_partition *p);
#define metadata_for_each_stored_partition(p, m)                                                                       \
    for (const struct metadata_partition *p = NULL; (p = metadata_fsm_stored_partition_after(m, p)) != NULL;)
/* Errors, with @text: ERR_REFUSED the topic has deletion.protection. */
int metadata_check_deletion(const struct metadata_topic *t, char *text) MUST_USE;
/* True when @group belonged to a topic that was deleted and purged. */
bool metadata_fsm_group_deleted(const struct metadata_fsm *m, uint64_t group);
/* Whether the topic was deleted and purged. Ids of such topics are remembered, so that data which refers to them (committed
 * offsets) can be removed. */
bool metadata_fsm_topic_deleted(const struct metadata_fsm *m, const struct uuid *id);
uint32_t metadata_fsm_deleted_topics(const struct metadata_fsm *m); /* how many */
/* The internal groups of the coordinators, as a topic that is in none of the topic tables. Partition i is group
 * METADATA_COORDINATOR_GROUP_FIRST + i. NULL: they have not been needed yet. */
const struct metadata_topic *metadata_fsm_coordinators(const struct metadata_fsm *m);
static inline bool metadata_is_coordinator(uint64_t group)
{
    return group >= METADATA_COORDINATOR_GROUP_FIRST &&
           group < METADATA_COORDINATOR_GROUP_FIRST + METADATA_COORDINATORS_MAX;
}
/* The cluster's version. Newer commands are not proposed, so each node can still return to an older program. The
 * version never falls. A new cluster begins with the newest version that all founders know; after an upgrade, an
 * operator raises it. */
uint32_t metadata_fsm_version(const struct metadata_fsm *m);
/* Ask this before you refuse a client because of the version. @what completes "the cluster has no ... yet". Errors,
 * with
 * @text (ERRMSG_SIZE; may be NULL): ERR_NOT_FORMED a new cluster gets the version when its last founder has registered,
 * so the client should try again; ERR_VERSION an operator must finalize an upgrade. */
int metadata_fsm_require(const struct metadata_fsm *m, uint32_t version, const char *what, char *text) MUST_USE;
uint32_t metadata_fsm_version_possible(const struct metadata_fsm *m); /* the newest that all registered nodes know */
/* The cluster is new, and its version is still low because a founder has not told which program it runs. */
bool metadata_fsm_founding(const struct metadata_fsm *m);
/* What the configs of @t demand with the present cluster version. */
struct metadata_topic_rules metadata_fsm_rules(const struct metadata_fsm *m, const struct metadata_topic *t);
/* Value of a topic's config: its own, the one that it inherits, or the built-in default. NULL: there is no such key. */
const char *metadata_topic_config(const struct metadata_topic *t, const char *key);
const char *metadata_topic_config_set(const struct metadata_topic *t, const char *key); /* NULL: not set */
/* The cluster's default for @key, if one is set and applies to @t. Otherwise NULL. */
const char *metadata_topic_config_inherited(const struct metadata_topic *t, const char *key);
const char *metadata_config_default(const char *key); /* NULL: the key does not exist */
/* @key with @value may be proposed only when every node knows this command version. Older nodes do not know the key, or
 * do not act on the value. */
uint32_t metadata_config_version(const char *key, const char *value);

/* Checks for proposers; they run again on apply. Return 0, or ERR_INVALID_TOPIC / ERR_INVALID_CONFIG with @text. */
int metadata_check_topic_name(const char *name, char *text) MUST_USE;
/* Returns ERR_INVALID_TOPIC and writes the reason to @text. */
int metadata_names_collide(const char *name, char *text) MUST_USE;
int metadata_check_config(const char *key, const char *value, char *text) MUST_USE;

/* Whether the configs of @t allow more partitions. Returns 0, or ERR_INVALID_PARTITIONS with @text. */
int metadata_check_growth(const struct metadata_topic *t, char *text) MUST_USE;

/* Rewrite @value in place in the form that the state machine stores: no blanks around words, booleans in lower case. */
void metadata_tidy_config(const char *key, char *value);

/* Pack a command as an entry's payload (kind COMMAND). The command's version decides which rules judge it. The proposer
 * may set it; it becomes at least the oldest version that has this kind of command. NULL: out of memory. */
struct entry *metadata_command_entry(Cairn__Command__MetadataCommand *command);

#endif
