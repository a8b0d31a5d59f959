/* Who a certificate stands for. Its name, such as "CN=billing,OU=payments,O=Acme" (RFC 2253), is split into parts, and
 * rules compare whole parts. So no text inside one part can pass as another part, as it can with regular expressions.
 *
 *     OU=payments,O=Acme => pay-{CN}; O=Acme => {CN:lower}; * => {DN}
 *
 * The first rule wins whose parts are all in the name; * fits any name. {CN} is the value of that part, which the name
 * must have exactly once; {CN:first} is the leftmost of several. {DN} is the whole name. Values keep the backslashes of
 * RFC 2253. Pure functions. */
#ifndef CAIRN_TLS_NAME_H
#define CAIRN_TLS_NAME_H

#include <stddef.h>
#include <stdint.h>

#include "proto/base/err.h"

#define TLS_NODE_PREFIX "cairn-node-" /* the CN of a node is this and its id */

/* Errors: ERR_INVALID_CONFIG with @errmsg. */
int tls_rules_check(const char *rules, char *errmsg) MUST_USE;
/* False: no rule fits, or the principal is empty or needs more than @size bytes. */
bool tls_name_map(const char *rules, const char *name, char *principal, size_t size) MUST_USE;
/* The same, but {DN} is @spelling: another way to write @name. */
bool tls_name_map_as(const char *rules, const char *name, const char *spelling, char *principal, size_t size) MUST_USE;
uint32_t tls_name_node(const char *name); /* 0: it is not a node's name */

#endif
