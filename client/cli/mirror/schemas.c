#include "client/cli/mirror/schemas.h"

#include <curl/curl.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/cli/mirror/exporter.h"
#include "client/cli/schemas/registry.h"
#include "proto/api/mirror_merge.h"
#include "proto/base/address.h"
#include "proto/base/base64.h"
#include "proto/base/http_policy.h"
#include "proto/native/merge.h"
#include "proto/schema/json_exact.h"
#include "proto/schema/list_pages.h"

#define ANSWER_MAX_BYTES (256u << 20)
#define IDENTIFY_TIMEOUT_MS 3000L
#define OWN_IDS_BEGIN 1000000000 /* see node/fsm/metadata/registry_ids.h */
#define URL_SIZE (2 * REGISTRY_TARGET_MAX)

struct download {
    struct cli *cli;
    CURL *curl;
    char base[REGISTRY_TARGET_MAX]; /* without a slash at its end */
    char error[CURL_ERROR_SIZE];
    struct curl_slist *headers;
    struct http_pacer pacer;
    bool was_throttled;
    size_t longest_subjects; /* see list_pages.h */
    size_t longest_versions;
    FILE *answer;
    FILE *records;
    size_t n_schemas;
};

static size_t receive(char *bytes, size_t one, size_t size, void *data)
{
    struct download *d = data;

    return (size_t)ftell(d->answer) + size > ANSWER_MAX_BYTES ? 0 : fwrite(bytes, one, size, d->answer);
}

static void set_blob(CURL *curl, CURLoption option, char *pem)
{
    if (pem != NULL) {
        struct curl_blob blob = {pem, strlen(pem), CURL_BLOB_COPY};
        curl_easy_setopt(curl, option, &blob);
    }
}

static void configure(struct download *d, const struct registry_source *registry)
{
    size_t length = strcspn(registry->url, ","); /* the others are replicas */

    while (length > 0 && registry->url[length - 1] == '/') {
        length--;
    }
    snprintf(d->base, sizeof d->base, "%.*s", (int)length, registry->url);
    curl_easy_setopt(d->curl, CURLOPT_PROTOCOLS_STR, "http,https");
    curl_easy_setopt(d->curl, CURLOPT_NOSIGNAL, 1L);
    curl_easy_setopt(d->curl, CURLOPT_PATH_AS_IS, 1L);
    curl_easy_setopt(d->curl, CURLOPT_TIMEOUT_MS, (long)d->cli->timeout_ms);
    curl_easy_setopt(d->curl, CURLOPT_ERRORBUFFER, d->error);
    curl_easy_setopt(d->curl, CURLOPT_WRITEFUNCTION, receive);
    curl_easy_setopt(d->curl, CURLOPT_WRITEDATA, d);
    curl_easy_setopt(d->curl, CURLOPT_USERPWD, registry->credentials);
    if (registry->token != NULL) {
        curl_easy_setopt(d->curl, CURLOPT_HTTPAUTH, CURLAUTH_BEARER);
        curl_easy_setopt(d->curl, CURLOPT_XOAUTH2_BEARER, registry->token);
    }
    for (size_t i = 0; i < sizeof registry->headers / sizeof registry->headers[0]; i++) {
        struct curl_slist *longer =
            registry->headers[i] != NULL ? curl_slist_append(d->headers, registry->headers[i]) : NULL;
        d->headers = longer != NULL ? longer : d->headers;
    }
    curl_easy_setopt(d->curl, CURLOPT_HTTPHEADER, d->headers);
    set_blob(d->curl, CURLOPT_CAINFO_BLOB, registry->ca_pem);
    set_blob(d->curl, CURLOPT_SSLCERT_BLOB, registry->certificate_pem);
    set_blob(d->curl, CURLOPT_SSLKEY_BLOB, registry->key_pem);
}

