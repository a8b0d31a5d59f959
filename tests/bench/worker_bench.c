/* The worker of worker.py: it works for some seconds, stops, and prints its figures.
 *     worker_bench HOST:PORT GROUP TOPIC CONCURRENCY JOB_MS SECONDS */
#include <cairn/cairn.h>
#include <poll.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

static atomic_long jobs;
static _Atomic double last_end_s;

static double seconds(clockid_t clock)
{
    struct timespec now;

    clock_gettime(clock, &now);
    return (double)now.tv_sec + (double)now.tv_nsec / 1e9;
}

static void handle(void *job_ms, struct cairn_job *job)
{
    (void)poll(NULL, 0, *(int *)job_ms);
    cairn_job_accept(job);
    last_end_s = seconds(CLOCK_MONOTONIC);
    jobs++;
}

int main(int argc, char **argv)
{
    struct cairn_client *client;
    struct cairn_worker *worker;
    struct cairn_error error;

    if (argc != 7) {
        return 2;
    }
    struct cairn_options *options = cairn_options_new();
    const char *topic = argv[3];
    int job_ms = (int)strtol(argv[5], NULL, 10);
    (void)cairn_options_set(options, "concurrency", argv[4]);
    if (cairn_client_open(argv[1], NULL, &client, &error) != 0 ||
        cairn_worker_open(client, argv[2], &topic, 1, options, handle, &job_ms, &worker, &error) != 0) {
        (void)fprintf(stderr, "%s\n", error.text);
        return 1;
    }
    cairn_options_free(options);
    while (jobs == 0) {
        (void)poll(NULL, 0, 1);
    }
    double begin_s = seconds(CLOCK_MONOTONIC) - job_ms / 1e3;
    (void)poll(NULL, 0, (int)strtol(argv[6], NULL, 10) * 1000);
    int rv = cairn_worker_close(worker, 30000);
    double stop_s = seconds(CLOCK_MONOTONIC) - last_end_s;
    printf("%.0f jobs/s, %.0f us of CPU time for each, closed %.0f ms after the last job\n",
           (double)jobs / (last_end_s - begin_s), seconds(CLOCK_PROCESS_CPUTIME_ID) * 1e6 / (double)jobs, stop_s * 1e3);
    return rv != 0 || cairn_client_close(client) != 0;
}
