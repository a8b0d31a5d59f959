/* cairn erase describe, cairn erase now: how far deleted data has left the disks and the bucket. */
#include "client/cli/commands/cmd_erase.h"

#include <inttypes.h>
#include <poll.h>
#include <string.h>
#include <sys/param.h>

#include "client/cli/cli.h"
#include "client/cli/commands/commands.h"
#include "client/cli/groups/group_print.h"
#include "client/cli/output/json.h"
#include "client/cli/topics/later_copies.h"
#include "client/src/admin_call.h"
#include "proto/api/message_json.h"
#include "proto/native/erase.pb-c.h"

#define POLL_MS 200
#define REPORT_POLLS 25 /* between two messages on what the command waits for */
/* "erase key" without --timeout gives up after so long without progress: while a node with a replica is down, ... */
#define NODE_DOWN_MAX_MS 20000
#define STALL_MAX_MS 600000 /* ... and otherwise. The copying of one partition shows no progress until it ends */
#define REQUESTS_SHOWN 20
#define BUCKET_AWAITED_MAX_MS 3600000 /* --wait leaves out a bucket that keeps its objects for longer */

typedef Cairn__Native__EraseResponse Status;

struct status_args {
    bool wait;
    uint64_t request;
    const char *until;
    bool fail_if_none;
    bool is_quiet; /* another command waits, so the status is not printed */
};

#define WAIT_ROWS 2 /* only "erase now" has these */
static const struct arg status_table[] = {
    {"wait", 'w', ARG_FLAG, offsetof(struct status_args, wait), NULL, "wait until the round is complete"},
    ARG_DEFAULT_NO_WAIT(offsetof(struct status_args, wait)),
    {"request", 0, ARG_U64, offsetof(struct status_args, request), "NUMBER",
     "only this request of \"cairn erase key\", instead of all that were accepted so far"},
    {"until", 0, ARG_TEXT, offsetof(struct status_args, until), "unreadable|disks",
     "wait until the records of the requests can no longer be read, or are gone from the disks"},
    {"fail-if-none", 0, ARG_FLAG, offsetof(struct status_args, fail_if_none), NULL,
     "with --request: exit with status 1 unless it has erased a record"},
    {0},
};

static int ask(struct cli *cli, Cairn__Native__EraseAction action, const struct status_args *args, Status **status)
{
    Cairn__Native__EraseRequest request = CAIRN__NATIVE__ERASE_REQUEST__INIT;
    struct cairn_error error;

    request.action = action;
    request.request = args->request;
    return admin_ask(cli->client, &request, cli_left_ms(cli), "erase", (void *)status, &error) == 0 ? EXIT_OK
                                                                                                    : cli_fail(&error);
}

static void print_hold(FILE *out, const char *prefix, const Cairn__Native__ErasureItem *hold, size_t n_more)
{
    (void)fputs(prefix, out);
    if (hold->node != 0) {
        (void)fprintf(out, "node %" PRIu32 ": ", hold->node);
    }
    (void)fprintf(out, "%s%s%s", escaped(hold->name), hold->name[0] != '\0' ? ": " : "", escaped(hold->text));
    if (n_more > 0) {
        (void)fprintf(out, " (and %zu more like this)", n_more);
    }
    (void)fputc('\n', out);
}

/* How many of the first @n holds have the topic and the reason of @hold. */
static size_t count_alike(const Status *s, size_t n, const Cairn__Native__ErasureItem *hold)
{
    size_t length = strcspn(hold->name, "/");
    size_t count = 0;

    for (size_t i = 0; i < n; i++) {
        count += strncmp(s->holds[i]->name, hold->name, length + 1) == 0 && strcmp(s->holds[i]->text, hold->text) == 0;
    }
    return count;
}

static void print_place(const char *place, int64_t time_ms)
{
    char time[HUMAN_SIZE];

    printf("%-10s%s%s\n", place, time_ms > 0 ? "complete for deletions before " : "no round is complete",
           time_ms > 0 ? human_utc(time_ms, time) : "");
}

/* The next round waits for the present one, or for the purge of a topic that can still be undeleted. */
static bool awaits_round(const Status *s)
{
    return s->next_round_ms != 0 && s->next_round_ms <= s->now_ms;
}

