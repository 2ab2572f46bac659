// The stock worker. A node starts it as `runtime --template FD`; without that flag it is a single worker, which reads
// its identity from the environment.
#include <cstdio>
#include <cstdlib>
#include <exception>
#include <string_view>

#include "template.h"
#include "yr/api/yr_core.h"

int main(int argc, char **argv) {
    try {
        if (argc > 2 && std::string_view(argv[1]) == "--template") {
            ServeForks(std::atoi(argv[2]), argc, argv);
            argc = 0;  // the worker's title is there now
        }
        YR::Config config;
        config.isDriver = false;
        YR::Init(config, argc, argv);
        YR::ReceiveRequestLoop();
    } catch (const std::exception &e) {
        std::fprintf(stderr, "failed to start runtime: %s\n", e.what());
        return 1;
    }
    return 0;
}
