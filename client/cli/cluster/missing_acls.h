/* Prints the ACLs that requests were missing, as commands that grant them. */
#ifndef CAIRN_CLI_MISSING_ACLS_H
#define CAIRN_CLI_MISSING_ACLS_H

#include <cairn/access.h>
#include <stdio.h>

#include "client/cli/cli.h"

/* @missing is a result of cairn_admin_missing_acls(). */
void missing_acls_print(FILE *out, const struct cairn_access *missing);
/* After a denial: tells the user what to ask an administrator for. @words are the command's arguments. */
void missing_acls_explain(struct cli *cli, int n_words, char **words);

#endif