static const char *state_of(const Status *s, const Cairn__Native__ErasureResult *r)
{
    if (r->incomplete) {
        return "not all keys were accepted: repeat the command";
    }
    if (r->unreadable_ms == 0) {
        return "still readable";
    }
    if (r->records == 0 && !r->uncounted) {
        return "no record was erased";
    }
    if (r->disks_ms == 0) {
        return "no longer readable";
    }
    return s->has_bucket && r->bucket_ms != 0 ? "gone from the disks and the bucket" : "gone from the disks";
}

static void print_requests(const struct cli *cli, const Status *s)
{
    static const char *const titles[] = {"REQUEST", "ACCEPTED", "TOPIC", "KEYS", "RECORDS", "STATE", NULL};
    struct table *table = table_new(titles, "lllrrt");
    size_t first = s->n_requests > REQUESTS_SHOWN ? s->n_requests - REQUESTS_SHOWN : 0;
    char cells[4][HUMAN_SIZE];

    while (first > 0 && s->requests[first - 1]->request == s->requests[first]->request) {
        first--;
    }
    for (size_t i = first; i < s->n_requests; i++) {
        const Cairn__Native__ErasureResult *r = s->requests[i];
        (void)snprintf(cells[0], HUMAN_SIZE, "%" PRIu64, r->request);
        (void)snprintf(cells[1], HUMAN_SIZE, "%" PRIu32, r->keys);
        (void)snprintf(cells[2], HUMAN_SIZE, "%" PRIu64, r->records);
        table_add(table, cells[0], human_utc(r->accepted_ms, cells[3]), r->topic, cells[1],
                  r->unreadable_ms != 0 && !r->uncounted ? cells[2] : "-", state_of(s, r));
    }
    printf("\n");
    table_print(table, cli);
    table_free(table);
    if (first + s->requests_omitted > 0) {
        printf("and %zu older ones: see --json and --request\n", first + s->requests_omitted);
    }
}

static void print_status(const struct cli *cli, const Status *s, const char *warning)
{
    char text[HUMAN_SIZE];

    if (cli->json) {
        json_t *json = message_json(s);
        if (warning[0] != '\0') {
            (void)json_object_set_new(json, "warning", json_string(warning));
        }
        json_print(json);
        return;
    }
    printf("Deadline  %s%s\n", s->deadline_ms != 0 ? lag_duration(s->deadline_ms, text) : "none",
           s->deadline_is_default ? ", only for purged topics and erased keys" : "");
    print_place("Disks", s->disks_ms);
    if (s->has_bucket) {
        print_place("Bucket", s->bucket_ms);
    }
    print_place("once.by", s->once_ms);
    for (size_t i = 0; i < s->n_held_topics; i++) {
        printf("%s%s", i == 0 ? "Held by   " : ", ", escaped(s->held_topics[i]));
    }
    if (s->n_held_topics > 0) {
        printf(". For all other topics:\n");
        print_place("  Disks", s->other_disks_ms);
        if (s->has_bucket) {
            print_place("  Bucket", s->other_bucket_ms);
        }
        print_place("  once.by", s->other_once_ms);
    }
    if (s->round > s->disks_round || (s->has_bucket && s->round > s->bucket_round)) {
        printf("Round     %" PRIu64 ", under way since %s\n", s->round, human_utc(s->round_began_ms, text));
    }
    if (s->left_bytes > 0) {
        printf("To copy   %s\n", human_bytes((double)s->left_bytes, text));
    }
    if (s->due_ms != 0) {
        printf("Due       %s%s\n", human_utc(s->due_ms, text), s->late ? ", which is missed or at risk" : "");
    }
    if (s->next_round_ms != 0) {
        printf("Next      a round %s %s\n", awaits_round(s) ? "is due since" : "begins after",
               human_utc(s->next_round_ms, text));
    }
    if (s->keys_pending) {
        printf("Keys      %s\n", s->unreadable_index >= s->keys_index && s->n_requests > 0
                                     ? "their records are no longer readable, but some are not gone from the disks yet"
                                     : "some are waiting to be erased");
    }
    for (size_t i = 0; i < s->n_holds; i++) {
        if (count_alike(s, i, s->holds[i]) == 0) {
            print_hold(stdout, i == 0 ? "\nWaiting for:\n  " : "  ", s->holds[i],
                       count_alike(s, s->n_holds, s->holds[i]) - 1);
        }
    }
    if (s->holds_omitted > 0) {
        printf("  and %" PRIu32 " more\n", s->holds_omitted);
    }
    for (size_t i = 0; i < s->n_copies; i++) {
        (void)fputs(i == 0 ? "\nThese times cover only what was deleted in this cluster:\n" : "", stdout);
        print_hold(stdout, "  mirror ", s->copies[i], i + 1 == s->n_copies ? s->copies_omitted : 0);
    }
    if (s->n_requests > 0) {
        print_requests(cli, s);
    }
}

