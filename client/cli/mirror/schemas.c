#include "client/cli/mirror/schemas.h"

#include <curl/curl.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "client/cli/registry.h"
#include "proto/schema/json_exact.h"

#define ANSWER_MAX_BYTES (256u << 20)
#define URL_SIZE (2 * REGISTRY_TARGET_MAX)

struct download {
    struct cli *cli;
    CURL *curl;
    char base[REGISTRY_TARGET_MAX]; /* without a slash at its end */
    char error[CURL_ERROR_SIZE];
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
    set_blob(d->curl, CURLOPT_CAINFO_BLOB, registry->ca_pem);
    set_blob(d->curl, CURLOPT_SSLCERT_BLOB, registry->certificate_pem);
    set_blob(d->curl, CURLOPT_SSLKEY_BLOB, registry->key_pem);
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
    d->error[0] = '\0';
    d->answer = name != NULL ? open_memstream(&body, &size) : NULL;
    if (d->answer != NULL) {
        curl_easy_setopt(d->curl, CURLOPT_URL, url);
        code = curl_easy_perform(d->curl);
        curl_easy_getinfo(d->curl, CURLINFO_RESPONSE_CODE, &status);
        fclose(d->answer);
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
        fprintf(stderr, "HTTP status %ld; check basic.auth.user.info=USER:PASSWORD in the file of --source-config\n",
                status);
    } else {
        fprintf(stderr, "HTTP status %ld%s\n", status, status == 200 ? ", but the answer is not JSON" : "");
    }
    return EXIT_FAILED;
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
    int rv = get(d, "/subjects/", subject, "/versions?deleted=true", true, &all);

    if (rv == EXIT_OK) {
        rv = get(d, "/subjects/", subject, "/versions", true, &live);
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

/* Confluent's registry lists the subjects of all contexts by default. */
static int copy_all(struct download *d)
{
    json_t *subjects;
    int rv = get(d, "/subjects?deleted=true", "", "", false, &subjects);

    if (rv == EXIT_OK && !json_is_array(subjects)) {
        fprintf(stderr, "cairn: the source's schema registry: GET /subjects: the answer is not a list\n");
        rv = EXIT_FAILED;
    }
    for (size_t i = 0; rv == EXIT_OK && i < json_array_size(subjects); i++) {
        const char *subject = json_string_value(json_array_get(subjects, i));
        rv = subject == NULL ? EXIT_FAILED : copy_subject(d, subject);
    }
    json_decref(subjects);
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
    *n_schemas = d.n_schemas;
    return rv;
}
