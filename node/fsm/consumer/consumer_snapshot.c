/* The consumer groups of an internal Raft group as items (proto/native/state.proto): a head, the tombstones of
 * __consumer_offsets, then each group with its members and its offsets behind it, then the offsets of transactions,
 * then the transactional ids. */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/fsm/consumer/consumer_state.h"
#include "proto/base/mutant.h"
#include "proto/native/state.pb-c.h"

#define STATE_VERSION 1

typedef Cairn__State__ConsumerGroupsItem Item;

/* ---- out -------------------------------------------------------------------------------------------------------- */

static ProtobufCBinaryData bytes_of(const struct blob *blob)
{
    return blob == NULL ? (ProtobufCBinaryData){0}
                        : (ProtobufCBinaryData){blob->size, (uint8_t *)(uintptr_t)blob->data};
}

static char *text_of(const struct blob *blob)
{
    return blob == NULL ? (char *)(uintptr_t)protobuf_c_empty_string : (char *)(uintptr_t)blob->data;
}

static int put_head(const struct consumer_groups *f, struct snapshot *s)
{
    Item item = CAIRN__STATE__CONSUMER_GROUPS_ITEM__INIT;
    Cairn__State__ConsumerGroupsHead head = CAIRN__STATE__CONSUMER_GROUPS_HEAD__INIT;
    head.version = STATE_VERSION;
    head.index = f->index;
    head.erase_round = f->erase_round;
    head.time_ms = f->age.entry_ms;
    head.age_ms = f->age.ms;
    head.removed_reset_ms = (int64_t *)(uintptr_t)f->removed_reset_ms;
    head.n_removed_reset_ms = REMOVED_SLOTS;
    head.evicted_until_ms = txns_evicted_until(f->txns);
    head.offsets_log = f->log.enabled;
    head.offsets_log_end = f->log.end;
    head.offsets_log_names_index = f->log.names_index;
    item.kind_case = CAIRN__STATE__CONSUMER_GROUPS_ITEM__KIND_HEAD;
    item.head = &head;
    return snapshot_put(s, &item.base);
}

/* Returns @out, or NULL if there is no such @record. */
static Cairn__State__OffsetsRecord *record_of(const struct consumer_groups *f, int64_t record,
                                              Cairn__State__OffsetsRecord *out)
{
    if (record == 0) {
        return NULL;
    }
    cairn__state__offsets_record__init(out);
    out->offset = record - 1;
    out->time_ms = offsets_log_slot(&f->log, record)->time_ms;
    return out;
}

static int put_tombstone(const struct consumer_groups *f, const struct offsets_tombstone *t, struct snapshot *s)
{
    Item item = CAIRN__STATE__CONSUMER_GROUPS_ITEM__INIT;
    Cairn__State__OffsetsTombstone tombstone = CAIRN__STATE__OFFSETS_TOMBSTONE__INIT;
    Cairn__State__OffsetsRecord record;
    tombstone.record = record_of(f, t->record, &record);
    tombstone.age_ms = t->age_ms;
    tombstone.group = text_of(t->group);
    tombstone.topic_id = (ProtobufCBinaryData){sizeof t->topic.bytes, (uint8_t *)(uintptr_t)t->topic.bytes};
    tombstone.partition = t->partition;
    tombstone.topic_name = text_of(t->topic_name);
    item.kind_case = CAIRN__STATE__CONSUMER_GROUPS_ITEM__KIND_TOMBSTONE;
    item.tombstone = &tombstone;
    return snapshot_put(s, &item.base);
}

static int put_group(const struct consumer_groups *f, const struct saved_group *g, struct snapshot *s)
{
    Item item = CAIRN__STATE__CONSUMER_GROUPS_ITEM__INIT;
    Cairn__State__ConsumerGroup group = CAIRN__STATE__CONSUMER_GROUP__INIT;
    int rv = groups_pack_losses(g, &group);
    Cairn__State__OffsetsRecord record;
    group.group = text_of(g->id);
    group.protocol_type = text_of(g->protocol_type);
    group.protocol = text_of(g->protocol);
    group.leader = text_of(g->leader);
    group.generation = g->generation;
    group.assigned = g->assigned;
    group.empty_since_ms = g->empty_since_ms;
    group.created_ms = g->created_ms;
    group.uptime_hours = g->uptime_hours;
    group.members = g->n_members;
    group.managed = g->managed;
    group.sequence = g->sequence;
    group.revision = g->revision;
    group.reset_ms = MAX(saved_item_of(g)->reset_ms, 1);
    group.restart_revision = g->restart_revision;
    group.restart_end_ms = MUTANT(SNAPSHOT_LOSES_RESTART) ? 0 : g->restart_end_ms;
    group.topology = bytes_of(g->topology);
    group.shutdown_by = bytes_of(g->shutdown_by);
    group.record = record_of(f, saved_item_of(g)->record, &record);
    item.kind_case = CAIRN__STATE__CONSUMER_GROUPS_ITEM__KIND_GROUP;
    item.group = &group;
    if (rv == 0) {
        rv = snapshot_put(s, &item.base);
    }
    free(group.losses);
    return rv;
}

