/* In C++, because libprotobuf parses .proto texts and links descriptors, and nothing in C does.
 *
 * Clients send a schema either as text or as a file descriptor in base64. Both become a linked descriptor, and its text
 * is the schema's one form. */
#include "proto/schema/protobuf.h"

#include <google/protobuf/compiler/parser.h>
#include <google/protobuf/descriptor.h>
#include <google/protobuf/descriptor.pb.h>
#include <google/protobuf/dynamic_message.h>
#include <google/protobuf/io/coded_stream.h>
#include <google/protobuf/io/tokenizer.h>
#include <google/protobuf/io/zero_copy_stream_impl_lite.h>
#include <google/protobuf/util/json_util.h>
#include <google/protobuf/util/type_resolver_util.h>

#include <algorithm>
#include <cctype>
#include <cstdlib>
#include <cstring>
#include <memory>
#include <new>
#include <set>
#include <string>
#include <vector>

extern "C" {
#include "proto/base/base64.h"
}
#include "proto/schema/protobuf_check.h"
#include "proto/schema/protobuf_compare.h"
#include "proto/schema/protobuf_cost.h"
#include "proto/schema/protobuf_editions.h"
#include "proto/schema/protobuf_json.h"
#include "proto/schema/protobuf_known.h"
#include "proto/schema/protobuf_normalize.h"
#include "proto/schema/protobuf_numbers.h"
#include "proto/schema/protobuf_options.h"
#include "proto/schema/record_limits.h"

namespace pb = google::protobuf;

struct protobuf {
    std::unique_ptr<pb::DescriptorPool> pool;
    const pb::FileDescriptor *file;
    int edition;                     /* 0: proto2 or proto3 */
    pb::FileDescriptorProto carrier; /* of an edition: @file before its features were applied */
    size_t width;                    /* the largest protobuf_width_of() */
    bool shows_json_names;           /* a field's own name would put its value into another field */
    mutable pb::DynamicMessageFactory factory;
};

namespace
{

const char main_name[] = "schema.proto";
const char meta_name[] = "confluent/meta.proto";
const char type_url_prefix[] = "type.googleapis.com";
constexpr size_t RECORD_STEPS_MAX = 30000000;

/* Keeps the first error. */
class Errors : public pb::io::ErrorCollector, public pb::DescriptorPool::ErrorCollector
{
  public:
    std::string text;

    void AddError(int line, int column, const std::string &message) override
    {
        add("line " + std::to_string(line + 1) + ", column " + std::to_string(column + 1) + ": " + message);
    }

    void AddError(const std::string &file, const std::string &element, const pb::Message *, ErrorLocation,
                  const std::string &message) override
    {
        add((file == main_name ? "" : file + ": ") + (element.empty() ? "" : element + ": ") + message);
    }

