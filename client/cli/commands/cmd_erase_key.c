/* cairn erase key: erase the records with certain keys from topics, or count them. It never prints a valid key. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <unistd.h>

#include "client/cli/commands/commands.h"
#include "client/cli/groups/group_topics.h"
#include "client/cli/mirror/mirrors.h"
#include "client/cli/output/json.h"
#include "client/cli/topics/key_scan.h"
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
#define MIRROR_POLL_US 250000
#define LISTEN_MS 30000 /* a node gives the partitions' leaders time for an election */

struct erase_args {
    struct arg_list topics;
    const char *file;
    struct key_args key;
    bool dry_run;
    bool skip_scan;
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
    const char *lagging; /* a topic that is behind its mirror's source */
    bool is_unread;      /* the scan has not seen all records */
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
     "do not read the topics first, and so miss other encodings of the keys", ARG_DANGEROUS},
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

static void warn_if_compacted(const struct erasure *e, const char *topic)
{
    struct cairn_topic_info *info = NULL;
    struct cairn_error error;

    if (cairn_admin_describe_topic(e->cli->client, topic, e->cli->timeout_ms, &info, &error) != 0) {
        return; /* the request fails too, and says why */
    }
    for (size_t i = 0; i < info->config_count; i++) {
        if (strcmp(info->configs[i].name, "cleanup.policy") == 0 && strstr(info->configs[i].value, "compact") != NULL) {
            (void)fprintf(stderr,
                          "cairn: note: %s is compacted. Its readers do not learn of the deletion unless the last "
                          "record of each key is a tombstone, which stays for delete.retention.ms\n",
                          escaped(topic));
        }
    }
    cairn_topic_info_free(info);
}

/* ---- counting ---- */