static int put_member(const struct consumer_member *m, struct snapshot *s)
{
    Item item = CAIRN__STATE__CONSUMER_GROUPS_ITEM__INIT;
    Cairn__Command__ConsumerMember member = CAIRN__COMMAND__CONSUMER_MEMBER__INIT;
    Cairn__Command__ConsumerProtocol *protocols = calloc(m->n_protocols + 1, sizeof *protocols);
    Cairn__Command__ConsumerProtocol **pointers = calloc(m->n_protocols + 1, sizeof *pointers);
    int rv = ERR_NOMEM;

    if (protocols != NULL && pointers != NULL) {
        for (uint32_t i = 0; i < m->n_protocols; i++) {
            cairn__command__consumer_protocol__init(&protocols[i]);
            protocols[i].name = text_of(m->protocols[i].name);
            protocols[i].metadata = bytes_of(m->protocols[i].metadata);
            pointers[i] = &protocols[i];
        }
        member.member = text_of(m->id);
        member.instance = text_of(m->instance);
        member.client_id = text_of(m->client_id);
        member.client_host = text_of(m->client_host);
        member.session_timeout_ms = m->session_timeout_ms;
        member.rebalance_timeout_ms = m->rebalance_timeout_ms;
        member.protocols = pointers;
        member.n_protocols = m->n_protocols;
        member.assignment = bytes_of(m->assignment);
        consumer_groups_pack_managed(&m->managed, &member);
        item.kind_case = CAIRN__STATE__CONSUMER_GROUPS_ITEM__KIND_MEMBER;
        item.member = &member;
        rv = snapshot_put(s, &item.base);
    }
    free(pointers);
    free(protocols);
    return rv;
}

static int put_offset(const struct consumer_groups *f, const struct consumer_offset *o, struct snapshot *s)
{
    Item item = CAIRN__STATE__CONSUMER_GROUPS_ITEM__INIT;
    Cairn__State__ConsumerOffset kept = CAIRN__STATE__CONSUMER_OFFSET__INIT;
    Cairn__Command__CommittedOffset offset = CAIRN__COMMAND__COMMITTED_OFFSET__INIT;
    Cairn__State__OffsetsRecord record;
    offset.topic_id = (ProtobufCBinaryData){sizeof o->topic.bytes, (uint8_t *)(uintptr_t)o->topic.bytes};
    offset.partition = o->partition;
    offset.offset = o->offset;
    offset.leader_epoch = o->leader_epoch;
    offset.metadata = bytes_of(o->metadata);
    kept.offset = &offset;
    kept.commit_ms = o->commit_ms;
    kept.expire_ms = o->expire_ms;
    kept.import_round = o->import_round;
    kept.abandoned = o->abandoned;
    struct commit_history history = offset_item_of(o)->history;
    kept.history_offsets = history.offsets;
    kept.history_ms = history.times_ms;
    kept.n_history_offsets = kept.n_history_ms = COMMITS_STORED;
    kept.sent_index = offset_item_of(o)->sent_index;
    kept.superseded = offset_item_of(o)->superseded;
    kept.record = record_of(f, offset_item_of(o)->record, &record);
    item.kind_case = CAIRN__STATE__CONSUMER_GROUPS_ITEM__KIND_OFFSET;
    item.offset = &kept;
    return snapshot_put(s, &item.base);
}

static int put_pending(const struct pending_commit *p, struct snapshot *s)
{
    Item item = CAIRN__STATE__CONSUMER_GROUPS_ITEM__INIT;
    Cairn__State__PendingCommit pending = CAIRN__STATE__PENDING_COMMIT__INIT;
    pending.group = text_of(p->item.group.id);
    pending.producer_id = p->producer_id;
    pending.number = p->number;
    pending.open = p->open;
    pending.ended_ms = p->ended_ms;
    item.kind_case = CAIRN__STATE__CONSUMER_GROUPS_ITEM__KIND_PENDING;
    item.pending = &pending;
    return snapshot_put(s, &item.base);
}

