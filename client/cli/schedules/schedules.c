#include "client/cli/schedules/schedules.h"

#include <inttypes.h>
#include <string.h>

#include "client/src/admin_call.h"
#include "proto/native/calls.h"
#include "proto/native/merge.h"

int schedules_describe(const struct cli *cli, const char *name, const char *key, uint32_t timeout_ms,
                       Cairn__Native__DescribeSchedulesResponse **answer, struct cairn_error *error)
{
    struct admin_call a = {.client = cli->client,
                           .call = CALL_DESCRIBE_SCHEDULES,
                           .timeout_ms = timeout_ms,
                           .repeatable = true,
                           .patient = true};
    Cairn__Native__DescribeSchedulesRequest m = CAIRN__NATIVE__DESCRIBE_SCHEDULES_REQUEST__INIT;

    *answer = NULL;
    if ((name != NULL && name[0] == '\0') || (key != NULL && key[0] == '\0')) {
        *error = (struct cairn_error){.code = CAIRN_ERR_INVALID, .text = "the topic's name or the key is empty"};
        return error->code;
    }
    m.name = admin_borrow(name);
    m.key = (ProtobufCBinaryData){key != NULL ? strlen(key) : 0, (uint8_t *)admin_borrow(key)};
    int rv = admin_ask(&a, &m.base, &cairn__native__describe_schedules_response__descriptor, "describe schedule",
                       (ProtobufCMessage **)answer, error);
    if (rv == 0 && name != NULL && (*answer)->n_schedules != 1) {
        message_free(*answer);
        *answer = NULL;
        *error = (struct cairn_error){.code = CAIRN_ERR_MALFORMED, .text = "the node's answer lacks the topic"};
        rv = error->code;
    }
    return rv;
}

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
    struct table *t = table_new(titles, "llrlrl");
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
    struct table *t = table_new(titles, "rrlrrl");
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

const char *schedule_why_absent(const Cairn__Native__ScheduleTopic *s)
{
    return s->key_uncertain ? "it was delivered, cancelled or never scheduled, or an open transaction hides it"
                            : "it was delivered, cancelled or never scheduled";
}
