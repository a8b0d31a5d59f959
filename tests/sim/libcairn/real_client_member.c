/* A program that is a member of a consumer group. It polls, processes, commits (or lets the library do it), stops
 * polling for a while, leaves and returns, and dies. Each member has its own engine, as a process would.
 * Members are careless: they close with a record that they could not process, or abort a transaction and go on. */
#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/src/engine/consumer.h"
#include "client/src/engine/membership.h"
#include "tests/sim/libcairn/real_client.h"
#include "tests/sim/libcairn/real_client_group.h"
#include "tests/sim/libcairn/real_client_transactor.h"

#define TICK_MS 5
#define MEMBERS_MAX 3
#define COMMIT_PARTS_MAX (CLIENT_TOPICS_MAX * 16)
#define ATTEMPT_MS 900 /* the library asks again if an answer takes longer */
#define COMMIT_TIMEOUT_MS 8000
#define LATE_NS (3 * SIM_S)
#define LATE_TIMEOUT_MS 2000
#define ERROR_AFTER_CHUNKS_MAX 20
#define JOBS_MAX 3 /* with done_by=record: how many chunks the program works on at the same time */

/* An accepted commit, which is sent once more when its generation is over. */
struct late_commit {
    char member[MEMBERSHIP_MEMBER_ID_SIZE];
    int32_t generation; /* -1: none */
    struct uuid topic;
    uint32_t partition;
    int64_t offset;
    bool under_way;
};

/* A commit that the program has asked for. */
struct commit {
    struct member *member;
    unsigned n;
    struct group_part *parts[COMMIT_PARTS_MAX];
    size_t numbers[COMMIT_PARTS_MAX];
    uint64_t begun_ns;
    unsigned drops; /* how many connections were lost when it began */
};

/* Records of a chunk that the program still works on: [begin, end). They are finished from both sides; the chunks
 * are finished in any order. */
struct job {
    char topic[16];
    struct uuid id;
    uint32_t partition;
    int64_t begin;
    int64_t end;
};

struct member {
    struct real_driver driver;
    struct members *all;
    uint64_t number; /* of this life, in the whole run */
    struct consumer *lib;
    struct transactor *transactor; /* NULL: it commits without transactions */
    uint64_t chunks;               /* that it has taken */
    uint64_t error_chunk;          /* it cannot process this one, and closes; 0: that is over */
    bool is_closing;               /* it leaves when the commit of its close has ended */
    struct chunk *chunk; /* in work */
    struct uuid chunk_topic;
    struct job jobs[JOBS_MAX]; /* with done_by_record */
    uint64_t work_ns; /* until then */
    uint64_t away_ns; /* does not poll until then */
    uint64_t back_ns; /* has left, and subscribes again at this time; 0: it has not left */
    bool gone;        /* has ended for ever, without a message */
    bool ends_late;
    uint64_t commit_ns;
    struct late_commit late;
    unsigned commits;                     /* under way */
    const struct membership_offsets *ask; /* looked at last */
    const struct group_part *asked_of[COMMIT_PARTS_MAX];
    size_t asked[COMMIT_PARTS_MAX];
    bool moved; /* records came since the last check */
    bool vanishing;
};

struct members {
    struct env *env;
    struct workload *w;
    struct client_tick tick;
    struct group_ledger *ledger;
    unsigned n;
    struct member members[MEMBERS_MAX];
    bool dead;
    unsigned phase; /* 1: healed; 2: no new records come any more */
};

static struct uuid id_of(const struct meta_topic *topic)
{
    struct uuid id;

    memcpy(id.bytes, topic->id, sizeof id.bytes);
    return id;
}

static struct group_part *part_of(const struct member *m, const struct membership_part *part)
{
    struct uuid id = id_of(part->topic);

    if (part->of_known) {
        memcpy(id.bytes, part->of, sizeof id.bytes);
    }
    return group_part(m->all->ledger, &id, part->partition);
}

/* ---- what the library does ------------------------------------------------------------------------------------------- */

