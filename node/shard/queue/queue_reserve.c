/* Orders a redriven letter against the other records of its key. The letter is in GROUP.retry, and they are in its
 * original partition, which has another leader.
 *
 * 1. Before the leader of GROUP.retry hands out a letter, it asks the original partition to reserve the key.
 * 2. That partition commits the reservation, and from then on hands out no record of the key. It answers that the
 *    letter may begin once no member has such a record.
 * 3. While it has reservations, it asks GROUP.retry which letters are finished, and ends theirs.
 *
 * Both requests are repeated until the answer is yes, and that answer stays true. So neither leader tracks a request,
 * and a late one at most reserves a key until the next poll. A record that waits meanwhile is delayed, which only its
 * leader knows. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/shard/queue/queue_office.h"
#include "proto/base/mutant.h"

#define POLL_MS 200u
#define REQUESTED_PER_MS 2u /* letters that wait are asked for again at about this rate */

static bool is_same_key(uint64_t a, uint64_t b)
{
    return a == b || a == QUEUE_KEY_ALL || b == QUEUE_KEY_ALL;
}

/* ---- requests ---------------------------------------------------------------------------------------------------- */

/* The two partitions that an exchange is about. */
struct route {
    enum queue_verb verb;
    const char *topic;
    uint32_t partition;
    uint64_t source;
    uint64_t epoch;
};

/* Returns an exchange with room for a row and its key. NULL: out of memory, and the row is asked for later. */
static struct queue_exchange *exchange_for(struct queue_desk *d, struct list *exchanges, struct route route,
                                           size_t key_size)
{
    struct queue_exchange *e;

    list_for_each (pos, exchanges) {
        e = list_entry(pos, struct queue_exchange, link);
        bool has_room = e->n < QUEUE_EXCHANGE_ROWS && e->keys_size + key_size <= sizeof e->key_bytes;
        if (has_room && e->source == route.source && e->epoch == route.epoch && e->partition == route.partition &&
            strcmp(e->topic, route.topic) == 0) {
            return e;
        }
    }
    e = calloc(1, sizeof *e);
    if (e == NULL) {
        return NULL;
    }
    e->verb = route.verb;
    e->from = d->office->partition->replica.id;
    memcpy(e->group, d->queue->group, sizeof e->group);
    (void)snprintf(e->topic, sizeof e->topic, "%s", route.topic);
    e->partition = route.partition;
    e->source = route.source;
    e->epoch = route.epoch;
    list_push_back(exchanges, &e->link);
    return e;
}

static void at_hub(struct env_message *message)
{
    struct queue_exchange *e = container_of(message, struct queue_exchange, message);

    e->carrier.exchange(e->carrier.data, e);
}

void queue_send_exchanges(struct queue_desk *d, struct list *exchanges)
{
    while (!list_empty(exchanges)) {
        struct queue_exchange *e = list_entry(list_pop_front(exchanges), struct queue_exchange, link);
        e->carrier = shard_queues(d->office->shard)->carrier;
        e->message.run = at_hub;
        env_post(d->office->shard->set->env, &e->message);
    }
}

/* ---- in GROUP.retry ---------------------------------------------------------------------------------------------- */

/* False: no other partition has records that @record must be in order with. */
static bool request_key(struct queue_desk *d, const struct record *record, struct list *exchanges)
{
    const struct queue *q = d->queue;
    struct letter letter;

    if (!queue_orders_letters(d->rules) || !queue_is_retry_topic(q->group, q->topic) ||
        (record->key_length < 0 && !d->rules->ordered_by_partition)) {
        return false;
    }
    letter_read(q, record, &letter);
    const char *topic = letter_topic(office_origins(d->office), &letter, letter.last_ms).name;
    if (!letter.ours || topic == NULL || queue_is_retry_topic(q->group, topic)) {
        return false;
    }
    const struct route route = {.verb = QUEUE_RESERVE,
                                .topic = topic,
                                .partition = (uint32_t)letter.original.partition,
                                .source = d->office->partition->replica.id,
                                .epoch = q->epoch};
    size_t size = record->key_length > 0 ? (size_t)MIN(record->key_length, QUEUE_EXCHANGE_KEY_BYTES) : 0;
    struct queue_exchange *e = exchange_for(d, exchanges, route, size);
    if (e == NULL) {
        return true;
    }
    if (size > 0) {
        e->keys[e->n] = (ProtobufCBinaryData){size, memcpy(e->key_bytes + e->keys_size, record->key, size)};
        e->keys_size += size;
    }
    e->offsets[e->n++] = record->offset;
    return true;
}

