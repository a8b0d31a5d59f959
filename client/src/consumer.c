/* The public consumer: takes chunks from the engine's queue and decodes their batches in the caller's thread. */
#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "client/src/consumer.h"
#include "client/src/transaction_input.h"

_Static_assert(CAIRN_OFFSET_EARLIEST == CONSUMER_EARLIEST, "the engine's word");
_Static_assert(CAIRN_OFFSET_LATEST == CONSUMER_LATEST, "the engine's word");

static void host_lock(struct consumer_host *host)
{
    uv_mutex_lock(&container_of(host, struct cairn_consumer, host)->mutex);
}

static void host_unlock(struct consumer_host *host)
{
    uv_mutex_unlock(&container_of(host, struct cairn_consumer, host)->mutex);
}

static void host_changed(struct consumer_host *host)
{
    consumer_ready_set(container_of(host, struct cairn_consumer, host));
}

static void task_open(struct engine *engine, void *arg)
{
    struct cairn_consumer *c = arg;

    c->rv = consumer_new(engine, &c->host, &c->config, &c->engine);
}

static void task_close(struct engine *engine, void *arg)
{
    struct cairn_consumer *c = arg;

    consumer_close(c->engine);
}

static int consumer_options(struct cairn_consumer *c, const struct cairn_options *options, struct cairn_error *error)
{
    struct membership_config *g = &c->config.group;
    const char *id = "";
    const char *instance = "";
    const char *assignors = "";
    int policy = 0;
    int damaged = 0;
    int from = 0;
    int auto_commit = 1;
    int done_by = 0;
    int isolation = 0;
    int protocol = 0;
    int on_lost = 0;
    uint64_t total_bytes = 0;        /* not set */
    uint32_t finish_ms = UINT32_MAX; /* not set */
    const struct option_field fields[] = {
        {.name = "done_by", .kind = OPTION_CHOICE, .target = &done_by, .choices = "poll|record"},
        {.name = "isolation", .kind = OPTION_CHOICE, .target = &isolation, .choices = "committed|uncommitted"},
        {.name = "finish_timeout_ms", .kind = OPTION_U32, .target = &finish_ms, .max = 86400000},
        {.name = "group_id", .kind = OPTION_TEXT, .target = &id},
        {.name = "group_instance_id", .kind = OPTION_TEXT, .target = &instance},
        {.name = "group_protocol", .kind = OPTION_CHOICE, .target = &protocol, .choices = "classic|consumer"},
        {.name = "assignors", .kind = OPTION_TEXT, .target = &assignors},
        {.name = "from_offset", .kind = OPTION_CHOICE, .target = &from, .choices = "earliest|latest"},
        {.name = "auto_commit", .kind = OPTION_CHOICE, .target = &auto_commit, .choices = "false|true"},
        {.name = "auto_commit_interval_ms",
         .kind = OPTION_U32,
         .target = &g->auto_commit_interval_ms,
         .min = 10,
         .max = 3600000},
        {.name = "session_timeout_ms", .kind = OPTION_U32, .target = &g->session_timeout_ms, .min = 1, .max = INT_MAX},
        {.name = "heartbeat_interval_ms",
         .kind = OPTION_U32,
         .target = &g->heartbeat_interval_ms,
         .min = 10,
         .max = 3600000},
        {.name = "max_poll_interval_ms",
         .kind = OPTION_U32,
         .target = &g->max_poll_interval_ms,
         .min = 100,
         .max = 86400000},
        {.name = "max_poll_records", .kind = OPTION_U64, .target = &c->records.count_max, .min = 1, .max = INT_MAX},
        {.name = "on_lost", .kind = OPTION_CHOICE, .target = &on_lost, .choices = "warn|error"},
        {.name = "on_out_of_range", .kind = OPTION_CHOICE, .target = &policy, .choices = "error|earliest|latest"},
        {.name = "on_damaged", .kind = OPTION_CHOICE, .target = &damaged, .choices = "retry|skip"},
        {.name = "fetch_max_bytes",
         .kind = OPTION_U32,
         .target = &c->config.fetch_max_bytes,
         .min = 1024,
         .max = 32u << 20},
        {.name = "prefetch_max_bytes",
         .kind = OPTION_U64,
         .target = &c->config.prefetch_max_bytes,
         .min = 1024,
         .max = 1ull << 40},
        {.name = "prefetch_total_bytes", .kind = OPTION_U64, .target = &total_bytes, .min = 1024, .max = 1ull << 40},
        {.name = "fetch_max_wait_ms",
         .kind = OPTION_U32,
         .target = &c->config.fetch_max_wait_ms,
         .min = 1,
         .max = 30000},
    };
    int rv = options_apply(options, fields, sizeof fields / sizeof fields[0], error);

    if (rv == 0 && finish_ms != UINT32_MAX) {
        g->finish_timeout_ms = finish_ms;
        if (finish_ms > g->max_poll_interval_ms / 2) {
            rv = error_set(
                error, ERR_CONFIG,
                "option finish_timeout_ms: %u is not allowed, at most half of max_poll_interval_ms, which is %u",
                finish_ms, g->max_poll_interval_ms);
        }
    }
    if (total_bytes == 0) {
        total_bytes = MAX(CONSUMER_PREFETCH_TOTAL_BYTES, 4 * c->config.prefetch_max_bytes);
    }
    c->config.prefetch_total_bytes = total_bytes;
    c->config.on_out_of_range = (enum consumer_policy)policy;
    c->records.skip_damaged = damaged == 1;
    c->loss_is_error = on_lost == 1;
    g->managed = protocol == 1;
    g->from_latest = from == 1;
    g->auto_commit = auto_commit == 1;
    c->config.done_by_record = done_by == 1;
    c->config.uncommitted = isolation == 1;
    c->records.done_by_record = done_by == 1;
    return rv == 0 ? consumer_group_options(c, id, instance, assignors, error) : rv;
}

