/* cairn consume: print the records of a topic. */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/cli/cli.h"
#include "client/cli/cluster/own_rights.h"
#include "client/cli/commands/commands.h"
#include "client/cli/groups/own_group.h"
#include "client/cli/output/output.h"
#include "client/cli/records/coded.h"
#include "client/cli/records/hidden_records.h"
#include "client/cli/records/record_out.h"
#include "client/cli/records/record_print.h"
#include "client/cli/records/record_read.h"
#include "client/cli/records/search.h"
#include "client/cli/records/topic_choice.h"
#include "client/cli/schedules/key_forms.h"
#include "proto/base/units.h"
#include "proto/schema/schema_id.h"

#define FOLLOW_POLL_MS 200
#define READ_POLL_MS 50          /* with an end: how often to check whether it is reached */
#define READ_WAIT_MS "50"        /* and how long a node waits for new records before it answers */
#define STOP_GRACE_MS 500        /* after a signal */
#define GROUP_STOP_GRACE_MS 3000 /* the same with --group: time to commit and to leave */
#define COMMIT_INTERVAL_MS 5000
#define COMMIT_WAIT_MS 3000
#define SCHEMA_HINT "Some keys or values seem to have a schema id. To show them as JSON, add --schema.\n"

/* In source.end. */
#define END_NOT_READ (-2)
#define END_UNKNOWN (-1) /* the partition has not answered yet */

struct consume_args {
    struct arg_list topics;
    const char *include;
    const char *from;
    const char *group;
    bool peek;
    bool move_offsets;
    struct arg_list partitions;
    bool follow;
    uint64_t count;
    bool uncommitted;
    const char *format;
    struct key_args key;
    bool schema;
    bool raw_avro;
    char *avro_bytes;
    struct arg_list options;
    struct search_args search;
};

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

/* A partition of one of the topics. */
struct source {
    const char *topic;
    int32_t partition;
    int64_t end; /* where to stop without a group */
};

