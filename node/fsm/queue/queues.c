/* The queues of a partition, and the moves that have arrived in it. A snapshot is the commands that build them anew. */
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "node/fsm/queue/queue.h"
#include "proto/base/crc32c.h"
#include "proto/base/mutant.h"
#include "proto/native/state.pb-c.h"

#define HASH_NONFATAL_OOM 1
#include <uthash.h>

#define SNAPSHOT_ITEMS 1024u /* in one command */

/* A source has one move under way at a time, and its numbers rise. So the highest one tells all. It is never forgotten.
 */
struct queue_source {
    uint64_t id;
    uint64_t number;
    UT_hash_handle hh;
};

void queues_init(struct queues *set)
{
    list_init(&set->all);
}

static void drop(struct queues *set, struct queue *q)
{
    list_remove(&q->link);
    set->n--;
    queue_free(q);
}

void queues_close(struct queues *set)
{
    struct queue_source *source;
    struct queue_source *next;

    while (set->n > 0) {
        drop(set, queues_after(set, NULL));
    }
    HASH_ITER (hh, set->sources, source, next) {
        HASH_DEL(set->sources, source);
        free(source);
    }
}

struct queue *queues_after(const struct queues *set, const struct queue *q)
{
    struct list *next = q == NULL ? set->all.next : q->link.next;
    return next == &set->all ? NULL : list_entry(next, struct queue, link);
}

struct queue *queues_find(const struct queues *set, const char *group, enum queue_kind kind)
{
    queues_for_each (q, set) {
        if (q->kind == kind && strcmp(q->group, group) == 0) {
            return q;
        }
    }
    return NULL;
}

/* ---- arrivals ---------------------------------------------------------------------------------------------------- */

static struct queue_source *find_source(const struct queues *set, uint64_t id)
{
    struct queue_source *source;
    HASH_FIND(hh, set->sources, &id, sizeof id, source);
    return source;
}

bool queues_have_arrived(const struct queues *set, uint64_t source, uint64_t number)
{
    const struct queue_source *found = find_source(set, source);
    return found != NULL && number <= found->number;
}

static int note_arrival(struct queues *set, uint64_t id, uint64_t number)
{
    struct queue_source *source = find_source(set, id);

    if (source == NULL) {
        source = calloc(1, sizeof *source);
        if (source == NULL) {
            return ERR_NOMEM;
        }
        source->id = id;
        HASH_ADD(hh, set->sources, id, sizeof id, source);
        if (source->hh.tbl == NULL) {
            free(source);
            return ERR_NOMEM;
        }
    }
    source->number = number;
    return 0;
}

uint64_t queue_move_source(const struct queue *q, uint64_t from)
{
    return q->move_source != 0 ? q->move_source : XXH64(q->group, strlen(q->group), from << 2 | q->kind);
}

int queues_salt_sources(struct queues *set, uint64_t salt)
{
    struct queue_source *old = set->sources;
    struct queue_source *source;
    struct queue_source *next;
    int rv = 0;

    set->sources = NULL;
    HASH_ITER (hh, old, source, next) {
        rv = rv != 0 ? rv : note_arrival(set, source->id ^ salt, source->number);
        HASH_DEL(old, source);
        free(source);
    }
    return rv;
}

/* A leader can die between the announcement and its batch. Then the next batch has another term. */
int queues_apply_batch(struct queues *set, const struct entry *entry)
{
    struct queue_arrival a = set->announced;

    set->announced = (struct queue_arrival){0};
    return a.number != 0 && a.term == entry->term && a.crc == entry->crc ? note_arrival(set, a.source, a.number) : 0;
}

/* ---- commands ---------------------------------------------------------------------------------------------------- */

/* Numbers follow the time, so that they also rise after an operator has recovered a partition with a shorter log. */
static uint64_t next_serial(struct queues *set, int64_t time_ms)
{
    uint64_t least = time_ms > 0 ? (uint64_t)time_ms * 1000 : 0;

    set->serial = set->serial < least ? least : set->serial + 1;
    return set->serial;
}

int64_t queue_began_ms(const struct queue *q)
{
    return q->began_ms != 0 ? q->began_ms : (int64_t)(q->epoch / 1000);
}

