/* What the membership does in each turn; the functions for the program's thread; heartbeats. */
#include "client/src/engine/membership.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "client/src/engine/consumer.h"
#include "client/src/engine/events.h"
#include "proto/native/native.pb-c.h"

#define FLUSH_TIMEOUT_MS 5000 /* for commits before partitions are given up: the group waits for them */
#define LEAVE_TIMEOUT_MS 2000
#define MISSING_REFRESH_MS 1000
#define TROUBLE_ATTEMPTS 4 /* of a call to the coordinator, before the program gets an event */

void membership_config_init(struct membership_config *config)
{
    memset(config, 0, sizeof *config);
    config->assignors[0] = ASSIGNOR_RANGE;
    config->assignors[1] = ASSIGNOR_ROUNDROBIN;
    config->assignor_count = 2;
    config->session_timeout_ms = MEMBERSHIP_SESSION_TIMEOUT_MS;
    config->heartbeat_interval_ms = MEMBERSHIP_HEARTBEAT_INTERVAL_MS;
    config->max_poll_interval_ms = MEMBERSHIP_MAX_POLL_INTERVAL_MS;
    config->auto_commit = true;
    config->auto_commit_interval_ms = MEMBERSHIP_COMMIT_INTERVAL_MS;
    config->finish_timeout_ms = MEMBERSHIP_FINISH_TIMEOUT_MS;
}

struct membership *membership_new(struct consumer *c, const struct membership_config *config)
{
    struct membership *g = calloc(1, sizeof *g);

    if (g == NULL) {
        return NULL;
    }
    g->engine = c->engine;
    g->consumer = c;
    g->config = *config;
    g->generation = -1;
    g->joined_generation = -1;
    list_init(&g->commits);
    list_init(&g->asks);
    return g;
}

static void call_stop(struct engine_call **call)
{
    if (*call != NULL) {
        call_cancel(*call);
        *call = NULL;
    }
}

static void event_clear(struct membership *g)
{
    membership_parts_clear(g->engine, &g->event.parts);
    g->event = (struct membership_event){.kind = MEMBERSHIP_NO_EVENT, .parts = g->event.parts};
}

/* Stops joining, whatever step it is at. */
static void membership_stop(struct membership *g)
{
    g->tenure++;
    call_stop(&g->call);
    call_stop(&g->heartbeat);
    if (g->begin != NULL) {
        if (g->begin_known) {
            membership_offsets_free(g->begin);
        } else {
            membership_offsets_cancel(g->begin);
        }
        g->begin = NULL;
    }
    membership_plan_drop(g);
    membership_parts_clear(g->engine, &g->added);
}

void membership_free(struct membership *g)
{
    membership_stop(g);
    call_stop(&g->leave);
    membership_offsets_stop(g);
    event_clear(g);
    membership_parts_clear(g->engine, &g->topics);
    membership_parts_clear(g->engine, &g->assigned);
    free(g->topics.items);
    free(g->assigned.items);
    free(g->added.items);
    free(g->event.parts.items);
    free(g->regex);
    free(g->claim.bytes);
    free(g->claim_before.bytes);
    free(g);
}

static bool cooperative(const struct membership *g)
{
    return g->config.managed || (g->config.assignor_count == 1 && g->config.assignors[0] == ASSIGNOR_COOPERATIVE_STICKY);
}

void membership_event_post(struct membership *g, enum membership_event_kind kind, struct membership_parts *parts)
{
    struct membership_parts empty = g->event.parts; /* cleared because the array moves in memory */
    struct consumer_host *host = g->consumer->host;

    g->event.parts = *parts;
    *parts = empty;
    g->event.kind = kind;
    g->event.taken = false;
    g->event.ended = false;
    g->event.finish_ns = 0;
    if (kind == MEMBERSHIP_REVOKED && g->consumer->config.done_by_record) {
        uint32_t most = g->config.max_poll_interval_ms / 2; /* the group waits no longer than this in total */
        g->event.finish_ns =
            g->engine->now_ns + (g->config.finish_timeout_ms < most ? g->config.finish_timeout_ms : most) * NS_PER_MS;
    }
    if (host != NULL && host->changed != NULL) {
        host->changed(host);
    }
}

