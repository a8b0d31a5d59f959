# Other people's clients against real nodes: one ctest for each. They mostly wait, so they may run side by side. 77: the client
# cannot be had here.
if(TARGET cairnd AND NOT CAIRN_SANITIZE)
    find_package(Python3 COMPONENTS Interpreter REQUIRED)
    set(only_confluent-kafka-2 --scenario new_groups) # Debian's version of it runs the others
    foreach(name confluent-kafka-python kafka-python kcat kafkajs java-3 java-4 confluent-kafka-2)
        add_test(NAME interop_${name}
                 COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/run.py --build-dir ${CMAKE_BINARY_DIR} --client ${name}
                         ${only_${name}})
        set_tests_properties(interop_${name} PROPERTIES LABELS interop TIMEOUT 1500 SKIP_RETURN_CODE 77
                             ENVIRONMENT "PYTHONDONTWRITEBYTECODE=1")
    endforeach()
    add_test(NAME interop_once COMMAND /usr/bin/python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/once.py --build-dir ${CMAKE_BINARY_DIR} rules files)
    set_tests_properties(interop_once PROPERTIES LABELS "interop;slow" TIMEOUT 900)
    add_test(NAME interop_security
             COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/security.py --build-dir ${CMAKE_BINARY_DIR} librdkafka)
    set_tests_properties(interop_security PROPERTIES LABELS "interop;slow" TIMEOUT 900 SKIP_RETURN_CODE 77)
endif()
