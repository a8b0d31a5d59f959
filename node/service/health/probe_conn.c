/* See probe_conn.h. */
#include "node/service/health/probe_conn.h"

#include <stdio.h>
#include <stdlib.h>

struct probe_conn {
    struct list link;
    struct probe_conns *all; /* NULL: its owner is gone */
    struct env *env;
    struct env_conn *socket; /* NULL: it is connecting */
    bool has_ended;
    uint64_t deadline_ms;
    uint32_t node;
    char listener[32];
    struct env_write write;
    uint8_t request[PROBE_REQUEST_SIZE];
    uint8_t response[PROBE_RESPONSE_SIZE];
    size_t received;
};

static void probe_free(void *data)
{
    struct probe_conn *k = data;

    list_remove(&k->link);
    free(k);
}

/* An attempt to connect cannot be cancelled, so on_connect() frees such a probe. */
static void end(struct probe_conn *k, struct probe_result result)
{
    if (k->has_ended) {
        return;
    }
    k->has_ended = true;
    if (k->all != NULL) {
        k->all->done(k->all, k->node, k->listener, result);
    }
    if (k->socket != NULL) {
        env_conn_close(k->env, k->socket, probe_free, k);
    }
}

static void on_alloc(struct env_conn *socket, void *data, uint8_t **base, size_t *len)
{
    struct probe_conn *k = data;

    *base = k->response + k->received;
    *len = PROBE_RESPONSE_SIZE - k->received;
}

static void on_read(struct env_conn *socket, void *data, ssize_t n)
{
    struct probe_conn *k = data;

    if (n <= 0) {
        end(k, (struct probe_result){.outcome = k->received > 0 ? PROBE_OTHER_PROGRAM : PROBE_BROKEN});
        return;
    }
    k->received += (size_t)n;
    if (k->received == PROBE_RESPONSE_SIZE) {
        end(k, probe_decode_response(k->response, k->node, k->listener));
    }
}

/* If the write fails, so does the read. */
static void on_written(struct env_write *write, int status)
{
}

static enum probe_outcome outcome_of(int error)
{
    switch (error) {
    case ERR_TIMEOUT:
        return PROBE_TIMEOUT;
    case ERR_REFUSED:
        return PROBE_REFUSED;
    case ERR_NOT_FOUND:
        return PROBE_UNKNOWN_HOST;
    default:
        return PROBE_BROKEN;
    }
}

static void on_connect(struct env *env, void *data, int status, struct env_conn *socket)
{
    static const struct env_conn_callbacks callbacks = {on_alloc, on_read};
    struct probe_conn *k = data;

    if (status != 0) {
        end(k, (struct probe_result){.outcome = outcome_of(status)});
        probe_free(k);
    } else if (k->has_ended) {
        env_conn_close(env, socket, probe_free, k);
    } else {
        k->socket = socket;
        k->write.done = on_written;
        env_conn_read_start(env, socket, &callbacks, k);
        env_conn_write(env, socket, &k->write, (&(struct iovec){k->request, PROBE_REQUEST_SIZE}), 1);
    }
}

void probe_conns_start(struct probe_conns *all, const Cairn__Native__ProbedListener *listener)
{
    struct probe_conn *k = malloc(sizeof *k);

    if (k == NULL) {
        return;
    }
    *k = (struct probe_conn){.all = all,
                             .env = all->env,
                             .deadline_ms = env_now_ms(all->env) + ENV_CONNECT_TIMEOUT_MS,
                             .node = listener->node};
    (void)snprintf(k->listener, sizeof k->listener, "%s", listener->name);
    probe_encode_request(&all->cluster, k->request);
    list_push_back(&all->items, &k->link);
    int rv = env_connect(all->env, listener->address, on_connect, k);

    if (rv != 0) {
        on_connect(all->env, k, rv, NULL);
    }
}

void probe_conns_expire(struct probe_conns *all)
{
    list_for_each_safe (pos, &all->items) {
        struct probe_conn *k = list_entry(pos, struct probe_conn, link);
        if (env_now_ms(all->env) >= k->deadline_ms) {
            end(k, (struct probe_result){.outcome = PROBE_TIMEOUT});
        }
    }
}

void probe_conns_close(struct probe_conns *all)
{
    list_for_each_safe (pos, &all->items) {
        struct probe_conn *k = list_entry(pos, struct probe_conn, link);
        list_remove(&k->link);
        k->all = NULL;
        end(k, (struct probe_result){0});
    }
}

void probe_conns_abandon(struct probe_conns *all)
{
    list_for_each_safe (pos, &all->items) {
        probe_free(list_entry(pos, struct probe_conn, link));
    }
}
