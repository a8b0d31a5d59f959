#include "client/cli/topics/later_copies.h"

#include <inttypes.h>
#include <string.h>
#include <sys/param.h>

#include "client/cli/mirror/mirrors.h"
#include "client/cli/records/range_reader.h"
#include "proto/native/erased_keys.h"
#include "proto/native/merge.h"

#define CLOCK_MARGIN_MS 300000 /* a report has the time of its application's clock */
#define LIST_SIZE 400

typedef Cairn__Native__EraseResponse Status;
typedef Cairn__Native__ErasureResult Result;

/* Of one topic. */
struct search {
    struct cli *cli;
    const char *topic;
    bool is_erased[UINT16_MAX + 1]; /* by checksum */
    int64_t since_ms;
    bool lacks_keys;
    int64_t n_found;
};

/* Each copy passes through GROUP.failed, so it is noticed even if the dead letters have another prefix. */
static bool has_failures(const char *topic)
{
    const char *suffix = strrchr(topic, '.');

    return suffix != NULL &&
           (strcmp(suffix, ".failed") == 0 || strcmp(suffix, ".retry") == 0 || strncmp(topic, "dlq.", 4) == 0);
}

static bool is_due(const Result *r, const char *topic, int64_t disks_ms)
{
    return strcmp(r->topic, topic) == 0 && !r->only_copies && r->unreadable_ms != 0 &&
           (r->disks_ms == 0 || r->disks_ms >= disks_ms);
}

static void add_keys(struct search *s, const Result *r, const ErasedKeys *keys)
{
    size_t n = erased_keys_count(keys);

    for (size_t i = 0; i < n; i++) {
        s->is_erased[(uint16_t)keys->checksums[i]] |= keys->accepted_ms[i] == r->accepted_ms;
    }
    s->since_ms = MIN(s->since_ms, r->accepted_ms - CLOCK_MARGIN_MS);
    s->lacks_keys |= n == 0 || r->spellings > ERASED_KEYS_COMPARED ||
                     keys->accepted_ms[0] + (n == ERASED_KEYS_KEPT) > r->accepted_ms;
}

static bool take_record(void *data, const struct cairn_record *record, int64_t producer)
{
    struct search *s = data;

    s->n_found += record->key != NULL && s->is_erased[erased_keys_checksum(record->key, record->key_size)];
    return true;
}

/* False: not all was read. */
static bool read_topic(struct search *s, struct cairn_consumer *consumer, size_t n_partitions)
{
    const struct cli *cli = s->cli;
    bool ok = consumer != NULL;

    for (int32_t i = 0; ok && (size_t)i < n_partitions; i++) {
        struct read_range range = {.topic = s->topic, .partition = i, .data = s, .record = take_record};
        struct cairn_offsets at = {0};
        ok = cairn_admin_offset_at(cli->client, s->topic, i, s->since_ms, cli->timeout_ms, &range.begin, NULL) == 0 &&
             cairn_admin_offsets(cli->client, s->topic, i, cli->timeout_ms, &at, NULL) == 0;
        range.end = at.high_watermark;
        ok = ok && (range.begin < 0 || range_read(cli, consumer, &range) == EXIT_OK);
    }
    return ok;
}

/* False: it cannot tell that there are no more than s->n_found. */
static bool search_topic(struct search *s, struct cairn_consumer *consumer, const Status *status, int64_t disks_ms)
{
    TopicDescription *info = NULL;
    struct cairn_error error;
    int rv = mirrors_describe_topic(s->cli, s->topic, &info, &error);

    if (rv != 0) {
        return rv == CAIRN_ERR_UNKNOWN_TOPIC;
    }
    for (size_t i = 0; i < status->n_requests; i++) {
        if (is_due(status->requests[i], s->topic, disks_ms)) {
            add_keys(s, status->requests[i], info->erased_keys);
        }
    }
    bool is_read = info->erased_keys != NULL && read_topic(s, consumer, info->topic->n_partitions);
    message_free(info);
    return is_read && !s->lacks_keys;
}

static struct cairn_consumer *open_consumer(struct cli *cli)
{
    const struct arg_list settings = {{"isolation=uncommitted", "fetch_max_wait_ms=10"}, 2};
    struct cairn_options *options = cairn_options_new();
    struct cairn_consumer *consumer = NULL;
    struct cairn_error error;

    cli_limit(0);
    if (cli_options(cli->command, &settings, options) == EXIT_OK &&
        cairn_consumer_open(cli->client, options, &consumer, &error) != 0) {
        (void)cli_fail(&error);
    }
    cairn_options_free(options);
    return consumer;
}

static void add_name(char list[LIST_SIZE], const char *topic)
{
    size_t at = strlen(list);

    if (snprintf(list + at, LIST_SIZE - at, "%s%s", at > 0 ? ", " : "", topic) >= (int)(LIST_SIZE - at)) {
        memcpy(list + LIST_SIZE - sizeof "...", "...", sizeof "...");
    }
}

void later_copies_find(struct cli *cli, const Status *status, bool all, char warning[LATER_COPIES_TEXT_SIZE])
{
    struct cairn_consumer *consumer = NULL;
    char found[LIST_SIZE] = "";
    char unchecked[LIST_SIZE] = "";
    int64_t disks_ms = 0;
    int64_t n_found = 0;
    int at = 0;

    for (size_t i = 0; !all && i < status->n_requests; i++) {
        disks_ms = MAX(disks_ms, status->requests[i]->disks_ms);
    }
    for (size_t i = 0; i < status->n_requests; i++) {
        const char *topic = status->requests[i]->topic;
        bool is_first = has_failures(topic) && is_due(status->requests[i], topic, disks_ms);
        for (size_t k = 0; is_first && k < i; k++) {
            is_first = !is_due(status->requests[k], topic, disks_ms);
        }
        if (!is_first) {
            continue;
        }
        struct search s = {.cli = cli, .topic = topic, .since_ms = INT64_MAX};
        consumer = consumer != NULL ? consumer : open_consumer(cli);
        if (!search_topic(&s, consumer, status, disks_ms) || s.n_found > 0) {
            add_name(s.n_found > 0 ? found : unchecked, topic);
        }
        n_found += s.n_found;
    }
    (void)cairn_consumer_close(consumer);
    warning[0] = '\0';
    if (n_found > 0) {
        at = snprintf(warning, LATER_COPIES_TEXT_SIZE, "%" PRId64 " later record%s an erased key, in %s. ", n_found,
                      n_found == 1 ? " seems to have" : "s seem to have", found);
    }
    if (unchecked[0] != '\0') {
        at += snprintf(warning + at, LATER_COPIES_TEXT_SIZE - (size_t)at,
                       "Not fully checked for later records with an erased key: %s. ", unchecked);
    }
    if (at > 0) {
        (void)snprintf(warning + at, LATER_COPIES_TEXT_SIZE - (size_t)at,
                       "They may be copies of erased records: repeat \"cairn erase key\"");
    }
}
