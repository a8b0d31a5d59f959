/* Serves the call Erase on the client's node. Keys are hashed here, and go no further. */
#include "node/service/erase/service_erase.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "node/fsm/cluster_features.h"
#include "node/fsm/metadata/queue_rules.h"
#include "node/fsm/partition/erase_keys.h"
#include "node/service/admin/service_census.h"
#include "node/service/erase/erase_internal.h"
#include "proto/base/mutant.h"
#include "proto/native/erased_keys.h"

#define PARTITIONS_AT_ONCE 16
#define STATUS_TIMEOUT_MS 1000
#define NUMBER_BITS 40 /* of a request's number, so that people can type it and JSON readers keep it exact */
#define SUBMISSIONS_MAX 6

struct erase_call {
    struct service_erase *call;
    Cairn__Native__EraseRequest check; /* the dry run that the case check_erasure stands for */
    const char *user;
    struct task_op op;
    struct cluster_barrier barrier;
    int error;
    char text[ERRMSG_SIZE];
    char warning[ERRMSG_SIZE];
    struct erase_items copies;
    /* ERASE_KEYS */
    Cairn__Native__EraseRequest all; /* its topics are those of the request, followed by its copy_topics */
    struct erase_keys keys;
    struct erase_hash *copy_hashes; /* for copy_topics: those of each key with each topic */
    uint64_t *copy_groups;
    size_t n_copy_groups;
    ErasureResult **results; /* one for each topic */
    size_t n_results;
    unsigned n_submissions;
    bool moved_on;     /* a partition has said so in the present one */
    uint64_t *targets; /* the groups that can get timers, retries or dead letters */
    size_t n_targets;
    uint64_t *groups;
    size_t n_groups;
    size_t next_group;
    size_t n_failed;
    size_t n_refused; /* of those, the ones that have certainly not taken the keys */
    uint64_t deadline_ms;
};

static void end_call(struct task *t, int error, const char *text, const Cairn__Native__EraseResponse *response)
{
    const struct erase_call *c = t->state;

    task_finish(t);
    c->call->done(c->call, error, text, response);
}

static void call_cancelled(struct task *t)
{
    const struct erase_call *c = t->state;

    c->call->done(c->call, ERR_UNKNOWN_OUTCOME, "the request was interrupted: repeat it", NULL);
}

/* ---- the status, with which every call ends ---- */

/* A dry run of the status tells "cairn cluster upgrade" whether finalizing will begin the deadline for purged topics.
 */
static void report_purged_topics(const struct service *s, Cairn__Native__EraseResponse *status,
                                 Cairn__Native__ErasureItem **item)
{
    (*item)->kind = (char *)(uintptr_t)"purged";
    (*item)->text = (char *)(uintptr_t)"topics have been purged";
    status->copies = item;
    status->n_copies = metadata_fsm_deleted_topics(service_metadata(s)) > 0;
    status->copies_omitted = 0;
}

static void leader_responded(struct task *t, struct peer_response *r)
{
    const ErasurePeerResponse *response = r->message;
    struct erase_call *c = t->state;
    bool is_current = r->error == 0 && response->status != NULL;
    Cairn__Native__EraseResponse status = is_current ? *response->status : service_erase_status(t->service);
    Cairn__Native__ErasureItem no_leader = CAIRN__NATIVE__ERASURE_ITEM__INIT;
    Cairn__Native__ErasureItem *holds[] = {&no_leader};
    Cairn__Native__ErasureItem purged = CAIRN__NATIVE__ERASURE_ITEM__INIT;
    Cairn__Native__ErasureItem *copies[] = {&purged};
    char *names[ERASURE_HELD_MAX];
    ErasureResult *list[ERASE_LISTED_MAX];

    if (!is_current && c->call->request->action == ERASE_ACTION(NOW)) { /* this node may not know the round yet */
        end_call(t, ERR_UNKNOWN_OUTCOME, "the metadata leader does not respond: see \"cairn erase describe\"", NULL);
        return;
    }
    if (!is_current) {
        no_leader.kind = (char *)(uintptr_t)"metadata";
        no_leader.text = (char *)(uintptr_t)"the metadata leader does not respond: run \"cairn cluster check\"";
        status.holds = holds;
        status.n_holds = 1;
        erase_name_held(t->service, &status, names);
    }
    status.warning = c->warning;
    if (!is_current) {
        erase_list_requests(t->service, c->keys.request, list, &status);
        status.keys_index = UINT64_MAX; /* newer requests may exist */
    }
    status.request = c->n_results > 0 && !c->call->request->dry_run ? c->keys.request : 0;
    if (c->call->request->action == ERASE_ACTION(KEYS)) { /* otherwise they are what the status does not cover */
        status.copies = erase_add_failure_topics(t, &c->all, &c->copies, &status.n_copies);
        if (status.copies == NULL) {
            return;
        }
        status.copies_omitted = c->copies.omitted;
    } else if (c->call->request->dry_run && c->call->request->key_count == 0) {
        report_purged_topics(t->service, &status, copies);
    }
    end_call(t, 0, "", &status);
}

