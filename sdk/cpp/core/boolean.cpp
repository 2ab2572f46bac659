#include "core/boolean.h"

#include <strings.h>

#include "core/warn.h"

namespace yr::core {

bool VariableIsOn(const char *name, bool otherwise) {
    constexpr char kSpaces[] = " \t\r\n";
    std::string word = Env(name);
    word.erase(0, word.find_first_not_of(kSpaces));
    word.erase(word.find_last_not_of(kSpaces) + 1);
    for (const char *on : {"1", "true", "t", "yes", "y", "on"}) {
        if (strcasecmp(word.c_str(), on) == 0) return true;
    }
    for (const char *off : {"0", "false", "f", "no", "n", "off"}) {
        if (strcasecmp(word.c_str(), off) == 0) return false;
    }
    if (!word.empty()) NoEffect(name, "it is neither true nor false");
    return otherwise;
}

}  // namespace yr::core
