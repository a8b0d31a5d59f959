/* Limits that only raft/group uses. */
#ifndef CAIRN_GROUP_LIMITS_H
#define CAIRN_GROUP_LIMITS_H

#define WHEEL_SLOTS 128             /* ticks that the timer wheel covers; later deadlines are inserted again */
#define TURN_PASSES 4               /* rounds over the groups that have work, at the end of a turn */
#define TURN_APPLY_ENTRIES 8192     /* entries applied at the end of a turn, all groups together */
#define TURN_ELECTIONS 500          /* elections that begin in one turn after the death of a node */
#define TICK_MESSAGES 1000          /* timers that are due wait for the next tick when a tick has sent so many messages */
#define TICK_LATE_MS 150            /* after such a time between two ticks, that number is halved, ... */
#define TICK_MESSAGES_MIN 50        /* ... down to this; each other tick adds as many */
#define ASKS_MAX 5                  /* a leader that answers none of these does not work, although its node lives */
#define SLEEP_AFTER_MS 2000         /* a group without work for this long sleeps */
#define SLEEP_CROWDED_AFTER_MS 200  /* ... on a crowded host, where thousands may wake at once */
#define LOST_MS 500                 /* a follower that acknowledges nothing for so long is asked what it has */
#define CROWD_GROUPS 500            /* a host with so many groups is crowded */
#define LULL_MS 4000                /* there, no heartbeat follows an acknowledged batch for so long, ... */
#define LULL_FOLLOWER_MS 6000       /* ... and a follower misses none */
#define FOUNDING_RETRY_MS 300       /* the preferred replica of a new group asks for votes again after this time, ... */
#define FOUNDING_TRIES 16           /* ... so often */
#define STAND_PUT_OFF_MAX 6         /* times that a follower waits another STAND_GAP_MS, while elections are queued */
#define REFUSED_FIRST_MS 1000       /* a candidate that was refused for a living leader waits so long, ... */
#define REFUSED_MAX_MS 30000        /* ... and twice as long each time, up to this */
#define CONFIRMED_MS 400            /* half of what the others wait before they elect another leader (TRANSPORT_SILENT_MS) */
#define TIME_JUMP_MAX_MS 86400000   /* a node alone since its start does not take its groups' time further ahead */
#define STAND_GAP_MS 100            /* after a leader's death its followers stand for election so long after each other */
#define RESIGN_AFTER_MS 3000        /* a degraded host has so long to hand its groups over, before they resign */
#define RESIGN_EVERY_MS 500         /* how often it then looks for leaders that can */
#define ABSTAIN_MS 10000            /* its replicas stand for election only after so long without a leader */
#define COMMIT_STALLED_MS 5000      /* an entry waits so long for a degraded voter, then new records are refused */
#define COMMIT_LATE_MS 1000         /* a leader's entry that is not committed after this time is late */
#define GROUP_APPLY_ENTRIES 512     /* entries applied per group and round */
#define GROUP_APPLY_BYTES (8u << 20)
#define READS_MAX 32                /* reads of the shard log at the same time per host, each up to READ_BYTES */
#define READ_BYTES (4u << 20)
#define LOAD_READ_BYTES (64u << 10) /* read at once from the log of snapshots, to find them at a start */
#define READ_TRIES_MAX 20           /* tries, one tick apart, when the disk fails a read; then the data counts as corrupt */
#define PEERS_MAX (CORE_MEMBERS_MAX + 16) /* replicas whose nodes a group remembers; allocated one by one */
#define REOPEN_MAX 16               /* times that a failed core is reopened before the replica is stopped */
#define WRITE_ENTRIES_KEEP 256      /* a pooled write keeps room for this many entries */
#define WRITES_KEEP 1024            /* pooled writes */
#define CHANGES_MAX 4096            /* membership changes in one group's log */

/* A state is written, read and sent in parts, so that no flush and no message is large. Parts are also smaller than
 * group_snapshot_limits.min_bytes, by the factor SNAPSHOT_PARTS. */
#define SNAPSHOT_PART_BYTES (256u << 10)
#define SNAPSHOT_PARTS 16
/* If more than this many times group_snapshot_limits.min_bytes, and a quarter of the log, were applied without a snapshot,
 * the log cannot be cut there. */
#define SNAPSHOT_GAP 4
/* A start applies at most this much again, all groups together, and a little more if states are large: so many times
 * group_snapshot_limits.min_bytes. */