/* The request for the offsets to begin at leaves in the turn that has just ended. */
static void after_turn(struct real_driver *d)
{
    struct member *m = container_of(d, struct member, driver);
    const struct membership *g = m->lib != NULL ? m->lib->group : NULL;

    if (g == NULL) {
        return;
    }
    group_generation(m->all->ledger, g->generation);
    if (g->begin == m->ask) {
        return;
    }
    m->ask = g->begin;
    for (size_t i = 0; m->ask != NULL && i < m->ask->parts.count && i < COMMIT_PARTS_MAX; i++) {
        m->asked_of[i] = part_of(m, &m->ask->parts.items[i]);
        m->asked[i] = group_asked(m->asked_of[i]);
    }
}

static void on_event(struct member *m, const struct membership_event *e)
{
    static const char *const words[] = {"", "assigned", "revoked", "lost"};
    struct oracle *o = m->all->w->oracle;
    const struct membership *g = m->lib->group;

    oracle_trace(o, "group: member %" PRIu64 " generation %d: %zu partitions %s", m->number, g->generation, e->parts.count,
                 words[e->kind]);
    oracle_counts(o)->group_assigned += e->kind == MEMBERSHIP_ASSIGNED;
    oracle_counts(o)->group_revoked += e->kind == MEMBERSHIP_REVOKED;
    oracle_counts(o)->group_lost += e->kind == MEMBERSHIP_LOST;
    if (e->kind != MEMBERSHIP_ASSIGNED || g->generation < 0) {
        return;
    }
    for (size_t i = 0; i < e->parts.count; i++) {
        struct group_part *part = part_of(m, &e->parts.items[i]);
        oracle_trace(o, "group: member %" PRIu64 ": %s/%u from %" PRId64, m->number, e->parts.items[i].topic->name,
                     e->parts.items[i].partition, e->parts.items[i].offset);
        group_owned(o, part, g->generation, m->number);
        group_told(o, part, part == m->asked_of[i] ? m->asked[i] : 0, e->parts.items[i].offset);
    }
    for (size_t i = 0; i < g->assigned.count; i++) {
        group_owned(o, part_of(m, &g->assigned.items[i]), g->generation, m->number);
    }
}

static void take_events(struct member *m)
{
    struct membership_event *e;
    bool wake = false;
    int err;

    while ((e = membership_take(m->lib, &err, &wake)) != NULL) {
        on_event(m, e);
        membership_done(m->lib, &wake);
    }
    if (err != 0 || m->lib->group->failure != 0) {
        oracle_violation(m->all->w->oracle, "group: member %" PRIu64 " is told %s: %s", m->number,
                         err_name(err != 0 ? err : m->lib->group->failure), m->lib->group->failure_text);
    }
}

/* ---- commits ----------------------------------------------------------------------------------------------------------- */

static void on_late(struct engine_call *call, int status, const struct frame *frame)
{
    struct member *m = call->owner;
    Cairn__Native__CommitOffsetsResponse *r = NULL;

    m->late.under_way = false;
    if (status == 0 && !m->all->dead) {
        r = cairn__native__commit_offsets_response__unpack(NULL, frame->header.message_length, frame->message);
        if (r == NULL || r->n_offsets != 1 || r->offsets[0]->error == 0) {
            oracle_violation(m->all->w->oracle, "group: member %" PRIu64 ": a commit of generation %d was taken when that was over",
                             m->number, m->late.generation);
        }
        cairn__native__commit_offsets_response__free_unpacked(r, NULL);
    }
    m->late.generation = -1;
}

