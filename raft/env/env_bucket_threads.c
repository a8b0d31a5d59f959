#include "raft/env/env_bucket_threads.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>

#include "raft/env/env_uv_impl.h"

struct pool {
    pthread_mutex_t mutex;
    pthread_cond_t work;
    struct env *env; /* NULL: closed */
    struct list queue;
    unsigned calls; /* queued or running */
    unsigned threads;
    atomic_bool closed;
    const struct env_bucket_worker *worker;
    void *shared;
};

/* Unlocks @p, and frees it if nobody uses it any more. */
static void leave(struct pool *p)
{
    bool unused = p->env == NULL && p->threads == 0;

    pthread_mutex_unlock(&p->mutex);
    if (unused) {
        pthread_cond_destroy(&p->work);
        pthread_mutex_destroy(&p->mutex);
        p->worker->free_shared(p->shared);
        free(p);
    }
}

static void *thread_main(void *arg)
{
    struct pool *p = arg;
    void *local = NULL;

    env_uv_thread_begin("cairn-bucket");
    pthread_mutex_lock(&p->mutex);
    while (p->env != NULL) {
        struct list *link = list_pop_front(&p->queue);
        if (link == NULL) {
            pthread_cond_wait(&p->work, &p->mutex);
            continue;
        }
        struct env_bucket_call *call = list_entry(link, struct env_bucket_call, driver_link);
        pthread_mutex_unlock(&p->mutex);
        if (!atomic_load(&call->abandoned)) {
            p->worker->run(p->shared, &local, call, &p->closed);
        }
        pthread_mutex_lock(&p->mutex);
        p->calls--;
        if (p->env != NULL) {
            env_post(p->env, &call->finished);
        } else {
            env_bucket_call_free(call);
        }
    }
    p->threads--;
    void (*free_local)(void *) = p->worker->free_local;
    leave(p);
    if (local != NULL) {
        free_local(local);
    }
    return NULL;
}

int env_bucket_threads_open(struct env *env, const struct env_bucket_worker *worker, void *shared, void **store,
                            char *errmsg)
{
    struct pool *p = shared == NULL ? NULL : calloc(1, sizeof *p);

    if (p == NULL) {
        if (shared != NULL) {
            worker->free_shared(shared);
        }
        (void)snprintf(errmsg, ERRMSG_SIZE, "%s", err_text(ERR_NOMEM));
        return ERR_NOMEM;
    }
    pthread_mutex_init(&p->mutex, NULL);
    pthread_cond_init(&p->work, NULL);
    p->env = env;
    list_init(&p->queue);
    p->worker = worker;
    p->shared = shared;
    *store = p;
    return 0;
}

void env_bucket_threads_start(void *store, struct env_bucket_call *call)
{
    struct pool *p = store;
    pthread_t thread;

    pthread_mutex_lock(&p->mutex);
    if (p->calls >= p->threads && pthread_create(&thread, NULL, thread_main, p) == 0) {
        pthread_detach(thread);
        p->threads++;
    }
    if (p->threads == 0) {
        env_bucket_call_fail(call, ERR_NOMEM, true, "cannot start a thread");
        env_post(p->env, &call->finished);
    } else {
        p->calls++;
        list_push_back(&p->queue, &call->driver_link);
        pthread_cond_signal(&p->work);
    }
    pthread_mutex_unlock(&p->mutex);
}

void env_bucket_threads_close(void *store)
{
    struct pool *p = store;

    pthread_mutex_lock(&p->mutex);
    p->env = NULL;
    atomic_store(&p->closed, true);
    list_for_each_safe (link, &p->queue) {
        env_bucket_call_free(list_entry(link, struct env_bucket_call, driver_link));
    }
    pthread_cond_broadcast(&p->work);
    leave(p);
}
