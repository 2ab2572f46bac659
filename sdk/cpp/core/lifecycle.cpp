// Opening and closing a session, its properties, and its handling of fork.
#include <sys/eventfd.h>

#include <algorithm>
#include <random>
#include <set>

#include "core/calls.h"
#include "core/code.h"
#include "core/config.h"
#include "core/edition.h"
#include "core/fields.h"
#include "core/job_waits.h"
#include "core/json.h"
#include "core/node.h"
#include "core/warn.h"
#include "core/worker.h"
#include "yr/core/session.h"

namespace yr::core {
namespace {

constexpr int64_t kGoodbyeMs = 10'000, kLastWordsMs = 1000;
constexpr size_t kMaxStandbys = 8;

struct OpenSessions {
    std::mutex mutex;  // taken before any session's
    std::set<Session *> all;
};

// Never destroyed: static destructors close sessions.
OpenSessions &Sessions() {
    static auto *const sessions = new OpenSessions;
    return *sessions;
}

Fd NewEvent() {
    Fd event(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK));
    if (!event) throw SystemError(YR_UNREACHABLE, "cannot open a session");
    return event;
}

Welcome ReadWelcome(const ProtoReader &message) {
    namespace F = pb::Welcome;
    Welcome welcome;
    welcome.job = message.Text(F::kJob);
    welcome.node = message.Text(F::kNode);
    welcome.node_ip = message.Text(F::kNodeIp);
    welcome.prefix = message.Text(F::kPrefix);
    welcome.server_version = message.Text(F::kServerVersion);
    welcome.edition = message.Text(F::kEdition);
    welcome.tenant = message.Text(F::kTenant);
    welcome.log_dir = message.Text(F::kLogDir);
    welcome.assignment = message.Text(F::kAssignment);
    welcome.inline_put_budget = message.Int(F::kInlinePutBudget);
    welcome.inline_put_max = message.Int(F::kInlinePutMax);
    welcome.inline_result_max = message.Int(F::kInlineResultMax);
    welcome.store_capacity = message.Int(F::kStoreCapacity);
    welcome.upgrades = message.Int(F::kUpgrades);
    welcome.checks_keys = message.Int(F::kChecksKeys);
    welcome.memory_only = message.Int(F::kMemoryOnly);
    welcome.second_holders = message.Int(F::kSecondHolders);
    welcome.key_promises = message.Int(F::kKeyPromises);
    welcome.repeats_writes = message.Int(F::kRepeatsWrites);
    welcome.call_control = message.Int(F::kCallControl);
    welcome.limits = message.Int(F::kLimits);
    welcome.tls = message.Int(F::kTls);
    if (welcome.prefix.size() != kPrefixSize) Malformed("the node gave the session no prefix");
    return welcome;
}

void CheckEdition(const Config &config, const Welcome &welcome) {
    if (!welcome.edition.empty() || edition::IsOldest(config.edition)) return;
    throw Error(kVersionMismatch, "node " + welcome.node + " runs yr " + welcome.server_version +
                                      ", which does not know edition " + config.edition + "; upgrade all nodes");
}

void WarnOfUncheckedKeys(const Config &config, const Welcome &welcome) {
    if (config.role == Config::kData && !config.access_key.empty() && !welcome.checks_keys) {
        NoEffect("accessKey", "the node checks none; start it with tenant_access_key and tenant_secret_key");
    }
}

}  // namespace

Session::Session() : wake_reader_(NewEvent()), wake_background_(NewEvent()) {}

Session::~Session() {
    while (!parts_.empty()) parts_.pop_back();  // later ones use earlier ones
}

Session *Session::Open(Config config) {
    static std::once_flag once;
    std::call_once(once, WatchForks);
    std::shared_ptr<Session> session(new Session);
    session->config_ = std::make_unique<Config>(std::move(config));
    session->node_ = std::make_unique<Node>(*session->config_);
    if (session->config_->failover && session->node_->requires_tls) session->config_->tls.enabled = true;
    session->Start();
    session->self_ = session;
    Lock lock(Sessions().mutex);
    Sessions().all.insert(session.get());
    return session.get();
}

