cmake_minimum_required(VERSION 4.4)
project(cairn VERSION 0.9.0 LANGUAGES C)

if(CMAKE_C_COMPILER_ID STREQUAL GNU AND CMAKE_C_COMPILER_VERSION VERSION_GREATER_EQUAL 16)
    # Without this, {0} clears only the first member of a union, and protobuf-c frees the rest of a oneof as a pointer.
    # clang clears all of it, and the padding of structs, by itself. tests/unit/proto/base/test_initializers.c checks both.
    add_compile_options(-fzero-init-padding-bits=all)
elseif(NOT (CMAKE_C_COMPILER_ID STREQUAL Clang AND CMAKE_C_COMPILER_VERSION VERSION_GREATER_EQUAL 22))
    message(FATAL_ERROR "Cairn needs GCC 16 or clang 22, but ${CMAKE_C_COMPILER} is ${CMAKE_C_COMPILER_ID} "
                        "${CMAKE_C_COMPILER_VERSION}. On Debian, this installs GCC 16 and puts it on the PATH:\n"
                        "  ${PROJECT_SOURCE_DIR}/deploy/install-deps && . ${PROJECT_SOURCE_DIR}/deploy/toolchain/activate\n"
                        "Then configure again, with --fresh.")
endif()

set(CMAKE_C_STANDARD 23)
set(CMAKE_C_STANDARD_REQUIRED ON)
set(CMAKE_C_EXTENSIONS ON)
set(CMAKE_CXX_STANDARD 23) # for the files that use libprotobuf and RE2
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)
set(CMAKE_POSITION_INDEPENDENT_CODE ON)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
if(NOT CMAKE_BUILD_TYPE)
    set(CMAKE_BUILD_TYPE RelWithDebInfo)
endif()
# assert() guards our own invariants and stays on in every build.
foreach(flags CMAKE_C_FLAGS_RELEASE CMAKE_C_FLAGS_RELWITHDEBINFO CMAKE_C_FLAGS_MINSIZEREL)
    string(REPLACE "-DNDEBUG" "" ${flags} "${${flags}}")
endforeach()

option(CAIRN_WERROR "Treat warnings as errors" OFF)
string(COMPARE NOTEQUAL "${PROJECT_SOURCE_DIR}" "${CMAKE_SOURCE_DIR}" embedded)
option(CAIRN_CLIENT_ONLY "Build only libcairn, which needs fewer libraries; the default under FetchContent" ${embedded})
include(CMakeDependentOption)
cmake_dependent_option(CAIRN_TESTS "Build the tests, the simulator and the benchmarks" ON
                       "PROJECT_IS_TOP_LEVEL;NOT CAIRN_CLIENT_ONLY" OFF)
option(CAIRN_STATIC "Link cairnd and cairn statically; deploy/static-build provides the archives" OFF)
option(CAIRN_STATIC_RAFT "Link libraft into cairnd, as the packages do" OFF)
option(CAIRN_FUZZ "Build the fuzz targets (needs clang)" OFF)
option(CAIRN_MUTANTS "Compile the bugs of proto/base/mutants.def in, to be selected by name: for the simulator only" OFF)
set(CAIRN_SANITIZE "" CACHE STRING "Sanitizers, as in -fsanitize=: address,undefined or thread")
if(CAIRN_TESTS AND NOT CAIRN_SANITIZE AND NOT CAIRN_MUTANTS)
    set(examples_default ON)
endif()
option(CAIRN_EXAMPLES "Build the example systems of client/examples (needs libcurl, SQLite and libpq)" ${examples_default})

# With ccache, builds in different directories share their objects. Packages are built without it.
option(CAIRN_CCACHE "Compile through ccache, if it is installed" ${CAIRN_TESTS})
find_program(CCACHE ccache)
if(CAIRN_CCACHE AND CCACHE)
    set(CMAKE_C_COMPILER_LAUNCHER env CCACHE_BASEDIR=${PROJECT_SOURCE_DIR} CCACHE_NOHASHDIR=1 CCACHE_DEPEND=1 ${CCACHE})
    set(CMAKE_CXX_COMPILER_LAUNCHER ${CMAKE_C_COMPILER_LAUNCHER})
