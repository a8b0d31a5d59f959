cairn_room(cairn_api
    SOURCES documents.c json_bytes.c message_json.c message_read.c plan.c planner.c record_json.c
    LIBS cairn_native_proto cairn_kafka_proto cairn_record PkgConfig::JANSSON m)
