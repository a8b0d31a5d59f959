/* Checks that required keys are set, and that values fit together. */
#include <inttypes.h>
#include <string.h>

#include "node/config/config_internal.h"
#include "proto/auth/jwt.h"
#include "proto/auth/oidc.h"
#include "proto/auth/scram.h"
#include "raft/env/env_download.h"

#define MSG(...) snprintf(errmsg, CONFIG_ERRMSG_SIZE, __VA_ARGS__)

static const struct cluster_seed *own_seed(const struct config *c)
{
    for (uint32_t i = 0; i < c->cluster_seeds.n; i++) {
        if (c->cluster_seeds.items[i].node == c->node_id) {
            return &c->cluster_seeds.items[i];
        }
    }
    return NULL;
}

const char *config_peer_advertised(const struct config *c)
{
    const struct cluster_seed *own = own_seed(c);
    if (c->peer_advertised[0] != '\0') {
        return c->peer_advertised;
    }
    return own != NULL && config_address_port(own->address) != 0 ? own->address : NULL;
}

const char *config_listener_advertised(const struct config *c, const char *name)
{
    for (uint32_t i = 0; i < c->advertised_listeners.n; i++) {
        if (strcmp(c->advertised_listeners.items[i].name, name) == 0) {
            return c->advertised_listeners.items[i].address;
        }
    }
    return NULL;
}

static int check_required(const struct config *c, char *errmsg)
{
    char value[CONFIG_VALUE_MAX_BYTES];
    char variable[CONFIG_VARIABLE_MAX];
    char allowed[CONFIG_WHY_SIZE];
    for (uint32_t i = 0; i < config_n_keys; i++) {
        const struct config_key *key = &config_keys[i];
        config_value_format(key, c, value);
        if (key->required && value[0] == '\0') {
            config_key_variable(key, variable);
            MSG("%s is not set; set it in the configuration file (%s), with the environment variable %s, or with the "
                "flag --%s; allowed: %s",
                key->name, c->file[0] != '\0' ? c->file : "no configuration file was read", variable, key->name,
                config_key_allowed(key, allowed));
            return ERR_CONFIG;
        }
    }
    return 0;
}

/* Other nodes connect to the address that cluster.seeds lists for this node. So it must be reachable there. */
static int check_own_seed(const struct config *c, const struct cluster_seed *own, char *errmsg)
{
    uint32_t listen_port = config_address_port(c->peer_listen);
    if (c->peer_advertised[0] != '\0') {
        if (strcmp(c->peer_advertised, own->address) == 0) {
            return 0;
        }
        MSG("peer.advertised = %s: cluster.seeds lists this node (%" PRIu32
            ") with the address %s; the two must be the same",
            c->peer_advertised, c->node_id, own->address);
        return ERR_CONFIG;
    }
    if (strcmp(c->peer_listen, own->address) == 0 ||
        (config_address_wildcard(c->peer_listen) && listen_port == config_address_port(own->address))) {
        return 0;
    }
    MSG("peer.listen = %s: cluster.seeds lists this node (%" PRIu32
        ") with the address %s; use the same address here, or 0.0.0.0 with the same port. If other nodes reach this "
        "one through NAT, set peer.advertised = %s instead",
        c->peer_listen, c->node_id, own->address, own->address);
    return ERR_CONFIG;
}

