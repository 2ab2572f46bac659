// One session: its frames, which thread reads and writes them, and what happens when the connection breaks.
//
// One mutex guards a session and all its parts; it is never held over a system call that can wait. A function that
// takes a Lock needs it held and may release it meanwhile. "Locked" marks functions that need it and keep it.
#pragma once

#include <array>
#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <thread>

#include "core/proto.h"
#include "core/spinner.h"
#include "core/steady.h"
#include "core/wire.h"

// The C interface's name for a Session.
struct yr_session {};

namespace yr::core {

class Calls;
class Connection;
class Memory;
class Objects;
class Session;
class Worker;
struct Config;
struct Node;

// The timeout of a request that the node can serve immediately. It is longer than a restart of the daemon.
constexpr int64_t kRequestTimeoutMs = 30'000;

// A component with state that lives as long as its session. Its constructor and these methods run under the lock.
class Part {
public:
    virtual ~Part() = default;
    // The connection has broken. On the node's machine, that means that the daemon has died.
    virtual void Broken() {}
    // The daemon has restarted and the queued frames were dropped: write the state that the daemon needs. Parts resume
    // in order of creation, and open requests follow.
    virtual void Resume(Writer &) {}
    // Called by the background thread after Session::TickAt, maybe early. Returns when to be called next.
    virtual Time Tick(Time /*now*/) { return kNever; }
    // The session has ended.
    virtual void End() {}
    // Called before a write and when the session closes: append any buffered frames.
    virtual void Gather(Writer &) {}
    // Called without the lock when the session is closed: wait for the part's threads.
    virtual void Join() {}
};

// A request to the node, which is resent after a daemon restart. Create, use and destroy it under the lock.
class Request {
public:
    explicit Request(Session &session);
    Request(const Request &) = delete;
    virtual ~Request();

    // Begins the frame; the caller writes its body, then calls Send, which queues it.
    Writer &Begin(uint8_t type, uint8_t flags = 0) { return frame_.Begin(type, flags, corr_); }
    void Send();
    // As Session::Wait.
    bool Wait(Lock &lock, Time deadline);
    // Tells the node that nobody waits any more, so that it does not apply a change of keys later.
    void GiveUp(Lock &lock);

    // Whether Wait may throw YR_INTERRUPTED, because the request changes nothing.
    bool interruptible = false;

    bool completed() const { return completed_; }
    uint8_t response_type = 0;
    std::string response;

protected:
    // Handles a frame of the response, and returns false if more will follow. The default stores the frame's body.
    virtual bool OnResponse(const Frame &frame);
    // Appends the frame, for Send and for each resend. A request with a large frame encodes it here, to save a copy.
    virtual void WriteFrame(Writer &out, uint64_t /*corr*/) { out.Append(frame_.End()); }
    // Called when the request is resent, so the whole response will arrive again.
    virtual void OnResume() {}
    // For OnResume: replaces the frame that is resent.
    void Replace(uint8_t type, Bytes body) {
        frame_.Clear();
        Begin(type).Append(body).End();
    }

private:
    friend class Session;
    Session &session_;
    uint64_t corr_;
    Writer frame_;
    bool completed_ = false;
};

// Scopes a long wait, during which a worker or a job lends its reservation to others. Made and destroyed locked.
class Blocked {
public:
    explicit Blocked(Session &session);
    Blocked(const Blocked &) = delete;
    ~Blocked();

private:
    void Count(int change);

    Session &session_;
};

// Session::Enter for a thread that points into the tables of objects or instances while it waits. Closing frees them
// when such threads have left.
class TableLock : public Lock {
public:
    explicit TableLock(Session &session);
    TableLock(const TableLock &) = delete;
    ~TableLock();

private:
    Session &session_;
};

// The contents of the first WELCOME.
struct Welcome {
    std::string job, node, node_ip, prefix, server_version, log_dir, assignment;
    std::string edition;  // empty: the node knows no editions
    std::string tenant;   // to which the session is bound; empty: to none
    uint64_t inline_put_budget = 0, inline_put_max = 0, inline_result_max = 0, store_capacity = 0;
    bool checks_keys = false, tls = false, memory_only = false, limits = false, second_holders = false;
    bool key_promises = false, repeats_writes = false, call_control = false, upgrades = false;
};

class Session : public yr_session, public std::enable_shared_from_this<Session> {
public:
    using Handler = std::function<void(const Frame &)>;

