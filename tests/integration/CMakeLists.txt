# The checker links proto only, never the client library that it would otherwise share bugs with.
cairn_room(checker_rules SOURCES checker/value.c checker/verify.c LIBS cairn_native_proto cairn_record)
add_executable(checker
    checker/direct.c checker/main.c checker/meta.c checker/net.c checker/produce.c checker/read.c checker/report.c)
target_link_libraries(checker PRIVATE checker_rules)
cairn_test(test_checker_value SOURCES checker/test_value.c LIBS checker_rules)
cairn_test(test_checker_verify SOURCES checker/test_verify.c LIBS checker_rules)

# The first example of each public header, cut out of its comment and compiled as it stands; and the programs of
# client/examples. examples.py runs them against a node.
set(examples ${CMAKE_CURRENT_BINARY_DIR}/examples)
set(first_example ${CMAKE_SOURCE_DIR}/tests/unit/client/first_example.awk)
file(MAKE_DIRECTORY ${examples})
foreach(name access admin cairn client consumer error group group_admin operate options producer queue version worker)
    set(header ${CMAKE_SOURCE_DIR}/client/include/cairn/${name}.h)
    add_custom_command(OUTPUT ${examples}/${name}.c
        COMMAND awk -f ${first_example} ${header} > ${examples}/${name}.c
        DEPENDS ${header} ${first_example} VERBATIM)
    add_executable(header_${name} ${examples}/${name}.c)
    target_compile_options(header_${name} PRIVATE -include ${CMAKE_CURRENT_SOURCE_DIR}/examples/redirect.h)
    list(APPEND example_programs header_${name})
endforeach()
foreach(name consumer event_loop exactly_once forward group_consumer producer workers)
    add_executable(example_${name} ${CMAKE_SOURCE_DIR}/client/examples/${name}.c)
    set_target_properties(example_${name} PROPERTIES OUTPUT_NAME ${name})
    list(APPEND example_programs example_${name})
endforeach()
add_executable(transactions examples/transactions.c)
add_executable(failures examples/failures.c)
add_executable(refused examples/refused.c)
list(APPEND example_programs failures refused transactions)
add_executable(failed_is_done examples/failed_is_done.c)

# slow_consumers.py gives slow work to each consumer, including that of the manual.
set(c_page ${CMAKE_SOURCE_DIR}/deploy/site/build/c-client.md)
add_custom_command(OUTPUT ${examples}/manual_group.c
    COMMAND awk -f ${CMAKE_CURRENT_SOURCE_DIR}/examples/group_program.awk ${c_page} > ${examples}/manual_group.c
    DEPENDS ${c_page} examples/group_program.awk VERBATIM)
add_executable(manual_group ${examples}/manual_group.c)
target_compile_options(manual_group PRIVATE -include ${CMAKE_CURRENT_SOURCE_DIR}/examples/redirect.h)
list(APPEND example_programs failed_is_done manual_group)
add_library(slow_work OBJECT examples/slow_work.c)
target_include_directories(slow_work PRIVATE ${CMAKE_SOURCE_DIR}/client/include)
target_link_options(slow_work INTERFACE LINKER:--wrap=cairn_records_next)
foreach(program manual_group header_consumer header_group example_consumer example_event_loop example_exactly_once
                example_forward example_group_consumer)
    target_link_libraries(${program} PRIVATE slow_work)
endforeach()
if(CAIRN_EXAMPLES)
    add_executable(system_reader examples/system_reader.c)
    target_link_libraries(system_reader PRIVATE slow_work examples_common)
    set_target_properties(system_reader PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${examples})
endif()

add_executable(worker_calls examples/worker_calls.c)
add_executable(worker_service examples/worker_service.c)
add_custom_command(OUTPUT ${examples}/manual_worker.c DEPENDS ${c_page} VERBATIM
    COMMAND sed -n -e "/^#include/,$!d" -e "/^```$/q" -e "w ${examples}/manual_worker.c" ${c_page})
add_executable(manual_worker ${examples}/manual_worker.c)
target_compile_options(manual_worker PRIVATE -include ${CMAKE_CURRENT_SOURCE_DIR}/examples/redirect.h)
foreach(program manual_worker header_worker header_queue)
    target_sources(${program} PRIVATE examples/slow_jobs.c)
    target_link_options(${program} PRIVATE LINKER:--wrap=cairn_job_accept)
endforeach()
list(APPEND example_programs manual_worker worker_calls worker_service)

