#include "node/fsm/consumer/consumer_groups.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/fsm/consumer/consumer_state.h"
#include "proto/base/crc32c.h"

struct consumer_groups *consumer_groups_new(void)
{
    struct consumer_groups *f = calloc(1, sizeof *f);
    if (f == NULL) {
        return NULL;
    }
    list_init(&f->groups);
    list_init(&f->pending);
    list_init(&f->pending_open);
    offsets_log_init(&f->log);
    f->txns = txns_new();
    if (f->txns == NULL) {
        free(f);
        return NULL;
    }
    return f;
}

static void clear_members(struct saved_group *g)
{
    for (uint32_t i = 0; i < g->n_members; i++) {
        consumer_member_clear(&g->members[i]);
    }
    free(g->members);
    g->members = NULL;
    g->n_members = 0;
}

static void free_item(struct saved_item *item)
{
    struct saved_group *g = &item->group;
    clear_members(g);
    groups_clear_offsets(item);
    blob_release(g->id);
    blob_release(g->losses);
    blob_release(g->topology);
    blob_release(g->shutdown_by);
    blob_release(g->protocol_type);
    blob_release(g->protocol);
    blob_release(g->leader);
    free(item);
}

uint32_t groups_removed_slot(const char *id)
{
    return crc32c(0, id, strlen(id)) / (UINT32_MAX / REMOVED_SLOTS + 1); /* the low bits choose the coordinator */
}

void groups_remove_item(struct consumer_groups *f, struct saved_item *item)
{
    int64_t *reset_ms = &f->removed_reset_ms[groups_removed_slot(item->group.id->data)];

    *reset_ms = MAX(*reset_ms, item->reset_ms);
    assert(!list_empty(&item->group.link));
    offsets_log_group_deleted(f, item);
    HASH_DELETE(hh, f->table, item);
    list_remove(&item->group.link);
    free_item(item);
}

void consumer_groups_free(struct consumer_groups *f)
{
    struct saved_item *item;
    struct saved_item *next;
    if (f == NULL) {
        return;
    }
    offsets_log_close(&f->log);
    HASH_ITER (hh, f->table, item, next) {
        groups_remove_item(f, item);
    }
    groups_clear_pending(f);
    assert(list_empty(&f->groups));
    txns_free(f->txns);
    free(f);
}

struct saved_item *groups_find_item(const struct consumer_groups *f, const char *id)
{
    struct saved_item *item;
    HASH_FIND(hh, f->table, id, strlen(id), item);
    return item;
}

int groups_add_item(struct consumer_groups *f, const char *id, struct consumer_groups_reply *reply,
                    struct saved_item **out)
{
    struct saved_item *item;
    struct saved_group *g;
    *out = NULL;
    if (id[0] == '\0' || strlen(id) > CONSUMER_NAME_MAX) {
        reply->error = ERR_INVALID_GROUP;
        return 0;
    }
    if (HASH_COUNT(f->table) >= CONSUMER_GROUPS_MAX) {
        reply->error = ERR_BUSY;
        return 0;
    }
    assert(groups_find_item(f, id) == NULL);
    item = calloc(1, sizeof *item);
    if (item == NULL) {
        return ERR_NOMEM;
    }
    g = &item->group;
    list_init(&g->link);
    g->id = blob_text(id);
    g->protocol_type = blob_text("");
    g->protocol = blob_text("");
    g->leader = blob_text("");
    g->empty_since_ms = f->age.ms;
    g->created_ms = f->age.ms;
    item->reset_ms = f->removed_reset_ms[groups_removed_slot(id)];
    if (g->id == NULL || g->protocol_type == NULL || g->protocol == NULL || g->leader == NULL) {
        free_item(item);
        return ERR_NOMEM;
    }
    HASH_ADD_KEYPTR(hh, f->table, g->id->data, g->id->size, item);
    if (item->hh.tbl == NULL) { /* uthash reports "out of memory" this way */
        free_item(item);
        return ERR_NOMEM;
    }
    list_push_back(&f->groups, &g->link);
    *out = item;
    return 0;
}

