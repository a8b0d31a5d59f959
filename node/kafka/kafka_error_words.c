/* A message may come from the metadata leader on another node. So it is recognized by its text. Those
 * texts are part of the released interface, and tests/differential compares the results with Kafka's. */
#include "node/kafka/kafka_error_words.h"

#include <string.h>

#include "proto/kafka/messages/fetch.h"
#include "proto/kafka/messages/produce.h"

#define PARTS_MAX 5         /* the item's name, and what the stars of a pattern match */
#define PART_MAX_BYTES 1024 /* of a name in a message */
#define INVALID_NAME "Topic name is invalid: "
#define ASSIGNMENT "The manual partition assignment includes "

/* The first row that matches counts. */
static const struct row {
    const char *api; /* NULL: any */
    int16_t code;
    const char *pattern; /* of Cairn's message; each "*" ends at the first occurrence of the text after it */
    const char *words;   /* $0 is the name of the topic or resource, and $1 to $4 are the stars. NULL: add nothing */
} rows[] = {
#define ROW(code, pattern, words) {NULL, KAFKA_ERROR_##code, pattern, words}
#define API_ROW(api, code, pattern, words) {api, KAFKA_ERROR_##code, pattern, words}
    /* topics */
    API_ROW("CreateTopics", TOPIC_ALREADY_EXISTS, "*", "Topic '$0' already exists."),
    API_ROW("CreateTopics", TOPIC_AUTHORIZATION_FAILED, "*", "Authorization failed."),
    API_ROW("CreateTopics", INVALID_PARTITIONS, "a topic has at least*",
            "Number of partitions was set to an invalid non-positive value."),
    ROW(INVALID_TOPIC, "* collides with another topic*", "Topic '$0' collides with existing topic"),
    ROW(INVALID_TOPIC, "a topic's name has * this one has 0", INVALID_NAME "the empty string is not allowed"),
    ROW(INVALID_TOPIC, "a topic's name has *",
        INVALID_NAME "the length of '$0' is longer than the max allowed length 249"),
    ROW(INVALID_TOPIC, "a topic cannot be named *", INVALID_NAME "'$0' is not allowed"),
    ROW(INVALID_TOPIC, "only letters, digits*",
        INVALID_NAME "'$0' contains one or more characters other than ASCII alphanumerics, '.', '_' and '-'"),
    ROW(INVALID_REQUEST, "the topic is named twice", "Duplicate topic name."),
    ROW(TOPIC_DELETION_DISABLED, "*", "Topic deletion is disabled."),
    /* replicas and leaders */
    ROW(INVALID_REPLICATION_FACTOR, "a partition has at least*",
        "Replication factor must be larger than 0, or -1 to use the default value."),
    ROW(INVALID_REPLICATION_FACTOR, "* replicas on * nodes*",
        "Unable to replicate the partition $1 time(s): The target replication factor of $1 cannot be reached because "
        "only $2 broker(s) are registered"),
    ROW(INVALID_REPLICATION_FACTOR, "* replicas, but only *", "Unable to replicate the partition $1 time(s)"),
    ROW(INVALID_REPLICA_ASSIGNMENT, "node * is not part of the cluster",
        ASSIGNMENT "broker $1, but no such broker is registered."),
    ROW(INVALID_REPLICA_ASSIGNMENT, "node * is named twice", ASSIGNMENT "the broker $1 more than once."),
    ROW(INVALID_REPLICA_ASSIGNMENT, "two replicas of a partition on node *",
        ASSIGNMENT "the broker $1 more than once."),
    ROW(INVALID_REPLICA_ASSIGNMENT, "topic * gets * new partitions, but there are * assignments",
        "Attempted to add $2 additional partition(s), but only $3 assignment(s) were specified."),
    ROW(INVALID_REPLICA_ASSIGNMENT, "topic * has * replicas, but an assignment has * nodes",
        ASSIGNMENT "a partition with $3 replica(s), but this is not consistent with previous partitions, which have $2 "
                   "replica(s)."),
    ROW(INVALID_REPLICA_ASSIGNMENT, "assignments must be*",
        "partitions should be a consecutive 0-based integer sequence"),
    ROW(NO_REASSIGNMENT_IN_PROGRESS, "*", "No partition reassignment is in progress."),
    ROW(ELECTION_NOT_NEEDED, "*", "Leader election not needed for topic partition."),
    ROW(ELIGIBLE_LEADERS_NOT_AVAILABLE, "*", "Eligible topic partition leaders are not available."),
    /* configs */
    ROW(INVALID_CONFIG, "topic config \"*\" is not known", "Unknown topic config name: $1"),
    ROW(INVALID_CONFIG, "Cannot update these configs dynamically: [*]*", "Unknown group config name: $1"),
    ROW(INVALID_CONFIG, "max.compaction.lag.ms=* must not be less than min.compaction.lag.ms=*",
        "conflict topic config setting min.compaction.lag.ms ($2) > max.compaction.lag.ms ($1)"),
    ROW(INVALID_CONFIG, "* needs a bucket for tiered storage*",
        "Tiered Storage functionality is disabled in the broker. Topic cannot be configured with remote log storage."),
    ROW(INVALID_REQUEST, "the resource is named twice", "Each resource must appear at most once."),
    /* users, ACLs and quotas */
    ROW(RESOURCE_NOT_FOUND, "this user has no such credential",
        "Attempt to delete a user credential that does not exist"),
    ROW(DUPLICATE_RESOURCE, "the request changes this credential twice",
        "A user credential cannot be altered twice in the same request"),
    ROW(INVALID_REQUEST, "in rules, the cluster's name is *", "The only valid name for the CLUSTER resource is $1"),
    ROW(INVALID_REQUEST, "the quotas are *", "Invalid configuration key"),
    /* Unknown topics. Where Kafka sends no message, Java and librdkafka each show their own. */
    API_ROW("AlterConfigs", UNKNOWN_TOPIC_OR_PARTITION, "*", "The topic '$0' does not exist."),
    API_ROW("IncrementalAlterConfigs", UNKNOWN_TOPIC_OR_PARTITION, "*", "The topic '$0' does not exist."),
    API_ROW("ElectLeaders", UNKNOWN_TOPIC_OR_PARTITION, "*", NULL),
    API_ROW("AlterPartitionReassignments", UNKNOWN_TOPIC_OR_PARTITION, "*", NULL),
    ROW(UNKNOWN_TOPIC_OR_PARTITION, "*",
        "This server does not host this topic-partition. Broker: Unknown topic or partition"),
    ROW(UNKNOWN_TOPIC_ID, "*", "This server does not host this topic ID."),
    /* any call */
    ROW(NON_EMPTY_GROUP, "*", "The group is not empty."),
    ROW(TOPIC_AUTHORIZATION_FAILED, "*", "Topic authorization failed."),
    ROW(GROUP_AUTHORIZATION_FAILED, "*", "Group authorization failed."),
    ROW(CLUSTER_AUTHORIZATION_FAILED, "*", "Cluster authorization failed."),
    ROW(THROTTLING_QUOTA_EXCEEDED, "*", "The throttling quota has been exceeded."),
    ROW(REQUEST_TIMED_OUT, "*", "The request timed out."),
};

