/* Findings about nodes, their logs, and the metadata group. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/control/losses.h"
#include "node/control/recover.h"
#include "node/fsm/cluster_features.h"
#include "node/fsm/metadata/cluster_config.h"
#include "node/fsm/metadata/queue_rules.h"
#include "node/cluster/condition.h"
#include "node/cluster/log_limits.h"
#include "node/service/health/advice.h"
#include "node/service/health/check_disk_move.h"
#include "node/service/health/service_check.h"
#include "node/service/service_internal.h"
#include "node/shard/log_space.h"
#include "proto/base/mutant.h"

#define FULL_SOON_S (7 * 86400)
#define NODES_NAMED_MAX 12 /* in a finding about many */
#define TOPICS_NAMED_MAX 3
#define START_NODE "read the end of its log, and start it"
#define RECOVER_ALL "cairn partition recover --all --dry-run"
/* Not --all: partitions on the other disks of those nodes keep their majority, if the nodes are replaced first. */
#define RECOVER_METADATA                                                                                               \
    "if most nodes have no usable copy, send this to one that has (--bootstrap): cairn partition recover "             \
    "__cluster_metadata/0 --dry-run"

static uint64_t live_percent(const struct shard_stats *s)
{
    return (s->log_bytes - s->log_dead_bytes) * 100 / (s->log_bytes_max + 1);
}

static bool is_fuller(const struct shard_stats *a, const struct shard_stats *b)
{
    return a->log_full != b->log_full ? a->log_full != 0 : live_percent(a) > live_percent(b);
}

struct topic_usage {
    const struct metadata_topic *topic;
    int64_t bytes;       /* on disk */
    int64_t plain_bytes; /* what retention.bytes counts */
    uint32_t replicas;
};

static int by_topic(const void *left, const void *right)
{
    const struct topic_usage *a = left;
    const struct topic_usage *b = right;

    return memcmp(&a->topic->id, &b->topic->id, sizeof a->topic->id);
}

static int largest_first(const void *left, const void *right)
{
    const struct topic_usage *a = left;
    const struct topic_usage *b = right;

    return a->bytes != b->bytes ? (a->bytes < b->bytes) - (a->bytes > b->bytes) : by_topic(a, b);
}

static const char *unfinished_records_of(const struct metadata_topic *t)
{
    const char *suffix = strrchr(t->name, '.');

    if (t->deleted_ms != 0 || queue_unfinished_hold(t) == UNFINISHED_EXPIRE) {
        return NULL;
    }
    if (queue_unfinished_hold(t) == UNFINISHED_RETRIES) {
        return "unread retries";
    }
    return suffix != NULL && strcmp(suffix, QUEUE_FAILED_SUFFIX) == 0 ? "waiting retries" : "open dead letters";
}

/* A shorter retention does not help if @largest has unfinished records. */
static void advise_finishing(const struct metadata_topic *largest, struct check_finding *f)
{
    if (unfinished_records_of(largest) != NULL) {
        (void)snprintf(f->fix, sizeof f->fix,
                       "enlarge the log; or finish the %s (cairn group lag GROUP), and then: cairn topic alter TOPIC "
                       "--config retention.bytes=BYTES (per partition). To delete unfinished ones too, add --config "
                       "retention.hold.unfinished=false",
                       unfinished_records_of(largest));
    }
}

