/* cairn consume: print the records of a topic. consume.h has its other parts. */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/cli/cluster/own_rights.h"
#include "client/cli/commands/commands.h"
#include "client/cli/commands/consume.h"
#include "client/cli/groups/own_group.h"
#include "client/cli/output/output.h"
#include "client/cli/records/coded.h"
#include "client/cli/records/record_print.h"
#include "client/cli/records/record_read.h"

#define STOP_GRACE_MS 500        /* after a signal */
#define GROUP_STOP_GRACE_MS 3000 /* the same with --group: time to commit and to leave */

static const struct arg consume_table[] = {
    {"topic", 't', ARG_LIST, offsetof(struct consume_args, topics), "NAME",
     "the topic to read; may be repeated, and may contain the wildcards * and ?"},
    {"include", 0, ARG_TEXT, offsetof(struct consume_args, include), "REGEX",
     "read the topics whose whole name matches this regular expression (RE2)"},
    {"from", 0, ARG_TEXT, offsetof(struct consume_args, from), "earliest|latest|OFFSET",
     "where to begin (earliest; with --follow: latest)"},
    {"partition", 'p', ARG_LIST, offsetof(struct consume_args, partitions), "N",
     "read only this partition; may be repeated (all)"},
    {"follow", 'f', ARG_FLAG, offsetof(struct consume_args, follow), NULL,
     "wait for new records (without it, stop at the end that the topic has now; with --group: when there is nothing "
     "more to read)"},
    {"group", 'g', ARG_TEXT, offsetof(struct consume_args, group), "NAME",
     "read as a member of this consumer group: begin at its committed offsets, and commit"},
    {"peek", 0, ARG_FLAG, offsetof(struct consume_args, peek), NULL,
     "with --group: begin at its offsets, but neither join it nor commit"},
    {"move-offsets", 0, ARG_FLAG, offsetof(struct consume_args, move_offsets), NULL,
     "with --group: commit although another program uses the group, and will skip these records", ARG_DANGEROUS},
    {"count", 'n', ARG_U64, offsetof(struct consume_args, count), "N", "stop after N records"},
    {"key", 0, ARG_LIST, offsetof(struct consume_args, search.keys), "KEY",
     "only records with this key; if repeated, with one of them"},
    {"key-format", 0, ARG_TEXT, offsetof(struct consume_args, key.format), KEY_FORMAT_NAMES,
     "how to show keys, and to read --key: " KEY_FORMAT_HELP},
    {"key-contains", 0, ARG_LIST, offsetof(struct consume_args, search.key_parts), "TEXT",
     "only records whose key contains this"},
    {"value-contains", 0, ARG_LIST, offsetof(struct consume_args, search.value_parts), "TEXT",
     "only records whose value contains this"},
    {"header", 0, ARG_LIST, offsetof(struct consume_args, search.headers), "NAME[=VALUE]",
     "only records with this header"},
    {"field", 0, ARG_LIST, offsetof(struct consume_args, search.fields), "FILTER",
     "only records whose fields match, such as 'items[0].price>5 and (status=PAID or name=~^A)'"},
    {"time", 0, ARG_TEXT, offsetof(struct consume_args, search.since), "TIME",
     "only records of this time or later: 2026-01-31T12:00:00[Z|+01:00], or an age: -90s, -15m, -12h, -7d"},
    {"until", 0, ARG_TEXT, offsetof(struct consume_args, search.until), "TIME", "only records of this time or earlier"},
    {"before", 0, ARG_TEXT, offsetof(struct consume_args, search.before), "OFFSET", "only records before this offset"},
    {"newest-first", 0, ARG_FLAG, offsetof(struct consume_args, search.newest_first), NULL,
     "begin with the newest record"},
    {"cursor", 0, ARG_TEXT, offsetof(struct consume_args, search.cursor_file), "FILE",
     "save the search position in this file, and resume from it"},
    {"uncommitted", 0, ARG_FLAG, offsetof(struct consume_args, uncommitted), NULL,
     "also print the records of transactions that are open or were aborted"},
    {"format", 'F', ARG_TEXT, offsetof(struct consume_args, format), "TEXT",
     "how to print a record: json, or a text with %k key, %v value, %o offset, %p partition, %t time in ms, %T topic, %s size of the value, "
     "%h headers, %% percent sign, \\n newline, \\t tab (%v\\n)"},
    {"schema", 's', ARG_FLAG, offsetof(struct consume_args, schema), NULL,
     "show keys and values that were written with a schema (Avro, Protobuf, JSON) as JSON"},
    {"raw-avro", 0, ARG_FLAG, offsetof(struct consume_args, raw_avro), NULL,
     "like --schema, but show Avro's logical types as their underlying types: dates and times as numbers, decimals as "
     "bytes; and unions without the names of their branches"},
    ARG_AVRO_BYTES(struct consume_args, avro_bytes),
    {"option", 'X', ARG_LIST, offsetof(struct consume_args, options), "NAME=VALUE",
     "any consumer option of <cairn/options.h>, or client.rack=RACK to fetch from a replica in that rack"},
    {0},
};

