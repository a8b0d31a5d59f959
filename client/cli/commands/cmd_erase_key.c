/* cairn erase key: erase the records with certain keys from topics, or count them. It never prints a valid key. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <unistd.h>

#include "client/cli/commands/cmd_erase.h"
#include "client/cli/commands/commands.h"
#include "client/cli/mirror/mirrors.h"
#include "client/cli/output/json.h"
#include "client/cli/topics/key_scan.h"
#include "client/cli/topics/key_tombstones.h"
#include "client/src/admin_call.h"
#include "proto/api/message_json.h"
#include "proto/base/text.h"
#include "proto/base/utf8.h"
#include "proto/native/erase.pb-c.h"
#include "proto/native/erased_keys.h"

#define FILE_MAX_BYTES (64U << 20)
#define KEYS_MAX 200000 /* a partition keeps no more until a round has erased them */
#define REQUEST_KEYS_MAX 10000
#define REQUEST_MAX_BYTES (768U << 10)
#define NUMBER_BYTES 5 /* of a request's number */
#define PLACES_SHOWN 20
#define ATTEMPTS_MAX 3 /* a retry can move on to another topic between the scan and the request */
#define MIRROR_POLL_US 250000
#define LISTEN_MS 30000 /* a node gives the partitions' leaders time for an election */

struct erase_args {
    struct arg_list topics;
    const char *file;
    struct key_args key;
    bool dry_run;
    bool skip_scan;
    bool no_wait;
    bool yes;
};

/* One of the byte strings that a key stands for. */
struct form {
    ProtobufCBinaryData bytes;
    int key; /* its place among the keys */
};

struct erasure {
    struct cli *cli;
    struct erase_args args;
    char *file_text;
    char *keys[KEYS_MAX];
    unsigned places[KEYS_MAX]; /* the line in the file, or the number among the keys */
    int n_keys;
    struct key_forms *encoded; /* for each key */
    struct form *forms;        /* sorted */
    size_t n_forms;
    const char *lagging;                 /* a topic that is behind its mirror's source */
    Cairn__Native__EraseResponse *check; /* what the node said before it got the keys; NULL: it refuses them */
    struct key_scan scan;                /* with the results of the last reading */
    uint64_t request;                    /* its number */
    bool other_checksums[UINT16_MAX + 1];
    bool has_records[KEYS_MAX];
    bool is_marked[KEYS_MAX]; /* for warn_of_marked() */
};

static const struct arg key_table[] = {
    {"topic", 't', ARG_LIST, offsetof(struct erase_args, topics), "NAME",
     "a topic, which may be repeated; all operands are then keys"},
    {"keys-file", 0, ARG_TEXT, offsetof(struct erase_args, file), "FILE",
     "read keys from this file, one on each line; - is standard input"},
    {"key-format", 0, ARG_TEXT, offsetof(struct erase_args, key.format), KEY_FORMAT_NAMES, KEY_FORMAT_HELP},
    {"key-schema", 0, ARG_TEXT, offsetof(struct erase_args, key.schema), "SUBJECT",
     "the key is JSON, and was written with any version of this subject's schema (such as TOPIC-key)"},
    {"dry-run", 0, ARG_FLAG, offsetof(struct erase_args, dry_run), NULL,
     "only read the topics, and count the records with these keys"},
    {"skip-scan", 0, ARG_FLAG, offsetof(struct erase_args, skip_scan), NULL,
     "neither read the topics nor wait, and so leave copies and other encodings, and write no tombstones",
     ARG_DANGEROUS},
    {"no-wait", 0, ARG_FLAG, offsetof(struct erase_args, no_wait), NULL,
     "return when the request is accepted; with erase.deadline.ms, the records stay readable until the next round"},
    ARG_DEFAULT_WAIT(offsetof(struct erase_args, no_wait)),
    {"yes", 'y', ARG_FLAG, offsetof(struct erase_args, yes), NULL, "erase them without asking"},
    {0},
};

/* ---- the keys ---- */

static int add_key(struct erasure *e, char *key, unsigned place)
{
    if (e->n_keys == KEYS_MAX) {
        return cli_usage(e->cli->command, "give at most %d keys, and wait for their round before the next ones",
                         KEYS_MAX);
    }
    e->places[e->n_keys] = place;
    e->keys[e->n_keys++] = key;
    return EXIT_OK;
}

