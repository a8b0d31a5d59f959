/* "cairn consume" as a member of a group. It commits only what the reader of its output has taken. */
#include <stdlib.h>
#include <string.h>

#include "client/cli/commands/consume.h"
#include "client/cli/groups/own_group.h"
#include "proto/base/units.h"

#define COMMIT_INTERVAL_MS 5000
#define COMMIT_WAIT_MS 3000

bool consume_group_done(struct consume *c, bool tell)
{
    size_t open = 0;
    size_t count;

    cairn_consumer_assignment(c->consumer, c->assigned, c->partition_count, &count);
    for (size_t i = 0; i < count && i < c->partition_count; i++) {
        const struct cairn_topic_partition *p = &c->assigned[i];
        int64_t end;

        if (cairn_consumer_high_watermark(c->consumer, p->topic, p->partition, &end) != 0 || end < 0 ||
            p->offset < end) {
            open++;
            if (tell && open <= CLI_REPEATED_LINES_MAX) {
                fprintf(stderr,
                        "cairn: %s partition %d returns no records: does it have a leader? "
                        "If the topic is tiered, can its bucket be read? To see why: cairn cluster check\n",
                        p->topic, p->partition);
            }
        }
    }
    if (tell && open > CLI_REPEATED_LINES_MAX) {
        fprintf(stderr, "cairn: %zu partitions return no records in all\n", open);
    }
    if (tell && count == 0) {
        fprintf(stderr, "cairn: the group assigned no partition to this member in %u ms\n", c->cli->timeout_ms);
    }
    return count > 0 && open == 0;
}

int consume_group_out_of_range(struct consume *c)
{
    char *advice = strstr(c->error.text, ": seek,");
    int rv;

    if (advice != NULL) {
        *advice = '\0';
    }
    rv = cli_fail(&c->error);
    fprintf(stderr,
            "To see whether the group has lost records: cairn group lag %s\n"
            "To continue at the oldest record: cairn group reset-offsets %s --topic TOPIC:PARTITION --to-earliest "
            "--no-dry-run\n",
            c->args->group, c->args->group);
    return rv;
}

void consume_on_event(void *arg, const struct cairn_event *event)
{
    struct consume *c = arg;

    if (event->kind == CAIRN_EVENT_TOPIC_MISSING && !atomic_flag_test_and_set(&c->missing_told)) {
        fprintf(stderr, "cairn: %s: %s\n", event->topic, event->text);
        c->missing = true;
        cairn_consumer_wakeup(c->consumer);
    }
}

void consume_commit_when_due(struct consume *c)
{
    if (c->commit_interval_ns == 0 || clock_ns() < c->commit_ns) {
        return;
    }
    if (record_out_was_taken(&c->out)) {
        (void)cairn_consumer_commit_async(c->consumer, NULL, 0, NULL, NULL, NULL);
    }
    c->commit_ns = clock_ns() + c->commit_interval_ns;
}

void consume_commit_last(struct consume *c)
{
    struct cairn_error error;

    if (!record_out_was_taken(&c->out)) {
        cli_warn_on_stderr("the reader of the output has left, so the group will get the records since its last commit "
                           "again. To take a number of records, use --count");
    } else if (cairn_consumer_commit(c->consumer, NULL, 0, COMMIT_WAIT_MS, &error) != 0) {
        cli_warn_on_stderr(error.text);
    }
}

void consume_on_rebalance(void *arg, struct cairn_consumer *consumer, enum cairn_rebalance what,
                          const struct cairn_topic_partition *partitions, size_t count)
{
    if (what == CAIRN_REBALANCE_REVOKED) {
        consume_commit_last(arg);
    }
}

int consume_prepare_group(struct consume *c, struct cairn_options *options)
{
    const char *commits = cli_option_given(&c->args->options, "auto_commit");
    const char *interval = cli_option_given(&c->args->options, "auto_commit_interval_ms");
    char plain[UNITS_NUMBER_SIZE];
    bool is_own;

    if (commits != NULL && strcmp(commits, "true") != 0) {
        return EXIT_OK;
    }
    if (own_group_claim(c->cli, c->args->group, &is_own, &c->error) != 0) {
        return cli_fail(&c->error);
    }
    if (!is_own && !c->args->move_offsets) {
        fprintf(stderr,
                "cairn: another program or release has used group \"%s\", and would skip the records that this "
                "command prints. To only look at them, add --peek. To take them from it, always add --move-offsets\n",
                escaped(c->args->group));
        return EXIT_FAILED;
    }
    if (interval != NULL && units_setting("auto_commit_interval_ms", interval, plain)) {
        interval = plain;
    }
    c->commit_interval_ns = (interval != NULL ? strtoull(interval, NULL, 10) : COMMIT_INTERVAL_MS) * 1000000;
    c->commit_ns = clock_ns() + c->commit_interval_ns;
    (void)cairn_options_set(options, "auto_commit", "false");
    record_out_confirm_reading(&c->out);
    return EXIT_OK;
}
