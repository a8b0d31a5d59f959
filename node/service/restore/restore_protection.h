/* The configs that protect a cluster's records: logins, ACLs, the deadline of erasures, and the ban on deleting topics.
 * A restore of a whole cluster applies them before it creates a topic, unless this cluster has set its own. */
#ifndef CAIRN_SERVICE_RESTORE_PROTECTION_H
#define CAIRN_SERVICE_RESTORE_PROTECTION_H

#include "node/fsm/metadata/cluster_config.h"

struct restore_saved;

struct restore_protection {
    enum cluster_config all;
    enum cluster_config listener; /* replaces @all for one listener */
    const char *strict;           /* the value that keeps clients out */
    const char *source_did;       /* these two are for warnings */
    const char *risk;
};
#define RESTORE_PROTECTIONS 2
extern const struct restore_protection restore_protections[RESTORE_PROTECTIONS]; /* authentication, authorization */

/* The row of which @key is a config. NULL: there is none. */
const struct restore_protection *restore_protection_of(const char *key);
/* Whether the restore sets the source's config @key in the cluster with the metadata @m. */
bool restore_brings_protection(const struct metadata_fsm *m, const char *key);
/* Whether the source required logins through guarded ports, which no config records. If its point is too old to tell:
 * whether it may have. */
bool restore_source_was_guarded(const struct restore_saved *saved);
/* Whether the restore makes p->all strict, whatever the source's value. */
bool restore_widens_protection(const struct metadata_fsm *m, const struct restore_saved *saved,
                               const struct restore_protection *p);

#endif
