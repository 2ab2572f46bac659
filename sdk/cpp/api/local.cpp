// Calls begin in the order in which they were made, so a call's dependencies have always begun before it: waiting for
// arguments on a pool thread cannot deadlock. No user code runs under the lock, not even a destructor.
#include "api/local.h"

#include <pthread.h>

#include <atomic>
#include <cinttypes>
#include <condition_variable>
#include <deque>
#include <random>
#include <thread>

#include "api/errors.h"
#include "core/steady.h"
#include "yr/core/objects.h"

namespace YR::internal {

struct LocalObject : Reference {
    LocalObject(std::string name, std::shared_ptr<LocalModeRuntime::State> owner)
        : Reference{std::move(name), true}, owner(std::move(owner)) {}
    ~LocalObject();

    const std::shared_ptr<LocalModeRuntime::State> owner;
    std::atomic<uint8_t> state{YR_PENDING};  // the next two are written before it changes
    std::shared_ptr<void> value;
    std::exception_ptr error;
};

struct LocalModeRuntime::State : std::enable_shared_from_this<State> {
    struct Task {
        LocalCall call;
        Ref instance;
        std::shared_ptr<LocalObject> result;
    };

    explicit State(size_t size) : maxThreads(size) {}

    std::shared_ptr<LocalObject> NewObject();
    void Settle(LocalObject &object, std::shared_ptr<void> value, std::exception_ptr error);
    void Fail(LocalObject &object, const Exception &error) { Settle(object, nullptr, std::make_exception_ptr(error)); }
    void Admit(const LocalCall &call) const;
    void Submit(Task task);
    void Serve();
    void Run(Task task);

    const size_t maxThreads;

