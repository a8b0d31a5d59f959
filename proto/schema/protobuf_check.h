/* Between the two files in C++. */
#ifndef CAIRN_SCHEMA_PROTOBUF_CHECK_H
#define CAIRN_SCHEMA_PROTOBUF_CHECK_H

#include <google/protobuf/descriptor.h>
#include <google/protobuf/io/coded_stream.h>

#include "proto/schema/schema.h"

/* Whether the rest of @in, which reads from one array, is a message of @type. */
bool protobuf_check_message(const google::protobuf::Descriptor *type, google::protobuf::io::CodedInputStream *in,
                            struct schema_fault *fault);

#endif
