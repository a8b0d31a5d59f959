#include "raft/env/azure/azure.h"

#include <openssl/crypto.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "raft/env/azure/azure_request.h"
#include "raft/env/env_bucket_threads.h"
#include "raft/env/s3/s3.h"
#include "raft/env/s3/s3_list.h"
#include "raft/env/s3/s3_xml.h"

#define ROOT "EnumerationResults"
#define BLOB ROOT "/Blobs/Blob"
#define FOLDER ROOT "/Blobs/BlobPrefix"

/* ---- List Blobs ---- */

static void on_element(void *data, const char *path, const char *text)
{
    struct s3_page *p = data;

    if (strcmp(path, BLOB "/Name") == 0 || strcmp(path, FOLDER "/Name") == 0) {
        s3_page_name(p, text);
    } else if (strcmp(path, BLOB "/Properties/Content-Length") == 0) {
        p->object.size = strtoull(text, NULL, 10);
    } else if (strcmp(path, BLOB "/Properties/Last-Modified") == 0) {
        time_t seconds = curl_getdate(text, NULL);
        p->object.modified_ms = seconds > 0 ? (int64_t)seconds * 1000 : 0;
    } else if (strcmp(path, BLOB "/Properties/ResourceType") == 0 && strcmp(text, "directory") == 0) {
        p->object.name[0] = '\0'; /* in an account with a hierarchical namespace */
    } else if (strcmp(path, BLOB) == 0 || strcmp(path, FOLDER) == 0) {
        s3_page_add(p, strcmp(path, FOLDER) == 0);
    } else if (strcmp(path, ROOT "/NextMarker") == 0) {
        p->truncated = text[0] != '\0';
        p->overflows |= (size_t)snprintf(p->token, sizeof p->token, "%s", text) >= sizeof p->token;
    } else if (strcmp(path, ROOT) == 0) {
        p->is_listing = true;
    }
}

/* startFrom only saves requests. It includes its own name and older servers ignore it, so the page drops what is not
 * after that name. */
static bool read_page(void *store, struct s3_connection *c, struct s3_page *p)
{
    const struct env_bucket_call *call = c->call;
    bool skips = p->token[0] == '\0' && !call->folders && strcmp(call->other, call->name) > 0;
    char prefix[BUCKET_URL_MAX + BUCKET_NAME_MAX];
    char start[BUCKET_URL_MAX + BUCKET_NAME_MAX];
    char limit[24];

    (void)snprintf(prefix, sizeof prefix, "%s%s", p->prefix, call->name);
    (void)snprintf(start, sizeof start, "%s%s", p->prefix, call->other);
    (void)snprintf(limit, sizeof limit, "%zu", call->limit);
    const struct azure_parameter query[] = {
        {"comp", "list"},
        {"delimiter", call->folders ? "/" : ""},
        {"marker", p->token},
        {"maxresults", limit},
        {"prefix", prefix},
        {"restype", "container"},
        {"startFrom", skips ? start : ""},
    };
    struct azure_request r = {.x.method = "GET", .query = query, .n_query = sizeof query / sizeof query[0]};
    bool ok = azure_request_run(store, c, &r);

    *p = (struct s3_page){.prefix = p->prefix, .call = c->call};
    if (ok && (!s3_xml_read(r.x.text, r.x.text_size, on_element, p) || !p->is_listing || p->overflows)) {
        env_bucket_call_fail(c->call, ERR_IO, true,
                             "the response is not a valid List Blobs result; check the account's blob endpoint");
        ok = false;
    }
    s3_exchange_free(&r.x);
    return ok;
}

/* ---- attempts ---- */

static void run_on_object(struct azure_store *s, struct s3_connection *c)
{
    struct env_bucket_call *call = c->call;
    struct azure_request r = {.name = call->name};

    s3_exchange_for_object(&r.x, call);
    if (azure_request_run(s, c, &r) && call->op == BUCKET_GET) {
        s3_exchange_check_range(c, &r.x);
    }
    if (call->op == BUCKET_DELETE && call->status == ERR_NOT_FOUND) {
        call->status = 0;
    }
    s3_exchange_free(&r.x);
}

