/* After an abort, the input comes again. This file knows which consumers feed the transactions of a producer.
 *
 * A consumer can do so if it has a group and auto_commit=false. It belongs to the producer that last sent its offsets.
 * Before that, it belongs to any producer whose transaction ends in the thread that polls it. If the first abort was
 * in another thread, the consumer is rewound when its offsets are sent, and these are refused. */
#ifndef CAIRN_CLIENT_SRC_TRANSACTION_INPUT_H
#define CAIRN_CLIENT_SRC_TRANSACTION_INPUT_H

#include <stdbool.h>
#include <stdint.h>

#include "proto/base/err.h"

struct cairn_consumer;
struct cairn_error;
struct cairn_producer;

/* The caller holds no consumer's mutex. */

void transaction_input_open(struct cairn_consumer *c);
void transaction_input_close(struct cairn_consumer *c);
/* Errors: ERR_INVALID, with a text. */
int transaction_input_check(const struct cairn_consumer *c, const char *what, struct cairn_error *error) MUST_USE;
/* From now on, @c belongs to @p. False: it was rewound and has not polled since, so its offsets would not match the
 * records that the program has. */
bool transaction_input_bind(struct cairn_consumer *c, const struct cairn_producer *p);
/* The transaction of @p has ended. Does nothing unless the program has tried to begin one. */
void transaction_input_end(struct cairn_producer *p, bool is_committed);
/* @p is being closed. */
void transaction_input_release(struct cairn_producer *p);
/* The program reports the failure of its last record, at @offset. If an abort has rewound the consumer by only this
 * record, it does not come again. */
void transaction_input_retake(struct cairn_consumer *c, int64_t offset);

#endif
