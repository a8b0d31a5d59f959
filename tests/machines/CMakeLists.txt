add_test(NAME test_retention_checker COMMAND Python3::Interpreter -B ${CMAKE_CURRENT_SOURCE_DIR}/test_retention_checker.py)
set_tests_properties(test_retention_checker PROPERTIES LABELS unit TIMEOUT 300)

# Guests that have to share their cores miss timeouts, so these tests run alone.
function(machines_test name)
    add_test(NAME machines_${name} COMMAND ${ARGN})
    set_tests_properties(machines_${name} PROPERTIES LABELS "full;slow" TIMEOUT 7200 RUN_SERIAL ON SKIP_RETURN_CODE 77)
endfunction()

set(power_cuts /usr/bin/python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/power_cuts.py ${CMAKE_BINARY_DIR})
machines_test(power_cuts ${power_cuts} --cuts 12)
machines_test(power_cuts_control ${power_cuts} --control)
machines_test(hosts Python3::Interpreter -B ${CMAKE_CURRENT_SOURCE_DIR}/jepsen_hosts.py ${CMAKE_BINARY_DIR})

# A single node needs no quiet machine.
set(crash_images Python3::Interpreter -B ${CMAKE_CURRENT_SOURCE_DIR}/crash_images.py --build-dir ${CMAKE_BINARY_DIR})
# Each scenario has one of the four combinations. The campaign tries the others.
foreach(sample "produce;ext4;true" "transactions;xfs;true" "compaction;ext4;false" "segments;xfs;true" "queue;xfs;false"
               "disks;ext4;true" "add_disk;xfs;true" "erasure;ext4;false" "upgrade;xfs;false"
               "packing;ext4;true" "control;ext4;true" "control;xfs;false")
    list(POP_FRONT sample scenario file_system direct)
    set(name images_${scenario}_${file_system}_direct_${direct})
    machines_test(${name} ${crash_images} --scenario ${scenario} --file-system ${file_system} --direct ${direct} --images 16)
    set_tests_properties(machines_${name} PROPERTIES RUN_SERIAL OFF)
endforeach()
