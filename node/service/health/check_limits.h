/* The tables that can fill up: their gauges, their finding and their log line. To add one, add its enum limit_kind, a
 * call of limit_note(), its row in check_limits.c, and a row in deploy/site/findings/limit_near.md. Hub thread. */
#ifndef CAIRN_SERVICE_CHECK_LIMITS_H
#define CAIRN_SERVICE_CHECK_LIMITS_H

#include "node/service/health/service_check.h"

#define LIMIT_NEAR_PERCENT 80

const char *limit_name(enum limit_kind kind); /* the label of its gauges */
/* Measure the tables of the cluster and of this node, and add those of the survey's shards. */
void limits_measure(const struct service_survey *survey, struct limit_report *report);
void check_limits(struct check *c);
void log_limits(struct service *s); /* call it on each tick */
void service_note_connections(struct service *s, uint32_t open, uint32_t max);
/* An HTTP connection arrives, and finds @open of @max places taken. @address NULL: those of the node, not of its host.
 */
void service_note_http(struct service *s, uint32_t open, uint32_t max, const char *address);

#endif
