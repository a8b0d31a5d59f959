cairn_room(cairn_node SOURCES node.c node_metrics.c LIBS cairn_conn cairn_http cairn_control)

if(TARGET cairn_conn AND TARGET cairn_control)
    add_executable(cairnd main.c fsck.c log_file.c report.c safety.c)
    target_compile_definitions(cairnd PRIVATE CAIRN_VERSION="${PROJECT_VERSION}")
    target_link_libraries(cairnd PRIVATE cairn_node cairn_config cairn_env PkgConfig::JANSSON)
    install(TARGETS cairnd RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR})
endif()
