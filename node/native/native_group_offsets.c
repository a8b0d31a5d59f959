/* The committed offsets of consumer groups: commit, fetch, delete. */
#include <stdlib.h>
#include <string.h>

#include "node/native/native_group.h"
#include "node/service/queue/service_queue.h"

/* Allocate zeroed parts for the one call of @r, which frees them. NULL: out of memory. */
static struct coordinator_part *parts_new(struct group_request *r, size_t n)
{
    r->memory = calloc(n + 1, sizeof(struct coordinator_part));
    return r->memory;
}

/* An invalid topic id becomes the nil id, which no topic has. So the answer is "unknown topic". */
static void set_topic(struct coordinator_part *part, const ProtobufCBinaryData *topic_id, uint32_t partition)
{
    if (!native_uuid(topic_id, &part->topic)) {
        part->topic_name = "";
    }
    part->partition = partition > INT32_MAX ? INT32_MAX : (int32_t)partition;
}

/* ---- commit ----------------------------------------------------------------------------------------------------- */

static void answer_commit(struct group_request *r, struct coordinator_part *parts, uint32_t n)
{
    Cairn__Native__CommitOffsetsResponse response = CAIRN__NATIVE__COMMIT_OFFSETS_RESPONSE__INIT;
    void *block = NULL;
    void **results;

    results = group_messages_new(n, sizeof(Cairn__Native__CommitOffsetResult), &block);
    if (results == NULL) { /* offsets were committed, but there is no memory to say which */
        native_fail(&r->request, ERR_UNKNOWN_OUTCOME, NULL);
        return;
    }
    for (uint32_t i = 0; i < n; i++) {
        Cairn__Native__CommitOffsetResult *result = results[i];
        cairn__native__commit_offset_result__init(result);
        result->topic_id = native_uuid_bytes(&parts[i].topic);
        result->partition = (uint32_t)parts[i].partition;
        result->error = (uint32_t)parts[i].error;
    }
    response.n_offsets = n;
    response.offsets = (Cairn__Native__CommitOffsetResult **)results;
    native_answer(&r->request, 0, &response.base, NULL);
    free(block);
}

static void committed(struct service_groups *g)
{
    struct group_request *r = group_request_of(g);
    const struct coordinator_commit *commit = &g->calls[0].op.u.commit;

    if (commit->request.error != 0) {
        group_request_fail(r, commit->request.error, commit->group, NULL);
    } else {
        answer_commit(r, commit->parts, commit->n_parts);
    }
}

/* Fill in the call of @r. False: out of memory; the request is answered then. */
static bool fill_commit(struct group_request *r, const Cairn__Native__CommitOffsetsRequest *m)
{
    struct coordinator_commit *commit = &r->groups->calls[0].op.u.commit;

    commit->group = m->group;
    commit->member = m->member;
    commit->instance = group_instance(m->instance);
    commit->generation = m->generation;
    commit->reset = m->reset || r->request.ctx.who->one_request; /* nobody consumes through HTTP */
    commit->retention_ms = m->retention_ms <= 0 ? -1 : m->retention_ms;
    commit->parts = parts_new(r, m->n_offsets);
    commit->n_parts = (uint32_t)m->n_offsets;
    if (commit->parts == NULL) {
        native_fail(&r->request, ERR_NOMEM, NULL);
        return false;
    }
    for (size_t i = 0; i < m->n_offsets; i++) {
        const Cairn__Native__CommitOffset *in = m->offsets[i];
        struct coordinator_part *part = &commit->parts[i];
        set_topic(part, &in->topic_id, in->partition);
        part->offset = in->offset;
        part->leader_epoch = in->leader_epoch == 0 || in->leader_epoch > INT32_MAX ? -1 : (int32_t)in->leader_epoch;
        part->metadata = in->metadata.data;
        part->metadata_size = (uint32_t)in->metadata.len;
    }
    return true;
}

/* A share group's start offsets are stored in the partitions. r->memory has a part for each, and then a place. */
static struct queue_place *places_of(const struct group_request *r, size_t n)
{
    return (struct queue_place *)(void *)((struct coordinator_part *)r->memory + n);
}

