#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/cluster/cluster_internal.h"
#include "node/cluster/leaders.h"
#include "proto/base/mutant.h"
#include "raft/transport/quality.h"

struct cluster_peer *cluster_peers_find(const struct cluster *c, uint32_t node)
{
    struct cluster_peer *p;
    HASH_FIND(hh, c->peers, &node, sizeof node, p);
    return p;
}

/* @disk_id NULL: only the node's id counts. */
static bool is_removed(const struct cluster *c, uint32_t node, const struct uuid *disk_id)
{
    char text[ERRMSG_SIZE];
    return metadata_check_tombstones(c->metadata.fsm, node, disk_id, text) != 0;
}

struct cluster_peer *cluster_peers_note(struct cluster *c, uint32_t node, const char *address)
{
    struct cluster_peer *p = cluster_peers_find(c, node);
    if (node == c->node || node == 0 || is_removed(c, node, NULL)) {
        return NULL;
    }
    if (p == NULL) {
        if (HASH_COUNT(c->peers) >= METADATA_NODES_MAX + CLUSTER_GUESTS_MAX) {
            return NULL;
        }
        p = calloc(1, sizeof *p);
        if (p == NULL) {
            return NULL;
        }
        p->node = node;
        HASH_ADD(hh, c->peers, node, sizeof p->node, p);
        if (p->hh.tbl == NULL) {
            free(p);
            return NULL;
        }
    }
    if (strcmp(p->address, address) != 0) {
        snprintf(p->address, sizeof p->address, "%s", address);
        p->changed = true;
        c->peers_changed = true;
        cluster_wake(c);
    }
    return p;
}

bool cluster_peers_known_disk(const struct cluster *c, uint32_t node, struct uuid *disk_id)
{
    const struct metadata_node *n = metadata_fsm_node(c->metadata.fsm, node);
    uint32_t rank = seed_list_rank(&c->id.founders, node);
    if (n != NULL) {
        *disk_id = n->disk_id;
        return true;
    }
    if (rank != UINT32_MAX) {
        *disk_id = c->id.founders.seeds[rank].disk_id;
        return true;
    }
    return false;
}

/* Does this node's own log say that a replica of the metadata group lives there? Known before any leader is. */
static bool has_metadata_replica(const struct cluster *c, uint32_t node)
{
    const struct core_config *config = c->metadata.group != NULL ? group_config(c->metadata.group) : NULL;

    for (uint32_t i = 0; config != NULL && i < config->n; i++) {
        if (group_address_node(config->members[i].address) == node) {
            return true;
        }
    }
    return false;
}

/* A node that has lost its metadata still knows the disks of the members that it has heard. */
static bool was_member(const struct cluster *c, const struct cluster_peer *p)
{
    const struct core_config *config = c->metadata.group != NULL ? group_config(c->metadata.group) : NULL;

    for (uint32_t i = 0; config != NULL && config->n == 0 && i < c->starts.known.n; i++) {
        if (uuid_equal(&c->starts.known.seen[i].disk_id, &p->disk_id)) {
            return true;
        }
    }
    return false;
}

/* Whether the metadata has issued this replica id after the entries that this node has applied. */
static bool admitted_later(const struct cluster *c, uint64_t metadata_replica)
{
    return metadata_replica >= metadata_fsm_issued(c->metadata.fsm);
}

static bool look_member(struct cluster *c, const struct cluster_peer *p)
{
    struct uuid disk_id;

    if (uuid_is_nil(&p->disk_id)) {
        return false;
    }
    if (cluster_peers_known_disk(c, p->node, &disk_id)) {
        return uuid_equal(&disk_id, &p->disk_id) || (p->in_cluster && admitted_later(c, p->metadata_replica)) ||
               MUTANT(RESUME_AFTER_WIPE);
    }
    /* Our copy of the metadata may lag, or wait for a leader that this very node has to elect. */
    return p->in_cluster && (uuid_equal(&p->vouched, &p->disk_id) || has_metadata_replica(c, p->node) ||
                             seed_list_find(&c->formation.seeds, p->node) != NULL || was_member(c, p));
}

