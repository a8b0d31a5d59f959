#include "node/service/mirror/mirror_source.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/mirror/mirror_token.h"
#include "node/service/access/service_session.h"
#include "node/service/mirror/mirror_secrets.h"
#include "node/service/service_internal.h"
#include "proto/base/crc32c.h"

typedef Cairn__Native__MirrorSecrets Secrets;

/* ---- connections ---- */

static int set_bootstrap(const Cairn__Native__MirrorSource *source, struct mirror_settings *out, char *errmsg)
{
    size_t at = 0;

    for (size_t i = 0; i < source->n_bootstrap; i++) {
        at += (size_t)snprintf(out->bootstrap + at, sizeof out->bootstrap - at, "%s%s", i > 0 ? "," : "",
                               source->bootstrap[i]);
        if (at >= sizeof out->bootstrap) {
            snprintf(errmsg, ERRMSG_SIZE, "the source's addresses may have at most %d bytes",
                     MIRROR_BOOTSTRAP_SIZE - 1);
            return ERR_CONFIG;
        }
    }
    return 0;
}

static int set_token(struct service *s, const Cairn__Native__MirrorSource *source, const Secrets *secrets,
                     struct mirror_settings *out, char *errmsg)
{
    bool has_oauth = secrets->oauth != NULL && out->sasl == MIRROR_SASL_OAUTHBEARER;

    if (!has_oauth && secrets->aws == NULL) {
        snprintf(errmsg, ERRMSG_SIZE, "the settings for the SASL mechanism %s are missing", source->sasl_mechanism);
        return ERR_CONFIG;
    }
    snprintf(out->user, sizeof out->user, "%s", source->sasl_user);
    return mirror_secrets_token(s, secrets, &out->token, errmsg);
}

static int set_login(struct service *s, const Cairn__Native__MirrorSource *source, const Secrets *secrets,
                     struct mirror_settings *out, char *errmsg)
{
    out->sasl = mirror_sasl_named(source->sasl_mechanism);
    if (out->sasl == MIRROR_SASL_UNKNOWN) {
        snprintf(errmsg, ERRMSG_SIZE, "a mirror cannot log in with the SASL mechanism \"%.64s\"",
                 source->sasl_mechanism);
        return ERR_CONFIG;
    }
    if (out->sasl >= MIRROR_SASL_OAUTHBEARER) {
        return set_token(s, source, secrets, out, errmsg);
    }
    if (strlen(source->sasl_user) >= sizeof out->user || secrets->sasl_password.len >= sizeof out->password) {
        snprintf(errmsg, ERRMSG_SIZE, "a user name may have at most %zu bytes, and a password %zu",
                 sizeof out->user - 1, sizeof out->password - 1);
        return ERR_CONFIG;
    }
    snprintf(out->user, sizeof out->user, "%s", source->sasl_user);
    if (secrets->sasl_password.len > 0) {
        memcpy(out->password, secrets->sasl_password.data, secrets->sasl_password.len);
    }
    return 0;
}

static char *text_of(ProtobufCBinaryData bytes)
{
    return strndup(bytes.len > 0 ? (const char *)bytes.data : "", bytes.len);
}

int mirror_source_connect(struct service *s, const Cairn__Native__MirrorSpec *spec, const Secrets *secrets,
                          struct buf_pool *pool, struct mirror_client **out, char *errmsg)
{
    static const Secrets none = CAIRN__NATIVE__MIRROR_SECRETS__INIT;
    const Cairn__Native__MirrorSource *source = spec->source;
    struct mirror_settings settings = {
        .tls = source->tls, .skip_host_check = source->any_host_name, .ca_pem = source->ca_pem};
    char *certificate;
    char *key;
    int rv;

    if (secrets == NULL) {
        secrets = source->secrets_id == 0 ? &none : mirror_secrets_find(s, source->secrets_id);
    }
    if (secrets == NULL) {
        snprintf(errmsg, ERRMSG_SIZE, "node %u lacks the credentials for the source, and no other node has sent them",
                 service_self(s));
        return ERR_NOT_FOUND;
    }
    snprintf(settings.cluster_id, sizeof settings.cluster_id, "%s", spec->source_cluster_id);
    settings.certificate_pem = certificate = text_of(secrets->certificate_pem);
    settings.key_pem = key = text_of(secrets->key_pem);
    snprintf(errmsg, ERRMSG_SIZE, "%s", err_text(ERR_NOMEM));
    rv = certificate == NULL || key == NULL ? ERR_NOMEM : set_bootstrap(source, &settings, errmsg);
    if (rv == 0) {
        rv = set_login(s, source, secrets, &settings, errmsg);
    }
    if (rv == 0) {
        rv = service_random(s, settings.nonce_key, sizeof settings.nonce_key);
    }
    if (rv == 0) {
        rv = mirror_client_new(s->env, pool, cluster_tls_library(service_cluster(s)), &settings, out, errmsg);
    }
    if (key != NULL) {
        explicit_bzero(key, strlen(key));
    }
    mirror_token_release(settings.token);
    explicit_bzero(&settings, sizeof settings);
    free(certificate);
    free(key);
    return rv;
}

void mirror_source_disconnect(const struct task *t, struct mirror_client **client)
{
    (t->status == TASK_ABANDONED ? mirror_client_abandon : mirror_client_close)(*client);
    *client = NULL;
}

static uint32_t add_text(uint32_t crc, const char *text)
{
    return crc32c(crc, text, strlen(text) + 1);
}

uint64_t mirror_source_connection_version(struct service *s, const Cairn__Native__MirrorSpec *spec)
{
    const Cairn__Native__MirrorSource *source = spec->source;
    uint64_t words[] = {source->tls, source->any_host_name, source->secrets_id,
                        source->secrets_id != 0 && mirror_secrets_find(s, source->secrets_id) != NULL};
    uint32_t crc = crc32c(0, words, sizeof words);

    crc = add_text(add_text(add_text(crc, source->ca_pem), source->sasl_mechanism), source->sasl_user);
    for (size_t i = 0; i < source->n_bootstrap; i++) {
        crc = add_text(crc, source->bootstrap[i]);
    }
    return (uint64_t)crc << 1 | 1;
}

/* ---- requests ---- */

static void request_cancel(struct task_op *op)
{
    mirror_request_release(&container_of(op, struct source_request, op)->request);
}

static void request_done(struct mirror_request *request)
{
    struct source_request *r = container_of(request, struct source_request, request);

    if (task_op_end(&r->op)) {
        r->cb(r->op.task, request);
    }
    if (!r->keeps_response && !mirror_request_active(request)) { /* the callback may have sent it again */
        mirror_request_release(request);
    }
}

void mirror_source_send(struct task *t, struct mirror_client *client, struct source_request *r, source_response_cb *cb)
{
    assert(client != NULL && !mirror_request_active(&r->request));
    r->cb = cb;
    r->request.done = request_done;
    r->request.timeout_ms = r->request.timeout_ms != 0 ? r->request.timeout_ms : MIRROR_SOURCE_TIMEOUT_MS;
    task_op_begin(t, &r->op, request_cancel);
    mirror_send(client, &r->request);
}
