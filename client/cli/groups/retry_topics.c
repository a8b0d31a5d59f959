#include "client/cli/groups/retry_topics.h"

#include <fnmatch.h>
#include <inttypes.h>
#include <string.h>
#include <sys/param.h>

#include "client/cli/records/range_reader.h"

#define NAME_SIZE 320
#define ELECTION_MS 3000U /* how long to wait for a partition without a leader */

struct tally {
    int64_t records;
    int32_t offline; /* the first partition that could not be counted; -1: there is none */
};

static bool retry_topic_keeps_failures(const struct cairn_topic_info *topic)
{
    for (size_t i = 0; i < topic->config_count; i++) {
        if (strcmp(topic->configs[i].name, KEEPS_FAILURES) == 0) {
            return strcmp(topic->configs[i].value, "true") == 0;
        }
    }
    return false;
}

/* An application that writes failed_at=TOPIC/PARTITION/OFFSET has asked for a retry. */
static bool check_report(void *data, const struct cairn_record *record, int64_t producer)
{
    bool *only_reports = data;
    struct cairn_record_header header;
    char place[NAME_SIZE] = "";

    if (cairn_record_find_header(record, "failed_at", &header) && header.value != NULL) {
        (void)snprintf(place, sizeof place, "%.*s", (int)header.value_size, (const char *)header.value);
    }
    *only_reports = fnmatch("?*/+([0-9])/+([0-9])", place, FNM_EXTMATCH) == 0;
    return *only_reports;
}

/* False also if the records cannot be read. */
static bool has_only_reports(const struct cli *cli, const struct cairn_topic_info *topic, const struct tally *tally)
{
    bool only_reports = true;

    for (uint32_t i = 0; i < topic->partition_count && only_reports; i++) {
        struct read_range range = {
            .topic = topic->name, .partition = (int32_t)i, .end = -1, .data = &only_reports, .record = check_report};
        if (tally->offline >= 0 && topic->partitions[i].high_watermark < 0) {
            continue;
        }
        if (range_read_stored(cli, range) != EXIT_OK) {
            return false;
        }
    }
    return only_reports;
}

static bool has_offset(const struct cairn_group_offsets *offsets, const char *topic, int32_t partition)
{
    for (size_t i = 0; offsets != NULL && i < offsets->count; i++) {
        if (offsets->partitions[i].partition == partition && strcmp(offsets->partitions[i].topic, topic) == 0) {
            return true;
        }
    }
    return false;
}

/* Leaves out the partitions of @read, which may be NULL: the group goes on at its offsets there, as before. */
static int count_records(const struct cli *cli, const struct cairn_topic_info *topic,
                         const struct cairn_group_offsets *read, struct tally *tally)
{
    for (int32_t i = 0; i < (int32_t)topic->partition_count; i++) {
        bool has_leader = topic->partitions[i].high_watermark >= 0;
        uint32_t timeout_ms = has_leader ? cli->timeout_ms : MIN(cli->timeout_ms, ELECTION_MS);
        struct cairn_offsets offsets;
        struct cairn_error error;

        if (has_offset(read, topic->name, i) || (!has_leader && tally->offline >= 0)) {
            continue;
        }
        if (cairn_admin_offsets(cli->client, topic->name, i, timeout_ms, &offsets, &error) == 0) {
            tally->records += offsets.high_watermark - offsets.log_start;
        } else if (!has_leader && error.code == CAIRN_ERR_TIMEOUT) {
            tally->offline = i;
        } else {
            return cli_fail(&error);
        }
    }
    return EXIT_OK;
}

static int inspect(const struct cli *cli, const char *group, const struct cairn_topic_info *topic, bool takes_reports,
                   struct existing_records *out)
{
    struct cairn_group_offsets *read = NULL;
    struct cairn_error error;
    struct tally tally = {.offline = -1};
    char uncounted[128] = "";

    if (!takes_reports && cairn_admin_group_offsets(cli->client, group, cli->timeout_ms, &read, &error) != 0) {
        read = NULL; /* so all records count */
    }
    int rv = count_records(cli, topic, read, &tally);
    cairn_group_offsets_free(read);
    if (rv != EXIT_OK) {
        return rv;
    }
    if (tally.offline >= 0) {
        (void)snprintf(uncounted, sizeof uncounted,
                       ", including any records in partition %d, which is offline and was not checked", tally.offline);
    }
    if (tally.records == 0) {
        (void)snprintf(out->text, sizeof out->text,
                       "topic \"%s\" exists already. With retries on, the group gets whatever is written to it%s",
                       topic->name, uncounted);
        return EXIT_OK;
    }
    out->needs_consent = !takes_reports || !has_only_reports(cli, topic, &tally);
    (void)snprintf(out->text, sizeof out->text,
                   "topic \"%s\" exists already, and has up to %" PRId64 " %s%s. With retries on, the group gets "
                   "everything in it%s",
                   topic->name, tally.records, out->needs_consent ? "record" : "failure report",
                   tally.records == 1 ? "" : "s", uncounted);
    return EXIT_OK;
}

int retry_topic_inspect(struct cli *cli, const char *group, const char *suffix, struct existing_records *out)
{
    struct cairn_topic_info *topic = NULL;
    struct cairn_error error;
    char name[NAME_SIZE];
    int rv = EXIT_OK;

    *out = (struct existing_records){0};
    (void)snprintf(name, sizeof name, "%s%s", group, suffix);
    if (cairn_admin_describe_topic(cli->client, name, cli->timeout_ms, &topic, &error) != 0) {
        if (error.code == CAIRN_ERR_TOPIC_FORBIDDEN) {
            (void)snprintf(out->text, sizeof out->text,
                           "you may not describe topic \"%s\". If it exists already, the group gets its records", name);
            return EXIT_OK;
        }
        return error.code == CAIRN_ERR_UNKNOWN_TOPIC ? EXIT_OK : cli_fail(&error);
    }
    if (!retry_topic_keeps_failures(topic)) {
        rv = inspect(cli, group, topic, strcmp(suffix, ".failed") == 0, out);
    }
    cairn_topic_info_free(topic);
    cli_answered(cli);
    return rv;
}
