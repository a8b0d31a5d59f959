/* The nodes of the cluster as scrape targets, for the HTTP service discovery of Prometheus (http_sd_configs). */
#ifndef CAIRN_HTTP_TARGETS_H
#define CAIRN_HTTP_TARGETS_H

struct metadata_fsm;

/* Nodes that are down are listed too, so that Prometheus reports them. @own_address is this node's HTTP address.
 * The caller frees the result. NULL: out of memory, or this node does not know the cluster's nodes yet; an empty list
 * would make Prometheus drop its targets. */
char *targets_json(const struct metadata_fsm *m, const char *own_address);

#endif
