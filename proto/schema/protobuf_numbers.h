/* Valid floating-point values of defaults and options that libprotobuf 3.21 refuses. C++ only. */
#ifndef CAIRN_SCHEMA_PROTOBUF_NUMBERS_H
#define CAIRN_SCHEMA_PROTOBUF_NUMBERS_H

#include <google/protobuf/descriptor.pb.h>

#include <string>

/* Before parsing: write integers beyond 64 bits, "-inf" and "-nan" so that the parser accepts them. */
std::string protobuf_rewrite_numbers(const std::string &text);
/* After parsing: let options of the types float and double take "inf" and "nan". */
void protobuf_resolve_non_finite(google::protobuf::FileDescriptorProto *file);

#endif
