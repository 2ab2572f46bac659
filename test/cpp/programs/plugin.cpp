// A library apart from the suite's, for the tests of how code is found and loaded.
#include <fstream>

#include "yr/api/yr_invoke.h"

namespace {

struct Static {
    Static() {
        if (std::getenv("ABORT_WHEN_LOADED")) std::abort();
    }
    ~Static() {
        if (const char *path = std::getenv("TOUCH_WHEN_DESTROYED")) std::ofstream{path};
    }
} lifetime;

int Cube(int x) { return x * x * x; }

}  // namespace

YR_INVOKE(Cube)
