# The programs of test_behaviors.py, in one folder that can be moved. test/Makefile runs it.
build := $(abspath ../../../build)
out := $(build)/behaviors
sdk := $(build)/cpp/sdk
link := -pthread -L$(sdk)/lib -L$(out)/cpp/needed -Wl,--enable-new-dtags,-rpath,$(sdk)/lib:'$$ORIGIN/needed' \
  -lyr-api -l:libbuild.so.1

all: $(out)/cpp/main $(out)/java/Main.class $(out)/go/main

.PHONY: $(out)/go/main
$(out)/go/main:
	CGO_ENABLED=0 go build -trimpath -ldflags '-s -w' -o $@ ./go

$(out)/cpp/main: main.cpp
	mkdir -p $(@D)/needed
	echo 'const char *Build() { return "build-new"; }' | \
	  $(CXX) -xc++ - -shared -fPIC -Wl,-soname,libbuild.so.1 -o $(@D)/needed/libbuild.so.1
	$(CXX) -std=c++17 -Wall -Wextra -Werror -fPIC -MD -MP -MT $@ -isystem $(sdk)/include -c $< -o $(out).o
	$(CXX) -shared -s $(out).o -Wl,-soname,libmain.so.2 -o $(@D)/libmain.so $(link)
	$(CXX) -s $(out).o -o $@ $(link)

$(out)/java/Main.class: $(build)/java/yr-runtime-1.0.0.jar Main.java
	javac -J-XX:TieredStopAtLevel=1 --release 8 -Xlint:all,-options,-classfile -Werror -d $(@D) -cp $^

-include $(out).d
