/* cairn trace. It searches as cairn consume does, and then asks a node what has become of the records. */
#include <ctype.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "client/cli/commands/commands.h"
#include "client/cli/groups/queue_print.h"
#include "client/cli/records/search.h"
#include "client/cli/records/topic_choice.h"
#include "client/cli/schedules/key_forms.h"
#include "client/src/admin_call.h"
#include "proto/native/trace.h"
#include "proto/record/partitioner.h"
#include "proto/record/record_iter.h"

#define ANY_PARTITION UINT32_MAX
#define TRACEPARENT "traceparent="
#define TRACE_ID_LENGTH 32
#define TEXT_SIZE 2048

struct trace_args {
    const char *header;
    struct key_args key;
    bool all_partitions;
    bool uncommitted;
};

static const struct arg args[] = {
    {"header", 0, ARG_TEXT, offsetof(struct trace_args, header), "NAME=VALUE",
     "trace the records with this header, in place of a key"},
    {"key-format", 0, ARG_TEXT, offsetof(struct trace_args, key.format), KEY_FORMAT_NAMES,
     "how to read KEY: " KEY_FORMAT_HELP},
    {"all-partitions", 0, ARG_FLAG, offsetof(struct trace_args, all_partitions), NULL,
     "search all partitions, even if the topic enforces one for each key"},
    {"uncommitted", 0, ARG_FLAG, offsetof(struct trace_args, uncommitted), NULL,
     "also trace the records of transactions that are open or were aborted"},
    {0},
};

struct trace {
    struct cli *cli;
    struct trace_args args;
    struct key_list keys;                                       /* the forms of KEY */
    char trace_id[sizeof TRACEPARENT "00--" + TRACE_ID_LENGTH]; /* how its headers begin; "": --header is exact */
    TraceRequest request;                                       /* for the present topic, without records */
    TraceResponse *found;                                       /* the records in the present topic */
    TraceResponse *all;
};

static void need(bool has_memory)
{
    if (!has_memory) {
        (void)fputs("cairn: out of memory\n", stderr);
        exit(EXIT_FAILED);
    }
}

static void note(const struct trace *t, const char *list, const char *what, const char *why)
{
    char text[TEXT_SIZE];

    (void)snprintf(text, sizeof text, "%s %s: %s", what, t->request.topic, why);
    need(trace_add_text(t->all, list, text));
}

/* Each hop of a W3C trace has a span id of its own, so only the trace id is compared. */
static void read_header(struct trace *t)
{
    const char *header = t->args.header;
    const char *id = strncmp(header, TRACEPARENT, strlen(TRACEPARENT)) == 0 ? header + strlen(TRACEPARENT) : "";

    id += strncmp(id, "00-", 3) == 0 ? 3 : 0;
    if (strspn(id, "0123456789abcdefABCDEF") == TRACE_ID_LENGTH &&
        (id[TRACE_ID_LENGTH] == '\0' || id[TRACE_ID_LENGTH] == '-')) {
        (void)snprintf(t->trace_id, sizeof t->trace_id, TRACEPARENT "00-%.32s-", id);
        for (char *c = t->trace_id; *c != '\0'; c++) { /* Some tracing systems show it in upper case. */
            *c = (char)tolower(*c);
        }
        t->request.header_is_prefix = true;
        header = t->trace_id;
    }
    t->request.header = (ProtobufCBinaryData){strlen(header), (uint8_t *)admin_borrow(header)};
}

/* ---- searching ---- */

static bool keep(void *data, int32_t partition, struct cairn_record *record)
{
    const struct trace *t = data;
    const ProtobufCBinaryData key = {record->key_size, (uint8_t *)(uintptr_t)record->key};
    TracedRecord *r = trace_add_record(t->found, t->request.topic, (uint32_t)partition, record->offset, key);
    need(r != NULL);
    r->timestamp_ms = record->timestamp_ms;
    return true;
}

