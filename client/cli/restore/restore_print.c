#include "client/cli/restore/restore_print.h"

#include <inttypes.h>
#include <string.h>

#include "client/cli/restore/restore_losses.h"
#include "client/cli/restore/restore_notes.h"
#include "proto/api/json_bytes.h"
#include "proto/base/stored_size.h"

#define ROWS_MAX 20 /* of a table for people */

static const char *phase_name(uint32_t phase)
{
    static const char *const names[] = {"planned", "preparing", "copying", "ready", "failed", "filling"};

    return phase <= PHASE_FILLING ? names[phase] : "unknown";
}

static bool was_ready(const Cairn__Native__RestoreJob *job)
{
    return job->phase == PHASE_READY || job->phase == PHASE_FILLING;
}

bool restore_needs_origin(const Cairn__Native__RestoreJob *job)
{
    return job != NULL && was_ready(job) && job->spec->resumable && job->spec->tiered &&
           job->copy_state != COPY_COMPLETE;
}

static uint64_t copied_bytes(const Cairn__Native__RestoreJob *job)
{
    uint64_t bytes = 0;

    for (size_t i = 0; i < job->n_nodes; i++) {
        bytes += job->nodes[i]->bytes;
    }
    return was_ready(job) || bytes > job->spec->disk_bytes ? job->spec->disk_bytes : bytes;
}

/* What @bytes of the records take on the disks once they are packed. */
static uint64_t stored_bytes(const Cairn__Native__RestoreSpec *spec, uint64_t bytes)
{
    return (uint64_t)stored_part((int64_t)bytes, (int64_t)(spec->disk_bytes - spec->saved_bytes),
                                 (int64_t)spec->disk_bytes);
}

static uint64_t remote_copied_bytes(const Cairn__Native__RestoreJob *job)
{
    bool is_all = (was_ready(job) && !restore_needs_origin(job)) || job->remote_copied_bytes > job->spec->remote_bytes;

    return is_all ? job->spec->remote_bytes : job->remote_copied_bytes;
}

const char *restore_progress(const Cairn__Native__RestoreJob *job, char out[RESTORE_PROGRESS_SIZE])
{
    bool counts_local = job->phase == PHASE_COPYING;
    bool counts_remote = job->phase == PHASE_FILLING || !job->spec->open_early;
    double total = (double)(counts_local * job->spec->disk_bytes) + (double)(counts_remote * job->spec->remote_bytes);
    double done = (double)(counts_local * copied_bytes(job)) + (double)(counts_remote * remote_copied_bytes(job));
    char sizes[2][HUMAN_SIZE];

    if (job->phase == PHASE_COPYING || job->phase == PHASE_FILLING) {
        (void)snprintf(out, RESTORE_PROGRESS_SIZE, "%s: %d %% (%s of %s)", phase_name(job->phase),
                       total > 0 ? (int)(100 * done / total) : 0, human_bytes(done, sizes[0]),
                       human_bytes(total, sizes[1]));
    } else {
        (void)snprintf(out, RESTORE_PROGRESS_SIZE, "%s%s", phase_name(job->phase),
                       job->phase == PHASE_PREPARING ? ": settings, group offsets and topics" : "");
    }
    return out;
}

const char *restore_problem(const Cairn__Native__RestoreJob *job)
{
    for (size_t i = 0; i < job->n_nodes && job->phase == PHASE_COPYING && job->problem[0] == '\0'; i++) {
        if (job->nodes[i]->problem[0] != '\0') {
            return job->nodes[i]->problem;
        }
    }
    return job->problem;
}

/* ---- for people ---- */

static const char *plural(uint64_t n)
{
    return n == 1 ? "" : "s";
}

void restore_print_spec(const Cairn__Native__RestoreSpec *spec)
{
    char texts[2][HUMAN_SIZE];
    char cluster[37];

    id_text(spec->cluster.data, cluster);
    printf("Backup:   %s, of cluster %s\n", escaped(spec->url), cluster);
    printf("Point:    %" PRIu64 ", from %s%s\n", spec->point->name->point, human_utc(spec->time_ms, texts[0]),
           spec->partial ? " (incomplete)" : "");
    printf("Contents: %u topic%s with %u partition%s, and the groups' offsets%s\n", spec->topic_count,
           plural(spec->topic_count), spec->partition_count, plural(spec->partition_count),
           spec->n_topics == 0 ? "; schemas, users, ACLs, quotas and group configs" : "");
    printf("Size:     %s", human_bytes((double)spec->bytes, texts[0]));
    if (spec->tiered) {
        printf(" local, %s remote", human_bytes((double)spec->remote_bytes, texts[0]));
    }
    printf("; all replicas need %s of disk space\n",
           human_bytes((double)stored_bytes(spec, spec->disk_bytes), texts[1]));
    if (spec->tiered) {
        printf("Tiered:   the remote segments are copied to this cluster's bucket%s\n",
               spec->open_early ? ", in the background once the restore is ready" : "");
    }
    for (size_t i = 0; i < spec->n_excluded; i++) {
        printf("%s%s%s", i == 0 ? "Excluded: " : "", escaped(spec->excluded[i]),
               i + 1 < spec->n_excluded ? ", " : "\n");
    }
}

