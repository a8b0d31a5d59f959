/* The custom options of a descriptor that is parsed but not linked. They are still text then, which clients ignore. */
#ifndef CAIRN_SCHEMA_PROTOBUF_OPTIONS_H
#define CAIRN_SCHEMA_PROTOBUF_OPTIONS_H

#include <google/protobuf/descriptor.h>
#include <google/protobuf/descriptor.pb.h>

#include <string>

/* @options is one of FileOptions, FieldOptions and so on. */
int protobuf_count_uninterpreted(const google::protobuf::Message &options);
google::protobuf::UninterpretedOption *protobuf_uninterpreted(google::protobuf::Message *options, int index);

/* Turn the option @name = { ... } into the field @number. Extensions that @prototype's pool lacks are left out. */
bool protobuf_interpret_option(google::protobuf::Message *options, const std::string &name, int number,
                               const google::protobuf::Message &prototype);
/* The same throughout @file, for the options that @declaring defines, which must all be messages. */
bool protobuf_interpret_options(google::protobuf::FileDescriptorProto *file,
                                const google::protobuf::FileDescriptor &declaring);

#endif
