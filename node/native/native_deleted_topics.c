/* Lists, undeletes and purges topics that are deleted but still restorable. */
#include <stdlib.h>

#include "node/native/native_internal.h"
#include "node/service/admin/service_undelete.h"

#define LIST_TIMEOUT_MS 800 /* libcairn asks another node after 1 s, and would never hear the reason */

struct deleted_request {
    struct native_request request;
    struct service_undelete undelete;
};

static void changed(struct service_topic *topic)
{
    struct deleted_request *r = container_of(topic, struct deleted_request, undelete.topic);
    Cairn__Native__DeletedTopicsResponse response = CAIRN__NATIVE__DELETED_TOPICS_RESPONSE__INIT;

    if (topic->error != 0) {
        native_fail(&r->request, topic->error, topic->text);
    } else {
        response.name_tracked = true;
        response.replaced = r->undelete.follows_other;
        response.deleted_other = r->undelete.deleted_other;
        native_answer(&r->request, 0, &response.base, NULL);
    }
}

static void listed(struct service_topic *topic)
{
    struct deleted_request *r = container_of(topic, struct deleted_request, undelete.topic);
    const struct metadata_fsm *m = service_metadata(topic->service);
    Cairn__Native__DeletedTopicsResponse response = CAIRN__NATIVE__DELETED_TOPICS_RESPONSE__INIT;
    size_t most = metadata_fsm_restorable_partitions(m) + 1;
    Cairn__Native__DeletedTopic *rows = calloc(most, sizeof *rows);

    response.topics = (Cairn__Native__DeletedTopic **)calloc(most, sizeof(void *));
    if (topic->error != 0 || rows == NULL || response.topics == NULL) {
        native_fail(&r->request, topic->error != 0 ? topic->error : ERR_NOMEM, topic->error != 0 ? topic->text : NULL);
        goto out;
    }
    list_for_each (pos, metadata_fsm_restorable_topics(m)) {
        struct metadata_topic *t = list_entry(pos, struct metadata_topic, link);
        Cairn__Native__DeletedTopic *row = &rows[response.n_topics];

        if (service_sees_topic(topic->service, topic->ctx, t->name)) {
            cairn__native__deleted_topic__init(row);
            row->name = t->name;
            row->topic_id = native_uuid_bytes(&t->id);
            row->partitions = t->n_partitions;
            row->deleted_ms = t->deleted_ms;
            row->purge_ms = service_purge_time_ms(topic->service, t);
            response.topics[response.n_topics++] = row;
        }
    }
    native_answer(&r->request, 0, &response.base, NULL);
out:
    free((void *)response.topics);
    free(rows);
}

int native_deleted_topics(struct native_session *session, struct native_call *call)
{
    const Cairn__Native__DeletedTopicsRequest *m = native_message(call);
    struct deleted_request *r = native_request_new(session, call, sizeof *r);

    if (r == NULL) {
        return ERR_NOMEM;
    }
    native_request_keep(&r->request, call);
    native_limit(&r->request, m->timeout_ms);
    r->undelete = (struct service_undelete){
        .topic = {.name = m->name, .done = changed}, .id = m->id, .new_name = m->new_name, .replace = m->replace};
    switch (m->action) {
    case DELETED_TOPICS_LIST:
        r->request.long_answer = m->long_answer;
        r->undelete.topic.timeout_ms = LIST_TIMEOUT_MS;
        r->undelete.topic.done = listed;
        service_read_metadata(session->service, &r->request.ctx, &r->undelete.topic);
        break;
    case DELETED_TOPICS_UNDELETE:
        service_undelete_topic(session->service, &r->request.ctx, &r->undelete);
        break;
    case DELETED_TOPICS_PURGE:
        service_purge_topic(session->service, &r->request.ctx, &r->undelete);
        break;
    default:
        native_fail(&r->request, ERR_INVALID, "deleted topics: this node does not know the action");
    }
    return 0;
}
