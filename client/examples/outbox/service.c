/* A service that writes invoices. It never talks to the log. If it wrote to both, a crash in between would leave a row
 * without its event, or an event without its row. */
#include <inttypes.h>
#include <stdlib.h>

#include "client/examples/common/event.h"
#include "client/examples/common/loop.h"
#include "client/examples/common/postgres.h"
#include "client/examples/common/program.h"
#include "client/examples/outbox/outbox.h"

void setup_start(void)
{
    postgres_run("CREATE TABLE IF NOT EXISTS invoices (id text PRIMARY KEY, customer text, cents bigint);"
                 "CREATE TABLE IF NOT EXISTS outbox (id bigserial PRIMARY KEY, key text NOT NULL, event json NOT NULL);"
                 "DO $$ BEGIN CREATE PUBLICATION outbox FOR TABLE outbox WITH (publish = 'insert');"
                 "    EXCEPTION WHEN duplicate_object THEN NULL; END $$",
                 0, NULL);
    /* The slot must be there before the first event. PostgreSQL keeps for it all that the relay has not confirmed. */
    postgres_run("SELECT pg_create_logical_replication_slot('outbox', 'pgoutput')"
                 "    WHERE NOT EXISTS (SELECT FROM pg_replication_slots WHERE slot_name = 'outbox')",
                 0, NULL);
    loop_stop();
}

static void add_event(const char *type, const char *id, json_t *invoice)
{
    char *event = event_text(type, 1, id, invoice);

    postgres_run("INSERT INTO outbox (key, event) VALUES ($1, $2)", 2,
                 (const char *[]){text_of(invoice, "customer"), event});
    free(event);
}

static void write_invoice(void *arg);

static void end_transaction(void *arg)
{
    postgres_run(random_bits() % 20 == 0 ? "ROLLBACK" : "COMMIT", 0, NULL);
    loop_after(setting_number("every-ms"), write_invoice, NULL);
}

static void write_invoice(void *arg)
{
    int amount = 100 + (int)(random_bits() % 10000);
    char id[32], customer[16], cents[16];
    json_auto_t *invoice = NULL;

    snprintf(id, sizeof id, "inv_%016" PRIx64, random_bits());
    snprintf(customer, sizeof customer, "c%d", (int)(random_bits() % 100));
    snprintf(cents, sizeof cents, "%d", amount);
    invoice = json_pack("{ss si}", "customer", customer, "cents", amount);

    postgres_run("BEGIN", 0, NULL);
    postgres_run("INSERT INTO invoices VALUES ($1, $2, $3)", 3, (const char *[]){id, customer, cents});
    add_event("invoice.created", id, invoice);
    if (amount >= 9000) {
        add_event("invoice.needs_approval", id, invoice);
    }
    /* Real transactions sometimes take long, or fail. A slow one commits after others that have higher ids. */
    loop_after(random_bits() % 20 == 0 ? 100 : 0, end_transaction, NULL);
}

void service_start(void)
{
    write_invoice(NULL);
}
