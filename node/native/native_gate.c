/* What happens between a decoded call and its handler: it is admitted, refused, or has to wait. */
#include <stdio.h>
#include <stdlib.h>

#include "node/native/native_internal.h"
#include "node/service/service_joined.h"
#include "node/service/service_quota.h"
#include "proto/native/backup.pb-c.h"
#include "proto/native/operate.pb-c.h"
#include "proto/native/restore.pb-c.h"

#define THROTTLE_MAX_MS 1000 /* then a fetch is answered without records, long before its client gives up */

/* Some calls only look, unless their message asks for a change. A commit from outside the group is a reset. */
static const struct service_call *row_of(const struct native_handler *handler, const void *message)
{
    const Cairn__Native__ClusterConfigRequest *config = message;
    const Cairn__Native__UpgradeClusterRequest *upgrade = message;
    const Cairn__Native__DrainNodeRequest *drain = message;
    const Cairn__Native__DeadLettersRequest *letters = message;
    const Cairn__Native__ChangeNodeRequest *node = message;
    const Cairn__Native__CommitOffsetsRequest *commit = message;
    const Cairn__Native__GroupLagRequest *lag = message;
    const Cairn__Native__BackupRequest *backup = message;
    const Cairn__Native__RestoreRequest *restore = message;
    const Cairn__Native__DeletedTopicsRequest *deleted = message;
    const Cairn__Native__DescribeSchedulesRequest *schedules = message;
    const Cairn__Native__LogLevelRequest *log = message;

    switch (handler->call) {
    case CALL_CLUSTER_CONFIG:
        return config->n_changes == 0 ? &service_call_describe_cluster_config : handler->row;
    case CALL_LOG_LEVEL:
        return log->level[0] == '\0' ? &service_call_describe_log_level : handler->row;
    case CALL_UPGRADE_CLUSTER:
        return !upgrade->finalize ? &service_call_inspect_cluster : handler->row;
    case CALL_CHANGE_NODE:
        return node->change == 0 ? &service_call_list_nodes : handler->row;
    case CALL_DEAD_LETTERS:
        return letters->action == 0 ? &service_call_list_dead_letters : handler->row;
    case CALL_DESCRIBE_SCHEDULES:
        return schedules->key.len > 0 || schedules->page != NULL ? &service_call_find_scheduled_record : handler->row;
    case CALL_DELETED_TOPICS:
        if (deleted->action == DELETED_TOPICS_LIST) {
            return handler->row;
        }
        return deleted->action == DELETED_TOPICS_PURGE ? &service_call_purge_topic : &service_call_undelete_topic;
    case CALL_DRAIN_NODE:
        return drain->change == 0 ? &service_call_inspect_cluster : handler->row;
    case CALL_BACKUP:
        return backup->action == 0 || backup->action == CAIRN__NATIVE__BACKUP_ACTION__BACKUP_KEYS
                   ? &service_call_inspect_cluster
                   : handler->row;
    case CALL_GROUP_LAG:
        return lag->acknowledge ? &service_call_acknowledge_loss : handler->row;
    case CALL_RESTORE:
        return restore->action == 0 ? &service_call_restore_status : handler->row;
    case CALL_COMMIT_OFFSETS:
        return commit->generation < 0 ? &service_call_reset_offsets : handler->row;
    default:
        return handler->row;
    }
}

static int refuse(struct native_session *session, const struct frame *frame, int error, const char *text)
{
    struct native_request *request =
        native_request_new(session, &(struct native_call){.frame = frame}, sizeof *request);

    if (request == NULL) {
        return ERR_NOMEM;
    }
    native_fail(request, error, text);
    return 0;
}

/* ---- calls that wait --------------------------------------------------------------------------------------------- */

struct parked {
    struct native_request request;
    struct service_wait wait;
    const struct native_handler *handler;
    struct frame frame;
};

static void parked_free(struct native_request *request)
{
    struct parked *p = container_of(request, struct parked, request);

    list_remove(&p->wait.link);
    buf_release(p->frame.buf);
    free(p);
}

static int serve(struct native_session *session, const struct native_handler *handler, const struct frame *frame,
                 bool may_wait, char *errmsg);

static void unpark(struct service_wait *wait, int error)
{
    struct parked *p = container_of(wait, struct parked, wait);
    struct native_session *session = p->request.session;
    char errmsg[ERRMSG_SIZE] = "";
    int rv =
        error == ERR_SHUTDOWN || session->closed ? ERR_SHUTDOWN : serve(session, p->handler, &p->frame, false, errmsg);

    session->parked--;
    if (rv != 0) {
        native_fail(&p->request, rv, errmsg);
    } else {
        native_request_end(&p->request);
    }
}