static bool search(struct trace *t, uint32_t partition)
{
    struct search_args none = {0};
    struct record_out out = {0}; /* nothing is printed yet */
    struct search s = {.cli = t->cli,
                       .args = &none,
                       .request = CAIRN__NATIVE__SEARCH_REQUEST__INIT,
                       .keys = t->keys.items,
                       .n_keys = t->keys.n,
                       .count = UINT64_MAX,
                       .names_topic = true,
                       .out = &out,
                       .print = keep,
                       .data = t};

    if (t->args.header != NULL) {
        none.headers = (struct arg_list){{t->request.header_is_prefix ? "traceparent" : t->args.header}, 1};
        s.request.header_prefix = t->request.header_is_prefix ? t->request.header : s.request.header_prefix;
    }
    s.request.topic = t->request.topic;
    s.request.uncommitted = t->args.uncommitted;
    s.request.partition = &partition;
    s.request.n_partition = partition != ANY_PARTITION;
    if (search_run(&s) != EXIT_OK || cli_interrupted(t->cli)) {
        note(t, "not_searched", "some or all records of",
             cli_interrupted(t->cli) ? "the search was interrupted" : "the error on standard error says why");
        return false;
    }
    if (s.warned) {
        note(t, "not_searched", "some records of", "the warning on standard error says why");
    }
    return true;
}

/* Only once.by and schedule topics refuse a key in another partition. */
static uint32_t partition_of_key(const struct trace *t)
{
    Cairn__Native__DescribeTopicRequest request = CAIRN__NATIVE__DESCRIBE_TOPIC_REQUEST__INIT;
    Cairn__Native__DescribeTopicResponse *m;
    uint32_t partition = ANY_PARTITION;
    struct cairn_error error;

    request.name = t->request.topic;
    request.long_answer = true;
    if (t->keys.n != 1 || t->args.all_partitions ||
        admin_ask(t->cli->client, &request, cli_left_ms(t->cli), "topic", (void *)&m, &error) != 0) {
        return ANY_PARTITION;
    }
    const Cairn__Native__TopicInfo *info = m->topic;
    bool is_enforced = info->is_schedule;
    for (size_t i = 0; i < info->n_configs; i++) {
        is_enforced |= strcmp(info->configs[i]->key, "once.by") == 0 && strcmp(info->configs[i]->value, "none") != 0;
    }
    if (is_enforced && info->n_partitions > 1) {
        const ProtobufCBinaryData *key = t->keys.items;
        partition = once_partitioner_hash((uint8_t)info->partitioner, key->data, key->len) % info->n_partitions;
    }
    message_free(m);
    return partition;
}

/* A key that was written with a schema has other bytes than KEY, and so perhaps another partition. */
static void find_records(struct trace *t)
{
    uint32_t known = partition_of_key(t);

    if (!search(t, known) || known == ANY_PARTITION) {
        return;
    }
    if (t->found->n_records > 0) {
        note(t, "warnings", "only the key's partition was searched in",
             "for records from before once.by or once.partitioner was set, add --all-partitions");
    } else {
        (void)search(t, ANY_PARTITION);
    }
}

/* ---- what has become of the records ---- */

static void take_response(struct trace *t, const TraceRequest *request, TraceResponse *m)
{
    for (size_t i = 0; i < m->n_not_searched; i++) {
        need(trace_add_text(t->all, "not_searched", m->not_searched[i]));
    }
    for (size_t i = 0; i < m->n_warnings; i++) {
        need(trace_add_text(t->all, "warnings", m->warnings[i]));
    }
    size_t kept = 0;
    for (size_t i = 0; i < m->n_records; i++) {
        TracedRecord *r = m->records[i];
        const TracedRecord *found = trace_find(t->found->records, t->found->n_records, r->partition, r->offset);
        if (r->missing && found != NULL && trace_key_fits(found, r->key) &&
            trace_find(request->records, request->n_records, r->partition, r->offset) == NULL) {
            message_free(r); /* another request has it */
        } else {
            m->records[kept++] = r;
        }
    }
    m->n_records = kept;
    need(message_move(t->all, m, "records") && message_move(t->all, m, "timers"));
    message_free(m);
}

