# cairn_bench(<name> LIBS <rooms>): a program to run by hand; built with the tests, never run by ctest.
function(cairn_bench name)
    cmake_parse_arguments(B "" "" "LIBS" ${ARGN})
    add_executable(${name} ${name}.c)
    target_link_libraries(${name} PRIVATE cairn_flags ${B_LIBS})
endfunction()

cairn_bench(record_bench LIBS cairn_record)
cairn_bench(limits_bench LIBS cairn_env)
cairn_bench(once_fill LIBS cairn_shard m)
cairn_bench(sparse_log LIBS cairn_shard)
cairn_bench(wal_bench LIBS cairn_wal)
cairn_bench(txn_bench LIBS cairn_client)
cairn_bench(worker_bench LIBS cairn_client)
cairn_bench(small_load LIBS cairn_kafka_proto cairn_record)
cairn_bench(small_floor LIBS pthread)
add_library(slow_sync MODULE slow_sync.c)
target_compile_definitions(slow_sync PRIVATE _GNU_SOURCE)

# The peer that run.py --kafka measures beside the native client (Debian: librdkafka-dev).
find_package(PkgConfig REQUIRED)
pkg_check_modules(RDKAFKA IMPORTED_TARGET rdkafka)
if(RDKAFKA_FOUND)
    cairn_bench(rdkafka_bench LIBS PkgConfig::RDKAFKA)
    cairn_bench(client_cpu LIBS cairn_shared PkgConfig::RDKAFKA)
endif()

add_test(NAME bench_report COMMAND Python3::Interpreter -B ${CMAKE_CURRENT_SOURCE_DIR}/test_report.py)
set_tests_properties(bench_report PROPERTIES TIMEOUT 60 LABELS unit)
