/* cairn dead list, describe, redrive and discard */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "client/cli/cluster/own_rights.h"
#include "client/cli/commands/commands.h"
#include "client/cli/groups/group_print.h"
#include "client/cli/groups/queue_print.h"
#include "client/cli/parser/times.h"
#include "client/cli/records/coded.h"
#include "client/src/admin_call.h"
#include "proto/native/merge.h"
#include "proto/schema/schema_id.h"

#define VALUE_MAX_BYTES (512u << 10)
#define POLL_MS 50
#define TOPIC_SIZE 250
#define KIND_DEAD 2              /* QueueStatus.kind */
enum { LIST, REDRIVE, DISCARD }; /* DeadLettersRequest.action */

struct dead_args {
    char *reason, *key, *topic, *since, *until, *letter, *avro_bytes;
    uint64_t limit;
    bool dry_run, yes, schema;
};

/* Each command takes the options from some row on. */
static const struct arg args[] = {
    {"yes", 'y', ARG_FLAG, offsetof(struct dead_args, yes), NULL, "do not ask for confirmation"},
    {"dry-run", 0, ARG_FLAG, offsetof(struct dead_args, dry_run), NULL, "only list the dead letters"},
    {"reason", 0, ARG_TEXT, offsetof(struct dead_args, reason), "TEXT", "only those whose reason contains this"},
    {"key", 0, ARG_TEXT, offsetof(struct dead_args, key), "KEY", "only those with this key"},
    {"topic", 0, ARG_TEXT, offsetof(struct dead_args, topic), "NAME", "only those that came from this topic"},
    {"time", 0, ARG_TEXT, offsetof(struct dead_args, since), "TIME",
     "last failure at this time or later: 2026-03-01T12:00:00Z, or an age: -15m, -2h, -7d"},
    {"until", 0, ARG_TEXT, offsetof(struct dead_args, until), "TIME", "last failure before this time"},
    {"letter", 0, ARG_TEXT, offsetof(struct dead_args, letter), "P/OFFSET",
     "only this dead letter, as shown by dead list"},
    {"limit", 0, ARG_U64, offsetof(struct dead_args, limit), "N", "at most this many, oldest first"},
    {"schema", 's', ARG_FLAG, offsetof(struct dead_args, schema), NULL,
     "show keys and values that were written with a schema as JSON, and let --key match that form"},
    ARG_AVRO_BYTES(struct dead_args, avro_bytes),
    {0},
};

struct search {
    struct dead_args args;
    Cairn__Native__DeadLettersRequest request;
    Cairn__Native__DeadLetterCursor from;
    char letter_topic[TOPIC_SIZE]; /* of --letter; empty: the group's present dead-letter topic */
    const char *previous_topic;    /* that is being searched; NULL: the present one is */
    struct table *table; /* one of these two, or neither */
    json_t *json;
    uint64_t count;
    uint64_t duplicates;
    uint64_t undecoded;
    char first_undecoded[ERRMSG_SIZE];
    char warning[ERRMSG_SIZE];
    bool has_schemas; /* a letter that was printed as it is stored names one */
};

static int parse_filter(const struct command *command, struct search *s)
{
    const struct dead_args *a = &s->args;
    enum avro_bytes form;
    char more;

    if (coded_parse_avro_bytes(command, a->avro_bytes, &form) != EXIT_OK) {
        return EXIT_USAGE;
    }
    if ((a->since != NULL && cli_time_or_age(command, "time", a->since, &s->request.since_ms) != EXIT_OK) ||
        (a->until != NULL && cli_time_or_age(command, "until", a->until, &s->request.until_ms) != EXIT_OK)) {
        return EXIT_USAGE;
    }
    const char *place = a->letter;
    if (place != NULL && strchr(place, '/') != strrchr(place, '/')) {
        snprintf(s->letter_topic, sizeof s->letter_topic, "%.*s", (int)strcspn(place, "/"), place);
        place = strchr(place, '/') + 1;
    }
    if (place != NULL &&
        (sscanf(place, "%9u/%18" SCNd64 "%c", &s->from.partition, &s->from.offset, &more) != 2 ||
         s->from.offset < 0)) {
        return cli_usage(command, "--letter is a partition and an offset, like 0/17");
    }
    if ((a->key != NULL && a->key[0] == '\0') || (a->reason != NULL && a->reason[0] == '\0') ||
        (a->topic != NULL && a->topic[0] == '\0')) {
        return cli_usage(command, "an empty --key, --reason or --topic would match all letters: leave it out for that");
    }
    s->request.until_ms = a->until != NULL && s->request.until_ms <= 0 ? 1 : s->request.until_ms;
    s->from.end_offset = a->letter != NULL ? s->from.offset + 1 : 0;
    s->request.from = &s->from;
    s->args.schema |= a->avro_bytes != NULL;
    s->request.schema = a->schema;
    s->request.avro_bytes = a->avro_bytes;
    s->request.reason = a->reason;
    s->request.topic = a->topic;
    s->request.key = (ProtobufCBinaryData){a->key != NULL ? strlen(a->key) : 0, (uint8_t *)a->key};
    return EXIT_OK;
}

