/* The keys of the DEK registry in Confluent's JSON, as clients send them and as a mirror's source returns them. */
#ifndef CAIRN_SERVICE_KEY_JSON_H
#define CAIRN_SERVICE_KEY_JSON_H

#include <jansson.h>

#include "node/fsm/schema/registry_keys.h"

struct parsed_key {
    RegistryKey key; /* it borrows from the JSON, and from this struct */
    char kms_props[REGISTRY_KEY_MAX_BYTES];
    char errmsg[ERRMSG_SIZE];
};

enum dek_algorithm dek_algorithm_named(const char *name); /* DEK_NO_ALGORITHM: there is no such one */

/* Reads a KEK if @kek is NULL, and otherwise its DEK for @subject. What Cairn must not or cannot keep, such as
 * credentials or an unwrapped key, is an error. With @is_copy it is left out instead. False: see out->errmsg. */
bool key_json_read(json_t *json, const char *kek, const char *subject, bool is_copy, struct parsed_key *out) MUST_USE;
json_t *key_json_write(const RegistryKey *key); /* NULL: out of memory */

#endif