    // The session owns itself until Free. Objects that must outlive Free hold shared_from_this().
    static Session *Open(Config config);
    void Close() noexcept;
    void Free() noexcept;
    void SetAccessKey(Bytes access_key, Bytes secret_key);
    ~Session();

    // Takes the lock. Throws YR_CLOSED or YR_LOST if the session has ended.
    Lock Enter();
    // Takes the lock even if the session has ended, for cleanup.
    Lock EnterAnyway() { return Lock(mutex_); }
    // Locked.
    bool ended() const { return end_code_ != YR_OK; }
    bool broken() const { return broken_; }
    void Check() const;

    // Locked: where frames are queued. Follow it with Send, Flush, FlushSoon or a wait.
    Writer &out() { return out_; }
    // Writes now if the connection has been quiet or much is queued, and otherwise batches with later frames. Waits
    // while the node is megabytes behind. Never throws because the session ends.
    void Send(Lock &lock);
    // Writes now, unless another thread is writing and will include these frames. The background thread writes the
    // bytes that the connection does not accept.
    void Flush(Lock &lock);
    // Waits until all is written, as Wait does.
    bool Drain(Lock &lock, Time deadline);
    // Locked: the background thread writes within a millisecond. Handlers and Tick need not call it.
    void FlushSoon() {
        if (!std::exchange(armed_, true)) Signal(wake_background_);
    }

    // Writes what is queued and waits until done(); false if the deadline came first. Throws if the session ends.
    // done() is called locked, also by other threads, after every read and Notify.
    template <typename Done>
    bool Wait(Lock &lock, Time deadline, const Done &done) {
        return Await(lock, deadline, {&done, [](const void *f) -> bool { return (*static_cast<const Done *>(f))(); }});
    }
    // Like Wait, but it may throw YR_INTERRUPTED. It is for waits that can be given up at any time.
    template <typename Done>
    bool WaitInterruptibly(Lock &lock, Time deadline, const Done &done) {
        for (; obeys_interrupts(); CheckInterrupt(lock)) {
            const Time check = Clock::now() + 100ms;
            if (check >= deadline) break;
            if (Wait(lock, check, done)) return true;
        }
        return Wait(lock, deadline, done);
    }
    // Locked. See yr_obey_interrupts.
    void ObeyInterrupts(std::function<bool()> interrupted) { thread_interrupted_ = std::move(interrupted); }
    bool obeys_interrupts() const { return bool(thread_interrupted_); }
    void CheckInterrupt(Lock &lock);
    // Locked: something other than a frame has changed what a thread may be waiting for.
    void Notify();
    // Handles what has arrived, without waiting.
    void Poll(Lock &lock);
    // Sends a request and returns the body of its response. Throws YR_TIMEOUT.
    std::string RoundTrip(Lock &lock, uint8_t type, Bytes body, Time deadline, uint8_t flags = 0);

    // Locked: sets the handler of a type of frame. It is called locked by the thread that reads, may write to out(),
    // and must not wait. If it throws, the session ends. Frames without a handler go to HandleResponse.
    void On(uint8_t type, Handler handler) { handlers_[type] = std::move(handler); }
    // Locked: gives a frame to the request that has its corr; false if nobody waits for it any more.
    bool HandleResponse(const Frame &frame);
    // Locked: schedules Part::Tick for that time at the latest.
    void TickAt(Time time);
    // Locked: counts the waiters that have no thread; the background thread reads for them.
    void Listen(int change);

    // Locked: the part of this type, made as T(session) at first use.
    template <typename T>
    T &Get() {
        static char key;
        for (auto &[known, part] : parts_) {
            if (known == &key) return static_cast<T &>(*part);
        }
        auto part = std::make_unique<T>(*this);
        return static_cast<T &>(*parts_.emplace_back(&key, std::move(part)).second);
    }

    // Locked.
    Id NewId() { return MakeId(welcome_.prefix, ++sequence_); }
    uint64_t NewCorr() { return ++corr_; }
    uint32_t credit() const { return credit_; }
    const std::string &resume_token() const { return resume_token_; }
    // Changes when the session begins to resume.
    uint64_t epoch() const { return epoch_; }

    // These never change, and need no lock.
    Memory &memory() { return *memory_; }
    Objects &objects() { return *objects_; }
    Calls &calls() { return *calls_; }
    Worker *worker() { return worker_; }
    const Config &config() const { return *config_; }
    const Node &node() const { return *node_; }
    const Welcome &welcome() const { return welcome_; }
    // This process is a child of the one that opened the session.
    bool forked() const { return forked_; }