/* @error is the coordinator's. False: the request has been answered. */
static bool begin_share_change(struct group_request *r, const char *group, size_t n, int error)
{
    if (error == 0) {
        r->memory = calloc(n + 1, sizeof(struct coordinator_part) + sizeof(struct queue_place));
        error = r->memory == NULL ? ERR_NOMEM : 0;
    }
    if (error != 0) {
        group_request_fail(r, error, group, NULL);
    }
    return error == 0;
}

/* Returns the name of the topic, if it exists. */
static const char *find_place(const struct service_groups *g, const struct coordinator_part *part, struct queue_place *place)
{
    const struct metadata_topic *t = metadata_fsm_topic(service_metadata(g->service), &part->topic);
    const struct metadata_partition *p = metadata_topic_partition(t, part->partition);

    if (p == NULL) {
        place->error = ERR_UNKNOWN_TOPIC;
        return "";
    }
    place->raft_group = p->group;
    place->error = service_authorize(g->service, g->ctx, ACL_TOPIC, t->name);
    return t->name;
}

static void share_group_reset(void *data, int error)
{
    struct group_request *r = data;
    const Cairn__Native__CommitOffsetsRequest *m = (const void *)r->request.message;
    struct coordinator_part *parts = r->memory;

    for (size_t i = 0; i < m->n_offsets; i++) {
        parts[i].error = places_of(r, m->n_offsets)[i].error;
    }
    answer_commit(r, parts, (uint32_t)m->n_offsets);
}

static void share_group_checked(struct service_groups *g)
{
    struct group_request *r = group_request_of(g);
    const Cairn__Native__CommitOffsetsRequest *m = (const void *)r->request.message;
    int error = g->calls[0].op.u.beat.request.error;

    if (m->starts && error == ERR_NON_EMPTY_GROUP) {
        error = 0; /* an import changes no partition that a member has read */
    }
    if (!begin_share_change(r, m->group, m->n_offsets, error)) {
        return;
    }
    struct coordinator_part *parts = r->memory;
    struct queue_place *places = places_of(r, m->n_offsets);
    for (size_t i = 0; i < m->n_offsets; i++) {
        set_topic(&parts[i], &m->offsets[i]->topic_id, m->offsets[i]->partition);
        (void)find_place(g, &parts[i], &places[i]);
        places[i].offset = m->offsets[i]->offset;
        if (m->starts && places[i].offset < 0 && places[i].error == 0) {
            places[i].error = ERR_INVALID; /* -1 would remove the queue */
        }
    }
    enum queue_verb verb = m->starts ? QUEUE_IMPORT : QUEUE_RESET;
    service_change_queues(g->service, m->group, verb, places, m->n_offsets, share_group_reset, r);
}

int native_commit_offsets(struct native_session *session, struct native_call *call)
{
    const Cairn__Native__CommitOffsetsRequest *m = native_message(call);

    if (m->share && m->generation >= 0) {
        return ERR_MALFORMED; /* it would not be audited as a reset */
    }
    struct group_request *r = group_request_new(session, call, 1, m->share ? COORDINATOR_BEAT : COORDINATOR_COMMIT);
    if (r == NULL) {
        return ERR_NOMEM;
    }
    if (m->share) {
        r->groups->calls[0].op.u.beat = (struct coordinator_beat){
            .group = m->group, .epoch = -1, .share = m->starts ? SHARE_MAKE_EMPTY : SHARE_CHECK_EMPTY};
        group_request_ask(r, share_group_checked);
    } else if (fill_commit(r, m)) {
        r->groups->resets = m->generation < 0;
        group_request_ask(r, committed);
    }
    return 0;
}

/* The coordinator of the transaction has confirmed that it is open, and has the group. */
static void verified(struct txn_call *verify)
{
    struct group_request *r = verify->data;

    if (verify->error != 0) {
        group_request_fail(r, verify->error == ERR_SHUTDOWN ? ERR_NOT_COORDINATOR : verify->error,
                           r->groups->calls[0].op.u.commit.group, NULL);
        return;
    }
    r->groups->calls[0].op.u.commit.number = verify->number;
    r->groups->calls[0].op.u.commit.commits_previous = verify->commits_previous;
    group_request_ask(r, committed);
}

