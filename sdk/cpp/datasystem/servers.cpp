// Workers and coordinators that a program runs itself: the yr binary as a child, under the name of the service.
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <filesystem>
#include <fstream>
#include <nlohmann/json.hpp>
#include <thread>

#include "core/steady.h"
#include "datasystem/coordinator_server.h"
#include "datasystem/data_worker.h"
#include "datasystem/kv_client.h"
#include "datasystem/members.h"

namespace datasystem {

using namespace detail;

namespace {

using Flags = std::unordered_map<std::string, std::string>;
using Hook = std::function<Status()>;

constexpr std::chrono::seconds kStartTimeout{90};
constexpr int kNotExecuted = 127;
// These go through the environment, as in cli/ds/arguments.go: every user can read a command line.
constexpr const char *kSecrets[] = {"etcd_password",          "system_secret_key", "system_data_key",
                                    "tenant_secret_key",      "obs_secret_key",    "sc_encrypt_secret_key",
                                    "yuanrong_iam_passphrase"};

std::string Flag(const Flags &flags, const char *name, const char *otherwise) {
    auto found = flags.find(name);
    return found == flags.end() || found->second.empty() ? otherwise : found->second;
}

class Server {
public:
    explicit Server(const char *name) : name_(name) {}

    // Calls prepare(), starts the child, and returns once ready().
    Status Start(const Flags &flags, const std::function<void()> &prepare, const std::function<bool()> &ready) {
        std::unique_lock lock(mutex_);
        if (running_) return {K_DUPLICATED, "this process runs a " + name_ + " already; stop it first"};
        prepare();
        running_ = true;
        flags_ = flags;
        std::thread([this] { Supervise(); }).detach();
        for (auto end = std::chrono::steady_clock::now() + kStartTimeout; std::chrono::steady_clock::now() < end;) {
            if (changed_.wait_for(lock, std::chrono::milliseconds(20), [this] { return !running_; })) return Ended();
            if (ready()) return Status::OK();
        }
        lock.unlock();
        Stop();
        return {K_RPC_DEADLINE_EXCEEDED, name_ + " was not ready after 90 s; see its log"};
    }

    // Waits for the end of a child that has started.
    Status Run(const Hook &onStart, const Hook &onStop) {
        Status status = onStart ? onStart() : Status();
        if (status.IsError()) Stop();
        std::unique_lock lock(mutex_);
        changed_.wait(lock, [this] { return !running_; });
        if (status.IsOk() && exit_ != 0) status = Ended();
        lock.unlock();
        Status stopped = onStop ? onStop() : Status();
        return status.IsOk() ? stopped : status;
    }

    Status Stop() {
        std::unique_lock lock(mutex_);
        changed_.wait(lock, [this] { return !running_ || pid_ > 0; });
        if (running_) kill(pid_, SIGTERM);
        changed_.wait(lock, [this] { return !running_; });
        return Status::OK();
    }

    Status RunningFlags(Flags &flags) {
        std::lock_guard lock(mutex_);
        flags = flags_;
        return running_ ? Status() : Status(K_NOT_READY, "this process runs no " + name_);
    }

private:
    // The kernel ends the child with the thread that forked it, so this one lives as long as the child.
    void Supervise() {
        std::unique_lock lock(mutex_);
        pid_t pid = pid_ = Spawn();
        changed_.notify_all();
        lock.unlock();
        siginfo_t end{};
        while (pid > 0 && waitid(P_PID, pid, &end, WEXITED | WNOWAIT) < 0 && errno == EINTR) {
        }
        lock.lock();
        if (pid > 0) waitpid(pid, nullptr, 0);  // under the lock, so that Stop never signals a pid that is used again
        exit_ = pid > 0 ? end.si_status : kNotExecuted;
        pid_ = 0;
        running_ = false;
        changed_.notify_all();
    }

