/* Keeps new members and offset commits out of the groups that a switchover moves to the standby. Its promotion waits
 * until they are empty and unchanged, so one consumer that is restarted would leave both clusters read-only. Clients
 * retry after the error. */
#include <stdio.h>

#include "node/service/admin/mirror_ownership.h"
#include "node/service/consumer/consumer_internal.h"
#include "proto/kafka/kafka_consumer.h"

#define SUBSCRIPTION_MEMORY_BYTES (16u << 20)

/* A group of another protocol, such as that of Connect's workers, has no offsets. */
static bool join_must_wait(const struct metadata_fsm *m, const struct coordinator_join *join)
{
    struct kafka_consumer_subscription subscription;
    struct arena arena;

    if (join->member[0] != '\0' || join->n_protocols == 0 || !mirror_switchover_takes_group(m, join->group, NULL) ||
        strcmp(join->protocol_type, "consumer") != 0) {
        return false;
    }
    struct kafka_bytes bytes = {join->protocols[0].metadata, (int32_t)join->protocols[0].size};
    arena_init(&arena, SUBSCRIPTION_MEMORY_BYTES);
    bool waits = kafka_consumer_subscription_parse(bytes, &arena, &subscription) != 0;
    for (int32_t i = 0; !waits && i < subscription.topics_count; i++) {
        char name[METADATA_NAME_MAX + 1];

        (void)snprintf(name, sizeof name, "%.*s", (int)subscription.topics[i].length, subscription.topics[i].data);
        waits = mirror_switchover_takes_group(m, join->group, name);
    }
    arena_close(&arena);
    return waits;
}

static bool heartbeat_must_wait(const struct metadata_fsm *m, const struct coordinator_beat *beat)
{
    if (beat->epoch != 0 || !mirror_switchover_takes_group(m, beat->group, NULL)) {
        return false;
    }
    bool waits = beat->n_names == 0 || (beat->regex != NULL && beat->regex[0] != '\0');
    for (uint32_t i = 0; !waits && i < beat->n_names; i++) {
        waits = mirror_switchover_takes_group(m, beat->group, beat->names[i]);
    }
    return waits;
}

/* A consumer with assigned partitions needs no join. Open transactions must be able to end. */
static bool commit_must_wait(const struct metadata_fsm *m, const struct coordinator_commit *commit)
{
    if (commit->pends || !mirror_switchover_takes_group(m, commit->group, NULL)) {
        return false;
    }
    for (uint32_t i = 0; i < commit->n_parts; i++) {
        const struct metadata_topic *t = metadata_fsm_topic(m, &commit->parts[i].topic);
        if (t != NULL && t->mirroring.state == MIRROR_REVERSING && t->mirroring.mirror->spec->switchover != NULL) {
            return true;
        }
    }
    return false;
}

int service_check_switchover(const struct service *s, struct coordinator_op *op)
{
    const struct metadata_fsm *m = service_metadata(s);

    if (op->verb == COORDINATOR_BEAT && heartbeat_must_wait(m, &op->u.beat)) {
        op->u.beat.text = "a switchover is moving this group to the standby";
        return ERR_LEADER_NOT_READY;
    }
    if ((op->verb == COORDINATOR_JOIN && join_must_wait(m, &op->u.join)) ||
        (op->verb == COORDINATOR_COMMIT && commit_must_wait(m, &op->u.commit))) {
        return ERR_LEADER_NOT_READY;
    }
    return 0;
}
