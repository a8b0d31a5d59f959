/* The public functions of consumer groups: reports events in the program's thread, and commits. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/src/consumer.h"

#define LEAVE_WAIT_MS 3000 /* for the last commits, and then for the coordinator's answer */

static int name_set(char out[MEMBERSHIP_ID_MAX + 1], const char *option, const char *value, struct cairn_error *error)
{
    if (strlen(value) > MEMBERSHIP_ID_MAX) {
        return error_set(error, ERR_CONFIG, "option %s: at most %d bytes", option, MEMBERSHIP_ID_MAX);
    }
    snprintf(out, MEMBERSHIP_ID_MAX + 1, "%s", value);
    return 0;
}

int consumer_group_options(struct cairn_consumer *c, const char *id, const char *instance, const char *assignors,
                           struct cairn_error *error)
{
    struct membership_config *g = &c->config.group;
    int rv = name_set(g->id, "group_id", id, error);

    rv = rv == 0 ? name_set(g->instance, "group_instance_id", instance, error) : rv;
    if (rv == 0 && g->heartbeat_interval_ms >= g->session_timeout_ms) {
        rv = error_set(error, ERR_CONFIG, "option heartbeat_interval_ms: must be below session_timeout_ms");
    }
    if (rv != 0 || assignors[0] == '\0') {
        return rv;
    }
    if (g->managed) {
        snprintf(g->remote_assignor, sizeof g->remote_assignor, "%s", assignors);
        return strcmp(assignors, "uniform") == 0 || strcmp(assignors, "range") == 0
                   ? 0
                   : error_set(error, ERR_CONFIG, "option assignors: with group_protocol=consumer it is uniform or range");
    }
    g->assignor_count = 0;
    while (*assignors != '\0') {
        size_t length = strcspn(assignors, ",");
        char name[32];
        enum assignor a;

        snprintf(name, sizeof name, "%.*s", (int)(length < 31 ? length : 31), assignors);
        a = assignor_find(name);
        for (size_t i = 0; i < g->assignor_count; i++) {
            a = g->assignors[i] == a ? ASSIGNOR_COUNT : a;
        }
        if (a == ASSIGNOR_COUNT) {
            return error_set(error, ERR_CONFIG,
                             "option assignors: \"%.60s\" is not allowed, only range, roundrobin and "
                             "cooperative-sticky, each once, with commas between them",
                             name);
        }
        g->assignors[g->assignor_count++] = a;
        assignors += length + (assignors[length] == ',');
    }
    return 0;
}

void cairn_consumer_on_rebalance(struct cairn_consumer *c,
                                 void (*callback)(void *arg, struct cairn_consumer *consumer, enum cairn_rebalance what,
                                                  const struct cairn_topic_partition *partitions, size_t count),
                                 void *arg)
{
    if (client_check(CLIENT_OF(c), "on rebalance", NULL) != 0) {
        return;
    }
    c->rebalanced = callback;
    c->rebalanced_arg = arg;
}

struct subscribe_task {
    struct cairn_consumer *c;
    const char *const *topics;
    size_t count;
    int rv;
};

static bool has_partitions(const struct consumer *c)
{
    list_for_each (pos, &c->partitions) {
        if (!list_entry(pos, struct consumer_partition, link)->removed) {
            return true;
        }
    }
    return false;
}

static void task_subscribe(struct engine *engine, void *arg)
{
    struct subscribe_task *t = arg;
    struct consumer *consumer = t->c->engine;

    consumer_lock(consumer);
    t->rv = ERR_EXISTS;
    if (consumer->group->state != MEMBERSHIP_IDLE || !has_partitions(consumer)) {
        t->rv = membership_subscribe(consumer->group, t->topics, t->count);
    }
    consumer_unlock(consumer);
}

int cairn_consumer_subscribe(struct cairn_consumer *c, const char *const *topics, size_t count,
                             struct cairn_error *error)
{
    struct subscribe_task t = {.c = c, .topics = topics, .count = count};
    int rv = client_check(CLIENT_OF(c), "subscribe", error);

