// Functions and a class that the tests of calls and instances share. Processes signal each other with files.
#pragma once

#include <fstream>

#include "suite.h"

namespace calls {

namespace fs = std::filesystem;
using Refs = std::vector<YR::ObjectRef<int>>;

inline std::string Here(const std::string &name) { return fs::absolute(name); }
inline std::string Built(const std::string &name) { return fs::read_symlink("/proc/self/exe").parent_path() / name; }
inline std::string Urn(const std::string &name) { return "sn:cn:yrk:default:function:0-test-" + name + ":$latest"; }

/// Returns how often the file was marked.
inline int Mark(const std::string &path) {
    std::ofstream(path, std::ios::app) << '.';
    return static_cast<int>(fs::file_size(path));
}
inline bool Marked(const std::string &path, size_t times = 1) {
    return Eventually([&] { return fs::exists(path) && fs::file_size(path) >= times; });
}
inline bool Ends(int pid) {
    return Eventually([&] { return kill(pid, 0) != 0; });
}

inline YR::InvokeOptions Extended(const std::string &name, const std::string &value) {
    return {.customExtensions = {{name, value}}};
}

template <typename F, typename... Args>
auto Remote(F f, const Args &...args) {
    return *YR::Get(YR::Function(f).Invoke(args...), kPatience);
}

inline int Plus(int a, int b) { return a + b; }
inline int WorkerPid() { return getpid(); }
inline int Refuse() { throw std::runtime_error("not today"); }
inline std::string Mirror(std::string text) { return text; }
inline std::string EnvOf(std::string name) { return getenv(name.c_str()) ? getenv(name.c_str()) : "unset"; }

/// Marks the file, and returns when it has so many marks.
inline int Meet(std::string path, int parties) {
    Mark(path);
    return Marked(path, parties) ? getpid() : -1;
}

inline int SumOfRefs(Refs refs) {
    int sum = 0;
    for (const auto &value : YR::Get(refs, -1)) sum += *value;
    return sum;
}

YR_INVOKE(Plus, WorkerPid, Refuse, Mirror, EnvOf, Meet, SumOfRefs)

class Tally {
public:
    static Tally *New(int start) {
        if (start < 0) throw std::invalid_argument("a negative start");
        auto *tally = new Tally;
        tally->sum_ = start;
        return tally;
    }

    int Add(int n) { return sum_ += n; }
    int AddAll(Refs refs) { return Add(SumOfRefs(refs)); }
    int Pid() { return getpid(); }
    int Throw(int standard) { return standard ? Refuse() : throw 1; }
    int Raise(int number) { return raise(number); }
    int Meet(std::string path, int parties) { return calls::Meet(path, parties); }
    std::string Env(std::string name) { return EnvOf(name); }
    int Leave() {
        YR::Exit();
        return 0;
    }

    int Save() {
        YR::SaveState();
        return sum_;
    }
    int Load() {
        YR::LoadState();
        return sum_;
    }
    int Recoveries() { return recoveries_; }
    void Recovered() { ++recoveries_; }

    std::string SetWill(std::string path) { return will_ = path; }
    void Stopping(uint64_t seconds) {
        if (!will_.empty()) Mark(*YR::Get(YR::Put(will_)) + std::to_string(seconds));
    }

    YR_STATE(sum_)

private:
    int sum_ = 0;
    int recoveries_ = 0;
    std::string will_;
};

YR_INVOKE(Tally::New, &Tally::Add, &Tally::AddAll, &Tally::Pid, &Tally::Throw, &Tally::Raise, &Tally::Meet, &Tally::Env)
YR_INVOKE(&Tally::Leave, &Tally::Save, &Tally::Load, &Tally::Recoveries, &Tally::SetWill)
YR_RECOVER(&Tally::Recovered)
YR_SHUTDOWN(&Tally::Stopping)

using TallyHandle = YR::NamedInstance<Tally>;

inline TallyHandle NewTally(int start, const YR::InvokeOptions &options = {}, const std::string &name = "") {
    return YR::Instance(Tally::New, name).Options(options).Invoke(start);
}

template <typename T, typename F, typename... Args>
auto Ask(const YR::NamedInstance<T> &instance, F f, const Args &...args) {
    return *YR::Get(instance.Function(f).Invoke(args...), kPatience);
}

/// A call that ends when Mark(Here(name)) opens it.
inline YR::ObjectRef<int> Gated(const std::string &name, const YR::InvokeOptions &options = {}) {
    auto ref = YR::Function(Meet).Options(options).Invoke(Here(name), 2);
    EXPECT_TRUE(Marked(Here(name)));
    return ref;
}

}  // namespace calls
