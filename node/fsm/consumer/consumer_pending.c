/* Offsets that consumer groups commit as part of transactions. They become visible when the transaction is committed.
 *
 * As in Kafka, they count in the order in which they were sent, not in the order of the transactions' ends: a later
 * commit of the same partition supersedes them, and deleting the offset or the group deletes them.
 *
 * After its end, the number of the transaction is remembered for a while: offsets that were verified before, and come
 * late, would otherwise wait for ever. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/fsm/consumer/consumer_state.h"
#include "proto/base/crc32c.h"
#include "proto/base/mutant.h"

#define PRODUCER_ID_SIZE 24 /* in a key, with the space and the NUL */

struct pending_commit *groups_find_pending(const struct consumer_groups *f, const char *group, int64_t producer_id)
{
    char key[PRODUCER_ID_SIZE + CONSUMER_NAME_MAX];
    struct pending_commit *p;
    int n = snprintf(key, sizeof key, "%lld %s", (long long)producer_id, group);
    HASH_FIND(hh, f->pending_table, key, (size_t)n, p);
    return p;
}

int groups_add_pending(struct consumer_groups *f, const char *group, int64_t producer_id, struct pending_commit **out)
{
    size_t key_size = PRODUCER_ID_SIZE + strlen(group);
    struct pending_commit *p = calloc(1, sizeof *p + key_size);
    int n;
    if (p == NULL) {
        return ERR_NOMEM;
    }
    p->item.group.id = blob_text(group);
    if (p->item.group.id == NULL) {
        free(p);
        return ERR_NOMEM;
    }
    p->producer_id = producer_id;
    list_init(&p->open_link);
    n = snprintf(p->key, key_size, "%lld %s", (long long)producer_id, group);
    HASH_ADD(hh, f->pending_table, key, (unsigned)n, p);
    if (p->hh.tbl == NULL) {
        blob_release(p->item.group.id);
        free(p);
        return ERR_NOMEM;
    }
    list_push_back(&f->pending, &p->link);
    *out = p;
    return 0;
}

void groups_set_pending_open(struct consumer_groups *f, struct pending_commit *p, bool open)
{
    assert(p->open == !list_empty(&p->open_link));
    p->open = open;
    list_remove(&p->open_link);
    if (open) {
        list_push_back(&f->pending_open, &p->open_link);
    }
}

struct pending_commit *groups_next_pending(const struct consumer_groups *f, const char *group,
                                           const struct pending_commit *previous)
{
    struct list *pos = previous == NULL ? f->pending_open.next : previous->open_link.next;

    for (; pos != &f->pending_open; pos = pos->next) {
        struct pending_commit *p = list_entry(pos, struct pending_commit, open_link);
        if (blob_is(p->item.group.id, group)) {
            return p;
        }
    }
    return NULL;
}

static void remove_pending(struct consumer_groups *f, struct pending_commit *p)
{
    list_remove(&p->open_link);
    HASH_DEL(f->pending_table, p);
    list_remove(&p->link);
    groups_clear_offsets(&p->item);
    blob_release(p->item.group.id);
    free(p);
}

void groups_clear_pending(struct consumer_groups *f)
{
    while (!list_empty(&f->pending)) {
        remove_pending(f, list_entry(f->pending.next, struct pending_commit, link));
    }
    assert(f->pending_table == NULL && list_empty(&f->pending_open));
}

static void forget_ended(struct consumer_groups *f)
{
    list_for_each_safe (pos, &f->pending) {
        struct pending_commit *p = list_entry(pos, struct pending_commit, link);
        if (!p->open && f->age.ms - p->ended_ms > CONSUMER_ENDED_KEPT_MS) {
            remove_pending(f, p);
        } else if (!p->open) {
            return; /* those that ended later are behind it */
        }
    }
}

/* ---- commands ---------------------------------------------------------------------------------------------------- */

/* The offsets go from the transaction to the group. */
static int publish(struct consumer_groups *f, struct pending_commit *p)
{
    struct consumer_groups_reply reply = {0};
    struct saved_item *item = groups_find_item(f, p->item.group.id->data);
    int rv;

    assert(p->open);
    if (item == NULL && p->item.group.n_offsets > 0) {
        rv = groups_add_item(f, p->item.group.id->data, &reply, &item);
        if (item == NULL) {
            return rv; /* there are too many groups: as if the group had been deleted since */
        }
    }
    return item == NULL ? 0 : groups_move_offsets(f, &p->item, item);
}

