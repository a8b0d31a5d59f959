/* Every limit of the shard log in one place, with its unit. */
#ifndef CAIRN_WAL_LIMITS_H
#define CAIRN_WAL_LIMITS_H

/* Each flush starts at a multiple of this size and is padded to it. The page cache and today's disks rewrite such a
 * block as a whole. With a smaller size (512), a torn flush could damage the end of an earlier flush that was
 * acknowledged. */
#define WAL_BLOCK_SIZE 4096u

#define WAL_FILE_SIZE_MIN (64u << 10)         /* bytes; smaller files would be mostly headers */
#define WAL_FILE_SIZE_MAX (2048u << 20)       /* bytes; positions are 32-bit */
#define WAL_SEQUENCE_MAX (1ull << 62)         /* of files and flushes; a larger number on disk is garbage */
#define WAL_FLUSH_BYTES_MAX (8u << 20)        /* of one flush, unless a single entry is larger */
#define WAL_FLUSH_DIRECT_MIN 4096u            /* bytes; payloads of this size and more are written without copying */
#define WAL_FLUSH_DIRECTS_MAX 500u            /* such payloads in a flush: each needs two iovecs, see ENV_IOV_MAX */
#define WAL_FLUSH_TAIL_MIN (256u << 10)       /* bytes; with less room left in the file, a larger queue goes to the next file */
#define WAL_DIRECT_BYTES (4u << 20)           /* of one write past the page cache, ... */
#define WAL_DIRECT_SHARE 4u                   /* ... and at most this part of a file */
#define WAL_DIRECT_FIRST_BYTES (256u << 10)   /* its buffer until a flush is larger, so that a quiet node has no huge page */
#define WAL_SMALL_FLUSH_BYTES (64u << 10)     /* up to this size, a flush costs a disk about as much as one of a block */
#define WAL_AHEAD_AFTER 32u                   /* after so many small flushes, zeros are written ahead of them: */
#define WAL_AHEAD_FLUSHES 32u                 /* ... for about so many more, ... */
#define WAL_AHEAD_MAX_BYTES (512u << 10)      /* ... but at most so many bytes at a time, ... */
#define WAL_AHEAD_SHARE 16u                   /* ... and this part of a file */
#define WAL_AHEAD_TICK_BYTES (16u << 20)      /* no zeros while the logs of a disk flush more from tick to tick */
#define WAL_CONTENTION_STEP 2u                /* a flush during which writes arrive adds this; any other subtracts 1 */
#define WAL_CONTENTION_MAX 16u                /* from half of this on, a log waits for its turn in a round */
#define WAL_SLOW_DISK_NS 500000u              /* if small flushes take this long, the logs of a disk flush in rounds */
#define WAL_ROUND_STEP_NS 1400000u            /* each further log makes a round longer by at most this much, ... */
#define WAL_ROUND_STEPS_MAX 4u                /* ... at most so many times */
#define WAL_INLINE_MAX_BYTES (16u << 10)      /* a flush of up to this size may run on the loop itself */
#define WAL_INLINE_WRITES_MAX 4u              /* ... if it has at most this many writes */
#define WAL_INLINE_SYNC_MAX_NS 250000u        /* ... and flushes take at most this long on average */
#define WAL_OVERLAP_MIN (64u << 10)           /* with this many bytes queued, the next flush starts before completions run */
#define WAL_CLOSING_DELAY_MS 20u              /* the closing flush is written after the log was idle for this long */
#define WAL_TICK_MS 1000u                     /* housekeeping: check the free disk space, prepare files, retry */
#define WAL_ZERO_FILL_MIN_NS 60000000000ull   /* the next file is zero-filled if the last one took longer than this to fill */
#define WAL_READY_FILES_MIN 3u                /* recycled or zero-filled files kept for later, including the spare one: */
#define WAL_READY_FILES_SHARE 8u              /* ... this many, and an eighth of the files in use, ... */
#define WAL_READY_FILES_MAX 64u               /* ... but no more */
#define WAL_SPARE_FILES 1u                    /* of these, kept for a full disk: then a start and the freeing of space must
                                               * work without new disk space */
#define WAL_BUDGET_STEP_SHARE 128u            /* a log tells the others of its directory at once when its size has changed
                                               * by this part of a file; smaller changes wait for the tick */
