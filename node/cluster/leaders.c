/* Who leads which group. This is never stored: each node announces the groups that it leads at every change and once a
 * minute, and also when it stops leading one. The newer term wins. */
#include "node/cluster/leaders.h"

#include <stdlib.h>

#include "node/cluster/cluster_internal.h"
#include "node/cluster/condition.h"
#include "node/cluster/outages.h"
#include "node/shard/disk_watch.h"
#include "node/shard/shard_map.h"

/* How far a promotion or a restore raises a term. Elections raise it less, and a forced recovery more. */
#define SKIPPED_TERMS_MIN 100
#define SKIPPED_TERMS_MAX 200000

void leaders_init(struct cluster *c)
{
    list_init(&c->leaders.announce);
    list_init(&c->leaders.led);
}

static struct leader *find(const struct cluster *c, uint64_t group)
{
    struct leader *l;
    HASH_FIND(hh, c->leaders.table, &group, sizeof group, l);
    return l;
}

static struct leader *find_or_make(struct cluster *c, uint64_t group)
{
    struct leader *l = find(c, group);
    if (l != NULL || HASH_COUNT(c->leaders.table) >= CLUSTER_LEADERS_MAX) {
        return l;
    }
    l = calloc(1, sizeof *l);
    if (l == NULL) {
        return NULL;
    }
    l->group = group;
    list_init(&l->announce);
    list_init(&l->led);
    HASH_ADD(hh, ROUTING_WRITE(c->shards, c->leaders.table), group, sizeof l->group, l);
    if (l->hh.tbl == NULL) {
        free(l);
        return NULL;
    }
    return l;
}

static void drop(struct cluster *c, struct leader *l)
{
    c->leaders.own -= l->node == c->node;
    list_remove(&l->announce);
    list_remove(&l->led);
    HASH_DEL(ROUTING_WRITE(c->shards, c->leaders.table), l);
    free(l);
}

/* A leader that skips terms may stop before the other replicas hear of that. They then elect one in a far lower term,
 * and go on from there. */
static bool is_abandoned(const struct leader *l, uint64_t term)
{
    return l->node == 0 && l->term - term >= SKIPPED_TERMS_MIN && l->term - term <= SKIPPED_TERMS_MAX;
}

void leaders_note(struct cluster *c, uint64_t group, uint64_t term, uint32_t node)
{
    struct leader *l;
    bool resigned; /* this node led the group and knows no successor; other nodes cannot notice this by themselves */

    if (metadata_fsm_group_deleted(c->metadata.fsm, group)) {
        return;
    }
    l = find_or_make(c, group);
    /* A term has only one leader. If a follower has lost contact with it (node 0), this says nothing about the leader.
     * But if this node itself stops leading, that counts. */
    if (l == NULL || (term < l->term && (node == 0 || !is_abandoned(l, term))) ||
        (term == l->term && node == 0 && l->node != c->node)) {
        return;
    }
    if (l->term == term && l->node == node) {
        return;
    }
    /* calls to the metadata group try other nodes anyway */
    resigned = node == 0 && l->node == c->node && group != METADATA_GROUP;
    if (node != l->node) {
        outages_note_deposed(c, group, l->node);
    }
    c->leaders.own += node == c->node;
    c->leaders.own -= l->node == c->node;
    ROUTING_WRITE(c->shards, l->term) = term;
    ROUTING_WRITE(c->shards, l->node) = node;
    list_remove(&l->led);
    if (node == c->node) {
        l->gain = ++c->leaders.gains;
        list_push_back(&c->leaders.led, &l->led);
    }
    list_remove(&l->announce);
    if (node == c->node || resigned) {
        list_push_back(&c->leaders.announce, &l->announce);
        cluster_wake(c);
    }
    if (group == METADATA_GROUP) {
        c->calls.kick = true;
        cluster_wake(c);
    }
}