endif()

if(CAIRN_STATIC)
    set(CMAKE_FIND_LIBRARY_SUFFIXES .a)
    set(PKG_CONFIG_ARGN --static)
    set(OPENSSL_USE_STATIC_LIBS ON)
    add_compile_options(-ffunction-sections -fdata-sections)
    add_link_options(-static-pie LINKER:--gc-sections LINKER:-z,relro,-z,now,-z,noexecstack)
endif()

include(GNUInstallDirs)
find_package(PkgConfig REQUIRED)
find_package(Threads REQUIRED)

pkg_check_modules(UV REQUIRED IMPORTED_TARGET libuv)
pkg_check_modules(PROTOBUF_C REQUIRED IMPORTED_TARGET libprotobuf-c)
pkg_check_modules(ZSTD REQUIRED IMPORTED_TARGET libzstd)
pkg_check_modules(LZ4 REQUIRED IMPORTED_TARGET liblz4)
pkg_check_modules(ZLIB REQUIRED IMPORTED_TARGET zlib)
find_package(OpenSSL 3.0 REQUIRED)
find_library(SNAPPY_LIBRARY snappy REQUIRED)
find_library(ISAL_LIBRARY isal REQUIRED)
find_program(PROTOC_C protoc-c REQUIRED)

if(NOT CAIRN_CLIENT_ONLY)
    enable_language(CXX)
    if(NOT CAIRN_STATIC AND NOT CAIRN_SANITIZE)
        # The programs must run where libstdc++ is older than the compiler. Their copy is hidden from libprotobuf and
        # RE2, which keep the system's. A sanitizer must replace operator new and delete for all of them alike.
        add_link_options("$<$<LINK_LANG_AND_ID:CXX,GNU>:-static-libstdc++;LINKER:--exclude-libs,libstdc++.a>")
    endif()
    # Below 0.18 libraft commits entries of earlier terms by counting replicas, which Raft 5.4.2 forbids:
    # acknowledged records can be lost. From 0.22.1 on it has the step API that raft/core drives.
    pkg_check_modules(RAFT IMPORTED_TARGET raft)
    if(NOT RAFT_FOUND OR RAFT_VERSION VERSION_LESS 0.22.1)
        if(NOT RAFT_FOUND)
            set(raft_seen "no libraft was found")
        else()
            set(raft_seen "found libraft ${RAFT_VERSION}")
        endif()
        message(FATAL_ERROR
            "Cairn needs libraft >= 0.22.1, ${raft_seen}. Older versions can lose acknowledged records "
            "(they commit entries of earlier terms by counting replicas) and lack the step API.\n"
            "What to do: run ./deploy/install-deps (Debian 13: libraft-dev; Debian 12: libraft-dev from bookworm-backports).")
    endif()
    if(CAIRN_STATIC_RAFT)
        find_library(RAFT_ARCHIVE libraft.a HINTS ${RAFT_LIBDIR} REQUIRED)
        set_target_properties(PkgConfig::RAFT PROPERTIES INTERFACE_LINK_LIBRARIES ${RAFT_ARCHIVE})
    endif()
    pkg_check_modules(PROTOBUF REQUIRED IMPORTED_TARGET protobuf)
    if(NOT CAIRN_STATIC) # pkgconf takes 40 s to follow every path through Abseil, which only a static link needs.
        set(ENV{PKG_CONFIG_MAXIMUM_TRAVERSE_DEPTH} 4)
    endif()
    pkg_check_modules(RE2 REQUIRED IMPORTED_TARGET re2)
    unset(ENV{PKG_CONFIG_MAXIMUM_TRAVERSE_DEPTH})
    pkg_check_modules(XXHASH REQUIRED IMPORTED_TARGET libxxhash)
    pkg_check_modules(MICROHTTPD REQUIRED IMPORTED_TARGET libmicrohttpd)
    pkg_check_modules(JANSSON REQUIRED IMPORTED_TARGET jansson)
    pkg_check_modules(YAML REQUIRED IMPORTED_TARGET yaml-0.1)
