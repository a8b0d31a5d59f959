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

#include <cstdlib>
#include <cstring>
#include <memory>
#include <new>
#include <set>
#include <string>

extern "C" {
#include "proto/schema/problems.h"
}
#include "proto/schema/protobuf_check.h"
#include "proto/schema/protobuf_known.h"

namespace pb = google::protobuf;

struct protobuf {
    std::unique_ptr<pb::DescriptorPool> pool;
    const pb::FileDescriptor *file;
};

namespace
{

const char main_name[] = "schema.proto";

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

/* The name for JSON follows from the field's name. Only some clients send it. */
void drop_json_names(pb::DescriptorProto *message)
{
    for (auto &field : *message->mutable_field()) {
        field.clear_json_name();
    }
    for (auto &nested : *message->mutable_nested_type()) {
        drop_json_names(&nested);
    }
}

bool read_text(const char *text, size_t size, pb::FileDescriptorProto *out, Errors *errors)
{
    pb::io::ArrayInputStream input(text, static_cast<int>(size));
    pb::io::Tokenizer tokenizer(&input, errors);
    pb::compiler::Parser parser;
    parser.RecordErrorsTo(errors);
    return parser.Parse(&tokenizer, out) && errors->text.empty();
}

int base64_digit(char c)
{
    const char *digits = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    const char *at = c == '\0' ? nullptr : std::strchr(digits, c);
    return at == nullptr ? -1 : static_cast<int>(at - digits);
}

bool read_base64(const char *text, size_t size, pb::FileDescriptorProto *out)
{
    std::string bytes;
    uint32_t word = 0;
    unsigned bits = 0;
    for (size_t i = 0; i < size && text[i] != '='; i++) {
        int digit = base64_digit(text[i]);
        if (digit < 0) {
            return false;
        }
        word = word << 6 | static_cast<uint32_t>(digit);
        bits += 6;
        if (bits >= 8) {
            bits -= 8;
            bytes.push_back(static_cast<char>(word >> bits & 0xff));
        }
    }
    return !bytes.empty() && out->ParseFromString(bytes);
}

bool read_schema(const char *text, size_t size, pb::FileDescriptorProto *out, Errors *errors)
{
    pb::LogSilencer silence; /* errors are returned, not printed */
    if (too_deep(text, size)) {
        errors->text = "messages stand inside each other more than " + std::to_string(SCHEMA_DEPTH_MAX) + " deep";
        return false;
    }
    if (!read_base64(text, size, out)) {
        out->Clear();
        if (!read_text(text, size, out, errors)) {
            return false;
        }
    }
    out->clear_source_code_info();
    for (auto &message : *out->mutable_message_type()) {
        drop_json_names(&message);
    }
    for (auto &field : *out->mutable_extension()) {
        field.clear_json_name();
    }
    return true;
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

const pb::FileDescriptor *link(pb::DescriptorPool *pool, pb::FileDescriptorProto *file, const std::string &name,
                               Errors *errors)
{
    const pb::FileDescriptor *out;
    for (const auto &import : file->dependency()) {
        link_known(pool, import, errors);
        if (pool->FindFileByName(import) == nullptr && errors->text.empty()) {
            errors->text = "the import \"" + import + "\" is not among the references";
            return nullptr;
        }
    }
    file->set_name(name);
    out = pool->BuildFileCollectingErrors(*file, errors);
    return errors->text.empty() ? out : nullptr;
}

/* ---- comparison -------------------------------------------------------------------------------------------------- */

/* Types with the same encoding, or one that readers convert. */
int family(const pb::FieldDescriptor *f)
{
    switch (f->type()) {
    case pb::FieldDescriptor::TYPE_INT32:
    case pb::FieldDescriptor::TYPE_UINT32:
    case pb::FieldDescriptor::TYPE_INT64:
    case pb::FieldDescriptor::TYPE_UINT64:
    case pb::FieldDescriptor::TYPE_BOOL:
    case pb::FieldDescriptor::TYPE_ENUM:
        return 1;
    case pb::FieldDescriptor::TYPE_SINT32:
    case pb::FieldDescriptor::TYPE_SINT64:
        return 2;
    case pb::FieldDescriptor::TYPE_STRING:
    case pb::FieldDescriptor::TYPE_BYTES:
        return 3;
    case pb::FieldDescriptor::TYPE_FIXED32:
    case pb::FieldDescriptor::TYPE_SFIXED32:
        return 4;
    case pb::FieldDescriptor::TYPE_FIXED64:
    case pb::FieldDescriptor::TYPE_SFIXED64:
        return 5;
    default:
        return 100 + f->type();
    }
}

std::string type_name(const pb::FieldDescriptor *f)
{
    return f->message_type() != nullptr ? f->message_type()->full_name() : f->type_name();
}

bool is_packed_kind(const pb::FieldDescriptor *f)
{
    return f->message_type() == nullptr && family(f) != 3;
}

class Comparison
{
  public:
    Comparison(struct problem_path *path_) : path(path_)
    {
    }

    void files(const pb::FileDescriptor *r, const pb::FileDescriptor *w)
    {
        if (r->package() != w->package()) {
            problem_add(path, "PACKAGE_CHANGED", "the package was \"%s\" and is \"%s\" now. Keep the package",
                        was(r, w)->package().c_str(), is(r, w)->package().c_str());
            return; /* then each message has another name */
        }
        for (int i = 0; i < w->message_type_count(); i++) {
            pair(r->FindMessageTypeByName(w->message_type(i)->name()), w->message_type(i));
        }
    }

  private:
    struct problem_path *path;

    template <typename T> T was(T r, T w) const
    {
        return path->reader_is_new ? w : r;
    }
    template <typename T> T is(T r, T w) const
    {
        return path->reader_is_new ? r : w;
    }

    void pair(const pb::Descriptor *r, const pb::Descriptor *w)
    {
        size_t mark = problem_enter(path, path->size > 0 ? "." : "", w->name().c_str());
        if (r != nullptr) {
            messages(r, w);
        } else if (path->reader_is_new) {
            problem_add(path, "MESSAGE_REMOVED", "the new schema lacks this message. Keep it");
        } else {
            problem_add(path, "MESSAGE_REMOVED",
                        "programs with the earlier schema do not know this message. Add it when no such program reads "
                        "any more");
        }
        problem_leave(path, mark);
    }

    void messages(const pb::Descriptor *r, const pb::Descriptor *w)
    {
        for (int i = 0; i < w->nested_type_count(); i++) {
            if (!w->nested_type(i)->options().map_entry()) { /* such a type belongs to its field */
                pair(r->FindNestedTypeByName(w->nested_type(i)->name()), w->nested_type(i));
            }
        }
        for (int i = 0; i < w->field_count(); i++) {
            field(r, r->FindFieldByNumber(w->field(i)->number()), w->field(i));
        }
        for (int i = 0; i < r->field_count(); i++) {
            if (r->field(i)->is_required() && w->FindFieldByNumber(r->field(i)->number()) == nullptr) {
                report(r->field(i), "REQUIRED_FIELD_ADDED",
                       "records of the other schema lack this field. Make it optional");
            }
        }
        oneofs(r, w);
    }

    void report(const pb::FieldDescriptor *f, const char *rule, const char *text)
    {
        std::string name = f->name() + " (field " + std::to_string(f->number()) + ")";
        size_t mark = problem_enter(path, ".", name.c_str());
        problem_add(path, rule, "%s", text);
        problem_leave(path, mark);
    }

    void field(const pb::Descriptor *in, const pb::FieldDescriptor *r, const pb::FieldDescriptor *w)
    {
        if (r == nullptr) {
            if (w->is_required()) {
                report(w, "REQUIRED_FIELD_REMOVED",
                       "only one of the schemas has this required field. Keep it, or never add it");
            } else if (w->real_containing_oneof() != nullptr &&
                       in->FindOneofByName(w->real_containing_oneof()->name()) != nullptr) {
                report(w, "ONEOF_FIELD_REMOVED", "it belongs to a oneof, and only one of the schemas has it. Keep it");
            }
            return;
        }
        if (r->message_type() != nullptr && w->message_type() != nullptr && r->is_map() && w->is_map()) {
            field(in, r->message_type()->map_key(), w->message_type()->map_key());
            field(in, r->message_type()->map_value(), w->message_type()->map_value());
        } else if (family(r) != family(w) || (r->message_type() != nullptr && type_name(r) != type_name(w))) {
            std::string text = "the type was " + type_name(was(r, w)) + " and is " + type_name(is(r, w)) +
                               " now. Keep the type, or give the new field a number of its own";
            report(w, r->message_type() != nullptr ? "FIELD_NAMED_TYPE_CHANGED" : "FIELD_SCALAR_KIND_CHANGED",
                   text.c_str());
        } else if (r->is_repeated() != w->is_repeated() && is_packed_kind(r)) {
            report(w, "FIELD_NUMERIC_LABEL_CHANGED",
                   "numbers cannot change between one and repeated. Give the new field a number of its own");
        }
    }

    /* Fields that stood alone, and share a oneof now: a record may have several of them. */
    void oneofs(const pb::Descriptor *r, const pb::Descriptor *w)
    {
        for (int i = 0; i < r->real_oneof_decl_count(); i++) {
            const pb::OneofDescriptor *o = r->oneof_decl(i);
            const pb::FieldDescriptor *moved = nullptr;
            int n = 0;
            for (int k = 0; k < o->field_count(); k++) {
                const pb::FieldDescriptor *from = w->FindFieldByNumber(o->field(k)->number());
                if (from != nullptr && from->real_containing_oneof() == nullptr) {
                    moved = from;
                    n++;
                }
            }
            if (n > 1 || (n == 1 && w->FindOneofByName(o->name()) != nullptr)) {
                report(moved, n > 1 ? "MULTIPLE_FIELDS_MOVED_TO_ONEOF" : "FIELD_MOVED_TO_EXISTING_ONEOF",
                       "it stands in a oneof in one schema and alone in the other, so a record may have several of "
                       "that oneof. "
                       "Leave it where it was");
            }
        }
    }
};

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

int parse(const struct schema_source *sources, uint32_t n, struct protobuf *p, char *errmsg)
{
    Errors errors;
    p->pool.reset(new pb::DescriptorPool(pb::DescriptorPool::generated_pool()));
    for (uint32_t i = 0; i < n && errors.text.empty(); i++) {
        pb::FileDescriptorProto file;
        if (read_schema(sources[i].text, sources[i].size, &file, &errors)) {
            p->file = link(p->pool.get(), &file, i + 1 == n ? main_name : sources[i].name, &errors);
        }
    }
    if (!errors.text.empty()) {
        snprintf(errmsg, ERRMSG_SIZE, "%s", errors.text.c_str());
        return ERR_INVALID;
    }
    return p->file == nullptr ? ERR_INVALID : 0;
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

int decode(const struct protobuf *p, const void *bytes, size_t size, std::string *out)
{
    pb::LogSilencer silence;
    pb::io::CodedInputStream in(static_cast<const uint8_t *>(bytes), static_cast<int>(size));
    const pb::Descriptor *type = read_path(p->file, &in);
    pb::DynamicMessageFactory factory;
    pb::util::JsonPrintOptions options;
    if (type == nullptr) {
        return ERR_MALFORMED;
    }
    std::unique_ptr<pb::Message> message(factory.GetPrototype(type)->New());
    options.preserve_proto_field_names = true;
    return message->ParseFromCodedStream(&in) && in.ConsumedEntireMessage() &&
                   pb::util::MessageToJsonString(*message, out, options).ok()
               ? 0
               : ERR_MALFORMED;
}

int encode(const struct protobuf *p, const char *text, size_t size, std::string *out)
{
    pb::LogSilencer silence;
    pb::DynamicMessageFactory factory;
    if (p->file->message_type_count() == 0) {
        return ERR_MALFORMED;
    }
    std::unique_ptr<pb::Message> message(factory.GetPrototype(p->file->message_type(0))->New());
    out->assign(1, '\0');
    return pb::util::JsonStringToMessage(pb::StringPiece(text, size), message.get()).ok() &&
                   message->AppendToString(out)
               ? 0
               : ERR_MALFORMED;
}

} // namespace

int protobuf_parse(const struct schema_source *sources, uint32_t n, struct protobuf **out, char *errmsg)
{
    try {
        std::unique_ptr<struct protobuf> p(new struct protobuf());
        int rv = parse(sources, n, p.get(), errmsg);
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

int protobuf_print(const struct protobuf *p, char **out, size_t *size)
{
    try {
        return copy_out(p->file->DebugString(), out, size);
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
        Comparison(&path).files(reader->file, writer->file);
        return path.failed ? ERR_NOMEM : 0;
    } catch (const std::bad_alloc &) {
        return ERR_NOMEM;
    }
}

int protobuf_serialize(const char *text, size_t size, char **out, size_t *out_size)
{
    static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    try {
        pb::FileDescriptorProto file;
        Errors errors;
        std::string bytes;
        std::string encoded;
        if (!read_schema(text, size, &file, &errors) || !file.SerializeToString(&bytes)) {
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

int protobuf_decode(const struct protobuf *p, const void *bytes, size_t size, char **out, size_t *out_size)
{
    try {
        std::string text;
        int rv = decode(p, bytes, size, &text);
        return rv == 0 ? copy_out(text, out, out_size) : rv;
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

int protobuf_encode(const struct protobuf *p, const char *text, size_t size, char **out, size_t *out_size)
{
    try {
        std::string bytes;
        int rv = encode(p, text, size, &bytes);
        return rv == 0 ? copy_out(bytes, out, out_size) : rv;
    } catch (const std::bad_alloc &) {
        return ERR_NOMEM;
    }
}
