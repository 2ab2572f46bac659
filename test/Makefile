# The programs that pytest suites compile. A suite makes its own target, which is quick if nothing has changed.
# `make -C test` builds them all beforehand, so that no compiler runs beside tests with real timeouts.
root := $(abspath ..)
build := $(root)/build
strict := $(build)/strict-driver
ccache := $(shell command -v ccache)
export CCACHE_BASEDIR := $(root)
MAKEFLAGS += --silent --no-print-directory

.PHONY: all cpp devices nixl java languages behaviors upgrades cpp-sdk java-sdk sanitized-sdk
all: cpp devices java languages behaviors upgrades

cpp-sdk:
	$(root)/scripts/cpp.sh build

java-sdk:
	$(root)/scripts/java.sh build

# YR_CPP_SANITIZE is what to pass to -fsanitize=. Such a build has a directory and an SDK of its own.
comma := ,
out := $(abspath $(build)/$(firstword $(subst $(comma), ,$(YR_CPP_SANITIZE))))
flags := $(if $(YR_CPP_SANITIZE),-fsanitize=$(YR_CPP_SANITIZE) -fno-sanitize-recover=all -g1)

# $(call cmake,SOURCE,DIRECTORY,OPTION,TARGET)
define cmake
test -f $(out)/$2/build.ninja || cmake -S $(root)/$1 -B $(out)/$2 -G Ninja $3 \
  -DCMAKE_CXX_COMPILER_LAUNCHER=$(ccache) -DCMAKE_CXX_FLAGS='$(flags)' >/dev/null
cmake --build $(out)/$2 -j $$(nproc) --target $4
endef

sanitized-sdk:
	$(call cmake,sdk/cpp,cpp,-DCMAKE_BUILD_TYPE=None,runtime)

cpp: $(if $(YR_CPP_SANITIZE),sanitized-sdk,cpp-sdk)
	$(call cmake,test/cpp,cpp-tests,-DSDK=$(out)/cpp/sdk,all)
	$(call cmake,examples/cpp,cpp-examples,-DYR_SDK=$(out)/cpp/sdk,all)

devices: cpp-sdk $(strict)/libcuda.so.1 $(strict)/libcann_hixl.so $(strict)/damage.so

$(strict)/libcuda.so.1: devices/strict_driver.cpp $(wildcard $(root)/sdk/cpp/devices/*_calls.h)
	mkdir -p $(@D)
	$(CXX) -std=c++17 -shared -fPIC -I$(root)/sdk/cpp $< -o $(@D)/libascendcl.so
	cp $(@D)/libascendcl.so $@

$(strict)/libcann_hixl.so: devices/strict_hixl.cpp $(strict)/libcuda.so.1
	$(CXX) -std=c++17 -shared -fPIC -pthread -I$(root)/sdk/cpp $< -L$(@D) -lascendcl -o $@

# It needs `scripts/setup.sh nixl`.
nixl: $(strict)/nixl_hooks.so

nixl_libraries = $(wildcard $(build)/tools/nixl/.nixl_*.libs)
$(strict)/nixl_hooks.so: devices/nixl_hooks.cpp $(root)/sdk/cpp/devices/nixl_calls.h
	mkdir -p $(@D)
	$(CXX) -shared -fPIC -I$(root)/sdk/cpp $< -L$(nixl_libraries) -Wl,--no-as-needed,-rpath,$(nixl_libraries) -lnixl_capi -ldl -o $@

$(strict)/damage.so: devices/damage.cpp
	mkdir -p $(@D)
	$(CXX) -shared -fPIC $< -o $@

java:
	$(root)/scripts/java.sh build-tests

languages: cpp-sdk java-sdk
	$(MAKE) -C languages CXX='$(ccache) $(CXX)'

behaviors upgrades: cpp-sdk java-sdk
	$(MAKE) -C languages/$@ CXX='$(ccache) $(CXX)'

# The drivers of the mixed test, which `all` leaves out because that test is long. Go's driver has C++ workers.
mixed := $(build)/mixed
sdk := $(build)/cpp/sdk
.PHONY: mixed-cpp mixed-java mixed-go

mixed-cpp: cpp-sdk
	$(MAKE) $(mixed)/driver

mixed-java: java-sdk
	$(MAKE) $(mixed)/driver.jar

mixed-go: mixed-cpp
	CGO_ENABLED=0 go build -trimpath -ldflags '-s -w' -o $(mixed)/godriver ./mixed/drivers/godriver

$(mixed)/driver: link := -pthread -L$(sdk)/lib -Wl,-rpath,$(sdk)/lib -lyr-api -ldatasystem
$(mixed)/driver: mixed/drivers/cpp/driver.cpp $(sdk)/lib/libyr-api.so $(sdk)/lib/libdatasystem.so
	mkdir -p $(@D)
	$(ccache) $(CXX) -std=c++17 -Wall -Werror -fPIC -isystem $(sdk)/include -c $< -o $@.o
	$(CXX) -shared $@.o -o $(@D)/libdriver.so $(link)
	$(CXX) $@.o -o $@ $(link)

$(mixed)/driver.jar: $(build)/java/yr-runtime-1.0.0.jar $(wildcard mixed/drivers/java/*.java)
	mkdir -p $(@D)/classes
	javac -J-XX:TieredStopAtLevel=1 --release 8 -Xlint:all,-options,-classfile -Werror -d $(@D)/classes -cp $^
	jar cf $@ -C $(@D)/classes .
