/* cairn schedule describe|cancel, which look up the pending record of a key. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "client/cli/commands/commands.h"
#include "client/cli/mirror/range_reader.h"
#include "client/cli/output/json.h"
#include "client/cli/records/record_print.h"
#include "client/cli/schedules/schedules.h"
#include "proto/native/merge.h"

#define LOOKUP_SHARE                                                                                                   \
    5 /* a cancellation is urgent, so it waits only a fifth of --timeout for an index that is loading */

static void report_absent(const Cairn__Native__ScheduleTopic *s, const char *key)
{
    (void)fprintf(stderr, "cairn: key \"%s\" has no pending record in %s: %s\n", escaped(key), s->name,
                  schedule_why_absent(s));
}

/* ---- describe ---- */

struct content {
    struct read_range range;
    json_t *json; /* as cairn consume prints it; NULL: compaction has just removed it */
};

static void skip_batch(void *data, const struct record_batch_header *h, const uint8_t *bytes)
{
}

static bool keep_record(void *data, const struct cairn_record *record, int64_t producer)
{
    struct content *c = data;
    char *text = NULL;
    size_t size = 0;
    FILE *out = open_memstream(&text, &size);

    if (out != NULL) {
        record_print_json(out, c->range.topic, c->range.partition, record);
        c->json = fclose(out) == 0 ? json_loadb(text, size, JSON_ALLOW_NUL, NULL) : NULL;
    }
    free(text);
    return false;
}

static int read_content(struct cli *cli, const Cairn__Native__ScheduleTopic *s, struct content *c)
{
    struct cairn_consumer *consumer;
    struct cairn_error error;

    *c = (struct content){.range = {.topic = s->name,
                                    .partition = (int32_t)s->record->partition,
                                    .begin = s->record->offset,
                                    .end = s->record->offset + 1,
                                    .data = c,
                                    .batch = skip_batch,
                                    .record = keep_record}};
    cli_answered(cli);
    if (cairn_consumer_open(cli->client, NULL, &consumer, &error) != 0) {
        return cli_fail(&error);
    }
    int rv = range_read(cli, consumer, &c->range);
    (void)cairn_consumer_close(consumer);
    return rv;
}

static void print_record(const Cairn__Native__ScheduleTopic *s, const char *key, const json_t *content)
{
    const char *value = json_string_value(json_object_get(content, "value"));
    const char *binary = json_string_value(json_object_get(content, "value_base64"));
    int64_t left_ms = s->record->due_ms - wall_clock_ms();
    char due[HUMAN_SIZE];
    char left[HUMAN_SIZE];

    printf("Key %s is due at %s (%s %s). It is in partition %u at offset %" PRId64 ".\n", escaped(key),
           human_utc(s->record->due_ms, due), left_ms >= 0 ? "in" : "late by",
           human_time((double)llabs(left_ms) / 1000, left), s->record->partition, s->record->offset);
    if (value != NULL && strlen(value) == json_string_length(json_object_get(content, "value"))) {
        printf("Value: %s\n", escaped(value));
    } else if (value != NULL || binary != NULL) {
        printf("Its value is binary; --json shows it.\n");
    }
    for (size_t i = 0; i < s->n_partitions; i++) {
        if (s->partitions[i]->partition == s->record->partition && s->partitions[i]->wait_text[0] != '\0') {
            printf("Delivery waits: %s.\n", escaped(s->partitions[i]->wait_text));
        }
    }
}

static int describe_key(struct cli *cli, const Cairn__Native__ScheduleTopic *s, const char *key)
{
    struct content content;

    if (s->record == NULL) {
        report_absent(s, key);
        return EXIT_FAILED;
    }
    int rv = read_content(cli, s, &content);
    if (rv == EXIT_OK && cli->json) {
        json_t *out = message_json(s);

        (void)json_object_set(json_object_get(out, "record"), "content",
                              content.json != NULL ? content.json : json_null());
        json_print(out);
    } else if (rv == EXIT_OK) {
        print_record(s, key, content.json);
    }
    json_decref(content.json);
    return rv;
}

