/* A node that has just bootstrapped stops when a member of another cluster calls it by its id. An established node only
 * reports the call: a stray machine must not take a cluster down.
 *
 * A node is established CLUSTER_PROBATION_MS after its bootstrap, whether it has restarted or not. Once it was stopped
 * (identity.contested), it has to run for that long without a call, because a supervisor may keep starting it. */
#include "node/cluster/mismatch.h"

#include <stdio.h>
#include <string.h>

#include "node/cluster/cluster_internal.h"
#include "proto/base/mutant.h"
#include "raft/env/env_write_failed.h"

bool cluster_is_own_only_seed(const struct cluster *c)
{
    return c->formation.seeds.n == 1 && c->formation.seeds.seeds[0].node == c->node;
}

/* The kernel chooses another port at each start, so no earlier cluster can know it. */
static bool has_random_port(const struct cluster *c)
{
    const char *port = strrchr(c->formation.seeds.seeds[0].address, ':');

    return port != NULL && strcmp(port, ":0") == 0;
}

void mismatch_begin_probation(struct cluster *c)
{
    c->mismatch.probation_end_ms = env_now_ms(c->env) + CLUSTER_PROBATION_MS;
    /* Several seeds have listened while they waited for each other. */
    if (c->id.contested || (cluster_is_own_only_seed(c) && !has_random_port(c))) {
        c->mismatch.listen_ticks = CLUSTER_LISTEN_MS / CLUSTER_TICK_MS;
    }
}

static void check_written(struct cluster *c, int rv)
{
    if (rv != 0 && rv != ERR_NO_SPACE && rv != ERR_BUSY && rv != ERR_NOMEM) {
        env_write_failed(c->env, "the identity file", rv); /* I7 */
    }
}

void mismatch_resume_probation(struct cluster *c)
{
    int64_t age_ms = env_wall_ms(c->env) - c->id.bootstrap_wall_ms;

    if (c->id.contested) {
        mismatch_begin_probation(c);
        return;
    }
    if (c->id.bootstrap_wall_ms == 0) {
        return;
    }
    if (age_ms >= CLUSTER_PROBATION_MS || MUTANT(RESTART_ENDS_PROBATION)) {
        check_written(c, identity_write_established(&c->id)); /* so that it stays so if the clock is set back */
        return;
    }
    mismatch_begin_probation(c);
    c->mismatch.probation_end_ms -= age_ms > 0 ? (uint64_t)age_ms : 0;
}

bool mismatch_listens(const struct cluster *c)
{
    return c->mismatch.listen_ticks > 0 && !MUTANT(BOOTSTRAP_SERVES_AT_ONCE);
}

void mismatch_foreign_call(void *data, const struct transport_identity *peer)
{
    struct cluster *c = data;
    struct mismatch *m = &c->mismatch;
    char text[ERRMSG_SIZE];

    m->caller = (struct foreign_caller){.node = peer->node, .cluster_id = peer->cluster_id};
    memcpy(m->caller.address, peer->peer_address, sizeof m->caller.address);
    m->called_ms = env_now_ms(c->env);
    if (m->probation_end_ms == 0 || c->closing || MUTANT(SECOND_CLUSTER_SERVES)) {
        return;
    }
    if (!c->id.contested) {
        check_written(c, identity_write_contested(&c->id));
    }
    snprintf(text, sizeof text,
             "this node began a new cluster on an empty data directory, but node %u of another cluster expects it as a "
             "member: mount the old directory; or empty this one, add node %u to cluster.seeds and run \"cairn node "
             "replace %u\"",
             peer->node, peer->node, c->node);
    cluster_refuse(c, ERR_CLUSTER_MISMATCH, text);
}

void mismatch_tick(struct cluster *c, uint64_t now_ms)
{
    struct mismatch *m = &c->mismatch;

    if (m->listen_ticks > 0) {
        m->listen_ticks--;
        c->metadata.retry_ms = m->listen_ticks == 0 ? 0 : c->metadata.retry_ms;
    }
    if (m->probation_end_ms != 0 && now_ms >= m->probation_end_ms) {
        m->probation_end_ms = 0;
        check_written(c, identity_write_established(&c->id));
    }
}

static bool is_recent(const struct cluster *c, uint64_t at_ms)
{
    return env_now_ms(c->env) - at_ms < CLUSTER_MISMATCH_MS;
}

const struct foreign_caller *cluster_foreign_caller(const struct cluster *c)
{
    const struct mismatch *m = &c->mismatch;
    const struct cluster_peer *p = cluster_peers_find(c, m->caller.node);

    if (p != NULL && p->up && p->up_ms > m->called_ms) {
        return NULL; /* the caller has come back as a member of this cluster */
    }
    return m->caller.node != 0 && is_recent(c, m->called_ms) ? &m->caller : NULL;
}

enum peer_cluster cluster_of_peer(const struct cluster *c, uint32_t node)
{
    const struct cluster_peer *p = cluster_peers_find(c, node);

    if (p == NULL || p->other_cluster_ms == 0) {
        return PEER_CLUSTER_OURS;
    }
    return is_recent(c, p->other_cluster_ms) ? PEER_CLUSTER_OTHER : PEER_CLUSTER_WAS_OTHER;
}
