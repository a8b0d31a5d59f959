/* The commands on committed offsets, and lookups of offsets. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/fsm/consumer/consumer_state.h"
#include "proto/base/crc32c.h"
#include "proto/base/mutant.h"

static struct offset_item *find_offset(const struct saved_item *item, const struct uuid *topic, int32_t partition)
{
    struct offset_key key = {.topic = *topic, .partition = partition};
    struct offset_item *o;
    HASH_FIND(hh, item->offsets, &key, sizeof key, o);
    return o;
}

static void remove_offset(struct saved_item *item, struct offset_item *o)
{
    HASH_DELETE(hh, item->offsets, o);
    blob_release(o->offset.metadata);
    free(o);
    item->group.n_offsets--;
    assert(item->group.n_offsets == HASH_COUNT(item->offsets));
}

/* A committed offset, unlike that of an open transaction, leaves a tombstone. */
static void delete_commit(struct consumer_groups *f, struct saved_item *item, struct offset_item *o,
                          struct consumer_groups_reply *reply)
{
    offsets_log_commit_deleted(f, item, o);
    assert(o->record == 0); /* or __consumer_offsets would point to freed memory */
    remove_offset(item, o);
    item->reset_ms = f->age.entry_ms;
    reply->count++;
}

void groups_clear_offsets(struct saved_item *item)
{
    struct offset_item *o;
    struct offset_item *next;
    HASH_ITER (hh, item->offsets, o, next) {
        remove_offset(item, o);
    }
    assert(item->group.n_offsets == 0);
}

static bool topic_id(const ProtobufCBinaryData *bytes, struct uuid *out)
{
    if (bytes->len != sizeof out->bytes) {
        return false;
    }
    memcpy(out->bytes, bytes->data, sizeof out->bytes);
    return true;
}

int groups_fence(const struct saved_item *item, const Cairn__Command__ConsumerGroupCommit *c, bool pends)
{
    const struct saved_group *g = item == NULL ? NULL : &item->group;
    if (c->generation < 0 && c->member[0] == '\0') {
        return pends || g == NULL || g->n_members == 0 ? 0 : ERR_UNKNOWN_MEMBER;
    }
    if (g == NULL) {
        return ERR_ILLEGAL_GENERATION;
    }
    for (uint32_t i = 0; i < g->n_members; i++) {
        if (blob_is(g->members[i].id, c->member)) {
            if (g->managed) {
                return consumer_member_check_epoch(&g->members[i], c->generation);
            }
            return c->generation == g->generation || MUTANT(COMMIT_OF_OLDER_GENERATION) ? 0 : ERR_ILLEGAL_GENERATION;
        }
    }
    return MUTANT(COMMIT_FROM_STRANGER) ? 0 : ERR_UNKNOWN_MEMBER;
}

static struct offset_jump jump_after(const struct consumer_offset *before, int64_t offset, int64_t now_ms)
{
    const struct offset_jump *kept = &before->jump;
    bool rises = before->metadata != NULL && before->offset >= 0 && offset > before->offset; /* not the first commit */

    if (rises && (offset - before->offset > kept->to - kept->from || now_ms - kept->at_ms > CONSUMER_JUMP_KEPT_MS)) {
        return (struct offset_jump){before->offset, offset, now_ms};
    }
    return *kept;
}

static void note_commit(struct consumer_groups *f, struct saved_item *item, struct offset_item *o)
{
    commit_history_add(&o->history, o->offset.offset, f->age.entry_ms);
    offsets_log_committed(f, item, o);
}

