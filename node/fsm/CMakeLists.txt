cairn_room(cairn_fsm FOLDERS .
    LIBS cairn_access cairn_bucket_proto cairn_native_proto cairn_kafka_proto cairn_record cairn_base PkgConfig::PROTOBUF_C PkgConfig::XXHASH)