static int check_peers(const struct config *c, char *errmsg)
{
    const struct cluster_seed *own = own_seed(c);
    for (uint32_t i = 0; i < c->cluster_seeds.n; i++) {
        const struct cluster_seed *seed = &c->cluster_seeds.items[i];
        bool nowhere = config_address_port(seed->address) == 0 && (seed != own || c->cluster_seeds.n > 1);
        if (nowhere || config_address_wildcard(seed->address)) {
            MSG("cluster.seeds = %" PRIu32
                "@%s: nobody can connect there; allowed: the address that other nodes use to connect to it",
                seed->node, seed->address);
            return ERR_CONFIG;
        }
    }
    if (config_address_wildcard(c->peer_advertised)) {
        MSG("peer.advertised = %s: nobody can connect there; allowed: the address that other nodes use to connect to "
            "this one",
            c->peer_advertised);
        return ERR_CONFIG;
    }
    if (own != NULL) {
        return check_own_seed(c, own, errmsg);
    }
    if (c->peer_advertised[0] == '\0' && config_address_wildcard(c->peer_listen)) {
        MSG("peer.listen = %s: other nodes cannot connect to this address; set peer.advertised to one that they "
            "can use",
            c->peer_listen);
        return ERR_CONFIG;
    }
    return 0;
}

/* Both kinds of listeners are counted in one sequence, because their names and addresses must all differ. */
static uint32_t listeners_count(const struct config *c)
{
    return c->listeners.n + c->kafka_listeners.n;
}

static const struct cluster_listener *listener_at(const struct config *c, uint32_t i, const char **key)
{
    bool kafka = i >= c->listeners.n;
    *key = kafka ? "kafka.listeners" : "listeners";
    return kafka ? &c->kafka_listeners.items[i - c->listeners.n] : &c->listeners.items[i];
}

static int check_listener(const struct config *c, uint32_t i, char *errmsg)
{
    const char *key;
    const char *ignored;
    const struct cluster_listener *l = listener_at(c, i, &key);
    const char *same = strcmp(l->address, c->peer_listen) == 0 ? "peer.listen" : NULL;
    if (config_address_wildcard(l->address) && config_listener_advertised(c, l->name) == NULL) {
        MSG("%s = %s@%s: clients cannot connect to this address; set advertised.listeners = %s@host:port to one that "
            "they can use",
            key, l->name, l->address, l->name);
        return ERR_CONFIG;
    }
    for (uint32_t j = 0; j < i; j++) {
        const struct cluster_listener *other = listener_at(c, j, &ignored);
        if (strcmp(l->name, other->name) == 0) {
            MSG("%s = %s@%s: another listener has this name; each needs its own", key, l->name, l->address);
            return ERR_CONFIG;
        }
        if (same == NULL && strcmp(l->address, other->address) == 0) {
            same = other->name;
        }
    }
    if (same != NULL && config_address_port(l->address) != 0) {
        MSG("%s = %s@%s: %s has the same address; each needs its own", key, l->name, l->address, same);
        return ERR_CONFIG;
    }
    return 0;
}

static bool listener_known(const struct config *c, const char *name)
{
    const char *ignored;
    for (uint32_t i = 0; i < listeners_count(c); i++) {
        if (strcmp(listener_at(c, i, &ignored)->name, name) == 0) {
            return true;
        }
    }
    return false;
}

static int check_listeners(const struct config *c, char *errmsg)
{
    if (listeners_count(c) > METADATA_LISTENERS_MAX) {
        MSG("kafka.listeners = %s@%s ...: listeners and kafka.listeners together have more than %d entries, the limit",
            c->kafka_listeners.items[0].name, c->kafka_listeners.items[0].address, METADATA_LISTENERS_MAX);
        return ERR_CONFIG;
    }
    for (uint32_t i = 0; i < listeners_count(c); i++) {
        int rv = check_listener(c, i, errmsg);
        if (rv != 0) {
            return rv;
        }
    }
    for (uint32_t i = 0; i < c->advertised_listeners.n; i++) {
        const struct cluster_listener *l = &c->advertised_listeners.items[i];
        bool known = listener_known(c, l->name);
        if (!known || config_address_wildcard(l->address)) {
            MSG("advertised.listeners = %s@%s: %s", l->name, l->address,
                known ? "nobody can connect there; allowed: the address that clients use to connect to it"
                      : "no listener has this name; allowed: the names in listeners and kafka.listeners");
            return ERR_CONFIG;
        }
    }
    return 0;
}

