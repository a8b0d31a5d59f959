/* Decides the status of a consumer group in each partition, and which alarms it raises. Pure: the caller passes in
 * samples and the time. deploy/site/run/lag.md explains the rules to users.
 *
 * A group with a lag objective is watched: the age of its oldest unread record decides, and the rest explains why.
 * For other groups, the rules also go by how long that record has waited for running members. They do not
 * go by a window of commits, which fails on topics with little traffic (Burrow's issues 303 and 745). */
#ifndef CAIRN_SERVICE_LAG_RULES_H
#define CAIRN_SERVICE_LAG_RULES_H

#include <stdbool.h>
#include <stdint.h>

#define LAG_ALARM_FACTOR 5           /* an alarm needs this many times the tolerance, ... */
#define LAG_CAUTIOUS_FACTOR 60       /* ... or this many, until it is known how often the group commits */
#define LAG_COMMIT_INTERVALS 8       /* that are remembered */
#define LAG_COMMITS_TO_LEARN 3       /* after this many commits, their interval is known */
#define LAG_COMMIT_BURST_MS 1000     /* commits within this time count as one */
#define LAG_INTERVALS_ALLOWED 3      /* a group may be behind by this many of its commit intervals */
#define LAG_TREND_MS 30000           /* a trend is measured over at least this time */
#define LAG_RETRY_GAP_MAX_MS 3600000 /* so long after its last attempt, a loop is over */
#define LAG_SERVICE_HOURS 12         /* a group that has had members for so long is no batch job */
#define LAG_RISK_SHARE 3             /* at risk when less than a third of the record's age is left */

/* In order of severity: a group has the highest status of its partitions. X(NAME, the word in answers and metrics) */
#define LAG_STATUSES(X)                                                                                                \
    X(UNKNOWN, "unknown")               /* no leader has answered, or nothing is committed yet */                      \
    X(KEEPING_UP, "keeping_up")         /* within the tolerance, or at a constant distance */                          \
    X(WAITING, "waiting")               /* for an open transaction, and for longer than the tolerance */               \
    X(CATCHING_UP, "catching_up")       /* behind, and the lag shrinks or the group has just started */                \
    X(FALLING_BEHIND, "falling_behind") /* it moves, but too slowly */                                                 \
    X(FAILING, "failing")               /* of a whole group: its recent records wait for a retry (account.h) */        \
    X(STOPPED, "stopped")               /* there are unread records, and nobody reads them */                          \
    X(STALLED, "stalled")               /* members try, but the offset does not advance */

/* X(NAME, the code of the finding) */
#define LAG_ALARMS(X)                                                                                                  \
    X(LOST, "group_lost_records")                                                                                      \
    X(AT_RISK, "group_retention_risk")                                                                                 \
    X(STALLED, "group_stalled")                                                                                        \
    X(STOPPED, "group_stopped")                                                                                        \
    X(FALLING_BEHIND, "group_falling_behind")                                                                          \
    X(OBJECTIVE, "group_lag_objective")                                                                                \
    X(MISSING, "group_missing") /* only a note */                                                                      \
    /* The account raises the rest. */                                                                                 \
    X(FAILING, "group_failing")                                                                                        \
    X(RETRIES_UNREAD, "group_retries_unread")                                                                          \
    X(RETRIES_STOPPED, "group_retries_stopped")                                                                        \
    X(TOPIC_UNREAD, "group_topic_unread")                                                                              \
    X(DROPPED, "group_dropped_records")                                                                                \
    X(LETTERS_EXPIRING, "group_dead_letters_expiring")                                                                 \
    X(LETTERS_LOST, "group_dead_letters_lost")

#define X(NAME, word) LAG_##NAME,
enum lag_status { LAG_STATUSES(X) LAG_STATUS_COUNT };
#undef X
#define X(NAME, word) LAG_ALARM_##NAME,
enum lag_alarm { LAG_ALARMS(X) LAG_ALARM_COUNT };
#undef X
extern const char *const lag_status_words[LAG_STATUS_COUNT];
extern const char *const lag_alarm_codes[LAG_ALARM_COUNT];

