/* The restore job: commands, snapshot item and digest. */
#include "node/fsm/metadata/metadata_restore_job.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/fsm/metadata/metadata_state.h"
#include "node/fsm/metadata/restore_erasures.h"
#include "proto/base/crc32c.h"
#include "proto/base/mutant.h"
#include "proto/native/state.pb-c.h"

_Static_assert(RESTORE_NODES_MAX == METADATA_MEMBERS_MAX, "each node of a cluster can report");

/* ---- reading ---- */

const struct restore_job *metadata_fsm_restore_job(const struct metadata_fsm *m)
{
    return m->restore_job;
}

const struct restore_node *restore_job_node(const struct restore_job *job, uint32_t node)
{
    for (uint32_t i = 0; i < job->n_nodes; i++) {
        if (job->nodes[i].node == node) {
            return &job->nodes[i];
        }
    }
    return NULL;
}

bool restore_job_has_topic(const struct metadata_fsm *m, const struct metadata_topic *t)
{
    return m->restore_job != NULL && t->restored_by == m->restore_job->id && m->restore_job->phase != RESTORE_FILLING;
}

static int compare_groups(const void *a, const void *b)
{
    return (*(const uint64_t *)a > *(const uint64_t *)b) - (*(const uint64_t *)a < *(const uint64_t *)b);
}

/* NULL: the job has not created @group. */
static const uint64_t *find_group(const struct restore_job *job, uint64_t group)
{
    return job->n_groups == 0 ? NULL : bsearch(&group, job->groups, job->n_groups, sizeof group, compare_groups);
}

static bool was_ready(const struct restore_job *job)
{
    return job->phase == RESTORE_READY || job->phase == RESTORE_FILLING;
}

bool restore_job_imports(const struct metadata_fsm *m, uint64_t group)
{
    const struct restore_job *job = m->restore_job;

    return job != NULL && !was_ready(job) && find_group(job, group) != NULL;
}

bool restore_job_needs_origin(const struct restore_job *job)
{
    return job != NULL && job->spec->resumable && job->spec->tiered && job->copy_state != RESTORE_COPY_COMPLETE &&
           (job->phase == RESTORE_COPYING || was_ready(job));
}

bool restore_job_lacks_segments(const struct metadata_fsm *m, uint64_t group)
{
    return restore_job_imports(m, group) ||
           (restore_job_needs_origin(m->restore_job) && find_group(m->restore_job, group) != NULL);
}

bool restore_job_reads(const struct restore_job *job, const struct uuid *cluster)
{
    bool copies = restore_job_needs_origin(job) && job->copy_state == RESTORE_COPY_PENDING;

    if (job == NULL || (job->phase >= RESTORE_READY && !copies)) {
        return false;
    }
    bool found = memcmp(job->spec->cluster.data, cluster->bytes, sizeof cluster->bytes) == 0;
    for (size_t i = 0; i < job->spec->n_inherited && !found; i++) {
        found = memcmp(job->spec->inherited[i]->cluster.data, cluster->bytes, sizeof cluster->bytes) == 0;
    }
    return found;
}

size_t restore_job_origins(const struct restore_job *job, struct point_origin out[RESTORE_ORIGINS_MAX])
{
    Cairn__Bucket__Origin backup = CAIRN__BUCKET__ORIGIN__INIT;

    backup.url = job->spec->url;
    backup.endpoint = job->spec->endpoint;
    backup.region = job->spec->region;
    backup.cluster = job->spec->cluster;
    for (size_t i = 0; i <= job->spec->n_inherited; i++) {
        (void)point_origin_decode(i == 0 ? &backup : job->spec->inherited[i - 1], &out[i]); /* see spec_is_valid() */
    }
    return 1 + job->spec->n_inherited;
}

bool restore_job_origin_groups(const struct restore_job *job, uint64_t group, uint64_t out[RESTORE_ORIGINS_MAX])
{
    const uint64_t *found = find_group(job, group);

    memset(out, 0, RESTORE_ORIGINS_MAX * sizeof *out);
    if (found == NULL) {
        return false;
    }
    size_t at = (size_t)(found - job->groups);
    out[0] = job->source_groups[at];
    for (size_t i = 0; i < job->spec->n_inherited; i++) {
        out[1 + i] = job->inherited_groups[at * job->spec->n_inherited + i];
    }
    return true;
}

