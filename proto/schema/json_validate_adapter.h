/* Lets Valijson read Jansson's values, so that a record is parsed once and by one library. C++ only. */
#ifndef CAIRN_SCHEMA_JSON_VALIDATE_ADAPTER_H
#define CAIRN_SCHEMA_JSON_VALIDATE_ADAPTER_H

#include <cmath>
#include <cstdint>
#include <iterator>
#include <stdexcept>
#include <string>
#include <utility>

#include <jansson.h>
#include <valijson/internal/adapter.hpp>
#include <valijson/internal/basic_adapter.hpp>
#include <valijson/internal/frozen_value.hpp>

extern "C" {
#include "proto/schema/json_number.h"
}
#include "proto/schema/record_limits.h"

namespace json_adapter
{

namespace va = valijson::adapters;

/* Valijson has no limit on its work. So each access to a value takes a step from this budget, and throws when none is
 * left. */
inline thread_local size_t steps_left;
inline thread_local size_t steps_taken;
inline thread_local record_budget *budget; /* of the batch; may be null */

/* @cost: for the batch's budget, which stands for time. */
inline void spend(size_t steps, size_t cost)
{
    if (steps > steps_left || (cost > 0 && !record_budget_spend(budget, cost))) {
        throw std::length_error("validating it takes too many steps");
    }
    steps_left -= steps;
    steps_taken += steps;
}

inline void spend(size_t steps)
{
    spend(steps, JSON_STEP_COST * steps);
}

/* For steps that allocate nothing, and only follow a pointer or look up a name. */
inline void spend_quick(size_t steps)
{
    spend(steps, steps);
}

/* For the steps of comparing strings, as with each value of an "enum". */
inline void spend_comparing(size_t steps)
{
    constexpr size_t PER_COST = 4;

    spend(steps, (steps_taken % PER_COST + steps) / PER_COST);
}

class Adapter;
using Member = std::pair<std::string, Adapter>;

/* Over the items of an array if @Item is Adapter, or else over the members of an object. */
template <typename Item> struct Iterator {
    using iterator_category = std::forward_iterator_tag;
    using value_type = Item;
    using difference_type = std::ptrdiff_t;
    using pointer = Item *;
    using reference = Item &;

    json_t *json;
    size_t index;
    void *member;

    Item operator*() const
    {
        spend(1);
        if constexpr (std::is_same_v<Item, Adapter>) {
            return Item(json_array_get(json, index));
        } else {
            spend(json_object_iter_key_len(member) / 16);
            return Item(json_object_iter_key(member), json_object_iter_value(member));
        }
    }
    va::DerefProxy<Item> operator->() const
    {
        return va::DerefProxy<Item>(**this);
    }
    bool operator==(const Iterator &other) const
    {
        return index == other.index && member == other.member;
    }
    bool operator!=(const Iterator &other) const
    {
        return !(*this == other);
    }
    Iterator &operator++()
    {
        index += json_is_array(json);
        member = json_object_iter_next(json, member);
        return *this;
    }
    Iterator operator++(int)
    {
        Iterator before = *this;
        ++*this;
        return before;
    }
    Iterator &operator--() /* arrays only */
    {
        index--;
        return *this;
    }
    void advance(std::ptrdiff_t n) /* arrays only */
    {
        index += static_cast<size_t>(n);
    }
};

template <typename Item> struct Container {
    using iterator = Iterator<Item>;
    using const_iterator = iterator;

    json_t *json = nullptr;

    iterator begin() const
    {
        return {json, 0, json_object_iter(json)};
    }
    iterator end() const
    {
        return {json, json_array_size(json), nullptr};
    }
    iterator find(const std::string &name) const
    {
        spend(1 + name.size() / 16);
        return {json, 0, name.find('\0') == std::string::npos ? json_object_iter_at(json, name.c_str()) : nullptr};
    }
    size_t size() const
    {
        return json_array_size(json) + json_object_size(json);
    }
};

using Array = Container<Adapter>;
using Object = Container<Member>;

/* Borrows its value from the schema. */
class Frozen : public va::FrozenValue
{
  public:
    explicit Frozen(json_t *value) : json(value)
    {
    }
    FrozenValue *clone() const override
    {
        return new Frozen(json);
    }
    bool equalTo(const va::Adapter &other, bool strict) const override;

  private:
    json_t *json;
};

struct Value {
    json_t *json = nullptr;

    va::FrozenValue *freeze() const
    {
        return new Frozen(json);
    }
    opt::optional<Array> getArrayOptional() const
    {
        return isArray() ? opt::optional<Array>(Array{json}) : opt::optional<Array>();
    }
    opt::optional<Object> getObjectOptional() const
    {
        return isObject() ? opt::optional<Object>(Object{json}) : opt::optional<Object>();
    }
    bool getArraySize(size_t &out) const
    {
        out = json_array_size(json);
        return isArray();
    }
    bool getObjectSize(size_t &out) const
    {
        out = json_object_size(json);
        return isObject();
    }
    bool getBool(bool &out) const
    {
        out = json_is_true(json);
        return isBool();
    }
    bool getDouble(double &out) const
    {
        out = json_number_nearest(json);
        return isDouble();
    }
    bool getInteger(int64_t &out) const
    {
        out = json_integer_value(json);
        return isInteger();
    }
    bool getString(std::string &out) const
    {
        if (isString()) {
            spend(1 + json_string_length(json) / 16);
            out.assign(json_string_value(json), json_string_length(json));
        }
        return isString();
    }
    static bool hasStrictTypes()
    {
        return true;
    }
    bool isArray() const
    {
        return json_is_array(json);
    }
    bool isBool() const
    {
        return json_is_boolean(json);
    }
    bool isDouble() const
    {
        return isNumber() && !isInteger();
    }
    bool isInteger() const
    {
        return json_is_integer(json);
    }
    bool isNull() const
    {
        return json_is_null(json);
    }
    bool isNumber() const
    {
        return json_exact_is_number(json);
    }
    bool isObject() const
    {
        return json_is_object(json);
    }
    bool isString() const
    {
        return json_exact_string(json) != nullptr;
    }
};

class Adapter : public va::BasicAdapter<Adapter, Array, Member, Object, Value>
{
  public:
    Adapter(json_t *value) : BasicAdapter(Value{value}), json(value)
    {
    }

    json_t *json = nullptr;
};

inline bool Frozen::equalTo(const va::Adapter &other, bool strict) const
{
    spend(1);
    return Adapter(json).equalTo(other, strict);
}

} // namespace json_adapter

#endif