bool cluster_peers_is_member(struct cluster *c, uint32_t node)
{
    struct cluster_peer *p = cluster_peers_find(c, node);

    if (p != NULL && !p->member) {
        p->member = look_member(c, p);
    }
    return (p != NULL && p->member) || MUTANT(STRANGERS_HEARD);
}

void cluster_peers_members(const struct cluster *c, struct member_messages *out)
{
    out->n = 0;
    for (uint32_t i = 0; i < metadata_fsm_nodes(c->metadata.fsm); i++) {
        const struct metadata_node *n = metadata_fsm_node_at(c->metadata.fsm, i);
        uint32_t rank = seed_list_rank(&c->id.founders, n->node);
        Cairn__Cluster__SeedIdentity *item = &out->items[out->n];
        if (rank != UINT32_MAX && uuid_equal(&c->id.founders.seeds[rank].disk_id, &n->disk_id) &&
            strcmp(c->id.founders.seeds[rank].address, n->peer_address) == 0) {
            continue;
        }
        cairn__cluster__seed_identity__init(item);
        item->node = n->node;
        item->peer_address = (char *)(uintptr_t)n->peer_address;
        item->disk_id.data = (uint8_t *)(uintptr_t)n->disk_id.bytes;
        item->disk_id.len = sizeof n->disk_id.bytes;
        out->pointers[out->n++] = item;
    }
}

void cluster_peers_tell_members(struct cluster *c, uint32_t node)
{
    Cairn__Cluster__Leaders m = leaders_message(c);
    struct member_messages members;
    uint8_t *message = NULL;
    size_t size;

    cluster_peers_members(c, &members);
    m.members = members.pointers;
    m.n_members = members.n;
    if (m.n_members > 0) {
        size = cairn__cluster__leaders__get_packed_size(&m);
        message = malloc(size);
    }
    if (message != NULL) {
        cairn__cluster__leaders__pack(&m, message);
        (void)(transport_control(c->transport, node, CALL_PEER_LEADERS, message, size) == 0); /* lost: said again */
    }
    free(message);
}

void cluster_peers_tell_all_members(struct cluster *c)
{
    struct cluster_peer *p;
    struct cluster_peer *next;

    HASH_ITER (hh, c->peers, p, next) {
        if (p->up) {
            cluster_peers_tell_members(c, p->node);
        }
    }
}

void cluster_peers_vouched(struct cluster *c, const Cairn__Cluster__SeedIdentity *m)
{
    struct cluster_peer *p = cluster_peers_find(c, m->node);

    if (m->disk_id.len != sizeof p->vouched.bytes) {
        return;
    }
    if (p == NULL) {
        p = cluster_peers_note(c, m->node, m->peer_address);
    }
    if (p != NULL) {
        memcpy(p->vouched.bytes, m->disk_id.data, m->disk_id.len);
    }
}

static uint32_t count_guests(const struct cluster *c)
{
    uint32_t n = 0;
    struct uuid disk_id;
    for (struct cluster_peer *p = c->peers; p != NULL; p = p->hh.next) {
        n += !cluster_peers_known_disk(c, p->node, &disk_id);
    }
    return n;
}

