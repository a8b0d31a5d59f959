#include "proto/api/message_json.h"

#include <ctype.h>
#include <math.h>
#include <stdio.h>
#include <string.h>

#include "proto/base/uuid.h"
#include "proto/native/api.pb-c.h"
#include "proto/native/backup.pb-c.h"
#include "proto/native/census.pb-c.h"
#include "proto/kafka/kafka_consumer.h"
#include "proto/native/console.pb-c.h"
#include "proto/native/erase.pb-c.h"
#include "proto/native/merge.h"
#include "proto/native/mirror_calls.pb-c.h"

#define ASSIGNMENT_MEMORY_BYTES (16u << 20)

enum form {
    PLAIN,
    HIDDEN,
    ONLY,       /* it stands for its whole message */
    INLINE,     /* its fields are those of its parent; null if it is absent */
    EXTRA,      /* the same, but they are left out if it is absent */
    SECONDS,    /* from milliseconds */
    SEVERITY,   /* a word */
    PROTOCOL,   /* as the option group.protocol calls it */
    ASSIGNMENT, /* a list of partitions */
    WORD,       /* of an enum: BACKUP_OFF becomes "off" */
    ERROR_NAME
};

struct shape {
    const ProtobufCMessageDescriptor *kind;
    const char *field;
    const char *name;
    enum form form;
};