/* Like a copy that was delayed on a lost connection. */
static void send_late(struct member *m)
{
    struct membership *g = m->lib->group;
    Cairn__Native__CommitOffsetsRequest q = CAIRN__NATIVE__COMMIT_OFFSETS_REQUEST__INIT;
    Cairn__Native__CommitOffset item = CAIRN__NATIVE__COMMIT_OFFSET__INIT;
    Cairn__Native__CommitOffset *items = &item;

    if (m->late.under_way || m->late.generation < 0 || g->generation <= m->late.generation ||
        strcmp(g->member, m->late.member) != 0 ||
        !group_is_stale(group_part(m->all->ledger, &m->late.topic, m->late.partition), m->number, m->late.generation)) {
        return;
    }
    q.group = g->config.id;
    q.member = m->late.member;
    q.generation = m->late.generation;
    q.n_offsets = 1;
    q.offsets = &items;
    item.topic_id = (ProtobufCBinaryData){sizeof m->late.topic.bytes, m->late.topic.bytes};
    item.partition = m->late.partition;
    item.offset = m->late.offset;
    m->driver.engine.now_ns = env_now_ns(m->driver.env);
    m->late.under_way = call_start(g->engine, &q, g->coordinator, LATE_TIMEOUT_MS * SIM_MS, on_late, m) != NULL;
    oracle_counts(m->all->w->oracle)->group_late_commits++;
}

/* One of its partitions is enough. */
static void keep_late(struct member *m, const struct membership_offsets *o)
{
    const struct membership_part *part = &o->parts.items[0];

    if (m->late.under_way || m->lib == NULL || o->generation != m->lib->group->generation) {
        return;
    }
    snprintf(m->late.member, sizeof m->late.member, "%s", m->lib->group->member);
    m->late.generation = o->generation;
    memcpy(m->late.topic.bytes, part->of, sizeof m->late.topic.bytes);
    m->late.partition = part->partition;
    m->late.offset = part->offset;
}

static void on_committed(struct membership_offsets *offsets)
{
    struct commit *c = offsets->owner;
    struct member *m = c->member;
    struct oracle *o = m->all->w->oracle;
    bool once = m->driver.drops == c->drops && m->driver.engine.now_ns - c->begun_ns < ATTEMPT_MS * SIM_MS;

    m->commits--;
    if (!m->all->dead && !m->vanishing) {
        oracle_trace(o, "group: member %" PRIu64 ": commit of %u partitions in generation %d: %s", m->number, c->n,
                     offsets->generation, err_name(offsets->status));
        oracle_counts(o)->group_commits += offsets->status == 0;
        oracle_counts(o)->group_commits_refused += offsets->status != 0;
        if (offsets->status == 0) {
            keep_late(m, offsets);
        }
        for (unsigned i = 0; i < c->n; i++) {
            if (offsets->parts.items[i].error == 0 && offsets->status == 0) {
                group_commit_acked(o, c->parts[i], c->numbers[i], once);
            }
        }
    }
    membership_offsets_free(offsets);
    free(c);
}

static void commit(struct member *m)
{
    struct membership *g = m->lib->group;
    struct membership_offsets *o;
    struct commit *c;

    if (g->generation < 0 || membership_processed(g, &o) != 0 || o == NULL) {
        return;
    }
    c = calloc(1, sizeof *c);
    assert(c != NULL && o->parts.count <= COMMIT_PARTS_MAX);
    *c = (struct commit){.member = m, .n = (unsigned)o->parts.count, .begun_ns = env_now_ns(m->driver.env),
                         .drops = m->driver.drops};
    for (unsigned i = 0; i < c->n; i++) {
        c->parts[i] = part_of(m, &o->parts.items[i]);
        c->numbers[i] = group_commit_begun(c->parts[i], m->number, g->generation, o->parts.items[i].offset);
    }
    o->done = on_committed;
    o->owner = c;
    m->commits++;
    if (membership_offsets_commit(g, o, COMMIT_TIMEOUT_MS) != 0) {
        assert(false);
    }
}

/* ---- the program --------------------------------------------------------------------------------------------------------- */

static void drop_chunk(struct member *m)
{
    if (m->chunk != NULL) {
        chunk_free(m->chunk);
        m->chunk = NULL;
    }
}

