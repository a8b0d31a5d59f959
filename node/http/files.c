#include "node/http/files.h"

#include <stdbool.h>
#include <string.h>

#include <microhttpd.h>

#define NOT_FOUND_PATH "/docs/not-found"

static bool header_contains(struct MHD_Connection *connection, const char *name, const char *text)
{
    const char *value = MHD_lookup_connection_value(connection, MHD_HEADER_KIND, name);
    return value != NULL && strstr(value, text) != NULL;
}

static bool is_for(const char *target, const char *path)
{
    size_t length = strcspn(target, "?");
    return strlen(path) == length && memcmp(target, path, length) == 0;
}

static const struct http_file *look_up(const struct http_file *files, const char *target)
{
    for (const struct http_file *f = files; f != NULL && f->path != NULL; f++) {
        if (is_for(target, f->path)) {
            return f;
        }
    }
    return NULL;
}

const struct http_file *http_file_find(const struct http_file *files, struct MHD_Connection *connection,
                                       const char *target)
{
    const struct http_file *file;

    if (is_for(target, "/")) { /* Clients of the schema registry ask for it too, and expect JSON. */
        return header_contains(connection, MHD_HTTP_HEADER_ACCEPT, "text/html") ? look_up(files, "/index.html") : NULL;
    }
    file = look_up(files, is_for(target, "/docs") || is_for(target, "/docs/") ? "/docs/index" : target);
    return file == NULL && strncmp(target, "/docs/", strlen("/docs/")) == 0 ? look_up(files, NOT_FOUND_PATH) : file;
}

struct MHD_Response *http_file_response(const struct http_file *file, struct MHD_Connection *connection,
                                        unsigned *status)
{
    const char *const headers[][2] = {
        {"Referrer-Policy", "same-origin"},
        {MHD_HTTP_HEADER_CACHE_CONTROL, "no-cache"}, /* browsers ask each time, and so notice an upgrade */
        {MHD_HTTP_HEADER_VARY, MHD_HTTP_HEADER_ACCEPT},
        {MHD_HTTP_HEADER_ETAG, file->etag},
    };
    struct MHD_Response *response =
        MHD_create_response_from_buffer(file->size, (void *)(uintptr_t)file->data, MHD_RESPMEM_PERSISTENT);

    *status = strcmp(file->path, NOT_FOUND_PATH) == 0                                  ? MHD_HTTP_NOT_FOUND
              : header_contains(connection, MHD_HTTP_HEADER_IF_NONE_MATCH, file->etag) ? MHD_HTTP_NOT_MODIFIED
                                                                                       : MHD_HTTP_OK;
    for (size_t i = 0; response != NULL && i < sizeof headers / sizeof headers[0]; i++) {
        if (MHD_add_response_header(response, headers[i][0], headers[i][1]) != MHD_YES) {
            MHD_destroy_response(response);
            return NULL;
        }
    }
    return response;
}
