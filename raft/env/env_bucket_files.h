/* The file operations of a bucket that is a directory. They block, for ever if a mount hangs. */
#ifndef CAIRN_ENV_BUCKET_FILES_H
#define CAIRN_ENV_BUCKET_FILES_H

#include "raft/env/env_bucket.h"

/* Without this file nothing is written, so that a missing mount is an error and does not fill the disk below it. */
#define BUCKET_FILES_MARKER ".cairn-bucket"
#define BUCKET_FILES_UPLOADS ".uploads"

/* Carries out @call in the directory @root, and sets its results. */
void env_bucket_files_run(const char *root, struct env_bucket_call *call);

#endif
