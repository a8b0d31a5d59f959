/* What a connection has in share groups. Its door embeds it. Hub thread. */
#ifndef CAIRN_SERVICE_SHARE_CLIENT_H
#define CAIRN_SERVICE_SHARE_CLIENT_H

#include <stdint.h>

#include "proto/base/list.h"

struct service;

struct share_client {
    struct list sessions;
    uint32_t n_sessions;
    struct list runs; /* requests under way */
};

void share_client_init(struct share_client *client);
/* Its fetches are answered soon, with what they have. */
void share_client_hurry(struct share_client *client);
/* The connection is gone. So are its sessions, and their records are released. */
void share_client_close(struct share_client *client);
/* The node is about to close its connections and stop. The members go on working, so their records are not released. */
void service_keep_share_locks(struct service *s);

#endif
