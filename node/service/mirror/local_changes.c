#include "node/service/mirror/local_changes.h"

#include <stdio.h>
#include <stdlib.h>
#include <xxhash.h>

#include "node/service/admin/mirror_ownership.h"
#include "node/service/mirror/mirror_sync.h"

#define KEEP_MS 30000
#define REPORT_MS 3600000 /* after an item was set back */
#define NAMED_MAX 5

struct expected_item {
    uint64_t name; /* its hash */
    uint64_t value;
    uint64_t kept_until_ms; /* 0: it was not changed here */
};

static int by_name(const void *left, const void *right)
{
    uint64_t a = ((const struct expected_item *)left)->name;
    uint64_t b = ((const struct expected_item *)right)->name;

    return (a > b) - (a < b);
}

static void expect(struct local_changes *l, struct expected_item item)
{
    if (l->n_now == l->capacity) {
        struct expected_item *items = realloc(l->now, (2 * l->capacity + 16) * sizeof *items);
        if (items == NULL) {
            l->out_of_memory = true;
            return;
        }
        l->now = items;
        l->capacity = 2 * l->capacity + 16;
    }
    l->now[l->n_now++] = item;
}

/* 0: the item is as the last round has left it. */
static uint64_t kept_until_ms(const struct local_changes *l, const struct expected_item *item, uint64_t now_ms)
{
    const struct expected_item *before =
        l->n_before > 0 ? bsearch(item, l->before, l->n_before, sizeof *item, by_name) : NULL;

    if (item->value != (before != NULL ? before->value : 0)) {
        return now_ms + KEEP_MS;
    }
    return before != NULL ? before->kept_until_ms : 0;
}

void local_changes_begin(struct local_changes *l)
{
    l->n_now = 0;
    l->n_kept = 0;
    l->out_of_memory = false;
}

bool local_changes_keep(struct local_changes *l, struct mirror_round *round, const char *name, uint64_t here,
                        uint64_t wanted)
{
    if ((here == 0 && wanted == 0) || !mirror_source_is_cairn(round_mirror(round)->spec)) {
        return false;
    }
    struct expected_item item = {.name = XXH3_64bits(name, strlen(name)), .value = here};

    item.kept_until_ms = l->compares && here != wanted ? kept_until_ms(l, &item, round->began_ms) : 0;
    if (item.kept_until_ms > round->began_ms) {
        expect(l, item);
        l->n_kept++;
        if (l->n_kept <= NAMED_MAX) {
            round_block(round, MIRROR_SYNC_DIFFERS, NULL, -1,
                        "%.250s was changed in this cluster. Unless the source gets the same change within %d s, the "
                        "mirror sets it back",
                        name, KEEP_MS / 1000);
        }
        return true;
    }
    if (item.kept_until_ms != 0) {
        (void)snprintf(l->undone, sizeof l->undone, "%s", name);
        l->undone_ms = round->began_ms;
    }
    expect(l, (struct expected_item){.name = item.name, .value = wanted});
    return false;
}

void local_changes_commit(struct local_changes *l, struct mirror_round *round)
{
    assert(l->n_now <= l->capacity);
    if (l->n_now > 0) {
        qsort(l->now, l->n_now, sizeof *l->now, by_name);
    }
    free(l->before);
    l->before = l->now;
    l->n_before = l->n_now;
    l->compares = !l->out_of_memory && !round->job->failed; /* what was not stored would look like a change */
    l->now = NULL;
    l->n_now = 0;
    l->capacity = 0;
    if (l->undone_ms != 0 && round->began_ms - l->undone_ms < REPORT_MS) {
        round_note(round, MIRROR_SYNC_LOCAL, NULL, -1,
                   "%s was changed in this cluster, and the mirror has set it back: make such changes at the source",
                   l->undone);
    }
}

void local_changes_close(struct local_changes *l)
{
    free(l->before);
    free(l->now);
}
