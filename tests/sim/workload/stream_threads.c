/* Threads close tasks slowly, lose responses, deliver heartbeats late, crash, leave and return. The rules, checked
 * whenever one opens tasks or renews its session: no active task has two owners, and no process has a task twice, in
 * whatever roles. */
#include "tests/sim/workload/stream_threads.h"

#include <stdio.h>

#include "node/fsm/coordinator/streams_topology.h"
#include "proto/kafka/messages/create_topics.h"
#include "proto/kafka/messages/find_coordinator.h"
#include "proto/kafka/messages/incremental_alter_configs.h"

#define TICK_MS 10
#define SESSION_MS 1500
#define CLOSE_MAX_MS 500
#define MISHAP_EVERY 50 /* heartbeats */
#define RESOURCE_GROUP 32
#define SOURCE "source"
#define REPARTITION "app-repartition"

static struct stream_thread *thread_of(struct teller *t)
{
    return container_of(t, struct stream_thread, teller);
}

static uint64_t now_ns(const struct stream_thread *s)
{
    return sim_world_now(s->teller.w->world);
}

/* ---- tasks ------------------------------------------------------------------------------------------------------- */

/* The coordinator measures a session on its own clock (FAULTS.md). If that is fast, it removes a thread that cannot
 * know it yet, and gives its tasks to others. */
static bool may_have_expired(const struct stream_thread *s)
{
    uint64_t gain_ns = s->all->clock_gain_ns(s->all->fleet) - s->session_gain_ns;

    return now_ns(s) + gain_ns >= s->session_end_ns;
}

static void check_owners(const struct stream_thread *s)
{
    if (may_have_expired(s)) {
        return;
    }
    for (const struct stream_thread *other = s->all->threads; other < s->all->threads + STREAM_THREADS; other++) {
        bool same_process = other->index / STREAM_THREADS_PER_PROCESS == s->index / STREAM_THREADS_PER_PROCESS;
        uint32_t both = (other->open.active | other->open.standby) & (s->open.active | s->open.standby);
        if (other == s || may_have_expired(other)) {
            continue;
        }
        if ((other->open.active & s->open.active) != 0 || (same_process && both != 0)) {
            oracle_violation(s->teller.w->oracle, "streams: threads %u and %u %s %#x", other->index, s->index,
                             same_process ? "of one process have the tasks" : "run the active tasks", both);
        }
    }
}

/* As Kafka Streams does it: new tasks are opened when the revoked ones are closed. */
static void reconcile(struct stream_thread *s)
{
    bool revokes = (s->open.active & ~s->assigned.active) != 0 ||
                   (s->open.standby & ~(s->assigned.standby | s->assigned.active)) != 0;

    if (revokes && s->close_ns == 0) {
        s->close_ns = now_ns(s) + teller_random(&s->teller, CLOSE_MAX_MS) * SIM_MS;
    }
    if (memcmp(&s->open, &s->assigned, sizeof s->open) != 0 && (!revokes || now_ns(s) >= s->close_ns)) {
        s->open = s->assigned;
        s->must_report = true;
        oracle_trace(s->teller.w->oracle, "streams: thread %u runs %#x, stands by for %#x", s->index, s->open.active,
                     s->open.standby);
        check_owners(s);
    }
    s->close_ns = revokes ? s->close_ns : 0;
}

static void drop_tasks(struct stream_thread *s)
{
    s->open = s->assigned = (struct stream_tasks){0};
    s->must_report = true;
}

static void restart(struct stream_thread *s)
{
    drop_tasks(s);
    s->starts++;
    s->epoch = 0;
    s->leaving = false;
    s->next_ns = now_ns(s) + teller_random(&s->teller, 2 * SESSION_MS) * SIM_MS;
}

static uint32_t bits_of(unsigned subtopology, const int32_t *partitions, int32_t n)
{
    uint32_t bits = 0;

    for (int32_t i = 0; i < n; i++) {
        bits |= 1u << (subtopology * STREAM_PARTITIONS_MAX + (unsigned)partitions[i]);
    }
    return bits;
}

static uint32_t read_tasks(const struct kafka_streams_group_heartbeat_response_tasks *tasks, int32_t n)
{
    uint32_t bits = 0;

    for (int32_t i = 0; i < n; i++) {
        bits |= bits_of(tasks[i].subtopology_id.data[0] == '1', tasks[i].partitions, tasks[i].partitions_count);
    }
    return bits;
}

