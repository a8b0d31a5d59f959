/* Transactions of native clients. What the coordinator answers is the same as for Kafka's. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/native/native_group.h"

struct transaction_request {
    struct native_request request;
    struct service_txn txn;
    uint64_t *partitions;
};

static void request_free(struct native_request *request)
{
    struct transaction_request *r = container_of(request, struct transaction_request, request);
    free(r->partitions);
    free(r);
}

bool native_transactional_id(const char *id)
{
    return id[0] != '\0' && id[0] != '\n' && strlen(id) <= TXN_ID_MAX;
}

static struct transaction_request *request_new(struct native_session *session, struct native_call *call,
                                               enum txn_verb verb, const char *id, int64_t producer_id, int32_t epoch)
{
    struct transaction_request *r = native_request_new(session, call, sizeof *r);
    if (r == NULL) {
        return NULL;
    }
    r->request.free = request_free;
    native_request_keep(&r->request, call);
    r->txn.op.request.verb = verb;
    r->txn.op.request.id = id;
    r->txn.op.request.producer_id = producer_id;
    r->txn.op.request.epoch = epoch;
    return r;
}

static void fail(struct transaction_request *r, int error)
{
    native_fail_coordinator(&r->request, error, r->txn.op.request.id, NULL);
}

static void answer(struct transaction_request *r, const ProtobufCMessage *response)
{
    if (r->txn.op.error != 0) {
        fail(r, r->txn.op.error);
    } else {
        native_answer(&r->request, 0, response, NULL);
    }
}

static void ask(struct transaction_request *r, void (*done)(struct service_txn *t))
{
    r->txn.done = done;
    service_txn(r->request.session->service, &r->request.ctx, &r->txn);
}

/* ---- the next epoch ---------------------------------------------------------------------------------------------- */

static void initialized(struct service_txn *t)
{
    struct transaction_request *r = container_of(t, struct transaction_request, txn);
    Cairn__Native__InitTransactionsResponse response = CAIRN__NATIVE__INIT_TRANSACTIONS_RESPONSE__INIT;

    response.producer_id = t->op.producer_id;
    response.producer_epoch = t->op.epoch;
    response.version = t->op.request.version_2 ? 2 : 1;
    answer(r, &response.base);
}

int native_init_transactions(struct native_session *session, struct native_call *call)
{
    const Cairn__Native__InitTransactionsRequest *m = native_message(call);
    struct transaction_request *r;
    char text[ERRMSG_SIZE];

    if (!native_transactional_id(m->transactional_id) || m->producer_id < -1 || m->producer_epoch < -1 ||
        (m->producer_id >= 0) != (m->producer_epoch >= 0)) {
        return ERR_MALFORMED;
    }
    r = request_new(session, call, TXN_INIT, m->transactional_id, m->producer_id, m->producer_epoch);
    if (r == NULL) {
        return ERR_NOMEM;
    }
    if (service_check_transaction_timeout(session->service, m->timeout_ms, text) != 0) {
        native_fail(&r->request, ERR_TRANSACTION_TIMEOUT, text);
        return 0;
    }
    r->txn.op.request.timeout_ms = (int32_t)m->timeout_ms;
    ask(r, initialized);
    return 0;
}

/* ---- what the transaction writes --------------------------------------------------------------------------------- */

static void added(struct service_txn *t)
{
    struct transaction_request *r = container_of(t, struct transaction_request, txn);
    Cairn__Native__AddToTransactionResponse response = CAIRN__NATIVE__ADD_TO_TRANSACTION_RESPONSE__INIT;

    answer(r, &response.base);
}

/* Partitions are named by their Raft groups from here on: ids that are never used again. */
static int find_partitions(struct transaction_request *r, const Cairn__Native__AddToTransactionRequest *m)
{
    const struct metadata_fsm *metadata = service_metadata(r->request.session->service);

    r->partitions = calloc(m->n_partitions + 1, sizeof *r->partitions);
    if (r->partitions == NULL) {
        return ERR_NOMEM;
    }
    for (size_t i = 0; i < m->n_partitions; i++) {
        const struct metadata_partition *p = NULL;
        struct uuid id;
        if (native_uuid(&m->partitions[i]->topic_id, &id)) {
            p = metadata_topic_partition(metadata_fsm_topic(metadata, &id), m->partitions[i]->partition);
        }
        if (p == NULL) {
            return ERR_UNKNOWN_TOPIC;
        }
        r->partitions[i] = p->group;
    }
    r->txn.op.request.partitions = r->partitions;
    r->txn.op.request.n_partitions = (uint32_t)m->n_partitions;
    return 0;
}

int native_add_to_transaction(struct native_session *session, struct native_call *call)
{
    const Cairn__Native__AddToTransactionRequest *m = native_message(call);
    struct transaction_request *r;
    int rv;

    if (!native_transactional_id(m->transactional_id) || m->n_partitions > TXN_PARTITIONS_MAX ||
        strlen(m->group) > CONSUMER_NAME_MAX || (m->n_partitions == 0 && m->group[0] == '\0')) {
        return ERR_MALFORMED;
    }
    r = request_new(session, call, TXN_ADD, m->transactional_id, m->producer_id, m->producer_epoch);
    if (r == NULL) {
        return ERR_NOMEM;
    }
    rv = find_partitions(r, m);
    if (rv != 0) {
        fail(r, rv);
        return 0;
    }
    r->txn.op.request.group = m->group[0] == '\0' ? NULL : m->group;
    ask(r, added);
    return 0;
}

/* ---- commit ------------------------------------------------------------------------------------------------------ */