static void print_hint(const Cairn__Native__RestoreJob *job)
{
    if (job->spec->resumable && job->spec->remote_bytes > 0 && !job->spec->open_early && job->phase < PHASE_READY) {
        printf("Hint:     to use the topics before their remote segments are copied, %s --open-early\n",
               job->id == 0 ? "add" : "run cairn restore resume");
    }
}

static void print_folder(const char *url, const ProtobufCBinaryData *cluster)
{
    char id[37] = "";

    if (cluster->len == CAIRN_ID_SIZE) {
        id_text(cluster->data, id);
    }
    printf("  %s/%s\n", escaped(url), id);
}

void restore_print_origins(const Cairn__Native__RestoreJob *job)
{
    char text[HUMAN_SIZE];

    if (!restore_needs_origin(job) || job->copy_state != COPY_PENDING) {
        return;
    }
    printf("\n%s of tiered records are not copied yet, and are read from the backup. Do not delete:\n",
           human_bytes((double)(job->spec->remote_bytes - remote_copied_bytes(job)), text));
    print_folder(job->spec->url, &job->spec->cluster);
    for (size_t i = 0; i < job->spec->n_inherited; i++) {
        print_folder(job->spec->inherited[i]->url, &job->spec->inherited[i]->cluster);
    }
    if (job->spec->kept_until_ms != 0) {
        printf("If the old cluster still runs, it may delete them after %s: raise its backup.retention.ms.\n",
               human_utc(job->spec->kept_until_ms, text));
    }
    if (job->phase == PHASE_FILLING) {
        printf("\"cairn restore describe --wait\" returns when they are copied.\n");
    }
    if (job->problem[0] != '\0') {
        printf("If they can never be read again, \"cairn restore resume --without-origin\" lists them as lost.\n");
    }
}

static void end_table(const struct cli *cli, struct table *t, size_t rows)
{
    printf("\n");
    table_print(t, cli);
    table_free(t);
    if (rows > ROWS_MAX) {
        printf("... and %zu more; --json lists them.\n", rows - ROWS_MAX);
    }
}

static void print_points(const struct cli *cli, const Cairn__Native__RestoreResponse *plan)
{
    static const char *const titles[] = {"POINT", "TIME", "SIZE", "STATE", ""};
    struct table *t = table_new(titles, "rlrtt");

    for (size_t i = 0; i < plan->n_points; i++) {
        const Cairn__Native__RestorePoint *p = plan->points[i];
        char cells[3][HUMAN_SIZE];
        (void)snprintf(cells[0], HUMAN_SIZE, "%" PRIu64, p->number);
        table_add(t, cells[0], human_utc(p->time_ms, cells[1]),
                  p->bytes > 0 ? human_bytes((double)p->bytes, cells[2]) : "-", p->complete ? "complete" : "incomplete",
                  p->number == plan->job->spec->point->name->point ? "chosen" : "");
    }
    end_table(cli, t, 0);
    if (plan->point_count > plan->n_points) {
        printf("The backup has %u points; --list N shows more of them.\n", plan->point_count);
    }
}

static void print_gaps(const struct cli *cli, const Cairn__Native__RestoreResponse *plan)
{
    static const char *const titles[] = {"INCOMPLETE", "PARTITION", "COMES BACK"};
    struct table *t = table_new(titles, "lrt");

    for (size_t i = 0; i < plan->n_gaps && i < ROWS_MAX; i++) {
        const Cairn__Native__RestoreGap *gap = plan->gaps[i];
        char partition[HUMAN_SIZE];
        char time[HUMAN_SIZE];
        char state[2 * HUMAN_SIZE];
        (void)snprintf(partition, sizeof partition, "%u", gap->partition);
        (void)snprintf(state, sizeof state, "as of %s", human_utc(gap->time_ms, time));
        table_add(t, gap->topic, partition, gap->time_ms == 0 ? "empty" : state);
    }
    end_table(cli, t, plan->n_gaps);
}

