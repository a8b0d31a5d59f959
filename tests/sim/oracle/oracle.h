/* The rules that must hold in every run, whatever the faults. oracle_log.c and its neighbours check the logs of the
 * replicas from inside; oracle_records.c checks what clients were told. A violation ends the program at once; the
 * same seed repeats it.
 *
 * The oracles know more than any node: what each replica had at the end of each of its turns, even if it is dead. */
#ifndef CAIRN_SIM_ORACLE_H
#define CAIRN_SIM_ORACLE_H

#include <stdbool.h>
#include <stdint.h>

#include "proto/base/uuid.h"
#include "proto/record/record_batch.h"
#include "tests/sim/world/world.h"

#define ORACLE_NODES_MAX 128

/* How often an oracle has judged a case, and how often it could not. ORACLES.md says what each one's cases are.
 * tests/sim/run fails if one has skipped more than a tenth of them. */
#define ORACLE_CASES(X, oracle) X(oracle##_judged) X(oracle##_skipped)

/* X(name): events that the runs must meet. tests/sim/run adds them up over all seeds. */
#define ORACLE_COUNTS(X)                                                                                               \
    ORACLE_CASES(X, majority)                                                                                          \
    ORACLE_CASES(X, votes)                                                                                             \
    ORACLE_CASES(X, answers)                                                                                           \
    ORACLE_CASES(X, compaction)                                                                                        \
    ORACLE_CASES(X, retention)                                                                                         \
    ORACLE_CASES(X, erasure)                                                                                           \
    ORACLE_CASES(X, tiering)                                                                                           \
    ORACLE_CASES(X, backup)                                                                                            \
    ORACLE_CASES(X, cut)                                                                                               \
    ORACLE_CASES(X, restore)                                                                                           \
    ORACLE_CASES(X, restored_state)                                                                                    \
    ORACLE_CASES(X, account)                                                                                           \
    X(turns)                                                                                                           \
    X(elections)          /* leaders seen, all groups */                                                               \
    X(leader_changes)     /* ... beside each group's first */                                                          \
    X(committed)          /* entries */                                                                                \
    X(truncated)          /* times that a log lost uncommitted entries to a leader's */                                \
    X(erasure_searches)   /* of a disk or the bucket, after a round */                                                 \
    X(erasure_frames)     /* compressed runs that they have decoded */                                                 \
    X(erasure_gaps)       /* erased records that a reader has passed */                                                \
    X(tls_steps)          /* changes of peers.tls */                                                                   \
    X(digests)            /* states compared */                                                                        \
    X(snapshots)          /* states encoded, restored and compared */                                                  \
    X(snapshots_followed) /* ... and compared again with the entries behind them applied */                            \
    X(acks)               /* batches */                                                                                \
    X(txn_commits)        /* of the teller */                                                                          \
    X(txn_aborts)                                                                                                      \
    X(txn_late) /* requests in abandoned connections */                                                                \
    X(txn_successors)                                                                                                  \
    X(queue_attempts)                                                                                                  \
    X(queue_moves) /* records */                                                                                       \
    X(repeated_reports)                                                                                                \
    X(reader_crashes)                                                                                                  \
    X(standby_records)                                                                                                 \
    X(restores)                                                                                                        \
    X(restore_strikes)                                                                                                 \
    X(restores_opened_early)                                                                                           \
    X(restore_cuts)                                                                                                    \
    X(restore_lost_segments)                                                                                           \
    X(restored_records)                                                                                                \
    X(restored_transfers)                                                                                              \
    X(restored_commits)                                                                                                \
    X(restored_aborts)                                                                                                 \
    X(txn_zombies)                                                                                                     \
    X(txn_strikes) /* faults that were aimed at a step */                                                              \
    X(acked_records)                                                                                                   \
    X(retries)    /* batches sent again */                                                                             \
    X(unknown)    /* answers that said UNKNOWN_OUTCOME */                                                              \
    X(not_leader) /* answers that sent a client to another node */                                                     \
    X(gaps)       /* batches after a gap: an earlier one was refused */                                                \
    X(strangers)  /* batches of producers that their partition had forgotten */                                        \
    X(given_up)   /* streams that ended with an unknown outcome */                                                     \
    X(epoch_bumps)                                                                                                     \
    X(zombies) /* batches of an older epoch, sent after those of a newer one */                                        \
    X(reads)   /* fetches that brought records */                                                                      \
    X(read_records)                                                                                                    \
    X(rereads)       /* readers that began again at the start */                                                       \
    X(stale_answers) /* from a leader older than one that had answered before */                                       \
    X(redirects)     /* to a follower in the consumer's rack */                                                        \
    X(follower_reads)                                                                                                  \
    X(follower_txn_reads) /* with read_committed, beside transactions */                                               \
    X(list_offsets)                                                                                                    \
    X(list_times)      /* ... of a time */                                                                             \
    X(pedant_acks)     /* of the client that sends everything twice */                                                 \
    X(pedant_refused)  /* epochs that began in the middle */                                                           \
    X(pedant_spoilt)   /* damaged batches that were refused */                                                         \
    X(epochs_checked)  /* ends of epochs that were compared with the committed log */                                  \
    X(pedant_outside)  /* reads outside of the log that were answered so */                                            \
    X(probes)          /* questions to a leader whose successor had acknowledged something */                          \
    X(probes_answered) /* ... without an error */                                                                      \
    X(topics_created)                                                                                                  \
    X(topics_deleted)                                                                                                  \
    X(renewals) /* successors that were opened on another shard of their node */                                       \
    X(moves)                                                                                                           \
    X(drains)                                                                                                          \
    X(decommissions)                                                                                                   \
    X(replacements)    /* of a disk */                                                                                 \
    X(healings)        /* a dead node was emptied */                                                                   \
    X(program_changes) /* to the newer one, or back */                                                                 \
    X(node_starts)                                                                                                     \
    X(transfers)      /* of leadership, begun */                                                                       \
    X(io_moves)          /* streams that moved to an I/O thread */                                                     \
    X(io_loan_turns)     /* turns of a hub in which a loan was out */                                                  \
    X(io_delegations)    /* connections whose requests an I/O thread took over */                                      \
    X(io_requests)       /* that an I/O thread began */                                                                \
    X(io_transactions)   /* ... of a transactional producer */                                                         \
    X(io_sessions)       /* ... of a connection with a fetch session */                                                \
    X(io_returns)        /* delegated connections that a fault sent back to the hub */                                 \
    X(io_hub_stalls)     /* while a connection was delegated */                                                        \
    X(io_fences)         /* likewise */                                                                                \
    X(io_stalls)                                                                                                       \
    X(io_stalls_noticed) /* ... so long that the node had to stop its pings */                                         \
    X(io_closes)         /* during a move, a loan or a delegation */                                                   \
    X(io_crashes)        /* during a move or a loan */                                                                 \
    X(node_stops)     /* in order */                                                                                   \
    X(fatals)         /* explained by a disk's error */                                                                \
    X(isolations)     /* a node was cut off from its peers, not from its clients */                                    \
    X(rots)           /* a bit of a log was flipped, behind which the log went on */                                   \
    X(rot_found)      /* replicas that recovery stopped for it */                                                      \
    X(replaced)       /* ... that got a successor, which has everything */                                             \
    X(entries_rotted) /* by fleet_repair.c */                                                                          \
    X(extracts_rotted)                                                                                                 \
    X(entries_repaired)                                                                                                \
    X(files_damaged)                                                                                                   \
    X(scrubs)              /* complete passes */                                                                       \
    X(rot_refused)         /* nodes that would not start with it */                                                    \
    X(trims)               /* commands that moved a log start */                                                       \
    X(expired)             /* batches that were deleted by them */                                                     \
    X(clocks_days)         /* a node's clock jumped by days, or everybody's */                                         \
    X(producers_forgotten) /* by partitions, after a day without records */                                            \
    X(copies_refused)      /* an old copy of a node's disk was put back, and the others would not have it */           \
    X(snapshots_restored)  /* ... and that copy was made while the node ran */                                         \
    X(shards_added)        /* starts with more shards than before */                                                   \
    X(logs_lost_growing)   /* ... at which one of the old logs had lost track of its replicas */                       \
    X(disks_missing)       /* starts that were refused because one of log.dirs was not mounted */                      \
    X(wipes)               /* a node's disk was emptied */                                                             \
    X(wiped_refused)       /* ... and it would not go on as the one it had been */                                     \
    X(offsets_past_31) /* partitions that passed 2^31 before the faults ended */                                       \
    X(offsets_past_32)                                                                                                 \
    X(indexes_past_31)                                                                                                 \
    X(indexes_past_32)                                                                                                 \
    X(uptimes_past_32)                                                                                                 \
    X(power_all)                                                                                                       \
    X(torn_tails)                                                                                                      \
    X(stale_records)                                                                                                   \
    X(recovered) /* entries that recovery brought back */                                                              \
    X(files_recycled)                                                                                                  \
    X(extracts)                                                                                                        \
    X(relayed_bytes)                                                                                                   \
    X(half_extracts)    /* heads that name a rest */                                                                   \
    X(resumed_extracts) /* ... that a start has found */                                                               \
    X(merge_heads)                                                                                                     \
    X(extracts_copied)                                                                                                 \
    X(once_dropped) /* records */                                                                                      \
    X(once_refused) /* batches */                                                                                      \
    X(once_again)   /* values that were written again after their window */                                            \
    X(once_reads)                                                                                                      \
    X(once_merges)                                                                                                     \
    X(scheduled_arrivals)                                                                                              \
    X(scheduled_races) /* a record was replaced while it was delivered */                                              \
    X(files_copied) /* sealed ones */                                                                                  \
    X(tombstones_gone)                                                                                                 \
    X(index_reads)                                                                                                     \
    X(starts_by_index)                                                                                                 \
    X(files_sorted)                                                                                                    \
    X(coalesced_bytes)                                                                                                 \
    X(carried_bytes)                                                                                                   \
    X(packed_bytes)                                                                                                    \
    X(saved_bytes)      /* by packing */                                                                               \
    X(decoded_bytes)    /* of runs that were read */                                                                   \
    X(packs_recovered)                                                                                                 \
    X(packs_dropped)                                                                                                   \
    X(packs_fscked)     /* damaged ones */                                                                             \
    X(runs_rotted)                                                                                                     \
    X(space_waits)      /* of writers for which the live data left room */                                             \
    X(producer_waits)   /* for the cleaner */                                                                          \
    X(disk_reads)       /* reads of the shard log that memory could not answer */                                      \
    X(duplicates)       /* batches that a leader already had */                                                        \
    X(entry_bytes_in)   /* received by followers */                                                                    \
    X(entry_bytes_vain) /* ... that they had already, or had to refuse */                                              \
    X(reopened)         /* Raft cores opened anew */                                                                   \
    X(states_saved)     /* snapshots that replicas took of themselves */                                               \
    X(logs_cut)         /* ... after which a log begins later */                                                       \
    X(states_installed) /* snapshots that replaced the log of a follower */                                            \
    X(real_acks)        /* the real client library, in batches */                                                      \
    X(real_acked_records)                                                                                              \
    X(real_acked_somewhere) /* acknowledged, place not known */                                                        \
    X(real_unknown)         /* records; told as UNKNOWN_OUTCOME */                                                     \
    X(real_failed)          /* records; reported as failed, never sent */                                              \
    X(real_retries)         /* batches sent again */                                                                   \
    X(real_epochs)          /* raised by it */                                                                         \
    X(real_transactions)    /* committed by it */                                                                      \
    X(real_flushes)         /* that came to an end */                                                                  \
    X(real_full)            /* its buffer was full */                                                                  \
    X(real_compressed)      /* batches */                                                                              \
    X(real_closes)          /* producers that were closed with records under way */                                    \
    X(real_reads)           /* chunks */                                                                               \
    X(real_seeks)                                                                                                      \
    X(real_resets)    /* readers whose offset was out of range and that moved */                                       \
    X(group_members)  /* lives of members of consumer groups */                                                        \
    X(group_assigned) /* how often a member got partitions, or none, in a new generation */                            \
    X(group_revoked)                                                                                                   \
    X(group_lost)     /* ... had been removed */                                                                       \
    X(group_frozen)   /* processes that were stopped for a while */                                                    \
    X(group_vanished) /* ended without a message */                                                                    \
    X(group_leaves)                                                                                                    \
    X(group_commits)                                                                                                   \
    X(group_commits_refused) /* or not answered */                                                                     \
    X(group_late_commits)    /* of a generation that was over */                                                       \
    X(group_finishing)       /* polls without records because a rebalance waited for processing */                     \
    X(group_processed)       /* records */

