#include "node/fsm/metadata/metadata_fsm.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/fsm/access/access_admins.h"
#include "node/fsm/metadata/metadata_state.h"
#include "node/fsm/metadata/partition_additions.h"
#include "node/fsm/metadata/name_history.h"
#include "node/fsm/metadata/producer_ids.h"
#include "node/fsm/metadata/partition_hold.h"
#include "node/fsm/metadata/topic_erasures.h"
#include "proto/base/crc32c.h"
#include "proto/base/mutant.h"

struct metadata_fsm *metadata_fsm_new(void)
{
    struct metadata_fsm *m = calloc(1, sizeof *m);
    if (m == NULL) {
        return NULL;
    }
    list_init(&m->topics);
    list_init(&m->restorable);
    list_init(&m->names.changes);
    m->replica_next = METADATA_ID_FIRST;
    m->group_next = METADATA_ID_FIRST;
    m->producer_id_next = 1;
    m->cluster_version = 1;
    cluster_configs_init(&m->configs);
    return m;
}

void metadata_node_free(struct metadata_node *n)
{
    for (uint32_t i = 0; i < n->n_listeners; i++) {
        free(n->listeners[i].key);
        free(n->listeners[i].value);
    }
    free(n);
}

void metadata_fsm_free(struct metadata_fsm *m)
{
    struct group_item *g;
    struct group_item *g_next;
    struct deleted_topic *del;
    struct deleted_topic *del_next;
    if (m == NULL) {
        return;
    }
    HASH_ITER(hh, m->groups, g, g_next)
    {
        HASH_DEL(m->groups, g);
        free(g);
    }
    HASH_ITER(hh, m->deleted, del, del_next)
    {
        HASH_DEL(m->deleted, del);
        free(del);
    }
    cluster_configs_free(&m->configs);
    free(m->additions);
    erasure_results_free(&m->erasure);
    HASH_CLEAR(by_id, m->topics_by_id);
    HASH_CLEAR(by_name, m->topics_by_name);
    HASH_CLEAR(by_likeness, m->topics_by_likeness);
    list_for_each_safe(pos, &m->topics)
    {
        metadata_topic_free(container_of(list_entry(pos, struct metadata_topic, link), struct topic_item, topic));
    }
    HASH_CLEAR(by_id, m->restorable_by_id);
    list_for_each_safe (pos, &m->restorable) {
        metadata_topic_free(list_entry(pos, struct topic_item, topic.link));
    }
    if (m->coordinators != NULL) {
        metadata_topic_free(m->coordinators);
    }
    if (m->restoring.topic != NULL) {
        metadata_topic_free(m->restoring.topic);
    }
    for (uint32_t i = 0; i < m->n_nodes; i++) {
        metadata_node_free(m->nodes[i]);
    }
    free(m->tombstones);
    name_history_free(m);
    metadata_mirrors_free(m);
    restore_job_free(m);
    registry_free(&m->registry);
    access_close(&m->access);
    session_table_close(&m->sessions);
    free(m);
}

void metadata_refuse(struct metadata_reply *reply, int error, const char *fmt, ...)
{
    va_list args;
    reply->error = error;
    va_start(args, fmt);
    vsnprintf(reply->text, sizeof reply->text, fmt, args);
    va_end(args);
}

bool metadata_uuid(const ProtobufCBinaryData *bytes, struct uuid *out)
{
    if (bytes->len != sizeof out->bytes) {
        return false;
    }
    memcpy(out->bytes, bytes->data, sizeof out->bytes);
    return !uuid_is_nil(out);
}

struct metadata_node *metadata_find_node(const struct metadata_fsm *m, uint32_t node)
{
    for (uint32_t i = 0; i < m->n_nodes; i++) {
        if (m->nodes[i]->node == node) {
            return m->nodes[i];
        }
    }
    return NULL;
}