#define OF(kind) &cairn__native__##kind##__descriptor
static const struct shape shapes[] = {
    {OF(list_topics_response), "topics", "topics", ONLY},
    {OF(create_topic_response), "review", NULL, EXTRA},
    {OF(alter_topic_response), "review", NULL, EXTRA},
    {OF(topic_summary), "topic_id", "id", PLAIN},
    {OF(describe_topic_response), "topic", "topic", ONLY},
    {OF(topic_info), "topic_id", "id", PLAIN},
    {OF(topic_info), "replaced_index", NULL, HIDDEN},
    {OF(topic_info), "is_schedule", NULL, HIDDEN},
    {OF(topic_info), "partitioner", NULL, HIDDEN},
    {OF(hold_status), "stage", "stage", WORD},
    {OF(describe_schedules_response), "schedules", "schedules", ONLY},
    {OF(schedule_status), "group", NULL, HIDDEN},
    {OF(schedule_status), "wait", NULL, HIDDEN},
    {OF(backup_response), "state", "state", WORD},
    {OF(backup_response), "leader_term", NULL, HIDDEN},
    {OF(backup_response), "ticket", NULL, HIDDEN},
    {OF(backup_response), "runs_ended", NULL, HIDDEN},
    {OF(backup_response), "keys", NULL, HIDDEN},
    {OF(erase_response), "copies", "not_covered", PLAIN},
    {OF(erase_response), "copies_omitted", "not_covered_omitted", PLAIN},
    {OF(erase_response), "warning", NULL, HIDDEN},
    {OF(erasure_item), "topic", NULL, HIDDEN},
    {OF(erase_response), "keys_index", NULL, HIDDEN},
    {OF(erase_response), "unreadable_index", NULL, HIDDEN},
    {OF(erase_response), "disks_index", NULL, HIDDEN},
    {OF(erase_response), "request", NULL, HIDDEN},
    {OF(erase_response), "has_version_15", NULL, HIDDEN},
    {OF(erasure_result), "first_group", NULL, HIDDEN},
    {OF(erasure_result), "since", NULL, HIDDEN},
    {OF(erasure_result), "index", NULL, HIDDEN},
    {OF(erasure_result), "counted_index", NULL, HIDDEN},
    {OF(deleted_topic), "topic_id", "id", PLAIN},
    {OF(deleted_topics_response), "deleted_other", NULL, HIDDEN},
    {OF(deleted_topics_response), "name_tracked", NULL, HIDDEN},
    {OF(deleted_topics_response), "replaced", NULL, HIDDEN},
    {OF(partition_info), "leader_node", "leader", PLAIN},
    {OF(partition_info), "preferred_node", "preferred", PLAIN},
    {OF(partition_info), "kept", NULL, INLINE},
    {OF(kept_records), "tombstones_start", NULL, HIDDEN},
    {OF(kept_records), "unstable_records", NULL, HIDDEN},
    {OF(partition_info), "group", NULL, HIDDEN},
    {OF(partition_info), "adding", NULL, HIDDEN},
    {OF(partition_info), "removing", NULL, HIDDEN},
    {OF(partition_info), "moves", NULL, HIDDEN},
    {OF(change_node_response), "nodes", "nodes", ONLY},
    {OF(status_document), "status", NULL, INLINE},
    {OF(cluster_status_response), "metadata_leader_node", "metadata_leader", PLAIN},
    {OF(cluster_status_response), "nodes", NULL, HIDDEN},
    {OF(node_document), "node", NULL, INLINE},
    {OF(node_document), "log", NULL, INLINE},
    {OF(log_dir), "log", NULL, INLINE},
    {OF(finding), "severity", "severity", SEVERITY},
    {OF(finding), "names", "examples", PLAIN},
    {OF(check_document), "problems", NULL, INLINE},
    {OF(problem), "severity", "severity", SEVERITY},
    {OF(config_list), "configs", "configs", ONLY},
    {OF(config_document), "value_default", "default", PLAIN},
    {OF(list_groups_response), "covered", NULL, HIDDEN},
    {OF(activity_response), "covered", NULL, HIDDEN},
    {OF(history_response), "copies", NULL, HIDDEN},
    {OF(history_response), "node", NULL, HIDDEN},
    {OF(node_census), "certificate", NULL, HIDDEN},
    {OF(node_census), "wall_ms", NULL, HIDDEN},
    {OF(node_census), "unserved", NULL, HIDDEN},
    {OF(connected_client), "client_id", "label", PLAIN},
    {OF(connected_client), "plain_client_id", "client_id", PLAIN},
    {OF(connected_client), "principal", "user", PLAIN},
    {OF(connected_client), "proof", "authentication", PLAIN},
    {OF(group_summary), "group", "name", PLAIN},
    {OF(group_summary), "managed", "group_protocol", PROTOCOL},
    {OF(group_document), "group", NULL, INLINE},
    {OF(group_document), "queues", NULL, EXTRA},
    {OF(group_document), "status", NULL, INLINE},
    {OF(group_document), "objective_ms", "objective_seconds", SECONDS},
    {OF(group_description), "group", "name", PLAIN},
    {OF(group_description), "protocol", "assignor", PLAIN},
    {OF(group_description), "coordinator_node", "coordinator", PLAIN},
    {OF(group_description), "managed", "group_protocol", PROTOCOL},
    {OF(described_member), "member", "id", PLAIN},
    {OF(described_member), "client_host", "host", PLAIN},
    {OF(described_member), "assignment", "partitions", ASSIGNMENT},
    {OF(described_member), "metadata", NULL, HIDDEN},
    {OF(described_member), "managed", NULL, HIDDEN},
    {OF(described_member), "tasks", NULL, EXTRA},
    {OF(group_lag), "group", "name", PLAIN},
    {OF(group_lag), "partitions", "offsets", PLAIN},
    {OF(group_lag), "notes", NULL, HIDDEN},
    {OF(group_lag), "status", NULL, INLINE},
    {OF(group_lag), "objective_ms", "objective_seconds", SECONDS},
    {OF(partition_lag), "status", NULL, INLINE},
    {OF(lag_status), "catch_up_ms", "catch_up_seconds", SECONDS},
    {OF(lag_status), "stalled_ms", "stalled_seconds", SECONDS},
    {OF(lag_status), "loss_in_ms", "loss_in_seconds", SECONDS},
    {OF(group_account), "dead_letter_age_ms", "dead_letter_age_seconds", SECONDS},
    {OF(group_account), "dead_letter_loss_in_ms", "dead_letter_loss_in_seconds", SECONDS},
    {OF(queue_status), "behind_offset", NULL, HIDDEN},
    {OF(queue_status), "due_offset", NULL, HIDDEN},
    {OF(queue_status), "overdue_ms", NULL, HIDDEN},
    {OF(queue_status), "rejected", NULL, HIDDEN},
    {OF(queue_status), "failures", NULL, HIDDEN},
    {OF(queue_status), "failures_complete", NULL, HIDDEN},
    {OF(partition_lag), "topic_id", NULL, HIDDEN},
    {OF(partition_lag), "offset", "committed", PLAIN},
    {OF(partition_lag), "end_offset", "end", PLAIN},
    {OF(partition_lag), "lag_ms", "lag_seconds", SECONDS},
    {OF(describe_mirrors_response), "mirrors", "mirrors", ONLY},
    {OF(mirror_status), "totals", NULL, INLINE},
    {OF(mirror_status), "offsets_age_ms", "offsets_age_seconds", SECONDS},
    {OF(mirror_topic), "totals", NULL, INLINE},
    {OF(mirror_totals), "lag_ms", "lag_seconds", SECONDS},
    {OF(mirror_totals), "time_left_ms", "time_left_seconds", SECONDS},
    {OF(mirror_partition), "lag_ms", "lag_seconds", SECONDS},
    {OF(mirror_readiness), "age_ms", "age_seconds", SECONDS},
    {OF(mirror_note), "severity", "severity", SEVERITY},
    {OF(group_activity), "lag_ms", "lag_seconds", SECONDS},
    {OF(group_activity), "partial_lag_ms", "partial_lag_seconds", SECONDS},
    {OF(group_activity), "of_topic", NULL, HIDDEN},
    {OF(group_activity), "objective_ms", "objective_seconds", SECONDS},
    {OF(traced_group), "state", "state", WORD},
    {OF(traced_group), "finished", NULL, HIDDEN},
};

