#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/src/admin/admin_result.h"
#include "client/src/engine/transaction.h"
#include "proto/native/merge.h"
#include "proto/native/native.pb-c.h"

/* NULL: the node did not answer. */
static const Cairn__Native__ListTransactionsResponse *transactions_of(const struct admin_part *part)
{
    return (const Cairn__Native__ListTransactionsResponse *)(const void *)part->answer;
}

static size_t texts_size(char *const *texts, size_t count)
{
    size_t size = ADMIN_ROUND(count * sizeof(char *));

    for (size_t i = 0; i < count; i++) {
        size += ADMIN_ROUND(strlen(texts[i]) + 1);
    }
    return size;
}

static const char *const *texts_copy(struct admin_memory *m, char *const *texts, size_t count)
{
    const char **out = admin_memory_take(m, count * sizeof *out);

    for (size_t i = 0; i < count; i++) {
        out[i] = admin_memory_text(m, texts[i]);
    }
    return out;
}

static int info_compare(const void *a, const void *b)
{
    const struct cairn_transaction_info *x = a;
    const struct cairn_transaction_info *y = b;

    return x->open_ms != y->open_ms ? (x->open_ms < y->open_ms) - (x->open_ms > y->open_ms) : strcmp(x->id, y->id);
}

static struct cairn_transaction_list *list_build(const struct admin_part *parts, size_t count)
{
    size_t size = ADMIN_ROUND(sizeof(struct cairn_transaction_list));
    struct cairn_transaction_list *list;
    struct cairn_transaction_info *infos;
    struct admin_memory m;
    size_t total = 0;
    struct merge_coverage coverage = {0};

    for (size_t i = 0; i < count; i++) {
        const Cairn__Native__ListTransactionsResponse *answer = transactions_of(&parts[i]);
        for (size_t k = 0; answer != NULL && k < answer->n_transactions; k++) {
            const Cairn__Native__TransactionInfo *in = answer->transactions[k];
            size += ADMIN_ROUND(strlen(in->transactional_id) + 1) + ADMIN_ROUND(strlen(in->state) + 1) +
                    texts_size(in->partitions, in->n_partitions) + texts_size(in->groups, in->n_groups);
            total++;
        }
    }
    if (!admin_memory_init(&m, size + ADMIN_ROUND(total * sizeof *infos))) {
        return NULL;
    }
    list = admin_memory_take(&m, sizeof *list);
    infos = admin_memory_take(&m, total * sizeof *infos);
    for (size_t i = 0; i < count; i++) {
        const Cairn__Native__ListTransactionsResponse *answer = transactions_of(&parts[i]);
        merge_cover(&coverage, answer != NULL ? &answer->covered : NULL);
        for (size_t k = 0; answer != NULL && k < answer->n_transactions; k++) {
            const Cairn__Native__TransactionInfo *in = answer->transactions[k];
            infos[list->count++] =
                (struct cairn_transaction_info){.id = admin_memory_text(&m, in->transactional_id),
                                                .state = admin_memory_text(&m, in->state),
                                                .producer_id = in->producer_id,
                                                .producer_epoch = in->producer_epoch,
                                                .coordinator_node = parts[i].node,
                                                .timeout_ms = in->timeout_ms,
                                                .open_ms = in->open_ms,
                                                .partitions = texts_copy(&m, in->partitions, in->n_partitions),
                                                .partition_count = in->n_partitions,
                                                .groups = texts_copy(&m, in->groups, in->n_groups),
                                                .group_count = in->n_groups};
        }
    }
    list->nodes_silent = merge_silent(&coverage);
    qsort(infos, list->count, sizeof *infos, info_compare);
    list->transactions = infos;
    return list;
}

int cairn_admin_list_transactions(struct cairn_client *client, const char *id, uint32_t timeout_ms,
                                  struct cairn_transaction_list **list, struct cairn_error *error)
{
    Cairn__Native__ListTransactionsRequest m = CAIRN__NATIVE__LIST_TRANSACTIONS_REQUEST__INIT;
    struct admin_part *parts = NULL;
    size_t count;
    char what[128] = "list transactions";
    int rv = ARGUMENTS("list transactions", error, {"list", list});

    if (rv != 0) {
        return rv;
    }
    if (id != NULL && (id[0] == '\0' || id[0] == '\n' || strlen(id) >= TRANSACTIONAL_ID_SIZE)) {
        return error_set(error, ERR_NOT_FOUND,
                         "no producer can have the transactional id \"%.100s\": an id has 1 to %d bytes", id,
                         TRANSACTIONAL_ID_SIZE - 1);
    }
    if (id != NULL) {
        snprintf(what, sizeof what, "look at transactional id %.90s", id);
    }
    m.transactional_id = admin_borrow(id);
    m.long_answer = true;
    rv = admin_ask_nodes(client, &m, timeout_ms, what, &parts, &count, error);
    if (rv != 0) {
        return rv == ERR_NOT_FOUND && id != NULL
                   ? error_set(error, rv, "no producer has used the transactional id %.100s, or it has expired", id)
                   : rv;
    }
    *list = list_build(parts, count);
    admin_parts_free(parts, count);
    return *list != NULL ? 0 : error_set(error, ERR_NOMEM, "list transactions: out of memory");
}

void cairn_transaction_list_free(struct cairn_transaction_list *list)
{
    free(list);
}

int cairn_admin_abort_transaction(struct cairn_client *client, const char *id, uint32_t timeout_ms,
                                  struct cairn_error *error)
{
    Cairn__Native__InitTransactionsRequest m = CAIRN__NATIVE__INIT_TRANSACTIONS_REQUEST__INIT;
    struct cairn_transaction_list *list;
    int rv = ARGUMENTS("abort transaction", error, {"id", id});

    rv = rv == 0 ? cairn_admin_list_transactions(client, id, timeout_ms, &list, error) : rv;
    if (rv != 0) {
        return rv;
    }
    if (list->count != 1 || strcmp(list->transactions[0].state, "Ongoing") != 0) {
        rv = error_set(error, ERR_TRANSACTION_STATE, "transactional id %.100s has no open transaction: its state is %s",
                       id, list->count == 1 ? list->transactions[0].state : "not known");
    } else { /* whoever asks for the next epoch ends what is open */
        m.transactional_id = admin_borrow(id);
        m.producer_id = list->transactions[0].producer_id;
        m.producer_epoch = list->transactions[0].producer_epoch;
        m.timeout_ms = list->transactions[0].timeout_ms;
        rv = admin_ask(client, &m, timeout_ms, "abort transaction", NULL, error);
    }
    cairn_transaction_list_free(list);
    return rv;
}
