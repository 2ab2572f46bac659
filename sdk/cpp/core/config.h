// Lists of yr_setting, and the one that yr_open takes.
#pragma once

#include <map>
#include <vector>

#include "core/base.h"

namespace yr::core {

// Takes what precedes the separator, or everything, off `text`.
Bytes Cut(Bytes &text, char separator);
Bytes Trim(Bytes text);

// Text for a control message. The node would end a session that sends anything but UTF-8; this throws YR_INVALID.
Bytes Utf8(Bytes text, Bytes what);

// A yr_setting. Its conversions throw YR_INVALID.
struct Setting {
    Bytes name, value;

    explicit Setting(const yr_setting &given);
    bool Switch() const;
    int64_t Integer(int64_t least = INT32_MIN, int64_t most = INT32_MAX) const;
    double Amount() const;
    // Whether the name is this prefix and a key.
    bool Under(Bytes prefix) const { return name.substr(0, prefix.size()) == prefix; }
    Bytes key() const { return name.substr(name.find('.') + 1); }
    [[noreturn]] void Refuse(const std::string &expected) const;
    [[noreturn]] void Unknown() const;
};

// The value that a table of pairs has for a name; null if none.
template <typename T, size_t N>
const T *Lookup(const std::pair<Bytes, T> (&table)[N], Bytes name) {
    for (const auto &row : table) {
        if (row.first == name) return &row.second;
    }
    return nullptr;
}

struct TlsConfig {
    bool enabled = false;
    std::string authorities, certificate, key, password, server_name;
};

// See yr_open.
struct Config {
    enum Role { kDriver = 1, kWorker = 2, kData = 3 };

    Config(const yr_setting *settings, size_t count);

    Role role = kDriver;
    std::string language, language_version, socket, address, token, worker_id;
    std::string job, tenant, name_space, command, function, interpreter, runtime_env, working_dir;
    std::string edition;                 // empty: none is named
    std::string access_key, secret_key;  // guarded by the lock of the session
    bool remote = false, temporary = true, failover = false;
    int64_t connect_timeout_ms = 10'000, memory_timeout_ms = 60'000, recycle_ms = 2000, max_workers = 0;
    int64_t priority = 0;
    TlsConfig tls;
    std::vector<std::string> code_paths;
    std::map<std::string, std::string> env;

private:
    void Apply(const Setting &setting);
    void FillDefaults();
};

}  // namespace yr::core
