cairn_room(fsm_fixture SOURCES group_world.c managed_world.c snapshot_check.c LIBS cairn_fsm PkgConfig::CMOCKA)

foreach(name compaction consumer_groups consumer_loss follow group_coordinator group_model invariants metadata_fsm
        metadata_mirrors offsets_log once partition_fsm pending_offsets producers queue registry restored retention
        metadata_erasure schedule_index surplus_groups tier_state txn_judge)
    cairn_test(test_${name} SOURCES test_${name}.c LIBS fsm_fixture)
endforeach()
cairn_test(test_managed_groups SOURCES test_managed_groups.c LIBS fsm_fixture LINK_OPTIONS -Wl,--wrap=malloc -Wl,--wrap=calloc)
cairn_test(test_streams_groups SOURCES test_streams_groups.c LIBS fsm_fixture)
cairn_test(test_streams_topology SOURCES test_streams_topology.c LIBS fsm_fixture)
cairn_test(test_group_memory SOURCES test_group_memory.c LIBS fsm_fixture
           LINK_OPTIONS -Wl,--wrap=malloc -Wl,--wrap=calloc -Wl,--wrap=realloc)
cairn_label(heavy test_group_model test_metadata_erasure test_metadata_fsm test_metadata_mirrors test_partition_fsm test_queue
            test_registry test_restored)
