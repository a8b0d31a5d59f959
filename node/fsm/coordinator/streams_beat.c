/* StreamsGroupHeartbeat: the steps in which it differs from ConsumerGroupHeartbeat (managed_beat.c). */
#include <stdlib.h>
#include <sys/param.h>

#include "node/fsm/coordinator/streams.h"

typedef struct kafka_streams_group_heartbeat_request_tasks claimed_tasks;

static int refuse(struct coordinator_beat *b, int error, const char *text)
{
    b->text = text;
    return error;
}

int streams_check_type(struct coordinator *c, struct coordinator_beat *b, struct live_group **g)
{
    const struct saved_group *saved = *g != NULL ? NULL : consumer_groups_find(c->fsm, b->group);
    bool streams = *g != NULL ? (*g)->streams.topology != NULL : saved != NULL && saved->topology != NULL;
    bool in_use = *g != NULL ? (*g)->managed || (*g)->n_members > 0 : saved != NULL && saved->managed;

    if (b->streams == NULL) {
        return streams ? refuse(b, ERR_GROUP_NOT_FOUND, "this is a streams group: use another group id, or delete it")
                       : 0;
    }
    if (in_use && !streams) {
        return refuse(b, ERR_GROUP_NOT_FOUND,
                      "this is not a streams group. A classic group can become one once its members have left or "
                      "their sessions have expired");
    }
    /* A group that has only offsets, as after a restore or a promotion, tells its former members to join again. */
    if (*g == NULL && saved == NULL) {
        return b->epoch == 0 ? 0 : ERR_GROUP_NOT_FOUND;
    }
    return b->epoch == 0 ? coordinator_get(c, b->group, b->request.host, g) : 0;
}

void streams_note_shutdown(const struct coordinator_beat *b, const struct live_member *m)
{
    if (b->streams->message->shutdown_application && m->group->streams.shutdown_by == NULL) {
        m->group->streams.shutdown_by = blob_acquire(m->info.id);
        m->group->unsaved = true;
    }
}

static int update_profile(const streams_request *from, struct blob **profile)
{
    struct blob *updated = NULL;
    streams_request merged;
    struct arena arena;
    int rv;

    arena_init(&arena, KAFKA_ARENA_SIZE_MAX);
    rv = streams_profile_decode(*profile, &arena, &merged);
    if (from->user_endpoint != NULL) {
        merged.user_endpoint = from->user_endpoint;
    }
    if (from->client_tags_count >= 0) {
        merged.client_tags = from->client_tags;
        merged.client_tags_count = from->client_tags_count;
    }
    rv = rv == 0 ? streams_request_encode(&merged, &updated) : rv;
    if (rv == 0) {
        group_set_blob(profile, updated);
    }
    blob_release(updated);
    arena_close(&arena);
    return rv;
}

int streams_describe_sender(const struct coordinator_beat *b, struct managed_member *m)
{
    const streams_request *from = b->streams->message;
    struct kafka_string process =
        m->process == NULL ? kafka_string("") : (struct kafka_string){m->process->data, (int32_t)m->process->size};

    if (b->epoch == 0) {
        m->topology_epoch = b->streams->topology->epoch;
    }
    if (from->process_id.length > 0 && !kafka_string_equal(from->process_id, process)) {
        if (b->epoch != 0) {
            return ERR_FENCED_MEMBER_EPOCH; /* the other process may hold its tasks too, so it must drop them first */
        }
        m->process = blob_new(from->process_id.data, (size_t)from->process_id.length);
        if (m->process == NULL) {
            return ERR_NOMEM;
        }
    }
    return from->user_endpoint != NULL || from->client_tags_count >= 0 ? update_profile(from, &m->profile) : 0;
}

/* ---- what the member has ----------------------------------------------------------------------------------------- */

/* A task that its topics have lost is valid as long as the member is giving it up. */
static bool is_valid(const struct live_member *member, uint32_t subtopology, const struct part *task)
{
    const struct live_streams *s = &member->group->streams;
    const struct managed_member *m = &member->info.managed;

    if (s->layout == NULL || streams_layout_of(s->layout)->status != STREAMS_READY) {
        return true;
    }
    return subtopology != STREAMS_NONE &&
           ((uint32_t)part_number(task) < streams_task_count(s->topology, s->layout, subtopology) ||
            part_set_find(m->assigned, task) != NULL || part_set_find(m->revoking, task) != NULL ||
            part_set_find(m->standby_assigned, task) != NULL || part_set_find(m->standby_revoking, task) != NULL);
}

