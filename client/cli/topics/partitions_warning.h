/* What more partitions mean for the keys of a topic, and for the groups that read it. */
#ifndef CAIRN_CLI_PARTITIONS_WARNING_H
#define CAIRN_CLI_PARTITIONS_WARNING_H

struct cli;

/* Prints warnings, also about what it could not check. It never fails the command. */
void partitions_warn(struct cli *cli, const char *topic);

#endif
