/* Deletes the groups that the coordinators on this node have too many of (node/fsm/coordinator/surplus_groups.c). They
 * are deleted as by an operator, so a share group's queues go too. */
#include "node/service/consumer/consumer_internal.h"
#include "node/service/task/task.h"

#define PAUSE_MS 1000       /* after a pass that has deleted some, ... */
#define IDLE_PAUSE_MS 10000 /* ... and after one that has not: each pass sorts all stopped groups */

static const struct service_context context = {
    .who = &service_identity_node, .listener = "", .client = "group eviction", .address = ""};

struct eviction {
    struct task_op op;
    struct service_list_groups list;
    struct service_groups *deletions;
    const struct coordinator_listed **groups; /* of each deletion */
};

static void eviction_free(struct task *t)
{
    struct eviction *e = t->state;

    service_groups_free(e->deletions);
    service_list_groups_close(&e->list);
}

/* Throwaway groups can be millions, so those that have stopped recently share one line. */
static void log_deletions(struct task *t, void *unused)
{
    const struct eviction *e = t->state;
    struct service *s = t->service;
    const char *example = NULL;
    uint32_t n_recent = 0;
    char quoted[256];

    for (uint32_t i = 0; i < e->deletions->n; i++) {
        const struct coordinator_listed *g = e->groups[i];

        if (service_group_error(&e->deletions->calls[i]) != 0) {
            continue;
        }
        s->consumer->eviction_again_ms = env_now_ms(s->env) + PAUSE_MS;
        if (g->stopped_ms < CONSUMER_DORMANT_MS) {
            if (n_recent == 0) {
                example = g->id->data;
            }
            n_recent++;
            continue;
        }
        log_event(s->env->logger, LOG_WARN, "group_evicted",
                  "group=%s stopped_days=%lld text=\"its coordinator is near the limit for groups, so the group was "
                  "deleted with its offsets\"",
                  log_quote(quoted, sizeof quoted, g->id->data), (long long)(g->stopped_ms / 86400000));
    }
    if (n_recent > 0) {
        log_event(s->env->logger, LOG_WARN, "groups_evicted",
                  "groups=%u first=%s text=\"a coordinator is near the limit for groups, so briefly used groups were "
                  "deleted with their offsets\"",
                  n_recent, log_quote(quoted, sizeof quoted, example));
    }
    task_finish(t);
}

static void delete_surplus_done(struct service_groups *deletions)
{
    task_op_complete(deletions->data, log_deletions, NULL);
}

static void delete_surplus(struct task *t, void *unused)
{
    struct eviction *e = t->state;
    const struct service_groups *lists = e->list.groups;
    uint32_t n = 0;

    for (uint32_t i = 0; lists != NULL && i < lists->n; i++) {
        n += lists->calls[i].op.u.list.n_groups;
    }
    e->deletions = n > 0 ? service_groups_new(n) : NULL;
    e->groups = (const struct coordinator_listed **)task_alloc(t, n + 1, sizeof(void *));
    if (e->deletions == NULL || e->groups == NULL) {
        task_finish(t);
        return;
    }
    n = 0;
    for (uint32_t i = 0; i < lists->n; i++) {
        for (uint32_t k = 0; k < lists->calls[i].op.u.list.n_groups; k++, n++) {
            e->groups[n] = &lists->calls[i].op.u.list.groups[k];
            e->deletions->calls[n].op.verb = COORDINATOR_DELETE;
            e->deletions->calls[n].op.u.del.group = e->groups[n]->id->data;
        }
    }
    e->deletions->done = delete_surplus_done;
    e->deletions->data = &e->op;
    task_op_begin(t, &e->op, NULL);
    service_groups(t->service, &context, e->deletions);
}

static void list_surplus_done(struct service_list_groups *list)
{
    task_op_complete(list->data, delete_surplus, NULL);
}

void service_evict_groups(struct service *s)
{
    static const struct task_kind kind = {.size = sizeof(struct eviction), .free = eviction_free};
    uint64_t now_ms = env_now_ms(s->env);

    if (now_ms < s->consumer->eviction_again_ms || task_count(s, &kind) > 0) {
        return;
    }
    s->consumer->eviction_again_ms = now_ms + IDLE_PAUSE_MS;
    struct task *t = task_new(s, &kind);
    if (t == NULL) {
        return;
    }
    struct eviction *e = t->state;
    e->list = (struct service_list_groups){.surplus = true, .done = list_surplus_done, .data = &e->op};
    task_op_begin(t, &e->op, NULL);
    service_list_groups(s, &context, &e->list);
}
