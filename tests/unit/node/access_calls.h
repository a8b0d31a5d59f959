/* Users and rights for the nodes of door.h: changes through the administrator's socket, and logins with SCRAM. */
#ifndef CAIRN_TESTS_ACCESS_CALLS_H
#define CAIRN_TESTS_ACCESS_CALLS_H

#include "proto/auth/scram.h"
#include "tests/unit/node/door.h"

#define ACCESS_PASSWORDS 3

/* The status of the answer to any call; -1: none came. */
int access_call(struct door_conn *c, uint16_t call, const ProtobufCMessage *m);

/* These send one change, and return its correlation. */
uint32_t access_send_item(struct door_conn *c, enum access_table table, ProtobufCMessage *item, bool put);
uint32_t access_send_user(struct door_conn *c, const char *user, unsigned password); /* 0: remove the user */
uint32_t access_send_config(struct door_conn *c, const char *key, const char *value);
int access_wait(struct door_conn *c, uint32_t correlation); /* as access_call() */

/* Switch authentication to optional, and create the user "u". */
void access_offer_logins(struct door *d);

/* @password is a number from 1 to ACCESS_PASSWORDS. Errors: as access_call(); ERR_NOT_FOUND the listener authenticates
 * nobody. */
int access_login(struct door_conn *c, const char *user, unsigned password);

#endif