void consumer_groups_pack_managed(const struct managed_member *m, Cairn__Command__ConsumerMember *to)
{
    to->epoch = m->epoch;
    to->previous_epoch = m->previous_epoch;
    to->topology_epoch = m->topology_epoch;
#define X(name)                                                                                                        \
    if (m->name != NULL) {                                                                                             \
        to->name = (ProtobufCBinaryData){m->name->size, (uint8_t *)m->name->data};                                     \
    }
    MANAGED_BLOBS(X)
#undef X
}

static bool decode_blob(const ProtobufCBinaryData *bytes, struct blob **out)
{
    *out = bytes->len > 0 ? blob_new(bytes->data, bytes->len) : NULL;
    return *out != NULL || bytes->len == 0;
}

static int decode_managed(const Cairn__Command__ConsumerMember *c, struct managed_member *m)
{
    bool ok = true;
    m->epoch = c->epoch;
    m->previous_epoch = c->previous_epoch;
    m->topology_epoch = c->topology_epoch;
#define X(name) ok = ok && decode_blob(&c->name, &m->name);
    MANAGED_BLOBS(X)
#undef X
    return ok ? 0 : ERR_NOMEM;
}

int groups_decode_member(const Cairn__Command__ConsumerMember *c, struct consumer_member *m)
{
    memset(m, 0, sizeof *m);
    m->session_timeout_ms = c->session_timeout_ms;
    m->rebalance_timeout_ms = c->rebalance_timeout_ms;
    m->id = blob_text(c->member);
    m->instance = c->instance[0] != '\0' ? blob_text(c->instance) : NULL;
    m->client_id = blob_text(c->client_id);
    m->client_host = blob_text(c->client_host);
    m->assignment = c->assignment.len > 0 ? blob_new(c->assignment.data, c->assignment.len) : NULL;
    if (m->id == NULL || m->client_id == NULL || m->client_host == NULL ||
        (m->instance == NULL && c->instance[0] != '\0') || (m->assignment == NULL && c->assignment.len > 0)) {
        return ERR_NOMEM;
    }
    m->protocols = c->n_protocols > 0 ? calloc(c->n_protocols, sizeof m->protocols[0]) : NULL;
    if (m->protocols == NULL && c->n_protocols > 0) {
        return ERR_NOMEM;
    }
    for (size_t i = 0; i < c->n_protocols; i++) {
        const Cairn__Command__ConsumerProtocol *p = c->protocols[i];
        m->n_protocols++;
        m->protocols[i].name = blob_text(p->name);
        m->protocols[i].metadata = blob_new(p->metadata.data, p->metadata.len);
        if (m->protocols[i].name == NULL || m->protocols[i].metadata == NULL) {
            return ERR_NOMEM;
        }
    }
    return decode_managed(c, &m->managed);
}

int groups_replace_text(struct blob **blob, const char *text)
{
    struct blob *fresh;
    if (blob_is(*blob, text)) {
        return 0;
    }
    fresh = blob_text(text);
    if (fresh == NULL) {
        return ERR_NOMEM;
    }
    blob_release(*blob);
    *blob = fresh;
    return 0;
}

int groups_replace_bytes(struct blob **blob, const ProtobufCBinaryData *bytes)
{
    struct blob *fresh;
    if (!decode_blob(bytes, &fresh)) {
        return ERR_NOMEM;
    }
    blob_release(*blob);
    *blob = fresh;
    return 0;
}

static int save_members(struct saved_group *g, const Cairn__Command__ConsumerGroupSave *c)
{
    struct consumer_member *members = NULL;
    if (c->n_members > 0) {
        members = calloc(c->n_members, sizeof members[0]);
        if (members == NULL) {
            return ERR_NOMEM;
        }
    }
    for (size_t i = 0; i < c->n_members; i++) {
        int rv = groups_decode_member(c->members[i], &members[i]);
        if (rv != 0) {
            for (size_t done = 0; done <= i; done++) {
                consumer_member_clear(&members[done]);
            }
            free(members);
            return rv;
        }
    }
    clear_members(g);
    g->members = members;
    g->n_members = (uint32_t)c->n_members;
    return 0;
}