static int parse_from(const struct consume_args *a, const struct command *command, int64_t *from)
{
    if (a->from == NULL) {
        *from = a->follow && a->group == NULL && a->search.since == NULL ? CAIRN_OFFSET_LATEST : CAIRN_OFFSET_EARLIEST;
    } else if (strcmp(a->from, "earliest") == 0) {
        *from = CAIRN_OFFSET_EARLIEST;
    } else if (strcmp(a->from, "latest") == 0) {
        *from = CAIRN_OFFSET_LATEST;
    } else if (a->group != NULL || a->from[0] < '0' || a->from[0] > '9') {
        return cli_usage(command, "--from: \"%s\" is not allowed, only earliest, latest%s", a->from,
                         a->group == NULL ? " or an offset" : ": a group begins at what it has committed");
    } else {
        return cli_number(command, "from", a->from, 0, INT64_MAX, from);
    }
    return EXIT_OK;
}

static int partitions_check(const struct consume *c, const struct command *command)
{
    const struct arg_list *list = &c->args->partitions;
    uint32_t most = 0;
    int64_t n;

    for (size_t i = 0; i < c->topics.count; i++) {
        most = c->topics.partition_counts[i] > most ? c->topics.partition_counts[i] : most;
    }
    if (c->args->group != NULL && list->count > 0) {
        return cli_usage(command, "--partition cannot be used with --group: the group assigns the partitions");
    }
    for (size_t i = 0; i < list->count; i++) {
        if (cli_number(command, "partition", list->items[i], 0, (int64_t)most - 1, &n) != EXIT_OK) {
            return EXIT_USAGE;
        }
    }
    return EXIT_OK;
}

/* In a signal handler. */
static void tell_stop(void *arg)
{
    const struct record_out *out = &((struct consume *)arg)->out;

    if (out->records == 0) {
        stop_text(" before any record was written");
        return;
    }
    stop_text(" after ");
    stop_number(out->records);
    stop_text(out->records == 1 ? " record; the last one: partition " : " records; the last one: partition ");
    stop_number((uint64_t)out->last_partition);
    stop_text(", offset ");
    stop_number((uint64_t)out->last_offset);
}

/* A consumer without rights is stopped at Describe. This makes the cluster record the rights that it really needs. */
static void record_missing_rights(struct cli *cli, const struct consume_args *a)
{
    struct cairn_error ignored;

    for (size_t i = 0; i < a->topics.count; i++) {
        if (strpbrk(a->topics.items[i], "*?") == NULL) {
            (void)own_right_check(cli, "read", "topic", a->topics.items[i], &ignored);
        }
    }
    if (a->group != NULL) {
        (void)own_right_check(cli, "read", "group", a->group, &ignored);
    }
}