  private:
    void add(const std::string &message)
    {
        if (text.empty()) {
            text = message;
        }
    }
};

/* ---- texts and descriptors --------------------------------------------------------------------------------------- */

/* libprotobuf's parser calls itself for each message in a message, until the stack ends. Braces in comments count, too.
 */
bool too_deep(const char *text, size_t size)
{
    unsigned depth = 0;
    for (size_t i = 0; i < size; i++) {
        if (text[i] == '{' && ++depth > SCHEMA_DEPTH_MAX) {
            return true;
        }
        depth -= text[i] == '}' && depth > 0;
    }
    return false;
}

std::string default_json_name(const std::string &name)
{
    std::string out;
    for (size_t i = 0; i < name.size(); i++) {
        if (name[i] != '_') {
            out += i > 0 && name[i - 1] == '_' ? static_cast<char>(std::toupper(name[i])) : name[i];
        }
    }
    return out;
}

/* Only some clients send a name for JSON that follows from the field's name. With @all, the others go too. Returns how
 * many have gone. */
size_t drop_json_names(pb::RepeatedPtrField<pb::DescriptorProto> *messages, bool all)
{
    size_t n = 0;
    for (auto &message : *messages) {
        for (auto &field : *message.mutable_field()) {
            if (field.has_json_name() && (all || field.json_name() == default_json_name(field.name()))) {
                field.clear_json_name();
                n++;
            }
        }
        for (auto &field : *message.mutable_extension()) {
            field.clear_json_name();
        }
        n += drop_json_names(message.mutable_nested_type(), all);
    }
    return n;
}

/* Whether one field's name is another's name for JSON, which parsers prefer. */
bool has_hidden_name(const pb::Descriptor *type)
{
    bool found = false;
    for (int i = 0; i < type->field_count(); i++) {
        const pb::FieldDescriptor *f = type->field(i);
        found |= f->has_json_name() && f->json_name() != f->name() && type->FindFieldByName(f->json_name()) != nullptr;
    }
    for (int i = 0; i < type->nested_type_count(); i++) {
        found |= has_hidden_name(type->nested_type(i));
    }
    return found;
}

bool read_text(const char *text, size_t size, pb::FileDescriptorProto *out, Errors *errors)
{
    pb::io::ArrayInputStream input(text, static_cast<int>(size));
    pb::io::Tokenizer tokenizer(&input, errors);
    pb::compiler::Parser parser;
    parser.RecordErrorsTo(errors);
    return parser.Parse(&tokenizer, out) && errors->text.empty();
}

bool read_base64(const char *text, size_t size, pb::FileDescriptorProto *out)
{
    std::string padded(text, std::find(text, text + size, '='));
    padded.append((4 - padded.size() % 4) % 4, '=');
    std::vector<uint8_t> bytes(padded.size());

    return base64_decode(BASE64_PADDED, padded.data(), padded.size(), bytes.data(), bytes.size(), &size) && size > 0 &&
           out->ParseFromArray(bytes.data(), static_cast<int>(size));
}

/* A file in an edition becomes its carrier (protobuf_editions.h). */
bool read_schema(const char *text, size_t size, pb::FileDescriptorProto *out, int *edition, Errors *errors)
{
    pb::LogSilencer silence; /* errors are returned, not printed */
    if (too_deep(text, size)) {
        errors->text = "messages stand inside each other more than " + std::to_string(SCHEMA_DEPTH_MAX) + " deep";
        return false;
    }
    if (read_base64(text, size, out)) {
        *edition = editions::edition_of(*out, &errors->text);
    } else {
        std::string prepared = protobuf_rewrite_numbers(std::string(text, size));
        out->Clear();
        *edition = editions::prepare_text(&prepared, &errors->text);
        if (!read_text(prepared.data(), prepared.size(), out, errors)) {
            return false;
        }
    }
    if (*edition != 0) {
        editions::make_carrier(out, &errors->text);
    }
    out->clear_source_code_info();
    protobuf_resolve_non_finite(out);
    drop_json_names(out->mutable_message_type(), false);
    for (auto &field : *out->mutable_extension()) {
        field.clear_json_name();
    }
    return errors->text.empty();
}

/* ---- linking ----------------------------------------------------------------------------------------------------- */

const pb::FileDescriptor *link(pb::DescriptorPool *pool, pb::FileDescriptorProto *file, const std::string &name,
                               Errors *errors);

/* Add an import that clients never register. */
void link_known(pb::DescriptorPool *pool, const std::string &name, Errors *errors)
{
    for (const auto &known : known_files) {
        pb::FileDescriptorProto file;
        if (name == known.name && pool->FindFileByName(name) == nullptr &&
            read_text(known.text, std::strlen(known.text), &file, errors)) {
            (void)link(pool, &file, name, errors);
        }
    }
}

bool link_imports(pb::DescriptorPool *pool, const pb::FileDescriptorProto &file, Errors *errors)
{
    for (const auto &import : file.dependency()) {
        link_known(pool, import, errors);
        if (pool->FindFileByName(import) == nullptr && errors->text.empty()) {
            errors->text = "the import \"" + import + "\" is not among the references";
        }
    }
    return errors->text.empty();
}

const pb::FileDescriptor *link(pb::DescriptorPool *pool, pb::FileDescriptorProto *file, const std::string &name,
                               Errors *errors)
{
    const pb::FileDescriptor *out;
    file->set_name(name);
    out = link_imports(pool, *file, errors) ? pool->BuildFileCollectingErrors(*file, errors) : nullptr;
    return errors->text.empty() ? out : nullptr;
}

/* The features of a carrier can be read only when it is linked. So it is linked twice, first in a pool of its own. */
const pb::FileDescriptor *link_edition(struct protobuf *p, pb::FileDescriptorProto *file, const std::string &name,
                                       Errors *errors)
{
    pb::DescriptorPool scratch(p->pool.get());
    const pb::FileDescriptor *linked =
        link_imports(p->pool.get(), *file, errors) ? link(&scratch, file, name, errors) : nullptr;

    if (linked == nullptr) {
        return nullptr;
    }
    p->carrier.Clear();
    linked->CopyTo(&p->carrier);
    *file = p->carrier;
    editions::apply_features(file);
    if (name != main_name) { /* a proto3 file may use the enums of an edition, but not those of proto2 */
        Errors ignored;
        file->set_syntax("proto3");
        linked = link(p->pool.get(), file, name, &ignored);
        if (linked != nullptr) {
            return linked;
        }
        file->clear_syntax();
    }
    return link(p->pool.get(), file, name, errors);
}

/* ------------------------------------------------------------------------------------------------------------------ */

int copy_out(const std::string &from, char **out, size_t *size)
{
    *out = static_cast<char *>(std::malloc(from.size() + 1));
    if (*out == nullptr) {
        return ERR_NOMEM;
    }
    std::memcpy(*out, from.c_str(), from.size() + 1);
    *size = from.size();
    return 0;
}

/* Only comments, or base64 that happens to decode. Both are valid for libprotobuf. */
bool is_blank(const pb::FileDescriptorProto &file, const struct schema_source &source)
{
    pb::FileDescriptorProto decoded;
    if (read_base64(source.text, source.size, &decoded)) {
        return !file.has_syntax() && !file.has_package() && !file.has_options() &&
               file.dependency_size() + file.message_type_size() + file.enum_type_size() + file.service_size() == 0;
    }
    pb::io::ArrayInputStream input(source.text, static_cast<int>(source.size));
    Errors ignored;
    pb::io::Tokenizer tokenizer(&input, &ignored);
    while (tokenizer.Next() && tokenizer.current().text == ";") {
    }
    return tokenizer.current().type == pb::io::Tokenizer::TYPE_END;
}

int parse(const struct schema_source *sources, uint32_t n, bool strict, struct protobuf *p, char *errmsg)
{
    std::set<std::string> names;
    Errors errors;
    p->pool.reset(new pb::DescriptorPool(pb::DescriptorPool::generated_pool()));
    for (uint32_t i = 0; i < n && errors.text.empty(); i++) {
        std::string name = i + 1 == n ? main_name : sources[i].name;
        pb::FileDescriptorProto file;
        /* If references lead to two versions of one file, Confluent's registry takes the first. */
        if (!strict && i + 1 < n && !names.insert(name).second) {
            continue;
        }
        if (!read_schema(sources[i].text, sources[i].size, &file, &p->edition, &errors)) {
            break;
        }
        if (strict && i + 1 == n && p->edition == 0 && is_blank(file, sources[i])) {
            errors.text = "it is empty: it has no syntax statement, import or declaration";
        } else {
            p->file =
                p->edition != 0 ? link_edition(p, &file, name, &errors) : link(p->pool.get(), &file, name, &errors);
        }
        if (errors.text.empty() && p->file != nullptr) {
            p->width = std::max(p->width, protobuf_width_of(p->file));
            for (int k = 0; k < p->file->message_type_count(); k++) {
                p->shows_json_names |= has_hidden_name(p->file->message_type(k));
            }
        }
    }
    if (!errors.text.empty()) {
        snprintf(errmsg, ERRMSG_SIZE, "%s", errors.text.c_str());
        return ERR_INVALID;
    }
    return p->file == nullptr ? ERR_INVALID : 0;
}

int print(const struct protobuf *p, bool normalize, bool json_names, std::string *out)
{
    pb::DescriptorPool scratch(p->pool.get());
    pb::FileDescriptorProto copy = p->carrier;
    const pb::FileDescriptor *file = p->file;
    Errors errors;

    if ((normalize || !json_names) && p->edition == 0) {
        copy.Clear();
        p->file->CopyTo(&copy);
    }
    if (!json_names && drop_json_names(copy.mutable_message_type(), true) == 0) {
        return ERR_NOT_FOUND;
    }
    if (normalize) {
        protobuf_normalize(&copy);
    }
    if (normalize || !json_names || p->edition != 0) {
        file = scratch.BuildFileCollectingErrors(copy, &errors);
    }
    if (file == nullptr) {
        return ERR_INVALID;
    }
    *out = p->edition != 0 ? editions::restore_text(file->DebugString(), p->edition) : file->DebugString();
    return 0;
}

/* The descriptor of a text that print() has written. It is not linked. */
bool serialize(const char *text, size_t size, std::string *out)
{
    pb::LogSilencer silence;
    pb::DescriptorPool pool(pb::DescriptorPool::generated_pool());
    pb::FileDescriptorProto file;
    Errors errors;
    int edition;

    if (!read_schema(text, size, &file, &edition, &errors)) {
        return false;
    }
    if (edition != 0) {
        for (const auto &import : file.dependency()) {
            link_known(&pool, import, &errors);
        }
        if (!editions::restore_descriptor(&file, edition, pool.FindMessageTypeByName("google.protobuf.FeatureSet"))) {
            return false;
        }
    }
    /* Without its tags, a serializer would leave a sensitive field in clear text. */
    if (memmem(text, size, "(.confluent.", std::strlen("(.confluent.")) != nullptr) {
        link_known(&pool, meta_name, &errors);
        const pb::FileDescriptor *meta = pool.FindFileByName(meta_name);
        if (meta == nullptr || !protobuf_interpret_options(&file, *meta)) {
            return false;
        }
    }
    return file.SerializeToString(out);
}

/* The message that a record begins with: how many numbers, and each as a position in the one before. A single 0 is the
 * first message. nullptr: there is none. */
const pb::Descriptor *read_path(const pb::FileDescriptor *file, pb::io::CodedInputStream *in)
{
    const pb::Descriptor *message = nullptr;
    uint32_t n;
    if (!in->ReadVarint32(&n) || (n & 1) != 0 || n / 2 > SCHEMA_DEPTH_MAX) {
        return nullptr;
    }
    for (uint32_t i = 0; i < (n == 0 ? 1 : n / 2); i++) {
        uint32_t at = 0;
        int count = message == nullptr ? file->message_type_count() : message->nested_type_count();
        if ((n > 0 && !in->ReadVarint32(&at)) || (at & 1) != 0 || static_cast<int>(at / 2) >= count) {
            return nullptr;
        }
        message = message == nullptr ? file->message_type(at / 2) : message->nested_type(at / 2);
    }
    return message;
}

/* libprotobuf writes a negative zero as -0, which parsers take for the integer 0. */
std::string with_negative_zeros(const std::string &json)
{
    std::string out;
    size_t copied = 0;
    bool in_string = false;

    for (size_t i = 0; i < json.size(); i += json[i] == '\\' ? 2 : 1) {
        in_string ^= json[i] == '"';
        if (!in_string && json[i] == '-' && json[i + 1] == '0' && std::strchr(",]}", json[i + 2]) != nullptr) {
            out.append(json, copied, i + 2 - copied).append(".0");
            copied = i + 2;
        }
    }
    return out.append(json, copied);
}

bool is_affordable(const protobuf_cost &cost)
{
    return cost.tree_bytes <= RECORD_TREE_MAX_BYTES && cost.steps <= RECORD_STEPS_MAX;
}

int decode(const struct protobuf *p, const void *bytes, size_t size, bool with_defaults, std::string *out)
{
    pb::LogSilencer silence;
    pb::io::CodedInputStream in(static_cast<const uint8_t *>(bytes), static_cast<int>(size));
    const pb::Descriptor *type = read_path(p->file, &in);
    pb::util::JsonPrintOptions options;
    if (type == nullptr) {
        return ERR_MALFORMED;
    }
    size_t path_size = static_cast<size_t>(in.CurrentPosition());
    protobuf_cost cost =
        protobuf_cost_of(type, static_cast<const uint8_t *>(bytes) + path_size, size - path_size, with_defaults);
    if (!is_affordable(cost) || cost.name_bytes > record_output_max(size)) {
        return ERR_TOO_BIG;
    }
    std::unique_ptr<pb::Message> message(p->factory.GetPrototype(type)->New());
    options.preserve_proto_field_names = !p->shows_json_names;
    options.always_print_primitive_fields = with_defaults;
    return message->ParseFromCodedStream(&in) && in.ConsumedEntireMessage() &&
                   pb::util::MessageToJsonString(*message, out, options).ok()
               ? 0
               : ERR_MALFORMED;
}

/* The JSON becomes bytes first, so that the cost of the message is known before it is built. The message then puts the
 * fields in order, which gives equal keys equal bytes. */
int encode(const struct protobuf *p, const char *text, size_t size, std::string *out, size_t *steps, char *errmsg)
{
    pb::LogSilencer silence;
    std::string bytes;
    if (p->file->message_type_count() == 0) {
        snprintf(errmsg, ERRMSG_SIZE, "the schema has no message");
        return ERR_MALFORMED;
    }
    const pb::Descriptor *type = p->file->message_type(0);
    size_t parsing_steps = protobuf_json_steps(p->width, text, size);
    if (parsing_steps > RECORD_STEPS_MAX) {
        snprintf(errmsg, ERRMSG_SIZE, RECORD_TOO_LARGE);
        return ERR_TOO_BIG;
    }
    std::string exact;
    *steps += parsing_steps;
    if (!protobuf_json_prepare(type, {text, size}, &exact, errmsg)) {
        return ERR_MALFORMED;
    }
    std::unique_ptr<pb::util::TypeResolver> resolver(
        pb::util::NewTypeResolverForDescriptorPool(type_url_prefix, p->pool.get()));
    auto status =
        pb::util::JsonToBinaryString(resolver.get(), type_url_prefix + ("/" + type->full_name()), exact, &bytes);
    protobuf_cost cost = protobuf_cost_of(type, bytes.data(), bytes.size(), false);

    *steps += cost.steps;
    if (!status.ok()) {
        std::string why(status.message());
        *steps += p->width; /* for the types that it has met, of which @bytes may show nothing */
        snprintf(errmsg, ERRMSG_SIZE, "%s", why.substr(0, why.find('\n')).c_str());
        return ERR_MALFORMED;
    }
    if (!is_affordable(cost)) {
        snprintf(errmsg, ERRMSG_SIZE, RECORD_TOO_LARGE);
        return ERR_TOO_BIG;
    }
    std::unique_ptr<pb::Message> message(p->factory.GetPrototype(type)->New());
    if (!message->ParseFromString(bytes)) {
        snprintf(errmsg, ERRMSG_SIZE, "it is not a valid %s", type->full_name().c_str());
        return ERR_MALFORMED;
    }
    out->assign(1, '\0');
    return message->AppendToString(out) ? 0 : ERR_MALFORMED;
}

} // namespace