/* The group exists from its first offsets on, so that it can be deleted with them, and has room for them. */
static int reserve_group(struct consumer_groups *f, const Cairn__Command__ConsumerGroupCommit *commit,
                         struct consumer_groups_reply *reply)
{
    struct saved_item *item = groups_find_item(f, commit->group);

    if (item == NULL) {
        return groups_add_item(f, commit->group, reply, &item);
    }
    reply->error = groups_check_offsets(item, commit);
    return 0;
}

int groups_apply_pend(struct consumer_groups *f, const Cairn__Command__ConsumerGroupPend *c, uint64_t index,
                      struct consumer_groups_reply *reply)
{
    const Cairn__Command__ConsumerGroupCommit *commit = c->commit;
    struct pending_commit *p;
    int rv;

    if (commit == NULL || commit->group[0] == '\0' || strlen(commit->group) > CONSUMER_NAME_MAX) {
        reply->error = ERR_INVALID_GROUP;
        return 0;
    }
    reply->error = groups_fence(groups_find_item(f, commit->group), commit, true);
    p = groups_find_pending(f, commit->group, c->producer_id);
    if (reply->error == 0 && p != NULL && (c->number < p->number || (c->number == p->number && !p->open)) &&
        !MUTANT(PEND_AFTER_END)) {
        reply->error = ERR_TRANSACTION_STATE;
    }
    if (reply->error == 0) {
        reply->error = groups_check_offsets(p == NULL ? NULL : &p->item, commit);
    }
    rv = reply->error == 0 && c->ordered ? reserve_group(f, commit, reply) : 0;
    if (rv != 0 || reply->error != 0) {
        return rv;
    }
    if (p == NULL) {
        rv = groups_add_pending(f, commit->group, c->producer_id, &p);
        if (rv != 0) {
            return rv;
        }
    }
    if (p->open && p->number == c->number - 1 && c->commits_previous && !MUTANT(PEND_DROPS_PREVIOUS)) {
        rv = publish(f, p); /* these offsets have overtaken its marker */
        if (rv != 0) {
            return rv;
        }
    }
    if (!p->open || p->number != c->number) {
        groups_clear_offsets(&p->item);
        groups_set_pending_open(f, p, true);
        p->number = c->number;
    }
    rv = groups_set_offsets(&p->item, commit, f->age.ms, c->ordered ? index : 0);
    return rv == 0 && MUTANT(OFFSETS_BEFORE_MARKER) ? publish(f, p) : rv;
}

int groups_apply_settle(struct consumer_groups *f, const Cairn__Command__ConsumerGroupSettle *c)
{
    struct pending_commit *p;
    int rv;

    forget_ended(f);
    p = groups_find_pending(f, c->group, c->producer_id);
    if (p != NULL && p->number > c->number) {
        return 0; /* a marker of an earlier transaction comes again */
    }
    if (p == NULL) {
        if (c->group[0] == '\0' || strlen(c->group) > CONSUMER_NAME_MAX) {
            return 0;
        }
        rv = groups_add_pending(f, c->group, c->producer_id, &p);
        if (rv != 0) {
            return rv;
        }
    }
    if (p->open && p->number == c->number && c->commit) {
        rv = publish(f, p);
        if (rv != 0) {
            return rv;
        }
    }
    groups_clear_offsets(&p->item);
    groups_set_pending_open(f, p, false);
    p->number = c->number;
    p->ended_ms = f->age.ms;
    list_remove(&p->link);
    list_push_back(&f->pending, &p->link);
    return 0;
}

/* ---- lookups ----------------------------------------------------------------------------------------------------- */

int64_t consumer_groups_pending_number(const struct consumer_groups *f, const char *group, int64_t producer_id)
{
    const struct pending_commit *p = groups_find_pending(f, group, producer_id);

    return p != NULL && p->open ? p->number : 0;
}

bool consumer_groups_is_pending(const struct consumer_groups *f, const char *group, const struct uuid *topic,
                                int32_t partition)
{
    for (const struct pending_commit *p = groups_next_pending(f, group, NULL); p != NULL;
         p = groups_next_pending(f, group, p)) {
        if (topic == NULL || consumer_groups_offset(&p->item.group, topic, partition) != NULL) {
            return true;
        }
    }
    return false;
}

uint32_t groups_digest_pending(const struct consumer_groups *f)
{
    uint32_t sum = 0;
    list_for_each (pos, &f->pending) {
        const struct pending_commit *p = list_entry(pos, struct pending_commit, link);
        int64_t words[3] = {p->number, p->open, p->ended_ms};
        uint32_t crc = crc32c(0, p->key, strlen(p->key));
        sum += crc32c(crc, words, sizeof words) + groups_digest_offsets(&p->item);
    }
    return sum;
}
