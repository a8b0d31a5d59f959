/* How many new groups the hosts of clients have begun in a coordinator: see CONSUMER_GROUPS_CROWDED. */
#ifndef CAIRN_FSM_COORDINATOR_HOSTS_H
#define CAIRN_FSM_COORDINATOR_HOSTS_H

#include <stdint.h>

struct coordinator;

/* For the hosts whose hash, modulo CONSUMER_HOSTS, is @counter. From CONSUMER_NEW_GROUPS_MAX on, they are refused. */
uint64_t coordinator_new_groups(const struct coordinator *c, uint32_t counter, uint64_t now_ms);

#endif
