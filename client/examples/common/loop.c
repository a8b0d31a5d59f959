#include "client/examples/common/loop.h"

#include <assert.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <utlist.h>

#include "client/examples/common/program.h"

#define WATCHES_MAX 8
#define TICK_MS 250

struct timer {
    int64_t due_us;
    loop_fn fn;
    void *arg;
    struct timer *next;
};

static struct {
    const int *fd;
    loop_fn fn;
    void *arg;
} watches[WATCHES_MAX];
static unsigned watch_count;
static struct timer *timers; /* the earliest first */
static pthread_mutex_t timers_mutex = PTHREAD_MUTEX_INITIALIZER;
static pthread_t loop_thread;
static CURLM *multi;
static volatile sig_atomic_t stopping;

static void check(CURLMcode code)
{
    if (code != CURLM_OK) {
        die("libcurl: %s", curl_multi_strerror(code));
    }
}

void loop_init(void)
{
    if (curl_global_init(CURL_GLOBAL_DEFAULT) != CURLE_OK) {
        die("libcurl does not start");
    }
    loop_thread = pthread_self();
    multi = must(curl_multi_init());
    check(curl_multi_setopt(multi, CURLMOPT_MAXCONNECTS, 256L));
}

void loop_stop(void)
{
    stopping = 1;
}

static void on_signal(int number)
{
    loop_stop();
}

static int by_time(const struct timer *a, const struct timer *b)
{
    return a->due_us <= b->due_us ? -1 : 1;
}

void loop_after(int64_t delay_ms, loop_fn fn, void *arg)
{
    struct timer *timer = must(malloc(sizeof *timer));

    *timer = (struct timer){.due_us = steady_us() + delay_ms * 1000, .fn = fn, .arg = arg};
    pthread_mutex_lock(&timers_mutex);
    LL_INSERT_INORDER(timers, timer, by_time);
    pthread_mutex_unlock(&timers_mutex);
    if (!pthread_equal(pthread_self(), loop_thread)) {
        check(curl_multi_wakeup(multi));
    }
}

void loop_watch(const int *fd, loop_fn fn, void *arg)
{
    assert(watch_count < WATCHES_MAX);
    watches[watch_count].fd = fd;
    watches[watch_count].fn = fn;
    watches[watch_count++].arg = arg;
}

void loop_transfer(struct transfer *transfer)
{
    curl_easy_setopt(transfer->easy, CURLOPT_PRIVATE, transfer);
    check(curl_multi_add_handle(multi, transfer->easy));
}

/* Returns how long the loop may sleep, in milliseconds. */
static int run_timers(void)
{
    int64_t now_us = steady_us();
    int64_t sleep_ms;

    pthread_mutex_lock(&timers_mutex);
    while (timers != NULL && timers->due_us <= now_us) {
        struct timer *timer = timers;

        timers = timer->next;
        pthread_mutex_unlock(&timers_mutex);
        timer->fn(timer->arg);
        free(timer);
        pthread_mutex_lock(&timers_mutex);
    }
    sleep_ms = timers != NULL ? (timers->due_us - steady_us() + 999) / 1000 : TICK_MS;
    pthread_mutex_unlock(&timers_mutex);
    return sleep_ms < 0 ? 0 : sleep_ms > TICK_MS ? TICK_MS : (int)sleep_ms;
}

static void run_transfers(void)
{
    CURLMsg *message;
    int left;

    check(curl_multi_perform(multi, &left));
    while ((message = curl_multi_info_read(multi, &left)) != NULL) {
        struct transfer *transfer;
        char *pointer;

        curl_easy_getinfo(message->easy_handle, CURLINFO_PRIVATE, &pointer);
        transfer = (struct transfer *)pointer;
        transfer->result = message->data.result;
        check(curl_multi_remove_handle(multi, transfer->easy));
        transfer->done(transfer);
    }
}

void loop_run(void)
{
    int64_t tick_us = 0;

    signal(SIGINT, on_signal);
    signal(SIGTERM, on_signal);
    while (!stopping) {
        struct curl_waitfd fds[WATCHES_MAX] = {0};
        int sleep_ms = run_timers();
        bool tick;

        for (unsigned i = 0; i < watch_count; i++) {
            fds[i] = (struct curl_waitfd){.fd = *watches[i].fd, .events = CURL_WAIT_POLLIN};
        }
        check(curl_multi_poll(multi, fds, watch_count, sleep_ms, NULL));
        tick = steady_us() >= tick_us;
        tick_us = tick ? steady_us() + TICK_MS * 1000 : tick_us;
        for (unsigned i = 0; i < watch_count; i++) {
            if (tick || fds[i].revents != 0) {
                watches[i].fn(watches[i].arg);
            }
        }
        run_transfers();
    }
}