static bool registration_fits(const Cairn__Command__RegisterNode *c, struct uuid *disk_id, struct metadata_reply *reply)
{
    if (c->node == 0 || !metadata_uuid(&c->disk_id, disk_id)) {
        metadata_refuse(reply, ERR_INVALID, "a node needs an id above 0 and a disk id");
        return false;
    }
    if (c->peer_address[0] == '\0' || strlen(c->peer_address) >= METADATA_ADDRESS_MAX || strlen(c->rack) >= 64 ||
        c->n_listeners > METADATA_LISTENERS_MAX) {
        metadata_refuse(reply, ERR_INVALID, "node %u: its addresses or rack are missing or too long", c->node);
        return false;
    }
    return true;
}

int metadata_add_node(struct metadata_fsm *m, const Cairn__Command__RegisterNode *c, bool founder,
                      struct metadata_reply *reply)
{
    struct uuid disk_id;
    struct metadata_node *old;
    struct metadata_node *n;
    uint32_t at = 0;

    if (!registration_fits(c, &disk_id, reply)) {
        return 0;
    }
    old = metadata_find_node(m, c->node);
    if (old != NULL && !old->replacing && !uuid_equal(&old->disk_id, &disk_id)) {
        metadata_refuse(reply, ERR_DISK_WIPED,
                        "node %u is known with another disk: its data directory was emptied or replaced; bring the old "
                        "one back, or run \"cairn node replace %u\"",
                        c->node, c->node);
        return 0;
    }
    if (old == NULL && m->n_nodes == METADATA_NODES_MAX) {
        metadata_refuse(reply, ERR_BUSY, "the cluster has %d nodes, its limit", METADATA_NODES_MAX);
        return 0;
    }
    if (c->version_max < m->cluster_version && m->cluster_version > METADATA_AUTOMATIC_VERSION) {
        metadata_refuse(reply, ERR_VERSION,
                        "node %u runs a program that knows cluster version %u, and this cluster has been raised to %u: start the "
                        "newer program",
                        c->node, c->version_max, m->cluster_version);
        return 0;
    }
    n = calloc(1, sizeof *n);
    if (n == NULL) {
        return ERR_NOMEM;
    }
    n->node = c->node;
    n->disk_id = disk_id;
    n->version_max = c->version_max;
    n->told = !founder;
    n->founder = founder;
    snprintf(n->peer_address, sizeof n->peer_address, "%s", c->peer_address);
    snprintf(n->rack, sizeof n->rack, "%s", c->rack);
    if (m->cluster_version >= HTTP_ADDRESS_VERSION) { /* older programs drop it, and all replicas must agree */
        snprintf(n->http_address, sizeof n->http_address, "%s", c->http_address);
    }
    for (size_t i = 0; i < c->n_listeners; i++) {
        struct metadata_setting *s = &n->listeners[n->n_listeners++];
        s->key = strdup(c->listeners[i]->key);
        s->value = strdup(c->listeners[i]->value);
        if (s->key == NULL || s->value == NULL) {
            metadata_node_free(n);
            return ERR_NOMEM;
        }
    }
    while (at < m->n_nodes && m->nodes[at]->node < n->node) {
        at++;
    }
    if (old != NULL) {
        n->metadata_replica = old->metadata_replica;
        n->founder = old->founder;
        n->drained = old->drained;
        n->leaving = old->leaving;
        n->is_substitute = old->is_substitute;
        n->new_logs = old->new_logs;
        metadata_node_free(old);
    } else {
        memmove(&m->nodes[at + 1], &m->nodes[at], (m->n_nodes - at) * sizeof m->nodes[0]);
        m->n_nodes++;
    }
    m->nodes[at] = n;
    return 0;
}

