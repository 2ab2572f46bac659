cmake_minimum_required(VERSION 3.14)
project(kv_cache_example CXX)

set(CMAKE_CXX_STANDARD 17)
set(CMAKE_CXX_STANDARD_REQUIRED ON)

add_executable(kv_cache_example kv_cache_example.cpp)

if(EXISTS ${CMAKE_SOURCE_DIR}/include/datasystem/kv_client.h)
  target_include_directories(kv_cache_example PRIVATE include)
  target_link_directories(kv_cache_example PRIVATE lib)
else()
  execute_process(COMMAND python3 -c "import yr; print(yr.__path__[0], end='/cpp')" OUTPUT_VARIABLE wheel ERROR_QUIET)
  find_package(Datasystem REQUIRED HINTS ${wheel})
endif()
target_link_libraries(kv_cache_example PRIVATE datasystem)