    std::mutex mutex;
    std::condition_variable work;       // signals a new task or a stop
    yr::core::SteadyCondition settled;  // an object has its value, or a thread has ended
    std::deque<Task> queue;
    size_t threads = 0;
    size_t idle = 0;
    bool stopped = false;
    std::string prefix;  // of ids
    uint64_t sequence = 0;
    std::unordered_map<std::string, std::weak_ptr<LocalObject>> objects;
    std::unordered_map<std::string, Ref> instances;  // the results of their factories
};

namespace {

thread_local bool onPoolThread = false;

LocalObject &AsLocal(const Ref &ref) { return static_cast<LocalObject &>(*ref); }

// Takes ownership of the call and the instance, so that both are released before the result is visible.
std::shared_ptr<void> Execute(LocalCall call, Ref instance) {
    const std::shared_ptr<void> self = instance ? LocalValue(instance) : nullptr;
    if (instance && !self)
        throw Exception::InstanceIdEmptyException("the factory of instance " + instance->id + " returned null");
    for (LocalArgument &arg : call.args) {
        if (arg.ref) arg.value = arg.copy(LocalValue(arg.ref).get());
    }
    return call.run(call.address, self.get(), call.args.data());
}

}  // namespace

LocalObject::~LocalObject() {
    std::lock_guard lock(owner->mutex);
    if (auto entry = owner->objects.find(id); entry != owner->objects.end() && entry->second.expired())
        owner->objects.erase(entry);
}

std::shared_ptr<LocalObject> LocalModeRuntime::State::NewObject() {
    std::lock_guard lock(mutex);
    if (prefix.empty()) prefix = RandomHex();
    char number[17];
    std::snprintf(number, sizeof number, "%012" PRIx64, ++sequence);
    auto object = std::make_shared<LocalObject>(prefix + number, shared_from_this());
    objects[object->id] = object;
    return object;
}

void LocalModeRuntime::State::Settle(LocalObject &object, std::shared_ptr<void> value, std::exception_ptr error) {
    object.value = std::move(value);
    object.error = std::move(error);
    std::lock_guard lock(mutex);
    object.state = object.error ? YR_FAILED : YR_READY;
    settled.notify_all();
}

void LocalModeRuntime::State::Admit(const LocalCall &call) const {
    if (maxThreads == 0)
        throw Exception(YR_INVALID, "cannot submit task to empty thread pool; set Config::localThreadPoolSize");
    for (const LocalArgument &arg : call.args) {
        if (arg.copy && !(arg.ref && arg.ref->local))
            throw Exception(YR_INVALID, "cannot pass cluster object ref as local invoke args");
    }
}

void LocalModeRuntime::State::Submit(Task task) {
    std::lock_guard lock(mutex);
    if (stopped) throw Exception(YR_CLOSED, "already finalized");
    if (queue.size() >= idle && threads < maxThreads) {
        std::thread([self = shared_from_this(), name = "yr.local." + std::to_string(threads)] {
            pthread_setname_np(pthread_self(), name.c_str());
            self->Serve();
        }).detach();
        ++threads;
    }
    queue.push_back(std::move(task));
    work.notify_one();
}

void LocalModeRuntime::State::Serve() {
    onPoolThread = true;
    std::unique_lock lock(mutex);
    while (!stopped) {
        if (queue.empty()) {
            ++idle;
            work.wait(lock);
            --idle;
            continue;
        }
        Task task = std::move(queue.front());
        queue.pop_front();
        lock.unlock();
        Run(std::move(task));
        lock.lock();
    }
    --threads;
    settled.notify_all();
}

void LocalModeRuntime::State::Run(Task task) {
    try {
        auto value = Execute(std::move(task.call), std::move(task.instance));
        Settle(*task.result, std::move(value), nullptr);
    } catch (const Exception &) {
        Settle(*task.result, nullptr, std::current_exception());
    } catch (const std::exception &e) {
        Fail(*task.result, Exception::UserCodeException(kUserFunctionFailed + std::string(e.what())));
    } catch (...) {
        Fail(*task.result, Exception::UserCodeException("non-standard exception is thrown"));
    }
}

LocalModeRuntime::LocalModeRuntime(size_t threads) : state_(std::make_shared<State>(threads)) {}

LocalModeRuntime::~LocalModeRuntime() { Stop(std::chrono::milliseconds(0)); }

void LocalModeRuntime::Init() {
    std::lock_guard lock(state_->mutex);
    state_->stopped = false;
}

void LocalModeRuntime::Stop(std::chrono::milliseconds timeout) {
    State &s = *state_;
    std::deque<State::Task> dropped;
    std::unordered_map<std::string, Ref> instances;
    {
        std::lock_guard lock(s.mutex);
        s.stopped = true;
        dropped.swap(s.queue);
        instances.swap(s.instances);
        s.work.notify_all();
    }
    for (auto &task : dropped) s.Fail(*task.result, Exception(YR_CLOSED, "already finalized"));
    std::unique_lock lock(s.mutex);
    s.settled.wait_for(lock, timeout, [&] { return s.threads <= (onPoolThread ? 1 : 0); });
}

Ref LocalModeRuntime::Put(std::shared_ptr<void> value) {
    auto object = state_->NewObject();
    state_->Settle(*object, std::move(value), nullptr);
    return object;
}

Ref LocalModeRuntime::Find(const std::string &id) {
    std::shared_ptr<LocalObject> object;
    {
        std::lock_guard lock(state_->mutex);
        if (auto entry = state_->objects.find(id); entry != state_->objects.end()) object = entry->second.lock();
    }
    if (!object) {
        object = std::make_shared<LocalObject>(id, state_);
        state_->Fail(*object, Exception::GetException("Get: object " + id + " does not exist"));
    }
    return object;
}

Ref LocalModeRuntime::Invoke(LocalCall call) {
    state_->Admit(call);
    auto result = state_->NewObject();
    state_->Submit({std::move(call), nullptr, result});
    return result;
}

std::string LocalModeRuntime::Create(LocalCall factory, const std::string &name) {
    state_->Admit(factory);
    auto object = state_->NewObject();
    const std::string id = name.empty() ? object->id : name;
    {
        std::lock_guard lock(state_->mutex);
        if (!state_->instances.emplace(id, object).second) return id;
    }
    state_->Submit({std::move(factory), nullptr, object});
    return id;
}

bool LocalModeRuntime::Has(const std::string &instance) {
    std::lock_guard lock(state_->mutex);
    return state_->instances.count(instance) != 0;
}

Ref LocalModeRuntime::InvokeMember(const std::string &instance, LocalCall call) {
    state_->Admit(call);
    auto result = state_->NewObject();
    Ref self;
    {
        std::lock_guard lock(state_->mutex);
        if (auto entry = state_->instances.find(instance); entry != state_->instances.end()) self = entry->second;
    }
    if (self) {
        state_->Submit({std::move(call), std::move(self), result});
    } else {
        state_->Fail(*result, Exception(YR_INVALID, "YR_INVOKE instance is empty, instanceId: " + instance));
    }
    return result;
}

void LocalModeRuntime::Terminate(const std::string &instance) {
    std::unique_lock lock(state_->mutex);
    const auto entry = state_->instances.extract(instance);
    lock.unlock();
}

std::vector<uint8_t> AwaitLocal(const std::vector<Ref> &refs, size_t least, uint32_t flags, int64_t timeoutMs) {
    std::vector<uint8_t> states(refs.size(), YR_PENDING);
    LocalModeRuntime::State *owner = nullptr;  // the owner of the pending objects
    const auto enough = [&] {
        size_t ended = 0;
        bool failed = false;
        for (size_t i = 0; i < refs.size(); ++i) {
            if (states[i] == YR_PENDING) states[i] = AsLocal(refs[i]).state;
            if (states[i] == YR_PENDING && !owner) owner = AsLocal(refs[i]).owner.get();
            ended += states[i] != YR_PENDING;
            failed |= states[i] == YR_FAILED;
        }
        return ended >= least || (failed && (flags & YR_WAIT_UNTIL_FAILURE));
    };
    if (enough()) return states;
    std::unique_lock lock(owner->mutex);
    if (timeoutMs < 0) {
        owner->settled.wait(lock, enough);
    } else {
        owner->settled.wait_for(lock, std::chrono::milliseconds(timeoutMs), enough);
    }
    return states;
}

std::shared_ptr<void> LocalValue(const Ref &ref) {
    const LocalObject &object = AsLocal(ref);
    if (object.state == YR_PENDING) AwaitLocal({ref}, 1, 0, YR_FOREVER);
    if (object.error) std::rethrow_exception(object.error);
    return object.value;
}

std::string RandomHex() {
    char digits[9];
    std::snprintf(digits, sizeof digits, "%08x", std::random_device()());
    return digits;
}

}  // namespace YR::internal
