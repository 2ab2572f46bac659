// RuntimeEnv, and its conversion to the node's format (RuntimeEnv in agent/launch).
#include "yr/api/runtime_env.h"

#include <algorithm>
#include <filesystem>
#include <fstream>

#include "api/errors.h"
#include "api/options.h"
#include "api/text.h"

namespace YR {

void RuntimeEnv::SetJsonStr(const std::string &name, const std::string &json) {
    try {
        fields_[name] = nlohmann::json::parse(json).dump();
    } catch (const nlohmann::json::exception &e) {
        throw Exception(YR_INVALID, "Failed to set the field " + name + " by json string: " + e.what());
    }
}

std::string RuntimeEnv::GetJsonStr(const std::string &name) const {
    if (!Contains(name)) throw Exception(YR_INVALID, "The field " + name + " not found.");
    return fields_.at(name);
}

namespace internal {
namespace {

using nlohmann::json;

constexpr size_t kMaxVenvName = 36;

[[noreturn]] void RefuseEnv(const std::string &why) { throw Exception(YR_INVALID, "runtimeEnv: " + why); }

bool Alphanumeric(unsigned char c) { return std::isalnum(c) != 0; }

// Whether it begins with a letter or digit, and has only those and `others`.
bool MadeOf(const std::string &text, std::string_view others) {
    return Alphanumeric(text[0]) && std::all_of(text.begin(), text.end(), [&](char c) {
               return Alphanumeric(c) || others.find(c) != others.npos;
           });
}

json Conda(const json &conda) {
    json wire;
    wire["home"] = Variable(Variable("YR_CONDA_HOME").empty() ? "CONDA_PREFIX" : "YR_CONDA_HOME");
    if (wire["home"] == "") RefuseEnv("conda needs YR_CONDA_HOME, the directory where it is installed");
    if (conda.is_object()) {
        wire["file"] = conda.dump();  // JSON is YAML
        return wire;
    }
    const auto text = conda.get<std::string>();
    if (text.empty()) RefuseEnv("conda is empty; name an environment or a file");
    if (!EndsWith(text, ".yaml") && !EndsWith(text, ".yml")) {
        wire["name"] = text;
        return wire;
    }
    std::ifstream file(text);
    std::string contents;
    if (!std::getline(file, contents, '\0')) RefuseEnv("the conda file " + text + " cannot be read");
    wire["file"] = contents;
    return wire;
}

void CheckKeys(const json &object, const std::vector<std::string> &known) {
    for (const auto &field : object.get_ref<const json::object_t &>()) {
        if (std::find(known.begin(), known.end(), field.first) == known.end()) {
            RefuseEnv("venv has \"" + field.first + "\" where only " + Join(known, ", ") + " may be");
        }
    }
}

// The node makes a virtual environment for every list of packages, so the name is only checked.
void AddVenv(json &wire, const json &venv) {
    CheckKeys(venv, {"name", "dependencies", "path"});
    const std::string name = venv.value("name", "");
    if (!name.empty() && (name.size() > kMaxVenvName || !MadeOf(name, "-_"))) {
        RefuseEnv("the name of a venv has up to 36 letters, digits, - and _, and begins with a letter or digit");
    }
    const json path = venv.value("path", json::object());
    CheckKeys(path, {"site_package_path"});
    if (const std::string dir = path.value("site_package_path", ""); !dir.empty()) wire["env_vars"]["PYTHONPATH"] = dir;

    const json dependencies = venv.value("dependencies", json::object());
    CheckKeys(dependencies, {"pypi", "trusted_host", "trust_host", "index_url"});
    auto pip = dependencies.value("pypi", std::vector<std::string>());
    if (pip.empty()) return;
    for (const auto &requirement : pip) {
        if (!MadeOf(requirement, "-_.[],<>=!~*+ "))
            RefuseEnv("\"" + requirement + "\" is no requirement such as numpy>=2");
    }
    for (const auto &[key, flag] : {std::pair{"trusted_host", "--trusted-host="},
                                    {"trust_host", "--trusted-host="},
                                    {"index_url", "--index-url="}}) {
        if (const std::string value = dependencies.value(key, ""); !value.empty()) pip.push_back(flag + value);
    }
    wire["pip"] = pip;
}

json SharedDir(const json &shared) {
    json wire;
    wire["name"] = shared.value("name", "");
    wire["ttl"] = shared.value("TTL", 0);
    if (wire["name"] == "") RefuseEnv("shared_dir needs a name");
    return wire;
}

}  // namespace

std::string RuntimeEnvJson(const RuntimeEnv &env, FunctionLanguage language) try {
    for (const auto &[one, other] : {std::pair{"pip", "conda"}, {"pip", "venv"}, {"conda", "venv"}}) {
        if (env.Contains(one) && env.Contains(other))
            RefuseEnv(std::string(one) + " and " + other + " cannot both be specified");
    }
    json wire = json::object();
    if (env.Contains("env_vars")) wire["env_vars"] = env.Get<std::map<std::string, std::string>>("env_vars");
    if (env.Contains("shared_dir")) wire["shared_dir"] = SharedDir(env.Get<json>("shared_dir"));
    if (env.Contains("working_dir")) {
        const auto dir = env.Get<std::string>("working_dir");
        wire["working_dir"] = dir.empty() || Contains(dir, "://") ? dir : std::filesystem::absolute(dir).string();
    }
    if (env.Contains("pip")) wire["pip"] = env.Get<std::vector<std::string>>("pip");
    if (env.Contains("conda")) wire["conda"] = Conda(env.Get<json>("conda"));
    if (env.Contains("venv")) AddVenv(wire, env.Get<json>("venv"));
    if (language != FUNC_LANG_PYTHON) {  // the same options may serve calls to several languages
        wire.erase("pip");
        wire.erase("conda");
    }
    return wire.dump();
} catch (const json::exception &e) {
    RefuseEnv(e.what());
}

}  // namespace internal
}  // namespace YR
