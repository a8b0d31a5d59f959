#include "node/kafka/kafka_group.h"

#include "node/fsm/metadata/offsets_topic.h"

#include <string.h>

static void free_calls(struct kafka_request *r)
{
    service_groups_free(r->state);
    r->state = NULL;
}

struct service_groups *kafka_group_calls(struct kafka_request *r, uint32_t n, enum coordinator_verb verb)
{
    struct service_groups *g = service_groups_new(n);
    if (g == NULL) {
        return NULL;
    }
    for (uint32_t i = 0; i < n; i++) {
        g->calls[i].op.verb = verb;
    }
    r->state = g;
    r->cleanup = free_calls;
    return g;
}

void kafka_group_ask(struct kafka_request *r, struct service_groups *g, void (*done)(struct service_groups *g))
{
    g->data = r;
    g->done = done;
    service_groups(r->service, &r->ctx, g);
}

int16_t kafka_group_error(int error)
{
    return kafka_error_from_err(error, KAFKA_COORDINATOR);
}

int16_t kafka_group_member_error(int error)
{
    int16_t code = kafka_group_error(error);
    return code == KAFKA_ERROR_COORDINATOR_LOAD_IN_PROGRESS ? KAFKA_ERROR_COORDINATOR_NOT_AVAILABLE : code;
}

struct kafka_string kafka_group_message(struct kafka_request *r, const char *group, int error, const char *text)
{
    if (text != NULL || error == ERR_NOT_COORDINATOR) {
        return kafka_string(text);
    }
    if (error == ERR_GROUP_NOT_FOUND) {
        return kafka_format(r, "Group %.255s not found.", group);
    }
    return kafka_format(r, "Group %.255s: %s", group, err_text(error));
}

const char *kafka_group_text(struct kafka_request *r, struct kafka_string s, bool *ok)
{
    const char *text = kafka_text(r, s);
    *ok = *ok && text != NULL;
    return text;
}

const char *kafka_group_optional(struct kafka_request *r, struct kafka_string s, bool *ok)
{
    return s.length < 0 ? NULL : kafka_group_text(r, s, ok);
}

const char *kafka_group_host(struct kafka_request *r, bool *ok)
{
    const char *peer = r->ctx.address;
    const char *colon = strrchr(peer, ':');
    struct kafka_string host = kafka_format(r, "/%.*s", colon == NULL ? 0 : (int)(colon - peer), peer);
    *ok = *ok && host.length >= 0;
    return kafka_group_text(r, host, ok);
}

struct coordinator_part kafka_group_offset(const char *topic, const struct uuid *topic_id, int32_t partition,
                                           int64_t offset, int32_t leader_epoch, struct kafka_string metadata)
{
    return (struct coordinator_part){
        .topic = *topic_id,
        .topic_name = topic,
        .partition = partition,
        .offset = offset,
        .leader_epoch = leader_epoch,
        .metadata = metadata.length < 0 ? NULL : metadata.data,
        .metadata_size = metadata.length < 0 ? 0 : (uint32_t)metadata.length,
    };
}

bool kafka_group_id_unknown(struct kafka_request *r, const struct coordinator_part *part, bool by_id)
{
    return by_id && metadata_readable_topic(service_metadata(r->service), &part->topic) == NULL;
}

int16_t kafka_group_commit_error(struct kafka_request *r, const struct coordinator_part *part, bool by_id,
                                 int16_t whole)
{
    if (part->error == ERR_UNKNOWN_TOPIC && kafka_group_id_unknown(r, part, by_id)) {
        return KAFKA_ERROR_UNKNOWN_TOPIC_ID;
    }
    if (whole == 0 || part->error == ERR_UNKNOWN_TOPIC || part->error == ERR_TOPIC_FORBIDDEN) {
        return kafka_group_error(part->error);
    }
    return whole;
}

int32_t *kafka_group_numbers(struct kafka_request *r, const struct blob *set)
{
    int32_t *numbers = kafka_alloc(r, part_set_count(set), sizeof *numbers);
    for (uint32_t i = 0; numbers != NULL && i < part_set_count(set); i++) {
        numbers[i] = part_number(part_set_at(set, i));
    }
    return numbers;
}

struct kafka_string kafka_group_string(const struct blob *blob)
{
    return blob == NULL ? kafka_string("") : (struct kafka_string){blob->data, (int32_t)blob->size};
}

struct kafka_string kafka_group_string_or_null(const struct blob *blob)
{
    return blob == NULL ? kafka_string(NULL) : kafka_group_string(blob);
}

struct kafka_bytes kafka_group_bytes(const struct blob *blob)
{
    static const uint8_t none[1];
    return blob == NULL ? (struct kafka_bytes){none, 0}
                        : (struct kafka_bytes){(const uint8_t *)blob->data, (int32_t)blob->size};
}
