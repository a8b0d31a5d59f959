#include "tests/sim/fleet/drill.h"
#include "node/service/service_audit.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/fsm/access/access_state.h"
#include "node/fsm/cluster_features.h"
#include "node/fsm/metadata/cluster_config.h"
#include "node/fsm/partition/partition_tier.h"
#include "node/fsm/schema/registry.h"
#include "node/shard/partition/partition_internal.h"
#include "tests/sim/fleet/drill_cluster.h"
#include "tests/sim/oracle/oracle_check.h"
#include "tests/sim/oracle/oracle_history.h"
#include "tests/sim/workload/teller.h"

#define START_ATTEMPTS 50
#define DOWN_MAX_NS (1500 * SIM_MS)
#define LATE_NS (10 * SIM_S) /* by then, the late requests of the source have arrived */
#define FAULT_PPM 20000

struct trial {
    struct drill drill;
    const struct teller *teller;
    const struct point *point;
    uint64_t known_index;
    uint64_t request_id;
    bool has_bucket;
    bool opens_early;
    const struct sim_bucket_object *damaged; /* as it was; NULL: the backup is intact */
    enum restore_phase phase;                /* that is awaited */
};

/* ---- choosing points ---- */

static void object_free(struct sim_bucket_object *object)
{
    free(object->key);
    free(object->data);
}

static void forget(struct drill_point *p)
{
    for (size_t i = 0; i < p->n_objects; i++) {
        object_free(&p->objects[i]);
    }
    free(p->objects);
    *p = (struct drill_point){0};
}

static void keep(struct drill_point *p, const struct point *point, const struct point *newest, struct sim_world *world)
{
    forget(p);
    p->point = point;
    p->known_index = newest->rows[0].index;
    p->n_objects = sim_bucket_size(world);
    p->objects = calloc(p->n_objects + 1, sizeof *p->objects);
    assert(p->objects != NULL);
    for (size_t i = 0; i < p->n_objects; i++) {
        const struct sim_bucket_object *from = sim_bucket_at(world, i);
        p->objects[i] = (struct sim_bucket_object){strdup(from->key), malloc(from->size + 1), from->size, 0, 0};
        assert(p->objects[i].key != NULL && p->objects[i].data != NULL);
        memcpy(p->objects[i].data, from->data, from->size);
    }
}

static void follow_deletions(struct drill_point *p, struct sim_world *world)
{
    size_t kept = 0;

    for (size_t i = 0; i < p->n_objects; i++) {
        if (sim_bucket_find(world, p->objects[i].key) != NULL) {
            p->objects[kept++] = p->objects[i];
        } else {
            object_free(&p->objects[i]);
        }
    }
    p->n_objects = kept;
}

/* Each kind of point has a reservoir sample of its own, because the later kinds are rare. */
void drill_choose(struct drill_points *points, const struct oracle_backup *backup, struct sim_world *world,
                  struct sim_rng *rng)
{
    const struct point *newest = oracle_backup_newest(backup);

    for (size_t i = 0; i < DRILL_POINTS; i++) {
        if (points->chosen[i].point != NULL && points->chosen[i].point->self.name.point >= backup->promised) {
            follow_deletions(&points->chosen[i], world);
        }
    }
    if (newest == NULL || newest->self.name.point <= points->newest) {
        return;
    }
    for (struct drill_point *p = points->chosen; points->follows_erasures && p < points->chosen + DRILL_POINTS; p++) {
        if (p->point != NULL && p->point->self.name.point >= backup->promised && sim_rng_below(rng, 3) == 0) {
            keep(p, p->point, newest, world);
        }
    }
    /* A point is known to be on the chain when it has a successor. */
    for (const struct point *p = oracle_backup_previous(backup, newest);
         p != NULL && p->self.name.point >= points->newest && p->self.name.point >= backup->promised;
         p = oracle_backup_previous(backup, p)) {
        size_t kind = p->n_commits == 0 ? 0 : 1 + oracle_point_awaits_markers(backup->oracle, p);
        kind = oracle_point_awaits_offsets(backup->oracle, p) ? DRILL_KINDS - 1 : kind;
        uint64_t seen = points->seen[kind];
        uint64_t place = seen < DRILL_POINTS_OF_KIND ? seen : sim_rng_below(rng, seen + 1);
        if (p->rows[0].index > 0) {
            points->seen[kind]++;
            if (place < DRILL_POINTS_OF_KIND) {
                keep(&points->chosen[kind * DRILL_POINTS_OF_KIND + place], p, newest, world);
            }
        }
    }
    points->newest = newest->self.name.point;
}

