/* The job that brings the committed offsets of each topic's retention.hold.groups, and those of a group in its retry
 * topic, to the partitions that this node leads (node/shard/hold/retention_hold.h). A round takes one topic and one
 * group after the other. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/fsm/metadata/queue_rules.h"
#include "node/fsm/metadata/topic_config.h"
#include "node/service/consumer/service_group.h"
#include "node/service/service_internal.h"
#include "node/service/service_view.h"
#include "node/service/task/job.h"
#include "node/service/task/peer.h"
#include "node/shard/hold/retention_hold.h"
#include "proto/native/cluster.pb-c.h"

#define PAUSE_MS 5000

/* ---- on the coordinator's node ---- */

static void offsets_fetched(struct task *t, void *data)
{
    const struct coordinator_fetch *f = &((const struct coordinator_op *)data)->u.fetch;
    Cairn__Cluster__TopicOffsets m = *(Cairn__Cluster__TopicOffsets *)((struct peer_request *)t->state)->message;
    const struct metadata_topic *topic = metadata_fsm_topic(service_metadata(t->service), (void *)m.topic_id.data);

    if (f->request.error != 0 || topic == NULL) {
        peer_respond_error(t, f->request.error != 0 ? f->request.error : ERR_UNKNOWN_TOPIC);
        return;
    }
    m.exists = f->known;
    m.share = f->share;
    m.committed = task_alloc(t, topic->n_partitions, sizeof *m.committed);
    if (m.committed == NULL) {
        return;
    }
    for (m.n_committed = 0; m.n_committed < topic->n_partitions; m.n_committed++) {
        m.committed[m.n_committed] = -1;
    }
    for (const struct coordinator_part *part = f->parts; part != NULL && part < f->parts + f->n_parts; part++) {
        if (uuid_equal(&part->topic, &topic->id) && (uint32_t)part->partition < topic->n_partitions) {
            m.committed[part->partition] = part->offset;
        }
    }
    Cairn__Cluster__GroupResume resume;
    if (m.resume != NULL) {
        resume = *m.resume;
        resume.reset_ms = f->reset_ms;
        resume.history_offsets = f->history->offsets;
        resume.history_ms = f->history->times_ms;
        resume.n_history_offsets = resume.n_history_ms = COMMITS_KEPT;
        m.resume = &resume;
    }
    peer_respond(t, &m);
}

/* The fetch is linearizable, so a coordinator that was deposed returns no offsets. */
void hold_handle_offsets(struct task *t, void *data)
{
    const Cairn__Cluster__TopicOffsets *request = data;

    if (request->topic_id.len != sizeof(struct uuid)) {
        peer_respond_error(t, ERR_MALFORMED);
        return;
    }
    struct coordinator_part *part = task_alloc(t, 1, sizeof *part);
    struct commit_history *history = task_alloc(t, 1, sizeof *history);
    if (part == NULL || history == NULL) {
        return;
    }
    memcpy(&part->topic, request->topic_id.data, sizeof part->topic);
    if (request->resume != NULL) {
        part->partition = (int32_t)request->resume->partition;
        request->resume->asked_ms = service_wall_ms(t->service);
    }
    const struct coordinator_fetch fetch = {
        .group = request->group, .all = true, .history_in = part, .history = history};
    task_on_coordinator(t, "", &(struct coordinator_op){.verb = COORDINATOR_FETCH, .u.fetch = fetch}, offsets_fetched);
}

/* ---- on the leader's node ---- */

/* Every group with retries has such a topic, so these are visited only as often as retention runs, and after a change
 * of the metadata, which may have shortened it. */
struct retry_visits {
    uint64_t next_ms;
    uint64_t revision;
};

struct hold_round {
    struct held_topic {
        struct uuid id;
        bool of_retries;
    } *topics; /* those that are left, the present one last */
    uint32_t n_topics;
    char groups[TOPIC_CONFIG_VALUE_MAX_BYTES + 1]; /* of the present topic */
    char *rest;                                    /* those after the present group */
    struct hold_offsets offsets;
};

static void hold_round_check(const struct task *t)
{
    const struct hold_round *r = t->state;

    assert(r->n_topics == 0 ? r->offsets.place == 0 : r->topics != NULL);
    assert(r->rest == NULL || (r->rest >= r->groups && r->rest < r->groups + sizeof r->groups));
}

static void hold_round_free(struct task *t)
{
    free(((struct hold_round *)t->state)->offsets.items);
}

static bool leads(const struct service *s, const struct metadata_partition *p)
{
    return service_leader_of(s, p->group, NULL) == service_self(s);
}

/* NULL: it was deleted. */
static const struct metadata_topic *present_topic(const struct task *t)
{
    const struct hold_round *r = t->state;

    assert(r->n_topics > 0);
    return metadata_fsm_topic(service_metadata(t->service), &r->topics[r->n_topics - 1].id);
}

/* Also after a failure: without the offsets of all of its groups, nothing can be deleted. */
static void end_topic(struct hold_round *r)
{
    r->n_topics--;
    r->offsets.place = 0;
}

static void offsets_delivered(struct task *t, void *data)
{
    struct hold_round *r = t->state;

    r->offsets.place++;
    if (r->offsets.last) {
        end_topic(r);
    }
}

