#include "node/fsm/txn/txns.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#define HASH_NONFATAL_OOM 1
#include <uthash.h>

#include "proto/base/crc32c.h"
#include "proto/base/list.h"

#define DEFERRED_NUMBERS (sizeof(struct txn_deferred) / sizeof(int64_t))

struct item {
    struct txn txn;
    struct list link; /* in txns.opened or txns.rolled, or in neither */
    UT_hash_handle hh;
    UT_hash_handle by_producer;
};

struct txns {
    struct item *table;
    struct item *by_producer;
    struct list opened; /* ongoing or decided, or with deferred markers */
    struct list rolled; /* the others with txn_has_rolled() */
    uint32_t open;
    int64_t evicted_until_ms;
};

const char *txn_state_name(enum txn_state state)
{
    static const char *const names[TXN_STATES] = {
        [TXN_EMPTY] = "Empty",
        [TXN_ONGOING] = "Ongoing",
        [TXN_PREPARE_COMMIT] = "PrepareCommit",
        [TXN_PREPARE_ABORT] = "PrepareAbort",
        [TXN_COMPLETE_COMMIT] = "CompleteCommit",
        [TXN_COMPLETE_ABORT] = "CompleteAbort",
    };
    return names[state];
}

/* ---- one transactional id ---------------------------------------------------------------------------------------- */

bool txn_has_partition(const struct txn *t, uint64_t group)
{
    for (uint32_t i = 0; i < t->n_partitions; i++) {
        if (t->partitions[i] == group) {
            return true;
        }
    }
    return false;
}

bool txn_has_group(const struct txn *t, const char *group)
{
    for (uint32_t i = 0; i < t->n_groups; i++) {
        if (strcmp(t->groups[i], group) == 0) {
            return true;
        }
    }
    return false;
}

struct txn_deferred txn_marker(const struct txn *t, uint64_t partition)
{
    return (struct txn_deferred){.partition = (int64_t)partition,
                                 .number = t->number,
                                 .producer_id = txn_has_rolled(t) ? t->previous_id : t->producer_id,
                                 .epoch = txn_has_rolled(t) ? INT16_MAX : t->epoch,
                                 .commit = t->state == TXN_PREPARE_COMMIT};
}

const struct txn_deferred *txn_deferred_of(const struct txn *t, int64_t number)
{
    for (uint32_t i = 0; i < t->n_deferred; i++) {
        if (t->deferred[i].number == number) {
            return &t->deferred[i];
        }
    }
    return NULL;
}

const struct txn_deferred *txn_deferred_for(const struct txn *t, uint64_t partition)
{
    for (uint32_t i = 0; i < t->n_deferred; i++) {
        if ((uint64_t)t->deferred[i].partition == partition) {
            return &t->deferred[i];
        }
    }
    return NULL;
}

struct txn txn_after_markers(const struct txn *t)
{
    struct txn next = *t;

    assert(txn_is_decided(t));
    next.n_groups = 0;
    if (t->chained) {
        next.state = TXN_ONGOING;
        next.number++;
    } else {
        next.state = t->state == TXN_PREPARE_COMMIT ? TXN_COMPLETE_COMMIT : TXN_COMPLETE_ABORT;
        next.n_partitions = 0;
    }
    return next;
}

struct txn txn_with_reserved(const struct txn *t)
{
    struct txn next = *t;

    assert(!txn_is_decided(t));
    assert(txn_has_reserved(t));
    next.number += t->state != TXN_ONGOING;
    next.state = TXN_ONGOING;
    next.partitions = t->reserved.partitions;
    next.n_partitions = t->reserved.n_partitions;
    next.groups = t->reserved.groups;
    next.n_groups = t->reserved.n_groups;
    return next;
}

static bool is_open(const struct txn *t)
{
    return t->state == TXN_ONGOING || txn_is_decided(t) || t->n_deferred > 0;
}

static void free_parts(struct txn_parts parts)
{
    for (uint32_t i = 0; i < parts.n_groups; i++) {
        free(parts.groups[i]);
    }
    free(parts.groups);
    free(parts.partitions);
}

