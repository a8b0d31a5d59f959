/* The transactions of a group member that commits its offsets only with them. It often aborts one and just goes on, so
 * the library must bring the input again. Records count as processed only in a transaction that it means to commit. */
#ifndef CAIRN_SIM_REAL_CLIENT_TRANSACTOR_H
#define CAIRN_SIM_REAL_CLIENT_TRANSACTOR_H

#include <stdint.h>

struct consumer;
struct group_ledger;
struct group_part;
struct real_driver;
struct transactor;
struct workload;

enum transactor_step {
    TRANSACTOR_WORKS,  /* the member may poll */
    TRANSACTOR_ENDS,   /* it waits for the end of the transaction */
    TRANSACTOR_ABORTED /* just now: it must drop the records of its last poll */
};

struct transactor *transactor_new(struct real_driver *d, struct workload *w, struct consumer *input,
                                  struct group_ledger *ledger, uint64_t member);
/* After the consumer was closed. NULL is allowed. */
void transactor_free(struct transactor *t);
/* The records [begin, end) are part of the transaction. */
void transactor_add(struct transactor *t, struct group_part *part, int64_t begin, int64_t end);
/* Begins to commit or to abort the transaction, if it has records. */
void transactor_end(struct transactor *t);
enum transactor_step transactor_tick(struct transactor *t);

#endif
