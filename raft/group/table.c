#include "raft/group/table.h"

#include <assert.h>
#include <stdlib.h>

#define CAPACITY_MIN 16u

/* Ids are consecutive numbers; the multiplication spreads them over the table. */
static uint32_t home(const struct group_table *table, uint64_t id)
{
    return (uint32_t)((id * UINT64_C(0x9E3779B97F4A7C15)) >> 32) & (table->capacity - 1);
}

void group_table_free(struct group_table *table)
{
    free(table->slots);
    table->slots = NULL;
    table->capacity = 0;
    table->n = 0;
}

static struct group_slot *probe(const struct group_table *table, uint64_t id)
{
    uint32_t i = home(table, id);

    while (table->slots[i].group != NULL && table->slots[i].id != id) {
        i = (i + 1) & (table->capacity - 1);
    }
    return &table->slots[i];
}

struct group *group_table_find(const struct group_table *table, uint64_t id)
{
    return table->capacity == 0 ? NULL : probe(table, id)->group;
}

static int grow(struct group_table *table)
{
    struct group_table bigger = {.capacity = table->capacity == 0 ? CAPACITY_MIN : 2 * table->capacity, .n = table->n};

    bigger.slots = calloc(bigger.capacity, sizeof(*bigger.slots));
    if (bigger.slots == NULL) {
        return ERR_NOMEM;
    }
    for (uint32_t i = 0; i < table->capacity; i++) {
        if (table->slots[i].group != NULL) {
            *probe(&bigger, table->slots[i].id) = table->slots[i];
        }
    }
    free(table->slots);
    *table = bigger;
    return 0;
}

int group_table_add(struct group_table *table, uint64_t id, struct group *group)
{
    struct group_slot *slot;

    if (2 * (table->n + 1) > table->capacity) {
        int rv = grow(table);
        if (rv != 0) {
            return rv;
        }
    }
    slot = probe(table, id);
    assert(slot->group == NULL);
    slot->id = id;
    slot->group = group;
    table->n++;
    return 0;
}

void group_table_remove(struct group_table *table, uint64_t id)
{
    struct group_slot *slot = probe(table, id);
    uint32_t i = (uint32_t)(slot - table->slots);
    uint32_t free_at = i;

    assert(slot->group != NULL);
    table->n--;
    /* Close the gap: move back the groups that were stored after it because their own slot was taken. */
    for (;;) {
        i = (i + 1) & (table->capacity - 1);
        if (table->slots[i].group == NULL) {
            break;
        }
        if (((i - home(table, table->slots[i].id)) & (table->capacity - 1)) >=
            ((i - free_at) & (table->capacity - 1))) {
            table->slots[free_at] = table->slots[i];
            free_at = i;
        }
    }
    table->slots[free_at].group = NULL;
}
