# The simulated world, and its own tests. Whole clusters on top of it come as a program of their own.
cairn_room(cairn_sim_env FOLDERS world LIBS cairn_env cairn_base cairn_tls)

foreach(part disk lies loop net swarm)
    cairn_test(test_sim_${part} SOURCES world/test_sim_${part}.c LIBS cairn_sim_env)
    set_tests_properties(test_sim_${part} PROPERTIES LABELS sim)
endforeach()

# Whole clusters on it: the node, workload clients, oracles.
cairn_room(cairn_sim_cluster FOLDERS fleet workload oracle libcairn LIBS cairn_sim_env cairn_node cairn_client_engine)
add_executable(cairn-sim cairn_sim.c)
target_link_libraries(cairn-sim PRIVATE cairn_sim_cluster)

# sim_test(<name> <labels> <option of run>...). The seeds begin at CAIRN_SIM_SEED, which tests/run sets to 1.
function(sim_test name labels)
    add_test(NAME sim_${name} COMMAND Python3::Interpreter ${CMAKE_CURRENT_SOURCE_DIR}/run --bin $<TARGET_FILE:cairn-sim> ${ARGN})
    set_tests_properties(sim_${name} PROPERTIES LABELS "sim;${labels}" TIMEOUT 3600 PROCESSORS 2)
endfunction()

set(kept --kept ${CMAKE_CURRENT_SOURCE_DIR}/seeds.txt)
if(CAIRN_SANITIZE)
    sim_test(cluster "" ${kept} --memory-only --seeds 1 --jobs 1)
    sim_test(cluster_long full ${kept} --seeds 60)
    set(short_seeds 10)
else()
    sim_test(cluster slow ${kept} --seeds 10 --require --jobs 2)
    sim_test(cluster_long full --seeds 200)
    set(short_seeds 50)
endif()
set_tests_properties(sim_cluster PROPERTIES COST 1000) # The longest test begins first.
sim_test(cluster_repeats heavy --seeds 2 --twice --jobs 1)
sim_test(cluster_repeats_long full --seeds 10 --twice)
foreach(kind "light;--seconds=8;--extra=--light" "once;--extra=--once" "bank_old;--extra=--bank old"
             "bank_new;--extra=--bank new" "queues;--extra=--queues faults" "schedule;--extra=--schedule")
    list(POP_FRONT kind name)
    sim_test(${name} "" --seeds ${short_seeds} --jobs 1 ${kind})
    sim_test(${name}_long full --seeds 200 ${kind})
endforeach()
foreach(kind "bank;--extra=--backup --bank new" "queues;--extra=--backup --queues faults" "once;--extra=--backup --once"
             "light;--seconds=8;--extra=--backup --light" "schedule;--extra=--backup --schedule")
    list(POP_FRONT kind name)
    sim_test(backup_${name} "" --seeds 3 --jobs 1 ${kind})
    sim_test(backup_${name}_long full --seeds 200 ${kind})
endforeach()
foreach(kind "bank;--extra=--tier --backup --bank new" "queues;--extra=--tier --queues faults" "once;--extra=--tier --once"
             "light;--seconds=8;--extra=--tier --light")
    list(POP_FRONT kind name)
    sim_test(tier_${name} "" --seeds 3 --jobs 1 ${kind})
    sim_test(tier_${name}_long full --seeds 200 ${kind})
endforeach()
sim_test(tier_long full --seeds 50 --extra=--tier)
sim_test(backup_long full --seeds 50 --extra=--backup)
sim_test(queues_libcairn "" --seeds 10 --jobs 1 "--extra=--queues libcairn")
sim_test(queues_libcairn_long full --seeds 200 "--extra=--queues libcairn")
# The cost grows with the square of the nodes. Nine are enough for a metadata group that outgrows a core's inline members.
sim_test(zones "" --seeds 1 --jobs 1 --seconds 7 "--extra=--zones --nodes 9")
if(NOT CAIRN_SANITIZE)
    sim_test(zones_33 slow --seeds 1 --jobs 1 --seconds 7 "--extra=--zones --nodes 33 --light")
    sim_test(zones_100 full --seeds 2 --jobs 1 --seconds 7 --seed-timeout 3600 "--extra=--zones --nodes 100")
    set_tests_properties(sim_zones_100 PROPERTIES TIMEOUT 7200) # a seed with I/O threads takes 20 minutes of CPU
endif()
add_test(NAME sim_cluster_too_short COMMAND cairn-sim --seed 1 --seconds 6)
set_tests_properties(sim_cluster_too_short PROPERTIES LABELS sim PASS_REGULAR_EXPRESSION "usage: cairn-sim")

# ... and one run in every build. Beside the optimised build, or an unoptimised one made for this.
if(CAIRN_SANITIZE MATCHES "address" AND NOT CAIRN_MUTANTS)
    add_test(NAME sim_cluster_builds_agree COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/agree
        --bin $<TARGET_FILE:cairn-sim> --source ${PROJECT_SOURCE_DIR} --work ${CMAKE_CURRENT_BINARY_DIR}/other-build --seeds 2)
    set_tests_properties(sim_cluster_builds_agree PROPERTIES LABELS sim TIMEOUT 1200)
endif()
cairn_label(heavy test_sim_swarm)
