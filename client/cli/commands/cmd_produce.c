/* cairn produce: writes a record for each line of files or standard input. */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "client/cli/cli.h"
#include "client/cli/commands/commands.h"
#include "client/cli/mirror/replay.h"
#include "client/cli/output/output.h"
#include "client/cli/output/private_file.h"
#include "client/cli/parser/times.h"
#include "client/cli/records/coded.h"
#include "client/cli/records/lines.h"
#include "client/cli/records/partition_choice.h"
#include "client/cli/records/record_print.h"
#include "client/cli/records/record_read.h"
#include "client/src/producer_replay.h"
#include "proto/base/list.h"

#define LOOK_EVERY 1024    /* how many records are sent before signals and progress are checked */
#define STOP_FLUSH_MS 1000 /* after a signal: time for the answers that are under way */
#define STOP_GRACE_MS 1500 /* after a signal: then the process ends, whatever it does */
#define LOOK_AHEAD_BYTES (1u << 20)
#define LOOK_AHEAD_MS 200
#define DELIMITER_MAX 64
#define DELIVERY_TIMEOUT_MIN_MS 100
#define DELAY_MAX_MS (36600 * INT64_C(86400000)) /* the highest schedule.max.delay.ms */

struct produce_args {
    const char *topic;
    const char *fixed_key;
    const char *delimiter;
    bool key_optional;
    bool replay;
    struct arg_list included_erased;
    const char *input;
    const char *partition;
    bool keep_partitions;
    const char *compression;
    const char *ack_log;
    uint32_t delivery_timeout_ms;
    const char *deliver_after;
    const char *deliver_at;
    const char *schema;
    const char *key_schema;
    bool raw_avro;
    struct arg_list headers;
    struct arg_list options;
};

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

/* A comment or blank line at the start of the input. Only a later line shows whether it is a value. */
struct held_line {
    struct list link;
    const char *name; /* of its file */
    uint64_t number;
    size_t size;
    char text[];
};

struct produce {
    struct cli *cli;
    const struct produce_args *args;
    int32_t partition;
    uint32_t delivery_timeout_ms; /* 0: the default */
    int64_t due_ms;               /* --deliver-at, or the delay of --deliver-after */
    bool json;                    /* lines are JSON */
    bool json_assumed;            /* only because of --json: the first line with content decides */
    struct list held;             /* of struct held_line, until then */
    size_t held_bytes;
    bool exact;                   /* --input raw or file */
    bool whole;                   /* --input file */
    struct cairn_header headers[ARG_LIST_MAX + RECORD_HEADERS_MAX]; /* those of --header, then a record's own */
    char delimiter[DELIMITER_MAX];
    size_t delimiter_size;
    struct cairn_producer *producer;
    struct coded *coded; /* NULL: values are written as they are */
    struct progress progress;
    struct record_origins origins;
    struct partition_choice choice; /* zeroed if the options decide */
    struct replay *replay;
    int compare_status; /* the exit code of the last call of @replay */
    bool compared;      /* the lines come from @replay */
    FILE *ack_log;
    uint64_t bytes;   /* read */
    _Atomic uint64_t records; /* taken by the producer */
    uint64_t begin_ns;
    struct cairn_error error;
    char refusal[2 * CAIRN_ERROR_TEXT_SIZE]; /* why a line is not a record; empty: see @error */
    /* The present position. A signal handler reads it, too. */
    const char *_Atomic name;
    _Atomic uint64_t line;
    _Atomic uint64_t line_taken; /* the last one that the producer took */
    /* Written by the delivery callback's thread. */
    _Atomic uint64_t acknowledged;
    _Atomic uint64_t unknown;
    _Atomic uint64_t failed;
    _Atomic bool is_refused; /* its login, so further records would fail too */
};

/* In ack-log mode, the tag of a record: its key, which is printed when the record is acknowledged. */
struct tag {
    size_t size;
    char key[];
};

static void log_delivery(struct produce *p, const struct cairn_delivery *d)
{
    long long now_ms = wall_clock_ms();

    for (size_t i = 0; i < d->count; i++) {
        struct tag *tag = d->tags[i];

        if (d->code == CAIRN_OK) {
            fprintf(p->ack_log, "%d %lld %lld %.*s\n", d->partition,
                    d->base_offset < 0 ? -1ll : (long long)d->base_offset + (long long)i, now_ms,
                    tag != NULL ? (int)tag->size : 0, tag != NULL ? tag->key : "");
        }
        free(tag);
    }
}

