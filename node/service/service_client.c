#include "node/service/service_client.h"

#include <stdio.h>
#include <string.h>

#include "node/fsm/metadata/cluster_config.h"
#include "node/service/service_internal.h"
#include "proto/tls/tls_name.h"

static enum tls_mode mode_of(const struct service *s, const struct service_client *client)
{
    return client->port == SERVICE_PORT_ADMIN ? TLS_OFF : cluster_port(service_cluster(s), client->port)->mode;
}

static const char *rules_of(const struct service *s)
{
    return cluster_config_text(service_metadata(s), CLUSTER_CONFIG_TLS_PRINCIPAL_RULES);
}

const struct tls_context *service_client_context(const struct service *s, const struct service_client *client)
{
    return mode_of(s, client) != TLS_OFF ? cluster_certificate(service_cluster(s), TLS_SERVER)->context : NULL;
}

static bool take_certificate(const struct service *s, struct service_client *client, const struct tls_session *tls,
                             char *reason)
{
    struct service_identity *who = client->who;
    char principal[SERVICE_PRINCIPAL_SIZE];

    if (!cluster_metadata_confirmed(service_cluster(s))) {
        snprintf(reason, ERRMSG_SIZE, "this node has just started, and does not know tls.principal.rules yet");
        return false;
    }
    snprintf(reason, ERRMSG_SIZE, "tls.principal.rules give no user for its certificate %.180s", client->certificate);
    if (!tls_name_map(rules_of(s), tls->name, principal, sizeof principal) ||
        !service_identity_set(who, SERVICE_PROOF_CERTIFICATE, principal)) {
        return tls->has_no_subject; /* such a client stays anonymous, and may still log in */
    }
    if (tls->kafka_name[0] != '\0' &&
        tls_name_map_as(rules_of(s), tls->name, tls->kafka_name, principal, sizeof principal) &&
        strcmp(principal, who->principal) != 0) {
        snprintf(who->alias, sizeof who->alias, "%s", principal);
    }
    return true;
}

bool service_client_enter(struct service *s, struct service_client *client, const struct tls_session *tls, char *reason)
{
    client->who->encrypted = tls != NULL;
    client->certificate = tls != NULL ? tls->name : "";
    if (client->port == SERVICE_PORT_ADMIN) {
        (void)service_identity_set(client->who, SERVICE_PROOF_LOCAL, SERVICE_LOCAL_ADMIN);
    }
    if ((client->certificate[0] != '\0' && !take_certificate(s, client, tls, reason)) ||
        !service_client_stays(s, client, reason)) {
        return false;
    }
    client->entered_ms = env_now_ms(s->env);
    list_push_back(&s->clients, &client->link);
    return true;
}

void service_client_leave(struct service *s, const struct service_client *client)
{
    s->hooks.client_left(s, client);
}

bool service_client_keeps_name(const struct service_client *client, const char *rules)
{
    char principal[SERVICE_PRINCIPAL_SIZE];

    return client->who->proof != SERVICE_PROOF_CERTIFICATE ||
           (tls_name_map(rules, client->certificate, principal, sizeof principal) &&
            strcmp(principal, client->who->principal) == 0);
}

bool service_client_stays(const struct service *s, const struct service_client *client, char *reason)
{
    enum tls_mode mode = mode_of(s, client);

    if (mode == (client->who->encrypted ? TLS_OFF : TLS_REQUIRED)) {
        snprintf(reason, ERRMSG_SIZE, "TLS is %s on listener %s", tls_mode_name(mode), client->ctx->listener);
        return false;
    }
    if (!service_client_keeps_name(client, rules_of(s))) {
        snprintf(reason, ERRMSG_SIZE, "tls.principal.rules now give another user for its certificate, or none");
        return false;
    }
    return true;
}