/* With @as_text, UTF-8 stays readable. */
static void print_bytes(ProtobufCBinaryData bytes, bool as_text)
{
    char *text = as_text && bytes.len > 0 ? strndup((const char *)bytes.data, bytes.len) : NULL;
    char byte[PRINTABLE_SIZE];

    if (text != NULL && strlen(text) == bytes.len) {
        fputs(escaped(text), stdout);
    } else {
        for (size_t i = 0; i < bytes.len; i++) {
            fputs(printable(bytes.data + i, 1, byte), stdout);
        }
    }
    free(text);
}

static bool names_schema(const Cairn__Native__DeadLetter *l)
{
    struct schema_payload p;
    bool named = (schema_payload_read(l->key.data, l->key.len, NULL, 0, true, &p) && !p.may_be_plain) ||
                 schema_payload_read(l->value.data, l->value.len, NULL, 0, false, &p);

    for (size_t i = 0; i < l->n_headers; i++) {
        named |= schema_id_is_header(l->headers[i]->name.data, l->headers[i]->name.len, false);
    }
    return named;
}

/* As --letter takes it. A letter in a previous dead-letter topic has that topic in front. */
static const char *letter_id(const struct search *s, const Cairn__Native__DeadLetter *l, char out[TOPIC_SIZE + 40])
{
    const char *topic = s->previous_topic != NULL ? s->previous_topic : "";

    snprintf(out, TOPIC_SIZE + 40, "%s%s%u/%" PRId64, topic, topic[0] != '\0' ? "/" : "", l->partition, l->offset);
    return out;
}

static void print_whole(const Cairn__Native__DeadLetter *l, const char *id, bool schema)
{
    char name[PRINTABLE_SIZE];
    char text[PRINTABLE_SIZE];

    printf("Letter %s\n  key: ", id);
    if (schema) {
        print_bytes(l->key, true);
    }
    puts(schema ? "" : printable(l->key.data, l->key.len, text));
    for (size_t i = 0; i < l->n_headers; i++) {
        const Cairn__Native__DeadLetterHeader *h = l->headers[i];
        printf("  %s: ", printable(h->name.data, h->name.len, name));
        print_bytes(h->value, false);
        putchar('\n');
    }
    fputs(l->value_size < 0 ? "  no value" : "  value: ", stdout);
    print_bytes(l->value, schema);
    puts(l->value_size > (int32_t)l->value.len ? "... (cairn consume shows all of it)" : "");
}

static void add_row(struct table *t, const Cairn__Native__DeadLetter *l, const char *id)
{
    char when[32] = "", origin[PRINTABLE_SIZE + 40], attempts[12], key[PRINTABLE_SIZE], text[PRINTABLE_SIZE];
    struct tm tm;

    if (gmtime_r(&(time_t){l->last_failure_ms / 1000}, &tm) != NULL) {
        strftime(when, sizeof when, "%Y-%m-%dT%H:%M:%SZ", &tm);
    }
    snprintf(origin, sizeof origin, "%s/%d/%" PRId64, printable(l->original_topic, strlen(l->original_topic), text),
             l->original_partition, l->original_offset);
    snprintf(attempts, sizeof attempts, "%u", l->attempts);
    table_add(t, id, when, origin, attempts, printable(l->key.data, l->key.len, key),
              printable(l->reason, strlen(l->reason), text));
}

