file(GLOB sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.c)
cairn_room(cairn_service SOURCES ${sources} topic_regex.cc LIBS cairn_api cairn_control cairn_schema PkgConfig::RE2)
target_link_libraries(cairn_service PUBLIC cairn_sasl cairn_jwt)
