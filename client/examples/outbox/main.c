#include "client/examples/common/program.h"
#include "client/examples/outbox/outbox.h"

int main(int argc, char **argv)
{
    static const struct command commands[] = {
        {"setup", setup_start, "create the tables, the publication and the replication slot"},
        {"service", service_start, "write invoices, each with its events in one transaction"},
        {"relay", relay_start, "publish the events in commit order, each once"},
        {0},
    };
    static struct setting settings[] = {
        {"postgres", NULL, "a connection string for libpq; the server needs wal_level = logical"},
        {"bootstrap", "127.0.0.1:7400", "relay: nodes of the cluster"},
        {"every-ms", "10", "service: the pause between two invoices"},
        {0},
    };

    return program_run(argv, commands, settings);
}
