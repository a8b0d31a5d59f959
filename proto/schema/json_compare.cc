/* Walks two JSON Schemas through their references and combinations, within limits on time, memory and depth. */
#include "proto/schema/json_compare_internal.h"

#include <algorithm>
#include <cstring>
#include <memory>
#include <stdexcept>

#include "proto/schema/json_validate_values.h"

extern "C" {
#include "proto/schema/json_printer.h"
}

namespace json_comparison
{

constexpr size_t STEPS_MAX = 30000000;
constexpr unsigned DEPTH_MAX = 1500; /* about five for each level of a schema; each takes up to 1 KiB of stack */
constexpr size_t PATTERN_STEPS = 20000;
constexpr size_t PATTERN_STEPS_PER_BYTE = 1000; /* \pL alone takes kilobytes */
constexpr size_t PATTERN_TEXT_MAX_BYTES = 1000;
constexpr int64_t PATTERN_MAX_BYTES = 64 << 10;
constexpr unsigned REFERENCE_CHAIN_MAX = 20;

void Comparison::spend(size_t n)
{
    if (n > STEPS_MAX - steps) {
        throw std::length_error("too many steps");
    }
    steps += n;
}

Override<unsigned> Comparison::descend()
{
    spend(5);
    if (depth == DEPTH_MAX) {
        throw std::length_error("too deep");
    }
    return {depth, depth + 1};
}

bool Comparison::complain(const char *rule, const std::string &before, const std::string &after)
{
    if (!quiet) {
        problem_add(path, rule, "%s%s %s", before.c_str(),
                    path->reader_is_new ? "existing records" : "new records, for programs with the earlier schema,",
                    after.c_str());
    }
    return false;
}

bool Comparison::complain_changed(const char *keyword)
{
    return complain("KEYWORD_CHANGED", std::string("\"") + keyword + "\" has changed, and ",
                    "may not fulfil it. Leave it as it was");
}

bool Comparison::equal(const json_t *a, const json_t *b)
{
    size_t work = 0;
    bool same = json_exact_equal(a, b, &work);
    spend(work);
    return same;
}

/* Equal values have equal text. */
std::string Comparison::canonical(const json_t *value)
{
    json_printer printer;
    char *text = nullptr;
    size_t size = 0;

    if (json_exact_string(value) != nullptr) {
        spend(5 + json_string_length(value) / 8);
        return "'" + std::string(json_exact_string(value), json_string_length(value));
    }
    if (json_printer_open(&printer, true) != 0) {
        throw std::bad_alloc();
    }
    printer.canonical_numbers = true;
    json_printer_value(&printer, value);
    if (json_printer_close(&printer, &text, &size) != 0) {
        throw std::bad_alloc();
    }
    std::unique_ptr<char, void (*)(void *)> owner(text, free);
    spend(20 + 4 * size);
    return {text, size};
}

bool Comparison::lists(const json_t *array, const json_t *value)
{
    auto [known, is_new] = arrays.try_emplace(array);
    for (size_t i = 0; is_new && i < json_array_size(array); i++) {
        spend(MEMORY_STEPS / 4);
        known->second.insert(canonical(json_array_get(array, i)));
    }
    return known->second.count(canonical(value)) > 0;
}

const RE2 *Comparison::pattern(const char *text)
{
    if (strlen(text) > PATTERN_TEXT_MAX_BYTES) {
        return nullptr;
    }
    auto known = patterns.find(text);
    if (known == patterns.end()) {
        RE2::Options options(RE2::Quiet);
        options.set_max_mem(PATTERN_MAX_BYTES);
        spend(PATTERN_STEPS + PATTERN_STEPS_PER_BYTE * strlen(text));
        known = patterns.try_emplace(text, json_values::to_re2(text), options).first;
    }
    return known->second.ok() ? &known->second : nullptr;
}

/* Resolving can search all definitions or documents, so it is done once. */
Subschema Comparison::target(const Subschema &s, const char *keyword)
{
    const json_t *reference = s.get(keyword);
    if (reference == nullptr) {
        return s.part(nullptr);
    }
    auto [known, is_new] = targets.try_emplace({reference, s.base});
    if (is_new) {
        bool is_pointer = json_is_string(reference) && strncmp(json_string_value(reference), "#/", 2) == 0;
        size_t definitions = json_object_size(json_object_get(s.base, "$defs")) +
                             json_object_size(json_object_get(s.base, "definitions"));
        spend(MEMORY_STEPS + (is_pointer ? 0 : 2 * definitions + SCHEMA_REFERENCES_MAX));
        known->second = s.target(keyword);
    }
    Subschema found = known->second;
    found.level = s.level;
    found.types = s.types;
    return found;
}

std::vector<Subschema> Comparison::parts(const Subschema &s)
{
    const json_t *all = s.get("allOf");
    std::vector<Subschema> found;
    for (const char *keyword : REFERENCES) {
        if (s.get(keyword) != nullptr) {
            found.push_back(target(s, keyword));
        }
    }
    spend(SUBSCHEMA_STEPS * json_array_size(all));
    for (size_t i = 0; i < json_array_size(all); i++) {
        found.push_back(s.part(json_array_get(all, i)));
    }
    return found;
}

bool Comparison::alternatives_guarantee(const Subschema &w, const Demand &demand)
{
    for (const json_t *list : {w.get("anyOf"), w.get("oneOf")}) {
        auto fits = [&](size_t i) { return guarantees(w.part(json_array_get(list, i)), demand); };
        if (json_array_size(list) > 0 && each(json_array_size(list), fits)) {
            return true;
        }
    }
    return w.get("if") != nullptr && w.get("then") != nullptr && w.get("else") != nullptr &&
           guarantees(w.part(w.get("then")), demand) && guarantees(w.part(w.get("else")), demand);
}

/* Report the failure of @demand at the first subschema of @w that has its keyword. False: there is none. */
bool Comparison::explain(const Subschema &w, const Demand &demand)
{
    auto deeper = descend();
    const json_t *own = w.get(demand.keyword);
    if ((demand.name != nullptr ? json_object_get(own, demand.name) : own) != nullptr) {
        return !demand.met_by(w);
    }
    std::vector<Subschema> inner = parts(w);
    for (const json_t *list : {w.get("anyOf"), w.get("oneOf")}) {
        for (size_t i = 0; i < json_array_size(list); i++) {
            inner.push_back(w.part(json_array_get(list, i)));
        }
    }
    spend(SUBSCHEMA_STEPS * inner.size());
    return std::any_of(inner.begin(), inner.end(), [&](Subschema s) {
        s.types = s.possible_types();
        return !quietly([&] { return guarantees(s, demand); }) && explain(s, demand);
    });
}

bool Comparison::guarantees(Subschema w, const Demand &demand)
{
    auto deeper = descend();
    spend(json_array_size(w.get("enum")) / 2 + json_array_size(w.get("type")));
    w.types = w.possible_types();
    if ((w.types & demand.types) == 0) {
        return true;
    }
    /* Pairing the alternatives of both sides first avoids quadratic work. */
    bool pairs_first = strcmp(demand.keyword, "anyOf") == 0;
    bool fit = quietly([&] {
        if (pairs_first ? alternatives_guarantee(w, demand) : demand.met_by(w)) {
            return true;
        }
        for (const Subschema &part : parts(w)) {
            if (guarantees(part, demand)) {
                return true;
            }
        }
        return pairs_first ? demand.met_by(w) : alternatives_guarantee(w, demand);
    });
    if (!fit && !quiet && !explain(w, demand)) {
        (void)demand.met_by(w);
    }
    return fit;
}

/* accepts() with a remembered verdict. Every cycle passes through here, as a reference or a condition.
 * A pair that recurs deeper inside a record fits if nothing else fails, because records are finite. */
bool Comparison::accepts_once(const Subschema &r, const Subschema &w)
{
    PairKey key{r.json, w.json, r.types, w.types, exact};
    auto [known, is_new] = pairs.try_emplace(key, Pair{Verdict::OPEN, r.level});
    Pair &pair = known->second;
    size_t n_before = fitting.size();

    if (!is_new && (pair.verdict == Verdict::OPEN || pair.verdict == Verdict::ASSUMED)) {
        pair.verdict = Verdict::ASSUMED;
        return r.level > pair.level;
    }
    if (pair.verdict == Verdict::FAILS && !quiet) {
        pair.verdict = Verdict::EXPLAINED;
        (void)accepts(r, w);
    }
    if (!is_new) {
        return pair.verdict == Verdict::FITS;
    }
    spend(MEMORY_STEPS);
    if (accepts(r, w)) {
        pair.verdict = Verdict::FITS;
        fitting.push_back(key);
        return true;
    }
    /* What was found to fit meanwhile may rest on the wrong assumption. */
    while (pair.verdict == Verdict::ASSUMED && fitting.size() > n_before) {
        pairs.erase(fitting.back());
        fitting.pop_back();
    }
    pair.verdict = quiet ? Verdict::FAILS : Verdict::EXPLAINED;
    return false;
}

bool Comparison::accepts(const Subschema &r, Subschema w)
{
    auto deeper = descend();
    if (r.allows_anything()) {
        return true;
    }
    for (unsigned i = 0; i < REFERENCE_CHAIN_MAX && w.only_reference; i++) {
        spend(5);
        w = target(w, "$ref");
    }
    spend(SUBSCHEMA_STEPS);
    bool fit = r.only_reference || keywords_fit(*this, r, w);
    if (!r.only_reference && (fit || !quiet)) {
        fit = members_fit(*this, r, w) && fit;
    }
    if (!fit && quiet) {
        return false;
    }
    auto reference_fits = [&](size_t i) {
        const char *keyword = REFERENCES[i];
        if (r.get(keyword) == nullptr) {
            return true;
        }
        Subschema found = target(r, keyword);
        if (found.json != nullptr) {
            return accepts_once(found, w);
        }
        return complain("KEYWORD_CHANGED", std::string("Cairn cannot follow \"") + keyword + "\", so ",
                        "may not fulfil it. Use a \"$ref\" with a JSON pointer");
    };
    return each(REFERENCES.size(), reference_fits) && fit;
}

bool Comparison::accepts_exactly(const Subschema &r, const Subschema &w)
{
    Override<bool> strict(exact, true);
    return quietly([&] { return accepts_once(r, w); });
}

} // namespace json_comparison

int json_compare(json_compare_side reader, json_compare_side writer, problem_path *path)
try {
    using namespace json_comparison;
    uint32_t n_before = path->problems->n;

    for (Dialect dialect : {Dialect::CAIRN, Dialect::DRAFT}) {
        Comparison c(path);
        if (!c.accepts(Subschema::root(reader, dialect), Subschema::root(writer, dialect))) {
            if (path->problems->n == n_before) { /* callers take an empty list for compatible */
                c.complain("KEYWORD_CHANGED", "", "may not fulfil the schema. Leave it as it was");
            }
            break;
        }
    }
    return 0;
} catch (const std::length_error &) {
    return ERR_TOO_BIG;
} catch (const std::bad_alloc &) {
    return ERR_NOMEM;
}
