#include "client/examples/common/loop.h"
#include "client/examples/common/program.h"
#include "client/examples/gateway/gateway.h"

static void decide(void *arg)
{
    webhooks_decide(wall_ms());
    loop_after(100, decide, NULL);
}

static void serve(void)
{
    static const struct route routes[] = {
        {"POST", "/charges", post_charge}, {"POST", "/refunds", post_refund},
        {"GET", "/charges", get_charges},  {"GET", "/refunds", get_refunds},
        {"GET", "/balance", get_balance},  {"POST", "/control", faults_control},
        {"GET", "/status", faults_status}, {0},
    };

    books_open();
    faults_start();
    decide(NULL);
    http_serve(routes);
}

int main(int argc, char **argv)
{
    static const struct command commands[] = {{"serve", serve, "run a payment gateway that fails as real ones do"},
                                              {0}};
    static struct setting settings[] = {
        {"listen", "127.0.0.1:8100", "HOST:PORT of the API"},
        {"books", "gateway.db", "the SQLite file with charges, fees, refunds and keys"},
        {"webhook-url", "", "where webhooks go"},
        {"gateway-secret", NULL, "signs the webhooks"},
        {"seed", "1", "the same seed gives each payment the same failures"},
        {"faults", "1", "multiplies the share of failures; 0: only those that /control asks for"},
        {"limit", "500", "charges and refunds a second; every 10 s it changes, within 15 % of this"},
        {"latency-ms", "100", "how long a charge takes on average"},
        {"late-ms", "4000", "how long late answers take; late webhooks and pending charges take up to this"},
        {"key-ms", "60000", "when an idempotency key expires"},
        {0},
    };

    return program_run(argv, commands, settings);
}
