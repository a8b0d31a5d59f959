#include "node/node_metrics.h"

#include <stdio.h>
#include <sys/param.h>
#include <sys/resource.h>
#include <sys/time.h>
#include <unistd.h>

#include "node/config/machine.h"
#include "node/conn/conn.h"
#include "node/http/metrics.h"

static void cpu_metric(struct metrics_text *text, int who, const char *name, const char *help)
{
    struct rusage usage;
    struct timeval cpu;

    if (getrusage(who, &usage) == 0) {
        timeradd(&usage.ru_utime, &usage.ru_stime, &cpu);
        metrics_family(text, name, METRICS_COUNTER, help);
        metrics_sample_seconds(text, name, NULL, 0, (uint64_t)(cpu.tv_sec * 1000000 + cpu.tv_usec), 1000000);
    }
}

/* These two have the names that all programs use for Prometheus. The simulator never comes here. */
static void process_metrics(struct metrics_text *text)
{
    FILE *statm = fopen("/proc/self/statm", "re");
    long pages;

    if (statm != NULL) {
        if (fscanf(statm, "%*s %ld", &pages) == 1) {
            metrics_value(text, "process_resident_memory_bytes", METRICS_GAUGE, "Memory of the whole process.",
                          pages * sysconf(_SC_PAGESIZE));
        }
        fclose(statm);
    }
    cpu_metric(text, RUSAGE_SELF, "process_cpu_seconds_total", "CPU time of all threads.");
}

static void throttling_metrics(struct metrics_text *text)
{
    struct machine_throttling t;

    machine_read_throttling(&t, "");
    metrics_value(text, "cairn_cpu_limit_millicores", METRICS_GAUGE,
                  "The CPU limit of the node's cgroup, in thousandths of a core; 0: none.", (int64_t)t.limit_millicores);
    metrics_value(text, "cairn_cpu_periods_total", METRICS_COUNTER,
                  "Scheduler periods in which the cgroup has run under its CPU limit.", (int64_t)t.periods);
    metrics_value(text, "cairn_cpu_throttled_periods_total", METRICS_COUNTER,
                  "Scheduler periods in which the cgroup has reached its CPU limit and was stopped.",
                  (int64_t)t.throttled_periods);
    metrics_family(text, "cairn_cpu_throttled_seconds_total", METRICS_COUNTER,
                   "Time for which the CPU limit has stopped the cgroup, summed over all cores.");
    metrics_sample_seconds(text, "cairn_cpu_throttled_seconds_total", NULL, 0, t.throttled_us, 1000000);
}

void node_metrics(void *conns, struct metrics_text *text)
{
    struct conns_stats s;
    conns_stats(conns, &s);
    process_metrics(text);
    throttling_metrics(text);
    cpu_metric(text, RUSAGE_THREAD, "cairn_main_thread_cpu_seconds_total",
               "CPU time of the main thread, which has the first shard and all requests that no I/O thread handles.");
    metrics_value(text, "cairn_memory_buffers_bytes", METRICS_GAUGE, "Buffers in use for clients, peers and caches.",
                  (int64_t)s.memory_bytes);
    metrics_value(text, "cairn_memory_buffers_limit_bytes", METRICS_GAUGE,
                  "Clients wait while the buffers in use are above this.", (int64_t)s.memory_max_bytes);
    metrics_value(text, "cairn_connections", METRICS_GAUGE, "Open client connections.", s.open);
    metrics_value(text, "cairn_connections_delegated", METRICS_GAUGE,
                  "Client connections whose Produce and Fetch requests an I/O thread handles.", s.delegated);
    metrics_value(text, "cairn_connection_delegations_total", METRICS_COUNTER,
                  "How often an I/O thread took over the requests of a client connection.", (int64_t)s.delegations);
    metrics_value(text, "cairn_connections_accepted_total", METRICS_COUNTER, "Client connections that were accepted.",
                  (int64_t)s.accepted);
    metrics_value(text, "cairn_connections_refused_total", METRICS_COUNTER,
                  "Client connections that were refused because there were too many.", (int64_t)s.refused);
    metrics_value(text, "cairn_connections_malformed_total", METRICS_COUNTER,
                  "Client connections that were closed because they sent invalid data.", (int64_t)s.malformed);
    metrics_value(text, "cairn_connections_timed_out_total", METRICS_COUNTER,
                  "Client connections that were closed because they were idle.", (int64_t)s.timed_out);
    metrics_value(text, "cairn_connections_evicted_total", METRICS_COUNTER,
                  "Client connections that were closed because other clients needed their memory or place.",
                  (int64_t)s.evicted);
    metrics_value(text, "cairn_connections_failover_closed_total", METRICS_COUNTER,
                  "librdkafka connections that were closed so that the client finds new leaders.",
                  (int64_t)s.failover_closed);
    metrics_value(text, "cairn_client_received_bytes_total", METRICS_COUNTER, "Bytes received from clients.",
                  (int64_t)s.bytes_in);
    metrics_value(text, "cairn_client_sent_bytes_total", METRICS_COUNTER, "Bytes sent to clients.",
                  (int64_t)s.bytes_out);
    metrics_value(text, "cairn_client_reads_paused_total", METRICS_COUNTER,
                  "How often the node stopped reading from a client because of a limit.", (int64_t)s.paused);
    metrics_value(text, "cairn_connections_unauthenticated", METRICS_GAUGE,
                  "Client connections that have not completed TLS and authentication yet.", s.newcomers);
    metrics_value(text, "cairn_tls_handshakes_total", METRICS_COUNTER, "TLS handshakes that clients have completed.",
                  (int64_t)s.tls.handshakes);
    metrics_value(text, "cairn_tls_handshakes_resumed_total", METRICS_COUNTER,
                  "TLS handshakes that clients have completed with a session ticket.", (int64_t)s.tls.resumed);
    metrics_value(text, "cairn_tls_handshakes_failed_total", METRICS_COUNTER,
                  "TLS handshakes of clients that have failed.", (int64_t)s.tls.failed);
}

