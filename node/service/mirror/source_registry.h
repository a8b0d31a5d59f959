/* Requests to the schema registry of a mirror's source, in a round of a job. They go one after the other over one
 * connection, and are paced and repeated as http_policy.h says. If the registry has several URLs and one does not
 * respond, the next round takes the next one.
 *
 * Hub thread. */
#ifndef CAIRN_SERVICE_MIRROR_SOURCE_REGISTRY_H
#define CAIRN_SERVICE_MIRROR_SOURCE_REGISTRY_H

#include <jansson.h>

#include "node/service/mirror/mirror_job.h"

#define SOURCE_REGISTRY_PATH_SIZE 2048

struct source_registry;

/* It is closed with the round. NULL: the round has ended, with a note. */
struct source_registry *source_registry_open(struct mirror_round *round);
uint64_t source_registry_url_hash(const struct source_registry *r); /* of the URL that this round reads */
/* An operation of the round: GET @before, the escaped @subject and @after. It replaces *@out, which the caller
 * releases, with the response: JSON's null after a 404, and NULL, with a note, after an error. Without any response,
 * or if the registry keeps throttling, the round ends. */
void source_registry_get(struct source_registry *r, const char *before, const char *subject, const char *after,
                         json_t **out);
/* The same for a list, with all its pages. @longest (see list_pages.h) is in the round's memory. */
void source_registry_list(struct source_registry *r, const char *before, const char *subject, const char *after,
                          size_t *longest, json_t **out);
/* GET @path, which a registry need not offer: a 403 gives JSON's false, and other error responses count as a 404. */
void source_registry_probe(struct source_registry *r, const char *path, json_t **out);
void source_registry_accept_forbidden(struct source_registry *r, bool accept); /* a 403 then counts as a 404 */
void source_registry_path(const char *before, const char *subject, const char *after,
                          char out[SOURCE_REGISTRY_PATH_SIZE]);

#endif