int protobuf_parse(const struct schema_source *sources, uint32_t n, bool strict, struct protobuf **out, char *errmsg)
{
    try {
        std::unique_ptr<struct protobuf> p(new struct protobuf());
        int rv = parse(sources, n, strict, p.get(), errmsg);
        if (rv == 0) {
            *out = p.release();
        }
        return rv;
    } catch (const std::bad_alloc &) {
        return ERR_NOMEM;
    }
}

void protobuf_free(struct protobuf *p)
{
    delete p;
}

const char *protobuf_message_name(const struct protobuf *p)
{
    return p->file->message_type_count() > 0 ? p->file->message_type(0)->full_name().data() : nullptr;
}

int protobuf_write_message_names(const struct protobuf *p, FILE *out)
{
    try {
        std::set<const pb::Descriptor *> seen;
        std::vector<const pb::Descriptor *> found;

        if (p->file->message_type_count() > 0) {
            found.push_back(p->file->message_type(0));
        }
        for (size_t i = 0; i < found.size(); i++) {
            (void)fwrite(found[i]->full_name().c_str(), 1, found[i]->full_name().size() + 1, out);
            for (int k = 0; k < found[i]->field_count(); k++) {
                const pb::Descriptor *type = found[i]->field(k)->message_type();
                if (type != nullptr && seen.insert(type).second) {
                    found.push_back(type);
                }
            }
        }
        return 0;
    } catch (const std::bad_alloc &) {
        return ERR_NOMEM;
    }
}

