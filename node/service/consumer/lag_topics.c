/* A purged topic takes its queues and the group's offsets with it. So the group's replicated state has an entry for
 * each topic with its retries or dead letters (LOSS_WHOLE_TOPIC), which each evaluation brings up to date. When the
 * topic is purged, the entry's records are lost. Unless the topic was evaluated after its deletion, there may have been
 * more. */
#include <string.h>

#include "node/fsm/metadata/name_history.h"
#include "node/service/consumer/consumer_internal.h"
#include "node/service/queue/service_queue.h"

bool lag_keeps_failures(const struct queue_rules *rules)
{
    return rules->retries || rules->dead.name[0] != '\0';
}

/* The topic that has @name, or else the one that had it last. NULL: there is none. */
static const struct uuid *last_named(const struct metadata_fsm *m, const char *name)
{
    const struct metadata_topic *t = metadata_fsm_topic_named(m, name);

    return t != NULL ? &t->id : name_history_last_topic(m, name);
}

bool lag_topic_is_in_use(const struct service *s, const struct coordinator_fetch *f, const struct metadata_topic *t)
{
    int64_t flags = consumer_loss_find(f->activity.losses, &t->id, LOSS_WHOLE_TOPIC).counted_to;
    const struct uuid *last = last_named(service_metadata(s), t->name);

    return flags != 0 ? (flags & LOSS_IN_USE) != 0 : last != NULL && uuid_equal(last, &t->id);
}

/* Unless a part from @first on has it already. @topic may be NULL. Errors: ERR_NOMEM. */
static int add_once(struct service_lag *l, uint32_t first, const struct uuid *topic, bool has_letters)
{
    bool is_new = topic != NULL;

    for (uint32_t i = first; is_new && i < l->ends.n; i++) {
        is_new = !uuid_equal(&l->parts[i].topic, topic);
    }
    struct service_lag_part *p = is_new ? lag_add_part(l, topic, LOSS_WHOLE_TOPIC, 0) : NULL;
    if (p != NULL) {
        p->role = has_letters ? LAG_ROLE_DEAD : LAG_ROLE_FAILED;
        p->queue = (struct lag_queue){.exists = true, .deleted = true};
    }
    return is_new && p == NULL ? ERR_NOMEM : 0;
}

int lag_add_whole_topics(struct service_lag *l, const struct coordinator_fetch *f, uint32_t first)
{
    const struct queue_rules *rules = service_queue_rules(l->service, f->group);
    const struct queue_topic *named[] = {&rules->failed, &rules->retry, &rules->dead};
    const struct consumer_loss *loss;
    uint32_t end = l->ends.n;
    int rv = 0;

    for (size_t i = 0; rv == 0 && (loss = consumer_loss_at(f->activity.losses, i)) != NULL; i++) {
        rv = consumer_loss_is_of_topic(loss) ? add_once(l, end, &loss->topic, loss->partition < 0) : 0;
    }
    for (size_t i = 0; rv == 0 && lag_keeps_failures(rules) && i < sizeof named / sizeof *named; i++) {
        rv = add_once(l, end, last_named(service_metadata(l->service), named[i]->name), named[i] == &rules->dead);
    }
    for (uint32_t i = first; rv == 0 && i < end; i++) {
        const struct service_lag_part p = l->parts[i];
        rv = p.role == LAG_ROLE_DEAD ? add_once(l, end, &p.topic, true) : 0; /* a previous dead-letter topic */
    }
    return rv;
}

/* Leaves @entry alone unless all of the topic's parts, which come before @whole, were measured. */
static void count_records(const struct service_lag_group *group, const struct service_lag_part *whole, bool may_grow,
                          struct consumer_loss *entry)
{
    int64_t records = 0;
    bool found = false;

    for (const struct service_lag_part *p = group->parts; p < whole; p++) {
        if (p->role == LAG_ROLE_INPUT || !uuid_equal(&p->topic, &whole->topic)) {
            continue;
        }
        if (!account_is_measured(p)) {
            return;
        }
        records += account_records_of(p) + p->verdict.lost;
        found = true;
    }
    if (found || (entry->records == 0 && (entry->counted_to & LOSS_IN_USE) != 0)) {
        entry->records = records;
        entry->counted_to = LOSS_IN_USE | (may_grow ? 0 : LOSS_EXACT);
    }
}

static bool is_on_standby(const struct service_lag_group *group)
{
    bool standby = false;

    for (uint32_t i = 0; i < group->n_all; i++) {
        standby |= group->parts[i].standby;
    }
    return standby;
}

/* The topic goes on under another id, and the mirror brings its records and counts. */
static bool is_reversed(const struct metadata_fsm *m, const struct consumer_loss *entry)
{
    return (entry->counted_to & (LOSS_IN_USE | LOSS_PURGED)) == LOSS_IN_USE &&
           metadata_fsm_topic_deleted(m, &entry->topic) && name_history_reversal(m, &entry->topic) != NULL;
}

/* After "retries off", deleting a topic is cleaning up. */
struct consumer_loss lag_observe_topic(const struct service_lag *l, struct service_lag_group *group,
                                       struct service_lag_part *p, struct consumer_loss stored)
{
    const struct metadata_fsm *m = service_metadata(l->service);
    const struct queue_rules *rules = service_queue_rules(l->service, group->group);
    const struct metadata_topic *t = metadata_fsm_topic(m, &p->topic);
    const struct consumer_loss unused = {stored.topic, stored.partition, .counted_to = LOSS_EXACT};
    bool was_purged = (stored.counted_to & LOSS_PURGED) != 0;
    struct consumer_loss entry = stored;

    entry.counted_to = stored.counted_to != 0 ? stored.counted_to : LOSS_IN_USE;
    if (p->standby || (!lag_keeps_failures(rules) && !was_purged) || is_reversed(m, &entry)) {
        return unused;
    }
    if (t == NULL && (was_purged || metadata_fsm_topic_deleted(m, &p->topic))) {
        entry.counted_to |= LOSS_PURGED;
        bool is_shown = (entry.counted_to & LOSS_IN_USE) != 0 && !is_on_standby(group);
        p->verdict.lost = is_shown ? entry.records : 0;
        p->uncounted = is_shown && (entry.counted_to & LOSS_EXACT) == 0;
    } else if (group->queues_hidden || (t == NULL && metadata_fsm_restorable_topic(m, &p->topic) == NULL)) {
        return stored; /* in the second case, this node's metadata is behind */
    } else {
        count_records(group, p, t != NULL && (p->role != LAG_ROLE_DEAD || strcmp(t->name, rules->dead.name) == 0),
                      &entry);
    }
    if (t == NULL && lag_acknowledges_topics(l, group)) {
        group->acknowledged += p->verdict.lost;
        p->verdict.lost = 0;
        p->uncounted = false;
        return unused;
    }
    return entry;
}

bool lag_acknowledges_topics(const struct service_lag *l, const struct service_lag_group *group)
{
    return l->acknowledge && !group->missing;
}

/* The other cluster cannot undelete this one's topics, and counts the records in its own ones itself. */
struct consumer_loss lag_export_loss(const struct metadata_fsm *m, struct consumer_loss loss)
{
    if (consumer_loss_is_of_topic(&loss) && (metadata_fsm_topic(m, &loss.topic) != NULL || is_reversed(m, &loss))) {
        return (struct consumer_loss){loss.topic, loss.partition, .counted_to = LOSS_EXACT};
    }
    loss.counted_to |= consumer_loss_is_of_topic(&loss) ? LOSS_PURGED : 0;
    return loss;
}