/* With done_by=record: the program gets all records of the chunk, and works on them from now on. */
static void begin_job(struct member *m)
{
    struct job *job = m->jobs;
    struct consumer_partition *p;

    while (job->begin < job->end) {
        job++;
        assert(job < m->jobs + JOBS_MAX);
    }
    p = m->chunk->partition;
    *job = (struct job){.id = m->chunk_topic, .partition = p->partition, .begin = m->chunk->begin, .end = m->chunk->end};
    snprintf(job->topic, sizeof job->topic, "%s", p->topic);
    for (int64_t offset = job->begin; offset < job->end; offset++) {
        if (consumer_given(p, offset) != 0) {
            assert(false);
        }
    }
    consumer_processed(p, job->end);
    drop_chunk(m);
}

static bool has_room_for_job(const struct member *m)
{
    for (int i = 0; i < JOBS_MAX; i++) {
        if (m->jobs[i].begin == m->jobs[i].end) {
            return true;
        }
    }
    return false;
}

/* Finishes some records, both while the program polls and while it does not. */
static void work(struct member *m)
{
    struct job *job = &m->jobs[real_draw(m->driver.env, 0, JOBS_MAX - 1)];
    uint64_t n = real_draw(m->driver.env, 1, 300);

    for (; n > 0 && job->begin < job->end; n--) {
        int64_t offset = real_draw(m->driver.env, 0, 1) == 0 ? job->begin++ : --job->end;
        struct consumer_partition *p = consumer_find(m->lib, job->topic, job->partition);

        group_processed(group_part(m->all->ledger, &job->id, job->partition), offset, offset + 1);
        oracle_counts(m->all->w->oracle)->group_processed++;
        if (p != NULL && memcmp(p->topic_id, job->id.bytes, sizeof p->topic_id) == 0) {
            m->moved |= consumer_done(p, offset);
        }
    }
}

/* Its records are processed now, whether the partition still belongs to it or not. */
static void process(struct member *m)
{
    struct chunk *chunk = m->chunk;
    struct consumer_partition *p;
    char name[16];

    if (chunk == NULL) {
        return;
    }
    list_for_each(pos, &m->lib->partitions)
    {
        p = list_entry(pos, struct consumer_partition, link);
        if (p == chunk->partition && !p->removed && memcmp(p->topic_id, m->chunk_topic.bytes, sizeof p->topic_id) == 0) {
            client_topic_name(m->all->w, (unsigned)atoi(p->topic + 1), name);
            consumer_processed(p, chunk->end);
            struct group_part *part = group_part(m->all->ledger, &m->chunk_topic, p->partition);
            if (m->transactor != NULL) {
                transactor_add(m->transactor, part, chunk->begin, chunk->end);
            } else {
                group_processed(part, chunk->begin, chunk->end);
            }
            oracle_counts(m->all->w->oracle)->group_processed += (uint64_t)(chunk->end - chunk->begin);
            m->moved = true;
        }
    }
    drop_chunk(m);
}

static void poll(struct member *m)
{
    struct env *env = m->driver.env;
    uint64_t now = env_now_ns(env);
    bool wake = false;

    membership_polled(m->lib->group, now, true, &wake);
    process(m);
    if (!membership_finishing(m->lib, now)) {
        take_events(m);
    } else {
        oracle_counts(m->all->w->oracle)->group_finishing++;
    }
    if (m->lib->group->event.kind == MEMBERSHIP_NO_EVENT && has_room_for_job(m)) {
        m->chunk = consumer_take(m->lib, &wake);
    }
    if (m->chunk != NULL && m->chunk->status != 0) {
        int error = m->chunk->status;
        if (error != ERR_UNKNOWN_TOPIC) {
            oracle_violation(m->all->w->oracle, "group: member %" PRIu64 ": %s/%u: told %s", m->number,
                             m->chunk->partition->topic, m->chunk->partition->partition, err_name(error));
        }
        drop_chunk(m);
    }
    if (m->chunk != NULL) {
        memcpy(m->chunk_topic.bytes, m->chunk->partition->topic_id, sizeof m->chunk_topic.bytes);
        m->chunks++;
        m->work_ns = now + real_draw(env, 0, 20) * SIM_MS;
        if (m->lib->config.done_by_record) {
            begin_job(m);
        }
    }
    membership_polled(m->lib->group, now, false, &wake);
}

