cairn_room(cairn_transport
    SOURCES dial.c handshake.c hello.c life.c link.c outbox.c peer_frame.c secure.c transport.c
    LIBS cairn_native_proto cairn_stream)