static void on_delivery(void *arg, const struct cairn_delivery *d)
{
    struct produce *p = arg;

    if (p->ack_log != NULL) {
        log_delivery(p, d);
    }
    if (d->code == CAIRN_OK) {
        p->acknowledged += d->count;
        return;
    }
    if (d->code == CAIRN_ERR_UNKNOWN_OUTCOME) {
        p->unknown += d->count;
    } else {
        p->failed += d->count;
    }
    if (d->code == CAIRN_ERR_AUTHENTICATION) {
        p->is_refused = true;
    }
    fprintf(stderr, "%scairn: %s partition %d: %zu record%s %s: %s\n", p->progress.drawn_ns != 0 ? "\r\033[K" : "",
            d->topic, d->partition, d->count, d->count == 1 ? "" : "s",
            d->code == CAIRN_ERR_UNKNOWN_OUTCOME ? "with unknown outcome" : "certainly not written", d->text);
}

static struct tag *tag_new(const struct cairn_message *m)
{
    struct tag *tag = malloc(sizeof *tag + m->key_size);

    if (tag != NULL) {
        tag->size = m->key_size;
        if (m->key_size > 0) {
            memcpy(tag->key, m->key, m->key_size);
        }
    }
    return tag;
}

/* The line cannot be made into a record: print why. */
static bool line_refuse(struct produce *p, const char *why)
{
    p->error.code = CAIRN_ERR_INVALID_RECORD;
    snprintf(p->refusal, sizeof p->refusal, "%.150s, line %llu: %.330s", p->name, (unsigned long long)p->line, why);
    return false;
}

/* Splits @line at the key delimiter. */
static bool line_split(struct produce *p, const char *line, size_t size, struct cairn_message *m)
{
    const char *at = p->delimiter_size > 0 ? memmem(line, size, p->delimiter, p->delimiter_size) : NULL;

    m->value = line;
    m->value_size = size;
    if (at != NULL) {
        m->key = line;
        m->key_size = (size_t)(at - line);
        m->value = at + p->delimiter_size;
        m->value_size = size - m->key_size - p->delimiter_size;
    } else if (p->delimiter_size > 0 && !p->args->key_optional) {
        return line_refuse(p, "the key delimiter is missing (--key-optional: then the record has no key, or that of -k)");
    }
    return true;
}

static int producer_send(struct produce *p, const struct cairn_message *m)
{
    if (p->args->deliver_after != NULL) {
        return cairn_producer_schedule(p->producer, m, wall_clock_ms() + p->due_ms, &p->error);
    }
    if (p->args->deliver_at != NULL) {
        return cairn_producer_schedule(p->producer, m, p->due_ms, &p->error);
    }
    return cairn_producer_send(p->producer, m, &p->error);
}

/* Returns false if the producer does not accept the record. @origin: see partition_choice_apply(). */
static bool message_send(struct produce *p, const struct record_read *origin, struct cairn_message *m)
{
    char why[CODED_WHY_SIZE];

    if (p->is_refused) {
        return line_refuse(p, "the cluster refuses the login, so the rest of the input was not sent");
    }
    if (m->key == NULL && p->args->fixed_key != NULL) {
        m->key = p->args->fixed_key;
        m->key_size = strlen(p->args->fixed_key);
        origin = NULL;
    }
    if (p->coded != NULL && ((m->key != NULL && !coded_allows(p->coded, CODED_KEY, m->topic)) ||
                             (m->value != NULL && !coded_allows(p->coded, CODED_VALUE, m->topic)))) {
        return line_refuse(p, "the record was not encoded");
    }
    if (p->coded != NULL && (!coded_write(p->coded, CODED_KEY, &m->key, &m->key_size, why) ||
                             !coded_write(p->coded, CODED_VALUE, &m->value, &m->value_size, why))) {
        return line_refuse(p, why);
    }
    /* A key that was encoded anew may have other bytes than in the source. */
    const char *obstacle = partition_choice_apply(&p->choice, p->args->key_schema == NULL ? origin : NULL, m);
    if (obstacle != NULL) {
        return line_refuse(p, obstacle);
    }
    if (p->args->headers.count > 0) {
        for (size_t i = 0; i < m->header_count; i++) {
            p->headers[p->args->headers.count + i] = m->headers[i];
        }
        m->headers = p->headers;
        m->header_count += p->args->headers.count;
    }
    m->tag = p->ack_log != NULL ? tag_new(m) : NULL;
    while (producer_send(p, m) != 0) {
        if (p->error.code != CAIRN_ERR_BUFFER_FULL || cli_interrupted(p->cli)) {
            free(m->tag);
            memcpy(why, p->error.text, sizeof p->error.text);
            snprintf(p->error.text, sizeof p->error.text, "%.80s, line %llu: %.150s", p->name,
                     (unsigned long long)p->line, why);
            return false;
        }
    }
    p->records++;
    if (p->records % LOOK_EVERY == 0) {
        progress_draw(&p->progress, p->bytes, p->records, p->acknowledged);
    }
    return true;
}

