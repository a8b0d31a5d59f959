#include "raft/env/s3/s3_credentials.h"

#include <openssl/crypto.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "raft/env/s3/s3_profile.h"

#define RENEW_BEFORE_MS 300000      /* AWS has new keys at least five minutes before the old ones expire */
#define RENEW_PAUSE_MS 30000        /* between renewals, while the keys are valid */
#define RENEW_EARLY_TIMEOUT_MS 2000 /* such a renewal delays a request that does not need it */
#define RENEW_TIMEOUT_MS 10000

enum setting {
    KEY_ID,
    SOURCE,
    TOKEN_FILE,
    SECRET,
    TOKEN,
    CA_BUNDLE,
    METADATA_ENDPOINT,
    ROLE_ARN,
    EXTERNAL_ID,
    STS_ENDPOINT
};

static const struct s3_settings settings = {
    .names = {[KEY_ID] = "AWS_ACCESS_KEY_ID",
              [SOURCE] = "credential_source",
              [TOKEN_FILE] = "AWS_WEB_IDENTITY_TOKEN_FILE",
              [SECRET] = "AWS_SECRET_ACCESS_KEY",
              [TOKEN] = "AWS_SESSION_TOKEN",
              [CA_BUNDLE] = "AWS_CA_BUNDLE",
              [METADATA_ENDPOINT] = "AWS_EC2_METADATA_SERVICE_ENDPOINT",
              [ROLE_ARN] = "AWS_ROLE_ARN",
              [EXTERNAL_ID] = "external_id",
              [STS_ENDPOINT] = "AWS_ENDPOINT_URL_STS"},
    .n_sources = TOKEN_FILE + 1,
};

/* Where the keys come from. */
struct plan {
    enum { FROM_KEYS, FROM_INSTANCE, FROM_CONTAINER, FROM_WEB_IDENTITY } source;
    const struct s3_keys *keys; /* FROM_KEYS */
    const char *web_role;       /* FROM_WEB_IDENTITY, like the next one */
    const char *token_file;
    const char *assumed_role; /* the keys of the source only serve to assume this one; NULL: none */
    const char *region;
    const struct s3_profile *profile;
};

static bool copy_key(char *out, size_t size, const char *text)
{
    for (const char *p = text; *p != '\0'; p++) {
        if (*p < ' ' || *p > '~') {
            return false;
        }
    }
    return (size_t)snprintf(out, size, "%s", text) < size;
}

bool s3_keys_set(struct s3_keys *keys, const char *id, const char *secret, const char *token)
{
    return id != NULL && secret != NULL && id[0] != '\0' && secret[0] != '\0' &&
           copy_key(keys->id, sizeof keys->id, id) && copy_key(keys->secret, sizeof keys->secret, secret) &&
           copy_key(keys->token, sizeof keys->token, token != NULL ? token : "");
}

/* ---- temporary keys ---- */

/* Called with the mutex, which it releases meanwhile. The result goes to @from, not to c->call. */
static void renew(struct s3_credentials *from, struct s3_connection *c, s3_fetch_cb *fetch, const void *data)
{
    struct env_bucket_call *call = c->call;
    uint32_t source = from->role_source;
    struct s3_keys keys = {0};

    c->timeout_ms = call->wall_ms < from->expires_ms ? RENEW_EARLY_TIMEOUT_MS : RENEW_TIMEOUT_MS;
    from->renewing = true;
    pthread_mutex_unlock(&from->mutex);
    int64_t expires_ms = fetch(c, data, &keys);
    pthread_mutex_lock(&from->mutex);
    c->timeout_ms = 0;
    from->renewing = false;
    from->renewal = (struct s3_renewal){call->wall_ms, call->status, call->retry, ""};
    memcpy(from->renewal.errmsg, call->errmsg, sizeof from->renewal.errmsg);
    if (expires_ms != 0) {
        from->role_keys = keys;
        from->role_source = source;
        from->expires_ms = expires_ms;
    }
    pthread_cond_broadcast(&from->renewed);
    env_bucket_call_fail(call, 0, false, "%s", "");
    OPENSSL_cleanse(&keys, sizeof keys);
}

