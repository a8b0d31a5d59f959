#include "client/cli/topics/key_tombstones.h"

#include <inttypes.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/cli/mirror/mirrors.h"
#include "proto/native/merge.h"

#define SCHEMA_HEADER "__key_schema_id"
#define ONCE_BY_HEADER "header:"
#define ID_SIZE 48
#define FLUSH_MS 30000 /* unless --timeout is given. It leaves time for an election */

/* The name of a member of @values is the partition's number followed by the key. Its value is a string with the bytes
 * of SCHEMA_HEADER, or null. */
void key_tombstones_note(json_t *values, int32_t partition, const struct cairn_record *record, int64_t producer)
{
    size_t size = sizeof partition + record->key_size;
    char *name = malloc(size);
    struct cairn_record_header header;
    int rv = 0;

    if (name != NULL) {
        memcpy(name, &partition, sizeof partition);
        memcpy(name + sizeof partition, record->key, record->key_size);
    }
    if (name != NULL && record->value != NULL) {
        bool has_schema = cairn_record_find_header(record, SCHEMA_HEADER, &header) && header.value != NULL;
        rv = json_object_setn_new_nocheck(
            values, name, size, has_schema ? json_stringn_nocheck(header.value, header.value_size) : json_null());
    } else if (name != NULL && producer < 0) { /* a transaction's tombstone may have been aborted */
        (void)json_object_deln(values, name, size);
    }
    if (name == NULL || rv != 0) {
        (void)fprintf(stderr, "cairn: out of memory\n");
        exit(EXIT_FAILED);
    }
    free(name);
}

struct writer {
    struct cli *cli;
    const char *topic;
    json_t *values;
    const char *id_header; /* by which the topic drops duplicates; NULL: none */
    uint64_t request;      /* these two make an id unique */
    size_t n_sent;
};

static int send_tombstone(struct writer *w, struct cairn_producer *producer, void *member, struct cairn_error *error)
{
    const char *name = json_object_iter_key(member);
    const json_t *schema = json_object_iter_value(member);
    struct cairn_header headers[2];
    struct cairn_message message = {.topic = w->topic,
                                    .key = name + sizeof message.partition,
                                    .key_size = json_object_iter_key_len(member) - sizeof message.partition,
                                    .headers = headers};
    char id[ID_SIZE];

    memcpy(&message.partition, name, sizeof message.partition);
    if (json_is_string(schema)) {
        headers[message.header_count++] =
            (struct cairn_header){SCHEMA_HEADER, json_string_value(schema), json_string_length(schema)};
    }
    if (w->id_header != NULL) {
        (void)snprintf(id, sizeof id, "erase-%" PRIu64 "-%zu", w->request, w->n_sent);
        headers[message.header_count++] = (struct cairn_header){w->id_header, id, strlen(id)};
    }
    w->n_sent++;
    return cairn_producer_send(producer, &message, error);
}

static int send_tombstones(struct writer *w, struct cairn_error *error)
{
    struct cairn_options *options = cairn_options_new();
    struct cairn_producer *producer = NULL;

    cli_producer_options(w->cli, options);
    int rv = cairn_producer_open(w->cli->client, options, &producer, error);
    cairn_options_free(options);
    for (void *at = json_object_iter(w->values); at != NULL && rv == 0; at = json_object_iter_next(w->values, at)) {
        rv = send_tombstone(w, producer, at, error);
    }
    if (rv == 0) {
        rv = cairn_producer_flush(producer, w->cli->timeout_given ? w->cli->timeout_ms : FLUSH_MS, error);
    }
    (void)cairn_producer_close(producer, 0);
    return rv;
}

static int write_to(struct writer *w, const TopicDescription *info, int64_t *n_written)
{
    const char *once_by = mirrors_topic_config(info, "once.by");
    struct cairn_error error;

    if (info->topic->is_schedule) { /* its only reader is the cluster */
        return EXIT_OK;
    }
    if (info->topic->n_effective_configs == 0) { /* once.by is hidden */
        (void)fprintf(stderr, "cairn: writing tombstones to %s needs the permissions DescribeConfigs and Write\n",
                      escaped(w->topic));
        return EXIT_FAILED;
    }
    if (strcmp(once_by, "key") == 0) {
        (void)fprintf(stderr, "cairn: %s has once.by=key, and would drop a tombstone as a duplicate\n",
                      escaped(w->topic));
        return EXIT_FAILED;
    }
    if (strncmp(once_by, ONCE_BY_HEADER, strlen(ONCE_BY_HEADER)) == 0) {
        w->id_header = once_by + strlen(ONCE_BY_HEADER);
    }
    int rv = send_tombstones(w, &error);
    if (rv == CAIRN_ERR_READ_ONLY) {
        (void)fprintf(stderr, "cairn: note: %s is read-only, so its tombstones must come from the mirror's source\n",
                      escaped(w->topic));
        return EXIT_OK;
    }
    if (rv != 0) {
        return cli_fail(&error);
    }
    *n_written += (int64_t)w->n_sent;
    return EXIT_OK;
}

int key_tombstones_write(struct cli *cli, const char *topic, json_t *values, uint64_t request, int64_t *n_written)
{
    struct writer w = {.cli = cli, .topic = topic, .values = values, .request = request};
    TopicDescription *info = NULL;
    struct cairn_error error;

    if (json_object_size(values) == 0) {
        return EXIT_OK;
    }
    if (mirrors_describe_topic(cli, topic, &info, &error) != 0) {
        return cli_fail(&error);
    }
    int rv = write_to(&w, info, n_written);
    message_free(info);
    return rv;
}
