#include "proto/native/calls.h"

#include <assert.h>
#include <string.h>

#include "proto/native/backup.pb-c.h"
#include "proto/native/census.pb-c.h"
#include "proto/native/console.pb-c.h"
#include "proto/native/erase.pb-c.h"
#include "proto/native/forward.pb-c.h"
#include "proto/native/mirror_calls.pb-c.h"
#include "proto/native/mirror_enums.h"
#include "proto/native/operate.pb-c.h"
#include "proto/native/queue.pb-c.h"
#include "proto/native/recover.pb-c.h"
#include "proto/native/restore.pb-c.h"

/* The short words of the table. */
#define ANY CALL_ROUTE_ANY
#define NODE CALL_ROUTE_NODE
#define LEADER CALL_ROUTE_LEADER
#define GROUP CALL_ROUTE_GROUP
#define TRANSACTION CALL_ROUTE_TRANSACTION
#define ALL CALL_ROUTE_ALL
#define COORDINATORS CALL_ROUTE_COORDINATORS
#define ONCE CALL_RETRY_ONCE
#define QUICK CALL_RETRY_QUICK
#define PATIENT CALL_RETRY_PATIENT
#define BEFORE_JOIN CALL_FLAG_BEFORE_JOIN
#define NO_WAIT CALL_FLAG_NO_WAIT
#define FORWARDED CALL_FLAG_FORWARDED
#define ADDRESSES CALL_FLAG_ADDRESSES
#define GROUPS CALL_FLAG_GROUPS
#define PARTITIONS CALL_FLAG_PARTITIONS
#define MESSAGE(name) &cairn__native__##name##__descriptor
#define RESPONSE_OWN(name) MESSAGE(name##_response)
#define RESPONSE_AS(other) MESSAGE(other##_response) IGNORE /* the call's own name follows */
#define IGNORE(name)

const struct call_row call_rows[CALL_INDEXES] = {
    {.name = "UNKNOWN_CALL"},
#define PEER(NAME, lower, number, min, max) {.name = #NAME, .call = number, .version_min = min, .version_max = max},
    CALL_PEER_TABLE(PEER)
#define CALL(NAME, name, number, min, max, response, route, retry, rights, flags)                                      \
    {#NAME, number, min, max, MESSAGE(name##_request), RESPONSE_##response(name), route, retry, flags, CALL_CASE_NONE},
#include "proto/native/calls.def"
};

/* For the conditions of cases. A string that a client has not set may be NULL. */
static bool is(const char *text, const char *value)
{
    return text != NULL && strcmp(text, value) == 0;
}

static bool has(const char *text)
{
    return text != NULL && text[0] != '\0';
}

#define CASE(call, name, condition, ...)                                                                               \
    static bool is_##name(const void *request)                                                                         \
    {                                                                                                                  \
        const __typeof__(*cairn__native__##call##_request__unpack(NULL, 0, NULL)) *m = request;                        \
        return condition;                                                                                              \
    }
#include "proto/native/calls.def"

static const struct {
    bool (*holds)(const void *request);
    struct call_row differences;
} cases[CALL_CASES] = {
#define CASE(call, name, condition, rights, ...)                                                                       \
    [CALL_CASE_##name] = {is_##name, {.request = MESSAGE(call##_request), __VA_ARGS__}},
#include "proto/native/calls.def"
};

struct call_row call_row_for(const void *request)
{
    const ProtobufCMessageDescriptor *type = ((const ProtobufCMessage *)request)->descriptor;
    size_t index = 0;

    while (call_rows[index].request != type) {
        index++;
        assert(index < CALL_INDEXES);
    }
    struct call_row row = call_rows[index];
    for (enum call_case i = CALL_CASE_NONE + 1; i < CALL_CASES && row.applied == CALL_CASE_NONE; i++) {
        const struct call_row *other = &cases[i].differences;

        if (other->request == type && cases[i].holds(request)) {
            row.response = other->response != NULL ? other->response : row.response;
            row.route = other->route != 0 ? other->route : row.route;
            row.retry = other->retry != 0 ? other->retry : row.retry;
            row.flags = other->flags != 0 ? other->flags : row.flags;
            row.applied = i;
        }
    }
    return row;
}

const char *call_key(const void *request)
{
    const ProtobufCFieldDescriptor *first = ((const ProtobufCMessage *)request)->descriptor->fields;
    const char *base = request;
    const void *value = *(const void *const *)(base + first->offset);

    assert(first->type == PROTOBUF_C_TYPE_STRING || first->type == PROTOBUF_C_TYPE_MESSAGE);
    if (first->label == PROTOBUF_C_LABEL_REPEATED) {
        value = *(const size_t *)(base + first->quantifier_offset) > 0 ? *(const void *const *)value : NULL;
    }
    if (value == NULL) {
        return "";
    }
    return first->type == PROTOBUF_C_TYPE_STRING ? value : call_key(value);
}

enum call_index call_index(uint16_t call)
{
    switch (call) {
#define CALL(NAME, name, number, ...)                                                                                  \
    case number:                                                                                                       \
        return CALL_INDEX_##NAME;
        CALL_PEER_TABLE(CALL)
#include "proto/native/calls.def"
    default:
        return CALL_INDEX_UNKNOWN;
    }
}

const char *call_name(uint16_t call)
{
    return call_row(call)->name;
}

int call_check(uint16_t call, uint16_t version)
{
    const struct call_row *row = call_row(call);

    if (row->call == 0) {
        return ERR_UNKNOWN_CALL;
    }
    return version >= row->version_min && version <= row->version_max ? 0 : ERR_VERSION;
}