bool s3_credentials_temporary(struct s3_credentials *from, struct s3_connection *c, uint32_t source, s3_fetch_cb *fetch,
                              const void *data, struct s3_keys *keys)
{
    const struct s3_renewal *last = &from->renewal;
    int64_t now_ms = c->call->wall_ms;

    pthread_mutex_lock(&from->mutex);
    if (source != from->role_source) {
        from->role_source = source;
        from->expires_ms = 0;
    }
    bool is_due = now_ms >= from->expires_ms - RENEW_BEFORE_MS && llabs(now_ms - last->began_ms) >= RENEW_PAUSE_MS;
    if (!from->renewing && (is_due || now_ms >= from->expires_ms)) {
        renew(from, c, fetch, data);
    }
    while (from->renewing && now_ms >= from->expires_ms) {
        pthread_cond_wait(&from->renewed, &from->mutex);
    }
    if (last->status != 0 && now_ms >= from->expires_ms) {
        env_bucket_call_fail(c->call, last->status, last->retry, "%s", last->errmsg);
    } else if (last->status != 0) {
        (void)snprintf(c->call->warning, sizeof c->call->warning,
                       "the credentials expire in %d s, and cannot be renewed: %.180s",
                       (int)((from->expires_ms - now_ms) / 1000), last->errmsg);
    }
    *keys = from->role_keys;
    pthread_mutex_unlock(&from->mutex);
    return c->call->status == 0;
}

/* ---- the choice of a source ---- */

static const char *variable(enum setting setting)
{
    return s3_variable(settings.names[setting]);
}

static const char *in_file_or_variable(const struct s3_profile *p, enum setting setting)
{
    return p->values[setting] != NULL ? p->values[setting] : variable(setting);
}

static int64_t fetch_keys(struct s3_connection *c, const void *data, struct s3_keys *keys)
{
    const struct plan *plan = data;
    const char *sts = in_file_or_variable(plan->profile, STS_ENDPOINT);
    int64_t expires_ms = INT64_MAX;

    if (plan->source == FROM_INSTANCE) {
        expires_ms = s3_role_of_instance(c, in_file_or_variable(plan->profile, METADATA_ENDPOINT), keys);
    } else if (plan->source == FROM_CONTAINER) {
        expires_ms = s3_role_of_container(c, keys);
    } else if (plan->source == FROM_WEB_IDENTITY) {
        expires_ms = s3_role_of_web_identity(c, sts, plan->region, plan->web_role, plan->token_file, keys);
    } else {
        *keys = *plan->keys;
    }
    if (expires_ms == 0 || plan->assumed_role == NULL) {
        return expires_ms;
    }
    return s3_role_assume(c, sts, plan->region, plan->assumed_role, NULL, plan->profile->values[EXTERNAL_ID], keys);
}

/* In the order of AWS's SDKs. These functions return what is wrong, or NULL. */
static const char *plan_from_environment(struct plan *plan, struct s3_keys *keys)
{
    if (s3_keys_set(keys, variable(KEY_ID), variable(SECRET), variable(TOKEN))) {
        plan->source = FROM_KEYS;
    } else if (variable(KEY_ID) != NULL) {
        return "AWS_SECRET_ACCESS_KEY is not set, or a key in the environment is too long or not printable ASCII";
    } else if (variable(TOKEN_FILE) != NULL && variable(ROLE_ARN) != NULL) {
        plan->source = FROM_WEB_IDENTITY;
        plan->web_role = variable(ROLE_ARN);
        plan->token_file = variable(TOKEN_FILE);
    } else if (s3_variable(S3_CONTAINER_RELATIVE_URI) != NULL || s3_variable(S3_CONTAINER_FULL_URI) != NULL) {
        plan->source = FROM_CONTAINER;
    } else {
        return "the environment has no AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, and no role of EKS or ECS";
    }
    return NULL;
}