struct task_list {
    struct kafka_streams_group_heartbeat_request_tasks items[2];
    int32_t partitions[2][STREAM_PARTITIONS_MAX];
};

static struct kafka_streams_group_heartbeat_request_tasks *write_tasks(uint32_t bits, struct task_list *list)
{
    for (unsigned i = 0; i < 2; i++) {
        list->items[i] = (struct kafka_streams_group_heartbeat_request_tasks){kafka_string(i == 0 ? "0" : "1"),
                                                                              list->partitions[i], 0};
        for (unsigned k = 0; k < STREAM_PARTITIONS_MAX; k++) {
            list->partitions[i][list->items[i].partitions_count] = (int32_t)k;
            list->items[i].partitions_count += (int32_t)(bits >> (i * STREAM_PARTITIONS_MAX + k) & 1);
        }
    }
    return list->items;
}

/* ---- heartbeats -------------------------------------------------------------------------------------------------- */

static void accept_response(struct stream_thread *s, const struct kafka_streams_group_heartbeat_response *r)
{
    s->epoch = r->member_epoch;
    s->session_end_ns = s->sent_ns + SESSION_MS * SIM_MS;
    s->session_gain_ns = s->sent_gain_ns;
    s->next_ns = now_ns(s) + (uint64_t)r->heartbeat_interval_ms * SIM_MS;
    s->endpoint_epoch = r->endpoint_information_epoch;
    if (r->active_tasks_count >= 0) {
        s->assigned.active = read_tasks(r->active_tasks, r->active_tasks_count);
        s->assigned.standby = read_tasks(r->standby_tasks, r->standby_tasks_count);
    }
    s->located = r->partitions_by_user_endpoint_count >= 0 ? 0 : s->located;
    for (int32_t i = 0; i < r->partitions_by_user_endpoint_count; i++) {
        const struct kafka_streams_group_heartbeat_response_host *host = &r->partitions_by_user_endpoint[i];
        for (int32_t k = 0; k < host->active_partitions_count; k++) {
            s->located |= bits_of(kafka_string_equal(host->active_partitions[k].topic, kafka_string(REPARTITION)),
                                  host->active_partitions[k].partitions, host->active_partitions[k].partitions_count);
        }
    }
    reconcile(s);
    check_owners(s);
}

static void heartbeat_done(struct teller *t, const void *response)
{
    const struct kafka_streams_group_heartbeat_response *r = response;
    struct stream_thread *s = thread_of(t);

    if (s->leaving) {
        restart(s);
    } else if (r != NULL && r->error_code == 0 && now_ns(s) < s->sent_ns + SESSION_MS * SIM_MS) {
        accept_response(s, r);
    } else if (r != NULL &&
               (r->error_code == KAFKA_ERROR_UNKNOWN_MEMBER_ID || r->error_code == KAFKA_ERROR_FENCED_MEMBER_EPOCH)) {
        drop_tasks(s);
        s->epoch = 0;
    } else if (r != NULL && (r->error_code == KAFKA_ERROR_FENCED_INSTANCE_ID ||
                             r->error_code == KAFKA_ERROR_UNRELEASED_INSTANCE_ID)) {
        restart(s);
    } else if (r != NULL && r->error_code != 0 && !kafka_error_retriable(r->error_code)) {
        oracle_violation(t->w->oracle, "streams: thread %u ends with %s", s->index, kafka_error_name(r->error_code));
    } else {
        s->must_report = true;
        t->group_node = 0;
    }
}

