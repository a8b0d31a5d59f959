/* Temporary keys of a cloud role. Nothing here runs unless the credentials file or the environment asks for it. */
#include <arpa/inet.h>
#include <jansson.h>
#include <openssl/crypto.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "proto/base/aws_config.h"
#include "proto/base/text.h"
#include "raft/env/s3/s3_request.h"
#include "raft/env/s3/s3_xml.h"

#define METADATA_ENDPOINT "http://169.254.169.254"
#define METADATA_ROLES "/latest/meta-data/iam/security-credentials/"
#define ECS_HOST "169.254.170.2"
#define STS_FORM_SIZE 10240       /* an ARN has at most 2,048 bytes, and an external id 1,224 */
#define WEB_TOKEN_MAX_BYTES 20000 /* the limit of AssumeRoleWithWebIdentity */

/* ---- requests to identity services ---- */

/* Microsoft Entra ID and the agents of containers answer with JSON. */
static void json_error(const char *text, struct s3_error *e)
{
    json_t *json = json_loads(text, 0, NULL);
    const char *code = "";
    const char *message = "";

    (void)json_unpack(json, "{s?s, s?s, s?s, s?s}", "code", &code, "error", &code, "message", &message,
                      "error_description", &message);
    s3_copy_printable(e->code, sizeof e->code, code);
    s3_copy_printable(e->message, sizeof e->message, message);
    json_decref(json);
}

bool s3_identity_request(struct s3_connection *c, struct s3_exchange *x, const char *what)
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
        if (error.code[0] == '\0') {
            json_error(x->text, &error);
        }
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

static int64_t keys_from_json(struct s3_connection *c, const char *text, struct s3_keys *keys, const char *what)
{
    json_t *json = json_loads(text, 0, NULL);
    const char *expiration = json_string_value(json_object_get(json, "Expiration"));
    bool has_keys = s3_keys_set(keys, json_string_value(json_object_get(json, "AccessKeyId")),
                                json_string_value(json_object_get(json, "SecretAccessKey")),
                                json_string_value(json_object_get(json, "Token")));
    int64_t expires_ms = usable(c, has_keys, expiration != NULL ? s3_parse_time(expiration) : 0, what);

    json_decref(json);
    return expires_ms;
}

/* It is read for each renewal, because Kubernetes replaces it. The caller frees it. NULL: c->call has the reason. */
static char *read_token(struct s3_connection *c, const char *file)
{
    char errmsg[ERRMSG_SIZE];
    char *token;

    if (text_read_file(file, WEB_TOKEN_MAX_BYTES, &token, errmsg) != 0) {
        env_bucket_call_fail(c->call, ERR_FORBIDDEN, false, "identity token %s: %s", file, errmsg);
        return NULL;
    }
    return token;
}

char *s3_identity_form(struct s3_connection *c, const char *head, const char *token_file)
{
    char *token = read_token(c, token_file);

    if (token == NULL) {
        return NULL;
    }
    size_t size = strlen(head) + 3 * strlen(token) + 1;
    char *form = calloc(1, size);
    if (form == NULL) {
        env_bucket_call_fail(c->call, ERR_NOMEM, true, "%s", err_text(ERR_NOMEM));
    } else {
        (void)s3_append(form, size, head, text_trim(token), false);
    }
    free(token);
    return form;
}

void s3_identity_post(struct s3_exchange *x, const char *form)
{
    x->method = "POST";
    x->body = (const uint8_t *)form;
    x->body_size = strlen(form);
    s3_exchange_header(x, "Content-Type", "application/x-www-form-urlencoded");
    s3_exchange_header(x, "Expect", "");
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
    bool ok = s3_identity_request(c, x, "instance metadata");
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
        expires_ms = keys_from_json(c, answer.text, keys, "instance metadata");
    }
    s3_exchange_free(&token);
    s3_exchange_free(&role);
    s3_exchange_free(&answer);
    return expires_ms;
}

