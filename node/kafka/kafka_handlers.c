/* The table of handlers, made from kafka_handlers.h. */
#include "node/kafka/kafka_internal.h"
#include "proto/kafka/messages/all.h"

const struct kafka_handler kafka_handlers[] = {
#define X(NAME, name, effect) {KAFKA_API_##NAME, KAFKA_##effect, kafka_##name, &service_call_##name},
    KAFKA_HANDLERS(X)
#undef X
};
const size_t kafka_handlers_count = sizeof kafka_handlers / sizeof kafka_handlers[0];
