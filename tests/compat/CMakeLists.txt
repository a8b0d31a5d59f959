if(CAIRN_SANITIZE) # libfaketime and the sanitizers cannot both be the first library of a process.
    return()
endif()

file(GLOB releases RELATIVE ${CMAKE_CURRENT_SOURCE_DIR}/releases CONFIGURE_DEPENDS releases/*)
foreach(release ${releases})
    set(parts abi interface data long)
    if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/releases/${release}/scripts.txt)
        list(APPEND parts scripts)
    endif()
    foreach(part ${parts})
        add_test(NAME compat_${part}_${release}
                 COMMAND Python3::Interpreter ${CMAKE_CURRENT_SOURCE_DIR}/run ${part} ${release} --build-dir ${CMAKE_BINARY_DIR})
        set_tests_properties(compat_${part}_${release} PROPERTIES LABELS compat TIMEOUT 1800 COST 50)
    endforeach()
    set_tests_properties(compat_long_${release} PROPERTIES LABELS "compat;full" PROCESSORS 2)
    set_tests_properties(compat_interface_${release} PROPERTIES COST 100)
endforeach()
cairn_label(default compat_abi_ca4e2198 compat_scripts_ca4e2198 compat_data_ca4e2198)
# The newest release's session has nearly all of these sessions' steps.
cairn_label(full compat_interface_a24dc40 compat_interface_bd6ead7 compat_interface_57a20aa8 compat_interface_65db719f
            compat_interface_bfa84f50 compat_interface_93ee1c2a)
set_tests_properties(compat_data_658a482 compat_data_a24dc40 compat_data_bd6ead7 PROPERTIES RESOURCE_LOCK compat-ports)
add_test(NAME compat_sick_57a20aa8
         COMMAND Python3::Interpreter ${CMAKE_CURRENT_SOURCE_DIR}/run sick 57a20aa8 --build-dir ${CMAKE_BINARY_DIR})
set_tests_properties(compat_sick_57a20aa8 PROPERTIES LABELS "compat;full" TIMEOUT 3000 SKIP_RETURN_CODE 77 PROCESSORS 3 RESOURCE_LOCK confluent-kafka-2)
add_test(NAME compat_previous_ca4e2198
         COMMAND Python3::Interpreter ${CMAKE_CURRENT_SOURCE_DIR}/run previous ca4e2198 --build-dir ${CMAKE_BINARY_DIR})
set_tests_properties(compat_previous_ca4e2198 PROPERTIES LABELS "compat;full;previous" TIMEOUT 5400 RUN_SERIAL ON)
add_test(NAME compat_self_check COMMAND Python3::Interpreter -B ${CMAKE_CURRENT_SOURCE_DIR}/test_compat.py ${CMAKE_BINARY_DIR})
set_tests_properties(compat_self_check PROPERTIES LABELS compat TIMEOUT 600 PROCESSORS 2)
add_test(NAME compat_worker_93ee1c2a
         COMMAND Python3::Interpreter ${CMAKE_CURRENT_SOURCE_DIR}/run worker 93ee1c2a --build-dir ${CMAKE_BINARY_DIR})
set_tests_properties(compat_worker_93ee1c2a PROPERTIES LABELS "compat;full" TIMEOUT 1800 PROCESSORS 2)
add_test(NAME compat_lagging_upgrade COMMAND Python3::Interpreter -B ${CMAKE_CURRENT_SOURCE_DIR}/lagging_upgrade.py ${CMAKE_BINARY_DIR})
set_tests_properties(compat_lagging_upgrade PROPERTIES LABELS "compat;full" TIMEOUT 3000 PROCESSORS 2)