const char *restore_job_exists_text(const struct restore_job *job)
{
    return job->phase == RESTORE_FILLING ? "another restore is still copying its segments: see \"cairn restore status\""
                                         : "another restore is in progress: finish or cancel it first";
}

/* ---- memory ---- */

void restore_job_free(struct metadata_fsm *m)
{
    struct restore_job *job = m->restore_job;

    if (job != NULL) {
        cairn__native__restore_spec__free_unpacked(job->spec, NULL);
        for (size_t i = 0; i < job->n_undo; i++) {
            cairn__native__restore_undo__free_unpacked(job->undo[i], NULL);
        }
        free((void *)job->undo);
        free(job->groups);
        free(job->source_groups);
        free(job->inherited_groups);
        restore_losses_free(job);
        restore_erasures_drop_keys(job);
        free(job);
        m->restore_job = NULL;
    }
}

static bool spec_is_valid(const Cairn__Native__RestoreSpec *spec)
{
    bool valid = spec != NULL && spec->cluster.len == sizeof(struct uuid) && spec->salt.len == RESTORE_SALT_SIZE &&
                 spec->point != NULL && spec->point->name != NULL &&
                 (spec->new_name[0] == '\0' || spec->n_topics == 1) && spec->n_inherited < RESTORE_ORIGINS_MAX;

    for (size_t i = 0; valid && i < spec->n_inherited; i++) {
        valid = spec->inherited[i]->cluster.len == sizeof(struct uuid);
    }
    return valid;
}

static int add_job(struct metadata_fsm *m, uint64_t id, const Cairn__Native__RestoreSpec *spec)
{
    size_t size = cairn__native__restore_spec__get_packed_size(spec);
    struct restore_job *job = calloc(1, sizeof *job);
    uint8_t *bytes = malloc(size);

    if (job != NULL && bytes != NULL) {
        job->spec = cairn__native__restore_spec__unpack(NULL, cairn__native__restore_spec__pack(spec, bytes), bytes);
    }
    free(bytes);
    if (job == NULL || job->spec == NULL) {
        free(job);
        return ERR_NOMEM;
    }
    job->id = id;
    job->phase = RESTORE_PREPARING;
    m->restore_job = job;
    return 0;
}

/* Adds @group, which is the @at-th one in the other two arrays. The job's arrays grow in powers of two. */
static int add_group(struct restore_job *job, uint64_t group, const uint64_t *source_groups,
                     const uint64_t *inherited_groups, size_t at)
{
    size_t n_inherited = job->spec->n_inherited;
    size_t n = job->n_groups;

    if ((n & (n - 1)) == 0) {
        uint64_t **arrays[] = {&job->groups, &job->source_groups, &job->inherited_groups};
        size_t widths[] = {1, 1, n_inherited};
        for (size_t i = 0; i < 3; i++) {
            uint64_t *grown = realloc(*arrays[i], (2 * n * widths[i] + RESTORE_ORIGINS_MAX) * sizeof *grown);
            if (grown == NULL) {
                return ERR_NOMEM;
            }
            *arrays[i] = grown;
        }
    }
    job->groups[n] = group;
    job->source_groups[n] = source_groups[at];
    for (size_t i = 0; i < n_inherited; i++) {
        job->inherited_groups[n * n_inherited + i] = inherited_groups[at * n_inherited + i];
    }
    job->n_groups++;
    return 0;
}

/* ---- commands ---- */

static bool is_in_phase(const struct metadata_fsm *m, uint64_t id, uint32_t phase, struct metadata_reply *reply)
{
    if (m->restore_job == NULL || m->restore_job->id != id || m->restore_job->phase != phase) {
        metadata_refuse(reply, ERR_BUSY, "the restore has moved on in the meantime");
    }
    return reply->error == 0;
}

bool restore_job_accepts(const struct metadata_fsm *m, const Cairn__Command__CreateTopic *c,
                         struct metadata_reply *reply)
{
    bool is_of_job = m->restore_job != NULL && m->restore_job->id == c->restored->job;

