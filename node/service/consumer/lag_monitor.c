/* Evaluates all groups that this node coordinates, every LAG_MONITOR_MS, and then those that do not exist but are
 * watched, or may have left retries or dead letters. It takes a few at a time, and the loop serves clients between. */
#include "node/service/consumer/consumer_internal.h"
#include "node/service/queue/service_queue.h"
#include "node/service/task/job.h"

#define BATCH_GROUPS 128 /* that are evaluated at a time */
#define PAUSE_MS 1
/* Rounds begin this long after a multiple of LAG_MONITOR_MS on the wall clock, when the console's history has moved on
 * to its next slot. */
#define LATE_MS 100

const struct service_context lag_monitor_context = {
    .who = &service_identity_node, .listener = "", .client = "lag monitor", .address = ""};

struct monitor {
    int64_t slot; /* of the wall clock, in which the last round began */
    uint64_t led; /* the internal groups that this node led at the last tick, as bits */
};

struct monitor_round {
    struct task_op op;
    bool incomplete; /* a group was left out */
    struct service_list_groups list;
    uint32_t next_call;
    uint32_t next_group;
    struct queue_book *book; /* names the groups that may not exist; NULL: there are none */
    size_t next_name;
    struct watched_name { /* a copy, because configs may change during the round */
        struct watched_name *next;
        char text[];
    } *watched;
    struct service_lag lag;
    struct service_lag_group batch[BATCH_GROUPS];
};

static struct monitor monitor_now(const struct service *s)
{
    const struct metadata_topic *t = metadata_fsm_coordinators(service_metadata(s));
    struct monitor now = {.slot = (service_wall_ms(s) - LATE_MS) / LAG_MONITOR_MS};

    for (uint32_t i = 0; t != NULL && i < t->n_partitions; i++) {
        now.led |= (uint64_t)(service_leader_of(s, t->partitions[i].group, NULL) == service_self(s)) << i % 64;
    }
    return now;
}

static void list_groups_done(struct service_list_groups *list)
{
    task_op_complete(list->data, NULL, NULL);
}

static void list_watched(struct task *t)
{
    struct monitor_round *r = t->state;
    char name[CLUSTER_CONFIG_KEY_SIZE];

    cluster_config_for_each (setting, service_metadata(t->service)) {
        if (strstr(setting->key, ".lag.objective.") == NULL || strchr(setting->key, '*') != NULL ||
            cluster_config_find(setting->key, name) != CLUSTER_CONFIG_GROUP_LAG_OBJECTIVE) {
            continue;
        }
        struct watched_name *added = task_alloc(t, 1, sizeof *added + strlen(name) + 1);
        if (added == NULL) {
            return;
        }
        memcpy(added->text, name, strlen(name) + 1);
        added->next = r->watched;
        r->watched = added;
    }
}

static void list_groups(struct task *t)
{
    struct monitor_round *r = t->state;

    *(struct monitor *)job_state(t) = monitor_now(t->service);
    t->service->consumer->round++;
    r->book = service_acquire_queue_book(t->service);
    r->list = (struct service_list_groups){.done = list_groups_done, .data = &r->op};
    task_op_begin(t, &r->op, NULL);
    service_list_groups(t->service, &lag_monitor_context, &r->list);
}

/* The topics' names in the result are valid only during this call. */
static void evaluate_batch_done(struct service_lag *lag)
{
    struct monitor_round *r = container_of(lag, struct monitor_round, lag);
    struct lag_observer *observer = lag->service->consumer->observer;

    if (!task_op_end(&r->op)) {
        return;
    }
    r->incomplete |= lag->error != 0;
    for (uint32_t i = 0; i < lag->n_groups && lag->error == 0; i++) {
        if (lag->groups[i].error == 0) {
            observer->sampled(observer, &lag->groups[i]);
        }
    }
}

/* Groups that exist have been evaluated in this round by now. */
static bool may_be_missing(const struct service *s, const char *name)
{
    const struct group_status *g;

    HASH_FIND_STR(s->consumer->statuses, name, g);
    return lag_status_is_kept_here(s, name) && (g == NULL || g->missing || g->round != s->consumer->round);
}

