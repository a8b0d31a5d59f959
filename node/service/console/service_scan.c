/* The leader's part of a search. A scan reads a window of a partition as a fetch does, and a worker looks through it.
 * Both happen in slices. The pauses between them keep the node within its budget of bytes, and leave most of the time
 * to producers. */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/fsm/metadata/cluster_config.h"
#include "node/service/console/console_internal.h"
#include "node/service/service_audit.h"

#define WINDOW_BYTES (2 << 20)
#define FIRST_READ_BYTES (16u << 10) /* where a few records may be enough */
#define WAITING_MAX 2048
#define WAITING_OF_CLIENT_MAX 256
#define WAIT_MAX_MS 1500 /* then the searching node gets ERR_BUSY, and can tell its client how far it is */
#define RUN_MAX_MS 500
#define MS 1000000ull
#define BURST_NS (50 * MS)       /* so much of the budget may be used at once */
#define PRODUCING_NS (1000 * MS) /* after a producer's request, for so long ... */
#define YIELD_FACTOR 4           /* ... each slice is followed by a pause of so many times its length */
#define YIELD_MAX_NS (20 * MS)

enum scan_state { SCAN_LOOKS, SCAN_READS, SCAN_MATCHES };

/* The state of a task. It has its own request and answer, because a worker may use them after a cancellation. */
struct scan {
    struct task *task;
    struct service_question *q;
    struct console *console;
    struct list link;
    uint32_t client;
    uint64_t since_ms; /* it waits, or runs */
    enum scan_state state;
    int64_t read_end;    /* the offset up to which it has read */
    uint32_t read_bytes; /* before the present slice */
    int64_t offsets;     /* in the window */
    struct task_op looking;
    struct partition_fetch fetch;
    struct scan_records records;
};

static void finish(struct scan *s, int error)
{
    struct scan_records *r = &s->records;
    struct service_question *q = s->q;

    r->answer->position = r->request->search->oldest_first ? r->begin : r->end;
    if (error == 0) {
        service_quota_use(q->service, q->ctx, QUOTA_FETCH, protobuf_c_message_get_packed_size(&r->answer->base));
    }
    q->answer = r->answer;
    r->answer = NULL;
    task_finish(s->task);
    q->done(q, error);
}

static void wake_scanner(struct console *c)
{
    if (c->scanner.running == NULL && !timer_active(&c->scanner.timer)) {
        env_timer_start(c->service->env, &c->scanner.timer, 0);
    }
}

static void scan_stop(struct task *t)
{
    struct scan *s = t->state;

    if (s->console->scanner.running == s) {
        s->console->scanner.running = NULL;
    }
    list_remove(&s->link);
}

static void scan_cancelled(struct task *t)
{
    struct scan *s = t->state;

    wake_scanner(s->console);
    s->q->done(s->q, task_new_error(t->service));
}

static void scan_free(struct task *t)
{
    struct scan *s = t->state;

    partition_fetch_release(&s->fetch);
    scan_records_close(&s->records);
    message_free(s->records.answer);
}

/* ---- pauses ---- */

static uint64_t pause_ms(struct console *c, uint64_t bytes)
{
    struct scanner *all = &c->scanner;
    uint64_t rate = (uint64_t)cluster_config_number(service_metadata(c->service), CLUSTER_CONFIG_SEARCH_RATE);
    uint64_t now_ns = env_now_ns(c->service->env);
    uint64_t produces = all->produces;
    uint64_t ms;

    (void)console_produce_latency(c->service, &all->produces);
    all->produce_ns = all->produces != produces ? now_ns : all->produce_ns;
    if (now_ns - all->produce_ns < PRODUCING_NS) {
        all->rest_ns += MIN(YIELD_FACTOR * (now_ns - all->slice_ns), YIELD_MAX_NS);
    }
    ms = all->rest_ns / MS;
    all->rest_ns %= MS;
    all->read_bytes += bytes;
    all->paid_ns = MAX(all->paid_ns, now_ns) + bytes * 1000 * MS / rate;
    return all->paid_ns > now_ns + BURST_NS ? MAX(ms, (all->paid_ns - now_ns - BURST_NS) / MS) : ms;
}

/* Each slice ends here. It has read @bytes. */
static void slice_done(struct scan *s, uint64_t bytes, int error, bool complete)
{
    struct console *c = s->console;

    env_timer_start(c->service->env, &c->scanner.timer, pause_ms(c, bytes));
    if (error != 0 || complete) {
        finish(s, error);
    }
}

/* ---- the slices ---- */

static void match(void *records)
{
    scan_records_slice(records);
}

static void matched(struct task *t, void *records)
{
    struct scan *s = t->state;
    struct scan_records *r = &s->records;
    bool overdue = r->end - r->begin < s->offsets && env_now_ms(s->q->service->env) - s->since_ms > RUN_MAX_MS;

    if (r->error == 0) {
        const struct metadata_partition *p =
            metadata_fsm_partition_of_group(service_metadata(s->q->service), s->fetch.group);

        r->error = record_decoder_load(&r->decoder, s->q->service, s->q->ctx, p != NULL ? p->topic->name : "");
    }
    slice_done(s, 0, r->error, r->full || r->begin == r->end || overdue);
}

