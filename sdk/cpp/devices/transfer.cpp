#include "devices/transfer.h"

#include <algorithm>
#include <optional>

#include "core/boolean.h"
#include "core/checksum.h"
#include "core/wire.h"

namespace yr::devices {
namespace {

// The bytes of a step are passed on to the next reader when they have all arrived. Through a socket and a buffer that
// stays in the cache, the two devices and the network work at the same time.
constexpr uint64_t kStreamStep = 1 << 20, kDirectStep = 32 << 20;
constexpr size_t kStepPieces = 4096;
constexpr auto kKeepAlive = 100ms;        // interval of keep-alives while a holder itself waits for bytes
constexpr size_t kBuffersAhead = 2;       // the holder fills one buffer while the reader reads another
constexpr int64_t kGuessTimeoutMs = 250;  // for the first answer of a holder that the table has not named

struct Piece {
    Range range;
    size_t item;
    uint64_t position;  // in the bytes of its holding, blob after blob
};

// The ranges of a transfer that are not transferred yet. Both sides split their ranges identically.
class Pieces {
public:
    void Add(Piece piece) { rest_.push_back(piece); }
    bool empty() const { return rest_.empty(); }
    const Piece &front() const { return rest_.front(); }

    Piece Take(uint64_t most) {
        if (rest_.empty()) Malformed("a holder sent more than it was asked for");
        Piece &rest = rest_.front();
        const Piece taken{{rest.range.address, std::min(most, rest.range.size)}, rest.item, rest.position};
        const uint64_t size = taken.range.size;
        rest = {{rest.range.address + size, rest.range.size - size}, rest.item, rest.position + size};
        if (rest.range.size == 0) rest_.pop_front();
        return taken;
    }

private:
    std::deque<Piece> rest_;
};

}  // namespace

// Host memory between a socket and a device.
class Stage {
public:
    // Copies the ranges in and out, and returns where they lie together.
    Range Move(int device, Driver::Direction direction, const std::vector<Range> &ranges) {
        Range staged = Writable(device, 0);
        for (Range range : ranges) staged.size += range.size;
        TheDriver().Move(device, direction, (direction == Driver::kToHost ? Gather : Scatter)(staged.address, ranges));
        return staged;
    }

    Range Writable(int device, uint64_t size) {
        if (!buffer_) {
            buffer_.reset(new char[kStreamStep]);
            pin_ = TheDriver().PinHost(device, {AddressOf(buffer_.get()), kStreamStep}, false);
        }
        return {AddressOf(buffer_.get()), size};
    }

private:
    std::unique_ptr<char[]> buffer_;
    Driver::Pin pin_;
};

// The checksum of a transfer covers what the reader has asked for, and all bytes that the socket has carried so far.
class TransferSum {
public:
    explicit TransferSum(const Message &read) {
        core::Writer request;
        for (const Item &item : read.items) request.U64(item.ticket).U64(item.offset).U64(item.address);
        sum_ = core::Checksum(request.bytes());
    }

    void Add(const std::vector<Range> &ranges) {
        for (Range range : ranges) {
            sum_ = core::Checksum({static_cast<const char *>(PointerTo(range.address)), range.size}, sum_);
        }
    }

    void Send(Channel &channel) { channel.SendBytes({{AddressOf(&sum_), sizeof sum_}}, YR_FOREVER); }

    void Verify(Channel &channel, int64_t timeout_ms) const {
        uint32_t expected = 0;
        channel.ReceiveBytes({{AddressOf(&expected), sizeof expected}}, timeout_ms);
        if (sum_ == expected) return;
        throw Error(YR_LOST,
                    "the bytes do not match their checksum; check the network, and that their holder does not write to "
                    "them during a transfer");
    }

private:
    uint32_t sum_;
};

namespace {

// One kRead, at the holder.
class Sending {
public:
    Sending(Channel &channel, Holdings &holdings, Stage &stage)
        : channel_(channel), holdings_(holdings), stage_(stage) {}
    ~Sending() { holdings_.Leave(held_); }

