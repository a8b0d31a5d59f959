#include "client/examples/payments/jobs.h"

#include <stdlib.h>
#include <string.h>
#include <uthash.h>
#include <utlist.h>

#include "client/examples/common/loop.h"
#include "client/examples/common/program.h"
#include "client/examples/common/reader.h"
#include "client/examples/payments/payment.h"

#define JOBS_MAX 1000 /* the rest waits in the log, not in memory */

/* The jobs of one key. Only the first one is ready, running, or waiting for its next attempt. */
struct lane {
    char *key;
    struct job *jobs;
    struct lane *prev, *next; /* in @ready */
    UT_hash_handle hh;
};

static struct worker worker;
static struct reader reader;
static struct lane *lanes, *ready;
static size_t job_count, ready_count;
static bool paused_by_worker, running;

static void mark_done(const struct event *event)
{
    /* This fails only if the partition has another owner now, who reads the record again. */
    (void)cairn_consumer_done(reader.consumer, event->topic, event->partition, event->offset);
}

static void make_ready(void *arg)
{
    struct lane *lane = arg;

    DL_PREPEND(ready, lane); /* its job has waited already, and holds the commits back */
    ready_count++;
    jobs_run();
}

void jobs_run(void)
{
    if (running) {
        return; /* a job has ended within the loop below, which goes on */
    }
    running = true;
    while (ready != NULL && worker.has_room()) {
        struct lane *lane = ready;

        DL_DELETE(ready, lane);
        ready_count--;
        if (lane->jobs->epoch == reader.epoch) {
            worker.run(lane->jobs);
        } else {
            job_done(lane->jobs); /* it is left to the partition's next owner */
        }
    }
    running = false;
}

void jobs_pause(bool paused)
{
    paused_by_worker = paused;
    reader_pause(&reader, paused || job_count >= (reader.paused ? JOBS_MAX / 2 : JOBS_MAX));
}

static void on_event(struct event *event)
{
    struct lane *lane;
    struct job *job;

    if (!worker.wants(event)) {
        mark_done(event);
        event_free(event);
        return;
    }
    if (broken("commit")) {
        mark_done(event); /* the mistake: a crash now loses the record */
    }
    HASH_FIND_STR(lanes, event->key, lane);
    if (lane == NULL) {
        lane = must(calloc(1, sizeof *lane));
        lane->key = must(strdup(event->key));
        HASH_ADD_KEYPTR(hh, lanes, lane->key, strlen(lane->key), lane);
    }
    job = must(malloc(sizeof *job));
    *job = (struct job){.event = event, .epoch = reader.epoch, .lane = lane};
    DL_APPEND(lane->jobs, job);
    job_count++;
    jobs_pause(paused_by_worker);
    if (lane->jobs == job) {
        DL_APPEND(ready, lane);
        ready_count++;
        jobs_run();
    }
}

void job_done(struct job *job)
{
    struct lane *lane = job->lane;

    if (job->epoch == reader.epoch) { /* otherwise we may have the same record again, as another job */
        mark_done(job->event);
    }
    DL_DELETE(lane->jobs, job);
    event_free(job->event);
    free(job);
    job_count--;
    jobs_pause(paused_by_worker);
    if (lane->jobs != NULL) {
        make_ready(lane);
    } else {
        HASH_DEL(lanes, lane);
        free(lane->key);
        free(lane);
    }
}

void job_written(void *job, int code)
{
    if (code != 0) {
        die("write the result of a job: %s", cairn_error_text(code));
    }
    job_done(job);
}

void job_again(struct job *job, int64_t delay_ms)
{
    loop_after(delay_ms, make_ready, job->lane);
}

size_t jobs_ready(void)
{
    return ready_count;
}

const char *jobs_group(void)
{
    return worker.group;
}

void jobs_start(const struct worker *w)
{
    worker = *w;
    reader = (struct reader){.topics = {w->topic}, .group = w->group, .commit = COMMIT_WHEN_DONE, .handle = on_event};
    reader_start(&reader);
}
