#include "node/service/service_quota.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/service/service_guard.h"
#include "proto/auth/host.h"
#include "proto/base/mutant.h"

#define BURST_PARTITIONS_MS 11000 /* as Kafka's window */
#define BUCKETS_MAX 50000         /* beyond it, new clients share the bucket of their quota */
#define SWEEP_MS 10000

/* What the clients that share a quota have used. */
struct quota_bucket {
    double rate;
    double paid_ms; /* the time at which all that was used is paid for */
    _Atomic uint32_t connections; /* it may be lowered without the lock */
    UT_hash_handle hh;
    char key[];
};

/* ---- which quota counts ------------------------------------------------------------------------------------------ */

/* In Kafka's order: the user's own before the default user's before those of client ids alone. */
static const Quota *quota_of_client(const struct access *a, const struct service_identity *who, const char *client,
                                    enum quota_kind kind)
{
    const char *const users[] = {who->principal, QUOTA_DEFAULT, ""};
    const char *const clients[] = {client[0] != '\0' ? client : QUOTA_DEFAULT, QUOTA_DEFAULT, ""};
    const Quota *q = NULL;

    for (int i = 0; q == NULL && i < 8; i++) {
        q = access_quota(a, users[i / 3], clients[i % 3], "", kind);
        if (q == NULL && i < 3 && who->alias[0] != '\0') {
            q = access_quota(a, who->alias, clients[i], "", kind);
        }
    }
    return q;
}

static const Quota *quota_of_host(const struct access *a, const char *host, enum quota_kind kind)
{
    const Quota *q = access_quota(a, "", "", host, kind);
    return q != NULL ? q : access_quota(a, "", "", QUOTA_DEFAULT, kind);
}

static void forget(struct service_guard *g, struct quota_bucket *b)
{
    HASH_DEL(g->buckets, b);
    free(b);
}

static void sweep(struct service_guard *g, uint64_t now_ms)
{
    struct quota_bucket *b;
    struct quota_bucket *next;

    g->buckets_swept_ms = now_ms;
    HASH_ITER (hh, g->buckets, b, next) {
        if (b->connections == 0 && b->paid_ms <= (double)now_ms) {
            forget(g, b);
        }
    }
}

/* Only the names that the quota asks for tell clients apart. NULL: out of memory. */
static struct quota_bucket *bucket_of(struct service_guard *g, const Quota *q, const char *user, const char *client,
                                      const char *host)
{
    char key[ACCESS_PRINCIPAL_SIZE + SERVICE_CLIENT_ID_SIZE + HOST_SIZE + 16];
    size_t size = (size_t)snprintf(key, sizeof key, "%u%s\n%s\n%s", q->kind, q->user[0] != '\0' ? user : "",
                                   q->address[0] != '\0' ? host : "", q->client[0] != '\0' ? client : "");
    struct quota_bucket *b;

    HASH_FIND(hh, g->buckets, key, size, b);
    if (b == NULL && HASH_COUNT(g->buckets) >= BUCKETS_MAX && user != q->user) {
        return bucket_of(g, q, q->user, q->client, q->address);
    }
    if (b == NULL && (b = calloc(1, sizeof *b + size)) != NULL) {
        memcpy(b->key, key, size);
        HASH_ADD_KEYPTR(hh, g->buckets, b->key, size, b);
        if (b->hh.tbl == NULL) {
            free(b);
            return NULL;
        }
    }
    if (b != NULL && b->rate != q->value) { /* a new quota forgives what was owed under the old one */
        b->rate = q->value;
        b->paid_ms = 0;
    }
    return b;
}

/* Returns how many quotas the client has, and writes its host if there are any. */
static unsigned find_quotas(struct service *s, const struct service_context *ctx, enum quota_kind kind,
                            const Quota *quotas[2], char host[HOST_SIZE])
{
    const struct access *a = s->ending ? NULL : service_access_state(s);
    const struct service_identity *who = ctx->who;
    unsigned n = 0;

    if (a == NULL || a->tables[ACCESS_QUOTAS].n == 0 || who->proof == SERVICE_PROOF_LOCAL) {
        return 0;
    }
    host_of(ctx->address, host);
    for (int i = 0; i < 2; i++) {
        quotas[n] = i == 0 ? quota_of_client(a, who, who->client_id, kind) : quota_of_host(a, host, kind);
        n += quotas[n] != NULL;
    }
    return n;
}

static void unlock_buckets(struct service *s, unsigned n)
{
    if (n > 0) {
        service_unlock_shared(s);
    }
}

/* Returns how many buckets the client has; pass that to unlock_buckets(). They are valid until then, or as long as they
 * have connections. */
static unsigned lock_buckets(struct service *s, const struct service_context *ctx, enum quota_kind kind,
                             struct quota_bucket *buckets[2])
{
    const Quota *quotas[2];
    char host[HOST_SIZE];
    unsigned found = find_quotas(s, ctx, kind, quotas, host);
    unsigned n = 0;

    if (found == 0) {
        return 0;
    }
    uint64_t now_ms = env_now_ms(s->env);
    const char *user = s->hub != NULL && MUTANT(QUOTA_PER_THREAD) ? "" : ctx->who->principal;

