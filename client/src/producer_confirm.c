/* The confirmed send: a thread waits for the result of its own record, which shares its batch with others. */
#include "client/src/producer.h"

struct waiter {
    struct confirmation confirmation;
    uv_cond_t confirmed; /* its own, so that a batch wakes only the threads whose records it has */
    bool is_confirmed;
    uint32_t timeout_ms;
};

static void waiter_wake(struct confirmation *confirmation)
{
    struct waiter *w = container_of(confirmation, struct waiter, confirmation);

    w->is_confirmed = true;
    uv_cond_signal(&w->confirmed);
}

/* Locked. */
static int await_confirmation(struct cairn_producer *p, const char *topic, struct waiter *w, uint64_t deadline_ns,
                              struct cairn_error *error)
{
    const struct failure *failure = &w->confirmation.failure;

    p->waiters++;
    for (uint64_t now_ns = driver_now_ns(); !w->is_confirmed && now_ns < deadline_ns; now_ns = driver_now_ns()) {
        (void)uv_cond_timedwait(&w->confirmed, &p->mutex, deadline_ns - now_ns);
    }
    p->waiters--;
    if (!w->is_confirmed) {
        return error_set(error, ERR_UNKNOWN_OUTCOME,
                         "send to %.100s: the record was not confirmed within %u ms, and may still be written", topic,
                         w->timeout_ms);
    }
    return failure->code != 0 ? error_set(error, failure->code, "%s", failure->text) : 0;
}

int producer_confirm_record(struct cairn_producer *p, struct accum_record *r, struct waiter *w,
                            struct cairn_error *error)
{
    uint64_t deadline_ns = driver_now_ns() + w->timeout_ms * NS_PER_MS;
    bool wake = false;

    uv_mutex_lock(&p->mutex);
    if (outcomes_await(&p->engine->outcomes, &w->confirmation) != 0) {
        uv_mutex_unlock(&p->mutex);
        return error_set(error, ERR_NOMEM, "send to %.100s: out of memory", r->topic);
    }
    r->owner = w->confirmation.owner;
    int rv = producer_append(p, r, w->timeout_ms, &wake, error);
    if (wake) {
        driver_wake(&p->client->driver);
    }
    if (rv == 0) {
        rv = await_confirmation(p, r->topic, w, deadline_ns, error);
    }
    if (!w->is_confirmed) {
        outcomes_abandon(&p->engine->outcomes, &w->confirmation);
    }
    uv_mutex_unlock(&p->mutex);
    return rv;
}

int cairn_producer_send_confirmed(struct cairn_producer *p, const struct cairn_message *m, uint32_t timeout_ms,
                                  int32_t *partition, int64_t *offset, struct cairn_error *error)
{
    struct waiter w = {.confirmation.done = waiter_wake, .timeout_ms = timeout_ms};
    int rv = client_check_waits(CLIENT_OF(p), "confirmed send", error);

    if (rv != 0) {
        return rv;
    }
    if (uv_cond_init(&w.confirmed) != 0) {
        return producer_send_failed(p, error_set(error, ERR_NOMEM, "confirmed send: out of memory"));
    }
    rv = producer_send_message(p, m, NULL, &w, error);
    uv_cond_destroy(&w.confirmed);
    if (rv == 0 && partition != NULL) {
        *partition = (int32_t)w.confirmation.partition;
    }
    if (rv == 0 && offset != NULL) {
        *offset = w.confirmation.offset;
    }
    return rv;
}
