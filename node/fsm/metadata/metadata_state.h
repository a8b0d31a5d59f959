/* Internals of the metadata state machine, shared by its files. */
#ifndef CAIRN_FSM_METADATA_STATE_H
#define CAIRN_FSM_METADATA_STATE_H

#include "node/fsm/access/access_state.h"
#include "node/fsm/access/session_table.h"
#include "node/fsm/cluster_features.h"
#include "node/fsm/metadata/cluster_config.h"
#include "node/fsm/metadata/metadata_backup.h"
#include "node/fsm/metadata/metadata_changes.h"
#include "node/fsm/metadata/metadata_erasure.h"
#include "node/fsm/metadata/metadata_fsm.h"
#include "node/fsm/metadata/metadata_restore_job.h"
#include "node/fsm/schema/registry.h"

#define HASH_NONFATAL_OOM 1
#include <uthash.h>

/* A topic and its hash table links. */
struct topic_item {
    struct metadata_topic topic;
    UT_hash_handle by_id;
    UT_hash_handle by_name;
    UT_hash_handle by_likeness;
    char *likeness; /* the name with '_' for each '.' */
};

/* Group id -> partition. An id that was issued and is missing here belonged to a purged topic. */
struct group_item {
    uint64_t group;
    struct metadata_partition *partition;
    UT_hash_handle hh;
};

struct deleted_topic {
    struct uuid id;
    UT_hash_handle hh;
    char name[]; /* "": it was deleted before OFFSETS_TOPIC_VERSION */
};

struct config_item {
    struct metadata_setting setting; /* first; it points into @text */
    UT_hash_handle hh;
    char text[];
};

struct cluster_configs {
    struct config_item *set;            /* by key; its order of iteration is oldest first */
    size_t size_bytes;                  /* of all keys and values */
    const char *texts[CLUSTER_CONFIGS]; /* these two are derived from @set and the defaults */
    int64_t numbers[CLUSTER_CONFIGS];
    /* A ring of the latest changes. It is not replicated, and has all that came after the revision @recent_after. */
    struct {
        uint64_t revision;
        char key[CLUSTER_CONFIG_KEY_SIZE];
    } recent[CLUSTER_CONFIG_RECENT];
    uint32_t recent_next;
    uint64_t recent_after;
};
void cluster_configs_init(struct cluster_configs *c);
void cluster_configs_free(struct cluster_configs *c);
/* Errors: ERR_MALFORMED too many would be set, and nothing was changed; ERR_NOMEM. */
int cluster_configs_change(struct metadata_fsm *m, Cairn__Command__Setting *const *settings, size_t n,
                           uint64_t revision) MUST_USE;

struct metadata_fsm {
    struct uuid cluster_id;
    uint64_t index;
    int64_t entry_time_ms; /* only while a command is applied */
    uint64_t revision;
    uint64_t access_index;
    uint64_t replica_next;
    uint64_t group_next;
    int64_t producer_id_next;
    int64_t producer_id_low_end; /* @producer_id_next before it moved to the base (producer_ids.h); 0: it has not */
    uint32_t cluster_version;
    struct cluster_configs configs;
    bool founding; /* not all founders have registered themselves yet */
    uint32_t n_nodes;
    struct metadata_node *nodes[METADATA_NODES_MAX]; /* sorted by node id */
    struct metadata_tombstone *tombstones;
    uint32_t n_tombstones;
    struct partition_addition *additions; /* see partition_additions.h */
    uint32_t n_additions;
    struct topic_item *topics_by_id;
    struct topic_item *topics_by_name;
    /* may hold several topics with the same key, because older versions allowed them */
    struct topic_item *topics_by_likeness;
    struct list topics;
    uint32_t n_partitions;
    struct topic_item *restorable_by_id; /* deleted, but not purged; they are in none of the tables above */
    struct list restorable;
    uint32_t n_restorable_partitions;
    struct group_item *groups;
    struct metadata_changes changes;
    struct deleted_topic *deleted;
    struct {
        struct list changes;      /* oldest first */
        struct name_item *newest; /* by name */
        uint32_t count;
        uint64_t last_replacement;
    } names; /* see name_history.h */
    struct topic_item *coordinators; /* not in the topic tables; NULL: not created yet */
    struct metadata_topic offsets_topic; /* derived from @coordinators, whose partitions it borrows */
    struct access access;
    struct session_table sessions;
    struct registry registry;
    struct metadata_backup backup;
    struct metadata_erasure erasure;
    struct metadata_mirror *mirrors[MIRRORS_MAX]; /* in order of creation */
    uint32_t n_mirrors;
    struct restore_job *restore_job; /* NULL: none */
    /* During a restore: the topic whose partitions are still being read. It is in no table yet. */
    struct {
        struct topic_item *topic; /* NULL: none */
        uint32_t n_partitions;    /* when it is complete */
        bool coordinators;
    } restoring;
};