int metadata_apply_found_cluster(struct metadata_fsm *m, const Cairn__Command__MetadataCommand *command, uint64_t index,
                                 struct metadata_reply *reply)
{
    const Cairn__Command__FoundCluster *c = command->found_cluster;
    struct uuid id;
    if (!uuid_is_nil(&m->cluster_id)) {
        metadata_refuse(reply, ERR_EXISTS, "the cluster is founded already");
        return 0;
    }
    if (!metadata_uuid(&c->cluster_id, &id) || c->n_founders == 0) {
        metadata_refuse(reply, ERR_INVALID, "a founding needs a cluster id and founders");
        return 0;
    }
    for (size_t i = 0; i < c->n_founders; i++) {
        int rv = metadata_add_node(m, c->founders[i], true, reply);
        if (rv != 0 || reply->error != 0) {
            return rv;
        }
        if (i < METADATA_VOTERS_MAX) {
            metadata_find_node(m, c->founders[i]->node)->metadata_replica = i + 1;
        }
    }
    m->cluster_id = id;
    m->founding = true;
    metadata_version_follow(m);
    return 0;
}

int metadata_apply_register_node(struct metadata_fsm *m, const Cairn__Command__MetadataCommand *command, uint64_t index,
                                 struct metadata_reply *reply)
{
    const Cairn__Command__RegisterNode *c = command->register_node;
    struct metadata_node *n = metadata_find_node(m, c->node);
    bool new_logs = n != NULL && c->new_logs != 0 && command->version >= METADATA_NODES_VERSION;
    struct uuid disk_before = n != NULL ? n->disk_id : (struct uuid){0};
    struct uuid disk_id;
    int rv;

    reply->error =
        metadata_check_tombstones(m, c->node, metadata_uuid(&c->disk_id, &disk_id) ? &disk_id : NULL, reply->text);
    if (reply->error != 0) {
        return 0;
    }
    /* The command's version decides, so that a replay does not admit a node that was once refused. */
    if (command->version >= METADATA_MOVES_VERSION && m->n_nodes >= metadata_members_max(command->version) && n == NULL) {
        metadata_refuse(reply, ERR_REFUSED, "node %u cannot join: the cluster has %u nodes, its limit is %u%s", c->node,
                        m->n_nodes, metadata_members_max(command->version),
                        command->version < METADATA_MANY_NODES_VERSION
                            ? " until all nodes are upgraded and \"cairn cluster upgrade --finalize\" has run"
                            : "");
        return 0;
    }
    if (new_logs && c->new_logs != n->new_logs && !n->replacing) {
        metadata_refuse(reply, ERR_DISK_WIPED,
                        "a shard log in the data directory is not the one this node had: bring it back, or run \"cairn "
                        "node replace %u\"",
                        c->node);
        return 0;
    }
    rv = metadata_add_node(m, c, false, reply);
    n = metadata_find_node(m, c->node);
    if (new_logs && reply->error == 0) {
        n->new_logs = c->new_logs; /* the node itself asks for successors of what was in the old ones */
    }
    if (rv == 0 && !uuid_is_nil(&disk_before) && !uuid_equal(&disk_before, &n->disk_id)) {
        n->metadata_replica = m->replica_next++;
        metadata_renew_replicas(m, n, index);
        rv = metadata_add_tombstone(m, n->node, &disk_before);
    }
    metadata_version_follow(m);
    return rv;
}

int metadata_apply_drain_node(struct metadata_fsm *m, const Cairn__Command__MetadataCommand *command, uint64_t index,
                              struct metadata_reply *reply)
{
    const Cairn__Command__DrainNode *c = command->drain_node;
    struct metadata_node *n = metadata_find_node(m, c->node);
    if (n == NULL) {
        metadata_refuse(reply, ERR_NOT_FOUND, "node %u is not part of the cluster", c->node);
        return 0;
    }
    n->drained = c->drained;
    return 0;
}

