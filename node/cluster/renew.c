/* Gives this node a new replica of the metadata group, when its own is damaged (I6) or no member any more.
 *
 * The old replica is closed. A member issues a new id (join.c), and the identity file gets it. Only then the old records
 * are deleted, so a start after a crash can tell from the log and the identity where to go on. The node keeps working
 * with the metadata that it had, until the new replica knows more.
 *
 * Also decides what becomes of a node that has empty logs in place of lost ones. */
#include <stdio.h>
#include <string.h>

#include "node/cluster/cluster_internal.h"
#include "proto/base/mutant.h"
#include "raft/env/env_write_failed.h"
#include "raft/wal/wal.h"

void metadata_renew(struct cluster *c, const char *why)
{
    if (c->metadata.renewal != RENEWAL_NONE) {
        return;
    }
    log_event(c->env->logger, LOG_WARN, "metadata_replica_given_up",
              "node=%u replica=%llu text=\"%s; this node gets a new copy of the metadata from the others. If no "
              "majority of them is left, see: cairn partition recover --help\"",
              c->node, (unsigned long long)c->id.metadata_replica, why);
    c->metadata.renewal = RENEWAL_CLOSING;
    cluster_wake(c);
}

static void close_replica(struct cluster *c)
{
    struct metadata_replica_state *m = &c->metadata;

    if (m->group != NULL) {
        group_close(m->group);
        m->group = NULL;
    }
    state_copy_close(&m->copy, &metadata_fsm_kind);
    metadata_fsm_free(m->successor);
    m->successor = metadata_fsm_new();
    if (m->successor == NULL) {
        env_fatal(c->env, "out of memory while replacing the metadata replica");
    }
    m->failed = false;
    m->confirmed = false;
    m->renewal = RENEWAL_ASKING;
}

static void written(void *data)
{
    struct cluster *c = data;

    c->metadata.renewal = RENEWAL_NONE;
    cluster_became_formed(c); /* opens the replica */
}

static void deleted(struct wal_write *write)
{
    written(container_of(write, struct cluster, metadata.deletion));
}

int cluster_force_metadata(struct cluster *c, struct group_force *f)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__RecoverPartition body = CAIRN__COMMAND__RECOVER_PARTITION__INIT;
    struct group_host *host = shard_host(shards_at(c->shards, 0));
    int rv = group_force_check(host, f);

    if (rv != 0 || c->metadata.renewal == RENEWAL_WRITING || f->replica != c->id.metadata_replica) {
        return rv != 0 ? rv : ERR_BUSY;
    }
    body.node = c->node;
    body.replica = f->replica;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_RECOVER_PARTITION;
    command.recover_partition = &body;
    f->command = metadata_command_entry(&command);
    if (f->command == NULL) {
        return ERR_NOMEM;
    }
    close_replica(c);
    c->metadata.renewal = RENEWAL_WRITING;
    group_force(host, f, written, c);
    entry_release(f->command);
    return 0;
}

bool renew_clears_log(struct cluster *c)
{
    struct shard *shard = shards_at(c->shards, 0);
    struct wal_group *found = wal_group_find(shard_wal(shard), METADATA_GROUP);
    struct wal_group_info info;

    if (found == NULL) {
        return false;
    }
    wal_group_info(found, &info);
    if (info.replica == c->id.metadata_replica) {
        return false;
    }
    if (info.tombstone) {
        wal_tombstone_forget(shard_wal(shard), METADATA_GROUP);
        return false;
    }
    c->metadata.renewal = RENEWAL_WRITING;
    c->metadata.deletion = (struct wal_write){.done = deleted};
    wal_group_delete(shard_wal(shard), found, &c->metadata.deletion);
    group_delete_snapshots(shard_host(shard), METADATA_GROUP);
    return true;
}

/* The new replica knows all that the old one knew when it has applied the command that issued its id. A replica that
 * was told of this command may have applied more. */
static bool successor_knows_more(const struct cluster *c)
{
    const struct metadata_replica_state *m = &c->metadata;
    const struct metadata_node *then = metadata_fsm_node(m->fsm, c->node);
    const struct metadata_node *now = metadata_fsm_node(m->successor, c->node);

    return now != NULL && now->metadata_replica >= c->id.metadata_replica &&
           (then == NULL || then->metadata_replica < c->id.metadata_replica ||
            metadata_fsm_index(m->successor) >= metadata_fsm_index(m->fsm));
}

void renew_turn(struct cluster *c)
{
    struct metadata_replica_state *m = &c->metadata;
    uint64_t term;

    if (cluster_leader_of(c, METADATA_GROUP, &term) != 0 && m->group != NULL && group_left_behind(m->group, term)) {
        metadata_renew(c, "an operator has recovered the metadata without it");
    }
    if (m->renewal == RENEWAL_CLOSING) {
        close_replica(c);
    } else if (m->successor != NULL && (m->ready || successor_knows_more(c))) {
        metadata_take_state(c, m->successor);
        m->successor = NULL;
        log_event(c->env->logger, LOG_INFO, "metadata_replica_renewed", "node=%u replica=%llu", c->node,
                  (unsigned long long)c->id.metadata_replica);
    }
}