static const char *plan_from_source(struct plan *plan, const char *source, struct s3_keys *keys)
{
    if (strcmp(source, "Environment") == 0) {
        return plan_from_environment(plan, keys);
    }
    if (strcmp(source, "EcsContainer") == 0) {
        plan->source = FROM_CONTAINER;
    } else if (strcmp(source, "Ec2InstanceMetadata") == 0) {
        plan->source = FROM_INSTANCE;
    } else {
        return "credential_source must be Environment, EcsContainer or Ec2InstanceMetadata";
    }
    return NULL;
}

static const char *plan_from_file(struct plan *plan, struct s3_keys *keys)
{
    const char *const *v = plan->profile->values;

    if (s3_profile_sources(plan->profile, &settings) > 1) {
        return "set only one of aws_access_key_id, credential_source and web_identity_token_file";
    }
    if (v[SOURCE] != NULL) {
        plan->assumed_role = v[ROLE_ARN];
        return plan_from_source(plan, v[SOURCE], keys);
    }
    if ((v[TOKEN_FILE] != NULL) != (v[ROLE_ARN] != NULL)) {
        return "role_arn and web_identity_token_file work only together; role_arn also works with credential_source";
    }
    if (v[TOKEN_FILE] != NULL) {
        plan->source = FROM_WEB_IDENTITY;
        plan->web_role = v[ROLE_ARN];
        plan->token_file = v[TOKEN_FILE];
        return NULL;
    }
    if (v[KEY_ID] == NULL || v[SECRET] == NULL) {
        return v[KEY_ID] == NULL ? "aws_access_key_id is missing" : "aws_secret_access_key is missing";
    }
    return s3_keys_set(keys, v[KEY_ID], v[SECRET], v[TOKEN]) ? NULL : "a key is too long, or is not printable ASCII";
}

static bool follow_plan(struct s3_credentials *from, struct s3_connection *c, struct plan *plan, struct s3_keys *keys)
{
    const char *fault = from->file[0] != '\0' ? plan_from_file(plan, keys) : plan_from_environment(plan, keys);

    if (fault != NULL && from->file[0] != '\0') {
        env_bucket_call_fail(c->call, ERR_FORBIDDEN, false, "credentials file %s: %s", from->file, fault);
    } else if (fault != NULL) {
        env_bucket_call_fail(c->call, ERR_FORBIDDEN, false,
                             "no S3 credentials: bucket.credentials.file is not set in cairnd.conf, and %s", fault);
    } else if (plan->source != FROM_KEYS || plan->assumed_role != NULL) {
        return s3_credentials_temporary(from, c, plan->profile->checksum, fetch_keys, plan, keys);
    }
    return fault == NULL;
}

bool s3_credentials_get(struct s3_credentials *from, struct s3_connection *c, const char *region, struct s3_keys *keys,
                        char *ca_file)
{
    struct s3_profile p;
    struct plan plan = {.source = FROM_KEYS, .keys = keys, .region = region, .profile = &p};
    bool ok = s3_profile_read(c, from->file, &settings, &p);

    s3_connection_trust(c, in_file_or_variable(&p, CA_BUNDLE), ca_file);
    ok = ok && follow_plan(from, c, &plan, keys);
    s3_profile_free(&p);
    return ok;
}

void s3_credentials_init(struct s3_credentials *from, const char *file)
{
    pthread_mutex_init(&from->mutex, NULL);
    pthread_cond_init(&from->renewed, NULL);
    (void)snprintf(from->file, sizeof from->file, "%s", file != NULL ? file : "");
}

void s3_credentials_destroy(struct s3_credentials *from)
{
    pthread_mutex_destroy(&from->mutex);
    pthread_cond_destroy(&from->renewed);
}

void s3_credentials_expire(struct s3_credentials *from)
{
    pthread_mutex_lock(&from->mutex);
    from->expires_ms = 0;
    pthread_mutex_unlock(&from->mutex);
}
