# The programs that these tests call, built against the SDKs of this tree. test/Makefile runs it.
build := $(abspath ../../build)
out := $(build)/languages
sdk := $(build)/cpp/sdk
link := -pthread -L$(sdk)/lib -Wl,-rpath,$(sdk)/lib

all: $(out)/peer $(out)/lib/libpeer.so $(out)/service/greeter $(out)/jars/peers.jar $(out)/caller $(out)/gopeer $(out)/holders

# Go knows what is out of date. With the flags of scripts/build.sh it reuses that build's packages.
.PHONY: $(out)/caller $(out)/gopeer
$(out)/caller $(out)/gopeer:
	CGO_ENABLED=0 go build -trimpath -ldflags '-s -w' -o $@ ./$(@F)

$(out)/%.o: cpp/%.cpp
	mkdir -p $(out)/lib $(out)/service
	$(CXX) -std=c++17 -Wall -Wextra -Werror -fPIC -MD -MP -isystem $(sdk)/include -I$(sdk)/include/faas -c $< -o $@

$(out)/peer: $(out)/peer.o
	$(CXX) $< -o $@ $(link) -lyr-api

$(out)/holders: $(out)/holders.o
	$(CXX) $< -o $@ $(link) -lyr-api -ldatasystem

$(out)/lib/libpeer.so: $(out)/peer.o
	$(CXX) -shared $< -o $@ $(link) -lyr-api

# Without a run path, as on a node that has the SDK somewhere else.
$(out)/service/greeter: $(out)/greeter.o
	$(CXX) $< -o $@ -L$(sdk)/lib -lfunctionsdk

$(out)/jars/peers.jar: $(build)/java/yr-runtime-1.0.0.jar $(wildcard java/peers/*.java)
	mkdir -p $(out)/classes $(@D)
	javac -J-XX:TieredStopAtLevel=1 --release 8 -encoding UTF-8 -Xlint:all,-options,-classfile -Werror -d $(out)/classes -cp $^
	jar cf $@ -C $(out)/classes .

.PHONY: $(out)/clients
all: $(out)/clients
$(out)/clients:
	CGO_ENABLED=0 go build -trimpath -ldflags '-s -w' -o $@ ./clients

-include $(out)/*.d