void cluster_leader_deny(struct cluster *c, uint64_t group)
{
    struct leader *l = metadata_fsm_group_deleted(c->metadata.fsm, group) ? NULL : find_or_make(c, group);

    if (l != NULL && l->node == 0) {
        list_remove(&l->announce);
        list_push_back(&c->leaders.announce, &l->announce);
        cluster_wake(c);
    }
}

/* @node does not lead @group any more, and knows no other leader. @term 0: it has known none since its start. */
static void leader_resigned(struct cluster *c, uint64_t group, uint64_t term, uint32_t node)
{
    struct leader *l = find(c, group);

    if (l != NULL && l->node == node && node != c->node && (term == 0 || term >= l->term)) {
        outages_note_deposed(c, group, node);
        ROUTING_WRITE(c->shards, l->term) = term != 0 ? term : l->term;
        ROUTING_WRITE(c->shards, l->node) = 0;
    }
}

bool cluster_leaders_restarted(struct cluster *c, uint32_t node)
{
    bool any = false;

    for (struct leader *l = c->leaders.table; l != NULL && node != c->node; l = l->hh.next) {
        if (l->node == node) {
            ROUTING_WRITE(c->shards, l->node) = 0;
            any = true;
        }
    }
    return any;
}

uint32_t cluster_leader_of(const struct cluster *c, uint64_t group, uint64_t *term)
{
    const struct leader *l = find(c, group);
    if (term != NULL) {
        *term = l == NULL ? 0 : l->term;
    }
    return l == NULL ? 0 : l->node;
}

uint64_t cluster_copied_below(const struct cluster *c, uint64_t group)
{
    const struct leader *l = find(c, group);

    return l == NULL ? 0 : l->copied_below;
}

void cluster_note_copied(struct cluster *c, uint64_t group, uint64_t below)
{
    struct leader *l = find(c, group);

    if (l == NULL || below <= l->copied_below) {
        return;
    }
    l->copied_below = below;
    if (l->node == c->node && list_empty(&l->announce)) {
        list_push_back(&c->leaders.announce, &l->announce);
        cluster_wake(c);
    }
}

bool cluster_led_next(const struct cluster *c, const struct leader **at, uint64_t *group)
{
    struct list *next = *at == NULL ? c->leaders.led.next : (*at)->led.next;
    const struct leader *l = next == &c->leaders.led ? NULL : list_entry(next, struct leader, led);

    *at = l;
    *group = l == NULL ? 0 : l->group;
    return l != NULL;
}

uint64_t cluster_led_gains(const struct cluster *c)
{
    return c->leaders.gains;
}

const struct leader *cluster_led_since(const struct cluster *c, uint64_t gains)
{
    for (struct list *pos = c->leaders.led.prev; gains > 0 && pos != &c->leaders.led; pos = pos->prev) {
        const struct leader *l = list_entry(pos, struct leader, led);
        if (l->gain <= gains) {
            return l;
        }
    }
    return NULL;
}

uint32_t cluster_led(const struct cluster *c)
{
    return c->leaders.own;
}

void cluster_leader_forget(struct cluster *c, uint64_t group)
{
    struct leader *l = find(c, group);
    if (l != NULL) {
        drop(c, l);
    }
}

static int compare_groups(const void *left, const void *right)
{
    uint64_t a = *(const uint64_t *)left;
    uint64_t b = *(const uint64_t *)right;

    return (a > b) - (a < b);
}

/* Takes the array out of @m. */
static void take_full_groups(struct cluster_peer *p, Cairn__Cluster__FullGroups *m)
{
    free(p->full_groups.exceptions);
    p->full_groups.exceptions = m->exceptions;
    p->full_groups.n = m->n_exceptions;
    p->full_groups.all = m->all;
    m->exceptions = NULL;
    m->n_exceptions = 0;
}

