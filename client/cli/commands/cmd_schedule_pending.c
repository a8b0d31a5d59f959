/* cairn schedule pending: asks each partition for a page of its index, merges the pages, and reads those records. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "client/cli/commands/commands.h"
#include "client/cli/output/json.h"
#include "client/cli/records/coded.h"
#include "client/cli/schedules/key_forms.h"
#include "client/cli/schedules/schedules.h"
#include "proto/base/units.h"
#include "proto/native/merge.h"

#define LIMIT_DEFAULT 50
#define LIMIT_MAX 1000
#define POSITION_SIZE 64

struct pending_args {
    uint32_t limit;
    const char *after;
    bool schema;
    char *avro_bytes;
};

static const struct arg pending_table[] = {
    {"limit", 0, ARG_U32, offsetof(struct pending_args, limit), "N", "at most this many records, up to 1000 (50)"},
    {"after", 0, ARG_TEXT, offsetof(struct pending_args, after), "POSITION",
     "continue after the previous page, which names this position"},
    {"schema", 's', ARG_FLAG, offsetof(struct pending_args, schema), NULL,
     "also show keys (DECODED-KEY) and values that were written with a schema as JSON"},
    ARG_AVRO_BYTES(struct pending_args, avro_bytes),
    {0},
};

struct position {
    int64_t due_ms;
    int64_t partition;
    int64_t offset;
};

struct listing {
    struct position after;
    uint32_t limit;
    struct position items[2 * (LIMIT_MAX + 1)]; /* the first @limit + 1 so far, and room for a partition's page */
    size_t n;
    enum avro_bytes avro_bytes;
    bool decodes;   /* --schema */
    bool uncertain; /* an open transaction hides the newest records of a partition */
};

static int by_position(const void *left, const void *right)
{
    const struct position *a = left;
    const struct position *b = right;

    if (a->due_ms != b->due_ms) {
        return a->due_ms < b->due_ms ? -1 : 1;
    }
    if (a->partition != b->partition) {
        return a->partition < b->partition ? -1 : 1;
    }
    return (a->offset > b->offset) - (a->offset < b->offset);
}

/* DUE/PARTITION/OFFSET */
static bool parse_position(const char *text, struct position *out)
{
    char parts[3][UNITS_NUMBER_SIZE];
    uint64_t numbers[3];
    int end = 0;

    if (sscanf(text, "%18[0-9]/%18[0-9]/%18[0-9]%n", parts[0], parts[1], parts[2], &end) != 3 || text[end] != '\0' ||
        !units_number(parts[0], &numbers[0]) || !units_number(parts[1], &numbers[1]) ||
        !units_number(parts[2], &numbers[2])) {
        return false;
    }
    *out = (struct position){(int64_t)numbers[0], (int64_t)numbers[1], (int64_t)numbers[2]};
    return true;
}

static void merge_page(struct listing *l, const Cairn__Native__ScheduleTopic *s)
{
    for (size_t i = 0; i < s->page->n_records && i <= l->limit; i++) {
        const Cairn__Native__ScheduledRecord *r = s->page->records[i];

        l->items[l->n++] = (struct position){r->due_ms, r->partition, r->offset};
    }
    qsort(l->items, l->n, sizeof l->items[0], by_position);
    l->n = l->n > l->limit ? l->limit + 1 : l->n;
    l->uncertain = l->uncertain || s->key_uncertain;
}

static int collect(struct cli *cli, const char *name, struct listing *l)
{
    Cairn__Native__PendingQuery page = CAIRN__NATIVE__PENDING_QUERY__INIT;

    page.limit = l->limit + 1;
    page.after_due_ms = l->after.due_ms;
    for (size_t partitions = 1; page.partition < partitions; page.partition++) {
        Cairn__Native__DescribeSchedulesResponse *m;
        struct cairn_error error;

        page.after_offset = page.partition < l->after.partition ? INT64_MAX : -1;
        if (page.partition == l->after.partition) {
            page.after_offset = l->after.offset;
        }
        cli_answered(cli);
        if (schedules_list_page(cli, name, &page, &m, &error) != 0) {
            return cli_fail(&error);
        }
        const Cairn__Native__ScheduleTopic *s = m->schedules[0];
        merge_page(l, s);
        partitions = s->n_partitions + s->n_unanswered;
        message_free(m);
    }
    return EXIT_OK;
}

/* Adds the key as "cairn schedule cancel" takes it, with its --key-format, unless the record is gone. */
static void add_key(json_t *record)
{
    const json_t *content = json_object_get(record, "content");
    const json_t *key = json_object_get(content, "key");
    json_t *binary = json_object_get(content, "key_base64");
    const char *format = "base64";

    if (json_is_string(key)) {
        char *shown = key_show(json_string_value(key), json_string_length(key), &format);

        json_text_set(record, "key", shown);
        free(shown);
    } else if (binary != NULL) {
        json_object_set(record, "key", binary);
    } else {
        return;
    }
    json_text_set(record, "key_format", format);
}