    pid_t Spawn() const {
        Keys words{name_}, secrets;
        for (const auto &[name, value] : flags_) {
            if (value.empty()) continue;
            if (std::find(std::begin(kSecrets), std::end(kSecrets), name) != std::end(kSecrets)) {
                std::string variable = "DATASYSTEM_";
                for (char c : name) variable += std::toupper(c);
                secrets.push_back(variable + "=" + value);
            } else {
                words.push_back("--" + name + "=" + value);
            }
        }
        std::vector<char *> argv, env;
        for (std::string &word : words) argv.push_back(word.data());
        for (std::string &secret : secrets) env.push_back(secret.data());
        for (char **variable = environ; *variable; variable++) env.push_back(*variable);
        argv.push_back(nullptr);
        env.push_back(nullptr);
        const char *binary = std::getenv("YR_BINARY");
        pid_t parent = getpid(), pid = fork();
        if (pid != 0) return pid;
        prctl(PR_SET_PDEATHSIG, SIGTERM);
        if (getppid() == parent) execvpe(binary ? binary : "yr", argv.data(), env.data());
        _exit(kNotExecuted);
    }

    Status Ended() const {
        if (exit_ == kNotExecuted)
            return {K_RUNTIME_ERROR, "cannot run " + name_ + "; put yr on the PATH, or set YR_BINARY"};
        return {K_RUNTIME_ERROR,
                name_ + " ended with status " + std::to_string(exit_) + "; standard error has the reason"};
    }

