/* Share sessions, and their requests. A session is what one member has on this node: the partitions that it fetches
 * from, and a number under which it holds locks. It is not replicated. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/fsm/metadata/partition_hold.h"
#include "node/service/queue/service_queue_internal.h"
#include "node/service/queue/share_window.h"
#include "node/service/service_audit.h"
#include "node/service/service_fetch.h"
#include "node/service/service_view.h"
#include "proto/base/mutant.h"

#define KEY_SIZE (QUEUE_NAME_SIZE + CONSUMER_MEMBER_ID_MAX + 1)
#define SEATS_MAX (2 * SERVICE_PARTS_MAX)
#define PATIENCE_MS 1000 /* of a fetch that does not wait for new records: for the disk, and for a commit */

/* A partition of a session. One that is no longer wanted stays, because it may still have locks. */
struct seat {
    struct uuid topic_id;
    uint32_t partition;
    bool wanted;
};

struct share_session {
    struct service *service;
    char key[KEY_SIZE]; /* the group, a NUL, the member */
    struct share_client *client;
    struct list link;
    uint32_t holder;
    int32_t epoch;      /* of the next request */
    struct seat *seats; /* sorted */
    uint32_t n_seats;
    uint32_t rotor;
    struct share_window window;
    struct share_run *fetching;
    UT_hash_handle hh;
};

/* One partition is asked before the others, each time another one. Otherwise the fastest shard would always take all
 * that a member wants. */
enum stage { STAGE_NEW, STAGE_ACK, STAGE_FIRST, STAGE_REST, STAGE_LET_GO, STAGE_END };

struct share_run {
    struct service *service;
    struct list all;               /* in the node's runs */
    struct service_share *request; /* NULL: the node closes the session */
    const struct service_context *ctx;
    struct share_session *session; /* while this is its fetch */
    struct list link;              /* in the client's runs */
    uint32_t window;               /* the size of the session's when it began to take; 0: it is not limited */
    char group[QUEUE_NAME_SIZE];
    enum stage stage;
    uint32_t pending;
    uint32_t first;
    bool closes;
    bool takes;  /* it may still begin to take */
    bool enough; /* there is something to tell */
    struct queue_allowance allowance;
    struct timer timer;
    struct timer pause; /* see must_pause() */
    uint32_t n;
    struct share_part parts[];
};

/* ---- a request --------------------------------------------------------------------------------------------------- */

static void release_one(struct share_run *run);

static void run_free(struct share_run *run)
{
    list_remove(&run->all);
    env_timer_stop(run->service->env, &run->timer);
    env_timer_stop(run->service->env, &run->pause);
    for (uint32_t i = 0; i < run->n; i++) {
        queue_op_release(&run->parts[i].op);
    }
    free(run);
}

static void hurried(struct shard_op *op)
{
    release_one(container_of(op, struct share_part, op.hurry)->run);
}

/* Never ends the request inside the call. */
static void hurry(struct share_run *run)
{
    struct service *s = run->service;
    bool taking = run->takes && run->stage >= STAGE_FIRST && !s->ending;

    run->takes = false;
    if (run->session != NULL) {
        run->session->fetching = NULL;
        run->session = NULL;
    }
    for (struct share_part *part = run->parts; taking && part < run->parts + run->n; part++) {
        if (part->under_way) {
            run->pending++;
            part->op.hurry = (struct shard_op){.run = queue_hurry_run, .done = hurried};
            shards_submit_after(&part->op.op, &part->op.hurry);
        }
    }
}

static void timed_out(struct timer *timer)
{
    hurry(container_of(timer, struct share_run, timer));
}

static void part_done(struct shard_op *op)
{
    struct share_part *part = container_of(op, struct share_part, op.op);
    struct share_run *run = part->run;

    part->under_way = false;
    if (part->op.error == ERR_UNKNOWN_TOPIC) {
        part->op.error = ERR_NOT_LEADER; /* the partition exists, but not on this node */
    }
    if (part->op.error != 0) {
        service_complete_where(run->service, part->op.raft_group, &part->op.where);
    }
    run->enough = run->enough || part->op.error != 0 || part->op.n_taken > 0;
    if (run->stage == STAGE_ACK) {
        part->ack_error = part->op.error;
    }
    if (part->op.verb != QUEUE_TAKE) {
        part->op.error = 0;
    }
    if (run->stage == STAGE_REST && run->enough) {
        hurry(run);
    }
    release_one(run);
}