static void request_status(struct task *t)
{
    ErasurePeerRequest request = CAIRN__NATIVE__ERASURE_PEER_REQUEST__INIT;

    request.request = ((const struct erase_call *)t->state)->keys.request;
    task_call(t,
              &(struct peer_call){.name = PEER_ERASURE,
                                  .request = &request,
                                  .group = METADATA_GROUP,
                                  .deadline_ms = env_now_ms(t->service->env) + STATUS_TIMEOUT_MS},
              leader_responded);
}

static void change_committed(struct task *t, int error, const struct metadata_reply *reply)
{
    struct erase_call *c = t->state;

    if (c->error != 0) {
        char text[2 * ERRMSG_SIZE];
        (void)snprintf(text, sizeof text, "%zu of %zu partitions may lack the keys, so repeat the command. %s",
                       c->n_failed, c->n_groups, c->text);
        end_call(t, c->error, text, NULL);
    } else if (error != 0) {
        end_call(t, error, reply->text, NULL);
    } else {
        request_status(t);
    }
}

static void commit_change(struct task *t)
{
    Cairn__Native__ChangeErasure change = CAIRN__NATIVE__CHANGE_ERASURE__INIT;
    const struct erase_call *c = t->state;
    const Cairn__Native__EraseRequest *request = c->call->request;
    Cairn__Native__KeyChecksums checksums = CAIRN__NATIVE__KEY_CHECKSUMS__INIT;
    uint32_t values[ERASED_KEYS_COMPARED];

    checksums.values = values;
    for (size_t i = 0; request->checksums == NULL && i < request->n_keys; i++) {
        erased_keys_sample(&checksums, request->keys[i].data, request->keys[i].len);
    }
    if (request->checksums != NULL) {
        checksums.values = request->checksums->values;
        checksums.n_values = MIN(request->checksums->n_values, ERASED_KEYS_COMPARED);
    }
    checksums.topics = request->topics;
    checksums.n_topics = request->n_topics;
    if (request->action == ERASE_ACTION(KEYS) && c->error == 0 && checksums.n_values > 0) {
        change.checksums = &checksums;
    }
    change.step = c->call->request->action == ERASE_ACTION(NOW) ? ERASURE_STEP(NOW) : ERASURE_STEP(KEYS);
    change.at_once = request->at_once;
    change.results = c->results;
    change.n_results = c->n_results;
    for (size_t i = 0; i < c->n_results; i++) {
        c->results[i]->incomplete = c->call->request->more || c->error != 0;
    }
    erase_propose(t, &change, c->user, change_committed);
}

static void confirm(struct task *t)
{
    Cairn__Native__ChangeErasure change = CAIRN__NATIVE__CHANGE_ERASURE__INIT;
    Cairn__Native__KeyChecksums checksums = CAIRN__NATIVE__KEY_CHECKSUMS__INIT;
    const struct erase_call *c = t->state;

    change.step = ERASURE_STEP(CONFIRM);
    change.topics = c->call->request->topics;
    change.n_topics = c->call->request->n_topics;
    change.request = c->call->request->request;
    if (c->call->request->checksums != NULL) {
        checksums.values = c->call->request->checksums->values;
        checksums.n_values = MIN(c->call->request->checksums->n_values, ERASED_KEYS_COMPARED);
        change.checksums = &checksums;
    }
    erase_propose(t, &change, c->user, change_committed);
}

