/* Committed offsets: commit, fetch, delete, expire. */
#include <stdlib.h>
#include <string.h>

#include "node/fsm/coordinator/streams.h"
#include "node/fsm/coordinator/watched_groups.h"
#include "proto/base/mutant.h"

static char *unconst(const char *text)
{
    return (char *)(uintptr_t)text;
}

static ProtobufCBinaryData topic_bytes(const struct uuid *topic)
{
    return (ProtobufCBinaryData){.len = sizeof topic->bytes, .data = (uint8_t *)(uintptr_t)topic->bytes};
}

/* Clients go by names, so after a topic was made again, a member may commit an offset of the old topic, or may have read
 * a partition that belongs to another member. Then, and whenever it lags behind its group, it commits only what it
 * holds. Returns how many parts were refused. */
static uint32_t refuse_foreign(const struct coordinator *c, const struct live_member *m, struct coordinator_commit *r)
{
    const struct managed_member *held = &m->info.managed;
    uint32_t n = 0;

    for (uint32_t i = 0; i < r->n_parts; i++) {
        struct coordinator_part *p = &r->parts[i];
        struct part part = part_make(&p->topic, (int32_t)p->partition);
        p->of_old_topic = p->error == ERR_UNKNOWN_TOPIC && part_set_find(held->revoking, &part) != NULL; /* by its id */
        if (p->error != 0 || part_set_find(held->assigned, &part) != NULL ||
            part_set_find(held->revoking, &part) != NULL) {
            continue;
        }
        p->of_old_topic = managed_means_old_topic(c, m, &p->topic);
        if (p->of_old_topic || held->epoch != m->group->generation) {
            p->error = consumer_member_is_classic(&m->info) ? ERR_ILLEGAL_GENERATION : ERR_STALE_MEMBER_EPOCH;
            n++;
        }
    }
    return n;
}

/* KIP-1251: an earlier epoch counts if the member has held all these partitions since. The commit then goes into the
 * log with the present epoch, which is the only one that the state machine accepts. */
static void accept_earlier_epoch(const struct live_member *m, struct coordinator_commit *r)
{
    if (r->generation <= 0 || r->generation >= m->info.managed.epoch) {
        return;
    }
    for (uint32_t i = 0; i < r->n_parts; i++) {
        struct part part = part_make(&r->parts[i].topic, (int32_t)r->parts[i].partition);
        if (m->group->streams.topology != NULL) {
            part = streams_task_of(m->group, &part);
        }
        if (r->parts[i].error == 0 && !managed_held_since(m, &part, r->generation)) {
            return;
        }
    }
    r->generation = m->info.managed.epoch;
}

/* Check who may commit: a member of the current generation, or, if the group has no members, anybody (@simple). The
 * state machine checks this again; here, changes that are not saved yet count too. @n counts the parts that are
 * left. */
static int check_commit(struct coordinator *c, struct live_group *g, struct coordinator_commit *r, bool *simple,
                        uint32_t *n)
{
    struct live_member *m;
    bool anonymous = r->generation < 0 && r->member[0] == '\0' && r->instance == NULL;
    int rv;
    *simple = r->generation < 0 && (g == NULL || g->state == COORDINATOR_EMPTY || (r->pends && anonymous));
    if (managed_is_share(c, g, r->group)) {
        return ERR_GROUP_NOT_FOUND; /* its partitions know how far it is */
    }
    if (*simple && r->pends) {
        return 0;
    }
    if (*simple) {
        return g != NULL && g->dirty ? ERR_BUSY : 0; /* it would be applied before the save that empties the group */
    }
    if (g == NULL) {
        r->unknown_group = consumer_groups_find(c->fsm, r->group) == NULL;
        return r->unknown_group ? ERR_ILLEGAL_GENERATION : ERR_UNKNOWN_MEMBER;
    }
    if (anonymous) {
        return ERR_UNKNOWN_MEMBER;
    }
    rv = group_check_member(g, r->member, r->instance, &m);
    if (rv != 0) {
        return MUTANT(COMMIT_FROM_STRANGER) ? 0 : rv;
    }
    if (g->managed) {
        if (r->classic_only && !consumer_member_is_classic(&m->info)) {
            return ERR_VERSION;
        }
        accept_earlier_epoch(m, r);
        *n -= g->streams.topology == NULL ? refuse_foreign(c, m, r) : 0;
        return consumer_member_check_epoch(&m->info, r->generation);
    }
    if ((r->generation != g->generation || m->fresh) && !MUTANT(COMMIT_OF_OLDER_GENERATION)) {
        return ERR_ILLEGAL_GENERATION;
    }
    group_touch(c, m);
    /* A consumer commits again after the rebalance. A producer would have to abort its transaction. */
    return g->state == COORDINATOR_COMPLETING && !r->pends ? ERR_REBALANCE : 0;
}