static bool takes_part(const struct share_run *run, const struct share_part *part)
{
    switch (run->stage) {
    case STAGE_ACK:
        return part->op.n_acks > 0;
    case STAGE_FIRST:
    case STAGE_REST:
        return run->takes && part->wanted && part->op.error == 0 && part->op.n_taken == 0 &&
               run->allowance.records > 0 && (run->stage == STAGE_REST || part == &run->parts[run->first]);
    default:
        return run->closes;
    }
}

static void begin_stage(struct share_run *run)
{
    struct service *s = run->service;

    for (uint32_t i = 0; i < run->n; i++) {
        struct share_part *part = &run->parts[(run->first + i) % run->n];
        if (part->refusal != 0 || !takes_part(run, part) || s->ending) {
            continue;
        }
        part->op.verb = run->stage == STAGE_ACK ? QUEUE_ACK : run->stage == STAGE_LET_GO ? QUEUE_LET_GO : QUEUE_TAKE;
        part->op.wait = run->stage == STAGE_REST && run->request->max_wait_ms > 0;
        part->under_way = true;
        run->pending++;
        shards_submit(cluster_shards(service_cluster(s)), part->op.raft_group, &part->op.op);
    }
    if (run->stage == STAGE_REST && run->enough) {
        hurry(run);
    }
}

static void note_delivery(struct share_run *run, uint32_t records);

static void finish(struct share_run *run)
{
    struct service_share *request = run->request;

    hurry(run);
    list_remove(&run->link);
    if (request != NULL) {
        uint32_t records = 0;
        size_t bytes = 0;
        for (uint32_t i = 0; i < run->n; i++) {
            records += run->parts[i].op.n_taken;
            bytes += run->parts[i].op.size;
            if (run->parts[i].op.n_taken > 0 && !run->service->ending) {
                service_audit_fetch(run->service, run->ctx,
                                    metadata_fsm_topic(service_metadata(run->service), &run->parts[i].topic_id));
            }
        }
        note_delivery(run, records);
        service_quota_use(run->service, run->ctx, QUOTA_FETCH, bytes);
        request->parts = run->parts;
        request->n_parts = run->n;
        request->done(request);
    }
    run_free(run);
}

static bool is_worth_a_pause(const struct service *s, const struct queue_op *op)
{
    uint32_t leader = op->where.leader_node;

    return op->error == ERR_UNKNOWN_TOPIC || op->error == ERR_LEADER_NOT_READY ||
           (op->error == ERR_NOT_LEADER &&
            (leader == 0 || leader == service_self(s) || !service_node_presumed_alive(s, leader)));
}

/* librdkafka repeats a fetch from a deleted topic or from a partition without a leader at once. So a response is
 * delayed if it has nothing to tell but that. */
static bool must_pause(const struct share_run *run)
{
    bool failed = false;

    if (run->request == NULL || run->request->max_wait_ms == 0 || run->closes || run->service->ending) {
        return false;
    }
    for (const struct share_part *part = run->parts; part < run->parts + run->n; part++) {
        if (part->op.n_taken > 0 || part->op.n_acks > 0 ||
            (part->op.error != 0 && !is_worth_a_pause(run->service, &part->op))) {
            return false;
        }
        failed = failed || part->op.error != 0;
    }
    return failed;
}

static void paused(struct timer *timer)
{
    finish(container_of(timer, struct share_run, pause));
}

/* A response needs the cluster, which is freed before a pause would end. */
void service_end_share_fetches(struct service *s)
{
    list_for_each_safe (pos, &s->queues->runs) {
        struct share_run *run = list_entry(pos, struct share_run, all);
        if (timer_active(&run->pause)) {
            finish(run);
        }
    }
}

static void release_one(struct share_run *run)
{
    while (--run->pending == 0) {
        if (++run->stage == STAGE_END && must_pause(run)) {
            hurry(run);
            env_timer_start(run->service->env, &run->pause, MIN(run->request->max_wait_ms, FETCH_ERROR_PAUSE_MS));
            return;
        }
        if (run->stage == STAGE_END) {
            finish(run);
            return;
        }
        run->pending = 1;
        begin_stage(run);
    }
}

/* With a part for each seat. release_one() begins it. */
static struct share_run *run_new(struct share_session *session)
{
    struct service *s = session->service;
    struct share_run *run = calloc(1, sizeof *run + session->n_seats * sizeof run->parts[0]);

