/* Prepares a new connection: ApiVersions, SASL, and a Metadata request that shows which cluster has answered. */
#include <stdio.h>
#include <sys/param.h>

#include "node/mirror/client_internal.h"
#include "proto/auth/oauth_client.h"
#include "proto/base/address.h"
#include "proto/base/mutant.h"
#include "proto/kafka/kafka_error.h"
#include "proto/kafka/messages/api_versions.h"
#include "proto/kafka/messages/metadata.h"
#include "proto/kafka/messages/sasl_authenticate.h"
#include "proto/kafka/messages/sasl_handshake.h"

#define SESSION_USED_PERCENT 80 /* of its lifetime, before the next login */
#define METADATA_VERSION_MIN 4  /* earlier versions may create the topics that they ask for */

static const char *const mechanisms[] = {
    [MIRROR_SASL_NONE] = "",
    [MIRROR_SASL_PLAIN] = "PLAIN",
    [MIRROR_SASL_SCRAM_SHA_256] = "SCRAM-SHA-256",
    [MIRROR_SASL_SCRAM_SHA_512] = "SCRAM-SHA-512",
    [MIRROR_SASL_OAUTHBEARER] = "OAUTHBEARER",
    [MIRROR_SASL_AWS_MSK_IAM] = "AWS_MSK_IAM",
};

enum mirror_sasl mirror_sasl_named(const char *mechanism)
{
    enum mirror_sasl sasl = MIRROR_SASL_NONE;

    while (sasl < MIRROR_SASL_UNKNOWN && strcmp(mechanisms[sasl], mechanism) != 0) {
        sasl++;
    }
    return sasl;
}

static void step(struct mirror_connection *k, enum mirror_connection_state state, int16_t api, int16_t version_min,
                 const void *body)
{
    int16_t version = client_conn_version(k, api, version_min, INT16_MAX);
    int rv;

    k->state = state;
    rv = version < 0 ? ERR_VERSION : client_conn_exchange(k, api, version, body);
    if (rv != 0) {
        client_conn_fail(k, rv, "%s cannot be sent: %s", kafka_api_find(api)->name, err_text(rv));
    }
}

void client_login_begin(struct mirror_connection *k)
{
    struct kafka_api_versions_request m;

    for (size_t i = 0; i < MIRROR_API_KEYS; i++) {
        k->versions[i].max = -1;
    }
    k->versions[KAFKA_API_API_VERSIONS].max = 0; /* every broker knows it */
    kafka_api_versions_request_init(&m);
    step(k, CONNECTION_VERSIONS, KAFKA_API_API_VERSIONS, 0, &m);
}

/* ---- the cluster id ---------------------------------------------------------------------------------------------- */

static void identify(struct mirror_connection *k)
{
    struct kafka_metadata_request m;

    kafka_metadata_request_init(&m);
    m.topics_count = 0;
    m.allow_auto_topic_creation = false;
    step(k, CONNECTION_IDENTIFY, KAFKA_API_METADATA, METADATA_VERSION_MIN, &m);
}

static void identified(struct mirror_connection *k, const struct kafka_metadata_response *m)
{
    const char *expected = k->client->settings.cluster_id;

    if (expected[0] != '\0' && m->cluster_id.length <= 0) {
        client_conn_fail(k, ERR_NOT_FORMED, "the broker does not know its cluster id yet");
        return;
    }
    if (expected[0] != '\0' && !kafka_string_equal(m->cluster_id, kafka_string(expected)) &&
        !MUTANT(MIRROR_IGNORES_CLUSTER_ID)) {
        client_conn_fail(k, ERR_CLUSTER_MISMATCH, "the broker belongs to the cluster %.*s, not to %s",
                         (int)MIN(m->cluster_id.length, 64), m->cluster_id.data, expected);
        return;
    }
    client_learn_brokers(k->client, m);
    client_note_outcome(k->client, k->address, true);
    k->state = CONNECTION_READY;
    k->was_ready = true;
}

/* ---- SASL -------------------------------------------------------------------------------------------------------- */