void membership_trouble(struct membership *g, int err, const char *text)
{
    if (g->trouble != err) {
        g->trouble = err;
        engine_event_post(g->engine, ENGINE_GROUP_TROUBLE, err, NULL, g->config.id, text);
    }
}

void membership_end(struct membership *g, int err, const char *text)
{
    struct consumer_host *host = g->consumer->host;

    if (err == ERR_INVALID_SESSION_TIMEOUT) { /* the node does not send its range */
        text = "the session timeout is outside the allowed range: see the nodes' group.min.session.timeout.ms and "
               "group.max.session.timeout.ms, by default 6 s and 30 minutes";
    }
    membership_stop(g);
    g->state = MEMBERSHIP_FAILED;
    g->generation = -1;
    g->failure = err;
    snprintf(g->failure_text, sizeof g->failure_text, "%s", text);
    engine_event_post(g->engine, ENGINE_GROUP_TROUBLE, err, NULL, g->config.id, text);
    if (!g->event.taken) {
        event_clear(g);
        if (g->assigned.count > 0) {
            membership_event_post(g, MEMBERSHIP_LOST, &g->assigned);
        }
    }
    if (host != NULL && host->changed != NULL) {
        host->changed(host);
    }
}

void membership_fenced(struct membership *g, bool keep_id)
{
    if (g->state == MEMBERSHIP_IDLE || g->state == MEMBERSHIP_FAILED) {
        return;
    }
    membership_stop(g);
    g->generation = -1;
    if (!keep_id) {
        g->member[0] = '\0';
    }
    g->rejoin = true;
    g->lost = true;
    if (g->state == MEMBERSHIP_REVOKING && !g->event.taken) {
        g->event.kind = MEMBERSHIP_LOST;
        g->event.finish_ns = g->event.finish_ns != 0 ? g->engine->now_ns : 0; /* nothing to wait for */
    } else if (g->state == MEMBERSHIP_ASSIGNING && !g->event.taken) {
        event_clear(g);
        g->state = MEMBERSHIP_STABLE;
    } else if (g->state != MEMBERSHIP_REVOKING && g->state != MEMBERSHIP_ASSIGNING) {
        g->state = MEMBERSHIP_STABLE;
    }
    engine_wake_at(g->engine, 0);
}

void membership_left_behind(struct membership *g, int err)
{
    g->lost_reason = "the group continued without this member: other members have its partitions now";
    membership_trouble(g, err, g->lost_reason);
    membership_fenced(g, err == ERR_ILLEGAL_GENERATION);
}

/* To join a new generation, the member first gives up the partitions that it cannot keep meanwhile. */
static void membership_rejoin(struct membership *g)
{
    g->rejoin = false;
    g->rejoin_after = false;
    g->after_flush = MEMBERSHIP_JOINING;
    g->state = MEMBERSHIP_JOINING;
    if (g->assigned.count > 0 && (g->lost || !cooperative(g))) {
        membership_event_post(g, g->lost ? MEMBERSHIP_LOST : MEMBERSHIP_REVOKED, &g->assigned);
        g->state = MEMBERSHIP_REVOKING;
    }
    g->lost = false;
}

/* Commits the processed records of the partitions that the program gives up. */
static void membership_flush(struct membership *g)
{
    struct membership_offsets *o = g->config.auto_commit && g->generation >= 0 ? membership_offsets_new(g) : NULL;

    for (size_t i = 0; o != NULL && i < g->event.parts.count; i++) {
        const struct membership_part *part = &g->event.parts.items[i];
        if (part->offset < 0) {
            continue;
        }
        if (membership_parts_add(g->engine, &o->parts, part->topic->name, part->partition, part->offset) != 0) {
            break; /* out of memory: records without a commit are read twice */
        }
        o->parts.items[o->parts.count - 1].of_known = part->of_known;
        memcpy(o->parts.items[o->parts.count - 1].of, part->of, sizeof part->of);
    }
    if (o != NULL) {
        o->done = membership_offsets_free;
        if (o->parts.count == 0 || membership_offsets_commit(g, o, FLUSH_TIMEOUT_MS) != 0) {
            membership_offsets_free(o);
        }
    }
    g->state = MEMBERSHIP_FLUSHING;
    g->flush_deadline_ns = g->engine->now_ns + FLUSH_TIMEOUT_MS * NS_PER_MS;
}

