#include "client/cli/records/search.h"

#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "client/cli/output/output.h"
#include "client/cli/output/private_file.h"
#include "client/cli/parser/times.h"
#include "client/cli/records/coded.h"
#include "client/src/admin/admin_answer.h"
#include "proto/api/record_json.h"
#include "proto/api/search_outcome.h"
#include "proto/base/text.h"
#include "proto/native/merge.h"
#include "proto/schema/field_filter.h"
#include "proto/schema/schema_id.h"

#define CURSOR_MAX_BYTES (1u << 20) /* as much as a request takes */

bool search_wanted(const struct search_args *a)
{
    return a->keys.count + a->key_parts.count + a->value_parts.count + a->headers.count + a->fields.count > 0 ||
           a->since != NULL || a->until != NULL || a->before != NULL || a->cursor_file != NULL || a->newest_first;
}

/* ---- from the options to the request ---- */

static ProtobufCBinaryData *lend(const struct arg_list *list, ProtobufCBinaryData out[ARG_LIST_MAX], size_t *n)
{
    for (*n = 0; *n < list->count; ++*n) {
        out[*n] = (ProtobufCBinaryData){strlen(list->items[*n]), (uint8_t *)(uintptr_t)list->items[*n]};
    }
    return out;
}

static int read_time(const struct cli *cli, const char *option, const char *text, int64_t *ms)
{
    if (text == NULL || cli_time_before_1970(option, text, ms)) {
        return EXIT_OK;
    }
    if (cli_time_or_age(cli->command, option, text, ms) != EXIT_OK) {
        return EXIT_USAGE;
    }
    *ms = *ms > 0 ? *ms : 0;
    return EXIT_OK;
}

static int read_bounds(struct search *s)
{
    const struct search_args *a = s->args;
    int rv = read_time(s->cli, "time", a->since, &s->request.since_ms);

    rv = rv != EXIT_OK ? rv : read_time(s->cli, "until", a->until, &s->request.until_ms);
    s->since_zero = a->since != NULL && s->request.since_ms == 0;
    s->until_zero = a->until != NULL && s->request.until_ms == 0;
    s->request.since_ms -= s->since_zero;
    s->request.until_ms += s->until_zero;
    if (rv == EXIT_OK && a->before != NULL) {
        rv = cli_number(s->cli->command, "before", a->before, 1, INT64_MAX, &s->request.before_offset);
    }
    if (rv == EXIT_OK && a->newest_first && s->request.follow) {
        rv = cli_usage(s->cli->command, "--newest-first cannot be used with --follow");
    }
    return rv;
}

/* ---- the cursor ---- */

static int cursor_failed(const char *path)
{
    fprintf(stderr, "cairn: --cursor %s: %s\n", path, strerror(errno));
    return EXIT_FAILED;
}

/* *@cursor stays NULL if there is none yet. */
static int load_cursor(const char *path, char **cursor)
{
    char errmsg[ERRMSG_SIZE];
    int rv = path != NULL ? text_read_file(path, CURSOR_MAX_BYTES, cursor, errmsg) : ERR_NOT_FOUND;

    if (rv == 0) {
        char *word = text_trim(*cursor);

        word[strcspn(word, " \t\n")] = '\0';
        memmove(*cursor, word, strlen(word) + 1);
    } else if (rv != ERR_NOT_FOUND) {
        fprintf(stderr, "cairn: --cursor %s: %s\n", escaped(path), errmsg);
        return EXIT_FAILED;
    }
    return EXIT_OK;
}

/* The file is replaced as a whole, because a signal may end the command at any time. */
static int save_cursor(const char *path, const char *cursor)
{
    char next[PATH_MAX];
    bool written;
    FILE *f;

    snprintf(next, sizeof next, "%s.new", path);
    f = private_file_replace(next);
    written = f != NULL && fprintf(f, "%s\n", cursor) > 0;
    return f != NULL && fclose(f) == 0 && written && rename(next, path) == 0 ? EXIT_OK : cursor_failed(path);
}

/* ---- the steps ---- */