/* The erasure itself needs neither the permission nor the time to read, so only a dry run insists on all records. */
static int scan_topics(struct erasure *e, const Cairn__Native__EraseResponse *check, json_t *document)
{
    struct key_scan scan = {.cli = e->cli,
                            .topics = &e->args.topics,
                            .args = &e->args.key,
                            .keys = e->encoded,
                            .n_keys = e->n_keys,
                            .deadline_ns = e->args.dry_run ? 0 : clock_ns() + (e->cli->timeout_ms * 1000000ULL),
                            .has_records = e->has_records};
    int n_absent = 0;

    for (size_t i = 0; check != NULL && i < check->n_copies; i++) {
        for (size_t k = 0; strcmp(check->copies[i]->kind, "forbidden") == 0 && k < e->args.topics.count; k++) {
            scan.is_forbidden[k] |= strcmp(check->copies[i]->name, e->args.topics.items[k]) == 0;
        }
    }
    int rv = check != NULL ? key_scan_run(&scan) : EXIT_FAILED;
    e->is_unread = rv != EXIT_OK;
    if (rv != EXIT_OK) {
        return e->args.dry_run ? rv : EXIT_OK;
    }
    json_object_set_new(document, "records", json_object());
    json_object_set_new(document, "not_erased", json_object());
    for (size_t i = 0; i < e->args.topics.count; i++) {
        const char *topic = e->args.topics.items[i];
        json_object_set_new(json_object_get(document, "records"), topic, json_integer(scan.n_records[i]));
        json_object_set_new(json_object_get(document, "not_erased"), topic, json_integer(scan.n_left[i]));
        if (e->args.dry_run && !e->cli->json) {
            printf("%s: %" PRId64 " record%s\n", topic, scan.n_records[i], scan.n_records[i] == 1 ? "" : "s");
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
    return EXIT_OK;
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

/* A dry run sends no keys. *@response is that of the last request. */
static int submit(struct erasure *e, Cairn__Native__EraseResponse **response)
{
    static ProtobufCBinaryData keys[REQUEST_KEYS_MAX];
    Cairn__Native__EraseRequest request = request_without_keys(e);
    Cairn__Native__KeyChecksums checksums = CAIRN__NATIVE__KEY_CHECKSUMS__INIT;
    uint32_t values[ERASED_KEYS_COMPARED];
    size_t next = e->args.dry_run ? e->n_forms : 0;
    struct cairn_error error;
    uint64_t random;

    request.action = CAIRN__NATIVE__ERASE_ACTION__ERASE_KEYS;
    request.keys = keys;
    request.dry_run = e->args.dry_run;
    if (getrandom(&random, sizeof random, 0) != sizeof random) {
        perror("cairn: getrandom");
        return EXIT_FAILED;
    }
    request.request = e->args.dry_run ? 0 : (random >> (64 - (8 * NUMBER_BYTES))) + 1;
    request.checksums = &checksums;
    checksums.values = values;
    do {
        bool is_first = *response == NULL;
        size_t bytes = 0;
        for (request.n_keys = 0; next < e->n_forms && request.n_keys < REQUEST_KEYS_MAX; next++) {
            bytes += e->forms[next].bytes.len;
            if (bytes > REQUEST_MAX_BYTES && request.n_keys > 0) {
                break;
            }
            keys[request.n_keys++] = e->forms[next].bytes;
        }
        request.more = next < e->n_forms;
        if (!request.more && !e->args.dry_run && e->lagging == NULL) { /* else the standby still lacks the erasure */
            sample_keys(e, &checksums);
        }
        message_free(*response);
        if (ask(e, &request, response, &error) != 0) {
            (void)fputs(is_first ? "" : "cairn: only some of the keys were accepted: repeat the command\n", stderr);
            return cli_fail(&error);
        }
    } while (next < e->n_forms);
    return EXIT_OK;
}

static bool belongs_to_groups(const Cairn__Native__ErasureItem *copy)
{
    return strcmp(copy->kind, "retry") == 0 || strcmp(copy->kind, "dead_letters") == 0;
}

/* The node names the retry and dead-letter topics of all groups. Those of groups that read other topics go to @others,
 * because such a group may have read these topics before its present offsets. */
static void sort_copies(const struct erasure *e, const Cairn__Native__EraseResponse *r, json_t *copies, json_t *others)
{
    json_t *names = json_object();

    for (size_t i = 0; i < r->n_copies; i++) {
        if (belongs_to_groups(r->copies[i])) {
            json_object_set_new(names, r->copies[i]->name, json_null());
        }
    }
    group_topics_judge(e->cli, &e->args.topics, names);
    for (size_t i = 0; i < r->n_copies; i++) {
        bool is_other = belongs_to_groups(r->copies[i]) && json_is_false(json_object_get(names, r->copies[i]->name));
        json_array_append_new(is_other ? others : copies, message_json(r->copies[i]));
    }
    json_decref(names);
}

static void report(const struct erasure *e, const Cairn__Native__EraseResponse *r, json_t *document)
{
    json_t *copies = json_array();
    json_t *others = json_array();

    json_object_set_new(document, "copies", copies);
    json_object_set_new(document, "copies_omitted", json_integer(r->copies_omitted));
    json_object_set_new(document, "of_other_groups", others);
    json_object_set_new(document, "request", json_integer((json_int_t)r->request));
    sort_copies(e, r, copies, others);
    if (r->warning[0] != '\0') {
        (void)fprintf(stderr, "cairn: warning: %s\n", escaped(r->warning));
    }
    for (size_t i = 0; i < r->n_copies; i++) {
        if (strcmp(r->copies[i]->kind, "deleted") == 0) {
            (void)fprintf(stderr, "cairn: warning: %s: %s\n", escaped(r->copies[i]->name), escaped(r->copies[i]->text));
        }
    }
    if (e->is_unread) {
        (void)fprintf(stderr, "cairn: warning: not all records were read, so other encodings of the keys may stay. "
                              "To find them, run the command with --dry-run\n");
    }
    if (e->cli->json) {
        json_print(json_incref(document));
        return;
    }
    if (e->args.dry_run) {
        printf("Dry run: nothing was erased.\n");
    } else {
        printf("Accepted %d key%s. The records stay readable until %s.\n", e->n_keys, e->n_keys == 1 ? "" : "s",
               r->deadline_ms != 0 ? "the next round has erased them. To hurry: cairn erase now --wait"
                                   : "a round has erased them, which begins by itself: cairn erase describe");
    }
    if (r->request != 0) {
        (void)fflush(stdout);
        (void)fprintf(stderr, "cairn: to see how many were erased: cairn erase describe --request %" PRIu64 "\n",
                      r->request);
    }
    for (size_t i = 0, shown = 0; i < json_array_size(copies); i++) {
        const json_t *copy = json_array_get(copies, i);
        if (strcmp(json_string_value(json_object_get(copy, "kind")), "deleted") == 0) {
            continue; /* it has had a warning */
        }
        printf("%s  %s: %s\n", shown++ == 0 ? "\nThese may have copies, so erase the keys there too:\n" : "",
               escaped(json_string_value(json_object_get(copy, "name"))),
               escaped(json_string_value(json_object_get(copy, "text"))));
    }
    if (r->copies_omitted > 0) {
        printf("  and %" PRIu32 " more: cairn topic list\n", r->copies_omitted);
    }
    if (json_array_size(others) > 0) {
        printf("\nRetry and dead-letter topics of groups that now read other topics: %zu. They can have copies only if "
               "a group has read these topics earlier. --json lists them.\n",
               json_array_size(others));
    }
}

/* A request that will be refused does not wait for a mirror or the scan. It is still sent, for the audit log. */
static int prepare(struct erasure *e, json_t *document)
{
    Cairn__Native__EraseRequest request = request_without_keys(e);
    Cairn__Native__EraseResponse *check = NULL;
    struct cairn_error error;

    if (ask(e, &request, &check, &error) != 0 && cairn_error_retriable(error.code) &&
        error.code != CAIRN_ERR_UNKNOWN_TOPIC) {
        return cli_fail(&error);
    }
    if (check != NULL) {
        await_mirrors(e, check);
    }
    json_object_set_new(document, "mirror_behind", json_boolean(e->lagging != NULL));
    int rv = e->args.skip_scan ? EXIT_OK : scan_topics(e, check, document);
    message_free(check);
    return rv == EXIT_OK ? sort_forms(e, e->encoded) : rv;
}

static int erase(struct erasure *e)
{
    json_t *document = json_pack("{s:i, s:b}", "keys", e->n_keys, "accepted", !e->args.dry_run);
    Cairn__Native__EraseResponse *response = NULL;
    char action[96];
    char names[300] = "";

    warn_of_keys(e);
    (void)snprintf(action, sizeof action, "Erase all records of %d key%s from", e->n_keys, e->n_keys == 1 ? "" : "s");
    for (size_t i = 0; i < e->args.topics.count; i++) {
        (void)snprintf(names + strlen(names), sizeof names - strlen(names), "%s%s", i > 0 ? "," : "",
                       e->args.topics.items[i]);
        warn_if_compacted(e, e->args.topics.items[i]);
    }
    int rv = e->args.dry_run ? EXIT_OK : cli_confirm_at_terminal(e->cli, e->args.yes, action, names);
    if (rv == EXIT_OK) {
        rv = sort_forms(e, e->encoded);
    }
    if (rv == EXIT_OK && !e->args.dry_run) {
        rv = prepare(e, document);
    }
    if (rv == EXIT_OK) {
        rv = submit(e, &response);
    }
    if (rv == EXIT_OK && e->args.dry_run) {
        rv = scan_topics(e, response, document);
    }
    if (rv == EXIT_OK) {
        report(e, response, document);
    }
    message_free(response);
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
        "The next round erases the records that exist now; later ones stay. The command first reads the topics, for "
        "at most --timeout unless it is a dry run. With --key-schema or --key-format json, it erases the key under "
        "every schema that it finds. It warns of any other record that \"cairn consume\" can show with that key, or "
        "with a key that shares its fields. The cluster never stores a key: it keeps a salted hash until one round "
        "later. In the file, blank lines and the blanks or quotes around a key do not count. Tiered topics and those "
        "with deletion.protection are refused. The command also checks that there is enough disk space to rewrite "
        "each partition. A partition can have at most 200,000 keys waiting.",
    .args = key_table,
    .run = run_key,
};
