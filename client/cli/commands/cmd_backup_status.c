/* cairn backup describe */
#include <inttypes.h>

#include "client/cli/cli.h"
#include "client/cli/commands/commands.h"
#include "client/cli/output/json.h"
#include "client/src/admin/admin_backup.h"
#include "proto/native/merge.h"

/* The Raft groups of __consumer_offsets have fixed ids: see METADATA_COORDINATOR_GROUP_FIRST. */
#define OFFSETS_GROUP_FIRST 64
#define OFFSETS_GROUPS 64
#define NODES_TIMEOUT_MS 2000
#define STALE_SHOWN 10

typedef Cairn__Native__BackupResponse Status;

static bool has_failed(const Status *s)
{
    return s->state == CAIRN__NATIVE__BACKUP_STATE__BACKUP_FAILING ||
           s->state == CAIRN__NATIVE__BACKUP_STATE__BACKUP_UNCLAIMED;
}

static void print_time(const Status *s, int64_t time_ms)
{
    char time[HUMAN_SIZE];
    char age[HUMAN_SIZE];

    printf("%s (%s ago)", human_utc(time_ms, time),
           human_time(s->now_ms > time_ms ? (double)(s->now_ms - time_ms) / 1000 : 0, age));
}

static void print_point(const Status *s, const char *title, const Cairn__Native__BackupPoint *point)
{
    printf("%-23s", title);
    if (point == NULL) {
        printf("none yet\n");
        return;
    }
    printf("%" PRIu64 ", ", point->number);
    print_time(s, point->time_ms);
    printf("\n");
}

static void print_stale(const Status *s)
{
    printf("\nPartitions that have no leader, or whose upload has not ended: %" PRIu32 "\n", s->stale_groups);
    for (size_t i = 0; i < s->n_stale && i < STALE_SHOWN; i++) {
        const Cairn__Native__BackupStaleGroup *g = s->stale[i];

        if (g->topic[0] != '\0') {
            printf("  %s/%" PRIu32 ": ", escaped(g->topic), g->partition);
        } else if (g->group == 0) {
            printf("  cluster metadata: ");
        } else if (g->group >= OFFSETS_GROUP_FIRST && g->group < OFFSETS_GROUP_FIRST + OFFSETS_GROUPS) {
            printf("  __consumer_offsets/%" PRIu64 ": ", g->group - OFFSETS_GROUP_FIRST);
        } else {
            printf("  a partition of a deleted topic: ");
        }
        if (g->has_data && g->fresh_ms != 0) {
            printf("backed up until ");
            print_time(s, g->fresh_ms);
        } else {
            printf(g->has_data ? "partly backed up" : "not backed up yet");
        }
        printf("\n");
    }
}

/* @cluster may be NULL. */
static bool is_down(const struct cairn_cluster_status *cluster, uint32_t node)
{
    for (size_t i = 0; cluster != NULL && i < cluster->node_count; i++) {
        if (cluster->nodes[i].node == node) {
            return !cluster->nodes[i].alive;
        }
    }
    return false;
}

static void print_nodes(const struct cli *cli, const Status *s)
{
    static const char *const titles[] = {"NODE", "UPLOADED", "WAITING", "PUTS", "OTHER-REQUESTS", "ERRORS"};
    struct table *t = table_new(titles, "rrrrrr");
    struct cairn_cluster_status *cluster = NULL;
    struct cairn_error error;

    if (cairn_admin_cluster_status(cli->client, NODES_TIMEOUT_MS, &cluster, &error) != 0) {
        (void)fprintf(stderr, "cairn: cannot tell which nodes are down, so their figures may be out of date\n");
    }
    for (size_t i = 0; i < s->n_nodes; i++) {
        const Cairn__Native__BackupNode *n = s->nodes[i];
        char cells[6][HUMAN_SIZE];

        (void)snprintf(cells[0], HUMAN_SIZE, "%" PRIu32, n->node);
        if (is_down(cluster, n->node)) {
            table_add(t, cells[0], "unknown", "unknown", "unknown", "unknown", "unknown");
            continue;
        }
        (void)snprintf(cells[3], HUMAN_SIZE, "%" PRIu64, n->puts);
        (void)snprintf(cells[4], HUMAN_SIZE, "%" PRIu64, n->other_requests);
        (void)snprintf(cells[5], HUMAN_SIZE, "%" PRIu64, n->errors);
        table_add(t, cells[0], human_bytes((double)n->bytes_written, cells[1]),
                  human_bytes((double)n->bytes_waiting, cells[2]), cells[3], cells[4], cells[5]);
    }
    printf("\n");
    table_print(t, cli);
    table_free(t);
    cairn_cluster_status_free(cluster);
    for (size_t i = 0; i < s->n_nodes; i++) {
        if (s->nodes[i]->last_error[0] != '\0') {
            printf("Last error of node %" PRIu32 ", ", s->nodes[i]->node);
            print_time(s, s->nodes[i]->last_error_ms);
            printf(": %s\n", escaped(s->nodes[i]->last_error));
        }
    }
}

