# The data system's clients. yr-datasystem has those that Java's wrap; libdatasystem.so adds the others.
set(clients buffer.cpp client.cpp kv_client.cpp kv_lock.cpp kv_state.cpp object_client.cpp sensitive_value.cpp
  status.cpp stream_client.cpp)
add_library(yr-datasystem STATIC ${clients})
target_include_directories(yr-datasystem PUBLIC ../include ..)
set_target_properties(yr-datasystem PROPERTIES UNITY_BUILD ON VISIBILITY_INLINES_HIDDEN ON)

# None of this is hot, and JSON's templates take long to optimise.
add_library(datasystem SHARED discovery.cpp hetero_client.cpp members.cpp servers.cpp $<TARGET_OBJECTS:yr-datasystem>)
target_compile_options(datasystem PRIVATE -O0)
target_include_directories(datasystem PUBLIC ../include PRIVATE ..)
target_link_libraries(datasystem PRIVATE yr-core yr-devices)
target_link_options(datasystem PRIVATE LINKER:--version-script=${CMAKE_CURRENT_SOURCE_DIR}/exports.map)
set_target_properties(datasystem PROPERTIES UNITY_BUILD ON)
yr_ship(datasystem)

# Projects name a library of its own for RouterClient: a linker script.
file(CONFIGURE OUTPUT ${YR_SDK}/lib/libds_router_client.so CONTENT "INPUT(-ldatasystem)\n")
configure_file(DatasystemTargets.cmake ${YR_SDK}/lib/cmake/Datasystem/DatasystemTargets.cmake COPYONLY)
configure_file(DatasystemTargets.cmake ${YR_SDK}/lib/cmake/Datasystem/DatasystemConfig.cmake COPYONLY)
# The version is that of the interface, which projects ask for.
include(CMakePackageConfigHelpers)
write_basic_package_version_file(${YR_SDK}/lib/cmake/Datasystem/DatasystemConfigVersion.cmake
  VERSION 0.9.2 COMPATIBILITY AnyNewerVersion)

if(YR_TESTS)
  file(GLOB tests CONFIGURE_DEPENDS tests/*_test.cpp)
  yr_test(datasystem-test ${tests} ../core/tests/lab.cpp)
  target_link_libraries(datasystem-test PRIVATE datasystem yr-core)
  set_target_properties(datasystem-test PROPERTIES UNITY_BUILD ON)
endif()