    if (c->restored->n_source_groups != c->n_partitions || c->mirrored != NULL ||
        (is_of_job && c->restored->n_inherited_groups != c->n_partitions * m->restore_job->spec->n_inherited)) {
        metadata_refuse(reply, ERR_INVALID, "each restored partition needs its source");
        return false;
    }
    return is_in_phase(m, c->restored->job, RESTORE_PREPARING, reply);
}

int restore_job_add_topic(struct metadata_fsm *m, struct metadata_topic *t, const Cairn__Native__RestoredTopic *from)
{
    int rv = 0;

    t->restored_by = from->job;
    for (uint32_t i = 0; i < t->n_partitions && rv == 0; i++) {
        rv = add_group(m->restore_job, t->partitions[i].group, from->source_groups, from->inherited_groups, i);
    }
    return rv;
}

/* The groups exist now, and the backup may go away. Whoever is still empty gets its log from the others. */
static void forget_founders(struct metadata_fsm *m, const struct restore_job *job)
{
    for (size_t i = 0; i < job->n_groups && !MUTANT(LATE_RESTORED_REPLICA_FOUNDS); i++) {
        struct metadata_partition *p = metadata_find_partition(m, job->groups[i]);
        for (uint32_t r = 0; p != NULL && r < p->n_replicas; r++) {
            p->replicas[r].founder = false;
            p->replicas[r].founded_as = 0;
        }
    }
}

static bool is_valid_change(const struct restore_job *job, const Cairn__Native__RestorePhase *c)
{
    if (c->from == RESTORE_READY || c->from == RESTORE_FILLING) { /* the progress of the copy */
        return c->to == c->from && job->spec->resumable && c->copy_state <= RESTORE_COPY_COMPLETE;
    }
    return c->from < RESTORE_READY && (c->to == c->from || c->to == c->from + 1 || c->to == RESTORE_FAILED) &&
           c->copy_state <= RESTORE_COPY_COMPLETE;
}

static void change_phase(struct metadata_fsm *m, const Cairn__Native__RestorePhase *c, struct metadata_reply *reply)
{
    struct restore_job *job = m->restore_job;

    if (!is_valid_change(job, c)) {
        metadata_refuse(reply, ERR_INVALID, "a restore cannot go from phase %u to %u", c->from, c->to);
        return;
    }
    if (!is_in_phase(m, job->id, c->from, reply)) {
        return;
    }
    job->phase = (enum restore_phase)c->to;
    (void)snprintf(job->problem, sizeof job->problem, "%s", c->problem);
    job->remote_copied_bytes = MAX(job->remote_copied_bytes, c->remote_copied_bytes);
    if (job->spec->resumable) {
        job->failed_in = job->phase == RESTORE_FAILED ? c->from : 0;
        job->copy_state = MAX(job->copy_state, (enum restore_copy_state)c->copy_state);
    }
    if (job->phase == RESTORE_READY && c->from != RESTORE_READY) {
        forget_founders(m, job);
        restore_erasures_drop_keys(job);
        job->has_erasures = job->has_erasures || c->has_erasures;
    }
    if (job->phase == RESTORE_FILLING && job->copy_state == RESTORE_COPY_COMPLETE) {
        restore_job_free(m);
    }
}

static void finish(struct metadata_fsm *m, uint64_t index, struct metadata_reply *reply)
{
    struct restore_job *job = m->restore_job;

    if (!was_ready(job)) {
        metadata_refuse(reply, ERR_REFUSED, "the restore %s: see \"cairn restore status\"",
                        job->phase == RESTORE_FAILED ? "has failed" : "is not complete yet");
        return;
    }
    restore_erasures_finish(m, index);
    if (restore_job_needs_origin(job) && !MUTANT(RESTORE_FORGETS_ORIGIN)) {
        job->phase = RESTORE_FILLING;
    } else {
        restore_job_free(m);
    }
}

