/* Who has read the records of a topic. For fetches, each thread remembers the readers of the present hour, so that only
 * a reader's first fetch goes to the hub, which remembers those of the whole node. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <xxhash.h>

#include "node/service/service_guard.h"

#define HOUR_MS 3600000
#define SLOTS 65536u
static_assert(SERVICE_AUDIT_READERS_MAX < SLOTS, "a search of the table ends at a free slot");

struct audited_reads {
    int64_t hour;
    uint64_t seed; /* secret, so that nobody can hide behind another reader's hash */
    uint32_t n;
    uint64_t hashes[SLOTS]; /* open addressing; 0: free */
};

/* The hub gets it before the connection that @ctx points to is freed. */
struct first_fetch {
    struct service_context ctx;
    struct uuid id;
    char topic[METADATA_NAME_MAX + 1];
};

void service_audit_read(struct service *s, const struct service_context *ctx, const char *topic)
{
    char detail[SERVICE_AUDIT_DETAIL_SIZE];

    (void)snprintf(detail, sizeof detail, "read topic %.255s", topic);
    audit_each(s, ctx, "done", detail);
}

/* A table that is full or cannot be allocated causes further events, and never a missing one. */
static bool is_first(struct service *s, const char *user, const struct uuid *id, const char *topic)
{
    int64_t hour = env_wall_ms(s->env) / HOUR_MS;

    if (s->audited_reads == NULL) {
        s->audited_reads = calloc(1, sizeof *s->audited_reads);
    }
    struct audited_reads *all = s->audited_reads;
    if (all == NULL) {
        return true;
    }
    if (all->n == 0 || all->hour != hour || all->n == SERVICE_AUDIT_READERS_MAX) {
        memset(all, 0, sizeof *all);
        all->hour = hour;
        env_secure_random(s->env, &all->seed, sizeof all->seed);
    }
    uint64_t hash = XXH3_64bits_withSeed(id, sizeof *id, all->seed);
    hash = XXH3_64bits_withSeed(topic, strlen(topic), hash); /* an undelete can rename it */
    hash = XXH3_64bits_withSeed(user, strlen(user), hash) | 1;
    uint32_t at = (uint32_t)(hash >> 32) % SLOTS;
    for (; all->hashes[at] != 0; at = (at + 1) % SLOTS) {
        if (all->hashes[at] == hash) {
            return false;
        }
    }
    all->hashes[at] = hash;
    all->n++;
    return true;
}

static void note_fetch(struct service *hub, void *data)
{
    const struct first_fetch *f = data;

    if (is_first(hub, f->ctx.who->principal, &f->id, f->topic)) {
        service_audit_read(hub, &f->ctx, f->topic);
    }
}

void service_audit_fetch(struct service *s, const struct service_context *ctx, const struct metadata_topic *topic)
{
    /* The node's own work has no call, and the HTTP API audits each request by itself. */
    if (topic == NULL || !topic->rules.audits_reads || ctx->call == NULL ||
        strcmp(ctx->listener, SERVICE_CONSOLE_LISTENER) == 0) {
        return;
    }
    if (s->hub != NULL && !is_first(s, ctx->who->principal, &topic->id, topic->name)) {
        return;
    }
    struct first_fetch f = {.ctx = *ctx, .id = topic->id};
    memcpy(f.topic, topic->name, sizeof f.topic);
    if (service_on_hub(s, note_fetch, &f, sizeof f) != 0 && s->audited_reads != NULL) {
        s->audited_reads->n = 0; /* the next fetch tries again */
    }
}
