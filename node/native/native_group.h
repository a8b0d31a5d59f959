/* Shared by the group calls: a request that keeps its message and the service's calls until the answer. */
#ifndef CAIRN_NATIVE_GROUP_H
#define CAIRN_NATIVE_GROUP_H

#include "node/native/native_internal.h"
#include "node/service/consumer/service_group.h"
#include "node/service/txn/service_txn.h"

struct group_request {
    struct native_request request;
    struct service_groups *groups; /* NULL: no call was made */
    void *memory;                  /* arrays that the calls point into */
    struct txn_call verify;        /* offsets of a transaction: is it open? */
    /* Copies, because other threads read them and the request may outlive the connection. */
    char client[320];
    char host[ENV_ADDRESS_MAX]; /* "/10.0.0.1", the form in which Kafka reports hosts */
};

/* Create a request with memory for @calls calls of @verb. It keeps the call's message, because the calls point into it.
 * NULL: out of memory. */
struct group_request *group_request_new(struct native_session *session, struct native_call *call, uint32_t calls,
                                        enum coordinator_verb verb) MUST_USE;
/* Send the calls to the service. @done must answer. */
void group_request_ask(struct group_request *r, void (*done)(struct service_groups *g));
/* Answer with a Failure. With NOT_COORDINATOR it names the coordinator of @group (or transactional id); with
 * MEMBER_ID_REQUIRED it carries @member. */
void native_fail_coordinator(struct native_request *request, int error, const char *group, const struct blob *member);
static inline void group_request_fail(struct group_request *r, int error, const char *group, const struct blob *member)
{
    native_fail_coordinator(&r->request, error, group, member);
}
/* False: no id is like that. */
bool native_transactional_id(const char *id);

/* Allocate @n zeroed messages of @size bytes and pointers to them, in one block: free(*messages). NULL: out of
 * memory. */
void **group_messages_new(size_t n, size_t size, void **messages) MUST_USE;

static inline struct group_request *group_request_of(struct service_groups *g)
{
    return g->data;
}
/* protobuf-c wants writable strings, but does not change them. */
static inline char *group_text(const struct blob *blob)
{
    return blob == NULL ? (char *)(uintptr_t) "" : (char *)(uintptr_t)blob->data;
}
static inline ProtobufCBinaryData group_bytes(const struct blob *blob)
{
    return (ProtobufCBinaryData){.len = blob == NULL ? 0 : blob->size,
                                 .data = blob == NULL ? NULL : (uint8_t *)(uintptr_t)blob->data};
}
/* Messages use an empty text for "no instance". */
static inline const char *group_instance(const char *text)
{
    return text[0] == '\0' ? NULL : text;
}

#endif
