#include "node/fsm/consumer/consumer_loss.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/fsm/consumer/consumer_state.h"
#include "proto/base/mutant.h"

static size_t count_of(const struct blob *losses)
{
    return losses == NULL ? 0 : losses->size / sizeof(struct consumer_loss);
}

static const struct consumer_loss *items_of(const struct blob *losses)
{
    return (const void *)losses->data;
}

static int compare(const void *left, const void *right)
{
    const struct consumer_loss *a = left;
    const struct consumer_loss *b = right;
    int order = memcmp(&a->topic, &b->topic, sizeof a->topic);

    return order != 0 ? order : (a->partition > b->partition) - (a->partition < b->partition);
}

struct consumer_loss consumer_loss_find(const struct blob *losses, const struct uuid *topic, int32_t partition)
{
    const struct consumer_loss key = {.topic = *topic, .partition = partition};
    const struct consumer_loss *found =
        losses == NULL ? NULL : bsearch(&key, items_of(losses), count_of(losses), sizeof key, compare);

    return found != NULL ? *found : key;
}

const struct consumer_loss *consumer_loss_at(const struct blob *losses, size_t i)
{
    return i < count_of(losses) ? &items_of(losses)[i] : NULL;
}

bool consumer_loss_is_stored(const struct blob *losses, const struct consumer_loss *key)
{
    return losses != NULL && bsearch(key, items_of(losses), count_of(losses), sizeof *key, compare) != NULL;
}

bool consumer_loss_step(struct consumer_loss *loss, enum consumer_loss_step step, int64_t begin, int64_t end)
{
    const struct consumer_loss before = *loss;

    if (step == LOSS_ACKNOWLEDGE) {
        loss->records = 0;
    } else if (step == LOSS_SET) {
        loss->records = begin;
        loss->counted_to = end;
    } else if (step == LOSS_RESTART) {
        loss->counted_to = end;
    } else if (end > MAX(begin, loss->counted_to)) {
        int64_t from = begin < loss->counted_to && !MUTANT(LOSS_COUNTED_TWICE) ? loss->counted_to : begin;
        loss->records += step == LOSS_SKIP ? 0 : end - from;
        loss->counted_to = end;
    }
    return loss->records != before.records || loss->counted_to != before.counted_to;
}

/* Errors: ERR_NOMEM. */
static int store(struct saved_group *g, struct consumer_loss *items, size_t n)
{
    struct blob *losses;

    qsort(items, n, sizeof *items, compare);
    losses = n == 0 ? NULL : blob_new(items, n * sizeof *items);
    if (n > 0 && losses == NULL) {
        return ERR_NOMEM;
    }
    blob_release(g->losses);
    g->losses = losses;
    return 0;
}

/* A copy of the group's losses, with room for @more. NULL: out of memory. */
static struct consumer_loss *copy_of(const struct saved_group *g, size_t more)
{
    struct consumer_loss *items = calloc(count_of(g->losses) + more + 1, sizeof *items);

    if (items != NULL && g->losses != NULL) {
        memcpy(items, items_of(g->losses), g->losses->size);
    }
    return items;
}

static bool key_of(const ProtobufCBinaryData *topic_id, int32_t partition, struct consumer_loss *key)
{
    *key = (struct consumer_loss){.partition = partition};
    if (topic_id->len != sizeof key->topic.bytes) {
        return false;
    }
    memcpy(key->topic.bytes, topic_id->data, sizeof key->topic.bytes);
    return true;
}

static void apply_steps(const struct saved_group *g, const Cairn__Command__PartitionLoss *p, struct consumer_loss *loss)
{
    const struct consumer_offset *committed = consumer_groups_offset(g, &loss->topic, p->partition);

    for (size_t i = 0; i < p->n_steps; i++) {
        const Cairn__Command__LossStep *s = p->steps[i];
        bool holds = s->step != LOSS_COUNT_IF_COMMITTED || (committed != NULL && committed->offset == s->begin);
        bool is_local = s->step == LOSS_SET && committed != NULL && committed->import_round == 0;

        if (holds && !is_local && s->step <= LOSS_SET && s->begin >= 0 && s->end >= 0) {
            (void)consumer_loss_step(loss, (enum consumer_loss_step)s->step, s->begin, s->end);
        }
    }
}

