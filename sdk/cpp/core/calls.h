// A session's call targets and unfinished calls. All methods need the session's lock.
#pragma once

#include <deque>
#include <list>
#include <optional>

#include "core/items.h"
#include "core/objects.h"
#include "core/options.h"
#include "yr/core/calls.h"

namespace yr::core {

// Encoded arguments. Their owner holds a reference to each dependency.
struct Arguments {
    Bytes bytes;  // valid while the lock is kept
    std::vector<Id> deps;
    uint16_t nvals = 0;
    bool blob = false;
};

// The contents of a CREATE message, without the instance's identity.
struct InstanceSpec {
    Options options;
    ProtoWriter create;
    std::vector<Id> deps;
};

struct Instance {
    enum State { kHeld, kCreating, kRunning, kEnded };

    Id id, real;  // they differ if its name was taken
    yr_target target;
    State state;
    bool has_run = false;
    bool refuses = false;  // its calls fail here, with `failure`
    std::optional<Error> failure;
    std::string create;    // the message, while kCreating
    std::vector<Id> pins;  // the dependencies of `create`
    std::vector<Instance *> aliases;
    size_t deferred = 0;  // number of its deferred calls
    std::function<void()> on_end;
};

class Calls : public Part {
public:
    explicit Calls(Session &session);

    // calls.cpp
    yr_target Define(const Options &options);
    // With a window, it calls a generator.
    Id Call(Lock &lock, const yr_invocation &call, std::optional<uint32_t> window = {});
    Items &items() { return items_; }
    void Cancel(const Id *ids, size_t count, uint32_t flags);
    void Pin(const std::vector<Id> &ids);
    void Unpin(std::vector<Id> &ids);
    void Resume(Writer &out) override;
    // Frees the tables, when no thread can be using them.
    void Clear();

    // In instances.cpp. The caller unpins the spec's dependencies after it has created the instances.
    InstanceSpec Prepare(Lock &lock, Options options, const yr_arguments &arguments);
    // An instance that the node does not know yet. Its calls wait here for Create or Refuse.
    Instance &Reserve();
    void Create(Instance &instance, const InstanceSpec &spec, Bytes more_options = {});
    void Refuse(Instance &instance, const Error &why);
    Instance &Bind(const Id &id);
    // Waits until the instance has run, or throws.
    void Await(Lock &lock, const Instance &instance, Time deadline);
    void Kill(Lock &lock, const Id &id, bool wait, Time deadline);

private:
    // What a yr_target stands for, for as long as the session lasts. The node knows it by a number, which is reused.
    struct Target {
        Instance *instance = nullptr;
        const std::string *function = nullptr;  // its key in functions_
        uint32_t number = 0;                    // 0 while the node does not know it
    };

    struct Retry {
        yr_invocation policy;  // its pointers into the caller's memory are stale
        Blob::Ptr frame;
        std::vector<Id> deps;
        Id attempt;
    };

    Arguments Pack(Lock &lock, const yr_arguments &given, bool direct);
    void AwaitCredit(Lock &lock);
    void Submit(const Id &id, yr_target target, Blob::Ptr frame, std::vector<Id> deps);
    bool MustWait(const Objects::Entry &call, const Instance *instance);
    void Start(const Id &id, Objects::Entry &call, const Instance *instance);
    void StartDeferred();
    void Finish(const Id &id, Objects::Entry &call, Value result);
    void Attempt(const Id &id, Retry &retry);
    void Attempted(const Id &id);
    void OnResult(const Frame &frame);

    Instance &AddInstance(const Id &id, Instance::State state);
    void Change(Instance &instance, const std::optional<Error> &end);
    void OnInstance(const Frame &frame);

    // In targets.cpp. Returns the number of a target, and gives it one with DEFINE or BIND if it has none.
    uint32_t NumberOf(yr_target target);
    // Replaces the yr_target in a CALL frame by its number.
    void SetNumber(Blob &call);
    uint32_t TakeNumber(yr_target target);
    void FreeNumbers();
    static void WriteTarget(Writer &out, const Target &target);

    Session &session_;
    Objects &objects_;
    Items items_;
    std::vector<Target> targets_{Target{}};
    std::vector<yr_target> numbered_;  // the targets that have a number, in the order in which they got it
    std::vector<uint32_t> free_numbers_;
    size_t free_at_ = 0;                                    // the size of numbered_ at which numbers are freed
    std::unordered_map<std::string, yr_target> functions_;  // by their Function message without the number
    std::unordered_map<Id, Instance, IdHash> instances_;
    size_t unfinished_ = 0;
    std::list<std::pair<Id, Instance *>> deferred_;  // calls that name something which the node does not know yet
    std::unordered_map<Id, Retry, IdHash> retries_;  // by the result that was promised
    Writer arguments_, frame_;                       // scratch
};

}  // namespace yr::core
