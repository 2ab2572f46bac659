// Init and Finalize, the end of the process, and fork.
#include <pthread.h>

#include <atomic>

#include "api/cluster.h"
#include "api/config.h"
#include "api/edition.h"
#include "api/errors.h"
#include "api/local.h"
#include "yr/api/kv_manager.h"
#include "yr/api/yr_core.h"
#include "yr/core/session.h"

namespace YR {
namespace {

// How long the end of the process waits for local calls.
constexpr std::chrono::seconds kExitTimeout{1};

struct Process {
    std::recursive_mutex changing;  // held through Init and Finalize; guards the next two
    ClientInfo info;
    Config::Mode lastMode = Config::CLUSTER_MODE;

    std::atomic<Config::Mode> mode{Config::INVALID};  // INVALID: not initialised
    std::atomic<bool> worker{false};
    std::atomic<bool> ending{false};
    std::atomic<int> threadPoolSize{0};
    std::atomic<const char *> edition{""};  // of the running job

    std::mutex mutex;  // guards the pointers
    std::shared_ptr<Runtime> cluster;
    std::shared_ptr<internal::LocalModeRuntime> local;
};

// Never destroyed, so that static destructors may use the library. The child of a fork gets a new one, since it has
// neither the threads nor the session of its parent's.
Process *&Self() {
    static Process *process = new Process;
    return process;
}

std::atomic<const char *> namedEdition{""};  // by SetEdition; the child of a fork keeps it

// Returns the named edition or that of the environment, as a text that is never freed.
const char *ResolveEdition(const std::string &named) {
    std::string name;
    internal::Require(yr::core::Guard([&] { name = internal::edition::Resolve(named); }));
    for (const char *known : internal::edition::kEditions) {
        if (name == known) return known;
    }
    return "";
}

Exception NotInitialized() {
    return {internal::kInitUsage, "the current yr init status is abnormal, please init YR first"};
}

// `changing` is held.
void EndJob(Process &p) {
    if (p.cluster) {
        p.cluster->Close();  // first, since that wakes local calls which wait for the cluster
        p.cluster->log().Write(internal::Log::kInfo, "the job has ended");
    }
    p.ending ? p.local->Stop(kExitTimeout) : p.local->Stop();
    internal::ClearLocalKeys();
    p.mode = Config::INVALID;
    std::lock_guard lock(p.mutex);
    p.cluster.reset();
    p.local.reset();
}

void AtExit() {
    Process &p = *Self();
    std::unique_lock changing(p.changing, std::try_to_lock);
    if (!changing || p.worker || !IsInitialized()) return;
    p.ending = true;
    EndJob(p);
}

}  // namespace

void SetEdition(const std::string &edition) {
    Process &p = *Self();
    const char *resolved = ResolveEdition(edition);
    if (p.worker) return;
    std::lock_guard changing(p.changing);
    if (IsInitialized() && std::string_view(resolved) != p.edition.load()) {
        throw Exception(internal::kInitUsage,
                        "the edition of a running job cannot change; call SetEdition before Init");
    }
    namedEdition = edition.empty() ? "" : resolved;
}

ClientInfo Init(const Config &conf, int argc, char **argv) {
    Process &p = *Self();
    std::lock_guard changing(p.changing);
    if (IsInitialized()) return p.info;

    Config config = conf;
    if (config.mode == Config::INVALID) config.mode = p.lastMode;
    if (config.mode == Config::PERF_LOCAL_MODE) config.mode = Config::LOCAL_MODE;
    config = internal::Resolve(std::move(config), argc, argv);
    if (!config.isDriver) namedEdition = "";
    p.edition = ResolveEdition(namedEdition.load());

    std::shared_ptr<Runtime> cluster;
    if (config.mode == Config::CLUSTER_MODE) {
        cluster = std::make_shared<Runtime>(config);
        p.info = {cluster->Info("job"), yr_version(), cluster->Info("server_version")};
        cluster->log().Write(config.isDriver ? internal::Log::kInfo : internal::Log::kDebug,
                             "yr " + p.info.version + " is connected to node " + cluster->Info("node"));
    } else {
        p.info = {"job-" + internal::RandomHex(), yr_version(), ""};
        internal::Log(config, p.info.jobId).Write(internal::Log::kInfo, "yr " + p.info.version + " is in local mode");
    }
    {
        std::lock_guard lock(p.mutex);
        p.cluster = std::move(cluster);
        p.local = std::make_shared<internal::LocalModeRuntime>(config.localThreadPoolSize);
    }
    p.worker = !config.isDriver;
    p.threadPoolSize = config.threadPoolSize;
    p.mode = p.lastMode = config.mode;

    static std::once_flag hooks;
    std::call_once(hooks, [] {
        std::atexit(AtExit);
        pthread_atfork(nullptr, nullptr, [] { Self() = new Process; });
    });
    return p.info;
}

ClientInfo Init(const Config &conf) { return Init(conf, 0, nullptr); }

ClientInfo Init(int argc, char **argv) { return Init(Config{}, argc, argv); }

void Finalize() {
    Process &p = *Self();
    std::lock_guard changing(p.changing);
    if (p.ending && !IsInitialized()) return;
    CheckInitialized();
    if (p.worker) throw Exception::IncorrectFunctionUsageException("Finalize is not allowed to use on cloud");
    EndJob(p);
}

bool IsInitialized() { return Self()->mode != Config::INVALID; }

void CheckInitialized() {
    if (!IsInitialized()) throw NotInitialized();
}

bool IsLocalMode() {
    if (!IsInitialized()) throw Exception(internal::kInitUsage, "Please init YR first");
    return internal::IsLocalMode();
}

bool IsOnCloud() { return Self()->worker; }

namespace internal {

bool IsLocalMode() { return Self()->mode == Config::LOCAL_MODE; }

bool EditionHas(const edition::Rule &rule) { return edition::Has(Self()->edition.load(), rule); }

void NoticeOldRule(const edition::Rule &rule, const char *what) {
    yr_edition_notice(IsLocalMode() ? nullptr : GetSession().get(), rule.name, what);
}

bool ProcessIsEnding() { return Self()->ending; }

int ThreadPoolSize() { return Self()->threadPoolSize; }

std::shared_ptr<Runtime> GetRuntime() {
    Process &p = *Self();
    std::lock_guard lock(p.mutex);
    if (p.cluster) return p.cluster;
    if (p.local)
        throw Exception::IncorrectFunctionUsageException("local mode does not support this; it needs CLUSTER_MODE");
    throw NotInitialized();
}

std::shared_ptr<yr_session> GetSession() {
    const auto runtime = GetRuntime();
    return {runtime, runtime->session()};
}

std::shared_ptr<LocalModeRuntime> GetLocalModeRuntime() {
    Process &p = *Self();
    std::lock_guard lock(p.mutex);
    if (!p.local) throw NotInitialized();
    return p.local;
}

RuntimeManager &RuntimeManager::GetInstance() {
    static RuntimeManager manager;
    return manager;
}

void RuntimeManager::Initialize(Config::Mode mode) { Init(Config{mode}); }

void RuntimeManager::Stop() {
    if (IsInitialized() && !IsOnCloud()) Finalize();
}

}  // namespace internal
}  // namespace YR

const char *yr_program_edition() { return YR::namedEdition; }