static int check_parts(struct coordinator_commit *r, uint32_t *n)
{
    size_t bytes = 0;
    if (r->group[0] == '\0' || strlen(r->group) > CONSUMER_NAME_MAX) {
        return ERR_INVALID_GROUP;
    }
    if (r->n_parts > CONSUMER_COMMIT_OFFSETS_MAX) {
        return ERR_TOO_BIG;
    }
    *n = 0;
    for (uint32_t i = 0; i < r->n_parts; i++) {
        if (r->parts[i].error == 0 && r->parts[i].metadata_size > CONSUMER_COMMIT_METADATA_MAX) {
            r->parts[i].error = ERR_OFFSET_METADATA_TOO_BIG;
        }
        if (r->parts[i].error == 0) {
            bytes += r->parts[i].metadata_size;
            ++*n;
        }
    }
    return bytes > CONSUMER_COMMIT_BYTES_MAX ? ERR_TOO_BIG : 0;
}

static int propose_commit(struct coordinator *c, struct coordinator_commit *r, bool simple, uint32_t n)
{
    static const char nobody[] = "";
    Cairn__Command__ConsumerGroupCommand command = CAIRN__COMMAND__CONSUMER_GROUP_COMMAND__INIT;
    Cairn__Command__ConsumerGroupCommit commit = CAIRN__COMMAND__CONSUMER_GROUP_COMMIT__INIT;
    Cairn__Command__ConsumerGroupPend pend = CAIRN__COMMAND__CONSUMER_GROUP_PEND__INIT;
    Cairn__Command__CommittedOffset *offsets = calloc(n, sizeof offsets[0]);
    Cairn__Command__CommittedOffset **pointers = calloc(n, sizeof pointers[0]);
    int rv = ERR_NOMEM;
    if (offsets == NULL || pointers == NULL) {
        goto out;
    }
    for (uint32_t i = 0; i < r->n_parts; i++) {
        const struct coordinator_part *part = &r->parts[i];
        Cairn__Command__CommittedOffset *o = &offsets[commit.n_offsets];
        if (part->error != 0) {
            continue;
        }
        cairn__command__committed_offset__init(o);
        o->topic_id = topic_bytes(&part->topic);
        o->partition = part->partition;
        o->offset = part->offset;
        o->leader_epoch = part->leader_epoch;
        o->metadata.len = part->metadata == NULL ? 0 : part->metadata_size;
        o->metadata.data = (uint8_t *)(uintptr_t)part->metadata;
        pointers[commit.n_offsets++] = o;
    }
    commit.group = unconst(r->group);
    commit.generation = simple ? -1 : r->generation;
    commit.member = unconst(simple ? nobody : r->member);
    commit.retention_ms = r->retention_ms;
    commit.reset = r->reset;
    commit.offsets = pointers;
    command.kind_case = CAIRN__COMMAND__CONSUMER_GROUP_COMMAND__KIND_COMMIT;
    command.commit = &commit;
    if (r->pends) {
        pend.commit = &commit;
        pend.producer_id = r->producer_id;
        pend.number = r->number;
        pend.ordered = true;
        pend.commits_previous = r->commits_previous;
        command.kind_case = CAIRN__COMMAND__CONSUMER_GROUP_COMMAND__KIND_PEND;
        command.pend = &pend;
    }
    if (MUTANT(COMMIT_TOLD_EARLY)) {
        coordinator_propose_quietly(c, &command);
        rv = 0;
        goto out;
    }
    rv = coordinator_propose(c, &command, NULL, &r->request);
out:
    free(offsets);
    free(pointers);
    return rv == ERR_NOT_LEADER || rv == ERR_LEADER_NOT_READY ? ERR_NOT_COORDINATOR : rv;
}

