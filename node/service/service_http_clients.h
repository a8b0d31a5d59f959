/* The recent clients of the metrics and of the schema registry. They connect for each request, so the guard against
 * lock-outs would rarely find them among the connections.
 *
 * Hub thread. */
#ifndef CAIRN_SERVICE_HTTP_CLIENTS_H
#define CAIRN_SERVICE_HTTP_CLIENTS_H

#include "node/service/service_client.h"

#define HTTP_CLIENTS_MAX 256u
#define HTTP_CLIENTS_KEEP_MS 150000u /* more than two of Prometheus's default intervals */

struct service_guard;

/* The client of @ctx has been admitted to the metrics or the registry. */
void http_clients_note(struct service *s, const struct service_context *ctx);
/* Forgets old clients, and returns the others as struct service_client. Their certificate is NULL. */
const struct list *http_clients_recent(struct service *s);
void http_clients_free(struct service_guard *g);

#endif
