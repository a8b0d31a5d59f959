/* Finds what the gateway did and nobody has told us. It publishes that as the normal event, with the normal id. If the
 * normal event is only late, the ledger's unique key takes the first of both. It opens the ledger read-only.
 *
 * What no event can mend becomes an alert for a person. After a restart it compares everything again. */
#include <stdio.h>

#include "client/examples/common/http.h"
#include "client/examples/common/loop.h"
#include "client/examples/common/program.h"
#include "client/examples/common/reader.h"
#include "client/examples/common/sql.h"
#include "client/examples/payments/payment.h"

#define EVERY_MS 500

static json_t *in_log;                     /* event ids */
static json_t *in_report;                  /* event ids */
static json_t *unsettled;                  /* event id -> entry of the report that was not found in the ledger yet */
static int64_t report_line;                /* the last one that was read */
static int64_t ledger_checked, ledger_end; /* rows of the ledger; the end is from before the report was fetched */
static int64_t published;

static void on_event(struct event *event)
{
    if (payment_is_ours(event->data)) {
        json_object_set_new(in_log, event->id, json_true());
    }
}

static void alert(const json_t *about, const char *problem)
{
    const char *id = text_of(about, "payment_id");
    json_auto_t *data = json_pack("{ss ss}", "payment_id", id, "problem", problem);

    say("%s: %s", id, problem);
    publish(&(struct draft){
        .topic = TOPIC_ALERTS, .key = id, .type = "reconciliation.mismatch", .correlation_id = id, .data = data});
}

/* The mistake: it corrects the ledger by itself, and at once. Then the normal event arrives, too. */
static void correct_directly(json_t *entry)
{
    sql_run("INSERT INTO entries VALUES (:payment_id, 'correction', 'gateway', :currency, :amount - :fee),"
            "    (:payment_id, 'correction', 'suspense', :currency, :fee - :amount)",
            "O", entry);
}

/* Returns true if the ledger has the entry. */
static bool settle(const char *id, json_t *entry)
{
    json_auto_t *row = sql_row("SELECT amount, fee FROM events WHERE payment_id = ? AND event_id = ?", "[ss]",
                               text_of(entry, "payment_id"), id);

    if (row != NULL) {
        if (number_of(row, "amount") != number_of(entry, "amount") ||
            number_of(row, "fee") != number_of(entry, "fee")) {
            alert(entry, "the ledger and the gateway have different amounts");
        }
        return true;
    }
    if (broken("reconcile") && same(result_type(entry), "payment.charged")) {
        correct_directly(entry);
        return true;
    }
    /* If it is young, the result is probably on its way. If the log has it, the ledger is only behind. */
    if (wall_ms() - number_of(entry, "decided_ms") >= setting_number("settlement-ms") &&
        json_object_get(in_log, id) == NULL) {
        result_publish(entry, NULL, NULL, NULL);
        json_object_set_new(in_log, id, json_true());
        published++;
    }
    return false;
}

/* The other direction. These rows are older than the report, so the report must have them. */
static void check_ledger(void)
{
    json_auto_t *rows = sql_rows("SELECT payment_id, event_id, currency FROM events"
                                 "    WHERE rowid > ? AND rowid <= ? AND kind IN ('charged', 'refunded')",
                                 "[II]", ledger_checked, ledger_end);

    for (size_t i = 0; i < json_array_size(rows); i++) {
        const json_t *row = json_array_get(rows, i);

        if (payment_is_ours(row) && json_object_get(in_report, text_of(row, "event_id")) == NULL) {
            alert(row, "the ledger has money that the gateway does not know");
        }
    }
    ledger_checked = ledger_end;
}

static void take_entry(json_t *entry)
{
    char id[ID_SIZE];

    report_line = number_of(entry, "line");
    if (result_type(entry) == NULL) {
        alert(entry, "the gateway has an entry that we did not ask for");
        return;
    }
    snprintf(id, sizeof id, "%s:%s", text_of(entry, "payment_id"), result_type(entry));
    if (json_object_get(in_report, id) != NULL) {
        alert(entry, "the gateway has booked this twice");
        return;
    }
    json_object_set_new(in_report, id, json_true());
    if (!settle(id, entry)) {
        json_object_set(unsettled, id, entry);
    }
}

static void fetch_report(void *arg);

static void on_report(void *arg, const struct reply *reply)
{
    json_t *entries = json_object_get(reply->body, "entries");
    bool more = json_is_true(json_object_get(reply->body, "more"));
    const char *id;
    json_t *entry;
    void *next;

    for (size_t i = 0; i < json_array_size(entries); i++) {
        take_entry(json_array_get(entries, i));
    }
    if (reply->status == 200 && json_is_array(entries) && !more) {
        json_object_foreach_safe (unsettled, next, id, entry) {
            if (settle(id, entry)) {
                json_object_del(unsettled, id);
            }
        }
        check_ledger();
    }
    loop_after(more ? 0 : EVERY_MS, fetch_report, NULL);
}

static void fetch_report(void *arg)
{
    json_auto_t *row = sql_row("SELECT max(rowid) AS last FROM events", NULL);
    char url[URL_SIZE];

    ledger_end = number_of(row, "last");
    snprintf(url, sizeof url, "%s/balance?after=%lld", setting("url"), (long long)report_line);
    http_call(&(struct call){.url = url, .timeout_ms = setting_number("timeout-ms"), .done = on_report});
}

static void get_status(struct request *request)
{
    http_answer(request, 200,
                json_pack("{sI si sI}", "lines", report_line, "unsettled", (int)json_object_size(unsettled),
                          "published", published));
}

void reconcile_start(void)
{
    static struct reader reader = {.topics = {TOPIC_RESULTS}, .every_ms = 200, .handle = on_event};
    static const struct route routes[] = {{"GET", "/status", get_status}, {0}};

    in_log = json_object();
    in_report = json_object();
    unsettled = json_object();
    sql_open("ledger.db", broken("reconcile") ? "" : NULL);
    reader_start(&reader);
    fetch_report(NULL);
    http_serve(routes);
}
