/* Administrators' requests about consumer groups: list, describe, delete. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/fsm/coordinator/streams_topology.h"
#include "node/native/native_group.h"

#define TASK_NAMES_MAX_BYTES (64u << 20) /* in one response; the largest streams group needs 9 MiB */

/* ---- list ------------------------------------------------------------------------------------------------------- */

struct list_groups_request {
    struct native_request request;
    struct service_list_groups list;
};

static void list_groups_free(struct native_request *request)
{
    struct list_groups_request *r = container_of(request, struct list_groups_request, request);
    service_list_groups_close(&r->list);
    free(r);
}

static void listed(struct service_list_groups *l)
{
    struct list_groups_request *r = container_of(l, struct list_groups_request, list);
    Cairn__Native__ListGroupsResponse response = CAIRN__NATIVE__LIST_GROUPS_RESPONSE__INIT;
    size_t n = 0;
    void *block = NULL;
    void **summaries;

    if (l->error != 0) {
        native_fail(&r->request, l->error, NULL);
        return;
    }
    for (uint32_t i = 0; l->groups != NULL && i < l->groups->n; i++) {
        n += l->groups->calls[i].op.u.list.n_groups;
    }
    summaries = group_messages_new(n, sizeof(Cairn__Native__GroupSummary), &block);
    if (summaries == NULL) {
        native_fail(&r->request, ERR_NOMEM, NULL);
        return;
    }
    for (uint32_t i = 0; l->groups != NULL && i < l->groups->n; i++) {
        const struct coordinator_list *list = &l->groups->calls[i].op.u.list;
        for (uint32_t k = 0; k < list->n_groups; k++) {
            Cairn__Native__GroupSummary *summary = summaries[response.n_groups++];
            cairn__native__group_summary__init(summary);
            summary->group = group_text(list->groups[k].id);
            summary->protocol_type = group_text(list->groups[k].protocol_type);
            summary->managed = list->groups[k].managed;
            summary->state = (char *)(uintptr_t)coordinator_state_name(list->groups[k].state);
        }
    }
    response.covered = l->covered;
    response.groups = (Cairn__Native__GroupSummary **)summaries;
    native_answer(&r->request, 0, &response.base, NULL);
    free(block);
}

/* Turn state names into bits. An unknown name must match nothing, so it becomes the bit of DEAD, which no existing
 * group has. */
static uint32_t states_of(char *const *names, size_t n)
{
    uint32_t states = 0;
    for (size_t i = 0; i < n; i++) {
        enum coordinator_state state = COORDINATOR_EMPTY;
        while (state != COORDINATOR_DEAD && strcmp(names[i], coordinator_state_name(state)) != 0) {
            state++;
        }
        states |= 1u << state;
    }
    return states;
}

int native_list_groups(struct native_session *session, struct native_call *call)
{
    const Cairn__Native__ListGroupsRequest *m = native_message(call);
    struct list_groups_request *r = native_request_new(session, call, sizeof *r);

    if (r == NULL) {
        return ERR_NOMEM;
    }
    r->request.free = list_groups_free;
    r->request.long_answer = m->long_answer;
    r->list.states = states_of(m->states, m->n_states);
    r->list.done = listed;
    service_list_groups(session->service, &r->request.ctx, &r->list);
    return 0;
}

/* ---- describe --------------------------------------------------------------------------------------------------- */

static int name_tasks(const struct streams_topology *t, const struct blob *set, struct arena *arena, char ***names,
                      size_t *n)
{
    void *memory = NULL;
    int rv = arena_alloc(arena, part_set_count(set), sizeof **names, &memory);

    *names = (char **)memory;
    for (uint32_t i = 0; rv == 0 && i < part_set_count(set); i++) {
        const char *id = t->subtopologies[streams_subtopology_of(part_set_at(set, i))].id;
        size_t size = strlen(id) + sizeof "_-2147483648";
        rv = arena_alloc(arena, 1, size, &memory);
        if (rv == 0) {
            (void)snprintf(memory, size, "%s_%d", id, part_number(part_set_at(set, i)));
            (*names)[(*n)++] = memory;
        }
    }
    return rv;
}

static int fill_tasks(const struct streams_topology *t, const struct managed_member *m, struct arena *arena,
                      Cairn__Native__MemberTasks **out)
{
    void *memory = NULL;
    int rv = arena_alloc(arena, 1, sizeof **out, &memory);
    Cairn__Native__MemberTasks *tasks = memory;

    if (rv != 0) {
        return rv;
    }
    cairn__native__member_tasks__init(tasks);
    tasks->process = group_text(m->process);
    *out = tasks;
    rv = name_tasks(t, m->assigned, arena, &tasks->active_tasks, &tasks->n_active_tasks);
    return rv != 0 ? rv : name_tasks(t, m->standby_assigned, arena, &tasks->standby_tasks, &tasks->n_standby_tasks);
}

