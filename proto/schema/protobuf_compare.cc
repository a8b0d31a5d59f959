/* Messages are compared by name, and fields by number. */
#include "proto/schema/protobuf_compare.h"

#include <google/protobuf/descriptor.pb.h>

#include <set>
#include <string>
#include <utility>
#include <vector>

namespace pb = google::protobuf;

namespace
{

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
    Comparison(const pb::FileDescriptor *r, const pb::FileDescriptor *w, struct problem_path *path_)
        : reader(r), writer(w), path(path_)
    {
    }

    void run()
    {
        if (reader->package() != writer->package()) {
            problem_add(path, "PACKAGE_CHANGED", "the package was \"%s\" and is \"%s\" now. Keep the package",
                        was(reader, writer)->package().c_str(), is(reader, writer)->package().c_str());
            return; /* then each message has another name */
        }
        for (int i = 0; i < writer->message_type_count(); i++) {
            pair(reader->FindMessageTypeByName(writer->message_type(i)->name()), writer->message_type(i));
        }
        if (writer->message_type_count() == 0) {
            public_imports();
        }
        while (!imported.empty()) {
            auto next = imported.back();
            size_t mark = problem_enter(path, "", next.second->full_name().c_str());
            imported.pop_back();
            fields(next.first, next.second);
            problem_leave(path, mark);
        }
    }

  private:
    const pb::FileDescriptor *reader;
    const pb::FileDescriptor *writer;
    struct problem_path *path;
    /* The imported messages that records can contain and that are still to be compared: the reader's, the writer's. */
    std::vector<std::pair<const pb::Descriptor *, const pb::Descriptor *>> imported;
    std::set<const pb::Descriptor *> reached; /* the writer's */

    template <typename T> T was(T r, T w) const
    {
        return path->reader_is_new ? w : r;
    }
    template <typename T> T is(T r, T w) const
    {
        return path->reader_is_new ? r : w;
    }

    void reach(const pb::Descriptor *r, const pb::Descriptor *w)
    {
        if (w->file() != writer && reached.insert(w).second) {
            imported.emplace_back(r, w);
        }
    }

    /* A file without messages stands for those of its public imports. */
    void public_imports()
    {
        for (int i = 0; i < writer->public_dependency_count(); i++) {
            const pb::FileDescriptor *file = writer->public_dependency(i);
            for (int k = 0; k < file->message_type_count(); k++) {
                const pb::Descriptor *w = file->message_type(k);
                const pb::Descriptor *r = reader->pool()->FindMessageTypeByName(w->full_name());
                if (r != nullptr) {
                    reach(r, w);
                } else {
                    pair(nullptr, w);
                }
            }
        }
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
        fields(r, w);
    }

    void fields(const pb::Descriptor *r, const pb::Descriptor *w)
    {
        for (int i = 0; i < w->field_count(); i++) {
            field(r->FindFieldByNumber(w->field(i)->number()), w->field(i));
        }
        for (int i = 0; i < r->field_count(); i++) {
            if (r->field(i)->is_required() && w->FindFieldByNumber(r->field(i)->number()) == nullptr) {
                report(r->field(i), "REQUIRED_FIELD_ADDED",
                       "records of the other schema lack this field. Make it optional");
            }
        }
        for (int i = 0; i < w->real_oneof_decl_count(); i++) {
            removed_from_oneof(r, w->oneof_decl(i));
        }
        for (int i = 0; i < r->real_oneof_decl_count(); i++) {
            moved_to_oneof(r->oneof_decl(i), w);
        }
    }

    void report(const pb::FieldDescriptor *f, const char *rule, const char *text)
    {
        std::string name = f->name() + " (field " + std::to_string(f->number()) + ")";
        size_t mark = problem_enter(path, ".", name.c_str());
        problem_add(path, rule, "%s", text);
        problem_leave(path, mark);
    }

    void field(const pb::FieldDescriptor *r, const pb::FieldDescriptor *w)
    {
        if (r == nullptr) {
            if (w->is_required()) {
                report(w, "REQUIRED_FIELD_REMOVED",
                       "only one of the schemas has this required field. Keep it, or never add it");
            }
            return;
        }
        if (r->is_required() && !w->is_required()) {
            report(w, "REQUIRED_FIELD_ADDED", "records of the other schema may lack this field. Make it optional");
        } else if (r->is_map() && w->is_map()) {
            field(r->message_type()->map_key(), w->message_type()->map_key());
            field(r->message_type()->map_value(), w->message_type()->map_value());
        } else if (family(r) != family(w) && type_name(r) == type_name(w)) {
            report(w, "FIELD_KIND_CHANGED", "the message has another encoding now. Keep the encoding");
        } else if (family(r) != family(w) || (r->message_type() != nullptr && type_name(r) != type_name(w))) {
            std::string text = "the type was " + type_name(was(r, w)) + " and is " + type_name(is(r, w)) +
                               " now. Keep the type, or give the new field a number of its own";
            report(w, r->message_type() != nullptr ? "FIELD_NAMED_TYPE_CHANGED" : "FIELD_SCALAR_KIND_CHANGED",
                   text.c_str());
        } else if (r->is_repeated() != w->is_repeated() && is_packed_kind(r)) {
            report(w, "FIELD_NUMERIC_LABEL_CHANGED",
                   "numbers cannot change between one and repeated. Give the new field a number of its own");
        } else if (w->is_map()) { /* the reader spells out the entry as a message */
            fields(r->message_type(), w->message_type());
        } else if (r->message_type() != nullptr) {
            reach(r->message_type(), w->message_type());
        }
    }

    /* A reader would take such a field for an unset oneof. Only a whole oneof may be removed. */
    void removed_from_oneof(const pb::Descriptor *r, const pb::OneofDescriptor *w)
    {
        bool remains = r->FindOneofByName(w->name()) != nullptr;
        for (int i = 0; i < w->field_count(); i++) {
            remains |= r->FindFieldByNumber(w->field(i)->number()) != nullptr;
        }
        for (int i = 0; remains && i < w->field_count(); i++) {
            if (r->FindFieldByNumber(w->field(i)->number()) == nullptr) {
                report(w->field(i), "ONEOF_FIELD_REMOVED",
                       "it belongs to a oneof, and only one of the schemas has it. Keep it");
            }
        }
    }

    /* A reader keeps one field of a oneof, so its fields must exclude each other in the writer too, under any name. */
    void moved_to_oneof(const pb::OneofDescriptor *r, const pb::Descriptor *w)
    {
        std::set<const pb::OneofDescriptor *> origins;
        const pb::FieldDescriptor *moved = nullptr;
        size_t n_alone = 0;
        for (int i = 0; i < r->field_count(); i++) {
            const pb::FieldDescriptor *from = w->FindFieldByNumber(r->field(i)->number());
            if (from != nullptr && from->real_containing_oneof() == nullptr) {
                moved = from;
                n_alone++;
            } else if (from != nullptr && origins.insert(from->real_containing_oneof()).second && n_alone == 0) {
                moved = from;
            }
        }
        if (moved != nullptr && n_alone + origins.size() > 1) {
            report(moved, n_alone > 1 ? "MULTIPLE_FIELDS_MOVED_TO_ONEOF" : "FIELD_MOVED_TO_EXISTING_ONEOF",
                   "it shares a oneof with another field in only one of the schemas, so a record may have both, and "
                   "one would be lost. Leave it where it was");
        }
    }
};

} // namespace

void protobuf_compare_files(const pb::FileDescriptor *reader, const pb::FileDescriptor *writer,
                            struct problem_path *path)
{
    Comparison(reader, writer, path).run();
}