static void print_topics(const struct cli *cli, const Cairn__Native__RestoreResponse *r, bool restored)
{
    static const char *const titles[] = {"TOPIC", "PARTITIONS", "REPLICAS", "SIZE", "OFFSETS", "PAST RETENTION"};
    struct table *t = table_new(titles, restored ? "lrrrrr" : "lrrr");

    for (size_t i = 0; i < r->n_topics && i < ROWS_MAX; i++) {
        const Cairn__Native__RestoreTopic *topic = r->topics[i];
        char cells[5][HUMAN_SIZE];
        (void)snprintf(cells[0], HUMAN_SIZE, "%u", topic->partitions);
        (void)snprintf(cells[1], HUMAN_SIZE, "%u", topic->replicas);
        (void)snprintf(cells[3], HUMAN_SIZE, "%" PRIu64, topic->records);
        (void)snprintf(cells[4], HUMAN_SIZE, "%" PRId64, topic->expired_records);
        table_add(t, topic->name, cells[0], cells[1],
                  human_bytes((double)topic->bytes + (double)topic->remote_bytes, cells[2]), cells[3],
                  topic->expired_records < 0 ? "unknown" : cells[4]);
    }
    end_table(cli, t, r->n_topics);
}

void restore_print_plan(const struct cli *cli, const Cairn__Native__RestoreResponse *plan)
{
    restore_print_spec(plan->job->spec);
    print_hint(plan->job);
    for (size_t i = 0; i < plan->n_left_out; i++) {
        printf("%s%s%s", i == 0 ? "Not in the backup (backup.enable=false): " : "", escaped(plan->left_out[i]),
               i + 1 < plan->n_left_out ? ", " : "\n");
    }
    if (plan->n_points > 0) {
        print_points(cli, plan);
    }
    if (plan->n_topics > 0 && plan->job->id == 0) {
        print_topics(cli, plan, false);
    }
    if (plan->n_gaps > 0) {
        print_gaps(cli, plan);
    }
    restore_print_losses(cli, plan);
}

static void print_next_steps(const Cairn__Native__RestoreResponse *status)
{
    uint64_t expired = 0;

    for (size_t i = 0; i < status->n_topics; i++) {
        expired += status->topics[i]->expired_records > 0 ? (uint64_t)status->topics[i]->expired_records : 0;
    }
    printf("\nThe topics can be read. Writes, retention, compaction and retries stay off until you decide:\n"
           "  cairn restore finish    opens them for writing\n"
           "  cairn restore cancel    deletes them, and undoes the rest of the restore\n");
    if (expired > 0) {
        printf("After the finish, retention deletes %" PRIu64
               " record%s. To keep them, first raise retention.ms or retention.bytes with cairn topic alter.\n",
               expired, plural(expired));
    }
}

void restore_print_status(const struct cli *cli, const Cairn__Native__RestoreResponse *status)
{
    const Cairn__Native__RestoreJob *job = status->job;
    char progress[RESTORE_PROGRESS_SIZE];

    printf("State:    %s\n", restore_progress(job, progress));
    if (restore_problem(job)[0] != '\0') {
        printf("%s %s\n", job->phase == PHASE_FAILED ? "Cause:   " : "Waiting: ", escaped(restore_problem(job)));
    }
    print_hint(job);
    if (status->leaderless > 0) {
        printf("Waiting:  %u restored partition%s no leader now: see \"cairn cluster check\"\n", status->leaderless,
               status->leaderless == 1 ? " has" : "s have");
    }
    if (status->n_topics > 0) {
        print_topics(cli, status, true);
    }
    restore_print_losses(cli, status);
    restore_print_origins(job);
    restore_print_missing_configs(status);
    if (job->phase == PHASE_READY) {
        print_next_steps(status);
    } else if (job->phase == PHASE_FAILED && job->spec->resumable) {
        printf("\nWhat was restored so far stays until you decide:\n"
               "  cairn restore resume    goes on, once you have removed the cause\n"
               "  cairn restore cancel    deletes it. If a pack, a full copy or an older point is damaged, then "
               "restore with "
               "--skip-damaged\n");
    } else if (job->phase == PHASE_FAILED) {
        printf("\nRun \"cairn restore cancel\" to delete what was restored so far.\n");
    }
}

/* ---- JSON ---- */

static json_t *number(uint64_t n)
{
    return json_integer((json_int_t)n);
}

