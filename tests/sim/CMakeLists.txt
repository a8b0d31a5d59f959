# The simulated world, and its own tests. Whole clusters on top of it come as a program of their own.
cairn_room(cairn_sim_env
    SOURCES disk.c disk_dir.c disk_lies.c files.c loop.c net.c net_conn.c net_connect.c net_faults.c node.c swarm.c work.c world.c
    LIBS cairn_env cairn_base)

cairn_room(cairn_sim_tls SOURCES tls_standin.c LIBS cairn_tls)

foreach(part disk lies loop net swarm)
    cairn_test(test_sim_${part} SOURCES test_sim_${part}.c LIBS cairn_sim_env)
    set_tests_properties(test_sim_${part} PROPERTIES LABELS sim)
endforeach()

# Whole clusters on it: the node, workload clients, oracles.
if(TARGET cairn_node)
    cairn_room(cairn_sim_cluster
        SOURCES fleet.c fleet_faults.c fleet_members.c fleet_mix.c fleet_node.c fleet_repair.c fleet_sleep.c client_net.c client_producer.c client_consumer.c client_admin.c
                client_pedant.c client_prober.c client_expiring.c client_mover.c client_committer.c client_schemas.c client_teller.c oracle.c oracle_life.c oracle_log.c oracle_promises.c oracle_records.c oracle_state.c oracle_topics.c oracle_retention.c
                real_client.c real_client_consumer.c real_client_driver.c real_client_group.c real_client_member.c
                real_client_oracle.c real_client_producer.c real_client_saver.c transfers.c
                clerk_oracle.c client_clerk.c client_locksmith.c fleet_bank.c teller_channel.c teller_reader.c
                real_client_keeper.c oracle_keys.c
        LIBS cairn_sim_env cairn_sim_tls cairn_node cairn_client_engine)
    target_sources(cairn_sim_cluster PRIVATE charges.c client_payer.c fleet_once.c)
    add_executable(cairn-sim cairn_sim.c)
    target_link_libraries(cairn-sim PRIVATE cairn_sim_cluster)

    # Fresh seeds (from CAIRN_SIM_SEED on, else from the clock; printed), and all that ever found something.
    find_package(Python3 REQUIRED COMPONENTS Interpreter)
    if(CAIRN_SANITIZE OR CMAKE_BUILD_TYPE STREQUAL "Debug")
        set(seeds 60)
        set(least 20)
        set(repeats 3)
        set(limit_s 90)
        set(kept_part 4) # all of them take eight minutes here
    else()
        set(seeds 200)
        set(least 100)
        set(repeats 10)
        set(limit_s 170)
        set(kept_part 1)
    endif()
    set(run ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/run --bin $<TARGET_FILE:cairn-sim> --jobs 2)
    add_test(NAME sim_cluster COMMAND ${run} --seeds ${seeds} --least ${least} --time-limit ${limit_s}
             --kept ${CMAKE_CURRENT_SOURCE_DIR}/seeds.txt --kept-part ${kept_part})
    add_test(NAME sim_cluster_repeats COMMAND ${run} --seeds ${repeats} --twice)
    set_tests_properties(sim_cluster sim_cluster_repeats PROPERTIES LABELS sim TIMEOUT 1200)
    set_tests_properties(sim_cluster PROPERTIES PROCESSORS 2 COST 1000 TIMEOUT 2400) # the longest test begins first
    add_test(NAME sim_light COMMAND ${run} --seeds ${seeds} --seconds 8 --extra=--light)
    set_tests_properties(sim_light PROPERTIES LABELS sim TIMEOUT 1200)
    add_test(NAME sim_once COMMAND ${run} --seeds ${seeds} --least 10 --time-limit 4 --extra=--once)
    set_tests_properties(sim_once PROPERTIES LABELS sim TIMEOUT 1200)
    foreach(clients old new)
        add_test(NAME sim_bank_${clients} COMMAND ${run} --seeds ${seeds} --least 10 --time-limit 3 "--extra=--bank ${clients}")
        set_tests_properties(sim_bank_${clients} PROPERTIES LABELS sim TIMEOUT 1200)
    endforeach()
    add_test(NAME sim_queues COMMAND ${run} --seeds ${seeds} --least 10 --time-limit 5 "--extra=--queues faults")
    set_tests_properties(sim_queues PROPERTIES LABELS sim TIMEOUT 1200)
    add_test(NAME sim_cluster_too_short COMMAND cairn-sim --seed 1 --seconds 6)
    set_tests_properties(sim_cluster_too_short PROPERTIES LABELS sim PASS_REGULAR_EXPRESSION "usage: cairn-sim")

    # ... and one run in every build. Beside the optimised build, or an unoptimised one made for this.
    if(CAIRN_SANITIZE MATCHES "address" AND NOT CAIRN_FUZZ AND NOT CAIRN_MUTANTS)
        add_test(NAME sim_cluster_builds_agree COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/agree
            --bin $<TARGET_FILE:cairn-sim> --source ${PROJECT_SOURCE_DIR} --work ${CMAKE_CURRENT_BINARY_DIR}/other-build)
        set_tests_properties(sim_cluster_builds_agree PROPERTIES LABELS sim TIMEOUT 1200)
    endif()
endif()
