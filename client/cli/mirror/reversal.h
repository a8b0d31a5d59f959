/* The steps that make a primary follow the cluster that takes over, for cairn mirror reverse and cairn mirror
 * switchover. The nodes' part is described in node/fsm/metadata/metadata_reverse.c.
 *
 * The clusters store how far it has come, so each step can be repeated. Nothing is replaced before the diverged records
 * of all topics are on disk. Functions that return int return EXIT_OK, or the exit code after they have printed the
 * error. */
#ifndef CAIRN_CLI_MIRROR_REVERSAL_H
#define CAIRN_CLI_MIRROR_REVERSAL_H

#include "client/cli/mirror/connection.h"
#include "client/cli/mirror/exporter.h"

#define REVERSAL_PATH_SIZE 4096
#define HISTORY_SUFFIX ".history"

typedef Cairn__Native__MirrorSwitchover MirrorSwitchover;

struct reverse_args {
    struct connection_args connection;
    const char *source;
    const char *source_profile;
    bool keep_both_keys;
    const char *save;
    bool cancel; /* the rest only for a switchover */
    bool force;
    bool strict;
    uint32_t max_pause_ms; /* 0: no limit */
};

/* clang-format off */
#define REVERSE_ARGS(source_help)                                                                                      \
    {"source", 0, ARG_TEXT, offsetof(struct reverse_args, source), "HOST:PORT[,..]", source_help},                     \
    {"source-profile", 0, ARG_TEXT, offsetof(struct reverse_args, source_profile), "NAME|FILE",                        \
     "the same, with a profile"},                                                                                      \
    {"from", 0, ARG_TEXT, offsetof(struct reverse_args, connection.from), "HOST:PORT[,..]",                            \
     "its Kafka listeners, unless the mirror NAME exists"},                                                            \
    {"source-config", 0, ARG_TEXT, offsetof(struct reverse_args, connection.file), "FILE",                             \
     "a Kafka client's .properties file for them: addresses, TLS and SASL"},                                           \
    {"registry", 0, ARG_TEXT, offsetof(struct reverse_args, connection.registry), "URL",                               \
     "its schema registry, if that is not the HTTP port that it names itself"},                                        \
    {"keep-both-keys", 0, ARG_FLAG, offsetof(struct reverse_args, keep_both_keys), NULL,                               \
     "if the clusters' keys of encrypted fields conflict, copy them to new subjects and go on"},                       \
    {"save", 0, ARG_TEXT, offsetof(struct reverse_args, save), "FILE",                                                 \
     "a file for the records that only this cluster has (NAME-diverged-TIME.jsonl)"}
/* clang-format on */

struct reversed_topic {
    const MirrorTopic *copy; /* in the promoted cluster */
    uint8_t id[CAIRN_ID_SIZE];
    uint8_t copy_id[CAIRN_ID_SIZE];
    bool recreated; /* here, since it was copied */
    bool is_protected;
    uint32_t *replaced; /* the partitions that have diverged, or lack older records */
    size_t n_replaced;
};

struct reversal {
    struct cli *cli;
    struct cli source; /* the promoted cluster */
    struct reverse_args args;
    const char *name;
    Cairn__Native__DescribeMirrorsResponse *there; /* the source's mirrors */
    MirrorStatus *old;                             /* the one that copied this cluster; the caller chooses it */
    Cairn__Native__DescribeMirrorsResponse *here;
    struct reversed_topic *topics; /* that are still to be reversed */
    size_t n_topics;
    size_t n_kept; /* partitions */
    size_t n_diverged;
    size_t n_lacking; /* they have not diverged, but lack older records */
    char path[REVERSAL_PATH_SIZE];
    char history_path[REVERSAL_PATH_SIZE + sizeof HISTORY_SUFFIX];
    unsigned long long n_saved;
    unsigned long long n_history;
    bool incomplete; /* retention had deleted diverged records before they were saved */
    bool copies;     /* some topic is reversed, so the reversal cannot be given up any more */
};

int reversal_open_source(struct reversal *r);
void reversal_close(struct reversal *r);
/* Reads @there if the source is open, and then @here. It resets @old. */
int reversal_describe(struct reversal *r);
const MirrorStatus *reversal_mirror(const struct reversal *r); /* the new one. NULL: it does not exist */
bool reversal_has_topics_in(const struct reversal *r, enum mirror_promotion promotion);
bool reversal_is_fenced(const MirrorTopic *here); /* its partitions' ends cannot move any more */
bool reversal_has_diverged(const struct reversal *r, const struct reversed_topic *t, uint32_t partition);
int reversal_check_source(struct reversal *r, const char *cluster_id);
int reversal_refuse_protected(const struct reversed_topic *t);

/* Before the promotion: create the new mirror, paused; make the topics refuse producers, without waiting. */
int reversal_begin_switchover(struct reversal *r, MirrorSwitchover *switchover);
int reversal_fence(struct reversal *r);
/* After it: create the new mirror unless it exists, and add the topics that were not copied to the array @left_out,
 * which may be NULL; then fence, save, replace, and delete the old mirror. */
int reversal_prepare(struct reversal *r, json_t *left_out);
int reversal_finish(struct reversal *r);

/* prerequisites.c. Each fails if something is missing, and changes nothing. */
/* Those of the command's users in both clusters. @switchover is NULL for a reversal. */
int prerequisites_check_rights(struct reversal *r, const MirrorSwitchover *switchover);
int prerequisites_check_diverged(const struct reversal *r); /* such records can be saved and replaced */
/* Says why the partitions of @topic could not be fenced, and returns the exit code. */
int prerequisites_explain_wait(const struct reversal *r, const char *topic);
int prerequisites_check_mirror(const struct reversal *r, const Cairn__Native__CheckMirrorResponse *seen);
/* Adds the schemas, ACLs and members of roles that only this cluster has to @missing, in words, as keys. The value is
 * false for a subject that is not named after a mirrored topic. */
int prerequisites_find_missing(struct reversal *r, json_t *missing);

/* missing_records.c: sets @missing for each of @n partitions in which the log of @other starts after records that
 * @holder still retains, or that one of its groups has not read. */
int missing_records_find(struct cli *holder, struct cli *other, const char *topic, bool *missing, size_t n);

#endif
