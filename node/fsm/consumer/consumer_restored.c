/* For the scratch state of a restore: no marker will come for the transactions that were open in the backup. */
#include "node/fsm/consumer/consumer_state.h"

int consumer_groups_commit_pending(struct consumer_groups *f, int64_t producer_id, int64_t number)
{
    Cairn__Command__ConsumerGroupSettle settle = CAIRN__COMMAND__CONSUMER_GROUP_SETTLE__INIT;
    int rv = 0;

    settle.producer_id = producer_id;
    settle.number = number;
    settle.commit = true;
    list_for_each_safe (pos, &f->pending_open) {
        struct pending_commit *p = list_entry(pos, struct pending_commit, open_link);
        if (p->producer_id == producer_id && p->number == number && rv == 0) {
            settle.group = p->item.group.id->data;
            rv = groups_apply_settle(f, &settle);
        }
    }
    return rv;
}
