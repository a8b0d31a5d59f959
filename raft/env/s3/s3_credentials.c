#include "raft/env/s3/s3_credentials.h"

#include <openssl/crypto.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "proto/base/crc32c.h"
#include "proto/base/text.h"

#define FILE_MAX_BYTES (256u << 10)
#define RENEW_BEFORE_MS 300000      /* AWS has new keys at least five minutes before the old ones expire */
#define RENEW_PAUSE_MS 30000        /* between renewals, while the keys are valid */
#define RENEW_EARLY_TIMEOUT_MS 2000 /* such a renewal delays a request that does not need it */
#define RENEW_TIMEOUT_MS 10000

enum setting {
    KEY_ID,
    SECRET,
    TOKEN,
    CA_BUNDLE,
    SOURCE,
    METADATA_ENDPOINT,
    ROLE_ARN,
    TOKEN_FILE,
    STS_ENDPOINT,
    SETTINGS
};

/* As in AWS's own files, and as environment variables. */
static const char *const names[SETTINGS][2] = {
    [KEY_ID] = {"access_key_id", "AWS_ACCESS_KEY_ID"},
    [SECRET] = {"secret_access_key", "AWS_SECRET_ACCESS_KEY"},
    [TOKEN] = {"session_token", "AWS_SESSION_TOKEN"},
    [CA_BUNDLE] = {"ca_bundle", "AWS_CA_BUNDLE"},
    [SOURCE] = {"credential_source", NULL},
    [METADATA_ENDPOINT] = {"ec2_metadata_service_endpoint", NULL},
    [ROLE_ARN] = {"role_arn", NULL},
    [TOKEN_FILE] = {"web_identity_token_file", NULL},
    [STS_ENDPOINT] = {"endpoint_url_sts", NULL},
};

struct profile {
    const char *values[SETTINGS]; /* NULL: not set */
};

static bool has_settings(const struct profile *p)
{
    return p->values[KEY_ID] != NULL || p->values[SOURCE] != NULL || p->values[TOKEN_FILE] != NULL;
}

static void read_line(char *line, struct profile *p)
{
    char *equals = strchr(line, '=');

    if (equals == NULL) {
        return;
    }
    *equals = '\0';
    char *name = text_trim(strncmp(line, "export ", 7) == 0 ? line + 7 : line);
    char *comment = strstr(equals + 1, " #");
    if (comment != NULL) {
        *comment = '\0';
    }
    char *value = text_unquote(equals + 1);
    name += strncasecmp(name, "aws_", 4) == 0 ? 4 : 0;
    for (int i = 0; i < SETTINGS; i++) {
        if (strcasecmp(name, names[i][0]) == 0 && value[0] != '\0') {
            p->values[i] = value;
        }
    }
}

/* Takes the profile "default", or else the only one. False: there are several, and none is the default. */
static bool read_profiles(char *text, struct profile *chosen)
{
    struct profile other = {0};
    struct profile *p = chosen;
    unsigned others = 0;

    for (char *line; (line = strsep(&text, "\n")) != NULL;) {
        line = text_trim(line);
        if (line[0] == '[') {
            p = strncmp(line, "[default]", 9) == 0 ? chosen : &other;
            others += p == &other;
        } else if (line[0] != '#' && line[0] != ';') {
            read_line(line, p);
        }
    }
    if (has_settings(chosen) || others == 0) {
        return true;
    }
    *chosen = other;
    return others == 1;
}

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

/* Called with the mutex, which it releases meanwhile. The result goes to @from, not to c->call. */
static void renew(struct s3_credentials *from, struct s3_connection *c, const char *region, const struct profile *p)
{
    struct env_bucket_call *call = c->call;
    uint32_t source = from->role_source;
    struct s3_keys keys = {0};

    c->timeout_ms = call->wall_ms < from->expires_ms ? RENEW_EARLY_TIMEOUT_MS : RENEW_TIMEOUT_MS;
    from->renewing = true;
    pthread_mutex_unlock(&from->mutex);
    int64_t expires_ms = p->values[TOKEN_FILE] != NULL
                             ? s3_role_of_web_identity(c, p->values[STS_ENDPOINT], region, p->values[ROLE_ARN],
                                                       p->values[TOKEN_FILE], &keys)
                             : s3_role_of_instance(c, p->values[METADATA_ENDPOINT], &keys);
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

/* One thread renews the keys. The others go on with keys that are still valid, or else wait and share its result. */
static bool role_keys(struct s3_credentials *from, struct s3_connection *c, const char *region, const struct profile *p,
                      uint32_t source, struct s3_keys *keys)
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
        renew(from, c, region, p);
    }
    while (from->renewing && now_ms >= from->expires_ms) {
        pthread_cond_wait(&from->renewed, &from->mutex);
    }
    if (last->status != 0 && now_ms >= from->expires_ms) {
        env_bucket_call_fail(c->call, last->status, last->retry, "%s", last->errmsg);
    } else if (last->status != 0) {
        (void)snprintf(c->call->warning, sizeof c->call->warning,
                       "the S3 credentials expire in %d s, and cannot be renewed: %.180s",
                       (int)((from->expires_ms - now_ms) / 1000), last->errmsg);
    }
    *keys = from->role_keys;
    pthread_mutex_unlock(&from->mutex);
    return c->call->status == 0;
}

