#include "node/service/service_meter.h"

#include <string.h>

#include "node/service/service_internal.h"

const struct service_meter *service_meter(const struct service *s)
{
    return &s->meter;
}

void meter_begin(struct service *s, struct meter_request *r, enum meter_protocol protocol, unsigned number,
                 const char *name)
{
    if (number >= METER_APIS) {
        return;
    }
    r->api = &s->meter.apis[protocol][number];
    r->api->name = name;
    r->api->requests++;
    r->begun_ns = env_now_ns(s->env);
    s->meter.under_way++;
}

void meter_error(const struct meter_request *r, const char *code)
{
    unsigned i = 0;

    if (r->api == NULL) {
        return;
    }
    while (i < METER_CODES - 1 && r->api->errors[i].code != NULL && strcmp(r->api->errors[i].code, code) != 0) {
        i++;
    }
    r->api->errors[i].code = i < METER_CODES - 1 ? code : "OTHERS";
    r->api->errors[i].answers++;
}

void meter_end(struct service *s, const struct meter_request *r)
{
    if (r->api != NULL) {
        latency_add(&r->api->duration, env_now_ns(s->env) - r->begun_ns);
        s->meter.under_way--;
    }
}

void meter_rack_bytes(struct service *s, enum meter_traffic traffic, const char *rack, size_t rack_size, uint64_t bytes)
{
    const struct metadata_node *self = metadata_fsm_node(cluster_metadata(s->cluster), cluster_self(s->cluster));

    if (rack_size == 0 || self == NULL || self->rack[0] == '\0') {
        s->meter.unknown_rack_bytes[traffic] += bytes;
    } else if (rack_size != strlen(self->rack) || memcmp(rack, self->rack, rack_size) != 0) {
        s->meter.cross_rack_bytes[traffic] += bytes;
    }
}

void meter_collect_replication(struct service *s)
{
    const struct metadata_fsm *metadata = cluster_metadata(s->cluster);
    struct transport *transport = cluster_transport(s->cluster);

    for (uint32_t i = 0; transport != NULL && i < metadata_fsm_nodes(metadata); i++) {
        const struct metadata_node *peer = metadata_fsm_node_at(metadata, i);

        meter_rack_bytes(s, METER_REPLICATION, peer->rack, strlen(peer->rack),
                         transport_take_sent_bytes(transport, peer->node));
    }
}
