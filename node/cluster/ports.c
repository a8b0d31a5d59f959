/* The TLS mode of each port follows the cluster's configs.
 *
 * A node that starts does not know them yet, and may learn them only through its ports. So the file `ports` remembers
 * which ports require TLS. Until the metadata is confirmed, the others accept it. The file also names the ports without
 * locks: only they tell strangers about the node meanwhile. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/cluster/cluster_internal.h"
#include "node/cluster/listener_policy.h"
#include "node/cluster/small_file.h"
#include "node/fsm/metadata/cluster_config.h"
#include "proto/base/address.h"
#include "proto/base/mutant.h"
#include "raft/env/env_write_failed.h"

#define PORTS_MAGIC 0x4f504e43u /* "CNPO" */

const struct cluster_port *cluster_port(const struct cluster *c, unsigned port)
{
    return &c->ports.all[port];
}

enum tls_mode cluster_strictest_port(const struct cluster *c, enum tls_role role)
{
    enum tls_mode mode = TLS_OFF;

    for (unsigned port = 0; port < PORTS; port++) {
        if ((port == PORT_PEERS) == (role == TLS_PEER) && c->ports.all[port].mode > mode) {
            mode = c->ports.all[port].mode;
        }
    }
    return mode;
}

bool cluster_listener_guarded(const struct cluster *c, const char *name)
{
    for (unsigned port = 0; port < PORT_PEERS; port++) {
        if (c->ports.all[port].guarded && strcmp(c->ports.all[port].name, name) == 0) {
            return true;
        }
    }
    return false;
}

bool cluster_listener_unlocked(const struct cluster *c, const char *name)
{
    for (unsigned port = 0; port < PORT_PEERS; port++) {
        if ((c->ports.unlocked >> port & 1) != 0 && strcmp(c->ports.all[port].name, name) == 0) {
            return !c->ports.all[port].guarded;
        }
    }
    return false;
}

bool cluster_ports_unguarded(const struct cluster *c)
{
    return !c->ports.insecure && !c->id.guarded;
}

int port_refuse(const char *address, char *errmsg)
{
    snprintf(errmsg, ERRMSG_SIZE,
             "%.50s is open to the network, so it needs TLS and authentication: put the files of `cairn cluster cert` "
             "into tls.dir. Or set insecure = true, which lets everybody in who can reach it",
             address);
    return ERR_CONFIG;
}

/* In the file, the peers' port has no name, because a listener may have any. */
static const char *stored_name(const struct cluster *c, unsigned port)
{
    return port == PORT_PEERS ? "" : c->ports.all[port].name;
}

static uint32_t bits_of(const struct cluster *c, char *const *names, size_t n)
{
    uint32_t bits = 0;

    for (unsigned port = 0; port < PORTS; port++) {
        for (size_t i = 0; c->ports.all[port].name != NULL && i < n; i++) {
            bits |= (uint32_t)(strcmp(names[i], stored_name(c, port)) == 0) << port;
        }
    }
    return bits;
}

static size_t names_of(const struct cluster *c, uint32_t bits, char *names[PORTS])
{
    size_t n = 0;

    for (unsigned port = 0; port < PORTS; port++) {
        if (bits >> port & 1) {
            names[n++] = (char *)(uintptr_t)stored_name(c, port);
        }
    }
    return n;
}

static void load(struct cluster *c)
{
    ProtobufCMessage *message = NULL;
    int rv = small_file_load(c->env, c->id.dir, "ports", PORTS_MAGIC, &cairn__cluster__ports__descriptor, &message);
    const Cairn__Cluster__Ports *m = rv == 0 ? (const Cairn__Cluster__Ports *)message : NULL;

    if (rv != 0 && rv != ERR_NOT_FOUND) {
        log_event(c->env->logger, LOG_WARN, "ports_forgotten", "file=%s/ports err=%s", c->id.dir, err_name(rv));
        /* The safe side, unless the node could then never learn better. */
        c->ports.stored = c->certificates.of[TLS_PEER].context != NULL ? UINT32_MAX : ~(1u << PORT_PEERS);
    }
    if (m != NULL) {
        c->ports.stored = MUTANT(TLS_FORGOTTEN_AT_START) ? 0 : bits_of(c, m->tls_required, m->n_tls_required);
        c->ports.unlocked = bits_of(c, m->unlocked, m->n_unlocked);
        protobuf_c_message_free_unpacked(message, NULL);
    }
}

