/* Shared by the group APIs: calls to the coordinator that live as long as their request, and the conversion of names,
 * bytes and errors to Kafka's. */
#ifndef CAIRN_NODE_KAFKA_GROUP_H
#define CAIRN_NODE_KAFKA_GROUP_H

#include "node/kafka/kafka_internal.h"
#include "node/service/consumer/service_group.h"

/* Allocate @n calls of @verb. They belong to the request and are freed with it, together with their answers. NULL: out
 * of memory. */
struct service_groups *kafka_group_calls(struct kafka_request *r, uint32_t n, enum coordinator_verb verb) MUST_USE;
/* Send the calls. @done answers the request (see kafka_group_request()). */
void kafka_group_ask(struct kafka_request *r, struct service_groups *g, void (*done)(struct service_groups *g));
static inline struct kafka_request *kafka_group_request(struct service_groups *g)
{
    return g->data;
}

/* Convert an error as a coordinator returns it. */
int16_t kafka_group_error(int error);
/* The same, for APIs where Kafka's coordinator never returns "loading" (14) and clients stop on it: returns "not
 * available" (15) instead, after which clients look for the coordinator again. */
int16_t kafka_group_member_error(int error);
/* The message for an @error of @group: @text if there is one. Null where clients know what the error means. */
struct kafka_string kafka_group_message(struct kafka_request *r, const char *group, int error, const char *text);

/* Like kafka_text(), but returns NULL for null. Sets *@ok to false if there is no memory. */
const char *kafka_group_text(struct kafka_request *r, struct kafka_string s, bool *ok);
/* The same, for fields where null and empty mean different things: instance ids, protocol types. */
const char *kafka_group_optional(struct kafka_request *r, struct kafka_string s, bool *ok);
/* "/10.0.0.1", the form in which Kafka reports hosts. */
const char *kafka_group_host(struct kafka_request *r, bool *ok);

/* An offset to commit. It borrows @topic and @metadata, which may be null. @topic NULL: @topic_id names the topic. */
struct coordinator_part kafka_group_offset(const char *topic, const struct uuid *topic_id, int32_t partition,
                                           int64_t offset, int32_t leader_epoch, struct kafka_string metadata);
/* Whether the request names the part's topic by an id that no topic has. */
bool kafka_group_id_unknown(struct kafka_request *r, const struct coordinator_part *part, bool by_id);
/* The result of one partition of a commit. If the whole commit has failed with @whole, the partition gets that code,
 * because the responses have no other field for it. But as in Kafka, a missing or forbidden topic comes first. */
int16_t kafka_group_commit_error(struct kafka_request *r, const struct coordinator_part *part, bool by_id,
                                 int16_t whole);

/* Begin to describe the groups @ids. With @operations, the client asks what it may do with each of them, and
 * kafka_group_operations() tells it in @done. */
int kafka_group_describe(struct kafka_request *r, const struct kafka_string *ids, int32_t n, bool operations,
                         void (*done)(struct service_groups *g)) MUST_USE;
int32_t kafka_group_operations(struct kafka_request *r, const char *group);

/* The numbers of a set of partitions, in the request's memory. NULL: out of memory. */
int32_t *kafka_group_numbers(struct kafka_request *r, const struct blob *set);

/* These borrow from the coordinator's answer. */
struct kafka_string kafka_group_string(const struct blob *blob); /* NULL becomes "" */
struct kafka_string kafka_group_string_or_null(const struct blob *blob);
struct kafka_bytes kafka_group_bytes(const struct blob *blob); /* NULL becomes empty */

#endif