    if (run == NULL) {
        return NULL;
    }
    run->service = s;
    list_push_back(&s->queues->runs, &run->all);
    memcpy(run->group, session->key, sizeof run->group);
    list_init(&run->link);
    timer_init(&run->timer, timed_out);
    timer_init(&run->pause, paused);
    run->pending = 1;
    for (; run->n < session->n_seats; run->n++) {
        const struct seat *seat = &session->seats[run->n];
        struct share_part *part = &run->parts[run->n];
        part->run = run;
        part->topic_id = seat->topic_id;
        part->wanted = seat->wanted;
        part->op = (struct queue_op){.op = {.run = queue_op_run, .done = part_done},
                                     .group = run->group,
                                     .topic = part->topic,
                                     .partition = seat->partition,
                                     .holder = session->holder,
                                     .allowance = &run->allowance};
        part->refusal = service_find_group(s, &seat->topic_id, seat->partition, &part->op.raft_group);
        if (part->refusal == 0) {
            const struct metadata_topic *t = metadata_fsm_topic(service_metadata(s), &seat->topic_id);
            strcpy(part->topic, t->name);
            part->op.held = metadata_is_held(t, seat->partition);
        }
    }
    return run;
}

/* ---- sessions ---------------------------------------------------------------------------------------------------- */

static void session_free(struct share_session *session)
{
    HASH_DEL(session->service->queues->sessions, session);
    free(session->seats);
    free(session);
}

void share_sessions_free(struct service *s)
{
    while (!list_empty(&s->queues->runs)) { /* only after a simulated crash */
        run_free(list_entry(s->queues->runs.next, struct share_run, all));
    }
    while (s->queues->sessions != NULL) {
        session_free(s->queues->sessions);
    }
}

/* @run releases its records. Without one, their locks run out. */
static void session_end(struct share_session *session, struct share_run *run)
{
    if (session->fetching != NULL) {
        hurry(session->fetching);
    }
    list_remove(&session->link);
    session->client->n_sessions--;
    session_free(session);
    if (run != NULL) {
        run->closes = true;
        release_one(run);
    }
}

static void session_close(struct share_session *session)
{
    const struct service *s = session->service;
    bool keeps_locks = s->ending || (s->queues->keeps_locks && !MUTANT(STOP_RELEASES_LOCKS));

    session_end(session, keeps_locks ? NULL : run_new(session));
}

void service_keep_share_locks(struct service *s)
{
    s->queues->keeps_locks = true;
}

void share_client_init(struct share_client *client)
{
    list_init(&client->sessions);
    list_init(&client->runs);
    client->n_sessions = 0;
}

void share_client_hurry(struct share_client *client)
{
    list_for_each (pos, &client->runs) {
        hurry(list_entry(pos, struct share_run, link));
    }
}

void share_client_close(struct share_client *client)
{
    while (!list_empty(&client->sessions)) {
        session_close(list_entry(client->sessions.next, struct share_session, link));
    }
    share_client_hurry(client);
}

static int session_open(struct service *s, struct share_client *client, const char *key, size_t size,
                        struct share_session **out)
{
    int64_t sessions_max = cluster_config_number(service_metadata(s), CLUSTER_CONFIG_SHARE_SESSIONS);
    struct share_session *session;

    if (client->n_sessions >= SHARE_CLIENT_SESSIONS_MAX || HASH_COUNT(s->queues->sessions) >= sessions_max) {
        return ERR_SESSION_LIMIT;
    }
    session = calloc(1, sizeof *session);
    if (session == NULL) {
        return ERR_NOMEM;
    }
    memcpy(session->key, key, size);
    HASH_ADD(hh, s->queues->sessions, key, size, session);
    if (session->hh.tbl == NULL) {
        free(session);
        return ERR_NOMEM;
    }
    session->service = s;
    session->client = client;
    share_window_init(&session->window, metadata_fsm_nodes(service_metadata(s)));
    session->holder = session->rotor = ++s->queues->holders;
    list_push_back(&client->sessions, &session->link);
    client->n_sessions++;
    *out = session;
    return 0;
}

/* Returns its size, which is at least KEY_SIZE if the names are too long. */
static size_t session_key(const struct service_share *r, char key[KEY_SIZE])
{
    return (size_t)snprintf(key, KEY_SIZE, "%s%c%s", r->group, '\0', r->member);
}