/* Commands usually name members in their order, so the search begins after the last match. */
static struct consumer_member *find_member(const struct saved_group *g, const char *id, uint32_t *hint)
{
    for (uint32_t i = 0; i < g->n_members; i++) {
        uint32_t at = (*hint + i) % g->n_members;
        if (blob_is(g->members[at].id, id)) {
            *hint = at + 1;
            return &g->members[at];
        }
    }
    return NULL;
}

/* Remove c->removed, then replace or add the members of @c. */
static int change_members(struct saved_group *g, const Cairn__Command__ConsumerGroupSave *c)
{
    uint32_t hint = 0;
    struct consumer_member *m = c->removed[0] == '\0' ? NULL : find_member(g, c->removed, &hint);
    if (m != NULL) {
        consumer_member_clear(m);
        assert(m == &g->members[hint - 1]);
        memmove(m, m + 1, (g->n_members - hint) * sizeof *m);
        g->n_members--;
    }
    for (size_t i = 0; i < c->n_members; i++) {
        m = find_member(g, c->members[i]->member, &hint);
        if (m != NULL) {
            consumer_member_clear(m);
        } else {
            m = realloc(g->members, (g->n_members + 1) * sizeof *m);
            if (m == NULL) {
                return ERR_NOMEM;
            }
            g->members = m;
            m += g->n_members++;
        }
        if (groups_decode_member(c->members[i], m) != 0) {
            return ERR_NOMEM;
        }
    }
    return 0;
}

static void follow_restart(struct saved_group *g, uint32_t members_before)
{
    if (g->restart_stage == RESTART_AWAITED && g->n_members > members_before) {
        g->restart_stage = RESTART_JOINED;
    } else if (g->restart_stage == RESTART_JOINED && g->n_members < members_before) {
        g->restart_stage = RESTART_OVER;
    }
}

static int apply_save(struct consumer_groups *f, const Cairn__Command__ConsumerGroupSave *c,
                      struct consumer_groups_reply *reply)
{
    struct saved_item *item = groups_find_item(f, c->group);
    struct saved_group *g;
    uint32_t members_before;
    int rv;
    if (c->generation < 0 || c->n_members > CONSUMER_MEMBERS_MAX) {
        reply->error = ERR_INVALID;
        return 0;
    }
    if (c->partial && (item == NULL || !item->group.managed || c->sequence != item->group.sequence + 1)) {
        reply->error = ERR_ILLEGAL_GENERATION; /* a save before it was lost */
        return 0;
    }
    if (item == NULL) {
        rv = groups_add_item(f, c->group, reply, &item);
        if (item == NULL) {
            return rv;
        }
    } else if (c->generation < item->group.generation) {
        reply->error = ERR_ILLEGAL_GENERATION;
        return 0;
    }
    g = &item->group;
    members_before = g->n_members;
    if (groups_replace_text(&g->protocol_type, c->protocol_type) != 0 ||
        groups_replace_text(&g->protocol, c->protocol) != 0 || groups_replace_text(&g->leader, c->leader) != 0 ||
        groups_replace_bytes(&g->shutdown_by, &c->shutdown_by) != 0 ||
        (!c->partial && groups_replace_bytes(&g->topology, &c->topology) != 0) ||
        (c->partial ? change_members(g, c) : save_members(g, c)) != 0) {
        return ERR_NOMEM;
    }
    g->generation = c->generation;
    g->assigned = c->assigned;
    g->managed = c->managed;
    g->sequence = c->sequence;
    g->revision = c->revision;
    if (g->n_members == 0 && members_before > 0) {
        g->empty_since_ms = f->age.ms;
    }
    follow_restart(g, members_before);
    offsets_log_group_changed(f, item);
    return 0;
}

