#include "raft/env/s3/s3_credentials.h"

#include <openssl/crypto.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "proto/base/aws_config.h"

#define RENEW_BEFORE_MS 300000      /* AWS has new keys at least five minutes before the old ones expire */
#define RENEW_PAUSE_MS 30000        /* between renewals, while the keys are valid */
#define RENEW_EARLY_TIMEOUT_MS 2000 /* such a renewal delays a request that does not need it */
#define RENEW_TIMEOUT_MS 10000

/* Where the keys come from. */
struct plan {
    enum { FROM_KEYS, FROM_INSTANCE, FROM_CONTAINER, FROM_WEB_IDENTITY } source;
    struct s3_keys *keys;     /* FROM_KEYS */
    struct aws_identity web;  /* FROM_WEB_IDENTITY */
    struct aws_identity role; /* with a role_arn, the keys of the source only serve to assume that */
    const char *region;
    const char *passed_over; /* why the profile that the environment asks for is not used; NULL: it is */
    struct aws_config config;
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
    from->renewal = (struct s3_renewal){call->wall_ms, call->status, call->retry, call->retry_after_ms, ""};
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
        from->renewal.retry_after_ms = 0;
    }
    int64_t since_ms = llabs(now_ms - last->began_ms);
    bool must_wait = last->status != 0 && since_ms < last->retry_after_ms;
    bool is_due = now_ms >= from->expires_ms - RENEW_BEFORE_MS && since_ms >= RENEW_PAUSE_MS;
    if (!from->renewing && !must_wait && (is_due || now_ms >= from->expires_ms)) {
        renew(from, c, fetch, data);
    }
    while (from->renewing && now_ms >= from->expires_ms) {
        pthread_cond_wait(&from->renewed, &from->mutex);
    }
    if (last->status != 0 && now_ms >= from->expires_ms) {
        env_bucket_call_fail(c->call, last->status, last->retry, "%s", last->errmsg);
        c->call->retry_after_ms = last->retry_after_ms;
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

/* Without an endpoint, STS is asked in the bucket's region. The SDKs sign for another endpoint with their own region,
 * but a store that has its own STS, such as MinIO, expects the bucket's. */
static int64_t assume_role(struct s3_connection *c, const struct plan *plan, const char *sts, struct s3_keys *keys)
{
    const struct aws_identity *role = &plan->role;
    const char *own = aws_config_region(&plan->config);

    if (sts != NULL && own != NULL && s3_is_region(own) && strcmp(own, plan->region) != 0) {
        int64_t expires_ms = s3_role_assume(c, sts, own, role->role_arn, role->session_name, role->external_id, keys);
        bool wrong_region = strstr(c->call->errmsg, "SignatureDoesNotMatch") != NULL ||
                            strstr(c->call->errmsg, "region") != NULL || strstr(c->call->errmsg, "Malformed") != NULL;

        if (expires_ms != 0 || !wrong_region) {
            return expires_ms;
        }
        env_bucket_call_fail(c->call, 0, false, "%s", "");
    }
    return s3_role_assume(c, sts, plan->region, role->role_arn, role->session_name, role->external_id, keys);
}

static int64_t fetch_keys(struct s3_connection *c, const void *data, struct s3_keys *keys)
{
    const struct plan *plan = data;
    const struct aws_identity *web = &plan->web;
    const char *sts = aws_config_endpoint(&plan->config, "STS");
    int64_t expires_ms = INT64_MAX;

    if (plan->source == FROM_INSTANCE) {
        expires_ms =
            s3_role_of_instance(c, aws_config_setting(&plan->config, "AWS_EC2_METADATA_SERVICE_ENDPOINT"), keys);
    } else if (plan->source == FROM_CONTAINER) {
        expires_ms = s3_role_of_container(c, keys);
    } else if (plan->source == FROM_WEB_IDENTITY) {
        expires_ms =
            s3_role_of_web_identity(c, sts, plan->region, web->role_arn, web->session_name, web->token_file, keys);
    } else {
        *keys = *plan->keys;
    }
    return expires_ms == 0 || plan->role.role_arn == NULL ? expires_ms : assume_role(c, plan, sts, keys);
}

/* In the order of AWS's SDKs. These functions return what is wrong, or NULL. */
static const char *plan_from_environment(struct plan *plan)
{
    const char *key_id = aws_variable("AWS_ACCESS_KEY_ID");

    if (key_id != NULL) {
        return s3_keys_set(plan->keys, key_id, aws_variable("AWS_SECRET_ACCESS_KEY"), aws_variable("AWS_SESSION_TOKEN"))
                   ? NULL
                   : "AWS_SECRET_ACCESS_KEY is not set, or a key in the environment is too long or not printable ASCII";
    }
    plan->web = (struct aws_identity){.token_file = aws_variable("AWS_WEB_IDENTITY_TOKEN_FILE"),
                                      .role_arn = aws_variable("AWS_ROLE_ARN"),
                                      .session_name = aws_variable("AWS_ROLE_SESSION_NAME")};
    bool in_container = aws_variable(S3_CONTAINER_RELATIVE_URI) != NULL || aws_variable(S3_CONTAINER_FULL_URI) != NULL;
    if (plan->web.token_file != NULL && (plan->web.role_arn != NULL || !in_container)) {
        plan->source = FROM_WEB_IDENTITY;
        return plan->web.role_arn != NULL ? NULL : "AWS_WEB_IDENTITY_TOKEN_FILE needs AWS_ROLE_ARN";
    }
    plan->source = FROM_CONTAINER;
    return in_container
               ? NULL
               : "the environment has no AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, and no role of EKS or ECS";
}

static const char *plan_from_profile(struct plan *plan)
{
    struct aws_identity id;
    const char *fault = aws_config_identity(&plan->config, &id);

    if (fault != NULL) {
        return fault;
    }
    if (id.token_file != NULL) {
        plan->source = FROM_WEB_IDENTITY;
        plan->web = id;
        return NULL;
    }
    plan->role = id;
    if (id.source == NULL) {
        return s3_keys_set(plan->keys, id.key_id, id.secret, id.token) ? NULL
                                                                       : "a key is too long, or is not printable ASCII";
    }
    if (strcmp(id.source, "Environment") == 0) {
        return plan_from_environment(plan);
    }
    plan->source = strcmp(id.source, "EcsContainer") == 0 ? FROM_CONTAINER : FROM_INSTANCE;
    return plan->source == FROM_CONTAINER || strcmp(id.source, "Ec2InstanceMetadata") == 0
               ? NULL
               : "credential_source must be Environment, EcsContainer or Ec2InstanceMetadata";
}

static const char *named_profile(void)
{
    const char *name = aws_variable("AWS_PROFILE");

    return name != NULL ? name : aws_variable("AWS_DEFAULT_PROFILE");
}

static const char *plan_from_default_profile(struct plan *plan)
{
    return aws_config_select(&plan->config, NULL) ? plan_from_profile(plan)
                                                  : "it has several profiles, but no [default]";
}

/* A node may have AWS_PROFILE only for other programs. So where that profile cannot be used, the node logs in as it
 * would without it. Returns @fault if that is not possible either. */
static const char *plan_instead(struct plan *plan, const char *fault, const char *(*other)(struct plan *plan))
{
    if (fault == NULL) {
        return NULL;
    }
    plan->source = FROM_KEYS;
    plan->role = (struct aws_identity){0};
    plan->config.profile = NULL;
    plan->passed_over = other(plan) == NULL ? fault : NULL;
    return plan->passed_over != NULL ? NULL : fault;
}

static const char *plan_from_file(struct plan *plan)
{
    struct aws_config *config = &plan->config;

    config->overrides = true;
    config->profile = named_profile();
    if (config->profile == NULL) {
        return plan_from_default_profile(plan);
    }
    const char *fault = aws_config_has_profile(config, config->profile) ? plan_from_profile(plan)
                                                                        : "it lacks the profile that AWS_PROFILE names";
    return plan_instead(plan, fault, plan_from_default_profile);
}

/* A node reads AWS's own files only if a variable asks for them. Among the SDKs' sources, a role of the profile comes
 * after the environment's keys, and the profile's other logins after the environment's web identity. */
static const char *plan_without_file(struct plan *plan, char *errmsg)
{
    struct aws_config *config = &plan->config;
    const char *name = named_profile();
    bool reads =
        name != NULL || aws_variable("AWS_CONFIG_FILE") != NULL || aws_variable("AWS_SHARED_CREDENTIALS_FILE") != NULL;
    int rv = reads ? aws_config_read_shared(config, errmsg) : 0;

    config->profile = name != NULL ? name : "default";
    if (aws_variable("AWS_ACCESS_KEY_ID") != NULL) {
        return plan_from_environment(plan);
    }
    if (rv != 0 || (name != NULL && !aws_config_has_profile(config, name))) {
        return plan_instead(plan, rv != 0 ? errmsg : "AWS's files lack the profile that AWS_PROFILE names",
                            plan_from_environment);
    }
    bool assumes =
        aws_config_get(config, "role_arn") != NULL && aws_config_get(config, "web_identity_token_file") == NULL;
    if (assumes || (aws_config_has_identity(config) && aws_variable("AWS_WEB_IDENTITY_TOKEN_FILE") == NULL)) {
        return plan_instead(plan, plan_from_profile(plan), plan_from_environment);
    }
    return plan_from_environment(plan);
}

/* Such a file says nothing about AWS, which a mirror or a restore may still need. */
static bool is_for_azure(const struct aws_config *config)
{
    size_t n = 0;

    for (size_t i = 0; i < config->n_lines; i++) {
        const char *name = config->lines[i].name;

        if (name[0] != '\0' && strncasecmp(name, "azure_", 6) != 0 && strcasecmp(name, "ca_bundle") != 0) {
            return false;
        }
        n += name[0] != '\0';
    }
    return n > 0;
}

/* False: @call has the reason. */
static bool make_plan(const char *file, struct plan *plan, struct env_bucket_call *call)
{
    char errmsg[ERRMSG_SIZE];
    const char *fault;

    if (file[0] != '\0' && aws_config_read(&plan->config, file, errmsg) != 0) {
        env_bucket_call_fail(call, ERR_FORBIDDEN, false, "credentials file %s", errmsg);
        return false;
    }
    if (file[0] != '\0' && !is_for_azure(&plan->config)) {
        fault = plan_from_file(plan);
        if (fault != NULL) {
            env_bucket_call_fail(call, ERR_FORBIDDEN, false, "credentials file %s: %s", file, fault);
        } else if (plan->passed_over != NULL) {
            (void)snprintf(
                call->warning, sizeof call->warning,
                "AWS_PROFILE is ignored, and [%.40s] of bucket.credentials.file is used, not [%.40s]: %.120s",
                plan->config.profile, named_profile(), plan->passed_over);
        }
        return fault == NULL;
    }
    aws_config_close(&plan->config);
    plan->config = (struct aws_config){0};
    fault = plan_without_file(plan, errmsg);
    if (fault != NULL) {
        env_bucket_call_fail(call, ERR_FORBIDDEN, false, "no S3 credentials: bucket.credentials.file %s, and %s",
                             file[0] != '\0' ? "is for Azure" : "is not set in cairnd.conf", fault);
    } else if (plan->passed_over != NULL) {
        (void)snprintf(call->warning, sizeof call->warning,
                       "the AWS profile is ignored, and the role of EKS or ECS is used: %.180s", plan->passed_over);
    }
    return fault == NULL;
}

bool s3_credentials_get(struct s3_credentials *from, struct s3_connection *c, const char *region, struct s3_keys *keys,
                        char *ca_file)
{
    struct plan plan = {.source = FROM_KEYS, .keys = keys, .region = region};
    bool ok = make_plan(from->file, &plan, c->call);
    const char *endpoint = from->for_aws_hosts ? aws_config_endpoint(&plan.config, "S3") : NULL;

    s3_connection_trust(c, aws_config_setting(&plan.config, "AWS_CA_BUNDLE"), ca_file);
    /* All nodes must use one store, so a node's own settings cannot choose it. Any host of AWS has the same buckets. */
    if (ok && endpoint != NULL && strstr(endpoint, s3_aws_domain(region)) == NULL &&
        strstr(endpoint, ".api.aws") == NULL) {
        env_bucket_call_fail(c->call, ERR_FORBIDDEN, false,
                             "AWS_ENDPOINT_URL or endpoint_url names another store than AWS: set bucket.endpoint");
        ok = false;
    }
    if (ok && (plan.source != FROM_KEYS || plan.role.role_arn != NULL)) {
        ok = s3_credentials_temporary(from, c, plan.config.checksum, fetch_keys, &plan, keys);
    }
    aws_config_close(&plan.config);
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