/* The program has handled an event. */
static void event_ended(struct membership *g)
{
    enum membership_event_kind kind = g->event.kind;

    if (kind == MEMBERSHIP_ASSIGNED) {
        for (size_t i = 0; i < g->event.parts.count; i++) {
            const struct membership_part *part = &g->event.parts.items[i];
            if (membership_parts_add(g->engine, &g->assigned, part->topic->name, part->partition, 0) != 0) {
                g->lost = true; /* out of memory: begin again */
            }
        }
        g->rejoin = g->rejoin || g->rejoin_after || g->lost;
    }
    if (g->state == MEMBERSHIP_REVOKING) {
        membership_flush(g);
    } else if (g->state == MEMBERSHIP_ASSIGNING) {
        g->state = MEMBERSHIP_STABLE;
        g->auto_commit_ns = g->engine->now_ns + g->config.auto_commit_interval_ms * NS_PER_MS;
    }
    event_clear(g);
    if (g->state == MEMBERSHIP_FAILED && g->assigned.count > 0) {
        membership_event_post(g, MEMBERSHIP_LOST, &g->assigned);
    }
}

static void begin_done(struct membership_offsets *o)
{
    struct membership *g = o->group;

    g->begin_known = o->status == 0;
    if (o->status != 0) { /* the coordinator may be moving; the next heartbeat will show it */
        g->added = o->parts;
        o->parts = (struct membership_parts){0};
        g->retry_ns =
            g->engine->now_ns + engine_backoff_ns(g->engine, g->attempts++, MEMBERSHIP_RETRY_MIN_MS, MEMBERSHIP_RETRY_MAX_MS);
        membership_offsets_free(o);
        g->begin = NULL;
    }
    engine_wake_at(g->engine, 0);
}

/* Asks for the offsets at which new partitions begin, then gives the partitions to the program. */
static void membership_begin(struct membership *g)
{
    if (g->begin == NULL && g->added.count > 0) {
        struct membership_offsets *o;

        if (g->engine->now_ns < g->retry_ns) {
            engine_wake_at(g->engine, g->retry_ns);
            return;
        }
        o = membership_offsets_new(g);
        if (o == NULL) {
            g->retry_ns = g->engine->now_ns + MEMBERSHIP_RETRY_MAX_MS * NS_PER_MS;
            engine_wake_at(g->engine, g->retry_ns);
            return;
        }
        o->parts = g->added;
        g->added = (struct membership_parts){0};
        o->done = begin_done;
        g->begin = o;
        g->begin_known = false;
        membership_offsets_ask(g, o, MEMBERSHIP_CALL_TIMEOUT_MS);
        return;
    }
    if (g->begin != NULL && !g->begin_known) {
        return;
    }
    g->attempts = 0;
    g->state = MEMBERSHIP_ASSIGNING;
    if (g->begin != NULL) {
        membership_event_post(g, MEMBERSHIP_ASSIGNED, &g->begin->parts);
        membership_offsets_free(g->begin);
        g->begin = NULL;
    } else {
        membership_event_post(g, MEMBERSHIP_ASSIGNED, &g->added);
    }
}