/* Whether to skip a line that is blank or a comment. It is skipped only where it cannot be a record. */
static bool line_is_filler(const struct produce *p, const char *line, size_t size)
{
    if (p->exact || !text_is_blank_or_comment(line, size)) {
        return false;
    }
    if (p->delimiter_size > 0 && memmem(line, size, p->delimiter, p->delimiter_size) != NULL) {
        return p->args->key_schema != NULL;
    }
    return (p->json && !p->json_assumed) || p->args->schema != NULL || (p->delimiter_size > 0 && !p->args->key_optional);
}

static bool json_send(struct produce *p, const char *line, size_t size, const struct record_read *record,
                      struct cairn_message *m)
{
    if (p->args->keep_partitions && record->partition < 0) {
        return line_refuse(p, "--keep-partitions needs a \"partition\" in each record");
    }
    if (p->args->keep_partitions) {
        m->partition = record->partition;
    }
    if (!p->args->replay) {
        record_origins_warn(&p->origins, record, m);
    } else if (record->topic == NULL || record->partition < 0) {
        return line_refuse(p, "a replay needs a \"topic\" and a \"partition\" in each record");
    } else if (!p->compared && replay_takes(p->replay, record, m)) {
        p->compare_status = replay_add(p->replay, p->line, line, size, record, m);
        return p->compare_status == EXIT_OK || line_refuse(p, "the record could not be compared with its topic");
    } else {
        m->topic = record->topic;
        m->partition = record->partition;
    }
    /* 0 means now, except in a record that was read from a topic. */
    bool was_stored = p->args->replay || json_object_get(record->object, "offset") != NULL;
    if (m->timestamp_ms == 0 && (!was_stored || json_object_get(record->object, "timestamp_ms") == NULL)) {
        m->timestamp_ms = wall_clock_ms();
    }
    return message_send(p, record, m);
}

static bool record_send(struct produce *p, const char *line, size_t size)
{
    struct cairn_message m = {.topic = p->args->topic, .partition = p->partition};
    struct record_read record;
    bool ok;

    if (!p->json) {
        m.timestamp_ms = wall_clock_ms();
        return line_split(p, line, size, &m) && message_send(p, NULL, &m);
    }
    if (record_read_json(&record, line, size, &m)) {
        ok = json_send(p, line, size, &record, &m);
    } else {
        char why[sizeof record.error + 64];
        snprintf(why, sizeof why, "%s%s", record.error,
                 p->args->input == NULL ? " (to write each line as a value, add --input text)" : "");
        ok = line_refuse(p, why);
    }
    record_read_close(&record);
    return ok;
}

static bool compared_send(void *data, uint64_t number, const char *line, size_t size)
{
    struct produce *p = data;

    if (line != NULL) {
        p->line = number;
        return !cli_interrupted(p->cli) && record_send(p, line, size);
    }
    while (cairn_producer_flush(p->producer, 50, NULL) == CAIRN_ERR_TIMEOUT && !cli_interrupted(p->cli)) {
        progress_draw(&p->progress, p->bytes, p->records, p->acknowledged);
    }
    if (p->acknowledged != p->records) {
        snprintf(p->refusal, sizeof p->refusal, "not all records were acknowledged");
    }
    return p->acknowledged == p->records;
}