/* @peer has the id of a member, whose disk is @disk_id, but it has another disk. */
static int admit_other_disk(struct cluster *c, const struct transport_identity *peer, const struct uuid *disk_id,
                            char *text)
{
    const struct metadata_node *n = metadata_fsm_node(c->metadata.fsm, peer->node);
    bool empty = uuid_is_nil(&peer->cluster_id);
    char known[UUID_TEXT_SIZE];
    char told[UUID_TEXT_SIZE];

    if ((empty ? n != NULL && n->replacing : admitted_later(c, peer->metadata_replica)) || MUTANT(RESUME_AFTER_WIPE)) {
        return 0;
    }
    snprintf(text, ERRMSG_SIZE,
             "node %u is known with disk %s, this is %s: its data directory was emptied or replaced; bring the "
             "old one back, or run \"cairn node replace %u\"",
             peer->node, uuid_format(disk_id, known), uuid_format(&peer->disk_id, told), peer->node);
    /* Just after a start, the metadata may lack the operator's command. Then the node tries again. */
    return empty && !c->metadata.confirmed && env_now_ms(c->env) - c->started_ms < CLUSTER_JOIN_TIMEOUT_MS
               ? ERR_NOT_FORMED
               : ERR_DISK_WIPED;
}

static int admit_formed(struct cluster *c, const struct transport_identity *peer, char *text)
{
    struct uuid disk_id;
    int rv = metadata_check_tombstones(c->metadata.fsm, peer->node, &peer->disk_id, text);

    if (rv != 0) {
        return rv;
    }
    if (cluster_peers_known_disk(c, peer->node, &disk_id)) {
        return uuid_equal(&disk_id, &peer->disk_id) ? 0 : admit_other_disk(c, peer, &disk_id, text);
    }
    if (!uuid_is_nil(&peer->cluster_id)) {
        return 0; /* another member has admitted it, and our metadata is old */
    }
    if (cluster_peers_find(c, peer->node) == NULL && count_guests(c) >= CLUSTER_GUESTS_MAX) {
        snprintf(text, ERRMSG_SIZE, "%d nodes are joining already", CLUSTER_GUESTS_MAX);
        return ERR_BUSY;
    }
    return 0;
}

int cluster_peers_admit(void *data, const struct transport_identity *peer, char *text)
{
    struct cluster *c = data;
    struct cluster_peer *p;
    int rv;

    if (c->closing || c->refused) {
        snprintf(text, ERRMSG_SIZE, "node %u is shutting down", c->node);
        return ERR_SHUTDOWN;
    }
    rv = cluster_is_formed(c) ? admit_formed(c, peer, text) : formation_admit(c, peer, text);
    if (rv != 0) {
        return rv;
    }
    p = cluster_peers_find(c, peer->node);
    /* Use the address that the node itself reports, unless the present address works, or the cluster is not formed yet
     * and the address is in the list of seeds. */
    if (p == NULL || (!p->up && (cluster_is_formed(c) || seed_list_find(&c->formation.seeds, peer->node) == NULL))) {
        p = cluster_peers_note(c, peer->node, peer->peer_address);
        if (p == NULL) {
            snprintf(text, ERRMSG_SIZE, "node %u knows too many peers", c->node);
            return ERR_BUSY;
        }
    }
    if (peer->dialled) { /* what a caller says of itself must be confirmed where it is dialled */
        bool is_same_start = p->boot == peer->boot && uuid_equal(&p->disk_id, &peer->disk_id);
        if (!is_same_start && !uuid_is_nil(&p->disk_id) && cluster_leaders_restarted(c, p->node)) {
            p->ignored = true; /* ask it again: it may have announced a new leadership already */
        }
        p->formed = p->formed && uuid_equal(&p->disk_id, &peer->disk_id);
        p->disk_id = peer->disk_id;
        p->boot = peer->boot;
        p->newcomer = cluster_is_formed(c) && uuid_is_nil(&peer->cluster_id);
        p->metadata_replica = peer->metadata_replica;
        p->start = peer->start;
        p->in_cluster = cluster_is_formed(c) && uuid_equal(&peer->cluster_id, &c->id.cluster_id);
        p->member = false;
    }
    p->heard_ms = env_now_ms(c->env);
    return 0;
}

/* Whether this node has reason to expect a member of its cluster at the address of @node. */
static bool is_expected(struct cluster *c, uint32_t node)
{
    const struct cluster_peer *p = cluster_peers_find(c, node);
    struct uuid disk_id;

    return cluster_peers_known_disk(c, node, &disk_id) || seed_list_find(&c->formation.seeds, node) != NULL ||
           (p != NULL && !uuid_is_nil(&p->vouched));
}