static int go_through(struct cli *cli, struct search *s)
{
    int rv = EXIT_OK;

    for (bool more = true; more && s->count < s->args.limit && !cli_interrupted(cli);) {
        Cairn__Native__DeadLettersResponse *m;
        struct cairn_error error;

        cli_answered(cli);
        s->request.max_letters = s->args.limit - s->count < UINT32_MAX ? (uint32_t)(s->args.limit - s->count) : 0;
        if (admin_ask(cli->client, &s->request, cli_left_ms(cli), "dead letters", &m, &error) != 0) {
            rv = cli_fail(&error);
            if (error.code == CAIRN_ERR_UNKNOWN_OUTCOME) {
                (void)fprintf(stderr, "cairn: the request may have taken effect. To find out: cairn dead list %s\n",
                              escaped(s->request.group));
            }
            return rv;
        }
        if (m->undecoded > 0 && s->undecoded == 0) {
            snprintf(s->first_undecoded, sizeof s->first_undecoded, "%s", m->first_undecoded);
        }
        s->undecoded += m->undecoded;
        s->duplicates += m->duplicates;
        if (m->warning[0] != '\0') {
            snprintf(s->warning, sizeof s->warning, "%s", m->warning);
        }
        for (size_t i = 0; i < m->n_letters; i++, s->count++) {
            char id[TOPIC_SIZE + 40];

            s->has_schemas |= !s->args.schema && s->json == NULL && names_schema(m->letters[i]);
            if (s->json != NULL) {
                json_t *letter = message_json(m->letters[i]);
                json_object_set_new(letter, "letter", json_string(letter_id(s, m->letters[i], id)));
                json_array_append_new(s->json, letter);
            } else if (s->table != NULL) {
                add_row(s->table, m->letters[i], letter_id(s, m->letters[i], id));
            } else if (s->request.action == LIST) {
                print_whole(m->letters[i], letter_id(s, m->letters[i], id), s->args.schema);
            }
        }
        more = rv == EXIT_OK && m->next != NULL && s->args.letter == NULL;
        if (more) {
            s->from.partition = m->next->partition;
            s->from.offset = m->next->offset;
            s->from.end_offset = m->next->end_offset;
        }
        cairn__native__dead_letters_response__free_unpacked(m, NULL);
    }
    return rv;
}

/* The group's previous dead-letter topics come first, because their letters are older. */
static int go_through_topics(struct cli *cli, struct search *s)
{
    const Cairn__Native__DeadLetterCursor from = s->from;
    Cairn__Native__DescribeQueuesResponse *m;
    struct cairn_error error;
    bool found = false;
    int rv = EXIT_OK;

    if (s->args.letter != NULL && s->letter_topic[0] == '\0') {
        return go_through(cli, s);
    }
    if (admin_describe_queues(cli->client, s->request.group, cli_left_ms(cli), &m, &error) != 0) {
        rv = s->args.letter != NULL ? cli_fail(&error) : go_through(cli, s);
        if (rv == EXIT_OK) {
            fprintf(stderr, "cairn: warning: previous dead-letter topics were not searched: %s\n", escaped(error.text));
        }
        return rv;
    }
    char *const present = s->request.dead_topic;
    for (size_t i = 0; i < m->n_previous_dead_topics; i++) {
        if (s->args.letter == NULL || strcmp(s->letter_topic, m->previous_dead_topics[i]) == 0) {
            s->previous_topic = s->request.dead_topic = m->previous_dead_topics[i];
            int result = go_through(cli, s);
            rv = rv == EXIT_OK ? result : rv;
            s->from = from;
            found = true;
        }
    }
    s->previous_topic = NULL;
    s->request.dead_topic = found && s->args.dry_run ? m->dead_topic : present; /* so it lists no record again */
    if (s->args.letter != NULL ? strcmp(s->letter_topic, m->dead_topic) == 0 : !found || m->dead_topic[0] != '\0') {
        int result = go_through(cli, s);
        rv = rv == EXIT_OK ? result : rv;
    }
    s->request.dead_topic = present;
    message_free(m);
    return rv;
}