/* Whether the output stands for all committed records up to the topics' present end. */
static bool reads_to_end(const struct consume_args *a, int64_t from)
{
    const char *isolation = cli_option_given(&a->options, "isolation");

    if (a->uncommitted || (isolation != NULL && strcmp(isolation, "uncommitted") == 0)) {
        return false;
    }
    return !a->follow && a->group == NULL && from != CAIRN_OFFSET_LATEST && a->search.until == NULL &&
           a->search.before == NULL;
}

static int consume_topics(struct consume *c, const struct command *command, int64_t from)
{
    int rv = reads_to_end(c->args, from) ? consume_await_hidden(c) : EXIT_OK;

    if (rv == EXIT_OK && search_wanted(&c->args->search)) {
        rv = consume_search(c, from);
    } else if (rv == EXIT_OK) {
        rv = consume_begin(c, command, from);
        rv = rv == EXIT_OK ? consume_loop(c) : rv;
    }
    if (rv == EXIT_OK && c->hidden[0] != '\0' && c->records < c->args->count && !output_reader_left()) {
        (void)record_out_flush(&c->out);
        fprintf(stderr,
                "cairn: the output is not complete: an open transaction hides later records in %s. Try again when it "
                "has ended (see cairn txn list), wait longer with --timeout, or add --uncommitted\n",
                c->hidden);
        return EXIT_FAILED;
    }
    return rv;
}

/* A shell gives a pipeline the exit status of its last command, so that one must learn that records are missing. */
static void end_output(struct consume *c, int rv)
{
    bool was_stopped = cli_interrupted(c->cli) && !c->args->follow;

    (void)record_out_flush(&c->out);
    if (c->cli->json && !c->terminal && (was_stopped || (rv != EXIT_OK && rv != EXIT_USAGE))) {
        puts(RECORDS_INCOMPLETE_LINE);
    }
}

