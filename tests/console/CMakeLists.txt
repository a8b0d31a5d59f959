add_test(NAME console_api COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/api.py ${CMAKE_BINARY_DIR})
add_test(NAME console_decoding COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/decoding.py ${CMAKE_BINARY_DIR})
set_tests_properties(console_decoding PROPERTIES LABELS "integration;slow" TIMEOUT 900)
add_test(NAME console_views COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/views.py ${CMAKE_BINARY_DIR})
add_test(NAME console_outages COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/outages.py ${CMAKE_BINARY_DIR})
# Debian's selenium is for Debian's Python.
add_test(NAME console_pages COMMAND /usr/bin/python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/pages.py ${CMAKE_BINARY_DIR}
         --without create_with_configs schemas resend transactions mirrors access roles settings undelete backup erasure navigation)
add_test(NAME console_dialogs COMMAND /usr/bin/python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/pages.py ${CMAKE_BINARY_DIR}
         --without full formats loading search hostile_records hostile_page no_majority)
add_test(NAME console_sign_in COMMAND /usr/bin/python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/sign_in.py ${CMAKE_BINARY_DIR})
add_test(NAME console_large COMMAND /usr/bin/python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/large.py ${CMAKE_BINARY_DIR})
set_tests_properties(console_dialogs console_large PROPERTIES LABELS full TIMEOUT 900)
set_tests_properties(console_api console_views console_outages console_pages console_sign_in PROPERTIES LABELS "integration;slow" TIMEOUT 900 COST 100)
set_tests_properties(console_pages console_dialogs console_sign_in console_large PROPERTIES PROCESSORS 2)
add_test(NAME console_keycloak COMMAND /usr/bin/python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/keycloak.py ${CMAKE_BINARY_DIR})
set_tests_properties(console_keycloak PROPERTIES LABELS full TIMEOUT 1800 PROCESSORS 2)
add_test(NAME rest_proxy COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/rest_proxy.py ${CMAKE_BINARY_DIR})
set_tests_properties(rest_proxy PROPERTIES LABELS "integration;slow" TIMEOUT 900)
