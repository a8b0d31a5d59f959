cairn_room(cairn_test_pki SOURCES pki.c LIBS cairn_tls)
cairn_test(test_tls SOURCES test_tls.c LIBS cairn_test_pki)
cairn_test(test_stream SOURCES test_stream.c LIBS cairn_test_pki cairn_stream cairn_sim_env)
cairn_test(test_locks SOURCES test_locks.c castle.c ${CMAKE_SOURCE_DIR}/tests/sim/mutants/select.c
           LIBS cairn_node cairn_sim_env cairn_sim_tls)
