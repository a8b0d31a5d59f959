/* The feature "standby": a second cluster mirrors all topics of the run while its own nodes crash too, and is promoted
 * at the end. Its logs are compared with the source's all the time, and what a consumer gets after the promotion (I14).
 */
#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

#include "node/mirror/mirror_status.h"
#include "node/service/service_audit.h"
#include "node/service/task/job.h"
#include "node/shard/partition/partition_internal.h"
#include "tests/sim/fleet/drill_cluster.h"
#include "tests/sim/fleet/fleet_bank.h"
#include "tests/sim/fleet/fleet_jobs.h"
#include "tests/sim/oracle/oracle_check.h"
#include "tests/sim/oracle/oracle_history.h"

#define MIRROR "m"
#define LOOK_NS (100 * SIM_MS)
#define CRASH_EVERY 30 /* looks */
#define LIMIT_NS (90 * SIM_S)
#define TEXT(text) ((char *)(uintptr_t)(text))

struct copied_partition {
    uint64_t source_group;
    uint64_t group;
    uint64_t index;         /* of the standby's last entry that was compared */
    struct holding holding; /* of those entries */
    int64_t stable_end;     /* before the promotion, which aborts the open transactions */
};

struct standby {
    struct drill cluster;
    unsigned n;
    struct copied_partition parts[FLEET_PARTITIONS_MAX];
    bool is_promoted;
};

/* s->n: it is not mirrored yet. */
static unsigned position_of(const struct standby *s, uint64_t source_group)
{
    unsigned at = 0;

    while (at < s->n && s->parts[at].source_group != source_group) {
        at++;
    }
    return at;
}

/* That of the leader. NULL: there is none. */
static const struct partition_fsm *state_of(const struct standby *s, const struct copied_partition *p)
{
    for (unsigned i = 0; i < DRILL_NODES; i++) {
        const struct partition *replica = drill_replica(&s->cluster.nodes[i], p->group);
        if (replica != NULL && replica->replica.ready) {
            return replica->fsm;
        }
    }
    return NULL;
}

/* ---- while it follows ---- */

static void find_partitions(struct standby *s, const struct metadata_fsm *source, const struct metadata_fsm *standby)
{
    metadata_for_each_partition (p, standby) {
        const struct metadata_topic *t = metadata_fsm_topic(source, &p->topic->mirroring.source_id);
        if (topic_follows(&p->topic->mirroring) && t != NULL &&
            position_of(s, t->partitions[p->partition].group) == s->n) {
            assert(s->n < FLEET_PARTITIONS_MAX);
            s->parts[s->n++] = (struct copied_partition){
                .source_group = t->partitions[p->partition].group, .group = p->group, .holding.who = "the standby"};
        }
    }
}

static void compare_logs(struct standby *s)
{
    struct oracle *o = s->cluster.source->oracle;

    for (struct copied_partition *p = s->parts; p < s->parts + s->n; p++) {
        const struct seen_group *g = oracle_group(s->cluster.sim->oracle, p->group);
        struct history *source = oracle_history(o, p->source_group);
        for (; p->index < g->n_committed; p->index++) {
            const struct seen_entry *e = committed_at(g, p->index + 1)->entry;
            if (e->kind == ENTRY_BATCH) {
                struct record_batch_header batch = holding_add(o, source, &p->holding, e->payload, e->length);
                ORACLE_CHECK(o, record_batch_offset_next(&batch) <= source->group->high_watermark,
                             "standby: it is ahead of group %" PRIu64, p->source_group);
                holding_end(o, source, &p->holding, record_batch_offset_next(&batch));
            }
        }
    }
}

