/* Whether somebody can administer the cluster without admin.sock, now and after a change of users.
 *
 * Hub thread. */
#ifndef CAIRN_SERVICE_ADMINISTRATORS_H
#define CAIRN_SERVICE_ADMINISTRATORS_H

#include "proto/auth/access.h"

struct service;

bool administrators_exist(const struct service *s);
/* Why a client of @listener must not make this change: nobody could undo it in the same way. NULL: it may. */
const char *administrators_lock_out(const struct service *s, const char *listener, const AccessItems *remove,
                                    const AccessItems *put);

#endif
