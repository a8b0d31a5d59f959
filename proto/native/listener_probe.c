/* See listener_probe.h. */
#include "proto/native/listener_probe.h"

#include <endian.h>
#include <stdio.h>
#include <string.h>

#include "proto/base/crc32c.h"

#define REQUEST_MAGIC (0x3f4e4300U | PROBE_FIRST_BYTE)  /* "CN?" after the first byte */
#define RESPONSE_MAGIC (0x214e4300U | PROBE_FIRST_BYTE) /* "CN!" */

static uint32_t load_u32_le(const uint8_t *bytes)
{
    uint32_t value;

    memcpy(&value, bytes, sizeof value);
    return le32toh(value);
}

static void store_u32_le(uint8_t *bytes, uint32_t value)
{
    uint32_t encoded = htole32(value);

    memcpy(bytes, &encoded, sizeof encoded);
}

static uint32_t name_checksum(const char *listener)
{
    return crc32c(0, listener, strlen(listener));
}

void probe_encode_request(const struct uuid *cluster, uint8_t request[PROBE_REQUEST_SIZE])
{
    store_u32_le(request, REQUEST_MAGIC);
    store_u32_le(request + 4, crc32c(0, cluster, sizeof *cluster));
}

bool probe_respond(const uint8_t request[PROBE_REQUEST_SIZE], const struct uuid *cluster, uint32_t node,
                   const char *listener, uint8_t response[PROBE_RESPONSE_SIZE])
{
    bool knows_cluster = load_u32_le(request + 4) == crc32c(0, cluster, sizeof *cluster);

    store_u32_le(response, RESPONSE_MAGIC);
    store_u32_le(response + 4, knows_cluster ? node : 0);
    store_u32_le(response + 8, knows_cluster ? name_checksum(listener) : 0);
    return load_u32_le(request) == REQUEST_MAGIC;
}

struct probe_result probe_decode_response(const uint8_t response[PROBE_RESPONSE_SIZE], uint32_t node,
                                          const char *listener)
{
    uint32_t answered = load_u32_le(response + 4);

    if (load_u32_le(response) != RESPONSE_MAGIC) {
        return (struct probe_result){.outcome = PROBE_OTHER_PROGRAM};
    }
    if (answered != node) {
        return (struct probe_result){answered == 0 ? PROBE_OTHER_CLUSTER : PROBE_OTHER_NODE, answered};
    }
    bool is_same = load_u32_le(response + 8) == name_checksum(listener);

    return (struct probe_result){.outcome = is_same ? PROBE_REACHED : PROBE_OTHER_LISTENER};
}

const char *probe_failure_text(const Cairn__Native__ProbedListener *listener, char text[PROBE_TEXT_SIZE])
{
    static const char *const texts[] = {
        [PROBE_TIMEOUT] = "no response in time",
        [PROBE_REFUSED] = "the connection is refused",
        [PROBE_UNKNOWN_HOST] = "the host name does not resolve",
        [PROBE_OTHER_PROGRAM] = "another program answers there",
        [PROBE_OTHER_CLUSTER] = "another cluster answers there",
        [PROBE_OTHER_LISTENER] = "another listener of that node answers there",
        [PROBE_WRONG_CERTIFICATE] = "the certificate does not name this host",
        [PROBE_NO_DESCRIPTORS] = "it has run out of file descriptors, and accepts no connections",
        [PROBE_NO_LISTENER] = "it has no listener with this name",
        [PROBE_LOOPBACK] = "it advertises a loopback address, which other machines cannot use",
        [PROBE_NOT_KAFKA] = "its listener with this name does not speak Kafka's protocol",
        [PROBE_REQUIRES_TLS] = "it requires TLS, and other nodes do not",
        [PROBE_NO_TLS] = "it has no valid certificate, or TLS is off there",
        [PROBE_OTHER_CA] = "its certificate lacks an intermediate CA or is from another CA, so handshakes can fail",
        [PROBE_OTHER_CLIENT_CA] = "it does not trust the same CAs for client certificates",
        [PROBE_REQUIRES_LOGIN] = "it requires authentication, and other nodes do not",
        [PROBE_NO_KEYS] = "it has not loaded the OAuth provider's keys (JWKS), so it accepts no token",
        [PROBE_OTHER_KEYS] = "its OAuth keys (JWKS), issuer, audience or user claim differ, so logins can fail"};

    if (listener->outcome == PROBE_OTHER_NODE) {
        (void)snprintf(text, PROBE_TEXT_SIZE, "node %u answers there", listener->answered_node);
        return text;
    }
    bool is_known = listener->outcome < sizeof texts / sizeof texts[0] && texts[listener->outcome] != NULL;

    return is_known ? texts[listener->outcome] : "the connection fails or is closed";
}
