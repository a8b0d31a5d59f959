/* Reads topics for "cairn erase key". The cluster erases by bytes, and only the records tell in which encodings a key
 * is stored. Each record for which "cairn consume" can show one of the keys either gets an exact form, or a warning. */
#ifndef CAIRN_CLI_KEY_SCAN_H
#define CAIRN_CLI_KEY_SCAN_H

#include <jansson.h>

#include "client/cli/schedules/key_forms.h"

enum key_topic_role {
    KEY_TOPIC_NAMED,    /* the user has named it, so all records of the keys go */
    KEY_TOPIC_FAILURES, /* retries or dead letters. Those that came from a named topic go */
    KEY_TOPIC_TARGET,   /* a named topic delivers scheduled records there, which go too */
    KEY_TOPIC_RELATED   /* it schedules records for a named topic, or is its restored copy. The user must name it too */
};

struct key_topic {
    const char *name;
    enum key_topic_role role;
    /* Results. Aborted records count, because they are erased too, but the tombstones of a compacted topic do not. */
    bool is_read; /* to its end */
    int64_t n_records;
    int64_t n_left; /* those of the warnings */
    json_t *values; /* see key_tombstones.h. NULL: the topic is not compacted. The caller releases it */
};

struct key_scan {
    struct cli *cli;
    struct key_topic *topics; /* the named ones come first */
    size_t n_topics;
    const struct key_args *args;
    struct key_forms *keys; /* they get the forms that are found */
    int n_keys;
    uint64_t deadline_ns; /* by clock_ns(); 0: none */
    bool warns;           /* of the records that would be left */
    /* Results, in the caller's memory. */
    bool *has_records; /* for each key */
    /* For each value of erased_keys_checksum(): whether another key in the named topics may have it. May be NULL. */
    bool *other_checksums;
};

/* It can run again with the same @scan. It prints why a topic was not read. */
void key_scan_run(struct key_scan *scan);

#endif
