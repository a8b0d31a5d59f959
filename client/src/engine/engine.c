#include "client/src/engine/engine.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/src/engine/call.h"
#include "client/src/engine/conn.h"
#include "client/src/engine/consumer.h"
#include "client/src/engine/events.h"
#include "client/src/engine/producer.h"

void engine_config_init(struct engine_config *config)
{
    memset(config, 0, sizeof *config);
    config->connect_timeout_ms = CONN_CONNECT_TIMEOUT_MS;
    config->request_timeout_ms = CONN_REQUEST_TIMEOUT_MS;
    config->metadata_max_age_ms = META_MAX_AGE_MS;
    config->pool_keep_bytes = PRODUCER_BUFFER_MAX_BYTES;
}

int engine_init(struct engine *engine, struct client_io *io, const struct engine_config *config, uint64_t seed)
{
    size_t bootstrap_bytes = config->bootstrap_count * sizeof config->bootstrap[0];

    if (config->bootstrap_count == 0 || config->bootstrap_count > CLIENT_BOOTSTRAP_MAX) {
        return ERR_INVALID;
    }
    memset(engine, 0, sizeof *engine);
    engine->io = io;
    engine->config = *config;
    snprintf(engine->client_id, sizeof engine->client_id, "%s", config->client_id != NULL ? config->client_id : "");
    engine->config.client_id = engine->client_id;
    snprintf(engine->rack, sizeof engine->rack, "%s", config->rack != NULL ? config->rack : "");
    engine->config.rack = engine->rack;
    engine->config.bootstrap = malloc(bootstrap_bytes);
    if (engine->config.bootstrap == NULL) {
        return ERR_NOMEM;
    }
    memcpy(engine->config.bootstrap, config->bootstrap, bootstrap_bytes);
    engine->pool = buf_pool_new(config->pool_keep_bytes);
    if (engine->pool == NULL) {
        free(engine->config.bootstrap);
        return ERR_NOMEM;
    }
    rng_init(&engine->rng, seed);
    engine->bootstrap_next = (unsigned)rng_below(&engine->rng, config->bootstrap_count);
    engine->deadline_ns = UINT64_MAX;
    engine->timer_ns = UINT64_MAX;
    list_init(&engine->conns);
    list_init(&engine->calls);
    list_init(&engine->producers);
    list_init(&engine->consumers);
    list_init(&engine->tasks);
    list_init(&engine->events);
    meta_init(&engine->meta);
    return 0;
}

void engine_shutdown(struct engine *engine)
{
    engine->closing = true;
    calls_shutdown(engine);
    list_for_each_safe (pos, &engine->conns) {
        conn_drop(list_entry(pos, struct conn, link), ERR_SHUTDOWN);
    }
    conns_tick(engine);
}

bool engine_closed(const struct engine *engine)
{
    return list_empty(&engine->conns);
}

void engine_free(struct engine *engine)
{
    engine_events_drop(engine);
    meta_close(engine);
    buf_pool_free(engine->pool);
    free(engine->config.bootstrap);
}

uint64_t engine_backoff_ns(struct engine *engine, unsigned attempts, uint32_t min_ms, uint32_t max_ms)
{
    uint64_t ms = (uint64_t)min_ms << (attempts < 16 ? attempts : 16);
    uint64_t ns = (ms < max_ms ? ms : max_ms) * NS_PER_MS;

    return ns - ns / 8 + rng_below(&engine->rng, ns / 4);
}

void engine_turn(struct engine *engine, uint64_t now_ns)
{
    engine->now_ns = now_ns;
    engine->deadline_ns = UINT64_MAX;
    conns_tick(engine);
    list_for_each_safe (pos, &engine->producers) {
        producer_turn(list_entry(pos, struct producer, link));
    }
    list_for_each_safe (pos, &engine->consumers) {
        consumer_turn(list_entry(pos, struct consumer, link));
    }
    list_for_each (pos, &engine->tasks) {
        struct engine_task *task = list_entry(pos, struct engine_task, link);
        task->turn(task);
    }
    meta_turn(engine);
    calls_turn(engine);
    if (engine->watched && !engine->closing) {
        (void)conn_any(engine, 0);
    }
    conns_flush(engine);
    engine_events_tell(engine); /* if the program starts something there, that asks for the next turn itself */
    if (engine->deadline_ns != engine->timer_ns) {
        engine->timer_ns = engine->deadline_ns;
        engine->io->timer(engine->io, engine->deadline_ns);
    }
}