static void allow_letters(struct queue *q, const Cairn__Native__QueueRetries *m)
{
    for (size_t k = 0; k < m->n_offsets && m->epoch == q->epoch; k++) {
        uint32_t i = queue_seek(q, m->offsets[k]);
        if (i == q->n || q->items[i].offset != m->offsets[k] || q->items[i].has_reserved) {
            continue;
        }
        q->items[i].has_reserved = true;
        if (q->states[i] == QUEUE_DELAYED) {
            queue_set(q, i, QUEUE_READY);
        }
    }
}

static int answer(struct queue_op *op, int64_t *offsets, size_t n)
{
    Cairn__Native__QueueAnswer m = CAIRN__NATIVE__QUEUE_ANSWER__INIT;

    m.retry_offsets = offsets;
    m.n_retry_offsets = n;
    return queue_op_answer(op, &m);
}

/* A deposed leader may not have admitted the letter yet. */
static bool is_finished(const struct queue *q, int64_t offset)
{
    uint32_t i = queue_seek(q, offset);

    return offset < q->next && (i == q->n || q->items[i].offset != offset || !queue_is_open(q->states[i]));
}

int queue_tell_finished(const struct queue *q, struct queue_op *op)
{
    const Cairn__Native__QueueRetries *m = op->ask->retries;
    int64_t finished[QUEUE_EXCHANGE_ROWS];
    size_t n = 0;

    if (m == NULL || m->n_offsets > QUEUE_EXCHANGE_ROWS) {
        return ERR_MALFORMED;
    }
    for (size_t k = 0; k < m->n_offsets; k++) {
        if (q == NULL || q->epoch != m->epoch || is_finished(q, m->offsets[k]) || MUTANT(RESERVATION_ENDS_EARLY)) {
            finished[n++] = m->offsets[k];
        }
    }
    return answer(op, finished, n);
}

/* ---- in the original partition ----------------------------------------------------------------------------------- */

static struct queue_reservation reservation_of(const Cairn__Native__QueueRetries *m, size_t k)
{
    return (struct queue_reservation){.source = m->source, .epoch = m->epoch, .offset = m->offsets[k]};
}

static bool has_record_in(const struct queue *q, enum queue_state state, uint64_t key)
{
    queue_for_each (i, q, state) {
        if (is_same_key(q->items[i].key, key)) {
            return true;
        }
    }
    return false;
}

/* One partition of GROUP.retry orders its own letters. If that topic has grown, a key can be in two. */
static bool may_begin(const struct queue *q, struct queue_reservation wanted)
{
    uint32_t at = queue_find_reservation(q, &wanted);

    if (at == q->n_reservations) {
        return false;
    }
    uint64_t key = q->reservations[at].key;
    for (uint32_t i = 0; i < at; i++) {
        if (q->reservations[i].source != wanted.source && is_same_key(q->reservations[i].key, key)) {
            return false;
        }
    }
    /* A change that is not committed may be lost, and the next leader then locks the record again. */
    return !(has_record_in(q, QUEUE_LOCKED, key) || has_record_in(q, QUEUE_CHANGING, key)) ||
           MUTANT(REDRIVE_IGNORES_LOCKS);
}

/* Returns what desk_write() does. */
static int store_reservations(struct queue_desk *d, const Cairn__Native__QueueRetries *m)
{
    const struct queue *q = d->queue;
    struct queue_change change;

    queue_change_init(&change, q->group, QUEUE_SHARE);
    for (size_t k = 0; k < m->n_offsets && q->n_reservations < QUEUE_RESERVATIONS_MAX; k++) {
        struct queue_reservation r = reservation_of(m, k);
        r.key = QUEUE_KEY_ALL;
        if (m->keys[k].len < QUEUE_EXCHANGE_KEY_BYTES && !d->rules->ordered_by_partition) {
            r.key = queue_key_hash(q, m->keys[k].data, m->keys[k].len);
        }
        if (queue_find_reservation(q, &r) == q->n_reservations) {
            queue_change_reserve(&change, &r, false);
        }
    }
    return desk_write(d, &change, JOB_RESERVE, NULL);
}