void coordinator_commit(struct coordinator *c, uint64_t now_ms, struct coordinator_commit *r)
{
    struct live_group *g = NULL;
    bool simple = false;
    uint32_t n = 0;
    int rv;
    if (!coordinator_begin(c, now_ms, &r->request, COORDINATOR_COMMIT)) {
        return;
    }
    rv = check_parts(r, &n);
    if (rv == 0) {
        rv = coordinator_find(c, r->group, &g);
    }
    if (rv == 0) {
        rv = check_commit(c, g, r, &simple, &n);
    }
    if (rv == 0 && n > 0 && g == NULL && consumer_groups_find(c->fsm, r->group) == NULL) {
        rv = coordinator_check_new(c, r->request.host);
    }
    if (rv == 0 && n > 0) {
        rv = propose_commit(c, r, simple, n);
    }
    if (rv != 0 || n == 0 || MUTANT(COMMIT_TOLD_EARLY)) {
        coordinator_answer(c, g, &r->request, rv);
    }
    coordinator_end(c, g);
}

void coordinator_settle(struct coordinator *c, uint64_t now_ms, struct coordinator_settle *s)
{
    Cairn__Command__ConsumerGroupCommand command = CAIRN__COMMAND__CONSUMER_GROUP_COMMAND__INIT;
    Cairn__Command__ConsumerGroupSettle settle = CAIRN__COMMAND__CONSUMER_GROUP_SETTLE__INIT;
    int rv;

    if (!coordinator_begin(c, now_ms, &s->request, COORDINATOR_SETTLE)) {
        return;
    }
    settle.group = unconst(s->group);
    settle.producer_id = s->producer_id;
    settle.number = s->number;
    settle.commit = s->commit;
    command.kind_case = CAIRN__COMMAND__CONSUMER_GROUP_COMMAND__KIND_SETTLE;
    command.settle = &settle;
    rv = coordinator_propose(c, &command, NULL, &s->request);
    if (rv != 0) {
        coordinator_answer(c, NULL, &s->request, rv == ERR_NOT_LEADER ? ERR_NOT_COORDINATOR : rv);
    }
    coordinator_end(c, NULL);
}

static int check_fetcher(struct coordinator *c, const struct coordinator_fetch *f)
{
    struct live_group *g = NULL;
    struct live_member *m;
    int rv = f->member == NULL ? 0 : coordinator_find(c, f->group, &g);
    if (rv == 0 && f->member != NULL && g == NULL) { /* its last member has left, or there is no such group */
        const struct saved_group *saved = consumer_groups_find(c->fsm, f->group);
        return saved != NULL && saved->managed ? ERR_UNKNOWN_MEMBER : 0;
    }
    if (rv != 0 || g == NULL || !g->managed) {
        return rv;
    }
    rv = group_check_member(g, f->member, NULL, &m);
    return rv != 0 ? rv : consumer_member_check_epoch(&m->info, f->epoch);
}

