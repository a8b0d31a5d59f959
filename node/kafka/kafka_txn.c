#include "node/kafka/kafka_txn.h"

#include "proto/kafka/messages/find_coordinator.h"
#include "proto/kafka/messages/produce.h"
#include "proto/kafka/messages/txn_offset_commit.h"

#define TOO_OLD "the connection is older than the producer's newest one, its last abort or its coordinator"

/* kafkajs sends no ApiVersions on most of its connections either, but it uses other versions. */
static bool has_version_of_ruby_kafka(const struct kafka_request *r)
{
    switch (r->header.key) {
    case KAFKA_API_PRODUCE:
        return r->version == 3;
    case KAFKA_API_FIND_COORDINATOR:
        return r->version == 1;
    case KAFKA_API_TXN_OFFSET_COMMIT:
        return r->version == 0 || r->version == 2;
    default:
        return r->version == 0;
    }
}

enum txn_retries kafka_txn_retries(const struct kafka_request *r)
{
    if (!has_version_of_ruby_kafka(r) || !kafka_needs(r, WORKAROUND_KEEP_CONNECTION)) {
        return TXN_RETRIES_ALWAYS;
    }
    return r->session->asked_versions ? TXN_RETRIES_UNKNOWN : TXN_RETRIES_NEVER;
}

void kafka_txn_ask(struct kafka_request *r, struct service_txn *t, void (*done)(struct service_txn *t))
{
    t->data = r;
    t->done = done;
    t->op.from.retries = kafka_txn_retries(r);
    service_txn(r->service, &r->ctx, t);
}

bool kafka_txn_hangs_up(struct kafka_request *r, int error)
{
    if (error != ERR_CLOSED) {
        return false;
    }
    kafka_hang_up(r, TOO_OLD);
    return true;
}

bool kafka_txn_answers_and_hangs_up(struct kafka_request *r, int error)
{
    if (error != ERR_CLOSED || !kafka_needs(r, WORKAROUND_ERROR_BEFORE_DISCONNECT)) {
        return false;
    }
    r->last_reason = TOO_OLD;
    return true;
}

void kafka_txn_note(struct kafka_request *r, const char *id)
{
    /* The clients that name their software all retry after a disconnect, and some would log a needless one. */
    if (id != NULL && kafka_needs(r, WORKAROUND_CLOSE_IDLE_CONNECTION) && !r->session->closed &&
        kafka_txn_retries(r) != TXN_RETRIES_NEVER) {
        service_txn_client_note(r->service, &r->session->txn, id);
    }
}

int16_t kafka_txn_error(const struct kafka_request *r, int error, int16_t fenced_min)
{
    if (error == ERR_PRODUCER_FENCED && r->version < fenced_min) {
        return KAFKA_ERROR_INVALID_PRODUCER_EPOCH;
    }
    return kafka_error_from_err(error, KAFKA_COORDINATOR);
}

int kafka_txn_id(struct kafka_request *r, struct kafka_string id, const char **out)
{
    if (id.length <= 0 || id.length > TXN_ID_MAX || id.data[0] == '\n') {
        return ERR_INVALID;
    }
    *out = kafka_text(r, id);
    kafka_txn_note(r, *out);
    return *out == NULL ? ERR_NOMEM : 0;
}
