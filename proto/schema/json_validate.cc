/* Valijson evaluates the keywords, but its parser is not used: that knows only draft 7, ignores what it does not know,
 * and matches patterns with std::regex, which can take exponential time. This file builds Valijson's constraints from
 * the parsed schema, matches patterns with RE2, and bounds the depth and the work.
 *
 * Valijson builds the path of every value that it visits, which takes most of its time. So the common keywords have a
 * plain test, and for them Valijson only explains why a value is invalid. */
#include "proto/schema/json_validate.h"

#include <algorithm>
#include <cstring>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <vector>

#include "proto/schema/json_validate_run.h"
#include "proto/schema/json_validate_values.h"
#include "proto/schema/record_limits.h"

#include <re2/re2.h>

extern "C" {
#include "proto/schema/encrypt_rules.h"
#include "proto/schema/iso_time.h"
#include "proto/schema/json_exact.h"
}

namespace
{

using namespace json_run;
using namespace json_values;
using Test = std::function<bool(json_t *value)>;
using Subschemas = std::vector<const Subschema *>;

constexpr size_t STEPS_MIN = 100000;
constexpr size_t STEPS_PER_BYTE = 64;
constexpr int64_t PATTERN_MAX_BYTES = 1 << 20;
constexpr size_t PATTERNS_MAX = 256;

} // namespace

struct json_validator {
    valijson::Schema all; /* owns the subschemas */
    std::deque<Check> checks;
    std::map<std::string, RE2> patterns;
    const Subschema *root = nullptr;
};

namespace
{

class Builder
{
  public:
    Builder(json_validator &validator, const json_schema *parsed, const json_t *rules)
        : v(validator), source(parsed), contract(rules)
    {
    }

    void build(const json_t *root)
    {
        at.document = root;
        v.root = subschema(root);
        while (!pending.empty()) { /* not by recursion, because references can form long chains */
            at = pending.back();
            pending.pop_back();
            add_keywords();
        }
    }

  private:
    struct Place {
        json_t *schema = nullptr;
        const json_t *document = nullptr;
        const Subschema *into = nullptr;
        bool rebased = false; /* it is inside a subschema that has its own "$id" */
    };

    json_validator &v;
    const json_schema *source;
    const json_t *contract;
    std::map<const json_t *, const Subschema *> built;
    std::vector<Place> pending;
    Place at;

    json_t *get(const char *keyword) const
    {
        return json_object_get(at.schema, keyword);
    }

    void add(const Callback &constraint)
    {
        v.all.addConstraintToSubschema(constraint, at.into);
    }

    Callback callback(Check check)
    {
        return Callback(&v.checks.emplace_back(std::move(check)));
    }

    const Subschema *only(const vc::Constraint &constraint)
    {
        const Subschema *schema = v.all.createSubschema();
        v.all.addConstraintToSubschema(constraint, schema);
        return schema;
    }

    /* Adds a test whose error quotes @keyword from the schema. */
    void expect(const char *keyword, Test test)
    {
        const json_t *wanted = get(keyword);
        add(callback([keyword, wanted, test = std::move(test)](json_t *value, const Path &path, Results *results) {
            spend_quick(1);
            bool valid = test(value);
            if (!valid && results != nullptr && results->numErrors() == 0) {
                fail(path, results,
                     std::string("expected \"") + keyword + "\": " + shown(wanted) + ", got " + shown(value));
            }
            return valid;
        }));
    }

    /* @type: the only kind of value that the keyword applies to. */
    void expect(const char *keyword, const vc::Constraint &constraint, json_type type)
    {
        expect(keyword, [schema = only(constraint), type](json_t *value) {
            json_type own = json_exact_is_number(value) ? JSON_REAL : json_typeof(value);
            return own != type || evaluate(schema, value);
        });
    }

