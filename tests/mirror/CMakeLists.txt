if(TARGET cairnd AND NOT CAIRN_SANITIZE)
    foreach(name move records share)
        add_test(NAME mirror_kafka_${name}
                 COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/${name}.py ${CMAKE_BINARY_DIR})
        set_tests_properties(mirror_kafka_${name} PROPERTIES LABELS full TIMEOUT 3600)
    endforeach()
endif()

add_test(NAME mirror_from_cairn
         COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/from_cairn.py ${CMAKE_BINARY_DIR})
set_tests_properties(mirror_from_cairn PROPERTIES LABELS integration TIMEOUT 600)
