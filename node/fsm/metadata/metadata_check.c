#include "node/fsm/metadata/metadata_check.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "node/fsm/metadata/metadata_state.h"
#include "node/fsm/metadata/name_history.h"
#include "node/fsm/metadata/topic_config.h"

struct totals {
    uint32_t topics[2]; /* existing, restorable */
    uint32_t partitions[2];
    uint64_t *replica_ids;
    size_t n_replica_ids;
    struct metadata_node_load loads[METADATA_NODES_MAX]; /* in the order of the nodes */
};

static const char *check_nodes(const struct metadata_fsm *m, struct totals *sum)
{
    char text[ERRMSG_SIZE];

    for (uint32_t i = 0; i < m->n_nodes; i++) {
        const struct metadata_node *n = m->nodes[i];
        if (i > 0 && n->node <= m->nodes[i - 1]->node) {
            return "the nodes are out of order";
        }
        /* A snapshot with such a node cannot be loaded. */
        if (n->version_max < m->cluster_version && m->cluster_version > METADATA_AUTOMATIC_VERSION) {
            return "a node does not know the cluster's version";
        }
        if (metadata_check_tombstones(m, n->node, &n->disk_id, text) != 0) {
            return "a node has a disk that was removed";
        }
        if (n->metadata_replica != 0) {
            sum->replica_ids[sum->n_replica_ids++] = n->metadata_replica;
        }
    }
    return NULL;
}

static const char *check_replica(const struct metadata_fsm *m, const struct metadata_partition *p,
                                 const struct metadata_replica *r, struct totals *sum)
{
    uint32_t at = 0;

    while (at < m->n_nodes && m->nodes[at]->node != r->node) {
        at++;
    }
    if (at == m->n_nodes || !uuid_equal(&r->disk_id, &m->nodes[at]->disk_id)) {
        return "a replica is on a node or disk that is not part of the cluster";
    }
    if (metadata_replica_on(p, r->node) != r) {
        return "a partition has two replicas on one node";
    }
    if (r->removing != (r >= p->replicas + metadata_partition_wanted(p))) {
        return "a wanted replica is listed after one that is being removed";
    }
    /* Only a partition that moves is ever reported as finished. */
    if (!p->moves && (r->adding || r->removing || r->returning || r->wanted_shard != 0)) {
        return "a replica is added or removed without a move";
    }
    if (r->renew && (r->removing || r->wanted_shard == 0)) {
        return "a replica is to be renewed, but is being removed or has no wanted shard";
    }
    sum->replica_ids[sum->n_replica_ids++] = r->replica;
    if (p->topic->deleted_ms == 0) {
        sum->loads[at].replicas++;
        sum->loads[at].leaders += r->node == p->preferred_node;
    }
    return NULL;
}

static const char *check_partition(const struct metadata_fsm *m, const struct metadata_partition *p, struct totals *sum)
{
    const char *broken = NULL;
    uint32_t wanted = metadata_partition_wanted(p);

    if (metadata_find_partition(m, p->group) != p || p->group >= m->group_next) {
        return "a partition cannot be found by its group id, or that id was not issued";
    }
    if (wanted == 0 || wanted > METADATA_REPLICAS_MAX || metadata_replica_on(p, p->preferred_node) == NULL) {
        return "a partition wants no replicas or too many, or has none on its preferred node";
    }
    for (uint32_t i = 0; i < p->n_replicas && broken == NULL; i++) {
        broken = check_replica(m, p, &p->replicas[i], sum);
    }
    return broken;
}

static const char *check_partitions(const struct metadata_fsm *m, const struct metadata_topic *t, struct totals *sum)
{
    const char *broken = NULL;

    for (uint32_t i = 0; i < t->n_partitions && broken == NULL; i++) {
        const struct metadata_partition *p = &t->partitions[i];
        broken = p->topic == t && p->partition == i ? check_partition(m, p, sum) : "a partition is not in its place";
    }
    return broken;
}

