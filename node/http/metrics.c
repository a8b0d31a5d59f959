#include "node/http/metrics.h"
#include "node/service/fetch/fetch_session.h"
#include "node/service/schema/service_schema.h"
#include "node/service/service_view.h"

#include <stdio.h>
#include <stdlib.h>

/* ---- shards ----------------------------------------------------------------------------------------------------- */

/* Write the same table for every shard: one family per row, one sample per shard. @base is the counters' offset in
 * struct survey_shard. */
static void shard_families(struct metrics *m, const struct metrics_row *rows, size_t n_rows, size_t base)
{
    char number[16];
    const struct metrics_label label = {.name = "shard", .value = number};
    for (size_t r = 0; r < n_rows; r++) {
        metrics_family(&m->text, rows[r].name, rows[r].type, rows[r].help);
        for (uint32_t i = 0; i < m->survey.n_shards; i++) {
            snprintf(number, sizeof number, "%u", i);
            metrics_row_sample(&m->text, &rows[r], (const char *)&m->survey.shards[i] + base, &label, 1);
        }
    }
}

/* ---- the node --------------------------------------------------------------------------------------------------- */

static void fetch_session_families(struct metrics_text *t, const struct fetch_session_stats *stats)
{
    metrics_value(t, "cairn_fetch_sessions", METRICS_GAUGE, "Open fetch sessions.", (int64_t)stats->sessions);
    metrics_value(t, "cairn_fetch_session_partitions", METRICS_GAUGE, "Partitions in all fetch sessions.",
                  (int64_t)stats->partitions);
    metrics_value(t, "cairn_fetch_session_bytes", METRICS_GAUGE, "Memory of all fetch sessions.",
                  (int64_t)stats->bytes);
    metrics_value(t, "cairn_fetch_session_limit_bytes", METRICS_GAUGE, "Memory that fetch sessions may use.",
                  (int64_t)stats->bytes_max);
    metrics_value(t, "cairn_fetch_sessions_opened_total", METRICS_COUNTER, "Fetch sessions that were opened.",
                  (int64_t)stats->opened);
    metrics_value(t, "cairn_fetch_sessions_evicted_total", METRICS_COUNTER,
                  "Unused fetch sessions that were closed because others needed their memory.",
                  (int64_t)stats->evicted);
    metrics_value(t, "cairn_fetch_sessions_declined_total", METRICS_COUNTER,
                  "How often a fetch session could not be opened or extended for lack of memory.",
                  (int64_t)stats->declined);
}

static void node_families(struct metrics *m)
{
    struct service *s = m->service;
    const struct metadata_fsm *metadata = service_metadata(s);
    const struct metrics_label version = {.name = "version", .value = service_version(s)};
    struct transport_stats transport;
    struct metrics_text *t = &m->text;

    metrics_family(t, "cairn_build_info", METRICS_GAUGE, "Always 1. The label has the version of the program.");
    metrics_sample(t, "cairn_build_info", &version, 1, 1);
    metrics_value(t, "cairn_node_id", METRICS_GAUGE, "This node's number in the cluster.", service_self(s));
    metrics_family(t, "cairn_uptime_seconds", METRICS_GAUGE, "Time since this node started.");
    metrics_sample_seconds(t, "cairn_uptime_seconds", NULL, 0, service_uptime_ms(s), 1000);
    metrics_value(t, "cairn_cluster_formed", METRICS_GAUGE, "1 if this node is part of a cluster.",
                  service_is_formed(s));
    metrics_value(t, "cairn_metadata_leader", METRICS_GAUGE, "1 if this node leads the metadata group.",
                  service_controller(s, NULL) == service_self(s));
    metrics_value(
        t, "cairn_clock_off_seconds", METRICS_GAUGE,
        "How far this node's clock is ahead of most nodes' clocks; negative if it is behind. 0 while it agrees.",
        service_clock_off_ms(s, service_self(s)) / 1000);
    metrics_value(t, "cairn_topics", METRICS_GAUGE, "Topics of the cluster, as this node knows them.",
                  metadata_fsm_topic_count(metadata));
    metrics_value(t, "cairn_partitions", METRICS_GAUGE, "Partitions of the cluster, as this node knows them.",
                  metadata_fsm_partition_count(metadata));
    metrics_value(t, "cairn_partitions_without_leader", METRICS_GAUGE,
                  "Partitions without a leader that this node knows.", service_partitions_without_leader(s));
    fetch_session_families(t, service_fetch_sessions_stats(s));
    if (service_links(s, &transport)) {
        metrics_rows(t, metrics_transport_rows, metrics_transport_rows_count, &transport);
    }
}

static void render(struct metrics *m)
{
    metrics_text_init(&m->text, METRICS_TEXT_MAX_BYTES);
    node_families(m);
    metrics_health(m);
    metrics_peers(m);
    metrics_requests(m);
    shard_families(m, metrics_shard_rows, metrics_shard_rows_count, offsetof(struct survey_shard, stats.stats));
    shard_families(m, metrics_wal_rows, metrics_wal_rows_count, offsetof(struct survey_shard, wal));
    shard_families(m, metrics_host_rows, metrics_host_rows_count, offsetof(struct survey_shard, host));
    if (m->more != NULL) {
        m->more(m->more_data, &m->text);
    }
    metrics_partitions(m);
    metrics_mirrors(m);
    metrics_backup(m);
    metrics_tier(m);
    metrics_schedules(m);
    metrics_lag(m);
    metrics_group_status(m);
}

static bool is_cancelled(const struct metrics *m)
{
    return m->cancelled || service_is_ending(m->service);
}

static void finish(struct metrics *m)
{
    service_survey_close(&m->survey);
    m->done(m);
}

static void on_queues(void *data, int error, Cairn__Native__QueueStatus **queues, size_t n)
{
    struct metrics *m = data;

    metrics_queues(m, queues, n);
    m->complete = metrics_text_end(&m->text);
    finish(m);
}

/* The names in @lag are valid only until it returns. */
static void on_lag(struct service_lag *lag)
{
    struct metrics *m = container_of(lag, struct metrics, lag);
    if (is_cancelled(m)) {
        service_lag_close(lag);
        finish(m);
        return;
    }
    render(m);
    service_lag_close(lag);
    service_describe_queues(m->service, &m->ctx, NULL, on_queues, m);
}

static void surveyed(struct service_survey *survey)
{
    struct metrics *m = container_of(survey, struct metrics, survey);
    if (is_cancelled(m)) {
        finish(m);
        return;
    }
    m->lag = (struct service_lag){.all = true, .monitors = true, .done = on_lag};
    service_lag(m->service, &m->ctx, &m->lag);
}

void metrics_collect(struct metrics *m)
{
    m->ctx =
        (struct service_context){.who = &service_identity_node, .listener = "", .client = "metrics", .address = ""};
    m->survey.done = surveyed;
    service_survey(m->service, &m->ctx, &m->survey);
}

void metrics_cancel(struct metrics *m)
{
    m->cancelled = true;
}