void coordinator_fetch(struct coordinator *c, uint64_t now_ms, struct coordinator_fetch *f)
{
    int rv;
    f->subscriptions = NULL;
    f->n_subscriptions = 0;
    f->activity = (struct coordinator_activity){0};
    if (f->all) {
        f->parts = NULL;
        f->n_parts = 0;
    }
    for (uint32_t i = 0; i < f->n_parts; i++) {
        f->parts[i].offset = -1;
        f->parts[i].leader_epoch = -1;
        f->parts[i].metadata_out = NULL;
        f->parts[i].error = 0;
    }
    if (!coordinator_begin(c, now_ms, &f->request, COORDINATOR_FETCH)) {
        return;
    }
    rv = check_fetcher(c, f);
    if (rv != 0) {
        coordinator_answer(c, NULL, &f->request, rv);
        coordinator_end(c, NULL);
        return;
    }
    if (f->unchecked || MUTANT(COORDINATE_BEFORE_BARRIER)) {
        coordinator_fetch_confirmed(c, f);
        coordinator_end(c, NULL);
        return;
    }
    rv = coordinator_confirm(c, &f->request);
    if (rv != 0) {
        coordinator_answer(c, NULL, &f->request, rv == ERR_NOMEM ? ERR_NOMEM : ERR_NOT_COORDINATOR);
    }
    coordinator_end(c, NULL);
}

static void fill_part(struct coordinator_part *part, const struct consumer_offset *o)
{
    part->offset = o->offset;
    part->leader_epoch = o->leader_epoch;
    part->metadata_out = blob_acquire(o->metadata);
}

/* Whether the coordinator knows which topics the members of such a group read. */
static bool reads_topics(bool managed, const struct blob *protocol_type)
{
    return blob_is(protocol_type, "consumer") || consumer_is_streams(managed, protocol_type);
}

/* Fills them in whatever state the group is in: a group that never completes a rebalance also has lag. */
static int fill_subscriptions(const struct live_group *g, struct coordinator_fetch *f)
{
    if (g == NULL || !f->all || !f->unchecked || g->n_members == 0 ||
        !(f->share || reads_topics(g->managed, g->protocol_type))) {
        return 0;
    }
    f->subscriptions = calloc(g->n_members, sizeof f->subscriptions[0]);
    if (f->subscriptions == NULL) {
        return ERR_NOMEM;
    }
    list_for_each (pos, &g->members) {
        const struct live_member *m = list_entry(pos, struct live_member, link);
        struct blob *names = g->managed && m->topics.names != NULL ? m->topics.names : consumer_member_names(&m->info);
        if (g->streams.topology != NULL) {
            names = g->streams.topology->inputs;
        }
        if (names != NULL) {
            f->subscriptions[f->n_subscriptions++] = blob_acquire(names);
        }
    }
    return 0;
}