/* Ends the text of @f with the topics that take the most room on @shards. */
static void name_largest_topics(const struct check *c, uint32_t shards, struct check_finding *f)
{
    const struct metadata_fsm *m = service_metadata(c->service);
    size_t n = 0;

    for (uint32_t i = 0; i < c->survey->n_shards; i++) {
        n += c->survey->shards[i].n_replicas;
    }
    struct topic_usage *all = calloc(n + 1, sizeof *all);
    if (all == NULL) {
        return;
    }
    n = 0;
    for (uint32_t i = 0; i < c->survey->n_shards; i++) {
        const struct survey_shard *shard = &c->survey->shards[i];
        for (uint32_t k = 0; (shards >> i & 1) != 0 && k < shard->n_replicas; k++) {
            const struct metadata_partition *p = metadata_fsm_partition_of_group(m, shard->replicas[k].group);
            if (p != NULL) {
                all[n++] = (struct topic_usage){p->topic, shard->replicas[k].disk_bytes, shard->replicas[k].bytes, 1};
            }
        }
    }
    qsort(all, n, sizeof *all, by_topic);
    for (size_t i = 1; i < n; i++) { /* the last replica of each topic gets its sums */
        if (all[i].topic == all[i - 1].topic) {
            all[i].bytes += all[i - 1].bytes;
            all[i].plain_bytes += all[i - 1].plain_bytes;
            all[i].replicas += all[i - 1].replicas;
            all[i - 1].bytes = 0;
        }
    }
    qsort(all, n, sizeof *all, largest_first);
    for (size_t i = 0; i < MIN(n, TOPICS_NAMED_MAX) && all[i].bytes >> 20 > 0; i++) {
        size_t at = strlen(f->text);
        const char *unfinished = unfinished_records_of(all[i].topic);
        int size = snprintf(f->text + at, sizeof f->text - at,
                            "%s%s%s (%" PRId64 " MiB in %u partition%s%s%s; %" PRId64 " MiB on disk)",
                            i == 0 ? ": its largest topics are " : ", ", all[i].topic->deleted_ms != 0 ? "deleted " : "",
                            all[i].topic->name, all[i].plain_bytes >> 20, all[i].replicas, all[i].replicas == 1 ? "" : "s",
                            unfinished != NULL ? ", which keeps " : "", unfinished != NULL ? unfinished : "",
                            all[i].bytes >> 20);
        f->text[(size_t)size < sizeof f->text - at ? at + (size_t)size : at] = '\0';
    }
    if (n > 0 && all[0].bytes >> 20 > 0) {
        advise_finishing(all[0].topic, f);
    }
    free(all);
}

/* A full replica that is far behind cannot store the command that deletes records, so the others must commit it. */
static void advise_start(const struct check *c, struct check_finding *f)
{
    const struct metadata_fsm *m = service_metadata(c->service);
    size_t at = strlen(f->fix);

    for (uint32_t i = 0; i < metadata_fsm_nodes(m); i++) {
        uint32_t node = metadata_fsm_node_at(m, i)->node;

        if (!service_node_presumed_alive(c->service, node)) {
            int size =
                snprintf(f->fix + at, sizeof f->fix - at,
                         ". If retention frees nothing, this node is too far behind: start node %u, or give up a "
                         "topic with cairn topic delete TOPIC --purge",
                         node);
            f->fix[(size_t)size < sizeof f->fix - at ? at + (size_t)size : at] = '\0';
            return;
        }
    }
}

