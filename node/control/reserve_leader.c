/* A leader's requests for disk space, and the last response to each. See reserve.h. */
#include <stdlib.h>

#include "node/control/control_internal.h"
#include "node/control/reserve.h"
#include "proto/native/recover.pb-c.h"

#define REQUEST_BYTES_MAX 80

struct reserve_request {
    struct control *control;
    struct reserve_copy copy;
    struct cluster_ask ask;
    bool is_pending;
    bool is_denied;
    uint64_t sent_ms;
    uint64_t granted_until_ms;
    uint64_t missing_bytes;
    UT_hash_handle hh;
};

static struct reserve_request *find(const struct control *c, uint64_t replica)
{
    struct reserve_request *r;

    HASH_FIND(hh, c->reserve.requests, &replica, sizeof replica, r);
    return r;
}

static void request_done(struct cluster_ask *ask, int error, const uint8_t *bytes, size_t size)
{
    struct reserve_request *r = container_of(ask, struct reserve_request, ask);
    Cairn__Native__ReserveResponse *m = error == 0 ? cairn__native__reserve_response__unpack(NULL, size, bytes) : NULL;
    struct control *c = r->control;

    r->is_pending = false;
    r->is_denied = m == NULL || !m->granted;
    if (m == NULL) {
        return;
    }
    if (m->missing_bytes > 0 && r->missing_bytes == 0) {
        log_event(c->env->logger, LOG_WARN, "copy_has_no_room", "group=%llu node=%u bytes=%llu missing_bytes=%llu",
                  (unsigned long long)r->copy.group, r->copy.node, (unsigned long long)r->copy.bytes,
                  (unsigned long long)m->missing_bytes);
    }
    r->missing_bytes = m->missing_bytes;
    r->granted_until_ms = m->granted ? r->sent_ms + RESERVE_GRANT_MS : 0;
    c->moves.stepped |= m->granted && !r->copy.has_begun;
    cairn__native__reserve_response__free_unpacked(m, NULL);
}

/* NULL: out of memory. */
static struct reserve_request *add(struct control *c, const struct reserve_copy *copy)
{
    struct reserve_request *r = malloc(sizeof *r);

    if (r == NULL) {
        return NULL;
    }
    *r = (struct reserve_request){.control = c, .copy = *copy};
    HASH_ADD(hh, c->reserve.requests, copy.replica, sizeof r->copy.replica, r);
    if (r->hh.tbl == NULL) {
        free(r);
        return NULL;
    }
    return r;
}

void reserve_request(struct control *c, const struct reserve_copy *copy)
{
    Cairn__Native__ReserveRequest m = CAIRN__NATIVE__RESERVE_REQUEST__INIT;
    struct reserve_request *r = find(c, copy->replica);
    uint8_t bytes[REQUEST_BYTES_MAX];

    if (r == NULL) {
        r = add(c, copy);
    }
    if (r == NULL || r->is_pending || env_now_ms(c->env) < r->sent_ms + RESERVE_REPEAT_MS) {
        return;
    }
    r->copy = *copy;
    r->is_pending = true;
    r->sent_ms = env_now_ms(c->env);
    r->ask = (struct cluster_ask){.node = copy->node, .subject = CLUSTER_ASK_ROOM, .done = request_done};
    m.group = copy->group;
    m.replica = copy->replica;
    m.bytes = copy->bytes;
    m.saved_bytes = copy->saved_bytes;
    m.spare_bytes = copy->spare_bytes;
    m.max_percent = copy->max_percent;
    m.has_begun = copy->has_begun;
    cluster_ask(c->cluster, &r->ask, bytes, cairn__native__reserve_request__pack(&m, bytes));
}

bool reserve_is_granted(const struct control *c, uint64_t replica)
{
    const struct reserve_request *r = find(c, replica);

    return r != NULL && env_now_ms(c->env) < r->granted_until_ms;
}

bool reserve_is_denied(const struct control *c, uint64_t replica)
{
    const struct reserve_request *r = find(c, replica);

    return r != NULL && r->is_denied;
}

struct reserve_refusal reserve_refusal(const struct control *c, const struct metadata_partition *p)
{
    for (uint32_t i = 0; i < metadata_partition_wanted(p); i++) {
        const struct reserve_request *r = find(c, p->replicas[i].replica);
        if (r != NULL && r->missing_bytes > 0) {
            return (struct reserve_refusal){r->copy.node, r->copy.max_percent};
        }
    }
    return (struct reserve_refusal){0};
}

static void drop(struct control *c, struct reserve_request *r)
{
    HASH_DEL(c->reserve.requests, r);
    free(r);
}

void reserve_leader_tick(struct control *c, uint64_t now_ms)
{
    struct reserve_request *r;
    struct reserve_request *next;

    HASH_ITER (hh, c->reserve.requests, r, next) {
        if (!r->is_pending && now_ms >= r->sent_ms + RESERVE_GRANT_MS) {
            drop(c, r);
        }
    }
}

void reserve_leader_free(struct control *c)
{
    while (c->reserve.requests != NULL) {
        drop(c, c->reserve.requests);
    }
}
