find_package(Python3 REQUIRED COMPONENTS Interpreter)

add_test(NAME jepsen_checkers COMMAND Python3::Interpreter -B ${CMAKE_CURRENT_SOURCE_DIR}/test_checkers.py)
set_tests_properties(jepsen_checkers PROPERTIES TIMEOUT 300 LABELS unit)
add_test(NAME jepsen_failover_checkers COMMAND Python3::Interpreter -B ${CMAKE_CURRENT_SOURCE_DIR}/test_failover.py)
set_tests_properties(jepsen_failover_checkers PROPERTIES TIMEOUT 300 LABELS unit)
add_test(NAME jepsen_restored_checkers COMMAND Python3::Interpreter -B ${CMAKE_CURRENT_SOURCE_DIR}/test_restored.py)
set_tests_properties(jepsen_restored_checkers PROPERTIES TIMEOUT 300 LABELS unit)