static bool print_found(struct search *s, const Cairn__Native__SearchResponse *answer)
{
    for (size_t i = 0; i < answer->n_records && s->count > 0; i++) {
        struct record r = record_of_found(answer->records[i]);
        struct cairn_record record = {.offset = r.offset,
                                      .timestamp_ms = r.timestamp,
                                      .key = r.key,
                                      .key_size = answer->records[i]->key.len,
                                      .value = r.value,
                                      .value_size = answer->records[i]->value.len,
                                      .header_count = (size_t)r.header_count,
                                      .headers = r.headers,
                                      .headers_end = r.headers_end};

        if ((s->since_zero && r.timestamp < 0) || (s->until_zero && r.timestamp > 0)) {
            continue;
        }
        s->count--;
        if (s->coded != NULL) {
            coded_read(s->coded, s->request.topic, (int32_t)answer->records[i]->partition, &record,
                       (bool[]){answer->records[i]->key_decoded, answer->records[i]->value_decoded});
        }
        if (!s->print(s->data, (int32_t)answer->records[i]->partition, &record)) {
            return false;
        }
    }
    return record_out_flush(s->out);
}

static void tell_progress(const Cairn__Native__SearchProgress *p, const char *end)
{
    fprintf(stderr, "Looked through %" PRIu64 " of %" PRIu64 " offsets.%s", p->looked, p->total, end);
}

static void warn(const struct search *s, const char *text)
{
    fprintf(stderr, "cairn: warning: %s%s%s\n", s->names_topic ? s->request.topic : "", s->names_topic ? ": " : "",
            escaped(text));
}

/* At once, because it is about the values that are printed. */
static void tell_guess(struct search *s, const Cairn__Native__SearchProgress *p)
{
    for (size_t i = 0; i < p->n_warnings && !s->guess_told; i++) {
        if (strcmp(p->warnings[i], AVRO_BYTES_WARNING) == 0) {
            warn(s, p->warnings[i]);
            s->guess_told = true;
        }
    }
}

static void tell_warnings(struct search *s, const Cairn__Native__SearchProgress *p)
{
    for (size_t i = 0; i < p->n_warnings; i++) {
        if (strcmp(p->warnings[i], AVRO_BYTES_WARNING) == 0) {
            continue; /* see tell_guess() */
        }
        warn(s, p->warnings[i]);
        s->warned = true;
    }
}

/* Partitions get the time of --timeout to find a leader. With --follow the search waits on. A search that has found
 * enough does not wait, but those partitions may have records that would have come first. */
static int judge_progress(struct search *s, const Cairn__Native__SearchProgress *p, uint64_t *good_ns)
{
    if ((!p->stalled && s->count > 0) || p->n_unreachable == 0) {
        *good_ns = clock_ns();
    } else if (s->count == 0 || clock_ns() - *good_ns > s->cli->timeout_ms * 1000000ull) {
        fprintf(stderr,
                "cairn: the search is not complete: %zu of the partitions cannot be read, such as %s/%u. To see why: "
                "cairn cluster check\n",
                p->n_unreachable, s->request.topic, p->unreachable[0]);
        *good_ns = clock_ns();
        return s->request.follow ? EXIT_OK : EXIT_FAILED;
    }
    return EXIT_OK;
}

/* Partitions that have a leader may still give nothing, as when their bucket is down. */
static int judge_movement(const struct search *s, const Cairn__Native__SearchProgress *p, uint64_t moved_ns)
{
    if (s->request.follow || p->done || p->stalled || clock_ns() - moved_ns <= s->cli->timeout_ms * 1000000ull) {
        return EXIT_OK;
    }
    fprintf(stderr,
            "cairn: the search is not complete: %s returned no more records in %u ms. If the topic is tiered, can its "
            "bucket be read? To see why: cairn cluster check\n",
            s->request.topic, s->cli->timeout_ms);
    return EXIT_UNREACHABLE;
}

