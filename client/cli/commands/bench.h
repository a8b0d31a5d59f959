/* Shared by the bench commands: their options, the topic, and printing the results. */
#ifndef CAIRN_CLI_BENCH_H
#define CAIRN_CLI_BENCH_H

#include "client/cli/cli.h"
#include "proto/base/histogram.h"

struct bench_args {
    const char *topic;
    uint32_t partitions;
    uint32_t replication;
    uint64_t size_bytes;
    uint64_t records;
    uint32_t seconds_ms;
    uint32_t warmup_ms;
    uint64_t rate; /* records per second; 0: as many as possible */
    const char *compression;
    const char *linger_ms;
    const char *batch_size;
    struct arg_list options;
};

#define BENCH_TOPIC "cairn-bench"
#define BENCH_PROGRESS_EVERY_NS 1000000000ull

/* Rows for the tables of options. */
#define BENCH_ARG_TOPIC                                                                                                \
    {                                                                                                                  \
        "topic", 't', ARG_TEXT, offsetof(struct bench_args, topic), "NAME",                                            \
            "the topic (" BENCH_TOPIC "); created if it does not exist"                                                \
    }
#define BENCH_ARG_PARTITIONS                                                                                           \
    {                                                                                                                  \
        "partitions", 'p', ARG_U32, offsetof(struct bench_args, partitions), "N",                                      \
            "partitions, if the topic is created"                                                                      \
    }
#define BENCH_ARG_REPLICATION                                                                                          \
    {                                                                                                                  \
        "replication", 0, ARG_U32, offsetof(struct bench_args, replication), "N",                                      \
            "replicas of each partition, if the topic is created"                                                      \
    }
#define BENCH_ARG_RECORDS                                                                                              \
    {                                                                                                                  \
        "records", 'n', ARG_U64, offsetof(struct bench_args, records), "N", "stop after N records"                     \
    }
#define BENCH_ARG_SECONDS                                                                                              \
    {                                                                                                                  \
        "seconds", 's', ARG_DURATION_MS, offsetof(struct bench_args, seconds_ms), "TIME",                              \
            "stop after this time (10s, unless --records is given)"                                                    \
    }
#define BENCH_ARG_OPTION                                                                                               \
    {                                                                                                                  \
        "option", 'X', ARG_LIST, offsetof(struct bench_args, options), "NAME=VALUE",                                   \
            "set an option of libcairn; <cairn/options.h> lists them"                                                  \
    }

struct bench_result {
    const char *name;
    uint64_t records;
    uint64_t bytes; /* of values */
    double seconds;
    uint64_t unknown;
    uint64_t failed;
    const struct histogram *latency_ns; /* may be NULL or empty */
};

/* Shows on stderr how far a run is, and its current rate: once a second, and on a terminal in a single line. */
struct bench_progress {
    const struct cli *cli;
    const struct bench_args *args;
    uint64_t begin_ns;
    uint64_t shown_ns; /* the last line's time, and its figures */
    uint64_t records;
    uint64_t bytes;
};
struct bench_progress bench_progress_begin(const struct cli *cli, const struct bench_args *a);
void bench_progress_show(struct bench_progress *p, uint64_t now_ns, uint64_t records, uint64_t bytes);
void bench_progress_end(const struct bench_progress *p);

/* Parses the options, connects, and creates the topic if necessary. a->partitions becomes its number of partitions.
 * Returns -1 to continue, otherwise the exit code. */
int bench_begin(struct cli *cli, const struct command *command, int argc, char **argv, struct bench_args *a,
                bool create);
/* Opens a producer with the options of @a. Returns EXIT_OK, or the exit code after it has printed the error. */
int bench_producer(struct cli *cli, const struct command *command, const struct bench_args *a,
                   struct cairn_producer **producer);
void bench_print(struct cli *cli, const struct bench_args *a, const struct bench_result *r);

/* Returns @size bytes that do not compress well. The caller frees them. */
char *bench_payload(size_t size);

#endif
