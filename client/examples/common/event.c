#include "client/examples/common/event.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/examples/common/program.h"

static char *copy(const void *bytes, size_t size)
{
    char *text = must(calloc(1, size + 1));

    return size > 0 ? memcpy(text, bytes, size) : text;
}

void header_text(const struct cairn_record *record, const char *name, char *out, size_t size)
{
    struct cairn_record_header header;

    out[0] = '\0';
    if (cairn_record_find_header(record, name, &header) && header.value != NULL && header.value_size < size) {
        memcpy(out, header.value, header.value_size);
        out[header.value_size] = '\0';
    }
}

struct event *event_new(const char *topic, int32_t partition, const struct cairn_record *record)
{
    struct event *e = must(calloc(1, sizeof *e));
    struct trace given;

    e->topic = must(strdup(topic));
    e->partition = partition;
    e->record = record;
    e->offset = record->offset;
    e->key = copy(record->key, record->key_size);
    e->key_size = record->key_size;
    e->value = copy(record->value, record->value_size);
    e->value_size = record->value_size;
    e->json = json_loadb(e->value, e->value_size, 0, NULL);
    if (*text_of(e->json, "id") == '\0' || !is_name(text_of(e->json, "type")) ||
        !is_name(text_of(e->json, "correlation_id")) || !json_is_object(json_object_get(e->json, "data"))) {
        json_decref(e->json);
        e->json = NULL;
    }
    e->id = text_of(e->json, "id");
    e->type = text_of(e->json, "type");
    e->source = text_of(e->json, "source");
    e->correlation_id = text_of(e->json, "correlation_id");
    e->version = number_of(e->json, "version");
    e->time_ms = number_of(e->json, "time");
    e->data = json_object_get(e->json, "data");
    header_text(record, "traceparent", given.parent, sizeof given.parent);
    header_text(record, "tracestate", given.state, sizeof given.state);
    e->trace = trace_from(given.parent, given.state);
    return e;
}

void event_free(struct event *event)
{
    json_decref(event->json);
    free(event->topic);
    free(event->key);
    free(event->value);
    free(event);
}

char *event_text(const char *type, int version, const char *correlation_id, json_t *data)
{
    json_auto_t *event =
        json_pack("{ss++ ss si sI ss ss sO}", "id", correlation_id, ":", type, "type", type, "version", version, "time",
                  wall_ms(), "source", program_command(), "correlation_id", correlation_id, "data", data);

    return must(json_dumps(event, JSON_COMPACT));
}

struct trace trace_from(const char *parent, const char *state)
{
    struct trace trace = {0};
    int length = 0;

    sscanf(parent, "00-%*32[0-9a-f]-%*16[0-9a-f]-%*2[0-9a-f]%n", &length);
    if (length == sizeof trace.parent - 1 && parent[length] == '\0') {
        snprintf(trace.parent, sizeof trace.parent, "%s", parent);
        snprintf(trace.state, sizeof trace.state, "%s", strlen(state) < sizeof trace.state ? state : "");
    }
    return trace;
}

struct trace trace_child(const struct trace *cause)
{
    struct trace trace = {0};

    if (cause == NULL || cause->parent[0] == '\0') {
        snprintf(trace.parent, sizeof trace.parent, "00-%016" PRIx64 "%016" PRIx64 "-%016" PRIx64 "-01", random_bits(),
                 random_bits(), random_bits());
    } else {
        trace = *cause; /* version, trace id and flags stay */
        snprintf(trace.parent, sizeof trace.parent, "%.36s%016" PRIx64 "%.3s", cause->parent, random_bits(),
                 cause->parent + 52);
    }
    return trace;
}
