/* Each node's part in a hold. It remembers the progress that the metadata leader sends, so that it can describe it, and
 * continue from it as the next leader. It also wakes its groups, and looks up the ends of its partitions. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/service/hold/hold_internal.h"
#include "node/service/service_rights.h"
#include "node/service/service_view.h"
#include "node/service/task/job.h"
#include "node/shard/coordinator/coordinator_replica.h"
#include "proto/native/merge.h"

/* ---- the table ---- */

static struct known_hold *find(const struct service *s, uint64_t index)
{
    for (uint32_t i = 0; i < s->holds->n; i++) {
        if (s->holds->holds[i].index == index) {
            return &s->holds->holds[i];
        }
    }
    return NULL;
}

const struct metadata_topic *hold_topic(const struct service *s, uint64_t index)
{
    const struct known_hold *h = find(s, index);
    const struct metadata_topic *t = h != NULL ? metadata_fsm_topic(service_metadata(s), &h->topic) : NULL;

    return t != NULL && t->hold != NULL && t->hold->index == index ? t : NULL;
}

const struct metadata_topic *service_next_held_topic(const struct service *s, uint32_t *at)
{
    const struct metadata_topic *t = NULL;

    while (t == NULL && *at < s->holds->n) {
        t = hold_topic(s, s->holds->holds[(*at)++].index);
    }
    return t;
}

int service_init_holds(struct service *s)
{
    s->holds = calloc(1, sizeof *s->holds);
    if (s->holds == NULL) {
        return ERR_NOMEM;
    }
    s->holds->stale_counts.service = s;
    list_init(&s->holds->closed);
    s->hooks.client_left = hold_client_left;
    s->hooks.check_growth = hold_check_growth;
    return 0;
}

struct stale_counts *service_stale_counts(const struct service *s)
{
    return &s->holds->stale_counts;
}

void service_holds_tick(struct service *s)
{
    struct hold_feature *f = s->holds;

    stale_counts_tick(&f->stale_counts);
    hold_expire_connections(f, env_now_ms(s->env));
    if (!service_is_formed(s) || f->revision == metadata_fsm_revision(service_metadata(s))) {
        return;
    }
    for (uint32_t i = f->n; i-- > 0;) {
        if (hold_topic(s, f->holds[i].index) == NULL) {
            message_free(f->holds[i].progress);
            free(f->holds[i].refreshes);
            f->holds[i] = f->holds[--f->n];
        }
    }
    list_for_each (pos, metadata_fsm_topics(service_metadata(s))) {
        const struct metadata_topic *t = list_entry(pos, struct metadata_topic, link);
        if (t->hold == NULL || find(s, t->hold->index) != NULL) {
            continue;
        }
        struct known_hold *grown = realloc(f->holds, (f->n + 1) * sizeof *grown);
        if (grown == NULL) {
            return; /* the next tick tries again */
        }
        f->holds = grown;
        f->holds_seen++;
        f->holds[f->n++] = (struct known_hold){.topic = t->id, .index = t->hold->index, .number = f->holds_seen};
        jobs_update_soon(s);
    }
    f->revision = metadata_fsm_revision(service_metadata(s));
}

void service_free_holds(struct service *s)
{
    for (uint32_t i = 0; i < s->holds->n; i++) {
        message_free(s->holds->holds[i].progress);
        free(s->holds->holds[i].refreshes);
    }
    hold_expire_connections(s->holds, UINT64_MAX);
    free(s->holds->holds);
}

/* ---- progress ---- */

bool hold_set_text(char **field, const char *text)
{
    char *copy = strdup(text);

    if (copy == NULL) {
        return false;
    }
    if (*field != protobuf_c_empty_string) {
        free(*field);
    }
    *field = copy;
    return true;
}

Cairn__Native__HoldProgress *hold_copy_progress(const struct service *s, const struct metadata_topic *t)
{
    const struct known_hold *h = find(s, t->hold->index);
    Cairn__Native__HoldProgress first = CAIRN__NATIVE__HOLD_PROGRESS__INIT;
    Cairn__Native__HoldStatus status = CAIRN__NATIVE__HOLD_STATUS__INIT;

    if (h != NULL && h->progress != NULL) {
        return message_copy(h->progress);
    }
    status.first_partition = t->hold->first;
    status.producer_wait_ms = t->hold->producer_wait_ms;
    status.loss_in_ms = -1;
    first.index = t->hold->index;
    first.status = &status;
    Cairn__Native__HoldProgress *progress = message_copy(&first);
    for (size_t i = 0; progress != NULL && i < t->hold->n_groups; i++) {
        Cairn__Native__HoldGroup *group = message_add(progress->status, "groups");
        if (group == NULL || !hold_set_text(&group->group, t->hold->groups[i])) {
            message_free(progress);
            return NULL;
        }
        group->lag = -1;
    }
    return progress;
}

