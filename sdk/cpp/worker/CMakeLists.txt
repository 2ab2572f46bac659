# bin/runtime: the stock worker, and the template that workers are forked from.
add_executable(runtime main.cpp template.cpp)
target_link_libraries(runtime PRIVATE yr-api)
target_link_options(runtime PRIVATE LINKER:-z,now)
yr_ship(runtime)