    /* Adds a constraint that reports the errors of its subschemas. @quick gives the same verdict without them. */
    void apply(const vc::Constraint &constraint, json_type type, Test quick = nullptr)
    {
        add(callback(
            [schema = only(constraint), type, quick = std::move(quick)](json_t *value, const Path &, Results *results) {
                if (json_typeof(value) != type) {
                    return true;
                }
                return quick && results == nullptr ? quick(value) : evaluate(schema, value, results);
            }));
    }

    void add_all(Subschemas all)
    {
        add(callback([all = std::move(all)](json_t *value, const Path &, Results *results) {
            return std::all_of(all.begin(), all.end(), [&](auto *one) { return satisfies(one, value, results); });
        }));
    }

    void unsupported(const std::string &what)
    {
        add(callback([why = "Cairn cannot check " + what](json_t *, const Path &, Results *) {
            run.unsupported = why.c_str();
            return run.assumed;
        }));
    }

    const Subschema *subschema(const json_t *schema, const json_t *document = nullptr)
    {
        if (schema == nullptr) {
            return v.all.emptySubschema();
        }
        const Subschema *&known = built[schema];
        if (known == nullptr) {
            const Subschema *inner = v.all.createSubschema();
            pending.push_back({const_cast<json_t *>(schema), document != nullptr ? document : at.document, inner,
                               document == nullptr && at.rebased});
            known = only(callback([inner](json_t *value, const Path &path, Results *results) {
                return descend(inner, value, path, results);
            }));
        }
        return known;
    }

    /* NULL: it is not supported, which was recorded. */
    const RE2 *pattern(const std::string &text)
    {
        RE2::Options options(RE2::Quiet);
        options.set_max_mem(PATTERN_MAX_BYTES);
        if (v.patterns.size() == PATTERNS_MAX && v.patterns.count(text) == 0) {
            unsupported("more than " + std::to_string(PATTERNS_MAX) + " different patterns");
            return nullptr;
        }
        const RE2 &compiled = v.patterns.try_emplace(text, to_re2(text), options).first->second;
        if (!compiled.ok()) {
            unsupported("the pattern \"" + text.substr(0, 60) + "\", which RE2 does not support");
        }
        return compiled.ok() ? &compiled : nullptr;
    }

    void add_reference(const char *reference)
    {
        const json_t *document = nullptr;
        const json_t *target = at.rebased ? nullptr : json_schema_resolve(source, at.document, reference, &document);
        if (target == nullptr) {
            unsupported("\"$ref\": " + shown(get("$ref")) +
                        (at.rebased ? " below a nested \"$id\"" : ", which is not among the schema's references"));
            return;
        }
        add_all({subschema(target, document)});
    }

    void add_type()
    {
        std::set<TypeTest> types;
        const json_t *type = get("type");
        bool integer = false;
        for (size_t i = 0; i < (json_is_array(type) ? json_array_size(type) : 1); i++) {
            const char *name = json_exact_string(json_is_array(type) ? json_array_get(type, i) : type);
            types.insert(type_test(name != nullptr ? name : ""));
            if (types.count(nullptr) > 0) {
                unsupported("\"type\": " + shown(type));
                return;
            }
            integer |= name != nullptr && strcmp(name, "integer") == 0;
        }
        /* Since draft 6, 1.0 is an integer. */
        auto is_integer = draft_of(at.document) == 4 ? json_number_is_written_as_integer : json_number_is_whole;
        expect("type", [types, integer, is_integer](json_t *value) {
            return (integer && json_exact_is_number(value) && (json_is_integer(value) || is_integer(value))) ||
                   std::any_of(types.begin(), types.end(), [value](TypeTest has_type) { return has_type(value); });
        });
    }

    void add_values()
    {
        if (get("const") != nullptr) {
            expect("const", [wanted = get("const")](json_t *value) { return is_equal(wanted, value); });
        }
        if (get("enum") != nullptr) {
            expect("enum", [values = get("enum")](json_t *value) {
                bool found = false;
                for (size_t i = 0; i < json_array_size(values) && !found; i++) {
                    found = is_equal(json_array_get(values, i), value);
                }
                return found;
            });
        }
    }