/* On the loop, because it happens only at the first start, and when an operator takes such a step. */
static void store(struct cluster *c, uint32_t required, uint32_t unlocked)
{
    Cairn__Cluster__Ports m = CAIRN__CLUSTER__PORTS__INIT;
    char *names[2][PORTS];
    uint8_t *data = NULL;
    size_t size;
    int rv;

    m.tls_required = names[0];
    m.n_tls_required = names_of(c, required, m.tls_required);
    m.unlocked = names[1];
    m.n_unlocked = names_of(c, unlocked, m.unlocked);
    rv = small_file_encode(PORTS_MAGIC, &m.base, &data, &size);
    rv = rv != 0 ? rv : small_file_replace(c->env, c->id.dir, "ports", data, size);
    free(data);
    if (rv == 0) {
        c->ports.stored = required;
        c->ports.unlocked = unlocked;
    } else if (rv == ERR_NO_SPACE || rv == ERR_BUSY || rv == ERR_NOMEM) {
        log_event(c->env->logger, LOG_WARN, "ports_not_written", "file=%s/ports err=%s", c->id.dir, err_name(rv));
        c->ports.retry_ms = env_now_ms(c->env) + CLUSTER_STARTS_RETRY_MS;
    } else {
        env_write_failed(c->env, "the file of ports", rv); /* I7 */
    }
}

static enum tls_mode configured(const struct cluster *c, unsigned port)
{
    const struct metadata_fsm *m = c->metadata.fsm;
    const char *own;

    if (!c->metadata.confirmed) {
        return c->ports.stored >> port & 1 ? TLS_REQUIRED : TLS_ACCEPTED;
    }
    own = port == PORT_PEERS ? cluster_config_text(m, CLUSTER_CONFIG_PEERS_TLS)
                             : cluster_config_named(m, CLUSTER_CONFIG_LISTENER_TLS, c->ports.all[port].name);
    return tls_mode_of(own != NULL ? own : cluster_config_text(m, CLUSTER_CONFIG_TLS));
}

static bool is_unlocked(const struct cluster *c, const char *listener)
{
    struct listener_policy policy = listener_policy(c, listener, (struct config_changes){});

    return strcmp(policy.authentication, "required") != 0 && strcmp(policy.authorization, "enforce") != 0;
}

void ports_follow(struct cluster *c)
{
    uint32_t required = 0;
    uint32_t unlocked = 0;

    for (unsigned port = 0; port < PORTS; port++) {
        struct cluster_port *p = &c->ports.all[port];
        enum tls_mode mode = p->name != NULL ? configured(c, port) : TLS_OFF;
        required |= (uint32_t)(mode == TLS_REQUIRED) << port;
        unlocked |= (uint32_t)(port != PORT_PEERS && p->name != NULL && is_unlocked(c, p->name)) << port;
        mode = p->guarded ? TLS_REQUIRED : mode;
        if (mode != p->mode && c->ports.followed) {
            log_event(c->env->logger, LOG_INFO, "port_changed", "port=%s tls=%s", p->name, tls_mode_name(mode));
        }
        p->mode = mode;
    }
    c->ports.followed = c->metadata.confirmed;
    if (c->metadata.confirmed && (required != c->ports.stored || unlocked != c->ports.unlocked) &&
        env_now_ms(c->env) >= c->ports.retry_ms) {
        store(c, required, unlocked);
    }
    transport_set_tls(c->transport, c->ports.all[PORT_PEERS].mode, c->certificates.of[TLS_PEER].context);
}

int ports_open(struct cluster *c, const struct cluster_tls_params *params, char *errmsg)
{
    bool any_exposed = false;

    c->ports.insecure = params->insecure || params->library == NULL;
    certificates_open(c, params);
    for (unsigned port = 0; port < PORTS; port++) {
        const struct cluster_certificate *own = &c->certificates.of[port == PORT_PEERS ? TLS_PEER : TLS_SERVER];
        const char *address = port == PORT_PEERS ? transport_address(c->transport) : params->addresses[port];
        struct cluster_port *p = &c->ports.all[port];
        if (address == NULL) {
            continue;
        }
        p->name = port == PORT_PEERS ? "peers" : port == PORT_HTTP ? "http" : c->listeners[port].name;
        p->address = address;
        p->exposed = !address_is_local(address);
        p->guarded = p->exposed && !c->ports.insecure && c->id.guarded;
        any_exposed |= p->exposed;
        /* With files that were refused the node starts: they can be mended while it runs. */
        if (p->guarded && own->context == NULL && own->refusal[0] == '\0') {
            return port_refuse(address, errmsg);
        }
    }
    if (!any_exposed) {
        log_event(c->env->logger, LOG_INFO, "loopback_only",
                  "text=\"only this machine can connect; for others, set listeners, kafka.listeners and peer.listen, "
                  "and either put certificates into tls.dir (cairn cluster cert) or set insecure = true\"");
    }
    load(c);
    ports_follow(c);
    return 0;
}