/* @m is from before the redrive, whose own records count as retries afterwards. NULL: the cluster did not answer. */
static void warn_of_account(const Cairn__Native__GroupLagResponse *m, const char *group)
{
    const Cairn__Native__GroupLag *lag = m != NULL ? m->groups[0] : NULL;
    int64_t retrying = lag != NULL && lag->account != NULL ? lag->account->retrying_records : 0;

    if (retrying > 0) {
        fprintf(stderr,
                "cairn: warning: the group already has %" PRId64 " waiting retr%s. If it was rewound, a record whose "
                "retry is already in %s.retry is delivered twice\n",
                retrying, retrying == 1 ? "y" : "ies", escaped(group));
    } else if (lag == NULL || (lag->account != NULL && !lag->account->complete)) {
        cli_warn_on_stderr("not all waiting retries could be counted. If the group was rewound, a record can have both a retry "
                 "and a dead letter, and is then delivered twice");
    }
    if (lag != NULL && (lag->error == CAIRN_ERR_GROUP_NOT_FOUND || (lag->account != NULL && !lag->account->retry_topic_read))) {
        fprintf(stderr,
                "cairn: warning: nobody reads %s.retry now. Redriven records wait there until a member of the group "
                "subscribes to it and may read it\n",
                escaped(group));
    }
}

static void tell_schemas(const struct search *s)
{
    (void)fflush(stdout);
    if (s->undecoded > 0) {
        fprintf(stderr, "cairn: warning: %" PRIu64 " dead letter%s could not be decoded, such as %s\n", s->undecoded,
                s->undecoded == 1 ? "" : "s", escaped(s->first_undecoded));
    }
    if (s->warning[0] != '\0') {
        fprintf(stderr, "cairn: warning: %s\n", escaped(s->warning));
    }
    if (s->has_schemas && s->request.action == LIST) {
        fprintf(stderr, "Some keys or values were written with a schema. To show them as JSON, add --schema.\n");
    }
}

/* How many redriven letters have not arrived yet. False: @error says why that is not known. */
static bool count_leaving(struct cli *cli, const char *group, uint64_t *leaving, struct cairn_error *error)
{
    Cairn__Native__DescribeQueuesResponse *m;

    if (admin_describe_queues(cli->client, group, cli_left_ms(cli), &m, error) != 0) {
        return false;
    }
    *leaving = 0;
    for (size_t i = 0; i < m->n_queues; i++) {
        const Cairn__Native__QueueStatus *q = m->queues[i];
        *leaving += q->kind != KIND_DEAD ? 0 : q->leaving + (q->leader_epoch == 0); /* a follower may be behind */
    }
    cairn__native__describe_queues_response__free_unpacked(m, NULL);
    return true;
}

/* Until a letter has arrived, its only copy is in the topic of the dead letters. */
static int await_arrival(struct cli *cli, const char *group)
{
    uint64_t least = UINT64_MAX;
    struct cairn_error error;
    uint64_t leaving;

    cli_answered(cli);
    while (cli_left_ms(cli) > 2 * POLL_MS && !cli_interrupted(cli)) {
        if (!count_leaving(cli, group, &leaving, &error)) {
            (void)cli_fail(&error);
            break;
        }
        if (leaving == 0) {
            return EXIT_OK;
        }
        if (leaving < least) {
            least = leaving;
            cli_answered(cli);
        }
        usleep(POLL_MS * 1000);
    }
    fprintf(stderr, "cairn: letters may still be on their way. They arrive by themselves, so keep their topic until "
                    "\"cairn group describe %s\" shows none as LEAVING\n", escaped(group));
    return EXIT_FAILED;
}

