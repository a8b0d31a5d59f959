/* cairn produce: writes a record for each line of files or standard input. produce.h has its other parts. */
#include <stdlib.h>
#include <string.h>

#include "client/cli/commands/commands.h"
#include "client/cli/commands/produce.h"
#include "client/cli/parser/times.h"
#include "client/cli/records/coded.h"
#include "client/cli/records/record_print.h"

#define DELIVERY_TIMEOUT_MIN_MS 100
#define DELAY_MAX_MS (36600 * INT64_C(86400000)) /* the highest schedule.max.delay.ms */

static const struct arg produce_table[] = {
    {"topic", 't', ARG_TEXT, offsetof(struct produce_args, topic), "NAME", "the topic to write to (required)"},
    {"replay", 0, ARG_FLAG, offsetof(struct produce_args, replay), NULL,
     "instead of --topic: each line is a JSON record, and goes to the topic and the partition that it names"},
    {"include-erased", 0, ARG_LIST, offsetof(struct produce_args, included_erased), "TOPIC",
     "with --replay: write this topic's records even if their keys were erased; may be repeated", ARG_DANGEROUS},
    {"fixed-key", 'k', ARG_TEXT, offsetof(struct produce_args, fixed_key), "KEY",
     "the key of every record that does not get one from its line"},
    {"key-delimiter", 'K', ARG_TEXT, offsetof(struct produce_args, delimiter), "TEXT",
     "each line is KEY, then this text, then VALUE; \\t is a tab (records have no keys)"},
    {"key-optional", 0, ARG_FLAG, offsetof(struct produce_args, key_optional), NULL,
     "a line without the key delimiter is a record without a key (it is an error)"},
    {"input", 0, ARG_TEXT, offsetof(struct produce_args, input), "text|json|raw|file",
     "text: each line is a value; json: each line is a record as `cairn consume --json` writes it; raw: like text, but "
     "only LF ends a line and no byte is changed; file: each file is one value, byte for byte (text; json with --json, "
     "if the first line with content is such a record and --key-delimiter is not given)"},
    {"header", 'H', ARG_LIST, offsetof(struct produce_args, headers), "NAME[=VALUE]",
     "add this header to each record; may be repeated"},
    {"partition", 'p', ARG_TEXT, offsetof(struct produce_args, partition), "N",
     "write all records to this partition (the key decides; without keys, it changes after each batch)"},
    {"keep-partitions", 0, ARG_FLAG, offsetof(struct produce_args, keep_partitions), NULL,
     "write each JSON record to the partition that it names (only if the topics have the same number)"},
    {"compression", 'z', ARG_TEXT, offsetof(struct produce_args, compression), "none|gzip|snappy|lz4|zstd",
     "how batches are compressed (none)"},
    {"delivery-timeout", 0, ARG_DURATION_MS, offsetof(struct produce_args, delivery_timeout_ms), "TIME",
     "a record that is not acknowledged after this time has an unknown outcome (--timeout if it is given, else 30s)"},
    {"deliver-after", 0, ARG_TEXT, offsetof(struct produce_args, deliver_after), "TIME",
     "for a schedule topic: its target gets each record this long after its line was read, such as 30m"},
    {"deliver-at", 0, ARG_TEXT, offsetof(struct produce_args, deliver_at), "WHEN",
     "the same at a fixed time, such as 2030-01-31T12:00:00Z, or milliseconds since 1970"},
    {"ack-log", 0, ARG_TEXT, offsetof(struct produce_args, ack_log), "FILE",
     "write a line for each acknowledged record: partition offset time-ms key"},
    {"schema", 's', ARG_TEXT, offsetof(struct produce_args, schema), "SUBJECT",
     "each value is JSON, and is written with the latest schema of this subject (such as TOPIC-value)"},
    {"key-schema", 0, ARG_TEXT, offsetof(struct produce_args, key_schema), "SUBJECT",
     "the same for each key (such as TOPIC-key)"},
    {"raw-avro", 0, ARG_FLAG, offsetof(struct produce_args, raw_avro), NULL,
     "take Avro's logical types as their underlying numbers and bytes, as `cairn consume --raw-avro` prints them"},
    {"option", 'X', ARG_LIST, offsetof(struct produce_args, options), "NAME=VALUE",
     "any producer option of <cairn/options.h>, or client.rack"},
    {0},
};

/* Finds out whether the lines are text or JSON, and how a key ends. Returns EXIT_OK, or EXIT_USAGE after it has printed
 * the error. */
