/* The counter tables: name, unit, help, and the field that holds the number. */
#include <string.h>

#include "node/http/metrics.h"

#define ROW(structure, field, n, t, u, h)                                                                              \
    {                                                                                                                  \
        .name = (n), .type = (t), .unit = (u), .offset = offsetof(struct structure, field), .help = (h)                \
    }
#define COUNTER(structure, field, name, help)                                                                          \
    ROW(structure, field, "cairn_" name, METRICS_COUNTER, METRICS_NUMBER_U64, help)
#define GAUGE(structure, field, name, help)                                                                            \
    ROW(structure, field, "cairn_" name, METRICS_GAUGE, METRICS_NUMBER_U64, help)
#define GAUGE32(structure, field, name, help)                                                                          \
    ROW(structure, field, "cairn_" name, METRICS_GAUGE, METRICS_NUMBER_U32, help)
#define HISTOGRAM(structure, field, name, help)                                                                        \
    ROW(structure, field, "cairn_" name, METRICS_HISTOGRAM, METRICS_LATENCY, help)
#define ROWS(room)                                                                                                     \
    const size_t metrics_##room##_rows_count = sizeof metrics_##room##_rows / sizeof metrics_##room##_rows[0]

const struct metrics_row metrics_shard_rows[] = {
    GAUGE32(shard_stats, groups, "raft_groups", "Raft groups with a replica here."),
    GAUGE32(shard_stats, leading, "raft_groups_leading", "Raft groups that this node leads."),
    GAUGE32(shard_stats, ready, "raft_groups_ready", "Raft groups that this node leads and serves."),
    GAUGE32(shard_stats, asleep, "raft_groups_asleep", "Raft groups without work, which send no messages."),
    GAUGE32(shard_stats, failed, "raft_groups_failed", "Replicas that were stopped because their data is damaged."),
    GAUGE32(shard_stats, rotten, "raft_entries_rotten", "Damaged log entries of which no copy was found yet."),
    GAUGE(shard_stats, uncommitted_bytes, "raft_uncommitted_bytes",
          "Entries that were proposed here and wait for a majority."),
    GAUGE(shard_stats, log_bytes, "log_bytes",
          "Size of the shard log's files in bytes, without files that are kept for reuse."),
    GAUGE(shard_stats, log_bytes_max, "log_limit_bytes",
          "New records are refused when cairn_log_bytes minus cairn_log_dead_bytes reaches this. Alert at 80 percent. "
          "The shards of a directory share its limit, which is divided here in proportion to their sizes."),
    GAUGE32(shard_stats, log_full, "log_full", "1 while record batches are refused because the log is full."),
    GAUGE(shard_stats, log_dead_bytes, "log_dead_bytes", "Bytes that the cleaner can free, divided like the limit."),
    GAUGE(shard_stats, log_full_in_s, "log_full_in_seconds",
          "Time until the log is full, if its live data grows as in the last 24 hours. Ten years if it does not grow."),
    COUNTER(shard_stats, refused_full, "log_full_refusals_total",
            "Record batches that were refused because the log was full."),
    COUNTER(shard_stats, compactions, "compactions_total", "Passes of compaction over a partition."),
    COUNTER(shard_stats, compactions_failed, "compactions_failed_total", "Passes of compaction that have failed."),
    COUNTER(shard_stats, compaction_holds, "compaction_holds_total", "How often producers had to wait for compaction."),
    COUNTER(shard_stats, orphans_ended, "transactions_orphaned_total",
            "Transactions that were ended here because a lost majority had left them open."),
    COUNTER(shard_stats, replay_pauses, "replay_pauses_total", "Reads of old records that yielded to producers."),
    COUNTER(shard_stats, produced_batches, "produced_batches_total", "Record batches accepted from producers."),
    COUNTER(shard_stats, produced_bytes, "produced_bytes_total", "Bytes of record batches accepted from producers."),
    COUNTER(shard_stats, fetched_bytes, "fetched_bytes_total", "Bytes of record batches sent to consumers."),
    COUNTER(shard_stats, duplicates, "duplicate_batches_total",
            "Repeated batches that were in the log already and were not written again."),
    COUNTER(shard_stats, once_refused, "once_refused_batches_total",
            "Batches with a repeat, under once.repeat=refuse."),
    COUNTER(shard_stats, once_invalid, "once_invalid_batches_total",
            "Batches for topics with once.by that lacked a key or the header, or went to the wrong partition."),
    COUNTER(shard_stats, once_reads, "once_reads_total", "Blocks of the index of once.by that were read for a value."),
    COUNTER(shard_stats, once_merges, "once_merges_total", "Merges of files of the deduplication index."),
    COUNTER(shard_stats, schedule_delivered, "schedule_delivered_records_total",
            "Scheduled records that this node has delivered."),
    COUNTER(shard_stats, schedule_refused, "schedule_refused_batches_total",
            "Batches that schedule topics refused because of schedule.max.pending or memory."),
    COUNTER(shard_stats, produces_waited, "produce_waits_total",
            "Record batches that waited: for earlier ones to commit, for compaction, or for the cleaner."),
    COUNTER(shard_stats, cleaner_holds, "log_cleaner_holds_total",
            "Times that a partition's producers had to wait for the cleaner to free space."),
    GAUGE32(shard_stats, consumer_groups, "group_active_groups",
            "Consumer groups with members whose coordinator is this node."),
    GAUGE32(shard_stats, consumer_group_members, "group_members",
            "Members of consumer groups whose coordinator is this node."),
    COUNTER(shard_stats, group_rebalances, "group_rebalances_total", "Completed rebalances of consumer groups."),
    COUNTER(shard_stats, group_sessions_expired, "group_sessions_expired_total",
            "Members that were removed from their consumer group after the session timeout."),
    COUNTER(shard_stats, group_commits, "group_commits_total", "Requests of consumer groups that committed offsets."),
};
ROWS(shard);

