// Finds the code among the files that a program names, and packs it. pkg/code has the same rules for Go and Python.
#pragma once

#include <map>
#include <set>
#include <vector>

#include "core/base.h"

namespace yr::core {

// One package of a program's code. Its texts are those of code.Part in pkg/code.
struct CodePart {
    std::string language, path, file, name;
    std::map<std::string, std::string> files;  // paths on this machine, by their names in the package

    // Returns a zip that depends only on the names and contents of the files.
    std::string Pack() const;
};

// Its methods throw YR_CODE_LOAD past a limit.
class CodeFinder {
public:
    // A Java program's folders have resources, and jars at any depth.
    CodeFinder(bool of_java, std::string working_dir) : of_java_(of_java), working_dir_(std::move(working_dir)) {}

    // Adds the code of every language. A path without code is skipped, because it may mean a folder of the nodes.
    void AddCodePath(const std::string &path);
    // Adds a jar or a folder of classes, which workers know as `path`.
    void AddClassPath(const std::string &path, const std::string &source);
    std::vector<CodePart> Finish();

private:
    using Names = std::vector<std::string>;

    void List(const std::string &root, const std::string &folder, std::set<std::string> above, Names &names);
    void AddFile(const char *language, const std::string &path, const std::string &file, const std::string &name);
    void AddClasses(const std::string &path, const std::string &source, const Names &names);
    void AddLibrary(const std::string &path, const std::string &file);
    void AddNeeded(const std::string &file, const std::string &code_folder);

    const bool of_java_;
    const std::string working_dir_;
    std::vector<CodePart> parts_;
    std::set<std::string> added_;  // code paths, and the names of needed libraries
    size_t entries_ = 0;           // files and folders that have been searched
};

}  // namespace yr::core