/* ---- the job ---- */

static const struct restore_job *job_of(const struct trial *t)
{
    const struct metadata_fsm *m = drill_metadata(&t->drill);

    return m == NULL ? NULL : metadata_fsm_restore_job(m);
}

static bool is_in_phase(void *data)
{
    const struct trial *t = data;

    /* A node that has restarted may still be at an earlier job. */
    return job_of(t) != NULL && job_of(t)->spec->request_id == t->request_id && job_of(t)->phase >= t->phase;
}

static void await_phase(struct trial *t, enum restore_phase phase)
{
    t->phase = phase;
    drill_await(&t->drill, is_in_phase, t, "the job reaches its next phase");
}

static void start(struct trial *t)
{
    Cairn__Native__RestoreRequest request = CAIRN__NATIVE__RESTORE_REQUEST__INIT;
    char text[RESTORE_TEXT_SIZE];

    request.action = CAIRN__NATIVE__RESTORE_ACTION__RESTORE_START;
    request.request_id = t->request_id = sim_rng_next(&t->drill.rng) | 1;
    request.url = (char *)(uintptr_t)ORACLE_BUCKET_URL;
    request.point = t->point->self.name.point;
    request.allow_partial = !t->point->complete;
    request.open_early = t->opens_early;
    request.skips_damaged = t->damaged != NULL;
    for (unsigned i = 0; i < DRILL_NODES; i++) {
        t->drill.keyless_until_ns[i] = 0;
    }
    for (unsigned i = 0; drill_request(&t->drill, &request, text) != 0; i++) {
        if (i == START_ATTEMPTS) { /* the bucket has faults, and a preview does not wait for it */
            oracle_violation(t->drill.source->oracle, "restore: point %" PRIu64 " does not start: %s", request.point,
                             text);
        }
        if (i == START_ATTEMPTS / 2 && t->damaged != NULL) { /* nothing can be restored without any metadata */
            sim_bucket_put(t->drill.world, t->damaged->key, t->damaged->data, t->damaged->size);
            t->damaged = NULL;
        }
        if (strstr(text, "bucket.url") != NULL) {
            drill_set_bucket(&t->drill);
            t->has_bucket = true;
        }
        if (strstr(text, "bucket.key=") != NULL) {
            drill_set_key(&t->drill);
        }
    }
}

/* An earlier attempt may have had its effect. */
static void act(struct trial *t, Cairn__Native__RestoreAction action)
{
    Cairn__Native__RestoreRequest request = CAIRN__NATIVE__RESTORE_REQUEST__INIT;
    char text[RESTORE_TEXT_SIZE];
    int rv;

    request.action = action;
    request.losses_index = job_of(t)->losses_index;
    do {
        rv = drill_request(&t->drill, &request, text);
    } while (err_retriable(rv));
    if (rv != 0 && rv != ERR_NOT_FOUND && (rv != ERR_REFUSED || job_of(t)->losses_index == request.losses_index)) {
        oracle_violation(t->drill.source->oracle, "restore: the job refuses action %d: %s", (int)action, text);
    }
}

static bool has_single_replicas(const struct trial *t)
{
    metadata_for_each_partition (p, drill_metadata(&t->drill)) {
        if (p->n_replicas < DRILL_NODES) {
            return true;
        }
    }
    return false;
}

