/* Whether somebody can administer the cluster without admin.sock, now and after a change of users.
 *
 * Hub thread. */
#ifndef CAIRN_SERVICE_ADMINISTRATORS_H
#define CAIRN_SERVICE_ADMINISTRATORS_H

#include "node/fsm/access/access_admins.h"

struct service;

/* It points into @s. */
AdminLogins administrators_logins(const struct service *s);
bool administrators_exist(const struct service *s);
/* Whether the clients of @listener could not undo a change that leaves no administrator. */
bool administrators_needed(const struct service *s, const char *listener);
/* Why a client of such a listener must not make @change. NULL: it may. */
const char *administrators_lock_out(const struct service *s, const char *listener,
                                    const Cairn__Native__AccessChange *change);

#endif
