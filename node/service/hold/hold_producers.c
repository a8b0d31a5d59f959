/* What this node sees of the clients of a held topic: which of them may still have the old count, which have fetched
 * the new one, and whether moved keys still arrive in old partitions. It also disconnects clients, so that they ask. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/service/hold/hold_internal.h"
#include "node/service/service_client.h"
#include "proto/base/crc32c.h"
#include "proto/base/mutant.h"
#include "proto/native/merge.h"

#define FRANZ_GO_MIN_AGE_MS 5200 /* after a disconnect, it keeps metadata that is less than 5 s old */
/* Beyond these limits, a hold takes its whole producer wait. */
#define CLOSED_MAX 10000
#define STALE_MAX 5000
#define REFRESHES_MAX 20000

/* A connection that has ended, while its client may live on with the partition counts that it had. */
struct closed_connection {
    struct list link;
    uint64_t key;
    uint64_t entered_ms;
    uint64_t expires_ms; /* by then the client has refreshed its metadata */
    uint64_t for_hold;   /* the number of the newest hold when the node closed it for one; 0: it has not */
    bool is_franz_go;
    struct service_producer use;
    char client_id[64];
};

/* A client spreads its requests over many connections and nodes, and only this is the same in all of them. */
static uint64_t key_of(const struct service_context *ctx)
{
    uint32_t name = crc32c(0, ctx->who->client_id, strlen(ctx->who->client_id) + 1);

    name = crc32c(name, ctx->who->software, strlen(ctx->who->software));
    return (service_hash_client(ctx->address) & ~(uint64_t)UINT32_MAX) | name;
}

static const char *name_of(const struct service_client *client)
{
    return client->who->client_id[0] != '\0' ? client->who->client_id : "(no client id)";
}

/* It closes connections that are idle for 30 s, and notices a disconnect only in its next request. So an idle producer
 * shows only by its periodic Metadata request, and stays with the old count until the next one. */
static bool is_franz_go(const struct service_client *client)
{
    return strcmp(client->who->software, "kgo") == 0;
}

uint32_t hold_refresh_limit_ms(const char *software, const char *client_id)
{
    if (strcmp(software, "sarama") == 0 || strcmp(client_id, "sarama") == 0) {
        return HOLD_SARAMA_WAIT_MS;
    }
    return HOLD_DEFAULT_WAIT_MS;
}

static bool uses(const struct service_producer *p, const struct uuid *topic)
{
    return topic_filter_has(&p->produced, topic) || topic_filter_has(&p->fetched, topic) ||
           topic_filter_has(&p->asked, topic);
}

/* ---- Metadata requests ---- */

void service_note_refresh(struct service *s, const struct service_context *ctx, const struct uuid *topic)
{
    struct service_producer *p = ctx->producer;
    uint64_t seen = 0;

    if (p == NULL) {
        return;
    }
    for (struct known_hold *h = s->holds->holds; h < s->holds->holds + s->holds->n; h++) {
        bool is_switched = h->progress != NULL && h->progress->switched;

        if (h->number <= p->holds_seen || is_switched || (topic != NULL && !uuid_equal(topic, &h->topic))) {
            continue;
        }
        uint64_t *grown = NULL;
        if (h->n_refreshes < REFRESHES_MAX) {
            grown = realloc(h->refreshes, (h->n_refreshes + 1) * sizeof *grown);
        }
        if (grown != NULL) {
            h->refreshes = grown;
            h->refreshes[h->n_refreshes++] = key_of(ctx);
        }
        seen = MAX(seen, h->number);
    }
    p->refreshed_ms = env_now_ms(s->env);
    if (topic == NULL) {
        p->holds_seen = MAX(p->holds_seen, seen);
    }
}

/* ---- moved keys ---- */

/* A producer that its quota holds back may have more of them, however long it pauses. So may a request that waits. */
static void note_moved_keys(struct service *s, struct known_hold *h, const struct service_client *client)
{
    const struct service_producer *p = &client->producer;
    uint64_t moved_ms = p->moved_ms;

    if (p->requests < PRODUCER_BACKLOG_REQUESTS) {
        h->is_receiving |= p->under_way > 0;
        if (service_quota_owed_ms(s, client->ctx, QUOTA_PRODUCE) > 0) {
            moved_ms = env_now_ms(s->env);
        }
    }
    if (moved_ms > h->moved_ms && !MUTANT(ORDER_IGNORES_MOVED_KEYS)) {
        h->moved_ms = moved_ms;
        (void)snprintf(h->mover, sizeof h->mover, "%.63s", name_of(client));
    }
}