static int search(struct cli *cli, struct search *s, uint32_t action)
{
    static const char *const titles[] = {"LETTER", "LAST FAILURE", "ORIGIN", "ATTEMPTS", "KEY", "REASON"};
    static const char *const results[] = {"open", "redriven", "discarded"};
    Cairn__Native__GroupLagResponse *before = action == REDRIVE ? account_ask(cli, s->request.group) : NULL;
    int rv;

    cli_answered(cli);
    s->request.action = action;
    s->request.dry_run = s->args.dry_run;
    s->json = cli->json ? json_array() : NULL;
    if (!cli->json && s->request.max_value_bytes == 0 && (action == LIST || s->args.dry_run)) {
        s->table = table_new(titles, "lllrlt");
    }
    rv = go_through_topics(cli, s);
    if (rv == EXIT_OK && action == REDRIVE && !s->args.dry_run) {
        rv = await_arrival(cli, s->request.group);
    }
    if (action == REDRIVE && s->count > 0) {
        warn_of_account(before, s->request.group);
    }
    message_free(before);
    cli_limit(0);
    if (s->table != NULL && s->count > 0) {
        table_print(s->table, cli);
    }
    if (s->table != NULL) {
        table_free(s->table);
    }
    if (rv != EXIT_OK && s->count == 0) {
        json_decref(s->json);
    } else if (cli->json) {
        json_print(json_pack("{so sb sI}", "letters", s->json, "changed", action != LIST && !s->args.dry_run,
                             "duplicates", (json_int_t)s->duplicates));
    } else {
        printf("%" PRIu64 " dead letter%s %s%s.\n", s->count, s->count == 1 ? "" : "s",
               s->args.dry_run ? "would be " : "", results[action]);
        if (s->duplicates > 0) {
            printf("%" PRIu64 " more letter%s of the same records %sclosed without a second delivery.\n", s->duplicates,
                   s->duplicates == 1 ? "" : "s", s->args.dry_run ? "would be " : "");
        }
    }
    if (rv == EXIT_OK && cli->command == &command_dead_list && s->args.letter == NULL) {
        own_rights_warn_of_list(cli, "describe", "topic"); /* the group's previous dead-letter topics */
    }
    tell_schemas(s);
    return rv;
}

static int run(struct cli *cli, const struct command *command, int argc, char **argv)
{
    uint32_t action = command == &command_dead_redrive ? REDRIVE : command == &command_dead_discard ? DISCARD : LIST;
    struct search s = {.args.limit = UINT64_MAX,
                       .request = CAIRN__NATIVE__DEAD_LETTERS_REQUEST__INIT,
                       .from = CAIRN__NATIVE__DEAD_LETTER_CURSOR__INIT};
    const char *group = NULL;
    int rv = cli_begin(cli, command, argc, argv, &s.args, "group", &group);

    if (rv >= 0) {
        return rv;
    }
    s.request.group = (char *)(uintptr_t)group;
    s.request.max_value_bytes = command == &command_dead_describe ? VALUE_MAX_BYTES : 0;
    rv = parse_filter(command, &s);
    if (rv == EXIT_OK && action == DISCARD && !s.args.dry_run) {
        rv = cli_confirm(cli, s.args.yes, "Discarded letters cannot be redriven. Discard all that match?");
    }
    return rv != EXIT_OK ? rv : search(cli, &s, action);
}

const struct command command_dead_list = {
    .name = "dead list",
    .summary = "List a group's dead letters that were neither redriven nor discarded",
    .operands = "GROUP",
    .examples = "  cairn dead list billing\n  cairn dead list billing --reason timeout --time -2h\n",
    .notes = "Letters in the group's previous and external dead-letter topics come first, and are named "
             "TOPIC/PARTITION/OFFSET. They can be redriven and discarded like the others.",
    .args = args + 2,
    .run = run,
};

const struct command command_dead_describe = {
    .name = "dead describe",
    .summary = "Show dead letters with their headers and values",
    .operands = "GROUP",
    .examples = "  cairn dead describe billing --key order-7\n  cairn dead describe billing --letter 0/17 --json\n",
    .args = args + 2,
    .run = run,
};

const struct command command_dead_redrive = {
    .name = "dead redrive",
    .summary = "Redeliver dead letters to their group",
    .operands = "GROUP",
    .examples = "  cairn dead redrive billing --reason timeout --dry-run\n  cairn dead redrive billing\n",
    .notes = "The cluster writes them to GROUP.retry, oldest first, and their attempt count is reset. Each letter is "
             "redriven once, so it is safe to repeat the command. A record that has several letters after a replay is "
             "delivered once, and its other letters are closed. If a record is already waiting for a retry, its "
             "letter is only closed. The command warns if a record might be delivered twice, also with --dry-run. It "
             "returns when all are written. Dead letters without a copy of their record are skipped.",
    .args = args + 1,
    .run = run,
};

const struct command command_dead_discard = {
    .name = "dead discard",
    .dangerous = true,
    .summary = "Discard dead letters without retrying them",
    .operands = "GROUP",
    .examples = "  cairn dead discard billing --until 7d --dry-run\n  cairn dead discard billing --key order-7 --yes\n",
    .notes = "They stay in the topic until its retention ends, but are not listed or redriven any more. Other "
             "letters of the same records stay open, with a warning. If a command with --limit fails with an unknown "
             "outcome, list the letters before you repeat it.",
    .args = args,
    .run = run,
};
