#include "proto/auth/host.h"

#include <arpa/inet.h>
#include <stdlib.h>
#include <string.h>

#define V4_AT 12 /* where an IPv4 address begins inside an IPv6 address */

static bool parse(const char *text, size_t length, struct in6_addr *ip)
{
    char copy[HOST_SIZE];

    if (length >= sizeof copy) {
        return false;
    }
    memcpy(copy, text, length);
    copy[length] = '\0';
    *ip = (struct in6_addr){.s6_addr = {[10] = 0xff, 0xff}};
    return inet_pton(AF_INET, copy, &ip->s6_addr[V4_AT]) == 1 || inet_pton(AF_INET6, copy, ip) == 1;
}

static bool parse_address(const char *address, struct in6_addr *ip)
{
    if (address[0] == '[') {
        return parse(address + 1, strcspn(address + 1, "%]"), ip);
    }
    return parse(address, strcspn(address, ":"), ip) || parse(address, strlen(address), ip);
}

/* *bits: how many of the 128 bits must be equal. */
static bool parse_range(const char *range, struct in6_addr *ip, unsigned *bits)
{
    size_t length = strcspn(range, "/");

    *bits = 128;
    if (range[length] == '/') {
        const char *number = range + length + 1;
        size_t digits = strspn(number, "0123456789");
        if (digits == 0 || digits > 3 || number[digits] != '\0') {
            return false;
        }
        *bits = (unsigned)atoi(number) + (strchr(range, ':') == NULL ? 8 * V4_AT : 0);
    }
    return *bits <= 128 && parse(range, length, ip);
}

const char *host_of(const char *address, char out[HOST_SIZE])
{
    struct in6_addr ip;

    if (!parse_address(address, &ip)) {
        out[0] = '\0';
    } else if (IN6_IS_ADDR_V4MAPPED(&ip)) {
        inet_ntop(AF_INET, &ip.s6_addr[V4_AT], out, HOST_SIZE);
    } else {
        inet_ntop(AF_INET6, &ip, out, HOST_SIZE);
    }
    return out;
}

bool host_is_loopback(const char *address)
{
    return host_in_range(address, "127.0.0.0/8") || host_in_range(address, "::1");
}

bool host_range_valid(const char *range)
{
    struct in6_addr ip;
    unsigned bits;

    return strcmp(range, "*") == 0 || parse_range(range, &ip, &bits);
}

bool host_in_range(const char *address, const char *range)
{
    struct in6_addr ip;
    struct in6_addr network;
    unsigned bits;

    if (strcmp(range, "*") == 0) {
        return true;
    }
    return parse_address(address, &ip) && parse_range(range, &network, &bits) && memcmp(&ip, &network, bits / 8) == 0 &&
           (bits % 8 == 0 || (ip.s6_addr[bits / 8] ^ network.s6_addr[bits / 8]) >> (8 - bits % 8) == 0);
}