int metadata_apply_change_access(struct metadata_fsm *m, const Cairn__Command__MetadataCommand *command, uint64_t index,
                                 struct metadata_reply *reply)
{
    if (access_has_long_client(command->change_access->put)) {
        reply->error = metadata_fsm_require(m, ACCESS_LONG_CLIENTS_VERSION,
                                            "quotas for client ids of more than 63 bytes", reply->text);
        if (reply->error != 0) {
            return 0;
        }
    }
    if (access_has_long_user(command->change_access->put)) {
        reply->error = metadata_fsm_require(m, ACCESS_LONG_USERS_VERSION, "user names of more than 255 bytes", reply->text);
        if (reply->error != 0) {
            return 0;
        }
    }
    if (access_has_manager(command->change_access->put)) {
        reply->error = metadata_fsm_require(m, APPLY_VERSION, "cairn apply", reply->text);
        if (reply->error != 0) {
            return 0;
        }
    }
    if (access_has_role(command->change_access->put)) {
        reply->error = metadata_fsm_require(m, ACCESS_ROLES_VERSION, "roles", reply->text);
        if (reply->error != 0) {
            return 0;
        }
    }
    if (command->keeps_admin != NULL &&
        access_removes_last_admin(&m->access, command->keeps_admin, command->change_access) &&
        !MUTANT(LAST_ADMIN_REMOVED)) {
        reply->error = ERR_REFUSED;
        snprintf(reply->text, sizeof reply->text, "%s", ACCESS_LAST_ADMIN);
        return 0;
    }
    reply->error = access_apply(&m->access, command->change_access, &reply->value, reply->text);
    if (reply->error == 0) {
        metadata_end_sessions(m, command->change_access->remove, reply);
        return mirror_removals_note_access(m, command->change_access);
    }
    return reply->error == ERR_NOMEM ? ERR_NOMEM : 0;
}

int metadata_apply_allocate_producer_ids(struct metadata_fsm *m, const Cairn__Command__MetadataCommand *command,
                                         uint64_t index, struct metadata_reply *reply)
{
    const Cairn__Command__AllocateProducerIds *c = command->allocate_producer_ids;
    if (c->count == 0 || c->count > METADATA_PRODUCER_BLOCK_MAX) {
        metadata_refuse(reply, ERR_INVALID, "a block of producer ids has 1 to %u", METADATA_PRODUCER_BLOCK_MAX);
        return 0;
    }
    reply->value = producer_ids_issue(m, c->count);
    return 0;
}

int metadata_apply_issue_metadata_replica(struct metadata_fsm *m, const Cairn__Command__MetadataCommand *command,
                                          uint64_t index, struct metadata_reply *reply)
{
    const Cairn__Command__IssueMetadataReplica *c = command->issue_metadata_replica;
    struct metadata_node *n = metadata_find_node(m, c->node);
    if (n == NULL) {
        metadata_refuse(reply, ERR_NOT_FOUND, "node %u is not registered", c->node);
        return 0;
    }
    if (n->metadata_replica <= c->old_replica) {
        n->metadata_replica = m->replica_next++;
    }
    reply->value = (int64_t)n->metadata_replica;
    return 0;
}

static int apply_command(struct metadata_fsm *m, const Cairn__Command__MetadataCommand *c, uint64_t index,
                         struct metadata_reply *reply)
{
    if (c->restore_job != 0) {
        return restore_undo_apply(m, c, index, reply);
    }
    switch (c->kind_case) {
#define X(NAME, name, since)                                                                                           \
    case CAIRN__COMMAND__METADATA_COMMAND__KIND_##NAME:                                                                \
        return metadata_apply_##name(m, c, index, reply);
        METADATA_COMMANDS(X)
#undef X
    case CAIRN__COMMAND__METADATA_COMMAND__KIND__NOT_SET:
    default:
        return ERR_VERSION;
    }
}