/* ---- keys ---- */

static peer_response_cb partition_responded;

static ProtobufCBinaryData hashes_for(const struct erase_call *c, uint64_t group)
{
    size_t size = c->keys.n * sizeof *c->keys.hashes;

    for (size_t i = 0; i < c->n_copy_groups; i++) {
        if (c->copy_groups[i] == group && !MUTANT(ERASE_IGNORES_ORIGIN)) {
            return (ProtobufCBinaryData){size * c->call->request->n_topics, (uint8_t *)c->copy_hashes};
        }
    }
    return (ProtobufCBinaryData){size, (uint8_t *)c->keys.hashes};
}

static void submit_next(struct task *t)
{
    ErasurePeerRequest request = CAIRN__NATIVE__ERASURE_PEER_REQUEST__INIT;
    struct erase_call *c = t->state;

    if (c->next_group == c->n_groups) {
        return;
    }
    uint64_t *group = &c->groups[c->next_group++];
    request.group = *group;
    request.request = c->keys.request;
    request.since = c->keys.since;
    request.groups = c->targets;
    request.n_groups = c->n_targets;
    request.secret = (ProtobufCBinaryData){sizeof c->keys.secret, (uint8_t *)c->keys.secret};
    request.hashes = hashes_for(c, *group);
    task_call(
        t,
        &(struct peer_call){
            .name = PEER_ERASURE, .request = &request, .group = *group, .deadline_ms = c->deadline_ms, .data = group},
        partition_responded);
}

static void partition_responded(struct task *t, struct peer_response *r)
{
    const ErasurePeerResponse *response = r->message;
    struct erase_call *c = t->state;
    char name[METADATA_NAME_MAX + 16];

    c->moved_on = c->moved_on || (r->error == 0 && response->moved_on);
    c->n_failed += r->error != 0;
    c->n_refused += r->error == ERR_TOO_BIG;
    if (r->error != 0 && c->error == 0) {
        c->error = ERR_UNKNOWN_OUTCOME; /* other partitions may have the keys */
        (void)snprintf(c->text, sizeof c->text, "%.80s: %.160s",
                       erase_group_name(t->service, *(const uint64_t *)r->data, name),
                       response != NULL && response->text[0] != '\0' ? response->text : err_text(r->error));
    }
    submit_next(t);
}

/* False: the task has no memory. */
static bool list_groups(struct task *t)
{
    const struct metadata_fsm *m = service_metadata(t->service);
    struct erase_call *c = t->state;
    const Cairn__Native__EraseRequest *request = c->call->request;

    c->groups = task_alloc(t, 1 + (size_t)metadata_fsm_partition_count(m), sizeof *c->groups);
    c->targets = task_alloc(t, 1 + (size_t)metadata_fsm_partition_count(m), sizeof *c->targets);
    c->keys.hashes = task_alloc(t, request->n_keys, sizeof *c->keys.hashes);
    c->copy_groups = task_alloc(t, 1 + (size_t)metadata_fsm_partition_count(m), sizeof *c->copy_groups);
    c->copy_hashes = task_alloc(t, ERASE_KEYS_MAX, sizeof *c->copy_hashes);
    if (c->groups == NULL || c->targets == NULL || c->keys.hashes == NULL || c->copy_groups == NULL ||
        c->copy_hashes == NULL) {
        return false;
    }
    list_for_each (pos, metadata_fsm_topics(m)) {
        const struct metadata_topic *topic = list_entry(pos, struct metadata_topic, link);
        if (!erase_names_topic(&c->all, topic)) {
            continue;
        }
        bool is_target = erase_gets_timers(m, request, topic) || queue_usable_topic(m, topic->name) != NULL;
        for (uint32_t i = 0; i < topic->n_partitions; i++) {
            c->groups[c->n_groups++] = topic->partitions[i].group;
            if (!erase_names_topic(request, topic)) {
                c->copy_groups[c->n_copy_groups++] = topic->partitions[i].group;
            }
            if (is_target && c->n_results > 0) {
                c->targets[c->n_targets++] = topic->partitions[i].group;
            }
        }
    }
    return true;
}

