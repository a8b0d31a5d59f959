cairn_room(cairn_bucket FOLDERS . LIBS cairn_bucket_proto cairn_env)
