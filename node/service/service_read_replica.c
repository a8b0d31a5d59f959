#include "node/service/service_read_replica.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/fsm/metadata/cluster_config.h"
#include "node/fsm/metadata/partition_hold.h"
#include "node/service/service_internal.h"
#include "proto/base/mutant.h"

struct redirect_key {
    uint64_t connection; /* service_hash_client() */
    uint64_t group;
};

/* The last time that a connection was sent to a follower of a partition. service.redirects has the oldest first. */
struct redirect {
    struct redirect_key key;
    int64_t offset;
    uint64_t sent_ms;
    uint64_t returned_ms; /* 0: the connection has not asked for the partition since */
    uint32_t pause_ms;    /* after @returned_ms; 0: the last redirect has worked */
    UT_hash_handle hh;
};

bool read_replica_enabled(const struct metadata_fsm *m)
{
    return cluster_config_number(m, CLUSTER_CONFIG_FOLLOWER_FETCH) != 0;
}

static bool is_in_rack(const struct service *s, uint32_t node, const char *rack)
{
    const struct metadata_node *n = metadata_fsm_node(service_metadata(s), node);

    return n != NULL && strcmp(n->rack, rack) == 0;
}

bool read_replica_is_local(const struct service *s, const char *rack)
{
    return rack[0] != '\0' && is_in_rack(s, service_self(s), rack);
}

/* ---- redirects --------------------------------------------------------------------------------------------------- */

static struct redirect_key key_of(const struct service_context *ctx, uint64_t group)
{
    return (struct redirect_key){.connection = service_hash_client(ctx->address), .group = group};
}

static struct redirect *find(const struct service *s, struct redirect_key key)
{
    struct redirect *r;

    HASH_FIND(hh, s->redirects, &key, sizeof key, r);
    return r;
}

static void forget_oldest(struct service *s)
{
    struct redirect *oldest = s->redirects;

    HASH_DEL(s->redirects, oldest);
    free(oldest);
}

/* Whether the leader must serve the connection itself, because a follower has not. */
static bool is_paused(struct service *s, const struct service_context *ctx, uint64_t group, int64_t offset)
{
    struct redirect *r = find(s, key_of(ctx, group));
    uint64_t now_ms;

    if (r == NULL) {
        return false;
    }
    now_ms = env_now_ms(s->env);
    if (r->returned_ms == 0) {
        bool failed = r->offset == offset && now_ms - r->sent_ms < REDIRECT_RETURN_MS;
        uint32_t longer_ms = MIN(MAX(2 * r->pause_ms, REDIRECT_PAUSE_MIN_MS), REDIRECT_PAUSE_MAX_MS);
        r->returned_ms = now_ms;
        r->pause_ms = failed ? longer_ms : 0;
    }
    return now_ms < r->returned_ms + r->pause_ms && !MUTANT(REDIRECT_REPEATS);
}

void read_replica_redirected(struct service *s, const struct service_context *ctx, const struct fetch_cursor *c)
{
    struct redirect_key key = key_of(ctx, c->group);
    struct redirect *r = find(s, key);

    if (r != NULL) {
        HASH_DEL(s->redirects, r);
    } else {
        r = calloc(1, sizeof *r);
    }
    if (r == NULL) {
        return;
    }
    r->key = key;
    r->offset = c->offset;
    r->sent_ms = env_now_ms(s->env);
    r->returned_ms = 0;
    HASH_ADD(hh, s->redirects, key, sizeof r->key, r);
    if (r->hh.tbl == NULL) {
        free(r); /* out of memory */
    } else if (HASH_COUNT(s->redirects) > REDIRECTS_MAX) {
        forget_oldest(s);
    }
}

void read_replica_expire(struct service *s)
{
    uint64_t kept_ms = 2 * (uint64_t)REDIRECT_RETURN_MS + REDIRECT_PAUSE_MAX_MS;

    while (s->redirects != NULL && env_now_ms(s->env) - s->redirects->sent_ms > kept_ms) {
        forget_oldest(s);
    }
}

void read_replica_free(struct service *s)
{
    while (s->redirects != NULL) {
        forget_oldest(s);
    }
}

/* ---- choosing ---------------------------------------------------------------------------------------------------- */

static bool has_replica(const struct metadata_partition *partition, uint32_t node)
{
    for (uint32_t i = 0; i < partition->n_replicas; i++) {
        if (partition->replicas[i].node == node) {
            return true;
        }
    }
    return false;
}

/* Clients drop a preferred replica that their metadata shows as offline, or without an address. */
static uint32_t list_near(const struct service *s, const struct service_context *ctx, const char *rack,
                          const struct metadata_partition *partition, uint32_t *nodes)
{
    uint32_t n = 0;

    for (uint32_t i = 0; i < partition->n_replicas; i++) {
        uint32_t node = partition->replicas[i].node;
        if (is_in_rack(s, node, rack) && service_node_presumed_alive(s, node) &&
            (service_liveness_of(s, node) & SERVICE_NODE_DEGRADED) == 0 && service_address(s, ctx, node)[0] != '\0') {
            nodes[n++] = node;
        }
    }
    return n;
}

void read_replica_choose(struct service *s, const struct service_context *ctx, const char *rack,
                         const struct metadata_partition *partition, struct fetch_cursor *c)
{
    uint32_t nodes[METADATA_LISTED_MAX];
    uint32_t first;
    uint32_t n;

    c->from_follower = false;
    c->held = metadata_is_held(partition->topic, partition->partition);
    memset(c->near_nodes, 0, sizeof c->near_nodes);
    if ((rack != NULL && rack[0] == '\0') || !read_replica_enabled(service_metadata(s))) {
        return;
    }
    if (rack == NULL || read_replica_is_local(s, rack)) {
        c->from_follower = has_replica(partition, service_self(s));
        return;
    }
    n = list_near(s, ctx, rack, partition, nodes);
    if (n == 0 || is_paused(s, ctx, partition->group, c->offset)) {
        return;
    }
    first = (uint32_t)(service_hash_client(ctx->address) % n); /* several followers in a rack share its clients */
    for (uint32_t i = 0; i < MIN(n, FETCH_NEAR_MAX); i++) {
        c->near_nodes[i] = nodes[(first + i) % n];
    }
}

uint32_t read_replica_elsewhere(const struct service *s, const char *rack, uint64_t group)
{
    const struct metadata_partition *partition = metadata_fsm_partition_of_group(service_metadata(s), group);
    uint32_t found = 0;

    for (uint32_t i = 0; partition != NULL && i < partition->n_replicas; i++) {
        uint32_t node = partition->replicas[i].node;
        if (node != service_self(s) && !is_in_rack(s, node, rack) &&
            (found == 0 || node == partition->preferred_node)) {
            found = node;
        }
    }
    return found;
}
