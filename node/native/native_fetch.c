#include <stdlib.h>
#include <string.h>

#include "node/native/native_internal.h"
#include "node/service/fetch/fetch_session.h"

static void fetched(struct service_fetch *f)
{
    struct native_request *request = f->data;
    struct service *s = request->session->service;
    Cairn__Native__FetchResponse response = CAIRN__NATIVE__FETCH_RESPONSE__INIT;
    Cairn__Native__FetchPartitionResult *results = calloc(f->n + 1, sizeof *results);
    Cairn__Native__FetchPartitionResult **pointers = calloc(f->n + 1, sizeof *pointers);

    list_remove(&f->link);
    if (request->session->out_bytes >
        (buf_pool_is_short(request->session->pool) ? NATIVE_OUT_SHORT_BYTES : NATIVE_OUT_MAX_BYTES)) {
        /* The client sent many fetches at once and does not read the answers. Answer without records; it can ask
         * again. */
        service_fetch_drop_records(f);
    }
    if (results == NULL || pointers == NULL) {
        native_fail(request, ERR_NOMEM, NULL);
        service_fetch_free(f);
        goto out;
    }
    for (uint32_t i = 0; i < f->n; i++) {
        struct service_fetch_part *part = &f->parts[i];
        Cairn__Native__FetchPartitionResult *r = &results[i];
        cairn__native__fetch_partition_result__init(r);
        r->topic_id = native_uuid_bytes(&part->topic_id);
        r->partition = part->partition;
        r->error = (uint32_t)part->cursor.error;
        /* what the reader can reach */
        r->high_watermark = f->stable ? part->cursor.where.last_stable : part->cursor.where.high_watermark;
        r->log_start_offset = part->cursor.where.log_start;
        r->leader_epoch = part->cursor.where.leader_epoch;
        r->size = fetch_cursor_bytes(&part->cursor);
        if (r->error == ERR_NOT_LEADER || r->error == ERR_UNKNOWN_TOPIC) {
            r->leader_node = part->cursor.where.leader_node;
            r->leader_address = (char *)(uintptr_t)service_address(s, &request->session->ctx, r->leader_node);
        }
        if (part->cursor.read_node != 0) {
            r->read_node = part->cursor.read_node;
            r->read_address = (char *)(uintptr_t)service_address(s, &request->session->ctx, r->read_node);
        }
        pointers[i] = r;
    }
    response.n_partitions = f->n;
    response.partitions = pointers;
    response.session_id = f->session_id;
    native_answer(request, 0, &response.base, f);
out:
    free(pointers);
    free(results);
}

static bool read_parts(Cairn__Native__FetchPartition *const *in, size_t n, struct service_fetch_part *parts)
{
    for (size_t i = 0; i < n; i++) {
        if (!native_uuid(&in[i]->topic_id, &parts[i].topic_id) || in[i]->offset < 0) {
            return false;
        }
        parts[i].partition = in[i]->partition;
        parts[i].cursor.offset = in[i]->offset;
        parts[i].cursor.max_bytes = in[i]->max_bytes;
        parts[i].cursor.leader_epoch = -1;
    }
    return true;
}

static int interrupt(struct native_session *session, struct native_call *call, uint32_t id)
{
    Cairn__Native__FetchResponse response = CAIRN__NATIVE__FETCH_RESPONSE__INIT;
    struct native_request *request = native_request_new(session, call, sizeof *request);

    if (request == NULL) {
        return ERR_NOMEM;
    }
    service_fetch_session_interrupt(session->service, &request->ctx, id);
    native_answer(request, 0, &response.base, NULL);
    return 0;
}

/* Takes over @f. */
static void begin(struct native_request *request, const Cairn__Native__FetchRequest *m, struct service_fetch *f,
                  const struct service_fetch_part *forgotten)
{
    struct fetch_session_request in = {
        .epoch = FETCH_EPOCH_FINAL, .reports_named = true, .parts_max = SERVICE_PARTS_MAX, .forgotten = forgotten};
    int rv;

    if (m->session != NULL) {
        in.id = m->session->id;
        in.epoch = m->session->epoch;
        in.n_forgotten = (uint32_t)m->session->n_forgotten;
    }
    f->stable = !m->uncommitted;
    f->drop_aborted = !m->uncommitted;
    f->max_wait_ms = m->max_wait_ms;
    f->min_bytes = m->min_bytes;
    service_fetch_set_rack(f, m->rack, strlen(m->rack));
    request->ctx.bytes_max = m->max_bytes;
    f->data = request;
    f->done = fetched;
    list_push_back(&request->session->fetches, &f->link);
    rv = service_fetch_in_session(request->session->service, &request->ctx, f, &in);
    if (rv != 0) {
        list_remove(&f->link);
        service_fetch_free(f);
        if (rv == ERR_SESSION_EPOCH) {
            native_fail(request, rv, "not the next epoch of the fetch session: open a new one");
        } else {
            native_fail(request, ERR_SESSION_NOT_FOUND, "this node has no such fetch session: open a new one");
        }
    }
}

int native_fetch(struct native_session *session, struct native_call *call)
{
    const Cairn__Native__FetchRequest *m = native_message(call);
    size_t n_forgotten = m->session == NULL ? 0 : m->session->n_forgotten;
    struct service_fetch_part *forgotten = NULL;
    struct native_request *request;
    struct service_fetch *f;
    int rv = ERR_NOMEM;

    if (m->session != NULL && m->session->interrupt) {
        return interrupt(session, call, m->session->id);
    }
    if ((m->n_partitions == 0 && m->session == NULL) || n_forgotten > SERVICE_PARTS_MAX) {
        return ERR_MALFORMED;
    }
    f = service_fetch_new((uint32_t)m->n_partitions);
    if (n_forgotten > 0) {
        forgotten = calloc(n_forgotten, sizeof *forgotten);
    }
    if (f == NULL || (n_forgotten > 0 && forgotten == NULL)) {
        goto out;
    }
    if (!read_parts(m->partitions, m->n_partitions, f->parts) ||
        (n_forgotten > 0 && !read_parts(m->session->forgotten, n_forgotten, forgotten))) {
        rv = ERR_MALFORMED;
        goto out;
    }
    request = native_request_new(session, call, sizeof *request);
    if (request == NULL) {
        goto out;
    }
    begin(request, m, f, forgotten);
    f = NULL;
    rv = 0;
out:
    if (f != NULL) {
        service_fetch_free(f);
    }
    free(forgotten);
    return rv;
}