void client_login_again(struct mirror_connection *k)
{
    struct kafka_sasl_handshake_request m = {.mechanism = kafka_string(mechanisms[k->client->settings.sasl])};

    k->sasl_messages = 0;
    step(k, CONNECTION_MECHANISM, KAFKA_API_SASL_HANDSHAKE, 1, &m);
}

static void authenticate(struct mirror_connection *k, char *message, size_t size)
{
    struct kafka_sasl_authenticate_request m = {.auth_bytes = {(const uint8_t *)message, (int32_t)size}};

    k->sasl_messages++;
    step(k, CONNECTION_AUTHENTICATE, KAFKA_API_SASL_AUTHENTICATE, 0, &m);
    explicit_bzero(message, size);
}

static void mechanism_refused(struct mirror_connection *k, const struct kafka_sasl_handshake_response *m)
{
    char offered[ERRMSG_SIZE / 2] = "none";
    size_t at = 0;

    if (m->error_code != KAFKA_ERROR_UNSUPPORTED_SASL_MECHANISM) {
        client_conn_fail(k, ERR_AUTHENTICATION, "the broker does not expect SASL on this port (%s)",
                         kafka_error_name(m->error_code));
        return;
    }
    for (int32_t i = 0; i < m->mechanisms_count && at < sizeof offered; i++) {
        at += (size_t)snprintf(offered + at, sizeof offered - at, "%s%.*s", i > 0 ? ", " : "",
                               (int)m->mechanisms[i].length, m->mechanisms[i].data);
    }
    client_conn_fail(k, ERR_AUTHENTICATION, "the broker does not offer %s; it offers: %s",
                     mechanisms[k->client->settings.sasl], offered);
}

static const char *host_of(const struct mirror_connection *k, char host[ENV_ADDRESS_MAX])
{
    char port[8];

    return address_split(k->address, host, ENV_ADDRESS_MAX, port, sizeof port) ? host : "";
}

static void send_token(struct mirror_token_wait *wait)
{
    struct mirror_connection *k = container_of(wait, struct mirror_connection, token_wait);
    const struct mirror_settings *settings = &k->client->settings;
    bool bearer = settings->sasl == MIRROR_SASL_OAUTHBEARER;
    char host[ENV_ADDRESS_MAX];
    char errmsg[ERRMSG_SIZE];
    char *message = NULL;
    int rv = mirror_token_sasl(settings->token, host_of(k, host), bearer, &message, errmsg);

    if (rv != 0) {
        client_conn_fail(k, rv, "%s", errmsg);
        return;
    }
    authenticate(k, message, strlen(message));
    oauth_secret_free(message);
}

static void await_token(struct mirror_connection *k)
{
    char host[ENV_ADDRESS_MAX];

    k->state = CONNECTION_TOKEN;
    k->token_wait.done = send_token;
    if (!mirror_token_must_wait(k->client->settings.token, host_of(k, host), &k->token_wait)) {
        send_token(&k->token_wait);
    }
}

