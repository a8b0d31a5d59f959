#include "node/service/admin/service_undelete.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <sys/param.h>

#include "node/fsm/metadata/name_history.h"
#include "node/fsm/metadata/offsets_topic.h"
#include "node/service/admin/admin_internal.h"
#include "node/service/admin/mirror_ownership.h"
#include "node/service/admin/topic_denials.h"

#define LEADERS_WAIT_MS 4000u /* the partitions have kept their leaders, so only a failure makes it wait */

int64_t service_purge_time_ms(const struct service *s, const struct metadata_topic *t)
{
    return control_purge_time_ms(service_control(s), t);
}

static bool is_chosen(const struct service_undelete *u, const struct metadata_topic *t)
{
    char id[UUID_TEXT_SIZE];

    return strcmp(t->name, u->topic.name) == 0 && (u->id[0] == '\0' || strcasecmp(uuid_format(&t->id, id), u->id) == 0);
}

/* *@id points into *@chosen, which is in the metadata. */
static int choose(struct service_undelete *u, const struct metadata_topic **chosen, ProtobufCBinaryData *id)
{
    const struct metadata_fsm *m = service_metadata(u->topic.service);
    size_t n = 0;

    list_for_each (pos, metadata_fsm_restorable_topics(m)) {
        struct metadata_topic *t = list_entry(pos, struct metadata_topic, link);

        if (is_chosen(u, t)) {
            *id = (ProtobufCBinaryData){sizeof t->id.bytes, t->id.bytes};
            *chosen = t;
            n++;
        }
    }
    if (n == 0) {
        snprintf(u->topic.text, sizeof u->topic.text,
                 "there is no deleted topic \"%.100s\"%s: it was not deleted, or has been purged; see cairn topic "
                 "list --deleted",
                 u->topic.name, u->id[0] != '\0' ? " with this id" : "");
        return ERR_UNKNOWN_TOPIC;
    }
    if (n > 1) {
        snprintf(
            u->topic.text, sizeof u->topic.text,
            "%zu deleted topics are named \"%.120s\": choose one by its id (--id), from cairn topic list --deleted", n,
            u->topic.name);
        return ERR_INVALID;
    }
    return 0;
}

static void propose(struct service_topic *t, Cairn__Command__MetadataCommand *command,
                    void (*done)(struct cluster_proposal *, int, const struct metadata_reply *))
{
    t->proposal.done = done;
    t->proposal.timeout_ms = service_topic_timeout_ms(t);
    cluster_propose(service_cluster(t->service), command, &t->proposal);
}

/* @known runs when the metadata is current. */
static void begin(struct service *s, const struct service_context *ctx, struct service_topic *t,
                  void (*known)(struct cluster_barrier *, int))
{
    service_topic_begin(s, ctx, t);
    if (service_topic_authorize(t, ACL_DELETE)) {
        t->deadline_ms = env_now_ms(s->env) + service_topic_timeout_ms(t);
        t->barrier.done = known;
        t->barrier.timeout_ms = service_topic_timeout_ms(t);
        cluster_barrier(service_cluster(s), &t->barrier);
    }
}

/* ---- undelete -----------------------------------------------------------------------------------------------------
 */

static int check_name(struct service_undelete *u, const struct metadata_topic *deleted, const char *name)
{
    struct service_topic *t = &u->topic;
    const struct metadata_fsm *m = service_metadata(t->service);
    int rv = service_authorize_as(t->service, t->ctx, ACL_CREATE, ACL_TOPIC, name);

    if (rv == 0 && strcmp(name, t->name) != 0) { /* the new name may have other readers */
        rv = service_authorize_as(t->service, t->ctx, ACL_READ, ACL_TOPIC, t->name);
    }
    if (rv == 0) {
        rv = mirror_check_new_name(m, name, false, t->text);
    }
    if (rv == 0) {
        rv = service_topic_check_schedule_undelete(t, deleted, name);
    }
    if (rv == 0 && offsets_topic_owns_name(m, name)) {
        snprintf(t->text, sizeof t->text, "topic \"" OFFSETS_TOPIC_NAME "\" is built in: choose another name (--as)");
        return ERR_TOPIC_EXISTS;
    }
    if (rv == 0 && !u->replace && metadata_fsm_topic_named(m, name) != NULL) {
        snprintf(
            t->text, sizeof t->text,
            "another topic is named \"%.150s\" now: delete that one (--replace), or undelete under a new name (--as)",
            name);
        return ERR_TOPIC_EXISTS;
    }
    if (rv == 0 && topic_loses_denial(t->service, metadata_fsm_access(m), t->name, name, t->text)) {
        return ERR_REFUSED;
    }
    return rv;
}

