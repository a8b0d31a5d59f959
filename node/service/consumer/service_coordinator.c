/* Finds a group's coordinator, and creates the internal groups when a coordinator is first needed. */
#include <stdlib.h>
#include <string.h>

#include "node/fsm/metadata/cluster_config.h"
#include "node/fsm/metadata/offsets_topic.h"
#include "node/service/service_ids.h"
#include "node/service/consumer/consumer_internal.h"
#include "node/service/task/task.h"

/* between attempts, because each one is a barrier of the metadata group and costs an entry */
#define CREATE_AGAIN_MS 500
/* longest wait for a leader of existing internal groups; clients ask again, and their other requests wait meanwhile */
#define FIND_WAIT_MS 1000
#define SMALL_CLUSTER_COORDINATORS 16

uint32_t service_coordinator_of(const struct service *s, const char *group)
{
    uint64_t id = service_internal_group(s, group);
    return id == 0 ? 0 : service_leader_of(s, id, NULL);
}

static void answer(struct service_find_coordinator *f, int error)
{
    f->error = error;
    f->done(f);
}

static bool answer_if_known(struct service *s, struct service_find_coordinator *f)
{
    f->node = service_coordinator_of(s, f->group);
    if (f->node == 0) {
        return false;
    }
    f->address = service_address(s, f->ctx, f->node);
    answer(f, 0);
    return true;
}

/* ---- creating the internal groups -------------------------------------------------------------------------------- */

struct creation {
    struct task_op op;
    struct cluster_barrier barrier;
};

/* A large cluster needs many to spread the work. A small one gains nothing from them: the limits on groups and
 * transactional IDs are per coordinator, so its nodes would only risk four times the memory. */
static uint32_t coordinators_wanted(const struct metadata_fsm *m)
{
    if (cluster_config_if_set(m, CLUSTER_CONFIG_OFFSETS_PARTITIONS) != NULL) {
        return (uint32_t)cluster_config_number(m, CLUSTER_CONFIG_OFFSETS_PARTITIONS);
    }
    return metadata_fsm_nodes(m) > METADATA_MEMBERS_OLD_MAX ? METADATA_COORDINATORS_MAX : SMALL_CLUSTER_COORDINATORS;
}

/* The metadata is current now. Create the groups only if they really do not exist. */
static void create_known(struct task *t, void *unused)
{
    const struct metadata_fsm *m = service_metadata(t->service);
    Cairn__Command__MetadataCommand *command;

    if (metadata_fsm_coordinators(m) == NULL &&
        control_place_coordinators(service_control(t->service), coordinators_wanted(m), &command) == 0) {
        task_propose(t, command, SERVICE_FIND_TIMEOUT_MS, NULL);
        cairn__command__metadata_command__free_unpacked(command, NULL);
    }
}

static void barrier_done(struct cluster_barrier *barrier, int error)
{
    task_op_complete(&container_of(barrier, struct creation, barrier)->op, error == 0 ? create_known : NULL, NULL);
}

static void create_coordinators(struct service *s)
{
    static const struct task_kind kind = {.size = sizeof(struct creation)};
    uint64_t now_ms = env_now_ms(s->env);
    bool is_due = now_ms >= s->consumer->coordinators_again_ms && task_count(s, &kind) == 0;
    struct task *t = is_due ? task_new(s, &kind) : NULL;

    if (t != NULL) {
        struct creation *c = t->state;
        s->consumer->coordinators_again_ms = now_ms + CREATE_AGAIN_MS;
        c->barrier = (struct cluster_barrier){.done = barrier_done, .timeout_ms = SERVICE_FIND_TIMEOUT_MS};
        task_op_begin(t, &c->op, NULL);
        cluster_barrier(service_cluster(s), &c->barrier);
        task_when_idle(t, task_finish);
    }
}

void service_create_offsets_topic(struct service *s)
{
    if (offsets_topic_owns_name(service_metadata(s), OFFSETS_TOPIC_NAME)) {
        create_coordinators(s);
    }
}

/* ---- waiting ------------------------------------------------------------------------------------------------------------ */

static bool has_coordinator(struct service *s, struct service_wait *wait)
{
    if (metadata_fsm_coordinators(service_metadata(s)) == NULL) {
        create_coordinators(s); /* again, if an attempt has failed */
    }
    return service_coordinator_of(s, container_of(wait, struct service_find_coordinator, wait)->group) != 0;
}

static void coordinator_awaited(struct service_wait *wait, int error)
{
    struct service_find_coordinator *f = container_of(wait, struct service_find_coordinator, wait);

    if (error != 0 || !answer_if_known(f->service, f)) {
        answer(f, error != 0 ? error : ERR_LEADER_NOT_READY);
    }
}

void service_find_coordinator(struct service *s, const struct service_context *ctx, struct service_find_coordinator *f)
{
    bool exist = metadata_fsm_coordinators(service_metadata(s)) != NULL;
    service_enter(ctx);
    f->ctx = ctx;
    f->service = s;
    f->error = 0;
    f->node = 0;
    f->address = "";
    if (f->group[0] == '\0' || !service_id_fits(f->group)) {
        answer(f, ERR_INVALID_GROUP);
        return;
    }
    if (s->ending) {
        answer(f, ERR_SHUTDOWN);
        return;
    }
    f->error = service_authorize(s, ctx, f->transactional ? ACL_TRANSACTIONAL_ID : ACL_GROUP, f->group);
    if (f->error != 0) {
        answer(f, f->error);
        return;
    }
    if (answer_if_known(s, f)) {
        return;
    }
    f->wait = (struct service_wait){.holds = has_coordinator, .done = coordinator_awaited};
    if (!service_await(s, &f->wait, exist ? FIND_WAIT_MS : SERVICE_FIND_TIMEOUT_MS)) {
        answer(f, ERR_SHUTDOWN);
    }
}

int service_init_groups(struct service *s)
{
    s->consumer = calloc(1, sizeof *s->consumer);
    if (s->consumer == NULL) {
        return ERR_NOMEM;
    }
    s->consumer->service = s;
    list_init(&s->consumer->share_members);
    service_init_lags(s);
    return 0;
}

void service_free_groups(struct service *s)
{
    lag_free_writes(s);
    share_members_free(s);
    topic_table_clear(&s->consumer->replaced);
    while (s->consumer->statuses != NULL) {
        lag_status_forget(s, s->consumer->statuses->name);
    }
    env_timer_stop(s->env, &s->consumer->lag_timer);
}