static int put_txn(const struct txn *t, struct snapshot *s)
{
    Item item = CAIRN__STATE__CONSUMER_GROUPS_ITEM__INIT;
    Cairn__State__Transaction txn = CAIRN__STATE__TRANSACTION__INIT;
    Cairn__Command__TransactionSave saved;
    txn_command(t, &saved);
    txn.saved = &saved;
    txn.start_ms = t->start_ms;
    txn.changed_ms = t->changed_ms;
    item.kind_case = CAIRN__STATE__CONSUMER_GROUPS_ITEM__KIND_TRANSACTION;
    item.transaction = &txn;
    return snapshot_put(s, &item.base);
}

enum { STEP_HEAD, STEP_TOMBSTONES, STEP_GROUP, STEP_MEMBERS, STEP_OFFSETS, STEP_PENDING, STEP_PENDING_OFFSETS, STEP_TXNS };

/* Offsets of a group or of a transaction. True: there are no more. */
static bool offsets_end(const struct consumer_groups *f, const struct saved_group *g, struct snapshot *s, int *rv)
{
    const struct consumer_offset *offset = consumer_groups_offset_next(g, s->inner);
    if (offset == NULL) {
        return true;
    }
    *rv = put_offset(f, offset, s);
    s->inner = *rv == 0 ? offset : s->inner;
    return false;
}

/* s->at: link of the pending commit, then the last transactional id that was put. */
static int encode_transactions(const struct consumer_groups *f, struct snapshot *s)
{
    const struct list *link = s->at;
    const struct txn *txn;
    int rv = 0;

    if (s->step != STEP_TXNS && link != &f->pending) {
        const struct pending_commit *p = list_entry((struct list *)(uintptr_t)link, struct pending_commit, link);
        if (s->step == STEP_PENDING) {
            rv = put_pending(p, s);
            s->step = rv == 0 ? STEP_PENDING_OFFSETS : STEP_PENDING;
            s->inner = NULL;
        } else if (offsets_end(f, &p->item.group, s, &rv)) {
            s->step = STEP_PENDING;
            s->at = link->next;
        }
        return rv;
    }
    if (s->step != STEP_TXNS) {
        s->step = STEP_TXNS;
        s->at = NULL;
    }
    txn = txns_next(f->txns, s->at);
    if (txn == NULL) {
        return snapshot_end(s);
    }
    rv = put_txn(txn, s);
    s->at = rv == 0 ? txn : s->at;
    return rv;
}

/* s->at: link of the tombstone, then of the group; s->i: its next member; s->inner: its last offset that was put. */
static int encode(const void *fsm, struct snapshot *s)
{
    const struct consumer_groups *f = fsm;
    const struct list *link = s->at;
    const struct saved_group *g;
    int rv = 0;

    if (s->step == STEP_HEAD) {
        rv = put_head(f, s);
        if (rv == 0) {
            s->step = STEP_TOMBSTONES;
            s->at = f->log.tombstones.next;
        }
        return rv;
    }
    if (s->step == STEP_TOMBSTONES && link != &f->log.tombstones) {
        rv = put_tombstone(f, list_entry((struct list *)(uintptr_t)link, struct offsets_tombstone, link), s);
        s->at = rv == 0 ? link->next : link;
        return rv;
    }
    if (s->step == STEP_TOMBSTONES) {
        s->step = STEP_GROUP;
        s->at = link = f->groups.next;
    }
    if (s->step < STEP_PENDING && link == &f->groups) {
        s->step = STEP_PENDING;
        s->at = f->pending.next;
    }
    if (s->step >= STEP_PENDING) {
        return encode_transactions(f, s);
    }
    g = list_entry((struct list *)(uintptr_t)link, struct saved_group, link);
    if (s->step == STEP_GROUP) {
        rv = put_group(f, g, s);
        if (rv == 0) {
            s->step = STEP_MEMBERS;
            s->i = 0;
            s->inner = NULL;
        }
        return rv;
    }
    if (s->step == STEP_MEMBERS && s->i < g->n_members) {
        rv = put_member(&g->members[s->i], s);
        s->i += rv == 0;
        return rv;
    }
    s->step = STEP_OFFSETS;
    if (offsets_end(f, g, s, &rv)) {
        s->step = STEP_GROUP;
        s->at = link->next;
    }
    return rv;
}

/* ---- in --------------------------------------------------------------------------------------------------------- */

