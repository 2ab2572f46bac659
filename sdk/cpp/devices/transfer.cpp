#include "devices/transfer.h"

#include <algorithm>
#include <optional>

#include "core/checksum.h"
#include "core/wire.h"

namespace yr::devices {
namespace {

// The bytes of a step are passed on to the next reader when they have all arrived. Through a socket and a buffer that
// stays in the cache, the two devices and the network work at the same time.
constexpr uint64_t kStreamStep = 1 << 20, kDirectStep = 32 << 20;
constexpr size_t kStepPieces = 4096;
constexpr auto kKeepAlive = 100ms;  // interval of keep-alives while a holder itself waits for bytes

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

// Host memory between a socket and a device.
class Stage {
public:
    // Copies the ranges in and out, and returns where they lie together.
    Range Move(int device, Driver::Direction direction, const std::vector<Range> &ranges) {
        Copies copies;
        Range staged = Writable(device, 0);
        for (Range range : ranges) {
            Copy copy{staged.address + staged.size, range.address, range.size};
            if (direction == Driver::kToDevice) std::swap(copy.to, copy.from);
            copies.push_back(copy);
            staged.size += range.size;
        }
        TheDriver().Move(device, direction, copies);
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
        uint32_t expected;
        channel.ReceiveBytes({{AddressOf(&expected), sizeof expected}}, timeout_ms);
        if (sum_ == expected) return;
        throw Error(YR_LOST,
                    "the bytes do not match their checksum; check the network, and that their holder does not write to "
                    "them during a transfer");
    }

private:
    uint32_t sum_;
};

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
            Step(step, read.flag);
            step = Message(Message::kStep);
        } while (!pieces_.empty());
    }

    void Conclude(Member &member) {
        if (channel_.Receive(YR_FOREVER).kind != Message::kDone) Malformed("a reader did not say that it is done");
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
        const uint64_t offset = item.ticket ? item.offset : item.address - holding->blobs[0].address;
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
    void Step(Message &step, bool direct) {
        std::vector<Range> ranges;
        std::vector<const Holding *> sources;  // of the ranges
        const int device = pieces_.empty() ? 0 : held_[pieces_.front().item]->device;
        for (uint64_t most = direct ? kDirectStep : kStreamStep;
             !pieces_.empty() && step.size < most && ranges.size() < kStepPieces;) {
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
        if (!direct && !ranges.empty() && !TheDriver().IsHost())
            ranges = {stage_.Move(device, Driver::kToHost, ranges)};
        channel_.Send(step, YR_FOREVER);
        try {
            if (!direct) channel_.SendBytes(ranges, YR_FOREVER);
            if (!direct && sum_ && step.size > 0) {  // after the send, which reports unreadable memory as an error
                holdings_.WhileValid(sources, [&] { sum_->Add(ranges); });
                sum_->Send(channel_);
            }
        } catch (const Error &) {
            channel_.Shut();  // the reader would mistake a message for data
            throw;
        }
    }

    Channel &channel_;
    Holdings &holdings_;
    Stage &stage_;
    std::vector<Held> held_;  // for each item; null if it was refused
    Pieces pieces_;
    std::optional<TransferSum> sum_;  // if the reader has asked for checksums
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
        greeting.checksums = true;
        channel.Send(greeting, YR_FOREVER);
        for (Stage stage;;) {
            const Message read = channel.Receive(YR_FOREVER);
            if (read.kind != Message::kRead) Malformed("a reader asked for nothing");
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

void Source::Read(int device, std::vector<Pull> &pulls, Holdings &holdings, bool direct) {
    auto receive = [this] {
        Message message = channel_.Receive(timeout_ms_);
        if (message.code) throw Error(message.code, message.text);
        return message;
    };
    Driver &driver = TheDriver();
    if (driver_.empty()) {
        const Message greeting = receive();
        driver_ = greeting.text;
        checksums_ = greeting.checksums && !same_node_;
        process_ = {greeting.pid, greeting.size, greeting.member};
    }
    auto window = direct && same_node_ && driver_ == driver.name() ? driver.Open(device, process_) : nullptr;

    Message read(Message::kRead);
    read.flag = window != nullptr;
    for (Pull &pull : pulls) {
        pull.code = YR_OK;
        Item &item = read.items.emplace_back();
        item.ticket = pull.ticket;
        item.offset = pull.offset;
        item.address = pull.address;
        for (Range blob : pull.blobs) item.sizes.push_back(blob.size);
    }
    read.checksums = checksums_;
    channel_.Send(read, timeout_ms_);
    auto receive_bytes = [this, sum = TransferSum(read)](const std::vector<Range> &ranges) mutable {
        channel_.ReceiveBytes(ranges, timeout_ms_);
        if (!checksums_ || ranges.empty()) return;
        sum.Add(ranges);
        sum.Verify(channel_, timeout_ms_);
    };

    Message step = receive();
    TakeCodes(step, pulls);
    Pieces pieces;
    for (size_t i = 0; i < pulls.size(); i++) {
        uint64_t position = 0;
        for (size_t b = 0; !pulls[i].code && b < pulls[i].blobs.size(); position += pulls[i].blobs[b++].size) {
            pieces.Add({pulls[i].blobs[b], i, position});
        }
    }
    for (Stage stage;; step = receive()) {
        std::vector<Piece> taken;
        std::vector<Range> ranges;
        for (uint64_t left = step.size; left > 0; left -= ranges.back().size) {
            ranges.push_back(taken.emplace_back(pieces.Take(left)).range);
        }
        if (!step.places.empty()) {
            if (!window || step.places.size() != ranges.size() || step.handles.size() != ranges.size()) {
                Malformed("a holder sent other places than were asked for");
            }
            Copies copies;
            for (size_t i = 0; i < ranges.size(); i++)
                copies.push_back({ranges[i].address, step.places[i], ranges[i].size});
            window->Read(copies, step.handles);
        } else if (driver.IsHost()) {
            receive_bytes(ranges);
        } else if (step.size > 0) {
            if (step.size > kStreamStep) Malformed("a holder sent too large a step");
            receive_bytes({stage.Writable(device, step.size)});
            stage.Move(device, Driver::kToDevice, ranges);
        }
        for (const Piece &piece : taken) {
            if (Holding *copy = pulls[piece.item].copy) holdings.Advance(*copy, piece.position + piece.range.size);
        }
        if (step.flag) break;
    }
    if (!pieces.empty()) Malformed("a holder sent less than it was asked for");
    window.reset();  // closes the mappings that are not cached, before the holder may free its memory
    channel_.Send(Message(Message::kDone), timeout_ms_);
    while (step.kind != Message::kVerdict) step = receive();
    TakeCodes(step, pulls);
}

}  // namespace yr::devices
