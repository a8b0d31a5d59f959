/* Revenue and conversion in PostgreSQL: SELECT * FROM dashboard. It stores facts under a unique key and lets a view add
 * them up. "revenue = revenue + amount" would count each repeat. */
#include <stdlib.h>

#include "client/examples/common/postgres.h"
#include "client/examples/common/program.h"
#include "client/examples/common/reader.h"
#include "client/examples/payments/payment.h"

static json_t *batch;

static void on_event(struct event *e)
{
    if (*payment_kind(e) != '\0') {
        json_array_append_new(batch, json_pack("{ss ss sI ss sI}", "payment_id", e->correlation_id, "kind",
                                               payment_kind(e), "amount", number_of(e->data, "amount"), "currency",
                                               text_of(e->data, "currency"), "time_ms", e->time_ms));
    }
}

static void store(void)
{
    char *rows = must(json_dumps(batch, JSON_COMPACT));

    postgres_run("INSERT INTO facts SELECT * FROM json_populate_recordset(NULL::facts, $1) ON CONFLICT DO NOTHING", 1,
                 (const char *[]){rows});
    free(rows);
    json_array_clear(batch);
}

void dashboard_start(void)
{
    static struct reader reader = {.topics = {TOPIC_REQUESTS, TOPIC_RESULTS},
                                   .group = "dashboard",
                                   .every_ms = 200,
                                   .handle = on_event,
                                   .end = store};

    postgres_run("CREATE TABLE IF NOT EXISTS facts (payment_id text, kind text, amount bigint, currency text,"
                 "    time_ms bigint, PRIMARY KEY (payment_id, kind));"
                 "CREATE OR REPLACE VIEW dashboard AS SELECT currency,"
                 "    sum(CASE kind WHEN 'charged' THEN amount WHEN 'refunded' THEN -amount ELSE 0 END) AS revenue,"
                 "    round(100.0 * count(*) FILTER (WHERE kind = 'charged')"
                 "        / nullif(count(*) FILTER (WHERE kind = 'requested'), 0), 1) AS conversion_percent"
                 "    FROM facts GROUP BY currency",
                 0, NULL);
    batch = json_array();
    reader_start(&reader);
}
