/* cairn group retries */
#include <fnmatch.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "client/cli/commands/commands.h"
#include "client/cli/groups/queue_print.h"
#include "client/cli/groups/retry_topics.h"
#include "client/cli/topics/undelete_warning.h"

#define EVALUATION_MS 3000
#define QUEUE_OPENING_MS 3000U
#define POLL_US 20000
#define FAILED_QUEUE 1 /* QueueStatus.kind */
#define GROUP_MAX_BYTES 249
#define NAME_SIZE 320

enum { ATTEMPTS, FIRST_DELAY, LONGEST_DELAY, NUMBERS };
#define NOT_GIVEN UINT32_MAX

struct retries_args {
    uint32_t numbers[NUMBERS];
    uint32_t partitions;
    const char *order;
    bool deliver_existing;
};

static const struct arg args[] = {
    {"attempts", 0, ARG_U32, offsetof(struct retries_args, numbers[ATTEMPTS]), "N",
     "attempts per record (default 24)"},
    {"first-delay", 0, ARG_DURATION_MS, offsetof(struct retries_args, numbers[FIRST_DELAY]), "TIME",
     "delay after the first failure; it doubles each time (default 1s)"},
    {"longest-delay", 0, ARG_DURATION_MS, offsetof(struct retries_args, numbers[LONGEST_DELAY]), "TIME",
     "longest delay between attempts (default 5m)"},
    {"order", 0, ARG_TEXT, offsetof(struct retries_args, order), "key|partition|none",
     "share groups: deliver one record per key or partition at a time (default none)"},
    {"partitions", 0, ARG_U32, offsetof(struct retries_args, partitions), "N",
     "partitions of a new GROUP.retry (default 1)"},
    {"deliver-existing", 0, ARG_FLAG, offsetof(struct retries_args, deliver_existing), NULL,
     "use an existing topic GROUP.failed or GROUP.retry, and deliver its records to the group"},
    {0},
};

static int set_configs(struct cli *cli, const char *group, bool on, const struct retries_args *a, unsigned flags,
                       struct cairn_error *error)
{
    static const char *const keys[] = {"share.delivery.count.limit", "retry.backoff.ms", "retry.backoff.max.ms",
                                       "share.order", "retries.enable"};
    const char *values[] = {NULL, NULL, NULL, a->order, on ? "true" : ""};
    struct cairn_setting changes[NUMBERS + 2];
    char names[NUMBERS + 2][NAME_SIZE];
    char digits[NUMBERS][12];
    size_t n = 0;

    for (size_t i = 0; i < NUMBERS; i++) {
        snprintf(digits[i], sizeof digits[i], "%u", a->numbers[i]);
        values[i] = a->numbers[i] != NOT_GIVEN ? digits[i] : NULL;
    }
    for (size_t i = 0; i < NUMBERS + 2; i++) {
        snprintf(names[i], NAME_SIZE, "group.%s.%s", group, keys[i]);
        changes[n] = (struct cairn_setting){names[i], values[i]};
        n += values[i] != NULL;
    }
    return cairn_admin_set_configs(cli->client, changes, n, flags, cli->timeout_ms, error);
}

/* A failed record is larger than it was, by its new headers. A topic that exists keeps its size and retention. */
static int make_topic(struct cli *cli, const char *begin, const char *end, uint32_t partitions,
                      struct cairn_error *error)
{
    static const struct cairn_setting configs[] = {{KEEPS_FAILURES, "true"},
                                                   {"max.message.bytes", "16777216"},
                                                   {"retention.ms", "2592000000"}};
    char name[NAME_SIZE];
    struct cairn_topic_spec spec = {.name = name, .partitions = partitions, .configs = configs, .config_count = 3};
    int rv;

    snprintf(name, sizeof name, "%s%s", begin, end);
    rv = cairn_admin_create_topic(cli->client, &spec, cli->timeout_ms, error);
    if (rv == 0) {
        undelete_warn_of_new_topic(cli, name);
    }
    return rv == CAIRN_ERR_TOPIC_EXISTS ? cairn_admin_alter_topic(cli->client, name, configs, 1, cli->timeout_ms, error)
                                        : rv;
}