int cairn_consumer_open(struct cairn_client *client, const struct cairn_options *options, struct cairn_consumer **out,
                        struct cairn_error *error)
{
    struct cairn_consumer *c;
    int rv = client_check(client, "open consumer", error);

    rv = rv == 0 ? ARGUMENTS("open consumer", error, {"out", out}) : rv;
    if (rv != 0) {
        return rv;
    }
    c = calloc(1, sizeof *c);
    if (c == NULL) {
        return error_set(error, ERR_NOMEM, "open consumer: out of memory");
    }
    c->client = client;
    c->host.lock = host_lock;
    c->host.unlock = host_unlock;
    c->host.changed = host_changed;
    codec_scratch_init(&c->records.scratch, 0);
    c->records.count_max = UINT64_MAX;
    list_init(&c->failure_reports);
    consumer_config_init(&c->config);
    rv = consumer_options(c, options, error);
    if (rv != 0) {
        goto err;
    }
    if (uv_mutex_init(&c->mutex) != 0) {
        rv = error_set(error, ERR_NOMEM, "open consumer: out of memory");
        goto err;
    }
    rv = consumer_ready_open(c);
    if (rv != 0) {
        error_set(error, rv, "open consumer: no descriptor is left: %s", strerror(errno));
        goto err_after_mutex;
    }
    driver_run(&client->driver, task_open, c);
    rv = c->rv;
    if (rv != 0) {
        error_set(error, rv, "open consumer: %s", err_text(rv));
        goto err_after_fd;
    }
    transaction_input_open(c);
    atomic_fetch_add(&client->users, 1);
    *out = c;
    return 0;

err_after_fd:
    consumer_ready_close(c);
err_after_mutex:
    uv_mutex_destroy(&c->mutex);
err:
    free(c);
    return rv;
}

static void records_drop(struct cairn_records *r)
{
    if (r->chunk != NULL) {
        chunk_free(r->chunk);
        r->chunk = NULL;
    }
    r->left = 0;
    r->in_batch = false;
}

int consumer_enter(struct cairn_consumer *c, const char *what, struct cairn_error *error)
{
    int rv = client_check_waits(CLIENT_OF(c), what, error);

    if (rv != 0) {
        return rv;
    }
    uv_mutex_lock(&c->mutex);
    if (c->polling) {
        rv = c->in_callback ? ERR_INVALID : ERR_BUSY;
        uv_mutex_unlock(&c->mutex);
        return error_set(error, rv, "%s: %s", what,
                         rv == ERR_BUSY ? "another thread is in a call with this consumer: wake it first"
                                        : "not allowed in a rebalance callback");
    }
    c->polling = true;
    return 0;
}

int cairn_consumer_close(struct cairn_consumer *c)
{
    int rv = c != NULL ? consumer_enter(c, "close consumer", NULL) : 0;

    if (c == NULL || rv != 0) {
        return rv;
    }
    uv_mutex_unlock(&c->mutex);
    consumer_group_leave(c);
    transaction_input_close(c);
    records_drop(&c->records);
    driver_run(&c->client->driver, task_close, c);
    failure_reports_close(c);
    atomic_fetch_sub(&c->client->users, 1);
    records_close(&c->records);
    consumer_ready_close(c);
    uv_mutex_destroy(&c->mutex);
    free(c);
    return 0;
}