    /* @direction: 1 if valid values are above the bound, -1 if they are below. Valijson would compare doubles. */
    void add_bounds(const char *inclusive, const char *exclusive, int direction)
    {
        for (const char *keyword : {inclusive, exclusive}) {
            if (json_exact_is_number(get(keyword))) {
                int margin = keyword == exclusive || json_is_true(get(exclusive)) ? 1 : 0; /* a boolean in draft 4 */
                expect(keyword, [bound = get(keyword), direction, margin](json_t *value) {
                    spend(json_string_length(value) / 64); /* the digits of a big number */
                    return !json_exact_is_number(value) || direction * json_number_compare(value, bound) >= margin;
                });
            }
        }
    }

    template <typename C> void add_count(const char *keyword, void (C::*set)(uint64_t), json_type type)
    {
        if (json_exact_is_number(get(keyword))) {
            C count;
            (count.*set)(static_cast<uint64_t>(std::clamp(json_number_nearest(get(keyword)), 0.0, 1e18)));
            expect(keyword, count, type);
        }
    }

    void add_limits()
    {
        add_bounds("minimum", "exclusiveMinimum", 1);
        add_bounds("maximum", "exclusiveMaximum", -1);
        add_count("minLength", &vc::MinLengthConstraint::setMinLength, JSON_STRING);
        add_count("maxLength", &vc::MaxLengthConstraint::setMaxLength, JSON_STRING);
        add_count("minItems", &vc::MinItemsConstraint::setMinItems, JSON_ARRAY);
        add_count("maxItems", &vc::MaxItemsConstraint::setMaxItems, JSON_ARRAY);
        add_count("minProperties", &vc::MinPropertiesConstraint::setMinProperties, JSON_OBJECT);
        add_count("maxProperties", &vc::MaxPropertiesConstraint::setMaxProperties, JSON_OBJECT);
        if (json_number_is_positive(get("multipleOf"))) {
            expect("multipleOf", [divisor = get("multipleOf")](json_t *value) {
                return !json_exact_is_number(value) || is_multiple(value, divisor);
            });
        }
        for (const char *keyword : {"minimum", "maximum", "minLength", "maxLength", "minItems", "maxItems",
                                    "minProperties", "maxProperties", "multipleOf"}) {
            if (get(keyword) != nullptr && !json_exact_is_number(get(keyword))) {
                unsupported(std::string("\"") + keyword + "\": " + shown(get(keyword)) + ", which is not a number");
            }
        }
    }

    void add_strings()
    {
        const RE2 *compiled =
            json_exact_string(get("pattern")) != nullptr ? pattern(json_exact_string(get("pattern"))) : nullptr;
        if (compiled != nullptr) {
            expect("pattern", [compiled](json_t *value) {
                return json_exact_string(value) == nullptr ||
                       matches(*compiled, json_exact_string(value), json_string_length(value));
            });
        }
        const int parts = json_values::format_parts(get("format"));
        if (parts != 0) { /* many serializers omit the zone */
            expect("format", [parts](json_t *value) {
                struct iso_time time;
                return json_exact_string(value) == nullptr ||
                       (iso_time_parse(json_exact_string(value), &time) &&
                        static_cast<int>(time.parts & (ISO_DATE | ISO_TIME)) == parts);
            });
        }
    }

    Subschemas subschemas(const json_t *array)
    {
        Subschemas all;
        for (size_t i = 0; i < json_array_size(array); i++) {
            all.push_back(subschema(json_array_get(array, i)));
        }
        return all;
    }

