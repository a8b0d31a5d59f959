/* Retention is off until a restore is finished, but records grow older during an outage. */
#ifndef CAIRN_CLI_RESTORE_EXPIRY_H
#define CAIRN_CLI_RESTORE_EXPIRY_H

#include "client/cli/restore/restore_call.h"

/* Fails if retention would delete restored records right after the finish, unless the groups' offsets show that they
 * were read. @status has what retention will delete. Returns EXIT_OK, or the exit code after it has printed why. */
int restore_check_expiry(struct cli *cli, const Cairn__Native__RestoreResponse *status);

#endif
