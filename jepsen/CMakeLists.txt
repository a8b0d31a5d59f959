# The programs that the runner needs besides cairnd. They use nothing of the tree but the client's installed headers.
add_executable(jepsen_switch native/switch.c)
add_library(jepsen_preload MODULE native/preload.c)
target_link_libraries(jepsen_preload PRIVATE ${CMAKE_DL_LIBS})
add_executable(jepsen_client native/client.c)
target_include_directories(jepsen_client PRIVATE ${CMAKE_SOURCE_DIR}/client/include)
target_link_libraries(jepsen_client PRIVATE cairn_shared Threads::Threads)
foreach(target jepsen_switch jepsen_preload jepsen_client)
    target_compile_options(${target} PRIVATE -Wall -Wextra -Werror)
    set_target_properties(${target} PROPERTIES PREFIX "")
endforeach()

# A short run. Pauses decide nothing here, because the machine may be busy. It needs root; elsewhere it is skipped.
find_package(Python3 REQUIRED COMPONENTS Interpreter)
add_test(NAME jepsen_run
         COMMAND Python3::Interpreter -B ${CMAKE_CURRENT_SOURCE_DIR}/run --build-dir ${CMAKE_BINARY_DIR} --seconds 60 --seed 1
                 --out ${CMAKE_BINARY_DIR}/jepsen/runs/ctest --faults kill,pause,partition,power,clock --allow unavailable)
set_tests_properties(jepsen_run PROPERTIES LABELS "jepsen;slow" TIMEOUT 600 SKIP_RETURN_CODE 77 COST 200)
add_test(NAME jepsen_network
         COMMAND Python3::Interpreter -B ${CMAKE_SOURCE_DIR}/tests/unit/jepsen/test_network.py $<TARGET_FILE:jepsen_switch>)
set_tests_properties(jepsen_network PROPERTIES LABELS jepsen TIMEOUT 300 SKIP_RETURN_CODE 77)
add_test(NAME jepsen_io_threads
         COMMAND Python3::Interpreter -B ${CMAKE_CURRENT_SOURCE_DIR}/run --build-dir ${CMAKE_BINARY_DIR} --seconds 120 --seed 1
                 --out ${CMAKE_BINARY_DIR}/jepsen/runs/io_threads --faults all --io-threads 2 --allow unavailable)
set_tests_properties(jepsen_io_threads PROPERTIES LABELS "jepsen;slow;full" TIMEOUT 900 SKIP_RETURN_CODE 77)
add_test(NAME jepsen_standby
         COMMAND Python3::Interpreter -B ${CMAKE_CURRENT_SOURCE_DIR}/run --build-dir ${CMAKE_BINARY_DIR} --seconds 90 --seed 1
                 --out ${CMAKE_BINARY_DIR}/jepsen/runs/standby --workload txn --standby --remedies
                 --faults kill,pause,partition,slow,power --allow unavailable)
set_tests_properties(jepsen_standby PROPERTIES LABELS "jepsen;slow;full" TIMEOUT 1500 SKIP_RETURN_CODE 77)
add_test(NAME jepsen_restore
         COMMAND Python3::Interpreter -B ${CMAKE_CURRENT_SOURCE_DIR}/restore --build-dir ${CMAKE_BINARY_DIR} --seconds 90 --seed 1
                 --out ${CMAKE_BINARY_DIR}/jepsen/runs/restore)
set_tests_properties(jepsen_restore PROPERTIES LABELS "jepsen;slow;full" TIMEOUT 1800 SKIP_RETURN_CODE 77)
set_tests_properties(jepsen_run jepsen_io_threads jepsen_standby jepsen_restore PROPERTIES PROCESSORS 2)

# Features under faults. Each test is named jepsen_NAME, and gets the other arguments.
function(jepsen_full_test name timeout)
    add_test(NAME jepsen_${name}
             COMMAND Python3::Interpreter -B ${CMAKE_CURRENT_SOURCE_DIR}/run --build-dir ${CMAKE_BINARY_DIR} --seed 1
                     --out ${CMAKE_BINARY_DIR}/jepsen/runs/${name} --allow unavailable ${ARGN})
    set_tests_properties(jepsen_${name} PROPERTIES LABELS "jepsen;slow;full" TIMEOUT ${timeout} SKIP_RETURN_CODE 77 PROCESSORS 2)