#define WAL_FREE_STEP_BYTES (1u << 20)        /* of a deleted file, freed at a time */
#define WAL_SLOTS_MAX (1u << 20)              /* files that may exist at the same time */
#define WAL_SEQUENCE_STEP (1ull << 28)        /* from one log file to the next; packs get the sequences in between */
#define WAL_CARRY_BYTES (512u << 10)          /* of a step of the cleaner, which it reads and then writes, ... */
#define WAL_CARRY_READS_MAX 64u               /* ... in at most so many reads */
#define WAL_CARRY_FILES_MAX 16u               /* that are moved together, ... */
#define WAL_CARRY_ENTRIES_MAX (2u << 20)      /* ... and their entries, whose pages of the index stay in memory */
#define WAL_CARRY_RETRY_MS 10000u             /* for a file with entries that could not be moved */
#define WAL_CARRY_SCAN_MAX 16384u             /* index items examined per turn */
#define WAL_CARRY_LEAST_RATE (8u << 20)       /* bytes per second, at which a move goes on when the disk is saturated */
#define WAL_WANTED_MS 3000u                   /* after a writer has asked, it counts as waiting for so long, ... */
#define WAL_HURRY_MS 1500u                    /* ... and the cleaner makes no pauses for so long */
#define WAL_PURGE_STEP_BYTES (64u << 10)      /* of a step that copies old files into the log while that has appends */
#define WAL_QUIET_BYTES (4u << 20)            /* appended from tick to tick: with less, late flushes are not due to load */
#define WAL_IDLE_SHARE 1024u                  /* a log is idle if a tick appends less than this part of a file; ... */
#define WAL_IDLE_CLOSE_BYTES (1u << 20)       /* ... it then closes a small file (see below) that has at least so much */
#define WAL_SCATTERED_RUNS 32u                /* a file with so many short runs of batches is scattered */
#define WAL_SAMPLE_PIECES 8u                  /* of a closed file are compressed, to see whether packing pays, ... */
#define WAL_SAMPLE_PIECE_BYTES (16u << 10)    /* ... each of this size */
#define WAL_SAMPLES_PER_TICK 32u              /* of the files that a start has found */
#define WAL_RUN_BYTES (128u << 10)            /* of a decoded run, unless it is one larger entry */
#define WAL_RUN_ENTRIES_MAX 1023u             /* these two fit into struct wal_item */
#define WAL_RUN_RECORD_MAX (17u << 20)
#define WAL_RUN_SHORT_BYTES (16u << 10)       /* a group with less in a move gets a pack that is merged later */
#define WAL_PACK_FLUSH_BYTES (256u << 10)     /* a pack is written in flushes of about this size */
#define WAL_PACK_FIXED_BYTES (3ull * WAL_BLOCK_SIZE) /* its header, and the padding of its last two flushes */
#define WAL_PACKS_OPEN_MAX 8u                 /* lifetimes that a move keeps apart */
#define WAL_SMALL_FILE_SHARE 8u               /* a pack with less than this part of a file is merged with others */
#define WAL_CHECK_DELAY_MS 20u                /* at least, between two reads of the scrub: so up to 200 MB/s */
#define WAL_CHECK_BYTES_PER_MS 4096u          /* the scrub is never slower than this */
#define WAL_READ_GAP_MAX (32u << 10)          /* bytes of other groups' records between two entries that one pread may include */
#define WAL_READ_RUN_MAX (1u << 20)           /* bytes of such a pread, unless a single entry is larger */
#define WAL_SHARED_READ_FACTOR 4u             /* for each byte that a second consumer asks for, so many are kept for it, ... */
#define WAL_SHARED_READ_MAX (256u << 20)      /* ... up to so many bytes of the next reads */
#define WAL_SLOWEST_READS 16u                 /* the slowest consumer is looked for among at least so many reads */
#define WAL_SHARED_READ_FORGET_MS 10000u      /* after such a pause, earlier reads say nothing about other consumers */
#define WAL_READ_SPANS 3u                     /* ranges of a group's entries that are remembered as read */
#define WAL_SLOW_SYNC_NS 400000u              /* a disk is slow if no flush was faster, ... */
#define WAL_SLOW_READ_RATE (160u << 20)       /* ... or if reads never reached so many bytes per second, ... */
#define WAL_TIMED_BYTES_MIN (8u << 20)        /* ... over at least so many bytes ... */
#define WAL_TIMED_BYTES_MAX (64u << 20)       /* ... and about so many at most */
#define WAL_PREFETCHES_MAX 128u               /* reads ahead that are running or waiting for their consumer, ... */
#define WAL_PREFETCH_BYTES_MAX (32u << 20)    /* ... and their bytes */
#define WAL_PREFETCH_KEEP_MS 10000u           /* then nobody is expected to come for them */
#define WAL_KEPT_EXTENTS_MAX 8192u            /* reads that are kept for other consumers, as long ... */
#define WAL_KEPT_LEAVES_PERCENT 40u           /* ... as so much of the memory for buffers stays free */
#define WAL_READ_CHUNK (4u << 20)             /* bytes per pread during recovery */
#define WAL_CHUNK_ITEMS 128u                  /* index items per allocation */
#define WAL_PAGE_CHUNKS 8u                    /* chunks that go to disk and come back together */
#define WAL_PAGES_LOADED_MAX 2048u            /* pages that are on disk and stay in memory too, about 7 KB each */
#define WAL_SMALL_PAGES_LOADED 4u             /* the same with wal_tuning.small_pages */
#define WAL_PAGE_READS_MAX 8u                 /* at the same time, to find the files of dead entries */
#define WAL_PAGE_MOVES_MAX 256u               /* pages that leave stale files, each time the index is saved */
#define WAL_PAGE_TRIES 6u                     /* to read a page: its two copies by turns */
#define WAL_PAGE_FILE_MAX (1u << 30)          /* bytes of pages in one file */
#define WAL_PLACE_PAGES 512u                  /* full pages go to disk when there are so many new ones, ... */
#define WAL_PLACE_STEP_PAGES 128u             /* ... so many in a turn */
#define WAL_SMALL_PLACE_PAGES 4u              /* both, with wal_tuning.small_pages */
#define WAL_SAVE_FILES 16u                    /* the index is saved when so many files were closed, ... */
#define WAL_SAVE_SHARE 200u                   /* ... and so many times its own size */
#define WAL_WINDOW_BYTES (32u << 20)          /* room for the part of a file that recovery looks at: a whole flush */
#define WAL_CACHE_ENTRY_OVERHEAD 160u         /* bytes counted for a cached entry in addition to its payload */
#define WAL_CACHE_FOLLOWERS_PERCENT 12u       /* of a full cache, kept for followers, which may become leaders; ... */
#define WAL_CACHE_UNAPPLIED_PERCENT 75u       /* ... while their oldest entry is not applied yet */
#define WAL_CACHE_READER_MS 10000u            /* for so long after a read, a follower's entries are cached like a leader's */

#endif
