add_test(NAME lint COMMAND Python3::Interpreter -B ${CMAKE_CURRENT_SOURCE_DIR}/run --build-dir ${CMAKE_BINARY_DIR})
add_test(NAME lint_self_check COMMAND Python3::Interpreter -B ${CMAKE_CURRENT_SOURCE_DIR}/test_lint.py)
set_tests_properties(lint lint_self_check PROPERTIES TIMEOUT 3000 LABELS lint)
