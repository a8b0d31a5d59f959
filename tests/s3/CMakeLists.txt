add_executable(bucket_shell bucket_shell.c)
target_link_libraries(bucket_shell PRIVATE cairn_bucket cairn_env_s3)
foreach(server mock minio seaweedfs)
    add_test(NAME s3_${server}
             COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/run.py $<TARGET_FILE:bucket_shell> ${server})
    set_tests_properties(s3_${server} PROPERTIES TIMEOUT 900)
endforeach()
cairn_label(sanitized s3_mock)
cairn_label(full s3_minio s3_seaweedfs)