/* Spreadsheets put quotes around a cell, and editors leave blanks. In JSON, quotes belong to the key. */
static int read_keys(struct erasure *e)
{
    const struct key_args *a = &e->args.key;
    bool is_json = a->schema != NULL || (a->format != NULL && strcmp(a->format, "json") == 0);
    unsigned line_number = 0;
    bool has_warned = false;
    char errmsg[ERRMSG_SIZE];
    int rv = strcmp(e->args.file, "-") == 0 ? text_read_fd(STDIN_FILENO, FILE_MAX_BYTES, &e->file_text, errmsg)
                                            : text_read_file(e->args.file, FILE_MAX_BYTES, &e->file_text, errmsg);

    if (rv != 0) {
        return cli_usage(e->cli->command, "--keys-file %s: %s%s", e->args.file, errmsg,
                         rv == ERR_MALFORMED ? ". If the keys themselves are not UTF-8, use --key-format hex" : "");
    }
    for (char *rest = e->file_text; rest != NULL && rv == EXIT_OK;) {
        char *line = text_trim(strsep(&rest, "\n"));
        bool has_columns = !is_json && strpbrk(line, ",;\t") != NULL;
        char *key = is_json ? line : text_unquote(line);
        line_number++;
        if (!has_warned && (has_columns || key != line)) {
            has_warned = true;
            (void)fprintf(stderr, "cairn: warning: line %u %s. Check the keys with --dry-run\n", line_number,
                          key != line ? "has quotes, which do not count as part of its key"
                                      : "seems to have several columns, but the whole line is one key");
        }
        rv = key[0] != '\0' ? add_key(e, key, line_number) : EXIT_OK;
    }
    return rv;
}

static int read_operands(struct erasure *e, char **words, int count)
{
    const struct command *command = e->cli->command;
    struct arg_list *topics = &e->args.topics;
    bool has_topic_operand = topics->count == 0 && count > 0;
    int rv = EXIT_OK;

    for (char *rest = has_topic_operand ? words[0] : NULL; rest != NULL;) {
        if (topics->count == ARG_LIST_MAX) {
            return cli_usage(command, "give at most %d topics", ARG_LIST_MAX);
        }
        topics->items[topics->count++] = strsep(&rest, ",");
    }
    if (e->args.dry_run && e->args.skip_scan) {
        return cli_usage(command, "give either --dry-run or --skip-scan");
    }
    /* Otherwise the names of further topics would be erased as keys. */
    if (e->args.file != NULL && count > has_topic_operand) {
        return cli_usage(command, "give either keys or --keys-file; separate several topics with commas");
    }
    for (int i = has_topic_operand; i < count && rv == EXIT_OK; i++) {
        rv = add_key(e, words[i], (unsigned)e->n_keys + 1);
    }
    if (rv == EXIT_OK && topics->count > 0 && e->args.file != NULL) {
        rv = read_keys(e);
    }
    if (rv == EXIT_OK && e->n_keys == 0) {
        return cli_usage(command, "%s", e->file_text != NULL ? "--keys-file has no keys" : "give a topic and a key");
    }
    return rv != EXIT_OK ? rv : key_args_check(command, &e->args.key, e->keys, e->n_keys);
}

static int by_bytes(const void *left, const void *right)
{
    const ProtobufCBinaryData *a = &((const struct form *)left)->bytes;
    const ProtobufCBinaryData *b = &((const struct form *)right)->bytes;

    return a->len != b->len ? (a->len > b->len) - (a->len < b->len) : memcmp(a->data, b->data, a->len);
}

static int sort_forms(struct erasure *e, const struct key_forms *keys)
{
    size_t n = 1;

    for (int i = 0; i < e->n_keys; i++) {
        n += keys[i].exact.n;
    }
    free(e->forms); /* those from before the scan */
    e->n_forms = 0;
    e->forms = calloc(n, sizeof *e->forms);
    if (e->forms == NULL) {
        (void)fprintf(stderr, "cairn: out of memory\n");
        return EXIT_FAILED;
    }
    for (int i = 0; i < e->n_keys; i++) {
        for (size_t k = 0; k < keys[i].exact.n; k++) {
            e->forms[e->n_forms++] = (struct form){keys[i].exact.items[k], i};
        }
    }
    qsort(e->forms, e->n_forms, sizeof *e->forms, by_bytes);
    return EXIT_OK;
}

/* ---- warnings ---- */

/* Names the marked keys by their places, and clears the marks. */
static void warn_of_marked(struct erasure *e, const char *problem)
{
    int n = 0;

    for (int i = 0; i < e->n_keys; i++) {
        if (e->is_marked[i] && n++ < PLACES_SHOWN) {
            const char *first = e->args.file != NULL ? "cairn: warning: line " : "cairn: warning: key number ";
            (void)fprintf(stderr, "%s%u", n == 1 ? first : ", ", e->places[i]);
        }
        e->is_marked[i] = false;
    }
    if (n > PLACES_SHOWN) {
        (void)fprintf(stderr, " and %d more", n - PLACES_SHOWN);
    }
    if (n > 0) {
        (void)fprintf(stderr, ": %s\n", problem);
    }
}

static bool has_invisible_character(const char *key)
{
    static const char *const characters[] = {"\u00a0", "\u00ad", "\u2007", "\u2009", "\u200b", "\u200e",
                                             "\u200f", "\u202f", "\u2060", "\u3000", TEXT_BOM};
    bool found = strchr(" \t\r\n", key[0]) != NULL || strchr(" \t\r\n", key[strlen(key) - 1]) != NULL;

    for (size_t i = 0; i < sizeof characters / sizeof *characters; i++) {
        found = found || strstr(key, characters[i]) != NULL;
    }
    return found;
}