endif()

add_library(cairn_flags INTERFACE)
target_compile_options(cairn_flags INTERFACE
    # -iquote, not -I: our raft/ folder must not shadow libraft's <raft.h> and <raft/...>
    "SHELL:-iquote ${PROJECT_SOURCE_DIR}" "SHELL:-iquote ${PROJECT_BINARY_DIR}"
    -Wall -Wextra -Wshadow $<$<COMPILE_LANGUAGE:C>:-Wstrict-prototypes>
    $<$<COMPILE_LANGUAGE:C>:-Wmissing-prototypes> -Wpointer-arith -Wcast-qual -Wwrite-strings
    -Wundef -Wvla -Wformat=2 -Wno-unused-parameter -fno-common -fno-strict-aliasing -fstack-protector-strong -fno-omit-frame-pointer)
if(CMAKE_C_COMPILER_ID STREQUAL "GNU")
    # Text for people is cut to its buffer on purpose.
    target_compile_options(cairn_flags INTERFACE -Wno-format-truncation)
else()
    # clang reports the initializers that protobuf-c generates.
    target_compile_options(cairn_flags INTERFACE -Wno-cast-qual)
endif()
target_compile_definitions(cairn_flags INTERFACE _GNU_SOURCE)
if(CAIRN_WERROR)
    target_compile_options(cairn_flags INTERFACE -Werror)
endif()
if(CAIRN_SANITIZE)
    target_compile_options(cairn_flags INTERFACE -fsanitize=${CAIRN_SANITIZE} -fno-sanitize-recover=all)
    target_link_options(cairn_flags INTERFACE -fsanitize=${CAIRN_SANITIZE})
endif()
if(CAIRN_SANITIZE STREQUAL thread)
    add_library(tsan_close OBJECT tests/tsan_close.c)
    target_compile_definitions(tsan_close PRIVATE _GNU_SOURCE)
    target_link_libraries(cairn_flags INTERFACE tsan_close $<TARGET_OBJECTS:tsan_close>)
endif()
if(CAIRN_MUTANTS)
    target_compile_definitions(cairn_flags INTERFACE CAIRN_MUTANTS=1)
endif()
if(CAIRN_FUZZ)
    add_compile_options(-fsanitize=fuzzer-no-link) # not for the code of tests: see tests/CMakeLists.txt
    # The sanitizers' tables would need 20 MB of relocations in each program.
    add_link_options($<$<STREQUAL:$<TARGET_PROPERTY:TYPE>,EXECUTABLE>:-no-pie>)
endif()
target_link_libraries(cairn_flags INTERFACE Threads::Threads)