static struct shape shape_of(const ProtobufCMessageDescriptor *kind, const ProtobufCFieldDescriptor *f)
{
    for (size_t i = 0; i < sizeof shapes / sizeof shapes[0]; i++) {
        if (shapes[i].kind == kind && strcmp(shapes[i].field, f->name) == 0) {
            return shapes[i];
        }
    }
    return (struct shape){.name = f->name, .form = strcmp(f->name, "error") == 0 ? ERROR_NAME : PLAIN};
}

bool field_is_id(const ProtobufCFieldDescriptor *f)
{
    const char *last = strrchr(f->name, '_');

    return f->type == PROTOBUF_C_TYPE_BYTES && strcmp(last != NULL ? last + 1 : f->name, "id") == 0;
}

bool field_is_map(const ProtobufCFieldDescriptor *f)
{
    return f->descriptor == OF(key_value);
}

/* ---- values ---- */

static json_t *assignment_json(const ProtobufCBinaryData *bytes)
{
    struct kafka_consumer_assignment a;
    json_t *out = json_array();
    struct arena arena;

    arena_init(&arena, ASSIGNMENT_MEMORY_BYTES);
    if (kafka_consumer_assignment_parse((struct kafka_bytes){bytes->data, (int32_t)bytes->len}, &arena, &a) != 0) {
        kafka_consumer_assignment_init(&a);
    }
    for (int32_t i = 0; i < a.assigned_partitions_count; i++) {
        const struct kafka_consumer_assignment_topic *t = &a.assigned_partitions[i];
        json_t *topic = t->topic.length <= UINT8_MAX ? json_stringn(t->topic.data, (size_t)t->topic.length) : NULL;

        for (int32_t k = 0; topic != NULL && k < t->partitions_count; k++) {
            json_array_append_new(out, json_pack("{s:O, s:i}", "topic", topic, "partition", t->partitions[k]));
        }
        json_decref(topic);
    }
    arena_close(&arena);
    return out;
}

static json_t *id_json(const ProtobufCBinaryData *bytes)
{
    char text[UUID_TEXT_SIZE];

    return bytes->len == sizeof(struct uuid) ? json_string(uuid_format((const void *)bytes->data, text)) : json_null();
}