void consumer_unlock_and_wake(struct cairn_consumer *c, bool wake)
{
    uv_mutex_unlock(&c->mutex);
    if (wake) {
        driver_wake(&c->client->driver);
    }
}

/* Locked. */
static bool group_assigns(const struct cairn_consumer *c)
{
    return c->engine->group != NULL && c->engine->group->state != MEMBERSHIP_IDLE;
}

int cairn_consumer_assign(struct cairn_consumer *c, const char *topic, int32_t partition, int64_t offset,
                          struct cairn_error *error)
{
    const char *why = NULL;
    bool wake = false;
    int rv = client_check(CLIENT_OF(c), "assign", error);

    rv = rv == 0 ? ARGUMENTS("assign", error, {"topic", topic}) : rv;
    if (rv != 0) {
        return rv;
    }
    uv_mutex_lock(&c->mutex);
    if (topic[0] == '\0' || strlen(topic) > CLIENT_TOPIC_NAME_MAX) {
        why = "not a topic's name";
    } else if (partition < 0 || offset < CAIRN_OFFSET_EARLIEST) {
        why = partition < 0 ? "not a partition" : "not an offset";
    } else if (group_assigns(c)) {
        why = "the consumer has subscribed: its group assigns the partitions";
    } else {
        rv = consumer_assign(c->engine, topic, (uint32_t)partition, offset, &wake);
    }
    consumer_unlock_and_wake(c, wake);
    rv = why != NULL ? ERR_INVALID : rv;
    if (rv != 0) {
        error_set(error, rv, "assign %.100s partition %d offset %lld: %s", topic, partition, (long long)offset,
                  why != NULL ? why : err_text(rv));
    }
    return rv;
}

int cairn_consumer_unassign(struct cairn_consumer *c, const char *topic, int32_t partition)
{
    struct consumer_partition *p;
    bool wake = false;
    int rv = client_check(CLIENT_OF(c), "unassign", NULL);

    rv = rv == 0 ? ARGUMENTS("unassign", NULL, {"topic", topic}) : rv;
    if (rv != 0) {
        return rv;
    }
    uv_mutex_lock(&c->mutex);
    p = consumer_find(c->engine, topic, (uint32_t)partition);
    if (p == NULL) {
        rv = ERR_NOT_FOUND;
    } else if (group_assigns(c)) {
        rv = ERR_INVALID; /* the group would count on this member to read it */
    } else {
        consumer_unassign(c->engine, p, &wake);
    }
    consumer_unlock_and_wake(c, wake);
    return rv;
}

int cairn_consumer_seek(struct cairn_consumer *c, const char *topic, int32_t partition, int64_t offset,
                        struct cairn_error *error)
{
    struct consumer_partition *p;
    bool wake = false;
    int rv = client_check(CLIENT_OF(c), "seek", error);

    rv = rv == 0 ? ARGUMENTS("seek", error, {"topic", topic}) : rv;
    if (rv != 0) {
        return rv;
    }
    uv_mutex_lock(&c->mutex);
    p = consumer_find(c->engine, topic, (uint32_t)partition);
    if (p == NULL || offset < CAIRN_OFFSET_EARLIEST) {
        rv = p == NULL ? ERR_NOT_FOUND : ERR_INVALID;
        error_set(error, rv, "seek %.100s partition %d to %lld: %s", topic, partition, (long long)offset,
                  p == NULL ? "not assigned" : "not an offset");
    } else {
        consumer_seek(c->engine, p, offset, &wake);
        c->records.is_rewound = false;
    }
    consumer_unlock_and_wake(c, wake);
    return rv;
}

static int pause_set(struct cairn_consumer *c, const char *topic, int32_t partition, bool paused)
{
    struct consumer_partition *p;
    bool wake = false;
    int rv = client_check(CLIENT_OF(c), "pause", NULL);

    rv = rv == 0 ? ARGUMENTS("pause", NULL, {"topic", topic}) : rv;
    if (rv != 0) {
        return rv;
    }
    uv_mutex_lock(&c->mutex);
    p = consumer_find(c->engine, topic, (uint32_t)partition);
    if (p != NULL) {
        consumer_pause(c->engine, p, paused, &wake);
        consumer_ready_set(c); /* there may be records of this partition */
    }
    consumer_unlock_and_wake(c, wake);
    return p != NULL ? 0 : ERR_NOT_FOUND;
}

