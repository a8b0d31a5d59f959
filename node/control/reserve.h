/* Keeps copies from filling a disk. Before a leader adds a replica to its group, it reserves space on the replica's
 * node. Only that node can decide, because it may get copies from many leaders at once.
 *
 * Nothing is stored. A leader repeats its request for as long as the copy runs, and a reservation that is not repeated
 * expires. So a restart or an election on either side needs no step of its own. Hub thread. */
#ifndef CAIRN_CONTROL_RESERVE_H
#define CAIRN_CONTROL_RESERVE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define RESERVE_REPEAT_MS 900   /* less than the time between two rounds of moves.c */
#define RESERVE_GRANT_MS 5000   /* a leader uses a grant only for so long, ... */
#define RESERVE_EXPIRY_MS 30000 /* ... and the target keeps it for so long */

struct control;
struct metadata_partition;

struct reserve_copy {
    uint64_t group;
    uint64_t replica;
    uint32_t node;
    uint64_t bytes;       /* of the complete replica, as it is stored */
    uint64_t saved_bytes; /* that arrive beyond @bytes, and take space until they are packed */
    uint64_t spare_bytes; /* that the disk must then keep free to compact it */
    uint32_t max_percent; /* how full the target's disk may become */
    bool has_begun;       /* the replica is a learner already, so the target cannot refuse */
};

struct reserve_refusal {
    uint32_t node; /* 0: none has refused */
    uint32_t max_percent;
};

/* ---- reserve_leader.c ---- */

/* Call it in each round, until the copy has ended. */
void reserve_request(struct control *c, const struct reserve_copy *copy);
bool reserve_is_granted(const struct control *c, uint64_t replica);
bool reserve_is_denied(const struct control *c, uint64_t replica); /* the last request has failed, for any reason */
/* On the leader of @p. A copy that only waits until others have ended is not refused. */
struct reserve_refusal reserve_refusal(const struct control *c, const struct metadata_partition *p);
void reserve_leader_tick(struct control *c, uint64_t now_ms);
void reserve_leader_free(struct control *c);

/* ---- reserve_target.c ---- */

void reserve_serve(void *control, uint32_t node, uint64_t id, const uint8_t *bytes, size_t size);
void reserve_target_tick(struct control *c, uint64_t now_ms);
void reserve_target_free(struct control *c);

#endif
