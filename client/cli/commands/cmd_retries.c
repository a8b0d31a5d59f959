/* cairn group retries */
#include <fnmatch.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "client/cli/commands/commands.h"
#include "client/cli/groups/queue_print.h"
#include "client/cli/groups/retry_topics.h"
#include "client/cli/groups/share_start.h"
#include "client/cli/topics/existing_topic.h"
#include "client/cli/topics/undelete_warning.h"
#include "client/src/admin/admin_config.h"

#define EVALUATION_MS 3000
#define QUEUE_OPENING_MS 3000U
#define POLL_US 20000
#define FAILED_QUEUE 1 /* QueueStatus.kind */
#define GROUP_MAX_BYTES 249
#define NAME_SIZE 320

enum { ATTEMPTS, FIRST_DELAY, LONGEST_DELAY, NUMBERS };
#define CONFIGS (2 * NUMBERS + 3)
/* While retries are off, their numbers are configs of the group GROUP:saved. Nodes of all releases store these, and no
 * group with retries can have that name. The rights on GROUP cover them. */
#define SAVED ":saved"
#define NOT_GIVEN UINT32_MAX

struct retries_args {
    uint32_t numbers[NUMBERS];
    uint32_t partitions;
    const char *order;
    bool deliver_existing;
    struct share_start start;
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
    {"from", 0, ARG_TEXT, offsetof(struct retries_args, start.from), "earliest|latest",
     "share groups: start at the beginning or at the end of the topics (earliest)"},
    {"from-group", 0, ARG_TEXT, offsetof(struct retries_args, start.from_group), "GROUP",
     "share groups: start at the offsets of this stopped consumer group; --from applies where it has none"},
    {"topic", 't', ARG_LIST, offsetof(struct retries_args, start.topics), "NAME",
     "with --from-group: take offsets from only this topic; can be given more than once"},
    {"partitions", 0, ARG_U32, offsetof(struct retries_args, partitions), "N",
     "partitions of a new GROUP.retry (default 1)"},
    {"deliver-existing", 0, ARG_FLAG, offsetof(struct retries_args, deliver_existing), NULL,
     "use an existing topic GROUP.failed or GROUP.retry, and deliver its records to the group"},
    {0},
};

struct config_changes {
    struct cairn_setting settings[CONFIGS];
    char names[CONFIGS][NAME_SIZE];
    size_t count;
};

/* @value NULL: the config stays as it is. */
static void add_change(struct config_changes *c, const char *group, const char *suffix, const char *key,
                       const char *value)
{
    if (value != NULL) {
        (void)snprintf(c->names[c->count], NAME_SIZE, "group.%s%s.%s", group, suffix, key);
        c->settings[c->count] = (struct cairn_setting){c->names[c->count], value};
        c->count++;
    }
}

/* NULL: it is not set, or @list is NULL. */
static const char *value_of(const struct cairn_config_list *list, const char *group, const char *suffix, const char *key)
{
    char name[NAME_SIZE];

    (void)snprintf(name, sizeof name, "group.%s%s.%s", group, suffix, key);
    for (size_t i = 0; list != NULL && i < list->count; i++) {
        if (list->configs[i].is_set && strcmp(list->configs[i].name, name) == 0) {
            return list->configs[i].value;
        }
    }
    return NULL;
}

static int set_configs(struct cli *cli, const char *group, bool on, const struct retries_args *a, unsigned flags,
                       struct cairn_error *error)
{
    static const char *const keys[] = {"share.delivery.count.limit", "retry.backoff.ms", "retry.backoff.max.ms"};
    struct cairn_config_list *list = NULL;
    struct config_changes changes = {0};
    char digits[NUMBERS][12];