static void mechanism_agreed(struct mirror_connection *k, const struct kafka_sasl_handshake_response *m)
{
    const struct mirror_settings *settings = &k->client->settings;
    char message[ACCESS_USER_SIZE + SASL_PASSWORD_SIZE + SCRAM_MESSAGE_SIZE];
    uint8_t nonce[sizeof settings->nonce_key]; /* SCRAM uses its first SCRAM_RANDOM_SIZE bytes */

    if (m->error_code != 0) {
        mechanism_refused(k, m);
        return;
    }
    if (settings->token != NULL) {
        await_token(k);
        return;
    }
    if (settings->sasl == MIRROR_SASL_PLAIN) { /* RFC 4616 */
        int size = snprintf(message, sizeof message, "%c%s%c%s", 0, settings->user, 0, settings->password);
        authenticate(k, message, (size_t)size);
        return;
    }
    k->client->nonces_made++;
    if (scram_hmac(SCRAM_SHA_256, settings->nonce_key, &k->client->nonces_made, sizeof(uint64_t), nonce) != 0) {
        client_conn_fail(k, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
        return;
    }
    scram_client_first(&k->scram, settings->user, nonce, message);
    authenticate(k, message, strlen(message));
}

static void logged_in(struct mirror_connection *k, int64_t lifetime_ms)
{
    /* At least a second, because Kafka refuses more frequent logins. */
    uint64_t used_ms = (uint64_t)MAX(lifetime_ms / 100 * SESSION_USED_PERCENT, 1000);

    k->login_again_ms = lifetime_ms > 0 ? env_now_ms(k->env) + used_ms : 0;
    if (k->was_ready) {
        k->state = CONNECTION_READY;
    } else {
        identify(k);
    }
}

static void login_refused(struct mirror_connection *k, struct kafka_string why)
{
    const struct mirror_settings *settings = &k->client->settings;

    if (settings->token != NULL) {
        mirror_token_refused(settings->token);
    }
    if (settings->user[0] == '\0') {
        client_conn_fail(k, ERR_AUTHENTICATION, "the login with the node's AWS identity was refused: %.*s",
                         (int)why.length, why.data);
    } else {
        client_conn_fail(k, ERR_AUTHENTICATION, "the login as \"%.60s\" was refused: %.*s", settings->user,
                         (int)why.length, why.data);
    }
}

static void authenticated(struct mirror_connection *k, const struct kafka_sasl_authenticate_response *m)
{
    struct mirror_client *c = k->client;
    enum scram_hash hash = c->settings.sasl == MIRROR_SASL_SCRAM_SHA_256 ? SCRAM_SHA_256 : SCRAM_SHA_512;
    bool scram = c->settings.sasl != MIRROR_SASL_PLAIN && c->settings.token == NULL;
    bool challenge = scram && k->sasl_messages == 1;
    const uint8_t *in = m->auth_bytes.data;
    size_t size = (size_t)m->auth_bytes.length;
    char message[SCRAM_MESSAGE_SIZE];
    int rv = 0;

    if (m->error_code != 0) {
        login_refused(k,
                      m->error_message.length > 0 ? m->error_message : kafka_string(kafka_error_name(m->error_code)));
        return;
    }
    if (c->settings.sasl == MIRROR_SASL_OAUTHBEARER && m->auth_bytes.length > 0) { /* RFC 7628, 3.2.2 */
        login_refused(k, (struct kafka_string){.data = (const char *)in, .length = m->auth_bytes.length});
        return;
    }
    if (challenge) {
        rv = scram_client_final(&k->scram, hash, c->settings.password, &c->scram_keys, in, size, message);
    } else if (scram) {
        rv = scram_client_check(&k->scram, hash, in, size);
    }
    if (rv != 0) {
        client_conn_fail(k, ERR_AUTHENTICATION, "the broker's SCRAM message is not valid: %s", err_text(rv));
    } else if (challenge) {
        authenticate(k, message, strlen(message));
    } else {
        logged_in(k, m->session_lifetime_ms);
    }
}

/* ---- versions ---------------------------------------------------------------------------------------------------- */

static void versions_known(struct mirror_connection *k, const struct kafka_api_versions_response *m)
{
    if (m->error_code != 0) {
        client_conn_fail(k, ERR_VERSION, "ApiVersions failed: %s", kafka_error_name(m->error_code));
        return;
    }
    for (int32_t i = 0; i < m->api_keys_count; i++) {
        const struct kafka_api_versions_response_api *api = &m->api_keys[i];
        if (api->api_key >= 0 && api->api_key < MIRROR_API_KEYS) {
            k->versions[api->api_key].min = api->min_version;
            k->versions[api->api_key].max = api->max_version;
        }
    }
    if (k->client->settings.sasl != MIRROR_SASL_NONE) {
        client_login_again(k);
    } else {
        identify(k);
    }
}

void client_login_answered(struct mirror_connection *k, const void *response)
{
    if (k->state == CONNECTION_VERSIONS) {
        versions_known(k, response);
    } else if (k->state == CONNECTION_MECHANISM) {
        mechanism_agreed(k, response);
    } else if (k->state == CONNECTION_AUTHENTICATE) {
        authenticated(k, response);
    } else {
        identified(k, response);
    }
}
