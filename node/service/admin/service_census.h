/* Asks all nodes who is connected to them, and which certificates they have.
 *
 * Hub thread. */
#ifndef CAIRN_SERVICE_CENSUS_H
#define CAIRN_SERVICE_CENSUS_H

#include "node/service/service.h"
#include "proto/native/census.pb-c.h"

#define SERVICE_CENSUS_MAX_BYTES (768u << 10) /* of the lists of all nodes, so that they fit into one frame */

/* Runs once, perhaps inside the call. @nodes are borrowed. Errors: ERR_NOMEM, ERR_SHUTDOWN. */
typedef void (*service_census_cb)(void *data, int error, Cairn__Native__NodeCensus **nodes, uint32_t n);

/* @node 0: of all nodes. */
void service_list_clients(struct service *s, const struct service_context *ctx, uint32_t node, service_census_cb done,
                          void *data);

/* For the service itself. With @changes, only the clients that they would lock out are listed. */
void service_census(struct service *s, uint32_t node, const struct metadata_setting *changes, uint32_t n_changes,
                    service_census_cb done, void *data);

#endif
