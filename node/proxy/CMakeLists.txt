cairn_room(cairn_proxy FOLDERS . LIBS cairn_registry cairn_service cairn_schema PkgConfig::MICROHTTPD)