static int apply_assign(struct consumer_groups *f, const Cairn__Command__ConsumerGroupAssign *c,
                        struct consumer_groups_reply *reply)
{
    struct saved_item *item = groups_find_item(f, c->group);
    struct saved_group *g;
    uint32_t hint = 0;
    if (item == NULL) {
        reply->error = ERR_GROUP_NOT_FOUND;
        return 0;
    }
    g = &item->group;
    if (c->generation != g->generation) {
        reply->error = ERR_ILLEGAL_GENERATION;
        return 0;
    }
    for (uint32_t i = 0; i < g->n_members; i++) {
        blob_release(g->members[i].assignment);
        g->members[i].assignment = NULL;
    }
    for (size_t i = 0; i < c->n_assignments; i++) {
        const Cairn__Command__ConsumerAssignment *a = c->assignments[i];
        struct consumer_member *m = find_member(g, a->member, &hint);
        if (m == NULL || m->assignment != NULL || a->assignment.len == 0) {
            continue;
        }
        m->assignment = blob_new(a->assignment.data, a->assignment.len);
        if (m->assignment == NULL) {
            return ERR_NOMEM;
        }
    }
    g->assigned = true;
    offsets_log_group_changed(f, item);
    return 0;
}

static void apply_delete(struct consumer_groups *f, const Cairn__Command__ConsumerGroupDelete *c,
                         struct consumer_groups_reply *reply)
{
    struct saved_item *item = groups_find_item(f, c->group);
    if (item == NULL) {
        reply->error = ERR_GROUP_NOT_FOUND;
    } else if (item->group.n_members > 0) {
        reply->error = ERR_NON_EMPTY_GROUP;
    } else {
        reply->count = item->group.n_offsets;
        groups_forget_pending(f, c->group);
        item->reset_ms = f->age.entry_ms;
        groups_remove_item(f, item);
    }
}

static void apply_restart(struct consumer_groups *f, const Cairn__Command__ConsumerGroupRestart *c)
{
    struct saved_item *item = groups_find_item(f, c->group);
    if (item == NULL) {
        return;
    }
    item->group.restart_stage = RESTART_AWAITED;
    if (item->group.restart_end_ms <= f->age.ms) { /* otherwise, members of an earlier restart are still expected */
        item->group.restart_revision = c->revision;
    }
    if (item->group.restart_end_ms < f->age.ms + c->timeout_ms) {
        item->group.restart_end_ms = f->age.ms + c->timeout_ms;
    }
}

static void apply_uptime(struct consumer_groups *f, const Cairn__Command__ConsumerGroupUptime *c)
{
    struct saved_item *item = groups_find_item(f, c->group);

    if (item != NULL && !MUTANT(UPTIME_NOT_STORED)) {
        item->group.uptime_hours = c->hours;
    }
}

static int apply_command(struct consumer_groups *f, const Cairn__Command__ConsumerGroupCommand *c,
                         const struct entry *entry, struct consumer_groups_reply *reply)
{
    switch (c->kind_case) {
    case CAIRN__COMMAND__CONSUMER_GROUP_COMMAND__KIND_SAVE:
        return apply_save(f, c->save, reply);
    case CAIRN__COMMAND__CONSUMER_GROUP_COMMAND__KIND_ASSIGN:
        return apply_assign(f, c->assign, reply);
    case CAIRN__COMMAND__CONSUMER_GROUP_COMMAND__KIND_COMMIT:
        return groups_apply_commit(f, c->commit, reply);
    case CAIRN__COMMAND__CONSUMER_GROUP_COMMAND__KIND_FORGET:
        groups_apply_forget(f, c->forget, reply);
        return 0;
    case CAIRN__COMMAND__CONSUMER_GROUP_COMMAND__KIND_DELETE_GROUP:
        apply_delete(f, c->delete_group, reply);
        return 0;
    case CAIRN__COMMAND__CONSUMER_GROUP_COMMAND__KIND_EXPIRE:
        groups_apply_expire(f, c->expire, reply);
        return 0;
    case CAIRN__COMMAND__CONSUMER_GROUP_COMMAND__KIND_FORGET_TOPIC:
        groups_apply_forget_topic(f, c->forget_topic, reply);
        return groups_forget_losses(f, c->forget_topic);
    case CAIRN__COMMAND__CONSUMER_GROUP_COMMAND__KIND_LOSS:
        return groups_apply_loss(f, c->loss, reply);
    case CAIRN__COMMAND__CONSUMER_GROUP_COMMAND__KIND_UPTIME:
        apply_uptime(f, c->uptime);
        return 0;
    case CAIRN__COMMAND__CONSUMER_GROUP_COMMAND__KIND_IMPORT_OFFSETS:
        return groups_apply_import(f, c->import_offsets, reply);
    case CAIRN__COMMAND__CONSUMER_GROUP_COMMAND__KIND_PEND:
        return groups_apply_pend(f, c->pend, entry->index, reply);
    case CAIRN__COMMAND__CONSUMER_GROUP_COMMAND__KIND_SETTLE:
        return groups_apply_settle(f, c->settle);
    case CAIRN__COMMAND__CONSUMER_GROUP_COMMAND__KIND_SAVE_TRANSACTION:
        return txns_save(f->txns, c->save_transaction, entry->time_ms, f->age.ms);
    case CAIRN__COMMAND__CONSUMER_GROUP_COMMAND__KIND_FORGET_TRANSACTION:
        txns_forget(f->txns, c->forget_transaction->id);
        if (c->forget_transaction->early_ms > 0) {
            txns_note_eviction(f->txns, f->age.ms + MIN(c->forget_transaction->early_ms, INT32_MAX));
        }
        return 0;
    case CAIRN__COMMAND__CONSUMER_GROUP_COMMAND__KIND_ENABLE_OFFSETS_LOG:
        offsets_log_enable(f);
        return 0;
    case CAIRN__COMMAND__CONSUMER_GROUP_COMMAND__KIND_TOPIC_NAMES:
        offsets_log_names_changed(f, c->topic_names);
        return 0;
    case CAIRN__COMMAND__CONSUMER_GROUP_COMMAND__KIND_RESTART:
        apply_restart(f, c->restart);
        return 0;
    case CAIRN__COMMAND__CONSUMER_GROUP_COMMAND__KIND_ERASE_ROUND:
        f->erase_round = c->erase_round > f->erase_round ? c->erase_round : f->erase_round;
        return 0;
    default:
        return ERR_VERSION; /* the command's kind is newer than this program */
    }
}