/* One node dies, or all of them, in the middle of a phase. One may stay away until the others have finished, or
 * the bucket may be down as well. */
static void strike(struct trial *t, enum restore_phase phase)
{
    struct drill *d = &t->drill;
    uint64_t kind = sim_rng_below(&d->rng, 6);
    enum sim_end how = sim_rng_below(&d->rng, 2) == 0 ? SIM_END_KILL : SIM_END_POWER;
    struct fleet_node *victim = &d->nodes[sim_rng_below(&d->rng, DRILL_NODES)];

    await_phase(t, phase);
    if (kind > 2) {
        return;
    }
    bool stays_away = kind == 1 && phase == RESTORE_COPYING && !has_single_replicas(t);
    oracle_counts(d->source->oracle)->restore_strikes++;
    for (unsigned i = 0; i < DRILL_NODES; i++) {
        if (kind == 0 || victim == &d->nodes[i]) {
            sim_node_kill_at_op(d->nodes[i].machine, sim_rng_skewed(&d->rng, 16), how);
        }
    }
    sim_world_run_for(d->world, sim_rng_below(&d->rng, 600 * SIM_MS));
    for (unsigned i = 0; i < DRILL_NODES; i++) {
        if (kind == 0 || victim == &d->nodes[i]) {
            sim_node_kill(d->nodes[i].machine, how);
        }
    }
    if (encryption_is_on(&t->point->encryption)) { /* it comes back without its keys, which must cost no records */
        d->keyless_until_ns[victim->i] = sim_world_now(d->world) + sim_rng_below(&d->rng, 6 * SIM_S);
    }
    if (kind == 2) {
        sim_bucket_knobs(d->world)->down_until_ns = sim_world_now(d->world) + sim_rng_below(&d->rng, 12 * SIM_S);
    }
    if (stays_away) {
        await_phase(t, RESTORE_READY);
    } else {
        sim_world_run_for(d->world, sim_rng_skewed(&d->rng, DOWN_MAX_NS));
    }
    for (unsigned i = 0; i < DRILL_NODES; i++) {
        fleet_node_start(&d->nodes[i]);
    }
}

/* ---- the checks ---- */

static bool members_match(const struct core_config *config, const struct metadata_partition *p)
{
    bool match = config != NULL && config->n == p->n_replicas;

    for (uint32_t i = 0; i < p->n_replicas && match; i++) {
        match = core_config_find(config, p->replicas[i].replica) != NULL;
    }
    return match;
}

static bool replicas_agree(void *data)
{
    const struct trial *t = data;
    const struct metadata_fsm *m = drill_metadata(&t->drill);

    for (unsigned i = 0; i < DRILL_NODES; i++) {
        struct cluster *cluster = fleet_node_cluster(&t->drill.nodes[i]);
        if (cluster == NULL || !cluster_is_current(cluster)) {
            return false;
        }
    }
    metadata_for_each_partition (p, m) {
        const struct partition *first = drill_replica(&t->drill.nodes[p->replicas[0].node - 1], p->group);
        for (uint32_t i = 0; i < p->n_replicas && !metadata_is_coordinator(p->group); i++) {
            const struct partition *replica = drill_replica(&t->drill.nodes[p->replicas[i].node - 1], p->group);
            if (first == NULL || replica == NULL ||
                /* A cluster that gets users creates an audit log of its own. */
                (follow_state_of(replica->fsm)->mode == FOLLOW_NEVER) != service_audit_owns(p->topic->name) ||
                partition_fsm_digest(replica->fsm) != partition_fsm_digest(first->fsm) ||
                !members_match(group_config(replica->replica.group), p) ||
                follow_is_following(replica->fsm) != restore_job_has_topic(m, p->topic)) {
                return false;
            }
        }
    }
    return true;
}

