#include "tests/sim/libcairn/real_client_results.h"

#include <assert.h>
#include <string.h>

#include "client/src/engine/producer.h"
#include "client/src/engine/queue.h"
#include "tests/sim/libcairn/real_client.h"

static uint64_t now_ns(struct producer_host *host)
{
    return container_of(host, struct real_results, host)->driver->engine.now_ns;
}

static void delivered(struct producer_host *host, struct batch *b)
{
    struct real_results *r = container_of(host, struct real_results, host);
    bool applies = r->refusing_topic == NULL || strcmp(r->refusing_topic, b->partition->topic->name) == 0;
    int code = b->status == 0 && applies ? r->refusal : b->status;

    r->is_refused = code != b->status;
    engine_queue_results_delivered(&(struct cairn_delivery){.code = code,
                                                            .text = err_text(code),
                                                            .partition = (int32_t)b->partition->partition,
                                                            .count = (size_t)b->builder.count,
                                                            .tags = b->tags});
}

void real_results_open(struct real_results *r, struct real_driver *driver, struct engine_queue *queue)
{
    struct producer_config config;

    *r = (struct real_results){.host = {.now_ns = now_ns, .delivered = delivered}, .driver = driver, .queue = queue};
    producer_config_init(&config);
    config.accum.delivery_timeout_ms = WORKER_DELIVERY_TIMEOUT_MS;
    int rv = producer_new(&driver->engine, &r->host, &config, &r->producer);
    assert(rv == 0);
    r->producer->next_epoch_wanted = false;
    queue->results.producer = r->producer;
}

void real_results_send(struct real_results *r, struct job *job, const char *topic, uint32_t size_bytes)
{
    static const uint8_t value[10000];
    struct accum_record record = {.topic = topic,
                                  .partition = -1,
                                  .key_length = -1,
                                  .value = value,
                                  .value_length = (int32_t)size_bytes,
                                  .timestamp_ms = env_wall_ms(r->driver->env)};
    bool must_send;
    bool wake;

    assert(size_bytes <= sizeof value);
    record.tag = job_result_new(&record);
    assert(record.tag != NULL);
    int rv = engine_queue_result_add(job, record.tag, &must_send);
    assert(rv == 0);
    rv = must_send ? accum_append(&r->producer->accum, &record, &wake) : 0;
    if (rv != 0) {
        rv = engine_queue_result_not_sent(record.tag, rv);
    }
    if (rv != 0) {
        engine_queue_result_lost(job, rv, err_text(rv));
    }
}

void real_results_close(struct real_results *r)
{
    r->queue->results.producer = NULL;
    producer_close(r->producer);
}