static void was_read(struct task *t, void *op)
{
    struct scan *s = t->state;
    const struct partition_fetch *f = &s->fetch;
    /* Retention has moved the log start, or there is no memory for reads: the next scan will do better. */
    bool again = f->error == ERR_OFFSET_OUT_OF_RANGE || (f->error == 0 && f->position <= s->read_end);

    s->console->scanner.rest_ns += f->pause_ms * MS; /* its share among all readers of old records */
    s->fetch.pause_ms = 0;
    s->read_end = f->position;
    if (s->read_end >= s->records.end) {
        s->state = SCAN_MATCHES;
        s->since_ms = env_now_ms(s->q->service->env);
        s->records.entries = f->entries;
        s->records.n_entries = f->n;
    }
    slice_done(s, f->bytes - MIN(f->bytes, s->read_bytes), again ? ERR_BUSY : f->error, false);
}

/* Without conditions every record counts, so the window needs no more than the answer takes. */
static bool is_dense(const Cairn__Native__ScanRequest *m)
{
    return search_conditions(m->search) == 0 && !m->range->sparse;
}

static void window_found(struct task *t, void *looks)
{
    const struct partition_look at = ((struct partition_looks *)looks)->items[0];
    struct scan *s = t->state;
    struct scan_records *r = &s->records;
    const Cairn__Native__SearchRange *range = r->request->range;
    int64_t most = is_dense(r->request) ? r->request->search->limit : INT64_MAX;

    if (r->request->search->oldest_first) {
        r->begin = at.begin;
        r->end = at.begin + MIN(at.window_end - at.begin, most);
    } else if (at.begin < at.end) {
        r->begin = at.end - MIN(at.end - at.window_begin, most);
        r->end = at.end;
    } else {
        r->begin = r->end = range->begin; /* retention has deleted the rest */
    }
    s->offsets = r->end - r->begin;
    s->fetch.offset = s->read_end = r->begin;
    s->state = SCAN_READS;
    /* A leader that has less than the range was deposed, and does not know it yet. */
    slice_done(s, 0, at.leads && at.end == range->end ? 0 : ERR_NOT_LEADER, s->offsets == 0);
}

static void looks_done(struct partition_looks *l)
{
    task_op_complete(l->data, window_found, l);
}

static void find_window(struct scan *s)
{
    struct partition_looks *l = task_own(s->task, partition_looks_new(1), free);

    if (l == NULL) {
        return;
    }
    l->items[l->n++].group = s->fetch.group;
    l->begin = s->records.request->range->begin;
    l->end = s->records.request->range->end;
    l->window_bytes = WINDOW_BYTES;
    l->stable = s->fetch.stable;
    l->done = looks_done;
    l->data = &s->looking;
    task_op_begin(s->task, &s->looking, NULL);
    partition_looks(cluster_shards(service_cluster(s->q->service)), l);
}

/* Clients take turns, in the order of their hashes. NULL: nobody waits. */
static struct scan *take_next(struct console *c)
{
    struct scanner *all = &c->scanner;
    struct scan *next = NULL;

    while (!list_empty(&all->waiting)) {
        struct scan *oldest = list_entry(all->waiting.next, struct scan, link);
        if (env_now_ms(c->service->env) - oldest->since_ms <= WAIT_MAX_MS) {
            break;
        }
        finish(oldest, ERR_BUSY);
    }
    list_for_each (pos, &all->waiting) {
        struct scan *s = list_entry(pos, struct scan, link);
        next = next == NULL || s->client - all->last_client - 1 < next->client - all->last_client - 1 ? s : next;
    }
    if (next != NULL) {
        list_remove(&next->link);
        all->last_client = next->client;
    }
    return next;
}

static void next_slice(struct timer *timer)
{
    struct console *c = container_of(timer, struct console, scanner.timer);
    struct scan *s = c->scanner.running != NULL ? c->scanner.running : take_next(c);

    env_timer_stop(c->service->env, timer); /* a scan that came inside take_next() has started it */
    c->scanner.running = s;
    c->scanner.slice_ns = env_now_ns(c->service->env);
    if (s == NULL) {
        return;
    }
    if (s->state == SCAN_LOOKS) {
        find_window(s);
    } else if (s->state == SCAN_READS) {
        s->read_bytes = s->fetch.bytes;
        s->fetch.max_bytes =
            s->fetch.n == 0 && is_dense(s->records.request) ? FIRST_READ_BYTES : s->read_bytes + SCAN_SLICE_BYTES;
        task_on_shard(s->task, s->fetch.group, &s->fetch.op, was_read);
    } else {
        task_on_worker(s->task, match, matched, &s->records);
    }
}