static void check_bank(struct trial *t, const struct restored_partition *accounts)
{
    bool whole = t->point->complete && job_of(t)->n_losses == 0;

    for (size_t i = 0; i < TRANSFERS_ACCOUNTS; i++) {
        whole = whole && partition_fsm_log_start(accounts[i].fsm) == oracle_first_offset(t->drill.source->oracle);
    }
    if (whole) {
        int64_t offset = t->teller != NULL ? drill_group_offset(&t->drill, t->teller->group) : -1;
        oracle_check_restored_bank(t->drill.source->oracle, accounts, TRANSFERS_ACCOUNTS,
                                   t->teller != NULL ? &t->teller->transfers : NULL, offset);
    }
}

/* The job's @i-th partition, before it is read. */
static struct restored_partition partition_at(const struct trial *t, size_t i)
{
    const struct metadata_topic *topic =
        metadata_fsm_partition_of_group(drill_metadata(&t->drill), job_of(t)->groups[i])->topic;

    return (struct restored_partition){.point = t->point,
                                       .source_group = job_of(t)->source_groups[i],
                                       .compacts = topic->rules.compacts,
                                       .known_index = t->damaged == NULL ? t->known_index : 0};
}

/* Valid until the world runs again. */
static const Cairn__Native__UnappliedErasures *unapplied_at(const struct trial *t, size_t i)
{
    const ErasedKeys *keys =
        metadata_fsm_partition_of_group(drill_metadata(&t->drill), job_of(t)->groups[i])->topic->erased_keys;

    return keys != NULL ? keys->unapplied : NULL;
}

/* Reads a partition with erased keys as soon as it has a leader, without waiting for the job. */
static void read_early(struct trial *t)
{
    struct oracle *o = t->drill.source->oracle;

    await_phase(t, RESTORE_COPYING);
    size_t n = job_of(t)->n_groups;
    size_t first = sim_rng_below(&t->drill.rng, n + 1);
    for (size_t k = 0; k < n; k++) {
        struct restored_partition p = partition_at(t, (first + k) % n);
        if (oracle_history(o, p.source_group)->erasures != NULL && point_tier(t->point, p.source_group) == NULL) {
            p.index = point_row(t->point, p.source_group)->index;
            drill_fetch(&t->drill, job_of(t)->groups[(first + k) % n], &p.batches);
            p.unapplied = unapplied_at(t, (first + k) % n);
            oracle_check_restored_erasures(o, &p);
            entry_list_free(&p.batches);
            return;
        }
    }
}

static void check(struct trial *t)
{
    drill_await(&t->drill, replicas_agree, t, "all restored replicas are equal");
    const struct metadata_topic *topic = metadata_fsm_topic_named(drill_metadata(&t->drill), TRANSFERS_TOPIC);
    uint64_t accounts = topic != NULL && topic->n_partitions == TRANSFERS_ACCOUNTS ? topic->partitions[0].group : 0;
    size_t n = job_of(t)->n_groups;
    struct restored_partition *all = calloc(n + 1, sizeof *all);

    assert(all != NULL);
    for (size_t i = 0; i < n; i++) {
        all[i] = partition_at(t, i);
        const Cairn__Native__RestoreLoss *cut = restore_job_cut(job_of(t), all[i].source_group);
        const struct point_row *row = point_row(t->point, all[i].source_group);
        const struct point_tier *tier = point_tier(t->point, all[i].source_group);
        if (cut != NULL && tier != NULL && tier->last_id != 0) {
            ORACLE_CHECK_RARE("the one damaged object must end a tiered partition", t->drill.source->oracle,
                              cut->end != 0 || tier->stored_end <= MAX(cut->begin, row->log_start),
                              "restore: %s/%u drops its segments from offset %" PRId64 " on", cut->topic,
                              cut->partition, cut->begin);
        }
        all[i].segments_end = cut != NULL && cut->begin == cut->end ? cut->end : 0;
        all[i].index = cut != NULL && all[i].segments_end == 0 ? cut->index : row->index;
        drill_read(&t->drill, job_of(t)->groups[i], &all[i]);
        all[i].unapplied = unapplied_at(t, i);
        oracle_check_restored(t->drill.source->oracle, &all[i]);
    }
    for (size_t i = 0; i < n; i++) {
        if (job_of(t)->groups[i] == accounts) {
            check_bank(t, &all[i]);
        }
    }
    for (size_t i = 0; i < n; i++) {
        entry_list_free(&all[i].ending);
        entry_list_free(&all[i].batches);
    }
    free(all);
}