void leaders_receive(struct cluster *c, uint32_t node, const uint8_t *message, size_t size)
{
    struct cluster_peer *p = cluster_peers_find(c, node);
    Cairn__Cluster__Leaders *m;

    if (!cluster_is_formed(c)) {
        return;
    }
    m = cairn__cluster__leaders__unpack(NULL, size, message);
    if (m == NULL) {
        return;
    }
    if (p != NULL) {
        p->shards = m->shards <= SHARDS_MAX ? m->shards : 0;
        p->full_shards = p->shards > 0 ? m->full_shards : 0;
        p->room = m->room < RANK_ROOM_NONE ? (enum rank_room)m->room : RANK_ROOM_NONE;
        p->link_cut = m->link_cut;
        p->has_still_log = m->has_still_log;
        p->current_ms = p->starting ? env_now_ms(c->env) : p->current_ms;
        p->starting = m->starting && !m->serving;
        p->awaits_disk = m->awaits_disk;
    }
    if (p != NULL && m->full_groups != NULL) {
        take_full_groups(p, m->full_groups);
    }
    missed_receive(c, node, m);
    if (m->again) {
        leaders_tell_all(c, node);
    }
    for (size_t i = 0; i < m->n_hints; i++) {
        const Cairn__Cluster__LeaderHint *hint = m->hints[i];
        /* A node only speaks for itself. No term is above Raft's own limit: none could follow it. */
        if (hint->node == node && hint->term <= INT32_MAX) {
            leaders_note(c, hint->group, hint->term, hint->node);
            cluster_note_copied(c, hint->group, hint->copied_below);
        } else if (hint->node == 0) {
            leader_resigned(c, hint->group, hint->term, node);
        }
    }
    for (size_t i = 0; i < m->n_members; i++) {
        cluster_peers_vouched(c, m->members[i]);
    }
    cairn__cluster__leaders__free_unpacked(m, NULL);
}

/* ---- announcing leaders -------------------------------------------------------------------------------------- */

struct hints {
    Cairn__Cluster__LeaderHint items[CLUSTER_HINTS_MAX];
    Cairn__Cluster__LeaderHint *pointers[CLUSTER_HINTS_MAX];
    size_t n;
    Cairn__Cluster__FullGroups full_groups;
    uint64_t exceptions[CLUSTER_FULL_EXCEPTIONS_MAX];
};

Cairn__Cluster__Leaders leaders_message(const struct cluster *c)
{
    Cairn__Cluster__Leaders m = CAIRN__CLUSTER__LEADERS__INIT;

    m.full_shards = c->leaders.full_shards;
    m.has_still_log = m.full_shards != 0 && !c->closing && cluster_node_has_still_log(c, c->node);
    m.room = c->leaders.room;
    m.shards = c->id.shards;
    m.link_cut = c->link_cut.is_cut;
    m.starting = !c->metadata.current;
    m.awaits_disk = cluster_node_awaits_disk(c, c->node);
    return m;
}

static Cairn__Cluster__FullGroups *describe_full_groups(const struct cluster *c, struct hints *h)
{
    size_t n = shard_map_exceptions(c->shards, c->leaders.full_shards, h->exceptions, CLUSTER_FULL_EXCEPTIONS_MAX);

    cairn__cluster__full_groups__init(&h->full_groups);
    h->full_groups.all = n > CLUSTER_FULL_EXCEPTIONS_MAX;
    h->full_groups.n_exceptions = h->full_groups.all ? 0 : n;
    h->full_groups.exceptions = h->exceptions;
    qsort(h->exceptions, h->full_groups.n_exceptions, sizeof h->exceptions[0], compare_groups);
    return &h->full_groups;
}

/* Send to one node, or to all connected ones (@node 0). */
static void send_hints(struct cluster *c, uint32_t node, struct hints *h)
{
    Cairn__Cluster__Leaders m = leaders_message(c);
    uint8_t *message;
    size_t size;

    if (c->leaders.full_shards != 0 && !c->closing) {
        m.full_groups = describe_full_groups(c, h);
    }
    m.hints = h->pointers;
    m.n_hints = h->n;
    h->n = 0;
    size = cairn__cluster__leaders__get_packed_size(&m);
    message = malloc(size);
    if (message == NULL) {
        return;
    }
    cairn__cluster__leaders__pack(&m, message);
    for (struct cluster_peer *p = c->peers; p != NULL; p = p->hh.next) {
        if (p->up && (node == 0 || p->node == node) &&
            transport_control(c->transport, p->node, CALL_PEER_LEADERS, message, size) != 0) {
            continue; /* the leaders are announced again within a minute */
        }
    }
    free(message);
}

