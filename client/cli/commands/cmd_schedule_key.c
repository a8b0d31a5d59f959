/* cairn schedule describe|cancel, which look up the pending record of a key. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "client/cli/commands/commands.h"
#include "client/cli/output/json.h"
#include "client/cli/schedules/key_forms.h"
#include "client/cli/schedules/schedules.h"
#include "proto/native/merge.h"

#define LOOKUP_SHARE                                                                                                   \
    5 /* a cancellation is urgent, so it waits only a fifth of --timeout for an index that is loading */

struct lookup_args {
    struct key_args key;
    bool dry_run;
};

/* Those of cancel. describe has all but the first. */
static const struct arg lookup_table[] = {
    {"dry-run", 0, ARG_FLAG, offsetof(struct lookup_args, dry_run), NULL,
     "only check whether each key has a pending record"},
    {"key-format", 0, ARG_TEXT, offsetof(struct lookup_args, key.format), KEY_FORMAT_NAMES, KEY_FORMAT_HELP},
    {"key-schema", 0, ARG_TEXT, offsetof(struct lookup_args, key.schema), "SUBJECT",
     "the key is JSON, and was written with any version of this subject's schema (such as TOPIC-key)"},
    {0},
};

/* schedules_describe() for each exact form of @key. *@found is the answer with the record that is due first, if any has
 * one. *@n_pending counts the forms that have one. */
static int look_up(struct cli *cli, const char *name, const struct key_forms *key, uint32_t timeout_ms,
                   Cairn__Native__DescribeSchedulesResponse **found, size_t *n_pending, struct cairn_error *error)
{
    *found = NULL;
    *n_pending = 0;
    for (size_t i = 0; i < key->exact.n; i++) {
        Cairn__Native__DescribeSchedulesResponse *m;

        cli_answered(cli);
        int code = schedules_describe(cli, name, &key->exact.items[i], timeout_ms, &m, error);
        if (code != 0) {
            message_free(*found);
            *found = NULL;
            return code;
        }
        const Cairn__Native__ScheduleTopic *s = m->schedules[0];
        const Cairn__Native__ScheduledRecord *best = *found != NULL ? (*found)->schedules[0]->record : NULL;
        bool tells_more =
            s->record != NULL ? best == NULL || s->record->due_ms < best->due_ms : best == NULL && s->key_uncertain;
        *n_pending += s->record != NULL ? 1 : 0;
        if (*found == NULL || tells_more) {
            message_free(*found);
            *found = m;
        } else {
            message_free(m);
        }
    }
    return 0;
}

static bool is_pending_as_json(struct cli *cli, const char *name, char *text)
{
    Cairn__Native__DescribeSchedulesResponse *m = NULL;
    struct key_forms *key = NULL;
    struct cairn_error error;
    size_t n_pending;
    json_t *string = json_string(text);
    bool is_pending = string != NULL && /* or it is not UTF-8 */
                      key_forms_new(cli, &(struct key_args){.format = "json"}, &text, 1, &key) == EXIT_OK &&
                      look_up(cli, name, key, cli->timeout_ms / LOOKUP_SHARE + 1, &m, &n_pending, &error) == 0 &&
                      n_pending > 0;

    message_free(m);
    key_forms_free(key, key != NULL ? 1 : 0);
    json_decref(string);
    return is_pending;
}

/* Names the similar keys that have a pending record, and returns them as a JSON array. */
static json_t *report_similar(struct cli *cli, const char *name, const struct key_forms *key)
{
    json_t *pending = json_array();

    for (const ProtobufCBinaryData *k = key->similar.items; k != NULL && k < key->similar.items + key->similar.n; k++) {
        Cairn__Native__DescribeSchedulesResponse *m;
        struct cairn_error error;
        const char *format;
        char *shown = key_show(k->data, k->len, &format);

        cli_answered(cli);
        if (schedules_describe(cli, name, k, cli->timeout_ms / LOOKUP_SHARE + 1, &m, &error) != 0) {
            (void)fprintf(stderr, "cairn: warning: other spellings were not checked: %s\n", escaped(error.text));
            free(shown);
            break;
        }
        if (m->schedules[0]->record != NULL) {
            (void)fprintf(stderr, "cairn: warning: another spelling stays pending, with --key-format %s: %s\n", format,
                          escaped(shown));
            json_array_append_new(pending, json_pack("{s:s, s:s}", "key", shown, "key_format", format));
        }
        message_free(m);
        free(shown);
    }
    return pending;
}