static void look(struct sim_world *world, void *data)
{
    struct fleet *c = data;
    struct standby *s = c->standby;

    if (s == NULL || s->is_promoted) {
        return;
    }
    if (fleet_metadata(c) != NULL && drill_metadata(&s->cluster) != NULL) {
        find_partitions(s, fleet_metadata(c), drill_metadata(&s->cluster));
    }
    compare_logs(s);
    struct fleet_node *n = &s->cluster.nodes[sim_rng_below(&s->cluster.rng, DRILL_NODES)];
    if (n->node == NULL) {
        fleet_node_start(n);
    } else if (c->workload.operating && sim_rng_below(&s->cluster.rng, CRASH_EVERY) == 0) {
        sim_node_kill_at_op(n->machine, sim_rng_skewed(&s->cluster.rng, 16), SIM_END_POWER);
    }
    sim_world_at(world, sim_world_now(world) + LOOK_NS, look, c);
}

static void start(struct fleet *c)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Native__SetMirror set = CAIRN__NATIVE__SET_MIRROR__INIT;
    Cairn__Native__MirrorSpec spec = CAIRN__NATIVE__MIRROR_SPEC__INIT;
    Cairn__Native__MirrorSource source = CAIRN__NATIVE__MIRROR_SOURCE__INIT;
    char *addresses[] = {TEXT("n1:9093"), TEXT("n2:9093"), TEXT("n3:9093")};
    char id[UUID_TEXT_SIZE];

    c->standby = calloc(1, sizeof *c->standby);
    assert(c->standby != NULL);
    drill_open(&c->standby->cluster, c, "standby");
    source.bootstrap = addresses;
    source.n_bootstrap = sizeof addresses / sizeof *addresses;
    spec.name = TEXT(MIRROR);
    spec.source = &source;
    spec.source_cluster_id = TEXT(uuid_format(&c->oracle->cluster_id, id));
    spec.topics = &(char *){TEXT(".*")};
    spec.n_topics = 1;
    spec.sync_acls = spec.sync_quotas = c->params->background;
    set.spec = &spec;
    set.time_ms = sim_world_wall_ms(c->world);
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_SET_MIRROR;
    command.set_mirror = &set;
    drill_propose(&c->standby->cluster, &command);
    look(c->world, c);
}

/* ---- the promotion ---- */

/* Tombstones expire within a second here, so a compacted partition may stop after any fault. */
static bool has_caught_up(struct standby *s, const struct metadata_partition *source)
{
    const struct metadata_topic *t = metadata_fsm_topic_named(drill_metadata(&s->cluster), source->topic->name);
    struct oracle *o = s->cluster.source->oracle;
    unsigned at = position_of(s, source->group);

    if (t != NULL && !uuid_equal(&t->mirroring.source_id, &source->topic->id)) {
        return true; /* it keeps its copy of a deleted topic with this name */
    }
    const struct partition_fsm *fsm = at < s->n ? state_of(s, &s->parts[at]) : NULL;
    if (fsm == NULL) {
        return false;
    }
    s->parts[at].stable_end = partition_fsm_last_stable(fsm);
    uint32_t cause = follow_state_of(fsm)->stop_cause;
    if (cause != MIRROR_CAUSE_NONE) {
        ORACLE_CHECK_WITH(compaction, o, cause == MIRROR_CAUSE_TOMBSTONES_MISSED && source->topic->rules.compacts,
                          "standby: %s/%u has stopped with cause %u", source->topic->name, source->partition, cause);
        return true;
    }
    return partition_fsm_high_watermark(fsm) == oracle_group(o, source->group)->high_watermark;
}

/* NULL: there is none. */
static const struct metadata_partition *find_lagging(struct fleet *c)
{
    const struct metadata_fsm *m = fleet_await_metadata(c);

    metadata_for_each_partition (p, m) {
        if (!metadata_is_coordinator(p->group) && !service_audit_owns(p->topic->name) &&
            !has_caught_up(c->standby, p)) {
            return p;
        }
    }
    return NULL;
}

static bool are_open(void *data)
{
    const struct standby *s = data;

    for (const struct copied_partition *p = s->parts; p < s->parts + s->n; p++) {
        if (state_of(s, p) == NULL || follow_state_of(state_of(s, p))->mode != FOLLOW_OPENED) {
            return false;
        }
    }
    return true;
}