bool protobuf_is_edition(const struct protobuf *p)
{
    return p->edition != 0;
}

int protobuf_print(const struct protobuf *p, bool normalize, bool json_names, char **out, size_t *size)
{
    try {
        std::string text;
        int rv = print(p, normalize, json_names, &text);
        return rv == 0 ? copy_out(text, out, size) : rv;
    } catch (const std::bad_alloc &) {
        return ERR_NOMEM;
    }
}

int protobuf_compare(const struct protobuf *reader, const struct protobuf *writer, bool reader_is_new,
                     struct schema_problems *problems)
{
    try {
        struct problem_path path = {};
        path.problems = problems;
        path.reader_is_new = reader_is_new;
        protobuf_compare_files(reader->file, writer->file, &path);
        return path.failed ? ERR_NOMEM : 0;
    } catch (const std::bad_alloc &) {
        return ERR_NOMEM;
    }
}

int protobuf_serialize(const char *text, size_t size, char **out, size_t *out_size)
{
    static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    try {
        std::string bytes;
        std::string encoded;
        if (!serialize(text, size, &bytes)) {
            return ERR_INVALID;
        }
        for (size_t i = 0; i < bytes.size(); i += 3) {
            size_t left = bytes.size() - i;
            uint32_t word = static_cast<uint8_t>(bytes[i]) << 16 |
                            (left > 1 ? static_cast<uint8_t>(bytes[i + 1]) << 8 : 0) |
                            (left > 2 ? static_cast<uint8_t>(bytes[i + 2]) : 0);
            encoded.push_back(digits[word >> 18]);
            encoded.push_back(digits[word >> 12 & 63]);
            encoded.push_back(left > 1 ? digits[word >> 6 & 63] : '=');
            encoded.push_back(left > 2 ? digits[word & 63] : '=');
        }
        return copy_out(encoded, out, out_size);
    } catch (const std::bad_alloc &) {
        return ERR_NOMEM;
    }
}

