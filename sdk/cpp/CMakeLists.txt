# The C++ SDK. <build directory>/sdk has its installed layout. Every folder here with a CMakeLists.txt is a part.
cmake_minimum_required(VERSION 3.18)
get_filename_component(YR_ROOT ../.. ABSOLUTE)
file(STRINGS ${YR_ROOT}/VERSION YR_VERSION)
project(yr LANGUAGES C CXX)

option(YR_WERROR "Treat warnings as errors" OFF)
option(YR_CORE_ONLY "Build only the C interface" OFF)
set(YR_SANITIZE "" CACHE STRING "What to pass to -fsanitize=")

if(NOT CMAKE_BUILD_TYPE)
  set(CMAKE_BUILD_TYPE Release)
endif()
set(CMAKE_CXX_FLAGS_RELEASE "-O2")
set(CMAKE_CXX_STANDARD 17)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_POSITION_INDEPENDENT_CODE ON)
add_compile_options(-Wall -Wextra -fno-semantic-interposition $<$<BOOL:${YR_WERROR}>:-Werror>)
if(YR_SANITIZE)
  add_compile_options(-fsanitize=${YR_SANITIZE} -fno-sanitize-recover=all -g1)
  add_link_options(-fsanitize=${YR_SANITIZE})
endif()

find_package(Threads REQUIRED)
if(CMAKE_CXX_COMPILER_ID STREQUAL GNU AND CMAKE_CXX_COMPILER_VERSION VERSION_LESS 9)
  link_libraries(stdc++fs)
endif()
set(YR_SDK ${PROJECT_BINARY_DIR}/sdk)
set(YR_PRIVATE_TEMPLATES LINKER:--version-script=${PROJECT_SOURCE_DIR}/cmake/private.map)

# Through a link, because a compiler with a glibc of its own must not see the rest of /usr/include.
find_path(YR_JSON_INCLUDE nlohmann/json.hpp REQUIRED)
file(MAKE_DIRECTORY ${PROJECT_BINARY_DIR}/json)
file(CREATE_LINK ${YR_JSON_INCLUDE}/nlohmann ${PROJECT_BINARY_DIR}/json/nlohmann SYMBOLIC)
include_directories(SYSTEM ${PROJECT_BINARY_DIR}/json)

# yr_ship(target...) makes libraries and programs part of the SDK.
function(yr_ship)
  set_target_properties(${ARGN} PROPERTIES
    LIBRARY_OUTPUT_DIRECTORY ${YR_SDK}/lib
    RUNTIME_OUTPUT_DIRECTORY ${YR_SDK}/bin
    BUILD_WITH_INSTALL_RPATH ON
    INSTALL_RPATH "$ORIGIN/../lib")
endfunction()

# yr_test(name source...) defines a GoogleTest program. It runs in the repository's root.
function(yr_test name)
  add_executable(${name} EXCLUDE_FROM_ALL ${ARGN})
  target_compile_options(${name} PRIVATE -O0 -fno-sanitize=undefined)
  target_include_directories(${name} PRIVATE ${PROJECT_SOURCE_DIR})
  target_link_libraries(${name} PRIVATE GTest::gtest_main)
  add_dependencies(tests ${name})
  add_test(NAME ${name} COMMAND ${name} --gtest_brief=1 WORKING_DIRECTORY ${YR_ROOT})
  set_tests_properties(${name} PROPERTIES ENVIRONMENT YR_EDITION=0.5)
endfunction()

# Without GoogleTest there is no target `tests`. A compiler with a glibc of its own cannot link the system's build.
execute_process(COMMAND ${CMAKE_CXX_COMPILER} -print-sysroot OUTPUT_VARIABLE sysroot ERROR_QUIET)
set(gtest /usr/src/googletest/googletest)
if(NOT sysroot MATCHES /)
  find_package(GTest QUIET)
elseif(EXISTS ${gtest})
  add_library(gtest STATIC EXCLUDE_FROM_ALL ${gtest}/src/gtest-all.cc ${gtest}/src/gtest_main.cc)
  target_compile_options(gtest PRIVATE -O0)
  target_include_directories(gtest SYSTEM PUBLIC ${gtest}/include PRIVATE ${gtest})
  add_library(GTest::gtest_main ALIAS gtest)
endif()
if(TARGET GTest::gtest_main)
  set(YR_TESTS ON)
  enable_testing()
  add_custom_target(tests)
endif()

add_subdirectory(core)
if(NOT YR_CORE_ONLY)
  include(cmake/layout.cmake)
  file(GLOB parts CONFIGURE_DEPENDS RELATIVE ${PROJECT_SOURCE_DIR} */CMakeLists.txt)
  list(TRANSFORM parts REPLACE /CMakeLists.txt "")
  list(REMOVE_ITEM parts core)
  foreach(part ${parts})
    add_subdirectory(${part})
  endforeach()
endif()
