#include "core/warn.h"

#include <cstdio>
#include <set>

namespace yr::core {

void NoEffect(const char *option, const char *instead) {
    static std::mutex mutex;
    static auto *warned = new std::set<std::string>;  // never freed: static destructors may open sessions
    Lock lock(mutex);
    if (warned->insert(option).second) std::fprintf(stderr, "yr: %s has no effect: %s\n", option, instead);
}

}  // namespace yr::core