struct metadata_partition *metadata_find_partition(const struct metadata_fsm *m, uint64_t group);
/* Whether replicas can be on these nodes: each is known, and listed once. A refusal is written to @reply. */
bool metadata_nodes_fit(const struct metadata_fsm *m, const uint32_t *nodes, size_t n, struct metadata_reply *reply);
struct metadata_node *metadata_find_node(const struct metadata_fsm *m, uint32_t node);
/* Add a node, or replace what is known of it. A refusal is written to @reply and changes nothing. Errors: ERR_NOMEM. */
int metadata_add_node(struct metadata_fsm *m, const Cairn__Command__RegisterNode *c, bool founder,
                      struct metadata_reply *reply) MUST_USE;

void metadata_node_free(struct metadata_node *n);
int metadata_add_tombstone(struct metadata_fsm *m, uint32_t node, const struct uuid *disk_id) MUST_USE; /* ERR_NOMEM */
/* Set t->default_replicas if @t has fewer than @replicas. Internal topics have their own number. */
void metadata_expect_replicas(const struct metadata_fsm *m, struct metadata_topic *t, uint32_t replicas);
/* @n has a new disk. Its replicas get empty successors. */
void metadata_renew_replicas(struct metadata_fsm *m, const struct metadata_node *n, uint64_t index);
void metadata_mark_substitutes(struct metadata_fsm *m); /* after each command that adds or changes a node */

/* Every command of the metadata, one row each: X(NAME, name, since).
 *
 * The name is that of the command's field in command.proto, and metadata_apply_<name>() applies the command. @since is
 * the first cluster version in which all nodes know it. */
#define METADATA_COMMANDS(X)                                                                                           \
    X(FOUND_CLUSTER, found_cluster, 1)                                                                                 \
    X(REGISTER_NODE, register_node, 1)                                                                                 \
    X(CREATE_TOPIC, create_topic, 1)                                                                                   \
    X(DELETE_TOPIC, delete_topic, 1)                                                                                   \
    X(UNDELETE_TOPIC, undelete_topic, METADATA_UNDELETE_VERSION)                                                       \
    X(PURGE_TOPICS, purge_topics, METADATA_UNDELETE_VERSION)                                                           \
    X(ALTER_TOPIC, alter_topic, 1)                                                                                     \
    X(ALLOCATE_PRODUCER_IDS, allocate_producer_ids, 1)                                                                 \
    X(ISSUE_METADATA_REPLICA, issue_metadata_replica, 1)                                                               \
    X(SET_CLUSTER_VERSION, set_cluster_version, 1)                                                                     \
    X(REPLACE_REPLICA, replace_replica, 1)                                                                             \
    X(RECOVER_PARTITION, recover_partition, METADATA_REPAIR_VERSION)                                                   \
    X(CREATE_COORDINATORS, create_coordinators, METADATA_COORDINATORS_VERSION)                                         \
    X(CREATE_PARTITIONS, create_partitions, METADATA_CREATE_PARTITIONS_VERSION)                                        \
    X(RELEASE_PARTITIONS, release_partitions, PARTITION_HOLD_VERSION)                                                  \
    X(CHANGE_ACCESS, change_access, ACCESS_VERSION)                                                                    \
    X(REGISTER_SCHEMA, register_schema, REGISTRY_VERSION)                                                              \
    X(DELETE_SCHEMA, delete_schema, REGISTRY_VERSION)                                                                  \
    X(SET_SCHEMA_RULES, set_schema_rules, REGISTRY_VERSION)                                                            \
    X(REGISTER_KEY, register_key, REGISTRY_KEYS_VERSION)                                                               \
    X(SET_CONFIGS, set_configs, CLUSTER_CONFIG_VERSION)                                                                \
    X(POINT_TAKEN, point_taken, BACKUP_VERSION)                                                                        \
    X(CHANGE_NODE, change_node, METADATA_NODES_VERSION)                                                                \
    X(MOVE_PARTITIONS, move_partitions, METADATA_MOVES_VERSION)                                                        \
    X(FINISH_MOVE, finish_move, METADATA_MOVES_VERSION)                                                                \
    X(SET_MIRROR, set_mirror, MIRROR_VERSION)                                                                          \
    X(DELETE_MIRROR, delete_mirror, MIRROR_VERSION)                                                                    \
    X(CHANGE_MIRROR_TOPICS, change_mirror_topics, MIRROR_VERSION)                                                      \
    X(REVERSE_TOPIC, reverse_topic, MIRROR_REVERSE_VERSION)                                                            \
    X(CHANGE_RESTORE, change_restore, RESTORE_VERSION)                                                                 \
    X(OPEN_SESSION, open_session, SHARED_SESSIONS_VERSION)                                                             \
    X(CLOSE_SESSION, close_session, SHARED_SESSIONS_VERSION)                                                           \
    X(CHANGE_ERASURE, change_erasure, ERASURE_VERSION)                                                                 \
    X(DRAIN_NODE, drain_node, METADATA_MOVES_VERSION)

