/* The demands of JSON Schema's keywords, except those that give schemas to properties and items. */
#include "proto/schema/json_compare_internal.h"

#include <cmath>
#include <cstring>

#include "proto/schema/json_validate_values.h"

namespace json_comparison
{
namespace
{

struct Keyword;

/* One keyword of the reader. */
struct Check {
    Comparison &c;
    const Subschema &r;
    const Subschema &w;
    const Keyword &keyword;
    const json_t *value;

    bool demand(const Test &met_by) const;
};

struct Keyword {
    const char *name;
    unsigned types; /* that it applies to */
    bool (*fits)(const Check &k);
    const char *rule = nullptr; /* of a limit */
};

bool Check::demand(const Test &met_by) const
{
    return c.guarantees(w, {keyword.types, keyword.name, nullptr, met_by});
}

/* For a keyword whose effect cannot be compared. */
bool is_unchanged(const Check &k)
{
    return k.demand([&](const Subschema &w) {
        return k.c.equal(k.value, w.get(k.keyword.name)) || k.c.complain_changed(k.keyword.name);
    });
}

bool format_fits(const Check &k)
{
    return json_values::format_parts(k.value) == 0 || is_unchanged(k);
}

/* The supported drafts have dropped these keywords. */
bool draft_3_fits(const Check &k)
{
    return k.r.draft >= 0 || is_unchanged(k);
}

/* ---- values ---- */

bool allows(Comparison &c, const Subschema &s, const char *keyword, const json_t *value)
{
    return strcmp(keyword, "const") == 0 ? c.equal(s.get(keyword), value) : c.lists(s.get(keyword), value);
}

/* "const" or "enum". NULL: @s has neither. */
const char *value_keyword(const Subschema &s)
{
    if (s.get("const") != nullptr) {
        return "const";
    }
    return json_is_array(s.get("enum")) ? "enum" : nullptr;
}

template <typename F> bool each_value(Comparison &c, const Subschema &s, F test)
{
    const json_t *values = s.get("enum");
    if (s.get("const") != nullptr) {
        return test(s.get("const"));
    }
    return c.each(json_array_size(values), [&](size_t i) { return test(json_array_get(values, i)); });
}

bool values_fit(const Check &k)
{
    return k.demand([&](const Subschema &w) {
        if (value_keyword(w) == nullptr) {
            return k.c.complain("ENUM_ARRAY_ADDED", "", "may have other values than those of \"enum\". Leave it out");
        }
        return each_value(k.c, w, [&](const json_t *value) {
            bool is_possible =
                !json_is_array(w.get("enum")) || w.get("const") == nullptr || allows(k.c, w, "enum", value);
            if (!is_possible || allows(k.c, k.r, k.keyword.name, value)) {
                return true;
            }
            std::string text = k.c.is_quiet() ? "" : json_values::shown(value);
            return k.c.complain("ENUM_ARRAY_NARROWED", "",
                                "may have the value " + text + ", which \"enum\" lacks. Keep it");
        });
    });
}

bool types_fit(Comparison &c, const Subschema &r, const Subschema &writer)
{
    unsigned refused = T_ALL & ~r.declared_types();
    auto complain = [&](const Subschema &w) {
        if (json_is_false(r.json)) {
            return c.complain("PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL", "",
                              "may have a value here, and the schema allows none. Keep the old definition");
        }
        return c.complain("TYPE_NARROWED", "",
                          std::string("may have the type ") + type_name(w.types & refused) +
                              " here, which \"type\" does not allow. Keep it");
    };
    c.spend(json_array_size(r.get("type")));
    return refused == 0 || c.guarantees(writer, {refused, "type", nullptr, complain});
}

/* Whether no value fits both: by their types, their lists of values, or a required property that tells them apart. */
bool are_disjoint(Comparison &c, const Subschema &a, const Subschema &b)
{
    auto deeper = c.descend();
    if (a.only_reference) {
        return are_disjoint(c, c.target(a, "$ref"), b);
    }
    if (b.only_reference) {
        return are_disjoint(c, a, c.target(b, "$ref"));
    }
    for (const Subschema *s : {&a, &b}) {
        c.spend(json_array_size(s->get("enum")) + json_array_size(s->get("type")));
    }
    unsigned common = a.possible_types() & b.possible_types();
    if (common == 0) {
        return true;
    }
    if (value_keyword(a) != nullptr && value_keyword(b) != nullptr) {
        return each_value(c, a, [&](const json_t *value) { return !allows(c, b, value_keyword(b), value); });
    }
    const json_t *required = a.get("required");
    for (size_t i = 0; common == T_OBJECT && i < json_array_size(required); i++) {
        const char *name = json_exact_string(json_array_get(required, i));
        Subschema in_a = a.member(json_object_get(a.get("properties"), name));
        Subschema in_b = b.member(json_object_get(b.get("properties"), name));
        c.spend(5 + json_string_length(json_array_get(required, i)) / 16);
        if (value_keyword(in_a) != nullptr && are_disjoint(c, in_a, in_b)) {
            return true;
        }
    }
    return false;
}

/* ---- limits ---- */

/* Negative if @a allows less than @b. */
int compare_limits(Comparison &c, const json_t *a, const json_t *b, bool is_upper)
{
    c.spend(10 + (json_string_length(a) + json_string_length(b)) / 16); /* the digits of big numbers */
    return is_upper ? json_number_compare(a, b) : json_number_compare(b, a);
}

bool complain_stricter(const Check &k)
{
    return k.c.complain(k.keyword.rule, std::string("\"") + k.keyword.name + "\" is stricter than what ",
                        "may have. Leave it as it was");
}

bool count_fits(const Check &k)
{
    bool is_upper = strncmp(k.keyword.name, "max", 3) == 0;
    if (!json_exact_is_number(k.value)) {
        return is_unchanged(k);
    }
    return k.demand([&](const Subschema &w) {
        const json_t *other = w.get(k.keyword.name);
        return (json_exact_is_number(other) && compare_limits(k.c, other, k.value, is_upper) <= 0) ||
               complain_stricter(k);
    });
}

/* In draft 4, the exclusive keyword is a boolean that changes the meaning of the inclusive one. */
bool bound_fits(const Check &k)
{
    bool is_upper = strstr(k.keyword.name, "aximum") != nullptr;
    const char *inclusive = is_upper ? "maximum" : "minimum";
    const char *exclusive = is_upper ? "exclusiveMaximum" : "exclusiveMinimum";
    bool excludes = strcmp(k.keyword.name, exclusive) == 0;
    const json_t *bound = json_is_true(k.value) ? k.r.get(inclusive) : k.value;

    if (!json_exact_is_number(bound)) {
        return json_is_boolean(k.value) || is_unchanged(k);
    }
    return k.demand([&](const Subschema &w) {
        auto is_within = [&](const json_t *other, bool other_excludes) {
            int margin = excludes && !other_excludes ? 0 : 1;
            return json_exact_is_number(other) && compare_limits(k.c, other, bound, is_upper) < margin;
        };
        return is_within(w.get(inclusive), json_is_true(w.get(exclusive))) || is_within(w.get(exclusive), true) ||
               complain_stricter(k);
    });
}

bool multiple_fits(const Check &k)
{
    if (!json_number_is_positive(k.value)) {
        return is_unchanged(k);
    }
    return k.demand([&](const Subschema &w) {
        const json_t *other = w.get("multipleOf");
        if (!json_number_is_positive(other)) {
            return complain_stricter(k);
        }
        k.c.spend(20 + json_number_division_cost(other, k.value) / 4);
        return json_number_is_multiple(other, k.value) || complain_stricter(k);
    });
}

/* ---- arrays and objects ---- */

bool unique_fits(const Check &k)
{
    return !json_is_true(k.value) || k.demand([&](const Subschema &w) {
        return json_is_true(w.get("uniqueItems")) ||
               k.c.complain("UNIQUE_ITEMS_ADDED", "", "may have items twice. Leave out \"uniqueItems\"");
    });
}

double count_or(const json_t *count, double absent)
{
    return json_exact_is_number(count) ? json_number_nearest(count) : absent;
}

bool contains_fits(const Check &k)
{
    Subschema wanted = k.r.member(k.value);
    double least = count_or(k.r.get("minContains"), 1);
    double most = count_or(k.r.get("maxContains"), HUGE_VAL);

    return k.demand([&](const Subschema &w) {
        Subschema other = w.member(w.get("contains"));
        if (least > 0 && (other.json == nullptr || !k.c.accepts_exactly(wanted, other))) {
            return k.c.complain_changed("contains");
        }
        if (least > count_or(w.get("minContains"), 1)) {
            return k.c.complain_changed("minContains");
        }
        if (most < HUGE_VAL && (other.json == nullptr || most < count_or(w.get("maxContains"), HUGE_VAL))) {
            return k.c.complain_changed("maxContains");
        }
        return most == HUGE_VAL || k.c.accepts_exactly(other, wanted) || k.c.complain_changed("contains");
    });
}

bool names_fit(const Check &k)
{
    return k.demand([&](const Subschema &w) {
        Subschema other = w.member(w.get("propertyNames"));
        other.types = T_STRING;
        return k.c.accepts_exactly(k.r.member(k.value), other) || k.c.complain_changed("propertyNames");
    });
}

/* Confluent's rules let a property with a default become required. */
bool required_fits(const Check &k)
{
    if (!json_is_array(k.value)) {
        return json_is_false(k.value) || is_unchanged(k);
    }
    return k.c.each(json_array_size(k.value), [&](size_t i) {
        const json_t *name = json_array_get(k.value, i);
        const json_t *property = json_object_get(k.r.get("properties"), json_exact_string(name));
        k.c.spend(json_string_length(name) / 16);
        if (json_exact_string(name) == nullptr || (!k.c.exact && json_object_get(property, "default") != nullptr)) {
            return true;
        }
        return k.c.at(".", json_exact_string(name), [&] {
            return k.demand([&](const Subschema &w) {
                return k.c.lists(w.get("required"), name) ||
                       k.c.complain("REQUIRED_ATTRIBUTE_ADDED", "",
                                    "may lack this property. Do not require it, or give it a \"default\"");
            });
        });
    });
}

/* Whether the objects of @w that have the property @name fulfil @wanted, which is a list of names or a schema. */
bool dependency_is_met(const Check &k, const Subschema &w, const char *name, const json_t *wanted)
{
    for (const char *keyword : {"dependencies", "dependentRequired", "dependentSchemas"}) {
        const json_t *other = json_object_get(w.get(keyword), name);
        auto is_listed = [&](size_t i) {
            return k.c.lists(other, json_array_get(wanted, i)) ||
                   k.c.lists(w.get("required"), json_array_get(wanted, i));
        };
        if (json_is_array(wanted) ? k.c.each(json_array_size(wanted), is_listed)
                                  : other != nullptr && k.c.accepts(k.r.part(wanted), w.part(other))) {
            return true;
        }
    }
    return false;
}

bool dependencies_fit(const Check &k)
{
    return k.c.each_member(k.value, [&](const char *name, const json_t *wanted) {
        return k.demand([&](const Subschema &w) {
            return k.c.quietly([&] { return dependency_is_met(k, w, name, wanted); }) ||
                   k.c.complain_changed(k.keyword.name);
        });
    });
}

/* ---- combinations ---- */

bool not_fits(const Check &k)
{
    return k.demand([&](const Subschema &w) {
        Subschema refused = k.r.part(k.value);
        refused.types = w.types;
        return (w.get("not") != nullptr && k.c.accepts_exactly(w.part(w.get("not")), refused)) ||
               k.c.quietly([&] { return are_disjoint(k.c, w, refused); }) || k.c.complain_changed("not");
    });
}

/* "then" or "else". The writer's branch must apply to every value that the reader's applies to. */
bool branch_fits(const Check &k)
{
    Subschema condition = k.r.part(k.r.get("if"));
    Subschema branch = k.r.part(k.value);
    bool is_then = strcmp(k.keyword.name, "then") == 0;

    if (condition.json == nullptr || branch.allows_anything()) {
        return true;
    }
    auto same_branch_fits = [&](const Subschema &w) {
        Subschema other = w.part(w.get("if"));
        if (other.json == nullptr ||
            !(is_then ? k.c.accepts_exactly(other, condition) : k.c.accepts_exactly(condition, other))) {
            return k.c.complain_changed("if");
        }
        return k.c.accepts(branch, w.part(w.get(k.keyword.name)));
    };
    return k.c.quietly([&] {
        return k.demand(same_branch_fits) || (is_then && are_disjoint(k.c, k.w, condition)) || k.c.accepts(branch, k.w);
    }) || (!k.c.is_quiet() && k.demand(same_branch_fits));
}

bool all_fit(const Check &k)
{
    return k.c.each(json_array_size(k.value),
                    [&](size_t i) { return k.c.accepts(k.r.part(json_array_get(k.value, i)), k.w); });
}

bool any_fits(const Check &k)
{
    size_t n = json_array_size(k.value);
    size_t last = 0; /* alternatives mostly keep their order, so the search goes on from the last match */
    auto is_accepted = [&](const Subschema &w) {
        for (size_t i = 0; i < n; i++) {
            if (k.c.accepts(k.r.part(json_array_get(k.value, (last + i) % n)), w)) {
                last = (last + i) % n;
                return true;
            }
        }
        return false;
    };
    auto each_type_is_accepted = [&](const Subschema &w) {
        Subschema one = w;
        for (one.types = 1; one.types < T_ALL; one.types <<= 1) {
            if (one.types == w.types || ((one.types & w.types) != 0 && !is_accepted(one))) {
                return false;
            }
        }
        return true;
    };
    auto met_by = [&](const Subschema &w) {
        return k.c.quietly([&] { return is_accepted(w) || each_type_is_accepted(w); }) ||
               k.c.complain("SUM_TYPE_NARROWED", "",
                            "may have a value here that none of the alternatives accepts. Keep the old alternatives");
    };
    return n == 0 || k.c.guarantees(k.w, {T_ALL, "anyOf", nullptr, met_by});
}

bool alternatives_are_disjoint(const Check &k)
{
    return k.c.each(json_array_size(k.value), [&](size_t i) {
        return k.c.each(i, [&](size_t j) {
            return are_disjoint(k.c, k.r.part(json_array_get(k.value, i)), k.r.part(json_array_get(k.value, j)));
        });
    });
}

/* Confluent's rules let "oneOf" gain or widen alternatives even if a value then matches two, but not replace "anyOf".
 */
bool one_fits(const Check &k)
{
    auto has_same_alternatives = [&](const Subschema &w) {
        const json_t *others = w.get("oneOf");
        return json_array_size(others) == json_array_size(k.value) && k.c.each(json_array_size(others), [&](size_t i) {
            Subschema a = k.r.part(json_array_get(k.value, i));
            Subschema b = w.part(json_array_get(others, i));
            return k.c.accepts_exactly(a, b) && k.c.accepts_exactly(b, a);
        });
    };
    bool replaces_any = json_array_size(k.w.get("anyOf")) > 1 && k.w.get("oneOf") == nullptr;

    if (!k.c.exact && !replaces_any) {
        return any_fits(k);
    }
    if (k.c.quietly([&] { return k.demand(has_same_alternatives); })) {
        return true;
    }
    return any_fits(k) && (k.c.quietly([&] { return alternatives_are_disjoint(k); }) ||
                           k.c.complain("COMBINED_TYPE_CHANGED", "",
                                        "may match several alternatives, which \"oneOf\" refuses. Use \"anyOf\""));
}

/* Keywords that are neither here nor in json_compare_members.cc are annotations, which validators ignore. */
constexpr Keyword KEYWORDS[] = {
    {"enum", T_ALL, values_fit},
    {"const", T_ALL, values_fit},
    {"maximum", T_NUMBER, bound_fits, "MAXIMUM_DECREASED"},
    {"minimum", T_NUMBER, bound_fits, "MINIMUM_INCREASED"},
    {"maxLength", T_STRING, count_fits, "MAX_LENGTH_DECREASED"},
    {"minLength", T_STRING, count_fits, "MIN_LENGTH_INCREASED"},
    {"maxItems", T_ARRAY, count_fits, "MAX_ITEMS_DECREASED"},
    {"minItems", T_ARRAY, count_fits, "MIN_ITEMS_INCREASED"},
    {"maxProperties", T_OBJECT, count_fits, "MAX_PROPERTIES_DECREASED"},
    {"minProperties", T_OBJECT, count_fits, "MIN_PROPERTIES_INCREASED"},
    {"exclusiveMaximum", T_NUMBER, bound_fits, "EXCLUSIVE_MAXIMUM_DECREASED"},
    {"exclusiveMinimum", T_NUMBER, bound_fits, "EXCLUSIVE_MINIMUM_INCREASED"},
    {"multipleOf", T_NUMBER, multiple_fits, "MULTIPLE_OF_CHANGED"},
    {"pattern", T_STRING, is_unchanged},
    {"format", T_STRING, format_fits},
    {"divisibleBy", T_NUMBER, draft_3_fits},
    {"disallow", T_ALL, draft_3_fits},
    {"extends", T_ALL, draft_3_fits},
    {"uniqueItems", T_ARRAY, unique_fits},
    {"contains", T_ARRAY, contains_fits},
    {"propertyNames", T_OBJECT, names_fit},
    {"required", T_OBJECT, required_fits},
    {"dependencies", T_OBJECT, dependencies_fit},
    {"dependentRequired", T_OBJECT, dependencies_fit},
    {"dependentSchemas", T_OBJECT, dependencies_fit},
    {"not", T_ALL, not_fits},
    {"then", T_ALL, branch_fits},
    {"else", T_ALL, branch_fits},
    {"allOf", T_ALL, all_fit},
    {"anyOf", T_ALL, any_fits},
    {"oneOf", T_ALL, one_fits},
};

} // namespace

bool keywords_fit(Comparison &c, const Subschema &r, const Subschema &w)
{
    return c.each(1 + std::size(KEYWORDS), [&](size_t i) {
        if (i == 0) {
            return types_fit(c, r, w);
        }
        const Keyword &keyword = KEYWORDS[i - 1];
        const json_t *value = r.get(keyword.name);
        return value == nullptr || keyword.fits({c, r, w, keyword, value});
    });
}

} // namespace json_comparison