/* Keys that probably match nothing. A cluster that does not list its topics fails the request itself. */
static void warn_of_keys(struct erasure *e)
{
    const struct key_args *a = &e->args.key;
    bool is_text = a->schema == NULL && (a->format == NULL || strcmp(a->format, "text") == 0);
    bool is_operand = is_text && e->args.file == NULL;
    struct cairn_topic_list *list = NULL;
    struct cairn_error error;

    for (int i = 0; i < e->n_keys; i++) {
        e->is_marked[i] = !utf8_is_valid((const uint8_t *)e->keys[i], strlen(e->keys[i]));
    }
    warn_of_marked(e, "not UTF-8, so it matches only these very bytes");
    for (int i = 0; i < e->n_keys; i++) {
        e->is_marked[i] = is_text && has_invisible_character(e->keys[i]);
    }
    warn_of_marked(e, "a blank or an invisible character counts as part of the key");
    for (int i = 0; i < e->n_keys; i++) {
        e->is_marked[i] = is_operand && strpbrk(e->keys[i], ",;") != NULL;
    }
    warn_of_marked(e, "a comma or semicolon counts as part of the key. Separate several keys with spaces");
    if (is_operand && cairn_admin_list_topics(e->cli->client, e->cli->timeout_ms, &list, &error) == 0) {
        for (size_t k = 0; k < list->count; k++) {
            for (int i = 0; i < e->n_keys; i++) {
                e->is_marked[i] = e->is_marked[i] || strcmp(e->keys[i], list->topics[k].name) == 0;
            }
        }
    }
    cairn_topic_list_free(list);
    warn_of_marked(e, "a topic has this name, but it counts as a key. Separate several topics with commas");
}

/* ---- reading ---- */

/* False: @copy is no topic of this cluster that can be read. */
static bool role_of(const Cairn__Native__ErasureItem *copy, enum key_topic_role *role)
{
    if (strcmp(copy->kind, "retry") == 0 || strcmp(copy->kind, "dead_letters") == 0) {
        *role = KEY_TOPIC_FAILURES;
    } else if (strcmp(copy->kind, "schedule_target") == 0) {
        *role = KEY_TOPIC_TARGET;
    } else if (strcmp(copy->kind, "schedule") == 0 || strcmp(copy->kind, "restored") == 0) {
        *role = KEY_TOPIC_RELATED;
    } else {
        return false;
    }
    return true;
}

static void add_topic(struct key_scan *scan, const char *name, enum key_topic_role role)
{
    for (size_t i = 0; i < scan->n_topics; i++) {
        if (strcmp(scan->topics[i].name, name) == 0) {
            return;
        }
    }
    scan->topics[scan->n_topics++] = (struct key_topic){.name = name, .role = role};
}

/* The named topics, and all that may have copies of their records. */
static int choose_topics(struct erasure *e)
{
    enum key_topic_role role;

    e->scan = (struct key_scan){.cli = e->cli,
                                .topics = calloc(e->args.topics.count + e->check->n_copies, sizeof *e->scan.topics),
                                .args = &e->args.key,
                                .keys = e->encoded,
                                .n_keys = e->n_keys,
                                .has_records = e->has_records};
    if (e->scan.topics == NULL) {
        (void)fprintf(stderr, "cairn: out of memory\n");
        return EXIT_FAILED;
    }
    for (size_t i = 0; i < e->args.topics.count; i++) {
        add_topic(&e->scan, e->args.topics.items[i], KEY_TOPIC_NAMED);
    }
    for (size_t i = 0; i < e->check->n_copies; i++) {
        const Cairn__Native__ErasureItem *copy = e->check->copies[i];
        if (strcmp(copy->kind, "forbidden") == 0) {
            (void)fprintf(stderr, "cairn: reading %s needs the permission Read\n", escaped(copy->name));
            return EXIT_FAILED;
        }
        if (role_of(copy, &role)) {
            add_topic(&e->scan, copy->name, role);
        }
    }
    return EXIT_OK;
}

struct totals {
    int64_t n_named;  /* records of the keys in the named topics, ... */
    int64_t n_copies; /* ... and their copies in others */
    int64_t n_left;
    bool is_named_unread;
    const char *unread; /* a topic that was not read to its end */
};

static struct totals totals_of(const struct key_scan *scan)
{
    struct totals sum = {0};

    for (const struct key_topic *topic = scan->topics; topic < scan->topics + scan->n_topics; topic++) {
        if (topic->role == KEY_TOPIC_NAMED) {
            sum.n_named += topic->n_records;
            sum.is_named_unread = sum.is_named_unread || !topic->is_read;
        } else {
            sum.n_copies += topic->n_records;
        }
        sum.n_left += topic->n_left;
        sum.unread = topic->is_read ? sum.unread : topic->name;
    }
    return sum;
}