/* Nobody must act on a change of the schema registry, so it looks like no change. */
static bool concerns_registry(const Cairn__Command__MetadataCommand *c)
{
    return c->kind_case == CAIRN__COMMAND__METADATA_COMMAND__KIND_REGISTER_SCHEMA ||
           c->kind_case == CAIRN__COMMAND__METADATA_COMMAND__KIND_DELETE_SCHEMA ||
           c->kind_case == CAIRN__COMMAND__METADATA_COMMAND__KIND_REGISTER_KEY ||
           c->kind_case == CAIRN__COMMAND__METADATA_COMMAND__KIND_SET_SCHEMA_RULES;
}

int metadata_fsm_apply(struct metadata_fsm *m, const struct entry *entry, struct metadata_reply *reply)
{
    Cairn__Command__MetadataCommand *c;
    bool silent;
    int rv;

    memset(reply, 0, sizeof *reply);
    if (entry->kind != ENTRY_COMMAND) {
        m->index = entry->index;
        return entry->kind == ENTRY_BATCH ? ERR_MALFORMED : 0;
    }
    c = cairn__command__metadata_command__unpack(NULL, entry->length, entry->data);
    if (c == NULL) {
        return ERR_MALFORMED;
    }
    m->entry_time_ms = entry->time_ms;
    rv = c->version > METADATA_COMMAND_VERSION ? ERR_VERSION : apply_command(m, c, entry->index, reply);
    if (rv == 0 && reply->error == 0) {
        metadata_changes_after(m, c);
        if (c->kind_case == CAIRN__COMMAND__METADATA_COMMAND__KIND_REGISTER_NODE ||
            c->kind_case == CAIRN__COMMAND__METADATA_COMMAND__KIND_CHANGE_NODE) {
            metadata_mark_substitutes(m);
        }
    }
    /* A restore that is cancelled takes back the users and configs that it has added. */
    bool concerns_access = c->kind_case == CAIRN__COMMAND__METADATA_COMMAND__KIND_CHANGE_ACCESS ||
                           c->kind_case == CAIRN__COMMAND__METADATA_COMMAND__KIND_SET_CONFIGS ||
                           c->kind_case == CAIRN__COMMAND__METADATA_COMMAND__KIND_CLOSE_SESSION ||
                           c->kind_case == CAIRN__COMMAND__METADATA_COMMAND__KIND_CHANGE_RESTORE;
    silent = concerns_registry(c) || c->kind_case == CAIRN__COMMAND__METADATA_COMMAND__KIND_POINT_TAKEN ||
             c->kind_case == CAIRN__COMMAND__METADATA_COMMAND__KIND_OPEN_SESSION;
    cairn__command__metadata_command__free_unpacked(c, NULL);
    if (rv != 0) {
        return rv;
    }
    m->index = entry->index;
    if (reply->error == 0 && !silent) {
        m->revision = entry->index;
        m->access_index = concerns_access ? entry->index : m->access_index;
    }
    return 0;
}

/* The oldest version that every node must know to apply @command. Older nodes can still go on with all older commands.
 */
static uint32_t version_needed(const Cairn__Command__MetadataCommand *command)
{
    if (command->kind_case == CAIRN__COMMAND__METADATA_COMMAND__KIND_SET_CLUSTER_VERSION) {
        return command->set_cluster_version->version; /* a node that does not know this version must not go on */
    }
    if (command->kind_case == CAIRN__COMMAND__METADATA_COMMAND__KIND_CREATE_TOPIC &&
        command->create_topic->mirrored != NULL) {
        return MIRROR_VERSION;
    }
    if (command->kind_case == CAIRN__COMMAND__METADATA_COMMAND__KIND_CREATE_TOPIC &&
        command->create_topic->restored != NULL) {
        return RESTORE_VERSION;
    }
    switch (command->kind_case) {
#define X(NAME, name, since)                                                                                           \
    case CAIRN__COMMAND__METADATA_COMMAND__KIND_##NAME:                                                                \
        return since;
        METADATA_COMMANDS(X)
#undef X
    case CAIRN__COMMAND__METADATA_COMMAND__KIND__NOT_SET:
    default:
        return 1;
    }
}

