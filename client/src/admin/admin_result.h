/* A result for the user that points into the node's decoded answer, so that no text has to be copied. */
#ifndef CAIRN_CLIENT_SRC_ADMIN_RESULT_H
#define CAIRN_CLIENT_SRC_ADMIN_RESULT_H

#include "client/src/admin_call.h"

/* What one node answered. */
struct admin_part {
    uint32_t node;
    struct ProtobufCMessage *answer; /* NULL: the node did not answer */
};

/* Send @request to the nodes that its route names: one, or all that are alive, at the same time. While a coordinator is
 * in no answer to CALL_ROUTE_COORDINATORS, as during an election, this asks again for a few seconds; merge_silent()
 * tells whether it is still missing then. Errors: no node answers at all. */
int admin_ask_nodes(struct cairn_client *client, const void *request, uint32_t timeout_ms, const char *what,
                    struct admin_part **parts, size_t *count, struct cairn_error *error) MUST_USE;
/* Not 0: no node that has greeted this client could reach the majority of the cluster. This is one of them. */
uint32_t admin_cut_off_node(const struct cairn_client *client);
void admin_parts_free(struct admin_part *parts, size_t count);

#define ADMIN_ROUND(size) (((size) + 15) & ~(size_t)15) /* what admin_memory_take takes */

/* One piece of memory for a result and everything that it points to. First compute the size, then fill it. */
struct admin_memory {
    uint8_t *base;
    size_t used;
    size_t size;
};

bool admin_memory_init(struct admin_memory *m, size_t size);
/* Returns zeroed, aligned memory. The size was computed before, so there is always room. */
void *admin_memory_take(struct admin_memory *m, size_t size);
const char *admin_memory_text(struct admin_memory *m, const char *text);

/* @size zeroed bytes that own @answer. NULL: out of memory, and @answer was freed. */
void *admin_result_new(struct ProtobufCMessage *answer, size_t size) MUST_USE;
/* The same, to be handed out in pieces. The first piece is the result. */
bool admin_result_memory(struct admin_memory *m, struct ProtobufCMessage *answer, size_t size) MUST_USE;
void admin_result_free(void *result); /* NULL is allowed */

#endif
