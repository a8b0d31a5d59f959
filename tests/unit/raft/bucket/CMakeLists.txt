cairn_test(test_bucket SOURCES test_bucket.c LIBS cairn_bucket cairn_sim_env)