/* Writes the lines that have waited for the end of the input. @ok: it was reached. */
static bool replay_send(struct produce *p, bool ok)
{
    ok = ok && !cli_interrupted(p->cli);
    p->compare_status = ok ? replay_compare(p->replay) : p->compare_status;
    if (ok && p->compare_status != EXIT_OK) {
        snprintf(p->refusal, sizeof p->refusal, "the records could not be compared with their topics");
        ok = false;
    }
    if (ok && !p->replay->holds) {
        json_decref(replay_report(p->replay));
    }
    p->compared = true;
    ok = ok && (p->replay->dry_run || replay_write(p->replay, p->producer, compared_send, p));
    if (!ok && (!p->replay->holds || p->records > 0)) { /* mirror replay writes nothing before the comparison */
        fprintf(stderr, "cairn: exported records are written last, and some were not reached: replay them again\n");
    }
    return ok;
}

static bool line_hold(struct produce *p, const char *line, size_t size)
{
    struct held_line *held = malloc(sizeof *held + size);

    if (held == NULL) {
        return line_refuse(p, "out of memory");
    }
    *held = (struct held_line){.name = p->name, .number = p->line, .size = size};
    memcpy(held->text, line, size);
    list_push_back(&p->held, &held->link);
    p->held_bytes += sizeof *held + size;
    return true;
}

/* Settles whether the input of --json is JSON Lines. If not, the held lines are values too, and are sent. */
static bool format_decide(struct produce *p, bool json)
{
    const char *name = p->name;
    uint64_t number = p->line;
    bool ok = true;

    if (!json) {
        fprintf(stderr,
                "cairn: warning: the first line of %s is not a JSON record, so each line is written as a value; "
                "choose with --input text or --input json\n",
                p->name);
    }
    p->json = json;
    p->json_assumed = false;
    while (!list_empty(&p->held)) {
        struct held_line *held = list_entry(list_pop_front(&p->held), struct held_line, link);

        p->name = held->name;
        p->line = held->number;
        ok = ok && (json || record_send(p, held->text, held->size));
        free(held);
    }
    p->name = name;
    p->line = number;
    return ok;
}

static bool line_send(struct produce *p, const char *line, size_t size)
{
    if (line_is_filler(p, line, size)) {
        return true;
    }
    if (p->json && record_is_incomplete_line(line, size)) {
        return line_refuse(p, "the input ends early, because cairn consume has failed");
    }
    if (p->json_assumed && text_is_blank_or_comment(line, size) && p->held_bytes < LINE_MAX_BYTES) {
        return line_hold(p, line, size);
    }
    if (p->json_assumed && !format_decide(p, record_is_json(line, size))) {
        return false;
    }
    return record_send(p, line, size);
}

/* Waits until the descriptor is readable. Returns false if a signal came. */
static bool wait_readable(struct produce *p, int fd)
{
    struct pollfd fds[2] = {{.fd = fd, .events = POLLIN}, {.fd = p->cli->stop_fd, .events = POLLIN}};

    while (poll(fds, 2, 200) == 0) {
        progress_draw(&p->progress, p->bytes, p->records, p->acknowledged);
    }
    return !cli_interrupted(p->cli);
}

/* Shows p->choice the first line of a JSON input, and those that follow it within a moment. */
static enum lines_result look_ahead(struct produce *p, struct lines *lines)
{
    struct pollfd readable = {.fd = lines->fd, .events = POLLIN};
    enum lines_result result = LINES_OK;
    bool has_line = false;

    while (result == LINES_OK && !has_line && wait_readable(p, lines->fd)) {
        result = lines_read(lines);
        has_line = result == LINES_OK && (lines->eof || memchr(lines->buffer, '\n', lines->end) != NULL);
    }
    uint64_t deadline_ns = clock_ns() + LOOK_AHEAD_MS * 1000000ull;
    while (has_line && result == LINES_OK && !lines->eof && lines->end < LOOK_AHEAD_BYTES && clock_ns() < deadline_ns &&
           poll(&readable, 1, LOOK_AHEAD_MS) > 0) {
        result = lines_read(lines);
    }
    if (result == LINES_OK) {
        partition_choice_look_ahead(&p->choice, *lines);
    }
    return result;
}

