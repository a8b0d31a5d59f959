/* Members of both group protocols, and the topics that they read, around the coordinator of group_world.h. After each
 * answer it is checked that no two members hold the same partition. */
#ifndef CAIRN_TEST_MANAGED_WORLD_H
#define CAIRN_TEST_MANAGED_WORLD_H

#include "tests/unit/node/fsm/group_world.h"

#define SCENE_TOPICS 3 /* "a", "b" and "c" */
#define SCENE_SESSION_MS 10000
#define SCENE_REBALANCE_MS 60000

struct player {
    char id[CONSUMER_MEMBER_ID_MAX + 1];
    const char *instance;
    const char *assignor;
    unsigned topics; /* bit i: it subscribes to topic i. Classic members read "a" */
    bool classic;
    bool plays;
    bool deaf;  /* answers are lost */
    bool stuck; /* it lets go of nothing */
    int32_t epoch;
    uint64_t age; /* of its connection */
    struct blob *holds;
    unsigned gained; /* partitions, since the test set it to 0 */
    unsigned lost;
};

struct scene {
    struct group_world w;
    uint32_t partitions[SCENE_TOPICS]; /* 0: there is no such topic */
    uint64_t revision;
    uint64_t age_min;
    struct topic_table replaced;
    uint8_t migration;
    enum share_beat share; /* SHARE_MEMBER: it is a share group, so members may hold the same partition */
    struct player *players;
    unsigned n;
    struct call call;
    void (*meanwhile)(struct scene *s); /* after a request, before its entries are committed; may be NULL */
    bool short_of_memory;               /* the next request sets memory_fails */
    bool memory_fails;
};

/* @n players that subscribe to "a", and have not joined. */
struct scene *scene_new(unsigned n, uint32_t partitions);
void scene_free(struct scene *s);
void scene_set_topic(struct scene *s, unsigned topic, uint32_t partitions);
/* The topic takes its name over from another one: it is created, or undeleted. */
void scene_replace_topic(struct scene *s, unsigned topic, bool created);

/* These return the error of the answer. */
int scene_beat(struct scene *s, struct player *p); /* joins if it must */
int scene_leave(struct scene *s, struct player *p, int32_t epoch);
int scene_disconnect(struct scene *s, struct player *p); /* in a share group */
int scene_commit(struct scene *s, const struct player *p, int32_t epoch);
/* A classic member sends a heartbeat. If it is told to, it drops all, joins and syncs. As a leader it takes all. */
int scene_classic(struct scene *s, struct player *p);

void player_drop(struct player *p);
/* All that play send heartbeats, until the group is stable. Then each partition must have its member. */
void scene_settle(struct scene *s);
const struct saved_group *scene_saved(const struct scene *s);

#endif