#define THREAD_ROW(name, type, unit, field, help) {name, type, unit, offsetof(struct io_thread_stats, field), help}

static const struct metrics_row thread_rows[] = {
    THREAD_ROW("cairn_io_thread_connections", METRICS_GAUGE, METRICS_NUMBER_U32, streams,
               "Connections of clients and peers that an I/O thread serves."),
    THREAD_ROW("cairn_io_thread_bytes_total", METRICS_COUNTER, METRICS_NUMBER_U64, bytes,
               "Bytes that an I/O thread has received and sent."),
    THREAD_ROW("cairn_io_thread_cpu_seconds_total", METRICS_COUNTER, METRICS_NANOSECONDS_U64, cpu_ns,
               "CPU time of an I/O thread."),
    THREAD_ROW("cairn_io_thread_stalls_total", METRICS_COUNTER, METRICS_NUMBER_U64, stalls,
               "How often an I/O thread with a peer connection did not run for 400 ms."),
};

void node_log_output_metrics(uint64_t lines_dropped, struct metrics_text *text)
{
    metrics_value(text, "cairn_log_lines_dropped_total", METRICS_COUNTER,
                  "Log lines that were lost because standard error or log.file was blocked, too slow or full.",
                  (int64_t)lines_dropped);
}

void node_io_metrics(const struct io_threads *io, struct metrics_text *text)
{
    struct io_threads_stats s;

    io_threads_stats(io, &s);
    metrics_value(text, "cairn_io_threads", METRICS_GAUGE, "I/O threads of this node.", s.count);
    metrics_value(text, "cairn_io_connections_moved_total", METRICS_COUNTER,
                  "Connections that moved from the main thread to an I/O thread.", (int64_t)s.moves);
    metrics_value(text, "cairn_io_buffers_bytes", METRICS_GAUGE, "Receive buffers of the I/O threads that are in use.",
                  (int64_t)s.buffers_bytes);
    for (size_t row = 0; row < sizeof thread_rows / sizeof thread_rows[0]; row++) {
        metrics_family(text, thread_rows[row].name, thread_rows[row].type, thread_rows[row].help);
        for (uint32_t i = 0; i < s.count; i++) {
            char index[16];
            snprintf(index, sizeof index, "%u", i);
            metrics_row_sample(text, &thread_rows[row], &s.threads[i], &(struct metrics_label){"thread", index}, 1);
        }
    }
}

void node_log_dir_metrics(struct cluster *cluster, struct metrics_text *text)
{
    const struct shards *shards = cluster_shards(cluster); /* NULL while the node stops */

    metrics_family(text, "cairn_log_dir_info", METRICS_GAUGE,
                   "Always 1. Its labels say which directory holds the log of a shard.");
    for (uint32_t i = 0; shards != NULL && i < shards_count(shards); i++) {
        char shard[16];
        const struct metrics_label labels[] = {{"shard", shard}, {"dir", cluster_log_dir(cluster, i)}};
        snprintf(shard, sizeof shard, "%u", i);
        metrics_sample(text, "cairn_log_dir_info", labels, 2, 1);
    }
}

void node_certificate_metrics(const struct cluster *cluster, struct metrics_text *text)
{
    char warning[ERRMSG_SIZE];
    int64_t until_ms = INT64_MAX;
    bool expires = false;
    bool refused = false;

    for (enum tls_role role = 0; role < TLS_CLIENT; role++) {
        const struct cluster_certificate *own = cluster_certificate(cluster, role);
        if (own->context != NULL) {
            until_ms = MIN(until_ms, MIN(own->context->until_ms, own->context->trusted_until_ms));
        }
        expires |= cluster_certificate_expires(cluster, role, warning);
        refused |= own->refusal[0] != '\0';
    }
    if (until_ms != INT64_MAX) {
        metrics_value(text, "cairn_certificate_expiry_timestamp_seconds", METRICS_GAUGE,
                      "When the first of this node's certificates and authorities expires.", until_ms / 1000);
    }
    metrics_value(text, "cairn_certificate_expiring", METRICS_GAUGE,
                  "1 if a certificate or an authority expires within 30 days, or has expired.", expires);
    metrics_value(text, "cairn_certificate_refused", METRICS_GAUGE, "1 if the files in tls.dir cannot be used.", refused);
}
