#include "node/http/files.h"

#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

#include <microhttpd.h>
#define ZLIB_CONST
#include <zlib.h>

#define NOT_FOUND_PATH "/docs/404"
#define PAGE_SUFFIX ".html"
#define PIECE_BYTES (16u << 10)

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

/* Pages link to each other with the suffix, and all other links come without it. */
static bool is_for_page(const char *target, const char *path)
{
    size_t length = strlen(path);
    return strncmp(target, path, length) == 0 && strchr(path, '.') == NULL && is_for(target + length, PAGE_SUFFIX);
}

static const struct http_file *look_up(const struct http_file *files, const char *target)
{
    for (const struct http_file *f = files; f != NULL && f->path != NULL; f++) {
        if (is_for(target, f->path) || is_for_page(target, f->path)) {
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

static ssize_t unpack_piece(void *data, uint64_t position, char *out, size_t size)
{
    z_stream *stream = data;
    int rv;

    stream->next_out = (Bytef *)out;
    stream->avail_out = (uInt)size;
    rv = inflate(stream, Z_NO_FLUSH);
    return rv == Z_OK || rv == Z_STREAM_END ? (ssize_t)(size - stream->avail_out) : MHD_CONTENT_READER_END_WITH_ERROR;
}

static void unpack_close(void *stream)
{
    inflateEnd(stream);
    free(stream);
}

/* The file is decompressed while it is sent, so a slow client holds little memory. */
static struct MHD_Response *unpacking_response(const struct http_file *file)
{
    z_stream *stream = calloc(1, sizeof *stream);
    struct MHD_Response *response;

    if (stream == NULL || inflateInit(stream) != Z_OK) {
        free(stream);
        return NULL;
    }
    stream->next_in = (const Bytef *)file->packed;
    stream->avail_in = (uInt)file->packed_size;
    response = MHD_create_response_from_callback(file->size, PIECE_BYTES, unpack_piece, stream, unpack_close);
    if (response == NULL) {
        unpack_close(stream);
    }
    return response;
}

static unsigned status_of(const struct http_file *file, struct MHD_Connection *connection)
{
    if (strcmp(file->path, NOT_FOUND_PATH) == 0) {
        return MHD_HTTP_NOT_FOUND;
    }
    return header_contains(connection, MHD_HTTP_HEADER_IF_NONE_MATCH, file->etag) ? MHD_HTTP_NOT_MODIFIED : MHD_HTTP_OK;
}

struct MHD_Response *http_file_response(const struct http_file *file, struct MHD_Connection *connection,
                                        unsigned *status)
{
    bool sends_packed = header_contains(connection, MHD_HTTP_HEADER_ACCEPT_ENCODING, "deflate") &&
                        !header_contains(connection, MHD_HTTP_HEADER_ACCEPT_ENCODING, "deflate;"); /* perhaps q=0 */
    const char *const headers[][2] = {
        {"Referrer-Policy", "same-origin"},
        {MHD_HTTP_HEADER_CACHE_CONTROL, "no-cache"}, /* browsers ask each time, and so notice an upgrade */
        {MHD_HTTP_HEADER_VARY, MHD_HTTP_HEADER_ACCEPT ", " MHD_HTTP_HEADER_ACCEPT_ENCODING},
        {MHD_HTTP_HEADER_CONTENT_ENCODING, sends_packed ? "deflate" : NULL},
        {MHD_HTTP_HEADER_ETAG, file->etag},
    };
    struct MHD_Response *response =
        sends_packed ? MHD_create_response_from_buffer(file->packed_size, (void *)(uintptr_t)file->packed,
                                                       MHD_RESPMEM_PERSISTENT)
                     : unpacking_response(file);

    *status = status_of(file, connection);
    for (size_t i = 0; response != NULL && i < sizeof headers / sizeof headers[0]; i++) {
        if (headers[i][1] != NULL && MHD_add_response_header(response, headers[i][0], headers[i][1]) != MHD_YES) {
            MHD_destroy_response(response);
            return NULL;
        }
    }
    return response;
}