static void run(void *store, void **local, struct env_bucket_call *call, const atomic_bool *closed)
{
    struct s3_connection *c = s3_connection_for(local, call, closed);
    struct azure_store *s = store;

    if (c == NULL) {
        return;
    }
    if (call->op == BUCKET_LIST) {
        s3_list_pages(s, c, s->prefix, read_page);
    } else if (call->op == BUCKET_COPY) { /* Copy Blob may show an incomplete target, which breaks I11 */
        env_bucket_call_fail(call, ERR_INVALID, false, "objects in Azure are not copied by the server");
    } else if (call->op != BUCKET_PREPARE) {
        run_on_object(s, c);
    }
}

/* ---- opening ---- */

static void free_store(void *store)
{
    struct azure_store *s = store;

    s3_credentials_destroy(&s->credentials);
    OPENSSL_clear_free(s, sizeof *s);
}

/* Returns what is wrong, or NULL. */
static const char *take_config(struct azure_store *s, const struct env_bucket_config *config)
{
    const char *tier = config->uploads.storage_class;
    bool has_all_parts = s3_split_location(config->location, s->container, s->prefix);

    if (strchr(config->location, '?') != NULL) {
        return "an Azure URL has no query: a SAS token belongs in each node's AZURE_STORAGE_SAS_TOKEN";
    }
    if (s->container[0] == '\0' ||
        s->container[strspn(s->container, "abcdefghijklmnopqrstuvwxyz0123456789-")] != '\0') {
        return "an Azure URL is az://CONTAINER/PREFIX, and a container's name has lower-case letters, digits and '-'; "
               "the account belongs in each node's AZURE_STORAGE_ACCOUNT";
    }
    if (!has_all_parts || strchr(s->prefix, '\\') != NULL) { /* Azure would turn it into a slash */
        return "no part of an Azure URL may be empty, \".\" or \"..\", or have a backslash";
    }
    if (config->endpoint[0] != '\0') {
        return "bucket.endpoint and --endpoint are only for S3. Azure's tokens go only to the address that a node's "
               "own "
               "settings name: set AZURE_STORAGE_SERVICE_ENDPOINT there, or BlobEndpoint in the connection string";
    }
    if (config->uploads.sse[0] != '\0' || config->uploads.kms_key_id[0] != '\0') {
        return "bucket.sse and bucket.sse.kms.key.id are only for S3; in Azure, the account or container sets the key";
    }
    if (tier[0] != '\0' && strcmp(tier, "Hot") != 0 && strcmp(tier, "Cool") != 0 && strcmp(tier, "Cold") != 0) {
        return "in Azure, bucket.storage.class must be Hot, Cool or Cold";
    }
    (void)snprintf(s->access_tier, sizeof s->access_tier, "%s", tier);
    return NULL;
}

static int azure_open(struct env *env, const struct env_bucket_config *config, void **store, char *errmsg)
{
    static const struct env_bucket_worker worker = {run, s3_connection_free, free_store};
    struct azure_store *s = OPENSSL_zalloc(sizeof *s);

    if (s != NULL) {
        s3_credentials_init(&s->credentials, env->bucket_credentials_file);
        const char *fault = take_config(s, config);
        if (fault != NULL) {
            (void)snprintf(errmsg, ERRMSG_SIZE, "%s", fault);
            free_store(s);
            return ERR_INVALID;
        }
    }
    return env_bucket_threads_open(env, &worker, s, store, errmsg);
}

void env_add_azure(struct env *env)
{
    static const struct env_bucket_driver az = {"az", azure_open, env_bucket_threads_start, env_bucket_threads_close};
    static const struct env_bucket_driver *const drivers[] = {&env_bucket_directory, &env_bucket_s3, &az, NULL};

    env->bucket_drivers = drivers;
}
