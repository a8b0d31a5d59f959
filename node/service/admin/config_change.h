/* What a change of a topic's configs and a change of the cluster's have in common: the delay of the deletions that it
 * causes, and an audit event for each config with its old value. Hub thread. */
#ifndef CAIRN_SERVICE_CONFIG_CHANGE_H
#define CAIRN_SERVICE_CONFIG_CHANGE_H

#include "node/service/service.h"

/* The old and new values of a change that is being committed. */
struct config_note;

/* Makes @command wait for a whole retention.check.interval.ms before it deletes records. It borrows @delay. */
void config_change_delay(const struct service *s, Cairn__Command__MetadataCommand *command,
                         Cairn__Command__DeletionDelay *delay);

/* Call it before the change is proposed. @topic NULL: the cluster's configs. NULL: out of memory. */
struct config_note *config_change_note(struct service *s, const struct metadata_topic *topic,
                                       const struct metadata_setting *changes, uint32_t n);
/* Call it with the proposal's @error. Frees @note. */
void config_change_audit(struct service *s, const struct service_context *ctx, struct config_note *note, int error);

#endif
