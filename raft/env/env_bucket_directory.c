/* The driver for file:// buckets. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "raft/env/env_bucket_files.h"
#include "raft/env/env_bucket_threads.h"

static void run(void *root, void **local, struct env_bucket_call *call, const atomic_bool *closed)
{
    env_bucket_files_run(root, call);
}

static int directory_open(struct env *env, const struct env_bucket_config *config, void **store, char *errmsg)
{
    static const struct env_bucket_worker worker = {.run = run, .free_shared = free};

    if (config->location[0] != '/') {
        (void)snprintf(errmsg, ERRMSG_SIZE, "a file URL needs an absolute path, as in file:///mnt/backup");
        return ERR_INVALID;
    }
    if (config->uploads.storage_class[0] != '\0' || config->uploads.sse[0] != '\0' ||
        config->uploads.kms_key_id[0] != '\0') {
        (void)snprintf(errmsg, ERRMSG_SIZE,
                       "a directory cannot have bucket.storage.class, bucket.sse or bucket.sse.kms.key.id");
        return ERR_INVALID;
    }
    return env_bucket_threads_open(env, &worker, strdup(config->location), store, errmsg);
}

const struct env_bucket_driver env_bucket_directory = {
    .scheme = "file",
    .open = directory_open,
    .start = env_bucket_threads_start,
    .close = env_bucket_threads_close,
};