static void send_heartbeat(struct stream_thread *s)
{
    struct kafka_string names[] = {kafka_string(SOURCE), kafka_string(REPARTITION)};
    streams_topic_message topics[] = {{.name = names[1]}, {.name = kafka_string("app-changelog")}};
    streams_subtopology_message subtopologies[] = {{.subtopology_id = kafka_string("0"),
                                                    .source_topics = &names[0],
                                                    .source_topics_count = 1,
                                                    .repartition_sink_topics = &names[1],
                                                    .repartition_sink_topics_count = 1},
                                                   {.subtopology_id = kafka_string("1"),
                                                    .repartition_source_topics = &topics[0],
                                                    .repartition_source_topics_count = 1,
                                                    .state_changelog_topics = &topics[1],
                                                    .state_changelog_topics_count = 1}};
    struct kafka_streams_group_heartbeat_request_topology topology = {.subtopologies = subtopologies,
                                                                      .subtopologies_count = 2};
    char process[] = {(char)('A' + s->index / STREAM_THREADS_PER_PROCESS), '\0'};
    char instance[] = {(char)('a' + s->index), '\0'};
    struct kafka_streams_group_heartbeat_request_endpoint endpoint = {kafka_string(process), 80};
    struct task_list lists[2];
    char member[32];
    streams_request m;

    (void)snprintf(member, sizeof member, "%s-%u", instance, s->starts);
    kafka_streams_group_heartbeat_request_init(&m);
    m.group_id = kafka_string(STREAM_GROUP);
    m.member_id = kafka_string(member);
    m.instance_id = kafka_string(s->all->static_members ? instance : NULL);
    m.member_epoch = s->leaving ? -1 - s->all->static_members : s->epoch;
    m.endpoint_information_epoch = s->endpoint_epoch;
    if (m.member_epoch == 0) {
        m.rebalance_timeout_ms = 60000;
        m.topology = &topology;
        m.process_id = kafka_string(process);
        m.user_endpoint = &endpoint;
    }
    if (m.member_epoch == 0 || s->must_report) {
        m.active_tasks = write_tasks(s->open.active, &lists[0]);
        m.standby_tasks = write_tasks(s->open.standby, &lists[1]);
        m.active_tasks_count = m.standby_tasks_count = m.member_epoch == 0 ? 0 : 2;
        m.warmup_tasks_count = 0;
    }
    s->must_report = false;
    s->sent_ns = now_ns(s);
    s->sent_gain_ns = s->all->clock_gain_ns(s->all->fleet);
    channel_ask(&s->teller.channels[FOR_OFFSETS], s->teller.group_node, KAFKA_API_STREAMS_GROUP_HEARTBEAT,
                (int16_t)(s->index % 2), &m, heartbeat_done);
}

/* ---- setup ------------------------------------------------------------------------------------------------------- */

static void create_source_done(struct teller *t, const void *response)
{
    const struct kafka_create_topics_response *r = response;

    channel_back_off(&t->channels[FOR_TOPIC]);
    t->exists =
        r != NULL && (r->topics[0].error_code == 0 || r->topics[0].error_code == KAFKA_ERROR_TOPIC_ALREADY_EXISTS);
}

static void create_source(struct stream_thread *s, struct channel *c)
{
    struct kafka_create_topics_request_topic topic = {
        .name = kafka_string(SOURCE), .num_partitions = (int32_t)s->all->partitions, .replication_factor = -1};
    struct kafka_create_topics_request m = {.topics = &topic, .topics_count = 1, .timeout_ms = 500};

    channel_ask(c, teller_any_node(&s->teller, c), KAFKA_API_CREATE_TOPICS, 4, &m, create_source_done);
}

static void configure_done(struct teller *t, const void *response)
{
    const struct kafka_incremental_alter_configs_response *r = response;

    channel_back_off(&t->channels[FOR_TOPIC]);
    thread_of(t)->all->configured = r != NULL && r->responses[0].error_code == 0;
}

static void configure(struct stream_thread *s, struct channel *c)
{
    char standbys[] = {(char)('0' + s->all->standbys), '\0'};
    struct kafka_incremental_alter_configs_request_config configs[] = {
        {.name = kafka_string("streams.session.timeout.ms"), .value = kafka_string("1500")},
        {.name = kafka_string("streams.heartbeat.interval.ms"), .value = kafka_string("100")},
        {.name = kafka_string("streams.initial.rebalance.delay.ms"), .value = kafka_string("200")},
        {.name = kafka_string("streams.num.standby.replicas"), .value = kafka_string(standbys)}};
    struct kafka_incremental_alter_configs_request_resource resource = {.resource_type = RESOURCE_GROUP,
                                                                        .resource_name = kafka_string(STREAM_GROUP),
                                                                        .configs = configs,
                                                                        .configs_count = 4};
    struct kafka_incremental_alter_configs_request m = {.resources = &resource, .resources_count = 1};

    channel_ask(c, teller_any_node(&s->teller, c), KAFKA_API_INCREMENTAL_ALTER_CONFIGS, 1, &m, configure_done);
}

