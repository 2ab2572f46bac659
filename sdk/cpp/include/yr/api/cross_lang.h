// Classes and functions known by name only: in Python, Java or Go, or in C++ that the caller is not linked with.
#pragma once

#include <string>
#include <utility>

namespace YR {
namespace internal {

enum FunctionLanguage { FUNC_LANG_CPP, FUNC_LANG_PYTHON, FUNC_LANG_JAVA, FUNC_LANG_GO };

class CrossLangBaseType {
public:
    static bool IsCrossLang() { return true; }
};

/// Stands for a function that returns R and takes anything.
template <typename R>
class CrossLangFunction : public CrossLangBaseType {
public:
    R operator()() { return R(); }
};

class CrossLangClass : public CrossLangBaseType {
public:
    CrossLangClass(const CrossLangClass &) = default;
    CrossLangClass &operator=(const CrossLangClass &) = default;
    virtual ~CrossLangClass() = default;

    virtual FunctionLanguage GetLangType() const { return language_; }
    virtual std::string GetModuleName() const { return module_; }
    virtual std::string GetClassName() const { return class_; }
    virtual std::string GetFuncName() const { return function_; }
    void operator()() {}

protected:
    CrossLangClass(FunctionLanguage language, std::string moduleName, std::string className, std::string funcName)
        : language_(language),
          module_(std::move(moduleName)),
          class_(std::move(className)),
          function_(std::move(funcName)) {}

private:
    FunctionLanguage language_;
    std::string module_;
    std::string class_;
    std::string function_;
};

}  // namespace internal

class CppInstanceClass : public internal::CrossLangClass {
public:
    /// The factory as it is written in YR_INVOKE, such as "Counter::Create".
    CppInstanceClass(const std::string &creatorName) : CrossLangClass(internal::FUNC_LANG_CPP, "", "", creatorName) {}
    static CppInstanceClass FactoryCreate(const std::string &creatorName) { return {creatorName}; }
};

class PyInstanceClass : public internal::CrossLangClass {
public:
    PyInstanceClass(const std::string &moduleName, const std::string &className)
        : CrossLangClass(internal::FUNC_LANG_PYTHON, moduleName, className, "__init__") {}
    static PyInstanceClass FactoryCreate(const std::string &moduleName, const std::string &className) {
        return {moduleName, className};
    }
};

class JavaInstanceClass : public internal::CrossLangClass {
public:
    /// The name with its package.
    explicit JavaInstanceClass(std::string className)
        : CrossLangClass(internal::FUNC_LANG_JAVA, "", std::move(className), "<init>") {}
    static JavaInstanceClass FactoryCreate(const std::string &className) { return JavaInstanceClass(className); }
};

class GoInstanceClass : public internal::CrossLangClass {
public:
    /// The registered function that makes the instance, such as "NewCounter".
    explicit GoInstanceClass(std::string constructorName)
        : CrossLangClass(internal::FUNC_LANG_GO, "", "", std::move(constructorName)) {}
};

template <typename R>
class CppFunctionHandler : public internal::CrossLangFunction<R> {};
template <typename R>
class PyFunctionHandler : public internal::CrossLangFunction<R> {};
template <typename R>
class JavaFunctionHandler : public internal::CrossLangFunction<R> {};
template <typename R>
class CppClassMethod : public internal::CrossLangFunction<R> {};
template <typename R>
class PyClassMethod : public internal::CrossLangFunction<R> {};
template <typename R>
class JavaClassMethod : public internal::CrossLangFunction<R> {};

}  // namespace YR
