# libyr-jni.so, from sdk/java/jni. It is a target of this build so that the core is compiled once; scripts/java.sh asks for it.
find_program(YR_JAVAC javac HINTS $ENV{JAVA_HOME}/bin)
get_filename_component(javac "${YR_JAVAC}" REALPATH)
get_filename_component(jdk "${javac}/../.." ABSOLUTE)
if(NOT EXISTS ${jdk}/include/jni.h)
  return()
endif()

file(GLOB sources CONFIGURE_DEPENDS ${YR_ROOT}/sdk/java/jni/*.cpp)
add_library(yr-jni MODULE EXCLUDE_FROM_ALL ${sources})
set_target_properties(yr-jni PROPERTIES CXX_VISIBILITY_PRESET hidden VISIBILITY_INLINES_HIDDEN ON)
target_include_directories(yr-jni SYSTEM PRIVATE ${jdk}/include ${jdk}/include/linux)
target_link_libraries(yr-jni PRIVATE $<TARGET_NAME_IF_EXISTS:yr-datasystem> yr-core-static)
# A jar goes to machines with any C++ library, and into processes that have loaded their own.
target_link_options(yr-jni PRIVATE -s -static-libstdc++ -static-libgcc LINKER:--exclude-libs,ALL,--gc-sections,--no-undefined)
