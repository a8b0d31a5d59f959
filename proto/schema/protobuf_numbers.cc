#include "proto/schema/protobuf_numbers.h"

#include <google/protobuf/io/tokenizer.h>

#include <algorithm>
#include <cctype>
#include <cstdint>
#include <limits>

#include "proto/schema/protobuf_visit.h"

namespace pb = google::protobuf;

namespace
{

bool is_in_word(char c)
{
    return std::isalnum(static_cast<unsigned char>(c)) != 0 || c == '_' || c == '.';
}

/* The end of the comment that starts at @at; @at if there is none. */
size_t comment_end(const std::string &text, size_t at)
{
    if (text.compare(at, 2, "//") == 0) {
        return std::min(text.find('\n', at), text.size());
    }
    if (text.compare(at, 2, "/*") == 0) {
        return std::min(text.find("*/", at + 2), text.size() - 2) + 2;
    }
    return at;
}

/* The end of the string, word, number or single character that starts at @at. */
size_t token_end(const std::string &text, size_t at)
{
    size_t end = at + 1;
    if (text[at] == '"' || text[at] == '\'') {
        while (end < text.size() && text[end] != text[at]) {
            end += text[end] == '\\' ? 2 : 1;
        }
        return std::min(end + 1, text.size());
    }
    while (is_in_word(text[at]) && end < text.size() && is_in_word(text[end])) {
        end++;
    }
    return end;
}

bool is_too_large(const std::string &token, bool negative)
{
    uint64_t ignored = 0;
    return token[0] != '0' && token.find_first_not_of("0123456789") == std::string::npos &&
           !pb::io::Tokenizer::ParseInteger(token, negative ? uint64_t{1} << 63 : UINT64_MAX, &ignored);
}

} // namespace

std::string protobuf_rewrite_numbers(const std::string &text)
{
    std::string out;
    size_t minus = std::string::npos; /* in @out: the previous token, if it is a sign */

    for (size_t at = 0, end = 0; at < text.size(); at = end) {
        end = std::isspace(static_cast<unsigned char>(text[at])) != 0 ? at + 1 : comment_end(text, at);
        if (end > at) {
            out.append(text, at, end - at);
            continue;
        }
        end = token_end(text, at);
        std::string token = text.substr(at, end - at);
        bool negative = minus != std::string::npos;
        bool in_exponent = at >= 2 && (text[at - 1] == '-' || text[at - 1] == '+') && is_in_word(text[at - 2]);
        if (negative && token == "inf") {
            token = "1e999";
        } else if (negative && token == "nan") {
            out[minus] = ' ';
        } else if (!in_exponent && is_too_large(token, negative)) {
            token += ".0";
        }
        minus = token == "-" ? out.size() : std::string::npos;
        out += token;
    }
    return out;
}

/* An option keeps its identifier too, in case that is the value of an enum. */
void protobuf_resolve_non_finite(pb::FileDescriptorProto *file)
{
    protobuf_visit(file, [](pb::Message *message) {
        auto *option = pb::DynamicCastToGenerated<pb::UninterpretedOption>(message);
        if (option != nullptr && option->identifier_value() == "inf") {
            option->set_double_value(std::numeric_limits<double>::infinity());
        } else if (option != nullptr && option->identifier_value() == "nan") {
            option->set_double_value(std::numeric_limits<double>::quiet_NaN());
        }
    });
}