const struct metrics_row metrics_wal_rows[] = {
    COUNTER(wal_stats, flushes, "log_flushes_total", "Writes of the shard log, each with a sync."),
    COUNTER(wal_stats, flush_bytes, "log_flushed_bytes_total", "Bytes written to the shard log."),
    ROW(wal_stats, flush_ns, "cairn_log_flush_seconds_total", METRICS_COUNTER, METRICS_NANOSECONDS_U64,
        "Time spent on writing and syncing the shard log."),
    HISTOGRAM(wal_stats, flush_latency, "log_sync_duration_seconds",
              "Time of one write of the shard log, with its sync."),
    GAUGE(wal_stats, queue_bytes, "log_queue_bytes", "Bytes that wait for the next write of the shard log."),
    COUNTER(wal_stats, inline_flushes, "log_inline_flushes_total",
            "Writes of the shard log that were done on the event loop, because it was idle."),
    ROW(wal_stats, disk_wait_ns, "cairn_log_disk_wait_seconds_total", METRICS_COUNTER, METRICS_NANOSECONDS_U64,
        "Time spent in writes of the shard log that took over 10 ms. The disk is the limit if the rates of its shards "
        "add up to more than 0.5."),
    COUNTER(wal_stats, delayed_flushes, "log_delayed_flushes_total",
            "Writes of the shard log that waited, so that the shards of a disk need fewer requests."),
    COUNTER(wal_stats, zero_bytes, "log_zeroed_bytes_total",
            "Zeros written ahead of the shard log, which make its small writes faster."),
    COUNTER(wal_stats, records, "log_records_total", "Records of the shard log: entries and hard state."),
    GAUGE(wal_stats, files, "log_files", "Files of the shard log."),
    COUNTER(wal_stats, files_recycled, "log_files_recycled_total", "Files of the shard log that were used again."),
    GAUGE(wal_stats, bytes_live, "log_live_bytes", "Bytes of the entries that are still needed, without padding."),
    GAUGE(wal_stats, bytes_packable, "log_packable_bytes", "Bytes that packing the waiting files is expected to free."),
    COUNTER(wal_stats, bytes_packed, "log_packed_bytes_total", "Bytes that were moved into packs, before compression."),
    COUNTER(wal_stats, bytes_saved, "log_saved_bytes_total", "How much less their packs took."),
    COUNTER(wal_stats, bytes_carried, "log_carried_bytes_total", "Bytes written again to free older files."),
    COUNTER(wal_stats, bytes_coalesced, "log_coalesced_bytes_total",
            "Bytes of small batches that were written again together, for faster replays."),
    COUNTER(wal_stats, files_sorted, "log_files_sorted_total", "Old files whose records were sorted by partition."),
    COUNTER(wal_stats, disk_reads, "log_reads_total", "Reads of entries from the files of the shard log."),
    COUNTER(wal_stats, disk_read_bytes, "log_read_bytes_total", "Bytes that were read from these files."),
    COUNTER(wal_stats, pages_read, "log_index_reads_total", "Pages of the index that were read from disk."),
    COUNTER(wal_stats, files_damaged, "log_files_damaged_total", "Files of the shard log in which damage was found."),
    COUNTER(wal_stats, scrub_bytes, "scrub_read_bytes_total", "Bytes that the scrub has read."),
    COUNTER(wal_stats, scrub_passes, "scrub_passes_total", "How often the scrub has read the whole shard log."),
    GAUGE(wal_stats, scrub_pass_bytes, "scrub_pass_bytes", "Bytes of the scrub's present or last pass."),
    GAUGE(wal_stats, scrub_left_bytes, "scrub_left_bytes", "Bytes that the scrub's present pass has yet to read."),
    GAUGE(wal_stats, scrub_age_s, "scrub_age_seconds", "Time since the scrub ended a pass, or since the node started."),
    GAUGE(wal_stats, cache_bytes, "cache_bytes", "Bytes of recent log entries in memory."),
    COUNTER(wal_stats, cache_misses, "cache_misses_total", "Reads of log entries that were not in memory."),
    COUNTER(wal_stats, direct_reads, "log_direct_reads_total", "Cache misses that bypassed the page cache."),
    COUNTER(wal_stats, prefetch_hits, "read_ahead_hits_total", "Reads of log entries that read-ahead had prepared."),
    COUNTER(wal_stats, shared_hits, "shared_read_hits_total", "Reads of old log entries that another consumer had read."),
};
ROWS(wal);