/* @shards: one bit for each of those in @dir. */
static void check_log_dir(struct check *c, const char *dir, uint32_t shards)
{
    const char *add_node = ", or add a node, and then: cairn rebalance apply";
    char fix[2 * ERRMSG_SIZE];
    uint32_t self = service_self(c->service);
    uint64_t full_in_s = UINT64_MAX;
    uint64_t log_bytes = 0;
    uint32_t worst = (uint32_t)__builtin_ctz(shards);
    uint32_t n_full = 0;
    bool holds_producers = false;
    uint32_t limited_by_disk = 0; /* these may be on the same file system, which only the finding disk_full knows */
    bool named = service_has_log_dirs(c->service);
    char log[ENV_PATH_MAX + 96];
    struct check_finding *f = NULL;

    for (uint32_t i = 0; i < c->survey->n_shards; i++) {
        const struct shard_stats *s = &c->survey->shards[i].stats.stats;
        limited_by_disk |= s->log_max_by_disk ? 1U << i : 0;
        if ((shards >> i & 1) == 0) {
            /* A rebalance looks at whole nodes, so it relieves none whose other disks have room. */
            add_node = live_percent(s) < WAL_LEVEL_WARN ? "" : add_node;
            continue;
        }
        log_bytes += s->log_bytes;
        n_full += s->log_full != 0;
        holds_producers |= s->log_holds_producers;
        worst = is_fuller(s, &c->survey->shards[worst].stats.stats) ? i : worst;
        full_in_s = s->log_full_in_s < full_in_s ? s->log_full_in_s : full_in_s;
    }
    const struct shard_stats *fullest = &c->survey->shards[worst].stats.stats;
    uint64_t percent = live_percent(fullest);
    snprintf(log, sizeof log, "The log of node %u%s%s", self, named ? " in " : "", named ? dir : "");
    if (fullest->log_max_by_disk && !MUTANT(REMEDY_IGNORES_DISK)) {
        snprintf(fix, sizeof fix,
                 "free up or enlarge the file system of %s (df -h, df -i). The log holds %" PRIu64
                 " MiB; only if that is what fills it, and unless the topic is tiered: cairn topic alter TOPIC "
                 "--config retention.bytes=BYTES (per partition)%s",
                 named ? "that directory" : "data.dir", log_bytes >> 20, add_node);
    } else {
        snprintf(fix, sizeof fix,
                 "%s; or: cairn topic alter TOPIC --config retention.bytes=BYTES (per partition; for a tiered topic, "
                 "set local.retention.bytes instead; a compacted one needs cleanup.policy=compact,delete, and loses "
                 "keys)%s",
                 cluster_log_max_is_auto(service_cluster(c->service))
                     ? "enlarge its file system, which needs no restart"
                     : "raise log.max.bytes and restart the node (enlarge its volume first if needed)",
                 add_node);
    }
    if (n_full > 0) {
        f = check_add(c, CHECK_ERROR, "log_full", fix, "%s is full, and refuses records", log);
    } else if (holds_producers) {
        f = check_add(c, CHECK_WARNING, "log_filling", fix,
                      "%s is %" PRIu64 "%% full, and producers wait for its cleaner to free or compress the rest", log,
                      percent);
    } else if (percent >= WAL_LEVEL_WARN) {
        f = check_add(c, CHECK_WARNING, "log_filling", fix, "%s is %" PRIu64 "%% full", log, percent);
    } else if (full_in_s < FULL_SOON_S) {
        uint64_t hours = full_in_s < 3600 ? 1 : full_in_s / 3600;
        f = check_add(c, CHECK_WARNING, "log_filling", fix, "%s is full in %" PRIu64 " hour%s, at today's rate", log,
                      hours, hours == 1 ? "" : "s");
    }
    if (f != NULL) {
        name_largest_topics(c, shards, f);
        if (n_full > 0) {
            advise_start(c, f);
        }
        check_advise_disk_move(c, shards, n_full > 0 && fullest->log_max_by_disk ? limited_by_disk : 0, f);
    }
}

void check_logs(struct check *c)
{
    for (uint32_t i = 0; i < c->survey->n_shards; i++) {
        uint32_t shards = service_log_dir_shards(c->service, i);
        if (shards != 0) {
            check_log_dir(c, service_log_dir(c->service, i), shards);
        }
    }
}

/* How many nodes must be added before the ones that are down can be decommissioned. */
static uint32_t nodes_lacking(const struct check *c)
{
    const struct metadata_fsm *m = service_metadata(c->service);
    uint32_t usable = 0;
    uint32_t needed = 0;

    for (uint32_t i = 0; i < metadata_fsm_nodes(m); i++) {
        const struct metadata_node *n = metadata_fsm_node_at(m, i);
        usable += !n->leaving && service_node_presumed_alive(c->service, n->node);
    }
    metadata_for_each_partition (p, m) {
        needed = MAX(needed, metadata_partition_wanted(p));
    }
    return needed > usable ? needed - usable : 0;
}

/* Names only commands that can succeed now, and that keep the number of replicas. @fix has ERRMSG_SIZE. */
static void advise_node_down(const struct check *c, uint32_t node, uint32_t lacking, char *fix)
{
    char first[48] = "";

    if (advice_node_state(c->service, node) != NODE_STATE_STOPPED) {
        size_t at = strlen(advice_for_node(c->service, node, "", fix));
        if (c->survey->stale && advice_node_state(c->service, node) != NODE_STATE_NO_TLS) {
            snprintf(fix + at, ERRMSG_SIZE - at, "; run this check through it too, because node %u may be cut off",
                     service_self(c->service));
        }
        return;
    }
    if (c->survey->stale && control_metadata_majority_runs(service_control(c->service))) {
        snprintf(fix, ERRMSG_SIZE, START_NODE);
        return;
    }
    if (c->survey->stale) {
        snprintf(fix, ERRMSG_SIZE, START_NODE "; %s",
                 advice_for_missing(c->service, "if most nodes are gone for good: " RECOVER_ALL));
        return;
    }
    if (lacking > 0) {
        snprintf(first, sizeof first, ", add %u new node%s, and then", lacking, lacking == 1 ? "" : "s");
    }
    snprintf(fix, ERRMSG_SIZE,
             START_NODE "; if only its disk is lost: cairn node replace %u; if it is gone for good%s: cairn node "
                        "decommission %u",
             node, first, node);
}