static struct txn_parts own_parts(const struct txn *t)
{
    return (struct txn_parts){t->n_partitions, t->n_groups, t->partitions, t->groups};
}

static void clear_parts(const struct txn *t)
{
    free_parts(own_parts(t));
    free_parts(t->reserved);
    free(t->deferred);
}

/* False: out of memory. Call free_parts() in either case. */
static bool copy_parts(struct txn_parts from, struct txn_parts *to)
{
    *to = (struct txn_parts){0};
    if (from.n_partitions + from.n_groups == 0) {
        return true;
    }
    to->partitions = malloc((from.n_partitions + 1) * sizeof *to->partitions);
    to->groups = calloc(from.n_groups + 1, sizeof *to->groups);
    if (to->partitions == NULL || to->groups == NULL) {
        return false;
    }
    for (; to->n_partitions < from.n_partitions; to->n_partitions++) {
        to->partitions[to->n_partitions] = from.partitions[to->n_partitions];
    }
    for (; to->n_groups < from.n_groups; to->n_groups++) {
        to->groups[to->n_groups] = strdup(from.groups[to->n_groups]);
        if (to->groups[to->n_groups] == NULL) {
            return false;
        }
    }
    return true;
}

/* Replace the parts that @t borrows with copies. Errors: ERR_NOMEM. Call clear_parts() in either case. */
static int take_parts(struct txn *t)
{
    struct txn_parts own;
    struct txn_parts reserved = {0};
    struct txn_deferred *deferred = t->n_deferred > 0 ? malloc(t->n_deferred * sizeof *deferred) : NULL;
    bool copied = copy_parts(own_parts(t), &own) && copy_parts(t->reserved, &reserved) &&
                  (deferred != NULL || t->n_deferred == 0);

    if (deferred != NULL) {
        memcpy(deferred, t->deferred, t->n_deferred * sizeof *deferred);
    }
    t->deferred = deferred;
    if (!copied) {
        free_parts(own);
        free_parts(reserved);
        own = reserved = (struct txn_parts){0};
    }
    t->partitions = own.partitions;
    t->n_partitions = own.n_partitions;
    t->groups = own.groups;
    t->n_groups = own.n_groups;
    t->reserved = reserved;
    return copied ? 0 : ERR_NOMEM;
}

struct txn *txn_copy(const struct txn *t)
{
    struct txn *copy = malloc(sizeof *copy);
    if (copy == NULL) {
        return NULL;
    }
    *copy = *t;
    copy->id = strdup(t->id);
    if (take_parts(copy) != 0 || copy->id == NULL) {
        txn_free(copy);
        return NULL;
    }
    return copy;
}

void txn_free(struct txn *t)
{
    if (t != NULL) {
        clear_parts(t);
        free(t->id);
        free(t);
    }
}

void txn_command(const struct txn *t, Cairn__Command__TransactionSave *c)
{
    cairn__command__transaction_save__init(c);
    c->id = t->id;
    c->producer_id = t->producer_id;
    c->epoch = t->epoch;
    c->last_epoch = t->last_epoch;
    c->previous_id = t->previous_id;
    c->chained = t->chained;
    c->timeout_ms = t->timeout_ms;
    c->state = t->state;
    c->number = t->number;
    c->asks_again = t->asks_again;
    c->partitions = t->partitions;
    c->n_partitions = t->n_partitions;
    c->groups = t->groups;
    c->n_groups = t->n_groups;
    c->reserved_partitions = t->reserved.partitions;
    c->n_reserved_partitions = t->reserved.n_partitions;
    c->reserved_groups = t->reserved.groups;
    c->n_reserved_groups = t->reserved.n_groups;
    c->deferred = (int64_t *)t->deferred;
    c->n_deferred = t->n_deferred * DEFERRED_NUMBERS;
}

/* ---- all of them ------------------------------------------------------------------------------------------------- */

struct txns *txns_new(void)
{
    struct txns *t = calloc(1, sizeof *t);

    if (t != NULL) {
        list_init(&t->opened);
        list_init(&t->rolled);
    }
    return t;
}

