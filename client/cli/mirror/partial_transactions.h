/* Finds the transactions that a mirror copied for only some of their partitions.
 *
 * A log does not say which transaction a marker belongs to, only which producer. But a producer ends one transaction
 * before it begins the next. So a transaction that is missing in one partition can be present in another only if the
 * copy of that one has a commit marker of the same producer, written after the transaction began. */
#ifndef CAIRN_CLI_MIRROR_PARTIAL_TRANSACTIONS_H
#define CAIRN_CLI_MIRROR_PARTIAL_TRANSACTIONS_H

#include "client/cli/mirror/mirrors.h"
#include "proto/record/record_batch.h"

/* For each partition and producer, the first committed transaction that the promoted cluster lacks. Zero it first. */
struct missing_transactions {
    struct missing_transaction *items;
    size_t n;
    size_t capacity;
    bool out_of_memory;
};

/* Give it the source's committed batches that the promoted cluster lacks, one partition after the other. It borrows
 * @topic. */
void missing_transactions_add(struct missing_transactions *all, const char *topic, int32_t partition,
                              const struct record_batch_header *h);
/* Reads the ends of the copies in @promoted, the cluster that has @mirror, and names the transactions on stderr.
 * Returns EXIT_OK, or the exit code after it has printed the error. */
int partial_transactions_report(struct missing_transactions *all, struct cli *promoted, const MirrorStatus *mirror);
void missing_transactions_free(struct missing_transactions *all);

#endif
