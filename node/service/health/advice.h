/* What to tell an operator about a node that is missing. Starting, replacing or removing it is advised only if its
 * process is known to have stopped, because a network fault looks the same from outside. Hub thread. */
#ifndef CAIRN_SERVICE_HEALTH_ADVICE_H
#define CAIRN_SERVICE_HEALTH_ADVICE_H

#include <stdint.h>

struct service;

/* proto/api/problems.c finds the consequences of a certificate by this text in their fixes. */
#define ADVICE_CERTIFICATE                                                                                             \
    "the nodes need valid certificates to connect: cairn cluster cert --dir DIR --renew, and copy the files to "       \
    "tls.dir"

enum node_state {
    NODE_STATE_STOPPED,     /* nothing listens on its peer port */
    NODE_STATE_SILENT,      /* its machine is off, it hangs, or the network drops its packets */
    NODE_STATE_UNREACHABLE, /* it runs, but this node has no working link to it */
    NODE_STATE_NO_TLS,      /* its certificate or that of this node prevents a link */
    NODE_STATE_ALIVE
};
enum node_state advice_node_state(const struct service *s, uint32_t node);

/* Returns @if_stopped if @node has stopped. Otherwise it writes other advice to @fix (ERRMSG_SIZE), and returns that.
 */
const char *advice_for_node(const struct service *s, uint32_t node, const char *if_stopped, char *fix);
/* Returns @if_stopped if all missing nodes have stopped, and otherwise other advice. */
const char *advice_for_missing(const struct service *s, const char *if_stopped);

#endif
