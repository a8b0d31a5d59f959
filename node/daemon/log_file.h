/* Writes the program's log lines to a file, and reopens that file after a rotation.
 *
 * SIGHUP reopens the file at any time, even while the node reads its data and its loop does not run. It never ends the
 * process. */
#ifndef CAIRN_NODE_LOG_FILE_H
#define CAIRN_NODE_LOG_FILE_H

#include <pthread.h>
#include <stdatomic.h>

#include "node/service/health/service_check.h"
#include "proto/base/err.h"
#include "proto/base/log.h"
#include "raft/env/log_queue.h"

#define LOG_FILE_KEPT_BYTES (1u << 20)
#define LOG_FILE_FINDING_MS 60000 /* "log_lines_dropped" is reported for so long after a line was dropped */

struct log_file {
    const char *path; /* borrowed; empty: standard error */
    int fd;           /* the same descriptor number always, even after the file was reopened */
    struct logger *logger;
    pthread_t thread; /* waits for SIGHUP */
    atomic_bool ending;
    struct log_queue queue; /* writes to @fd */
    struct check_hook check; /* for service_on_check() */
    /* The newest lines, for "cairn cluster report". Standard error cannot be read back. */
    pthread_mutex_t mutex;
    size_t kept_size;
    char kept[LOG_FILE_KEPT_BYTES];
};

/* Call this first in main(), before any other thread exists. From then on SIGHUP has no effect until
 * log_file_open(). */
void log_file_block_signal(void);
/* Make @logger write to the file at @path. Errors: ERR_NO_SPACE the disk is full, ERR_CONFIG the file cannot be opened for
 * another reason, ERR_IO a thread cannot be started; errno says why. */
int log_file_open(struct log_file *f, const char *path, enum log_level level, struct logger *logger) MUST_USE;
/* The newest lines; with a file, also those from before this start. The caller frees them. NULL: out of memory. */
char *log_file_newest(struct log_file *f);
/* Write what is queued, and end the threads. Nobody may log any more. False: the file hangs, so a thread still uses @f,
 * and the process must end without freeing it. */
bool log_file_close(struct log_file *f) MUST_USE;

#endif
