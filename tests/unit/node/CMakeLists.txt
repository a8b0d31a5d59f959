cairn_test(test_node_config SOURCES config/test_config.c LIBS cairn_config)
target_compile_definitions(test_node_config PRIVATE CAIRN_SOURCE_DIR="${CMAKE_SOURCE_DIR}")
cairn_test(test_config_log_dirs SOURCES config/test_config_log_dirs.c LIBS cairn_config)
cairn_test(test_log_dirs SOURCES cluster/test_log_dirs.c LIBS cairn_cluster cairn_sim_env)
cairn_test(test_fault_detectors SOURCES cluster/test_fault_detectors.c LIBS cairn_cluster)
foreach(function transport_peer_quality transport_peer_report transport_probe transport_set_report cluster_node_alive
        cluster_ask leaders_tell_fitness wal_flush_ms wal_read_ms wal_flush_totals log_space_tell group_host_degraded
        group_host_commits_late)
    target_link_options(test_fault_detectors PRIVATE -Wl,--wrap=${function})
endforeach()
cairn_test(test_node_machine SOURCES config/test_machine.c LIBS cairn_config)
cairn_test(test_node_main SOURCES test_main.c)
target_compile_definitions(test_node_main PRIVATE CAIRND="$<TARGET_FILE:cairnd>")
add_dependencies(test_node_main cairnd)

add_library(cairn_test_control STATIC fixture/node_fleet.c)
target_link_libraries(cairn_test_control PUBLIC cairn_flags cairn_sim_launcher)
foreach(part calls formation leaders topics moves members identity rot large disks renewals)
    cairn_test(test_control_${part} SOURCES control/test_control_${part}.c LIBS cairn_test_control)
endforeach()
foreach(part clock copy mismatch stranger)
    cairn_test(test_cluster_${part} SOURCES cluster/test_cluster_${part}.c LIBS cairn_test_control)
endforeach()
cairn_test(test_plan_histories SOURCES control/test_plan_histories.c control/model_cluster.c LIBS cairn_control cairn_plan)
cairn_test(test_plan_documents SOURCES control/test_plan_documents.c control/model_cluster.c LIBS cairn_control cairn_plan)
cairn_test(test_what_if SOURCES control/test_what_if.c control/model_cluster.c LIBS cairn_control cairn_plan)
cairn_test(test_random_surveys SOURCES control/test_random_surveys.c fixture/random_survey.c fixture/random_message.c
    LIBS cairn_http)
cairn_test(test_control_placement SOURCES control/test_control_placement.c LIBS cairn_control)
cairn_test(test_inspect SOURCES test_inspect.c LIBS cairn_shard cairn_sim_env)
cairn_test(test_move_plan SOURCES control/test_move_plan.c LIBS cairn_control)
cairn_test(test_control_swarm SOURCES control/test_control_swarm.c LIBS cairn_test_control)

add_library(cairn_test_door STATIC fixture/access_calls.c fixture/door.c fixture/kafka_door.c fixture/kafka_calls.c
            fixture/kafka_socket.c)
target_link_libraries(cairn_test_door PUBLIC cairn_flags cairn_sim_launcher)
# Each of these replaces kafka_calls.c, whose global names it shares.
foreach(name kafka_group_calls queue_calls)
    cairn_room(${name} SOURCES fixture/${name}.c LIBS cairn_test_door PkgConfig::CMOCKA)
endforeach()
foreach(test service/test_service service/test_service_group service/test_upgrade native/test_native
        native/test_native_group native/test_call_table registry/test_schemas conn/test_conn conn/test_delegate
        conn/test_delegate_rights)
    cmake_path(GET test FILENAME name)
    cairn_test(${name} SOURCES ${test}.c LIBS cairn_test_door)
endforeach()
foreach(part kafka kafka_admin kafka_absent kafka_brokers kafka_records kafka_validation kafka_retention kafka_txn
        kafka_versions kafka_defaults kafka_fields kafka_reconnect kafka_tools kafka_workarounds)
    cairn_test(test_${part} SOURCES kafka/test_${part}.c LIBS cairn_test_door)
