/* The account of a consumer group or share group (I18): where the records are that it has not finished, and which
 * warnings follow from that. The commands, the console, the metrics and the check all show this one result. Pure: the
 * caller passes in the measured partitions and the time. deploy/site/run/lag.md explains it to users. */
#ifndef CAIRN_SERVICE_ACCOUNT_H
#define CAIRN_SERVICE_ACCOUNT_H

#include "node/service/consumer/failure_trend.h"

struct service_lag_group;

/* Records that wait for something that does not happen. */
struct account_wait {
    int64_t records;
    int64_t age_ms;    /* the longest wait */
    struct uuid topic; /* in which that is */
};

struct group_account {
    int64_t unread;
    int64_t retrying;
    int64_t dead_letters;
    int64_t dropped; /* this and the next two: not acknowledged */
    int64_t lost;
    int64_t lost_letters;       /* part of @lost */
    int64_t rejected;           /* part of @dropped */
    int64_t letter_age_ms;      /* of the oldest open dead letter; -1: there is none */
    int64_t letter_loss_in_ms;  /* until retention may delete one; -1: it will not */
    int64_t letters_on_standby; /* part of @dead_letters; the mirror's source reports them */
    struct uuid letter_topic;   /* of the letter that retention deletes first, or else of the oldest */
    bool retry_topic_read;
    bool complete;                      /* all leaders have answered, and no topic is hidden */
    bool has_queues;                    /* it is a share group, or has topics for retries or dead letters */
    struct account_wait unread_retries; /* in GROUP.retry */
    struct account_wait unmoved;        /* the nodes should have moved them to another topic */
    struct account_wait unread_topic;   /* in a topic that the members can no longer read */
    int64_t unlisted_lost;              /* the part of @lost that is in no partition of the group's lag */
    struct uuid deleted_letters;        /* a topic with lost dead letters that can still be undeleted */
    unsigned uncounted;                 /* the alarms about losses whose number is not known */
    bool has_retry_commit;              /* the group has read GROUP.retry before, and may still do so */
    bool retries_expire;                /* retention will soon delete unread retries */
    bool on_standby;                    /* one of its topics follows a mirror */
    int64_t failures;                   /* records that wait for a retry, are open dead letters, or were ever dropped */
    /* from account_follow_trends() */
    int64_t failing_ms;           /* for how long many records have failed; -1: they do not */
    struct failure_trend failing; /* the trend with that time */
    /* from account_evaluate() */
    unsigned alarms;
    unsigned notes;
    enum lag_status status; /* the group's status is at least this */
};

/* Of a group with failures. Begins zeroed; free @items. */
struct account_trends {
    struct failure_trend *items;
    uint32_t n;
};

struct group_account account_of(const struct service_lag_group *group, const struct lag_group_history *g);
bool account_is_empty(const struct group_account *a);
struct failure_trend *account_trend_of(struct account_trends *t,
                                       const struct uuid *topic); /* adds it; NULL: out of memory */
/* @a is a new sample of @group, and complete. */
void account_follow_trends(struct account_trends *t, struct group_account *a, const struct service_lag_group *group,
                           const struct lag_group_sample *gs);
void account_evaluate(struct group_account *a, const struct lag_group_history *g, const struct lag_group_sample *gs);
/* Adds its alarms, status and losses to the verdict of the group's partitions. */
void account_add_to(const struct group_account *a, struct lag_verdict *v);

#endif