static int check_sizes(const struct config *c, char *errmsg)
{
    char value[CONFIG_SIZE_TEXT];
    char limit[CONFIG_SIZE_TEXT];
    bool per_directory = c->n_log_dirs > 0 && c->origin[CONFIG_PLACE_log_max_bytes].automatic;
    uint64_t log_min = c->shards * (c->log_reserve_bytes + 4 * c->log_file_bytes);
    if (c->log_file_bytes % 4096 != 0) {
        MSG("log.file.bytes = %" PRIu64 ": not a multiple of 4k; allowed: for example 64M", c->log_file_bytes);
        return ERR_CONFIG;
    }
    if (c->log_max_bytes < log_min && !per_directory) {
        config_size_format(c->log_max_bytes, value);
        config_size_format(log_min, limit);
        MSG("log.max.bytes = %s: too small; allowed: at least %s (shards * (log.reserve.bytes + 4 * "
            "log.file.bytes))",
            value, limit);
        return ERR_CONFIG;
    }
    if (c->cache_bytes > c->memory_max_bytes / 2) {
        config_size_format(c->cache_bytes, value);
        config_size_format(c->memory_max_bytes / 2, limit);
        MSG("cache.bytes = %s: too large; allowed: at most %s (half of memory.max.bytes)", value, limit);
        return ERR_CONFIG;
    }
    if (c->bucket_cache_bytes > c->memory_max_bytes / 2) {
        config_size_format(c->bucket_cache_bytes, value);
        config_size_format(c->memory_max_bytes / 2, limit);
        MSG("bucket.cache.bytes = %s: too large; allowed: at most %s (half of memory.max.bytes)", value, limit);
        return ERR_CONFIG;
    }
    return 0;
}

int config_resolve_shards(struct config *c, uint32_t stored, char *errmsg)
{
    bool automatic = c->origin[CONFIG_PLACE_shards].automatic;

    if (!automatic && (c->origin[CONFIG_PLACE_shards].source != CONFIG_DEFAULT || stored == 0)) {
        return 0;
    }
    c->shards = stored > 0 ? stored : config_shards_auto(c);
    int rv = check_sizes(c, errmsg);
    if (rv != 0) {
        size_t n = strlen(errmsg);
        snprintf(errmsg + n, CONFIG_ERRMSG_SIZE - n, "; shards%s is %" PRIu32 " on this node",
                 automatic ? " = auto" : "", c->shards);
    }
    return rv;
}

static int check_users(const struct config *c, char *errmsg)
{
    struct scram_verifier verifier;

    if ((c->admin_user[0] != '\0' || c->admin_verifier[0] != '\0') &&
        (!access_user_valid(c->admin_user) || !scram_parse(c->admin_verifier, &verifier))) {
        MSG("admin.user needs a user's name, and admin.verifier what `cairn user verifier` prints; a password is not "
            "allowed there");
        return ERR_CONFIG;
    }
    if ((c->oauth_keys_file[0] != '\0' || c->oauth_jwks_url[0] != '\0') &&
        (c->oauth_issuer[0] == '\0' || c->oauth_audience[0] == '\0')) {
        MSG("%s needs oauth.issuer and oauth.audience, or tokens for other services would count",
            c->oauth_jwks_url[0] != '\0' ? "sasl.oauthbearer.jwks.endpoint.url" : "oauth.keys.file");
        return ERR_CONFIG;
    }
    if (c->oauth_jwks_url[0] != '\0' && !env_download_url_valid(c->oauth_jwks_url)) {
        MSG("sasl.oauthbearer.jwks.endpoint.url must be an https:// or http:// URL; for a file, use oauth.keys.file");
        return ERR_CONFIG;
    }
    if (c->oauth_jwks_ca_file[0] != '\0' && strncmp(c->oauth_jwks_url, "https://", 8) != 0 &&
        c->oidc_client_id[0] == '\0') {
        MSG("oauth.jwks.ca.file needs an https:// URL in sasl.oauthbearer.jwks.endpoint.url");
        return ERR_CONFIG;
    }
    return 0;
}

