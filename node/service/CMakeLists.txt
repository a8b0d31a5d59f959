file(GLOB sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.c)
cairn_room(cairn_service SOURCES ${sources} LIBS cairn_control)
target_link_libraries(cairn_service PUBLIC cairn_sasl cairn_jwt)
