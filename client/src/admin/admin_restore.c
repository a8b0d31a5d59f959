#include "client/src/admin/admin_answer.h"
#include "client/src/admin/admin_result.h"
#include "proto/native/merge.h"

int admin_restore(struct cairn_client *client, const Cairn__Native__RestoreRequest *request,
                  Cairn__Native__RestoreResponse **answer, struct cairn_error *error)
{
    int rv = admin_ask(client, request, request->timeout_ms, "restore", (void *)answer, error);
    const Cairn__Native__RestoreJob *job = rv == 0 ? (*answer)->job : NULL;

    if (job != NULL && (job->spec == NULL || job->spec->point == NULL || job->spec->point->name == NULL ||
                        job->spec->cluster.len != CAIRN_ID_SIZE)) {
        message_free(*answer);
        return error_set(error, ERR_MALFORMED, "restore: the node's answer cannot be read");
    }
    return rv;
}