/* The console is at "/", and loads its files from relative addresses. A proxy may put a prefix before that. */
static bool can_be_console(const char *url)
{
    const char *last = (const char *)memrchr(url, '/', strcspn(url, "?")) + 1;
    size_t n = strcspn(last, "?");

    return n == 0 || last == strstr(url, "//") + 2 || (n == strlen("index.html") && memcmp(last, "index.html", n) == 0);
}

static int check_login(const struct config *c, char *errmsg)
{
    if (c->login_client_id[0] == '\0') {
        return 0;
    }
    if (c->oauth_keys_file[0] == '\0' && c->oauth_jwks_url[0] == '\0') {
        MSG("oauth.login.client.id needs sasl.oauthbearer.jwks.endpoint.url or oauth.keys.file to verify its tokens");
        return ERR_CONFIG;
    }
    if (!oidc_url_valid(c->oauth_issuer)) {
        MSG("oauth.login.client.id needs an https:// URL in oauth.issuer; http:// is allowed only for this machine");
        return ERR_CONFIG;
    }
    return 0;
}

static int check_services(const struct config *c, char *errmsg)
{
    bool has_keys = c->services_keys_file[0] != '\0' || c->services_jwks_url[0] != '\0';

    if (has_keys != (c->services_issuer[0] != '\0') || has_keys != (c->services_audience[0] != '\0')) {
        MSG("a second issuer needs oauth.services.issuer, oauth.services.audience, and oauth.services.jwks.url or "
            "oauth.services.keys.file");
        return ERR_CONFIG;
    }
    if (has_keys && strcmp(c->services_issuer, c->oauth_issuer) == 0) {
        MSG("oauth.services.issuer must differ from oauth.issuer; for another audience, add it to oauth.audience");
        return ERR_CONFIG;
    }
    if (c->services_jwks_url[0] != '\0' && !env_download_url_valid(c->services_jwks_url)) {
        MSG("oauth.services.jwks.url must be an https:// or http:// URL; for a file, use oauth.services.keys.file");
        return ERR_CONFIG;
    }
    if (c->services_jwks_ca_file[0] != '\0' && strncmp(c->services_jwks_url, "https://", 8) != 0) {
        MSG("oauth.services.jwks.ca.file needs an https:// URL in oauth.services.jwks.url");
        return ERR_CONFIG;
    }
    if (!oauth_is_printable(c->services_prefix)) {
        MSG("oauth.services.prefix must be printable ASCII");
        return ERR_CONFIG;
    }
    return 0;
}

/* Whoever can alter a download of keys can log in as any user. The message has no URL, which may contain a password. */
static int check_keys_url(const struct config *c, const char *key, const char *url, char *errmsg)
{
    char origin[OIDC_URL_SIZE];

    if (c->insecure || strncmp(url, "http://", strlen("http://")) != 0) {
        return 0;
    }
    const char *host = url + strlen("http://");
    const char *end = host + strcspn(host, "/?#");
    const char *at = memchr(host, '@', (size_t)(end - host));
    if (at != NULL) {
        host = at + 1;
    }
    (void)snprintf(origin, sizeof origin, "http://%.*s", (int)(end - host), host);
    if (oidc_url_valid(origin)) {
        return 0;
    }
    MSG("%s has http://, so anybody on the network path could supply keys and log in. Use https:// or a file of keys, "
        "or accept that with insecure = true",
        key);
    return ERR_CONFIG;
}