static void subscribe(struct member *m)
{
    char names[CLIENT_TOPICS_MAX][16];
    char regexes[CLIENT_TOPICS_MAX][17];
    const char *topics[CLIENT_TOPICS_MAX];
    int rv;

    for (unsigned t = 0; t < m->all->w->n_topics; t++) {
        client_topic_name(m->all->w, t, names[t]);
        snprintf(regexes[t], sizeof regexes[t], "^%.15s", names[t]);
        topics[t] = m->lib->config.group.managed && m->number % 4 == 2 ? regexes[t] : names[t];
    }
    m->driver.engine.now_ns = env_now_ns(m->driver.env);
    rv = membership_subscribe(m->lib->group, topics, m->all->w->n_topics);
    assert(rv == 0);
    (void)rv;
    m->back_ns = 0;
}

static void leave(struct member *m)
{
    bool wake = false;

    oracle_trace(m->all->w->oracle, "group: member %" PRIu64 " leaves", m->number);
    oracle_counts(m->all->w->oracle)->group_leaves++;
    drop_chunk(m);
    memset(m->jobs, 0, sizeof m->jobs);
    list_for_each(pos, &m->lib->partitions)
    {
        struct consumer_partition *p = list_entry(pos, struct consumer_partition, link);
        if (!p->removed) {
            consumer_unassign(m->lib, p, &wake);
        }
    }
    m->driver.engine.now_ns = env_now_ns(m->driver.env);
    membership_leave(m->lib->group);
    m->back_ns = env_now_ns(m->driver.env) + real_draw(m->driver.env, 1, 4000) * SIM_MS;
}

/* Right after a poll. The program commits nothing, but with auto_commit the library does. */
static void close_after_error(struct member *m)
{
    oracle_trace(m->all->w->oracle, "group: member %" PRIu64 " closes after an error", m->number);
    if (m->chunk != NULL && consumer_close_covers_poll(m->lib)) {
        consumer_processed(m->chunk->partition, m->chunk->end);
    }
    drop_chunk(m);
    commit(m);
    m->error_chunk = 0;
    m->is_closing = true;
}

/* False: the member cannot poll now. */
static bool ends_are_over(struct member *m)
{
    if (m->is_closing) {
        if (m->commits == 0) {
            m->is_closing = false;
            leave(m);
        }
        return false;
    }
    enum transactor_step step = m->transactor != NULL ? transactor_tick(m->transactor) : TRANSACTOR_WORKS;
    if (step == TRANSACTOR_ABORTED) {
        drop_chunk(m);
    }
    return step != TRANSACTOR_ENDS;
}

/* Assignments contain names: the topic may have been deleted and created again meanwhile. */
static void still_owned(struct member *m)
{
    const struct membership *g = m->lib->group;

    for (size_t i = 0; i < g->assigned.count && g->generation >= 0 && g->state == MEMBERSHIP_STABLE; i++) {
        group_owned(m->all->w->oracle, part_of(m, &g->assigned.items[i]), g->generation, m->number);
    }
}

/* Nobody takes its place. */
static void vanish(struct member *m)
{
    oracle_trace(m->all->w->oracle, "group: member %" PRIu64 " is gone", m->number);
    oracle_counts(m->all->w->oracle)->group_vanished++;
    m->gone = true;
    group_alive(m->all->ledger, m->number, false);
    drop_chunk(m);
    m->vanishing = true;
    consumer_close(m->lib);
    transactor_free(m->transactor);
    m->vanishing = false;
    m->lib = NULL;
}

