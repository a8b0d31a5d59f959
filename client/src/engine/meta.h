/* What the client knows about the cluster: nodes, their addresses, topics, and the leader of each partition. It
 * learns this from metadata answers, and from nodes that refuse a request because they do not lead. */
#ifndef CAIRN_CLIENT_META_H
#define CAIRN_CLIENT_META_H

#include <stdbool.h>
#include <stdint.h>
#include <uthash.h>

#include "client/src/engine/limits.h"
#include "proto/base/err.h"
#include "proto/base/list.h"

struct engine;
struct conn;
struct engine_call;

/* Fetches have their own connections, so that a large answer does not delay an acknowledgement. */
enum meta_lane { LANE_MAIN, LANE_FETCH, LANE_COUNT };

/* A series of refusals of the client's login, without a success or a long pause between them. */
struct refusal_span {
    uint64_t first_ns;
    uint64_t last_ns; /* 0: there is none */
};

struct meta_node {
    uint32_t id;
    bool alive; /* as some node reported it */
    char address[CLIENT_ADDRESS_SIZE];
    struct conn *lanes[LANE_COUNT];        /* NULL: not connected */
    uint64_t connect_after_ns[LANE_COUNT]; /* back-off */
    unsigned connect_failures[LANE_COUNT];
    struct refusal_span refused;
    bool doubted; /* it cannot be reached or does not answer: ask which nodes lead its partitions now */
    bool lost;    /* the program was told that the node is lost */
    UT_hash_handle hh;
};

struct meta_partition {
    uint32_t leader; /* node id, 0: not known */
    uint64_t leader_epoch;
};

struct meta_topic {
    char name[CLIENT_TOPIC_NAME_MAX + 1];
    uint8_t id[16];
    uint64_t group; /* the lowest group id of its partitions. These ids only grow, so an answer with lower ones is
                       about an older topic of the same name */
    uint64_t replaced_index; /* see TopicInfo. It counts before @group, because an undeleted topic has its old ids */
    unsigned refs;  /* how many producers and consumers need it */
    int error;      /* error of the last answer: ERR_UNKNOWN_TOPIC, ...; ERR_LEADER_NOT_READY before the first one */
    uint32_t partition_count; /* 0: not known */
    struct meta_partition *partitions;
    uint32_t batch_max_bytes; /* 0: not known */
    bool is_schedule;
    bool is_written;         /* a producer has had records for it */
    uint8_t partitioner;     /* enum once_partitioner */
    uint64_t asked_ns;       /* when the question for the last answer was sent */
    uint64_t missing_ns;     /* since when answers say that the topic does not exist; 0: it exists, or is not known */
    uint64_t change;         /* number of the last answer about it; 0: there was none */
    struct list change_link; /* meta->changed */
    struct list ask_link;    /* meta->wanted, ->round or ->asked */
    bool asking;             /* is in the request under way */
    bool again;              /* wanted again meanwhile */
    UT_hash_handle hh;
};

/* The client asks for topics by name, and only for those that it needs now. A node refuses requests with too many
 * names, and answers that are too large. So the topics of one round are spread over several requests, one after the
 * other. */
struct meta {
    struct meta_node *nodes;   /* by id */
    struct meta_topic *topics; /* by name */
    struct engine_call *refresh; /* under way */
    uint64_t refresh_ns;       /* since when */
    struct list wanted;        /* topics of the next round, which begins at after_ns */
    struct list round;         /* topics to ask about at once: those of this round, and new ones */
    struct list asked;         /* topics in the request under way */
    bool asked_again;          /* some of them were asked about before */
    unsigned portion_max;      /* topics in one request */
    bool nodes_doubted;        /* some node is */
    uint64_t last_conn;        /* serial of the connection that was asked last */
    unsigned streak;           /* rounds in quick succession */
    uint64_t all_ns;           /* when a refresh of all topics was last wanted */
    uint64_t after_ns;         /* the next round does not begin earlier */
    uint64_t changes;          /* number of the newest answer about a topic */
    struct list changed;       /* topics with an answer, the newest answer last */
    uint64_t generation;       /* counts answers, corrections by nodes, and new connections */
    uint32_t metadata_leader;  /* node id, 0: not known */
};

void meta_init(struct meta *m);
void meta_close(struct engine *engine);
void meta_turn(struct engine *engine);

/* The client's knowledge of @topic is missing or wrong: ask again soon. */
void meta_topic_refresh(struct engine *engine, struct meta_topic *topic);
/* The same for all topics. */
void meta_refresh(struct engine *engine);
/* @node (may be NULL) is hard to reach: ask soon which nodes lead its partitions now. */
void meta_node_doubt(struct engine *engine, struct meta_node *node);

/* True if the cluster has denied the topic for so long that this is not just a delay between nodes. The topic was
 * deleted, or never created. */
static inline bool meta_topic_gone(const struct meta_topic *topic)
{
    return topic->missing_ns != 0 && topic->asked_ns - topic->missing_ns >= META_GONE_MS * NS_PER_MS;
}

/* Keep @name in the cache until the matching meta_topic_release(). NULL: out of memory, or the name is too long. */
struct meta_topic *meta_topic_acquire(struct engine *engine, const char *name);
void meta_topic_release(struct engine *engine, struct meta_topic *topic);

/* Returns the leader of the partition. NULL: not known; then the client already asks for it. */
struct meta_node *meta_leader(struct engine *engine, struct meta_topic *topic, uint32_t partition);

/* Returns the node with the number @id. If it is not known and @address is given, it is added. NULL: not known, or
 * out of memory. */
struct meta_node *meta_node_get(struct engine *engine, uint32_t id, const char *address);

/* A node said that it does not lead @partition. @leader: the node that does, as it said; 0: it does not know. */
void meta_not_leader(struct engine *engine, struct meta_topic *topic, uint32_t partition, uint32_t said_by, uint32_t leader,
                     const char *leader_address, uint64_t leader_epoch);

/* Returns a connection that is ready for requests. NULL: none is ready yet. */
struct conn *meta_conn(struct engine *engine, struct meta_node *node, enum meta_lane lane);

#endif
