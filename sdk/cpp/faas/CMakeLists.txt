# Function services: libfunctionsdk. One translation unit, since most of its time goes into headers.
add_library(functionsdk SHARED function.cpp host.cpp logger.cpp request_context.cpp)
set_target_properties(functionsdk PROPERTIES UNITY_BUILD ON)
target_link_libraries(functionsdk PUBLIC yr-api)
yr_ship(functionsdk)