static void member_tick(struct member *m)
{
    struct env *env = m->driver.env;
    uint64_t now = env_now_ns(env);
    bool healed = m->all->w->healed_ns != 0;

    if (m->gone) {
        return;
    }
    if (!healed && real_draw(env, 0, 1500) == 0) {
        m->driver.frozen_ns = now + real_draw(env, 100, 6000) * SIM_MS;
        oracle_counts(m->all->w->oracle)->group_frozen++;
    }
    if (now < m->driver.frozen_ns) {
        return;
    }
    /* A member that ends when all others are at rest leaves it to the coordinator to notice. */
    if (m != m->all->members && (healed ? m->ends_late && sim_world_now(m->all->w->world) > m->all->w->healed_ns + LATE_NS
                                        : real_draw(env, 0, 5000) == 0)) {
        vanish(m);
        return;
    }
    if (m->back_ns != 0) {
        if (healed || now >= m->back_ns) {
            subscribe(m);
        }
        return;
    }
    if (!ends_are_over(m)) {
        return;
    }
    if (!healed && real_draw(env, 0, 800) == 0) {
        m->away_ns = now + real_draw(env, 100, 6000) * SIM_MS;
    }
    if (!healed && m->commits == 0 && real_draw(env, 0, 2000) == 0) {
        leave(m);
        return;
    }
    if (m->lib->config.done_by_record) {
        work(m);
    }
    if (healed) {
        still_owned(m);
    }
    if (now < m->work_ns || (now < m->away_ns && !healed)) {
        return;
    }
    poll(m);
    if (!healed && m->error_chunk != 0 && m->chunks == m->error_chunk) {
        close_after_error(m);
        return;
    }
    send_late(m);
    if (now < m->commit_ns) {
        return;
    }
    m->commit_ns = now + real_draw(env, 20, 500) * SIM_MS;
    if (m->transactor != NULL) {
        transactor_end(m->transactor);
    } else {
        commit(m);
    }
}

static void tick(void *data)
{
    struct members *all = data;

    for (unsigned i = 0; i < all->n; i++) {
        member_tick(&all->members[i]);
    }
}

/* ---- life ---------------------------------------------------------------------------------------------------------------- */

static void member_open(struct members *all, struct member *m, const char *group)
{
    char addresses[ORACLE_NODES_MAX][CLIENT_ADDRESS_SIZE];
    struct consumer_config config;
    struct engine_config engine;
    int rv;

    m->all = all;
    m->late.generation = -1;
    m->ends_late = real_draw(all->env, 0, 2) == 0;
    m->number = ++oracle_counts(all->w->oracle)->group_members;
    group_alive(all->ledger, m->number, true);
    engine_config_init(&engine);
    engine.bootstrap = addresses;
    engine.bootstrap_count = all->w->n_nodes;
    for (unsigned i = 0; i < engine.bootstrap_count; i++) {
        snprintf(addresses[i], sizeof addresses[i], "n%u:9092", i + 1);
    }
    real_driver_start(&m->driver, all->env, &engine, after_turn);
    real_driver_draw_rack(&m->driver, all->w);
    consumer_config_init(&config);
    config.session_partitions_min = 2;
    config.on_out_of_range = POLICY_EARLIEST;
    config.fetch_max_bytes = 200000;
    snprintf(config.group.id, sizeof config.group.id, "%s", group);
    config.group.auto_commit = false;
    config.done_by_record = client_choice(all->w, "done by record", 2) == 0;
    config.group.session_timeout_ms = (uint32_t)real_draw(all->env, 1000, 4000);
    config.group.heartbeat_interval_ms = config.group.session_timeout_ms / (uint32_t)real_draw(all->env, 3, 8);
    config.group.max_poll_interval_ms = (uint32_t)real_draw(all->env, 1000, 4000);
    if (client_choice(all->w, "cooperative", 3) == 0) {
        config.group.assignors[0] = ASSIGNOR_COOPERATIVE_STICKY;
        config.group.assignor_count = 1;
    }
    /* In a fifth of the seeds all members speak the new protocol. In another fifth every second one does, and the group
     * changes its type as they come and go. */
    if (client_choice(all->w, "group protocol", 5) >= 3 && !all->w->upgrades) {
        group_set_managed(all->ledger);
        config.group.managed = client_choice(all->w, "group protocol", 5) == 4 || m->number % 2 == 0;
        snprintf(config.group.remote_assignor, sizeof config.group.remote_assignor, m->number % 3 == 0 ? "range" : "uniform");
    }
    rv = consumer_new(&m->driver.engine, NULL, &config, &m->lib);
    assert(rv == 0);
    (void)rv;
    if (m->number % 3 == 1 && !config.done_by_record) {
        m->transactor = transactor_new(&m->driver, all->w, m->lib, all->ledger, m->number);
    } else {
        m->error_chunk = real_draw(all->env, 1, ERROR_AFTER_CHUNKS_MAX);
    }
    subscribe(m);
}

