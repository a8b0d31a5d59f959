/* Writes the committed records that only one side of a promoted mirror has, as lines of JSON. Functions that return int
 * return EXIT_OK, or the exit code after they have printed the error. */
#ifndef CAIRN_CLI_MIRROR_EXPORTER_H
#define CAIRN_CLI_MIRROR_EXPORTER_H

#include "client/cli/mirror/mirrors.h"

/* Set the members before @consumer, and zero the others. */
struct exporter {
    struct cli *reader;         /* the cluster whose records are written */
    bool from_source;           /* that is the mirror's source, and not the cluster that has the mirror */
    const MirrorStatus *mirror; /* the promoted one */
    FILE *out;
    bool (*wanted)(void *data, const struct cairn_record *record); /* NULL: all records are written */
    void *data;
    struct cairn_consumer *consumer;
    struct coded *coded;
    json_t *schemas;  /* for replay_schema_guid() */
    json_t *targets;  /* of the topics that were described; null: it is not a schedule topic */
    json_t *erasures; /* by topic: the reader's pending ones, as replay_erasure_times() */
    unsigned long long records;
    unsigned long long n_erased; /* records that are marked "may_be_erased" */
    bool incomplete;             /* retention has deleted some of the records */
    bool ended;                  /* @out has an error, or its reader has left */
};

/* @p describes the partition in the promoted cluster; NULL: the mirror has copied nothing of it. */
int exporter_partition(struct exporter *e, const char *topic, int32_t partition, const MirrorPartition *p);
void exporter_close(struct exporter *e); /* warns of the marked records */

const MirrorTopic *mirrors_find_topic(const MirrorStatus *m, const char *name); /* NULL: none, or @m is NULL */
bool mirrors_is_promoted(const MirrorTopic *topic);
int mirrors_cluster_id(struct cli *cli, char id[37]);

#endif
