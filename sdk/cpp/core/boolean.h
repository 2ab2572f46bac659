// Boolean environment variables. testdata/values/booleans.txt has the words, which all languages share.
#pragma once

namespace yr::core {

// Returns `otherwise` if the variable is unset or empty. An unknown word gives it too, with a warning.
bool VariableIsOn(const char *name, bool otherwise = false);

}  // namespace yr::core
