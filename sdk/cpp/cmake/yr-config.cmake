# find_package(yr) defines yr::api, yr::core (the C interface), yr::datasystem and yr::functionsdk, each also under the
# name of its library (yr-api, ...), and YR_SDK_DIR.
include(CMakeFindDependencyMacro)
find_dependency(Threads)
get_filename_component(YR_SDK_DIR "${CMAKE_CURRENT_LIST_DIR}" REALPATH)
get_filename_component(YR_SDK_DIR "${YR_SDK_DIR}/../../.." ABSOLUTE)

function(_yr_import name library)
  if(TARGET yr::${name})
    return()
  endif()
  add_library(yr::${name} SHARED IMPORTED)
  set_target_properties(yr::${name} PROPERTIES
    IMPORTED_LOCATION "${YR_SDK_DIR}/lib/lib${library}.so"
    INTERFACE_INCLUDE_DIRECTORIES "${YR_SDK_DIR}/include"
    INTERFACE_LINK_LIBRARIES "Threads::Threads;${ARGN}")
  if(NOT TARGET ${library})
    add_library(${library} INTERFACE IMPORTED)
    set_target_properties(${library} PROPERTIES INTERFACE_LINK_LIBRARIES yr::${name})
  endif()
endfunction()

_yr_import(api yr-api)
_yr_import(core yr-core)
_yr_import(datasystem datasystem)
_yr_import(functionsdk functionsdk yr::api)