/* Only the damaged object may cost records. A partition that it ends may also list segments that are deleted since. */
static void check_losses(struct trial *t)
{
    const struct restore_job *job = job_of(t);
    struct oracle *o = t->drill.source->oracle;

    for (size_t i = 0; i < job->n_losses; i++) {
        const Cairn__Native__RestoreLoss *loss = job->losses[i];
        uint64_t groups[RESTORE_ORIGINS_MAX];
        bool follows_cut = loss->segments > 0 && restore_job_origin_groups(job, loss->group, groups) &&
                           restore_job_cut(job, groups[0]) != NULL;
        if (!follows_cut) {
            ORACLE_CHECK(o, t->damaged != NULL && strstr(t->damaged->key, loss->object) != NULL && loss->segments <= 1,
                         "restore: %s/%u has lost offset %" PRId64 ", but %s is intact", loss->topic, loss->partition,
                         loss->begin, loss->object);
        }
    }
}

/* The job has said that the cluster needs no other bucket. */
static void check_own_segments(struct trial *t)
{
    const struct metadata_fsm *m = drill_metadata(&t->drill);
    char key[sizeof DRILL_BUCKET_KEY + SEGMENT_NAME_SIZE] = DRILL_BUCKET_KEY;

    metadata_for_each_partition (p, m) {
        const struct partition *replica = drill_replica(&t->drill.nodes[p->replicas[0].node - 1], p->group);
        const struct tier_state *tier = replica != NULL ? partition_fsm_tier(replica->fsm) : NULL;
        for (size_t i = 0; tier != NULL && i < tier->n; i++) {
            segment_name_format(metadata_fsm_cluster_id(m), p->group, &tier->segments[i].ref.name,
                                key + strlen(DRILL_BUCKET_KEY));
            ORACLE_CHECK_WITH(tier, t->drill.source->oracle, sim_bucket_find(t->drill.world, key) != NULL,
                              "restore: the segment %s was never copied", key);
        }
    }
}

/* After a restart of all nodes, the newest metadata is an old one for a while. */
static bool is_current(const struct trial *t)
{
    const struct metadata_fsm *m = drill_metadata(&t->drill);

    for (unsigned i = 0; i < DRILL_NODES; i++) {
        struct cluster *c = t->drill.nodes[i].node != NULL ? node_cluster(t->drill.nodes[i].node) : NULL;
        if (c != NULL && cluster_metadata(c) == m) {
            return cluster_is_current(c);
        }
    }
    return false;
}

static bool has_tried_all_segments(void *data)
{
    const struct restore_job *job = job_of(data);

    return is_current(data) && (!restore_job_needs_origin(job) || job->copy_state == RESTORE_COPY_ONLY_LOST);
}

static void await_segments(struct trial *t)
{
    drill_await(&t->drill, has_tried_all_segments, t, "all segments are copied or lost");
    if (job_of(t) != NULL) {
        check_losses(t);
        oracle_counts(t->drill.source->oracle)->restore_cuts += job_of(t)->n_cuts;
        oracle_counts(t->drill.source->oracle)->restore_lost_segments += job_of(t)->lost_segments;
    }
    if (restore_job_needs_origin(job_of(t))) {
        act(t, CAIRN__NATIVE__RESTORE_ACTION__RESTORE_ACCEPT_LOSS);
        drill_await(&t->drill, has_tried_all_segments, t, "the lost segments are replaced");
    }
    drill_await(&t->drill, replicas_agree, t, "all restored replicas are equal");
    check_own_segments(t);
}