static int open_queue(struct queues *set, const Cairn__Command__QueueCommand *c, int64_t time_ms, struct queue **out)
{
    struct queue *q;

    if (strlen(c->group) >= QUEUE_NAME_SIZE || strlen(c->open->topic) >= QUEUE_NAME_SIZE ||
        c->kind > QUEUE_RETIRED) {
        return ERR_MALFORMED;
    }
    q = calloc(1, sizeof *q);
    if (q == NULL) {
        return ERR_NOMEM;
    }
    strcpy(q->group, c->group);
    strcpy(q->topic, c->open->topic);
    q->kind = (enum queue_kind)c->kind;
    q->partition = c->open->partition;
    q->epoch = c->open->epoch != 0 ? c->open->epoch : next_serial(set, time_ms);
    q->began_ms = c->open->began_ms;
    q->imported = c->open->imported;
    q->external = c->open->external;
    q->dead = c->open->dead;
    list_push_back(&set->all, &q->link);
    set->n++;
    *out = q;
    return 0;
}

static void keep_counts(struct queue *q, const struct queue *old)
{
    q->lost = old->lost;
    q->dropped = old->dropped;
    q->acknowledged_lost = old->acknowledged_lost;
    q->acknowledged_dropped = old->acknowledged_dropped;
    q->rejected = old->rejected;
}

int queues_apply(struct queues *set, const Cairn__Command__QueueCommand *c, int64_t time_ms, int64_t high_watermark)
{
    const Cairn__Command__QueueArrival *a = c->arrival;
    struct queue *q = queues_find(set, c->group, (enum queue_kind)c->kind);
    int rv = c->next > high_watermark ? ERR_MALFORMED : 0;

    set->serial = c->serial > set->serial ? c->serial : set->serial;
    if (a != NULL && a->term == 0) {
        return note_arrival(set, a->source, a->number);
    }
    if (a != NULL) {
        set->announced = (struct queue_arrival){a->source, a->number, a->term, a->crc};
    }
    if (c->remove || c->open != NULL) {
        struct queue *old = q;

        q = NULL;
        if (rv == 0 && c->open != NULL) {
            rv = open_queue(set, c, time_ms, &q);
        }
        if (old != NULL && q != NULL && c->open->keeps_counts && !MUTANT(RESET_FORGETS_COUNTS)) {
            keep_counts(q, old);
        }
        if (old != NULL) {
            drop(set, old);
        }
    }
    if (rv != 0 || q == NULL) {
        return rv;
    }
    q->imported = q->imported && c->n_runs == 0;
    if (c->target != 0) {
        q->move = c->open != NULL && c->open->move != 0 ? c->open->move : next_serial(set, time_ms);
        q->move_source = c->open != NULL ? c->open->move_source : 0;
        q->target = c->target;
        q->buries = c->buries;
    }
    return queue_apply(q, c, time_ms);
}

static uint32_t digest_queue(const struct queue *q, uint32_t crc)
{
    uint64_t words[] = {q->partition, q->kind, q->epoch,  (uint64_t)q->next, q->lost,
                        q->dead,      q->move, q->target, q->buries};
    uint64_t counts[] = {q->dropped, q->acknowledged_lost, q->acknowledged_dropped};

    crc = crc32c(crc32c(crc, q->group, strlen(q->group)), q->topic, strlen(q->topic));
    for (uint32_t i = 0; i < q->n; i++) {
        const struct queue_item *item = &q->items[i];
        uint8_t state = queue_is_open(q->states[i]) ? QUEUE_READY : q->states[i];
        if (state != QUEUE_DONE) {
            crc = crc32c(crc32c(crc, &state, 1), item, offsetof(struct queue_item, reason));
            crc = item->reason == NULL ? crc : crc32c(crc, item->reason, strnlen(item->reason, QUEUE_REASON_MAX));
            if (item->lock != 0 || item->crashes > 0) {
                crc = crc32c(crc32c(crc, &item->lock, sizeof item->lock), &item->crashes, sizeof item->crashes);
            }
        }
    }
    crc = q->move_source == 0 ? crc : crc32c(crc, &q->move_source, sizeof q->move_source);
    crc = q->began_ms == 0 ? crc : crc32c(crc, &q->began_ms, sizeof q->began_ms);
    crc = q->rejected == 0 ? crc : crc32c(crc, &q->rejected, sizeof q->rejected);
    crc = (counts[0] | counts[1] | counts[2]) == 0 ? crc : crc32c(crc, counts, sizeof counts);
    if (q->n_reservations > 0) {
        crc = crc32c(crc, q->reservations, q->n_reservations * sizeof *q->reservations);
    }
    crc = q->imported ? ~crc : crc;
    crc = q->external ? crc + 1 : crc;
    return crc32c(crc, words, sizeof words);
}

