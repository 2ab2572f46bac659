# libyr-api: namespace YR, and the C interface under it.
file(GLOB sources CONFIGURE_DEPENDS *.cpp)
add_library(yr-api SHARED ${sources})
target_include_directories(yr-api PUBLIC ../include PRIVATE ..)
target_include_directories(yr-api SYSTEM PUBLIC ${YR_SDK}/include)
target_compile_definitions(yr-api PUBLIC MSGPACK_NO_BOOST)
target_link_libraries(yr-api PRIVATE yr-core yr-devices PUBLIC Threads::Threads)
# Symbols are bound once in the template, not in every worker, and never to a program's other version of a header library.
target_link_options(yr-api PRIVATE LINKER:-z,now LINKER:-Bsymbolic-functions ${YR_PRIVATE_TEMPLATES})
yr_ship(yr-api)

# Parsing MessagePack's and JSON's headers takes longer than compiling most of these files, so they share that.
set_target_properties(yr-api PROPERTIES UNITY_BUILD ON UNITY_BUILD_MODE GROUP)
set_source_files_properties(buffers.cpp calls.cpp crash.cpp exception.cpp group.cpp handle.cpp hetero.cpp instance.cpp
  kv.cpp kv_store.cpp numbers.cpp state_layouts.cpp stream.cpp
  libraries.cpp local.cpp objects.cpp registry.cpp serdes.cpp task.cpp worker.cpp PROPERTIES UNITY_GROUP calls)
set_source_files_properties(collective.cpp collective_group.cpp collective_mesh.cpp parallel_for.cpp
  PROPERTIES UNITY_GROUP parallel)
set_source_files_properties(cluster.cpp config.cpp lifecycle.cpp log.cpp options.cpp output.cpp runtime_env.cpp
  PROPERTIES UNITY_GROUP settings)
