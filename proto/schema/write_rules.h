/* The rules of a schema that a serializer runs on each record that it writes: encryption, CEL conditions, masks and so
 * on. Cairn runs none, so where it is the serializer, it must know what it would skip. */
#ifndef CAIRN_SCHEMA_WRITE_RULES_H
#define CAIRN_SCHEMA_WRITE_RULES_H

#include <jansson.h>
#include <stdbool.h>

#define WRITE_RULES_WHY_SIZE 200

/* In ascending order of the harm that skipping them does. */
enum write_rules {
    WRITE_RULES_NONE,
    WRITE_RULES_CONDITION, /* it only accepts or rejects a record */
    WRITE_RULES_TRANSFORM  /* it may change a record, as masks and encryption do */
};

/* The most harmful kind of rule in @rule_set. If there is one, @why names it, in words that follow "the schema has". */
enum write_rules write_rules_in_set(const json_t *rule_set, char why[WRITE_RULES_WHY_SIZE]);
/* The same for the JSON text with a schema's "metadata" and "ruleSet", or "". A transform if memory is short. Rules for
 * tags that no field has do not count, unless the schema's @text is NULL: it is not at hand, or refers to others. */
enum write_rules write_rules_in_contract(const char *contract, const char *text, char why[WRITE_RULES_WHY_SIZE]);
/* The same for a version in a response of the registry, or NULL. */
enum write_rules write_rules_in_version(const json_t *version, char why[WRITE_RULES_WHY_SIZE]);

#endif
