/* The keys of encrypted runs, and the checks that every object has one of them, and that restore points say which. */
#ifndef CAIRN_SIM_ORACLE_ENCRYPTION_H
#define CAIRN_SIM_ORACLE_ENCRYPTION_H

#include "node/node.h"
#include "proto/bucket/point.h"
#include "proto/native/command.pb-c.h"
#include "tests/sim/oracle/oracle.h"
#include "tests/sim/world/bucket.h"

#define ORACLE_BUCKET_KEYS 3
#define ORACLE_KEY_SETTINGS 2

const struct keyring *oracle_keyring(void);
void oracle_give_keys(struct node *node, bool has_keys); /* all of them, or none */
/* The cluster configs that choose the @i-th key. */
void oracle_key_settings(size_t i, Cairn__Command__Setting *settings, Cairn__Command__Setting **pointers);

/* For the object with this @footer, which must be authentic if it is encrypted. */
struct cipher oracle_cipher(struct oracle *o, const struct encryption *encryption, const uint8_t *footer, size_t size);
/* In an encrypted run, not even an object that is never used may be plaintext. */
void oracle_encryption_check_stored(struct oracle *o, const struct sim_bucket_object *object);
/* A pack or a full copy that @point adds has that point's key, and a salt of its own. */
void oracle_encryption_check_new_object(struct oracle *o, const struct point *point,
                                        const struct encryption *encryption);
void oracle_encryption_check_listed(struct oracle *o, const struct point *point, const struct point_row *row,
                                    const struct key_id *key);

#endif