    rv = rv == 0 ? ARGUMENTS("subscribe", error, {"topics", topics}) : rv;
    if (rv != 0) {
        return rv;
    }
    if (c->engine->group == NULL) {
        return error_set(error, ERR_INVALID, "subscribe: the option group_id is not set; it names the group");
    }
    if (c->in_callback) {
        return error_set(error, ERR_INVALID, "subscribe: not allowed in a callback");
    }
    for (size_t i = 0; i < count && i < MEMBERSHIP_TOPICS_MAX && !c->config.group.managed; i++) {
        if (topics[i] != NULL && topics[i][0] == '^') {
            return error_set(error, ERR_INVALID, "subscribe: a regular expression needs group_protocol=consumer");
        }
    }
    driver_run(&c->client->driver, task_subscribe, &t);
    if (t.rv == ERR_EXISTS) {
        return error_set(error, ERR_INVALID,
                         "subscribe: partitions were assigned with cairn_consumer_assign; unassign them first");
    }
    for (size_t i = 0; t.rv == ERR_INVALID && i < count; i++) {
        size_t length = topics[i] != NULL ? strlen(topics[i]) : 0;
        if (length == 0 || length > CLIENT_TOPIC_NAME_MAX) {
            return error_set(error, t.rv, "subscribe: topic %zu of %zu, \"%.80s\": a name has 1 to %d bytes", i + 1,
                             count, length > 0 ? topics[i] : "", CLIENT_TOPIC_NAME_MAX);
        }
    }
    if (t.rv != 0) {
        error_set(error, t.rv, "subscribe to %zu topics (at most %d, at least 1): %s", count, MEMBERSHIP_TOPICS_MAX,
                  err_text(t.rv));
    }
    return t.rv;
}

/* Runs the callback without the lock. */
static void tell(struct cairn_consumer *c, enum cairn_rebalance what, const struct cairn_topic_partition *partitions,
                 size_t count)
{
    c->in_callback = true;
    uv_mutex_unlock(&c->mutex);
    c->rebalanced(c->rebalanced_arg, c, what, partitions, count);
    uv_mutex_lock(&c->mutex);
    c->in_callback = false;
}

static void event_tell(struct cairn_consumer *c, const struct membership_event *e)
{
    static const enum cairn_rebalance words[] = {[MEMBERSHIP_ASSIGNED] = CAIRN_REBALANCE_ASSIGNED,
                                                 [MEMBERSHIP_REVOKED] = CAIRN_REBALANCE_REVOKED,
                                                 [MEMBERSHIP_LOST] = CAIRN_REBALANCE_LOST};
    struct cairn_topic_partition *partitions;

    if (c->rebalanced == NULL) {
        return;
    }
    partitions = calloc(e->parts.count + 1, sizeof *partitions);
    for (size_t i = 0; partitions != NULL && i < e->parts.count; i++) {
        const struct membership_part *part = &e->parts.items[i];
        const struct consumer_partition *p = consumer_find(c->engine, part->topic->name, part->partition);

        partitions[i].topic = part->topic->name;
        partitions[i].partition = (int32_t)part->partition;
        partitions[i].offset = e->kind == MEMBERSHIP_ASSIGNED ? part->offset : p != NULL ? p->done_offset : -1;
    }
    tell(c, words[e->kind], partitions, partitions != NULL ? e->parts.count : 0);
    free(partitions);
}

struct loss {
    const struct cairn_client *client;
    struct cairn_error error;
};

/* On the background thread, where a closed pipe raises no signal. */
static void task_warn(struct engine *engine, void *arg)
{
    const struct loss *loss = arg;

    if (loss->client->on_event == NULL) {
        (void)dprintf(STDERR_FILENO, "libcairn: %s\n", loss->error.text);
    }
}

/* The member was removed from its group, and joins again. Many programs exit on any error of a poll, so that is only
 * an error if they ask for it. Locked, but not throughout. */
static int tell_loss(struct cairn_consumer *c, bool as_error, struct cairn_error *error)
{
    const struct membership *g = c->engine->group;
    struct loss loss = {.client = c->client};

    error_set(as_error ? error : &loss.error, ERR_UNKNOWN_MEMBER,
              "group \"%.60s\": the consumer lost its partitions, so uncommitted records are processed again: %s",
              g->config.id, g->lost_reason != NULL ? g->lost_reason : "it has to join again");
    if (as_error) {
        return ERR_UNKNOWN_MEMBER;
    }
    if (c->rebalanced == NULL) {
        uv_mutex_unlock(&c->mutex);
        driver_run(&c->client->driver, task_warn, &loss);
        uv_mutex_lock(&c->mutex);
    }
    return 0;
}

int consumer_group_events(struct cairn_consumer *c, bool *wake, struct cairn_error *error)
{
    struct membership *g = c->engine->group;
    struct membership_event *e;
    int rv;

    if (g == NULL) {
        return 0;
    }
    e = membership_take(c->engine, &rv, wake);
    if (e != NULL) {
        bool is_loss = e->kind == MEMBERSHIP_LOST;

        event_tell(c, e);
        membership_done(c->engine, wake);
        if (is_loss && g->failure == 0) {
            return tell_loss(c, c->loss_is_error, error);
        }
    } else if (rv != 0) {
        return error_set(error, rv, "take partitions of group %.100s: %s", g->config.id, err_text(rv));
    }
    return g->failure == 0 ? 0 : error_set(error, g->failure, "group %.100s: %s", g->config.id, g->failure_text);
}