struct consume {
    struct cli *cli;
    const struct consume_args *args;
    struct cairn_consumer *consumer;
    struct topic_choice topics;
    const char *topic;        /* of the records that are being printed */
    uint32_t partition_count; /* of all topics */
    struct cairn_topic_partition *assigned; /* by the group; room for all */
    struct cairn_group_offsets *peeked;     /* with --peek: where to begin */
    uint64_t commit_interval_ns;            /* 0: it does not commit */
    uint64_t commit_ns;                     /* when the next commit is due */
    char hidden[CAIRN_ERROR_TEXT_SIZE];     /* a partition whose last records an open transaction hides; "": none */
    struct source *sources;                 /* by topic, then by partition; NULL with a group */
    uint64_t quiet_end_ns; /* if no record comes until then, stop, or name the partitions that do not answer */
    uint32_t reads;        /* partitions that are read without a group */
    uint32_t done;         /* the sources before this one are read to their end */
    uint32_t behind_end;   /* of them: partitions that end before --from */
    int64_t highest_end;   /* the highest end among those */
    bool incomplete;                        /* a partition, or a batch, was not read */
    struct cairn_error error;
    char damage[CAIRN_ERROR_TEXT_SIZE]; /* the last text about a damaged batch */
    uint64_t records;                   /* printed */
    struct record_out out;
    bool terminal;            /* standard output is one */
    bool has_schema_ids;      /* a person has been shown a record that --schema would decode */
    struct coded *coded;      /* NULL: records are shown as they are */
    enum key_format key_format;
    struct key_forms keys; /* the forms of all --key, with --key-format */
    uint64_t n_unfit;      /* records without a key in that format */
    atomic_flag missing_told; /* clear: a topic of the group is missing */
    _Atomic bool missing;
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

static bool partition_wanted(const struct consume_args *a, uint32_t partition)
{
    for (size_t i = 0; i < a->partitions.count; i++) {
        if (strtoul(a->partitions.items[i], NULL, 10) == partition) {
            return true;
        }
    }
    return a->partitions.count == 0;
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

static int64_t first_offset(const struct consume *c, const struct source *s, int64_t from)
{
    for (size_t i = 0; c->peeked != NULL && i < c->peeked->count; i++) {
        const struct cairn_topic_partition *committed = &c->peeked->partitions[i];

        if (committed->partition == s->partition && strcmp(committed->topic, s->topic) == 0) {
            return committed->offset;
        }
    }
    return from;
}

static int consume_assign(struct consume *c, int64_t from)
{
    struct source *s = c->sources = calloc((size_t)c->partition_count + 1, sizeof *c->sources);

    for (size_t t = 0; s != NULL && t < c->topics.count; t++) {
        for (uint32_t i = 0; i < c->topics.partition_counts[t]; i++, s++) {
            *s = (struct source){c->topics.names[t], (int32_t)i, END_NOT_READ};
            int64_t offset = first_offset(c, s, from);
            if (!partition_wanted(c->args, i) || (offset == CAIRN_OFFSET_LATEST && !c->args->follow)) {
                continue;
            }
            s->end = END_UNKNOWN;
            c->reads++;
            if (cairn_consumer_assign(c->consumer, s->topic, s->partition, offset, &c->error) != 0) {
                return cli_fail(&c->error);
            }
        }
    }
    return s != NULL ? EXIT_OK : EXIT_FAILED;
}

/* The index in c->sources. */
static uint32_t source_of(const struct consume *c, const char *topic, int32_t partition)
{
    uint32_t first = 0;

    for (size_t t = 0; strcmp(c->topics.names[t], topic) != 0; t++) {
        first += c->topics.partition_counts[t];
    }
    return first + (uint32_t)partition;
}

/* The end of source @i when it first answered. END_UNKNOWN: it has not answered yet. */
static int64_t end_of(struct consume *c, uint32_t i)
{
    if (c->sources[i].end == END_UNKNOWN) {
        (void)cairn_consumer_high_watermark(c->consumer, c->sources[i].topic, c->sources[i].partition, &c->sources[i].end);
    }
    return c->sources[i].end;
}

static bool partition_done(struct consume *c, uint32_t i)
{
    int64_t end = end_of(c, i);
    int64_t position;

    return end == END_NOT_READ ||
           (end >= 0 && cairn_consumer_position(c->consumer, c->sources[i].topic, c->sources[i].partition, &position) == 0 &&
            position >= end);
}

/* True if all partitions from the group are read to their end. With @tell, prints those that are not. */
static bool group_done(struct consume *c, bool tell)
{
    size_t open = 0;
    size_t count;

    cairn_consumer_assignment(c->consumer, c->assigned, c->partition_count, &count);
    for (size_t i = 0; i < count && i < c->partition_count; i++) {
        const struct cairn_topic_partition *p = &c->assigned[i];
        int64_t end;

        if (cairn_consumer_high_watermark(c->consumer, p->topic, p->partition, &end) != 0 || end < 0 ||
            p->offset < end) {
            open++;
            if (tell && open <= CLI_REPEATED_LINES_MAX) {
                fprintf(stderr,
                        "cairn: %s partition %d returns no records: does it have a leader? "
                        "If the topic is tiered, can its bucket be read? To see why: cairn cluster check\n",
                        p->topic, p->partition);
            }
        }
    }
    if (tell && open > CLI_REPEATED_LINES_MAX) {
        fprintf(stderr, "cairn: %zu partitions return no records in all\n", open);
    }
    if (tell && count == 0) {
        fprintf(stderr, "cairn: the group assigned no partition to this member in %u ms\n", c->cli->timeout_ms);
    }
    return count > 0 && open == 0;
}

static bool consume_done(struct consume *c)
{
    if (c->args->follow) {
        return false;
    }
    if (c->args->group != NULL) {
        return group_done(c, false);
    }
    while (c->done < c->partition_count && partition_done(c, c->done)) {
        c->done++;
    }
    return c->done == c->partition_count;
}

/* The hint comes after the records, where it is seen, unless they never end. A script that runs on a terminal gets
 * stderr mixed in, so there is none with --json or --format. */
static void look_for_schema_id(struct consume *c, const struct cairn_record *record)
{
    struct schema_payload p;

    if (c->has_schema_ids || c->args->schema || c->cli->json || c->args->format != NULL ||
        !(c->terminal || c->cli->terminal_err)) {
        return;
    }
    c->has_schema_ids = coded_payload(*record, false, &p) || (coded_payload(*record, true, &p) && !p.may_be_plain);
    if (c->has_schema_ids && c->args->follow) {
        fputs(SCHEMA_HINT, stderr);
    }
}

/* False: standard output cannot be written any more, or a signal came. */
static bool print_one(void *data, int32_t partition, struct cairn_record *record)
{
    struct consume *c = data;
    const char *format = c->args->format != NULL ? c->args->format : "%v\\n";
    char *key = c->key_format > KEY_JSON ? malloc(KEY_SHOWN_SIZE(record->key_size)) : NULL;

    if (key != NULL && record->key != NULL && key_format_show(c->key_format, record->key, record->key_size, key)) {
        record->key = key;
        record->key_size = strlen(key);
    } else {
        c->n_unfit += c->key_format > KEY_JSON;
    }
    look_for_schema_id(c, record);
    if (c->cli->json && c->terminal) {
        record_print_json_escaped(c->out.stream, c->topic, partition, record);
    } else if (c->cli->json) {
        record_print_json(c->out.stream, c->topic, partition, record);
    } else {
        record_print(c->out.stream, c->terminal, format, c->topic, partition, record);
    }
    free(key);
    c->records++;
    return record_out_mark(&c->out, partition, record->offset);
}

/* Print the records of one poll. Returns like print_one(). */
static bool records_print(struct consume *c, struct cairn_records *records)
{
    int32_t partition = cairn_records_partition(records);
    bool ends = c->sources != NULL && !c->args->follow;
    int64_t end = ends ? end_of(c, source_of(c, cairn_records_topic(records), partition)) : 0;
    struct cairn_record record;
    bool ok = true;

    c->topic = cairn_records_topic(records);
    while (ok && c->records < c->args->count && cairn_records_next(records, &record)) {
        if (ends && end >= 0 && record.offset >= end) {
            continue; /* it is newer than the end that was found */
        }
        if (c->coded != NULL) {
            coded_read(c->coded, c->topic, partition, &record, (bool[]){c->key_format > KEY_JSON, false});
        }
        ok = print_one(c, partition, &record);
    }
    if (c->coded != NULL && c->args->follow) {
        coded_report(c->coded, false);
    }
    if (ok && (c->args->follow || c->args->group != NULL)) {
        ok = record_out_flush(&c->out); /* these records must be written before the next commit */
    }
    /* the group continues with the first record that was not written */
    if (!ok && c->args->group != NULL && c->out.count > 0) {
        (void)cairn_consumer_seek(c->consumer, c->topic, partition, c->out.marks[0].offset, NULL);
    }
    return ok;
}

/* Nothing came for as long as --timeout says. Prints each partition that is silent, once. Returns the exit code. */
static int silent_tell(struct consume *c)
{
    size_t answered = 0;
    size_t silent = 0;

    if (c->args->group != NULL) {
        size_t count;
        (void)group_done(c, true);
        cairn_consumer_assignment(c->consumer, c->assigned, c->partition_count, &count);
        return count > 0 ? EXIT_FAILED : EXIT_UNREACHABLE;
    }
    for (uint32_t i = 0; i < c->partition_count; i++) {
        bool known = end_of(c, i) >= 0;

        answered += known;
        if (c->sources[i].end == END_UNKNOWN || (!c->args->follow && !partition_done(c, i))) {
            silent++;
            c->incomplete = true;
            if (silent > CLI_REPEATED_LINES_MAX) {
                continue;
            }
            fprintf(stderr,
                    "cairn: %s partition %u %s in %u ms: does it have a leader and a majority of its replicas? "
                    "If the topic is tiered, can its bucket be read? To see why: cairn cluster check\n",
                    c->sources[i].topic, (unsigned)c->sources[i].partition,
                    known ? "returned no more records" : "did not answer", c->cli->timeout_ms);
        }
    }
    if (silent > CLI_REPEATED_LINES_MAX) {
        fprintf(stderr, "cairn: %zu partitions are silent in all\n", silent);
    }
    return silent == 0 ? EXIT_OK : answered > 0 ? EXIT_FAILED : EXIT_UNREACHABLE;
}

/* Replaces the library's advice, which is meant for programs. */
static int group_out_of_range(struct consume *c)
{
    char *advice = strstr(c->error.text, ": seek,");
    int rv;

    if (advice != NULL) {
        *advice = '\0';
    }
    rv = cli_fail(&c->error);
    fprintf(stderr,
            "To see whether the group has lost records: cairn group lag %s\n"
            "To continue at the oldest record: cairn group reset-offsets %s --topic TOPIC:PARTITION --to-earliest "
            "--no-dry-run\n",
            c->args->group, c->args->group);
    return rv;
}

/* --from OFFSET is outside of a partition's records. If it is after the end, there is nothing to read. If it is
 * before the first record, this is an error. */
static int out_of_range(struct consume *c)
{
    struct cairn_error error = c->error;
    bool found = false;

    for (uint32_t i = 0; !c->args->follow && c->sources != NULL && i < c->partition_count; i++) {
        struct cairn_offsets offsets;
        struct cairn_error ignored;
        int64_t position;

        if (end_of(c, i) == END_UNKNOWN &&
            cairn_consumer_position(c->consumer, c->sources[i].topic, c->sources[i].partition, &position) == 0 && position >= 0 &&
            cairn_admin_offsets(c->cli->client, c->sources[i].topic, c->sources[i].partition, cli_left_ms(c->cli), &offsets, &ignored) ==
                0 &&
            position >= offsets.high_watermark) {
            (void)cairn_consumer_unassign(c->consumer, c->sources[i].topic, c->sources[i].partition);
            c->sources[i].end = END_NOT_READ;
            c->behind_end++;
            c->highest_end = offsets.high_watermark > c->highest_end ? offsets.high_watermark : c->highest_end;
            found = true;
        }
    }
    return found ? EXIT_OK : cli_fail(&error);
}

/* No partition has as many records as --from skips. */
static int all_behind_end(const struct consume *c)
{
    fprintf(stderr, "cairn: --from %s is after the end of %s%s: the last offset is %lld\n", c->args->from,
            c->topics.count > 1 ? "all topics" : c->topics.names[0], c->reads > 1 ? ", in each partition" : "", (long long)c->highest_end - 1);
    return EXIT_FAILED;
}

/* A group would commit past the batch, and never see it again. */
static bool skips_damage(const struct consume_args *a)
{
    const char *policy = cli_option_given(&a->options, "on_damaged");

    return policy != NULL ? strcmp(policy, "skip") == 0 : a->group == NULL;
}

/* Reports a batch that cannot be read, after which the consumer continues. False: it does not continue, or @rv is
 * another error. */
static bool damage_tell(struct consume *c, int rv)
{
    bool damaged = rv == CAIRN_ERR_CORRUPT || rv == CAIRN_ERR_MALFORMED || rv == CAIRN_ERR_UNSUPPORTED_CODEC;

    if (!damaged || !skips_damage(c->args) || strcmp(c->damage, c->error.text) == 0) {
        return false;
    }
    memcpy(c->damage, c->error.text, sizeof c->damage);
    (void)cli_fail(&c->error);
    c->incomplete = true;
    return true;
}

/* On the client's thread. */
static void on_event(void *arg, const struct cairn_event *event)
{
    struct consume *c = arg;

    if (event->kind == CAIRN_EVENT_TOPIC_MISSING && !atomic_flag_test_and_set(&c->missing_told)) {
        fprintf(stderr, "cairn: %s: %s\n", event->topic, event->text);
        c->missing = true;
        cairn_consumer_wakeup(c->consumer);
    }
}

/* The command commits by itself, because a record in a pipe may never be read. */
static void commit_when_due(struct consume *c)
{
    if (c->commit_interval_ns == 0 || clock_ns() < c->commit_ns) {
        return;
    }
    if (record_out_was_taken(&c->out)) {
        (void)cairn_consumer_commit_async(c->consumer, NULL, 0, NULL, NULL, NULL);
    }
    c->commit_ns = clock_ns() + c->commit_interval_ns;
}

/* Before the partitions go to another member. */
static void commit_last(struct consume *c)
{
    struct cairn_error error;

    if (!record_out_was_taken(&c->out)) {
        cli_warn_on_stderr("the reader of the output has left, so the group will get the records since its last commit "
                           "again. To take a number of records, use --count");
    } else if (cairn_consumer_commit(c->consumer, NULL, 0, COMMIT_WAIT_MS, &error) != 0) {
        cli_warn_on_stderr(error.text);
    }
}

static void on_rebalance(void *arg, struct cairn_consumer *consumer, enum cairn_rebalance what,
                         const struct cairn_topic_partition *partitions, size_t count)
{
    if (what == CAIRN_REBALANCE_REVOKED) {
        commit_last(arg);
    }
}

static int consume_loop(struct consume *c)
{
    uint32_t poll_ms = c->args->follow ? FOLLOW_POLL_MS : READ_POLL_MS;
    bool told = false;

    c->quiet_end_ns = c->cli->deadline_ns;
    while (c->records < c->args->count && !cli_interrupted(c->cli) && !output_reader_left() && !c->missing) {
        struct cairn_records *records;

        commit_when_due(c);
        bool done = consume_done(c);
        int rv = cairn_consumer_poll(c->consumer, done ? 0 : poll_ms, &records, &c->error);

        if (rv == CAIRN_ERR_OFFSET_OUT_OF_RANGE) {
            rv = c->args->group != NULL ? group_out_of_range(c) : out_of_range(c);
            if (rv != EXIT_OK) {
                return rv;
            }
            continue;
        }
        if (damage_tell(c, rv)) {
            continue;
        }
        if (rv != 0) {
            return cli_fail(&c->error); /* also for the last records that were printed: they may be damaged */
        }
        if (done) {
            break;
        }
        if (records != NULL) {
            c->quiet_end_ns = clock_ns() + c->cli->timeout_ms * 1000000ull;
            if (!records_print(c, records)) {
                break;
            }
            continue;
        }
        if (!record_out_flush(&c->out)) {
            break;
        }
        if (!told && clock_ns() > c->quiet_end_ns) {
            if (!c->args->follow) {
                return silent_tell(c);
            }
            told = true;
            if (c->args->group == NULL) {
                (void)silent_tell(c);
            }
        }
    }
    if (c->behind_end > 0 && c->behind_end == c->reads) {
        return all_behind_end(c);
    }
    return c->incomplete || c->missing ? EXIT_FAILED : EXIT_OK;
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

static int group_prepare(struct consume *c, struct cairn_options *options)
{
    const char *commits = cli_option_given(&c->args->options, "auto_commit");
    const char *interval = cli_option_given(&c->args->options, "auto_commit_interval_ms");
    char plain[UNITS_NUMBER_SIZE];
    bool is_own;

    if (commits != NULL && strcmp(commits, "true") != 0) {
        return EXIT_OK;
    }
    if (own_group_claim(c->cli, c->args->group, &is_own, &c->error) != 0) {
        return cli_fail(&c->error);
    }
    if (!is_own && !c->args->move_offsets) {
        fprintf(stderr,
                "cairn: another program uses group \"%s\", and would skip the records that this command prints. To only "
                "look at them, add --peek. To take them from it, add --move-offsets\n",
                escaped(c->args->group));
        return EXIT_FAILED;
    }
    if (interval != NULL && units_setting("auto_commit_interval_ms", interval, plain)) {
        interval = plain;
    }
    c->commit_interval_ns = (interval != NULL ? strtoull(interval, NULL, 10) : COMMIT_INTERVAL_MS) * 1000000;
    c->commit_ns = clock_ns() + c->commit_interval_ns;
    (void)cairn_options_set(options, "auto_commit", "false");
    return EXIT_OK;
}

/* Assigns the partitions with their first offsets, or joins the group. */
static int consume_begin(struct consume *c, const struct command *command, int64_t from)
{
    struct cairn_options *options = cairn_options_new();
    int rv;

    if (!c->args->follow) {
        (void)cairn_options_set(options, "fetch_max_wait_ms", READ_WAIT_MS);
    }
    (void)cairn_options_set(options, "on_damaged", skips_damage(c->args) ? "skip" : "retry");
    if (c->args->uncommitted) {
        (void)cairn_options_set(options, "isolation", "uncommitted");
    }
    rv = cli_options(command, &c->args->options, options);

    if (c->args->group != NULL) {
        (void)cairn_options_set(options, "group_id", c->args->group);
        (void)cairn_options_set(options, "from_offset", from == CAIRN_OFFSET_LATEST ? "latest" : "earliest");
        c->assigned = calloc((size_t)c->partition_count + 1, sizeof *c->assigned);
        rv = c->assigned == NULL ? EXIT_FAILED : rv;
        rv = rv == EXIT_OK ? group_prepare(c, options) : rv;
    }
    if (rv == EXIT_OK && cairn_consumer_open(c->cli->client, options, &c->consumer, &c->error) != 0) {
        rv = cli_fail(&c->error);
    }
    cairn_options_free(options);
    if (rv == EXIT_OK && c->args->group == NULL) {
        return consume_assign(c, from);
    }
    if (rv == EXIT_OK) {
        (void)cairn_client_on_event(c->cli->client, on_event, c);
    }
    if (rv == EXIT_OK && c->commit_interval_ns > 0) {
        cairn_consumer_on_rebalance(c->consumer, on_rebalance, c);
    }
    if (rv == EXIT_OK && cairn_consumer_subscribe(c->consumer, (const char *const *)c->topics.names, c->topics.count, &c->error) != 0) {
        rv = cli_fail(&c->error);
    }
    return rv;
}

static int search_topic(struct consume *c, size_t topic, int64_t from)
{
    const struct consume_args *a = c->args;
    struct search s = {
        .cli = c->cli, .args = &a->search, .count = a->count - c->records, .out = &c->out, .print = print_one, .data = c};
    uint32_t partitions[ARG_LIST_MAX];

    c->topic = c->topics.names[topic];
    cairn__native__search_request__init(&s.request);
    for (size_t i = 0; i < a->partitions.count; i++) {
        partitions[s.request.n_partition] = (uint32_t)strtoul(a->partitions.items[i], NULL, 10);
        s.request.n_partition += partitions[s.request.n_partition] < c->topics.partition_counts[topic];
    }
    if (a->partitions.count > 0 && s.request.n_partition == 0) {
        return EXIT_OK;
    }
    s.request.partition = partitions;
    s.request.topic = c->topics.names[topic];
    s.request.from_offset = from == CAIRN_OFFSET_LATEST ? -1 : from == CAIRN_OFFSET_EARLIEST ? 0 : from;
    s.request.follow = a->follow;
    s.request.uncommitted = a->uncommitted;
    s.request.schema = a->schema;
    s.request.raw_avro = a->raw_avro;
    s.request.avro_bytes = a->avro_bytes;
    s.keys = c->keys.exact.items;
    s.n_keys = c->keys.exact.n;
    s.names_topic = c->topics.count > 1;
    return search_run(&s);
}

static int read_keys(struct consume *c)
{
    const struct arg_list *texts = &c->args->search.keys;
    struct key_forms *forms = NULL;

    if (c->key_format == KEY_TEXT || texts->count == 0) {
        return EXIT_OK;
    }
    int rv = key_forms_new(c->cli, &c->args->key, (char **)(uintptr_t)texts->items, (int)texts->count, &forms);
    for (size_t i = 0; i < texts->count; i++) {
        for (size_t k = 0; k < forms[i].exact.n; k++) {
            key_forms_add(&c->keys, forms[i].exact.items[k].data, forms[i].exact.items[k].len);
        }
    }
    key_forms_free(forms, (int)texts->count);
    return rv;
}

/* Searches one topic after the other. */
static int consume_search(struct consume *c, int64_t from)
{
    const struct consume_args *a = c->args;
    int rv = read_keys(c);

    if (a->group != NULL || a->peek) {
        return cli_usage(c->cli->command,
                         "a search cannot be used with --group: the group would skip the other records");
    }
    if (c->topics.count > 1 && (a->follow || a->search.cursor_file != NULL)) {
        return cli_usage(c->cli->command, "a search with --follow or --cursor reads only one topic");
    }
    for (size_t i = 0; i < c->topics.count && rv == EXIT_OK && !cli_interrupted(c->cli); i++) {
        if (i == 0 || (c->records < a->count && !c->out.ended)) {
            cli_answered(c->cli);
            rv = search_topic(c, i, from);
        }
    }
    return rv;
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

/* With --count it does not wait, because the records before the transaction may be enough. */
static int await_hidden_records(struct consume *c)
{
    uint64_t deadline_ns = c->args->count == UINT64_MAX ? clock_ns() + c->cli->timeout_ms * 1000000ull : 0;

    for (size_t t = 0; t < c->topics.count && c->hidden[0] == '\0'; t++) {
        struct cairn_topic_info **topic = &c->topics.descriptions[t];

        if (*topic == NULL &&
            cairn_admin_describe_topic(c->cli->client, c->topics.names[t], c->cli->timeout_ms, topic, &c->error) != 0) {
            return cli_fail(&c->error);
        }
        for (uint32_t i = 0; i < (*topic)->partition_count && c->hidden[0] == '\0'; i++) {
            if (partition_wanted(c->args, i) && hidden_records_remain(c->cli, *topic, i, deadline_ns)) {
                snprintf(c->hidden, sizeof c->hidden, "%.200s partition %u", (*topic)->name, i);
            }
        }
    }
    c->cli->deadline_ns = clock_ns() + c->cli->timeout_ms * 1000000ull;
    return EXIT_OK;
}

static int consume_topics(struct consume *c, const struct command *command, int64_t from)
{
    int rv = reads_to_end(c->args, from) ? await_hidden_records(c) : EXIT_OK;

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
        end_output(&c, rv);
    }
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
        commit_last(&c);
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