static int input_parse(struct produce *p, const struct command *command)
{
    const struct produce_args *a = p->args;

    p->json = a->input != NULL ? strcmp(a->input, "json") == 0
                               : p->cli->json && !p->cli->json_output_only && a->delimiter == NULL;
    p->json_assumed = p->json && a->input == NULL;
    list_init(&p->held);
    p->whole = a->input != NULL && strcmp(a->input, "file") == 0;
    p->exact = p->whole || (a->input != NULL && strcmp(a->input, "raw") == 0);
    if (a->input != NULL && !p->json && !p->exact && strcmp(a->input, "text") != 0) {
        return cli_usage(command, "--input: \"%s\" is not allowed, only text, json, raw or file", a->input);
    }
    if (a->key_schema != NULL && !produce_has_keys(p)) {
        return cli_usage(command, "--key-schema needs keys: add --key-delimiter, --fixed-key or --input json");
    }
    if (a->delimiter == NULL) {
        return EXIT_OK;
    }
    if (p->json) {
        return cli_usage(command, "--key-delimiter is for lines of text, --input is json");
    }
    for (const char *at = a->delimiter; *at != '\0' && p->delimiter_size < DELIMITER_MAX; at++) {
        bool escaped = *at == '\\' && at[1] != '\0';
        at += escaped;
        p->delimiter[p->delimiter_size++] = escaped ? unescape(*at) : *at;
    }
    if (p->delimiter_size == 0 || p->delimiter_size == DELIMITER_MAX) {
        return cli_usage(command, "--key-delimiter: between 1 and %d bytes are allowed", DELIMITER_MAX - 1);
    }
    return EXIT_OK;
}

/* Returns like input_parse(). */
static int due_parse(struct produce *p, const struct command *command)
{
    const struct produce_args *a = p->args;

    if (a->deliver_after == NULL && a->deliver_at == NULL) {
        return EXIT_OK;
    }
    if (a->deliver_after != NULL && a->deliver_at != NULL) {
        return cli_usage(command, "give either --deliver-after or --deliver-at");
    }
    if (!produce_has_keys(p)) {
        return cli_usage(command, "scheduled records need keys: add --key-delimiter, --fixed-key or --input json");
    }
    return a->deliver_at != NULL ? cli_time(command, "deliver-at", a->deliver_at, &p->due_ms)
                                 : cli_duration(command, "deliver-after", a->deliver_after, DELAY_MAX_MS, &p->due_ms);
}

/* Returns like input_parse(). headers_free() releases the names. */
static int headers_parse(struct produce *p, const struct command *command)
{
    for (size_t i = 0; i < p->args->headers.count; i++) {
        const char *item = p->args->headers.items[i];
        size_t length = strcspn(item, "=");
        const char *value = item[length] == '=' ? item + length + 1 : NULL;

        if (length == 0 || (value == NULL && strchr(item, ':') != NULL)) {
            return cli_usage(command, "--header \"%s\": give NAME=VALUE, or NAME for a null value", item);
        }
        p->headers[i] = (struct cairn_header){
            .key = strndup(item, length), .value = value, .value_size = value != NULL ? strlen(value) : 0};
        if (p->headers[i].key == NULL) {
            return cli_usage(command, "--header: out of memory");
        }
    }
    return EXIT_OK;
}

static void headers_free(struct produce *p)
{
    for (size_t i = 0; i < p->args->headers.count; i++) {
        free((char *)(uintptr_t)p->headers[i].key);
    }
}

static int schemas_open(struct produce *p)
{
    const char *subjects[] = {[CODED_KEY] = p->args->key_schema, [CODED_VALUE] = p->args->schema};
    int rv = EXIT_OK;

    for (enum coded_part part = CODED_KEY; part <= CODED_VALUE && rv == EXIT_OK; part++) {
        if (subjects[part] != NULL) {
            p->coded = p->coded != NULL ? p->coded : coded_new(p->cli, p->args->raw_avro, AVRO_BYTES_GUESS);
            rv = p->coded == NULL ? EXIT_FAILED : coded_use(p->coded, part, subjects[part]);
        }
    }
    return rv;
}

int produce_replay(const struct command *command, struct replay *r, int count, char **names)
{
    static const struct produce_args args = {.replay = true, .input = "json"};
    static struct produce p; /* as in run_produce() */

    p = (struct produce){.cli = r->cli, .args = &args, .json = true, .replay = r};
    list_init(&p.held);
    int rv = produce_open(&p, command);
    rv = rv == EXIT_OK ? produce_inputs(&p, count, names) : rv;
    return p.compare_status != EXIT_OK ? p.compare_status : rv;
}

