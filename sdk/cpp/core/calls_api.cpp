// The functions of yr/core/calls.h.
#include <set>

#include "core/code.h"
#include "core/fields.h"
#include "core/groups.h"
#include "core/warn.h"

using namespace yr::core;

namespace {

// What yr_found points to.
struct Descriptions : Part {
    explicit Descriptions(Session &) {}
    std::set<std::string> texts;
};

// The node would close a data-only session that makes a call.
TableLock EnterCaller(yr_session *session) {
    if (From(session).config().role == Config::kData)
        throw Error(YR_MISUSE, "a session of the role \"data\" makes no calls");
    return TableLock(From(session));
}

void WarnOfLimits(Session &session, const Options &options) {
    if (options.limited && !session.welcome().limits)
        NoEffect("cpuLimit/memoryLimit", "the node cannot manage cgroups; see `yr doctor`");
}

// Polls until an instance of this name runs, and returns the Found message.
std::string Find(Session &session, Lock &lock, Bytes name, Bytes name_space, Time deadline) {
    ProtoWriter lookup;
    lookup.Text(pb::Lookup::kName, Utf8(name, "the name"))
        .Text(pb::Lookup::kNamespace, Utf8(name_space, "the namespace"));
    Blocked blocked(session);
    for (Backoff backoff(2ms, 500ms);;) {
        std::string response = session.RoundTrip(lock, kLookup, lookup.bytes(), After(kRequestTimeoutMs));
        ProtoReader found(response);
        const std::string id(found.Text(pb::Found::kInstanceId));
        if (!id.empty() && id == session.Fact("instance")) throw Error(YR_INVALID, "an instance cannot look itself up");
        if (!id.empty() && found.Int(pb::Found::kState) == kStateRunning) return response;
        if (Clock::now() >= deadline) {
            std::string hint = id.empty() ? "`yr list instances` shows what there is" : "see `yr why " + id + "`";
            throw Error(YR_NO_INSTANCE, "no instance named \"" + std::string(name) + "\" runs; " + hint);
        }
        session.Wait(lock, std::min(deadline, backoff.Next()), [] { return false; });
    }
}

}  // namespace

yr_code yr_define(yr_session *session, const yr_setting *options, size_t count, yr_target *target) {
    return Guard([&] {
        Options parsed(Options::kFunction, options, count);
        TableLock lock = EnterCaller(session);
        WarnOfLimits(From(session), parsed);
        AddUploads(From(session), parsed);
        Required(target, "target") = From(session).calls().Define(parsed);
    });
}

yr_code yr_call(yr_session *session, const yr_invocation *call, yr_id *result) {
    return Guard([&] {
        Required(result, "result");
        TableLock lock(From(session));
        *result = From(session).calls().Call(lock, Required(call, "call"));
    });
}

yr_code yr_cancel(yr_session *session, const yr_id *ids, size_t count, uint32_t flags) {
    return Guard([&] {
        TableLock lock = EnterCaller(session);
        From(session).calls().Cancel(ids, count, flags);
        From(session).Flush(lock);
    });
}

yr_code yr_create(yr_session *handle, const yr_setting *options, size_t count, const yr_arguments *arguments,
                  yr_id *instance, yr_target *target) {
    return Guard([&] {
        Required(instance, "instance");
        Options parsed(Options::kInstance, options, count);
        TableLock lock = EnterCaller(handle);
        Session &session = From(handle);
        Calls &calls = session.calls();
        WarnOfLimits(session, parsed);
        AddUploads(session, parsed);
        InstanceSpec spec = calls.Prepare(lock, std::move(parsed), arguments ? *arguments : yr_arguments{});
        Defer unpin([&] { calls.Unpin(spec.deps); });
        session.Check();
        const bool alone = spec.options.group.empty();
        Instance &made = alone ? calls.Reserve() : session.Get<Groups>().Add(spec);
        if (alone) calls.Create(made, spec);
        *instance = made.id;
        if (target) *target = made.target;
        session.Flush(lock);
    });
}

yr_code yr_bind(yr_session *session, const yr_id *instance, yr_target *target) {
    return Guard([&] {
        TableLock lock = EnterCaller(session);
        Required(target, "target") = From(session).calls().Bind(Required(instance, "instance")).target;
    });
}

yr_code yr_instance_wait(yr_session *session, const yr_id *instance, int64_t timeout_ms, yr_id *real) {
    return Guard([&] {
        TableLock lock = EnterCaller(session);
        const Instance &bound = From(session).calls().Bind(Required(instance, "instance"));
        From(session).calls().Await(lock, bound, After(timeout_ms));
        if (real) *real = bound.real;
    });
}

yr_code yr_lookup(yr_session *session, const char *name, const char *name_space, int64_t timeout_ms, yr_found *found) {
    return Guard([&] {
        namespace F = pb::Found;
        Required(found, "found");
        if (Of(name).empty()) throw Error(YR_INVALID, "name should not be empty");
        TableLock lock = EnterCaller(session);
        const std::string response = Find(From(session), lock, name, Of(name_space), After(timeout_ms));
        From(session).Check();
        const ProtoReader message(response);
        WarnOfOtherBuild(From(session), message.Text(F::kInstanceId), message.Text(F::kLanguage),
                         message.Items(F::kBuild));
        auto keep = [&](uint32_t field) {
            return From(session).Get<Descriptions>().texts.emplace(message.Text(field)).first->c_str();
        };
        found->instance = ParseId(message.Text(F::kInstanceId));
        found->language = keep(F::kLanguage);
        found->title = keep(F::kClass);
        found->descriptor = {keep(F::kDescriptor), message.Text(F::kDescriptor).size()};
        found->ordered = message.Int(F::kOrdered) != 0;
    });
}

yr_code yr_kill(yr_session *session, const yr_id *instance, int wait, int64_t timeout_ms) {
    return Guard([&] {
        TableLock lock = EnterCaller(session);
        From(session).calls().Kill(lock, Required(instance, "instance"), wait, After(timeout_ms));
    });
}

yr_code yr_group_start(yr_session *session, const char *group, const yr_setting *settings, size_t count) {
    return Guard([&] {
        TableLock lock = EnterCaller(session);
        From(session).Get<Groups>().Start(std::string(Of(group)), GroupOptions(settings, count));
        From(session).Flush(lock);
    });
}

yr_code yr_group_wait(yr_session *session, const char *group, int64_t timeout_ms, yr_id *members, size_t *count) {
    return Guard([&] {
        TableLock lock = EnterCaller(session);
        std::vector<Id> ids = From(session).Get<Groups>().Wait(lock, std::string(Of(group)), After(timeout_ms));
        if (members) std::copy(ids.begin(), ids.end(), members);
        if (count) *count = ids.size();
    });
}

yr_code yr_group_end(yr_session *session, const char *group) {
    return Guard([&] {
        TableLock lock = EnterCaller(session);
        From(session).Get<Groups>().Terminate(lock, std::string(Of(group)));
    });
}
