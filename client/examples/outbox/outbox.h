/* A service writes its row and its event in one PostgreSQL transaction. The relay brings the event to the log. */
#ifndef EXAMPLES_OUTBOX_H
#define EXAMPLES_OUTBOX_H

#include <stdbool.h>
#include <stdint.h>

#define TOPIC_EVENTS "outbox.events"
#define TOPIC_POSITION "outbox.position" /* one partition */

/* ---- changes.c: the committed rows of the outbox, in commit order, by logical decoding.
 * An LSN is a position in PostgreSQL's write-ahead log. */

struct change {
    enum { CHANGE_NONE, CHANGE_ROW, CHANGE_COMMIT, CHANGE_IDLE, CHANGE_LOST } kind;
    uint64_t lsn; /* COMMIT, IDLE: all transactions that committed before it have been given */
    struct {
        const char *bytes; /* valid until the next call; without a NUL */
        uint32_t size;
    } key, event; /* ROW */
};

/* Begins after the transaction that ended at @lsn. Returns false if it should be tried again later. */
bool changes_open(uint64_t lsn);
/* Never waits. After CHANGE_LOST the connection is closed. */
struct change changes_next(void);
/* True between a transaction's beginning and its commit. */
bool changes_in_transaction(void);
/* Lets PostgreSQL forget what is before @lsn. */
void changes_confirm(uint64_t lsn);

void setup_start(void);
void service_start(void);
void relay_start(void);

#endif
