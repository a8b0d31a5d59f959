/* Whether somebody can log in as an administrator, now and after a change of users. The proposer of a change asks, and
 * so does every replica when it applies the change, because another one may have come first. */
#ifndef CAIRN_FSM_ACCESS_ADMINS_H
#define CAIRN_FSM_ACCESS_ADMINS_H

#include "node/fsm/access/access_state.h"
#include "proto/native/command.pb-c.h"

#define ACCESS_LAST_ADMIN                                                                                              \
    "this would leave the cluster without an administrator. Make another user an administrator first, or use "         \
    "admin.sock"

typedef Cairn__Command__AdminLogins AdminLogins;

/* @change counts as made. It may be NULL. */
bool access_has_admin(const struct access *a, const AdminLogins *logins, const Cairn__Native__AccessChange *change);
bool access_removes_last_admin(const struct access *a, const AdminLogins *logins,
                               const Cairn__Native__AccessChange *change);

#endif
