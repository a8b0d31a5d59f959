cairn_room(cairn_stream SOURCES stream.c stream_handshake.c stream_write.c LIBS cairn_env cairn_tls)