/* Lists the partitions of the consumer. Locked. NULL: out of memory. */
static struct cairn_topic_partition *partitions_list(const struct cairn_consumer *c, size_t *count)
{
    struct cairn_topic_partition *out;
    size_t n = 0;

    list_for_each (pos, &c->engine->partitions) {
        n++;
    }
    out = calloc(n + 1, sizeof *out);
    *count = 0;
    list_for_each (pos, &c->engine->partitions) {
        const struct consumer_partition *p = list_entry(pos, struct consumer_partition, link);
        if (out != NULL && !p->removed) {
            out[(*count)++] = (struct cairn_topic_partition){
                .topic = p->topic, .partition = (int32_t)p->partition, .offset = p->position >= 0 ? p->position : -1};
        }
    }
    return out;
}

void cairn_consumer_assignment(struct cairn_consumer *c, struct cairn_topic_partition *partitions, size_t max,
                               size_t *count)
{
    struct cairn_topic_partition *all;
    size_t ignored;

    count = count != NULL ? count : &ignored;
    *count = 0;
    if (client_check(CLIENT_OF(c), "assignment", NULL) != 0) {
        return;
    }
    uv_mutex_lock(&c->mutex);
    all = partitions_list(c, count);
    if (all != NULL && partitions != NULL && max > 0) {
        records_note_position(c, records_partition(c));
        memcpy(partitions, all, (*count < max ? *count : max) * sizeof *all);
    }
    uv_mutex_unlock(&c->mutex);
    free(all);
}

/* ---- offsets ----------------------------------------------------------------------------------------------------- */

struct offsets_task {
    struct cairn_consumer *c;
    const struct cairn_topic_partition *offsets; /* NULL: what is processed */
    size_t count;
    uint32_t timeout_ms;
    bool asks;
    const struct membership_transaction *transaction;        /* commit with it; NULL: at once */
    const struct failure_report *report;                     /* of that transaction; NULL: none */
    void (*callback)(void *arg, int code, const char *text); /* asynchronous */
    void *arg;
    /* out */
    int rv; /* of the beginning */
    bool nothing;
    uv_sem_t done; /* synchronous */
    int status;
    int64_t offset; /* asked for */
    char text[ERRMSG_SIZE];
};

static void sync_done(struct membership_offsets *o)
{
    struct offsets_task *t = o->owner;

    t->status = o->status;
    t->offset = o->parts.items[0].offset;
    if (t->asks && t->status == 0 && o->parts.items[0].error != 0) {
        t->status = o->parts.items[0].error;
    }
    snprintf(t->text, sizeof t->text, "%s", t->status == o->status ? o->text : err_text(t->status));
    membership_offsets_free(o);
    uv_sem_post(&t->done);
}

struct async_commit {
    void (*callback)(void *arg, int code, const char *text);
    void *arg;
};

static void async_done(struct membership_offsets *o)
{
    struct async_commit *a = o->owner;

    if (a->callback != NULL) {
        a->callback(a->arg, o->status, o->text);
    }
    free(a);
    membership_offsets_free(o);
}

static int offsets_collect(struct offsets_task *t, struct membership_offsets **out)
{
    struct membership *g = t->c->engine->group;
    struct membership_offsets *o;
    int rv = 0;

    if (t->offsets == NULL) {
        return failure_report_offsets(t->c, t->report, out);
    }
    o = membership_offsets_new(g);
    if (o == NULL) {
        return ERR_NOMEM;
    }
    for (size_t i = 0; i < t->count && rv == 0; i++) {
        rv = membership_parts_add(g->engine, &o->parts, t->offsets[i].topic, (uint32_t)t->offsets[i].partition,
                                  records_limit_commit(t->c, &t->offsets[i]));
    }
    if (rv != 0) {
        membership_offsets_free(o);
        return rv;
    }
    *out = o;
    return 0;
}

