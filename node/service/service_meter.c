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
