#include "client/cli/records/partition_choice.h"

#include <cairn/access.h>
#include <string.h>

#include "client/src/admin/admin_answer.h"
#include "proto/native/merge.h"

#define WAYS_ON "Add -X partitioner=murmur2 (or crc32, fnv1a), --partition N, or for a copy --keep-partitions"

/* Free *@answer with message_free(). NULL: the topic does not exist, or cannot be described now. */
static const Cairn__Native__TopicInfo *describe(struct cli *cli, const char *name, uint32_t timeout_ms,
                                                Cairn__Native__MetadataResponse **answer)
{
    *answer = NULL;
    if (admin_metadata(cli->client, &name, 1, timeout_ms, answer, NULL) != 0 || (*answer)->n_topics != 1) {
        return NULL;
    }
    return (*answer)->topics[0]->error == 0 ? (*answer)->topics[0] : NULL;
}

static void read_configs(struct partition_choice *p, const Cairn__Native__TopicInfo *topic)
{
    p->partitions = (uint32_t)topic->n_partitions;
    p->is_configured = topic->is_schedule || topic->partitioner != ONCE_MURMUR2;
    for (size_t i = 0; i < topic->n_configs; i++) {
        const Cairn__Native__KeyValue *config = topic->configs[i];

        p->is_configured |= strcmp(config->key, "once.by") == 0 && strcmp(config->value, "none") != 0;
        p->is_configured |= strcmp(config->key, "once.partitioner") == 0 && strcmp(config->value, "murmur2") == 0;
    }
}

static int read_sample(struct partition_choice *p, struct key_sample *sample, struct cairn_error *error)
{
    Cairn__Native__SearchResponse *last = NULL;
    int rv = 0;

    for (bool more = true; more && rv == 0 && !cli_interrupted(p->cli);) {
        const Cairn__Native__SearchRequest request = key_sample_request(sample, p->topic, last);
        Cairn__Native__SearchResponse *answer = NULL;

        rv = admin_search(p->cli->client, &request, cli_left_ms(p->cli), &answer, error);
        message_free(last);
        last = answer;
        more = rv == 0 && key_sample_take(sample, answer);
    }
    message_free(last);
    return rv;
}

/* With a prefix, the nodes do not record the question as a right that the user lacks. */
static bool is_write_only(struct cli *cli, const char *topic)
{
    const struct cairn_acl asked = {
        .user = "", .host = "", .operation = "read", .resource = "topic", .name = topic, .prefixed = true};
    struct cairn_access *answer = NULL;
    int rv = cairn_admin_check_access(cli->client, &asked, cli_left_ms(cli), &answer, NULL);
    bool is_denied = rv == CAIRN_ERR_TOPIC_FORBIDDEN || (rv == 0 && !answer->allowed);

    cairn_access_free(answer);
    return is_denied;
}

static void compare_with_topic(struct partition_choice *p)
{
    struct cairn_error error;

    /* A user who may only write cannot see the records, and gets the topic's configured hash as programs do. */
    if (is_write_only(p->cli, p->topic)) {
        return;
    }
    int rv = read_sample(p, &p->sample, &error);
    if (rv != 0 && p->sample.n_keys == 0) {
        (void)snprintf(p->obstacle, sizeof p->obstacle, "the topic's keys cannot be read to find their hash (%s). %s",
                       error.text, WAYS_ON);
        return;
    }
    p->fits = key_sample_fits(&p->sample, p->partitions);
    if (p->fits == 0) {
        (void)snprintf(
            p->obstacle, sizeof p->obstacle,
            "no known hash gives the topic's newest keys their partitions, so this record could be separated "
            "from the others of its key. %s",
            WAYS_ON);
    } else if (key_hash_choose(p->fits) != ONCE_MURMUR2) {
        p->hash = key_hash_names[key_hash_choose(p->fits)];
    }
}