void cluster_peers_refused(void *data, uint32_t node, int err, const char *text)
{
    struct cluster *c = data;
    struct cluster_peer *p = cluster_peers_find(c, node);
    uint32_t refusing = 0;

    /* One member is enough for these. A tombstone is committed. A later state of this disk may have been seen by only
     * one member, and the promises of that state are forgotten all the same. */
    if (err == ERR_NODE_REMOVED || (err == ERR_STALE_BOOT && cluster_is_formed(c))) {
        if (is_expected(c, node) && !(err == ERR_STALE_BOOT && MUTANT(ONE_REFUSAL_IGNORED))) {
            cluster_refuse(c, err, text);
        }
        return;
    }
    if (!cluster_is_formed(c)) {
        /* If another member has let this disk in, the answer to the join decides. */
        if ((err == ERR_DISK_WIPED && c->join.founders.n == 0) || err == ERR_STALE_BOOT || err == ERR_REFUSED) {
            cluster_refuse(c, err, text);
        }
        return;
    }
    if (p != NULL && err == ERR_CLUSTER_MISMATCH) {
        p->other_cluster_ms = env_now_ms(c->env);
    }
    if (p == NULL || err != ERR_DISK_WIPED) {
        return;
    }
    /* One confused peer must not stop a healthy node. This node stops only if most peers refuse it and it has not taken
     * part in the cluster since its start. */
    p->refuses_us = true;
    for (p = c->peers; p != NULL; p = p->hh.next) {
        refusing += p->refuses_us && !p->up;
    }
    if (!c->metadata.confirmed && 2 * refusing > HASH_COUNT(c->peers)) {
        cluster_refuse(c, err, text);
    }
}

void cluster_peers_link(void *data, uint32_t node, bool up)
{
    struct cluster *c = data;
    struct cluster_peer *p = cluster_peers_find(c, node);
    if (p == NULL) {
        return;
    }
    p->up = up;
    p->up_ms = up ? env_now_ms(c->env) : 0;
    p->met = false;
    if (up) {
        p->refuses_us = false;
        p->other_cluster_ms = 0;
        c->peers_changed = true;
        c->calls.kick = true;
        c->clock.heard = true; /* its clock may be known from an earlier link, and counts from now on */
    } else {
        c->starts.changed |= c->starts.advanced; /* its disk may be restored next, and this node restarted */
        cluster_calls_link_down(c, node);
        log_ends_link_down(c, node);
        asks_link_down(c, node);
        formation_link_down(c, node);
    }
    cluster_wake(c);
}

/* A node's registration has changed, or is seen for the first time. */
static void follow_node(struct cluster *c, const struct metadata_node *n)
{
    struct cluster_peer *p = cluster_peers_find(c, n->node);
    bool first = p == NULL || p->registered[0] == '\0';

    if (p != NULL && strcmp(p->registered, n->peer_address) == 0) {
        return;
    }
    /* Addresses from the configuration, and addresses that work, have priority over old metadata that is being
     * replayed. */
    if (p == NULL || !first || (!p->up && seed_list_find(&c->formation.seeds, n->node) == NULL)) {
        p = cluster_peers_note(c, n->node, n->peer_address);
    }
    if (p != NULL) {
        snprintf(p->registered, sizeof p->registered, "%s", n->peer_address);
    }
}

static void drop(struct cluster *c, struct cluster_peer *p)
{
    transport_peer_remove(c->transport, p->node);
    cluster_peers_link(c, p->node, false);
    (void)cluster_leaders_restarted(c, p->node); /* if it returns on a new disk, nothing tells that it has restarted */
    if (p->presence.under_way) {
        cluster_ask_cancel(&p->presence.ask);
    }
    HASH_DEL(c->peers, p);
    free(p->parts.bytes);
    free(p->full_groups.exceptions);
    free(p);
}

