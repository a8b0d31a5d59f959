/* Temporary keys of a cloud role. Nothing here runs unless the credentials file asks for it. */
#include <jansson.h>
#include <openssl/crypto.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/text.h"
#include "raft/env/s3/s3_credentials.h"
#include "raft/env/s3/s3_xml.h"

#define METADATA_ENDPOINT "http://169.254.169.254"
#define METADATA_ROLES "/latest/meta-data/iam/security-credentials/"
#define WEB_TOKEN_MAX_BYTES 20000 /* the limit of AssumeRoleWithWebIdentity */

/* False: there was no successful response, and c->call says so, beginning with @what. */
static bool ask(struct s3_connection *c, struct s3_exchange *x, const char *what)
{
    char cause[ERRMSG_SIZE];
    struct s3_error error;

    if (!s3_exchange_run(c, x)) {
        memcpy(cause, c->call->errmsg, sizeof cause);
        env_bucket_call_fail(c->call, c->call->status, c->call->retry, "%s: %s", what, cause);
        return false;
    }
    if (x->status != 200) {
        s3_xml_error(x->text, x->text_size, &error);
        bool passing = x->status >= 500 || x->status == 429 || strcmp(error.code, "Throttling") == 0 ||
                       strcmp(error.code, "IDPCommunicationError") == 0;
        env_bucket_call_fail(c->call, passing ? ERR_IO : ERR_FORBIDDEN, passing, "%s: HTTP status %ld %s %s", what,
                             x->status, error.code, error.message);
    }
    return x->status == 200;
}

static int64_t usable(struct s3_connection *c, bool has_keys, int64_t expires_ms, const char *what)
{
    if (!has_keys || expires_ms == 0) {
        env_bucket_call_fail(c->call, ERR_IO, true, "%s: the response has no usable keys", what);
        return 0;
    }
    return expires_ms;
}

/* ---- EC2 instance metadata, version 2 ---- */

/* Without @token, it asks for one. */
static bool ask_metadata(struct s3_connection *c, const char *endpoint, const char *path, const char *name,
                         const char *token, struct s3_exchange *x)
{
    char url[2 * BUCKET_URL_MAX];
    size_t length = strlen(endpoint);

    (void)snprintf(url, sizeof url, "%.*s%s%s", (int)(length - (endpoint[length - 1] == '/')), endpoint, path, name);
    *x = (struct s3_exchange){.method = token == NULL ? "PUT" : "GET", .url = url, .direct = true};
    if (token == NULL) {
        x->body = (const uint8_t *)"";
        s3_exchange_header(x, "X-aws-ec2-metadata-token-ttl-seconds", "60");
    } else {
        s3_exchange_header(x, "X-aws-ec2-metadata-token", token);
    }
    bool ok = ask(c, x, "instance metadata");
    x->url = NULL;
    return ok;
}

static char *first_line(char *text)
{
    text[strcspn(text, "\r\n")] = '\0';
    return text;
}

int64_t s3_role_of_instance(struct s3_connection *c, const char *endpoint, struct s3_keys *keys)
{
    struct s3_exchange token = {0};
    struct s3_exchange role = {0};
    struct s3_exchange answer = {0};
    int64_t expires_ms = 0;

    endpoint = endpoint != NULL ? endpoint : METADATA_ENDPOINT;
    if (ask_metadata(c, endpoint, "/latest/api/token", "", NULL, &token) &&
        ask_metadata(c, endpoint, METADATA_ROLES, "", first_line(token.text), &role) &&
        ask_metadata(c, endpoint, METADATA_ROLES, first_line(role.text), token.text, &answer)) {
        json_t *json = json_loads(answer.text, 0, NULL);
        const char *expiration = json_string_value(json_object_get(json, "Expiration"));
        bool has_keys = s3_keys_set(keys, json_string_value(json_object_get(json, "AccessKeyId")),
                                    json_string_value(json_object_get(json, "SecretAccessKey")),
                                    json_string_value(json_object_get(json, "Token")));

        expires_ms = usable(c, has_keys, expiration != NULL ? s3_parse_time(expiration) : 0, "instance metadata");
        json_decref(json);
    }
    s3_exchange_free(&token);
    s3_exchange_free(&role);
    s3_exchange_free(&answer);
    return expires_ms;
}

