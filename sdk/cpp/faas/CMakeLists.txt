# Function services: libfunctionsdk. One translation unit, since most of its time goes into headers.
add_library(functionsdk SHARED function.cpp host.cpp logger.cpp request_context.cpp)
set_target_properties(functionsdk PROPERTIES UNITY_BUILD ON)
target_include_directories(functionsdk PRIVATE ..)
target_link_libraries(functionsdk PUBLIC yr-api)
target_link_options(functionsdk PRIVATE ${YR_PRIVATE_TEMPLATES})
yr_ship(functionsdk)