static struct totals scan_topics(struct erasure *e, bool warns)
{
    bool has_limit = e->cli->timeout_given && !e->args.dry_run;

    e->scan.deadline_ns = has_limit ? clock_ns() + (e->cli->timeout_ms * 1000000ULL) : 0;
    e->scan.warns = warns;
    key_scan_run(&e->scan);
    return totals_of(&e->scan);
}

static void report_counts(struct erasure *e, json_t *document)
{
    int n_absent = 0;

    json_object_set_new(document, "records", json_object());
    json_object_set_new(document, "not_erased", json_object());
    for (const struct key_topic *topic = e->scan.topics; topic < e->scan.topics + e->scan.n_topics; topic++) {
        if (topic->role != KEY_TOPIC_NAMED && topic->n_records + topic->n_left == 0) {
            continue;
        }
        json_object_set_new(json_object_get(document, "records"), topic->name, json_integer(topic->n_records));
        json_object_set_new(json_object_get(document, "not_erased"), topic->name, json_integer(topic->n_left));
        if (e->args.dry_run && !e->cli->json) {
            printf("%s: %" PRId64 " record%s\n", topic->name, topic->n_records, topic->n_records == 1 ? "" : "s");
        }
    }
    for (int i = 0; i < e->n_keys; i++) {
        n_absent += !e->has_records[i];
        e->is_marked[i] = !e->has_records[i];
    }
    json_object_set_new(document, "keys_without_records", json_integer(n_absent));
    if (n_absent > 0) {
        (void)fprintf(stderr,
                      "cairn: warning: no record has %d of the %d keys. If the producers serialize keys, see "
                      "--key-format and --key-schema\n",
                      n_absent, e->n_keys);
        warn_of_marked(e, "no record has the key");
    }
}

/* ---- a standby ---- */

/* A named topic that has not had all of its source's records at any time in the last @ms. NULL: there is none. */
static const char *find_lagging(const struct erasure *e, const MirrorStatus *m, int64_t ms)
{
    for (size_t i = 0; i < m->n_topics; i++) {
        const MirrorTopic *t = m->topics[i];
        bool has_caught_up = !m->paused;
        for (size_t k = 0; k < t->n_partitions; k++) {
            const MirrorPartition *p = t->partitions[k];
            has_caught_up = has_caught_up && strcmp(p->state, "following") == 0 && p->lag_ms >= 0 && p->lag_ms <= ms;
        }
        bool follows = strcmp(t->promotion, "none") == 0 || strcmp(t->promotion, "waiting") == 0;
        for (size_t k = 0; follows && !has_caught_up && k < e->args.topics.count; k++) {
            if (strcmp(t->name, e->args.topics.items[k]) == 0) {
                return e->args.topics.items[k];
            }
        }
    }
    return NULL;
}

/* Records that a mirror copies after the request would stay, so wait for it, for at most --timeout. */
static void await_mirrors(struct erasure *e, const Cairn__Native__EraseResponse *r)
{
    uint64_t began_ns = clock_ns();

    for (size_t i = 0; i < r->n_copies && e->lagging == NULL; i++) {
        for (bool waits = strcmp(r->copies[i]->kind, "mirror") == 0; waits;) {
            Cairn__Native__DescribeMirrorsResponse *all;
            int64_t ms = (int64_t)((clock_ns() - began_ns) / 1000000);
            bool is_known = mirrors_describe(e->cli, r->copies[i]->name, &all) == EXIT_OK;
            e->lagging = is_known ? find_lagging(e, all->mirrors[0], ms) : "a topic";
            waits = is_known && e->lagging != NULL && !all->mirrors[0]->paused && ms < e->cli->timeout_ms;
            message_free(all);
            (void)usleep(waits ? MIRROR_POLL_US : 0);
        }
    }
    if (e->lagging != NULL) {
        (void)fprintf(stderr,
                      "cairn: warning: %s has not caught up with its mirror's source, and records that are copied "
                      "later will stay. Repeat the command when it has caught up or is promoted\n",
                      escaped(e->lagging));
    }
}

/* ---- erasing ---- */

/* Another cluster may store a serialized key in other forms, so its checksum is that of the text. */
static void sample_keys(const struct erasure *e, Cairn__Native__KeyChecksums *checksums)
{
    for (const struct key_forms *key = e->encoded; key < e->encoded + e->n_keys; key++) {
        if (key->is_serialized) {
            erased_keys_sample(checksums, key->text, strlen(key->text));
        } else {
            erased_keys_sample(checksums, key->exact.items[0].data, key->exact.items[0].len);
        }
    }
}

static Cairn__Native__EraseRequest request_without_keys(const struct erasure *e)
{
    Cairn__Native__EraseRequest request = CAIRN__NATIVE__ERASE_REQUEST__INIT;

    request.topics = (char **)(uintptr_t)e->args.topics.items;
    request.n_topics = e->args.topics.count;
    request.key_count = (uint32_t)e->n_keys;
    request.spelling_count = (uint32_t)e->n_forms;
    return request;
}