/* ---- containers: ECS and EKS Pod Identity ---- */

/* The hosts that AWS's SDKs reach without TLS: this machine, and the agents of ECS and EKS. */
static bool is_local_agent(const char *host)
{
    static const char *const hosts[] = {"localhost", "[::1]", ECS_HOST, "169.254.170.23", "[fd00:ec2::23]"};
    struct in_addr address;
    bool found = inet_pton(AF_INET, host, &address) == 1 && ntohl(address.s_addr) >> 24 == IN_LOOPBACKNET;

    for (size_t i = 0; i < sizeof hosts / sizeof hosts[0]; i++) {
        found = found || strcasecmp(host, hosts[i]) == 0;
    }
    return found;
}

const char *s3_container_url(const char *relative_uri, const char *full_uri, char out[BUCKET_URL_MAX])
{
    char host[BUCKET_URL_MAX];

    if (relative_uri != NULL) {
        bool fits = snprintf(out, BUCKET_URL_MAX, "http://" ECS_HOST "%s", relative_uri) < BUCKET_URL_MAX;
        return fits && relative_uri[0] == '/' ? NULL : S3_CONTAINER_RELATIVE_URI " must be a path that begins with /";
    }
    if (full_uri == NULL) {
        return "neither " S3_CONTAINER_RELATIVE_URI " nor " S3_CONTAINER_FULL_URI " is set";
    }
    if (snprintf(out, BUCKET_URL_MAX, "%s", full_uri) >= BUCKET_URL_MAX || !s3_url_part(out, CURLUPART_HOST, host) ||
        (strncmp(out, "https://", 8) != 0 && !is_local_agent(host))) {
        return S3_CONTAINER_FULL_URI " must be an https URL, or an http URL of this machine or of the ECS or EKS agent";
    }
    return NULL;
}

/* False: c->call has the reason. */
static bool authorize_container(struct s3_connection *c, struct s3_exchange *x)
{
    const char *file = aws_variable("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE");
    char *text = file != NULL ? read_token(c, file) : NULL;
    const char *token = text != NULL ? text_trim(text) : aws_variable("AWS_CONTAINER_AUTHORIZATION_TOKEN");
    bool ok = file == NULL || text != NULL;

    if (ok && token != NULL && strpbrk(token, "\r\n") != NULL) {
        env_bucket_call_fail(c->call, ERR_FORBIDDEN, false, "container credentials: the token has a line break");
        ok = false;
    } else if (ok && token != NULL) {
        s3_exchange_header(x, "Authorization", token);
    }
    free(text);
    return ok;
}

int64_t s3_role_of_container(struct s3_connection *c, struct s3_keys *keys)
{
    char url[BUCKET_URL_MAX];
    const char *fault =
        s3_container_url(aws_variable(S3_CONTAINER_RELATIVE_URI), aws_variable(S3_CONTAINER_FULL_URI), url);
    struct s3_exchange x = {.method = "GET", .url = url, .direct = true};
    int64_t expires_ms = 0;

    if (fault != NULL) {
        env_bucket_call_fail(c->call, ERR_FORBIDDEN, false, "container credentials: %s", fault);
    } else if (authorize_container(c, &x) && s3_identity_request(c, &x, "container credentials")) {
        expires_ms = keys_from_json(c, x.text, keys, "container credentials");
    }
    s3_exchange_free(&x);
    return expires_ms;
}

/* ---- STS: AssumeRole and AssumeRoleWithWebIdentity ---- */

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

