#include "client/cli/groups/transaction_waits.h"

#include <string.h>
#include <sys/param.h>

#include "client/cli/groups/group_print.h"

#define WAITS_SHOWN 10
#define ANSWER_MS 3000 /* so that a node that hangs does not hold up the status */
#define PLACE_SIZE 272 /* TOPIC/PARTITION */

/* NULL: the user may see no open transaction that has written to @place. */
static const struct cairn_transaction_info *oldest_in(const struct cairn_transaction_list *list, const char *place)
{
    const struct cairn_transaction_info *oldest = NULL;

    for (size_t i = 0; list != NULL && i < list->count; i++) {
        const struct cairn_transaction_info *t = &list->transactions[i];

        for (size_t k = 0; t->open_ms >= 0 && k < t->partition_count; k++) {
            if (strcmp(t->partitions[k], place) == 0 && (oldest == NULL || t->open_ms > oldest->open_ms)) {
                oldest = t;
            }
        }
    }
    return oldest;
}

static void print_wait(const struct cairn_transaction_list *list, const Cairn__Native__PartitionLag *p)
{
    char place[PLACE_SIZE];
    char open[HUMAN_SIZE];
    char timeout[HUMAN_SIZE];

    (void)snprintf(place, sizeof place, "%s/%u", p->topic, p->partition);
    const struct cairn_transaction_info *t = oldest_in(list, place);
    if (t == NULL) {
        printf("%s waits for an open transaction. To find it: cairn txn list\n", escaped(place));
        return;
    }
    printf("%s waits for the transaction \"%s\", which has been open for %s (timeout %s).\n", escaped(place),
           escaped(t->id), lag_duration(t->open_ms, open), lag_duration(t->timeout_ms, timeout));
}

void transaction_waits_print(struct cli *cli, const Cairn__Native__GroupLag *group)
{
    struct cairn_transaction_list *list;
    struct cairn_error error;
    size_t n = 0;

    if (cairn_admin_list_transactions(cli->client, NULL, MIN(ANSWER_MS, cli_left_ms(cli) / 2 + 1), &list, &error) !=
        0) {
        list = NULL;
    }
    for (size_t i = 0; i < group->n_partitions; i++) {
        const Cairn__Native__PartitionLag *p = group->partitions[i];

        if (p->status == NULL || !p->status->waits_for_transaction) {
            continue;
        }
        if (n < WAITS_SHOWN) {
            print_wait(list, p);
        }
        n++;
    }
    if (n > WAITS_SHOWN) {
        printf("%zu partitions wait for transactions in all.\n", n);
    }
    cairn_transaction_list_free(list);
}
