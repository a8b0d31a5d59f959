cairn_room(cairn_conn SOURCES conn.c conn_delegate.c conn_expel.c conn_gate.c conn_io.c conn_probe.c conn_serve.c conn_share.c conn_native.c conn_kafka.c LIBS cairn_native cairn_kafka)
