# The simulated world, and its own tests. Whole clusters on top of it come as a program of their own.
cairn_room(cairn_sim_env FOLDERS world LIBS cairn_env cairn_base cairn_tls PkgConfig::ZSTD)

foreach(part disk lies loop net search swarm)
    cairn_test(test_sim_${part} SOURCES world/test_sim_${part}.c LIBS cairn_sim_env)
endforeach()

# Whole clusters on it. Scripted tests need only the launcher and the oracles; random runs add faults and clients.
set(launcher fleet/fleet_node.c libcairn/real_client_group.c libcairn/real_client_oracle.c)
cairn_room(cairn_sim_launcher SOURCES ${launcher} FOLDERS oracle LIBS cairn_sim_env cairn_node cairn_client_engine)
# oracle/oracle_entries.c records what the nodes write.
target_link_options(cairn_sim_launcher INTERFACE -Wl,--wrap=wal_append,--wrap=wal_group_create,-u,__wrap_wal_append)
# oracle/oracle_space.c learns who waits for space.
target_link_options(cairn_sim_launcher INTERFACE -Wl,--wrap=wal_room,--wrap=wal_reserve,-u,__wrap_wal_room)
file(GLOB runs CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} fleet/*.c workload/*.c libcairn/*.c)
list(REMOVE_ITEM runs ${launcher})
cairn_room(cairn_sim_cluster SOURCES ${runs} LIBS cairn_sim_launcher)
add_executable(cairn-sim cairn_sim.c)
target_link_libraries(cairn-sim PRIVATE cairn_sim_cluster)
target_link_options(cairn_sim_cluster INTERFACE -Wl,--wrap=group_found) # fleet/fleet_age.c
target_link_options(cairn_sim_cluster INTERFACE -Wl,--wrap=task_when_idle) # fleet/fleet_jobs.c

# sim_test(<name> <labels> <option of run>...). The seeds begin at CAIRN_SIM_SEED, or else at 1.
# CI's sanitizer build does not repeat the optimised build's runs: it has a fifth as many seeds, and other ones.
function(sim_test name labels)
    if(CAIRN_FUZZ AND NOT "--from" IN_LIST ARGN AND ARGN MATCHES "--seeds;([0-9]+)")
        math(EXPR seeds "(${CMAKE_MATCH_1} + 4) / 5")
        list(APPEND ARGN --seeds ${seeds} --from 501)
    endif()
    add_test(NAME sim_${name}
             COMMAND Python3::Interpreter ${CMAKE_CURRENT_SOURCE_DIR}/run --bin $<TARGET_FILE:cairn-sim> --jobs 1 ${ARGN})
    set_tests_properties(sim_${name} PROPERTIES LABELS "sim;${labels}" TIMEOUT 900)
endfunction()

# sim_counted(<name> <option of run>...). A long test whose counts sim_checks adds up.
function(sim_counted name)
    sim_test(${name} full ${ARGN} --save-counts ${name}.json)
    set_property(DIRECTORY APPEND PROPERTY counted_tests sim_${name})
    set_property(DIRECTORY APPEND PROPERTY counted_files ${name}.json)
endfunction()

# sim_long(<name> <seeds> <option of run>...). A sample: tests/sim/campaign runs the same kinds without end.
# Sanitizers are slow, so they get a tenth as many seeds, and other ones.
function(sim_long name seeds)
    if(CAIRN_SANITIZE)
        math(EXPR seeds "(${seeds} + 9) / 10")
        list(APPEND ARGN --from 1001)
    endif()
    sim_counted(${name}_long --seeds ${seeds} ${ARGN})
endfunction()

if(CAIRN_SANITIZE)
    sim_test(cluster "" --seeds 4)
    set(short_seeds 10)
else()
    sim_test(cluster slow --from 50 --seeds 16 --require)
    set(short_seeds 25)
endif()
set_tests_properties(sim_cluster PROPERTIES COST 1000) # The longest test begins first.
sim_long(cluster 40)
sim_test(cluster_repeats heavy --seeds 1 --twice)
sim_long(cluster_repeats 4 --twice)
foreach(kind "light;--seconds=8;--extra=--light" "once;--extra=--once" "bank_old;--extra=--bank old"
             "bank_new;--extra=--bank new" "queues;--extra=--queues faults" "schedule;--extra=--schedule"
             "streams;--extra=--streams")
    list(POP_FRONT kind name)
    sim_test(${name} "" --seeds ${short_seeds} ${kind})
    sim_long(${name} 100 ${kind})
endforeach()
sim_test(account "" --seeds 10 --extra=--account)
sim_long(account 100 --extra=--account)
sim_test(order "" --seeds 10 --extra=--order)
sim_long(order 100 --extra=--order)
cairn_label(default sim_light sim_bank_new)
foreach(kind "backup_bank;--extra=--backup --bank new" "backup_queues;--extra=--backup --queues faults"
             "backup_once;--extra=--backup --once" "backup_light;--seconds=8;--extra=--backup --light"
             "backup_schedule;--extra=--backup --schedule" "tier_bank;--extra=--tier --backup --bank new"
             "tier_queues;--extra=--tier --queues faults" "tier_once;--extra=--tier --once"
             "tier_light;--seconds=8;--extra=--tier --light")
    list(POP_FRONT kind name)
    sim_test(${name} default --seeds 3 ${kind})
    sim_long(${name} 40 ${kind})
endforeach()
foreach(kind "erase_bank;--extra=--erase --bank new" "erase_backup;--extra=--erase --backup --bank new"
             "erase_tier;--extra=--erase --tier --queues faults" "erase_once;--extra=--erase --once"
             "erase_moves;--seconds=15;--extra=--erase --light --moves")
    list(POP_FRONT kind name)
    sim_test(${name} "" --seeds 2 ${kind})
    sim_long(${name} 20 ${kind})
endforeach()
foreach(kind "old;--seconds=12;--extra=--old --light" "old_bank;--extra=--old --tier --backup --bank new"
             "old_queues;--extra=--old --queues faults" "old_once;--extra=--old --once"
             "old_schedule;--extra=--old --schedule")
    list(POP_FRONT kind name)
    sim_test(${name} "" --seeds 2 ${kind})
    sim_long(${name} 20 ${kind})
endforeach()
sim_test(mix "" --from 39 --seeds 2 --extra=--mix)
sim_test(mix_readers "" --seeds 2 "--extra=--features bank,readers,standby")
sim_test(background "" --seeds 3 "--extra=--background --mix")
sim_long(background 40 "--extra=--background --mix")
if(CAIRN_SANITIZE)
    sim_long(mix 100 --extra=--mix)
else()
    sim_test(every_job "" --seeds 1 --every-job "--extra=--background --features queues,compaction")
    sim_test(full_cleaner_gives_up "" --from 678136372 --seeds 1 "--extra=--features grow,full,once,streams")
    sim_test(full_files_outgrown "" --from 1648150503 --seeds 1 "--extra=--features full,once,streams")
    sim_test(producer_overloaded "" --from 2130706607 --seeds 1 "--extra=--mix --features partial,backup")
    sim_test(full_limit_lowered "" --from 209467766 --seeds 1 "--extra=--features moves,grow,full,erase")
    sim_test(full_merge_has_room "" --from 819714959 --seeds 1 "--extra=--features full,erase,compaction,schedule")
    sim_test(full_log_merges_tiny_packs "" --from 671012611 --seeds 1 "--extra=--mix --features full")
    sim_test(full_move_waits "" --from 694099505 --seeds 1 "--extra=--features moves,renewals,full,queues")
    sim_test(move_avoids_silent_node "" --from 723615571 --seeds 1 "--extra=--features moves,erase --partial freezing")
    sim_test(no_ping_while_probe_overdue "" --from 965252640 --seeds 1 "--extra=--seconds 30 --grow")
    sim_test(cleaner_shares_flushes "" --from 1966329407 --seeds 1 "--extra=--features grow,full,compaction,queues")
    sim_test(cleaner_waits_for_index_pages "" --from 56043874 --seeds 1 "--extra=--features full,bank,standby")
    sim_test(once_with_fast_clock "" --from 197560890 --seeds 1 "--extra=--features full,once --partial fast_clock")
    sim_test(once_snapshot_stays_small "" --from 965866891 --seeds 1 "--extra=--features moves,full,once,readers")
    sim_test(renewal_after_lost_disk "" --from 71008662 --seeds 1 "--extra=--seconds 60 --light --renewals")
    sim_test(message_larger_than_reserve "" --from 326686887 --seeds 1 "--extra=--full")
    sim_test(full_bucket_and_clock_set_back "" --from 771875613 --seeds 1 "--extra=--seconds 8 --light --tier")
    sim_test(destroyed_disk_is_replaced "" --from 1321459978 --seeds 1 "--extra=--features old,once,schedule")
    sim_test(narrow_link_carries_the_load "" --from 903304785 --seeds 1 "--extra=--features old,moves,queues --partial narrow")
    sim_test(retry_with_fast_clock "" --from 1045703484 --seeds 1 "--extra=--features backup,queues,readers --partial fast_clock")
    sim_test(schedule_with_fast_clock "" --seeds 2 "--extra=--features schedule --partial fast_clock")
    sim_test(passes_leave_room_on_disk "" --from 898585573 --seeds 1 "--extra=--mix --features full,erase")
    sim_test(once_merges_in_full_log "" --from 3198 --seeds 1 "--extra=--mix --features full,erase")
    sim_test(once_leaves_room_for_erasure "" --from 4268 --seeds 1 "--extra=--mix --features full,once,erase")
    sim_test(once_copy_merges_in_time "" --from 666812198 --seeds 1 "--extra=--mix --features renewals,full")
    sim_test(letters_follow_old_topic "" --from 2021985330 --seeds 1 "--extra=--mix --features moves,renewals")
    sim_test(hung_disk_takes_workers "" --from 11018925 --seeds 1 "--extra=--mix --features partial,erase")
    sim_test(quiet_follower_cuts_log "" --from 33327674 --seeds 1 "--extra=--mix --features tier,compaction")
    sim_test(full_leaders_wait_in_turn "" --from 7177 --seeds 1 "--extra=--mix --features full,once,erase")
    sim_test(merge_leaves_room_on_disk "" --from 2304 --seeds 1 "--extra=--mix --features full,compaction,erase")
    sim_test(erase_keeps_later_tombstones "" --from 1571626332 --seeds 1 "--extra=--mix --features erase,readers")
    sim_test(full_leader_stops_waiting "" --from 1972398080 --seeds 1 "--extra=--mix --features full,once")
    sim_test(standby_reads_new_configs "" --from 189402089 --seeds 1 "--extra=--mix --features backup,standby")
    sim_test(streams_with_fast_clock "" --seeds 2 "--extra=--features streams --partial fast_clock")
    sim_counted(mix_pairs --pairs)
    set_tests_properties(sim_mix_pairs PROPERTIES TIMEOUT 1800 COST 2000)
    add_test(NAME sim_known_failures
             COMMAND Python3::Interpreter ${CMAKE_CURRENT_SOURCE_DIR}/mixes.py known $<TARGET_FILE:cairn-sim>)
    cairn_label(sim sim_known_failures)
endif()
add_test(NAME sim_pairs_listed
         COMMAND Python3::Interpreter ${CMAKE_CURRENT_SOURCE_DIR}/mixes.py pairs $<TARGET_FILE:cairn-sim>)
cairn_label(default sim_pairs_listed)
sim_long(tier 10 --extra=--tier)
sim_long(backup 10 --extra=--backup)
sim_test(queues_libcairn "" --seeds 10 "--extra=--queues libcairn")
sim_long(queues_libcairn 40 "--extra=--queues libcairn")
sim_test(full_logs default --seeds 10 --extra=--full) # the first two scenes, for each kind of topic
sim_test(full_after_catching_up "" --from 63 --seeds 1 --extra=--full) # once.by, and the small node returns early
sim_long(full_logs 40 --extra=--full)
sim_test(grow default --seeds 4 --seconds 8 "--extra=--light --grow")
sim_long(grow 40 --seconds 8 "--extra=--light --grow")
sim_test(renewals default --seeds 4 --seconds=20 "--extra=--renewals --light")
sim_long(renewals 20 --extra=--renewals)
sim_long(renewals_hung_disk 2 "--extra=--renewals --partial hung_directory")
sim_test(partial default --seeds 3 "--extra=--partial any")
foreach(scene blocked_port wrong_address expired_certificate two_cuts all_ports_blocked fast_candidate
              unused_wrong_address only_clients_admitted mtu_lane_lost mtu_peer_lost)
    sim_test(partial_${scene} "" --seeds 1 "--extra=--partial ${scene}")
endforeach()
# Without its Kafka clients, this mix would draw unused_port_blocked.
sim_test(partial_kafka_in_use slow --from 36 --seeds 1 "--extra=--features partial,queues,schedule")
sim_test(partial_cut_link "" --from 2 --seeds 3 "--extra=--partial cut_link")
sim_test(partial_flapping "" --from 2 --seeds 2 "--extra=--partial flapping")
sim_long(partial 41 "--extra=--partial any")
# The cost grows with the square of the nodes. Nine are enough for a metadata group that outgrows a core's inline members.
sim_test(zones "" --seeds 1 --seconds 7 "--extra=--zones --nodes 9")
if(NOT CAIRN_SANITIZE)
    sim_test(zones_33 slow --seeds 1 --seconds 7 "--extra=--zones --nodes 33 --light")
    sim_test(zones_100 full --seeds 1 --seconds 7 --seed-timeout 3600 "--extra=--zones --nodes 100")
    set_tests_properties(sim_zones_100 PROPERTIES TIMEOUT 1800 COST 3000) # a seed with I/O threads takes 20 minutes of CPU
    get_directory_property(tests counted_tests)
    get_directory_property(files counted_files)
    add_test(NAME sim_checks COMMAND Python3::Interpreter ${CMAKE_CURRENT_SOURCE_DIR}/checks.py $<TARGET_FILE:cairn-sim> ${files})
    set_tests_properties(sim_checks PROPERTIES LABELS "sim;full" DEPENDS "${tests}")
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
if(CAIRN_SANITIZE) # In CI, sim_partial, sim_erase_bank and sim_erase_backup stand for these.
    get_directory_property(variants TESTS)
    list(FILTER variants INCLUDE REGEX "^sim_(partial_.*|erase_(tier|once|moves)|zones)$")
    cairn_label(heavy ${variants})
endif()
