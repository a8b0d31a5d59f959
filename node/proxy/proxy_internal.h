/* Shared by the files behind proxy.h. A request is a task, which passes through them in the order of this header. */
#ifndef CAIRN_PROXY_INTERNAL_H
#define CAIRN_PROXY_INTERNAL_H

#include "node/proxy/proxy.h"
#include "node/service/schema/schema_sources.h"
#include "node/service/schema/service_schema.h"
#include "node/service/task/task.h"
#include "proto/api/json_scan.h"
#include "proto/base/arena.h"
#include "proto/record/record_iter.h"
#include "proto/schema/json_printer.h"

#define PROXY_SCHEMAS_MAX 100               /* different ones in a request */
#define PROXY_ENCODED_MAX_BYTES (32U << 20) /* what a request takes besides its body and its list of records */
#define PROXY_STEPS_MAX 100000000U          /* of encoding all records of a request; see schema_steps() */
#define PROXY_NO_TIME INT64_MIN
#define PROXY_NO_PARTITION_TEXT "Partition not found: the topic has no partition %d"

/* Confluent's error codes. The first three digits are the HTTP status. */
enum proxy_code {
    PROXY_OK = 0,
    PROXY_BAD_REQUEST = 400,
    PROXY_FORBIDDEN = 40301,
    PROXY_NO_ROUTE = 404,
    PROXY_NO_TOPIC = 40401,
    PROXY_NO_PARTITION = 40402,
    PROXY_BAD_METHOD = 405,
    PROXY_TOO_LARGE = 413,
    PROXY_BAD_CONTENT_TYPE = 415,
    PROXY_BAD_FIELD = 422,
    PROXY_NO_KEY_SCHEMA = 42201,
    PROXY_NO_VALUE_SCHEMA = 42202,
    PROXY_NOT_ENCODED = 42203,
    PROXY_BAD_SCHEMA = 42205,
    PROXY_NO_BODY = 42206,
    PROXY_THROTTLED = 429,
    PROXY_REFUSED = 50002,
    PROXY_RETRIABLE = 50003,
    PROXY_NOT_IMPLEMENTED = 501
};

/* The formats with a schema have the numbers of enum schema_format. */
enum proxy_format {
    PROXY_UNTYPED,
    PROXY_AVRO = SCHEMA_AVRO,
    PROXY_PROTOBUF = SCHEMA_PROTOBUF,
    PROXY_JSON_SCHEMA = SCHEMA_JSON,
    PROXY_BINARY,
    PROXY_JSON,
    PROXY_STRING,
    PROXY_FORMATS
};
extern const char *const proxy_format_names[PROXY_FORMATS];
enum proxy_part { PROXY_KEY, PROXY_VALUE };
enum proxy_strategy { PROXY_TOPIC_NAME, PROXY_RECORD_NAME, PROXY_TOPIC_RECORD_NAME };

/* How a request names a schema. With no id, version or text, it means the subject's latest version. */
struct proxy_selector {
    enum proxy_part part;
    enum proxy_format format; /* of the text, or the one that the content type demands */
    enum proxy_strategy strategy;
    const char *subject; /* NULL: the strategy decides */
    const char *text;
    uint32_t id;
    uint32_t version;
};

struct proxy_schema {
    struct proxy_selector asked;
    char subject[REGISTRY_SUBJECT_MAX + 1];
    const char *record_names; /* see schema_record_names() */
    const char *warning;      /* about a condition that is not checked; NULL: none */
    uint32_t id;
    uint32_t version;
    bool is_new;                          /* the registry would accept its text, and does not have it yet */
    const struct registry_schema *stored; /* acquired */
    struct schema_sources sources;
};

struct proxy_data {
    struct json_span bytes; /* JSON until it is encoded; absent: null */
    enum proxy_format format;
    struct proxy_schema *schema; /* NULL: none */
};

struct proxy_record {
    struct proxy_data data[2]; /* by enum proxy_part */
    struct record_header *headers;
    int32_t n_headers;
    int32_t partition;    /* -1: not chosen yet */
    int64_t timestamp_ms; /* or PROXY_NO_TIME */
    const char *delay;    /* "deliver_after"; NULL: none */
    /* It is pending until it has an offset or an error. */
    int64_t offset; /* -1: none */
    enum proxy_code error;
    const char *text;
    bool names_partition;         /* the client has chosen it */
    bool alone;                   /* it needs a batch of its own, so that the leader's response is about it alone */
    struct proxy_produce *flight; /* the call that carries it, with its place there; NULL: none */
    uint32_t batch;
    uint32_t index;
};