endforeach()
cairn_test(test_kafka_bulk SOURCES kafka/test_kafka_bulk.c LIBS cairn_test_door)
add_test(NAME test_kafka_bulk_all COMMAND test_kafka_bulk all)
set_tests_properties(test_kafka_bulk_all PROPERTIES LABELS full TIMEOUT 900)
cairn_test(test_kafka_sick SOURCES kafka/test_kafka_sick.c LIBS cairn_test_door)
cairn_test(test_listener_rule SOURCES service/test_listener_rule.c LIBS cairn_service)
cairn_test(test_probes SOURCES service/test_probes.c LIBS cairn_test_door)
cairn_test(test_many_configs SOURCES kafka/test_many_configs.c LIBS cairn_test_door)
cairn_test(test_offsets_topic SOURCES kafka/test_offsets_topic.c LIBS cairn_test_door)
cairn_test(test_fetch_sessions SOURCES kafka/test_fetch_sessions.c LIBS cairn_test_door)
cairn_test(test_follower_fetch SOURCES kafka/test_follower_fetch.c LIBS cairn_test_door)
cairn_test(test_elect_leaders SOURCES kafka/test_elect_leaders.c LIBS cairn_test_door)
cairn_test(test_quotas SOURCES kafka/test_quotas.c LIBS cairn_test_door)
cairn_test(test_long_ids SOURCES kafka/test_long_ids.c LIBS kafka_group_calls)
cairn_test(test_kafka_group SOURCES kafka/test_kafka_group.c LIBS kafka_group_calls)
foreach(part configs group_status latency overload queues share_delivery retention_hold schedule skew task undelete)
    cairn_test(test_${part} SOURCES service/test_${part}.c LIBS queue_calls)
endforeach()
# The first example of the README must compile.
set(task_readme ${CMAKE_SOURCE_DIR}/node/service/task/README.md)
add_custom_command(OUTPUT hello_job.c DEPENDS ${task_readme} VERBATIM
    COMMAND sed -n -e "/^```$/q" -e "/^#include/,$w hello_job.c" ${task_readme})
target_sources(test_task PRIVATE hello_job.c)
cairn_test(test_job_cancel SOURCES service/test_job_cancel.c LIBS promotion_calls TIMEOUT 600)
cairn_test(test_random_figures SOURCES service/test_random_figures.c fixture/random_message.c LIBS promotion_calls
    LINK_OPTIONS LINKER:--wrap=service_survey)
cairn_test(test_held_partitions SOURCES service/test_held_partitions.c LIBS queue_calls)
cairn_test(test_failed_disk SOURCES service/test_failed_disk.c LIBS queue_calls)
cairn_test(test_disk_stalls SOURCES service/test_disk_stalls.c LIBS queue_calls)
cairn_test(test_convergence SOURCES service/test_convergence.c LIBS queue_calls)
cairn_test(test_recover_compacted SOURCES service/test_recover_compacted.c LIBS queue_calls)
cairn_test(test_large_logs SOURCES service/test_large_logs.c LIBS queue_calls)
cairn_test(test_copy_space SOURCES service/test_copy_space.c LIBS queue_calls)
cairn_test(test_disk_space SOURCES service/test_disk_space.c LIBS queue_calls)
cairn_test(test_backup SOURCES service/test_backup.c LIBS queue_calls)
foreach(part backup_full backup_verify)
    cairn_test(test_${part} SOURCES service/test_${part}.c LIBS queue_calls)
endforeach()
cairn_test(test_tier_write SOURCES tier/test_tier_write.c LIBS queue_calls)
cairn_test(test_tier_read SOURCES tier/test_tier_read.c LIBS queue_calls)
cairn_test(test_tier_life SOURCES service/test_tier_life.c LIBS queue_calls)
cairn_test(test_restore_origin SOURCES service/test_restore_origin.c LIBS queue_calls)
cairn_test(test_restore_erasure SOURCES service/test_restore_erasure.c LIBS queue_calls)
cairn_test(test_erase_defaults SOURCES service/test_erase_defaults.c LIBS queue_calls)
cairn_test(test_encryption SOURCES service/test_encryption.c LIBS queue_calls)
cairn_test(test_backup_rules SOURCES service/test_backup_rules.c LIBS cairn_service)
cairn_test(test_account SOURCES service/test_account.c LIBS cairn_service)
cairn_test(test_lag_rules SOURCES service/test_lag_rules.c LIBS cairn_service)
cairn_test(test_alert_week SOURCES service/test_alert_week.c LIBS cairn_service)
cairn_test(test_group_swarm SOURCES service/test_group_swarm.c service/group_swarm.c LIBS cairn_test_door)
foreach(name test_access test_sessions sim_access sim_expiry sim_space)
    cairn_test(${name} SOURCES service/${name}.c LIBS cairn_test_door)
