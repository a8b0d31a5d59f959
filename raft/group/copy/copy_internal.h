/* Private to raft/group: what copy.c, rebuild.c and relay.c share. */
#ifndef CAIRN_GROUP_COPY_INTERNAL_H
#define CAIRN_GROUP_COPY_INTERNAL_H

#include "raft/group/copy/copy.h"
#include "raft/group/limits.h"

struct group_peer;
struct group_window;

/* The @n entries after @prev_index, which @source shall send to @target for the @leader of @term. */
struct relay_piece {
    uint8_t version; /* of the core's messages */
    uint32_t n;
    uint64_t leader; /* replica ids */
    uint64_t source;
    uint64_t target;
    uint64_t term;
    uint64_t prev_index;
    uint64_t prev_term;
    uint64_t last_term;
};

/* What a leader knows of the pieces that others send for it. */
struct group_relay {
    uint64_t bytes; /* of the piece that it waits for; 0: none */
    uint64_t prev_index;
    uint64_t last; /* of the piece; the target may acknowledge it in parts */
    uint64_t asked_ms;
    uint64_t ends_ms;           /* then the leader sends again itself, ... */
    uint64_t least_bytes_per_s; /* ... or when the copy becomes slower than this */
    uint64_t paused_until_ms;
    uint32_t failures;
};

/* The bulk copy to a peer (copy.c). */
struct group_copy {
    bool on;
    struct list link;   /* of group_copies.all */
    uint64_t due_ns;    /* when it may send again */
    uint64_t free_from; /* a repair sends what group.applied_bytes has beyond this without the throttle */
    uint64_t sampled_ms;
    uint64_t sampled_bytes; /* group.applied_bytes at that time */
    uint64_t sent_bytes;    /* since then */
    uint64_t bytes_per_s;
    uint64_t incoming_bytes_per_s;
    uint64_t least_bytes; /* that the peer has ever lacked */
    uint64_t vain_ms;     /* for how long it has had a turn since then */
    uint64_t stuck_ms;    /* for how long the group has had entries and committed none */
    /* Of a rebuild: */
    struct list queue_link; /* of group_window.rebuilds_waiting */
    struct list run_link;   /* of group_window.rebuilds_running */
    uint64_t file;          /* of its next entry */
    uint64_t granted_bytes; /* it may send these now */
    uint64_t held_bytes;    /* granted, sent and not acknowledged, ... */
    uint64_t held_last;     /* ... up to this entry */
    struct group_relay relay;
};

/* The bulk copies of a host. */
struct group_copies {
    struct list all; /* peers, in the order in which they get a turn */
    struct group_peer *turns[COPIES_AT_ONCE];
    struct timer timer;
    uint64_t review_ms;
    uint64_t load_bytes; /* of batches and commands that were applied since @sampled_ms */
    uint64_t sampled_ms;
    uint64_t load_bytes_per_s;
    uint64_t loaded_until_ms;
};

/* copy.c */
void copies_init(struct group_host *host);
uint64_t copy_room(struct group_peer *peer);             /* bytes that the throttle lets @peer have now */
uint64_t copy_file_room(struct group_peer *peer);        /* the same, for a piece of an extract or a sealed file */
void copy_sent(struct group_peer *peer, uint64_t bytes); /* only while peer->copy.on */
void copy_end(struct group_peer *peer);
bool copy_has_turn(const struct group_peer *peer);
uint64_t copy_left_bytes(const struct group_peer *peer, uint64_t index); /* if it has the entries up to @index */

/* rebuild.c */
void rebuild_wait(struct group_peer *peer); /* until rebuilds_turn() grants it a piece */
void rebuild_sent(struct group_peer *peer, uint64_t bytes);
/* How many entries its next piece has, and their @bytes: at most @room, unless it is a single one. */
uint32_t rebuild_piece(const struct group_peer *peer, uint64_t room, uint64_t *bytes);
bool rebuild_has_producers(const struct group_host *host);
void rebuilds_turn(struct group_window *w);

/* relay.c */
#define RELAY_FORMAT 10 /* the first byte of its messages */
bool relay_is_wanted(const struct group_peer *peer);
bool relay_ask(struct group_peer *peer, uint64_t room); /* false: the leader has to send the piece itself */
uint64_t relay_awaited_bytes(struct group_peer *peer);  /* 0: the piece has arrived, or is given up */
void relay_receive(struct group *g, uint32_t node, const uint8_t *header, size_t size, struct entry **entries,
                   size_t n);

#endif
