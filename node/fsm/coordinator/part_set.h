/* Sets of partitions, and the topics that a subscription stands for. Both are made of blobs, so they are shared without
 * a copy, also between threads. */
#ifndef CAIRN_FSM_CONSUMER_PART_SET_H
#define CAIRN_FSM_CONSUMER_PART_SET_H

#include "node/fsm/consumer/consumer_types.h"
#include "proto/base/uuid.h"

/* A set is a blob of these, in the order of their bytes, each once. The log stores it as it is. NULL is the empty set.
 */
struct part {
    struct uuid topic;
    uint8_t partition[4]; /* big-endian */
};
struct part part_make(const struct uuid *topic, int32_t partition);
int32_t part_number(const struct part *p);

static inline uint32_t part_set_count(const struct blob *set)
{
    return set == NULL ? 0 : set->size / (uint32_t)sizeof(struct part);
}
static inline const struct part *part_set_at(const struct blob *set, uint32_t i)
{
    return (const struct part *)(const void *)set->data + i;
}
/* The index after the last partition of the topic that begins at @begin. */
uint32_t part_set_topic_end(const struct blob *set, uint32_t begin);
const struct part *part_set_find(const struct blob *set, const struct part *p); /* NULL: not in the set */
uint32_t part_set_common(const struct blob *a, const struct blob *b);           /* how many are in both */
static inline bool part_set_within(const struct blob *a, const struct blob *b)
{
    return part_set_common(a, b) == part_set_count(a);
}
/* Sorts @parts. The caller releases *out. Errors: ERR_NOMEM. */
int part_set_new(struct part *parts, size_t n, struct blob **out) MUST_USE;
int part_set_minus(const struct blob *a, const struct blob *b, struct blob **out) MUST_USE;

/* ---- topics ------------------------------------------------------------------------------------------------------ */

struct topic_row {
    struct uuid id;
    uint32_t n_partitions;
    uint32_t name_at; /* in the table's names */
    uint32_t name_size;
    uint32_t began_empty; /* these three: see struct topic_found. Rows are compared as bytes, so they have no padding */
    uint64_t replaced_index;
    struct uuid previous;
};

/* The topics that exist of those that a subscription names or matches. It is never stored. */
struct topic_table {
    struct blob *names; /* as a subscription of the classic protocol. NULL: the topics were not looked up yet */
    struct blob *rows;  /* all rows by id, then all again by name */
    uint64_t revision;  /* of the metadata */
    struct blob *additions; /* only in a table of replaced topics: struct named_addition, oldest first; may be NULL */
};

struct topic_found {
    const char *name;
    struct uuid id;
    uint32_t n_partitions;
    /* only in a table of replaced topics */
    bool began_empty;        /* it was created, and not undeleted, restored or mirrored */
    uint64_t replaced_index; /* the revision of the metadata at which it took its name over from another topic */
    struct uuid previous;    /* that topic, if this one @began_empty */
};
/* Sorts @topics, which may have a topic twice. Errors: ERR_NOMEM. */
int topic_table_init(struct topic_table *t, struct topic_found *topics, uint32_t n, uint64_t revision) MUST_USE;
void topic_table_set(struct topic_table *to, const struct topic_table *from); /* shares the blobs */
void topic_table_clear(struct topic_table *t);
static inline uint32_t topic_table_count(const struct topic_table *t)
{
    return t->rows == NULL ? 0 : t->rows->size / (2 * (uint32_t)sizeof(struct topic_row));
}
static inline const struct topic_row *topic_table_at(const struct topic_table *t, uint32_t i)
{
    return (const struct topic_row *)(const void *)t->rows->data + i;
}
const struct topic_row *topic_table_named(const struct topic_table *t, const char *name, size_t size); /* or NULL */
const struct topic_row *topic_table_find(const struct topic_table *t, const struct uuid *id); /* NULL: not there */

/* A subscription of the classic protocol to @names, each at most CONSUMER_SHORT_NAME_MAX bytes. NULL: out of memory. */
struct blob *subscription_new(const char *const *names, uint32_t n) MUST_USE;

/* The classic protocol and libcairn call topics by name. A name that @t lacks becomes the nil id; an id that it lacks
 * is left out. The caller releases *out. Errors: ERR_MALFORMED, ERR_TOO_BIG, ERR_NOMEM. */
int part_set_of_assignment(const struct topic_table *t, const struct blob *assignment, struct blob **out) MUST_USE;
int part_set_of_owned(const struct topic_table *t, const struct blob *subscription, struct blob **out) MUST_USE;
int part_set_to_assignment(const struct topic_table *t, const struct blob *set, struct blob **out) MUST_USE;

#endif