/* A member that begins anew on the same connection keeps its locks. On another one it may have missed an answer. */
static int session_find(struct service *s, const struct service_share *r, struct share_session **out)
{
    char key[KEY_SIZE];
    size_t size = session_key(r, key);

    if (r->member[0] == '\0' || size >= sizeof key || r->n_wishes > SERVICE_PARTS_MAX) {
        return ERR_INVALID;
    }
    HASH_FIND(hh, s->queues->sessions, key, size, *out);
    if (*out != NULL &&
        ((*out)->n_seats + r->n_wishes > SEATS_MAX || (r->epoch == SHARE_EPOCH_OPEN && (*out)->client != r->client))) {
        session_close(*out);
        *out = NULL;
    }
    if (*out == NULL) {
        return r->epoch == SHARE_EPOCH_OPEN || r->plain ? session_open(s, r->client, key, size, out)
                                                        : ERR_SESSION_NOT_FOUND;
    }
    return r->epoch == SHARE_EPOCH_OPEN || r->epoch == SHARE_EPOCH_CLOSE || r->epoch == (*out)->epoch
               ? 0
               : ERR_SESSION_EPOCH;
}

static int compare_seat(const struct seat *seat, const struct share_wish *wish)
{
    int order = memcmp(&seat->topic_id, &wish->topic_id, sizeof seat->topic_id);
    return order != 0 ? order : (seat->partition > wish->partition) - (seat->partition < wish->partition);
}

/* Where the seat is, or belongs. */
static uint32_t seat_of(const struct share_session *session, const struct share_wish *wish)
{
    uint32_t at = 0;

    for (uint32_t step = SEATS_MAX; step > 0; step /= 2) {
        at += at + step <= session->n_seats && compare_seat(&session->seats[at + step - 1], wish) < 0 ? step : 0;
    }
    return at;
}

static int session_update(struct share_session *session, const struct service_share *r)
{
    struct seat *seats = realloc(session->seats, (session->n_seats + r->n_wishes + 1) * sizeof *seats);

    if (seats == NULL) {
        return ERR_NOMEM;
    }
    session->seats = seats;
    session->epoch = r->epoch == INT32_MAX ? 1 : r->epoch + 1;
    for (uint32_t i = 0; r->fetches && r->epoch == SHARE_EPOCH_OPEN && i < session->n_seats; i++) {
        seats[i].wanted = false;
    }
    for (uint32_t i = 0; i < r->n_wishes; i++) {
        const struct share_wish *wish = &r->wishes[i];
        uint32_t at = seat_of(session, wish);
        if (at == session->n_seats || compare_seat(&seats[at], wish) != 0) {
            memmove(&seats[at + 1], &seats[at], (session->n_seats++ - at) * sizeof *seats);
            seats[at] = (struct seat){wish->topic_id, wish->partition, false};
        }
        seats[at].wanted = r->fetches ? !wish->forget : seats[at].wanted;
    }
    return 0;
}

/* ---- the size of deliveries -------------------------------------------------------------------------------------- */

/* The session may have ended while the request was under way. */
static void note_delivery(struct share_run *run, uint32_t records)
{
    struct service *s = run->service;
    struct share_session *session;
    char key[KEY_SIZE];
    size_t size;

    if (run->window == 0 || records == 0) {
        return;
    }
    size = session_key(run->request, key);
    HASH_FIND(hh, s->queues->sessions, key, size, session);
    if (session != NULL) {
        share_window_delivered(&session->window, env_now_ms(s->env), records, run->window);
    }
}

static void note_acks(struct share_session *session, const struct service_share *r)
{
    uint64_t now_ms = env_now_ms(session->service->env);
    uint64_t finished = 0;

    for (const struct share_wish *wish = r->wishes; wish < r->wishes + r->n_wishes; wish++) {
        for (uint32_t i = 0; i < wish->n_acks; i++) {
            const struct queue_ack *a = &wish->acks[i];
            if (a->type == ACK_RENEW) {
                share_window_renewed(&session->window, now_ms);
            } else if (a->type != ACK_GAP && a->type < ACK_RENEW) {
                finished += (uint64_t)a->last - (uint64_t)a->first + 1;
            }
        }
    }
    share_window_finished(&session->window, now_ms, finished, r->lock_ms);
}

/* ---- the verb ---------------------------------------------------------------------------------------------------- */