static int set_offset(struct saved_item *item, const Cairn__Command__CommittedOffset *c, int64_t commit_ms,
                      int64_t expire_ms, uint64_t sent_index)
{
    struct uuid topic = {{0}};
    struct offset_item *o;
    struct offset_jump jump;
    struct blob *metadata = blob_new(c->metadata.data, c->metadata.len);
    if (metadata == NULL) {
        return ERR_NOMEM;
    }
    (void)topic_id(&c->topic_id, &topic);
    o = find_offset(item, &topic, c->partition);
    if (o == NULL) {
        o = calloc(1, sizeof *o);
        if (o == NULL) {
            blob_release(metadata);
            return ERR_NOMEM;
        }
        o->key = (struct offset_key){.topic = topic, .partition = c->partition};
        HASH_ADD(hh, item->offsets, key, sizeof o->key, o);
        if (o->hh.tbl == NULL) {
            blob_release(metadata);
            free(o);
            return ERR_NOMEM;
        }
        item->group.n_offsets++;
    }
    assert(item->group.n_offsets == HASH_COUNT(item->offsets));
    jump = jump_after(&o->offset, c->offset, commit_ms);
    blob_release(o->offset.metadata);
    o->offset = (struct consumer_offset){
        .topic = topic,
        .partition = c->partition,
        .leader_epoch = c->leader_epoch,
        .offset = c->offset,
        .commit_ms = commit_ms,
        .expire_ms = expire_ms,
        .metadata = metadata,
        .jump = jump,
    };
    o->sent_index = sent_index;
    o->superseded = false;
    return 0;
}

/* An offset of @group is committed. It wins over those that open transactions sent before the entry @index. */
static void supersede(struct consumer_groups *f, const char *group, const struct offset_key *key, uint64_t index)
{
    for (struct pending_commit *p = groups_next_pending(f, group, NULL); p != NULL;
         p = groups_next_pending(f, group, p)) {
        struct offset_item *o = find_offset(&p->item, &key->topic, key->partition);
        if (o != NULL && o->sent_index != 0 && o->sent_index < index && !MUTANT(PENDING_OFFSET_WINS)) {
            o->superseded = true;
        }
    }
}

static void forget_pending_offset(struct consumer_groups *f, const char *group, const struct offset_key *key)
{
    for (struct pending_commit *p = groups_next_pending(f, group, NULL); p != NULL;
         p = groups_next_pending(f, group, p)) {
        struct offset_item *o = find_offset(&p->item, &key->topic, key->partition);
        if (o != NULL && o->sent_index != 0) {
            remove_offset(&p->item, o);
        }
    }
}

void groups_forget_pending(struct consumer_groups *f, const char *group)
{
    for (struct pending_commit *p = groups_next_pending(f, group, NULL); p != NULL;
         p = groups_next_pending(f, group, p)) {
        struct offset_item *o;
        struct offset_item *next;
        HASH_ITER (hh, p->item.offsets, o, next) {
            if (o->sent_index != 0) {
                remove_offset(&p->item, o);
            }
        }
    }
}

int groups_check_offsets(const struct saved_item *item, const Cairn__Command__ConsumerGroupCommit *c)
{
    uint32_t fresh = 0;
    for (size_t i = 0; i < c->n_offsets; i++) {
        struct uuid topic;
        if (!topic_id(&c->offsets[i]->topic_id, &topic) || c->offsets[i]->partition < 0) {
            return ERR_INVALID;
        }
        if (item == NULL || find_offset(item, &topic, c->offsets[i]->partition) == NULL) {
            fresh++;
        }
    }
    return fresh + (item == NULL ? 0 : item->group.n_offsets) > CONSUMER_OFFSETS_MAX ? ERR_BUSY : 0;
}

int groups_set_offsets(struct saved_item *item, const Cairn__Command__ConsumerGroupCommit *c, int64_t now_ms,
                       uint64_t sent_index)
{
    int rv = 0;
    for (size_t i = 0; rv == 0 && i < c->n_offsets; i++) {
        rv = set_offset(item, c->offsets[i], now_ms, c->retention_ms >= 0 ? now_ms + c->retention_ms : -1, sent_index);
    }
    return rv;
}

int groups_move_offsets(struct consumer_groups *f, struct saved_item *from, struct saved_item *to)
{
    struct offset_item *o;
    struct offset_item *next;
    HASH_ITER (hh, from->offsets, o, next) {
        const struct consumer_offset *moved = &o->offset;
        Cairn__Command__CommittedOffset c = CAIRN__COMMAND__COMMITTED_OFFSET__INIT;
        int rv;
        if (o->superseded) {
            continue;
        }
        supersede(f, to->group.id->data, &o->key, o->sent_index);
        c.topic_id = (ProtobufCBinaryData){sizeof moved->topic.bytes, (uint8_t *)(uintptr_t)moved->topic.bytes};
        c.partition = moved->partition;
        c.offset = moved->offset;
        c.leader_epoch = moved->leader_epoch;
        c.metadata = (ProtobufCBinaryData){moved->metadata->size, (uint8_t *)(uintptr_t)moved->metadata->data};
        rv = set_offset(to, &c, f->age.ms, -1, 0);
        if (rv != 0) {
            return rv;
        }
        note_commit(f, to, find_offset(to, &moved->topic, moved->partition));
    }
    return 0;
}

