#include "proto/schema/protobuf_options.h"

#include <google/protobuf/dynamic_message.h>
#include <google/protobuf/text_format.h>

#include <memory>

#include "proto/schema/protobuf_visit.h"

namespace pb = google::protobuf;

static const pb::FieldDescriptor *uninterpreted_field(const pb::Message &options)
{
    return options.GetDescriptor()->FindFieldByName("uninterpreted_option");
}

int protobuf_count_uninterpreted(const pb::Message &options)
{
    return options.GetReflection()->FieldSize(options, uninterpreted_field(options));
}

pb::UninterpretedOption *protobuf_uninterpreted(pb::Message *options, int index)
{
    return static_cast<pb::UninterpretedOption *>(
        options->GetReflection()->MutableRepeatedMessage(options, uninterpreted_field(*options), index));
}

bool protobuf_interpret_option(pb::Message *options, const std::string &name, int number, const pb::Message &prototype)
{
    const pb::Reflection *reflection = options->GetReflection();
    std::unique_ptr<pb::Message> value(prototype.New());
    pb::TextFormat::Parser parser;

    parser.AllowUnknownExtension(true);
    parser.AllowUnknownField(true); /* a schema may refer to a newer copy of a built-in file */
    for (int i = protobuf_count_uninterpreted(*options) - 1; i >= 0; i--) {
        const pb::UninterpretedOption *option = protobuf_uninterpreted(options, i);
        if (option->name(0).name_part() != name) {
            continue;
        }
        if (!parser.ParseFromString(option->aggregate_value(), value.get())) {
            return false;
        }
        reflection->MutableUnknownFields(options)->AddLengthDelimited(number, value->SerializeAsString());
        reflection->SwapElements(options, uninterpreted_field(*options), i, protobuf_count_uninterpreted(*options) - 1);
        reflection->RemoveLast(options, uninterpreted_field(*options));
    }
    return true;
}

bool protobuf_interpret_options(pb::FileDescriptorProto *file, const pb::FileDescriptor &declaring)
{
    pb::DynamicMessageFactory factory;
    bool ok = true;

    protobuf_visit(file, [&](pb::Message *element) {
        for (int i = 0; ok && i < declaring.extension_count(); i++) {
            const pb::FieldDescriptor *option = declaring.extension(i);
            if (option->containing_type() == element->GetDescriptor()) {
                ok = protobuf_interpret_option(element, "." + option->full_name(), option->number(),
                                               *factory.GetPrototype(option->message_type()));
            }
        }
    });
    return ok;
}