const Cairn__Native__HoldGroup *hold_slowest_group(const Cairn__Native__HoldStatus *status)
{
    const Cairn__Native__HoldGroup *slowest = NULL;

    for (size_t i = 0; i < status->n_groups; i++) {
        if (status->groups[i]->lag != 0 && (slowest == NULL || status->groups[i]->idle_ms > slowest->idle_ms)) {
            slowest = status->groups[i];
        }
    }
    return slowest;
}

static void explain_producers(const Cairn__Native__HoldStatus *status, char text[ERRMSG_SIZE])
{
    char name[ERRMSG_SIZE / 3];
    char example[ERRMSG_SIZE / 2] = "";

    if (status->has_backlog) {
        (void)snprintf(text, ERRMSG_SIZE, "producer %s to finish its records for the old partitions",
                       log_quote(name, sizeof name, status->producer));
        return;
    }
    if (status->producer[0] != '\0') {
        (void)snprintf(example, sizeof example, ", such as %s", log_quote(name, sizeof name, status->producer));
    }
    (void)snprintf(text, ERRMSG_SIZE, "the producers to switch to the new partition count%s (%llu of at most %u s)",
                   example, (unsigned long long)status->waited_ms / 1000, status->producer_wait_ms / 1000);
}

static void explain(const Cairn__Native__HoldStatus *status, char text[ERRMSG_SIZE])
{
    const Cairn__Native__HoldGroup *group = hold_slowest_group(status);
    char name[ERRMSG_SIZE / 2] = "(hidden)";
    char nodes[32] = "the nodes";

    if (status->node != 0) {
        (void)snprintf(nodes, sizeof nodes, "node %u", status->node);
    }
    if (group != NULL && group->group[0] != '\0') {
        log_quote(name, sizeof name, group->group);
    }
    if (status->stage == CAIRN__NATIVE__HOLD_STAGE__HOLD_METADATA) {
        (void)snprintf(text, ERRMSG_SIZE, "%s to be ready for the new partitions", nodes);
    } else if (status->stage == CAIRN__NATIVE__HOLD_STAGE__HOLD_DISCONNECT) {
        (void)snprintf(text, ERRMSG_SIZE, "%s to disconnect the topic's clients", nodes);
    } else if (status->stage == CAIRN__NATIVE__HOLD_STAGE__HOLD_PRODUCERS) {
        explain_producers(status, text);
    } else if (status->stage == CAIRN__NATIVE__HOLD_STAGE__HOLD_LEADERS) {
        (void)snprintf(text, ERRMSG_SIZE,
                       "all old partitions to have a stable leader (for 70 s if one has gone silent)");
    } else if (group == NULL) {
        (void)snprintf(text, ERRMSG_SIZE, "the last batches of the producers");
    } else if (group->lag < 0) {
        (void)snprintf(text, ERRMSG_SIZE, "the coordinator of group %s to report its offsets", name);
    } else {
        (void)snprintf(text, ERRMSG_SIZE, "group %s to finish %lld record%s in the old partitions", name,
                       (long long)group->lag, group->lag == 1 ? "" : "s");
    }
}

Cairn__Native__HoldStatus *service_describe_hold(const struct service *s, const struct service_context *ctx,
                                                 const struct metadata_topic *t)
{
    Cairn__Native__HoldProgress *progress = hold_copy_progress(s, t);
    char text[ERRMSG_SIZE];

    if (progress == NULL) {
        return NULL;
    }
    Cairn__Native__HoldStatus *status = progress->status;
    progress->status = NULL;
    message_free(progress);
    for (size_t i = 0; ctx != NULL && i < status->n_groups; i++) {
        if (!service_may(s, ctx, ACL_DESCRIBE, ACL_GROUP, status->groups[i]->group)) {
            status->groups[i]->group[0] = '\0';
        }
    }
    explain(status, text);
    if (!hold_set_text(&status->waits_for, text)) {
        message_free(status);
        return NULL;
    }
    return status;
}

/* ---- the metadata leader's call ---- */

/* The leader of a classic group assigns the new partitions. With librdkafka, only a rebalance makes it look for them.
 */