int groups_apply_commit(struct consumer_groups *f, const Cairn__Command__ConsumerGroupCommit *c,
                        struct consumer_groups_reply *reply)
{
    struct saved_item *item = groups_find_item(f, c->group);
    int rv;
    reply->error = groups_check_offsets(item, c);
    if (reply->error == 0) {
        reply->error = groups_fence(item, c, false);
    }
    if (reply->error != 0) {
        return 0;
    }
    if (item == NULL) {
        rv = groups_add_item(f, c->group, reply, &item);
        if (item == NULL) {
            return rv;
        }
    }
    for (size_t i = 0; i < c->n_offsets && consumer_groups_is_pending(f, c->group, NULL, 0); i++) {
        struct offset_key key = {.partition = c->offsets[i]->partition};
        (void)topic_id(&c->offsets[i]->topic_id, &key.topic);
        supersede(f, c->group, &key, UINT64_MAX);
    }
    rv = groups_set_offsets(item, c, f->age.ms, 0);
    for (size_t i = 0; rv == 0 && i < c->n_offsets; i++) {
        struct uuid topic = {{0}};
        (void)topic_id(&c->offsets[i]->topic_id, &topic);
        struct offset_item *o = find_offset(item, &topic, c->offsets[i]->partition);
        /* In Kafka's protocol, a reset looks like the commit of a consumer that uses assign(). */
        if (c->generation < 0 && (c->reset || o->offset.offset < o->history.offsets[COMMIT_NEWEST])) {
            item->reset_ms = f->age.entry_ms;
        }
        note_commit(f, item, o);
    }
    return rv;
}

/* A group that has moved here must not be set back, and neither must a late command undo a newer one. */
static bool may_replace(const struct offset_item *o, uint64_t round)
{
    if (o == NULL) {
        return true;
    }
    if (o->offset.import_round == 0) {
        return MUTANT(IMPORT_REPLACES_COMMIT);
    }
    return o->offset.import_round <= round || MUTANT(LATE_IMPORT_WINS);
}

int groups_apply_import(struct consumer_groups *f, const Cairn__Command__ImportOffsets *c,
                        struct consumer_groups_reply *reply)
{
    Cairn__Command__ConsumerGroupCommit all = {.n_offsets = c->n_offsets, .offsets = c->offsets};
    struct saved_item *item = groups_find_item(f, c->group);
    int rv = 0;

    reply->error = c->round == 0 || c->n_offsets == 0 ? ERR_INVALID : groups_check_offsets(item, &all);
    if (item != NULL && consumer_is_share(item->group.managed, item->group.protocol_type)) {
        reply->error = ERR_GROUP_NOT_FOUND;
    }
    if (reply->error == 0 && item == NULL) {
        rv = groups_add_item(f, c->group, reply, &item);
    }
    for (size_t i = 0; rv == 0 && reply->error == 0 && i < c->n_offsets; i++) {
        Cairn__Command__CommittedOffset offset = *c->offsets[i];
        struct uuid topic = {{0}};
        struct offset_item *o;
        (void)topic_id(&offset.topic_id, &topic);
        if (!may_replace(find_offset(item, &topic, offset.partition), c->round)) {
            continue;
        }
        offset.leader_epoch = -1; /* the source's epochs mean nothing here */
        rv = set_offset(item, &offset, f->age.ms, -1, 0);
        if (rv == 0) {
            o = find_offset(item, &topic, offset.partition);
            o->offset.import_round = c->round;
            note_commit(f, item, o);
            reply->count++;
        }
    }
    return rv;
}

