#include "node/fsm/queue/queue_check.h"

#include <string.h>

static const char *check_item(const struct queue *q, uint32_t i)
{
    const struct queue_item *item = &q->items[i];
    enum queue_state state = q->states[i];
    bool finished = state == QUEUE_DONE || state == QUEUE_REMEMBERED;
    uint32_t follower = item->follower;

    if (state >= QUEUE_STATES || state == QUEUE_LOST) {
        return "a queue item has an invalid state";
    }
    /* Items are found by binary search, and a record from @next on would be added a second time. */
    if (item->offset >= q->next || (i > 0 && item->offset <= q->items[i - 1].offset)) {
        return "the items of a queue are out of order, or not before its next offset";
    }
    /* The start offset of the group, and so its lag, is the offset of this item. */
    if (i <= q->first && finished != (i < q->first)) {
        return "a queue does not start at its first unfinished item";
    }
    /* A new leader locks these records again. */
    if (item->lock != 0 && (!queue_is_open(state) || state == QUEUE_BEHIND)) {
        return "a record that no member can have has a stored lock";
    }
    /* The next record of a key waits exactly as long as this one is open. */
    if (follower != 0 && (!queue_is_open(state) || follower <= i || follower >= q->n ||
                          q->states[follower] != QUEUE_BEHIND || q->items[follower].key != item->key)) {
        return "the next record of a key does not wait for the open one before it";
    }
    return NULL;
}

static const char *check_items(const struct queue *q)
{
    uint32_t counts[QUEUE_STATES] = {0};
    uint32_t followers = 0;

    if (q->first > q->n || q->n > q->capacity) {
        return "the items of a queue do not fit its arrays";
    }
    for (uint32_t i = 0; i < q->n; i++) {
        const char *broken = check_item(q, i);
        if (broken != NULL) {
            return broken;
        }
        counts[q->states[i]]++;
        followers += q->items[i].follower != 0;
    }
    /* queue_next() does not search for a state whose count is 0. */
    if (memcmp(counts, q->counts, sizeof counts) != 0) {
        return "the counts of a queue differ from its items";
    }
    /* Nothing else would ever release it. */
    if (followers != counts[QUEUE_BEHIND]) {
        return "a record waits for an earlier one of its key, but none is open";
    }
    return NULL;
}

static const char *check_queue(const struct queues *set, const struct queue *q, int64_t high_watermark)
{
    /* Members get only committed records (I4). */
    if (q->next > high_watermark) {
        return "a queue is beyond the high watermark";
    }
    /* An epoch or a transfer number that is issued again would make a stale request look current. */
    if (q->epoch > set->serial || q->move > set->serial) {
        return "a queue has a number that was not issued yet";
    }
    /* A new leader repeats the transfer from these fields, and only its end finishes the records. */
    if ((q->move == 0) != (q->target == 0) || (q->move == 0 && q->counts[QUEUE_MOVING] > 0)) {
        return "a transfer to a retry or dead-letter topic lacks its number or its target";
    }
    /* Later drops would not be reported. */
    if (q->acknowledged_dropped > q->dropped) {
        return "more dropped records are acknowledged than a queue has dropped";
    }
    /* Only the leader's timer ends a lock, and only its proposal ends a change. */
    if (q->desk == NULL && q->counts[QUEUE_LOCKED] + q->counts[QUEUE_CHANGING] > 0) {
        return "a replica that does not serve a queue holds some of its records";
    }
    /* One end would leave the other, and block its key. */
    for (uint32_t i = 0; i < q->n_reservations; i++) {
        if (queue_find_reservation(q, &q->reservations[i]) != i) {
            return "a redriven letter has reserved its key twice";
        }
    }
    for (const struct queue *other = queues_after(set, q); other != NULL; other = queues_after(set, other)) {
        /* Commands name a queue by group and kind, and the leader's requests name it by epoch. */
        if (other->epoch == q->epoch || (other->kind == q->kind && strcmp(other->group, q->group) == 0)) {
            return "two queues have the same epoch, or the same group and kind";
        }
    }
    return check_items(q);
}

const char *queues_check(const struct queues *set, int64_t high_watermark)
{
    uint32_t n = 0;

    queues_for_each (q, set) {
        const char *broken = check_queue(set, q, high_watermark);
        if (broken != NULL) {
            return broken;
        }
        n++;
    }
    return n == set->n ? NULL : "the number of queues is wrong";
}
