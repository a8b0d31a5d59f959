/* Sets peers.tls to any value, again and again, while faults strike. All nodes have certificates, so none of the other
 * clients and oracles may notice. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#include "proto/native/operate.pb-c.h"
#include "proto/tls/tls.h"
#include "tests/sim/workload/client.h"

#define TICK_MS 900

struct locksmith {
    struct workload *w;
    struct client_net *net;
    struct client_tick tick;
    bool busy;
};

static void on_answer(void *data, int status, const struct frame *frame)
{
    struct locksmith *l = data;

    l->busy = false;
    oracle_counts(l->w->oracle)->tls_steps += status == 0 && frame->header.status == 0;
}

static void tick(void *data)
{
    Cairn__Native__ClusterConfigRequest m = CAIRN__NATIVE__CLUSTER_CONFIG_REQUEST__INIT;
    Cairn__Native__KeyValue change = CAIRN__NATIVE__KEY_VALUE__INIT;
    struct locksmith *l = data;
    unsigned node = client_any_node(l->net);

    /* A change replaces links. Where attempts to connect are dropped, that cuts them for a second, as a fault does. */
    if (l->busy || l->w->healed_ns != 0 || node == 0) {
        return;
    }
    change.key = (char[]){"peers.tls"};
    change.value = (char *)(uintptr_t)tls_mode_name((enum tls_mode)client_random(l->net, TLS_REQUIRED + 1));
    m.changes = &(Cairn__Native__KeyValue *){&change};
    m.n_changes = 1;
    m.timeout_ms = l->w->request_timeout_ms;
    l->busy = client_request(l->net, node, CALL_CLUSTER_CONFIG, &m.base, NULL, 0, m.timeout_ms, on_answer, l) == 0;
}

static void *start(struct env *env, struct workload *w)
{
    struct locksmith *l = malloc(sizeof *l);

    assert(l != NULL);
    *l = (struct locksmith){.w = w, .net = client_net_new(env, w)};
    client_tick_start(&l->tick, env, TICK_MS, tick, l);
    return l;
}

static void abandon(void *client)
{
    client_net_abandon(((struct locksmith *)client)->net);
    free(client);
}

static bool idle(const void *client)
{
    return !((const struct locksmith *)client)->busy;
}

static void describe(const void *client, char *out, size_t size)
{
    snprintf(out, size, "a change of peers.tls");
}

const struct client_kind client_locksmith = {"locksmith", start, abandon, idle, idle, describe};
