#include "raft/env/s3/s3_list.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "raft/env/s3/s3_xml.h"

#define ROOT "ListBucketResult"

/* Stores differ in whether a folder that equals start-after is listed again. */
void s3_page_name(struct s3_page *p, const char *key)
{
    size_t skipped = strlen(p->prefix);

    if (strncmp(key, p->prefix, skipped) == 0 && strlen(key + skipped) < sizeof p->object.name &&
        strcmp(key + skipped, p->call->other) > 0) {
        (void)snprintf(p->object.name, sizeof p->object.name, "%s", key + skipped);
    }
}

void s3_page_add(struct s3_page *p, bool folder)
{
    struct env_bucket_call *call = p->call;
    size_t length = strlen(p->object.name);

    if (length > 0 && folder == (p->object.name[length - 1] == '/')) { /* consoles store folders as empty objects */
        if (call->n_objects < call->limit) {
            call->objects[call->n_objects++] = p->object;
        } else {
            p->overflows = true;
        }
    }
    p->object = (struct bucket_object){0};
}

static void on_element(void *data, const char *path, const char *text)
{
    struct s3_page *p = data;

    if (strcmp(path, ROOT "/Contents/Key") == 0 || strcmp(path, ROOT "/CommonPrefixes/Prefix") == 0) {
        s3_page_name(p, text);
    } else if (strcmp(path, ROOT "/Contents/Size") == 0) {
        p->object.size = strtoull(text, NULL, 10);
    } else if (strcmp(path, ROOT "/Contents/LastModified") == 0) {
        p->object.modified_ms = s3_parse_time(text);
    } else if (strcmp(path, ROOT "/Contents") == 0) {
        s3_page_add(p, false);
    } else if (strcmp(path, ROOT "/CommonPrefixes") == 0) {
        s3_page_add(p, true);
    } else if (strcmp(path, ROOT "/IsTruncated") == 0) {
        p->truncated = strcmp(text, "true") == 0;
    } else if (strcmp(path, ROOT "/NextContinuationToken") == 0) {
        (void)snprintf(p->token, sizeof p->token, "%s", text);
    } else if (strcmp(path, ROOT) == 0) {
        p->is_listing = true;
    }
}

static bool make_query(const struct s3_page *p, char out[S3_QUERY_SIZE])
{
    const struct env_bucket_call *call = p->call;
    char middle[64];

    out[0] = '\0';
    (void)snprintf(middle, sizeof middle, "%s%slist-type=2&max-keys=%zu&prefix=", p->token[0] != '\0' ? "&" : "",
                   call->folders ? "delimiter=%2F&" : "", call->limit);
    return (p->token[0] == '\0' || s3_append(out, S3_QUERY_SIZE, "continuation-token=", p->token, false)) &&
           s3_append(out, S3_QUERY_SIZE, middle, p->prefix, false) &&
           s3_append(out, S3_QUERY_SIZE, "", call->name, false) &&
           (p->token[0] != '\0' || call->other[0] == '\0' ||
            (s3_append(out, S3_QUERY_SIZE, "&start-after=", p->prefix, false) &&
             s3_append(out, S3_QUERY_SIZE, "", call->other, false)));
}

static bool read_page(void *store, struct s3_connection *c, struct s3_page *p)
{
    char query[S3_QUERY_SIZE];
    struct s3_request r = {.x.method = "GET", .query = query};
    bool fits = make_query(p, query);
    bool ok = fits && s3_request_run(store, c, &r);

    *p = (struct s3_page){.prefix = p->prefix, .call = c->call};
    if (!fits || (ok && (!s3_xml_read(r.x.text, r.x.text_size, on_element, p) || !p->is_listing || p->overflows ||
                         (p->truncated && p->token[0] == '\0')))) {
        env_bucket_call_fail(c->call, ERR_IO, true,
                             "the response is not a valid ListObjectsV2 result; check bucket.endpoint");
        ok = false;
    }
    s3_exchange_free(&r.x);
    return ok;
}

static int by_name(const void *a, const void *b)
{
    return strcmp(((const struct bucket_object *)a)->name, ((const struct bucket_object *)b)->name);
}

void s3_list_pages(void *store, struct s3_connection *c, const char *prefix, s3_page_cb *read)
{
    struct env_bucket_call *call = c->call;
    struct s3_page p = {.prefix = prefix, .call = call};

    do { /* a page may be empty although more follow, for example over delete markers */
        if (!read(store, c, &p)) {
            call->n_objects = 0;
            return;
        }
    } while (p.truncated && call->n_objects == 0);
    call->more = p.truncated;
    qsort(call->objects, call->n_objects, sizeof call->objects[0], by_name); /* folders come after the objects */
}

void s3_list(struct s3_store *s, struct s3_connection *c)
{
    s3_list_pages(s, c, s->prefix, read_page);
}