/* Returns false if not all records were sent; p->error says why. A signal is not an error here. */
static bool fd_send(struct produce *p, int fd, const char *name)
{
    enum lines_result result = LINES_OK;
    struct lines lines;
    const char *line;
    size_t size;
    bool ok = true;

    p->name = name;
    p->line = 0;
    p->line_taken = 0;
    if ((fcntl(fd, F_GETFL) & O_ACCMODE) == O_WRONLY) { /* poll would wait for ever */
        snprintf(p->error.text, sizeof p->error.text, "read %s: it is closed", name);
        return false;
    }
    lines_init(&lines, fd, p->exact);
    lines.whole = p->whole;
    if (p->json && p->choice.partitions > 1) {
        result = look_ahead(p, &lines);
    }
    while (ok && result != LINES_END && result != LINES_ERROR && !cli_interrupted(p->cli)) {
        result = lines_next(&lines, &line, &size);
        if (result == LINES_OK) {
            p->line = lines.count;
            ok = line_send(p, line, size);
            p->line_taken = ok && list_empty(&p->held) && p->replay->n == 0 ? lines.count : p->line_taken;
            p->bytes += size + 1;
        } else if (result == LINES_WAIT && wait_readable(p, fd)) {
            result = lines_read(&lines);
        }
    }
    if (result == LINES_ERROR) {
        snprintf(p->error.text, sizeof p->error.text, "read %.100s after line %llu: %.80s%s", name,
                 (unsigned long long)lines.count, lines.error,
                 lines.is_not_text && !p->json ? ", or use --input raw for binary values" : "");
        ok = false;
    }
    if (result == LINES_END && p->whole && lines.count == 0) {
        ok = line_send(p, "", 0); /* an empty file is an empty value */
    }
    lines_close(&lines);
    return ok;
}

static bool inputs_send(struct produce *p, int count, char **names)
{
    bool ok = true;

    if (count == 0) {
        return fd_send(p, STDIN_FILENO, "standard input");
    }
    for (int i = 0; i < count && ok && !cli_interrupted(p->cli); i++) {
        bool standard = strcmp(names[i], "-") == 0;
        int fd = standard ? STDIN_FILENO : open(names[i], O_RDONLY | O_CLOEXEC);

        if (fd < 0) {
            snprintf(p->error.text, sizeof p->error.text, "open %.150s: %s", names[i], strerror(errno));
            return false;
        }
        ok = fd_send(p, fd, standard ? "standard input" : names[i]);
        if (!standard) {
            close(fd);
        }
    }
    return ok;
}

/* Total size of all inputs; 0 if one of them is not a regular file. */
static uint64_t inputs_size(int count, char **names)
{
    uint64_t size = 0;
    struct stat st;

    if (count == 0) {
        return fstat(STDIN_FILENO, &st) == 0 && S_ISREG(st.st_mode) ? (uint64_t)st.st_size : 0;
    }
    for (int i = 0; i < count; i++) {
        if (stat(names[i], &st) != 0 || !S_ISREG(st.st_mode)) {
            return 0;
        }
        size += (uint64_t)st.st_size;
    }
    return size;
}

static void summary(struct produce *p)
{
    double seconds = (double)(clock_ns() - p->begin_ns) / 1e9;
    uint64_t pending = p->records - p->acknowledged - p->unknown - p->failed;
    char rate[HUMAN_SIZE];
    char bytes[HUMAN_SIZE];

    if (p->cli->json) {
        printf("{\"sent\": %llu, \"acknowledged\": %llu, \"unknown\": %llu, \"failed\": %llu, \"bytes\": %llu, "
               "\"seconds\": %.3f}\n",
               (unsigned long long)p->records, (unsigned long long)p->acknowledged,
               (unsigned long long)(p->unknown + pending), (unsigned long long)p->failed, (unsigned long long)p->bytes,
               seconds);
        return;
    }
    fprintf(stderr, "%llu of %llu records acknowledged in %.2f s (%s records/s, %s/s)",
            (unsigned long long)p->acknowledged, (unsigned long long)p->records, seconds,
            human_count((double)p->records / (seconds + 1e-9), rate),
            human_bytes((double)p->bytes / (seconds + 1e-9), bytes));
    if (p->unknown + pending > 0) {
        fprintf(stderr, "; %llu with unknown outcome", (unsigned long long)(p->unknown + pending));
    }
    if (p->failed > 0) {
        fprintf(stderr, "; %llu certainly not written", (unsigned long long)p->failed);
    }
    fprintf(stderr, "\n");
}

/* In a signal handler. */
static void tell_stop(void *arg)
{
    struct produce *p = arg;

    if (p->records == 0) {
        stop_text(" before anything was sent");
        return;
    }
    stop_text(" after line ");
    stop_number(p->line_taken);
    stop_text(" of ");
    stop_text(p->name);
    stop_text(": ");
    stop_number(p->acknowledged);
    stop_text(" of ");
    stop_number(p->records);
    stop_text(" records acknowledged");
}

