/* The driver for az://CONTAINER/PREFIX, in Azure Blob Storage. It shares the HTTP transport, the credentials file and
 * the renewal of tokens with the S3 driver. */
#ifndef CAIRN_ENV_AZURE_H
#define CAIRN_ENV_AZURE_H

#include "raft/env/env_bucket.h"

/* Call it after env_add_s3(), to allow az:// URLs too. */
void env_add_azure(struct env *env);

#endif