int native_commit_transaction_offsets(struct native_session *session, struct native_call *call)
{
    const Cairn__Native__CommitTransactionOffsetsRequest *m = native_message(call);
    struct group_request *r;

    if (m->offsets == NULL || m->offsets->group[0] == '\0' || strlen(m->offsets->group) > CONSUMER_NAME_MAX ||
        !native_transactional_id(m->transactional_id)) {
        return ERR_MALFORMED;
    }
    r = group_request_new(session, call, 1, COORDINATOR_COMMIT);
    if (r == NULL) {
        return ERR_NOMEM;
    }
    if (!fill_commit(r, m->offsets)) {
        return 0;
    }
    r->groups->calls[0].op.u.commit.pends = true;
    r->groups->calls[0].op.u.commit.producer_id = m->producer_id;
    r->verify.question = (struct txn_question){.id = m->transactional_id,
                                               .group = m->offsets->group,
                                               .producer_id = m->producer_id,
                                               .epoch = (int16_t)m->producer_epoch};
    r->verify.data = r;
    r->verify.done = verified;
    r->verify.error =
        service_txn_authorize(session->service, &r->request.ctx,
                              &(struct txn_request){.id = m->transactional_id, .group = m->offsets->group});
    if (r->verify.error != 0) {
        verified(&r->verify);
    } else {
        service_txn_ask(session->service, &r->verify, SERVICE_TXN_VERIFY_MS);
    }
    return 0;
}

/* ---- fetch ------------------------------------------------------------------------------------------------------ */

static void fetched(struct service_groups *g)
{
    struct group_request *r = group_request_of(g);
    const struct coordinator_fetch *fetch = &g->calls[0].op.u.fetch;
    Cairn__Native__FetchOffsetsResponse response = CAIRN__NATIVE__FETCH_OFFSETS_RESPONSE__INIT;
    void *block = NULL;
    void **offsets;

    if (fetch->request.error != 0) {
        group_request_fail(r, fetch->request.error, fetch->group, NULL);
        return;
    }
    offsets = group_messages_new(fetch->n_parts, sizeof(Cairn__Native__FetchedOffset), &block);
    if (offsets == NULL) {
        native_fail(&r->request, ERR_NOMEM, NULL);
        return;
    }
    for (uint32_t i = 0; i < fetch->n_parts; i++) {
        struct coordinator_part *part = &fetch->parts[i];
        Cairn__Native__FetchedOffset *offset = offsets[i];
        cairn__native__fetched_offset__init(offset);
        offset->topic_id = native_uuid_bytes(&part->topic);
        offset->topic = (char *)(uintptr_t)(part->topic_name == NULL ? "" : part->topic_name);
        offset->partition = (uint32_t)part->partition;
        offset->offset = part->offset;
        offset->leader_epoch = part->leader_epoch < 0 ? 0 : (uint64_t)part->leader_epoch;
        offset->metadata = group_bytes(part->metadata_out);
        offset->error = (uint32_t)part->error;
    }
    response.n_offsets = fetch->n_parts;
    response.offsets = (Cairn__Native__FetchedOffset **)offsets;
    native_answer(&r->request, 0, &response.base, NULL);
    free(block);
}

int native_fetch_offsets(struct native_session *session, struct native_call *call)
{
    const Cairn__Native__FetchOffsetsRequest *m = native_message(call);
    struct coordinator_fetch *fetch;
    struct group_request *r = group_request_new(session, call, 1, COORDINATOR_FETCH);
    if (r == NULL) {
        return ERR_NOMEM;
    }
    r->request.long_answer = m->long_answer;
    fetch = &r->groups->calls[0].op.u.fetch;
    fetch->group = m->group;
    fetch->all = m->n_partitions == 0;
    fetch->stable = m->stable;
    if (!fetch->all) {
        fetch->parts = parts_new(r, m->n_partitions);
        fetch->n_parts = (uint32_t)m->n_partitions;
        if (fetch->parts == NULL) {
            native_fail(&r->request, ERR_NOMEM, NULL);
            return 0;
        }
        for (size_t i = 0; i < m->n_partitions; i++) {
            set_topic(&fetch->parts[i], &m->partitions[i]->topic_id, m->partitions[i]->partition);
        }
    }
    group_request_ask(r, fetched);
    return 0;
}

/* ---- delete ----------------------------------------------------------------------------------------------------- */