int consumer_groups_apply(struct consumer_groups *f, const struct entry *entry, struct consumer_groups_reply *reply)
{
    Cairn__Command__ConsumerGroupCommand *c;
    int rv;
    memset(reply, 0, sizeof *reply);
    age_advance(&f->age, entry->time_ms);
    if (entry->kind != ENTRY_COMMAND) {
        f->index = entry->index;
        return 0;
    }
    c = cairn__command__consumer_group_command__unpack(NULL, entry->length, entry->data);
    if (c == NULL) {
        return ERR_MALFORMED;
    }
    rv = c->version > CONSUMER_COMMAND_VERSION ? ERR_VERSION : apply_command(f, c, entry, reply);
    cairn__command__consumer_group_command__free_unpacked(c, NULL);
    offsets_log_expire_tombstones(f);
    if (f->log.failed) {
        return ERR_NOMEM;
    }
    if (rv == 0) {
        f->index = entry->index;
    }
    return rv;
}

struct entry *consumer_groups_entry(Cairn__Command__ConsumerGroupCommand *command)
{
    struct entry *entry;
    struct buf *buf;
    size_t size;
    command->version = CONSUMER_COMMON_VERSION;
    size = cairn__command__consumer_group_command__get_packed_size(command);
    if (size > ENTRY_PAYLOAD_MAX) {
        return NULL;
    }
    buf = buf_new(NULL, size);
    if (buf == NULL) {
        return NULL;
    }
    cairn__command__consumer_group_command__pack(command, buf->data);
    entry = entry_new(ENTRY_COMMAND, buf, buf->data, (uint32_t)size);
    buf_release(buf);
    return entry;
}

uint64_t consumer_groups_index(const struct consumer_groups *f)
{
    return f->index;
}

const struct txns *consumer_groups_txns(const struct consumer_groups *f)
{
    return f->txns;
}

int64_t consumer_groups_time(const struct consumer_groups *f)
{
    return f->age.ms;
}

int64_t consumer_groups_entry_time(const struct consumer_groups *f)
{
    return f->age.entry_ms;
}

const struct saved_group *consumer_groups_find(const struct consumer_groups *f, const char *id)
{
    struct saved_item *item = groups_find_item(f, id);
    return item == NULL ? NULL : &item->group;
}

const struct list *consumer_groups_groups(const struct consumer_groups *f)
{
    return &f->groups;
}