    if (flags != CAIRN_CONFIG_DRY_RUN && admin_get_configs(cli->client, "group.", cli->timeout_ms, &list, NULL) != 0) {
        cli_warn("the configs cannot be read, so earlier attempts and delays are neither saved nor restored");
    }
    for (size_t i = 0; i < NUMBERS; i++) {
        const char *current = value_of(list, group, "", keys[i]);
        const char *saved = value_of(list, group, SAVED, keys[i]);
        const char *value = !on ? "" : current == NULL ? saved : NULL;

        (void)snprintf(digits[i], sizeof digits[i], "%u", a->numbers[i]);
        add_change(&changes, group, "", keys[i], a->numbers[i] != NOT_GIVEN ? digits[i] : value);
        if (strlen(group) + strlen(SAVED) <= GROUP_MAX_BYTES) { /* a longer name cannot have retries */
            add_change(&changes, group, SAVED, keys[i], !on ? current : saved != NULL ? "" : NULL);
        }
    }
    add_change(&changes, group, "", "share.order", a->order);
    add_change(&changes, group, "", "share.auto.offset.reset", a->start.from);
    add_change(&changes, group, "", "retries.enable", on ? "true" : "");
    int rv = cairn_admin_set_configs(cli->client, changes.settings, changes.count, flags, cli->timeout_ms, error);
    cairn_config_list_free(list);
    return rv;
}

/* A failed record is larger than it was, by its new headers. */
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
    return rv == CAIRN_ERR_TOPIC_EXISTS ? existing_topic_adopt(cli, &spec, error) : rv;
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
        warnings_flush();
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

