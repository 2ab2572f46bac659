#include "core/shared_library.h"

#include <elf.h>

#include <cstring>
#include <fstream>

namespace yr::core {
namespace {

std::string ExpandOrigin(std::string folders, const std::string &library) {
    const std::string origin = library.substr(0, library.rfind('/'));
    for (const char *variable : {"$ORIGIN", "${ORIGIN}"}) {
        for (size_t at = 0; (at = folders.find(variable, at)) != folders.npos; at += origin.size()) {
            folders.replace(at, std::strlen(variable), origin);
        }
    }
    return folders;
}

}  // namespace

SharedLibrary ReadSharedLibrary(const std::string &path) {
    std::ifstream file(path, std::ios::binary);
    // Reads an element of a table.
    const auto read = [&](auto &element, uint64_t table, size_t index) {
        file.seekg(table + index * sizeof element);
        return bool(file.read(reinterpret_cast<char *>(&element), sizeof element));
    };
    Elf64_Ehdr header{};
    if (!read(header, 0, 0) || std::memcmp(header.e_ident, ELFMAG, SELFMAG) != 0) return {};
    Elf64_Shdr dynamic{}, strings{};
    for (size_t i = 0; dynamic.sh_type != SHT_DYNAMIC; i++) {
        if (i == header.e_shnum || !read(dynamic, header.e_shoff, i)) return {};
    }
    if (!read(strings, header.e_shoff, dynamic.sh_link)) return {};

    SharedLibrary library;
    Elf64_Dyn entry{};
    const auto text = [&] {
        std::string value;
        std::getline(file.seekg(strings.sh_offset + entry.d_un.d_val), value, '\0');
        return value;
    };
    for (size_t i = 0; read(entry, dynamic.sh_offset, i) && entry.d_tag != DT_NULL; i++) {
        if (entry.d_tag == DT_SONAME) library.soname = text();
        if (entry.d_tag == DT_NEEDED) library.needed.push_back(text());
        if (entry.d_tag == DT_RPATH) library.rpath = ExpandOrigin(text(), path);
        if (entry.d_tag == DT_RUNPATH) library.runpath = ExpandOrigin(text(), path);
    }
    if (!library.runpath.empty()) library.rpath.clear();
    return library;
}

}  // namespace yr::core
