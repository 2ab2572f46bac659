# Two builds of each program of test_upgrades.py. test/Makefile runs it.
build := $(abspath ../../../build)
out := $(build)/upgrades
sdk := $(build)/cpp/sdk
link := -pthread -L$(sdk)/lib -Wl,-rpath,$(sdk)/lib -lyr-api

all: $(foreach name,first second,$(out)/$(name)/cpp/main $(out)/$(name)/java/Main.class $(out)/$(name)/go/main)

.PHONY: always
$(out)/%/go/main: always
	CGO_ENABLED=0 go build -trimpath -tags $* -ldflags '-s -w' -o $@ ./go

$(out)/%/cpp/main: main.cpp
	mkdir -p $(@D)
	$(CXX) -std=c++17 -Wall -Wextra -Werror -fPIC -MD -MP -MT $@ -DBUILD_$* -isystem $(sdk)/include -c $< -o $(out)/$*.o
	$(CXX) -shared -s $(out)/$*.o -o $(@D)/libmain.so $(link)
	$(CXX) -s $(out)/$*.o -o $@ $(link)

$(out)/%/java/Main.class: $(build)/java/yr-runtime-1.0.0.jar Main.java %/Book.java
	javac -J-XX:TieredStopAtLevel=1 --release 8 -Xlint:all,-options,-classfile -Werror -d $(@D) -cp $^

-include $(out)/*.d
