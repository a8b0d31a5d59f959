/* Requests of clients, by protocol and API. An API appears when it is used for the first time. */
#include "node/http/metrics.h"
#include "node/service/service_meter.h"

typedef void (*api_sample)(struct metrics_text *t, const char *name, struct metrics_label *labels,
                           const struct meter_api *api);

static void sample_requests(struct metrics_text *t, const char *name, struct metrics_label *labels,
                            const struct meter_api *api)
{
    metrics_sample(t, name, labels, 2, (int64_t)api->requests);
}

static void sample_errors(struct metrics_text *t, const char *name, struct metrics_label *labels,
                          const struct meter_api *api)
{
    for (unsigned i = 0; i < METER_CODES && api->errors[i].code != NULL; i++) {
        labels[2].value = api->errors[i].code;
        metrics_sample(t, name, labels, 3, (int64_t)api->errors[i].answers);
    }
}

static void sample_duration(struct metrics_text *t, const char *name, struct metrics_label *labels,
                            const struct meter_api *api)
{
    metrics_latency(t, name, labels, 2, &api->duration);
}

static void family(struct metrics *m, const char *name, enum metrics_type type, api_sample sample, const char *help)
{
    static const char *const protocols[METER_PROTOCOLS] = {[METER_NATIVE] = "native", [METER_KAFKA] = "kafka"};

    metrics_family(&m->text, name, type, help);
    for (unsigned protocol = 0; protocol < METER_PROTOCOLS; protocol++) {
        for (unsigned i = 0; i < METER_APIS; i++) {
            const struct meter_api *api = &service_meter(m->service)->apis[protocol][i];
            struct metrics_label labels[] = {{"protocol", protocols[protocol]}, {"api", api->name}, {"code", NULL}};
            if (api->name != NULL) {
                sample(&m->text, name, labels, api);
            }
        }
    }
}

static void traffic_family(struct metrics *m, const char *name, const uint64_t bytes[METER_TRAFFICS], const char *help)
{
    static const char *const kinds[METER_TRAFFICS] = {
        [METER_REPLICATION] = "replication", [METER_FETCH] = "fetch", [METER_PRODUCE] = "produce"};

    metrics_family(&m->text, name, METRICS_COUNTER, help);
    for (unsigned i = 0; i < METER_TRAFFICS; i++) {
        metrics_sample(&m->text, name, &(struct metrics_label){"traffic", kinds[i]}, 1, (int64_t)bytes[i]);
    }
}

void metrics_requests(struct metrics *m)
{
    meter_collect_replication(m->service);
    meter_collect_threads(m->service);
    traffic_family(m, "cairn_cross_rack_bytes_total", service_meter(m->service)->cross_rack_bytes,
                   "Bytes sent to nodes and consumers in other racks, and received from producers in other racks.");
    traffic_family(m, "cairn_unknown_rack_bytes_total", service_meter(m->service)->unknown_rack_bytes,
                   "Traffic with nodes and clients whose rack is unknown. Kafka producers cannot state one.");
    family(m, "cairn_requests_total", METRICS_COUNTER, sample_requests, "Requests of clients.");
    family(m, "cairn_request_errors_total", METRICS_COUNTER, sample_errors,
           "Answers with an error, also for a single partition. The first error of an answer counts.");
    family(m, "cairn_request_duration_seconds", METRICS_HISTOGRAM, sample_duration,
           "Time until the answer was ready. It includes the time for which a fetch waits for records.");
    metrics_value(&m->text, "cairn_requests_under_way", METRICS_GAUGE, "Requests that have no answer yet.",
                  service_meter(m->service)->under_way);
}