static void task_offsets(struct engine *engine, void *arg)
{
    struct offsets_task *t = arg;
    struct consumer *consumer = t->c->engine;
    struct membership_offsets *o = NULL;
    struct async_commit *a = NULL;

    if (consumer->closed) { /* this is a callback of a commit that the closing consumer has ended */
        t->rv = ERR_INVALID;
        snprintf(t->text, sizeof t->text, "the consumer is being closed");
        return;
    }
    consumer_lock(consumer);
    t->rv = offsets_collect(t, &o);
    consumer_unlock(consumer);
    if (t->rv == 0 && o == NULL && t->callback != NULL) { /* it ends in its turn, like any other commit */
        o = membership_offsets_new(consumer->group);
        t->rv = o != NULL ? 0 : ERR_NOMEM;
    }
    t->nothing = t->rv == 0 && (o == NULL || o->parts.count == 0);
    if (t->rv != 0 || (t->nothing && t->callback == NULL)) {
        if (o != NULL) {
            membership_offsets_free(o);
        }
        return;
    }
    o->done = sync_done;
    o->owner = t;
    if (t->callback != NULL || t->timeout_ms == 0) {
        a = calloc(1, sizeof *a);
        if (a == NULL) {
            membership_offsets_free(o);
            t->rv = ERR_NOMEM;
            return;
        }
        *a = (struct async_commit){.callback = t->callback, .arg = t->arg};
        o->done = async_done;
        o->owner = a;
    }
    o->transaction = t->transaction;
    if (t->asks) {
        membership_offsets_ask(consumer->group, o, t->timeout_ms);
        return;
    }
    t->rv = membership_offsets_commit(consumer->group, o, a != NULL ? MEMBERSHIP_CALL_TIMEOUT_MS : t->timeout_ms);
    if (t->rv != 0) {
        free(a);
        membership_offsets_free(o);
    }
}

/* Shared by the three calls below: their arguments, and waiting. */
static int offsets_run(struct offsets_task *t, bool wait, const char *what, struct cairn_error *error)
{
    struct cairn_consumer *c = t->c;
    int rv = wait ? client_check_waits(CLIENT_OF(c), what, error) : client_check(CLIENT_OF(c), what, error);

    if (rv != 0) {
        return rv;
    }
    if (c->engine->group == NULL) {
        return error_set(error, ERR_INVALID, "%s: the option group_id is not set; it names the group", what);
    }
    for (size_t i = 0; t->offsets != NULL && i < t->count; i++) {
        const struct cairn_topic_partition *o = &t->offsets[i];
        size_t length = o->topic != NULL ? strlen(o->topic) : 0;
        if (length == 0 || length > CLIENT_TOPIC_NAME_MAX || o->partition < 0 || (o->offset < 0 && !t->asks)) {
            return error_set(error, ERR_INVALID, "%s: topic %.80s partition %d offset %lld: not allowed", what,
                             o->topic != NULL ? o->topic : "(none)", o->partition, (long long)o->offset);
        }
    }
    if (wait && uv_sem_init(&t->done, 0) != 0) {
        return error_set(error, ERR_NOMEM, "%s: out of memory", what);
    }
    driver_run(&c->client->driver, task_offsets, t);
    if (wait) {
        if (t->rv == 0 && !t->nothing) {
            uv_sem_wait(&t->done);
            t->rv = t->status;
        }
        uv_sem_destroy(&t->done);
    }
    if (t->rv != 0) {
        error_set(error, t->rv, "%s, group %.80s: %.140s", what, c->config.group.id,
                  t->text[0] != '\0' ? t->text : err_text(t->rv));
    }
    return t->rv;
}

/* A rebalance callback that always commits cannot know why the consumer closes. But a transaction's offsets must match
 * its records. */
static void mark_processed(struct cairn_consumer *c, bool with_transaction)
{
    if (client_check(CLIENT_OF(c), "commit", NULL) != 0) {
        return; /* offsets_run() says so */
    }
    uv_mutex_lock(&c->mutex);
    if (!c->is_leaving || with_transaction) {
        consumer_records_mark(c);
    }
    uv_mutex_unlock(&c->mutex);
}

int cairn_consumer_commit(struct cairn_consumer *c, const struct cairn_topic_partition *offsets, size_t count,
                          uint32_t timeout_ms, struct cairn_error *error)
{
    struct offsets_task t = {.c = c, .offsets = offsets, .count = count, .timeout_ms = timeout_ms > 0 ? timeout_ms : 1};

    if (offsets == NULL) {
        mark_processed(c, false);
    }
    return offsets_run(&t, true, "commit", error);
}

int consumer_commit_with(struct cairn_consumer *c, const struct membership_transaction *transaction,
                         const struct failure_report *report, uint32_t timeout_ms, struct cairn_error *error)
{
    struct offsets_task t = {
        .c = c, .timeout_ms = timeout_ms > 0 ? timeout_ms : 1, .transaction = transaction, .report = report};

    mark_processed(c, true);
    return offsets_run(&t, true, "commit with a transaction", error);
}