static void find_coordinator_done(struct teller *t, const void *response)
{
    const struct kafka_find_coordinator_response *r = response;

    channel_back_off(&t->channels[FOR_OFFSETS]);
    t->group_node = r != NULL && r->error_code == 0 ? (unsigned)r->node_id : 0;
}

static void find_coordinator(struct teller *t, struct channel *c)
{
    struct kafka_find_coordinator_request m;

    kafka_find_coordinator_request_init(&m);
    m.key = kafka_string(STREAM_GROUP);
    channel_ask(c, teller_any_node(t, c), KAFKA_API_FIND_COORDINATOR, 2, &m, find_coordinator_done);
}

/* ---- the client -------------------------------------------------------------------------------------------------- */

static void step(struct stream_thread *s)
{
    struct teller *t = &s->teller;
    uint64_t dice;

    if (t->group_node == 0) {
        find_coordinator(t, &t->channels[FOR_OFFSETS]);
        return;
    }
    dice = t->w->healed_ns == 0 && s->epoch > 0 ? teller_random(t, 2 * MISHAP_EVERY) : UINT64_MAX;
    if (dice == 0) {
        restart(s); /* a crash */
        return;
    }
    if (dice == 1) {
        drop_tasks(s);
        s->leaving = true;
    }
    channels_deliver_late(t, t->w->healed_ns != 0);
    send_heartbeat(s);
}

static void tick(void *data)
{
    struct stream_thread *s = data;
    struct channel *setup = &s->teller.channels[FOR_TOPIC];

    if (now_ns(s) >= s->session_end_ns) { /* a real thread would be fenced by its next transaction */
        drop_tasks(s);
    }
    reconcile(s);
    if (s->index == 0 && channel_is_free(setup) && !s->teller.exists) {
        (s->all->configured ? create_source : configure)(s, setup);
    }
    if (channel_is_free(&s->teller.channels[FOR_OFFSETS]) && s->all->configured && now_ns(s) >= s->next_ns) {
        step(s);
    }
}

static void *start(struct env *env, struct workload *w)
{
    for (unsigned i = 0; i < STREAM_THREADS; i++) {
        struct stream_thread *s = &w->stream_threads->threads[i];
        *s = (struct stream_thread){.teller = {.env = env, .w = w, .trouble_percent = 4, .request_ms = 1000},
                                    .all = w->stream_threads,
                                    .index = i};
        channels_open(&s->teller);
        s->teller.channels[FOR_OFFSETS].unreliable = true;
        client_tick_start(&s->teller.tick, env, TICK_MS, tick, s);
    }
    return w->stream_threads;
}

static void abandon(void *client)
{
    for (unsigned i = 0; i < STREAM_THREADS; i++) {
        channels_abandon(&((struct stream_threads *)client)->threads[i].teller);
    }
}

static bool fresh(const void *client)
{
    const struct stream_threads *all = client;
    uint32_t stateless = (1u << all->partitions) - 1;
    uint32_t tasks = stateless | stateless << STREAM_PARTITIONS_MAX;
    unsigned processes = STREAM_THREADS / STREAM_THREADS_PER_PROCESS;
    unsigned process_share = (2 * all->partitions + processes - 1) / processes;
    uint32_t active = 0;
    unsigned standbys = 0;

    for (const struct stream_thread *s = all->threads; s < all->threads + STREAM_THREADS; s++) {
        unsigned share = (2 * all->partitions + STREAM_THREADS - 1) / STREAM_THREADS;
        if (s->epoch <= 0 || s->epoch != all->threads[0].epoch || s->located != tasks ||
            (s->open.standby & stateless) != 0 || (unsigned)__builtin_popcount(s->open.active) > share) {
            return false;
        }
        if (s->index % STREAM_THREADS_PER_PROCESS == 0 &&
            (unsigned)__builtin_popcount(s[0].open.active | s[1].open.active) > process_share) {
            return false;
        }
        active |= s->open.active;
        standbys += (unsigned)__builtin_popcount(s->open.standby);
    }
    return active == tasks && standbys == all->standbys * all->partitions;
}

const struct client_kind client_stream_threads = {
    .name = "stream threads", .start = start, .abandon = abandon, .fresh = fresh};
