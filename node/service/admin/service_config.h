/* Reads and changes the configs of the whole cluster (node/fsm/metadata/cluster_config.h). */
#ifndef CAIRN_SERVICE_CONFIG_H
#define CAIRN_SERVICE_CONFIG_H

#include "node/fsm/metadata/cluster_config.h"
#include "node/service/backup/service_backup.h"
#include "node/service/service.h"

#define SERVICE_CONFIG_CHANGES_MAX 64u /* in one request */

/* The caller embeds it and owns it again at @done. Then it reads the values from service_metadata(). */
struct service_config {
    const struct metadata_setting *changes; /* borrowed. An empty value resets a config. All are made, or none */
    uint32_t n_changes;                     /* 0: only read */
    bool validate_only;
    bool force; /* also make a change that looks harmful */
    bool confirmed; /* as in struct service_topic */
    uint32_t timeout_ms;
    void (*done)(struct service_config *c);
    /* results */
    int error;
    char text[ERRMSG_SIZE];
    bool stale; /* only read, and the metadata group did not answer: this node's values may be old */
    /* used by the service */
    struct service *service;
    const struct service_context *ctx;
    struct cluster_barrier barrier;
    struct service_bucket_check bucket;
    struct cluster_proposal proposal;
    struct service_change changing;
    struct config_note *note;
};

/* @done runs exactly once. Errors: those of cluster_config_check(), cluster_barrier() and cluster_propose(). */
void service_config(struct service *s, const struct service_context *ctx, struct service_config *c);

/* The settings of cairnd.conf that apply while the cluster's configs for them are not set. */
void service_set_topic_defaults(struct service *s, uint32_t partitions, uint32_t replication, bool auto_create);
/* What applies on this node in place of @id, which has no default, if it is not set. "": nothing. Valid until the next
 * apply. */
const char *service_config_inherited(const struct service *s, enum cluster_config id);

#endif
