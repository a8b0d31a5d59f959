/* The first start of a cluster. Each seed sends the others its list of seeds and its own identity. When it has heard
 * from every seed directly, it pledges to exactly that list, durably. When it has seen the same pledge from all, it
 * founds the cluster. The cluster's id is the list's hash.
 *
 * Why no second cluster can form: the id stands for nodes *with their disks*. Each disk pledges to one list at a time,
 * and founding needs the pledges of all. A disk that has founded never pledges again. --cluster.forget.pledge only
 * takes back the pledge of a node that has not founded and so has no vote. If another node has founded with that pledge
 * meanwhile, it sends its list, and this node founds with it under the same id. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/cluster/cluster_internal.h"
#include "node/cluster/cluster_params.h"
#include "proto/base/mutant.h"
#include "raft/env/env_write_failed.h"

static int config_error(char *errmsg, const char *problem)
{
    snprintf(errmsg, ERRMSG_SIZE, "seeds: %s; allowed: 1 to %d of id@host:port, each id and address once", problem,
             CLUSTER_SEEDS_MAX);
    return ERR_CONFIG;
}

int formation_open(struct cluster *c, const struct cluster_params *params, char *errmsg)
{
    struct formation *f = &c->formation;
    char problem[ERRMSG_SIZE / 2];

    for (uint32_t i = 0; i < params->n_seeds; i++) {
        const struct cluster_seed *seed = &params->seeds[i];
        int rv = seed_list_add(&f->seeds, seed->node, seed->address, NULL);
        if (rv != 0) {
            snprintf(problem, sizeof problem, "%u@%.64s: %s", seed->node, seed->address, err_text(rv));
            return config_error(errmsg, problem);
        }
    }
    if (cluster_is_formed(c)) {
        return 0;
    }
    if (f->seeds.n == 0) {
        return config_error(errmsg, "none given");
    }
    for (uint32_t i = 0; c->id.pledge.n > 0 && i < CLUSTER_SEEDS_MAX; i++) {
        if (i < c->id.pledge.n && seed_list_find(&f->seeds, c->id.pledge.seeds[i].node) != NULL) {
            continue;
        }
        if (i < c->id.pledge.n || c->id.pledge.n != f->seeds.n) {
            return config_error(errmsg,
                                "not those that this node has pledged to found with (bring them back, or start once "
                                "with --cluster.forget.pledge)");
        }
        break;
    }
    for (uint32_t i = 0; i < f->seeds.n; i++) {
        struct seed *seed = &f->seeds.seeds[i];
        if (c->id.pledge.n > 0) {
            seed->disk_id = seed_list_find(&c->id.pledge, seed->node)->disk_id;
        } else if (seed->node == c->node) {
            seed->disk_id = c->id.disk_id;
        }
    }
    f->changed = true;
    return 0;
}

/* ---- receiving other seeds' state ---------------------------------------------------------------------------- */

int formation_admit(struct cluster *c, const struct transport_identity *peer, char *text)
{
    struct formation *f = &c->formation;
    struct seed *seed = seed_list_find(&f->seeds, peer->node);
    char known[UUID_TEXT_SIZE];
    char told[UUID_TEXT_SIZE];

    if (!uuid_is_nil(&peer->cluster_id)) {
        return 0; /* its cluster is checked when it sends its list of founders */
    }
    if (seed == NULL || seed_list_find(&f->seeds, c->node) == NULL) {
        snprintf(text, ERRMSG_SIZE, "the cluster is not formed yet");
        return ERR_NOT_FORMED;
    }
    if (uuid_equal(&seed->disk_id, &peer->disk_id)) {
        return 0;
    }
    if (c->id.pledge.n > 0) {
        snprintf(
            text, ERRMSG_SIZE,
            "node %u pledged to found with node %u on disk %s, this is %s: emptied or replaced; start the nodes that "
            "pledged once with --cluster.forget.pledge",
            c->node, peer->node, uuid_format(&seed->disk_id, known), uuid_format(&peer->disk_id, told));
        return ERR_NOT_FORMED;
    }
    if (!peer->dialled) {
        return 0; /* anybody can call as this seed: its disk counts when it answers at its address */
    }
    seed->disk_id = peer->disk_id;
    memset(&f->heard[seed_list_rank(&f->seeds, peer->node)], 0, sizeof f->heard[0]);
    f->changed = true;
    f->tell = true;
    cluster_wake(c);
    return 0;
}

