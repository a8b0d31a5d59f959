/* An event as a record. The value is JSON with id, type, version, time, source, correlation_id and data. The headers
 * traceparent and tracestate follow W3C Trace Context.
 *
 * The id is "CORRELATION_ID:TYPE" and not random. Whoever reports the same fact, and however often, uses the same id.
 * So every consumer can recognise a repeat. */
#ifndef EXAMPLES_EVENT_H
#define EXAMPLES_EVENT_H

#include <cairn/cairn.h>
#include <jansson.h>

struct trace {
    char parent[56]; /* "": there is no trace yet */
    char state[513];
};

struct event {
    const char *id, *type, *source, *correlation_id; /* "" if the record is not an event */
    int64_t version, time_ms;
    json_t *data;
    struct trace trace;
    /* The record. The texts end with a NUL. */
    char *topic, *key, *value;
    size_t key_size, value_size;
    int32_t partition;
    int64_t offset;
    const struct cairn_record *record; /* for its other headers; valid only in the reader's callback */
    json_t *json;                      /* the parsed value; NULL if the record is not an event */
};

/* Copies the record, so the event can outlive the poll. */
struct event *event_new(const char *topic, int32_t partition, const struct cairn_record *record);
void event_free(struct event *event);
/* The value of a new event, from this program and with the present time. The caller frees it. */
char *event_text(const char *type, int version, const char *correlation_id, json_t *data);

/* Copies the header @name as text; "" if it is missing or too long. */
void header_text(const struct cairn_record *record, const char *name, char *out, size_t size);
/* From the values of the two headers. If @parent is not valid, the result is empty. */
struct trace trace_from(const char *parent, const char *state);
/* A new span in the trace of @cause. If that is NULL or empty, a new trace begins. */
struct trace trace_child(const struct trace *cause);

#endif