void Session::Start() {
    Lock lock(mutex_);
    On(kPing, [this](const Frame &frame) { out_.Begin(kPong, 0, frame.corr).End(); });
    On(kCredit, [this](const Frame &frame) { credit_ = std::max(1u, Reader(frame.body).U32()); });
    On(kReject, [this](const Frame &frame) {
        ProtoReader status(frame.body);
        End(YR_LOST, "the yr daemon ended the session: " + std::string(status.Text(pb::Status::kMessage)) + " (code " +
                         std::to_string(status.Int(pb::Status::kCode)) + ")");
    });
    memory_ = &Get<Memory>();
    objects_ = &Get<Objects>();
    calls_ = &Get<Calls>();
    if (config_->role == Config::kWorker) worker_ = &Get<Worker>();
    Greet(lock);
    Describe();
    if (config_->failover) ListStandbys(lock);
    WarnOfUncheckedKeys(*config_, welcome_);
    background_ = StartThread("yr.io", [this] { Background(); });
}

void Session::SetAccessKey(Bytes access_key, Bytes secret_key) {
    Lock lock = Enter();
    config_->access_key = Utf8(access_key, "the access key");
    config_->secret_key = secret_key;
    WarnOfUncheckedKeys(*config_, welcome_);
}

std::string Session::Hello() {
    namespace F = pb::Hello;
    const Config &config = *config_;
    ProtoWriter hello;
    hello.Int(F::kRole, config.role).Int(F::kPid, getpid()).Int(F::kEvicts, true).Int(F::kApart, node_->remote());
    hello.Text(F::kLanguage, config.language).Text(F::kLanguageVersion, config.language_version);
    hello.Text(F::kSdkVersion, yr_version()).Text(F::kCommand, config.command).Text(F::kWorkerId, config.worker_id);
    hello.Text(F::kTenant, config.tenant).Text(F::kNamespace, config.name_space);
    hello.Text(F::kJob, epoch_ ? welcome_.job : config.job);
    hello.Text(F::kPrefix, welcome_.prefix).Text(F::kResumeToken, resume_token_);
    hello.Text(F::kInterpreter, config.interpreter).Text(F::kWorkingDir, config.working_dir);
    hello.Text(F::kFunction, config.function).Text(F::kRuntimeEnv, config.runtime_env);
    hello.Int(F::kRecycleMs, config.recycle_ms).Int(F::kMaxWorkers, config.max_workers);
    hello.Int(F::kPriority, config.priority).Text(F::kEdition, config.edition);
    if (!node_->remote()) {  // over the network the token is proved, and no secret is sent
        hello.Text(F::kToken, config.token).Text(F::kAmbientToken, Env("YR_TOKEN"));
        hello.Text(F::kAccessKey, config.access_key).Text(F::kSecretKey, config.secret_key);
    }
    for (const std::string &path : config.code_paths) hello.Item(F::kCodePaths, path);
    for (const auto &[name, value] : config.env) hello.Entry(F::kEnvVars, name, value);
    if (!worker_) hello.Text(F::kRunsIn, JobWorker());
    memory_->DescribeLeases(hello);
    if (worker_) hello.Int(F::kHasProgressPage, true);
    if (worker_ && epoch_) hello.Item(F::kWorker, worker_->Rejoin());
    return hello.bytes();
}

void Session::Greet(Lock &lock) {
    std::string hello = Hello(), response;
    std::unique_ptr<Connection> connection;
    {
        Unlocked unlocked(lock);
        connection = node_->Dial();
        response =
            Handshake(*connection, hello, worker_ ? worker_->progress_fd() : -1, After(config_->connect_timeout_ms));
    }
    ProtoReader welcome(response);
    if (!epoch_) {
        welcome_ = ReadWelcome(welcome);
        const std::string token = config_->token.empty() ? Env("YR_TOKEN") : config_->token;
        const bool bound_by_token = !welcome_.tenant.empty() && !token.empty() && !worker_ && !node_->remote();
        if (bound_by_token) node_->authorization = "Authorization: Bearer " + token + "\r\n";
    }
    CheckEdition(*config_, welcome_);
    resume_token_ = welcome.Text(pb::Welcome::kResumeToken);
    credit_ = std::max<uint32_t>(1, welcome.Int(pb::Welcome::kCredit));
    connection_ = std::move(connection);
    if (worker_) worker_->Assign(welcome.Text(pb::Welcome::kAssignment));
}