/* NULL: it is usable. */
static const char *fault_of(const struct profile *p, struct s3_keys *keys)
{
    const char *const *v = p->values;

    if ((v[KEY_ID] != NULL) + (v[SOURCE] != NULL) + (v[TOKEN_FILE] != NULL) > 1) {
        return "set only one of aws_access_key_id, credential_source and web_identity_token_file";
    }
    if ((v[TOKEN_FILE] != NULL) != (v[ROLE_ARN] != NULL)) {
        return "role_arn and web_identity_token_file work only together";
    }
    if (v[SOURCE] != NULL && strcmp(v[SOURCE], "Ec2InstanceMetadata") != 0) {
        return "the only supported credential_source is Ec2InstanceMetadata";
    }
    if (v[SOURCE] != NULL || v[TOKEN_FILE] != NULL) {
        return NULL;
    }
    if (v[KEY_ID] == NULL || v[SECRET] == NULL) {
        return v[KEY_ID] == NULL ? "aws_access_key_id is missing" : "aws_secret_access_key is missing";
    }
    return s3_keys_set(keys, v[KEY_ID], v[SECRET], v[TOKEN]) ? NULL : "a key is too long, or is not printable ASCII";
}

static void use_ca(struct s3_connection *c, const struct profile *p, char *ca_file)
{
    const char *path = p->values[CA_BUNDLE] != NULL ? p->values[CA_BUNDLE] : getenv(names[CA_BUNDLE][1]);

    (void)snprintf(ca_file, PATH_MAX, "%s", path != NULL ? path : "");
    c->ca_file = ca_file[0] != '\0' ? ca_file : NULL;
}

static bool from_environment(struct s3_connection *c, struct s3_keys *keys, char *ca_file)
{
    use_ca(c, &(struct profile){0}, ca_file);
    if (s3_keys_set(keys, getenv(names[KEY_ID][1]), getenv(names[SECRET][1]), getenv(names[TOKEN][1]))) {
        return true;
    }
    env_bucket_call_fail(c->call, ERR_FORBIDDEN, false,
                         "no S3 credentials: set bucket.credentials.file in cairnd.conf, or the environment variables "
                         "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY");
    return false;
}

bool s3_credentials_get(struct s3_credentials *from, struct s3_connection *c, const char *region, struct s3_keys *keys,
                        char *ca_file)
{
    char errmsg[ERRMSG_SIZE];
    struct profile p = {0};
    char *text;

    if (from->file[0] == '\0') {
        return from_environment(c, keys, ca_file);
    }
    if (text_read_file(from->file, FILE_MAX_BYTES, &text, errmsg) != 0) {
        env_bucket_call_fail(c->call, ERR_FORBIDDEN, false, "credentials file %s: %s", from->file, errmsg);
        return false;
    }
    size_t size = strlen(text);
    uint32_t source = crc32c(0, text, size);
    const char *fault = read_profiles(text, &p) ? fault_of(&p, keys) : "it has several profiles, but no [default]";
    bool ok = fault == NULL;

    use_ca(c, &p, ca_file);
    if (!ok) {
        env_bucket_call_fail(c->call, ERR_FORBIDDEN, false, "credentials file %s: %s", from->file, fault);
    } else if (p.values[KEY_ID] == NULL) {
        ok = role_keys(from, c, region, &p, source, keys);
    }
    OPENSSL_cleanse(text, size);
    free(text);
    return ok;
}

void s3_credentials_expire(struct s3_credentials *from)
{
    pthread_mutex_lock(&from->mutex);
    from->expires_ms = 0;
    pthread_mutex_unlock(&from->mutex);
}