static int read_tasks(const struct live_member *m, const claimed_tasks *items, int32_t n_items, struct blob **out)
{
    struct part *tasks;
    size_t n = 0;
    int rv = 0;

    for (int32_t i = 0; i < n_items; i++) {
        n += (size_t)items[i].partitions_count;
    }
    if (n > STREAMS_TASKS_MAX) {
        return ERR_INVALID;
    }
    tasks = calloc(n + 1, sizeof *tasks);
    if (tasks == NULL) {
        return ERR_NOMEM;
    }
    n = 0;
    for (int32_t i = 0; i < n_items; i++) {
        uint32_t subtopology = streams_find_subtopology(m->group->streams.topology, items[i].subtopology_id);
        for (int32_t k = 0; k < items[i].partitions_count; k++, n++) {
            tasks[n] = streams_task(subtopology, items[i].partitions[k]);
            rv = is_valid(m, subtopology, &tasks[n]) ? rv : ERR_INVALID;
        }
    }
    rv = rv == 0 ? part_set_new(tasks, n, out) : rv;
    free(tasks);
    return rv;
}

/* The epoch before counts too if the member holds nothing that it should not: then only our answer was lost. */
static bool is_retry(const struct managed_member *m, const struct claim *claim)
{
    uint32_t standbys =
        part_set_common(claim->standbys, m->standby_assigned) + part_set_common(claim->standbys, m->assigned);

    return m->epoch > 0 && claim->epoch == m->previous_epoch && claim->given &&
           part_set_within(claim->set, m->assigned) && standbys == part_set_count(claim->standbys);
}

int streams_check_beat(const struct coordinator *c, struct coordinator_beat *b, const struct live_group *g,
                       const struct live_member *m, struct topic_table *topics, struct claim *claim)
{
    const streams_request *from = b->streams->message;
    const struct streams_topology *own = b->streams->topology;
    const struct streams_topology *t = g != NULL && g->streams.topology != NULL ? g->streams.topology : own;
    int rv;

    if (b->epoch == 0 && own->epoch >= t->epoch && !blob_equal(own->encoded, t->encoded)) {
        return refuse(b, ERR_INVALID,
                      "the group has another topology. To change it and keep the offsets, stop all instances, and run "
                      "the new version once with group.protocol=classic");
    }
    if ((g == NULL || g->streams.topology == NULL) && coordinator_topology_bytes(c) >= c->config.topology_bytes_max) {
        return refuse(b, ERR_GROUP_FULL,
                      "the coordinator of this group has no memory left for another topology: delete unused streams "
                      "groups with \"cairn group delete\", or raise memory.max.bytes");
    }
    rv = managed_find_shared_topics(g, &b->request, t->names, topics);
    *claim = (struct claim){.given = b->owned_given, .epoch = b->epoch};
    if (rv != 0 || b->epoch == 0) {
        return rv;
    }
    rv = read_tasks(m, from->active_tasks, from->active_tasks_count, &claim->set);
    rv = rv == 0 ? read_tasks(m, from->standby_tasks, from->standby_tasks_count, &claim->standbys) : rv;
    if (rv != 0) {
        return refuse(b, rv, rv == ERR_INVALID ? "the member claims a task that the topology does not have" : NULL);
    }
    b->epoch_out = m->info.managed.epoch; /* for the text of the error */
    return b->epoch == m->info.managed.epoch || is_retry(&m->info.managed, claim) ? 0 : ERR_FENCED_MEMBER_EPOCH;
}

/* ---- the answer -------------------------------------------------------------------------------------------------- */

