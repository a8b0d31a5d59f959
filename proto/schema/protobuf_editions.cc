#include "proto/schema/protobuf_editions.h"

#include <google/protobuf/dynamic_message.h>
#include <google/protobuf/io/tokenizer.h>
#include <google/protobuf/io/zero_copy_stream_impl_lite.h>

#include <algorithm>
#include <cstdlib>
#include <cstring>
#include <functional>
#include <sstream>
#include <vector>

#include "proto/schema/protobuf_options.h"
#include "proto/schema/protobuf_visit.h"

namespace editions
{
namespace
{

namespace pb = google::protobuf;
using Field = pb::FieldDescriptorProto;
using Token = pb::io::Tokenizer::Token;

constexpr int first_year = 2023;
constexpr int last_year = 2024;

/* Numbers from the descriptor.proto of newer libraries. */
constexpr int file_edition = 14;
constexpr int file_option_dependency = 15;
constexpr int message_visibility = 11;
constexpr int enum_visibility = 6;
constexpr int edition_2023 = 1000;
constexpr int field_presence = 1;
constexpr int legacy_required = 3;
constexpr int message_encoding = 5;
constexpr int delimited = 2;

/* The custom options of features_file, one for each kind of options. */
constexpr int carrier_number = 536870000;
constexpr char carrier_prefix[] = ".google.protobuf.features_of_";

constexpr char unsupported[] = "\"export\", \"local\" and \"import option\" are not supported";

/* The number of the field "features" in @options. 0: @options is another message. */
int features_number(const pb::Message &options)
{
    static const struct {
        const char *name;
        int number;
    } kinds[] = {{"FileOptions", 50},    {"MessageOptions", 12}, {"FieldOptions", 21},
                 {"OneofOptions", 1},    {"EnumOptions", 7},     {"EnumValueOptions", 2},
                 {"ServiceOptions", 34}, {"MethodOptions", 35},  {"ExtensionRangeOptions", 50}};
    for (const auto &kind : kinds) {
        if (options.GetDescriptor()->name() == kind.name) {
            return kind.number;
        }
    }
    return 0;
}

const pb::UnknownField *find_unknown(const pb::Message &message, int number)
{
    const pb::UnknownFieldSet &fields = message.GetReflection()->GetUnknownFields(message);
    for (int i = 0; i < fields.field_count(); i++) {
        if (fields.field(i).number() == number) {
            return &fields.field(i);
        }
    }
    return nullptr;
}

/* All occurrences of an unknown message field, which merge when they are joined. */
std::string unknown_message(const pb::Message &message, int number)
{
    const pb::UnknownFieldSet &fields = message.GetReflection()->GetUnknownFields(message);
    std::string bytes;
    for (int i = 0; i < fields.field_count(); i++) {
        if (fields.field(i).number() == number && fields.field(i).type() == pb::UnknownField::TYPE_LENGTH_DELIMITED) {
            bytes += fields.field(i).length_delimited();
        }
    }
    return bytes;
}

int checked(long year, std::string *error)
{
    if (year < first_year || year > last_year) {
        *error = "only the editions 2023 and 2024 are supported";
        return 0;
    }
    return static_cast<int>(year);
}

/* ---- texts ------------------------------------------------------------------------------------------------------- */

/* The parser reports the same errors later. */
struct CountedErrors : pb::io::ErrorCollector {
    int n = 0;

