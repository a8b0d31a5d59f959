/* Reports customers with too many payments in a minute. It needs the payments of a customer in order, and gets them so
 * because the customer is the key. It uses the times of the events and never the clock, so a replay of six hours in a
 * second finds the same. */
#include "client/examples/common/program.h"
#include "client/examples/common/reader.h"
#include "client/examples/common/sql.h"
#include "client/examples/payments/payment.h"

#define A_DAY_MS 86400000

static void on_event(struct event *event)
{
    const char *customer = text_of(event->data, "customer");
    json_auto_t *window = NULL;
    char incident[ID_SIZE];

    if (!same(payment_kind(event), "requested")) {
        return;
    }
    /* A frontend's retry is not another payment. After a crash, the rows of later payments may be there already. */
    sql_run("INSERT OR IGNORE INTO seen VALUES (?, ?, ?)", "[ssI]", event->correlation_id, customer, event->time_ms);
    window = sql_row("SELECT this.customer, this.time_ms, count(*) AS payments FROM seen this JOIN seen earlier"
                     "    ON earlier.customer = this.customer AND earlier.rowid <= this.rowid"
                     "    AND earlier.time_ms > this.time_ms - 60000 WHERE this.payment_id = ?",
                     "[s]", event->correlation_id);
    if (number_of(window, "payments") <= setting_number("per-minute")) {
        return;
    }
    /* The id names the customer and the day, but not the rule. So a corrected rule causes no second e-mail. */
    snprintf(incident, sizeof incident, "%.70s:%lld", customer, (long long)(number_of(window, "time_ms") / A_DAY_MS));
    publish(&(struct draft){.topic = TOPIC_ALERTS,
                            .key = customer,
                            .type = "fraud.suspected",
                            .correlation_id = incident,
                            .data = window,
                            .cause = &event->trace});
}

void fraud_start(void)
{
    static struct reader reader = {
        .topics = {TOPIC_REQUESTS}, .every_ms = 200, .handle = on_event, .begin = sql_begin, .end = sql_commit};
    char path[ID_SIZE];

    reader.group = setting("group");
    snprintf(path, sizeof path, "%s.db", reader.group);
    sql_open(path, "CREATE TABLE IF NOT EXISTS seen (payment_id PRIMARY KEY, customer, time_ms);"
                   "CREATE INDEX IF NOT EXISTS by_customer ON seen (customer, time_ms)");
    reader_start(&reader);
}