struct proxy {
    struct task *task;
    struct proxy_call *call; /* NULL: it is answered */
    struct service_context ctx;
    struct service_identity who;
    char peer[SERVICE_PEER_SIZE];
    char listener[sizeof((struct cluster_listener *)0)->name];
    struct proxy_settings settings;
    /* the request */
    const struct proxy_route *route;
    bool v3;
    bool in_stream;
    char cluster[UUID_TEXT_SIZE];
    char base[ENV_ADDRESS_MAX + 16]; /* of links */
    char topic[METADATA_NAME_MAX + 1];
    int32_t number;           /* of the partition or broker in the path; -1: none */
    enum proxy_format format; /* v2 */
    struct json_span body;
    struct arena arena;
    struct proxy_record *records;
    uint32_t n_records;
    uint32_t capacity;
    uint32_t counted; /* in the node's records under way */
    struct proxy_schema *schemas[PROXY_SCHEMAS_MAX];
    uint32_t n_schemas;
    bool malformed; /* v3: the last record stands for a syntax error */
    /* its progress */
    bool confirmed; /* this node's metadata is known to be current */
    struct service_schema barrier;
    struct task_op op;
    task_cb *after_barrier;
    uint32_t next_schema;
    size_t steps;     /* that the schemas before it have taken */
    bool registering; /* all schemas are checked, and the new ones are registered */
    struct proxy_record **by_partition;
    struct uuid topic_id; /* with @n_partitions, the topic for which the partitions were chosen */
    uint32_t n_partitions;
    uint64_t deadline_ms;
    uint32_t pause_ms; /* before the next round of calls */
    bool append_time;  /* the topic replaces the records' timestamps */
    /* the failure of the whole request */
    enum proxy_code error;
    char text[2 * ERRMSG_SIZE];
};

static inline bool proxy_is_pending(const struct proxy_record *r)
{
    return r->offset < 0 && r->error == 0;
}

static inline bool proxy_has_schema(enum proxy_format format)
{
    return format != PROXY_UNTYPED && format < PROXY_BINARY;
}

/* proxy.c. Both keep the first error, and may run on a worker. */
void proxy_fail(struct proxy *p, enum proxy_code code, const char *format, ...) __attribute__((format(printf, 3, 4)));
void proxy_fail_record(struct proxy *p, struct proxy_record *r, enum proxy_code code, const char *format, ...)
    __attribute__((format(printf, 4, 5)));
void *proxy_alloc(struct proxy *p, size_t size); /* not zeroed. NULL: the request has failed */
/* Run @next when this node's metadata is current, or else fail the request and respond. */
void proxy_confirm(struct proxy *p, task_cb *next);

/* proxy_routes.c */
struct proxy_route {
    const char *method;
    const char *path;
    /* NULL: it produces. @t is NULL if the path names no topic. */
    void (*describe)(struct proxy *p, struct json_printer *out, const struct metadata_topic *t);
};
void proxy_find_route(struct proxy *p, const char *method, const char *target);

/* proxy_parse.c. Any thread. */
void proxy_parse_content_type(struct proxy *p, const char *type);
void proxy_parse(struct proxy *p);
void proxy_free_records(struct proxy *p);

/* proxy_keys.c: for a key in JSON, if the settings ask for it. Any thread. */
void proxy_rewrite_key(struct proxy *p, struct proxy_record *r);

/* proxy_schemas.c: finds the schemas and encodes the records, and then calls proxy_send() or proxy_respond(). */
void proxy_encode(struct task *t, void *data);

/* proxy_delay.c: turns the record's delay, if it has one, into a header, or fails the record. */
void proxy_apply_delay(struct proxy *p, struct proxy_record *r, const struct metadata_topic *t);

/* proxy_send.c: produces the pending records, and then calls proxy_respond(). */
void proxy_send(struct proxy *p);

/* proxy_respond.c */
void proxy_respond(struct proxy *p); /* finishes the task */
void proxy_print_text(struct json_printer *out, const char *text);

#endif