/* Sends the request when it is due, and again while the policy asks for that. The caller frees *@body. */
static CURLcode perform(struct download *d, const char *url, char **body, size_t *size, long *status)
{
    for (uint32_t attempt = 1;; attempt++) {
        curl_off_t seconds = 0;
        uint32_t wait_ms;

        while ((wait_ms = http_pacer_wait_ms(&d->pacer, url, clock_ns() / 1000000)) > 0) {
            usleep(wait_ms * 1000);
        }
        free(*body);
        *body = NULL;
        d->error[0] = '\0';
        d->answer = open_memstream(body, size);
        if (d->answer == NULL) {
            return CURLE_OUT_OF_MEMORY;
        }
        curl_easy_setopt(d->curl, CURLOPT_URL, url);
        CURLcode code = curl_easy_perform(d->curl);
        curl_easy_getinfo(d->curl, CURLINFO_RESPONSE_CODE, status);
        curl_easy_getinfo(d->curl, CURLINFO_RETRY_AFTER, &seconds);
        fclose(d->answer);
        if (!http_pacer_responded(&d->pacer, attempt, *status, http_retry_after_ms(seconds), clock_ns() / 1000000,
                                  clock_ns())) {
            return code;
        }
        if (http_is_throttled(*status) && !d->was_throttled) {
            fprintf(stderr, "cairn: the source's schema registry is busy (HTTP status %ld); waiting for it\n", *status);
            d->was_throttled = true;
        }
    }
}

/* GET @before, the escaped @subject and @after. With @missing, a 404 gives NULL and EXIT_OK. Messages leave out the
 * registry's URL, which may contain a password. */
static int get(struct download *d, const char *before, const char *subject, const char *after, bool missing,
               json_t **out)
{
    char *name = curl_easy_escape(d->curl, subject, 0);
    char url[URL_SIZE];
    char *body = NULL;
    size_t size = 0;
    long status = 0;
    CURLcode code = CURLE_OUT_OF_MEMORY;

    snprintf(url, sizeof url, "%s%s%s%s", d->base, before, name != NULL ? name : "", after);
    if (name != NULL) {
        code = perform(d, url, &body, &size, &status);
    }
    *out = code == CURLE_OK && status == 200 ? json_exact_load(body, size, JSON_ALLOW_NUL, NULL) : NULL;
    free(body);
    curl_free(name);
    if (*out != NULL || (code == CURLE_OK && status == 404 && missing)) {
        return EXIT_OK;
    }
    fprintf(stderr, "cairn: the source's schema registry: GET %s: ", url + strlen(d->base));
    if (code != CURLE_OK) {
        fprintf(stderr, "%s\n", escaped(d->error[0] != '\0' ? d->error : curl_easy_strerror(code)));
    } else if (status == 401 || status == 403) {
        fprintf(stderr, "HTTP status %ld; check basic.auth.user.info=USER:PASSWORD in the file of --source-config%s\n",
                status, status == 403 ? ", and that this user has Read and DescribeConfigs on the subjects" : "");
    } else {
        fprintf(stderr, "HTTP status %ld%s\n", status, status == 200 ? ", but the answer is not JSON" : "");
    }
    return EXIT_FAILED;
}

/* The same for a list, with all its pages. */
static int get_list(struct download *d, const char *before, const char *subject, const char *after, json_t **out)
{
    bool of_subject = subject[0] != '\0';
    struct list_pages pages = {.longest = of_subject ? &d->longest_versions : &d->longest_subjects};
    enum list_pages_result result = LIST_PAGES_MORE;
    int rv = EXIT_OK;

    while (rv == EXIT_OK && result == LIST_PAGES_MORE) {
        char tail[64 + LIST_PAGES_QUERY_SIZE];
        json_t *page;

        list_pages_query(&pages, after, stpcpy(tail, after));
        rv = get(d, before, subject, tail, of_subject, &page);
        result = rv == EXIT_OK ? list_pages_add(&pages, page != NULL ? page : json_null()) : result;
    }
    if (result == LIST_PAGES_FAILED) {
        fprintf(stderr, "cairn: the source's schema registry: GET %s%s: " LIST_PAGES_ERROR "\n", before,
                escaped(subject));
        rv = EXIT_FAILED;
    }
    *out = pages.items;
    return rv;
}

