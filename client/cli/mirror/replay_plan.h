/* Decides which saved records a replay writes. It does no I/O, and nothing is stored between runs: the plan follows
 * from the lines and from what the target has now, so a repeated or interrupted replay writes only what is missing.
 *
 * Records and keys are given as hashes that include their topic and partition. A hash of 0 means that there is none. */
#ifndef CAIRN_CLI_MIRROR_REPLAY_PLAN_H
#define CAIRN_CLI_MIRROR_REPLAY_PLAN_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum replay_verdict {
    REPLAY_WRITE,
    REPLAY_PRESENT,  /* the target has the record, or the file has it twice */
    REPLAY_OUTDATED, /* its key has a later line, or the target has written the key since */
    REPLAY_MOVED,    /* a node wrote it as a retry or dead letter, and the target repeats that itself */
    REPLAY_EXCLUDED,
    REPLAY_HELD_SCHEMA,     /* the target lacks its schema, or has another one with that id */
    REPLAY_HELD_UNCOMPARED, /* the target may have got it and deleted it */
    REPLAY_HELD_DERIVED,    /* the job that wrote it probably runs again */
    REPLAY_HELD_SIZE,       /* it is too large for its topic, even alone and compressed */
    REPLAY_HELD_ERASED,     /* the target may have erased its key since it was written */
    REPLAY_VERDICTS
};

/* Stands for the target's records with this hash, from the offset @since on. */
struct replay_match {
    uint64_t hash;
    int64_t since;
};

struct replay_line {
    uint64_t identity; /* its content and its offset at the source */
    struct replay_match content;
    struct replay_match key;   /* only in a compacted or schedule topic */
    struct replay_match timer; /* of a delivery: its key in the schedule topic */
    bool is_schedule;          /* written after all others are acknowledged, or it would outdate its own deliveries */
    bool is_overtaken;         /* set by the plan: the target has written its key since */
    /* Set it to what applies if the target has nothing new. The plan may change it. */
    enum replay_verdict verdict;
};

struct replay_index {
    struct replay_entry *entries;
    size_t n;
};

struct replay_plan {
    struct replay_index contents;
    struct replay_index keys;
};

/* Borrows @lines until replay_plan_end(), which must follow even if this fails. False: out of memory. */
bool replay_plan_begin(struct replay_plan *plan, struct replay_line *lines, size_t n);
/* Call it for the target's committed records, in each partition in the order of their offsets. A record has two
 * content hashes, with and without its timestamp, and counts for one line. */
void replay_plan_see(struct replay_plan *plan, int64_t offset, const uint64_t contents[2], uint64_t key);
/* The verdicts are final after this. */
void replay_plan_end(struct replay_plan *plan);

#endif