const struct metrics_row metrics_host_rows[] = {
    COUNTER(group_host_stats, messages_in, "raft_messages_received_total", "Raft messages from peers."),
    COUNTER(group_host_stats, entries_repaired, "raft_entries_repaired_total",
            "Damaged log entries that were fetched from another replica and stored again."),
    COUNTER(group_host_stats, resignations, "raft_resignations_total",
            "Leaderships that this node gave up without a successor, because its links, disk or metadata failed."),
    COUNTER(group_host_stats, messages_out, "raft_messages_sent_total", "Raft messages to peers."),
    COUNTER(group_host_stats, unknown_group, "raft_messages_unknown_group_total",
            "Raft messages that were dropped because this node does not know the group."),
    COUNTER(group_host_stats, malformed, "raft_messages_malformed_total",
            "Raft messages that were dropped because they are invalid."),
    COUNTER(group_host_stats, misdirected, "raft_messages_misdirected_total",
            "Raft messages that were dropped because they are for or from another replica."),
    COUNTER(group_host_stats, not_open, "raft_messages_not_open_total",
            "Raft messages that were dropped because the group is not open or has failed."),
    COUNTER(group_host_stats, sends_dropped, "raft_sends_dropped_total",
            "Raft messages that were not sent: there was no link, or the queue was full."),
    COUNTER(group_host_stats, copied_bytes, "copy_sent_bytes_total",
            "Bytes sent in bulk copies, for moves and repairs."),
    COUNTER(group_host_stats, relayed_bytes, "copy_relayed_bytes_total",
            "Bytes of bulk copies that followers on this node have sent in place of their leaders."),
    COUNTER(group_host_stats, entries_applied, "raft_entries_applied_total", "Committed entries applied."),
    COUNTER(group_host_stats, submits, "raft_submits_total", "Steps in which a group proposed entries."),
    COUNTER(group_host_stats, proposals, "raft_proposals_total", "Entries proposed."),
    COUNTER(group_host_stats, barriers, "raft_barriers_total", "Entries proposed to confirm a leadership."),
    COUNTER(group_host_stats, elections_won, "raft_elections_won_total",
            "How often a replica here became the leader, also because another one handed over."),
    COUNTER(group_host_stats, reads, "raft_log_reads_total", "Reads of the shard log for peers and for applying."),
    COUNTER(group_host_stats, stalls, "loop_stalls_total",
            "How often the event loop stalled for half an election timeout or more."),
    COUNTER(group_host_stats, reopened, "raft_cores_reopened_total", "Raft cores that were reopened after an error."),
};
ROWS(host);

