#include "core/config.h"

#include <cerrno>
#include <charconv>
#include <climits>
#include <clocale>
#include <cmath>
#include <fstream>

#include "core/edition.h"
#include "core/json.h"

namespace yr::core {
namespace {

bool IsUtf8(Bytes text) {
    for (size_t i = 0; i < text.size();) {
        uint32_t point = static_cast<uint8_t>(text[i++]);
        if (point < 0x80) continue;
        if (point < 0xc2 || point > 0xf4) return false;
        size_t more = point < 0xe0 ? 1 : point < 0xf0 ? 2 : 3;
        point &= 0x3f >> more;
        for (size_t k = 0; k < more; k++, i++) {
            if (i == text.size() || (text[i] & 0xc0) != 0x80) return false;
            point = point << 6 | (text[i] & 0x3f);
        }
        constexpr uint32_t kLeast[] = {0, 0x80, 0x800, 0x10000};
        if (point < kLeast[more] || point > 0x10ffff || (point >= 0xd800 && point < 0xe000)) return false;
    }
    return true;
}

void Default(std::string &field, Bytes value) {
    if (field.empty() && IsUtf8(value)) field = value;
}

// Returns the JSON that `yr login` has saved, or an empty object.
std::string SavedLogin() {
    std::string path = Env("XDG_CONFIG_HOME"), text;
    Default(path, Env("HOME") + "/.config");
    path += "/yr/login.json";
    if (access(path.c_str(), F_OK) != 0) return "{}";
    std::getline(std::ifstream(path), text, '\0');
    if (JsonText(text, "address").empty()) {
        throw Error(YR_INVALID, path + " is damaged or unreadable; run `yr login` again, or `yr logout`");
    }
    return text;
}

// Follows the rules of pkg/discovery/login.go.
void UseLogin(Config &config) {
    const bool names_node =
        !(config.address + Env("YR_MASTER_INFO") + Env("YR_MASTER_INFO_PATH") + Env("YR_AGENT_SOCKET")).empty();
    const std::string saved = names_node ? "{}" : SavedLogin();
    Default(config.address, JsonText(saved, "address"));
    if (config.address.empty()) return;
    Default(config.token, Env("YR_TOKEN"));
    Default(config.token, JsonText(saved, "token"));
    if (config.address.rfind("https://", 0) != 0) return;
    Default(config.tls.authorities, Env("YR_VERIFY_FILE"));
    Default(config.tls.authorities, JsonText(saved, "ca"));
}

}  // namespace

Bytes Cut(Bytes &text, char separator) {
    Bytes first = text.substr(0, text.find(separator));
    text.remove_prefix(std::min(text.size(), first.size() + 1));
    return first;
}

Bytes Trim(Bytes text) {
    constexpr Bytes kBlank = " \t\r\n";
    text.remove_prefix(std::min(text.size(), text.find_first_not_of(kBlank)));
    return text.substr(0, text.find_last_not_of(kBlank) + 1);
}

Bytes Utf8(Bytes text, Bytes what) {
    if (!IsUtf8(text)) throw Error(YR_INVALID, std::string(what) + " is not valid UTF-8");
    return text;
}

Setting::Setting(const yr_setting &given)
    : name(Utf8(Of(given.name), "the name of a setting")),
      value(name == "secret_key" ? Of(given.value) : Utf8(Of(given.value), name)) {}

bool Setting::Switch() const {
    if (value != "true" && value != "false") Refuse("true or false");
    return value == "true";
}

int64_t Setting::Integer(int64_t least, int64_t most) const {
    int64_t number = 0;
    auto [end, error] = std::from_chars(value.data(), value.data() + value.size(), number);
    if (error != std::errc() || end != value.data() + value.size() || number < least || number > most) {
        Refuse("an integer from " + std::to_string(least) + " to " + std::to_string(most));
    }
    return number;
}

double Setting::Amount() const {
    static const locale_t plain = newlocale(LC_ALL_MASK, "C", nullptr);  // the program's may have a decimal comma
    char *end = nullptr;
    double amount = strtod_l(value.data(), &end, plain);
    if (value.empty() || *end || !std::isfinite(amount) || amount < 0) Refuse("a number of at least 0");
    return amount;
}

void Setting::Refuse(const std::string &expected) const {
    throw Error(YR_INVALID, "invalid " + std::string(name) + ": \"" + std::string(value) + "\", expected " + expected);
}

void Setting::Unknown() const { throw Error(YR_INVALID, "there is no setting \"" + std::string(name) + "\""); }

Config::Config(const yr_setting *settings, size_t count) {
    for (size_t i = 0; i < count; i++) Apply(Setting(settings[i]));
    if (language.empty()) throw Error(YR_INVALID, "the setting \"language\" is required");
    FillDefaults();
    if (size_t end = address.find("://"); end != address.npos) {
        std::string scheme = address.substr(0, end);
        if (scheme != "grpc" && scheme != "http" && scheme != "https") {
            Setting({"address", address.c_str()}).Refuse("grpc://, http://, https:// or no scheme");
        }
        remote |= scheme != "grpc";
        tls.enabled |= scheme == "https";
        address.erase(0, end + 3);
    }
}

void Config::Apply(const Setting &setting) {
    const std::pair<Bytes, std::string *> texts[] = {{"language", &language},
                                                     {"language_version", &language_version},
                                                     {"socket", &socket},
                                                     {"address", &address},
                                                     {"token", &token},
                                                     {"worker_id", &worker_id},
                                                     {"access_key", &access_key},
                                                     {"secret_key", &secret_key},
                                                     {"job", &job},
                                                     {"edition", &edition},
                                                     {"tenant", &tenant},
                                                     {"namespace", &name_space},
                                                     {"command", &command},
                                                     {"function", &function},
                                                     {"interpreter", &interpreter},
                                                     {"runtime_env", &runtime_env},
                                                     {"working_dir", &working_dir},
                                                     {"tls.authorities", &tls.authorities},
                                                     {"tls.certificate", &tls.certificate},
                                                     {"tls.key", &tls.key},
                                                     {"tls.password", &tls.password},
                                                     {"tls.server_name", &tls.server_name}};
    const std::pair<Bytes, bool *> switches[] = {
        {"remote", &remote}, {"temporary", &temporary}, {"tls", &tls.enabled}, {"failover", &failover}};
    const std::pair<Bytes, int64_t *> integers[] = {{"connect_timeout_ms", &connect_timeout_ms},
                                                    {"memory_timeout_ms", &memory_timeout_ms},
                                                    {"recycle_ms", &recycle_ms},
                                                    {"max_workers", &max_workers}};
    constexpr std::pair<Bytes, Role> kRoles[] = {{"driver", kDriver}, {"worker", kWorker}, {"data", kData}};

    if (auto text = Lookup(texts, setting.name)) {
        **text = setting.value;
    } else if (auto flag = Lookup(switches, setting.name)) {
        **flag = setting.Switch();
    } else if (auto integer = Lookup(integers, setting.name)) {
        **integer = setting.Integer();
    } else if (setting.name == "role") {
        const Role *known = Lookup(kRoles, setting.value);
        if (!known) setting.Refuse("driver, worker or data");
        role = *known;
    } else if (setting.name == "code_path") {
        code_paths.emplace_back(setting.value);
    } else if (setting.Under("env.")) {
        env[std::string(setting.key())] = setting.value;
    } else {
        setting.Unknown();
    }
}

void Config::FillDefaults() {
    char directory[PATH_MAX];
    Default(working_dir, Of(getcwd(directory, sizeof directory)));
    Default(command, program_invocation_short_name);
    edition = core::edition::Resolve(role == kWorker ? Bytes() : edition);
    if (role == kWorker) {
        Default(socket, Env("YR_AGENT_SOCKET"));
        Default(worker_id, Env("YR_WORKER_ID"));
        Default(token, Env("YR_WORKER_TOKEN"));
        if (socket.empty() || worker_id.empty()) {
            throw Error(YR_INVALID, "a worker is started by its node, which sets YR_AGENT_SOCKET and YR_WORKER_ID");
        }
        return;
    }
    Default(address, Env("YR_SERVER_ADDRESS"));
    Default(token, Env("YR_JWT_TOKEN"));
    if (socket.empty()) UseLogin(*this);
    Default(access_key, Env("DATASYSTEM_ACCESS_KEY"));
    Default(secret_key, Env("DATASYSTEM_SECRET_KEY"));
    if (const std::string text{Env("YR_PRIORITY")}; !text.empty()) {
        priority = Setting(yr_setting{"YR_PRIORITY", text.c_str()}).Integer(-10, 10);
    }
    if (role == kDriver) Default(job, "job-" + Hex(RandomBytes(4)));
}

}  // namespace yr::core