int groups_restore_offset(struct saved_item *item, const Cairn__State__ConsumerOffset *from, struct offset_item **out)
{
    struct uuid topic;
    int rv;
    if (from->offset == NULL || !topic_id(&from->offset->topic_id, &topic) || from->offset->partition < 0 ||
        item->group.n_offsets == CONSUMER_OFFSETS_MAX || find_offset(item, &topic, from->offset->partition) != NULL) {
        return ERR_MALFORMED;
    }
    rv = set_offset(item, from->offset, from->commit_ms, from->expire_ms, from->sent_index);
    if (rv == 0) {
        *out = find_offset(item, &topic, from->offset->partition);
        (*out)->superseded = from->superseded;
        (*out)->offset.import_round = from->import_round;
        (*out)->offset.abandoned = from->abandoned;
        (*out)->history.offsets[COMMIT_NEWEST] = from->offset->offset; /* older snapshots have no history */
        for (size_t i = 0; i < COMMITS_STORED && i < from->n_history_offsets && i < from->n_history_ms; i++) {
            (*out)->history.offsets[i] = from->history_offsets[i];
            (*out)->history.times_ms[i] = from->history_ms[i];
        }
    }
    return rv;
}

void groups_apply_forget(struct consumer_groups *f, const Cairn__Command__ConsumerGroupForget *c,
                         struct consumer_groups_reply *reply)
{
    struct saved_item *item = groups_find_item(f, c->group);
    if (item == NULL) {
        reply->error = ERR_GROUP_NOT_FOUND;
        return;
    }
    for (size_t i = 0; i < c->n_partitions; i++) {
        struct offset_key key = {.partition = c->partitions[i]->partition};
        struct offset_item *o = NULL;
        if (topic_id(&c->partitions[i]->topic_id, &key.topic)) {
            o = find_offset(item, &key.topic, key.partition);
            forget_pending_offset(f, c->group, &key);
        }
        if (o != NULL) {
            delete_commit(f, item, o, reply);
        }
    }
    for (size_t i = 0; i < c->n_abandoned; i++) {
        struct uuid topic = {{0}};
        (void)topic_id(&c->abandoned[i]->topic_id, &topic);
        struct offset_item *o = find_offset(item, &topic, c->abandoned[i]->partition);
        if (o != NULL) {
            o->offset.abandoned = true;
        }
    }
}

/* If a group has or had members, its offsets expire one retention time after the last member left. If it only commits
 * offsets, each offset expires one retention time after its commit (KIP-211). */
static bool expired(const struct saved_group *g, const struct consumer_offset *o, int64_t now_ms, int64_t retention_ms)
{
    int64_t since = o->commit_ms;
    if (o->expire_ms >= 0) {
        return now_ms >= o->expire_ms;
    }
    if (g->protocol_type->size > 0 && g->empty_since_ms > since) {
        since = g->empty_since_ms;
    }
    if (now_ms - since >= CONSUMER_DORMANT_MS && MUTANT(ABSENT_OFFSETS_EXPIRE)) {
        return true;
    }
    return now_ms - since >= retention_ms || (now_ms - since >= 3600000 && MUTANT(OFFSETS_EXPIRE_EARLY));
}

static void expire_group(struct consumer_groups *f, struct saved_item *item, int64_t retention_ms,
                         struct consumer_groups_reply *reply)
{
    uint32_t n_before = item->group.n_offsets;
    struct uuid kept;
    bool has_kept = item->kept_topic != NULL && topic_id(item->kept_topic, &kept);
    struct offset_item *o;
    struct offset_item *next;

    item->kept_topic = NULL;
    if (item->group.n_members > 0 || f->age.ms < item->group.restart_end_ms ||
        consumer_groups_is_pending(f, item->group.id->data, NULL, 0)) {
        return;
    }
    HASH_ITER (hh, item->offsets, o, next) {
        bool is_kept = has_kept && uuid_equal(&o->key.topic, &kept) && !MUTANT(REPLAY_RETRIES_EXPIRE);
        if (!is_kept && expired(&item->group, &o->offset, f->age.ms, retention_ms)) {
            delete_commit(f, item, o, reply);
        }
    }
    if (item->group.n_offsets < n_before) {
        offsets_log_repeat_commits(f, item);
    }
    if (item->group.n_offsets == 0 && !consumer_is_share(item->group.managed, item->group.protocol_type)) {
        groups_remove_item(f, item);
    }
}

