/* What the command saves can have records, logs and settings, so only its user may read it. */
#ifndef CAIRN_CLI_OUTPUT_PRIVATE_FILE_H
#define CAIRN_CLI_OUTPUT_PRIVATE_FILE_H

#include <stdio.h>

/* Opens or creates @path with the further @flags of open(), and gives it the mode 0600. -1: see errno. */
int private_file_open(const char *path, int flags);
/* The same as a stream, to write the file anew or to read and append. NULL: see errno. */
FILE *private_file_replace(const char *path);
FILE *private_file_append(const char *path);

#endif
