/* cairnd key, and the keyring for the other commands that run without a node. */
#ifndef CAIRN_NODE_KEY_TOOL_H
#define CAIRN_NODE_KEY_TOOL_H

#include "node/service/keyring/keyring_file.h"

/* @argv begins with "key". Returns the exit status. */
int key_tool_main(int argc, char **argv);

/* Errors of these three, with @errmsg (ERRMSG_SIZE): ERR_CONFIG. None of them needs a file to be set. */
int key_tool_check_params(const struct keyring_params *params, char *errmsg) MUST_USE;
int key_tool_check_file(const char *path, char *errmsg) MUST_USE; /* does not ask Vault */
/* Runs the loop until all keys are unwrapped. Call keyring_file_free() in any case. */
int key_tool_load(struct keyring_file *k, struct env *env, const struct keyring_params *params, char *errmsg) MUST_USE;

#endif