/* Nodes that share a finding. */
struct node_names {
    uint32_t count;
    char text[NODES_NAMED_MAX * 12 + 16]; /* "2, 5, 8 and more" */
};

static void names_add(struct node_names *names, uint32_t node)
{
    size_t at = strlen(names->text);

    if (names->count < NODES_NAMED_MAX) {
        snprintf(names->text + at, sizeof names->text - at, "%s%u", at > 0 ? ", " : "", node);
    } else if (names->count == NODES_NAMED_MAX) {
        snprintf(names->text + at, sizeof names->text - at, " and more");
    }
    names->count++;
}

/* In a large cluster, the nodes of a rack share one finding, so that a lost zone does not hide all others. */
static void report_down(struct check *c, const struct metadata_node *node, uint32_t lacking)
{
    const struct metadata_fsm *m = service_metadata(c->service);
    uint32_t self = service_self(c->service);
    const char *for_all = advice_for_missing(c->service, "start them; to list them: cairn node list");
    char fix[ERRMSG_SIZE];
    struct node_names down = {0};
    uint32_t in_rack = 0;

    for (uint32_t i = 0; i < metadata_fsm_nodes(m); i++) {
        const struct metadata_node *n = metadata_fsm_node_at(m, i);
        if (strcmp(n->rack, node->rack) != 0) {
            continue;
        }
        in_rack++;
        if (!service_node_presumed_alive(c->service, n->node)) {
            names_add(&down, n->node);
        }
    }
    advise_node_down(c, node->node, lacking, fix);
    if (advice_node_state(c->service, node->node) == NODE_STATE_UNREACHABLE) {
        check_add(c, CHECK_WARNING, "node_down", fix, "Node %u is running, but node %u cannot reach it", node->node,
                  self);
    } else if (down.count < 2 || metadata_fsm_nodes(m) <= METADATA_MEMBERS_OLD_MAX) {
        check_add(c, CHECK_WARNING, "node_down", fix, "Node %u is down, or node %u cannot reach it", node->node, self);
    } else if (node->rack[0] == '\0') {
        check_add(c, CHECK_WARNING, "node_down", for_all, "%u nodes are down, or node %u cannot reach them: %s",
                  down.count, self, down.text);
    } else {
        check_add(c, CHECK_WARNING, "node_down", for_all,
                  "%u of the %u nodes in rack \"%s\" are down, or node %u cannot reach them: %s", down.count, in_rack,
                  node->rack, self, down.text);
    }
}

static void report_not_emptied(struct check *c, const struct metadata_node *n, const char *why, const char *fix)
{
    check_add(c, CHECK_WARNING, "node_not_emptied", fix, "Node %u cannot be emptied: %s", n->node, why);
}

/* Each node looks, because only the leader of the metadata group has the plan. */
void check_evacuation_room(struct check *c)
{
    const struct metadata_fsm *m = service_metadata(c->service);
    char why[ERRMSG_SIZE];
    char fix[ERRMSG_SIZE];

    for (uint32_t i = 0; i < metadata_fsm_nodes(m); i++) {
        const struct metadata_node *n = metadata_fsm_node_at(m, i);
        if (control_node_lacks_room(service_control(c->service), n, why, fix)) {
            report_not_emptied(c, n, why, fix);
        }
    }
}

