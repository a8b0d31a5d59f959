/* The messages with which a follower fetches a snapshot (install.c), and before it the extract (install_extract.c). */
#ifndef CAIRN_GROUP_INSTALL_H
#define CAIRN_GROUP_INSTALL_H

#include "raft/group/internal.h"

enum { ASK = 1, GIVE, ASK_EXTRACT, GIVE_EXTRACT, OFFER_LEAP };

struct state_message {
    uint8_t type;
    uint64_t from; /* replica ids */
    uint64_t to;
    uint64_t index; /* of the snapshot; or of the extract's head, in the leader's extract log */
    uint64_t term;  /* GIVE_EXTRACT: the first part that is not trimmed */
    uint32_t part;  /* the first one that is missing, or that is given */
    uint32_t parts; /* GIVE: of the whole state. GIVE_EXTRACT: before the head */
    union {
        int64_t time_ms;    /* GIVE */
        uint64_t extracted; /* ASK: the follower's own extract stands for the entries up to this one */
    };
};

/* Errors: those of group_host_params.send. */
int install_send(struct group *g, uint32_t node, const struct state_message *m, struct entry *const *entries, size_t n);

/* On the leader: answer @ask with a piece of the extract. False: the follower does not need it. */
bool install_give_extract(struct group *g, const struct state_message *ask);
void install_feed_extract(struct group_peer *peer); /* the piece that it waits for, if the throttle allows it */
/* On the follower. A piece is dropped if its entries are not the next ones, or cannot be stored now. */
enum piece_use { PIECE_DROPPED, PIECE_TAKEN, PIECE_LAST };
enum piece_use install_take_extract(struct group *g, const struct state_message *m, struct entry *const *entries, size_t n);
uint64_t install_source(const struct group *g); /* the member whose extract is being copied; 0: none */
void install_ask_for_rest(const struct group *g, struct state_message *m); /* makes @m ask for its next piece */

#endif