static void print_verification(const Status *s)
{
    printf("%-23s", "Everything verified:");
    if (s->verified_ms != 0) {
        print_time(s, s->verified_ms);
    } else {
        printf("not yet");
    }
    if (s->verifying_since_ms != 0) {
        printf("; the present pass began at ");
        print_time(s, s->verifying_since_ms);
    }
    printf("\n");
    if (s->unreadable_objects > 0) {
        printf("%-23s%" PRIu64 "\n", "Unreadable objects:", s->unreadable_objects);
    }
    for (size_t i = 0; i < s->n_unreadable; i++) {
        printf("  %s\n", escaped(s->unreadable[i]));
    }
}

static void print_status(const struct cli *cli, const Status *s)
{
    static const char *const states[] = {"off", "starting", "running", "failing",
                                         "stopped until the bucket is claimed"};

    printf("%-23s%s\n", "Bucket:", escaped(s->url));
    printf("%-23s%s%s\n", "State:", (size_t)s->state < sizeof states / sizeof states[0] ? states[s->state] : "unknown",
           s->bucket_full ? ", and the bucket is full" : "");
    if (s->key[0] != '\0') {
        printf("%-23s%s\n", "Encryption key:", escaped(s->key));
    }
    print_point(s, "Newest complete point:", s->newest_complete);
    if (s->newest == NULL && s->newest_complete != NULL) { /* the metadata learns of a point only with the next one */
        printf("%-23s%s\n", "", "or a newer one: the backup has restarted, and has not read the bucket yet");
    }
    if (s->newest != NULL && !s->newest->complete) {
        print_point(s, "Newest point:", s->newest);
    }
    printf("%-23s%" PRIu32 " ms, at most %" PRIu32 " ms\n", "Pause of transactions:", s->pause_last_ms,
           s->pause_max_ms);
    if (s->last_error[0] != '\0') {
        printf("%-23s", "Last error:");
        print_time(s, s->last_error_ms);
        printf(": %s\n", escaped(s->last_error));
    }
    if (s->bucket_full) {
        printf("%-23s%s\n", "The bucket is full:",
               s->cannot_free_space ? "enlarge it, or delete all restore points with \"cairn backup reset\""
                                    : "older restore points are deleted as they expire");
    }
    if (s->too_large[0] != '\0') {
        printf("%-23sin an empty cluster like this one, %s\n", "Too large to restore:", escaped(s->too_large));
    }
    if (s->origin_needed_until_ms != 0) {
        char time[HUMAN_SIZE];
        printf("%-23skeep the backup that was restored until about %s: some points need its segments\n",
               "Borrowed segments:", human_utc(s->origin_needed_until_ms, time));
    }
    if (s->n_missing > 0) {
        printf("%-23s%" PRIu64 ", such as %s\n", "Missing objects:", s->missing_objects, escaped(s->missing[0]));
    }
    if (s->mirrored_topics > 0) {
        printf("%-23s%" PRIu32 "; a point may have only a part of a transaction of their source\n",
               "Mirrored topics:", s->mirrored_topics);
    }
    print_verification(s);
    if (s->stale_groups > 0) {
        print_stale(s);
    }
    print_nodes(cli, s);
}

static int run_status(struct cli *cli, const struct command *command, int argc, char **argv)
{
    struct cairn_error error;
    Status *s;
    int rv = cli_begin(cli, command, argc, argv, NULL, NULL, NULL);

    output_wrap(cli);
    if (rv >= 0) {
        return rv;
    }
    if (admin_backup(cli->client, CAIRN__NATIVE__BACKUP_ACTION__BACKUP_STATUS, cli_left_ms(cli), &s, &error) != 0) {
        return cli_fail(&error);
    }
    if (cli->json) {
        json_print(message_json(&s->base));
    } else if (s->state == CAIRN__NATIVE__BACKUP_STATE__BACKUP_OFF) {
        printf("Backups are off. To turn them on: cairn config alter bucket.url=s3://BUCKET/PREFIX\n");
    } else {
        print_status(cli, s);
    }
    rv = has_failed(s) || s->bucket_full || s->missing_objects > 0 || s->unreadable_objects > 0 ? EXIT_FAILED : EXIT_OK;
    message_free(s);
    return rv;
}

const struct command command_backup_describe = {
    .name = "backup describe",
    .summary = "Show the newest restore point, what waits for upload, and errors",
    .examples = "  cairn backup describe\n",
    .notes = "The exit code is 1 if backups are failing or have stopped, or if objects are missing or unreadable.",
    .run = run_status,
};
