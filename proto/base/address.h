/* What the text of an address tells: "host:port", or "unix:PATH" for a socket in the file system. */
#ifndef CAIRN_BASE_ADDRESS_H
#define CAIRN_BASE_ADDRESS_H

#include <stdbool.h>
#include <string.h>

#define ADDRESS_UNIX "unix:"

/* NULL: it is host:port, also if the host's name is "unix". */
static inline const char *address_path(const char *address)
{
    const char *path = strncmp(address, ADDRESS_UNIX, strlen(ADDRESS_UNIX)) == 0 ? address + strlen(ADDRESS_UNIX) : "";

    return path[strspn(path, "0123456789")] != '\0' ? path : NULL;
}

/* Whether only this machine can be at the other end. The host must be a number, as a socket reports it. */
static inline bool address_is_local(const char *address)
{
    return strncmp(address, "127.", 4) == 0 || strncmp(address, "[::1]", 5) == 0 ||
           strncmp(address, "[::ffff:127.", 12) == 0 || strncmp(address, ADDRESS_UNIX, strlen(ADDRESS_UNIX)) == 0;
}

/* Whether it stands for all interfaces. */
static inline bool address_is_wildcard(const char *address)
{
    return strncmp(address, "0.0.0.0:", strlen("0.0.0.0:")) == 0 || strncmp(address, "[::]:", strlen("[::]:")) == 0;
}

/* Splits HOST:PORT or [V6]:PORT. Returns false if the text has neither form. */
static inline bool address_split(const char *text, char *host, size_t host_size, char *port, size_t port_size)
{
    const char *colon = strrchr(text, ':');
    size_t length;

    if (colon == NULL || colon == text || colon[1] == '\0' || strlen(colon + 1) >= port_size) {
        return false;
    }
    length = (size_t)(colon - text);
    if (text[0] == '[' && colon[-1] == ']') {
        text++;
        length -= 2;
    }
    if (length == 0 || length >= host_size) {
        return false;
    }
    memcpy(host, text, length);
    host[length] = '\0';
    memcpy(port, colon + 1, strlen(colon + 1) + 1);
    return true;
}

#endif