    void AddError(int, int, const std::string &) override
    {
        n++;
    }
};

/* Empty if @text is not written in an edition, or has a wrong token. */
std::vector<Token> tokenize(const std::string &text)
{
    pb::io::ArrayInputStream input(text.data(), static_cast<int>(text.size()));
    CountedErrors errors;
    pb::io::Tokenizer tokenizer(&input, &errors);
    std::vector<Token> tokens;

    while (tokenizer.Next() && (!tokens.empty() || tokenizer.current().text == "edition")) {
        tokens.push_back(tokenizer.current());
    }
    return errors.n == 0 ? tokens : std::vector<Token>();
}

/* Each token stays in its line, so that the parser's errors name the right one. */
std::string join(const std::vector<Token> &tokens)
{
    std::string text;
    int line = 0;
    int column = 0;

    for (const Token &token : tokens) {
        if (token.line > line) {
            text.append(static_cast<size_t>(token.line - line), '\n');
            column = 0;
        }
        text.append(static_cast<size_t>(std::max(token.column - column, 0)), ' ');
        text += token.text;
        line = token.line;
        column = token.end_column;
    }
    return text;
}

bool is_identifier(const std::vector<Token> &tokens, size_t at)
{
    return at < tokens.size() && tokens[at].type == pb::io::Tokenizer::TYPE_IDENTIFIER;
}

bool is_word(const std::vector<Token> &tokens, size_t at, const char *one, const char *other = "")
{
    return at < tokens.size() && (tokens[at].text == one || tokens[at].text == other);
}

/* Editions write reserved names without quotes. */
void quote_reserved_names(std::vector<Token> *tokens, size_t at)
{
    for (; is_identifier(*tokens, at) && is_word(*tokens, at + 1, ",", ";"); at += 2) {
        (*tokens)[at].text = '"' + (*tokens)[at].text + '"';
        if (is_word(*tokens, at + 1, ";")) {
            break;
        }
    }
}

/* One line of libprotobuf's text for a carrier. */
std::string restore_line(std::string line)
{
    static const std::string label = "optional ";
    static const std::string option = std::string("(") + carrier_prefix;
    static const char names[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_\", ;";
    size_t start = std::min(line.find_first_not_of(' '), line.size());
    size_t at = line.rfind(option);

    if (at != std::string::npos && line.back() == '{') { /* its value follows in the next lines */
        line.replace(at, line.find(')', at) + 1 - at, "features");
    }
    if (line.compare(start, label.size(), label) == 0 && line[start + label.size()] != '{') {
        line.erase(start, label.size());
    } else if (line.compare(start, std::strlen("reserved \""), "reserved \"") == 0 &&
               line.find_first_not_of(names) == std::string::npos) {
        line.erase(std::remove(line.begin(), line.end(), '"'), line.end());
    }
    return line;
}

/* ---- descriptors ------------------------------------------------------------------------------------------------- */

/* A descriptor has the features as an unknown field, and a parsed text as options with the name "features". */
void carry_features(pb::Message *options, int number)
{
    pb::UnknownFieldSet *unknown = options->GetReflection()->MutableUnknownFields(options);
    std::string bytes = unknown_message(*options, number);

    unknown->DeleteByNumber(number);
    if (!bytes.empty()) {
        unknown->AddLengthDelimited(carrier_number, bytes);
    }
    for (int i = 0; i < protobuf_count_uninterpreted(*options); i++) {
        pb::UninterpretedOption *option = protobuf_uninterpreted(options, i);
        if (option->name_size() > 0 && !option->name(0).is_extension() && option->name(0).name_part() == "features") {
            option->mutable_name(0)->set_name_part(carrier_prefix + options->GetDescriptor()->name());
            option->mutable_name(0)->set_is_extension(true);
        }
    }
}

void check_element(const pb::Message &element, std::string *error)
{
    const pb::Descriptor *kind = element.GetDescriptor();

    if (kind == Field::descriptor()) {
        const auto &field = static_cast<const Field &>(element);
        if (field.proto3_optional() || field.label() == Field::LABEL_REQUIRED || field.type() == Field::TYPE_GROUP) {
            *error = field.name() + ": editions have no \"optional\", \"required\" or \"group\". Use features";
        }
    } else if ((kind == pb::DescriptorProto::descriptor() && find_unknown(element, message_visibility) != nullptr) ||
               (kind == pb::EnumDescriptorProto::descriptor() && find_unknown(element, enum_visibility) != nullptr) ||
               (kind == pb::FileDescriptorProto::descriptor() &&
                find_unknown(element, file_option_dependency) != nullptr)) {
        *error = unsupported;
    }
}

/* The value of a feature in the options of a linked carrier. */
uint64_t feature_of(const pb::Message &options, int feature, uint64_t inherited)
{
    pb::UnknownFieldSet features;
    uint64_t value = inherited;

    (void)features.ParseFromString(unknown_message(options, carrier_number));
    for (int i = 0; i < features.field_count(); i++) {
        if (features.field(i).number() == feature && features.field(i).type() == pb::UnknownField::TYPE_VARINT) {
            value = features.field(i).varint();
        }
    }
    return value;
}

bool is_map_field(const pb::DescriptorProto &message, const Field &field)
{
    std::string type = field.type_name().substr(field.type_name().rfind('.') + 1);
    return std::any_of(message.nested_type().begin(), message.nested_type().end(),
                       [&](const auto &nested) { return nested.options().map_entry() && nested.name() == type; });
}

/* @encoding: the message encoding of the file. Maps never use the delimited one. */
void apply_to_message(pb::DescriptorProto *message, uint64_t encoding)
{
    if (message->options().map_entry()) {
        return;
    }
    for (auto &field : *message->mutable_field()) {
        if (field.label() == Field::LABEL_OPTIONAL &&
            feature_of(field.options(), field_presence, 0) == legacy_required) {
            field.set_label(Field::LABEL_REQUIRED);
        }
        if (field.type() == Field::TYPE_MESSAGE &&
            feature_of(field.options(), message_encoding, encoding) == delimited && !is_map_field(*message, field)) {
            field.set_type(Field::TYPE_GROUP);
        }
    }
    for (auto &nested : *message->mutable_nested_type()) {
        apply_to_message(&nested, encoding);
    }
}

} // namespace

int prepare_text(std::string *text, std::string *error)
{
    std::vector<Token> tokens = tokenize(*text);
    int edition;

    if (tokens.size() < 3) {
        return 0;
    }
    edition = checked(std::strtol(tokens[2].text.c_str() + 1, nullptr, 10), error);
    tokens[0].text = "syntax";
    tokens[2].text = "\"proto3\""; /* its fields need no label either */
    for (size_t i = 1; i < tokens.size(); i++) {
        if (!is_word(tokens, i - 1, ";", "{") && !is_word(tokens, i - 1, "}")) {
            continue; /* no statement starts here */
        }
        if (is_word(tokens, i, "reserved")) {
            quote_reserved_names(&tokens, i + 1);
        } else if ((is_word(tokens, i, "import") && is_word(tokens, i + 1, "option")) ||
                   (is_word(tokens, i, "export", "local") && is_word(tokens, i + 1, "message", "enum") &&
                    is_identifier(tokens, i + 2))) {
            *error = "line " + std::to_string(tokens[i].line + 1) + ": " + unsupported;
        }
    }
    *text = join(tokens);
    return edition;
}

int edition_of(const pb::FileDescriptorProto &file, std::string *error)
{
    const pb::UnknownField *field = find_unknown(file, file_edition);
    bool known = field != nullptr && field->type() == pb::UnknownField::TYPE_VARINT && field->varint() < INT32_MAX;

    if (file.syntax() != "editions") {
        return 0;
    }
    return checked(known ? static_cast<long>(field->varint()) - edition_2023 + first_year : 0, error);
}

void make_carrier(pb::FileDescriptorProto *file, std::string *error)
{
    protobuf_visit(file, [&](pb::Message *element) {
        int number = features_number(*element);
        check_element(*element, error);
        if (number != 0) {
            carry_features(element, number);
        }
    });
    file->clear_syntax();
    file->add_dependency(features_file);
}

void apply_features(pb::FileDescriptorProto *file)
{
    uint64_t encoding = feature_of(file->options(), message_encoding, 0);
    for (auto &message : *file->mutable_message_type()) {
        apply_to_message(&message, encoding);
    }
}

std::string restore_text(const std::string &carrier, int edition)
{
    const std::string import = std::string("import \"") + features_file + "\";";
    std::istringstream lines(carrier);
    std::string text = "edition = \"" + std::to_string(edition) + "\";\n";
    std::string line;

    std::getline(lines, line); /* the syntax */
    while (std::getline(lines, line)) {
        if (line != import) {
            text += restore_line(line) + '\n';
        }
    }
    return text;
}

bool restore_descriptor(pb::FileDescriptorProto *file, int edition, const pb::Descriptor *features)
{
    pb::DynamicMessageFactory factory;
    bool ok = true;

    protobuf_visit(file, [&](pb::Message *element) {
        int number = features_number(*element);
        ok = ok && (number == 0 || protobuf_interpret_option(element, carrier_prefix + element->GetDescriptor()->name(),
                                                             number, *factory.GetPrototype(features)));
    });
    file->mutable_dependency()->RemoveLast();
    file->set_syntax("editions");
    file->mutable_unknown_fields()->AddVarint(file_edition, static_cast<uint64_t>(edition) - first_year + edition_2023);
    return ok;
}

} // namespace editions
