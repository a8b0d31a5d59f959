cairn_room(cairn_http FOLDERS . LIBS cairn_proxy cairn_registry cairn_service PkgConfig::MICROHTTPD PkgConfig::ZLIB)
