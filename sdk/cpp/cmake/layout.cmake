# What the SDK has besides libraries and programs. Headers are links here; a package has the files.
find_path(YR_MSGPACK_INCLUDE msgpack.hpp REQUIRED)

file(GLOB headers CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/include/*)
list(APPEND headers ${YR_MSGPACK_INCLUDE}/msgpack ${YR_JSON_INCLUDE}/nlohmann)
file(MAKE_DIRECTORY ${YR_SDK}/include)
foreach(header ${headers})
  get_filename_component(name ${header} NAME)
  file(CREATE_LINK ${header} ${YR_SDK}/include/${name} SYMBOLIC)
endforeach()
# As a system header, it gives users no warnings about what C++23 and C++26 have deprecated.
file(CONFIGURE OUTPUT ${YR_SDK}/include/json.hpp CONTENT "#pragma GCC system_header\n#include <nlohmann/json.hpp>\n")

# MessagePack wants Boost unless it is told otherwise, and programs include it before any header of yr.
if(IS_SYMLINK ${YR_SDK}/include/msgpack.hpp)
  file(REMOVE ${YR_SDK}/include/msgpack.hpp) # never write through to the package's file
endif()
file(READ ${YR_MSGPACK_INCLUDE}/msgpack.hpp msgpack)
file(CONFIGURE OUTPUT ${YR_SDK}/include/msgpack.hpp @ONLY CONTENT [[
#if !defined(MSGPACK_NO_BOOST) && !__has_include(<boost/version.hpp>)
#define MSGPACK_NO_BOOST
#endif
@msgpack@]])

configure_file(${YR_ROOT}/LICENSE ${YR_SDK}/licenses/yr COPYONLY)
file(GLOB notices ${YR_MSGPACK_INCLUDE}/../share/doc/libmsgpack*dev/copyright ${YR_JSON_INCLUDE}/../share/doc/nlohmann*/copyright)
foreach(notice ${notices})
  string(REGEX REPLACE ".*/([^/]+)/copyright" "\\1" package ${notice})
  configure_file(${notice} ${YR_SDK}/licenses/${package} COPYONLY)
endforeach()

include(CMakePackageConfigHelpers)
write_basic_package_version_file(${YR_SDK}/lib/cmake/yr/yr-config-version.cmake
  VERSION ${YR_VERSION} COMPATIBILITY SameMajorVersion)
configure_file(cmake/yr-config.cmake ${YR_SDK}/lib/cmake/yr/yr-config.cmake COPYONLY)
configure_file(cmake/yr.pc.in ${YR_SDK}/lib/pkgconfig/yr.pc @ONLY)
configure_file(${YR_ROOT}/VERSION ${YR_SDK}/VERSION COPYONLY)
