cairn_room(cairn_cluster
    SOURCES cluster.c identity.c growth.c log_dirs.c log_starts.c small_file.c starts.c seed_list.c peers.c clock.c formation.c join.c metadata.c propose.c propose_peers.c leaders.c log_ends.c ask.c quorum.c
            renew.c missed.c mismatch.c presence.c spread.c condition.c narrow.c outages.c outdated.c
            certificates.c ports.c listener_policy.c log_limits.c upgrade.c
    LIBS cairn_shard cairn_transport cairn_group cairn_fsm cairn_native_proto)
