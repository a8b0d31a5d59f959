/* The headers by which a retry, a dead letter or a delivered scheduled record names the topic that it came from. Nodes
 * erase such copies by this rule, and "cairn erase key" counts them by it. Replicas must agree on it. */
#ifndef CAIRN_RECORD_ORIGIN_H
#define CAIRN_RECORD_ORIGIN_H

#include <stddef.h>

struct record_header;

/* The length of the topic's name with which the value of @header begins. 0: the header names no origin. */
size_t record_origin_length(const struct record_header *header);

#endif