struct entry *metadata_command_entry(Cairn__Command__MetadataCommand *command)
{
    struct entry *entry;
    struct buf *buf;
    size_t size;

    if (command->version < version_needed(command)) {
        command->version = version_needed(command);
    }
    size = cairn__command__metadata_command__get_packed_size(command);
    buf = buf_new(NULL, size);
    if (buf == NULL) {
        return NULL;
    }
    cairn__command__metadata_command__pack(command, buf->data);
    entry = entry_new(ENTRY_COMMAND, buf, buf->data, (uint32_t)size);
    buf_release(buf);
    if (entry != NULL) {
        entry->base_offset = -1;
    }
    return entry;
}

uint64_t metadata_fsm_index(const struct metadata_fsm *m)
{
    return m->index;
}

uint64_t metadata_fsm_revision(const struct metadata_fsm *m)
{
    return m->revision;
}

uint64_t metadata_fsm_access_index(const struct metadata_fsm *m)
{
    return m->access_index;
}

const struct uuid *metadata_fsm_cluster_id(const struct metadata_fsm *m)
{
    return &m->cluster_id;
}

static uint32_t digest_text(uint32_t crc, const char *text)
{
    return crc32c(crc, text, strlen(text) + 1);
}

static uint32_t digest_settings(uint32_t crc, const struct metadata_setting *settings, uint32_t n)
{
    for (uint32_t i = 0; i < n; i++) {
        crc = digest_text(digest_text(crc, settings[i].key), settings[i].value);
    }
    return crc;
}

static uint32_t digest_topic(uint32_t crc, const struct metadata_topic *t)
{
    uint64_t words[4] = {t->n_partitions, t->replication, t->created_index, t->n_configs};
    crc = crc32c(crc, words, sizeof words);
    crc = crc32c(crc, &t->id, sizeof t->id);
    crc = digest_text(crc, t->name);
    crc = metadata_mirroring_digest(&t->mirroring, crc);
    crc = topic_erasures_digest(t, crc);
    crc = partition_hold_digest(t, crc);
    crc = t->default_replicas == 0 ? crc : crc32c(crc, &t->default_replicas, sizeof t->default_replicas);
    crc = uuid_is_nil(&t->origin_id) ? crc : crc32c(crc, &t->origin_id, sizeof t->origin_id);
    crc = t->restored_by == 0 ? crc : crc32c(crc, &t->restored_by, sizeof t->restored_by);
    crc = t->tiering.epoch == 0 ? crc : crc32c(crc, &t->tiering.epoch, sizeof t->tiering.epoch);
    crc = t->tiering.was_compacted ? ~crc : crc;
    crc = t->delay.until_ms == 0 ? crc : crc32c(crc, &t->delay, sizeof t->delay);
    for (uint32_t i = 0; i < t->n_partitions; i++) {
        const struct metadata_partition *p = &t->partitions[i];
        uint64_t partition[] = {p->group, p->preferred_node, p->n_replicas, p->revision,
                                p->moves, p->automatic,      p->lost};
        crc = crc32c(crc, partition, sizeof partition);
        for (uint32_t k = 0; k < p->n_replicas; k++) {
            const struct metadata_replica *r = &p->replicas[k];
            uint64_t replica[] = {r->replica, r->node, r->founder, r->adding, r->removing, r->returning, r->founded_as};
            crc = crc32c(crc, replica, sizeof replica);
            crc = crc32c(crc, &r->disk_id, sizeof r->disk_id);
            uint8_t disk_goal[] = {r->renew, r->wanted_shard};
            crc = r->wanted_shard == 0 ? crc : crc32c(crc, disk_goal, sizeof disk_goal);
        }
    }
    return digest_settings(crc, t->configs, t->n_configs);
}