/* Also true if the configs cannot be read. */
static bool is_configured(struct cli *cli, const char *group, const char *name)
{
    struct cairn_config_list *list = NULL;
    bool found = false;
    char key[NAME_SIZE];

    (void)snprintf(key, sizeof key, "group.%s.%s", group, name);
    if (cairn_admin_get_configs(cli->client, EVALUATION_MS, &list, NULL) != 0) {
        return true;
    }
    for (size_t i = 0; i < list->count; i++) {
        found |= list->configs[i].is_set && fnmatch(list->configs[i].name, key, FNM_NOESCAPE) == 0;
    }
    cairn_config_list_free(list);
    return found;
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

static bool chooses_start(const struct retries_args *a)
{
    return a->start.from != NULL || a->start.from_group != NULL;
}

/* libcairn's workers want to see a choice, and the nodes of 0.8.0 would start at the end. */
static int choose_start(struct cli *cli, const char *group, struct retries_args *a)
{
    Cairn__Native__DescribeQueuesResponse *m = NULL;
    struct cairn_error error;

    if (admin_describe_queues(cli->client, group, cli->timeout_ms, &m, &error) != 0) {
        return cli_fail(&error);
    }
    bool lacks_start = m->start_is_unset || !is_configured(cli, group, "share.auto.offset.reset");
    if (lacks_start && !has_share_queue(m) && ask_type(cli, group) != GROUP_CONSUMER) {
        a->start.from = "earliest";
    }
    cairn__native__describe_queues_response__free_unpacked(m, NULL);
    return EXIT_OK;
}

/* All that must be done before the configs are set, because a worker may be waiting for those. */
static int prepare(struct cli *cli, const char *group, struct retries_args *a)
{
    struct cairn_error error;

    if (set_configs(cli, group, true, a, CAIRN_CONFIG_DRY_RUN, &error) != 0) {
        return cli_fail(&error);
    }
    bool is_consumer_group = chooses_start(a) && ask_type(cli, group) == GROUP_CONSUMER;
    if (is_consumer_group && a->start.from_group != NULL) {
        fprintf(stderr, "cairn: nothing was changed: \"%s\" is a consumer group, so the share group needs another name\n",
                escaped(group));
        return EXIT_FAILED;
    }
    if (is_consumer_group) {
        cli_warn("--from has no effect on a consumer group, which follows its offsets and the auto.offset.reset of its "
                 "members");
    }
    int rv = share_start_plan(cli, &a->start);
    if (rv == EXIT_OK) {
        rv = check_existing_topics(cli, group, a);
    }
    if (rv == EXIT_OK && !chooses_start(a)) {
        rv = choose_start(cli, group, a);
    }
    if (rv != EXIT_OK) {
        return rv;
    }
    /* With one partition, a repeated report meets the first, also if the record has no key. */
    if (make_topic(cli, group, ".failed", 1, &error) != 0 || make_topic(cli, group, ".retry", a->partitions, &error) != 0) {
        return cli_fail(&error);
    }
    return share_start_apply(cli, group, &a->start);
}

static void report(struct cli *cli, const char *group, bool on, const struct retries_args *a,
                   const Cairn__Native__DescribeQueuesResponse *m)
{
    enum group_type type = m->ordered && !has_share_queue(m) ? ask_type(cli, group) : GROUP_UNKNOWN;

    if (chooses_start(a)) {
        share_start_check(&a->start, group, m);
    }
    if (cli->json) {
        json_t *document = message_json(m);
        if (type == GROUP_CONSUMER) {
            cli_warn(ORDER_HAS_NO_EFFECT);
        }
        json_object_set_new(document, "skipped", json_array()); /* scripts may read it */
        json_object_set_new(document, "warnings", json_array());
        json_print(document);
        return;
    }
    retries_print(m, type);
    if (a->start.count > 0) {
        printf("Where the group has not started yet, it starts at the offsets of group %s, which cover %zu "
               "partition%s.\n",
               escaped(a->start.from_group), a->start.count, a->start.count == 1 ? "" : "s");
    }
    (void)fflush(stdout);
    if (on && cli->terminal_err && !is_configured(cli, group, "lag.objective.seconds")) {
        (void)fprintf(stderr,
                      "To be alerted when its records are late, run: cairn config alter "
                      "group.%s.lag.objective.seconds=300\n",
                      group);
    }
}

/* @wish NULL: only show. */
static int change(struct cli *cli, const char *group, const char *wish, struct retries_args *a)
{
    bool on = wish != NULL && strcmp(wish, "on") == 0;
    Cairn__Native__DescribeQueuesResponse *m = NULL;
    struct cairn_error error;
    int status = on ? prepare(cli, group, a) : EXIT_OK;

    if (status != EXIT_OK) {
        return status;
    }
    int rv = wish == NULL ? 0 : set_configs(cli, group, on, a, 0, &error);
    rv = rv != 0 ? rv : await_rules(cli, group, wish, &m, &error);
    rv = rv != 0 || !on ? rv : make_topic(cli, m->dead_topic, "", 1, &error);
    if (rv == 0 && wish != NULL && !on) { /* the evaluation stores that the group's topics may be purged now */
        struct cairn_group_lag *lag = NULL;
        (void)cairn_admin_group_lag(cli->client, group, EVALUATION_MS, &lag, &error);
        cairn_group_lag_free(lag);
    }
    if (rv == 0 && cli->json && on) {
        await_failed_queue(cli, group, &m);
    }
    if (rv == 0) {
        report(cli, group, on, a, m);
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
    if ((chooses_start(&a) || a.start.topics.count > 0) && (wish == NULL || strcmp(wish, "on") != 0)) {
        return cli_usage(command, "--from, --from-group and --topic need on");
    }
    if (a.start.from != NULL && strcmp(a.start.from, "earliest") != 0 && strcmp(a.start.from, "latest") != 0) {
        return cli_usage(command, "--from is earliest or latest");
    }
    if (a.start.from != NULL && a.start.from_group == NULL && a.start.topics.count > 0) {
        return cli_usage(command, "--from applies to all topics of the group, so leave out --topic");
    }
    if (wish != NULL && strlen(argv[at]) > GROUP_MAX_BYTES) {
        fprintf(stderr, "cairn: the name of a group with retries has at most %d bytes\n", GROUP_MAX_BYTES);
        return EXIT_FAILED;
    }
    rv = cli_open(cli);
    if (rv == EXIT_OK) {
        rv = change(cli, argv[at], wish, &a);
    }
    share_start_close(&a.start);
    return rv;
}

const struct command command_group_retries = {
    .name = "group retries",
    .summary = "Retry a group's failed records with exponential backoff and a dead letter topic",
    .operands = "GROUP [on|off]",
    .examples = "  cairn group retries billing on\n  cairn group retries shipping on --order key --from earliest\n"
                "  cairn group retries charging on --order key --from-group old-charging --attempts 10\n"
                "  cairn group retries billing\n",
    .notes = "It works for consumer groups and share groups, even before they exist. The defaults cover a one-hour "
             "outage. With on, it creates the topics GROUP.failed, GROUP.retry and dlq.GROUP, which keep finished records for "
             "30 days. With off, the topics stay, and the attempts and delays are saved for the next on, as "
             "group.GROUP:saved.*. "
             "--from and --from-group do not move a group that has already started. "
             "To be alerted when records are late, also set group.GROUP.lag.objective.seconds.",
    .args = args,
    .run = run,
};