static void trace_topic(struct trace *t)
{
    TraceRequest m = t->request;
    size_t at = 0;
    size_t form = 0; /* of the key */

    t->found = message_new(&cairn__native__trace_response__descriptor);
    need(t->found != NULL);
    find_records(t);
    message_sort(t->found, "records", trace_by_place, true);
    do {
        struct cairn_error error;
        TraceResponse *response;
        size_t bytes = 0;

        m.records = t->found->n_records > 0 ? &t->found->records[at] : NULL;
        for (m.n_records = 0; at + m.n_records < t->found->n_records && m.n_records < TRACE_RECORDS_MAX &&
                              bytes < TRACE_REQUEST_MAX_BYTES / 2;) {
            bytes += protobuf_c_message_get_packed_size(&m.records[m.n_records++]->base);
        }
        m.key = form < t->keys.n ? t->keys.items[form++] : (ProtobufCBinaryData){0};
        cli_answered(t->cli);
        int rv = admin_ask(t->cli->client, &m, cli_left_ms(t->cli), "trace", (void *)&response, &error);
        if (rv != 0) {
            note(t, "not_searched", "the groups and timers of", error.text);
            (void)message_page(t->found, "records", at, 0);
            need(message_move(t->all, t->found, "records"));
            break;
        }
        take_response(t, &m, response);
        at += m.n_records;
        m.header = (ProtobufCBinaryData){0}; /* the first request has found the missing records */
    } while (at < t->found->n_records || form < t->keys.n);
    message_free(t->found);
}

/* ---- output ---- */

static int by_time(const void *a, const void *b)
{
    const TracedRecord *x = a;
    const TracedRecord *y = b;
    int order = (x->timestamp_ms > y->timestamp_ms) - (x->timestamp_ms < y->timestamp_ms);

    order = order != 0 ? order : strcmp(x->topic, y->topic);
    return order != 0 ? order : trace_by_place(x, y);
}

static int by_due_time(const void *a, const void *b)
{
    const Cairn__Native__TracedTimer *x = a;
    const Cairn__Native__TracedTimer *y = b;
    int order = (x->due_ms > y->due_ms) - (x->due_ms < y->due_ms);

    order = order != 0 ? order : strcmp(x->topic, y->topic);
    order = order != 0 ? order : (int)x->partition - (int)y->partition;
    return order != 0 ? order : (x->offset > y->offset) - (x->offset < y->offset);
}

static void print_group(const TracedGroup *g)
{
    static const char *const states[] = {"not committed yet", "committed past", "retrying", "dead letter",
                                         "may be lost, because its retry or dead letter was deleted"};
    char when[HUMAN_SIZE];

    printf("    group %s: %s", escaped(g->group), g->state <= TRACE_STATE(LOST) ? states[g->state] : "unknown");
    if (g->letter[0] != '\0') {
        printf("%s %s", g->state == TRACE_STATE(DEAD_LETTER) ? "" : ", and has the dead letter", escaped(g->letter));
    }
    if (g->attempts > 0) {
        printf(", %u failed attempt%s", g->attempts, g->attempts == 1 ? "" : "s");
    } else if (g->state == TRACE_STATE(RETRYING)) {
        printf(" after a redrive");
    }
    if (g->next_attempt_ms >= 0) {
        printf(", next attempt %s %s", g->next_attempt_ms > wall_clock_ms() ? "at" : "due since",
               human_utc(g->next_attempt_ms, when));
    }
    printf("%s%s\n", g->reason[0] != '\0' ? ", last reason: " : "", escaped(g->reason));
}

static void print_timeline(const TraceResponse *m)
{
    char when[HUMAN_SIZE];
    char key[PRINTABLE_SIZE];

    for (size_t i = 0; i < m->n_records; i++) {
        const TracedRecord *r = m->records[i];
        const char *time = r->timestamp_ms == -1 ? "no timestamp" : human_utc(r->timestamp_ms, when);
        printf("%-23s  %s/%u/%" PRId64 "  key %s\n", r->missing ? "not found in its topic" : time, escaped(r->topic),
               r->partition, r->offset, printable(r->key.data, r->key.len, key));
        for (size_t k = 0; k < r->n_groups; k++) {
            print_group(r->groups[k]);
        }
    }
    for (size_t i = 0; i < m->n_timers; i++) {
        const Cairn__Native__TracedTimer *timer = m->timers[i];
        printf("%-23s  %s/%u/%" PRId64 "  key %s\n    pending timer, due at this time%s\n",
               human_utc(timer->due_ms, when), escaped(timer->topic), timer->partition, timer->offset,
               printable(timer->key.data, timer->key.len, key), timer->paused ? ", but delivery is paused" : "");
    }
    printf("%zu record%s, %zu pending timer%s.%s\n", m->n_records, m->n_records == 1 ? "" : "s", m->n_timers,
           m->n_timers == 1 ? "" : "s",
           m->n_not_searched > 0 ? " The trace is incomplete: it may lack records, retries, dead letters or timers."
                                 : "");
}

