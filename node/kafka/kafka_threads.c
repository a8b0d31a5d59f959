/* Which requests an I/O thread can handle, and what a session passes on when its connection changes threads. */
#include <assert.h>
#include <string.h>

#include "node/kafka/kafka_internal.h"
#include "node/service/fetch/fetch_session.h"
#include "proto/base/mutant.h"
#include "proto/kafka/messages/fetch.h"
#include "proto/kafka/messages/produce.h"

#define SMALL_MAX_BYTES (128U << 10) /* larger requests cost bytes rather than calls, and threads copy those anyway */
#define TRANSACTIONS_VERSION_MIN 3
#define FLEXIBLE_VERSION_MIN 9

/* The transactional id is the first field of a Produce request. */
static bool names_transaction(int16_t version, struct cursor *message)
{
    if (version < TRANSACTIONS_VERSION_MIN) {
        return false;
    }
    return version >= FLEXIBLE_VERSION_MIN ? cursor_u8(message) != 0 : cursor_i16_be(message) >= 0;
}

bool kafka_runs_anywhere(const struct kafka_session *session, const struct kafka_header *header, struct cursor message)
{
    if ((header->key != KAFKA_API_PRODUCE && header->key != KAFKA_API_FETCH) ||
        cursor_left(&message) > SMALL_MAX_BYTES) {
        return false;
    }
    /* The first client id becomes part of the connection's identity. */
    if (session->leaving != NULL || (session->client[0] == '\0' && header->client_id.length > 0)) {
        return false;
    }
    /* The hub watches these clients for its coordinators: WORKAROUND_CLOSE_IDLE_CONNECTION. */
    return list_empty(&session->txn.link) && (session->names_software || header->key != KAFKA_API_PRODUCE ||
                                              !names_transaction(header->version, &message));
}

void kafka_session_init_like(struct kafka_session *session, const struct kafka_session *from, struct service *service)
{
    kafka_session_init(session, from->service, from->settings, from->ctx.listener);
    session->service = service;
    session->ctx.age = from->ctx.age;
    session->ctx.producer = from->ctx.producer;
    service_identity_copy(&session->who, &from->who);
    session->who.n_counted = 0; /* @from keeps counting as the connection */
    session->asked_versions = from->asked_versions;
    session->names_software = from->names_software;
    memcpy(session->peer, from->peer, sizeof session->peer);
    memcpy(session->client, from->client, sizeof session->client);
}

void kafka_session_depart(struct kafka_session *session)
{
    assert(session->requests == 0 || MUTANT(CONNECTION_MOVES_EARLY));
    list_remove(&session->start.link); /* the held request begins to wait again where it arrives */
    session->fetch_session = service_fetch_session_take(session->service, &session->ctx, session->fetch_session_id);
}

void kafka_session_hand_over(struct kafka_session *from, struct kafka_session *to)
{
    assert(!to->is_held && to->fetch_session == NULL);
    if (from->is_held && to->closed) {
        buf_release(from->held.buf);
    } else {
        to->is_held = from->is_held;
        to->held = from->held;
    }
    from->is_held = false;
    to->throttled_until_ms = from->throttled_until_ms;
    to->carries_records |= from->carries_records;
    to->must_stay |= from->must_stay;
    to->failed_fetches = from->failed_fetches;
    to->fetch_session_id = from->fetch_session_id;
    to->fetch_session = from->fetch_session;
    from->fetch_session = NULL;
}

void kafka_session_arrive(struct kafka_session *session)
{
    service_fetch_session_put(session->service, session->fetch_session);
    session->fetch_session = NULL;
}
