if(TARGET cairnd AND NOT CAIRN_SANITIZE)
    foreach(name move records share)
        add_test(NAME mirror_kafka_${name}
                 COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/${name}.py ${CMAKE_BINARY_DIR})
        set_tests_properties(mirror_kafka_${name} PROPERTIES LABELS full TIMEOUT 3600 PROCESSORS 2)
    endforeach()
    foreach(version 2.8.2 3.7.2 4.4.0)
        add_test(NAME mirror_kafka_${version}
                 COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/versions.py ${CMAKE_BINARY_DIR} ${version})
        set_tests_properties(mirror_kafka_${version} PROPERTIES LABELS full TIMEOUT 3600 PROCESSORS 2)
    endforeach()
    foreach(name streams_standby mirrormaker)
        add_test(NAME mirror_${name}
                 COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/${name}.py ${CMAKE_BINARY_DIR})
        set_tests_properties(mirror_${name} PROPERTIES LABELS full TIMEOUT 3600 PROCESSORS 2)
    endforeach()
    add_test(NAME mirror_kafka_oauth
             COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/logins.py ${CMAKE_BINARY_DIR} kafka)
    set_tests_properties(mirror_kafka_oauth PROPERTIES LABELS full TIMEOUT 3600 PROCESSORS 2)
endif()

add_test(NAME mirror_from_cairn
         COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/from_cairn.py ${CMAKE_BINARY_DIR})
set_tests_properties(mirror_from_cairn PROPERTIES LABELS integration TIMEOUT 600)

foreach(name oauth iam)
    add_test(NAME mirror_login_${name}
             COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/logins.py ${CMAKE_BINARY_DIR} ${name})
    set_tests_properties(mirror_login_${name} PROPERTIES LABELS integration TIMEOUT 600)
endforeach()
