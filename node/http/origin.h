/* Keeps the pages of other sites away. They run in a browser that can reach this node, perhaps on loopback.
 *
 * Any thread. */
#ifndef CAIRN_HTTP_ORIGIN_H
#define CAIRN_HTTP_ORIGIN_H

#include <stdbool.h>

struct MHD_Connection;

enum origin_target {
    ORIGIN_FILE, /* other sites may link to it */
    ORIGIN_API,
    ORIGIN_OTHER /* metrics and the registry: programs call them by any name */
};

/* @hosts: the node's names, with commas between them; a port does not count. Returns why the request is refused, in
 * static storage, or NULL. */
const char *origin_refuses(struct MHD_Connection *connection, const char *hosts, const char *method,
                           enum origin_target target);

#endif
