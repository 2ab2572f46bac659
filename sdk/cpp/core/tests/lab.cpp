#include "core/tests/lab.h"

#include <csignal>
#include <filesystem>
#include <fstream>

#include "core/json.h"

namespace yr::core::lab {
namespace {

namespace fs = std::filesystem;

void Must(yr_code code) {
    if (code != YR_OK) throw Error(code, std::to_string(code) + ": " + yr_error());
}

std::string Shell(const std::string &line) {
    FILE *pipe = popen(line.c_str(), "re");
    std::string output;
    for (int c; (c = std::fgetc(pipe)) != EOF;) output += static_cast<char>(c);
    if (pclose(pipe) != 0) throw std::runtime_error(line + " failed: " + output);
    return output;
}

Settings OfWorker(const char *symbol, Settings more) {
    static const std::string worker = fs::read_symlink("/proc/self/exe").replace_filename("core-test-worker");
    more.insert(more.begin(), {{"symbol", symbol}, {"handler", worker.c_str()}, {"memory", "1"}});
    return more;
}

std::string Consume(yr_view &view) {
    Defer release([&] { yr_view_release(&view); });
    return {static_cast<const char *>(view.data), view.size};
}

}  // namespace

std::string Command() { return fs::absolute(Env("YR_BIN").empty() ? "build/yr" : Env("YR_BIN")); }

std::string ReadFile(const std::string &path) {
    std::stringstream text;
    text << std::ifstream(path).rdbuf();
    return text.str();
}

std::string Pattern(size_t size, size_t seed) {
    std::string bytes = std::to_string(seed);
    while (bytes.size() < size) bytes += std::to_string(bytes.size()) + bytes;
    bytes.resize(size);
    return bytes;
}

bool Eventually(const std::function<bool()> &holds) {
    for (const Time deadline = After(kTimeoutMs); Clock::now() < deadline; std::this_thread::sleep_for(5ms)) {
        if (holds()) return true;
    }
    return false;
}

void InThreads(int count, const std::function<void(int)> &run) {
    std::vector<std::thread> threads;
    for (int i = 0; i < count; i++) threads.emplace_back([&, i] { EXPECT_OK(Guard([&] { run(i); })); });
    for (std::thread &thread : threads) thread.join();
}

Cluster::Cluster(bool tls, const std::string &flags) : directory("/tmp/yr-core-" + Hex(RandomBytes(4))) {
    fs::create_directory(directory);
    const std::string yr = "cd " + directory + " && '" + Command() + "'";
    std::string start = yr + " start --master --temporary -o json --owner-pid " + std::to_string(getpid()) +
                        " --log-dir-prefix " + directory + "/node --token " + kToken +
                        " -s values.cpu_num=4000 -s values.memory_num=8192 -s values.shared_memory_num=64";
    start += " -s 'ds_worker.args.spill_directory=\"" + directory + "/spill\"'";
    if (tls) {
        Shell(yr + " cert init && " + yr + " cert issue --host 127.0.0.1 n1");
        start += " -s values.fs.tls.enable=true -s 'values.fs.tls.base_path=\"" + directory + "/certs/n1\"'";
    }
    const std::string started = Shell(start + " " + flags + " 2>errors || { cat errors; false; }");
    address = JsonText(started, "server_address");
    keeper_ = std::to_string(std::stoi(started.substr(started.find("\"pid\":") + 6)));
}

Cluster::~Cluster() {
    Stop();
    std::error_code ignored;
    fs::remove_all(directory, ignored);
}

Cluster &Cluster::Shared() {
    static Cluster cluster;
    return cluster;
}

void Cluster::Signal(int number) {
    ASSERT_TRUE(Eventually([&] {
        for (const auto &thread : fs::directory_iterator("/proc/" + keeper_ + "/task")) {
            std::ifstream children(thread.path() / "children");
            std::error_code gone;
            for (std::string pid; children >> pid;) {
                if (fs::equivalent("/proc/" + pid + "/exe", "/proc/" + keeper_ + "/exe", gone))
                    return kill(std::stoi(pid), number) == 0;
            }
        }
        return false;
    }));
}

void Cluster::Stop() {
    if (keeper_.empty()) return;
    kill(std::stoi(keeper_), SIGTERM);
    Eventually([&] { return ReadFile("/proc/" + keeper_ + "/cmdline").empty(); });
    keeper_.clear();
}

Driver::Driver(Settings more, const Cluster &cluster) {
    more.insert(more.begin(),
                {{"language", "program"}, {"address", cluster.address.c_str()}, {"token", Cluster::kToken}});
    Must(yr_open(more.data(), more.size(), &session_));
}

yr_target Driver::Define(const char *symbol, Settings more) {
    const Settings options = OfWorker(symbol, more);
    yr_target target;
    Must(yr_define(session_, options.data(), options.size(), &target));
    return target;
}

Driver::Made Driver::Create(Settings more) {
    const Settings options = OfWorker("echo", more);
    Made made;
    Must(yr_create(session_, options.data(), options.size(), nullptr, &made.id, &made.target));
    return made;
}

Id Driver::Call(yr_target target, Bytes method, Bytes input, std::vector<Id> by_value, yr_invocation call) {
    const yr_bytes body{input.data(), input.size()};
    call.target = target;
    call.method = {method.data(), method.size()};
    call.arguments = {{YR_KIND_MSGPACK, &body, 1, nullptr, 0, nullptr, 0}, by_value.data(), by_value.size()};
    Id id;
    Must(yr_call(session_, &call, &id));
    return id;
}

Id Driver::Put(Bytes bytes) {
    const yr_bytes body{bytes.data(), bytes.size()};
    const yr_value value{YR_KIND_BYTES, &body, 1, nullptr, 0, nullptr, 0};
    Id id;
    Must(yr_put(session_, &value, &id));
    return id;
}

std::string Driver::Get(const Id &id, int64_t timeout_ms) {
    yr_view view;
    const yr_code code = yr_get(session_, &id, timeout_ms, &view);
    return code == YR_OK ? Consume(view) : std::to_string(code) + ": " + yr_error();
}

std::string Driver::Take(const Id &id) {
    Defer release([&] { yr_release(session_, &id, 1); });
    return Get(id);
}

std::string Driver::Http(const char *path) {
    yr_view view;
    Must(yr_http(session_, "GET", path, nullptr, nullptr, kTimeoutMs, &view));
    return Consume(view);
}

}  // namespace yr::core::lab
