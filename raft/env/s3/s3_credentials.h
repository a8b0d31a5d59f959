/* The keys that sign S3 requests. They are in a file or in the environment, or the file names a role to get them from.
 */
#ifndef CAIRN_ENV_S3_CREDENTIALS_H
#define CAIRN_ENV_S3_CREDENTIALS_H

#include <limits.h>
#include <pthread.h>

#include "raft/env/s3/s3_http.h"

#define S3_KEY_SIZE 256
#define S3_TOKEN_SIZE 8192

struct s3_keys {
    char id[S3_KEY_SIZE];
    char secret[S3_KEY_SIZE];
    char token[S3_TOKEN_SIZE]; /* "": the keys are not temporary */
};

/* What the threads of one store share. */
struct s3_credentials {
    char file[PATH_MAX];   /* "": the environment */
    pthread_mutex_t mutex; /* for all that follows. It is not held during a renewal */
    pthread_cond_t renewed;
    struct s3_keys role_keys;
    uint32_t role_source; /* a checksum of the file that named the role */
    int64_t expires_ms;   /* of @role_keys; 0: there are none */
    bool renewing;
    struct s3_renewal { /* the last one */
        int64_t began_ms;
        int status;
        bool retry;
        char errmsg[ERRMSG_SIZE];
    } renewal;
};

/* Reads the file anew, so that keys can be rotated. @ca_file (PATH_MAX) becomes c->ca_file, if a CA is named. False:
 * c->call has the reason. */
bool s3_credentials_get(struct s3_credentials *from, struct s3_connection *c, const char *region, struct s3_keys *keys,
                        char *ca_file);
/* The store has called the keys expired. */
void s3_credentials_expire(struct s3_credentials *from);

/* s3_role.c: both return when the keys expire. 0: c->call has the reason. @endpoint NULL: that of AWS. */
int64_t s3_role_of_instance(struct s3_connection *c, const char *endpoint, struct s3_keys *keys);
int64_t s3_role_of_web_identity(struct s3_connection *c, const char *endpoint, const char *region, const char *role_arn,
                                const char *token_file, struct s3_keys *keys);

/* False: a key is missing, too long, or would not fit into an HTTP header. @token may be NULL. */
bool s3_keys_set(struct s3_keys *keys, const char *id, const char *secret, const char *token);

#endif
