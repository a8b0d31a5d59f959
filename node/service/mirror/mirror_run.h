/* What this node's copier and the discovery of topics report about a mirror. A mirror that is new in the metadata is
 * known here after the next tick.
 *
 * Hub thread. */
#ifndef CAIRN_SERVICE_MIRROR_RUN_H
#define CAIRN_SERVICE_MIRROR_RUN_H

#include "node/mirror/mirror_status.h"
#include "node/service/mirror/mirror_progress.h"
#include "node/service/service.h"

/* The mirror's partitions that this node leads. The status is borrowed for the call. */
void service_mirror_partitions(const struct service *s, const char *mirror_name,
                               void (*each)(void *data, const struct mirror_partition_status *), void *data);

/* What the last round of discovery could not do. Only the metadata leader has notes. Their codes:
 * config_not_copied, topic_not_copied (both as intended); topic_exists, topic_refused (this cluster cannot create or
 * change it), topic_left_out (the mirror is promoted), not_authorized, source_unreachable, source_error. */
void service_mirror_notes(struct service *s, const char *mirror_name, mirror_note_cb each, void *data);

#endif
