/* What an operator should do about a stopped partition, and about an ACL that denies writes. The readiness report, the
 * status and the findings all give this advice. */
#ifndef CAIRN_SERVICE_MIRROR_REMEDIES_H
#define CAIRN_SERVICE_MIRROR_REMEDIES_H

#include "node/service/mirror/mirror_job.h"

/* Deleting a mirrored topic purges it. So every remedy that deletes a topic begins with this. */
#define MIRROR_SAVE_RECORDS "save the topic's records with \"cairn consume TOPIC --json\""
#define MIRROR_ONLY_COPY ", because this cluster may have the only copy"
#define MIRROR_COPY_AGAIN                                                                                              \
    MIRROR_SAVE_RECORDS MIRROR_ONLY_COPY ", and then delete the topic here, so that it is copied again"

#define MIRROR_NOT_REVERSED "it takes no records until \"cairn mirror reverse\" has finished"
#define MIRROR_REVERSAL_REMEDY                                                                                         \
    "run that command again if it has ended. To give up, delete the mirror, or if some topics follow already, run "    \
    "\"cairn mirror promote --force\""

/* Whether a job's note says that the name of @topic is taken, although a reversal has since given it to @mirror. */
bool mirror_note_is_outdated(const struct service *s, const struct metadata_mirror *mirror, const char *code,
                             const char *topic);

/* @cause is a mirror_cause_name(). */
void mirror_stop_remedy(const char *mirror, const char *cause, char *out, size_t size);

/* A note "writes_denied" for each ACL of this cluster and each topic of @mirror that it closes to a user. It takes the
 * topics that are @promoted, or else those that follow the source. */
void mirror_list_denied_writes(const struct service *s, const struct metadata_mirror *mirror, bool promoted,
                               void (*each)(void *data, const struct mirror_note *note), void *data);

#endif
