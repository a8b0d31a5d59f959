/* Whether certificates keep this node and a peer apart. */
#ifndef CAIRN_TRANSPORT_SECURE_H
#define CAIRN_TRANSPORT_SECURE_H

#include <stdint.h>

struct transport;

enum transport_tls_fault {
    TRANSPORT_TLS_NO_FAULT,
    TRANSPORT_TLS_OWN_CERTIFICATE, /* new links need TLS, and this node has no valid certificate */
    TRANSPORT_TLS_HANDSHAKES_FAIL  /* the peer's port accepts connections, but the last handshakes have all failed */
};
enum transport_tls_fault transport_peer_tls_fault(const struct transport *t, uint32_t node);

#endif