static int ask(const struct erasure *e, const Cairn__Native__EraseRequest *request,
               Cairn__Native__EraseResponse **response, struct cairn_error *error)
{
    cli_limit(0);
    return admin_ask(e->cli->client, request, e->cli->timeout_given ? e->cli->timeout_ms : LISTEN_MS, "erase key",
                     (void *)response, error);
}

static bool waits(const struct erasure *e)
{
    return !e->args.dry_run && !e->args.skip_scan && !e->args.no_wait;
}

/* Before cluster version 15, a node can only erase all records of a key from a topic. The caller frees the list. */
static int add_copy_topics(const struct erasure *e, Cairn__Native__EraseRequest *request)
{
    request->copy_topics = (char **)calloc(e->scan.n_topics + 1, sizeof *request->copy_topics);
    if (request->copy_topics == NULL) {
        (void)fprintf(stderr, "cairn: out of memory\n");
        return EXIT_FAILED;
    }
    for (size_t i = 0; i < e->scan.n_topics && e->check->has_version_15; i++) {
        if (e->scan.topics[i].role != KEY_TOPIC_NAMED && e->scan.topics[i].n_records > 0) {
            request->copy_topics[request->n_copy_topics++] = (char *)(uintptr_t)e->scan.topics[i].name;
        }
    }
    return EXIT_OK;
}

/* Sends the keys in as many parts as they need. *@response is that of the last one. */
static int send_keys(const struct erasure *e, Cairn__Native__EraseRequest request, bool has_checksums,
                     Cairn__Native__EraseResponse **response)
{
    static ProtobufCBinaryData keys[REQUEST_KEYS_MAX];
    Cairn__Native__KeyChecksums checksums = CAIRN__NATIVE__KEY_CHECKSUMS__INIT;
    size_t keys_max = REQUEST_KEYS_MAX / (request.n_copy_topics > 0 ? request.n_topics : 1);
    uint32_t values[ERASED_KEYS_COMPARED];
    struct cairn_error error;

    request.keys = keys;
    request.checksums = &checksums;
    checksums.values = values;
    for (size_t next = 0; next < e->n_forms;) {
        bool is_first = next == 0;
        size_t bytes = 0;
        for (request.n_keys = 0; next < e->n_forms && request.n_keys < keys_max; next++) {
            bytes += e->forms[next].bytes.len;
            if (bytes > REQUEST_MAX_BYTES && request.n_keys > 0) {
                break;
            }
            keys[request.n_keys++] = e->forms[next].bytes;
        }
        request.more = next < e->n_forms;
        if (!request.more && has_checksums) {
            sample_keys(e, &checksums);
        }
        message_free(*response);
        if (ask(e, &request, response, &error) != 0) {
            (void)fputs(is_first ? "" : "cairn: only some of the keys were accepted: repeat the command\n", stderr);
            return cli_fail(&error);
        }
    }
    return EXIT_OK;
}

/* A repetition is a further part of the same request. */
static int submit(struct erasure *e, Cairn__Native__EraseResponse **response)
{
    bool is_first = *response == NULL;
    int rv = sort_forms(e, e->encoded);
    Cairn__Native__EraseRequest request = request_without_keys(e);
    request.action = CAIRN__NATIVE__ERASE_ACTION__ERASE_KEYS;
    request.request = e->request;
    request.at_once = waits(e) && e->check != NULL && e->check->has_version_15;
    if (rv == EXIT_OK) {
        rv = add_copy_topics(e, &request);
    }
    if (rv == EXIT_OK) { /* a standby that lags still lacks the erasure */
        rv = send_keys(e, request, is_first && e->lagging == NULL, response);
    }
    free((void *)request.copy_topics);
    return rv;
}

/* Only the values tell where tombstones are needed, so nothing may be erased before these are written. */
static int write_tombstones(struct erasure *e, json_t *document)
{
    int64_t n = 0;
    int rv = EXIT_OK;

    for (size_t i = 0; i < e->scan.n_topics && e->scan.topics[i].role == KEY_TOPIC_NAMED && rv == EXIT_OK; i++) {
        rv = key_tombstones_write(e->cli, e->scan.topics[i].name, e->scan.topics[i].values, e->request, &n);
    }
    json_object_set_new(document, "tombstones", json_integer(n));
    return rv;
}

/* Asks with a dry run, which also checks the topics that have copies. */
static int check_request(const struct erasure *e)
{
    Cairn__Native__EraseRequest request = request_without_keys(e);
    Cairn__Native__EraseResponse *response = NULL;
    struct cairn_error error;
    int rv = add_copy_topics(e, &request);

    if (rv == EXIT_OK && request.n_copy_topics > 0 && ask(e, &request, &response, &error) != 0) {
        rv = cli_fail(&error);
    }
    free((void *)request.copy_topics);
    message_free(response);
    return rv;
}