static void prepare_parts(struct share_run *run, const struct share_session *session)
{
    const struct service_share *r = run->request;

    for (uint32_t i = 0; i < r->n_wishes; i++) {
        const struct share_wish *wish = &r->wishes[i];
        struct share_part *part = &run->parts[seat_of(session, wish)];
        part->named = part->named || !wish->forget;
        if (wish->n_acks > 0) {
            part->refusal = part->op.n_acks > 0 ? ERR_INVALID : part->refusal; /* it is named twice */
            part->op.acks = wish->acks;
            part->op.n_acks = wish->n_acks;
            part->op.lenient = r->plain;
        }
    }
    for (struct share_part *part = run->parts; part < run->parts + run->n; part++) {
        bool fetched = r->fetches && part->wanted;
        part->op.stored_locks = r->stored_locks;
        if (part->refusal == 0 && (fetched || part->named)) {
            part->refusal = service_authorize(run->service, run->ctx, ACL_TOPIC, part->topic);
        }
        part->ack_error = part->op.n_acks > 0 || !r->fetches ? part->refusal : 0;
        part->op.error = fetched ? part->refusal : 0;
        run->enough = run->enough || part->op.error != 0;
    }
}

static void limit_to_window(struct share_run *run, const struct share_session *session)
{
    const struct share_window *w = &session->window;
    uint32_t lock_ms = run->request->lock_ms;
    uint32_t partitions = 0;

    for (uint32_t i = 0; i < run->n; i++) {
        partitions += run->parts[i].wanted;
    }
    run->window = share_window_size(w);
    run->allowance.window = run->window;
    run->allowance.backlog_max = share_window_backlog(w, lock_ms, partitions);
    run->allowance.party = (struct queue_party){.most = MAX(run->window, share_window_backlog(w, lock_ms, 1))};
}

static void prepare_fetch(struct share_run *run, struct share_session *session)
{
    struct service *s = session->service;
    uint32_t allowed = (uint32_t)cluster_config_number(service_metadata(s), CLUSTER_CONFIG_FETCH_BYTES);
    uint32_t bytes = run->ctx->bytes_max - 1 < SHARE_FETCH_MAX_BYTES ? run->ctx->bytes_max : SHARE_FETCH_MAX_BYTES;
    uint32_t wait_ms = run->request->max_wait_ms == 0 ? PATIENCE_MS : run->request->max_wait_ms;

    if (session->fetching != NULL) {
        hurry(session->fetching);
    }
    session->fetching = run;
    run->session = session;
    run->takes = true;
    run->allowance.records = run->allowance.records_max = run->request->max_records;
    run->allowance.max_bytes = service_quota_limit(s, run->ctx, QUOTA_FETCH, MIN(bytes, allowed));
    run->allowance.whole_batches = run->request->whole_batches;
    if (run->request->max_wait_ms > 0 && run->request->min_bytes > 1) {
        run->allowance.missing_bytes = MIN(run->request->min_bytes, run->allowance.max_bytes);
    }
    if (!run->request->plain && service_queue_rules(s, run->group)->adaptive) {
        limit_to_window(run, session);
    }
    for (uint32_t i = 0; i < run->n && (i == 0 || !run->parts[run->first].wanted); i++) {
        run->first = session->rotor++ % run->n;
    }
    env_timer_start(s->env, &run->timer, wait_ms < SERVICE_TIMEOUT_MAX_MS ? wait_ms : SERVICE_TIMEOUT_MAX_MS);
}

void service_share(struct service *s, const struct service_context *ctx, struct service_share *r)
{
    struct share_session *session = NULL;
    struct share_run *run;
    int rv = queue_admit_group(s, ctx, r->group);

    rv = rv != 0 ? rv : session_find(s, r, &session);
    rv = rv != 0 ? rv : session_update(session, r);
    run = rv != 0 ? NULL : run_new(session);
    if (run == NULL) {
        r->error = rv != 0 ? rv : ERR_NOMEM;
        r->done(r);
        return;
    }
    r->lock_ms = service_queue_rules(s, r->group)->lock_ms;
    run->request = r;
    run->ctx = ctx;
    list_push_back(&r->client->runs, &run->link);
    prepare_parts(run, session);
    note_acks(session, r);
    if (r->epoch == SHARE_EPOCH_CLOSE) {
        session_end(session, run);
        return;
    }
    if (r->max_records > 0 && service_quota_owed_ms(s, ctx, QUOTA_FETCH) == 0) {
        prepare_fetch(run, session);
    }
    release_one(run);
}

uint32_t service_share_sessions(const struct service *s)
{
    return HASH_COUNT(s->queues->sessions);
}
