/* The status of the backup, and the operator's actions on it. */
#include "node/native/native_internal.h"
#include "node/service/backup/service_backup.h"

struct backup_request {
    struct native_request request;
    struct service_backup call;
};

static void answered(struct service_backup *call, int error, const char *text,
                     const Cairn__Native__BackupResponse *response)
{
    struct backup_request *r = container_of(call, struct backup_request, call);

    if (error != 0) {
        native_fail(&r->request, error, text);
    } else {
        native_answer(&r->request, 0, &response->base, NULL);
    }
}

int native_backup(struct native_session *session, struct native_call *call)
{
    const Cairn__Native__BackupRequest *m = native_message(call);
    struct backup_request *r = native_request_new(session, call, sizeof *r);

    if (r == NULL) {
        return ERR_NOMEM;
    }
    if ((unsigned)m->action > CAIRN__NATIVE__BACKUP_ACTION__BACKUP_KEYS) {
        native_fail(&r->request, ERR_INVALID, "this node does not know the action");
        return 0;
    }
    r->call = (struct service_backup){.action = m->action, .done = answered};
    service_backup(session->service, &r->request.ctx, &r->call);
    return 0;
}