static int print(const struct cli *cli, TraceResponse *m)
{
    message_sort(m, "records", by_time, false);
    message_sort(m, "timers", by_due_time, true);
    if (cli->json) {
        json_print(message_json(m));
    } else {
        output_wrap(cli);
        print_timeline(m);
    }
    (void)fflush(stdout);
    for (size_t i = 0; i < m->n_warnings; i++) {
        cli_warn_on_stderr(m->warnings[i]);
    }
    for (size_t i = 0; i < m->n_not_searched; i++) {
        (void)fprintf(stderr, "cairn: could not search %s\n", escaped(m->not_searched[i]));
    }
    return m->n_not_searched > 0 ? EXIT_FAILED : EXIT_OK;
}

/* ---- the command ---- */

/* A topic that cannot be searched does not keep the others from being traced. */
static int trace_topics(struct trace *t, char **names, int count)
{
    struct topic_choice done = {0};

    t->all = message_new(&cairn__native__trace_response__descriptor);
    need(t->all != NULL);
    for (int i = 0; i < count && !cli_interrupted(t->cli); i++) {
        size_t first = done.count;
        cli_answered(t->cli);
        int rv = topic_choice_add(&done, t->cli, names[i]);
        if (rv != EXIT_OK && (count == 1 || rv != EXIT_FAILED)) {
            topic_choice_close(&done);
            return rv;
        }
        if (rv != EXIT_OK) {
            t->request.topic = names[i];
            note(t, "not_searched", "the topic", "it does not exist, or you may not describe it");
        }
        for (size_t k = first; k < done.count; k++) {
            t->request.topic = done.names[k];
            trace_topic(t);
        }
    }
    topic_choice_close(&done);
    return print(t->cli, t->all);
}

static int run(struct cli *cli, const struct command *command, int argc, char **argv)
{
    struct trace t = {.cli = cli, .request = CAIRN__NATIVE__TRACE_REQUEST__INIT};
    struct key_forms *key = NULL;
    int at;
    int rv = cli_parse(cli, command, argc, argv, &t.args, &at);

    if (rv >= 0) {
        return rv;
    }
    int n_keys = t.args.header == NULL;
    if (argc - at <= n_keys || (n_keys > 0 && argv[argc - 1][0] == '\0')) {
        return cli_usage(command, "name one or more topics, and then a key or --header NAME=VALUE");
    }
    if (n_keys == 0 && (t.args.header[0] == '=' || strchr(t.args.header, '=') == NULL)) {
        return cli_usage(command, "--header must be NAME=VALUE");
    }
    rv = key_args_check(command, &t.args.key, argv + argc - n_keys, n_keys);
    rv = rv == EXIT_OK ? cli_open(cli) : rv;
    if (rv == EXIT_OK && n_keys == 0) {
        read_header(&t);
    } else if (rv == EXIT_OK) {
        rv = key_forms_new(cli, &t.args.key, argv + argc - 1, 1, &key);
    }
    if (rv == EXIT_OK && key != NULL) {
        t.keys = key->exact;
    }
    rv = rv == EXIT_OK ? trace_topics(&t, argv + at, argc - at - n_keys) : rv;
    key_forms_free(key, key != NULL);
    message_free(t.all);
    return rv;
}

const struct command command_trace = {
    .name = "trace",
    .summary = "Show where the records of a key are: committed past, retrying, dead letters, and timers",
    .operands = "TOPIC... [KEY]",
    .examples = "  cairn trace orders order-7\n  cairn trace orders payments 'shipping-*' order-7 --json\n"
                "  cairn trace orders payments --header traceparent=4bf92f3577b34da6a3ce929d0e0e4736\n",
    .notes = "The records of all topics form one timeline, by their timestamps. Topics may contain the wildcards * and "
             "?. A W3C traceparent, or its trace id alone, matches all spans of the trace. \"Committed past\" does not "
             "mean processed: the group may have skipped the record. The exit code is 1 if something could not be "
             "searched, and the command names it.",
    .args = args,
    .run = run,
};
