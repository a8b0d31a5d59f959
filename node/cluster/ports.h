/* Which of this node's ports take TLS, and the certificates that they use.
 *
 * Hub thread. */
#ifndef CAIRN_CLUSTER_PORTS_H
#define CAIRN_CLUSTER_PORTS_H

#include "node/fsm/metadata/metadata_fsm.h"
#include "proto/tls/tls.h"

struct cluster;

#define CERTIFICATE_CHECK_MS 1000                /* how often the files are read again */
#define CERTIFICATE_WARN_MS (30 * 86400000ll)    /* warnings begin this long before a certificate expires, */
#define CERTIFICATE_WARN_EVERY_MS (6 * 3600000u) /* and the log repeats them so often */

/* The ports of the listeners have their numbers, and these two follow. */
enum { PORT_HTTP = METADATA_LISTENERS_MAX, PORT_PEERS, PORTS };

struct cluster_tls_params {
    const struct tls_library *library; /* NULL: this node has no certificates */
    const char *dir;
    bool insecure;                /* ports that are open to the network follow the cluster's settings, as others do */
    const char *addresses[PORTS]; /* as bound; NULL: there is no such port. The peers' is filled in by the cluster */
};

struct cluster_port {
    const char *name; /* NULL: there is no such port */
    const char *address; /* as bound */
    bool exposed;     /* to the network */
    bool guarded;     /* it requires TLS and authentication, whatever the cluster's settings say */
    enum tls_mode mode;
};

struct cluster_certificate {
    struct tls_context *context; /* NULL: there is none. Valid in this turn */
    char refusal[ERRMSG_SIZE];   /* why the present files are not used; empty: they are */
    char lost_hosts[ERRMSG_SIZE]; /* named by an earlier certificate and not by this one, separated by commas */
    uint64_t lost_until_ms;       /* they are reported until then */
};

const struct cluster_port *cluster_port(const struct cluster *c, unsigned port);
enum tls_mode cluster_strictest_port(const struct cluster *c, enum tls_role role); /* of those with this role */
bool cluster_listener_guarded(const struct cluster *c, const char *name);
/* Whether the listener neither required authentication nor enforced rules when this node last knew the cluster's
 * configs, even before a restart. False if it never knew them. */
bool cluster_listener_unlocked(const struct cluster *c, const char *name);
/* The data directory is older than guarded ports, and the configuration does not say `insecure`. */
bool cluster_ports_unguarded(const struct cluster *c);
const struct cluster_certificate *cluster_certificate(const struct cluster *c, enum tls_role role); /* not TLS_CLIENT */
/* Whether the certificate or a trusted authority expires soon or has expired. @text (ERRMSG_SIZE) then says so. */
bool cluster_certificate_expires(const struct cluster *c, enum tls_role role, char *text);
/* Whether the certificate for clients lacks the host that the listener at @port advertises. @text then says so. */
bool cluster_certificate_lacks_host(const struct cluster *c, unsigned port, char *text);

/* Read and check the files of @node in @dir for @role. Any thread; blocks. The rest is as in tls_load(). */
int certificate_load(const struct tls_library *library, const char *dir, uint32_t node, enum tls_role role,
                     const uint8_t *known, int64_t now_ms, struct tls_context **out, char *errmsg) MUST_USE;
/* Writes why the port at @address cannot be opened without a certificate. Returns ERR_CONFIG. */
int port_refuse(const char *address, char *errmsg);

#endif
