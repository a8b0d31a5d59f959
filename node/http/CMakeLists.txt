cairn_room(cairn_http FOLDERS . LIBS cairn_registry cairn_service PkgConfig::MICROHTTPD PkgConfig::ZLIB)
