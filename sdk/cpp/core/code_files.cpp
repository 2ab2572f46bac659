#include "core/code_files.h"

#include <dirent.h>
#include <sys/stat.h>

#include <algorithm>
#include <climits>
#include <fstream>

#include "core/checksum.h"
#include "core/config.h"
#include "core/shared_library.h"
#include "core/wire.h"

namespace yr::core {
namespace {

constexpr size_t kMaxPartBytes = 250 << 20, kMaxCodeBytes = 1 << 30, kMaxCodeParts = 2000, kMaxSearched = 60'000;
// The classes of a folder are divided by the hashes of their names, so that an edit uploads about this much.
constexpr size_t kClassGroupBytes = 256 << 10, kMaxClassGroups = 128;

bool HasPrefix(Bytes text, Bytes prefix) { return text.substr(0, prefix.size()) == prefix; }
bool HasSuffix(Bytes text, Bytes end) {
    return text.size() >= end.size() && text.substr(text.size() - end.size()) == end;
}
std::string BaseName(const std::string &path) { return path.substr(path.rfind('/') + 1); }

// All fields are zero if there is no such file.
struct stat StatusOf(const std::string &path) {
    struct stat status = {};
    stat(path.c_str(), &status);
    return status;
}

// The path of a folder without links, with a slash at its end.
std::string RealFolder(const std::string &path) {
    char buffer[PATH_MAX];
    const std::string real = realpath(path.c_str(), buffer) ? buffer : path;
    return HasSuffix(real, "/") ? real : real + "/";
}

bool HasInstalledPackages(const std::string &folder) {
    return BaseName(folder) == "node_modules" || StatusOf(folder + "/pyvenv.cfg").st_mode ||
           StatusOf(folder + "/conda-meta").st_mode;
}

bool ExtendsPython(Bytes name) {
    return HasSuffix(name, ".so") && (name.find(".cpython-") != name.npos || name.find(".abi3.") != name.npos);
}

// A worker has loaded these libraries before the program's, or they belong to the node's SDK.
bool IsWorkersLibrary(Bytes name) {
    for (const char *known :
         {"c", "m", "dl", "rt", "pthread", "stdc++", "gcc_s", "asan", "tsan", "datasystem", "functionsdk"}) {
        if (HasPrefix(name, "lib" + std::string(known) + ".so")) return true;
    }
    return HasPrefix(name, "ld-linux") || HasPrefix(name, "libyr-");
}

bool IsInSystemFolder(Bytes path) {
    if (HasPrefix(path, "/usr/")) path.remove_prefix(4);
    return HasPrefix(path, "/lib/") || HasPrefix(path, "/lib64/");
}

std::string ContentOf(const std::string &path) {
    std::string content(StatusOf(path).st_size, '\0');
    if (!std::ifstream(path, std::ios::binary).read(content.data(), content.size())) {
        throw SystemError(YR_CODE_LOAD, "cannot read " + path);
    }
    return content;
}

}  // namespace

std::string CodePart::Pack() const {
    constexpr uint32_t kFileHeader = 0x04034b50, kIndexEntry = 0x02014b50, kIndexEnd = 0x06054b50;
    constexpr uint16_t kVersion = 20, kUtf8Names = 1 << 11, kUncompressed = 0;
    std::string zip;
    Writer index;
    for (const auto &[entry, source] : files) {
        const std::string content = ContentOf(source);
        Writer fields;  // those that both headers have; the zeros are the time and the size of extra fields
        fields.U16(kVersion).U16(kUtf8Names).U16(kUncompressed).U32(0).U32(Checksum(content));
        fields.U32(content.size()).U32(content.size()).U16(entry.size()).U16(0);
        index.U32(kIndexEntry).U16(kVersion).Append(fields.bytes());
        index.U16(0).U64(0).U32(zip.size()).Append(entry);  // without a comment, a disk number or attributes
        zip.append(Writer().U32(kFileHeader).Append(fields.bytes()).Append(entry).bytes()).append(content);
    }
    const size_t index_size = index.size();
    index.U32(kIndexEnd).U32(0).U16(files.size()).U16(files.size()).U32(index_size).U32(zip.size()).U16(0);
    zip.append(index.bytes());
    return zip;
}

void CodeFinder::AddCodePath(const std::string &path) {
    if (!HasPrefix(path, "/") || !added_.insert(path).second) return;
    if (S_ISREG(StatusOf(path).st_mode)) {
        if (HasSuffix(path, ".jar")) AddFile("java", path, path, BaseName(path));
        if (HasSuffix(path, ".so")) AddLibrary(path, path);
        if (HasSuffix(path, ".zip") || HasSuffix(path, ".whl")) AddFile("python", path, path, BaseName(path));
        return;
    }
    Names names, others;
    List(path, "", {}, names);
    CodePart modules{"python", path, "", "", {}};
    bool has_java = false;
    for (const std::string &name : names) {
        const std::string file = path + "/" + name;
        const bool is_at_top = name.find('/') == name.npos;
        const bool is_loaded_jar = HasSuffix(name, ".jar") && (is_at_top || of_java_);
        has_java |= is_loaded_jar || HasSuffix(name, ".class");
        if (is_loaded_jar) {
            AddFile("java", path, file, BaseName(name));
            continue;
        }
        others.push_back(name);
        if (HasSuffix(name, ".py") || ExtendsPython(name)) {
            modules.files[name] = file;
        } else if (HasSuffix(name, ".so") && is_at_top) {
            AddLibrary(path, file);
        }
    }
    if (!modules.files.empty()) parts_.push_back(std::move(modules));
    if (has_java) AddClasses(path, path, others);
}

void CodeFinder::AddClassPath(const std::string &path, const std::string &source) {
    if (S_ISREG(StatusOf(source).st_mode)) {
        parts_.push_back({"java", path, "", BaseName(path), {{BaseName(path), source}}});
        return;
    }
    Names names;
    List(source, "", {}, names);
    AddClasses(path, source, names);
}

// Adds the files below root/folder to `names`. It follows links, except those to the folders in `above`.
void CodeFinder::List(const std::string &root, const std::string &folder, std::set<std::string> above, Names &names) {
    const std::string path = root + "/" + folder;
    DIR *directory = above.insert(RealFolder(path)).second ? opendir(path.c_str()) : nullptr;
    if (!directory) return;  // the program cannot load what it cannot read
    std::set<std::string> entries;
    while (const dirent *entry = readdir(directory)) {
        if (entry->d_name[0] != '.') entries.insert(entry->d_name);
    }
    closedir(directory);
    if ((entries_ += entries.size()) > kMaxSearched) {
        throw Error(YR_CODE_LOAD, root + " has more than " + std::to_string(kMaxSearched) + " files and folders");
    }
    for (const std::string &entry : entries) {
        const mode_t mode = StatusOf(path + entry).st_mode;
        if (S_ISREG(mode)) names.push_back(folder + entry);
        if (S_ISDIR(mode) && !HasInstalledPackages(path + entry)) List(root, folder + entry + "/", above, names);
    }
}

void CodeFinder::AddFile(const char *language, const std::string &path, const std::string &file,
                         const std::string &name) {
    parts_.push_back({language, path, file == path ? "" : file, name, {{name, file}}});
}

void CodeFinder::AddClasses(const std::string &path, const std::string &source, const Names &names) {
    // After `java -cp .`, the other files may be a whole home directory.
    const bool has_resources = of_java_ && !HasPrefix(RealFolder(working_dir_), RealFolder(source));
    size_t class_bytes = 0, class_groups = 1;
    for (const std::string &name : names) {
        if (HasSuffix(name, ".class")) class_bytes += StatusOf(source + "/" + name).st_size;
    }
    while (class_groups < kMaxClassGroups && class_groups * kClassGroupBytes < class_bytes) class_groups *= 2;
    std::vector<CodePart> groups(1 + class_groups, {"java", path, "", "", {}});  // the first has the resources
    for (const std::string &name : names) {
        if (HasSuffix(name, ".class")) {
            const Bytes outer_class = Bytes(name).substr(0, std::min(name.find('$'), name.rfind('.')));
            groups[1 + Checksum(outer_class) % class_groups].files[name] = source + "/" + name;
        } else if (has_resources || HasPrefix(name, "META-INF/")) {
            groups[0].files[name] = source + "/" + name;
        }
    }
    for (CodePart &group : groups) {
        if (!group.files.empty()) parts_.push_back(std::move(group));
    }
}

// A library is packed under its soname. If another library needs it, both mean the same package, and it loads once.
void CodeFinder::AddLibrary(const std::string &path, const std::string &file) {
    if (IsWorkersLibrary(BaseName(file))) return;
    const std::string soname = ReadSharedLibrary(file).soname;
    AddFile("cpp", path, file, BaseName(soname.empty() ? file : soname));
    AddNeeded(file, file.substr(0, file.rfind('/')));
}

// Searches as the loader does in a worker, whose $LD_LIBRARY_PATH begins with the code's folder.
void CodeFinder::AddNeeded(const std::string &file, const std::string &code_folder) {
    const SharedLibrary library = ReadSharedLibrary(file);
    const std::string folders = library.rpath + ":" + code_folder + ":" + code_folder +
                                "/lib:" + Env("LD_LIBRARY_PATH") + ":" + library.runpath;
    for (const std::string &name : library.needed) {
        if (IsWorkersLibrary(name)) continue;
        for (Bytes rest = folders; !rest.empty();) {
            const std::string folder(Cut(rest, ':')), found = HasPrefix(name, "/") ? name : folder + "/" + name;
            const size_t size = StatusOf(found).st_size;
            if (size == 0 || !HasPrefix(folder, "/")) continue;
            const bool is_installed = IsInSystemFolder(found) || size > kMaxPartBytes;
            if (!is_installed && added_.insert("needed " + name).second) {
                AddFile("cpp", "", found, BaseName(name));
                AddNeeded(found, code_folder);
            }
            break;
        }
    }
}

std::vector<CodePart> CodeFinder::Finish() {
    auto mib = [](size_t bytes) { return std::to_string(bytes >> 20) + " MiB"; };
    size_t total = 0;
    for (const CodePart &part : parts_) {
        size_t size = 0;
        for (const auto &[name, file] : part.files) {
            if ((size += StatusOf(file).st_size) > kMaxPartBytes) {
                throw Error(YR_CODE_LOAD, "the package with " + file + " would have more than " + mib(kMaxPartBytes));
            }
        }
        total += size;
    }
    if (total > kMaxCodeBytes || parts_.size() > kMaxCodeParts) {
        throw Error(YR_CODE_LOAD, "it has " + mib(total) + " in " + std::to_string(parts_.size()) +
                                      " packages, and may have " + mib(kMaxCodeBytes) + " in " +
                                      std::to_string(kMaxCodeParts));
    }
    return std::move(parts_);
}

}  // namespace yr::core
