add_library(client_fixture STATIC members.c server.c world.c world_group.c world_group_answers.c)
target_link_libraries(client_fixture PUBLIC cairn_client_engine cairn_fsm PkgConfig::CMOCKA)

cairn_test(test_client_producer SOURCES test_producer.c LIBS client_fixture TIMEOUT 240)
cairn_test(test_client_consumer SOURCES test_consumer.c LIBS client_fixture TIMEOUT 900) # 90 s of CPU under ThreadSanitizer
cairn_test(test_client_metadata SOURCES test_metadata.c LIBS client_fixture)
cairn_test(test_client_marks SOURCES test_marks.c LIBS cairn_client_engine)
cairn_test(test_client_service SOURCES test_service.c LIBS client_fixture cairn_client)
cairn_test(test_client_closing SOURCES test_closing.c LIBS client_fixture cairn_client)
cairn_test(test_client_careless SOURCES test_careless.c LIBS client_fixture cairn_client)
cairn_test(test_client_assignor SOURCES test_assignor.c LIBS client_fixture)
foreach(name group group_storm)
    cairn_test(test_client_${name} SOURCES test_${name}.c LIBS client_fixture TIMEOUT 600)
endforeach()
cairn_test(test_client_api SOURCES test_api.c LIBS client_fixture cairn_client)
target_compile_definitions(test_client_api PRIVATE
    PUBLIC_CODES="${CMAKE_SOURCE_DIR}/client/include/cairn/error.h")
cairn_test(test_client_group_api SOURCES test_group_api.c LIBS client_fixture cairn_client)
cairn_test(test_client_slow_polls SOURCES test_slow_polls.c LIBS client_fixture cairn_client)
cairn_test(test_client_cli SOURCES test_cli.c LIBS client_fixture TIMEOUT 120)
target_compile_definitions(test_client_cli PRIVATE CAIRN_CLI="$<TARGET_FILE:cairn_cli>")
add_dependencies(test_client_cli cairn_cli)
if(NOT CAIRN_SANITIZE AND NOT CAIRN_FUZZ)
    add_test(NAME client_installed
        COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/test_installed.sh ${CMAKE_BINARY_DIR} ${CMAKE_SOURCE_DIR}/client/examples)
    set_tests_properties(client_installed PROPERTIES TIMEOUT 120 LABELS unit)
    add_test(NAME client_symbols
        COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/test_symbols.py $<TARGET_FILE:cairn_shared> ${CMAKE_SOURCE_DIR}/client/include)
    set_tests_properties(client_symbols PROPERTIES TIMEOUT 60 LABELS unit)
endif()
cairn_test(test_client_problems SOURCES test_problems.c LIBS cairn_api)
cairn_test(test_client_key_sample SOURCES test_key_sample.c LIBS cairn_api)
cairn_test(test_client_name_pattern SOURCES test_name_pattern.c ${CMAKE_SOURCE_DIR}/client/cli/records/name_pattern.c LIBS cairn_schema)
cairn_test(test_client_replay_plan SOURCES test_replay_plan.c ${CMAKE_SOURCE_DIR}/client/cli/mirror/replay_plan.c LIBS cairn_base)
cairn_test(test_client_switchover_plan SOURCES test_switchover_plan.c ${CMAKE_SOURCE_DIR}/client/cli/mirror/switchover_plan.c
           LIBS cairn_native_proto)
if(CAIRN_SANITIZE) # quick only without sanitizers
    cairn_label(heavy test_client_consumer test_client_group_storm)
endif()
