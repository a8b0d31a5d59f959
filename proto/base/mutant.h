/* Known kinds of bugs that can be switched on, one at a time, to check that the simulation finds them
 * (tests/sim/mutants). Each is a condition at the place in the code where the decision is made:
 *
 *     if (batch->producer_epoch < p->epoch && !MUTANT(EPOCH_FENCE_IGNORED)) {
 *
 * Without CAIRN_MUTANTS the macro is the constant false, and none of this is compiled. In a build with CAIRN_MUTANTS,
 * at most one mutant is selected for the whole process, before anything else runs; this is the only mutable global
 * variable. MUTANT() must be the last part of a condition, because it counts how often it was reached. */
#ifndef CAIRN_MUTANT_H
#define CAIRN_MUTANT_H

#include <stdbool.h>

/* X(name, what goes wrong) */
#define MUTANT_TABLE(X)                                                                                                \
    /* raft/wal: what is durable */                                                                                    \
    X(ACK_BEFORE_FSYNC, "a flush counts as durable when it is written, without a sync")                                \
    X(FLUSH_TRUSTS_OTHER_SYNC, "a log that flushes in the same round as another one does not sync its own file")       \
    X(FLUSH_IGNORES_OTHER_LOGS, "each log of a disk flushes as often as it can")                                       \
    X(FLUSH_DELAYED_WITHOUT_TIMER, "a flush that waits for the next round begins only if something else happens")      \
    X(FLUSH_BLOCKS_BUSY_LOOP, "the loop does slow flushes itself although other writes arrive meanwhile")              \
    X(ZEROS_IGNORE_BANDWIDTH, "zeros are written ahead of flushes however much the disk has to write")                 \
    X(THROTTLED_DISK_IS_SLOW, "a disk whose flushes are long because they are large counts as slow")                   \
    X(RETRY_FSYNC, "a failed sync is tried again, and trusted if it then succeeds")                                    \
    X(TRUST_PAGE_CACHE, "recovery reads through the page cache, and does not copy the last flush")                     \
    X(TORN_AS_CORRUPT, "a torn last flush is treated as corruption")                                                   \
    X(CORRUPT_AS_TORN, "a corrupt flush is treated as a torn end, and the flushes after it as old data")               \
    X(TRUNCATE_AT_CORRUPTION, "a log with a corrupt entry is cut before that entry, and its replica continues")        \
    X(STALE_RECYCLED, "a flush from an earlier use of a recycled file is treated as valid")                            \
    X(HARD_STATE_LOST_AT_RECYCLING, "the checkpoint at the start of a file has the terms but not the votes")           \
    X(LAST_FLUSH_DROPPED, "recovery ends the old file before its last flush, but does not copy that flush")            \
    X(RENAME_BEFORE_SYNC, "recovery's fresh file gets its name before it is synced")                                   \
    X(DIRECTORY_NOT_SYNCED, "recovery's fresh file gets a name that is not durable")                                   \
    X(FILE_NAME_NOT_SYNCED, "the next log file is written to before its name is durable")                              \
    X(COPY_TRUNCATES, "at recovery an entry carried forward cuts the log after it, as an appended one does")           \
    X(RECYCLE_BEFORE_DROP, "a file is recycled before its DROP record is durable")                                     \
    X(REPLAY_KEEPS_REPLACED, "at recovery an entry that replaced another one leaves the entries after it in the log")  \
    X(CARRIED_BEFORE_SYNC, "the cleaner's copy of an entry counts before it is synced")                                \
    X(COALESCE_BESIDE_CLEANER, "small batches are coalesced while the cleaner copies them too")                        \
    X(COALESCE_AT_SATURATION, "short runs are rewritten although the producers need the disk")                         \
    X(COALESCE_FORGETS_SKIPPED, "short runs that were skipped under load wait for log.sort.after.ms")                  \
    X(COALESCE_FILLS_LOG, "small batches are coalesced although the log is nearly full")                               \
    X(RECYCLE_UNDER_READER, "a file is overwritten although a read of it is under way")                                \
    X(PREFETCH_KEEPS_REPLACED, "entries that were read ahead are served after the log has replaced them")              \
    X(REPLACED_COMES_BACK, "at recovery an old file brings back entries that were cut off")                            \
    X(TOC_HAS_REPLACED, "a file's table of contents has an entry that was replaced in the same file")                  \
    /* raft/core, raft/group: the protocol */                                                                          \
    X(VOTE_NOT_PERSISTED, "the term of a vote becomes durable, the vote does not")                                     \
    X(VOTE_BEFORE_DURABLE, "messages do not wait for the hard state that they depend on")                              \
    X(STALE_COMPLETION, "the completion of a write counts for the entries that replaced the written ones")             \
    X(COMMIT_EARLIER_TERM, "entries of earlier terms commit by counting replicas")                                     \
    X(LOG_MATCHING_INDEX_ONLY, "a follower accepts entries after one with the right index but another term")           \
    X(CHANGE_WITHOUT_BARRIER, "a configuration change before an entry of the leader's own term is committed")          \
    X(LATER_TERM_UNDER_EARLIER, "a message that is sent late has the entries that are at its indexes by then")         \
    X(WRONG_GROUP, "sometimes a message reaches another group on the same node")                                       \
    X(SERVE_BEFORE_OWN_TERM, "a new leader serves before an entry of its own term is applied")                         \
    X(DEFINITE_FOR_UNKNOWN, "at a step-down submitted proposals are refused, though they may be committed later")      \
    X(ACK_AT_SUBMIT, "a proposal succeeds when it is submitted, not when it is applied")                               \
    X(STAMP_BY_OWN_CLOCK, "a leader stamps entries by its own clock, whatever the others' clocks say")                 \
    X(APPLY_SKIPS_AFTER_READ, "the entry after a part that was read from disk is not applied")                         \
    X(APPLY_WHILE_ENCODING, "entries are applied while the state is being encoded")                                    \
    X(CONFIRMED_AFTER_CUT_OFF, "a leader that was cut off answers without a barrier once the nodes answer again")      \
    X(CONFIRMED_WHILE_CUT_OFF, "a leader answers without a barrier although most voters' nodes do not answer")         \
    X(SLEEPER_GOES_BY_TIMER, "a sleeping follower votes for others because it has heard nothing for long")             \
    X(NODE_LIVES_SO_LEADER_LIVES, "a replica leads as long as its node lives, even if it says that it does not")       \
    X(STOPPED_LEADING_UNTOLD, "a replica that stops leading tells nobody, and its node does not answer for it")        \
    X(STANDS_UNASKED, "a follower that hears nothing stands for election although its leader's node lives")            \
    X(WAKING_LEADER_COMMITS_ALONE,                                                                                     \
      "what a leader proposes after it has slept counts as committed, because nodes live")                             \
    X(RETURN_WAKES_NOBODY, "leaders sleep on when the node of a member comes back")                                    \
    X(SLEEP_WITHOUT_COMMIT_INDEX, "followers sleep before they know that their last entries are committed")            \
    X(INSTALL_KEEPS_ENTRIES, "the install of a snapshot leaves the replica's own entries after it in the log")         \
    /* node: partitions, producers, readers */                                                                         \
    X(SERVE_ABOVE_HIGH_WATERMARK, "readers get everything that is in the log")                                         \
    X(TIER_CACHE_EVICTS_UNREAD, "the segment cache evicts blocks that their readers have not got yet")                 \
    X(TIER_FAILURE_OUT_OF_RANGE, "a failed read from the bucket is reported as an offset out of range")                \
    X(TIER_FETCH_FORGETS_ABORTS, "a fetch from the bucket names no aborted transactions")                              \
    X(TIER_QUEUE_FORGETS_ABORTS, "a share group takes aborted records in the bucket for committed ones")               \
    X(LIST_OFFSETS_CURRENT_EPOCH, "an offset is listed with the current leader epoch instead of its record's")         \
    X(TIER_TIME_SKIPS_BUCKET, "a lookup by time begins at the local start")                                            \
    X(FETCH_FROM_FOLLOWER, "replicas that do not lead answer fetches")                                                 \
    X(OUT_OF_RANGE_WITHOUT_BARRIER, "a leader that may be deposed answers OFFSET_OUT_OF_RANGE")                        \
    X(LIST_OFFSETS_WITHOUT_BARRIER, "a leader that may be deposed answers with its latest offset")                     \
    X(ACK_DUPLICATE_IN_FLIGHT, "the retry of a batch in flight is acknowledged at once")                               \
    X(OUTLINE_FORGOTTEN, "after a start from a snapshot, a partition does not know where older batches are")           \
    X(FORGET_PRODUCERS, "producer state is lost at a leader change")                                                   \
    X(SNAPSHOT_WITHOUT_PRODUCERS, "a snapshot misses the producer table")                                              \
    X(KEEP_IN_FLIGHT, "after a step-down, batches in flight are still expected to be committed")                       \
    X(FORGET_IN_FLIGHT, "batches in flight are forgotten while their leader leads")                                    \
    X(REUSE_OFFSET, "the next offset does not follow the applied ones")                                                \
    X(ACCEPT_SEQUENCE_GAP, "a batch is accepted though one before it is missing")                                      \
    X(REFUSAL_TOLD_AS_GAP, "batches after a refused one are refused as out of order")                                  \
    X(ACCEPT_UNKNOWN_PRODUCER, "an unknown producer may begin with its second batch")                                  \
    X(SKIP_DEDUP, "a batch that was already written is written again")                                                 \
    X(EPOCH_FENCE_IGNORED, "a batch of an older producer epoch is accepted")                                           \
    X(DELETE_BY_OWN_CLOCK, "records are old by the leader's own clock, whatever the others' clocks say")               \
    X(DELETE_OLD_AT_ONCE, "records that are old when they are appended are deleted before they can be read")           \
    X(COMPACT_ABOVE_STABLE, "records of open transactions replace older values of their keys")                         \
    X(TOMBSTONE_GOES_EARLY, "tombstones go although a replica has not cleaned past them")                              \
    X(HOLE_IS_COMPACTION, "a replica that lacks old records takes that for compaction, and does not copy them")        \
    X(HOLD_NEEDS_ANSWER, "retention waits for a group only while its coordinator answers")                             \
    X(REPLACE_IGNORES_PROTECTION, "an undelete replaces a topic that has deletion protection")                         \
    X(REPLACE_PURGES_TOPIC, "the topic that an undelete has replaced cannot be undeleted")                             \
    X(DELETED_TOPIC_KEEPS_SPACE, "a deleted topic stays restorable although the log needs its space")                  \
    X(DELETE_TOO_MUCH, "the part of the log with which it exceeds retention.bytes is deleted as a whole")              \
    X(DEFAULT_SKIPS_OLD_TOPICS, "topics that exist already keep their rules when the cluster's default changes")       \
    /* transactions */                                                                                                 \
    X(MARKER_BEFORE_DECISION, "the markers of a transaction are written before its decision is durable")               \
    X(STABLE_AT_APPEND, "the last stable offset moves when a marker is appended, not when it is committed")            \
    X(LATE_BATCH_OPENS, "a batch opens a transaction in its partition, whatever the coordinator says")                 \
    X(REPEATED_MARKER_REFUSED, "a marker that finds no open transaction is refused, each time it comes")               \
    X(RECORDS_BEFORE_MARKER, "readers of committed records get those of a transaction before its marker")              \
    X(PENDING_OFFSET_WINS, "the commit of a transaction undoes an offset that was committed after its own was sent")   \
    X(LOSS_COUNTED_TWICE, "records that were deleted unread are counted again when more are deleted")                  \
    X(OFFSETS_BEFORE_MARKER, "offsets that a transaction commits are visible before its marker")                       \
    X(OFFSETS_OUTLIVE_ABORT, "offsets that were sent before an abort count in the next transaction")                   \
    X(VERIFICATION_OUTLIVES_MARKER, "a marker does not cancel the verification of a batch that is under way")          \
    X(MARKER_WITHOUT_NUMBER, "a marker ends whatever transaction its producer has open")                               \
    X(RESERVED_FORGOTTEN, "a new coordinator ignores the parts that a transaction has reserved")                       \
    X(RESERVED_NOT_PROBED, "a new coordinator does not look for a transaction in its reserved parts")                  \
    X(UNRESERVED_NOT_STORED, "a part that is not reserved is added only in the coordinator's memory")                  \
    X(ADD_BEFORE_MARKERS, "old clients may begin a transaction before the markers of the last one")                    \
    X(PEND_DROPS_PREVIOUS, "offsets that overtake a marker drop the committed ones before them")                       \
    X(EPOCH_KEPT_AFTER_ABORT, "old clients go on with the same epoch and sequence numbers after an abort")             \
    X(PEND_AFTER_END, "offsets of a transaction that come after its end are taken")                                    \
    X(OLD_CONNECTION_HEARD, "a late request from an abandoned connection changes the next transaction")                \
    X(CONNECTION_OLDER_THAN_LEADER, "a new coordinator listens to connections that were made before")                  \
    X(OLD_OFFSETS_HEARD, "late offsets from an abandoned connection count in the next transaction")                    \
    X(ABORT_IGNORES_EPOCH, "after an abort, offsets need a new connection even if they have a new epoch")              \
    X(CLOSES_WITHOUT_RETRY, "a coordinator closes the connections of clients that cannot retry")                       \
    X(MARKERS_NEVER_DEFERRED, "a transaction waits for an offline partition that only an earlier one had")             \
    X(DEFERRED_MARKER_DROPPED, "the next entry of a transactional id drops its deferred markers")                      \
    X(ADD_BEFORE_DEFERRED_MARKER, "a partition joins a transaction while it lacks the marker of an earlier one")       \
    X(TRANSACTION_BEFORE_BARRIER, "a coordinator that was deposed answers what was done before")                       \
    /* consumer groups */                                                                                              \
    X(COMMIT_OF_OLDER_GENERATION, "members of an earlier generation can commit offsets")                               \
    X(COMMIT_FROM_STRANGER, "a member that was removed from the group can commit offsets")                             \
    X(COMMIT_TOLD_EARLY, "a commit of offsets is acknowledged when it is proposed")                                    \
    X(COORDINATE_BEFORE_BARRIER, "a new coordinator answers before an entry of its own term is applied")               \
    X(GENERATION_NOT_RAISED, "a rebalance does not raise the generation")                                              \
    X(GIVEN_BEFORE_RELEASED, "a member of a managed group gets a partition that another one still holds")              \
    X(STREAMS_TASK_NOT_AWAITED, "a member of a streams group gets an active task that another one still runs")         \
    X(STREAMS_PROCESS_IGNORED, "a member gets a task that another member of its process still holds")                  \
    X(STREAMS_UNEVEN_PROCESSES, "tasks are balanced over the threads of a streams group, but not over its processes")  \
    X(STREAMS_STANDBY_NOT_AWAITED, "a standby task counts as closed before its member says so")                        \
    X(STREAMS_STANDBYS_FORGOTTEN, "a new coordinator does not know which standby tasks members hold")                  \
    X(TARGET_WITHOUT_EPOCH, "a managed group gets new targets, and keeps its epoch")                                   \
    X(COMMIT_OF_REGAINED_PARTITION, "a member can commit with an epoch from before it lost and regained a partition")  \
    X(COMMIT_OF_OLDER_EPOCH, "a member of a managed group can commit offsets with an earlier epoch")                   \
    X(OLD_TOPIC_DELETES_COMMIT, "in __consumer_offsets, a deleted topic's tombstone hides its successor's commit")     \
    X(POSITION_OUTLIVES_TOPIC, "a member stays in its group although another topic has got its topic's name")          \
    X(SNAPSHOT_LOSES_RESTART, "a snapshot forgets that members were removed because their topic was replaced")         \
    X(GIVE_BACK_RESTARTS_SESSION, "a coordinator moves back while a join waits for the session of a lost member")      \
    X(RENAMED_TOPIC_KEEPS_COMMIT, "in __consumer_offsets, a commit stays under a name that its topic has lost")        \
    X(DEAD_SESSION_KEPT, "a member whose session has timed out stays in the group")                                    \
    X(COMMIT_WITHOUT_A_RECORD, "a client commits a transaction though one of its records was not written")             \
    X(COMMIT_UNFINISHED, "a client commits past a record that its program has not finished")                           \
    X(OFFSETS_EXPIRE_EARLY, "committed offsets expire after an hour")                                                  \
    X(EXPIRE_BY_A_JUMP, "offsets and producers are as old as a leader's clock says that jumped ahead")                 \
    X(QUIET_KEEPS_PRODUCERS, "a partition without traffic never forgets its producers")                                \
    X(QUIET_TIME_AGES_NEW_BATCH, "the quiet time before a batch counts towards the expiry of its producer")            \
    X(SHORT_EXPIRY_BY_A_JUMP, "one jump of the clock outlasts a short producer.id.expiration.ms")                      \
    X(MEMORY_STOPS_KNOWN_PRODUCERS, "without memory for new producers, the known ones are refused too")                \
    X(QUIET_KEEPS_TXN_IDS, "a coordinator without traffic never forgets transactional ids")                            \
    X(TXN_ID_FORGOTTEN_EARLY, "a transactional id is forgotten although it was used recently")                         \
    X(EVICTION_UNFENCES, "a fenced producer gets a new producer id after its transactional id was evicted")            \
    /* repair */                                                                                                       \
    X(REPAIR_NOT_VERIFIED, "whatever a peer has at the index of a rotten entry is stored in its place")                \
    /* schemas */                                                                                                      \
    X(SCHEMA_OLD_VERDICT, "a schema is accepted though its subject has changed since it was judged")                   \
    X(SCHEMA_ID_AGAIN, "the id of a schema that was deleted for good is given to the next one")                        \
    X(SCHEMA_ID_ACROSS_CONTEXTS, "a schema brings its id into a context where that id stands for another one")         \
    X(SCHEMA_ID_GUESSED, "a node answers with the id that it expects, not with the one that was committed")            \
    /* users and rights */                                                                                             \
    X(DOOR_SKIPS_CHECK, "Kafka's door serves a call without asking for its right")                                     \
    X(REMOVED_USER_STAYS, "the connections of a user who was removed live on")                                         \
    X(SNAPSHOT_LOSES_DENY, "a snapshot of the metadata leaves out the rules that deny")                                \
    X(SNAPSHOT_LOSES_SESSIONS, "a snapshot of the metadata leaves out the sessions of the console")                    \
    X(DELETED_USER_KEEPS_SESSION, "deleting a user does not end the sessions that it has opened with a token")         \
    X(SESSION_WITHOUT_BARRIER, "a node whose metadata lags refuses a new session")                                     \
    X(LOGOUT_NOT_REPEATED, "a logout without a majority never reaches the other nodes")                                \
    X(ROLE_DENY_SKIPPED, "the deny rules of a role do not count")                                                      \
    /* moves */                                                                                                        \
    X(THROTTLE_IGNORED, "bulk copies never wait for the throttle")                                                     \
    X(THROTTLE_STOPS_MAJORITY, "a voter is throttled although nothing is committed without it")                        \
    X(MOVE_UNCHECKED, "members change although no majority of the new ones is level")                                  \
    X(MOVE_PROMOTES_EMPTY, "a new replica gets a vote before it is level")                                             \
    X(MOVE_TAKES_BACK, "a replica that was removed from its group comes back with its old id")                         \
    X(MOVE_DELETES_EARLY, "a replica's data is deleted as soon as another node is to have it")                         \
    X(MOVE_OLD_GOAL_WINS, "a move ends although its goal was replaced by a newer one")                                 \
    X(MOVE_REMOVES_EARLY, "an old replica is removed before the new one is level")                                     \
    X(MOVE_REMOVES_LIVING, "a living replica is removed while a dead one stays")                                       \
    X(MOVE_LEAVES_TWO, "a dead voter of three is removed before its successor votes")                                  \
    X(RENEW_TWO_TOGETHER, "a voter leaves for another disk while the successor of another one has no vote yet")        \
    X(COPY_COUNTS_IN_SYNC, "a replica is in the ISR while it is being copied")                                         \
    X(PLAN_IGNORES_SPARE_ROOM, "a move between disks does not count the room that compaction needs")                   \
    X(PLAN_IGNORES_COPIES, "a move between disks does not count what copies under way still need")                     \
    X(RENEW_KEEPS_ID, "a replica that has left for another disk comes back with its old id")                           \
    X(RENEW_WITHOUT_PROBE, "a voter leaves for another disk though a second one has just died")                        \
    X(RENEW_UNPACED, "voters leave for other disks without regard to moves.paused and moves.concurrency")              \
    X(LEARNER_COUNTS, "the copy on a learner counts for the majority")                                                 \
    X(TWO_CHANGES_AT_ONCE, "one entry promotes a learner and removes a voter")                                         \
    /* values that are written once */                                                                                 \
    X(ONCE_APPLIED_ONLY, "values are judged against applied records only")                                             \
    X(ONCE_ABORTED_KEPT, "the value of an aborted transaction is kept")                                                \
    X(ONCE_SEQUENCE_GAP, "a batch of repeats leaves a gap in its producer's sequence")                                 \
    X(ONCE_INSTALL_FORGETS, "a snapshot is installed without the files that it names")                                 \
    X(ONCE_OPEN_COUNTS, "a value counts before its transaction is committed")                                          \
    X(ONCE_REFUSES_EARLY, "a repeat is refused while the first record is under way")                                   \
    X(ONCE_FILE_EXPIRES_EARLY, "a file leaves the window with its oldest value")                                       \
    /* queues */                                                                                                       \
    X(MOVE_UNDER_NEW_NUMBER, "a new leader repeats a move under a new number")                                         \
    X(KEY_FORGOTTEN_AT_FAILOVER, "a new leader hands out the next record of a key that waits")                         \
    X(DEAD_LETTER_NOT_DONE, "a record is not marked done when its dead letter is written")                             \
    X(ATTEMPTS_FORGOTTEN, "a new leader forgets how often records have failed")                                        \
    X(SNAPSHOT_WITHOUT_WAITING, "a snapshot lacks the records that wait for their next attempt")                       \
    X(FAILURE_RETRIED_TWICE, "a failure that is reported twice is retried twice")                                      \
    X(REPLAY_TAKEN_FOR_REPEAT, "a failure after a rewind is dropped as a repeated report")                             \
    X(REPLAY_LATER_COMMIT_COUNTS, "the commit after a repeated report makes it a new failure")                         \
    X(POISON_RECORD_STARTS_ANEW, "a retry that is reported under its first topic gets all attempts again")             \
    X(REPLAY_MERGES_TOPICS, "a redrive takes equal records of two topics for one")                                     \
    X(REPLAY_TRUSTS_LATE_REPORT, "a report just after a topic was replaced gets the origin id of the new topic")       \
    X(REPLAY_REDRIVEN_TWICE, "a redrive delivers both dead letters of a replayed record")                              \
    X(REPLAY_INHERITS_ATTEMPTS, "a record gets the attempts and the origin of the headers that it was given")          \
    X(REPLAY_RETRIES_EXPIRE, "the offsets in GROUP.retry expire while retries are on")                                 \
    X(RETRY_WITHOUT_DELAY, "a released record comes back at once")                                                     \
    X(FLUSH_HIDES_FAILED_ACK, "libcairn's queue reports a flush as durable although an acknowledgement failed")        \
    X(LOCKS_NOT_INHERITED, "a new leader hands out the records that have a stored lock")                               \
    X(CRASH_ENDS_LAST_ATTEMPT, "a crash uses up the last attempt of a job that was only prefetched")                   \
    X(CRASH_COSTS_ISOLATED_JOBS, "a crash costs an attempt of the isolated records that were not begun")               \
    X(ACCEPT_IGNORES_RESET, "an acceptance from before a reset finishes a record")                                     \
    X(ACK_NOT_REPEATED, "libcairn does not send an acknowledgement again to the new leader")                           \
    X(UNSEEN_JOB_COSTS_ATTEMPT, "libcairn abandons the jobs that the program never saw")                               \
    X(POISON_NOT_ISOLATED, "libcairn begins an isolated job while others are running")                                 \
    X(ACCEPT_BEFORE_RESULT, "a worker accepts a job whose result could not be written")                                \
    X(LONG_JOB_NOT_RENEWED, "libcairn does not renew the lock of a running job")                                       \
    X(STOP_RELEASES_LOCKS, "a leader that stops releases the records of the connections that it closes")               \
    X(NEW_PARTITION_SKIPPED, "a share group begins at the end of a partition that was added to its topic")             \
    X(DROP_NOT_COUNTED, "a share group drops a record after its last attempt without counting it")                     \
    X(SNAPSHOT_WITHOUT_DROPS, "a snapshot lacks the count of dropped records")                                         \
    X(FAILURE_COUNTS_AS_REJECTED, "a record that is dropped after its last attempt raises no warning")                 \
    X(REJECTION_NOT_REPORTED, "a rejected record is dropped with neither a warning nor a note")                        \
    X(UPTIME_NOT_STORED, "a new coordinator does not know that a group without members was a service")                 \
    X(WATCHED_OFFSETS_EXPIRE, "a watched group loses its offsets, and with them its warning")                          \
    X(RESET_FORGETS_COUNTS, "the reset of a share group clears its counts of dropped and lost records")                \
    X(LETTER_LOSS_NOT_COUNTED, "open dead letters that retention deletes count as finished")                           \
    X(COMPACTION_LOSS_NOT_COUNTED, "the account leaves out the unfinished records that compaction removes")            \
    X(RETRY_TOPIC_NOT_COUNTED, "the account leaves out a retry topic in which the group has not committed")            \
    X(DELETION_FORGETS_RETRIES, "the retries that a deleted group had not read count as finished")                     \
    X(PREVIOUS_LETTERS_HIDDEN, "the account leaves out the letters in a previous dead-letter topic")                   \
    /* scheduled delivery */                                                                                           \
    X(SCHEDULE_IGNORES_IN_FLIGHT, "the tombstone of a delivery erases a reschedule that is not applied yet")           \
    X(SCHEDULE_IGNORES_OPEN, "the tombstone of a delivery erases a reschedule in an open transaction")                 \
    X(SCHEDULE_REUSES_BOUND, "a delivery does not wait for the cancellations since the one before it")                 \
    X(SCHEDULE_BY_OWN_CLOCK, "records are due by the leader's clock instead of the median")                            \
    X(SCHEDULE_STANDBY_DELIVERS, "a schedule topic that follows a mirror delivers its records")                        \
    /* nodes that leave or die */                                                                                      \
    X(REMOVED_NODE_RETURNS, "a node that was removed is admitted again")                                               \
    X(HEAL_FORGETS_REPLICA, "healing takes a missing node for dead, and forgets its replicas at once")                 \
    X(MISSING_BY_WALL_CLOCK, "the time for which a node is missing is read from the wall clock")                       \
    /* TLS */                                                                                                          \
    X(REQUIRED_WITHOUT_CERTIFICATE, "TLS between nodes is required although a node has no certificate")                \
    X(CLIENT_CERTIFICATE_AS_PEER, "a client's certificate is accepted from a peer")                                    \
    X(TLS_FORGOTTEN_AT_START, "a node that starts takes plaintext until it has heard that TLS is required")            \
    /* raft/stream: I/O threads */                                                                                     \
    X(MOVE_FORGETS_UNREAD, "bytes that a stream has received before its move wait for later ones")                     \
    X(END_BEFORE_LAST_BYTES, "the end of a moved stream overtakes the bytes of its loan")                              \
    X(END_REACHES_PAUSED_OWNER, "a paused owner hears of the end before it has handled its frames")                    \
    X(READ_AFTER_CLOSE, "a loan that returns after the close is delivered")                                            \
    X(LOAN_BETWEEN_FRAMES, "an idle buffer is lent to an I/O thread, although its owner may free it")                  \
    X(LOAN_WITHOUT_DEADLINE, "a loan returns only when it is full, so a slow sender seems to send nothing")            \
    X(RECALL_OVERTAKES_WRITE, "a stream moves back although its I/O thread has got another write")                     \
    X(CONNECTION_MOVES_EARLY, "a connection changes threads while it has requests under way")                          \
    X(THREAD_IGNORES_FENCE, "the I/O threads of a fenced node go on serving their connections")                        \
    X(THREAD_OUTLIVES_HUB, "I/O threads go on serving although the hub stands still")                                  \
    X(THREAD_ADMITS_ALL, "an I/O thread serves a connection whose user was removed, or whose login has expired")       \
    X(THREAD_REFUSAL_UNAUDITED, "a refusal on an I/O thread does not reach the audit log")                             \
    X(QUOTA_PER_THREAD, "each thread counts a client's quota for itself")                                              \
    X(COMPLETION_GOES_TO_HUB, "an operation of an I/O thread is completed on the hub")                                 \
    X(HUB_OVERTAKES_CALLERS, "an operation of the hub overtakes earlier ones of I/O threads for the hub's shard")      \
    X(URGENT_LANE_MOVES, "pings and votes go through an I/O thread")                                                   \
    X(SLOW_NODE_FALLS_SILENT, "a node gives no sign of life during a long turn, although it works")                    \
    X(SLOW_SHARD_COUNTS_AS_HUNG, "a node falls silent during a long turn of one of its shards")                        \
    X(LATE_PONG_IGNORED, "a node that answers all pings late counts as not answering")                                 \
    X(PINGS_WHILE_IO_STALLED, "a node whose data lanes are stalled goes on with its pings")                            \
    /* node/cluster: identity */                                                                                       \
    X(BOOTSTRAP_SEED_MISSING, "a cluster is founded without the pledge of one seed")                                   \
    X(RESUME_AFTER_WIPE, "a node whose disk was wiped uses its old replica ids again")                                 \
    X(STRANGERS_HEARD, "Raft messages count whoever sends them")                                                       \
    X(CALLERS_NOT_CONFIRMED, "whoever says so on the peer port is the node that it names")                             \
    X(SESSION_FORGETS_UNSENT, "a fetch session takes records for delivered although the response had no room")         \
    X(SESSION_MISSES_CHANGE, "a fetch session misses the commits between two of its fetches")                          \
    X(SESSION_KEEPS_OFFSET, "a fetch session does not read again when the client seeks backwards")                     \
    X(SESSION_UNFAIR, "a fetch session always serves its partitions in the same order")                                \
    X(SESSION_KEEPS_RIGHTS, "a fetch session is not authorized again after a change of the metadata")                  \
    X(REDIRECT_TO_LAGGING, "a leader sends consumers to a follower that is behind")                                    \
    X(REDIRECT_REPEATS, "a leader sends a consumer back to the follower that has refused it")                          \
    X(COMMIT_NOT_ANNOUNCED, "a follower with readers learns of commits only from heartbeats")                          \
    X(FOLLOWER_SERVES_STALE, "a follower keeps its readers although it is cut off or behind")                          \
    X(FOLLOWER_FORGETS_WATCHERS, "a follower that stops serving does not tell its fetch sessions")                     \
    X(FOLLOWER_WAITS_FOREVER, "a follower keeps a reader whose offset is out of range")                                \
    X(FOLLOWER_PASSES_STABLE, "a follower serves open transactions to read_committed consumers")                       \
    X(FOLLOWER_OUT_OF_RANGE, "a follower calls an offset beyond its end out of range")                                 \
    X(FETCH_LISTS_UNMARKED_ABORT, "a fetch lists an aborted transaction whose marker is gone")                         \
    X(MIRROR_AWAITS_EXPIRED_MARKER, "a mirror gets compacted batches as transactional")                                \
    X(MIRROR_GETS_ABORTED_AS_PLAIN, "a mirror gets batches as non-transactional before they are compacted")            \
    X(FETCH_OUTLIVES_ABORTS, "a fetch returns batches whose aborted transactions were dropped meanwhile")              \
    X(RESET_IS_DEATH, "a node whose connections have ended counts as dead, although its port accepts others")          \
    X(COPIED_DISK_TAKEN, "an old copy of a disk is taken back when it has started as often as the disk had")           \
    X(STARTS_FORGOTTEN, "a node that starts knows nothing of earlier starts of the others")                            \
    X(PROGRESS_NOT_COMPARED, "a snapshot of a running node is taken back, although its log is shorter")                \
    X(PROGRESS_FORGOTTEN, "a node that starts does not know how far the logs of the others had got")                   \
    X(LAST_FLUSH_PROMISED, "a node tells its last flush as progress, although recovery may drop that one")             \
    X(ONE_REFUSAL_IGNORED, "an old copy of a disk carries on although a peer has refused it")                          \
    X(VOTES_BEFORE_VETTED, "a restarted node listens to one peer before the others have judged its disk")              \
    X(UNVETTED_START_COUNTS, "the start of a refused copy counts, so the real disk is refused afterwards")             \
    X(REFUSED_COPY_CATCHES_UP, "a copy that starts again and again tells its own writes as progress")                  \
    X(COPY_GAP_UNFILLED, "a mirror proposes a batch after a gap in the source's offsets")                              \
    X(COPY_CONTROL_KEPT, "a mirror proposes an empty or unknown control batch")                                        \
    X(COPY_WITHOUT_BEGIN, "a mirror copies a transaction without PartitionBegin")                                      \
    X(COPY_KEEPS_EPOCH, "a copied batch keeps the source's leader epoch")                                              \
    X(COPY_EPOCH_NOT_RECORDED, "a mirror does not record the source's leader epoch")                                   \
    X(COPY_CRC_UNCHECKED, "a mirror copies a batch with a wrong checksum")                                             \
    X(COPY_RECORDS_UNCHECKED, "a mirror copies undecodable records to a topic with once.by")                           \
    X(COPY_OVERLAP_IGNORED, "a mirror proposes a batch that overlaps the partition's end")                             \
    X(COPY_WHEN_NEARLY_FULL, "a mirror goes on copying when the log is nearly full")                                   \
    X(MIRROR_IGNORES_CLUSTER_ID, "a mirror copies from another cluster at the source's address")                       \
    X(MIRROR_IGNORES_TOPIC_ID, "a mirror copies from a topic that was created again")                                  \
    X(MIRROR_SKIPS_EPOCH_CHECK, "a mirror does not ask whether the source has truncated")                              \
    X(MIRROR_TRUSTS_NEW_EPOCH, "a mirror copies the first batch of a new epoch without asking")                        \
    X(MIRROR_IGNORES_OLDER_EPOCH, "a mirror goes on although the source never had the copied epoch")                   \
    X(MIRROR_FORGETS_STOP, "a new leader goes on copying a partition that has stopped")                                \
    X(MIRROR_SKIPS_DELETED, "a mirror does not report records that the source deleted before they were copied")        \
    X(MIRROR_SKIPS_UNREAD, "a mirror takes records that the source fails to read for a gap")                           \
    X(MIRROR_IGNORES_TOMBSTONES, "a mirror goes on after it was behind for delete.retention.ms")                       \
    X(MIRROR_CAUGHT_UP_NOT_NOTED, "a new leader does not know when the partition was last caught up")                  \
    X(MIRROR_IDLE_NOTES_NOTHING, "an idle mirror does not follow the source's log start")                              \
    X(FOLLOWER_ADMITS_WRITERS, "a mirrored partition admits producers before its first PartitionFollow")               \
    X(ORPHANS_OF_SOURCE_ABORTED, "the open transactions of a mirror's source are aborted as orphans")                  \
    X(OPENS_IN_SOURCE_EPOCH, "a promoted partition admits writers in a leader epoch that its source has used")         \
    X(SOURCE_EPOCH_TAKEN_AS_OWN, "a leader epoch of a mirror's source is looked up in the own list")                   \
    X(PRODUCER_IDS_FROM_ONE, "producer ids do not move to the cluster's own range")                                    \
    X(OPEN_KEEPS_OWN_PRODUCERS, "a promotion keeps the source's producers whose ids this cluster has issued")          \
    X(OPEN_FORGETS_ALL_PRODUCERS, "a promotion forgets all producers of the source")                                   \
    X(REVERSE_WITH_TRANSACTION, "a reversed partition begins to follow while a transaction is open in it")             \
    X(REVERSE_STALE_OPEN, "a leader with old metadata opens a partition again after its reversal")                     \
    X(REVERSE_REFUSES_RETRY, "a reversed partition refuses the retry of a batch that it has written")                  \
    X(REVERSE_FORGETS_PRODUCERS, "a reversed partition forgets its own cluster's producers when it opens again")       \
    X(OPEN_WITHOUT_ABORTS, "a forced promotion leaves the source's transactions open")                                 \
    X(IMPORT_REPLACES_COMMIT, "a copied group offset replaces one that a client has committed here")                   \
    X(LATE_IMPORT_WINS, "a copied group offset replaces one that was copied later")                                    \
    X(IMPORT_AHEAD_OF_OUTPUT, "group offsets are copied before the records that were written before them")             \
    X(PROMOTE_WITH_LAG, "a promotion does not wait for the last records")                                              \
    X(ERASED_KEYS_NOT_COUNTED, "an earlier erasure of a key stands for one that the other cluster got later")          \
    X(ERASED_KEYS_SURVIVE_REVERSAL, "an erasure counts although a reversal has copied the records again")              \
    X(ERASED_KEYS_PENDING_IGNORED, "a new copy needs no erasure that was accepted before it, but not finished")        \
    X(PROMOTE_WITHOUT_OFFSETS, "a promotion does not copy the group offsets once more")                                \
    X(UNFINISHED_IMPORT_RESUMED, "a replica whose import was interrupted starts with what it has")                     \
    X(IMPORT_KEEPS_MEMBERS, "a restored log keeps the source's changes of members")                                    \
    X(LATE_RESTORED_REPLICA_FOUNDS, "a node that missed a restore founds its replicas anew")                           \
    X(RESTORE_ABORTS_DECIDED, "a restore aborts transactions whose commit was decided")                                \
    X(RESTORE_COMMITS_BY_PRODUCER, "a restore commits a producer's next transaction too")                              \
    X(RESTORE_DROPS_DECIDED_OFFSETS, "a restore drops the offsets of a decided transaction")                           \
    X(RESTORE_TRUSTS_CLEANED, "a restore forgets aborted transactions whose records it has")                           \
    X(RESTORED_NOT_FROZEN, "retention runs before a restore is finished")                                              \
    X(RESTORE_SKIPS_LIVE_RECORDS, "a restore skips a batch that reaches beyond the log start")                         \
    X(RESTORE_WRITES_DELETED_RECORDS, "a restore writes the records that retention had deleted")                       \
    X(IMPORT_SNAPSHOT_WITHOUT_INDEX, "the snapshots of a restored log do not say where its batches are")               \
    X(RESTORE_CANCEL_KEEPS_SETTINGS, "a cancelled restore leaves its users and schemas behind")                        \
    X(RESTORE_FORGETS_ORIGIN, "a restore that has opened early ends before its segments are copied")                   \
    X(POINT_FORGETS_ORIGIN, "a restore point does not name the folder from which it borrows segments")                 \
    X(LOSS_WITHOUT_CONSENT, "a restore replaces a lost segment before the operator has accepted that")                 \
    X(LOST_SEGMENT_SHARES_FETCH, "a fetch goes on across a lost segment, and so past a lost abort marker")             \
    X(RESTORED_MOVE_REPEATS, "a queue's move that had arrived is repeated after a restore")                            \
    X(RESTORED_ONCE_KEEPS_INDEX, "a restored once.by rule keeps the source's metadata index")                          \
    X(POINT_COMMITS_NOT_PAUSED, "transactions commit while a restore point is chosen")                                 \
    X(POINT_QUEUES_NOT_PAUSED, "queues are served while a restore point is chosen")                                    \
    X(POINT_WITHOUT_DECIDED_COMMITS, "a restore point does not list the commits that are decided")                     \
    X(POINT_WITHOUT_BARRIERS, "leaders report for a restore point without a barrier")                                  \
    X(POINT_PARTITIONS_FIRST, "partitions report for a restore point before the coordinators")                         \
    X(VOID_ATTEMPT_COUNTS, "a restore point is taken although a pause ran out or a leader changed")                    \
    X(CLONE_IS_NOT_NOTICED, "a cluster writes to a bucket that has restore points of another one")                     \
    X(LAST_COMPLETE_POINT_EXPIRES, "the newest complete restore point expires like any other")                         \
    X(DELETE_WITHOUT_DELAY, "the objects of a restore point are deleted as soon as it expires")                        \
    X(FULL_BUCKET_FORGETS_FLOOR, "a new point offers the points that a full bucket has deleted")                       \
    X(FULL_BUCKET_EXPIRES_COMPLETE, "a full bucket deletes its newest complete restore point")                         \
    X(DELETE_NEEDED_PACKS, "packs before the oldest restore point are deleted although it needs them")                 \
    X(DELETE_USED_COPY, "full copies before the oldest restore point are deleted although it uses them")               \
    X(ERASURE_SKIPS_SILENT_NODE, "an erasure is complete although a node has not responded")                           \
    X(ERASURE_KEEPS_OLD_COPIES, "an erasure does not wait for new full copies")                                        \
    X(ERASURE_BUCKET_BEFORE_SWEEP, "an erasure is complete before the old objects are deleted")                        \
    X(DELETE_COPIES_OF_NEW_GROUPS, "full copies of groups that the oldest restore point lacks are deleted")            \
    X(DELETE_SEGMENTS_OF_NEW_GROUPS, "segments of partitions that are newer than the oldest restore point are deleted")\
    X(DELETE_SEGMENTS_WITHOUT_BACKUP, "segments of topics with backup.enable=false are deleted")                       \
    X(DELETE_SEGMENTS_BEFORE_PURGE, "segments of a deleted topic are deleted although it can be undeleted")            \
    X(DELETE_SEGMENTS_BY_PRESENT_START, "segments are deleted as soon as retention has passed them")                   \
    X(DELETE_SEGMENTS_OF_OLD_LIST, "segments are deleted as soon as tiering is switched off")                          \
    X(DELETE_SEGMENT_IN_FLIGHT, "a segment is deleted between its upload and its commit")                              \
    X(DELETE_SEGMENTS_AFTER_RECOVERY, "segments are deleted by a log start that a recovery has taken back")            \
    X(DELETE_SEGMENTS_ACROSS_CLAIM, "segments are deleted by a restore point of another cluster")                      \
    X(STALE_ROW_FREES_SEGMENTS, "a stale partition's segments are deleted by its present log start")                   \
    X(KEYLESS_NODE_UPLOADS_PACKS, "a node that lacks the key uploads plaintext packs")                                 \
    X(KEYLESS_NODE_UPLOADS_SEGMENTS, "a node that lacks the key uploads plaintext segments")                           \
    X(SALT_REPEATS, "all objects have the same salt, so their nonces repeat")                                          \
    X(POINT_FORGETS_OLD_KEY, "a restore point lists only the current key")                                             \
    X(NONCE_WITHOUT_OFFSET, "all blocks of an object have the same nonce")                                             \
    X(FORGED_FOOTER_ACCEPTED, "the HMAC of a footer is not compared")                                                  \
    X(MISSING_KEY_IS_DAMAGE, "an object whose key is missing counts as corrupt")                                       \
    X(LEADER_ALONE_LOSES_KEY, "a restore lists segments as lost because the metadata leader lacks their key")          \
    X(FOREIGN_SEGMENT_ACCEPTED, "a listed segment of another partition is restored")                                   \
    X(PLAINTEXT_BASE_TRUSTED, "an encrypted backup continues from a point that anybody could have written")            \
    X(TIER_FAILED_PUT_COUNTS, "a segment is proposed although its upload has failed")                                  \
    X(TIER_FORGETS_ABORTED, "a segment does not list the aborted transactions")                                        \
    X(TIER_PASSES_STABLE, "a segment may end after the last stable offset")                                            \
    X(TIER_LOCAL_START_UNCAPPED, "the local start may pass the stored end")                                            \
    X(TIER_SNAPSHOT_WITHOUT_SEGMENTS, "a partition's snapshot lacks its segments")                                     \
    X(TIER_ANY_SEGMENT_FITS, "a segment is accepted although it leaves a gap or overlaps")                             \
    X(TIER_OLD_EPOCH_COUNTS, "a leader with old metadata adds segments after tiering was switched off")                \
    X(TIER_NEVER_REFUSES, "a tiered topic fills the whole log while the bucket is down")                               \
    X(TIER_OLD_METADATA_UPLOADS, "a leader with old metadata uploads to a bucket that the cluster has left")           \
    X(MISSING_START_IGNORED, "a copy is taken back once its start counter has passed the original's")                  \
    X(RESTART_ENDS_PROBATION, "a node that has just bootstrapped counts as established after a restart")               \
    X(SECOND_CLUSTER_SERVES, "a node that has just bootstrapped ignores calls from its old cluster")                   \
    X(BOOTSTRAP_SERVES_AT_ONCE, "a lone seed on an empty disk serves before its old cluster can call it")              \
    X(LOST_LOG_KEEPS_VOTE, "a node that has lost the log with the metadata keeps its replica id")                      \
    X(NEW_LOG_LOSES_VOTE, "a node that has lost another log gives up its intact metadata replica")                     \
    X(NEW_LOG_USED_EARLY, "replicas are opened in an empty log before the metadata has accepted it")                   \
    X(LOST_VOTER_COUNTS, "a leader counts a lost replica as in sync while its node is running")                        \
    X(SUCCESSOR_COUNTS_AS_VOTER, "the check takes an empty successor for the voter that was lost")                     \
    X(LOST_LOG_BY_GROUP_ID, "a replica that was on a lost disk starts empty under its old id")                         \
    X(COORDINATOR_BY_FORMULA, "a node with more shards looks for a coordinator by its group id")                       \
    X(GROWTH_FORGETS_LOST_LOG, "a start that adds a log forgets that another one has lost its replicas")               \
    X(GROWTH_HIDES_OLD_COPY, "the history of starts is ignored if the number of logs has changed")                     \
    X(LOG_DIR_NOT_SYNCED, "a log is recorded before its name in one of log.dirs is durable")                           \
    X(LIMIT_IGNORES_ENLARGED_DISK, "log.max.bytes = auto keeps the size that a file system had at the start")          \
    X(SPACE_HAS_FIXED_PARTS, "each log of a directory may use only an equal part of its limit")                        \
    X(SPACE_IGNORES_OTHER_LOGS, "each log of a directory uses the whole limit")                                        \
    X(SPACE_HELD_BY_READY_FILES, "a log keeps its ready files while another one needs their space")                    \
    X(SPACE_HELD_BY_DEAD_ENTRIES, "a small log is not cleaned while another one fills the directory")                  \
    X(MISSING_LOG_CREATED, "a node creates an empty log where a disk is not mounted")                                  \
    X(NARROW_WITHOUT_COMPARISON, "a node calls its links narrow without asking whether the others' are wider")         \
    X(STUCK_LANE_NOT_PADDED, "a node with a stuck link sends only small packets on its idle lanes")                    \
    X(STUCK_LANE_KEPT, "a data connection that delivers nothing is not made again")                                    \
    X(PAUSED_LANE_IS_STUCK, "a data lane counts as stuck while its receiver waits for memory")                         \
    X(RESIGNED_LEADER_HEARD, "followers take the late entries of a leader that has resigned, and elect nobody")        \
    X(SHARED_PAUSE_IS_SLOW_DISK, "after a pause of all disks, the node with the fewest flushes is blamed")             \
    X(RESIGNED_LEADER_STANDS, "a degraded replica stands for election although the others could lead")                 \
    X(FENCE_COUNTS_AS_FAULT, "a node that is fenced because of a sick metadata leader counts as sick itself")          \
    X(DRAIN_IGNORES_LINKS, "a drain counts on nodes that cannot reach each other")                                     \
    X(DRAIN_JUDGED_LOCALLY, "each node judges a drain by what it can reach itself")                                    \
    X(DRAIN_TRUSTS_SICK_NODES, "a drain counts on a node whose links or disk do not work")                             \
    X(FLAPPING_UNNOTICED, "a node that is away again and again does not count as sick")                                \
    X(FLAPPING_BY_ONE_PEER, "a node counts as flapping on the word of one peer")                                       \
    X(BREAK_KEEPS_UPTIME, "a node gets leaderships back right after a short break")                                    \
    X(ELECTION_TIMES_OUT_UNSENT, "a candidate begins the next term before its requests for votes have left")           \
    X(TIE_WAITS_FOR_TIMEOUT, "a candidate forgets a tie that it has noticed before its own vote was durable")          \
    X(LATE_VOTES_IGNORED, "a candidate keeps timing out before its votes arrive")                                      \
    X(FULL_KEEPS_RECORDS, "a full follower keeps records that its leader has deleted")                                 \
    X(FULL_KEEPS_DIRTY_LOG, "a full follower does not copy its leader's newer extract")                                \
    X(FULL_KEEPS_FILES, "a full follower keeps sealed files that its leader has deleted")                              \
    X(FULL_TAKES_COPY_ROOM, "a follower's batches use the room that is kept for compaction")                           \
    X(CLEANER_FLUSHES_EACH_STEP, "the cleaner fills a nearly full log with the padding of small flushes")              \
    X(FULL_EXCEEDS_LIMIT, "a copy may exceed log.max.bytes although that has not been lowered")                        \
    X(FULL_FREES_TOO_MUCH, "a full follower frees records that its leader still has")                                  \
    X(FULL_REFUSES_COMMANDS, "a log that is beyond its limit refuses the command that would free it")                  \
    X(SNAPSHOT_OF_TRANSIENT_STATE, "a snapshot keeps a large state that is about to shrink")                           \
    X(FULL_TAKES_WHOLE_MESSAGE, "a follower takes a message that is larger than the free space of its disk")           \
    X(FULL_LACKS_SNAPSHOTS, "a follower that catches up takes no snapshots at which its log could be cut")             \
    X(RECOVERY_IGNORES_EXTRACT, "a recovered replica goes on with a log that ends before its extract")                 \
    X(RECOVERY_IGNORES_MARKERS, "a recovered replica knows only the aborts that its extract lists")                    \
    X(ERASE_KEEPS_LOG, "a replica counts as clean before its log is cut")                                              \
    X(ERASE_KEEPS_EXTRACT, "a replica counts as clean although its extract has deleted records")                       \
    X(ERASE_TRUSTS_COPIED_EXTRACT, "an extract counts as free of erased keys, whichever pass has made it")             \
    X(ERASE_KEEPS_TOMBSTONES, "a round does not wait for tombstones to expire")                                        \
    X(ERASE_IGNORES_MIN_LAG, "a round compacts records that are younger than min.compaction.lag.ms")                   \
    X(ERASE_PASSES_STABLE, "a plain pass copies the records of open transactions")                                     \
    X(ERASE_SKIPS_STOPPED, "a round passes over damaged replicas and those of purged topics")                          \
    X(ERASE_SKIPS_COORDINATORS, "a round does not cut the logs of coordinators")                                       \
    X(ERASE_SKIPS_ABORTED, "the aborted records of an erased key stay")                                                \
    X(ERASE_IGNORES_END, "records are erased that were written after the request")                                     \
    X(ERASE_FORGETS_KEYS_EARLY, "a partition forgets its erased keys before all replicas are clean")                   \
    X(ERASE_FORGETS_HELD_KEYS, "a partition forgets its erased keys after a round that has left it out")               \
    X(ERASE_UPLOADS_KEYS, "a partition uploads records whose keys are being erased")                                   \
    X(ERASE_KEEPS_ONCE_SNAPSHOT, "the hashes of once.by stay in the snapshot at which a log begins")                   \
    X(ERASE_COUNTS_AS_LOST, "a queue counts erased records as lost")                                                   \
    X(ERASE_MOVES_TIMERS, "a scheduled record is delivered although its key is being erased")                          \
    X(ERASE_MOVES_RETRIES, "a retry or a dead letter is moved although its key is being erased")                       \
    X(ERASE_ALLOWS_LATE_MOVE, "a move without records ends although an earlier attempt can still arrive")              \
    X(ERASE_RESET_DROPS_MOVE, "a queue is reset or removed although its batch can still arrive")                       \
    X(ERASE_MISSES_SECOND_MOVE, "a request is accepted although a copy of its record has moved on")                    \
    X(ERASE_BEFORE_COUNT, "a pass erases records before they are counted")                                             \
    X(ERASE_PUTS_OFF_HASHES, "old hashes stay in a partition for as long as new keys match nothing")                   \
    X(ERASE_UNREADABLE_EARLY, "records count as unreadable before a pass has erased them")                             \
    X(ERASURE_KEYS_REPLACE_ROUND, "each request after new keys replaces the round that is under way")                  \
    X(ERASE_KEEPS_NO_ROOM, "producers may take the room that a plain pass needs")                                      \
    X(PLAIN_PASS_COMPACTS, "a plain pass drops aborted records and null values")                                       \
    X(PLAIN_EXTRACT_NOT_LEARNT, "compaction assumes that an extract has each key once")                                \
    X(SEGMENT_CLAIMS_COMPACTED, "a head in the middle of a pass says that the rest is compacted too")                  \
    X(SEGMENT_CLAIMS_ERASED, "a head in the middle of a pass says that the rest is erased too")                        \
    X(SEGMENT_RESUMES_AHEAD, "a resumed pass drops tombstones whose values are in its earlier segments")               \
    X(SEGMENT_KEEPS_DELETED, "retention frees nothing of an extract")                                                  \
    X(SEGMENT_NEVER_ENDS, "a pass writes a second copy of the whole partition")                                        \
    X(MERGE_KEEPS_OLD_VALUES, "a follower combines its old values with a copy that lacks their tombstones")            \
    X(MERGE_NEVER_FREES, "a full follower keeps its own records until it has copied the whole extract")                \
    X(PURGE_REUSES_FILES, "files with deleted records are used again during a round")                                  \
    X(PURGE_MISSES_REUSED_FILES, "a new file is spared although it was made of an old one")                            \
    X(PURGE_MISSES_LATE_ENTRIES, "a new file is spared although deleted records were written to it")                   \
    X(PURGE_SKIPS_UNREADABLE, "a round ends although an old file has entries that cannot be read")                     \
    X(PURGE_KEEPS_MARK, "a start on a full disk reuses an old file, and the round does not begin again")               \
    X(RESIGNS_UNCOVERED, "a degraded leader resigns although too few other voters can lead")                           \
    X(FENCE_WITHOUT_BARRIER, "a node trusts its peers' metadata indexes although the leader says it is current")       \
    X(UNREACHABLE_NODE_LEADS, "a node keeps leading although nobody can reach one of its listeners")                   \
    X(PROBE_ACCEPTS_ANY_NODE, "a listener counts as reachable although another node answers at its address")           \
    X(PROBE_WITHOUT_COMPARISON, "a listener counts as faulty although it is unreachable on all nodes")                 \
    X(LISTENER_IGNORES_CLIENTS, "new clients that succeed do not refute the failed probes of a listener")              \
    X(REMEDY_IGNORES_DISK, "the check advises to raise log.max.bytes for a log that its disk limits")                  \
    X(REMEDY_KEEPS_THROTTLE, "the throttle that the check advises ignores the rate of new records")                    \
    X(ROOM_NOT_CHECKED, "a copy begins although its target has no room for it")                                        \
    X(ROOM_PROMISED_TWICE, "a target does not count the copies that are under way")                                    \
    X(COPY_IGNORES_COMPACTION, "a copy begins although its target lacks the room to compact it")                       \
    X(HEAL_FILLS_SURVIVORS, "the replicas of a dead node may fill any node")                                           \
    X(HEAL_IGNORES_RISK, "healing gives the room to the largest partitions, not to those most at risk")                \
    X(HEAL_FILLS_SMALL_SUBSTITUTE, "an empty node is filled although it is too small to replace the dead one")         \
    X(SUBSTITUTE_FORGOTTEN, "a node that replaces a dead one counts as such only while it is empty")                   \
    X(REBUILD_OBEYS_LIMIT, "a replica is not rebuilt in its own place on a nearly full node")                          \
    X(RELIEF_IGNORES_FULL_LOGS, "replicas stay on full nodes although another node has room")                          \
    X(RELIEF_IGNORES_RETURN, "a node that returns after healing gets no replicas back")                                \
    X(RELIEF_BEFORE_HEALING, "full nodes are relieved with the room that healing needs")                               \
    X(ERASE_TAKES_PRODUCERS_ROOM, "an erasure keeps room for its copy although that makes the log full")               \
    X(PASSES_OUTRUN_CLEANER, "a pass of compaction does not wait until the cleaner has freed what the last one left")  \
    X(PASS_RESTARTS_COPY, "in a nearly full log, compaction does not wait for a copy")                                 \
    X(PASS_WAITS_UNTIL_FULL, "compaction waits for a copy until the log is full")                                      \
    X(RESTARTED_COPY_THROTTLED, "a copy that compaction has restarted keeps the default throttle")                     \
    X(LOW_SPACE_STOPS_BACKUP, "a nearly full log keeps nothing for a backup that works")                               \
    X(LOW_SPACE_AWAITS_BUCKET, "a nearly full log keeps entries for a bucket that is down")                            \
    X(ADDED_PARTITION_SKIPPED, "a group has no offset in a partition that was added to its topic")                     \
    X(ADDED_PARTITION_REWINDS, "a group starts at the beginning of partitions older than itself")                      \
    X(UNUSED_LISTENER_RESIGNS, "a node resigns for a listener that no client uses")                                    \
    X(EXPIRED_CERTIFICATE_LEADS, "a node keeps leading although its certificate has expired")                          \
    X(CUT_LINK_KEEPS_CLIENTS, "a node keeps clients to which it cannot name a leader behind a cut link")               \
    X(FENCED_NODE_SERVES, "a node that lacks a change of users goes on serving clients")                               \
    X(IDENTITY_NOT_SYNCED, "a node acts on its identity before it is durable")

enum mutant {
    MUTANT_NONE,
#define X(name, what) MUTANT_##name,
    MUTANT_TABLE(X)
#undef X
    MUTANT_COUNT
};

#if defined(CAIRN_MUTANTS) && CAIRN_MUTANTS
#define MUTANT(name) (mutant_state.selected == MUTANT_##name && ++mutant_state.times > 0)

extern struct mutant_state {
    enum mutant selected;
    unsigned long long times; /* how often the mutant was reached */
} mutant_state;

/* Select a mutant; "" or NULL: none. False: there is no mutant with this name. */
bool mutant_select(const char *name);
const char *mutant_name(enum mutant mutant);
#else
#define MUTANT(name) false
#endif

#endif