static bool has_keys(const struct produce *p)
{
    return p->args->delimiter != NULL || p->args->fixed_key != NULL || p->json;
}

static void choose_partitioner(struct produce *p, struct cairn_options *options)
{
    const struct produce_args *a = p->args;

    if (!has_keys(p) || a->replay || a->partition != NULL || a->keep_partitions ||
        cli_option_given(&a->options, "partitioner") != NULL) {
        return;
    }
    partition_choice_open(&p->choice, p->cli, a->topic);
    if (p->choice.hash != NULL) {
        (void)cairn_options_set(options, "partitioner", p->choice.hash);
    }
}

static int produce_open(struct produce *p, const struct command *command)
{
    struct cairn_options *options = cairn_options_new();
    int rv;

    cli_producer_options(p->cli, options);
    rv = cli_options(command, &p->args->options, options);
    if (rv == EXIT_OK && p->args->compression != NULL) {
        (void)cairn_options_set(options, "compression", p->args->compression);
    }
    if (rv == EXIT_OK && p->delivery_timeout_ms > 0) {
        cli_option_set(options, "delivery_timeout_ms", p->delivery_timeout_ms);
    }
    if (rv == EXIT_OK && p->args->ack_log != NULL) {
        p->ack_log = private_file_replace(p->args->ack_log);
        if (p->ack_log == NULL) {
            rv = cli_usage(command, "--ack-log %s: %s", p->args->ack_log, strerror(errno));
        }
    }
    rv = rv == EXIT_OK ? cli_open_in_rack(p->cli, &p->args->options) : rv;
    if (rv == EXIT_OK) {
        choose_partitioner(p, options);
    }
    if (rv == EXIT_OK && cairn_producer_open(p->cli->client, options, &p->producer, &p->error) != 0) {
        rv = cli_fail(&p->error);
    }
    if (rv == EXIT_OK) {
        producer_keep_zero_timestamps(p->producer);
        cairn_producer_on_delivery(p->producer, on_delivery, p);
        cli_on_stop(STOP_GRACE_MS, tell_stop, p);
    }
    cairn_options_free(options);
    return rv;
}

static int produce_end(struct produce *p, bool ok)
{
    uint32_t wait_ms = p->delivery_timeout_ms > 0 ? p->delivery_timeout_ms + 5000 : 40000;
    int rv = ok ? EXIT_OK : EXIT_FAILED;

    while (cairn_producer_flush(p->producer, 50, NULL) == CAIRN_ERR_TIMEOUT && wait_ms > 50) {
        progress_draw(&p->progress, p->bytes, p->records, p->acknowledged);
        wait_ms -= 50;
        if (cli_interrupted(p->cli) && wait_ms > STOP_FLUSH_MS) {
            wait_ms = STOP_FLUSH_MS;
        }
    }
    cairn_producer_close(p->producer, 0);
    progress_end(&p->progress);
    if (!ok && !cli_interrupted(p->cli)) {
        fprintf(stderr, "cairn: %s\n", p->refusal[0] != '\0' ? p->refusal : p->error.text);
        rv = p->error.code == CAIRN_ERR_LEADER_NOT_READY ? EXIT_UNREACHABLE : EXIT_FAILED;
    }
    if (!p->replay->holds) { /* mirror replay prints its own */
        summary(p);
    }
    if (p->ack_log != NULL && fclose(p->ack_log) != 0) {
        fprintf(stderr, "cairn: write %s: %s\n", p->args->ack_log, strerror(errno));
        rv = EXIT_FAILED;
    }
    return p->acknowledged == p->records ? rv : EXIT_FAILED;
}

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
    if (a->key_schema != NULL && !has_keys(p)) {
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
    if (!has_keys(p)) {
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

static int produce_inputs(struct produce *p, int count, char **names)
{
    p->begin_ns = clock_ns();
    progress_begin(&p->progress, p->cli, inputs_size(count, names), true);
    bool ok = inputs_send(p, count, names);
    if (!list_empty(&p->held)) { /* the input has nothing else, or it was cut short */
        ok = format_decide(p, !ok || cli_interrupted(p->cli)) && ok;
    }
    return produce_end(p, p->replay->n > 0 ? replay_send(p, ok) : ok);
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
