#include "node/service/service_http_clients.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/service/service_guard.h"

/* If another user or TLS mode appears at its host, a client has probably been reconfigured. It then counts for only
 * this long after its last request, so that the operator need not wait. */
#define REPLACED_MS 5000u

struct http_client {
    struct service_client client;
    struct service_context ctx;
    struct service_identity who;
    char address[SERVICE_PEER_SIZE];
    uint64_t until_ms;
};

static struct http_client *client_at(struct list *link)
{
    return list_entry(link, struct http_client, client.link);
}

static void forget(struct http_client *c)
{
    list_remove(&c->client.link);
    service_identity_release(&c->who);
    free(c);
}

static bool has_same_origin(const struct http_client *c, const struct service_context *ctx)
{
    return c->ctx.call == ctx->call && service_hash_client(c->address) >> 32 == service_hash_client(ctx->address) >> 32;
}

void http_clients_note(struct service *s, const struct service_context *ctx)
{
    struct list *all = &s->guard->http_clients;
    uint64_t now_ms = env_now_ms(s->env);
    unsigned kept = 0;

    list_for_each_safe (pos, all) {
        struct http_client *old = client_at(pos);

        if (has_same_origin(old, ctx)) {
            if (strcmp(old->who.principal, ctx->who->principal) == 0 && old->who.encrypted == ctx->who->encrypted) {
                forget(old);
                continue;
            }
            old->until_ms = MIN(old->until_ms, old->client.entered_ms + REPLACED_MS);
        }
        kept++;
    }
    if (kept == HTTP_CLIENTS_MAX) {
        forget(client_at(all->next)); /* the oldest */
    }
    struct http_client *c = calloc(1, sizeof *c);
    if (c == NULL) {
        return;
    }
    service_identity_copy(&c->who, ctx->who);
    (void)snprintf(c->address, sizeof c->address, "%s", ctx->address);
    c->ctx = (struct service_context){
        .who = &c->who, .call = ctx->call, .listener = "http", .client = ctx->call->name, .address = c->address};
    c->client = (struct service_client){.port = PORT_HTTP, .ctx = &c->ctx, .who = &c->who, .entered_ms = now_ms};
    c->until_ms = now_ms + HTTP_CLIENTS_KEEP_MS;
    list_push_back(all, &c->client.link);
}

const struct list *http_clients_recent(struct service *s)
{
    list_for_each_safe (pos, &s->guard->http_clients) {
        if (client_at(pos)->until_ms <= env_now_ms(s->env)) {
            forget(client_at(pos));
        }
    }
    return &s->guard->http_clients;
}

void http_clients_free(struct service_guard *g)
{
    list_for_each_safe (pos, &g->http_clients) {
        forget(client_at(pos));
    }
}