static task_hook keys_submitted;

static void submit_to_groups(struct task *t)
{
    struct erase_call *c = t->state;
    const Cairn__Native__EraseRequest *request = c->call->request;

    c->n_submissions++;
    c->moved_on = false;
    c->next_group = c->keys.n = 0;
    env_secure_random(t->service->env, c->keys.secret, sizeof c->keys.secret);
    for (const ProtobufCBinaryData *key = request->keys; key < request->keys + request->n_keys; key++) {
        c->keys.hashes[c->keys.n++] = erase_keys_hash(c->keys.secret, key->data, key->len);
    }
    for (size_t i = 0; request->n_copy_topics > 0 && i < request->n_keys * request->n_topics; i++) {
        const ProtobufCBinaryData *key = &request->keys[i % request->n_keys];
        const char *origin = request->topics[i / request->n_keys];
        c->copy_hashes[i] = erase_keys_hash_of_copy(c->keys.secret, origin, strlen(origin), key->data, key->len);
    }
    c->deadline_ms = env_now_ms(t->service->env) + ERASE_TIMEOUT_MS;
    for (size_t i = 0; i < PARTITIONS_AT_ONCE; i++) {
        submit_next(t);
    }
    task_when_idle(t, keys_submitted);
}

/* A partition stops moving the records when it has the keys, and responds when its earlier moves have ended. Their
 * targets may have got the keys before those records, so they get them again, until none has moved such a record on. */
static void keys_submitted(struct task *t)
{
    struct erase_call *c = t->state;

    if (c->n_submissions == 1 && c->n_refused > 0 && c->n_refused == c->n_groups) {
        end_call(t, ERR_TOO_BIG, c->text, NULL);
    } else if (c->error != 0 || c->n_targets == 0 || !c->moved_on) {
        commit_change(t);
    } else if (c->n_submissions < SUBMISSIONS_MAX) {
        c->groups = c->targets;
        c->n_groups = c->n_targets;
        submit_to_groups(t);
    } else {
        c->error = ERR_UNKNOWN_OUTCOME;
        c->n_failed = c->n_groups;
        (void)snprintf(c->text, sizeof c->text, "New records with these keys keep becoming retries or dead letters");
        commit_change(t);
    }
}

/* False: the task has no memory. Sets c->error if a topic has no room. */
static bool prepare_results(struct task *t)
{
    const struct metadata_fsm *m = service_metadata(t->service);
    struct erase_call *c = t->state;
    const Cairn__Native__EraseRequest *request = &c->all;
    ErasureResult *results = task_alloc(t, request->n_topics, sizeof *results);
    struct uuid *ids = task_alloc(t, request->n_topics, sizeof *ids);

    c->results = (ErasureResult **)task_alloc(t, request->n_topics, sizeof *c->results);
    if (results == NULL || ids == NULL || c->results == NULL) {
        return false;
    }
    if (c->keys.request == 0 && !request->dry_run) {
        c->keys.request = (env_random(t->service->env) >> (64 - NUMBER_BITS)) + 1;
    }
    c->keys.since = metadata_fsm_index(m);
    for (size_t i = 0; i < request->n_topics && c->error == 0; i++) {
        ErasureResult *r = c->results[c->n_results++] = &results[i];
        const struct metadata_topic *topic = metadata_fsm_topic_named(m, request->topics[i]);
        ids[i] = topic->id;
        cairn__native__erasure_result__init(r);
        r->first_group = topic->partitions[0].group;
        r->request = c->keys.request;
        r->topic = request->topics[i];
        r->topic_id = (ProtobufCBinaryData){sizeof ids[i].bytes, ids[i].bytes};
        r->keys = request->key_count != 0 ? request->key_count : (uint32_t)request->n_keys;
        r->spellings = MAX(request->spelling_count, (uint32_t)request->n_keys);
        r->only_copies = i >= c->call->request->n_topics;
        if (r->only_copies) {
            r->spellings *= (uint32_t)c->call->request->n_topics;
        }
        r->since = c->keys.since;
        c->error = erase_check_limits(m, r, c->text);
    }
    return true;
}