/* The command names each partition once. */
int groups_apply_loss(struct consumer_groups *f, const Cairn__Command__ConsumerGroupLoss *c,
                      struct consumer_groups_reply *reply)
{
    struct saved_item *item = groups_find_item(f, c->group);
    struct consumer_loss *items;
    size_t sorted;
    size_t n;
    int rv;

    if (item == NULL) {
        reply->error = ERR_GROUP_NOT_FOUND;
        return 0;
    }
    n = sorted = count_of(item->group.losses);
    items = copy_of(&item->group, c->n_partitions);
    if (items == NULL) {
        return ERR_NOMEM;
    }
    for (size_t i = 0; i < c->n_partitions; i++) {
        struct consumer_loss *loss;

        if (!key_of(&c->partitions[i]->topic_id, c->partitions[i]->partition, &items[n])) {
            continue;
        }
        loss = bsearch(&items[n], items, sorted, sizeof *items, compare);
        if (loss == NULL && n < CONSUMER_OFFSETS_MAX) {
            loss = &items[n++];
        }
        if (loss != NULL) {
            apply_steps(&item->group, c->partitions[i], loss);
        }
    }
    rv = store(&item->group, items, n);
    free(items);
    return rv;
}

int groups_forget_losses(struct consumer_groups *f, const Cairn__Command__ConsumerGroupForgetTopic *c)
{
    struct consumer_loss key;

    if (!key_of(&c->topic_id, 0, &key)) {
        return 0;
    }
    list_for_each (pos, &f->groups) {
        struct saved_group *g = list_entry(pos, struct saved_group, link);
        struct consumer_loss *items;
        size_t n = 0;
        int rv;

        if (g->losses == NULL) {
            continue;
        }
        items = copy_of(g, 0);
        if (items == NULL) {
            return ERR_NOMEM;
        }
        for (size_t i = 0; i < count_of(g->losses); i++) {
            if (!uuid_equal(&items[i].topic, &key.topic) || consumer_loss_is_of_topic(&items[i])) {
                items[n++] = items[i];
            }
        }
        rv = store(g, items, n);
        free(items);
        if (rv != 0) {
            return rv;
        }
    }
    return 0;
}

/* ---- snapshots --------------------------------------------------------------------------------------------------- */

int groups_pack_losses(const struct saved_group *g, Cairn__State__ConsumerGroup *to)
{
    size_t n = count_of(g->losses);
    Cairn__State__ConsumerLoss *messages;

    if (n == 0) {
        return 0;
    }
    to->losses = (Cairn__State__ConsumerLoss **)calloc(n, sizeof(void *) + sizeof *messages);
    if (to->losses == NULL) {
        return ERR_NOMEM;
    }
    messages = (void *)(to->losses + n);
    for (size_t i = 0; i < n; i++) {
        const struct consumer_loss *loss = &items_of(g->losses)[i];

        cairn__state__consumer_loss__init(&messages[i]);
        messages[i].topic_id = (ProtobufCBinaryData){sizeof loss->topic, (uint8_t *)(uintptr_t)loss->topic.bytes};
        messages[i].partition = (int32_t)loss->partition;
        messages[i].records = loss->records;
        messages[i].counted_to = loss->counted_to;
        to->losses[to->n_losses++] = &messages[i];
    }
    return 0;
}

int groups_restore_losses(struct saved_group *g, const Cairn__State__ConsumerGroup *from)
{
    struct consumer_loss *items = copy_of(g, from->n_losses);
    int rv = items == NULL ? ERR_NOMEM : 0;

    for (size_t i = 0; rv == 0 && i < from->n_losses; i++) {
        const Cairn__State__ConsumerLoss *loss = from->losses[i];

        if (!key_of(&loss->topic_id, loss->partition, &items[i]) || loss->records < 0 || loss->counted_to < 0) {
            rv = ERR_MALFORMED;
        }
        items[i].records = loss->records;
        items[i].counted_to = loss->counted_to;
    }
    if (rv == 0) {
        rv = store(g, items, from->n_losses);
    }
    free(items);
    return rv;
}
