/* The books are the truth about the money. They do not protect a careless client: a second charge or refund of a
 * payment under another key is booked like the first. */
#include <stdlib.h>

#include "client/examples/common/program.h"
#include "client/examples/common/sql.h"
#include "client/examples/gateway/gateway.h"

#define PAGE_ENTRIES 200

void books_open(void)
{
    sql_open(setting("books"),
             "PRAGMA synchronous = OFF;" /* survives kill -9, which is all that happens to this gateway */
             "CREATE TABLE IF NOT EXISTS entries (id INTEGER PRIMARY KEY, kind, payment_id, amount, currency, fee,"
             "    status, outcome, decided_ms, line, request);" /* line: the place in the report; NULL while pending */
             "CREATE INDEX IF NOT EXISTS by_payment ON entries (payment_id);"
             "CREATE INDEX IF NOT EXISTS by_line ON entries (line);"
             "CREATE TABLE IF NOT EXISTS balance (currency PRIMARY KEY, charges, refunds, fees) WITHOUT ROWID;"
             "CREATE TABLE IF NOT EXISTS keys (key PRIMARY KEY, meaning, created_ms, status, answer) WITHOUT ROWID");
}

/* Turns a row into what clients see. They get their own request back in it. */
static json_t *shown(json_t *row)
{
    json_object_set_new(row, "request", json_loads(text_of(row, "request"), 0, NULL));
    json_object_del(row, "outcome");
    return row;
}

static json_t *all_shown(json_t *rows)
{
    for (size_t i = 0; i < json_array_size(rows); i++) {
        shown(json_array_get(rows, i));
    }
    return rows;
}

static json_t *decide(int64_t id)
{
    json_t *row;

    sql_run("UPDATE entries SET status = outcome, decided_ms = ?,"
            "    line = 1 + coalesce((SELECT max(line) FROM entries), 0),"
            "    fee = iif(kind = 'charge' AND outcome = 'succeeded', 30 + amount * 29 / 1000, 0) WHERE id = ?",
            "[II]", wall_ms(), id);
    row = sql_row("SELECT * FROM entries WHERE id = ?", "[I]", id);
    if (same(text_of(row, "status"), "succeeded")) {
        sql_run("INSERT OR IGNORE INTO balance VALUES (:currency, 0, 0, 0)", "O", row);
        sql_run("UPDATE balance SET charges = charges + :amount * (:kind = 'charge'), fees = fees + :fee,"
                "    refunds = refunds + :amount * (:kind = 'refund') WHERE currency = :currency",
                "O", row);
    }
    return shown(row);
}

json_t *books_add(const char *kind, json_t *request, const char *outcome, int64_t pending_ms)
{
    char *text = must(json_dumps(request, JSON_COMPACT));
    json_auto_t *row = NULL;

    sql_run("INSERT INTO entries VALUES (NULL, ?, ?, ?, ?, 0, 'pending', ?, ?, NULL, ?)", "[ssIssIs]", kind,
            text_of(request, "payment_id"), number_of(request, "amount"), text_of(request, "currency"), outcome,
            wall_ms() + pending_ms, text);
    free(text);
    row = sql_row("SELECT * FROM entries WHERE id = last_insert_rowid()", NULL);
    return pending_ms > 0 ? shown(json_incref(row)) : decide(number_of(row, "id"));
}

json_t *books_decide(int64_t now_ms)
{
    json_t *due = sql_rows("SELECT id FROM entries WHERE line IS NULL AND decided_ms <= ?", "[I]", now_ms);

    for (size_t i = 0; i < json_array_size(due); i++) {
        sql_begin();
        json_array_set_new(due, i, decide(number_of(json_array_get(due, i), "id")));
        sql_commit();
    }
    return due;
}

json_t *books_search(const char *kind, const char *payment_id)
{
    return all_shown(
        sql_rows("SELECT * FROM entries WHERE payment_id = ? AND kind = ? ORDER BY id", "[ss]", payment_id, kind));
}

bool books_refundable(json_t *request)
{
    json_auto_t *charge = sql_row("SELECT 1 FROM entries WHERE payment_id = :payment_id AND kind = 'charge'"
                                  "    AND status = 'succeeded' AND amount >= :amount AND currency = :currency",
                                  "O", request);

    return charge != NULL;
}

json_t *books_report(int64_t after)
{
    json_t *entries =
        all_shown(sql_rows("SELECT * FROM entries WHERE line > ? ORDER BY line LIMIT ?", "[Ii]", after, PAGE_ENTRIES));

    return json_pack("{so sb so}", "entries", entries, "more", json_array_size(entries) == PAGE_ENTRIES, "balance",
                     sql_rows("SELECT *, charges - refunds - fees AS net FROM balance", NULL));
}

json_t *books_counts(void)
{
    return sql_row("SELECT coalesce((SELECT max(line) FROM entries), 0) AS lines,"
                   "    (SELECT count(*) FROM entries WHERE line IS NULL) AS pending",
                   NULL);
}