static uint32_t digest_node(uint32_t crc, const struct metadata_node *n)
{
    uint64_t words[] = {n->node,    n->metadata_replica, n->version_max, n->told,       n->founder, n->n_listeners,
                        n->drained, n->leaving,          n->replacing,   n->missing_ms, n->new_logs};
    crc = crc32c(crc, words, sizeof words);
    if (n->is_substitute) { /* other states keep the digest that older programs give them */
        crc = digest_text(crc, "substitute");
    }
    if (n->http_address[0] != '\0') {
        crc = digest_text(crc, n->http_address);
    }
    crc = crc32c(crc, &n->disk_id, sizeof n->disk_id);
    crc = digest_text(digest_text(crc, n->peer_address), n->rack);
    return digest_settings(crc, n->listeners, n->n_listeners);
}

uint32_t metadata_fsm_digest(const struct metadata_fsm *m)
{
    uint64_t words[8] = {m->index,   m->revision,        m->replica_next, m->group_next, (uint64_t)m->producer_id_next,
                         m->n_nodes, m->cluster_version, m->founding};
    uint32_t crc = crc32c(0, &m->cluster_id, sizeof m->cluster_id);
    crc = crc32c(crc, words, sizeof words);
    crc = m->producer_id_low_end == 0 ? crc : crc32c(crc, &m->producer_id_low_end, sizeof m->producer_id_low_end);
    cluster_config_for_each (setting, m) {
        crc = digest_settings(crc, setting, 1);
    }
    for (uint32_t i = 0; i < m->n_nodes; i++) {
        crc = digest_node(crc, m->nodes[i]);
    }
    for (uint32_t i = 0; i < m->n_tombstones; i++) {
        crc = crc32c(crc, &m->tombstones[i], sizeof m->tombstones[i]);
    }
    list_for_each (pos, &m->topics) {
        crc = digest_topic(crc, list_entry(pos, struct metadata_topic, link));
    }
    list_for_each (pos, &m->restorable) {
        const struct metadata_topic *t = list_entry(pos, struct metadata_topic, link);
        crc = digest_topic(crc32c(crc, &t->deleted_ms, sizeof t->deleted_ms), t);
    }
    if (m->coordinators != NULL) {
        crc = digest_topic(crc, &m->coordinators->topic);
    }
    for (const struct deleted_topic *del = m->deleted; del != NULL; del = del->hh.next) {
        crc = crc32c(crc32c(crc, &del->id, sizeof del->id), del->name, strlen(del->name));
    }
    for (uint32_t i = 0; i < m->n_additions; i++) {
        crc = crc32c(crc, &m->additions[i], sizeof m->additions[i]);
    }
    crc = name_history_digest(m, crc);
    crc = metadata_mirrors_digest(m, crc);
    crc = restore_job_digest(m, crc);
    crc = metadata_backup_digest(&m->backup, crc);
    crc = metadata_erasure_digest(&m->erasure, crc);
    crc = session_table_digest(&m->sessions, crc);
    return registry_digest(&m->registry, access_digest(&m->access, crc));
}

const struct access *metadata_fsm_access(const struct metadata_fsm *m)
{
    return &m->access;
}

const struct registry *metadata_fsm_registry(const struct metadata_fsm *m)
{
    return &m->registry;
}

const struct metadata_node *metadata_fsm_node(const struct metadata_fsm *m, uint32_t node)
{
    return metadata_find_node(m, node);
}

uint32_t metadata_fsm_nodes(const struct metadata_fsm *m)
{
    return m->n_nodes;
}

const struct metadata_node *metadata_fsm_node_at(const struct metadata_fsm *m, uint32_t i)
{
    return i < m->n_nodes ? m->nodes[i] : NULL;
}

const char *metadata_node_listener(const struct metadata_node *n, const char *listener)
{
    for (uint32_t i = 0; i < n->n_listeners; i++) {
        if (strcmp(n->listeners[i].key, listener) == 0) {
            return n->listeners[i].value;
        }
    }
    return NULL;
}
