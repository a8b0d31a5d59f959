# Mirrors on simulated nodes, with the scripted source of tests/sim/source.
cairn_room(cairn_test_mirror SOURCES ../fixture/mirror_world.c ../fixture/mirror_oracle.c
           FOLDERS ${PROJECT_SOURCE_DIR}/tests/sim/source LIBS cairn_test_door PkgConfig::CMOCKA)
cairn_room(promotion_calls SOURCES ../fixture/promotion_calls.c ../fixture/source_groups.c LIBS queue_calls cairn_test_mirror)
file(GLOB tests CONFIGURE_DEPENDS test_*.c)
foreach(source ${tests})
    cmake_path(GET source STEM name)
    if(name MATCHES "^test_mirror_(copy|erasure|jobs|promotion|reverse|readiness|schedule|sync)$")
        cairn_test(${name} SOURCES ${source} LIBS promotion_calls TIMEOUT 600)
    else()
        cairn_test(${name} SOURCES ${source} LIBS cairn_test_mirror TIMEOUT 600)
    endif()
endforeach()
set_tests_properties(test_mirror_erasure PROPERTIES LABELS "sim;heavy;full") # It simulates a year.
cairn_label(heavy test_mirror_jobs test_mirror_readiness)
foreach(name test_mirror_promotion test_mirror_swarm)
    add_test(NAME ${name}_long COMMAND ${name} 5 300)
    cairn_label(full ${name}_long)
endforeach()
