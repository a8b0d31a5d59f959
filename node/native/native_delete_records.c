/* Advances the log start of partitions that this node leads, like Kafka's DeleteRecords. */
#include <stdlib.h>

#include "node/native/native_internal.h"
#include "node/service/service_parts.h"
#include "node/service/service_view.h"

struct delete_request {
    struct native_request request;
    struct service_parts *parts;
    const struct uuid *read_only; /* the first topic that is; only its partitions get ... */
    char why[ERRMSG_SIZE];        /* ... this explanation */
};

static void delete_request_free(struct native_request *request)
{
    struct delete_request *r = container_of(request, struct delete_request, request);

    service_parts_free(r->parts);
    free(r);
}

static char *explain_read_only(struct delete_request *r, const struct uuid *topic_id)
{
    if (r->read_only == NULL) {
        r->read_only = topic_id;
        service_explain_read_only(r->request.session->service, topic_id, r->why);
    }
    return uuid_equal(r->read_only, topic_id) ? r->why : (char *)(uintptr_t)err_text(ERR_READ_ONLY);
}

static const char *refusal(const struct service *s, const struct uuid *topic_id)
{
    const struct metadata_topic *t = metadata_fsm_topic(service_metadata(s), topic_id);

    return t != NULL && t->rules.deletion_protected
               ? "the topic is protected: set deletion.protection=false first"
               : "records can be deleted only if cleanup.policy includes \"delete\"";
}

static void fill_result(struct native_request *request, struct service_part *part,
                        Cairn__Native__DeleteRecordsResult *out)
{
    cairn__native__delete_records_result__init(out);
    out->topic_id = native_uuid_bytes(&part->topic_id);
    out->partition = part->partition;
    out->error = (uint32_t)part->error;
    out->log_start = part->error == 0 ? part->where.log_start : -1;
    if (part->error == ERR_REFUSED) {
        out->error = ERR_INVALID_CONFIG;
        out->error_text = (char *)(uintptr_t)refusal(request->session->service, &part->topic_id);
    } else if (part->error == ERR_READ_ONLY) {
        out->error_text = explain_read_only(container_of(request, struct delete_request, request), &part->topic_id);
    } else if (part->error == ERR_NOT_LEADER || part->error == ERR_UNKNOWN_TOPIC) {
        out->leader_node = part->where.leader_node;
        out->leader_address =
            (char *)(uintptr_t)service_address(request->session->service, &request->ctx, out->leader_node);
    }
}

static void deleted(struct service_parts *p)
{
    struct native_request *request = p->data;
    Cairn__Native__DeleteRecordsResponse response = CAIRN__NATIVE__DELETE_RECORDS_RESPONSE__INIT;
    Cairn__Native__DeleteRecordsResult *results = calloc(p->n, sizeof *results);

    response.partitions = (Cairn__Native__DeleteRecordsResult **)calloc(p->n, sizeof(void *));
    if (results == NULL || response.partitions == NULL) {
        native_fail(request, ERR_UNKNOWN_OUTCOME, "out of memory for the response");
    } else {
        for (uint32_t i = 0; i < p->n; i++) {
            fill_result(request, &p->parts[i], &results[i]);
            response.partitions[response.n_partitions++] = &results[i];
        }
        native_answer(request, 0, &response.base, NULL);
    }
    free((void *)response.partitions);
    free(results);
}

int native_delete_records(struct native_session *session, struct native_call *call)
{
    const Cairn__Native__DeleteRecordsRequest *m = native_message(call);
    struct service_parts *p = service_parts_new(SERVICE_TRIM, (uint32_t)m->n_partitions);
    bool valid = m->n_partitions > 0;
    struct delete_request *r;

    if (p == NULL) {
        return ERR_NOMEM;
    }
    for (uint32_t i = 0; valid && i < p->n; i++) {
        const Cairn__Native__DeleteRecordsPartition *in = m->partitions[i];

        valid = native_uuid(&in->topic_id, &p->parts[i].topic_id) && in->offset >= -1;
        p->parts[i].partition = in->partition;
        p->parts[i].op.trim.offset = in->offset;
    }
    r = valid ? native_request_new(session, call, sizeof *r) : NULL;
    if (r == NULL) {
        service_parts_free(p);
        return valid ? ERR_NOMEM : ERR_MALFORMED;
    }
    r->request.free = delete_request_free;
    r->parts = p;
    p->data = &r->request;
    p->done = deleted;
    service_parts(session->service, &r->request.ctx, p);
    return 0;
}