/* @begun is the status just after the request. A round does not cover a topic that can still be undeleted, so its time
 * counts too. The round for the hashes of keys ends with theirs on the disks, so the bucket gets time for it as well:
 * *@last_round, 0 at first, is the newest one that had begun by then. */
static bool is_complete(const Status *begun, const Status *s, uint64_t *last_round)
{
    bool awaits_bucket = s->has_bucket && s->bucket_wait_ms <= BUCKET_AWAITED_MAX_MS;
    uint64_t round = begun->round + awaits_round(begun);
    int64_t time_ms = awaits_round(begun) ? begun->next_round_ms : begun->round_began_ms;

    if (s->disks_round < round || s->disks_ms < time_ms) {
        return false;
    }
    if (*last_round == 0) {
        *last_round = s->round;
    }
    return !awaits_bucket || (s->bucket_round >= MIN(*last_round, s->disks_round) && s->bucket_ms >= time_ms);
}

/* Prints @s, and returns the exit status. */
static int conclude(struct cli *cli, const struct status_args *args, const Status *s)
{
    char warning[LATER_COPIES_TEXT_SIZE] = "";
    const char *problem = NULL;
    uint64_t records = 0;

    if (args->request != 0 || args->wait || args->until != NULL) {
        later_copies_find(cli, s, args->request != 0, warning);
    }
    print_status(cli, s, warning);
    if (warning[0] != '\0') {
        (void)fprintf(stderr, "cairn: warning: %s\n", escaped(warning));
    }
    for (size_t i = 0; args->request != 0 && i < s->n_requests; i++) {
        records += s->requests[i]->records;
        problem = s->requests[i]->incomplete ? "is incomplete: repeat \"cairn erase key\"" : problem;
    }
    if (args->request != 0 && s->n_requests == 0) {
        problem = "is not known. Older ones are in the audit log";
    } else if (problem == NULL && args->fail_if_none && records == 0) {
        problem = s->unreadable_index >= s->keys_index ? "has erased no record. Check its keys with --dry-run"
                                                       : "has erased no record yet: add --until unreadable";
    }
    if (problem != NULL) {
        (void)fprintf(stderr, "cairn: request %" PRIu64 " %s\n", args->request, problem);
    }
    return problem != NULL ? EXIT_FAILED : EXIT_OK;
}

/* NULL: there is none. */
static const Cairn__Native__ErasureItem *find_hold(const Status *s, const char *kind)
{
    for (size_t i = 0; i < s->n_holds; i++) {
        if (strcmp(s->holds[i]->kind, kind) == 0) {
            return s->holds[i];
        }
    }
    return NULL;
}

/* What keeps the records of keys readable comes before what holds up a round. */
static void report_waiting(const Status *s, const struct status_args *args)
{
    const Cairn__Native__ErasureItem *hold = find_hold(s, "keys_node");

    if (hold == NULL) {
        hold = find_hold(s, "keys");
    }
    if (hold == NULL && s->n_holds > 0) {
        hold = s->holds[0];
    }
    if (hold != NULL) {
        print_hold(stderr, "cairn: waiting: ", hold, 0);
    } else if (args->is_quiet) {
        (void)fprintf(stderr, "cairn: waiting: not all replicas have erased the records yet\n");
    }
}

struct erase_progress {
    json_t *seen; /* the holds so far, as keys */
    uint64_t last_ns;
};