    // See yr_info. Takes the lock.
    const char *Info(Bytes name, size_t index);
    // Locked: the same, or empty.
    Bytes Fact(Bytes name) const;
    // Schedules Part::Tick for now. Safe in a signal handler.
    void Interrupt() noexcept;

private:
    friend class Request;
    friend class TableLock;

    struct Condition {
        const void *context;
        bool (*holds)(const void *);
        bool operator()() const { return holds(context); }
    };
    struct Sleeper {
        Condition done;
        SteadyCondition wake;
        bool woken = false;

        void Wake() {
            woken = true;
            wake.notify_one();
        }
    };

    Session();

    // session.cpp
    bool Await(Lock &lock, Time deadline, Condition done);
    void Sleep(Lock &lock, Time deadline, Condition done);
    bool Read(Lock &lock, Time deadline, const Condition *done);
    void Dispatch();
    void WakeSatisfied();
    void PassReading();
    bool Unsent() const;
    bool NextBatch();
    static void Signal(const Fd &event) noexcept;
    bool AwaitEvent(short events, const Fd &event, Time deadline);
    void Break();
    void End(yr_code code, const std::string &text);

    // background.cpp
    void Background();
    void Tick(Time now);
    void AwaitIdle(Lock &lock);
    void Reconnect(Lock &lock);
    void Resume(Lock &lock);

    // lifecycle.cpp
    void Start();
    std::string Hello();
    void Greet(Lock &lock);
    void Describe();
    void ListStandbys(Lock &lock);
    void SendGoodbye(Lock &lock);
    void Shrink(Lock &lock);
    static void WatchForks();

    std::shared_ptr<Session> self_;
    std::unique_ptr<Config> config_;
    std::unique_ptr<Node> node_;
    Welcome welcome_;
    Memory *memory_ = nullptr;
    Objects *objects_ = nullptr;
    Calls *calls_ = nullptr;
    Worker *worker_ = nullptr;
    Fd wake_reader_, wake_background_;  // eventfds
    std::thread background_;
    std::atomic<bool> interrupted_{false};
    bool forked_ = false;
    std::mutex closing_;  // held throughout Close; taken before mutex_

    std::mutex mutex_;
    std::unique_ptr<Connection> connection_;  // replaced only while nobody reads or writes
    std::string resume_token_;
    uint32_t credit_ = 1;
    uint64_t sequence_ = 0, corr_ = 0, epoch_ = 0;
    bool broken_ = false;  // the background thread is reconnecting
    yr_code end_code_ = YR_OK;
    std::string end_text_;
    int visitors_ = 0;
    std::function<bool()> thread_interrupted_;
    std::map<std::string, std::vector<std::string>, std::less<>> info_;

    Writer out_;
    Writer sending_;  // belongs to the thread that writes
    size_t sent_ = 0;
    bool writing_ = false;
    bool stalled_ = false;  // the send buffer was full
    int draining_ = 0;
    bool waited_ = true;  // a thread has waited since the last write
    Time last_write_;

    std::vector<char> in_;  // belongs to the thread that reads
    Spinner spinner_;       // likewise
    size_t received_ = 0;
    bool reading_ = false;
    const Condition *reader_done_ = nullptr;
    uint64_t reads_ = 0;
    std::vector<Sleeper *> sleepers_;

    bool armed_ = false;   // the background thread looks at out_ every millisecond
    bool parked_ = false;  // the background thread sleeps until the reader stops
    int listeners_ = 0;
    Time next_tick_ = kNever;

    std::array<Handler, 256> handlers_;
    std::map<uint64_t, Request *> requests_;  // awaiting a response
    std::vector<std::pair<const void *, std::unique_ptr<Part>>> parts_;
};

inline TableLock::TableLock(Session &session) : Lock(session.Enter()), session_(session) { session.visitors_++; }

inline TableLock::~TableLock() { session_.visitors_--; }

inline Session &From(yr_session *session) {
    if (!session) throw Error(YR_INVALID, "the session is NULL; open one with yr_open");
    return *static_cast<Session *>(session);
}

// Starts a thread that takes none of the program's signals.
std::thread StartThread(const char *name, std::function<void()> run);

}  // namespace yr::core