/* ---- connections that have ended ---- */

static void forget_oldest(struct hold_feature *f)
{
    struct closed_connection *c = list_entry(list_pop_front(&f->closed), struct closed_connection, link);

    f->n_closed--;
    f->incomplete_until_ms = MAX(f->incomplete_until_ms, c->expires_ms);
    free(c);
}

void hold_expire_connections(struct hold_feature *f, uint64_t now_ms)
{
    while (!list_empty(&f->closed) &&
           list_entry(f->closed.next, struct closed_connection, link)->expires_ms <= now_ms) {
        forget_oldest(f);
    }
}

/* A client that refreshes its metadata after any disconnect has ended if it closes the connection itself. */
static bool may_live_on(const struct service_client *client)
{
    const struct service_producer *p = &client->producer;

    if (is_franz_go(client)) {
        return !topic_filter_is_empty(&p->produced) || !topic_filter_is_empty(&p->asked) || p->was_disconnected;
    }
    return !topic_filter_is_empty(&p->produced) && (p->was_disconnected || client->reaction(client) == CLIENT_UNKNOWN);
}

void hold_client_left(struct service *s, const struct service_client *client)
{
    struct hold_feature *f = s->holds;

    for (struct known_hold *h = f->holds; h < f->holds + f->n; h++) {
        if (topic_filter_has(&client->producer.produced, &h->topic)) {
            note_moved_keys(s, h, client);
        }
    }
    if (!may_live_on(client)) {
        return;
    }
    uint64_t expires_ms = env_now_ms(s->env) + hold_refresh_limit_ms(client->who->software, client->who->client_id);
    struct closed_connection *c = malloc(sizeof *c);
    if (c == NULL) {
        f->incomplete_until_ms = MAX(f->incomplete_until_ms, expires_ms);
        return;
    }
    *c = (struct closed_connection){.key = key_of(client->ctx),
                                    .entered_ms = client->entered_ms,
                                    .expires_ms = expires_ms,
                                    .is_franz_go = is_franz_go(client),
                                    .use.produced = client->producer.produced,
                                    .use.asked = client->producer.asked};
    if (client->producer.was_disconnected) {
        c->use.fetched = client->producer.fetched;
        c->for_hold = f->holds_seen;
    }
    (void)snprintf(c->client_id, sizeof c->client_id, "%.63s", name_of(client));
    list_push_back(&f->closed, &c->link);
    f->n_closed++;
    if (f->n_closed > CLOSED_MAX) {
        forget_oldest(f);
    }
}

/* ---- the report to the metadata leader ---- */

/* Consumers of franz-go count too, because their Metadata requests look like those of an idle producer. */
static bool may_write(const struct service_producer *use, bool of_franz_go, const struct uuid *topic)
{
    return topic_filter_has(&use->produced, topic) || (of_franz_go && uses(use, topic));
}

static bool carries_records(const struct service_producer *use, const struct uuid *topic)
{
    return topic_filter_has(&use->produced, topic) || topic_filter_has(&use->fetched, topic);
}

static void add_stale(Cairn__Native__HoldProgressResponse *out, uint64_t key, const char *client_id, bool has_records)
{
    Cairn__Native__StaleClient *stale = out->n_stale < STALE_MAX ? message_add(out, "stale") : NULL;

    if (stale == NULL || !hold_set_text(&stale->client_id, client_id)) {
        out->lists_all = false;
        return;
    }
    stale->key = key;
    stale->carries_records = has_records;
}

/* A connection that began after the others were closed is left alone, so neither a new metadata leader nor the restart
 * of this node disconnects a client again. */
static bool must_disconnect(const struct known_hold *h, const struct service_client *client)
{
    return h->disconnects && (int64_t)client->entered_ms <= h->connected_by_ms &&
           client->reaction(client) == CLIENT_REFRESHES;
}