/* Nodes that are done stay so. Work that is under way goes on, unless it must not wait for the origin any more. */
static void resume(struct restore_job *job, const Cairn__Native__RestoreResume *c, struct metadata_reply *reply)
{
    Cairn__Native__RestoreSpec *spec = job->spec;

    if (!spec->resumable) {
        metadata_refuse(reply, ERR_REFUSED,
                        "the restore began before cluster version %d: cancel it, and start it again",
                        RESTORE_RESUME_VERSION);
        return;
    }
    if (c->open_early && spec->n_inherited == POINT_ORIGINS_MAX) {
        metadata_refuse(reply, ERR_REFUSED, RESTORE_ORIGINS_TEXT);
        return;
    }
    if (job->phase >= RESTORE_READY || c->without_origin != spec->without_origin) {
        job->attempt++;
        job->problem[0] = '\0';
        job->copy_state = job->copy_state == RESTORE_COPY_COMPLETE ? RESTORE_COPY_COMPLETE : RESTORE_COPY_PENDING;
    }
    if (job->phase == RESTORE_FAILED) {
        job->phase = (enum restore_phase)job->failed_in;
        job->failed_in = 0;
    }
    spec->without_origin = c->without_origin;
    spec->open_early = spec->open_early || c->open_early;
    spec->lists_lost = spec->lists_lost || c->lists_lost || c->open_early || c->without_origin;
}

/* False: there is no room. */
static bool take_report(const struct metadata_fsm *m, struct restore_job *job, const Cairn__Native__RestoreNode *report)
{
    uint32_t i = 0;

    while (i < job->n_nodes && job->nodes[i].node != report->node) {
        i++;
    }
    for (uint32_t old = 0; i == RESTORE_NODES_MAX && old < job->n_nodes; old++) {
        if (metadata_find_node(m, job->nodes[old].node) == NULL) {
            job->nodes[old] = (struct restore_node){0};
            i = old;
        }
    }
    if (i == RESTORE_NODES_MAX) {
        return false;
    }
    struct restore_node *n = &job->nodes[i];
    job->n_nodes += i == job->n_nodes;
    if (!n->done) {
        n->node = report->node;
        n->done = report->done;
        n->bytes = report->done && n->bytes > report->bytes ? n->bytes : report->bytes;
        (void)snprintf(n->problem, sizeof n->problem, "%s", report->problem);
    }
    return true;
}

static int start(struct metadata_fsm *m, const Cairn__Native__RestoreSpec *spec, uint64_t index,
                 struct metadata_reply *reply)
{
    if (!spec_is_valid(spec)) {
        metadata_refuse(reply, ERR_INVALID, "a restore needs a cluster and a restore point");
        return 0;
    }
    if (m->restore_job != NULL) {
        metadata_refuse(reply, ERR_EXISTS, "%s", restore_job_exists_text(m->restore_job));
        return 0;
    }
    return add_job(m, index, spec);
}

/* reply->value is 1 if no settings of the job stay. */
static int cancel(struct metadata_fsm *m, const Cairn__Native__ChangeRestore *c, uint64_t index,
                  struct metadata_reply *reply)
{
    if (m->restore_job->phase == RESTORE_FILLING) {
        metadata_refuse(reply, ERR_REFUSED, RESTORE_FILLING_TEXT);
        return 0;
    }
    bool removes_settings = m->restore_job->spec->undoable && !c->keep_settings;
    int rv = removes_settings && !MUTANT(RESTORE_CANCEL_KEEPS_SETTINGS) ? restore_undo_all(m, index) : 0;

    reply->value = removes_settings;
    restore_erasures_cancel(m, index);
    restore_job_free(m);
    return rv != 0 ? rv : metadata_purge_restored_topics(m, c->id);
}

static int add_erasures(struct metadata_fsm *m, const Cairn__Native__ChangeRestore *c, uint64_t index,
                        struct metadata_reply *reply)
{
    if (!is_in_phase(m, c->id, RESTORE_PREPARING, reply)) {
        return 0;
    }
    if (c->change_case == CAIRN__NATIVE__CHANGE_RESTORE__CHANGE_ERASURES) {
        return restore_erasures_add(m, c->erasures, index);
    }
    return restore_erasures_add_keys(m->restore_job, c->erasure_keys);
}

static bool is_result(const Cairn__Native__ChangeRestore *c)
{
    return c->change_case == CAIRN__NATIVE__CHANGE_RESTORE__CHANGE_PHASE ||
           c->change_case == CAIRN__NATIVE__CHANGE_RESTORE__CHANGE_REPORT ||
           c->change_case == CAIRN__NATIVE__CHANGE_RESTORE__CHANGE_LOSSES;
}

