#include "proto/schema/write_rules.h"

#include <stdio.h>
#include <string.h>

#include "proto/schema/encrypt_rules.h"
#include "proto/schema/json_exact.h"

static const char *text_of(const json_t *object, const char *key)
{
    const char *text = json_exact_string(json_object_get(object, key));

    return text != NULL ? text : "";
}

/* An imported rule is not checked, so one of any unknown mode counts, and one of any unknown kind is a transform. */
static enum write_rules kind_of(const json_t *rule)
{
    if (json_is_true(json_object_get(rule, "disabled")) || strcmp(text_of(rule, "mode"), "READ") == 0) {
        return WRITE_RULES_NONE;
    }
    return strcmp(text_of(rule, "kind"), "CONDITION") == 0 ? WRITE_RULES_CONDITION : WRITE_RULES_TRANSFORM;
}

enum write_rules write_rules_in_set(const json_t *rule_set, char why[WRITE_RULES_WHY_SIZE])
{
    const json_t *lists[] = {json_object_get(rule_set, "domainRules"), json_object_get(rule_set, "encodingRules")};
    enum write_rules found = WRITE_RULES_NONE;

    if (encrypt_rules_exist(rule_set)) {
        (void)snprintf(why, WRITE_RULES_WHY_SIZE,
                       "an encryption rule, and Cairn would write the record in clear text: produce it with a "
                       "serializer that supports field-level encryption");
        return WRITE_RULES_TRANSFORM;
    }
    if (strcmp(text_of(rule_set, "enableAt"), "NONE") == 0) {
        return WRITE_RULES_NONE;
    }
    for (size_t k = 0; k < sizeof lists / sizeof lists[0]; k++) {
        for (size_t i = 0; i < json_array_size(lists[k]); i++) {
            const json_t *rule = json_array_get(lists[k], i);

            if (kind_of(rule) > found) {
                found = kind_of(rule);
                (void)snprintf(why, WRITE_RULES_WHY_SIZE, "the %.30s rule \"%.60s\", which Cairn cannot run%s",
                               text_of(rule, "type"), text_of(rule, "name"),
                               found == WRITE_RULES_TRANSFORM ? ": produce the record with a serializer that does"
                                                              : "");
            }
        }
    }
    return found;
}

/* Errs towards true: the tag may stand anywhere in the text, or be hidden by an escape or by base64. */
static bool may_have_tag(const json_t *contract, const char *text, const json_t *tag)
{
    static const char plain[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-";
    const char *name = json_exact_string(tag);
    const char *path;
    json_t *tags;

    json_object_foreach (json_object_get(json_object_get(contract, "metadata"), "tags"), path, tags) {
        for (size_t i = 0; i < json_array_size(tags); i++) {
            if (json_equal(json_array_get(tags, i), tag)) {
                return true;
            }
        }
    }
    return name == NULL || name[strspn(name, plain)] != '\0' || strstr(text, name) != NULL ||
           strstr(text, "\\u") != NULL || strpbrk(text, "{\"") == NULL;
}

/* A rule without tags applies to every field. */
static bool covers_no_field(const json_t *contract, const char *text, const json_t *rule)
{
    const json_t *tags = json_object_get(rule, "tags");
    const char *type = text_of(rule, "type");

    for (size_t i = 0; i < json_array_size(tags); i++) {
        if (may_have_tag(contract, text, json_array_get(tags, i))) {
            return false;
        }
    }
    return json_array_size(tags) > 0 && (strcmp(type, "ENCRYPT") == 0 || strcmp(type, "CEL_FIELD") == 0);
}

static enum write_rules rules_apply(const json_t *contract, const char *text, char why[WRITE_RULES_WHY_SIZE])
{
    const json_t *all = json_object_get(contract, "ruleSet");
    json_t *rule_set = text != NULL ? json_deep_copy(all) : NULL;
    json_t *rules = json_object_get(rule_set, "domainRules");

    for (size_t i = json_array_size(rules); i > 0; i--) {
        if (covers_no_field(contract, text, json_array_get(rules, i - 1))) {
            (void)json_array_remove(rules, i - 1);
        }
    }
    enum write_rules found = write_rules_in_set(rule_set != NULL ? rule_set : all, why);
    json_decref(rule_set);
    return found;
}

enum write_rules write_rules_in_version(const json_t *version, char why[WRITE_RULES_WHY_SIZE])
{
    bool refers = json_array_size(json_object_get(version, "references")) > 0;

    return rules_apply(version, refers ? NULL : json_exact_string(json_object_get(version, "schema")), why);
}

enum write_rules write_rules_in_contract(const char *contract, const char *text, char why[WRITE_RULES_WHY_SIZE])
{
    if (strstr(contract, "\"ruleSet\"") == NULL) {
        return WRITE_RULES_NONE;
    }
    json_t *json = json_exact_load(contract, strlen(contract), JSON_ALLOW_NUL, NULL);
    if (json == NULL) {
        (void)snprintf(why, WRITE_RULES_WHY_SIZE, "rules that cannot be read, because memory is short");
        return WRITE_RULES_TRANSFORM;
    }
    enum write_rules found = rules_apply(json, text, why);
    json_decref(json);
    return found;
}