static int run_consume(struct cli *cli, const struct command *command, int argc, char **argv)
{
    struct consume_args a = {.count = UINT64_MAX};
    static struct consume c; /* tell_stop() may read it after the command has returned */
    enum avro_bytes avro_bytes = AVRO_BYTES_GUESS;
    int64_t from;
    int operands;
    int rv = cli_parse(cli, command, argc, argv, &a, &operands);

    if (rv >= 0) {
        return rv;
    }
    c = (struct consume){.cli = cli, .args = &a, .terminal = isatty(STDOUT_FILENO), .missing_told = ATOMIC_FLAG_INIT};
    if (a.format != NULL && strcmp(a.format, "json") == 0) {
        cli->json = true;
    }
    if (a.topics.count == 0 && a.include == NULL) {
        return cli_usage(command, "--topic is missing: which topic?");
    }
    if ((a.peek || a.move_offsets) && (a.group == NULL || a.peek == a.move_offsets)) {
        return cli_usage(command, "give either --peek or --move-offsets, together with --group");
    }
    if (a.format != NULL && record_format_unknown(a.format) != '\0') {
        return cli_usage(command, "--format: %%%c is not a placeholder (%%%% is a percent sign)",
                         record_format_unknown(a.format));
    }
    if (a.format != NULL && !cli->json && cli->terminal_err && strchr(a.format, '%') == NULL &&
        strcasestr(a.format, "json") != NULL) {
        cli_warn("--format has no placeholder such as %v, so it is printed as it is. For JSON, use --format json");
    }
    if (output_unusable()) {
        return EXIT_FAILED;
    }
    a.schema |= a.raw_avro || a.avro_bytes != NULL;
    c.key_format = key_format_named(a.key.format);
    rv = parse_from(&a, command, &from);
    const char *peeked_group = a.group;
    if (a.peek) {
        a.group = NULL; /* it reads like a consumer without a group */
    }
    rv = rv == EXIT_OK ? key_args_check(command, &a.key, NULL, 0) : rv;
    rv = rv == EXIT_OK ? coded_parse_avro_bytes(command, a.avro_bytes, &avro_bytes) : rv;
    rv = rv == EXIT_OK ? cli_open_as(cli, a.group != NULL ? OWN_GROUP_MARK : "", &a.options) : rv;
    if (rv != EXIT_OK) {
        end_output(&c, rv);
        return rv;
    }
    c.coded = a.schema ? coded_new(cli, a.raw_avro, avro_bytes) : NULL;
    if (!record_out_init(&c.out, cli) || (a.schema && c.coded == NULL)) {
        return EXIT_FAILED;
    }
    cli_on_stop(a.group != NULL ? GROUP_STOP_GRACE_MS : STOP_GRACE_MS, tell_stop, &c);
    rv = topic_choice_open(&c.topics, cli, &a.topics, a.include);
    for (size_t i = 0; i < c.topics.count; i++) {
        c.partition_count += c.topics.partition_counts[i];
    }
    rv = rv == EXIT_OK ? partitions_check(&c, command) : rv;
    if (rv == EXIT_OK && a.peek) {
        int code = cairn_admin_group_offsets(cli->client, peeked_group, cli_left_ms(cli), &c.peeked, &c.error);
        rv = code != 0 ? cli_fail(&c.error) : EXIT_OK;
    }
    if (rv == EXIT_OK) {
        rv = consume_topics(&c, command, from);
    }
    end_output(&c, rv);
    if (rv == EXIT_FAILED && errors_show_denial()) {
        record_missing_rights(cli, &a);
    }
    if (c.coded != NULL) {
        coded_report(c.coded, true);
    }
    if (c.has_schema_ids && !a.follow) {
        fputs(SCHEMA_HINT, stderr);
    }
    if (c.n_unfit > 0) {
        fprintf(stderr, "cairn: warning: records that have no key, or not in the format %s: %llu\n", a.key.format,
                (unsigned long long)c.n_unfit);
    }
    key_forms_close(&c.keys);
    (void)cairn_client_on_event(cli->client, NULL, NULL);
    if (c.consumer != NULL && c.commit_interval_ns > 0) {
        cairn_consumer_on_rebalance(c.consumer, NULL, NULL);
        consume_commit_last(&c);
    }
    cairn_consumer_close(c.consumer);
    record_out_close(&c.out);
    coded_free(c.coded);
    cairn_group_offsets_free(c.peeked);
    free(c.assigned);
    free(c.sources);
    topic_choice_close(&c.topics);
    return rv;
}

const struct command command_consume = {
    .name = "consume",
    .operands = "[TOPIC...]",
    .summary = "Print the records of one or more topics",
    .examples = "  cairn consume --topic orders\n"
                "  cairn consume --topic orders --follow --format '%p/%o %k=%v\\n'\n"
                "  cairn consume --topic orders --group billing --follow\n"
                "  cairn consume --topic orders --group billing --option group_protocol=consumer\n"
                "  cairn consume --topic orders --group billing --peek --count 3\n"
                "  cairn consume orders 'payments-*' --format '%T %v\\n'\n"
                "  cairn consume --topic orders --schema\n"
                "  cairn consume --topic orders --key cus_8 --field 'amount>100' --time -2h --newest-first\n"
                "  cairn consume --topic orders --partition 2 --from 1000 --count 10 --json\n",
    .notes = "A batch of records that is damaged is skipped: an error names it, and the command exits with 1. With "
             "--group, the command stops at this batch, unless you add -X on_damaged=skip. Filters run on the nodes, which send only the records "
             "that match all of them. Patterns are matched once, when the command starts. On a terminal, control "
             "characters other than newlines and tabs are shown as escapes; a pipe or a file gets the exact bytes. "
             "With --group, a record is committed once the program behind a pipe has read it, even if that fails later. "
             "If an open transaction hides the records of other producers for longer than --timeout, the command "
             "exits with 1. JSON output that is cut short ends with a line that has \"error\".",
    .args = consume_table,
    .run = run_consume,
};
