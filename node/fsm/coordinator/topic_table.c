/* The topics of a subscription, and the translation between their names and their ids. */
#include <stdlib.h>
#include <string.h>

#include "node/fsm/consumer/consumer_limits.h"
#include "node/fsm/coordinator/part_set.h"
#include "proto/kafka/kafka_consumer.h"

/* Subscriptions and assignments of version 0: the version, a count of topics, the topics, and null as user data. */
#define HEAD_SIZE 6u
#define TAIL_SIZE 4u

static bool message_begin(struct writer *w, size_t topics_size, uint32_t n)
{
    size_t size = HEAD_SIZE + topics_size + TAIL_SIZE;
    void *bytes = malloc(size);
    if (bytes == NULL) {
        return false;
    }
    writer_init(w, bytes, size);
    writer_i16_be(w, 0);
    writer_i32_be(w, (int32_t)n);
    return true;
}

static struct blob *message_end(struct writer *w)
{
    struct blob *blob;
    writer_i32_be(w, -1);
    blob = blob_new(w->data, w->position);
    free(w->data);
    return blob;
}

struct blob *subscription_new(const char *const *names, uint32_t n)
{
    struct writer w;
    size_t size = 0;
    for (uint32_t i = 0; i < n; i++) {
        size += 2 + strlen(names[i]);
    }
    if (!message_begin(&w, size, n)) {
        return NULL;
    }
    for (uint32_t i = 0; i < n; i++) {
        writer_i16_be(&w, (int16_t)strlen(names[i]));
        writer_bytes(&w, names[i], strlen(names[i]));
    }
    return message_end(&w);
}

/* ---- tables ------------------------------------------------------------------------------------------------------ */

static int compare_found(const void *a, const void *b)
{
    return strcmp(((const struct topic_found *)a)->name, ((const struct topic_found *)b)->name);
}

static int compare_ids(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(struct uuid));
}

int topic_table_init(struct topic_table *t, struct topic_found *topics, uint32_t n, uint64_t revision)
{
    struct topic_row *rows = calloc(2 * (size_t)n + 1, sizeof *rows);
    const char **names = calloc(n + 1, sizeof *names);
    uint32_t at = HEAD_SIZE;
    uint32_t kept = 0;

    *t = (struct topic_table){.revision = revision};
    if (rows != NULL && names != NULL) {
        qsort(topics, n, sizeof *topics, compare_found);
        for (uint32_t i = 0; i < n; i++) {
            uint32_t size = (uint32_t)strlen(topics[i].name);
            if (i == 0 || compare_found(&topics[i], &topics[i - 1]) != 0) {
                names[kept] = topics[i].name;
                rows[kept++] = (struct topic_row){.id = topics[i].id,
                                                  .n_partitions = topics[i].n_partitions,
                                                  .name_at = at + 2,
                                                  .name_size = size,
                                                  .began_empty = topics[i].began_empty,
                                                  .replaced_index = topics[i].replaced_index,
                                                  .previous = topics[i].previous};
                at += 2 + size;
            }
        }
        memcpy(rows + kept, rows, kept * sizeof *rows);
        qsort(rows, kept, sizeof *rows, compare_ids);
        t->names = subscription_new(names, kept);
        t->rows = blob_new(rows, 2 * (size_t)kept * sizeof *rows);
    }
    free(rows);
    free(names);
    if (t->names == NULL || t->rows == NULL) {
        topic_table_clear(t);
        return ERR_NOMEM;
    }
    return 0;
}

void topic_table_set(struct topic_table *to, const struct topic_table *from)
{
    struct topic_table copy = {blob_acquire(from->names), blob_acquire(from->rows), from->revision, blob_acquire(from->additions)};
    topic_table_clear(to);
    *to = copy;
}

void topic_table_clear(struct topic_table *t)
{
    blob_release(t->names);
    blob_release(t->rows);
    blob_release(t->additions);
    *t = (struct topic_table){0};
}

const struct topic_row *topic_table_find(const struct topic_table *t, const struct uuid *id)
{
    return t->rows == NULL ? NULL
                           : bsearch(id, t->rows->data, topic_table_count(t), sizeof(struct topic_row), compare_ids);
}

const struct topic_row *topic_table_named(const struct topic_table *t, const char *name, size_t size)
{
    uint32_t begin = topic_table_count(t);
    uint32_t end = 2 * begin;
    while (size > 0 && begin < end) {
        uint32_t middle = begin + (end - begin) / 2;
        const struct topic_row *row = topic_table_at(t, middle);
        int order = memcmp(name, t->names->data + row->name_at, size < row->name_size ? size : row->name_size);
        if (order == 0 && size == row->name_size) {
            return row;
        }
        if (order < 0 || (order == 0 && size < row->name_size)) {
            end = middle;
        } else {
            begin = middle + 1;
        }
    }
    return NULL;
}

