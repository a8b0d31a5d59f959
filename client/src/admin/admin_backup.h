/* For the cairn command only: the call Backup. */
#ifndef CAIRN_CLIENT_SRC_ADMIN_BACKUP_H
#define CAIRN_CLIENT_SRC_ADMIN_BACKUP_H

#include <cairn/client.h>

#include "proto/native/backup.pb-c.h"

/* Free *@answer with message_free(). Errors: those of the call. */
int admin_backup(struct cairn_client *client, Cairn__Native__BackupAction action, uint32_t timeout_ms,
                 Cairn__Native__BackupResponse **answer, struct cairn_error *error);

#endif