const char *membership_check_topics(struct engine *engine, const char *group, struct membership_parts *topics,
                                    uint64_t *due_ns)
{
    char text[ERRMSG_SIZE];

    if (engine->now_ns < *due_ns) {
        return NULL;
    }
    *due_ns = engine->now_ns + MISSING_REFRESH_MS * NS_PER_MS;
    for (size_t i = 0; i < topics->count; i++) {
        struct membership_part *part = &topics->items[i];

        if (part->topic->missing_ns == 0) {
            part->error = 0;
        } else if (!meta_topic_gone(part->topic)) { /* a node may be behind: ask until it is certain */
            meta_topic_refresh(engine, part->topic);
            engine_wake_at(engine, *due_ns);
        } else if (part->error == 0 && engine->event_count >= ENGINE_EVENTS_MAX) { /* later */
            engine_wake_at(engine, *due_ns);
        } else if (part->error == 0) {
            part->error = ERR_UNKNOWN_TOPIC;
            snprintf(text, sizeof text, "the topic does not exist, and a consumer of group %.150s subscribes to it",
                     group);
            engine_event_post(engine, ENGINE_TOPIC_MISSING, ERR_UNKNOWN_TOPIC, NULL, part->topic->name, text);
            *due_ns = engine->now_ns;
            return part->topic->name;
        }
    }
    return NULL;
}

static void membership_rest(struct membership *g)
{
    bool ask = g->engine->now_ns >= g->missing_ns;

    while (membership_check_topics(g->engine, g->config.id, &g->topics, &g->topics_ns) != NULL) {
    }
    if (g->meta_generation != g->engine->meta.generation || g->engine->now_ns >= g->missing_ns) {
        g->meta_generation = g->engine->meta.generation;
        g->rejoin = g->rejoin || membership_plan_stale(g);
        for (size_t i = 0; i < g->watch_count; i++) {
            if (g->watches[i].partition_count == 0 && ask) { /* a member subscribes to a topic that does not exist
                                                                yet */
                meta_topic_refresh(g->engine, g->watches[i].topic);
                g->missing_ns = g->engine->now_ns + MISSING_REFRESH_MS * NS_PER_MS;
            }
            if (g->watches[i].partition_count == 0) {
                engine_wake_at(g->engine, g->missing_ns);
            }
        }
    }
    if (g->withheld_ns != 0 && g->engine->now_ns >= g->withheld_ns) {
        g->rejoin = true;
    } else if (g->withheld_ns != 0) {
        engine_wake_at(g->engine, g->withheld_ns);
    }
    if (g->rejoin) {
        membership_rejoin(g);
    }
}

/* The time for records that are not processed is up. A program may wait for the descriptor, so it must learn that
 * there is an event now. */
static void membership_finish(struct membership *g)
{
    struct membership_event *e = &g->event;
    struct consumer_host *host = g->consumer->host;

    if (e->finish_ns == 0 || e->taken) {
        return;
    }
    if (g->engine->now_ns < e->finish_ns) {
        engine_wake_at(g->engine, e->finish_ns);
        return;
    }
    e->finish_ns = 0;
    if (host != NULL && host->changed != NULL) {
        host->changed(host);
    }
}

static void membership_step(struct membership *g)
{
    switch (g->state) {
    case MEMBERSHIP_FLUSHING:
        if (list_empty(&g->commits) || g->engine->now_ns >= g->flush_deadline_ns) {
            g->state = g->after_flush;
            g->tenure++;
        } else {
            engine_wake_at(g->engine, g->flush_deadline_ns);
        }
        break;
    case MEMBERSHIP_JOINING:
        if (g->call == NULL && !g->away && g->leave == NULL) {
            if (g->engine->now_ns < g->retry_ns) {
                engine_wake_at(g->engine, g->retry_ns);
            } else {
                call_stop(&g->heartbeat);
                (g->config.managed ? membership_beat_join : membership_ask_join)(g);
            }
        }
        break;
    case MEMBERSHIP_PLANNING:
        membership_plan(g);
        break;
    case MEMBERSHIP_BEGINNING:
        if (g->rejoin) {
            membership_stop(g);
            g->state = MEMBERSHIP_STABLE;
            break;
        }
        membership_begin(g);
        break;
    case MEMBERSHIP_STABLE:
        membership_rest(g);
        break;
    case MEMBERSHIP_REVOKING:
        membership_finish(g);
        break;
    case MEMBERSHIP_IDLE:
    case MEMBERSHIP_SYNCING:
    case MEMBERSHIP_ASSIGNING:
    case MEMBERSHIP_FAILED:
        break;
    }
}