static void unindex_item(struct txns *t, struct item *item)
{
    assert(t->open > 0 || !is_open(&item->txn));
    t->open -= is_open(&item->txn);
    list_remove(&item->link);
    if (item->by_producer.tbl != NULL) {
        HASH_DELETE(by_producer, t->by_producer, item);
    }
}

static int index_item(struct txns *t, struct item *item)
{
    t->open += is_open(&item->txn);
    if (is_open(&item->txn) || txn_has_rolled(&item->txn)) {
        list_push_back(is_open(&item->txn) ? &t->opened : &t->rolled, &item->link);
    }
    HASH_ADD(by_producer, t->by_producer, txn.producer_id, sizeof item->txn.producer_id, item);
    return item->by_producer.tbl == NULL ? ERR_NOMEM : 0;
}

static void remove_item(struct txns *t, struct item *item)
{
    unindex_item(t, item);
    HASH_DEL(t->table, item);
    clear_parts(&item->txn);
    free(item->txn.id);
    free(item);
}

void txns_free(struct txns *t)
{
    struct item *item;
    struct item *next;
    if (t == NULL) {
        return;
    }
    HASH_ITER (hh, t->table, item, next) {
        remove_item(t, item);
    }
    assert(t->open == 0);
    free(t);
}

static struct item *find(const struct txns *t, const char *id)
{
    struct item *item;
    HASH_FIND(hh, t->table, id, strlen(id), item);
    return item;
}

const struct txn *txns_find(const struct txns *t, const char *id)
{
    const struct item *item = find(t, id);
    return item == NULL ? NULL : &item->txn;
}

const struct txn *txns_next(const struct txns *t, const struct txn *before)
{
    const struct item *item = before == NULL ? t->table : ((const struct item *)(const void *)before)->hh.next;
    return item == NULL ? NULL : &item->txn;
}

const struct txn *txns_next_open(const struct txns *t, const struct txn *before)
{
    struct list *next = before == NULL ? t->opened.next : ((const struct item *)(const void *)before)->link.next;
    return next == &t->opened ? NULL : &list_entry(next, struct item, link)->txn;
}

static const struct txn *find_previous(const struct list *items, int64_t producer_id)
{
    list_for_each (pos, items) {
        const struct txn *txn = &list_entry(pos, struct item, link)->txn;
        if (txn_has_rolled(txn) && txn->previous_id == producer_id) {
            return txn;
        }
        for (uint32_t i = 0; i < txn->n_deferred; i++) {
            if (txn->deferred[i].producer_id == producer_id) {
                return txn;
            }
        }
    }
    return NULL;
}

const struct txn *txns_find_producer(const struct txns *t, int64_t producer_id)
{
    struct item *item;

    HASH_FIND(by_producer, t->by_producer, &producer_id, sizeof producer_id, item);
    const struct txn *txn = item != NULL ? &item->txn : find_previous(&t->opened, producer_id);
    return txn != NULL ? txn : find_previous(&t->rolled, producer_id);
}

int64_t txns_evicted_until(const struct txns *t)
{
    return t->evicted_until_ms;
}

void txns_note_eviction(struct txns *t, int64_t until_ms)
{
    t->evicted_until_ms = until_ms > t->evicted_until_ms ? until_ms : t->evicted_until_ms;
}

uint32_t txns_count(const struct txns *t)
{
    return (uint32_t)HASH_COUNT(t->table);
}

uint32_t txns_open(const struct txns *t)
{
    return t->open;
}

static uint32_t digest_parts(uint32_t crc, struct txn_parts parts)
{
    if (parts.n_partitions > 0) {
        crc = crc32c(crc, parts.partitions, parts.n_partitions * sizeof *parts.partitions);
    }
    for (uint32_t i = 0; i < parts.n_groups; i++) {
        crc = crc32c(crc, parts.groups[i], strlen(parts.groups[i]) + 1);
    }
    return crc;
}

