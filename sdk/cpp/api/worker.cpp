// The lifecycle of a worker. The main thread runs tasks, and more threads start under load, up to the concurrency.
// Another thread waits for the stop request.
#include "api/worker.h"

#include <unistd.h>

#include <csignal>
#include <thread>

#include "api/errors.h"
#include "api/task.h"
#include "api/text.h"
#include "yr/api/yr_core.h"
#include "yr/core/session.h"

namespace YR {
namespace internal {
namespace {

constexpr std::chrono::milliseconds kHookReserve{2000};  // of the grace period, which running calls cannot use up
constexpr std::chrono::milliseconds kIdlePoll{5};
constexpr int64_t kExitTimeoutMs = 5000;
constexpr char kPreloadAsan[] =
    "; it was built with AddressSanitizer, so set LD_PRELOAD in Config::customEnvs to the compiler's libasan.so or "
    "libclang_rt.asan.so";

class Worker {
public:
    explicit Worker(std::shared_ptr<Runtime> runtime)
        : runtime_(std::move(runtime)),
          instance_(*runtime_),
          concurrency_(std::atoi(runtime_->Info("concurrency").c_str())) {}

    HostedInstance &instance() { return instance_; }

    void Serve() {
        if (const std::string id = runtime_->Info(kNamedIdOption); !id.empty()) setenv("INSTANCE_ID", id.c_str(), 1);
        std::thread stopper(&Worker::StopOnRequest, this);
        TakeTasks();
        if (getpid() != pid_) Leave(0);  // user code has forked, and the child has returned from it
        stopper.join();
    }

    void OnSigterm() {
        if (getpid() != pid_) return DieOf(SIGTERM);
        signalled_ = true;
        yr_worker_stop(runtime_->session());
    }

    [[noreturn]] void Exit() {
        // Notify the node first, so that it does not recover the instance.
        if (const auto id = ParseId(runtime_->Info("instance")); id && !ending_.exchange(true)) {
            yr_kill(runtime_->session(), &*id, false, kExitTimeoutMs);
        }
        yr_flush(runtime_->session());
        Leave(0);
    }

private:
    // hot
    void TakeTasks() {
        for (const yr_task *next = nullptr; yr_task_next(runtime_->session(), &next) == YR_OK;) {
            if (++running_ >= threads_ && threads_ < concurrency_) AddThread();
            Task task(*runtime_, *next);
            try {
                Load();
                task.Run(instance_);
            } catch (const Exception &e) {
                task.Fail(e.Code() == 0 ? YR_USER_ERROR : e.Code(), e.Msg());
            } catch (const std::exception &e) {
                task.Fail(YR_USER_ERROR, kUserFunctionFailed + std::string(e.what()));
            }
            --running_;
        }
    }

    void AddThread() {
        std::lock_guard lock(growing_);
        if (threads_ >= concurrency_) return;
        try {
            std::thread(&Worker::TakeTasks, this).detach();
            ++threads_;
        } catch (const std::system_error &e) {
            runtime_->log().Write(Log::kWarn,
                                  std::string("calls wait, since no further thread can be started: ") + e.what());
        }
    }

    // Within the first task, so that a library which crashes while it is loaded fails that task.
    void Load() {
        std::call_once(loaded_, [&] {
            try {
                if (!runtime_->config().launchUserBinary) LoadLibraries(*runtime_);
            } catch (const Exception &e) {
                loadError_ = Contains(e.Msg(), "symbol: __asan_") ? Exception(e.Code(), e.Msg() + kPreloadAsan) : e;
            }
        });
        if (!loadError_) return;
        yr_worker_retire(runtime_->session());  // the next worker may find a fixed library
        throw *loadError_;
    }

    void StopOnRequest() {
        yr_stop stop{};
        yr_worker_wait(runtime_->session(), &stop);
        if (ending_.exchange(true)) return;
        // Running calls have had a second. Only an instance that names a grace period gives them more, so that a
        // hanging call does not delay the end of every job.
        if (!runtime_->Info("extension.GRACEFUL_SHUTDOWN_TIME").empty()) {
            const auto deadline =
                std::chrono::steady_clock::now() + std::chrono::milliseconds(stop.grace_ms) - kHookReserve;
            while (running_ > 0 && std::chrono::steady_clock::now() < deadline) std::this_thread::sleep_for(kIdlePoll);
        }
        const bool busy = stop.busy && running_ > 0;
        instance_.ShutDown(static_cast<int>(stop.grace_ms / S_TO_MS), stop.save && !busy);
        std::fflush(stdout);
        runtime_->Close();
        if (signalled_) DieOf(SIGTERM);  // so that callers see the signal
        if (busy || stop.lost) Leave(stop.lost);
    }

    static void DieOf(int number) {
        std::signal(number, SIG_DFL);
        std::raise(number);
    }

    // Without static destructors, since user code may be running.
    [[noreturn]] static void Leave(int status) {
        std::fflush(stdout);
        _exit(status);
    }

    const std::shared_ptr<Runtime> runtime_;
    HostedInstance instance_;
    const int concurrency_;
    const pid_t pid_ = getpid();

    std::once_flag loaded_;
    std::optional<Exception> loadError_;
    std::mutex growing_;
    std::atomic<int> threads_{1};
    std::atomic<int> running_{0};
    std::atomic<bool> signalled_{false};
    std::atomic<bool> ending_{false};
};

std::atomic<Worker *> thisWorker{nullptr};  // never freed: its threads are detached

HostedInstance &InstanceFor(const std::string &operation, int timeout) {
    CheckInitialized();
    if (IsLocalMode()) throw Exception(YR_MISUSE, operation + " is not supported in local mode");
    if (!IsOnCloud() || !thisWorker)
        throw Exception(YR_MISUSE, operation + " is only supported on cloud with posix api");
    if (timeout <= 0 && timeout != NO_TIMEOUT) throw Exception(YR_INVALID, "timeout should be larger than 0 or be -1");
    return thisWorker.load()->instance();
}

}  // namespace
}  // namespace internal

void ReceiveRequestLoop() {
    auto runtime = internal::GetRuntime();
    if (!IsOnCloud()) throw Exception(YR_MISUSE, "ReceiveRequestLoop is for workers, which a node starts; see YR::Run");
    std::setvbuf(stdout, nullptr, _IOLBF, 0);  // a crash loses no line
    internal::TraceCrashes();
    auto *worker = new internal::Worker(std::move(runtime));
    internal::thisWorker = worker;
    std::signal(SIGTERM, [](int) { internal::thisWorker.load()->OnSigterm(); });
    worker->Serve();
}

void Run(int argc, char *argv[]) {
    Config config;
    config.isDriver = false;
    config.launchUserBinary = true;
    Init(config, argc, argv);
    ReceiveRequestLoop();
}

void Exit() {
    CheckInitialized();
    if (!IsOnCloud() || !internal::thisWorker) throw Exception(YR_MISUSE, "Not support exit out of cluster");
    internal::thisWorker.load()->Exit();
}

void SaveState(const int &timeout) { internal::InstanceFor("SaveState", timeout).Save(timeout); }

void LoadState(const int &timeout) { internal::InstanceFor("LoadState", timeout).Load(timeout); }

}  // namespace YR
