/* The members of share groups that send their heartbeats on one connection. When it closes, their coordinator is told,
 * so that no partition is left to members that have crashed. */
#ifndef CAIRN_SERVICE_SHARE_MEMBERS_H
#define CAIRN_SERVICE_SHARE_MEMBERS_H

#include <stdbool.h>
#include <stdint.h>

#include "proto/base/list.h"

struct coordinator_beat;
struct service;

struct share_members {
    struct list list;
    uint32_t count;
    bool closed;
};

void share_members_init(struct share_members *members);
/* Call it with the result of each heartbeat, also if the connection has closed meanwhile. */
void share_members_note_heartbeat(struct service *s, struct share_members *members,
                                  const struct coordinator_beat *beat);
/* The connection is gone. */
void share_members_close(struct share_members *members);

#endif
