#include "node/service/service_meter.h"

#include <string.h>

#include "node/service/service_internal.h"

const struct service_meter *service_meter(const struct service *s)
{
    return &s->meter;
}

/* An I/O thread changes its meter only under the routing lock, so that the hub can collect it. */
static struct service_meter *own_meter(struct service *s)
{
    assert(s->hub == NULL || shard_caller_has_lock(s->caller));
    return &s->meter_writable;
}

void meter_begin(struct service *s, struct meter_request *r, enum meter_protocol protocol, unsigned number,
                 const char *name)
{
    if (number >= METER_APIS) {
        return;
    }
    r->service = s;
    r->api = &own_meter(s)->apis[protocol][number];
    r->api->name = name;
    r->api->requests++;
    r->begun_ns = env_now_ns(s->env);
    own_meter(s)->under_way++;
}

static void count_errors(struct meter_api *api, const char *code, uint64_t answers)
{
    unsigned i = 0;

    while (i < METER_CODES - 1 && api->errors[i].code != NULL && strcmp(api->errors[i].code, code) != 0) {
        i++;
    }
    api->errors[i].code = i < METER_CODES - 1 ? code : "OTHERS";
    api->errors[i].answers += answers;
}

void meter_error(const struct meter_request *r, const char *code)
{
    if (r->api != NULL) {
        (void)own_meter(r->service); /* which @api is part of */
        count_errors(r->api, code, 1);
    }
}

void meter_end(struct service *s, const struct meter_request *r)
{
    if (r->api != NULL) {
        own_meter(s)->under_way--;
        latency_add(&r->api->duration, env_now_ns(s->env) - r->begun_ns);
    }
}

void meter_rack_bytes(struct service *s, enum meter_traffic traffic, const char *rack, size_t rack_size, uint64_t bytes)
{
    const struct metadata_node *self = metadata_fsm_node(service_metadata(s), service_self(s));

    if (rack_size == 0 || self == NULL || self->rack[0] == '\0') {
        own_meter(s)->unknown_rack_bytes[traffic] += bytes;
    } else if (rack_size != strlen(self->rack) || memcmp(rack, self->rack, rack_size) != 0) {
        own_meter(s)->cross_rack_bytes[traffic] += bytes;
    }
}

void meter_collect_replication(struct service *s)
{
    const struct metadata_fsm *metadata = cluster_metadata(service_cluster(s));
    struct transport *transport = cluster_transport(service_cluster(s));

    for (uint32_t i = 0; transport != NULL && i < metadata_fsm_nodes(metadata); i++) {
        const struct metadata_node *peer = metadata_fsm_node_at(metadata, i);

        meter_rack_bytes(s, METER_REPLICATION, peer->rack, strlen(peer->rack),
                         transport_take_sent_bytes(transport, peer->node));
    }
}

static void collect_api(struct meter_api *sum, struct meter_api *api)
{
    sum->name = api->name;
    sum->requests += api->requests;
    sum->duration.sum_ns += api->duration.sum_ns;
    for (unsigned i = 0; i <= LATENCY_BOUNDS; i++) {
        sum->duration.counts[i] += api->duration.counts[i];
    }
    for (unsigned i = 0; i < METER_CODES && api->errors[i].code != NULL; i++) {
        count_errors(sum, api->errors[i].code, api->errors[i].answers);
    }
    *api = (struct meter_api){.name = api->name};
}

static void collect(uint64_t *sum, uint64_t *count)
{
    *sum += *count;
    *count = 0;
}

void meter_collect_threads(struct service *hub)
{
    struct service_meter *sum = own_meter(hub);

    for (struct service *s = hub->next_thread; s != NULL; s = s->next_thread) {
        struct service_meter *meter = &ROUTING_WRITE(cluster_shards(service_cluster(hub)), s->meter);
        for (unsigned i = 0; i < METER_APIS; i++) {
            if (meter->apis[METER_KAFKA][i].name != NULL) {
                collect_api(&sum->apis[METER_KAFKA][i], &meter->apis[METER_KAFKA][i]);
            }
        }
        for (unsigned i = 0; i < METER_TRAFFICS; i++) {
            collect(&sum->cross_rack_bytes[i], &meter->cross_rack_bytes[i]);
            collect(&sum->unknown_rack_bytes[i], &meter->unknown_rack_bytes[i]);
        }
        sum->under_way += meter->under_way; /* it wraps around if the thread has ended more than it has begun */
        meter->under_way = 0;
    }
}
