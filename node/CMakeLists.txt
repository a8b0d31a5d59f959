cairn_room(cairn_node SOURCES node.c node_metrics.c LIBS cairn_conn cairn_http cairn_control)

add_executable(cairnd main.c bucket_delete.c bucket_tool.c disk_check.c fsck.c log_file.c replaced.c report.c safety.c)
target_compile_definitions(cairnd PRIVATE CAIRN_VERSION="${PROJECT_VERSION}")
target_link_libraries(cairnd PRIVATE cairn_node cairn_config cairn_env cairn_env_s3 PkgConfig::JANSSON)
install(TARGETS cairnd RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR})

# The console and the documentation, as one table (node/http/files.h).
find_package(Python3 REQUIRED COMPONENTS Interpreter)
find_program(CMARK_GFM cmark-gfm REQUIRED)
file(GLOB_RECURSE served CONFIGURE_DEPENDS http/console/* ../deploy/site/*.md ../client/include/*.h)
file(CONFIGURE OUTPUT served.txt CONTENT "${served}") # changes when a file is removed
add_custom_command(OUTPUT built_in_files.c
    COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/http/embed.py ${PROJECT_VERSION} built_in_files.c
    DEPENDS ${served} ${CMAKE_CURRENT_BINARY_DIR}/served.txt http/embed.py ../deploy/site/render.py
            ../deploy/site/docs.css)
target_sources(cairnd PRIVATE built_in_files.c)