uint32_t queues_digest(const struct queues *set, uint32_t crc)
{
    queues_for_each (q, set) {
        crc = digest_queue(q, crc);
    }
    for (const struct queue_source *source = set->sources; source != NULL; source = source->hh.next) {
        crc = crc32c(crc, source, offsetof(struct queue_source, hh));
    }
    crc = set->announced.number == 0 ? crc : crc32c(crc, &set->announced, sizeof set->announced);
    return set->serial == 0 ? crc : crc32c(crc, &set->serial, sizeof set->serial);
}

/* ---- snapshots --------------------------------------------------------------------------------------------------- */

static int put(struct snapshot *s, Cairn__Command__QueueCommand *c)
{
    Cairn__State__PartitionItem item = CAIRN__STATE__PARTITION_ITEM__INIT;

    item.kind_case = CAIRN__STATE__PARTITION_ITEM__KIND_QUEUE;
    item.queue = c;
    return snapshot_put(s, &item.base);
}

static int put_items(const struct queue *q, struct snapshot *s)
{
    Cairn__Command__QueueOpen open = CAIRN__COMMAND__QUEUE_OPEN__INIT;
    uint32_t end = q->n - s->i > SNAPSHOT_ITEMS ? s->i + SNAPSHOT_ITEMS : q->n;
    struct queue_change c;
    int rv;

    queue_change_init(&c, q->group, q->kind);
    if (s->i == 0) {
        open.topic = (char *)(uintptr_t)q->topic;
        open.partition = q->partition;
        open.epoch = q->epoch;
        open.began_ms = q->began_ms;
        open.imported = q->imported;
        open.external = q->external;
        open.dead = q->dead;
        open.move = q->move;
        open.move_source = q->move_source;
        c.command.open = &open;
        c.command.lost = q->lost;
        c.command.dropped = MUTANT(SNAPSHOT_WITHOUT_DROPS) ? 0 : q->dropped;
        c.command.acknowledged_lost = q->acknowledged_lost;
        c.command.acknowledged_dropped = q->acknowledged_dropped;
        c.command.rejected = q->rejected;
        c.command.target = q->target;
        c.command.buries = q->buries;
        for (uint32_t i = 0; i < q->n_reservations; i++) {
            queue_change_reserve(&c, &q->reservations[i], false);
        }
    }
    for (uint32_t i = s->i; i < end; i++) {
        if (q->states[i] != QUEUE_DONE && !(q->items[i].delay_ms > 0 && MUTANT(SNAPSHOT_WITHOUT_WAITING))) {
            queue_change_add(&c, &q->items[i], q->states[i]);
        }
    }
    c.command.next = end == q->n ? q->next : q->items[end].offset;
    rv = c.failed ? ERR_NOMEM : put(s, &c.command);
    queue_change_close(&c);
    if (rv == 0) {
        s->at = end == q->n ? q : s->at;
        s->i = end == q->n ? 0 : end;
    }
    return rv;
}

static int put_arrival(struct snapshot *s, const struct queue_arrival *from, uint64_t serial)
{
    Cairn__Command__QueueCommand c = CAIRN__COMMAND__QUEUE_COMMAND__INIT;
    Cairn__Command__QueueArrival a = CAIRN__COMMAND__QUEUE_ARRIVAL__INIT;

    a.source = from->source;
    a.number = from->number;
    a.term = from->term;
    a.crc = (uint32_t)from->crc;
    c.arrival = from->number == 0 && serial != 0 ? NULL : &a;
    c.serial = serial;
    return put(s, &c);
}

/* s->at is the last queue that is complete, and s->inner the last source. */
int queues_encode(const struct queues *set, struct snapshot *s, bool *done)
{
    const struct queue *q = queues_after(set, s->at);
    const struct queue_source *source = s->inner;
    int rv = 0;

    *done = false;
    if (q != NULL) {
        return put_items(q, s);
    }
    source = source == NULL ? set->sources : source->hh.next;
    if (source != NULL) {
        rv = put_arrival(s, &(struct queue_arrival){.source = source->id, .number = source->number}, 0);
        s->inner = rv == 0 ? source : s->inner;
        return rv;
    }
    if (set->serial != 0 || set->announced.number != 0) {
        rv = put_arrival(s, &set->announced, set->serial);
    }
    if (rv == 0) {
        s->at = s->inner = NULL;
        *done = true;
    }
    return rv;
}