static int check_oidc(const struct config *c, char *errmsg)
{
    const struct {
        const char *key;
        const char *url;
        bool is_required;
    } urls[] = {{"oauth.issuer", c->oauth_issuer, true},
                {"console.oidc.redirect.url", c->oidc_redirect_url, true},
                {"console.oidc.authorization.url", c->oidc_authorization_url, false},
                {"console.oidc.token.url", c->oidc_token_url, false}};

    if (c->oidc_client_id[0] == '\0' && c->oidc_redirect_url[0] != '\0') {
        MSG("console.oidc.redirect.url needs console.oidc.client.id");
        return ERR_CONFIG;
    }
    if (c->oidc_client_id[0] == '\0') {
        return 0;
    }
    for (size_t i = 0; i < sizeof urls / sizeof urls[0]; i++) {
        if ((urls[i].is_required || urls[i].url[0] != '\0') && !oidc_url_valid(urls[i].url)) {
            MSG("console.oidc.client.id needs an https:// URL in %s, without a user or a fragment; http:// is allowed "
                "only for this machine",
                urls[i].key);
            return ERR_CONFIG;
        }
    }
    if (!can_be_console(c->oidc_redirect_url)) {
        MSG("console.oidc.redirect.url must be the console's own address, which ends with a slash: https://HOST/, or "
            "https://HOST/PREFIX/ behind a proxy. There is no callback path");
        return ERR_CONFIG;
    }
    if (jwt_audience_listed(c->oauth_audience, c->oidc_client_id)) {
        MSG("console.oidc.client.id must differ from oauth.audience, or ID tokens would count as access tokens: "
            "register another client for the console");
        return ERR_CONFIG;
    }
    return 0;
}

int config_check(const struct config *c, char *errmsg)
{
    int rv = check_required(c, errmsg);
    if (rv == 0) {
        rv = check_peers(c, errmsg);
    }
    if (rv == 0) {
        rv = check_listeners(c, errmsg);
    }
    if (rv == 0) {
        rv = config_check_dirs(c, errmsg);
    }
    if (rv == 0) {
        rv = check_sizes(c, errmsg);
    }
    if (rv == 0) {
        rv = check_users(c, errmsg);
    }
    if (rv == 0) {
        rv = check_oidc(c, errmsg);
    }
    if (rv == 0) {
        rv = check_login(c, errmsg);
    }
    if (rv == 0) {
        rv = check_services(c, errmsg);
    }
    if (rv == 0) {
        rv = check_keys_url(c, "sasl.oauthbearer.jwks.endpoint.url", c->oauth_jwks_url, errmsg);
    }
    if (rv == 0) {
        rv = check_keys_url(c, "oauth.services.jwks.url", c->services_jwks_url, errmsg);
    }
    if (rv == 0 && c->raft_election_timeout_ms <= 2 * c->raft_heartbeat_ms) {
        MSG("raft.election.timeout.ms = %" PRIu32 ": too short; allowed: more than %" PRIu32
            " (twice raft.heartbeat.ms)",
            c->raft_election_timeout_ms, 2 * c->raft_heartbeat_ms);
        rv = ERR_CONFIG;
    }
    /* A follower waits for five unanswered election timeouts at most (ASKS_MAX in raft/group). */
    if (rv == 0 && c->raft_failure_detection_ms > 800 &&
        c->raft_failure_detection_ms > 5 * c->raft_election_timeout_ms) {
        MSG("raft.election.timeout.ms = %" PRIu32 ": too short; allowed: at least %" PRIu32
            " (a fifth of raft.failure.detection.ms)",
            c->raft_election_timeout_ms, (c->raft_failure_detection_ms + 4) / 5);
        rv = ERR_CONFIG;
    }
    if (rv == 0 && c->group_session_timeout_min_ms > c->group_session_timeout_max_ms) {
        MSG("group.min.session.timeout.ms = %" PRIu32 ": too long; allowed: at most %" PRIu32
            " (group.max.session.timeout.ms)",
            c->group_session_timeout_min_ms, c->group_session_timeout_max_ms);
        rv = ERR_CONFIG;
    }
    return rv;
}