/* Only a new hold is progress, so holds that come and go cannot keep the command waiting for ever. */
static bool has_stalled(struct erase_progress *progress, const Status *s)
{
    uint64_t limit_ms = find_hold(s, "keys_node") != NULL ? NODE_DOWN_MAX_MS : STALL_MAX_MS;
    char key[3 * ERRMSG_SIZE];

    for (size_t i = 0; i < s->n_holds; i++) {
        const Cairn__Native__ErasureItem *hold = s->holds[i];
        (void)snprintf(key, sizeof key, "%" PRIu32 " %s %s", hold->node, hold->name, hold->text);
        if (strncmp(hold->kind, "keys", strlen("keys")) == 0 && json_object_get(progress->seen, key) == NULL &&
            json_object_set_new_nocheck(progress->seen, key, json_true()) == 0) {
            progress->last_ns = clock_ns();
        }
    }
    return (clock_ns() - progress->last_ns) / 1000000 > limit_ms;
}

static int give_up(const Status *s, const struct status_args *args, const char *why)
{
    report_waiting(s, args);
    (void)fprintf(stderr,
                  "cairn: the erasure %s, and records may still be readable; the cluster goes on. Follow it with "
                  "\"cairn erase describe --request %" PRIu64 " --until unreadable\", and then repeat this command to "
                  "check for copies\n",
                  why, args->request);
    return EXIT_FAILED;
}

/* Without --timeout, only each response has a time limit, and "erase key" ends when nothing makes progress. */
static int await_progress(struct cli *cli, const struct status_args *args, const Status *begun)
{
    uint64_t keys_index = begun->keys_index;
    struct erase_progress progress = {json_object(), clock_ns()};
    uint64_t last_round = 0;
    char wait[HUMAN_SIZE];
    int rv = -1;

    for (unsigned polls = 1; rv < 0; polls++) {
        Status *s = NULL;
        if (!cli->timeout_given) {
            cli_answered(cli);
        }
        if (poll(&(struct pollfd){.fd = cli->stop_fd, .events = POLLIN}, 1, POLL_MS) > 0) {
            rv = EXIT_FAILED;
            break;
        }
        int asked = ask(cli, CAIRN__NATIVE__ERASE_ACTION__ERASE_STATUS, args, &s);
        if (asked != EXIT_OK) {
            rv = asked;
            break;
        }
        bool is_late = cli->timeout_given && cli_left_ms(cli) <= 3 * POLL_MS;
        bool is_stalled = has_stalled(&progress, s);
        bool is_disks = args->until != NULL && strcmp(args->until, "disks") == 0;
        /* It is UINT64_MAX while the metadata leader does not respond. */
        keys_index = args->request != 0 || keys_index == UINT64_MAX ? s->keys_index : keys_index;
        if ((!args->wait || is_complete(begun, s, &last_round)) &&
            (args->until == NULL || (is_disks ? s->disks_index : s->unreadable_index) >= keys_index)) {
            rv = args->is_quiet ? EXIT_OK : conclude(cli, args, s);
            if (args->wait && s->has_bucket && s->bucket_round < begun->round + awaits_round(begun)) {
                (void)fprintf(stderr, "cairn: only the disks are complete. The bucket needs about %s more\n",
                              lag_duration(s->bucket_wait_ms, wait));
            }
        } else if (args->is_quiet && is_late) {
            rv = give_up(s, args, "is not complete within --timeout");
        } else if (args->is_quiet && !cli->timeout_given && is_stalled) {
            rv = give_up(s, args, "makes no progress");
        } else if (is_late) {
            print_status(cli, s, "");
            (void)fprintf(stderr, "cairn: the %s is not complete within --timeout; the cluster goes on\n",
                          args->wait ? "round" : "erasure");
            rv = EXIT_FAILED;
        } else if (polls % REPORT_POLLS == 0 && (polls / REPORT_POLLS & (polls / REPORT_POLLS - 1)) == 0) {
            report_waiting(s, args); /* at doubling intervals */
        }
        message_free(s);
    }
    json_decref(progress.seen);
    return rv;
}

