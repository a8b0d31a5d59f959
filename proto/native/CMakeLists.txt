# Every .proto here becomes <build>/proto/native/<name>.pb-c.{c,h}; include it as "proto/native/<name>.pb-c.h".
# Rooms that link cairn_native_proto wait for the generated headers.
file(GLOB protos CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.proto)
set(generated)
# Files are generated here and replace the previous ones only if they differ, so that less is compiled again.
set(staging ${CMAKE_CURRENT_BINARY_DIR}/staging)
file(MAKE_DIRECTORY ${staging})
foreach(proto ${protos})
    get_filename_component(name ${proto} NAME_WE)
    set(out ${CMAKE_CURRENT_BINARY_DIR}/${name}.pb-c)
    set(staged ${staging}/proto/native/${name}.pb-c)
    add_custom_command(
        OUTPUT ${out}.c ${out}.h
        COMMAND ${PROTOC_C} --proto_path=${PROJECT_SOURCE_DIR} --c_out=${staging} ${proto}
        # Its initializers cast const away: as a system header it is spared our warnings wherever it is used.
        COMMAND sed -i "1i #pragma GCC system_header" ${staged}.h
        COMMAND ${CMAKE_COMMAND} -E copy_if_different ${staged}.c ${staged}.h ${CMAKE_CURRENT_BINARY_DIR}
        DEPENDS ${protos}
        VERBATIM)
    set_source_files_properties(${out}.c PROPERTIES COMPILE_OPTIONS -w)
    list(APPEND generated ${out}.c ${out}.h)
endforeach()

cairn_room(cairn_native_proto
    SOURCES calls.c erased_keys.c frame.c frame_reader.c key_text.c listener_probe.c merge.c mirror_enums.c trace.c
        ${generated}
    LIBS cairn_base PkgConfig::PROTOBUF_C)