    static Test items_test(const Subschemas &first, const Subschema *others)
    {
        return [first, others](json_t *array) {
            bool valid = true;
            for (size_t i = 0; valid && i < json_array_size(array); i++) {
                spend_quick(1);
                valid = satisfies(i < first.size() ? first[i] : others, json_array_get(array, i));
            }
            return valid;
        };
    }

    void add_arrays()
    {
        const json_t *items = get("items");
        const json_t *prefix = json_is_array(items) ? items : get("prefixItems");
        if (json_array_size(prefix) > 0) {
            vc::LinearItemsConstraint tuple;
            const Subschemas first = subschemas(prefix);
            const Subschema *others = subschema(prefix == items ? get("additionalItems") : items);
            for (const Subschema *item : first) {
                tuple.addItemSubschema(item);
            }
            tuple.setAdditionalItemsSubschema(others);
            apply(tuple, JSON_ARRAY, items_test(first, others));
        } else if (items != nullptr) {
            vc::SingularItemsConstraint list;
            const Subschema *each = subschema(json_is_array(items) ? get("additionalItems") : items);
            list.setItemsSubschema(each);
            apply(list, JSON_ARRAY, items_test({}, each));
        }
        if (get("contains") != nullptr && get("minContains") == nullptr) {
            vc::ContainsConstraint contains;
            contains.setSubschema(subschema(get("contains")));
            expect("contains", contains, JSON_ARRAY);
        }
        if (json_is_true(get("uniqueItems"))) {
            expect("uniqueItems", is_unique); /* Valijson's takes quadratic time */
        }
    }

    static std::set<std::string> names_in(const json_t *array)
    {
        std::set<std::string> names;
        for (size_t i = 0; i < json_array_size(array); i++) {
            if (json_exact_string(json_array_get(array, i)) != nullptr) {
                names.insert(json_exact_string(json_array_get(array, i)));
            }
        }
        return names;
    }

    static vc::RequiredConstraint required(const json_t *names)
    {
        vc::RequiredConstraint all;
        for (const std::string &name : names_in(names)) {
            all.addRequiredProperty(name);
        }
        return all;
    }

    /* "patternProperties", "additionalProperties" and "propertyNames". */
    void add_other_properties()
    {
        std::vector<std::pair<const RE2 *, const Subschema *>> patterns;
        for (const auto &[text, schema] : members("patternProperties")) {
            patterns.emplace_back(pattern(text), subschema(schema.json));
            if (patterns.back().first == nullptr) {
                return;
            }
        }
        add(callback([patterns, named = get("properties"), others = subschema(get("additionalProperties")),
                      names = get("propertyNames") != nullptr ? subschema(get("propertyNames")) : nullptr](
                         json_t *object, const Path &path, Results *results) {
            for (const auto &[name, value] : json_adapter::Object{json_is_object(object) ? object : nullptr}) {
                bool known = json_object_get(named, name.c_str()) != nullptr;
                Path inner = results != nullptr ? Path{path.front(), "[" + name + "]"} : Path();
                std::unique_ptr<json_t, void (*)(json_t *)> key(names != nullptr ? json_string(name.c_str()) : nullptr,
                                                                json_decref);
                if (names != nullptr && !satisfies(names, key.get())) {
                    return fail(inner, results, "\"propertyNames\" does not allow this name");
                }
                for (const auto &[compiled, schema] : patterns) {
                    bool applies = matches(*compiled, name.data(), name.size());
                    known |= applies;
                    if (applies && !descend(schema, value.json, inner, results)) {
                        return false;
                    }
                }
                if (!known && !descend(others, value.json, inner, results)) {
                    return false;
                }
            }
            return true;
        }));
    }

    /* The ciphertext of an encrypted property fits no pattern, length or enum. */
    const Subschema *property(const std::string &name, const json_t *schema)
    {
        const Subschema *plain = subschema(schema);
        if (!encrypt_rules_cover_property(contract, name.c_str(), schema)) {
            return plain;
        }
        return only(callback([plain, schema](json_t *value, const Path &path, Results *results) {
            return encrypt_rules_is_ciphertext(schema, value) || descend(plain, value, path, results);
        }));
    }