    void Send(const Message &read) {
        if (read.checksums) sum_.emplace(read);
        Message step(Message::kStep);
        for (const Item &item : read.items) Admit(item, step.items.emplace_back());
        do {
            Step(step, read);
            step = Message(Message::kStep);
        } while (!pieces_.empty());
        while (!lent_.empty()) AwaitTaken();
    }

    void Conclude(Member &member) {
        if (channel_.ReceiveSoon(YR_FOREVER).kind != Message::kDone) Malformed("a reader did not say that it is done");
        for (const Held &holding : held_) {
            while (holding && !holdings_.AwaitEnd(*holding, Clock::now() + kKeepAlive)) {
                channel_.Send(Message(Message::kStep), YR_FOREVER);
            }
        }
        Message verdict(Message::kVerdict);
        std::vector<Held> taken;
        std::vector<uint64_t> tickets;
        for (const Held &holding : held_) {
            Item &result = verdict.items.emplace_back();
            if (holding && !holdings_.Confirm(holding)) {
                result.code = YR_NO_KEY;
                result.text = "its holder gave it up during the transfer";
            } else if (holding && holding->publisher) {
                taken.push_back(holding);
                tickets.push_back(holding->ticket);
            }
        }
        // Notify the publisher last, because it may then exit or publish the key again.
        member.Retract(tickets);
        Defer lost([&] {
            for (const Held &one : taken)
                one->publisher->Set(one->index, YR_LOST, "the subscriber was lost at the end");
        });
        channel_.Send(verdict, YR_FOREVER);
        for (const Held &one : taken) one->publisher->Set(one->index, YR_OK);
    }

private:
    void Admit(const Item &item, Item &result) {
        const Held &holding = held_.emplace_back(holdings_.Enter(item));
        if (!holding) {
            result.code = item.ticket ? yr_code{YR_NO_KEY} : yr_code{YR_UNAUTHORIZED};
            result.text = item.ticket ? "its holder has given it up" : "the peer has not registered this memory";
            return;
        }
        result.ticket = holding->ticket;
        const uint64_t offset = holding->key.empty() ? item.address - holding->blobs[0].address : item.offset;
        if (item.sizes.size() != holding->blobs.size()) Malformed("a reader asked for blobs that there are not");
        uint64_t position = 0;
        for (size_t i = 0; i < item.sizes.size(); position += holding->blobs[i++].size) {
            const Range blob = holding->blobs[i];
            if (item.sizes[i] == 0 || offset > blob.size || item.sizes[i] > blob.size - offset) {
                Malformed("a reader asked for bytes outside a blob");
            }
            pieces_.Add({{blob.address + offset, item.sizes[i]}, held_.size() - 1, position + offset});
        }
    }

    // Sends the available bytes of one device, up to the step size.
    void Step(Message &step, const Message &read) {
        const int device = pieces_.empty() ? 0 : held_[pieces_.front().item]->device;
        if (!read.transport.empty() && !pieces_.empty() && StepByTransport(step, device, read.size)) return;
        auto [ranges, sources] = Collect(step, device, read.flag ? kDirectStep : kStreamStep, read.flag);
        if (ranges.empty() || !step.places.empty()) return channel_.Send(step, YR_FOREVER);
        if (!TheDriver().IsHost()) ranges = {stage_.Move(device, Driver::kToHost, ranges)};
        channel_.Send(step, YR_FOREVER);
        try {
            channel_.SendBytes(ranges, YR_FOREVER);
            if (sum_) {  // after the send, which reports unreadable memory as an error
                holdings_.WhileValid(sources, [this, &sent = ranges] { sum_->Add(sent); });
                sum_->Send(channel_);
            }
        } catch (const Error &) {
            channel_.Shut();  // the reader would mistake a message for data
            throw;
        }
    }