    service_lock_shared(s);
    if (now_ms >= s->guard->buckets_swept_ms + SWEEP_MS) {
        sweep(s->guard, now_ms);
    }
    for (unsigned i = 0; i < found; i++) {
        buckets[n] = bucket_of(s->guard, quotas[i], user, ctx->who->client_id, host);
        n += buckets[n] != NULL;
    }
    unlock_buckets(s, n == 0);
    return n;
}

void quota_free(struct service_guard *g)
{
    while (g->buckets != NULL) {
        forget(g, g->buckets);
    }
}

/* ---- rates ------------------------------------------------------------------------------------------------------- */

void service_quota_use(struct service *s, const struct service_context *ctx, enum quota_kind kind, uint64_t amount)
{
    struct quota_bucket *buckets[2];
    unsigned n = lock_buckets(s, ctx, kind, buckets);

    for (unsigned i = 0; i < n; i++) {
        struct quota_bucket *b = buckets[i];
        double now_ms = (double)env_now_ms(s->env);
        b->paid_ms = (b->paid_ms > now_ms ? b->paid_ms : now_ms) + 1000 * (double)amount / b->rate;
    }
    unlock_buckets(s, n);
}

uint32_t service_quota_owed_ms(struct service *s, const struct service_context *ctx, enum quota_kind kind)
{
    struct quota_bucket *buckets[2];
    unsigned n = lock_buckets(s, ctx, kind, buckets);
    double most_ms = 0;

    for (unsigned i = 0; i < n; i++) {
        double ms = buckets[i]->paid_ms - (double)env_now_ms(s->env) -
                    (kind == QUOTA_PARTITIONS ? BURST_PARTITIONS_MS : SERVICE_QUOTA_BURST_MS);
        most_ms = ms > most_ms ? ms : most_ms;
    }
    unlock_buckets(s, n);
    return most_ms < SERVICE_THROTTLE_MAX_MS ? (uint32_t)most_ms : SERVICE_THROTTLE_MAX_MS;
}

uint32_t service_throttle_ms(struct service *s, const struct service_context *ctx)
{
    unsigned flags = ctx->call->flags;

    return (flags & SERVICE_PRODUCES) != 0  ? service_quota_owed_ms(s, ctx, QUOTA_PRODUCE)
           : (flags & SERVICE_FETCHES) != 0 ? service_quota_owed_ms(s, ctx, QUOTA_FETCH)
           : (flags & SERVICE_MUTATES) != 0 ? service_quota_owed_ms(s, ctx, QUOTA_PARTITIONS)
                                            : 0;
}

uint32_t service_quota_limit(struct service *s, const struct service_context *ctx, enum quota_kind kind,
                             uint32_t amount)
{
    struct quota_bucket *buckets[2];
    unsigned n = lock_buckets(s, ctx, kind, buckets);

    for (unsigned i = 0; i < n; i++) {
        double used_ms = MAX(buckets[i]->paid_ms - (double)env_now_ms(s->env), 0);
        double allowed = buckets[i]->rate * MAX(SERVICE_QUOTA_BURST_MS - used_ms, 1000) / 1000;
        amount = allowed < amount ? (uint32_t)allowed : amount;
    }
    unlock_buckets(s, n);
    return amount > 0 ? amount : 1;
}

/* ---- connections ------------------------------------------------------------------------------------------------- */

void service_quota_leave(struct service_identity *who)
{
    while (who->n_counted > 0) {
        who->counted[--who->n_counted]->connections--;
    }
    who->counted_revision = 0;
}

void service_quota_change_user(struct service_identity *who, const struct service_identity *user)
{
    struct service_identity changed = *user;

    if (strcmp(who->principal, user->principal) != 0) {
        service_quota_leave(who);
    }
    changed.admitted = who->admitted;
    changed.n_counted = who->n_counted;
    changed.counted_revision = who->counted_revision;
    memcpy(changed.counted, who->counted, sizeof changed.counted);
    service_identity_copy(who, &changed);
}

/* A connection counts from its first call on, because only then its user and its client id are known. After a change of
 * the metadata it is counted anew. */
bool quota_admit(struct service *s, const struct service_context *ctx, struct service_identity *who)
{
    uint64_t revision = metadata_fsm_revision(service_metadata(s));
    bool fits = true;

    if (!who->admitted) {
        if (service_quota_owed_ms(s, ctx, QUOTA_CONNECTION_RATE) > 0) {
            return false;
        }
        service_quota_use(s, ctx, QUOTA_CONNECTION_RATE, 1);
    }
    if (who->counted_revision == revision) {
        return true;
    }
    service_quota_leave(who);
    who->counted_revision = revision;
    who->n_counted = lock_buckets(s, ctx, QUOTA_CONNECTIONS, who->counted);
    for (unsigned i = 0; i < who->n_counted; i++) {
        fits = ++who->counted[i]->connections <= who->counted[i]->rate && fits;
    }
    unlock_buckets(s, who->n_counted);
    if (!fits) {
        service_quota_leave(who);
    }
    return fits;
}

bool quota_still_counted(struct service *s, const struct service_context *ctx, struct service_identity *who)
{
    uint64_t revision = metadata_fsm_revision(service_metadata(s));
    const Quota *quotas[2];
    char host[HOST_SIZE];

    if (who->counted_revision != revision && find_quotas(s, ctx, QUOTA_CONNECTIONS, quotas, host) > 0) {
        return false;
    }
    who->counted_revision = revision;
    return true;
}