static void submit_keys(struct task *t)
{
    const struct erase_call *c = t->state;

    if (c->error != 0) {
        end_call(t, c->error, c->warning, NULL);
    } else if (c->call->request->dry_run) {
        request_status(t);
    } else {
        submit_to_groups(t);
    }
}

/* A node that is silent has no objection. */
static void node_measured(struct task *t, struct peer_response *r)
{
    const ErasurePeerResponse *response = r->message;
    struct erase_call *c = t->state;

    if (c->error == 0 && response != NULL && response->text[0] != '\0') {
        c->error = r->error;
        (void)snprintf(c->warning, sizeof c->warning, "%s", response->text);
    }
}

/* False: the task has no memory. */
static bool join_topics(struct task *t)
{
    struct erase_call *c = t->state;
    const Cairn__Native__EraseRequest *request = c->call->request;

    c->all = *request;
    c->all.n_topics += request->n_copy_topics;
    c->all.topics = (char **)task_alloc(t, c->all.n_topics, sizeof *c->all.topics);
    for (size_t i = 0; c->all.topics != NULL && i < c->all.n_topics; i++) {
        c->all.topics[i] = i < request->n_topics ? request->topics[i] : request->copy_topics[i - request->n_topics];
    }
    return c->all.topics != NULL;
}

/* No partition gets the keys unless the configs and limits of all topics, and the space of all replicas, allow it. */
static void check_topics(struct task *t, void *data)
{
    ErasurePeerRequest fit = CAIRN__NATIVE__ERASURE_PEER_REQUEST__INIT;
    const struct metadata_fsm *m = service_metadata(t->service);
    struct erase_call *c = t->state;
    const Cairn__Native__EraseRequest *request = c->call->request;

    if (!join_topics(t)) {
        return;
    }
    for (size_t i = 0; i < c->all.n_topics && c->error == 0; i++) {
        c->error = erase_check_topic(m, c->all.topics[i], c->text);
    }
    if (c->error == 0 && !prepare_results(t)) {
        return;
    }
    if (request->dry_run && request != &c->check && c->n_results > 0 && c->error != 0) { /* it can still count */
        (void)snprintf(c->warning, sizeof c->warning, "%s", c->text);
        c->error = 0;
    }
    if (c->error != 0) {
        end_call(t, c->error, c->text, NULL);
        return;
    }
    erase_find_copies(m, &c->all, &c->copies);
    if (!list_groups(t)) {
        return;
    }
    fit.groups_to_copy = c->groups;
    fit.n_groups_to_copy = c->n_groups;
    task_call(t, &(struct peer_call){.name = PEER_ERASURE, .request = &fit, .node = PEER_ALL_LIVE_NODES},
              node_measured);
    task_when_idle(t, submit_keys);
}

static void clients_listed(void *data, int error, Cairn__Native__NodeCensus **nodes, uint32_t n)
{
    struct erase_call *c = data;

    c->error = error;
    if (error == 0) {
        erase_find_standbys(nodes, n, &c->copies);
    }
    task_op_complete(&c->op, check_topics, NULL);
}

static void list_clients(struct task *t, void *data)
{
    struct erase_call *c = t->state;

    if (c->error != 0) {
        end_call(t, c->error, SERVICE_NO_QUORUM, NULL);
        return;
    }
    task_op_begin(t, &c->op, NULL);
    service_census(t->service, 0, NULL, 0, clients_listed, c);
}

static void metadata_confirmed(struct cluster_barrier *barrier, int error)
{
    struct erase_call *c = container_of(barrier, struct erase_call, barrier);

    c->error = error;
    task_op_complete(&c->op, list_clients, NULL);
}

/* ---- the call ---- */

static bool is_unapplied(const struct metadata_topic *topic, uint64_t request)
{
    const Cairn__Native__UnappliedErasures *u = topic->erased_keys != NULL ? topic->erased_keys->unapplied : NULL;

    for (size_t i = 0; u != NULL && i < u->n_requests; i++) {
        if (u->requests[i] == request) {
            return true;
        }
    }
    return false;
}