static int check_existing_topics(struct cli *cli, const char *group, const struct retries_args *a)
{
    static const char *const suffixes[] = {".failed", ".retry"};
    bool needs_consent = false;

    for (size_t i = 0; i < sizeof suffixes / sizeof *suffixes; i++) {
        struct existing_records found;
        int rv = retry_topic_inspect(cli, group, suffixes[i], &found);
        if (rv != EXIT_OK) {
            return rv;
        }
        if (found.text[0] != '\0') {
            cli_warn(found.text);
        }
        needs_consent |= found.needs_consent;
    }
    if (needs_consent && !a->deliver_existing) {
        fprintf(stderr, "cairn: nothing was changed. To deliver these records, add --deliver-existing. If they are "
                        "obsolete, use \"cairn topic delete-records\" first. If the topic has another purpose, the "
                        "group needs another name\n");
        return EXIT_FAILED;
    }
    return EXIT_OK;
}

/* The node that answers may not have heard of the change yet. */
static int await_rules(struct cli *cli, const char *group, const char *wish, Cairn__Native__DescribeQueuesResponse **m,
                       struct cairn_error *error)
{
    int rv;

    cli_answered(cli);
    while ((rv = admin_describe_queues(cli->client, group, cli_left_ms(cli), m, error)) == 0 && wish != NULL &&
           (*m)->retries != (strcmp(wish, "on") == 0) && cli_left_ms(cli) > 1) {
        cairn__native__describe_queues_response__free_unpacked(*m, NULL);
        *m = NULL;
    }
    return rv;
}

static bool has_failed_queue(const Cairn__Native__DescribeQueuesResponse *m)
{
    for (size_t i = 0; i < m->n_queues; i++) {
        if (m->queues[i]->kind == FAILED_QUEUE) {
            return true;
        }
    }
    return false;
}

/* The leader of GROUP.failed opens its queue a moment after the change, and the JSON should list it. Retries are on
 * even if that topic has no leader now, so this never fails. */
static void await_failed_queue(struct cli *cli, const char *group, Cairn__Native__DescribeQueuesResponse **m)
{
    uint32_t left_ms = cli_left_ms(cli);
    uint32_t spare_ms = left_ms - MIN(left_ms / 2, QUEUE_OPENING_MS);

    for (; !has_failed_queue(*m) && left_ms > spare_ms; left_ms = cli_left_ms(cli)) {
        Cairn__Native__DescribeQueuesResponse *newer = NULL;
        (void)usleep(POLL_US);
        if (admin_describe_queues(cli->client, group, left_ms - spare_ms, &newer, NULL) == 0) {
            cairn__native__describe_queues_response__free_unpacked(*m, NULL);
            *m = newer;
        }
    }
}

/* Silent if the configs cannot be read. */
static void suggest_objective(struct cli *cli, const char *group)
{
    struct cairn_config_list *list = NULL;
    bool has_objective = false;
    char key[NAME_SIZE];

    (void)snprintf(key, sizeof key, "group.%s.lag.objective.seconds", group);
    if (cairn_admin_get_configs(cli->client, EVALUATION_MS, &list, NULL) != 0) {
        return;
    }
    for (size_t i = 0; i < list->count; i++) {
        has_objective |= list->configs[i].is_set && fnmatch(list->configs[i].name, key, FNM_NOESCAPE) == 0;
    }
    if (!has_objective) {
        (void)fflush(stdout);
        (void)fprintf(stderr, "To be alerted when its records are late, run: cairn config alter %s=300\n", key);
    }
    cairn_config_list_free(list);
}

static enum group_type ask_type(struct cli *cli, const char *group)
{
    struct cairn_group_description *d = NULL;

    if (cairn_admin_describe_group(cli->client, group, EVALUATION_MS, &d, NULL) != 0) {
        return GROUP_UNKNOWN;
    }
    enum group_type type = group_type_of(d);
    cairn_group_description_free(d);
    return type;
}