/* The second cluster has no users, schemas or group configs of its own. */
static void check_undone(struct trial *t)
{
    const struct metadata_fsm *m = drill_metadata(&t->drill);
    size_t left = metadata_fsm_registry(m)->subjects != NULL;

    for (enum access_table table = 0; table < ACCESS_TABLES; table++) {
        left += metadata_fsm_access(m)->tables[table].n;
    }
    cluster_config_for_each (setting, m) {
        left += strncmp(setting->key, "group.", strlen("group.")) == 0;
    }
    ORACLE_CHECK(t->drill.source->oracle, left == 0, "restore: %zu settings outlive the cancelled restore", left);
}

/* Returns how many objects there were, apart from the second cluster's own. */
static size_t remove_backup(struct sim_world *world)
{
    size_t n = 0;

    for (size_t i = sim_bucket_size(world); i-- > 0;) {
        if (strncmp(sim_bucket_at(world, i)->key, DRILL_BUCKET_KEY, strlen(DRILL_BUCKET_KEY)) != 0) {
            sim_bucket_remove(world, sim_bucket_at(world, i)->key);
            n++;
        }
    }
    return n;
}

static void fill_bucket(struct drill *d, const struct drill_point *p)
{
    uint32_t ppm = sim_rng_below(&d->rng, 2) == 0 ? FAULT_PPM : 0;

    (void)remove_backup(d->world);
    for (size_t i = 0; i < p->n_objects; i++) {
        sim_bucket_put(d->world, p->objects[i].key, p->objects[i].data, p->objects[i].size);
    }
    *sim_bucket_knobs(d->world) = (struct sim_bucket_knobs){
        .page_max = ppm != 0 ? 5 : 0, .error_ppm = ppm, .lost_ppm = ppm, .short_ppm = ppm, .damaged_ppm = ppm / 2};
    sim_bucket_knobs(d->world)->latency_max_ns = SIM_MS << sim_rng_below(&d->rng, 6);
}

/* Removes an object other than the restored point itself, or flips one of its bits. */
static const struct sim_bucket_object *damage_object(struct drill *d, const struct drill_point *p)
{
    const struct sim_bucket_object *object = &p->objects[sim_rng_below(&d->rng, p->n_objects)];
    char self[OBJECT_NAME_SIZE];

    (void)snprintf(self, sizeof self, "/points/%020" PRIu64, p->point->self.name.point);
    if (strstr(object->key, self) != NULL || object->size == 0) {
        return NULL;
    }
    if (sim_rng_below(&d->rng, 2) == 0) {
        sim_bucket_remove(d->world, object->key);
    } else {
        sim_bucket_find(d->world, object->key)->data[sim_rng_below(&d->rng, object->size)] ^= 0x04;
    }
    return object;
}

static uint64_t writes_of(struct sim_world *world)
{
    const uint64_t *requests = sim_bucket_counts(world)->requests;

    return requests[BUCKET_PUT] + requests[BUCKET_DELETE] + requests[BUCKET_COPY] + requests[BUCKET_PREPARE];
}