int cairn_consumer_commit_async(struct cairn_consumer *c, const struct cairn_topic_partition *offsets, size_t count,
                                void (*callback)(void *arg, int code, const char *text), void *arg,
                                struct cairn_error *error)
{
    struct offsets_task t = {.c = c, .offsets = offsets, .count = count, .callback = callback, .arg = arg};

    if (offsets == NULL) {
        mark_processed(c, false);
    }
    return offsets_run(&t, false, "commit", error);
}

int cairn_consumer_committed(struct cairn_consumer *c, const char *topic, int32_t partition, uint32_t timeout_ms,
                             int64_t *offset, struct cairn_error *error)
{
    struct cairn_topic_partition item = {.topic = topic, .partition = partition};
    struct offsets_task t = {
        .c = c, .offsets = &item, .count = 1, .timeout_ms = timeout_ms > 0 ? timeout_ms : 1, .asks = true};
    int rv = ARGUMENTS("committed offset", error, {"topic", topic}, {"offset", offset});

    rv = rv == 0 ? offsets_run(&t, true, "committed offset", error) : rv;
    if (rv == 0) {
        *offset = t.offset;
    }
    return rv;
}

/* ---- the end ----------------------------------------------------------------------------------------------------- */

static void task_leave(struct engine *engine, void *arg)
{
    struct cairn_consumer *c = arg;

    consumer_lock(c->engine);
    membership_leave(c->engine->group);
    consumer_unlock(c->engine);
}

/* Locked. */
static void tell_revoked(struct cairn_consumer *c)
{
    const struct membership *g = c->engine->group;
    bool lost = g->failure != 0 || g->event.kind == MEMBERSHIP_LOST;
    struct cairn_topic_partition *partitions;
    size_t count;

    partitions = partitions_list(c, &count);
    for (size_t i = 0; partitions != NULL && i < count; i++) { /* the callback may commit them */
        struct cairn_topic_partition *each = &partitions[i];
        each->offset = consumer_find(c->engine, each->topic, (uint32_t)each->partition)->done_offset;
    }
    if (c->rebalanced != NULL && partitions != NULL && count > 0) {
        c->is_leaving = true;
        tell(c, lost ? CAIRN_REBALANCE_LOST : CAIRN_REBALANCE_REVOKED, partitions, count);
        c->is_leaving = false;
    }
    free(partitions);
    if (lost && g->failure == 0 && count > 0) {
        (void)tell_loss(c, false, NULL);
    }
}

void consumer_group_leave(struct cairn_consumer *c)
{
    struct membership *g = c->engine->group;
    uint64_t deadline_ns = driver_now_ns() + LEAVE_WAIT_MS * NS_PER_MS;
    bool wake = false;
    bool woken = false;
    bool commit;

    if (g == NULL) {
        return;
    }
    uv_mutex_lock(&c->mutex);
    if (consumer_close_covers_poll(c->engine)) {
        consumer_records_mark(c);
    }
    if (g->state != MEMBERSHIP_IDLE) {
        tell_revoked(c);
    }
    commit = c->config.group.auto_commit && (g->state == MEMBERSHIP_IDLE || g->generation >= 0);
    uv_mutex_unlock(&c->mutex);
    if (commit) {
        struct offsets_task t = {.c = c, .timeout_ms = LEAVE_WAIT_MS};
        (void)offsets_run(&t, true, "commit", NULL); /* records without a commit are read again */
    }
    uv_mutex_lock(&c->mutex);
    if (g->state == MEMBERSHIP_IDLE) {
        goto out;
    }
    list_for_each (pos, &c->engine->partitions) {
        struct consumer_partition *p = list_entry(pos, struct consumer_partition, link);
        if (!p->removed) {
            consumer_unassign(c->engine, p, &wake);
        }
    }
    uv_mutex_unlock(&c->mutex);
    driver_run(&c->client->driver, task_leave, c);
    uv_mutex_lock(&c->mutex);
    while (!membership_left(g) && consumer_wait(c, deadline_ns)) {
        woken = atomic_exchange(&c->woken, false) || woken; /* it would end each wait at once */
    }
    if (woken) {
        cairn_consumer_wakeup(c); /* it is meant for the next poll */
    }
out:
    consumer_unlock_and_wake(c, wake);
}

int cairn_consumer_unsubscribe(struct cairn_consumer *c)
{
    int rv = consumer_enter(c, "unsubscribe", NULL);

    if (rv != 0) {
        return rv;
    }
    uv_mutex_unlock(&c->mutex);
    consumer_group_leave(c);
    uv_mutex_lock(&c->mutex);
    c->polling = false;
    uv_mutex_unlock(&c->mutex);
    return 0;
}
