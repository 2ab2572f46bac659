#include "core/worker.h"

#include <sys/mman.h>

#include <numeric>

#include "core/fields.h"
#include "core/job_waits.h"
#include "core/json.h"
#include "core/unread.h"

namespace yr::core {
namespace {

constexpr size_t kProgressSize = 4096;
constexpr uint64_t kNoYield = UINT64_MAX;
constexpr uint8_t kRecalled = 1, kRetiring = 2;
constexpr auto kResultLinger = 100us;  // while other tasks run
constexpr auto kLastTasks = 1s;
constexpr int64_t kDefaultGraceMs = 30'000, kLostGraceMs = 10'000;
constexpr size_t kSpareBytes = 8 << 10;  // a task with larger buffers is not used again

}  // namespace

Blocked::Blocked(Session &session) : session_(session) { Count(1); }

Blocked::~Blocked() { Count(-1); }

void Blocked::Count(int change) {
    if (Worker *worker = session_.worker()) {
        worker->Waiting(change);
    } else {
        session_.Get<JobWaits>().Waiting(change);
    }
}

ProgressPage::ProgressPage() : fd_(MemoryFile("yr-progress")) {
    bool sized = fd_ && ftruncate(fd(), kProgressSize) == 0;
    void *page = sized ? mmap(nullptr, kProgressSize, PROT_READ | PROT_WRITE, MAP_SHARED, fd(), 0) : MAP_FAILED;
    if (page == MAP_FAILED) throw SystemError(YR_NO_MEMORY, "cannot make the worker's progress page");
    page_ = static_cast<uint64_t *>(page);
}

ProgressPage::~ProgressPage() { munmap(const_cast<uint64_t *>(page_), kProgressSize); }

Worker::Worker(Session &session) : session_(session) {
    session.On(kDefine, [this](const Frame &frame) { OnDefine(frame); });
    session.On(kTask, [this](const Frame &frame) { OnTask(frame); });
    session.On(kTaken, [this](const Frame &frame) { OnTaken(frame); });
    session.On(kRecall, [this](const Frame &) { Yield(kRecalled); });
    session.On(kYielded, [this](const Frame &) { yields_ -= yields_ > 0; });
    session.On(kShutdown, [this](const Frame &frame) {
        ProtoReader message(frame.body);
        Stop(message.Int(pb::Shutdown::kGraceMs), message.Text(pb::Shutdown::kReason),
             message.Int(pb::Shutdown::kSave));
    });
    session.memory().OnFreed([this](const Place &place) { kept_.Forget(place); });
}

void Worker::Assign(Bytes assignment) {
    if (assignment.empty()) return;
    assignment_ = assignment;
    ProtoReader message(assignment), options(message.Text(pb::WorkerAssignment::kOptions));
    stateless_ = message.Text(pb::WorkerAssignment::kInstanceId).empty();
    concurrency_ = std::max<uint32_t>(1, message.Int(pb::WorkerAssignment::kConcurrency));
    grace_ms_ = stateless_ ? -1 : options.Int(pb::Options::kGraceMs);
}

void Worker::OnDefine(const Frame &frame) {
    ProtoReader function(frame.body), symbol(function.Text(pb::Function::kSymbol));
    defined_[function.Int(pb::Function::kNumber)] = symbols_.size();
    symbols_.push_back({std::string(symbol.Text(pb::Symbol::kModule)), std::string(symbol.Text(pb::Symbol::kName))});
}

// hot: once per task, like Next, Open, Encode and Finish.
void Worker::OnTask(const Frame &frame) {
    if (yields_ || stop_) return;
    if (spare_.empty()) spare_.emplace_front();
    Task &task = spare_.front();
    task.position = spare_.begin();
    task.delivery = last_delivery_ = frame.corr;
    task.flags = frame.flags;
    ReadTask(task.body.assign(frame.body), task.frame);
    queued_.splice(queued_.end(), spare_, task.position);
}

Task *Worker::Next(Lock &lock) {
    for (;;) {
        if (!Startable()) AwaitTask(lock);
        if (stop_) return nullptr;
        Task &task = queued_.front();
        running_.splice(running_.end(), queued_, task.position);
        progress_.Started(task.delivery);
        task.thread = std::this_thread::get_id();
        traced_ |= !task.frame.tail.span.empty();
        constructing_ = task.flags & kFlagConstruct;
        ReportBlocked();
        try {
            Open(lock, task);
            return &task;
        } catch (const Error &e) {
            const Value failure = Value::Failure(e.code, e.what());
            Finish(lock, task, &failure, 1);
        }
    }
}

void Worker::AwaitTask(Lock &lock) {
    followers_.wait(lock, [this] { return !leader_; });
    leader_ = true;
    Defer resign([this] {
        leader_ = false;
        followers_.notify_one();
    });
    session_.Wait(lock, kNever, [this] { return stop_ || Startable(); });
}

// Fills what the SDK sees of a task.
void Worker::Open(Lock &lock, Task &task) {
    const TaskFrame &frame = task.frame;
    task.id = frame.id;
    task.what = task.flags & kFlagConstruct ? YR_TASK_CONSTRUCT : frame.target ? YR_TASK_FUNCTION : YR_TASK_METHOD;
    task.function = frame.target ? defined_[frame.target] : 0;
    task.module = symbols_[task.function].module.c_str();
    task.symbol = symbols_[task.function].name.c_str();
    task.method = {frame.method.data(), frame.method.size()};
    task.returns = task.what == YR_TASK_CONSTRUCT ? 0 : frame.returns;
    task.items = (task.flags & kFlagItems) != 0;
    task.trace = {frame.tail.trace.data(), frame.tail.trace.size()};
    task.deadline_us = frame.tail.deadline_us;

    task.views.clear();
    for (const Value &value : frame.values) {
        if (value.kind == Value::kError)
            throw Error(value.code, value.serialized ? PythonException(value.data) : std::string(value.data));
        Mapped mapped = value.kind == Value::kPlace ? session_.memory().Map(lock, value.place) : Mapped{value.data, {}};
        task.mappings.push_back(std::move(mapped.keep));
        task.views.push_back(OpenEnvelope(mapped.bytes));
    }
    task.values = task.views.data();
    task.nvalues = task.views.size();
    if (task.flags & kFlagArgsBlob) {
        if (task.views.empty() || task.views.back().nbuffers == 0) Malformed("arguments in an object do not name it");
        task.arguments = task.views[--task.nvalues];
        task.arguments.nbuffers--;
    } else {
        task.arguments =
            frame.args.empty() ? yr_view{"", 0, YR_KIND_MSGPACK, 0, {}, nullptr} : OpenEnvelope(frame.args);
    }
}

yr_view Worker::Keep(Lock &lock, const Task &task, const yr_view &of, const Id *id) {
    if (of.whole.size == 0) return of;
    for (size_t i = 0; i < task.views.size(); i++) {
        const yr_view &view = task.views[i];
        if (view.whole.data != of.whole.data || task.frame.values[i].kind != Value::kPlace) continue;
        const Id object = i < task.nvalues ? Required(id, "id") : ParseId(Of(yr_view_buffer(&view, view.nbuffers - 1)));
        yr_view kept = session_.objects().View(lock, object, task.frame.values[i].place);
        kept.nbuffers = of.nbuffers;
        return kept;
    }
    Blob::Ptr copy = Blob::Copy(Of(of.whole));
    yr_view kept = OpenEnvelope(copy->bytes());
    kept.hold = copy.release();
    return kept;
}

void Worker::Encode(Task &task, const yr_value *values, size_t count, size_t inline_max) {
    size_t total = 0, inline_total = 0;
    for (size_t i = 0; i < count; i++) {
        const size_t size = Envelope(values[i]).size();
        total += size;
        if (size <= inline_max) inline_total += size;
        if (values[i].ncontains == 0) continue;
        Lock lock = session_.Enter();
        session_.objects().ResolveIds(lock, values[i].contains, values[i].ncontains);
    }
    if ((task.flags & kFlagDirect) && total > kMaxDirect) {
        throw Error(YR_INVALID,
                    "the results of a direct call have " + std::to_string(total) + " bytes, at most 100 MiB");
    }
    task.results.clear();
    task.encoded.Clear();
    char *to = task.encoded.Extend(inline_total);
    std::vector<Space> spaces;
    for (size_t i = 0; i < count; i++) {
        const Envelope envelope(values[i]);
        if (envelope.size() <= inline_max) {
            envelope.WriteTo(to);
            task.results.push_back(Value::Inline({to, envelope.size()}));
            to += envelope.size();
        } else {
            envelope.WriteTo(spaces.emplace_back(session_.memory().Reserve(envelope.size(), true)));
            task.results.push_back(Value::At(spaces.back().place()));
        }
        task.results.back().contains = Of(values[i].contains, values[i].ncontains);
    }
    for (Space &space : spaces) space.Publish();
}

void Worker::Finish(Lock &lock, Task &task, const Value *values, size_t count) {
    kept_.AddFinished(task.frame.id);
    kept_.Keep(WriteResult(session_.out(), task.delivery, task.frame.id, values, count), values, count);
    for (size_t i = 0; i < count; i++) KeepUntilRead(session_, values[i]);
    if (task.flags & kFlagConstruct) {
        constructing_ = false;
        constructed_ = count == 0;
        session_.Notify();
    }
    task.mappings.clear();
    task.ahead.clear();
    task.given = task.taken = 0;
    spare_.splice(spare_.begin(), running_, task.position);
    if (task.body.size() + task.encoded.size() > kSpareBytes) spare_.pop_front();
    ReportBlocked();
    if (stop_) stopping_.notify_all();

    if (!queued_.empty()) {
        const Time now = Clock::now();
        flush_by_ = std::min(flush_by_, now + kResultLinger);
        if (now < flush_by_) return session_.FlushSoon();
    }
    flush_by_ = kNever;
    session_.Flush(lock);
}

bool Worker::Give(Lock &lock, Task &task) {
    const Value &item = task.results[0];
    if (task.given == kMaxItems) throw Error(YR_INVALID, "a call gives at most 67108864 items");
    kept_.Keep(WriteItem(session_.out(), task.delivery, task.id, task.given++, item), &item, 1);
    KeepUntilRead(session_, item);
    if (task.ahead.size() == kItemsAhead) task.ahead.erase(task.ahead.begin());
    task.ahead.push_back(item.data.size() + item.place.length);
    session_.Send(lock);
    auto may_go_on = [&] {
        const size_t behind = task.given - std::min(task.taken, task.given);
        if (const uint32_t window = task.frame.tail.window) return stop_ || behind < window;
        return stop_ || (behind < kItemsAhead &&
                         std::accumulate(task.ahead.end() - behind, task.ahead.end(), size_t{0}) < kItemBytesAhead);
    };
    if (!may_go_on()) {
        Blocked blocked(session_);
        session_.Wait(lock, kNever, may_go_on);
    }
    if (task.taken == kTakesNone) return false;
    // The caller must not take a run that was cut short for a complete one.
    if (stop_) throw Error(YR_EXITED, "the generator's worker was stopped before the last item: " + stop_reason_);
    if (task.taken == kTakesAgain)
        throw Error(YR_LOST, "an item was lost with its node, and the generator did not run again; allow more retries");
    return true;
}

void Worker::OnTaken(const Frame &frame) {
    Reader in(frame.body);
    const Id id = in.Read<Id>();
    const uint64_t taken = in.U64();
    for (auto *tasks : {&running_, &queued_}) {
        for (Task &task : *tasks) {
            if (task.frame.id == id) task.taken = std::max(task.taken, taken);
        }
    }
}

// Returns the last delivery that is not dropped.
uint64_t Worker::DropQueued() {
    if (!queued_.empty()) last_delivery_ = queued_.front().delivery - 1;
    queued_.clear();
    return last_delivery_;
}

void Worker::Yield(uint8_t reason) {
    yields_++;
    session_.out().Begin(kYield).U64(DropQueued()).U8(reason).End();
    session_.FlushSoon();
}

void Worker::Retire() {
    if (stateless_ && !std::exchange(retired_, true)) Yield(kRetiring);
}

// A thread that runs no task is attributed to the running task only if the concurrency is 1.
Bytes Worker::Span() const {
    if (!traced_) return {};
    for (const Task &task : running_) {
        if (concurrency_ == 1 || task.thread == std::this_thread::get_id()) return task.frame.tail.span;
    }
    return {};
}

void Worker::Waiting(int change) {
    waiting_ += change;
    ReportBlocked();
}

// Threads that a task has started count too: it will wait for them sooner or later.
void Worker::ReportBlocked() {
    const bool blocked = !running_.empty() && waiting_ >= running_.size();
    if (std::exchange(blocked_, blocked) == blocked) return;
    if (blocked) {
        const bool yields = stateless_ && concurrency_ == 1;
        yields_ += yields;
        session_.out().Begin(kBlocked).U64(yields ? DropQueued() : kNoYield).End();
    } else {
        session_.out().Begin(kUnblocked).End();
    }
    session_.FlushSoon();
}

std::string Worker::Rejoin() {
    namespace F = pb::WorkerState;
    kept_.BeginResume();
    ProtoWriter state;
    state.Text(F::kAssignment, assignment_).Int(F::kLastDelivery, DropQueued());
    for (const Task &task : running_) state.Item(F::kRunning, Of(task.frame.id));
    for (const Id &id : kept_.finished()) state.Item(F::kFinished, Of(id));
    return state.Int(F::kInstanceState, constructed_ ? kStateRunning : 0).bytes();
}

void Worker::Resume(Writer &out) {
    yields_ = 0;
    kept_.WriteTo(out);
    if (blocked_) out.Begin(kBlocked).U64(kNoYield).End();
    if (retired_) Yield(kRetiring);
}

void Worker::RequestStop() noexcept {
    stop_requested_ = true;
    session_.Interrupt();
}

Time Worker::Tick(Time) {
    if (stop_requested_) Stop(grace_ms_, "the worker was asked to stop", false);
    return kNever;
}

void Worker::Stop(int64_t grace_ms, Bytes reason, bool save) {
    if (stop_) return;
    stop_reason_ = reason;
    stop_ = {grace_ms < 0 ? kDefaultGraceMs : grace_ms, stop_reason_.c_str(), save, false, false};
    DropQueued();
    stopping_.notify_all();
    session_.Notify();
}

yr_stop Worker::AwaitStop(Lock &lock) {
    stopping_.wait(lock, [this] { return stop_.has_value(); });
    if (!stateless_) stopping_.wait_for(lock, kLastTasks, [this] { return running_.empty(); });
    stop_->busy = !running_.empty();
    return *stop_;
}

void Worker::End() try { session_.Check(); } catch (const Error &why) {
    Stop(kLostGraceMs, why.what(), false);
    stop_->lost = why.code == YR_LOST;
    if (!stop_->lost) return;
    // No daemon is left to kill this process if it hangs.
    watchdog_ = StartThread("yr.watchdog", [this] {
        Lock lock = session_.EnterAnyway();
        if (!stopping_.wait_until(lock, After(stop_->grace_ms), [this] { return closed_; })) _exit(1);
    });
}

void Worker::Join() {
    Lock lock = session_.EnterAnyway();
    closed_ = true;
    stopping_.notify_all();
    lock.unlock();
    if (watchdog_.joinable()) watchdog_.join();
}

}  // namespace yr::core