void coordinator_fetch_confirmed(struct coordinator *c, struct coordinator_fetch *f)
{
    const struct saved_group *saved = consumer_groups_find(c->fsm, f->group);
    const struct consumer_offset *o = NULL;
    struct live_group *g;
    HASH_FIND(hh, c->groups, f->group, strlen(f->group), g);
    f->known = saved != NULL || g != NULL;
    f->share = managed_is_share(c, g, f->group);
    f->by_members = saved != NULL && reads_topics(saved->managed, saved->protocol_type);
    if (f->history_in != NULL) {
        const struct coordinator_part *in = f->history_in;
        f->reset_ms = consumer_groups_history(c->fsm, f->group, &in->topic, in->partition, f->history);
    }
    if (fill_subscriptions(g, f) != 0) {
        coordinator_answer(c, NULL, &f->request, ERR_NOMEM);
        return;
    }
    if (saved != NULL && f->all && saved->n_offsets > 0) {
        f->parts = calloc(saved->n_offsets, sizeof f->parts[0]);
        if (f->parts == NULL) {
            coordinator_answer(c, NULL, &f->request, ERR_NOMEM);
            return;
        }
        while ((o = consumer_groups_listed_next(saved, o)) != NULL) {
            f->parts[f->n_parts] = (struct coordinator_part){.topic = o->topic, .partition = o->partition};
            fill_part(&f->parts[f->n_parts++], o);
        }
    }
    /* Tools reset only the partitions in this list, so it has the added ones too. Lag reports and the nodes' own jobs,
     * which have no connection, get only what is stored. */
    if (f->all && !f->unchecked && f->request.connection != 0 && group_list_start_offsets(c, saved, f) != 0) {
        coordinator_answer(c, NULL, &f->request, ERR_NOMEM);
        return;
    }
    for (uint32_t i = 0; saved != NULL && !f->all && i < f->n_parts; i++) {
        o = consumer_groups_offset(saved, &f->parts[i].topic, f->parts[i].partition);
        if (o != NULL) {
            fill_part(&f->parts[i], o);
        } else if (group_starts_over(c, saved, &f->parts[i]) ||
                   (g != NULL && group_take_offer(c, g, f, &f->parts[i]))) {
            fill_part(&f->parts[i], &(struct consumer_offset){.leader_epoch = -1, .metadata = c->none});
        }
    }
    for (uint32_t i = 0; f->stable && i < f->n_parts; i++) {
        if (consumer_groups_is_pending(c->fsm, f->group, &f->parts[i].topic, f->parts[i].partition)) {
            f->parts[i].error = ERR_UNSTABLE_OFFSET;
        }
    }
    f->activity.losses = f->all && saved != NULL ? blob_acquire(saved->losses) : NULL;
    coordinator_answer(c, NULL, &f->request,
                       f->all && f->unchecked ? coordinator_fill_activity(c, saved, g, f) : 0);
}

static bool subscribed(const struct live_group *g, const char *topic)
{
    if (g->streams.topology != NULL) {
        return consumer_subscribes(g->streams.topology->inputs, topic);
    }
    list_for_each (pos, &g->members) {
        const struct consumer_member *m = &list_entry(pos, struct live_member, link)->info;
        const struct blob *matched = list_entry(pos, struct live_member, link)->topics.names;
        if ((m->managed.names != NULL && consumer_subscribes(m->managed.names, topic)) ||
            (m->managed.regex != NULL && (matched == NULL || consumer_subscribes(matched, topic)))) {
            return true;
        }
        for (uint32_t i = 0; i < m->n_protocols; i++) {
            if (consumer_subscribes(m->protocols[i].metadata, topic)) {
                return true;
            }
        }
    }
    return false;
}

/* @request is answered when the proposal ends. NULL: nobody waits for it. With @only_marks, the offsets stay, and are
 * marked as abandoned. */
static int propose_forget(struct coordinator *c, const struct coordinator_forget *r, uint32_t n, bool only_marks,
                          struct coordinator_request *request)
{
    Cairn__Command__ConsumerGroupCommand command = CAIRN__COMMAND__CONSUMER_GROUP_COMMAND__INIT;
    Cairn__Command__ConsumerGroupForget forget = CAIRN__COMMAND__CONSUMER_GROUP_FORGET__INIT;
    Cairn__Command__TopicPartition *items = calloc(n, sizeof items[0]);
    Cairn__Command__TopicPartition **pointers = calloc(n, sizeof pointers[0]);
    int rv = ERR_NOMEM;
    if (items == NULL || pointers == NULL) {
        goto out;
    }
    for (uint32_t i = 0; i < r->n_parts; i++) {
        Cairn__Command__TopicPartition *item = &items[forget.n_partitions];
        if (r->parts[i].error == 0) {
            cairn__command__topic_partition__init(item);
            item->topic_id = topic_bytes(&r->parts[i].topic);
            item->partition = r->parts[i].partition;
            pointers[forget.n_partitions++] = item;
        }
    }
    forget.group = unconst(r->group);
    forget.partitions = pointers;
    if (only_marks) {
        forget.abandoned = pointers;
        forget.n_abandoned = forget.n_partitions;
        forget.n_partitions = 0;
    }
    command.kind_case = CAIRN__COMMAND__CONSUMER_GROUP_COMMAND__KIND_FORGET;
    command.forget = &forget;
    rv = 0;
    if (request != NULL) {
        rv = coordinator_propose(c, &command, NULL, request);
    } else {
        coordinator_propose_quietly(c, &command);
    }
out:
    free(items);
    free(pointers);
    return rv == ERR_NOT_LEADER || rv == ERR_LEADER_NOT_READY ? ERR_NOT_COORDINATOR : rv;
}