/* @subject NULL: of the whole registry. */
static int copy_config(struct download *d, const char *subject)
{
    json_t *value;
    int rv = get(d, subject != NULL ? "/config/" : "/config", subject != NULL ? subject : "", "", true, &value);

    if (value != NULL) {
        registry_write_record(d->records, json_pack("{s:s, s:s?}", "keytype", "CONFIG", "subject", subject), value);
    }
    return rv;
}

static bool has_version(const json_t *versions, json_int_t version)
{
    for (size_t i = 0; i < json_array_size(versions); i++) {
        if (json_integer_value(json_array_get(versions, i)) == version) {
            return true;
        }
    }
    return false;
}

/* Soft-deleted versions are copied too, because old records still name their ids. */
static int copy_subject(struct download *d, const char *subject)
{
    json_t *live = NULL;
    json_t *all;
    int rv = get_list(d, "/subjects/", subject, "/versions?deleted=true", &all);

    if (rv == EXIT_OK) {
        rv = get_list(d, "/subjects/", subject, "/versions", &live);
    }
    for (size_t i = 0; rv == EXIT_OK && i < json_array_size(all); i++) {
        json_int_t version = json_integer_value(json_array_get(all, i));
        char after[64];
        json_t *value;

        snprintf(after, sizeof after, "/versions/%" JSON_INTEGER_FORMAT "?deleted=true", version);
        rv = get(d, "/subjects/", subject, after, false, &value);
        if (rv == EXIT_OK) {
            json_object_set_new(value, "subject", json_string(subject));
            json_object_set_new(value, "deleted", json_boolean(!has_version(live, version)));
            registry_write_record(
                d->records, json_pack("{s:s, s:s, s:I}", "keytype", "SCHEMA", "subject", subject, "version", version),
                value);
            d->n_schemas++;
        }
    }
    json_decref(all);
    json_decref(live);
    return rv == EXIT_OK ? copy_config(d, subject) : rv;
}

/* A registry leaves out the subjects that its user may not describe, but it refuses a request for one by name. */
static void warn_of_hidden_subjects(struct download *d)
{
    char url[URL_SIZE];
    char *body = NULL;
    size_t size = 0;
    long status = 0;

    snprintf(url, sizeof url, "%s/subjects/" MIRROR_UNUSED_NAME "/versions", d->base);
    if (perform(d, url, &body, &size, &status) == CURLE_OK && status == 403) {
        fprintf(stderr, "warning: the user of the source's schema registry may not describe all subjects, so there "
                        "may be schemas that are not copied\n");
    }
    free(body);
}

/* Confluent's registry lists the subjects of all contexts by default. */
static int copy_all(struct download *d)
{
    json_t *subjects;
    int rv = get_list(d, "/subjects", "", "?deleted=true", &subjects);

    if (rv == EXIT_OK && !json_is_array(subjects)) {
        rv = mirrors_fail("the source's schema registry: GET /subjects: the answer is not a list");
    }
    for (size_t i = 0; rv == EXIT_OK && i < json_array_size(subjects); i++) {
        const char *subject = json_string_value(json_array_get(subjects, i));
        rv = subject == NULL ? EXIT_FAILED : copy_subject(d, subject);
    }
    json_decref(subjects);
    if (rv == EXIT_OK) {
        warn_of_hidden_subjects(d);
    }
    return rv == EXIT_OK ? copy_config(d, NULL) : rv;
}