void Session::Describe() {
    auto add = [this](Bytes name, Bytes value) { info_[std::string(name)].emplace_back(value); };
    add("job", welcome_.job);
    add("edition", config_->edition);
    add("node", welcome_.node);
    add("node_ip", welcome_.node_ip);
    add("server_version", welcome_.server_version);
    add("log_dir", welcome_.log_dir);
    add("prefix", welcome_.prefix);
    add("cluster_tls", welcome_.tls ? "true" : "false");
    add("remote", node_->remote() ? "true" : "false");
    if (!node_->address.host.empty()) add("address", node_->address.Text());

    namespace A = pb::WorkerAssignment;
    namespace O = pb::Options;
    ProtoReader assignment(welcome_.assignment), options(assignment.Text(A::kOptions));
    Bytes tenant = worker_ ? assignment.Text(A::kTenant) : config_->tenant;
    if (!welcome_.tenant.empty()) tenant = welcome_.tenant;
    add("tenant", tenant.empty() ? "default" : tenant);
    add("namespace", worker_ ? assignment.Text(A::kNamespace) : config_->name_space);
    if (!worker_) return;
    if (Bytes id = assignment.Text(A::kInstanceId); !id.empty()) add("instance", id);
    for (Bytes path : assignment.Items(A::kCodePaths)) add("code_path", path);
    add("concurrency", std::to_string(worker_->concurrency()));
    add("restarts", std::to_string(assignment.Int(A::kRestarts)));
    add("name", options.Text(O::kName));
    add("function", options.Text(O::kFunction));
    add("handler", options.Text(O::kHandler));
    add("runtime", options.Text(O::kRuntime));
    add("runtime_env", options.Text(O::kRuntimeEnv));
    add("cpu", std::to_string(static_cast<int64_t>(options.Double(O::kCpu))));
    add("memory", std::to_string(static_cast<int64_t>(options.Double(O::kMemory))));
    add("ordered", options.Int(O::kOrdered) ? "true" : "false");
    add("recover_retry_times", std::to_string(options.Int(O::kRecoverRetryTimes)));
    for (Bytes item : options.Items(O::kCustomExtensions)) {
        ProtoReader entry(item);
        add("extension." + std::string(entry.Text(1)), entry.Text(2));
    }
}

// The order is random, so that the clients of a lost node spread out.
void Session::ListStandbys(Lock &lock) {
    std::vector<std::string> others;
    try {
        Unlocked unlocked(lock);
        const std::string page = node_->Api({"GET", "/yr/v1/nodes?limit=1000"}, After(config_->connect_timeout_ms));
        others = OtherReadyNodes(page, welcome_.node);
    } catch (const Error &e) {
        NoEffect("enableCrossNodeConnection",
                 (std::string("the other nodes could not be listed: ") + e.what()).c_str());
    }
    std::shuffle(others.begin(), others.end(), std::random_device());
    others.resize(std::min(others.size(), kMaxStandbys));
    if (!others.empty()) info_.emplace("standby", std::move(others));
}

const char *Session::Info(Bytes name, size_t index) {
    Lock lock(mutex_);
    if (name == "address" && !info_.count(name) && !ended()) {
        lock.unlock();
        std::string address =
            NodeAddress(node_->Api({"GET", "/yr/v1/nodes?limit=1000"}, After(kRequestTimeoutMs)), welcome_.node);
        lock.lock();
        info_.emplace(name, std::vector{address});
    }
    auto found = info_.find(name);
    return found != info_.end() && index < found->second.size() ? found->second[index].c_str() : nullptr;
}

Bytes Session::Fact(Bytes name) const {
    auto found = info_.find(name);
    return found == info_.end() ? Bytes() : found->second[0];
}

void Session::SendGoodbye(Lock &lock) {
    for (auto &part : parts_) part.second->Gather(out_);
    if (worker_) {
        Drain(lock, After(kLastWordsMs));
    } else {
        RoundTrip(lock, kGoodbye, {}, After(kGoodbyeMs));
    }
}

void Session::Close() noexcept {
    if (forked_) return;
    Lock closing(closing_);
    if (!background_.joinable()) return;
    Lock lock(mutex_);
    bool said_goodbye = false;  // as a driver, and the node has responded
    try {
        if (!ended()) SendGoodbye(lock);
        said_goodbye = !ended() && !worker_;
    } catch (const std::exception &) {
        // The node cleans up after a session that just disappears, too.
    }
    if (!ended() && !worker_) objects_->DetachViews();
    End(YR_CLOSED, "already finalized");
    {
        Unlocked unlocked(lock);
        background_.join();
        for (auto &part : parts_) part.second->Join();
    }
    AwaitIdle(lock);
    connection_->SendClose();
    // The node releases the references when it closes the connection. A later session must not find their objects.
    if (said_goodbye) connection_->AwaitClose(After(kLastWordsMs));
    Shrink(lock);
    lock.unlock();
    node_->temporary.Stop();
}