static void add_hint(struct cluster *c, uint32_t node, struct hints *h, const struct leader *l)
{
    Cairn__Cluster__LeaderHint *hint = &h->items[h->n];
    cairn__cluster__leader_hint__init(hint);
    hint->group = l->group;
    hint->term = l->term;
    hint->node = l->node;
    hint->copied_below = l->copied_below;
    h->pointers[h->n++] = hint;
    if (h->n == CLUSTER_HINTS_MAX) {
        send_hints(c, node, h);
    }
}

void leaders_tell_all(struct cluster *c, uint32_t node)
{
    struct hints *h = malloc(sizeof *h);

    if (h == NULL) {
        return;
    }
    h->n = 0;
    list_for_each (pos, &c->leaders.led) {
        add_hint(c, node, h, list_entry(pos, struct leader, led));
    }
    send_hints(c, node, h); /* also without hints: the peer may remember that this node was full */
    free(h);
}

void leaders_tell_fitness(struct cluster *c)
{
    struct hints *h = malloc(sizeof *h);
    if (h != NULL) { /* otherwise peers are told within a minute */
        h->n = 0;
        send_hints(c, 0, h);
        free(h);
    }
}

void leaders_note_full(struct cluster *c, uint32_t shard, bool full)
{
    c->leaders.full_shards = full ? c->leaders.full_shards | 1u << shard : c->leaders.full_shards & ~(1u << shard);
    leaders_tell_fitness(c);
}

bool cluster_node_starting(const struct cluster *c, uint32_t node)
{
    const struct cluster_peer *p = cluster_peers_find(c, node);
    return node == c->node ? !c->metadata.current : p != NULL && p->starting;
}

uint32_t cluster_serving_peers(const struct cluster *c, uint32_t ms, uint32_t nodes[METADATA_MEMBERS_MAX])
{
    uint32_t n = 0;

    for (const struct cluster_peer *p = c->peers; p != NULL && n < METADATA_MEMBERS_MAX; p = p->hh.next) {
        if (!p->starting && env_now_ms(c->env) - p->current_ms >= ms && cluster_node_up_for(c, p->node, ms)) {
            nodes[n++] = p->node;
        }
    }
    return n;
}

bool cluster_node_full(const struct cluster *c, uint32_t node)
{
    const struct cluster_peer *p = cluster_peers_find(c, node);
    return node == c->node ? c->leaders.full_shards != 0 : p != NULL && p->full_shards != 0;
}

enum rank_room cluster_node_room(const struct cluster *c, uint32_t node)
{
    const struct cluster_peer *p = cluster_peers_find(c, node);

    if (cluster_node_full(c, node)) {
        return RANK_ROOM_NONE;
    }
    if (node == c->node) {
        return c->leaders.room;
    }
    return p != NULL ? p->room : RANK_ROOM_ENOUGH;
}

bool cluster_node_has_still_log(const struct cluster *c, uint32_t node)
{
    const struct cluster_peer *p = cluster_peers_find(c, node);

    for (uint32_t i = 0; node == c->node && i < c->id.shards; i++) {
        if (shards_condition(c->shards, i).is_still) {
            return true;
        }
    }
    return (p != NULL && p->has_still_log && cluster_node_alive(c, node)) ||
           (cluster_node_condition(c, node) & (NODE_DISK_HANGS | NODE_SHARD_BLOCKED)) != 0;
}

