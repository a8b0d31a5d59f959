/* Serves the files that are built into the program: the console at /, the documentation at /docs. They hold nothing of
 * the cluster, so everybody may read them, and the hub is not asked.
 *
 * Any thread. */
#ifndef CAIRN_HTTP_FILES_H
#define CAIRN_HTTP_FILES_H

#include <stddef.h>

struct MHD_Connection;
struct MHD_Response;

struct http_file {
    const char *path; /* "/style.css"; NULL ends a table */
    const char *type;
    const char *etag; /* with its quotes */
    const char *packed; /* in zlib's format */
    size_t packed_size;
    size_t size;
};

/* Made by embed.py. Only cairnd links it, so that a changed page makes no test link again. */
extern const struct http_file http_built_in_files[];

/* The file that a request for @target gets, or NULL if the request is for something else. @files may be NULL. */
const struct http_file *http_file_find(const struct http_file *files, struct MHD_Connection *connection,
                                       const char *target);
/* The answer, with the headers for caches, and its @status. The caller owns it. NULL: out of memory. */
struct MHD_Response *http_file_response(const struct http_file *file, struct MHD_Connection *connection,
                                        unsigned *status);

#endif