int metadata_check_log(struct cluster *c, struct wal *wal, char *errmsg)
{
    struct wal_group *found = wal_group_find(wal, METADATA_GROUP);
    struct wal_group_info info = {0};

    if (found != NULL) {
        wal_group_info(found, &info);
    }
    if (info.replica > c->id.metadata_replica) {
        snprintf(errmsg, ERRMSG_SIZE,
                 "the log has metadata replica %llu, the identity file %llu: they are of different "
                 "disks or times; restore both together",
                 (unsigned long long)info.replica, (unsigned long long)c->id.metadata_replica);
        return ERR_CORRUPT;
    }
    /* A replica that is not in the log has never voted, unless the log has lost track of it. */
    if (info.replica == c->id.metadata_replica ? !info.damaged && !info.tombstone
                                               : !cluster_log_lost_track(c, METADATA_GROUP)) {
        return 0;
    }
    metadata_renew(c, "its records are damaged");
    return 0;
}

static void note_group(void *data, struct wal_group *g)
{
    *(bool *)data = true;
}

static bool is_new_log(const struct cluster *c, uint32_t shard)
{
    const struct uuid *found = &c->id.wals_found[shard];

    return !uuid_equal(found, &c->id.wal_uuids[shard]) && !wal_lost_track(&c->id.wal_uuids[shard], found);
}

bool renew_missing_logs(struct cluster *c, struct shards *set)
{
    bool alone = c->id.founders.n == 1 && c->id.founder && c->starts.known.n == 0;
    bool has_groups = false;

    for (uint32_t i = 0; i < c->id.n_wals; i++) {
        uint64_t word;
        if (is_new_log(c, i)) {
            wal_group_each(shard_wal(shards_at(set, i)), note_group, &has_groups);
            memcpy(&word, c->id.wals_found[i].bytes, sizeof word);
            c->new_logs = (c->new_logs + word) | 1;
        }
    }
    if (has_groups || !cluster_is_formed(c) || alone) {
        return false;
    }
    /* The metadata refuses the empty logs without an operator's command. Until then the node founds and deletes
     * nothing. If its vote was in one of them, it gets a new replica by a join (I6), and otherwise it registers them. */
    if ((is_new_log(c, 0) && !MUTANT(LOST_LOG_KEEPS_VOTE)) || MUTANT(NEW_LOG_LOSES_VOTE)) {
        metadata_renew(c, "a shard log is missing, which needs 'cairn node replace'");
    }
    return true;
}

/* Whether the metadata has a majority of voters on other nodes that serve clients. */
static bool vote_is_spare(const struct cluster *c)
{
    const struct core_config *config = group_config(c->metadata.group);
    size_t serving = 0;

    for (uint32_t i = 0; config != NULL && i < config->n; i++) {
        const struct core_member *m = &config->members[i];
        const struct cluster_peer *p = cluster_peers_find(c, group_address_node(m->address));
        bool has_told = p != NULL && p->up && p->shards != 0;

        serving += m->role == CORE_VOTER && has_told && !p->starting && p->metadata_replica <= m->id;
    }
    return config != NULL && serving > core_config_voters(config) / 2;
}

bool renew_follows_logs(struct cluster *c, const struct metadata_node *n)
{
    char quoted[2 * ERRMSG_SIZE];

    if (n != NULL && n->new_logs == c->new_logs) {
        identity_allow_wals(&c->id);
        int rv = identity_write(&c->id); /* first, because a start refuses an unknown log that has replicas */
        if (rv != 0) {
            env_write_failed(c->env, "the identity file", rv); /* I7 */
        }
        c->new_logs = 0;
        log_event(c->env->logger, LOG_INFO, "new_logs_accepted", "node=%u", c->node);
        c->ops->changed(c->data);
        cluster_wake(c);
        return true;
    }
    if (n != NULL && n->replacing) {
        return true; /* so its registration differs */
    }
    /* The command needs a majority. Of two nodes that wait, the second does not end when the first is accepted. */
    for (const struct cluster_peer *p = c->peers; p != NULL; p = p->hh.next) {
        c->new_logs_shared |= p->up && p->awaits_disk;
    }
    if (!c->new_logs_shared && vote_is_spare(c)) {
        cluster_refuse(c, ERR_DISK_WIPED, c->new_logs_text);
    } else if (!c->new_logs_told) {
        c->new_logs_told = true;
        log_event(c->env->logger, LOG_ERROR, "node_awaits_disk", "node=%u text=%s", c->node,
                  log_quote(quoted, sizeof quoted, c->new_logs_text));
    }
    return false;
}

bool cluster_node_awaits_disk(const struct cluster *c, uint32_t node)
{
    const struct cluster_peer *p = cluster_peers_find(c, node);

    return node == c->node ? c->new_logs != 0 && c->metadata.group != NULL : p != NULL && p->up && p->awaits_disk;
}

bool cluster_chooses_shard(uint64_t group)
{
    return group != METADATA_GROUP && !metadata_is_coordinator(group);
}

bool cluster_log_lost_track(const struct cluster *c, uint64_t group)
{
    /* Even a coordinator may be in any log, because it may have got its shard when there were fewer. */
    if (group != METADATA_GROUP && !MUTANT(LOST_LOG_BY_GROUP_ID)) {
        return c->id.wals_lost != 0; /* only the log itself knew that it had the replica */
    }
    return (c->id.wals_lost >> (group % c->id.shards) & 1) != 0;
}

void cluster_logs_healed(struct cluster *c)
{
    int rv;

    if (c->id.wals_lost == 0) {
        return;
    }
    rv = identity_accept_wals(&c->id);
    if (rv == 0) {
        log_event(c->env->logger, LOG_INFO, "shard_logs_healed", "node=%u", c->node);
    } else if (rv != ERR_NO_SPACE) {
        env_write_failed(c->env, "the identity file", rv); /* I7 */
    }
}
