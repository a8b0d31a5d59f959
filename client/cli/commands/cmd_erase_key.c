/* cairn erase key: erase the records with certain keys from topics, or count them. It never prints a valid key. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

#include "client/cli/commands/cmd_erase.h"
#include "client/cli/commands/commands.h"
#include "client/cli/erase/erasure.h"
#include "client/cli/output/json.h"
#include "client/cli/topics/key_tombstones.h"
#include "client/src/admin_call.h"

#define NUMBER_BYTES 5 /* of a request's number */
#define ATTEMPTS_MAX 3 /* a retry can move on to another topic between the scan and the request */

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

static int scan_before(struct erasure *e, json_t *document)
{
    int rv = erasure_choose_topics(e);

    if (rv == EXIT_OK && erasure_scan(e, !erasure_waits(e)).is_named_unread) {
        rv = EXIT_FAILED;
    }
    if (rv == EXIT_OK) {
        erasure_report_counts(e, document);
        rv = erasure_check_copy_topics(e);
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
    Cairn__Native__EraseRequest request = erasure_request_without_keys(e);
    struct cairn_error error;

    if (erasure_ask(e, &request, &e->check, &error) != 0 && cairn_error_retriable(error.code) &&
        error.code != CAIRN_ERR_UNKNOWN_TOPIC) {
        return cli_fail(&error);
    }
    if (e->check == NULL) {
        return EXIT_OK;
    }
    erasure_await_mirrors(e, e->check);
    json_object_set_new(document, "mirror_behind", json_boolean(e->lagging != NULL));
    return e->args.skip_scan ? EXIT_OK : scan_before(e, document);
}

static void report_acceptance(const struct erasure *e, const Cairn__Native__EraseResponse *r)
{
    const char *until = "a round has erased them, which begins by itself: cairn erase describe";

    if (r->deadline_ms != 0 && !r->deadline_is_default) {
        until = "the next round has erased them. To hurry: cairn erase now --wait";
    }
    if (!e->cli->json && !erasure_waits(e)) {
        printf("Accepted %d key%s. The records stay readable until %s.\n", e->n_keys, e->n_keys == 1 ? "" : "s", until);
    } else if (!e->cli->json) {
        printf("Accepted %d key%s.\n", e->n_keys, e->n_keys == 1 ? "" : "s");
    }
    (void)fflush(stdout);
    (void)fprintf(stderr, "cairn: to see how many were erased: cairn erase describe --request %" PRIu64 "\n",
                  r->request);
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
        struct erasure_totals sum = erasure_scan(e, true);
        if (sum.n_named > 0 || sum.n_copies == 0 || !is_selective || attempt == ATTEMPTS_MAX) {
            break;
        }
        rv = erasure_submit(e, response);
    }
    return rv;
}

static int conclude(struct erasure *e, Cairn__Native__EraseResponse **response, json_t *document)
{
    struct erasure_totals found = erasure_totals(&e->scan);
    int rv = EXIT_OK;

    if (e->args.skip_scan) {
        return EXIT_OK;
    }
    if (e->check == NULL) {
        (void)fprintf(stderr, "cairn: the topics were not read, because the request was refused at first. Repeat it\n");
        return EXIT_FAILED;
    }
    if (erasure_waits(e)) {
        rv = await_and_scan(e, response);
    }
    if (rv == EXIT_OK && !erasure_leaves_nothing(e)) {
        rv = EXIT_FAILED;
    }
    if (rv != EXIT_OK || !erasure_waits(e)) {
        return rv;
    }
    json_object_set_new(document, "checked", json_true());
    if (!e->cli->json) {
        int64_t n = found.n_named + found.n_copies;
        printf("Erased %" PRId64 " record%s. No readable copy was found in this cluster.\n", n, n == 1 ? "" : "s");
    }
    for (size_t i = 0; i < e->args.topics.count && e->check->has_version_15 && rv == EXIT_OK; i++) {
        rv = erasure_confirm_repetition(e, e->args.topics.items[i]);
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
        rv = erasure_submit(e, &response);
    }
    if (rv == EXIT_OK) {
        report_acceptance(e, response);
        erasure_report_copies(e, response, document);
        rv = conclude(e, &response, document);
    }
    message_free(response);
    return rv;
}

/* A dry run sends no keys. */
static int count_records(struct erasure *e, json_t *document)
{
    Cairn__Native__EraseRequest request = erasure_request_without_keys(e);
    struct cairn_error error;

    request.action = CAIRN__NATIVE__ERASE_ACTION__ERASE_KEYS;
    request.dry_run = true;
    if (erasure_ask(e, &request, &e->check, &error) != 0) {
        return cli_fail(&error);
    }
    int rv = erasure_choose_topics(e);
    if (rv != EXIT_OK) {
        return rv;
    }
    struct erasure_totals sum = erasure_scan(e, true);
    if (sum.is_named_unread) {
        return EXIT_FAILED;
    }
    erasure_report_counts(e, document);
    if (!e->cli->json) {
        printf("Dry run: nothing was erased.\n");
    }
    erasure_report_copies(e, e->check, document);
    return sum.unread == NULL ? EXIT_OK : EXIT_FAILED;
}

static int erase(struct erasure *e)
{
    json_t *document = json_pack("{s:i, s:b, s:b}", "keys", e->n_keys, "accepted", !e->args.dry_run, "checked", false);
    char action[96];
    char names[300] = "";

    erasure_warn_of_keys(e);
    (void)snprintf(action, sizeof action, "Erase all records of %d key%s from", e->n_keys, e->n_keys == 1 ? "" : "s");
    for (size_t i = 0; i < e->args.topics.count; i++) {
        (void)snprintf(names + strlen(names), sizeof names - strlen(names), "%s%s", i > 0 ? "," : "",
                       e->args.topics.items[i]);
    }
    int rv = e->args.dry_run ? EXIT_OK : cli_confirm_at_terminal(e->cli, e->args.yes, action, names);
    if (rv == EXIT_OK) {
        rv = erasure_sort_forms(e);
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
    rv = erasure_read_keys(&e, argv + operands, argc - operands);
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