static int run_describe(struct cli *cli, const struct command *command, int argc, char **argv)
{
    Cairn__Native__DescribeSchedulesResponse *m;
    struct cairn_error error;
    int at;
    int rv = cli_parse(cli, command, argc, argv, NULL, &at);

    if (rv >= 0) {
        return rv;
    }
    if (at == argc || at + 2 < argc) {
        return cli_usage(command, "name a schedule topic, and at most one key");
    }
    const char *key = at + 1 < argc ? argv[at + 1] : NULL;
    rv = cli_open(cli);
    if (rv != EXIT_OK) {
        return rv;
    }
    cli_answered(cli); /* starts the time limit */
    if (schedules_describe(cli, argv[at], key, cli_left_ms(cli), &m, &error) != 0) {
        return cli_fail(&error);
    }
    if (key != NULL) {
        rv = describe_key(cli, m->schedules[0], key);
    } else if (cli->json) {
        json_print(message_json(m->schedules[0]));
    } else {
        schedule_print(cli, m->schedules[0]);
    }
    message_free(m);
    return rv;
}

/* ---- cancel ---- */

struct cancel_args {
    bool dry_run;
};

static const struct arg cancel_table[] = {
    {"dry-run", 0, ARG_FLAG, offsetof(struct cancel_args, dry_run), NULL,
     "only check whether each key has a pending record"},
    {0},
};

/* Whether the record cannot have been delivered until now. */
static bool is_in_time(const Cairn__Native__ScheduleTopic *s)
{
    for (size_t i = 0; i < s->n_partitions; i++) {
        const Cairn__Native__ScheduleStatus *p = s->partitions[i];

        if (p->partition == s->record->partition && p->paused && !p->moving) {
            return true;
        }
    }
    return s->record->due_ms > wall_clock_ms();
}

/* @before: the lookup before the tombstone; NULL: it failed with @error. Appends to @results. */
static int report_cancel(const struct cli *cli, const Cairn__Native__ScheduleTopic *before, const char *key,
                         const struct cairn_error *error, bool dry_run, json_t *results)
{
    const char *outcome = dry_run ? "pending" : "cancelled";
    json_t *result = json_object();
    int rv = EXIT_FAILED;

    if (before == NULL || (before->record == NULL && before->key_uncertain && !dry_run)) {
        outcome = "unchecked";
        rv = EXIT_OK;
        (void)fprintf(stderr,
                      "cairn: wrote a tombstone for key \"%s\", but could not check whether it was pending: %s\n",
                      escaped(key), before == NULL ? escaped(error->text) : "a transaction is open in its partition");
    } else if (before->record == NULL) {
        outcome = "not_pending";
        report_absent(before, key);
    } else if (!is_in_time(before)) {
        outcome = "overdue";
        (void)fprintf(stderr, "cairn: key \"%s\" is already due, so it may be delivered in spite of %s tombstone\n",
                      escaped(key), dry_run ? "a" : "its");
    } else {
        rv = EXIT_OK;
        if (!cli->json) {
            printf(dry_run ? "Key %s could be cancelled.\n" : "Cancelled key %s.\n", escaped(key));
        }
    }
    json_text_set(result, "key", key);
    json_text_set(result, "outcome", outcome);
    json_array_append_new(results, result);
    return rv;
}

/* The tombstone is written even if the lookup finds nothing, because an open transaction can hide the record.
 * Returns an error code; *@status gets the exit code if the record may be or have been delivered. */