static bool knows_mirror(void *data)
{
    const struct metadata_fsm *m = drill_metadata(data);

    return m != NULL && metadata_fsm_mirror_named(m, MIRROR) != NULL;
}

/* By force, because the source's groups still have members. */
static void promote(struct standby *s)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Native__ChangeMirrorTopics change = CAIRN__NATIVE__CHANGE_MIRROR_TOPICS__INIT;

    drill_await(&s->cluster, knows_mirror, &s->cluster, "the metadata is loaded");
    change.id = metadata_fsm_mirror_named(drill_metadata(&s->cluster), MIRROR)->id;
    change.state = MIRROR_PROMOTED;
    change.forced = true;
    change.time_ms = sim_world_wall_ms(s->cluster.world);
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_CHANGE_MIRROR_TOPICS;
    command.change_mirror_topics = &change;
    s->is_promoted = true;
    drill_propose(&s->cluster, &command);
    drill_await(&s->cluster, are_open, s, "all partitions admit writers");
}

/* A consumer must get what the standby's log has committed, and that must be what the source has committed. */
static void check_consumer(struct standby *s, const struct copied_partition *p)
{
    struct holding holding = {.who = "a consumer of the promoted standby", .committed_end = INT64_MAX};
    struct oracle *o = s->cluster.sim->oracle;
    struct entry_list batches = {0};

    drill_fetch(&s->cluster, p->group, &batches);
    struct history *h = oracle_history(o, p->group);
    const struct history *source = oracle_history(s->cluster.source->oracle, p->source_group);
    for (size_t i = 0; i < batches.n; i++) {
        (void)holding_add(o, h, &holding, batches.items[i]->data, batches.items[i]->length);
    }
    holding_end(o, h, &holding, p->stable_end);
    entry_list_free(&batches);
    for (size_t at = history_find(h, h->log_start); at < h->n && h->records[at].offset < p->stable_end; at++) {
        const struct history_record *r = &h->records[at];
        const struct history_record *original = &source->records[history_find(source, r->offset)];
        ORACLE_CHECK(o, original->offset == r->offset && original->value == r->value && original->fate == r->fate,
                     "standby: offset %" PRId64 " of group %" PRIu64
                     " has another value, or its transaction another outcome",
                     r->offset, p->source_group);
        oracle_counts(s->cluster.source->oracle)->standby_records++;
    }
}

static bool has_watched(void *unused)
{
    return fleet_job_has_worked(&mirror_watch_job);
}

/* Before the source comes to rest, because each of the mirror's reads of group offsets adds an entry to a log there. */
static void stop(struct fleet *c)
{
    uint64_t end_ns = sim_world_now(c->world) + LIMIT_NS;
    struct standby *s = c->standby;
    const struct metadata_partition *lagging;

    for (struct fleet_node *n = s->cluster.nodes; n < s->cluster.nodes + DRILL_NODES; n++) {
        fleet_node_start(n);
        sim_node_kill_at_op(n->machine, UINT64_MAX, SIM_END_KILL); /* cancels a crash that is still due */
    }
    do {
        sim_world_run_for(c->world, LOOK_NS);
        lagging = find_lagging(c);
    } while (lagging != NULL && sim_world_now(c->world) < end_ns);
    ORACLE_CHECK(c->oracle, lagging == NULL, "standby: %s/%u neither catches up nor stops", lagging->topic->name,
                 lagging->partition);
    compare_logs(s);
    promote(s);
    for (unsigned i = 0; i < s->n; i++) {
        check_consumer(s, &s->parts[i]);
    }
    if (c->params->background) {
        drill_await(&s->cluster, has_watched, NULL, "the standby has looked for writes to its former source");
    }
    fleet_free(s->cluster.sim);
    free(s);
    c->standby = NULL;
}

static bool is_mirrored(const struct fleet *c, const struct metadata_partition *p)
{
    return c->standby != NULL && position_of(c->standby, p->group) < c->standby->n;
}

const struct fleet_feature feature_standby = {.start = start, .stop = stop, .acts_on = is_mirrored};
