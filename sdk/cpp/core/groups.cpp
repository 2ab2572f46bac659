#include "core/groups.h"

#include <algorithm>

#include "core/fields.h"

namespace yr::core {
namespace {

// How long an immediate reservation may take, because idle workers have to stop first.
constexpr int64_t kImmediateReserveMs = 500;

Error NoGroup(const std::string &name) {
    return {YR_INVALID,
            "group not exist, please select correct group: \"" + name + "\" has no instances, or was not started"};
}

}  // namespace

GroupOptions::GroupOptions(const yr_setting *settings, size_t count) {
    for (size_t i = 0; i < count; i++) {
        const Setting setting(settings[i]);
        if (setting.name == "timeout_ms") {
            timeout_ms = setting.Integer(-1, INT64_MAX);
        } else if (setting.name == "min" || setting.name == "max") {
            (setting.name == "min" ? min : max) = setting.Integer(1, YR_GROUP_MAX);
        } else if (setting.name == "step") {
            step = setting.Integer(1);
        } else if (setting.name == "strategy") {
            strategy = setting.value == "None" ? "" : setting.value;
        } else if (setting.name == "same_lifecycle") {
            same_lifecycle = setting.Switch();
        } else {
            setting.Unknown();
        }
    }
    if (min > max || (max && !min)) throw Error(YR_INVALID, "a range needs both min and max, with min <= max");
}

Groups::Groups(Session &session) : session_(session), calls_(session.calls()) {
    session.On(kGroupAnswer, [this](const Frame &frame) { OnResponse(frame); });
}

Instance &Groups::Add(InstanceSpec spec) {
    if (spec.options.detached) throw Error(YR_INVALID, "a member of a group cannot be detached");
    Group &group = forming_[spec.options.group];
    if (group.members.size() == YR_GROUP_MAX) throw Error(YR_INVALID, "a group has at most 256 instances");
    calls_.Pin(group.specs.emplace_back(std::move(spec)).deps);
    return *group.members.emplace_back(&calls_.Reserve());
}

void Groups::Start(const std::string &name, const GroupOptions &options) {
    if (started_.count(name)) {
        throw Error(YR_INVALID, "group \"" + name + "\" exists already; terminate it first, or choose another name");
    }
    auto formed = forming_.find(name);
    if (formed == forming_.end()) throw NoGroup(name);
    if (options.max && formed->second.members.size() != 1) throw Error(YR_INVALID, "a range is made from one instance");
    Group &group = *(started_[name] = std::make_shared<Group>(std::move(forming_.extract(formed).mapped())));
    group.options = options;
    group.deadline = After(options.timeout_ms);
    group.size = options.max ? options.max : group.members.size();
    if (options.max) {
        calls_.Refuse(*group.members[0], {YR_MISUSE, "this instance stands for a range; call its members"});
        group.members.clear();
    }
    RequestBundles(group);
}

void Groups::RequestBundles(Group &group) {
    namespace F = pb::ResourceGroup;
    const Id id = session_.NewId();
    group.reservation = "group-" + Text(id);
    ProtoWriter reservation;
    reservation.Text(F::kName, group.reservation).Text(F::kStrategy, group.options.strategy).Text(F::kId, Of(id));
    for (size_t i = 0; i < group.size; i++) {
        ProtoWriter bundle;
        for (const auto &[name, amount] : group.specs[group.options.max ? 0 : i].options.resources) {
            bundle.Entry(pb::Bundle::kResources, name, amount);
        }
        reservation.Item(F::kBundles, bundle.bytes());
    }
    int64_t timeout_ms =
        group.deadline == kNever ? 0 : std::max(kImmediateReserveMs, (group.deadline - Clock::now()) / 1ms);
    if (group.CanShrink()) timeout_ms = kImmediateReserveMs;
    group.create_request = ProtoWriter()
                               .Item(pb::GroupAsk::kCreate, reservation.bytes())
                               .Int(pb::GroupAsk::kTimeoutMs, timeout_ms)
                               .bytes();
    group.corr = session_.NewCorr();
    session_.out().Begin(kGroupAsk, 0, group.corr).Append(group.create_request).End();
    session_.Listen(1);
}

void Groups::OnResponse(const Frame &frame) {
    auto requested =
        std::find_if(started_.begin(), started_.end(), [&](auto &one) { return one.second->corr == frame.corr; });
    if (requested == started_.end() || frame.corr == 0) return;
    Group &group = *requested->second;
    CancelRequest(group);
    ProtoReader response(frame.body);
    try {
        CheckStatus(response.Text(pb::GroupAnswer::kStatus));
    } catch (const Error &refusal) {
        if (!group.CanShrink()) return Dissolve(group, refusal);
        ReleaseBundles(group);
        int64_t fewer = Clock::now() < group.deadline ? static_cast<int64_t>(group.size) - group.options.step : 0;
        group.size = std::max(group.options.min, fewer);
        return RequestBundles(group);
    }
    group.create_request = ProtoWriter().Item(pb::GroupAsk::kCreate, response.Text(pb::GroupAnswer::kGroups)).bytes();
    Populate(requested->second);
}

void Groups::Populate(const std::shared_ptr<Group> &group) {
    namespace F = pb::Options;
    while (group->members.size() < group->size) group->members.push_back(&calls_.Reserve());
    for (size_t i = 0; i < group->size; i++) {
        ProtoWriter where;
        where.Text(F::kResourceGroup, group->reservation).Int(F::kBundle, i + 1).Int(F::kScheduleTimeoutMs, -1);
        if (group->options.same_lifecycle) where.Text(F::kGroup, group->reservation);
        Instance &member = *group->members[i];
        calls_.Create(member, group->specs[group->options.max ? 0 : i], where.bytes());
        if (member.state == Instance::kEnded) continue;
        group->alive++;
        member.on_end = [this, group] {
            if (--group->alive == 0) ReleaseBundles(*group);
        };
    }
    for (InstanceSpec &spec : std::exchange(group->specs, {})) calls_.Unpin(spec.deps);
    if (group->alive == 0) ReleaseBundles(*group);
}

std::vector<Id> Groups::Wait(Lock &lock, const std::string &name, Time deadline) {
    auto found = started_.find(name);
    if (found == started_.end()) throw NoGroup(name);
    const std::shared_ptr<Group> group = found->second;
    if (group->corr) {
        Blocked blocked(session_);
        if (!session_.WaitInterruptibly(lock, deadline, [&] { return group->corr == 0; })) {
            throw Error(YR_TIMEOUT, "group \"" + name + "\" has found no room yet; see `yr status`");
        }
    }
    if (group->failure) throw *group->failure;
    std::vector<Id> ids;
    for (const Instance *member : group->members) {
        calls_.Await(lock, *member, deadline);
        ids.push_back(member->real);
    }
    return ids;
}

void Groups::Terminate(Lock &lock, const std::string &name) {
    const Error why(YR_CLOSED, "group ins had been terminated: group \"" + name + "\" has ended",
                    YR_DETAIL_GROUP_ENDED);
    if (auto formed = forming_.extract(name)) Dissolve(formed.mapped(), why);
    auto started = started_.extract(name);
    if (!started) return;
    std::deque<Request> kills;
    for (const Instance *member : started.mapped()->members) {
        if (member->state != Instance::kCreating && member->state != Instance::kRunning) continue;
        kills.emplace_back(session_).Begin(kKill).Append(
            ProtoWriter().Text(pb::Kill::kInstanceId, Of(member->real)).bytes());
        kills.back().Send();
    }
    Dissolve(*started.mapped(), why);
    session_.Flush(lock);
    const Time deadline = After(kRequestTimeoutMs);
    for (Request &kill : kills) {
        if (!kill.Wait(lock, deadline))
            throw Error(YR_TIMEOUT, "the yr daemon gave no answer in time; see `yr status`");
    }
}

void Groups::Dissolve(Group &group, const Error &why) {
    group.failure = why;
    CancelRequest(group);
    ReleaseBundles(group);
    for (Instance *member : group.members) calls_.Refuse(*member, why);
    for (InstanceSpec &spec : std::exchange(group.specs, {})) calls_.Unpin(spec.deps);
    session_.Notify();
}

void Groups::CancelRequest(Group &group) {
    if (std::exchange(group.corr, 0)) session_.Listen(-1);
}

void Groups::ReleaseBundles(Group &group) {
    if (group.reservation.empty()) return;
    ProtoWriter create_request;
    create_request.Item(pb::GroupAsk::kRemove, std::exchange(group.reservation, {}));
    session_.out().Begin(kGroupAsk, 0, session_.NewCorr()).Append(create_request.bytes()).End();
}

void Groups::Resume(Writer &out) {
    for (const auto &[name, group] : started_) {
        if (!group->reservation.empty())
            out.Begin(kGroupAsk, 0, group->corr ? group->corr : session_.NewCorr()).Append(group->create_request).End();
    }
}

}  // namespace yr::core
