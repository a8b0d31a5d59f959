/* Rights on transactions. */
#include <stdlib.h>

#include "node/service/service_ids.h"
#include "node/service/service_internal.h"
#include "node/service/txn/service_txn.h"

int service_txn_authorize(struct service *s, const struct service_context *ctx, const struct txn_request *r)
{
    int rv = s->ending ? ERR_SHUTDOWN : service_authorize(s, ctx, ACL_TRANSACTIONAL_ID, r->id);

    if (rv == 0 && !service_id_fits(r->id)) {
        return ERR_INVALID;
    }
    if (rv == 0 && !service_id_fits(r->group)) {
        return ERR_INVALID_GROUP;
    }
    if (rv == 0 && r->group != NULL) {
        rv = service_authorize(s, ctx, ACL_GROUP, r->group);
    }
    for (uint32_t i = 0; rv == 0 && i < r->n_partitions; i++) {
        const struct metadata_partition *p = metadata_fsm_partition_of_group(service_metadata(s), r->partitions[i]);
        rv = p == NULL ? ERR_UNKNOWN_TOPIC : service_authorize(s, ctx, ACL_TOPIC, p->topic->name);
    }
    return rv;
}

bool service_txn_censor(const struct service *s, const struct service_context *ctx, struct txn *txn)
{
    uint32_t kept = 0;

    for (uint32_t i = 0; i < txn->n_partitions; i++) {
        const struct metadata_partition *p = metadata_fsm_stored_partition(service_metadata(s), txn->partitions[i]);
        if (p == NULL || service_sees_topic(s, ctx, p->topic->name)) {
            txn->partitions[kept++] = txn->partitions[i];
        }
    }
    txn->n_partitions = kept;
    kept = 0;
    for (uint32_t i = 0; i < txn->n_groups; i++) {
        if (service_may(s, ctx, ACL_DESCRIBE, ACL_GROUP, txn->groups[i])) {
            txn->groups[kept++] = txn->groups[i];
        } else {
            free(txn->groups[i]);
        }
    }
    txn->n_groups = kept;
    return service_may(s, ctx, ACL_DESCRIBE, ACL_TRANSACTIONAL_ID, txn->id);
}
