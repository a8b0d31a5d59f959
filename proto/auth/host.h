/* Where a client comes from. An IPv4 address is the same as its form inside IPv6 (::ffff:10.0.0.7). */
#ifndef CAIRN_AUTH_HOST_H
#define CAIRN_AUTH_HOST_H

#include <stdbool.h>

#define HOST_SIZE 48

/* An @address is an IP address, with or without a port: "10.0.0.7:5000", "[::1]:5000", "::1". */

/* The IP address alone, in its shortest form; "" if @address has none. Returns @out. */
const char *host_of(const char *address, char out[HOST_SIZE]);
bool host_is_loopback(const char *address);

/* A @range is "*", an IP address, or a network such as "10.0.0.0/8". */
bool host_range_valid(const char *range);
bool host_in_range(const char *address, const char *range);

#endif
