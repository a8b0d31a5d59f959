/* Double-entry books in SQLite. Debits are positive and credits negative, so the entries of an event sum to 0.
 *
 * The event, its entries and the next offset are stored in one transaction. The ledger continues from its own offsets,
 * so an old backup or an empty file fills itself from the log. The group's offsets only show the lag. */
#include <stdio.h>

#include "client/examples/common/program.h"
#include "client/examples/common/reader.h"
#include "client/examples/common/sql.h"
#include "client/examples/payments/payment.h"

static struct reader reader;

static void enter(const struct event *e, const char *account, int64_t cents)
{
    sql_run("INSERT INTO entries VALUES (?, ?, ?, ?, ?)", "[ssssI]", e->correlation_id, payment_kind(e), account,
            text_of(e->data, "currency"), cents);
}

/* Each kind has entries of its own and needs no other. So "refunded" may come before "charged". */
static void book(const struct event *e, const char *kind)
{
    int64_t amount = number_of(e->data, "amount");
    int64_t fee = number_of(e->data, "fee");
    char merchant[ID_SIZE];
    bool is_new = sql_run("INSERT INTO events VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?) ON CONFLICT DO NOTHING", "[ssssiIIIs]",
                          e->correlation_id, kind, e->id, e->source, e->partition, e->offset, amount, fee,
                          text_of(e->data, "currency")) == 1;

    if (!is_new && !broken("ledger")) { /* the mistake: to believe that each offset once means each payment once */
        return;
    }
    snprintf(merchant, sizeof merchant, "merchant:%s", text_of(e->data, "merchant"));
    if (same(kind, "charged")) {
        enter(e, "gateway", amount - fee);
        enter(e, "fees", fee);
        enter(e, merchant, -amount);
    } else if (same(kind, "refunded")) {
        enter(e, "gateway", -amount);
        enter(e, merchant, amount);
    }
}

static void on_event(struct event *event)
{
    const char *kind = payment_kind(event);

    if (*kind != '\0') {
        book(event, kind);
    }
    sql_run("REPLACE INTO positions VALUES (?, ?)", "[iI]", event->partition, event->offset + 1);
}

static void on_assigned(const char *topic, int32_t partition)
{
    json_auto_t *row = sql_row("SELECT next_offset FROM positions WHERE source_partition = ?", "[i]", partition);
    struct cairn_error error;

    /* Without a row this is 0, not "earliest". If records have been deleted, the ledger must stop and say so. */
    cluster_check(cairn_consumer_seek(reader.consumer, topic, partition, number_of(row, "next_offset"), &error),
                  &error);
}

void ledger_start(void)
{
    sql_open("ledger.db",
             "CREATE TABLE IF NOT EXISTS events (payment_id TEXT, kind TEXT, event_id TEXT, source TEXT,"
             "    source_partition INT, source_offset INT, amount INT, fee INT, currency TEXT,"
             "    PRIMARY KEY (payment_id, kind)) STRICT;"
             "CREATE TABLE IF NOT EXISTS entries (payment_id TEXT, kind TEXT, account TEXT, currency TEXT,"
             "    cents INT) STRICT;"
             "CREATE TABLE IF NOT EXISTS positions (source_partition INTEGER PRIMARY KEY, next_offset INT) STRICT");
    reader = (struct reader){.topics = {TOPIC_RESULTS},
                             .group = "ledger",
                             .every_ms = 100,
                             .handle = on_event,
                             .begin = sql_begin,
                             .end = sql_commit,
                             .assigned = on_assigned};
    reader_start(&reader);
    say("ready");
}
