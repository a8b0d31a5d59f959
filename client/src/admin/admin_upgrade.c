/* Finalizes an upgrade, and tells beforehand which records that would delete. */
#include "client/src/admin/admin_result.h"
#include "proto/native/merge.h"
#include "proto/native/native.pb-c.h"

#define FINALIZE "finalize the upgrade"
#define PREVIEW "preview the upgrade"

static int finalize(struct cairn_client *client, bool allow_deletion, uint32_t timeout_ms, uint32_t *version,
                    struct cairn_error *error)
{
    Cairn__Native__UpgradeClusterRequest request = CAIRN__NATIVE__UPGRADE_CLUSTER_REQUEST__INIT;
    Cairn__Native__UpgradeClusterResponse *answer;
    int rv;

    request.finalize = true;
    request.allow_deletion = allow_deletion;
    request.timeout_ms = timeout_ms;
    rv = admin_ask(client, &request, timeout_ms, FINALIZE, (void *)&answer, error);
    if (rv == 0 && version != NULL) {
        *version = answer->cluster_version;
    }
    message_free(answer);
    return rv;
}

int cairn_admin_finalize_upgrade(struct cairn_client *client, uint32_t timeout_ms, uint32_t *version,
                                 struct cairn_error *error)
{
    return finalize(client, false, timeout_ms, version, error);
}

int cairn_admin_finalize_upgrade_allow_deletion(struct cairn_client *client, uint32_t timeout_ms, uint32_t *version,
                                                struct cairn_error *error)
{
    return finalize(client, true, timeout_ms, version, error);
}

/* Takes over @answer. NULL: out of memory. */
static struct cairn_upgrade_preview *preview_build(Cairn__Native__UpgradeClusterResponse *answer)
{
    struct cairn_upgrade_topic *topics;
    struct cairn_upgrade_preview *preview =
        admin_result_new(&answer->base, sizeof *preview + answer->n_topics * sizeof *topics);

    if (preview == NULL) {
        return NULL;
    }
    topics = (struct cairn_upgrade_topic *)(preview + 1);
    for (size_t i = 0; i < answer->n_topics; i++) {
        const Cairn__Native__UpgradeTopic *t = answer->topics[i];
        topics[i] = (struct cairn_upgrade_topic){.topic = t->topic,
                                                 .expired_records = t->expired_records,
                                                 .compactable_records = t->compactable_records,
                                                 .unknown_partitions = t->unknown_partitions,
                                                 .retention_ms = t->retention_ms,
                                                 .retention_bytes = t->retention_bytes};
    }
    *preview = (struct cairn_upgrade_preview){.cluster_version = answer->cluster_version,
                                              .cluster_version_possible = answer->cluster_version_possible,
                                              .known = true,
                                              .topics = topics,
                                              .topic_count = answer->n_topics};
    return preview;
}

int cairn_admin_preview_upgrade(struct cairn_client *client, uint32_t timeout_ms,
                                struct cairn_upgrade_preview **preview, struct cairn_error *error)
{
    Cairn__Native__UpgradeClusterRequest request = CAIRN__NATIVE__UPGRADE_CLUSTER_REQUEST__INIT;
    Cairn__Native__UpgradeClusterResponse *answer;
    int rv = ARGUMENTS(PREVIEW, error, {"preview", (const void *)preview});

    if (rv != 0) {
        return rv;
    }
    request.preview = true;
    request.timeout_ms = timeout_ms;
    rv = admin_ask(client, &request, timeout_ms, PREVIEW, (void *)&answer, error);
    if (rv != 0) {
        return rv;
    }
    *preview = preview_build(answer);
    return *preview != NULL ? 0 : error_set(error, ERR_NOMEM, PREVIEW ": out of memory");
}

void cairn_upgrade_preview_free(struct cairn_upgrade_preview *preview)
{
    admin_result_free(preview);
}
