add_library(cairn_test_member STATIC member.c)
target_link_libraries(cairn_test_member PUBLIC cairn_flags cairn_group cairn_transport cairn_wal)

foreach(test group table peer_check)
    cairn_test(test_group_${test} SOURCES test_${test}.c LIBS cairn_test_member cairn_sim_env)
endforeach()
cairn_room(group_scene SOURCES scene.c LIBS cairn_test_member cairn_sim_env PkgConfig::CMOCKA)
foreach(test scenarios copy feeding sleep snapshots)
    cairn_test(test_group_${test} SOURCES test_${test}.c LIBS group_scene)
endforeach()

# The safety net of raft/: whole groups on the simulated world, many seeds.
cairn_test(sim_group SOURCES sim_group.c sim_check.c LIBS cairn_test_member cairn_sim_env TIMEOUT 300)
set_tests_properties(sim_group PROPERTIES LABELS "sim;heavy")

# By hand: what many groups cost, what one can carry.
add_executable(bench_groups bench_groups.c)
target_link_libraries(bench_groups PRIVATE cairn_test_member)
cairn_label(heavy test_group_sleep)
