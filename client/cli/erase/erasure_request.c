/* The requests of "cairn erase key". */
#include <stdlib.h>
#include <string.h>

#include "client/cli/erase/erasure.h"
#include "client/cli/mirror/mirrors.h"
#include "client/src/admin_call.h"
#include "proto/native/erased_keys.h"

#define REQUEST_KEYS_MAX 10000
#define REQUEST_MAX_BYTES (768U << 10)
#define LISTEN_MS 30000 /* a node gives the partitions' leaders time for an election */

static int by_bytes(const void *left, const void *right)
{
    const ProtobufCBinaryData *a = &((const struct form *)left)->bytes;
    const ProtobufCBinaryData *b = &((const struct form *)right)->bytes;

    return a->len != b->len ? (a->len > b->len) - (a->len < b->len) : memcmp(a->data, b->data, a->len);
}

int erasure_sort_forms(struct erasure *e)
{
    const struct key_forms *keys = e->encoded;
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

Cairn__Native__EraseRequest erasure_request_without_keys(const struct erasure *e)
{
    Cairn__Native__EraseRequest request = CAIRN__NATIVE__ERASE_REQUEST__INIT;

    request.topics = (char **)(uintptr_t)e->args.topics.items;
    request.n_topics = e->args.topics.count;
    request.key_count = (uint32_t)e->n_keys;
    request.spelling_count = (uint32_t)e->n_forms;
    return request;
}

int erasure_ask(const struct erasure *e, const Cairn__Native__EraseRequest *request,
                Cairn__Native__EraseResponse **response, struct cairn_error *error)
{
    cli_limit(0);
    return admin_ask(e->cli->client, request, e->cli->timeout_given ? e->cli->timeout_ms : LISTEN_MS, "erase key",
                     (void *)response, error);
}

bool erasure_waits(const struct erasure *e)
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

int erasure_check_copy_topics(const struct erasure *e)
{
    Cairn__Native__EraseRequest request = erasure_request_without_keys(e);
    Cairn__Native__EraseResponse *response = NULL;
    struct cairn_error error;
    int rv = add_copy_topics(e, &request);

    if (rv == EXIT_OK && request.n_copy_topics > 0 && erasure_ask(e, &request, &response, &error) != 0) {
        rv = cli_fail(&error);
    }
    free((void *)request.copy_topics);
    message_free(response);
    return rv;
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
        if (erasure_ask(e, &request, response, &error) != 0) {
            (void)fputs(is_first ? "" : "cairn: only some of the keys were accepted: repeat the command\n", stderr);
            return cli_fail(&error);
        }
    }
    return EXIT_OK;
}

int erasure_submit(struct erasure *e, Cairn__Native__EraseResponse **response)
{
    bool is_first = *response == NULL;
    int rv = erasure_sort_forms(e);
    Cairn__Native__EraseRequest request = erasure_request_without_keys(e);
    request.action = CAIRN__NATIVE__ERASE_ACTION__ERASE_KEYS;
    request.request = e->request;
    request.at_once = erasure_waits(e) && e->check != NULL && e->check->has_version_15;
    if (rv == EXIT_OK) {
        rv = add_copy_topics(e, &request);
    }
    if (rv == EXIT_OK) { /* a standby that lags still lacks the erasure */
        rv = send_keys(e, request, is_first && e->lagging == NULL, response);
    }
    free((void *)request.copy_topics);
    return rv;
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

int erasure_confirm_repetition(const struct erasure *e, const char *topic)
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
        rv = erasure_ask(e, &request, &response, &error);
    }
    message_free(response);
    message_free(info);
    return rv == 0 ? EXIT_OK : cli_fail(&error);
}
