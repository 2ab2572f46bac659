cmake_minimum_required(VERSION 3.16)
project(app CXX)
set(CMAKE_CXX_STANDARD 17)
set(CMAKE_POSITION_INDEPENDENT_CODE ON)

# On another machine: cmake -B build -Dyr_ROOT=<the SDK's folder>
find_package(yr REQUIRED HINTS [[@SDK@]])

# The same code becomes the program that you run and the library that workers load.
add_library(code OBJECT main.cpp)
target_link_libraries(code PUBLIC yr::api)

add_executable(app)
add_library(functions SHARED)
target_link_libraries(app PRIVATE code)
target_link_libraries(functions PRIVATE code)