/* sts.REGION.amazonaws.com, sts-fips.REGION.api.aws, vpce-ID.sts.REGION.vpce.amazonaws.com and so on. */
const char *s3_sts_region(const char *endpoint, const char *otherwise, char out[BUCKET_URL_MAX])
{
    char *rest = out;

    if (!s3_url_part(endpoint, CURLUPART_HOST, out)) {
        return otherwise;
    }
    if (strcmp(out, "sts.amazonaws.com") == 0) {
        return "us-east-1";
    }
    for (const char *label = strsep(&rest, "."); rest != NULL; label = strsep(&rest, ".")) {
        if (strcmp(label, "sts") == 0 || strcmp(label, "sts-fips") == 0) {
            const char *region = strsep(&rest, ".");
            bool is_aws =
                rest != NULL && (strstr(rest, s3_aws_domain(region)) != NULL || strstr(rest, "api.a") == rest);

            return is_aws && s3_is_region(region) ? region : otherwise;
        }
    }
    return otherwise;
}

/* With @is_signed, @keys sign the request before they are replaced. */
static int64_t call_sts(struct s3_connection *c, const char *endpoint, const char *region, const char *form,
                        bool is_signed, struct s3_keys *keys)
{
    char url[BUCKET_URL_MAX];
    char named[BUCKET_URL_MAX];
    struct s3_exchange x = {.url = endpoint != NULL ? endpoint : url};
    struct assumed a = {0};
    int64_t expires_ms = 0;

    (void)snprintf(url, sizeof url, "https://sts.%s.%s/", region, s3_aws_domain(region));
    s3_identity_post(&x, form);
    if (is_signed && !s3_sign_for_sts(&x, keys, s3_sts_region(x.url, region, named), c->call->wall_ms)) {
        env_bucket_call_fail(c->call, ERR_FORBIDDEN, false, "STS: endpoint_url_sts must be like https://HOST");
    } else if (s3_identity_request(c, &x, "STS")) {
        bool has_keys = s3_xml_read(x.text, x.text_size, on_element, &a) && !a.cut_off &&
                        s3_keys_set(keys, a.keys.id, a.keys.secret, a.keys.token);

        expires_ms = usable(c, has_keys, a.expires_ms, "STS");
    }
    s3_exchange_free(&x);
    OPENSSL_cleanse(&a, sizeof a);
    return expires_ms;
}

/* @tail is appended to the role, and then @value. False: c->call has the reason. */
static bool begin_form(struct s3_connection *c, char form[STS_FORM_SIZE], const char *role_arn,
                       const char *session_name, const char *tail, const char *value)
{
    form[0] = '\0';
    if (s3_append(form, STS_FORM_SIZE, "Version=2011-06-15&RoleArn=", role_arn, false) &&
        s3_append(form, STS_FORM_SIZE, "&RoleSessionName=", session_name != NULL ? session_name : "cairn", false) &&
        s3_append(form, STS_FORM_SIZE, tail, value, false)) {
        return true;
    }
    env_bucket_call_fail(c->call, ERR_FORBIDDEN, false, "STS: role_arn or external_id is too long");
    return false;
}

int64_t s3_role_of_web_identity(struct s3_connection *c, const char *endpoint, const char *region, const char *role_arn,
                                const char *session_name, const char *token_file, struct s3_keys *keys)
{
    char head[STS_FORM_SIZE];

    if (!begin_form(c, head, role_arn, session_name, "&Action=AssumeRoleWithWebIdentity&WebIdentityToken=", "")) {
        return 0;
    }
    char *form = s3_identity_form(c, head, token_file);
    int64_t expires_ms = form != NULL ? call_sts(c, endpoint, region, form, false, keys) : 0;
    free(form);
    return expires_ms;
}

int64_t s3_role_assume(struct s3_connection *c, const char *endpoint, const char *region, const char *role_arn,
                       const char *session_name, const char *external_id, struct s3_keys *keys)
{
    char form[STS_FORM_SIZE];
    bool fits = external_id != NULL
                    ? begin_form(c, form, role_arn, session_name, "&Action=AssumeRole&ExternalId=", external_id)
                    : begin_form(c, form, role_arn, session_name, "&Action=AssumeRole", "");

    return fits ? call_sts(c, endpoint, region, form, true, keys) : 0;
}