static json_t *item_json(const ProtobufCFieldDescriptor *f, const void *at)
{
    switch (f->type) {
    case PROTOBUF_C_TYPE_MESSAGE:
        return *(void *const *)at != NULL ? message_json(*(void *const *)at) : json_null();
    case PROTOBUF_C_TYPE_STRING:
        return json_string(*(char *const *)at);
    case PROTOBUF_C_TYPE_BYTES:
        return id_json(at);
    case PROTOBUF_C_TYPE_BOOL:
        return json_boolean(*(const protobuf_c_boolean *)at);
    case PROTOBUF_C_TYPE_FLOAT:
        return isfinite(*(const float *)at) ? json_real(round(*(const float *)at * 1000.0) / 1000) : json_null();
    case PROTOBUF_C_TYPE_DOUBLE:
        return isfinite(*(const double *)at) ? json_real(*(const double *)at) : json_null();
    case PROTOBUF_C_TYPE_INT64: {
        int64_t number = *(const int64_t *)at;
        bool is_before_1970 = number < -1 && strcmp(f->name, "timestamp_ms") == 0;
        return number < 0 && !is_before_1970 ? json_null() : json_integer(number);
    }
    case PROTOBUF_C_TYPE_UINT32:
        return json_integer(*(const uint32_t *)at);
    default:
        return json_integer(field_item_size(f) == sizeof(int64_t) ? *(const int64_t *)at : *(const int32_t *)at);
    }
}

static json_t *list_json(const ProtobufCFieldDescriptor *f, const char *items, size_t n)
{
    json_t *out = field_is_map(f) ? json_object() : json_array();

    for (size_t i = 0; i < n; i++) {
        const void *at = items + i * field_item_size(f);

        if (field_is_map(f)) {
            const Cairn__Native__KeyValue *pair = *(void *const *)at;
            json_text_set(out, pair->key, pair->value);
        } else {
            json_array_append_new(out, item_json(f, at));
        }
    }
    return out;
}

static json_t *word_json(const ProtobufCEnumDescriptor *kind, int number)
{
    const ProtobufCEnumValue *value = protobuf_c_enum_descriptor_get_value(kind, number);
    char word[64];

    snprintf(word, sizeof word, "%s", value != NULL ? strchr(value->name, '_') + 1 : "unknown");
    for (char *c = word; *c != '\0'; c++) {
        *c = (char)tolower((unsigned char)*c);
    }
    return json_string(word);
}

/* The group.protocol of a group whose coordinator assigns. @message has its protocol type. */
static const char *managed_protocol(const void *message)
{
    const ProtobufCFieldDescriptor *f =
        protobuf_c_message_descriptor_get_field_by_name(((const ProtobufCMessage *)message)->descriptor, "protocol_type");
    const char *const *type = (const void *)((const char *)message + f->offset);

    return strcmp(*type, "streams") == 0 ? "streams" : "consumer";
}

/* NULL: it is left out. */
static json_t *field_json(const char *message, const ProtobufCFieldDescriptor *f, enum form form)
{
    const void *at = message + f->offset;
    const uint32_t *number = at;

    switch (form) {
    case HIDDEN:
    case EXTRA:
        return NULL;
    case SECONDS:
        return *(const int64_t *)at < 0 ? json_null() : json_real((double)*(const int64_t *)at / 1000);
    case WORD:
        return word_json(f->descriptor, *(const int *)at);
    case SEVERITY:
        return json_string(*number >= 3 ? "error" : *number == 2 ? "warning" : "note");
    case PROTOCOL:
        return json_string(*number ? managed_protocol(message) : "classic");
    case ASSIGNMENT:
        return assignment_json(at);
    case ERROR_NAME:
        return *number != 0 ? json_string(err_name((int)*number)) : NULL;
    default:
        return f->label != PROTOBUF_C_LABEL_REPEATED
                   ? item_json(f, at)
                   : list_json(f, *(char *const *)at, *(const size_t *)(const void *)(message + f->quantifier_offset));
    }
}