static int scan_before(struct erasure *e, json_t *document)
{
    int rv = choose_topics(e);

    if (rv == EXIT_OK && scan_topics(e, !waits(e)).is_named_unread) {
        rv = EXIT_FAILED;
    }
    if (rv == EXIT_OK) {
        report_counts(e, document);
        rv = check_request(e);
    }
    if (rv == EXIT_OK) {
        rv = write_tombstones(e, document);
    }
    if (rv != EXIT_OK) {
        (void)fprintf(stderr, "cairn: nothing was erased. Correct this and repeat the command. Or add --skip-scan, "
                              "which leaves copies and other encodings of the keys, and writes no tombstones\n");
    }
    return rv;
}

/* A request that will be refused does not wait for a mirror or the scan. It is still sent, for the audit log. */
static int prepare(struct erasure *e, json_t *document)
{
    Cairn__Native__EraseRequest request = request_without_keys(e);
    struct cairn_error error;

    if (ask(e, &request, &e->check, &error) != 0 && cairn_error_retriable(error.code) &&
        error.code != CAIRN_ERR_UNKNOWN_TOPIC) {
        return cli_fail(&error);
    }
    if (e->check == NULL) {
        return EXIT_OK;
    }
    await_mirrors(e, e->check);
    json_object_set_new(document, "mirror_behind", json_boolean(e->lagging != NULL));
    return e->args.skip_scan ? EXIT_OK : scan_before(e, document);
}

/* ---- the result ---- */

/* The JSON has all places that may have copies. The text has only those that the command does not read. */
static void report_copies(const struct erasure *e, const Cairn__Native__EraseResponse *r, json_t *document)
{
    json_t *copies = json_array();
    enum key_topic_role role;
    size_t n_shown = 0;

    json_object_set_new(document, "copies", copies);
    json_object_set_new(document, "copies_omitted", json_integer(r->copies_omitted));
    json_object_set_new(document, "request", json_integer((json_int_t)r->request));
    if (r->warning[0] != '\0') {
        (void)fprintf(stderr, "cairn: warning: %s\n", escaped(r->warning));
    }
    for (size_t i = 0; i < r->n_copies; i++) {
        const Cairn__Native__ErasureItem *copy = r->copies[i];
        json_array_append_new(copies, message_json(copy));
        if (role_of(copy, &role) && !e->args.skip_scan) {
            continue;
        }
        if (strcmp(copy->kind, "deleted") == 0) {
            (void)fprintf(stderr, "cairn: warning: %s: %s\n", escaped(copy->name), escaped(copy->text));
        } else if (!e->cli->json) {
            printf("%s  %s: %s\n", n_shown++ == 0 ? "These may have copies, so erase the keys there too:\n" : "",
                   escaped(copy->name), escaped(copy->text));
        }
    }
}

static void report_acceptance(const struct erasure *e, const Cairn__Native__EraseResponse *r)
{
    const char *until = "a round has erased them, which begins by itself: cairn erase describe";

    if (r->deadline_ms != 0 && !r->deadline_is_default) {
        until = "the next round has erased them. To hurry: cairn erase now --wait";
    }
    if (!e->cli->json && !waits(e)) {
        printf("Accepted %d key%s. The records stay readable until %s.\n", e->n_keys, e->n_keys == 1 ? "" : "s", until);
    } else if (!e->cli->json) {
        printf("Accepted %d key%s.\n", e->n_keys, e->n_keys == 1 ? "" : "s");
    }
    (void)fflush(stdout);
    (void)fprintf(stderr, "cairn: to see how many were erased: cairn erase describe --request %" PRIu64 "\n",
                  r->request);
}

static bool is_unapplied(const ErasedKeys *keys, uint32_t checksum)
{
    for (size_t i = 0; keys != NULL && keys->unapplied != NULL && i < keys->unapplied->n_checksums; i++) {
        if (keys->unapplied->checksums[i] == checksum) {
            return true;
        }
    }
    return false;
}

/* Ends the finding erasure_not_restored for the keys that were erased from @topic again. The finding has only their
 * checksums, so it stays where another key in the topic may be the one that it means. */