/* A member of a formed cluster has sent the list of founders. */
static void hear_formed(struct cluster *c, uint32_t node, const struct seed_list *founders,
                        const struct uuid *cluster_id)
{
    struct uuid hash = seed_list_hash(founders);
    uint32_t rank = seed_list_rank(founders, c->node);
    struct cluster_peer *p = cluster_peers_find(c, node);

    if (!seed_list_complete(founders) || !uuid_equal(&hash, cluster_id)) {
        log_event(c->env->logger, LOG_WARN, "form_ignored", "node=%u text=\"its founders do not make its cluster id\"",
                  node);
        return;
    }
    /* A founder with another disk asks to join. The metadata knows whether an operator has allowed it. */
    if (rank != UINT32_MAX &&
        (uuid_equal(&founders->seeds[rank].disk_id, &c->id.disk_id) || MUTANT(RESUME_AFTER_WIPE))) {
        if (seed_list_find(&c->formation.seeds, node) == NULL) {
            return; /* only the configured seeds may decide to which cluster this node belongs */
        }
        /* That cluster could be founded because this disk had pledged to exactly this list. */
        int rv = identity_write_formed(&c->id, founders, rank < METADATA_VOTERS_MAX ? rank + 1 : 0,
                                       rank < METADATA_VOTERS_MAX);
        if (rv != 0) {
            env_write_failed(c->env, "the identity file", rv);
        }
        log_event(c->env->logger, LOG_INFO, "form_adopted", "node=%u rank=%u from=%u", c->node, rank, node);
        mismatch_begin_probation(c);
        cluster_became_formed(c);
        return;
    }
    if (c->id.pledge.n > 0) {
        if (env_now_ms(c->env) >= c->formation.next_log_ms) {
            log_event(c->env->logger, LOG_ERROR, "form_conflict",
                      "node=%u text=\"it is part of a cluster that this node is "
                      "no founder of, but this node has pledged to found with others: start it once with "
                      "--cluster.forget.pledge to join\"",
                      node);
        }
        return;
    }
    if (seed_list_find(&c->formation.seeds, node) != NULL && p != NULL) {
        p->formed = true;
        join_start(c, founders, cluster_id);
    }
}

/* A seed that is not part of a cluster yet has sent its state. */
static void hear_seed(struct cluster *c, uint32_t node, const struct seed_list *list, const struct uuid *pledge)
{
    struct formation *f = &c->formation;
    uint32_t rank = seed_list_rank(&f->seeds, node);
    struct formation_seed *heard;
    struct uuid complete = {0};

    if (rank == UINT32_MAX) {
        return;
    }
    heard = &f->heard[rank];
    if (heard->mismatch != !seed_list_same_seeds(&f->seeds, list)) {
        heard->mismatch = !heard->mismatch;
        f->changed = true;
        cluster_wake(c);
        if (heard->mismatch) {
            log_event(c->env->logger, LOG_ERROR, "form_mismatch",
                      "node=%u text=\"it was given other seeds or writes their "
                      "addresses in another way: all seeds need the same list\"",
                      node);
        }
    }
    if (seed_list_complete(list)) {
        complete = seed_list_hash(list);
    }
    if (!uuid_equal(&heard->pledge, pledge) || !uuid_equal(&heard->list, &complete)) {
        heard->pledge = *pledge;
        heard->list = complete;
        f->changed = true;
        cluster_wake(c);
    }
}

/* What a seed has said about its list counts only while it is connected. Its pledge stays, because it is on the seed's
 * disk. */
