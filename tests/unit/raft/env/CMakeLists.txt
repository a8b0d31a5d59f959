foreach(test timers mailbox loop net crash log_queue)
    cairn_test(test_env_${test} SOURCES test_${test}.c LIBS cairn_env)
endforeach()
# The kernel rarely cuts a call short: the test does it between us and the real call.
cairn_test(test_env_file SOURCES test_file.c LIBS cairn_env
    LINK_OPTIONS -Wl,--wrap=pwritev2 -Wl,--wrap=pread -Wl,--wrap=fdatasync)
cairn_test(test_env_cow SOURCES test_cow.c LIBS cairn_env LINK_OPTIONS -Wl,--wrap=statfs,--wrap=fstatfs,--wrap=ioctl)
cairn_test(test_env_cloud_addresses SOURCES test_cloud_addresses.c LIBS cairn_env_s3)