void groups_apply_expire(struct consumer_groups *f, const Cairn__Command__ConsumerGroupExpire *c,
                         struct consumer_groups_reply *reply)
{
    if (c->retention_ms < 0) {
        reply->error = ERR_INVALID;
        return;
    }
    for (size_t i = 0; i < c->n_spared; i++) {
        struct saved_item *item = groups_find_item(f, c->spared[i]);
        if (item != NULL) {
            item->spared = true;
        }
    }
    for (size_t i = 0; i < c->n_kept; i++) {
        struct saved_item *item = groups_find_item(f, c->kept[i]->group);
        if (item != NULL && !item->spared) {
            item->kept_topic = &c->kept[i]->topic_id;
        }
    }
    list_for_each_safe (pos, &f->groups) {
        struct saved_item *item = saved_item_of(list_entry(pos, struct saved_group, link));
        if (item->spared) {
            item->spared = false;
        } else {
            expire_group(f, item, c->retention_ms, reply);
        }
    }
}

void groups_apply_forget_topic(struct consumer_groups *f, const Cairn__Command__ConsumerGroupForgetTopic *c,
                               struct consumer_groups_reply *reply)
{
    struct uuid topic = {{0}};
    if (!topic_id(&c->topic_id, &topic)) {
        reply->error = ERR_INVALID;
        return;
    }
    list_for_each (pos, &f->groups) {
        struct saved_item *item = saved_item_of(list_entry(pos, struct saved_group, link));
        uint32_t n_before = item->group.n_offsets;
        struct offset_item *o;
        struct offset_item *next;
        HASH_ITER (hh, item->offsets, o, next) {
            if (uuid_equal(&o->key.topic, &topic)) {
                delete_commit(f, item, o, reply);
            }
        }
        if (item->group.n_offsets < n_before) {
            offsets_log_repeat_commits(f, item);
        }
    }
}

const struct consumer_offset *consumer_groups_offset(const struct saved_group *g, const struct uuid *topic,
                                                     int32_t partition)
{
    const struct offset_item *o = find_offset(saved_item_of(g), topic, partition);
    return o == NULL ? NULL : &o->offset;
}

int64_t consumer_groups_active_ms(const struct saved_group *g)
{
    int64_t active_ms = g->empty_since_ms;

    for (const struct offset_item *o = saved_item_of(g)->offsets; o != NULL; o = o->hh.next) {
        active_ms = MAX(active_ms, o->offset.commit_ms);
    }
    return active_ms;
}

int64_t consumer_groups_history(const struct consumer_groups *f, const char *id, const struct uuid *topic,
                                int32_t partition, struct commit_history *out)
{
    const struct saved_item *item = groups_find_item(f, id);

    if (item == NULL) {
        return f->removed_reset_ms[groups_removed_slot(id)];
    }
    const struct offset_item *o = find_offset(item, topic, partition);
    if (o != NULL) {
        *out = o->history;
    }
    return item->reset_ms;
}

const struct consumer_offset *consumer_groups_offset_next(const struct saved_group *g,
                                                          const struct consumer_offset *previous)
{
    const struct offset_item *o;
    if (previous == NULL) {
        o = saved_item_of(g)->offsets;
    } else {
        o = offset_item_of(previous)->hh.next;
    }
    return o == NULL ? NULL : &o->offset;
}

const struct consumer_offset *consumer_groups_listed_next(const struct saved_group *g,
                                                          const struct consumer_offset *previous)
{
    const struct consumer_offset *o = consumer_groups_offset_next(g, previous);

    while (o != NULL && o->import_round == CONSUMER_ROUND_UNLISTED) {
        o = consumer_groups_offset_next(g, o);
    }
    return o;
}

uint32_t groups_digest_offsets(const struct saved_item *item)
{
    uint32_t sum = 0;
    for (const struct offset_item *o = item->offsets; o != NULL; o = o->hh.next) {
        int64_t words[5] = {o->offset.partition, o->offset.leader_epoch, o->offset.offset, o->offset.commit_ms,
                            o->offset.expire_ms};
        uint32_t crc = crc32c(0, &o->offset.topic, sizeof o->offset.topic);
        crc = crc32c(crc, words, sizeof words);
        crc = o->offset.import_round == 0 ? crc : crc32c(crc, &o->offset.import_round, sizeof o->offset.import_round);
        sum += crc32c(crc, o->offset.metadata->data, o->offset.metadata->size);
        sum += (uint32_t)o->sent_index * 2 + o->superseded;
    }
    return sum;
}