static void heartbeat_done(struct engine_call *call, int status, const struct frame *frame)
{
    struct membership *g = call->owner;

    consumer_lock(g->consumer);
    g->heartbeat = NULL;
    g->coordinator = call->target;
    if (status == 0) {
        g->trouble = 0;
    } else if (status == ERR_REBALANCE) {
        g->rejoin = true;
    } else if (status == ERR_UNKNOWN_MEMBER || status == ERR_ILLEGAL_GENERATION) {
        membership_left_behind(g, status);
    } else if (status == ERR_FENCED_INSTANCE) {
        membership_end(g, status, err_text(status));
    } else if (status == ERR_AUTHENTICATION && login_refusal(g->engine, NULL) != NULL) {
        membership_end(g, status, call->text); /* a member without partitions has nothing else that would fail */
    }
    engine_wake_at(g->engine, 0);
    consumer_unlock(g->consumer);
}

static void membership_heartbeat(struct membership *g)
{
    Cairn__Native__GroupHeartbeatRequest m = CAIRN__NATIVE__GROUP_HEARTBEAT_REQUEST__INIT;

    if (g->generation < 0 || g->state == MEMBERSHIP_JOINING || g->heartbeat != NULL) {
        return;
    }
    if (g->config.managed) {
        membership_beat(g);
    } else if (g->engine->now_ns >= g->heartbeat_ns) {
        m.group = g->config.id;
        m.member = g->member;
        m.instance = g->config.instance;
        m.generation = g->generation;
        g->heartbeat =
            call_start(g->engine, &m, g->coordinator, g->config.session_timeout_ms * NS_PER_MS, heartbeat_done, g);
        g->heartbeat_ns = g->engine->now_ns + g->config.heartbeat_interval_ms * NS_PER_MS;
    }
    engine_wake_at(g->engine, g->heartbeat_ns);
}

static void leave_done(struct engine_call *call, int status, const struct frame *frame)
{
    struct membership *g = call->owner;
    struct consumer_host *host = g->consumer->host;

    consumer_lock(g->consumer);
    g->leave = NULL;
    if (host != NULL && host->changed != NULL) {
        host->changed(host);
    }
    consumer_unlock(g->consumer);
    engine_wake_at(g->engine, 0);
}

/* A static member keeps its place until it returns (KIP-345). */
static void leave_send(struct membership *g)
{
    Cairn__Native__LeaveGroupRequest m = CAIRN__NATIVE__LEAVE_GROUP_REQUEST__INIT;
    Cairn__Native__GroupLeaver leaver = CAIRN__NATIVE__GROUP_LEAVER__INIT;
    Cairn__Native__GroupLeaver *leavers = &leaver;
    bool is_static = g->config.instance[0] != '\0';

    if (g->member[0] == '\0' || (is_static && !g->config.managed)) {
        return;
    }
    call_stop(&g->leave);
    if (g->config.managed) {
        g->leave = membership_beat_send(g, is_static ? -2 : -1, LEAVE_TIMEOUT_MS * NS_PER_MS, leave_done);
        return;
    }
    m.group = g->config.id;
    leaver.member = g->member;
    m.members = &leavers;
    m.n_members = 1;
    g->leave = call_start(g->engine, &m, g->coordinator, LEAVE_TIMEOUT_MS * NS_PER_MS, leave_done, g);
}

/* The program does not poll, so other members get its partitions until it does (KIP-62). */
static void membership_check_poll(struct membership *g)
{
    uint64_t deadline_ns = g->poll_ns + g->config.max_poll_interval_ms * NS_PER_MS;

    if (g->polling || g->away || g->state == MEMBERSHIP_IDLE || g->state == MEMBERSHIP_FAILED) {
        return;
    }
    if (g->engine->now_ns < deadline_ns) {
        engine_wake_at(g->engine, deadline_ns);
        return;
    }
    g->away = true;
    g->lost_reason = "no poll within max_poll_interval_ms: other members get the partitions until the next poll";
    g->trouble = 0; /* an earlier timeout must not hide this one */
    membership_trouble(g, ERR_TIMEOUT, g->lost_reason);
    leave_send(g);
    membership_fenced(g, false);
}

