/* Shared by the files json_compare*.cc. Throughout, @r is a subschema of the reader and @w one of the writer.
 *
 * Each keyword of the reader is a demand on a value. The writer guarantees a demand by its own keywords, by one of the
 * subschemas that always apply ("allOf", "$ref"), or by all of its alternatives. Ignoring a keyword of the writer can
 * therefore only refuse too much, but every keyword of the reader must become a demand. */
#ifndef CAIRN_SCHEMA_JSON_COMPARE_INTERNAL_H
#define CAIRN_SCHEMA_JSON_COMPARE_INTERNAL_H

#include <functional>
#include <map>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include <re2/re2.h>

#include "proto/schema/json_subschema.h"

extern "C" {
#include "proto/schema/json_exact.h"
}

namespace json_comparison
{

constexpr size_t SUBSCHEMA_STEPS = 20;
constexpr size_t MEMORY_STEPS = 100; /* for each entry of a table, so that the steps also bound the memory */

using Test = std::function<bool(const Subschema &w)>;

struct Demand {
    unsigned types;      /* values of other types always meet it */
    const char *keyword; /* a failure is explained at the writer's subschema that has this keyword, */
    const char *name;    /* and in it this name, unless it is NULL */
    Test met_by;         /* looks at the keywords of one subschema, and reports why they are not enough */
};

/* Gives a variable another value until the end of the block. */
template <typename T> class Override
{
  public:
    Override(T &variable_, T value) : variable(variable_), saved(std::exchange(variable_, value))
    {
    }
    Override(const Override &) = delete;
    Override &operator=(const Override &) = delete;
    ~Override()
    {
        variable = saved;
    }

  private:
    T &variable;
    T saved;
};

class Comparison
{
  public:
    explicit Comparison(problem_path *path_) : path(path_)
    {
    }

    bool accepts(const Subschema &r, Subschema w);
    /* Without Confluent's two exceptions, for defaults and for "oneOf", which would be inverted below "not" or "if". */
    bool accepts_exactly(const Subschema &r, const Subschema &w);
    bool guarantees(Subschema w, const Demand &demand);
    std::vector<Subschema> parts(const Subschema &s); /* the subschemas that always apply to the value of @s */
    Subschema target(const Subschema &s, const char *keyword);
    bool lists(const json_t *array, const json_t *value);
    bool equal(const json_t *a, const json_t *b);
    const RE2 *pattern(const char *text); /* NULL: RE2 does not support it */

    /* These two throw std::length_error at the limits. A step takes some tens of nanoseconds. */
    void spend(size_t n);
    Override<unsigned> descend();

    /* Reports "@before existing records @after", or the same for new records. Returns false. */
    bool complain(const char *rule, const std::string &before, const std::string &after);
    bool complain_changed(const char *keyword);

    bool is_quiet() const
    {
        return quiet;
    }

    /* An attempt, whose failure is not a problem yet. */
    template <typename F> bool quietly(F test)
    {
        Override<bool> attempt(quiet, true);
        return test();
    }

    template <typename F> bool at(const char *separator, const char *name, F test)
    {
        if (quiet) {
            return test();
        }
        size_t mark = problem_enter(path, separator, name);
        bool fit = test();
        problem_leave(path, mark);
        return fit;
    }

    /* Whether test(i) holds for all i below @n. Only an attempt stops at the first failure. */
    template <typename F> bool each(size_t n, F test)
    {
        bool fit = true;
        for (size_t i = 0; i < n && (fit || !quiet); i++) {
            spend(1);
            fit = test(i) && fit;
        }
        return fit;
    }

    /* The same for test(name, value) and the members of @object. */
    template <typename F> bool each_member(const json_t *object, F test)
    {
        void *next = json_object_iter(const_cast<json_t *>(object));
        return each(json_object_size(object), [&](size_t) {
            void *member = std::exchange(next, json_object_iter_next(const_cast<json_t *>(object), next));
            spend(json_object_iter_key_len(member) / 16);
            return test(json_object_iter_key(member), json_object_iter_value(member));
        });
    }

    bool exact = false; /* inside accepts_exactly() */

  private:
    /* The subschemas of the reader and the writer, their types, and @exact. */
    using PairKey = std::tuple<const json_t *, const json_t *, unsigned, unsigned, bool>;
    enum class Verdict : uint8_t {
        OPEN,     /* it is being compared */
        ASSUMED,  /* the same, and it has been assumed to fit inside itself */
        FITS,     /* provided that the assumed pairs do */
        FAILS,    /* in an attempt */
        EXPLAINED /* it fails, and the reasons have been reported */
    };
    struct Pair {
        Verdict verdict;
        unsigned level;
    };

    problem_path *path;
    bool quiet = false;
    unsigned depth = 0;
    size_t steps = 0;
    std::map<PairKey, Pair> pairs;
    std::vector<PairKey> fitting; /* in the order in which they were found to fit */
    std::map<std::pair<const json_t *, const json_t *>, Subschema> targets; /* by reference and base */
    std::map<const json_t *, std::set<std::string>> arrays;
    std::map<std::string, RE2> patterns;

    bool accepts_once(const Subschema &r, const Subschema &w);
    bool alternatives_guarantee(const Subschema &w, const Demand &demand);
    bool explain(const Subschema &w, const Demand &demand);
    std::string canonical(const json_t *value);
};

/* In json_compare_keywords.cc: all keywords of @r except its references and those of members_fit(). */
bool keywords_fit(Comparison &c, const Subschema &r, const Subschema &w);
/* In json_compare_members.cc: the schemas that @r has for properties and items. */
bool members_fit(Comparison &c, const Subschema &r, const Subschema &w);

} // namespace json_comparison

#endif