static void answer_deletion(struct group_request *r, struct coordinator_part *parts, uint32_t n)
{
    Cairn__Native__DeleteOffsetsResponse response = CAIRN__NATIVE__DELETE_OFFSETS_RESPONSE__INIT;
    void *block = NULL;
    void **results;

    results = group_messages_new(n, sizeof(Cairn__Native__DeleteOffsetResult), &block);
    if (results == NULL) {
        native_fail(&r->request, ERR_UNKNOWN_OUTCOME, NULL);
        return;
    }
    for (uint32_t i = 0; i < n; i++) {
        Cairn__Native__DeleteOffsetResult *result = results[i];
        cairn__native__delete_offset_result__init(result);
        result->topic_id = native_uuid_bytes(&parts[i].topic);
        result->partition = (uint32_t)parts[i].partition;
        result->error = (uint32_t)parts[i].error;
    }
    response.n_offsets = n;
    response.offsets = (Cairn__Native__DeleteOffsetResult **)results;
    native_answer(&r->request, 0, &response.base, NULL);
    free(block);
}

static void forgotten(struct service_groups *g)
{
    const struct coordinator_forget *forget = &g->calls[0].op.u.forget;

    if (forget->request.error != 0) {
        group_request_fail(group_request_of(g), forget->request.error, forget->group, NULL);
    } else {
        answer_deletion(group_request_of(g), forget->parts, forget->n_parts);
    }
}

static void share_offsets_deleted(void *data, int error)
{
    struct group_request *r = data;
    const Cairn__Native__DeleteOffsetsRequest *m = (const void *)r->request.message;
    struct coordinator_part *parts = r->memory;

    for (size_t i = 0; i < m->n_partitions; i++) {
        parts[i].error = places_of(r, m->n_partitions)[i].error;
    }
    answer_deletion(r, parts, (uint32_t)m->n_partitions);
}

/* Unlike in Kafka's request, the group may have members that read other topics. */
static void share_subscriptions_fetched(struct service_groups *g)
{
    struct group_request *r = group_request_of(g);
    const Cairn__Native__DeleteOffsetsRequest *m = (const void *)r->request.message;
    const struct coordinator_fetch *f = &g->calls[0].op.u.fetch;

    if (!begin_share_change(r, m->group, m->n_partitions, f->request.error == 0 && !f->share ? ERR_GROUP_NOT_FOUND : f->request.error)) {
        return;
    }
    struct queue_place *places = places_of(r, m->n_partitions);
    for (size_t i = 0; i < m->n_partitions; i++) {
        struct coordinator_part *part = (struct coordinator_part *)r->memory + i;

        set_topic(part, &m->partitions[i]->topic_id, m->partitions[i]->partition);
        const char *topic = find_place(g, part, &places[i]);
        for (uint32_t k = 0; places[i].error == 0 && k < f->n_subscriptions; k++) {
            places[i].error = consumer_subscribes(f->subscriptions[k], topic) ? ERR_SUBSCRIBED : 0;
        }
    }
    service_change_queues(g->service, m->group, QUEUE_REMOVE, places, m->n_partitions, share_offsets_deleted, r);
}

int native_delete_offsets(struct native_session *session, struct native_call *call)
{
    const Cairn__Native__DeleteOffsetsRequest *m = native_message(call);
    struct coordinator_forget *forget;
    struct group_request *r = group_request_new(session, call, 1, m->share ? COORDINATOR_FETCH : COORDINATOR_FORGET);
    if (r == NULL) {
        return ERR_NOMEM;
    }
    if (m->share) {
        r->groups->calls[0].op.u.fetch = (struct coordinator_fetch){.group = m->group, .all = true, .unchecked = true};
        group_request_ask(r, share_subscriptions_fetched);
        return 0;
    }
    forget = &r->groups->calls[0].op.u.forget;
    forget->group = m->group;
    forget->parts = parts_new(r, m->n_partitions);
    forget->n_parts = (uint32_t)m->n_partitions;
    if (forget->parts == NULL) {
        native_fail(&r->request, ERR_NOMEM, NULL);
        return 0;
    }
    for (size_t i = 0; i < m->n_partitions; i++) {
        set_topic(&forget->parts[i], &m->partitions[i]->topic_id, m->partitions[i]->partition);
    }
    group_request_ask(r, forgotten);
    return 0;
}
