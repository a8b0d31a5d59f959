#include "proto/schema/json_validate_values.h"

#include <algorithm>
#include <cstring>
#include <memory>
#include <vector>

#include "proto/schema/json_validate_adapter.h"

extern "C" {
#include "proto/schema/iso_time.h"
#include "proto/schema/json_printer.h"
}

namespace json_values
{

using json_adapter::spend;

std::string shown(const json_t *json)
{
    constexpr size_t SHOWN_MAX = 60;
    std::unique_ptr<char, void (*)(void *)> text(json_printer_dump(json, false), free);
    std::string all = text != nullptr ? text.get() : "";
    size_t size = std::min(all.size(), SHOWN_MAX);
    while (size < all.size() && (all[size] & 0xc0) == 0x80) { /* inside a UTF-8 character */
        size--;
    }
    return size < all.size() ? all.substr(0, size) + "..." : all;
}

bool matches(const RE2 &pattern, const char *text, size_t size)
{
    spend(1 + size * (1 + static_cast<size_t>(pattern.ProgramSize()) / 256) / 4);
    return RE2::PartialMatch(re2::StringPiece(text, size), pattern);
}

std::string to_re2(const std::string &pattern)
{
    std::string out;
    for (size_t i = 0; i < pattern.size(); i++) {
        if (pattern.compare(i, 2, "\\u") == 0 && strspn(&pattern[i + 2], "0123456789abcdefABCDEF") >= 4) {
            out += "\\x{" + pattern.substr(i + 2, 4) + "}";
            i += 5;
        } else {
            size_t n = pattern[i] == '\\' ? 2 : 1;
            out += pattern.substr(i, n);
            i += n - 1;
        }
    }
    return out;
}

bool is_multiple(const json_t *value, const json_t *divisor)
{
    spend(json_number_division_cost(value, divisor) / 16);
    return json_number_is_multiple(value, divisor);
}

bool is_equal(const json_t *a, const json_t *b)
{
    size_t steps = 0;
    bool equal = json_exact_equal(a, b, &steps);
    if (json_exact_string(a) != nullptr) {
        json_adapter::spend_comparing(steps);
    } else {
        json_adapter::spend_quick(steps);
    }
    return equal;
}

/* Equal values have equal text here. */
bool is_unique(json_t *array)
{
    std::vector<std::string> texts;
    for (size_t i = 0; i < json_array_size(array); i++) {
        struct json_printer printer;
        char *text = nullptr;
        size_t size = 0;
        if (json_printer_open(&printer, true) != 0) {
            throw std::bad_alloc();
        }
        printer.canonical_numbers = true;
        json_printer_value(&printer, json_array_get(array, i));
        if (json_printer_close(&printer, &text, &size) != 0) {
            throw std::bad_alloc();
        }
        std::unique_ptr<char, void (*)(void *)> owner(text, free);
        spend(1 + size / 4);
        texts.emplace_back(text, size);
    }
    std::sort(texts.begin(), texts.end());
    return std::adjacent_find(texts.begin(), texts.end()) == texts.end();
}

TypeTest type_test(const std::string &name)
{
    static const std::pair<const char *, TypeTest> tests[] = {
        {"any", [](const json_t *) { return true; }},
        {"array", [](const json_t *value) -> bool { return json_is_array(value); }},
        {"boolean", [](const json_t *value) -> bool { return json_is_boolean(value); }},
        {"integer", [](const json_t *value) -> bool { return json_is_integer(value); }},
        {"null", [](const json_t *value) -> bool { return json_is_null(value); }},
        {"number", json_exact_is_number},
        {"object", [](const json_t *value) -> bool { return json_is_object(value); }},
        {"string", [](const json_t *value) { return json_exact_string(value) != nullptr; }},
    };
    for (const auto &[known, test] : tests) {
        if (name == known) {
            return test;
        }
    }
    return nullptr;
}

int format_parts(const json_t *name)
{
    const std::string format = json_exact_string(name) != nullptr ? json_exact_string(name) : "";
    if (format == "date") {
        return ISO_DATE;
    }
    return format == "date-time" ? ISO_DATE | ISO_TIME : 0;
}

int draft_of(const json_t *document)
{
    static const std::pair<const char *, int> drafts[] = {{"draft-04/", 4},         {"draft-06/", 6},
                                                          {"draft-07/", 7},         {"draft/2019-09/", 2019},
                                                          {"draft/2020-12/", 2020}, {"schema", 0}};
    const char *uri = json_exact_string(json_object_get(document, "$schema"));
    for (const auto &[name, draft] : drafts) {
        if (uri != nullptr && strstr(uri, (std::string("://json-schema.org/") + name).c_str()) != nullptr) {
            return draft;
        }
    }
    return uri == nullptr ? 0 : -1;
}

} // namespace json_values