    // Puts up to `most` bytes into a buffer that the reader reads. False if there is no buffer.
    bool StepByTransport(Message &step, int device, uint64_t most) {
        Endpoint *endpoint = Endpoint::Of(device, channel_);
        if (!endpoint) return false;
        if (!endpoint->AwaitStart(Clock::now() + kKeepAlive)) {
            channel_.Send(step, YR_FOREVER);
            return true;
        }
        if (lent_.size() == kBuffersAhead) AwaitTaken();
        Endpoint::Buffer buffer = endpoint->Take();
        if (!buffer && !lent_.empty()) {
            AwaitTaken();
            buffer = endpoint->Take();
        }
        if (!buffer) return false;
        const std::vector<Range> ranges = Collect(step, device, std::min(most, buffer->size), false).ranges;
        if (!ranges.empty()) {
            endpoint->Fill(buffer, ranges);
            step.transport = TransportSettings::Get().name;
            step.places = {buffer->address};
            step.handles = {endpoint->description()};
            lent_.push_back(buffer);
        }
        channel_.Send(step, YR_FOREVER);
        return true;
    }

    void AwaitTaken() {
        if (channel_.Receive(YR_FOREVER).kind != Message::kTaken) Malformed("a reader did not return a buffer");
        lent_.pop_front();
    }

    struct Collected {
        std::vector<Range> ranges;
        std::vector<const Holding *> sources;  // of the ranges
    };

    // Takes the next available bytes of a device, and describes them in `step`. With `direct` it exports them if it
    // can.
    Collected Collect(Message &step, int device, uint64_t most, bool direct) {
        std::vector<Range> ranges;
        std::vector<const Holding *> sources;
        while (!pieces_.empty() && step.size < most && ranges.size() < kStepPieces) {
            const Piece &next = pieces_.front();
            const Holding &holding = *held_[next.item];
            if (holding.device != device) break;
            const Time timeout = ranges.empty() ? Clock::now() + kKeepAlive : Time();
            const uint64_t arrived = holdings_.AwaitBytes(holding, next.position, timeout);
            if (arrived <= next.position) break;
            if (direct) {
                std::string handle;
                if (TheDriver().Export(device, next.range, handle)) {
                    step.places.push_back(next.range.address);
                    step.handles.push_back(std::move(handle));
                } else if (ranges.empty()) {
                    direct = false;
                    most = kStreamStep;
                } else {
                    break;
                }
            }
            sources.push_back(&holding);
            const uint64_t whole = next.range.size;
            ranges.push_back(pieces_.Take(std::min(most - step.size, arrived - next.position)).range);
            step.size += ranges.back().size;
            if (ranges.back().size < whole) break;  // the reader cuts a piece only at the end of a step
        }
        step.flag = pieces_.empty();
        return {std::move(ranges), std::move(sources)};
    }

