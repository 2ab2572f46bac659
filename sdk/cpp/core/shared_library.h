// Reads what a shared library tells the loader, without loading it.
#pragma once

#include <string>
#include <vector>

namespace yr::core {

struct SharedLibrary {
    std::string soname;
    std::vector<std::string> needed;
    std::string rpath, runpath;  // the folders that are searched before and after $LD_LIBRARY_PATH, in its form
};

// All fields are empty for any other file.
SharedLibrary ReadSharedLibrary(const std::string &path);

}  // namespace yr::core
