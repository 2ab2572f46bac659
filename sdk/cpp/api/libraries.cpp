// Loads users' libraries in a worker. agent/launch/cpp sets the variables that say where to look.
#include <dlfcn.h>
#include <elf.h>

#include <algorithm>
#include <filesystem>
#include <fstream>

#include "api/config.h"
#include "api/errors.h"
#include "api/registry.h"
#include "api/text.h"
#include "api/worker.h"

namespace YR::internal {
namespace {

constexpr char kAbiPrefix[] = "yr_abi_";  // see YR_ABI
constexpr size_t kMaxSymbolBytes = 256 << 20;

// Whether the names of a library's dynamic symbols show that it uses YR_INVOKE.
bool RegistersFunctions(const std::string &path) {
    std::ifstream file(path, std::ios::binary);
    const auto read = [&](void *into, size_t size, uint64_t offset) {
        return bool(file.seekg(static_cast<std::streamoff>(offset))
                        .read(static_cast<char *>(into), static_cast<std::streamsize>(size)));
    };
    Elf64_Ehdr header{};
    if (!read(&header, sizeof header, 0) || std::memcmp(header.e_ident, ELFMAG, SELFMAG) != 0) return false;
    Elf64_Shdr section{};
    for (size_t i = 0; i < header.e_shnum && read(&section, sizeof section, header.e_shoff + i * sizeof section); ++i) {
        if (section.sh_type != SHT_STRTAB || !(section.sh_flags & SHF_ALLOC) || section.sh_size > kMaxSymbolBytes)
            continue;
        std::string names(section.sh_size, '\0');
        return read(names.data(), names.size(), section.sh_offset) && Contains(names, kAbiPrefix);
    }
    return false;
}

// Each path is a library, or a directory with libraries directly in it.
std::vector<std::string> LibrariesIn(const std::vector<std::string> &paths, Log &log) {
    namespace fs = std::filesystem;
    std::vector<std::string> libraries;
    for (const std::string &path : paths) {
        std::error_code error;
        std::vector<std::string> files{path};
        for (fs::directory_iterator entry(path, error), end; !error && entry != end; entry.increment(error))
            files.push_back(entry->path());
        if (error && error != std::errc::not_a_directory)
            log.Write(Log::kWarn, "code path " + path + ": " + error.message());
        std::sort(files.begin(), files.end());
        for (const std::string &file : files) {
            const bool isSoname = file == path && Contains(fs::path(file).filename().string(), ".so.");  // of an upload
            if ((isSoname || EndsWith(file, ".so")) && fs::is_regular_file(file, error)) libraries.push_back(file);
        }
    }
    return libraries;
}

void LoadLibrary(const std::string &path, const std::string &node) {
    std::string error;
    registrationError = &error;
    if (!dlopen(path.c_str(), RTLD_LAZY | RTLD_GLOBAL)) error = dlerror();
    registrationError = nullptr;
    if (Contains(error, kAbiPrefix)) {
        error +=
            "; it was built for another ABI: compile it with this SDK's headers and libstdc++, without "
            "_GLIBCXX_USE_CXX11_ABI=0 and _GLIBCXX_DEBUG";
    }
    if (Contains(error, "version `") || Contains(error, "cannot open shared object file")) {
        error += "; install that library on node " + node + ", or build on a system like the node's";
    }
    if (!error.empty()) throw Exception(YR_CODE_LOAD, "path: " + path + ", error: " + error);
}

}  // namespace

void LoadLibraries(Runtime &runtime) {
    constexpr std::string_view jobPaths = "YR_CPP_JOB_PATHS";
    std::vector<std::string> searched = runtime.config().loadPaths;  // the worker's own --codePath
    std::vector<std::string> libraries = LibrariesIn(searched, runtime.log());
    for (const char *variable : {kLoadPathsVariable, "YR_CPP_FUNCTION_PATHS", jobPaths.data()}) {
        if (!libraries.empty()) break;
        const auto paths = Split(Variable(variable), ':');
        libraries = LibrariesIn(paths, runtime.log());
        if (variable == jobPaths) {  // a Python or Java program has libraries that only its own language can load
            libraries.erase(std::remove_if(libraries.begin(), libraries.end(), std::not_fn(RegistersFunctions)),
                            libraries.end());
        }
        for (const auto &path : paths) {
            if (std::find(searched.begin(), searched.end(), path) == searched.end()) searched.push_back(path);
        }
    }
    if (libraries.empty()) {
        throw Exception(YR_CODE_LOAD, "cannot find shared library file. Node " + runtime.Info("node") +
                                          " has none in [" + Join(searched, ", ") +
                                          "]; build the functions as a shared library, and name its directory with "
                                          "--codePath, Config::loadPaths or codePath in services.yaml");
    }
    for (const std::string &library : libraries) LoadLibrary(library, runtime.Info("node"));
}

}  // namespace YR::internal
