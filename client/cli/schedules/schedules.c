#include "client/cli/schedules/schedules.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "client/cli/records/coded.h"
#include "client/cli/records/range_reader.h"
#include "client/cli/records/record_print.h"
#include "client/src/admin_call.h"
#include "proto/native/merge.h"

static int ask(const struct cli *cli, const char *name, Cairn__Native__DescribeSchedulesRequest m, uint32_t timeout_ms,
               Cairn__Native__DescribeSchedulesResponse **answer, struct cairn_error *error)
{
    *answer = NULL;
    if ((name != NULL && name[0] == '\0') || (m.key.data != NULL && m.key.len == 0)) {
        *error = (struct cairn_error){.code = CAIRN_ERR_INVALID, .text = "the topic's name or the key is empty"};
        return error->code;
    }
    m.name = admin_borrow(name);
    int rv = admin_ask(cli->client, &m, timeout_ms, "describe schedule", (void *)answer, error);
    if (rv == 0 && name != NULL && (*answer)->n_schedules != 1) {
        message_free(*answer);
        *answer = NULL;
        *error = (struct cairn_error){.code = CAIRN_ERR_MALFORMED, .text = "the node's answer lacks the topic"};
        rv = error->code;
    }
    return rv;
}

int schedules_describe(const struct cli *cli, const char *name, const ProtobufCBinaryData *key, uint32_t timeout_ms,
                       Cairn__Native__DescribeSchedulesResponse **answer, struct cairn_error *error)
{
    Cairn__Native__DescribeSchedulesRequest m = CAIRN__NATIVE__DESCRIBE_SCHEDULES_REQUEST__INIT;

    m.key = key != NULL ? *key : m.key;
    return ask(cli, name, m, timeout_ms, answer, error);
}

int schedules_list_page(const struct cli *cli, const char *name, Cairn__Native__PendingQuery *page,
                        Cairn__Native__DescribeSchedulesResponse **answer, struct cairn_error *error)
{
    Cairn__Native__DescribeSchedulesRequest m = CAIRN__NATIVE__DESCRIBE_SCHEDULES_REQUEST__INIT;

    m.page = page;
    return ask(cli, name, m, cli->timeout_ms, answer, error);
}

bool schedule_find_obstacle(const Cairn__Native__ScheduleTopic *s, bool paused, char why[ERRMSG_SIZE])
{
    if (s->n_unanswered > 0) {
        (void)snprintf(why, ERRMSG_SIZE, "partition %u has no leader that answers", s->unanswered[0]);
        return true;
    }
    for (size_t i = 0; i < s->n_partitions; i++) {
        const Cairn__Native__ScheduleStatus *p = s->partitions[i];

        if ((bool)p->paused != paused) {
            (void)snprintf(why, ERRMSG_SIZE, "the leader of partition %u does not know it yet", p->partition);
            return true;
        }
        if (paused && p->moving) {
            (void)snprintf(why, ERRMSG_SIZE, "partition %u has not finished a delivery (%.150s)", p->partition,
                           p->wait_text);
            return true;
        }
    }
    return false;
}

/* ---- contents ---- */

struct content {
    struct read_range range;
    struct coded *coded;
    json_t *json;
};

static bool keep_record(void *data, const struct cairn_record *record, int64_t producer)
{
    struct content *c = data;
    struct cairn_record shown = *record;
    char *text = NULL;
    size_t size = 0;
    FILE *out = open_memstream(&text, &size);

    if (c->coded != NULL) {
        coded_read(c->coded, c->range.topic, c->range.partition, &shown, (const bool[2]){false, false});
    }
    if (out != NULL) {
        record_print_json(out, c->range.topic, c->range.partition, &shown);
        c->json = fclose(out) == 0 ? json_loadb(text, size, JSON_ALLOW_NUL, NULL) : NULL;
    }
    free(text);
    return false;
}