void scanner_start(struct console *c)
{
    list_init(&c->scanner.waiting);
    timer_init(&c->scanner.timer, next_slice);
}

/* ---- requests ---- */

static bool has_place(const struct scanner *all, uint32_t client)
{
    unsigned waiting = 0, own = 0;

    list_for_each (pos, &all->waiting) {
        waiting++;
        own += list_entry(pos, struct scan, link)->client == client;
    }
    return waiting < WAITING_MAX && own < WAITING_OF_CLIENT_MAX;
}

static int queue(struct service_question *q, const struct uuid *topic)
{
    static const struct task_kind kind = {
        .size = sizeof(struct scan), .stop = scan_stop, .cancelled = scan_cancelled, .free = scan_free};
    const Cairn__Native__ScanRequest *m = q->request;
    struct scanner *all = &q->service->console->scanner;
    uint64_t group;

    if (m->range->begin < 0 || m->range->end < m->range->begin || m->search->limit == 0) {
        return ERR_INVALID;
    }
    if (service_find_group(q->service, topic, m->range->partition, &group) != 0) {
        return ERR_UNKNOWN_TOPIC;
    }
    if (!has_place(all, question_client(q)) || service_quota_owed_ms(q->service, q->ctx, QUOTA_FETCH) > 0) {
        return ERR_BUSY;
    }
    struct task *t = task_new(q->service, &kind);
    if (t == NULL) {
        return task_new_error(q->service);
    }
    struct scan *s = t->state;
    *s = (struct scan){
        .task = t,
        .q = q,
        .console = q->service->console,
        .client = question_client(q),
        .since_ms = env_now_ms(q->service->env),
        .fetch = {.op.run = partition_fetch_run, .group = group},
    };
    s->fetch.stable = s->fetch.drop_aborted = !m->search->uncommitted;
    scan_records_init(&s->records);
    s->records.request = task_own(t, message_copy(m), message_free);
    s->records.answer = q->answer;
    s->records.answer->time_ms = m->range->time_ms;
    q->answer = NULL;
    list_push_back(&all->waiting, &s->link);
    if (s->records.request == NULL) {
        task_cancel(t);
    }
    wake_scanner(s->console);
    return 0;
}

static void located(struct partition_looks *l)
{
    struct service_question *q = l->data;
    const Cairn__Native__ScanRequest *m = q->request;
    uint64_t hidden = 0;

    for (uint32_t i = 0; i < l->n; i++) {
        Cairn__Native__LocatedPartition *out = l->items[i].leads ? message_add(q->answer, "located") : NULL;

        if (out != NULL) {
            out->partition = m->locate[i];
            out->begin = l->items[i].begin;
            out->end = l->items[i].end;
            out->late = l->items[i].late;
            out->time_ms = l->items[i].time_ms;
            hidden += out->late == out->end ? (uint64_t)l->items[i].unstable : 0; /* otherwise they are too new */
        }
    }
    free(l);
    ((Cairn__Native__ScanResponse *)q->answer)->hidden_records = hidden;
    q->done(q, 0);
}

static int locate(struct service_question *q, const struct uuid *topic)
{
    const Cairn__Native__ScanRequest *m = q->request;
    struct partition_looks *l = partition_looks_new(m->n_locate);

    if (l == NULL) {
        return ERR_NOMEM;
    }
    for (; l->n < m->n_locate; l->n++) {
        if (service_find_group(q->service, topic, m->locate[l->n], &l->items[l->n].group) != 0) {
            l->items[l->n].group = UINT64_MAX; /* no group has this id */
        }
    }
    l->begin = m->search->from_offset;
    l->end = m->search->before_offset > 0 ? m->search->before_offset : INT64_MAX;
    l->since_ms = m->search->since_ms;
    l->until_ms = m->search->until_ms;
    l->stable = !m->search->uncommitted;
    l->done = located;
    l->data = q;
    partition_looks(cluster_shards(service_cluster(q->service)), l);
    return 0;
}

void service_scan(struct service_question *q)
{
    const Cairn__Native__ScanRequest *m = q->request;
    const struct uuid *topic = (const void *)m->topic_id.data;
    int rv;

    if (!question_begin(q)) {
        return;
    }
    ((Cairn__Native__ScanResponse *)q->answer)->counted = true;
    rv = m->topic_id.len == sizeof *topic ? service_authorize_id(q->service, q->ctx, topic) : ERR_INVALID;
    if (rv == 0 && (m->search == NULL || search_fault(m->search) != NULL || m->n_locate > METADATA_PARTITIONS_MAX)) {
        rv = ERR_INVALID;
    }
    if (rv == 0 && m->range != NULL) {
        service_audit_fetch(q->service, q->ctx, metadata_fsm_topic(service_metadata(q->service), topic));
    }
    rv = rv != 0 ? rv : m->range != NULL ? queue(q, topic) : locate(q, topic);
    if (rv != 0) {
        q->done(q, rv);
    }
}
