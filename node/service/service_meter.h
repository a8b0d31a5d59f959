/* Counts the requests of clients, their durations and their errors, for the metrics. Hub thread. */
#ifndef CAIRN_SERVICE_METER_H
#define CAIRN_SERVICE_METER_H

#include "proto/base/latency.h"

struct service;

#define METER_APIS 96  /* numbers of Kafka's APIs and of native calls are below this */
#define METER_CODES 16 /* different errors of an API; the last place counts all further ones */

enum meter_protocol { METER_NATIVE, METER_KAFKA, METER_PROTOCOLS };

struct meter_api {
    const char *name; /* NULL: it was never used */
    uint64_t requests;
    struct latency duration;
    struct {
        const char *code; /* NULL: the end */
        uint64_t answers;
    } errors[METER_CODES];
};

struct service_meter {
    struct meter_api apis[METER_PROTOCOLS][METER_APIS];
    uint32_t under_way;
};
const struct service_meter *service_meter(const struct service *s);

/* Part of each request. */
struct meter_request {
    struct meter_api *api; /* NULL: it is not counted */
    uint64_t begun_ns;
};
/* @name and @code are static. */
void meter_begin(struct service *s, struct meter_request *r, enum meter_protocol protocol, unsigned number,
                 const char *name);
void meter_error(const struct meter_request *r, const char *code);
void meter_end(struct service *s, const struct meter_request *r);

#endif
