#include "client/src/admin/admin_answer.h"
#include "client/src/admin/admin_result.h"
#include "proto/native/merge.h"

/* A repeated start is recognized by its request id, but a repeated finish or cancel could hit the next restore. */
int admin_restore(struct cairn_client *client, const Cairn__Native__RestoreRequest *request,
                  Cairn__Native__RestoreResponse **answer, struct cairn_error *error)
{
    struct admin_call a = {.client = client,
                           .call = CALL_RESTORE,
                           .timeout_ms = request->timeout_ms,
                           .repeatable = request->action <= CAIRN__NATIVE__RESTORE_ACTION__RESTORE_START,
                           .patient = true};
    int rv = admin_ask(&a, &request->base, &cairn__native__restore_response__descriptor, "restore",
                       (ProtobufCMessage **)answer, error);
    const Cairn__Native__RestoreJob *job = rv == 0 ? (*answer)->job : NULL;

    if (job != NULL && (job->spec == NULL || job->spec->point == NULL || job->spec->point->name == NULL ||
                        job->spec->cluster.len != CAIRN_ID_SIZE)) {
        message_free(*answer);
        return error_set(error, ERR_MALFORMED, "restore: the node's answer cannot be read");
    }
    return rv;
}
