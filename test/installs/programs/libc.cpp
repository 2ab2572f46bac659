// Prints the glibc of the driver and of a worker.
#include <msgpack.hpp>

#include <gnu/libc-version.h>

#include <iostream>

#include "yr/yr.h"

std::string Libc() { return gnu_get_libc_version(); }
YR_INVOKE(Libc)

int main(int argc, char **argv) {
    YR::Init(argc, argv);
    std::cout << Libc() << ' ' << *YR::Get(YR::Function(Libc).Invoke());
}
