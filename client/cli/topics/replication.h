/* cairn topic alter --replicas: changes the replication factor of one topic, or of all. */
#ifndef CAIRN_CLI_REPLICATION_H
#define CAIRN_CLI_REPLICATION_H

#include "client/cli/cli.h"

struct replication_args {
    uint32_t replicas;
    bool force;
    bool wait;
    bool yes;
    bool dry_run;
};

/* Both return the exit code. Only the second prints which topics were altered. */
int replication_alter(struct cli *cli, const char *name, const struct replication_args *a);
int replication_alter_all(struct cli *cli, const struct replication_args *a);

#endif
