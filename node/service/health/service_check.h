/* Finds what is wrong or soon will be, for "cairn cluster check". The command asks every node, and merges equal
 * findings. To add a check, write a function that calls check_add(), and list it in service_check.c. Hub thread. */
#ifndef CAIRN_SERVICE_CHECK_H
#define CAIRN_SERVICE_CHECK_H

#include "node/service/health/service_survey.h"

#define CHECK_FINDINGS_MAX 64 /* of one node; beyond that, the mildest are left out */
/* The fix for a Raft group without a leader whose replicas are running. */
#define CHECK_AWAIT_ELECTION                                                                                           \
    "wait for the election; if this lasts, check the CPU, disks and network of the nodes: cairn node list"

/* Wire values. */
enum check_severity {
    CHECK_NOTE = 1, /* good to know */
    CHECK_WARNING,  /* somebody has to act soon */
    CHECK_ERROR     /* clients are harmed now */
};

struct check_finding {
    enum check_severity severity;
    const char *code;
    char text[2 * ERRMSG_SIZE];
    char fix[2 * ERRMSG_SIZE];
    uint32_t partitions;                /* how many it concerns */
    uint32_t internal_partitions;       /* of these, the coordinators' */
    char names[METADATA_NAME_MAX + 16]; /* of the first ones, with blanks between them */
};

struct check {
    struct service *service;
    bool whole;                          /* this node also checks the whole cluster */
    const struct service_survey *survey; /* has the statistics of this node's shards */
    uint32_t n;
    struct check_finding findings[CHECK_FINDINGS_MAX + 1]; /* the last one takes what is left out */
};

/* @code is a static word for scripts, such as "node_down". @fix is the command that mends it. The text is a sentence
 * without its full stop; a local check names its node there. Returns the finding, or the equal one that was there. */
struct check_finding *check_add(struct check *c, enum check_severity severity, const char *code, const char *fix,
                                const char *format, ...) __attribute__((format(printf, 5, 6)));
void check_concerns(struct check_finding *f, const struct metadata_partition *p);

/* A local check of a room above this one. Its owner keeps it for as long as requests are served. */
struct check_hook {
    void (*run)(struct check_hook *hook, struct check *c);
    struct check_hook *next;
};
void service_on_check(struct service *s, struct check_hook *hook);

/* Runs the local checks, and with @whole those of the whole cluster. */
void service_check(const struct service_survey *survey, bool whole, struct check *c);

/* check_backup.c */
void check_backup(struct check *c);
void check_bucket_keys(struct check *c);
const char *check_missing_key_fix(const struct check *c);
void check_restore(struct check *c);
/* check_damage.c */
void check_damage(struct check *c);
/* check_deletions.c */
void check_deletions(struct check *c);
/* check_headroom.c */
void check_headroom(struct check *c);
/* check_holds.c */
void check_holds(struct check *c);
/* check_held_partitions.c */
void check_held_partitions(struct check *c);
/* check_listeners.c */
void check_listeners(struct check *c, uint32_t node);
/* check_schedules.c */
void check_schedules(struct check *c);
/* check_sick.c */
void check_conditions(struct check *c);
void check_own_condition(struct check *c);
/* check_skew.c */
bool check_skew_prepare(const struct service *s, struct cluster_log_ends *ask); /* false: there is nothing to ask */
void check_skew(struct check *c);
/* check_groups.c */
void check_groups(struct check *c);
/* check_identity.c */
void check_identity(struct check *c);
/* check_jobs.c */
void check_jobs(struct check *c);
/* check_mirrors.c */
struct Cairn__Native__DescribeMirrorsResponse;
/* service_mirror_describe() with the partitions of @survey. */
struct Cairn__Native__DescribeMirrorsResponse *survey_mirrors(const struct service_survey *survey, const char *name);
void check_mirrors(struct check *c);
/* check_nodes.c */
void check_logs(struct check *c);
void check_evacuation_room(struct check *c);
void check_programs(struct check *c);
void check_nodes(struct check *c);
const char *check_rebalance_fix(const struct check *c); /* a rebalance does harm while a node's rack is missing */
void check_metadata(struct check *c);
void check_metadata_copy(struct check *c);
/* check_ports.c */
void check_oauth_keys(struct check *c);
void check_oidc(struct check *c);
void check_ports(struct check *c);
/* check_refusals.c */
void check_refusals(struct check *c);
/* This node has refused a Kafka client because @what is too old. Does nothing on an I/O thread. */
void service_report_old_client(struct service *s, const struct service_context *ctx, const char *what);
/* check_throttle.c */
void check_throttle(struct check *c);
/* Writes the command that resets the throttles, as many as fit. False: none limits this node's repairs. */
bool check_throttle_fix(const struct check *c, char *fix, size_t size);
/* check_tier.c */
void check_tier(struct check *c);
/* check_queues.c */
void check_queues(struct check *c);
void check_retry_topics(struct check *c);
/* check_partitions.c */
void check_led_partitions(struct check *c);
void check_partitions(struct check *c);
void check_evenness(struct check *c);

#endif