static int take_head(struct consumer_groups *f, const Cairn__State__ConsumerGroupsHead *head)
{
    if (head->version == 0) {
        return ERR_MALFORMED;
    }
    if (head->version > STATE_VERSION) {
        return ERR_VERSION;
    }
    f->index = head->index;
    f->erase_round = head->erase_round;
    f->age = (struct age){.entry_ms = head->time_ms, .ms = head->age_ms};
    for (size_t i = 0; i < REMOVED_SLOTS; i++) { /* in an older snapshot, any group may just have been reset */
        f->removed_reset_ms[i] = i < head->n_removed_reset_ms ? head->removed_reset_ms[i] : head->time_ms;
    }
    txns_note_eviction(f->txns, head->evicted_until_ms);
    f->log.enabled = head->offsets_log;
    f->log.end = head->offsets_log_end;
    f->log.names_index = head->offsets_log_names_index;
    return f->log.end == 0 || (f->log.enabled && f->log.end > 0) ? 0 : ERR_MALFORMED;
}

static int take_tombstone(struct consumer_groups *f, const Cairn__State__OffsetsTombstone *from)
{
    struct offsets_tombstone tombstone = {.age_ms = from->age_ms, .partition = from->partition};
    int rv;

    if (from->record == NULL || from->topic_id.len != sizeof tombstone.topic.bytes ||
        strlen(from->group) > CONSUMER_NAME_MAX || strlen(from->topic_name) > CONSUMER_SHORT_NAME_MAX) {
        return ERR_MALFORMED;
    }
    memcpy(tombstone.topic.bytes, from->topic_id.data, sizeof tombstone.topic.bytes);
    tombstone.group = blob_text(from->group);
    tombstone.topic_name = from->topic_name[0] == '\0' ? NULL : blob_text(from->topic_name);
    if (tombstone.group == NULL || (tombstone.topic_name == NULL && from->topic_name[0] != '\0')) {
        rv = ERR_NOMEM;
    } else {
        rv = offsets_log_restore_tombstone(&f->log, &tombstone, from->record);
    }
    blob_release(tombstone.group);
    blob_release(tombstone.topic_name);
    return rv;
}

/* All members that the group under way has were there. */
static bool is_complete(const struct restore *r)
{
    const struct saved_item *item = r->at;
    return item == NULL || item->group.n_members == r->i;
}

static int take_group(struct consumer_groups *f, struct restore *r, const Cairn__State__ConsumerGroup *from)
{
    struct consumer_groups_reply reply = {0};
    struct saved_item *item;
    struct saved_group *g;
    int rv;

    if (!is_complete(r) || from->members > CONSUMER_MEMBERS_MAX || from->generation < 0 ||
        groups_find_item(f, from->group) != NULL) {
        return ERR_MALFORMED;
    }
    rv = groups_add_item(f, from->group, &reply, &item);
    if (item == NULL) {
        return rv != 0 ? rv : ERR_MALFORMED;
    }
    g = &item->group;
    r->at = item;
    r->i = from->members;
    g->generation = from->generation;
    g->assigned = from->assigned;
    g->managed = from->managed;
    g->sequence = from->sequence;
    g->revision = from->revision;
    if (from->reset_ms != 0) {
        item->reset_ms = from->reset_ms;
    }
    g->restart_revision = from->restart_revision;
    g->restart_end_ms = from->restart_end_ms;
    g->empty_since_ms = from->empty_since_ms;
    g->created_ms = from->created_ms;
    g->uptime_hours = from->uptime_hours;
    if (groups_replace_text(&g->protocol_type, from->protocol_type) != 0 ||
        groups_replace_text(&g->protocol, from->protocol) != 0 || groups_replace_text(&g->leader, from->leader) != 0 ||
        groups_replace_bytes(&g->topology, &from->topology) != 0 ||
        groups_replace_bytes(&g->shutdown_by, &from->shutdown_by) != 0) {
        return ERR_NOMEM;
    }
    rv = groups_restore_losses(g, from);
    if (rv != 0) {
        return rv;
    }
    g->members = from->members > 0 ? calloc(from->members, sizeof g->members[0]) : NULL;
    if (g->members == NULL && from->members > 0) {
        return ERR_NOMEM;
    }
    return offsets_log_restore(&f->log, from->record, (struct offsets_slot){.group = item}, &item->record);
}

static int take_offset(struct consumer_groups *f, struct saved_item *item, const Cairn__State__ConsumerOffset *from)
{
    struct offset_item *o;
    int rv;

    /* Only committed offsets have records, and @item may also be a transaction. */
    if (item == NULL || (from->record != NULL && groups_find_item(f, item->group.id->data) != item)) {
        return ERR_MALFORMED;
    }
    rv = groups_restore_offset(item, from, &o);
    if (rv != 0) {
        return rv;
    }
    return offsets_log_restore(&f->log, from->record, (struct offsets_slot){.group = item, .commit = o}, &o->record);
}