static void automatic_done(struct membership_offsets *o)
{
    if (o->status != 0 && o->status != ERR_SHUTDOWN && o->status != ERR_REBALANCE) {
        char text[ERRMSG_SIZE];
        snprintf(text, sizeof text, "automatic commit: %.200s", o->text);
        membership_trouble(o->group, o->status, text);
    }
    o->group->automatic = NULL;
    membership_offsets_free(o);
}

static void membership_commit_automatic(struct membership *g)
{
    struct membership_offsets *o;

    if (!g->config.auto_commit || (g->state != MEMBERSHIP_STABLE && g->state != MEMBERSHIP_IDLE) ||
        g->automatic != NULL) {
        return;
    }
    if (g->engine->now_ns >= g->auto_commit_ns) {
        g->auto_commit_ns = g->engine->now_ns + g->config.auto_commit_interval_ms * NS_PER_MS;
        if (membership_processed(g, &o) == 0 && o != NULL) {
            o->done = automatic_done;
            g->automatic = o;
            if (membership_offsets_commit(g, o, MEMBERSHIP_CALL_TIMEOUT_MS) != 0) {
                automatic_done(o);
            }
        }
    }
    engine_wake_at(g->engine, g->auto_commit_ns);
}

/* Calls to the coordinator are repeated without an event, for as long as a session lasts. */
static void membership_check_calls(struct membership *g)
{
    const struct engine_call *call = g->call != NULL ? g->call : g->heartbeat;
    char text[ERRMSG_SIZE];

    if (call != NULL && call->attempts >= TROUBLE_ATTEMPTS) {
        snprintf(text, sizeof text, "no answer from the group's coordinator: %.180s", call->text);
        membership_trouble(g, call->last_error != 0 ? call->last_error : ERR_TIMEOUT, text);
    }
}

uint64_t membership_poll_work_ns(const struct membership_config *config)
{
    return MIN(MEMBERSHIP_POLL_WORK_MS, config->max_poll_interval_ms / 4) * NS_PER_MS;
}

/* Lets a program that is busy with the records of a poll notice that it must poll again. */
static void membership_publish(struct membership *g)
{
    atomic_store(&g->turn_ns, g->engine->now_ns);
    atomic_store(&g->event_waits, g->event.kind != MEMBERSHIP_NO_EVENT && !g->event.taken);
    if (g->state != MEMBERSHIP_IDLE) {
        engine_wake_at(g->engine, g->engine->now_ns + membership_poll_work_ns(&g->config) / 4);
    }
}

void membership_follow(struct membership *g)
{
    enum membership_state before;

    consumer_lock(g->consumer);
    if (g->event.kind != MEMBERSHIP_NO_EVENT && g->event.ended) {
        event_ended(g);
    }
    membership_check_poll(g);
    do {
        before = g->state;
        membership_step(g);
    } while (g->state != before);
    membership_heartbeat(g);
    membership_check_calls(g);
    membership_commit_automatic(g);
    membership_publish(g);
    consumer_unlock(g->consumer);
    membership_offsets_turn(g);
}

int membership_subscribe(struct membership *g, const char *const *topics, size_t count)
{
    struct membership_parts parts = {0};
    char *regex = NULL;
    int rv = count == 0 || count > MEMBERSHIP_TOPICS_MAX ? ERR_INVALID : 0;

    for (size_t i = 0; i < count && rv == 0; i++) {
        size_t length = topics[i] != NULL ? strlen(topics[i]) : 0;
        if (g->config.managed && length > 0 && topics[i][0] == '^') {
            rv = membership_regex_add(&regex, topics[i]);
            continue;
        }
        rv = length == 0 || length > CLIENT_TOPIC_NAME_MAX ? ERR_INVALID
                                                           : membership_parts_add(g->engine, &parts, topics[i], 0, 0);
    }
    if (rv != 0) {
        membership_parts_clear(g->engine, &parts);
        free(parts.items);
        free(regex);
        return rv;
    }
    membership_parts_clear(g->engine, &g->topics);
    free(g->topics.items);
    g->topics = parts;
    free(g->regex);
    g->regex = regex;
    g->rejoin = true;
    g->failure = 0;
    g->away = false;
    if (g->state == MEMBERSHIP_IDLE || g->state == MEMBERSHIP_FAILED) {
        g->state = MEMBERSHIP_STABLE;
        g->poll_ns = g->engine->now_ns;
        g->attempts = 0;
        g->retry_ns = 0;
    }
    engine_wake_at(g->engine, 0);
    return 0;
}

