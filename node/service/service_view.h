/* What this node knows of the cluster now. Reading it sends nothing and waits for nothing, so the answers may be old.
 *
 * A function that reads service_cluster() asserts that it runs on the hub. The others also work on I/O threads. */
#ifndef CAIRN_SERVICE_VIEW_H
#define CAIRN_SERVICE_VIEW_H

#include "node/service/service.h"

/* ---- this node -------------------------------------------------------------------------------------------------- */

uint32_t service_self(const struct service *s); /* its id */
struct env *service_env(const struct service *s); /* of its thread */
/* The addresses that it advertises to Kafka clients. Returns how many. */
size_t service_kafka_addresses(const struct service *s, char *out[METADATA_LISTENERS_MAX]);
bool service_is_formed(const struct service *s); /* it is part of a cluster */
/* Its metadata is current, so that clients can be answered. Once true, it stays true. */
bool service_is_current(const struct service *s);
/* See node/cluster/condition.h. */
bool service_is_cut_off(const struct service *s);
bool service_majority_may_run(const struct service *s); /* false: most metadata voters are known to be stopped */
/* This node does not hear some running nodes, or most nodes, so others may know leaders that it does not. */
bool service_misses_peers(const struct service *s);
bool service_node_behind_cut(const struct service *s, uint32_t node); /* most nodes hear it, but this one does not */
bool service_is_unreachable(const struct service *s); /* for new clients: see NODE_UNREACHABLE */
bool service_is_degraded(const struct service *s);    /* for another reason than that */
bool service_has_fault(const struct service *s); /* it is degraded, or one of its disks hangs */
bool service_is_behind(const struct service *s);
const char *service_no_leader_reason(const struct service *s); /* a static text for ERR_LEADER_NOT_READY */
struct transport_quality service_peer_quality(const struct service *s, uint32_t node); /* raft/transport/quality.h */
bool service_links(const struct service *s, struct transport_stats *out); /* to the other nodes. False: there are none yet */
uint32_t service_shards(const struct service *s); /* how many */
uint32_t service_shard_of(const struct service *s, uint64_t group); /* where its local replica is, if there is one */
const char *service_log_dir(const struct service *s, uint32_t shard); /* the one of log.dirs, or data.dir, with its log */
bool service_has_log_dirs(const struct service *s);                   /* the node uses log.dirs */
/* One bit for each shard in the directory of @shard; but 0 unless @shard is the first of them. So a loop over the shards
 * visits each directory once. */
uint32_t service_log_dir_shards(const struct service *s, uint32_t shard);
int64_t service_wall_ms(const struct service *s); /* the time that entries are stamped by */
/* Run @op on a shard: for what only one door asks. */
void service_ask_shard(struct service *s, uint32_t shard, struct shard_op *op);

/* ---- the cluster ------------------------------------------------------------------------------------------------ */

struct uuid service_cluster_id(const struct service *s); /* nil before it is formed */
/* The node that leads the metadata group; 0: not known. @term may be NULL. */
uint32_t service_controller(const struct service *s, uint64_t *term);
uint32_t service_metadata_voters(const struct service *s, uint32_t nodes[CORE_MEMBERS_MAX]); /* how many */
bool service_node_alive(const struct service *s, uint32_t node); /* whether this node has heard from it recently */
bool service_node_fenced(const struct service *s, uint32_t node); /* it says that it refuses clients (I16). Hub only */
/* How far @node's wall clock is ahead of most nodes' clocks (behind: negative). 0: it agrees, or is not known. */
int64_t service_clock_off_ms(const struct service *s, uint32_t node);
/* For answers to clients: also true while this node has just started, and may not have heard from @node yet. */
bool service_node_presumed_alive(const struct service *s, uint32_t node);
/* For librdkafka's broker list: also true if @node was alive a moment ago. This client loses a second when a broker
 * vanishes from the list in the answer that names its successor. */
bool service_node_listed(const struct service *s, uint32_t node);
/* Address of @node that is advertised for the context's listener; "" if it is not known. */
const char *service_address(const struct service *s, const struct service_context *ctx, uint32_t node);
/* The node that leads @group, as far as this node has heard recently. 0: none. @term may be NULL. */
uint32_t service_leader_of(const struct service *s, uint64_t group, uint64_t *term);
/* The internal group that the consumer group or transactional id @group belongs to. 0: those do not exist yet. */
uint64_t service_internal_group(const struct service *s, const char *group);
/* cluster_confirm_presence() for the node that service_leader_of() names. True if it names none. */
bool service_confirm_leader(struct service *s, uint64_t group, uint64_t since_ns);
/* Whether partitions from *@next on have a leader. If not, *@next is the first one without, where the next call
 * continues. */
bool service_topic_has_leaders(const struct service *s, const struct metadata_topic *t, uint32_t *next);
/* The bits of ListGroupsResponse.covered for the coordinators that do not exist. */
uint64_t service_absent_coordinators(const struct service *s);
/* Say in @text (ERRMSG_SIZE) why a writer got ERR_READ_ONLY. */
void service_explain_read_only(const struct service *s, const struct uuid *topic_id, char *text);
uint32_t service_partitions_without_leader(const struct service *s);

#endif
