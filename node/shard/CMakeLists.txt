cairn_room(cairn_shard FOLDERS . LIBS cairn_bucket cairn_fsm cairn_group)
