#include "node/service/consumer/share_members.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/service/consumer/consumer_internal.h"
#include "node/service/queue/service_queue_internal.h"

struct member_name {
    char group[QUEUE_NAME_SIZE];
    char id[CONSUMER_MEMBER_ID_MAX + 1];
};

struct share_member {
    struct service *service;
    struct list link; /* in its connection's list */
    struct list all;  /* in the node's */
    struct member_name name;
};

static void tell_coordinator(struct service *s, const struct member_name *name)
{
    static const struct task_kind kind = {.size = sizeof(struct member_name)};

    if (s->queues->keeps_locks) {
        return; /* this node closes the connections, and the members are alive */
    }
    struct task *t = task_new(s, &kind);
    if (t == NULL) {
        return; /* the member's session ends all the same */
    }
    struct member_name *copy = t->state;
    *copy = *name;
    const struct coordinator_op op = {
        .verb = COORDINATOR_BEAT,
        .u.beat = {.group = copy->group, .member = copy->id, .epoch = -1, .share = SHARE_DISCONNECTED}};
    task_on_coordinator(t, "closed connection", &op, NULL);
    task_when_idle(t, task_finish);
}

static void forget(struct share_members *members, struct share_member *m)
{
    list_remove(&m->link);
    list_remove(&m->all);
    members->count--;
    free(m);
}

static struct share_member *find(const struct share_members *members, const struct coordinator_beat *beat)
{
    list_for_each (pos, &members->list) {
        struct share_member *m = list_entry(pos, struct share_member, link);
        if (strcmp(m->name.id, beat->member) == 0 && strcmp(m->name.group, beat->group) == 0) {
            return m;
        }
    }
    return NULL;
}

static void remember(struct service *s, struct share_members *members, const struct coordinator_beat *beat)
{
    struct share_member *m = members->count < SHARE_CLIENT_SESSIONS_MAX ? malloc(sizeof *m) : NULL;

    if (m == NULL) {
        return;
    }
    m->service = s;
    (void)snprintf(m->name.group, sizeof m->name.group, "%s", beat->group);
    (void)snprintf(m->name.id, sizeof m->name.id, "%s", beat->member);
    list_push_back(&members->list, &m->link);
    list_push_back(&s->consumer->share_members, &m->all);
    members->count++;
}

void share_members_init(struct share_members *members)
{
    *members = (struct share_members){0};
    list_init(&members->list);
}

void share_members_note_heartbeat(struct service *s, struct share_members *members, const struct coordinator_beat *beat)
{
    if (beat->share != SHARE_MEMBER || beat->request.error != 0) {
        return;
    }
    struct share_member *m = find(members, beat);
    if (m == NULL && beat->epoch >= 0) {
        remember(s, members, beat);
    } else if (m != NULL && beat->epoch < 0) {
        forget(members, m);
    }
    if (members->closed) {
        share_members_close(members);
    }
}

void share_members_close(struct share_members *members)
{
    members->closed = true;
    list_for_each_safe (pos, &members->list) {
        struct share_member *m = list_entry(pos, struct share_member, link);
        tell_coordinator(m->service, &m->name);
        forget(members, m);
    }
}

/* Some are left only after a simulated crash, which has freed their connections. */
void share_members_free(struct service *s)
{
    list_for_each_safe (pos, &s->consumer->share_members) {
        free(list_entry(pos, struct share_member, all));
    }
}