/* @message NULL: all its fields are null. */
static void add_fields(json_t *out, const ProtobufCMessageDescriptor *kind, const char *message)
{
    for (const ProtobufCFieldDescriptor *f = kind->fields; f < kind->fields + kind->n_fields; f++) {
        struct shape shape = shape_of(kind, f);
        bool single = shape.form == PLAIN && f->label != PROTOBUF_C_LABEL_REPEATED;
        const void *at = message != NULL ? message + f->offset : NULL;

        if (at == NULL) {
            json_object_set_new(out, shape.name, json_null());
        } else if (shape.form == INLINE || (shape.form == EXTRA && *(char *const *)at != NULL)) {
            add_fields(out, f->descriptor, *(char *const *)at);
        } else if (single && f->type == PROTOBUF_C_TYPE_STRING) {
            json_text_set(out, shape.name, *(char *const *)at);
        } else if (single && f->type == PROTOBUF_C_TYPE_BYTES && !field_is_id(f)) {
            const ProtobufCBinaryData *bytes = at;
            json_bytes_set(out, shape.name, bytes->len > 0 ? (const char *)bytes->data : "", bytes->len);
        } else {
            json_object_set_new(out, shape.name, field_json(message, f, shape.form));
        }
    }
}

static bool is_wrapper(const ProtobufCMessageDescriptor *kind)
{
    return kind->n_fields > 0 && shape_of(kind, kind->fields).form == ONLY;
}

json_t *message_json(const void *message)
{
    const ProtobufCMessageDescriptor *kind = ((const ProtobufCMessage *)message)->descriptor;
    json_t *out;

    if (is_wrapper(kind)) {
        return field_json(message, kind->fields, PLAIN);
    }
    out = json_object();
    add_fields(out, kind, message);
    return out;
}

/* ---- their description ---- */

static json_t *type_schema(const char *type, bool or_null)
{
    return or_null ? json_pack("{s:[s,s]}", "type", type, "null") : json_pack("{s:s}", "type", type);
}

static json_t *item_schema(const ProtobufCFieldDescriptor *f, bool request)
{
    switch (f->type) {
    case PROTOBUF_C_TYPE_MESSAGE:
        return message_schema(f->descriptor, request);
    case PROTOBUF_C_TYPE_STRING:
    case PROTOBUF_C_TYPE_BYTES:
        return type_schema("string", field_is_id(f) && !request);
    case PROTOBUF_C_TYPE_BOOL:
        return type_schema("boolean", false);
    case PROTOBUF_C_TYPE_FLOAT:
    case PROTOBUF_C_TYPE_DOUBLE:
        return type_schema("number", true);
    default:
        return type_schema("integer", f->type == PROTOBUF_C_TYPE_INT64 && !request);
    }
}

static json_t *field_schema(const ProtobufCFieldDescriptor *f, enum form form, bool request)
{
    json_t *item;

    if (form == SECONDS) {
        return type_schema("number", true);
    }
    if (form == SEVERITY || form == WORD || form == PROTOCOL || form == ERROR_NAME) {
        return type_schema("string", false);
    }
    if (field_is_map(f)) {
        return json_pack("{s:s, s:o}", "type", "object", "additionalProperties", type_schema("string", false));
    }
    item = form != ASSIGNMENT ? item_schema(f, request)
                              : json_pack("{s:s, s:{s:o, s:o}}", "type", "object", "properties", "topic",
                                          type_schema("string", false), "partition", type_schema("integer", false));
    if (form == ASSIGNMENT || f->label == PROTOBUF_C_LABEL_REPEATED) {
        return json_pack("{s:s, s:o}", "type", "array", "items", item);
    }
    if (f->type == PROTOBUF_C_TYPE_MESSAGE && form != ONLY && !request) {
        json_object_update_new(item, type_schema("object", true));
    }
    return item;
}

static json_t *properties_of(const ProtobufCMessageDescriptor *kind, bool request)
{
    json_t *out = json_object();

    for (const ProtobufCFieldDescriptor *f = kind->fields; f < kind->fields + kind->n_fields; f++) {
        struct shape shape = request ? (struct shape){.name = f->name} : shape_of(kind, f);

        if (shape.form == INLINE || shape.form == EXTRA) {
            json_object_update_new(out, properties_of(f->descriptor, false));
        } else if (shape.form != HIDDEN) {
            json_object_set_new(out, shape.name, field_schema(f, shape.form, request));
        }
    }
    return out;
}

json_t *message_schema(const ProtobufCMessageDescriptor *kind, bool request)
{
    return is_wrapper(kind) ? field_schema(kind->fields, ONLY, false)
                            : json_pack("{s:s, s:s, s:o}", "title", kind->short_name, "type", "object", "properties",
                                        properties_of(kind, request));
}