static void restore(struct trial *t, const struct drill_point *p, bool finishes)
{
    struct oracle *o = t->drill.source->oracle;
    uint64_t number = p->point->self.name.point;
    uint64_t writes = writes_of(t->drill.world);

    oracle_trace(o, "restore: point %" PRIu64, number);
    t->point = p->point;
    t->known_index = p->known_index;
    fill_bucket(&t->drill, p);
    t->damaged = sim_rng_below(&t->drill.rng, 3) == 0 ? damage_object(&t->drill, p) : NULL;
    t->opens_early = sim_rng_below(&t->drill.rng, 2) == 0;
    /* A full bucket holds up the copying, so that the records are read from the backup. */
    bool reads_origin = t->opens_early && t->damaged == NULL;
    sim_bucket_knobs(t->drill.world)->full = reads_origin;
    start(t);
    strike(t, RESTORE_PREPARING);
    if (t->drill.source->params->erase && t->damaged == NULL && sim_rng_below(&t->drill.rng, 2) == 0) {
        read_early(t);
    }
    strike(t, RESTORE_COPYING);
    await_phase(t, RESTORE_READY);
    ORACLE_CHECK(o, job_of(t)->phase == RESTORE_READY, "restore: point %" PRIu64 " fails: %s", number,
                 job_of(t)->problem);
    if (reads_origin) {
        oracle_counts(o)->restores_opened_early += restore_job_needs_origin(job_of(t));
        check(t);
        if (finishes) {
            act(t, CAIRN__NATIVE__RESTORE_ACTION__RESTORE_FINISH);
        }
        sim_bucket_knobs(t->drill.world)->full = false;
    }
    if (t->opens_early && restore_job_needs_origin(job_of(t))) {
        strike(t, RESTORE_READY);
    }
    await_segments(t);
    bool is_missing = t->damaged != NULL && sim_bucket_find(t->drill.world, t->damaged->key) == NULL;
    size_t n_removed = remove_backup(t->drill.world); /* the restored cluster stands alone */
    ORACLE_CHECK(o, n_removed + is_missing == p->n_objects, "restore: point %" PRIu64 ": the backup was changed",
                 number);
    if (job_of(t) != NULL) {
        check(t);
        act(t,
            finishes ? CAIRN__NATIVE__RESTORE_ACTION__RESTORE_FINISH : CAIRN__NATIVE__RESTORE_ACTION__RESTORE_CANCEL);
    }
    drill_await(&t->drill, replicas_agree, t, "the restored partitions are open or gone");
    if (!finishes) {
        check_undone(t);
    }
    if (!t->has_bucket) {
        ORACLE_CHECK(o, writes_of(t->drill.world) == writes, "restore: point %" PRIu64 ": the bucket was written to",
                     number);
    }
    oracle_counts(o)->restores++;
}

/* Only that of --bank lives through the whole run. */
void drill_copy_teller(struct drill_points *points, const struct fleet *c)
{
    for (const struct fleet_machine *m = c->machines; c->params->bank && m < c->machines + c->n_machines; m++) {
        if (m->kinds[0] != &client_teller) {
            continue;
        }
        const struct transfers *transfers = &((const struct teller *)m->clients[0])->transfers;
        points->teller = malloc(sizeof *points->teller);
        struct transfer *copy = calloc(transfers->n + 1, sizeof *copy);
        assert(points->teller != NULL && copy != NULL);
        memcpy(points->teller, m->clients[0], sizeof *points->teller);
        points->teller->transfers.v = memcpy(copy, transfers->v, transfers->n * sizeof *copy);
        return;
    }
}

static void restore_all(struct drill_points *points, struct fleet *source)
{
    struct trial t = {.teller = points->teller};
    size_t left = 0;

    for (size_t i = 0; i < DRILL_POINTS; i++) {
        left += points->chosen[i].point != NULL;
    }
    if (left == 0) {
        return;
    }
    sim_world_run_for(source->world, LATE_NS);
    drill_open(&t.drill, source, "restore");
    for (size_t i = 0; i < DRILL_POINTS; i++) {
        if (points->chosen[i].point != NULL) {
            left--;
            restore(&t, &points->chosen[i], left == 0);
            forget(&points->chosen[i]);
        }
    }
    fleet_free(t.drill.sim);
}

void drill_run(struct drill_points *points, struct fleet *source)
{
    assert(points->teller != NULL || !source->params->bank); /* without it, the restored offsets are not checked */
    restore_all(points, source);
    if (points->teller != NULL) {
        free(points->teller->transfers.v);
        free(points->teller);
    }
}
