#include "raft/env/env_parallel.h"

#include <pthread.h>
#include <stdbool.h>
#include <stdlib.h>

#include "raft/env/env_uv_impl.h"

struct call {
    void (*run)(void *data, uint32_t i);
    void *data;
    uint32_t i;
    pthread_t thread;
    bool started;
};

static void *call_main(void *argument)
{
    const struct call *call = argument;

    env_uv_thread_begin("cairn-start");
    call->run(call->data, call->i);
    return NULL;
}

void env_parallel_threads(uint32_t n, void (*run)(void *data, uint32_t i), void *data)
{
    struct call *calls = n > 1 ? calloc(n, sizeof *calls) : NULL;

    for (uint32_t i = 1; calls != NULL && i < n; i++) {
        calls[i] = (struct call){.run = run, .data = data, .i = i};
        calls[i].started = pthread_create(&calls[i].thread, NULL, call_main, &calls[i]) == 0;
    }
    for (uint32_t i = 0; i < n; i++) {
        if (calls != NULL && calls[i].started) {
            pthread_join(calls[i].thread, NULL);
        } else {
            run(data, i);
        }
    }
    free(calls);
}
