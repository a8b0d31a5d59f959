/* Raises a cluster to METADATA_OLDEST_VERSION. Until it is there, a node does not confirm its metadata, so it serves no
 * clients, runs no jobs and changes no replicas, and propose.c holds back all other commands. A new cluster is founded
 * at a low version too, and takes the same way.
 *
 * Every node does this, because the metadata leader may still run the last release. Each step follows from the
 * metadata alone, and may be repeated:
 *
 * 1. Topics that have kept all records so far get configs that keep them.
 * 2. Nodes that are registered with a lower version are registered with this one. That holds for any program that can
 *    still connect, since raft/transport refuses older ones. So a node that is gone for good blocks nothing.
 * 3. The version is set.
 *
 * An older program stops at the last step, if it still follows the log through nodes of the last release. So nothing
 * is done while one may be running. */
#include <inttypes.h>

#include "node/cluster/cluster_internal.h"
#include "node/fsm/cluster_features.h"
#include "node/fsm/metadata/metadata_upgrade.h"
#include "node/fsm/metadata/topic_config.h"
#include "proto/base/mutant.h"
#include "raft/transport/quality.h"

/* How long a node that has not registered a newer program gets to show that it runs. */
#define ABSENCE_MS 10000

static_assert(ABSENCE_MS > TRANSPORT_HELLO_TIMEOUT_MS + TRANSPORT_BACKOFF_MAX_MS, "a running node calls in this time");

bool upgrade_is_pending(const struct cluster *c)
{
    /* Tests create the data of an older release with nodes that pretend to be one. */
    return metadata_fsm_version(c->metadata.fsm) < METADATA_OLDEST_VERSION && c->version_max >= METADATA_OLDEST_VERSION;
}

static void step_done(struct cluster_proposal *proposal, int error, const struct metadata_reply *reply)
{
    struct cluster *c = container_of(proposal, struct cluster, metadata.upgrade_proposal);
    char quoted[2 * ERRMSG_SIZE];

    c->metadata.upgrading = false;
    if (error == 0) {
        c->metadata.retry_ms = 0;
        cluster_wake(c);
    } else if (!c->closing) {
        log_event(c->env->logger, LOG_INFO, "upgrade_delayed", "node=%u err=%s text=%s", c->node, err_name(error),
                  log_quote(quoted, sizeof quoted, reply->text));
    }
}

static void propose(struct cluster *c, Cairn__Command__MetadataCommand *command)
{
    c->metadata.upgrading = true;
    c->metadata.upgrade_proposal.done = step_done;
    c->metadata.upgrade_proposal.timeout_ms = CLUSTER_CALL_TIMEOUT_MS;
    cluster_propose(c, command, &c->metadata.upgrade_proposal);
}

static Cairn__Command__Setting setting(const char *key, const char *value)
{
    Cairn__Command__Setting out = CAIRN__COMMAND__SETTING__INIT;

    out.key = (char *)(uintptr_t)key;
    out.value = (char *)(uintptr_t)value;
    return out;
}

static void keep_records(struct cluster *c, const struct metadata_topic *t)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__AlterTopic body = CAIRN__COMMAND__ALTER_TOPIC__INIT;
    Cairn__Command__Setting policy = setting("cleanup.policy", "delete");
    Cairn__Command__Setting age = setting("retention.ms", "-1");
    Cairn__Command__Setting size = setting("retention.bytes", "-1");
    Cairn__Command__Setting *settings[] = {&policy, &age, &size};
    struct uuid id = t->id;
    char quoted[ERRMSG_SIZE];

    log_event(c->env->logger, LOG_WARN, "topic_keeps_all_records",
              "topic=%s old_cleanup_policy=%s old_retention_ms=%" PRId64 " old_retention_bytes=%" PRId64, t->name,
              log_quote(quoted, sizeof quoted, metadata_topic_config(t, "cleanup.policy")), t->rules.retention_ms,
              t->rules.retention_bytes);
    body.topic_id = (ProtobufCBinaryData){.len = sizeof id.bytes, .data = id.bytes};
    body.set = settings;
    body.n_set = sizeof settings / sizeof settings[0];
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_ALTER_TOPIC;
    command.alter_topic = &body;
    propose(c, &command);
}

static void register_again(struct cluster *c, const struct metadata_node *n)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__RegisterNode body = CAIRN__COMMAND__REGISTER_NODE__INIT;
    Cairn__Command__Setting listeners[METADATA_LISTENERS_MAX];
    Cairn__Command__Setting *pointers[METADATA_LISTENERS_MAX];
    struct metadata_node copy = *n;

    for (uint32_t i = 0; i < n->n_listeners; i++) {
        listeners[i] = setting(n->listeners[i].key, n->listeners[i].value);
        pointers[i] = &listeners[i];
    }
    body.node = n->node;
    body.disk_id = (ProtobufCBinaryData){.len = sizeof copy.disk_id.bytes, .data = copy.disk_id.bytes};
    body.peer_address = copy.peer_address;
    body.http_address = copy.http_address;
    body.rack = copy.rack;
    body.listeners = pointers;
    body.n_listeners = n->n_listeners;
    body.version_max = METADATA_OLDEST_VERSION;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_REGISTER_NODE;
    command.register_node = &body;
    propose(c, &command);
}

static void set_version(struct cluster *c)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__SetClusterVersion body = CAIRN__COMMAND__SET_CLUSTER_VERSION__INIT;

    log_event(c->env->logger, LOG_INFO, "cluster_version_raising", "node=%u from=%u to=%u", c->node,
              metadata_fsm_version(c->metadata.fsm), METADATA_OLDEST_VERSION);
    body.version = METADATA_OLDEST_VERSION;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_SET_CLUSTER_VERSION;
    command.set_cluster_version = &body;
    propose(c, &command);
}

static bool may_run_old_release(const struct cluster *c, const struct metadata_node *n)
{
    if (n->version_max >= METADATA_OLDEST_VERSION || cluster_node_alive(c, n->node)) {
        return false;
    }
    return env_now_ms(c->env) - c->started_ms < ABSENCE_MS || transport_old_peer_silent_ms(c->transport) < ABSENCE_MS;
}

void upgrade_step(struct cluster *c)
{
    const struct metadata_fsm *m = c->metadata.fsm;
    const struct metadata_topic *topic = metadata_upgrade_topic_at_risk(m);
    const struct metadata_node *outdated = NULL;

    for (uint32_t i = 0; i < metadata_fsm_nodes(m); i++) {
        const struct metadata_node *n = metadata_fsm_node_at(m, i);

        if (may_run_old_release(c, n)) {
            return;
        }
        if (n->version_max < METADATA_OLDEST_VERSION) {
            outdated = n;
        }
    }
    /* Topics come first, because the registration of the last founder can raise the version too. */
    if (topic != NULL && !MUTANT(RAISE_APPLIES_RETENTION)) {
        keep_records(c, topic);
    } else if (outdated != NULL) {
        register_again(c, outdated);
    } else {
        set_version(c);
    }
}
