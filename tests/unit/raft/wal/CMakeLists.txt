# On the simulated disk, so that every write can be the last one.
add_library(wal_fixture STATIC fixture.c)
target_link_libraries(wal_fixture PUBLIC cairn_flags cairn_wal cairn_sim_env PkgConfig::CMOCKA)

foreach(part basic damage format index pace pack purge read recover space)
    cairn_test(test_wal_${part} SOURCES test_wal_${part}.c LIBS wal_fixture)
endforeach()
add_executable(test_wal_model test_wal_model.c)
target_link_libraries(test_wal_model PRIVATE wal_fixture)
add_test(NAME test_wal_model COMMAND test_wal_model 1 200)
set_tests_properties(test_wal_model PROPERTIES TIMEOUT 240 LABELS unit)
cairn_test(test_wal_real SOURCES test_wal_real.c LIBS cairn_wal
    LINK_OPTIONS "-Wl,--wrap=malloc,--wrap=calloc,--wrap=realloc,--wrap=aligned_alloc")
cairn_label(heavy test_wal_model)