void formation_link_down(struct cluster *c, uint32_t node)
{
    uint32_t rank = seed_list_rank(&c->formation.seeds, node);
    if (rank != UINT32_MAX) {
        memset(&c->formation.heard[rank].list, 0, sizeof c->formation.heard[rank].list);
    }
}

static void tell(struct cluster *c, uint32_t node);

void formation_receive(struct cluster *c, uint32_t node, const uint8_t *message, size_t size)
{
    Cairn__Cluster__FormState *m = cairn__cluster__form_state__unpack(NULL, size, message);
    struct seed_list *list = NULL;
    struct uuid pledge = {0};
    struct uuid cluster_id = {0};

    if (m == NULL) {
        return;
    }
    list = malloc(sizeof *list);
    if (list == NULL || seed_list_decode(m->seeds, m->n_seeds, list) != 0 ||
        (m->pledge.len != 0 && m->pledge.len != sizeof pledge.bytes) ||
        (m->cluster_id.len != 0 && m->cluster_id.len != sizeof cluster_id.bytes)) {
        goto out;
    }
    if (m->pledge.len != 0) {
        memcpy(pledge.bytes, m->pledge.data, m->pledge.len);
    }
    if (m->cluster_id.len != 0) {
        memcpy(cluster_id.bytes, m->cluster_id.data, m->cluster_id.len);
    }
    if (cluster_is_formed(c)) {
        if (uuid_is_nil(&cluster_id)) {
            tell(c, node);
        }
    } else if (!uuid_is_nil(&cluster_id)) {
        hear_formed(c, node, list, &cluster_id);
    } else {
        hear_seed(c, node, list, &pledge);
    }
out:
    free(list);
    cairn__cluster__form_state__free_unpacked(m, NULL);
}

/* ---- sending this node's state ------------------------------------------------------------------------------- */

static void tell(struct cluster *c, uint32_t node)
{
    Cairn__Cluster__FormState m = CAIRN__CLUSTER__FORM_STATE__INIT;
    struct seed_messages *list = malloc(sizeof *list);
    struct uuid pledge;
    uint8_t *message;
    size_t size;

    if (list == NULL) {
        return;
    }
    if (cluster_is_formed(c)) {
        seed_list_messages(&c->id.founders, list);
        m.n_seeds = c->id.founders.n;
        m.cluster_id.data = c->id.cluster_id.bytes;
        m.cluster_id.len = sizeof c->id.cluster_id.bytes;
    } else {
        seed_list_messages(&c->formation.seeds, list);
        m.n_seeds = c->formation.seeds.n;
        if (c->id.pledge.n > 0) {
            pledge = seed_list_hash(&c->id.pledge);
            m.pledge.data = pledge.bytes;
            m.pledge.len = sizeof pledge.bytes;
        }
    }
    m.seeds = list->pointers;
    size = cairn__cluster__form_state__get_packed_size(&m);
    message = malloc(size);
    if (message != NULL) {
        cairn__cluster__form_state__pack(&m, message);
        /* if it is lost, the next message repeats it */
        (void)(transport_control(c->transport, node, CALL_FORM, message, size) == 0);
    }
    free(message);
    free(list);
}

static void tell_all(struct cluster *c)
{
    for (uint32_t i = 0; i < c->formation.seeds.n; i++) {
        struct cluster_peer *p = cluster_peers_find(c, c->formation.seeds.seeds[i].node);
        if (p != NULL && p->up) {
            tell(c, p->node);
        }
    }
}

/* ---- pledging and founding ----------------------------------------------------------------------------------- */

/* A pledge is binding. So it is given only when every seed is connected and reports the same disks. */
static bool may_pledge(const struct cluster *c)
{
    const struct formation *f = &c->formation;
    struct uuid hash;

    if (!seed_list_complete(&f->seeds)) {
        return false;
    }
    hash = seed_list_hash(&f->seeds);
    for (uint32_t i = 0; i < f->seeds.n; i++) {
        const struct cluster_peer *p = cluster_peers_find(c, f->seeds.seeds[i].node);
        if (f->seeds.seeds[i].node == c->node) {
            continue;
        }
        if (p == NULL || !p->up || p->formed || f->heard[i].mismatch || !uuid_equal(&f->heard[i].list, &hash)) {
            return false;
        }
    }
    return true;
}

