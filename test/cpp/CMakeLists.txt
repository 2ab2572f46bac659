# Built against the SDK as a user's project is. test/Makefile runs it.
cmake_minimum_required(VERSION 3.20)
project(yr-cpp-tests CXX)
set(CMAKE_CXX_STANDARD 17)
set(CMAKE_POSITION_INDEPENDENT_CODE ON)
add_compile_options(-Wall -Wextra -Werror)
add_compile_definitions(MSGPACK_NO_BOOST)
include_directories(${SDK}/include)
link_directories(${SDK}/lib)
link_libraries(yr-api -pthread)
find_package(GTest REQUIRED)

# The tests and their functions are one library, which the driver links and the workers load.
file(GLOB tests CONFIGURE_DEPENDS api/*_test.cpp)
add_library(suite SHARED ${tests})
target_link_libraries(suite GTest::gtest)
set_target_properties(suite PROPERTIES LIBRARY_OUTPUT_DIRECTORY functions UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE 0)
add_executable(driver api/main.cpp)
target_link_libraries(driver suite)

add_library(plugin-code OBJECT programs/plugin.cpp)
add_library(plugin SHARED $<TARGET_OBJECTS:plugin-code>)
set_target_properties(plugin PROPERTIES LIBRARY_OUTPUT_DIRECTORY plugin)
add_executable(own-worker programs/own_worker.cpp $<TARGET_OBJECTS:plugin-code>)
add_library(old-abi SHARED programs/plugin.cpp)
target_compile_definitions(old-abi PRIVATE _GLIBCXX_USE_CXX11_ABI=0)
if(NOT CMAKE_CXX_FLAGS MATCHES sanitize)
  add_library(sanitized SHARED programs/sanitized.cpp)
  target_compile_options(sanitized PRIVATE -fsanitize=address)
  target_link_options(sanitized PRIVATE -fsanitize=address)
  execute_process(COMMAND ${CMAKE_CXX_COMPILER} -print-file-name=libasan.so
    OUTPUT_VARIABLE asan OUTPUT_STRIP_TRAILING_WHITESPACE)
  target_compile_definitions(suite PRIVATE ASAN_LIBRARY="${asan}")
endif()

# The suite has these forms in C++17. Here they are only compiled, with MessagePack as users have it.
foreach(standard 14 20 23 26)
  add_custom_command(OUTPUT forms${standard} DEPFILE forms${standard}.d
    COMMAND ${CMAKE_CXX_COMPILER_LAUNCHER} ${CMAKE_CXX_COMPILER}
      -std=c++${standard} -Wall -Wextra -Werror -fsyntax-only -I${SDK}/include
      -MD -MF forms${standard}.d -MT forms${standard} ${PROJECT_SOURCE_DIR}/programs/standards.cpp
    COMMAND touch forms${standard})
endforeach()
add_custom_target(standards ALL DEPENDS forms14 forms20 forms23 forms26)