int schemas_download(struct cli *cli, const struct registry_source *registry, char **records, size_t *n_schemas)
{
    struct download d = {.cli = cli, .curl = curl_easy_init()};
    size_t size;
    int rv = EXIT_FAILED;

    *records = NULL;
    d.records = open_memstream(records, &size);
    if (d.curl != NULL && d.records != NULL) {
        cli_limit(0); /* each request has its own time limit */
        configure(&d, registry);
        rv = copy_all(&d);
    } else {
        fprintf(stderr, "cairn: out of memory\n");
    }
    if (d.records != NULL && fclose(d.records) != 0) {
        rv = EXIT_FAILED;
    }
    curl_easy_cleanup(d.curl);
    curl_slist_free_all(d.headers);
    *n_schemas = d.n_schemas;
    return rv;
}

/* One attempt is enough: a reversal needs no route to the registry, and the nodes check it too. */
bool schemas_warn_of_own_registry(struct cli *cli, const struct registry_source *registry)
{
    struct download d = {.cli = cli, .curl = registry->url != NULL ? curl_easy_init() : NULL};
    char url[URL_SIZE];
    char *body = NULL;
    size_t size = 0;
    char id[37];

    d.answer = d.curl != NULL ? open_memstream(&body, &size) : NULL;
    if (d.answer != NULL) {
        cli_limit(0);
        configure(&d, registry);
        snprintf(url, sizeof url, "%s/v1/metadata/id", d.base);
        curl_easy_setopt(d.curl, CURLOPT_URL, url);
        curl_easy_setopt(d.curl, CURLOPT_TIMEOUT_MS, IDENTIFY_TIMEOUT_MS);
        (void)curl_easy_perform(d.curl);
        fclose(d.answer);
    }
    bool is_own = size > 0 && mirrors_cluster_id(cli, id) == EXIT_OK && strstr(body, id) != NULL;
    if (is_own) {
        fprintf(stderr, "warning: the schema registry is this cluster's own, so it has no schemas of the source: give "
                        "the source's with --registry\n");
    }
    free(body);
    curl_easy_cleanup(d.curl);
    curl_slist_free_all(d.headers);
    return is_own;
}

/* ---- for the nodes ---- */

/* @member: "version" or "id". */
static const char *version_key(const json_t *version, const char *member, char out[REGISTRY_TARGET_MAX])
{
    const char *subject = json_string_value(json_object_get(version, "subject"));

    snprintf(out, REGISTRY_TARGET_MAX, "%s %" JSON_INTEGER_FORMAT " %s", member,
             json_integer_value(json_object_get(version, member)), subject != NULL ? subject : "");
    return out;
}

/* Makes @version known by its number and by its id. */
static void index_version(json_t *index, json_t *version)
{
    char key[REGISTRY_TARGET_MAX];

    json_object_set(index, version_key(version, "version", key), version);
    json_object_set(index, version_key(version, "id", key), version);
}

/* The id of the version in @index that has the same subject and @member as @version. 0: there is none. */
static json_int_t id_in(const json_t *index, const json_t *version, const char *member)
{
    char key[REGISTRY_TARGET_MAX];

    return json_integer_value(json_object_get(json_object_get(index, version_key(version, member, key)), "id"));
}

static bool needs_other_number(const json_t *here, const json_t *source, const json_t *version)
{
    char key[REGISTRY_TARGET_MAX];
    const json_t *copy = json_object_get(here, version_key(version, "id", key));
    json_int_t id = json_integer_value(json_object_get(version, "id"));
    json_int_t holder = id_in(here, version, "version");

    if (holder == id) {
        return false;
    }
    return (holder != 0 && (holder >= OWN_IDS_BEGIN || id >= OWN_IDS_BEGIN)) ||
           (copy != NULL && id_in(source, copy, "version") != id);
}