void coordinator_forget(struct coordinator *c, uint64_t now_ms, struct coordinator_forget *r)
{
    struct live_group *g = NULL;
    uint32_t n = 0;
    int rv;
    if (!coordinator_begin(c, now_ms, &r->request, COORDINATOR_FORGET)) {
        return;
    }
    rv = r->group[0] == '\0' ? ERR_INVALID_GROUP : coordinator_find(c, r->group, &g);
    if (rv == 0 && g == NULL && consumer_groups_find(c->fsm, r->group) == NULL) {
        rv = ERR_GROUP_NOT_FOUND;
    } else if (rv == 0 && g != NULL && g->n_members > 0 && !reads_topics(g->managed, g->protocol_type)) {
        rv = ERR_NON_EMPTY_GROUP; /* subscriptions of other protocols cannot be read here */
    } else if (rv == 0 && r->n_parts > CONSUMER_COMMIT_OFFSETS_MAX) {
        rv = ERR_TOO_BIG;
    }
    for (uint32_t i = 0; rv == 0 && i < r->n_parts; i++) {
        const char *name = r->parts[i].topic_name;
        if (r->parts[i].error == 0 && g != NULL && g->n_members > 0 && (name == NULL || subscribed(g, name))) {
            r->parts[i].error = ERR_SUBSCRIBED;
        }
        n += r->parts[i].error == 0;
    }
    if (rv == 0 && n > 0) {
        rv = propose_forget(c, r, n, false, &r->request);
    }
    if (rv != 0 || n == 0) {
        coordinator_answer(c, g, &r->request, rv);
    }
    coordinator_end(c, g);
}

void coordinator_keep_offsets(struct coordinator *c, struct coordinator_kept *kept)
{
    free(c->kept.topics);
    c->kept = *kept;
    kept->topics = NULL;
}

static bool is_empty_group(const struct coordinator *c, const char *group)
{
    const struct saved_group *saved = consumer_groups_find(c->fsm, group);

    return saved != NULL && saved->n_members == 0;
}

/* Returns how many watched groups have offsets but no members. @ids, unless it is NULL, has room for them. */
static size_t list_empty_watched(const struct coordinator *c, char **ids)
{
    size_t n = 0;

    list_for_each (pos, consumer_groups_groups(c->fsm)) {
        const struct saved_group *g = list_entry(pos, struct saved_group, link);
        if (g->n_members > 0 || g->n_offsets == 0 || !watched_groups_has(c->watched, g->id->data)) {
            continue;
        }
        if (ids != NULL) {
            ids[n] = g->id->data;
        }
        n++;
    }
    return n;
}

