/* InitProducerId: gives a producer its id, or the next epoch of the id that it has (KIP-360). With a transactional id,
 * the coordinator first ends what the producer, or the one before it, has left open. */
#include "node/kafka/kafka_txn.h"
#include "proto/kafka/messages/init_producer_id.h"

#define FENCED_VERSION_MIN 4

struct state {
    struct service_init_producer init;
    struct service_txn txn;
    struct kafka_init_producer_id_request m;
    struct kafka_request *r;
};

static void answer(struct kafka_request *r, int16_t code, int64_t producer_id, int32_t epoch)
{
    struct kafka_init_producer_id_response response;

    kafka_init_producer_id_response_init(&response);
    response.error_code = code;
    response.producer_id = code == 0 ? producer_id : -1;
    response.producer_epoch = code == 0 ? (int16_t)epoch : -1;
    kafka_answer(r, &response);
}

static void initialized(struct service_init_producer *init)
{
    struct state *s = container_of(init, struct state, init);

    if (init->error == ERR_LEADER_NOT_READY) {
        kafka_send_away_if_outdated(s->r, true);
    }
    answer(s->r, kafka_error_from_err(init->error, KAFKA_COORDINATOR), init->producer_id, init->epoch);
}

/* ---- transactional producers ------------------------------------------------------------------------------------- */

static void begun(struct service_txn *t)
{
    struct kafka_request *r = t->data;
    if (kafka_txn_answers_and_hangs_up(r, t->op.error)) {
        answer(r, KAFKA_ERROR_COORDINATOR_LOAD_IN_PROGRESS, -1, -1);
    } else if (!kafka_txn_hangs_up(r, t->op.error)) {
        answer(r, kafka_txn_error(r, t->op.error, FENCED_VERSION_MIN), t->op.producer_id, t->op.epoch);
    }
}

static void begin_transactional(struct kafka_request *r, struct state *s)
{
    struct txn_request *request = &s->txn.op.request;
    int rv = kafka_txn_id(r, s->m.transactional_id, &request->id);

    if (rv == 0) {
        rv = service_check_transaction_timeout(r->service, s->m.transaction_timeout_ms, NULL);
    }
    if (rv != 0) {
        answer(r, kafka_error_from_err(rv, KAFKA_COORDINATOR), -1, -1);
        return;
    }
    request->verb = TXN_INIT;
    request->producer_id = s->m.producer_id;
    request->epoch = s->m.producer_epoch;
    request->timeout_ms = s->m.transaction_timeout_ms;
    request->asks_again = kafka_needs(r, WORKAROUND_RENEWS_EPOCH);
    kafka_txn_ask(r, &s->txn, begun);
}

int kafka_init_producer_id(struct kafka_request *r)
{
    struct state *s = kafka_alloc(r, 1, sizeof *s);
    int rv;

    if (s == NULL) {
        return ERR_NOMEM;
    }
    rv = kafka_init_producer_id_request_decode(&r->message, r->version, &r->arena, &s->m);
    if (rv != 0) {
        return rv;
    }
    s->r = r;
    if (s->m.producer_id < -1 || s->m.producer_epoch < -1 || (s->m.producer_id >= 0) != (s->m.producer_epoch >= 0)) {
        answer(r, KAFKA_ERROR_INVALID_REQUEST, -1, -1);
        return 0;
    }
    if (s->m.transactional_id.length >= 0) {
        begin_transactional(r, s);
        return 0;
    }
    s->init.producer_id = s->m.producer_id;
    s->init.epoch = s->m.producer_epoch;
    s->init.done = initialized;
    service_init_producer(r->service, &r->ctx, &s->init);
    return 0;
}
