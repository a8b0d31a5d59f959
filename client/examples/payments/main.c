/* Each service runs as a process of its own. They keep their files in the working directory. */
#include "client/examples/common/program.h"
#include "client/examples/payments/payment.h"

static const struct command commands[] = {
    {"api", api_start, "accept payments, refunds and the gateways' webhooks"},
    {"adapter", adapter_start, "charge and refund at one gateway"},
    {"ledger", ledger_start, "book the results in ledger.db"},
    {"reconcile", reconcile_start, "compare ledger, log and the report of one gateway"},
    {"email", email_start, "write receipts and warnings to email.jsonl"},
    {"push", push_start, "write push messages to push.jsonl"},
    {"fraud", fraud_start, "report customers with too many payments in a minute"},
    {"webhooks", webhooks_start, "send signed results to the merchants"},
    {"audit", audit_start, "copy all requests, results and alerts to audit.jsonl"},
    {"dashboard", dashboard_start, "keep revenue and conversion in PostgreSQL"},
    {"subscriptions", subscriptions_start, "ask for the payment of each subscription and month"},
    {0},
};

static struct setting settings[] = {
    {"bootstrap", "127.0.0.1:7400", "nodes of the cluster"},
    {"instance", "1", "a name for this copy of the service, the same after a restart"},
    {"listen", NULL, "api, adapter, reconcile: HOST:PORT for HTTP"},
    {"gateway", "eu", "adapter, reconcile: us for USD, eu for all other currencies"},
    {"url", NULL, "adapter, reconcile: of the gateway; webhooks: of the merchants; subscriptions: of the API"},
    {"gateway-secret", NULL, "api: the gateways sign their webhooks with it"},
    {"webhook-secret", NULL, "webhooks: each merchant's secret is made from it"},
    {"timeout-ms", "3000", "how long an HTTP call may take"},
    {"retry-ms", "100", "adapter: the pause when the gateway is busy and names none"},
    {"key-ms", "60000", "adapter: how long the gateway remembers a key"},
    {"calls-max", "200", "adapter: the most calls at once"},
    {"settlement-ms", "5000", "reconcile: skip what is younger than this"},
    {"group", "fraud", "fraud: the consumer group, and the name of its database"},
    {"per-minute", "20", "fraud: more payments of a customer than this are suspicious"},
    {"postgres", NULL, "dashboard: a connection string for libpq"},
    {"break", "", "build in a mistake: key, commit, ledger or reconcile"},
    {0},
};

int main(int argc, char **argv)
{
    return program_run(argv, commands, settings);
}
