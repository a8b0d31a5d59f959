/* What a topic with once.by demands of its records: which value may be written only once, and where keys belong. */
#ifndef CAIRN_FSM_ONCE_RULE_H
#define CAIRN_FSM_ONCE_RULE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "proto/record/partitioner.h"

#define ONCE_HEADER_MAX 64 /* bytes of a header's name */
#define ONCE_WINDOW_MAX_MS (3650 * INT64_C(86400000))

extern const char *const once_partitioner_names[ONCE_PARTITIONERS];

struct once_rule {
    uint64_t as_of;    /* index of the metadata that said so */
    int64_t window_ms; /* 0: there is no rule, and the fields below are zero */
    uint32_t partitions;
    uint8_t partitioner;
    bool refuses;                     /* a repeat gets an error */
    char header[ONCE_HEADER_MAX + 1]; /* it has the value; empty: the key is the value */
};

/* What a topic's windows hold, for people. */
struct once_figures {
    int64_t values;
    int64_t disk_bytes;
    int64_t memory_bytes;
    int64_t dropped; /* repeats, since the partition was created */
};

bool once_rule_equal(const struct once_rule *a, const struct once_rule *b); /* apart from @as_of */
/* The name in the config "header:NAME". NULL: it has another form. */
const char *once_rule_header(const char *by);
uint32_t once_rule_partition(const struct once_rule *rule, const uint8_t *key, size_t size);

/* The value of @record. False: it has none, an empty one, or several. */
struct record;
bool once_rule_value(const struct once_rule *rule, const struct record *record, const uint8_t **value, size_t *size);

#endif