    Channel &channel_;
    Holdings &holdings_;
    Stage &stage_;
    std::vector<Held> held_;  // for each item; null if it was refused
    Pieces pieces_;
    std::optional<TransferSum> sum_;     // if the reader has asked for checksums
    std::deque<Endpoint::Buffer> lent_;  // what the reader has not taken yet, oldest first
};

void TakeCodes(const Message &message, std::vector<Pull> &pulls) {
    if (message.items.size() != pulls.size()) Malformed("a holder answered for other items");
    for (size_t i = 0; i < pulls.size(); i++) {
        if (pulls[i].code) continue;
        pulls[i].code = message.items[i].code;
        pulls[i].text = message.items[i].text;
    }
}

}  // namespace

void Serve(Channel &channel, Holdings &holdings, Member &member) {
    try {
        const Process own = Process::Own();
        Message greeting(Message::kGreeting);
        greeting.text = TheDriver().name();
        greeting.pid = own.pid;
        greeting.size = own.mark_address;
        greeting.member = own.mark;
        greeting.checksums = greeting.flag = true;
        if (!channel.LocalIp().empty()) greeting.transport = TransportSettings::Get().name;
        channel.Send(greeting, YR_FOREVER);
        for (Stage stage;;) {
            const Message read = channel.ReceiveSoon(YR_FOREVER);
            if (read.kind != Message::kRead) Malformed("a reader asked for nothing");
            if (!read.transport.empty() && (read.transport != greeting.transport || read.size == 0)) {
                Malformed("a reader asked for a transport that was not offered");
            }
            Sending sending(channel, holdings, stage);
            sending.Send(read);
            sending.Conclude(member);
        }
    } catch (const std::exception &e) {
        Message failure(Message::kStep);
        failure.code = Fail(e);
        failure.text = e.what();
        Guard([&] { channel.Send(failure, 0); });  // the reader may be gone
    }
}

Source::Source(Fd socket, bool same_node, int64_t timeout_ms)
    : channel_(std::move(socket)), same_node_(same_node), timeout_ms_(timeout_ms) {}

Message Source::Receive(int64_t timeout_ms) {
    Message message = channel_.ReceiveSoon(timeout_ms);
    if (message.code) throw Error(message.code, message.text);
    return message;
}

void Source::ReceiveGreeting() {
    const Message greeting = Receive(timeout_ms_);
    driver_ = greeting.text;
    checksums_ = greeting.checksums && !same_node_;
    finds_keys_ = greeting.flag;
    process_ = {greeting.pid, greeting.size, greeting.member};
    const std::string &transport = TransportSettings::Get().name;
    if (transport.empty() || same_node_ || process_.IsOwn()) return;
    if (channel_.LocalIp().empty()) {
        WarnOfFallback("it would bypass the cluster's TLS; on a trusted network, start the nodes with --tls=false");
    } else if (greeting.transport != transport) {
        WarnOfFallback("a holder has not turned it on; give every process the same YR_DEVICE_TRANSPORT");
    } else {
        shares_transport_ = true;
    }
}

// One kRead, at the reader: the paths by which its steps may come.
class Source::Reading {
public:
    // Adds the paths that this reader has to `read`.
    Reading(Source &source, int device, bool direct, Message &read) : source_(source), device_(device), sum_(read) {
        Driver &driver = TheDriver();
        static const bool allowed = core::VariableIsOn("YR_DEVICE_DIRECT", true);
        const bool reachable = allowed && source.same_node_ && source.driver_ == driver.name();
        if (direct && reachable) window_ = driver.Open(device, source.process_);
        if (direct && source.shares_transport_) endpoint_ = Endpoint::Of(device, source.channel_);
        if (endpoint_ && !endpoint_->RecentlyFailed(source.process_)) {
            endpoint_->AwaitStart(kNever);
            buffer_ = endpoint_->Take();
        }
        read.flag = window_ != nullptr;
        read.checksums = source.checksums_;
        if (buffer_) {
            read.transport = TransportSettings::Get().name;
            read.size = buffer_->size;
        }
    }

    // Fills the ranges with the bytes of a step, and returns their path.
    std::string Step(const Message &step, const std::vector<Range> &ranges) {
        const std::string &transport = TransportSettings::Get().name;
        if (!step.transport.empty()) {
            FromTransport(step, ranges);
            return transport;
        }
        if (!step.places.empty()) {
            FromWindow(step, ranges);
            return "direct";
        }
        if (TheDriver().IsHost()) {
            FromSocket(ranges);
        } else {
            if (step.size > kStreamStep) Malformed("a holder sent too large a step");
            FromSocket({stage_.Writable(device_, step.size)});
            stage_.Move(device_, Driver::kToDevice, ranges);
        }
        return transport.empty() || source_.same_node_ ? "socket" : "fallback";
    }

private:
    void FromTransport(const Message &step, const std::vector<Range> &ranges) {
        if (!buffer_ || step.size > buffer_->size || step.places.size() != 1 || step.handles.size() != 1) {
            Malformed("a holder sent another buffer than was asked for");
        }
        endpoint_->Read(buffer_, step, source_.process_, source_.channel_, source_.timeout_ms_);
        source_.channel_.Send(Message(Message::kTaken), source_.timeout_ms_);
        endpoint_->Drain(buffer_, ranges);
    }

