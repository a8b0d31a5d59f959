/* The driver for s3:// buckets. Only programs that use it link libcurl and Expat. */
#ifndef CAIRN_ENV_S3_H
#define CAIRN_ENV_S3_H

#include "raft/env/env_bucket.h"
#include "raft/env/env_msk.h"

extern const struct env_bucket_driver env_bucket_s3;

/* Lets @env, and the loops that it creates later, open s3:// URLs as well as file:// ones. @credentials_file is
 * borrowed; NULL or empty: the keys are in the environment. */
void env_add_s3(struct env *env, const char *credentials_file);

/* Call it first in main(). The driver's threads are not joined, so OpenSSL must not be torn down at exit. */
void env_s3_init(void);

extern const struct env_msk env_msk_iam; /* msk.c */

#endif
