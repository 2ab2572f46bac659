cmake_minimum_required(VERSION 3.16)
project(yr-examples CXX)
set(CMAKE_CXX_STANDARD 17)
set(CMAKE_POSITION_INDEPENDENT_CODE ON)

set(YR_SDK ${PROJECT_SOURCE_DIR}/../../build/cpp/sdk CACHE PATH "The C++ SDK, such as <site-packages>/yr/cpp")
include_directories(${YR_SDK}/include)
link_directories(${YR_SDK}/lib)
link_libraries(yr-api)

# Each is linked twice: as the program that you run, and as the library that its workers load.
foreach(name counter resources pass_handle)
  add_library(${name}-code OBJECT ${name}.cpp)
  add_executable(${name} $<TARGET_OBJECTS:${name}-code>)
  add_library(${name}-functions SHARED $<TARGET_OBJECTS:${name}-code>)
  set_target_properties(${name}-functions PROPERTIES OUTPUT_NAME ${name})
endforeach()
