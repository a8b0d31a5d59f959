/* A consumer on the loop. It gives the program events in batches: all that are there, up to a limit. */
#ifndef EXAMPLES_READER_H
#define EXAMPLES_READER_H

#include "client/examples/common/event.h"

enum reader_commit {
    COMMIT_AFTER_BATCH,    /* at least once: after @end, and when all that the batch has published is durable */
    COMMIT_IN_TRANSACTION, /* exactly once: together with what the batch has published */
};

struct reader {
    const char *topics[6]; /* ends with NULL */
    const char *group;     /* NULL: read all partitions from their start, and commit nothing */
    int64_t last;          /* without a group: begin this many offsets before the end; 0: at the start */
    enum reader_commit commit;
    int every_ms; /* collect records for this long, so that one sync serves many; 0: handle them at once */
    /* Also gets records that are not events. Their type is "". */
    void (*handle)(struct event *event);
    /* These may be NULL. */
    void (*begin)(void);
    void (*end)(void);
    void (*assigned)(const char *topic, int32_t partition);

    /* Set by the reader. */
    struct cairn_consumer *consumer;
    int fd;
    bool in_batch;
};

/* Reads on the loop from now on. @reader must stay valid. Without a group, this first catches up. */
void reader_start(struct reader *reader);
/* Without a group: handles what is in the log now, and stops. Returns true if it began at the start. */
bool reader_replay(struct reader *reader);

#endif
