/* The payload of a RAFT frame: messages of many groups, one after the other. No I/O here, so that the fuzzer reaches
 * all of it.
 *
 * A message, little-endian: u64 group | u32 header bytes | u32 entries | header | entries * (entry header | payload) */
#ifndef CAIRN_TRANSPORT_PEER_FRAME_H
#define CAIRN_TRANSPORT_PEER_FRAME_H

#include <stdint.h>

#include "proto/base/cursor.h"
#include "proto/base/entry.h"

#define PEER_FRAME_PREFIX_SIZE 16   /* bytes before a message's header */
#define PEER_FRAME_HEADER_MAX 8192  /* bytes of a message's header; the offer of a snapshot lists all members */
#define PEER_FRAME_ENTRIES_MAX 4096 /* entries in one message */

struct peer_message {
    uint64_t group;
    const uint8_t *header; /* inside the frame */
    uint32_t size;         /* of @header */
    uint32_t n;            /* entries */
};

void peer_frame_prefix(uint8_t out[PEER_FRAME_PREFIX_SIZE], uint64_t group, uint32_t size, uint32_t n);

/* Read the next message of a payload in @buf. @entries has room for PEER_FRAME_ENTRIES_MAX. The caller owns the n
 * references that are stored there; their payloads point into @buf. The leader's checksum of each payload is verified
 * here, once, on arrival.
 * Errors (no references are stored): ERR_MALFORMED, ERR_TOO_BIG, ERR_VERSION, ERR_CORRUPT, ERR_NOMEM. */
int peer_frame_next(struct cursor *c, struct buf *buf, struct peer_message *out, struct entry **entries) MUST_USE;

#endif
