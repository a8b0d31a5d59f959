/* Private to raft/stream. */
#ifndef CAIRN_STREAM_INTERNAL_H
#define CAIRN_STREAM_INTERNAL_H

#include "raft/stream/stream.h"

/* stream.c */
void stream_init(struct stream *s, struct streams *all, struct env_conn *socket, const struct stream_ops *ops, void *data);
/* Ask the owner for memory. Returns its size; 0: the owner has paused or closed the stream. */
size_t stream_room(struct stream *s, uint8_t **base);
void stream_open(struct stream *s);
void stream_go_on(struct stream *s);        /* give the owner what was kept, then read the socket again */
void stream_end(struct stream *s, int err); /* tell the owner; 0: the other side has closed */
void stream_fail(struct stream *s, const char *why);
void stream_keep_last(struct stream *s, size_t size); /* the other kept bytes were used */

/* stream_handshake.c */
void stream_handshake_ends(struct stream *s); /* in whichever way; may be called again */
void stream_queue(struct stream *s);
void stream_schedule(struct stream *s, struct list *list);

/* stream_write.c */
void stream_flush(struct stream *s);
void stream_drop_writes(struct stream *s);

#endif
