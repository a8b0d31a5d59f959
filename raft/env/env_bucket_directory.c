/* The driver for file:// buckets. It has threads of its own, because a hung mount would block the pool that reads the
 * log. They are never joined, so they cannot delay a shutdown either: the last user frees the store. */
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "raft/env/env_bucket_files.h"

struct directory {
    pthread_mutex_t mutex;
    pthread_cond_t work;
    struct env *env; /* NULL: closed */
    struct list queue;
    unsigned calls; /* queued or running */
    unsigned threads;
    char root[BUCKET_URL_MAX];
};

/* Unlocks @d, and frees it if nobody uses it any more. */
static void leave(struct directory *d)
{
    bool unused = d->env == NULL && d->threads == 0;

    pthread_mutex_unlock(&d->mutex);
    if (unused) {
        pthread_cond_destroy(&d->work);
        pthread_mutex_destroy(&d->mutex);
        free(d);
    }
}

static void *thread_main(void *arg)
{
    struct directory *d = arg;

    pthread_setname_np(pthread_self(), "cairn-bucket");
    pthread_mutex_lock(&d->mutex);
    while (d->env != NULL) {
        struct list *link = list_pop_front(&d->queue);
        if (link == NULL) {
            pthread_cond_wait(&d->work, &d->mutex);
            continue;
        }
        struct env_bucket_call *call = list_entry(link, struct env_bucket_call, driver_link);
        pthread_mutex_unlock(&d->mutex);
        if (!atomic_load(&call->abandoned)) {
            env_bucket_files_run(d->root, call);
        }
        pthread_mutex_lock(&d->mutex);
        d->calls--;
        if (d->env != NULL) {
            env_post(d->env, &call->finished);
        } else {
            env_bucket_call_free(call);
        }
    }
    d->threads--;
    leave(d);
    return NULL;
}

static int directory_open(struct env *env, const struct env_bucket_config *config, void **store, char *errmsg)
{
    if (config->location[0] != '/') {
        (void)snprintf(errmsg, ERRMSG_SIZE, "a file URL needs an absolute path, as in file:///mnt/backup");
        return ERR_INVALID;
    }
    struct directory *d = calloc(1, sizeof *d);
    if (d == NULL) {
        (void)snprintf(errmsg, ERRMSG_SIZE, "%s", err_text(ERR_NOMEM));
        return ERR_NOMEM;
    }
    pthread_mutex_init(&d->mutex, NULL);
    pthread_cond_init(&d->work, NULL);
    d->env = env;
    list_init(&d->queue);
    (void)snprintf(d->root, sizeof d->root, "%s", config->location);
    *store = d;
    return 0;
}

static void directory_start(void *store, struct env_bucket_call *call)
{
    struct directory *d = store;
    pthread_t thread;

    pthread_mutex_lock(&d->mutex);
    if (d->calls >= d->threads && pthread_create(&thread, NULL, thread_main, d) == 0) {
        pthread_detach(thread);
        d->threads++;
    }
    if (d->threads == 0) {
        env_bucket_call_fail(call, ERR_NOMEM, true, "cannot start a thread");
        env_post(d->env, &call->finished);
    } else {
        d->calls++;
        list_push_back(&d->queue, &call->driver_link);
        pthread_cond_signal(&d->work);
    }
    pthread_mutex_unlock(&d->mutex);
}

static void directory_close(void *store)
{
    struct directory *d = store;

    pthread_mutex_lock(&d->mutex);
    d->env = NULL;
    list_for_each_safe (link, &d->queue) {
        env_bucket_call_free(list_entry(link, struct env_bucket_call, driver_link));
    }
    pthread_cond_broadcast(&d->work);
    leave(d);
}

const struct env_bucket_driver env_bucket_directory = {
    .scheme = "file",
    .open = directory_open,
    .start = directory_start,
    .close = directory_close,
};
