/* What a coordinator does when the name of a topic passes to another topic, by a creation or an undeletion.
 *
 * Kafka's clients keep their positions by name. They would continue in the new topic at an offset of the old one, and
 * commit that offset. So a member that may have such a position is removed from its group. Its commits are refused from
 * then on, it drops its partitions as lost, joins again, and starts at the offsets committed for the new topic.
 *
 * A member of a managed group holds partitions by id, so it gives up the old topic in an ordinary rebalance. It is
 * removed only if the topic that it holds has lost its name and got it back in the meantime. */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/fsm/coordinator/streams.h"
#include "proto/base/mutant.h"

/* Its partitions of the topics in c->replaced; those of other topics may have the nil id. The caller releases *out. */
static int partitions_held(const struct coordinator *c, const struct live_member *m, struct blob **out)
{
    if (m->info.assignment != NULL) {
        return part_set_of_assignment(&c->replaced, m->info.assignment, out);
    }
    return part_set_of_owned(&c->replaced, consumer_member_names(&m->info), out); /* during a cooperative rebalance */
}

bool group_has_committed(const struct saved_group *g, const struct uuid *topic)
{
    for (const struct consumer_offset *o = consumer_groups_offset_next(g, NULL); o != NULL;
         o = consumer_groups_offset_next(g, o)) {
        bool is_start = o->import_round == CONSUMER_ROUND_START && o->offset == 0;
        if (uuid_equal(&o->topic, topic) && !is_start) {
            return true;
        }
    }
    return MUTANT(START_STORED_FOR_LISTENER);
}

void group_commit_start(struct coordinator *c, const struct saved_group *g, struct uuid id, uint32_t begin,
                        uint32_t end)
{
    Cairn__Command__ConsumerGroupCommand command = CAIRN__COMMAND__CONSUMER_GROUP_COMMAND__INIT;
    Cairn__Command__ImportOffsets import = CAIRN__COMMAND__IMPORT_OFFSETS__INIT;
    Cairn__Command__CommittedOffset *offsets = calloc(end - begin, sizeof *offsets);

    import.offsets = (Cairn__Command__CommittedOffset **)calloc(end - begin, sizeof(void *));
    if (offsets != NULL && import.offsets != NULL) {
        for (uint32_t i = 0; i < end - begin; i++) {
            cairn__command__committed_offset__init(&offsets[i]);
            offsets[i].topic_id = (ProtobufCBinaryData){sizeof id.bytes, id.bytes};
            offsets[i].partition = (int32_t)(begin + i);
            import.offsets[import.n_offsets++] = &offsets[i];
        }
        import.group = g->id->data;
        import.round = CONSUMER_ROUND_START;
        command.kind_case = CAIRN__COMMAND__CONSUMER_GROUP_COMMAND__KIND_IMPORT_OFFSETS;
        command.import_offsets = &import;
        coordinator_propose_quietly(c, &command);
    }
    free((void *)import.offsets);
    free(offsets);
}

/* Sets the flags in @found, which has one for each row of c->replaced. Returns whether @set has such a topic. */
static bool find_replaced(const struct coordinator *c, const struct live_group *g, const struct blob *set, bool *found)
{
    bool any = false;

    for (uint32_t i = 0; i < part_set_count(set); i = part_set_topic_end(set, i)) {
        const struct topic_row *row = topic_table_find(&c->replaced, &part_set_at(set, i)->topic);
        if (row != NULL && row->replaced_index > g->revision) {
            found[row - topic_table_at(&c->replaced, 0)] = true;
            any = true;
        }
    }
    return any;
}

/* A task stays the same when its topics are replaced, so its member would not notice. */
static bool has_old_task(const struct coordinator *c, const struct live_member *m, const struct blob *tasks,
                         bool *found)
{
    struct blob *held = NULL;
    int rv = streams_partitions(m->group->streams.topology, &c->replaced, tasks, &held);
    bool any = rv != 0 || find_replaced(c, m->group, held, found);

    blob_release(held);
    return any;
}

static bool has_old_position(const struct coordinator *c, const struct live_member *m, bool *found)
{
    struct blob *held = NULL;
    bool any;
    int rv;

    if (m->group->streams.topology != NULL) {
        return has_old_task(c, m, m->info.managed.assigned, found) ||
               has_old_task(c, m, m->info.managed.revoking, found);
    }
    if (!blob_is(m->group->protocol_type, "consumer")) {
        return false; /* other assignments cannot be read */
    }
    if (m->group->managed) {
        return find_replaced(c, m->group, m->info.managed.assigned, found) ||
               find_replaced(c, m->group, m->info.managed.revoking, found);
    }
    rv = partitions_held(c, m, &held);
    any = rv == 0 ? find_replaced(c, m->group, held, found) : rv == ERR_NOMEM;
    blob_release(held);
    return any;
}

/* A removed member joins again only at its next poll. If more of its topics are replaced before that, no member holds
 * them, so group_commit_start() is not called. Nor is it for a group that has no commit in the old topic. */
