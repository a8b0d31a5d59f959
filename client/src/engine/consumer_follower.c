#include "client/src/engine/consumer_follower.h"

#include "client/src/engine/consumer_session.h"

void consumer_follower_use(struct consumer_partition *p, uint32_t node, const char *address)
{
    struct engine *engine = p->consumer->engine;
    struct meta_node *follower = meta_node_get(engine, node, address);

    consumer_session_leave(p); /* if it comes back, the leader must see that as a new request */
    consumer_later(p, true);   /* at once, unless the last follower has failed without an answer */
    if (follower == NULL) {
        meta_topic_refresh(engine, p->meta);
        return;
    }
    follower->alive = true; /* the leader's word is newer than the metadata */
    p->follower = node;
    p->follower_until_ns = engine->now_ns + CONSUMER_FOLLOWER_MAX_AGE_MS * NS_PER_MS;
}

struct meta_node *consumer_follower_node(struct consumer_partition *p)
{
    struct engine *engine = p->consumer->engine;
    struct meta_node *node = p->follower != 0 ? meta_node_get(engine, p->follower, NULL) : NULL;
    bool unreachable;

    if (node == NULL) {
        return NULL;
    }
    unreachable = node->lanes[LANE_FETCH] == NULL && engine->now_ns < node->connect_after_ns[LANE_FETCH];
    if (unreachable) {
        meta_node_doubt(engine, node); /* its address may have changed */
    }
    if (unreachable || !node->alive || engine->now_ns >= p->follower_until_ns) {
        p->follower = 0;
        return NULL;
    }
    return node;
}

void consumer_follower_failed(struct consumer_partition *p)
{
    p->follower = 0;
    consumer_later(p, true);
}