static void *start(struct env *env, struct workload *w)
{
    struct members *all = calloc(1, sizeof *all);

    assert(all != NULL);
    all->env = env;
    all->w = w;
    all->ledger = group_ledger(w->oracle, "readers");
    all->n = (unsigned)real_draw(env, 1, MEMBERS_MAX);
    for (unsigned i = 0; i < all->n; i++) {
        member_open(all, &all->members[i], "readers");
    }
    client_tick_start(&all->tick, env, TICK_MS, tick, all);
    return all;
}

static void abandon(void *client)
{
    struct members *all = client;

    all->dead = true;
    for (unsigned i = 0; i < all->n; i++) {
        struct member *m = &all->members[i];
        m->driver.dead = true;
        group_alive(all->ledger, m->number, false);
        drop_chunk(m);
        if (m->lib != NULL) {
            consumer_close(m->lib);
            transactor_free(m->transactor);
        }
        real_driver_abandon(&m->driver);
    }
    free(all);
}

/* The member is in the group, in no rebalance, and reads on or has read everything. */
static bool settled(struct member *m)
{
    const struct membership *g = m->lib->group;
    bool behind = false;

    list_for_each(pos, &m->lib->partitions)
    {
        const struct consumer_partition *p = list_entry(pos, struct consumer_partition, link);
        struct oracle_part *part;
        struct uuid id;
        if (p->removed || p->meta == NULL || p->meta->partition_count == 0) {
            continue;
        }
        memcpy(id.bytes, p->meta->id, sizeof id.bytes);
        part = oracle_part(m->all->w->oracle, &id, p->partition, 0);
        behind |= !oracle_part_doomed(part) && p->position < oracle_known_end(part);
    }
    return m->back_ns == 0 && !m->is_closing && g->state == MEMBERSHIP_STABLE && !g->rejoin && g->generation >= 0 && (!behind || m->moved);
}

static bool all_settled(const void *client)
{
    struct members *all = (struct members *)(uintptr_t)client;
    bool yes = all->w->healed_ns != 0;
    unsigned phase = (all->w->healed_ns != 0) + all->w->stop;

    if (all->phase != phase) { /* records must come in each */
        all->phase = phase;
        for (unsigned i = 0; i < all->n; i++) {
            all->members[i].moved = false;
        }
    }
    for (unsigned i = 0; i < all->n; i++) {
        yes = yes && (all->members[i].gone || settled(&all->members[i]));
    }
    return yes && group_covered(all->w->oracle, all->ledger, NULL, 0);
}

static void describe(const void *client, char *out, size_t size)
{
    const struct members *all = client;
    size_t n = 0;

    (void)group_covered(all->w->oracle, all->ledger, out, size);
    n = strlen(out);
    for (unsigned i = 0; i < all->n && n < size; i++) {
        const struct member *m = &all->members[i];
        const struct membership *g = m->gone ? NULL : m->lib->group;
        if (g == NULL) {
            continue;
        }
        n += (size_t)snprintf(out + n, size - n, " member %" PRIu64 ": state %d generation %d (newest %d) rejoin %d lost %d away %d event %d "
                              "assigned %zu commits %u coordinator %u moved %d;", m->number, g->state, g->generation,
                              group_generation_newest(all->ledger), g->rejoin, g->lost, g->away, g->event.kind,
                              g->assigned.count, m->commits, g->coordinator, m->moved);
    }
    if (all->n > 0 && n < size) {
        real_driver_describe(&all->members[0].driver, out + n, size - n);
    }
}

const struct client_kind client_real_members = {"group members", start, abandon, all_settled, all_settled, describe};
