/* Decides which topic a retry or dead letter belongs to, for redrives, repeated reports, traces, previews and filters.
 *
 * A letter has its topic's origin id (metadata_topic_origin()) in a header. A report in GROUP.failed and a letter from
 * before ORIGIN_ID_VERSION have only a name, which stands for the topic that had it at the first failure.
 *
 * The table is part of the book of queue rules. It never changes, so any thread may read it. */
#ifndef CAIRN_FSM_TOPIC_ORIGINS_H
#define CAIRN_FSM_TOPIC_ORIGINS_H

#include "node/fsm/queue/letter.h"

#define LATE_REPORT_MS 3600000 /* a member may report a failure so long after its topic was replaced */

struct metadata_fsm;
struct topic_origins;

/* A time in which a name has meant one topic. It lasts until another topic gets the name. */
struct name_period {
    const char *name;
    const char *topic; /* as it is called now; NULL: it was deleted */
    struct uuid origin_id;
    int64_t since_ms;   /* 0: it is the first, or the time is not known */
    int64_t certain_ms; /* an earlier failure may be about a previous topic; 0: there was none */
    const struct name_period *previous;
    const struct name_period *next;
    const struct name_period *earlier_name; /* of the same topic */
};

struct letter_topic {
    struct uuid origin_id; /* nil: no topic has had the name */
    const char *name;      /* the present one; NULL: the topic does not exist */
    bool is_certain;       /* false: it is only the most likely one, so the letter must not be merged with others */
};

struct topic_origins *topic_origins_new(const struct metadata_fsm *m) MUST_USE; /* NULL: out of memory */
void topic_origins_free(struct topic_origins *o);                               /* NULL is allowed */
/* The newest period of a name, and of a partition's topic. NULL: there is none. */
const struct name_period *topic_origins_named(const struct topic_origins *o, const char *name);
const struct name_period *topic_origins_of_group(const struct topic_origins *o, uint64_t raft_group);
bool topic_origins_is_unique(const struct topic_origins *o, const char *name); /* just one origin has ever had it */

/* @written_ms stands for the first failure of a report that has none yet. */
struct letter_topic letter_topic(const struct topic_origins *o, const struct letter *l, int64_t written_ms);

#endif
