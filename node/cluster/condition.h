/* What is wrong with a node that runs. Each node judges itself, by comparison with its peers, and tells them in its
 * pings (I5, I16, I17). Hub thread. */
#ifndef CAIRN_CLUSTER_CONDITION_H
#define CAIRN_CLUSTER_CONDITION_H

#include <stdbool.h>
#include <stdint.h>

struct cluster;

/* Bits. Wire values, never renumbered. */
enum node_condition {
    NODE_LINKS_STUCK = 1,            /* its links with most peers deliver nothing, although pings pass */
    NODE_LINKS_NARROW = 2,           /* they carry less than its load, and much less than the links between its peers */
    NODE_BEHIND = 4,                 /* it does not get changes of the metadata that the others have */
    NODE_FENCED = 8,                 /* it lacks a change of users, ACLs or configs, so it serves no clients */
    NODE_DISK_HANGS = 16,            /* the log of a shard has stood still for long; only that shard resigns */
    NODE_SHARD_BLOCKED = 32,         /* the loop of a shard does not run, so the whole node has fallen silent */
    NODE_DISK_SLOW = 64,             /* a shard's flushes take DISK_SLOW_MS, and much longer than those of most peers */
    NODE_RECOVERING = 128,           /* it has or lately had a fault of its own, so it gets no leadership back */
    NODE_FLAPPING = 1 << 14,         /* most peers lose it for a moment, again and again */
    NODE_DISK_STALLS = 1 << 15,      /* its logs stand still again and again, while those of most peers do not */
    NODE_STOPPING = 256,             /* not a fault: it received SIGTERM */
    NODE_LISTENER_UNREACHABLE = 512, /* clients use one of its listeners on other nodes, and cannot use it here */
    NODE_CERTIFICATE_INVALID = 1024, /* a listener requires TLS, and the certificate has expired or is missing */
    NODE_CERTIFICATE_ENDING = 2048   /* not a fault: that is so now, or will be within CERTIFICATE_ENDING_MS */
};
#define DISK_SLOW_MS 250
#define CERTIFICATE_ENDING_MS 60000
#define NODE_LINKS_BAD (NODE_LINKS_STUCK | NODE_LINKS_NARROW)
/* Without NODE_RECOVERING, it is not known yet whether this node or the metadata leader has the fault. */
#define NODE_OUTDATED (NODE_BEHIND | NODE_FENCED)
/* New clients cannot connect. Those that are connected may stay, because the node serves them correctly. */
#define NODE_UNREACHABLE (NODE_LISTENER_UNREACHABLE | NODE_CERTIFICATE_INVALID)
/* A degraded node gives up its leaderships. Unless it is only unreachable, it sends Kafka clients to other nodes. */
#define NODE_DEGRADED (NODE_LINKS_BAD | NODE_OUTDATED | NODE_LISTENER_UNREACHABLE)

/* @node may be this one. 0: it is well or is not heard. */
uint32_t cluster_node_condition(const struct cluster *c, uint32_t node);

/* This node is connected with neither a majority of the metadata's voters nor half of all nodes. */
bool cluster_is_cut_off(const struct cluster *c);

/* While this is set, the node resigns as if it were degraded. For a drained node whose hand-overs fail. */
void cluster_set_resigning(struct cluster *c, bool resigning);
void cluster_set_stopping(struct cluster *c);
/* From node/service/health/listener_rule.h. Unless all peers report their clients (@knows_clients), a certificate that
 * is not valid is taken to harm some. */
void cluster_set_listener_verdict(struct cluster *c, bool unreachable, bool knows_clients);

#endif