static int park(struct native_session *session, const struct native_handler *handler, const struct frame *frame,
                bool (*holds)(struct service *s, struct service_wait *w), uint32_t timeout_ms)
{
    struct parked *p = native_request_new(session, &(struct native_call){.frame = frame}, sizeof *p);

    if (p == NULL) {
        return ERR_NOMEM;
    }
    session->parked++;
    p->request.free = parked_free;
    p->handler = handler;
    p->frame = *frame;
    p->frame.buf = buf_acquire(frame->buf);
    p->wait.holds = holds;
    p->wait.done = unpark;
    list_init(&p->wait.link);
    if (!service_await(session->service, &p->wait, timeout_ms)) {
        unpark(&p->wait, ERR_SHUTDOWN);
    }
    return 0;
}

/* ---- the gate ---------------------------------------------------------------------------------------------------- */

/* Calls to partitions do not wait for this node's start. Each partition gets a retriable error at once, and the client
 * looks for the leader again. */
static bool awaits_start(const struct native_session *session, uint16_t call)
{
    if (call == CALL_METADATA) {
        return !service_is_current(session->service);
    }
    return call != CALL_HELLO && call != CALL_PRODUCE && call != CALL_FETCH && call != CALL_LIST_OFFSETS &&
           !service_can_judge(session->service, &session->ctx);
}

/* Whether the answer speaks for the cluster, and not only for this node or for single partitions. */
static bool needs_cluster(const struct native_handler *handler, const void *message)
{
    const Cairn__Native__SurveyRequest *survey = message;

    switch (handler->call) {
    case CALL_CLUSTER_STATUS: /* tells how far the node is with joining */
    case CALL_LOG_LEVEL:
    case CALL_REPORT:
    case CALL_PRODUCE:
    case CALL_FETCH:
    case CALL_LIST_OFFSETS:
        return false;
    case CALL_SURVEY:
        return survey->whole;
    default:
        return (handler->row->flags & SERVICE_OPEN) == 0;
    }
}

static int pass(struct native_session *session, const struct native_handler *handler, struct native_call *call,
                bool may_wait, char *errmsg)
{
    uint32_t ms;
    int rv;

    session->ctx.call = row_of(handler, call->message);
    if (handler->call != CALL_HELLO && service_fences_call(session->service, &session->ctx)) {
        session->produce_fenced |= handler->call == CALL_PRODUCE;
        return refuse(session, call->frame, ERR_LEADER_NOT_READY, service_fence_reason(session->service));
    }
    /* No partition knows of that refusal, so the batches behind it would get ERR_OUT_OF_ORDER_SEQUENCE. */
    if (handler->call == CALL_PRODUCE && session->produce_fenced) {
        (void)snprintf(errmsg, ERRMSG_SIZE, "this node refused earlier records of this connection while it was fenced");
        return ERR_CLOSED;
    }
    if (may_wait && awaits_start(session, handler->call)) {
        return park(session, handler, call->frame, service_has_started, SERVICE_START_TIMEOUT_MS);
    }
    if (needs_cluster(handler, call->message) && !service_has_joined(session->service)) {
        return refuse(session, call->frame, ERR_LEADER_NOT_READY, SERVICE_NOT_JOINED_TEXT);
    }
    if (awaits_start(session, handler->call)) {
        return refuse(session, call->frame, ERR_LEADER_NOT_READY,
                      "this node has had no contact with the metadata leader since it started; "
                      "its admin.sock still answers: --bootstrap unix:DATA_DIR/admin.sock");
    }
    rv = service_admit(session->service, &session->ctx, &session->who, errmsg);
    if (rv == 0) {
        rv = native_check_limits(session, call, errmsg);
    }
    if (rv != 0) {
        return rv == ERR_CLOSED ? rv : refuse(session, call->frame, rv, errmsg);
    }
    ms = may_wait && (handler->row->flags & SERVICE_FETCHES) != 0 ? service_throttle_ms(session->service, &session->ctx)
                                                                  : 0;
    if (ms > 0) {
        return park(session, handler, call->frame, service_never, ms < THROTTLE_MAX_MS ? ms : THROTTLE_MAX_MS);
    }
    return handler->handle(session, call);
}

static int serve(struct native_session *session, const struct native_handler *handler, const struct frame *frame,
                 bool may_wait, char *errmsg)
{
    struct native_call call = {
        .frame = frame,
        .message = protobuf_c_message_unpack(handler->message, NULL, frame->header.message_length, frame->message),
    };
    int rv = call.message == NULL ? ERR_MALFORMED : pass(session, handler, &call, may_wait, errmsg);

    protobuf_c_message_free_unpacked(call.message, NULL);
    return rv;
}

int native_serve(struct native_session *session, const struct native_handler *handler, const struct frame *frame,
                 char *errmsg)
{
    return serve(session, handler, frame, session->parked < NATIVE_PARKED_MAX, errmsg);
}