uint32_t consumer_groups_count(const struct consumer_groups *f)
{
    return (uint32_t)HASH_COUNT(f->table);
}

bool consumer_groups_can_expire(const struct consumer_groups *f)
{
    return f->table != NULL || !list_empty(&f->log.tombstones) ||
           ((txns_count(f->txns) > 0 || txns_evicted_until(f->txns) > f->age.ms) && !MUTANT(QUIET_KEEPS_TXN_IDS));
}

static uint32_t digest_blob(uint32_t crc, const struct blob *blob)
{
    uint32_t size = blob == NULL ? UINT32_MAX : blob->size;
    crc = crc32c(crc, &size, sizeof size);
    return blob == NULL ? crc : crc32c(crc, blob->data, blob->size);
}

static uint32_t digest_managed(uint32_t crc, const struct saved_group *g)
{
    uint64_t words[2] = {g->sequence, g->revision};
    for (uint32_t i = 0; i < g->n_members; i++) {
        const struct managed_member *m = &g->members[i].managed;
        int32_t epochs[2] = {m->epoch, m->previous_epoch};
        crc = crc32c(crc, epochs, sizeof epochs);
#define X(name) crc = digest_blob(crc, m->name);
        CONSUMER_BLOBS(X)
        if (g->topology != NULL) { /* other groups keep the digests that older programs compute */
            crc = crc32c(crc, &m->topology_epoch, sizeof m->topology_epoch);
            STREAMS_BLOBS(X)
        }
#undef X
    }
    if (g->topology != NULL) {
        crc = digest_blob(digest_blob(crc, g->topology), g->shutdown_by);
    }
    return crc32c(crc, words, sizeof words);
}

static uint32_t digest_group(const struct saved_group *g)
{
    int64_t words[5] = {g->generation, g->assigned, g->empty_since_ms, g->n_members, g->n_offsets};
    uint32_t crc = crc32c(0, words, sizeof words);
    crc = digest_blob(crc, g->id);
    crc = digest_blob(crc, g->protocol_type);
    crc = digest_blob(crc, g->protocol);
    crc = digest_blob(crc, g->leader);
    crc = g->losses != NULL ? digest_blob(crc, g->losses) : crc;
    if (g->uptime_hours != 0) {
        crc = crc32c(crc, &g->uptime_hours, sizeof g->uptime_hours);
    }
    if (g->restart_end_ms != 0) { /* other groups keep the digests that older programs compute */
        uint64_t restart[2] = {g->restart_revision, (uint64_t)g->restart_end_ms};
        crc = crc32c(crc, restart, sizeof restart);
    }
    for (uint32_t i = 0; i < g->n_members; i++) {
        const struct consumer_member *m = &g->members[i];
        int32_t timeouts[2] = {m->session_timeout_ms, m->rebalance_timeout_ms};
        crc = crc32c(crc, timeouts, sizeof timeouts);
        crc = digest_blob(crc, m->id);
        crc = digest_blob(crc, m->instance);
        crc = digest_blob(crc, m->client_id);
        crc = digest_blob(crc, m->client_host);
        crc = digest_blob(crc, m->assignment);
        for (uint32_t p = 0; p < m->n_protocols; p++) {
            crc = digest_blob(crc, m->protocols[p].name);
            crc = digest_blob(crc, m->protocols[p].metadata);
        }
    }
    return (g->managed ? digest_managed(crc, g) : crc) + groups_digest_offsets(saved_item_of(g));
}

uint64_t consumer_groups_erase_round(const struct consumer_groups *f)
{
    return f->erase_round;
}

uint32_t consumer_groups_digest(const struct consumer_groups *f)
{
    uint64_t words[3] = {f->index, (uint64_t)f->age.entry_ms, (uint64_t)f->age.ms};
    uint32_t sum = crc32c((uint32_t)HASH_COUNT(f->table), words, sizeof words) + (uint32_t)f->erase_round;
    list_for_each (pos, &f->groups) {
        sum += digest_group(list_entry(pos, struct saved_group, link));
    }
    return sum + groups_digest_pending(f) + txns_digest(f->txns) + offsets_log_digest(&f->log);
}