void coordinator_expire(struct coordinator *c)
{
    Cairn__Command__ConsumerGroupCommand command = CAIRN__COMMAND__CONSUMER_GROUP_COMMAND__INIT;
    Cairn__Command__ConsumerGroupExpire expire = CAIRN__COMMAND__CONSUMER_GROUP_EXPIRE__INIT;
    Cairn__Command__KeptOffsets *kept;
    /* Without traffic, only this command tells the state machine the time. */
    if (!consumer_groups_can_expire(c->fsm) || !c->kept.known) {
        return;
    }
    size_t n_watched = list_empty_watched(c, NULL);
    expire.spared = calloc(n_watched + CONSUMER_EXPIRE_SPARED_MAX, sizeof expire.spared[0]);
    expire.kept = calloc((size_t)c->kept.n + 1, sizeof expire.kept[0]);
    kept = calloc((size_t)c->kept.n + 1, sizeof *kept);
    if (expire.spared == NULL || expire.kept == NULL || kept == NULL) {
        goto out;
    }
    for (struct live_group *g = c->groups; g != NULL; g = g->hh.next) {
        if (!is_empty_group(c, g->id->data)) {
            continue;
        }
        if (expire.n_spared == CONSUMER_EXPIRE_SPARED_MAX) {
            goto out;
        }
        expire.spared[expire.n_spared++] = g->id->data;
    }
    expire.n_spared += list_empty_watched(c, expire.spared + expire.n_spared);
    for (uint32_t i = 0; i < c->kept.n; i++) {
        struct coordinator_kept_topic *t = &c->kept.topics[i];
        if (!is_empty_group(c, t->group)) {
            continue;
        }
        cairn__command__kept_offsets__init(&kept[i]);
        kept[i].group = t->group;
        kept[i].topic_id = topic_bytes(&t->id);
        expire.kept[expire.n_kept++] = &kept[i];
    }
    expire.retention_ms = c->config.offset_retention_ms;
    command.kind_case = CAIRN__COMMAND__CONSUMER_GROUP_COMMAND__KIND_EXPIRE;
    command.expire = &expire;
    coordinator_propose_quietly(c, &command);
out:
    free(kept);
    free(expire.kept);
    free(expire.spared);
}

static const char *name_of(const struct coordinator_topic *topics, uint32_t n, const struct uuid *id)
{
    uint32_t begin = 0;
    while (begin < n) {
        uint32_t middle = begin + (n - begin) / 2;
        int order = memcmp(id, &topics[middle].id, sizeof *id);
        if (order == 0) {
            return topics[middle].name;
        }
        if (order < 0) {
            n = middle;
        } else {
            begin = middle + 1;
        }
    }
    return NULL;
}

/* Whether a commit of @group is under way. It would be applied before a command that is proposed now, and its offset
 * would be deleted. */
static bool is_committing(const struct coordinator *c, const char *group)
{
    list_for_each (pos, &c->tickets) {
        struct coordinator_request *r = list_entry(pos, struct ticket, link)->request;
        if (r != NULL && r->verb == COORDINATOR_COMMIT &&
            strcmp(container_of(r, struct coordinator_commit, request)->group, group) == 0) {
            return true;
        }
    }
    return false;
}

static bool is_kept(const struct coordinator *c, const char *group, const struct uuid *topic)
{
    for (uint32_t i = 0; i < c->kept.n; i++) {
        if (uuid_equal(&c->kept.topics[i].id, topic)) {
            return strcmp(c->kept.topics[i].group, group) == 0;
        }
    }
    return !c->kept.known;
}

static bool is_due(const struct coordinator *c, const struct consumer_offset *o, bool only_marks)
{
    int64_t now_ms = consumer_groups_time(c->fsm);

    if (only_marks) {
        return !o->abandoned && now_ms - o->commit_ms >= CONSUMER_DORMANT_MS;
    }
    if (o->expire_ms >= 0) {
        return now_ms >= o->expire_ms;
    }
    return now_ms - o->commit_ms >= c->config.offset_retention_ms;
}

static bool is_unread(const struct coordinator *c, const struct live_group *g, const struct consumer_offset *o,
                      const struct coordinator_topic *topics, uint32_t n)
{
    const char *name = name_of(topics, n, &o->topic);
    return name != NULL && !subscribed(g, name) && !is_kept(c, g->id->data, &o->topic) &&
           !consumer_groups_is_pending(c->fsm, g->id->data, &o->topic, o->partition);
}