void cluster_peers_follow_metadata(struct cluster *c)
{
    struct cluster_peer *p;
    struct cluster_peer *next;
    char text[ERRMSG_SIZE];

    if (metadata_check_tombstones(c->metadata.fsm, c->node, &c->id.disk_id, text) != 0) {
        cluster_refuse(c, ERR_NODE_REMOVED, text);
        return;
    }
    HASH_ITER (hh, c->peers, p, next) {
        if (is_removed(c, p->node, &p->disk_id)) {
            log_event(c->env->logger, LOG_INFO, "peer_removed", "node=%u", p->node);
            drop(c, p);
        }
    }
    for (uint32_t i = 0; i < metadata_fsm_nodes(c->metadata.fsm); i++) {
        const struct metadata_node *n = metadata_fsm_node_at(c->metadata.fsm, i);
        if (n->node != c->node) {
            follow_node(c, n);
        }
    }
}

void cluster_peers_turn(struct cluster *c)
{
    struct cluster_peer *p;
    struct cluster_peer *next;

    if (!c->peers_changed) {
        return;
    }
    c->peers_changed = false;
    HASH_ITER (hh, c->peers, p, next) {
        if (p->changed) {
            int rv = transport_peer_set(c->transport, p->node, p->address);
            p->changed = false;
            if (rv != 0) {
                log_event(c->env->logger, LOG_WARN, "peer_address_unusable", "node=%u address=%s err=%s", p->node,
                          p->address, err_name(rv));
            }
        }
        if (p->up && !p->met) {
            p->met = true;
            c->formation.tell = true;    /* an unformed node sends its state */
            c->formation.changed = true; /* this may be the seed that was missing */
            leaders_tell_all(c, p->node);
            cluster_peers_tell_members(c, p->node);
        }
    }
}

void cluster_peers_tick(struct cluster *c, uint64_t now_ms)
{
    struct cluster_peer *p;
    struct cluster_peer *next;
    struct uuid disk_id;

    if (!cluster_is_formed(c)) {
        return;
    }
    HASH_ITER (hh, c->peers, p, next) {
        if (p->heard_ms != 0 && now_ms - p->heard_ms > CLUSTER_GUEST_MS && uuid_is_nil(&p->vouched) &&
            !cluster_peers_known_disk(c, p->node, &disk_id) && seed_list_find(&c->formation.seeds, p->node) == NULL) {
            log_event(c->env->logger, LOG_INFO, "guest_forgotten", "node=%u", p->node);
            drop(c, p);
        }
    }
}

void cluster_peers_free(struct cluster *c)
{
    struct cluster_peer *p;
    struct cluster_peer *next;
    HASH_ITER (hh, c->peers, p, next) {
        HASH_DEL(c->peers, p);
        free(p->parts.bytes);
        free(p->full_groups.exceptions);
        free(p);
    }
}

bool cluster_node_alive(const struct cluster *c, uint32_t node)
{
    const struct cluster_peer *p = cluster_peers_find(c, node);
    return node == c->node ||
           (p != NULL && p->up && !p->newcomer && transport_peer_silent_ms(c->transport, node) < CLUSTER_ALIVE_MS);
}

bool cluster_node_up_for(const struct cluster *c, uint32_t node, uint32_t ms)
{
    const struct cluster_peer *p = cluster_peers_find(c, node);
    return p != NULL && p->up && env_now_ms(c->env) - p->up_ms >= ms && cluster_node_alive(c, node) &&
           (transport_peer_quality(c->transport, node).steady_ms >= ms || MUTANT(BREAK_KEEPS_UPTIME));
}

bool cluster_node_presumed_alive(const struct cluster *c, uint32_t node)
{
    return cluster_node_alive(c, node) || env_now_ms(c->env) - c->started_ms < CLUSTER_ALIVE_MS;
}