/* Of one partition, or of several together. */
struct lag_verdict {
    enum lag_status status;
    unsigned alarms;      /* bits 1 << enum lag_alarm */
    unsigned notes;       /* the same for findings on which nobody must act */
    int64_t behind_ms;    /* the age of the oldest readable record that is unread */
    int64_t stalled_ms;   /* for how long; -1: it is not stalled */
    int64_t catch_up_ms;  /* of its slowest partition; see lag_catch_up_ms() */
    int64_t backlog;      /* the lag where it is behind, or has not committed yet */
    double shrink_per_ms; /* of @backlog */
    int64_t loss_in_ms;   /* until retention may delete an unread record; -1: it will not */
    int64_t lost;         /* records that were deleted unread, and are not acknowledged */
    bool lost_at_least;   /* the group may have missed more than @lost */
    bool incomplete;      /* a partition has no leader or is hidden, so nobody can say that the group keeps up */

    bool waits_for_transaction; /* the next records belong to an open transaction, or come after one */
};
#define LAG_VERDICT_NONE ((struct lag_verdict){.stalled_ms = -1, .catch_up_ms = -1, .loss_in_ms = -1})
void lag_verdict_add(struct lag_verdict *sum, const struct lag_verdict *v);
int64_t lag_catch_up_ms(const struct lag_verdict *v); /* -1: it is not catching up, or its speed is not known yet */

struct lag_group_sample {
    int64_t now_ms; /* monotonic */
    int64_t tolerance_ms;
    int64_t objective_ms;  /* 0: none */
    int64_t failed_max;    /* lag.max.failed.records; -1: none */
    uint32_t uptime_hours; /* as stored */
    bool share;
    bool has_members;
    bool not_ready;     /* its coordinator can assign nothing */
    bool commits_alone; /* its last commit came from a consumer that is no member */
    uint32_t n_members;
    uint32_t members_hash; /* of their ids, in any order */
    int64_t commit_stamp;  /* changes with each commit */
    int64_t inactive_ms;   /* since its last commit, or since its last member left */
};

/* What earlier samples have shown. Begins zeroed. */
struct lag_group_history {
    bool begun;
    int64_t commit_stamp;
    int64_t commit_seen_ms;
    uint32_t commits;                           /* samples that found a new commit */
    int64_t intervals_ms[LAG_COMMIT_INTERVALS]; /* how long records had waited for each of the last commits */
    /* from lag_note_commit(): samples are too far apart to count or to time frequent commits */
    uint32_t noted; /* up to LAG_COMMITS_TO_LEARN */
    int64_t counted_ms;
    int64_t noted_ms;
    int64_t longest_gap_ms; /* before a commit that no sample has seen yet; 0: there is none */
    bool had_members;
    int64_t members_since_ms; /* short gaps do not count */
    int64_t members_seen_ms;
    bool has_members; /* at the last sample */
    uint32_t n_members;
    uint32_t members_hash;
    int64_t active_ms; /* its last commit, or when its last member left */
    /* derived by lag_judge_group() */
    bool running;
    bool first_sample;
    bool members_came_and_left; /* between the last two samples */
    bool member_replaced;       /* the same; one that is killed stays a member until its session times out */
    bool needed;                /* it is watched, is running, or is a service that has stopped */
    int64_t allowed_ms;         /* a partition that is behind by more is not keeping up */
};