int schemas_find_shared_version(struct cli *cli, const char *records, bool *found)
{
    json_t *here = json_object();
    json_t *source = json_object();
    json_t *all = NULL;
    const char *key;
    json_t *version;
    int rv = registry_list(cli, true, &all);

    for (size_t i = 0; rv == EXIT_OK && i < json_array_size(all); i++) {
        index_version(here, json_array_get(all, i));
    }
    for (const char *line = records; *line != '\0'; line += strcspn(line, "\n") + 1) {
        json_t *record = json_loadb(line, strcspn(line, "\n"), JSON_ALLOW_NUL, NULL);
        const json_t *text = json_object_get(record, "value");

        version = json_is_string(text)
                      ? json_exact_load(json_string_value(text), json_string_length(text), JSON_ALLOW_NUL, NULL)
                      : NULL;
        index_version(source, version);
        json_decref(version);
        json_decref(record);
    }
    *found = false;
    json_object_foreach (source, key, version) {
        *found = *found || needs_other_number(here, source, version);
    }
    if (rv == EXIT_OK) {
        json_decref(all);
    }
    json_decref(here);
    json_decref(source);
    return rv;
}

static bool set_bytes(ProtobufCBinaryData *out, const char *prefix, const char *text)
{
    char *joined = NULL;
    int size = text != NULL ? asprintf(&joined, "%s%s", prefix, text) : 0;

    *out = size > 0 ? (ProtobufCBinaryData){(size_t)size, (uint8_t *)joined} : (ProtobufCBinaryData){0};
    return size >= 0;
}

/* @credentials: "user:password", or NULL. */
static bool set_secrets(const struct registry_source *registry, const char *credentials,
                        Cairn__Native__MirrorSecrets *out)
{
    bool ok = set_bytes(&out->certificate_pem, "", registry->certificate_pem) &&
              set_bytes(&out->key_pem, "", registry->key_pem);
    size_t n = sizeof registry->headers / sizeof registry->headers[0];

    out->headers = (char **)calloc(n, sizeof *out->headers);
    ok = ok && out->headers != NULL;
    for (size_t i = 0; ok && i < n; i++) {
        if (registry->headers[i] != NULL) {
            out->headers[out->n_headers] = strdup(registry->headers[i]);
            ok = out->headers[out->n_headers++] != NULL;
        }
    }
    if (registry->token != NULL || credentials == NULL) {
        return ok && set_bytes(&out->authorization, "Bearer ", registry->token);
    }
    char *encoded = malloc(2 * strlen(credentials) + 8);
    ok = ok && encoded != NULL &&
         set_bytes(&out->authorization, "Basic ",
                   base64_encode(BASE64_PADDED, credentials, strlen(credentials), encoded));
    free(encoded);
    return ok;
}

/* The URL goes into the metadata, so its user and password are taken out. The first URL that has any gives them. */
static bool print_url(FILE *out, const char *url, char **credentials)
{
    CURLU *parsed = curl_url();
    char *parts[3] = {NULL};
    bool ok = parsed != NULL && curl_url_set(parsed, CURLUPART_URL, url, CURLU_GUESS_SCHEME) == 0;

    if (ok && *credentials == NULL && curl_url_get(parsed, CURLUPART_USER, &parts[0], CURLU_URLDECODE) == 0) {
        (void)curl_url_get(parsed, CURLUPART_PASSWORD, &parts[1], CURLU_URLDECODE);
        ok = asprintf(credentials, "%s:%s", parts[0], parts[1] != NULL ? parts[1] : "") >= 0;
    }
    ok = ok && curl_url_set(parsed, CURLUPART_USER, NULL, 0) == 0 &&
         curl_url_set(parsed, CURLUPART_PASSWORD, NULL, 0) == 0 &&
         curl_url_get(parsed, CURLUPART_URL, &parts[2], 0) == 0;
    for (size_t n = ok ? strlen(parts[2]) : 0; n > 0 && parts[2][n - 1] == '/'; n--) {
        parts[2][n - 1] = '\0';
    }
    ok = ok && fprintf(out, "%s%s", ftell(out) > 0 ? "," : "", parts[2]) > 0;
    for (size_t i = 0; i < sizeof parts / sizeof parts[0]; i++) {
        curl_free(parts[i]);
    }
    curl_url_cleanup(parsed);
    return ok;
}

