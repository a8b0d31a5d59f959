# The client: an engine without I/O, a driver on libuv, the library that is installed, and the cairn command.
file(GLOB client_api CONFIGURE_DEPENDS src/*.c src/admin/*.c)
# The header is not generated, so that programs can be compiled against the source tree.
file(READ include/cairn/version.h version_header)
string(JOIN "\n#define CAIRN_VERSION_" version_macros "#define CAIRN_VERSION \"${PROJECT_VERSION}\""
       "MAJOR ${PROJECT_VERSION_MAJOR}" "MINOR ${PROJECT_VERSION_MINOR}" "PATCH ${PROJECT_VERSION_PATCH}\n")
if(NOT version_header MATCHES "${version_macros}")
    message(FATAL_ERROR "client/include/cairn/version.h must have the project's version:\n${version_macros}")
endif()

# For the simulator and the tests: no libuv.
cairn_room(cairn_client_engine
    FOLDERS src/engine
    LIBS cairn_base cairn_record cairn_sasl cairn_native_proto cairn_kafka_proto)
target_include_directories(cairn_client_engine PUBLIC include)

# Compiled once for both libraries. tests/compat reads the types of the interface from the debug information,
# which a function lacks if GCC merges it with an identical one.
add_library(cairn_client_objects OBJECT ${client_api})
set_target_properties(cairn_client_objects PROPERTIES C_VISIBILITY_PRESET hidden)
target_compile_options(cairn_client_objects PRIVATE $<$<CONFIG:Debug,RelWithDebInfo>:-g2> $<$<C_COMPILER_ID:GNU>:-fno-ipa-icf>)
target_link_libraries(cairn_client_objects PUBLIC cairn_flags cairn_client_engine cairn_net cairn_tls PkgConfig::UV)

# Everything, for programs in this tree.
cairn_room(cairn_client LIBS cairn_client_objects)

# What is installed: nothing but CAIRN_API is visible.
add_library(cairn_shared SHARED)
set_target_properties(cairn_shared PROPERTIES
    OUTPUT_NAME cairn EXPORT_NAME cairn VERSION ${PROJECT_VERSION} SOVERSION 0)
add_library(cairn::cairn ALIAS cairn_shared)
target_include_directories(cairn_shared INTERFACE
    $<BUILD_INTERFACE:${CMAKE_CURRENT_SOURCE_DIR}/include> $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>)
target_link_libraries(cairn_shared PRIVATE cairn_client_objects)
set(symbol_map ${CMAKE_CURRENT_SOURCE_DIR}/src/libcairn.map)
target_link_options(cairn_shared PRIVATE LINKER:--version-script=${symbol_map} LINKER:--no-undefined-version)
set_property(TARGET cairn_shared APPEND PROPERTY LINK_DEPENDS ${symbol_map})
target_link_options(cairn_shared PRIVATE LINKER:-z,nodelete) # a name lookup may still run after dlclose()
if(NOT CAIRN_SANITIZE) # clang's sanitizers leave their runtime to the program
    target_link_options(cairn_shared PRIVATE LINKER:--no-undefined)
endif()

# The static library is a single object whose hidden symbols are made local, so that they cannot clash with a program's.
set(static_parts cairn_client_engine cairn_net cairn_tls cairn_sasl cairn_access cairn_kafka_proto cairn_native_proto
                 cairn_record cairn_base)
list(TRANSFORM static_parts REPLACE ".+" "$<TARGET_FILE:\\0>" OUTPUT_VARIABLE static_archives)
# With -flto in CFLAGS, GCC would write its intermediate code, which objcopy cannot change.
add_custom_command(OUTPUT libcairn.a BYPRODUCTS libcairn.o
    COMMAND ${CMAKE_C_COMPILER} -r -nostdlib -Wl,--force-group-allocation
            $<$<STREQUAL:${CMAKE_C_COMPILER_ID},GNU>:-flinker-output=nolto-rel>
            -o libcairn.o $<TARGET_OBJECTS:cairn_client_objects> ${static_archives}
    COMMAND ${CMAKE_OBJCOPY} --localize-hidden libcairn.o
    COMMAND ${CMAKE_AR} rcs libcairn.a libcairn.o
    DEPENDS cairn_client_objects $<TARGET_OBJECTS:cairn_client_objects> ${static_parts}
    COMMAND_EXPAND_LISTS VERBATIM)
add_custom_target(cairn_static DEPENDS libcairn.a)
# A project that embeds Cairn may use a toolchain without these tools.
if(PROJECT_IS_TOP_LEVEL AND NOT CAIRN_SANITIZE AND NOT CAIRN_FUZZ)
    set_target_properties(cairn_static PROPERTIES EXCLUDE_FROM_ALL OFF)
    install(FILES ${CMAKE_CURRENT_BINARY_DIR}/libcairn.a DESTINATION ${CMAKE_INSTALL_LIBDIR} COMPONENT client)
    set(static_pc cairn-static)
endif()

install(TARGETS cairn_shared EXPORT cairn LIBRARY DESTINATION ${CMAKE_INSTALL_LIBDIR} COMPONENT client)
install(DIRECTORY include/cairn DESTINATION ${CMAKE_INSTALL_INCLUDEDIR} COMPONENT client)
# cairn.pc is written by "cmake --install", whose --prefix can differ from the configured one.
string(CONFIGURE [[
    get_filename_component(prefix "${CMAKE_INSTALL_PREFIX}/" ABSOLUTE)
    set(includedir "@CMAKE_INSTALL_INCLUDEDIR@")
    set(libdir "@CMAKE_INSTALL_LIBDIR@")
    set(version "@PROJECT_VERSION@")
    foreach(name cairn @static_pc@)
        get_filename_component(pc "${libdir}/pkgconfig/${name}.pc" ABSOLUTE BASE_DIR "${prefix}")
        configure_file("@CMAKE_CURRENT_SOURCE_DIR@/src/${name}.pc.in" "$ENV{DESTDIR}${pc}" @ONLY NO_SOURCE_PERMISSIONS)
        list(APPEND CMAKE_INSTALL_MANIFEST_FILES "${pc}")
    endforeach()
]] write_pc @ONLY)
install(CODE "${write_pc}" COMPONENT client)
# For find_package(cairn). A later release offers everything that an earlier one did.
include(CMakePackageConfigHelpers)
write_basic_package_version_file(cairn-config-version.cmake COMPATIBILITY AnyNewerVersion)
set(package_dir ${CMAKE_INSTALL_LIBDIR}/cmake/cairn)
install(EXPORT cairn NAMESPACE cairn:: FILE cairn-config.cmake DESTINATION ${package_dir} COMPONENT client)
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/cairn-config-version.cmake DESTINATION ${package_dir} COMPONENT client)
if(CAIRN_CLIENT_ONLY)
    return()
endif()

file(GLOB_RECURSE cli CONFIGURE_DEPENDS cli/*.c)
add_executable(cairn_cli ${cli})
set_target_properties(cairn_cli PROPERTIES OUTPUT_NAME cairn)
target_link_libraries(cairn_cli PRIVATE cairn_client cairn_api cairn_plan cairn_oidc cairn_schema
                      PkgConfig::ZLIB PkgConfig::LIBCURL PkgConfig::YAML)
install(TARGETS cairn_cli RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR} COMPONENT cli)

if(CAIRN_EXAMPLES)
    add_subdirectory(examples)
endif()