const struct metrics_row metrics_transport_rows[] = {
    COUNTER(transport_stats, frames_out, "peer_frames_sent_total", "Frames sent to other nodes."),
    COUNTER(transport_stats, frames_in, "peer_frames_received_total", "Frames received from other nodes."),
    COUNTER(transport_stats, bytes_out, "peer_sent_bytes_total", "Bytes sent to other nodes."),
    COUNTER(transport_stats, bytes_in, "peer_received_bytes_total", "Bytes received from other nodes."),
    HISTOGRAM(transport_stats, round_trip, "peer_round_trip_seconds", "Time until another node answered a ping."),
    GAUGE(transport_stats, queue_bytes, "peer_queue_bytes", "Bytes that wait to be sent to other nodes."),
    COUNTER(transport_stats, dropped, "peer_messages_dropped_total",
            "Messages to other nodes that were not sent: there was no link, or the queue was full."),
    COUNTER(transport_stats, refused, "peer_hellos_refused_total",
            "Links that were refused because of another cluster, node or disk."),
    COUNTER(transport_stats, malformed, "peer_frames_malformed_total",
            "Links that were closed because of invalid data."),
    COUNTER(transport_stats, connects, "peer_connects_total", "Links to other nodes that were established."),
};
ROWS(transport);

void metrics_row_sample(struct metrics_text *t, const struct metrics_row *row, const void *base,
                        const struct metrics_label *labels, unsigned n_labels)
{
    const char *place = (const char *)base + row->offset;
    uint64_t u64 = 0;
    uint32_t u32 = 0;
    switch (row->unit) {
    case METRICS_NUMBER_U32:
        memcpy(&u32, place, sizeof u32);
        metrics_sample(t, row->name, labels, n_labels, u32);
        return;
    case METRICS_NUMBER_U64:
        memcpy(&u64, place, sizeof u64);
        metrics_sample(t, row->name, labels, n_labels, (int64_t)u64);
        return;
    case METRICS_LATENCY:
        metrics_latency(t, row->name, labels, n_labels, (const void *)place);
        return;
    case METRICS_NANOSECONDS_U64:
        memcpy(&u64, place, sizeof u64);
        metrics_sample_seconds(t, row->name, labels, n_labels, u64, 1000000000);
        return;
    }
}

void metrics_rows(struct metrics_text *t, const struct metrics_row *rows, size_t n, const void *base)
{
    for (size_t i = 0; i < n; i++) {
        metrics_family(t, rows[i].name, rows[i].type, rows[i].help);
        metrics_row_sample(t, &rows[i], base, NULL, 0);
    }
}
