#include "node/service/service_identity.h"

#include <stdio.h>
#include <string.h>

#include "proto/base/sha256.h"

const struct service_identity service_identity_node = {.principal = SERVICE_LOCAL_ADMIN, .proof = SERVICE_PROOF_LOCAL};

void service_identity_init(struct service_identity *who)
{
    *who = (struct service_identity){.principal = SERVICE_ANONYMOUS};
}

void service_identity_set_roles(struct service_identity *who, struct role_list *roles)
{
    role_list_release(who->roles);
    who->roles = roles;
}

void service_identity_copy(struct service_identity *to, const struct service_identity *from)
{
    service_identity_set_roles(to, role_list_ref(from->roles));
    *to = *from;
}

void service_identity_release(struct service_identity *who)
{
    service_identity_set_roles(who, NULL);
}

bool service_identity_set(struct service_identity *who, enum service_proof proof, const char *principal)
{
    size_t size = strlen(principal) + 1;

    if (proof != SERVICE_PROOF_LOCAL && !access_principal_valid(principal)) {
        return false;
    }
    memcpy(who->principal, principal, size);
    who->alias[0] = '\0';
    who->proof = proof;
    return true;
}

void service_identity_set_client(struct service_identity *who, const char *id, size_t size)
{
    size_t kept = size < QUOTA_CLIENT_SIZE ? size : QUOTA_CLIENT_SIZE - 1;
    uint8_t digest[SHA256_SIZE];

    memcpy(who->client_id, id, kept);
    who->client_id[kept] = '\0';
    if (kept == size) {
        return;
    }
    sha256_of(id, size, digest);
    for (size_t i = 0; kept + 2 * i + 2 < sizeof who->client_id; i++) {
        snprintf(who->client_id + kept + 2 * i, 3, "%02x", digest[i]);
    }
}

const char *service_proof_name(enum service_proof proof)
{
    static const char *const names[] = {"none",          "local", "certificate", "SCRAM-SHA-256",
                                        "SCRAM-SHA-512", "PLAIN", "OAUTHBEARER"};
    return names[proof];
}