static bool all_pledged(const struct cluster *c)
{
    const struct formation *f = &c->formation;
    struct uuid hash = seed_list_hash(&c->id.pledge);
    for (uint32_t i = 0; i < f->seeds.n; i++) {
        if (f->seeds.seeds[i].node != c->node && !uuid_equal(&f->heard[i].pledge, &hash) &&
            !(i + 1 == f->seeds.n && MUTANT(BOOTSTRAP_SEED_MISSING))) {
            return false;
        }
    }
    return true;
}

static void decide(struct cluster *c)
{
    struct formation *f = &c->formation;
    uint32_t rank = seed_list_rank(&f->seeds, c->node);
    char text[UUID_TEXT_SIZE];
    struct uuid hash;
    int rv;

    if (rank == UINT32_MAX) {
        return; /* not a seed: it joins the cluster that the seeds form */
    }
    if (c->id.pledge.n == 0) {
        if (!may_pledge(c)) {
            return;
        }
        rv = identity_write_pledge(&c->id, &f->seeds);
        if (rv != 0) {
            env_write_failed(c->env, "the identity file", rv);
        }
        hash = seed_list_hash(&f->seeds);
        log_event(c->env->logger, LOG_INFO, "form_pledged", "node=%u seeds=%u list=%s", c->node, f->seeds.n,
                  uuid_format(&hash, text));
        f->tell = true;
    }
    if (!all_pledged(c)) {
        return;
    }
    rv = identity_write_formed(&c->id, &c->id.pledge, rank < METADATA_VOTERS_MAX ? rank + 1 : 0,
                               rank < METADATA_VOTERS_MAX);
    if (rv != 0) {
        env_write_failed(c->env, "the identity file", rv);
    }
    log_event(c->env->logger, LOG_INFO, "form_founded", "node=%u rank=%u cluster=%s", c->node, rank,
              uuid_format(&c->id.cluster_id, text));
    mismatch_begin_probation(c);
    cluster_became_formed(c);
}

void formation_turn(struct cluster *c)
{
    if (cluster_is_formed(c)) {
        return;
    }
    if (c->formation.changed) {
        c->formation.changed = false;
        decide(c);
    }
    if (c->formation.tell) {
        c->formation.tell = false;
        tell_all(c);
    }
}

static void log_waiting(struct cluster *c)
{
    const struct formation *f = &c->formation;
    char waiting[256] = "";
    size_t at = 0;

    for (uint32_t i = 0; i < f->seeds.n && at < sizeof waiting - 32; i++) {
        const struct seed *seed = &f->seeds.seeds[i];
        const char *what = f->heard[i].mismatch               ? "other_seeds"
                           : uuid_is_nil(&seed->disk_id)      ? "no_answer_yet"
                           : uuid_is_nil(&f->heard[i].pledge) ? "no_pledge"
                                                              : NULL;
        if (seed->node != c->node && what != NULL) {
            at += (size_t)snprintf(waiting + at, sizeof waiting - at, "%s%u:%s", at > 0 ? "," : "", seed->node, what);
        }
    }
    log_event(c->env->logger, LOG_INFO, "form_waiting", "node=%u pledged=%d waiting_for=%s", c->node,
              c->id.pledge.n > 0, waiting);
}

void formation_tick(struct cluster *c, uint64_t now_ms)
{
    struct formation *f = &c->formation;
    if (cluster_is_formed(c)) {
        return;
    }
    if (now_ms >= f->next_tell_ms) {
        f->next_tell_ms = now_ms + CLUSTER_FORM_TELL_MS;
        f->tell = true;
        cluster_wake(c);
    }
    if (f->next_log_ms == 0) {
        f->next_log_ms = now_ms + CLUSTER_FORM_LOG_MS;
    } else if (now_ms >= f->next_log_ms) {
        f->next_log_ms = now_ms + CLUSTER_FORM_LOG_MS;
        log_waiting(c);
    }
}
