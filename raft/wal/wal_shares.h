/* Every fixed percentage that decides about the space of a log. ARCHITECTURE.md explains the order of the rows. The
 * limit for the copies of replicas is a config: see proto/base/copy_limit.h. */
#ifndef CAIRN_WAL_SHARES_H
#define CAIRN_WAL_SHARES_H

/* How much of the reserve each kind of write may use. A leader's new records use none. */
enum wal_share {
    WAL_SHARE_REPLICATED = 50,  /* a follower's batches, which their leader took before its own log was full */
    WAL_SHARE_COMMITS = 50,     /* of consumer offsets: only they make a coordinator's log grow without a limit */
    WAL_SHARE_BLOCKING = 60,    /* batches without which their group can commit nothing */
    WAL_SHARE_COMMAND = 70,     /* commands, such as deletions, and barriers */
    WAL_SHARE_EXTRACT = 70,     /* it needs space before it frees any */
    WAL_SHARE_SEALED = 70,      /* the files of once.by, for the same reason */
    WAL_SHARE_COORDINATOR = 75, /* its followers' entries, so that consumers can still join */
    WAL_SHARE_SNAPSHOT = 80,    /* a full follower may be able to delete records only by installing one */
    WAL_SHARE_MERGE = 90, /* of the leader's extract: it frees space after each segment, also when the above cannot */
    WAL_SHARE_CLEAN_MORE = 90, /* a full log's copy of a file of which little is dead */
    WAL_SHARE_METADATA = 100,  /* its entries are taken even on a full disk */
};

/* What happens from which percentage of the limit on. Whole files are freed, so states end below where they begin. */
enum wal_level {
    WAL_LEVEL_SHORT = 65,      /* live: tiered partitions give up what is in the bucket */
    WAL_LEVEL_TINY_RUNS = 70,  /* only tiny runs are coalesced; the others are sorted, which leaves no dead bytes */
    WAL_LEVEL_PURGE_LIVE = 75, /* live: deleted topics are purged early */
    WAL_LEVEL_CLEAN = 77,      /* the cleaner also takes files that are mostly live */
    WAL_LEVEL_COALESCE = 78,   /* small batches are no longer coalesced */
    WAL_LEVEL_CALM = 78,       /* below it, the warning ends */
    WAL_LEVEL_WARN = 80,       /* the log is nearly full: groups free what they can, and mirrors stop */
    WAL_LEVEL_BEHIND = 87,     /* sorting ends, and producers wait for a cleaner that has much to free */
    WAL_LEVEL_COPY = 90,       /* mirrors stop only here if the directory has tiered replicas */
    WAL_LEVEL_PURGE_USED = 90, /* deleted topics are purged early, even if the cleaner could free enough */
    WAL_LEVEL_HOLD = 93,       /* compaction and the cutting of logs no longer wait for copies and backups */
    WAL_LEVEL_CLEAN_MORE = 94, /* the cleaner takes files of which little is dead, which costs much bandwidth */
    WAL_LEVEL_AGAIN = 95,      /* below it, a log that was full has room again */
    WAL_LEVEL_THROTTLE = 97,   /* producers wait for a cleaner that has little to free */
    WAL_LEVEL_HOLD_PASS = 98,  /* WAL_LEVEL_HOLD for backups while compaction runs, which writes before it frees */
};

/* Which files the cleaner empties, in percent. */
enum wal_clean {
    WAL_CLEAN_DEAD = 33,        /* when so much of a log is dead, ... */
    WAL_CLEAN_LIVE = 25,        /* ... the files of which at most so much is live */
    WAL_CLEAN_LIVE_FULL = 85,   /* the same from WAL_LEVEL_CLEAN on: copies do not count on the rest of fuller files */
    WAL_CLEAN_LIVE_MOST = 97,   /* the same from WAL_LEVEL_CLEAN_MORE on, and after wal_make_room() */
    WAL_CLEAN_LIVE_COPY = 95,   /* how full its copies get at best, not counting the checkpoints */
    WAL_CLEAN_DEAD_BEHIND = 20, /* producers wait at WAL_LEVEL_BEHIND only if so much of the limit is dead */
};

#endif
