/* ListObjectsV2, and the paging that Azure's listing shares with it. */
#ifndef CAIRN_ENV_S3_LIST_H
#define CAIRN_ENV_S3_LIST_H

#include "raft/env/s3/s3_request.h"

struct s3_page {
    const char *prefix; /* of the URL */
    struct env_bucket_call *call;
    struct bucket_object object; /* being read; without a name it is left out */
    bool is_listing;
    bool truncated;
    bool overflows;
    char token[2048]; /* leads to the next page */
};

/* Names p->object, unless the call does not ask for @key. */
void s3_page_name(struct s3_page *p, const char *key);
/* Moves p->object to the results. */
void s3_page_add(struct s3_page *p, bool folder);

/* Replaces @p by the page that follows it. False: c->call has the reason. */
typedef bool s3_page_cb(void *store, struct s3_connection *c, struct s3_page *p);

/* Both fill in the results of c->call. */
void s3_list_pages(void *store, struct s3_connection *c, const char *prefix, s3_page_cb *read);
void s3_list(struct s3_store *s, struct s3_connection *c);

#endif