struct kafka_string kafka_with_words(struct kafka_request *r, struct kafka_string own, const char *words)
{
    if (words == NULL || own.length <= 0 || memmem(own.data, (size_t)own.length, words, strlen(words)) != NULL) {
        return own;
    }
    struct kafka_string both = kafka_format(r, "%.*s (Kafka: %s)", own.length, own.data, words);
    return both.data != NULL ? both : own;
}

/* Fills @stars with what each "*" has matched. */
static bool matches(const char *pattern, struct kafka_string text, struct kafka_string *stars)
{
    const char *end = text.data + text.length;
    size_t size = strcspn(pattern, "*");

    if ((size_t)text.length < size || memcmp(text.data, pattern, size) != 0) {
        return false;
    }
    const char *at = text.data + size;
    for (pattern += size; *pattern == '*'; pattern += size) {
        pattern++;
        size = strcspn(pattern, "*");
        const char *next = size == 0 ? end : memmem(at, (size_t)(end - at), pattern, size);
        if (next == NULL) {
            return false;
        }
        *stars++ = (struct kafka_string){at, (int32_t)(next - at)};
        at = next + size;
    }
    return at == end;
}

static const char *expand(const char *words, const struct kafka_string *parts, char *out, size_t size)
{
    size_t n = 0;

    for (; *words != '\0'; words++) {
        struct kafka_string piece = {words, 1};
        if (*words == '$') {
            words++;
            piece = parts[*words - '0'];
        }
        if (piece.length > 0 && piece.length <= PART_MAX_BYTES && n + (size_t)piece.length < size) {
            memcpy(out + n, piece.data, (size_t)piece.length);
            n += (size_t)piece.length;
        }
    }
    out[n] = '\0';
    return out;
}

static void add_words(struct kafka_request *r, int16_t code, struct kafka_string name, struct kafka_string *message)
{
    struct kafka_string parts[PARTS_MAX] = {name};
    char words[PART_MAX_BYTES + ERRMSG_SIZE];

    for (const struct row *row = rows; row < rows + sizeof rows / sizeof rows[0]; row++) {
        if (row->code != code || (row->api != NULL && strcmp(row->api, r->header.api->name) != 0) ||
            !matches(row->pattern, *message, parts + 1)) {
            continue;
        }
        if (row->words != NULL) {
            *message = kafka_with_words(r, *message, expand(row->words, parts, words, sizeof words));
        }
        return;
    }
}

static void visit(struct kafka_request *r, const struct kafka_struct *s, char *item)
{
    struct kafka_string *message = NULL;
    struct kafka_string name = {0};
    int16_t code = 0;

    for (const struct kafka_field *f = s->fields; f < s->fields + s->fields_count; f++) {
        void *value = item + f->offset;
        if (!kafka_field_in(f, r->version)) {
            continue;
        }
        if (f->type == KAFKA_TYPE_STRUCT && (f->flags & KAFKA_FIELD_ARRAY) != 0) {
            for (int32_t i = 0; i < *(int32_t *)(item + f->count_offset); i++) {
                visit(r, f->inner, *(char **)value + (size_t)i * f->inner->size);
            }
        } else if (strcmp(f->name, "error_code") == 0) {
            code = *(int16_t *)value;
        } else if (strcmp(f->name, "error_message") == 0) {
            message = value;
        } else if (strcmp(f->name, "name") == 0 || strcmp(f->name, "resource_name") == 0) {
            name = *(struct kafka_string *)value;
        }
    }
    if (code != 0 && message != NULL && message->length > 0) {
        add_words(r, code, name, message);
    }
}

void kafka_add_error_words(struct kafka_request *r, const void *response)
{
    if (r->header.key != KAFKA_API_PRODUCE && r->header.key != KAFKA_API_FETCH) {
        visit(r, r->header.api->response->body, (char *)(uintptr_t)response);
    }
}