static void check_node(struct check *c, const struct metadata_node *n, uint32_t lacking)
{
    int64_t off_ms = service_clock_off_ms(c->service, n->node);
    char why[ERRMSG_SIZE];
    char fix[ERRMSG_SIZE];

    if (!service_node_presumed_alive(c->service, n->node)) {
        report_down(c, n, lacking);
    }
    if (cluster_node_link_cut(service_cluster(c->service), n->node)) {
        check_add(c, CHECK_WARNING, "link_cut", "repair the network; the link_cut line in its log names the other node",
                  "Node %u and another running node cannot reach each other", n->node);
    }
    if (control_node_waits(service_control(c->service), n, why, fix)) {
        report_not_emptied(c, n, why, fix);
    }
    if (n->leaving) {
        check_add(c, CHECK_NOTE, "node_leaving", "cairn node list", "Node %u is being decommissioned", n->node);
    }
    if (n->replacing) {
        snprintf(fix, sizeof fix, "%s, with its certificate if the nodes use TLS, or: cairn node replace %u --cancel",
                 advice_node_state(c->service, n->node) == NODE_STATE_STOPPED ? "start it" : "check that it runs",
                 n->node);
        check_add(c, CHECK_WARNING, "node_awaits_disk", fix, "Node %u may come back with an empty disk", n->node);
    } else if (cluster_node_awaits_disk(service_cluster(c->service), n->node)) {
        snprintf(fix, sizeof fix, "if the old disk is lost for good: cairn node replace %u", n->node);
        check_add(c, CHECK_WARNING, "node_awaits_disk", fix,
                  "Node %u has a new disk, and refuses clients until the loss of the old one is confirmed", n->node);
    }
    if (n->drained && !n->leaving) {
        snprintf(fix, sizeof fix, "%scairn node undrain %u",
                 cluster_node_condition(service_cluster(c->service), n->node) != 0 ? "after it has recovered: " : "",
                 n->node);
        check_add(c, CHECK_WARNING, "node_drained", fix, "Node %u is drained, so the others lead its partitions",
                  n->node);
    }
    if (off_ms != 0) {
        check_add(c, CHECK_WARNING, "clock_off", "on that node: timedatectl set-ntp true",
                  "The clock of node %u is %lld s %s the others", n->node, llabs(off_ms) / 1000,
                  off_ms > 0 ? "ahead of" : "behind");
    }
}

/* In a container, no file is ever replaced, so node/daemon/replaced.c cannot notice an upgrade. Each node looks, because the
 * one that checks the whole cluster may run the older program. */
void check_programs(struct check *c)
{
    const struct metadata_fsm *m = service_metadata(c->service);

    for (uint32_t i = 0; i < metadata_fsm_nodes(m); i++) {
        const struct metadata_node *n = metadata_fsm_node_at(m, i);
        if (n->told && n->version_max < METADATA_COMMAND_VERSION) {
            check_add(c, CHECK_NOTE, "program_old", "install the new program there, and: cairn-rolling-restart --help",
                      "Node %u still runs an older program: it knows cluster version %u, and others know %u", n->node,
                      n->version_max, METADATA_COMMAND_VERSION);
        }
    }
}

/* The nodes that lack a rack while others have one. A founder tells its rack only after the cluster has formed. */
static struct node_names nodes_without_rack(const struct metadata_fsm *m)
{
    struct node_names without = {0};
    bool any_has_rack = false;

    for (uint32_t i = 0; i < metadata_fsm_nodes(m); i++) {
        const struct metadata_node *n = metadata_fsm_node_at(m, i);
        if (n->leaving || !n->told) {
            continue;
        }
        if (n->rack[0] == '\0') {
            names_add(&without, n->node);
        } else {
            any_has_rack = true;
        }
    }
    return any_has_rack ? without : (struct node_names){0};
}

const char *check_rebalance_fix(const struct check *c)
{
    if (nodes_without_rack(service_metadata(c->service)).count > 0) {
        return "set node.rack on every node, and only then: cairn rebalance apply";
    }
    return "cairn rebalance apply";
}

/* Only a note, because a rolling restart that introduces racks passes through this state. */
static void check_racks(struct check *c)
{
    struct node_names without = nodes_without_rack(service_metadata(c->service));

    if (without.count > 0) {
        check_add(c, CHECK_NOTE, "rack_missing",
                  "set node.rack on every node that lacks it, restart those nodes, and then: cairn rebalance apply",
                  "%s %s %s no rack, although other nodes have one, so a partition's majority may be placed in one zone",
                  without.count == 1 ? "Node" : "Nodes", without.text, without.count == 1 ? "has" : "have");
    }
}

void check_nodes(struct check *c)
{
    const struct metadata_fsm *m = service_metadata(c->service);
    bool any_down = false;
    uint32_t lacking;

    for (uint32_t i = 0; i < metadata_fsm_nodes(m); i++) {
        any_down |= !service_node_presumed_alive(c->service, metadata_fsm_node_at(m, i)->node);
    }
    lacking = any_down ? nodes_lacking(c) : 0; /* this looks at every partition */
    for (uint32_t i = 0; i < metadata_fsm_nodes(m); i++) {
        check_node(c, metadata_fsm_node_at(m, i), lacking);
    }
    check_racks(c);
}