static int confirm_repetition(const struct erasure *e, const char *topic)
{
    Cairn__Native__EraseRequest request = CAIRN__NATIVE__ERASE_REQUEST__INIT;
    Cairn__Native__KeyChecksums checksums = CAIRN__NATIVE__KEY_CHECKSUMS__INIT;
    Cairn__Native__EraseResponse *response = NULL;
    uint32_t values[ERASED_KEYS_COMPARED];
    TopicDescription *info = NULL;
    struct cairn_error error;
    size_t n = 0;
    int rv = mirrors_describe_topic(e->cli, topic, &info, &error);

    checksums.values = values;
    sample_keys(e, &checksums);
    for (size_t i = 0; rv == 0 && i < checksums.n_values; i++) {
        if (!is_unapplied(info->erased_keys, values[i])) {
            continue;
        }
        if (e->other_checksums[values[i]]) {
            (void)fprintf(stderr,
                          "cairn: note: the finding erasure_not_restored stays, because it may mean another key in %s. "
                          "If you have repeated its request, run \"cairn erase confirm\"\n",
                          escaped(topic));
        } else {
            values[n++] = values[i];
        }
    }
    checksums.n_values = n;
    request.action = CAIRN__NATIVE__ERASE_ACTION__ERASE_CONFIRM;
    request.topics = (char **)(uintptr_t)&topic;
    request.n_topics = 1;
    request.checksums = &checksums;
    if (n > 0) {
        rv = ask(e, &request, &response, &error);
    }
    message_free(response);
    message_free(info);
    return rv == 0 ? EXIT_OK : cli_fail(&error);
}

/* Waits until the records are unreadable, and reads all topics again. */
static int await_and_scan(struct erasure *e, Cairn__Native__EraseResponse **response)
{
    bool is_selective = e->check->has_version_15;
    int rv = EXIT_OK;

    e->scan.other_checksums = e->other_checksums;
    for (int attempt = 1; rv == EXIT_OK; attempt++) {
        if ((*response)->warning[0] != '\0') {
            (void)fprintf(stderr, "cairn: the records stay readable until there is room to erase them\n");
            return EXIT_FAILED;
        }
        rv = erase_await_unreadable(e->cli, e->request, !is_selective && e->check->deadline_ms != 0);
        if (rv != EXIT_OK) {
            return rv;
        }
        struct totals sum = scan_topics(e, true);
        if (sum.n_named > 0 || sum.n_copies == 0 || !is_selective || attempt == ATTEMPTS_MAX) {
            break;
        }
        rv = submit(e, response);
    }
    return rv;
}

/* A deleted topic cannot be read, and an undelete would bring its records back. */
static bool has_deleted_copy(const Cairn__Native__EraseResponse *r)
{
    for (size_t i = 0; i < r->n_copies; i++) {
        if (strcmp(r->copies[i]->kind, "deleted") == 0) {
            return true;
        }
    }
    return false;
}

/* Whether the last scan has found nothing that stays. If not, it says why. */
static bool leaves_nothing(const struct erasure *e)
{
    struct totals sum = totals_of(&e->scan);
    const char *prefix = "cairn: the erasure is incomplete:";

    if (sum.unread != NULL) {
        (void)fprintf(stderr, "%s %s may have copies, and was not read. Correct this and repeat the command\n", prefix,
                      escaped(sum.unread));
    } else if (e->check->copies_omitted > 0) {
        (void)fprintf(stderr, "%s too many other places may have copies. Name fewer topics\n", prefix);
    } else if (sum.n_copies > 0 && !e->check->has_version_15) {
        (void)fprintf(stderr,
                      "%s retries or dead letters stay. Run \"cairn cluster upgrade --finalize\" and repeat the "
                      "command, or name their topics, which --dry-run lists\n",
                      prefix);
    } else if (waits(e) && sum.n_named + sum.n_copies > 0) {
        (void)fprintf(stderr,
                      "%s records with these keys were written after the request. Stop the applications that "
                      "write them, and repeat the command\n",
                      prefix);
    } else if (sum.n_left > 0 || e->lagging != NULL || has_deleted_copy(e->check)) {
        (void)fprintf(stderr, "%s see the warnings above\n", prefix);
    } else {
        return true;
    }
    return false;
}

static int conclude(struct erasure *e, Cairn__Native__EraseResponse **response, json_t *document)
{
    struct totals found = totals_of(&e->scan);
    int rv = EXIT_OK;

    if (e->args.skip_scan) {
        return EXIT_OK;
    }
    if (e->check == NULL) {
        (void)fprintf(stderr, "cairn: the topics were not read, because the request was refused at first. Repeat it\n");
        return EXIT_FAILED;
    }
    if (waits(e)) {
        rv = await_and_scan(e, response);
    }
    if (rv == EXIT_OK && !leaves_nothing(e)) {
        rv = EXIT_FAILED;
    }
    if (rv != EXIT_OK || !waits(e)) {
        return rv;
    }
    json_object_set_new(document, "checked", json_true());
    if (!e->cli->json) {
        int64_t n = found.n_named + found.n_copies;
        printf("Erased %" PRId64 " record%s. No readable copy was found in this cluster.\n", n, n == 1 ? "" : "s");
    }
    for (size_t i = 0; i < e->args.topics.count && e->check->has_version_15 && rv == EXIT_OK; i++) {
        rv = confirm_repetition(e, e->args.topics.items[i]);
    }
    return rv;
}