/* NULL: there are no more. */
static const char *next_missing(struct service *s, struct monitor_round *r)
{
    while (r->book != NULL && r->next_name < r->book->n + r->book->n_strays) {
        size_t i = r->next_name++;
        const char *name = i < r->book->n ? r->book->rules[i]->group : r->book->strays[i - r->book->n].group;
        const struct queue_rules *rules = queue_book_find(r->book, name);
        bool has_topics = rules->retries || rules->retry.n > 0 || rules->dead.n > 0 || rules->n_external > 0;

        if ((i < r->book->n) == has_topics && may_be_missing(s, name)) { /* its rules name a stray that has topics */
            return name;
        }
    }
    while (r->watched != NULL) {
        const char *name = r->watched->text;

        r->watched = r->watched->next;
        if (may_be_missing(s, name)) {
            return name;
        }
    }
    return NULL;
}

static void evaluate_batch(struct task *t)
{
    struct monitor_round *r = t->state;

    service_lag_close(&r->lag);
    r->lag = (struct service_lag){.groups = r->batch, .rough = true, .done = evaluate_batch_done};
    while (r->list.groups != NULL && r->next_call < r->list.groups->n && r->lag.n_groups < BATCH_GROUPS) {
        const struct service_group_call *call = &r->list.groups->calls[r->next_call];

        if (service_group_error(call) == 0 && r->next_group < call->op.u.list.n_groups) {
            const struct coordinator_listed *listed = &call->op.u.list.groups[r->next_group++];
            if (lag_is_monitored(t->service, listed)) {
                r->batch[r->lag.n_groups++].group = listed->id->data;
            }
        } else {
            r->next_call++;
            r->next_group = 0;
        }
    }
    bool all_listed = r->lag.n_groups == 0;
    for (const char *name;
         all_listed && r->lag.n_groups < BATCH_GROUPS && (name = next_missing(t->service, r)) != NULL;) {
        r->batch[r->lag.n_groups++].group = name;
    }
    if (r->lag.n_groups > 0) {
        job_repeat(t, 0, PAUSE_MS);
        task_op_begin(t, &r->op, NULL);
        service_lag(t->service, &lag_monitor_context, &r->lag);
    }
}

static void report(struct task *t)
{
    const struct monitor_round *r = t->state;
    struct consumer_feature *c = t->service->consumer;

    lag_status_forget_before(t->service, c->round - 1); /* a group keeps its history if one round fails to measure it */
    lag_announce_stalls(t->service);
    c->observer->round_ended(c->observer, r->list.error == 0 && !r->incomplete);
}

static void monitor_round_free(struct task *t)
{
    struct monitor_round *r = t->state;

    service_lag_close(&r->lag);
    service_list_groups_close(&r->list);
    queue_book_release(r->book);
}

/* A node that has taken over a coordinator does not wait for the next slot: until its first round, nobody reports the
 * groups' warnings. */
static void monitor_tick(struct job *job)
{
    struct monitor *last = job->instance->state;
    struct monitor now = monitor_now(job->instance->service);

    if (job->round == NULL && (now.slot != last->slot || (now.led & ~last->led) != 0)) {
        job_schedule(job, 0);
    } else if (job->round == NULL) {
        last->led = now.led;
    }
}

static uint64_t is_observed(struct service *s, uint64_t key)
{
    return s->consumer->observer != NULL && service_is_current(s);
}

static const struct job_step steps[] = {{"list_groups", list_groups},
                                        {"list_watched", list_watched},
                                        {"evaluate_batch", evaluate_batch},
                                        {"report", report},
                                        {0}};

const struct job_kind lag_monitor_job = {
    .name = "lag_monitor",
    .generation = is_observed,
    .tick = monitor_tick,
    .steps = steps,
    .pause_ms = JOB_NEVER,
    .instance.size = sizeof(struct monitor),
    .round = {.size = sizeof(struct monitor_round), .free = monitor_round_free},
};

void service_monitor_lag(struct service *s, struct lag_observer *observer)
{
    s->consumer->observer = observer;
}