static uint32_t digest_one(const struct txn *t)
{
    int64_t words[10] = {t->producer_id, t->epoch,      t->last_epoch, t->timeout_ms, t->state,
                         t->number,      t->asks_again, t->start_ms,   t->changed_ms, t->n_partitions};
    uint32_t crc = crc32c(0, words, sizeof words);
    crc = crc32c(crc, t->id, strlen(t->id) + 1);
    crc += (uint32_t)t->previous_id + t->chained;
    if (t->n_deferred > 0) {
        crc = crc32c(crc, t->deferred, t->n_deferred * sizeof *t->deferred);
    }
    return digest_parts(digest_parts(crc, own_parts(t)), t->reserved);
}

uint32_t txns_digest(const struct txns *t)
{
    uint32_t sum = (uint32_t)t->evicted_until_ms;
    for (const struct txn *txn = txns_next(t, NULL); txn != NULL; txn = txns_next(t, txn)) {
        sum += digest_one(txn);
    }
    return sum;
}

static int add(struct txns *t, const char *id, struct item **out)
{
    struct item *item = calloc(1, sizeof *item);
    if (item == NULL) {
        return ERR_NOMEM;
    }
    item->txn.id = strdup(id);
    if (item->txn.id == NULL) {
        free(item);
        return ERR_NOMEM;
    }
    HASH_ADD_KEYPTR(hh, t->table, item->txn.id, strlen(id), item);
    if (item->hh.tbl == NULL) { /* uthash reports "out of memory" this way */
        free(item->txn.id);
        free(item);
        return ERR_NOMEM;
    }
    list_init(&item->link);
    *out = item;
    return 0;
}

int txns_restore(struct txns *t, const Cairn__Command__TransactionSave *c, int64_t start_ms, int64_t changed_ms)
{
    struct txn parts = {.n_partitions = (uint32_t)c->n_partitions,
                        .partitions = c->partitions,
                        .n_groups = (uint32_t)c->n_groups,
                        .groups = c->groups,
                        .reserved = {(uint32_t)c->n_reserved_partitions, (uint32_t)c->n_reserved_groups,
                                     c->reserved_partitions, c->reserved_groups},
                        .n_deferred = (uint32_t)(c->n_deferred / DEFERRED_NUMBERS),
                        .deferred = (struct txn_deferred *)c->deferred};
    struct item *item = find(t, c->id);
    struct txn *txn;
    int rv;

    if (c->id[0] == '\0' || c->state >= TXN_STATES || c->epoch < 0 || c->epoch > INT16_MAX || c->last_epoch < -1 ||
        c->last_epoch > INT16_MAX || c->n_deferred % DEFERRED_NUMBERS != 0) {
        return ERR_MALFORMED;
    }
    rv = take_parts(&parts);
    if (rv == 0 && item == NULL) {
        rv = add(t, c->id, &item);
    }
    if (rv != 0) {
        clear_parts(&parts);
        return rv;
    }
    txn = &item->txn;
    unindex_item(t, item);
    clear_parts(txn);
    *txn = (struct txn){
        .id = txn->id,
        .producer_id = c->producer_id,
        .epoch = (int16_t)c->epoch,
        .last_epoch = (int16_t)c->last_epoch,
        .previous_id = c->previous_id,
        .chained = c->chained,
        .timeout_ms = c->timeout_ms,
        .state = (enum txn_state)c->state,
        .number = c->number,
        .asks_again = c->asks_again,
        .start_ms = start_ms,
        .changed_ms = changed_ms,
        .n_partitions = parts.n_partitions,
        .partitions = parts.partitions,
        .n_groups = parts.n_groups,
        .groups = parts.groups,
        .reserved = parts.reserved,
        .n_deferred = parts.n_deferred,
        .deferred = parts.deferred,
    };
    return index_item(t, item);
}

int txns_save(struct txns *t, const Cairn__Command__TransactionSave *c, int64_t time_ms, int64_t age_ms)
{
    const struct txn *before = txns_find(t, c->id);
    bool goes_on = before != NULL && before->number == c->number;
    return txns_restore(t, c, goes_on ? before->start_ms : time_ms, age_ms);
}

void txns_forget(struct txns *t, const char *id)
{
    struct item *item = find(t, id);
    if (item != NULL) {
        remove_item(t, item);
    }
}
