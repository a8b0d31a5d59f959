/* ListOffsets: the ends of the log and of its tiers, the newest timestamp, or the first record at or after a time. */
#include "node/kafka/kafka_parts.h"
#include "proto/kafka/messages/list_offsets.h"

#define EPOCH_VERSION_MIN 4

enum { READ_UNCOMMITTED, READ_COMMITTED };

static enum kafka_part ask(const struct kafka_parts *p, const void *asked, void *result, struct service_part *part)
{
    const struct kafka_list_offsets_request_partition *in = asked;
    struct kafka_list_offsets_response_partition *out = result;
    int8_t isolation = ((const struct kafka_list_offsets_request *)p->message)->isolation_level;

    if (isolation != READ_UNCOMMITTED && isolation != READ_COMMITTED) {
        out->error_code = KAFKA_ERROR_INVALID_REQUEST;
        return KAFKA_PART_KNOWN;
    }
    if (in->timestamp < TIME_PENDING_UPLOAD) {
        out->error_code = KAFKA_ERROR_UNSUPPORTED_VERSION;
        return KAFKA_PART_KNOWN;
    }
    part->op.list_offsets.stable = isolation == READ_COMMITTED;
    part->op.list_offsets.time_ms = in->timestamp;
    return KAFKA_PART_ASK;
}

static bool fill(const struct kafka_parts *p, const void *asked, void *result, const struct service_part *part)
{
    const struct kafka_list_offsets_request_partition *in = asked;
    struct kafka_list_offsets_response_partition *out = result;

    out->error_code = kafka_error_from_err(part->error, KAFKA_PARTITION);
    if (out->error_code == 0) {
        out->error_code = kafka_check_epoch(in->current_leader_epoch, part->where.leader_epoch);
    }
    if (out->error_code != 0) {
        return true;
    }
    out->offset = part->op.list_offsets.offset;
    if (list_offsets_is_search(in->timestamp)) {
        out->timestamp = part->op.list_offsets.timestamp_ms;
    }
    if (p->r->version >= EPOCH_VERSION_MIN && out->offset >= 0) {
        out->leader_epoch = part->op.list_offsets.leader_epoch;
    }
    return true;
}

int kafka_list_offsets(struct kafka_request *r)
{
    static const struct kafka_parts_api api = {SERVICE_LIST_OFFSETS, .ask = ask, .fill = fill};

    service_identity_note_use(&r->session->who, SERVICE_USE_RECORDS);
    return kafka_parts(r, &api);
}