/* Only these bytes were looked up, so the timer that the user means may well be pending. */
static void report_absent(struct cli *cli, const Cairn__Native__ScheduleTopic *s, const struct key_forms *key)
{
    (void)fprintf(stderr, "cairn: key \"%s\" has no pending record in %s", escaped(key->text), s->name);
    if (is_pending_as_json(cli, s->name, key->text)) {
        (void)fprintf(stderr,
                      ", but the same key in JSON has one (a string includes its quotes): use --key-format json\n");
        return;
    }
    (void)fprintf(stderr,
                  ": it was delivered, cancelled or never scheduled%s, or its producer serializes it differently (see "
                  "--key-format and --key-schema). \"cairn schedule pending %s\" lists the keys\n",
                  s->key_uncertain ? ", an open transaction hides it" : "", s->name);
}

/* ---- describe ---- */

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

static int describe_record(struct cli *cli, const Cairn__Native__ScheduleTopic *s, const struct key_forms *key)
{
    if (s->record == NULL) {
        report_absent(cli, s, key);
        json_decref(report_similar(cli, s->name, key));
        return EXIT_FAILED;
    }
    json_t *out = message_json(s);
    json_t *record = json_object_get(out, "record");
    json_t *records = json_pack("[O]", record);
    int rv = schedules_read_contents(cli, s->name, NULL, records);

    if (rv == EXIT_OK && cli->json) {
        json_print(json_incref(out));
    } else if (rv == EXIT_OK) {
        print_record(s, key->text, json_object_get(record, "content"));
    }
    json_decref(records);
    json_decref(out);
    return rv;
}

static int describe_key(struct cli *cli, const struct key_args *a, const char *name, char *text)
{
    Cairn__Native__DescribeSchedulesResponse *m = NULL;
    struct cairn_error error;
    struct key_forms *key;
    size_t n_pending;
    int rv = key_forms_new(cli, a, &text, 1, &key);

    if (rv == EXIT_OK) {
        int code = look_up(cli, name, key, cli->timeout_ms, &m, &n_pending, &error);

        rv = code != 0 ? cli_fail(&error) : describe_record(cli, m->schedules[0], key);
    }
    message_free(m);
    key_forms_free(key, 1);
    return rv;
}

static int run_describe(struct cli *cli, const struct command *command, int argc, char **argv)
{
    Cairn__Native__DescribeSchedulesResponse *m;
    struct cairn_error error;
    struct lookup_args a = {0};
    int at;
    int rv = cli_parse(cli, command, argc, argv, &a, &at);

    if (rv >= 0) {
        return rv;
    }
    if (at == argc || at + 2 < argc) {
        return cli_usage(command, "name a schedule topic, and at most one key");
    }
    if (key_args_check(command, &a.key, NULL, 0) != EXIT_OK) {
        return EXIT_USAGE;
    }
    rv = cli_open(cli);
    if (rv != EXIT_OK) {
        return rv;
    }
    cli_answered(cli); /* starts the time limit */
    if (at + 1 < argc) {
        return describe_key(cli, &a.key, argv[at], argv[at + 1]);
    }
    if (schedules_describe(cli, argv[at], NULL, cli_left_ms(cli), &m, &error) != 0) {
        return cli_fail(&error);
    }
    if (cli->json) {
        json_print(message_json(m->schedules[0]));
    } else {
        schedule_print(cli, m->schedules[0]);
    }
    message_free(m);
    return rv;
}

/* ---- cancel ---- */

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

/* @before: the lookup before the tombstone, which found @n_pending records; NULL: it failed with @error. Appends to
 * @results. */
static int report_cancel(struct cli *cli, const Cairn__Native__ScheduleTopic *before, size_t n_pending,
                         const struct key_forms *forms, const struct cairn_error *error, bool dry_run, json_t *results)
{
    const char *key = forms->text;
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
        report_absent(cli, before, forms);
    } else if (!is_in_time(before)) {
        outcome = "overdue";
        (void)fprintf(stderr, "cairn: key \"%s\" is already due, so it may be delivered in spite of %s tombstone\n",
                      escaped(key), dry_run ? "a" : "its");
    } else {
        rv = EXIT_OK;
        char count[HUMAN_SIZE + sizeof " ( timers)"] = "";
        if (forms->is_serialized) {
            (void)snprintf(count, sizeof count, " (%zu timer%s)", n_pending, n_pending == 1 ? "" : "s");
        }
        if (!cli->json) {
            printf(dry_run ? "Key %s could be cancelled%s.\n" : "Cancelled key %s%s.\n", escaped(key), count);
        }
    }
    json_text_set(result, "key", key);
    json_text_set(result, "outcome", outcome);
    if (forms->is_serialized && before != NULL) {
        json_object_set_new(result, "timers", json_integer((json_int_t)n_pending));
        json_object_set_new(result, "other_spellings", report_similar(cli, before->name, forms));
    }
    json_array_append_new(results, result);
    return rv;
}