int protobuf_decode(const struct protobuf *p, const void *bytes, size_t size, bool with_defaults, char **out,
                    size_t *out_size)
{
    try {
        std::string text;
        int rv = decode(p, bytes, size, with_defaults, &text);
        return rv == 0 ? copy_out(with_negative_zeros(text), out, out_size) : rv;
    } catch (const std::bad_alloc &) {
        return ERR_NOMEM;
    }
}

int protobuf_check(const struct protobuf *p, const struct schema_record *record, struct schema_fault *fault)
{
    try {
        pb::io::CodedInputStream in(record->bytes, static_cast<int>(record->size));
        pb::io::CodedInputStream path(record->path, static_cast<int>(record->path_size));
        const pb::Descriptor *type = read_path(p->file, record->path != nullptr ? &path : &in);
        if (type == nullptr) {
            fault->what = "the schema has no message with these indexes";
        }
        return type != nullptr && protobuf_check_message(type, &in, fault) ? 0 : ERR_MALFORMED;
    } catch (const std::bad_alloc &) {
        return ERR_NOMEM;
    }
}

int protobuf_encode(const struct protobuf *p, const char *text, size_t size, char **out, size_t *out_size,
                    size_t *steps, char *errmsg)
{
    try {
        std::string bytes;
        int rv = encode(p, text, size, &bytes, steps, errmsg);
        return rv == 0 ? copy_out(bytes, out, out_size) : rv;
    } catch (const std::bad_alloc &) {
        return ERR_NOMEM;
    }
}