static int take_member(const struct restore *r, const Cairn__Command__ConsumerMember *from)
{
    struct saved_item *item = r->at;

    if (item == NULL || item->group.n_members == r->i) {
        return ERR_MALFORMED;
    }
    item->group.n_members++; /* what it has is freed with the group, also after an error */
    return groups_decode_member(from, &item->group.members[item->group.n_members - 1]);
}

static int take_pending(struct consumer_groups *f, struct restore *r, const Cairn__State__PendingCommit *from)
{
    struct pending_commit *p;
    int rv;

    if (!is_complete(r) || from->group[0] == '\0' || strlen(from->group) > CONSUMER_NAME_MAX ||
        groups_find_pending(f, from->group, from->producer_id) != NULL) {
        return ERR_MALFORMED;
    }
    rv = groups_add_pending(f, from->group, from->producer_id, &p);
    if (rv == 0) {
        p->number = from->number;
        groups_set_pending_open(f, p, from->open);
        p->ended_ms = from->ended_ms;
        r->at = &p->item;
        r->i = 0;
    }
    return rv;
}

static int take_txn(struct consumer_groups *f, const struct restore *r, const Cairn__State__Transaction *from)
{
    if (!is_complete(r) || from->saved == NULL || txns_find(f->txns, from->saved->id) != NULL) {
        return ERR_MALFORMED;
    }
    return txns_restore(f->txns, from->saved, from->start_ms, from->changed_ms);
}

static int restore_item(void *fsm, struct restore *r, const uint8_t *bytes, size_t size)
{
    struct consumer_groups *f = fsm;
    Item *item;
    int rv;

    if (bytes == NULL) {
        return r->items > 0 && is_complete(r) ? offsets_log_restored(&f->log) : ERR_MALFORMED;
    }
    item = cairn__state__consumer_groups_item__unpack(NULL, size, bytes);
    if (item == NULL) {
        return ERR_MALFORMED;
    }
    if ((r->items == 0) != (item->kind_case == CAIRN__STATE__CONSUMER_GROUPS_ITEM__KIND_HEAD)) {
        rv = ERR_MALFORMED;
    } else if (item->kind_case == CAIRN__STATE__CONSUMER_GROUPS_ITEM__KIND_HEAD) {
        rv = take_head(f, item->head);
    } else if (item->kind_case == CAIRN__STATE__CONSUMER_GROUPS_ITEM__KIND_GROUP) {
        rv = take_group(f, r, item->group);
    } else if (item->kind_case == CAIRN__STATE__CONSUMER_GROUPS_ITEM__KIND_MEMBER) {
        rv = take_member(r, item->member);
    } else if (item->kind_case == CAIRN__STATE__CONSUMER_GROUPS_ITEM__KIND_OFFSET) {
        rv = take_offset(f, r->at, item->offset);
    } else if (item->kind_case == CAIRN__STATE__CONSUMER_GROUPS_ITEM__KIND_TOMBSTONE) {
        rv = take_tombstone(f, item->tombstone);
    } else if (item->kind_case == CAIRN__STATE__CONSUMER_GROUPS_ITEM__KIND_PENDING) {
        rv = take_pending(f, r, item->pending);
    } else if (item->kind_case == CAIRN__STATE__CONSUMER_GROUPS_ITEM__KIND_TRANSACTION) {
        rv = take_txn(f, r, item->transaction);
    } else {
        rv = ERR_VERSION;
    }
    cairn__state__consumer_groups_item__free_unpacked(item, NULL);
    return rv;
}

/* ---- the table -------------------------------------------------------------------------------------------------- */

static void *new_fsm(void)
{
    return consumer_groups_new();
}

static void free_fsm(void *fsm)
{
    consumer_groups_free(fsm);
}

static int apply(void *fsm, const struct entry *entry)
{
    struct consumer_groups_reply reply;
    return consumer_groups_apply(fsm, entry, &reply);
}

static uint32_t digest(const void *fsm)
{
    return consumer_groups_digest(fsm);
}

const struct fsm_kind consumer_groups_kind = {
    .name = "consumer groups",
    .new = new_fsm,
    .free = free_fsm,
    .apply = apply,
    .digest = digest,
    .encode = encode,
    .restore_item = restore_item,
};
