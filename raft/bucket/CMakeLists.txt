cairn_room(cairn_bucket FOLDERS . LIBS cairn_env)