static void committed(struct service_txn *t)
{
    struct transaction_request *r = container_of(t, struct transaction_request, txn);
    Cairn__Native__CommitTransactionResponse response = CAIRN__NATIVE__COMMIT_TRANSACTION_RESPONSE__INIT;

    if (t->op.error == ERR_TRANSACTION_STATE && t->op.epoch != t->op.request.epoch) {
        t->op.error = ERR_PRODUCER_FENCED; /* libcairn reports a transaction that has timed out with this error */
    }
    response.producer_id = t->op.producer_id;
    response.producer_epoch = t->op.epoch;
    answer(r, &response.base);
}

int native_commit_transaction(struct native_session *session, struct native_call *call)
{
    const Cairn__Native__CommitTransactionRequest *m = native_message(call);
    struct transaction_request *r;

    if (!native_transactional_id(m->transactional_id)) {
        return ERR_MALFORMED;
    }
    r = request_new(session, call, TXN_END, m->transactional_id, m->producer_id, m->producer_epoch);
    if (r == NULL) {
        return ERR_NOMEM;
    }
    r->txn.op.request.commit = true;
    r->txn.op.request.version_2 = m->raises;
    r->txn.op.request.chain = m->chain;
    ask(r, committed);
    return 0;
}

/* ---- for people -------------------------------------------------------------------------------------------------- */

struct list_request {
    struct native_request request;
    struct service_txn one; /* if the client asks for one id */
    struct service_list_txns all;
};

static void list_free(struct native_request *request)
{
    struct list_request *r = container_of(request, struct list_request, request);
    txn_free(r->one.op.txn);
    service_list_txns_close(&r->all);
    free(r);
}

/* Partitions that were deleted meanwhile are left out. False: out of memory. */
static bool name_partitions(struct service *s, const struct txn *txn, Cairn__Native__TransactionInfo *info)
{
    info->partitions = calloc(txn->n_partitions + 1, sizeof *info->partitions);
    for (uint32_t i = 0; info->partitions != NULL && i < txn->n_partitions; i++) {
        const struct metadata_partition *p = metadata_fsm_partition_of_group(service_metadata(s), txn->partitions[i]);
        if (p != NULL && asprintf(&info->partitions[info->n_partitions], "%s/%u", p->topic->name, p->partition) < 0) {
            return false;
        }
        info->n_partitions += p != NULL;
    }
    return info->partitions != NULL;
}

static bool fill_info(struct service *s, const struct txn *txn, Cairn__Native__TransactionInfo *info)
{
    bool is_open = txn->state == TXN_ONGOING || txn_is_decided(txn);
    int64_t open_ms = service_wall_ms(s) - txn->start_ms;

    cairn__native__transaction_info__init(info);
    info->transactional_id = txn->id;
    info->state = (char *)(uintptr_t)txn_state_name(txn->state);
    info->producer_id = txn->producer_id;
    info->producer_epoch = txn->epoch;
    info->timeout_ms = (uint32_t)txn->timeout_ms;
    info->open_ms = !is_open ? -1 : open_ms > 0 ? open_ms : 0;
    info->groups = txn->groups;
    info->n_groups = txn->n_groups;
    return name_partitions(s, txn, info);
}

static void answer_list(struct list_request *r, struct txn *const *txns, uint32_t n)
{
    Cairn__Native__ListTransactionsResponse response = CAIRN__NATIVE__LIST_TRANSACTIONS_RESPONSE__INIT;
    void *block = NULL;
    void **infos = group_messages_new(n, sizeof(Cairn__Native__TransactionInfo), &block);
    bool ok = infos != NULL;

    response.covered = r->all.covered;
    response.transactions = (Cairn__Native__TransactionInfo **)infos;
    while (ok && response.n_transactions < n) {
        ok = fill_info(r->request.session->service, txns[response.n_transactions],
                       response.transactions[response.n_transactions]);
        response.n_transactions++;
    }
    if (ok) {
        native_answer(&r->request, 0, &response.base, NULL);
    } else {
        native_fail(&r->request, ERR_NOMEM, NULL);
    }
    for (size_t i = 0; i < response.n_transactions; i++) {
        for (size_t k = 0; k < response.transactions[i]->n_partitions; k++) {
            free(response.transactions[i]->partitions[k]);
        }
        free(response.transactions[i]->partitions);
    }
    free(block);
}

static void described(struct service_txn *t)
{
    struct list_request *r = container_of(t, struct list_request, one);

    if (t->op.error != 0) {
        native_fail_coordinator(&r->request, t->op.error, t->op.request.id, NULL);
    } else {
        answer_list(r, &t->op.txn, 1);
    }
}

static void listed(struct service_list_txns *l)
{
    struct list_request *r = container_of(l, struct list_request, all);

    if (l->error != 0) {
        native_fail(&r->request, l->error, NULL);
    } else {
        answer_list(r, l->txns, l->n);
    }
}

int native_list_transactions(struct native_session *session, struct native_call *call)
{
    const Cairn__Native__ListTransactionsRequest *m = native_message(call);
    struct list_request *r;

    if (m->transactional_id[0] != '\0' && !native_transactional_id(m->transactional_id)) {
        return ERR_MALFORMED;
    }
    r = native_request_new(session, call, sizeof *r);
    if (r == NULL) {
        return ERR_NOMEM;
    }
    r->request.free = list_free;
    r->request.long_answer = m->long_answer;
    native_request_keep(&r->request, call);
    if (m->transactional_id[0] != '\0') {
        r->one.op.request.verb = TXN_DESCRIBE;
        r->one.op.request.id = m->transactional_id;
        r->one.done = described;
        service_txn(session->service, &r->request.ctx, &r->one);
    } else {
        r->all.done = listed;
        service_list_txns(session->service, &r->request.ctx, &r->all);
    }
    return 0;
}