static void fill_status(const struct coordinator *c, struct coordinator_beat *b, const struct live_member *member)
{
    const struct managed_member *m = &member->info.managed;
    struct live_streams *group = &member->group->streams;
    enum streams_status status = streams_layout_of(group->layout)->status;
    struct streams_beat *s = b->streams;

    s->group_topology = streams_topology_acquire(group->topology);
    s->layout = blob_acquire(group->layout);
    s->shutdown_by = blob_acquire(group->shutdown_by);
    s->stale = m->topology_epoch < group->topology->epoch;
    s->delayed = c->now_ms < group->delay_end_ms;
    s->creates = status == STREAMS_MISSING_INTERNAL_TOPICS && c->now_ms >= group->create_ms;
    if (s->creates) {
        group->create_ms = c->now_ms + STREAMS_CREATE_MS;
    }
    /* Never while source topics are missing: Kafka Streams waits for them for two intervals, and then ends. */
    if (status == STREAMS_READY && m->revoking == NULL && m->standby_revoking == NULL &&
        (member->group->replan || !managed_has_target(m))) {
        b->interval_ms = MIN(b->interval_ms, CONSUMER_WAITING_INTERVAL_MS);
    }
}

int streams_step(struct coordinator *c, struct coordinator_beat *b, struct live_member *member,
                 const struct topic_table *topics, const struct claim *claim)
{
    const streams_request *from = b->streams->message;
    struct managed_member *m = &member->info.managed;
    struct live_group *g = member->group;
    struct blob *active;
    struct blob *standby;
    int rv;

    if (b->epoch == 0) { /* it has nothing, and may now belong to a process that holds its former tasks */
        managed_replace(member, &m->assigned, NULL);
        managed_replace(member, &m->standby_assigned, NULL);
        member->joined_ms = c->now_ms;
    }
    member->heard_ms = c->now_ms;
    active = blob_acquire(m->assigned);
    standby = blob_acquire(m->standby_assigned);
    streams_note_shutdown(b, member);
    streams_note_offsets(g, from->task_offsets, from->task_offsets_count, &member->task_offsets);
    streams_note_offsets(g, from->task_end_offsets, from->task_end_offsets_count, &member->task_ends);
    g->replan |= g->streams.standbys != b->streams->standbys || g->members_changed;
    g->streams.standbys = b->streams->standbys;
    rv = streams_set_topics(g, topics);
    rv = rv == 0 ? managed_plan(c, g) : rv;
    rv = rv == 0 ? streams_reconcile(member, claim) : rv;
    managed_touch(c, member, m->revoking != NULL || m->standby_revoking != NULL);
    b->epoch_out = m->epoch;
    /* After a failed request, a member lists its tasks again. So a lost answer is repeated. */
    b->assignment_given =
        b->epoch != m->epoch || !blob_equal(active, m->assigned) || !blob_equal(standby, m->standby_assigned) ||
        (claim->given && (!blob_equal(claim->set, m->assigned) || !blob_equal(claim->standbys, m->standby_assigned)));
    blob_release(active);
    blob_release(standby);
    if (rv == 0) {
        b->assignment = blob_acquire(m->assigned);
        b->streams->standby_assignment = blob_acquire(m->standby_assigned);
        fill_status(c, b, member);
    }
    return rv;
}

/* Whatever changes an endpoint or its tasks is saved, so the count of saves serves as their epoch. */
int streams_fill_endpoints(const struct live_group *g, const struct coordinator_beat *b)
{
    struct streams_beat *s = b->streams;

    s->endpoint_epoch = (int32_t)(g->sequence & INT32_MAX);
    if (b->epoch != 0 && s->message->endpoint_information_epoch == s->endpoint_epoch) {
        return 0;
    }
    s->hosts = calloc(g->n_members, sizeof *s->hosts);
    if (s->hosts == NULL) {
        return ERR_NOMEM;
    }
    list_for_each (pos, &g->members) {
        const struct managed_member *m = &list_entry(pos, struct live_member, link)->info.managed;
        s->hosts[s->n_hosts++] = (struct streams_host){blob_acquire(m->profile), blob_acquire(m->assigned),
                                                       blob_acquire(m->standby_assigned)};
    }
    return 0;
}

void streams_beat_release(struct streams_beat *s)
{
    if (s == NULL) {
        return;
    }
    for (uint32_t i = 0; i < s->n_hosts; i++) {
        blob_release(s->hosts[i].profile);
        blob_release(s->hosts[i].active);
        blob_release(s->hosts[i].standby);
    }
    free(s->hosts);
    streams_topology_release(s->topology);
    streams_topology_release(s->group_topology);
    blob_release(s->layout);
    blob_release(s->standby_assignment);
    blob_release(s->shutdown_by);
    *s = (struct streams_beat){.message = s->message};
}
