/* Shared by the files behind service_console.h. */
#ifndef CAIRN_SERVICE_CONSOLE_INTERNAL_H
#define CAIRN_SERVICE_CONSOLE_INTERNAL_H

#include "node/service/console/history.h"
#include "node/service/console/scan_records.h"
#include "node/service/console/service_console.h"
#include "node/service/consumer/lag_status.h"
#include "node/service/service_internal.h"
#include "node/service/task/job.h"
#include "node/shard/partition/partition_look.h"
#include "proto/native/calls.h"
#include "proto/native/merge.h"

#define PASSING_LINKS 61

struct passing {
    struct list held; /* responses that other nodes fetch piece by piece */
    uint64_t bytes;   /* of these */
    size_t link_bytes[PASSING_LINKS]; /* that calls to a node may put on its link, by its id */
};

/* One scan runs at a time, in small slices with pauses between them. */
struct scanner {
    struct list waiting;
    struct scan *running;
    uint32_t last_client;
    struct timer timer;  /* begins the next slice */
    uint64_t slice_ns;   /* when the present slice began */
    uint64_t paid_ns;    /* when the bytes so far are within the budget */
    uint64_t rest_ns;    /* of pauses that are too short for the timer */
    uint64_t produces;   /* requests of producers so far, ... */
    uint64_t produce_ns; /* ... and when that number grew last */
    uint64_t read_bytes;
};

/* The lag of several partitions together. */
struct lag_sum {
    int64_t lag; /* these two cover only the measured partitions */
    int64_t lag_ms;
    uint32_t measured;
    uint32_t unmeasured; /* their leader has not answered */
    struct lag_verdict verdict;
};

static inline bool lag_sum_is_complete(const struct lag_sum *sum)
{
    return sum->measured > 0 && sum->unmeasured == 0;
}

struct topic_sample {
    struct uuid id;
    struct lag_sum sum;
};

/* A consumer group that this node coordinates, at the last sample. */
struct group_sample {
    int64_t tick;
    struct lag_sum sum;
    uint64_t committed; /* the sum of its offsets */
    int64_t dead_letters; /* open ones; -1: not known */
    struct topic_sample *topics;
    uint32_t n_topics;
    UT_hash_handle hh;
    char name[];
};

struct sampler {
    uint64_t last_ms;
    double seconds; /* between the last two samples; 0: there was none yet */
    uint64_t read_bytes;
    struct latency produce;
    /* lag */
    struct group_sample *groups;
    int64_t lag_tick; /* counts the rounds of the lag monitor, from 1 on */
    struct lag_observer lag_observer;
};

struct history_copy {
    uint32_t node; /* 0: unused */
    struct history history;
};

struct console {
    struct service *service;
    struct service_door *door;
    struct list searches;
    struct passing passing;
    struct scanner scanner;
    struct sampler sampler;
    struct history history;
    struct history_copy copies[HISTORY_COPIES];
};

/* What each verb begins with. False: @q has ended. */
bool question_begin(struct service_question *q);
void question_fail(struct service_question *q, int error, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
uint32_t question_client(const struct service_question *q); /* a hash of its user and its host */
struct latency console_produce_latency(const struct service *s, uint64_t *requests); /* of both protocols, ever */

void history_send_newest(struct console *c); /* to the nodes that keep its copies */
void scanner_start(struct console *c);
void sampler_start(struct console *c);
void sampler_close(struct console *c);

#endif