static void check_settings(struct check *c, const struct metadata_fsm *m)
{
    cluster_config_for_each (set, m) {
        enum cluster_config id =
            strncmp(set->key, "node.", strlen("node.")) == 0 ? cluster_config_find(set->key, NULL) : CLUSTER_CONFIGS;
        if (id == CLUSTER_CONFIG_LEADER_RATE || id == CLUSTER_CONFIG_FOLLOWER_RATE) {
            check_add(c, CHECK_NOTE, "node_throttle", "after the moves: kafka-reassign-partitions --verify",
                      "Some nodes have their own replication throttle");
        }
    }
    if (cluster_config_number(m, CLUSTER_CONFIG_MOVES_PAUSED)) {
        check_add(c, CHECK_WARNING, "moves_paused", "cairn rebalance resume", "Moves of partitions are paused");
    }
    /* While a node runs an older program, check_programs() gives the next step. */
    if (metadata_fsm_version(m) < METADATA_COMMAND_VERSION &&
        metadata_fsm_version_possible(m) == METADATA_COMMAND_VERSION) {
        check_add(c, CHECK_WARNING, "upgrade_not_finalized", "cairn cluster upgrade --finalize",
                  "All nodes know cluster version %u, but the cluster still uses %u", metadata_fsm_version_possible(m),
                  metadata_fsm_version(m));
    }
}

/* The others learn this only by asking (node/control/losses.h). */
void check_metadata_copy(struct check *c)
{
    uint32_t voters[CORE_MEMBERS_MAX];

    if (c->survey->stale && service_metadata_voters(c->service, voters) == 0) {
        check_add(c, CHECK_ERROR, "metadata_no_quorum", RECOVER_METADATA,
                  "The metadata group does not answer, so topics and nodes cannot change: node %u has no usable copy "
                  "of it",
                  service_self(c->service));
    }
}

void check_metadata(struct check *c)
{
    const char *fix = advice_for_missing(c->service, "start the nodes that are down: cairn cluster describe");
    uint32_t voters[CORE_MEMBERS_MAX];
    uint32_t n = service_metadata_voters(c->service, voters);
    uint32_t alive = 0;
    char missing[ERRMSG_SIZE] = "";

    for (uint32_t i = 0; i < n; i++) {
        size_t at = strlen(missing);
        if (service_node_presumed_alive(c->service, voters[i])) {
            alive++;
        } else {
            snprintf(missing + at, sizeof missing - at, "%s%u", at > 0 ? ", " : "", voters[i]);
        }
    }
    enum loss loss = control_loss_of(c->survey->losses, METADATA_GROUP);
    if (loss != LOSS_NONE) {
        check_add(c, CHECK_ERROR, "metadata_no_quorum",
                  loss == LOSS_MAJORITY ? RECOVER_METADATA
                                        : "start the nodes that are down; if they are gone for good: " RECOVER_ALL,
                  "The metadata group does not answer, so topics and nodes cannot change: %s of its voters have no "
                  "usable copy of it",
                  loss == LOSS_MAJORITY ? "too many" : "some");
    } else if (c->survey->stale && alive > n / 2 && service_has_fault(c->service)) {
        check_add(c, CHECK_WARNING, "metadata_behind", "send changes and this check to another node",
                  "Node %u cannot use the metadata group, so its view of the cluster may be outdated",
                  service_self(c->service));
    } else if (c->survey->stale && alive > n / 2) {
        check_add(c, CHECK_ERROR, "metadata_no_quorum", CHECK_AWAIT_ELECTION,
                  "The metadata group does not answer, so topics and nodes cannot change, although %u of its %u "
                  "voters are alive",
                  alive, n);
    } else if (c->survey->stale && n > 0) {
        check_add(
            c, CHECK_ERROR, "metadata_no_quorum",
            advice_for_missing(c->service, "start the nodes that are down; if they are gone for good: " RECOVER_ALL),
            "The metadata group does not answer, so topics and nodes cannot change: %u of its %u voters are alive "
            "(missing nodes: %s)%s",
            alive, n, missing, service_is_current(c->service) ? "" : ". This node serves no clients until they return");
    } else if (alive < n && alive <= n / 2 + 1) {
        check_add(c, CHECK_WARNING, "metadata_at_risk", fix,
                  "One more failure loses the metadata quorum: %u of its %u voters are alive", alive, n);
    }
    check_settings(c, service_metadata(c->service));
}
