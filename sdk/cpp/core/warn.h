// Warnings about options that promise protection or durability and give none.
#pragma once

#include "core/base.h"

namespace yr::core {

constexpr char kUseTls[] = "only TLS encrypts what nodes send to each other; start them with values.fs.tls.enable=true";

// Prints "yr: OPTION has no effect: INSTEAD" to standard error, once for each option.
void NoEffect(const char *option, const char *instead);

}  // namespace yr::core
