/* Erasure of deleted data by a deadline, and of keys from ordinary topics. README.md explains how it works.
 * Hub thread. */
#ifndef CAIRN_SERVICE_ERASE_H
#define CAIRN_SERVICE_ERASE_H

#include "node/service/service.h"
#include "proto/native/erase.pb-c.h"

/* Serves @request, which is borrowed until @done. That runs once, perhaps inside the call; @text and @response are
 * borrowed. Errors: ERR_LEADER_NOT_READY, ERR_UNKNOWN_OUTCOME, ERR_INVALID, ERR_UNKNOWN_TOPIC,
 * ERR_REFUSED, ERR_SHUTDOWN, ERR_NOMEM. */
struct service_erase {
    const Cairn__Native__EraseRequest *request;
    void (*done)(struct service_erase *call, int error, const char *text, const Cairn__Native__EraseResponse *response);
};
void service_erase(struct service *s, const struct service_context *ctx, struct service_erase *call);

/* The status by this node's metadata, without the holds and the held topics. */
Cairn__Native__EraseResponse service_erase_status(const struct service *s);
/* What the rounds wait for. NULL: nothing is known, or this node does not lead the metadata. */
const Cairn__Native__ErasureItem *service_erase_first_hold(const struct service *s);
/* One replica of each topic that cannot proceed, as the metadata leader knows them: at most ERASURE_EXCEPTED_MAX. */
size_t service_erase_blocked(const struct service *s, const Cairn__Native__ErasureItem **items);

#endif
