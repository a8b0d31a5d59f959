/* The rounds of erasure, and how far they have got. erase.proto describes the fields, and
 * node/service/erase/README.md the steps. */
#ifndef CAIRN_FSM_METADATA_ERASURE_H
#define CAIRN_FSM_METADATA_ERASURE_H

#include <stdbool.h>

#include "node/fsm/metadata/erasure_results.h"

#define ERASURE_ROUNDS_MAX 32   /* unfinished ones. A further round takes the place of the newest, which it covers */
#define ERASURE_EXCEPTED_MAX 32 /* topics that one round can leave out */
#define ERASURE_HELD_MAX 128

struct metadata_fsm;
struct metadata_setting;
typedef Cairn__Native__ErasureRound ErasureRound;

struct metadata_erasure {
    ErasureRound rounds[ERASURE_ROUNDS_MAX];
    uint32_t n_rounds;
    ErasureRound newest;
    ErasureRound disks;
    ErasureRound bucket;
    uint32_t location;
    int64_t deadline_since_ms;
    int64_t wanted_ms;
    uint64_t keys_index;
    uint64_t clean_round;
    uint64_t held_topics[ERASURE_HELD_MAX];
    uint64_t held_rounds[ERASURE_HELD_MAX];
    uint32_t n_held;
    ErasureRound whole_disks;
    ErasureRound whole_bucket;
    uint64_t due_index;
    uint64_t unnumbered_index;
    int64_t purged_ms;
    ErasureResult **results; /* oldest first */
    uint32_t n_results;
};

const struct metadata_erasure *metadata_fsm_erasure(const struct metadata_fsm *m);
/* Whether the last round that became clean has left out @topic, which is the group of its first partition. */
bool metadata_erasure_holds(const struct metadata_erasure *e, uint64_t topic);
/* Whether @round, which is @e's disks or bucket, is complete for @topic too. */
bool metadata_erasure_covers(const struct metadata_erasure *e, uint64_t topic, const ErasureRound *round);
/* The time of a round that begins at @now_ms. It does not cover a deleted topic that can still be undeleted. */
int64_t metadata_erasure_time_ms(const struct metadata_fsm *m, int64_t now_ms);
/* The oldest or the @newest round that waits for new full copies in the bucket. NULL: none does. */
const ErasureRound *metadata_erasure_renewing(const struct metadata_fsm *m, bool newest);
/* How long the bucket keeps the objects of a restore point, after @changes of the cluster's configs. */
int64_t metadata_erasure_bucket_wait_ms(const struct metadata_fsm *m, const struct metadata_setting *changes,
                                        uint32_t n);
/* Whether erase.deadline.ms can be met after @changes. Errors, with @text: ERR_INVALID_CONFIG. */
int metadata_erasure_check_deadline(const struct metadata_fsm *m, const struct metadata_setting *changes, uint32_t n,
                                    char *text);

/* For the state machine itself. */
void metadata_erasure_note_purge(struct metadata_fsm *m);
struct metadata_erasure_message {
    Cairn__Native__ErasureState message;
    struct metadata_erasure copy;
    ErasureRound *rounds[ERASURE_ROUNDS_MAX];
};
/* NULL: erasure was never used. */
Cairn__Native__ErasureState *metadata_erasure_encode(const struct metadata_erasure *e,
                                                     struct metadata_erasure_message *out);
int metadata_erasure_restore(struct metadata_erasure *e, const Cairn__Native__ErasureState *from); /* ERR_MALFORMED */
uint32_t metadata_erasure_digest(const struct metadata_erasure *e, uint32_t crc);

#endif