struct lag_sample {
    bool committed;
    bool subscribed;  /* false: the members no longer read this topic */
    bool watched;     /* the partition counts whatever the members do */
    bool of_retries;  /* it is in GROUP.retry or GROUP.failed */
    bool blocked;     /* watched, and @readable only after an open transaction has ended */
    bool held_by_key; /* watched, and the record at @offset waits for a failed one of its key */
    bool from_start;  /* not @committed, but the group is known to begin at the log start */
    bool one_short;   /* the committed offset is that of the partition's last record */
    bool readable;    /* some unread record can be read now */
    bool backs_off;   /* a share group's record waits for its next attempt, which holds the offset */
    int64_t offset;
    int64_t end_offset;
    int64_t lag;
    int64_t age_ms; /* of the batch at @offset */
    int64_t expires_in_ms;
    int64_t lost;
};

/* Consecutive attempts of a group that have not got it any further. */
struct lag_attempts {
    uint32_t count;
    int64_t since_ms; /* when the group last got further */
    int64_t last_ms;  /* when the last one ended */
    int64_t gap_ms;   /* between the last two */
};

/* Begins zeroed. */
struct lag_history {
    bool begun;
    bool waiting; /* a readable record waits */
    bool was_caught_up;
    bool reached_end; /* the group has committed past the last record */
    int64_t offset;   /* without a commit: the end of the partition at the first sample */
    int64_t waiting_since_ms;
    int64_t busy_until_ms; /* until then, its last commit shows that a member is working off a backlog here */
    int64_t caught_up_ms;  /* when nothing was unread last */
    /* The trend compares samples at which the offset had moved, so that it does not see the sawtooth of commits. */
    struct lag_mark {
        int64_t at_ms;
        int64_t offset;
        int64_t lag;
        int64_t age_ms;
    } mark;
    enum lag_status trend; /* LAG_UNKNOWN: none was measured yet */
    bool trend_settled;    /* it was measured over LAG_TREND_MS */
    double shrink_per_ms;
    /* A crash loop. A run lasts while the group has members that subscribe to the topic. */
    bool in_run;
    bool run_progressed; /* the offset has moved in this run, or nothing was unread */
    struct lag_attempts failed_runs;
    int64_t inherited_ms; /* of the present wait, this much had passed before the first sample */
    bool stall_inherited; /* the previous coordinator has warned about the present wait */
    /* Commits that go back and forth. */
    bool advanced; /* since the last rewind */
    int64_t peak;  /* the highest offset before one of @rewinds */
    struct lag_attempts rewinds;
};

void lag_note_commit(struct lag_group_history *g, int64_t now_ms);
/* Call it once for a sample, before the partitions. @waited_ms is the highest lag_waited_ms() of these. */
void lag_judge_group(struct lag_group_history *g, const struct lag_group_sample *gs, int64_t waited_ms);
int64_t lag_alarm_ms(const struct lag_group_history *g, const struct lag_group_sample *gs); /* before a warning */
uint32_t lag_uptime_hours(const struct lag_group_history *g); /* to be stored; at most LAG_SERVICE_HOURS */
int64_t lag_waited_ms(const struct lag_history *h, int64_t now_ms);
/* Before the first lag_judge() of a partition whose @offset the previous coordinator has reported as stalled. */
void lag_inherit_stall(struct lag_history *h, int64_t offset, int64_t stalled_ms, uint32_t failed_runs, int64_t now_ms);
/* After a sample: earlier coordinators have seen the group wait at @offset for @waited_ms, without a warning yet. */
void lag_inherit_wait(struct lag_history *h, int64_t offset, int64_t waited_ms, int64_t now_ms);
/* Leaves the verdict's losses to lag_add_loss(), which needs no answer of the partition's leader. */
struct lag_verdict lag_judge(const struct lag_group_history *g, const struct lag_group_sample *gs,
                             struct lag_history *h, const struct lag_sample *s);
/* Corrects @v for a partition whose member is busy with the backlog of another one. */
void lag_wait_for_turn(const struct lag_group_sample *gs, const struct lag_history *h, struct lag_verdict *v);
void lag_add_loss(const struct lag_group_history *g, const struct lag_history *h, const struct lag_sample *s,
                  struct lag_verdict *v);

#endif