    void add_objects()
    {
        if (json_is_array(get("required"))) {
            apply(required(get("required")), JSON_OBJECT, [names = names_in(get("required"))](json_t *object) {
                return std::all_of(names.begin(), names.end(), [&](auto &name) { return member(object, name); });
            });
        } else if (json_is_true(get("required"))) {
            unsupported("\"required\": true, which belongs to draft 3");
        }
        if (json_is_object(get("properties"))) {
            vc::PropertiesConstraint properties;
            std::map<std::string, const Subschema *> named;
            for (const auto &[name, schema] : members("properties")) {
                named[name] = property(name, schema.json);
                properties.addPropertySubschema(name, named[name]);
            }
            properties.setAdditionalPropertiesSubschema(v.all.emptySubschema());
            apply(properties, JSON_OBJECT, [named](json_t *object) {
                return std::all_of(named.begin(), named.end(), [&](auto &one) {
                    json_t *value = member(object, one.first);
                    return value == nullptr || satisfies(one.second, value);
                });
            });
        }
        if (get("patternProperties") != nullptr || get("additionalProperties") != nullptr ||
            get("propertyNames") != nullptr) {
            add_other_properties();
        }
        for (const char *keyword : {"dependencies", "dependentRequired", "dependentSchemas"}) {
            for (const auto &[name, then] : members(keyword)) {
                vc::RequiredConstraint present;
                vc::ConditionalConstraint dependency;
                present.addRequiredProperty(name);
                dependency.setIfSubschema(only(present));
                dependency.setThenSubschema(then.isArray() ? only(required(then.json)) : subschema(then.json));
                apply(dependency, JSON_OBJECT);
            }
        }
    }

    json_adapter::Object members(const char *keyword) const
    {
        return {json_is_object(get(keyword)) ? get(keyword) : nullptr};
    }

    void add_combinations()
    {
        if (get("allOf") != nullptr) {
            add_all(subschemas(get("allOf")));
        }
        if (get("anyOf") != nullptr) {
            expect("anyOf", [all = subschemas(get("anyOf"))](json_t *value) {
                return std::any_of(all.begin(), all.end(), [&](auto *one) { return satisfies(one, value); });
            });
        }
        if (get("oneOf") != nullptr) {
            expect("oneOf", [all = subschemas(get("oneOf"))](json_t *value) {
                return std::count_if(all.begin(), all.end(), [&](auto *one) { return satisfies(one, value); }) == 1;
            });
        }
        if (get("not") != nullptr) {
            expect("not", [negated = subschema(get("not"))](json_t *value) { return !satisfies(negated, value); });
        }
        if (get("if") != nullptr) {
            add(callback([condition = subschema(get("if")), then = subschema(get("then")),
                          otherwise = subschema(get("else"))](json_t *value, const Path &, Results *results) {
                return satisfies(satisfies(condition, value) ? then : otherwise, value, results);
            }));
        }
    }

