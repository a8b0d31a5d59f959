/* ElectLeaders: moves leadership to the preferred nodes. Unclean elections are never done. */
#include "node/fsm/metadata/offsets_topic.h"
#include "node/kafka/kafka_parts.h"
#include "proto/kafka/messages/elect_leaders.h"

#define PREFERRED 0
#define UNCLEAN 1

static int16_t code_of(int error)
{
    switch (error) {
    case ERR_EXISTS:
        return KAFKA_ERROR_ELECTION_NOT_NEEDED;
    case ERR_LEADER_NOT_READY:
        return KAFKA_ERROR_PREFERRED_LEADER_NOT_AVAILABLE;
    default:
        return kafka_error_from_err(error, KAFKA_CONTROLLER);
    }
}

/* An unclean election is never possible: a partition with a leader does not need one, and a partition without a leader
 * has lost its majority. */
static void judge_unclean(struct kafka_request *r, const struct metadata_partition *p,
                          struct kafka_elect_leaders_response_partition *out)
{
    if (kafka_leader_of(r, p, NULL) != 0) {
        out->error_code = KAFKA_ERROR_ELECTION_NOT_NEEDED;
        out->error_message = kafka_string(kafka_error_name(KAFKA_ERROR_ELECTION_NOT_NEEDED));
        return;
    }
    out->error_code = KAFKA_ERROR_ELIGIBLE_LEADERS_NOT_AVAILABLE;
    out->error_message =
        kafka_string("unclean elections could lose records, so there are none. A majority of the replicas must come "
                     "back");
}

static enum kafka_part ask(const struct kafka_parts *p, const void *asked, void *result, struct service_part *part)
{
    const struct kafka_elect_leaders_request *m = p->message;
    const struct metadata_topic *t = metadata_readable_topic(service_metadata(p->r->service), &part->topic_id);

    if (m->election_type != PREFERRED) {
        judge_unclean(p->r, &t->partitions[part->partition], result);
        return KAFKA_PART_KNOWN;
    }
    kafka_limit(p->r, m->timeout_ms);
    return KAFKA_PART_ASK;
}

static bool fill(const struct kafka_parts *p, const void *asked, void *result, const struct service_part *part)
{
    struct kafka_elect_leaders_response_partition *out = result;

    out->error_code = code_of(part->error);
    if (part->error != 0) {
        bool away = out->error_code == KAFKA_ERROR_PREFERRED_LEADER_NOT_AVAILABLE;
        out->error_message =
            kafka_string(away ? "The preferred leader was not available." : kafka_error_name(out->error_code));
    }
    return true;
}

static struct kafka_string no_such(struct kafka_request *r, struct kafka_string topic, int32_t partition)
{
    int length = topic.length < METADATA_NAME_MAX ? topic.length : METADATA_NAME_MAX;

    if (kafka_find_readable_topic(r, topic) == NULL) {
        return kafka_format(r, "No such topic as %.*s", length, topic.data);
    }
    return kafka_format(r, "No such partition as %.*s-%d", length, topic.data, partition);
}

/* If the request was for all partitions, the response has only those where an election was tried. */
static void finish(const struct kafka_parts *p)
{
    struct kafka_elect_leaders_response *response = p->response;
    int8_t type = ((const struct kafka_elect_leaders_request *)p->message)->election_type;
    bool known_type = type == PREFERRED || type == UNCLEAN;
    int32_t topics = 0;

    response->error_code = known_type ? 0 : KAFKA_ERROR_INVALID_REQUEST;
    for (int32_t i = 0; i < response->replica_election_results_count; i++) {
        struct kafka_elect_leaders_response_topic *t = &response->replica_election_results[i];
        int32_t n = 0;
        for (int32_t k = 0; k < t->partition_result_count; k++) {
            struct kafka_elect_leaders_response_partition *out = &t->partition_result[k];
            if (!known_type) {
                out->error_code = KAFKA_ERROR_INVALID_REQUEST;
                out->error_message = kafka_string("the election type is 0 (preferred) or 1 (unclean)");
            }
            if (out->error_code == KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION) {
                out->error_message = no_such(p->r, t->topic, out->partition_id);
            }
            if (out->error_message.length == 0) {
                out->error_message = kafka_string(NULL);
            }
            if (!p->all || out->error_code != KAFKA_ERROR_ELECTION_NOT_NEEDED) {
                t->partition_result[n++] = *out;
            }
        }
        t->partition_result_count = n;
        if (!p->all || n > 0) {
            response->replica_election_results[topics++] = *t;
        }
    }
    response->replica_election_results_count = topics;
    kafka_answer(p->r, response);
}

int kafka_elect_leaders(struct kafka_request *r)
{
    static const struct kafka_parts_api api = {SERVICE_ELECT_LEADER, .ask = ask, .fill = fill, .finish = finish};
    return kafka_parts(r, &api);
}