static void expire_unread_of(struct coordinator *c, const struct live_group *g, const struct coordinator_topic *topics,
                             uint32_t n, bool only_marks)
{
    const struct saved_group *saved = consumer_groups_find(c->fsm, g->id->data);
    const struct consumer_offset *o = NULL;
    struct coordinator_forget forget = {.group = g->id->data};
    if (saved == NULL || saved->n_offsets == 0 || watched_groups_has(c->watched, forget.group)) {
        return;
    }
    while ((o = consumer_groups_offset_next(saved, o)) != NULL && forget.n_parts < CONSUMER_COMMIT_OFFSETS_MAX) {
        if (!is_due(c, o, only_marks) || !is_unread(c, g, o, topics, n)) {
            continue;
        }
        if (forget.parts == NULL) {
            forget.parts = calloc(saved->n_offsets, sizeof forget.parts[0]);
        }
        if (forget.parts == NULL) {
            return;
        }
        forget.parts[forget.n_parts++] = (struct coordinator_part){.topic = o->topic, .partition = o->partition};
    }
    if (forget.n_parts > 0 && !is_committing(c, forget.group)) {
        (void)propose_forget(c, &forget, forget.n_parts, only_marks, NULL); /* the next call tries again */
    }
    free(forget.parts);
}

void coordinator_expire_unread(struct coordinator *c, const struct coordinator_topic *topics, uint32_t n)
{
    if (!c->leading) {
        return;
    }
    for (const struct live_group *g = c->groups; g != NULL; g = g->hh.next) {
        if (managed_state(g) == COORDINATOR_STABLE && reads_topics(g->managed, g->protocol_type)) {
            expire_unread_of(c, g, topics, n, false);
            expire_unread_of(c, g, topics, n, true);
        }
    }
}

void coordinator_rebalance_readers(struct coordinator *c, uint64_t now_ms, const char *topic)
{
    struct live_group *g;
    struct live_group *next;

    c->now_ms = now_ms;
    HASH_ITER (hh, c->groups, g, next) {
        if (c->leading && !g->managed && reads_topics(false, g->protocol_type) && subscribed(g, topic)) {
            group_rebalance(c, g);
            coordinator_end(c, g);
        }
    }
}

void coordinator_forget_topic(struct coordinator *c, const struct uuid *topic)
{
    Cairn__Command__ConsumerGroupCommand command = CAIRN__COMMAND__CONSUMER_GROUP_COMMAND__INIT;
    Cairn__Command__ConsumerGroupForgetTopic forget = CAIRN__COMMAND__CONSUMER_GROUP_FORGET_TOPIC__INIT;
    if (!c->leading) {
        return;
    }
    forget.topic_id = topic_bytes(topic);
    command.kind_case = CAIRN__COMMAND__CONSUMER_GROUP_COMMAND__KIND_FORGET_TOPIC;
    command.forget_topic = &forget;
    coordinator_propose_quietly(c, &command);
}

void coordinator_names_changed(struct coordinator *c, uint64_t index, struct coordinator_name_change *changes,
                               uint32_t n)
{
    Cairn__Command__ConsumerGroupCommand command = CAIRN__COMMAND__CONSUMER_GROUP_COMMAND__INIT;
    Cairn__Command__TopicNamesChanged names = CAIRN__COMMAND__TOPIC_NAMES_CHANGED__INIT;
    Cairn__Command__TopicNameChange *items = calloc((size_t)n + 1, sizeof *items);

    names.index = index;
    names.changes = (Cairn__Command__TopicNameChange **)calloc((size_t)n + 1, sizeof(void *));
    if (c->leading && items != NULL && names.changes != NULL) {
        for (uint32_t i = 0; i < n; i++) {
            cairn__command__topic_name_change__init(&items[i]);
            items[i].topic_id = topic_bytes(&changes[i].id);
            items[i].released_name = changes[i].released_name;
            names.changes[names.n_changes++] = &items[i];
        }
        command.kind_case = CAIRN__COMMAND__CONSUMER_GROUP_COMMAND__KIND_TOPIC_NAMES;
        command.topic_names = &names;
        coordinator_propose_quietly(c, &command);
    }
    free((void *)names.changes);
    free(items);
}