static void save_restart(struct coordinator *c, const struct live_group *g, int32_t timeout_ms)
{
    Cairn__Command__ConsumerGroupCommand command = CAIRN__COMMAND__CONSUMER_GROUP_COMMAND__INIT;
    Cairn__Command__ConsumerGroupRestart restart = CAIRN__COMMAND__CONSUMER_GROUP_RESTART__INIT;

    restart.group = g->id->data;
    restart.revision = g->revision;
    restart.timeout_ms = timeout_ms;
    command.kind_case = CAIRN__COMMAND__CONSUMER_GROUP_COMMAND__KIND_RESTART;
    command.restart = &restart;
    coordinator_propose_quietly(c, &command);
}

bool group_starts_over(const struct coordinator *c, const struct saved_group *g, const struct coordinator_part *part)
{
    const struct topic_row *row = topic_table_find(&c->replaced, &part->topic);

    if (g->restart_stage == RESTART_OVER && !MUTANT(START_REPEATED_FOR_LISTENER)) {
        return false;
    }
    return consumer_groups_time(c->fsm) < g->restart_end_ms && row != NULL && row->began_empty &&
           row->replaced_index > g->restart_revision && (uint32_t)part->partition < row->n_partitions;
}

static void restart_members(struct coordinator *c, struct live_group *g, bool *found)
{
    uint32_t n_topics = topic_table_count(&c->replaced);
    uint32_t n_before = g->n_members;
    int32_t timeout_ms = 0;

    list_for_each_safe (pos, &g->members) {
        struct live_member *m = list_entry(pos, struct live_member, link);
        if (has_old_position(c, m, found) && !MUTANT(POSITION_OUTLIVES_TOPIC)) {
            timeout_ms = MAX(timeout_ms, m->info.rebalance_timeout_ms);
            group_remove_member(c, g, m, ERR_UNKNOWN_MEMBER);
        }
    }
    if (g->n_members < n_before) {
        save_restart(c, g, timeout_ms);
    }
    g->revision = c->replaced.revision;
    if (g->n_members == n_before) {
        return;
    }
    const struct saved_group *saved = consumer_groups_find(c->fsm, g->id->data);
    for (uint32_t i = 0; i < n_topics; i++) {
        const struct topic_row *row = topic_table_at(&c->replaced, i);
        if (found[i] && row->began_empty && saved != NULL && group_has_committed(saved, &row->previous)) {
            group_commit_start(c, saved, row->id, 0, row->n_partitions);
        }
        found[i] = false;
    }
    group_rebalance(c, g);
}

/* The members of a share group have no positions. Its revision must stay that of its targets: while it awaits a topic,
 * its lookups are answered with a revision from before that topic, and managed_find_topics() would refuse them. */
static bool keeps_revision(const struct live_group *g)
{
    return g->n_members > 0 && consumer_is_share(g->managed, g->protocol_type) && !MUTANT(AWAITED_TOPIC_BLOCKS_JOINS);
}

int coordinator_note_replaced(struct coordinator *c, const struct coordinator_request *request)
{
    const struct topic_table *replaced = &request->replaced;
    struct live_group *g;
    struct live_group *next;
    bool *found;

    if (replaced->revision <= c->replaced.revision) {
        return 0;
    }
    found = calloc((size_t)topic_table_count(replaced) + 1, sizeof *found);
    if (found == NULL) {
        return ERR_NOMEM;
    }
    topic_table_set(&c->replaced, replaced);
    HASH_ITER (hh, c->groups, g, next) {
        if (g->revision < replaced->revision && !keeps_revision(g)) {
            group_start_added_partitions(c, g);
            restart_members(c, g, found);
            coordinator_end(c, g);
        }
    }
    free(found);
    return 0;
}

static bool has_deleted_topic(const struct live_member *m, const struct blob *set)
{
    for (uint32_t i = 0; i < part_set_count(set); i = part_set_topic_end(set, i)) {
        if (topic_table_find(&m->topics, &part_set_at(set, i)->topic) == NULL) {
            return true;
        }
    }
    return false;
}

bool managed_means_old_topic(const struct coordinator *c, const struct live_member *m, const struct uuid *topic)
{
    const struct topic_row *row = topic_table_find(&c->replaced, topic);
    char name[CONSUMER_SHORT_NAME_MAX + 1] = "";

    if (topic_table_find(&m->topics, topic) != NULL) {
        return has_deleted_topic(m, m->info.managed.assigned) || has_deleted_topic(m, m->info.managed.revoking);
    }
    if (row == NULL) {
        return false;
    }
    /* The member's topics were looked up before the replacement, or not yet by this coordinator. */
    memcpy(name, c->replaced.names->data + row->name_at, row->name_size);
    if (m->topics.names != NULL) {
        return consumer_subscribes(m->topics.names, name) || consumer_subscribes(consumer_member_names(&m->info), name);
    }
    return m->info.managed.regex != NULL || consumer_subscribes(consumer_member_names(&m->info), name);
}