/* The command deletes whichever topic has the name when it is applied, so the permission is needed even if none has. */
static int prepare_replace(struct service_topic *t, Cairn__Command__MetadataCommand *command)
{
    const struct metadata_fsm *m = service_metadata(t->service);
    const char *name = command->undelete_topic->name;
    const struct metadata_topic *other = metadata_fsm_topic_named(m, name);
    int rv = service_authorize_as(t->service, t->ctx, ACL_DELETE, ACL_TOPIC, name);

    if (rv == 0) {
        rv = service_topic_check_deletion_enabled(t);
    }
    if (rv == 0 && other != NULL) {
        rv = service_topic_use_quota(t, other->n_partitions);
    }
    command->undelete_topic->replace_ms = service_wall_ms(t->service);
    return rv;
}

static bool follows_other(const struct metadata_fsm *m, const Cairn__Command__UndeleteTopic *undelete)
{
    const struct uuid *last = name_history_last_topic(m, undelete->name);

    return last != NULL && memcmp(last->bytes, undelete->topic_id.data, sizeof last->bytes) != 0;
}

/* The topic is back, whether or not this node has seen it with all its leaders. */
static void leaders_awaited(struct service_wait *wait, int error)
{
    service_topic_finish(container_of(wait, struct service_topic, leaders), 0, NULL);
}

static void undelete_done(struct cluster_proposal *proposal, int error, const struct metadata_reply *reply)
{
    struct service_undelete *u = container_of(proposal, struct service_undelete, topic.proposal);

    if (error != 0) {
        service_topic_finish(&u->topic, error, reply == NULL ? NULL : reply->text);
        return;
    }
    u->deleted_other = reply->value != 0;
    u->follows_other |= u->deleted_other;
    u->topic.topic_id = reply->topic_id;
    u->topic.deadline_ms = MIN(u->topic.deadline_ms, env_now_ms(u->topic.service->env) + LEADERS_WAIT_MS);
    service_topic_await_leaders(&u->topic, leaders_awaited);
}

static void undelete_known(struct cluster_barrier *barrier, int error)
{
    struct service_undelete *u = container_of(barrier, struct service_undelete, topic.barrier);
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__UndeleteTopic body = CAIRN__COMMAND__UNDELETE_TOPIC__INIT;
    const struct metadata_topic *deleted = NULL;

    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_UNDELETE_TOPIC;
    command.undelete_topic = &body;
    body.name = (char *)(uintptr_t)(u->new_name[0] != '\0' ? u->new_name : u->topic.name);
    if (error == 0) {
        error = choose(u, &deleted, &body.topic_id);
    }
    if (error == 0) {
        error = check_name(u, deleted, body.name);
    }
    if (error == 0 && u->replace) {
        error = prepare_replace(&u->topic, &command);
    }
    if (error == 0) {
        u->follows_other = follows_other(service_metadata(u->topic.service), &body);
        propose(&u->topic, &command, undelete_done);
    } else {
        service_topic_finish(&u->topic, error, NULL);
    }
}

void service_undelete_topic(struct service *s, const struct service_context *ctx, struct service_undelete *u)
{
    begin(s, ctx, &u->topic, undelete_known);
}

/* ---- purge --------------------------------------------------------------------------------------------------------
 */

static void purge_known(struct cluster_barrier *barrier, int error)
{
    struct service_undelete *u = container_of(barrier, struct service_undelete, topic.barrier);
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__PurgeTopics body = CAIRN__COMMAND__PURGE_TOPICS__INIT;
    const struct metadata_topic *deleted;
    ProtobufCBinaryData id;

    if (error == 0) {
        error = choose(u, &deleted, &id);
    }
    if (error == 0) {
        command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_PURGE_TOPICS;
        body.topic_ids = &id;
        body.n_topic_ids = 1;
        command.purge_topics = &body;
        propose(&u->topic, &command, service_topic_deleted);
    } else {
        service_topic_finish(&u->topic, error, NULL);
    }
}

void service_purge_topic(struct service *s, const struct service_context *ctx, struct service_undelete *u)
{
    begin(s, ctx, &u->topic, purge_known);
}
