/* Three whole nodes in the simulated world, with the stand-in for OpenSSL, and a machine whose visitors try their
 * ports. */
#ifndef CAIRN_TESTS_CASTLE_H
#define CAIRN_TESTS_CASTLE_H

#include "proto/native/frame.h"
#include "tests/sim/fleet/fleet_node.h"

#define CASTLE_NODES 3u

enum castle_port { CASTLE_ADMIN = FLEET_ADMIN_PORT, CASTLE_CLIENTS = FLEET_CLIENT_PORT, CASTLE_PEERS = FLEET_PEER_PORT };

struct castle {
    struct sim_cluster *sim;
    struct sim_world *world;
    struct fleet_node *nodes; /* an older one starts without any TLS */
    struct sim_node *outside;
    struct streams streams;
};

/* One connection from outside. */
struct visitor {
    struct castle *castle;
    struct tls_context *context;
    struct stream stream;
    struct env_write write;
    bool connected, ended, closed;
    size_t size;
    uint8_t request[1024];
    uint8_t answer[32768];
};

void castle_init(struct castle *c, uint64_t seed);
void castle_start(struct fleet_node *n); /* returns when its ports are open */
void castle_close(struct castle *c);

/* @as NULL: in plaintext. */
struct visitor *visitor_come(struct castle *c, unsigned node, enum castle_port port, const struct standin *as);
/* Returns the status of the answer, or ERR_CLOSED, or ERR_TIMEOUT. */
int visitor_ask(struct visitor *v, uint16_t call, const uint8_t *message, size_t size);
void visitor_leave(struct visitor *v);

#endif