/* The tombstone is written even if the lookup finds nothing, because an open transaction can hide the record.
 * Returns an error code; *@status gets the exit code if the record may be or have been delivered. */
static int cancel_key(struct cli *cli, struct cairn_producer *producer, const char *name, const struct key_forms *key,
                      json_t *results, int *status, struct cairn_error *error)
{
    Cairn__Native__DescribeSchedulesResponse *m;
    struct cairn_error lookup;
    size_t n_pending;
    uint32_t timeout_ms = producer != NULL ? cli->timeout_ms / LOOKUP_SHARE + 1 : cli->timeout_ms;
    int code = look_up(cli, name, key, timeout_ms, &m, &n_pending, &lookup);

    if (code != 0 && producer == NULL) {
        *error = lookup;
        return code;
    }
    cli_answered(cli);
    code = 0;
    for (size_t i = 0; code == 0 && producer != NULL && i < key->exact.n; i++) {
        const ProtobufCBinaryData *form = &key->exact.items[i];
        const struct cairn_message tombstone = {
            .topic = name, .partition = CAIRN_PARTITION_ANY, .key = form->data, .key_size = form->len};

        code = cairn_producer_send(producer, &tombstone, error);
    }
    if (code == 0 && producer != NULL) {
        code = cairn_producer_flush(producer, cli_left_ms(cli), error);
    }
    if (code == 0 && report_cancel(cli, m != NULL ? m->schedules[0] : NULL, n_pending, key, &lookup, producer == NULL,
                                   results) != EXIT_OK) {
        *status = EXIT_FAILED;
    }
    message_free(m);
    return code;
}

static int cancel_keys(struct cli *cli, const char *name, const struct key_forms *keys, int count, bool dry_run)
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
        code = cancel_key(cli, producer, name, &keys[i], results, &status, &error);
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
    struct lookup_args a = {0};
    struct key_forms *keys;
    int at;
    int rv = cli_parse(cli, command, argc, argv, &a, &at);

    if (rv >= 0) {
        return rv;
    }
    if (at + 2 > argc) {
        return cli_usage(command, "name a schedule topic, and then the keys to cancel");
    }
    int count = argc - at - 1;
    if (key_args_check(command, &a.key, argv + at + 1, count) != EXIT_OK) {
        return EXIT_USAGE;
    }
    rv = cli_open(cli);
    if (rv != EXIT_OK) {
        return rv;
    }
    cli_answered(cli); /* starts the time limit */
    rv = key_forms_new(cli, &a.key, argv + at + 1, count, &keys);
    if (rv == EXIT_OK) {
        rv = cancel_keys(cli, argv[at], keys, count, a.dry_run);
    }
    key_forms_free(keys, count);
    return rv;
}

const struct command command_schedule_describe = {
    .name = "schedule describe",
    .summary = "Show a schedule topic's pending records and why delivery waits, or the record of one key",
    .operands = "NAME [KEY]",
    .examples = "  cairn schedule describe orders.timeouts\n  cairn schedule describe orders.timeouts order-7\n",
    .notes = "With a key, it needs the permission to read the topic, and exits with 1 if no record is pending. "
             "In JSON, record.content is the record as \"cairn consume --json\" prints it.",
    .args = lookup_table + 1,
    .run = run_describe,
};

const struct command command_schedule_cancel = {
    .name = "schedule cancel",
    .dangerous = true,
    .summary = "Cancel the pending records of keys",
    .operands = "NAME KEY...",
    .examples = "  cairn schedule cancel orders.timeouts order-7\n"
                "  cairn schedule cancel orders.timeouts order-7 --key-format json\n"
                "  cairn schedule cancel orders.timeouts '{\"id\": 7}' --key-schema orders-key\n",
    .notes = "It writes a tombstone for each key. It exits with 1 if a key had no pending record (not_pending in "
             "--json), or if that was already due by this machine's clock and may still be delivered (overdue). If "
             "the key cannot be looked up, the outcome is unchecked, with a warning. Keys are compared byte for byte, "
             "so name the format in which the producer wrote them. A JSON key is also cancelled in its usual variants "
             "of blanks and escapes; timers in --json counts them. A key that differs in a number's spelling, such as "
             "2.5 for 2.50, is only listed (other_spellings). For any other spelling, copy KEY-FORMAT and KEY from "
             "\"cairn schedule pending\".",
    .args = lookup_table,
    .run = run_cancel,
};