static int fill_members(const struct coordinator_describe *describe, struct arena *arena, void **members)
{
    int rv = 0;

    for (uint32_t k = 0; rv == 0 && k < describe->n_members; k++) {
        const struct coordinator_described *from = &describe->members[k];
        Cairn__Native__DescribedMember *member = members[k];
        cairn__native__described_member__init(member);
        member->member = group_text(from->info.id);
        member->instance = group_text(from->info.instance);
        member->client_id = group_text(from->info.client_id);
        member->client_host = group_text(from->info.client_host);
        member->managed = !from->classic;
        member->metadata = group_bytes(from->metadata);
        member->assignment = group_bytes(from->info.assignment);
        if (describe->topology != NULL) {
            rv = fill_tasks(describe->topology, &from->info.managed, arena, &member->tasks);
        }
    }
    return rv;
}

static void described(struct service_groups *g)
{
    struct group_request *r = group_request_of(g);
    struct native_session *session = r->request.session;
    Cairn__Native__DescribeGroupsResponse response = CAIRN__NATIVE__DESCRIBE_GROUPS_RESPONSE__INIT;
    size_t n = 0;
    void *block = NULL;
    void *member_block = NULL;
    void **groups = group_messages_new(g->n, sizeof(Cairn__Native__GroupDescription), &block);
    void **members;
    struct arena arena;

    arena_init(&arena, TASK_NAMES_MAX_BYTES);
    for (uint32_t i = 0; i < g->n; i++) {
        n += g->calls[i].op.u.describe.n_members;
    }
    members = group_messages_new(n, sizeof(Cairn__Native__DescribedMember), &member_block);
    if (groups == NULL || members == NULL) {
        native_fail(&r->request, ERR_NOMEM, NULL);
        goto out;
    }
    for (uint32_t i = 0; i < g->n; i++) {
        const struct coordinator_describe *describe = &g->calls[i].op.u.describe;
        Cairn__Native__GroupDescription *group = groups[i];
        cairn__native__group_description__init(group);
        group->group = (char *)(uintptr_t)describe->group;
        group->error = (uint32_t)describe->request.error;
        group->coordinator_node = service_coordinator_of(session->service, describe->group);
        if (group->error == 0) {
            group->error = (uint32_t)fill_members(describe, &arena, members);
        }
        if (group->error != 0) {
            continue;
        }
        group->state = (char *)(uintptr_t)coordinator_state_name(describe->state);
        group->protocol_type = group_text(describe->protocol_type);
        group->protocol = group_text(describe->protocol);
        group->leader = group_text(describe->leader);
        group->managed = describe->managed;
        group->generation = describe->generation;
        group->n_members = describe->n_members;
        group->members = (Cairn__Native__DescribedMember **)members;
        members += describe->n_members;
    }
    response.n_groups = g->n;
    response.groups = (Cairn__Native__GroupDescription **)groups;
    native_answer(&r->request, 0, &response.base, NULL);
out:
    arena_close(&arena);
    free(member_block);
    free(block);
}

int native_describe_groups(struct native_session *session, struct native_call *call)
{
    const Cairn__Native__DescribeGroupsRequest *m = native_message(call);
    struct group_request *r;
    if (m->n_groups == 0) {
        return ERR_MALFORMED;
    }
    r = group_request_new(session, call, (uint32_t)m->n_groups, COORDINATOR_DESCRIBE);
    if (r == NULL) {
        return ERR_NOMEM;
    }
    r->request.long_answer = m->long_answer;
    for (size_t i = 0; i < m->n_groups; i++) {
        r->groups->calls[i].op.u.describe.group = m->groups[i];
    }
    group_request_ask(r, described);
    return 0;
}

/* ---- delete ----------------------------------------------------------------------------------------------------- */

static void deleted(struct service_groups *g)
{
    struct group_request *r = group_request_of(g);
    Cairn__Native__DeleteGroupsResponse response = CAIRN__NATIVE__DELETE_GROUPS_RESPONSE__INIT;
    void *block = NULL;
    void **results = group_messages_new(g->n, sizeof(Cairn__Native__GroupResult), &block);

    if (results == NULL) {
        native_fail(&r->request, ERR_UNKNOWN_OUTCOME, NULL);
        return;
    }
    for (uint32_t i = 0; i < g->n; i++) {
        Cairn__Native__GroupResult *result = results[i];
        cairn__native__group_result__init(result);
        result->group = (char *)(uintptr_t)g->calls[i].op.u.del.group;
        result->error = (uint32_t)service_group_error(&g->calls[i]);
    }
    response.n_groups = g->n;
    response.groups = (Cairn__Native__GroupResult **)results;
    native_answer(&r->request, 0, &response.base, NULL);
    free(block);
}

int native_delete_groups(struct native_session *session, struct native_call *call)
{
    const Cairn__Native__DeleteGroupsRequest *m = native_message(call);
    struct group_request *r;
    if (m->n_groups == 0) {
        return ERR_MALFORMED;
    }
    r = group_request_new(session, call, (uint32_t)m->n_groups, COORDINATOR_DELETE);
    if (r == NULL) {
        return ERR_NOMEM;
    }
    for (size_t i = 0; i < m->n_groups; i++) {
        r->groups->calls[i].op.u.del.group = m->groups[i];
    }
    group_request_ask(r, deleted);
    return 0;
}
