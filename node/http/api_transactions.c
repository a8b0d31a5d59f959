/* The routes that list transactions and abort one. */
#include <stdlib.h>
#include <string.h>

#include "node/http/api_internal.h"
#include "node/service/service_view.h"

/* ---- list ---- */

void api_ask_transactions(struct api_call *c)
{
    Cairn__Native__ListTransactionsRequest m = CAIRN__NATIVE__LIST_TRANSACTIONS_REQUEST__INIT;

    m.long_answer = true;
    api_ask(c, &m);
}

/* False: out of memory. */
static bool add_transaction(Cairn__Native__TransactionList *list, const Cairn__Native__TransactionInfo *info,
                            uint32_t coordinator)
{
    Cairn__Native__TransactionDocument *t = message_add(list, "transactions");
    bool ok = api_set_text(t, "id", info->transactional_id) && api_set_text(t, "state", info->state);

    if (!ok) {
        return false;
    }
    t->open_ms = info->open_ms;
    t->timeout_ms = info->timeout_ms;
    t->producer_id = info->producer_id;
    t->producer_epoch = info->producer_epoch;
    t->coordinator = coordinator;
    for (size_t i = 0; ok && i < info->n_partitions; i++) {
        ok = api_set_text(t, "partitions", info->partitions[i]);
    }
    for (size_t i = 0; ok && i < info->n_groups; i++) {
        ok = api_set_text(message_add(t, "groups"), "name", info->groups[i]);
    }
    return ok;
}

static int by_age(const void *a, const void *b)
{
    const Cairn__Native__TransactionDocument *x = a;
    const Cairn__Native__TransactionDocument *y = b;

    if (x->open_ms != y->open_ms) {
        return x->open_ms < y->open_ms ? 1 : -1;
    }
    return strcmp(x->id, y->id);
}

json_t *api_transactions(struct api_call *c)
{
    const Cairn__Native__TransactionQuery *query = c->request;
    Cairn__Native__TransactionList *list = message_new(c->route->shown);
    bool ok = list != NULL;
    json_t *json = NULL;
    struct merge_coverage coverage = {0};

    for (uint32_t i = 0; ok && i < c->n_parts; i++) {
        const Cairn__Native__ListTransactionsResponse *part = c->parts[i].answer;

        merge_cover(&coverage, part != NULL ? &part->covered : NULL);
        for (size_t k = 0; ok && part != NULL && k < part->n_transactions; k++) {
            if (query->all || part->transactions[k]->open_ms >= 0) {
                ok = add_transaction(list, part->transactions[k], c->parts[i].node);
            }
        }
    }
    if (ok) {
        list->nodes_silent = merge_silent(&coverage);
        message_sort(list, "transactions", by_age, false);
        json = message_json(api_page(c, list, "transactions"));
    }
    message_free(list);
    return json;
}

/* ---- abort ---- */

/* As in cairn_admin_abort_transaction(): requesting the producer's next epoch aborts its open transaction. */
static void bump_epoch(struct api_call *c)
{
    const Cairn__Native__ListTransactionsResponse *found = c->parts[0].answer;
    Cairn__Native__InitTransactionsRequest m = CAIRN__NATIVE__INIT_TRANSACTIONS_REQUEST__INIT;
    const Cairn__Native__TransactionInfo *t;

    if (found == NULL) {
        return; /* the error of the first call is the response */
    }
    t = found->n_transactions == 1 ? found->transactions[0] : NULL;
    if (t == NULL || strcmp(t->state, "Ongoing") != 0) {
        api_fail(c, ERR_TRANSACTION_STATE, "this transactional id has no open transaction: its state is %s",
                 t != NULL ? t->state : "unknown");
        return;
    }
    m.transactional_id = t->transactional_id;
    m.producer_id = t->producer_id;
    m.producer_epoch = t->producer_epoch;
    m.timeout_ms = t->timeout_ms;
    api_ask(c, &m);
}

void api_ask_abort(struct api_call *c)
{
    Cairn__Native__ListTransactionsRequest m = CAIRN__NATIVE__LIST_TRANSACTIONS_REQUEST__INIT;

    m.transactional_id = ((Cairn__Native__TransactionQuery *)c->request)->id;
    m.long_answer = true;
    if (m.transactional_id[0] == '\0' || metadata_fsm_coordinators(service_metadata(c->service)) == NULL) {
        api_fail(c, ERR_NOT_FOUND, "this transactional id does not exist");
        return;
    }
    c->then = bump_epoch;
    api_ask(c, &m);
}
