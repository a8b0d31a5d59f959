/* The time at the start of a log line, for sinks. */
#ifndef CAIRN_BASE_LOG_STAMP_H
#define CAIRN_BASE_LOG_STAMP_H

#include <stddef.h>

#define LOG_STAMP_SIZE 64

/* Write the time in UTC and a space. Returns the length. Any thread may call it. */
size_t log_stamp(char stamp[LOG_STAMP_SIZE]);

#endif