int cairn_consumer_pause(struct cairn_consumer *c, const char *topic, int32_t partition)
{
    return pause_set(c, topic, partition, true);
}

int cairn_consumer_resume(struct cairn_consumer *c, const char *topic, int32_t partition)
{
    return pause_set(c, topic, partition, false);
}

int cairn_consumer_position(struct cairn_consumer *c, const char *topic, int32_t partition, int64_t *offset)
{
    struct consumer_partition *p;
    int rv = client_check(CLIENT_OF(c), "position", NULL);

    rv = rv == 0 ? ARGUMENTS("position", NULL, {"topic", topic}, {"offset", offset}) : rv;
    if (rv != 0) {
        return rv;
    }
    uv_mutex_lock(&c->mutex);
    p = consumer_find(c->engine, topic, (uint32_t)partition);
    if (p != NULL) {
        *offset = p->position;
        records_note_position(c, p);
    }
    uv_mutex_unlock(&c->mutex);
    return p != NULL ? 0 : ERR_NOT_FOUND;
}

int cairn_consumer_high_watermark(struct cairn_consumer *c, const char *topic, int32_t partition, int64_t *offset)
{
    struct consumer_partition *p;
    int rv = client_check(CLIENT_OF(c), "high watermark", NULL);

    rv = rv == 0 ? ARGUMENTS("high watermark", NULL, {"topic", topic}, {"offset", offset}) : rv;
    if (rv != 0) {
        return rv;
    }
    uv_mutex_lock(&c->mutex);
    p = consumer_find(c->engine, topic, (uint32_t)partition);
    if (p != NULL) {
        *offset = p->high_watermark;
    }
    uv_mutex_unlock(&c->mutex);
    return p != NULL ? 0 : ERR_NOT_FOUND;
}

int cairn_consumer_done(struct cairn_consumer *c, const char *topic, int32_t partition, int64_t offset)
{
    struct consumer_partition *p;
    int rv = client_check(CLIENT_OF(c), "done", NULL);

    rv = rv == 0 ? ARGUMENTS("done", NULL, {"topic", topic}) : rv;
    if (rv != 0 || !c->config.done_by_record) {
        return ERR_INVALID;
    }
    uv_mutex_lock(&c->mutex);
    p = consumer_find(c->engine, topic, (uint32_t)partition);
    rv = p != NULL && consumer_done(p, offset) ? 0 : ERR_NOT_FOUND;
    if (rv == 0 && (marks_count(&p->marks) == 0 || marks_count(&p->marks) == CONSUMER_UNFINISHED_MAX - 1)) {
        consumer_ready_set(c); /* a rebalance or more records may have waited for this one */
    }
    uv_mutex_unlock(&c->mutex);
    return rv;
}

/* Poll returns other records although the program did not take all of the last ones (their partition is paused). So
 * these are fetched again. Locked. */
static void records_set_aside(struct cairn_consumer *c, bool *wake)
{
    struct cairn_records *r = &c->records;
    struct consumer_partition *p = records_partition(c);

    if (p != NULL) {
        consumer_refetch(c->engine, p, r->wanted, wake);
    }
    records_drop(r);
}

/* Returns the error for a batch of the last poll that cannot be read. records_broken() has already moved the
 * position back to this batch, or after it. Locked. */
static int poll_broken(struct cairn_consumer *c, struct cairn_error *error)
{
    struct cairn_records *r = &c->records;
    struct consumer_partition *p = consumer_find(c->engine, r->topic, (uint32_t)r->partition);
    int rv = r->err;

    r->err = 0;
    records_drop(r);
    if (p == NULL || p->generation != r->generation) {
        return 0; /* the program has moved the position since then */
    }
    if (r->wanted > r->broken) {
        return error_set(error, rv,
                         "read %.100s partition %d at offset %lld: %s; the next poll continues at offset %lld",
                         r->topic, r->partition, (long long)r->broken, err_text(rv), (long long)r->wanted);
    }
    return error_set(error, rv, "read %.100s partition %d at offset %lld: %s; the next poll fetches it again", r->topic,
                     r->partition, (long long)r->broken, err_text(rv));
}

/* Locked. */
static int poll_chunk(struct cairn_consumer *c, struct chunk *chunk, struct cairn_records **records,
                      struct cairn_error *error)
{
    struct cairn_records *r = &c->records;
    struct consumer_partition *p = chunk->partition;
    int rv = chunk->status;

