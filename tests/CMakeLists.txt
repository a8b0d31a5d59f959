# Each folder registers its own tests.
foreach(part unit/base unit/record unit/native unit/auth unit/kafka unit/schema unit/env unit/core unit/wal unit/transport unit/group unit/fsm
             unit/node unit/tls unit/http unit/client unit/jepsen sim/core sim sim/mutants model layering docs fuzz integration console interop examples bench)
    if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${part}/CMakeLists.txt)
        add_subdirectory(${part})
    endif()
endforeach()
