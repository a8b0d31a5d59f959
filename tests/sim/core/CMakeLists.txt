cairn_room(core_sim_world SOURCES sim_actors.c sim_check.c sim_heal.c sim_log.c sim_net.c sim_replica.c sim_world.c
           LIBS cairn_core_switched)

add_executable(core-sim core_sim.c)
target_link_libraries(core-sim PRIVATE core_sim_world)

# All rules on: nothing breaks.
add_test(NAME core-sim-all-rules COMMAND core-sim --seeds 3000 --jobs 1)
set_tests_properties(core-sim-all-rules PROPERTIES TIMEOUT 600 LABELS "sim;heavy")

# Each rule off: something breaks within so many seeds (README.md says what). Slow: sanitizers find no more there.
foreach(rule 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 17 18 26 27 31)
    add_test(NAME core-sim-without-rule-${rule}
             COMMAND core-sim --seeds 20000 --jobs 1 --quiet --rule-off ${rule} --expect-failure)
    set_tests_properties(core-sim-without-rule-${rule} PROPERTIES TIMEOUT 600 LABELS "sim;slow")
endforeach()

# And those that need a plot, or a measurement.
cairn_test(test_core_rules SOURCES test_rules.c LIBS core_sim_world)
