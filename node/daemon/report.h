/* Supplies the program's part of "cairn cluster report": metrics, the newest log lines, and the configuration. */
#ifndef CAIRN_NODE_REPORT_H
#define CAIRN_NODE_REPORT_H

#include "node/config/config.h"
#include "node/http/metrics.h"
#include "node/daemon/log_file.h"
#include "node/node.h"
#include "node/service/health/service_report.h"

struct report {
    struct service_reporter reporter;
    struct node *node;
    struct log_file *log;
    const struct config *config;
    struct service_report *request; /* one at a time; NULL: none */
    struct metrics metrics;
};

/* The caller keeps everything until the node is closed. */
void report_serve(struct report *r, struct node *node, struct log_file *log, const struct config *config);

#endif