foreach(program ${example_programs})
    target_compile_options(${program} PRIVATE -Wall -Wextra -Werror)
    target_link_libraries(${program} PRIVATE cairn_client Threads::Threads)
    set_target_properties(${program} PROPERTIES C_STANDARD 11 C_EXTENSIONS OFF RUNTIME_OUTPUT_DIRECTORY ${examples})
endforeach()

# integration_test(<name> <labels> <script> <argument>...). tests/README.md explains the labels.
function(integration_test name labels script)
    add_test(NAME integration_${name} COMMAND Python3::Interpreter -B ${CMAKE_CURRENT_SOURCE_DIR}/${script} ${ARGN})
    set_tests_properties(integration_${name} PROPERTIES LABELS "integration;${labels}" TIMEOUT 600 SKIP_RETURN_CODE 77)
endfunction()

set(scale 1)
if(CAIRN_SANITIZE)
    set(scale 5)
endif()

# scenarios(<labels> <name>...): one test for each of these scenarios of run.py.
function(scenarios labels)
    foreach(name ${ARGN})
        integration_test(${name} "${labels}" run.py --build-dir ${CMAKE_BINARY_DIR} --test ${name})
        set_tests_properties(integration_${name} PROPERTIES TIMEOUT 300 ENVIRONMENT CAIRN_TEST_SCALE=${scale})
    endforeach()
endfunction()

# scripts(<labels> <name>...): one test for each script <name>.py.
function(scripts labels)
    foreach(name ${ARGN})
        integration_test(${name} "${labels}" ${name}.py ${CMAKE_BINARY_DIR})
    endforeach()
endfunction()

scenarios(default kill_leader power_cut rolling_restart cluster_configs backup_directory recreate queues)
scenarios("default;sanitized" group_failover exactly_once)
scenarios(sanitized kill_leader_two_shards bad_input schema_limits config_errors examples certificates bombs wiped_disk
          client_addresses jwks_https io_threads io_threads_small_requests io_threads_delegated_two_shards shards_auto
          roles)
scenarios(sanitized worker_calls worker_documented worker_ledger)
scenarios(sanitized worker_refusals)
scenarios("" worker_crashes)
scenarios(full worker_outages)
cairn_label(threads integration_io_threads_delegated_two_shards integration_worker_calls)
scenarios("" monitoring group_status hot_key cross_rack_bytes follower_fails failure_detection mirror_readiness
          client_certificates jwks_url listener_addresses name_servers backup_clone mirror_commands mirror_credentials
          mirror_replay mirror_reverse mirror_reverse_keeps_history mirror_reverse_schedules restore restore_settings tiered_readers
          give_back kill_follower pause_leader slow_follower terminate start_orders start_deaths grow grow_from_one
          second_cluster schema_import schema_numbers schema_budget command record_files command_no_majority flood
          blocked_log closed_standard_files idle_clients audit_outage)
scenarios("" unit_allows_system_calls admin_socket_comes_late pod_addresses rules_in_force io_threads_delegated trace)
scenarios(slow trial every_right logins quotas report_then_enforce grow_and_shrink replace_disk deaths no_room compaction
          rotten_table lost_majority only_copy_damaged rot_everywhere lost_disks leader_damaged listed_alone
          rotten_before_compaction metadata_damaged two_nodes_lost several_at_once mirror_sync restore_space locks
          safe_defaults rebalance stalled_moves throttled_table small_log keep_less many_commits full_log one_full_node
          two_full_nodes full_follower_retention deaf_readers mirror_switchover mirror_equal
          mirror_switchover_obstacles standby_permissions standby_pause standby_outage
          standby_least_rights roles_in_copies mirror_source_failover mirror_added_brokers)
scenarios("" ways_in loopback_follows_network image_leaves_test_mode)
scenarios("" unreachable_listener check_probes_listeners expired_certificate missing_listener)
scenarios(full no_descriptors incomplete_chain missing_token_keys)
scenarios("" full_follower_frees full_follower_recovered all_logs_beyond_limit full_with_node_down)
scenarios(full full_follower_rebalanced)
scenarios(slow three_to_six_and_back what_cannot_fit_is_refused unchecked_move_says_so)
scenarios(slow move_between_disks full_disk_advice)
scenarios(slow group_account_moves)
scenarios("slow;full" group_account)
scenarios(slow group_remedies unsent_backlog)
scenarios("" retries_command)
scenarios("" nothing_leaks restore_protects standby_protects keyring_needs_choice)
scenarios("" guarded_source_protects erase_key_gives_up)
scenarios(sanitized crash_is_reported)
scenarios("" crash_with_hung_disk targets_are_reachable)
scenarios("slow;full" paged_once)
set_tests_properties(integration_paged_once PROPERTIES TIMEOUT 1800) # the alert rules wait for minutes
scenarios(sanitized slow_consumers failed_is_done)
if(CAIRN_EXAMPLES)
    scenarios("" slow_system_reader)
