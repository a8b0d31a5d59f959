cairn_room(cairn_control
    SOURCES capacity.c control.c members.c voters.c missing.c evacuate.c reconcile.c placement.c purge.c replace.c goals.c move_plan.c moves.c balance.c forget.c
            copies.c losses.c recover.c disks.c
            default_replicas.c reserve_leader.c reserve_target.c throttle.c
    LIBS cairn_cluster cairn_shard cairn_group cairn_fsm cairn_plan cairn_native_proto)
