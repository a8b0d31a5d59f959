cairn_room(cairn_schema
    SOURCES avro_check.c avro_compare.c avro_parse.c avro_print.c avro_record.c json_printer.c json_schema.c problems.c
            protobuf.cc protobuf_check.cc schema.c
    LIBS cairn_base PkgConfig::JANSSON PkgConfig::PROTOBUF)