endif()
if(CAIRN_SANITIZE STREQUAL thread)
    set_tests_properties(integration_schema_budget PROPERTIES TIMEOUT 900) # its validation takes minutes of CPU time there
endif()
scenarios("slow;full" restore_partial mirror_stopped mirror_hidden_groups two_disks_lost replacement_has_joined
          new_addresses zipf_load handshakes_hostile handshakes_crowd mirror_switchover_elections every_right_by_role)
set_tests_properties(integration_every_right_by_role PROPERTIES TIMEOUT 900) # each of 21,000 calls crosses threads

scripts("" issuers login)
scripts("" stored_sizes)
scripts("" size_check growth command_habits command_pattern command_limits command_terminal undelete_offsets)
scripts(sanitized oidc tiered_restore encryption restore_damaged backup_tools)
scripts(slow btrfs full_disks shared_disk cpu_limit streams_groups)
scripts(full encryption_vault)
scripts("slow;full" full_bucket many_partitions small_container)
integration_test(sizing slow sizing.py ${CMAKE_BINARY_DIR})
integration_test(erase "" erase.py ${CMAKE_BINARY_DIR} codecs loss customers dumps restores damaged_restores)
integration_test(erase_commands slow erase.py ${CMAKE_BINARY_DIR} commands)
integration_test(erase_space slow erase.py ${CMAKE_BINARY_DIR} space)
integration_test(erase_standby slow erase.py ${CMAKE_BINARY_DIR} standby)
integration_test(erase_restarts "slow;full" erase.py ${CMAKE_BINARY_DIR} restarts)
integration_test(schedule_commands "" schedule_commands.py ${CMAKE_BINARY_DIR} commands)
integration_test(schedule_timers "" schedule_timers.py ${CMAKE_BINARY_DIR})
integration_test(schedule_late "slow;full" schedule_commands.py ${CMAKE_BINARY_DIR} late)
integration_test(apply_one_node "" apply.py ${CMAKE_BINARY_DIR} one_node)
integration_test(apply_three_nodes sanitized apply.py ${CMAKE_BINARY_DIR} three_nodes)
integration_test(apply_search "" apply_search.py ${CMAKE_BINARY_DIR} 1 2)
integration_test(apply_search_long "slow;full" apply_search.py ${CMAKE_BINARY_DIR} 3 100)
foreach(name one_node identity_on_a_disk full_data_dir failed_disk)
    integration_test(log_dirs_${name} slow log_dirs.py ${CMAKE_BINARY_DIR} ${name})
endforeach()
foreach(name old_copy_of_one_disk silent_node majority_lost lost_certificate waiting_for_leader emptied_bucket)
    integration_test(repair_advice_${name} slow repair_advice.py ${CMAKE_BINARY_DIR} ${name})
endforeach()
if(NOT CAIRN_SANITIZE)
    scenarios("" crash_is_logged) # a sanitizer reports SIGSEGV by itself
    integration_test(many_nodes "slow;full" many_nodes.py --new ${CMAKE_BINARY_DIR})
    set_tests_properties(integration_many_nodes PROPERTIES TIMEOUT 1800 RUN_SERIAL ON)
    scripts("slow;full" soak)
    set_tests_properties(integration_soak PROPERTIES TIMEOUT 1800)
endif()

set_tests_properties(integration_safe_defaults integration_client_addresses integration_listener_addresses
                     integration_name_servers PROPERTIES SKIP_REGULAR_EXPRESSION "SKIPPED")
set_tests_properties(integration_command integration_every_right integration_zipf_load integration_apply_one_node
                     integration_apply_three_nodes integration_encryption integration_full_bucket
                     integration_standby_permissions integration_locks
                     PROPERTIES TIMEOUT 900 COST 100) # The longest tests begin first.
set_tests_properties(integration_apply_search_long PROPERTIES TIMEOUT 3600)
set_tests_properties(integration_encryption_vault PROPERTIES TIMEOUT 1200)
set_tests_properties(integration_many_partitions PROPERTIES TIMEOUT 3600 RUN_SERIAL ON)
set_tests_properties(integration_small_container PROPERTIES TIMEOUT 1200 RUN_SERIAL ON)
