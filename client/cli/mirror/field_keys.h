/* Compares the DEK registries of an old primary and of the cluster that was promoted. A forced promotion can miss the
 * newest keys, and producers then create others under the same names. Neither can be replaced.
 *
 * Functions that return int return EXIT_OK, or the exit code after they have printed the error. */
#ifndef CAIRN_CLI_MIRROR_FIELD_KEYS_H
#define CAIRN_CLI_MIRROR_FIELD_KEYS_H

#include <jansson.h>

#include "client/cli/cli.h"

enum { OLD_PRIMARY, PROMOTED, KEY_SIDES };

/* Zeroed: there are no keys. */
struct field_keys {
    struct cli *clusters[KEY_SIDES];
    json_t *keys[KEY_SIDES];
    json_t *missing;  /* the keys that only the old primary has */
    json_t *subjects; /* as keys, those with a conflicting DEK */
    bool kek_conflict;
};

/* Changes nothing, and names each conflict on stderr. Call field_keys_free() even if it fails. */
int field_keys_compare(struct field_keys *k, struct cli *old_primary, struct cli *promoted);
/* Fails, and says how to go on, if there are conflicts that @keep_both does not settle. */
int field_keys_check(const struct field_keys *k, bool keep_both);
/* Gives the promoted cluster the missing keys. The DEKs of subjects with a conflict are stored in both clusters, under
 * a new subject for each side. It can be repeated. */
int field_keys_copy(const struct field_keys *k);
void field_keys_free(struct field_keys *k);

/* Only warns if the promoted cluster could not decrypt the old primary's records. */
void field_keys_warn(struct cli *old_primary, struct cli *promoted);

#endif