endfunction()
jepsen_full_test(txn_disks 900 --workload txn --faults full,power,clock --seconds 120)
jepsen_full_test(bank_disks 900 --workload bank --faults full,power,clock --seconds 120)
jepsen_full_test(retention 900 --workload retention --faults all --seconds 120)
jepsen_full_test(expiry 900 --workload expiry --faults all --seconds 120)
jepsen_full_test(compaction 900 --workload compaction --faults all --seconds 120)
jepsen_full_test(worker 900 --workload worker --faults all --seconds 120)
jepsen_full_test(worker_restarts 900 --workload worker --faults restart --seconds 60)
jepsen_full_test(grow 1200 --workload grow --faults all --seconds 120)
jepsen_full_test(hour 5400 --workload bank --faults all --seconds 3600)
if(NOT CAIRN_SANITIZE)
    jepsen_full_test(heal 1800 --workload heal --faults all --targets one,leader,metadata --seconds 120)
    jepsen_full_test(bulk 900 --workload bulk --faults kill,pause --targets one,leader --seconds 60 --clients 12 --min-records 10000)
    set_tests_properties(jepsen_bulk PROPERTIES RUN_SERIAL ON)
endif()

# Kafka clients during an operator's work. Compiling franz-go takes two CPU minutes, so only the full test has it.
if(NOT CAIRN_SANITIZE)
    set(operations Python3::Interpreter -B ${CMAKE_CURRENT_SOURCE_DIR}/run --build-dir ${CMAKE_BINARY_DIR} --workload operations
                   --seed 2 --progress-seconds 120)
    add_test(NAME jepsen_operations
             COMMAND ${operations} --out ${CMAKE_BINARY_DIR}/jepsen/runs/operations --faults none --client java,kafkajs
                     --operations recreate,undelete-over,undelete+delete-records+decommission+drain+restore-as)
    set_tests_properties(jepsen_operations PROPERTIES LABELS "jepsen;slow" COST 200)
    add_test(NAME jepsen_operations_faults
             COMMAND ${operations} --out ${CMAKE_BINARY_DIR}/jepsen/runs/operations_faults --faults all --seconds 400)
    add_test(NAME jepsen_operations_mirrors
             COMMAND ${operations} --out ${CMAKE_BINARY_DIR}/jepsen/runs/operations_mirrors --faults kill,partition --client kafkajs
                     --operations mirror-pause,mirror-promote+mirror-reverse,mirror-force+mirror-reverse,mirror-pause+mirror-force)
    add_test(NAME jepsen_operations_schedules
             COMMAND ${operations} --out ${CMAKE_BINARY_DIR}/jepsen/runs/operations_schedules --faults kill,partition
                     --client java,franz-go --operations schedule+decommission,schedule-undelete+schedule-restore,schedule-promote)
    add_test(NAME jepsen_operations_disks
             COMMAND ${operations} --out ${CMAKE_BINARY_DIR}/jepsen/runs/operations_disks --faults none --client java
                     --operations fill-node,add-disk,empty-disk,reassign-disk --allow long-pause)
    set_tests_properties(jepsen_operations_faults jepsen_operations_mirrors jepsen_operations_schedules jepsen_operations_disks
                         PROPERTIES LABELS "jepsen;slow;full")
    add_test(NAME jepsen_sick
             COMMAND Python3::Interpreter -B ${CMAKE_CURRENT_SOURCE_DIR}/run --build-dir ${CMAKE_BINARY_DIR} --workload sick --seed 1
                     --out ${CMAKE_BINARY_DIR}/jepsen/runs/sick --faults all --allow partition-unavailable,unnamed)
    add_test(NAME jepsen_reach
             COMMAND Python3::Interpreter -B ${CMAKE_CURRENT_SOURCE_DIR}/run --build-dir ${CMAKE_BINARY_DIR} --workload reach --seed 1
                     --out ${CMAKE_BINARY_DIR}/jepsen/runs/reach --faults all --allow partition-unavailable,unnamed)
    set_tests_properties(jepsen_sick jepsen_reach PROPERTIES LABELS "jepsen;slow;full")
    # The locks are those of the interop tests that install the same libraries.
    set_tests_properties(jepsen_operations jepsen_operations_faults jepsen_operations_mirrors jepsen_operations_schedules jepsen_sick
                         jepsen_reach jepsen_operations_disks
                         PROPERTIES TIMEOUT 1800 SKIP_RETURN_CODE 77 PROCESSORS 3 RESOURCE_LOCK "confluent-kafka-2;kafkajs")
endif()