/* @index is that of the command's entry. A refusal is written to @reply and changes nothing. Errors: ERR_NOMEM. */
#define X(NAME, name, since)                                                                                           \
    int metadata_apply_##name(struct metadata_fsm *m, const Cairn__Command__MetadataCommand *command, uint64_t index,  \
                              struct metadata_reply *reply) MUST_USE;
METADATA_COMMANDS(X)
#undef X

/* Call it after each change of the nodes. It raises the cluster's version as far as that needs no operator. */
void metadata_version_follow(struct metadata_fsm *m);
void metadata_topic_free(struct topic_item *item);
/* The topic with the id in @bytes. NULL: there is none, and the refusal is written to @reply. */
struct topic_item *metadata_topic_of(const struct metadata_fsm *m, const ProtobufCBinaryData *bytes,
                                     struct metadata_reply *reply);
/* Whether one more topic may have @name. A refusal is written to @reply. */
bool metadata_topic_fits(const struct metadata_fsm *m, const char *name, uint32_t version, struct metadata_reply *reply);
/* Add @item, without its groups, to the tables of existing or of restorable topics. Errors: ERR_NOMEM. */
int metadata_link_topic(struct metadata_fsm *m, struct topic_item *item) MUST_USE;
int metadata_link_restorable(struct metadata_fsm *m, struct topic_item *item) MUST_USE;
void metadata_unlink_topic(struct metadata_fsm *m, struct topic_item *item); /* undoes metadata_link_topic() */
/* Give @p, whose topic is not linked, a new and empty group on the same nodes. Errors: ERR_NOMEM. */
int metadata_renew_partition(struct metadata_fsm *m, struct metadata_partition *p) MUST_USE;
void metadata_unlink_group(struct metadata_fsm *m, uint64_t group);

/* For snapshots. Set the configs of a new topic, and the rules that follow from them. Errors: ERR_NOMEM. */
int metadata_restore_configs(struct metadata_topic *t, Cairn__Command__Setting *const *configs, size_t n) MUST_USE;
/* Add a topic with its partitions to the tables, which own it from then on, also after an error. Errors: ERR_MALFORMED
 * a group is listed twice, ERR_NOMEM. */
int metadata_restore_topic(struct metadata_fsm *m, struct topic_item *item, bool coordinators) MUST_USE;
/* Remember that a topic was deleted. Errors: ERR_NOMEM. */
int metadata_remember_deleted(struct metadata_fsm *m, const struct uuid *id, const char *name) MUST_USE;
/* Call it when m->coordinators has been set. */
void offsets_topic_derive(struct metadata_fsm *m);

/* metadata_mirrors.c. Whether @c, which has @mirrored, may create its topic. A refusal is written to @reply. */
bool metadata_mirror_accepts(const struct metadata_fsm *m, const Cairn__Command__CreateTopic *c,
                             struct metadata_reply *reply);
void metadata_mirror_topic_created(struct metadata_fsm *m, struct metadata_topic *t,
                                   const Cairn__Native__MirroredTopic *from, uint64_t index);