static int check_confirmation(const struct metadata_fsm *m, const Cairn__Native__EraseRequest *request, char *text)
{
    for (size_t i = 0; i < request->n_topics; i++) {
        const struct metadata_topic *topic = metadata_fsm_topic_named(m, request->topics[i]);
        if (topic == NULL) {
            (void)snprintf(text, ERRMSG_SIZE, "topic \"%.150s\" does not exist", request->topics[i]);
            return ERR_UNKNOWN_TOPIC;
        }
        if (request->request != 0 && !is_unapplied(topic, request->request)) {
            (void)snprintf(text, ERRMSG_SIZE, "request %" PRIu64 " needs no confirmation in topic \"%.150s\"",
                           request->request, topic->name);
            return ERR_NOT_FOUND;
        }
    }
    return 0;
}

static int check_request(const struct service *s, const Cairn__Native__EraseRequest *request, char *text)
{
    bool confirms_keys = request->action == ERASE_ACTION(CONFIRM) && request->checksums != NULL;

    if (confirms_keys || request->at_once || request->n_copy_topics > 0) {
        int rv = metadata_fsm_require(service_metadata(s), SAFE_DEFAULTS_VERSION, "such requests to erase keys", text);
        if (rv != 0) {
            return rv;
        }
    }
    if (request->n_copy_topics > 0 && request->n_keys * request->n_topics > ERASE_KEYS_MAX) {
        (void)snprintf(text, ERRMSG_SIZE, "with copies, the number of keys times topics must be at most %u",
                       ERASE_KEYS_MAX);
        return ERR_INVALID;
    }
    if (request->action == ERASE_ACTION(CONFIRM)) {
        return check_confirmation(service_metadata(s), request, text);
    }
    if ((unsigned)request->action > ERASE_ACTION(KEYS)) {
        (void)snprintf(text, ERRMSG_SIZE, "this node does not know the action");
        return ERR_INVALID;
    }
    if (request->action == ERASE_ACTION(KEYS) &&
        (request->n_topics == 0 || (request->n_keys == 0 && !request->dry_run) || request->n_keys > ERASE_KEYS_MAX)) {
        (void)snprintf(text, ERRMSG_SIZE, "the request needs a topic, and 1 to %u keys", ERASE_KEYS_MAX);
        return ERR_INVALID;
    }
    return 0;
}

/* Before the command reads the topics, it asks whether its request would be refused, and which topics it may read. */
static void prepare_check(struct service *s, const struct service_context *ctx, struct erase_call *c)
{
    c->check = *c->call->request;
    c->check.action = ERASE_ACTION(KEYS);
    c->check.dry_run = true;
    c->call->request = &c->check;
    for (size_t i = 0; i < c->check.n_topics; i++) {
        if (!service_may(s, ctx, ACL_READ, ACL_TOPIC, c->check.topics[i])) {
            erase_items_add(&c->copies, "forbidden", 0, c->check.topics[i], "the permission Read is missing");
        }
    }
}

void service_erase(struct service *s, const struct service_context *ctx, struct service_erase *call)
{
    static const struct task_kind kind = {.size = sizeof(struct erase_call), .cancelled = call_cancelled};
    char text[ERRMSG_SIZE] = "";

    service_enter(ctx);
    struct task *t = task_new(s, &kind);
    if (t == NULL) {
        call->done(call, task_new_error(s), text, NULL);
        return;
    }
    struct erase_call *c = t->state;
    c->call = call;
    if (call->request->action == ERASE_ACTION(STATUS) && call->request->key_count > 0) {
        prepare_check(s, ctx, c);
    }
    int rv = check_request(s, call->request, text);
    if (rv != 0) {
        end_call(t, rv, text, NULL);
        return;
    }
    c->user = ctx->who->principal;
    c->keys.request = call->request->request;
    if (call->request->action == ERASE_ACTION(STATUS)) {
        request_status(t);
    } else if (call->request->action == ERASE_ACTION(NOW)) {
        commit_change(t);
    } else if (call->request->action == ERASE_ACTION(CONFIRM)) {
        confirm(t);
    } else { /* a partition that was just added must not be left out */
        c->barrier = (struct cluster_barrier){.done = metadata_confirmed, .timeout_ms = ERASE_TIMEOUT_MS};
        task_op_begin(t, &c->op, NULL);
        cluster_barrier(service_cluster(s), &c->barrier);
    }
}
