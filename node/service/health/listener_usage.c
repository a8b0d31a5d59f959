/* See listener_usage.h. */
#include "node/service/health/listener_usage.h"

#include <string.h>
#include <sys/param.h>

#include "node/cluster/ports.h"
#include "node/service/access/access_internal.h"
#include "node/service/health/health_internal.h"
#include "proto/auth/jwks.h"
#include "proto/base/address.h"
#include "proto/base/crc32c.h"

static bool is_of_second_issuer(const struct service *s, const struct service_identity *who)
{
    const char *prefix = service_reserved_prefix(&s->guard->params);

    return !service_oauth_enabled(&s->guard->params.oauth) ||
           (prefix != NULL && prefix[0] != '\0' && strncmp(who->principal, prefix, strlen(prefix)) == 0);
}

static void note_success(struct service *s, const struct service_client *client, struct client_activity activity)
{
    const struct service_identity *who = client->who;
    bool has_token = who->proof == SERVICE_PROOF_OAUTHBEARER;
    const bool needs[LISTENER_NEEDS] = {[NEED_CONNECTION] = true,
                                        [NEED_NETWORK] = !address_is_local(client->ctx->address),
                                        [NEED_KAFKA] = activity.is_kafka,
                                        [NEED_PLAINTEXT] = !who->encrypted,
                                        [NEED_TLS] = who->encrypted,
                                        [NEED_HOST_NAME] = who->encrypted,
                                        [NEED_CA] = who->encrypted,
                                        [NEED_CLIENT_CA] = who->proof == SERVICE_PROOF_CERTIFICATE,
                                        [NEED_NO_LOGIN] = who->proof == SERVICE_PROOF_NONE,
                                        [NEED_TOKEN] = has_token && !is_of_second_issuer(s, who),
                                        [NEED_SERVICE_TOKEN] = has_token && is_of_second_issuer(s, who)};
    struct listener_usage *usage = &s->health->usage[client->port];

    for (unsigned use = 0; use <= who->use; use++) {
        for (unsigned need = 0; need < LISTENER_NEEDS; need++) {
            if (needs[need]) {
                usage->clients[use][need].arrived_ms = MAX(usage->clients[use][need].arrived_ms, activity.opened_ms);
                usage->clients[use][need].used_ms = MAX(usage->clients[use][need].used_ms, activity.active_ms);
            }
        }
    }
}

/* Some clients check the certificate only after the handshake, so a client has succeeded when a request is admitted. */
void service_note_client(struct service *s, const struct service_client *client, struct client_activity activity)
{
    if (client->port >= METADATA_LISTENERS_MAX) {
        return;
    }
    if (client->who->admitted) {
        note_success(s, client, activity);
    } else if (client->who->failed) {
        s->health->usage[client->port].login_failed_ms = env_now_ms(s->env);
    } else if (activity.has_ended && activity.began_tls) {
        s->health->usage[client->port].handshake_failed_ms = env_now_ms(s->env);
    }
}

void service_note_referral(struct service *s, const struct service_context *ctx, uint32_t node)
{
    uint32_t n;
    const struct cluster_listener *listeners = cluster_listeners(service_cluster(s), &n);

    for (uint32_t i = 0; node != 0 && i < n; i++) {
        if (strcmp(listeners[i].name, ctx->listener) == 0) {
            s->health->usage[i].referred_ms[node % USAGE_NODE_SLOTS] = env_now_ms(s->env);
        }
    }
}

static uint32_t hash_text(uint32_t hash, const char *text)
{
    return text != NULL ? crc32c(hash, text, strlen(text)) : hash;
}

/* The order of the keys does not matter. */
static uint32_t offer_tokens(struct oauth_keys *k)
{
    const struct jwks *set = oauth_keys_current(k);

    if (set == NULL || set->n == 0 || !service_oauth_enabled(k->params) || k->is_discovered) {
        return 0;
    }
    uint32_t hash =
        hash_text(hash_text(hash_text(0, k->params->issuer), k->params->audience), k->params->subject_claim);

    for (const struct jwks_key *key = set->keys; key < set->keys + set->n; key++) {
        hash += hash_text(hash_text(0, jwks_text(key->json, "n")), jwks_text(key->json, "x"));
    }
    return hash | 1;
}

void listener_offers(struct service *s, unsigned port, uint32_t offers[LISTENER_NEEDS])
{
    struct cluster *cluster = service_cluster(s);
    uint32_t n;
    const struct cluster_listener *l = &cluster_listeners(cluster, &n)[port];
    const struct tls_context *tls = cluster_certificate(cluster, TLS_SERVER)->context;
    enum tls_mode mode = cluster_port(cluster, port)->mode;
    bool has_tls = mode != TLS_OFF && tls_usable(tls, env_wall_ms(s->env));
    uint64_t client_cas = 0;
    char text[ERRMSG_SIZE];

    for (uint32_t i = 0; has_tls && i < tls->n_trusted; i++) {
        client_cas += tls->trusted[i];
    }
    offers[NEED_CONNECTION] = 1;
    offers[NEED_NETWORK] =
        !address_is_local(l->address) && strncmp(l->address, "localhost:", strlen("localhost:")) != 0;
    offers[NEED_KAFKA] = l->kafka;
    offers[NEED_PLAINTEXT] = mode != TLS_REQUIRED;
    offers[NEED_TLS] = has_tls;
    offers[NEED_HOST_NAME] = has_tls && !cluster_certificate_lacks_host(cluster, port, text);
    offers[NEED_CA] = has_tls ? crc32c(0, &tls->issuer, sizeof tls->issuer) | 1 : 0;
    offers[NEED_CLIENT_CA] = client_cas != 0 ? crc32c(0, &client_cas, sizeof client_cas) | 1 : 0;
    offers[NEED_NO_LOGIN] = guard_authentication(s, l->name) != AUTHENTICATION_REQUIRED;
    offers[NEED_TOKEN] = offer_tokens(&s->access->oauth_keys);
    offers[NEED_SERVICE_TOKEN] = offer_tokens(&s->access->services_keys);
}
