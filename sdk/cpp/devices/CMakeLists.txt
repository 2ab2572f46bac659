# Device objects. yr-devices is an object library for those of C++; libyr-devices.so is what Python loads.
file(GLOB sources CONFIGURE_DEPENDS *.cpp)
add_library(yr-devices OBJECT ${sources})
set_target_properties(yr-devices PROPERTIES
  CXX_VISIBILITY_PRESET hidden VISIBILITY_INLINES_HIDDEN ON UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE 0)
target_include_directories(yr-devices PUBLIC ../include PRIVATE ..)

add_library(yr-devices-shared SHARED)
set_target_properties(yr-devices-shared PROPERTIES OUTPUT_NAME yr-devices)
target_link_libraries(yr-devices-shared PRIVATE yr-devices yr-core)
# A process may have another library with the same C interface.
target_link_options(yr-devices-shared PRIVATE LINKER:-Bsymbolic-functions ${YR_PRIVATE_TEMPLATES})
yr_ship(yr-devices-shared)
