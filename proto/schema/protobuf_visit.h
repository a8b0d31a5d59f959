/* Walks through a descriptor, or any other message. C++ only. */
#ifndef CAIRN_SCHEMA_PROTOBUF_VISIT_H
#define CAIRN_SCHEMA_PROTOBUF_VISIT_H

#include <google/protobuf/message.h>

#include <functional>
#include <vector>

/* Call @visitor for @message and for each message inside it. */
inline void protobuf_visit(google::protobuf::Message *message,
                           const std::function<void(google::protobuf::Message *)> &visitor)
{
    const google::protobuf::Reflection *reflection = message->GetReflection();
    std::vector<const google::protobuf::FieldDescriptor *> fields;

    visitor(message);
    reflection->ListFields(*message, &fields);
    for (const auto *f : fields) {
        if (f->message_type() != nullptr && !f->is_repeated()) {
            protobuf_visit(reflection->MutableMessage(message, f), visitor);
        } else if (f->message_type() != nullptr) {
            for (int i = 0; i < reflection->FieldSize(*message, f); i++) {
                protobuf_visit(reflection->MutableRepeatedMessage(message, f, i), visitor);
            }
        }
    }
}

#endif
