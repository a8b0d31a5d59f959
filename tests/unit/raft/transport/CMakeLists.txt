foreach(test peer_frame outbox hello life transport strangers)
    cairn_test(test_transport_${test} SOURCES test_${test}.c LIBS cairn_transport cairn_sim_env)
endforeach()