// Releases large and scarce resources, because a language with a garbage collector may never know when to call Free.
void Session::Shrink(Lock &lock) {
    connection_.reset();
    wake_reader_ = Fd();
    if (!worker_) wake_background_ = Fd();  // a worker's signal handler writes to it without the lock
    for (const Time limit = After(kLastWordsMs); visitors_;) {
        if (Clock::now() > limit) return;
        Unlocked unlocked(lock);
        std::this_thread::sleep_for(100us);
    }
    in_ = std::vector<char>();
    out_ = Writer();
    sending_ = Writer();
    objects_->Clear();
    calls_->Clear();
}

void Session::Free() noexcept {
    if (forked_) return;  // its threads do not exist here, so it cannot be taken apart
    Close();
    std::shared_ptr<Session> last = std::move(self_);
    Lock all(Sessions().mutex);
    Sessions().all.erase(this);
}

// A child gets every session unlocked and ended. It closes the sockets, or the node would not see the parent die.
void Session::WatchForks() {
    auto before = [] {
        Sessions().mutex.lock();
        for (Session *session : Sessions().all) session->mutex_.lock();
    };
    static constexpr auto after = [] {
        for (Session *session : Sessions().all) session->mutex_.unlock();
        Sessions().mutex.unlock();
    };
    auto in_child = [] {
        for (Session *session : Sessions().all) {
            if (!std::exchange(session->forked_, true) && session->connection_) close(session->connection_->fd());
            session->end_code_ = YR_CLOSED;
            session->sleepers_.clear();
            session->reader_done_ = nullptr;
            session->wake_reader_ = Fd();
            session->wake_background_ = Fd();
        }
        after();
    };
    pthread_atfork(before, after, in_child);
}

}  // namespace yr::core

using namespace yr::core;

yr_code yr_open(const yr_setting *settings, size_t count, yr_session **session) {
    return Guard([&] {
        yr_session *&opened = Required(session, "session");
        std::unique_ptr<Session, void (*)(yr_session *)> started(Session::Open(Config(settings, count)), yr_free);
        UploadCodePaths(*started);
        opened = started.release();
    });
}

void yr_close(yr_session *session) {
    if (session) From(session).Close();
}

void yr_free(yr_session *session) {
    if (session) From(session).Free();
}

yr_code yr_set_access_key(yr_session *session, const char *access_key, yr_bytes secret_key) {
    return Guard([&] { From(session).SetAccessKey(Of(access_key), Of(secret_key)); });
}

void yr_obey_interrupts(yr_session *session, int (*interrupted)(void *), void *context) {
    Guard([&] {
        Required(interrupted, "interrupted");
        Lock lock = From(session).Enter();
        From(session).ObeyInterrupts([=] { return interrupted(context) != 0; });
    });
}

yr_code yr_check(yr_session *session) {
    return Guard([&] { From(session).Enter(); });
}

const char *yr_info(yr_session *session, const char *name, size_t index) {
    const char *fact = nullptr;
    Guard([&] { fact = From(session).Info(Of(name), index); });
    return fact;
}

yr_code yr_flush(yr_session *session) {
    return Guard([&] {
        Lock lock = From(session).Enter();
        if (!From(session).Drain(lock, After(kRequestTimeoutMs)))
            throw Error(YR_TIMEOUT, "the yr daemon does not read; see `yr status`");
    });
}

yr_code yr_http(yr_session *session, const char *method, const char *path, const char *headers, const char *json,
                int64_t timeout_ms, yr_view *response) {
    return Guard([&] {
        From(session).Enter();
        HttpRequest request{Of(method), Of(path), std::string(Of(headers)) + "Content-Type: application/json\r\n",
                            Of(json)};
        Required(response, "answer");
        *response = CopiedView(From(session).node().Api(request, After(timeout_ms)));
    });
}

yr_code yr_nodes(yr_session *session, int64_t timeout_ms, yr_view *json) {
    return Guard([&] {
        From(session).Enter();
        Required(json, "json");
        *json = CopiedView(ListNodes([&, deadline = After(timeout_ms)](size_t offset) {
            return From(session).node().Api({"GET", "/yr/v1/nodes?limit=1000&offset=" + std::to_string(offset)},
                                            deadline);
        }));
    });
}