#define SNAPSHOT_TAIL 64
/* Between two snapshots, at least 1/16 of the log is applied. So their number grows only with the logarithm of the log. */
#define SNAPSHOT_LOG_SHARE 16
#define SNAPSHOT_OVERDUE 2 /* a follower applies at most so many times the bytes after which a snapshot is due */
#define LADDER_MAX 64        /* snapshots that a group remembers, as places where its log can be cut */
#define SUMMARY_SNAPSHOTS 8  /* a summary of the state log is written after so many snapshots, ... */
#define SUMMARY_SHARE 100    /* ... if so many times its size was applied */
#define INSTALL_PARTS 4      /* parts of a state on their way to a follower at a time */
#define INSTALL_RETRY_MS 400 /* a follower asks again when nothing came for this long */
/* While a follower fetches a leader's snapshot, the leader keeps the log after it: for this long after each request, but
 * not if that holds back more than this many bytes. */
#define INSTALL_HOLD_MS 5000
#define INSTALL_HOLD_BYTES (64u << 20)

#define NO_ROOM_ASK_MS 1000         /* a follower whose log is full asks its leader so often what it may free */
#define NO_ROOM_PAUSE_MS 10000      /* before an extract that did not fit is copied again; above INSTALL_HOLD_MS */
/* Of a group that needs a nearly full follower. Its reserve must take them, or no deletion could be committed. */
#define NEARLY_FULL_UNCOMMITTED_BYTES (1u << 20)

#define SEALED_PATIENCE_MS 500    /* if no piece of a file comes for this long, the next member is asked */
#define SEALED_PIECE_PACES 8      /* a piece takes a round trip, so it has the bytes of several messages of a copy */

/* Terms by which a message may be ahead of its replica's own: more than years of elections. Only a liar's is higher, and one
 * message with the highest term there is would end all elections for good. */
#define GROUP_TERM_REACH (1u << 20)

#define REPAIR_ENTRIES_MAX 32           /* of a replica, at the same time */
#define REPAIR_ROUND_MS 250             /* the members are asked again after this time */
#define REPAIR_ROUNDS 12                /* at least, before a replica is given up */
#define REPAIR_ROUNDS_IN_PLACE 2        /* then a rotten extract is copied as a whole */
#define REPAIR_SEARCH_BYTES (32u << 20) /* read one by one after a failed read: more than any read has */

#define COPIES_AT_ONCE 2              /* bulk copies of a host */
#define COPY_LEAST_BYTES (1u << 20)   /* a new learner that lacks less is fed at once */
#define COPY_PIECE_BYTES (128u << 10) /* of a copy's tail, in one message */
#define COPY_PACE_MS 4                /* between two messages of a throttled copy */
#define COPY_BURST_MS 20              /* a copy that is late makes up for so much time */
#define COPY_REVIEW_MS 200            /* how often copies are measured, and turns are given */
#define COPY_STUCK_MS 400             /* a group that commits nothing for so long needs the voters that are behind */
#define COPY_YIELD_MS 10000           /* a copy that comes no closer for so long lets the others pass */

#define REBUILD_LEAST_BYTES (64u << 10)   /* a replica that lacks less is fed at once */
#define REBUILD_WAY_BYTES (512u << 10)    /* on the way to a node beside producers, at least ... */
#define REBUILD_IDLE_WAY_BYTES (8u << 20) /* ... and without producers */
#define REBUILD_IDLE_MS 2000              /* after their last entry, there are none */
#define REBUILDS_AT_ONCE 64               /* with a piece on the way to the same node */
#define REBUILD_FILES 2                   /* a piece comes from so many files, while other rebuilds wait */
#define REBUILD_NEWEST_EVERY 8            /* one of so many pieces is for the rebuild that is closest to its end */
#define RELAY_LEAST_BYTES (64u << 10)     /* of a piece that another replica sends */
#define RELAY_PATIENCE_MS 1000            /* for such a piece */
#define RELAY_SPELL_MS 20000              /* another replica sends for at most so long, ... */
#define RELAY_PAUSE_MS 2000               /* ... and then, or after a failure, the leader for so long */

#define GROUP_BEHIND_MS 3000      /* people are told of a replica that is so far behind, or silent for so long */
#define GROUP_LEVEL_MS 1000       /* a replica is level if it has synced what was committed this long ago */

#endif