int metadata_apply_change_restore(struct metadata_fsm *m, const Cairn__Command__MetadataCommand *command,
                                  uint64_t index, struct metadata_reply *reply)
{
    const Cairn__Native__ChangeRestore *c = command->change_restore;

    if (c->change_case == CAIRN__NATIVE__CHANGE_RESTORE__CHANGE_START) {
        return start(m, c->start, index, reply);
    }
    if (m->restore_job == NULL || m->restore_job->id != c->id) {
        metadata_refuse(reply, ERR_NOT_FOUND, "no restore is in progress");
        return 0;
    }
    if (is_result(c) && c->attempt != m->restore_job->attempt) {
        metadata_refuse(reply, ERR_BUSY, "the restore was resumed in the meantime");
        return 0;
    }
    switch (c->change_case) {
    case CAIRN__NATIVE__CHANGE_RESTORE__CHANGE_PHASE:
        change_phase(m, c->phase, reply);
        return 0;
    case CAIRN__NATIVE__CHANGE_RESTORE__CHANGE_REPORT:
        if (is_in_phase(m, c->id, RESTORE_COPYING, reply) && !take_report(m, m->restore_job, c->report)) {
            metadata_refuse(reply, ERR_BUSY, "too many nodes have reported");
        }
        return 0;
    case CAIRN__NATIVE__CHANGE_RESTORE__CHANGE_SUBJECT:
        if (!is_in_phase(m, c->id, RESTORE_PREPARING, reply)) {
            return 0;
        }
        return restore_undo_merge_subject(m, c->subject, index, reply);
    case CAIRN__NATIVE__CHANGE_RESTORE__CHANGE_ERASURE_KEYS:
    case CAIRN__NATIVE__CHANGE_RESTORE__CHANGE_ERASURES:
        return add_erasures(m, c, index, reply);
    case CAIRN__NATIVE__CHANGE_RESTORE__CHANGE_FINISH:
        finish(m, index, reply);
        return 0;
    case CAIRN__NATIVE__CHANGE_RESTORE__CHANGE_LOSSES:
        return restore_losses_report(m->restore_job, c->losses, index, reply);
    case CAIRN__NATIVE__CHANGE_RESTORE__CHANGE_RESUME:
        resume(m->restore_job, c->resume, reply);
        return 0;
    case CAIRN__NATIVE__CHANGE_RESTORE__CHANGE_ACCEPT_LOSS:
        restore_losses_accept(m->restore_job, c->accept_loss, index, reply);
        return 0;
    case CAIRN__NATIVE__CHANGE_RESTORE__CHANGE_CANCEL:
        return cancel(m, c, index, reply);
    default:
        metadata_refuse(reply, ERR_INVALID, "not a known change of a restore");
        return 0;
    }
}

/* ---- snapshots and digest ---- */

Cairn__Native__RestoreJob *restore_job_encode(const struct restore_job *job, struct restore_job_message *out)
{
    cairn__native__restore_job__init(&out->job);
    for (uint32_t i = 0; i < job->n_nodes; i++) {
        cairn__native__restore_node__init(&out->nodes[i]);
        out->nodes[i].node = job->nodes[i].node;
        out->nodes[i].bytes = job->nodes[i].bytes;
        out->nodes[i].done = job->nodes[i].done;
        out->nodes[i].problem = (char *)(uintptr_t)job->nodes[i].problem;
        out->pointers[i] = &out->nodes[i];
    }
    out->job.id = job->id;
    out->job.spec = job->spec;
    out->job.phase = job->phase;
    out->job.problem = (char *)(uintptr_t)job->problem;
    out->job.remote_copied_bytes = job->remote_copied_bytes;
    out->job.nodes = out->pointers;
    out->job.n_nodes = job->n_nodes;
    out->job.groups = job->groups;
    out->job.source_groups = job->source_groups;
    out->job.n_groups = out->job.n_source_groups = job->n_groups;
    out->job.inherited_groups = job->inherited_groups;
    out->job.n_inherited_groups = job->n_groups * job->spec->n_inherited;
    out->job.attempt = job->attempt;
    out->job.failed_in = job->failed_in;
    out->job.copy_state = job->copy_state;
    out->job.losses = job->losses;
    out->job.n_losses = job->n_losses;
    out->job.has_all_cuts = job->has_all_cuts;
    out->job.lost_segments = job->lost_segments;
    out->job.losses_index = job->losses_index;
    out->job.has_erasures = job->has_erasures;
    return &out->job;
}

