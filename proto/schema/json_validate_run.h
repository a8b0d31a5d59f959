/* How the checks that json_validate.cc has built are run on a value: plainly for a verdict, or through Valijson for the
 * reason of an error. C++ only. */
#ifndef CAIRN_SCHEMA_JSON_VALIDATE_RUN_H
#define CAIRN_SCHEMA_JSON_VALIDATE_RUN_H

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "proto/schema/json_validate_adapter.h"

#include <valijson/schema.hpp>
#include <valijson/validation_results.hpp>
#include <valijson/validator.hpp>

namespace json_run
{

namespace vc = valijson::constraints;
using json_adapter::Adapter;
using json_adapter::spend;
using json_adapter::spend_quick;
using valijson::Subschema;
using Results = valijson::ValidationResults;
using Path = std::vector<std::string>; /* "<root>", "[items]", "[0]" */
using Check = std::function<bool(json_t *value, const Path &path, Results *results)>;

constexpr unsigned DEPTH_MAX = 200; /* subschemas inside each other, also through "$ref" */

/* The state of the validation on this thread. */
struct Run {
    unsigned depth;
    bool assumed;            /* the result of a keyword that is not supported */
    const char *unsupported; /* the last such keyword that was met */
};
inline thread_local Run run;

class Callback : public vc::PolyConstraint
{
  public:
    explicit Callback(const Check *function) : check(function)
    {
    }
    bool validate(const valijson::adapters::Adapter &target, const Path &path, Results *results) const override
    {
        return (*check)(static_cast<const Adapter &>(target).json, path, results);
    }
    bool holds(json_t *value) const
    {
        return (*check)(value, {}, nullptr);
    }

  private:
    Constraint *cloneInto(void *memory) const override
    {
        return new (memory) Callback(check);
    }
    size_t sizeOf() const override
    {
        return sizeof *this;
    }
    const Check *check;
};

inline bool fail(const Path &path, Results *results, const std::string &why)
{
    if (results != nullptr) {
        results->pushError(path, why);
    }
    return false;
}

inline bool evaluate(const Subschema *schema, json_t *value, Results *results = nullptr)
{
    spend(0, 1);
    return valijson::Validator().validate(*schema, Adapter(value), results);
}

/* Like evaluate(), for a @schema whose constraints are all Callbacks. */
inline bool satisfies(const Subschema *schema, json_t *value, Results *results = nullptr)
{
    Subschema::ApplyFunction holds = [value](const vc::Constraint &constraint) {
        return static_cast<const Callback &>(constraint).holds(value);
    };
    return results != nullptr ? evaluate(schema, value, results) : schema->applyStrict(holds);
}

inline json_t *member(const json_t *object, const std::string &name)
{
    spend_quick(1 + name.size() / 16);
    return json_object_getn(object, name.data(), name.size());
}

/* Validates one level deeper, and passes on only the first error. */
inline bool descend(const Subschema *schema, json_t *value, const Path &path, Results *results)
{
    spend_quick(1);
    if (results != nullptr && results->numErrors() > 0) {
        return true; /* the verdict stands, and Valijson would store an error for each further item */
    }
    if (++run.depth > DEPTH_MAX) {
        throw std::length_error("the value or the schema is nested too deeply: the limit is " +
                                std::to_string(DEPTH_MAX) + " levels");
    }
    std::unique_ptr<Results> inner = results != nullptr ? std::make_unique<Results>() : nullptr;
    bool valid = satisfies(schema, value, inner.get());
    run.depth--;
    if (!valid && inner != nullptr && inner->numErrors() > 0 && results->numErrors() == 0) {
        Path whole = path;
        whole.insert(whole.end(), inner->begin()->context.begin() + 1, inner->begin()->context.end());
        results->pushError(whole, inner->begin()->description);
    }
    return valid;
}

} // namespace json_run

#endif
