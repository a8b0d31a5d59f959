/* "SELECT ... WHERE id > last" loses events: a transaction takes its id early and may commit after higher ids were
 * read. Logical decoding gives whole transactions in commit order.
 *
 * The messages are in PostgreSQL's manual: "Streaming Replication Protocol", "Logical Replication Message Formats". */
#include <endian.h>
#include <libpq-fe.h>
#include <string.h>

#include "client/examples/common/program.h"
#include "client/examples/outbox/outbox.h"

static PGconn *db;
static char *message;
static size_t message_size, message_read;
static bool in_transaction;

static const char *take_bytes(size_t size)
{
    if (size > message_size - message_read) {
        die("a message of PostgreSQL is too short");
    }
    message_read += size;
    return message + message_read - size;
}

static uint64_t take_number(size_t size)
{
    const char *bytes = take_bytes(size);
    uint64_t number = 0;

    for (size_t i = 0; i < size; i++) {
        number = number << 8 | (unsigned char)bytes[i];
    }
    return number;
}

static const char *take_column(uint32_t *size)
{
    if (take_number(1) != 't') {
        die("a column of the outbox is NULL");
    }
    *size = (uint32_t)take_number(4);
    return take_bytes(*size);
}

static struct change decode(void)
{
    struct change change = {.kind = CHANGE_NONE};
    uint32_t id_size;

    if (take_number(1) == 'k') { /* keepalive */
        return (struct change){.kind = CHANGE_IDLE, .lsn = take_number(8)};
    }
    take_bytes(24); /* two LSNs and the time */
    switch (take_number(1)) {
    case 'B':
        in_transaction = true;
        break;
    case 'I':
        take_bytes(7); /* the table, 'N', the number of columns */
        take_column(&id_size);
        change.kind = CHANGE_ROW;
        change.key.bytes = take_column(&change.key.size);
        change.event.bytes = take_column(&change.event.size);
        break;
    case 'C':
        take_bytes(9); /* flags, and where the commit record begins; its end follows */
        change = (struct change){.kind = CHANGE_COMMIT, .lsn = take_number(8)};
        in_transaction = false;
        break;
    }
    return change;
}

static void disconnect(void)
{
    say("no changes from PostgreSQL: %s", PQerrorMessage(db));
    PQfinish(db);
    db = NULL;
    in_transaction = false;
}

static bool run(const char *command, ExecStatusType expected)
{
    PGresult *result = PQexec(db, command);
    bool ok = PQresultStatus(result) == expected;

    PQclear(result);
    return ok;
}

bool changes_open(uint64_t lsn)
{
    /* A slot has one reader. An older relay that hangs would keep it. */
    const char *evict =
        "SELECT pg_terminate_backend(active_pid, 1000) FROM pg_replication_slots WHERE slot_name = 'outbox'";
    char start[160];

    snprintf(start, sizeof start,
             "START_REPLICATION SLOT outbox LOGICAL %X/%X (proto_version '1', publication_names 'outbox')",
             (unsigned)(lsn >> 32), (unsigned)lsn);
    db = must(PQconnectdbParams((const char *[]){"dbname", "replication", NULL},
                                (const char *[]){setting("postgres"), "database", NULL}, 1));
    if (PQstatus(db) != CONNECTION_OK || !run(evict, PGRES_TUPLES_OK) || !run(start, PGRES_COPY_BOTH)) {
        disconnect();
        return false;
    }
    return true;
}

struct change changes_next(void)
{
    struct change change = {.kind = CHANGE_NONE};

    while (change.kind == CHANGE_NONE) {
        int size;

        PQfreemem(message);
        message = NULL;
        size = PQgetCopyData(db, &message, 1);
        if (size == 0) {
            size = PQconsumeInput(db) ? PQgetCopyData(db, &message, 1) : -1;
        }
        if (size == 0) {
            break;
        }
        if (size < 0) {
            PQclear(PQgetResult(db)); /* fetches the reason */
            disconnect();
            return (struct change){.kind = CHANGE_LOST};
        }
        message_size = (size_t)size;
        message_read = 0;
        change = decode();
    }
    return change;
}

bool changes_in_transaction(void)
{
    return in_transaction;
}

void changes_confirm(uint64_t lsn)
{
    uint64_t positions[] = {htobe64(lsn), htobe64(lsn), htobe64(lsn)}; /* written, flushed, applied */
    char status[34] = {'r'};

    memcpy(status + 1, positions, sizeof positions);
    if (PQputCopyData(db, status, sizeof status) != 1 || PQflush(db) != 0) {
        say("confirm to PostgreSQL: %s", PQerrorMessage(db)); /* changes_next() finds the connection broken */
    }
}