    void FromWindow(const Message &step, const std::vector<Range> &ranges) {
        if (!window_ || step.places.size() != ranges.size() || step.handles.size() != ranges.size()) {
            Malformed("a holder sent other places than were asked for");
        }
        Copies copies;
        for (size_t i = 0; i < ranges.size(); i++)
            copies.push_back({ranges[i].address, step.places[i], ranges[i].size});
        window_->Read(copies, step.handles);
    }

    void FromSocket(const std::vector<Range> &ranges) {
        source_.channel_.ReceiveBytes(ranges, source_.timeout_ms_);
        if (!source_.checksums_) return;
        sum_.Add(ranges);
        sum_.Verify(source_.channel_, source_.timeout_ms_);
    }

    Source &source_;
    const int device_;
    TransferSum sum_;
    std::unique_ptr<Window> window_;
    Stage stage_;
    Endpoint *endpoint_ = nullptr;
    Endpoint::Buffer buffer_;
};

Totals Source::Read(int device, std::vector<Pull> &pulls, Holdings &holdings, bool direct) {
    if (driver_.empty()) ReceiveGreeting();
    Message read(Message::kRead);
    for (Pull &pull : pulls) {
        pull.code = YR_OK;
        Item &item = read.items.emplace_back();
        item.key = pull.key;
        item.ticket = pull.ticket;
        item.offset = pull.offset;
        item.address = pull.address;
        for (Range blob : pull.blobs) item.sizes.push_back(blob.size);
    }
    auto reading = std::make_unique<Reading>(*this, device, direct, read);
    channel_.Send(read, timeout_ms_);

    const bool by_key = !pulls[0].key.empty();
    // A socket has its own copy of the bytes, so the verdict may follow them at once. That would lose a published
    // object whose reader dies, but a read by key finds none.
    const bool done_early = by_key && !read.flag && read.transport.empty();
    if (done_early) channel_.Send(Message(Message::kDone), timeout_ms_);
    Message step = Receive(by_key ? std::min(timeout_ms_, kGuessTimeoutMs) : timeout_ms_);
    TakeCodes(step, pulls);
    Pieces pieces;
    for (size_t i = 0; i < pulls.size(); i++) {
        if (by_key) pulls[i].ticket = step.items[i].ticket;
        uint64_t position = 0;
        for (size_t b = 0; !pulls[i].code && b < pulls[i].blobs.size(); position += pulls[i].blobs[b++].size) {
            pieces.Add({pulls[i].blobs[b], i, position});
        }
    }
    Totals totals;
    for (;; step = Receive(timeout_ms_)) {
        std::vector<Piece> taken;
        std::vector<Range> ranges;
        for (uint64_t left = step.size; left > 0; left -= ranges.back().size) {
            ranges.push_back(taken.emplace_back(pieces.Take(left)).range);
        }
        const std::string path = ranges.empty() ? "" : reading->Step(step, ranges);
        for (const Piece &piece : taken) {
            Pull &pull = pulls[piece.item];
            pull.path = path;
            totals[path] += piece.range.size;
            if (pull.copy) holdings.Advance(*pull.copy, piece.position + piece.range.size);
        }
        if (step.flag) break;
    }
    if (!pieces.empty()) Malformed("a holder sent less than it was asked for");
    reading.reset();  // closes the mappings that are not cached, before the holder may free its memory
    if (!done_early) channel_.Send(Message(Message::kDone), timeout_ms_);
    while (step.kind != Message::kVerdict) step = Receive(timeout_ms_);
    TakeCodes(step, pulls);
    return totals;
}

}  // namespace yr::devices