static struct uuid id_of(const struct topic_table *t, struct kafka_string name)
{
    const struct topic_row *row = topic_table_named(t, name.data, (uint32_t)name.length);
    return row == NULL ? (struct uuid){{0}} : row->id;
}

/* ---- partitions by name ------------------------------------------------------------------------------------------ */

struct reading {
    struct arena arena;
    struct kafka_bytes bytes;
    struct part *parts;
    size_t n;
};

static int reading_begin(struct reading *r, const struct blob *message)
{
    size_t size = message == NULL ? 0 : message->size;
    size_t n_max = size / sizeof(int32_t);
    *r = (struct reading){.bytes = {size == 0 ? NULL : (const uint8_t *)message->data, (int32_t)size}};
    arena_init(&r->arena, KAFKA_ARENA_SIZE_MAX);
    r->parts = malloc(((n_max < CONSUMER_PARTITIONS_MAX ? n_max : CONSUMER_PARTITIONS_MAX) + 1) * sizeof *r->parts);
    return r->parts == NULL ? ERR_NOMEM : 0;
}

static int reading_add(struct reading *r, struct uuid topic, const int32_t *partitions, int32_t n)
{
    if (r->n + (size_t)n > CONSUMER_PARTITIONS_MAX) {
        return ERR_TOO_BIG;
    }
    for (int32_t i = 0; i < n; i++) {
        r->parts[r->n++] = part_make(&topic, partitions[i]);
    }
    return 0;
}

static int reading_end(struct reading *r, int rv, struct blob **out)
{
    rv = rv == 0 ? part_set_new(r->parts, r->n, out) : rv;
    free(r->parts);
    arena_close(&r->arena);
    return rv == ERR_VERSION ? ERR_MALFORMED : rv;
}

int part_set_of_assignment(const struct topic_table *t, const struct blob *assignment, struct blob **out)
{
    struct kafka_consumer_assignment a;
    struct reading r;
    int rv = reading_begin(&r, assignment);
    rv = rv == 0 ? kafka_consumer_assignment_parse(r.bytes, &r.arena, &a) : rv;
    for (int32_t i = 0; rv == 0 && i < a.assigned_partitions_count; i++) {
        const struct kafka_consumer_assignment_topic *topic = &a.assigned_partitions[i];
        rv = reading_add(&r, id_of(t, topic->topic), topic->partitions, topic->partitions_count);
    }
    return reading_end(&r, rv, out);
}

int part_set_of_owned(const struct topic_table *t, const struct blob *subscription, struct blob **out)
{
    struct kafka_consumer_subscription s;
    struct reading r;
    int rv = reading_begin(&r, subscription);
    rv = rv == 0 ? kafka_consumer_subscription_parse(r.bytes, &r.arena, &s) : rv;
    for (int32_t i = 0; rv == 0 && i < s.owned_partitions_count; i++) {
        const struct kafka_consumer_subscription_topic *topic = &s.owned_partitions[i];
        rv = reading_add(&r, id_of(t, topic->topic), topic->partitions, topic->partitions_count);
    }
    return reading_end(&r, rv, out);
}

int part_set_to_assignment(const struct topic_table *t, const struct blob *set, struct blob **out)
{
    size_t size = part_set_count(set) * sizeof(int32_t);
    uint32_t n = 0;
    struct writer w;

    for (uint32_t i = 0; i < part_set_count(set); i = part_set_topic_end(set, i)) {
        const struct topic_row *row = topic_table_find(t, &part_set_at(set, i)->topic);
        n += row != NULL;
        size += row == NULL ? 0 : 2 + row->name_size + 4;
    }
    if (!message_begin(&w, size, n)) {
        return ERR_NOMEM;
    }
    for (uint32_t i = 0, end; i < part_set_count(set); i = end) {
        const struct topic_row *row = topic_table_find(t, &part_set_at(set, i)->topic);
        end = part_set_topic_end(set, i);
        if (row == NULL) {
            continue;
        }
        writer_i16_be(&w, (int16_t)row->name_size);
        writer_bytes(&w, t->names->data + row->name_at, row->name_size);
        writer_i32_be(&w, (int32_t)(end - i));
        for (uint32_t k = i; k < end; k++) {
            writer_i32_be(&w, part_number(part_set_at(set, k)));
        }
    }
    *out = message_end(&w);
    return *out == NULL ? ERR_NOMEM : 0;
}
