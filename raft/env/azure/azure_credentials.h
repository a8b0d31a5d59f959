/* The storage account, its address and the secret for it. All three come from the node's own file or environment, never
 * from a client: a server that has seen a SAS token, a bearer token or even a signed request can use it elsewhere. */
#ifndef CAIRN_ENV_AZURE_CREDENTIALS_H
#define CAIRN_ENV_AZURE_CREDENTIALS_H

#include "raft/env/s3/s3_credentials.h"

#define AZURE_SECRET_SIZE 4096

struct azure_access {
    enum { AZURE_WORKLOAD_IDENTITY, AZURE_SHARED_KEY, AZURE_SAS } kind;
    char account[BUCKET_URL_MAX];
    char endpoint[BUCKET_URL_MAX];  /* without a slash at the end; an emulator's has the account as its path */
    char secret[AZURE_SECRET_SIZE]; /* the key in base64, or the SAS token without its '?' */
    struct s3_keys bearer;          /* only its token is used */
    char ca_file[PATH_MAX];
};

/* Reads the file anew, so that secrets can be rotated, and sets c->ca_file. @access is zeroed. False: c->call has the
 * reason. */
bool azure_credentials_get(struct s3_credentials *from, struct s3_connection *c, struct azure_access *access);

#endif
