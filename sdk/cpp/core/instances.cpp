// The instances that a session has made or bound: their numbers, and whether they run.
#include "core/calls.h"
#include "core/code.h"
#include "core/fields.h"
#include "core/json.h"
#include "core/worker.h"

namespace yr::core {
namespace {

constexpr size_t kMaxNamedId = 64;
constexpr Bytes kDefaultNamespace = "yr_defalut_namespace";

// Failed, fatal, schedule failed, exited, evicted.
bool HasEnded(int64_t state) { return state == 4 || state == 6 || state == 7 || state == 8 || state == 10; }

Error WhyEnded(const ProtoReader &event) {
    ProtoReader status(event.Text(pb::InstanceEvent::kStatus));
    const yr_code code = status.Int(pb::Status::kCode);
    const yr_detail detail = status.Int(pb::Status::kDetail);
    Bytes exception = event.Text(pb::InstanceEvent::kError), text = status.Text(pb::Status::kMessage);
    if (!exception.empty()) return {code ? code : YR_USER_ERROR, PythonException(exception), detail};
    return {code ? code : YR_EXITED, std::string(text.empty() ? "the instance has ended" : text), detail};
}

void CheckName(const Options &options, Bytes job_namespace) {
    if (options.name.empty()) return;
    Bytes space = options.name_space.empty() ? job_namespace : options.name_space;
    std::string id = std::string(space.empty() ? kDefaultNamespace : space) + "-" + options.name;
    if (id.size() > kMaxNamedId) {
        throw Error(YR_INVALID, "invalid instance name: \"" + id + "\" has " + std::to_string(id.size()) +
                                    " bytes, at most 64 with its namespace");
    }
}

}  // namespace

InstanceSpec Calls::Prepare(Lock &lock, Options options, const yr_arguments &given) {
    namespace F = pb::Create;
    CheckName(options, session_.Fact("namespace"));
    if (options.upgrade && !session_.welcome().upgrades)
        throw Error(YR_INVALID, "the node's version of yr cannot upgrade an instance; install a newer one");
    objects_.ResolveIds(lock, given.by_value, given.nby_value);
    objects_.ResolveIds(lock, given.value.contains, given.value.ncontains);
    ProtoWriter create;
    create.Text(F::kLanguage, options.language.empty() ? session_.config().language : options.language);
    create.Text(F::kName, options.title).Text(F::kDescriptor, options.descriptor).Item(F::kSymbol, options.symbol);
    if (create.bytes().size() + options.wire.bytes().size() > kMaxBody / 2) {
        throw Error(YR_INVALID, "the options of an instance may have 8 MiB");
    }
    Arguments arguments = Pack(lock, given, false);
    create.Text(F::kArgs, arguments.bytes).Int(F::kArgsBlob, arguments.blob).Int(F::kNvals, arguments.nvals);
    for (const Id &id : arguments.deps) create.Item(F::kDeps, Of(id));
    return {std::move(options), std::move(create), std::move(arguments.deps)};
}

Instance &Calls::AddInstance(const Id &id, Instance::State state) {
    Instance &instance = instances_[id];
    instance.id = instance.real = id;
    instance.target = targets_.size();
    instance.state = state;
    targets_.push_back({&instance});
    return instance;
}

Instance &Calls::Reserve() { return AddInstance(session_.NewId(), Instance::kHeld); }

void Calls::Create(Instance &instance, const InstanceSpec &spec, Bytes more_options) {
    if (instance.state != Instance::kHeld) return;  // it was killed
    if (spec.options.ordered && spec.options.concurrency > 1) {
        return Refuse(instance, {YR_INVALID, "Cannot set need order and concurrency > 1 at same time!"});
    }
    ProtoWriter create = spec.create;
    create.Int(pb::Create::kNumber, TakeNumber(instance.target)).Text(pb::Create::kInstanceId, Of(instance.id));
    create.Item(pb::Create::kOptions, spec.options.wire.bytes() + std::string(more_options));
    if (const Worker *worker = session_.worker()) create.Text(pb::Create::kSpan, worker->Span());
    session_.out().Begin(kCreate).Append(instance.create = create.bytes()).End();
    instance.state = Instance::kCreating;
    Pin(instance.pins = spec.deps);
    StartDeferred();
}

void Calls::Refuse(Instance &instance, const Error &why) {
    Change(instance, why);
    instance.failure = why;
    instance.refuses = true;
    StartDeferred();
    session_.FlushSoon();
}

Instance &Calls::Bind(const Id &id) {
    if (auto known = instances_.find(id); known != instances_.end()) return known->second;
    CheckIds(&id, 1);
    Instance &instance = AddInstance(id, Instance::kCreating);
    NumberOf(instance.target);
    return instance;
}

void Calls::Await(Lock &lock, const Instance &instance, Time deadline) {
    if (instance.state < Instance::kRunning) {
        Blocked blocked(session_);
        if (!session_.WaitInterruptibly(lock, deadline, [&] { return instance.state >= Instance::kRunning; })) {
            std::string why = instance.state == Instance::kHeld ? "its group has no room or was not started"
                                                                : "see `yr why " + Text(instance.real) + "`";
            throw Error(YR_TIMEOUT, "instance " + Text(instance.id) + " does not run yet; " + why);
        }
    }
    if (!instance.has_run) throw *instance.failure;
}

void Calls::Kill(Lock &lock, const Id &id, bool wait, Time deadline) {
    CheckIds(&id, 1);
    auto known = instances_.find(id);
    Instance *instance = known == instances_.end() ? nullptr : &known->second;
    if (instance && instance->state == Instance::kHeld) Refuse(*instance, {YR_EXITED, "the instance was terminated"});
    if (instance && instance->refuses) return;
    Blocked blocked(session_);
    for (;;) {
        const Id real = instance ? instance->real : id;
        ProtoWriter kill;
        kill.Text(pb::Kill::kInstanceId, Of(real)).Int(pb::Kill::kWait, wait);
        std::string status = session_.RoundTrip(lock, kKill, kill.bytes(), deadline);
        // Meanwhile the ID may have turned out to be an alias of an existing instance with that name.
        if (!instance || instance->real == real) return CheckStatus(status);
    }
}

void Calls::OnInstance(const Frame &frame) {
    ProtoReader event(frame.body);
    auto known = instances_.find(ParseId(event.Text(pb::InstanceEvent::kInstanceId)));
    if (known == instances_.end()) return;
    Instance &instance = known->second;
    if (Bytes first = event.Text(pb::InstanceEvent::kBoundTo); !first.empty() && first != Of(instance.real)) {
        instance.real = ParseId(first);
        WarnOfOtherBuild(session_, first, ProtoReader(instance.create).Text(pb::Create::kLanguage),
                         event.Items(pb::InstanceEvent::kBuild));
        instance.create.clear();
        Bind(instance.real).aliases.push_back(&instance);
    }
    const int64_t state = event.Int(pb::InstanceEvent::kState);
    if (state != kStateRunning && !HasEnded(state)) return;
    const auto end = HasEnded(state) ? std::optional(WhyEnded(event)) : std::nullopt;
    Change(instance, end);
    for (Instance *alias : instance.aliases) Change(*alias, end);
}

// The instance runs, or has ended.
void Calls::Change(Instance &instance, const std::optional<Error> &end) {
    if (instance.refuses) return;
    instance.state = end ? Instance::kEnded : Instance::kRunning;
    instance.has_run |= !end;
    instance.failure = end;
    std::string().swap(instance.create);
    Unpin(instance.pins);
    if (end && instance.on_end) std::exchange(instance.on_end, nullptr)();
}

}  // namespace yr::core