# cairn_room(<name> [SOURCES ...] [FOLDERS ...] LIBS ...): one static library a room. FOLDERS include their sub-folders.
function(cairn_room name)
    cmake_parse_arguments(ROOM "" "" "SOURCES;FOLDERS;LIBS" ${ARGN})
    foreach(folder ${ROOM_FOLDERS})
        file(GLOB_RECURSE found CONFIGURE_DEPENDS ${folder}/*.c ${folder}/*.cc)
        list(FILTER found EXCLUDE REGEX "/test_[^/]*$")
        list(APPEND ROOM_SOURCES ${found})
    endforeach()
    add_library(${name} STATIC ${ROOM_SOURCES})
    set_target_properties(${name} PROPERTIES C_VISIBILITY_PRESET hidden)
    target_link_libraries(${name} PUBLIC cairn_flags ${ROOM_LIBS})
endfunction()

if(CAIRN_TESTS)
    enable_testing()
    set(CMAKE_TEST_LAUNCHER env) # "ctest --show-only" omits a command whose first word is not built yet.
    if(NOT Python3_EXECUTABLE) # The interpreter itself: a version manager's wrapper would slow down the start of each test.
        execute_process(COMMAND python3 -c "import sys; print(sys.executable, end='')" OUTPUT_VARIABLE Python3_EXECUTABLE)
    endif()
    pkg_check_modules(CMOCKA REQUIRED IMPORTED_TARGET cmocka)
    # A faster linker, for the many test programs. Debian 13's cannot read the linker scripts of GCC 16.
    include(CheckLinkerFlag)
    check_linker_flag(C -fuse-ld=mold MOLD_LINKS)
    if(MOLD_LINKS)
        add_link_options(-fuse-ld=mold LINKER:--no-fork) # The CPU time of a detached child would not be counted.
    endif()
endif()

# cairn_label(<label> <test>...): tests/README.md explains the labels that decide where a test runs.
function(cairn_label label)
    set_property(TEST ${ARGN} APPEND PROPERTY LABELS ${label})
endfunction()

# cairn_test(<name> SOURCES ... LIBS ... [TIMEOUT s]): one cmocka program, registered with ctest.
function(cairn_test name)
    cmake_parse_arguments(T "" "TIMEOUT" "SOURCES;LIBS;LINK_OPTIONS" ${ARGN})
    add_executable(${name} ${T_SOURCES})
    target_link_libraries(${name} PRIVATE cairn_flags ${T_LIBS} PkgConfig::CMOCKA)
    if(NOT CAIRN_SANITIZE) # Optimising the test's own code takes longer than it saves.
        target_compile_options(${name} PRIVATE -O0)
    endif()
    if(CAIRN_MUTANTS) # CAIRN_MUTANT in the environment chooses one
        target_link_libraries(${name} PRIVATE mutant_select)
    endif()
    if(T_LINK_OPTIONS)
        target_link_options(${name} PRIVATE ${T_LINK_OPTIONS})
    endif()
    add_test(NAME ${name} COMMAND ${name})
    if(NOT T_TIMEOUT)
        set(T_TIMEOUT 120) # seconds; tests/run does not count waiting for a core
    endif()
    if(CAIRN_SANITIZE) # Simulated nodes compute up to ten times as long there.
        math(EXPR T_TIMEOUT "${T_TIMEOUT} * 10")
    endif()
    set_tests_properties(${name} PROPERTIES TIMEOUT ${T_TIMEOUT} LABELS unit)
endfunction()

# A folder may use only those before it (ARCHITECTURE.md).
set(rooms proto/base proto/record proto/native proto/auth proto/kafka proto/schema proto/api proto/plan proto/bucket proto/tls proto/net raft/env raft/bucket raft/stream raft/core raft/wal raft/transport raft/group
             node/fsm node/shard node/cluster node/control node/mirror node/service node/registry node/proxy node/native node/kafka node/http node/conn node/config node client)
if(CAIRN_CLIENT_ONLY)
    list(FILTER rooms EXCLUDE REGEX "^(raft|node|proto/schema|proto/api|proto/plan|proto/bucket)")
endif()
foreach(room ${rooms})
    add_subdirectory(${room})
endforeach()
if(CAIRN_FUZZ)
    # With sanitizers, optimising these takes clang longer than the tests gain from it.
    set_property(TARGET cairn_cli cairn_client_objects cairn_config cairn_http cairn_kafka cairn_native cairn_registry
                        cairn_service APPEND PROPERTY COMPILE_OPTIONS -O0)
endif()
if(CAIRN_STATIC OR CAIRN_TESTS) # with the tests only to be compiled and linted
    add_library(cairn_static_host OBJECT deploy/static/host.c)
    target_link_libraries(cairn_static_host PRIVATE cairn_flags OpenSSL::Crypto)
endif()
if(CAIRN_STATIC)
    target_link_libraries(cairnd PRIVATE cairn_static_host)
    target_link_libraries(cairn_cli PRIVATE cairn_static_host)
    set_target_properties(cairn_shared PROPERTIES EXCLUDE_FROM_ALL ON) # Debian's archives cannot go into a shared library
endif()
if(CAIRN_TESTS)
    add_subdirectory(tests)
    if(NOT CAIRN_SANITIZE AND NOT CAIRN_FUZZ)
        add_subdirectory(jepsen)
    endif()
endif()
