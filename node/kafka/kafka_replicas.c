#include "node/kafka/kafka_replicas.h"

#include "node/service/admin/service_disks.h"

bool kafka_replicas(struct kafka_request *r, const struct metadata_partition *p, struct kafka_replicas *out)
{
    int32_t *nodes = kafka_alloc(r, 3 * (size_t)p->n_replicas, sizeof *nodes);

    if (nodes == NULL) {
        return false;
    }
    *out = (struct kafka_replicas){
        .all = nodes, .in_sync = nodes + p->n_replicas, .offline = nodes + 2 * (size_t)p->n_replicas};
    for (uint32_t i = 0; i < p->n_replicas; i++) {
        uint32_t node = p->replicas[i].node;
        out->all[out->n_all++] = (int32_t)node;
        if (!service_node_presumed_alive(r->service, node)) {
            out->offline[out->n_offline++] = (int32_t)node;
        } else if (!service_replica_is_copying(r->service, p, &p->replicas[i])) {
            out->in_sync[out->n_in_sync++] = (int32_t)node;
        }
    }
    return true;
}

bool kafka_has_local_replica(const struct service *s, const struct metadata_partition *p)
{
    for (uint32_t i = 0; i < p->n_replicas; i++) {
        if (p->replicas[i].node == service_self(s)) {
            return true;
        }
    }
    return false;
}
