#include "node/fsm/metadata/metadata_upgrade.h"

#include "node/fsm/cluster_features.h"
#include "node/fsm/metadata/metadata_state.h"

static_assert(METADATA_OLDEST_VERSION <= METADATA_COMMAND_VERSION);

const struct metadata_topic *metadata_upgrade_topic_at_risk(const struct metadata_fsm *m)
{
    bool starts_retention = m->cluster_version < METADATA_RULES_VERSION;
    bool starts_compaction = m->cluster_version < COMPACTION_METADATA_VERSION;

    list_for_each (pos, &m->topics) {
        const struct metadata_topic *t = list_entry(pos, struct metadata_topic, link);
        bool has_limit = t->rules.retention_ms >= 0 || t->rules.retention_bytes >= 0;

        if ((starts_retention && has_limit) || (starts_compaction && t->rules.compacts)) {
            return t;
        }
    }
    return NULL;
}