static int cancel_key(struct cli *cli, struct cairn_producer *producer, const char *name, const char *key,
                      json_t *results, int *status, struct cairn_error *error)
{
    const struct cairn_message tombstone = {
        .topic = name, .partition = CAIRN_PARTITION_ANY, .key = key, .key_size = strlen(key)};
    Cairn__Native__DescribeSchedulesResponse *m;
    struct cairn_error lookup;

    cli_answered(cli);
    int code = schedules_describe(cli, name, key,
                                  producer != NULL ? cli->timeout_ms / LOOKUP_SHARE + 1 : cli->timeout_ms, &m, &lookup);
    if (code != 0 && producer == NULL) {
        *error = lookup;
        return code;
    }
    cli_answered(cli);
    code = producer != NULL ? cairn_producer_send(producer, &tombstone, error) : 0;
    if (code == 0 && producer != NULL) {
        code = cairn_producer_flush(producer, cli_left_ms(cli), error);
    }
    if (code == 0 &&
        report_cancel(cli, m != NULL ? m->schedules[0] : NULL, key, &lookup, producer == NULL, results) != EXIT_OK) {
        *status = EXIT_FAILED;
    }
    message_free(m);
    return code;
}

static int cancel_keys(struct cli *cli, const char *name, char **keys, int count, bool dry_run)
{
    Cairn__Native__DescribeSchedulesResponse *m;
    struct cairn_producer *producer = NULL;
    struct cairn_error error;
    json_t *results = json_array();
    int status = EXIT_OK;
    /* In another compacted topic, a tombstone would delete data. */
    int code = schedules_describe(cli, name, NULL, cli_left_ms(cli), &m, &error);

    message_free(m);
    if (code == 0 && !dry_run) {
        code = cairn_producer_open(cli->client, NULL, &producer, &error);
    }
    for (int i = 0; code == 0 && i < count && !cli_interrupted(cli); i++) {
        code = cancel_key(cli, producer, name, keys[i], results, &status, &error);
    }
    if (producer != NULL) {
        cairn_producer_close(producer, 0);
    }
    if (cli->json && json_array_size(results) > 0) {
        json_print(json_incref(results));
    }
    json_decref(results);
    return code != 0 ? cli_fail(&error) : status;
}

static int run_cancel(struct cli *cli, const struct command *command, int argc, char **argv)
{
    struct cancel_args a = {0};
    int at;
    int rv = cli_parse(cli, command, argc, argv, &a, &at);

    if (rv >= 0) {
        return rv;
    }
    if (at + 2 > argc) {
        return cli_usage(command, "name a schedule topic, and then the keys to cancel");
    }
    for (int i = at + 1; i < argc; i++) {
        if (argv[i][0] == '\0') {
            return cli_usage(command, "a key cannot be empty");
        }
    }
    rv = cli_open(cli);
    if (rv != EXIT_OK) {
        return rv;
    }
    cli_answered(cli); /* starts the time limit */
    return cancel_keys(cli, argv[at], argv + at + 1, argc - at - 1, a.dry_run);
}

const struct command command_schedule_describe = {
    .name = "schedule describe",
    .summary = "Show a schedule topic's pending records and why delivery waits, or the record of one key",
    .operands = "NAME [KEY]",
    .examples = "  cairn schedule describe orders.timeouts\n  cairn schedule describe orders.timeouts order-7\n",
    .notes = "With a key, it needs the permission to read the topic, and exits with 1 if no record is pending. "
             "In JSON, record.content is the record as \"cairn consume --json\" prints it.",
    .run = run_describe,
};

const struct command command_schedule_cancel = {
    .name = "schedule cancel",
    .summary = "Cancel the pending records of keys",
    .operands = "NAME KEY...",
    .examples = "  cairn schedule cancel orders.timeouts order-7\n",
    .notes = "It writes a tombstone for each key. It exits with 1 if a key had no pending record (not_pending in "
             "--json), or if that was already due by this machine's clock and may still be delivered (overdue). If "
             "the key cannot be looked up, the outcome is unchecked, with a warning. For binary keys, give \"cairn "
             "produce --input json\" records with key_base64 and a null value.",
    .args = cancel_table,
    .run = run_cancel,
};