static int run_produce(struct cli *cli, const struct command *command, int argc, char **argv)
{
    struct produce_args a = {0};
    static struct produce p; /* tell_stop() may read it after the command has returned */
    int64_t partition = CAIRN_PARTITION_ANY;
    struct replay replay = {.cli = cli};
    int operands;
    int rv = cli_parse(cli, command, argc, argv, &a, &operands);

    if (rv >= 0) {
        return rv;
    }
    p = (struct produce){.cli = cli, .args = &a, .replay = &replay};
    if (a.replay && a.topic == argv[operands - 1] && strcmp(argv[operands - 2], "--topic") != 0 &&
        strcmp(argv[operands - 2], "-t") != 0) { /* the parser has taken the first file for the topic */
        a.topic = NULL;
        operands--;
    }
    if (a.replay && (a.topic != NULL || a.partition != NULL || (a.input != NULL && strcmp(a.input, "json") != 0))) {
        return cli_usage(command, "--replay takes the topic and the partition from each JSON record, so it allows no "
                                  "--topic, --partition or other --input");
    }
    if (a.replay && a.fixed_key != NULL) {
        return cli_usage(command, "--replay keeps the key of each record, so it allows no --fixed-key");
    }
    if (!a.replay && a.included_erased.count > 0) {
        return cli_usage(command, "--include-erased needs --replay");
    }
    replay.included_erased = a.included_erased;
    if (a.keep_partitions && (a.partition != NULL || (a.input != NULL && strcmp(a.input, "json") != 0))) {
        return cli_usage(command, "--keep-partitions reads JSON records, so it allows no --partition or other --input");
    }
    a.input = a.replay || a.keep_partitions ? "json" : a.input;
    if (a.topic == NULL && !a.replay) {
        return cli_usage(command, "--topic is missing: which topic?");
    }
    if (a.partition != NULL && cli_number(command, "partition", a.partition, 0, INT32_MAX, &partition) != EXIT_OK) {
        return EXIT_USAGE;
    }
    p.partition = (int32_t)partition;
    p.delivery_timeout_ms = a.delivery_timeout_ms;
    if (a.delivery_timeout_ms == 0 && cli->timeout_given) {
        p.delivery_timeout_ms = cli->timeout_ms < DELIVERY_TIMEOUT_MIN_MS ? DELIVERY_TIMEOUT_MIN_MS : cli->timeout_ms;
    }
    rv = input_parse(&p, command);
    rv = rv == EXIT_OK ? due_parse(&p, command) : rv;
    rv = rv == EXIT_OK ? headers_parse(&p, command) : rv;
    rv = rv == EXIT_OK ? produce_open(&p, command) : rv;
    rv = rv == EXIT_OK ? schemas_open(&p) : rv;
    if (rv != EXIT_OK) {
        return rv;
    }
    rv = produce_inputs(&p, argc - operands, argv + operands);
    if (rv == EXIT_OK && (replay_has(&replay, REPLAY_HELD_SIZE) || replay_has(&replay, REPLAY_HELD_ERASED))) {
        rv = EXIT_FAILED;
    }
    replay_close(&replay);
    coded_free(p.coded);
    headers_free(&p);
    return rv;
}

const struct command command_produce = {
    .name = "produce",
    .summary = "Write a record for each line of files or standard input",
    .operands = "[TOPIC] [FILE...]",
    .examples = "  echo hello | cairn produce --topic greetings\n"
                "  echo '2 cups' | cairn produce --topic orders -k ann\n"
                "  cairn produce --topic orders --key-delimiter : orders.txt\n"
                "  cairn produce --topic orders --schema orders-value orders.jsonl\n"
                "  cairn produce --topic orders --header source=import --input file order.bin\n"
                "  cairn produce --topic orders --compression zstd --ack-log acks.txt *.log\n"
                "  echo order-7:expired | cairn produce --topic orders.timeouts --key-delimiter : --deliver-after 30m\n"
                "  cairn consume --topic orders --json | cairn produce --topic copy --json\n"
                "  cairn produce --replay not-copied.jsonl\n",
    .notes =
        "Exits with 1 if a record was not acknowledged. A record with an unknown outcome may be in the topic or not. "
        "Keys get their partitions by the topic's once.partitioner if that is set, or else by the hash that fits its "
        "newest keys; -X partitioner=HASH overrides both. A JSON record gets a new offset. Its timestamp_ms means now "
        "if it is missing, or 0 in a line without an offset. --replay keeps a timestamp of 0, and skips the same records as \"cairn mirror "
        "replay\". It holds back only those that are too large or whose key was erased, and warns of other doubtful "
        "ones. Text must be UTF-8, and may have a byte order mark and CRLF line endings. Binary values need --input "
        "raw. Blank lines and comments (# or //) are skipped where they cannot be records: in JSON, or without the key "
        "delimiter.",
    .args = produce_table,
    .run = run_produce,
};
