#include <cairn/operate.h>
#include <stdio.h>

#include "client/src/admin/admin_result.h"
#include "proto/native/recover.pb-c.h"

int cairn_admin_recover_partition(struct cairn_client *client, const char *topic, uint32_t partition, uint32_t node,
                                  unsigned flags, uint32_t timeout_ms, struct cairn_recovery **recovery,
                                  struct cairn_error *error)
{
    Cairn__Native__RecoverPartitionRequest m = CAIRN__NATIVE__RECOVER_PARTITION_REQUEST__INIT;
    Cairn__Native__RecoverPartitionResponse *in = NULL;
    struct cairn_copy *copies;
    char what[96];
    int rv = ARGUMENTS("recover partition", error, {"topic", topic}, {"recovery", recovery});

    if (rv != 0) {
        return rv;
    }
    snprintf(what, sizeof what, "recover %.60s/%u", topic, partition);
    m.topic = admin_borrow(topic);
    m.partition = partition;
    m.node = node;
    m.accept_data_loss = (flags & CAIRN_RECOVER_ACCEPT_DATA_LOSS) != 0;
    m.empty = (flags & CAIRN_RECOVER_EMPTY) != 0;
    m.timeout_ms = timeout_ms;
    rv = admin_ask(client, &m, timeout_ms, what, &in, error);
    if (rv != 0) {
        return rv;
    }
    *recovery = admin_result_new(&in->base, sizeof **recovery + in->n_copies * sizeof *copies);
    if (*recovery == NULL) {
        return error_set(error, ERR_NOMEM, "%s: out of memory", what);
    }
    copies = (void *)(*recovery + 1);
    **recovery = (struct cairn_recovery){copies, in->n_copies, in->has_majority, in->node, in->empty, 0, ""};
    for (size_t i = 0; i < in->n_copies; i++) {
        const Cairn__Native__PartitionCopy *c = in->copies[i];
        unsigned state = (unsigned)c->state <= CAIRN_COPY_WHOLE ? (unsigned)c->state : CAIRN_COPY_UNREACHABLE;
        copies[i] = (struct cairn_copy){c->node, (enum cairn_copy_state)state, c->last, c->end_offset, c->time_ms};
        if (c->node == in->node) {
            (*recovery)->lost_topic_count = c->lost_topics;
            (*recovery)->lost_topics = c->lost_names;
        }
    }
    return 0;
}

void cairn_recovery_free(struct cairn_recovery *recovery)
{
    admin_result_free(recovery);
}