void membership_leave(struct membership *g)
{
    membership_stop(g);
    event_clear(g);
    membership_parts_clear(g->engine, &g->topics);
    membership_parts_clear(g->engine, &g->assigned);
    leave_send(g);
    g->member[0] = '\0';
    g->generation = -1;
    g->state = MEMBERSHIP_IDLE;
    g->failure = 0;
    g->rejoin = g->rejoin_after = g->lost = g->away = false;
}

bool membership_left(const struct membership *g)
{
    return g->leave == NULL;
}

struct membership_event *membership_take(struct consumer *c, int *err, bool *wake)
{
    struct membership *g = c->group;
    struct membership_event *e = g != NULL ? &g->event : NULL;

    *err = 0;
    if (e == NULL || e->kind == MEMBERSHIP_NO_EVENT || e->taken) {
        return NULL;
    }
    for (size_t i = 0; e->kind == MEMBERSHIP_ASSIGNED && i < e->parts.count; i++) {
        const struct membership_part *part = &e->parts.items[i];
        int64_t from = g->config.from_latest ? CONSUMER_LATEST : CONSUMER_EARLIEST;
        struct consumer_partition *p;

        *err = consumer_assign(c, part->topic->name, part->partition, part->offset >= 0 ? part->offset : from, wake);
        if (*err != 0) {
            return NULL;
        }
        p = consumer_find(c, part->topic->name, part->partition);
        p->committed_offset = part->offset;
        if (part->of_known) { /* the topic of this offset. If the name belongs to another topic by now, that one is
                                 read from its beginning */
            p->topic_known = true;
            memcpy(p->topic_id, part->of, sizeof p->topic_id);
        }
    }
    e->taken = true;
    atomic_store(&g->event_waits, false);
    return e;
}

bool membership_finishing(struct consumer *c, uint64_t now_ns)
{
    const struct membership_event *e = c->group != NULL ? &c->group->event : NULL;

    if (e == NULL || e->kind != MEMBERSHIP_REVOKED || e->taken || now_ns >= e->finish_ns) {
        return false;
    }
    for (size_t i = 0; i < e->parts.count; i++) {
        const struct membership_part *part = &e->parts.items[i];
        const struct consumer_partition *p = consumer_find(c, part->topic->name, part->partition);
        if (p != NULL && marks_count(&p->marks) > 0) {
            return true;
        }
    }
    return false;
}

void membership_done(struct consumer *c, bool *wake)
{
    struct membership_event *e = &c->group->event;

    for (size_t i = 0; e->kind != MEMBERSHIP_ASSIGNED && i < e->parts.count; i++) {
        struct membership_part *part = &e->parts.items[i];
        struct consumer_partition *p = consumer_find(c, part->topic->name, part->partition);

        part->offset = -1;
        if (p != NULL) {
            if (p->done_offset != p->committed_offset) {
                part->offset = p->done_offset;
            }
            part->of_known = p->topic_known;
            memcpy(part->of, p->topic_id, sizeof part->of);
            consumer_unassign(c, p, wake);
        }
    }
    e->ended = true;
    *wake = true;
}

void membership_polled(struct membership *g, uint64_t now_ns, bool inside, bool *wake)
{
    g->polling = inside;
    g->poll_ns = now_ns;
    if (inside && g->away) {
        g->away = false;
        *wake = true;
    }
}
