cairn_room(cairn_group FOLDERS . LIBS cairn_bucket_proto cairn_core cairn_wal cairn_transport cairn_env)