static bool would_ignore_disconnect(const struct service *s, const struct known_hold *h,
                                    const struct service_client *client)
{
    const struct service_producer *p = &client->producer;

    return !h->disconnects && is_franz_go(client) && p->refreshed_ms != 0 && p->holds_seen < h->number &&
           env_now_ms(s->env) < p->refreshed_ms + FRANZ_GO_MIN_AGE_MS;
}

static void report_open(struct service *s, struct known_hold *h, Cairn__Native__HoldProgressResponse *out)
{
    list_for_each (pos, &s->clients) {
        struct service_client *client = list_entry(pos, struct service_client, link);
        struct service_producer *p = &client->producer;

        if (!uses(p, &h->topic)) {
            continue;
        }
        if (must_disconnect(h, client)) {
            p->must_reconnect = true;
            out->connections++;
        } else if (would_ignore_disconnect(s, h, client)) {
            out->connections++;
        }
        if (!h->progress->switched && (int64_t)client->entered_ms <= h->connected_by_ms &&
            may_write(p, is_franz_go(client), &h->topic)) {
            add_stale(out, key_of(client->ctx), name_of(client), carries_records(p, &h->topic));
        }
        if (topic_filter_has(&p->produced, &h->topic)) {
            p->switched_wall_ms = MAX(p->switched_wall_ms, h->switched_wall_ms);
            p->is_overdue = h->switched_ms != 0 && env_now_ms(s->env) >= h->switched_ms + HOLD_SARAMA_WAIT_MS;
            note_moved_keys(s, h, client);
        }
    }
}

/* If an earlier hold has closed a connection, a client that was not idle has replaced it. */
static void report_closed(const struct service *s, const struct known_hold *h, Cairn__Native__HoldProgressResponse *out)
{
    list_for_each (pos, &s->holds->closed) {
        const struct closed_connection *c = list_entry(pos, struct closed_connection, link);
        bool is_replaced = c->for_hold != 0 && c->for_hold < h->number;

        if ((int64_t)c->entered_ms > h->connected_by_ms || env_now_ms(s->env) >= c->expires_ms ||
            (is_replaced && !c->is_franz_go) || MUTANT(ORDER_FORGETS_IDLE_PRODUCER)) {
            continue;
        }
        if (may_write(&c->use, c->is_franz_go, &h->topic)) {
            add_stale(out, c->key, c->client_id, !is_replaced && carries_records(&c->use, &h->topic));
        }
    }
}

static void report_refreshes(const struct known_hold *h, Cairn__Native__HoldProgressResponse *out)
{
    out->refreshes = h->n_refreshes > 0 ? malloc(h->n_refreshes * sizeof *out->refreshes) : NULL;
    if (out->refreshes != NULL) {
        out->n_refreshes = h->n_refreshes;
        memcpy(out->refreshes, h->refreshes, h->n_refreshes * sizeof *out->refreshes);
    }
}

void hold_report_producers(struct service *s, struct known_hold *h, Cairn__Native__HoldProgressResponse *out)
{
    uint64_t now_ms = env_now_ms(s->env);

    if (h->progress->switched && h->switched_ms == 0) {
        h->switched_ms = now_ms;
        h->switched_wall_ms = service_wall_ms(s);
    }
    h->is_receiving = false;
    out->watches_keys = true;
    out->lists_all = !h->has_missed_disconnect && now_ms >= s->holds->incomplete_until_ms;
    report_open(s, h, out);
    if (!h->progress->switched) {
        report_closed(s, h, out);
        report_refreshes(h, out);
    }
    if (h->switched_ms != 0 && !h->is_receiving) {
        out->quiet_ms = now_ms - MIN(now_ms, MAX(h->switched_ms, h->moved_ms));
    }
    out->has_moved_keys = h->moved_ms != 0 && h->moved_ms >= h->before_ends_ms;
    if (h->progress->status->stage < CAIRN__NATIVE__HOLD_STAGE__HOLD_GROUPS) {
        h->before_ends_ms = now_ms;
    }
    if (h->moved_ms != 0 && now_ms < h->moved_ms + HOLD_QUIET_MS) {
        (void)hold_set_text(&out->mover, h->mover);
    }
}
