cairn_room(cairn_group
    SOURCES apply.c copy.c group.c host.c install.c io.c level.c load.c load_state.c nodes.c peer.c persist.c propose.c send.c sleep.c snapshot.c
            rebuild.c relay.c stand.c state_log.c table.c turn.c wheel.c window.c words.c
            extract.c force.c install_extract.c repair.c
    LIBS cairn_core cairn_wal cairn_transport cairn_env)
target_sources(cairn_group PRIVATE sealed.c sealed_fetch.c)