static void wake_groups(struct task *t, const struct metadata_topic *topic)
{
    const struct metadata_topic *coordinators = metadata_fsm_coordinators(service_metadata(t->service));
    const char *name = task_own(t, strdup(topic->name), free);

    for (uint32_t i = 0; name != NULL && coordinators != NULL && i < coordinators->n_partitions; i++) {
        uint64_t group = coordinators->partitions[i].group;
        bool leads = service_leader_of(t->service, group, NULL) == service_self(t->service);
        struct coordinator_wakeup *wakeup = leads ? task_alloc(t, 1, sizeof *wakeup) : NULL;

        if (wakeup != NULL) {
            *wakeup = (struct coordinator_wakeup){.op.run = coordinator_wakeup_run, .group = group, .topic = name};
            task_on_shard(t, group, &wakeup->op, NULL);
        }
    }
}

static void begin_disconnects(struct task *t, struct known_hold *h, const struct metadata_topic *topic)
{
    const Cairn__Native__HoldStatus *status = h->progress->status;

    h->disconnects = true;
    h->connected_by_ms = (int64_t)env_now_ms(t->service->env) - (int64_t)status->waited_ms;
    h->has_missed_disconnect = status->stage > CAIRN__NATIVE__HOLD_STAGE__HOLD_DISCONNECT;
    if (!h->has_missed_disconnect) {
        wake_groups(t, topic);
    }
}

struct end_lookup {
    struct partition_list_offsets op;
    int64_t *end;
};

static void end_found(struct task *t, void *op)
{
    struct end_lookup *lookup = container_of(op, struct end_lookup, op.op);

    if (lookup->op.error == 0) {
        *lookup->end = lookup->op.offset;
    }
}

/* The lookups are linearizable: a deposed leader would report an end that is too low. */
static void find_ends(struct task *t, const struct metadata_topic *topic, Cairn__Native__HoldProgressResponse *response)
{
    response->ends = calloc(topic->hold->first, sizeof *response->ends);
    for (uint32_t i = 0; response->ends != NULL && i < topic->hold->first; i++) {
        uint64_t group = topic->partitions[i].group;
        bool leads = service_leader_of(t->service, group, NULL) == service_self(t->service);
        struct end_lookup *lookup = leads ? task_alloc(t, 1, sizeof *lookup) : NULL;

        response->ends[response->n_ends++] = -1;
        if (lookup != NULL) {
            lookup->op = (struct partition_list_offsets){
                .op.run = partition_list_offsets_run, .group = group, .time_ms = TIME_HIGH_WATERMARK};
            lookup->end = &response->ends[i];
            task_on_shard(t, group, &lookup->op.op, end_found);
        }
    }
}

static void respond(struct task *t)
{
    peer_respond(t, ((struct peer_request *)t->state)->data);
}

static bool fits(const Cairn__Native__HoldProgress *progress, const Cairn__Native__PartitionHold *hold)
{
    const Cairn__Native__HoldStatus *status = progress->status;

    if (status == NULL || status->first_partition != hold->first || status->n_groups != hold->n_groups ||
        (unsigned)status->stage > CAIRN__NATIVE__HOLD_STAGE__HOLD_GROUPS) {
        return false;
    }
    for (size_t i = 0; i < hold->n_groups; i++) {
        if (strcmp(status->groups[i]->group, hold->groups[i]) != 0) {
            return false;
        }
    }
    return status->stage != CAIRN__NATIVE__HOLD_STAGE__HOLD_GROUPS || progress->n_ends == hold->first;
}

void hold_handle_progress(struct task *t, void *data)
{
    const Cairn__Native__HoldProgress *request = data;
    struct service *s = t->service;

    service_holds_tick(s);
    const struct metadata_topic *topic = hold_topic(s, request->index);
    if (topic == NULL || !fits(request, topic->hold)) {
        peer_respond_error(t, topic == NULL ? ERR_NOT_FOUND : ERR_MALFORMED);
        return;
    }
    Cairn__Native__HoldProgressResponse *response =
        task_own(t, message_new(&cairn__native__hold_progress_response__descriptor), message_free);
    Cairn__Native__HoldProgress *copy = response != NULL ? message_copy(request) : NULL;
    if (copy == NULL) {
        peer_respond_error(t, ERR_NOMEM);
        return;
    }
    struct known_hold *h = find(s, request->index);
    message_free(h->progress);
    h->progress = copy;
    if (request->status->stage >= CAIRN__NATIVE__HOLD_STAGE__HOLD_DISCONNECT && !h->disconnects) {
        begin_disconnects(t, h, topic);
    }
    hold_report_producers(s, h, response);
    if (request->find_ends) {
        find_ends(t, topic, response);
    }
    ((struct peer_request *)t->state)->data = response;
    task_when_idle(t, respond);
}