endforeach()
cairn_test(sim_remedies LIBS cairn_test_door $<TARGET_PROPERTY:cairn_cli,LINK_LIBRARIES>
    SOURCES service/sim_remedies.c fixture/cairn_command.c ../../sim/libcairn/real_client_driver.c
            ../../../node/disk_check.c "$<FILTER:$<TARGET_OBJECTS:cairn_cli>,EXCLUDE,/cli/main[.]c>"
    LINK_OPTIONS LINKER:--wrap=driver_start,--wrap=driver_run,--wrap=poll,--wrap=uv_sem_wait,--wrap=clock_ns
                 LINKER:--wrap=cli_limit,--wrap=cli_confirm,--wrap=cairn_survey_free,--wrap=statvfs)
target_compile_definitions(sim_remedies PRIVATE CAIRN_SOURCE_DIR="${CMAKE_SOURCE_DIR}")
cairn_test(sim_replay SOURCES service/sim_replay.c LIBS queue_calls)
cairn_test(test_evacuation_plan SOURCES service/test_evacuation_plan.c LIBS cairn_test_door)
cairn_test(test_healing SOURCES service/test_healing.c LIBS queue_calls)
cairn_test(test_default_replicas SOURCES service/test_default_replicas.c LIBS queue_calls)
cairn_test(sim_harm SOURCES service/sim_harm.c LIBS queue_calls)
cairn_test(sim_deadlines SOURCES service/sim_deadlines.c LIBS queue_calls)
add_test(NAME sim_deadlines_all COMMAND sim_deadlines 11 16)
cairn_label(full sim_deadlines_all)
cairn_test(test_log_limit SOURCES service/test_log_limit.c LIBS queue_calls)
cairn_test(test_hand_over SOURCES service/test_hand_over.c LIBS queue_calls)
cairn_test(sim_worker LIBS queue_calls
    SOURCES service/sim_worker.c fixture/worker_process.c ../../sim/libcairn/real_client_driver.c
            ../../sim/libcairn/real_client_results.c)
cairn_test(test_auto_rebalance SOURCES service/test_auto_rebalance.c LIBS cairn_test_door)
cairn_test(test_fleet_views SOURCES test_fleet_views.c LIBS cairn_test_door cairn_sim_cluster)
cairn_test(test_node_threads SOURCES test_node_threads.c LIBS cairn_node)
cairn_test(test_locks SOURCES test_locks.c castle.c LIBS cairn_sim_launcher)
add_test(NAME test_kafka_retention_days COMMAND test_kafka_retention days)
# Long simulations, which tests/run leaves to CI.
set_tests_properties(test_auto_rebalance test_control_moves test_control_rot test_control_swarm test_group_swarm
                     test_kafka_retention_days PROPERTIES LABELS sim)
cairn_label(heavy test_kafka_retention test_kafka_retention_days test_kafka_bulk test_control_moves test_control_rot
            test_control_swarm test_group_swarm sim_remedies test_auto_rebalance test_kafka_txn test_many_configs
            test_tier_life sim_access sim_replay sim_space test_backup test_backup_verify test_conn test_control_formation
            test_control_large test_control_leaders test_control_members test_control_topics test_copy_space
            test_disk_space test_failed_disk test_group_status test_job_cancel test_move_plan test_schedule
            test_tier_write test_upgrade sim_worker sim_harm test_healing test_default_replicas)
cairn_label(full test_kafka_retention_days)
if(CAIRN_SANITIZE) # quick only without sanitizers
    cairn_label(heavy test_alert_week test_sessions)
endif()
