if(CAIRN_SANITIZE) # libfaketime and the sanitizers cannot both be the first library of a process.
    return()
endif()

function(compat_test name)
    add_test(NAME compat_${name}
             COMMAND Python3::Interpreter ${CMAKE_CURRENT_SOURCE_DIR}/run ${ARGN} --build-dir ${CMAKE_BINARY_DIR})
    set_tests_properties(compat_${name} PROPERTIES LABELS compat TIMEOUT 1800 COST 50)
endfunction()

file(GLOB releases RELATIVE ${CMAKE_CURRENT_SOURCE_DIR}/releases CONFIGURE_DEPENDS releases/*)
foreach(release ${releases})
    compat_test(data_${release} data ${release})
endforeach()
set_tests_properties(compat_data_658a482 compat_data_a24dc40 compat_data_bd6ead7 PROPERTIES RESOURCE_LOCK compat-ports)

foreach(check abi interface scripts long previous)
    compat_test(${check} ${check})
endforeach()
foreach(release 658a482 ca4e2198) # the first release, and the one before the last
    compat_test(unfinalized_${release} unfinalized ${release})
endforeach()
cairn_label(default compat_abi compat_scripts compat_data_a0185dcd)
set_tests_properties(compat_interface PROPERTIES COST 100)
set_tests_properties(compat_long compat_unfinalized_658a482 compat_unfinalized_ca4e2198
                     PROPERTIES LABELS "compat;full" PROCESSORS 2)
set_tests_properties(compat_previous PROPERTIES LABELS "compat;full;previous" TIMEOUT 5400 RUN_SERIAL ON)

add_test(NAME compat_self_check COMMAND Python3::Interpreter -B ${CMAKE_CURRENT_SOURCE_DIR}/test_compat.py ${CMAKE_BINARY_DIR})
set_tests_properties(compat_self_check PROPERTIES LABELS compat TIMEOUT 600 PROCESSORS 2)
add_test(NAME compat_lagging_upgrade COMMAND Python3::Interpreter -B ${CMAKE_CURRENT_SOURCE_DIR}/lagging_upgrade.py ${CMAKE_BINARY_DIR})
add_test(NAME compat_upgrade_changes COMMAND Python3::Interpreter -B ${CMAKE_CURRENT_SOURCE_DIR}/upgrade_changes.py ${CMAKE_BINARY_DIR})
add_test(NAME compat_full_upgrade COMMAND Python3::Interpreter -B ${CMAKE_CURRENT_SOURCE_DIR}/full_upgrade.py ${CMAKE_BINARY_DIR})
add_test(NAME compat_rehearsal COMMAND Python3::Interpreter -B ${CMAKE_CURRENT_SOURCE_DIR}/rehearsal.py ${CMAKE_BINARY_DIR})
set_tests_properties(compat_lagging_upgrade compat_upgrade_changes compat_full_upgrade compat_rehearsal
                     PROPERTIES LABELS "compat;full" TIMEOUT 3000 PROCESSORS 2)