static void offsets_received(struct task *t, struct peer_response *response)
{
    const Cairn__Cluster__TopicOffsets *m = response->message;
    const struct metadata_topic *topic = present_topic(t);
    struct hold_round *r = t->state;
    struct hold_offsets *offsets = &r->offsets;

    if (response->error != 0 && topic != NULL) {
        job_fail(t, "cannot read the offsets of group \"%s\": %s", offsets->group, err_text(response->error));
    }
    free(offsets->items);
    offsets->items = response->error == 0 && topic != NULL ? calloc(topic->n_partitions, sizeof *offsets->items) : NULL;
    if (offsets->items == NULL) {
        end_topic(r);
        return;
    }
    offsets->n = 0;
    for (uint32_t i = 0; i < topic->n_partitions && i < m->n_committed; i++) {
        if (leads(t->service, &topic->partitions[i])) {
            offsets->items[offsets->n++] = (struct hold_offset){topic->partitions[i].group, m->committed[i]};
        }
    }
    offsets->op.run = hold_offsets_run;
    task_on_each_shard(t, &offsets->op, NULL, offsets_delivered);
}

/* False: the topic has no groups any more. */
static bool take_next_group(struct hold_round *r, const struct metadata_topic *topic)
{
    r->offsets.of_retries = r->topics[r->n_topics - 1].of_retries;
    if (r->offsets.of_retries) {
        if (topic == NULL || queue_unfinished_hold(topic) != UNFINISHED_RETRIES) {
            return false;
        }
        (void)snprintf(r->groups, sizeof r->groups, "%.*s", (int)(strlen(topic->name) - strlen(QUEUE_RETRY_SUFFIX)),
                       topic->name);
        r->offsets.group = r->groups;
        r->offsets.last = true;
        return true;
    }
    if (r->offsets.place == 0) {
        if (topic == NULL || topic->rules.hold.list_id == 0) {
            return false;
        }
        r->offsets.list_id = topic->rules.hold.list_id;
        (void)snprintf(r->groups, sizeof r->groups, "%s", metadata_topic_config(topic, "retention.hold.groups"));
        r->rest = r->groups + strspn(r->groups, ",");
    }
    r->offsets.group = r->rest;
    r->rest += strcspn(r->rest, ",");
    while (*r->rest == ',') {
        *r->rest++ = '\0';
    }
    r->offsets.last = *r->rest == '\0';
    return true;
}

static void copy_offsets(struct task *t)
{
    Cairn__Cluster__TopicOffsets m = CAIRN__CLUSTER__TOPIC_OFFSETS__INIT;
    struct service *s = t->service;
    struct hold_round *r = t->state;

    if (r->n_topics == 0) {
        return;
    }
    job_repeat(t, 0, 0);
    if (!take_next_group(r, present_topic(t)) || service_internal_group(s, r->offsets.group) == 0) {
        end_topic(r); /* without coordinators, no group has committed anything yet */
        return;
    }
    uint32_t node = service_coordinator_of(s, r->offsets.group);
    if (node == 0 || !service_node_alive(s, node)) {
        job_fail(t, "group \"%s\" has no coordinator", r->offsets.group);
        end_topic(r);
        return;
    }
    m.group = (char *)(uintptr_t)r->offsets.group;
    m.topic_id = (ProtobufCBinaryData){sizeof(struct uuid), r->topics[r->n_topics - 1].id.bytes};
    task_call(t, &(struct peer_call){.name = PEER_TOPIC_OFFSETS, .request = &m, .node = node}, offsets_received);
}

static bool leads_any(const struct service *s, const struct metadata_topic *topic)
{
    for (uint32_t i = 0; i < topic->n_partitions; i++) {
        if (leads(s, &topic->partitions[i])) {
            return true;
        }
    }
    return false;
}

static void list_topics(struct task *t)
{
    const struct metadata_fsm *m = service_metadata(t->service);
    struct hold_round *r = t->state;
    struct retry_visits *visits = job_state(t);
    uint64_t now_ms = env_now_ms(t->service->env);
    bool visits_retries = now_ms >= visits->next_ms || visits->revision != metadata_fsm_revision(m);

    if (visits_retries) {
        visits->next_ms = now_ms + shards_retention_check_ms(cluster_shards(service_cluster(t->service)));
        visits->revision = metadata_fsm_revision(m);
    }
    r->topics = task_alloc(t, 2 * (size_t)metadata_fsm_topic_count(m), sizeof *r->topics);
    if (r->topics == NULL) {
        return;
    }
    list_for_each (pos, metadata_fsm_topics(m)) {
        const struct metadata_topic *topic = list_entry(pos, struct metadata_topic, link);
        bool has_retries = visits_retries && queue_unfinished_hold(topic) == UNFINISHED_RETRIES;

        if (has_retries && leads_any(t->service, topic)) {
            r->topics[r->n_topics++] = (struct held_topic){topic->id, true};
        }
        if (topic->rules.hold.list_id != 0 && leads_any(t->service, topic)) {
            r->topics[r->n_topics++] = (struct held_topic){topic->id, false};
        }
    }
}

const struct job_kind retention_hold_job = {
    .name = "retention_hold",
    .steps = (const struct job_step[]){{"list_topics", list_topics}, {"copy_offsets", copy_offsets}, {0}},
    .pause_ms = PAUSE_MS,
    .instance.size = sizeof(struct retry_visits),
    .round = {.size = sizeof(struct hold_round), .free = hold_round_free, .check = hold_round_check},
};