    void add_keywords()
    {
        int draft = draft_of(at.document);
        const char *id = json_exact_string(get(draft == 4 ? "id" : "$id"));
        at.rebased |= at.schema != at.document && id != nullptr && id[0] != '#';
        if (draft < 0) {
            unsupported("the draft " + shown(json_object_get(at.document, "$schema")));
            return;
        }
        if (json_is_false(at.schema)) {
            add(callback([](json_t *, const Path &path, Results *results) {
                return fail(path, results, "the schema does not allow it");
            }));
        }
        if (json_exact_string(get("$ref")) != nullptr) {
            add_reference(json_exact_string(get("$ref")));
            if (draft >= 4 && draft <= 7) {
                return; /* these drafts ignore the keywords beside it */
            }
        }
        if (get("type") != nullptr) {
            add_type();
        }
        add_values();
        add_limits();
        add_strings();
        add_arrays();
        add_objects();
        add_combinations();
        for (const char *keyword : {"unevaluatedProperties", "unevaluatedItems", "minContains", "maxContains",
                                    "$dynamicRef", "$recursiveRef"}) {
            if (get(keyword) != nullptr && !json_is_true(get(keyword))) {
                unsupported(std::string("the keyword \"") + keyword + "\"");
            }
        }
    }
};

bool attempt(const json_validator *v, json_t *value, size_t size, bool assumed, Results *results)
{
    json_adapter::steps_left = STEPS_MIN + STEPS_PER_BYTE * size;
    run.depth = 0;
    run.assumed = assumed;
    return satisfies(v->root, value, results);
}

void explain(const Results &results, char *errmsg)
{
    std::string field;
    if (results.numErrors() == 0) {
        snprintf(errmsg, ERRMSG_SIZE, "the schema does not allow it");
        return;
    }
    const Results::Error &error = *results.begin();
    for (size_t i = 1; i < error.context.size(); i++) {
        field += (i > 1 ? "." : "") + error.context[i].substr(1, error.context[i].size() - 2);
    }
    field = field.empty() ? "" : "field \"" + field.substr(0, 80) + "\": ";
    snprintf(errmsg, ERRMSG_SIZE, "%s%s", field.c_str(), error.description.c_str());
}

json_verdict judge(const json_validator *v, json_t *value, size_t size, char *errmsg)
{
    run.unsupported = nullptr;
    bool valid = attempt(v, value, size, true, nullptr);
    if (valid && run.unsupported == nullptr) {
        return JSON_VALID;
    }
    /* Below "not", "oneOf" or "if", it may be the assumption that made the value invalid. */
    if (run.unsupported != nullptr && (valid || attempt(v, value, size, false, nullptr))) {
        snprintf(errmsg, ERRMSG_SIZE, "%s", run.unsupported);
        return JSON_UNCHECKED;
    }
    Results results;
    attempt(v, value, size, true, &results);
    explain(results, errmsg);
    return JSON_INVALID;
}

} // namespace

json_validator *json_validator_new(const json_schema *schema, const json_t *root, const json_t *contract)
{
    try {
        auto v = std::make_unique<json_validator>();
        json_adapter::steps_left = SIZE_MAX;
        Builder(*v, schema, contract).build(root);
        return v.release();
    } catch (const std::exception &) {
        return nullptr;
    }
}

void json_validator_free(json_validator *v)
{
    delete v;
}

size_t json_validate_steps(void)
{
    return json_adapter::steps_taken;
}

json_verdict json_validate(const json_validator *v, const char *text, size_t size, record_budget *budget, char *errmsg)
{
    constexpr size_t FLAGS = JSON_DECODE_ANY | JSON_ALLOW_NUL | JSON_REJECT_DUPLICATES;
    json_error_t error;

    if (!record_json_fits(text, size)) {
        (void)snprintf(errmsg, ERRMSG_SIZE, RECORD_TOO_LARGE);
        return JSON_INVALID;
    }
    std::unique_ptr<json_t, void (*)(json_t *)> value(json_exact_load(text, size, FLAGS, &error), json_decref);

    if (value == nullptr) {
        snprintf(errmsg, ERRMSG_SIZE, "invalid JSON at column %d: %s", error.column, error.text);
        return JSON_INVALID;
    }
    json_adapter::budget = budget;
    std::unique_ptr<record_budget, void (*)(record_budget *)> borrowed(
        budget, [](record_budget *) { json_adapter::budget = nullptr; });
    try {
        return judge(v, value.get(), size, errmsg);
    } catch (const std::bad_alloc &) {
        return JSON_NO_MEMORY;
    } catch (const std::exception &e) {
        snprintf(errmsg, ERRMSG_SIZE, "%s", e.what());
        return JSON_INVALID;
    }
}
