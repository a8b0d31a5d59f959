/* Handlers of APIs whose request names topics and partitions, and whose response has one result for each partition. Their
 * messages differ in little but the results. So everything else is done once, by the descriptions of the messages that the schemas
 * give: reading the request, the answers about partitions that do not exist, asking all partitions at once. */
#ifndef CAIRN_NODE_KAFKA_PARTS_H
#define CAIRN_NODE_KAFKA_PARTS_H

#include "node/kafka/kafka_internal.h"
#include "node/service/service_parts.h"

struct kafka_parts {
    struct kafka_request *r;
    const struct kafka_parts_api *api;
    const void *message; /* the decoded request */
    void *response;      /* or the struct that api->holder names */
    struct service_parts *parts;
    bool all; /* the request names no topics but means all of them */
    /* kafka_parts.c's */
    struct kafka_parts_place *places;
    uint32_t n;
};

enum kafka_part {
    KAFKA_PART_ASK,     /* the verb is asked about the partition */
    KAFKA_PART_KNOWN,   /* @out has its result already */
    KAFKA_PART_LEFT_OUT /* the response does not have this partition */
};

struct kafka_parts_api {
    enum service_parts_verb verb;
    /* The struct that has the array of topics, where that is not the response itself. */
    const struct kafka_struct *holder;
    bool known_only; /* partitions that do not exist, and topics without any partition, are left out of the response */
    /* @in is the request's item for this partition, NULL where p->all; @out is the response's item, at its defaults. Fills
     * part->op. */
    enum kafka_part (*ask)(const struct kafka_parts *p, const void *in, void *out, struct service_part *part);
    /* Fills @out from the verb's results. False: out of memory. */
    bool (*fill)(const struct kafka_parts *p, const void *in, void *out, const struct service_part *part);
    /* Answers the request, now or later, when all results are in p->response. May be NULL: that is the answer. */
    void (*finish)(const struct kafka_parts *p);
};

/* Handles @r. Errors: as those of handlers. */
int kafka_parts(struct kafka_request *r, const struct kafka_parts_api *api) MUST_USE;

/* A shard calls a partition unknown if it has no replica of it. Kafka's clients must hear that the partition exists
 * and has another leader. Returns ERR_NOT_LEADER in that case, and otherwise @error. */
int kafka_partition_error(const struct kafka_request *r, const struct uuid *topic_id, uint32_t partition, int error);

#endif