static int take_steps(struct search *s)
{
    Cairn__Native__SearchResponse *last = NULL;
    uint64_t good_ns = clock_ns();
    uint64_t moved_ns = good_ns;
    int rv = EXIT_OK;

    while (rv == EXIT_OK && s->count > 0 && (last == NULL || !last->progress->done) && !cli_interrupted(s->cli) &&
           !output_reader_left()) {
        Cairn__Native__SearchResponse *answer;
        struct cairn_error error;

        s->request.limit = s->count < UINT32_MAX ? (uint32_t)s->count : 0;
        cli_answered(s->cli); /* --timeout limits each step, not the whole search */
        rv = admin_search(s->cli->client, &s->request, s->cli->timeout_ms, &answer, &error);
        fputs(s->cli->terminal_err ? "\033[K" : "", stderr);
        if (rv != 0) {
            rv = cli_fail(&error);
            break;
        }
        tell_guess(s, answer->progress);
        if (!print_found(s, answer)) {
            message_free(answer);
            break;
        }
        if (answer->n_records > 0 || (last != NULL && answer->progress->looked != last->progress->looked)) {
            moved_ns = clock_ns();
        }
        message_free(last);
        last = answer;
        s->request.cursor = last->progress->cursor;
        rv = s->args->cursor_file != NULL ? save_cursor(s->args->cursor_file, s->request.cursor) : EXIT_OK;
        rv = rv != EXIT_OK ? rv : judge_progress(s, last->progress, &good_ns);
        rv = rv != EXIT_OK ? rv : judge_movement(s, last->progress, moved_ns);
        if (!s->warned && !last->progress->done && s->request.follow) { /* the end may never come */
            tell_warnings(s, last->progress);
        }
        if (s->cli->terminal_err) {
            tell_progress(last->progress, "\r");
        }
    }
    if (last != NULL) {
        tell_progress(last->progress, "\n");
        if (rv != EXIT_USAGE) {
            tell_warnings(s, last->progress);
        }
    }
    message_free(last);
    return rv;
}

/* As the nodes do, so that a mistake is a usage error. */
static int parse_filter(struct search *s)
{
    char errmsg[ERRMSG_SIZE] = "out of memory";
    int rv = field_filter_parse(s->args->fields.items, s->args->fields.count, &s->filter, errmsg);

    if (rv != 0) {
        fprintf(stderr, "cairn: %s\n", escaped(errmsg));
        return rv == ERR_INVALID ? EXIT_USAGE : EXIT_FAILED;
    }
    return EXIT_OK;
}

int search_run(struct search *s)
{
    Cairn__Native__SearchRequest *m = &s->request;
    const struct search_args *a = s->args;
    char *cursor = NULL;
    enum avro_bytes avro_bytes = AVRO_BYTES_GUESS;
    int rv = read_bounds(s);

    if (rv == EXIT_OK) {
        rv = coded_parse_avro_bytes(s->cli->command, m->avro_bytes, &avro_bytes);
    }
    if (rv == EXIT_OK) {
        rv = parse_filter(s);
    }
    if (rv == EXIT_OK && m->schema) {
        s->coded = coded_new(s->cli, m->raw_avro, avro_bytes);
        rv = s->coded != NULL ? EXIT_OK : EXIT_FAILED;
    }
    m->key = lend(&a->keys, s->texts[0], &m->n_key);
    if (s->n_keys > 0) {
        m->key = s->keys;
        m->n_key = s->n_keys;
    }
    m->key_contains = lend(&a->key_parts, s->texts[1], &m->n_key_contains);
    m->value_contains = lend(&a->value_parts, s->texts[2], &m->n_value_contains);
    m->header = lend(&a->headers, s->texts[3], &m->n_header);
    m->field = (char **)(uintptr_t)a->fields.items;
    m->n_field = a->fields.count;
    m->oldest_first = !a->newest_first;
    rv = rv != EXIT_OK ? rv : load_cursor(a->cursor_file, &cursor);
    m->cursor = cursor != NULL ? cursor : m->cursor;
    rv = rv != EXIT_OK ? rv : take_steps(s);
    field_filter_free(s->filter);
    coded_free(s->coded);
    free(cursor);
    return rv;
}
