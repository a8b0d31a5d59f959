/* Shared parts of the group calls, and finding coordinators. */
#include "node/native/native_group.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/service/health/listener_usage.h"

static void group_request_free(struct native_request *request)
{
    struct group_request *r = container_of(request, struct group_request, request);
    service_groups_free(r->groups);
    free(r->memory);
    free(r);
}

static void set_client(struct group_request *r)
{
    const char *peer = r->request.session->peer;
    const char *colon = strrchr(peer, ':');
    const struct service_identity *who = &r->request.session->who;
    if (who->software[0] != '\0') { /* the session's short name lacks the end of the id, which tells pods apart */
        snprintf(r->client, sizeof r->client, "%s/%s/%.255s", who->software, who->software_version, who->client_id);
    } else {
        snprintf(r->client, sizeof r->client, "%s", r->request.session->client);
    }
    snprintf(r->host, sizeof r->host, "/%.*s", colon == NULL ? 0 : (int)(colon - peer), peer);
}

struct group_request *group_request_new(struct native_session *session, struct native_call *call, uint32_t calls,
                                        enum coordinator_verb verb)
{
    struct service_groups *groups = service_groups_new(calls);
    struct group_request *r;

    if (groups == NULL) {
        return NULL;
    }
    r = native_request_new(session, call, sizeof *r);
    if (r == NULL) {
        service_groups_free(groups);
        return NULL;
    }
    r->request.free = group_request_free;
    r->groups = groups;
    native_request_keep(&r->request, call);
    set_client(r);
    for (uint32_t i = 0; i < calls; i++) {
        groups->calls[i].op.verb = verb;
    }
    return r;
}

void group_request_ask(struct group_request *r, void (*done)(struct service_groups *g))
{
    struct native_session *session = r->request.session;
    r->groups->data = r;
    r->groups->done = done;
    service_groups(session->service, &r->request.ctx, r->groups);
}

void native_fail_coordinator(struct native_request *request, int error, const char *group, const struct blob *member)
{
    struct native_session *session = request->session;
    Cairn__Native__Failure failure = CAIRN__NATIVE__FAILURE__INIT;

    failure.text = (char *)(uintptr_t)err_text(error);
    failure.member = group_text(member);
    if (error == ERR_NOT_COORDINATOR) {
        failure.leader_node = service_coordinator_of(session->service, group);
        failure.leader_address =
            (char *)(uintptr_t)service_address(session->service, &session->ctx, failure.leader_node);
    }
    native_answer(request, error, &failure.base, NULL);
}

void **group_messages_new(size_t n, size_t size, void **messages)
{
    /* The pointers come first, padded to 16 bytes, so that the messages after them are aligned for any type. */
    size_t pointers = (n + 1) * sizeof(void *) + 15;
    char *block;
    pointers -= pointers % 16;
    block = calloc(1, pointers + n * size);
    if (block == NULL) {
        return NULL;
    }
    *messages = block;
    for (size_t i = 0; i < n; i++) {
        ((void **)(void *)block)[i] = block + pointers + i * size;
    }
    return (void **)(void *)block;
}

/* ---- find the coordinators -------------------------------------------------------------------------------------- */

struct find_request {
    struct native_request request;
    const Cairn__Native__FindCoordinatorRequest *message;
    struct service_find_coordinator *finds;
    uint32_t pending;
};

static void find_request_free(struct native_request *request)
{
    struct find_request *r = container_of(request, struct find_request, request);
    free(r->finds);
    free(r);
}

/* Look up all addresses now, because those in the service's answers were valid only in their callbacks. */
static void find_answer(struct find_request *r)
{
    struct native_session *session = r->request.session;
    Cairn__Native__FindCoordinatorResponse response = CAIRN__NATIVE__FIND_COORDINATOR_RESPONSE__INIT;
    void *block = NULL;
    void **infos = group_messages_new(r->message->n_groups, sizeof(Cairn__Native__CoordinatorInfo), &block);

    if (infos == NULL) {
        native_fail(&r->request, ERR_NOMEM, NULL);
        return;
    }
    if (r->message->transactional) { /* Members of groups have looked up their topics before. */
        service_identity_note_use(&session->who, SERVICE_USE_TOPICS);
    }
    for (size_t i = 0; i < r->message->n_groups; i++) {
        Cairn__Native__CoordinatorInfo *info = infos[i];
        cairn__native__coordinator_info__init(info);
        info->group = r->message->groups[i];
        info->error = (uint32_t)r->finds[i].error;
        info->node = r->finds[i].error == 0 ? r->finds[i].node : 0;
        service_note_referral(session->service, &session->ctx, info->node);
        info->address = (char *)(uintptr_t)service_address(session->service, &session->ctx, info->node);
    }
    response.n_coordinators = r->message->n_groups;
    response.coordinators = (Cairn__Native__CoordinatorInfo **)infos;
    native_answer(&r->request, 0, &response.base, NULL);
    free(block);
}

static void find_part_done(struct find_request *r)
{
    r->pending--;
    if (r->pending == 0) {
        find_answer(r);
    }
}

static void found(struct service_find_coordinator *f)
{
    find_part_done(f->data);
}

int native_find_coordinator(struct native_session *session, struct native_call *call)
{
    const Cairn__Native__FindCoordinatorRequest *m = native_message(call);
    struct find_request *r;

    if (m->n_groups == 0) {
        return ERR_MALFORMED;
    }
    r = native_request_new(session, call, sizeof *r);
    if (r == NULL) {
        return ERR_NOMEM;
    }
    r->request.free = find_request_free;
    r->message = m;
    native_request_keep(&r->request, call);
    r->finds = calloc(m->n_groups, sizeof *r->finds);
    if (r->finds == NULL) {
        native_fail(&r->request, ERR_NOMEM, NULL);
        return 0;
    }
    r->pending = (uint32_t)m->n_groups + 1; /* one for this loop: answers may come inside the calls */
    for (size_t i = 0; i < m->n_groups; i++) {
        r->finds[i].group = m->groups[i];
        r->finds[i].transactional = m->transactional;
        r->finds[i].data = r;
        r->finds[i].done = found;
        service_find_coordinator(session->service, &r->request.ctx, &r->finds[i]);
    }
    find_part_done(r);
    return 0;
}