static bool split_urls(const char *list, char **urls, char **credentials)
{
    char *copy = strdup(list);
    char *rest = NULL;
    size_t size = 0;
    FILE *out = copy != NULL ? open_memstream(urls, &size) : NULL;
    bool ok = out != NULL;

    for (char *url = ok ? strtok_r(copy, ", ", &rest) : NULL; ok && url != NULL; url = strtok_r(NULL, ", ", &rest)) {
        ok = print_url(out, url, credentials);
    }
    free(copy);
    return out != NULL && fclose(out) == 0 && ok && size > 0;
}

int schemas_set_registry(const struct registry_source *registry, Cairn__Native__ChangeMirrorRequest *request)
{
    char *in_url = NULL;
    bool ok;

    request->registry = message_new(&cairn__native__mirror_registry__descriptor);
    ok = request->registry != NULL &&
         (registry->url == NULL || split_urls(registry->url, &request->registry->url, &in_url));
    if (ok && registry->ca_pem != NULL) {
        request->registry->ca_pem = strdup(registry->ca_pem);
        ok = request->registry->ca_pem != NULL;
    }
    const char *credentials = registry->credentials != NULL ? registry->credentials : in_url;
    if (ok && (credentials != NULL || registry->token != NULL || registry->key_pem != NULL)) {
        request->registry_secrets = message_new(&cairn__native__mirror_secrets__descriptor);
        ok = request->registry_secrets != NULL && set_secrets(registry, credentials, request->registry_secrets);
    }
    free(in_url);
    if (!ok) {
        fprintf(stderr, "cairn: the URL of the source's schema registry is not valid\n");
    }
    return ok ? EXIT_OK : EXIT_FAILED;
}

static char *text_of(ProtobufCBinaryData bytes)
{
    return bytes.len > 0 ? strndup((const char *)bytes.data, bytes.len) : NULL;
}

/* HTTP sends the password itself, which SCRAM does not. */
static bool exposes_password(const char *urls)
{
    for (const char *url = strstr(urls, "http://"); url != NULL; url = strstr(url + 1, "http://")) {
        char address[URL_SIZE];
        const char *host = url + strlen("http://");
        (void)snprintf(address, sizeof address, "%.*s", (int)strcspn(host, ","), host);
        bool is_number = address[0] == '[' || address[strspn(address, "0123456789.:")] == '\0';
        if (!(is_number && address_is_local(address)) && strncmp(address, "localhost:", strlen("localhost:")) != 0) {
            return true;
        }
    }
    return false;
}

int schemas_set_named_registry(const struct connection *connection, const Cairn__Native__CheckMirrorResponse *seen,
                               Cairn__Native__ChangeMirrorRequest *request)
{
    static const Cairn__Native__MirrorSecrets none = CAIRN__NATIVE__MIRROR_SECRETS__INIT;
    const Cairn__Native__MirrorSecrets *secrets = connection->secrets != NULL ? connection->secrets : &none;
    ProtobufCBinaryData password = secrets->sasl_password;
    struct connection copies = {0};
    struct registry_source *registry = &copies.registry;

    if (seen->registry[0] == '\0' || secrets->oauth != NULL || (password.len > 0 && exposes_password(seen->registry))) {
        return EXIT_OK;
    }
    if (password.len > 0 && asprintf(&registry->credentials, "%s:%.*s", connection->source->sasl_user,
                                     (int)password.len, (const char *)password.data) < 0) {
        return mirrors_fail("out of memory");
    }
    registry->url = strdup(seen->registry);
    registry->ca_pem = connection->source->ca_pem[0] != '\0' ? strdup(connection->source->ca_pem) : NULL;
    registry->certificate_pem = text_of(secrets->certificate_pem);
    registry->key_pem = text_of(secrets->key_pem);
    int rv = schemas_set_registry(registry, request);
    connection_close(&copies);
    return rv;
}