bool cluster_node_has_log_with_room(const struct cluster *c, uint32_t node)
{
    const struct cluster_peer *p = cluster_peers_find(c, node);

    if (node == c->node) {
        return (uint32_t)__builtin_popcount(c->leaders.full_shards) < c->id.shards;
    }
    return p != NULL && (uint32_t)__builtin_popcount(p->full_shards) < p->shards;
}

bool cluster_shard_full(const struct cluster *c, uint32_t shard)
{
    return (c->leaders.full_shards >> shard & 1) != 0;
}

bool cluster_log_full(const struct cluster *c, uint32_t node, uint64_t group)
{
    const struct cluster_peer *p;

    if (node == c->node) {
        return cluster_shard_full(c, shard_map_find(c->shards, group));
    }
    p = cluster_peers_find(c, node);
    if (p == NULL || p->full_shards == 0) {
        return false;
    }
    bool by_default = (p->full_shards >> (group % p->shards) & 1) != 0;
    bool is_exception = p->full_groups.n > 0 && bsearch(&group, p->full_groups.exceptions, p->full_groups.n,
                                                        sizeof group, compare_groups) != NULL;
    return p->full_groups.all || by_default != is_exception;
}

void leaders_turn(struct cluster *c)
{
    struct hints *h;
    struct list *pos;
    if (c->leaders.full_shards != 0 && c->leaders.map_revision != shard_map_revision(c->shards)) {
        c->leaders.map_revision = shard_map_revision(c->shards);
        leaders_tell_fitness(c); /* a replica may have left a full log for another one */
    }
    if (list_empty(&c->leaders.announce)) {
        return;
    }
    h = malloc(sizeof *h);
    if (h == NULL) {
        return;
    }
    h->n = 0;
    while ((pos = list_pop_front(&c->leaders.announce)) != NULL) {
        add_hint(c, 0, h, list_entry(pos, struct leader, announce));
    }
    if (h->n > 0) {
        send_hints(c, 0, h);
    }
    free(h);
}

static void drop_deleted(struct cluster *c)
{
    struct leader *l;
    struct leader *next;
    HASH_ITER (hh, c->leaders.table, l, next) {
        if (metadata_fsm_group_deleted(c->metadata.fsm, l->group)) {
            drop(c, l);
        }
    }
}

static void ask_again(struct cluster *c, struct cluster_peer *p)
{
    Cairn__Cluster__Leaders m = leaders_message(c);
    uint8_t message[64];

    m.again = true;
    p->ignored = transport_control(c->transport, p->node, CALL_PEER_LEADERS, message,
                                   cairn__cluster__leaders__pack(&m, message)) != 0;
}

/* As in a plan, all disks of the node count together. */
static void announce_room(struct cluster *c)
{
    int64_t shards = shards_count(c->shards);
    int64_t percents = 0;

    for (uint32_t i = 0; i < shards; i++) {
        percents += shard_map_load(c->shards, i).live_percent;
    }
    enum rank_room room = node_rank_room(percents <= shards * ROOM_FIT_PERCENT, percents, shards * 100);
    if (room != c->leaders.room) {
        c->leaders.room = room;
        leaders_tell_fitness(c);
    }
}

void leaders_tick(struct cluster *c, uint64_t now_ms)
{
    announce_room(c);
    for (struct cluster_peer *p = c->peers; p != NULL; p = p->hh.next) {
        if (p->ignored && p->up && cluster_peers_is_member(c, p->node)) {
            ask_again(c, p);
        }
    }
    if (now_ms >= c->leaders.next_all_ms) {
        if (c->leaders.next_all_ms != 0) {
            drop_deleted(c);
            leaders_tell_all(c, 0);
        }
        c->leaders.next_all_ms =
            now_ms + CLUSTER_LEADERS_ALL_MS / 2 + env_random(c->env) % (CLUSTER_LEADERS_ALL_MS / 2);
    }
}

void leaders_free(struct cluster *c)
{
    struct leader *l;
    struct leader *next;
    HASH_ITER (hh, c->leaders.table, l, next) {
        drop(c, l);
    }
}
