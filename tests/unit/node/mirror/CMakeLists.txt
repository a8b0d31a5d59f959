# Mirrors on simulated nodes, with the scripted source of tests/sim/source.
cairn_room(cairn_test_mirror SOURCES ../fixture/mirror_world.c ../fixture/mirror_oracle.c
           FOLDERS ${PROJECT_SOURCE_DIR}/tests/sim/source LIBS cairn_test_door PkgConfig::CMOCKA)
file(GLOB tests CONFIGURE_DEPENDS test_*.c)
foreach(source ${tests})
    cmake_path(GET source STEM name)
    cairn_test(${name} SOURCES ${source} LIBS cairn_test_mirror TIMEOUT 600)
    cairn_label(sim ${name})
endforeach()
foreach(name test_mirror_jobs test_mirror_promotion test_mirror_reverse test_mirror_readiness test_mirror_schedule
        test_mirror_sync)
    target_sources(${name} PRIVATE ../fixture/promotion_calls.c ../fixture/queue_calls.c ../fixture/source_groups.c)
endforeach()
