#include "client/src/admin/admin_result.h"

#include <assert.h>
#include <protobuf-c/protobuf-c.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <time.h>

#include "client/src/admin/admin_answer.h"
#include "proto/native/merge.h"

#define ELECTION_MS 3000u
#define RETRY_MS 100

/* Stands before the user's bytes. */
union result_head {
    ProtobufCMessage *answer;
    max_align_t alignment;
};

void *admin_result_new(ProtobufCMessage *answer, size_t size)
{
    union result_head *head = calloc(1, sizeof *head + size);

    if (head == NULL) {
        protobuf_c_message_free_unpacked(answer, NULL);
        return NULL;
    }
    head->answer = answer;
    return head + 1;
}

bool admin_result_memory(struct admin_memory *m, ProtobufCMessage *answer, size_t size)
{
    *m = (struct admin_memory){.base = admin_result_new(answer, size), .size = size};
    return m->base != NULL;
}

void *admin_answer_of(const void *result)
{
    return ((const union result_head *)result - 1)->answer;
}

void admin_result_free(void *result)
{
    if (result != NULL) {
        union result_head *head = (union result_head *)result - 1;
        protobuf_c_message_free_unpacked(head->answer, NULL);
        free(head);
    }
}

static int ask_one(struct cairn_client *client, const void *request, uint32_t timeout_ms, const char *what,
                   struct admin_part **parts, struct cairn_error *error)
{
    struct admin_call a = {.client = client, .request = request, .timeout_ms = timeout_ms};
    ProtobufCMessage *answer;
    int rv = admin_run(&a, what, &answer, error);

    if (rv != 0) {
        return rv;
    }
    *parts = malloc(sizeof **parts);
    if (*parts == NULL) {
        message_free(answer);
        return error_set(error, ERR_NOMEM, "%s: out of memory", what);
    }
    **parts = (struct admin_part){a.node, answer};
    return 0;
}

static int ask_all(struct cairn_client *client, const void *request, uint32_t timeout_ms, const char *what,
                   struct admin_part **parts, size_t *count, struct cairn_error *error)
{
    struct cairn_cluster_status *status;
    struct admin_call *calls;
    int rv = cairn_admin_cluster_status(client, timeout_ms, &status, error);

    if (rv != 0) {
        return rv;
    }
    if (status->node_count == 0) {
        static const uint8_t none[CAIRN_ID_SIZE];
        bool joined = memcmp(status->cluster_id, none, sizeof none) != 0;
        rv = error_set(error, ERR_NOT_FORMED, "%s: node %u %s: ask another node", what, status->node,
                       joined ? "is waiting for a metadata leader" : "has not joined a cluster yet");
        cairn_cluster_status_free(status);
        return rv;
    }
    *count = status->node_count;
    *parts = calloc(status->node_count, sizeof **parts);
    calls = *parts != NULL ? admin_calls_begin(client, request, timeout_ms, status->nodes, status->node_count) : NULL;
    for (size_t i = 0; calls != NULL && i < status->node_count; i++) {
        (*parts)[i].node = status->nodes[i].node;
        (void)admin_call_end(&calls[i], what, &(*parts)[i].answer, status->nodes[i].alive ? error : NULL);
    }
    if (calls == NULL) {
        free(*parts);
        *parts = NULL;
        rv = error_set(error, ERR_NOMEM, "%s: out of memory", what);
    }
    free(calls);
    cairn_cluster_status_free(status);
    return rv;
}

static bool lacks_coordinator(const struct admin_part *parts, size_t count, const ProtobufCMessageDescriptor *answer)
{
    const ProtobufCFieldDescriptor *field = protobuf_c_message_descriptor_get_field_by_name(answer, "covered");
    struct merge_coverage coverage = {0};

    for (size_t i = 0; i < count; i++) {
        const char *part = (const char *)parts[i].answer;
        merge_cover(&coverage, part != NULL ? (const void *)(part + field->offset) : NULL);
    }
    return merge_lacks_coordinator(&coverage);
}

int admin_ask_nodes(struct cairn_client *client, const void *request, uint32_t timeout_ms, const char *what,
                    struct admin_part **parts, size_t *count, struct cairn_error *error)
{
    const struct call_row row = call_row_for(request);
    uint64_t began_ns = driver_now_ns();
    uint32_t spent_ms = 0;

    if (row.route != CALL_ROUTE_ALL && row.route != CALL_ROUTE_COORDINATORS) {
        *count = 1;
        return ask_one(client, request, timeout_ms, what, parts, error);
    }
    for (;;) {
        int rv = ask_all(client, request, timeout_ms - spent_ms, what, parts, count, error);

        if (rv != 0 || row.route == CALL_ROUTE_ALL || !lacks_coordinator(*parts, *count, row.response)) {
            return rv;
        }
        spent_ms = (uint32_t)((driver_now_ns() - began_ns) / NS_PER_MS) + RETRY_MS;
        if (spent_ms >= MIN(ELECTION_MS, timeout_ms / 2)) {
            return 0;
        }
        admin_parts_free(*parts, *count);
        *parts = NULL;
        nanosleep(&(struct timespec){.tv_nsec = RETRY_MS * 1000000}, NULL);
    }
}

uint32_t admin_cut_off_node(const struct cairn_client *client)
{
    return client->driver.engine.cut_off_node;
}

void admin_parts_free(struct admin_part *parts, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (parts[i].answer != NULL) {
            protobuf_c_message_free_unpacked(parts[i].answer, NULL);
        }
    }
    free(parts);
}

bool admin_memory_init(struct admin_memory *m, size_t size)
{
    m->base = calloc(1, size);
    m->size = size;
    m->used = 0;
    return m->base != NULL;
}

void *admin_memory_take(struct admin_memory *m, size_t size)
{
    void *p = m->base + m->used;

    size = ADMIN_ROUND(size);
    assert(size <= m->size - m->used);
    m->used += size;
    return p;
}

const char *admin_memory_text(struct admin_memory *m, const char *text)
{
    size_t size = strlen(text) + 1;
    char *p = admin_memory_take(m, size);

    memcpy(p, text, size);
    return p;
}
