# What the SDK has besides libraries and programs. Headers are links here; a package has the files.
find_path(YR_MSGPACK_INCLUDE msgpack.hpp REQUIRED)

file(GLOB headers CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/include/*)
list(APPEND headers ${YR_MSGPACK_INCLUDE}/msgpack.hpp ${YR_MSGPACK_INCLUDE}/msgpack ${YR_JSON_INCLUDE}/nlohmann)
file(MAKE_DIRECTORY ${YR_SDK}/include)
foreach(header ${headers})
  get_filename_component(name ${header} NAME)
  file(CREATE_LINK ${header} ${YR_SDK}/include/${name} SYMBOLIC)
endforeach()
file(CONFIGURE OUTPUT ${YR_SDK}/include/json.hpp CONTENT "#include <nlohmann/json.hpp>\n")
configure_file(${YR_ROOT}/VERSION ${YR_SDK}/VERSION COPYONLY)