static bool same_rules(const struct metadata_topic_rules *a, const struct metadata_topic_rules *b)
{
#define SAME(field) (memcmp(&a->field, &b->field, sizeof a->field) == 0)
    return SAME(compacts) && SAME(compaction) && SAME(deletes) && SAME(deletion_protected) && SAME(retention_ms) &&
           SAME(retention_bytes) && SAME(hold) && SAME(tier) && SAME(without_backup) && SAME(append_time) &&
           SAME(timestamp_before_max_ms) && SAME(timestamp_after_max_ms) && SAME(key_validation) &&
           SAME(value_validation) && SAME(codec) && SAME(codec_level) && SAME(record_max_bytes) && SAME(audits_reads) &&
           SAME(retention_by_timestamp) && once_rule_equal(&a->once, &b->once) &&
           schedule_rules_equal(&a->schedule, &b->schedule);
#undef SAME
}

static const char *check_topic(const struct metadata_fsm *m, const struct metadata_topic *t, bool restorable,
                               struct totals *sum)
{
    const struct metadata_mirror *mirror = t->mirroring.mirror;
    struct metadata_topic derived = *t;
    bool is_found = restorable ? metadata_fsm_restorable_topic(m, &t->id) == t
                               : metadata_fsm_topic(m, &t->id) == t && metadata_fsm_topic_named(m, t->name) == t &&
                                     metadata_fsm_topic_like(m, t->name) != NULL;

    if (!is_found || restorable != (t->deleted_ms != 0)) {
        return "a topic cannot be found by its id or name, or is in the wrong list";
    }
    /* Coordinators drop the offsets of such ids. */
    if (metadata_fsm_topic_deleted(m, &t->id)) {
        return "a topic has the id of a purged one";
    }
    if (mirror != NULL ? metadata_fsm_mirror(m, mirror->id) != mirror
                       : t->mirroring.state != MIRROR_NONE && t->mirroring.state != MIRROR_PROMOTED) {
        return "a topic follows a mirror that does not exist";
    }
    /* A replica that loads a snapshot derives them again, and must get what the others have. */
    derived.cluster = m;
    topic_rules_derive(&derived);
    if (!same_rules(&derived.rules, &t->rules)) {
        return "the rules of a topic do not follow from its configs";
    }
    sum->topics[restorable]++;
    sum->partitions[restorable] += t->n_partitions;
    return check_partitions(m, t, sum);
}

static const char *check_topics(const struct metadata_fsm *m, struct totals *sum)
{
    const struct metadata_topic *coordinators = metadata_fsm_coordinators(m);
    const struct metadata_topic *shown = &m->offsets_topic;
    const struct list *lists[] = {&m->topics, &m->restorable};

    for (size_t i = 0; i < sizeof lists / sizeof lists[0]; i++) {
        list_for_each (pos, lists[i]) {
            const char *broken = check_topic(m, list_entry(pos, struct metadata_topic, link), i == 1, sum);
            if (broken != NULL) {
                return broken;
            }
        }
    }
    if (coordinators == NULL) {
        return NULL;
    }
    if (shown->partitions != coordinators->partitions || shown->n_partitions != coordinators->n_partitions ||
        shown->replication != coordinators->replication) {
        return "__consumer_offsets differs from the coordinators";
    }
    return check_partitions(m, coordinators, sum);
}

static int compare_ids(const void *left, const void *right)
{
    uint64_t a = *(const uint64_t *)left;
    uint64_t b = *(const uint64_t *)right;

    return (a > b) - (a < b);
}

