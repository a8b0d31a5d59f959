/* On the metadata leader: every few seconds, creates the source's topics that a mirror selects, and copies their
 * partition counts and configs. Hub thread. */
#ifndef CAIRN_SERVICE_MIRROR_DISCOVERY_H
#define CAIRN_SERVICE_MIRROR_DISCOVERY_H

#include "node/mirror/mirror_client.h"
#include "node/service/mirror/mirror_progress.h"
#include "node/service/service.h"

#define MIRROR_DISCOVERY_EVERY_MS 5000
#define MIRROR_NOTES_MAX 1000

struct mirror_discovery;

/* @client is borrowed until mirror_discovery_stop(). If it is NULL, @problem is the only note. NULL: out of memory. */
struct mirror_discovery *mirror_discovery_new(struct service *s, uint64_t mirror, struct mirror_client *client,
                                              const char *problem);
void mirror_discovery_tick(struct mirror_discovery *d, const struct metadata_mirror *mirror);
void mirror_discovery_notes(const struct mirror_discovery *d, mirror_note_cb each, void *data);
void mirror_discovery_stop(struct mirror_discovery *d);
bool mirror_discovery_is_idle(const struct mirror_discovery *d); /* no proposal is under way */
/* After mirror_discovery_stop(), when it is idle or the cluster is gone. NULL is allowed. */
void mirror_discovery_free(struct mirror_discovery *d);

#endif
