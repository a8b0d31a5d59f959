/* Shared by the APIs of transactions. */
#ifndef CAIRN_NODE_KAFKA_TXN_H
#define CAIRN_NODE_KAFKA_TXN_H

#include "node/kafka/kafka_workarounds.h"
#include "node/service/txn/service_txn.h"

enum txn_retries kafka_txn_retries(const struct kafka_request *r);
/* Ask the coordinator on this node. @done answers the request with kafka_txn_error(), or not at all if
 * kafka_txn_hangs_up() is true. @t is in the request's memory, with its op.request filled in. */
void kafka_txn_ask(struct kafka_request *r, struct service_txn *t, void (*done)(struct service_txn *t));
/* The connection is older than the producer's newest one, so the request may be a late one: it is not answered, and the
 * connection is closed. True: that was done. */
bool kafka_txn_hangs_up(struct kafka_request *r, int error);
/* The same for InitProducerId and TxnOffsetCommit. True: the client needs WORKAROUND_ERROR_BEFORE_DISCONNECT, so the
 * caller answers with a retriable error, and the connection is closed after that. */
bool kafka_txn_answers_and_hangs_up(struct kafka_request *r, int error);
/* The client uses this connection for the transactional id @id, which may be NULL (service_txn_client.h). */
void kafka_txn_note(struct kafka_request *r, const char *id);
/* The error as this version of the API has it: before @fenced_min, clients know INVALID_PRODUCER_EPOCH instead of
 * PRODUCER_FENCED. */
int16_t kafka_txn_error(const struct kafka_request *r, int error, int16_t fenced_min);
/* The text of a transactional id, in the request's memory. Errors: ERR_NOMEM, ERR_INVALID it is empty or too long. */
int kafka_txn_id(struct kafka_request *r, struct kafka_string id, const char **out) MUST_USE;

#endif