static const char *check_totals(const struct metadata_fsm *m, struct totals *sum)
{
    /* A table with more items than the lists would point to freed memory. */
    if (sum->topics[0] != HASH_CNT(by_id, m->topics_by_id) || sum->topics[0] != HASH_CNT(by_name, m->topics_by_name) ||
        sum->topics[0] != HASH_CNT(by_likeness, m->topics_by_likeness) ||
        sum->topics[1] != HASH_CNT(by_id, m->restorable_by_id) || sum->partitions[0] != m->n_partitions ||
        sum->partitions[1] != m->n_restorable_partitions ||
        sum->partitions[0] + sum->partitions[1] + m->offsets_topic.n_partitions != HASH_COUNT(m->groups)) {
        return "the count of topics or partitions is wrong";
    }
    for (uint32_t i = 0; i < m->n_nodes; i++) {
        struct metadata_node_load load = metadata_node_load(m, m->nodes[i]->node);
        if (load.replicas != sum->loads[i].replicas || load.leaders != sum->loads[i].leaders) {
            return "the count of a node's replicas or preferred leaders is wrong";
        }
    }
    /* A replica that returned under an old id could vote twice. */
    qsort(sum->replica_ids, sum->n_replica_ids, sizeof *sum->replica_ids, compare_ids);
    for (size_t i = 0; i < sum->n_replica_ids; i++) {
        if (sum->replica_ids[i] >= m->replica_next || (i > 0 && sum->replica_ids[i] == sum->replica_ids[i - 1])) {
            return "a replica id is used twice, or was not issued";
        }
    }
    return NULL;
}

static const char *check_configs(const struct metadata_fsm *m)
{
    size_t size_bytes = 0;

    cluster_config_for_each (setting, m) {
        size_bytes += strlen(setting->key) + strlen(setting->value);
    }
    for (enum cluster_config id = 0; id < CLUSTER_CONFIGS; id++) {
        const struct topic_config_key *rule = &cluster_config_rows[id].rule;
        const char *value = cluster_config_of_key(m, rule->key);
        if (m->configs.texts[id] != (value != NULL ? value : rule->value_default)) {
            return "a cluster config has neither the value that was set nor its default";
        }
    }
    return size_bytes == m->configs.size_bytes ? NULL : "the size of the cluster configs is wrong";
}

/* The size decides which schemas are refused, and the last use removes a schema. */
static const char *check_registry(const struct registry *r)
{
    uint64_t bytes = 0;
    uint64_t uses = 0;
    uint64_t versions = 0;

    for (const struct registry_schema *s = r->schemas; s != NULL; s = s->next) {
        if (s->uses == 0 || registry_schema_exactly(r, s->id, s->identity) == NULL) {
            return "a schema is unused, or cannot be found by its id";
        }
        bytes += s->size_bytes + strlen(s->extras) + ((uint64_t)REGISTRY_ITEM_BYTES * (1 + s->n_references));
        uses += s->uses;
    }
    for (const struct registry_subject *s = r->subjects; s != NULL; s = s->hh.next) {
        bytes += strlen(s->name) + ((uint64_t)REGISTRY_ITEM_BYTES * (1 + s->n));
        versions += s->n;
    }
    return bytes == r->bytes && uses == versions ? NULL : "the size of the registry or its count of versions is wrong";
}

const char *metadata_fsm_check(const struct metadata_fsm *m)
{
    struct totals sum = {0};
    const char *broken;

    if (m->revision > m->index || name_history_index(m) > m->revision) {
        return "a revision is newer than the last change";
    }
    /* check_partition() finds each partition in the table of groups before its replicas are listed. */
    sum.replica_ids =
        calloc(METADATA_NODES_MAX + ((size_t)HASH_COUNT(m->groups) * METADATA_LISTED_MAX), sizeof(uint64_t));
    assert(sum.replica_ids != NULL);
    broken = check_nodes(m, &sum);
    if (broken == NULL) {
        broken = check_configs(m);
    }
    if (broken == NULL) {
        broken = check_topics(m, &sum);
    }
    if (broken == NULL) {
        broken = check_totals(m, &sum);
    }
    free(sum.replica_ids);
    return broken != NULL ? broken : check_registry(&m->registry);
}
