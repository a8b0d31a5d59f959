/* ListObjectsV2. */
#ifndef CAIRN_ENV_S3_LIST_H
#define CAIRN_ENV_S3_LIST_H

#include "raft/env/s3/s3_request.h"

/* Fills in the results of c->call. */
void s3_list(struct s3_store *s, struct s3_connection *c);

#endif
