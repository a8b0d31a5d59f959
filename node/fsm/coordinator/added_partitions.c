/* Starts a group at the beginning of the partitions that are added to a topic in which it has committed. Any other
 * group follows its auto.offset.reset in all partitions.
 *
 * Every request brings the additions, so the offsets are proposed before a consumer can fetch them. A group's revision
 * says which additions it has seen. The next coordinator may repeat some, which replaces no commit of a client. */
#include "node/fsm/coordinator/streams.h"
#include "node/fsm/metadata/partition_additions.h"
#include "proto/base/mutant.h"

/* The @age newest addition, from 0. NULL: it is not newer than @revision, or there is none. */
static const struct named_addition *addition_after(const struct coordinator *c, uint64_t revision, size_t age)
{
    const struct blob *all = c->replaced.additions;
    size_t n = all != NULL ? all->size / sizeof(struct named_addition) : 0;

    if (age >= n) {
        return NULL;
    }
    const struct named_addition *a = (const struct named_addition *)(const void *)all->data + (n - 1 - age);
    return a->added.index > revision || MUTANT(ADDED_PARTITION_REWINDS) ? a : NULL;
}

static bool members_read(const struct live_group *g, const struct named_addition *a)
{
    struct part first = part_make(&a->added.topic, 0);

    if (g->streams.topology != NULL) {
        return g->n_members > 0 && consumer_subscribes(g->streams.topology->inputs, a->name);
    }
    if (!blob_is(g->protocol_type, "consumer")) {
        return false;
    }
    list_for_each (pos, &g->members) {
        const struct consumer_member *m = &list_entry(pos, struct live_member, link)->info;
        const struct blob *names = consumer_member_names(m);
        /* The target also has the topics that a pattern has matched. */
        if ((names != NULL && consumer_subscribes(names, a->name)) ||
            part_set_find(m->managed.target, &first) != NULL) {
            return true;
        }
    }
    return false;
}

static bool lacks_offset(const struct saved_group *saved, const struct partition_addition *added)
{
    for (uint32_t i = added->begin; i < added->end; i++) {
        if (consumer_groups_offset(saved, &added->topic, (int32_t)i) == NULL) {
            return true;
        }
    }
    return false;
}

static void start_partitions(struct coordinator *c, const struct saved_group *saved,
                             const struct partition_addition *added)
{
    if (lacks_offset(saved, added) && group_has_committed(saved, &added->topic)) {
        group_commit_start(c, saved, added->topic, added->begin, added->end);
    }
}

void group_start_added_partitions(struct coordinator *c, const struct live_group *g)
{
    const struct saved_group *saved = consumer_groups_find(c->fsm, g->id->data);
    const struct named_addition *a;

    for (size_t age = 0; saved != NULL && (a = addition_after(c, g->revision, age)) != NULL; age++) {
        if (members_read(g, a) && !MUTANT(ADDED_PARTITION_SKIPPED)) {
            start_partitions(c, saved, &a->added);
        }
    }
}

/* The group was stopped, perhaps to be deployed with more consumers. Its offsets say which topics it has read. */
void group_resume_added_partitions(struct coordinator *c, const char *id)
{
    const struct saved_group *saved = consumer_groups_find(c->fsm, id);
    const struct named_addition *a;

    if (saved == NULL || saved->n_members > 0 || saved->generation == 0) {
        return;
    }
    for (size_t age = 0; (a = addition_after(c, saved->revision, age)) != NULL; age++) {
        start_partitions(c, saved, &a->added);
    }
}
