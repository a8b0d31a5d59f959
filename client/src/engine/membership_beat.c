/* A member of the new group protocol (KIP-848). Heartbeats do everything: each says what the member has, and the answer
 * says what it may have.
 *
 * The coordinator gives away whatever a heartbeat does not claim. So the member takes partitions only at the moment of
 * an answer, when no heartbeat is under way. It ignores an assignment that comes while it is busy with the one before,
 * and asks again afterwards. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/src/engine/consumer.h"
#include "client/src/engine/membership.h"
#include "proto/native/native.pb-c.h"

struct engine_call *membership_beat_send(struct membership *g, int32_t epoch, uint64_t timeout_ns,
                                         void (*done)(struct engine_call *, int, const struct frame *))
{
    Cairn__Native__ConsumerHeartbeatRequest m = CAIRN__NATIVE__CONSUMER_HEARTBEAT_REQUEST__INIT;
    bool letting_go = g->state == MEMBERSHIP_REVOKING || g->state == MEMBERSHIP_FLUSHING;
    const struct membership_claim *claim = letting_go ? &g->claim_before : &g->claim;
    struct engine_call *call;

    m.topics = calloc(g->topics.count + 1, sizeof *m.topics);
    if (m.topics == NULL) {
        return NULL;
    }
    for (; m.n_topics < g->topics.count; m.n_topics++) {
        m.topics[m.n_topics] = g->topics.items[m.n_topics].topic->name;
    }
    m.group = g->config.id;
    m.member = g->member;
    m.instance = g->config.instance;
    m.epoch = epoch;
    m.regex = g->regex != NULL ? g->regex : m.regex;
    m.assignor = g->config.remote_assignor;
    m.owned = (ProtobufCBinaryData){claim->size, claim->bytes};
    m.rebalance_timeout_ms = (int32_t)g->config.max_poll_interval_ms;
    m.session_timeout_ms = (int32_t)g->config.session_timeout_ms;
    m.interval_ms = (int32_t)g->config.heartbeat_interval_ms;
    call = call_start(g->engine, &m, g->coordinator, timeout_ns, done, g);
    free(m.topics);
    return call;
}

static int take_assignment(struct membership *g, ProtobufCBinaryData assignment)
{
    struct membership_claim claim = {.size = assignment.len};
    int rv;

    if (g->claim_taken && claim.size == g->claim.size && memcmp(assignment.data, g->claim.bytes, claim.size) == 0) {
        return 0;
    }
    g->beat_again = true;
    if (g->state != MEMBERSHIP_STABLE && g->state != MEMBERSHIP_JOINING) {
        return 0;
    }
    claim.bytes = malloc(claim.size);
    rv = claim.bytes == NULL ? ERR_NOMEM : membership_assignment_apply(g, assignment.data, claim.size);
    g->claim_taken = rv == 0 && (g->state != MEMBERSHIP_REVOKING || g->added.count == 0);
    if (!g->claim_taken) { /* while the member lets go, it claims its old partitions and cannot take new ones */
        membership_parts_clear(g->engine, &g->added);
    }
    if (rv != 0) {
        free(claim.bytes);
        return rv;
    }
    memcpy(claim.bytes, assignment.data, claim.size);
    free(g->claim_before.bytes);
    g->claim_before = g->claim;
    g->claim = claim;
    g->rejoin_after = false;
    return 0;
}

static int take_answer(struct membership *g, const struct frame *frame)
{
    Cairn__Native__ConsumerHeartbeatResponse *m =
        cairn__native__consumer_heartbeat_response__unpack(NULL, frame->header.message_length, frame->message);
    int rv = ERR_MALFORMED;

    if (m != NULL && m->epoch > 0 && m->interval_ms > 0 && m->assignment.len > 0) {
        g->generation = m->epoch;
        g->heartbeat_ns = g->engine->now_ns + (uint64_t)m->interval_ms * NS_PER_MS;
        rv = take_assignment(g, m->assignment);
    }
    cairn__native__consumer_heartbeat_response__free_unpacked(m, NULL);
    return rv;
}

static void beat_done(struct engine_call *call, int status, const struct frame *frame)
{
    struct membership *g = call->owner;

    consumer_lock(g->consumer);
    g->call = g->heartbeat = NULL; /* it was one of the two, and the other was not set */
    g->coordinator = call->target;
    status = status == 0 ? take_answer(g, frame) : status;
    if (status == 0) {
        g->trouble = 0;
    } else if (status == ERR_UNKNOWN_MEMBER || status == ERR_FENCED_MEMBER_EPOCH) {
        membership_left_behind(g, status);
    } else if (!err_retriable(status)) {
        membership_end(g, status, call->text[0] != '\0' ? call->text : err_text(status));
    }
    engine_wake_at(g->engine, 0);
    consumer_unlock(g->consumer);
}

void membership_beat_join(struct membership *g)
{
    g->rejoin = g->claim_taken = false;
    if (g->generation > 0) { /* only the subscription has changed */
        g->state = MEMBERSHIP_STABLE;
        g->beat_again = true;
        return;
    }
    if (g->identity == 0) {
        g->identity = rng_next(&g->engine->rng);
    }
    snprintf(g->member, sizeof g->member, "cairn-%016" PRIx64, g->identity);
    g->claim.size = 0;
    g->call = membership_beat_send(g, 0, MEMBERSHIP_CALL_TIMEOUT_MS * NS_PER_MS, beat_done);
    if (g->call == NULL) {
        engine_wake_at(g->engine, g->engine->now_ns + MEMBERSHIP_RETRY_MAX_MS * NS_PER_MS);
    }
}

void membership_beat(struct membership *g)
{
    if (g->beat_again && g->state == MEMBERSHIP_STABLE) {
        g->beat_again = false;
        g->heartbeat_ns = 0;
    }
    if (g->engine->now_ns >= g->heartbeat_ns) {
        g->heartbeat = membership_beat_send(g, g->generation, g->config.session_timeout_ms * NS_PER_MS, beat_done);
        g->heartbeat_ns = g->engine->now_ns + g->config.heartbeat_interval_ms * NS_PER_MS;
    }
}

int membership_regex_add(char **regex, const char *part)
{
    char *both;
    if (asprintf(&both, "%s%s(%s)", *regex != NULL ? *regex : "", *regex != NULL ? "|" : "", part) < 0) {
        return ERR_NOMEM;
    }
    free(*regex);
    *regex = both;
    return 0;
}
