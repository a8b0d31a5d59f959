#include "proto/base/intern.h"

#include <pthread.h>
#include <search.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

/* The copy follows it. */
struct interned {
    const void *bytes;
    size_t size;
    uint64_t references;
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static void *tree;

static int compare(const void *left, const void *right)
{
    const struct interned *a = left;
    const struct interned *b = right;

    if (a == b || a->size != b->size) {
        return (a->size > b->size) - (a->size < b->size);
    }
    return memcmp(a->bytes, b->bytes, a->size);
}

void *intern_new(const void *bytes, size_t size)
{
    struct interned *fresh = malloc(sizeof *fresh + size);

    if (fresh == NULL) {
        return NULL;
    }
    *fresh = (struct interned){.bytes = memcpy(fresh + 1, bytes, size), .size = size};
    pthread_mutex_lock(&lock);
    struct interned **node = (struct interned **)tsearch(fresh, &tree, compare);
    struct interned *found = node != NULL ? *node : NULL;
    if (found != NULL) {
        found->references++;
    }
    pthread_mutex_unlock(&lock);
    if (found != fresh) {
        free(fresh);
    }
    return found != NULL ? found + 1 : NULL;
}

void intern_acquire(void *copy)
{
    pthread_mutex_lock(&lock);
    ((struct interned *)copy - 1)->references++;
    pthread_mutex_unlock(&lock);
}

void intern_release(void *copy)
{
    struct interned *item = (struct interned *)copy - 1;

    pthread_mutex_lock(&lock);
    if (--item->references == 0) {
        tdelete(item, &tree, compare);
        free(item);
    }
    pthread_mutex_unlock(&lock);
}