int schedules_read_contents(struct cli *cli, const char *name, struct coded *coded, json_t *records)
{
    struct cairn_options *options = cairn_options_new();
    struct cairn_consumer *consumer;
    struct cairn_error error;
    int rv = EXIT_OK;

    /* Each read wants one record. It must neither fetch much more, nor wait behind the prefetch of the last one. */
    cli_option_set(options, "fetch_max_bytes", 1024);
    cli_option_set(options, "prefetch_max_bytes", 1024);
    cli_option_set(options, "fetch_max_wait_ms", 1);
    cli_answered(cli);
    int code = cairn_consumer_open(cli->client, options, &consumer, &error);
    cairn_options_free(options);
    if (code != 0) {
        return cli_fail(&error);
    }
    for (size_t i = 0; rv == EXIT_OK && i < json_array_size(records); i++) {
        json_t *record = json_array_get(records, i);
        int64_t offset = json_integer_value(json_object_get(record, "offset"));
        struct content c = {.range = {.topic = name,
                                      .partition = (int32_t)json_integer_value(json_object_get(record, "partition")),
                                      .begin = offset,
                                      .end = offset + 1,
                                      .data = &c,
                                      .record = keep_record},
                            .coded = coded};

        cli_answered(cli);
        rv = cli_interrupted(cli) ? EXIT_FAILED : range_read(cli, consumer, &c.range);
        (void)json_object_set_new(record, "content", c.json != NULL ? c.json : json_null());
    }
    (void)cairn_consumer_close(consumer);
    return rv;
}

/* ---- output ---- */

static const char *count_text(uint64_t count, bool complete, char out[HUMAN_SIZE])
{
    if (!complete && count == 0) {
        return "unknown";
    }
    (void)snprintf(out, HUMAN_SIZE, "%s%" PRIu64, complete ? "" : ">= ", count);
    return out;
}

static const char *due_text(int64_t due_ms, char out[HUMAN_SIZE])
{
    return due_ms < 0 ? "-" : human_utc(due_ms, out);
}

static const char *late_text(int64_t late_ms, char out[HUMAN_SIZE])
{
    return late_ms < 1000 ? "-" : human_time((double)late_ms / 1000, out);
}

static const char *state_text(const Cairn__Native__ScheduleTopic *s)
{
    if (s->n_unanswered > 0) {
        return "unavailable";
    }
    return s->wait_name[0] != '\0' ? s->wait_name : "active";
}

void schedules_print_list(const struct cli *cli, const Cairn__Native__DescribeSchedulesResponse *all)
{
    static const char *const titles[] = {"TOPIC", "TARGET", "PENDING", "NEXT-DUE", "LATE", "STATE"};

    if (all->n_schedules == 0) {
        printf("No schedule topics. To create one: cairn schedule create NAME --target TOPIC\n");
        return;
    }
    struct table *t = table_new(titles, "llrlrt");
    for (size_t i = 0; i < all->n_schedules; i++) {
        const Cairn__Native__ScheduleTopic *s = all->schedules[i];
        char cells[3][HUMAN_SIZE];

        table_add(t, s->name, s->target[0] != '\0' ? s->target : "-",
                  count_text(s->pending_at_least, s->pending >= 0, cells[0]), due_text(s->next_due_ms, cells[1]),
                  late_text(s->late_ms, cells[2]), state_text(s));
    }
    table_print(t, cli);
    table_free(t);
}

void schedule_print(const struct cli *cli, const Cairn__Native__ScheduleTopic *s)
{
    static const char *const titles[] = {"PARTITION", "PENDING", "NEXT-DUE", "LATE", "DELIVERED", "STATE"};
    char cells[5][HUMAN_SIZE];

    printf("Schedule topic %s delivers to %s. Pending: %s. Next due: %s\n", s->name,
           s->target[0] != '\0' ? escaped(s->target) : "a topic that only describe-configs shows",
           count_text(s->pending_at_least, s->pending >= 0, cells[0]), due_text(s->next_due_ms, cells[1]));
    if (s->wait_text[0] != '\0') {
        printf("Delivery waits: %s.\n", escaped(s->wait_text));
    }
    struct table *t = table_new(titles, "rrlrrt");
    for (size_t i = 0; i < s->n_partitions; i++) {
        const Cairn__Native__ScheduleStatus *p = s->partitions[i];

        (void)snprintf(cells[0], HUMAN_SIZE, "%u", p->partition);
        table_add(t, cells[0], count_text(p->pending, p->complete, cells[1]), due_text(p->next_due_ms, cells[2]),
                  late_text(p->late_ms, cells[3]), count_text(p->delivered, true, cells[4]),
                  p->wait_name[0] != '\0' ? p->wait_name : "active");
    }
    for (size_t i = 0; i < s->n_unanswered; i++) {
        (void)snprintf(cells[0], HUMAN_SIZE, "%u", s->unanswered[i]);
        table_add(t, cells[0], "unknown", "-", "-", "unknown", "no leader answers");
    }
    table_print(t, cli);
    table_free(t);
}