int queue_reserve(struct queue *q, struct queue_op *op)
{
    const Cairn__Native__QueueRetries *m = op->ask->retries;
    int64_t allowed[QUEUE_EXCHANGE_ROWS];
    size_t n = 0;

    if (m == NULL || m->n_offsets > QUEUE_EXCHANGE_ROWS || m->n_keys != m->n_offsets) {
        return ERR_MALFORMED;
    }
    if (q == NULL) {
        return answer(op, m->offsets, m->n_offsets);
    }
    if (q->desk->busy[JOB_RESERVE]) {
        return QUEUE_LATER;
    }
    int rv = store_reservations(q->desk, m);
    if (rv != 0) {
        return rv == QUEUE_PROPOSED ? QUEUE_LATER : rv;
    }
    for (size_t k = 0; k < m->n_offsets; k++) {
        if (may_begin(q, reservation_of(m, k))) {
            allowed[n++] = m->offsets[k];
        }
    }
    return answer(op, allowed, n);
}

void queue_poll_reservations(struct queue_desk *d)
{
    const struct queue *q = d->queue;
    struct list exchanges;

    if (q->n_reservations == 0) {
        return;
    }
    if (d->office->now_ms >= d->poll_ms) {
        list_init(&exchanges);
        for (const struct queue_reservation *r = q->reservations; r < q->reservations + q->n_reservations; r++) {
            struct route route = {.verb = QUEUE_FINISHED, .topic = "", .source = r->source, .epoch = r->epoch};
            struct queue_exchange *e = exchange_for(d, &exchanges, route, 0);
            if (e != NULL) {
                e->offsets[e->n++] = r->offset;
            }
        }
        queue_send_exchanges(d, &exchanges);
        d->poll_ms = d->office->now_ms + POLL_MS;
    }
    office_wake_at(d->office, d->poll_ms);
}

static void end_reservations(struct queue_desk *d, const Cairn__Native__QueueRetries *m)
{
    struct queue_change change;

    queue_change_init(&change, d->queue->group, QUEUE_SHARE);
    for (size_t k = 0; k < m->n_offsets; k++) {
        struct queue_reservation r = reservation_of(m, k);
        if (queue_find_reservation(d->queue, &r) < d->queue->n_reservations) {
            queue_change_reserve(&change, &r, true);
        }
    }
    desk_write(d, &change, JOB_ANY, NULL);
}

static bool is_reserved(const struct queue *q, uint64_t key)
{
    for (uint32_t i = 0; i < q->n_reservations; i++) {
        if (is_same_key(q->reservations[i].key, key)) {
            return !MUTANT(RESERVED_KEY_DELIVERED);
        }
    }
    return false;
}

/* ---- in both ----------------------------------------------------------------------------------------------------- */

bool queue_waits_for_key(struct queue_desk *d, uint32_t i, const struct record *record, struct list *exchanges)
{
    const struct queue *q = d->queue;

    if (is_reserved(q, q->items[i].key)) {
        queue_time(d, i, QUEUE_DELAYED, POLL_MS);
        return true;
    }
    if (!q->items[i].has_reserved && request_key(d, record, exchanges)) {
        queue_time(d, i, QUEUE_DELAYED, POLL_MS + q->counts[QUEUE_DELAYED] / REQUESTED_PER_MS);
        return true;
    }
    return false;
}

void queue_exchanged(struct queue_desk *d, const struct queue_op *op)
{
    if (op->ask->verb == QUEUE_RESERVE) {
        allow_letters(d->queue, op->ask->retries);
        replica_mark_dirty(&d->office->partition->replica); /* the fetches that wait have had their turn */
    } else {
        end_reservations(d, op->ask->retries);
    }
}
