# A tree configured with -DCAIRN_MUTANTS=ON has the bugs; every other one refuses to choose one.
add_library(mutant_select OBJECT select.c)
target_link_libraries(mutant_select PUBLIC cairn_base)
target_link_libraries(cairn-sim PRIVATE mutant_select)
if(CAIRN_MUTANTS) # CAIRN_MUTANT in its environment chooses one: for jepsen/run --mutant
    target_link_libraries(cairnd PRIVATE mutant_select)
    target_link_libraries(core-sim PRIVATE mutant_select)
    # In parts, so that an interrupted tests/run --full repeats little.
    foreach(part RANGE 1 24)
        add_test(NAME sim_mutants_${part}
                 COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/run --build ${CMAKE_BINARY_DIR} --seeds 1000 --jobs 1 --part ${part}/24)
        set_tests_properties(sim_mutants_${part} PROPERTIES LABELS sim TIMEOUT 1800)
    endforeach()
else()
    add_test(NAME sim_has_no_mutants COMMAND cairn-sim --mutant ACK_BEFORE_FSYNC --seed 1)
    set_tests_properties(sim_has_no_mutants PROPERTIES LABELS sim PASS_REGULAR_EXPRESSION "configure one with -DCAIRN_MUTANTS=ON")
endif()