struct oracle_counts {
#define X(name) uint64_t name;
    ORACLE_COUNTS(X)
#undef X
};

struct cluster;
struct metadata_fsm;
struct node;
struct shard;

struct oracle;
struct oracle_part;   /* one partition of one topic (by the topic's UUID) */
struct oracle_stream; /* what one producer sends to one partition in one epoch: sequence numbers 0, 1, ... */

struct oracle *oracle_new(struct sim_world *world, uint64_t seed, unsigned nodes);
void oracle_free(struct oracle *o);
struct oracle_counts *oracle_counts(struct oracle *o);
void oracle_violation(struct oracle *o, const char *fmt, ...) __attribute__((format(printf, 2, 3), noreturn));
/* Prints what happened, with the time. Only with --trace. */
void oracle_trace(struct oracle *o, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
void oracle_set_trace(struct oracle *o, bool on);

/* ---- replicas ---------------------------------------------------------------------------------------------------- */

/* A node was opened and has not done anything yet. What it recovered must contain everything that it had reported as
 * durable. @i counts from 0. */
void oracle_node_started(struct oracle *o, unsigned i, struct cluster *cluster);
/* One of its loops ends a turn. */
void oracle_turn(struct oracle *o, unsigned i, struct cluster *cluster, struct shard *shard);
/* Instead of that, only the *_check() functions of its log and its groups. */
void oracle_turn_without_history(struct oracle *o, unsigned i, struct shard *shard);
/* True if it led a partition when it was last checked. */
bool oracle_leads(const struct oracle *o, unsigned i);
/* It was asked to stop properly. */
void oracle_node_leaves(struct oracle *o, unsigned i);
/* A bit of its log was flipped, but not in the newest flush. Recovery may stop replicas, but must not lose anything
 * silently. */
void oracle_node_rots(struct oracle *o, unsigned i);
/* At most one node's clock is wrong by more than the swarm's jumps: so no entry may be stamped later than those allow. */
void oracle_one_clock_is_off(struct oracle *o, bool one);
/* Its disk is empty from now on; none of its replicas may ever come back. */
void oracle_node_wiped(struct oracle *o, unsigned i);
/* It ends: add up its counters. */
void oracle_node_ended(struct oracle *o, unsigned i, struct cluster *cluster);
/* It has not had to end any transaction that no coordinator knew. */
void oracle_check_orphans(struct oracle *o, unsigned i, struct cluster *cluster);

/* True if every replica of every group that is not deleted has applied everything that is committed anywhere, and
 * all are in the same state. @n nodes; NULL: a node that is gone for good. If false, gives the first reason. */
bool oracle_converged(struct oracle *o, struct node *const *nodes, unsigned n, char *why, size_t size);
/* The same, except for the last barriers, if they were committed after oracle_note_commits(). */
bool oracle_converged_up_to_barriers(struct oracle *o, struct node *const *nodes, unsigned n);
void oracle_note_commits(struct oracle *o);

/* No simulated client announces the deletion of topics, so the metadata says which groups may be gone. */
void oracle_expect_scripts(struct oracle *o);
/* From now on, no change of members may leave a group with fewer than two voters. */
void oracle_expect_two_voters(struct oracle *o);
/* True if the members of each group are voters, and each of them is the replica that its node has. */
bool oracle_members_whole(struct oracle *o, struct node *const *nodes, unsigned n, char *why, size_t size);

/* ---- what clients know ------------------------------------------------------------------------------------------- */

/* The setting with which each topic is created. */
#define ORACLE_SETTING "max.message.bytes"
uint32_t oracle_setting(unsigned topic);

int64_t oracle_first_offset(const struct oracle *o); /* of every partition: 0, unless the cluster is old */
struct oracle_part *oracle_part(struct oracle *o, const struct uuid *topic, uint32_t partition, uint64_t group);
/* A client has asked to delete its topic: from now on the topic may be gone. */
void oracle_topic_doomed(struct oracle *o, const struct uuid *topic);
void oracle_topic_exists(struct oracle *o, const char *name, const struct uuid *topic, uint32_t partitions);
bool oracle_part_doomed(const struct oracle_part *part);

struct oracle_stream *oracle_stream(struct oracle *o, struct oracle_part *part, int64_t producer_id, int16_t epoch);
uint32_t oracle_stream_id(const struct oracle_stream *s);
struct oracle_part *oracle_stream_part(const struct oracle_stream *s);
uint32_t oracle_sent_next(const struct oracle_stream *s);
/* A batch of the next @n records is sent for the first time. */
void oracle_sent(struct oracle *o, struct oracle_stream *s, uint32_t n);
/* An attempt is sent; an attempt got an error that says that the batch was not written. */
void oracle_attempted(struct oracle *o, struct oracle_stream *s, uint32_t seq, uint32_t n);
void oracle_refused(struct oracle *o, struct oracle_stream *s, uint32_t seq, uint32_t n);
void oracle_acked(struct oracle *o, struct oracle_stream *s, uint32_t seq, uint32_t n, int64_t base_offset);
/* @n records of @from are sent again as records of @to, because a node said that they were not written. Only one
 * copy of each may be there. */
void oracle_carried(struct oracle *o, const struct oracle_stream *from, uint32_t from_seq,
                    const struct oracle_stream *to, uint32_t to_seq, uint32_t n);

/* A producer id was given out. @asked -1: a new one; otherwise the epoch had to be raised from @asked_epoch. */
void oracle_producer_id(struct oracle *o, int64_t asked, int32_t asked_epoch, int64_t id, int32_t epoch);

/* The value of the record: who sent it, and bytes that depend only on its place in the run. */
#define ORACLE_VALUE_MIN 16
uint32_t oracle_value_size(const struct oracle *o, uint32_t stream, uint32_t seq);
bool oracle_values_shrink(const struct oracle *o, uint32_t seq); /* whether record @seq of a stream is compressible */
void oracle_value(const struct oracle *o, uint32_t stream, uint32_t seq, uint8_t *out); /* oracle_value_size() bytes */

/* One consumer's position in one partition. */
struct oracle_reader {
    struct oracle_part *part;
    int64_t offset;         /* next */
    int64_t high_watermark; /* the highest one reported by the newest leader that answered */
    uint64_t leader_epoch;
    uint64_t asked_epoch; /* the highest one that any client knew when the question was sent */
    int64_t asked_end;
    bool complete;          /* reads everything: order and gaps are checked strictly */
    uint32_t *next;         /* if complete: the expected sequence number for each stream of the oracle */
    uint32_t n_next;
};
void oracle_reader_init(struct oracle_reader *r, struct oracle_part *part, bool complete);
void oracle_reader_close(struct oracle_reader *r);
/* Its question leaves. */
void oracle_reader_asks(struct oracle_reader *r);
/* @node (1..n) answered as the leader of that epoch. */
void oracle_answered(struct oracle *o, const struct oracle_part *part, unsigned node, uint64_t leader_epoch);
/* A node reported that @node (0: none) leads in that epoch. So no other node may. */
void oracle_hinted(struct oracle *o, const struct oracle_part *part, unsigned node, uint64_t leader_epoch);
/* A leader has reported to a client that @end is committed. */
void oracle_told(struct oracle_part *part, uint64_t leader_epoch, int64_t end);
/* A fetch was answered without an error. Returns the number of batches in the bytes. */
uint32_t oracle_fetched(struct oracle *o, struct oracle_reader *r, uint64_t leader_epoch, int64_t high_watermark,
                        int64_t log_start, const uint8_t *bytes, size_t size);
/* The same for a node in the reader's rack. It may be a follower, so its high watermark may be behind. */
uint32_t oracle_fetched_nearby(struct oracle *o, struct oracle_reader *r, int64_t high_watermark, const uint8_t *bytes,
                               size_t size);
/* The newest term in which a node leads the group while another node still believes that it leads. Nodes count from
 * 1. 0: there is no such other node. */
uint64_t oracle_succession(struct oracle *o, const struct oracle_part *part, unsigned *leader, unsigned *before);
/* @what was reported up to offset @end, so that must be committed. */
void oracle_check_committed(struct oracle *o, const struct oracle_part *p, int64_t end, const char *what);
/* The offset after the newest one that any client knows as acknowledged, or has read. */
int64_t oracle_known_end(const struct oracle_part *part);
/* The latest offset, as list offsets reported it. @known_before: oracle_known_end() when the question was sent. */
void oracle_listed_end(struct oracle *o, struct oracle_part *part, int64_t known_before, int64_t offset);
/* The same for a time. @offset must be the first one of @asked_ms or later; -1: there is none. */
void oracle_listed_time(struct oracle *o, struct oracle_part *part, int64_t known_before, int64_t asked_ms, int64_t offset,
                        int64_t told_ms);

/* At the very end. @read(part): how far a complete reader came. */
void oracle_final_part(struct oracle *o, struct oracle_part *part, const struct oracle_reader *r, int64_t end);
void oracle_each_part(struct oracle *o, void (*each)(void *data, struct oracle_part *part, const struct uuid *topic,
                                                     uint32_t partition),
                      void *data);
/* Everything that the real client (real_client.h) knows as acknowledged is there. Call this when everything was
 * read. */
void oracle_real_final(struct oracle *o);
/* Topics whose creation was acknowledged and whose deletion nobody asked for are in @m. */
/* The state of every replica goes through a snapshot. @nodes: NULL where one is lost. */
void oracle_final_states(struct oracle *o, struct node *const *nodes, unsigned n);
void oracle_final_topics(struct oracle *o, const struct metadata_fsm *m);
/* Partitions have deleted what their topics' settings say, and nothing else. */
void oracle_final_retention(struct oracle *o, const struct metadata_fsm *m, struct node *const *nodes, unsigned n);

/* Node @i has an empty disk, on which it may have replicas with new ids. */
void oracle_node_replaced(struct oracle *o, unsigned i);
/* While nodes may run the program of cluster version @version, no command may need a newer one. */
void oracle_older_programs(struct oracle *o, uint32_t version); /* 0: none runs */
uint64_t oracle_committed(struct oracle *o, uint64_t group); /* the highest index, on any node */
/* The most that a fast clock has gained so far, of the nodes that have led @group. */
uint64_t oracle_leaders_clock_gain_ns(struct oracle *o, uint64_t group);
/* The sum of what fast clocks have gained while their nodes led @group. */
uint64_t oracle_gain_while_leading_ns(struct oracle *o, uint64_t group);
/* The most by which a leader of @group has a later time than one before it, of those that have led since @since_ns. */
uint64_t oracle_leaders_clock_step_ns(struct oracle *o, uint64_t group, uint64_t since_ns);

/* The workload is about to ask for the erasure of this key from the partition's topic; such a request has succeeded. */
void oracle_erase_requested(struct oracle *o, uint64_t group, const void *bytes, size_t size);
void oracle_erase_acknowledged(struct oracle *o, uint64_t group, const void *bytes, size_t size);
/* It is about to send DeleteRecords. @offset -1: up to the high watermark. */
void oracle_delete_requested(struct oracle *o, uint64_t group, int64_t offset);

/* ---- compaction (oracle_keys.c) ---------------------------------------------------------------------------------- */

#define ORACLE_KEYS_TOPIC "keys"
#define ORACLE_KEYS 40 /* a key is one byte below this */

/* A reader of the committed records of that topic has got these batches for the offsets [begin, end). */
void oracle_keys_read(struct oracle *o, const uint8_t *bytes, size_t size, int64_t begin, int64_t end);
int64_t oracle_keys_end(struct oracle *o); /* the high watermark of the compacted partition */

#endif