static void add_job(json_t *document, const Cairn__Native__RestoreJob *job)
{
    const Cairn__Native__RestoreSpec *spec = job->spec;
    json_t *nodes = json_array();
    json_t *excluded = json_array();
    char cluster[37];

    id_text(spec->cluster.data, cluster);
    for (size_t i = 0; i < spec->n_excluded; i++) {
        json_array_append_new(excluded, json_string(spec->excluded[i]));
    }
    for (size_t i = 0; i < job->n_nodes; i++) {
        const Cairn__Native__RestoreNode *n = job->nodes[i];
        json_array_append_new(nodes, json_pack("{s:o, s:o, s:b}", "node", number(n->node), "copied_bytes",
                                               number(n->bytes), "done", (int)n->done));
    }
    json_object_update_new(
        document,
        json_pack("{s:s, s:s, s:o, s:I, s:I, s:b, s:o, s:o, s:o, s:o, s:o, s:o}", "state", phase_name(job->phase),
                  "cluster_id", cluster, "point", number(spec->point->name->point), "time_ms",
                  (json_int_t)spec->time_ms, "started_ms", (json_int_t)spec->started_ms, "partial", (int)spec->partial,
                  "topic_count", number(spec->topic_count), "partition_count", number(spec->partition_count), "bytes",
                  number(spec->bytes), "disk_bytes", number(stored_bytes(spec, spec->disk_bytes)), "copied_bytes",
                  number(stored_bytes(spec, copied_bytes(job))), "nodes", nodes));
    json_object_set_new(document, "remote_bytes", number(spec->remote_bytes));
    json_object_set_new(document, "remote_copied_bytes", number(remote_copied_bytes(job)));
    json_object_set_new(document, "needs_origin", json_boolean(restore_needs_origin(job)));
    json_object_set_new(document, "excluded", excluded);
    json_text_set(document, "url", spec->url);
    json_text_set(document, "problem", restore_problem(job));
}

static json_t *topic_document(const Cairn__Native__RestoreTopic *t, bool restored)
{
    json_t *topic = json_pack("{s:s, s:o, s:o, s:o}", "name", t->name, "partitions", number(t->partitions), "replicas",
                              number(t->replicas), "bytes", number(t->bytes));

    json_object_set_new(topic, "remote_bytes", number(t->remote_bytes));
    if (restored) {
        json_object_set_new(topic, "records", number(t->records));
        json_object_set_new(topic, "expired_records",
                            t->expired_records < 0 ? json_null() : json_integer(t->expired_records));
    }
    return topic;
}

json_t *restore_document(const Cairn__Native__RestoreResponse *r)
{
    json_t *topics = json_array();
    json_t *points = json_array();
    json_t *gaps = json_array();
    json_t *left_out = json_array();
    json_t *document = json_pack("{s:s}", "state", "none");

    if (r->job != NULL) {
        add_job(document, r->job);
    }
    for (size_t i = 0; i < r->n_topics; i++) {
        json_array_append_new(topics, topic_document(r->topics[i], r->job != NULL && r->job->phase == PHASE_READY));
    }
    for (size_t i = 0; i < r->n_points; i++) {
        const Cairn__Native__RestorePoint *p = r->points[i];
        json_array_append_new(points, json_pack("{s:o, s:I, s:b, s:o}", "point", number(p->number), "time_ms",
                                                (json_int_t)p->time_ms, "complete", (int)p->complete, "bytes",
                                                number(p->bytes)));
    }
    for (size_t i = 0; i < r->n_gaps; i++) {
        const Cairn__Native__RestoreGap *gap = r->gaps[i];
        json_array_append_new(gaps,
                              json_pack("{s:s, s:o, s:o}", "topic", gap->topic, "partition", number(gap->partition),
                                        "time_ms", gap->time_ms == 0 ? json_null() : json_integer(gap->time_ms)));
    }
    for (size_t i = 0; i < r->n_left_out; i++) {
        json_array_append_new(left_out, json_string(r->left_out[i]));
    }
    json_object_update_new(document, json_pack("{s:o, s:o, s:o, s:o}", "topics", topics, "points", points, "incomplete",
                                               gaps, "left_out", left_out));
    json_object_set_new(document, "leaderless_partitions", number(r->leaderless));
    restore_add_notes(document, r);
    restore_add_losses(document, r);
    if (r->error != 0) {
        json_t *refusals = json_array();
        for (size_t i = 0; i < r->n_refusals; i++) {
            json_array_append_new(refusals, json_string(r->refusals[i]));
        }
        json_text_set(document, "refusal", r->refusal);
        json_object_set_new(document, "refusals", refusals);
    }
    return document;
}
