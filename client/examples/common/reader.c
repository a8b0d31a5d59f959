#include "client/examples/common/reader.h"

#include <stdlib.h>

#include "client/examples/common/loop.h"
#include "client/examples/common/program.h"
#include "client/examples/common/writer.h"

#define BATCH_MAX 2000
#define BATCH_MAX_US 1000000 /* with slow work, a full batch would outlast its transaction */
#define COMMIT_EVERY_MS 250

static void end_batch(struct reader *r)
{
    if (!r->in_batch) {
        return;
    }
    r->in_batch = false;
    if (r->end != NULL) {
        r->end();
    }
    if (r->commit == COMMIT_IN_TRANSACTION) {
        writer_commit(r->consumer);
    } else if (r->commit == COMMIT_AFTER_BATCH && r->group != NULL) {
        writer_flush();
    }
}

static void read_batch(struct reader *r, uint32_t wait_ms)
{
    struct cairn_records *records;
    struct cairn_record record;
    struct cairn_error error;
    int64_t deadline_us = steady_us() + BATCH_MAX_US;

    for (size_t count = 0; count < BATCH_MAX && steady_us() < deadline_us; wait_ms = 0) {
        cluster_check(cairn_consumer_poll(r->consumer, wait_ms, &records, &error), &error);
        if (records == NULL) {
            break;
        }
        if (!r->in_batch && r->begin != NULL) {
            r->begin();
        }
        r->in_batch = true;
        for (; cairn_records_next(records, &record); count++) {
            struct event *event = event_new(cairn_records_topic(records), cairn_records_partition(records), &record);

            if (event->json == NULL) {
                say("%s/%d offset %lld is not an event", event->topic, event->partition, (long long)event->offset);
            }
            r->handle(event);
            event_free(event);
        }
    }
    end_batch(r);
}

static void on_ready(void *arg)
{
    struct reader *r = arg;

    read_batch(r, 0);
    if (r->every_ms > 0) {
        loop_after(r->every_ms, on_ready, r);
    }
}

/* Timers run between batches, so all that was read has been handled. If this commit fails, the next one includes it. */
static void commit(void *arg)
{
    struct reader *r = arg;

    (void)cairn_consumer_commit_async(r->consumer, NULL, 0, NULL, NULL, NULL);
    loop_after(COMMIT_EVERY_MS, commit, r);
}

static void on_rebalance(void *arg, struct cairn_consumer *consumer, enum cairn_rebalance what,
                         const struct cairn_topic_partition *partitions, size_t count)
{
    struct reader *r = arg;

    if (what == CAIRN_REBALANCE_LOST && r->commit == COMMIT_IN_TRANSACTION && r->in_batch) {
        writer_abort(); /* tells whether we are fenced */
        die("the group took the partitions away during a transaction");
    }
    end_batch(r);
    for (size_t i = 0; what == CAIRN_REBALANCE_ASSIGNED && r->assigned != NULL && i < count; i++) {
        r->assigned(partitions[i].topic, partitions[i].partition);
    }
}

static void open_consumer(struct reader *r)
{
    /* clang-format off */
    struct cairn_options *options = options_of((const char *[]){
        "group_id", r->group != NULL ? r->group : "",
        "group_instance_id", r->group != NULL ? setting("instance") : "", /* a restart needs no rebalance */
        "session_timeout_ms", "10000",
        "heartbeat_interval_ms", "1000",
        "auto_commit", "false",
        "fetch_max_bytes", "262144",
        "prefetch_max_bytes", "262144", /* one fetch ahead, so that records collect on the node between batches */
        NULL});
    /* clang-format on */
    struct cairn_error error;

    cluster_check(cairn_consumer_open(cluster(), options, &r->consumer, &error), &error);
    cairn_options_free(options);
}

/* Returns true if it began at the start of all partitions. */
static bool catch_up(struct reader *r)
{
    struct cairn_topic_info *info;
    struct cairn_offsets log;
    struct cairn_error error;
    bool whole = true;

    for (const char **topic = r->topics; *topic != NULL; topic++) {
        cluster_check(cairn_admin_describe_topic(cluster(), *topic, WAIT_MS, &info, &error), &error);
        for (int32_t p = 0; p < (int32_t)info->partition_count; p++) {
            int64_t at;

            cluster_check(cairn_admin_offsets(cluster(), *topic, p, WAIT_MS, &log, &error), &error);
            at = r->last > 0 && log.high_watermark - r->last > log.log_start ? log.high_watermark - r->last
                                                                             : log.log_start;
            whole = whole && at == log.log_start;
            cluster_check(cairn_consumer_assign(r->consumer, *topic, p, at, &error), &error);
            while (cairn_consumer_position(r->consumer, *topic, p, &at) == 0 && at < log.high_watermark) {
                read_batch(r, 100);
            }
        }
        cairn_topic_info_free(info);
    }
    return whole;
}

bool reader_replay(struct reader *r)
{
    bool whole;

    open_consumer(r);
    whole = catch_up(r);
    cairn_consumer_close(r->consumer);
    return whole;
}

void reader_start(struct reader *r)
{
    struct cairn_error error;
    size_t count = 0;

    while (r->topics[count] != NULL) {
        count++;
    }
    open_consumer(r);
    if (r->group == NULL) {
        catch_up(r);
    } else {
        cairn_consumer_on_rebalance(r->consumer, on_rebalance, r);
        cluster_check(cairn_consumer_subscribe(r->consumer, r->topics, count, &error), &error);
    }
    if (r->group != NULL && r->commit == COMMIT_AFTER_BATCH) {
        loop_after(COMMIT_EVERY_MS, commit, r);
    }
    if (r->every_ms > 0) {
        loop_after(0, on_ready, r);
    } else {
        r->fd = cairn_consumer_fd(r->consumer);
        loop_watch(&r->fd, on_ready, r);
    }
}
