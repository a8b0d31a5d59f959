#include "client/src/admin/admin_backup.h"

#include "client/src/admin/admin_result.h"

int admin_backup(struct cairn_client *client, Cairn__Native__BackupAction action, uint32_t timeout_ms,
                 Cairn__Native__BackupResponse **answer, struct cairn_error *error)
{
    Cairn__Native__BackupRequest request = CAIRN__NATIVE__BACKUP_REQUEST__INIT;

    request.action = action;
    return admin_ask(client, &request, timeout_ms, "backup", (void *)answer, error);
}