static void print_table(const struct cli *cli, const struct listing *l, const json_t *records)
{
    static const char *const titles[] = {"DUE", "PARTITION", "OFFSET", "KEY-FORMAT", "KEY", "DECODED-KEY"};
    struct table *t = table_new(titles, l->decodes ? "lrrlll" : "lrrll");

    for (size_t i = 0; i < json_array_size(records); i++) {
        const json_t *record = json_array_get(records, i);
        const char *format = json_string_value(json_object_get(record, "key_format"));
        const char *key = json_string_value(json_object_get(record, "key"));
        const char *decoded = json_string_value(json_object_get(json_object_get(record, "content"), "key"));
        char cells[3][HUMAN_SIZE];

        (void)snprintf(cells[1], HUMAN_SIZE, "%" PRId64, l->items[i].partition);
        (void)snprintf(cells[2], HUMAN_SIZE, "%" PRId64, l->items[i].offset);
        table_add(t, human_utc(l->items[i].due_ms, cells[0]), cells[1], cells[2], key != NULL ? format : "-",
                  key != NULL ? key : "(no longer pending)", decoded != NULL ? decoded : "-");
    }
    table_print(t, cli);
    table_free(t);
}

static void print_listing(const struct cli *cli, const char *name, const struct listing *l, json_t *records)
{
    const struct position *last = &l->items[l->limit - 1];
    bool has_more = l->n > l->limit;
    char next[POSITION_SIZE];

    (void)snprintf(next, sizeof next, "%" PRId64 "/%" PRId64 "/%" PRId64, last->due_ms, last->partition, last->offset);
    if (cli->json) {
        json_print(json_pack("{s:s, s:O, s:s?, s:b}", "topic", name, "records", records, "next", has_more ? next : NULL,
                             "uncertain", l->uncertain));
        return;
    }
    if (l->n > 0) {
        print_table(cli, l, records);
    } else {
        printf("No %spending records in %s.\n", l->after.due_ms != 0 ? "more " : "", name);
    }
    if (has_more) {
        (void)fprintf(stderr, "More records are pending: continue with --after %s\n", next);
    }
    if (l->uncertain) {
        (void)fprintf(stderr, "cairn: warning: an open transaction hides the newest schedules and cancellations\n");
    }
}

static int show(struct cli *cli, const char *name, const struct listing *l)
{
    struct coded *coded = l->decodes ? coded_new(cli, false, l->avro_bytes) : NULL;
    json_t *records = json_array();

    for (size_t i = 0; i < l->n && i < l->limit; i++) {
        json_array_append_new(records,
                              json_pack("{s:I, s:I, s:I}", "partition", (json_int_t)l->items[i].partition, "offset",
                                        (json_int_t)l->items[i].offset, "due_ms", (json_int_t)l->items[i].due_ms));
    }
    int rv = schedules_read_contents(cli, name, NULL, records);
    for (size_t i = 0; i < json_array_size(records); i++) {
        add_key(json_array_get(records, i));
    }
    if (rv == EXIT_OK && coded != NULL) {
        rv = schedules_read_contents(cli, name, coded, records);
    }
    if (rv == EXIT_OK) {
        print_listing(cli, name, l, records);
    }
    if (coded != NULL) {
        coded_report(coded, true);
    }
    coded_free(coded);
    json_decref(records);
    return rv;
}

static int run_pending(struct cli *cli, const struct command *command, int argc, char **argv)
{
    struct pending_args a = {.limit = LIMIT_DEFAULT};
    struct listing l = {0};
    const char *name;
    int rv = cli_begin(cli, command, argc, argv, &a, "topic", &name);

    if (rv >= 0) {
        return rv;
    }
    if (a.limit == 0 || a.limit > LIMIT_MAX) {
        return cli_usage(command, "--limit: between 1 and %d are allowed", LIMIT_MAX);
    }
    if (a.after != NULL && !parse_position(a.after, &l.after)) {
        return cli_usage(command, "--after: \"%s\" is not a position that this command has printed", a.after);
    }
    if (coded_parse_avro_bytes(command, a.avro_bytes, &l.avro_bytes) != EXIT_OK) {
        return EXIT_USAGE;
    }
    l.limit = a.limit;
    l.decodes = a.schema || a.avro_bytes != NULL;
    rv = collect(cli, name, &l);
    return rv != EXIT_OK ? rv : show(cli, name, &l);
}

const struct command command_schedule_pending = {
    .name = "schedule pending",
    .summary = "List the pending records of a schedule topic, earliest first",
    .operands = "NAME",
    .examples = "  cairn schedule pending orders.timeouts\n"
                "  cairn schedule pending orders.timeouts --limit 1000 --json\n",
    .notes = "It needs the permission to read the topic, and fails if a partition cannot answer. Pages reach the first "
             "100,000 records of each partition. KEY and KEY-FORMAT (key and key_format) name exactly that key for "
             "\"cairn schedule cancel\". In JSON, content is the record as \"cairn consume --json\" prints it, "
             "next is the value for --after or null on the last page, and uncertain means that an open transaction "
             "hides the newest changes.",
    .args = pending_table,
    .run = run_pending,
};
