# find_package(Datasystem) gives the targets datasystem and ds_router_client, which are the same library.
get_filename_component(_datasystem_sdk "${CMAKE_CURRENT_LIST_DIR}" REALPATH)  # a package links to this folder
get_filename_component(_datasystem_sdk "${_datasystem_sdk}/../../.." ABSOLUTE)
set(Datasystem_INCLUDE_DIR "${_datasystem_sdk}/include")
foreach(_datasystem_target datasystem ds_router_client)
  if(NOT TARGET ${_datasystem_target})
    add_library(${_datasystem_target} SHARED IMPORTED)
    set_target_properties(${_datasystem_target} PROPERTIES
      IMPORTED_LOCATION "${_datasystem_sdk}/lib/libdatasystem.so"
      INTERFACE_INCLUDE_DIRECTORIES "${_datasystem_sdk}/include"
      INTERFACE_COMPILE_FEATURES cxx_std_17)
  endif()
endforeach()
