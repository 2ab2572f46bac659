# yr-core is an object library, so that a shared library which links it has the whole C interface.
file(GLOB sources CONFIGURE_DEPENDS *.cpp)
add_library(yr-core OBJECT ${sources})
set_target_properties(yr-core PROPERTIES CXX_VISIBILITY_PRESET hidden VISIBILITY_INLINES_HIDDEN ON)
# Most of the time goes into the standard headers, which a unity build reads once. Nothing with JSON is hot.
set_target_properties(yr-core PROPERTIES UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE 0)
set_source_files_properties(json.cpp PROPERTIES COMPILE_OPTIONS "-O0;-fno-sanitize=undefined")
set_source_files_properties(pickle.cpp plain.cpp PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
target_include_directories(yr-core PUBLIC ../include PRIVATE ..)
target_compile_definitions(yr-core PRIVATE YR_VERSION="${YR_VERSION}")
target_link_libraries(yr-core PUBLIC Threads::Threads ${CMAKE_DL_LIBS})

# The C interface alone, for SDKs in other languages.
add_library(yr-core-shared SHARED)
set_target_properties(yr-core-shared PROPERTIES OUTPUT_NAME yr-core)
target_link_libraries(yr-core-shared PRIVATE yr-core)
target_link_options(yr-core-shared PRIVATE ${YR_PRIVATE_TEMPLATES})
yr_ship(yr-core-shared)

# The same for those who link it into a library of their own: core/libyr-core.a in the build directory.
add_library(yr-core-static STATIC)
set_target_properties(yr-core-static PROPERTIES OUTPUT_NAME yr-core)
target_link_libraries(yr-core-static PUBLIC yr-core)

file(GLOB tests CONFIGURE_DEPENDS tests/*_test.cpp)
if(YR_TESTS)
  add_executable(core-test-worker EXCLUDE_FROM_ALL tests/worker.c)
  target_link_libraries(core-test-worker PRIVATE yr-core)
  yr_test(core-test ${tests} tests/lab.cpp)
  set_target_properties(core-test PROPERTIES UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE 0)
  add_dependencies(core-test core-test-worker)
  target_link_libraries(core-test PRIVATE yr-core)
endif()

if(YR_SANITIZE MATCHES fuzzer)
  add_executable(core-fuzz tests/fuzz.cpp)
  target_include_directories(core-fuzz PRIVATE ..)
  target_link_options(core-fuzz PRIVATE -fsanitize=fuzzer)
  target_link_libraries(core-fuzz PRIVATE yr-core)
endif()
