# Built against the SDK as a user's project is. conftest.py runs it.
cmake_minimum_required(VERSION 3.18)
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
