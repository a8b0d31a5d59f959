/* Logs the signal and a backtrace when the process crashes, and reports the finding "node_crashed" after the restart.
 *
 * The crash leaves its log line in <data.dir>/crash, and that file's time is the time of the crash. Nothing is written
 * at a start or a stop, so SIGKILL and a power cut never look like a crash. */
#ifndef CAIRN_NODE_CRASH_H
#define CAIRN_NODE_CRASH_H

#include <time.h>

#include "node/service/health/service_check.h"
#include "raft/env/env.h"

#define CRASH_FINDING_S (24 * 60 * 60) /* "node_crashed" is reported for so long after a crash */

struct log_queue;

struct crash {
    const struct log_queue *log;
    char path[ENV_PATH_MAX + sizeof "/crash"];
    char event[128];         /* the part of the log line that is known before the crash */
    time_t last_s;           /* the last crash before this start; 0: there was none */
    struct check_hook check; /* for service_on_check() */
};

/* Reads the time of the last crash, and registers @c with env_uv_before_abnormal_exit(). It flushes @log there, also
 * after env_fatal(). */
void crash_init(struct crash *c, const struct log_queue *log, const char *data_dir, uint32_t node, const char *version);

#endif
