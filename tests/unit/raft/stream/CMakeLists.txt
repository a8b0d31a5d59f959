cairn_test(test_stream SOURCES test_stream.c LIBS cairn_test_pki cairn_stream cairn_sim_env)
cairn_test(test_io_threads SOURCES test_io_threads.c LIBS cairn_test_pki cairn_stream cairn_sim_env)