    const std::string name_;
    std::mutex mutex_;  // guards all below
    yr::core::SteadyCondition changed_;
    Flags flags_;
    bool running_ = false;
    pid_t pid_ = 0;
    int exit_ = 0;
};

// Neither is destroyed: their threads may outlive main.
Server &Worker() {
    static auto *server = new Server("datasystem_worker");
    return *server;
}

Server &Coordinator() {
    static auto *server = new Server("datasystem_coordinator");
    return *server;
}

Status StartWorker(Flags flags) {
    std::string ready = Flag(flags, "ready_check_path", "./datasystem/probe/ready");
    flags["ready_check_path"] = ready;
    return Worker().Start(
        flags, [&] { unlink(ready.c_str()); }, [&] { return access(ready.c_str(), F_OK) == 0; });
}

Status ReadFlags(const std::string &path, Flags &flags) {
    std::ifstream file(path);
    if (!file) return {K_INVALID, "cannot read the configuration " + path + "; `dscli generate_config` writes one"};
    try {
        const auto settings = nlohmann::json::parse(file);
        for (const auto &setting : settings.items()) {
            const auto &value = setting.value().at("value");
            flags[setting.key()] = value.is_string() ? value.get<std::string>() : value.dump();
        }
        return Status::OK();
    } catch (const nlohmann::json::exception &e) {
        return {K_INVALID, path + " is not of the form {\"name\": {\"value\": \"...\"}}: " + e.what()};
    }
}

// --name=value, --name value or --switch, with one or two dashes.
Flags ParseFlags(int argc, char **argv) {
    Flags flags;
    for (int i = 1; i < argc; i++) {
        std::string word = argv[i];
        word.erase(0, word.find_first_not_of('-'));
        if (size_t equals = word.find('='); equals != std::string::npos) {
            flags[word.substr(0, equals)] = word.substr(equals + 1);
        } else {
            flags[word] = i + 1 < argc && argv[i + 1][0] != '-' ? argv[++i] : "true";
        }
    }
    return flags;
}

Status CheckSettings(const std::string &text) {
    auto settings = nlohmann::json::parse(text, nullptr, false);
    bool flat =
        settings.is_object() && std::all_of(settings.begin(), settings.end(), [](auto &v) { return v.is_string(); });
    return flat ? Status()
                : Status(K_INVALID, "settings are a JSON object of strings, such as {\"minloglevel\": \"1\"}");
}

}  // namespace

DataWorker *DataWorker::GetInstance() {
    static DataWorker worker;
    return &worker;
}

Status DataWorker::InitAndRun(int argc, char **argv) {
    DS_TRY(StartWorker(ParseFlags(argc, argv)));
    return Worker().Run(nullptr, nullptr);
}

Status DataWorker::InitAndRun(const DataWorkerOptions &options) {
    Flags flags;
    DS_TRY(ReadFlags(options.configFilePath, flags));
    if (options.coordinatorDiscovery) DS_TRY(Coordinators(*options.coordinatorDiscovery, flags["coordinator_address"]));
    DS_TRY(StartWorker(flags));
    return Worker().Run(options.onStart, options.onStop);
}

Status DataWorker::InitEmbeddedWorker(const EmbeddedConfig &config) { return StartWorker(config.GetArgs()); }

Status DataWorker::Stop() { return Worker().Stop(); }

Status DataWorker::StopEmbeddedWorker() { return Stop(); }

Status DataWorker::UpdateConfig(const std::string &configJson) {
    Flags flags;
    DS_TRY(CheckSettings(configJson));
    DS_TRY(Worker().RunningFlags(flags));
    std::filesystem::path path = Flag(flags, "monitor_config_file", "./datasystem/config/datasystem.config");
    std::error_code shownByTheWrite;
    std::filesystem::create_directories(path.parent_path(), shownByTheWrite);
    std::ofstream file(path);
    return file << configJson << std::flush ? Status() : Status(K_IO_ERROR, "cannot write " + path.string());
}

CoordinatorServer *CoordinatorServer::GetInstance() {
    static CoordinatorServer coordinator;
    return &coordinator;
}

Status CoordinatorServer::InitAndRun() { return InitAndRun({"coordinator_config.json"}); }

Status CoordinatorServer::InitAndRun(const CoordinatorOptions &options) {
    Flags flags;
    DS_TRY(ReadFlags(options.configFilePath, flags));
    if (options.coordinatorDiscovery && options.expectedMemberCount > 1) {
        std::string &peers = flags["coordinator_raft_initial_peers"];
        DS_TRY(Coordinators(*options.coordinatorDiscovery, peers));
        if (std::count(peers.begin(), peers.end(), ',') + 1 != options.expectedMemberCount) {
            return {K_TRY_AGAIN,
                    std::to_string(options.expectedMemberCount) + " coordinators are expected; found: " + peers};
        }
    }
    auto answers = [address = Flag(flags, "coordinator_address", "127.0.0.1:31511")] {
        std::vector<Member> members;
        return NodeMembers(address, members).GetCode() != K_RPC_UNAVAILABLE;
    };
    DS_TRY(Coordinator().Start(
        flags, [] {}, answers));
    return Coordinator().Run(options.onStart, options.onStop);
}

Status CoordinatorServer::Stop() { return Coordinator().Stop(); }

KVClient &KVClient::EmbeddedInstance() {
    static KVClient client;
    return client;
}

Status KVClient::InitEmbedded(const EmbeddedConfig &config) {
    DS_TRY(StartWorker(config.GetArgs()));
    std::string address = Flag(config.GetArgs(), "worker_address", "127.0.0.1:31501");
    KVClient &client = EmbeddedInstance();
    DS_TRY(client.ShutDown());
    ConnectOptions options{HostOf(address), PortOf(address)};
    for (std::string owner : {"system", "tenant"}) {
        std::string access = Flag(config.GetArgs(), (owner + "_access_key").c_str(), "");
        std::string secret = Flag(config.GetArgs(), (owner + "_secret_key").c_str(), "");
        if (!access.empty() && !secret.empty()) options.SetAkSkAuth(access, secret, "");
    }
    client.client_->Configure(options);
    return client.Init();
}

Status KVClient::UpdateConfig(const std::string &configJson) { return CheckSettings(configJson); }

}  // namespace datasystem