int erase_await_unreadable(struct cli *cli, uint64_t request, bool begins_round)
{
    const struct status_args args = {.request = request, .until = "unreadable", .is_quiet = true};
    Status *begun = NULL;

    cli_answered(cli);
    int rv = ask(cli, begins_round ? CAIRN__NATIVE__ERASE_ACTION__ERASE_NOW : CAIRN__NATIVE__ERASE_ACTION__ERASE_STATUS,
                 &args, &begun);
    if (rv == EXIT_OK) {
        rv = await_progress(cli, &args, begun);
    }
    message_free(begun);
    return rv;
}

/* As cli_begin(). */
static int begin(struct cli *cli, const struct command *command, int argc, char **argv, struct status_args *args)
{
    int rv = cli_begin(cli, command, argc, argv, args, NULL, NULL);

    output_wrap(cli);
    if (rv < 0 && args->until != NULL && strcmp(args->until, "unreadable") != 0 && strcmp(args->until, "disks") != 0) {
        return cli_usage(command, "--until must be unreadable or disks");
    }
    return rv < 0 && args->fail_if_none && args->request == 0 ? cli_usage(command, "--fail-if-none needs --request")
                                                              : rv;
}

static int run_status(struct cli *cli, const struct command *command, int argc, char **argv)
{
    struct status_args args = {0};
    Status *status = NULL;
    int rv = begin(cli, command, argc, argv, &args);

    if (rv >= 0) {
        return rv;
    }
    rv = ask(cli, CAIRN__NATIVE__ERASE_ACTION__ERASE_STATUS, &args, &status);
    if (rv == EXIT_OK) {
        rv = args.until != NULL ? await_progress(cli, &args, status) : conclude(cli, &args, status);
    }
    message_free(status);
    return rv;
}

const struct command command_erase_describe = {
    .name = "erase describe",
    .summary = "Show how far erasure has got on the disks and in the bucket, and what it waits for",
    .examples = "  cairn erase describe\n"
                "  cairn erase describe --request 481516234299 --until disks --fail-if-none\n",
    .notes =
        "The times advance with erase.deadline.ms, after a purge or an erasure of keys, and with \"cairn erase now\". "
        "The hashes "
        "of once.by stay for their window, so they have a time of their own. Each request of \"cairn erase key\" is "
        "listed with its topics and the number of erased records, which leaves out the tombstones of compacted topics "
        "and what compaction or retention had removed before.",
    .args = status_table + WAIT_ROWS,
    .run = run_status,
};

static int run_now(struct cli *cli, const struct command *command, int argc, char **argv)
{
    Status *begun = NULL;
    struct status_args args = {0};
    int rv = begin(cli, command, argc, argv, &args);

    if (rv >= 0) {
        return rv;
    }
    rv = ask(cli, CAIRN__NATIVE__ERASE_ACTION__ERASE_NOW, &args, &begun);
    if (rv == EXIT_OK && (args.wait || args.until != NULL)) {
        rv = await_progress(cli, &args, begun);
    } else if (rv == EXIT_OK && (cli->json || args.request != 0)) {
        rv = conclude(cli, &args, begun);
    } else if (rv == EXIT_OK && awaits_round(begun) && begun->next_round_ms > begun->round_began_ms) {
        printf("Round %" PRIu64 " is under way, and another follows it. To see when that is complete: cairn erase "
               "describe\n",
               begun->round);
    } else if (rv == EXIT_OK) {
        printf("Began round %" PRIu64 ". To see when it is complete: cairn erase describe\n", begun->round);
    }
    message_free(begun);
    return rv;
}

const struct command command_erase_now = {
    .name = "erase now",
    .summary = "Remove the bytes of everything that was deleted so far, as fast as possible",
    .examples = "  cairn erase now\n"
                "  cairn erase now --wait\n"
                "  cairn erase now --until unreadable\n",
    .notes = "Every node rewrites all the data that it keeps, which can take hours. The round still waits for open "
             "transactions, min.compaction.lag.ms, delete.retention.ms and backup.retention.ms. --wait waits for the "
             "disks, and also for the bucket if that keeps old objects for less than an hour. If an earlier "
             "request's round is under way, the new one begins when that is complete on the disks. The records of "
             "erased keys become unreadable without waiting for that, or for tombstones.",
    .args = status_table,
    .run = run_now,
};
