cairn_room(cairn_plan FOLDERS . LIBS cairn_api)
