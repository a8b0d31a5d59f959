find_package(Python3 REQUIRED COMPONENTS Interpreter)

add_test(NAME layering_cycles COMMAND Python3::Interpreter -B ${CMAKE_CURRENT_SOURCE_DIR}/check_cycles.py ${CMAKE_SOURCE_DIR})
add_test(NAME layering COMMAND Python3::Interpreter ${CMAKE_CURRENT_SOURCE_DIR}/check_layering.py ${CMAKE_SOURCE_DIR})
add_test(NAME layering_self_check COMMAND Python3::Interpreter ${CMAKE_CURRENT_SOURCE_DIR}/check_layering.py --self-check)
add_test(NAME layering_waiting COMMAND Python3::Interpreter -B ${CMAKE_CURRENT_SOURCE_DIR}/check_waiting.py)
add_test(NAME layering_rebuilds COMMAND Python3::Interpreter -B ${CMAKE_CURRENT_SOURCE_DIR}/check_rebuilds.py ${CMAKE_SOURCE_DIR})
cairn_label(unit layering layering_cycles layering_rebuilds layering_self_check layering_waiting)
add_test(NAME layering_readmes COMMAND Python3::Interpreter -B ${CMAKE_CURRENT_SOURCE_DIR}/check_readmes.py)
cairn_label(default layering_readmes)
if(CAIRN_EXAMPLES AND CMAKE_BINARY_DIR STREQUAL "${CMAKE_SOURCE_DIR}/build/release") # Other builds leave tests out.
    add_test(NAME layering_registered COMMAND Python3::Interpreter -B ${CMAKE_CURRENT_SOURCE_DIR}/check_registered.py ${CMAKE_BINARY_DIR})
    cairn_label(lint layering_registered)
endif()
