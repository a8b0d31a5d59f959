/* The keys that sign S3 requests. They are in a file or in the environment, or these name a role to get them from. */
#ifndef CAIRN_ENV_S3_CREDENTIALS_H
#define CAIRN_ENV_S3_CREDENTIALS_H

#include <limits.h>
#include <pthread.h>

#include "raft/env/s3/s3_http.h"

#define S3_KEY_SIZE 256
#define S3_TOKEN_SIZE 8192
#define S3_CONTAINER_RELATIVE_URI "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI" /* set by ECS */
#define S3_CONTAINER_FULL_URI "AWS_CONTAINER_CREDENTIALS_FULL_URI"         /* set by EKS Pod Identity */

struct s3_keys {
    char id[S3_KEY_SIZE];
    char secret[S3_KEY_SIZE];
    char token[S3_TOKEN_SIZE]; /* "": the keys are not temporary */
};

/* What the threads of one store share. */
struct s3_credentials {
    char file[PATH_MAX];   /* "": the environment */
    bool for_aws_hosts;    /* they sign requests to S3 without a bucket.endpoint */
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
        uint32_t retry_after_ms;
        char errmsg[ERRMSG_SIZE];
    } renewal;
};

/* @from is zeroed. @file may be NULL. */
void s3_credentials_init(struct s3_credentials *from, const char *file);
void s3_credentials_destroy(struct s3_credentials *from);

/* Reads the files anew, so that keys can be rotated. @ca_file (PATH_MAX) becomes c->ca_file, if a CA is named. False:
 * c->call has the reason. */
bool s3_credentials_get(struct s3_credentials *from, struct s3_connection *c, const char *region, struct s3_keys *keys,
                        char *ca_file);
/* The store has called the keys expired. */
void s3_credentials_expire(struct s3_credentials *from);

/* Gets new keys, and returns when they expire. 0: c->call has the reason. */
typedef int64_t s3_fetch_cb(struct s3_connection *c, const void *data, struct s3_keys *keys);
/* The keys that @fetch gave last, unless @source has changed. One thread renews them. The others go on with keys that
 * are still valid, or else wait and share its result. False: c->call has the reason. */
bool s3_credentials_temporary(struct s3_credentials *from, struct s3_connection *c, uint32_t source, s3_fetch_cb *fetch,
                              const void *data, struct s3_keys *keys);

/* s3_role.c: these four return when the keys expire. 0: c->call has the reason. @endpoint NULL: that of AWS. */
int64_t s3_role_of_instance(struct s3_connection *c, const char *endpoint, struct s3_keys *keys);
int64_t s3_role_of_web_identity(struct s3_connection *c, const char *endpoint, const char *region, const char *role_arn,
                                const char *session_name, const char *token_file, struct s3_keys *keys);
int64_t s3_role_of_container(struct s3_connection *c, struct s3_keys *keys);
/* Signs with @keys, and replaces them. @session_name and @external_id may be NULL. */
int64_t s3_role_assume(struct s3_connection *c, const char *endpoint, const char *region, const char *role_arn,
                       const char *session_name, const char *external_id, struct s3_keys *keys);

/* The region that an @endpoint of AWS names, in @out, or else @otherwise. */
const char *s3_sts_region(const char *endpoint, const char *otherwise, char out[BUCKET_URL_MAX]);

/* The address of a container's credentials, from the two variables, which may be NULL. Returns what is wrong, or NULL.
 */
const char *s3_container_url(const char *relative_uri, const char *full_uri, char out[BUCKET_URL_MAX]);

/* For requests to identity services. The form is @head, which ends with '=', and the token in @token_file. The caller
 * frees it. NULL: c->call has the reason. */
char *s3_identity_form(struct s3_connection *c, const char *head, const char *token_file);
/* @x borrows @form. */
void s3_identity_post(struct s3_exchange *x, const char *form);
/* False: there was no successful response, and c->call says so, beginning with @what. */
bool s3_identity_request(struct s3_connection *c, struct s3_exchange *x, const char *what);

/* False: a key is missing, too long, or would not fit into an HTTP header. @token may be NULL. */
bool s3_keys_set(struct s3_keys *keys, const char *id, const char *secret, const char *token);

#endif
