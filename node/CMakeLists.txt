cairn_room(cairn_node SOURCES descriptors.c node.c node_metrics.c LIBS cairn_conn cairn_http cairn_control cairn_machine)

file(GLOB daemon CONFIGURE_DEPENDS daemon/*.c)
add_executable(cairnd ${daemon})
target_compile_definitions(cairnd PRIVATE CAIRN_VERSION="${PROJECT_VERSION}")
target_link_libraries(cairnd PRIVATE cairn_node cairn_config cairn_env cairn_env_s3 PkgConfig::JANSSON)
install(TARGETS cairnd RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR})

# The console and the documentation, as one table (node/http/files.h).
find_package(Python3 REQUIRED COMPONENTS Interpreter)
find_program(MKDOCS mkdocs REQUIRED)
file(GLOB_RECURSE console CONFIGURE_DEPENDS http/console/*)
file(GLOB_RECURSE manual CONFIGURE_DEPENDS ../deploy/site/* ../deploy/manual/theme/* ../client/include/*.h)
file(GLOB generator CONFIGURE_DEPENDS ../deploy/manual/*.py ../deploy/manual/*.yml)
file(CONFIGURE OUTPUT served.txt CONTENT "${console};${manual}") # changes when a file is removed
add_custom_command(OUTPUT manual/search.json
    COMMAND ${CMAKE_COMMAND} -E env CAIRN_VERSION=${PROJECT_VERSION} PYTHONDONTWRITEBYTECODE=1
            ${MKDOCS} build --quiet --config-file ${PROJECT_SOURCE_DIR}/deploy/manual/mkdocs.yml
            --site-dir ${CMAKE_CURRENT_BINARY_DIR}/manual
    DEPENDS ${manual} ${generator} ${CMAKE_CURRENT_BINARY_DIR}/served.txt http/console/icon.svg)
add_custom_command(OUTPUT built_in_files.c
    COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/http/embed.py manual built_in_files.c
    DEPENDS ${console} ${CMAKE_CURRENT_BINARY_DIR}/manual/search.json http/embed.py)
target_sources(cairnd PRIVATE built_in_files.c)
