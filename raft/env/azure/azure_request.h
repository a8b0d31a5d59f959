/* Addresses, authorizes and sends one request to Azure Blob Storage, and turns an error response into the result of the
 * attempt. */
#ifndef CAIRN_ENV_AZURE_REQUEST_H
#define CAIRN_ENV_AZURE_REQUEST_H

#include "raft/env/s3/s3_credentials.h"

struct azure_store {
    char container[BUCKET_URL_MAX];
    char prefix[BUCKET_URL_MAX]; /* "", or it ends with a slash */
    char access_tier[8];         /* of new blobs; "": the account's default */
    struct s3_credentials credentials;
};

struct azure_parameter {
    const char *name;
    const char *value; /* not encoded; "": the parameter is left out */
};

struct azure_request {
    struct s3_exchange x;
    const char *name;                    /* of the blob; NULL: the request is for the container */
    const struct azure_parameter *query; /* sorted by name */
    size_t n_query;
};

/* False: c->call has the error. In both cases, free r->x. */
bool azure_request_run(struct azure_store *s, struct s3_connection *c, struct azure_request *r);

#endif
