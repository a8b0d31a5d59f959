/* Tells which dead letters have the same origin and key. A leader compares only those in its own partition. */
#ifndef CAIRN_CLI_LETTER_ORIGINS_H
#define CAIRN_CLI_LETTER_ORIGINS_H

#include <stdbool.h>

#include "proto/native/queue.pb-c.h"

/* All zero at first. */
struct letter_origins {
    uint64_t *hashes;
    size_t n;
    size_t capacity;
    bool failed; /* out of memory */
};

void letter_origins_add(struct letter_origins *o, const Cairn__Native__DeadLetter *l);
/* Call it after the last letter. Returns how many have the origin of another one. */
uint64_t letter_origins_finish(struct letter_origins *o);
bool letter_origins_has(const struct letter_origins *o, const Cairn__Native__DeadLetter *l);
void letter_origins_close(struct letter_origins *o);

#endif
