find_path(VALIJSON_INCLUDE valijson/validator.hpp REQUIRED) # only headers
cairn_room(cairn_schema FOLDERS . LIBS cairn_base PkgConfig::JANSSON PkgConfig::PROTOBUF PkgConfig::RE2)
target_include_directories(cairn_schema SYSTEM PRIVATE ${VALIJSON_INCLUDE})
if(CAIRN_SANITIZE AND CMAKE_CXX_COMPILER_ID STREQUAL GNU) # A false alarm in libstdc++'s <regex>, which valijson includes.
    set_source_files_properties(json_validate.cc PROPERTIES COMPILE_OPTIONS -Wno-maybe-uninitialized)
endif()
