find_package(Python3 REQUIRED COMPONENTS Interpreter)

# libFuzzer needs no coverage of test code.
get_directory_property(options COMPILE_OPTIONS)
list(REMOVE_ITEM options -fsanitize=fuzzer-no-link)
set_directory_properties(PROPERTIES COMPILE_OPTIONS "${options}")

# Each test program contains most of the product, and hashing it for a build id takes a fifth of the link.
add_link_options(LINKER:--build-id=none)

# Each folder registers its own tests.
foreach(part unit/proto/base unit/proto/record unit/proto/native unit/proto/auth unit/proto/kafka unit/proto/schema unit/proto/plan unit/proto/bucket unit/proto/tls
             unit/raft/env unit/raft/bucket unit/raft/stream unit/raft/core unit/raft/wal unit/raft/transport unit/raft/group
             unit/node/fsm unit/node unit/node/http unit/node/mirror unit/client unit/jepsen
             sim/core sim sim/mutants model layering lint docs fuzz integration console interop s3 differential mirror examples compat packages kubernetes machines bench)
    add_subdirectory(${part})
endforeach()

add_test(NAME test_results COMMAND Python3::Interpreter -B ${CMAKE_CURRENT_SOURCE_DIR}/test_results.py)
set_tests_properties(test_results PROPERTIES LABELS "unit;heavy" TIMEOUT 300)
add_test(NAME test_stages COMMAND Python3::Interpreter -B ${CMAKE_CURRENT_SOURCE_DIR}/test_stages.py)
cairn_label(unit test_stages)
add_test(NAME test_stored COMMAND Python3::Interpreter -B ${CMAKE_CURRENT_SOURCE_DIR}/test_stored.py)
cairn_label(unit test_stored)
add_test(NAME test_affected COMMAND Python3::Interpreter -B ${CMAKE_CURRENT_SOURCE_DIR}/test_affected.py)
cairn_label("unit;heavy" test_affected)

foreach(release bookworm trixie)
    add_test(NAME fresh_${release} COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/fresh ${release} --ci)
    set_tests_properties(fresh_${release} PROPERTIES LABELS "full;slow;packages" TIMEOUT 7200 RUN_SERIAL ON SKIP_RETURN_CODE 77)
endforeach()