    if (rv != 0) {
        bool has_text = rv == ERR_AUTHENTICATION && c->engine->refusal[0] != '\0';
        error_set(error, rv, "read %.100s partition %u at offset %lld: %s%s", p->topic, p->partition,
                  (long long)p->position, has_text ? c->engine->refusal : err_text(rv),
                  rv == ERR_OFFSET_OUT_OF_RANGE ? ": seek, or set on_out_of_range" : "");
        chunk_free(chunk);
        return rv;
    }
    memcpy(r->topic, p->topic, sizeof r->topic);
    r->partition = (int32_t)p->partition;
    r->generation = p->generation;
    r->chunk = chunk;
    r->continues = false;
    r->next = chunk->bytes;
    r->left = chunk->size;
    r->wanted = chunk->begin;
    r->in_batch = false;
    *records = r;
    return 0;
}

void consumer_records_mark(struct cairn_consumer *c)
{
    struct cairn_records *r = &c->records;
    struct consumer_partition *p = records_partition(c);

    failure_reports_apply(c);
    if (p != NULL && (r->left == 0 || r->wanted > r->chunk->begin)) {
        consumer_processed(p, r->left == 0 ? r->chunk->end : r->wanted);
    }
}

/* The program polls again: the records that it took are processed, the others are kept for it. Locked. */
static void records_done(struct cairn_consumer *c)
{
    struct cairn_records *r = &c->records;

    consumer_records_mark(c);
    if (r->chunk != NULL && r->err == 0 && (r->left == 0 || r->wanted >= r->chunk->end)) {
        records_drop(r);
    }
}

/* Checks once whether there are records, an event or an error. True: the result is in *records or *rv. Locked. */
static bool poll_once(struct cairn_consumer *c, struct cairn_records **records, bool *wake, int *rv,
                      struct cairn_error *error)
{
    struct chunk *chunk;

    *rv = client_check_cluster(c->client, error);
    if (*rv != 0) {
        return true;
    }
    if (membership_finishing(c->engine, driver_now_ns())) {
        return false;
    }
    *rv = consumer_group_events(c, wake, error);
    if (*rv != 0) {
        return true;
    }
    if (records_have_rest(c)) {
        c->records.continues = true;
        *records = &c->records;
        return true;
    }
    chunk = consumer_take(c->engine, wake);
    if (chunk == NULL) {
        return false;
    }
    records_set_aside(c, wake);
    *rv = poll_chunk(c, chunk, records, error);
    return true;
}

/* Waits until there is something to return, the time is up, or the program wakes the consumer. Locked. */
static int poll_wait(struct cairn_consumer *c, uint64_t deadline_ns, struct cairn_records **records, bool *wake,
                     struct cairn_error *error)
{
    uint64_t until_ns;
    int rv = 0;

    while (!poll_once(c, records, wake, &rv, error)) {
        if (atomic_exchange(&c->woken, false)) {
            break;
        }
        if (*wake) {
            driver_wake(&c->client->driver);
            *wake = false;
        }
        until_ns = deadline_ns;
        if (membership_finishing(c->engine, driver_now_ns()) && c->engine->group->event.finish_ns < until_ns) {
            until_ns = c->engine->group->event.finish_ns;
        }
        if (!consumer_wait(c, until_ns) && until_ns == deadline_ns) {
            break;
        }
    }
    return rv;
}

int cairn_consumer_poll(struct cairn_consumer *c, uint32_t timeout_ms, struct cairn_records **records,
                        struct cairn_error *error)
{
    uint64_t now_ns = driver_now_ns();
    bool wake = false;
    int rv;

    rv = ARGUMENTS("poll", error, {"records", records});
    if (rv != 0) {
        return rv;
    }
    *records = NULL;
    rv = consumer_enter(c, "poll", error);
    if (rv != 0) {
        return rv;
    }
    if (c->engine->group != NULL) {
        membership_polled(c->engine->group, now_ns, true, &wake);
    }
    atomic_store(&c->records.interrupted, false);
    c->records.is_rewound = false;
    records_done(c);
    if (c->records.err != 0) {
        rv = poll_broken(c, error);
    }
    if (rv == 0) {
        rv = poll_wait(c, now_ns + timeout_ms * NS_PER_MS, records, &wake, error);
    }
    now_ns = driver_now_ns();
    if (*records != NULL) {
        records_begin(c, now_ns);
    }
    if (c->engine->group != NULL) {
        membership_polled(c->engine->group, now_ns, false, &wake);
    }
    consumer_ready_update(c);
    c->polling = false;
    consumer_unlock_and_wake(c, wake);
    return rv;
}