/* @wish NULL: only show. */
static int change(struct cli *cli, const char *group, const char *wish, const struct retries_args *a)
{
    bool on = wish != NULL && strcmp(wish, "on") == 0;
    Cairn__Native__DescribeQueuesResponse *m = NULL;
    struct cairn_error error;
    int rv = 0;

    if (on) {
        rv = set_configs(cli, group, on, a, CAIRN_CONFIG_DRY_RUN, &error);
        int status = rv == 0 ? check_existing_topics(cli, group, a) : EXIT_OK;
        if (status != EXIT_OK) {
            return status;
        }
        /* With one partition, a repeated report meets the first, also if the record has no key. */
        rv = rv != 0 ? rv : make_topic(cli, group, ".failed", 1, &error);
        rv = rv != 0 ? rv : make_topic(cli, group, ".retry", a->partitions, &error);
    }
    rv = rv != 0 || wish == NULL ? rv : set_configs(cli, group, on, a, 0, &error);
    rv = rv != 0 ? rv : await_rules(cli, group, wish, &m, &error);
    rv = rv != 0 || !on ? rv : make_topic(cli, m->dead_topic, "", 1, &error);
    if (rv == 0 && wish != NULL && !on) { /* the evaluation stores that the group's topics may be purged now */
        struct cairn_group_lag *lag = NULL;
        (void)cairn_admin_group_lag(cli->client, group, EVALUATION_MS, &lag, &error);
        cairn_group_lag_free(lag);
    }
    if (rv == 0 && cli->json) {
        if (on) {
            await_failed_queue(cli, group, &m);
        }
        json_print(message_json(m));
    } else if (rv == 0) {
        retries_print(m, m->ordered && !has_share_queue(m) ? ask_type(cli, group) : GROUP_UNKNOWN);
        if (on && cli->terminal_err) {
            suggest_objective(cli, group);
        }
    }
    cairn__native__describe_queues_response__free_unpacked(m, NULL);
    return rv == 0 ? EXIT_OK : cli_fail(&error);
}

static int run(struct cli *cli, const struct command *command, int argc, char **argv)
{
    struct retries_args a = {.numbers = {NOT_GIVEN, NOT_GIVEN, NOT_GIVEN}, .partitions = 1};
    const char *wish;
    int at;
    int rv = cli_parse(cli, command, argc, argv, &a, &at);

    if (rv >= 0) {
        return rv;
    }
    wish = at + 1 < argc ? argv[at + 1] : NULL;
    if (at == argc || at + 2 < argc || (wish != NULL && strcmp(wish, "on") != 0 && strcmp(wish, "off") != 0)) {
        return cli_usage(command, "name a group, and then on or off");
    }
    if (wish == NULL &&
        (a.order != NULL || (a.numbers[ATTEMPTS] & a.numbers[FIRST_DELAY] & a.numbers[LONGEST_DELAY]) != NOT_GIVEN)) {
        return cli_usage(command, "to change something, add on or off");
    }
    if (wish != NULL && strlen(argv[at]) > GROUP_MAX_BYTES) {
        fprintf(stderr, "cairn: the name of a group with retries has at most %d bytes\n", GROUP_MAX_BYTES);
        return EXIT_FAILED;
    }
    rv = cli_open(cli);
    return rv != EXIT_OK ? rv : change(cli, argv[at], wish, &a);
}

const struct command command_group_retries = {
    .name = "group retries",
    .summary = "Retry a group's failed records with exponential backoff and a dead letter topic",
    .operands = "GROUP [on|off]",
    .examples = "  cairn group retries billing on\n  cairn group retries shipping on --order key --attempts 10\n"
                "  cairn group retries billing\n",
    .notes = "It works for consumer groups and share groups, even before they exist. The defaults cover a one-hour "
             "outage. With on, it creates the topics GROUP.failed, GROUP.retry and dlq.GROUP, which keep records for "
             "30 days. With off, the topics and the settings stay. "
             "To be alerted when records are late, also set group.GROUP.lag.objective.seconds.",
    .args = args,
    .run = run,
};