static int erase_records(struct erasure *e, json_t *document)
{
    Cairn__Native__EraseResponse *response = NULL;

    if (getrandom(&e->request, sizeof e->request, 0) != sizeof e->request) {
        perror("cairn: getrandom");
        return EXIT_FAILED;
    }
    e->request = (e->request >> (64 - (8 * NUMBER_BYTES))) + 1;
    int rv = prepare(e, document);

    if (rv == EXIT_OK) {
        rv = submit(e, &response);
    }
    if (rv == EXIT_OK) {
        report_acceptance(e, response);
        report_copies(e, response, document);
        rv = conclude(e, &response, document);
    }
    message_free(response);
    return rv;
}

/* A dry run sends no keys. */
static int count_records(struct erasure *e, json_t *document)
{
    Cairn__Native__EraseRequest request = request_without_keys(e);
    struct cairn_error error;

    request.action = CAIRN__NATIVE__ERASE_ACTION__ERASE_KEYS;
    request.dry_run = true;
    if (ask(e, &request, &e->check, &error) != 0) {
        return cli_fail(&error);
    }
    int rv = choose_topics(e);
    if (rv != EXIT_OK) {
        return rv;
    }
    struct totals sum = scan_topics(e, true);
    if (sum.is_named_unread) {
        return EXIT_FAILED;
    }
    report_counts(e, document);
    if (!e->cli->json) {
        printf("Dry run: nothing was erased.\n");
    }
    report_copies(e, e->check, document);
    return sum.unread == NULL ? EXIT_OK : EXIT_FAILED;
}

static int erase(struct erasure *e)
{
    json_t *document = json_pack("{s:i, s:b, s:b}", "keys", e->n_keys, "accepted", !e->args.dry_run, "checked", false);
    char action[96];
    char names[300] = "";

    warn_of_keys(e);
    (void)snprintf(action, sizeof action, "Erase all records of %d key%s from", e->n_keys, e->n_keys == 1 ? "" : "s");
    for (size_t i = 0; i < e->args.topics.count; i++) {
        (void)snprintf(names + strlen(names), sizeof names - strlen(names), "%s%s", i > 0 ? "," : "",
                       e->args.topics.items[i]);
    }
    int rv = e->args.dry_run ? EXIT_OK : cli_confirm_at_terminal(e->cli, e->args.yes, action, names);
    if (rv == EXIT_OK) {
        rv = sort_forms(e, e->encoded);
    }
    if (rv == EXIT_OK) {
        rv = e->args.dry_run ? count_records(e, document) : erase_records(e, document);
    }
    if (e->cli->json && json_object_get(document, "request") != NULL) {
        json_print(json_incref(document));
    }
    json_decref(document);
    return rv;
}

static int run_key(struct cli *cli, const struct command *command, int argc, char **argv)
{
    static struct erasure e;
    int operands;
    int rv = cli_parse(cli, command, argc, argv, &e.args, &operands);

    if (rv >= 0) {
        return rv;
    }
    e.cli = cli;
    rv = read_operands(&e, argv + operands, argc - operands);
    if (rv == EXIT_OK) {
        rv = cli_open(cli);
    }
    if (rv == EXIT_OK) {
        rv = key_forms_new(cli, &e.args.key, e.keys, e.n_keys, &e.encoded);
    }
    if (rv == EXIT_FAILED && e.args.key.schema != NULL) {
        (void)fprintf(stderr, "cairn: --key-format json finds a key under any schema, also a soft-deleted one\n");
    }
    if (rv == EXIT_OK) {
        rv = erase(&e);
    }
    key_forms_free(e.encoded, e.encoded != NULL ? e.n_keys : 0);
    for (size_t i = 0; i < e.scan.n_topics; i++) {
        json_decref(e.scan.topics[i].values);
    }
    free(e.scan.topics);
    message_free(e.check);
    free(e.forms);
    free(e.file_text);
    return rv;
}

const struct command command_erase_key = {
    .name = "erase key",
    .dangerous = true,
    .summary = "Erase all records with certain keys from topics; the other records keep their offsets",
    .operands = "TOPIC[,TOPIC...] [KEY...]",
    .examples = "  cairn erase key orders c-17 --dry-run\n"
                "  cairn erase key accounts 17 --key-format long\n"
                "  cairn erase key orders,payments --keys-file customers.txt\n",
    .notes =
        "The command reads the topics, and erases each key in every encoding that decodes to exactly that key, with "
        "its retries and dead letters. In a compacted topic it first writes a tombstone. It waits until the records "
        "are unreadable, reads the topics again, and exits with status 1 if any record has or may have one of the "
        "keys. Each of these steps takes at most --timeout, if that is given. Otherwise it stops waiting after 10 "
        "minutes "
        "without progress, or after 20 seconds if a node with a replica is down. The cluster never stores a key: it "
        "keeps a salted hash until one round "
        "later. In the file, blank lines and the blanks or quotes around a key do not count. Tiered topics and those "
        "with deletion.protection are refused. The command also checks that there is enough disk space to rewrite "
        "each partition. A partition can have at most 200,000 keys waiting.",
    .args = key_table,
    .run = run_key,
};