/* ---- STS: AssumeRoleWithWebIdentity ---- */

struct assumed {
    struct s3_keys keys;
    bool cut_off;
    int64_t expires_ms;
};

static void on_element(void *data, const char *path, const char *text)
{
    struct assumed *a = data;
    const char *name = strstr(path, "/Credentials/");

    if (name == NULL) {
        return;
    }
    name += strlen("/Credentials/");
    if (strcmp(name, "AccessKeyId") == 0) {
        a->cut_off |= snprintf(a->keys.id, S3_KEY_SIZE, "%s", text) >= S3_KEY_SIZE;
    } else if (strcmp(name, "SecretAccessKey") == 0) {
        a->cut_off |= snprintf(a->keys.secret, S3_KEY_SIZE, "%s", text) >= S3_KEY_SIZE;
    } else if (strcmp(name, "SessionToken") == 0) {
        a->cut_off |= snprintf(a->keys.token, S3_TOKEN_SIZE, "%s", text) >= S3_TOKEN_SIZE;
    } else if (strcmp(name, "Expiration") == 0) {
        a->expires_ms = s3_parse_time(text);
    }
}

/* The caller frees it. NULL: c->call has the reason. */
static char *assume_form(struct s3_connection *c, const char *role_arn, const char *token_file)
{
    char errmsg[ERRMSG_SIZE];
    char *token;

    if (text_read_file(token_file, WEB_TOKEN_MAX_BYTES, &token, errmsg) != 0) {
        env_bucket_call_fail(c->call, ERR_FORBIDDEN, false, "web identity token %s: %s", token_file, errmsg);
        return NULL;
    }
    size_t size = 3 * (strlen(token) + strlen(role_arn)) + 128;
    char *form = calloc(1, size);
    if (form == NULL ||
        !s3_append(form, size, "Action=AssumeRoleWithWebIdentity&Version=2011-06-15&RoleSessionName=cairn&RoleArn=",
                   role_arn, false) ||
        !s3_append(form, size, "&WebIdentityToken=", text_trim(token), false)) {
        env_bucket_call_fail(c->call, ERR_NOMEM, true, "%s", err_text(ERR_NOMEM));
        free(form);
        form = NULL;
    }
    free(token);
    return form;
}

int64_t s3_role_of_web_identity(struct s3_connection *c, const char *endpoint, const char *region, const char *role_arn,
                                const char *token_file, struct s3_keys *keys)
{
    char *form = assume_form(c, role_arn, token_file);
    char url[BUCKET_URL_MAX];
    struct s3_exchange x = {.method = "POST", .url = endpoint != NULL ? endpoint : url};
    struct assumed a = {0};
    int64_t expires_ms = 0;

    if (form == NULL) {
        return 0;
    }
    (void)snprintf(url, sizeof url, "https://sts.%s.%s/", region, s3_aws_domain(region));
    x.body = (const uint8_t *)form;
    x.body_size = strlen(form);
    s3_exchange_header(&x, "Content-Type", "application/x-www-form-urlencoded");
    s3_exchange_header(&x, "Expect", "");
    if (ask(c, &x, "STS")) {
        bool has_keys = s3_xml_read(x.text, x.text_size, on_element, &a) && !a.cut_off &&
                        s3_keys_set(keys, a.keys.id, a.keys.secret, a.keys.token);

        expires_ms = usable(c, has_keys, a.expires_ms, "STS");
    }
    s3_exchange_free(&x);
    OPENSSL_cleanse(&a, sizeof a);
    free(form);
    return expires_ms;
}
