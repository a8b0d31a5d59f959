/* Each service runs as a process of its own. They keep their files in the working directory. */
#include "client/examples/common/program.h"
#include "client/examples/orders/order.h"

static const struct command commands[] = {
    {"checkout", checkout_start, "publish order.placed, and answer"},
    {"inventory", inventory_start, "reserve and release stock in inventory.db"},
    {"payment", payment_start, "ask the payment system for charges and refunds, and report the results"},
    {"notification", notification_start, "write messages for customers to notification.jsonl"},
    {"warehouse", warehouse_start, "ship confirmed orders, and list them in warehouse.jsonl"},
    {"analytics", analytics_start, "count sales in analytics.db"},
    {"coordinator", coordinator_start, "lead the orders whose flow is saga"},
    {"expiry", expiry_start, "cancel the orders whose flow is pay_later unless they are paid in time"},
    {"story", story_start, "serve a page for each order"},
    {"synchronous", synchronous_start, "the same checkout without the log, for comparison"},
    {0},
};

static struct setting settings[] = {
    {"bootstrap", "127.0.0.1:7400", "nodes of the cluster"},
    {"instance", "1", "a name for this copy of the service, the same after a restart"},
    {"listen", NULL, "checkout, story, synchronous: HOST:PORT for HTTP"},
    {"event-version", "1", "checkout: 2 adds the field channel to order.placed"},
    {"stock", "1000", "inventory, synchronous: how many of each article there are at first"},
    {"patience-ms", "30000", "coordinator: cancel an order if its charge has no outcome after this time"},
    {"pay-within-ms", "1800000", "expiry: cancel an order if it is not paid this long after its stock was reserved"},
    {"break", "", "expiry: build in a mistake: outcome or timer"},
    {"url", NULL, "synchronous: of the gateway"},
    {"calls-max", "200", "synchronous: the most calls to the gateway at once"},
    {"timeout-ms", "3000", "synchronous: how long a call may take, and how long an order may wait for its call"},
    {0},
};

int main(int argc, char **argv)
{
    return program_run(argv, commands, settings);
}