void partition_choice_open(struct partition_choice *p, struct cli *cli, const char *topic)
{
    Cairn__Native__MetadataResponse *answer;
    const Cairn__Native__TopicInfo *info = describe(cli, topic, cli_left_ms(cli), &answer);

    *p = (struct partition_choice){.cli = cli, .topic = topic, .fits = KEY_HASHES_ALL};
    if (info != NULL) {
        read_configs(p, info);
    }
    message_free(answer);
    if (p->partitions > 1 && !p->is_configured) {
        compare_with_topic(p);
    }
}

/* The input does not say how many partitions its source has. A source with the name of the target is in another
 * cluster, or was deleted. */
static void find_source(struct partition_choice *p, const char *name)
{
    Cairn__Native__MetadataResponse *answer = NULL;

    (void)snprintf(p->source, sizeof p->source, "%s", name);
    if (strcmp(name, p->topic) != 0) {
        const Cairn__Native__TopicInfo *info = describe(p->cli, name, p->cli->timeout_ms, &answer);
        p->source_partitions = info != NULL ? (uint32_t)info->n_partitions : 0;
    }
    message_free(answer);
}

void partition_choice_look_ahead(struct partition_choice *p, struct lines ahead)
{
    struct key_sample sample = {0};
    const char *line;
    size_t size;

    p->source[0] = '\0';
    p->source_partitions = 0;
    while (sample.n_keys < KEY_SAMPLE_MAX && lines_next(&ahead, &line, &size) == LINES_OK) {
        struct cairn_message m = {0};
        struct record_read record;

        if (record_read_json(&record, line, size, &m) && record.topic != NULL && record.partition >= 0) {
            if (p->source[0] == '\0') {
                find_source(p, record.topic);
            }
            if (strcmp(p->source, record.topic) == 0) {
                key_sample_add(&sample, (uint32_t)record.partition, m.key, m.key_size);
            }
        }
        record_read_close(&record);
    }
    p->source_fits = key_sample_fits(&sample, p->source_partitions > 0 ? p->source_partitions : p->partitions);
}

static int32_t partition_by(const struct partition_choice *p, uint8_t hash, const struct cairn_message *m)
{
    return (int32_t)(once_partitioner_hash(hash, m->key, m->key_size) % p->partitions);
}

/* Whether the topic's own records leave it possible that the key of @m belongs in @partition. */
static bool topic_allows(const struct partition_choice *p, const struct cairn_message *m, int32_t partition)
{
    for (uint8_t hash = 0; hash < (uint8_t)ONCE_PARTITIONERS; hash++) {
        if ((p->fits & (1U << hash)) != 0 && partition_by(p, hash, m) == partition) {
            return true;
        }
    }
    return p->fits == 0 || p->fits == KEY_HASHES_ALL;
}

const char *partition_choice_apply(const struct partition_choice *p, const struct record_read *origin,
                                   struct cairn_message *m)
{
    bool is_copy = origin != NULL && origin->topic != NULL && origin->partition >= 0 &&
                   strcmp(origin->topic, p->source) == 0 && p->partitions > 1;
    bool fits_in = is_copy && (uint32_t)origin->partition < p->partitions;
    bool counts_match = fits_in && p->source_partitions == p->partitions;

    if (m->key == NULL) {
        if (counts_match || (fits_in && p->source_partitions == 0)) {
            m->partition = origin->partition;
        }
        return NULL;
    }
    if (p->is_configured) {
        return NULL;
    }
    if (counts_match) {
        m->partition = origin->partition;
        if (topic_allows(p, m, origin->partition)) {
            return NULL;
        }
        return "the topic's own records put this key in another partition than the source did. Add "
               "--keep-partitions, or -X partitioner=murmur2 (or crc32, fnv1a) to place each key anew";
    }
    if (p->obstacle[0] != '\0') {
        return key_sample_is_unrelated(&p->sample, m->key, m->key_size) ? NULL : p->obstacle;
    }
    /* With the source's hash, equal counts give equal partitions, and its producers can go on in the copy. */
    unsigned common = p->fits & p->source_fits;
    if (is_copy && common != 0 && key_hash_choose(common) != key_hash_choose(p->fits)) {
        m->partition = partition_by(p, key_hash_choose(common), m);
    }
    return NULL;
}