void metadata_mirror_topic_changed(struct metadata_fsm *m, const struct metadata_topic *t, uint64_t index);
/* Errors: ERR_NOMEM. */
int metadata_mirror_topic_deleted(struct metadata_fsm *m, const struct metadata_topic *t, uint64_t index) MUST_USE;
int metadata_mirror_encode(const struct metadata_mirror *mirror, struct snapshot *s) MUST_USE;
int metadata_mirror_restore(struct metadata_fsm *m, const Cairn__Native__MirrorItem *from) MUST_USE;
/* Returns @out, which borrows from @t, or NULL if the topic was never mirrored. */
Cairn__Native__MirroredTopic *metadata_mirroring_encode(const struct topic_mirroring *t,
                                                        Cairn__Native__MirroredTopic *out);
int metadata_mirroring_restore(const struct metadata_fsm *m, struct topic_mirroring *t,
                               const Cairn__Native__MirroredTopic *from) MUST_USE;
uint32_t metadata_mirroring_digest(const struct topic_mirroring *t, uint32_t crc);
uint32_t metadata_mirrors_digest(const struct metadata_fsm *m, uint32_t crc);
void metadata_mirrors_free(struct metadata_fsm *m);
/* mirror_removals.c. After a change was applied. Errors: ERR_NOMEM. */
int mirror_removals_note_access(struct metadata_fsm *m, const Cairn__Native__AccessChange *change) MUST_USE;
int mirror_removals_note_configs(struct metadata_fsm *m, const Cairn__Command__SetConfigs *change) MUST_USE;

/* metadata_sessions.c. After a change of access was applied: end the sessions of the users that it deletes. If it has
 * removed nothing else, they count as one item in @reply. */
void metadata_end_sessions(struct metadata_fsm *m, const AccessItems *remove, struct metadata_reply *reply);

/* restore_losses.c. A refusal is written to @reply. Errors: ERR_NOMEM. */
int restore_losses_report(struct restore_job *job, const Cairn__Native__RestoreLosses *c, uint64_t index,
                          struct metadata_reply *reply) MUST_USE;
void restore_losses_accept(struct restore_job *job, uint64_t seen_index, uint64_t index, struct metadata_reply *reply);
int restore_losses_take(struct restore_job *job, const Cairn__Native__RestoreJob *from) MUST_USE;
void restore_losses_free(struct restore_job *job);
/* metadata_restore_job.c. Whether @c, which has @restored, may create its topic. A refusal is written to @reply. */
bool restore_job_accepts(const struct metadata_fsm *m, const Cairn__Command__CreateTopic *c,
                         struct metadata_reply *reply);
/* Errors of these four: ERR_NOMEM; ERR_MALFORMED for a snapshot. */
int restore_job_add_topic(struct metadata_fsm *m, struct metadata_topic *t,
                          const Cairn__Native__RestoredTopic *from) MUST_USE;
int restore_job_put(const struct metadata_fsm *m, struct snapshot *s, bool *done) MUST_USE; /* the next item */
int restore_job_take(struct metadata_fsm *m, const Cairn__Native__RestoreJob *from) MUST_USE;
int registry_merge(struct metadata_fsm *m, const Cairn__Native__RestoredSubject *c, uint64_t index,
                   struct metadata_reply *reply) MUST_USE;
uint32_t restore_job_digest(const struct metadata_fsm *m, uint32_t crc);
void restore_job_free(struct metadata_fsm *m);

/* restore_undo.c. The first two apply a command of the job, and record what it adds. Errors of all: ERR_NOMEM. */
int restore_undo_apply(struct metadata_fsm *m, const Cairn__Command__MetadataCommand *command, uint64_t index,
                       struct metadata_reply *reply) MUST_USE;
int restore_undo_merge_subject(struct metadata_fsm *m, const Cairn__Native__RestoredSubject *c, uint64_t index,
                               struct metadata_reply *reply) MUST_USE;
int restore_undo_add(struct metadata_fsm *m, const Cairn__Native__RestoreUndo *undo) MUST_USE; /* copies it */
int restore_undo_all(struct metadata_fsm *m, uint64_t index) MUST_USE;

#define METADATA_STATE_VERSION 1 /* of snapshots */
int metadata_restore_item(void *fsm, struct restore *r, const uint8_t *bytes, size_t size); /* see struct fsm_kind */

void metadata_refuse(struct metadata_reply *reply, int error, const char *fmt, ...) __attribute__((format(printf, 3, 4)));
bool metadata_uuid(const ProtobufCBinaryData *bytes, struct uuid *out);

#endif