/* Item 0 is the job, and its undo records and its keys follow. */
int restore_job_put(const struct metadata_fsm *m, struct snapshot *s, bool *done)
{
    Cairn__State__MetadataItem item = CAIRN__STATE__METADATA_ITEM__INIT;
    struct restore_job_message message;

    *done = m->restore_job == NULL || s->i > m->restore_job->n_undo + m->restore_job->n_keys;
    if (*done) {
        return 0;
    }
    if (s->i == 0) {
        item.kind_case = CAIRN__STATE__METADATA_ITEM__KIND_RESTORE_JOB;
        item.restore_job = restore_job_encode(m->restore_job, &message);
    } else if (s->i <= m->restore_job->n_undo) {
        item.kind_case = CAIRN__STATE__METADATA_ITEM__KIND_RESTORE_UNDO;
        item.restore_undo = m->restore_job->undo[s->i - 1];
    } else {
        item.kind_case = CAIRN__STATE__METADATA_ITEM__KIND_RESTORE_KEYS;
        item.restore_keys = m->restore_job->keys[s->i - 1 - m->restore_job->n_undo];
    }
    int rv = snapshot_put(s, &item.base);
    s->i += rv == 0;
    return rv;
}

int restore_job_take(struct metadata_fsm *m, const Cairn__Native__RestoreJob *from)
{
    if (m->restore_job != NULL || from->id == 0 || !spec_is_valid(from->spec) || from->phase < RESTORE_PREPARING ||
        from->phase > RESTORE_FILLING || from->n_nodes > RESTORE_NODES_MAX || from->n_groups != from->n_source_groups ||
        from->n_inherited_groups != from->n_groups * from->spec->n_inherited || from->failed_in > RESTORE_COPYING ||
        (from->failed_in != 0) != (from->spec->resumable && from->phase == RESTORE_FAILED) ||
        from->copy_state > RESTORE_COPY_COMPLETE) {
        return ERR_MALFORMED;
    }
    int rv = add_job(m, from->id, from->spec);
    if (rv != 0) {
        return rv;
    }
    struct restore_job *job = m->restore_job;
    job->phase = (enum restore_phase)from->phase;
    job->remote_copied_bytes = from->remote_copied_bytes;
    job->attempt = from->attempt;
    job->failed_in = from->failed_in;
    job->has_erasures = from->has_erasures;
    job->copy_state = (enum restore_copy_state)from->copy_state;
    (void)snprintf(job->problem, sizeof job->problem, "%s", from->problem);
    for (size_t i = 0; i < from->n_nodes; i++) {
        (void)take_report(m, job, from->nodes[i]);
    }
    for (size_t i = 0; i < from->n_groups && rv == 0; i++) {
        rv = add_group(job, from->groups[i], from->source_groups, from->inherited_groups, i);
    }
    return rv != 0 ? rv : restore_losses_take(job, from);
}

struct digest_buffer {
    ProtobufCBuffer base;
    uint32_t crc;
};

static void digest_append(ProtobufCBuffer *buffer, size_t size, const uint8_t *bytes)
{
    struct digest_buffer *digest = container_of(buffer, struct digest_buffer, base);

    digest->crc = size == 0 ? digest->crc : crc32c(digest->crc, bytes, size);
}

uint32_t restore_job_digest(const struct metadata_fsm *m, uint32_t crc)
{
    struct digest_buffer digest = {{digest_append}, crc};
    struct restore_job_message message;

    if (m->restore_job != NULL) {
        cairn__native__restore_job__pack_to_buffer(restore_job_encode(m->restore_job, &message), &digest.base);
        for (size_t i = 0; i < m->restore_job->n_undo; i++) {
            cairn__native__restore_undo__pack_to_buffer(m->restore_job->undo[i], &digest.base);
        }
        for (size_t i = 0; i < m->restore_job->n_keys; i++) {
            cairn__native__erasure_keys__pack_to_buffer(m->restore_job->keys[i], &digest.base);
        }
    }
    return digest.crc;
}
